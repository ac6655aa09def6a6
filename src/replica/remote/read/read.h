/* What is downloaded from the bucket, and its readers.
 *
 *   manifest_load.c   downloads manifests
 *   leaves.c          downloads their leaves on demand
 *   cache.c           downloads parts of segments, which the readers share
 *   read.c            reads and aborted transactions below the local start
 *   find.c            searches by time */
#ifndef CHRONIK_SRC_REPLICA_REMOTE_READ_READ_H
#define CHRONIK_SRC_REPLICA_REMOTE_READ_READ_H

#include "replica/remote/common.h"

/* ---- manifests --------------------------------------------------------------------------------*/

/* The node's manifests and leaves. Other files may read the bytes. */
struct remote_manifests {
    uint64_t new_bytes; /* of the manifests that leaders are writing, until a range names them */
    struct list loads, leaves; /* the least recently used first */
    uint64_t bytes, leaf_bytes;
    unsigned n_downloads;
    struct list queue; /* of the partitions that wait for a download to end */
};

void manifests_init(struct remote_storage *storage);

/* A download of a manifest, without its leaves. Its owner sets `rp` and the next two members, and
 * may read `manifest`, `error` and `failed`. */
struct manifest_load {
    struct remote_partition *rp;
    bool is_evictable;  /* `manifest` may go between two steps */
    bool checks_leaves; /* the manifest counts as loaded only if the bucket has all its leaves */
    struct list link;   /* in storage->manifests.loads, while an evictable one has a manifest */
    bool is_downloading;
    struct bucket_request req;
    struct remote_name name;
    struct manifest *manifest;    /* NULL: not loaded */
    struct manifest *partial;     /* while its leaves are checked; else NULL */
    size_t next_leaf;             /* of `partial`, from the last one down */
    struct manifest *incomplete;  /* of the last attempt, if the bucket lacks a leaf; else NULL */
    struct remote_name lost_leaf; /* the last such leaf that the range needs */
    int error;                    /* of the last attempt */
    struct remote_name failed;    /* the object with that error */
    struct remote_backoff backoff;
    uint64_t used_ns;
};

/* Returns the bytes that the manifest takes without its leaves' entries; 0 for NULL. */
uint64_t manifest_memory(const struct manifest *manifest);

/* Like manifest_decode(), for the partition's manifest with that name. */
int manifest_decode_of(const struct remote_partition *rp, const struct remote_name *name,
                       struct bytes bytes, struct manifest **ret_manifest);

/* Returns the manifest with that name. Otherwise returns NULL and loads it, which wakes the step;
 * `load->error` is then that of the last attempt. */
const struct manifest *manifest_load_get(struct manifest_load *load, const struct remote_name *name,
                                         size_t n_segments_max);

/* Returns true if the store has answered, and has no usable manifest. */
static inline bool manifest_is_lost(const struct manifest_load *load)
{
    return load->error == -ENOENT || load->error == -EBADMSG || load->error == -ENOTSUP;
}

/* Replaces the loaded manifest, and takes over the new one. NULL also cancels a download. */
void manifest_load_set(struct manifest_load *load, struct manifest *manifest);

/* Like manifest_load_get(), for the range's manifest. The range must not be empty. */
const struct manifest *remote_manifest(struct remote_partition *rp);

/* The same for readers, which can do with a manifest that lacks leaves. A copy of a cluster may get
 * a substitute, which need not end with the range. With NULL, `*ret_error` is the error of the
 * last attempt, or 0. */
const struct manifest *remote_readable_manifest(struct remote_partition *rp, int *ret_error);

/* Returns the last leaf that the range needs and the bucket lacks, or NULL. */
const struct remote_name *manifest_lost_leaf(const struct manifest_load *load);

/* Returns true if a leaf of the loaded manifest has since been found missing or damaged. */
bool manifest_is_doubted(const struct manifest_load *load);

/* Frees the manifest if it has not been used for a while. */
void manifest_load_expire(struct manifest_load *load);

/* Call at the end of a step: frees the partition's idle manifest, and all that exceeds the node's
 * share of the memory. */
void manifests_expire(struct remote_partition *rp);
void manifests_release(struct remote_partition *rp);

/* The manifests that leaders are writing may take half of that share. */
bool manifests_have_room_for_new(const struct remote_storage *storage);

/* For leaves.c. manifests_begin_download() returns false, and wakes the step later, if `limit`
 * downloads are in progress. */
unsigned manifests_download_limit(const struct remote_storage *storage);
bool manifests_begin_download(struct remote_partition *rp, unsigned limit);
void manifests_end_download(struct remote_storage *storage);
void manifests_doubt_leaf(struct remote_partition *rp, struct remote_name name);
bool manifests_are_in_use(const struct remote_partition *rp, uint64_t used_ns);

/* ---- leaves -----------------------------------------------------------------------------------*/

