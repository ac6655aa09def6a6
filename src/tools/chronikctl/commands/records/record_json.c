/* Prints records as JSON, and reads them. */
#include "record_json.h"

#include <chronik/base/base64.h>
#include <chronik/base/json.h>
#include <strings.h>

/* ---- printing ---------------------------------------------------------------------------------*/

static void record_json_put_bytes(struct json_writer *w, const char *name, const char *base64_name,
                                  struct bytes bytes)
{
    struct text text = text_part((const char *)bytes.data, bytes.len);
    if (bytes.data == NULL) {
        json_put_null(w, name);
    } else if (text_is_utf8(text)) {
        json_put_text(w, name, text);
    } else {
        json_put_base64(w, base64_name, bytes);
    }
}

void record_json_put(struct text topic, int32_t partition, const struct record *record,
                     struct buf *out)
{
    struct bytes headers = record->headers, key, value;
    struct json_writer w = { .out = out };
    json_begin_object(&w, NULL);
    json_put_text(&w, "topic", topic);
    json_put_int(&w, "partition", partition);
    json_put_int(&w, "offset", record->offset);
    json_put_int(&w, "timestamp_ms", record->timestamp);
    record_json_put_bytes(&w, "key", "key_base64", record->key);
    record_json_put_bytes(&w, "value", "value_base64", record->value);
    json_begin_array(&w, "headers");
    while (record_header_next(&headers, &key, &value)) {
        json_begin_object(&w, NULL);
        record_json_put_bytes(&w, "key", "key_base64", key);
        record_json_put_bytes(&w, "value", "value_base64", value);
        json_end_object(&w);
    }
    json_end_array(&w);
    json_end_object(&w);
    json_end_line(&w);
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
    if (ret->data == NULL) {
        return text.data != NULL;
    }
    return !is_base64 && (strchr("{[-0123456789", text.data[0]) != NULL || text_is(text, "true") ||
                          text_is(text, "false"));
}

