/* A leader's response for one partition: its records are appended, and its offsets applied.
 *
 * What can go wrong:
 *   - The log has diverged: it is truncated (fetcher_truncate.c).
 *   - The leader's log starts above this log's end: the log is emptied and continues there.
 *   - The leader has the records in the bucket only: the log skips them (chronik/replica/remote.h).
 *   - The leader has purged tombstones that this replica never got: the log is fetched again.
 *   - The leader cannot read its log: the records are restored from this node's backup files.
 *   - The store has no room at present: the response is held (fetcher_hold.c).
 *   - The disk is full: the records are dropped, and single batches are requested later. The
 *     leader's log start still applies, because retention may be what frees space. */
#include "fetcher_internal.h"

#include <chronik/meta/meta.h>
#include <errno.h>
#include <chronik/replica/mirrored.h>
#include <chronik/storage/log_remote.h>
#include <inttypes.h>

/* ---- records ----------------------------------------------------------------------------------*/

/* Returns true if the batches are valid, and continue the log. */
static bool batches_continue_log(const struct partition *p, struct bytes records,
                                 enum records_check known)
{
    bool begins = log_local_start(p->log) == log_end(p->log);
    struct batch first;
    if (known == RECORDS_UNCHECKED) {
        return batches_continue(records, log_end(p->log), begins);
    }
    check(batch_parse(records, &first) == KAFKA_NONE);
    return (begins ? batch_last_offset(&first) : first.base_offset) >= log_end(p->log);
}

/* The leader's log starts above the end of this log. */
static void restart_at_log_start(struct partition *p, int64_t start)
{
    diag_info(
        p->replicas->diag, DIAG_REPLICA,
        "this replica ends below the leader's log start offset; emptying it and continuing there "
        "topic=%s partition=%" PRId32 " end=%" PRId64 " start=%" PRId64,
        p->topic->name, p->index, log_end(p->log), start);
    if (only_copy_move_start(p, start) != 0) {
        fetcher_request_later(p, REPAIR_MS);
    } else {
        fetcher_request(p);
    }
}

static void apply_leader_state(struct partition *p, const struct fetch_response_partition *from)
{
    p->following.leader_high_watermark = from->high_watermark;
    if (from->log_start_offset > log_end(p->log)) {
        restart_at_log_start(p, from->log_start_offset); /* records in flight were deleted too */
    } else if (from->log_start_offset > log_local_start(p->log)) {
        only_copy_move_start(p, from->log_start_offset);
    }
    loop_defer(p->replicas->loop, LOOP_ADVANCE, &p->advance);
}

/* The leader has purged tombstones below `purged`. A follower that has not read up to there may
 * hold records that they deleted, unless it started empty after that purge. */
static bool missed_deletions(struct partition *p, const struct fetch_response_partition *from)
{
    int64_t purged = from->snapshot_id.end_offset;
    if (log_start_offset(p->log) == log_end(p->log)) {
        p->following.purged_when_empty = purged;
    }
    /* A mirror also copies the marks of its source's purges, which are ahead of every follower. */
    if (p->was_mirrored && log_end(p->log) >= from->high_watermark) {
        return false;
    }
    return purged > max_i64(log_end(p->log), p->following.purged_when_empty);
}

/* The result comes with the metadata. */
static void fetcher_resigned(void *arg, enum kafka_error error, const void *response)
{
    (void)arg, (void)error, (void)response;
}

/* An eligible replica that has missed tombstones is an older copy. It has to leave the eligible set
 * before it can be fetched again. */
static void fetcher_resign(struct partition *p)
{
    struct replicas *r = p->replicas;
    const struct image_broker *self = replicas_self(r);
    if (self != NULL && p->status.eligible) {
        const struct meta_report_damage_request request = { .epoch = self->epoch,
                                                            .topic_id = p->topic->id,
                                                            .partition = p->index,
                                                            .leader_epoch = p->leader_epoch };
        meta_report_damage(r->meta, &request, loop_now_ns(r->loop) + ms_to_ns(BROKEN_MS),
                           fetcher_resigned, NULL);
    }
}

