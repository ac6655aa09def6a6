/* The in-flight records of one share partition (KIP-932): a state machine without I/O or clocks.
 *
 *                  acquire              accept
 *     AVAILABLE ───────────> ACQUIRED ─────────> ACKNOWLEDGED
 *         ^                   │    │    reject, or released at the delivery limit
 *         └───────────────────┘    └───────────> (ARCHIVING ──>) ARCHIVED
 *      release, lock expiry, session end
 *
 * Records from `end` on have never been delivered. Below it, only the unfinished ones are kept, as
 * runs of equal records: an offset between two runs is finished. The lock limit counts the records
 * in runs, not the distance from the oldest one as Apache Kafka does, so a slow record does not
 * stop the partition.
 *
 * An AVAILABLE run with a deadline is in back-off, and cannot be acquired before that deadline.
 * With a delivery delay, the records from `end` on wait likewise, as `arrivals`.
 *
 * Every change but an acquisition or a renewal has to be written to the share coordinator. Until
 * that write is committed the run cannot change again, and a finished run is kept. Nothing is ever
 * rolled back: a failed write is repeated, or the whole state is dropped. */
#ifndef CHRONIK_SRC_COORD_SHARE_PARTITION_IN_FLIGHT_H
#define CHRONIK_SRC_COORD_SHARE_PARTITION_IN_FLIGHT_H

#include <chronik/coord/share_fetch.h>
#include <chronik/meta/config.h>

/* This many records in back-off do not count against the lock limit. Each may take two batches of
 * the stored state, which has to fit into one record. */
enum { BACKOFF_RECORDS_MAX = 10000 };

enum run_write { RUN_CLEAN, RUN_DIRTY, RUN_WRITING };

struct run {
    int64_t first, last;
    uint64_t deadline_ns; /* ACQUIRED: of the lock; AVAILABLE: of the delay, or 0 */
    uint32_t owner;       /* of the lock; 0 unless ACQUIRED */
    int16_t count;        /* of deliveries */
    uint8_t state;        /* enum delivery_state */
    uint8_t write : 2;    /* enum run_write */
    bool rejected : 1;    /* ARCHIVING because of a consumer, not the delivery limit */
    bool singled_out : 1; /* released by a consumer that accepted later records */
};

_Static_assert(sizeof(struct run) == 32, "a lock takes at most 64 bytes of a half-full array");

static inline int64_t run_len(const struct run *run)
{
    return run->last - run->first + 1;
}

static inline bool run_is_delayed(const struct run *run)
{
    return run->state == DELIVERY_AVAILABLE && run->deadline_ns != 0;
}

/* Ascending and disjoint. Zero-initialised is empty and valid. */
struct runs {
    struct run *items;
    size_t n, cap;
};

/* Appends a run, or extends the last one if the new one continues it. */
void runs_push(struct runs *runs, struct run run);
void runs_release(struct runs *runs);

/* The group's settings; they may change at any time. */
struct in_flight_rules {
    int64_t max_locks;
    int16_t delivery_limit;
    bool dead_letters; /* records pass through ARCHIVING */
    bool renews;
    struct share_delays delays;
};

/* Numbers of records, for the metrics. */
struct in_flight_totals {
    uint64_t accepted, released, archived;
};

struct in_flight {
    struct in_flight_rules rules;
    struct runs runs;
    int64_t end;
    int64_t n_records[DELIVERY_ARCHIVED + 1]; /* in runs, by state */
    bool dirty;                               /* a change has to be written */
    int16_t count_max;                        /* the highest delivery count so far */
    size_t n_scattered; /* finished runs written since the last coalescing write */
    struct in_flight_totals totals;
    int64_t dirty_from, writing_from; /* no run below is RUN_DIRTY, or RUN_WRITING */

    uint64_t now_ns;                   /* of the last in_flight_tick() */
    uint64_t next_due_ns, last_due_ns; /* no delay ends earlier, or later; 0: there is no delay */
    int64_t n_backing_off;             /* AVAILABLE records in `runs` that have a deadline */
    struct runs arrivals;              /* AVAILABLE, with the count 0; they may begin below `end` */
    int64_t arrivals_written;          /* the arrivals below this offset need no write */
};

/* Replaces the state by the stored one, whose runs have no locks and need no write.
 * Offsets between stored runs are available. */
void in_flight_load(struct in_flight *f, int64_t start, const struct runs *stored);

/* Drops all runs; rules, totals and the time stay. */
void in_flight_clear(struct in_flight *f);

