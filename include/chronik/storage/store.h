/* A log directory: every partition log in it, and the journal that makes them durable.
 *
 * All appends of a loop turn, of all partitions, go to the journal in one write; segments (Kafka's
 * format) are written later, lazily, in large pieces, and a checkpoint lets the journal's chunks be
 * reused (docs/develop/data-files.md). What is not yet in a segment stays in memory: the tail.
 *
 * A directory is opened by a job that recovers it; the store serves from `opened` on. When a
 * journal write or a sync fails the directory is offline for good: nothing in it is acknowledged
 * any more.
 *
 * Call from the loop's thread only. */
#ifndef CHRONIK_STORAGE_STORE_H
#define CHRONIK_STORAGE_STORE_H

#include <chronik/base/metric.h>
#include <chronik/base/text.h>
#include <chronik/base/uuid.h>
#include <chronik/io/loop.h>

#define JOURNAL_DIR "journal" /* in a log directory */
#define STAMP_FILE  "chronik-history"

struct store;
struct log;
struct log_config;

/* A segment that retention has deleted. */
struct log_retired {
    int64_t base, end; /* offsets [base, end) */
    uint64_t bytes;
    int64_t age_ms; /* of its newest record */
    bool too_old;   /* retention.ms; else the log was larger than retention.bytes */
};

struct store_config {
    uint64_t tail_bytes;   /* memory for the tail of all logs; appends wait above it */
    bool tail_grows;       /* direct appends may extend the tail to its share of `memory_bytes` */
    uint64_t memory_bytes; /* this store's part of chronik.memory.bytes; 0: no limit */
    uint64_t journal_bytes_max;   /* all chunks together; 0: 512 MiB or an eighth of the disk */
    uint64_t journal_chunk_bytes; /* 0: 16 MiB, smaller on small file systems */
    uint64_t group_bytes_max;     /* one journal write; 0: 2 MiB, or an eighth of a chunk */
    unsigned open_files_max;      /* segment files kept open; 0: 1,000 */
    unsigned volume_files;  /* from this many files on, a checkpoint syncs the volume; 0: 256 */
    unsigned base_logs;     /* from this many logs on, checkpoints have a base; 0: 1,024 */
    unsigned base_segments; /* likewise for segments, if the base may have their rows; 0: 256 */
    uint64_t reserve_bytes; /* space kept free (rule 23); UINT64_MAX: 5 GiB or 5 % */
    uint64_t checkpoint_max_ns, checkpoint_idle_ns; /* 0: 60 s after the first, 1 s after the last
                                                       change */
    uint64_t write_age_ns;     /* 0: 5 s; an append reaches its segment at most about this late */
    uint64_t write_back_bytes; /* a piece of write-back (write_back.h); 0: 256 KiB */
    uint64_t direct_bytes;     /* minimum size of a direct append (direct_write.h); 0: 12 KiB */
    uint64_t sync_batch_bytes; /* shorter direct writes share a sync; 0: 256 KiB */
    bool direct_writes;        /* allow them from the start: see store_allow_direct_appends() */
    bool concurrent_writes;    /* likewise: see store_allow_concurrent_writes() */
    unsigned journal_depth;    /* concurrent journal writes; 0: as many as the disk gains from */
    uint64_t scrub_bytes;      /* a second, read to look for damage in old segments; 0: none */
    bool scrub_keeps_up;       /* exceed `scrub_bytes` if a round would take more than a week */
    /* adopt Apache Kafka's logs even if older segments are in remote storage */
    bool without_remote;
    bool has_siblings; /* the node has other directories */

    struct producer_pool *producers; /* for producer state; NULL: no limit */
};

/* What meta.properties says. */
struct store_identity {
    char cluster_id[64];      /* "" before the first cluster formed */
    int32_t node_id;          /* -1: not set */
    struct uuid directory_id; /* made at the first start of an empty directory */
};

/* How the previous process ended, which limits what the broker may claim about its logs (rules 17
 * and 18). */
struct store_recovery {
    bool fresh;   /* the directory was empty */
    bool clean;   /* stopped by store_close(); `broker_epoch` is of that process */
    bool adopted; /* had no journal: an Apache Kafka directory, adopted log by log */
    /* journal or checkpoint is damaged: every log is marked damaged, and logs may be missing */
    bool damaged;
    int64_t broker_epoch; /* -1: none */
    uint64_t logs, damaged_logs;
    uint64_t replayed_bytes; /* of the journal */
    int64_t time_ms;         /* the time of the last checkpoint, by store_set_time(); 0: unknown */
    uint64_t duration_ns;
};

