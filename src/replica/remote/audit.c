/* A leader compares the objects of its partition with its manifest.
 *
 * Garbage is deleted (rules T5 and T8): what a lower or this leader epoch has written, the range
 * does not name, and no upload or commit in progress can still bring into it. An object that the
 * range once named stays for chronik.remote.delete.delay.ms, for replicas with older metadata.
 *
 * A segment that the list lacks is read to make sure, since lists may lag, and is uploaded again if
 * the disk still has its records (rule T11).
 *
 * An audit is due when an epoch begins, once more after the delay for what a former leader wrote
 * late, after each delay while the range changes, and otherwise once a month. */
#include "internal.h"

#include <inttypes.h>

enum { AUDITS_MAX = 8, AUDIT_IDLE_DELAYS = 720 };

static uint64_t audit_delay(const struct remote_leader *leader)
{
    return min_u64(leader->rp->storage->config.delete_delay_ns, UINT64_MAX / 4 / AUDIT_IDLE_DELAYS);
}

void audit_soon(struct remote_leader *leader)
{
    struct audit *audit = &leader->audit;
    uint64_t now_ns = remote_now(leader->rp->storage);
    if (audit->due_ns > now_ns + audit_delay(leader)) {
        audit->due_ns = now_ns + audit_delay(leader);
        audit->mark = leader->rp->range;
        audit->mark_ns = now_ns;
    }
}

/* ---- garbage ----------------------------------------------------------------------------------*/

static bool audit_is_leaf_of(const struct manifest *manifest, const struct remote_name *name)
{
    for (size_t i = 0; name->is_leaf && i < manifest->n_leaves; i++) {
        if (remote_name_equal(&manifest->leaves[i].name, name)) {
            return true;
        }
    }
    return false;
}

static bool audit_is_pending(const struct remote_leader *leader, const struct remote_name *name)
{
    list_each (it, (struct list *)&leader->uploads) {
        if (remote_name_equal(&container_of(it, struct upload, link)->segment.name, name)) {
            return true;
        }
    }
    const struct manifest *next = leader->commit.manifest;
    return (leader->repair != NULL && remote_name_equal(&leader->repair->segment.name, name)) ||
           (next != NULL && (remote_name_equal(&next->name, name) || audit_is_leaf_of(next, name)));
}

/* Returns true if no range since the aged one has named this object, which the current range does
 * not name. */
static bool audit_is_aged(const struct audit *audit, const struct image_remote *range,
                          const struct remote_name *name)
{
    const struct image_remote *aged = &audit->aged;
    if (name->is_manifest) {
        struct remote_name then = remote_manifest_name(aged);
        return name->base > range->version ||
               (name->base <= aged->version && !remote_name_equal(name, &then));
    }
    if (aged->version == 0) {
        return false;
    }
    if (image_remote_is_on(range) && name->end > range->start) {
        return aged->version >= audit->replaced;
    }
    return image_remote_is_on(aged) ? name->end <= aged->start
                                    : aged->version == range->version || name->end <= range->start;
}

static bool audit_is_garbage(struct sweep *sweep, struct text text)
{
    struct remote_leader *leader = container_of(sweep, struct remote_leader, audit.sweep);
    struct remote_partition *rp = leader->rp;
    struct audit *audit = &leader->audit;
    struct remote_name name, current = remote_manifest_name(&rp->range);
    if (!remote_name_parse(text, &name)) {
        return false;
    }
    bool is_temporary = memchr(text.data, '.', text.len) != NULL;
    if (audit->only_looks) {
        bool is_newer = name.base > (current.base > 0 ? current.base : rp->range.version);
        if (name.is_manifest && !is_temporary && is_newer && name.base >= audit->newer.base &&
            name.epoch >= image_first_epoch(remote_topic(rp))) {
            audit->newer = name;
        }
        return false;
    }
    const struct manifest *manifest = current.base > 0 ? remote_manifest(rp) : NULL;
    if (current.base > 0 && manifest == NULL) {
        audit->has_left_garbage = true;
        return false;
    }
    if (remote_name_equal(&name, &current)) {
        audit->has_seen_manifest |= !is_temporary;
        return false;
    }
    if (manifest != NULL && audit_is_leaf_of(manifest, &name)) {
        audit->n_seen_leaves += !is_temporary && name.epoch >= image_first_epoch(remote_topic(rp));
        return false;
    }
    size_t i = manifest != NULL && !name.is_manifest ? manifest_find(manifest, name.base) : 0;
    if (manifest != NULL && i < manifest->n_segments &&
        remote_name_equal(&name, &manifest->segments[i].name)) {
        if (!is_temporary && (i == 0 || manifest->segments[i - 1].name.end <= audit->seen_end) &&
            i <= manifest_find(manifest, audit->seen_end)) {
            audit->seen_end = max_i64(audit->seen_end, name.end);
        }
        return false;
    }
    if (name.epoch > leader->epoch || audit_is_pending(leader, &name)) {
        return false;
    }
    bool is_aged = audit_is_aged(audit, &rp->range, &name);
    audit->has_left_garbage |= !is_aged;
    audit->n_garbage += !is_aged;
    audit->garbage_bytes += is_aged ? 0 : sweep->size;
    return is_aged;
}