/* Returns 0, or the error of log_append(). */
static int append_fetched(struct partition *p, struct bytes records, int64_t high_watermark)
{
    check(p->role == PARTITION_FOLLOWER); /* rule 10 */
    struct log_append append = { .batches = records,
                                 .is_foreign = p->was_mirrored && mirrored_is_read_only(p),
                                 .is_paced = !p->following.streaming, /* from backup files */
                                 .history_end = high_watermark,
                                 .log_append_ms = -1 };
    int error = log_append(p->log, &append);
    if (error == 0) {
        p->replicas->replicated_in += records.len;
        partition_appended(p);
    }
    return error;
}

static void fetcher_append_failed(struct partition *p, int error)
{
    p->following.no_room = error == -EAGAIN || error == -ENOSPC;
    fetcher_request_later(p, error == -ENOSPC ? FULL_MS : REPAIR_MS);
}

/* Returns false if the records do not continue the log; they are requested again. */
static bool fetcher_check_records(struct partition *p, const struct fetch_response_partition *from,
                                  enum records_check known)
{
    struct bytes records = from->records.view;
    bool fit = batches_continue_log(p, records, known);
    if (!fit && from->log_start_offset == log_end(p->log)) {
        /* The leader has deleted the history that this log belongs to. */
        fetcher_truncate(p, log_local_start(p->log));
        return false;
    }
    if (!fit) {
        diag_error(
            p->replicas->diag, DIAG_REPLICA,
            "the leader sent damaged records; fetching them again topic=%s partition=%" PRId32
            " offset=%" PRId64 " leader=%" PRId32,
            p->topic->name, p->index, log_end(p->log), p->leader);
        fetcher_request_later(p, REPAIR_MS);
        return false;
    }
    /* Any topic may fail back later (R7). An in-sync follower is ahead of all compaction. */
    if (p->topic->config.log.compact && log_end(p->log) < from->high_watermark) {
        log_note_compaction(p->log, records, from->high_watermark);
    }
    return true;
}

/* Returns false if the records have to wait for room. */
static bool fetcher_take_records(struct partition *p, const struct fetch_response_partition *from)
{
    int64_t end = log_end(p->log);
    int error = append_fetched(p, from->records.view, from->high_watermark);
    if (error == -EAGAIN) {
        return false;
    }
    if (error != 0) {
        fetcher_append_failed(p, error);
    }
    if (error == 0 || error == -ENOSPC) {
        apply_leader_state(p, from);
    }
    if (error == 0) {
        if (p->following.is_probing) {
            fetcher_request(p);
        }
        fetcher_choose_stream(p, from->records.view.len, log_end(p->log) - end);
    }
    return true;
}

/* The leader's log starts above this log's end; or ends below its start; or shares nothing with it,
 * since its history was abandoned. In the last case everything is truncated, with the usual checks
 * for committed records that the leader has not deleted. */
static void handle_out_of_range(struct partition *p, int64_t start)
{
    if (log_end(p->log) < start) {
        restart_at_log_start(p, start);
    } else if (log_local_start(p->log) == log_end(p->log)) {
        if (!partition_refetch(p, DISCARD_EMPTY,
                               "the leader's log ends below this replica's log start offset")) {
            fetcher_request_later(p, REPAIR_MS);
        }
    } else if (log_end(p->log) > start) {
        fetcher_truncate_checked(p, max_i64(start, log_local_start(p->log)));
    } else {
        fetcher_truncate(p, log_local_start(p->log));
    }
}

/* ---- records that the leader cannot read ------------------------------------------------------*/

static void backup_read_done(struct backup_read *read, int error)
{
    struct following *following = container_of(read, struct following, backup);
    struct partition *p = container_of(following, struct partition, following);
    struct buf batches = read->batches;
    int64_t from = log_end(p->log);
    read->batches = (struct buf){ 0 };
    if (error != 0 || !batches_continue_log(p, buf_bytes(&batches), RECORDS_UNCHECKED)) {
        fetcher_request_later(p, BROKEN_MS);
        buf_release(&batches);
        return;
    }
    error = append_fetched(p, buf_bytes(&batches), INT64_MAX);
    if (error != 0) {
        fetcher_append_failed(p, error);
    } else {
        if (from != following->restored_end) { /* one message for consecutive reads */
            diag_warn(p->replicas->diag, DIAG_REPLICA,
                      "the leader cannot read some records; restoring them from this replica's "
                      "previous log topic=%s partition=%" PRId32 " offset=%" PRId64
                      " leader=%" PRId32,
                      p->topic->name, p->index, from, p->leader);
        }
        following->restored_end = log_end(p->log);
        fetcher_request(p);
    }
    buf_release(&batches);
}

