/* How far the partitions of a mirror are copied and committed, according to their leaders. */
#ifndef CHRONIK_SRC_MIRROR_ENDS_H
#define CHRONIK_SRC_MIRROR_ENDS_H

#include "internal.h"

/* The owner sets `done`, and zeroes the rest. */
struct copied_ends {
    void (*done)(struct copied_ends *ends);

    struct arena arena;
    struct uuid *topics; /* sorted */
    struct topic_ends *of;
    struct ends_call *calls;
    size_t n_topics, n_calls, n_pending;
};

/* Asks all nodes; `done` follows. */
void copied_ends_request(struct copied_ends *ends, const struct mirror *m);

/* Returns -1 if no leader has answered for the partition. */
int64_t copied_ends_get(const struct copied_ends *ends, const struct uuid *topic,
                        int32_t partition);

/* Forgets the ends, and cancels a request. */
void copied_ends_release(struct copied_ends *ends);

/* Makes all ends of the topic unknown. */
void copied_ends_forget(struct copied_ends *ends, const struct uuid *topic);

#endif
