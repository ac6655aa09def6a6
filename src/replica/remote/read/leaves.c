/* The leaves of manifests, which are downloaded when one of their entries is needed.
 *
 * A leaf never changes, so all manifests of a partition share it. It stays in memory while the
 * node's share allows that, since a leader can then write it again if the bucket loses it.
 *
 * A failed leaf keeps its error for a pause. If the bucket has lost it, the manifests that name it
 * are loaded again, and so become unusable (manifest_load.c). */
#include "replica/remote/internal.h"

enum { LEAVES_AHEAD = 8 };

struct remote_leaf {
    struct list link;         /* in storage->manifests.leaves */
    struct list of_partition; /* the most recently used first */
    struct remote_partition *rp;
    struct manifest_leaf header;
    struct remote_segment *segments; /* `header.n_segments`; NULL: not loaded */
    bool is_downloading;
    struct bucket_request req;
    int error;
    struct remote_backoff backoff;
    uint64_t used_ns;
};

static uint64_t leaf_memory(const struct remote_leaf *leaf)
{
    return sizeof *leaf +
           (leaf->segments != NULL ? leaf->header.n_segments * sizeof *leaf->segments : 0);
}

static void leaf_free(struct remote_leaf *leaf)
{
    struct remote_storage *storage = leaf->rp->storage;
    if (leaf->is_downloading) {
        bucket_cancel(&leaf->req);
        manifests_end_download(storage);
    }
    storage->manifests.leaf_bytes -= leaf_memory(leaf);
    list_remove(&leaf->link);
    list_remove(&leaf->of_partition);
    free(leaf->segments);
    free(leaf);
}

static void leaf_touch(struct remote_leaf *leaf)
{
    leaf->used_ns = remote_now(leaf->rp->storage);
    list_remove(&leaf->link);
    list_push_back(&leaf->rp->storage->manifests.leaves, &leaf->link);
    list_remove(&leaf->of_partition);
    list_push_front(&leaf->rp->leaves, &leaf->of_partition);
}

static struct remote_leaf *leaf_find(const struct remote_partition *rp,
                                     const struct remote_name *name)
{
    list_each (it, (struct list *)&rp->leaves) {
        struct remote_leaf *leaf = container_of(it, struct remote_leaf, of_partition);
        if (remote_name_equal(&leaf->header.name, name)) {
            return leaf;
        }
    }
    return NULL;
}

/* Replaces what is known of that leaf. `segments` may be NULL. */
static struct remote_leaf *leaf_new(struct remote_partition *rp, const struct manifest_leaf *header,
                                    struct remote_segment *segments)
{
    struct remote_leaf *leaf = leaf_find(rp, &header->name);
    if (leaf != NULL) {
        leaf_free(leaf);
    }
    leaf = mem_zalloc(sizeof *leaf);
    leaf->rp = rp;
    leaf->header = *header;
    leaf->segments = segments;
    rp->storage->manifests.leaf_bytes += leaf_memory(leaf);
    list_init(&leaf->link);
    list_init(&leaf->of_partition);
    leaf_touch(leaf);
    return leaf;
}

void leaves_add(struct remote_partition *rp, const struct manifest_leaf *header,
                struct remote_segment *segments)
{
    leaf_new(rp, header, segments);
}

/* ---- downloads --------------------------------------------------------------------------------*/

static void leaf_arrived(struct bucket_request *req, const struct bucket_result *result)
{
    struct remote_leaf *leaf = container_of(req, struct remote_leaf, req);
    struct remote_partition *rp = leaf->rp;
    struct remote_storage *storage = rp->storage;
    struct bytes bytes = result->data.bytes;
    int error = remote_count_result(rp, REMOTE_FETCH, result, bytes.len);
    leaf->is_downloading = false;
    manifests_end_download(storage);
    storage->manifests.leaf_bytes -= leaf_memory(leaf);
    leaf->error = error != 0 ? error : manifest_leaf_entries(&leaf->header, bytes, &leaf->segments);
    storage->manifests.leaf_bytes += leaf_memory(leaf);
    leaf_touch(leaf);
    remote_wake(rp);
    if (leaf->error != 0) {
        remote_back_off(storage, &leaf->backoff);
    }
    if (leaf->error == -ENOENT || leaf->error == -EBADMSG) {
        manifests_doubt_leaf(rp, leaf->header.name);
    }
}

/* Returns 0, -EINPROGRESS or the error of the last download. An older manifest may count more of a
 * leaf's entries than the manifest for which the leaf was loaded. */
