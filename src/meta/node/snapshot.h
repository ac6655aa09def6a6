/* Encoding and decoding snapshots without holding up the loop. */
#ifndef CHRONIK_META_NODE_SNAPSHOT_H
#define CHRONIK_META_NODE_SNAPSHOT_H

#include <chronik/io/timer.h>
#include <chronik/meta/meta.h>

/* Encodes the image, one step in each turn. Begins zeroed. */
struct snapshot_encoding {
    struct meta *meta;
    struct image_encoder *encoder; /* NULL: idle */
    struct loop_task next;
    void (*done)(struct meta *meta, struct buf *state);
};

/* Returns true, with the snapshot, if the first step was enough. Otherwise `done` follows, and owns
 * the state. */
bool snapshot_encode(struct snapshot_encoding *e, struct meta *meta,
                     void (*done)(struct meta *meta, struct buf *state), struct buf *ret_state);
void snapshot_encode_cancel(struct snapshot_encoding *e);

/* Decodes a snapshot in a job; `*slot` is not NULL meanwhile. `done` owns the image, which is NULL
 * after an error. Cancelling an empty slot is harmless. */
struct snapshot_decoding;
void snapshot_decode(struct snapshot_decoding **slot, struct meta *meta, struct blob *state,
                     void (*done)(struct meta *meta, struct bytes state, struct image *image));
void snapshot_decode_cancel(struct snapshot_decoding **slot);

#endif
