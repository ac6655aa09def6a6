/* Sorted arrays: members have tens of partitions, seldom thousands. */
#include "assignment.h"

#include <chronik/meta/image.h>

static inline int assigned_compare(const struct assigned *x, const struct assigned *y)
{
    if (!uuid_equal(&x->topic_id, &y->topic_id)) {
        return memcmp(x->topic_id.bytes, y->topic_id.bytes, sizeof x->topic_id.bytes);
    }
    return (x->partition > y->partition) - (x->partition < y->partition);
}

static int by_partition(const void *a, const void *b)
{
    return assigned_compare(a, b);
}

const struct assigned *assignment_find(const struct assignment *set, const struct uuid *topic_id,
                                       int32_t partition)
{
    const struct assigned key = { .topic_id = *topic_id, .partition = partition };
    size_t low = 0, high = set->n;
    while (low < high) {
        size_t middle = (low + high) / 2;
        int order = assigned_compare(&key, &set->at[middle]);
        if (order == 0) {
            return &set->at[middle];
        }
        low = order > 0 ? middle + 1 : low;
        high = order < 0 ? middle : high;
    }
    return NULL;
}

bool assignment_equal(const struct assignment *a, const struct assignment *b)
{
    bool is_equal = a->n == b->n;
    for (size_t i = 0; is_equal && i < a->n; i++) {
        is_equal = assigned_compare(&a->at[i], &b->at[i]) == 0;
    }
    return is_equal;
}

bool assignment_overlaps(const struct assignment *a, const struct assignment *b)
{
    for (size_t i = 0; i < a->n; i++) {
        if (assignment_has(b, &a->at[i])) {
            return true;
        }
    }
    return false;
}

bool assignment_includes(const struct assignment *whole, const struct assignment *part)
{
    for (size_t i = 0; i < part->n; i++) {
        if (!assignment_has(whole, &part->at[i])) {
            return false;
        }
    }
    return true;
}

void assignment_sort(struct assignment *set)
{
    size_t kept = 0, n_sorted = 1;
    while (n_sorted < set->n && assigned_compare(&set->at[n_sorted - 1], &set->at[n_sorted]) <= 0) {
        n_sorted++;
    }
    if (n_sorted < set->n) {
        qsort(set->at, set->n, sizeof *set->at, by_partition);
    }
    for (size_t i = 0; i < set->n; i++) {
        if (kept == 0 || assigned_compare(&set->at[kept - 1], &set->at[i]) != 0) {
            set->at[kept++] = set->at[i];
        }
    }
    set->n = kept;
}

size_t assignment_count_topics(const struct assignment *set)
{
    size_t n = 0;
    for (size_t i = 0; i < set->n; i++) {
        n += i == 0 || !uuid_equal(&set->at[i - 1].topic_id, &set->at[i].topic_id);
    }
    return n;
}

bool assignment_next_topic(const struct assignment *set, struct assigned_topic *topic,
                           struct arena *arena)
{
    size_t first = topic->first + (size_t)topic->n, end = first;
    if (first == set->n) {
        return false;
    }
    while (end < set->n && uuid_equal(&set->at[end].topic_id, &set->at[first].topic_id)) {
        end++;
    }
    *topic = (struct assigned_topic){
        .id = set->at[first].topic_id,
        .partitions = arena_alloc_array(arena, end - first, sizeof(int32_t)),
        .n = (int32_t)(end - first),
        .first = first,
    };
    for (size_t i = first; i < end; i++) {
        topic->partitions[i - first] = set->at[i].partition;
    }
    return true;
}

struct assignment assignment_union(const struct assignment *a, const struct assignment *b,
                                   struct arena *arena)
{
    struct assignment both = { .at = arena_alloc_array(arena, a->n + b->n, sizeof *both.at) };
    for (size_t i = 0, k = 0; i < a->n || k < b->n;) {
        int order = (i == a->n) - (k == b->n);
        if (order == 0) {
            order = assigned_compare(&a->at[i], &b->at[k]);
        }
        both.at[both.n++] = order <= 0 ? a->at[i] : b->at[k];
        i += order <= 0;
        k += order >= 0;
    }
    return both;
}

struct consumer_target_value assignment_to_value(const struct assignment *target,
                                                 struct arena *arena)
{
    struct consumer_target_value value = {
        .topics = arena_alloc_array(arena, assignment_count_topics(target), sizeof *value.topics),
    };
    for (struct assigned_topic t = { 0 }; assignment_next_topic(target, &t, arena);) {
        value.topics[value.n_topics++] = (struct consumer_target_value_topic){
            .topic_id = t.id, .partitions = t.partitions, .n_partitions = t.n
        };
    }
    return value;
}

void assignment_add_recorded(struct assignment *set, const struct uuid *topic_id, int32_t partition,
                             int32_t epoch)
{
    if (partition >= 0 && partition < IMAGE_PARTITIONS_MAX) {
        set->at[set->n++] = (struct assigned){ *topic_id, partition, epoch };
    }
}

struct assignment assignment_from_value(const struct consumer_target_value *value,
                                        struct arena *arena)
{
    struct assignment set = { 0 };
    size_t n = 0;
    for (int32_t t = 0; t < value->n_topics; t++) {
        n += (size_t)value->topics[t].n_partitions;
    }
    set.at = arena_alloc_array(arena, n, sizeof *set.at);
    for (int32_t t = 0; t < value->n_topics; t++) {
        const struct consumer_target_value_topic *topic = &value->topics[t];
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            assignment_add_recorded(&set, &topic->topic_id, topic->partitions[i], 0);
        }
    }
    assignment_sort(&set);
    return set;
}