/* {"key":…,"value":…}, or as kcat prints it: "name","value" */
static bool json_take_header(struct json_scan *s, struct format_fields *fields)
{
    struct bytes key = { .data = NULL }, value = { .data = NULL };
    struct text name = TEXT_NULL;
    bool ok = true, has_value = false, has_unknown = false;
    if (json_scan_takes(s, '{')) {
        for (bool first = true; ok && json_scan_member(s, first, &name, &ok); first = false) {
            bool is_key = text_is(name, "key") || text_is(name, "key_base64");
            bool is_value = text_is(name, "value") || text_is(name, "value_base64");
            has_value |= is_value;
            has_unknown |= !is_key && !is_value;
            ok = is_key || is_value ? json_take_bytes(s, name.len > 5, is_key ? &key : &value)
                                    : json_scan_pass(s).data != NULL;
        }
    } else {
        ok = json_scan_takes(s, '"') && json_scan_string(s, &name) && json_scan_takes(s, ',') &&
             json_take_bytes(s, false, &value);
        key = bytes_of(name.data, name.len);
    }
    if (!ok || key.data == NULL || (has_unknown && !has_value)) {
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

enum json_field {
    JSON_FIELD_KEY,
    JSON_FIELD_VALUE,
    JSON_FIELD_HEADERS,
    JSON_FIELD_TIMESTAMP,
    JSON_FIELD_PAYLOAD, /* kcat's value */
    JSON_FIELD_TS,      /* kcat's timestamp */
    JSON_FIELD_ORIGIN,  /* says where the record was read */
    JSON_FIELD_UNKNOWN,
};

static const struct json_member {
    const char *name;
    enum json_field field;
    bool is_base64;
} JSON_MEMBERS[] = {
    { "key", JSON_FIELD_KEY, false },         { "key_base64", JSON_FIELD_KEY, true },
    { "value", JSON_FIELD_VALUE, false },     { "value_base64", JSON_FIELD_VALUE, true },
    { "headers", JSON_FIELD_HEADERS, false }, { "timestamp_ms", JSON_FIELD_TIMESTAMP, false },
    { "payload", JSON_FIELD_PAYLOAD, false }, { "ts", JSON_FIELD_TS, false },
    { "topic", JSON_FIELD_ORIGIN, false },    { "partition", JSON_FIELD_ORIGIN, false },
    { "offset", JSON_FIELD_ORIGIN, false },   { "timestamp", JSON_FIELD_ORIGIN, false },
    { "tstype", JSON_FIELD_ORIGIN, false },   { "broker", JSON_FIELD_ORIGIN, false },
    { NULL, JSON_FIELD_UNKNOWN, false },
};

/* What a line has beside the fields of its record. */
struct json_line {
    bool has[JSON_FIELD_UNKNOWN + 1];
    struct text unknown; /* the first such name */
    struct bytes payload;
    struct text ts;
};

/* Returns what is wrong with the member, or NULL. */
static const char *record_json_take_member(struct json_scan *s, struct text name,
                                           struct json_line *line, struct format_fields *fields)
{
    const struct json_member *m = JSON_MEMBERS;
    while (m->name != NULL &&
           (strlen(m->name) != name.len || strncasecmp(m->name, name.data, name.len) != 0)) {
        m++;
    }
    if (m->field <= JSON_FIELD_TIMESTAMP && !text_is(name, m->name)) {
        return "has to be in lower case";
    }
    if (m->field <= JSON_FIELD_VALUE && line->has[m->field]) {
        return "is given twice";
    }
    if (m->field == JSON_FIELD_UNKNOWN && !line->has[m->field]) {
        line->unknown = name;
    }
    line->has[m->field] = true;
    const char *invalid = m->is_base64 ? "is not base64" : "is not valid JSON";
    switch (m->field) {
    case JSON_FIELD_KEY:
        return json_take_bytes(s, m->is_base64, &fields->key) ? NULL : invalid;
    case JSON_FIELD_VALUE:
        return json_take_bytes(s, m->is_base64, &fields->value) ? NULL : invalid;
    case JSON_FIELD_PAYLOAD:
        return json_take_bytes(s, false, &line->payload) ? NULL : invalid;
    case JSON_FIELD_HEADERS:
        return json_take_headers(s, fields)
                   ? NULL
                   : "has to be like [{\"key\":\"k\",\"value\":\"v\"}] or {\"k\":\"v\"}";
    case JSON_FIELD_TIMESTAMP:
        return text_to_i64(json_scan_pass(s), &fields->timestamp)
                   ? NULL
                   : "has to be a whole number of ms since 1970";
    case JSON_FIELD_TS:
        line->ts = json_scan_pass(s);
        return line->ts.data != NULL ? NULL : invalid;
    case JSON_FIELD_ORIGIN:
    case JSON_FIELD_UNKNOWN:
        break;
    }
    return json_scan_pass(s).data != NULL ? NULL : invalid;
}

/* Returns the reason as a string in `to`, where the name may lie, too. */
static const char *record_json_explain(struct buf *to, struct text name, const char *fault)
{
    name = text_head(name, 64);
    char *why = mem_sprintf("the field \"%.*s\" %s", TEXT_ARG(name), fault);
    text_hide_controls(why, strlen(why), "");
    buf_clear(to);
    buf_put(to, why, strlen(why) + 1);
    free(why);
    return (const char *)to->data;
}

bool record_json_take(struct text line, struct format_fields *fields, const char **ret_why)
{
    struct json_scan s = { .at = line.data,
                           .end = line.data + line.len,
                           .unescaped = fields->bytes };
    struct json_line seen = { 0 };
    struct text name;
    buf_reserve(fields->bytes, 2 * line.len + 1);
    bool ok = json_scan_takes(&s, '{');
    for (bool first = true; ok && json_scan_member(&s, first, &name, &ok); first = false) {
        const char *fault = record_json_take_member(&s, name, &seen, fields);
        if (fault != NULL) {
            *ret_why = record_json_explain(fields->bytes, name, fault);
            return false;
        }
    }
    json_scan_space(&s);
    if (!ok || s.at != s.end) {
        *ret_why = ok ? "it goes on after its JSON object: put each on a line of its own"
                      : "it is no JSON object on one line: {\"key\":\"k\",\"value\":\"v\"}";
        return false;
    }
    if (seen.has[JSON_FIELD_VALUE]) {
        return true;
    }
    fields->value = seen.payload;
    if (seen.has[JSON_FIELD_PAYLOAD] && !seen.has[JSON_FIELD_TIMESTAMP] &&
        seen.has[JSON_FIELD_ORIGIN]) {
        text_to_i64(seen.ts, &fields->timestamp);
    }
    /* A record without a value deletes its key, so all of such a line has to be understood. */
    if (fields->value.data == NULL && seen.has[JSON_FIELD_UNKNOWN]) {
        *ret_why = record_json_explain(fields->bytes, seen.unknown,
                                       "is unknown, and there is no \"value\": to write whole "
                                       "lines as values, leave --json out");
        return false;
    }
    *ret_why = "it has no \"key\" and no \"value\"";
    return seen.has[JSON_FIELD_KEY] || seen.has[JSON_FIELD_PAYLOAD] || seen.has[JSON_FIELD_HEADERS];
}
