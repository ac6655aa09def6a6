/* The HTTP/1.1 server, on streams.
 *
 * A connection reads one request, pauses until the handler has responded, and reads the next one.
 * Pipelined requests start one in each turn of the loop, and not while a large reply is unread.
 *
 * What can go wrong:
 * - A request is invalid: it is refused, and the connection closes. A body that is too large is
 *   read and dropped first, since many clients read nothing before they have sent all of it.
 * - A client goes silent: every state that waits for the client has a deadline, which starts again
 *   whenever bytes are received or sent.
 * - There are too many connections: the longest idle connection is closed. If none is idle, the
 *   address with the most connections loses its longest silent connection. Refusing the new
 *   connection instead would let unfinished requests keep probes out.
 * - There are too many bytes in large messages: the longest silent of their connections is
 *   closed. */
#include <chronik/http/server.h>

#include <chronik/base/foreign_protocol.h>
#include <chronik/base/holders.h>
#include <chronik/base/states.h>
#include <chronik/http/parser.h>
#include <chronik/io/timer.h>
#include <chronik/io/tls.h>
#include <time.h>

enum {
    CONNECTIONS_MAX = 64,
    HEAD_MAX = 16 * 1024,  /* bytes of request line and header fields */
    REQUEST_S = 10,        /* of silence before the first request, or within a request */
    IDLE_S = 620,          /* between requests; load balancers reuse a connection for up to 600 s */
    READ_S = 60,           /* in which the client reads nothing of the reply */
    LARGE_MIN = 16 * 1024, /* bytes of a body or of unread replies that count for the next limit */
    LARGE_MAX = 64 << 20,  /* http_options.memory_bytes of http_serve() */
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
    struct listener *listener; /* NULL: it has none of its own */
    struct http_options options;
    struct list conns; /* by time in their current state, longest first */
    unsigned n_conns;
    struct holders addresses; /* of the connections */
    http_displaced *report;   /* or NULL */
};

struct http_conn {
    struct list link;
    struct http_server *server; /* NULL: the connection has left it */
    struct holder *address;     /* while the connection has a server */
    struct stream *stream;      /* NULL: closed */
    unsigned state;             /* enum http_conn_state */
    struct timer deadline;
    unsigned silence_s; /* the length of the deadline */
    uint64_t silent_since_ns;
    struct http_parser parser;
    struct http_request request;
    struct buf pipelined; /* bytes that arrived with the request, and follow it */
    size_t pipelined_at;  /* of the first one that is not parsed */
    struct loop_task next;
    size_t reply_bytes;    /* held until the stream's queue is empty */
    uint64_t discard_left; /* bytes */
    bool is_between_requests;
    bool half_closed;
    bool needs_tls, has_tls;
    bool in_parts;           /* the head of the reply is sent */
    void (*more)(void *arg); /* waits for the queue to drain; NULL: nothing does */
    void *more_arg;
};

static struct http_conn *http_conn_of(const struct http_request *request)
{
    return container_of((struct http_request *)request, struct http_conn, request);
}

/* ---- states -----------------------------------------------------------------------------------*/

static void http_set_deadline(struct http_conn *c, unsigned silence_s)
{
    c->silence_s = silence_s;
    c->silent_since_ns = loop_now_ns(c->deadline.loop);
    timer_set_in(&c->deadline, silence_s * NS_PER_S);
}

/* A refused body of unknown length could go on forever, so it does not extend the deadline. */
static void http_progressed(struct stream *stream)
{
    struct http_conn *c = stream_owner(stream);
    if (timer_is_set(&c->deadline) && !(c->state == CONN_DISCARDING && c->parser.is_chunked)) {
        http_set_deadline(c, c->silence_s);
    }
}

