/* The context of all request handlers, and the helpers that several of them share.
 *
 * Requests enter through api_handle(). Until the broker has its metadata and its logs, requests
 * that need them wait; ApiVersions does not. */
#ifndef CHRONIK_API_API_H
#define CHRONIK_API_API_H

#include <chronik/api/audit.h>
#include <chronik/api/auth.h>
#include <chronik/api/connections.h>
#include <chronik/api/login.h>
#include <chronik/api/table.h>
#include <chronik/api/telemetry.h>
#include <chronik/api/tokens.h>
#include <chronik/api/turns.h>
#include <chronik/api/watch.h>
#include <chronik/base/diag.h>
#include <chronik/base/metric.h>
#include <chronik/meta/meta.h>
#include <chronik/replica/fetch.h>
#include <chronik/wire/compress.h>

enum { API_VERSIONS_MAX = 32 }; /* above every version */

struct coord;

/* A broker that this node has seen serving. */
struct api_broker {
    int32_t id;
    bool serves;
    uint64_t left_ns; /* loop time at which it stopped serving; 0: not seen to stop */
};

/* The number of responses of one API with one error code. */
struct api_errors {
    int16_t key, error;
    uint64_t n;
};

/* Produce requests that wait for a network thread to validate their batches. */
struct validation_queue {
    struct list requests; /* FIFO */
    size_t bytes;         /* of their frames */
    unsigned n_jobs;      /* that are running */
    bool has_partial_job; /* a running job is less than full */
    struct loop_task submit;
};

void validation_queue_init(struct validation_queue *queue);
void validation_queue_release(struct validation_queue *queue);

struct api {
    struct loop *loop;
    struct diag *diag;
    int32_t node_id;
    struct meta *meta;
    struct replicas *replicas;
    struct coord *coord;
    struct mirrors *mirrors;          /* NULL until the replicas start, and once the server stops */
    const struct image_configs *file; /* settings from file, environment and arguments */
    uint8_t start_levels[DIAG_MODULE_COUNT]; /* log levels at startup */

    int64_t copied_at; /* 0 unless the cluster is a copy (meta/site.h) */
    struct session_cache sessions;
    uint64_t fetch_bytes_max; /* configured size limit of a Fetch response */
    struct connections connections;
    struct reroute reroute;
    void (*describe_health)(struct request *request); /* set by the broker; finishes the request */
    struct logins logins;
    struct tokens tokens;
    struct authorizer authorizer;
    struct telemetry telemetry;
    struct turn_watch watch;
    bool ready;
    struct list early;   /* struct request: waiting for readiness */
    struct list waiting; /* struct request: waiting for a turn's budget */
    struct loop_task begin_waiting;
    struct list later; /* struct loop_task: continuations of long requests (turns.h) */
    struct loop_task go_on;
    struct validation_queue validation;
    struct list no_room;      /* Produce requests waiting for room in the logs, FIFO */
    struct list yields;       /* Produce requests with large batches, yielding to small ones */
    struct loop_task resume;  /* of those two lists, after a change of leaders */
    struct timer ready_timer; /* times out the requests that wait for readiness */
    struct schema_verdict *verdicts; /* of the registry, cached; NULL until needed */
    struct codec_scratch scratch;    /* for decompressing batches on the loop */
    struct diag_limit clock_limit;   /* rate limit for logging rejected timestamps */
    struct diag_limit group_limit;   /* and for logging requests of disabled group protocols */
    struct diag_limit policy_limit;  /* and for logging automatic creations that a policy refuses */
    struct api_broker *brokers;
    size_t n_brokers, brokers_cap;
    struct metric_histogram latency[WIRE_KEY_SLOTS]; /* of answered requests, by API key */
    struct metric_recent recent[WIRE_KEY_SLOTS];
    uint64_t requests[WIRE_KEY_SLOTS][API_VERSIONS_MAX];
    struct api_errors *errors;
    size_t n_errors, errors_cap;
    struct audit_writer audit;
};

/* `memory_bytes` is chronik.memory.bytes, for budget_bytes(). */
void api_init(struct api *api, struct loop *loop, struct diag *diag,
              const struct image_configs *file, uint64_t memory_bytes);
void api_release(struct api *api);

/* Starts the waiting requests, once the broker is ready. `meta`, `store` and `replicas` must be
 * set. */
void api_start(struct api *api);

/* Resumes Produce requests that waited for room in the store. */
void produce_resume_waiting(struct api *api);

/* Lets those requests learn of a new leader, since a slow disk may not make room for seconds. */
void produce_leader_changed(struct api *api);

/* Hands a request to its handler, now or when the broker is ready. */
void api_handle(struct request *request);

/* Counts a response that carried an error code. */
void api_count_error(struct api *api, int16_t key, enum kafka_error error);

void api_metrics(struct api *api, struct metrics *metrics);

/* ---- shared by handlers -----------------------------------------------------------------------*/

/* Returns this broker's effective settings: dynamic ones on top of static ones. */
struct config_layers api_config(const struct api *api);

/* Returns true if this cluster is a copy, and the broker's addresses are the original's. */
bool api_hides_broker(const struct api *api, const struct image_broker *broker);

/* Returns the broker's endpoint for that listener, or NULL if it has none or is hidden. */
const struct image_endpoint *api_endpoint(const struct api *api, const struct image_broker *broker,
                                          const char *listener);

/* A broker's endpoint as responses carry it when they name a new leader (KIP-951), in the request's
 * arena. api_find_node() returns false if the broker is unknown or lacks the client's listener. */
