/* Reassignments of partitions: starting, throttling and waiting. */
#ifndef CHRONIK_TOOLS_ADMIN_MOVES_H
#define CHRONIK_TOOLS_ADMIN_MOVES_H

#include "topics.h"

struct move {
    struct text topic;
    int32_t partition;
    int32_t *nodes, n_nodes;                       /* -1: the move is called off */
    const struct metadata_response_partition *now; /* NULL: not looked up yet */
    int64_t bytes;                                 /* to copy, where that is known */
};

/* Sorts by topic and partition, as the functions below require. */
void moves_sort(struct move *moves, size_t n);

/* Fills in `now`; false: there is no such partition (reported). */
bool moves_find(struct ctl *ctl, const struct topics *topics, struct move *moves, size_t n);

/* Adds a row for each: topic, partition, and its replicas before and after. */
void moves_put(struct ctl *ctl, const struct move *moves, size_t n);

struct moves_pace {
    bool all_at_once; /* otherwise a few at a time for each node */
    int64_t rate;     /* bytes a second that a node may get, and send; 0: any */
};

/* Starts the moves and waits for them, printing how many are left. Topic names must not live in
 * `ctl->responses`, which is reset meanwhile. */
void moves_run(struct ctl *ctl, const struct move *moves, size_t n, const struct moves_pace *pace);

/* Starts the moves without waiting. */
void moves_begin(struct ctl *ctl, const struct move *moves, size_t n);

/* Has the first of their nodes lead the partitions, where it can. */
void moves_elect(struct ctl *ctl, const struct move *moves, size_t n);

/* Reads --rate, in bytes per second; 0 without the flag. Returns false after reporting a wrong
 * value. */
bool moves_read_rate(struct ctl *ctl, int64_t *ret_rate);

/* ---- throttles --------------------------------------------------------------------------------*/

/* A refusal of the cluster. `error` KAFKA_NONE: no broker has responded (reported). */
struct throttle_refusal {
    struct text name;
    int16_t error;
    struct text message;
};

/* Throttles the moves to `rate` bytes per second for each leader and follower, until
 * throttles_clear(). Returns false if a setting was refused. */
bool throttles_set(struct ctl *ctl, const struct metadata_response *cluster,
                   const struct move *moves, size_t n, int64_t rate,
                   struct throttle_refusal *ret_refusal);
bool throttles_clear(struct ctl *ctl, const struct metadata_response *cluster,
                     const struct move *moves, size_t n, struct throttle_refusal *ret_refusal);

/* Throttles the moves between a node's log directories; a negative `rate` removes that. */
bool throttle_log_dirs(struct ctl *ctl, int32_t node, int64_t rate,
                       struct throttle_refusal *ret_refusal);

#endif
