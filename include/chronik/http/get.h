/* Fetches a small document over HTTPS. */
#ifndef CHRONIK_HTTP_GET_H
#define CHRONIK_HTTP_GET_H

#include <chronik/io/forward_proxy.h>
#include <chronik/io/tls.h>

struct https_request;

/* Gets the document, valid during the call, or an error message. With a status other than 200 it
 * gets both, if the response has a body. */
typedef void https_done(void *arg, struct text document, const char *problem);

/* Returns true if https_send() can fetch the URL securely: "https://HOST[:PORT]/PATH". */
bool https_url_is_valid(const char *url);

/* Like https_url_is_valid(), but accepts "http://" too. */
bool http_url_is_valid(const char *url);

struct https_form {
    struct text authorization; /* the header's value; empty: no such header */
    struct text body;          /* application/x-www-form-urlencoded */

    /* Decides on the address of the connection, which may be the proxy's, and on a numeric host
     * behind the proxy. May be NULL. */
    bool (*allows)(void *arg, const struct net_address *address);
};

struct https_options {
    const char *url;                   /* must be valid */
    struct tls *tls;                   /* an "http://" URL needs none */
    const struct forward_proxy *proxy; /* may be NULL; must outlive the request */
    const struct https_form *form;     /* is copied and posted; NULL: the method is GET */
    size_t max_bytes;                  /* of the document */
    int64_t silence_ms;                /* after which the request times out; 0: 10 s */
};

/* Sends one request. The server's certificate must match the host and be trusted by `tls`,
 * and redirects are not followed. Unless the request is cancelled, `done` is called exactly once,
 * never from inside this call. */
struct https_request *https_send(struct loop *loop, const struct https_options *options,
                                 https_done *done, void *arg);

/* Returns the response's status, or 0 if none has arrived. The request is valid until `done`
 * returns. */
unsigned https_status(const struct https_request *get);
void https_cancel(struct https_request *get);

#endif
