/* The layouts of the image's structs, and the copies that they drive. schemac generates a macro
 * such as TOKEN_FIELDS from each set in schema/fields.api, here `fields token`. */
#include "layout.h"

#include "internal.h"

#include <stdlib.h>

struct layout_member {
    const char *name; /* NULL ends the list */
    size_t offset, size;
    bool is_string;                /* a `char *` that the struct owns */
    const struct image_layout *of; /* the elements of an owned array; otherwise NULL */
    size_t count_offset;           /* of its `unsigned n_<name>` */
};

struct image_layout {
    size_t size;
    const struct layout_member *members; /* NULL: a string or a number instead of a struct */
};

/* clang-format off */
#define LAYOUT(...) { sizeof(OWNER), (const struct layout_member[]){ __VA_ARGS__ { 0 } } }
#define MEMBER(m)   (((OWNER *)0)->m)
#define FIELD(m)    { #m, offsetof(OWNER, m), sizeof MEMBER(m), IS_STRING(m), NULL, 0 },
#define ARRAY(m)    { #m, offsetof(OWNER, m), 0, false, ELEMENT_LAYOUT(m), offsetof(OWNER, n_##m) },

#define IS_STRING(m) _Generic(MEMBER(m), char *: true, default: false)
#define ELEMENT_LAYOUT(m) _Generic(MEMBER(m),                                                      \
    char **: &STRING_LAYOUT,                                                                       \
    int64_t *: &INT64_LAYOUT,                                                                      \
    struct bytes *: &BYTES_LAYOUT,                                                                 \
    struct image_config *: &CONFIG_LAYOUT,                                                         \
    struct image_origin *: &ORIGIN_LAYOUT,                                                         \
    struct image_endpoint *: &ENDPOINT_LAYOUT,                                                     \
    struct image_directory *: &DIRECTORY_LAYOUT)
/* clang-format on */

static const struct image_layout STRING_LAYOUT = { sizeof(char *), NULL };
static const struct image_layout INT64_LAYOUT = { sizeof(int64_t), NULL };
static const struct image_layout BYTES_LAYOUT = { sizeof(struct bytes), NULL };

#define OWNER struct image_origin
static const struct image_layout ORIGIN_LAYOUT = LAYOUT(ORIGIN_FIELDS(FIELD, ARRAY));
#undef OWNER

#define OWNER struct image_endpoint
static const struct image_layout ENDPOINT_LAYOUT = LAYOUT(ENDPOINT_FIELDS(FIELD, ARRAY));
#undef OWNER

#define OWNER struct image_directory
const struct image_layout DIRECTORY_LAYOUT =
    LAYOUT(DIRECTORY_FIELDS(FIELD, ARRAY) PLACE_FIELDS(FIELD, ARRAY));
#undef OWNER

#define OWNER struct image_broker
const struct image_layout BROKER_LAYOUT =
    LAYOUT(BROKER_FIELDS(FIELD, ARRAY) REGISTRATION_FIELDS(FIELD, ARRAY) ARRAY(directories));
#undef OWNER

#define OWNER struct image_topic
const struct image_layout TOPIC_LAYOUT = LAYOUT(TOPIC_FIELDS(FIELD, ARRAY));
#undef OWNER

#define OWNER struct image_token
const struct image_layout TOKEN_LAYOUT = LAYOUT(TOKEN_FIELDS(FIELD, ARRAY));
#undef OWNER

#define OWNER struct image_config
const struct image_layout CONFIG_LAYOUT = LAYOUT(FIELD(name) FIELD(value));
#undef OWNER

#define OWNER struct image_mirror
const struct image_layout MIRROR_LAYOUT = LAYOUT(MIRROR_FIELDS(FIELD, ARRAY));
#undef OWNER

#define OWNER struct image_feature
const struct image_layout FEATURE_LAYOUT = LAYOUT(FIELD(name) FIELD(level));
#undef OWNER

#define OWNER struct reserved_id
const struct image_layout RESERVED_LAYOUT = LAYOUT(FIELD(id) FIELD(directory));
#undef OWNER

