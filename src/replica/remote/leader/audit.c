/* A leader compares the objects of its partition with its manifest.
 *
 * Garbage is deleted (rules T5 and T8): what a lower or this leader epoch has written, the range
 * does not name, and no upload or commit in progress can still bring into it. One sweep marks it,
 * and the next one deletes it, chronik.remote.delete.delay.ms later: replicas with older metadata
 * may still read it. What an abandoned history may have written is a stray, and stays. For
 * the garbage that an epoch's first sweep finds, the delay also continues over restarts.
 *
 * The list ascends, so the sweep needs one leaf after the other, and pauses for each download. An
 * object is judged only with the entries that would name it, and again when it is deleted.
 *
 * A segment that the list lacks is read to make sure, since lists may lag, and is uploaded again if
 * the disk still has its records (rule T11).
 *
 * An audit is due when an epoch begins, once more after the delay for what a former leader wrote
 * late, after each delay while the range changes or a gap in the list awaits its check, and
 * otherwise once a month. */
#include "leader_internal.h"

#include <inttypes.h>

enum { AUDITS_MAX = 8, AUDIT_IDLE_DELAYS = 720, AUDIT_MARKS_MAX = 131072 };

static uint64_t audit_delay(const struct remote_leader *leader)
{
    return min_u64(leader->rp->storage->config.delete_delay_ns, UINT64_MAX / 4 / AUDIT_IDLE_DELAYS);
}

void audit_soon(struct remote_leader *leader)
{
    struct audit *audit = &leader->audit;
    uint64_t soon_ns = remote_now(leader->rp->storage) + audit_delay(leader);
    audit->due_ns = min_u64(audit->due_ns, soon_ns);
    audit->deletable_ns = min_u64(audit->deletable_ns, soon_ns); /* the setting may be lower now */
    audit->has_left_garbage = true;
}

/* ---- garbage ----------------------------------------------------------------------------------*/

/* Returns true if the next manifest may name an object that the current manifest does not name.
 * Only the leaves that the two manifests do not share are in question. */
static bool audit_may_be_named_by(const struct manifest *next, const struct manifest *current,
                                  const struct remote_name *name)
{
    if (name->is_manifest || name->is_leaf) {
        return remote_name_equal(name, &next->name) || manifest_leaf_named(next, name) != NULL;
    }
    size_t i = manifest_find_leaf(next, name->base);
    if (i < next->n_leaves) {
        const struct manifest_leaf *leaf = &next->leaves[i];
        const struct manifest_leaf *same =
            current ? manifest_leaf_named(current, &leaf->name) : NULL;
        return same == NULL || same->n_segments < leaf->n_segments;
    }
    i = manifest_find(next, name->base);
    return i < next->n_segments && remote_name_equal(name, &next->segments[i].name);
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
           (next != NULL && audit_may_be_named_by(next, leader->rp->current.manifest, name));
}

static int audit_compare_marks(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint64_t));
}

/* Returns true if the object's delay is over. It is marked in any case, since its deletion may be
 * refused. */
static bool audit_mark(struct audit *audit, struct text name, uint64_t size)
{
    uint64_t hash = hash_bytes(0, name.data, name.len);
    if (audit->marking.len < AUDIT_MARKS_MAX * sizeof hash) {
        buf_put(&audit->marking, &hash, sizeof hash);
    }
    if (!audit->has_swept &&
        remote_delay_left_ns(audit->sweep.storage, WAIT_GARBAGE, audit->sweep.key) == 0) {
        audit->has_overdue = true;
        return true;
    }
    if (audit->marked.len > 0 && bsearch(&hash, audit->marked.data, audit->marked.len / sizeof hash,
                                         sizeof hash, audit_compare_marks) != NULL) {
        return true;
    }
    audit->n_garbage++;
    audit->garbage_bytes += size;
    audit->has_left_garbage = true;
    return false;
}

enum audit_verdict {
    AUDIT_LOADING, /* a part of the manifest is on its way */
    AUDIT_UNDECIDED,
    AUDIT_NAMED,
    AUDIT_PENDING,
    AUDIT_STRAY,
    AUDIT_UNNAMED,
};

static enum audit_verdict audit_defer(int error)
{
    return error == -EINPROGRESS ? AUDIT_LOADING : AUDIT_UNDECIDED;
}

