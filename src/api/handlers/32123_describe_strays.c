/* DescribeStrays (key 32123, private): a page of the stray logs in one log directory, of the
 * deleted topics, of the hidden records and the kept records in the bucket, or of the kept offsets
 * of this node's groups. hidden_records.c has the pages for the plan of an undo.
 *
 * The response comes from memory. The client waits for a scan by repeating the request, so a disk
 * that hangs holds nothing here. A confined request needs no right on the cluster. It starts no
 * scan, and learns no name that the client may not describe. */
#include "handlers.h"
#include "hidden_records.h"

#include <chronik/coord/kept_resets.h>
#include <chronik/meta/bucket_record.h>
#include <chronik/meta/features.h>
#include <chronik/meta/hidden.h>
#include <chronik/meta/kept.h>
#include <chronik/meta/stray_restore.h>
#include <chronik/replica/hidden.h>
#include <chronik/replica/kept_range.h>
#include <chronik/storage/grace.h>
#include <chronik/wire/api.h>

enum { STRAYS_PAGE = 250, STRAYS_SCAN_MAX = 20000 /* partitions that a page looks at */ };

static int64_t describe_left_ms(const struct request *request, int64_t ends_ms)
{
    if (ends_ms >= GRACE_HELD) {
        return ends_ms == GRACE_PERMANENT ? STRAY_LEFT_PERMANENT : STRAY_LEFT_HELD;
    }
    return max_i64(ends_ms - loop_wall_ms(request->api->loop), 0);
}

static int64_t describe_age_ms(const struct request *request, int64_t since_ms)
{
    return since_ms > 0 ? max_i64(loop_wall_ms(request->api->loop) - since_ms, 0) : -1;
}

/* `holder` may be NULL. */
static struct text describe_holder(struct request *request, const struct image_topic *holder)
{
    bool is_named =
        holder != NULL && permits(request, ACL_TOPIC, text_of(holder->name), ACL_DESCRIBE);
    return request_text(request, is_named ? holder->name : "");
}

/* ---- deleted topics ---------------------------------------------------------------------------*/

static void describe_deleted_partition(struct request *request, const struct image_partition *p,
                                       const struct image_remote *range,
                                       struct describe_strays_response_partition *to)
{
    to->replicas = request_alloc(request, p->n_replicas, sizeof(int32_t));
    to->complete = request_alloc(request, p->n_replicas, sizeof(int32_t));
    for (unsigned i = 0; i < p->n_replicas; i++) {
        int32_t node = p->replicas[i];
        if (image_broker(meta_image(request->api->meta), node) != NULL) {
            to->replicas[to->n_replicas++] = node;
        }
        if (p->recovery != IMAGE_UNDECIDED &&
            (image_has(p->isr, p->n_isr, node) || image_has(p->elr, p->n_elr, node))) {
            to->complete[to->n_complete++] = node;
        }
    }
    to->remote_start = range != NULL ? range->start : -1;
    to->remote_end = range != NULL ? range->end : -1;
}

