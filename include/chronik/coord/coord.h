/* The coordinators of this node: which internal topics there are, which of their partitions this
 * node leads, and the state machine that lives in each of them.
 *
 * A key (a group id, a transactional id) belongs to one partition of its topic; the leader of
 * that partition coordinates it. When this node becomes the leader, the partition is read from its
 * start and the state is built from it, some records each turn so that the broker serves others
 * meanwhile; then timers start and requests are served. When it loses the leadership, waiting
 * requests are answered with NOT_COORDINATOR and the state is freed.
 *
 * A new kind of coordinator is a row in coord_machines (src/coord/machines.c). */
#ifndef CHRONIK_COORD_COORD_H
#define CHRONIK_COORD_COORD_H

#include <chronik/coord/calls.h>
#include <chronik/coord/lag_times.h>
#include <chronik/coord/log.h>
#include <chronik/coord/producer_ids.h>
#include <chronik/coord/registry.h>
#include <chronik/coord/share_state.h>
#include <chronik/io/timer.h>
#include <chronik/meta/meta.h>
#include <chronik/replica/replicas.h>

struct coord;
struct coord_shard;

enum coord_kind { COORD_GROUPS, COORD_TRANSACTIONS, COORD_SHARE, COORD_REGISTRY, COORD_KINDS };

/* A call between nodes (calls.h), and the function that answers it. */
struct coord_route {
    const struct wire_api *api;
    void (*answer)(struct coord *coord, struct coord_asked *request);
};

/* What runs on the partitions of a coordinator's topic. */
struct coord_machine {
    const char *label; /* in metrics */
    const struct topic_spec *topic;
    bool compresses;                 /* with offsets.topic.compression.codec */
    bool starts_asleep;              /* its topic is an ordinary one until coord_wake() */
    size_t load_unit_bytes;          /* a load counts so many bytes as another record; 0: none */
    const struct coord_route *calls; /* that it receives or sends; the last has no `api` */

    void *(*state_new)(struct coord_log *log);
    /* Answers waiting requests with NOT_COORDINATOR, and frees. */
    void (*state_free)(void *state);
    /* Returns true if this release can read the record; if not, the log is not loaded. NULL:
     * unknown records are skipped. */
    bool (*knows)(const struct coord_record *record);
    /* Returns why a client may not produce the records, or NULL if it may. Without this function
     * clients may not write, and the topic is internal. */
    const char *(*refusal)(const void *state, const struct coord_batch *batch);
    coord_parser *parse; /* optional */
    /* Total, deterministic, no I/O. */
    void (*apply)(void *state, const struct coord_record *record);
    /* All of the log is applied: timers start here. Called again after a mirror has appended. */
    void (*loaded)(void *state);
    void (*topics_changed)(void *state); /* some were made or have grown; optional */
    void (*topic_deleted)(void *state, const struct image_topic *topic); /* optional */
    /* Equal for the same log, whether it was compacted or not. */
    uint64_t (*hash)(const void *state);
};

extern const struct coord_machine coord_machines[COORD_KINDS];

/* Returns the call with that key, of any machine, or NULL. */
const struct coord_route *coord_route_of(int16_t key);

/* One topic's shards. */
struct coord_topic {
    struct coord *coord;
    const struct coord_machine *machine;
    struct coord_shard **shards; /* by partition; NULL: no replica here */
    int32_t n_shards;
    bool is_asleep;
    struct meta_request *creating; /* NULL: no creation is under way */
    struct diag_limit warn_limit;  /* of failed creations */
    struct list wants;             /* struct coord_want */
};

struct coord {
    struct loop *loop;
    struct diag *diag;
    struct replicas *replicas;
    struct meta *meta; /* NULL until coord_start() */
    const struct image_configs *file;
    struct accounts accounts; /* of this node, those of other layers too */
    struct coord_work work;
    struct lag_times lag_times;
    struct fetch_run *fetch_runs; /* FETCH_RUNS of them; NULL unless the coordinators run */
    uint64_t stall_ns;            /* chronik.group.stall.ms */
    struct producer_ids producer_ids;
    struct coord_calls calls;
    struct share_persister persister;
    struct share_manager *shares; /* the share partitions that this node leads */
    struct registry_authorizer registry_authorizer;
    struct empty_registry *empty_registry; /* private: NULL until it is needed */
    struct coord_topic topics[COORD_KINDS];
    size_t n_partitions; /* private: of the cluster when machines were last told; 0: unknown */
    struct list registry_queries;               /* private: those under way */
    struct list pieces;                         /* private: of logs, read for shards that load */
    struct loop_task load;                      /* private: applies them */
    uint64_t loads_total, loaded_records_total; /* for the metrics */
};

