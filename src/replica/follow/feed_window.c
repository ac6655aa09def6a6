/* The estimate of a feed's window. */
#include "feed_window.h"

#include <chronik/io/timer.h>

enum {
    NEAR_MS = 5,       /* at a shorter round trip, the chunks of a live feed are large enough */
    FAR_MS = 500,      /* a longer one is a throttle or a stall, not distance */
    WINDOW_ROUNDS = 8, /* round trips for which an estimate holds */
};

void feed_window_sample(struct feed_window *window, uint64_t in_flight, uint64_t sent_ns,
                        uint64_t now_ns)
{
    uint64_t took_ns = max_u64(now_ns - sent_ns, 1);
    if (window->round_trip_ns == 0 || took_ns < window->round_trip_ns) {
        window->round_trip_ns = took_ns;
    }
    uint64_t trip_ns = window->round_trip_ns;
    bool is_near = trip_ns < NEAR_MS * NS_PER_MS && !window->has_small_chunks;
    if (is_near || trip_ns > FAR_MS * NS_PER_MS) {
        window->bytes = 0;
        return;
    }
    uint64_t bytes = min_u64(2 * in_flight * trip_ns / took_ns, FEED_WINDOW_MAX);
    if (bytes < window->bytes && now_ns + WINDOW_ROUNDS / 2 * trip_ns < window->until_ns) {
        return;
    }
    /* The first chunk of a burst had little before it, so one low estimate takes only a part. */
    window->bytes = max_u64(bytes, feed_window_bytes(window, now_ns) / 4 * 3);
    window->until_ns = now_ns + WINDOW_ROUNDS * trip_ns;
}
