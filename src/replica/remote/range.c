/* Remote ranges and their manifests, for replicas and restores. */
#include <chronik/replica/remote_range.h>

#include <errno.h>

struct image_remote manifest_range(const struct manifest *manifest)
{
    struct image_remote range = {
        .start = manifest->start,
        .end = manifest_end(manifest),
        .manifest = manifest->name.base,
        .manifest_epoch = manifest->name.epoch,
        .manifest_mark = manifest->name.mark,
        .last_epoch = manifest->last_epoch,
        .n_segments = (int32_t)(manifest->n_segments - manifest->n_in_leaves),
        .oldest_ms = manifest->n_leaves > 0 ? manifest->leaves[0].oldest_ms
                                            : remote_segment_time(&manifest->segments[0]),
    };
    for (size_t i = 0; i < manifest->n_leaves; i++) {
        range.n_segments += (int32_t)manifest->leaves[i].n_segments;
        range.bytes += (int64_t)manifest->leaves[i].bytes;
    }
    for (size_t i = manifest->n_in_leaves; i < manifest->n_segments; i++) {
        range.bytes += manifest->segments[i].bytes;
    }
    return range;
}

int manifest_decode_as(struct bytes bytes, const struct uuid *topic_id, int32_t partition,
                       const struct remote_name *name, struct manifest **ret_manifest)
{
    struct manifest *manifest;
    int error = manifest_decode(bytes, &manifest);
    if (error != 0) {
        return error;
    }
    if (!remote_name_equal(&manifest->name, name) || !uuid_equal(&manifest->topic_id, topic_id) ||
        manifest->partition != partition) {
        manifest_free(manifest);
        return -EBADMSG;
    }
    *ret_manifest = manifest;
    return 0;
}
