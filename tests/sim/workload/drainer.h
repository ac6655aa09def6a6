/* People who work on machines: brokers are to rest or to be drained, and are there again. */
#ifndef CHRONIK_TESTS_SIM_WORKLOAD_DRAINER_H
#define CHRONIK_TESTS_SIM_WORKLOAD_DRAINER_H

#include "client.h"

struct drainer;

/* Gives a random node another duty, about every `pause_ns`. `n_needed` nodes stay as they are, so
 * that topics can be made. */
struct drainer *drainer_new(struct client *client, unsigned n_needed, uint64_t pause_ns);

/* Says nothing more; what was said last holds until the end of the life. */
void drainer_stop(struct drainer *drainer);

#endif