/* `timeout_s` 0: the state has no deadline. */
static void http_enter(struct http_conn *c, enum http_conn_state state, unsigned timeout_s)
{
    state_move(HTTP_CONN_STATES, &c->state, state);
    list_remove(&c->link);
    list_push_back(&c->server->conns, &c->link);
    loop_task_cancel(&c->next);
    timer_cancel(&c->deadline);
    if (timeout_s > 0) {
        http_set_deadline(c, timeout_s);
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
    holder_refund(&c->server->addresses, c->address, 1);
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

/* A handler that sends parts is called when the stream has closed. */
static void http_give_up(struct http_conn *c)
{
    if (c->state == CONN_HANDLING) {
        http_detach(c);
    } else {
        http_drop(c);
    }
}

static bool http_is_idle(const struct http_conn *c)
{
    return c->is_between_requests && stream_queued(c->stream) == 0;
}

static void http_displace(struct http_conn *c)
{
    if (c->server->report != NULL) {
        c->server->report(c->server->options.arg, stream_peer(c->stream), http_is_idle(c));
    }
    http_give_up(c);
}

static void http_timed_out(struct timer *timer)
{
    struct http_conn *c = container_of(timer, struct http_conn, deadline);
    if (c->state == CONN_READING) {
        http_end(c); /* the end of the last reply may still be queued */
    } else {
        http_give_up(c);
    }
}

static void http_read_next(struct http_conn *c)
{
    http_enter(c, CONN_READING, IDLE_S);
    c->is_between_requests = c->pipelined.len == 0;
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
        { 401, "Unauthorized" },
        { 403, "Forbidden" },
        { 404, "Not Found" },
        { 405, "Method Not Allowed" },
        { 408, "Request Timeout" },
        { 409, "Conflict" },
        { 413, "Content Too Large" },
        { 414, "URI Too Long" },
        { 415, "Unsupported Media Type" },
        { 422, "Unprocessable Content" },
        { 429, "Too Many Requests" },
        { 431, "Request Header Fields Too Large" },
        { 500, "Internal Server Error" },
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

/* HTTP/1.0 has no chunks, so there a reply in parts ends with its connection. */
static bool http_keeps_alive(const struct http_conn *c)
{
    const struct http_parser *parser = &c->parser;
    if (parser->state != HTTP_COMPLETE || http_parser_has_token(parser, "Connection", "close")) {
        return false;
    }
    return !parser->is_1_0 ||
           (!c->in_parts && http_parser_has_token(parser, "Connection", "keep-alive"));
}

static void http_send_head(struct http_conn *c, const struct http_reply *reply)
{
    bool keeps_alive = http_keeps_alive(c);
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
        buf_printf(&head, "Allow: %s\r\n", c->server->options.methods);
    }
    for (const char *const *h = reply->headers; h != NULL && *h != NULL; h += 2) {
        buf_printf(&head, "%s: %s\r\n", h[0], h[1]);
    }
    if (!c->in_parts) {
        buf_printf(&head, "Content-Length: %zu\r\n", reply->body.len);
    } else if (!c->parser.is_1_0) {
        buf_printf(&head, "Transfer-Encoding: chunked\r\n");
    }
    buf_printf(&head, "\r\n");
    http_send_buf(c, &head);
}

static void http_send_reply(struct http_conn *c, struct http_reply *reply, bool is_last)
{
    size_t held = stream_queued(c->stream) > 0 ? c->reply_bytes : 0;
    if (!c->in_parts) {
        c->in_parts = !is_last;
        http_send_head(c, reply);
    }
    bool has_body = !text_is(text_of(c->parser.method), "HEAD");
    bool has_chunks = has_body && c->in_parts && !c->parser.is_1_0;
    if (has_chunks && reply->body.len > 0) {
        struct buf size = { 0 };
        buf_printf(&size, "%zx\r\n", reply->body.len);
        http_send_buf(c, &size);
        buf_printf(&reply->body, "\r\n");
    }
    if (has_chunks && is_last) {
        buf_printf(&reply->body, "0\r\n\r\n");
    }
    if (has_body && reply->body.len > 0) {
        http_send_buf(c, &reply->body);
    }
    buf_release(&reply->body);
    c->reply_bytes = max_u64(held, stream_queued(c->stream));
}

static size_t http_large_bytes(const struct http_conn *c)
{
    size_t unread = c->stream != NULL && stream_queued(c->stream) > 0 ? c->reply_bytes : 0;
    return unread + c->parser.body.len >= LARGE_MIN ? unread + c->parser.body.len : 0;
}

/* After `grown` has grown: closes the longest silent connections with large messages that wait for
 * their clients, until the others are within the limit. */
static void http_limit_memory(struct http_conn *grown)
{
    struct http_server *server = grown->server;
    size_t bytes = 0;
    if (http_large_bytes(grown) == 0) {
        return;
    }
    list_each (it, &server->conns) {
        bytes += http_large_bytes(container_of(it, struct http_conn, link));
    }
    while (bytes > server->options.memory_bytes) {
        struct http_conn *quietest = NULL;
        list_each (it, &server->conns) {
            struct http_conn *c = container_of(it, struct http_conn, link);
            bool waits = c->state != CONN_HANDLING || c->more != NULL;
            if (waits && http_large_bytes(c) > 0 &&
                (quietest == NULL || c->silent_since_ns < quietest->silent_since_ns)) {
                quietest = c;
            }
        }
        if (quietest == NULL) {
            return;
        }
        bytes -= http_large_bytes(quietest);
        http_displace(quietest);
    }
}

static void http_ask_for_more(struct http_conn *c)
{
    void (*more)(void *arg) = c->more;
    c->more = NULL;
    timer_cancel(&c->deadline);
    more(c->more_arg);
}

void http_send_part(struct http_request *request, struct http_reply *part, void (*more)(void *arg),
                    void *arg)
{
    struct http_conn *c = http_conn_of(request);
    bool is_open = c->server != NULL && c->stream != NULL;
    check(c->state == CONN_HANDLING && c->more == NULL);
    if (is_open) {
        http_send_reply(c, part, false);
        http_limit_memory(c);
    }
    buf_release(&part->body);
    if (is_open && stream_queued(c->stream) > NET_HIGH_WATER) {
        c->more = more;
        c->more_arg = arg;
        http_set_deadline(c, READ_S);
    } else {
        more(arg);
    }
}

void http_abort(struct http_request *request)
{
    http_drop(http_conn_of(request));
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
    bool keeps_alive = http_keeps_alive(c);
    http_send_reply(c, reply, true);
    http_limit_memory(c);
    c->in_parts = false;
    http_parser_release(parser);
    http_parser_init(parser, HTTP_REQUEST, HEAD_MAX, c->server->options.max_body);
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
    } else if (c->state == CONN_HANDLING && c->more != NULL) {
        http_ask_for_more(c);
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

/* Responds to an invalid request, whose last bytes are `data` without the final `n_unparsed`. */
static void http_refuse(struct http_conn *c, struct bytes data, size_t n_unparsed)
{
    const struct foreign_protocol *other = foreign_protocol_find(data.data, data.len);
    const struct http_parser *parser = &c->parser;
    struct http_reply reply = { .status = parser->error };
    if (parser->error == HTTP_BODY_TOO_LARGE) {
        buf_printf(&reply.body, "at most %zu bytes\n", parser->max_body);
        c->discard_left = parser->is_chunked ? UINT64_MAX : (uint64_t)parser->content_length;
    } else if (other != NULL && parser->error == HTTP_MALFORMED &&
               strcmp(other->name, "HTTP") != 0) {
        buf_printf(&reply.body, "this port speaks HTTP/1.1, but the client speaks %s; %s\n",
                   other->name, other->remedy);
    } else {
        buf_printf(&reply.body, "%s\n", http_reason(reply.status));
    }
    if (c->server->options.format_refusal != NULL) {
        c->server->options.format_refusal(&reply);
    }
    http_send_reply(c, &reply, true);
    http_enter(c, CONN_DISCARDING, REQUEST_S);
    http_discard(c, n_unparsed);
}

/* Returns the number of bytes consumed. The others follow a complete request. */
static size_t http_parse(struct http_conn *c, struct bytes data)
{
    struct http_parser *parser = &c->parser;
    bool had_head = parser->state > HTTP_FIELDS;
    check(c->state == CONN_READING);
    c->is_between_requests = false;
    http_set_deadline(c, c->server->options.request_s);
    size_t len = http_parser_feed(parser, data);
    if (parser->state == HTTP_INVALID) {
        http_refuse(c, data, data.len - len);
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
        .user = c->has_tls ? stream_user(c->stream) : NULL,
    };
    http_enter(c, CONN_HANDLING, 0);
    stream_pause(c->stream);
    if (c->needs_tls && !c->has_tls) {
        struct http_reply reply = { .status = 400 };
        buf_printf(&reply.body, "this port speaks TLS: use https://\n");
        http_respond(&c->request, &reply);
        return;
    }
    c->server->options.handler(c->server->options.arg, &c->request);
}

static void http_received(struct stream *stream, struct bytes data)
{
    struct http_conn *c = stream_owner(stream);
    http_progressed(stream);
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
    } else {
        http_limit_memory(c);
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

struct text http_last_header(const struct http_request *request, const char *name)
{
    return http_parser_last_field(&http_conn_of(request)->parser, name);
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
    } else if (c->more != NULL) {
        http_ask_for_more(c);
    }
}

static void http_secured(struct stream *stream)
{
    struct http_conn *c = stream_owner(stream);
    c->has_tls = true;
}

static const struct stream_handler HTTP_STREAM = {
    .opened = http_secured,
    .data = http_received,
    .sent = http_progressed,
    .drained = http_drained,
    .half_closed = http_half_closed,
    .closed = http_closed,
    .is_budgeted = true,
};

/* Returns true if `a` is displaced before `b`. */
static bool http_yields_to(const struct http_conn *a, const struct http_conn *b)
{
    if (http_is_idle(a) != http_is_idle(b)) {
        return http_is_idle(a);
    }
    if (!http_is_idle(a) && a->address->amount != b->address->amount) {
        return a->address->amount > b->address->amount;
    }
    return a->silent_since_ns < b->silent_since_ns;
}

/* Returns false if all connections wait for the handler. */
static bool http_evict(struct http_server *server)
{
    struct http_conn *victim = NULL;
    list_each (it, &server->conns) {
        struct http_conn *c = container_of(it, struct http_conn, link);
        if (c->state != CONN_HANDLING && (victim == NULL || http_yields_to(c, victim))) {
            victim = c;
        }
    }
    if (victim == NULL) {
        return false;
    }
    http_displace(victim);
    return true;
}

void http_accept(struct http_server *server, struct stream *stream, struct tls *tls)
{
    if (server->n_conns == server->options.max_connections && !http_evict(server)) {
        stream_close(stream);
        return;
    }
    struct http_conn *c = mem_zalloc(sizeof *c);
    char address[NET_ADDRESS_TEXT];
    c->server = server;
    c->address =
        holders_charge(&server->addresses, text_of(net_format_ip(stream_peer(stream), address)), 1);
    c->stream = stream;
    state_start(HTTP_CONN_STATES, &c->state, CONN_READING);
    http_parser_init(&c->parser, HTTP_REQUEST, HEAD_MAX, server->options.max_body);
    loop_task_init(&c->next, http_parse_pipelined);
    timer_init(&c->deadline, server->loop, http_timed_out);
    http_set_deadline(c, server->options.request_s);
    list_push_back(&server->conns, &c->link);
    server->n_conns++;
    if (tls != NULL) {
        c->needs_tls = true;
        stream_secure_if_asked(stream, tls);
    }
    stream_start(stream, &HTTP_STREAM, c);
}

static void http_accepted(void *arg, struct stream *stream)
{
    http_accept(arg, stream, NULL);
}

struct http_server *http_server_new(struct loop *loop, const struct http_options *options)
{
    struct http_server *server = mem_alloc(sizeof *server);
    *server = (struct http_server){ .loop = loop, .options = *options };
    check(options->max_connections <= HOLDERS_MAX);
    list_init(&server->conns);
    return server;
}

void http_on_displacement(struct http_server *server, http_displaced *report)
{
    server->report = report;
}

int http_serve(struct loop *loop, const char *host, uint16_t port, size_t max_body,
               http_handler *handler, void *arg, struct http_server **ret_server)
{
    const struct http_options options = { .handler = handler,
                                          .arg = arg,
                                          .max_body = max_body,
                                          .memory_bytes = LARGE_MAX,
                                          .max_connections = CONNECTIONS_MAX,
                                          .request_s = REQUEST_S,
                                          .methods = "GET, HEAD" };
    struct http_server *server = http_server_new(loop, &options);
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
    if (server->listener != NULL) {
        listener_close(server->listener);
    }
    list_each (it, &server->conns) {
        http_detach(container_of(it, struct http_conn, link));
    }
    check(server->n_conns == 0 && server->addresses.total == 0);
    free(server);
}

uint16_t http_port(const struct http_server *server)
{
    return listener_port(server->listener);
}
