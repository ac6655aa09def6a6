/* The partitions whose leaders have handed over, because a follower has records that the bucket
 * lacks (rule T15 of docs/develop/tiered-storage.md).
 *
 * Until the successor has committed a manifest, a balance would only elect a leader that hands
 * over again. The list is volatile, so a new controller may cause one more such round. */
#ifndef CHRONIK_SRC_META_CONTROLLER_ELECTIONS_HANDOVERS_H
#define CHRONIK_SRC_META_CONTROLLER_ELECTIONS_HANDOVERS_H

#include <chronik/meta/image.h>

/* A zeroed list is empty. It has at most one item for each partition. */
struct handovers {
    struct handover_item *items; /* sorted by topic and partition */
    size_t n, cap;
};

/* Records a handover, and forgets those that are no longer pending. */
void handovers_add(struct handovers *all, const struct image *image, const struct uuid *topic_id,
                   int32_t partition);

/* Returns true if the partition's range still names the manifest of its last handover. */
bool handovers_is_pending(const struct handovers *all, const struct image_topic *topic,
                          int32_t partition);

void handovers_release(struct handovers *all);

#endif