static void describe_deleted_topic(struct request *request, const struct image_topic *deleted,
                                   bool with_partitions)
{
    struct describe_strays_response *out = request->reply;
    if (deleted == NULL || !permits(request, ACL_TOPIC, text_of(deleted->name), ACL_DESCRIBE)) {
        return;
    }
    const struct image_topic *target =
        image_restoring_topic(meta_image(request->api->meta), deleted);
    const struct image_topic *ranges =
        target != NULL && !uuid_is_zero(&target->remote_id) ? target : deleted;
    bool is_in_bucket = kept_is_in_bucket(ranges);
    struct describe_strays_response_topic *to = &out->topics[out->n_topics++];
    *to = (struct describe_strays_response_topic){
        .name = request_text(request, deleted->name),
        .id = deleted->id,
        .fate = deleted->fate,
        .age_ms = describe_age_ms(request, deleted->deleted_ms),
        .left_ms = describe_left_ms(request, kept_topic_ends_ms(request->api->replicas, deleted)),
        .partition_count = deleted->n_partitions,
        .replication = image_replication(deleted),
        .remote_size = is_in_bucket ? 0 : -1,
        .was_tiered = config_set_is_tiered(&deleted->configs),
        .target = request_text(request, target != NULL ? target->name : ""),
        .target_id = target != NULL ? target->id : UUID_ZERO,
        .n_partitions = with_partitions ? deleted->n_partitions : 0,
    };
    if (is_in_bucket) {
        struct config_layers config = api_config(request->api);
        bool is_last_copy = image_kept_awaits_refill(meta_image(request->api->meta), deleted);
        int64_t passed_ms = is_last_copy ? 0 : max_i64(to->age_ms, 0);
        to->left_ms =
            max_i64(config_number(&config, SETTING_CHRONIK_REMOTE_UNDELETE_MS) - passed_ms, 0);
    }
    to->partitions =
        request_items(request, (size_t)to->n_partitions, describe_strays_response_partition);
    for (int32_t i = 0; i < deleted->n_partitions; i++) {
        const struct image_remote *range = is_in_bucket ? ranges->partitions[i].remote : NULL;
        to->remote_size += range != NULL ? range->bytes : 0;
        if (with_partitions) {
            describe_deleted_partition(request, &deleted->partitions[i], range, &to->partitions[i]);
        }
    }
}

static void describe_deleted_topics(struct request *request)
{
    const struct describe_strays_request *in = request->body;
    struct describe_strays_response *out = request->reply;
    const struct image *image = meta_image(request->api->meta);
    out->restores_topics = image_level(image) >= LEVEL_OF_RECOVERY;
    out->keeps_changes = image_level(image) >= LEVEL_OF_UNDOING;
    out->checks_restores = image_level(image) >= LEVEL_OF_CHECKED_RESTORES;
    out->keeps_objects = !in->is_confined && bucket_record_of(image).keeps_strays;
    out->hides_records = image_level(image) >= LEVEL_OF_HIDING;
    out->topics = request_items(request, STRAYS_PAGE, describe_strays_response_topic);
    out->directory = -1;
    if (!uuid_is_zero(&in->topic_id)) {
        const struct image_topic *live = image_topic_by_id(image, &in->topic_id);
        out->is_target = live != NULL && restore_is_from_logs(&live->restored_from) &&
                         permits(request, ACL_TOPIC, text_of(live->name), ACL_DESCRIBE);
        describe_deleted_topic(request, image_kept_topic(image, &in->topic_id), true);
        return;
    }
    size_t n = image_kept_count(image), end = min_u64(n, (size_t)in->directory + STRAYS_PAGE);
    for (size_t i = (size_t)in->directory; i < end; i++) {
        describe_deleted_topic(request, image_kept_at(image, i), false);
    }
    out->directory = end < n ? (int32_t)end : -1;
}

/* ---- records that the metadata describes ------------------------------------------------------*/

static bool describe_has_hidden(const struct image_partition *state)
{
    return image_hidden_of(state)->n_steps > 0;
}

