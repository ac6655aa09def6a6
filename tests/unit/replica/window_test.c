/* A feed's window, on a path with a fixed round trip and rate. */
#include "replica_fixture.h"

#include "replica/follow/feed_window.h"

enum { FLOOR = 512 << 10, MB = 1000 * 1000 };

/* Sends a window at a time; returns the window after that many rounds. */
static uint64_t run_rounds(struct feed_window *window, uint64_t *now_ns, unsigned rounds,
                           uint64_t trip_ms, uint64_t rate)
{
    for (; rounds > 0; rounds--) {
        uint64_t sent_ns = *now_ns, bytes = max_u64(feed_window_bytes(window, sent_ns), FLOOR);
        *now_ns += max_u64(trip_ms * NS_PER_MS, bytes * NS_PER_S / rate);
        feed_window_sample(window, bytes, sent_ns, *now_ns);
    }
    return feed_window_bytes(window, *now_ns);
}

static void the_window_follows_rate_times_round_trip(void **state)
{
    (void)state;
    struct feed_window window = { 0 };
    uint64_t now_ns = 0;
    assert_int_equal(run_rounds(&window, &now_ns, 6, 80, 100 * MB), 16 * MB);
    assert_int_equal(run_rounds(&window, &now_ns, 50, 80, 100 * MB), 16 * MB);
    assert_int_equal(run_rounds(&window, &now_ns, 20, 80, 25 * MB), 4 * MB);
    assert_int_equal(run_rounds(&window, &now_ns, 20, 80, 1000 * MB), FEED_WINDOW_MAX);
    assert_int_equal(feed_window_bytes(&window, now_ns + NS_PER_S), 0);
}

static void near_and_heavily_throttled_followers_get_none(void **state)
{
    (void)state;
    struct feed_window near = { 0 }, throttled = { 0 };
    uint64_t now_ns = 0;
    assert_int_equal(run_rounds(&near, &now_ns, 20, 2, 1000 * MB), 0);
    assert_int_equal(run_rounds(&throttled, &now_ns, 20, 2, MB), 0);
}

static void a_near_follower_that_catches_up_gets_one(void **state)
{
    (void)state;
    struct feed_window window = { .has_small_chunks = true };
    uint64_t now_ns = 0;
    assert_int_equal(run_rounds(&window, &now_ns, 20, 2, 1000 * MB), 4 * MB);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_window_follows_rate_times_round_trip),
        cmocka_unit_test(near_and_heavily_throttled_followers_get_none),
        cmocka_unit_test(a_near_follower_that_catches_up_gets_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
