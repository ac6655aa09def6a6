/* Excerpts of batches for retries.
 *
 * If one record in a hundred fails, almost every batch has a retry, and whole batches would send
 * the topic again for each attempt. An excerpt looks like an uncompressed batch after compaction.
 * The whole batch is always a valid substitute, and is sent if it is damaged, or too large to scan
 * on the loop. */
#include "manager.h"

enum {
    EXCERPT_SCAN_MAX = 2 << 20,    /* bytes of uncompressed records for one visit */
    EXCERPT_INFLATE_MAX = 1 << 20, /* nothing is decompressed beyond this part of them */
    EXCERPT_BYTES_PER_UNIT = 512,  /* for loop_spend() */
};

struct bytes excerpts_make(struct excerpts *e, struct bytes whole, const struct run *runs, size_t n)
{
    const struct bytes none = { 0 };
    struct batch b;
    struct record_iter it;
    check(batch_parse(whole, &b) == KAFKA_NONE);
    int64_t n_wanted = 0, last = batch_last_offset(&b);
    for (size_t i = 0; i < n && runs[i].first <= last; i++) {
        n_wanted += min_i64(runs[i].last, last) - max_i64(runs[i].first, b.base_offset) + 1;
    }
    size_t most = batch_codec(&b) == CODEC_NONE ? EXCERPT_SCAN_MAX : EXCERPT_INFLATE_MAX;
    if (2 * n_wanted > b.count || e->scanned_bytes + whole.len > most) {
        return none;
    }
    /* The excerpt's new checksum must not hide damage from the consumer. */
    if (!batch_crc_ok(&b) || record_iter_init(&it, &b, most - e->scanned_bytes, &e->codec) != 0) {
        e->scanned_bytes = most;
        return none;
    }
    e->scanned_bytes += (size_t)(it.end - it.at);
    buf_clear(&e->batch);
    buf_put(&e->batch, whole.data, BATCH_HEADER);
    int32_t count = 0;
    for (size_t i = 0; count < n_wanted && it.next < it.n;) {
        const uint8_t *from = it.at;
        struct record record;
        if (!record_iter_next(&it, &record)) {
            return none;
        }
        while (i < n && runs[i].last < record.offset) {
            i++;
        }
        if (i < n && runs[i].first <= record.offset) {
            buf_put(&e->batch, from, (size_t)(it.at - from));
            count++;
        }
    }
    batch_seal_excerpt(&e->batch, count);
    return count > 0 && e->batch.len < whole.len ? buf_bytes(&e->batch) : none;
}

void excerpts_release(struct excerpts *e, struct loop *loop)
{
    loop_spend(loop, e->scanned_bytes / EXCERPT_BYTES_PER_UNIT);
    codec_scratch_release(&e->codec);
    buf_release(&e->batch);
}
