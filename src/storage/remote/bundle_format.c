/* The keys and directories of bundles. A directory, big-endian:
 *
 *      0 magic       uint32  "CKrb"
 *      4 version     uint32  1
 *      8 crc         uint32  CRC-32C of everything behind it
 *     12 mark        uint32  as in the bundle's name
 *     16 parts, each: topic id 16 bytes, partition int32, leader epoch int32, version of the range
 *        int64, its start int64, base int64, end int64, position uint32, index length uint32, its
 *        CRC-32C uint32, bytes of batches uint32, largest timestamp int64, created_ms int64 */
#include <chronik/base/hex.h>
#include <chronik/storage/bundle_format.h>

#include <chronik/base/crc32c.h>
#include <errno.h>
#include <inttypes.h>

enum {
    BUNDLE_MAGIC = 0x434b7262,
    BUNDLE_VERSION = 1,
    BUNDLE_CRC_FROM = 12,
    BUNDLE_DIRECTORY_MAX = 16 << 20, /* bytes, of any version */
};

/* ---- names ------------------------------------------------------------------------------------*/

char *bundle_prefix(const char *cluster_id)
{
    char *of_topic = remote_prefix(cluster_id, &UUID_ZERO, -1);
    char *prefix = mem_sprintf("%.*s/bundles/", (int)strcspn(of_topic, "/"), of_topic);
    free(of_topic);
    return prefix;
}

char *bundle_key(const char *prefix, const struct bundle_name *name)
{
    return mem_sprintf("%s%08" PRIx32 "-%016" PRIx64 "-%016" PRIx64 "-%08" PRIx32 "-%08" PRIx32
                       "-%08" PRIx32,
                       prefix, (uint32_t)name->node, name->index, name->number, name->parts_len,
                       name->directory_len, name->mark);
}

bool bundle_name_parse(struct text text, struct bundle_name *ret_name)
{
    static const size_t DIGITS[] = { 8, 16, 16, 8, 8, 8 };
    struct text rest = text_cut(&text, '.');
    uint64_t n[countof(DIGITS)] = { 0 };
    for (size_t i = 0; i < countof(DIGITS); i++) {
        struct text field = text_cut(&rest, '-');
        if (field.len != DIGITS[i] || !hex_to_u64(field, &n[i])) {
            return false;
        }
    }
    *ret_name = (struct bundle_name){ .node = (int32_t)(uint32_t)n[0],
                                      .index = n[1],
                                      .number = n[2],
                                      .parts_len = (uint32_t)n[3],
                                      .directory_len = (uint32_t)n[4],
                                      .mark = (uint32_t)n[5] };
    return rest.data == NULL && n[3] <= GIB(1) && n[4] > 0 && n[4] <= BUNDLE_DIRECTORY_MAX;
}

int bundle_name_compare(const struct bundle_name *a, const struct bundle_name *b)
{
    const uint64_t x[] = { (uint32_t)a->node, a->index, a->number, a->mark };
    const uint64_t y[] = { (uint32_t)b->node, b->index, b->number, b->mark };
    for (size_t i = 0; i < countof(x); i++) {
        if (x[i] != y[i]) {
            return x[i] < y[i] ? -1 : 1;
        }
    }
    return 0;
}

/* ---- building ---------------------------------------------------------------------------------*/

void bundle_builder_add(struct bundle_builder *builder, const struct bundle_part *part,
                        struct bytes object)
{
    const struct remote_segment *segment = &part->segment;
    struct buf *out = &builder->entries;
    buf_put(out, part->topic_id.bytes, sizeof part->topic_id.bytes);
    buf_put_be32(out, (uint32_t)part->partition);
    buf_put_be32(out, (uint32_t)segment->name.epoch);
    buf_put_be64(out, (uint64_t)part->version);
    buf_put_be64(out, (uint64_t)part->start);
    buf_put_be64(out, (uint64_t)segment->name.base);
    buf_put_be64(out, (uint64_t)segment->name.end);
    buf_put_be32(out, (uint32_t)builder->parts.len);
    buf_put_be32(out, segment->index_len);
    buf_put_be32(out, segment->index_crc);
    buf_put_be32(out, segment->bytes);
    buf_put_be64(out, (uint64_t)segment->max_timestamp);
    buf_put_be64(out, (uint64_t)segment->created_ms);
    buf_put(&builder->parts, object.data, object.len);
    builder->n_parts++;
}

