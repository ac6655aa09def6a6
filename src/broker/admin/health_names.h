/* The topics or partitions that a finding of a health check names. */
#ifndef CHRONIK_SRC_BROKER_ADMIN_HEALTH_NAMES_H
#define CHRONIK_SRC_BROKER_ADMIN_HEALTH_NAMES_H

#include "health_report.h"

enum { NAMES_IN_COMMAND = 64 };

/* Begins zeroed. */
struct health_names {
    const char *items[NAMES_IN_COMMAND]; /* those that the reader may know */
    const char *topics[NAMES_IN_COMMAND];
    int32_t partitions[NAMES_IN_COMMAND];
    size_t n_items, n;
};

/* `partition` -1: the whole topic. The topics of users come before internal topics. */
void health_names_add(struct health_report *report, struct health_names *names, const char *topic,
                      int32_t partition);

/* Like health_about(), with a fact for each name, or one fact without a name. */
void health_about_names(struct health_report *report, enum problem problem,
                        const struct health_names *names, const char *value);

/* "a, b, c and 4 more" */
const char *health_names_text(struct arena *arena, const struct health_names *names);

/* Returns advice whose command names the topics, or asks for the right to know them. */
struct remedy health_names_advice(struct arena *arena, const struct health_names *names,
                                  enum advice advice);

#endif
