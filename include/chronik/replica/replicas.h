/* All replicas of this node, kept in step with the metadata.
 *
 * Topics are found by name and by id, a partition by its index in its topic. The table follows
 * every applied change (meta/meta.h): it creates, moves, and deletes replicas accordingly. */
#ifndef CHRONIK_REPLICA_REPLICAS_H
#define CHRONIK_REPLICA_REPLICAS_H

#include <chronik/base/budget.h>
#include <chronik/base/diag.h>
#include <chronik/base/map.h>
#include <chronik/base/metric.h>
#include <chronik/meta/config.h>
#include <chronik/meta/topic_kind.h>
#include <chronik/replica/catch_up.h>
#include <chronik/replica/full_disk.h>
#include <chronik/replica/node_state.h>
#include <chronik/replica/partition.h>
#include <chronik/replica/hidden.h>
#include <chronik/replica/kept_logs.h>
#include <chronik/replica/response_memory.h>
#include <chronik/replica/scan.h>
#include <chronik/replica/strays.h>
#include <chronik/replica/throttle.h>
#include <chronik/replica/topic_metrics.h>
#include <chronik/storage/stores.h>

struct image_topic;
struct meta;

struct topic_replicas {
    struct map_node by_name, by_id;
    struct uuid id;
    char *name;
    enum topic_kind kind;
    bool has_inherited_objects; /* its objects in the bucket began as those of another topic */
    bool has_machine;           /* set by the coordinator that keeps its state in the topic */
    struct topic_config config; /* resolved: topic over broker over default */
    int32_t n_partitions;
    struct partition **partitions; /* NULL where this node holds no replica */
    struct topic_traffic traffic;  /* counted for the metrics */
};

/* A start: first the unassigned logs are discarded, then the replicas are created. */
struct replicas_loading {
    bool is_running, is_discarding;
    struct stores_cursor logs;
    struct topic_cursor cursor;
    struct loop_task task;
    void (*done)(void *arg);
    void *arg;
};

struct replicas {
    struct loop *loop;
    const struct stores *stores; /* NULL until they are open */
    struct diag *diag;
    int32_t node_id;
    struct meta *meta; /* its image may be replaced: get it again in each turn */
    bool started;      /* store and metadata are available */
    struct node_facts facts;
    int32_t silent_node; /* a peer that has just stopped responding, and may soon be replaced */
    uint64_t silent_until_ns; /* when that observation expires */
    /* the directory is not the one that the cluster knew last: its committed records may have been
     * superseded */
    bool returned;
    bool has_lowered_retention; /* of a topic; the broker clears this when it schedules a pass */
    bool had_bucket;         /* according to the directories; the metadata may be older, or new */
    bool rack_aware;         /* replica.selector.class sends consumers to replicas in their rack */
    uint64_t lease_until_ns; /* see replicas_hold_lease(); initially unlimited */
    struct trusted_clock *trusted_clock; /* the time for retention; NULL: the wall clock */
    const struct image_configs *file;    /* settings of file, environment and command line */
    uint64_t seed;
    struct fingerprints refusals; /* refusals.h */
    struct map by_name, by_id;
    struct list partitions; /* all replicas, oldest first */
    struct list scans;      /* of struct replica_scan: those under way */
    struct list pending;    /* replicas that wait for `take_roles`: partition_apply_metadata() */
    /* leaders with records above the high watermark, by `waiting_since_ns` */
    struct list uncommitted;
    struct loop_task take_roles;
    struct replicas_loading loading;
    struct replica_scan configure; /* gives the logs new defaults */
    uint64_t n_partitions, n_leaders;
    struct topic_traffic gone;              /* of topics that were deleted */
    uint64_t replicated_in, replicated_out; /* bytes from leaders, and to followers */
    struct response_memory responses;
    uint64_t memory_bytes; /* chronik.memory.bytes, for budget_bytes() */
    uint64_t feed_bytes;   /* the limit of each feed's queue, and of its reads from disk */
    uint64_t held_bytes;   /* fetched records that wait for room in their logs */
    unsigned n_feeds;
    struct replica_stats stats;
    struct catch_up catch_up;
    struct full_disk full_disk;
    struct log_dirs log_dirs;
    struct throttles throttles;
    struct remote_storage *remote; /* NULL without a bucket and without tiered partitions */

