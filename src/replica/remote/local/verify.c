/* Before records leave a disk, the replica reads one byte of each object that a reader of those
 * records would need: the manifest, its leaves and the remote segments (rule T3).
 *
 * Unlike a list, a read never lags, and fails for an archived object. The last byte also shows that
 * an object is not truncated. A missing object is reported to the leader, which repairs it. Records
 * that the manifest does not list are kept in a stray instead (rule T18). */
#include "replica/remote/internal.h"

enum {
    VERIFICATIONS_MAX = 8,      /* of a node at a time, so that consumers' downloads do not wait */
    VERIFY_SEGMENTS_MAX = 4096, /* in one pass */
    VERIFY_RECENT_TICKS = 120,
};

struct verified_object {
    struct remote_name name;
    uint64_t at;
};

static void verify_end_pass(struct remote_partition *rp)
{
    struct remote_verify *verify = &rp->verify;
    list_remove(&verify->link);
    if (verify->objects == NULL) {
        return;
    }
    bucket_cancel(&verify->req);
    free(verify->objects);
    verify->objects = NULL;
    check(rp->storage->n_verifications > 0);
    rp->storage->n_verifications--;
    struct list *next = list_pop_front(&rp->storage->verify_queue);
    if (next != NULL) {
        remote_wake(container_of(next, struct remote_partition, verify.link));
    }
}

void verify_reset(struct remote_partition *rp)
{
    verify_end_pass(rp);
    rp->verify.from = rp->verify.end = rp->verify.searched = 0;
}

/* The first failure may be that of an object which newer metadata no longer names. */
static void verify_fail(struct remote_partition *rp, int64_t suspect)
{
    if (suspect > 0 && rp->verify.backoff.n_failures > 0) {
        remote_suspect(rp, suspect);
    }
    remote_back_off(rp->storage, &rp->verify.backoff);
    verify_end_pass(rp);
}

static void verify_arrived(struct bucket_request *req, const struct bucket_result *result)
{
    struct remote_partition *rp = container_of(req, struct remote_partition, verify.req);
    struct remote_verify *verify = &rp->verify;
    const struct remote_name *name = &verify->objects[verify->next++].name;
    bool is_segment = !name->is_manifest && !name->is_leaf;
    int error = remote_count_result(rp, REMOTE_FETCH, result, 0);
    if (error != 0 || result->data.bytes.len == 0) {
        int64_t suspect = is_segment ? name->end : REMOTE_SUSPECT_MANIFEST;
        verify_fail(rp, error == 0 || error == -ENOENT ? suspect : 0);
        return;
    }
    bool is_last = verify->next == verify->n_objects;
    if (is_segment || is_last) {
        check(!is_segment || name->base <= verify->end); /* rule T18 */
        verify->end = is_last ? verify->target : name->end;
        verify->shown_ns = remote_now(rp->storage);
        verify->backoff = (struct remote_backoff){ 0 };
    }
    if (is_last) {
        verify_end_pass(rp);
        remote_wake(rp);
    } else {
        const struct verified_object *object = &verify->objects[verify->next];
        remote_get(rp, req, &object->name, object->at, 1, verify_arrived);
    }
}

