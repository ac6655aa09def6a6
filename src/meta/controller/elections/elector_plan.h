/* The planned state of a partition; private to the elector's files.
 *
 * A plan starts as a copy of the image's state, and is passed to elector_propose() after it has
 * been changed. */
#ifndef CHRONIK_SRC_META_CONTROLLER_ELECTIONS_ELECTOR_PLAN_H
#define CHRONIK_SRC_META_CONTROLLER_ELECTIONS_ELECTOR_PLAN_H

#include "elector.h"

enum { NO_LEADER = -1 };

/* The replicas that a reassignment aims at. */
struct move {
    struct elector_set replicas, adding, removing;
};

/* The reasons for which a replica leaves an ISR. */
enum isr_exit {
    ISR_EXIT_NONE,
    ISR_EXIT_DOWN,       /* its broker is fenced, or has restarted */
    ISR_EXIT_STOPPING,   /* its broker has asked to stop */
    ISR_EXIT_OFFLINE,    /* its broker has reported its directory as offline */
    ISR_EXIT_INCOMPLETE, /* its broker has reported its log as damaged or empty, or has lost it */
    ISR_EXIT_SILENT,     /* it lags, and is not known to have fetched from the current leader */
    ISR_EXIT_LAGGING,    /* it lags, although it has fetched from the current leader */
    ISR_EXIT_IMPAIRED,   /* its broker is set aside */
    ISR_EXIT_MOVED,      /* it is no replica any more */
    ISR_EXIT_UNCLEAN,    /* like MOVED, but only an unclean election can replace it */
    ISR_EXIT_COUNT,
};

struct plan {
    const struct image_topic *topic;
    int32_t partition;
    const struct image_partition *now;
    const struct elector_directories *event; /* NULL unless the event changes directories */
    struct elector_set isr, elr;             /* only plan_remove() takes a member out of `isr` */
    uint8_t exits[IMAGE_REPLICAS_MAX];       /* enum isr_exit, for each member of `now->isr` */
    struct move *move;                       /* NULL if the replicas do not change */
    struct uuid *directories;                /* of the replicas; NULL if they do not change */
    int32_t leader;
    int8_t recovery;
    int8_t own_move;       /* 1 if the controller started the move, 0 if an operator did */
    int32_t n_void_epochs; /* see elector_set_isr() */
    int32_t min_isr;       /* as configured */
    bool unclean_allowed;
    bool ends_timed_out;       /* the election waits for no further report */
    bool waits;                /* the election waits for reports */
    bool bump_leader_epoch;    /* raise the leader epoch in any case */
    bool bump_partition_epoch; /* raise the partition epoch in any case */
};

/* Returns a plan that changes nothing. */
struct plan plan_for(const struct elector *e, const struct image_topic *topic, int32_t partition);

/* Returns how many of `n` replicas must be in sync to acknowledge writes, as the leader computes it
 * (isr.c). */
unsigned plan_need(const struct elector *e, const struct plan *plan, unsigned n, unsigned n_adding);

/* Returns true if the planned ISR is large enough to acknowledge writes. */
bool plan_has_enough(const struct elector *e, const struct plan *plan);

/* Returns true if the broker serves, as far as the elector knows. */
bool elector_serves(const struct elector *e, int32_t id);

/* Returns true if the broker serves, and its replica's directory is online. */
bool plan_serves(const struct elector *e, const struct plan *plan, int32_t id);

/* Returns the fate of the directory of the replica that the event is about. For an unassigned
 * replica that is the worst fate of any of the broker's directories. */
enum directory_fate plan_fate(const struct plan *plan);

/* At a registration: pins a replica to the broker's only directory, now that there may be others,
 * or unassigns it if its directory is lost. */
void plan_register_directory(const struct elector *e, struct plan *plan);

/* Returns true if plan_register_directory() may change a plan. */
bool elector_reassigns_directories(const struct elector_directories *directories);

/* Returns true if the replica has to stay in the ISR despite the reason, because it may still serve
 * as the former leader (rule 12). */
bool plan_must_keep(const struct elector *e, const struct plan *plan, int32_t id,
                    enum isr_exit reason);

/* Takes a replica out of the ISR, and out of the ELR unless the reason leaves it complete. Returns
 * false and changes nothing if plan_must_keep() is true, which is possible only for the reasons
 * SILENT, IMPAIRED and MOVED. */
bool plan_remove(struct elector *e, struct plan *plan, int32_t id, enum isr_exit reason);

/* Makes the complete replicas that were removed eligible, if the ISR is too small to acknowledge
 * anything without them. Otherwise no replica is eligible. */
void plan_update_eligible(const struct elector *e, struct plan *plan);

/* Asserts that each replica that leaves the ISR has a reason that allows it to leave. */
void plan_check_exits(const struct elector *e, const struct plan *plan);

/* Returns the first serving replica in `set` (NULL: of all replicas), in order of preference; a
 * resting one only if there is no other. */
int32_t plan_first_serving(const struct elector *e, const struct plan *plan,
                           const struct elector_set *set);

/* Chooses a leader, unless the current one can stay; elector.h has the order. */
void plan_elect(struct elector *e, struct plan *plan);

/* Drops the eligible replicas whose logs end below the leader's high watermark. */
void plan_drop_outdated(const struct elector *e, struct plan *plan);

/* Returns the least leader epoch that the change must begin, or 0 if the next epoch will do. */
int32_t plan_min_leader_epoch(const struct elector *e, const struct plan *plan);

/* Returns -1 if the new leader's process has run since it was in the ISR. Otherwise the election
 * trusts a disk, and this returns the first leader epoch whose records that disk may lack. */
int32_t plan_disk_last_epoch(const struct elector *e, const struct plan *plan);

/* Finishes the partition's move if that is possible now. */
void plan_finish_move(struct elector *e, struct plan *plan);

/* Adds a change for the plan, if it differs from the image. */
void elector_propose(struct elector *e, const struct plan *plan);

/* ---- sets -------------------------------------------------------------------------------------*/

static inline struct elector_set set_of(const int32_t *ids, unsigned n)
{
    struct elector_set set;
    set.n = n;
    memcpy(set.ids, ids, n * sizeof *ids);
    return set;
}

static inline bool has(const struct elector_set *set, int32_t id)
{
    return image_has(set->ids, set->n, id);
}

static inline void elector_add(struct elector_set *set, int32_t id)
{
    if (!has(set, id) && set->n < IMAGE_REPLICAS_MAX) {
        set->ids[set->n++] = id;
    }
}

static inline void elector_drop(struct elector_set *set, int32_t id)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < set->n; i++) {
        if (set->ids[i] != id) {
            set->ids[kept++] = set->ids[i];
        }
    }
    set->n = kept;
}

static inline bool is_among(const struct elector_brokers *brokers, int32_t id)
{
    return image_has(brokers->ids, (unsigned)brokers->n, id);
}

static inline void elector_put(struct elector_brokers *brokers, int32_t id)
{
    if (!is_among(brokers, id)) {
        brokers->ids = mem_grow(brokers->ids, &brokers->cap, brokers->n + 1, sizeof *brokers->ids);
        brokers->ids[brokers->n++] = id;
    }
}

#endif
