/* The journal's format.
 *
 * chunk header, at 0 and again at 2048:
 *     0 magic         8 bytes "CHRONIKJ"
 *     8 version       uint16   2 to 4; 1 had no JOURNAL_REPLACE, 2 has no JOURNAL_DIRECT, 3 has no
 *                              pending groups
 *    10 (zero)        uint16
 *    12 crc           uint32   CRC-32C of the next 56 bytes
 *    16 directory id  16 bytes
 *    32 chunk number  uint64
 *    40 first LSN     uint64
 *    48 salt          16 bytes random, and secret: record bytes come from clients, and may look
 *                              like a group
 *    64 (zero)        uint64
 *
 * group header:
 *     0 magic         uint32   "CKgr"
 *     4 crc           uint32   CRC-32C of all that follows in the group
 *     8 salt          16 bytes
 *    24 LSN           uint64
 *    32 pending       4 bits   preceding groups that were still in flight
 *       length        28 bits  bytes of records
 *    36 hash          uint32   highest bit set: XXH3 of the records; else their number
 *
 * record, padded to a multiple of 8 bytes:
 *     0 length        uint32   without the padding
 *     4 kind          uint8
 *     5 flags         uint8    1: a segment begins with it
 *     6 (zero)        uint16
 *     8 partition     int32
 *    12 leader epoch  int32
 *    16 topic id      16 bytes
 *    32 offset        int64
 *   [40 total         uint64   JOURNAL_PART only
 *    48 at            uint64]
 *   [40 segment       int64    JOURNAL_DIRECT only: where the batches lie
 *    48 last offset   int64
 *    56 position      uint64
 *    64 length        uint32
 *    68 inside        uint32   bytes that the segment has; the others are the payload
 *    72 CRC           uint32   of the batches' first 21 bytes]
 *    payload */
#include "journal_format.h"

#include "hash_wide.h"

#include <chronik/base/crc32c.h>
#include <chronik/wire/records.h>

#include <errno.h>

enum {
    GROUP_MAGIC = 0x434b6772, /* "CKgr" */
    COPY_AT = JOURNAL_BLOCK / 2,
    CHUNK_CRC_FROM = 16,
    CHUNK_HEADER = 72,
    PAD_HEADER = 8,
    BEGINS_SEGMENT = 1,
};

#define HASHED      UINT32_C(0x80000000)
#define HASH_FACTOR UINT64_C(0x9e3779b97f4a7c15)

static const char CHUNK_MAGIC[8] = { 'C', 'H', 'R', 'O', 'N', 'I', 'K', 'J' };

/* ---- chunk headers ----------------------------------------------------------------------------*/

void journal_chunk_encode(const struct journal_chunk_header *header, uint8_t block[JOURNAL_BLOCK])
{
    memset(block, 0, JOURNAL_BLOCK);
    memcpy(block, CHUNK_MAGIC, sizeof CHUNK_MAGIC);
    store_be16(block + 8, (uint16_t)header->version);
    memcpy(block + 16, header->directory_id.bytes, sizeof header->directory_id.bytes);
    store_be64(block + 32, header->number);
    store_be64(block + 40, header->first_lsn);
    memcpy(block + 48, header->salt.bytes, sizeof header->salt.bytes);
    store_be32(block + 12, crc32c(0, block + CHUNK_CRC_FROM, CHUNK_HEADER - CHUNK_CRC_FROM));
    memcpy(block + COPY_AT, block, CHUNK_HEADER);
}

static int decode_chunk(const uint8_t *from, struct journal_chunk_header *ret_header)
{
    uint32_t crc = crc32c(0, from + CHUNK_CRC_FROM, CHUNK_HEADER - CHUNK_CRC_FROM);
    if (memcmp(from, CHUNK_MAGIC, sizeof CHUNK_MAGIC) != 0) {
        return -EINVAL;
    }
    if (load_be16(from + 8) > JOURNAL_VERSION) {
        return -ENOTSUP;
    }
    if (load_be16(from + 8) == 0 || load_be32(from + 12) != crc) {
        return -EINVAL;
    }
    ret_header->version = load_be16(from + 8);
    memcpy(ret_header->directory_id.bytes, from + 16, sizeof ret_header->directory_id.bytes);
    ret_header->number = load_be64(from + 32);
    ret_header->first_lsn = load_be64(from + 40);
    memcpy(ret_header->salt.bytes, from + 48, sizeof ret_header->salt.bytes);
    return 0;
}