/* A pass covers adjacent segments of one run of the manifest, or else the gap before them. */
static void verify_begin_pass(struct remote_partition *rp, const struct manifest *manifest,
                              int64_t end)
{
    struct remote_verify *verify = &rp->verify;
    struct segment_run run;
    int error = manifest_run(rp, manifest, verify->end, &run);
    if (error != 0) {
        if (error != -EINPROGRESS) {
            verify_fail(rp, 0);
        }
        return;
    }
    size_t first = run.i, n = 0;
    size_t last = min_u64(remote_segments_find(run.segments, run.n, end - 1),
                          min_u64(first + VERIFY_SEGMENTS_MAX, run.n) - 1);
    check(first <= last && last < run.n);
    int64_t base = run.segments[first].name.base;
    if (base > verify->end) {
        if (only_copy_is_kept(rp->partition, verify->end, base)) {
            verify->end = base;
            verify->shown_ns = remote_now(rp->storage);
            remote_wake(rp);
        }
        return;
    }
    for (size_t i = first; i < last; i++) {
        if (run.segments[i + 1].name.base > run.segments[i].name.end) {
            last = i;
        }
    }
    verify->target = min_i64(end, run.segments[last].name.end);
    verify->objects = mem_zalloc_array(3 + last - first, sizeof *verify->objects);
    verify->objects[n++].name = manifest->name;
    if (run.leaf != NULL) {
        verify->objects[n++] = (struct verified_object){ run.leaf->name, run.leaf->len - 1 };
    }
    for (size_t i = first; i <= last; i++) {
        const struct remote_segment *segment = &run.segments[i];
        verify->objects[n++] =
            (struct verified_object){ segment->name,
                                      (uint64_t)segment->index_len + segment->bytes - 1 };
    }
    verify->n_objects = n;
    verify->next = 0;
    list_remove(&verify->link);
    rp->storage->n_verifications++;
    remote_get(rp, &verify->req, &manifest->name, 0, 1, verify_arrived);
}

/* A gap begins before an unclean election, so other partitions need no manifest for this search. */
void verify_keep_gaps(struct remote_partition *rp)
{
    struct partition *p = rp->partition;
    const struct image_partition *state = partition_metadata(p);
    int64_t at = max_i64(rp->verify.searched, max_i64(log_local_start(rp->log), rp->range.start));
    if (state == NULL || !only_copy_may_have_been_off(p) || !rp->storage->is_matched ||
        rp->range.on_hold) {
        return;
    }
    while (at < min_i64(rp->range.end, log_end(rp->log)) &&
           log_epoch_at(rp->log, at) < only_copy_election_epoch(state)) {
        const struct manifest *manifest = remote_manifest(rp);
        const struct remote_segment *segment = NULL;
        if (manifest == NULL || manifest_segment(rp, manifest, at, &segment) != 0 ||
            segment == NULL || !only_copy_is_kept(p, at, segment->name.base)) {
            return;
        }
        rp->verify.searched = at = segment->name.end;
    }
}

uint64_t verify_progress_ns(const struct remote_partition *rp)
{
    bool is_hindered = rp->verify.backoff.n_failures > 0 || rp->current.error != 0 ||
                       !rp->storage->is_matched || rp->range.on_hold;
    return is_hindered ? rp->verify.shown_ns : rp->storage->fetched_ns;
}

int64_t verify_up_to(struct remote_partition *rp, int64_t end)
{
    struct remote_storage *storage = rp->storage;
    struct remote_verify *verify = &rp->verify;
    uint64_t now_ns = remote_now(storage);
    int64_t from = max_i64(log_local_start(rp->log), rp->range.start);
    bool is_recent = now_ns - verify->shown_ns <= VERIFY_RECENT_TICKS * storage->config.tick_ns;
    check(end <= rp->range.end);
    if (!only_copy_permits_start(rp->partition, rp->range.start)) {
        return min_i64(log_local_start(rp->log), end);
    }
    if (from < verify->from || (verify->end > from && !is_recent)) {
        verify_reset(rp);
    }
    verify->from = from;
    verify->end = max_i64(verify->end, from);
    if (verify->end >= end || verify->objects != NULL || now_ns < verify->backoff.until_ns ||
        !storage->is_matched || rp->range.on_hold) {
        return min_i64(verify->end, end);
    }
    if (storage->n_verifications == VERIFICATIONS_MAX) {
        if (list_empty(&verify->link)) {
            list_push_back(&storage->verify_queue, &verify->link);
        }
        return verify->end;
    }
    const struct manifest *manifest = remote_manifest(rp);
    if (manifest != NULL) {
        verify_begin_pass(rp, manifest, end);
    } else if (manifest_is_lost(&rp->current)) {
        verify_fail(rp, REMOTE_SUSPECT_MANIFEST);
    }
    return min_i64(verify->end, end);
}
