/* Sync batches: short durable writes to several files are all written first and then all synced. So
 * they share one commit of the file system, for which ext4 writes 12 KiB or more. */
#ifndef CHRONIK_SRC_STORAGE_SEGMENT_SYNC_BATCH_H
#define CHRONIK_SRC_STORAGE_SEGMENT_SYNC_BATCH_H

#include <chronik/base/list.h>
#include <chronik/io/disk.h>

struct sync_batch {
    struct loop *loop;
    struct list written;                     /* of struct sync_batch_write, not synced yet */
    unsigned n_writing, n_syncing;           /* files */
    void (*ended)(struct sync_batch *batch); /* all files are synced */
};

/* One file's write; embedded by the caller. */
struct sync_batch_write {
    struct list link;
    uint64_t sync_began_ns;
    struct disk_request req;
    struct sync_batch *batch;
    struct file *file;
    bool alone;
    void (*done)(struct sync_batch_write *write, int error);
};

void sync_batch_init(struct sync_batch *batch, struct loop *loop,
                     void (*ended)(struct sync_batch *batch));

static inline bool sync_batch_is_busy(const struct sync_batch *batch)
{
    return batch->n_writing + batch->n_syncing > 0;
}

/* Call before the file is written. `alone`: its sync waits for no other file. A failed sync gives
 * -EIO whatever its cause, since it must not be retried. */
void sync_batch_add(struct sync_batch *batch, struct sync_batch_write *write, struct file *file,
                    bool alone, void (*done)(struct sync_batch_write *write, int error));

/* Call when the file is written. After an `error`, the write is done at once. */
void sync_batch_written(struct sync_batch_write *write, int error);

#endif
