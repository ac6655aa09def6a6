/* Requests to the brokers of a Kafka cluster, and their answers: what the tools and the mirrors
 * are built on.
 *
 *     struct metadata_request request = metadata_request_default;
 *     struct client_call call = { .api = &wire_metadata, .request = &request, .arena = &arena,
 *                                 .node = CLIENT_ANY };
 *     client_begin(client, &call);                any number of them at once
 *     client_wait(client);                        or `done` says that it has ended
 *     if (call.error == 0) {
 *         struct metadata_response *answer = call.response; …
 *
 * The client connects when it has to, learns the versions of each broker, and the nodes of the
 * cluster. A broker that cannot be reached is skipped where another one will do. Requests that only
 * read are sent again after a connection has broken; a change is sent once. Transient errors
 * (no controller yet, a coordinator that loads) are retried, others are the caller's. A call with a
 * subject finds its coordinator or leader, and follows that role to another node.
 *
 * Everything runs on the loop that the client was made with. */
#ifndef CHRONIK_CLIENT_CLIENT_H
#define CHRONIK_CLIENT_CLIENT_H

#include <chronik/base/arena.h>
#include <chronik/io/loop.h>
#include <chronik/io/timer.h>
#include <chronik/io/tls.h>
#include <chronik/sasl/mechanism.h>
#include <chronik/wire/schema.h>

struct client;

/* How a broker identifies the client: by SASL credentials, and by an address. */
struct client_login {
    struct text user, password; /* user null: it does not log in */
    enum sasl_mechanism mechanism;
    bool is_token;             /* the user is a delegation token */
    struct kerberos *kerberos; /* GSSAPI only; it fails with -ENOKEY, or -ENOLINK without a KDC */
    struct oauth *oauth;       /* OAUTHBEARER only; it fails with -ENOKEY or -EREMOTEIO */

    /* If not NULL, each connection begins with a PROXY header that names this address. */
    const struct net_address *origin;
};

struct client_node;

/* For a client inside a broker, which runs for long and does not trust the cluster. */
struct client_guard {
    const char
        *cluster_id; /* each connection checks it first, and ends with -EXDEV; NULL: no guard */
    bool (*allows)(void *arg, const struct net_address *address); /* else -EPERM */
    /* A call was answered, with `error` 0, or a connection that had calls has failed. */
    void (*on_contact)(void *arg, const struct client_node *node, int error);
    void *arg;
};

enum client_stall {
    CLIENT_STALL_SLOW,
    CLIENT_STALL_UNREACHABLE, /* an address fails meanwhile */
    /* A bootstrap server answers, but an address that it advertises fails, and no such address has
     * worked. This stall is reported once and without delay, as a whole sentence. */
    CLIENT_STALL_MISDIRECTED,
};

struct client_options {
    struct text bootstrap;     /* where to begin: "host:port,…"; 9092 where no port is given */
    const char *name;          /* of the program, as brokers log it: letters, digits, '-' and '.' */
    unsigned timeout_ms;       /* of a call; extended while its transfer makes progress */
    struct tls *tls;           /* NULL: plaintext. Owned by the caller */
    struct client_login login; /* by reference: stays as long as the client */

    /* Called repeatedly while the client has been waiting for more than a second, with what it
     * waits for: "node 1 at one:9092 (connecting)". May be NULL. */
    void (*on_stall)(void *arg, enum client_stall kind, const char *what);
    void *stall_arg;

    struct client_guard guard;
};

/* 0, or -EINVAL: `bootstrap` names no address, or one that cannot be read. */
int client_new(struct loop *loop, const struct client_options *options, struct client **ret_client);

/* Another client of the same cluster, with its own connections, so that its calls do not queue
 * behind those of this one. */
struct client *client_clone(const struct client *like, unsigned timeout_ms);

/* Ends all connections, and calls that are in flight with -ECANCELED; runs the loop until that is
 * done. */
void client_free(struct client *client);

/* Like client_free(), but returns at once; it may be called from `done`. Calls in flight are
 * dropped without `done`, and neither they nor the options are used again. NULL is fine. */
void client_abort(struct client *client);

/* A bootstrap address, or one from the metadata. */
struct client_node {
    int32_t id; /* -1: unknown yet */
    char *host;
    uint16_t port;
    int error;     /* how the last connection to it ended, -errno; 0: none has failed */
    char *problem; /* a sentence about TLS, Kerberos, OAuth or a wrong port; NULL: none */
    bool is_bootstrap;
    bool has_answered; /* on any connection */
    bool has_accepted; /* the last connection, with its TLS handshake */
};

/* Appends "host:port". */
void client_node_put_address(const struct client_node *node, struct buf *out);

/* Appends the address of a node with an `error`, and the cause. */
void client_node_put_failure(const struct client_node *node, struct buf *out);

/* The known addresses, bootstrap addresses first. They are valid as long as the client; beyond
 * 1,024, unused ones are overwritten. */
const struct client_node *client_node_at(const struct client *client, size_t i); /* NULL: no more */

/* Returns the cause and the remedy for a call that has ended with -ENOKEY. */
const char *client_login_problem(const struct client *client);

/* Adds a node that Metadata leaves out, such as a fenced one. Returns false if another node has
 * that address. */
bool client_add_node(struct client *client, int32_t id, struct text host, int32_t port);

/* Targets of a call, other than a node id. */
enum {
    CLIENT_ANY = -1,
    CLIENT_CONTROLLER =
        -2, /* a change: any broker, which forwards it; after NOT_CONTROLLER, the controller */
};

