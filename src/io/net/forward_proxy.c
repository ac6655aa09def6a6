/* Reads the setting and the variables of a forward proxy, and chooses the route of a request.
 *
 * The variables have no standard. As in curl, the name in lower case wins, and an entry of no_proxy
 * covers its subdomains. As in Go, an entry may have a port, and loopback is exempt. Names are not
 * resolved, because a network with a proxy often has no name server for outside hosts. */
#include <chronik/io/forward_proxy.h>

#include <arpa/inet.h>
#include <chronik/base/base64.h>
#include <chronik/base/hex.h>
#include <chronik/io/cidr.h>
#include <ctype.h>
#include <stdio.h>
#include <strings.h>

enum forward_scheme { FORWARD_HTTP, FORWARD_HTTPS, FORWARD_SCHEMES };

static const struct {
    uint16_t port;
    const char *variables[5]; /* by precedence */
} FORWARD_DEFAULTS[FORWARD_SCHEMES] = {
    [FORWARD_HTTP] = { 80, { "http_proxy", "HTTP_PROXY", "all_proxy", "ALL_PROXY" } },
    [FORWARD_HTTPS] = { 443, { "https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY" } },
};

struct forward_proxy {
    struct forward_route routes[FORWARD_SCHEMES];
    const char *exempt; /* the value of no_proxy */
};

/* Splits "HOST[:PORT]". `*port` keeps its value if the text has no port. */
static bool forward_split_port(struct text place, struct text *ret_host, uint16_t *port)
{
    if (place.len > 2 && place.data[0] == '[' && place.data[place.len - 1] == ']') {
        *ret_host = text_part(place.data + 1, place.len - 2);
        return true;
    }
    if (place.len > 0 && memchr(place.data, ':', place.len) != NULL) {
        return text_to_host_port(place, ret_host, port);
    }
    *ret_host = place;
    return true;
}

/* ---- reading ----------------------------------------------------------------------------------*/

static struct text forward_variable(const struct forward_proxy_source *source, const char *name)
{
    return source->variable != NULL ? text_trim(text_of(source->variable(name))) : TEXT_NULL;
}

/* Returns the name of the scheme's first variable that is set, or NULL. */
static const char *forward_find_variable(const struct forward_proxy_source *source, unsigned scheme)
{
    const char *const *name = FORWARD_DEFAULTS[scheme].variables;
    while (*name != NULL && forward_variable(source, *name).len == 0) {
        name++;
    }
    return *name;
}

/* Returns the note for a scheme that has no proxy. */
static const char *forward_note_ignored(const struct forward_proxy_source *source, unsigned scheme,
                                        struct arena *arena)
{
    static const char *const JAVA_VARIABLES[] = { "KAFKA_OPTS", "JAVA_TOOL_OPTIONS",
                                                  "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS",
                                                  "EXTRA_ARGS" };
    const char *property = scheme == FORWARD_HTTPS ? "-Dhttps.proxyHost" : "-Dhttp.proxyHost";
    const char *own = forward_find_variable(source, scheme), *ignored = own;
    for (size_t i = 0; i < countof(JAVA_VARIABLES) && ignored == NULL; i++) {
        struct text options = forward_variable(source, JAVA_VARIABLES[i]);
        if (options.len > 0 && strstr(options.data, property) != NULL) {
            ignored = arena_printf(arena, "%s in %s", property, JAVA_VARIABLES[i]).data;
        }
    }
    if (ignored == NULL) {
        ignored =
            forward_find_variable(source, scheme == FORWARD_HTTP ? FORWARD_HTTPS : FORWARD_HTTP);
    }
    if (ignored == NULL) {
        return "";
    }
    return arena_printf(arena, " (%s is set, and is not used: set %s to %s)", ignored, source->name,
                        own != NULL ? "environment" : "the proxy's URL")
        .data;
}

