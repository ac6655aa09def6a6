/* chronikctl topic traffic: the difference between two samples of offsets and sizes. */
#include "tools/admin/topics.h"
#include "tools/chronikctl/ctl.h"

#include <stdlib.h>

enum { BETWEEN_MS = 2000 };

struct traffic {
    const struct topic *topic;
    int64_t records, bytes; /* a second; -1: unknown */
};

static struct traffic traffic_of(const struct topic *topic, const struct partition_stats *then,
                                 int64_t ms)
{
    struct traffic t = { .topic = topic };
    for (int32_t i = 0; i < topic->metadata->n_partitions; i++) {
        const struct partition_stats *now = &topic->stats[i];
        if (then[i].end < 0 || now->end < 0 || then[i].size < 0 || now->size < 0) {
            return (struct traffic){ topic, -1, -1 };
        }
        int64_t records = max_i64(now->end - then[i].end, 0), kept = now->end - now->start;
        t.records += records;
        /* If retention has deleted a segment meanwhile, bytes are estimated from the records. */
        t.bytes += now->start == then[i].start ? max_i64(now->size - then[i].size, 0)
                                               : records * now->size / max_i64(kept, 1);
    }
    t.records = t.records * 1000 / ms;
    t.bytes = t.bytes * 1000 / ms;
    return t;
}

static int traffic_compare(const void *a, const void *b)
{
    const struct traffic *one = a, *two = b;
    int by_bytes = (one->bytes < two->bytes) - (one->bytes > two->bytes);
    return by_bytes != 0 ? by_bytes : strcmp(one->topic->name, two->topic->name);
}

void run_topic_traffic(struct ctl *ctl)
{
    struct topics topics;
    bool internal = args_has(&ctl->args, FLAG_INTERNAL) || ctl->args.n_names > 0;
    if (!topics_read(&ctl->admin, ctl_names(ctl), &topics)) {
        return;
    }
    topics_measure(&ctl->admin, &topics);
    uint64_t began_ns = loop_clock_ns(ctl->admin.loop);
    struct partition_stats **then = arena_zalloc_array(&ctl->admin.arena, topics.n, sizeof *then);
    for (size_t i = 0; i < topics.n; i++) {
        size_t partitions = (size_t)topics.items[i].metadata->n_partitions;
        then[i] = arena_zalloc_array(&ctl->admin.arena, partitions, sizeof **then);
        memcpy(then[i], topics.items[i].stats, partitions * sizeof **then);
    }
    admin_sleep(&ctl->admin, BETWEEN_MS);
    topics_measure(&ctl->admin, &topics);
    int64_t ms = (int64_t)((loop_clock_ns(ctl->admin.loop) - began_ns) / NS_PER_MS);
    struct traffic *traffic = arena_zalloc_array(&ctl->admin.arena, topics.n, sizeof *traffic);
    for (size_t i = 0; i < topics.n; i++) {
        traffic[i] = traffic_of(&topics.items[i], then[i], ms);
    }
    qsort(traffic, topics.n, sizeof *traffic, traffic_compare);
    for (size_t i = 0; i < topics.n; i++) {
        if (traffic[i].topic->metadata->is_internal && !internal) {
            continue;
        }
        output_text(&ctl->output, text_of(traffic[i].topic->name));
        output_number(&ctl->output, traffic[i].records);
        output_number(&ctl->output, traffic[i].bytes);
    }
}
