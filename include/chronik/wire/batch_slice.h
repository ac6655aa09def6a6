/* Cuts a batch at offsets. */
#ifndef CHRONIK_WIRE_BATCH_SLICE_H
#define CHRONIK_WIRE_BATCH_SLICE_H

#include <chronik/wire/records.h>

/* Appends a batch that covers only the offsets [from, to), which have to be among those of `b`. The
 * records keep their offsets, timestamps and sequence numbers, and the batch keeps its codec and
 * its base timestamp. Returns 0; -EBADMSG if a record is damaged; or the -errno of
 * codec_decompress(). Safe to call in a job. */
int batch_slice(const struct batch *b, int64_t from, int64_t to, size_t max_inflated,
                struct buf *out);

#endif