/* A node without a working replica knows only the metadata, which has no sizes. */
static void describe_hidden(struct request *request, const struct image_topic *topic, int32_t index)
{
    struct describe_strays_response *out = request->reply;
    const struct image_partition *state = &topic->partitions[index];
    if (!describe_has_hidden(state) ||
        !permits(request, ACL_TOPIC, text_of(topic->name), ACL_DESCRIBE)) {
        return;
    }
    const struct image_hidden *hidden = image_hidden_of(state);
    struct hidden_records records = { .start = hidden->released,
                                      .end = hidden_end(hidden),
                                      .bytes = 1,
                                      .since_ms = hidden->since_ms[hidden->n_steps - 1],
                                      .ends_ms = kept_range_ends_ms(request->api->replicas,
                                                                    hidden->since_ms[0]) };
    struct partition *p = replicas_partition(request->api->replicas, &topic->id, index);
    if (p != NULL && p->role == PARTITION_LEADER && !hidden_find(p, &records)) {
        return;
    }
    struct hidden_records own;
    if (p != NULL && p->role != PARTITION_LEADER && hidden_find(p, &own)) {
        own.start = records.start; /* a follower may have only a part of the records */
        own.end = records.end;
        records = own;
    }
    char id[UUID_TEXT_LEN + 1];
    out->strays[out->n_strays++] = (struct describe_strays_response_stray){
        .path = arena_printf(&request->arena, STRAY_HIDDEN_PREFIX "%s/%d",
                             uuid_format(&topic->id, id), (int)index),
        .topic = request_text(request, topic->name),
        .topic_id = topic->id,
        .partition = index,
        .start = records.start,
        .end = records.end,
        .last_epoch = -1,
        .size = (int64_t)records.bytes,
        .why = text_of("hidden by a trim or a lowered retention"),
        .kind = STRAY_KIND_RECORDS,
        .left_ms = describe_left_ms(request, records.ends_ms),
        .age_ms = describe_age_ms(request, records.since_ms),
        .leader = state->leader,
        .holder = describe_holder(request, records.holder),
        .replicas =
            arena_dup(&request->arena, state->replicas, state->n_replicas * sizeof(int32_t)),
        .n_replicas = state->n_replicas,
        .disk_size = p != NULL && p->log != NULL ? (int64_t)log_hidden_size(p->log) : 0,
    };
}

static void describe_kept_range(struct request *request, const struct image_topic *topic,
                                int32_t index)
{
    struct describe_strays_response *out = request->reply;
    const struct image_remote *range = topic->partitions[index].remote;
    char id[UUID_TEXT_LEN + 1];
    if (!kept_range_exists(range) ||
        !permits(request, ACL_TOPIC, text_of(topic->name), ACL_DESCRIBE)) {
        return;
    }
    out->strays[out->n_strays++] = (struct describe_strays_response_stray){
        .path = arena_printf(&request->arena, STRAY_RANGE_PREFIX "%s/%d",
                             uuid_format(&topic->id, id), (int)index),
        .topic = request_text(request, topic->name),
        .topic_id = topic->id,
        .partition = index,
        .start = range->kept_start,
        .end = range->kept_end,
        .last_epoch = -1,
        .size = range->kept_bytes,
        .why = text_of("removed from the bucket by a trim or a lowered retention"),
        .kind = STRAY_KIND_RECORDS,
        .left_ms = describe_left_ms(
            request, kept_range_ends_ms(request->api->replicas, range->kept_first_ms)),
        .age_ms = describe_age_ms(request, range->kept_last_ms),
        .leader = topic->partitions[index].leader,
        .holder = text_of(""),
    };
}

/* A page begins at the partition `directory` of the topic `after`. */
static void describe_kept_ranges(struct request *request)
{
    const struct describe_strays_request *in = request->body;
    struct describe_strays_response *out = request->reply;
    const struct image *image = meta_image(request->api->meta);
    size_t n_seen = 0;
    /* The last partition may have both kinds of records. */
    out->strays = request_items(request, STRAYS_PAGE + 1, describe_strays_response_stray);
    out->directory = -1;
    for (size_t t = image_topic_from(image, in->after); t < image_topic_count(image); t++) {
        const struct image_topic *topic = image_topic_at(image, t);
        for (int32_t i = text_is(in->after, topic->name) ? in->directory : 0;
             i < topic->n_partitions; i++) {
            const struct image_partition *state = &topic->partitions[i];
            bool is_due = out->n_strays >= STRAYS_PAGE || n_seen++ >= STRAYS_SCAN_MAX;
            if (is_due && (!in->is_confined ||
                           ((kept_range_exists(state->remote) || describe_has_hidden(state)) &&
                            permits(request, ACL_TOPIC, text_of(topic->name), ACL_DESCRIBE)))) {
                out->after = request_text(request, topic->name);
                out->directory = i;
                return;
            }
            describe_kept_range(request, topic, i);
            describe_hidden(request, topic, i);
        }
    }
}

