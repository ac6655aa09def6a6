/* The decoder: walks the table of a struct along the bytes.
 *
 * Nothing is trusted. Each length and count is compared with the bytes that are left before memory
 * is allocated: `count` elements need at least `count` times the minimum size of one. Small
 * messages can still grow into large C structs; the arena's budget bounds that. The depth of
 * recursion is set by the schema, never by the input.
 *
 * The loop over a struct's fields decodes numbers and strings inline: a call would cost more than
 * most fields do.
 *
 * The first error ends the walk: `decode_fail()` records it, and every function returns false up to
 * the top. */
#include <chronik/base/varint.h>
#include <chronik/wire/codec.h>

#include "fields.h"

struct decoder {
    const uint8_t *at, *end;
    struct arena *arena;
    int16_t version;
    bool flexible;
    struct wire_error error;
};

const char *wire_result_text(enum wire_result result)
{
    static const char *const texts[] = {
        [WIRE_OK] = "fine",
        [WIRE_SHORT] = "ends too early",
        [WIRE_MALFORMED] = "malformed",
        [WIRE_TOO_LARGE] = "needs too much memory",
        [WIRE_TOO_MANY] = "too many items",
    };
    return texts[result];
}

static bool decode_fail(struct decoder *d, enum wire_result result, const char *field)
{
    d->error = (struct wire_error){ .result = result, .field = field };
    return false;
}

static size_t left(const struct decoder *d)
{
    return (size_t)(d->end - d->at);
}

/* Returned by the functions below for a number that cannot be read. */
enum { NO_NUMBER = -2 };

static int64_t get_long_varint(struct decoder *d, const char *field)
{
    uint32_t n;
    if (!varint_get_u32(&d->at, d->end, &n)) {
        bool cut = left(d) < VARINT32_MAX;
        decode_fail(d, cut ? WIRE_SHORT : WIRE_MALFORMED, field);
        return NO_NUMBER;
    }
    return n;
}

static inline int64_t get_varint(struct decoder *d, const char *field)
{
    return d->at < d->end && *d->at < 0x80 ? *d->at++ : get_long_varint(d, field);
}

/* ---- values -----------------------------------------------------------------------------------*/

/* Reads the length or count of a string, bytes, records or an array; -1 for null. The caller checks
 * it against the remaining input. */
static ALWAYS_INLINE int64_t get_length(struct decoder *d, const struct wire_field *f, uint8_t kind)
{
    int64_t len;
    if (d->flexible) {
        int64_t n = get_varint(d, f->name);
        if (n < 0) {
            return NO_NUMBER;
        }
        len = n - 1;
    } else {
        size_t size = kind == WIRE_STRING ? 2 : 4;
        if (left(d) < size) {
            decode_fail(d, WIRE_SHORT, f->name);
            return NO_NUMBER;
        }
        len = size == 2 ? (int16_t)load_be16(d->at) : (int32_t)load_be32(d->at);
        d->at += size;
    }
    int64_t max = kind == WIRE_STRING ? INT16_MAX : INT32_MAX;
    if (len > max || len < -1 || (len == -1 && !field_can_be_null(f, d->version))) {
        decode_fail(d, WIRE_MALFORMED, f->name);
        return NO_NUMBER;
    }
    return len;
}

/* Decodes a string, bytes or records as a view. */
static ALWAYS_INLINE bool get_view(struct decoder *d, const struct wire_field *f, uint8_t kind,
                                   void *to)
{
    int64_t len = get_length(d, f, kind);
    if (len == NO_NUMBER) {
        return false;
    }
    if (len > (int64_t)left(d)) {
        return decode_fail(d, WIRE_SHORT, f->name);
    }
    struct bytes view = { .data = len < 0 ? NULL : d->at, .len = len < 0 ? 0 : (size_t)len };
    d->at += view.len;

    if (kind == WIRE_STRING) {
        *(struct text *)to = text_part((const char *)view.data, view.len);
    } else if (kind == WIRE_BYTES) {
        *(struct bytes *)to = view;
    } else {
        *(struct records *)to = (struct records){ .view = view };
    }
    return true;
}

