/* The state of a store and its logs, shared by the files of this layer.
 *
 *   store.c          opening, creating logs, and store_work(), which drives all other parts
 *   log.c            a log's life cycle and in-memory state
 *   append.c         appends: stamping, the segment plan, the journal, the tail
 *   read.c, find.c   reads, and searches by time
 *   read_pieces.c    reads ahead for sequential readers
 *   governor.c       limits background I/O, so that small appends stay fast
 *   disk_window.c    the bytes of segment writes and reads at the device
 *   space.c          room for appends, and the reserve on the disk
 *   scrub.c          the background check of cold segments
 *   close.c          a clean stop
 *
 *   journal/         makes appends durable, and keeps their tails in memory
 *   kafka/           Kafka's small files, and its metadata log
 *   segment/         the files of a log: written from the tails, with their indexes
 *   transactions/    open and aborted transactions
 *   truncate/        truncation, log start, deletion, retention: journal first, files second
 *   strays/          the files of logs that are kept for the operator
 *   checkpoint/      records what is durable in files, so that the journal may drop it
 *   compaction/      retains the last record of each key
 *   remote/          the formats of remote storage, and what a log does for its remote tier
 *   repair/          gives up the unreadable batches of a log that has no other copy
 *   recovery/        rebuilds the logs from checkpoint and journal, at a start
 *   dump/            prints the contents of a directory
 *
 * `struct store` consists of parts, each with a header beside the file that owns it. A part that
 * completes something which another may wait for calls store_defer_work(), not the other part. */
#ifndef CHRONIK_SRC_STORAGE_INTERNAL_H
#define CHRONIK_SRC_STORAGE_INTERNAL_H

#include <chronik/base/map.h>
#include <chronik/io/pool.h>
#include <chronik/io/timer.h>
#include <chronik/storage/epochs.h>
#include <chronik/storage/kafka_files.h>
#include <chronik/storage/log_remote.h>
#include <chronik/storage/producers.h>

#include "storage/case_twins.h"
#include "storage/checkpoint/checkpoints.h"
#include "storage/close.h"
#include "storage/compaction/cleaner.h"
#include "storage/governor.h"
#include "storage/journal/journal.h"
#include "storage/journal/recycler.h"
#include "storage/journal/tail.h"
#include "storage/log_dir.h"
#include "storage/read_pieces.h"
#include "storage/recovery/progress.h"
#include "storage/remote/prepend.h"
#include "storage/repair/repairs.h"
#include "storage/scrub.h"
#include "storage/segment/files.h"
#include "storage/segment/index_cache.h"
#include "storage/segment/direct_write.h"
#include "storage/segment/segment.h"
#include "storage/segment/writer.h"
#include "storage/space.h"
#include "storage/strays/strays.h"
#include "storage/truncate/log_ops.h"
#include "storage/truncate/discards.h"
#include "storage/truncate/backup.h"
#include "storage/truncate/reclaim.h"
#include "storage/truncate/removals.h"
#include "storage/truncate/retention.h"
#include "storage/truncate/wait_table.h"
#include "storage/watermarks.h"

/* The configuration of a log until its topic's settings are known: nothing is deleted. */
#define LOG_CONFIG_UNKNOWN                                                                         \
    (struct log_config)                                                                            \
    {                                                                                              \
        .segment_bytes = GIB(1), .segment_ms = INT64_C(604800000), .segment_index_bytes = MIB(10), \
        .index_interval_bytes = 4096, .retention_ms = -1, .retention_bytes = -1,                   \
    }

#define CHECKPOINT_FILE  "chronik-checkpoint"
#define JOURNAL_GONE_DIR "journal.gone" /* during a clean stop; the next start removes it */

/* ---- a log ------------------------------------------------------------------------------------*/

/* Where the next read of a sequential reader begins. */
struct read_hint {
    int64_t offset;
    int64_t base; /* of the segment */
    uint64_t position;
    uint64_t seen; /* bytes from there on that were read too */
    uint64_t saved_ns;
};

enum { READ_HINTS = 8 };

