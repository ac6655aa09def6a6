/* From frames to requests, and from finished requests to replies.
 *
 * The happy path: a frame's key and version are checked, its body is decoded into the request's
 * arena, and the handler is called. When the request at the head of the queue has finished, its
 * reply is encoded and queued on the stream.
 *
 * What can go wrong: a frame that is malformed or of an unknown API closes the connection, as with
 * Apache Kafka; an unknown version of ApiVersions is answered, so that the client can try an older
 * one. Before a login, one request runs at a time. Too many requests in flight, or replies that the
 * client does not read, pause reading. */
#include "conn.h"

#include <chronik/api/api.h>
#include <chronik/base/sanitizer.h>
#include <chronik/wire/api.h>
#include <stdio.h>

/* Bytes of arena memory above which a job does the work instead of the loop. */
enum { DECODED_ON_LOOP = 64 * 1024, ENCODED_ON_LOOP = 256 * 1024 };

/* Arena blocks that are kept for later requests. AddressSanitizer has to see every free. */
enum { SPARES_MAX = SANITIZER_CHECKS_ADDRESSES ? 0 : 1024 };

/* ---- the queue --------------------------------------------------------------------------------*/

static bool request_is_pipelined(const struct request *request)
{
    return (request->entry->flags & API_PIPELINED) != 0;
}

/* A small request takes far more memory than its frame. That counts only for pipelined requests:
 * a connection runs one other request at most, and idle consumers must not use up the memory. */
static uint64_t request_memory(const struct request *request)
{
    return request->frame_bytes + (request_is_pipelined(request) ? ARENA_SPARE_BYTES : 0);
}

/* A request lies in its own arena. While a job works on it, the job's completion frees it. */
static void request_free(struct request *request)
{
    struct arena arena = request->arena;
    struct server *server = request->server;
    if (request->in_job) {
        request->conn = NULL;
        return;
    }
    chain_release(&request->encoded);
    request_release_chains(request);
    server_memory_sub(server, request_memory(request));
    blob_unref(request->frame);
    blob_unref(request->principal.groups);
    arena_release_spare(&arena, &server->spares, SPARES_MAX);
}

static void request_finished(struct request *request)
{
    struct conn *conn = request->conn;
    if (conn == NULL) {
        request_free(request);
    } else {
        conn->has_last |= request->outcome == REQUEST_LAST;
        loop_defer(conn->server->loop, LOOP_ADVANCE, &conn->advance);
    }
}

static void request_held(struct request *request, bool on)
{
    struct conn *conn = request->conn;
    if (conn != NULL) {
        conn->n_exclusive += on ? 1u : -1u;
        loop_defer(conn->server->loop, LOOP_ADVANCE, &conn->advance);
    }
}

/* Short frames need no admission, so this limit is what bounds their memory. Once requests hold a
 * third of the memory, each connection gets an equal part of that third. Otherwise the deepest
 * pipelines would take back all that they free, and the frames that wait would starve. */
static unsigned conn_pipeline_max(const struct conn *conn)
{
    const struct server *server = conn->server;
    uint64_t used = server->counters.memory_bytes - server->loose_bytes - server->admitted_bytes;
    unsigned max = login_is_done(&conn->client.login) ? server->limits.pipeline_max : 1;
    if (3 * used < server->limits.memory_bytes || conn->n_requests == 0) {
        return max;
    }
    if (server_memory_is_full(server)) {
        return 1;
    }
    const struct request *newest = container_of(list_last(&conn->requests), struct request, link);
    if (!request_is_pipelined(newest) || newest->frame_bytes > SMALL_FRAME) {
        return max;
    }
    uint64_t part = server->limits.memory_bytes / 3 / server->counters.connections_open;
    return (unsigned)min_u64(1 + part / request_memory(newest), max);
}

/* Starts the newest request, or blocks it behind the earlier ones or until there is memory. */
static void conn_start_request(struct conn *conn, struct request *request)
{
    bool is_first = list_first(&conn->requests) == &request->link;
    if (conn->has_last || ((request->entry->flags & API_LISTING) != 0 && is_first &&
                           !conn_start_listing(conn, request))) {
        conn->blocked = request;
    } else if (is_first || (request_is_pipelined(request) && conn->n_exclusive == 0)) {
        conn->blocked = NULL;
        conn->n_exclusive += request_is_pipelined(request) ? 0 : 1;
        request_work(request, api_handle);
    } else {
        struct request *first = container_of(list_first(&conn->requests), struct request, link);
        conn->blocked = request;
        first->blocks_next = true;
        if (first->hurry != NULL) {
            first->hurry(first);
        }
    }
    if (conn->blocked != NULL || conn->n_requests >= conn_pipeline_max(conn)) {
        conn_pause(conn, PAUSE_ORDER);
    }
}

