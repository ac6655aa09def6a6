/* A replica skips to the end of the remote range: its log is emptied, and continues there with the
 * producers of the manifest.
 *
 *   - A new follower does so instead of copying what the bucket has (rule T6).
 *   - A follower has to when its leader answers OFFSET_MOVED_TO_TIERED_STORAGE (rule T12).
 *   - A leader has to after an unclean election, if its log lacks the range's end (rule T7). Its
 *     records of another history are first copied for the operator.
 *
 * After a crash in between, the same conditions hold again. */
#include "internal.h"

#include <chronik/storage/producers.h>
#include <inttypes.h>

static bool restart_is_needed(const struct remote_partition *rp)
{
    const struct image_remote *range = &rp->range;
    if (rp->log == NULL || log_local_start(rp->log) >= range->end) {
        return false;
    }
    if (log_end(rp->log) < range->end) {
        return true;
    }
    if (rp->partition->role == PARTITION_BECOMING) {
        return range->last_epoch >= 0 && log_epoch_at(rp->log, range->end - 1) != range->last_epoch;
    }
    return rp->restart.is_required && log_end(rp->log) == range->end;
}

bool remote_may_lead(struct remote_partition *rp)
{
    if (!rp->restart.is_wanted && restart_is_needed(rp)) {
        rp->restart.is_wanted = true;
        remote_wake(rp);
    } else if (!rp->restart.is_wanted) {
        remote_wake(rp); /* lost markers are written before a producer continues */
    }
    return !rp->restart.is_wanted;
}

bool remote_skip_ahead(struct remote_partition *rp, bool is_required)
{
    struct remote_restart *restart = &rp->restart;
    restart->is_required = is_required;
    if (!restart->is_wanted && restart_is_needed(rp) &&
        (is_required || (log_local_start(rp->log) == log_end(rp->log) && rp->storage->bucket))) {
        restart->is_wanted = true;
    }
    if (restart->is_wanted) {
        fetcher_unfollow(rp->partition);
        remote_wake(rp);
    }
    return restart->is_wanted;
}

bool remote_prepare_copy(struct remote_partition *rp, struct log *copy)
{
    if (rp->log == NULL || log_end(copy) >= log_local_start(rp->log) ||
        log_start_offset(rp->log) == log_local_start(rp->log) || rp->range.end <= log_end(copy)) {
        return log_start_is_durable(copy);
    }
    const struct manifest *manifest = remote_manifest(rp);
    if (manifest != NULL && rp->range.end <= rp->partition->high_watermark) {
        log_restart(copy, rp->range.end, buf_bytes(&manifest->producers));
    }
    return false;
}

void restart_cancel(struct remote_partition *rp)
{
    log_discard_cancel(&rp->restart.copy);
    rp->restart.has_kept = false;
}

static void restart_end(struct remote_partition *rp)
{
    struct partition *p = rp->partition;
    restart_cancel(rp);
    rp->restart.is_wanted = rp->restart.is_required = false;
    if (p->role == PARTITION_FOLLOWER && p->following.discard.op == NULL) {
        fetcher_follow(p);
    }
    loop_defer(p->replicas->loop, LOOP_ADVANCE, &p->advance);
}

static void restart_kept(struct discard *discard, int error)
{
    struct remote_partition *rp = container_of(discard, struct remote_partition, restart.copy);
    rp->restart.has_kept = error == 0;
    if (error == 0) {
        remote_wake(rp);
    }
}

/* The log reaches the range's end, with other records. */
static void restart_truncate(struct remote_partition *rp)
{
    struct partition *p = rp->partition;
    struct remote_restart *restart = &rp->restart;
    int64_t start = log_local_start(rp->log);
    if (restart->has_kept || (p->role == PARTITION_FOLLOWER && !p->recovering)) {
        if (log_truncate(rp->log, start, NULL, NULL) == 0) {
            partition_truncated(p);
        }
        return;
    }
    restart->copy = (struct discard){ .reason = DISCARD_DIVERGED, .done = restart_kept };
    if (log_keep_suffix(rp->log, start, &restart->copy) == -EINPROGRESS) {
        diag_warn(p->replicas->diag, DIAG_REPLICA,
                  "the bucket has another history than this replica; a copy of its records is kept "
                  "in %s topic=%s partition=%" PRId32 " from=%" PRId64 " to=%" PRId64,
                  restart->copy.dir, p->topic->name, p->index, start, log_end(rp->log));
    }
}

