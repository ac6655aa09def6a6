/* Sets of partitions: what a member of a group has, gives up, or is to have. */
#ifndef CHRONIK_SRC_COORD_GROUPS_ASSIGN_ASSIGNMENT_H
#define CHRONIK_SRC_COORD_GROUPS_ASSIGN_ASSIGNMENT_H

#include <chronik/base/arena.h>
#include <chronik/base/uuid.h>
#include <chronik/coord/consumer_record.h> /* generated from src/coord/schema/consumer.rec */

struct assigned {
    struct uuid topic_id;
    int32_t partition;
    int32_t epoch; /* of the member, when it got the partition; no part of the order */
};

/* Sorted by topic id and partition, each of them once. Zero-initialised is empty. */
struct assignment {
    struct assigned *at;
    size_t n;
};

/* The partition in the set, or NULL. */
const struct assigned *assignment_find(const struct assignment *set, const struct uuid *topic_id,
                                       int32_t partition);

static inline bool assignment_has(const struct assignment *set, const struct assigned *partition)
{
    return assignment_find(set, &partition->topic_id, partition->partition) != NULL;
}

/* The same partitions, since whatever epochs. */
bool assignment_equal(const struct assignment *a, const struct assignment *b);

/* Returns true if some partition is in both. */
bool assignment_overlaps(const struct assignment *a, const struct assignment *b);

/* Returns true if all of `part` is in `whole`. */
bool assignment_includes(const struct assignment *whole, const struct assignment *part);

/* Sorts the partitions, and drops duplicates. */
void assignment_sort(struct assignment *set);

struct assignment assignment_union(const struct assignment *a, const struct assignment *b,
                                   struct arena *arena);

/* The partitions of one topic, as messages list them. Zero-initialised is before the first. */
struct assigned_topic {
    struct uuid id;
    int32_t *partitions;
    int32_t n;
    size_t first; /* in the set */
};

size_t assignment_count_topics(const struct assignment *set);

/* Moves on to the next topic. Returns false if there is none. */
bool assignment_next_topic(const struct assignment *set, struct assigned_topic *topic,
                           struct arena *arena);

/* Adds a partition that a record names to a set with room for it. Its number becomes an index of
 * arrays: one that no topic can have is left out. */
void assignment_add_recorded(struct assignment *set, const struct uuid *topic_id, int32_t partition,
                             int32_t epoch);

/* Convert between a set of partitions and the value of a target's record. */
struct consumer_target_value assignment_to_value(const struct assignment *target,
                                                 struct arena *arena);
struct assignment assignment_from_value(const struct consumer_target_value *value,
                                        struct arena *arena);

#endif
