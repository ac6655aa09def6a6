/* Message formats 0 and 1, in which Apache Kafka kept records before 0.11 (KIP-32; Kafka
 * documentation, "Message Format"). Logs may still have such messages; here they become batches.
 *
 *   0 offset      int64      in a wrapper message: that of the last inner one
 *   8 size        int32      bytes after this field
 *  12 crc         uint32     CRC-32 of everything from magic on
 *  16 magic       int8       0 or 1: at the same place as in a batch
 *  17 attributes  int8       bits 0-2 codec, 3 log-append time
 *  18 timestamp   int64      format 1 only; ms
 *     key         int32 length (-1: null), bytes
 *     value       the same; with a codec, the inner messages: offsets are absolute in format 0,
 *                 relative to the first one in format 1 */
#ifndef CHRONIK_WIRE_MESSAGE_SET_H
#define CHRONIK_WIRE_MESSAGE_SET_H

#include <chronik/wire/records.h>

/* Returns true if a message of format 0 or 1 starts at `in`, which must have at least 17 bytes.
 * Checks only magic and size. */
bool message_is_old(struct bytes in);

/* Converts the complete message at the start of `in`, and appends it to `out`: as one batch with
 * the same codec, or several if its offsets have gaps. Returns 0, or -EBADMSG if it is damaged or
 * takes more than `max_inflated` bytes when decompressed. */
int message_to_batches(struct bytes in, int32_t leader_epoch, size_t max_inflated,
                       struct codec_scratch *scratch, struct buf *out);

#endif
