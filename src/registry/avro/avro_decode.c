/* Writes Avro's binary encoding as JSON for people: a union as its value, bytes in hex, dates and
 * timestamps as in ISO 8601, decimals as numbers. */
#include "avro.h"

#include <chronik/base/varint.h>
#include <inttypes.h>
#include <stdio.h>
#include <time.h>

enum { AVRO_DECIMAL_BYTES = 16, AVRO_DECIMAL_DIGITS = 39, AVRO_DAY_S = 86400 };

struct avro_decoder {
    struct format_work *work;
    struct json_writer *json;
    const uint8_t *at, *end;
    unsigned depth;
};

static const struct avro_time {
    const char *name;
    int64_t per_second; /* 0: it counts days */
    int digits;
    const char *zone;
} AVRO_TIMES[] = {
    { "date", 0, 0, "" },
    { "timestamp-millis", 1000, 3, "Z" },
    { "timestamp-micros", 1000000, 6, "Z" },
    { "timestamp-nanos", 1000000000, 9, "Z" },
    { "local-timestamp-millis", 1000, 3, "" },
    { "local-timestamp-micros", 1000000, 6, "" },
    { "local-timestamp-nanos", 1000000000, 9, "" },
};

/* The functions that read return false for data that does not fit. */
static bool avro_read(struct avro_decoder *d, const struct avro_type *type);

static bool avro_take(struct avro_decoder *d, uint64_t len, struct bytes *ret_bytes)
{
    if (len > (size_t)(d->end - d->at)) {
        return false;
    }
    *ret_bytes = bytes_of(d->at, len);
    d->at += len;
    return true;
}

static bool avro_take_counted(struct avro_decoder *d, struct bytes *ret_bytes)
{
    int64_t len;
    return varint_get_i64(&d->at, d->end, &len) && avro_take(d, (uint64_t)len, ret_bytes);
}

/* Returns false if the year does not have four digits. */
static bool avro_put_time(struct json_writer *json, const struct avro_time *unit, int64_t n)
{
    char text[128];
    struct tm tm;
    bool is_date = unit->per_second == 0;
    int64_t fraction = is_date ? 0 : n % unit->per_second;
    if (is_date && n != (int32_t)n) {
        return false;
    }
    time_t seconds = is_date ? n * AVRO_DAY_S : n / unit->per_second - (fraction < 0);
    if (gmtime_r(&seconds, &tm) == NULL || tm.tm_year < 1000 - 1900 || tm.tm_year > 9999 - 1900) {
        return false;
    }
    snprintf(text, sizeof text, "%d-%02d-%02dT%02d:%02d:%02d.%0*" PRId64 "%s", tm.tm_year + 1900,
             tm.tm_mon + 1, tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec, unit->digits,
             fraction < 0 ? fraction + unit->per_second : fraction, unit->zone);
    json_put_text(json, NULL, is_date ? text_part(text, strlen("YYYY-MM-DD")) : text_of(text));
    return true;
}

static void avro_put_integer(struct json_writer *json, const struct avro_type *type, int64_t n)
{
    struct text logical = json_tree_string(type->node, "logicalType");
    for (size_t i = 0; logical.data != NULL && i < countof(AVRO_TIMES); i++) {
        if (text_is(logical, AVRO_TIMES[i].name) && avro_put_time(json, &AVRO_TIMES[i], n)) {
            return;
        }
    }
    json_put_int(json, NULL, n);
}

/* A decimal is a big-endian integer in two's complement, divided by ten `scale` times. */
static void avro_put_bytes(struct json_writer *json, const struct avro_type *type, struct bytes b)
{
    const struct json_node *member = json_tree_get(type->node, "scale");
    int64_t scale = 0;
    if (!text_is(json_tree_string(type->node, "logicalType"), "decimal") || b.len == 0 ||
        b.len > AVRO_DECIMAL_BYTES || (member != NULL && !text_to_i64(member->text, &scale)) ||
        scale < 0 || scale >= AVRO_DECIMAL_DIGITS) {
        json_put_hex(json, NULL, b);
        return;
    }
    bool is_negative = b.data[0] >= 0x80;
    __uint128_t magnitude = 0;
    for (size_t i = 0; i < b.len; i++) {
        magnitude = magnitude << 8 | (uint8_t)(is_negative ? ~b.data[i] : b.data[i]);
    }
    magnitude += is_negative;

    char digits[AVRO_DECIMAL_DIGITS + 2], *end = digits + sizeof digits, *at = end;
    for (int64_t n = 0; magnitude > 0 || n <= scale; n++, magnitude /= 10) {
        if (n == scale && n > 0) {
            *--at = '.';
        }
        *--at = (char)('0' + magnitude % 10);
    }
    if (is_negative) {
        *--at = '-';
    }
    json_put_raw(json, NULL, text_part(at, (size_t)(end - at)));
}

