/* A lane's requests. They name the copiers of its list `changed`, and empty that. */
#include "internal.h"

enum {
    LIVE_PARTITION_BYTES = 1 << 20,
    SLOW_PARTITION_BYTES = 4 << 20,
    LOG_START_VERSION = 5, /* of Fetch */
    LAST_NAMES_VERSION = 12,
    OFFSET_LATEST = -1,
    OFFSET_EARLIEST = -2,
};

static size_t lane_count_changed(const struct lane *lane)
{
    size_t n = 0;
    list_each (it, &lane->changed) {
        n++;
    }
    return n;
}

/* A session uses topic ids if all its topics have one, so that the source checks them. */
static void lane_plan_session(struct lane *lane)
{
    list_each (it, &lane->changed) {
        lane->needs_full |= lane->uses_ids && !container_of(it, struct copier, link)->has_source_id;
    }
    if (lane->needs_full) {
        lane->needs_full = false;
        lane->session_epoch = 0;
        lane->uses_ids = true;
        map_each (node, &lane->copiers) {
            struct copier *c = container_of(node, struct copier, node);
            lane->uses_ids &= c->has_source_id;
            lane_seek(c, c->position);
        }
    }
}

void lane_request_fetch(struct lane *lane, uint64_t max_bytes)
{
    lane_plan_session(lane);
    struct arena *arena = &lane->request;
    size_t n = lane_count_changed(lane);
    struct fetch_request *request = arena_dup(arena, &fetch_request_default, sizeof *request);
    struct fetch_request_partition *to = arena_alloc_array(arena, n, sizeof *to);
    const struct topic_replicas *topic = NULL;
    request->max_wait_ms = FETCH_WAIT_MS;
    request->min_bytes = 1;
    request->max_bytes = (int32_t)max_bytes;
    request->session_id = lane->session_id;
    request->session_epoch = lane->session_epoch;
    request->topics = arena_alloc_array(arena, n, sizeof *request->topics);
    for (struct list *it; (it = list_pop_front(&lane->changed)) != NULL; to++) {
        const struct copier *c = container_of(it, struct copier, link);
        const struct partition *p = c->watch.partition;
        if (p->topic != topic) {
            topic = p->topic;
            request->topics[request->n_topics++] = (struct fetch_request_topic){
                .name = arena_text(arena, text_of(topic->name)),
                .topic_id = c->key,
                .partitions = to,
            };
        }
        request->topics[request->n_topics - 1].n_partitions++;
        *to = fetch_request_partition_default;
        to->partition_index = p->index;
        to->current_leader_epoch = c->source_epoch;
        to->fetch_offset = c->position;
        to->partition_max_bytes = c->is_behind ? SLOW_PARTITION_BYTES : LIVE_PARTITION_BYTES;
    }
    lane->call.api = &wire_fetch;
    lane->call.request = request;
    lane->call.min_version = LOG_START_VERSION;
    lane->call.max_version = lane->uses_ids ? 0 : LAST_NAMES_VERSION;
}

void lane_request_offsets(struct lane *lane)
{
    struct arena *arena = &lane->request;
    size_t n = lane_count_changed(lane);
    struct list_offsets_request *request = arena_zalloc(arena, sizeof *request);
    struct list_offsets_request_partition *to = arena_alloc_array(arena, n, sizeof *to);
    const struct topic_replicas *topic = NULL;
    request->replica_id = -1;
    request->timeout_ms = COPY_TIMEOUT_MS / 2;
    request->topics = arena_alloc_array(arena, n, sizeof *request->topics);
    for (struct list *it; (it = list_pop_front(&lane->changed)) != NULL; to++) {
        const struct copier *c = container_of(it, struct copier, link);
        const struct partition *p = c->watch.partition;
        if (p->topic != topic) {
            topic = p->topic;
            request->topics[request->n_topics++] = (struct list_offsets_request_topic){
                .name = arena_text(arena, text_of(topic->name)),
                .partitions = to,
            };
        }
        request->topics[request->n_topics - 1].n_partitions++;
        *to = (struct list_offsets_request_partition){
            .partition_index = p->index,
            .current_leader_epoch = c->source_epoch,
            .timestamp = c->phase == COPY_WATCHING ? OFFSET_LATEST : OFFSET_EARLIEST,
        };
    }
    lane->call.api = &wire_list_offsets;
    lane->call.request = request;
}
