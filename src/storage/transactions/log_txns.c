/* The transactions of a log: appends, truncations and queries. */
#include "log_txns.h"

#include "storage/segment/scan.h"

/* ---- life cycle -------------------------------------------------------------------------------*/

static bool has_open(const struct producers *producers)
{
    size_t n;
    free(producers_txns(producers, &n));
    return n > 0;
}

static void set_open(struct log_txns *t, const struct producers *producers)
{
    size_t n = 0;
    struct producer_txn *open = producers_txns(producers, &n);
    txns_set_open(&t->txns, open, n);
    free(open);
}

struct log_txns *log_txns_of(struct log *log)
{
    struct producers *producers = log_producers(log);
    if (producers->txns == NULL) {
        producers->txns = mem_zalloc(sizeof *producers->txns);
        producers->txns->first_unknown = INT64_MAX;
        txns_init(&producers->txns->txns);
        set_open(producers->txns, producers);
    }
    return producers->txns;
}

void log_txns_free(struct log_txns *t)
{
    if (t != NULL) {
        check(t->search == NULL);
        txns_release(&t->txns);
        free(t->ended);
        free(t->pending);
        free(t);
    }
}

void log_set_producers(struct log *log, struct producers *producers)
{
    struct log_txns *t = log_txns(log);
    if (t != NULL) {
        log->producers->txns = NULL;
    }
    producers_free(log->producers);
    log->producers = producers;
    log_count_producers(log);
    log_touch(log);
    if (t != NULL) {
        log_producers(log)->txns = t;
    }
}

void log_txns_forget(struct log_txns *t, int64_t from, int64_t to)
{
    size_t n = t != NULL ? t->txns.n_aborted : 0;
    if (n > 0) {
        txns_forget(&t->txns, from, to);
    }
    if (t != NULL && n != t->txns.n_aborted) {
        t->crc = 0;
        t->n_in_crc = 0;
        t->n_forgotten++;
    }
}

uint32_t log_aborted_forgotten(const struct log *log)
{
    return log_txns(log) != NULL ? log_txns(log)->n_forgotten : 0;
}

/* ---- applying batches -------------------------------------------------------------------------*/

void log_apply_txn(struct log *log, const struct batch *b)
{
    if ((b->attributes & (BATCH_TRANSACTIONAL | BATCH_CONTROL)) == 0) {
        return;
    }
    struct log_txns *t = log_txns_of(log);
    int64_t first = txns_begun(&t->txns, b->producer_id);
    if (!txns_apply(&t->txns, b)) {
        return;
    }
    /* During recovery there are no readers, and markers count as committed. */
    if (log->store->state == STORE_OPEN) {
        t->ended = mem_grow(t->ended, &t->cap_ended, t->n_ended + 1, sizeof *t->ended);
        t->ended[t->n_ended++] = (struct ended_txn){ first, batch_last_offset(b) };
    }
}

void log_reopen_txns(struct log *log)
{
    log->aborted_from = min_i64(log->aborted_from, log->end);
    log->records_end = -1;
    if (log->producers == NULL || (log_txns(log) == NULL && !has_open(log->producers))) {
        return;
    }
    struct log_txns *t = log_txns_of(log);
    struct segment *last = log_last_segment(log);
    size_t n = t->txns.n_aborted;
    log_txns_forget(t, log->end, INT64_MAX);
    if (n != t->txns.n_aborted && last != NULL) {
        last->n_aborted = TXNS_NOT_SAVED;
    }
    while (t->n_ended > 0 && t->ended[t->n_ended - 1].last >= log->end) {
        t->n_ended--;
    }
    set_open(t, log->producers);
}

void log_compacted_txns(struct log *log, int64_t from, int64_t to)
{
    struct log_txns *t = log_txns(log);
    if (t != NULL && t->search != NULL) {
        txn_search_compacted(t->search, from, to);
    }
}

/* ---- queries ----------------------------------------------------------------------------------*/

int64_t log_first_open_txn(struct log *log)
{
    const struct log_txns *t = log_txns(log);
    return t != NULL ? txns_first_open(&t->txns) : INT64_MAX;
}

