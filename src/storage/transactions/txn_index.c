/* The index of aborted transactions beside each segment (.txnindex). */
#include "log_txns.h"

#include <chronik/base/crc32c.h>

#include <errno.h>

enum { ENTRY = 34, ENTRY_VERSION = 0 };

enum {
    FLAG_KNOWN = 4,
    FLAG_SOME = 8,
    FLAG_KEPT = 16, /* earlier releases' compaction dropped some whose records remained */
};
static const uint32_t FLAG_CRC_BITS = 0xffffff00;

static void txns_encode(const struct aborted_txn *txn, struct buf *out)
{
    buf_put_be16(out, ENTRY_VERSION);
    buf_put_be64(out, (uint64_t)txn->producer_id);
    buf_put_be64(out, (uint64_t)txn->first);
    buf_put_be64(out, (uint64_t)txn->last);
    buf_put_be64(out, (uint64_t)txn->stable);
}

bool log_save_txns(struct log *log, struct segment *segment, struct buf *out, uint64_t *ret_at)
{
    struct log_txns *t = log_txns(log);
    size_t from = 0, to = 0, saved = 0;
    if ((t == NULL && segment->n_aborted == 0) || segment->base < log->aborted_from) {
        return false;
    }
    if (t != NULL) {
        log_txns_forget(t, 0, log->segments[0]->base);
        from = txns_below(&t->txns, segment->base);
        to = txns_below(&t->txns, log_segment_end(log, log_segments_below(log, segment->base)));
    }
    if (to - from == segment->n_aborted) {
        return false;
    }
    if (to - from > segment->n_aborted) { /* TXNS_NOT_SAVED is larger than any count */
        saved = segment->n_aborted;
    }
    for (size_t i = from + saved; i < to; i++) {
        txns_encode(&t->txns.aborted[i], out);
    }
    *ret_at = saved * ENTRY;
    segment->n_aborted = (uint32_t)(to - from);
    return true;
}

bool log_has_saved_txns(const struct log *log, uint32_t i)
{
    const struct log_txns *t = log_txns(log);
    size_t from = t != NULL ? txns_below(&t->txns, log->segments[i]->base) : 0;
    size_t to = t != NULL ? txns_below(&t->txns, log_segment_end(log, i)) : 0;
    return to - from == log->segments[i]->n_aborted;
}

void log_unsave_txns(struct log *log)
{
    for (uint32_t i = 0; i < log->n_segments; i++) {
        if (log->segments[i]->n_aborted > 0) {
            base_end_run(log, i);
            log->segments[i]->n_aborted = TXNS_NOT_SAVED;
        }
    }
}

/* Returns true if all aborted transactions are known, and are in the files. */
static bool is_saved(const struct log *log)
{
    uint64_t n = log->run.n_aborted;
    for (uint32_t i = log->run.n; i < log->n_segments; i++) {
        n += log->segments[i]->n_aborted;
    }
    return n == (log_txns(log) != NULL ? log_txns(log)->txns.n_aborted : 0) &&
           log->aborted_from <= log->start;
}

uint32_t log_txns_flags(const struct log *log)
{
    if (!is_saved(log)) {
        return 0;
    }
    uint32_t known = FLAG_KNOWN | (log->aborted_from < 0 ? 0 : FLAG_KEPT);
    if (log_txns(log) == NULL || log_txns(log)->txns.n_aborted == 0) {
        return known;
    }

    struct log_txns *t = log_txns(log);
    struct buf entry = { 0 };
    for (; t->n_in_crc < t->txns.n_aborted; t->n_in_crc++) {
        buf_clear(&entry);
        txns_encode(&t->txns.aborted[t->n_in_crc], &entry);
        t->crc = crc32c(t->crc, entry.data, entry.len);
    }
    buf_release(&entry);

    return known | FLAG_SOME | (log_txns(log)->crc & FLAG_CRC_BITS);
}

