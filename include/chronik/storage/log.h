/* One partition's log.
 *
 *   log start      first offset that can be read (DeleteRecords, retention)
 *   local start    first offset on this disk: the log start, unless older records are remote
 *   high watermark what is committed; the partition sets it, the log keeps it for checkpoints
 *   durable end    everything below it is on stable storage (DLEO); moves when a write returns
 *   end            the next offset (LEO): everything below it is appended
 *
 *       log start <= local start <= high watermark <= durable end <= end
 *
 * A truncation or a new log start adjusts the others to keep this order. Reads see everything below
 * `end`; the partition decides what a reader may see. Errors are -errno; the caller maps them to
 * Kafka errors. */
#ifndef CHRONIK_STORAGE_LOG_H
#define CHRONIK_STORAGE_LOG_H

#include <chronik/base/blob.h>
#include <chronik/storage/store.h>
#include <chronik/wire/records.h>

struct producers;

/* The topic settings that storage uses, under Kafka's names. */
struct log_config {
    uint64_t segment_bytes;        /* segment.bytes */
    int64_t segment_ms;            /* segment.ms: from the first record's timestamp on */
    int64_t segment_jitter_ms;     /* segment.jitter.ms */
    uint64_t segment_index_bytes;  /* segment.index.bytes: a segment rolls when an index is full */
    uint64_t index_interval_bytes; /* index.interval.bytes */
    int64_t retention_ms;          /* -1: no limit */
    int64_t retention_bytes;       /* -1: no limit */
    bool delete_old;               /* cleanup.policy has "delete" */
    bool compact;                  /* cleanup.policy has "compact" */
    int64_t file_delete_delay_ms;  /* file.delete.delay.ms */
    double min_cleanable_ratio;    /* min.cleanable.dirty.ratio */
    int64_t min_compaction_lag_ms, max_compaction_lag_ms; /* {min,max}.compaction.lag.ms */
    int64_t delete_retention_ms;                          /* delete.retention.ms */
    /* A coordinator replays this compacted log at each failover, so the log rolls and is compacted
     * early (docs/develop/compaction.md). */
    bool is_replayed;
};

#define LOG_CONFIG_DEFAULT                                                                         \
    (struct log_config)                                                                            \
    {                                                                                              \
        .segment_bytes = GIB(1), .segment_ms = INT64_C(604800000), .segment_index_bytes = MIB(10), \
        .index_interval_bytes = 4096, .retention_ms = INT64_C(604800000), .retention_bytes = -1,   \
        .delete_old = true, .file_delete_delay_ms = 60000, .min_cleanable_ratio = 0.5,             \
        .max_compaction_lag_ms = INT64_MAX, .delete_retention_ms = INT64_C(86400000),              \
    }

struct store *log_store(const struct log *log);
const struct uuid *log_topic_id(const struct log *log);
struct text log_topic(const struct log *log); /* the topic's name when the log was created */
int32_t log_partition(const struct log *log);

int64_t log_start_offset(const struct log *log);
int64_t log_local_start(const struct log *log);
bool log_start_is_durable(const struct log *log); /* `moved` is called when it becomes so */
int64_t log_high_watermark(const struct log *log);
int64_t log_durable_end(const struct log *log);
int64_t log_end(const struct log *log);

/* Counts the local segments up to the last one that was not modified after `time_ms`. */
uint32_t log_segments_until(const struct log *log, int64_t time_ms);

/* Returns the first offset of local segment `i`. Boundary 0 is always the log start, even if that
 * lies in the remote tier. The boundaries after the last segment are the log end. */
int64_t log_boundary(const struct log *log, uint32_t i);

/* Returns the offset below which compaction may have purged expired tombstones and transaction
 * markers; 0: none was purged. */
int64_t log_purged_offset(const struct log *log);

/* Keeps expired tombstones and markers from `offset` on, because a follower has yet to read them.
 * Initially INT64_MAX. */
void log_set_purge_limit(struct log *log, int64_t offset);

/* Bytes of all batches. */
uint64_t log_size(const struct log *log);

/* Returns the bytes of the local segments that a log start of `offset` would delete. */
uint64_t log_size_below(const struct log *log, int64_t offset);

/* Returns a description of the log's damage (rule 18), or NULL. A damaged log serves batches that
 * verify, but must not lead. */
const char *log_damage(const struct log *log);

/* Takes effect with the next append or retention run. */
void log_configure(struct log *log, const struct log_config *config);