static struct request *request_new(struct conn *conn, const struct request_header *header,
                                   const struct api_entry *entry, size_t frame_bytes)
{
    struct arena arena;
    arena_init_spare(&arena, &conn->server->spares);
    struct request *request = arena_zalloc(&arena, sizeof *request);
    request->arena = arena;
    request->server = conn->server;
    request->conn = conn;
    request->api = conn->server->api;
    request->entry = entry;
    request->header = *header;
    request->address = *stream_peer(conn->stream);
    request->peer = &request->address;
    request->listener = conn->listener;
    request->received_ns = loop_now_ns(conn->server->loop);
    request->since_ns = conn->since_ns;
    request->half_closed = conn->half_closed;
    request->frame_bytes = frame_bytes;
    request->is_timed = (conn->server->buckets.limited & 1u << QUOTA_TIME) != 0;
    request->work_ns = stream_take_work_ns(conn->stream, request->is_timed) + conn->encoding_ns;
    conn->encoding_ns = 0;
    request->finished = request_finished;
    request->hold = request_held;
    request->login = &conn->client.login;
    request->principal.name = text_of("ANONYMOUS");
    if (request->login->user != NULL) {
        struct blob *groups = request->login->groups;
        request->principal.name = arena_text(&request->arena, text_of(request->login->user));
        request->principal.groups = groups != NULL ? blob_ref(groups) : NULL;
    }
    server_memory_add(conn->server, request_memory(request));
    return request;
}

static void conn_queue_request(struct conn *conn, struct request *request)
{
    const struct wire_struct *reply = request->entry->wire->response;
    request->reply = request_fill(request, 1, reply->size, reply->defaults);
    list_push_back(&conn->requests, &request->link);
    conn->n_requests++;
    conn->server->counters.requests_total++;
    if (conn->server->buckets.limited != 0) {
        conn_charge_request(conn, request);
    }
    conn_start_request(conn, request);
}

void conn_unblock_requests(struct conn *conn)
{
    if (conn->blocked != NULL && !conn->blocked->in_job) {
        conn_start_request(conn, conn->blocked);
    }
    if ((conn->paused & PAUSE_ORDER) != 0 && conn->blocked == NULL &&
        conn->n_requests < conn_pipeline_max(conn)) {
        conn->paused &= ~(unsigned)PAUSE_ORDER;
        conn->active_ns = loop_now_ns(conn->server->loop);
    }
}

void conn_abandon_requests(struct conn *conn)
{
    if (conn->blocked != NULL) { /* never started: nothing else refers to it */
        list_remove(&conn->blocked->link);
        request_free(conn->blocked);
    }
    for (struct list *it; (it = list_pop_front(&conn->requests)) != NULL;) {
        struct request *request = container_of(it, struct request, link);
        request->conn = NULL;
        request->login = NULL;
        if (request->outcome != REQUEST_OPEN) {
            request_free(request);
        } else if (request->cancel != NULL) {
            request->cancel(request);
        }
    }
}

/* ---- requests ---------------------------------------------------------------------------------*/

/* The handler answers UNSUPPORTED_VERSION in version 0, which every client can read (KIP-511). */
static void conn_take_unknown_api_versions(struct conn *conn, const struct request_header *header,
                                           const struct api_entry *entry)
{
    struct request *request = request_new(conn, header, entry, 0);
    request->header.api_version = 0;
    request->body = NULL;
    conn_queue_request(conn, request);
}

/* After SaslHandshake version 0, SASL messages have no header in either direction (KIP-43). */
static void conn_take_raw_sasl(struct conn *conn, struct bytes message)
{
    const struct request_header header = { .api_key = SASL_AUTHENTICATE };
    struct request *request = request_new(conn, &header, api_find(SASL_AUTHENTICATE), message.len);
    struct sasl_authenticate_request *body = request_alloc(request, 1, sizeof *body);
    body->auth_bytes = bytes_of(arena_dup(&request->arena, message.data, message.len), message.len);
    request->body = body;
    request->raw_sasl = true;
    conn_queue_request(conn, request);
}

