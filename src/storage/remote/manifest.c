/* A manifest, big-endian:
 *
 *      0 magic       uint32  "CKrm"
 *      4 version     uint32  1
 *      8 crc         uint32  CRC-32C of everything behind it
 *     12 its own name: number int64, epoch int32, mark int32
 *     28 topic id    16 bytes
 *     44 partition   int32
 *     48 start       int64   the log start offset
 *     56 last epoch  int32
 *     60 segments    uint32
 *     64 segments, each: base int64, end int64, epoch int32, mark int32, index length uint32,
 *        its CRC-32C uint32, bytes of batches uint32, largest timestamp int64, created_ms int64
 *        the producers, up to the end of the object */
#include <chronik/storage/remote_format.h>

#include <chronik/base/crc32c.h>
#include <chronik/storage/producers.h>
#include <errno.h>

enum {
    MANIFEST_MAGIC = 0x434b726d,
    MANIFEST_VERSION = 1,
    MANIFEST_CRC_FROM = 12,
    MANIFEST_HEADER = 64,
    MANIFEST_ENTRY = 52,
    MANIFEST_OBJECT_MAX = 1 << 30, /* bytes of a segment's index, and of its batches */
};

size_t manifest_bytes_max(size_t n_segments)
{
    return MANIFEST_HEADER + min_u64(n_segments, MANIFEST_SEGMENTS_MAX) * MANIFEST_ENTRY +
           MANIFEST_PRODUCERS_MAX * PRODUCER_PACKED_MAX;
}

void manifest_free(struct manifest *manifest)
{
    if (manifest != NULL) {
        buf_release(&manifest->producers);
        free(manifest->segments);
        free(manifest);
    }
}

void manifest_encode(const struct manifest *manifest, struct buf *out)
{
    size_t begin = out->len;
    buf_put_be32(out, MANIFEST_MAGIC);
    buf_put_be32(out, MANIFEST_VERSION);
    buf_put_be32(out, 0);
    buf_put_be64(out, (uint64_t)manifest->name.base);
    buf_put_be32(out, (uint32_t)manifest->name.epoch);
    buf_put_be32(out, (uint32_t)manifest->name.mark);
    buf_put(out, manifest->topic_id.bytes, sizeof manifest->topic_id.bytes);
    buf_put_be32(out, (uint32_t)manifest->partition);
    buf_put_be64(out, (uint64_t)manifest->start);
    buf_put_be32(out, (uint32_t)manifest->last_epoch);
    buf_put_be32(out, (uint32_t)manifest->n_segments);
    uint8_t *at = buf_reserve(out, manifest->n_segments * MANIFEST_ENTRY);
    for (size_t i = 0; i < manifest->n_segments; i++, at += MANIFEST_ENTRY) {
        const struct remote_segment *s = &manifest->segments[i];
        store_be64(at, (uint64_t)s->name.base);
        store_be64(at + 8, (uint64_t)s->name.end);
        store_be32(at + 16, (uint32_t)s->name.epoch);
        store_be32(at + 20, (uint32_t)s->name.mark);
        store_be32(at + 24, s->index_len);
        store_be32(at + 28, s->index_crc);
        store_be32(at + 32, s->bytes);
        store_be64(at + 36, (uint64_t)s->max_timestamp);
        store_be64(at + 44, (uint64_t)s->created_ms);
    }
    out->len += manifest->n_segments * MANIFEST_ENTRY;
    buf_put(out, manifest->producers.data, manifest->producers.len);
    store_be32(out->data + begin + 8, crc32c(0, out->data + begin + MANIFEST_CRC_FROM,
                                             out->len - begin - MANIFEST_CRC_FROM));
}

static bool manifest_decode_segments(struct manifest *manifest, const uint8_t *at)
{
    int64_t end = 0;
    for (size_t i = 0; i < manifest->n_segments; i++, at += MANIFEST_ENTRY) {
        struct remote_segment *s = &manifest->segments[i];
        *s = (struct remote_segment){
            .name = { .base = (int64_t)load_be64(at),
                      .end = (int64_t)load_be64(at + 8),
                      .epoch = (int32_t)load_be32(at + 16),
                      .mark = (int32_t)load_be32(at + 20) },
            .index_len = load_be32(at + 24),
            .index_crc = load_be32(at + 28),
            .bytes = load_be32(at + 32),
            .max_timestamp = (int64_t)load_be64(at + 36),
            .created_ms = (int64_t)load_be64(at + 44),
        };
        if (s->name.base < end || s->name.end <= s->name.base || s->index_len == 0 ||
            s->index_len > MANIFEST_OBJECT_MAX || s->bytes > MANIFEST_OBJECT_MAX ||
            s->created_ms < 0) {
            return false;
        }
        end = s->name.end;
    }
    return manifest->start >= 0 && manifest->start < end;
}

int manifest_decode(struct bytes bytes, struct manifest **ret_manifest)
{
    const uint8_t *at = bytes.data;
    if (bytes.len < MANIFEST_CRC_FROM || load_be32(at) != MANIFEST_MAGIC ||
        load_be32(at + 8) != crc32c(0, at + MANIFEST_CRC_FROM, bytes.len - MANIFEST_CRC_FROM)) {
        return -EBADMSG;
    }
    if (load_be32(at + 4) != MANIFEST_VERSION) {
        return -ENOTSUP;
    }
    if (bytes.len < MANIFEST_HEADER ||
        load_be32(at + 60) > (bytes.len - MANIFEST_HEADER) / MANIFEST_ENTRY) {
        return -EBADMSG;
    }
    struct manifest *manifest = mem_zalloc(sizeof *manifest);
    manifest->name = (struct remote_name){ .is_manifest = true,
                                           .base = (int64_t)load_be64(at + 12),
                                           .epoch = (int32_t)load_be32(at + 20),
                                           .mark = (int32_t)load_be32(at + 24) };
    memcpy(manifest->topic_id.bytes, at + 28, sizeof manifest->topic_id.bytes);
    manifest->partition = (int32_t)load_be32(at + 44);
    manifest->start = (int64_t)load_be64(at + 48);
    manifest->last_epoch = (int32_t)load_be32(at + 56);
    manifest->n_segments = load_be32(at + 60);
    manifest->segments = mem_zalloc_array(manifest->n_segments, sizeof *manifest->segments);
    if (!manifest_decode_segments(manifest, at + MANIFEST_HEADER)) {
        manifest_free(manifest);
        return -EBADMSG;
    }
    size_t used = MANIFEST_HEADER + manifest->n_segments * MANIFEST_ENTRY;
    buf_put(&manifest->producers, at + used, bytes.len - used);
    *ret_manifest = manifest;
    return 0;
}

size_t manifest_find(const struct manifest *manifest, int64_t offset)
{
    size_t low = 0, high = manifest->n_segments;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (manifest->segments[middle].name.end <= offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}
