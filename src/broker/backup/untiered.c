/* Metadata that is older than the bucket, or was begun anew, may not know that a topic was tiered.
 * Once such a bucket is accepted, each controller lists the topics that never had a remote range,
 * one at a time. Those with objects are listed again now and then, and `status` names them. */
#include "broker/internal.h"

#include <chronik/meta/bucket_record.h>
#include <chronik/replica/remote.h>
#include <chronik/storage/remote_format.h>

enum { UNTIERED_TICKS = 60 }; /* between passes */

struct untiered_topic {
    struct uuid id; /* first, for untiered_by_id() */
    bool is_listed, has_objects;
};

static int untiered_by_id(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct uuid));
}

static bool untiered_is_candidate(const struct image_topic *topic)
{
    if (topic == NULL || topic->internal || topic->is_mounted ||
        config_set_is_tiered(&topic->configs)) {
        return false;
    }
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        if (topic->partitions[i].remote != NULL) {
            return false;
        }
    }
    return true;
}

static void untiered_list_next(struct broker *broker);

static void untiered_listed(struct bucket_request *req, const struct bucket_result *result)
{
    struct broker *broker = container_of(req, struct broker, backup.untiered.request);
    struct untiered_scan *scan = &broker->backup.untiered;
    if (result->error == 0) {
        struct untiered_topic *listed = &scan->topics[scan->next++];
        listed->is_listed = true;
        listed->has_objects = result->n_objects > 0;
        untiered_list_next(broker);
    }
}

static void untiered_list_next(struct broker *broker)
{
    struct untiered_scan *scan = &broker->backup.untiered;
    const struct image *image = meta_image(broker->meta);
    if (scan->request.op != NULL || !remote_storage_may_write(&broker->replicas)) {
        return;
    }
    for (; scan->next < scan->n_topics; scan->next++) {
        const struct untiered_topic *known = &scan->topics[scan->next];
        if (known->is_listed && !known->has_objects) {
            continue;
        }
        const struct image_topic *topic = image_topic_by_id(image, &known->id);
        if (untiered_is_candidate(topic)) {
            char *prefix = remote_prefix(image_cluster_id(image), image_remote_id(topic), -1);
            bucket_list(remote_storage_bucket(&broker->replicas), &scan->request, prefix, NULL,
                        untiered_listed);
            free(prefix);
            return;
        }
    }
}

void untiered_tick(struct broker *broker)
{
    struct untiered_scan *scan = &broker->backup.untiered;
    const struct image *image = meta_image(broker->meta);
    struct bucket_record record = bucket_record_of(image);
    if (!meta_is_controller(broker->meta) || record.fork_epoch == 0) {
        return;
    }
    if (scan->accepted_at != record.accepted_at) {
        untiered_release(scan);
        scan->accepted_at = record.accepted_at;
        scan->n_topics = image_topic_count(image);
        scan->topics = mem_zalloc_array(scan->n_topics, sizeof *scan->topics);
        for (size_t i = 0; i < scan->n_topics; i++) {
            scan->topics[i].id = image_topic_at(image, i)->id;
        }
        qsort(scan->topics, scan->n_topics, sizeof *scan->topics, untiered_by_id);
    }
    if (scan->next == scan->n_topics && ++scan->n_ticks % UNTIERED_TICKS == 0) {
        scan->next = 0;
    }
    untiered_list_next(broker);
}

bool untiered_has_objects(const struct untiered_scan *scan, const struct image_topic *topic)
{
    if (scan->n_topics == 0) {
        return false;
    }
    const struct untiered_topic *known =
        bsearch(&topic->id, scan->topics, scan->n_topics, sizeof *scan->topics, untiered_by_id);
    return known != NULL && known->has_objects && untiered_is_candidate(topic);
}

void untiered_release(struct untiered_scan *scan)
{
    bucket_cancel(&scan->request);
    free(scan->topics);
    *scan = (struct untiered_scan){ 0 };
}