void restart_step(struct remote_partition *rp)
{
    struct partition *p = rp->partition;
    struct remote_restart *restart = &rp->restart;
    if (!restart->is_wanted || restart->copy.op != NULL || p->following.discard.op != NULL ||
        log_is_truncating(p->log) || !log_start_is_durable(p->log)) {
        return;
    }
    bool leads = p->role == PARTITION_BECOMING;
    if ((!leads && p->role != PARTITION_FOLLOWER) || !restart_is_needed(rp)) {
        restart_end(rp);
        return;
    }
    const struct manifest *manifest = rp->range.manifest > 0 ? remote_manifest(rp) : NULL;
    if (rp->range.manifest > 0 && manifest == NULL) {
        if (rp->current.error != 0 && !leads && !restart->is_required) {
            restart_end(rp);
        } else if (rp->current.error != 0) {
            remote_complain(rp,
                            "this replica lacks records that the bucket has, and waits for the "
                            "bucket before it %s",
                            leads ? "leads" : "follows");
        }
        return;
    }
    int64_t end = log_end(rp->log);
    if (end >= rp->range.end) {
        restart_truncate(rp);
    } else if (log_restart(rp->log, rp->range.end,
                           manifest ? buf_bytes(&manifest->producers) : bytes_of(NULL, 0)) == 0) {
        rp->storage->stats.restarts++;
        restart->has_kept = false;
        diag_info(p->replicas->diag, DIAG_REPLICA,
                  "this replica skips the records that the bucket has topic=%s partition=%" PRId32
                  " from=%" PRId64 " to=%" PRId64,
                  p->topic->name, p->index, end, rp->range.end);
    }
}

/* ---- lost markers -----------------------------------------------------------------------------*/

struct lost_markers {
    int64_t below;
    struct producer_state *states;
    size_t n, cap;
};

static void lost_markers_add(void *arg, const struct producer_state *state)
{
    struct lost_markers *lost = arg;
    if (state->txn_first_offset >= 0 && state->txn_first_offset < lost->below) {
        lost->states = mem_grow(lost->states, &lost->cap, lost->n + 1, sizeof *lost->states);
        lost->states[lost->n++] = *state;
    }
}

static void lost_marker_write(struct remote_partition *rp, const struct producer_state *state,
                              const struct remote_index *index)
{
    struct produce produce = { 0 };
    struct txn_marker marker = {
        .producer_id = state->producer_id,
        .epoch = state->epoch,
        .committed = true,
        .coordinator_epoch = (int32_t)max_i64(state->coordinator_epoch, 0),
    };
    for (uint32_t i = 0; i < index->n_aborted; i++) {
        struct aborted_txn txn = remote_index_aborted(index, i);
        marker.committed &= txn.producer_id != marker.producer_id || txn.last < rp->range.end;
    }
    if (partition_end_txn(rp->partition, &marker, &produce) == PRODUCE_WAITS) {
        partition_produce_cancel(rp->partition, &produce);
    }
}

/* A transaction with batches in the bucket has ended (rule T2). If it is open in the leader's log,
 * then its marker was lost with the disks, and its coordinator will not send another. The index of
 * the last segment has it if it was aborted. */
void restart_end_txns(struct remote_partition *rp)
{
    struct lost_markers lost = { .below = rp->range.end };
    struct remote_block *block;
    size_t n_open;
    if (rp->range.manifest == 0 || log_is_searching_txns(rp->log)) {
        return;
    }
    struct producer_txn *open = producers_txns(log_producers(rp->log), &n_open);
    if (n_open > 0 && open[0].first < rp->range.end) {
        producers_each(log_producers(rp->log), lost_markers_add, &lost);
    }
    free(open);
    const struct manifest *manifest = lost.n > 0 ? remote_manifest(rp) : NULL;
    if (manifest != NULL &&
        cache_index(rp, &manifest->segments[manifest->n_segments - 1], &block) == 0) {
        for (size_t i = 0; i < lost.n; i++) {
            lost_marker_write(rp, &lost.states[i], &block->index);
        }
    }
    free(lost.states);
}