/* Returns 0, -EINPROGRESS or the error of the last download. An empty range has no manifest. */
static int audit_manifest(struct remote_partition *rp, const struct manifest **ret_manifest)
{
    *ret_manifest = rp->range.manifest > 0 ? remote_manifest(rp) : NULL;
    if (rp->range.manifest == 0 || *ret_manifest != NULL) {
        return 0;
    }
    return rp->current.error != 0 ? rp->current.error : -EINPROGRESS;
}

static enum audit_verdict audit_look_up(struct remote_partition *rp,
                                        const struct manifest *manifest,
                                        const struct remote_name *name)
{
    const struct remote_segment *segment = NULL;
    if (name->is_manifest || name->is_leaf) {
        return remote_name_equal(name, &manifest->name) || manifest_leaf_named(manifest, name)
                   ? AUDIT_NAMED
                   : AUDIT_UNNAMED;
    }
    int error = manifest_segment(rp, manifest, name->base, &segment);
    if (error != 0) {
        return audit_defer(error);
    }
    return segment != NULL && remote_name_equal(name, &segment->name) ? AUDIT_NAMED : AUDIT_UNNAMED;
}

/* An origin's manifests and leaves stay as long as segments that they may list: that cluster needs
 * them if the takeover is undone. */
static enum audit_verdict audit_judge_for_origins(struct remote_partition *rp,
                                                  const struct manifest *manifest,
                                                  const struct remote_name *name)
{
    const struct image_topic *topic = remote_topic(rp);
    const struct remote_segment *first = NULL;
    if (manifest == NULL || !(name->is_manifest || name->is_leaf)) {
        return AUDIT_UNNAMED;
    }
    for (int32_t i = 0; i < topic->n_origins; i++) {
        if (name->epoch < topic->origins[i].below_epoch) {
            int error = manifest_segment(rp, manifest, -1, &first);
            if (error != 0) {
                return audit_defer(error);
            }
            return first->name.epoch < topic->origins[i].below_epoch ? AUDIT_PENDING
                                                                     : AUDIT_UNNAMED;
        }
    }
    return AUDIT_UNNAMED;
}

static enum audit_verdict audit_judge(struct remote_leader *leader, struct remote_name name)
{
    struct remote_partition *rp = leader->rp;
    const struct manifest *manifest;
    int error = audit_manifest(rp, &manifest);
    if (!leader_is_reconciled(leader) || error != 0) {
        return audit_defer(error);
    }
    enum audit_verdict verdict = manifest ? audit_look_up(rp, manifest, &name) : AUDIT_UNNAMED;
    if (verdict != AUDIT_UNNAMED) {
        return verdict;
    }
    bool is_kept = !name.is_manifest && !name.is_leaf && name.end > rp->range.kept_start &&
                   name.base < rp->range.kept_end; /* rule T17 */
    if (is_kept || name.epoch > leader->epoch || audit_is_pending(leader, &name)) {
        return AUDIT_PENDING;
    }
    struct bucket_record record = bucket_record_of(meta_image(rp->storage->replicas->meta));
    if (record.keeps_strays && bucket_record_predates_fork(&record, name.epoch, leader->epoch)) {
        return AUDIT_STRAY;
    }
    return audit_judge_for_origins(rp, manifest, &name);
}

static int audit_prepare(struct sweep *sweep, struct text text)
{
    struct remote_leader *leader = container_of(sweep, struct remote_leader, audit.sweep);
    struct remote_name name;
    if (!remote_name_parse(text, &name)) {
        return 0;
    }
    enum audit_verdict verdict = audit_judge(leader, name);
    return verdict == AUDIT_LOADING ? -EINPROGRESS : verdict == AUDIT_UNDECIDED ? -EAGAIN : 0;
}

bool audit_is_unnamed(struct remote_leader *leader, struct text text)
{
    struct remote_name name;
    if (!remote_name_parse(text, &name) || audit_judge(leader, name) != AUDIT_UNNAMED) {
        return false;
    }
    const struct audit *audit = &leader->audit;
    uint64_t now_ns = remote_now(leader->rp->storage);
    check(audit->has_swept ? now_ns >= audit->deletable_ns : audit->has_overdue); /* T5 */
    check(name.epoch <= leader->epoch && !audit_is_pending(leader, &name));       /* T8 */
    check(leader_is_reconciled(leader));                                          /* T14 */
    return true;
}

