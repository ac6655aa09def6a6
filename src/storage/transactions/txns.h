/* Tracks the open and the aborted transactions of a log, from its batches. A transaction runs from
 * a producer's first transactional batch to its next marker (a control batch). */
#ifndef CHRONIK_SRC_STORAGE_TRANSACTIONS_TXNS_H
#define CHRONIK_SRC_STORAGE_TRANSACTIONS_TXNS_H

#include <chronik/base/map.h>
#include <chronik/storage/log.h>
#include <chronik/storage/txn_marker.h>
#include <chronik/storage/producers.h>

struct txns {
    struct map open;             /* by producer */
    struct aborted_txn *aborted; /* in order of their markers */
    size_t n_aborted, cap_aborted;
};

static inline bool is_control_batch(const struct batch *b)
{
    return (b->attributes & BATCH_CONTROL) != 0;
}

static inline bool is_txn_data(const struct batch *b)
{
    return (b->attributes & (BATCH_CONTROL | BATCH_TRANSACTIONAL)) == BATCH_TRANSACTIONAL;
}

void txns_init(struct txns *txns);
void txns_release(struct txns *txns);

/* Applies a batch, in log order. Returns true for a marker that ends a transaction with batches. */
bool txns_apply(struct txns *txns, const struct batch *b);

/* Returns the first offset of the producer's open transaction, or -1. */
int64_t txns_begun(const struct txns *txns, int64_t producer_id);

/* Returns the first offset of the oldest open transaction, or INT64_MAX. */
int64_t txns_first_open(const struct txns *txns);

/* Replaces the open transactions; `open` is sorted by first offset. */
void txns_set_open(struct txns *txns, const struct producer_txn *open, size_t n);

/* Adds an aborted transaction whose marker comes after all others. */
void txns_add_aborted(struct txns *txns, const struct aborted_txn *txn);

/* Swaps the lists of aborted transactions. */
void txns_swap_aborted(struct txns *a, struct txns *b);

/* Drops aborted transactions whose markers lie in [from, to). */
void txns_forget(struct txns *txns, int64_t from, int64_t to);

/* Counts the aborted transactions whose marker is below the offset; they come first. */
size_t txns_below(const struct txns *txns, int64_t offset);

#endif
