/* Truncation of a follower's log that has diverged from the leader's (KIP-101, KIP-279).
 *
 * Records that may be committed are first copied into a stray for the operator (rule 14). A leader
 * lacks committed records only after an unclean election, or after more faults than the cluster
 * tolerates. */
#include "fetcher_internal.h"

#include <chronik/replica/mirrored.h>
#include <chronik/storage/log_remote.h>
#include <errno.h>
#include <inttypes.h>

struct truncation {
    struct partition *partition; /* NULL: the partition was freed */
};

void following_release(struct following *following)
{
    log_read_backup_cancel(&following->backup);
    if (following->truncation != NULL) {
        following->truncation->partition = NULL;
    }
}

static void truncated(void *arg, int error)
{
    struct truncation *truncation = arg;
    struct partition *p = truncation->partition;
    free(truncation);
    if (p == NULL) {
        return;
    }
    p->following.truncation = NULL;
    if (error == 0) {
        fetcher_request(p);
        partition_truncated(p);
    }
}

/* Returns where the logs diverge. The leader has sent the end of its largest epoch at or below this
 * log's last one (KIP-279). */
static int64_t divergence_offset(const struct partition *p, int32_t epoch, int64_t end)
{
    int32_t own_epoch;
    int64_t own_end;
    if (epoch < 0) {
        return log_local_start(p->log);
    }
    log_epoch_end(p->log, epoch, &own_epoch, &own_end);
    if (own_epoch < 0) {
        return log_local_start(p->log);
    }
    return own_epoch == epoch ? min_i64(end, own_end) : own_end;
}

/* No message is logged if the logs differ only in epochs without records. */
void fetcher_truncate(struct partition *p, int64_t offset)
{
    check(p->role == PARTITION_FOLLOWER); /* rule 13 */
    if (offset < log_end(p->log)) {
        diag_info(p->replicas->diag, DIAG_REPLICA,
                  "truncating records that the leader does not have topic=%s partition=%" PRId32
                  " from=%" PRId64 " to=%" PRId64,
                  p->topic->name, p->index, log_end(p->log), offset);
    }
    struct truncation *truncation = mem_zalloc(sizeof *truncation);
    truncation->partition = p;
    p->following.streaming = false;
    p->following.truncation = truncation;
    if (mirrored_truncate(p, offset, truncated, truncation) != 0) {
        p->following.truncation = NULL;
        free(truncation);
        fetcher_request_later(p, REPAIR_MS);
        return;
    }
    partition_truncated(p);
}

/* The log's suffix has been copied. */
static void suffix_copied(struct discard *discard, int error)
{
    struct following *following = container_of(discard, struct following, discard);
    struct partition *p = container_of(following, struct partition, following);
    if (error == 0) {
        fetcher_truncate(p, following->diverges_at);
    } else {
        fetcher_request_later(p, BROKEN_MS);
    }
}

void fetcher_cancel_truncation(struct partition *p)
{
    if (p->following.discard.done == suffix_copied) {
        log_discard_cancel(&p->following.discard); /* the next comparison decides again */
    }
}

/* Truncates records that may be committed, and keeps them for the operator. */
static void keep_and_truncate(struct partition *p, int64_t offset)
{
    struct discard *discard = &p->following.discard;
    /* Committed records of the suffix may have displaced earlier records of their keys. */
    bool is_spoiled = offset < min_i64(p->high_watermark, log_compaction_reach(p->log));
    is_spoiled |= p->was_mirrored && log_local_start(p->log) < mirrored_compacted_end(p); /* R7 */
    if ((offset <= log_local_start(p->log) || is_spoiled) &&
        partition_refetch(p, DISCARD_DIVERGED, "the leader has another history")) {
        return;
    }
    *discard = (struct discard){ .reason = DISCARD_DIVERGED, .done = suffix_copied };
    p->following.streaming = false;
    p->following.diverges_at = offset;
    int error = log_keep_suffix(p->log, offset, discard);
    if (error != -EINPROGRESS) {
        fetcher_request_later(p, REPAIR_MS);
        return;
    }
    diag_warn(p->replicas->diag, DIAG_REPLICA,
              "truncating %scommitted records that the leader lacks; a copy is kept in %s "
              "topic=%s partition=%" PRId32 " from=%" PRId64 " to=%" PRId64,
              offset < p->high_watermark ? "" : "possibly ", discard->dir, p->topic->name, p->index,
              offset, log_end(p->log));
}

