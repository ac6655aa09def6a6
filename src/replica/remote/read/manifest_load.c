/* Downloads a partition's manifest, and keeps the node's manifests within their memory.
 *
 * Leaves are left to leaves.c. Only a range on hold has all of them checked, one after the other,
 * and a leaf that a download has found missing or damaged is checked again.
 *
 * Such a leaf costs only its offsets. Below the range's start it does not matter. Above it, only
 * readers get the manifest: the range is on hold, so no object is deleted, until the leaf is back
 * or the start has passed it. */
#include "replica/remote/internal.h"

#include <inttypes.h>

enum { MANIFEST_IDLE_TICKS = 600, MANIFEST_DOWNLOADS_MAX = 32 };

/* ---- the node's manifests ---------------------------------------------------------------------*/

void manifests_init(struct remote_storage *storage)
{
    list_init(&storage->manifests.loads);
    list_init(&storage->manifests.leaves);
    list_init(&storage->manifests.queue);
}

/* All downloads may arrive in one turn, during which none of them can be evicted. */
unsigned manifests_download_limit(const struct remote_storage *storage)
{
    uint64_t n_fitting = budget_bytes(storage->replicas->memory_bytes, BUDGET_MANIFESTS) /
                         (MANIFEST_LEAF_MAX * sizeof(struct remote_segment));
    return (unsigned)min_u64(max_u64(n_fitting, 1), MANIFEST_DOWNLOADS_MAX);
}

bool manifests_begin_download(struct remote_partition *rp, unsigned limit)
{
    struct remote_manifests *all = &rp->storage->manifests;
    if (all->n_downloads < limit) {
        list_remove(&rp->download_link);
        all->n_downloads++;
        return true;
    }
    if (list_empty(&rp->download_link)) {
        list_push_back(&all->queue, &rp->download_link);
    }
    return false;
}

void manifests_end_download(struct remote_storage *storage)
{
    struct remote_manifests *all = &storage->manifests;
    check(all->n_downloads > 0);
    if (--all->n_downloads < manifests_download_limit(storage) && !list_empty(&all->queue)) {
        struct list *link = list_pop_front(&all->queue);
        remote_wake(container_of(link, struct remote_partition, download_link));
    }
}

/* A download stays until the step that it has woken. */
bool manifests_are_in_use(const struct remote_partition *rp, uint64_t used_ns)
{
    return used_ns == remote_now(rp->storage) || !list_empty(&rp->step.link);
}

bool manifests_have_room_for_new(const struct remote_storage *storage)
{
    return storage->manifests.new_bytes <
           budget_bytes(storage->replicas->memory_bytes, BUDGET_MANIFESTS) / 2;
}

/* Leaves go first, down to a quarter of the memory, since the manifests know their timestamps. */
static void manifests_evict(struct remote_storage *storage)
{
    struct remote_manifests *all = &storage->manifests;
    uint64_t memory = budget_bytes(storage->replicas->memory_bytes, BUDGET_MANIFESTS);
    memory -= min_u64(all->new_bytes, memory / 2);
    leaves_evict(storage, max_u64(memory - min_u64(all->bytes, memory), memory / 4));
    list_each (it, &all->loads) {
        struct manifest_load *load = container_of(it, struct manifest_load, link);
        const struct remote_partition *rp = load->rp;
        if (all->bytes + min_u64(all->leaf_bytes, memory / 4) <= memory) {
            break;
        }
        if (!manifests_are_in_use(rp, load->used_ns) && !leaves_are_downloading(rp) &&
            (rp->leader == NULL || !audit_is_running(rp->leader))) {
            manifest_load_set(load, NULL);
        }
    }
}

static uint64_t manifests_idle_before_ns(const struct remote_storage *storage)
{
    uint64_t now_ns = remote_now(storage);
    return now_ns - min_u64(MANIFEST_IDLE_TICKS * storage->config.tick_ns, now_ns);
}

void manifest_load_expire(struct manifest_load *load)
{
    if (load->manifest != NULL && load->used_ns < manifests_idle_before_ns(load->rp->storage)) {
        manifest_load_set(load, NULL);
    }
}

void manifests_expire(struct remote_partition *rp)
{
    manifest_load_expire(&rp->current);
    if (rp->current.manifest == NULL) {
        leaves_prune(rp, NULL, manifests_idle_before_ns(rp->storage));
    }
    manifests_evict(rp->storage);
}

void manifests_release(struct remote_partition *rp)
{
    list_remove(&rp->download_link);
    manifest_load_set(&rp->current, NULL);
    leaves_prune(rp, NULL, UINT64_MAX);
}

/* ---- one manifest -----------------------------------------------------------------------------*/

