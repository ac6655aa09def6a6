/* Outgoing connections: resolve the name off the loop, then try its addresses in turn.
 *
 * A numeric address needs no thread. An address that does not answer within 300 ms is dropped for
 * the next one; each further round doubles that time. While resolution is slow, or if it fails, an
 * earlier address of the name is tried.
 *
 * `opened` and `closed` come in later steps, never from inside stream_connect(). A caller that
 * wants an overall timeout closes the stream itself. */
#include "internal.h"
#include "proxy_gate.h"

#include <chronik/base/backoff.h>
#include <chronik/io/dial.h>
#include <chronik/io/timer.h>
#include <errno.h>
#include <unistd.h>

enum {
    ATTEMPT_MS = 300, /* per address in the first round, if there are several */
    ROUNDS = 6,
    FALLBACK_MS = 1000, /* of resolving, before the fallback address is tried */
};

struct dial {
    struct work work;
    struct stream *stream; /* NULL: closed during resolution */
    char *host;
    uint16_t port;
    dial_filter *allows; /* NULL: all addresses */
    bool resolving, has_origin;
    struct net_address origin;
    struct addrinfo *list, *next; /* addresses: all, and those not tried in this round */
    struct addrinfo *fallback;    /* the fallback address, or NULL */
    struct timer timeout;         /* for the current address, or for resolution */
    unsigned round;
    bool silent;    /* an address has not answered in this round */
    int error;      /* of the last attempt */
    int name_error; /* of resolution; it explains a failure better than an earlier address does */
};

static void dial_free(struct dial *dial)
{
    if (dial->list != NULL) {
        freeaddrinfo(dial->list);
    }
    if (dial->fallback != NULL) {
        freeaddrinfo(dial->fallback);
    }
    free(dial->host);
    free(dial);
}

const char *dial_host(const struct dial *dial)
{
    return dial->host;
}

void dial_abandon(struct dial *dial)
{
    timer_cancel(&dial->timeout);
    if (dial->resolving) {
        dial->stream = NULL; /* resolved() frees it */
    } else {
        dial_free(dial);
    }
}

/* ---- trying addresses -------------------------------------------------------------------------*/

static void attempted(uv_poll_t *poll, int status, int events);

static int connect_to(struct stream *stream, const struct addrinfo *to)
{
    const struct dial *dial = stream->dial;
    const struct net_address address = address_of(to->ai_addr);
    if (dial->allows != NULL && !dial->allows(stream->owner, &address)) {
        return dial->error != 0 ? dial->error : -EPERM;
    }
    int fd = socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return -errno;
    }
    socket_set_options(fd);
    int err = connect(fd, to->ai_addr, to->ai_addrlen) == 0 || errno == EINPROGRESS ? 0 : -errno;
    if (err == 0) {
        err = uv_poll_init(&stream->loop->uv, &stream->poll, fd);
    }
    if (err != 0) {
        close(fd);
        return err;
    }
    stream->fd = fd;
    stream->polled = true;
    stream->interest = 0;
    stream->peer = address;
    stream_poll(stream, attempted);
    return 0;
}

/* Returns the next address to try, or NULL. There is another round only if an address has timed
 * out. */
static const struct addrinfo *next_address(struct dial *dial)
{
    if (dial->next == NULL && dial->silent && dial->round + 1 < ROUNDS) {
        dial->round++;
        dial->silent = false;
        dial->next = dial->list;
    }
    const struct addrinfo *next = dial->next;
    dial->next = next ? next->ai_next : NULL;
    return next;
}

static void attempt(struct stream *stream)
{
    struct dial *dial = stream->dial;
    const struct addrinfo *to;
    timer_cancel(&dial->timeout);
    while ((to = next_address(dial)) != NULL) {
        int error = connect_to(stream, to);
        /* The failure of another address says more than the lack of IPv6 on this machine. */
        bool lacks_family = error == -EAFNOSUPPORT || error == -EADDRNOTAVAIL;
        dial->error = lacks_family && dial->error != 0 ? dial->error : error;
        if (error == 0) {
            if (dial->list->ai_next != NULL) {
                timer_set_in(&dial->timeout,
                             backoff_delay(ATTEMPT_MS * NS_PER_MS, dial->round, UINT64_MAX));
            }
            return;
        }
    }
    if (!dial->resolving) {
        stream_end(stream, dial->name_error != 0 ? dial->name_error : dial->error);
    }
}