/* Returns true if a reassignment is adding this replica. Its log may be left from an earlier
 * assignment, and have missed an unclean election that the other replicas have completed. */
static bool is_being_added(const struct partition *p)
{
    const struct image_partition *state = partition_metadata(p);
    int32_t self = p->replicas->node_id;
    return state != NULL && image_has(state->adding, state->n_adding, self) &&
           !image_has(state->isr, state->n_isr, self) && !image_has(state->elr, state->n_elr, self);
}

bool partition_has_returned_with(const struct partition *p, int64_t offset)
{
    return p->replicas->returned && offset < p->opened_end;
}

bool partition_may_have_missed_election(const struct partition *p)
{
    return p->recovering ||
           (is_being_added(p) && log_last_epoch(p->log) < partition_metadata(p)->recovered_epoch);
}

bool partition_may_lose_committed(const struct partition *p, int64_t offset)
{
    const struct image_partition *state = partition_metadata(p);
    if (state == NULL || partition_may_have_missed_election(p) ||
        partition_has_returned_with(p, offset)) {
        return true;
    }
    return state->disk_epoch > 0 && log_last_epoch(p->log) >= state->disk_last_epoch &&
           log_epoch_at(p->log, offset) < state->disk_epoch;
}

void fetcher_truncate_checked(struct partition *p, int64_t offset)
{
    bool is_committed = offset < p->high_watermark;
    if (is_committed && !p->recovering && !p->replicas->returned && !is_being_added(p)) {
        diag_error(
            p->replicas->diag, DIAG_REPLICA,
            "the leader's log lacks committed records of this replica, as after a restore of "
            "several disks; recover them with chronikctl kept restore "
            "topic=%s partition=%" PRId32 " leader=%" PRId32 " leader_end=%" PRId64
            " committed=%" PRId64,
            p->topic->name, p->index, p->leader, offset, p->high_watermark);
    }
    if (is_committed || (offset < log_end(p->log) && partition_may_lose_committed(p, offset))) {
        keep_and_truncate(p, offset);
    } else {
        fetcher_truncate(p, offset);
    }
}

/* A new replica may have missed an unclean election, or the election of a disk that is an older
 * copy. A log that has been fetched from nothing knows the elections before its beginning. */
static bool may_have_other_history(const struct partition *p)
{
    if (p->recovering || !is_being_added(p)) {
        return p->recovering;
    }
    const struct image_partition *state = partition_metadata(p);
    int32_t epoch = (int32_t)max_i64(log_last_epoch(p->log), p->empty_epoch);
    return epoch < state->recovered_epoch || epoch < state->disk_epoch;
}

/* Returns true if the logs only seem to diverge, because the leader's log is a copy of a compacted
 * one and lacks the epochs without remaining records. This replica's committed records match the
 * leader's if that log is long enough, and no unclean election but a cut has changed it.
 *
 * Only a leader whose log may have holes responds without an epoch. This node may not have applied
 * the metadata that says so: a new cleanup policy or an attached mirror begins no leader epoch. */
static bool epochs_are_compacted(const struct partition *p, int32_t epoch, int64_t divergence,
                                 int64_t leader_end)
{
    bool is_clean = !may_have_other_history(p) || (epoch < 0 && mirrored_ends_at_cut(p));
    return (epoch < 0 || partition_may_have_holes(p)) && is_clean &&
           divergence < p->high_watermark && leader_end >= p->high_watermark;
}

void fetcher_diverged(struct partition *p, int32_t epoch, int64_t end)
{
    int64_t offset = divergence_offset(p, epoch, end);
    if (epochs_are_compacted(p, epoch, offset, end)) {
        p->following.same_end = p->high_watermark;
        p->following.same_epoch = epoch;
        p->following.same_for = p->leader_epoch;
        fetcher_truncate(p, p->high_watermark);
    } else {
        fetcher_truncate_checked(p, offset);
    }
}
