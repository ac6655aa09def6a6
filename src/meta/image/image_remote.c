/* Tiered storage in the image: the remote ranges of partitions, deleted topics with objects, and
 * the origins of restored and mounted topics. */
#include "internal.h"

#include <chronik/meta/command.h>

size_t image_deleted_count(const struct image *image)
{
    return image->n_deleted;
}

const struct image_topic *image_deleted_at(const struct image *image, size_t i)
{
    return image->deleted[i];
}

/* Returns the topic's index, or the number of deleted topics. */
static size_t image_find_deleted(const struct image *image, const struct uuid *id)
{
    size_t i = 0;
    while (i < image->n_deleted && !uuid_equal(&image->deleted[i]->id, id)) {
        i++;
    }
    return i;
}

const struct image_topic *image_deleted_topic(const struct image *image, const struct uuid *id)
{
    size_t i = image_find_deleted(image, id);
    return i < image->n_deleted ? image->deleted[i] : NULL;
}

struct image_topic *image_find_undeletable(const struct image *image, const struct uuid *remote_id)
{
    for (size_t i = 0; i < image->n_deleted; i++) {
        if (uuid_equal(image_remote_id(image->deleted[i]), remote_id)) {
            return image->deleted[i]->is_purging ? NULL : image->deleted[i];
        }
    }
    return NULL;
}

void image_swap_objects(struct image_topic *a, struct image_topic *b)
{
    const struct image_topic before = *a;
    check(a->n_partitions == b->n_partitions);
    for (int32_t i = 0; i < a->n_partitions; i++) {
        struct image_remote *range = a->partitions[i].remote;
        a->partitions[i].remote = b->partitions[i].remote;
        b->partitions[i].remote = range;
    }
    a->origins = b->origins;
    a->n_origins = b->n_origins;
    b->origins = before.origins;
    b->n_origins = before.n_origins;
}

void image_undelete(struct image *image, struct image_topic *topic)
{
    struct image_topic *deleted = image_find_undeletable(image, &topic->remote_id);
    image_swap_objects(topic, deleted);
    for (int32_t i = 0; i < topic->n_partitions; i++) { /* the objects have the same epochs */
        const struct image_hidden *hidden = deleted->partitions[i].hidden;
        topic->partitions[i].hidden = hidden != NULL ? mem_dup(hidden, sizeof *hidden) : NULL;
    }
    if (deleted->fate == KEPT_WAITING && deleted->deleted_ms > 0) {
        deleted->fate = KEPT_RESTORED; /* from the bucket alone */
    }
    image_forget_objects(image, deleted);
}

bool image_remote_is_valid(const struct image_remote *r)
{
    return r->version > 0 && r->version < INT64_MAX / 2 && r->start <= r->end &&
           (r->start >= 0 || (r->start == -1 && r->end == -1)) && r->manifest >= 0 &&
           r->manifest < INT64_MAX / 2 && (r->manifest == 0) == (r->start == r->end) &&
           r->bytes >= 0;
}

const char *image_origin_of(const struct image *image, const struct image_topic *topic,
                            int32_t epoch)
{
    for (int32_t i = 0; i < topic->n_origins; i++) {
        if (epoch < topic->origins[i].below_epoch) {
            return topic->origins[i].cluster_id;
        }
    }
    return image->cluster_id;
}

struct image_remote image_first_remote(const struct command_create_partitions_remote *from)
{
    struct image_remote remote = { 0 }, *to = &remote;
    REMOTE_FIELDS(COPY_FIELD, NO_ARRAY)
    return remote;
}

bool image_origins_are_valid(const struct command_create_partitions *c)
{
    const struct command_create_partitions_made *made = c->made;
    int32_t n_origins = made != NULL ? made->n_origins : 0;
    for (int32_t i = 0; i < c->n_partitions; i++) {
        if (c->partitions[i].remote != NULL) {
            struct image_remote remote = image_first_remote(c->partitions[i].remote);
            if (n_origins == 0 || !image_remote_is_valid(&remote)) {
                return false;
            }
        }
    }
    for (int32_t i = 0; i < n_origins; i++) {
        const struct command_create_partitions_origin *o = &made->origins[i];
        if (o->cluster_id.len == 0 || !image_name_fits(o->cluster_id) ||
            o->below_epoch <= (i > 0 ? o[-1].below_epoch : 0) ||
            (made->is_mounted && o->is_owned)) {
            return false;
        }
    }
    return made == NULL ||
           (n_origins <= IMAGE_ORIGINS_MAX && (n_origins > 0 || !made->is_mounted) &&
            made->n_restored_ends <= c->n_partitions);
}

