/* The disk governor: limits a store's background I/O so that small appends stay fast.
 *
 * Segment writes and reads share a window of bytes at the device (disk_window.h). Copies to
 * replicas that catch up also have a rate: it halves while small journal writes are slow, and grows
 * while they are not.
 *
 * The governor does no I/O and has no timers: callers report their I/O and pass the time. */
#ifndef CHRONIK_SRC_STORAGE_GOVERNOR_H
#define CHRONIK_SRC_STORAGE_GOVERNOR_H

#include "disk_window.h"

#include <chronik/io/timer.h>

/* A count of small journal writes, and the sum of their latencies. */
struct latency_sum {
    uint64_t n, ns;
};

struct governor {
    struct disk_window window;
    uint64_t write_bytes; /* of the segment writes that have begun, until they are synced */
    uint64_t appended_ns; /* when the last append of any size arrived */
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

/* The window has at least `least_bytes`. `most_bytes` limits it, and the memory of writes. */
void governor_init(struct governor *g, uint64_t least_bytes, uint64_t most_bytes);

/* ---- measurements -----------------------------------------------------------------------------*/

/* An append of any size has arrived. */
void governor_append(struct governor *g, uint64_t now_ns);

/* A small append has arrived, and will be durable with journal group `lsn`. */
void governor_small_append(struct governor *g, uint64_t lsn, uint64_t now_ns);

/* The journal is durable up to `lsn`. */
void governor_durable(struct governor *g, uint64_t lsn, uint64_t now_ns);

/* A journal write of `bytes`, with batches among them, took `ns`. */
void governor_journal_wrote(struct governor *g, uint64_t bytes, uint64_t ns);

/* A segment write begins, and ends. */
void governor_begin_write(struct governor *g, uint64_t bytes);
void governor_end_write(struct governor *g, uint64_t bytes);

/* ---- decisions --------------------------------------------------------------------------------*/

/* Returns true if no I/O has to yield: for a while, there has been no small append, and no read
 * beside any append. */
bool governor_is_idle(const struct governor *g, uint64_t now_ns);

/* Returns true if another segment write may begin. One always may. */
bool governor_admits_write(const struct governor *g);

/* Returns the rate for the next piece of a copy, in bytes a second. Call it for every piece. */
uint64_t governor_copy_rate(struct governor *g, uint64_t now_ns);

#endif