/* `memory_bytes`: chronik.memory.bytes. */
void coord_init(struct coord *coord, struct loop *loop, struct diag *diag,
                struct replicas *replicas, const struct image_configs *file, uint64_t memory_bytes);

/* Stops serving: waiting requests get NOT_COORDINATOR, everything is freed, and later requests are
 * refused. */
void coord_stop(struct coord *coord);

/* Loads the shards that this node leads; the replicas have been started. */
void coord_start(struct coord *coord, struct meta *meta);

/* Lets a machine that starts asleep follow its topic, from now or from coord_start() on. */
void coord_wake(struct coord *coord, enum coord_kind kind);

/* Wakes the registry if any node has its listener: the leader has to check other writers. */
void coord_follow_listeners(struct coord *coord);

/* A topic was made or has more partitions; one is deleted. */
void coord_topic_changed(struct coord *coord, const struct image_topic *topic);
void coord_topic_deleted(struct coord *coord, const struct image_topic *topic);

/* Returns the parser of the machine that lives in the partition, or NULL. */
coord_parser *coord_parser_of(const struct coord *coord, const struct partition *p);

/* Returns the parser's result for each record of a valid batch; NULL if that inflates to more than
 * `max_bytes`. For jobs. */
const void **coord_parse_batch(coord_parser *parse, const struct batch *batch, size_t max_bytes,
                               struct arena *arena);

/* The slow path of coord_produce(). */
enum produce_outcome coord_produce_to_machine(struct coord *coord, struct partition *p,
                                              struct produce *produce, const void **parsed);

/* As partition_produce(). If a machine lives in the partition, it has to accept every record
 * (INVALID_RECORD), and applies them; while it loads, the error is retriable. `parsed` is the
 * result of coord_parse_batch(), or NULL. */
static inline enum produce_outcome coord_produce(struct coord *coord, struct partition *p,
                                                 struct produce *produce, const void **parsed)
{
    return p->topic->has_machine ? coord_produce_to_machine(coord, p, produce, parsed)
                                 : partition_produce(p, produce);
}

/* ---- finding a coordinator --------------------------------------------------------------------*/

/* The partition of a key among `n`: Kafka's, abs(hash) mod n with Java's hash over UTF-16. */
int32_t coord_partition_of(struct text key, int32_t n);

/* The node that coordinates the key, or -1: none does at the moment, or the topic is missing. */
int32_t coord_leader_of(const struct coord *coord, enum coord_kind kind, struct text key);

/* Where the state of a key lies. False: the topic is missing. */
struct txn_place;
bool coord_place_of(const struct coord *coord, enum coord_kind kind, struct text key,
                    struct txn_place *ret_place);

/* How the topic of that name is to be created; lives in the arena. False: no coordinator has such a
 * topic. */
bool coord_creation(const struct coord *coord, struct text name, struct arena *arena,
                    struct meta_create_topics_request_topic *ret_topic);

/* A request that waits for an internal topic to be created. */
struct coord_want {
    struct list link;
    void (*done)(struct coord_want *want); /* created, or failed: check again */
};

/* Returns true if the topic exists. Otherwise starts to create it, and `done` follows within
 * seconds. */
bool coord_topic_want(struct coord *coord, enum coord_kind kind, struct coord_want *want);

/* The state that serves the key here. Else NULL and NOT_COORDINATOR or
 * COORDINATOR_LOAD_IN_PROGRESS. Not to be kept: it may be gone in the next turn. */
void *coord_state(const struct coord *coord, enum coord_kind kind, struct text key,
                  enum kafka_error *ret_error);

/* The state of a partition by its number: KAFKA_NONE and the state; else as above. */
void *coord_state_at(const struct coord *coord, enum coord_kind kind, int32_t partition,
                     enum kafka_error *ret_error);

/* Returns the partition of that number if its load here has failed or takes long, else NULL. */
const struct partition *coord_stalled_partition(const struct coord *coord, enum coord_kind kind,
                                                int32_t partition);

/* Returns true if this node's lease is valid, so that no other node can have taken over its shards.
 * Reads need that, or committed offsets could seem to go back; a write finds out by itself. */
bool coord_is_sure(const struct coord *coord);

/* As coord_state(), for reads and refusals: NOT_COORDINATOR unless coord_is_sure(). */
void *coord_state_if_sure(const struct coord *coord, enum coord_kind kind, struct text key,
                          enum kafka_error *ret_error);

void coord_metrics(struct coord *coord, struct metrics *metrics);

/* Returns the holders of the schema registry's memory, with its size and its limit. They are empty
 * unless this node leads the registry. */
const struct holders *coord_schema_holders(const struct coord *coord, uint64_t *ret_bytes,
                                           uint64_t *ret_max);

#endif
