/* Sync batches: the syncs begin when the last file is written. */
#include "sync_batch.h"

#include <errno.h>

void sync_batch_init(struct sync_batch *batch, struct loop *loop,
                     void (*ended)(struct sync_batch *batch))
{
    *batch = (struct sync_batch){ .loop = loop, .ended = ended };
    list_init(&batch->written);
}

static void sync_batch_finish(struct sync_batch_write *write, int error)
{
    struct sync_batch *batch = write->batch;
    write->done(write, error);
    if (!sync_batch_is_busy(batch)) {
        batch->ended(batch);
    }
}

static void sync_batch_synced(struct disk_request *req, int64_t result)
{
    struct sync_batch_write *write = container_of(req, struct sync_batch_write, req);
    write->batch->n_syncing--;
    sync_batch_finish(write, result < 0 ? -EIO : 0);
}

static void sync_batch_wrote(struct sync_batch *batch)
{
    for (struct list *link; (link = list_pop_front(&batch->written)) != NULL;) {
        struct sync_batch_write *write = container_of(link, struct sync_batch_write, link);
        batch->n_syncing++;
        disk_sync(batch->loop, &write->req, write->file, sync_batch_synced);
    }
}

static void sync_batch_written(struct disk_request *req, int64_t result)
{
    struct sync_batch_write *write = container_of(req, struct sync_batch_write, req);
    struct sync_batch *batch = write->batch;
    bool is_done = write->alone || result < 0;
    if (!is_done) {
        list_push_back(&batch->written, &write->link);
    }
    if (--batch->n_writing == 0) {
        sync_batch_wrote(batch);
    }
    if (is_done) {
        sync_batch_finish(write, (int)result);
    }
}

void sync_batch_add(struct sync_batch *batch, struct sync_batch_write *write, struct file *file,
                    const struct iovec *piece, uint64_t at, size_t step, bool alone,
                    void (*done)(struct sync_batch_write *write, int error))
{
    write->batch = batch;
    write->file = file;
    write->alone = alone;
    write->done = done;
    batch->n_writing++;
    (alone ? disk_write_durably : disk_write_past_cache)(batch->loop, &write->req, file, piece, at,
                                                         step, sync_batch_written);
}
