/* Measures time lag: the age of the first record that a group has not read. Brokers do not report
 * it, so the smallest possible fetch reads that record's batch, whose first timestamp is used. */
#include "groups.h"

#include <chronik/wire/records.h>

enum {
    LAG_IN_FLIGHT = 32, /* requests */
    LAG_TOPIC_IDS = 13  /* the version of Fetch that has no names any more */
};

struct lag_probe {
    struct client_call call;
    struct fetch_request request;
    struct fetch_request_topic topic;
    struct fetch_request_partition partition;
    struct group_commit *commit;
};

static void lag_fetch(struct admin *admin, struct lag_probe *b, const struct topic *topic,
                      struct group_commit *commit, struct arena *arena)
{
    const int32_t p = commit->partition;
    b->commit = commit;
    b->partition = (struct fetch_request_partition){
        .partition_index = p,
        .current_leader_epoch = -1,
        .fetch_offset = max_i64(commit->offset, topic->stats[p].start),
        .last_fetched_epoch = -1,
        .log_start_offset = -1,
        .partition_max_bytes = 1, /* the broker then returns exactly one batch */
        .high_watermark = INT64_MAX,
    };
    b->topic = (struct fetch_request_topic){ .name = commit->topic,
                                             .partitions = &b->partition,
                                             .n_partitions = 1 };
    b->request = fetch_request_default;
    b->request.max_bytes = 1;
    b->request.topics = &b->topic;
    b->request.n_topics = 1;
    b->call = (struct client_call){ .api = &wire_fetch,
                                    .request = &b->request,
                                    .max_version = LAG_TOPIC_IDS - 1,
                                    .node = topic->metadata->partitions[p].leader_id,
                                    .arena = arena };
    client_begin(admin->client, &b->call);
}

/* A failure is not reported: the offset lag is known anyway. */
static void lag_read(const struct lag_probe *b, int64_t now_ms)
{
    const struct fetch_response *response = b->call.error == 0 ? b->call.response : NULL;
    struct batch batch;
    if (response != NULL && response->n_topics == 1 && response->topics->n_partitions == 1 &&
        batch_parse(response->topics->partitions->records.view, &batch) == KAFKA_NONE &&
        batch.base_timestamp >= 0) {
        b->commit->behind_ms = max_i64(0, now_ms - batch.base_timestamp);
    }
}

static void lag_finish(struct admin *admin, const struct lag_probe *asked, size_t n,
                       struct arena *arena)
{
    client_wait(admin->client);
    for (size_t i = 0; i < n; i++) {
        lag_read(&asked[i], loop_wall_ms(admin->loop));
    }
    arena_reset(arena);
}

void groups_measure_time_lag(struct admin *admin, const struct topics *topics,
                             const struct groups *groups, int64_t lag_above)
{
    struct lag_probe *asked = admin_items(admin, LAG_IN_FLIGHT, lag_probe);
    struct arena arena;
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
            lag_fetch(admin, &asked[n++], topics_find(topics, commit->topic), commit, &arena);
            if (n == LAG_IN_FLIGHT) {
                lag_finish(admin, asked, n, &arena);
                n = 0;
            }
        }
    }
    lag_finish(admin, asked, n, &arena);
    arena_release(&arena);
}
