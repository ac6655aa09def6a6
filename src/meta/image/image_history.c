/* The ids of deleted topics, and the changes after which an image can go on although it has lost
 * entries. */
#include "internal.h"

#include <chronik/meta/adoption.h>
#include <chronik/meta/features.h>

/* ---- deleted topics ---------------------------------------------------------------------------*/

/* A node discards the logs of deleted topics before it serves. */
static bool tombstones_may_be_unseen(const struct image *image)
{
    bool is_any_offline = false;
    for (size_t i = 0; i < image->n_brokers; i++) {
        const struct image_broker *b = &image->brokers[i]->broker;
        is_any_offline |= b->fenced;
        for (unsigned k = 0; k < b->n_directories; k++) {
            is_any_offline |= b->directories[k].offline;
        }
    }
    return is_any_offline;
}

void image_trim_tombstones(struct image *image)
{
    size_t n = image->n_tombstones;
    if (n < 2 * (size_t)IMAGE_TOMBSTONES_MIN || n % IMAGE_TOMBSTONES_MIN != 0) {
        return;
    }
    size_t n_left = IMAGE_TOMBSTONES_MIN;
    if (image_level(image) >= LEVEL_OF_RECOVERY && tombstones_may_be_unseen(image)) {
        n_left = min_u64(n, IMAGE_TOMBSTONES_MAX - IMAGE_TOMBSTONES_MIN);
    }
    memmove(image->tombstones, image->tombstones + n - n_left, n_left * sizeof *image->tombstones);
    image->n_tombstones = n_left;
}

void image_add_tombstone(struct image *image, const struct uuid *topic_id)
{
    image->tombstones = mem_grow(image->tombstones, &image->tombstones_cap, image->n_tombstones + 1,
                                 sizeof *image->tombstones);
    image->tombstones[image->n_tombstones++] = *topic_id;
}

bool image_has_deleted(const struct image *image, const struct uuid *topic_id)
{
    if (image_topic_by_id(image, topic_id) != NULL) {
        return false;
    }
    for (size_t i = image->n_tombstones; i-- > 0;) {
        if (uuid_equal(&image->tombstones[i], topic_id)) {
            return true;
        }
    }
    return image_kept_topic(image, topic_id) != NULL;
}

/* ---- lost entries -----------------------------------------------------------------------------*/

void image_forget_leader(const struct image *image, struct image_partition *p)
{
    enum { EPOCHS_UNKNOWN = 1 << 16 };
    int32_t eligible[IMAGE_REPLICAS_MAX], n = 0;
    for (unsigned i = 0; i < p->n_replicas; i++) {
        if (image_broker(image, p->replicas[i]) != NULL) { /* else the broker was removed */
            eligible[n++] = p->replicas[i];
        }
    }
    int64_t next = min_i64((int64_t)p->leader_epoch + EPOCHS_UNKNOWN, IMAGE_EPOCH_ADOPTED_MAX);
    p->leader_epoch = (int32_t)max_i64(p->leader_epoch, next);
    p->epoch += p->epoch < IMAGE_EPOCH_MAX;
    p->led_since = image->index;
    p->last_leader = p->leader >= 0 ? p->leader : p->last_leader;
    p->leader = -1;
    p->recovery = IMAGE_UNDECIDED;
    if (p->hidden != NULL) {
        hidden_forget_times(p->hidden);
    }
    image_set_lists(p, (struct id_list){ p->replicas, p->n_replicas }, (struct id_list){ NULL, 0 },
                    (struct id_list){ eligible, n }, (struct id_list){ p->adding, p->n_adding },
                    (struct id_list){ p->removing, p->n_removing });
}

void image_skip_producer_ids(struct image *image)
{
    int64_t next_id = image->next_producer_id;
    image->next_producer_id =
        max_i64(next_id, min_i64(next_id, PRODUCER_ID_MAX) + PRODUCER_IDS_UNUSED);
}

/* A partition whose other replicas may have acknowledged records without the broker goes on. */
void image_skip_history_of(struct image *image, struct image_broker *b)
{
    image_skip_producer_ids(image);
    for (unsigned i = 0; i < b->n_directories; i++) {
        b->directories[i].known &= b->directories[i].offline;
    }
    for (size_t t = 0; t < image->n_topics; t++) {
        struct image_topic *topic = image->topics[t];
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            struct image_partition *p = &topic->partitions[i];
            if (image_has(p->replicas, p->n_replicas, b->id) &&
                (p->leader < 0 || image_has(p->elr, p->n_elr, b->id))) {
                image_partition_changing(image, topic, i);
                image_forget_leader(image, p);
                image_partition_changed(image, topic, i);
                NOTIFY(image, partition_changed, topic, i);
            }
        }
    }
}