/* Returns the header for "USER:PASSWORD" as a URL has it (RFC 7617). */
static const char *forward_authorization(struct text login, struct arena *arena)
{
    struct buf pair = { 0 }, encoded = { 0 };
    for (size_t i = 0; i < login.len; i++) {
        const char *at = login.data + i;
        bool is_escape =
            *at == '%' && i + 2 < login.len && hex_digit(at[1]) >= 0 && hex_digit(at[2]) >= 0;
        buf_put_u8(&pair, (uint8_t)(is_escape ? 16 * hex_digit(at[1]) + hex_digit(at[2]) : *at));
        i += is_escape ? 2 : 0;
    }
    if (memchr(login.data, ':', login.len) == NULL) {
        buf_put_u8(&pair, ':');
    }
    base64_encode(&encoded, buf_bytes(&pair));
    struct text header = arena_printf(arena, "Proxy-Authorization: Basic %.*s", (int)encoded.len,
                                      (char *)encoded.data);
    buf_release(&pair);
    buf_release(&encoded);
    return header.data;
}

/* A URL without its scheme needs a port, so that a mistyped word is not taken for a host. */
static bool forward_parse_url(struct text url, struct arena *arena, struct forward_route *ret_route)
{
    static const char SCHEME[] = "http://";
    struct forward_route route = { .port = 0 };
    struct text host;
    if (url.len > strlen(SCHEME) && strncasecmp(url.data, SCHEME, strlen(SCHEME)) == 0) {
        url = text_part(url.data + strlen(SCHEME), url.len - strlen(SCHEME));
        route.port = FORWARD_DEFAULTS[FORWARD_HTTP].port;
    } else if (memmem(url.data, url.len, "://", strlen("://")) != NULL) {
        return false;
    }
    url.len -= url.data[url.len - 1] == '/';
    const char *at = memrchr(url.data, '@', url.len);
    if (at != NULL) {
        struct text login = text_part(url.data, (size_t)(at - url.data));
        route.authorization = forward_authorization(login, arena);
        url = text_part(at + 1, url.len - login.len - 1);
    }
    if (!forward_split_port(url, &host, &route.port) || host.len == 0 || route.port == 0) {
        return false;
    }
    bool is_v6 = url.data[0] == '[';
    for (size_t i = 0; i < host.len; i++) {
        char c = host.data[i];
        if (!isalnum((unsigned char)c) && c != '.' && (is_v6 ? c != ':' : c != '-' && c != '_')) {
            return false;
        }
    }
    route.host = arena_printf(arena, "%.*s", TEXT_ARG(host)).data;
    route.url =
        arena_printf(arena, is_v6 ? "http://[%s]:%u" : "http://%s:%u", route.host, route.port).data;
    route.note = arena_printf(arena, " (through the proxy %s)", route.url).data;
    *ret_route = route;
    return true;
}

const struct forward_proxy *forward_proxy_read(const struct forward_proxy_source *source,
                                               struct arena *arena, const char **ret_why)
{
    struct forward_proxy *proxy = arena_zalloc(arena, sizeof *proxy);
    struct text value = text_trim(source->value), exempt = forward_variable(source, "no_proxy");
    for (unsigned scheme = 0; scheme < FORWARD_SCHEMES; scheme++) {
        struct text url = value;
        const char *variable = NULL;
        if (text_is(value, "environment")) {
            variable = forward_find_variable(source, scheme);
            url = variable != NULL ? forward_variable(source, variable) : TEXT_NULL;
        }
        if (url.len == 0) {
            proxy->routes[scheme].note = forward_note_ignored(source, scheme, arena);
        } else if (!forward_parse_url(url, arena, &proxy->routes[scheme])) {
            *ret_why = arena_printf(arena,
                                    "%s must be%s http://[USER:PASSWORD@]HOST:PORT; such a proxy "
                                    "carries https:// requests too",
                                    variable != NULL ? variable : "the value",
                                    variable != NULL ? "" : " environment or")
                           .data;
            return NULL;
        }
    }
    if (exempt.len == 0) {
        exempt = forward_variable(source, "NO_PROXY");
    }
    proxy->exempt = arena_printf(arena, "%.*s", TEXT_ARG(exempt)).data;
    return proxy;
}

