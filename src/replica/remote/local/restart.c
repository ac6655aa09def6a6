/* A replica skips to the end of the remote range: its log is emptied, and continues there with the
 * producers as of that offset.
 *
 *   - A follower does so when its leader answers OFFSET_MOVED_TO_TIERED_STORAGE (rules T6, T12).
 *     That response has offset and producers, the *seed*, so the follower needs no bucket.
 *   - A leader has to after an unclean election, if its log lacks the range's end (rule T7). Its
 *     records of another history are first copied for the operator. It takes the producers of the
 *     manifest, as does the leader of a mounted partition whenever the range has grown.
 *
 * After a crash in between, the same conditions hold again. */
#include "replica/remote/internal.h"

#include <chronik/storage/producers.h>
#include <errno.h>
#include <inttypes.h>

enum { RESTART_VERIFY_TICKS = 10, RESTART_VERIFY_S = 5 }; /* both have to pass */
enum { RESTART_TURN_S = 300 }; /* the longest wait for the reads of other partitions */

static int64_t restart_offset(const struct remote_partition *rp)
{
    return rp->partition->role == PARTITION_FOLLOWER ? rp->restart.offset : rp->range.end;
}

/* After a clean election the log has the range's history. Its epochs would not show that for sure,
 * since compaction may have removed the range's last batch. */
static bool restart_is_needed(const struct remote_partition *rp)
{
    const struct partition *p = rp->partition;
    int64_t offset = restart_offset(rp);
    if (rp->log == NULL || log_local_start(rp->log) >= offset) {
        return false;
    }
    if (p->role != PARTITION_FOLLOWER && rp->mode == REMOTE_OFF && !remote_keeps_all(rp)) {
        return false; /* the operator has given up what only the bucket has */
    }
    if (log_end(rp->log) < offset) {
        return true;
    }
    if (p->role == PARTITION_FOLLOWER) {
        return log_end(rp->log) == offset;
    }
    return p->role == PARTITION_BECOMING && (p->recovering || rp->mode == REMOTE_TIERED) &&
           rp->range.last_epoch >= 0 && log_epoch_at(rp->log, offset - 1) != rp->range.last_epoch;
}

bool remote_may_lead(struct remote_partition *rp)
{
    if (!only_copy_permits_start(rp->partition, rp->range.start)) {
        return false;
    }
    rp->restart.is_wanted |= restart_is_needed(rp);
    if (!rp->restart.is_wanted && rp->log != NULL && rp->mode != REMOTE_OFF) {
        check(log_end(rp->log) >= restart_offset(rp)); /* rule T7 */
    }
    remote_wake(rp);
    return !rp->restart.is_wanted;
}

bool remote_spares_copy(const struct remote_partition *rp)
{
    return rp->mode == REMOTE_TIERED && rp->range.manifest > 0 && !rp->range.on_hold &&
           !stamp_holds_bucket(rp->storage);
}

int64_t remote_seed(const struct remote_partition *rp, struct buf *producers)
{
    if (rp->log == NULL || rp->range.end < log_local_start(rp->log) ||
        rp->range.end > log_end(rp->log)) {
        return -1;
    }
    log_pack_producers_at(rp->log, rp->range.end, SEED_PRODUCERS_MAX, producers);
    return rp->range.end;
}

bool remote_skip_ahead(struct remote_partition *rp, int64_t offset, struct bytes producers)
{
    struct remote_restart *restart = &rp->restart;
    restart->offset = offset <= rp->range.end ? offset : -1;
    if (!restart_is_needed(rp)) {
        return false;
    }
    check(restart->offset <= rp->range.end); /* rule T6 */
    restart->is_wanted = true;
    restart->producers.len = 0;
    buf_put(&restart->producers, producers.data, producers.len);
    fetcher_unfollow(rp->partition);
    remote_wake(rp);
    return true;
}

bool remote_is_skipping(const struct remote_partition *rp)
{
    return rp != NULL && rp->restart.is_wanted;
}