/* Sets the one listener, which is called when the durable end moves or a log operation ends. */
void log_listen(struct log *log, void (*moved)(void *arg), void *arg);

/* Records the partition's high watermark, capped at the durable end. */
void log_set_high_watermark(struct log *log, int64_t offset);

/* ---- appending --------------------------------------------------------------------------------*/

/* Where the offsets and the leader epoch of appended batches come from. */
enum append_mode {
    APPEND_COPY,   /* a follower's: both stay as they are */
    APPEND_ASSIGN, /* a leader's: offsets from the log's end on, and `leader_epoch` */
    APPEND_IMPORT, /* a leader's, of another log's batches: their offsets, but `leader_epoch` */
};

struct log_append {
    struct bytes batches;  /* in: whole valid batches; copied once, into the journal's buffer */
    enum append_mode mode; /* in */
    int32_t leader_epoch;  /* in: stamped into a leader's batches */
    bool urgent;           /* in: a small internal append that may use the reserved room */
    bool is_paced;         /* in: a local copy that retries on a timer, and so never yields */
    bool is_foreign;       /* in: the producers write to another cluster */
    int64_t history_end;   /* in: batches below this offset are no recent activity of producers */
    int64_t log_append_ms; /* in: >= 0: APPEND_ASSIGN stamps this time (LogAppendTime) */
    int64_t base_offset;   /* out: of the first record */
    int64_t last_offset;   /* out: of the last one */
    bool yields; /* out, with -EAGAIN: there is room, but this large append yields to small ones */
};

/* Appends batches. Offsets and producer state advance at once; the durable end follows when the
 * journal write has completed. The caller has validated the batches and checked them against the
 * producer state. -EAGAIN, -ENOSPC, -EIO: as store_writable(). -EINVAL: batches keep offsets
 * below `end`, or an epoch that falls. The first batch of an empty log may straddle the log start,
 * since the leader's log may start in the middle of a batch. */
int log_append(struct log *log, struct log_append *append);

/* While a log is frozen, appends, truncations and changes of its start get -EAGAIN, so that a copy
 * stays equal to it. The store's `room` follows the thaw. */
void log_freeze(struct log *log, bool frozen);

/* Returns true if these are whole batches with valid CRCs and rising offsets, none below `next`.
 * `begins`: the log is empty, so the first batch only has to end at or above `next`. */
bool batches_continue(struct bytes batches, int64_t next, bool begins);

/* Returns the log's producer state, to be checked before an append (storage/producers.h). */
struct producers *log_producers(struct log *log);

/* ---- reading ----------------------------------------------------------------------------------*/

/* A read, embedded by the caller until it is done or cancelled. */
struct log_read {
    int64_t offset;     /* in: the batch that holds it is the first of the result */
    int64_t below;      /* in: only batches whose last offset is below this one */
    uint64_t max_bytes; /* in: of whole batches */
    bool at_least_one;  /* in: give the first batch even when it is larger than max_bytes */
    /* in: skip batches that compaction has emptied if more follow; `offset` moves past them */
    bool want_records;
    bool is_local;  /* in: never read from remote storage */
    bool is_check;  /* in: a background check; nothing is read ahead */
    bool is_remote; /* out: `op` is a struct log_remote_op */
    void (*done)(struct log_read *read, int error); /* in */
    void *arg;                                      /* in: for the caller */
    /* out: references to the tail or to read buffers; the caller releases them */
    struct chain batches;
    int64_t next; /* out: offset after the last batch; `offset` when there is none */
    void *op;     /* private: NULL unless a read is in progress */
};

/* 0: complete; `batches` is set and `done` is not called. -EINPROGRESS: `done` follows, in the
 * events step. -ERANGE: below the log start or above the end. -ENOENT: the log is deleted. -EIO:
 * damaged or unreadable, or the store is about to close. -EAGAIN, only to `done`: the records are
 * in remote storage and have not arrived yet; read again. */
int log_read(struct log *log, struct log_read *read);

/* Returns the offset from which reads are served from memory, at once. */
int64_t log_memory_start(const struct log *log);

struct log_extent {
    int64_t end; /* offset after the last batch; the first offset when there is no batch */
    uint64_t bytes;
};

/* Returns the whole batches from `offset` on that end below `below` and fit into `max_bytes`. The
 * result is empty unless `offset` is in memory. */
struct log_extent log_measure(const struct log *log, int64_t offset, int64_t below,
                              uint64_t max_bytes);

/* Suppresses `done`. Harmless if no read is in progress. */
void log_read_cancel(struct log_read *read);

