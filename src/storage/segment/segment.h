/* One segment of a log, in memory: its length, timestamps and indexes.
 *
 * Appends plan a segment: where each batch will lie in the file, which index entries it gets, and
 * when the segment rolls. The file follows: `written` of `bytes` are in it. The index files follow
 * still later, with checkpoints.
 *
 * Index entries that are on disk may be dropped from memory (`lead` entries are then missing at the
 * front) and loaded again. */
#ifndef CHRONIK_SRC_STORAGE_SEGMENT_SEGMENT_H
#define CHRONIK_SRC_STORAGE_SEGMENT_SEGMENT_H

#include <chronik/base/list.h>
#include <chronik/storage/index.h>
#include <chronik/storage/log.h>
#include <chronik/storage/time_index.h>

struct open_file;
struct piece;

/* How much of an index its file has: the first `n` entries, whose bytes have this CRC-32C. */
struct index_saved {
    uint32_t n, crc;
};

struct segment {
    int64_t base; /* its first offset, and its name */
    uint64_t bytes, written;
    int64_t first_timestamp;         /* the largest one of the first batch, ms; -1: none */
    int64_t max_timestamp;           /* -1: none */
    int64_t max_timestamp_offset;    /* the last offset of the first batch that has it */
    int64_t indexed_timestamp;       /* of the last entry of the time index; -1: none */
    int64_t created_ms, modified_ms; /* wall clock: the first and the last append */
    int64_t purged;       /* offset after its last batch with batch_marks_purge(); 0: none */
    uint64_t since_index; /* bytes of batches since the last index entry */
    int64_t jitter_ms;    /* subtracted from segment.ms */
    /* of its last journal record: a checkpoint that covers this has its current state */
    uint64_t lsn;
    uint64_t begun_lsn; /* of the record that began it or last truncated it */

    struct index index;
    struct time_index times;
    struct index_saved lead, time_lead; /* entries that are on disk but not in memory */
    struct index_saved saved, time_saved;
    struct index_saved saving, time_saving; /* `saved` after the running checkpoint */
    uint32_t n_aborted; /* transactions that its .txnindex has; UINT32_MAX: not known */
    struct list cached; /* in the index cache, if some entries in memory are also on disk */
    uint32_t cached_bytes;

    struct open_file *open; /* NULL: not open */
    struct piece *pieces;   /* that were read ahead (read_pieces.h) */
    uint32_t refs;
    bool has_file;
    bool has_index_files;
    bool has_no_pieces; /* reading ahead has failed */
    bool closed;        /* it takes no further batch */
    bool removed;       /* no longer part of its log */
    bool loading;       /* its index is being loaded */
    bool swapping;      /* in recovery: its file may still be named .swap */
};

/* Returns true if compaction has purged an expired tombstone or marker from this batch. Compaction
 * then sets the delete horizon to 0, and keeps the batch until a later one is marked. A replica
 * that has older records of those keys and missed the tombstones would keep the records for ever. A
 * producer cannot send such a batch, since it has fewer records than offsets. */
static inline bool batch_marks_purge(const struct batch *b)
{
    return batch_delete_horizon(b) == 0 && b->count <= b->last_offset_delta;
}

struct segment *segment_new(int64_t base);

static inline struct segment *segment_ref(struct segment *segment)
{
    segment->refs++;
    return segment;
}

/* Accepts NULL. The last reference must not be dropped while the file is open. */
void segment_unref(struct segment *segment);

/* Returns true if a new segment has to begin with this batch, whose last offset is `last`: by size,
 * by time, by a full index, or by offsets that would not fit an index entry. (Kafka 4.4,
 * LogSegment.shouldRoll) */
bool segment_must_roll(const struct segment *segment, const struct log_config *config,
                       const struct batch *batch, int64_t last, int64_t now_ms);

/* Returns true if the batch does not fit, whatever the segment's age and the size of its index. */
bool segment_is_full(const struct segment *segment, const struct log_config *config,
                     const struct batch *batch, int64_t last);

/* Adds a batch at the end of the plan. */
void segment_add(struct segment *segment, const struct log_config *config,
                 const struct batch *batch, int64_t last, int64_t now_ms);

/* No batch will follow: adds the last entry of the time index. */
void segment_close(struct segment *segment);

/* Drops everything from `position` on, which corresponds to `offset`, and reopens the segment. The
 * dropped index entries must be in memory. The caller sets the new largest timestamp. */
void segment_truncate(struct segment *segment, uint64_t position, int64_t offset);

/* Returns true if the whole index is in memory. segment_unsaved() counts entries not yet on
 * disk. */
static inline bool segment_indexed(const struct segment *segment)
{
    return segment->lead.n == 0 && segment->time_lead.n == 0;
}

uint32_t segment_unsaved(const struct segment *segment);

/* Appends to `out` the entries that the index file lacks, and returns the file's resulting
 * state. */
void segment_save_index(const struct segment *segment, struct buf *out,
                        struct index_saved *ret_saved);
void segment_save_times(const struct segment *segment, struct buf *out,
                        struct index_saved *ret_saved);

/* Drops from memory the entries that are on disk. */
void segment_drop_index(struct segment *segment);

/* Drops all entries, including those on disk: the index restarts with the next batch. */
void segment_forget_index(struct segment *segment);

/* Takes over entries loaded from the files, and puts them before those in memory. */
void segment_put_index(struct segment *segment, struct index *index, struct time_index *times);

static inline size_t segment_index_bytes(const struct segment *segment)
{
    return segment->index.cap * sizeof *segment->index.entries +
           segment->times.cap * sizeof *segment->times.entries;
}

#endif
