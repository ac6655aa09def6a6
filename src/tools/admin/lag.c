/* Measures time lag: the age of the first record that a consumer would receive from the committed
 * offset, or zero if there is none. Brokers do not report it, so the smallest possible fetch reads
 * one batch, and further fetches skip markers, aborted records and empty batches. Records of open
 * transactions count. That age also tells how long the retention leaves the record. */
#include "fetch.h"
#include "groups.h"

#include <chronik/wire/compress.h>
#include <chronik/wire/records.h>

enum {
    LAG_IN_FLIGHT = 32,   /* requests */
    LAG_FETCHES_MAX = 64, /* for one partition */
    LAG_INFLATED_MAX = 64 << 20,
};

struct lag_probe {
    struct client_call call;
    struct fetch_order order;
    struct fetch_request_partition partition;
    int32_t leader;
    struct group_commit *commit; /* NULL: the probe has ended */
};

static void lag_prepare(struct lag_probe *b, const struct topic *topic, struct group_commit *commit)
{
    const int32_t p = commit->partition;
    b->commit = commit;
    b->leader = topic->metadata->partitions[p].leader_id;
    b->partition = fetch_position(p, max_i64(commit->offset, topic->stats[p].start), 1);
    b->order = (struct fetch_order){ .topic = commit->topic,
                                     .partitions = &b->partition,
                                     .n_partitions = 1,
                                     .max_bytes = 1,
                                     .is_committed = true };
}

/* Finds the batch's first record at or above `offset` that consumers receive. */
static bool lag_find_record(const struct fetch_response_partition *in, const struct batch *batch,
                            int64_t offset, struct record *ret_record)
{
    bool is_hidden = (batch->attributes & BATCH_CONTROL) != 0, is_found = false;
    for (int32_t i = 0; i < in->n_aborted_transactions; i++) {
        is_hidden |= (batch->attributes & BATCH_TRANSACTIONAL) != 0 &&
                     in->aborted_transactions[i].producer_id == batch->producer_id &&
                     in->aborted_transactions[i].first_offset <= batch->base_offset;
    }
    struct codec_scratch scratch = { 0 };
    struct record_iter it;
    struct record record = { .offset = offset, .timestamp = batch->max_timestamp };
    if (!is_hidden) { /* a batch that cannot be read counts with its newest timestamp */
        is_found = record_iter_init(&it, batch, LAG_INFLATED_MAX, &scratch) != 0;
    }
    while (!is_hidden && !is_found && record_iter_next(&it, &record)) {
        is_found = record.offset >= offset;
    }
    codec_scratch_release(&scratch);
    if (is_found) {
        *ret_record = (struct record){ .offset = record.offset, .timestamp = record.timestamp };
    }
    return is_found;
}

/* Returns true if the probe needs another fetch. A failure is not reported: the offset lag is known
 * anyway. */
static bool lag_read(struct lag_probe *b, int64_t now_ms)
{
    const struct fetch_response_partition *in = fetch_result(&b->call);
    if (in == NULL || in->error != KAFKA_NONE) {
        return false;
    }
    int64_t *offset = &b->partition.fetch_offset;
    struct record next;
    struct batch batch;
    if (batch_parse(in->records.view, &batch) == KAFKA_NONE) {
        if (lag_find_record(in, &batch, *offset, &next)) {
            b->commit->behind_ms = next.timestamp >= 0 ? max_i64(0, now_ms - next.timestamp) : -1;
            b->commit->next_record = next.offset;
            return false;
        }
        *offset = batch_last_offset(&batch) + 1;
    } else if (*offset >= in->last_stable_offset && b->order.is_committed) {
        b->order.is_committed = false;
    } else if (*offset < in->high_watermark) {
        return false;
    }
    if (*offset >= in->high_watermark) {
        b->commit->behind_ms = 0;
    }
    return *offset < in->high_watermark;
}

