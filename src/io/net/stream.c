/* Streams: non-blocking TCP sockets, polled by the loop.
 *
 * Why uv_poll and not uv_tcp: we read into one shared buffer or straight into the owner's memory,
 * and send everything a turn has queued with one sendmsg(2); uv_tcp would own both.
 *
 * The happy path: the socket is readable, recv(2), `data`; the owner queues a reply with
 * stream_send(); the flush step sends it. Only when the kernel does not take all of it is the
 * socket polled for writability. An idle stream is its struct and nothing else.
 *
 * What can go wrong:
 * - The peer ends its side: what is queued by the end of the turn is still sent, then the stream
 *   closes. The peer resets the connection, or it breaks: the stream closes with the error, also
 *   when reading is paused.
 * - One peer sends without pause: a stream reads a bounded number of bytes per turn.
 * - Many clients ask for much at the same time: a turn sends about 1 MiB, with TLS 256 KiB. The
 *   rest is deferred to later turns (LOOP_SEND). Small responses do not wait for large ones, but a
 *   turn sends them to at most 64 clients.
 * - Many clients leave at the same time: a turn reads the ends of 128 streams.
 * - The loop is short of time: busy sockets move to network threads (pump.h).
 * - With TLS (io/tls/tls_link.c) what goes to the socket and comes from it is cipher text; the rest
 *   is as above.
 * - Closing while the peer still sends makes the kernel reset the connection, which may destroy our
 *   last reply on its way; so a flushed close first sends a FIN and discards input. */
#include "io/tls/internal.h"

#include <chronik/base/states.h>
#include <errno.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/uio.h>
#include <unistd.h>

enum {
    READ_BUFFER = 256 * 1024,   /* bytes, one per loop */
    READ_PER_TURN = 512 * 1024, /* bytes per stream */
    SEND_BYTES = 1024 * 1024,   /* per system call */
    SEND_PER_TURN = 512 * 1024, /* bytes for all clients, after which no large send begins */
    SEND_FEW = 16 * 1024,       /* bytes that are sent regardless of the turn's budget */
    HANGUPS = 128,              /* clients that have ended their side, and are read in one turn */
    CLOSE_UNITS = 100,          /* of that budget: a thousand clients may leave at once */
};

static const struct state STREAM_STATES[] = {
    [STREAM_DIALING] = { .name = "dialing",
                         .next =
                             STATE(STREAM_HANDSHAKING) | STATE(STREAM_OPEN) | STATE(STREAM_CLOSED),
                         .initial = true },
    [STREAM_ACCEPTED] = { .name = "accepted", /* and not started */
                          .next =
                              STATE(STREAM_HANDSHAKING) | STATE(STREAM_OPEN) | STATE(STREAM_CLOSED),
                          .initial = true },
    [STREAM_HANDSHAKING] = { .name = "handshaking",
                             .next =
                                 STATE(STREAM_OPEN) | STATE(STREAM_ENDING) | STATE(STREAM_CLOSED) },
    [STREAM_OPEN] = { .name = "open", /* a tunnel starts its handshake from here */
                      .next =
                          STATE(STREAM_HANDSHAKING) | STATE(STREAM_ENDING) | STATE(STREAM_CLOSED) },
    [STREAM_ENDING] = { .name = "ending", /* sends what is queued, reads no more */
                        .next = STATE(STREAM_CLOSED) },
    [STREAM_CLOSED] = { .name = "closed" },
};

/* ---- polling ----------------------------------------------------------------------------------*/

int socket_error(int fd)
{
    int err = 0;
    socklen_t len = sizeof err;
    return getsockopt(fd, SOL_SOCKET, SO_ERROR, &err, &len) == 0 ? -err : -errno;
}

static void stream_polled(uv_poll_t *poll, int status, int events);

void stream_poll(struct stream *stream, uv_poll_cb callback)
{
    int events = 0;
    if (stream->state == STREAM_DIALING || stream->blocked) {
        events |= UV_WRITABLE;
    }
    if (stream->state == STREAM_OPEN && stream->placement != PLACEMENT_THREAD) {
        /* A pause changes the events only once input arrives, which saves four system calls for
         * most requests that wait. The stream then still notices a reset. It notices the peer's
         * shutdown only once, since the kernel would report that endlessly. */
        bool awaits_end = stream->paused && !stream->peer_ended;
        events |= !stream->read_deferred ? UV_READABLE : 0;
        events |= !stream->read_deferred || awaits_end ? UV_DISCONNECT : 0;
    }
    if (stream->state == STREAM_HANDSHAKING && tls_handshake_wants_input(stream)) {
        events |= UV_READABLE;
    }
    if (events != stream->interest) {
        stream->interest = (uint8_t)events;
        if (events != 0) {
            uv_poll_start(&stream->poll, events, callback);
        } else {
            uv_poll_stop(&stream->poll);
        }
    }
}

