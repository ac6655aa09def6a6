/* Pieces of segments that are read ahead for sequential readers.
 *
 * A reader that continues its previous read and misses the page cache gets its bytes from pieces.
 * The disk reads the next pieces, in steps of the disk window, while a response is sent. Responses
 * refer to the pieces, and read.c verifies their batches like all others.
 *
 * A piece that the page cache lacks bypasses that cache, which would cost more CPU time than the
 * rest of a fetch. While any reader is among records that pieces have delivered before, the log's
 * pieces go through the page cache, so that the readers share one read of the disk.
 *
 * Pieces are only an optimisation. If their memory is used up, or if reading a piece fails, the
 * reader reads just the bytes that it needs. A bad block ahead of a reader is thus no error. */
#ifndef CHRONIK_SRC_STORAGE_READ_PIECES_H
#define CHRONIK_SRC_STORAGE_READ_PIECES_H

#include <chronik/base/blob.h>
#include <chronik/io/timer.h>

struct log;
struct segment;
struct store;

/* Pieces would expire before a reader returns that pauses longer between two reads. */
#define PIECES_PAUSE_NS NS_PER_S

struct pieces {
    struct list all;
    uint64_t bytes, bytes_max; /* of their buffers, which responses may still refer to */
    struct timer expiry;
};

/* What a log's readers have taken from pieces. */
struct pieces_history {
    int64_t from, to;         /* the lowest and the highest offset */
    uint64_t shared_until_ns; /* until then, pieces go through the page cache */
};

/* The bytes that a reader wants, in a segment whose file it holds open. */
struct pieces_range {
    struct log *log;
    struct segment *segment;
    uint64_t at, len;
};

/* Waits for pieces. `ready` runs in a later turn, within that turn's budget. */
struct pieces_wait {
    struct list link;
    struct loop_task ready;
};

void pieces_init(struct store *store);

/* No piece may be in flight. */
void pieces_release(struct store *store);

/* Call when a read of a segment has delivered the offsets from `from` up to `to`. */
void pieces_note_read(struct log *log, int64_t from, int64_t to, bool from_pieces);

/* Reads the pieces for the range and some more, and frees the pieces before the range. Returns
 * false if no piece has the range's first byte; `may_begin` allows a new piece for that byte. */
bool pieces_want(const struct pieces_range *range, bool may_begin);

/* Returns true if a piece of the range is still being read. `wait->ready` follows its end. */
bool pieces_await(const struct pieces_range *range, struct pieces_wait *wait);

/* Returns a reference to a buffer with the beginning of the range, which is `*ret_bytes`, or NULL
 * if the first `least` bytes have not arrived. Only `least` bytes that span pieces are copied. */
struct blob *pieces_get(const struct pieces_range *range, uint64_t least, struct bytes *ret_bytes);

#endif