/* ---- offsets ----------------------------------------------------------------------------------*/

struct reset_page {
    struct request *request;
    struct buf resets; /* struct describe_strays_response_reset */
    size_t weight;     /* resets that were visited, and offsets that were added */
};

static void describe_reset_offsets(struct request *request, const struct kept_reset *reset,
                                   struct describe_strays_response_reset *to)
{
    struct kept_reset_value value;
    kept_reset_decode(reset, &request->arena, &value);
    to->offsets = request_items(request, (size_t)value.n_offsets, describe_strays_response_offset);
    for (int32_t i = 0; i < value.n_offsets; i++) {
        const struct kept_reset_value_offset *from = &value.offsets[i];
        const struct image_topic *topic =
            image_topic_by_id(meta_image(request->api->meta), &from->topic_id);
        if (topic != NULL && permits(request, ACL_TOPIC, text_of(topic->name), ACL_DESCRIBE)) {
            to->offsets[to->n_offsets++] = (struct describe_strays_response_offset){
                .topic = request_text(request, topic->name),
                .topic_id = topic->id,
                .partition = from->partition,
                .offset = from->offset,
                .leader_epoch = from->leader_epoch,
                .metadata = arena_text(&request->arena, from->metadata),
            };
        }
    }
}

static void describe_reset(void *arg, const struct kept_reset *reset)
{
    struct reset_page *page = arg;
    struct request *request = page->request;
    const struct describe_strays_request *in = request->body;
    if ((in->reset_ms != 0 && in->reset_ms != reset->kept_ms) ||
        !permits(request, ACL_GROUP, reset->group, ACL_DESCRIBE)) {
        return;
    }
    struct describe_strays_response_reset to = {
        .group = arena_text(&request->arena, reset->group),
        .cause = reset->cause,
        .kept_ms = reset->kept_ms,
        .age_ms = describe_age_ms(request, reset->kept_ms),
        .left_ms = describe_left_ms(request, reset->ends_ms),
        .offset_count = reset->n_offsets,
        .is_share = reset->is_share,
    };
    if (in->reset_ms != 0) {
        describe_reset_offsets(request, reset, &to);
        page->weight += (size_t)reset->n_offsets;
    }
    buf_put(&page->resets, &to, sizeof to);
}

/* A page begins at `place` in the partition `directory` of __consumer_offsets. */
static void describe_resets(struct request *request)
{
    const struct describe_strays_request *in = request->body;
    struct describe_strays_response *out = request->reply;
    const struct image_topic *shards = image_topic(
        meta_image(request->api->meta), text_of(coord_machines[COORD_GROUPS].topic->name));
    struct reset_page page = { .request = request };
    uint64_t place = (uint64_t)in->place;
    int32_t shard = in->directory, n_shards = shards != NULL ? shards->n_partitions : 0;
    while (shard < n_shards && page.weight++ < STRAYS_PAGE) {
        enum kafka_error error;
        const struct groups *groups =
            coord_state_at(request->api->coord, COORD_GROUPS, shard, &error);
        out->is_settled &= groups != NULL || error != KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
        if (groups == NULL || !kept_resets_scan(groups, &place, describe_reset, &page)) {
            shard++;
            place = 0;
        }
    }
    out->directory = shard < n_shards ? shard : -1;
    out->place = (int64_t)place;
    out->n_resets = (int32_t)(page.resets.len / sizeof *out->resets);
    if (out->n_resets > 0) {
        out->resets = arena_dup(&request->arena, page.resets.data, page.resets.len);
    }
    buf_release(&page.resets);
}

/* ---- logs -------------------------------------------------------------------------------------*/

