/* Prints records as JSON, and reads them. */
#include "record_json.h"

#include <chronik/base/base64.h>

#include "chronikctl/json_scan.h"

/* ---- printing ---------------------------------------------------------------------------------*/

/* Returns true if the text needs no JSON escapes. */
static bool record_json_is_plain(struct bytes bytes)
{
    bool is_plain = true;
    for (size_t i = 0; i < bytes.len; i++) {
        uint8_t c = bytes.data[i];
        is_plain &= c >= ' ' && c < 0x7f && c != '"' && c != '\\';
    }
    return is_plain;
}

static void record_json_put_bytes(const char *name, struct bytes bytes, struct buf *out)
{
    struct text text = text_part((const char *)bytes.data, bytes.len);
    buf_put_u8(out, '"');
    buf_put(out, name, strlen(name));
    if (bytes.data == NULL) {
        buf_put(out, "\":null", 6);
    } else if (record_json_is_plain(bytes)) {
        buf_put(out, "\":\"", 3);
        buf_put(out, bytes.data, bytes.len);
        buf_put_u8(out, '"');
    } else if (text_is_utf8(text)) {
        buf_put(out, "\":", 2);
        text_put_json(text, out);
    } else {
        buf_put(out, "_base64\":\"", 10);
        base64_encode(out, bytes);
        buf_put_u8(out, '"');
    }
}

void record_json_put(struct text topic, int32_t partition, const struct record *record,
                     struct buf *out)
{
    struct bytes headers = record->headers, name, value;
    buf_put(out, "{\"topic\":", 9);
    text_put_json(topic, out);
    buf_put(out, ",\"partition\":", 13);
    format_put_number(partition, out);
    buf_put(out, ",\"offset\":", 10);
    format_put_number(record->offset, out);
    buf_put(out, ",\"timestamp_ms\":", 16);
    format_put_number(record->timestamp, out);
    buf_put_u8(out, ',');
    record_json_put_bytes("key", record->key, out);
    buf_put_u8(out, ',');
    record_json_put_bytes("value", record->value, out);
    buf_put(out, ",\"headers\":[", 12);
    for (bool first = true; record_header_next(&headers, &name, &value); first = false) {
        buf_put(out, ",{", first ? 0 : 2);
        buf_put(out, "{", first);
        record_json_put_bytes("key", name, out);
        buf_put_u8(out, ',');
        record_json_put_bytes("value", value, out);
        buf_put_u8(out, '}');
    }
    buf_put(out, "]}\n", 3);
}

/* ---- reading ----------------------------------------------------------------------------------*/

/* Decodes a JSON value into bytes. */
static bool json_take_bytes(struct json_scan *s, bool is_base64, struct bytes *ret)
{
    struct text text;
    if (json_scan_takes(s, '"')) {
        size_t copied;
        if (!json_scan_string(s, &text)) {
            return false;
        }
        copied = s->unescaped->len;
        if (is_base64 && !base64_decode(s->unescaped, text)) {
            return false;
        }
        *ret = is_base64 ? bytes_of(s->unescaped->data + copied, s->unescaped->len - copied)
                         : bytes_of(text.data, text.len);
        return true;
    }
    text = json_scan_pass(s);
    *ret = text_is(text, "null") ? bytes_of(NULL, 0) : bytes_of(text.data, text.len);
    return text.data != NULL && (!is_base64 || ret->data == NULL);
}

/* {"key":…,"value":…} */
static bool json_take_header(struct json_scan *s, struct format_fields *fields)
{
    struct bytes key = { .data = NULL }, value = { .data = NULL };
    struct text name;
    bool ok = json_scan_takes(s, '{');
    for (bool first = true; ok && json_scan_member(s, first, &name, &ok); first = false) {
        bool is_key = text_is(name, "key") || text_is(name, "key_base64");
        bool is_value = text_is(name, "value") || text_is(name, "value_base64");
        ok = is_key || is_value ? json_take_bytes(s, name.len > 5, is_key ? &key : &value)
                                : json_scan_pass(s).data != NULL;
    }
    if (!ok || key.data == NULL) {
        return false;
    }
    record_header_put(fields->headers, key, value);
    fields->n_headers++;
    return true;
}

/* Parses a list of headers, or {"name":"value"}. */
static bool json_take_headers(struct json_scan *s, struct format_fields *fields)
{
    struct text name;
    struct bytes value;
    bool ok = true;
    if (json_scan_takes(s, '{')) {
        for (bool first = true; json_scan_member(s, first, &name, &ok); first = false) {
            if (!json_take_bytes(s, false, &value)) {
                return false;
            }
            record_header_put(fields->headers, bytes_of(name.data, name.len), value);
            fields->n_headers++;
        }
        return ok;
    }
    if (!json_scan_takes(s, '[')) {
        return text_is(json_scan_pass(s), "null");
    }
    for (bool first = true; ok && !json_scan_takes(s, ']'); first = false) {
        ok = (first || json_scan_takes(s, ',')) && json_take_header(s, fields);
    }
    return ok;
}

static bool record_json_take_member(struct json_scan *s, struct text name,
                                    struct format_fields *fields)
{
    if (text_is(name, "key") || text_is(name, "key_base64")) {
        return json_take_bytes(s, name.len > 3, &fields->key);
    }
    if (text_is(name, "value") || text_is(name, "value_base64")) {
        return json_take_bytes(s, name.len > 5, &fields->value);
    }
    if (text_is(name, "headers")) {
        return json_take_headers(s, fields);
    }
    struct text other = json_scan_pass(s);
    return other.data != NULL &&
           (!text_is(name, "timestamp_ms") || text_to_i64(other, &fields->timestamp));
}

bool record_json_take(struct text line, struct format_fields *fields, const char **ret_why)
{
    struct json_scan s = { .at = line.data,
                           .end = line.data + line.len,
                           .unescaped = fields->bytes };
    struct text name;
    *ret_why = "it is no JSON object: {\"key\":\"k\",\"value\":\"v\"}";
    buf_reserve(fields->bytes, 2 * line.len + 1);
    bool ok = json_scan_takes(&s, '{');
    for (bool first = true; ok && json_scan_member(&s, first, &name, &ok); first = false) {
        ok = record_json_take_member(&s, name, fields);
    }
    json_scan_space(&s);
    return ok && s.at == s.end;
}
