/* Internals of kafka-consumer-groups.sh and kafka-groups.sh. */
#ifndef CHRONIK_TOOLS_KAFKA_CONSUMER_GROUPS_H
#define CHRONIK_TOOLS_KAFKA_CONSUMER_GROUPS_H

#include "tools/admin/groups.h"
#include "tool.h"

/* Reads the groups of --group or --all-groups, and all topics. Returns false after reporting a
 * failure. */
bool consumer_groups_read(struct kafka *k, struct topics *topics, struct groups *groups);

/* Returns true if `word` is in a list such as "stable, empty", or if the list is empty or
 * absent. */
bool consumer_groups_has(const char *list, struct text word);

/* Returns true for a group of consumers, or one that only commits offsets. */
bool consumer_groups_has_consumers(const struct group *group);

/* "Classic" of "classic"; "Unknown". */
struct text consumer_groups_type(struct kafka *k, const struct group *group);

/* Prints "\nError: …" on standard output; the tool continues. */
void consumer_groups_put_error(struct kafka *k, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

/* offsets_reset.c: --reset-offsets and --delete-offsets. */
void consumer_groups_reset(struct kafka *k);
void consumer_groups_delete_offsets(struct kafka *k);

#endif