static bool avro_read_record(struct avro_decoder *d, const struct avro_type *type)
{
    json_begin_object(d->json, NULL);
    for (size_t i = 0; i < type->n; i++) {
        const struct avro_field *field = &type->fields[i];
        json_put_name(d->json, field->name);
        if (!format_spend(d->work, field->name.len / 4) || !avro_read(d, field->type)) {
            return format_fail(d->work, "the record does not fit field '%.*s' of %.*s",
                               TEXT_ARG(field->name), TEXT_ARG(type->name.full));
        }
    }
    json_end_object(d->json);
    return true;
}

/* Items come in blocks, each after its count; a negative count is followed by the block's size. */
static bool avro_read_blocks(struct avro_decoder *d, const struct avro_type *type)
{
    int64_t count, size;
    struct bytes key;
    while (varint_get_i64(&d->at, d->end, &count)) {
        if (count == 0) {
            return true;
        }
        if (count < 0 && !varint_get_i64(&d->at, d->end, &size)) {
            return false;
        }
        for (; count != 0; count += count < 0 ? 1 : -1) {
            if (type->kind == AVRO_MAP) {
                if (!avro_take_counted(d, &key)) {
                    return false;
                }
                json_put_name(d->json, text_part((const char *)key.data, key.len));
            }
            if (!avro_read(d, type->items)) {
                return false;
            }
        }
    }
    return false;
}

static bool avro_read_nested(struct avro_decoder *d, const struct avro_type *type)
{
    bool ok;
    if (d->depth == FORMAT_DEPTH_MAX) {
        return format_fail(d->work, "the record is nested deeper than %d levels", FORMAT_DEPTH_MAX);
    }
    d->depth++;
    if (type->kind == AVRO_RECORD) {
        ok = avro_read_record(d, type);
    } else if (type->kind == AVRO_ARRAY) {
        json_begin_array(d->json, NULL);
        ok = avro_read_blocks(d, type);
        json_end_array(d->json);
    } else {
        json_begin_object(d->json, NULL);
        ok = avro_read_blocks(d, type);
        json_end_object(d->json);
    }
    d->depth--;
    return ok;
}

/* Reads a type that begins with a varint. */
static bool avro_read_number(struct avro_decoder *d, const struct avro_type *type)
{
    int64_t n;
    if (!varint_get_i64(&d->at, d->end, &n)) {
        return false;
    }
    if (type->kind == AVRO_INT || type->kind == AVRO_LONG) {
        avro_put_integer(d->json, type, n);
        return type->kind == AVRO_LONG || n == (int32_t)n;
    }
    if ((uint64_t)n >= type->n) {
        return false;
    }
    if (type->kind == AVRO_UNION) {
        return avro_read(d, type->branches[n]);
    }
    json_put_text(d->json, NULL, type->symbols->items[n].text);
    return format_spend(d->work, type->symbols->items[n].text.len / 4);
}

static bool avro_read_real(struct avro_decoder *d, bool is_single)
{
    union {
        float single;
        double twice;
    } n;
    struct bytes b;
    if (!avro_take(d, is_single ? sizeof n.single : sizeof n.twice, &b)) {
        return false;
    }
    memcpy(&n, b.data, b.len);
    json_put_real(d->json, NULL, is_single ? n.single : n.twice, is_single);
    return true;
}

static bool avro_read(struct avro_decoder *d, const struct avro_type *type)
{
    struct bytes b;
    if (!format_spend(d->work, 2 + type->node->n / 16)) {
        return false;
    }
    switch (type->kind) {
    case AVRO_NULL:
        json_put_null(d->json, NULL);
        return true;
    case AVRO_BOOLEAN:
        if (!avro_take(d, 1, &b) || b.data[0] > 1) {
            return false;
        }
        json_put_bool(d->json, NULL, b.data[0] == 1);
        return true;
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        return avro_read_real(d, type->kind == AVRO_FLOAT);
    case AVRO_STRING:
        if (!avro_take_counted(d, &b)) {
            return false;
        }
        json_put_text(d->json, NULL, text_part((const char *)b.data, b.len));
        return true;
    case AVRO_BYTES:
    case AVRO_FIXED:
        if (type->kind == AVRO_FIXED ? !avro_take(d, type->n, &b) : !avro_take_counted(d, &b)) {
            return false;
        }
        avro_put_bytes(d->json, type, b);
        return true;
    case AVRO_RECORD:
    case AVRO_ARRAY:
    case AVRO_MAP:
        return avro_read_nested(d, type);
    default:
        return avro_read_number(d, type);
    }
}

bool avro_decode(struct format_work *work, const struct format_schema *schema, struct bytes payload,
                 struct json_writer *out)
{
    const struct avro_type *root = avro_schema_of(schema)->root;
    const uint8_t *from = payload.data != NULL ? payload.data : (const uint8_t *)"";
    struct avro_decoder d = { .work = work, .json = out, .at = from, .end = from + payload.len };

    if (root->kind == AVRO_BYTES) { /* serializers write these without their length */
        avro_put_bytes(out, root, payload);
        return true;
    }
    if (!avro_read(&d, root)) {
        return format_fail(work, "the record does not fit its schema");
    }
    return d.at == d.end ||
           format_fail(work, "the record has %td bytes more than its schema", d.end - d.at);
}