static void lag_run(struct admin *admin, struct lag_probe *probes, size_t n, struct arena *arena)
{
    size_t n_open = n;
    for (unsigned round = 0; round < LAG_FETCHES_MAX && n_open > 0; round++) {
        for (size_t i = 0; i < n; i++) {
            if (probes[i].commit != NULL) {
                probes[i].call = fetch_call(arena, probes[i].leader, &probes[i].order);
                client_begin(admin->client, &probes[i].call);
            }
        }
        client_wait(admin->client);
        for (size_t i = 0; i < n; i++) {
            if (probes[i].commit != NULL && !lag_read(&probes[i], loop_wall_ms(admin->loop))) {
                probes[i].commit = NULL;
                n_open--;
            }
        }
        arena_reset(arena);
    }
}

/* Returns -1 unless the setting is a known limit. */
static int64_t lag_limit(const struct text *values, size_t i)
{
    int64_t limit;
    return values != NULL && values[i].len > 0 && text_to_i64(values[i], &limit) ? limit : -1;
}

/* `probed` has the topics with unread records. */
static void lag_measure_retention(struct admin *admin, const struct topics *probed,
                                  const struct groups *groups)
{
    bool was_quiet = admin->is_quiet;
    admin->is_quiet = true;
    const struct text *policies = topics_setting(admin, probed, "cleanup.policy");
    const struct text *ms = policies != NULL ? topics_setting(admin, probed, "retention.ms") : NULL;
    const struct text *bytes = ms != NULL ? topics_setting(admin, probed, "retention.bytes") : NULL;
    admin->is_quiet = was_quiet;
    for (size_t g = 0; g < groups->n && policies != NULL; g++) {
        for (size_t i = 0; i < groups->items[g].n_positions; i++) {
            struct group_position *p = &groups->items[g].positions[i];
            const struct topic *topic = topics_find(probed, p->topic);
            size_t t = topic != NULL ? (size_t)(topic - probed->items) : 0;
            if (topic == NULL || p->commit == NULL || p->commit->next_record < 0 ||
                policies[t].len == 0 || text_is(policies[t], "compact")) {
                continue;
            }
            int64_t limit_ms = lag_limit(ms, t), age_ms = p->commit->behind_ms;
            p->retention_bytes = max_i64(lag_limit(bytes, t), 0);
            if (limit_ms < 0 || age_ms < 0) {
                continue;
            }
            p->retention_left_ms = max_i64(limit_ms - age_ms, 0);
            /* The leader has not told, or the record is only in the bucket. */
            if (p->facts.expiring_end < 0 && p->commit->lag < 0 &&
                age_ms > limit_ms / 100 * PROGRESS_EXPIRING_PERCENT) {
                p->facts.expiring_end = p->facts.end;
                p->verdict = progress_judge(&p->facts);
            }
        }
    }
}

void groups_measure_time_lag(struct admin *admin, const struct topics *topics,
                             const struct groups *groups, int64_t lag_above)
{
    struct lag_probe *asked = admin_items(admin, LAG_IN_FLIGHT, lag_probe);
    struct arena arena;
    bool *is_probed = arena_zalloc_array(&admin->arena, topics->n + 1, sizeof *is_probed);
    size_t n = 0;
    arena_init(&arena, 0);
    for (size_t g = 0; g < groups->n; g++) {
        for (int32_t i = 0; i < groups->items[g].n_commits; i++) {
            struct group_commit *commit = &groups->items[g].commits[i];
            int64_t lag = group_partition_lag(topics, commit);
            commit->behind_ms = lag == 0 ? 0 : -1;
            if (lag <= max_i64(0, lag_above) || groups_end(topics, commit) < 0) {
                continue;
            }
            const struct topic *topic = topics_find(topics, commit->topic);
            is_probed[topic - topics->items] = true;
            lag_prepare(&asked[n++], topic, commit);
            if (n == LAG_IN_FLIGHT) {
                lag_run(admin, asked, n, &arena);
                n = 0;
            }
        }
    }
    lag_run(admin, asked, n, &arena);
    arena_release(&arena);
    struct topics probed = { topics->metadata, admin_items(admin, topics->n, topic), 0 };
    for (size_t i = 0; i < topics->n; i++) {
        if (is_probed[i]) {
            probed.items[probed.n++] = topics->items[i];
        }
    }
    lag_measure_retention(admin, &probed, groups);
}
