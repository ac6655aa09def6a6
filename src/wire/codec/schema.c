/* Message tables: lookup, header versions, defaults; and splitting long requests into parts. */
#include <chronik/wire/api.h>
#include <chronik/wire/codec.h>
#include <chronik/wire/parts.h>

#include "fields.h"

const uint8_t kind_wire_size[] = {
    [WIRE_BOOL] = 1,   [WIRE_INT8] = 1,   [WIRE_INT16] = 2,   [WIRE_INT32] = 4, [WIRE_INT64] = 8,
    [WIRE_UINT16] = 2, [WIRE_UINT32] = 4, [WIRE_FLOAT64] = 8, [WIRE_UUID] = 16,
};

const uint8_t kind_c_size[] = {
    [WIRE_BOOL] = sizeof(bool),          [WIRE_INT8] = sizeof(int8_t),
    [WIRE_INT16] = sizeof(int16_t),      [WIRE_INT32] = sizeof(int32_t),
    [WIRE_INT64] = sizeof(int64_t),      [WIRE_UINT16] = sizeof(uint16_t),
    [WIRE_UINT32] = sizeof(uint32_t),    [WIRE_FLOAT64] = sizeof(double),
    [WIRE_UUID] = sizeof(struct uuid),   [WIRE_STRING] = sizeof(struct text),
    [WIRE_BYTES] = sizeof(struct bytes), [WIRE_RECORDS] = sizeof(struct records),
};

const struct wire_api *wire_api_find(int16_t key)
{
    unsigned from = 0, to = wire_api_count;
    while (from < to) {
        unsigned middle = (from + to) / 2;
        if (wire_apis[middle]->key < key) {
            from = middle + 1;
        } else {
            to = middle;
        }
    }
    return from < wire_api_count && wire_apis[from]->key == key ? wire_apis[from] : NULL;
}

int16_t wire_request_header_version(const struct wire_api *api, int16_t version)
{
    return wire_is_flexible(api, version) ? 2 : 1;
}

int16_t wire_response_header_version(const struct wire_api *api, int16_t version)
{
    return wire_is_flexible(api, version) && api != &wire_api_versions ? 1 : 0;
}

/* ---- versions ---------------------------------------------------------------------------------*/

/* Returns the newest version up to `last` at which the range begins or ends, or `changed` if that
 * is newer. */
static int range_changed(int16_t since, int16_t until, int last, int changed)
{
    int ends = until + 1;
    if (since > until) { /* an empty range */
        return changed;
    }
    changed = since <= last && since > changed ? since : changed;
    return ends <= last && ends > changed ? ends : changed;
}

/* Returns the newest version up to `last` that changes a field of `s` or of a nested struct, or
 * `changed` if `changed` is newer. */
static int struct_changed(const struct wire_struct *s, int last, int changed)
{
    for (unsigned i = 0; s != NULL && i < s->n_fields; i++) {
        const struct wire_field *f = &s->fields[i];
        changed = range_changed(f->since, f->until, last, changed);
        changed = range_changed(f->nullable_since, f->nullable_until, last, changed);
        changed = struct_changed(f->of, last, changed);
    }
    return changed;
}

int16_t wire_version_at(const struct wire_api *api, int16_t level)
{
    int last = level < api->max_version ? level : api->max_version;
    if (last < api->min_version) {
        return level;
    }
    int changed = struct_changed(api->request, last, api->min_version);
    return (int16_t)struct_changed(api->response, last, changed);
}

/* ---- defaults ---------------------------------------------------------------------------------*/

void wire_defaults(const struct wire_struct *s, void *out)
{
    memcpy(out, s->defaults, s->size);
}

/* A constant size lets the compiler replace the call by one comparison. */
static ALWAYS_INLINE bool number_is_default(const struct wire_struct *s, const struct wire_field *f,
                                            const void *in)
{
    const void *at = (const uint8_t *)in + f->offset;
    const void *fallback = (const uint8_t *)s->defaults + f->offset;
    return (f->kind == WIRE_INT32   ? memcmp(at, fallback, sizeof(int32_t))
            : f->kind == WIRE_INT64 ? memcmp(at, fallback, sizeof(int64_t))
                                    : memcmp(at, fallback, kind_c_size[f->kind])) == 0;
}

static bool struct_is_default(const struct wire_struct *s, const void *in)
{
    for (const struct wire_field *f = s->fields; f < s->fields + s->n_fields; f++) {
        if (!(f->kind < WIRE_STRING ? number_is_default(s, f, in) : field_is_default(s, f, in))) {
            return false;
        }
    }
    return true;
}

