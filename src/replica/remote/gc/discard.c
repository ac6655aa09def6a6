/* The gate for deletions of objects (chronik/replica/remote_discard.h). */
#include "replica/remote/internal.h"

#include <chronik/meta/backup.h>

/* Returns true if the key has the prefix, which it frees. */
static bool object_is_under(const char *key, char *prefix)
{
    bool is_under = text_starts_with(text_of(key), prefix);
    free(prefix);
    return is_under;
}

/* Returns the id of the cluster that the key belongs to, or NULL. The caller frees it. */
static char *object_cluster(const char *key, const char *own)
{
    struct text rest = text_of(key);
    if (object_is_under(key, backup_prefix(own)) ||
        object_is_under(key, backup_stamp_prefix(own))) {
        return mem_strdup(own);
    }
    return backup_parse_id(text_cut(&rest, '/'));
}

static bool object_reason_holds(const struct remote_storage *storage, const char *key,
                                const char *cluster, const struct object_proof *proof)
{
    const struct image *image = meta_image(storage->replicas->meta);
    const char *slash = strrchr(key, '/');
    struct text name = text_of(slash != NULL ? slash + 1 : key);
    switch (proof->reason) {
    case OBJECT_KEPT:
        return false;
    case OBJECT_UNNAMED: {
        const struct remote_partition *rp = proof->rp;
        return object_is_under(key, remote_prefix(cluster, &rp->id, rp->partition->index)) &&
               audit_is_unnamed(rp->leader, name);
    }
    case OBJECT_TOPIC_PURGED: {
        const struct image_topic *topic = image_deleted_topic(image, &proof->topic_id);
        return topic != NULL && topic->is_purging &&
               object_is_under(key, remote_prefix(cluster, image_remote_id(topic), -1));
    }
    case OBJECT_BUNDLE_COVERED:
        return object_is_under(key, bundle_prefix(cluster)) && bundle_is_covered(storage, name);
    case OBJECT_BUNDLE_RESTORED:
        return object_is_under(key, bundle_prefix(cluster)) &&
               strcmp(cluster, image_cluster_id(image)) != 0 &&
               image_restore_stage(image) == IMAGE_RESTORED &&
               !bucket_record_of(image).keeps_strays;
    case OBJECT_STAMP_SUPERSEDED:
        return object_is_under(key, backup_stamp_prefix(cluster)) &&
               stamp_is_superseded(storage, name);
    case OBJECT_BACKUP_SUPERSEDED:
        return object_is_under(key, backup_prefix(cluster)) &&
               history_outcome(HISTORY_BACKUP, proof->backup.relation) == HISTORY_USE &&
               proof->backup.n_later >= BACKUPS_KEPT;
    case OBJECT_BACKUP_DROPPED:
        return object_is_under(key, backup_prefix(cluster)) &&
               bucket_record_of(image).dropped_at >= proof->backup.found_at;
    }
    return false;
}

int object_discard(struct replicas *r, struct bucket_request *req, const char *key,
                   const struct object_proof *proof, bucket_done *done)
{
    struct remote_storage *storage = r->remote;
    char *cluster = object_cluster(key, image_cluster_id(meta_image(r->meta)));
    int error = -EPERM;
    if (cluster != NULL && object_reason_holds(storage, key, cluster, proof)) {
        error = owner_permits_deletion(storage, cluster, proof->since_ns);
    }
    free(cluster);
    /* Stamps are deleted within the comparison that has listed them. */
    if (error == 0 && proof->reason != OBJECT_STAMP_SUPERSEDED) {
        error = replicas_may_delete(r) ? stamp_permits_deletion(storage) : -EAGAIN;
    }
    if (error == 0) {
        check(owner_permits_writes(storage)); /* rule T10 */
        check(proof->reason == OBJECT_STAMP_SUPERSEDED || !stamp_holds_bucket(storage)); /* T13 */
        bucket_delete(storage->bucket, req, key, done);
    }
    return error;
}