struct slice bundle_builder_finish(struct bundle_builder *builder, struct bundle_name *name)
{
    struct buf *out = &builder->parts;
    name->parts_len = (uint32_t)out->len;
    name->directory_len = (uint32_t)(BUNDLE_HEADER + builder->entries.len);
    buf_put_be32(out, BUNDLE_MAGIC);
    buf_put_be32(out, BUNDLE_VERSION);
    buf_put_be32(out, 0);
    buf_put_be32(out, name->mark);
    buf_put(out, builder->entries.data, builder->entries.len);
    uint8_t *at = out->data + name->parts_len;
    store_be32(at + 8, crc32c(0, at + BUNDLE_CRC_FROM, name->directory_len - BUNDLE_CRC_FROM));
    struct slice slice = { blob_adopt(out->data, out->len), buf_bytes(out) };
    *out = (struct buf){ 0 };
    bundle_builder_release(builder);
    return slice;
}

void bundle_builder_release(struct bundle_builder *builder)
{
    buf_release(&builder->parts);
    buf_release(&builder->entries);
    builder->n_parts = 0;
}

/* ---- reading ----------------------------------------------------------------------------------*/

struct bundle_part bundle_directory_part(const struct bundle_directory *directory, uint32_t i)
{
    const uint8_t *at = directory->entries.data + (size_t)i * BUNDLE_ENTRY;
    struct bundle_part part = {
        .partition = (int32_t)load_be32(at + 16),
        .version = (int64_t)load_be64(at + 24),
        .start = (int64_t)load_be64(at + 32),
        .at = load_be32(at + 56),
        .segment = { .name = { .base = (int64_t)load_be64(at + 40),
                               .end = (int64_t)load_be64(at + 48),
                               .epoch = (int32_t)load_be32(at + 20) },
                     .index_len = load_be32(at + 60),
                     .index_crc = load_be32(at + 64),
                     .bytes = load_be32(at + 68),
                     .max_timestamp = (int64_t)load_be64(at + 72),
                     .created_ms = (int64_t)load_be64(at + 80) },
    };
    memcpy(part.topic_id.bytes, at, sizeof part.topic_id.bytes);
    return part;
}

int bundle_directory_parse(struct bytes bytes, const struct bundle_name *name,
                           struct bundle_directory *ret_directory)
{
    const uint8_t *at = bytes.data;
    if (bytes.len != name->directory_len || bytes.len < BUNDLE_HEADER ||
        load_be32(at) != BUNDLE_MAGIC ||
        load_be32(at + 8) != crc32c(0, at + BUNDLE_CRC_FROM, bytes.len - BUNDLE_CRC_FROM)) {
        return -EBADMSG;
    }
    if (load_be32(at + 4) != BUNDLE_VERSION) {
        return -ENOTSUP;
    }
    size_t len = bytes.len - BUNDLE_HEADER;
    struct bundle_directory directory = { bytes_part(bytes, BUNDLE_HEADER, len),
                                          (uint32_t)(len / BUNDLE_ENTRY) };
    if (load_be32(at + 12) != name->mark || len % BUNDLE_ENTRY != 0 ||
        directory.n_parts > BUNDLE_PARTS_MAX) {
        return -EBADMSG;
    }
    uint64_t used = 0;
    for (uint32_t i = 0; i < directory.n_parts; i++) {
        struct bundle_part part = bundle_directory_part(&directory, i);
        const struct remote_segment *s = &part.segment;
        if (part.at != used || part.partition < 0 || s->name.epoch < 0 || part.start < 0 ||
            s->name.base < part.start || s->name.end <= s->name.base || s->created_ms < 0) {
            return -EBADMSG;
        }
        used += (uint64_t)s->index_len + s->bytes;
    }
    *ret_directory = directory;
    return used == name->parts_len ? 0 : -EBADMSG;
}

int bundle_part_open(struct bytes bundle, const struct bundle_part *part,
                     struct remote_index *ret_index, struct bytes *ret_batches)
{
    const struct remote_segment *s = &part->segment;
    if (remote_index_parse(bytes_part(bundle, part->at, s->index_len), s, ret_index) != 0) {
        return -EBADMSG;
    }
    *ret_batches = bytes_part(bundle, (size_t)part->at + s->index_len, s->bytes);
    return remote_index_verify(ret_index, 0, ret_index->n_rows, *ret_batches) ? 0 : -EBADMSG;
}