int journal_chunk_decode(const uint8_t block[JOURNAL_BLOCK],
                         struct journal_chunk_header *ret_header)
{
    int first = decode_chunk(block, ret_header);
    if (first == 0) {
        return 0;
    }
    int second = decode_chunk(block + COPY_AT, ret_header);
    /* Both copies must claim a newer version: one version field may be damaged. */
    return second == 0 ? 0 : first == second ? first : -EINVAL;
}

/* ---- group headers ----------------------------------------------------------------------------*/

void journal_group_encode(const struct journal_group_header *header,
                          uint8_t to[JOURNAL_GROUP_HEADER])
{
    store_be32(to, GROUP_MAGIC);
    store_be32(to + 4, header->crc);
    memcpy(to + 8, header->salt.bytes, sizeof header->salt.bytes);
    store_be64(to + 24, header->lsn);
    store_be32(to + 32, header->pending << JOURNAL_LEN_BITS | header->len);
    store_be32(to + 36, header->hash);
}

bool journal_group_decode(const uint8_t from[JOURNAL_GROUP_HEADER],
                          struct journal_group_header *ret_header)
{
    if (load_be32(from) != GROUP_MAGIC) {
        return false;
    }
    ret_header->crc = load_be32(from + 4);
    memcpy(ret_header->salt.bytes, from + 8, sizeof ret_header->salt.bytes);
    ret_header->lsn = load_be64(from + 24);
    ret_header->pending = load_be32(from + 32) >> JOURNAL_LEN_BITS;
    ret_header->len = load_be32(from + 32) & ((UINT32_C(1) << JOURNAL_LEN_BITS) - 1);
    ret_header->hash = load_be32(from + 36);
    return true;
}

uint32_t journal_group_crc(const uint8_t *group, size_t len)
{
    return crc32c(0, group + JOURNAL_CRC_FROM, len - JOURNAL_CRC_FROM);
}

uint64_t journal_hash(uint64_t hash, size_t at, const uint8_t *from, size_t len)
{
    while (len > 0) {
        size_t step = min_u64(len, JOURNAL_BLOCK - at % JOURNAL_BLOCK);
        hash = hash * HASH_FACTOR + hash_wide(from, step);
        at += step;
        from += step;
        len -= step;
    }
    return hash;
}

uint32_t journal_hash_end(uint64_t hash)
{
    return HASHED | (uint32_t)(hash >> 32);
}

bool journal_group_hashed(const uint8_t *group, size_t len)
{
    uint32_t said = load_be32(group + 36);
    return (said & HASHED) == 0 ||
           said ==
               journal_hash_end(journal_hash(0, JOURNAL_GROUP_HEADER, group + JOURNAL_GROUP_HEADER,
                                             len - JOURNAL_GROUP_HEADER));
}

/* ---- records ----------------------------------------------------------------------------------*/

size_t journal_record_header(enum journal_kind kind)
{
    return kind == JOURNAL_PART     ? JOURNAL_PART_HEADER
           : kind == JOURNAL_DIRECT ? JOURNAL_DIRECT_HEADER
           : kind == JOURNAL_PAD    ? PAD_HEADER
                                    : JOURNAL_RECORD_HEADER;
}

size_t journal_record_size(enum journal_kind kind, size_t len)
{
    return round_up(journal_record_header(kind) + len, JOURNAL_ALIGN);
}

