/* Resolves positions to offsets, with one request to each leader for each kind of position. */
#include "seek.h"
#include "nodes.h"
#include "offsets.h"

void seek_init(struct admin *admin, struct seek *seek, const struct topics *topics)
{
    size_t n = 0;
    for (size_t i = 0; i < topics->n; i++) {
        n += (size_t)topics->items[i].metadata->n_partitions;
    }
    *seek = (struct seek){ .items = admin_items(admin, n, seek_item) };
}

void seek_add(struct seek *seek, const struct topic *topic, int32_t partition,
              struct seek_target to, int64_t now)
{
    seek->items[seek->n++] = (struct seek_item){
        .topic = topic, .partition = partition, .to = to, .now = now, .then = -1
    };
}

static int64_t seek_offset(const struct seek_item *item)
{
    const struct partition_stats *f = &item->topic->stats[item->partition];
    int64_t wanted = item->to.n;
    if (f->start < 0 || f->end < 0) {
        return -1;
    }
    switch (item->to.kind) {
    case SEEK_FIRST:
        return f->start;
    case SEEK_LAST:
        return f->end;
    case SEEK_TIME:
        return f->since >= 0 ? f->since : f->end;
    case SEEK_STAY:
        return item->now >= 0 ? item->now : f->end;
    case SEEK_SHIFT:
        wanted = (item->now >= 0 ? item->now : f->end) + item->to.n;
        break;
    case SEEK_OFFSET:
        break;
    }
    return min_i64(max_i64(wanted, f->start), f->end);
}

/* Returns true if a partition has a leader that has not told its offsets. */
static bool seek_misses_leader(const struct seek *seek)
{
    bool misses = false;
    for (const struct seek_item *item = seek->items; item < seek->items + seek->n; item++) {
        const struct partition_stats *stats = &item->topic->stats[item->partition];
        misses |= (stats->start < 0 || stats->end < 0) &&
                  item->topic->metadata->partitions[item->partition].leader_id >= 0;
    }
    return misses;
}

void seek_resolve(struct admin *admin, const struct topics *topics, struct seek *seek)
{
    struct topics used = { .metadata = topics->metadata,
                           .items = admin_items(admin, seek->n, topic) };
    bool *is_used = arena_zalloc_array(&admin->arena, topics->n + 1, sizeof *is_used);
    for (size_t i = 0; i < seek->n; i++) {
        is_used[topics_find(topics, seek->items[i].topic->metadata->name) - topics->items] = true;
    }
    for (size_t i = 0; i < topics->n; i++) { /* the items may have any order */
        if (is_used[i]) {
            used.items[used.n++] = topics->items[i]; /* shares the stats */
        }
    }
    struct polling polling = nodes_begin_wait(admin);
    do {
        topics_measure(admin, &used);
    } while (seek_misses_leader(seek) && polling_pause(&polling) &&
             offsets_refresh_leaders(admin, &used));
    for (size_t i = 0; i < seek->n; i++) {
        if (seek->items[i].to.kind == SEEK_TIME) {
            topics_find_time(admin, &used, seek->items[i].to.n);
            break;
        }
    }
    for (size_t i = 0; i < seek->n; i++) {
        seek->items[i].then = seek_offset(&seek->items[i]);
    }
}

/* ---- commit -----------------------------------------------------------------------------------*/

static void seek_fill(struct admin *admin, const struct seek *seek,
                      struct offset_commit_request *request)
{
    const struct topic *last = NULL;
    struct offset_commit_request_topic *topic = NULL;
    request->topics = admin_items(admin, seek->n, offset_commit_request_topic);
    struct offset_commit_request_partition *partitions =
        admin_items(admin, seek->n, offset_commit_request_partition);
    for (size_t i = 0; i < seek->n; i++) {
        const struct seek_item *item = &seek->items[i];
        if (i == 0 || item->topic != last) {
            last = item->topic;
            topic = &request->topics[request->n_topics++];
            topic->name = last->metadata->name;
            topic->topic_id = last->metadata->topic_id;
            topic->partitions = &partitions[i];
        }
        topic->partitions[topic->n_partitions++] = (struct offset_commit_request_partition){
            .partition_index = item->partition,
            .committed_offset = item->then,
            .committed_leader_epoch = -1,
            .committed_metadata = text_of(""),
        };
    }
}

