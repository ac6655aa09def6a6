/* Takes delivered batches apart, for handlers that want records. */
#include "reader.h"

#include <errno.h>

int reader_deliver_records(struct reader *reader, struct reader_partition *p,
                           const struct batch *batch, bool is_aborted)
{
    if (is_aborted || (batch->attributes & BATCH_CONTROL)) {
        return 0;
    }
    struct record_iter it;
    struct record record;
    int error = record_iter_init(&it, batch, reader->options.memory / 2, &reader->scratch);
    if (error != 0) {
        return error == -EFBIG ? -EFBIG : -EBADMSG;
    }
    while (record_iter_next(&it, &record)) {
        if (record.offset >= p->end) {
            return 0;
        }
        if (record.offset >= p->next) {
            p->next = record.offset + 1;
            if (!reader->handler->record(reader->owner, p, batch, &record)) {
                return 1;
            }
        }
    }
    return it.next < it.n ? -EBADMSG : 0;
}
