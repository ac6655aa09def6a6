/* A connection's input, pauses and deadlines.
 *
 * The happy path: a read brings one or many whole frames, which become requests straight from the
 * loop's buffer (conn_request.c). The advance step sends the replies that are ready, and resumes
 * reading.
 *
 * What can go wrong: a frame that is too large, or whose sender goes silent, closes the connection.
 * A frame for which there is no memory pauses it (memory.c). Bytes that arrive during a pause are
 * stashed. */
#include "conn.h"

#include <chronik/api/api.h>

enum {
    LOGIN_TIMEOUT_S = 30,
    RESERVED_TIMEOUT_S = 2, /* for a client in a reserved slot to name its software and user */
};

/* ---- pausing and closing ----------------------------------------------------------------------*/

void conn_pause(struct conn *conn, unsigned why)
{
    if (conn->paused == 0) {
        stream_pause(conn->stream);
    }
    conn->paused |= why;
}

void conn_resume(struct conn *conn, unsigned why)
{
    conn->active_ns = loop_now_ns(conn->server->loop);
    conn->paused &= ~why;
    loop_defer(conn->server->loop, LOOP_ADVANCE, &conn->advance);
}

void conn_abort(struct conn *conn)
{
    conn_pause(conn, PAUSE_CLOSING);
    stream_close(conn->stream);
}

void conn_close(struct conn *conn)
{
    if (conn->n_requests > 0 || stream_queued(conn->stream) > 0) {
        conn_abort(conn);
        return;
    }
    conn_pause(conn, PAUSE_CLOSING);
    stream_close_after_flush(conn->stream);
}

/* TCP repeats a lost FIN, whereas a client that misses a reset waits for its request timeout. But
 * franz-go takes a FIN before the first response for a missing login, and fails the request. */
void conn_send_away(struct conn *conn)
{
    if (conn->has_replied && stream_queued(conn->stream) == 0) {
        conn_close(conn);
    } else {
        conn_pause(conn, PAUSE_CLOSING);
        stream_reset(conn->stream);
    }
}

void conn_close_bad_frame(struct conn *conn, const char *what, const struct request_header *header)
{
    struct server *server = conn->server;
    char peer[NET_ADDRESS_TEXT];
    uint32_t n_suppressed;

    server->counters.bad_frames_total++;
    if (diag_allow(&server->bad_frame_limit, loop_now_ns(server->loop), NS_PER_S, &n_suppressed)) {
        diag_warn(
            server->diag, DIAG_SERVER,
            "connection closed: %s; check that the peer is a Kafka client and has the right port "
            "peer=%s key=%d version=%d not_shown=%u",
            what, net_format(stream_peer(conn->stream), peer), header ? header->api_key : -1,
            header ? header->api_version : -1, n_suppressed);
    }
    conn_abort(conn);
}

void conn_stop(struct conn *conn)
{
    conn_pause(conn, PAUSE_CLOSING);
    list_each (it, &conn->requests) {
        struct request *request = container_of(it, struct request, link);
        if (request->outcome == REQUEST_OPEN && request->cancel != NULL) {
            request->cancel(request);
        }
    }
    loop_defer(conn->server->loop, LOOP_ADVANCE, &conn->advance);
}

/* ---- deadlines --------------------------------------------------------------------------------*/

/* A share consumer is silent while it works on records, whose locks end with its connection. */
uint64_t conn_used_ns(const struct slot_entry *slot)
{
    const struct conn *conn = container_of(slot, struct conn, slot);
    bool is_in_use = conn->n_requests > 0 || conn->paused != 0 ||
                     framing_in_frame(&conn->framing) || stream_queued(conn->stream) > 0 ||
                     !list_empty(&conn->client.share_sessions);
    return is_in_use ? UINT64_MAX : conn->active_ns;
}

static uint64_t conn_idle_deadline(const struct conn *conn)
{
    return conn_is_on_probation(conn)           ? conn->since_ns + RESERVED_TIMEOUT_S * NS_PER_S
           : login_is_done(&conn->client.login) ? conn->active_ns + conn->server->limits.idle_ns
                                                : conn->since_ns + LOGIN_TIMEOUT_S * NS_PER_S;
}

static uint64_t conn_frame_deadline(const struct conn *conn)
{
    return max_u64(conn->active_ns, conn->probed_ns) + conn->server->limits.frame_ns;
}

