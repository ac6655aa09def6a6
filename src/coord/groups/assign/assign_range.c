/* The assignor "range" (Kafka 4.4: RangeAssignor), and the table of assignors. */
#include "assignor.h"

const struct assignor ASSIGNORS[N_ASSIGNORS] = {
    { "uniform", assign_uniform },
    { "range", assign_range },
};

/* Static members come first, by instance id: they keep their place when their member id changes. */
static int by_name(const void *a, const void *b)
{
    const struct assign_member *x = *(const struct assign_member *const *)a;
    const struct assign_member *y = *(const struct assign_member *const *)b;
    bool x_is_static = x->instance_id.data != NULL, y_is_static = y->instance_id.data != NULL;
    if (x_is_static != y_is_static) {
        return x_is_static ? -1 : 1;
    }
    return x_is_static ? text_compare(x->instance_id, y->instance_id) : text_compare(x->id, y->id);
}

static void range_by_names(struct assign *assign)
{
    const struct assign_member **order =
        arena_alloc_array(assign->arena, assign->n_members, sizeof(struct assign_member *));
    uint32_t *n_subscribers =
        arena_zalloc_array(assign->arena, assign->n_topics, sizeof *n_subscribers);
    uint32_t *n_served = arena_zalloc_array(assign->arena, assign->n_topics, sizeof *n_served);

    memset(assign->owners, 0xff, assign->n_partitions * sizeof *assign->owners);
    for (size_t i = 0; i < assign->n_members; i++) {
        const struct assign_member *member = order[i] = &assign->members[i];
        for (size_t k = 0; k < member->n_topics; k++) {
            n_subscribers[member->topics[k]]++;
        }
    }
    qsort(order, assign->n_members, sizeof *order, by_name);
    for (size_t i = 0; i < assign->n_members; i++) {
        for (size_t k = 0; k < order[i]->n_topics; k++) {
            uint32_t index = order[i]->topics[k], place = n_served[index]++;
            const struct assign_topic *topic = &assign->topics[index];
            uint32_t each = topic->n_partitions / n_subscribers[index];
            uint32_t extra = topic->n_partitions % n_subscribers[index];
            uint32_t from = place * each + (place < extra ? place : extra);
            for (uint32_t p = from; p < from + each + (place < extra); p++) {
                assign->owners[topic->first + p] = (uint32_t)(order[i] - assign->members);
            }
        }
    }
}

/* ---- with racks -------------------------------------------------------------------------------*/

struct range_topic {
    uint32_t index, n_partitions;
    uint32_t audience; /* topics with the same subscribers have the same number */
};

static int range_topic_order(const void *a, const void *b)
{
    const struct range_topic *x = a, *y = b;
    if (x->audience != y->audience) {
        return x->audience < y->audience ? -1 : 1;
    }
    if (x->n_partitions != y->n_partitions) {
        return x->n_partitions < y->n_partitions ? -1 : 1;
    }
    return (x->index > y->index) - (x->index < y->index);
}

/* Returns the topics, with co-partitioned topics next to each other. Each member splits the
 * audiences of which it subscribes to only some topics (partition refinement). */
static struct range_topic *range_sort_topics(const struct assign *a)
{
    struct range_topic *topics = arena_alloc_array(a->arena, a->n_topics, sizeof *topics);
    uint32_t *sizes = arena_zalloc_array(a->arena, a->n_topics, sizeof *sizes);
    uint32_t *splits = arena_alloc_array(a->arena, a->n_topics, sizeof *splits);
    uint32_t n_audiences = 1;
    for (uint32_t t = 0; t < a->n_topics; t++) {
        topics[t] = (struct range_topic){ t, a->topics[t].n_partitions, 0 };
        sizes[0]++;
    }
    for (const struct assign_member *m = a->members; m < a->members + a->n_members; m++) {
        for (size_t k = 0; k < m->n_topics; k++) {
            uint32_t old = topics[m->topics[k]].audience;
            splits[old] = --sizes[old] == 0 ? old : UINT32_MAX;
        }
        for (size_t k = 0; k < m->n_topics; k++) {
            uint32_t old = topics[m->topics[k]].audience;
            if (splits[old] == UINT32_MAX) {
                splits[old] = n_audiences++;
            }
            topics[m->topics[k]].audience = splits[old];
            sizes[splits[old]]++;
        }
    }
    qsort(topics, a->n_topics, sizeof *topics, range_topic_order);
    return topics;
}

/* Assigns `width` co-partitioned topics as if they were one topic. */
static void range_by_racks(struct assign *a, const struct range_topic *topics, uint32_t width,
                           const uint32_t *previous, int64_t *budget)
{
    static const uint32_t ONLY_TOPIC = 0;
    const struct assign_topic topic = { 0, topics->n_partitions };
    size_t n = topic.n_partitions;
    struct arena arena;
    arena_init(&arena, 0);
    struct assign_member *members = arena_dup(&arena, a->members, a->n_members * sizeof *members);
    uint64_t *racks = arena_alloc_array(&arena, n * width, sizeof *racks);
    uint32_t *before = arena_alloc_array(&arena, n, sizeof *before);
    struct assign joined = { .topics = &topic,
                             .n_topics = 1,
                             .members = members,
                             .n_members = a->n_members,
                             .owners = a->owners + a->topics[topics->index].first,
                             .n_partitions = n,
                             .racks = racks,
                             .n_racks = a->n_racks,
                             .arena = &arena };
    for (size_t i = 0; i < a->n_members; i++) {
        members[i].n_topics = assign_subscribes_to(&a->members[i], topics->index);
        members[i].topics = &ONLY_TOPIC;
    }
    for (size_t p = 0; p < n; p++) {
        before[p] = NO_MEMBER;
        for (uint32_t k = 0; k < width; k++) {
            size_t at = a->topics[topics[k].index].first + p;
            racks[p * width + k] = a->racks[at];
            if (previous[at] != NO_MEMBER && members[previous[at]].n_topics > 0) {
                before[p] = previous[at];
            }
        }
    }
    assign_by_racks(&joined, before, width, budget);
    for (uint32_t k = 1; k < width; k++) {
        memcpy(a->owners + a->topics[topics[k].index].first, joined.owners, n * sizeof *a->owners);
    }
    arena_release(&arena);
}

void assign_range(struct assign *a)
{
    if (a->racks == NULL) {
        range_by_names(a);
        return;
    }
    const uint32_t *previous = arena_dup(a->arena, a->owners, a->n_partitions * sizeof *a->owners);
    const struct range_topic *topics = range_sort_topics(a);
    int64_t budget = ASSIGN_RACKS_BUDGET;
    range_by_names(a);
    for (uint32_t first = 0, end = 0; first < a->n_topics && budget > 0; first = end) {
        while (end < a->n_topics && topics[end].audience == topics[first].audience &&
               topics[end].n_partitions == topics[first].n_partitions) {
            end++;
        }
        range_by_racks(a, &topics[first], end - first, previous, &budget);
    }
}
