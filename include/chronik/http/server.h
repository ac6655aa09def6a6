/* A small HTTP/1.1 server: keep-alive, pipelining, HEAD, chunked requests, "Expect: 100-continue".
 * A request may be answered at once or later. */
#ifndef CHRONIK_HTTP_SERVER_H
#define CHRONIK_HTTP_SERVER_H

#include <chronik/base/bytes.h>
#include <chronik/io/net.h>

struct http_server;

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
};

typedef void http_handler(void *arg, struct http_request *request);

/* Listens; returns 0 or -errno. Beyond 64 connections, a new one evicts the oldest. A request must
 * arrive within 10 s. A body of more than `max_body` bytes is rejected. */
int http_serve(struct loop *loop, const char *host, uint16_t port, size_t max_body,
               http_handler *handler, void *arg, struct http_server **ret_server);

/* Returns a request header, looked up without regard to case, or null. */
struct text http_header(const struct http_request *request, const char *name);

/* Returns true if the request's host is a loopback address or absent. This guards against DNS
 * rebinding, by which a web page reaches loopback under its own name. */
bool http_names_loopback(const struct http_request *request);

/* Returns false if the client has disconnected. The request must still be answered. */
bool http_is_connected(const struct http_request *request);

/* Sends the reply, taking ownership of its body. Call it on the loop's thread. */
void http_respond(struct http_request *request, struct http_reply *reply);

/* Closes all connections. A request that is being handled stays valid until http_respond(). */
void http_close(struct http_server *server);
uint16_t http_port(const struct http_server *server);

#endif
