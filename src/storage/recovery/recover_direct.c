/* Recovering direct appends, whose journal records hold a position and a checksum.
 *
 * Their batches are durable, so they must be in the segment unless a later record has removed them:
 * above a truncation they may have been overwritten, and below a log start their file may be gone.
 * Every truncation in the journal is later than every direct append of that log, since none is made
 * until a checkpoint covers the truncation (segment/direct_write.c). */
#include "recover.h"

#include "storage/journal/journal_summary.h"
#include "storage/segment/scan.h"

#include <errno.h>

/* Reads the part of the run that is in the segment, or as much of it as exists. */
static int read_inside(const struct log *log, const struct journal_run *run, struct buf *to)
{
    char *path = log_file_path(log, LOG_FILE_SEGMENT, run->segment);
    struct file *file = NULL;
    int64_t got = file_open(path, FILE_READ, &file);
    if (got == 0) {
        got = file_read_at(file, buf_reserve(to, run->inside), run->inside, run->position);
        to->len += got > 0 ? (size_t)got : 0;
        file_close(file);
    }
    free(path);
    return got < 0 && got != -ENOENT ? (int)got : 0;
}

/* Returns true if these are the batches that the record describes. */
static bool verifies(const struct journal_run *run, struct bytes batches, int64_t offset)
{
    return batches.len == run->len && batches_continue(batches, offset, false) &&
           journal_run_crc(batches) == run->crc;
}

/* Keeps the batches that end below the truncation. */
static void keep_below(struct buf *batches, int64_t offset, int64_t truncated_to)
{
    size_t keep = 0;
    struct batch b;
    while (batch_parse(bytes_part(buf_bytes(batches), keep, batches->len - keep), &b) ==
               KAFKA_NONE &&
           b.base_offset >= offset && batch_last_offset(&b) < truncated_to && batch_crc_ok(&b)) {
        offset = batch_last_offset(&b) + 1;
        keep += b.raw.len;
    }
    batches->len = keep;
}

int recover_direct(const struct log *log, const struct log_summary *summary,
                   const struct journal_record *record, uint64_t number, struct buf *ret_batches)
{
    const struct journal_run *run = &record->run;
    if (run->inside > run->len || run->len - run->inside != record->payload.len ||
        run->len > 2 * DIRECT_MAX) {
        return -EBADMSG;
    }
    int error = read_inside(log, run, ret_batches);
    if (error != 0) {
        return error;
    }
    if (ret_batches->len == run->inside) {
        buf_put(ret_batches, record->payload.data, record->payload.len);
    }
    if (number < summary->truncation_number && run->last >= summary->truncated_to) {
        keep_below(ret_batches, record->offset, summary->truncated_to);
    } else if (!verifies(run, buf_bytes(ret_batches), record->offset)) {
        buf_clear(ret_batches);
        return run->last < summary->start ? 0 : -EBADMSG;
    }
    return 0;
}