int64_t log_last_stable_offset(struct log *log, int64_t high_watermark)
{
    struct log_txns *t = log_txns(log);
    int64_t end = high_watermark;
    if (t == NULL) {
        return end;
    }

    /* Drops the ended transactions whose markers are committed. */
    size_t n = 0;
    while (n < t->n_ended && t->ended[n].last < high_watermark) {
        n++;
    }
    if (n > 0) {
        t->n_ended -= n;
        memmove(t->ended, t->ended + n, t->n_ended * sizeof *t->ended);
    }

    for (size_t i = 0; i < t->n_ended; i++) {
        end = min_i64(end, t->ended[i].first);
    }
    end = min_i64(end, txns_first_open(&t->txns));
    return max_i64(end, log->start);
}

int64_t log_decided_end(struct log *log, int64_t high_watermark)
{
    int64_t end = log_last_stable_offset(log, high_watermark);
    if (log_is_searching_txns(log)) {
        end = min_i64(end, max_i64(log_txns(log)->first_unknown, log->start));
    }
    return end;
}

static int by_first_offset(const void *a, const void *b)
{
    const struct aborted_txn *x = a, *y = b;
    return (x->first > y->first) - (x->first < y->first);
}

struct aborted_txn *log_aborted(const struct log *log, int64_t from, int64_t to, size_t *ret_n)
{
    const struct txns *txns = log_txns(log) != NULL ? &log_txns(log)->txns : NULL;
    struct aborted_txn *found = NULL;
    size_t n = 0, cap = 0;
    for (size_t i = txns != NULL ? txns_below(txns, from) : SIZE_MAX;
         txns != NULL && i < txns->n_aborted; i++) {
        const struct aborted_txn *txn = &txns->aborted[i];
        if (txn->first < to) {
            found = mem_grow(found, &cap, n + 1, sizeof *found);
            found[n++] = *txn;
        }
        if (txn->stable >= to) {
            break; /* transactions that end later began after `to` */
        }
    }
    found = log_add_pending_aborted(log, from, to, found, &n);
    if (from < log->start && log->remote != NULL) {
        found = log->remote->add_aborted(log->remote, from, to, found, &n);
    }
    if (n > 1) {
        qsort(found, n, sizeof *found, by_first_offset);
    }
    *ret_n = n;
    return found;
}

/* Returns the offset of the first transactional batch at or above `offset`; or -1, and the end of
 * the batches in `*ret_end`. */
static int64_t first_in_txn(const struct chain *batches, int64_t offset, int64_t *ret_end)
{
    *ret_end = offset;
    for (size_t i = 0; i < batches->n; i++) {
        struct bytes rest = batches->slices[i].bytes;
        struct batch b;
        while (rest.len > 0 && batch_parse(rest, &b) == KAFKA_NONE) {
            if (is_txn_data(&b) && batch_last_offset(&b) >= offset) {
                return b.base_offset;
            }
            *ret_end = batch_last_offset(&b) + 1;
            rest = bytes_part(rest, b.raw.len, rest.len - b.raw.len);
        }
    }
    return -1;
}

/* A log that was read from its start without meeting a transaction needs no search. */
static void track_plain_batch(struct log *log, int64_t from, int64_t to)
{
    struct log_txns *t = log_txns_of(log);
    if (from > max_i64(t->plain_to, log->start)) {
        return;
    }
    t->plain_to = max_i64(t->plain_to, to);
    if (t->plain_to >= log->aborted_from) {
        log->aborted_from = 0;
        log_changed(log);
    }
}

bool log_knows_aborted(struct log *log, int64_t offset, const struct chain *batches)
{
    int64_t end;
    if (offset >= log->aborted_from || (offset < log->start && log->remote != NULL)) {
        return true;
    }
    int64_t first = first_in_txn(batches, offset, &end);
    if (first < 0) {
        track_plain_batch(log, offset, end);
        return true;
    }
    struct log_txns *t = log_txns_of(log);
    t->first_unknown = min_i64(t->first_unknown, first);
    txn_search_start(log);
    if (log->moved != NULL) {
        log->moved(log->moved_arg);
    }
    return false;
}

bool log_is_searching_txns(const struct log *log)
{
    return log_txns(log) != NULL && log_txns(log)->first_unknown != INT64_MAX;
}

void log_resume_txn_search(struct log *log)
{
    if (log_is_searching_txns(log)) {
        txn_search_start(log);
    }
}

bool log_txn_index_was_rejected(const struct log *log)
{
    return log_txns(log) != NULL && log_txns(log)->was_index_rejected;
}
