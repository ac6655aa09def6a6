/* Deletes the older records of topics (DeleteRecords), as an operator does. */
#ifndef CHRONIK_TESTS_SIM_WORKLOAD_DELETER_H
#define CHRONIK_TESTS_SIM_WORKLOAD_DELETER_H

#include "workload.h"

#include "../world/node.h"

struct deleter;

/* Asks about every `pause_ns` for some of the history's keys; the history hears what must be gone,
 * and what may be. */
struct deleter *deleter_new(struct client *client, struct history *history, struct node *nodes,
                            uint64_t pause_ns);

/* Asks no more; what is under way may still be done. */
void deleter_stop(struct deleter *deleter);

#endif
