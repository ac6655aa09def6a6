/* The console's server. All of this state belongs to the thread of its loop. */
#ifndef CHRONIK_TOOLS_CONSOLE_SERVER_H
#define CHRONIK_TOOLS_CONSOLE_SERVER_H

#include "console.h"
#include "oidc.h"

#include <chronik/base/diag.h>
#include <chronik/http/server.h>

enum {
    VISITOR_KEY_BYTES = 16,
    USER_QUERIES = 4, /* of one user that run at a time */
};

struct console {
    struct shell *shell;
    struct loop *loop;
    const struct console_options *options;
    struct public_profile profile; /* of a shared console */
    struct oidc *oidc;             /* NULL: there is no single sign-on */

    /* endpoint.c */
    struct http_server *http;
    int64_t n_displaced; /* connections */
    struct diag_limit displaced_limit;
    struct listener *listener;
    struct tls *tls; /* NULL: plain HTTP */
    uint64_t tls_reload_ns;

    /* visitor.c */
    struct list visitors; /* admitted visitors, least recently active first */

    /* dispatch.c */
    struct list waiting, running; /* tasks, oldest first */
    struct list spares;           /* sessions without a task, least recently used first */
    size_t n_spares;
};

static inline bool console_is_shared(const struct console *console)
{
    return console->options->listen != NULL;
}

/* ---- endpoint.c: the listener, TLS, and what protects the page in a browser -------------------*/

/* Listens, and appends the URL to the shell's output. Returns false after reporting a failure. */
bool endpoint_open(struct console *console, http_handler *handler);

/* Returns false after refusing a request of another site, or for another host. */
bool endpoint_admits(const struct console *console, struct http_request *request);

/* Returns the browser's address, which a trusted proxy may have forwarded. */
struct net_address endpoint_client(const struct console *console,
                                   const struct http_request *request);

/* These respond with the security headers. endpoint_send() takes ownership of the body. */
void endpoint_send(struct http_request *request, const char *type, struct buf body);
void endpoint_send_line(struct http_request *request, unsigned status, const char *line);

/* ---- visitor.c: logins and their expiry -------------------------------------------------------*/

/* One login. A console that is not shared has a single visitor, with the rights of the profile. */
struct visitor {
    struct list link; /* in no list before the admission, and after the dismissal */
    struct console *console;
    unsigned refs;
    struct identity identity;
    char key[2 * VISITOR_KEY_BYTES + 1];
    uint64_t end_ns; /* of the login's lifetime */
    struct timer expiry;

    /* Of a login by single sign-on; otherwise zeroed. The presented token is in the identity. */
    struct oidc_tokens tokens;
    struct oidc_call renewal;
    bool is_renewing;
    uint64_t retry_ns; /* after a failed renewal */
};

/* Returns a reference to an anonymous visitor, whose key is not valid yet. */
struct visitor *visitor_new(struct console *console);
void visitor_unref(struct visitor *visitor);

/* Makes the key valid. Returns false if the console is full. */
bool visitor_admit(struct visitor *visitor);

/* Makes the key invalid, which may free the visitor. `event` is for the log. */
void visitor_dismiss(struct visitor *visitor, const char *event);

/* Returns the visitor with that key, whose idle time starts again, or NULL. */
struct visitor *visitor_find(struct console *console, struct text key);

/* Takes the tokens of a successful call. Returns false after making the call a failure. */
bool visitor_take_tokens(struct visitor *visitor, struct oidc_call *call);

/* Starts to renew the token, if that is due. The end calls dispatch_advance(). */
void visitor_renew(struct visitor *visitor);

/* Returns true if the visitor can make no query before its token is renewed. */
bool visitor_needs_token(const struct visitor *visitor);

bool visitor_is_same_user(const struct visitor *a, const struct visitor *b);
bool visitor_has_address(const struct visitor *visitor, struct net_address address);

/* Returns the part of a limit of the whole console that the visitor may fill. */
size_t visitor_share(const struct visitor *visitor, size_t limit);
void visitor_log(const struct visitor *visitor, const char *event);

/* Responds to a request without a valid key. */
void visitor_challenge(const struct console *console, struct http_request *request);

/* ---- dispatch.c: runs queries and logins on threads -------------------------------------------*/

/* Responds with the answer to the query in the request's body. */
void dispatch_query(struct visitor *visitor, struct http_request *request);

/* Lets a broker verify the credentials, admits the visitor, and responds with the key. */
void dispatch_login(struct visitor *visitor, struct http_request *request);

/* Responds with the result of oidc_begin(). */
void dispatch_sso_begin(struct visitor *visitor, struct http_request *request);

/* Like dispatch_login(), with the token from oidc_finish(). */
void dispatch_sso_finish(struct visitor *visitor, struct http_request *request);

/* Starts the tasks that may run. Drops the tasks whose page was left, or whose login has ended. */
void dispatch_advance(struct console *console);

/* Takes ownership of a session, for the visitor's next query. */
void dispatch_keep(struct visitor *visitor, struct session *session);

/* Closes the sessions that are kept for the visitor. */
void dispatch_forget(struct visitor *visitor);

#endif
