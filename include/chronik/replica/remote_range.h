/* A partition's remote range in the metadata, and the manifest that it names. Does no I/O. */
#ifndef CHRONIK_REPLICA_REMOTE_RANGE_H
#define CHRONIK_REPLICA_REMOTE_RANGE_H

#include <chronik/meta/image.h>
#include <chronik/storage/remote_format.h>

static inline struct remote_name remote_manifest_name(const struct image_remote *range)
{
    return (struct remote_name){ .is_manifest = true,
                                 .base = range->manifest,
                                 .epoch = range->manifest_epoch,
                                 .mark = range->manifest_mark };
}

/* Returns the range that names the manifest, without a version. */
struct image_remote manifest_range(const struct manifest *manifest);

/* Like manifest_decode(). A manifest of another partition or with another name is -EBADMSG. */
int manifest_decode_as(struct bytes bytes, const struct uuid *topic_id, int32_t partition,
                       const struct remote_name *name, struct manifest **ret_manifest);

#endif
