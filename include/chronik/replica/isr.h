/* The in-sync set of a partition, as its leader sees it.
 *
 * The committed set is in the metadata and changes only there (KIP-497): the leader proposes, with
 * the broker epoch in which each member fetched (KIP-903), and until the result is known it counts
 * both the old and the proposed members: the *maximal* set (rule 9 of docs/develop/durability.md).
 *
 *     committed end = the smallest durable end over the maximal set, the leader's own included
 *
 * It does not move while the committed set is smaller than min.insync.replicas (KIP-966). A
 * follower is proposed for the set when it durably has everything that is committed and everything
 * from before this leader; it is proposed for removal when it has not durably caught up for
 * replica.lag.time.max.ms. A follower that is set aside (meta/impairment.h) is proposed only if the
 * set needs it. A slow follower still holds the high watermark back meanwhile (trailing.h). */
#ifndef CHRONIK_REPLICA_ISR_H
#define CHRONIK_REPLICA_ISR_H

#include <chronik/base/list.h>
#include <chronik/base/text.h>
#include <chronik/io/timer.h>
#include <chronik/replica/scan.h>
#include <chronik/replica/trailing.h>

struct partition;
struct image_partition;
struct replicas;

/* What a leader knows of another replica in its epoch. */
struct follower {
    int32_t broker;
    bool in_isr;          /* of the committed set */
    bool eligible;        /* has left the set, but may still be elected (KIP-966) */
    bool proposed;        /* member of the pending proposal */
    int64_t recalled;     /* as reported */
    int64_t broker_epoch; /* of its last fetch; -1: no fetch in this leader epoch */
    int64_t log_start;    /* its durable log start, as reported */
    int64_t end;          /* its end, as reported; -1: unknown */
    int64_t durable_end;
    int64_t rejoin_end;    /* the leader's end when it left the set */
    uint64_t caught_up_ns; /* when its durable end last matched the leader's end */
    int64_t mark_end;      /* the leader's end at `mark_ns` */
    uint64_t mark_ns;      /* becomes `caught_up_ns` once the follower reaches `mark_end` */
    struct trailing trailing;
};

struct isr {
    struct follower *followers; /* every replica but the leader */
    unsigned n_followers;
    int32_t leader_epoch;   /* to which `followers` belongs */
    unsigned n_committed;   /* members, the leader included */
    unsigned n_adding;      /* replicas that are only being added */
    bool proposing;         /* a proposal is pending, or may have been applied */
    bool unknown;           /* a proposal timed out: its members still count */
    int32_t proposed_epoch; /* partition epoch that it was made for */
    /* By this time, a former leader has learned of its successor or has lost its lease. */
    uint64_t former_lease_end_ns;
    struct list link; /* in the proposer's queue while it waits to be sent */
};

/* A part of struct replicas: finds the sets that should change, and sends the proposals. */
struct isr_proposer {
    struct list queue;   /* of struct isr */
    int32_t n_in_flight; /* partitions, of all requests */
    struct loop_task send;
    struct replica_scan join_scan, lag_scan;
    struct timer lag_timer;
    struct timer assumption_timer; /* for the next trailing.assumed_until_ns */
    uint64_t lag_ns;               /* replica.lag.time.max.ms when `lag_scan` began */
};

void isr_proposer_init(struct replicas *r);
void isr_proposer_stop(struct replicas *r);

void isr_init(struct isr *isr);
void isr_release(struct isr *isr);

/* Notes that this replica begins to lead, and that another replica may have led until now. */
void isr_take_over(struct partition *p);

/* Applies a change of the metadata. `new_epoch`: a new leadership, which drops followers'
 * reports. */
void isr_follow(struct partition *p, const struct image_partition *state, bool new_epoch);

/* Return true if the broker is a follower of the partition; if it has fetched in this epoch. */
bool isr_knows(const struct partition *p, int32_t broker);
bool isr_follower_has_fetched(const struct partition *p, int32_t broker);

/* Returns true if the high watermark may wait for the broker: it is in the ISR, is about to join,
 * or trails. */
bool isr_counts(const struct partition *p, int32_t broker);

/* Returns true if the broker's replica is relied on: it is a member, may be one, or is eligible. */
bool isr_relies_on(const struct partition *p, int32_t broker);

/* The committed end as defined above; at most the leader's durable end. */
int64_t isr_committed_end(const struct partition *p);

/* Returns the leader's next high watermark: the committed end, as far as trailing followers allow.
 * The caller has to advance to it. */
int64_t isr_commit(struct partition *p);

/* Returns true if every replica that can win a clean election has exactly this leader's log. A high
 * watermark at the log's end does not show that: a follower may have yet to truncate. */
bool isr_has_converged(const struct partition *p);

/* Asserts that the high watermark may rise to `end` (rules 6 and 9). */
void isr_check_committed(const struct partition *p, int64_t end);

/* Returns the lowest durable log start over the set. It does not move while the set is too small,
 * since deleted records would reappear if an eligible replica became leader. */
int64_t isr_log_start(const struct partition *p);

/* Returns true if the set has enough members for acks=all (rule 5). */
bool isr_is_large_enough(const struct partition *p);

/* Returns true if the high watermark waits for a member that lacks space or descriptors, and which
 * the set cannot spare. A write with acks=all would only hold up its connection. */
bool isr_is_blocked(const struct partition *p);

/* Returns true if the set is too small, although an eligible follower could lead, and enough
 * followers are well to commit without this node. */
bool isr_has_successors(const struct partition *p);

/* Records that a follower's log up to `end` is a prefix of the leader's, and that it fetches from
 * there in that broker epoch. Earlier reports above `end` are dropped. */
void isr_follower_starts(struct partition *p, int32_t broker, int64_t broker_epoch, int64_t end);

/* Records that a follower has to skip to the end of the remote range. The follower may wait for the
 * bucket before it fetches again, so it no longer trails (rule 32). */
void isr_follower_skips(struct partition *p, int32_t broker);

/* A follower's report. */
struct isr_ends {
    int64_t log_start, end, durable_end;
    int64_t recalled; /* see remote_recalled_version() */
};

/* Records a follower's progress since isr_follower_starts(). */
void isr_progress(struct partition *p, int32_t broker, int64_t broker_epoch,
                  const struct isr_ends *ends);

/* Returns the follower that a consumer in that rack should read from (KIP-392): the in-sync one in
 * the same rack that has the offset and is furthest ahead. -1: there is none, or the leader is in
 * that rack. */
int32_t isr_preferred(const struct partition *p, struct text rack, int64_t offset);

/* Proposes the followers that may join by now, and repeats a proposal whose result is unknown. */
void isr_consider(struct partition *p);

/* Call when a broker starts serving, so that its earlier reports may count; or stops, so that a
 * proposal refused because of it can be made without it. */
void isr_broker_changed(struct replicas *replicas);

/* Looks for followers that lag, in all partitions that this node leads: now, and then every half of
 * replica.lag.time.max.ms. */
void isr_check_lag(struct replicas *replicas);

#endif