static void conn_set_timer(struct conn *conn)
{
    uint64_t idle_at = conn_idle_deadline(conn);
    bool in_frame = framing_in_frame(&conn->framing);
    timer_set_at(&conn->timer, in_frame ? min_u64(conn_frame_deadline(conn), idle_at) : idle_at);
}

static void conn_timed_out(struct timer *timer)
{
    struct conn *conn = container_of(timer, struct conn, timer);
    struct server *server = conn->server;
    uint64_t now = loop_now_ns(server->loop);
    bool in_frame = framing_in_frame(&conn->framing);
    bool is_busy = conn->n_requests > 0 ||
                   ((conn->paused & PAUSE_MEMORY) != 0 && login_is_done(&conn->client.login));

    if ((conn->paused & PAUSE_MUTED) != 0) {
        conn_unmute(conn);
    } else if (conn_is_on_probation(conn) && now >= conn_idle_deadline(conn)) {
        if (server_settle_reserved(server, conn)) {
            conn_set_timer(conn);
        }
    } else if (in_frame && now >= conn_frame_deadline(conn) && conn->paused == 0) {
        server->counters.slow_closed_total++;
        conn_abort(conn);
    } else if (!is_busy && now >= conn_idle_deadline(conn)) {
        server->counters.idle_closed_total++;
        conn_close(conn);
    } else if (is_busy || (in_frame && conn->paused != 0)) {
        timer_set_in(&conn->timer, server->limits.frame_ns);
    } else {
        conn_set_timer(conn);
    }
}

void conn_mute(struct conn *conn, uint64_t ns)
{
    uint64_t now = loop_now_ns(conn->server->loop);
    if (ns == 0 || now + ns <= conn->muted_until_ns || conn->half_closed) {
        return;
    }
    conn->client.throttled_ns += now + ns - max_u64(now, conn->muted_until_ns);
    conn->muted_until_ns = now + ns;
    conn_pause(conn, PAUSE_MUTED);
    timer_set_at(&conn->timer, conn->muted_until_ns);
}

void conn_close_after(struct conn *conn, uint64_t ns)
{
    conn->closes_when_unmuted = true;
    conn_mute(conn, ns);
}

void conn_unmute(struct conn *conn)
{
    if ((conn->paused & PAUSE_MUTED) == 0) {
        return;
    }
    if (conn->closes_when_unmuted) {
        conn_close(conn);
        return;
    }
    conn->muted_until_ns = 0;
    conn_resume(conn, PAUSE_MUTED);
    conn_set_timer(conn);
}

/* ---- frames -----------------------------------------------------------------------------------*/

static void conn_take_collected(struct conn *conn)
{
    size_t len = conn->framing.len;
    struct blob *blob = conn_finish_frame(conn);
    conn_take_frame(conn, bytes_of(blob->data, len), len > SMALL_FRAME ? blob : NULL);
    blob_unref(blob);
}

static void conn_refuse_frame(struct conn *conn)
{
    if (wrong_protocol_detect(conn, conn->framing.len)) {
        conn->server->counters.bad_frames_total++;
        conn_abort(conn);
    } else if (login_is_done(&conn->client.login)) {
        conn_close_bad_frame(conn, "frame larger than socket.request.max.bytes", NULL);
    } else {
        conn_close_bad_frame(conn, "frame larger than sasl.server.max.receive.size before a login",
                             NULL);
    }
}

/* Takes frames from `in` until it is used up or the connection pauses. Returns the bytes taken. */
static size_t conn_take(struct conn *conn, struct bytes in)
{
    const struct server_limits *limits = &conn->server->limits;
    struct bytes rest = in, frame;
    while (rest.len > 0 && conn->paused == 0) {
        bool was_in_frame = framing_in_frame(&conn->framing);
        uint64_t len_max =
            login_is_done(&conn->client.login) ? limits->frame_bytes_max : limits->login_bytes_max;
        switch (framing_next(&conn->framing, &rest, len_max, &frame)) {
        case FRAMING_WHOLE:
            conn_take_frame(conn, frame, NULL);
            break;
        case FRAMING_STARTED:
            conn_set_timer(conn);
            break;
        case FRAMING_COMPLETE:
            conn_take_collected(conn);
            break;
        case FRAMING_FULL:
            conn_grow_frame(conn, rest.len);
            break;
        case FRAMING_DRAINED:
            if (!was_in_frame) {
                conn_set_timer(conn);
            }
            break;
        case FRAMING_TOO_LARGE:
            conn_refuse_frame(conn);
            break;
        }
    }
    return in.len - rest.len;
}