/* A log's way out of the store (chronik/storage/discard.h). */
enum log_state {
    LOG_LIVE,
    LOG_APPEARED, /* its directory was added by hand, and no replica has used it */
    LOG_LEAVING,  /* its topic is deleted, and its files are about to be kept */
    LOG_DELETED,  /* not in the map any more; operations may still have references */
};

struct writing;
struct discard_op;
struct log_op;
struct prepending;

struct log {
    struct map_node node; /* in the store's map */
    struct store *store;
    struct uuid topic_id;
    int32_t partition;
    unsigned refs;         /* the map, and every operation in progress */
    struct list base_link; /* in a list of checkpoints.base */

    int64_t start, high_watermark, durable_end, end;
    struct epochs epochs;
    struct producers *producers; /* NULL: there never was one */
    int64_t aborted_from;        /* aborted transactions below this offset may be unknown */
    struct segment **segments;   /* ascending; the last one may be appended to */
    uint32_t n_segments, cap_segments;
    struct table_run run;
    /* offsets of the last two producer snapshots on disk, not counting those at segment starts; -1:
     * none */
    int64_t snapshot, snapshot_before;
    int64_t compacted; /* below this offset each key has at most one record */
    int64_t reach;     /* log_compaction_reach(), if that is higher */
    bool touched;      /* it may have changed since its row was last encoded */
    bool idle;         /* the base of the checkpoints has its row */
    bool has_dir;
    bool has_kept_suffix; /* log_keep_suffix() was called, and no truncation has followed yet */
    bool
        damage_persists; /* records may be missing; other damage makes the log suspect at a start */
    bool suspect;        /* see log_is_suspect() */
    char *damage;        /* NULL: none */
    struct {
        int64_t from, to;       /* see log_has_kept_range() */
        uint32_t n_truncations; /* of the log, when that copy began */
    } kept_range;
    struct tail tail;

    /* The members above are all that a checkpoint reads of a quiet log: it prefetches them. */
    struct log_config config;
    int64_t first; /* the log start offset; `start` is the local start */
    struct {
        int64_t end;
        int32_t epoch;
    } hidden;                  /* see log_hide() */
    uint64_t closed_bytes;     /* of all segments but the last; exact once the store is open */
    int64_t recovered_end;     /* its end when the store was opened */
    struct log_remote *remote; /* NULL: the log has no remote tier */
    struct journal_owner owner;
    void (*moved)(void *arg);
    void *moved_arg;

    struct list used_link;      /* in store->used_logs */
    struct list watermark_link; /* in store->watermarks */
    struct list write_link;     /* in a list of the writer */
    uint64_t write_at_ns;       /* WRITE_AGING: when the unwritten entries are due */
    struct writing *writing;
    uint64_t in_flight; /* recent peak of bytes that were not durable (direct_write.c) */

    struct list ops;           /* of struct log_op, in order */
    struct log_op *truncation; /* the truncation among `ops`: blocks appends and segment writes */
    struct list op_waits;      /* of struct log_op_wait */
    enum write_state write_state;
    uint32_t n_truncations;  /* lets a read detect a truncation that happened meanwhile */
    uint64_t since_snapshot; /* bytes appended since the last snapshot */
    int64_t records_end;     /* see log_records_end(); -1: unknown */
    int64_t purged;          /* see log_purged_offset() */
    int64_t purge_limit;     /* see log_set_purge_limit() */
    uint64_t clean_round;    /* the last cleaner round that took this log */
    struct list reads;       /* reads and searches in progress */
    struct read_hint *hints; /* READ_HINTS, the latest first; NULL until a file is read */
    struct list dir_link;    /* in checkpoints.new_names: its directory has unsynced entries */
    struct pieces_history history;

    struct prepending *prepending; /* NULL: no log_prepend() is in progress */
    uint64_t start_lsn;            /* at least that of the last JOURNAL_LOG_START */
    uint64_t prepend_lsn;          /* a checkpoint that covers this has the prepended segments */

