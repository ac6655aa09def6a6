/* Deleted topics in the image (chronik/meta/kept.h).
 *
 * A deleted topic is in `deleted` while the bucket may have its objects, and otherwise in `kept`,
 * which is bounded. A restore moves the remote ranges to the new topic. If that topic is deleted
 * before the restore has ended, they move back. */
#include "internal.h"

#include "meta/sorted.h"

#include <chronik/base/states.h>
#include <chronik/meta/features.h>
#include <chronik/meta/mirror.h>
#include <chronik/meta/stray_restore.h>

static const struct state KEPT_STATES[] = {
    [KEPT_WAITING] = { "waiting",
                       .next = STATE(KEPT_RESTORED) | STATE(KEPT_RESTORING) | STATE(KEPT_DROPPED),
                       .initial = true },
    [KEPT_RESTORING] = { "restoring", .next = STATE(KEPT_WAITING) | STATE(KEPT_RESTORED) },
    [KEPT_RESTORED] = { "restored", .next = STATE(KEPT_RESTORING) | STATE(KEPT_DROPPED) },
    [KEPT_DROPPED] = { "dropped", .next = STATE(KEPT_DROPPED) },
};

static bool kept_may_become(const struct image_topic *deleted, enum kept_fate fate)
{
    return deleted != NULL && (KEPT_STATES[deleted->fate].next & STATE(fate)) != 0;
}

/* ---- finding ----------------------------------------------------------------------------------*/

static uint64_t kept_hash(const struct uuid *id)
{
    return hash_bytes(0, id->bytes, sizeof id->bytes);
}

static bool kept_has_id(const struct map_node *node, const void *id)
{
    return uuid_equal(&container_of(node, struct image_topic, by_id)->id, id);
}

static struct image_topic *kept_find(const struct image *image, const struct uuid *id)
{
    struct map_node *node = map_find(&image->kept_by_id, kept_hash(id), kept_has_id, id);
    return node != NULL ? container_of(node, struct image_topic, by_id) : NULL;
}

const struct image_topic *image_kept_topic(const struct image *image, const struct uuid *id)
{
    return kept_find(image, id);
}

size_t image_kept_count(const struct image *image)
{
    return image->n_deleted + image->n_kept;
}

const struct image_topic *image_kept_at(const struct image *image, size_t i)
{
    return i < image->n_deleted ? image->deleted[i] : image->kept[i - image->n_deleted];
}

int64_t image_kept_since_ms(const struct image *image)
{
    for (size_t i = 0; i < image->n_kept; i++) {
        if (image->kept[i]->fate == KEPT_WAITING && !image->kept[i]->is_purging) {
            return image->kept[i]->deleted_ms;
        }
    }
    return 0;
}

const struct image_topic *image_restoring_topic(const struct image *image,
                                                const struct image_topic *deleted)
{
    for (size_t i = 0; deleted->fate == KEPT_RESTORING && i < image->n_topics; i++) {
        if (uuid_equal(&image->topics[i]->restored_from, &deleted->id)) {
            return image->topics[i];
        }
    }
    return NULL;
}

bool kept_was_recopied(const struct image_topic *deleted)
{
    return deleted->mirror_state != MIRROR_NONE && deleted->mirror_state < MIRROR_STOPPING;
}

static bool kept_has_refilled(const struct image_topic *copy)
{
    for (int32_t i = 0; i < copy->n_partitions; i++) {
        if (copy->partitions[i].mirror != NULL && copy->partitions[i].mirror->is_refilling) {
            return false;
        }
    }
    return copy->mirror_state != MIRROR_NONE;
}

/* The mark of a copy outlasts a failover and the copy's deletion. */
bool image_kept_awaits_refill(const struct image *image, const struct image_topic *deleted)
{
    if (deleted->fate != KEPT_WAITING || !kept_was_recopied(deleted)) {
        return false;
    }
    const struct image_topic *live = image_topic(image, text_of(deleted->name));
    if (live != NULL && live->mirror_state != MIRROR_NONE) {
        return !kept_has_refilled(live);
    }
    for (size_t i = image_kept_count(image); i-- > 0;) {
        const struct image_topic *copy = image_kept_at(image, i);
        if (copy->deleted_ms > deleted->deleted_ms && strcmp(copy->name, deleted->name) == 0 &&
            kept_has_refilled(copy)) {
            return false;
        }
    }
    return true;
}

/* ---- the two lists ----------------------------------------------------------------------------*/

static size_t kept_weight(const struct image_topic *topic)
{
    size_t len = 0;
    for (size_t i = 0; i < topic->configs.n; i++) {
        len += strlen(topic->configs.items[i].name) + strlen(topic->configs.items[i].value);
    }
    return (size_t)topic->n_partitions + len / 64;
}

void image_keep_topic(struct image *image, struct image_topic *topic)
{
    bool has_objects = !uuid_is_zero(&topic->remote_id);
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        struct image_partition *p = &topic->partitions[i];
        has_objects |= p->remote != NULL;
        p->recovered_epoch = p->leader_epoch; /* all fields of a deleted topic are hashed */
    }
    if (topic->is_mounted ||
        (!has_objects && topic->deleted_ms == 0 && topic->fate == KEPT_WAITING)) {
        image_free_topic(topic);
        return;
    }
    map_insert(&image->kept_by_id, &topic->by_id, kept_hash(&topic->id));
    if (has_objects) {
        image->deleted = mem_grow(image->deleted, &image->deleted_cap, image->n_deleted + 1,
                                  sizeof(struct image_topic *));
        image->deleted[image->n_deleted++] = topic;
    } else {
        image->kept = mem_grow(image->kept, &image->kept_cap, image->n_kept + 1,
                               sizeof(struct image_topic *));
        image->kept[image->n_kept++] = topic;
        image->kept_weight += kept_weight(topic);
    }
}

