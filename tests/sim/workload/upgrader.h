/* A rolling upgrade: nodes begin with an older release, and get this one in turn; then the level is
 * raised. The older release is this one that knows a lower level. */
#ifndef CHRONIK_TESTS_SIM_WORKLOAD_UPGRADER_H
#define CHRONIK_TESTS_SIM_WORKLOAD_UPGRADER_H

#include "client.h"
#include "../world/node.h"

struct upgrader;

/* The next thing happens about every `pause_ns`. */
struct upgrader *upgrader_new(struct client *client, struct node *nodes, unsigned n,
                              uint64_t pause_ns);
void upgrader_stop(struct upgrader *upgrader);

#endif
