/* The leader of a mounted partition looks for the source's newest manifest in each flush interval,
 * and proposes its range. The logs stay empty: each replica skips to the range's end (restart.c).
 * Nothing is written to the bucket, or deleted there. */
#include "internal.h"

static bool mount_sees(struct sweep *sweep, struct text text)
{
    struct mount *mount = container_of(sweep, struct mount, sweep);
    char *whole = mem_sprintf("m-%.*s", TEXT_ARG(text));
    struct remote_name name;
    if (strchr(whole, '.') == NULL && remote_name_parse(text_of(whole), &name) &&
        remote_name_is_newer(&name, &mount->newest)) {
        mount->newest = name;
    }
    free(whole);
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
        remote_complain(rp, "the newest manifest of the mounted topic is damaged, or of a newer "
                            "version");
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
    if (error == 0 && remote_name_is_newer(&leader->mount.newest, &current)) {
        remote_get(leader->rp, &leader->mount.req, &leader->mount.newest, 0,
                   manifest_bytes_max(MANIFEST_SEGMENTS_MAX), mount_loaded);
    }
}

void mount_step(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct remote_storage *storage = rp->storage;
    struct mount *mount = &leader->mount;
    if (storage->bucket == NULL || remote_now(storage) < mount->due_ns ||
        mount->sweep.storage != NULL || mount->req.op != NULL ||
        leader->commit.phase != COMMIT_IDLE) {
        return;
    }
    const struct image_topic *topic = remote_topic(rp);
    char *prefix = remote_prefix(topic->origins[topic->n_origins - 1].cluster_id, &rp->id,
                                 rp->partition->index);
    char *manifests = mem_sprintf("%sm-", prefix);
    *mount = (struct mount){ .sweep = { .is_garbage = mount_sees, .done = mount_listed },
                             .due_ns = remote_now(storage) + storage->config.flush_ns };
    sweep_start(&mount->sweep, storage, manifests);
    free(manifests);
    free(prefix);
}

void mount_release(struct remote_leader *leader)
{
    sweep_stop(&leader->mount.sweep);
    bucket_cancel(&leader->mount.req);
}