/* How far the adoption of a directory has come. The bytes are those of segments, read or not. */
struct store_progress {
    uint64_t n_logs, n_adopted;
    uint64_t n_scanned; /* adopted logs that had to be read from end to end */
    uint64_t bytes, adopted_bytes;
};

struct store_events {
    /* The directory is open. Or `error` is -errno and `message` says what to do; then the store
     * must be released with store_free(). */
    void (*opened)(void *arg, int error, const char *message);

    /* Reports an adoption every few seconds, and at its end. May be NULL. */
    void (*adopting)(void *arg, const struct store_progress *progress);

    /* The directory went offline because a journal write or sync failed. Called once. */
    void (*failed)(void *arg, int error, const char *message);

    /* An append that was refused with -EAGAIN or -ENOSPC may be retried: there is room again, or
     * -EAGAIN has turned into -ENOSPC. */
    void (*room)(void *arg);

    /* A read found data missing or corrupt: see log_damage(). The callback must not delete the log.
     * May be NULL. */
    void (*damaged)(void *arg, const struct log *log);

    /* Compaction makes no progress in this log; `why` names the cause and the remedy. Called once
     * until a compaction of the log succeeds. May be NULL. */
    void (*uncleanable)(void *arg, const struct log *log, const char *why);

    /* Returns true if retention may delete segments of this log now. NULL: always. */
    bool (*retains)(void *arg, const struct log *log);

    /* Retention has deleted a segment; the log now starts after it. May be NULL. */
    void (*retired)(void *arg, const struct log *log, const struct log_retired *segment);
};

/* Opens the directory, creating it when missing; `events->opened` follows. The struct of events is
 * kept by reference, path and config are copied. */
struct store *store_open(struct loop *loop, const char *path, const struct store_config *config,
                         const struct store_events *events, void *arg);

/* Allows direct appends: large ones are written straight to their segments, not to the journal
 * first. After a crash only releases that know direct appends can read the directory; after a clean
 * stop every release can. The store must be open. */
void store_allow_direct_appends(struct store *store);

/* Allows several journal writes in flight at a time, and direct appends. As for those, only newer
 * releases can read the directory after a crash. */
void store_allow_concurrent_writes(struct store *store);

/* Allows checkpoints that leave unchanged logs to a second file. Only newer releases can read
 * these; a clean stop writes one file. */
void store_allow_checkpoint_base(struct store *store);

/* Like store_allow_checkpoint_base(), and the second file may also take the rows of the closed
 * segments of logs that change. */
void store_allow_segment_table(struct store *store);

/* May be called while the store is opening. `n_logs` is 0 unless the directory is adopted. */
struct store_progress store_progress(const struct store *store);

/* Returns how many segment files all stores may keep open, by the limit of the process. */
uint64_t store_open_files_limit(void);

/* Stops cleanly: finishes the journal's writes, writes all segments, indexes and producer
 * snapshots, checkpoints, and marks the directory clean with the broker epoch (KIP-966). From now
 * on every change of a log is refused with -EIO. `closed` gets 0 or -errno; then call
 * store_free(). */
void store_close(struct store *store, int64_t broker_epoch, void (*closed)(void *arg, int error),
                 void *arg);

/* Stops as a kill would: nothing more is written, nothing more becomes durable. `closed` gets
 * -ESHUTDOWN when all I/O in flight has completed; then call store_free(). For tests, and for a
 * process that has to end at once. */
void store_abandon(struct store *store, void (*closed)(void *arg, int error), void *arg);

/* Takes the directory offline without an event: nothing more is written, by store_close()
 * either. */
void store_set_offline(struct store *store);

/* Frees the memory. Only after `closed`, or after `opened` reported an error. */
void store_free(struct store *store);

/* Returns true once the directory has failed. */
bool store_is_offline(const struct store *store);

const char *store_path(const struct store *store);

/* The file by which an open store locks its directory. */
const struct file *store_lock_file(const struct store *store);
const struct store_recovery *store_recovery(const struct store *store);
const struct store_identity *store_identity(const struct store *store);

/* Writes cluster and node id to meta.properties; `done` gets 0 or -errno. */
void store_set_identity(struct store *store, const char *cluster_id, int32_t node_id,
                        void (*done)(void *arg, int error), void *arg);

/* Returns the stamp that the directory had when it was opened, or NULL. A stamp is a text of the
 * broker's; a directory without a cluster id has none. */
const char *store_stamp(const struct store *store);

/* Returns the inventory that was last saved with a stamp, or "". It is the broker's text too. */
const char *store_inventory(const struct store *store);