static void describe_strays_of(struct request *request, const struct store *store)
{
    const struct describe_strays_request *in = request->body;
    struct describe_strays_response *out = request->reply;
    size_t n;
    const struct stray_dir *dirs = stray_dirs(store, &n);
    size_t to = 0;
    for (size_t end = n; to < end;) { /* the last log of the previous page may have expired */
        size_t middle = (to + end) / 2;
        if (text_compare(text_of(dirs[middle].path), in->after) <= 0) {
            to = middle + 1;
        } else {
            end = middle;
        }
    }
    out->strays = request_items(request, min_u64(n, STRAYS_PAGE), describe_strays_response_stray);
    while (to < n && out->n_strays < STRAYS_PAGE) {
        const struct stray_dir *dir = &dirs[to++];
        if ((!uuid_is_zero(&in->topic_id) && !uuid_equal(&in->topic_id, &dir->topic_id)) ||
            (request->header.api_version == 0 && !stray_dir_is_permanent(store, dir))) {
            continue;
        }
        if (permits(request, ACL_TOPIC, text_of(dir->topic), ACL_DESCRIBE)) {
            out->strays[out->n_strays++] = (struct describe_strays_response_stray){
                .path = request_text(request, dir->path),
                .topic = request_text(request, dir->topic),
                .topic_id = dir->topic_id,
                .partition = dir->partition,
                .start = dir->start,
                .end = dir->end,
                .last_epoch = dir->last_epoch,
                .size = (int64_t)dir->bytes,
                .why = request_text(request, dir->why),
                /* Like a damaged log, it is no complete copy of its topic. */
                .kind = (int8_t)(dir->lacks_files ? STRAY_KIND_REPLICA : dir->terms.kind),
                .left_ms = describe_left_ms(request, stray_dir_ends_ms(store, dir)),
                .age_ms = dir->terms.kind == STRAY_KIND_RECORDS
                              ? describe_age_ms(request, dir->terms.since_ms)
                              : -1,
                .leader = -1,
                .holder = describe_holder(request, kept_dir_holder(request->api->replicas, dir)),
            };
        }
    }
    if (to < n) {
        out->directory = in->directory;
        out->after = out->strays[out->n_strays - 1].path;
    }
}

void handle_describe_strays(struct request *request)
{
    const struct describe_strays_request *in = request->body;
    struct describe_strays_response *out = request->reply;
    const struct stores *stores = request->api->replicas->stores;
    out->error = (int16_t)(in->is_confined ? KAFKA_NONE : authorize_cluster(request, ACL_DESCRIBE));
    if (out->error != KAFKA_NONE) {
        request_reply(request);
        return;
    }
    /* This node may not have seen the deletion yet. */
    out->is_settled = image_topic_by_id(meta_image(request->api->meta), &in->topic_id) == NULL;
    if (in->listing == STRAY_LISTS_SPANS && in->directory >= 0) {
        hidden_records_describe_plan(request);
        return;
    }
    if ((in->lists_topics || in->listing != 0) && in->directory >= 0) {
        (in->listing == STRAY_LISTS_RANGES    ? describe_kept_ranges
         : in->listing == STRAY_LISTS_RESETS  ? describe_resets
         : in->listing == STRAY_LISTS_READERS ? hidden_records_describe_readers
                                              : describe_deleted_topics)(request);
        request_reply(request);
        return;
    }
    if (in->directory < 0 || (size_t)in->directory >= stores->n) {
        out->error = KAFKA_LOG_DIR_NOT_FOUND;
        request_reply(request);
        return;
    }
    for (size_t i = 0; in->rescans && !in->is_confined && i < stores->n; i++) {
        stray_dirs_check_files(stores->items[i], &in->topic_id);
    }
    out->room = (int64_t)store_room_without_grace(stores->items[in->directory]);
    out->margin = (int64_t)store_grace_margin(stores->items[in->directory]);
    out->lasts_ms = kept_lasts_ms(request->api->replicas, stores->items[in->directory], 0);
    out->has_offline = stores->n_missing > 0 || store_is_offline(stores->items[in->directory]);
    out->is_settled &= stray_dirs_are_settled(stores->items[in->directory]) &&
                       store_room_is_settled(stores->items[in->directory]);
    out->directory = (size_t)in->directory + 1 < stores->n ? in->directory + 1 : -1;
    describe_strays_of(request, stores->items[in->directory]);
    request_reply(request);
}