/* Restores records from the backup files. Committed records are the same on every replica, and so
 * are records of the same leader epoch. Compaction breaks both: a deleted key would come back, and
 * an epoch may seem to end too late. Returns false if no backup files can be used. */
static bool read_backup(struct partition *p, const struct fetch_response_partition *from)
{
    if (p->recovering || log_backup_dir(p->log) == NULL ||
        log_end(p->log) < p->following.purged_when_empty) {
        return false;
    }
    p->following.streaming = false;
    p->following.backup = (struct backup_read){ .offset = log_end(p->log),
                                                .max_bytes = min_u64(fetcher_max_bytes(p), MIB(1)),
                                                .done = backup_read_done };
    if (!partition_may_have_holes(p) && from->diverging_epoch.epoch >= 0) {
        p->following.backup.epoch = from->diverging_epoch.epoch;
        p->following.backup.epoch_end = from->diverging_epoch.end_offset;
    }
    log_read_backup(p->log, &p->following.backup);
    return true;
}

/* ---- the response -----------------------------------------------------------------------------*/

bool fetcher_take_response(struct partition *p, const struct fetch_response_partition *from,
                           enum records_check known)
{
    bool same_epoch = from->current_leader.leader_epoch == p->leader_epoch;
    if (same_epoch && from->log_start_offset >= 0 &&
        from->log_start_offset != p->following.leader_start) {
        p->following.leader_start = from->log_start_offset;
        remote_note_leader_start(p->remote);
    }
    if (same_epoch && !only_copy_permits_start(p, from->log_start_offset)) {
        /* Setting the whole log aside needs no space. */
        if (!only_copy_has_failed(p) ||
            !partition_refetch(
                p, DISCARD_DIVERGED,
                "an unclean election has chosen a leader that lacks older records")) {
            fetcher_request_later(p, REPAIR_MS);
        }
    } else if (from->error == KAFKA_OFFSET_OUT_OF_RANGE && same_epoch &&
               from->log_start_offset >= 0) {
        handle_out_of_range(p, from->log_start_offset);
    } else if (from->error == KAFKA_KAFKA_STORAGE_ERROR) {
        if (!read_backup(p, from)) {
            fetcher_request_later(p, BROKEN_MS);
        }
    } else if (from->error != KAFKA_NONE) {
        if (from->error != KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE || !same_epoch ||
            p->remote == NULL ||
            !remote_skip_ahead(p->remote, from->last_stable_offset, from->records.view)) {
            fetcher_request_later(p, RETRY_MS);
        }
    } else if (!same_epoch) {
        return true; /* never act on a response of another epoch (rule 13) */
    } else if (p->recovering && mirrored_pending_cut(p) >= 0) {
        fetcher_truncate_checked(p, mirrored_pending_cut(p)); /* a hole may hide it from epochs */
    } else if (from->diverging_epoch.epoch >= 0 || from->diverging_epoch.end_offset >= 0) {
        fetcher_diverged(p, from->diverging_epoch.epoch, from->diverging_epoch.end_offset);
    } else if (missed_deletions(p, from)) {
        if (!partition_refetch(p, DISCARD_REFETCH,
                               "it has missed tombstones, since it was offline for longer than "
                               "delete.retention.ms")) {
            fetcher_resign(p);
            fetcher_request_later(p, BROKEN_MS);
        }
    } else if (log_local_start(p->log) > remote_highest_start(p->remote, from->log_start_offset) &&
               partition_refetch(p, DISCARD_REFETCH,
                                 "it lacks records that are no longer in the bucket")) {
        return true;
    } else if (from->records.view.len == 0) {
        apply_leader_state(p, from);
    } else if (known == RECORDS_FIT || fetcher_check_records(p, from, known)) {
        return fetcher_take_records(p, from);
    }
    return true;
}
