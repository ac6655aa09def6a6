/* Reads hidden records for a restore that copies them (hidden_read()). */
#include "hiding.h"

#include <chronik/wire/batch_compare.h>
#include <errno.h>

enum { HIDING_READ_BYTES = 1 << 20 }; /* the work of one turn */

struct hiding_read {
    struct log_read log_read;
    struct stray_read *read;
    struct replicas *replicas;
    struct uuid topic_id;
    int32_t partition;
    int64_t end; /* of the hidden records */
};

static void hiding_read_start(struct hiding_read *op);

static void hiding_read_done(struct log_read *log_read, int error)
{
    struct hiding_read *op = container_of(log_read, struct hiding_read, log_read);
    struct stray_read *read = op->read;
    struct buf *batches = &read->batches;
    if (error == -EAGAIN) { /* the bucket has not answered yet */
        hiding_read_start(op);
        return;
    }
    if (error == 0 && log_read->batches.len > 0) {
        chain_copy(&log_read->batches, buf_reserve(batches, log_read->batches.len));
        struct bytes rest = bytes_of(batches->data, log_read->batches.len);
        for (struct batch b; batches_next(&rest, &b) && b.base_offset < op->end;) {
            batches->len += b.raw.len;
        }
    }
    chain_release(&log_read->batches);
    free(op);
    read->done(read, error == 0 ? 0 : -EIO);
}

static void hiding_read_start(struct hiding_read *op)
{
    struct partition *p = replicas_partition(op->replicas, &op->topic_id, op->partition);
    op->log_read = (struct log_read){ .offset = op->read->segment,
                                      .max_bytes = HIDING_READ_BYTES,
                                      .at_least_one = true,
                                      .done = hiding_read_done };
    int error = p != NULL && p->log != NULL && p->high_watermark >= op->end ? 0 : -EIO;
    if (error == 0 && op->log_read.offset < op->end) {
        op->log_read.below = p->high_watermark;
        error = log_read(p->log, &op->log_read);
    }
    if (error != -EINPROGRESS) {
        hiding_read_done(&op->log_read, error == 0 ? 0 : -EIO);
    }
}

int hidden_read(struct partition *p, struct stray_read *read)
{
    struct hidden_records records;
    read->batches = (struct buf){ 0 };
    read->has_skipped = read->may_follow_gap = false;
    read->file_boundary = 0;
    if (!hidden_find(p, &records)) {
        return -EIO;
    }
    read->segment = max_i64(read->segment, records.start);
    struct hiding_read *op = mem_alloc(sizeof *op);
    *op = (struct hiding_read){ .read = read,
                                .replicas = p->replicas,
                                .topic_id = p->topic->id,
                                .partition = p->index,
                                .end = records.end };
    hiding_read_start(op);
    return -EINPROGRESS;
}