/* Takes a deleted topic out of its list. */
static void kept_take(struct image *image, struct image_topic *topic)
{
    map_remove(&image->kept_by_id, &topic->by_id);
    for (size_t i = 0; i < image->n_kept; i++) {
        if (image->kept[i] == topic) {
            image->kept_weight -= kept_weight(topic);
            SORTED_REMOVE(image->kept, image->n_kept, i);
            return;
        }
    }
    size_t at = 0;
    while (at < image->n_deleted && image->deleted[at] != topic) {
        at++;
    }
    check(at < image->n_deleted);
    SORTED_REMOVE(image->deleted, image->n_deleted, at);
}

/* The newest topic stays whatever its weight, and so do topics that are being restored. */
static void kept_trim(struct image *image)
{
    size_t at = 0;
    while (at + 1 < image->n_kept &&
           (image->n_kept > KEPT_TOPICS_MAX || image->kept_weight > KEPT_WEIGHT_MAX)) {
        struct image_topic *topic = image->kept[at];
        if (topic->fate == KEPT_RESTORING) {
            at++;
        } else {
            kept_take(image, topic);
            image_free_topic(topic);
        }
    }
}

void image_forget_objects(struct image *image, struct image_topic *deleted)
{
    kept_take(image, deleted);
    deleted->remote_id = UUID_ZERO;
    for (int32_t i = 0; i < deleted->n_partitions; i++) {
        free(deleted->partitions[i].remote);
        deleted->partitions[i].remote = NULL;
    }
    /* The entry of a displacement goes on to restore a topic that may be the oldest. */
    bool may_trim = deleted->fate != KEPT_RESTORING || image_level(image) < LEVEL_OF_UNDOING;
    image_keep_topic(image, deleted); /* may free it */
    if (may_trim) {
        kept_trim(image);
    }
}

/* ---- commands ---------------------------------------------------------------------------------*/

bool image_may_restore(const struct image *image, const struct command_create_partitions *c)
{
    if (restore_is_from_logs(&c->made->restored_from)) {
        return image_level(image) >= LEVEL_OF_CHECKED_RESTORES;
    }
    const struct image_topic *deleted = kept_find(image, &c->made->restored_from);
    return kept_may_become(deleted, KEPT_RESTORING) && deleted->n_partitions == c->n_partitions;
}

void image_begin_restore(struct image *image, const struct image_topic *topic)
{
    if (image_topic_is_undeletion(topic)) {
        struct image_topic *deleted = kept_find(image, &topic->restored_from);
        check(kept_may_become(deleted, KEPT_RESTORING));
        deleted->fate = KEPT_RESTORING;
    }
}

/* The grace period begins anew, since the restore may have outlasted it. */
static void kept_abort_restore(struct image *image, struct image_topic *topic,
                               struct image_topic *deleted)
{
    kept_take(image, deleted);
    deleted->fate = KEPT_WAITING;
    deleted->deleted_ms = topic->deleted_ms;
    if (!uuid_is_zero(&topic->remote_id) && topic->n_partitions == deleted->n_partitions) {
        image_swap_objects(deleted, topic);
        deleted->remote_id = topic->remote_id;
        topic->remote_id = UUID_ZERO;
        for (int32_t i = 0; i < topic->n_partitions; i++) { /* rule T8 */
            deleted->partitions[i].leader_epoch = topic->partitions[i].leader_epoch;
        }
    }
    image_keep_topic(image, deleted);
    topic->fate = KEPT_DROPPED;
    topic->is_purging = true;
}

void image_delete_topic(struct image *image, struct image_topic *topic, int64_t now_ms)
{
    struct image_topic *source = kept_find(image, &topic->restored_from);
    bool is_displaced = topic->fate == KEPT_RESTORING;
    image_unlist_topic(image, topic);
    topic->deleted_ms = now_ms;
    topic->fate = KEPT_WAITING;
    if (kept_may_become(source, KEPT_WAITING)) {
        kept_abort_restore(image, topic, source);
    }
    image_keep_topic(image, topic);
    if (!is_displaced) { /* the same entry goes on to restore a topic that may be the oldest */
        kept_trim(image);
    }
}

struct apply_result image_apply_fate(struct image *image, const struct command_purge_topic *c)
{
    struct image_topic *topic = image_find_topic(image, &c->topic_id);
    bool opens = c->fate == KEPT_RESTORED && topic != NULL;
    if (!opens || !restore_is_from_logs(&topic->restored_from)) {
        struct image_topic *deleted =
            kept_find(image, opens ? &topic->restored_from : &c->topic_id);
        if (deleted == NULL || (!opens && c->fate != KEPT_DROPPED)) {
            return (struct apply_result){ .error = KAFKA_UNKNOWN_TOPIC_ID };
        }
        if (!kept_may_become(deleted, (enum kept_fate)c->fate)) {
            return (struct apply_result){ .error = KAFKA_POLICY_VIOLATION };
        }
        deleted->fate = c->fate;
        deleted->is_purging |= !opens;
    }
    if (opens) {
        image_topic_changing(image, topic);
        topic->restored_from = UUID_ZERO;
        image_topic_changed(image, topic);
        image_leader_racks_changed(image, topic);
        NOTIFY(image, configs_changed, IMAGE_TOPIC, text_of(topic->name));
    }
    return (struct apply_result){ .error = KAFKA_NONE };
}
