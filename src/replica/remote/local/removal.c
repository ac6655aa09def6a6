/* Before the log of a removed replica is discarded, the node reads the objects of its records
 * (rule T3). The replicas that replaced it may have skipped those records.
 *
 * The node no longer has the partition, so the check downloads the manifest and its leaves itself.
 * It then reads the last byte of each remote segment, as verify.c does. */
#include "replica/remote/internal.h"

enum { REMOVALS_MAX = 4 }; /* that read at a time */

static void removal_arrived(struct bucket_request *req, const struct bucket_result *result);

bool remote_removal_is_due(struct replicas *r, const struct log *log)
{
    const struct image *image = meta_image(r->meta);
    const struct image_partition *p = image_partition(image, log_topic_id(log), log_partition(log));
    if (p == NULL || p->remote == NULL || p->remote->manifest == 0 ||
        max_i64(log_local_start(log), p->remote->start) >= min_i64(log_end(log), p->remote->end)) {
        return false;
    }
    const struct image_topic *topic = image_topic_by_id(image, log_topic_id(log));
    struct config_layers layers = config_layers_of(image, r->node_id, r->file);
    struct topic_config config;
    layers.topic = &topic->configs;
    topic_config_resolve(&layers, &config);
    return !config.log.compact && topic_kind_of(topic) != TOPIC_KIND_INTERNAL;
}

void remote_removal_cancel(struct remote_removal *removal)
{
    struct remote_storage *storage = removal->storage;
    if (storage == NULL) {
        return;
    }
    bucket_cancel(&removal->req);
    manifest_free(removal->manifest);
    free(removal->entries);
    loop_task_cancel(&removal->step);
    list_remove(&removal->link);
    *removal = (struct remote_removal){ 0 };
    unsigned n = 0;
    list_each (it, &storage->removals) {
        if (++n == REMOVALS_MAX) {
            loop_defer(storage->loop, LOOP_NEXT,
                       &container_of(it, struct remote_removal, link)->step);
            break;
        }
    }
}

void removals_stop(struct remote_storage *storage)
{
    list_each (it, &storage->removals) {
        remote_removal_cancel(container_of(it, struct remote_removal, link));
    }
}

static void removal_end(struct remote_removal *removal, int error)
{
    remote_removal_done *done = removal->done;
    remote_removal_cancel(removal);
    done(removal, error);
}

/* Returns NULL if the partition no longer has records in the bucket. */
static const struct image_remote *removal_range(const struct remote_removal *removal)
{
    const struct image_partition *p = image_partition(meta_image(removal->storage->replicas->meta),
                                                      &removal->topic_id, removal->partition);
    return p != NULL && p->remote != NULL && p->remote->manifest > 0 ? p->remote : NULL;
}

static void removal_read(struct remote_removal *removal, struct remote_name name, uint64_t at,
                         uint64_t len)
{
    const struct image *image = meta_image(removal->storage->replicas->meta);
    const struct image_topic *topic = image_topic_by_id(image, &removal->topic_id);
    removal->name = name;
    removal->remote_id = *image_remote_id(topic);
    char *prefix = remote_prefix(image_origin_of(image, topic, name.epoch), &removal->remote_id,
                                 removal->partition);
    char *key = remote_key(prefix, &name);
    bucket_get(removal->storage->bucket, &removal->req, key, at, len, removal_arrived);
    free(key);
    free(prefix);
}

static bool removal_needs(const struct remote_removal *removal, const struct remote_name *name)
{
    return max_i64(name->base, removal->from) < min_i64(name->end, removal->end);
}

/* Returns false if none of these segments is left to be read. `from` stops at a gap. */
static bool removal_read_next(struct remote_removal *removal, const struct remote_segment *segments,
                              size_t n)
{
    while (removal->next_segment < n) {
        const struct remote_segment *segment = &segments[removal->next_segment++];
        if (removal_needs(removal, &segment->name) && segment->name.base <= removal->from) {
            removal->from = segment->name.end;
            removal_read(removal, segment->name, (uint64_t)segment->index_len + segment->bytes - 1,
                         1);
            return true;
        }
    }
    removal->next_segment = 0;
    return false;
}

static void removal_step(struct loop_task *task)
{
    struct remote_removal *removal = container_of(task, struct remote_removal, step);
    const struct image_remote *range = removal_range(removal);
    const struct manifest *manifest = removal->manifest;
    if (removal->req.op != NULL) {
        return;
    }
    if (range == NULL || removal->storage->bucket == NULL || stamp_holds_bucket(removal->storage)) {
        removal_end(removal, -EAGAIN);
        return;
    }
    removal->from = max_i64(removal->from, range->start);
    if (manifest == NULL) {
        removal->version = range->version;
        removal_read(removal, remote_manifest_name(range), 0,
                     manifest_bytes_max((size_t)range->n_segments));
        return;
    }
    if (removal->entries != NULL &&
        removal_read_next(removal, removal->entries,
                          manifest->leaves[removal->next_leaf - 1].n_segments)) {
        return;
    }
    free(removal->entries);
    removal->entries = NULL;
    while (removal->next_leaf < manifest->n_leaves) {
        const struct manifest_leaf *leaf = &manifest->leaves[removal->next_leaf++];
        if (removal_needs(removal, &leaf->name)) {
            removal_read(removal, leaf->name, 0, leaf->len);
            return;
        }
    }
    if (!removal_read_next(removal, manifest->segments, manifest->n_segments)) {
        bool has_gap = removal->from < min_i64(removal->end, manifest_end(manifest));
        /* The range may have passed a gap since the manifest was read. */
        int error = manifest_end(manifest) < min_i64(removal->end, range->end) ? -EAGAIN : 0;
        removal_end(removal, has_gap ? -ENOENT : error); /* rule T18 */
    }
}

static void removal_arrived(struct bucket_request *req, const struct bucket_result *result)
{
    struct remote_removal *removal = container_of(req, struct remote_removal, req);
    struct bytes data = result->data.bytes;
    int error = remote_note_result(removal->storage, REMOTE_FETCH, result, data.len);
    if (error == 0 && removal->name.is_manifest) {
        error = manifest_decode_as(data, &removal->remote_id, removal->partition, &removal->name,
                                   &removal->manifest);
    } else if (error == 0 && removal->name.is_leaf) {
        error = manifest_leaf_entries(&removal->manifest->leaves[removal->next_leaf - 1], data,
                                      &removal->entries);
    } else if (error == 0 && data.len == 0) {
        error = -EBADMSG;
    }
    if (error == 0) {
        removal_step(&removal->step);
        return;
    }
    const struct image_remote *range = removal_range(removal);
    bool is_lost = error == -ENOENT && range != NULL && range->version == removal->version &&
                   removal->storage->is_matched;
    removal_end(removal, is_lost ? -ENOENT : -EAGAIN);
}

void remote_removal_start(struct replicas *r, struct remote_removal *removal, const struct log *log,
                          remote_removal_done *done)
{
    struct remote_storage *storage = remote_storage_of(r);
    if (removal->storage != NULL || storage->is_stopped) {
        return;
    }
    *removal = (struct remote_removal){ .storage = storage,
                                        .done = done,
                                        .topic_id = *log_topic_id(log),
                                        .partition = log_partition(log),
                                        .from = log_local_start(log),
                                        .end = log_end(log) };
    loop_task_init(&removal->step, removal_step);
    list_push_back(&storage->removals, &removal->link);
    unsigned n = 0;
    list_each (it, &storage->removals) {
        if (++n > REMOVALS_MAX) {
            return;
        }
    }
    loop_defer(storage->loop, LOOP_NEXT, &removal->step);
}