bool field_is_default(const struct wire_struct *s, const struct wire_field *f, const void *in)
{
    const void *at = (const uint8_t *)in + f->offset;
    const void *fallback = (const uint8_t *)s->defaults + f->offset;
    const struct text *text = at, *default_text = fallback;
    const struct bytes *bytes = at, *default_bytes = fallback;
    const struct records *records = at, *default_records = fallback;

    switch (f->kind) {
    case WIRE_STRING:
        return text_equal(*text, *default_text);
    case WIRE_BYTES:
        return bytes->len == 0 && (bytes->data == NULL) == (default_bytes->data == NULL);
    case WIRE_RECORDS:
        return records->chain == NULL && records->view.len == 0 &&
               (records->view.data == NULL) == (default_records->view.data == NULL);
    case WIRE_ARRAY:
        return field_n(f, in) == field_n(f, s->defaults);
    case WIRE_STRUCT:
        return field_is_pointer(f) ? load_pointer(at) == NULL : struct_is_default(f->of, at);
    default:
        return number_is_default(s, f, in);
    }
}

/* ---- finding the lists ------------------------------------------------------------------------*/

static const struct wire_field *parts_field(const struct wire_struct *s, struct text name)
{
    unsigned i = 0;
    while (i < s->n_fields && !text_is(name, s->fields[i].name)) {
        i++;
    }
    check(i < s->n_fields && s->fields[i].kind == WIRE_ARRAY);
    return &s->fields[i];
}

static void parts_resolve(struct parts *parts)
{
    const struct wire_struct *in = parts->api->request, *out = parts->api->response;
    struct text in_path = text_of(parts->list->in), out_path = text_of(parts->list->out);
    for (parts->depth = 0; in_path.len > 0; parts->depth++) {
        check(parts->depth < PARTS_DEPTH);
        parts->levels[parts->depth].in = parts_field(in, text_cut(&in_path, '.'));
        parts->levels[parts->depth].out = parts_field(out, text_cut(&out_path, '.'));
        parts->levels[parts->depth].at = 0;
        in = parts->levels[parts->depth].in->of;
        out = parts->levels[parts->depth].out->of;
    }
    parts->levels[0].n = field_n(parts->levels[0].in, parts->whole);
}

static uint8_t *parts_items(const struct wire_field *f, const void *in)
{
    return load_pointer((const uint8_t *)in + f->offset);
}

/* Counts the innermost items under `in`, the struct that holds this level's list. Returns at least
 * 1, and stops counting at `most`. */
static int32_t parts_count(const struct parts *parts, unsigned level, const void *in, int32_t most)
{
    if (level == parts->depth) {
        return 1;
    }
    check(level < PARTS_DEPTH);
    const struct wire_field *f = parts->levels[level].in;
    const uint8_t *item = parts_items(f, in);
    int32_t n = 0;
    for (int32_t i = 0; i < field_n(f, in) && n < most; i++, item += element_size(f)) {
        n += parts_count(parts, level + 1, item, most - n);
    }
    return n > 0 ? n : 1;
}

/* Moves to the first non-empty list from `list` on. Returns false if there is none. */
static bool parts_go_to(struct parts *parts, const struct wire_list *list)
{
    for (parts->list = list; parts->list->in != NULL; parts->list++) {
        parts_resolve(parts);
        if (parts->levels[0].n > 0) {
            return true;
        }
    }
    return false;
}

bool parts_init(struct parts *parts, const struct wire_api *api, const struct wire_list *lists,
                const void *whole, int32_t max)
{
    *parts = (struct parts){ .api = api, .lists = lists, .whole = whole, .max = max };
    for (bool more = parts_go_to(parts, lists); more; more = parts_go_to(parts, parts->list + 1)) {
        parts->n += parts_count(parts, 0, whole, PARTS_COUNT_MAX);
        parts->n_outer += parts->levels[0].n;
    }
    return parts->n > max && parts_go_to(parts, lists);
}

/* ---- splitting --------------------------------------------------------------------------------*/

/* Returns true if earlier parts already contain some of this level's current item. */
static bool parts_is_inside(const struct parts *parts, unsigned level)
{
    for (level++; level < parts->depth; level++) {
        if (parts->levels[level].at > 0) {
            return true;
        }
    }
    return false;
}

/* Returns how many of the next items fit into one part whole. */
static int32_t parts_run(const struct parts *parts, unsigned level, const uint8_t *item)
{
    int32_t left = parts->levels[level].n - parts->levels[level].at, run = 0, room = parts->max;
    for (; run < left && !parts_is_inside(parts, level); run++) {
        room -= parts_count(parts, level + 1, item, room + 1);
        if (room < 0) {
            break;
        }
        item += element_size(parts->levels[level].in);
    }
    return run;
}

/* Advances past `run` items. When a list is exhausted, moves to the next item of the level
 * above. */
