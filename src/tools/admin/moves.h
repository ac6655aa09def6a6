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
bool moves_find(struct admin *admin, const struct topics *topics, struct move *moves, size_t n);

/* Starts the moves without waiting. Returns NULL if there is no response (reported). */
const struct alter_partition_reassignments_response *
moves_request(struct admin *admin, const struct move *moves, size_t n, bool may_change_factor);

/* Like moves_request(), and reports the moves that are refused. */
void moves_begin(struct admin *admin, const struct move *moves, size_t n);

/* How many of the moves are in flight; -1: no broker responds. */
int64_t moves_count(struct admin *admin, const struct move *moves, size_t n);

/* Has the first of their nodes lead the partitions, where it can. */
void moves_elect(struct admin *admin, const struct move *moves, size_t n);

/* ---- throttles --------------------------------------------------------------------------------*/

/* A refusal of the cluster. `error` KAFKA_NONE: no broker has responded (reported). */
struct throttle_refusal {
    struct text name;
    int16_t error;
    struct text message;
};

/* Throttles the moves to `rate` bytes per second for each leader and follower, until
 * throttles_clear(). Returns false if a setting was refused. */
bool throttles_set(struct admin *admin, const struct metadata_response *cluster,
                   const struct move *moves, size_t n, int64_t rate,
                   struct throttle_refusal *ret_refusal);
bool throttles_clear(struct admin *admin, const struct metadata_response *cluster,
                     const struct move *moves, size_t n, struct throttle_refusal *ret_refusal);

/* Throttles the moves between a node's log directories; a negative `rate` removes that. */
bool throttle_log_dirs(struct admin *admin, int32_t node, int64_t rate,
                       struct throttle_refusal *ret_refusal);

#endif
