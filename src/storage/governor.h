/* The disk governor: limits a store's background I/O so that small appends stay fast.
 *
 * Segment writes and reads have fixed limits in flight, and go to the disk in steps while there are
 * small appends. Only the rate of copies to replicas that catch up is adjusted: it halves while
 * small journal writes are slow, and grows while they are not.
 *
 * The governor does no I/O and has no timers: callers report their I/O and pass the time. */
#ifndef CHRONIK_SRC_STORAGE_GOVERNOR_H
#define CHRONIK_SRC_STORAGE_GOVERNOR_H

#include <chronik/io/timer.h>

enum io_class { IO_SEGMENT_WRITES, IO_SEGMENT_READS, IO_CLASSES };

/* A count of small journal writes, and the sum of their latencies. */
struct latency_sum {
    uint64_t n, ns;
};

struct governor {
    uint64_t limit[IO_CLASSES], in_flight[IO_CLASSES]; /* bytes */
    struct {
        uint64_t lsn;      /* of the last one, until it is durable; then 0 */
        uint64_t last_ns;  /* when the last one arrived or became durable */
        uint64_t quiet_ns; /* their estimated latency on the quiet disk; 0: none was seen */
        struct latency_sum total;
    } small; /* appends that are too short for a direct write */
    struct {
        uint64_t rate;           /* bytes a second */
        uint64_t baseline_ns;    /* mean latency of small writes without copies; 0: unknown */
        uint64_t adjusted_ns;    /* when the rate was last adjusted; 0: never */
        struct latency_sum seen; /* `small.total` at that time */
    } copies;
};

void governor_init(struct governor *g);

/* ---- measurements -----------------------------------------------------------------------------*/

/* A small append has arrived, and will be durable with journal group `lsn`. */
void governor_small_append(struct governor *g, uint64_t lsn, uint64_t now_ns);

/* The journal is durable up to `lsn`. */
void governor_durable(struct governor *g, uint64_t lsn, uint64_t now_ns);

/* A journal write of `bytes`, with batches among them, took `ns`. */
void governor_journal_wrote(struct governor *g, uint64_t bytes, uint64_t ns);

/* A segment write or read begins, and ends. */
void governor_begin(struct governor *g, enum io_class io, uint64_t bytes);
void governor_end(struct governor *g, enum io_class io, uint64_t bytes);

/* ---- decisions --------------------------------------------------------------------------------*/

/* Returns true if there has been no small append for a while, so that no I/O has to yield. */
bool governor_is_idle(const struct governor *g, uint64_t now_ns);

/* Returns true if another segment write or read may begin. One always may. */
static inline bool governor_admits(const struct governor *g, enum io_class io)
{
    return g->in_flight[io] < g->limit[io];
}

/* Returns how many bytes of a segment write go to the disk at a time; 0: all. */
size_t governor_write_step(const struct governor *g, uint64_t now_ns);

/* Returns the rate for the next piece of a copy, in bytes a second. Call it for every piece. */
uint64_t governor_copy_rate(struct governor *g, uint64_t now_ns);

#endif