static void audit_swept(struct sweep *sweep, int error)
{
    struct remote_leader *leader = container_of(sweep, struct remote_leader, audit.sweep);
    struct remote_partition *rp = leader->rp;
    struct audit *audit = &leader->audit;
    rp->storage->n_audits--;
    remote_wake(rp);
    if (error != 0) {
        audit->due_ns = 0;
        audit->newer.base = audit->only_looks ? 0 : audit->newer.base;
        remote_back_off(rp->storage, &audit->backoff);
        return;
    }
    audit->backoff = (struct remote_backoff){ 0 };
    if (audit->only_looks) {
        audit->has_looked = true;
        return;
    }
    bool is_same = rp->range.version == audit->before.version;
    bool is_clean = is_same && !audit->has_left_garbage && audit->aged.version > 0 &&
                    audit->mark.version == rp->range.version && leader->n_uploads == 0;
    audit->due_ns = audit->mark_ns + audit_delay(leader) * (is_clean ? AUDIT_IDLE_DELAYS : 1);
    if (rp->range.manifest > 0 && rp->current.manifest != NULL) {
        const struct manifest *manifest = rp->current.manifest;
        size_t n_leaves = 0;
        for (size_t i = 0; i < manifest->n_leaves; i++) {
            n_leaves += manifest->leaves[i].name.epoch >= image_first_epoch(remote_topic(rp));
        }
        leader->needs_leaves |= is_same && audit->n_seen_leaves < n_leaves;
        leader->needs_manifest |= manifest->start < rp->range.start || leader->needs_leaves ||
                                  (is_same && !audit->has_seen_manifest);
        if (audit->seen_end < audit->before.end && audit->check_from < 0) {
            audit->check_from = audit->seen_end;
        }
    }
}

/* Returns the offset from which this cluster has written the range's segments. Those of a restored
 * topic's origins are not checked. */
static int64_t audit_own_start(const struct remote_partition *rp)
{
    const struct manifest *manifest = rp->current.manifest;
    int32_t epoch = image_first_epoch(remote_topic(rp));
    int64_t start = rp->range.start;
    for (size_t i = 0;
         manifest != NULL && i < manifest->n_segments && manifest->segments[i].name.epoch < epoch;
         i++) {
        start = max_i64(start, manifest->segments[i].name.end);
    }
    return start;
}

static void audit_sweep(struct remote_leader *leader, bool only_looks)
{
    struct remote_partition *rp = leader->rp;
    struct audit *audit = &leader->audit;
    uint64_t now_ns = remote_now(rp->storage);
    if (audit->mark.version == 0 || now_ns >= audit->mark_ns + audit_delay(leader)) {
        audit->aged = audit->mark;
        audit->mark = rp->range;
        audit->mark_ns = now_ns;
    }
    audit->before = rp->range;
    audit->only_looks = only_looks;
    audit->has_left_garbage = audit->has_seen_manifest = false;
    audit->n_seen_leaves = audit->n_garbage = audit->garbage_bytes = 0;
    audit->seen_end = audit_own_start(rp);
    rp->storage->n_audits++;
    sweep_start_topic(&audit->sweep, rp->storage, remote_topic(rp), rp->partition->index);
}

/* ---- missing segments -------------------------------------------------------------------------*/

