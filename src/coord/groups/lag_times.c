/* Samples of end offsets. */
#include <chronik/coord/lag_times.h>

enum { SAMPLES = 16 };

/* One end offset, with the first and the last time at which it was sampled. */
struct sample {
    int64_t end, first_ms, last_ms;
};

struct past_partition {
    struct sample samples[SAMPLES]; /* oldest first */
    unsigned n;
};

struct past_topic {
    struct map_node node;
    struct uuid id;
    uint64_t round; /* in which it was noted last */
    int32_t n;
    struct past_partition partitions[];
};

static uint64_t hash_past(const struct uuid *id)
{
    return hash_bytes(0, id->bytes, sizeof id->bytes);
}

static bool past_topic_is(const struct map_node *node, const void *id)
{
    return uuid_equal(&container_of(node, struct past_topic, node)->id, id);
}

static struct past_topic *past_topic_of(const struct lag_times *times, const struct uuid *id)
{
    struct map_node *node = map_find(&times->topics, hash_past(id), past_topic_is, id);
    return node != NULL ? container_of(node, struct past_topic, node) : NULL;
}

static void past_topic_forget(struct lag_times *times, struct past_topic *topic)
{
    map_remove(&times->topics, &topic->node);
    free(topic);
}

/* Makes room: every other one of the older half goes. */
static void past_thin_out(struct past_partition *p)
{
    enum { HALF = SAMPLES / 2 };
    for (unsigned i = 1; i < HALF / 2; i++) {
        p->samples[i] = p->samples[2 * i];
    }
    memmove(&p->samples[HALF / 2], &p->samples[HALF], (SAMPLES - HALF) * sizeof *p->samples);
    p->n = SAMPLES - HALF / 2;
}

static void past_note(struct past_partition *p, int64_t end, int64_t now_ms)
{
    /* The end goes back after an abort or an unclean election. The records below it were there at
     * the first sample with a higher end. */
    while (p->n > 1 && p->samples[p->n - 2].end >= end) {
        p->n--;
    }
    struct sample *last = p->n > 0 ? &p->samples[p->n - 1] : NULL;
    if (last != NULL && last->end >= end) {
        last->end = end;
        last->last_ms = now_ms;
        return;
    }
    if (p->n == SAMPLES) {
        past_thin_out(p);
    }
    p->samples[p->n++] = (struct sample){ .end = end, .first_ms = now_ms, .last_ms = now_ms };
}

void lag_times_note(struct lag_times *times, const struct uuid *id, const int64_t *ends, int32_t n,
                    int64_t now_ms)
{
    struct past_topic *topic = past_topic_of(times, id);
    if (topic != NULL && topic->n != n) {
        past_topic_forget(times, topic);
        topic = NULL;
    }
    if (topic == NULL) {
        topic = mem_zalloc(sizeof *topic + (size_t)n * sizeof topic->partitions[0]);
        topic->id = *id;
        topic->n = n;
        map_insert(&times->topics, &topic->node, hash_past(id));
    }
    topic->round = times->round;
    for (int32_t i = 0; i < n; i++) {
        if (ends[i] >= 0) {
            past_note(&topic->partitions[i], ends[i], now_ms);
        }
    }
}

void lag_times_end_round(struct lag_times *times)
{
    map_each (node, &times->topics) {
        struct past_topic *topic = container_of(node, struct past_topic, node);
        if (topic->round != times->round) {
            past_topic_forget(times, topic);
        }
    }
    times->round++;
}

int64_t lag_times_age(const struct lag_times *times, const struct uuid *id, int32_t partition,
                      int64_t offset, int64_t now_ms)
{
    const struct past_topic *topic = past_topic_of(times, id);
    if (topic == NULL || partition >= topic->n) {
        return 0;
    }
    const struct past_partition *p = &topic->partitions[partition];
    unsigned i = p->n; /* the first sample at which the record was there */
    while (i > 0 && p->samples[i - 1].end > offset) {
        i--;
    }
    if (i == p->n) {
        return 0;
    }
    const struct sample *there = &p->samples[i], *before = there - 1;
    if (i == 0) {
        return now_ms - there->first_ms;
    }
    double part = (double)(offset - before->end) / (double)(there->end - before->end);
    return now_ms - before->last_ms - (int64_t)(part * (double)(there->first_ms - before->last_ms));
}

void lag_times_init(struct lag_times *times)
{
    *times = (struct lag_times){ .round = 0 };
    map_init(&times->topics);
}

void lag_times_release(struct lag_times *times)
{
    map_each (node, &times->topics) {
        past_topic_forget(times, container_of(node, struct past_topic, node));
    }
    map_release(&times->topics);
}