    /* Replication; all of it empty in a cluster of one. */
    const struct fetcher_transport *transport; /* NULL: no other nodes */
    void *transport_arg;
    struct list fetchers;             /* streams to leaders */
    int32_t fetch_max_bytes;          /* replica.fetch.max.bytes */
    int32_t fetch_response_max_bytes; /* replica.fetch.response.max.bytes */
    int32_t fetch_wait_max_ms;        /* replica.fetch.wait.max.ms */
    struct list closed_feeds;         /* whose entries are still being freed */
    struct isr_proposer proposer;
    struct list backlogs; /* of the nodes with trailing followers (trailing.h) */
    struct strays strays;
    struct kept_logs kept_logs;
    struct hidden_logs hidden_logs;
};

void replicas_init(struct replicas *r, struct loop *loop, struct diag *diag, int32_t node_id,
                   const struct image_configs *file);
void replicas_release(struct replicas *r);

/* Call when the stores are open and the metadata is loaded. Removes logs that are not assigned to
 * this node, and follows changes from then on. `done`, unless NULL, is called when all replicas
 * exist: from within this call, or turns later if there are many. */
void replicas_start(struct replicas *r, const struct stores *stores, struct meta *meta,
                    void (*done)(void *arg), void *arg);

/* Applied changes of the metadata; `topic` as it is after the change. */
void replicas_topic_changed(struct replicas *r, const struct image_topic *topic);
void replicas_partition_changed(struct replicas *r, const struct image_topic *topic, int32_t index);
void replicas_topic_deleted(struct replicas *r, const struct uuid *id);
void replicas_config_changed(struct replicas *r); /* of brokers; may affect every topic */
void replicas_topic_config_changed(struct replicas *r, struct text name);

/* Returns true while this node holds a lease: its metadata is recent, and the controller does not
 * give its partitions away as those of a failed node. Without a lease, appends are refused with
 * NOT_LEADER_OR_FOLLOWER, coordinators do not answer, and nothing is deleted. Batches already
 * appended keep waiting until they are committed, another node leads, or they time out. Committed
 * records can still be read, as in Apache Kafka, unless the metadata is outdated. */
static inline bool replicas_hold_lease(const struct replicas *r)
{
    return loop_now_ns(r->loop) < r->lease_until_ns;
}

/* Returns true if the node's present state has that service. */
static inline bool replicas_serve(const struct replicas *r, enum node_service service)
{
    return node_state_serves(&r->facts, replicas_hold_lease(r), service);
}

/* Returns true if this node holds a lease, and the metadata's settings have reached all logs. */
bool replicas_may_delete(const struct replicas *r);

/* Call when a log turns out to be damaged. Its replica gives up leadership and fetches the log
 * again, as soon as there are other replicas. */
void replicas_log_damaged(struct replicas *r, const struct log *log);

/* Call when a store has gone offline. */
void replicas_fail(struct replicas *r, const struct store *store);

/* This broker in the metadata; NULL: it is not registered yet. */
const struct image_broker *replicas_self(const struct replicas *r);

/* By name, and by id; NULL: the metadata has no such topic. */
struct topic_replicas *replicas_topic(const struct replicas *r, struct text name);
struct topic_replicas *replicas_topic_by_id(const struct replicas *r, const struct uuid *id);

/* The replica, or NULL when this node has none. */
static inline struct partition *topic_partition(const struct topic_replicas *topic, int32_t index)
{
    return index >= 0 && index < topic->n_partitions ? topic->partitions[index] : NULL;
}

/* Returns true if offsets may be missing between the log's batches (rule 13). */
static inline bool partition_may_have_holes(const struct partition *p)
{
    return p->topic->config.log.compact || p->was_mirrored;
}

/* Find a local replica by topic id and index, or by its log; NULL if there is none. */
struct partition *replicas_partition(const struct replicas *r, const struct uuid *topic_id,
                                     int32_t index);
struct partition *replicas_partition_of(const struct replicas *r, const struct log *log);

/* Visits every replica of this node in this turn; scan.h does it in several. */
void replicas_each(const struct replicas *r, void (*visit)(struct partition *p, void *arg),
                   void *arg);

void replicas_metrics(struct replicas *r, struct metrics *metrics);

/* Adds a deleted topic's counters to the totals of all topics. */
void replicas_forget_topic(struct replicas *r, const struct topic_replicas *topic);

#endif