uint64_t manifest_memory(const struct manifest *manifest)
{
    return manifest == NULL ? 0
                            : sizeof *manifest + manifest->producers.len +
                                  manifest->n_leaves * sizeof *manifest->leaves +
                                  manifest->n_segments * sizeof *manifest->segments;
}

static void manifest_load_cancel(struct manifest_load *load)
{
    if (load->is_downloading) {
        bucket_cancel(&load->req);
        manifests_end_download(load->rp->storage);
    }
    load->is_downloading = false;
    manifest_free(load->partial);
    load->partial = NULL;
}

/* Frees the manifest in `*place`, and takes over the new one. */
static void manifest_replace(struct remote_storage *storage, struct manifest **place,
                             struct manifest *manifest)
{
    storage->manifests.bytes += manifest_memory(manifest) - manifest_memory(*place);
    manifest_free(*place);
    *place = manifest;
}

/* A new manifest was copied before its commit, and leaves may have been loaded since then. */
static void manifest_inherit_timestamps(struct manifest *manifest, const struct manifest *previous)
{
    for (size_t i = 0; i < manifest->n_leaves; i++) {
        struct manifest_leaf *leaf = &manifest->leaves[i];
        const struct manifest_leaf *known =
            leaf->max_timestamp == INT64_MAX ? manifest_leaf_named(previous, &leaf->name) : NULL;
        if (known != NULL && known->n_segments == leaf->n_segments) {
            leaf->max_timestamp = known->max_timestamp;
        }
    }
}

void manifest_load_set(struct manifest_load *load, struct manifest *manifest)
{
    struct remote_partition *rp = load->rp;
    if (manifest != NULL && load->manifest != NULL) {
        manifest_inherit_timestamps(manifest, load->manifest);
    }
    if (load->is_evictable && load->manifest != NULL) {
        list_remove(&load->link);
    }
    manifest_load_cancel(load);
    manifest_replace(rp->storage, &load->incomplete, NULL);
    manifest_replace(rp->storage, &load->manifest, manifest);
    *load = (struct manifest_load){ .rp = rp,
                                    .is_evictable = load->is_evictable,
                                    .checks_leaves = load->checks_leaves,
                                    .name = manifest ? manifest->name : (struct remote_name){ 0 },
                                    .manifest = manifest,
                                    .used_ns = remote_now(rp->storage) };
    if (load->is_evictable && manifest != NULL) {
        list_push_back(&rp->storage->manifests.loads, &load->link);
        leaves_prune(rp, manifest, UINT64_MAX);
    }
}

/* `name`: of the object that has failed. */
static void manifest_load_fail(struct manifest_load *load, struct remote_name name, int error)
{
    struct remote_partition *rp = load->rp;
    manifest_load_cancel(load);
    load->error = error;
    load->failed = name;
    remote_back_off(rp->storage, &load->backoff);
    remote_wake(rp);
    if (!manifest_is_lost(load) || (load == &rp->current && substitute_is_needed(rp))) {
        return;
    }
    char *key = remote_key_of(rp, &name);
    const char *fault = error == -ENOENT
                            ? "is missing: check chronik.remote, or put it back"
                            : "is damaged: restore the object from a backup of the bucket";
    rp->storage->stats.missing++;
    if (error == -ENOTSUP) {
        fault = "was written by a newer version: upgrade this node";
    }
    if (name.is_leaf && load == &rp->current) {
        remote_log_error(rp, "the manifest part %s %s; chronikctl recover shows the other choices",
                         key, fault);
    } else {
        remote_log_error(rp,
                         "the manifest %s %s; until then the partition's disks keep all records",
                         key, fault);
    }
    free(key);
}

static void manifest_leaf_checked(struct bucket_request *req, const struct bucket_result *result);

/* Downloads the next leaf that has to be checked, or else ends the load. */
static void manifest_check_leaves(struct manifest_load *load)
{
    struct remote_partition *rp = load->rp;
    struct manifest *manifest = load->partial;
    while (load->next_leaf > 0) {
        const struct manifest_leaf *leaf = &manifest->leaves[--load->next_leaf];
        if (leaf->name.end > rp->range.start && (load->checks_leaves || rp->range.on_hold ||
                                                 remote_name_equal(&leaf->name, &rp->doubted))) {
            remote_get(rp, &load->req, &leaf->name, 0, leaf->len, manifest_leaf_checked);
            return;
        }
    }
    load->partial = NULL;
    manifest_load_set(load, manifest);
    remote_wake(rp);
}

