/* Rate limits for copies of partitions: the throttles that operators set (KIP-73), and the pace of
 * the disk governor.
 *
 * Each chunk delays the next chunk by its size divided by the rate. Leaders push records, so they
 * enforce the throttles of their followers too (replica/feed.h). */
#ifndef CHRONIK_REPLICA_THROTTLE_H
#define CHRONIK_REPLICA_THROTTLE_H

#include <chronik/base/list.h>
#include <chronik/io/loop.h>
#include <chronik/io/timer.h>

struct partition;
struct replicas;
struct store;

/* A zeroed throttle has no limit. */
struct throttle {
    uint64_t rate;     /* bytes per second; 0: no limit */
    uint64_t until_ns; /* the next chunk waits until this time */
};

/* 0 and INT64_MAX remove the limit. A higher rate shortens the current wait in proportion, and a
 * lower rate does not extend it. */
void throttle_set_rate(struct throttle *throttle, uint64_t now_ns, int64_t rate);

/* Delays the next chunk by the time that `bytes` take at the rate. */
void throttle_charge(struct throttle *throttle, uint64_t now_ns, uint64_t bytes);

/* Corrects an earlier charge of `estimate` bytes to `bytes`. */
void throttle_correct(struct throttle *throttle, uint64_t estimate, uint64_t bytes);

/* Returns a chunk size of at most `max_bytes` that keeps the traffic even at the rate. */
uint64_t throttle_chunk_bytes(const struct throttle *throttle, uint64_t max_bytes);

/* ---- the throttles of a node ------------------------------------------------------------------*/

/* What a leader enforces for one follower, on both of its streams. */
struct follower_throttles {
    struct list link;
    int32_t id;
    struct throttle received; /* the follower.replication.throttled.rate that it has reported */
    struct throttle moves;    /* chronik.move.bytes.per.second */
};

struct throttles {
    struct throttle sent;     /* leader.replication.throttled.rate */
    struct throttle received; /* follower.replication.throttled.rate */
    struct throttle log_dirs; /* replica.alter.log.dirs.io.max.bytes.per.second */
    int64_t move_rate;        /* chronik.move.bytes.per.second */
    struct list followers;    /* of struct follower_throttles */
    uint64_t version;         /* rises when the settings of a broker or a topic change */
    struct list waiting;      /* the feeds' partitions that wait for a throttle, oldest first */
    struct loop_task grant;   /* lets waiting partitions send */
    struct timer timer;       /* queues `grant` */
};

void throttles_init(struct replicas *r);
void throttles_release(struct replicas *r);

/* Call at the start, and when the settings of a broker or a topic have changed. */
void throttles_configure(struct replicas *r);

/* The result is valid until throttles_release(). */
struct follower_throttles *throttles_of_follower(struct replicas *r, int32_t id);

enum throttle_side { THROTTLE_LEADER, THROTTLE_FOLLOWER };

/* Returns true if {leader,follower}.replication.throttled.replicas names the broker's replica. */
bool throttle_lists(const struct partition *p, enum throttle_side side, int32_t broker);

/* Returns true if this node has a follower throttle, and its replica is listed for it. */
bool throttle_limits_follower(const struct partition *p);

/* ---- the pace of the disks --------------------------------------------------------------------*/

/* A chunk, sent or received, of a partition that is far behind. */
struct copy_piece {
    uint64_t bytes;
    int64_t records;   /* offsets in it */
    int64_t end;       /* of the leader's log, as this side knows it */
    int64_t *seen_end; /* in and out: `end` at the previous chunk; -1: this is the first */
};

/* Advances `*until_ns` by the time that a chunk takes at the disk governor's rate
 * (store_copy_rate()). Twice what clients have appended since the previous chunk is exempt, so that
 * a copy always gains on them. A partition whose ISR is too small for acks=all is not paced. */
void throttle_pace_copy(uint64_t *until_ns, const struct partition *p,
                        const struct copy_piece *piece);

/* Like throttle_pace_copy(), for a chunk that is copied to another log directory of this node. */
void throttle_pace_move(uint64_t *until_ns, const struct partition *p, struct store *target,
                        const struct copy_piece *piece);

#endif
