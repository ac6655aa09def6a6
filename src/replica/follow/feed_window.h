/* How many bytes a feed needs in flight to keep a distant follower busy: twice the product of its
 * rate and its round trip, estimated as in TCP BBR.
 *
 * The round trip is the shortest time from sending a chunk to its report. While reports come that
 * fast, the window doubles with each round trip. Once the network, a disk or a throttle is the
 * limit, they come later, and the window settles. */
#ifndef CHRONIK_SRC_REPLICA_FOLLOW_FEED_WINDOW_H
#define CHRONIK_SRC_REPLICA_FOLLOW_FEED_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

enum { FEED_WINDOW_MAX = 32 << 20 }; /* bytes */

/* Zeroed: nothing is measured yet. */
struct feed_window {
    bool has_small_chunks; /* the feed needs a window even for the round trip of a near disk */
    uint64_t round_trip_ns;
    uint64_t bytes;    /* the highest recent estimate */
    uint64_t until_ns; /* when that expires */
};

/* Call when a chunk is reported. `in_flight`: the feed's bytes when it was sent, with its own. */
void feed_window_sample(struct feed_window *window, uint64_t in_flight, uint64_t sent_ns,
                        uint64_t now_ns);

/* Returns 0 for a follower that is near or idle: the feed's fixed limits are enough then. */
static inline uint64_t feed_window_bytes(const struct feed_window *window, uint64_t now_ns)
{
    return now_ns < window->until_ns ? window->bytes : 0;
}

#endif
