/* Deletes the objects of deleted topics.
 *
 * The metadata keeps such a topic. After chronik.remote.undelete.ms, summed over restarts, the
 * active broker with the lowest id has it marked as purging, and deletes everything under its
 * prefix. It looks again after each chronik.remote.delete.delay.ms, since a paused leader may still
 * have been writing. Only when a later look finds nothing does the metadata forget the topic.
 *
 * The same broker deletes the bundles of clusters that were taken over. */
#include "replica/remote/internal.h"

#include <chronik/meta/kept.h>

static bool purge_is_garbage(struct sweep *sweep, struct text name)
{
    (void)name;
    container_of(sweep, struct remote_purge, sweep)->has_found = true;
    return true;
}

static struct bytes purge_wait_id(const struct purged_topic *topic)
{
    return bytes_of(&topic->id, sizeof topic->id);
}

static void purge_swept(struct sweep *sweep, int error)
{
    struct remote_storage *storage = container_of(sweep, struct remote_storage, purge.sweep);
    struct remote_purge *purge = &storage->purge;
    for (size_t i = 0; i < purge->n_topics; i++) {
        struct purged_topic *topic = &purge->topics[i];
        if (uuid_equal(&topic->id, &purge->sweeping)) {
            topic->is_empty = error == 0 && !purge->has_found && topic->has_waited;
            topic->has_waited |= error == 0;
            if (purge->has_found) {
                store_end_wait(remote_wait_store(storage), WAIT_LATE_WRITES, purge_wait_id(topic));
            }
            uint64_t pause_ns =
                error == 0 ? remote_delay_left_ns(storage, WAIT_LATE_WRITES, purge_wait_id(topic))
                           : 30 * storage->config.tick_ns;
            topic->next_ns = remote_now(storage) + (topic->is_empty ? 0 : pause_ns);
        }
    }
}

/* Both lists are in the order of the deletions. */
static void purge_follow(struct remote_storage *storage, const struct image *image)
{
    struct remote_purge *purge = &storage->purge;
    size_t n = image_deleted_count(image), from = 0;
    struct purged_topic *topics = mem_zalloc_array(n, sizeof *topics);
    for (size_t i = 0; i < n; i++) {
        const struct uuid *id = &image_deleted_at(image, i)->id;
        while (from < purge->n_topics && !uuid_equal(&purge->topics[from].id, id)) {
            from++;
        }
        topics[i] =
            from < purge->n_topics ? purge->topics[from] : (struct purged_topic){ .id = *id };
        topics[i].waited_ns = store_waited_ns(remote_wait_store(storage), WAIT_DELETED_TOPIC,
                                              purge_wait_id(&topics[i]));
    }
    for (size_t i = 0, kept = 0; i < purge->n_topics; i++) {
        const struct purged_topic *old = &purge->topics[i];
        if (kept < n && uuid_equal(&old->id, &topics[kept].id)) {
            kept++;
        } else {
            store_end_wait(remote_wait_store(storage), WAIT_DELETED_TOPIC, purge_wait_id(old));
            store_end_wait(remote_wait_store(storage), WAIT_LATE_WRITES, purge_wait_id(old));
        }
    }
    free(purge->topics);
    purge->topics = topics;
    purge->n_topics = n;
}

bool purge_is_ours(const struct replicas *r, const struct image *image)
{
    for (size_t i = 0; i < image_broker_count(image); i++) {
        const struct image_broker *broker = image_broker_at(image, i);
        if (!broker->fenced && (broker->bucket == NULL || broker->bucket[0] != '\0')) {
            return broker->id == r->node_id;
        }
    }
    return false;
}

static void purge_origins_swept(struct sweep *sweep, int error)
{
    struct remote_storage *storage = container_of(sweep, struct remote_storage, purge.sweep);
    if (error != 0 || sweep->was_refused) {
        storage->purge.origins_ns =
            remote_now(storage) + min_u64(storage->config.delete_delay_ns, INT64_MAX);
    }
}

