/* Finds the valid batches of a damaged segment.
 *
 * A batch's CRC covers neither its length nor its base offset nor its leader epoch. So offset and
 * epoch are compared with the neighbours and the log, and after an invalid batch the next valid one
 * is searched byte by byte. */
#include "salvage.h"

#include <chronik/base/crc32c.h>
#include <errno.h>

enum { SALVAGE_MAGIC_AT = 16, SALVAGE_CRC_AT = 17 };

void salvage_release(struct salvage *s)
{
    file_close(s->file);
    buf_release(&s->window);
    *s = (struct salvage){ 0 };
}

/* Returns false if the disk cannot read all of it. */
static bool salvage_fill(struct salvage *s, uint8_t *to, size_t len, uint64_t at)
{
    int64_t result = s->file != NULL ? file_read_at(s->file, to, len, at) : 0;
    size_t got = (size_t)max_i64(result, 0);
    memset(to + got, 0, len - got);
    if (result < 0 && result != -EIO) {
        s->error = (int)result;
    }
    return result != -EIO;
}

struct bytes salvage_read(struct salvage *s, uint64_t at, size_t len)
{
    if (at < s->window_at || at + len > s->window_at + s->window.len) {
        uint64_t until = max_u64(at + len, min_u64(at + SALVAGE_WINDOW, s->limit));
        s->window_at = at - at % FILE_BLOCK;
        size_t size = round_up(until - s->window_at, FILE_BLOCK);
        buf_clear(&s->window);
        uint8_t *to = buf_reserve(&s->window, size);
        s->window.len = size;
        if (!salvage_fill(s, to, size, s->window_at)) {
            for (size_t i = 0; i < size; i += FILE_BLOCK) {
                salvage_fill(s, to + i, FILE_BLOCK, s->window_at + i);
            }
        }
    }
    return bytes_of(s->window.data + (at - s->window_at), len);
}

/* Returns the length that the header at `at` states, or 0 if that is impossible. */
static uint64_t salvage_length(struct salvage *s, uint64_t at)
{
    if (s->limit - at < BATCH_HEADER) {
        return 0;
    }
    int64_t len = batch_peek_length(salvage_read(s, at, BATCH_HEADER));
    return len >= BATCH_HEADER && (uint64_t)len <= s->limit - at ? (uint64_t)len : 0;
}

/* Returns true if a valid batch begins at `at`. */
static bool salvage_parse(struct salvage *s, uint64_t at, struct batch *b)
{
    uint64_t len = salvage_length(s, at);
    if (len == 0) {
        return false;
    }
    const uint8_t *header = salvage_read(s, at, BATCH_HEADER).data;
    int64_t base = (int64_t)load_be64(header);
    if (header[SALVAGE_MAGIC_AT] != 2 || base < s->next || base >= s->end) {
        return false;
    }
    bool is_last = s->limit - at - len < sizeof base;
    struct bytes raw = salvage_read(s, at, is_last ? len : len + sizeof base);
    int32_t epoch = epochs_at(s->epochs, base);
    if (batch_parse(raw, b) != KAFKA_NONE || b->last_offset_delta < 0 ||
        b->last_offset_delta >= s->end - base ||
        (b->leader_epoch != -1 && epoch >= 0 && b->leader_epoch != epoch) || !batch_crc_ok(b)) {
        return false;
    }
    /* Of two batches that overlap, this one has the wrong offset if it would fit lower down. */
    int64_t following = is_last ? s->end : (int64_t)load_be64(raw.data + len);
    return following > batch_last_offset(b) || following <= s->next + b->last_offset_delta;
}

/* Returns true if the CRC of the current batch is right for a batch that ends at `until`. */
static bool salvage_ends_at(struct salvage *s, uint64_t until)
{
    if (until - s->at < BATCH_HEADER) {
        return false;
    }
    struct bytes raw = salvage_read(s, s->at, until - s->at);
    return load_be32(raw.data + SALVAGE_CRC_AT) ==
           crc32c(0, raw.data + BATCH_CRC_FROM, raw.len - BATCH_CRC_FROM);
}

/* Returns the position of the first valid batch after the current one, or the limit. A record's
 * value may look like a batch. So where the stated length leads to a valid batch, an earlier one
 * counts only if the CRC proves that length wrong. */
static uint64_t salvage_search(struct salvage *s)
{
    struct batch b;
    uint64_t stated = s->at + salvage_length(s, s->at), at = s->at + 1;
    bool is_plausible = stated == s->limit || salvage_parse(s, stated, &b);
    for (; at < s->limit && s->error == 0; at++) {
        if (salvage_parse(s, at, &b) && (!is_plausible || at >= stated || salvage_ends_at(s, at))) {
            break;
        }
    }
    return at;
}

bool salvage_next(struct salvage *s, struct batch *ret_batch, struct lost_range *ret_lost)
{
    struct batch b;
    check(s->at < s->limit);
    if (salvage_parse(s, s->at, &b)) {
        s->at += b.raw.len;
        s->next = batch_last_offset(&b) + 1;
        *ret_batch = b;
        return true;
    }
    uint64_t until = salvage_search(s);
    int64_t end = salvage_parse(s, until, &b) ? b.base_offset : s->end;
    *ret_lost =
        (struct lost_range){ .first = s->next, .end = end, .at = s->at, .bytes = until - s->at };
    s->at = until;
    s->next = end;
    return false;
}
