/* The HTTP/1.1 server, on streams.
 *
 * A connection reads one request, pauses until the handler has responded, and reads the next one.
 * Pipelined requests start one in each turn of the loop, and not while a large reply is unread.
 *
 * What can go wrong:
 * - A request is invalid: it is refused, and the connection closes. A body that is too large is
 *   read and dropped first, since many clients read nothing before they have sent all of it.
 * - A client is slow: every state that waits for the client has a deadline.
 * - There are too many connections, or too many bytes of unread replies: the connection that has
 *   been in its state longest is closed, so probes and monitoring are still served. */
#include <chronik/http/server.h>

#include <chronik/base/states.h>
#include <chronik/http/parser.h>
#include <chronik/io/timer.h>
#include <time.h>

enum {
    CONNECTIONS_MAX = 64,
    HEAD_MAX = 16 * 1024,   /* bytes of request line and header fields */
    REQUEST_S = 10,         /* to receive a whole request */
    READ_S = 60,            /* for the client to read the reply */
    REPLIES_MAX = 64 << 20, /* bytes of all unread replies; one larger reply is allowed */
};

enum http_conn_state {
    CONN_READING,
    CONN_HANDLING,   /* until http_respond(), even if the stream has closed */
    CONN_SENDING,    /* until a long queue has drained */
    CONN_DISCARDING, /* the body of a refused request */
    CONN_ENDING,     /* sends what is queued */
    CONN_DROPPED,    /* has left the server, and waits for the stream's last callback */
};

static const struct state HTTP_CONN_STATES[] = {
    [CONN_READING] = { .name = "reading",
                       .next = STATE(CONN_HANDLING) | STATE(CONN_DISCARDING) | STATE(CONN_ENDING) |
                               STATE(CONN_DROPPED),
                       .initial = true },
    [CONN_HANDLING] = { .name = "handling",
                        .next = STATE(CONN_READING) | STATE(CONN_SENDING) | STATE(CONN_ENDING) |
                                STATE(CONN_DROPPED) },
    [CONN_SENDING] = { .name = "sending", .next = STATE(CONN_READING) | STATE(CONN_DROPPED) },
    [CONN_DISCARDING] = { .name = "discarding", .next = STATE(CONN_ENDING) | STATE(CONN_DROPPED) },
    [CONN_ENDING] = { .name = "ending", .next = STATE(CONN_DROPPED) },
    [CONN_DROPPED] = { .name = "dropped" },
};

struct http_server {
    struct loop *loop;
    struct listener *listener;
    http_handler *handler;
    void *arg;
    size_t max_body;
    struct list conns; /* by time in their current state, longest first */
    unsigned n_conns;
};

struct http_conn {
    struct list link;
    struct http_server *server; /* NULL: the connection has left it */
    struct stream *stream;      /* NULL: closed */
    unsigned state;             /* enum http_conn_state */
    struct timer deadline;
    struct http_parser parser;
    struct http_request request;
    struct buf pipelined; /* bytes that arrived with the request, and follow it */
    size_t pipelined_at;  /* of the first one that is not parsed */
    struct loop_task next;
    size_t reply_bytes;    /* held until the stream's queue is empty */
    uint64_t discard_left; /* bytes */
    bool half_closed;
};

static struct http_conn *http_conn_of(const struct http_request *request)
{
    return container_of((struct http_request *)request, struct http_conn, request);
}

/* ---- states -----------------------------------------------------------------------------------*/

/* `timeout_s` 0: the state has no deadline. */
static void http_enter(struct http_conn *c, enum http_conn_state state, unsigned timeout_s)
{
    state_move(HTTP_CONN_STATES, &c->state, state);
    list_remove(&c->link);
    list_push_back(&c->server->conns, &c->link);
    loop_task_cancel(&c->next);
    timer_cancel(&c->deadline);
    if (timeout_s > 0) {
        timer_set_in(&c->deadline, timeout_s * NS_PER_S);
    }
}

static void http_end(struct http_conn *c)
{
    http_enter(c, CONN_ENDING, READ_S);
    stream_close_after_flush(c->stream);
}

/* Closes the stream, and takes the connection off its server. Harmless the second time. */
static void http_detach(struct http_conn *c)
{
    if (c->server == NULL) {
        return;
    }
    list_remove(&c->link);
    c->server->n_conns--;
    c->server = NULL;
    loop_task_cancel(&c->next);
    timer_cancel(&c->deadline);
    if (c->stream != NULL) {
        stream_close(c->stream);
    }
}