/* Returns the end of the segment before one that has just been found in the manifest, or -1. */
static int64_t audit_previous_end(struct remote_partition *rp, const struct remote_name *name)
{
    struct segment_run run;
    check(manifest_run(rp, rp->current.manifest, name->base, &run) == 0);
    return run.i > 0 ? run.segments[run.i - 1].name.end : run.previous_end;
}

/* Notes that the list has an object of the range's manifest. */
static void audit_see(struct remote_leader *leader, const struct remote_name *name)
{
    struct audit *audit = &leader->audit;
    if (name->is_manifest) {
        audit->has_seen_manifest = true;
    } else if (name->is_leaf) {
        audit->n_seen_leaves += name->epoch >= image_first_epoch(remote_topic(leader->rp));
    } else if (audit_previous_end(leader->rp, name) <= audit->seen_end) {
        audit->seen_end = max_i64(audit->seen_end, name->end);
    } else {
        audit->seen_again = min_i64(audit->seen_again, name->base);
    }
}

/* Returns true if the range has the stray's records too, or has expired them: its segment at that
 * offset is of the same history. A rival's history has the same epochs as the cluster's. */
static bool audit_is_redundant(struct remote_partition *rp, const struct remote_name *stray)
{
    const struct remote_segment *segment = NULL;
    if (stray->is_manifest || stray->is_leaf) {
        return true;
    }
    return rp->current.manifest != NULL && !claim_is_of_rival(rp->storage, stray->epoch) &&
           manifest_segment(rp, rp->current.manifest, stray->end - 1, &segment) == 0 &&
           segment != NULL &&
           llabs((int64_t)segment->name.epoch - stray->epoch) < FORK_EPOCHS_APART / 2;
}

static bool audit_is_garbage(struct sweep *sweep, struct text text)
{
    struct remote_leader *leader = container_of(sweep, struct remote_leader, audit.sweep);
    struct audit *audit = &leader->audit;
    struct remote_name name;
    if (!remote_name_parse(text, &name)) {
        return false;
    }
    enum audit_verdict verdict = audit_judge(leader, name);
    bool is_temporary = memchr(text.data, '.', text.len) != NULL;
    if (verdict == AUDIT_NAMED && !is_temporary) {
        audit_see(leader, &name);
    }
    if (verdict == AUDIT_STRAY && !audit_is_redundant(leader->rp, &name)) {
        audit->listed_strays.n++;
        audit->listed_strays.epoch = name.epoch;
        audit->listed_strays.bytes += sweep->size;
    }
    if (verdict != AUDIT_UNNAMED) {
        audit->has_left_garbage |= verdict == AUDIT_STRAY;
        return false;
    }
    return audit_mark(audit, text, sweep->size);
}

/* Returns the lowest epoch of the objects that a sweep lists. Other owners' are left out. */
static int32_t audit_first_epoch(const struct remote_partition *rp)
{
    const struct image_topic *topic = remote_topic(rp);
    for (int32_t i = topic->n_origins; i-- > 0;) {
        if (!owner_may_hold(rp->storage, &topic->origins[i])) {
            return topic->origins[i].below_epoch;
        }
    }
    return 0;
}

/* Moves `seen_end` past the leading segments that a sweep does not list. */
static int audit_skip_unlisted(struct remote_leader *leader, const struct manifest *manifest)
{
    struct remote_partition *rp = leader->rp;
    struct audit *audit = &leader->audit;
    int32_t epoch = audit_first_epoch(rp);
    struct segment_run run;
    for (bool is_done = epoch == 0; !is_done; is_done = run.i < run.n || run.leaf == NULL) {
        int error = manifest_run(rp, manifest, audit->seen_end, &run);
        if (error != 0) {
            return error;
        }
        for (; run.i < run.n && run.segments[run.i].name.epoch < epoch; run.i++) {
            audit->seen_end = run.segments[run.i].name.end;
        }
    }
    return 0;
}

