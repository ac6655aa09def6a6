/* Rule T14. Before a leader writes or deletes, and when its manifest is lost, it looks for the
 * partition's newest manifest. If the range names another one, then the newest is:
 *
 *   an orphan     a former leader wrote it, and never had it committed. It is garbage, unless it
 *                 adopts an accepted one: that adoption is repeated.
 *   unknown       this metadata cannot have led to it, by its number or by its mark. The partition
 *                 keeps off the bucket until an operator accepts that.
 *   accepted      it is adopted whole if the log is a prefix of it. Otherwise it is adopted as far
 *                 as the range or the disk needs it, and the rest stays as strays.
 *   older         the range's manifest is lost. A rewrite continues it, if the disk has the rest.
 *
 * A log that begins above the range's end has seen a newer range, and needs no operator's word. */
#include "leader_internal.h"

#include <chronik/storage/producers.h>
#include <inttypes.h>

enum { RECONCILES_MAX = 16 }; /* lists of a node at a time */

/* A reset leads to "waiting" from every state, and each committed manifest to "done". */
static const struct state RECONCILE_STATES[] = {
    [RECONCILE_WAITING] = { "waiting", .next = STATE(RECONCILE_LISTING) | STATE(RECONCILE_WAITING),
                            .initial = true },
    [RECONCILE_LISTING] = { "listing",
                            .next = STATE(RECONCILE_JUDGING) | STATE(RECONCILE_WAITING) },
    [RECONCILE_JUDGING] = { "judging", .next = STATE(RECONCILE_HELD) | STATE(RECONCILE_DONE) |
                                               STATE(RECONCILE_WAITING) },
    [RECONCILE_HELD] = { "held", .next = STATE(RECONCILE_WAITING) },
    [RECONCILE_DONE] = { "done", .next = STATE(RECONCILE_DONE) | STATE(RECONCILE_WAITING) },
};

/* ---- listing ----------------------------------------------------------------------------------*/

static bool reconcile_sees(struct sweep *sweep, struct text text)
{
    struct reconcile *reconcile = container_of(sweep, struct reconcile, sweep);
    leader_see_manifest(&reconcile->newest, text);
    return false;
}

static void reconcile_pass_turn(struct remote_storage *storage)
{
    struct list *link = list_pop_front(&storage->leaders.reconcile_queue);
    check(storage->leaders.n_reconciles > 0);
    storage->leaders.n_reconciles--;
    if (link != NULL) {
        remote_wake(container_of(link, struct remote_leader, reconcile.link)->rp);
    }
}

static void reconcile_listed(struct sweep *sweep, int error)
{
    struct remote_leader *leader = container_of(sweep, struct remote_leader, reconcile.sweep);
    state_move(RECONCILE_STATES, &leader->reconcile.state,
               error == 0 ? RECONCILE_JUDGING : RECONCILE_WAITING);
    if (error != 0) {
        remote_back_off(leader->rp->storage, &leader->reconcile.backoff);
    }
    reconcile_pass_turn(leader->rp->storage);
    remote_wake(leader->rp);
}

static void reconcile_list(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct reconcile *reconcile = &leader->reconcile;
    list_remove(&reconcile->link);
    if (rp->storage->leaders.n_reconciles == RECONCILES_MAX) {
        list_push_back(&rp->storage->leaders.reconcile_queue, &reconcile->link);
        return;
    }
    rp->storage->leaders.n_reconciles++;
    state_move(RECONCILE_STATES, &reconcile->state, RECONCILE_LISTING);
    reconcile->newest = (struct remote_name){ 0 };
    reconcile->sweep = (struct sweep){ .is_garbage = reconcile_sees, .done = reconcile_listed };
    sweep_add(&reconcile->sweep, rp->storage, mem_sprintf("%sm-", rp->prefix));
    sweep_continue(&reconcile->sweep);
}

/* ---- adopting ---------------------------------------------------------------------------------*/

void reconcile_finish(struct remote_leader *leader)
{
    state_move(RECONCILE_STATES, &leader->reconcile.state, RECONCILE_DONE);
    manifest_load_set(&leader->reconcile.load, NULL);
}

/* Returns true if the manifest continues the log. The leader that wrote the range's manifest led
 * before the histories parted, so both have its records. A coordinator's state would not follow. */
static bool reconcile_extends_log(const struct remote_partition *rp, const struct manifest *newest)
{
    if (rp->log == NULL || rp->partition->topic->kind == TOPIC_KIND_INTERNAL ||
        !remote_is_copied(rp) || claim_is_of_rival(rp->storage, newest->name.epoch)) {
        return false;
    }
    int64_t end = log_end(rp->log);
    if (end >= manifest_end(newest) || rp->range.end > manifest_end(newest)) {
        return false;
    }
    return end == rp->range.end || (rp->range.manifest > 0 && end > log_local_start(rp->log) &&
                                    log_epoch_at(rp->log, end - 1) <= rp->range.manifest_epoch);
}

