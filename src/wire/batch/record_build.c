/* Builds, recompresses and filters record batches.
 *
 * Records are encoded into `payload` as they are added, with deltas to the first one; `_finish`
 * writes the header and the payload, compressed or not, and computes the CRC last. All input is our
 * own, so a value that does not fit is a bug. */
#include "record.h"

#include <chronik/base/crc32c.h>
#include <chronik/base/varint.h>
#include <chronik/wire/batch_slice.h>

#include <errno.h>

void batch_builder_init(struct batch_builder *b)
{
    *b = (struct batch_builder){ 0 };
    batch_builder_reset(b);
}

void batch_builder_reset(struct batch_builder *b)
{
    struct buf payload = b->payload, out = b->out;
    buf_clear(&payload);
    buf_clear(&out);
    *b = (struct batch_builder){
        .leader_epoch = -1,
        .base_timestamp = -1,
        .max_timestamp = -1,
        .producer_id = -1,
        .producer_epoch = -1,
        .base_sequence = -1,
        .payload = payload,
        .out = out,
    };
}

void batch_builder_release(struct batch_builder *b)
{
    buf_release(&b->payload);
    buf_release(&b->out);
}

static void record_put_varint(struct buf *to, int64_t n)
{
    to->len += varint_put_i64(buf_reserve(to, VARINT64_MAX), n);
}

static void record_put_bytes(struct buf *to, struct bytes bytes)
{
    check(bytes.len <= INT32_MAX);
    record_put_varint(to, bytes.data == NULL ? -1 : (int64_t)bytes.len);
    buf_put(to, bytes.data, bytes.len);
}

static size_t varint_len(int64_t n)
{
    return varint_len_u64(zigzag_encode(n));
}

static size_t bytes_len(struct bytes bytes)
{
    return varint_len(bytes.data == NULL ? -1 : (int64_t)bytes.len) + bytes.len;
}

void record_header_put(struct buf *headers, struct bytes key, struct bytes value)
{
    check(key.data != NULL);
    record_put_bytes(headers, key);
    record_put_bytes(headers, value);
}

void batch_builder_add(struct batch_builder *b, int64_t timestamp, struct bytes key,
                       struct bytes value, struct bytes headers, int32_t n_headers)
{
    check(b->count < INT32_MAX && n_headers >= 0);
    if (b->count == 0) {
        b->base_timestamp = timestamp;
    }
    int64_t timestamp_delta = (int64_t)((uint64_t)timestamp - (uint64_t)b->base_timestamp);
    size_t len = 1 + varint_len(timestamp_delta) + varint_len(b->count) + bytes_len(key) +
                 bytes_len(value) + varint_len(n_headers) + headers.len;
    check(len <= INT32_MAX);
    buf_reserve(&b->payload, VARINT32_MAX + len);
    record_put_varint(&b->payload, (int64_t)len);
    buf_put_u8(&b->payload, 0); /* attributes */
    record_put_varint(&b->payload, timestamp_delta);
    record_put_varint(&b->payload, b->count);
    record_put_bytes(&b->payload, key);
    record_put_bytes(&b->payload, value);
    record_put_varint(&b->payload, n_headers);
    buf_put(&b->payload, headers.data, headers.len);
    b->max_timestamp = max_i64(b->max_timestamp, timestamp);
    b->count++;
}

/* Fills in length and CRC of the complete batch that begins at `start`. */
static void finish_header(struct buf *out, size_t start)
{
    uint8_t *batch = out->data + start;
    size_t len = out->len - start;
    check(len - BATCH_PREFIX <= INT32_MAX);
    store_be32(batch + BATCH_PREFIX - 4, (uint32_t)(len - BATCH_PREFIX));
    store_be32(batch + BATCH_CRC_FROM - 4, crc32c(0, batch + BATCH_CRC_FROM, len - BATCH_CRC_FROM));
}

static void builder_put_header(const struct batch_builder *b, int32_t last_offset_delta,
                               struct buf *out)
{
    buf_put_be64(out, (uint64_t)b->base_offset);
    buf_put_be32(out, 0); /* length */
    buf_put_be32(out, (uint32_t)b->leader_epoch);
    buf_put_u8(out, 2);   /* magic */
    buf_put_be32(out, 0); /* CRC */
    buf_put_be16(out, (uint16_t)(b->attributes | (int16_t)b->codec));
    buf_put_be32(out, (uint32_t)last_offset_delta);
    buf_put_be64(out, (uint64_t)b->base_timestamp);
    buf_put_be64(out, (uint64_t)b->max_timestamp);
    buf_put_be64(out, (uint64_t)b->producer_id);
    buf_put_be16(out, (uint16_t)b->producer_epoch);
    buf_put_be32(out, (uint32_t)b->base_sequence);
    buf_put_be32(out, (uint32_t)b->count);
}

