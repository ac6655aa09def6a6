/* The leader of a mounted partition looks for the source's newest manifest in each flush interval,
 * and proposes its range. The logs stay empty: each replica skips to the range's end (restart.c).
 * Nothing is written to the bucket, or deleted there.
 *
 * A source writes no further manifest in two cases. If it was taken over, its owner object says so,
 * and the topic has to be mounted again. If all records of the partition have expired, it deletes
 * all of their objects; its backups then show that this is still its bucket. */
#include "leader_internal.h"

#include <chronik/meta/backup.h>

enum { MOUNT_IDLE_LISTS = 6 /* between two looks for these cases */, MOUNT_OWNER_MAX = 256 };

static const char *mount_source(const struct remote_partition *rp)
{
    const struct image_topic *topic = remote_topic(rp);
    return topic->origins[topic->n_origins - 1].cluster_id;
}

/* ---- a source without new manifests -----------------------------------------------------------*/

/* A start never goes back, so the source has to be empty before and after a comparison of the
 * stamps: the store may be an older or an incomplete copy. */
static void mount_listed_backups(struct bucket_request *req, const struct bucket_result *result)
{
    struct remote_leader *leader = container_of(req, struct remote_leader, mount.req);
    const struct remote_storage *storage = leader->rp->storage;
    struct mount *mount = &leader->mount;
    int64_t end = leader->rp->range.end;
    if (remote_count_result(leader->rp, REMOTE_LIST, result, 0) != 0 || result->n_objects == 0 ||
        stamp_holds_bucket(storage)) {
        mount->empty_round = 0;
    } else if (mount->empty_round == 0) {
        mount->empty_round = stamp_last_round(storage);
    } else if (stamp_concluded_round(storage) > mount->empty_round &&
               leader->commit.phase == COMMIT_IDLE) {
        commit_propose(leader, (struct image_remote){ .start = end, .end = end, .last_epoch = -1 });
    }
}

static void mount_listed_objects(struct bucket_request *req, const struct bucket_result *result)
{
    struct remote_partition *rp = container_of(req, struct remote_leader, mount.req)->rp;
    if (remote_count_result(rp, REMOTE_LIST, result, 0) == 0 && result->n_objects == 0 &&
        result->token == NULL) {
        char *prefix = backup_prefix(mount_source(rp));
        bucket_list(rp->storage->bucket, req, prefix, NULL, mount_listed_backups);
        free(prefix);
    }
}

static void mount_got_owner(struct bucket_request *req, const struct bucket_result *result)
{
    struct remote_leader *leader = container_of(req, struct remote_leader, mount.req);
    struct remote_partition *rp = leader->rp;
    struct mount *mount = &leader->mount;
    struct bytes content = result->data.bytes;
    struct text owner = text_trim(text_part((const char *)content.data, content.len));
    if (result->error != -ENOENT && remote_count_result(rp, REMOTE_FETCH, result, 0) != 0) {
        return;
    }
    free(mount->owner);
    mount->owner = NULL;
    if (result->error == 0 && !text_is(owner, mount_source(rp))) {
        mount->owner = text_dup(owner);
        remote_log_error(rp, "the source of this mounted topic was taken over: mount it again, as "
                             "`chronikctl status` shows");
    } else if (mount->newest.base == 0 && rp->range.manifest > 0) {
        char *prefix = remote_prefix(mount_source(rp), &rp->id, rp->partition->index);
        bucket_list(rp->storage->bucket, req, prefix, NULL, mount_listed_objects);
        free(prefix);
    }
}

const char *remote_mount_owner(const struct remote_partition *rp)
{
    return rp != NULL && rp->leader != NULL ? rp->leader->mount.owner : NULL;
}

/* ---- manifests --------------------------------------------------------------------------------*/

static bool mount_sees(struct sweep *sweep, struct text text)
{
    struct mount *mount = container_of(sweep, struct mount, sweep);
    leader_see_manifest(&mount->newest, text);
    return false;
}

static void mount_loaded(struct bucket_request *req, const struct bucket_result *result)
{
    struct remote_leader *leader = container_of(req, struct remote_leader, mount.req);
    struct remote_partition *rp = leader->rp;
    struct manifest *manifest;
    if (remote_count_result(rp, REMOTE_FETCH, result, result->data.bytes.len) != 0) {
        return;
    }
    if (manifest_decode_of(rp, &leader->mount.newest, result->data.bytes, &manifest) != 0) {
        remote_log_error(
            rp, "the newest manifest of the mounted topic is damaged, or of a newer version, so "
                "its new records cannot be read: upgrade this node if the source cluster is newer");
        return;
    }
    struct image_remote range = manifest_range(manifest);
    manifest_free(manifest);
    range.start = max_i64(range.start, rp->range.start);
    if (range.end >= rp->range.end && range.start < range.end &&
        leader->commit.phase == COMMIT_IDLE) {
        commit_propose(leader, range);
    }
}

static void mount_listed(struct sweep *sweep, int error)
{
    struct remote_leader *leader = container_of(sweep, struct remote_leader, mount.sweep);
    struct remote_name current = remote_manifest_name(&leader->rp->range);
    if (leader->mount.newest.base > 0) {
        leader->mount.empty_round = 0;
    }
    if (error == 0 && remote_name_is_newer(&leader->mount.newest, &current)) {
        remote_get(leader->rp, &leader->mount.req, &leader->mount.newest, 0,
                   manifest_bytes_max(MANIFEST_SEGMENTS_MAX), mount_loaded);
    } else if (error == 0 && leader->mount.n_idle++ % MOUNT_IDLE_LISTS == 0) {
        char *key = remote_owner_key(mount_source(leader->rp));
        bucket_get(leader->rp->storage->bucket, &leader->mount.req, key, 0, MOUNT_OWNER_MAX,
                   mount_got_owner);
        free(key);
    }
}

void mount_step(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct remote_storage *storage = rp->storage;
    struct mount *mount = &leader->mount;
    if (storage->bucket == NULL || remote_now(storage) < mount->due_ns ||
        sweep_is_running(&mount->sweep) || mount->req.op != NULL ||
        leader->commit.phase != COMMIT_IDLE) {
        return;
    }
    char *prefix = remote_prefix(mount_source(rp), &rp->id, rp->partition->index);
    char *manifests = mem_sprintf("%sm-", prefix);
    mount->sweep = (struct sweep){ .is_garbage = mount_sees, .done = mount_listed };
    mount->newest = (struct remote_name){ 0 };
    mount->due_ns = remote_now(storage) + storage->config.flush_ns;
    sweep_start(&mount->sweep, storage, manifests);
    free(manifests);
    free(prefix);
}

void mount_release(struct remote_leader *leader)
{
    sweep_stop(&leader->mount.sweep);
    bucket_cancel(&leader->mount.req);
    free(leader->mount.owner);
}