/* Writes a manifest with the segments of the newest up to segment `i` of the run. The manifest gets
 * leaves of its own. */
static void reconcile_adopt(struct remote_leader *leader, const struct manifest *newest,
                            const struct segment_run *run)
{
    struct remote_partition *rp = leader->rp;
    struct log *log = rp->partition->log;
    struct manifest part = *newest;
    if (!rp->storage->may_write || remote_now(rp->storage) < leader->commit.backoff.until_ns) {
        return;
    }
    part.segments = run->segments;
    part.n_segments = run->i + 1;
    part.n_leaves = run->leaf != NULL ? (size_t)(run->leaf - newest->leaves) : newest->n_leaves;
    part.producers = (struct buf){ 0 };
    leader->needs_leaves |= part.n_leaves > 0;
    int64_t end = manifest_end(&part);
    if (end < manifest_end(newest)) {
        int32_t known = end == rp->range.end ? rp->range.last_epoch : -1; /* for rule T7 */
        part.last_epoch = end > log_local_start(log) ? log_epoch_at(log, end - 1) : known;
    }
    if (end <= log_end(log)) {
        log_pack_producers_at(log, end, MANIFEST_PRODUCERS_MAX, &part.producers);
    } else {
        /* Only open transactions are kept: both histories have given out the same producer ids. */
        struct producers table;
        producers_init(&table, rp->storage->replicas->seed);
        producers_unpack(&table, buf_bytes(&newest->producers));
        producers_expire(&table, INT64_MAX / 2, 0);
        producers_pack(&table, &part.producers);
        producers_release(&table);
    }
    diag_warn(rp->storage->replicas->diag, DIAG_REPLICA,
              "the bucket has a newer manifest than the metadata names; continuing with that "
              "one topic=%s partition=%" PRId32 " from=%" PRId64 " to=%" PRId64,
              rp->partition->topic->name, rp->partition->index, rp->range.end, end);
    commit_write(leader, &part, 0);
    buf_release(&part.producers);
}

/* Adopts the records that the disk has dropped, unless the range's own manifest lists them. */
static void reconcile_adopt_dropped(struct remote_leader *leader, const struct manifest *newest)
{
    struct remote_partition *rp = leader->rp;
    const struct log *log = rp->partition->log;
    bool is_in_gap = leader_is_in_gap(leader), is_needed = is_in_gap;
    if (!is_in_gap && rp->range.manifest > 0 && remote_manifest(rp) == NULL) {
        if (!manifest_is_lost(&rp->current)) {
            return;
        }
        is_needed = log_local_start(log) > rp->range.start;
    }
    if (!is_needed) {
        reconcile_finish(leader);
        return;
    }
    struct segment_run run;
    int64_t end = min_i64(max_i64(rp->range.end, log_local_start(log)), manifest_end(newest));
    if (manifest_run(rp, newest, end - 1, &run) != 0) {
        return;
    }
    end = run.segments[run.i].name.end;
    bool fits = is_in_gap ? end > rp->range.end && end <= log_end(log) : end == rp->range.end;
    if (fits && end > max_i64(newest->start, rp->range.start)) {
        reconcile_adopt(leader, newest, &run);
    } else {
        reconcile_finish(leader);
    }
}

/* ---- judging ----------------------------------------------------------------------------------*/

/* A manifest's number is the version of the range that its writer knew, plus one. `newest` may be
 * NULL. */
static enum history_case reconcile_compare(const struct remote_leader *leader,
                                           const struct manifest *newest)
{
    const struct remote_partition *rp = leader->rp;
    struct history_mark mark = { 0 };
    if (leader->reconcile.newest.base > rp->range.version + 1 ||
        stamp_relation(rp->storage) == HISTORY_NEWER) {
        return HISTORY_NEWER;
    }
    if (newest != NULL) {
        mark = (struct history_mark){ newest->history, newest->timeline, newest->history_index };
    }
    return history_compare(meta_image(rp->storage->replicas->meta), &mark, 0);
}