static void manifest_leaf_checked(struct bucket_request *req, const struct bucket_result *result)
{
    struct manifest_load *load = container_of(req, struct manifest_load, req);
    struct remote_partition *rp = load->rp;
    const struct manifest_leaf leaf = load->partial->leaves[load->next_leaf];
    struct remote_segment *segments = NULL;
    int error = remote_count_result(rp, REMOTE_FETCH, result, result->data.bytes.len);
    error = error != 0 ? error : manifest_leaf_entries(&leaf, result->data.bytes, &segments);
    if (error == 0) {
        if (remote_name_equal(&leaf.name, &rp->doubted)) {
            rp->doubted = (struct remote_name){ 0 };
        }
        leaves_add(rp, &leaf, segments);
        remote_wake(rp); /* the step evicts other leaves */
        manifest_check_leaves(load);
        return;
    }
    if ((error == -ENOENT || error == -EBADMSG) && load == &rp->current) {
        manifest_replace(rp->storage, &load->incomplete, load->partial);
        load->partial = NULL;
        load->lost_leaf = rp->doubted = leaf.name;
    }
    manifest_load_fail(load, leaf.name, error);
}

bool manifest_is_doubted(const struct manifest_load *load)
{
    const struct remote_partition *rp = load->rp;
    return load->manifest != NULL && rp->doubted.end > rp->range.start &&
           manifest_leaf_named(load->manifest, &rp->doubted) != NULL;
}

void manifests_doubt_leaf(struct remote_partition *rp, struct remote_name name)
{
    if (rp->substitute != NULL) { /* it needs its first leaf even below the range's start */
        substitute_invalidate(rp, &name);
    }
    if (name.end <= rp->range.start) {
        return;
    }
    rp->doubted = name;
    if (manifest_is_doubted(&rp->current) && rp->range.manifest > 0) {
        manifest_load_set(&rp->current, NULL);
        remote_manifest(rp);
    }
}

int manifest_decode_of(const struct remote_partition *rp, const struct remote_name *name,
                       struct bytes bytes, struct manifest **ret_manifest)
{
    return manifest_decode_as(bytes, &rp->id, rp->partition->index, name, ret_manifest);
}

static void manifest_loaded(struct bucket_request *req, const struct bucket_result *result)
{
    struct manifest_load *load = container_of(req, struct manifest_load, req);
    struct remote_partition *rp = load->rp;
    struct manifest *manifest = NULL;
    int error = remote_count_result(rp, REMOTE_FETCH, result, result->data.bytes.len);
    error = error != 0 ? error : manifest_decode_of(rp, &load->name, result->data.bytes, &manifest);
    if (error != 0 || (load == &rp->current && manifest_end(manifest) != rp->range.end)) {
        manifest_free(manifest);
        manifest_load_fail(load, load->name, error != 0 ? error : -EBADMSG);
        return;
    }
    load->partial = manifest;
    load->next_leaf = manifest->n_leaves;
    manifest_check_leaves(load);
}

const struct manifest *manifest_load_get(struct manifest_load *load, const struct remote_name *name,
                                         size_t n_segments_max)
{
    struct remote_storage *storage = load->rp->storage;
    if (!remote_name_equal(&load->name, name)) {
        manifest_load_set(load, NULL);
        load->name = *name;
    }
    load->used_ns = remote_now(storage);
    if (load->is_evictable && load->manifest != NULL) {
        list_remove(&load->link);
        list_push_back(&storage->manifests.loads, &load->link);
    }
    if (load->manifest != NULL || load->is_downloading || load->used_ns < load->backoff.until_ns) {
        return load->manifest;
    }
    if (storage->bucket == NULL) {
        load->error = -ENXIO;
        remote_log_error(load->rp, "records are in a bucket, but this node has none: set "
                                   "chronik.remote as on the other nodes");
        return NULL;
    }
    if (manifests_begin_download(load->rp, manifests_download_limit(storage))) {
        load->is_downloading = true;
        remote_get(load->rp, &load->req, name, 0, manifest_bytes_max(n_segments_max),
                   manifest_loaded);
    }
    return NULL;
}

const struct remote_name *manifest_lost_leaf(const struct manifest_load *load)
{
    return load->incomplete != NULL ? &load->lost_leaf : NULL;
}

const struct manifest *remote_manifest(struct remote_partition *rp)
{
    struct remote_name name = remote_manifest_name(&rp->range);
    check(rp->range.manifest > 0);
    return manifest_load_get(&rp->current, &name, (size_t)rp->range.n_segments);
}

const struct manifest *remote_readable_manifest(struct remote_partition *rp, int *ret_error)
{
    if (substitute_is_needed(rp)) {
        return substitute_manifest(rp, ret_error);
    }
    const struct manifest *manifest = remote_manifest(rp);
    *ret_error = rp->current.error;
    return manifest != NULL ? manifest : rp->current.incomplete;
}