    struct discard_op *discarding; /* the discard whose job works on the directory, or NULL */
    unsigned state;                /* enum log_state */
    bool frozen;                   /* see log_freeze() */
    bool uncleanable;              /* the last compaction made no progress, and that was reported */
    bool seeks_records_end;        /* a search for `records_end` is running */
    bool repairing;                /* compaction waits */
    bool vanished;                 /* its directory was missing at the start, and `end` is exact */
    bool flush_pending;            /* the running checkpoint waits for its unwritten entries */
    bool epochs_new;               /* the epochs changed since their file was written */
    bool producers_new;            /* the producers changed since their last snapshot */
    bool producers_in_file; /* in recovery: the producers have yet to be loaded from a snapshot */
    char topic[];
};

/* ---- a store ----------------------------------------------------------------------------------*/

enum store_state {
    STORE_OPENING,
    STORE_OPEN,
    STORE_CLOSING, /* takes no appends, and flushes everything */
    STORE_CLOSED,  /* may be freed */
    STORE_FAILED   /* offline: nothing is written any more, reads continue */
};

struct cleaner;
struct recovery;

struct store {
    struct loop *loop;
    struct metric_recent writes; /* of the journal, for /metrics */
    char *path;
    char *mount; /* of its file system, if it has siblings; or NULL */
    struct store_config config;
    const struct store_events *events;
    void *arg;
    unsigned state;
    int error; /* STORE_FAILED: why */
    struct store_identity identity;
    char *stamp;     /* as it was loaded; or NULL */
    char *inventory; /* as it is on the disk; or NULL */
    struct store_recovery recovery;
    struct progress progress;
    struct file *lock;
    uint64_t seed; /* of hashes */

    struct map logs;
    struct case_twins twins;
    struct list used_logs; /* those that have had segments or damage: the others need no upkeep */
    uint64_t n_segments;   /* of all logs */
    uint64_t rolls_due_ns; /* when the allowance for premature rolls is whole again (append.c) */
    uint64_t n_damaged;    /* logs, with the suspect ones */
    struct recycler *recycler;
    struct slabs slabs;
    struct journal *journal;
    struct files files;
    struct index_cache cache;
    struct list loads; /* index loads in progress */
    struct pieces pieces;
    struct buf scratch;

    struct writer writer;
    struct governor governor;
    struct timer pump_timer; /* of the governor's window */
    struct direct_writes direct;
    struct checkpoints checkpoints;
    struct list log_ops;  /* of struct log_op, by ascending LSN */
    struct list prepends; /* of struct prepending */
    struct list repairs;  /* of struct repair_op; the first one is in progress */
    struct removals removals;
    struct reclaim reclaim;
    struct discards discards;
    struct list backups; /* backup files of logs that are being fetched again (backup.c) */
    struct stray_dirs strays;
    struct space space;
    struct watermarks watermarks;
    struct retention retention;
    struct wait_table waits;
    struct scrub scrub;
    struct cleaner *cleaner; /* NULL: never used */
    struct closing closing;
    unsigned reads; /* reads and searches in progress */
    unsigned n_records_end_searches;
    struct loop_task work; /* store_work() */
    unsigned jobs;         /* see store_job_start() */
    int64_t broker_epoch;

    struct {
        uint64_t appends, append_bytes;
        uint64_t segment_writes, segment_bytes, direct_bytes, volume_syncs;
        uint64_t tail_reads, tail_read_bytes, segment_reads, segment_read_bytes;
        uint64_t checkpoints, checkpoint_bytes, rolls, truncations, deleted_segments, refused;
        uint64_t compactions, cleaner_bytes, cleaned_bytes, kept_bytes;
        struct metric_histogram checkpoint_ns;
    } stats;
};

/* ---- the store --------------------------------------------------------------------------------*/

/* Moves the store along the table of its life cycle. */
void store_move(struct store *store, enum store_state state);

/* Takes the directory offline. `what`: a static text that names the failed action. */
void store_fail(struct store *store, int error, const char *what);

/* Loads the stamp, after the identity. Blocking; 0 or -errno. */
int stamp_load(struct store *store);