static void reconcile_judge_newer(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct reconcile *reconcile = &leader->reconcile;
    struct bucket_record record = bucket_record_of(meta_image(rp->storage->replicas->meta));
    bool is_accepted = bucket_record_predates_fork(&record, reconcile->newest.epoch, leader->epoch);
    const struct manifest *newest =
        manifest_load_get(&reconcile->load, &reconcile->newest, MANIFEST_SEGMENTS_MAX);
    if (newest == NULL && !manifest_is_lost(&reconcile->load)) {
        return;
    }
    bool is_unknown =
        history_outcome(HISTORY_MANIFEST, reconcile_compare(leader, newest)) == HISTORY_HOLD;
    bool is_on_disk = newest != NULL && leader_is_in_gap(leader) &&
                      manifest_end(newest) <= log_end(rp->partition->log);
    bool may_be_adoption =
        bucket_record_predates_fork(&record, rp->range.manifest_epoch, leader->epoch);
    bool is_orphan = !is_accepted && !is_unknown && !may_be_adoption;
    rp->is_behind = !is_orphan && newest != NULL && reconcile_extends_log(rp, newest);
    if (is_unknown && !is_accepted && !is_on_disk) {
        state_move(RECONCILE_STATES, &reconcile->state, RECONCILE_HELD);
        remote_log_error(rp,
                         "the bucket has a newer manifest than the metadata, so nothing of the "
                         "partition is uploaded or deleted: chronikctl status names the next step");
    } else if (newest != NULL && rp->is_behind) {
        const struct segment_run all = { .segments = newest->segments,
                                         .i = newest->n_segments - 1 };
        reconcile_adopt(leader, newest, &all);
    } else if (newest != NULL && is_orphan && rp->range.manifest == 0 &&
               manifest_end(newest) < log_local_start(rp->partition->log)) {
        reconcile_finish(leader); /* a deletion has passed it, and the range follows the log */
    } else if (newest != NULL) {
        reconcile_adopt_dropped(leader, newest);
    } else if (!leader_is_in_gap(leader) ||
               (is_accepted && !origin_is_pending(leader) && origin_found(leader) == NULL)) {
        reconcile_finish(leader);
    }
}

static void reconcile_judge(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct reconcile *reconcile = &leader->reconcile;
    const struct remote_name *newest = &reconcile->newest;
    struct remote_name named = remote_manifest_name(&rp->range);
    reconcile->load.checks_leaves = leader_is_in_gap(leader);
    if (newest->epoch < image_first_epoch(remote_topic(rp))) {
        reconcile_finish(leader);
    } else if (named.base > 0 ? remote_name_is_newer(newest, &named)
                              : newest->base > rp->range.version) {
        reconcile_judge_newer(leader);
    } else if (!reconcile->is_for_loss || newest->base == 0 || newest->base >= named.base ||
               manifest_load_get(&reconcile->load, newest, MANIFEST_SEGMENTS_MAX) != NULL ||
               manifest_is_lost(&reconcile->load)) {
        /* An older manifest stays loaded. */
        state_move(RECONCILE_STATES, &reconcile->state, RECONCILE_DONE);
    }
}

const struct manifest *reconcile_rewrite_base(const struct remote_leader *leader)
{
    const struct remote_partition *rp = leader->rp;
    const struct manifest *older = leader->reconcile.load.manifest;
    if (!leader_is_reconciled(leader) || older == NULL || rp->log == NULL) {
        return NULL;
    }
    int64_t end = manifest_end(older), start = log_local_start(rp->log);
    return rp->range.start < start && start <= end && end < rp->range.end ? older : NULL;
}

/* ---- the step ---------------------------------------------------------------------------------*/

void reconcile_step(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct remote_storage *storage = rp->storage;
    struct reconcile *reconcile = &leader->reconcile;
    bool is_lost = rp->range.on_hold && rp->current.error == -ENOENT;
    if (leader_is_reconciled(leader) && log_end(rp->partition->log) >= rp->range.end) {
        rp->is_behind &= remote_is_skipping(rp);
    }
    if (leader->store_has_changed && leader->commit.phase != COMMIT_PROPOSING) {
        leader->store_has_changed = false;
        leader->bundled_end = 0;
        commit_release(leader);
        upload_free(leader->repair);
        uploads_clear(leader);
        audit_release(leader);
        audit_init(leader);
        origin_release(leader);
        reconcile_reset(leader);
    }
    if (leader->commit.phase != COMMIT_IDLE) {
        return;
    }
    if (manifest_is_doubted(&reconcile->load)) {
        reconcile_reset(leader);
    }
    if (leader_is_reconciled(leader) && is_lost != reconcile->is_for_loss) {
        reconcile->is_for_loss = is_lost;
        reconcile_reset(leader);
        uploads_clear(leader);
    }
    if (!storage->is_matched &&
        (stamp_relation(storage) != HISTORY_NEWER || claim_is_copy(storage))) {
        return;
    }
    if (reconcile->state == RECONCILE_JUDGING) {
        reconcile_judge(leader);
    } else if (reconcile->state == RECONCILE_WAITING &&
               (rp->range.version > 0 || leader_is_in_gap(leader)) &&
               remote_now(storage) >= reconcile->backoff.until_ns) {
        reconcile_list(leader);
    }
}

void reconcile_reset(struct remote_leader *leader)
{
    struct reconcile *reconcile = &leader->reconcile;
    list_remove(&reconcile->link);
    if (reconcile->state == RECONCILE_LISTING) {
        sweep_stop(&reconcile->sweep);
        reconcile_pass_turn(leader->rp->storage);
    }
    state_move(RECONCILE_STATES, &reconcile->state, RECONCILE_WAITING);
    manifest_load_set(&reconcile->load, NULL);
}

/* An empty range is on hold only in a topic that returns from the bucket. */
bool remote_refuses_appends(const struct remote_partition *rp)
{
    return rp != NULL && (rp->is_behind || (rp->range.on_hold && rp->range.manifest == 0)) &&
           rp->log != NULL;
}