static void audit_checked(struct bucket_request *req, const struct bucket_result *result)
{
    struct remote_leader *leader = container_of(req, struct remote_leader, audit.check);
    struct remote_partition *rp = leader->rp;
    struct audit *audit = &leader->audit;
    struct remote_index index;
    int error = remote_count_result(rp, REMOTE_FETCH, result, result->data.bytes.len);
    if (error != 0 && error != -ENOENT) {
        remote_back_off(rp->storage, &audit->backoff);
        return;
    }
    audit->check_from = audit->checked.name.end;
    if (error != 0 || remote_index_parse(result->data.bytes, &audit->checked, &index) != 0) {
        rp->storage->stats.missing++;
        audit->damaged = audit->checked.name.end - 1;
    }
    remote_wake(rp);
}

/* After a segment that is lost for good, the check goes on with those that the disk has. */
static void audit_repair(struct remote_leader *leader, const struct manifest *manifest)
{
    struct remote_partition *rp = leader->rp;
    struct audit *audit = &leader->audit;
    size_t i = manifest_find(manifest, audit->damaged);
    int64_t local_start = log_local_start(rp->log);
    if (i == manifest->n_segments || audit->damaged < rp->range.start) {
        audit->damaged = -1;
        return;
    }
    const struct remote_segment *segment = &manifest->segments[i];
    bool is_local = max_i64(segment->name.base, rp->range.start) >= local_start;
    char *key = remote_key_of(rp, &segment->name);
    if (is_local && rp->partition->topic->config.log.compact) {
        leader->needs_rewrite = true; /* the log no longer has the same batches */
    } else if (is_local) {
        upload_begin_repair(leader, segment);
    } else if (audit->check_from >= 0) {
        audit->check_from = max_i64(audit->check_from, local_start);
    }
    if (!is_local || leader->repair != NULL || leader->needs_rewrite) {
        audit->damaged = -1;
        remote_complain(
            rp, "the remote segment %s is missing or damaged%s from=%" PRId64 " to=%" PRId64, key,
            is_local ? "; uploading its records again"
                     : ", and its records cannot be read: put back a sound copy",
            segment->name.base, segment->name.end - 1);
    }
    free(key);
}

static void audit_check(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct audit *audit = &leader->audit;
    if (rp->range.manifest == 0 || leader->is_rewriting) {
        audit->check_from = audit->damaged = -1;
        return;
    }
    const struct manifest *manifest = remote_manifest(rp);
    if (manifest == NULL || leader->repair != NULL || audit->check.op != NULL) {
        return;
    }
    if (audit->damaged >= 0) {
        audit_repair(leader, manifest);
        return;
    }
    size_t i = manifest_find(manifest, max_i64(audit->check_from, rp->range.start));
    if (i == manifest->n_segments || manifest->segments[i].name.base >= audit->before.end) {
        audit->check_from = -1;
        return;
    }
    audit->checked = manifest->segments[i];
    remote_get(rp, &audit->check, &audit->checked.name, 0, audit->checked.index_len, audit_checked);
}

/* ---- the step ---------------------------------------------------------------------------------*/

void audit_step(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct remote_storage *storage = rp->storage;
    struct audit *audit = &leader->audit;
    uint64_t now_ns = remote_now(storage);
    if (!storage->is_probed || now_ns < audit->backoff.until_ns || audit->sweep.storage != NULL) {
        return;
    }
    if (leader_is_in_gap(leader)) {
        if (!audit->has_looked && storage->n_audits < AUDITS_MAX) {
            audit_sweep(leader, true);
        }
        return;
    }
    if (rp->log != NULL && (audit->check_from >= 0 || audit->damaged >= 0)) {
        audit_check(leader);
    }
    if (rp->range.version > 0 && now_ns >= audit->due_ns && storage->n_audits < AUDITS_MAX &&
        (rp->range.manifest == 0 || remote_manifest(rp) != NULL)) {
        audit_sweep(leader, false);
    }
}

void audit_init(struct remote_leader *leader)
{
    leader->audit = (struct audit){
        .sweep = { .is_garbage = audit_is_garbage, .done = audit_swept },
        .newer_load.rp = leader->rp,
        .check_from = -1,
        .damaged = -1,
    };
}

void audit_release(struct remote_leader *leader)
{
    struct audit *audit = &leader->audit;
    leader->rp->storage->n_audits -= audit->sweep.storage != NULL;
    sweep_stop(&audit->sweep);
    bucket_cancel(&audit->check);
    manifest_load_set(&audit->newer_load, NULL);
}
