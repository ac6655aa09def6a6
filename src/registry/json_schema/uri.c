/* Resolves relative URIs. */
#include "uri.h"

#include <ctype.h>

/* Returns the length of "scheme:" or "scheme://authority", or 0. */
static size_t uri_origin_len(struct text uri)
{
    size_t at = 0;
    while (at < uri.len && uri.data[at] != ':' && uri.data[at] != '/') {
        at++;
    }
    if (at == uri.len || uri.data[at] != ':') {
        return 0;
    }
    if (!text_starts_with(text_part(uri.data + at, uri.len - at), "://")) {
        return at + 1;
    }
    at += strlen("://");
    while (at < uri.len && uri.data[at] != '/') {
        at++;
    }
    return at;
}

/* Returns the length of the path without its last segment. */
static size_t uri_directory_len(const char *uri, size_t origin, size_t len)
{
    while (len > origin && uri[len - 1] != '/') {
        len--;
    }
    return len;
}

struct text uri_resolve(struct arena *arena, struct text base, struct text reference)
{
    if (reference.len == 0) {
        return base;
    }
    if (uri_origin_len(reference) > 0) {
        return reference;
    }
    char *uri = memcpy(arena_alloc(arena, base.len + reference.len + 2), base.data, base.len);
    size_t origin = uri_origin_len(base), len = origin;
    if (reference.data[0] != '/') {
        len = uri_directory_len(uri, origin, base.len);
        if (origin > 0 && len == origin) {
            uri[len++] = '/';
        }
    }
    const char *end = reference.data + reference.len;
    while (reference.len > 0) {
        struct text segment = text_cut(&reference, '/');
        if (text_is(segment, "..")) {
            len = len > origin + 1 ? uri_directory_len(uri, origin, len - 1) : len;
        } else if (!text_is(segment, ".")) {
            size_t with_slash = segment.len + (segment.data + segment.len < end);
            memcpy(uri + len, segment.data, with_slash);
            len += with_slash;
        }
    }
    return text_part(uri, len);
}

struct text uri_pointer_token(struct arena *arena, struct text token)
{
    char *plain = arena_alloc(arena, token.len);
    size_t len = 0;
    for (size_t i = 0; i < token.len; i++) {
        const char *c = token.data + i;
        if (*c == '%' && i + 2 < token.len && isxdigit((uint8_t)c[1]) && isxdigit((uint8_t)c[2])) {
            plain[len++] = (char)strtol((const char[]){ c[1], c[2], '\0' }, NULL, 16);
            i += 2;
        } else if (*c == '~' && i + 1 < token.len && (c[1] == '0' || c[1] == '1')) {
            plain[len++] = c[1] == '0' ? '~' : '/';
            i++;
        } else {
            plain[len++] = *c;
        }
    }
    return text_part(plain, len);
}