static void attempt_closed(uv_handle_t *poll)
{
    struct stream *stream = container_of(poll, struct stream, poll);
    if (stream->state == STREAM_CLOSED) {
        stream_finish(stream);
        return;
    }
    stream->polled = false;
    attempt(stream);
}

static void give_up_address(struct stream *stream, int error)
{
    stream->dial->error = error;
    timer_cancel(&stream->dial->timeout);
    uv_close((uv_handle_t *)&stream->poll, attempt_closed);
    close(stream->fd);
    stream->fd = -1;
}

static void attempt_timed_out(struct timer *timer)
{
    struct dial *dial = container_of(timer, struct dial, timeout);
    if (dial->stream->polled) {
        dial->silent = true;
        give_up_address(dial->stream, -ETIMEDOUT);
    } else if (dial->fallback != NULL) {
        dial->error = connect_to(dial->stream, dial->fallback);
    }
}

static void attempted(uv_poll_t *poll, int status, int events)
{
    struct stream *stream = container_of(poll, struct stream, poll);
    struct dial *dial = stream->dial;
    int err = socket_error(stream->fd);
    (void)events;
    if (err == 0 && status == 0 && dial->has_origin) {
        err = proxy_send_header(stream->fd, &dial->origin, &stream->peer);
    }
    if (err != 0 || status != 0) {
        give_up_address(stream, err != 0 ? err : -ECONNREFUSED);
        return;
    }
    stream->dial = NULL;
    dial_abandon(dial);
    uv_poll_stop(&stream->poll); /* polling resumes with the callback of an open stream */
    stream->interest = 0;
    stream_connected(stream);
    if (stream->state == STREAM_OPEN) { /* else TLS starts, and calls `opened` later */
        stream->handler->opened(stream);
    }
}

/* ---- resolving --------------------------------------------------------------------------------*/

static void resolve(struct work *work)
{
    struct dial *dial = container_of(work, struct dial, work);
    dial->name_error = address_resolve(dial->host, dial->port, 0, &dial->list);
}

static void resolved(struct work *work)
{
    struct dial *dial = container_of(work, struct dial, work);
    dial->resolving = false;
    if (dial->stream == NULL) {
        dial_free(dial);
        return;
    }
    dial->next = dial->list;
    if (!dial->stream->polled && dial->list == NULL && dial->fallback != NULL) {
        dial->error = connect_to(dial->stream, dial->fallback);
    }
    if (dial->stream->polled) { /* the fallback address gets one timeout */
        timer_set_in(&dial->timeout, ATTEMPT_MS * NS_PER_MS);
    } else {
        attempt(dial->stream);
    }
}

struct stream *stream_connect(struct loop *loop, const char *host, uint16_t port,
                              const struct stream_handler *handler, void *owner)
{
    return stream_connect_if(loop, host, port, handler, owner, NULL);
}

struct stream *stream_connect_if(struct loop *loop, const char *host, uint16_t port,
                                 const struct stream_handler *handler, void *owner,
                                 dial_filter *allows)
{
    struct stream *stream = stream_new(loop, STREAM_DIALING);
    struct dial *dial = mem_zalloc(sizeof *dial);
    stream->handler = handler;
    stream->owner = owner;
    stream->dial = dial;
    dial->stream = stream;
    dial->host = mem_strdup(host);
    dial->port = port;
    dial->allows = allows;
    timer_init(&dial->timeout, loop, attempt_timed_out);
    if (address_resolve(host, port, AI_NUMERICHOST, &dial->list) == 0) {
        dial->next = dial->list;
        attempt(stream);
    } else {
        dial->resolving = true;
        pool_start(loop, &dial->work, LANE_NAMES, resolve, resolved);
    }
    return stream;
}

void stream_set_fallback(struct stream *stream, const struct net_address *address)
{
    struct dial *dial = stream->dial;
    bool wanted = dial != NULL && dial->resolving && dial->fallback == NULL;
    if (wanted && address_list(address, &dial->fallback) == 0) {
        timer_set_in(&dial->timeout, FALLBACK_MS * NS_PER_MS);
    }
}

void stream_set_origin(struct stream *stream, const struct net_address *origin)
{
    if (stream->dial != NULL) {
        stream->dial->has_origin = true;
        stream->dial->origin = *origin;
    }
}

bool stream_is_resolving(const struct stream *stream)
{
    return stream->dial != NULL && stream->dial->resolving && !stream->polled;
}