void layout_export(const struct image_layout *layout, const void *from,
                   const struct wire_struct *schema, void *to, struct arena *arena)
{
    for (const struct layout_member *m = layout->members; m->name != NULL; m++) {
        const struct wire_field *f = message_field(schema, m->name);
        check(f != NULL && m->is_string == (f->kind == WIRE_STRING));
        if (m->of != NULL) {
            unsigned n = MEMBER_AT(unsigned, from, m->count_offset);
            MEMBER_AT(int32_t, to, f->count_offset) = (int32_t)n;
            MEMBER_AT(void *, to, f->offset) =
                layout_export_array(m->of, MEMBER_AT(void *, from, m->offset), n, f->of, arena);
        } else if (m->is_string) {
            MEMBER_AT(struct text, to, f->offset) = text_of(MEMBER_AT(char *, from, m->offset));
        } else {
            check(f->kind < WIRE_STRING && m->size == message_kind_size(f->kind));
            memcpy((char *)to + f->offset, (const char *)from + m->offset, m->size);
        }
    }
}

void *layout_export_array(const struct image_layout *layout, const void *from, size_t n,
                          const struct wire_struct *schema, struct arena *arena)
{
    if (layout == &STRING_LAYOUT) {
        struct text *texts = arena_zalloc_array(arena, n, sizeof *texts);
        for (size_t i = 0; i < n; i++) {
            texts[i] = text_of(((char *const *)from)[i]);
        }
        return texts;
    }
    if (layout == &INT64_LAYOUT || layout == &BYTES_LAYOUT) {
        return n > 0 ? arena_dup(arena, from, n * layout->size) : NULL;
    }
    char *to = arena_zalloc_array(arena, n, schema->size);
    for (size_t i = 0; i < n; i++) {
        layout_export(layout, (const char *)from + i * layout->size, schema, to + i * schema->size,
                      arena);
    }
    return to;
}

static void *layout_import_array(const struct image_layout *layout,
                                 const struct wire_struct *schema, const void *from, size_t n)
{
    if (layout == &INT64_LAYOUT) {
        return n > 0 ? mem_dup(from, n * layout->size) : NULL;
    }
    void *to = mem_zalloc_array(n, layout->size);
    for (size_t i = 0; i < n; i++) {
        if (layout == &STRING_LAYOUT) {
            ((char **)to)[i] = text_dup(((const struct text *)from)[i]);
        } else if (layout == &BYTES_LAYOUT) {
            struct bytes b = ((const struct bytes *)from)[i];
            ((struct bytes *)to)[i] =
                bytes_of(text_dup(text_part((const char *)b.data, b.len)), b.len);
        } else {
            layout_import(layout, (char *)to + i * layout->size, schema,
                          (const char *)from + i * schema->size);
        }
    }
    return to;
}

void layout_import(const struct image_layout *layout, void *to, const struct wire_struct *schema,
                   const void *from)
{
    for (const struct layout_member *m = layout->members; m->name != NULL; m++) {
        const struct wire_field *f = message_field(schema, m->name);
        if (f == NULL || (m->of == &DIRECTORY_LAYOUT && f->of == NULL)) {
            continue; /* a registration lists its directories by id only */
        }
        if (m->of != NULL) {
            size_t n = (size_t)MEMBER_AT(int32_t, from, f->count_offset);
            MEMBER_AT(unsigned, to, m->count_offset) = (unsigned)n;
            MEMBER_AT(void *, to, m->offset) =
                layout_import_array(m->of, f->of, MEMBER_AT(void *, from, f->offset), n);
        } else if (m->is_string) {
            struct text text = MEMBER_AT(struct text, from, f->offset);
            bool is_null = text.data == NULL && f->nullable_since <= f->nullable_until;
            MEMBER_AT(char *, to, m->offset) = is_null ? NULL : text_dup(text);
        } else {
            check(f->kind < WIRE_STRING && m->size == message_kind_size(f->kind));
            memcpy((char *)to + m->offset, (const char *)from + f->offset, m->size);
        }
    }
}

void layout_release(const struct image_layout *layout, void *object)
{
    if (layout == &STRING_LAYOUT) {
        free(*(char **)object);
        return;
    }
    if (layout == &BYTES_LAYOUT) {
        free((void *)((struct bytes *)object)->data);
        return;
    }
    for (const struct layout_member *m = layout->members; m != NULL && m->name != NULL; m++) {
        if (m->of == NULL && !m->is_string) {
            continue;
        }
        void **owned = &MEMBER_AT(void *, object, m->offset);
        while (m->of != NULL && MEMBER_AT(unsigned, object, m->count_offset) > 0) {
            layout_release(m->of, (char *)*owned +
                                      --MEMBER_AT(unsigned, object, m->count_offset) * m->of->size);
        }
        free(*owned);
        *owned = NULL;
    }
}