/* With this word in its inventory, recovery expects logs that an operator has moved here, even if
 * the other directories have left the settings. */
#define STORE_HAD_SIBLINGS "siblings=1"

/* Replaces inventory and stamp durably, one call at a time. -EINPROGRESS: `done` follows, with 0
 * or -errno; any error but a full disk takes the directory offline. -EIO: the store is closing or
 * offline. */
int store_set_stamp(struct store *store, const char *text, const char *inventory,
                    void (*done)(void *arg, int error), void *arg);

/* The log of a partition, or NULL. */
struct log *store_find(const struct store *store, const struct uuid *topic_id, int32_t partition);

/* Returns the log whose directory a log of that partition would take, because the topics' names
 * differ only by case and the file system ignores case; or NULL. */
const struct log *store_find_twin(const struct store *store, struct text topic, int32_t partition);

/* Creates an empty log, which must not exist. The creation is journalled before the first append;
 * directory and files follow lazily. Returns NULL if the store is offline, or has a twin. */
struct log *store_create(struct store *store, const struct uuid *topic_id, struct text topic,
                         int32_t partition, const struct log_config *config);

/* Every log, in a deterministic order; the callback may delete the log it is given. */
void store_each(struct store *store, void (*visit)(struct log *log, void *arg), void *arg);

/* Returns 0 if appends are possible now. -EAGAIN: the tail or the journal is full. -ENOSPC: the
 * disk is full. `room` follows in both cases. -EIO: the directory is offline. */
int store_writable(const struct store *store);

/* Returns true if the disk is full, or within a tenth of its size (at most 5 GiB) of that. */
bool store_is_short_of_space(const struct store *store);

/* Returns true if the disk is within a tenth of its size (at most 64 MiB) of being full.
 * Starts a measurement if the last one is a second old. */
bool store_is_nearly_full(struct store *store);

/* The largest append that the journal can take, in bytes. */
uint64_t store_append_max(const struct store *store);

/* Bytes of records in memory: the tails, and buffers that responses still refer to. */
uint64_t store_held(const struct store *store);

/* Returns the age of the oldest write that appends wait for, in ns, or 0: a disk may hang. */
uint64_t store_write_pending_ns(const struct store *store);

/* Like store_write_pending_ns(), but a segment write counts only since it last advanced. The result
 * stays short on a saturated disk, and grows on a disk that hangs. */
uint64_t store_write_stalled_ns(const struct store *store);

/* Returns the rate, in bytes a second, at which replicas that are far behind may be copied from or
 * to this store without slowing down small appends. Call it for every piece of a copy. */
uint64_t store_copy_rate(struct store *store);

/* Sets the current time, in ms since 1970, which checkpoints save for the next start. */
void store_set_time(struct store *store, int64_t now_ms);

/* Removes old segments by the logs' retention settings, below their high watermarks, and expires
 * producers that were idle for `producer_ms`. `now_ms`: as for store_set_time(). Spread over turns;
 * called every log.retention.check.interval.ms. */
void store_retain(struct store *store, int64_t now_ms, int64_t producer_ms);

/* Like store_retain(), but removes no segments. */
void store_expire_producers(struct store *store, int64_t now_ms, int64_t producer_ms);

/* Limits of compaction; in brackets their settings, without "log.cleaner.". Values out of range are
 * clamped. */
struct store_cleaning {
    int64_t keys_bytes;   /* memory for keys (dedupe.buffer.size) ... */
    double keys_load;     /* ... and its load factor, 0 to 1 (io.buffer.load.factor) */
    int64_t buffer_bytes; /* buffered before a write (io.buffer.size) */
    double bytes_per_s;   /* read and written (io.max.bytes.per.second) */
    int64_t now_ms;       /* wall-clock time by which tombstones expire; 0: the system clock */

    /* Asked before a log is chosen, and before segments are replaced. NULL: always true. */
    bool (*may_delete)(const void *arg);
    const void *arg;
};

/* Compacts the logs that need it by their settings, one at a time, below their high watermarks; in
 * the background. Called every log.cleaner.backoff.ms; a call during a compaction only updates the
 * limits. */
void store_clean(struct store *store, const struct store_cleaning *config);

/* Bytes in memory and in the journal's files. */
struct store_memory {
    uint64_t tail, tail_max; /* the newest batches of all logs; the budget for them */
    uint64_t unwritten;      /* of `tail`, what is not yet in a segment */
    uint64_t journal;
};

/* Returns the store's current use of memory and journal space. */
void store_memory(const struct store *store, struct store_memory *ret_memory);

#endif
