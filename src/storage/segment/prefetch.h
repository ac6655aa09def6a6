/* Prefetching for sequential readers of segment files.
 *
 * A consumer sends its next fetch only when it has received the last response. Meanwhile a thread
 * reads the following piece of the file and checks its CRCs, so that the fetch finds it in memory.
 * Many readers overlap by themselves, so a store keeps only a few pieces, each for a second.
 *
 * A prefetch reports no error. The reader gets no piece, reads the file itself, and finds the error
 * or the damage in the usual way. */
#ifndef CHRONIK_SRC_STORAGE_SEGMENT_PREFETCH_H
#define CHRONIK_SRC_STORAGE_SEGMENT_PREFETCH_H

#include <chronik/base/blob.h>
#include <chronik/io/job.h>
#include <chronik/io/timer.h>

struct log;
struct segment;
struct store;

enum { PREFETCHES = 2 }; /* of a store */

/* Bytes of a segment file, from the start of a batch on. */
struct segment_piece {
    struct blob *blob;
    size_t len;
    size_t verified; /* bytes of the leading batches whose CRCs are known to be right */
};

/* Advances `verified` as far as possible. Any thread may call it. */
void segment_piece_verify(struct segment_piece *piece);

struct prefetch_wait {
    /* Takes the piece's reference. Its `blob` is NULL if the file could not be read. */
    void (*ready)(struct prefetch_wait *wait, struct segment_piece piece);
};

struct prefetch {
    struct log *log;         /* a reference; NULL: this slot is free */
    struct segment *segment; /* a reference */
    uint32_t n_truncations;  /* of the log, at the start */
    uint64_t position;
    struct segment_piece piece;
    struct file *file; /* held open while the job runs; else NULL */
    bool is_complete;  /* the job's result */
    struct job job;
    struct timer expiry;
    struct prefetch_wait *wait; /* NULL: not claimed */
};

/* Starts to read up to `len` bytes, if that is worthwhile and a slot is free. The caller holds the
 * segment's file open. */
void prefetch_start(struct log *log, struct segment *segment, uint64_t position, size_t len);

/* Claims a piece of at least `len` bytes at that position; returns false if there is none. `ready`
 * is called before this function returns, or when the piece has been read. */
bool prefetch_claim(struct log *log, const struct segment *segment, uint64_t position, size_t len,
                    struct prefetch_wait *wait);

/* Drops the pieces of a closed store. */
void prefetches_release(struct store *store);

#endif