static void conn_take_decoded(struct conn *conn, struct request *request, struct wire_error error)
{
    if (error.result == WIRE_OK) {
        conn_queue_request(conn, request);
        return;
    }
    char what[160];
    snprintf(what, sizeof what, "malformed request: %s in field %s", wire_result_text(error.result),
             error.field ? error.field : "(header)");
    conn_close_bad_frame(conn, what, &request->header);
    request_free(request);
}

/* The request is still the newest one of its connection. */
static void conn_decode_done(struct request *request, struct wire_error error)
{
    struct conn *conn = request->conn;
    if (conn == NULL) {
        request_free(request);
        return;
    }
    list_remove(&request->link);
    conn->n_requests--;
    conn->blocked = NULL;
    conn_take_decoded(conn, request, error);
    loop_defer(conn->server->loop, LOOP_ADVANCE, &conn->advance);
}

void conn_take_frame(struct conn *conn, struct bytes frame, struct blob *blob)
{
    struct request_header header;
    const struct api_entry *entry;

    conn->server->counters.bytes_in += frame.len + FRAME_PREFIX;
    if (login_expects_raw_sasl(&conn->client.login)) {
        conn_take_raw_sasl(conn, frame);
        return;
    }
    if (!frame_peek(frame, &header)) {
        conn_close_bad_frame(conn, "frame shorter than a request header", NULL);
        return;
    }
    if (conn_is_on_probation(conn) && header.api_key != API_VERSIONS &&
        login_is_done(&conn->client.login) && !server_settle_reserved(conn->server, conn)) {
        return;
    }
    if (!login_permits(&conn->client.login, header.api_key, loop_now_ns(conn->server->loop))) {
        wrong_protocol_no_login(conn);
        conn_abort(conn);
        return;
    }
    entry = api_find(header.api_key);
    if (entry == NULL) {
        conn_close_bad_frame(conn, "request of an API that is not served", &header);
        return;
    }
    if (header.api_version < entry->wire->min_version ||
        header.api_version > entry->wire->advertised_max) {
        if (header.api_key == API_VERSIONS) {
            conn_take_unknown_api_versions(conn, &header, entry);
        } else {
            conn->server->counters.bad_frames_total++;
            wrong_protocol_version(conn, frame, entry->wire, header);
            conn_abort(conn);
        }
        return;
    }
    struct request *request = request_new(conn, &header, entry, frame.len);
    if (blob == NULL) { /* the frame is valid only during this call */
        frame.data = arena_dup(&request->arena, frame.data, frame.len);
    } else {
        request->frame = blob_ref(blob);
    }
    uint64_t from = request->is_timed ? loop_clock_ns(conn->server->loop) : 0;
    size_t budget = conn_decode_budget(frame);
    struct wire_error error = conn_decode(request, frame, min_u64(budget, DECODED_ON_LOOP));
    request->work_ns += request->is_timed ? loop_clock_ns(conn->server->loop) - from : 0;
    if (error.result == WIRE_TOO_LARGE && budget > DECODED_ON_LOOP) {
        list_push_back(&conn->requests, &request->link);
        conn->n_requests++;
        conn->blocked = request;
        conn_pause(conn, PAUSE_ORDER);
        conn_decode_in_job(request, frame, conn_decode_done);
    } else {
        conn_take_decoded(conn, request, error);
    }
}

/* ---- replies ----------------------------------------------------------------------------------*/

/* A failure has no message: the connection closes. Nor has the success of GSSAPI. */
static void conn_encode_raw_sasl(const struct request *request, struct chain *to)
{
    const struct sasl_authenticate_response *reply = request->reply;
    uint8_t prefix[FRAME_PREFIX];
    bool is_silent = request->login->mechanism == SASL_GSSAPI && reply->auth_bytes.len == 0;
    if (reply->error == KAFKA_NONE && !is_silent) {
        store_be32(prefix, (uint32_t)reply->auth_bytes.len);
        chain_put(to, prefix, sizeof prefix);
        chain_put(to, reply->auth_bytes.data, reply->auth_bytes.len);
    }
}

static void conn_encode_done(struct request *request, struct wire_error error)
{
    (void)error;
    request_finished(request);
}

/* Appends the reply to `out`. Returns false if a job encodes it; the connection advances when the
 * job is done. */