/* The next version would look like the proposed one to the leader. */
void image_void_proposals(struct image *image, struct image_topic *topic)
{
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        struct image_remote *range = topic->partitions[i].remote;
        if (image_remote_is_on(range)) {
            image_partition_changing(image, topic, i);
            range->version += 2;
            image_partition_changed(image, topic, i);
            NOTIFY(image, partition_changed, topic, i);
        }
    }
}

/* Rule T4: only the leader changes the range, from the version that it knows, and only forwards. */
static bool change_remote(struct image *image, const struct command_set_remote_change *from)
{
    struct image_topic *topic = image_find_topic(image, &from->topic_id);
    struct image_remote after = { 0 }, *to = &after;
    if (topic == NULL || from->partition < 0 || from->partition >= topic->n_partitions) {
        return false;
    }
    struct image_partition *p = &topic->partitions[from->partition];
    const struct image_remote *before = p->remote;
    REMOTE_FIELDS(COPY_FIELD, NO_ARRAY)
    if (from->leader_epoch != p->leader_epoch || !image_remote_is_valid(&after) ||
        after.version != (before != NULL ? before->version : 0) + 1) {
        return false;
    }
    if (before != NULL && image_remote_is_on(&after) &&
        (after.start < before->start || after.end < before->end)) {
        return false;
    }
    if (before == NULL || (before->manifest == 0) != (after.manifest == 0) ||
        image_remote_is_on(before) != image_remote_is_on(&after)) {
        image->revision = image->index;
    }
    image_partition_changing(image, topic, from->partition);
    free(p->remote);
    p->remote = mem_dup(&after, sizeof after);
    image_partition_changed(image, topic, from->partition);
    NOTIFY(image, partition_changed, topic, from->partition);
    return true;
}

struct apply_result image_apply_set_remote(struct image *image, const void *body)
{
    const struct command_set_remote *c = body;
    struct apply_result result = { .error = KAFKA_NONE };
    for (int32_t i = 0; i < c->n_changes; i++) {
        if (!change_remote(image, &c->changes[i])) {
            result.error = KAFKA_INVALID_UPDATE_VERSION;
        }
    }
    return result;
}

struct apply_result image_apply_purge_topic(struct image *image, const void *body)
{
    const struct command_purge_topic *c = body;
    if (c->fate != KEPT_WAITING) {
        return image_apply_fate(image, c);
    }
    size_t i = image_find_deleted(image, &c->topic_id);
    if (i == image->n_deleted || (c->is_done && !image->deleted[i]->is_purging)) {
        return (struct apply_result){ .error = KAFKA_UNKNOWN_TOPIC_ID };
    }
    image->deleted[i]->is_purging = true;
    if (c->is_done) {
        image_forget_objects(image, image->deleted[i]);
    }
    return (struct apply_result){ .error = KAFKA_NONE };
}

uint64_t image_revision(const struct image *image)
{
    return image->revision;
}

enum image_restore_stage image_restore_stage(const struct image *image)
{
    return image->restore_stage;
}

bool image_topic_is_copied(const struct image_topic *topic)
{
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        if (image_remote_is_on(topic->partitions[i].remote)) {
            return true;
        }
    }
    return false;
}

struct apply_result image_apply_set_restore(struct image *image, const void *body)
{
    const struct command_set_restore *c = body;
    if (c->stage != (int)image->restore_stage + 1 || c->stage > IMAGE_RESTORED) {
        return (struct apply_result){ .error = KAFKA_INVALID_REQUEST };
    }
    image->restore_stage = (enum image_restore_stage)c->stage;
    return (struct apply_result){ .error = KAFKA_NONE };
}
