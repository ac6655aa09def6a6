/* The reader of JSON. */
#include <chronik/base/json.h>

#include <chronik/base/encoding.h>

enum { JSON_SCAN_DEPTH = 64 };

void json_scan_space(struct json_scan *s)
{
    while (s->at < s->end &&
           (*s->at == ' ' || *s->at == '\t' || *s->at == '\r' || *s->at == '\n')) {
        s->at++;
    }
}

bool json_scan_takes(struct json_scan *s, char c)
{
    json_scan_space(s);
    bool is_there = s->at < s->end && *s->at == c;
    s->at += is_there;
    return is_there;
}

/* ---- strings ----------------------------------------------------------------------------------*/

/* Decodes the digits after \u. */
static bool json_scan_character(struct json_scan *s)
{
    enum { REPLACEMENT = 0xfffd };
    char character[UTF8_MAX];
    size_t len;
    int32_t code = utf16_unescape(text_part(s->at, (size_t)(s->end - s->at)), &len);
    bool is_half = code >= 0xd800 && code < 0xe000;
    if (code < 0 || (is_half && !s->mends)) {
        return false;
    }
    s->at += len;
    char *end = utf8_put(character, is_half ? REPLACEMENT : (uint32_t)code);
    buf_put(s->unescaped, character, (size_t)(end - character));
    return true;
}

/* Decodes the escape after a backslash. */
static bool json_scan_escape(struct json_scan *s)
{
    static const char NAMES[] = "\"\\/bfnrt", MEANINGS[] = "\"\\/\b\f\n\r\t";
    const char *name = s->at < s->end && *s->at != '\0' ? strchr(NAMES, *s->at) : NULL;
    if (name != NULL) {
        buf_put_u8(s->unescaped, (uint8_t)MEANINGS[name - NAMES]);
        s->at++;
        return true;
    }
    return s->at < s->end && *s->at++ == 'u' && json_scan_character(s);
}

bool json_scan_string(struct json_scan *s, struct text *ret)
{
    const char *from = s->at;
    size_t copied = s->unescaped->len;
    bool has_escapes = false;
    while (s->at < s->end && *s->at != '"') {
        char c = *s->at++;
        if (c == '\\') {
            if (!has_escapes) {
                has_escapes = true;
                buf_put(s->unescaped, from, (size_t)(s->at - 1 - from));
            }
            if (!json_scan_escape(s)) {
                return false;
            }
        } else if (has_escapes) {
            buf_put_u8(s->unescaped, (uint8_t)c);
        }
    }
    *ret = has_escapes ? text_part((char *)s->unescaped->data + copied, s->unescaped->len - copied)
                       : text_part(from, (size_t)(s->at - from));
    return json_scan_takes(s, '"');
}

/* ---- values -----------------------------------------------------------------------------------*/

struct text json_scan_word(struct json_scan *s)
{
    const char *from = s->at;
    while (s->at < s->end &&
           (*s->at == '+' || *s->at == '-' || *s->at == '.' || (*s->at >= '0' && *s->at <= '9') ||
            (*s->at >= 'A' && *s->at <= 'Z') || (*s->at >= 'a' && *s->at <= 'z'))) {
        s->at++;
    }
    return text_part(from, (size_t)(s->at - from));
}

bool json_scan_member(struct json_scan *s, bool is_first, struct text *ret_name, bool *ok)
{
    if (json_scan_takes(s, '}')) {
        return false;
    }
    *ok = (is_first || json_scan_takes(s, ',')) && json_scan_takes(s, '"') &&
          json_scan_string(s, ret_name) && json_scan_takes(s, ':');
    return *ok;
}

struct text json_scan_pass(struct json_scan *s)
{
    char open[JSON_SCAN_DEPTH];
    size_t depth = 0;
    json_scan_space(s);
    const char *from = s->at;
    do {
        struct text string;
        json_scan_space(s);
        char c = s->at < s->end ? *s->at : '\0';
        if (c == '"') {
            size_t copied = s->unescaped->len;
            s->at++;
            if (!json_scan_string(s, &string)) {
                return TEXT_NULL;
            }
            s->unescaped->len = copied;
        } else if (c == '{' || c == '[') {
            if (depth == JSON_SCAN_DEPTH) {
                return TEXT_NULL;
            }
            open[depth++] = c == '{' ? '}' : ']';
            s->at++;
        } else if (depth > 0 && c == open[depth - 1]) {
            depth--;
            s->at++;
        } else if (depth > 0 && (c == ',' || c == ':')) {
            s->at++;
        } else if (json_scan_word(s).len == 0) {
            return TEXT_NULL;
        }
    } while (depth > 0);
    return text_part(from, (size_t)(s->at - from));
}

/* Moves to the named member or item of the next object or array. */
static bool json_scan_enter(struct json_scan *s, struct text name)
{
    struct text member;
    int64_t n;
    bool ok = true;
    if (json_scan_takes(s, '[')) {
        for (ok = text_to_i64(name, &n); ok && n > 0; n--) {
            ok = json_scan_pass(s).data != NULL && json_scan_takes(s, ',');
        }
        return ok;
    }
    ok = json_scan_takes(s, '{');
    for (bool is_first = true; ok && json_scan_member(s, is_first, &member, &ok);
         is_first = false) {
        if (text_equal(member, name)) {
            return true;
        }
        ok = json_scan_pass(s).data != NULL;
    }
    return false;
}

struct text json_scan_find(struct json_scan *s, struct text path)
{
    struct text value;
    while (path.data != NULL) {
        if (!json_scan_enter(s, text_cut(&path, '.'))) {
            return TEXT_NULL;
        }
    }
    if (json_scan_takes(s, '"')) {
        return json_scan_string(s, &value) ? value : TEXT_NULL;
    }
    value = json_scan_word(s);
    return value.len > 0 ? value : TEXT_NULL;
}
