/* The only way by which a log is removed from a node.
 *
 * No copy of a committed record that has to be retained is removed before another complete copy is
 * known to exist, unless an operator has decided so and was told what is lost (rule 25 of
 * docs/develop/durability.md). Retention, compaction and deletions by clients decide what has to be
 * retained.
 *
 * The caller therefore gives a reason, which sets the precondition and the fate of the files:
 *
 *     DISCARD_DELETED     the topic was deleted                      grace period
 *     DISCARD_MOVED       other replicas are in sync: `n_in_sync`    grace period
 *     DISCARD_DUPLICATE   the replica's log is in another directory  removed
 *                         of this node: log_is_prefix_of()
 *     DISCARD_EMPTY       the log holds no record                    removed
 *     DISCARD_REFETCH     the log is fetched again from a leader     kept until the copy is whole
 *     DISCARD_DIVERGED    an operator has chosen another history     kept for the operator
 *     DISCARD_UNASSIGNED  the metadata assigns no such replica to
 *                         this node, and records no deletion         kept for the operator
 *
 * A grace period (grace.h) also follows a fetch that is complete. Without a grace period, removed
 * files stay for file.delete.delay.ms. Kept files move to the directory
 * <topic>-<partition>.<id>-stray, whose path is returned in `dir` (stray_dirs.h). A log that was
 * moved here by hand, and that no replica has used since, is kept even if its topic is gone.
 *
 *     struct discard discard = { .reason = DISCARD_MOVED, .n_in_sync = n };
 *     if (log_discard(log, &discard) == 0) { ...
 *
 * Call from the loop's thread only. */
#ifndef CHRONIK_STORAGE_DISCARD_H
#define CHRONIK_STORAGE_DISCARD_H

#include <chronik/storage/log.h>

enum discard_reason {
    DISCARD_DELETED,
    DISCARD_MOVED,
    DISCARD_DUPLICATE,
    DISCARD_EMPTY,
    DISCARD_REFETCH,
    DISCARD_DIVERGED,
    DISCARD_UNASSIGNED,
};

/* Embedded by the caller, and valid until `done` or log_discard_cancel(). */
struct discard {
    enum discard_reason reason;
    unsigned n_in_sync; /* other replicas with all committed records, according to the metadata */
    bool fails_if_full; /* log_keep_suffix() reports a full disk instead of waiting for space */
    bool has_grace;     /* log_keep_range() keeps the records only for a grace period */

    /* Called if the files are kept. 0: the log is durably removed; -errno: the log stays. */
    void (*done)(struct discard *discard, int error);

    const char *dir; /* out: where the files are kept, or NULL; valid until `done` returns */
    void *op;        /* private: NULL unless a discard is in progress */
};

/* Removes a log from the store.
 *
 * 0: removed; `log` is invalid, and another log with its key may be created. The log of a deleted
 * topic may stay in the store until its files are complete; discarding it again has no effect.
 * -EINPROGRESS: the log is first flushed to its files, which are kept; `done` follows. The caller
 * must not use `log` any more, but store_find() returns it until then.
 * -EPERM: the reason's precondition does not hold. -EIO: the store is closing or offline. In both
 * cases the log is unchanged. */
int log_discard(struct log *log, struct discard *discard);

/* Returns true if offsets and leader epochs prove that `other`, a log of the same partition,
 * durably continues the history of `log`. */
bool log_is_prefix_of(const struct log *log, const struct log *other);

/* Copies the records from `offset` on into a directory for the operator, before a truncation drops
 * committed records (DISCARD_DIVERGED). -EINPROGRESS: `done` follows, with 0 once the copy is
 * durable; then the log may be truncated. -EIO: the store is closing or offline. */
int log_keep_suffix(struct log *log, int64_t offset, struct discard *discard);

/* Like log_keep_suffix(), for the records [from, to) before the local start passes them. The log
 * may be appended to meanwhile. The stray has hard links to whole segments, up to the markers of
 * the transactions that are open at `to`, as far as the log has those markers by now. A truncation
 * inside such a segment shortens the stray too, but later appends do not extend the stray. Without
 * hard links the segments are copied, unless that would use the disk's reserve.
 *
 * With `has_grace` no segment is read or copied. -EPERM: the log gets no grace period now. */
int log_keep_range(struct log *log, int64_t from, int64_t to, struct discard *discard);

/* Returns true if the last successful log_keep_range() without `has_grace` has covered [from, to),
 * and the log has not been truncated since; or if an earlier such stray has the same records. */
bool log_has_kept_range(const struct log *log, int64_t from, int64_t to);

/* Suppresses `done`; a log that is not removed yet stays. Harmless if no discard is in progress. */
void log_discard_cancel(struct discard *discard);

/* Removes the log of a deleted topic. */
static inline int log_delete(struct log *log)
{
    struct discard discard = { .reason = DISCARD_DELETED };
    return log_discard(log, &discard);
}

#endif
