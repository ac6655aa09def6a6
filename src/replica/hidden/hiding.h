/* What a replica wants of its partition's hidden records. */
#ifndef CHRONIK_SRC_REPLICA_HIDDEN_HIDING_H
#define CHRONIK_SRC_REPLICA_HIDDEN_HIDING_H

#include <chronik/meta/hidden.h>
#include <chronik/replica/replicas.h>

enum hiding_move { HIDING_STAYS, HIDING_HIDES, HIDING_SHOWS };

/* Exists while the replica has a log, and that log has hidden records or there is a wish. */
struct hiding {
    struct partition *partition;
    struct store *store;    /* of the log, which a refetch may have freed */
    struct list link;       /* in hidden_logs.all */
    struct list queue_link; /* in hidden_logs.queue or hidden_logs.waiting */

    /* The wishes. Each ends when the metadata has granted it, or with the leader epoch. */
    enum hiding_move move;  /* only of a leader */
    int64_t move_to;        /* the visible start that is wanted */
    int64_t move_ms;        /* the beginning of the grace period, for HIDING_HIDES */
    int64_t release_to;     /* 0: no wish */
    struct stray_hold hold; /* `renewed_ms` is 0: no wish */

    struct {
        uint64_t since_ns; /* 0: no change waits, or the node has no lease */
        uint64_t index;    /* of the metadata at that time */
    } ignored;
    int64_t trimmed_to; /* the end of the last trim that this replica has led; or 0 */

    struct hidden_bytes counted; /* the log's part of its store's sum */
    /* While released segments are on the disk: since when the log has had this local start. */
    int64_t stuck_start;
    uint64_t stuck_ns; /* 0: there are no such segments */
};

/* Returns the partition's hidden records in the metadata. The result is never NULL. */
const struct image_hidden *hiding_metadata(const struct partition *p);

/* Returns the offset below which the records are deleted or released. */
int64_t hiding_restorable_start(const struct partition *p);

/* Returns the time at which the grace period of step `i` ends, or GRACE_HELD. */
int64_t hiding_step_ends_ms(struct partition *p, const struct image_hidden *hidden, int32_t i);

/* Returns the offset below which the records are deleted, released, or about to be released. */
int64_t hiding_released(const struct hiding *h);

/* Has the wishes proposed, and the released records deleted, at the end of the turn. */
void hiding_wake(struct hiding *h);

#endif
