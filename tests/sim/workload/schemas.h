/* Users of the schema registry. checkers/schema_model.h judges what they see.
 *
 * HTTP clients register, look up, read and delete on any node, and read each acknowledged write on
 * all nodes at once. Another registry produces to _schemas, with its own spelling of keys. A
 * producer sends ids to a topic that checks them. */
#ifndef CHRONIK_TESTS_SIM_WORKLOAD_SCHEMAS_H
#define CHRONIK_TESTS_SIM_WORKLOAD_SCHEMAS_H

#include <stdbool.h>

struct life;

/* Gives the nodes their listeners, before they start. */
struct schemas *schemas_new(struct life *life);

/* Makes the topics, and starts the users. Returns false if the life has failed. */
bool schemas_start(struct life *life);

/* After the faults: each node must take a new schema, and then serve all subjects and ids. Returns
 * false if the life has failed. */
bool schemas_finish(struct life *life);

#endif
