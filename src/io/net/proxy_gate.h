/* Holds a listener's connections from proxies until their PROXY headers have arrived. */
#ifndef CHRONIK_SRC_IO_NET_PROXY_GATE_H
#define CHRONIK_SRC_IO_NET_PROXY_GATE_H

#include <chronik/io/proxy.h>

struct proxy_gate {
    struct proxy_rules rules; /* all zero: the listener has no proxies */
    struct loop *loop;
    void *arg; /* for rules.refused */

    /* Takes over a socket whose header has been read. */
    void (*passed)(struct proxy_gate *gate, int fd, const struct net_address *client);
    struct list waiting; /* oldest first */
    unsigned n_waiting;
};

/* Takes over an accepted socket, or returns false if the peer is not a proxy. */
bool proxy_gate_take(struct proxy_gate *gate, int fd, const struct net_address *peer);

/* Closes the waiting sockets. */
void proxy_gate_release(struct proxy_gate *gate);

/* Sends the header on a socket that has just connected to `server`. Returns 0 or -errno. */
int proxy_send_header(int fd, const struct net_address *client, const struct net_address *server);

#endif
