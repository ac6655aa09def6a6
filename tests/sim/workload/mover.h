/* Moves replicas of topics between nodes, and cancels moves, as an operator does. */
#ifndef CHRONIK_TESTS_SIM_WORKLOAD_MOVER_H
#define CHRONIK_TESTS_SIM_WORKLOAD_MOVER_H

#include "client.h"
#include "../checkers/history.h"

struct mover;

/* Moves partitions of the history's keys, `replication` replicas each (0: any
 * number), about every `pause_ns`. */
struct mover *mover_new(struct client *client, const struct history *history, int16_t replication,
                        uint64_t pause_ns);

/* Moves nothing more; what has begun comes to its end. */
void mover_stop(struct mover *mover);

#endif