static void http_conn_free(struct http_conn *c)
{
    check(c->state == CONN_DROPPED && c->server == NULL && c->stream == NULL);
    http_parser_release(&c->parser);
    buf_release(&c->pipelined);
    free(c);
}

/* The connection must not be used afterwards. */
static void http_drop(struct http_conn *c)
{
    state_move(HTTP_CONN_STATES, &c->state, CONN_DROPPED);
    http_detach(c);
    if (c->stream == NULL) {
        http_conn_free(c);
    }
}

static void http_timed_out(struct timer *timer)
{
    struct http_conn *c = container_of(timer, struct http_conn, deadline);
    if (c->state == CONN_READING) {
        http_end(c); /* the end of the last reply may still be queued */
    } else {
        http_drop(c);
    }
}

static void http_read_next(struct http_conn *c)
{
    http_enter(c, CONN_READING, REQUEST_S);
    if (c->pipelined.len > 0) {
        loop_defer(c->server->loop, LOOP_NEXT, &c->next);
    } else {
        stream_resume(c->stream);
    }
}

/* ---- replies ----------------------------------------------------------------------------------*/

static const char *http_reason(unsigned status)
{
    static const struct {
        unsigned status;
        const char *reason;
    } REASONS[] = {
        { 200, "OK" },
        { 400, "Bad Request" },
        { 403, "Forbidden" },
        { 404, "Not Found" },
        { 405, "Method Not Allowed" },
        { 408, "Request Timeout" },
        { 413, "Content Too Large" },
        { 414, "URI Too Long" },
        { 431, "Request Header Fields Too Large" },
        { 501, "Not Implemented" },
        { 503, "Service Unavailable" },
        { 505, "HTTP Version Not Supported" },
    };
    for (size_t i = 0; i < countof(REASONS); i++) {
        if (REASONS[i].status == status) {
            return REASONS[i].reason;
        }
    }
    return ""; /* the phrase is optional */
}