static void encode_run(const struct journal_run *run, uint8_t *to)
{
    store_be64(to, (uint64_t)run->segment);
    store_be64(to + 8, (uint64_t)run->last);
    store_be64(to + 16, run->position);
    store_be32(to + 24, run->len);
    store_be32(to + 28, run->inside);
    store_be32(to + 32, run->crc);
}

static struct journal_run decode_run(const uint8_t *from)
{
    return (struct journal_run){
        .segment = (int64_t)load_be64(from),
        .last = (int64_t)load_be64(from + 8),
        .position = load_be64(from + 16),
        .len = load_be32(from + 24),
        .inside = load_be32(from + 28),
        .crc = load_be32(from + 32),
    };
}

uint32_t journal_run_crc(struct bytes batches)
{
    enum { UNCOVERED = 21 }; /* offset, length, leader epoch, magic, and the CRC */
    uint32_t crc = 0;
    while (batches.len > 0) {
        int64_t len = batch_peek_length(batches);
        check(len >= UNCOVERED && (uint64_t)len <= batches.len);
        crc = crc32c(crc, batches.data, UNCOVERED);
        batches = bytes_part(batches, (size_t)len, batches.len - (size_t)len);
    }
    return crc;
}

void journal_record_encode(const struct journal_record *record, uint8_t *to)
{
    size_t header = journal_record_header(record->kind);
    check(record->payload.len <= UINT32_MAX - header);
    store_be32(to, (uint32_t)(header + record->payload.len));
    to[4] = (uint8_t)record->kind;
    to[5] = record->begins_segment ? BEGINS_SEGMENT : 0;
    store_be16(to + 6, 0);
    store_be32(to + 8, (uint32_t)record->partition);
    store_be32(to + 12, (uint32_t)record->epoch);
    memcpy(to + 16, record->topic_id.bytes, sizeof record->topic_id.bytes);
    store_be64(to + 32, (uint64_t)record->offset);
    if (record->kind == JOURNAL_PART) {
        store_be64(to + 40, record->total);
        store_be64(to + 48, record->at);
    } else if (record->kind == JOURNAL_DIRECT) {
        encode_run(&record->run, to + JOURNAL_RECORD_HEADER);
    }
}

void journal_pad_encode(uint8_t *to, size_t len)
{
    check(len >= PAD_HEADER && len % JOURNAL_ALIGN == 0);
    memset(to, 0, len);
    store_be32(to, (uint32_t)len);
    to[4] = JOURNAL_PAD;
}

int journal_record_next(struct bytes *rest, struct journal_record *ret_record)
{
    const uint8_t *from = rest->data;
    if (rest->len == 0) {
        return 0;
    }
    if (rest->len < PAD_HEADER) {
        return -EINVAL;
    }
    uint64_t len = load_be32(from);
    uint8_t kind = from[4];
    if (kind < JOURNAL_CREATE || kind > JOURNAL_PRODUCERS) {
        return -EINVAL;
    }
    size_t header = journal_record_header(kind);
    if (len < header || round_up(len, JOURNAL_ALIGN) > rest->len) {
        return -EINVAL;
    }
    *ret_record = (struct journal_record){ .kind = kind };
    ret_record->payload = bytes_of(from + header, len - header);
    if (kind != JOURNAL_PAD) {
        ret_record->begins_segment = (from[5] & BEGINS_SEGMENT) != 0;
        ret_record->partition = (int32_t)load_be32(from + 8);
        ret_record->epoch = (int32_t)load_be32(from + 12);
        memcpy(ret_record->topic_id.bytes, from + 16, sizeof ret_record->topic_id.bytes);
        ret_record->offset = (int64_t)load_be64(from + 32);
    }
    if (kind == JOURNAL_PART) {
        ret_record->total = load_be64(from + 40);
        ret_record->at = load_be64(from + 48);
    } else if (kind == JOURNAL_DIRECT) {
        ret_record->run = decode_run(from + JOURNAL_RECORD_HEADER);
    }
    len = round_up(len, JOURNAL_ALIGN);
    *rest = bytes_part(*rest, len, rest->len - len);
    return 1;
}