static int leaf_want(struct remote_partition *rp, const struct manifest_leaf *header,
                     struct remote_leaf **ret_leaf)
{
    struct remote_leaf *leaf = leaf_find(rp, &header->name);
    if (leaf == NULL || leaf->header.n_segments < header->n_segments) {
        leaf = leaf_new(rp, header, NULL);
    }
    leaf_touch(leaf);
    if (leaf->segments != NULL) {
        *ret_leaf = leaf;
        return 0;
    }
    if (rp->storage->bucket == NULL || leaf->used_ns < leaf->backoff.until_ns) {
        return rp->storage->bucket == NULL ? -ENXIO : leaf->error;
    }
    /* Leaves have a higher limit, so that a loaded manifest does not wait. */
    if (!leaf->is_downloading &&
        manifests_begin_download(rp, 2 * manifests_download_limit(rp->storage))) {
        leaf->is_downloading = true;
        remote_get(rp, &leaf->req, &header->name, 0, header->len, leaf_arrived);
    }
    return -EINPROGRESS;
}

int manifest_run(struct remote_partition *rp, const struct manifest *manifest, int64_t offset,
                 struct segment_run *ret_run)
{
    size_t index = manifest_find_leaf(manifest, offset);
    struct segment_run run = {
        .segments = manifest->segments,
        .n = manifest->n_segments,
        .previous_end = index > 0 ? manifest->leaves[index - 1].name.end : -1,
    };
    check(manifest->n_in_leaves == 0);
    if (index < manifest->n_leaves) {
        struct manifest_leaf *header = &manifest->leaves[index];
        struct remote_leaf *leaf = NULL;
        int error = leaf_want(rp, header, &leaf);
        if (error != 0) {
            return error;
        }
        run.leaf = header;
        run.n = header->n_segments;
        run.segments = leaf->segments + (leaf->header.n_segments - run.n);
        if (header->max_timestamp == INT64_MAX) {
            header->max_timestamp = remote_segments_max_timestamp(run.segments, run.n);
        }
    }
    run.i = remote_segments_find(run.segments, run.n, offset);
    check(run.i < run.n || run.leaf == NULL);
    *ret_run = run;
    return 0;
}

int manifest_segment(struct remote_partition *rp, const struct manifest *manifest, int64_t offset,
                     const struct remote_segment **ret_segment)
{
    struct segment_run run;
    int error = manifest_run(rp, manifest, offset, &run);
    if (error == 0) {
        *ret_segment = run.i < run.n ? &run.segments[run.i] : NULL;
    }
    return error;
}

void leaves_read_ahead(struct remote_partition *rp, const struct manifest *manifest, int64_t offset)
{
    const struct remote_manifests *all = &rp->storage->manifests;
    size_t first = manifest_find_leaf(manifest, offset) + 1;
    struct remote_leaf *leaf;
    for (size_t i = first; i < min_u64(first + LEAVES_AHEAD, manifest->n_leaves) &&
                           all->n_downloads < manifests_download_limit(rp->storage);
         i++) {
        if (manifest->leaves[i].max_timestamp == INT64_MAX) {
            leaf_want(rp, &manifest->leaves[i], &leaf);
        }
    }
}

/* ---- memory -----------------------------------------------------------------------------------*/

bool leaves_are_downloading(const struct remote_partition *rp)
{
    list_each (it, (struct list *)&rp->leaves) {
        if (container_of(it, struct remote_leaf, of_partition)->is_downloading) {
            return true;
        }
    }
    return false;
}

void leaves_prune(struct remote_partition *rp, const struct manifest *manifest, uint64_t before_ns)
{
    list_each (it, &rp->leaves) {
        struct remote_leaf *leaf = container_of(it, struct remote_leaf, of_partition);
        if (leaf->used_ns < before_ns &&
            (manifest == NULL || manifest_leaf_named(manifest, &leaf->header.name) == NULL)) {
            leaf_free(leaf);
        }
    }
}

void leaves_evict(struct remote_storage *storage, uint64_t limit)
{
    list_each (it, &storage->manifests.leaves) {
        struct remote_leaf *leaf = container_of(it, struct remote_leaf, link);
        if (storage->manifests.leaf_bytes <= limit) {
            break;
        }
        if (!leaf->is_downloading && !manifests_are_in_use(leaf->rp, leaf->used_ns)) {
            leaf_free(leaf);
        }
    }
}