struct bytes batch_builder_finish(struct batch_builder *b)
{
    struct buf *out = &b->out;
    check(b->count > 0 && (b->attributes & 7) == 0);
    buf_clear(out);
    builder_put_header(b, b->count - 1, out);
    codec_compress(b->codec, b->level, buf_bytes(&b->payload), out);
    finish_header(out, 0);
    return buf_bytes(out);
}

/* Key {version 0, 1 for a commit}, value {version 0, epoch of the coordinator}. */
struct bytes batch_build_marker(struct batch_builder *b, bool committed, int32_t coordinator_epoch,
                                int64_t timestamp)
{
    uint8_t key[4] = { 0 }, value[6] = { 0 };
    store_be16(key + 2, committed);
    store_be32(value + 2, (uint32_t)coordinator_epoch);
    b->attributes = BATCH_TRANSACTIONAL | BATCH_CONTROL;
    batch_builder_add(b, timestamp, bytes_of(key, sizeof key), bytes_of(value, sizeof value),
                      bytes_of(NULL, 0), 0);
    return batch_builder_finish(b);
}

void batch_put_marker(int64_t producer_id, int16_t producer_epoch, bool committed,
                      int32_t coordinator_epoch, int64_t timestamp, struct buf *out)
{
    struct batch_builder b;
    batch_builder_init(&b);
    b.producer_id = producer_id;
    b.producer_epoch = producer_epoch;
    struct bytes marker = batch_build_marker(&b, committed, coordinator_epoch, timestamp);
    buf_put(out, marker.data, marker.len);
    batch_builder_release(&b);
}

static const uint8_t RESET_KEY[] = { 0, 0, 0, 7 }; /* version, type */

struct bytes batch_build_reset(struct batch_builder *b, uint64_t origin, int64_t timestamp)
{
    uint8_t value[2 + sizeof origin] = { 0 };
    store_be64(value + 2, origin);
    b->attributes = BATCH_CONTROL;
    batch_builder_add(b, timestamp, bytes_of(RESET_KEY, sizeof RESET_KEY),
                      bytes_of(value, sizeof value), bytes_of(NULL, 0), 0);
    return batch_builder_finish(b);
}

static bool batch_read_reset(const struct batch *b, struct record *record)
{
    if ((b->attributes & BATCH_CONTROL) == 0 || batch_codec(b) != CODEC_NONE) {
        return false;
    }
    struct codec_scratch unused = { 0 };
    struct record_iter it;
    return record_iter_init(&it, b, b->raw.len, &unused) == 0 && record_iter_next(&it, record) &&
           bytes_equal(record->key, bytes_of(RESET_KEY, sizeof RESET_KEY));
}

bool batch_is_reset(const struct batch *b)
{
    struct record record;
    return batch_read_reset(b, &record);
}

bool batch_is_reset_of(const struct batch *b, uint64_t origin)
{
    struct record record;
    return batch_read_reset(b, &record) && record.value.len == 2 + sizeof origin &&
           load_be64(record.value.data + 2) == origin;
}

void batch_put_empty(int32_t last_offset_delta, struct buf *out)
{
    struct batch_builder b;
    size_t at = out->len;
    batch_builder_init(&b);
    b.base_timestamp = b.max_timestamp = -1;
    builder_put_header(&b, last_offset_delta, out);
    finish_header(out, at);
}

int batch_recompress(const struct batch *b, enum codec codec, size_t max_inflated,
                     struct codec_scratch *scratch, struct buf *out)
{
    struct bytes records;
    int rc = batch_open(b, max_inflated, scratch, &records);
    if (rc < 0) {
        return rc;
    }
    buf_clear(out);
    buf_put(out, b->raw.data, BATCH_HEADER);
    store_be16(out->data + BATCH_CRC_FROM, (uint16_t)((b->attributes & ~7) | (int)codec));
    codec_compress(codec, 0, records, out);
    finish_header(out, 0);
    return 0;
}

/* ---- filtering --------------------------------------------------------------------------------*/

/* Copies an encoded record, adjusting its timestamp delta to a new base timestamp. */
static void put_rebased(struct buf *to, const uint8_t *at, const uint8_t *end, int64_t from_base,
                        int64_t to_base)
{
    int32_t len;
    int64_t delta;
    check(varint_get_i32(&at, end, &len));
    uint8_t attributes = *at++;
    check(varint_get_i64(&at, end, &delta));
    delta = (int64_t)((uint64_t)delta + (uint64_t)from_base - (uint64_t)to_base);
    record_put_varint(to, (int64_t)(1 + varint_len(delta)) + (end - at));
    buf_put_u8(to, attributes);
    record_put_varint(to, delta);
    buf_put(to, at, (size_t)(end - at));
}

/* The header fields that filtering changes. */
struct filtered {
    int16_t attributes;
    int64_t base_timestamp, max_timestamp;
    int32_t count;
};

