/* Parses the URLs of buckets. Whatever passes can be put into a request without escapes. */
#include <chronik/bucket/url.h>

#include <ctype.h>

enum { URL_HOST_MAX = 260, URL_BUCKET_MAX = 255, URL_PREFIX_MAX = 256 }; /* bytes */
enum { URL_ACCOUNT_MAX = 24, URL_CONTAINER_MAX = 63 };

#define URL_DATA_LAKE ".dfs.core.windows.net"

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

/* Returns the account if the host is one of Azure Blob Storage, or else "". */
static struct text url_account_of_host(struct text host)
{
    static const char *const DOMAINS[] = { BUCKET_AZURE_DOMAIN, ".blob.core.chinacloudapi.cn",
                                           ".blob.core.usgovcloudapi.net",
                                           ".blob.storage.azure.net" };
    for (size_t i = 0; i < countof(DOMAINS); i++) {
        size_t len = strlen(DOMAINS[i]);
        if (host.len > len && memcmp(host.data + host.len - len, DOMAINS[i], len) == 0) {
            return text_cut(&host, '.');
        }
    }
    return text_of("");
}

static bool url_is_azure_name(struct text name, size_t max, const char *punctuation)
{
    for (size_t i = 0; i < name.len; i++) {
        if (isupper((unsigned char)name.data[i])) {
            return false;
        }
    }
    return name.len >= 3 && name.len <= max && url_has_only(name, punctuation);
}

/* Returns what is wrong, or NULL. This also refuses ACCOUNT-secondary, a replica that lags. */
static const char *url_check_azure(struct text account, struct text container, struct text prefix)
{
    if (!url_is_azure_name(account, URL_ACCOUNT_MAX, "")) {
        return "the storage account's name has to be 3 to 24 lower-case letters and digits, as in "
               "azure://ACCOUNT/CONTAINER";
    }
    if (!url_is_azure_name(container, URL_CONTAINER_MAX, "-")) {
        return "the container's name has to be 3 to 63 lower-case letters, digits and '-', as in "
               "azure://ACCOUNT/CONTAINER";
    }
    while (prefix.len > 0) {
        struct text part = text_cut(&prefix, '/');
        if (part.len > 0 && part.data[part.len - 1] == '.') {
            return "no part of the prefix may end with '.', which Azure may drop";
        }
    }
    return NULL;
}

/* Completes `url` from the text after its scheme. */
static const char *url_parse_store(struct bucket_url url, struct text rest,
                                   struct bucket_url *ret_url)
{
    if (memchr(rest.data, '@', rest.len) != NULL) {
        return "it must not contain a user or a password: give the keys separately";
    }
    if (memchr(rest.data, '?', rest.len) != NULL) {
        return "it must not contain a query: give a SAS in chronik.remote.azure.sas.token or "
               "AZURE_STORAGE_SAS_TOKEN";
    }
    if (url.scheme == BUCKET_HTTPS || url.scheme == BUCKET_HTTP) {
        url.host = text_cut(&rest, '/');
        if (url_host_name(url.host).data == NULL) {
            return "its host or port is not valid; in a URL an IPv6 address stands in brackets";
        }
        if (memmem(url.host.data, url.host.len, URL_DATA_LAKE, strlen(URL_DATA_LAKE)) != NULL) {
            return "its host has the API of Data Lake Storage: write azure://ACCOUNT/CONTAINER";
        }
    }
    bool names_account = url.scheme == BUCKET_AZURE || url.has_account_in_path;
    url.account =
        names_account ? text_cut(&rest, '/') : url_account_of_host(url_host_name(url.host));
    url.name = text_cut(&rest, '/');
    if (names_account || url.account.len > 0) {
        const char *fault = url_check_azure(url.account, url.name, rest);
        if (fault != NULL) {
            return fault;
        }
    }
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

const char *bucket_url_parse(struct text text, struct bucket_url *ret_url)
{
    static const char *const SCHEMES[] = {
        [BUCKET_S3] = "s3://",     [BUCKET_HTTPS] = "https://", [BUCKET_HTTP] = "http://",
        [BUCKET_FILE] = "file://", [BUCKET_AZURE] = "azure://",
    };
    struct bucket_url url = { .host = text_of(""), .prefix = text_of("") };
    url.has_account_in_path = text_starts_with(text, "azure+http");
    if (url.has_account_in_path) {
        text_cut(&text, '+');
    }
    while (url.scheme < countof(SCHEMES) && !text_starts_with(text, SCHEMES[url.scheme])) {
        url.scheme++;
    }
    if (url.scheme == countof(SCHEMES)) {
        return "it has to be s3://BUCKET, https://HOST/BUCKET, azure://ACCOUNT/CONTAINER or "
               "file:///DIRECTORY";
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
    return url_parse_store(url, rest, ret_url);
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