struct api_node {
    struct text host, rack;
    int32_t port;
};
bool api_find_node(struct request *request, int32_t id, struct api_node *ret_node);

/* Call when a broker has changed in the metadata. Returns true if it has just stopped serving. */
bool api_broker_changed(struct api *api, const struct image_broker *broker);

/* Returns true if responses list this broker. A broker that has left stays listed for ten seconds,
 * about as long as Apache Kafka takes to notice. Its partitions get new leaders at once; but a
 * client that waits for a coordinator which is no longer listed may wait forever (librdkafka's bug
 * 5511). */
bool api_is_listed(const struct api *api, const struct image_broker *broker);

/* Returns the node to which the client should send controller requests: the controller if it serves
 * the client's listener. Else, as during an election, a broker that does, and forwards them. */
int32_t api_controller(const struct request *request);

/* Looks up a topic by id, or by name if the id is zero. Returns NULL if it is unknown, and sets
 * `*ret_error` to UNKNOWN_TOPIC_ID or UNKNOWN_TOPIC_OR_PARTITION. */
const struct image_topic *api_topic(const struct api *api, const struct uuid *id, struct text name,
                                    enum kafka_error *ret_error);

/* Returns the local replica, or NULL with UNKNOWN_TOPIC_OR_PARTITION or NOT_LEADER_OR_FOLLOWER in
 * `*ret_error`. */
struct partition *api_partition(const struct topic_replicas *topic, int32_t index,
                                enum kafka_error *ret_error);

/* Node ids of a partition's replicas, in-sync replicas and offline replicas. */
struct api_replicas {
    int32_t *replicas, *isr, *offline;
    int32_t n_replicas, n_isr, n_offline;
};

/* Fills the sets with copies in the request's arena. */
void api_replicas(struct request *request, const struct image_partition *partition,
                  struct api_replicas *ret_sets);

/* Returns KAFKA_NONE if the client may perform the operation, else the authorization error for that
 * resource type. See authorize.h. */
static inline enum kafka_error authorize(struct request *request, enum acl_type type,
                                         struct text name, enum acl_operation operation)
{
    return request->api->authorizer.is_on ? authorize_audited(request, type, name, operation)
                                          : KAFKA_NONE;
}

static inline enum kafka_error authorize_cluster(struct request *request,
                                                 enum acl_operation operation)
{
    return authorize(request, ACL_CLUSTER, text_of(ACL_CLUSTER_NAME), operation);
}

/* Like authorize(), but a denial is not logged. */
static inline bool permits(struct request *request, enum acl_type type, struct text name,
                           enum acl_operation operation)
{
    return !request->api->authorizer.is_on || authorize_quietly(request, type, name, operation);
}

static inline bool permits_cluster(struct request *request, enum acl_operation operation)
{
    return permits(request, ACL_CLUSTER, text_of(ACL_CLUSTER_NAME), operation);
}

/* Marks duplicate names in a request, which Kafka either rejects or answers once. */
enum api_repeat {
    API_ONCE,
    API_FIRST, /* first of several occurrences */
    API_AGAIN, /* a later occurrence */
};

/* Returns an enum api_repeat for each of `n` names, in the request's arena. */
const uint8_t *api_repeats(struct request *request, const struct text *names, size_t n);

/* Like api_repeats(), for partitions. */
struct api_topic_partition {
    struct text topic;
    int32_t partition;
};
const uint8_t *api_partition_repeats(struct request *request,
                                     const struct api_topic_partition *places, size_t n);

/* Returns true if any number occurs more than once. */
bool api_number_repeats(struct request *request, const int32_t *numbers, size_t n);

/* A request with more than API_BATCH_MAX items is rejected as a whole, with POLICY_VIOLATION and
 * API_BATCH_MESSAGE, as in Apache Kafka. `n` counts the items of the current part of the
 * request. */
enum { API_BATCH_MAX = META_BATCH_MAX };
bool api_exceeds_batch_limit(struct request *request, int64_t n);
#define API_BATCH_MESSAGE                                                                          \
    "Too much for one request: it may concern 10000 topics, partitions or settings in all."

/* Returns true if the reply has reached its memory limit: a short request must not produce an
 * unbounded reply. The remaining items get POLICY_VIOLATION and API_REPLY_MESSAGE. */
bool api_reply_is_full(const struct request *request);
#define API_REPLY_MESSAGE "Too much for one answer: ask for fewer at a time."

/* Copies an error message into the request's arena, truncating a long one: messages may echo client
 * input, and older versions carry at most 32767 bytes. Null stays null. */
struct text api_message(struct request *request, struct text message);

/* Returns true if `name` is a valid topic name. Otherwise `*ret_message` gives the reason, in the
 * request's arena. */
bool api_topic_name_ok(struct request *request, struct text name, struct text *ret_message);

/* Returns KAFKA_NONE if the name of a broker resource refers to this node, else INVALID_REQUEST
 * with a message: a broker's settings are read and changed at that broker. */
enum kafka_error api_check_node(struct request *request, struct text name,
                                struct text *ret_message);

/* For loop_spend(): the cost of describing one config. */
enum { API_CONFIG_UNITS = 4 };

/* Returns the client's address in Kafka's format: "/127.0.0.1". */
struct text api_client_host(struct request *request);

/* Converts a request's timeout to a deadline in loop time, between 1 ms and one hour from now. */
uint64_t api_deadline(const struct api *api, int32_t timeout_ms);

#endif