/* Consumes `size` bytes; returns their address, or NULL if fewer are left. */
static inline const uint8_t *decode_take(struct decoder *d, const struct wire_field *f, size_t size)
{
    if (left(d) < size) {
        decode_fail(d, WIRE_SHORT, f->name);
        return NULL;
    }
    d->at += size;
    return d->at - size;
}

static ALWAYS_INLINE bool get_number(struct decoder *d, const struct wire_field *f, uint8_t kind,
                                     void *to)
{
    uint64_t bits;
    const uint8_t *at = decode_take(d, f, kind_wire_size[kind]);
    if (at == NULL) {
        return false;
    }
    switch (kind) {
    case WIRE_BOOL:
        *(bool *)to = *at != 0;
        break;
    case WIRE_INT8:
        *(int8_t *)to = (int8_t)*at;
        break;
    case WIRE_INT16:
    case WIRE_UINT16:
        *(uint16_t *)to = load_be16(at);
        break;
    case WIRE_INT32:
    case WIRE_UINT32:
        *(uint32_t *)to = load_be32(at);
        break;
    case WIRE_INT64:
        *(uint64_t *)to = load_be64(at);
        break;
    case WIRE_FLOAT64:
        bits = load_be64(at);
        memcpy(to, &bits, sizeof bits);
        break;
    default:
        memcpy(to, at, sizeof(struct uuid));
        break;
    }
    return true;
}

static bool get_struct(struct decoder *d, const struct wire_struct *s, void *out);

/* Decodes one non-array value: a field, or an element of an array. */
static ALWAYS_INLINE bool get_value(struct decoder *d, const struct wire_field *f, uint8_t kind,
                                    void *to)
{
    if (kind < WIRE_STRING) {
        return get_number(d, f, kind, to);
    }
    return kind == WIRE_STRUCT ? get_struct(d, f->of, to) : get_view(d, f, kind, to);
}

static NOINLINE bool get_array(struct decoder *d, const struct wire_field *f, void *to,
                               int32_t *ret_n)
{
    int64_t n = get_length(d, f, WIRE_ARRAY);
    if (n == NO_NUMBER) {
        return false;
    }
    store_pointer(to, NULL);
    *ret_n = (int32_t)n;
    if (n <= 0) {
        return true;
    }
    if ((uint64_t)n > left(d) / element_min_size(f, d->flexible)) {
        return decode_fail(d, WIRE_SHORT, f->name);
    }
    if (f->max != 0 && n > f->max) {
        return decode_fail(d, WIRE_TOO_MANY, f->name);
    }
    size_t size = element_size(f);
    uint8_t *at = arena_alloc(d->arena, (size_t)n * size);
    if (at == NULL) {
        return decode_fail(d, WIRE_TOO_LARGE, f->name);
    }
    store_pointer(to, at);
    for (; n > 0; n--, at += size) {
        if (!get_value(d, f, f->element, at)) {
            return false;
        }
    }
    return true;
}

/* Decodes a nullable struct: a marker byte, then the struct. */
static NOINLINE bool get_struct_pointer(struct decoder *d, const struct wire_field *f, void *to)
{
    if (field_can_be_null(f, d->version)) {
        if (left(d) < 1) {
            return decode_fail(d, WIRE_SHORT, f->name);
        }
        int8_t marker = (int8_t)*d->at++;
        if (marker < 0 || (marker == 0 && f->tag >= 0)) { /* see put_struct_pointer() */
            store_pointer(to, NULL);
            return true;
        }
    }
    void *inner = arena_alloc(d->arena, f->of->size);
    if (inner == NULL) {
        return decode_fail(d, WIRE_TOO_LARGE, f->name);
    }
    store_pointer(to, inner);
    return get_struct(d, f->of, inner);
}

