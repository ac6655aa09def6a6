/* Determines whether a host name points to this machine. An address is local if a socket can be
 * bound to it. */
#include "internal.h"

#include <netdb.h>
#include <unistd.h>

enum host_locality host_locality(const char *host)
{
    struct addrinfo *list;
    bool ours = false, loopback = true;
    if (address_resolve(host, 0, 0, &list) != 0) {
        return HOST_UNKNOWN;
    }
    for (const struct addrinfo *a = list; a != NULL; a = a->ai_next) {
        struct net_address address = address_of(a->ai_addr);
        loopback = loopback && net_is_loopback(&address);
        int fd = socket(a->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        if (fd >= 0) {
            ours = ours || bind(fd, a->ai_addr, a->ai_addrlen) == 0;
            close(fd);
        }
    }
    freeaddrinfo(list);
    return loopback ? HOST_LOOPBACK : ours ? HOST_LOCAL : HOST_REMOTE;
}

/* Binding proves too little here, since ip_nonlocal_bind allows any address. But only the route to
 * an own address has that address as its source. Connecting a datagram socket sends nothing. */
bool net_is_own(const struct net_address *address)
{
    struct sockaddr_storage source = { 0 };
    socklen_t len = sizeof source;
    struct addrinfo *a;
    bool is_own = net_is_loopback(address);
    if (is_own || address_list(address, &a) != 0) {
        return is_own;
    }
    int fd = socket(a->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd >= 0) {
        if (connect(fd, a->ai_addr, a->ai_addrlen) == 0 &&
            getsockname(fd, (struct sockaddr *)&source, &len) == 0) {
            struct net_address from = address_of((struct sockaddr *)&source);
            is_own = memcmp(from.ip, address->ip, sizeof from.ip) == 0;
        }
        close(fd);
    }
    freeaddrinfo(a);
    return is_own;
}