/* A search by timestamp, embedded like a read. */
struct log_find {
    int64_t timestamp; /* in: ms; the first record at or after it; INT64_MAX: the record with the
                          largest timestamp (the earliest of equals) */
    int64_t below;     /* in: records at or above this offset are ignored */
    void (*done)(struct log_find *find, int error); /* in */
    void *arg;                                      /* in */
    int64_t offset;                                 /* out: -1: there is none */
    int64_t found_timestamp;                        /* out */
    int32_t leader_epoch;                           /* out: of the batch found; -1: none */
    bool is_remote;                                 /* private, as in a read */
    void *op;                                       /* private */
};

/* As log_read(): 0 (found or not, at once), -EINPROGRESS, or another -errno. */
int log_find(struct log *log, struct log_find *find);
void log_find_cancel(struct log_find *find);

/* ---- transactions -----------------------------------------------------------------------------*/

/* Returns the last stable offset: the start of the first transaction that is open or whose marker
 * is not committed, and at most `high_watermark`. */
int64_t log_last_stable_offset(struct log *log, int64_t high_watermark);

/* Returns the end of the batches whose outcome is known: the last stable offset, or a lower offset
 * during a search (see log_knows_aborted()). The result limits reads. It is never reported to a
 * client, which would take it for the end of the partition. */
int64_t log_decided_end(struct log *log, int64_t high_watermark);

/* Returns the first offset of the oldest transaction that has no marker, or INT64_MAX. The offset
 * may be below the log's start. */
int64_t log_first_open_txn(struct log *log);

/* Returns an offset from which on the log has nothing for consumers, but only markers, aborted
 * records and empty batches. While the offset is unknown, as after a start, the function returns
 * the log's end, and reads the last batches in the background. */
int64_t log_records_end(struct log *log);

/* An aborted transaction. */
struct aborted_txn {
    int64_t producer_id;
    int64_t first;  /* offset of its first batch in this log */
    int64_t last;   /* of its marker */
    int64_t stable; /* the last stable offset right after the abort */
};

/* Returns the aborted transactions that may have batches in [from, to), by first offset; the caller
 * frees the array. */
struct aborted_txn *log_aborted(const struct log *log, int64_t from, int64_t to, size_t *ret_n);

/* Returns a counter that rises when aborted transactions are dropped with their records. After a
 * change, log_aborted() may be incomplete for batches that were read before. */
uint32_t log_aborted_forgotten(const struct log *log);

/* Returns true if log_aborted() is complete for these batches, which were read from `offset` on.
 * Otherwise starts a search of the log: log_decided_end() stays below the batches until the
 * search ends and `moved` is called. */
bool log_knows_aborted(struct log *log, int64_t offset, const struct chain *batches);

/* Returns true until that search has succeeded. */
bool log_is_searching_txns(const struct log *log);

/* Starts that search again if an error has ended it, unless the log is damaged. */
void log_resume_txn_search(struct log *log);

/* Returns true if the index of aborted transactions did not match the checkpoint at the start. */
bool log_txn_index_was_rejected(const struct log *log);

/* ---- leader epochs (KIP-101, KIP-279) ---------------------------------------------------------*/

/* Journals that the leader epoch `epoch` begins at the log's end. Does nothing unless the epoch is
 * larger than the last one. */
int log_begin_epoch(struct log *log, int32_t epoch);

/* The last epoch that is known, or -1. */
int32_t log_last_epoch(const struct log *log);

/* The epoch of the record at `offset`, or -1. */
int32_t log_epoch_at(const struct log *log, int64_t offset);

/* Answers OffsetForLeaderEpoch: see epochs_end() in storage/epochs.h. */
void log_epoch_end(const struct log *log, int32_t epoch, int32_t *ret_epoch, int64_t *ret_end);

/* ---- truncation -------------------------------------------------------------------------------*/

/* Drops everything at or above `offset`, for a follower that has diverged. Memory changes at once,
 * files once the journal record is durable; then `done` gets 0 or -errno. The log must not be
 * appended to before that. -EAGAIN: see log_freeze() and log_prepend(). */
int log_truncate(struct log *log, int64_t offset, void (*done)(void *arg, int error), void *arg);
bool log_is_truncating(const struct log *log);

/* Raises the local start (DeleteRecords, or to follow the leader); never lowers it. An offset past
 * the end empties the log, which continues there. `done`, if not NULL, is called once that is
 * durable. */
int log_move_start(struct log *log, int64_t offset, void (*done)(void *arg, int error), void *arg);

#endif
