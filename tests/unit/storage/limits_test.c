/* Offsets, sizes and times at the limits of their fields, across a crash and a clean stop. */
#include "store_fixture.h"

#include "storage/internal.h"

static void expect_after_restarts(struct fixture *fx, int64_t offset, uint64_t first, size_t n)
{
    fixture_run_durable(fx, fx->log);
    fixture_expect(fx, fx->log, offset, first, n);
    fixture_crash(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, offset, first, n);
    fixture_close(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, offset, first, n);
}

static void a_segment_ends_at_the_last_relative_offset(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    assert_int_equal(fixture_follow(fx, fx->log, 0, 1, 0, 1, 20000), 0);
    assert_int_equal(fixture_follow(fx, fx->log, INT32_MAX - 1, 1, 1, 2, 20), 0);
    assert_int_equal(fixture_append(fx, fx->log, 3, 2, 20), 0);
    expect_after_restarts(fx, INT32_MAX - 1, 1, 4);
    assert_int_equal(fx->log->n_segments, 2);
    assert_int_equal(fx->log->segments[1]->base, INT32_MAX + INT64_C(1));
    fixture_close(fx);
}

static void a_segment_ends_at_the_last_position_of_an_index(void **state)
{
    struct log_config config = LOG_CONFIG_DEFAULT;
    const struct batch batch = { .raw.len = 100 };
    struct segment *segment = segment_new(0);
    (void)state;
    config.segment_bytes = INT32_MAX;
    segment->bytes = INT32_MAX - batch.raw.len;
    assert_false(segment_must_roll(segment, &config, &batch, 0, 0));
    segment->bytes++;
    assert_true(segment_must_roll(segment, &config, &batch, 0, 0));
    segment_unref(segment);
}

static void appends_end_at_the_last_offset(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    assert_int_equal(fixture_follow(fx, fx->log, INT64_MAX - 4, 1, 0, 2, 20), 0);
    assert_int_equal(fixture_append(fx, fx->log, 2, 3, 20), -EINVAL);
    assert_int_equal(fixture_append(fx, fx->log, 2, 1, 20), 0);
    expect_after_restarts(fx, INT64_MAX - 4, 0, 3);
    fixture_close(fx);
}

static void a_timestamp_beyond_32_bits_of_seconds_is_kept(void **state)
{
    struct fixture *fx = *state;
    const int64_t year_2106_ms = (INT64_C(1) << 32) * 1000;
    fixture_open(fx);
    fx->now_ms = year_2106_ms;
    assert_int_equal(fixture_append(fx, fx->log, 0, 1, 20), 0);
    expect_after_restarts(fx, 0, 0, 1);
    assert_int_equal(fx->log->segments[0]->max_timestamp, year_2106_ms);
    fixture_close(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(a_segment_ends_at_the_last_relative_offset),
        cmocka_unit_test(a_segment_ends_at_the_last_position_of_an_index),
        BOTH_BACKENDS(appends_end_at_the_last_offset),
        BOTH_BACKENDS(a_timestamp_beyond_32_bits_of_seconds_is_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
