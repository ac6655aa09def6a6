/* A topic that comes and goes: made, written to, read, deleted, and made again under its name,
 * while nodes die. Clients know it by its id: nothing of an earlier one may show in a later one. */
#ifndef CHRONIK_TESTS_SIM_WORKLOAD_TOPIC_CHURN_H
#define CHRONIK_TESTS_SIM_WORKLOAD_TOPIC_CHURN_H

#include "workload.h"

struct churn_plan {
    int32_t n_partitions;
    int16_t replication;
    const char *configs; /* "name=value name=value" */
    bool grows;          /* it gets one more partition before it is used */
    bool lent;           /* only made and deleted here: others use it */
    struct producer_habits producer;
    uint64_t stay_ns; /* how long it is used, about */
};

struct churn;

struct churn *churn_new(struct client *client, const char *topic, const struct churn_plan *plan);

/* The topic stays, and its producer finishes. Has it? */
void churn_settle(struct churn *churn);
bool churn_is_settled(const struct churn *churn);

/* Of the one that is there, when it has settled. */
struct uuid churn_id(const struct churn *churn);

/* Reads all of it. Is that done? Then the judge has spoken. */
void churn_read(struct churn *churn);
bool churn_is_read(struct churn *churn);

/* Says on the trace what it does. */
void churn_explain(const struct churn *churn);

#endif
