/* The status of this node's replicas, for metrics and log messages. Counters are updated on each
 * change.
 *
 * A partition's events are logged once per cluster, by its leader. When a node leaves or joins,
 * thousands of in-sync sets change at once: a few are named, and the others counted. */
#ifndef CHRONIK_REPLICA_REPLICA_STATUS_H
#define CHRONIK_REPLICA_REPLICA_STATUS_H

#include <chronik/base/metric.h>
#include <chronik/io/timer.h>

struct partition;
struct replicas;
struct image_partition;

enum replica_condition {
    REPLICA_UNDER_REPLICATED, /* led here; replicas are missing, not counting those that a move
                                  adds */
    REPLICA_UNDER_MIN_ISR,    /* led here; fewer are in sync than min.insync.replicas */
    REPLICA_AT_MIN_ISR,       /* led here; exactly min.insync.replicas are in sync */
    REPLICA_REASSIGNING,      /* led here; being reassigned */
    REPLICA_OFFLINE,          /* a replica here whose log cannot be used */
    REPLICA_BEHIND,           /* a replica here that is not in sync, and not being added */
    REPLICA_NEEDED,           /* see replica_is_needed() */
    REPLICA_CONDITIONS,
};

/* The status of one replica, from the latest metadata. */
struct replica_status {
    uint8_t conditions; /* a bit for each replica_condition */
    uint8_t n_replicas, n_isr, n_adding;
    bool known;             /* metadata has been applied since this process started */
    bool in_sync, eligible; /* this node's replica */
    bool adding;            /* a reassignment adds this replica */
    bool moves, leads;
    bool failed; /* cleared by the next change of the metadata */
};

/* Partition events, whose log messages are rate-limited. */
enum replica_event {
    REPLICA_ISR_SHRANK,
    REPLICA_ISR_GREW,
    REPLICA_LEADS,
    REPLICA_MOVED,
    REPLICA_UNCLEAN,
    REPLICA_EVENTS
};

/* Of all replicas. */
struct replica_stats {
    uint64_t n[REPLICA_CONDITIONS];
    uint64_t shrinks, expands, failed_updates; /* of in-sync sets, of partitions led here */
    uint64_t unclean, from_eligible;           /* elections that this node has won */
    /* Since `pause` was set. Internal topics count apart, so that the users' topics are named. */
    unsigned logged[REPLICA_EVENTS], logged_internal[REPLICA_EVENTS];
    struct timer pause;
};

void replica_stats_init(struct replicas *r);
void replica_stats_release(struct replicas *r);

/* Applies the partition's metadata. `new_epoch`: the leader epoch has changed. */
void replica_status_update(struct partition *p, const struct image_partition *state,
                           bool new_epoch);

/* Recomputes the conditions, after settings have changed. */
void replica_status_recount(struct partition *p);

/* Call when the replica's directory has failed; when the replica is freed. */
void replica_status_fail(struct partition *p);
void replica_status_end(struct partition *p);

/* Returns true if this replica keeps the node from being ready (catch_up.h). */
bool replica_is_awaited(const struct partition *p);

/* Returns true if the partition would fall below min.insync.replicas without this node. */
bool replica_is_needed(const struct partition *p);

void replica_stats_metrics(struct replicas *r, struct metrics *metrics);

#endif
