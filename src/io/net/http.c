/* The HTTP server: libmicrohttpd does the protocol, the loop does the waiting.
 *
 * Connections are accepted by an ordinary listener and handed to libmicrohttpd, which keeps them in
 * an epoll set of its own. That set's descriptor is polled like a socket; when it is readable, or
 * when one of libmicrohttpd's timeouts is due, MHD_run() does the pending work and calls the
 * handler. A reply that is not ready at once suspends its connection. Without connections there is
 * no timer and nothing is polled but the listener and an empty set.
 *
 * Probes and monitoring are answered whatever else is connected: at the connection limit, or when
 * unread replies take too much memory, the connection that has been in its state longest is
 * closed. */
#include <chronik/io/http.h>

#include "internal.h"

#include <chronik/io/timer.h>
#include <errno.h>
#include <microhttpd.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    CONNECTIONS_MAX = 64,
    REQUEST_S = 10,         /* to receive a whole request */
    READ_S = 60,            /* for the client to read the reply */
    REPLIES_MAX = 64 << 20, /* bytes of all unread replies; one larger reply is allowed */
};

static const struct MHD_OptionItem OPTIONS[] = {
    { MHD_OPTION_CONNECTION_LIMIT, CONNECTIONS_MAX + 1, NULL }, /* one may be closing */
    { MHD_OPTION_CONNECTION_TIMEOUT, 10, NULL },                /* seconds */
    { MHD_OPTION_CONNECTION_MEMORY_LIMIT, 16 * 1024, NULL },    /* bytes for line and headers */
    { MHD_OPTION_END, 0, NULL },
};

struct http_server {
    struct loop *loop;
    struct listener *listener;
    struct MHD_Daemon *daemon;
    uv_poll_t poll; /* of libmicrohttpd's epoll set */
    struct timer timeout;
    http_handler *handler;
    struct list connections; /* by time in their current state, longest first */
    unsigned n_connections;
    size_t reply_bytes; /* of replies not yet read */
    size_t max_body;
    void *arg;
    bool closing;
};

enum http_state { HTTP_REQUEST, HTTP_ANSWERING, HTTP_REPLY };

struct http_connection {
    struct list link;
    struct http_server *server;
    enum http_state state;
    uint64_t since_ns;
    size_t reply_bytes;
    int fd;
    bool is_shut;
};

/* A request, from its headers to the end of its reply. */
struct http_exchange {
    struct http_request request;
    struct http_server *server;
    struct MHD_Connection *connection;
    struct buf body;
    bool is_too_long, is_suspended, is_answered;
};

/* ---- connections ------------------------------------------------------------------------------*/

static void http_enter(struct http_connection *c, enum http_state state, size_t reply_bytes)
{
    c->server->reply_bytes += reply_bytes - c->reply_bytes;
    c->reply_bytes = reply_bytes;
    c->state = state;
    c->since_ns = loop_now_ns(c->server->loop);
    list_remove(&c->link);
    list_push_back(&c->server->connections, &c->link);
}