static bool seek_alter_start_offsets(struct admin *admin, const struct group *group,
                                     const struct seek *seek)
{
    uint64_t n_errors = admin->n_errors;
    struct alter_share_group_offsets_request request = { .group_id = group->id };
    struct alter_share_group_offsets_request_partition *to =
        admin_items(admin, seek->n, alter_share_group_offsets_request_partition);
    request.topics = admin_items(admin, seek->n, alter_share_group_offsets_request_topic);
    for (size_t i = 0; i < seek->n; i++, to++) {
        if (i == 0 || seek->items[i].topic != seek->items[i - 1].topic) {
            request.topics[request.n_topics].topic_name = seek->items[i].topic->metadata->name;
            request.topics[request.n_topics++].partitions = to;
        }
        request.topics[request.n_topics - 1].n_partitions++;
        to->partition_index = seek->items[i].partition;
        to->start_offset = seek->items[i].then;
    }
    const struct alter_share_group_offsets_response *response =
        group_request(admin, group, &wire_alter_share_group_offsets, &request);
    if (response != NULL && response->error != KAFKA_NONE) {
        admin_refused(admin, "group", group->id, response->error, response->error_message);
        return false;
    }
    for (int32_t i = 0; response != NULL && i < response->n_topics; i++) {
        for (int32_t k = 0; k < response->topics[i].n_partitions; k++) {
            const struct alter_share_group_offsets_response_partition *p =
                &response->topics[i].partitions[k];
            if (p->error != KAFKA_NONE) {
                admin_refused(admin, "partition",
                              arena_printf(&admin->arena, "%.*s-%d",
                                           TEXT_ARG(response->topics[i].topic_name),
                                           p->partition_index),
                              p->error, p->error_message);
            }
        }
    }
    return admin->n_errors == n_errors;
}

bool seek_commit(struct admin *admin, const struct group *group, const struct seek *seek)
{
    if (group_is_share(group)) {
        return seek_alter_start_offsets(admin, group, seek);
    }
    struct offset_commit_request request = offset_commit_request_default;
    request.group_id = group->id;
    request.member_id = text_of("");
    seek_fill(admin, seek, &request);
    const struct offset_commit_response *response =
        group_request(admin, group, &wire_offset_commit, &request);
    bool ok = response != NULL;
    for (int32_t i = 0; response != NULL && i < response->n_topics; i++) {
        for (int32_t k = 0; k < response->topics[i].n_partitions; k++) {
            const struct offset_commit_response_partition *p = &response->topics[i].partitions[k];
            if (p->error != KAFKA_NONE) {
                struct text name = request.topics[i < request.n_topics ? i : 0].name;
                admin_refused(
                    admin, "partition",
                    arena_printf(&admin->arena, "%.*s-%d", TEXT_ARG(name), p->partition_index),
                    p->error, TEXT_NULL);
                ok = false;
            }
        }
    }
    return ok;
}

const struct offset_delete_response *
seek_delete_offsets(struct admin *admin, const struct group *group, const struct seek *seek)
{
    struct offset_delete_request request = { .group_id = group->id };
    struct offset_delete_request_partition *from =
        admin_items(admin, seek->n, offset_delete_request_partition);
    request.topics = admin_items(admin, seek->n, offset_delete_request_topic);
    for (size_t i = 0; i < seek->n; i++, from++) {
        if (i == 0 || seek->items[i].topic != seek->items[i - 1].topic) {
            request.topics[request.n_topics].name = text_of(seek->items[i].topic->name);
            request.topics[request.n_topics++].partitions = from;
        }
        request.topics[request.n_topics - 1].n_partitions++;
        from->partition_index = seek->items[i].partition;
    }
    return group_request(admin, group, &wire_offset_delete, &request);
}