void stream_update(struct stream *stream)
{
    stream_poll(stream, stream_polled);
}

/* ---- closing ----------------------------------------------------------------------------------*/

void stream_finish(struct stream *stream)
{
    stream->handler->closed(stream, stream->error);
    if (stream->pump != NULL) {
        pump_free(stream->pump);
    }
    tls_link_free(stream->tls);
    free(stream);
}

static void poll_closed(uv_handle_t *poll)
{
    stream_finish(container_of(poll, struct stream, poll));
}

static void finish_later(struct loop_task *task)
{
    stream_finish(container_of(task, struct stream, flush));
}

void stream_end(struct stream *stream, int error)
{
    state_move(STREAM_STATES, &stream->state, STREAM_CLOSED);
    stream->error = error;
    loop_task_cancel(&stream->flush);
    if (stream->placement == PLACEMENT_THREAD) {
        pump_recall(stream->pump); /* the thread still uses the queue and the descriptor */
    } else {
        stream_release(stream);
    }
}

/* Ends the stream after an error of its socket. */
static void stream_break(struct stream *stream, int error)
{
    bool may_have_alert =
        stream->tls != NULL && stream->state == STREAM_OPEN && stream->pump == NULL;
    stream_end(stream, may_have_alert && tls_find_refusal(stream) ? -EPROTO : error);
}

void stream_release(struct stream *stream)
{
    chain_release(&stream->out);
    if (stream->tls != NULL) {
        tls_ended(stream);
    }
    if (stream->dial != NULL) {
        dial_abandon(stream->dial);
        stream->dial = NULL;
    }
    if (stream->polled && !uv_is_closing((uv_handle_t *)&stream->poll)) {
        uv_close((uv_handle_t *)&stream->poll, poll_closed);
    } else if (!stream->polled) {
        loop_task_init(&stream->flush, finish_later);
        loop_defer(stream->loop, LOOP_ADVANCE, &stream->flush);
    }
    if (stream->fd >= 0) {
        close(stream->fd);
        stream->fd = -1;
    }
}

/* Closes gracefully, once the queue has been sent. */
static void end_gracefully(struct stream *stream)
{
    enum { DISCARD = 1024 * 1024 }; /* bytes */
    if (stream->handler->is_budgeted && loop_is_spent(stream->loop)) {
        loop_defer(stream->loop, LOOP_SEND, &stream->flush);
        return;
    }
    loop_spend(stream->loop, CLOSE_UNITS);
    if (stream->tls != NULL) {
        tls_send_close_notify(stream);
    }
    shutdown(stream->fd, SHUT_WR);
    recv(stream->fd, NULL, DISCARD, MSG_TRUNC | MSG_DONTWAIT); /* TCP: drops without copying */
    stream_end(stream, stream->error);
}

void stream_begin_ending(struct stream *stream)
{
    state_move(STREAM_STATES, &stream->state, STREAM_ENDING);
    stream_update(stream);
    loop_defer(stream->loop, LOOP_FLUSH, &stream->flush);
}

void stream_fail(struct stream *stream, int error)
{
    chain_release(&stream->out);
    stream->error = error;
    stream_begin_ending(stream);
}

void stream_close(struct stream *stream)
{
    if (stream->handler == NULL) { /* never started: no `closed` */
        close(stream->fd);
        tls_link_free(stream->tls);
        free(stream);
    } else if (stream->state != STREAM_CLOSED) {
        stream_end(stream, 0);
    }
}