static void parts_advance(struct parts *parts, unsigned level, int32_t run)
{
    parts->levels[level].at += run;
    while (level > 0 && parts->levels[level].at == parts->levels[level].n) {
        parts->levels[level].at = 0;
        parts->levels[--level].at++;
    }
}

/* Copies the request's top-level struct, with all lists but the current one emptied. */
static uint8_t *parts_copy_whole(const struct parts *parts, struct arena *arena)
{
    const struct wire_struct *s = parts->api->request;
    uint8_t *body = arena_dup(arena, parts->whole, s->size);
    for (const struct wire_list *list = parts->lists; list->in != NULL; list++) {
        struct text path = text_of(list->in);
        const struct wire_field *f = parts_field(s, text_cut(&path, '.'));
        if (f != parts->levels[0].in && field_n(f, body) > 0) {
            *field_count(f, body) = 0;
        }
    }
    return body;
}

bool parts_cut(struct parts *parts, struct arena *arena, struct parts_piece *ret_part)
{
    uint8_t *in = parts_copy_whole(parts, arena);
    ret_part->body = in;
    for (unsigned level = 0;; level++) {
        const struct wire_field *f = parts->levels[level].in;
        size_t size = element_size(f);
        int32_t n = parts->levels[level].n = field_n(f, in);
        ret_part->split_level = level;
        ret_part->levels[level].out = parts->levels[level].out;
        ret_part->levels[level].reply_capacity = level == 0 ? parts->n_outer : n;
        ret_part->levels[level].continues = parts_is_inside(parts, level);
        uint8_t *items = parts_items(f, in) + (size_t)parts->levels[level].at * size;
        int32_t run = parts_run(parts, level, items);
        *field_count(f, in) = run > 0 ? run : 1;
        if (run > 0) {
            store_pointer(in + f->offset, items);
            parts_advance(parts, level, run);
            break;
        }
        uint8_t *item = arena_dup(arena, items, size);
        store_pointer(in + f->offset, item);
        in = item;
    }
    return parts->levels[0].at < parts->levels[0].n || parts_go_to(parts, parts->list + 1);
}

/* ---- merging ----------------------------------------------------------------------------------*/

/* Appends `n` items to this level's list; returns the first of them. */
static uint8_t *parts_add(const struct parts_piece *part, unsigned level, struct arena *arena,
                          void *to, const uint8_t *items, int32_t n)
{
    const struct wire_field *f = part->levels[level].out;
    int32_t *count = field_count(f, to), room = part->levels[level].reply_capacity;
    size_t size = element_size(f);
    if (*count <= 0) {
        void *list = arena_alloc_array(arena, (size_t)room, size);
        check(list != NULL);
        store_pointer((uint8_t *)to + f->offset, list);
        *count = 0;
    }
    check(n <= room - *count);
    uint8_t *at = parts_items(f, to) + (size_t)*count * size;
    if (n > 0) {
        memcpy(at, items, (size_t)n * size);
    }
    *count += n;
    return at;
}

static bool parts_has_error(const struct wire_struct *s, const uint8_t *in)
{
    for (unsigned i = 0; i < s->n_fields; i++) {
        const struct wire_field *f = &s->fields[i];
        if (f->is_error && *(const int16_t *)(const void *)(in + f->offset) != 0) {
            return true;
        }
    }
    return false;
}

static void parts_join_fields(const struct wire_struct *s, const struct wire_field *list,
                              const uint8_t *from, uint8_t *to)
{
    uint8_t *items = parts_items(list, to);
    int32_t n = field_n(list, to);
    if (!parts_has_error(s, to)) {
        memcpy(to, from, s->size);
        store_pointer(to + list->offset, items);
        *field_count(list, to) = n;
    }
}

void parts_join(const struct parts_piece *part, const struct wire_api *api, const void *reply,
                struct arena *arena, void *whole)
{
    const struct wire_struct *s = api->response;
    const uint8_t *from = reply;
    uint8_t *to = whole;
    for (unsigned level = 0;; level++) {
        const struct wire_field *f = part->levels[level].out;
        int32_t n = field_n(f, from);
        parts_join_fields(s, f, from, to);
        from = parts_items(f, from);
        if (n <= 0 || level == part->split_level) {
            parts_add(part, level, arena, to, from, n > 0 ? n : 0);
            return;
        }
        if (part->levels[level].continues && field_n(f, to) > 0) {
            to = parts_items(f, to) + (size_t)(field_n(f, to) - 1) * element_size(f);
        } else {
            to = parts_add(part, level, arena, to, from, 1);
            *field_count(part->levels[level + 1].out, to) = 0;
        }
        s = f->of;
    }
}
