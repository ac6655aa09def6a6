/* Framing: cuts a stream of bytes into frames, each behind its 32-bit length.
 *
 * A frame that arrives whole is returned as a view of the input. Any other is collected in a buffer
 * that the caller grows, as far as there is memory for it.
 * Framing knows no connection, loop or clock. */
#ifndef CHRONIK_SRC_SERVER_CLIENTS_FRAMING_H
#define CHRONIK_SRC_SERVER_CLIENTS_FRAMING_H

#include <chronik/base/blob.h>
#include <chronik/wire/frame.h>

enum { FRAMING_BUFFER_MIN = 4096 }; /* bytes, unless the frame is shorter */

/* Begins zeroed. */
struct framing {
    struct blob *blob;  /* the part of the frame received so far, and spare capacity; or NULL */
    uint32_t have, len; /* bytes of the frame in `blob`, and in all */
    uint8_t prefix[FRAME_PREFIX];
    uint8_t prefix_have;
};

enum framing_event {
    FRAMING_WHOLE,     /* the input began with a whole frame */
    FRAMING_STARTED,   /* a frame of `len` bytes has begun, and will be collected */
    FRAMING_COMPLETE,  /* it is complete: call framing_finish() */
    FRAMING_FULL,      /* the buffer cannot take the input: call framing_resize() */
    FRAMING_DRAINED,   /* the input is used up */
    FRAMING_TOO_LARGE, /* `len` is above the limit: the stream is unusable */
};

/* Consumes `*in` up to the next event. `*ret_frame` is set for FRAMING_WHOLE. */
enum framing_event framing_next(struct framing *framing, struct bytes *in, uint64_t len_max,
                                struct bytes *ret_frame);

/* Returns the bytes by which the buffer should grow to take `len` more of input. */
size_t framing_growth(const struct framing *framing, size_t len);

/* Replaces the buffer. `capacity` is at least `have`. */
void framing_resize(struct framing *framing, size_t capacity);

/* Counts `len` bytes that were read straight into the buffer, at `have`. Returns true if they
 * complete the frame. */
static inline bool framing_commit(struct framing *framing, size_t len)
{
    framing->have += (uint32_t)len;
    return framing->have == framing->len;
}

/* Ends the frame, complete or not. Returns its buffer, which the caller now owns, or NULL. */
struct blob *framing_finish(struct framing *framing);

static inline size_t framing_capacity(const struct framing *framing)
{
    return framing->blob != NULL ? framing->blob->len : 0;
}

static inline bool framing_in_frame(const struct framing *framing)
{
    return framing->prefix_have > 0;
}

#endif
