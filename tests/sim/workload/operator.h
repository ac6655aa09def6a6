/* An operator: changes settings of topics and of the cluster, and quotas, while it runs, and asks
 * for elections, at random moments. */
#ifndef CHRONIK_TESTS_SIM_WORKLOAD_OPERATOR_H
#define CHRONIK_TESTS_SIM_WORKLOAD_OPERATOR_H

#include "workload.h"

struct operator;

/* What he does besides. */
struct operator_habits {
    bool replicas; /* he says how many must be in sync */
    bool unclean;  /* unclean elections where there is no leader: records are lost */
    uint64_t pause_ns;
};

struct operator* operator_new(struct client *client, const struct history *history,
                              const struct operator_habits *habits);

/* Changes a setting of a topic, or with NULL of the cluster. A `value` of NULL removes it. */
void operator_set(struct client *client, unsigned node, const char *topic, const char *name,
                  const char *value);

/* No new requests, except that quotas are removed after 20 s. What is under way may still be
 * done. */
void operator_stop(struct operator* operator);

#endif