void log_txns_take_flags(struct log *log, uint32_t flags)
{
    log->aborted_from = !(flags & FLAG_KNOWN)  ? log->end
                        : !(flags & FLAG_KEPT) ? ABORTED_UNLESS_COMPACTED
                                               : 0;
    if (flags & FLAG_SOME) {
        struct log_txns *t = log_txns_of(log);
        t->crc = flags & FLAG_CRC_BITS;
        t->n_in_crc = SIZE_MAX;
    }
}

static bool take_entry(struct txns *txns, const uint8_t *at, int64_t end)
{
    struct aborted_txn txn = { .producer_id = (int64_t)load_be64(at + 2),
                               .first = (int64_t)load_be64(at + 10),
                               .last = (int64_t)load_be64(at + 18),
                               .stable = (int64_t)load_be64(at + 26) };
    int64_t before = txns->n_aborted > 0 ? txns->aborted[txns->n_aborted - 1].last : -1;
    if (load_be16(at) != ENTRY_VERSION || txn.first < 0 || txn.last <= before || txn.last >= end) {
        return false;
    }
    txns_add_aborted(txns, &txn);
    return true;
}

/* Loads one file's entries that the checkpoint covers. Later ones are replayed from the journal. */
static void load_file(struct log *log, struct segment *segment, uint32_t *crc)
{
    struct txns *txns = &log_txns(log)->txns;
    char *path = log_file_path(log, LOG_FILE_TXN_INDEX, segment->base);
    struct buf file = { 0 };
    size_t at = 0;
    file_load(path, GIB(1), &file);
    for (; file.len - at >= ENTRY && take_entry(txns, file.data + at, log->end); at += ENTRY) {
        segment->n_aborted++;
        *crc = crc32c(*crc, file.data + at, ENTRY);
    }
    if (at < file.len) {
        segment->n_aborted = TXNS_NOT_SAVED; /* replay may not bring the newer entries back */
    }
    buf_release(&file);
    free(path);
}

bool log_adopt_txns(struct log *log, struct segment *segment)
{
    char *path = log_file_path(log, LOG_FILE_TXN_INDEX, segment->base);
    int64_t len = file_length(path);
    uint32_t crc = 0;
    free(path);
    if (len > 0) {
        log_txns_of(log);
        load_file(log, segment, &crc);
    }
    return len == -ENOENT || len == (int64_t)segment->n_aborted * ENTRY;
}

/* The CRC only verifies the entries. It has 24 bits, so it may also match a prefix of them. */
void log_load_txns(struct log *log)
{
    struct log_txns *t = log_txns(log);
    if (t != NULL && t->n_in_crc == SIZE_MAX) {
        uint32_t crc = 0;
        for (uint32_t i = 0; i < log->n_segments; i++) {
            load_file(log, log->segments[i], &crc);
        }
        if (t->txns.n_aborted == 0 || ((crc ^ t->crc) & FLAG_CRC_BITS) != 0) {
            txns_forget(&t->txns, 0, INT64_MAX);
            log_unsave_txns(log);
            log->aborted_from = log->end;
            t->was_index_rejected = true;
        }
        t->crc = 0;
        t->n_in_crc = 0;
    }
    log_reopen_txns(log);
}

static int write_index(const char *path, const struct buf *content)
{
    if (content->len > 0) {
        return file_replace(path, buf_bytes(content));
    }
    int error = file_remove(path);
    return error == -ENOENT ? 0 : error;
}

int log_write_txns(struct log *log)
{
    int error = 0;
    for (uint32_t i = 0; i < log->n_segments && error == 0; i++) {
        struct segment *segment = log->segments[i];
        char *path = log_file_path(log, LOG_FILE_TXN_INDEX, segment->base);
        struct buf content = { 0 };
        uint64_t at = 0;
        if (log_save_txns(log, segment, &content, &at) || segment->n_aborted == 0) {
            check(at == 0);
            error = write_index(path, &content);
        }
        buf_release(&content);
        free(path);
    }
    return error;
}