static struct http_connection *http_connection_of(struct MHD_Connection *connection)
{
    return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

static void http_notified(void *arg, struct MHD_Connection *connection, void **context,
                          enum MHD_ConnectionNotificationCode what)
{
    struct http_server *server = arg;
    struct http_connection *c = *context;
    if (what == MHD_CONNECTION_NOTIFY_STARTED) {
        c = *context = mem_zalloc(sizeof *c);
        c->server = server;
        c->fd = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
        list_push_back(&server->connections, &c->link);
        http_enter(c, HTTP_REQUEST, 0);
        server->n_connections++;
    } else {
        http_enter(c, HTTP_REQUEST, 0);
        list_remove(&c->link);
        server->n_connections--;
        free(c);
    }
}

/* libmicrohttpd closes the connection when it sees the EOF. */
static void http_shut(struct http_connection *c)
{
    if (!c->is_shut) {
        c->is_shut = true;
        shutdown(c->fd, SHUT_RDWR);
    }
}

/* Closes the connection that has been in its state longest, sparing `but` (which may be NULL). */
static void http_shut_oldest(struct http_server *server, bool only_replies,
                             const struct http_connection *but)
{
    list_each (it, &server->connections) {
        struct http_connection *c = container_of(it, struct http_connection, link);
        if (c != but && !c->is_shut && c->state != HTTP_ANSWERING &&
            (!only_replies || c->state == HTTP_REPLY)) {
            http_shut(c);
            return;
        }
    }
}

static void http_shut_expired(struct http_server *server)
{
    uint64_t now = loop_now_ns(server->loop);
    list_each (it, &server->connections) {
        struct http_connection *c = container_of(it, struct http_connection, link);
        uint64_t limit_s = c->state == HTTP_REQUEST ? REQUEST_S : READ_S;
        if (c->state != HTTP_ANSWERING && now - c->since_ns > limit_s * NS_PER_S) {
            http_shut(c);
        }
    }
}

/* ---- replies ----------------------------------------------------------------------------------*/

static const struct http_reply EMPTY_REPLY = {
    .status = MHD_HTTP_OK,
    .content_type = "text/plain; charset=utf-8",
};

void http_respond(struct http_request *request, struct http_reply *reply)
{
    struct http_exchange *exchange = container_of(request, struct http_exchange, request);
    reply->status = reply->status != 0 ? reply->status : EMPTY_REPLY.status;
    reply->content_type = reply->content_type ? reply->content_type : EMPTY_REPLY.content_type;
    check(!exchange->is_answered);
    exchange->is_answered = true;
    struct http_connection *c = http_connection_of(exchange->connection);
    http_enter(c, HTTP_REPLY, reply->body.len);
    if (c->server->reply_bytes > REPLIES_MAX) {
        http_shut_oldest(c->server, true, c);
    }

    struct MHD_Response *response =
        MHD_create_response_from_buffer(reply->body.len, reply->body.data, MHD_RESPMEM_MUST_FREE);
    check(response != NULL);
    MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, reply->content_type);
    if (reply->status == MHD_HTTP_METHOD_NOT_ALLOWED) {
        MHD_add_response_header(response, MHD_HTTP_HEADER_ALLOW, "GET, HEAD");
    }
    for (const char *const *h = reply->headers; h != NULL && *h != NULL; h += 2) {
        MHD_add_response_header(response, h[0], h[1]);
    }
    MHD_queue_response(exchange->connection, reply->status, response);
    MHD_destroy_response(response);

    if (exchange->is_suspended) {
        MHD_resume_connection(exchange->connection);
        timer_set_in(&exchange->server->timeout, 0);
    }
}