static bool conn_encode_reply(struct conn *conn, struct request *request, struct chain *out)
{
    /* Encoding moves the references to shared blobs of records, and counts none. */
    bool is_long = request->arena.used > ENCODED_ON_LOOP;
    if (request->in_job) {
        return false;
    }
    if (request->encoded.len > 0) {
        chain_append(out, &request->encoded);
        return true;
    }
    if (conn->server->buckets.limited != 0) {
        conn_charge_reply(conn, request);
    }
    if (request->raw_sasl) {
        conn_encode_raw_sasl(request, out);
    } else if (is_long) {
        conn_encode_in_job(request, conn_encode_done);
        return false;
    } else {
        uint64_t from = request->is_timed ? loop_clock_ns(conn->server->loop) : 0;
        conn_encode(request, out);
        conn->encoding_ns += request->is_timed ? loop_clock_ns(conn->server->loop) - from : 0;
    }
    return true;
}

/* Encodes and frees the finished requests at the head of the queue, up to one that closes the
 * connection. Returns the outcome of the last one. */
static enum request_outcome conn_take_replies(struct conn *conn, struct chain *out)
{
    enum request_outcome outcome = REQUEST_OPEN;
    struct list *first;
    while (outcome != REQUEST_CLOSE && outcome != REQUEST_RESET && outcome != REQUEST_LAST &&
           (first = list_first(&conn->requests)) != NULL) {
        struct request *request = container_of(first, struct request, link);
        size_t before = out->len;
        bool replies = request->outcome == REQUEST_REPLY || request->outcome == REQUEST_LAST;
        if (request->outcome == REQUEST_OPEN ||
            (replies && !conn_encode_reply(conn, request, out))) {
            break;
        }
        if (request->encoded_error != 0) {
            api_count_error(request->api, request->header.api_key,
                            (enum kafka_error)request->encoded_error);
            connection_note_error(&conn->client, request);
        }
        outcome = request->outcome;
        conn->has_replied |= replies && request->header.api_key != API_VERSIONS;
        list_remove(&request->link);
        conn->n_requests--;
        conn->n_exclusive -= request_is_pipelined(request) ? 0 : 1;
        conn->active_ns = loop_now_ns(conn->server->loop);
        connection_count(&conn->client, request, out->len - before, conn->active_ns);
        request_free(request);
    }
    return outcome;
}

/* Charges the connection for its send queue, in place of the records that a fetch has collected. A
 * fetch runs only at the head of the queue, so none is running when a reply has just been sent. */
static void conn_charge_output(struct conn *conn, size_t queued)
{
    struct response_claim *claim = &conn->client.claim;
    check(claim->wake == NULL);
    response_claim_end_turn(claim);
    response_claim_sub(claim, claim->bytes);
    conn->output.bytes = queued > RESPONSE_SMALL ? queued : 0;
    if (conn->listing.is_running) {
        conn_end_listing(conn, conn->output.bytes);
    } else if (conn->listing.bytes > conn->output.bytes) {
        conn_charge_listing(conn, conn->output.bytes);
    }
    if (conn->output.bytes == 0) {
        return;
    }
    conn->output.undelivered = 0;
    response_claim_add(claim, queued);
    socket_claim_limit(&conn->socket);
    if (claim->memory->used > claim->memory->max) {
        server_watch_memory(conn->server);
    }
    if (queued > NET_HIGH_WATER) {
        conn_pause(conn, PAUSE_OUTPUT);
    }
}

bool conn_send_replies(struct conn *conn)
{
    struct chain out = { 0 }; /* one for all: small replies share their memory and their iovec */
    enum request_outcome outcome = conn_take_replies(conn, &out);
    if (out.len > 0) {
        conn->server->counters.bytes_out += out.len;
        stream_send(conn->stream, &out);
        size_t queued = stream_queued(conn->stream);
        if (queued > RESPONSE_SMALL || conn->client.claim.bytes > 0 || conn->listing.is_running) {
            conn_charge_output(conn, queued);
        }
    }
    if (outcome == REQUEST_CLOSE) {
        conn_close(conn);
        return false;
    }
    if (outcome == REQUEST_RESET) {
        conn_send_away(conn);
        return false;
    }
    if (outcome == REQUEST_LAST) {
        conn_pause(conn, PAUSE_CLOSING);
        stream_close_after_flush(conn->stream);
        return false;
    }
    if (!list_empty(&conn->unauthenticated) && login_is_done(&conn->client.login)) {
        server_conn_authenticated(conn->server, conn);
        return !conn_is_on_probation(conn) || conn->client.login.rules == NULL ||
               server_settle_reserved(conn->server, conn);
    }
    return true;
}
