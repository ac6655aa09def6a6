/* A small HTTP/1.1 server: keep-alive, pipelining, HEAD, chunks, "Expect: 100-continue", TLS.
 * A request may be answered at once or later. */
#ifndef CHRONIK_HTTP_SERVER_H
#define CHRONIK_HTTP_SERVER_H

#include <chronik/base/bytes.h>
#include <chronik/io/net.h>

struct http_server;
struct tls;

struct http_reply {
    unsigned status;            /* 200 unless set */
    const char *content_type;   /* text/plain unless set; static */
    const char *const *headers; /* extra headers: name, value, …, NULL; static; or NULL */
    struct buf body;
};

/* A completely received request of any method. http_respond() ends it. */
struct http_request {
    const char *method, *path, *query; /* as in parser.h */
    struct bytes body;
    struct net_address peer;
    const char *user; /* of the client's certificate, during the handler's call; NULL: none */
};

typedef void http_handler(void *arg, struct http_request *request);

struct http_options {
    http_handler *handler;
    void *arg;
    size_t max_body;
    uint64_t memory_bytes;    /* for large bodies and unread replies; one reply may be larger */
    unsigned max_connections; /* beyond them, a connection is displaced */
    unsigned request_s;       /* the longest silence within a request, or before the first */
    const char *methods;      /* for the Allow header */
    /* Optional: rewrites the line of text with which the server itself refuses a request. */
    void (*format_refusal)(struct http_reply *reply);
};

/* Returns a server for the connections that http_accept() gives it. */
struct http_server *http_server_new(struct loop *loop, const struct http_options *options);

/* Calls `report`, with the handler's argument, for each connection that is closed to make room for
 * other connections. `was_idle`: the connection was between two requests. */
typedef void http_displaced(void *arg, const struct net_address *peer, bool was_idle);
void http_on_displacement(struct http_server *server, http_displaced *report);

/* Takes an accepted stream. With `tls`, a client that speaks plain HTTP is told to use https. */
void http_accept(struct http_server *server, struct stream *stream, struct tls *tls);

/* Makes a server with a listener of its own, for 64 connections and 10 s of silence. Returns 0
 * or -errno. */
int http_serve(struct loop *loop, const char *host, uint16_t port, size_t max_body,
               http_handler *handler, void *arg, struct http_server **ret_server);

/* Returns a request header, looked up without regard to case, or null. */
struct text http_header(const struct http_request *request, const char *name);

/* Like http_header(), but returns the last of several headers, which the nearest proxy added. */
struct text http_last_header(const struct http_request *request, const char *name);

/* Returns true if the request's host is a loopback address or absent. This guards against DNS
 * rebinding, by which a web page reaches loopback under its own name. */
bool http_names_loopback(const struct http_request *request);

/* Returns false if the client has disconnected. The request must still be answered. */
bool http_is_connected(const struct http_request *request);

/* Sends the reply, taking ownership of its body. Call it on the loop's thread. */
void http_respond(struct http_request *request, struct http_reply *reply);

/* Sends a part of a long reply, whose status and headers are those of the first part; the last part
 * goes to http_respond(). Calls `more`, perhaps at once, when the client has room for the next part
 * or is gone. */
void http_send_part(struct http_request *request, struct http_reply *part, void (*more)(void *arg),
                    void *arg);

/* Ends the request by closing its connection. */
void http_abort(struct http_request *request);

/* Closes all connections. A request that is being handled stays valid until http_respond(). */
void http_close(struct http_server *server);
uint16_t http_port(const struct http_server *server);

#endif
