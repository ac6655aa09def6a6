/* Hand-overs: a network thread sends the head of a client's queue, or receives a large frame into
 * the owner's buffer, and does the TLS for it.
 *
 * A stream has one hand-over at a time. Meanwhile the socket and its TLS are the thread's: the loop
 * only appends to the queue, and holds the references. The thread never waits: it comes back with
 * what the socket took or had, and the loop polls for the rest.
 *
 * What can go wrong: the stream ends meanwhile (it is released when the thread is back); the owner
 * pauses meanwhile (what was received is delivered when it resumes). */
#include "io/tls/internal.h"

#include <errno.h>

enum {
    HANDOVER_BYTES = 1024 * 1024, /* so that the other direction waits a millisecond at most */
    CIPHER_BYTES = 256 * 1024,    /* per system call */
    HANDOVER_UNITS = 10,          /* of the turn's budget */
    SPARES_MAX = 16,
};

struct handover {
    struct job job;
    struct list link; /* while it is spare */
    struct stream *stream;
    struct loop_task deliver;
    struct gather gather; /* to send */
    uint8_t *room;        /* to receive into */
    size_t room_len;
    struct buf cipher; /* TLS: a batch on its way; kept for reuse, as it is costly to allocate */
    struct buf output; /* TLS: what is left for the loop to send */
    size_t len;        /* bytes taken off the queue, or put into `room` */
    size_t socket_len; /* bytes that passed the socket */
    int error;         /* ends the stream */
    char *tls_problem;
    bool is_blocked; /* the socket took less than it was offered */
    bool at_eof;
};

static void handover_free(struct handover *h)
{
    buf_release(&h->cipher);
    free(h);
}

void handovers_release(struct loop *loop)
{
    list_each (link, &loop->offload.spare_handovers) {
        handover_free(container_of(link, struct handover, link));
    }
}

static void handover_recycle(struct handover *h)
{
    struct offload *o = &h->stream->loop->offload;
    if (o->n_spare_handovers == SPARES_MAX) {
        handover_free(h);
    } else {
        list_push_front(&o->spare_handovers, &h->link);
        o->n_spare_handovers++;
    }
}

static void handover_deliver(struct loop_task *task);

static struct handover *handover_begin(struct stream *stream)
{
    struct offload *o = &stream->loop->offload;
    struct list *spare = list_pop_front(&o->spare_handovers);
    struct handover *h = spare ? container_of(spare, struct handover, link) : mem_zalloc(sizeof *h);
    o->n_spare_handovers -= spare != NULL;
    *h = (struct handover){ .stream = stream, .cipher = h->cipher };
    loop_task_init(&h->deliver, handover_deliver);
    loop_spend(stream->loop, HANDOVER_UNITS);
    return stream->handover = h;
}

/* Gives the socket and its TLS back to the loop. Returns false if the stream has ended. */
static bool handover_end(struct handover *h)
{
    struct stream *stream = h->stream;
    stream->handover = NULL;
    stream->read_deferred = false;
    stream->loop->offload.stats.thread_bytes += h->socket_len;
    if (stream->tls != NULL) {
        tls_take_back(stream->tls, &h->output, h->tls_problem);
    }
    if (stream->state == STREAM_CLOSED) {
        stream_release(stream);
    } else if (h->error != 0) {
        stream_end(stream, h->error);
    } else {
        stream->blocked |= h->is_blocked;
        stream_flush_soon(stream);
        stream_update(stream);
    }
    return stream->state != STREAM_CLOSED;
}

/* On the thread: returns the bytes that a system call has moved, and notes its error. */
static size_t handover_moved(struct handover *h, ssize_t len)
{
    if (len < 0 && errno != EAGAIN && errno != EINTR) {
        h->error = -errno;
    }
    h->socket_len += len > 0 ? (size_t)len : 0;
    return len > 0 ? (size_t)len : 0;
}

/* ---- sending ----------------------------------------------------------------------------------*/

static void send_plain(struct job *job)
{
    struct handover *h = container_of(job, struct handover, job);
    h->len = handover_moved(h, gather_send(&h->gather, h->stream->fd));
    h->is_blocked = h->len < h->gather.len;
}

static void send_encrypted(struct job *job)
{
    struct handover *h = container_of(job, struct handover, job);
    struct tls_link *link = h->stream->tls;
    size_t len = h->gather.len;
    while (h->gather.len > 0 && !h->is_blocked) {
        if (!tls_encrypt(link, &h->gather, &h->cipher)) {
            h->tls_problem = tls_explain(link->ssl);
            h->error = -EPROTO;
            return;
        }
        size_t sent =
            handover_moved(h, send(h->stream->fd, h->cipher.data, h->cipher.len, MSG_NOSIGNAL));
        h->is_blocked = sent < h->cipher.len;
        if (h->is_blocked) {
            buf_put(&h->output, h->cipher.data + sent, h->cipher.len - sent);
        }
    }
    h->len = len - h->gather.len;
}

