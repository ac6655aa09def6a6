/* Replacing a follower's log by a new copy.
 *
 * A log that is damaged or has missed tombstones is fetched again. Its files are kept until the new
 * copy is complete, and supply records that the leader cannot read (chronik/storage/backup.h).
 *
 * After an unclean election (KIP-704) the leader's history wins, even where it lacks committed
 * records: those are kept for the operator. */
#include <chronik/replica/feed.h>

#include "replica/dirs/internal.h"

#include <chronik/storage/backup.h>
#include <errno.h>
#include <inttypes.h>

/* Also called if the store takes no more changes; the log is still there then. */
static void log_discarded(struct discard *discard, int error)
{
    (void)error;
    partition_reopen(container_of(discard, struct partition, following.discard));
}

bool partition_refetch(struct partition *p, enum discard_reason reason, const char *why)
{
    struct discard *discard = &p->following.discard;
    int64_t end = log_end(p->log);

    /* Not while the replica is in sync or eligible: an empty log must never be elected. */
    const struct image_partition *state = partition_metadata(p);
    int32_t self = p->replicas->node_id;
    if (state == NULL || log_is_truncating(p->log) || image_has(state->isr, state->n_isr, self) ||
        image_has(state->elr, state->n_elr, self) || !log_move_cancel(p)) {
        return false;
    }
    check(p->role == PARTITION_FOLLOWER); /* rules 18 and 25: a leader has another copy */
    *discard = (struct discard){ .reason = reason, .done = log_discarded };
    int error = log_discard(p->log, discard);
    if (error != 0 && error != -EINPROGRESS) {
        return false;
    }
    diag_warn(p->replicas->diag, DIAG_REPLICA,
              "this replica is fetched again from the leader: %s%s%s topic=%s partition=%" PRId32
              " end=%" PRId64 " leader=%" PRId32,
              why, discard->dir != NULL ? "; its old files are kept in " : "",
              discard->dir != NULL ? discard->dir : "", p->topic->name, p->index, end, p->leader);
    fetcher_unfollow(p);
    only_copy_reset(&p->only_copy);
    if (error == 0) {
        partition_reopen(p);
    }
    return true;
}

/* A copy of the log's suffix is valid only in the epoch in which that suffix is to be truncated. */
bool partition_keeps_log(struct partition *p, bool leads, bool new_epoch)
{
    struct discard *discard = &p->following.discard;
    bool whole = p->following.fetcher == NULL;
    if (discard->op == NULL) {
        return true;
    }
    if (whole && !leads) {
        return false;
    }
    if (whole || new_epoch) {
        log_discard_cancel(discard);
    }
    if (whole) {
        partition_reopen(p);
    }
    return !whole;
}

/* ---- an unclean election during a refetch -----------------------------------------------------*/

static void leave_backup(struct partition *p)
{
    diag_warn(p->replicas->diag, DIAG_REPLICA,
              "an unclean election has replaced this replica's history; its old files stay in %s "
              "topic=%s partition=%" PRId32,
              log_backup_dir(p->log), p->topic->name, p->index);
    log_leave_backup(p->log);
}

static void backup_restored(struct backup_read *read, int error)
{
    struct partition *p = container_of(read, struct partition, following.backup);
    struct log_append append = { .batches = buf_bytes(&read->batches),
                                 .is_paced = true,
                                 .history_end = INT64_MAX,
                                 .log_append_ms = -1 };
    if (error != 0) {
        leave_backup(p);
    } else {
        log_append(p->log, &append); /* without room, the read is repeated */
    }
    buf_release(&read->batches);
    loop_defer(p->replicas->loop, LOOP_ADVANCE, &p->advance);
}

bool partition_restore_backup(struct partition *p)
{
    struct backup_read *read = &p->following.backup;
    if (!p->recovering || log_backup_dir(p->log) == NULL ||
        log_end(p->log) < p->following.purged_when_empty) {
        return false;
    }
    if (read->op == NULL) {
        *read = (struct backup_read){ .offset = log_end(p->log),
                                      .or_later = true,
                                      .max_bytes = MIB(1),
                                      .done = backup_restored };
        log_read_backup(p->log, read);
    }
    return true;
}

void partition_resolve_backup(struct partition *p, const struct image_partition *state)
{
    int32_t self = p->replicas->node_id;
    if (log_backup_dir(p->log) == NULL || (p->recovering && state->leader == self)) {
        return; /* partition_restore_backup() does it */
    }
    if (p->recovering) {
        leave_backup(p);
    } else if (image_has(state->isr, state->n_isr, self) && log_damage(p->log) == NULL) {
        log_drop_backup(p->log);
    }
}