static void http_put_date(struct buf *head, int64_t wall_ms)
{
    static const char DAYS[][4] = { "Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat" };
    static const char MONTHS[][4] = { "Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                      "Jul", "Aug", "Sep", "Oct", "Nov", "Dec" };
    const time_t seconds = wall_ms / 1000;
    struct tm t;
    if (gmtime_r(&seconds, &t) != NULL) {
        buf_printf(head, "Date: %s, %02d %s %d %02d:%02d:%02d GMT\r\n", DAYS[t.tm_wday], t.tm_mday,
                   MONTHS[t.tm_mon], 1900 + t.tm_year, t.tm_hour, t.tm_min, t.tm_sec);
    }
}

/* Queues the bytes without a copy, and leaves the buffer empty. */
static void http_send_buf(struct http_conn *c, struct buf *buf)
{
    struct blob *blob = blob_adopt(buf->data, buf->len);
    struct chain chain = { 0 };
    chain_add(&chain, blob, buf_bytes(buf));
    stream_send(c->stream, &chain);
    chain_release(&chain);
    blob_unref(blob);
    *buf = (struct buf){ 0 };
}

static void http_send_reply(struct http_conn *c, struct http_reply *reply, bool keeps_alive)
{
    unsigned status = reply->status != 0 ? reply->status : 200;
    struct buf head = { 0 };
    buf_printf(&head, "HTTP/1.1 %u %s\r\n", status, http_reason(status));
    http_put_date(&head, loop_wall_ms(c->server->loop));
    if (!keeps_alive || c->parser.is_1_0) {
        buf_printf(&head, "Connection: %s\r\n", keeps_alive ? "Keep-Alive" : "close");
    }
    buf_printf(&head, "Content-Type: %s\r\n",
               reply->content_type != NULL ? reply->content_type : "text/plain; charset=utf-8");
    if (status == 405) {
        buf_printf(&head, "Allow: GET, HEAD\r\n");
    }
    for (const char *const *h = reply->headers; h != NULL && *h != NULL; h += 2) {
        buf_printf(&head, "%s: %s\r\n", h[0], h[1]);
    }
    buf_printf(&head, "Content-Length: %zu\r\n\r\n", reply->body.len);

    size_t held = stream_queued(c->stream) > 0 ? c->reply_bytes : 0;
    http_send_buf(c, &head);
    if (reply->body.len > 0 && !text_is(text_of(c->parser.method), "HEAD")) {
        http_send_buf(c, &reply->body);
    }
    buf_release(&reply->body);
    c->reply_bytes = max_u64(held, stream_queued(c->stream));
}

static size_t http_unread_bytes(const struct http_conn *c)
{
    return c->stream != NULL && stream_queued(c->stream) > 0 ? c->reply_bytes : 0;
}

/* Drops the oldest connections with unread replies, until the others are within the limit. */
static void http_limit_replies(struct http_server *server)
{
    size_t bytes = 0;
    list_each (it, &server->conns) {
        bytes += http_unread_bytes(container_of(it, struct http_conn, link));
    }
    list_each (it, &server->conns) {
        struct http_conn *c = container_of(it, struct http_conn, link);
        if (bytes > REPLIES_MAX && c->state != CONN_HANDLING && http_unread_bytes(c) > 0) {
            bytes -= c->reply_bytes;
            http_drop(c);
        }
    }
}

void http_respond(struct http_request *request, struct http_reply *reply)
{
    struct http_conn *c = http_conn_of(request);
    struct http_parser *parser = &c->parser;
    check(c->state == CONN_HANDLING);
    if (c->server == NULL || c->stream == NULL) {
        buf_release(&reply->body);
        http_drop(c);
        return;
    }
    bool keeps_alive =
        !http_parser_has_token(parser, "Connection", "close") &&
        (!parser->is_1_0 || http_parser_has_token(parser, "Connection", "keep-alive"));
    http_send_reply(c, reply, keeps_alive);
    http_limit_replies(c->server);
    http_parser_release(parser);
    http_parser_init(parser, HTTP_REQUEST, HEAD_MAX, c->server->max_body);
    if (!keeps_alive) {
        http_end(c);
    } else if (stream_queued(c->stream) > NET_HIGH_WATER) {
        http_enter(c, CONN_SENDING, READ_S);
    } else {
        http_read_next(c);
    }
}

static void http_drained(struct stream *stream)
{
    struct http_conn *c = stream_owner(stream);
    if (c->state == CONN_SENDING) {
        http_read_next(c);
    }
}

/* ---- requests ---------------------------------------------------------------------------------*/

static void http_discard(struct http_conn *c, size_t len)
{
    c->discard_left -= min_u64(len, c->discard_left);
    if (c->discard_left == 0) {
        http_end(c);
    }
}

/* Responds to an invalid request, after which `n_unparsed` more bytes have arrived. */
static void http_refuse(struct http_conn *c, size_t n_unparsed)
{
    const struct http_parser *parser = &c->parser;
    struct http_reply reply = { .status = parser->error };
    if (parser->error == HTTP_BODY_TOO_LARGE) {
        buf_printf(&reply.body, "at most %zu bytes\n", parser->max_body);
        c->discard_left = parser->is_chunked ? UINT64_MAX : (uint64_t)parser->content_length;
    } else {
        buf_printf(&reply.body, "%s\n", http_reason(reply.status));
    }
    http_send_reply(c, &reply, false);
    http_enter(c, CONN_DISCARDING, REQUEST_S);
    http_discard(c, n_unparsed);
}

/* Returns the number of bytes consumed. The others follow a complete request. */
static size_t http_parse(struct http_conn *c, struct bytes data)
{
    struct http_parser *parser = &c->parser;
    bool had_head = parser->state > HTTP_FIELDS;
    check(c->state == CONN_READING);
    size_t len = http_parser_feed(parser, data);
    if (parser->state == HTTP_INVALID) {
        http_refuse(c, data.len - len);
        return data.len;
    }
    bool awaits_body = parser->state > HTTP_FIELDS && parser->state != HTTP_COMPLETE;
    if (awaits_body && !had_head && !parser->is_1_0 &&
        http_parser_has_token(parser, "Expect", "100-continue")) {
        struct buf line = { 0 };
        buf_printf(&line, "HTTP/1.1 100 Continue\r\n\r\n");
        http_send_buf(c, &line);
    }
    return len;
}

static void http_dispatch(struct http_conn *c)
{
    c->request = (struct http_request){
        .method = c->parser.method,
        .path = c->parser.path,
        .query = c->parser.query,
        .body = buf_bytes(&c->parser.body),
        .peer = *stream_peer(c->stream),
    };
    http_enter(c, CONN_HANDLING, 0);
    stream_pause(c->stream);
    c->server->handler(c->server->arg, &c->request);
}

static void http_received(struct stream *stream, struct bytes data)
{
    struct http_conn *c = stream_owner(stream);
    if (c->state == CONN_DISCARDING) {
        http_discard(c, data.len);
        return;
    }
    check(c->pipelined.len == 0);
    size_t len = http_parse(c, data);
    if (len < data.len) {
        buf_put(&c->pipelined, data.data + len, data.len - len);
        c->pipelined_at = 0;
    }
    if (c->parser.state == HTTP_COMPLETE) {
        http_dispatch(c);
    }
}

static void http_parse_pipelined(struct loop_task *task)
{
    struct http_conn *c = container_of(task, struct http_conn, next);
    struct bytes all = buf_bytes(&c->pipelined);
    c->pipelined_at += http_parse(c, bytes_part(all, c->pipelined_at, all.len - c->pipelined_at));
    if (c->pipelined_at == all.len) {
        buf_release(&c->pipelined);
    }
    if (c->parser.state == HTTP_COMPLETE) {
        http_dispatch(c);
    } else {
        stream_resume(c->stream);
    }
}

struct text http_header(const struct http_request *request, const char *name)
{
    return http_parser_field(&http_conn_of(request)->parser, name);
}

bool http_names_loopback(const struct http_request *request)
{
    struct text host = http_header(request, "Host"), name = host;
    uint16_t port;
    text_to_host_port(host, &name, &port);
    bool is_address = true; /* 127.example.com is a name, which may resolve to anything */
    for (size_t i = 0; i < name.len; i++) {
        is_address = is_address && strchr("0123456789.", name.data[i]) != NULL;
    }
    return host.data == NULL || text_is(name, "localhost") || text_is(name, "::1") ||
           (is_address && text_starts_with(name, "127."));
}

bool http_is_connected(const struct http_request *request)
{
    const struct http_conn *c = http_conn_of(request);
    return c->server != NULL && c->stream != NULL && !c->half_closed;
}

/* ---- connections ------------------------------------------------------------------------------*/

static void http_half_closed(struct stream *stream)
{
    struct http_conn *c = stream_owner(stream);
    c->half_closed = true;
}

static void http_closed(struct stream *stream, int error)
{
    struct http_conn *c = stream_owner(stream);
    (void)error;
    c->stream = NULL;
    if (c->state == CONN_DROPPED) {
        http_conn_free(c);
    } else if (c->state != CONN_HANDLING) {
        http_drop(c);
    }
}

static const struct stream_handler HTTP_STREAM = {
    .data = http_received,
    .drained = http_drained,
    .half_closed = http_half_closed,
    .closed = http_closed,
    .is_budgeted = true,
};

/* Returns false if all connections wait for the handler. */
static bool http_evict(struct http_server *server)
{
    list_each (it, &server->conns) {
        struct http_conn *c = container_of(it, struct http_conn, link);
        if (c->state != CONN_HANDLING) {
            http_drop(c);
            return true;
        }
    }
    return false;
}

static void http_accepted(void *arg, struct stream *stream)
{
    struct http_server *server = arg;
    if (server->n_conns == CONNECTIONS_MAX && !http_evict(server)) {
        stream_close(stream);
        return;
    }
    struct http_conn *c = mem_zalloc(sizeof *c);
    c->server = server;
    c->stream = stream;
    state_start(HTTP_CONN_STATES, &c->state, CONN_READING);
    http_parser_init(&c->parser, HTTP_REQUEST, HEAD_MAX, server->max_body);
    loop_task_init(&c->next, http_parse_pipelined);
    timer_init(&c->deadline, server->loop, http_timed_out);
    timer_set_in(&c->deadline, REQUEST_S * NS_PER_S);
    list_push_back(&server->conns, &c->link);
    server->n_conns++;
    stream_start(stream, &HTTP_STREAM, c);
}

int http_serve(struct loop *loop, const char *host, uint16_t port, size_t max_body,
               http_handler *handler, void *arg, struct http_server **ret_server)
{
    struct http_server *server = mem_alloc(sizeof *server);
    *server =
        (struct http_server){ .loop = loop, .handler = handler, .arg = arg, .max_body = max_body };
    list_init(&server->conns);
    int err = listener_open(loop, host, port, http_accepted, server, &server->listener);
    if (err != 0) {
        free(server);
        return err;
    }
    *ret_server = server;
    return 0;
}

void http_close(struct http_server *server)
{
    if (server == NULL) {
        return;
    }
    listener_close(server->listener);
    list_each (it, &server->conns) {
        http_detach(container_of(it, struct http_conn, link));
    }
    check(server->n_conns == 0);
    free(server);
}

uint16_t http_port(const struct http_server *server)
{
    return listener_port(server->listener);
}