static void handover_sent(struct job *job)
{
    struct handover *h = container_of(job, struct handover, job);
    struct stream *stream = h->stream;
    stream_drop_sent(stream, h->len);
    if (handover_end(h) && stream->tls != NULL) {
        tls_resume(stream);
    }
    handover_recycle(h); /* an ended stream is freed in a later step */
}

bool handover_send(struct stream *stream)
{
    if (!stream->handler->is_budgeted || stream->state < STREAM_OPEN ||
        (stream->tls != NULL && tls_unsent(stream->tls) > 0) ||
        !offload_is_due(stream->loop, stream, stream->out.len)) {
        return false;
    }
    struct handover *h = handover_begin(stream);
    stream_gather(stream, stream->tls != NULL ? HANDOVER_BYTES : 2 * HANDOVER_BYTES, &h->gather);
    offload_start(stream->loop, &h->job, stream->tls != NULL ? send_encrypted : send_plain,
                  handover_sent);
    return true;
}

/* ---- receiving --------------------------------------------------------------------------------*/

static size_t handover_recv(struct handover *h, uint8_t *to, size_t room_len)
{
    ssize_t len = recv(h->stream->fd, to, room_len, 0);
    h->at_eof = len == 0;
    return handover_moved(h, len);
}

static void receive_plain(struct job *job)
{
    struct handover *h = container_of(job, struct handover, job);
    h->len = handover_recv(h, h->room, h->room_len);
}

/* Runs on a network thread: reads from the socket, and decrypts into the receive buffer. */
static void receive_encrypted(struct job *job)
{
    struct handover *h = container_of(job, struct handover, job);
    buf_clear(&h->cipher);
    uint8_t *cipher = buf_reserve(&h->cipher, CIPHER_BYTES);
    for (bool more = true; more && h->socket_len < HANDOVER_BYTES;) {
        size_t wanted = stream_cipher_len(h->room_len - h->len, CIPHER_BYTES);
        size_t got = handover_recv(h, cipher, wanted), len;
        more = tls_decrypt(h->stream->tls, bytes_of(cipher, got), h->room + h->len,
                           h->room_len - h->len, &h->output, &len) &&
               got == wanted;
        h->len += len;
    }
}

static void handover_deliver(struct loop_task *task)
{
    struct handover *h = container_of(task, struct handover, deliver);
    struct stream *stream = h->stream;
    struct bytes data = bytes_of(h->room, h->len);
    if (stream->paused || stream->state != STREAM_OPEN) {
        return;
    }
    handover_drop(stream);
    stream->read_deferred = false;
    stream_update(stream);
    if (stream->tls != NULL) {
        tls_resume(stream); /* for what follows; it runs later */
    }
    if (data.len > 0) {
        stream->handler->data(stream, data);
    }
}

static void handover_received(struct job *job)
{
    struct handover *h = container_of(job, struct handover, job);
    struct stream *stream = h->stream;
    int error = h->error;
    h->error = 0;
    stream->received = h;
    stream->at_eof = h->at_eof;
    if (handover_end(h) && stream->tls != NULL) {
        tls_keep_input(stream);
    }
    if (stream->received != NULL) {
        handover_deliver(&h->deliver);
    }
    if (error != 0 && stream->state != STREAM_CLOSED) {
        stream_end(stream, error);
    }
}

bool handover_receive(struct stream *stream)
{
    size_t room_len = 0;
    if (stream->loop->offload.stats.threads == 0 || !stream->handler->is_budgeted ||
        stream->handler->room == NULL || stream->at_eof) {
        return false;
    }
    uint8_t *room = stream->handler->room(stream, &room_len);
    if (stream->paused) {
        return true; /* there is no memory for the frame */
    }
    if (room == NULL || !offload_is_due(stream->loop, stream, room_len)) {
        return false;
    }
    struct handover *h = handover_begin(stream);
    h->room = room;
    h->room_len = min_u64(room_len, 2 * HANDOVER_BYTES);
    offload_start(stream->loop, &h->job, stream->tls != NULL ? receive_encrypted : receive_plain,
                  handover_received);
    return true;
}

bool stream_is_with_thread(const struct stream *stream)
{
    return stream_is_handed_over(stream);
}

void handover_resume(struct stream *stream)
{
    loop_defer(stream->loop, LOOP_ADVANCE, &stream->received->deliver);
}

void handover_drop(struct stream *stream)
{
    loop_task_cancel(&stream->received->deliver);
    handover_recycle(stream->received);
    stream->received = NULL;
}
