/* Collects the answers to the call partition_ends. */
#include "ends.h"

#include <chronik/coord/coord.h>
#include <chronik/coord/question.h>

struct topic_ends {
    int64_t *ends;
    int32_t n;
};

struct ends_call {
    struct coord_call call;
    struct copied_ends *ends;
};

static int ends_compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct uuid));
}

static void ends_answered(struct coord_call *call, const void *answer)
{
    struct copied_ends *ends = container_of(call, struct ends_call, call)->ends;
    const struct partition_ends_response *response = answer;
    size_t n = response != NULL ? min_u64((size_t)response->n_topics, ends->n_topics) : 0;
    for (size_t t = 0; t < n; t++) {
        struct topic_ends *of = &ends->of[t];
        for (int32_t i = 0; i < of->n && i < response->topics[t].n_ends; i++) {
            of->ends[i] = max_i64(of->ends[i], response->topics[t].ends[i]);
        }
    }
    if (--ends->n_pending == 0) {
        ends->done(ends);
    }
}

void copied_ends_request(struct copied_ends *ends, const struct mirror *m)
{
    const struct image *image = meta_image(m->all->meta);
    struct arena *arena = &ends->arena;

    check(ends->n_calls == 0);
    ends->topics = arena_alloc_array(arena, image_topic_count(image), sizeof *ends->topics);
    for (size_t t = 0; t < image_topic_count(image); t++) {
        if (mirror_has_topic(m->name, image_topic_at(image, t))) {
            ends->topics[ends->n_topics++] = image_topic_at(image, t)->id;
        }
    }
    qsort(ends->topics, ends->n_topics, sizeof *ends->topics, ends_compare_ids);
    ends->of = arena_alloc_array(arena, ends->n_topics, sizeof *ends->of);
    for (size_t t = 0; t < ends->n_topics; t++) {
        int32_t n = image_topic_by_id(image, &ends->topics[t])->n_partitions;
        size_t len = (size_t)n * sizeof(int64_t);
        ends->of[t] = (struct topic_ends){ memset(arena_alloc(arena, len), -1, len), n };
    }

    const struct partition_ends_request request = { .topics = ends->topics,
                                                    .n_topics = (int32_t)ends->n_topics,
                                                    .mirrored = true };
    int32_t self = m->all->replicas->node_id;
    size_t n_brokers = image_broker_count(image);
    ends->calls = arena_zalloc_array(arena, n_brokers + 1, sizeof *ends->calls);
    for (size_t i = 0; i <= n_brokers; i++) {
        const struct image_broker *other = i < n_brokers ? image_broker_at(image, i) : NULL;
        if (other != NULL && (other->fenced || other->id == self)) {
            continue;
        }
        struct ends_call *call = &ends->calls[ends->n_calls++];
        *call = (struct ends_call){ .call.done = ends_answered, .ends = ends };
        ends->n_pending++;
        coord_call(&m->all->coord->calls, &call->call, other != NULL ? other->id : self,
                   &coord_partition_ends, &request);
    }
}

static struct topic_ends *ends_find(const struct copied_ends *ends, const struct uuid *topic)
{
    const struct uuid *found =
        bsearch(topic, ends->topics, ends->n_topics, sizeof *topic, ends_compare_ids);
    return found != NULL ? &ends->of[found - ends->topics] : NULL;
}

int64_t copied_ends_get(const struct copied_ends *ends, const struct uuid *topic, int32_t partition)
{
    const struct topic_ends *of = ends_find(ends, topic);
    return of != NULL && partition >= 0 && partition < of->n ? of->ends[partition] : -1;
}

void copied_ends_forget(struct copied_ends *ends, const struct uuid *topic)
{
    struct topic_ends *of = ends_find(ends, topic);
    if (of != NULL) {
        of->n = 0;
    }
}

void copied_ends_release(struct copied_ends *ends)
{
    for (size_t i = 0; i < ends->n_calls; i++) {
        coord_call_cancel(&ends->calls[i].call);
    }
    arena_release(&ends->arena);
    *ends = (struct copied_ends){ .done = ends->done };
}