/* ---- fields and structs -----------------------------------------------------------------------*/

static ALWAYS_INLINE bool get_field(struct decoder *d, const struct wire_field *f, uint8_t *out)
{
    void *to = out + f->offset;
    if (f->kind < WIRE_STRUCT) {
        return get_value(d, f, f->kind, to);
    }
    if (f->kind == WIRE_ARRAY) {
        return get_array(d, f, to, field_count(f, out));
    }
    return field_is_pointer(f) ? get_struct_pointer(d, f, to) : get_struct(d, f->of, to);
}

static const struct wire_field *find_tag(const struct decoder *d, const struct wire_struct *s,
                                         int64_t tag)
{
    for (unsigned i = s->n_untagged; i < s->n_fields; i++) {
        const struct wire_field *f = &s->fields[i];
        if (f->tag == tag && field_in(f, d->version)) {
            return f;
        }
    }
    return NULL;
}

/* One tagged field of a known size, which it must fill exactly; unknown ones are skipped. */
static bool get_tagged(struct decoder *d, const struct wire_struct *s, int64_t tag, int64_t size,
                       uint8_t *out)
{
    const struct wire_field *f = find_tag(d, s, tag);
    if (size > (int64_t)left(d)) {
        return decode_fail(d, WIRE_SHORT, f ? f->name : s->name);
    }
    if (f == NULL) {
        d->at += size;
        return true;
    }
    const uint8_t *end = d->end;
    d->end = d->at + size;
    if (!get_field(d, f, out)) {
        d->error.result = d->error.result == WIRE_SHORT ? WIRE_MALFORMED : d->error.result;
        return false;
    }
    if (d->at != d->end) {
        return decode_fail(d, WIRE_MALFORMED, f->name);
    }
    d->end = end;
    return true;
}

/* The tagged fields at the end of a struct: their number, then tag, size and value of each, in
 * ascending order of their tags. */
static NOINLINE bool get_tags(struct decoder *d, const struct wire_struct *s, uint8_t *out)
{
    int64_t n = get_varint(d, s->name), last = -1;
    if (n < 0) {
        return false;
    }
    if ((uint64_t)n > left(d) / 2) {
        return decode_fail(d, WIRE_SHORT, s->name);
    }
    for (; n > 0; n--) {
        int64_t tag = get_varint(d, s->name);
        int64_t size = tag < 0 ? tag : get_varint(d, s->name);
        if (size < 0) {
            return false;
        }
        if (tag <= last) {
            return decode_fail(d, WIRE_MALFORMED, s->name);
        }
        last = tag;
        if (!get_tagged(d, s, tag, size, out)) {
            return false;
        }
    }
    return true;
}

/* Fields that the version lacks, and tagged ones that are not sent, keep their defaults. */
static bool get_struct(struct decoder *d, const struct wire_struct *s, void *out)
{
    int16_t version = d->version;
    wire_defaults(s, out);
    const struct wire_field *f = s->fields;
    for (unsigned n = s->n_untagged; n > 0; n--, f++) {
        if (field_in(f, version) && !get_field(d, f, out)) {
            return false;
        }
    }
    if (d->flexible && d->at < d->end && *d->at == 0) { /* most structs have no tags */
        d->at++;
        return true;
    }
    return !d->flexible || get_tags(d, s, out);
}

struct wire_error wire_decode(const struct wire_struct *s, int16_t version, bool flexible,
                              struct bytes in, struct arena *arena, void *out, size_t *ret_left)
{
    struct decoder d = {
        .at = in.data,
        .end = in.data + in.len,
        .arena = arena,
        .version = version,
        .flexible = flexible,
    };
    if (get_struct(&d, s, out) && ret_left != NULL) {
        *ret_left = left(&d);
    }
    return d.error;
}
