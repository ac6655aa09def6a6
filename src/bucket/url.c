/* Parses the URLs of buckets. Whatever passes can be put into a request without escapes. */
#include <chronik/bucket/url.h>

#include <ctype.h>

enum { URL_HOST_MAX = 260, URL_BUCKET_MAX = 255, URL_PREFIX_MAX = 256 }; /* bytes */

static bool url_has_only(struct text t, const char *punctuation)
{
    for (size_t i = 0; i < t.len; i++) {
        unsigned char c = (unsigned char)t.data[i];
        if (c == '\0' || c > '~' || (!isalnum(c) && strchr(punctuation, c) == NULL)) {
            return false;
        }
    }
    return true;
}

/* Returns true if no part between slashes is empty, "." or "..". */
static bool url_path_is_canonical(struct text path)
{
    if (path.len == 0 || path.data[path.len - 1] == '/') {
        return false;
    }
    while (path.len > 0) {
        struct text part = text_cut(&path, '/');
        if (part.len == 0 || text_is(part, ".") || text_is(part, "..")) {
            return false;
        }
    }
    return true;
}

bool bucket_key_is_valid(struct text key)
{
    return key.len <= BUCKET_KEY_MAX && url_has_only(key, "-_./") && url_path_is_canonical(key);
}

/* Returns the host without port and brackets, or null if the authority is malformed. */
static struct text url_host_name(struct text authority)
{
    struct text host = authority;
    uint16_t port;
    if (authority.len == 0 || authority.len > URL_HOST_MAX) {
        return TEXT_NULL;
    }
    bool is_v6 = authority.data[0] == '[';
    if (is_v6 && authority.data[authority.len - 1] == ']') {
        host = text_part(authority.data + 1, authority.len - 2);
    } else if (memchr(authority.data, ':', authority.len) != NULL &&
               (!text_to_host_port(authority, &host, &port) || port == 0)) {
        return TEXT_NULL;
    }
    return host.len > 0 && url_has_only(host, is_v6 ? ":." : "-_.") ? host : TEXT_NULL;
}

const char *bucket_url_parse(struct text text, struct bucket_url *ret_url)
{
    static const char *const SCHEMES[] = {
        [BUCKET_S3] = "s3://",
        [BUCKET_HTTPS] = "https://",
        [BUCKET_HTTP] = "http://",
        [BUCKET_FILE] = "file://",
    };
    struct bucket_url url = { .host = text_of(""), .prefix = text_of("") };
    while (url.scheme < countof(SCHEMES) && !text_starts_with(text, SCHEMES[url.scheme])) {
        url.scheme++;
    }
    if (url.scheme == countof(SCHEMES)) {
        return "it has to be s3://BUCKET, https://HOST/BUCKET or file:///DIRECTORY";
    }
    size_t skip = strlen(SCHEMES[url.scheme]);
    struct text rest = text_part(text.data + skip, text.len - skip);
    rest.len -= rest.len > 0 && rest.data[rest.len - 1] == '/';

    if (url.scheme == BUCKET_FILE) {
        if (!text_starts_with(rest, "/") || memchr(rest.data, '\0', rest.len) != NULL ||
            !url_path_is_canonical(text_part(rest.data + 1, rest.len - 1))) {
            return "it has to name a directory by its absolute path, without '.' and '..', as in "
                   "file:///srv/share";
        }
        url.name = rest;
        *ret_url = url;
        return NULL;
    }
    if (memchr(rest.data, '@', rest.len) != NULL) {
        return "it must not contain a user or a password: give the keys separately";
    }
    if (url.scheme != BUCKET_S3) {
        url.host = text_cut(&rest, '/');
        if (url_host_name(url.host).data == NULL) {
            return "its host or port is not valid; in a URL an IPv6 address stands in brackets";
        }
    }
    url.name = text_cut(&rest, '/');
    if (url.name.len == 0) {
        return "it names no bucket: write s3://BUCKET or https://HOST/BUCKET, also for a store "
               "that "
               "has the bucket in the host's name";
    }
    if (url.name.len > URL_BUCKET_MAX || !bucket_key_is_valid(url.name)) {
        return "the bucket's name may have only letters, digits, '-', '_' and '.'";
    }
    if (rest.len > 0 && (rest.len > URL_PREFIX_MAX || !bucket_key_is_valid(rest))) {
        return "the prefix may have at most 256 letters, digits, '-', '_', '.' and single "
               "slashes, and no '..'";
    }
    url.prefix = rest.len > 0 ? rest : url.prefix;
    *ret_url = url;
    return NULL;
}

bool bucket_url_has_address(const struct bucket_url *url)
{
    struct text host = url_host_name(url->host);
    bool is_v4 = host.len > 0;
    for (size_t i = 0; i < host.len; i++) {
        is_v4 = is_v4 && !isalpha((unsigned char)host.data[i]);
    }
    return is_v4 || text_starts_with(url->host, "[");
}

bool bucket_url_is_exposed(const struct bucket_url *url)
{
    struct text host = url_host_name(url->host);
    bool is_loopback = (text_starts_with(host, "127.") && bucket_url_has_address(url)) ||
                       text_is(host, "localhost") || text_is(host, "::1");
    return url->scheme == BUCKET_HTTP && !is_loopback;
}
