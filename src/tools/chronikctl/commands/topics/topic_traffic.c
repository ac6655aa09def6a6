/* chronikctl topic traffic and partition traffic: the difference between two samples of offsets and
 * sizes. */
#include "tools/admin/topics.h"
#include "tools/chronikctl/ctl.h"

#include <stdlib.h>

enum { BETWEEN_MS = 2000 };

struct traffic {
    const struct topic *topic;
    int32_t partition;      /* its place in the topic's arrays; -1: the whole topic */
    int64_t records, bytes; /* between the samples; -1: unknown */
    int64_t topic_bytes;
};

static struct traffic traffic_of(const struct topic *topic, int32_t partition,
                                 const struct partition_stats *then)
{
    const struct partition_stats *now = &topic->stats[partition];
    if (then->end < 0 || now->end < 0 || then->size < 0 || now->size < 0) {
        return (struct traffic){ topic, partition, -1, -1, -1 };
    }
    int64_t records = max_i64(now->end - then->end, 0), kept = now->end - now->start;
    /* If retention has deleted a segment meanwhile, bytes are estimated from the records. */
    int64_t bytes = now->start == then->start ? max_i64(now->size - then->size, 0)
                                              : records * now->size / max_i64(kept, 1);
    return (struct traffic){ topic, partition, records, bytes, -1 };
}

/* Fills in the topic's row, or a row for each partition. Returns the number of rows. */
static size_t traffic_fill(const struct topic *topic, const struct partition_stats *then,
                           bool by_partition, struct traffic *rows)
{
    struct traffic sum = { .topic = topic, .partition = -1 };
    int32_t n = topic->metadata->n_partitions;
    for (int32_t i = 0; i < n; i++) {
        struct traffic one = traffic_of(topic, i, &then[i]);
        bool is_known = sum.bytes >= 0 && one.bytes >= 0;
        sum.records = is_known ? sum.records + one.records : -1;
        sum.bytes = is_known ? sum.bytes + one.bytes : -1;
        if (by_partition) {
            rows[i] = one;
        }
    }
    if (!by_partition) {
        *rows = sum;
        return 1;
    }
    for (int32_t i = 0; i < n; i++) {
        rows[i].topic_bytes = sum.bytes;
    }
    return (size_t)n;
}

static int traffic_compare(const void *a, const void *b)
{
    const struct traffic *one = a, *two = b;
    int order = (one->bytes < two->bytes) - (one->bytes > two->bytes);
    order = order != 0 ? order : strcmp(one->topic->name, two->topic->name);
    return order != 0 ? order : one->partition - two->partition;
}

static void traffic_put(struct output *output, const struct traffic *t, int64_t ms)
{
    output_text(output, text_of(t->topic->name));
    if (t->partition >= 0) {
        output_number(output, t->topic->metadata->partitions[t->partition].partition_index);
        output_number(output, t->topic->metadata->partitions[t->partition].leader_id);
    }
    output_number(output, t->records >= 0 ? t->records * 1000 / ms : -1);
    output_number(output, t->bytes >= 0 ? t->bytes * 1000 / ms : -1);
    if (t->partition >= 0) {
        output_number(output, t->topic_bytes > 0 ? t->bytes * 100 / t->topic_bytes : -1);
    }
}

static void traffic_run(struct ctl *ctl, bool by_partition)
{
    struct topics topics;
    bool internal = args_has(&ctl->args, FLAG_INTERNAL) || ctl->args.n_names > 0;
    if (!topics_read(&ctl->admin, ctl_names(ctl), &topics)) {
        return;
    }
    topics_measure(&ctl->admin, &topics);
    uint64_t began_ns = loop_clock_ns(ctl->admin.loop);
    struct partition_stats **then = arena_zalloc_array(&ctl->admin.arena, topics.n, sizeof *then);
    size_t n_partitions = 0, n = 0;
    for (size_t i = 0; i < topics.n; i++) {
        size_t partitions = (size_t)topics.items[i].metadata->n_partitions;
        then[i] = arena_zalloc_array(&ctl->admin.arena, partitions, sizeof **then);
        memcpy(then[i], topics.items[i].stats, partitions * sizeof **then);
        n_partitions += partitions;
    }
    admin_sleep(&ctl->admin, BETWEEN_MS);
    topics_measure(&ctl->admin, &topics);
    int64_t ms = (int64_t)((loop_clock_ns(ctl->admin.loop) - began_ns) / NS_PER_MS);
    struct traffic *rows = ctl_items(ctl, by_partition ? n_partitions : topics.n, traffic);
    for (size_t i = 0; i < topics.n; i++) {
        if (internal || !topics.items[i].metadata->is_internal) {
            n += traffic_fill(&topics.items[i], then[i], by_partition, rows + n);
        }
    }
    qsort(rows, n, sizeof *rows, traffic_compare);
    for (size_t i = 0; i < n; i++) {
        traffic_put(&ctl->output, &rows[i], ms);
    }
}

void run_topic_traffic(struct ctl *ctl)
{
    traffic_run(ctl, false);
}

void run_partition_traffic(struct ctl *ctl)
{
    traffic_run(ctl, true);
}
