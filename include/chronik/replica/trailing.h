/* Back pressure from slow followers that are outside the ISR.
 *
 * A follower *trails* its leader if it would be in the ISR, had its node not been set aside as slow
 * (follower.c decides that). Its *backlog* is the committed records that it lacks. After a failure
 * of another node, the follower has to write its backlog before anything can be committed again.
 *
 * So the high watermark passes a trailing follower only while the backlog of its node, over all
 * partitions of this leader, is below a limit. Otherwise it waits for the follower, as for a member
 * of the ISR. The limit is what the node has written in the last TRAILING_PERIOD_MS. A node that is
 * merely late raises that limit until it delays nothing.
 *
 * A node is *saturated* if it has held commits back for most of an interval, and has not written
 * much more than in the interval before. A backlog would only lengthen its queues, in which the
 * metadata waits too. So its limit is 0 from then on, and the controller returns it to the ISRs
 * (controller_watch.h). The limit is also 0 for a follower that the ISR needs again.
 *
 * Whatever the limit is, a partition may commit half of what the follower writes of its backlog.
 * So no partition starves, and commits go on while a backlog shrinks. */
#ifndef CHRONIK_REPLICA_TRAILING_H
#define CHRONIK_REPLICA_TRAILING_H

#include <stdbool.h>
#include <stdint.h>

struct follower;
struct node_backlog;
struct partition;
struct replicas;

enum {
    TRAILING_PERIOD_MS = 1000,
    TRAILING_INTERVAL_MS = 2000,
    TRAILING_BYTES_MIN = 64 << 10, /* the limit for a node that has had little to write */
};

/* A part of struct follower. It is zero unless the follower trails. */
struct trailing {
    struct node_backlog *node;
    int64_t from;    /* the first offset of this partition's backlog */
    uint64_t bytes;  /* of that backlog */
    uint64_t credit; /* bytes that may be committed whatever the limit is */
    bool is_holding; /* a commit waits for the follower */
    /* A new leader cannot know whether the follower was trailing. It assumes so until this time,
     * unless the follower reaches the start of the epoch by then. 0: the follower is known to. */
    uint64_t assumed_until_ns;
};

/* The follower must be outside the ISR. Its backlog counts from the next commit on. */
void trailing_begin(struct partition *p, struct follower *f);

/* Does nothing unless the follower trails. */
void trailing_end(struct follower *f);

/* Call before a trailing follower's durable end is set to `durable_end`. */
void trailing_progress(struct partition *p, struct follower *f, int64_t durable_end);

/* Returns how far toward `end` the high watermark may advance for a trailing follower. */
int64_t trailing_limit(const struct partition *p, struct follower *f, bool is_spared, int64_t end);

/* Call before the high watermark advances to `end`, which trailing_limit() has allowed. */
void trailing_commit(struct partition *p, struct follower *f, int64_t end);

/* Returns the id of a saturated node that still trails this leader, or -1. */
int32_t trailing_find_saturated(const struct replicas *r);

#endif
