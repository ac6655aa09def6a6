/* Selects whole batches from a log's tail, and returns them by reference or as a copy. */
#include "read_tail.h"

#include "internal.h"

enum { COPY_READ = 32 * 1024 }; /* see read_copy_below() */

/* A range of tail entries: the first without `skip` bytes, the last only up to `last_len`. */
struct tail_range {
    uint64_t from, to; /* numbers of entries */
    size_t skip, last_len;
    uint64_t bytes;
    int64_t next;
};

/* Adds the wanted batches of an entry, from `at` on, to the range. Returns false when the range is
 * complete. */
static bool take_batches(const struct tail_entry *entry, size_t at, const struct log_read *read,
                         int64_t below, struct tail_range *range)
{
    const uint8_t *data = entry_data(entry);
    while (at < entry->len) {
        struct batch b;
        check(batch_parse(bytes_of(data + at, entry->len - at), &b) == KAFKA_NONE);
        bool first = range->bytes == 0 && read->at_least_one;
        if (batch_last_offset(&b) >= below ||
            (!first && range->bytes + b.raw.len > read->max_bytes)) {
            return false;
        }
        at += b.raw.len;
        range->bytes += b.raw.len;
        range->last_len = at;
        range->next = batch_last_offset(&b) + 1;
    }
    return true;
}

/* Returns the bytes of the entry before the batch that holds the offset. */
static size_t bytes_before(const struct tail_entry *entry, int64_t offset)
{
    const uint8_t *data = entry_data(entry);
    size_t at = 0;
    struct batch b;
    for (;;) {
        check(batch_parse(bytes_of(data + at, entry->len - at), &b) == KAFKA_NONE);
        if (batch_last_offset(&b) >= offset) {
            return at;
        }
        at += b.raw.len;
    }
}

static void tail_range_select(const struct tail *tail, const struct log_read *read, int64_t below,
                              struct tail_range *range)
{
    *range = (struct tail_range){ .from = tail_find(tail, read->offset), .next = read->offset };
    range->to = range->from;
    if (range->from == tail->end) {
        return;
    }
    const struct tail_entry *entry = tail_entry(tail, range->from);
    size_t at = range->skip = entry->base < read->offset ? bytes_before(entry, read->offset) : 0;
    for (uint64_t i = range->from; i < tail->end; i++, at = 0) {
        uint64_t before = range->bytes;
        entry = tail_entry(tail, i);
        bool whole = at == 0 && entry->last < below && range->bytes + entry->len <= read->max_bytes;
        if (whole) {
            range->bytes += entry->len;
            range->last_len = entry->len;
            range->next = entry->last + 1;
        }
        bool more = whole || take_batches(entry, at, read, below, range);
        range->to = range->bytes > before ? i + 1 : range->to;
        if (!more) {
            return;
        }
    }
}

int64_t log_memory_start(const struct log *log)
{
    return log->n_segments > 0 ? tail_start(&log->tail) : log->start;
}

struct log_extent log_measure(const struct log *log, int64_t offset, int64_t below,
                              uint64_t max_bytes)
{
    const struct log_read read = { .offset = offset, .max_bytes = max_bytes };
    struct tail_range range = { .next = offset };
    if (offset < below && offset >= log_memory_start(log)) {
        tail_range_select(&log->tail, &read, below, &range);
    }
    return (struct log_extent){ range.next, range.bytes };
}

static struct bytes piece_of(const struct tail *tail, const struct tail_range *range,
                             uint64_t number)
{
    const struct tail_entry *entry = tail_entry(tail, number);
    size_t from = number == range->from ? range->skip : 0;
    size_t to = number == range->to - 1 ? range->last_len : entry->len;
    return bytes_of(entry_data(entry) + from, to - from);
}

/* Returns the length below which pieces are copied. A reference keeps a whole slab alive, and only
 * its own bytes are charged. So a short result refers only to the newest slabs, and only until slow
 * readers hold many evicted slabs. */
static size_t read_copy_below(const struct log *log, const struct tail_range *range)
{
    if (range->bytes < COPY_PIECE || range->bytes >= COPY_READ) {
        return COPY_PIECE;
    }
    const struct slabs *slabs = &log->store->slabs;
    uint64_t newer = slabs->opened_bytes - tail_entry(&log->tail, range->from)->slab->opened_bytes;
    uint64_t out = store_buffer_bytes(log->store), evicted = out - min_u64(out, slabs->bytes);
    return newer + evicted > slabs->budget / 4 ? SIZE_MAX : COPY_PIECE;
}

void read_tail(struct log *log, struct log_read *read, int64_t below)
{
    struct tail_range range;
    tail_range_select(&log->tail, read, below, &range);

    /* Adds the range to the chain: long pieces by reference, consecutive short ones as one copy. */
    size_t copy_below = read_copy_below(log, &range);
    for (uint64_t i = range.from; i < range.to;) {
        struct bytes piece = piece_of(&log->tail, &range, i);
        if (piece.len >= copy_below) {
            chain_add(&read->batches, tail_entry(&log->tail, i)->slab->blob, piece);
            i++;
            continue;
        }
        size_t len = 0;
        uint64_t to = i;
        while (to < range.to && piece_of(&log->tail, &range, to).len < copy_below) {
            len += piece_of(&log->tail, &range, to++).len;
        }
        uint8_t *at = chain_reserve(&read->batches, len);
        for (; i < to; i++) {
            piece = piece_of(&log->tail, &range, i);
            memcpy(at, piece.data, piece.len);
            at += piece.len;
        }
    }

    read->next = range.next;
    log->store->stats.tail_reads++;
    log->store->stats.tail_read_bytes += range.bytes;
}
