/* What a log has lost: its unreadable ranges, and the transaction markers among them. No I/O.
 *
 * Without its marker a transaction would never end, or would share the outcome of its producer's
 * next one. The log's state still tells each outcome: a transaction is listed as aborted, or is
 * open, or else was committed. So these markers are written anew. */
#ifndef CHRONIK_SRC_STORAGE_REPAIR_LOSSES_H
#define CHRONIK_SRC_STORAGE_REPAIR_LOSSES_H

#include <chronik/base/map.h>
#include <chronik/storage/epochs.h>
#include <chronik/storage/repair.h>

struct lost_marker {
    int64_t offset, producer_id;
    int16_t epoch;
    bool committed;
};

struct losses {
    struct lost_range *ranges; /* ascending */
    size_t n_ranges, cap_ranges;
    uint32_t digest; /* of their offsets */
    struct lost_marker *markers;
    size_t n_markers, cap_markers;

    struct aborted_txn *aborted; /* by first offset */
    size_t n_aborted, n_begun;
    int64_t aborted_from; /* the list is complete from this offset on */
    struct map producers; /* those with transactions */
};

/* Copies the log's transactions as they are now. */
void losses_init(struct losses *losses, struct log *log);
void losses_release(struct losses *losses);

/* Take the whole log in its order, up to the end that it had then. */
void losses_add_batch(struct losses *losses, const struct batch *b);
void losses_add_range(struct losses *losses, const struct lost_range *range);
void losses_finish(struct losses *losses);

/* Appends the batches that take the place of a range: its markers, and empty ones for the rest. */
void losses_fill(const struct losses *losses, const struct lost_range *range,
                 const struct epochs *epochs, int64_t timestamp, struct buf *out);

#endif