/* ---- routing ----------------------------------------------------------------------------------*/

bool forward_proxy_parse_address(struct text host, struct net_address *ret_address)
{
    struct net_address address = { .ip = { [10] = 0xff, [11] = 0xff } };
    struct in_addr v4;
    host.len -= host.len > 0 && host.data[host.len - 1] == '.';
    char *number = text_dup(text_cut(&host, '%')); /* without the zone */
    bool is_v4 = inet_aton(number, &v4) != 0;
    bool ok = is_v4 || inet_pton(AF_INET6, number, address.ip) == 1;
    free(number);
    if (is_v4) {
        memcpy(address.ip + sizeof address.ip - sizeof v4, &v4, sizeof v4);
    }
    if (ok) {
        *ret_address = address;
    }
    return ok;
}

/* Returns true if an entry of no_proxy covers the host. `address` is NULL if the host is a name. */
static bool forward_entry_covers(struct text entry, struct text host, uint16_t port,
                                 const struct net_address *address)
{
    struct cidr range;
    uint16_t entry_port = port;
    if (!cidr_parse(entry, &range) &&
        (!forward_split_port(entry, &entry, &entry_port) || entry_port != port)) {
        return false;
    }
    if (cidr_parse(entry, &range)) {
        return range.is_all || (address != NULL && cidr_contains(&range, address));
    }
    while (text_starts_with(entry, "*") || text_starts_with(entry, ".")) {
        entry = text_part(entry.data + 1, entry.len - 1);
    }
    entry.len -= entry.len > 0 && entry.data[entry.len - 1] == '.';
    if (address != NULL || entry.len == 0 || entry.len > host.len) {
        return false;
    }
    const char *suffix = host.data + host.len - entry.len;
    return strncasecmp(suffix, entry.data, entry.len) == 0 &&
           (suffix == host.data || suffix[-1] == '.');
}

const struct forward_route *forward_proxy_route(const struct forward_proxy *proxy, const char *url)
{
    static const struct forward_route DIRECT = { .note = "" };
    unsigned scheme = text_starts_with(text_of(url), "https:") ? FORWARD_HTTPS : FORWARD_HTTP;
    uint16_t port = FORWARD_DEFAULTS[scheme].port;
    const char *place = strstr(url, "//");
    struct text host;
    struct net_address address;
    if (proxy == NULL || place == NULL ||
        !forward_split_port(text_part(place + 2, strcspn(place + 2, "/?#")), &host, &port)) {
        return &DIRECT;
    }
    host.len -= host.len > 0 && host.data[host.len - 1] == '.';

    /* The proxy would reach its own machine, or obtain its own machine's credentials. */
    bool is_number = forward_proxy_parse_address(host, &address);
    bool is_direct = is_number ? cidr_list_contains(text_of("127.0.0.0/8,::1"), &address) ||
                                     !cidr_list_allows(TEXT_NULL, &address)
                               : host.len == strlen("localhost") &&
                                     strncasecmp(host.data, "localhost", host.len) == 0;
    for (const char *at = proxy->exempt; *at != '\0' && !is_direct;) {
        struct text entry = text_part(at, strcspn(at, ", \t\r\n"));
        is_direct = forward_entry_covers(entry, host, port, is_number ? &address : NULL);
        at += max_u64(entry.len, 1);
    }
    return is_direct ? &DIRECT : &proxy->routes[scheme];
}

void forward_proxy_explain(const struct forward_route *route, unsigned status, char *to,
                           size_t size)
{
    const char *remedy = "let the proxy reach this host and port, or list the host in no_proxy";
    if (status == FORWARD_PROXY_NEEDS_LOGIN || status == 401) { /* Tinyproxy sends both */
        remedy = route->authorization == NULL
                     ? "put USER:PASSWORD@ before the host in the proxy's URL"
                     : "check the user and the password, and that the proxy offers Basic logins";
    }
    snprintf(to, size, "the proxy %s answers with status %u: %s", route->url, status, remedy);
}
