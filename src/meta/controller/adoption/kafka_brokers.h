/* The brokers of an Apache Kafka cluster whose log directories are being adopted: which brokers
 * have replicas, which are still missing, and what would be lost without the missing brokers.
 *
 * The state is volatile. A new controller gets all reports again, and needs a new consent. */
#ifndef CHRONIK_SRC_META_CONTROLLER_ADOPTION_KAFKA_BROKERS_H
#define CHRONIK_SRC_META_CONTROLLER_ADOPTION_KAFKA_BROKERS_H

#include <chronik/meta/image.h>

struct controller;
struct node_plan;

/* Node ids in ascending order. */
struct node_set {
    int32_t *ids;
    size_t n, cap;
};

static inline bool node_set_has(const struct node_set *set, int32_t id)
{
    return image_has(set->ids, (unsigned)set->n, id);
}

struct kafka_brokers {
    struct image *image; /* the newest copy of Kafka's metadata in the reports, or NULL */
    int32_t epoch;       /* of that copy's last record */
    int64_t end_offset;
    struct node_set holders;          /* brokers with replicas of topics that are not adopted yet */
    struct node_set missing;          /* holders and voters that the adoption waits for */
    struct node_set given_up;         /* by an operator */
    struct node_set without_metadata; /* brokers whose KRaft logs wait because `image` is NULL */
    struct node_set accepted;         /* such brokers whose logs an operator wants adopted anyway */
};

static inline bool kafka_brokers_are_awaited(const struct kafka_brokers *kafka)
{
    return kafka->missing.n > 0 || kafka->without_metadata.n > 0;
}

/* Brings `c->adoption.kafka` up to date with the controller's reports. */
void kafka_brokers_update(struct controller *c);

/* Frees all state except the operator's consent, which the remaining reports need too. */
void kafka_brokers_finish(struct kafka_brokers *kafka);
void kafka_brokers_release(struct kafka_brokers *kafka);

/* Adds the problem of the missing nodes to the plan, with the partitions whose ISR is missing. */
void kafka_brokers_plan(const struct controller *c, struct text path, struct node_plan *plan);

/* Ends the wait for the nodes or the metadata that are missing now. */
void kafka_brokers_give_up(struct kafka_brokers *kafka);

#endif
