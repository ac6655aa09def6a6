/* The journal's format (docs/develop/data-files.md): chunk headers, group headers, records.
 *
 * A chunk is a file: a header block, then groups, each beginning on a block of its own. A group is
 * what one write made durable: a header and records. All numbers are big-endian. */
#ifndef CHRONIK_SRC_STORAGE_JOURNAL_JOURNAL_FORMAT_H
#define CHRONIK_SRC_STORAGE_JOURNAL_JOURNAL_FORMAT_H

#include <chronik/base/bytes.h>
#include <chronik/base/uuid.h>
#include <chronik/io/file.h>

enum {
    JOURNAL_VERSION = 4,           /* the newest; 1 had no JOURNAL_REPLACE */
    JOURNAL_VERSION_SERIAL = 3,    /* up to version 3, one group is in flight at a time */
    JOURNAL_VERSION_NO_DIRECT = 2, /* version 2 has no JOURNAL_DIRECT */
    JOURNAL_BLOCK = FILE_BLOCK,    /* groups begin at multiples of it */
    JOURNAL_GROUP_HEADER = 40,     /* bytes */
    JOURNAL_RECORD_HEADER = 40,
    JOURNAL_PART_HEADER = 56,
    JOURNAL_DIRECT_HEADER = 76,
    JOURNAL_ALIGN = 8,     /* records begin at multiples of it */
    JOURNAL_LEN_BITS = 28, /* of a group's length */
};

/* Every group of a chunk must carry the chunk's salt. It is renewed whenever the chunk is begun, so
 * that neither old contents of the file nor bytes sent by a client can pass for a group. */
struct journal_salt {
    uint8_t bytes[16];
};

struct journal_chunk_header {
    struct uuid directory_id;
    uint64_t number;    /* of the chunk: rises with each one that is begun */
    uint64_t first_lsn; /* of its first group */
    struct journal_salt salt;
    uint64_t version; /* limits the kinds of records in its groups */
};

/* Fills a block. The header is there twice, so that one damaged sector does no harm. */
void journal_chunk_encode(const struct journal_chunk_header *header, uint8_t block[JOURNAL_BLOCK]);

/* 0; -EINVAL: it is not a chunk that was begun (a free one, or a damaged header); -ENOTSUP: of a
 * newer version. */
int journal_chunk_decode(const uint8_t block[JOURNAL_BLOCK],
                         struct journal_chunk_header *ret_header);

struct journal_group_header {
    struct journal_salt salt;
    uint64_t lsn;
    uint32_t len; /* bytes of records after the header */
    /* the groups just before this one that were not known to be durable when its write began; all
     * earlier ones were */
    uint32_t pending;
    uint32_t hash; /* journal_hash_end() of the records; without the highest bit, their number */
    uint32_t crc;  /* CRC-32C of the header after this field, and of the records */
};

void journal_group_encode(const struct journal_group_header *header,
                          uint8_t to[JOURNAL_GROUP_HEADER]);

/* Returns false if the magic number is missing. */
bool journal_group_decode(const uint8_t from[JOURNAL_GROUP_HEADER],
                          struct journal_group_header *ret_header);

/* The CRC of a group that begins with an encoded header. `len` bytes of it, at least a header. */
uint32_t journal_group_crc(const uint8_t *group, size_t len);

/* Hashes a group's records piece by piece, beginning with 0. `at` counts from the group's start,
 * and all pieces but the last end on a block boundary. The hash is independent of the CRC: a torn
 * write can match the CRC but for one bit, and within a batch it then matches the batch's CRC
 * too. */
uint64_t journal_hash(uint64_t hash, size_t at, const uint8_t *from, size_t len);
uint32_t journal_hash_end(uint64_t hash);

/* Returns true if the group's records match its hash, or if an older release wrote it without
 * one. */
bool journal_group_hashed(const uint8_t *group, size_t len);

/* The CRC covers the header from here on; before it lie the magic and the CRC itself. */
enum { JOURNAL_CRC_FROM = 8 };

enum journal_kind {
    JOURNAL_CREATE = 1, /* a log was created; payload: the topic's name */
    JOURNAL_APPEND,     /* payload: whole batches; offset: the first one's */
    /* a piece of a batch that is too long for a group; the batch exists once its last piece does */
    JOURNAL_PART,
    /* `epoch` begins at `offset`. With JOURNAL_NO_EPOCH, `offset` is the high watermark; the first
     * release ignores that */
    JOURNAL_EPOCH,
    JOURNAL_TRUNCATE, /* everything at and above `offset` is dropped */
    /* everything below `offset` is dropped; above the end: all. From level 8 on it may have a
     * payload: the length (uint32) of the producers at that offset, which precede it */
    JOURNAL_LOG_START,
    /* the log is deleted; with offset JOURNAL_KEEP_DIR its directory is renamed and kept */
    JOURNAL_DELETE,
    JOURNAL_PAD, /* nothing; fills a slab up to a block */
    /* a compacted segment replaces all segments from its base up to `offset`; payload: the segment,
     * as in a checkpoint */
    JOURNAL_REPLACE,
    /* like JOURNAL_APPEND, but the batches are in their segment already; payload: their last bytes,
     * which are not */
    JOURNAL_DIRECT,
    /* from level 8 on; payload: the bytes from `offset` on of the producers (producers_pack()) of
     * the JOURNAL_LOG_START that follows */
    JOURNAL_PRODUCERS,
};

enum { JOURNAL_NO_EPOCH = -1, JOURNAL_KEEP_DIR = -1 };

/* Where the batches of a JOURNAL_DIRECT record lie. */
struct journal_run {
    int64_t segment;   /* its base */
    int64_t last;      /* the last offset */
    uint64_t position; /* of the first batch in the segment */
    uint32_t len;      /* bytes of all batches */
    uint32_t inside;   /* of these, the bytes in the segment's file */
    uint32_t crc;      /* journal_run_crc() */
};

struct journal_record {
    enum journal_kind kind;
    bool begins_segment; /* JOURNAL_APPEND, JOURNAL_PART */
    int32_t partition;
    struct uuid topic_id;
    int32_t epoch;
    int64_t offset;
    uint64_t total, at; /* JOURNAL_PART: length of the batch, and position of this piece in it */
    struct journal_run run; /* JOURNAL_DIRECT */
    struct bytes payload;
};

/* Bytes in front of the payload. */
size_t journal_record_header(enum journal_kind kind);

/* Returns the size of a record with `len` bytes of payload, including padding. */
size_t journal_record_size(enum journal_kind kind, size_t len);

/* Writes the record's header, for a payload of `record->payload.len` bytes. */
void journal_record_encode(const struct journal_record *record, uint8_t *to);

/* Writes a padding record of `len` bytes, a multiple of JOURNAL_ALIGN. */
void journal_pad_encode(uint8_t *to, size_t len);

/* Returns the CRC-32C of the first 21 bytes of each batch, which its own CRC does not cover. The
 * batches must be whole. */
uint32_t journal_run_crc(struct bytes batches);

/* Consumes the record at the start of `*rest`: 1; 0 at the end; -EINVAL if it is invalid. */
int journal_record_next(struct bytes *rest, struct journal_record *ret_record);

#endif
