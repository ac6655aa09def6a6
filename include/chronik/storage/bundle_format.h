/* A bundle: the newest records of many partitions in one object, which only restores read. Does no
 * I/O.
 *
 *     CLUSTER/bundles/NODE-INDEX-NUMBER-PARTS-DIRECTORY-MARK
 *
 * It has parts, each an ordinary remote segment, and then a directory of them. */
#ifndef CHRONIK_STORAGE_BUNDLE_FORMAT_H
#define CHRONIK_STORAGE_BUNDLE_FORMAT_H

#include <chronik/storage/remote_format.h>

enum { BUNDLE_PARTS_MAX = 16384 };
enum { BUNDLE_HEADER = 16, BUNDLE_ENTRY = 88 }; /* bytes, in a directory */

/* The first three members order a node's bundles, also across its restarts. */
struct bundle_name {
    int32_t node;
    uint64_t index;                    /* of the writer's metadata */
    uint64_t number;                   /* counts from the start of the process */
    uint32_t parts_len, directory_len; /* bytes */
    uint32_t mark;                     /* random (rule T1) */
};

/* The caller frees these. */
char *bundle_prefix(const char *cluster_id);
char *bundle_key(const char *prefix, const struct bundle_name *name);

/* Parses the part of a key after the prefix. A suffix after a dot is ignored. */
bool bundle_name_parse(struct text text, struct bundle_name *ret_name);
int bundle_name_compare(const struct bundle_name *a, const struct bundle_name *b);

struct bundle_part {
    struct uuid topic_id;
    int32_t partition;
    int64_t version, start;        /* of the partition's remote range at the time */
    struct remote_segment segment; /* its name has the leader epoch, and no mark */
    uint32_t at;                   /* in the bundle */
};

/* Zeroed at first. */
struct bundle_builder {
    struct buf parts, entries;
    uint32_t n_parts;
};

/* Appends a part, whose `at` is ignored, with the object of its segment. */
void bundle_builder_add(struct bundle_builder *builder, const struct bundle_part *part,
                        struct bytes object);

/* Returns the bundle, and fills in the lengths of its name. Releases the builder. */
struct slice bundle_builder_finish(struct bundle_builder *builder, struct bundle_name *name);
void bundle_builder_release(struct bundle_builder *builder);

/* A view of a bundle's last `directory_len` bytes. */
struct bundle_directory {
    struct bytes entries;
    uint32_t n_parts;
};

/* Returns 0; -EBADMSG unless the bytes are the directory of that bundle; -ENOTSUP for a newer
 * version. All parts of a directory lie within `parts_len`. */
int bundle_directory_parse(struct bytes bytes, const struct bundle_name *name,
                           struct bundle_directory *ret_directory);
struct bundle_part bundle_directory_part(const struct bundle_directory *directory, uint32_t i);

/* Checks a part of a whole bundle, and gets its index and batches. Returns 0 or -EBADMSG. */
int bundle_part_open(struct bytes bundle, const struct bundle_part *part,
                     struct remote_index *ret_index, struct bytes *ret_batches);

#endif