/* The entries of a leaf, or the manifest's own entries. Valid until the end of the step. */
struct segment_run {
    struct remote_segment *segments;
    size_t n;
    size_t i;                         /* the first that ends above the offset; `n` if none does */
    int64_t previous_end;             /* of the run before it; -1: there is none */
    const struct manifest_leaf *leaf; /* NULL: this is the last run */
};

/* These find the manifest's first segment that ends above the offset. They return 0; -EINPROGRESS,
 * and wake the step later; or the error of the leaf's last download. `*ret_segment` is NULL if the
 * manifest has no such segment. */
int manifest_run(struct remote_partition *rp, const struct manifest *manifest, int64_t offset,
                 struct segment_run *ret_run);
int manifest_segment(struct remote_partition *rp, const struct manifest *manifest, int64_t offset,
                     const struct remote_segment **ret_segment);

/* Takes over the entries of a leaf. */
void leaves_add(struct remote_partition *rp, const struct manifest_leaf *header,
                struct remote_segment *segments);

/* Downloads some leaves after the one with the offset, unless their timestamps are known. */
void leaves_read_ahead(struct remote_partition *rp, const struct manifest *manifest,
                       int64_t offset);
bool leaves_are_downloading(const struct remote_partition *rp);

/* Frees the leaves that were last used before that time, except those of `manifest`, which may be
 * NULL. */
void leaves_prune(struct remote_partition *rp, const struct manifest *manifest, uint64_t before_ns);

/* Frees the least recently used leaves of the node, down to `limit` bytes. */
void leaves_evict(struct remote_storage *storage, uint64_t limit);

/* ---- readers ----------------------------------------------------------------------------------*/

/* A download: the index of a segment, or some of its rows. Callers may read `index`. */
struct remote_block {
    struct list link; /* in the cache's `blocks` or `queue` */
    struct list of_partition;
    struct remote_partition *rp;
    struct remote_segment segment;
    bool is_index;
    struct blob *index_blob; /* a reference; NULL while an index is on its way */
    struct remote_index index;
    uint32_t first_row, end_row;
    int64_t base, end; /* offsets of the rows */
    uint64_t at, len;  /* in the object */
    uint64_t bytes;    /* charged to the node's memory, unless it is queued */
    struct slice data;
    struct bucket_request req;
    int error;
    uint64_t used_ns;
    unsigned n_reads; /* of an index: the blocks of rows that were requested */
    uint64_t window;  /* bytes to download ahead of its reader */
    bool is_queued;   /* its download has not begun */
    bool is_wanted;   /* a reader has asked for it, and has not received it yet */
    bool is_spent;    /* it has been read to its end */
};

/* The node's blocks. Other files may read `bytes`. */
struct remote_cache {
    struct list blocks; /* the least recently used first */
    uint64_t bytes, index_bytes;
    struct list queue; /* of the blocks that wait for memory or for the rate limit */
    size_t n_queued;
    struct timer retry;
    struct list readers; /* of the partitions that are being read, the least recent first */
    size_t n_readers;
};

void cache_init(struct remote_storage *storage);
void cache_stop(struct remote_storage *storage);

/* Counts the partition among those that share the memory, for the next few ticks. */
void cache_note_reader(struct remote_partition *rp);

/* cache.c. These return 0 and a result that is valid until the caller returns to the loop;
 * -EINPROGRESS, and wake the step later; or -EIO. cache_rows() gives the block with the offset, or
 * after it if no replica had that record. */
int cache_manifest(struct remote_partition *rp, const struct manifest **ret_manifest);
int cache_run(struct remote_partition *rp, const struct manifest *manifest, int64_t offset,
              struct segment_run *ret_run);
int cache_index(struct remote_partition *rp, const struct remote_segment *segment,
                struct remote_block **ret_block);
int cache_rows(struct remote_partition *rp, int64_t offset, struct remote_block **ret_block);

/* Returns the block's batches from the row with the offset on. */
struct bytes cache_batches(const struct remote_block *block, int64_t offset);

void cache_read_ahead(struct remote_block *block);
void cache_expire(struct remote_storage *storage);
void cache_clear(struct remote_partition *rp);

/* read.c and find.c: the functions of struct log_remote. With an error, the `_resume` functions
 * fail all that waits; with 0 they try again. */
int remote_read(struct log_remote *tier, struct log_read *read);
struct aborted_txn *remote_add_aborted(struct log_remote *tier, int64_t from, int64_t to,
                                       struct aborted_txn *txns, size_t *n);
size_t remote_unique_aborted(struct aborted_txn *txns, size_t n); /* returns how many are left */
void remote_reads_resume(struct remote_partition *rp, int error);
int remote_find(struct log_remote *tier, struct log_find *find);
void remote_finds_resume(struct remote_partition *rp, int error);

#endif
