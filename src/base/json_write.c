/* The writer of JSON. */
#include <chronik/base/json.h>

#include <chronik/base/base64.h>
#include <chronik/base/hex.h>
#include <float.h>
#include <math.h>
#include <stdio.h>

/* Returns true if the text needs no JSON escapes. */
static bool json_is_plain(struct text t)
{
    bool is_plain = true;
    for (size_t i = 0; i < t.len; i++) {
        uint8_t c = (uint8_t)t.data[i];
        is_plain &= c >= ' ' && c < 0x7f && c != '"' && c != '\\';
    }
    return is_plain;
}

static void json_quote(struct text t, struct buf *out)
{
    if (t.len == 0 || !json_is_plain(t)) {
        text_put_json(t, out);
        return;
    }
    char *to = buf_reserve(out, t.len + 2);
    to[0] = to[t.len + 1] = '"';
    memcpy(to + 1, t.data, t.len);
    out->len += t.len + 2;
}

static void json_separate(struct json_writer *w)
{
    if (w->needs_comma) {
        buf_put_u8(w->out, ',');
    }
    w->needs_comma = false;
}

void json_put_name(struct json_writer *w, struct text name)
{
    json_separate(w);
    json_quote(name, w->out);
    buf_put_u8(w->out, ':');
}

static void json_begin_value(struct json_writer *w, const char *name)
{
    if (name != NULL) {
        json_put_name(w, text_of(name));
    }
    json_separate(w);
    w->needs_comma = true;
}

void json_begin_object(struct json_writer *w, const char *name)
{
    json_begin_value(w, name);
    buf_put_u8(w->out, '{');
    w->needs_comma = false;
}

void json_end_object(struct json_writer *w)
{
    buf_put_u8(w->out, '}');
    w->needs_comma = true;
}

void json_begin_array(struct json_writer *w, const char *name)
{
    json_begin_value(w, name);
    buf_put_u8(w->out, '[');
    w->needs_comma = false;
}

void json_end_array(struct json_writer *w)
{
    buf_put_u8(w->out, ']');
    w->needs_comma = true;
}

void json_put_text(struct json_writer *w, const char *name, struct text value)
{
    json_begin_value(w, name);
    json_quote(value, w->out);
}

void json_put_string(struct json_writer *w, const char *name, const char *value)
{
    json_put_text(w, name, text_of(value));
}

void json_put_hex(struct json_writer *w, const char *name, struct bytes value)
{
    json_begin_value(w, name);
    buf_put_u8(w->out, '"');
    hex_put(value, w->out);
    buf_put_u8(w->out, '"');
}

void json_put_base64(struct json_writer *w, const char *name, struct bytes value)
{
    json_begin_value(w, name);
    buf_put_u8(w->out, '"');
    base64_encode(w->out, value);
    buf_put_u8(w->out, '"');
}

void json_put_int(struct json_writer *w, const char *name, int64_t value)
{
    json_begin_value(w, name);
    text_put_i64(value, w->out);
}

void json_put_real(struct json_writer *w, const char *name, double value, bool is_single)
{
    char text[32];
    if (isnan(value)) {
        json_put_string(w, name, "NaN");
        return;
    }
    if (isinf(value)) {
        json_put_string(w, name, value > 0 ? "Infinity" : "-Infinity");
        return;
    }
    for (int digits = is_single ? FLT_DIG : DBL_DIG; digits <= DBL_DECIMAL_DIG; digits++) {
        snprintf(text, sizeof text, "%.*g", digits, value);
        if ((is_single ? strtof(text, NULL) : strtod(text, NULL)) == value) {
            break;
        }
    }
    json_put_raw(w, name, text_of(text));
}

void json_put_bool(struct json_writer *w, const char *name, bool value)
{
    json_put_raw(w, name, text_of(value ? "true" : "false"));
}

void json_put_null(struct json_writer *w, const char *name)
{
    json_put_raw(w, name, text_of("null"));
}

void json_put_raw(struct json_writer *w, const char *name, struct text json)
{
    json_begin_value(w, name);
    buf_put(w->out, json.data, json.len);
}

void json_break_line(struct json_writer *w, int indent)
{
    json_separate(w);
    buf_printf(w->out, "\n%*s", indent, "");
}

void json_end_line(struct json_writer *w)
{
    buf_put_u8(w->out, '\n');
    w->needs_comma = false;
}
