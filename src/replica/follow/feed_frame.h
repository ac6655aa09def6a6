/* Encodes a leader's frame of records (chronik/replica/feed.h), one partition at a time. */
#ifndef CHRONIK_SRC_REPLICA_FOLLOW_FEED_FRAME_H
#define CHRONIK_SRC_REPLICA_FOLLOW_FEED_FRAME_H

#include <chronik/wire/api.h>

/* Starts zeroed. */
struct records_frame {
    struct chain topics; /* the last topic lacks its end */
    uint32_t n_topics;
    struct uuid topic_id; /* of the last topic */
    uint8_t *count;       /* of its partitions, in `topics` */
};

/* Takes over the partition's chain of records. The partition has no aborted transactions. */
void records_frame_add(struct records_frame *frame, const struct uuid *topic_id,
                       const struct fetch_response_partition *partition);

/* Moves the whole frame to `out`. The frame has at least one partition, and is empty afterwards. */
void records_frame_end(struct records_frame *frame, int32_t throttle_ms, int32_t session_id,
                       struct chain *out);

#endif
