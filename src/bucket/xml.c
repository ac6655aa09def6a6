/* Finds elements in untrusted XML. */
#include "xml.h"

#include <ctype.h>

/* Returns the address after the first `opener` and name in [at, end) that ends there, or NULL. */
static const char *xml_find_tag(const char *at, const char *end, const char *opener,
                                const char *name)
{
    size_t opener_len = strlen(opener), name_len = strlen(name);
    while ((at = memmem(at, (size_t)(end - at), opener, opener_len)) != NULL) {
        at += opener_len;
        if ((size_t)(end - at) > name_len && memcmp(at, name, name_len) == 0 &&
            (at[name_len] == '>' || at[name_len] == '/' || isspace((unsigned char)at[name_len]))) {
            return at + name_len;
        }
    }
    return NULL;
}

struct text xml_next(struct text *rest, const char *name)
{
    if (rest->len == 0) {
        return TEXT_NULL;
    }
    const char *end = rest->data + rest->len;
    const char *at = xml_find_tag(rest->data, end, "<", name);
    const char *last = at != NULL ? memchr(at, '>', (size_t)(end - at)) : NULL;
    if (last == NULL) {
        return TEXT_NULL;
    }
    struct text content = text_part(last + 1, 0);
    if (last[-1] != '/') {
        at = xml_find_tag(content.data, end, "</", name);
        last = at != NULL ? memchr(at, '>', (size_t)(end - at)) : NULL;
        if (last == NULL) {
            return TEXT_NULL;
        }
        content.len = (size_t)(at - content.data) - strlen(name) - 2;
    }
    *rest = text_part(last + 1, (size_t)(end - last - 1));
    return content;
}

bool xml_has_only(struct text xml, const char *const *names)
{
    for (text_cut(&xml, '<'); xml.len > 0;) {
        struct text tag = text_cut(&xml, '<');
        size_t len = 0, i = 0;
        while (len < tag.len && strchr("/> \t\r\n", tag.data[len]) == NULL) {
            len++;
        }
        while (names[i] != NULL && !text_is(text_part(tag.data, len), names[i])) {
            i++;
        }
        if (names[i] == NULL && !text_starts_with(tag, "/")) {
            return false;
        }
    }
    return true;
}

/* Returns the character that "&name;" stands for, or 0. */
static char xml_reference(struct text name)
{
    static const char *const NAMED[] = { "&amp", "<lt", ">gt", "\"quot", "'apos" };
    char digits[8] = "", *end;
    for (size_t i = 0; i < countof(NAMED); i++) {
        if (text_is(name, NAMED[i] + 1)) {
            return NAMED[i][0];
        }
    }
    if (!text_starts_with(name, "#") || name.len > sizeof digits) {
        return 0;
    }
    memcpy(digits, name.data + 1, name.len - 1);
    long code = digits[0] == 'x' ? strtol(digits + 1, &end, 16) : strtol(digits, &end, 10);
    return *end == '\0' && code > 0 && code < 128 ? (char)code : 0;
}

const char *xml_unescape(struct text content, struct arena *arena)
{
    enum { REFERENCE_MAX = 10 }; /* bytes */
    char *string = arena_alloc(arena, content.len + 1), *to = string;
    for (size_t i = 0; i < content.len; i++) {
        const char *at = content.data + i;
        const char *end =
            *at == '&' ? memchr(at, ';', min_u64(content.len - i, REFERENCE_MAX)) : NULL;
        char c = end != NULL ? xml_reference(text_part(at + 1, (size_t)(end - at - 1))) : 0;
        *to++ = c != 0 ? c : *at;
        i += c != 0 ? (size_t)(end - at) : 0;
    }
    *to = '\0';
    return string;
}