/* ---- the advance step -------------------------------------------------------------------------*/

static void conn_take_stash(struct conn *conn)
{
    size_t at = conn->stash_taken;
    conn->stash_taken += conn_take(conn, bytes_of(conn->stash.data + at, conn->stash.len - at));
    if (conn->stash_taken == conn->stash.len) {
        server_loose_sub(conn->server, conn->stash.cap);
        buf_release(&conn->stash);
        conn->stash_taken = 0;
    }
}

static void conn_advance(struct loop_task *task)
{
    struct conn *conn = container_of(task, struct conn, advance);

    if ((conn->paused & PAUSE_CLOSING) != 0 && conn->n_requests == 0) {
        stream_close_after_flush(conn->stream);
        return;
    }
    if (!conn_send_replies(conn)) {
        return;
    }
    conn_unblock_requests(conn);
    if (conn->paused == 0 && conn->stash.len > 0) {
        conn_take_stash(conn);
    }
    if (conn->paused == 0) {
        stream_resume(conn->stream);
    } else if ((conn->paused & PAUSE_CLOSING) != 0 && conn->n_requests == 0) {
        stream_close_after_flush(conn->stream);
    }
}

/* ---- events of the stream ---------------------------------------------------------------------*/

static void conn_received(struct stream *stream, struct bytes data)
{
    struct conn *conn = stream_owner(stream);
    struct framing *framing = &conn->framing;

    conn->active_ns = loop_now_ns(conn->server->loop);
    socket_claim_count_input(&conn->socket, data.len);
    if (framing->blob != NULL && data.data == framing->blob->data + framing->have) {
        if (framing_commit(framing, data.len)) {
            conn_take_collected(conn);
        }
        return;
    }
    size_t taken = conn_take(conn, data);
    if (taken < data.len && (conn->paused & PAUSE_CLOSING) == 0) {
        size_t before = conn->stash.cap;
        buf_put(&conn->stash, data.data + taken, data.len - taken);
        server_loose_add(conn->server, conn->stash.cap - before);
    }
}

/* Only a client that has logged in may use the memory of the network threads. */
static size_t conn_frame_left(struct stream *stream)
{
    const struct conn *conn = stream_owner(stream);
    const struct framing *framing = &conn->framing;
    if (!login_is_done(&conn->client.login) || framing->prefix_have % FRAME_PREFIX != 0) {
        return STREAM_STAYS;
    }
    size_t end = conn->stash_taken + (framing->len - framing->have);
    while (end + FRAME_PREFIX <= conn->stash.len) {
        end += FRAME_PREFIX + (size_t)load_be32(conn->stash.data + end);
    }
    return end >= conn->stash.len ? end - conn->stash.len : STREAM_STAYS;
}

static bool conn_received_frame(struct stream *stream, struct blob *frame)
{
    struct conn *conn = stream_owner(stream);
    if (conn->paused != 0 || conn->stash.len > 0 || framing_in_frame(&conn->framing) ||
        !login_is_done(&conn->client.login) || frame->len > conn->server->limits.frame_bytes_max ||
        !server_admits_at_once(conn->server, frame->len)) {
        return false;
    }
    conn->active_ns = loop_now_ns(conn->server->loop);
    socket_claim_count_input(&conn->socket, frame->len);
    conn_take_frame(conn, bytes_of(frame->data, frame->len), frame);
    return true;
}

/* Large frames are read straight into their buffer, and all frames while memory is scarce. */
static uint8_t *conn_read_space(struct stream *stream, size_t *ret_len)
{
    struct conn *conn = stream_owner(stream);
    struct framing *framing = &conn->framing;
    if ((framing->blob == NULL || framing->len <= SMALL_FRAME) &&
        !server_memory_is_scarce(conn->server)) {
        return NULL;
    }
    if (framing->blob == NULL) {
        *ret_len = FRAMING_BUFFER_MIN;
        return NULL;
    }
    if (framing->have == framing->blob->len && !conn_grow_frame_or_wait(conn)) {
        return NULL;
    }
    *ret_len = framing->blob->len - framing->have;
    return framing->blob->data + framing->have;
}