/* Returns the first offset that is not finished: the share-partition start offset. */
int64_t in_flight_start(const struct in_flight *f);

/* Returns true if the records in back-off leave no room for new records. */
bool in_flight_is_full_of_retries(const struct in_flight *f);

/* Returns the lowest offset that may be acquired, or -1 at the lock limit or during a delay. */
int64_t in_flight_next(const struct in_flight *f);

/* Returns true if the lock limit admits no new record until other records are finished. */
bool in_flight_is_at_limit(const struct in_flight *f);

/* The offsets of a batch in the log. */
struct batch_span {
    int64_t first, last;
    bool skip; /* not for consumers: a control batch, an aborted or an empty one */
};

struct acquisition {
    uint32_t owner;
    uint64_t deadline_ns;
    int64_t n_records; /* in and out: acquired for the same response */
    int64_t max_records;
    bool exact; /* else the last batch is acquired to its end, up to twice the lock limit */
    /* `batches` are all that the log has from `from` on, which is at most `end`. */
    int64_t from;
    const struct batch_span *batches;
    size_t n_batches;
    bool isolated; /* out: the records have failed often, and no others may join them */
};

/* Acquires available records of the batches, and appends them to `acquired`. Offsets that have no
 * record for consumers are archived on the way. */
void in_flight_acquire(struct in_flight *f, struct acquisition *a, struct runs *acquired);

/* Applies all acknowledgements or none; renewed locks end at `deadline_ns`. Returns
 * INVALID_RECORD_STATE if the owner does not hold a record, INVALID_REQUEST if an acknowledgement
 * is malformed or past the end. The work is bounded by the number of records that the owner has. */
enum kafka_error in_flight_acknowledge(struct in_flight *f, uint32_t owner,
                                       const struct share_acks *acks, uint64_t deadline_ns);

/* Releases the locks of `owner` (0: none), and all that end by `now_ns`. Returns the earliest
 * deadline that is left, or 0. */
uint64_t in_flight_unlock(struct in_flight *f, uint32_t owner, uint64_t now_ns);

/* Archives the available records below the log's start. */
void in_flight_trim(struct in_flight *f, int64_t log_start);

/* Appends the first `max_records` records whose ARCHIVING is committed to `out`. */
void in_flight_archiving(const struct in_flight *f, int64_t max_records, struct runs *out);

/* Archives runs from in_flight_archiving(). */
void in_flight_archive(struct in_flight *f, struct runs *runs);

/* Notes that a run at this offset has to be written. */
static inline void in_flight_mark_dirty(struct in_flight *f, int64_t offset)
{
    f->dirty_from = f->dirty ? min_i64(f->dirty_from, offset) : offset;
    f->dirty = true;
}

/* Begins a write, of which there is one at a time: fills the empty `out` with the changes from
 * in_flight_start() on. */
void in_flight_write(struct in_flight *f, struct runs *out);

/* Ends the write. Changes that were not committed are part of the next one. */
void in_flight_written(struct in_flight *f, bool committed);

/* Returns the number of records below `end` that are not finished. */
static inline int64_t in_flight_unfinished(const struct in_flight *f)
{
    return f->n_records[DELIVERY_AVAILABLE] + f->n_records[DELIVERY_ACQUIRED] +
           f->n_records[DELIVERY_ARCHIVING];
}

/* Returns the number of available records below `end` that are not in back-off. */
static inline int64_t in_flight_ready(const struct in_flight *f)
{
    return f->n_records[DELIVERY_AVAILABLE] - f->n_backing_off;
}

/* ---- delays.c ---------------------------------------------------------------------------------*/

/* Sets the time at which later operations happen, and ends the delays that are due. */
void in_flight_tick(struct in_flight *f, uint64_t now_ns);

/* Returns the deadline of a delay that begins now, after `count` deliveries; 0: there is none. */
uint64_t in_flight_due(const struct in_flight *f, int16_t count);

/* Includes a new delay in `next_due_ns` and `last_due_ns`. */
void in_flight_note_due(struct in_flight *f, uint64_t due_ns);

/* Limits each delay to what the current rules would impose from now on. */
void in_flight_limit_delays(struct in_flight *f);

/* Begins the delivery delay of the records below `visible_end` that have not had one. */
void in_flight_arrive(struct in_flight *f, int64_t visible_end);

/* Returns the offset from which the delivery delay withholds records, or INT64_MAX. */
int64_t in_flight_due_end(const struct in_flight *f);

#endif
