/* The forward proxy for outgoing HTTP requests: its setting, and which requests use it. Does no
 * I/O. The PROXY protocol of load balancers is in proxy.h. */
#ifndef CHRONIK_IO_FORWARD_PROXY_H
#define CHRONIK_IO_FORWARD_PROXY_H

#include <chronik/base/arena.h>
#include <chronik/io/net.h>

#define FORWARD_PROXY_SETTING "chronik.http.proxy"

/* Immutable, so any thread may use it. */
struct forward_proxy;

struct forward_proxy_source {
    struct text value; /* "http://[USER:PASSWORD@]HOST[:PORT]", "environment", or empty */
    const char *name;  /* of the setting, for remedies */
    const char *(*variable)(const char *name); /* reads the environment; NULL: it is empty */
};

/* Returns NULL if the value, or a variable that the value selects, is invalid. `*ret_why` then has
 * the reason, which never quotes a value. Both results are in the arena. */
const struct forward_proxy *forward_proxy_read(const struct forward_proxy_source *source,
                                               struct arena *arena, const char **ret_why);

struct forward_route {
    const char *host; /* of the proxy; NULL: the request is direct, and only `note` is set */
    uint16_t port;
    const char *url;           /* of the proxy, without the login */
    const char *authorization; /* the header "Proxy-Authorization: …", or NULL */
    const char *note; /* ends the message of a failure: the proxy, an ignored variable, or "" */
};

/* Returns the route of a request for an http:// or https:// URL. The route is direct if `proxy` is
 * NULL, and for localhost, loopback and link-local addresses, and the hosts of no_proxy. */
const struct forward_route *forward_proxy_route(const struct forward_proxy *proxy, const char *url);

/* Returns true if resolvers take the host for a number, which includes forms such as "0x7f.1". */
bool forward_proxy_parse_address(struct text host, struct net_address *ret_address);

enum { FORWARD_PROXY_NEEDS_LOGIN = 407 }; /* the status */

/* Writes the meaning and the remedy of a status with which the proxy has refused a request. */
void forward_proxy_explain(const struct forward_route *route, unsigned status, char *to,
                           size_t size);

#endif