/* What an audit does with the manifest before its sweep. */
static int audit_review_manifest(struct remote_leader *leader, const struct manifest *manifest)
{
    struct remote_partition *rp = leader->rp;
    int32_t own_epoch = image_first_epoch(remote_topic(rp));
    leader->needs_manifest |=
        manifest->start < rp->range.start || manifest_find_leaf(manifest, rp->range.start) > 0;
    if (rp->mode == REMOTE_BACKUP && own_epoch > 0 && !leader->is_rewriting) {
        const struct remote_segment *first = NULL;
        int error = manifest_segment(rp, manifest, rp->range.start, &first);
        if (error != 0) {
            return error;
        }
        /* A restored backup becomes independent of its origins. */
        leader->needs_rewrite |= first != NULL && first->name.epoch < own_epoch;
    }
    return audit_skip_unlisted(leader, manifest);
}

static void audit_pass_turn(struct remote_leader *leader)
{
    struct remote_leaders *leaders = &leader->rp->storage->leaders;
    list_remove(&leader->audit.link);
    if (!leader->audit.is_running) {
        return;
    }
    leader->audit.is_running = false;
    check(leaders->n_audits > 0);
    leaders->n_audits--;
    struct list *next = list_pop_front(&leaders->audit_queue);
    if (next != NULL) {
        remote_wake(container_of(next, struct remote_leader, audit.link)->rp);
    }
}

bool audit_is_running(const struct remote_leader *leader)
{
    return leader->audit.is_running;
}

static void audit_swept(struct sweep *sweep, int error)
{
    struct remote_leader *leader = container_of(sweep, struct remote_leader, audit.sweep);
    struct remote_partition *rp = leader->rp;
    struct audit *audit = &leader->audit;
    audit_pass_turn(leader);
    remote_wake(rp);
    if (error != 0) {
        remote_back_off(rp->storage, &audit->backoff);
        return;
    }
    audit->backoff = (struct remote_backoff){ 0 };
    audit->strays = audit->listed_strays;
    audit->has_left_garbage |= sweep->was_refused;
    bool is_same = rp->range.version == audit->before.version;
    bool has_gap = audit->seen_end < audit->before.end;
    bool is_postponed = has_gap && audit->check_from >= 0; /* an earlier gap is being checked */
    bool is_clean =
        audit->has_swept && !audit->has_left_garbage && !is_postponed && leader->n_uploads == 0;
    audit->due_ns =
        remote_now(rp->storage) + audit_delay(leader) * (is_clean ? AUDIT_IDLE_DELAYS : 1);
    audit->deletable_ns = remote_now(rp->storage) + audit_delay(leader);
    audit->has_swept = true;
    buf_release(&audit->marked);
    audit->marked = audit->marking;
    audit->marking = (struct buf){ 0 };
    if (audit->marked.len > 0) {
        qsort(audit->marked.data, audit->marked.len / sizeof(uint64_t), sizeof(uint64_t),
              audit_compare_marks);
    }
    if (rp->range.manifest > 0 && rp->current.manifest != NULL) {
        const struct manifest *manifest = rp->current.manifest;
        size_t n_leaves = 0;
        for (size_t i = 0; i < manifest->n_leaves; i++) {
            n_leaves += manifest->leaves[i].name.epoch >= image_first_epoch(remote_topic(rp));
        }
        leader->needs_leaves |= is_same && audit->n_seen_leaves < n_leaves;
        leader->needs_manifest |= leader->needs_leaves || (is_same && !audit->has_seen_manifest);
        if (has_gap && !is_postponed) {
            audit->check_from = audit->seen_end;
        }
    }
}