struct text http_header(const struct http_request *request, const char *name)
{
    const struct http_exchange *exchange =
        container_of((struct http_request *)request, struct http_exchange, request);
    return text_of(MHD_lookup_connection_value(exchange->connection, MHD_HEADER_KIND, name));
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

/* Peeks at the socket, since libmicrohttpd does not watch a suspended connection. */
bool http_is_connected(const struct http_request *request)
{
    const struct http_exchange *exchange =
        container_of((struct http_request *)request, struct http_exchange, request);
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(exchange->connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    char next;
    ssize_t n = recv(info->connect_fd, &next, 1, MSG_PEEK | MSG_DONTWAIT);
    return n > 0 || (n < 0 && (errno == EAGAIN || errno == EINTR));
}

/* Dispatches a completely received request. */
static void http_dispatch(struct http_exchange *exchange)
{
    struct http_server *server = exchange->server;
    exchange->request.body = buf_bytes(&exchange->body);
    http_enter(http_connection_of(exchange->connection), HTTP_ANSWERING, 0);
    if (exchange->is_too_long) {
        struct http_reply reply = { .status = MHD_HTTP_CONTENT_TOO_LARGE };
        buf_printf(&reply.body, "at most %zu bytes\n", server->max_body);
        http_respond(&exchange->request, &reply);
    } else {
        server->handler(server->arg, &exchange->request);
    }
    if (!exchange->is_answered) {
        exchange->is_suspended = true;
        MHD_suspend_connection(exchange->connection);
    }
}

/* Called for the headers, for each part of the body, and at the end. */
static enum MHD_Result http_received(void *arg, struct MHD_Connection *connection, const char *path,
                                     const char *method, const char *version, const char *upload,
                                     size_t *upload_len, void **of_connection)
{
    struct http_server *server = arg;
    struct http_exchange *exchange = *of_connection;
    (void)version;
    if (exchange == NULL) {
        *of_connection = exchange = mem_zalloc(sizeof *exchange);
        exchange->server = server;
        exchange->connection = connection;
        exchange->request = (struct http_request){ .method = method, .path = path };
    } else if (*upload_len == 0) {
        http_dispatch(exchange);
    } else if (*upload_len > server->max_body - exchange->body.len) {
        exchange->is_too_long = true;
        *upload_len = 0;
    } else {
        buf_put(&exchange->body, upload, *upload_len);
        *upload_len = 0;
    }
    return MHD_YES;
}

static void http_completed(void *arg, struct MHD_Connection *connection, void **of_connection,
                           enum MHD_RequestTerminationCode how)
{
    struct http_exchange *exchange = *of_connection;
    (void)arg, (void)how;
    http_enter(http_connection_of(connection), HTTP_REQUEST, 0);
    if (exchange != NULL) {
        buf_release(&exchange->body);
        free(exchange);
    }
}

/* ---- driving ----------------------------------------------------------------------------------*/

static void http_run(struct http_server *server)
{
    MHD_UNSIGNED_LONG_LONG ms;
    if (server->closing) {
        return;
    }
    http_shut_expired(server);
    MHD_run(server->daemon);
    if (server->closing) {
        return;
    }
    if (MHD_get_timeout(server->daemon, &ms) == MHD_YES) {
        timer_set_in(&server->timeout, ms * NS_PER_MS);
    } else {
        timer_cancel(&server->timeout);
    }
}

static void http_polled(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    loop_woke(loop_of(poll->loop));
    http_run(container_of(poll, struct http_server, poll));
}

static void http_timed_out(struct timer *timer)
{
    http_run(container_of(timer, struct http_server, timeout));
}

static void http_accepted(void *arg, int fd, const struct sockaddr *peer, socklen_t len)
{
    struct http_server *server = arg;
    if (server->n_connections >= CONNECTIONS_MAX) {
        http_shut_oldest(server, false, NULL);
        http_run(server);
    }
    MHD_add_connection(server->daemon, fd, peer, len); /* closes it when there are too many */
    http_run(server);
}

/* ---- opening and closing ----------------------------------------------------------------------*/

int http_serve(struct loop *loop, const char *host, uint16_t port, size_t max_body,
               http_handler *handler, void *arg, struct http_server **ret_server)
{
    struct http_server *server = mem_zalloc(sizeof *server);
    *server =
        (struct http_server){ .loop = loop, .handler = handler, .max_body = max_body, .arg = arg };
    timer_init(&server->timeout, loop, http_timed_out);
    list_init(&server->connections);
    int err = listener_open_sockets(loop, host, port, http_accepted, server, &server->listener);
    if (err != 0) {
        free(server);
        return err;
    }
    server->daemon =
        MHD_start_daemon(MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME, 0,
                         NULL, NULL, http_received, server, MHD_OPTION_NOTIFY_COMPLETED,
                         http_completed, NULL, MHD_OPTION_NOTIFY_CONNECTION, http_notified, server,
                         MHD_OPTION_ARRAY, OPTIONS, MHD_OPTION_END);
    if (server->daemon == NULL) {
        listener_close(server->listener);
        free(server);
        return -EMFILE; /* the only resource that it needs */
    }
    int fd = MHD_get_daemon_info(server->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
    check(uv_poll_init(&loop->uv, &server->poll, fd) == 0);
    check(uv_poll_start(&server->poll, UV_READABLE, http_polled) == 0);
    *ret_server = server;
    return 0;
}

static void http_closed(uv_handle_t *poll)
{
    struct http_server *server = container_of(poll, struct http_server, poll);
    MHD_stop_daemon(server->daemon);
    free(server);
}

void http_close(struct http_server *server)
{
    if (server == NULL) {
        return;
    }
    server->closing = true;
    timer_cancel(&server->timeout);
    listener_close(server->listener);
    uv_close((uv_handle_t *)&server->poll, http_closed);
}

uint16_t http_port(const struct http_server *server)
{
    return listener_port(server->listener);
}