bool remote_prepare_copy(struct remote_partition *rp, struct log *copy)
{
    if (rp->log == NULL || log_end(copy) >= log_local_start(rp->log) ||
        log_start_offset(rp->log) == log_local_start(rp->log)) {
        return rp->recall == NULL && log_start_is_durable(copy);
    }
    if (rp->recall == NULL) {
        struct buf producers = { 0 };
        log_pack_producers_at(rp->log, log_local_start(rp->log), SEED_PRODUCERS_MAX, &producers);
        log_restart(copy, log_local_start(rp->log), buf_bytes(&producers));
        buf_release(&producers);
    }
    return false;
}

void restart_cancel(struct remote_partition *rp)
{
    log_discard_cancel(&rp->restart.copy);
    rp->restart.has_kept = false;
    rp->restart.unverified_ns = 0;
}

void restart_release(struct remote_partition *rp)
{
    buf_release(&rp->restart.producers);
}

static void restart_end(struct remote_partition *rp)
{
    struct partition *p = rp->partition;
    restart_cancel(rp);
    rp->restart.is_wanted = false;
    rp->restart.offset = -1;
    buf_release(&rp->restart.producers);
    if (p->role == PARTITION_LEADER) {
        log_begin_epoch(p->log, p->leader_epoch);
        partition_appended(p);
    }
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

/* A restart drops the whole log. */
static bool restart_may_lose_committed(const struct partition *p)
{
    return partition_may_lose_committed(p, log_end(p->log) - 1) ||
           partition_has_returned_with(p, log_local_start(p->log));
}

/* The log reaches the range's end, with other records. */
static void restart_truncate(struct remote_partition *rp)
{
    struct partition *p = rp->partition;
    struct remote_restart *restart = &rp->restart;
    int64_t start = log_local_start(rp->log);
    if (restart->has_kept || (p->role == PARTITION_FOLLOWER && !restart_may_lose_committed(p))) {
        /* A cut inside the first segment would also shorten a stray's link to it (rule T18). */
        bool spares_first = !restart->has_kept && p->only_copy.shares_segments;
        int64_t cut =
            spares_first ? min_i64(log_first_segment_end(rp->log), restart_offset(rp) - 1) : start;
        if (log_truncate(rp->log, cut, NULL, NULL) == 0) {
            partition_truncated(p);
        }
        return;
    }
    restart->copy = (struct discard){ .reason = DISCARD_DIVERGED, .done = restart_kept };
    if (log_keep_suffix(rp->log, start, &restart->copy) == -EINPROGRESS) {
        diag_warn(p->replicas->diag, DIAG_REPLICA,
                  "this replica has diverged from the bucket, and is truncated; a copy of its "
                  "records is kept in %s topic=%s partition=%" PRId32 " from=%" PRId64
                  " to=%" PRId64,
                  restart->copy.dir, p->topic->name, p->index, start, log_end(rp->log));
    }
}

/* Returns true if the bucket may have other records at the offsets of this follower, which has
 * missed an election that trusted a disk (rule 14). The leader can no longer compare the logs. */
static bool restart_may_have_diverged(const struct partition *p)
{
    const struct image_partition *state = partition_metadata(p);
    return p->role == PARTITION_FOLLOWER && log_local_start(p->log) < log_end(p->log) &&
           state != NULL && log_last_epoch(p->log) < state->disk_epoch &&
           state->confirmed_epoch < state->disk_epoch && restart_may_lose_committed(p);
}

/* Returns true if the verification has made no progress for too long. */
static bool restart_has_timed_out(struct remote_partition *rp)
{
    struct remote_restart *restart = &rp->restart;
    uint64_t now_ns = remote_now(rp->storage);
    if (restart->unverified_ns == 0) {
        restart->unverified_ns = now_ns;
    }
    uint64_t progress_ns = now_ns - restart->unverified_ns < RESTART_TURN_S * NS_PER_S
                               ? verify_progress_ns(rp)
                               : rp->verify.shown_ns;
    return now_ns - max_u64(restart->unverified_ns, progress_ns) >=
           max_u64(RESTART_VERIFY_TICKS * rp->storage->config.tick_ns, RESTART_VERIFY_S * NS_PER_S);
}

/* Returns true if the log's records may go: the bucket has shown them, or they have been copied for
 * the operator. So a replica can rejoin the ISR while the bucket is unavailable (rule T6). */
static bool restart_may_drop(struct remote_partition *rp)
{
    struct remote_restart *restart = &rp->restart;
    const struct partition *p = rp->partition;
    int64_t start = log_local_start(rp->log), end = min_i64(log_end(rp->log), rp->range.end);
    if (!only_copy_permits_start(rp->partition, rp->range.start)) {
        return false;
    }
    if (restart->has_kept || rp->range.manifest == 0 ||
        (!restart_may_have_diverged(p) && verify_up_to(rp, end) == end)) {
        return true;
    }
    bool is_verifying = !restart_may_have_diverged(p) && !restart_has_timed_out(rp);
    if (is_verifying || store_is_short_of_space(log_store(rp->log))) {
        return false;
    }
    restart->copy = (struct discard){ .reason = DISCARD_DIVERGED, .done = restart_kept };
    if (log_keep_suffix(rp->log, start, &restart->copy) == -EINPROGRESS) {
        diag_warn(p->replicas->diag, DIAG_REPLICA,
                  "this replica has to skip ahead, but cannot verify its records in the bucket; a "
                  "copy of them is kept in %s topic=%s partition=%" PRId32 " from=%" PRId64
                  " to=%" PRId64,
                  restart->copy.dir, p->topic->name, p->index, start, end);
    }
    return false;
}

/* Keeps only the open transactions that begin in the range. Under a topic's new name, sequences
 * begin at 0 again, and a substitute has the sequences of records that the copy lacks. */
static void restart_pack_open_txns(struct remote_partition *rp, struct bytes producers)
{
    struct producers all, open;
    producers_init(&all, rp->storage->replicas->seed);
    producers_init(&open, rp->storage->replicas->seed);
    producers_unpack(&all, producers);
    producers_copy_below(&all, rp->range.end, SIZE_MAX, NULL, 0, &open);
    producers_expire(&open, INT64_MAX / 2, 0);
    buf_clear(&rp->restart.producers);
    producers_pack(&open, &rp->restart.producers);
    producers_release(&open);
    producers_release(&all);
}

void restart_step(struct remote_partition *rp)
{
    struct partition *p = rp->partition;
    struct remote_restart *restart = &rp->restart;
    restart->is_wanted |= (rp->mode == REMOTE_MOUNTED || rp->is_behind) &&
                          p->role == PARTITION_LEADER && restart_is_needed(rp);
    if (!restart->is_wanted || restart->copy.op != NULL || p->following.discard.op != NULL ||
        log_is_truncating(p->log) || !log_start_is_durable(p->log)) {
        return;
    }
    if (p->role == PARTITION_OFFLINE || !restart_is_needed(rp)) {
        restart_end(rp);
        return;
    }
    bool follows = p->role == PARTITION_FOLLOWER;
    struct bytes producers = follows ? buf_bytes(&restart->producers) : bytes_of(NULL, 0);
    if (!follows && rp->range.manifest > 0 && rp->mode != REMOTE_MOUNTED) {
        int error;
        const struct manifest *manifest = remote_readable_manifest(rp, &error);
        if (manifest == NULL && error != 0) {
            remote_log_error(rp, "this replica lacks records that the bucket has, and waits for "
                                 "the bucket before it leads; remote.log.delete.on.disable=true "
                                 "with remote.storage.enable=false gives them up");
        }
        if (manifest == NULL) {
            return;
        }
        producers = buf_bytes(&manifest->producers);
        if (p->topic->kind == TOPIC_KIND_RESTORING || substitute_is_needed(rp)) {
            restart_pack_open_txns(rp, producers);
            producers = buf_bytes(&restart->producers);
        }
    }
    int64_t end = log_end(rp->log), offset = restart_offset(rp);
    recall_cancel(rp);
    if ((follows || end < offset) && !restart_may_drop(rp)) {
        return;
    }
    if (end >= offset) {
        restart_truncate(rp);
    } else if (log_restart(rp->log, offset, producers) == 0 && rp->mode != REMOTE_MOUNTED) {
        rp->storage->stats.restarts++;
        restart->has_kept = false;
        diag_info(p->replicas->diag, DIAG_REPLICA,
                  "this replica skips the records that the bucket has topic=%s partition=%" PRId32
                  " from=%" PRId64 " to=%" PRId64,
                  p->topic->name, p->index, end, offset);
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

/* The index of the last segment has the transaction if it was aborted. */
int remote_txn_outcome(struct remote_partition *rp, const struct producer_state *state,
                       bool *ret_is_committed)
{
    if (rp == NULL || rp->log == NULL || rp->range.manifest == 0 ||
        state->txn_first_offset >= rp->range.end) {
        return -ENOENT;
    }
    int error;
    const struct manifest *manifest = remote_readable_manifest(rp, &error);
    const struct remote_segment *last = NULL;
    struct remote_block *block;
    if (manifest == NULL) {
        return -EAGAIN;
    }
    int64_t end = min_i64(rp->range.end, manifest_end(manifest)); /* a substitute ends elsewhere */
    if (manifest_segment(rp, manifest, end - 1, &last) != 0 || cache_index(rp, last, &block) != 0) {
        return -EAGAIN;
    }
    *ret_is_committed = true;
    for (uint32_t i = 0; i < block->index.n_aborted; i++) {
        struct aborted_txn txn = remote_index_aborted(&block->index, i);
        *ret_is_committed &= txn.producer_id != state->producer_id || txn.last < rp->range.end ||
                             txn.first >= rp->range.end;
    }
    return 0;
}

static void lost_marker_write(struct remote_partition *rp, const struct producer_state *state)
{
    struct produce produce = { 0 };
    struct txn_marker marker = {
        .producer_id = state->producer_id,
        .epoch = state->epoch,
        .coordinator_epoch = (int32_t)max_i64(state->coordinator_epoch, 0),
    };
    if (remote_txn_outcome(rp, state, &marker.committed) != 0) {
        return;
    }
    int64_t end = log_end(rp->log);
    if (partition_end_txn(rp->partition, &marker, &produce) == PRODUCE_WAITS) {
        partition_produce_cancel(rp->partition, &produce);
    }
    if (marker.committed && log_end(rp->log) > end) {
        diag_warn(rp->storage->replicas->diag, DIAG_REPLICA,
                  "the bucket ends inside a committed transaction, whose last records may be lost "
                  "topic=%s partition=%" PRId32 " producer=%" PRId64 " from=%" PRId64
                  " to=%" PRId64,
                  rp->partition->topic->name, rp->partition->index, state->producer_id,
                  state->txn_first_offset, rp->range.end - 1);
    }
}

/* A transaction with batches in the bucket has ended (rule T2). If it is open in the leader's log,
 * then its marker was lost with the disks, and its coordinator will not send another. */
void restart_end_txns(struct remote_partition *rp)
{
    struct lost_markers lost = { .below = rp->range.end };
    size_t n_open;
    if (rp->range.manifest == 0 || log_is_searching_txns(rp->log)) {
        return;
    }
    struct producer_txn *open = producers_txns(log_producers(rp->log), &n_open);
    if (n_open > 0 && open[0].first < rp->range.end) {
        producers_each(log_producers(rp->log), lost_markers_add, &lost);
    }
    free(open);
    for (size_t i = 0; i < lost.n; i++) {
        lost_marker_write(rp, &lost.states[i]);
    }
    free(lost.states);
}
