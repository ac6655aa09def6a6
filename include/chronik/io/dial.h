/* Connecting by name: with a filter, or while DNS is slow. stream_connect() is in net.h. */
#ifndef CHRONIK_IO_DIAL_H
#define CHRONIK_IO_DIAL_H

#include <chronik/io/net.h>

/* Returns true if the stream's owner may connect to the address. */
typedef bool dial_filter(void *owner, const struct net_address *address);

/* Like stream_connect(), but skips the host's addresses that `allows` refuses, which it may call at
 * once. `closed` gets -EPERM if none is left. */
struct stream *stream_connect_if(struct loop *loop, const char *host, uint16_t port,
                                 const struct stream_handler *handler, void *owner,
                                 dial_filter *allows);

/* Sets an earlier address of the host, which is tried if resolution fails or takes longer than a
 * second. Call it right after stream_connect(). */
void stream_set_fallback(struct stream *stream, const struct net_address *address);

/* Makes the connection begin with a PROXY header (proxy.h) that names `origin` as the client. Call
 * it right after stream_connect(). */
void stream_set_origin(struct stream *stream, const struct net_address *origin);

/* Returns true while the name is being resolved and no address has been tried. That delay is due to
 * DNS, not to the peer. */
bool stream_is_resolving(const struct stream *stream);

#endif