void batch_filter(const struct batch *b, struct record_iter records, const bool *keep,
                  int64_t delete_horizon_ms, struct buf *scratch, struct buf *out)
{
    bool sets_horizon = delete_horizon_ms >= 0;
    struct filtered t = {
        .attributes = (int16_t)(b->attributes | (sets_horizon ? BATCH_DELETE_HORIZON : 0)),
        .base_timestamp = sets_horizon ? delete_horizon_ms : b->base_timestamp,
        .max_timestamp = -1,
    };
    const uint8_t *from = records.at;
    struct record record;
    buf_clear(scratch);
    for (int32_t i = 0; record_iter_next(&records, &record); i++, from = records.at) {
        if (keep[i] && sets_horizon) {
            put_rebased(scratch, from, records.at, b->base_timestamp, t.base_timestamp);
        } else if (keep[i]) {
            buf_put(scratch, from, (size_t)(records.at - from));
        }
        t.max_timestamp = max_i64(t.max_timestamp, keep[i] ? record.timestamp : -1);
        t.count += keep[i];
    }
    if (t.count == 0) { /* an empty batch, as Kafka writes it */
        t.attributes &= (int16_t)~7;
        t.max_timestamp = b->max_timestamp;
    }
    if (t.count == 0 && delete_horizon_ms != 0) {
        t.attributes &= (int16_t)~BATCH_DELETE_HORIZON;
        t.base_timestamp = -1;
    }

    size_t start = out->len;
    buf_put(out, b->raw.data, BATCH_CRC_FROM);
    buf_put_be16(out, (uint16_t)t.attributes);
    buf_put_be32(out, (uint32_t)b->last_offset_delta);
    buf_put_be64(out, (uint64_t)t.base_timestamp);
    buf_put_be64(out, (uint64_t)t.max_timestamp);
    buf_put_be64(out, (uint64_t)b->producer_id);
    buf_put_be16(out, (uint16_t)b->producer_epoch);
    buf_put_be32(out, (uint32_t)b->base_sequence);
    buf_put_be32(out, (uint32_t)t.count);
    codec_compress((enum codec)(t.attributes & 7), 0, buf_bytes(scratch), out);
    finish_header(out, start);
}

/* ---- slicing ----------------------------------------------------------------------------------*/

/* Copies a valid encoded record with another offset delta. */
static void put_renumbered(struct buf *to, const uint8_t *at, const uint8_t *end, int32_t delta)
{
    int32_t unused;
    int64_t timestamp_delta;
    check(varint_get_i32(&at, end, &unused));
    const uint8_t *head = at++;
    check(varint_get_i64(&at, end, &timestamp_delta));
    size_t head_len = (size_t)(at - head);
    check(varint_get_i32(&at, end, &unused));
    record_put_varint(to, (int64_t)(head_len + varint_len(delta)) + (end - at));
    buf_put(to, head, head_len);
    record_put_varint(to, delta);
    buf_put(to, at, (size_t)(end - at));
}

int batch_slice(const struct batch *b, int64_t from, int64_t to, size_t max_inflated,
                struct buf *out)
{
    check(b->base_offset <= from && from < to && to - 1 <= batch_last_offset(b));
    struct codec_scratch scratch = { 0 };
    struct batch_builder slice = { .attributes = (int16_t)(b->attributes & ~7),
                                   .base_offset = from,
                                   .producer_id = b->producer_id,
                                   .leader_epoch = b->leader_epoch,
                                   .base_sequence = b->base_sequence,
                                   .producer_epoch = b->producer_epoch,
                                   .base_timestamp = b->base_timestamp,
                                   .max_timestamp = -1 };
    if (b->base_sequence >= 0) {
        slice.base_sequence = (int32_t)((b->base_sequence + (from - b->base_offset)) & INT32_MAX);
    }
    struct record_iter it = { 0 };
    struct record record;
    int error = record_iter_init(&it, b, max_inflated, &scratch);
    for (const uint8_t *at = it.at; error == 0 && record_iter_next(&it, &record); at = it.at) {
        if (record.offset >= from && record.offset < to) {
            put_renumbered(&slice.payload, at, it.at, (int32_t)(record.offset - from));
            slice.max_timestamp = max_i64(slice.max_timestamp, record.timestamp);
            slice.count++;
        }
    }
    error = error == 0 && it.next < it.n ? -EBADMSG : error;
    if (error == 0) {
        size_t start = out->len;
        slice.codec = slice.count > 0 ? batch_codec(b) : CODEC_NONE;
        builder_put_header(&slice, (int32_t)(to - 1 - from), out);
        codec_compress(slice.codec, 0, buf_bytes(&slice.payload), out);
        finish_header(out, start);
    }
    batch_builder_release(&slice);
    codec_scratch_release(&scratch);
    return error;
}

void batch_seal_excerpt(struct buf *batch, int32_t count)
{
    batch->data[BATCH_CRC_FROM + 1] &= (uint8_t)~7;
    store_be32(batch->data + BATCH_HEADER - 4, (uint32_t)count);
    finish_header(batch, 0);
}
