/* The groups that read a topic, and the hidden records that they have skipped
 * (docs/develop/hidden-records.md). */
#ifndef CHRONIK_COORD_READERS_H
#define CHRONIK_COORD_READERS_H

#include <chronik/coord/groups.h>

struct image_topic;

/* The offsets [start, end), which a group's commits have passed while they were hidden. */
struct skipped_offsets {
    int64_t start; /* -1: the group had no committed offset */
    int64_t end;   /* 0: the group has passed no such offsets */
};

/* A group's position in one partition. A view, valid until the groups change. */
struct topic_reader {
    struct text group;
    int32_t partition; /* -1 for a share group, whose offsets the share coordinators have */
    int64_t offset;
    struct skipped_offsets skipped;
    bool is_untracked; /* the version of the commit's record has no room for `skipped` */
    bool is_active;    /* members of the group subscribe to the topic */
};

/* Like groups_scan(), for the positions in a topic. */
bool readers_scan(const struct groups *groups, uint64_t *place, const struct image_topic *topic,
                  void (*visit)(void *arg, const struct topic_reader *reader), void *arg);

#endif
