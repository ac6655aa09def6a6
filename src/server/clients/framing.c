/* Frames out of bytes. */
#include "framing.h"

static struct bytes framing_consume(struct bytes *in, size_t len)
{
    struct bytes head = bytes_part(*in, 0, len);
    *in = bytes_part(*in, len, in->len - len);
    return head;
}

enum framing_event framing_next(struct framing *framing, struct bytes *in, uint64_t len_max,
                                struct bytes *ret_frame)
{
    if (framing->prefix_have == 0 && in->len >= FRAME_PREFIX) {
        uint32_t len = load_be32(in->data);
        if (len <= len_max && len <= in->len - FRAME_PREFIX) {
            *ret_frame = bytes_of(framing_consume(in, FRAME_PREFIX + len).data + FRAME_PREFIX, len);
            return FRAMING_WHOLE;
        }
    }
    if (framing->prefix_have < FRAME_PREFIX) {
        size_t len = min_u64(in->len, FRAME_PREFIX - framing->prefix_have);
        memcpy(framing->prefix + framing->prefix_have, framing_consume(in, len).data, len);
        framing->prefix_have += (uint8_t)len;
        if (framing->prefix_have < FRAME_PREFIX) {
            return FRAMING_DRAINED;
        }
        framing->len = load_be32(framing->prefix); /* a negative length is too large */
        if (framing->len == 0) {
            framing->prefix_have = 0;
            *ret_frame = framing_consume(in, 0);
            return FRAMING_WHOLE;
        }
        return framing->len > len_max ? FRAMING_TOO_LARGE : FRAMING_STARTED;
    }
    size_t len = min_u64(in->len, framing->len - framing->have);
    if (framing->have + len > framing_capacity(framing)) {
        return FRAMING_FULL;
    }
    if (len > 0) {
        memcpy(framing->blob->data + framing->have, framing_consume(in, len).data, len);
    }
    return framing_commit(framing, len) ? FRAMING_COMPLETE : FRAMING_DRAINED;
}

/* Eight times what has arrived, and never beyond the frame: a frame of up to 2 MiB whose first read
 * brings 256 KiB is not copied again. */
size_t framing_growth(const struct framing *framing, size_t len)
{
    uint64_t wanted = max_u64(FRAMING_BUFFER_MIN, 8 * ((uint64_t)framing->have + len));
    return min_u64(wanted, framing->len) - framing_capacity(framing);
}

void framing_resize(struct framing *framing, size_t capacity)
{
    struct blob *blob = blob_new(capacity);
    if (framing->have > 0) {
        memcpy(blob->data, framing->blob->data, framing->have);
    }
    blob_unref(framing->blob);
    framing->blob = blob;
}

struct blob *framing_finish(struct framing *framing)
{
    struct blob *blob = framing->blob;
    *framing = (struct framing){ 0 };
    return blob;
}
