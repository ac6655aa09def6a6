/* Offsets by time, from the leaders of the partitions. */
#ifndef CHRONIK_TOOLS_ADMIN_OFFSETS_H
#define CHRONIK_TOOLS_ADMIN_OFFSETS_H

#include "topics.h"

/* The special timestamps of ListOffsets. */
enum {
    OFFSETS_LATEST = -1,
    OFFSETS_EARLIEST = -2,
    OFFSETS_NEWEST_RECORD = -3,
    OFFSETS_EARLIEST_LOCAL = -4,
    OFFSETS_LATEST_TIERED = -5,
    OFFSETS_LOG_END = INT32_MIN, /* ours: the latest; in Kafka with the uncommitted records */
};

/* Returns an array for each topic, with the offset in each partition of the first record not older
 * than `time`, or -1 if there is none. Without a response of the leader it is OFFSETS_UNKNOWN
 * (reported). */
int64_t **offsets_at(struct admin *admin, const struct topics *topics, int64_t time,
                     bool is_committed);

enum { OFFSETS_UNKNOWN = -2 };

/* Updates the leaders in the topics' metadata. Returns false after reporting a failure. */
bool offsets_refresh_leaders(struct admin *admin, const struct topics *topics);

/* Begins ListOffsets for the partitions that the node leads; returns NULL if there are none. With
 * `errors`, by topic and partition, only those that have one are requested. */
struct client_call *offsets_request(struct admin *admin, const struct topics *topics, int32_t node,
                                    int64_t time, bool is_committed, int16_t *const *errors);

#endif
