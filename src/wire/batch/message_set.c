/* Converts messages of formats 0 and 1 to record batches.
 *
 * What can go wrong: a length or CRC is wrong, in the message or in an inner one. The message then
 * counts as damaged as a whole. */
#include <chronik/wire/message_set.h>

#include "wire/compress/compress_codecs.h"

#include <errno.h>
#include <zlib.h>

enum {
    MESSAGE_PREFIX = 12, /* offset and size */
    MESSAGE_MAGIC_AT = 16,
};

struct message {
    struct bytes raw;
    int64_t offset, timestamp; /* -1: none */
    uint8_t magic, attributes;
    struct bytes key, value;
};

bool message_is_old(struct bytes in)
{
    int32_t size = (int32_t)load_be32(in.data + 8);
    return in.data[MESSAGE_MAGIC_AT] < 2 && size >= 14;
}

/* Takes an int32 length and that many bytes. */
static bool message_take_bytes(struct bytes *rest, struct bytes *ret)
{
    if (rest->len < 4) {
        return false;
    }
    int32_t len = (int32_t)load_be32(rest->data);
    *rest = bytes_part(*rest, 4, rest->len - 4);
    if (len < -1 || (len > 0 && (size_t)len > rest->len)) {
        return false;
    }
    *ret = len < 0 ? bytes_of(NULL, 0) : bytes_part(*rest, 0, (size_t)len);
    *rest = bytes_part(*rest, ret->len, rest->len - ret->len);
    return true;
}

/* Parses the message at the start of `in`. */
static bool message_parse(struct bytes in, struct message *ret)
{
    if (in.len <= MESSAGE_MAGIC_AT + 1 || !message_is_old(in) ||
        load_be32(in.data + 8) > in.len - MESSAGE_PREFIX) {
        return false;
    }
    struct message m = { .raw = bytes_part(in, 0, MESSAGE_PREFIX + load_be32(in.data + 8)),
                         .offset = (int64_t)load_be64(in.data),
                         .timestamp = -1,
                         .magic = in.data[MESSAGE_MAGIC_AT],
                         .attributes = in.data[MESSAGE_MAGIC_AT + 1] };
    struct bytes checked = bytes_part(m.raw, MESSAGE_MAGIC_AT, m.raw.len - MESSAGE_MAGIC_AT);
    struct bytes rest = bytes_part(checked, 2, checked.len - 2);
    if (crc32_z(0, checked.data, checked.len) != load_be32(in.data + MESSAGE_PREFIX)) {
        return false;
    }
    if (m.magic == 1 && rest.len >= 8) {
        m.timestamp = (int64_t)load_be64(rest.data);
        rest = bytes_part(rest, 8, rest.len - 8);
    }
    if (!message_take_bytes(&rest, &m.key) || !message_take_bytes(&rest, &m.value) ||
        rest.len > 0) {
        return false;
    }
    *ret = m;
    return true;
}

/* ---- batches ----------------------------------------------------------------------------------*/

/* Gathers records with consecutive offsets into batches. */
struct regrouping {
    struct batch_builder builder;
    struct buf *out;
};

static void regroup_flush(struct regrouping *r)
{
    struct batch_builder *b = &r->builder;
    if (b->count > 0) {
        struct bytes batch = batch_builder_finish(b);
        buf_put(r->out, batch.data, batch.len);
    }
}

/* `outer` is the top-level message in the log, which may be `m` itself. */
static void regroup_add(struct regrouping *r, const struct message *outer, const struct message *m,
                        int64_t offset, int32_t leader_epoch)
{
    struct batch_builder *b = &r->builder;
    bool appended = outer->magic == 1 && (outer->attributes & BATCH_LOG_APPEND_TIME) != 0;
    if (b->count == 0 || offset != b->base_offset + b->count) {
        regroup_flush(r);
        batch_builder_reset(b);
        b->codec = (enum codec)(outer->attributes & 7);
        b->attributes = appended ? BATCH_LOG_APPEND_TIME : 0;
        b->base_offset = offset;
        b->leader_epoch = leader_epoch;
    }
    batch_builder_add(b, appended ? outer->timestamp : m->timestamp, m->key, m->value,
                      bytes_of(NULL, 0), 0);
}

/* Returns true if `rest` holds less than a message. Java's reader ignores such a tail. */
static bool is_partial_message(struct bytes rest)
{
    return rest.len < MESSAGE_PREFIX || load_be32(rest.data + 8) > rest.len - MESSAGE_PREFIX;
}

/* Converts the inner messages of a wrapper. They must be uncompressed, with rising offsets. */
static int regroup_inner(struct regrouping *r, const struct message *outer, struct bytes set,
                         int32_t leader_epoch)
{
    struct message m = { .offset = -1 };
    int64_t last = -1;
    size_t len = 0;
    for (struct bytes rest = set; message_parse(rest, &m); last = m.offset) {
        if (m.offset <= last || (m.attributes & 7) != 0) {
            return -EBADMSG;
        }
        len += m.raw.len;
        rest = bytes_part(set, len, set.len - len);
    }
    int64_t shift = outer->magic == 1 ? outer->offset - last : 0;
    if (len == 0 || shift < 0 || !is_partial_message(bytes_part(set, len, set.len - len))) {
        return -EBADMSG;
    }
    for (struct bytes rest = bytes_part(set, 0, len); rest.len > 0;) {
        check(message_parse(rest, &m));
        regroup_add(r, outer, &m, m.offset + shift, leader_epoch);
        rest = bytes_part(rest, m.raw.len, rest.len - m.raw.len);
    }
    return 0;
}

int message_to_batches(struct bytes in, int32_t leader_epoch, size_t max_inflated,
                       struct codec_scratch *scratch, struct buf *out)
{
    struct regrouping r = { .out = out };
    struct message m;
    struct buf frame = { 0 };
    int error = 0;
    if (!message_parse(in, &m) || m.offset < 0 || (m.attributes & 7) > CODEC_LZ4) {
        return -EBADMSG;
    }
    batch_builder_init(&r.builder);
    if ((m.attributes & 7) == CODEC_NONE) {
        regroup_add(&r, &m, &m, m.offset, leader_epoch);
    } else {
        enum codec codec = (enum codec)(m.attributes & 7);
        struct bytes set = m.value;
        if (codec == CODEC_LZ4 && m.magic == 0) {
            buf_put(&frame, set.data, set.len);
            lz4_fix_header_checksum(&frame);
            set = buf_bytes(&frame);
        }
        error = codec_decompress(codec, set, max_inflated, scratch, &set) == 0
                    ? regroup_inner(&r, &m, set, leader_epoch)
                    : -EBADMSG;
    }
    if (error == 0) {
        regroup_flush(&r);
    }
    batch_builder_release(&r.builder);
    buf_release(&frame);
    return error;
}
