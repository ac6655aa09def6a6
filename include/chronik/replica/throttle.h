/* Replication quotas: the rates for replicas that are far behind (KIP-73), and for those that the
 * controller moves by itself.
 *
 * The rates are {leader,follower}.replication.throttled.rate of the broker; they apply to the
 * replicas that {leader,follower}.replication.throttled.replicas of the topic names, while they are
 * far behind. Each chunk that is sent or received delays the next one by its size divided by the
 * rate. */
#ifndef CHRONIK_REPLICA_THROTTLE_H
#define CHRONIK_REPLICA_THROTTLE_H

#include <stdbool.h>
#include <stdint.h>

struct partition;
struct store;

struct throttle {
    uint64_t until_ns;
};

enum throttle_side { THROTTLE_LEADER, THROTTLE_FOLLOWER };

/* Returns this node's rate for the partition on that side, in bytes a second; UINT64_MAX:
 * unlimited. */
uint64_t throttle_rate(const struct partition *p, enum throttle_side side);

/* Returns the rate limit of a copy that this leader sends for a move chosen by the controller;
 * UINT64_MAX: unlimited, or no such move. */
uint64_t throttle_move_rate(const struct partition *p, int32_t follower);

static inline bool throttle_is_active(const struct throttle *throttle, uint64_t now_ns)
{
    return now_ns < throttle->until_ns;
}

/* Delays the next chunk by the time that `bytes` take at `rate`. */
void throttle_charge(struct throttle *throttle, uint64_t now_ns, uint64_t bytes, uint64_t rate);

/* A chunk, sent or received, of a partition that is far behind. */
struct copy_piece {
    uint64_t bytes;
    int64_t records;   /* offsets in it */
    int64_t end;       /* of the leader's log, as this side knows it */
    int64_t *seen_end; /* in and out: `end` at the previous chunk; -1: this is the first */
};

/* Charges a chunk at this node's quota and at the disk governor's rate (store_copy_rate()). The
 * latter exempts twice what clients have appended since the previous chunk, so that a copy always
 * gains on them. Only the quota applies while the partition has too few in-sync replicas for
 * acks=all. */
void throttle_charge_copy(struct throttle *throttle, const struct partition *p,
                          enum throttle_side side, const struct copy_piece *piece);

/* Likewise for a chunk that is copied to another log directory of this node. Its quota is
 * replica.alter.log.dirs.io.max.bytes.per.second. */
void throttle_charge_move(struct throttle *throttle, const struct partition *p,
                          struct store *target, const struct copy_piece *piece);

#endif