void stream_reset(struct stream *stream)
{
    const struct linger at_once = { .l_onoff = 1 };
    if (stream->state != STREAM_CLOSED) {
        setsockopt(stream->fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
        stream_end(stream, 0);
    }
}

void stream_close_after_flush(struct stream *stream)
{
    if (stream->state == STREAM_OPEN) {
        stream_begin_ending(stream);
    } else if (stream->state != STREAM_ENDING) {
        stream_close(stream);
    }
}

/* ---- reading ----------------------------------------------------------------------------------*/

static void stream_count_bytes(struct stream *stream, size_t len)
{
    struct offload_stats *stats = &stream->loop->offload.stats;
    stats->loop_bytes += len;
    if (stats->threads > 0) {
        pump_count_traffic(stream, len);
    }
}

/* Returns the buffer for the next read. Ciphertext always goes to the loop's buffer. */
static uint8_t *read_buffer_for(struct stream *stream, size_t *ret_len)
{
    struct loop *loop = stream->loop;
    uint8_t *room = stream_room(stream, READ_BUFFER, ret_len);
    if (stream->tls != NULL) {
        *ret_len =
            stream->handler->is_budgeted ? stream_cipher_len(*ret_len, READ_BUFFER) : READ_BUFFER;
    } else if (room != NULL) {
        return room;
    }
    if (loop->read_buffer == NULL) {
        loop->read_buffer = mem_alloc(READ_BUFFER);
    }
    return loop->read_buffer;
}

static void read_some(struct stream *stream)
{
    size_t left = READ_PER_TURN;
    while (stream->state == STREAM_OPEN && !stream->paused && left > 0) {
        size_t room_len;
        uint8_t *room = read_buffer_for(stream, &room_len);
        if (stream->paused) {
            return;
        }
        uint64_t from_ns = stream_clock_ns(stream);
        ssize_t len = recv(stream->fd, room, room_len, 0);
        stream->work_ns += stream_clock_ns(stream) - from_ns;
        if (len > 0) {
            stream_count_bytes(stream, (size_t)len);
            if (stream->placement == PLACEMENT_LEAVING) {
                stream_flush_soon(stream);
            }
            if (stream->tls != NULL) {
                tls_received(stream, bytes_of(room, (size_t)len));
            } else {
                stream->handler->data(stream, bytes_of(room, (size_t)len));
            }
            if ((size_t)len < room_len) {
                return; /* probably drained; if not, the next turn reads more */
            }
            left -= min_u64((size_t)len, left);
        } else if (len == 0) {
            stream_begin_ending(stream);
        } else if (errno == EAGAIN) {
            return;
        } else if (errno != EINTR) {
            stream_end(stream, -errno);
        }
    }
}

static void stream_polled(uv_poll_t *poll, int status, int events)
{
    struct stream *stream = container_of(poll, struct stream, poll);
    loop_woke(stream->loop);
    if (status != 0) { /* a socket error; libuv has stopped polling */
        int err = socket_error(stream->fd);
        stream_break(stream, err != 0 ? err : -ECONNRESET);
        return;
    }
    if (events & UV_WRITABLE) {
        stream->blocked = false;
        loop_defer(stream->loop, LOOP_FLUSH, &stream->flush);
    }
    if ((events & UV_DISCONNECT) && (events & UV_READABLE)) {
        if (stream->handler->is_budgeted && ++stream->loop->n_hangups > HANGUPS) {
            return; /* the next poll reports it again */
        }
    } else if ((events & UV_DISCONNECT) && stream->read_deferred) {
        stream->peer_ended = true;
        stream_update(stream);
        if (stream->handler->half_closed != NULL) {
            stream->handler->half_closed(stream);
        }
    }
    if ((events & UV_READABLE) && stream->state == STREAM_HANDSHAKING) {
        tls_handshake_receive(stream);
    } else if ((events & UV_READABLE) && stream->state == STREAM_OPEN && stream->paused) {
        stream->read_deferred = true;
        stream_update(stream);
    } else if ((events & UV_READABLE) && stream->pump == NULL &&
               (stream->tls == NULL || !stream->tls->more)) {
        read_some(stream);
    }
}

void stream_pause(struct stream *stream)
{
    stream->paused = true;
    if (stream->state == STREAM_OPEN && stream->read_deferred) {
        stream_update(stream);
    }
}

void stream_resume(struct stream *stream)
{
    stream->paused = stream->read_deferred = false;
    if (stream->state == STREAM_OPEN) {
        stream_update(stream);
        if (stream->pump != NULL) {
            pump_resume(stream->pump);
        } else if (stream->tls != NULL) {
            tls_resume(stream);
        }
    }
}

/* ---- sending ----------------------------------------------------------------------------------*/

void stream_send(struct stream *stream, struct chain *chain)
{
    if (stream->state == STREAM_CLOSED || chain->len == 0) {
        chain_release(chain);
        return;
    }
    chain_append(&stream->out, chain);
    stream->above_high |= stream_queued(stream) > NET_HIGH_WATER;
    if (stream->state >= STREAM_OPEN) {
        stream_flush_soon(stream);
    }
}

size_t stream_queued(const struct stream *stream)
{
    if (stream->tls == NULL) {
        return stream->out.len;
    }
    return stream->out.len + (stream->placement == PLACEMENT_THREAD ? pump_unsent(stream->pump)
                                                                    : tls_unsent(stream->tls));
}

size_t stream_undelivered(const struct stream *stream)
{
    int in_kernel = 0;
    bool is_known = stream->state != STREAM_CLOSED && ioctl(stream->fd, SIOCOUTQ, &in_kernel) == 0;
    return stream_queued(stream) + (is_known ? (size_t)in_kernel : 0);
}

void stream_drop_sent(struct stream *stream, size_t len)
{
    struct chain *out = &stream->out;
    struct slice *slice = &out->slices[stream->out_first], *end = &out->slices[out->n];
    out->len -= len;
    for (; slice < end && len >= slice->bytes.len; slice++) {
        len -= slice->bytes.len;
        blob_unref(slice->blob);
        slice->blob = NULL;
    }
    if (slice == end) {
        stream->out_first = 0;
        chain_release(out);
        return;
    }
    slice->bytes = bytes_part(slice->bytes, len, slice->bytes.len - len);
    stream->out_first = (size_t)(slice - out->slices);
    if (stream->out_first > out->n / 2) {
        out->n -= stream->out_first;
        memmove(out->slices, slice, out->n * sizeof *slice);
        stream->out_first = 0;
    }
}

/* Handles the result of a send. Returns the bytes sent, or -1 if an error has ended the stream. */
static ssize_t stream_sent(struct stream *stream, ssize_t len)
{
    loop_spend(stream->loop, len > 0 ? (size_t)len / (SEND_PER_TURN / LOOP_BUDGET) : 0);
    if (len < 0 && errno != EAGAIN && errno != EINTR) {
        stream_break(stream, -errno);
        return -1;
    }
    stream_count_bytes(stream, len < 0 ? 0 : (size_t)len);
    return len < 0 ? 0 : len;
}

ssize_t stream_send_now(struct stream *stream, struct bytes data)
{
    return stream_sent(stream, send(stream->fd, data.data, data.len, MSG_NOSIGNAL));
}

void stream_flush_soon(struct stream *stream)
{
    if (!stream->blocked) {
        loop_defer(stream->loop, LOOP_FLUSH, &stream->flush);
    }
}

void stream_gather(const struct stream *stream, size_t max_len, struct gather *ret_gather)
{
    const struct chain *out = &stream->out;
    struct gather *g = ret_gather;
    g->first = g->n = 0;
    g->len = 0;
    for (size_t i = stream->out_first; i < out->n && g->n < GATHER_SLICES && g->len < max_len;
         i++) {
        size_t len = min_u64(out->slices[i].bytes.len, max_len - g->len);
        if (len > 0) {
            g->iov[g->n++] = (struct iovec){ (void *)out->slices[i].bytes.data, len };
            g->len += len;
        }
    }
}

void gather_drop(struct gather *g, size_t len)
{
    g->len -= len;
    for (; g->first < g->n && len >= g->iov[g->first].iov_len; g->first++) {
        len -= g->iov[g->first].iov_len;
    }
    if (len > 0) {
        struct iovec *piece = &g->iov[g->first];
        *piece = (struct iovec){ (uint8_t *)piece->iov_base + len, piece->iov_len - len };
    }
}

ssize_t gather_send(struct gather *g, int fd)
{
    const struct msghdr message = { .msg_iov = g->iov + g->first, .msg_iovlen = g->n - g->first };
    return sendmsg(fd, &message, MSG_NOSIGNAL);
}

/* Returns true if the kernel took all that it was offered. */
static bool send_some(struct stream *stream)
{
    struct gather gather;
    stream_gather(stream, SEND_BYTES, &gather);
    ssize_t len = stream_sent(stream, gather_send(&gather, stream->fd));
    if (len < 0) {
        return false;
    }
    stream_drop_sent(stream, (size_t)len);
    return (size_t)len == gather.len;
}

/* Returns the bytes that may be sent now: during the TLS handshake, only the handshake's own. */
static size_t sendable(const struct stream *stream)
{
    return stream->state == STREAM_HANDSHAKING ? tls_unsent(stream->tls) : stream_queued(stream);
}

static inline void stream_notify_sent(struct stream *stream)
{
    if (stream->handler->sent != NULL) {
        stream->handler->sent(stream);
    }
    if (stream->above_high && stream_queued(stream) <= NET_LOW_WATER) {
        stream->above_high = false;
        if (stream->handler->drained != NULL) {
            stream->handler->drained(stream);
        }
    }
}

/* Sends until the queue is empty or the socket buffer is full. Large responses wait for the turn's
 * budget; when that runs out, the stream goes to the back of the LOOP_SEND queue. */
static void stream_flush(struct loop_task *task)
{
    struct stream *stream = container_of(task, struct stream, flush);
    size_t at_once = stream->handler->is_budgeted ? SEND_FEW : SIZE_MAX;
    bool sends = stream->send_deferred || sendable(stream) <= at_once, takes = true;
    if (stream->blocked) {
        return;
    }
    if (stream->placement == PLACEMENT_LEAVING) {
        pump_start(stream);
    }
    if (stream->placement == PLACEMENT_THREAD) {
        pump_flush(stream->pump);
        if (stream->state == STREAM_ENDING) {
            pump_recall(stream->pump);
        } else {
            stream_notify_sent(stream);
        }
        return;
    }
    if (stream->handler->is_budgeted && !stream->send_deferred && sends && sendable(stream) > 0 &&
        ++stream->loop->n_small_sends > SMALL_SENDS) {
        list_push_back(&stream->loop->small_sends, &task->link);
        return;
    }
    while (sends && takes && sendable(stream) > 0) {
        uint64_t from_ns = stream_clock_ns(stream);
        takes = stream->tls != NULL ? tls_send_some(stream) : send_some(stream);
        stream->work_ns += stream_clock_ns(stream) - from_ns;
        sends = !loop_is_spent(stream->loop) || sendable(stream) <= at_once;
    }
    if (stream->state == STREAM_CLOSED) {
        return;
    }
    stream->blocked = !takes;
    stream->send_deferred = takes && sendable(stream) > 0;
    if (stream->send_deferred) {
        loop_defer(stream->loop, LOOP_SEND, &stream->flush);
    }
    if (stream->state == STREAM_ENDING && sendable(stream) == 0) {
        end_gracefully(stream);
        return;
    }
    stream_update(stream);
    stream_notify_sent(stream);
}

/* ---- opening ----------------------------------------------------------------------------------*/

struct stream *stream_new(struct loop *loop, enum stream_state state)
{
    struct stream *stream = mem_zalloc(sizeof *stream);
    stream->loop = loop;
    stream->fd = -1;
    loop_task_init(&stream->flush, stream_flush);
    state_start(STREAM_STATES, &stream->state, state);
    return stream;
}

void stream_connected(struct stream *stream)
{
    if (stream->tls != NULL) {
        state_move(STREAM_STATES, &stream->state, STREAM_HANDSHAKING);
        tls_handshake_start(stream);
        stream_update(stream);
    } else {
        stream_opened(stream);
    }
}

void stream_opened(struct stream *stream)
{
    state_move(STREAM_STATES, &stream->state, STREAM_OPEN);
    stream_update(stream);
    if (stream->out.len > 0) {
        loop_defer(stream->loop, LOOP_FLUSH, &stream->flush);
    }
}

void stream_start(struct stream *stream, const struct stream_handler *handler, void *owner)
{
    check(stream->state == STREAM_ACCEPTED && stream->handler == NULL);
    stream->handler = handler;
    stream->owner = owner;
    int err = uv_poll_init(&stream->loop->uv, &stream->poll, stream->fd);
    if (err != 0) {
        stream_end(stream, err);
        return;
    }
    stream->polled = true;
    stream_connected(stream);
}

uint64_t stream_take_work_ns(struct stream *stream, bool is_timed)
{
    uint64_t work_ns = stream->work_ns;
    stream->work_ns = 0;
    stream->is_timed = is_timed;
    return work_ns;
}

void *stream_owner(const struct stream *stream)
{
    return stream->owner;
}

const struct net_address *stream_peer(const struct stream *stream)
{
    return &stream->peer;
}
