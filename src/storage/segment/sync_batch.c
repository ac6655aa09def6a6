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

static void sync_batch_sync(struct sync_batch_write *write)
{
    write->batch->n_syncing++;
    write->sync_began_ns = loop_now_ns(write->batch->loop);
    disk_sync(write->batch->loop, &write->req, write->file, sync_batch_synced);
}

void sync_batch_written(struct sync_batch_write *write, int error)
{
    struct sync_batch *batch = write->batch;
    if (error == 0 && write->alone) {
        sync_batch_sync(write);
    } else if (error == 0) {
        list_push_back(&batch->written, &write->link);
    }
    if (--batch->n_writing == 0) {
        for (struct list *link; (link = list_pop_front(&batch->written)) != NULL;) {
            sync_batch_sync(container_of(link, struct sync_batch_write, link));
        }
    }
    if (error != 0) {
        sync_batch_finish(write, error);
    }
}

void sync_batch_add(struct sync_batch *batch, struct sync_batch_write *write, struct file *file,
                    bool alone, void (*done)(struct sync_batch_write *write, int error))
{
    write->batch = batch;
    write->file = file;
    write->alone = alone;
    write->done = done;
    batch->n_writing++;
}
