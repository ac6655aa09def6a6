/* The admin library: what the tools read from a cluster and change in it, over one connection.
 *
 * Functions block. They know no command line, and print nothing. One that fails returns false or
 * NULL. Since an operation may fail for several topics or nodes, each cause is *reported*: the
 * owner gets it as a struct admin_error, and chooses the words and the exit code.
 *
 * requests.h builds single requests; topics.h, groups.h, moves.h and the others combine them. */
#ifndef CHRONIK_TOOLS_ADMIN_ADMIN_H
#define CHRONIK_TOOLS_ADMIN_ADMIN_H

#include <chronik/base/remedy.h>
#include <chronik/client/client.h>
#include <chronik/wire/api.h>
#include <chronik/wire/error.h>

#define ADMIN_CLIENT_NAME "chronikctl"

/* A call without a response, or a refusal of the cluster. Valid during the callback. */
struct admin_error {
    const struct client_call *call; /* NULL: a refusal. Its error is -EROFS if it was not sent */

    const char *what; /* the kind of the refused resource: "topic" */
    struct text name;
    int16_t error;       /* enum kafka_error */
    struct text message; /* may be null */
    struct text remedy;  /* from right_remedy(); may be null */
};

struct admin {
    struct loop *loop;
    struct client *client;     /* NULL before admin_connect() */
    struct arena arena;        /* requests and results, until admin_reset() */
    struct arena responses;    /* the same, and bounded */
    int32_t change_timeout_ms; /* how long a broker may wait for a change to reach other nodes */
    int64_t patience_ms;       /* an explicit --timeout, for polling.h; 0: none */
    int64_t node_wait_ms;      /* for an unreachable node (nodes.h); 0 after a wait in vain */
    bool is_quiet;             /* errors are counted, but the owner does not get them */
    bool is_read_only;         /* requests that change something are not sent */
    bool is_dry_run;           /* the caller has such requests only validated, so they are sent */
    struct text user;          /* of a login with a password; otherwise null */
    const struct client_call *access; /* see admin_access(); NULL: not asked since admin_reset() */
    uint64_t n_errors;                /* reported so far */
    struct buf offered;               /* the lines of admin_offer() */
    void (*on_error)(void *owner, const struct admin_error *error);
    void *owner;
};

void admin_init(struct admin *admin, void (*on_error)(void *owner, const struct admin_error *error),
                void *owner);
void admin_release(struct admin *admin);

/* Returns the remedy's text for a message, and keeps its commands for the owner. */
struct text admin_offer(struct admin *admin, struct remedy remedy);

/* Creates the loop, unless it exists. */
void admin_make_loop(struct admin *admin);

/* Creates the loop and the client, which connects at the first request. Fails like client_new(). */
int admin_connect(struct admin *admin, const struct client_options *options);

/* Closes the client, if there is one; the loop stays. */
void admin_disconnect(struct admin *admin);

/* Drops all requests, responses and results. */
void admin_reset(struct admin *admin);

/* Runs the loop for that long. A wait with a limit uses polling.h instead. */
void admin_sleep(struct admin *admin, unsigned ms);

void admin_report(struct admin *admin, const struct admin_error *error);

/* Reports a refusal. */
void admin_refused(struct admin *admin, const char *what, struct text name, int16_t error,
                   struct text message);

/* ---- requests ---------------------------------------------------------------------------------*/

/* Begins a call; `node` as in struct client_call, `oldest` is the lowest version that can express
 * the request. The request is copied; what it points to is not. A request for the cluster's state
 * that the user may not read ends with the broker's refusal, but is not sent (rights.h). */
struct client_call *admin_begin(struct admin *admin, const struct wire_api *api, int16_t oldest,
                                int32_t node, const void *request);

/* Like admin_begin(), for a request about one subject, whose last known node is `node`. */
struct client_call *admin_begin_about(struct admin *admin, const struct wire_api *api,
                                      int16_t oldest, int32_t node, struct client_subject subject,
                                      const void *request);

struct client_call *admin_begin_metadata(struct admin *admin, struct client_metadata wanted);

/* For changes that bypass admin_begin(). Returns false if the connection is read-only
 * (reported). */
bool admin_may_change(struct admin *admin);

/* Waits for all calls that have begun. */
void admin_wait(struct admin *admin);

/* Returns the response, or NULL after reporting a failure. */
void *admin_response(struct admin *admin, const struct client_call *call);

/* admin_wait(), nodes_await(), then admin_response(). */
void *admin_finish(struct admin *admin, struct client_call *call);

/* Like admin_finish(), but reports nothing, and does not wait for an unreachable node. */
void *admin_try(struct admin *admin, const struct client_call *call);

/* admin_begin(), then admin_finish(). */
void *admin_request(struct admin *admin, const struct wire_api *api, int16_t oldest, int32_t node,
                    const void *request);

/* `n` zeroed items of that type, for a request. */
#define admin_items(admin, n, type)                                                                \
    ((struct type *)arena_zalloc_array(&(admin)->arena, (size_t)(n), sizeof(struct type)))

/* Returns an array in the arena with the `n` items and room for one more. The items must have come
 * from this function. */
void *admin_grow(struct admin *admin, void *items, size_t n, size_t size);

/* Copies the text into the arena, with a terminator. */
char *admin_string(struct admin *admin, struct text text);

#endif
