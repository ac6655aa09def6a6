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

/* Copies up to the string's end, or to an escape other than \", the usual one in nested JSON. */
static void json_scan_copy(struct json_scan *s)
{
    char chunk[256];
    const char *at = s->at, *end = s->end;
    size_t len = 0;
    while (at < end && *at != '"' && (*at != '\\' || (end - at > 1 && at[1] == '"'))) {
        if (*at == '\\') {
            at++;
        }
        chunk[len++] = *at++;
        if (len == sizeof chunk) {
            buf_put(s->unescaped, chunk, len);
            len = 0;
        }
    }
    if (len > 0) {
        buf_put(s->unescaped, chunk, len);
    }
    s->at = at;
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
            json_scan_copy(s);
        }
    }
    *ret = has_escapes ? text_part((char *)s->unescaped->data + copied, s->unescaped->len - copied)
                       : text_part(from, (size_t)(s->at - from));
    return json_scan_takes(s, '"');
}

/* ---- values -----------------------------------------------------------------------------------*/

/* Skips at most `max` characters of the set. Returns true if there was one. */
static bool json_skip_set(struct text *rest, const char *set, size_t max)
{
    size_t n = 0;
    while (n < max && n < rest->len && memchr(set, rest->data[n], strlen(set)) != NULL) {
        n++;
    }
    *rest = text_part(rest->data + n, rest->len - n);
    return n > 0;
}

bool json_word_is_number(struct text word)
{
    static const char DIGITS[] = "0123456789";
    json_skip_set(&word, "-", 1);
    bool ok = json_skip_set(&word, "0", 1) || json_skip_set(&word, DIGITS, SIZE_MAX);
    if (ok && json_skip_set(&word, ".", 1)) {
        ok = json_skip_set(&word, DIGITS, SIZE_MAX);
    }
    if (ok && json_skip_set(&word, "eE", 1)) {
        json_skip_set(&word, "+-", 1);
        ok = json_skip_set(&word, DIGITS, SIZE_MAX);
    }
    return ok && word.len == 0;
}

static bool json_word_is_literal(struct text word)
{
    static const char *const LITERALS[] = {
        "true", "false", "null", "NaN", "Infinity", "-Infinity"
    };
    for (size_t i = 0; i < countof(LITERALS); i++) {
        if (text_is(word, LITERALS[i])) {
            return true;
        }
    }
    return false;
}

struct text json_scan_word(struct json_scan *s)
{
    const char *from = s->at;
    while (s->at < s->end &&
           (*s->at == '+' || *s->at == '-' || *s->at == '.' || (*s->at >= '0' && *s->at <= '9') ||
            (*s->at >= 'A' && *s->at <= 'Z') || (*s->at >= 'a' && *s->at <= 'z'))) {
        s->at++;
    }
    struct text word = text_part(from, (size_t)(s->at - from));
    if (!json_word_is_number(word) && !json_word_is_literal(word)) {
        s->at = from;
        word.len = 0;
    }
    return word;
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

static bool json_skip_value(struct json_scan *s, unsigned depth)
{
    struct text string;
    bool ok = depth < JSON_SCAN_DEPTH;
    if (json_scan_takes(s, '"')) {
        return json_scan_string(s, &string);
    }
    if (json_scan_takes(s, '{')) {
        for (bool first = true; ok && json_scan_member(s, first, &string, &ok); first = false) {
            ok = json_skip_value(s, depth + 1);
        }
        return ok;
    }
    if (json_scan_takes(s, '[')) {
        for (bool first = true; ok && !json_scan_takes(s, ']'); first = false) {
            ok = (first || json_scan_takes(s, ',')) && json_skip_value(s, depth + 1);
        }
        return ok;
    }
    return json_scan_word(s).len > 0;
}

struct text json_scan_pass(struct json_scan *s)
{
    json_scan_space(s);
    const char *from = s->at;
    size_t copied = s->unescaped->len;
    bool ok = json_skip_value(s, 0);
    s->unescaped->len = copied;
    return ok ? text_part(from, (size_t)(s->at - from)) : TEXT_NULL;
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