/* Has store_work() run in the advance step. Every event that another part may wait for ends so. */
static inline void store_defer_work(struct store *store)
{
    loop_defer(store->loop, LOOP_ADVANCE, &store->work);
}

/* Notes a change that the next checkpoint has to record. */
static inline void store_changed(struct store *store)
{
    store->checkpoints.last_change_ns = loop_now_ns(store->loop);
    if (store->checkpoints.first_change_ns == 0) {
        store->checkpoints.first_change_ns = store->checkpoints.last_change_ns;
        store_defer_work(store);
    }
}

/* Call with every change of what image_add() encodes: checkpoints skip logs without one. */
static inline void log_touch(struct log *log)
{
    if (!log->touched) {
        base_activate(log);
    }
}

/* Like log_touch(), for a change that is worth a checkpoint. */
static inline void log_changed(struct log *log)
{
    log_touch(log);
    store_changed(log->store);
}

/* Starts a job that the store waits for before it closes. `done` must call store_job_end(). */
static inline void store_job_start(struct store *store, struct job *job,
                                   void (*run)(struct job *job), void (*done)(struct job *job))
{
    store->jobs++;
    job_start_on_disk(store->loop, store->path, job, run, done);
}

static inline void store_job_end(struct store *store)
{
    store->jobs--;
    store_defer_work(store);
}

static inline bool store_offline(const struct store *store)
{
    return store->state == STORE_FAILED;
}

/* A closing store takes no changes: anything after its last checkpoint would be lost with the
 * journal. */
static inline bool store_takes_changes(const struct store *store)
{
    return store->state == STORE_OPEN;
}

/* Paths; the caller frees them. */
char *store_file_path(const struct store *store, const char *name);
char *store_renamed_path(const struct store *store, const char *topic, int32_t partition,
                         enum log_dir_state state);
char *log_dir_path(const struct log *log);
char *log_renamed_path(const struct log *log, enum log_dir_state state);
char *log_file_path(const struct log *log, enum log_file_kind kind, int64_t offset);

/* ---- logs -------------------------------------------------------------------------------------*/

struct log *log_new(struct store *store, const struct uuid *topic_id, struct text topic,
                    int32_t partition, const struct log_config *config);
struct log *log_ref(struct log *log);
void log_unref(struct log *log);

/* Moves the log along the table of its life cycle. A caller that removes the log completes
 * that step, and then calls log_check_invariants(). */
void log_set_state(struct log *log, enum log_state state);
void log_check_invariants(const struct log *log);

static inline bool log_is_deleted(const struct log *log)
{
    return log->state == LOG_DELETED;
}

/* Sets the local start, and the log start that follows from it. */
static inline void log_set_start(struct log *log, int64_t start)
{
    log->start = start;
    log->first = log->remote != NULL ? min_i64(log->remote->start, start) : start;
}

/* The key of a log in maps. */
struct log_key {
    const struct uuid *topic_id;
    int32_t partition;
};

/* Returns true if no I/O has to yield to appends: see governor_is_idle(). */
static inline bool store_is_alone(const struct store *store)
{
    return governor_is_idle(&store->governor, loop_now_ns(store->loop));
}

/* Returns the bytes of buffers in use, without the pieces, which have a share of their own. */
static inline uint64_t store_buffer_bytes(const struct store *store)
{
    return recycler_out(store->recycler) - store->pieces.bytes;
}

/* Begins the steps that wait for the disk window, as far as they fit. */
void store_pump_disk(struct store *store);

/* Tells the disk window that the request of a step has completed. */
void store_end_step(struct store *store, const struct disk_step *step,
                    const struct disk_request *req);

uint64_t log_hash(const struct store *store, const struct uuid *topic_id, int32_t partition);

static inline bool log_key_is(const struct log_key *key, const struct uuid *topic_id,
                              int32_t partition)
{
    return key->partition == partition && uuid_equal(key->topic_id, topic_id);
}

/* Returns the last segment that begins at or below the offset, or else the first one, and its
 * index. NULL if the log has no segment. */
struct segment *log_segment_of(const struct log *log, int64_t offset, uint32_t *ret_index);