/* A buffer is freed only when all of it has been sent, so the charge stays until the end. */
static void conn_sent(struct stream *stream)
{
    struct conn *conn = stream_owner(stream);
    if (conn->output.bytes == 0) {
        return;
    }
    conn->active_ns = loop_now_ns(conn->server->loop);
    if (stream_queued(stream) == 0) {
        response_claim_sub(&conn->client.claim, conn->output.bytes);
        conn->output.bytes = 0;
        conn_charge_listing(conn, 0);
    }
}

static void conn_drained(struct stream *stream)
{
    conn_resume(stream_owner(stream), PAUSE_OUTPUT);
}

/* Requests that the client sent before it closed its side still count, even above its quota. */
static void conn_half_closed(struct stream *stream)
{
    struct conn *conn = stream_owner(stream);
    conn->half_closed = true;
    list_each (it, &conn->requests) {
        container_of(it, struct request, link)->half_closed = true;
    }
    conn_unmute(conn);
}

static void conn_closed(struct stream *stream, int error)
{
    struct conn *conn = stream_owner(stream);
    struct server *server = conn->server;

    diag_debug(server->diag, DIAG_SERVER, "connection ended error=%d", error);
    wrong_protocol_closed(conn, error);
    blob_unref(conn_finish_frame(conn));
    server_loose_sub(server, conn->stash.cap);
    buf_release(&conn->stash);
    conn_abandon_requests(conn);
    conn_end_listing(conn, 0);
    response_claim_release(&conn->client.claim);
    socket_claim_release(&conn->socket);
    loop_task_cancel(&conn->advance);
    timer_cancel(&conn->timer);
    connections_remove(&server->api->connections, &conn->client, loop_now_ns(server->loop));
    login_release(&conn->client.login);
    quota_client_release(&server->buckets, &conn->quota_client);
    server_conn_closed(server, conn);
    free(conn);
}

/* The TLS handshake has succeeded. */
static void conn_opened(struct stream *stream)
{
    struct conn *conn = stream_owner(stream);
    const char *user = stream_user(stream);
    conn->server->counters.tls_opened_total++;
    if (user != NULL) {
        struct api *api = conn->server->api;
        const struct auth_client client = { .user = text_of(user),
                                            .address = stream_peer(stream),
                                            .listener = conn->listener };
        if (conn->client.login.rules == NULL && auth_needs_password(api, text_of(user))) {
            auth_log_reserved_certificate(api, conn->listener);
            audit_note_failed_login(api, &client, "SSL");
            conn_abort(conn);
            return;
        }
        login_certify(&conn->client.login, user);
        audit_note_login(api, &client, "SSL");
    }
    if (login_is_done(&conn->client.login)) {
        server_conn_authenticated(conn->server, conn);
    }
}

static const struct stream_handler CONN_HANDLER = {
    .opened = conn_opened,
    .room = conn_read_space,
    .data = conn_received,
    .frame_left = conn_frame_left,
    .frame = conn_received_frame,
    .sent = conn_sent,
    .drained = conn_drained,
    .half_closed = conn_half_closed,
    .is_budgeted = true,
    .closed = conn_closed,
};

struct conn *conn_new(struct server *server, struct stream *stream, const char *listener,
                      const struct login_rules *rules, struct ip_count *ip, bool is_reserved)
{
    struct conn *conn = mem_zalloc(sizeof *conn);
    conn->server = server;
    conn->stream = stream;
    conn->listener = listener;
    conn->ip = ip;
    conn->is_reserved = is_reserved;
    conn->since_ns = conn->active_ns = loop_now_ns(server->loop);
    connections_add(&server->api->connections, &conn->client, stream_peer(stream), listener,
                    conn->since_ns);
    login_init(&conn->client.login, rules);
    list_init(&conn->unauthenticated);
    list_init(&conn->requests);
    list_init(&conn->waiting);
    list_init(&conn->listing.link);
    response_claim_init(&conn->client.claim, server->responses);
    loop_task_init(&conn->advance, conn_advance);
    timer_init(&conn->timer, server->loop, conn_timed_out);
    list_push_back(&server->conns, &conn->link);
    conn_set_timer(conn);
    socket_claim_init(&conn->socket, &server->sockets, stream);
    socket_claim_limit(&conn->socket);
    stream_start(stream, &CONN_HANDLER, conn);
    return conn;
}
