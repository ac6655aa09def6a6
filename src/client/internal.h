/* Internals of src/client: nodes, connections, and their callbacks. */
#ifndef CHRONIK_CLIENT_INTERNAL_H
#define CHRONIK_CLIENT_INTERNAL_H

#include <chronik/client/client.h>
#include <chronik/sasl/scram.h>
#include <chronik/wire/api.h>

struct node {
    struct client_node known;
    struct client *client;
    struct connection *connection; /* NULL: none */
    char *failure; /* for client_call_error_text(); NULL once a connection is ready */
};

struct client {
    struct loop *loop;
    char *name;
    uint64_t timeout_ns;
    struct tls *tls; /* NULL: plain */
    struct client_login login;
    struct client_guard guard;
    struct node **nodes; /* only grows, since calls iterate by index */
    size_t n_nodes, nodes_cap, n_bootstrap;
    size_t preferred;          /* the node that responded last */
    int32_t controller;        /* -1: unknown */
    unsigned n_calls;          /* in flight */
    struct list calls;         /* those */
    unsigned n_holds;          /* by connections, and by a callback that runs */
    bool is_closed;            /* the end of the last hold frees it */
    bool is_waiting;           /* in client_wait() or client_free() */
    bool is_ending;            /* calls end with -ECANCELED */
    struct client_call lookup; /* of the nodes, while `is_looking_up` */
    struct arena lookup_arena; /* of its response */
    struct list waiting;       /* calls that wait for it */
    bool is_looking_up;
    bool is_served; /* a node has answered a request that a starting node would hold */
    uint64_t last_connection_id;
    char *last_failure;
    bool is_misdirected; /* CLIENT_STALL_MISDIRECTED was reported */
    void (*on_stall)(void *arg, enum client_stall kind, const char *what);
    void *stall_arg;
    struct timer stall_timer;
};

/* ---- nodes.c ----------------------------------------------------------------------------------*/

/* Reads the list of addresses; false: it cannot be read. */
bool nodes_parse(struct client *client, struct text bootstrap);

/* Copies the nodes of another client. */
void nodes_copy(struct client *client, const struct client *from);

/* Takes over the nodes of a response; an address that was given gets its id. */
void nodes_learn(struct client *client, const struct metadata_response *response);

/* Returns NULL if there is no such node. `*ret_at` is its index. */
struct node *nodes_find(const struct client *client, int32_t id, size_t *ret_at);

/* Records that a connection has failed with `known.error` before it was ready. */
void nodes_note_failure(struct node *node);
void nodes_free(struct client *client);

/* ---- login.c ----------------------------------------------------------------------------------*/

/* A login in flight; zeroed before the first one. */
struct client_login_state {
    struct scram_client scram; /* its arena has the messages */
    unsigned n_sent;
};

enum client_login_step {
    CLIENT_LOGIN_SEND, /* the message has to be sent */
    CLIENT_LOGIN_DONE,
    CLIENT_LOGIN_FAILED,
};

/* Produce the first SASL message, and each further one from the broker's response. For
 * SCRAM the second takes some 10 ms. */
void client_login_begin(struct client_login_state *login_state, const struct client_login *login,
                        struct loop *loop, struct text *ret_message);
enum client_login_step client_login_continue(struct client_login_state *login_state,
                                             const struct client_login *login, struct bytes answer,
                                             struct text *ret_message);

/* ---- connection.c -----------------------------------------------------------------------------*/

/* Queues a call for the node, connecting if need be. It ends in one of the functions below, never
 * from inside this one. */
void connection_enqueue(struct node *node, struct client_call *call);

/* Ends the connection now; its calls are lost, with that error. */
void connection_drop(struct connection *connection, int error);

/* Returns when a response last brought bytes, or a large request last advanced; 0: never. */
uint64_t connection_progress_ns(const struct connection *connection);

/* The oldest call in the queue; NULL if there is none, or no connection. `*ret_state` describes the
 * connection; if the call was sent, its API's name completes the text. */
const struct client_call *connection_oldest_call(struct connection *connection,
                                                 const char **ret_state);

/* ---- lookup.c ---------------------------------------------------------------------------------*/

struct lookup_result {
    int32_t node;    /* -1: none, for one of these reasons */
    int error;       /* -errno: no broker has responded */
    int16_t refusal; /* enum kafka_error */
};

/* Looks up the node of the call's subject, and continues with client_on_lookup(). */
void lookup_begin(struct client_call *waiting);

/* Frees the call if it is such a lookup. The call is no longer in flight. */
void lookup_discard(struct client_call *call);

/* ---- stall.c ----------------------------------------------------------------------------------*/

/* Starts the timer, whose callback is stall_check(), if calls are in flight. */
void stall_watch(struct client *client);
void stall_check(struct timer *timer);

/* Reports CLIENT_STALL_MISDIRECTED if the node's failure shows that condition. */
void stall_check_direction(const struct node *failed);

/* `what` (with `partition` >= 0 a topic) has been failing since that time, and is being retried.
 * `error` KAFKA_NONE: no broker responded. */
void stall_retrying(struct client *client, uint64_t since_ns, const char *what, int32_t partition,
                    int16_t error);

/* ---- client.c ---------------------------------------------------------------------------------*/

/* Ends one of `n_holds`, which may free the client. */
void client_drop_hold(struct client *client);

/* Called when `call->response` is decoded. */
void client_on_response(struct client_call *call);

/* Called if the connection closes before the response, or cannot serve the call. */
void client_on_disconnect(struct client_call *call, int error);

/* Returns true if another address may serve a call whose node is silent. */
bool client_may_leave(const struct client_call *call);

/* Called when a call with time left has been taken from a silent connection. */
void client_on_silence(struct client_call *call);

/* Called when the lookup of the call's subject has ended. */
void client_on_lookup(struct client_call *call, struct lookup_result result);

/* Ends the call with that error, soon. */
void client_refuse(struct client_call *call, int error);

#endif
