/* The transactions of one log: the open ones and the aborted ones, for read_committed consumers.
 *
 * Every transactional batch and every marker is applied when it enters the log: in appends, in
 * replay, in adoption. Aborted transactions are kept in files beside the segments that have their
 * markers (NNN.txnindex, Kafka's; big-endian, a row of 34 bytes for each, in order of the markers):
 *
 *     0 version       int16   0
 *     2 producer id   int64
 *    10 first offset  int64   of its first batch here
 *    18 last offset   int64   of the marker
 *    26 stable end    int64   once it was aborted: where the next open transaction begins, or the
 *                             offset after the marker
 *
 * The checkpoint records whether a log has aborted transactions, and part of their CRC. If it does
 * not know or the files do not match, the log is searched when a reader first needs them
 * (txn_search.c). That happens if an earlier release wrote the checkpoint, a file is damaged, or
 * segments were removed or compacted right before a crash. */
#ifndef CHRONIK_SRC_STORAGE_TRANSACTIONS_LOG_TXNS_H
#define CHRONIK_SRC_STORAGE_TRANSACTIONS_LOG_TXNS_H

#include "storage/internal.h"
#include "txns.h"

struct txn_search;

#define TXNS_NOT_SAVED UINT32_MAX /* `n_aborted` of a segment whose index is not written */

/* A value of `aborted_from`: all aborted transactions are known, unless the log is compacted. */
#define ABORTED_UNLESS_COMPACTED INT64_C(-1)

/* A transaction whose marker may not be committed yet. */
struct ended_txn {
    int64_t first, last;
};

struct log_txns {
    struct txns txns;
    struct ended_txn *ended; /* in order of their markers */
    size_t n_ended, cap_ended;
    struct aborted_txn *pending; /* in order of their markers; see txn_prepend.c */
    size_t n_pending, cap_pending;
    /* of the first `n_in_crc` aborted transactions, as encoded in files; before log_load_txns(),
     * the part of it that the checkpoint has */
    uint32_t crc;
    size_t n_in_crc;
    struct txn_search *search; /* NULL: none is running */
    int64_t
        /* the first batch whose outcome a reader needs and the search has yet to find; INT64_MAX:
         * none */
        first_unknown;
    uint32_t n_forgotten; /* see log_aborted_forgotten() */
    int64_t plain_to;     /* readers have met no transaction between the log start and here */
    bool was_index_rejected;
};

/* The log's transactions; NULL: it has none. */
static inline struct log_txns *log_txns(const struct log *log)
{
    return log->producers != NULL ? log->producers->txns : NULL;
}

/* Like log_txns(), but creates the state if needed. */
struct log_txns *log_txns_of(struct log *log);

/* Accepts NULL. */
void log_txns_free(struct log_txns *txns);

/* Drops aborted transactions whose markers lie in [from, to), since their records are gone. Accepts
 * NULL. */
void log_txns_forget(struct log_txns *txns, int64_t from, int64_t to);

/* Frees the log's producer table and installs another, or none. The log keeps its transactions. */
void log_set_producers(struct log *log, struct producers *producers);

/* Applies a batch to the log's transactions; call before log_apply_batch(). */
void log_apply_txn(struct log *log, const struct batch *b);

/* Updates log_records_end() for an appended batch (records_end.c). */
void records_end_note(struct log *log, const struct batch *b);

/* Call after the log was truncated or emptied; takes the open transactions from its producers. */
void log_reopen_txns(struct log *log);

/* Call after the segments of [from, to) were merged: a search may have to restart. */
void log_compacted_txns(struct log *log, int64_t from, int64_t to);

/* ---- prepended records ------------------------------------------------------------------------*/

/* Adds the aborted transactions of the records that were put below `old_start`. */
void log_prepend_txns(struct log *log, int64_t old_start, const struct aborted_txn *txns, size_t n);

/* Appends one to the pending transactions. */
void log_add_pending_txn(struct log *log, const struct aborted_txn *txn);

/* Moves the pending transactions whose markers are committed to the aborted ones. */
void log_settle_txns(struct log *log);

/* Merges the pending transactions of [from, to) into the `*n` of the array, and returns it. */
struct aborted_txn *log_add_pending_aborted(const struct log *log, int64_t from, int64_t to,
                                            struct aborted_txn *found, size_t *n);

/* ---- files ------------------------------------------------------------------------------------*/

/* Encodes and decodes the checkpoint's flags for a log's transactions. 4 and 16: all aborted ones
 * are in the files (4 alone: unless the log has been compacted). 8: there are some, and the bits
 * from 8 on are those of their CRC. log_load_txns() has to follow decoding. */
uint32_t log_txns_flags(const struct log *log);
void log_txns_take_flags(struct log *log, uint32_t flags);

/* Returns true if the segment's .txnindex has to be written. `out` then holds its bytes from
 * `*ret_at` on; if empty, the file is to be removed. The index counts as saved from now on. */
bool log_save_txns(struct log *log, struct segment *segment, struct buf *out, uint64_t *ret_at);

/* Returns true if the .txnindex of the segment with index `i` is current. */
bool log_has_saved_txns(const struct log *log, uint32_t i);

/* Marks the indexes as unsaved, after a failed write. */
void log_unsave_txns(struct log *log);

/* Blocking: reads the files that the checkpoint knows of. */
void log_load_txns(struct log *log);

/* Blocking: adds the entries of the file that Apache Kafka has written for the log's last segment.
 * Returns false if the file is invalid. */
bool log_adopt_txns(struct log *log, struct segment *segment);

/* Blocking: writes the files of all segments, synced. 0 or -errno. */
int log_write_txns(struct log *log);

/* Starts searching the log below `log->aborted_from`, unless a search is running. */
void txn_search_start(struct log *log);

/* One segment has replaced those of [from, to). */
void txn_search_compacted(struct txn_search *search, int64_t from, int64_t to);

#endif