/* Adds the prefixes of the topic's origins that the sweep lacks. */
static void purge_add_origins(struct remote_storage *storage, const struct image_topic *topic)
{
    struct sweep *sweep = &storage->purge.sweep;
    for (int32_t i = 0; i < topic->n_origins; i++) {
        char *prefix = bundle_prefix(topic->origins[i].cluster_id);
        bool is_new = owner_may_hold(storage, &topic->origins[i]);
        for (size_t k = 0; k < sweep->n_prefixes; k++) {
            is_new &= strcmp(sweep->prefixes[k], prefix) != 0;
        }
        if (is_new) {
            sweep_add(sweep, storage, prefix);
        } else {
            free(prefix);
        }
    }
}

/* Once in each process, and late enough for the old cluster to have stopped writing. */
static void purge_origins(struct remote_storage *storage, const struct image *image)
{
    struct remote_purge *purge = &storage->purge;
    if (image_restore_stage(image) != IMAGE_RESTORED) {
        return;
    }
    if (purge->origins_ns == 0) {
        const char *id = image_cluster_id(image);
        purge->origins_ns = remote_now(storage) + remote_delay_left_ns(storage, WAIT_LATE_WRITES,
                                                                       bytes_of(id, strlen(id)));
    }
    if (remote_now(storage) < purge->origins_ns || sweep_is_running(&purge->sweep) ||
        !purge_is_ours(storage->replicas, image) || bucket_record_of(image).keeps_strays) {
        return;
    }
    purge->origins_ns = UINT64_MAX;
    purge->sweep = (struct sweep){ .is_garbage = purge_is_garbage,
                                   .done = purge_origins_swept,
                                   .proof.reason = OBJECT_BUNDLE_RESTORED };
    for (size_t i = 0; i < image_topic_count(image); i++) {
        purge_add_origins(storage, image_topic_at(image, i));
    }
    for (size_t i = 0; i < image_deleted_count(image); i++) {
        purge_add_origins(storage, image_deleted_at(image, i));
    }
    if (sweep_is_running(&purge->sweep)) {
        sweep_continue(&purge->sweep);
    }
}

void purge_tick(struct remote_storage *storage)
{
    enum { REQUESTS_A_TICK = 16 };
    struct replicas *r = storage->replicas;
    struct remote_purge *purge = &storage->purge;
    const struct image *image = meta_image(r->meta);
    uint64_t now_ns = remote_now(storage);
    unsigned n_requests = 0;
    if (storage->may_write) {
        purge_origins(storage, image);
    }
    if (purge->n_topics + image_deleted_count(image) == 0) {
        return;
    }
    purge_follow(storage, image);
    bool is_ours = storage->may_write && purge_is_ours(r, image);
    for (size_t i = 0; is_ours && i < purge->n_topics && n_requests < REQUESTS_A_TICK; i++) {
        const struct image_topic *deleted = image_deleted_at(image, i);
        struct purged_topic *topic = &purge->topics[i];
        if (now_ns < topic->next_ns ||
            (!deleted->is_purging && (topic->waited_ns < storage->config.undelete_ns ||
                                      image_kept_awaits_refill(image, deleted)))) {
            continue;
        }
        if (!deleted->is_purging || topic->is_empty) {
            const struct meta_purge_topic_request request = { .topic_id = topic->id,
                                                              .is_done = topic->is_empty };
            topic->next_ns = now_ns + 2 * storage->config.tick_ns;
            meta_purge_topic(r->meta, &request, now_ns + REMOTE_PROPOSAL_MS * NS_PER_MS,
                             remote_ignore_response, NULL);
            n_requests++;
        } else if (!sweep_is_running(&purge->sweep)) {
            purge->sweep =
                (struct sweep){ .is_garbage = purge_is_garbage,
                                .done = purge_swept,
                                .proof = { .reason = OBJECT_TOPIC_PURGED, .topic_id = topic->id } };
            purge->sweeping = topic->id;
            purge->has_found = false;
            sweep_start_topic(&purge->sweep, storage, deleted, -1);
        }
    }
}

void purge_release(struct remote_storage *storage)
{
    sweep_stop(&storage->purge.sweep);
    free(storage->purge.topics);
}