enum client_subject_kind { CLIENT_NO_SUBJECT, CLIENT_GROUP, CLIENT_TRANSACTION, CLIENT_PARTITION };

/* The only thing that a request is about. The call goes to the subject's coordinator or leader:
 *
 * - The call's `node` is the last known one, which the client updates. If it is negative, the
 *   client looks it up first, and waits for a coordinator that is not available yet.
 * - After NOT_COORDINATOR or NOT_LEADER_OR_FOLLOWER, the client looks the node up again, and
 *   repeats the request until the timeout. So the request must be safe to repeat, unlike Produce.
 *   A node that keeps answering NOT_COORDINATOR gets the request for only a second.
 * - If the node cannot be reached, the call moves on only if the role has moved already. While the
 *   node is silent, the client keeps looking the role up.
 *
 * If a lookup names no node, the call ends with its last result, or else with -ENXIO. */
struct client_subject {
    enum client_subject_kind kind;
    struct text name; /* the group id, the transactional id, or the topic */
    int32_t partition;
};

static inline struct client_subject client_group(struct text id)
{
    return (struct client_subject){ .kind = CLIENT_GROUP, .name = id };
}

static inline struct client_subject client_transaction(struct text id)
{
    return (struct client_subject){ .kind = CLIENT_TRANSACTION, .name = id };
}

struct client_call {
    const struct wire_api *api;    /* NULL: the call only looks up the node of its subject */
    const void *request;           /* struct <api>_request; stays until the call has ended */
    int16_t min_version;           /* the oldest version that can express the request */
    int16_t max_version;           /* the newest one that is filled in; 0: all are */
    int32_t node;                  /* an id, or one of the above */
    struct client_subject subject; /* may be zero; stays until the call has ended */
    struct arena *arena;           /* gets the response; its budget bounds it */
    void (*done)(struct client_call *call); /* may be NULL; never called by client_begin() */
    void *owner;                            /* for `done` */
    /* After a failure the caller looks for the right node, and repeats the call. The call then ends
     * with -ETIMEDOUT as soon as a call for any broker would leave the node. */
    bool is_rerouted;

    int error;        /* 0, or -errno: client_error_text() */
    bool is_in_doubt; /* the call failed after it was sent, so it may have taken effect */
    void *response;   /* struct <api>_response, without the errors that have been waited for */
    int16_t version;  /* of the response */
    int32_t from;     /* the node that responded; -1: unknown */
    uint64_t connection_id; /* on which it did; the client counts its connections from 1 */
    int16_t
        refusal; /* enum kafka_error: why the subject has no node, or its node denies the role */
    bool is_redirected; /* a node has denied the role that the call needs */

    /* The client's own. */
    struct client *client;
    struct connection *connection; /* NULL while the call backs off, or waits for metadata */
    struct list link, client_link;
    struct timer timer; /* the end of its time, or of a pause */
    uint64_t began_ns, deadline_ns;
    uint64_t request_end; /* bytes sent on the connection, up to the end of the request */
    int32_t correlation_id;
    int pending_error;   /* an immediate failure, reported from the loop */
    int lost_error;      /* why the subject's last known node was not reached */
    size_t at;           /* index of the node that was tried last */
    unsigned n_tried;    /* nodes tried so far */
    unsigned silent_try; /* `n_tried` when a silent node was last left */
    unsigned n_denials;  /* times that `node` has answered NOT_COORDINATOR */
    bool is_sent, is_resent, has_looked_up, is_single_try;
    bool is_pausing; /* before a retry; `response` has the transient error */
};

/* Begins the call; a struct may be used again once its call has ended. */
void client_begin(struct client *client, struct client_call *call);

/* What a Metadata request asks for besides the brokers. */
struct client_metadata {
    const char *const *names; /* of topics */
    size_t n_names;
    bool of_all_topics;
    bool may_create;  /* as allow_auto_topic_creation */
    bool with_rights; /* the operations that the user may perform on each topic */
    int16_t min_version;
};

enum { CLIENT_METADATA_CLUSTER_ID = 2, CLIENT_METADATA_RIGHTS = 8 }; /* the first versions */

/* Returns a Metadata call for any broker. The arena gets the request, with copies of the names, and
 * is the call's arena. */
struct client_call client_metadata_call(struct arena *arena, struct client_metadata wanted);

/* Makes the next call for any broker begin at the address after the one that ended this call. */
void client_pass_over(const struct client_call *call);

/* Makes the next call for any broker begin at the address that ended this call. */
void client_prefer(const struct client_call *call);

/* Gives a call without a subject that has just begun another timeout than the client's. A longer
 * one extends only the wait for the response, and not that for a connection. */
void client_set_timeout(struct client_call *call, uint64_t timeout_ns);

/* Runs the loop until no call is in flight: for programs that do one thing after the other. */
void client_wait(struct client *client);

/* Describes the error of a call: "connection refused". */
const char *client_error_text(int error);

/* Returns the `problem` of the node with that id if its last connection has ended with `error`, or
 * else NULL. The text is valid until the loop runs. */
const char *client_node_problem(const struct client *client, int32_t id, int error);

/* Like client_error_text(), but if the call's node could not be reached, names its problem and its
 * address. The text is valid until the loop runs. */
const char *client_call_error_text(const struct client_call *call);

/* Describes the last call that has failed: "node 1: timed out". Returns NULL if no call has failed.
 * The text is valid until the loop runs. */
const char *client_last_failure(const struct client *client);

/* Returns true if a retry cannot help: the login, the protocol or a long name was refused. */
bool client_error_is_final(int error);

#endif
