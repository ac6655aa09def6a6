/* Decides whether a log start offset proves a deletion, and keeps the records that no proof covers
 * (chronik/replica/only_copy.h).
 *
 * What can go wrong: the disk has no room for a directory, or has neither hard links nor room for a
 * copy. The records then stay in the log, and the attempt is repeated later. Records that only get
 * a grace period go at once. */
#include <chronik/replica/replicas.h>

#include <chronik/storage/log_remote.h>
#include <errno.h>
#include <inttypes.h>

enum { ONLY_COPY_RETRY_S = 30 };

static void only_copy_wake(struct timer *timer)
{
    struct partition *p = container_of(timer, struct partition, only_copy.retry);
    if (p->remote != NULL) {
        remote_wake(p->remote);
    }
    loop_defer(p->replicas->loop, LOOP_ADVANCE, &p->advance);
}

void only_copy_init(struct partition *p)
{
    timer_init(&p->only_copy.retry, p->replicas->loop, only_copy_wake);
    p->only_copy.doubted_epoch = -1;
}

static void only_copy_done(struct discard *discard, int error)
{
    struct partition *p = container_of(discard, struct partition, only_copy.copy);
    if (error == 0 || (discard->has_grace && error != -EIO)) {
        only_copy_wake(&p->only_copy.retry);
    } else if (error != -EIO) { /* otherwise the store or the log has ended */
        timer_set_in(&p->only_copy.retry, ONLY_COPY_RETRY_S * NS_PER_S);
        diag_error(p->replicas->diag, DIAG_REPLICA,
                   "records that only this replica may have cannot be copied, so they stay in its "
                   "log: free space on the disk topic=%s partition=%" PRId32,
                   p->topic->name, p->index);
    }
}

bool only_copy_has_failed(const struct partition *p)
{
    return timer_is_set(&p->only_copy.retry);
}

bool only_copy_is_kept(struct partition *p, int64_t from, int64_t to)
{
    struct discard *copy = &p->only_copy.copy;
    from = max_i64(from, log_local_start(p->log));
    to = min_i64(to, log_end(p->log));
    if (from >= to) {
        return true;
    }
    if (log_has_kept_range(p->log, from, to)) {
        p->only_copy.shares_segments = true;
        return true;
    }
    if (copy->op != NULL || p->following.discard.op != NULL || only_copy_has_failed(p)) {
        return false;
    }
    *copy = (struct discard){ .reason = DISCARD_DIVERGED,
                              .fails_if_full = true,
                              .done = only_copy_done };
    if (log_keep_range(p->log, from, to, copy) == -EINPROGRESS) {
        diag_warn(p->replicas->diag, DIAG_REPLICA,
                  "this replica may have the only copy of records that the bucket and the leader "
                  "lack; a copy is kept in %s topic=%s partition=%" PRId32 " from=%" PRId64
                  " to=%" PRId64,
                  copy->dir, p->topic->name, p->index, from, to);
    }
    return false;
}

int32_t only_copy_election_epoch(const struct image_partition *state)
{
    bool is_recovered = state->recovery == IMAGE_RECOVERED;
    return (int32_t)min_i64(is_recovered ? state->recovered_epoch : state->leader_epoch,
                            state->disk_epoch);
}

/* Returns true until the replica has followed or led after an unclean election. */
static bool only_copy_awaits_history(const struct partition *p, const struct image_partition *state)
{
    int32_t self = p->replicas->node_id;
    if (p->role == PARTITION_BECOMING) {
        return p->recovering;
    }
    return p->role == PARTITION_FOLLOWER && p->following.leader_high_watermark < 0 &&
           !image_has(state->isr, state->n_isr, self) &&
           !image_has(state->elr, state->n_elr, self) && partition_may_have_missed_election(p);
}

/* Only a leader without a manifest makes its local start the log start offset. So the start of a
 * range is a deletion if this log has already followed the writer of the range's manifest. */
static bool only_copy_start_is_deletion(const struct partition *p, int64_t start)
{
    const struct image_partition *state = partition_metadata(p);
    const struct image_remote *range = state != NULL ? state->remote : NULL;
    return range == NULL || !only_copy_awaits_history(p, state) ||
           (range->manifest > 0 && start <= range->start &&
            range->manifest_epoch <= log_last_epoch(p->log));
}

/* The metadata does not record that a range was off. But tiering can be turned off only with one of
 * these two settings, and both usually stay. */
bool only_copy_may_have_been_off(const struct partition *p)
{
    const struct tiering_config *config = &p->topic->config.tiering;
    const struct image_partition *state = partition_metadata(p);
    return config->delete_on_disable || config->fetch_on_disable ||
           (state != NULL && state->remote != NULL && !image_remote_is_on(state->remote));
}

static void only_copy_begin_grace(struct partition *p, int64_t end)
{
    struct discard *copy = &p->only_copy.copy;
    if (log_local_start(p->log) < end && copy->op == NULL && p->following.discard.op == NULL) {
        *copy = (struct discard){ .has_grace = true, .done = only_copy_done };
        log_keep_range(p->log, log_local_start(p->log), end, copy);
    }
}

/* Later moves of a doubted start are deletions, so a leader epoch needs only one copy. */
bool only_copy_permits_start(struct partition *p, int64_t start)
{
    struct only_copy *only = &p->only_copy;
    if (start <= log_local_start(p->log)) {
        return true;
    }
    if (only->doubted_epoch != p->leader_epoch) {
        if (only_copy_start_is_deletion(p, start)) {
            return true;
        }
        only->doubted_epoch = p->leader_epoch;
        only->doubted_end = min_i64(start, log_end(p->log));
        if (!only_copy_may_have_been_off(p)) {
            only_copy_begin_grace(p, only->doubted_end);
            only->doubted_end = 0;
        }
    }
    if (only_copy_is_kept(p, 0, only->doubted_end)) {
        only->doubted_end = 0;
    }
    return only->doubted_end == 0 && (only->copy.op == NULL || !only->copy.has_grace);
}

int only_copy_move_start(struct partition *p, int64_t start)
{
    check(only_copy_permits_start(p, start)); /* rule T18 */
    return log_move_start(p->log, start, NULL, NULL);
}

void only_copy_reset(struct only_copy *only)
{
    log_discard_cancel(&only->copy);
    timer_cancel(&only->retry);
    only->doubted_epoch = -1;
    only->shares_segments = false;
}