static inline bool log_has_segment_at(const struct log *log, int64_t base)
{
    const struct segment *segment = log_segment_of(log, base, NULL);
    return segment != NULL && segment->base == base;
}

/* Returns true if recovery or a truncation may begin at the producers' snapshot of that offset. The
 * start has one even where no segment begins yet. */
static inline bool log_needs_snapshot(const struct log *log, int64_t offset)
{
    return offset == log->snapshot || offset == log->snapshot_before || offset == log->start ||
           log_has_segment_at(log, offset);
}

/* Returns the offset after segment `i`. */
static inline int64_t log_segment_end(const struct log *log, uint32_t i)
{
    return i + 1 < log->n_segments ? log->segments[i + 1]->base : log->end;
}

/* Returns how many segments end at or below the offset, not counting the last one. */
static inline uint32_t log_segments_below(const struct log *log, int64_t offset)
{
    uint32_t i = 0;
    log_segment_of(log, offset, &i);
    return i;
}

static inline struct segment *log_last_segment(const struct log *log)
{
    return log->n_segments ? log->segments[log->n_segments - 1] : NULL;
}

/* Returns true if the log has neither records nor segments. A follower's first batch may then
 * straddle the log start, since the leader's log may start in the middle of a batch. */
static inline bool log_is_blank(const struct log *log)
{
    return log->start == log->end && log->n_segments == 0;
}

/* Returns true if changes of the log have to wait: see log_freeze() and discards_hold_name(). */
static inline bool log_is_frozen(const struct log *log)
{
    return log->frozen || (!log->has_dir && discards_hold_name(log));
}

static inline void log_forget_hints(struct log *log)
{
    free(log->hints);
    log->hints = NULL;
}

/* Adds the log to `used_logs` if it belongs there, once the store is open. */
void log_note_use(struct log *log);

/* Appends a new segment, and closes the previous one. */
struct segment *log_add_segment(struct log *log, int64_t base);

/* Returns false if a roll that is not due to the segment's size has to wait. */
bool append_may_roll(struct log *log, const struct segment *last, int64_t now_ms);

/* The next append begins a new segment. A restart opens the segment again. */
void log_close_last_segment(struct log *log);

/* Removes segments [from, from + n) from the log, the index cache and the open files. */
void log_take_segments(struct log *log, uint32_t from, uint32_t n);

/* Inserts a segment at index `at`, and takes over the reference. */
void log_put_segment(struct log *log, uint32_t at, struct segment *segment);

/* Marks the log as damaged and notifies the store's owner; the first description stays. Takes over
 * `damage`. */
void log_set_damage(struct log *log, char *damage);
void log_set_damage_at(struct log *log, const struct segment *segment, uint64_t at);

/* Marks the log as neither damaged nor suspect. */
void log_clear_damage(struct log *log);

/* Sets the durable end and notifies the listener. */
void log_set_durable(struct log *log, int64_t end);

/* Journals a record for the log, and returns its LSN. */
uint64_t log_journal(struct log *log, enum journal_kind kind, int32_t epoch, int64_t offset);
uint64_t log_journal_payload(struct log *log, enum journal_kind kind, int64_t offset,
                             struct bytes payload);

/* Charges the log's producer state to the account, once the store is open: recovery runs in another
 * thread. */
void log_count_producers(struct log *log);
void producer_pool_join(struct producer_pool *pool, struct log *log);

/* What an applied batch says about the activity of its producer. */
enum batch_age {
    BATCH_FRESH,   /* the producer has just written it */
    BATCH_HISTORY, /* it is a copy of a committed batch, which only its timestamp dates */
    BATCH_FOREIGN, /* the producer writes to another cluster, and never retries here */
};

/* Applies a batch to the log's producers, and evicts idle producers of any log if necessary. */
void log_apply_producer(struct log *log, const struct batch *b, enum batch_age age, int64_t now_ms);

/* Applies a batch at its final offsets to epochs and producers. Call log_apply_txn() first. */
void log_apply_batch(struct log *log, const struct batch *batch, enum batch_age age,
                     int64_t now_ms);

#endif
