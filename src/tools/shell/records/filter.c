/* Searches the parts of a record for a text, a JSON field or a regular expression. */
#include "filter.h"

#include <chronik/base/json.h>

enum { FILTER_JSON_MAX = 4 << 20 }; /* bytes of a value whose fields are searched */

static bool filter_is_same(uint8_t a, uint8_t b)
{
    bool is_letter = (uint8_t)((a | 0x20) - 'a') < 26;
    return is_letter ? (a | 0x20) == (b | 0x20) : a == b;
}

/* Both cases of a letter get the same skip. */
static void filter_prepare(struct record_filter *f)
{
    size_t len = f->find.len;
    memset(f->skip, (int)min_u64(max_u64(len, 1), UINT8_MAX), sizeof f->skip);
    for (size_t i = 0; i + 1 < len; i++) {
        uint8_t c = (uint8_t)f->find.data[i], other = c ^ 0x20;
        f->skip[c] = (uint8_t)min_u64(len - 1 - i, UINT8_MAX);
        if (filter_is_same(c, other)) {
            f->skip[other] = f->skip[c];
        }
    }
}

/* Returns true if `in` contains the text, ignoring case. Horspool's algorithm looks at few of the
 * bytes, which matters because topics are searched from end to end. */
static bool filter_has_text(const struct record_filter *f, struct bytes in)
{
    const uint8_t *find = (const uint8_t *)f->find.data;
    size_t len = f->find.len;
    for (size_t end = len; end <= in.len; end += f->skip[in.data[end - 1]]) {
        const uint8_t *at = in.data + end - len;
        size_t n = len;
        while (n > 0 && filter_is_same(find[n - 1], at[n - 1])) {
            n--;
        }
        if (n == 0) {
            return true;
        }
    }
    return false;
}

/* Returns true if the field at the path has the wanted text. List items are named by number. */
static bool filter_has_field(struct record_filter *f, struct bytes value)
{
    if (f->path.data == NULL || value.len == 0 || value.len > FILTER_JSON_MAX) {
        return false;
    }
    const char *text = (const char *)value.data;
    struct json_scan scan = {
        .at = text, .end = text + value.len, .unescaped = &f->unescaped, .mends = true
    };
    buf_clear(&f->unescaped);
    struct text found = json_scan_find(&scan, f->path);
    return found.data != NULL && text_equal(found, f->find);
}

static bool filter_has_literal(const struct record_filter *f, struct bytes in)
{
    return in.len > 0 && memmem(in.data, in.len, f->literal.data, f->literal.len) != NULL;
}

static bool filter_has_match(const struct record_filter *f, struct bytes in)
{
    return in.data != NULL && pattern_matches(f->pattern, text_part((const char *)in.data, in.len));
}

static bool filter_any_part(const struct record_filter *f, const struct record *record,
                            bool with_header_names,
                            bool (*has)(const struct record_filter *f, struct bytes in))
{
    struct bytes headers = record->headers, key, value;
    bool is_found = has(f, record->key) || has(f, record->value);
    while (!is_found && record_header_next(&headers, &key, &value)) {
        is_found = (with_header_names && has(f, key)) || has(f, value);
    }
    return is_found;
}

static bool filter_finds(struct record_filter *f, const struct record *record)
{
    if (f->literal.len > 0) {
        return filter_any_part(f, record, false, filter_has_literal) ||
               filter_has_field(f, record->value);
    }
    if (f->path.data != NULL) {
        return filter_has_field(f, record->value);
    }
    return f->find.len == 0 || filter_any_part(f, record, true, filter_has_text);
}

bool filter_accepts(struct record_filter *f, const struct record *record)
{
    struct text key = text_part((const char *)record->key.data, record->key.len);
    return (f->key.data == NULL || text_equal(key, f->key)) && filter_finds(f, record) &&
           (f->pattern == NULL || filter_any_part(f, record, true, filter_has_match));
}

void filter_set_text(struct record_filter *f, struct text text)
{
    f->find = text;
    f->path = TEXT_NULL;
    if (text_starts_with(text, "$.") && memchr(text.data, '=', text.len) != NULL) {
        struct text path = text_cut(&text, '=');
        f->path = text_trim(text_part(path.data + 2, path.len - 2));
        f->find = text.data != NULL ? text_trim(text) : text_of("");
    }
    filter_prepare(f);
}

void filter_set_grep(struct record_filter *f, struct text text)
{
    filter_set_text(f, text);
    f->literal = text;
}

const char *filter_set_pattern(struct record_filter *f, const char *source)
{
    check(f->pattern == NULL);
    const char *fault = pattern_fault(text_of(source));
    if (fault == NULL) {
        char *anywhere = mem_sprintf("(?s:.*)(?:%s)(?s:.*)", source);
        fault = pattern_fault(text_of(anywhere));
        f->pattern = pattern_new(text_of(anywhere));
        free(anywhere);
    }
    return fault;
}

void filter_release(struct record_filter *f)
{
    pattern_free(f->pattern);
    buf_release(&f->unescaped);
}
