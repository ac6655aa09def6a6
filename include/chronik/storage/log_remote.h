/* The remote tier of a log: the records from the log start up to the local start.
 *
 * Storage knows no bucket, and saves nothing about the tier: at a start a log begins at its local
 * start, until its owner attaches the tier again. Reads, searches and aborted transactions below
 * the local start are then passed on to the tier, and retention is left to the owner. */
#ifndef CHRONIK_STORAGE_LOG_REMOTE_H
#define CHRONIK_STORAGE_LOG_REMOTE_H

#include <chronik/storage/log.h>

/* The `op` of a read or search that waits for the tier. */
struct log_remote_op {
    void (*cancel)(struct log_remote_op *op);

    /* The download has begun, and the reader may come back too late to find it. Other reads may be
     * cancelled at no cost, since their downloads continue. */
    bool is_worth_waiting;
};

static inline void log_remote_cancel(struct log_remote_op *op)
{
    op->cancel(op);
}

/* Embedded in its owner. */
struct log_remote {
    int64_t start; /* the log start offset, if it is below the local start */

    /* As log_read() below the local start, and as log_find() for the whole log. With -EINPROGRESS
     * they set `op`. */
    int (*read)(struct log_remote *remote, struct log_read *read);
    int (*find)(struct log_remote *remote, struct log_find *find);

    /* Adds to the `*n` aborted transactions of the array those that it lacks, and returns it. */
    struct aborted_txn *(*add_aborted)(struct log_remote *remote, int64_t from, int64_t to,
                                       struct aborted_txn *txns, size_t *n);

    void (*changed)(struct log_remote *remote); /* a truncation or a new start has ended */
    void (*deleted)(struct log_remote *remote); /* the log is deleted: detach the tier */
};

/* Attaches the tier, or takes note of its new start; NULL detaches it. */
void log_set_remote(struct log *log, struct log_remote *remote);

/* Call when the tier no longer knows aborted transactions among batches that it has returned: see
 * log_aborted_forgotten(). */
void log_forget_remote_aborted(struct log *log);

/* Like log_find(), from the local start on. */
int log_find_local(struct log *log, struct log_find *find);

/* Returns the offset up to which compaction has come; it has removed nothing from there on. */
int64_t log_compacted_offset(const struct log *log);

/* Returns an offset from which on no record has displaced an earlier one, so that a truncation
 * there loses no key. It also covers interrupted compactions, and what log_note_compaction() was
 * told. A restart may raise it to the log's end. */
int64_t log_compaction_reach(const struct log *log);

/* Call before appending batches of another log, which may be compacted up to `reach`. */
void log_note_compaction(struct log *log, struct bytes batches, int64_t reach);

/* Returns a lower bound of the bytes from `offset` to the end. */
uint64_t log_bytes_from(const struct log *log, int64_t offset);

/* Returns the offset at which the last segment begins, and the offset after the first segment. Both
 * are the end if there is no segment. */
int64_t log_last_segment_base(const struct log *log);
int64_t log_first_segment_end(const struct log *log);

/* Limits of retention; -1: none. The segments that end at or below `from` count as deleted, and
 * only segments that end at or below `below` expire. */
struct log_limits {
    int64_t now_ms, ms, bytes, from, below;
    bool is_local; /* the records stay in the remote tier */
};

/* Returns the offset after the committed segments that are beyond the limits; at least the local
 * start and `from`. */
int64_t log_expired_end(const struct log *log, const struct log_limits *limits);

/* Removes the segments that are beyond the limits from the disk, and keeps their producers. Returns
 * true if the local start has moved; if the log was busy, a later call does it. */
bool log_drop_local(struct log *log, const struct log_limits *limits);

/* Empties the log, and continues it at `offset`, above its end, with that producer state
 * (producers_pack()), for which the journal grows if it has to. Do not append before
 * log_start_is_durable(). -EAGAIN: try again later. -EIO: the store is offline. */
int log_restart(struct log *log, int64_t offset, struct bytes producers);

/* Packs the producers for a replica that skips to `offset` and replicates from there; local start
 * <= offset <= last stable offset. They are the `max` most recently active ones that have
 * remembered batches below `offset`, with only those; or a transaction that is known to span it,
 * which is open then; or an epoch from a marker and no batch since. */
enum { SEED_PRODUCERS_MAX = 100000 };
void log_pack_producers_at(struct log *log, int64_t offset, size_t max, struct buf *out);

/* Records to be put back below the local start, embedded like a read. The batches are all that
 * exist from `start` up to the local start; those outside, and those that the first segment has,
 * are left out. */
struct log_prepend {
    int64_t start;        /* in: the new local start, below the current one */
    struct chain batches; /* in, taken over: whole verified batches, ascending */
    const struct aborted_txn
        *aborted; /* in, copied: those with batches in them; without `stable` */
    size_t n_aborted;
    void (*done)(struct log_prepend *prepend, int error);
    void *op; /* private: NULL unless in progress */
};

/* Writes the batches as segments in front of the log, and lowers its local start. Producers do not
 * change. Returns -EINPROGRESS, and `done` gets 0 once that is durable; or an error, which `done`
 * may get as well:
 *
 *   -EAGAIN  the log is frozen or busy, its start has changed, it was truncated, or it is empty and
 *            begins inside one of the batches, which it has to fetch first
 *   -ENOSPC  the batches would reach the reserve
 *   -EIO     the store stops, the log is deleted or damaged, or the batches are invalid
 *
 * The local start falls before `done`: from then on log_start_is_durable() is false and truncations
 * get -EAGAIN, until a checkpoint is complete. While the segments are written, appends to a log
 * without segments get -EAGAIN. */
int log_prepend(struct log *log, struct log_prepend *prepend);

/* Suppresses `done`; the local start may have fallen already. Harmless if none is in progress. */
void log_prepend_cancel(struct log_prepend *prepend);

#endif
