/* Detects that this node has applied other entries than the controller. */
#ifndef CHRONIK_META_NODE_DIVERGENCE_H
#define CHRONIK_META_NODE_DIVERGENCE_H

#include <chronik/meta/meta.h>

#include "meta/history.h"

#define META_ENTRIES_LOST                                                                          \
    "the voters lack entries that this node has applied, as after their restore from an older "    \
    "copy: start the node again, and it says how to go on"

struct meta_divergence {
    struct history_digest expected; /* from the controller of `term` */
    uint64_t term;
    bool is_compared;
    bool is_found; /* stays set: only a restart replaces the image */
};

/* Takes the digest from a heartbeat. It is compared when the image has reached its index. */
void meta_divergence_expect(struct meta *meta, uint64_t term, struct history_digest digest);

/* Compares the digest if it is due. May fail the metadata, or supersede it. */
void meta_divergence_work(struct meta *meta);

#endif
