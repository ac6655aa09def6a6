/* The objects of tiered storage. The input is tried as a key, a manifest, the index of a remote
 * segment and a bundle; its magic, version and checksum are put right first.
 *
 * Nothing crashes; what is accepted is encoded to the same bytes; and each offset of an index is in
 * the row that the search finds. */
#include <chronik/base/crc32c.h>
#include <chronik/storage/bundle_format.h>
#include <chronik/storage/producers.h>
#include <chronik/storage/remote_format.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void fuzz_manifest(uint8_t *data, size_t size)
{
    struct manifest *manifest, *second;
    struct producers table;
    struct buf again = { 0 };
    memcpy(data, "CKrm\0\0\0\1", 8);
    store_be32(data + 8, crc32c(0, data + 12, size - 12));
    if (manifest_decode(bytes_of(data, size), &manifest) != 0) {
        return;
    }
    check(manifest_find(manifest, manifest->start) < manifest->n_segments);
    manifest_encode(manifest, &again);
    check(again.len <= size && manifest_decode(buf_bytes(&again), &second) == 0);
    check(second->n_segments == manifest->n_segments &&
          manifest_end(second) == manifest_end(manifest));
    manifest_free(second);
    if (manifest->n_leaves > 0 &&
        manifest->leaves[0].n_segments < size) { /* the rest is its leaf */
        struct bytes leaf = buf_bytes(&manifest->producers);
        manifest->n_leaves = 1;
        manifest->leaves[0].len = (uint32_t)leaf.len;
        manifest->leaves[0].crc = crc32c(0, leaf.data, leaf.len);
        manifest_expand(manifest);
        check(manifest_decode_leaf(manifest, 0, leaf) != 0 || manifest->segments[0].index_len > 0);
    }
    producers_init(&table, 1);
    producers_unpack(&table, buf_bytes(&manifest->producers));
    producers_release(&table);
    buf_release(&again);
    manifest_free(manifest);
}

/* The entry of the manifest is made to match the last row. */
static void fuzz_index(uint8_t *data, size_t size)
{
    struct remote_index index;
    uint64_t last = 24 * (uint64_t)load_be32(data + 8);
    last = last + 24 <= size ? last : 0;
    memcpy(data, "CKrs\0\0\0\1", 8);
    const struct remote_segment segment = {
        .name = { .base = (int64_t)load_be64(data + 16), .end = (int64_t)load_be64(data + last) },
        .index_len = (uint32_t)size,
        .index_crc = crc32c(0, data, size),
        .bytes = load_be32(data + last + 8),
    };
    if (remote_index_parse(bytes_of(data, size), &segment, &index) != 0) {
        return;
    }
    for (uint32_t i = 0; i < index.n_rows; i++) {
        struct remote_row row = remote_index_row(&index, i);
        check(remote_index_find(&index, row.base) == i);
        check(remote_index_find(&index, row.end - 1) == i);
        check((uint64_t)row.at + row.len <= segment.bytes);
    }
    for (uint32_t i = 0; i < index.n_aborted; i++) {
        remote_index_aborted(&index, i);
    }
    remote_index_verify(&index, 0, index.n_rows, bytes_of(data, size));
}

/* The first byte is the number of parts. */
static void fuzz_bundle(const uint8_t *input, size_t size)
{
    size_t len = BUNDLE_HEADER + (size_t)input[0] * BUNDLE_ENTRY;
    if (len >= size) {
        return;
    }
    uint8_t *data = mem_dup(input, size), *at = data + size - len;
    struct bytes parts = bytes_of(data + 1, size - 1 - len), batches;
    struct bundle_name name = { .parts_len = (uint32_t)parts.len,
                                .directory_len = (uint32_t)len,
                                .mark = load_be32(at + 12) };
    struct bundle_directory directory;
    struct bundle_builder again = { 0 };
    struct remote_index index;
    memcpy(at, "CKrb\0\0\0\1", 8);
    store_be32(at + 8, crc32c(0, at + 12, len - 12));
    if (bundle_directory_parse(bytes_of(at, len), &name, &directory) == 0) {
        for (uint32_t i = 0; i < directory.n_parts; i++) {
            struct bundle_part part = bundle_directory_part(&directory, i);
            const struct remote_segment *s = &part.segment;
            bundle_builder_add(&again, &part, bytes_part(parts, part.at, s->index_len + s->bytes));
            part.segment.index_crc = crc32c(0, parts.data + part.at, s->index_len);
            bundle_part_open(parts, &part, &index, &batches);
        }
        struct slice object = bundle_builder_finish(&again, &name);
        check(bytes_equal(object.bytes, bytes_of(data + 1, size - 1)));
        blob_unref(object.blob);
    }
    free(data);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bundle_name bundle;
    if (bundle_name_parse(text_part((const char *)data, size), &bundle)) {
        char *key = bundle_key("", &bundle);
        check(strlen(key) <= size && memcmp(key, data, strlen(key)) == 0);
        free(key);
    }
    struct remote_name name;
    if (remote_name_parse(text_part((const char *)data, size), &name)) {
        char *key = remote_key("", &name);
        check(strlen(key) <= size && memcmp(key, data, strlen(key)) == 0);
        free(key);
    }
    if (size >= 24) {
        uint8_t *copy = mem_dup(data, size);
        fuzz_bundle(data, size);
        fuzz_index(copy, size);
        fuzz_manifest(copy, size);
        free(copy);
    }
    return 0;
}