/* Takes its turn first, so that only a few audits load manifests. */
static void audit_sweep(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct remote_leaders *leaders = &rp->storage->leaders;
    struct audit *audit = &leader->audit;
    const struct manifest *manifest;
    if (!audit->is_running && leaders->n_audits == AUDITS_MAX) {
        if (list_empty(&audit->link)) {
            list_push_back(&leaders->audit_queue, &audit->link);
        }
        return;
    }
    audit->seen_end = max_i64(audit->is_running ? audit->seen_end : -1, rp->range.start);
    leaders->n_audits += !audit->is_running;
    audit->is_running = true;
    list_remove(&audit->link);
    int error = audit_manifest(rp, &manifest);
    error = error != 0 || manifest == NULL ? error : audit_review_manifest(leader, manifest);
    if (error != 0) {
        if (error != -EINPROGRESS) {
            audit_pass_turn(leader);
        }
        return;
    }
    buf_clear(&audit->marking);
    audit->before = rp->range;
    audit->listed_strays = (struct stray_objects){ 0 };
    audit->has_left_garbage = audit->has_seen_manifest = false;
    audit->n_seen_leaves = audit->n_garbage = audit->garbage_bytes = 0;
    audit->seen_again = INT64_MAX;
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

/* Objects are often lost in runs, so the next segment becomes the suspect. */
static void audit_checked_suspect(struct bucket_request *req, const struct bucket_result *result)
{
    struct remote_leader *leader = container_of(req, struct remote_leader, audit.check);
    struct remote_partition *rp = leader->rp;
    struct audit *audit = &leader->audit;
    struct remote_index index;
    int error = remote_count_result(rp, REMOTE_FETCH, result, result->data.bytes.len);
    error = error != 0 ? error : remote_segment_verify(result->data.bytes, &audit->checked, &index);
    if (error == -ENOENT || error == -EBADMSG) {
        rp->storage->stats.missing++;
        audit->damaged = audit->checked.name.end - 1;
        audit->suspect = audit->checked.name.end;
    } else if (error == 0 || bucket_is_refusal(error)) {
        audit->suspect = -1;
    } else {
        remote_back_off(rp->storage, &audit->backoff);
    }
    remote_wake(rp);
}

void audit_suspect(struct remote_leader *leader, int64_t suspect)
{
    struct audit *audit = &leader->audit;
    bool is_known = suspect > audit->lost_from && suspect <= audit->lost.name.end;
    if (suspect == REMOTE_SUSPECT_MANIFEST) {
        leader->needs_manifest = leader->needs_leaves = true;
    } else if (audit->suspect < 0 && !is_known) {
        audit->suspect = suspect - 1;
    }
}

/* After a segment that is lost for good, the check goes on with the last one of the run that the
 * list lacks, and then with those that the disk has. */
static void audit_repair(struct remote_leader *leader, const struct manifest *manifest)
{
    struct remote_partition *rp = leader->rp;
    struct audit *audit = &leader->audit;
    const struct remote_segment *segment = NULL;
    int64_t local_start = log_local_start(rp->log);
    if (audit->damaged >= rp->range.start &&
        manifest_segment(rp, manifest, audit->damaged, &segment) != 0) {
        return;
    }
    if (segment == NULL) {
        audit->damaged = -1;
        return;
    }
    bool is_local = max_i64(segment->name.base, rp->range.start) >= local_start;
    char *key = remote_key_of(rp, &segment->name);
    if (is_local && rp->partition->topic->config.log.compact) {
        leader->needs_rewrite = true; /* the log no longer has the same batches */
    } else if (is_local) {
        upload_begin_repair(leader, segment);
    } else {
        audit_note_lost(leader, segment);
        int64_t run_end = min_i64(audit->seen_again, local_start);
        if (audit->check_from >= 0) {
            audit->check_from =
                max_i64(audit->check_from, segment->name.end < run_end ? run_end - 1 : local_start);
        }
    }
    if (!is_local || leader->repair != NULL || leader->needs_rewrite) {
        audit->damaged = -1;
        remote_log_error(
            rp, "the remote segment %s is missing or damaged%s from=%" PRId64 " to=%" PRId64, key,
            is_local ? "; uploading its records again"
                     : ", and its records cannot be read: restore the object from a backup of the "
                       "bucket",
            segment->name.base, segment->name.end - 1);
    }
    free(key);
}

static void audit_check(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct audit *audit = &leader->audit;
    if (rp->range.manifest == 0 || leader->is_rewriting) {
        audit->check_from = audit->damaged = audit->suspect = -1;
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
    const struct remote_segment *segment = NULL;
    if (audit->suspect >= 0 &&
        manifest_segment(rp, manifest, max_i64(audit->suspect, rp->range.start), &segment) != 0) {
        return;
    }
    if (segment != NULL) {
        audit->checked = *segment;
        remote_get(rp, &audit->check, &audit->checked.name, 0,
                   (uint64_t)audit->checked.index_len + audit->checked.bytes,
                   audit_checked_suspect);
        return;
    }
    audit->suspect = -1;
    if (audit->check_from >= 0 &&
        manifest_segment(rp, manifest, max_i64(audit->check_from, rp->range.start), &segment) !=
            0) {
        return;
    }
    if (segment == NULL || segment->name.base >= audit->before.end) {
        audit->check_from = -1;
        return;
    }
    audit->checked = *segment;
    remote_get(rp, &audit->check, &audit->checked.name, 0, audit->checked.index_len, audit_checked);
}

void audit_note_lost(struct remote_leader *leader, const struct remote_segment *segment)
{
    struct audit *audit = &leader->audit;
    if (segment->name.is_leaf) {
        return;
    }
    if (audit->lost.name.end == 0 || segment->name.base < audit->lost_from) {
        audit->lost_from = segment->name.base;
    }
    if (segment->name.end > audit->lost.name.end) {
        audit->lost = *segment;
        audit->lost_backoff = (struct remote_backoff){ 0 };
    }
}

/* The next sweep looks for further ones. */
static void audit_forget_lost(struct remote_leader *leader)
{
    leader->audit.lost = (struct remote_segment){ 0 };
    leader->audit.due_ns = 0;
    buf_clear(&leader->audit.marked); /* their delay is not over */
}

static void audit_checked_lost(struct bucket_request *req, const struct bucket_result *result)
{
    struct remote_leader *leader = container_of(req, struct remote_leader, audit.check);
    struct remote_index index;
    if (remote_count_result(leader->rp, REMOTE_FETCH, result, result->data.bytes.len) == 0 &&
        remote_segment_verify(result->data.bytes, &leader->audit.lost, &index) == 0) {
        audit_forget_lost(leader);
    }
}

/* A lost segment is read from time to time, until it is back or is not needed. */
static void audit_check_lost(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct audit *audit = &leader->audit;
    const struct remote_segment *lost = &audit->lost;
    enum audit_verdict verdict = audit_judge(leader, lost->name);
    if (verdict == AUDIT_LOADING || verdict == AUDIT_UNDECIDED) {
        return;
    }
    if (verdict != AUDIT_NAMED || lost->name.end <= rp->range.start ||
        log_local_start(rp->partition->log) <= rp->range.start) {
        audit_forget_lost(leader);
        return;
    }
    remote_back_off(rp->storage, &audit->lost_backoff);
    remote_get(rp, &audit->check, &lost->name, 0, (uint64_t)lost->index_len + lost->bytes,
               audit_checked_lost);
}

/* ---- the step ---------------------------------------------------------------------------------*/

void audit_step(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct remote_storage *storage = rp->storage;
    struct audit *audit = &leader->audit;
    uint64_t now_ns = remote_now(storage);
    if (sweep_is_running(&audit->sweep)) {
        sweep_resume(&audit->sweep);
        return;
    }
    if (!storage->may_write || !leader_is_reconciled(leader) || now_ns < audit->backoff.until_ns) {
        audit_pass_turn(leader);
        return;
    }
    if (audit->lost.name.end > 0 && audit->check.op == NULL &&
        now_ns >= audit->lost_backoff.until_ns) {
        audit_check_lost(leader);
    }
    if (rp->log != NULL && (audit->check_from >= 0 || audit->damaged >= 0 || audit->suspect >= 0)) {
        audit_check(leader);
    }
    if (rp->range.version > 0 && now_ns >= audit->due_ns) {
        audit_sweep(leader);
    }
}

void audit_init(struct remote_leader *leader)
{
    leader->audit = (struct audit){
        .sweep = { .is_garbage = audit_is_garbage,
                   .done = audit_swept,
                   .prepare = audit_prepare,
                   .proof = { .reason = OBJECT_UNNAMED, .rp = leader->rp } },
        .check_from = -1,
        .suspect = -1,
        .damaged = -1,
    };
    list_init(&leader->audit.link);
}

void audit_release(struct remote_leader *leader)
{
    struct audit *audit = &leader->audit;
    audit_pass_turn(leader);
    sweep_stop(&audit->sweep);
    bucket_cancel(&audit->check);
    buf_release(&audit->marked);
    buf_release(&audit->marking);
}
