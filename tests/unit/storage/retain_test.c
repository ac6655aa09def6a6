/* Retention by time and by size, below the high watermark only; rolling by size and by time. */
#include "store_fixture.h"

#include <chronik/storage/age.h>
#include <chronik/storage/log_hidden.h>
#include <chronik/storage/stats.h>
#include <inttypes.h>

static const struct log_config SMALL = {
    .segment_bytes = 3000,
    .segment_ms = INT64_MAX,
    .segment_index_bytes = 10000,
    .index_interval_bytes = 300,
    .retention_ms = -1,
    .retention_bytes = -1,
    .delete_old = true,
};

static void fill(struct fixture *fx, const struct log_config *config)
{
    fixture_open(fx);
    log_configure(fx->log, config);
    for (unsigned i = 0; i < 100; i++) {
        assert_int_equal(fixture_append(fx, fx->log, i * 5, 5, 20), 0);
    }
    fixture_run_durable(fx, fx->log);
}

static void retain(struct fixture *fx, int64_t now_ms)
{
    store_retain(fx->store, now_ms, INT64_MAX);
    fixture_run_ms(fx, 30);
}

static void old_segments_go(void **state)
{
    struct fixture *fx = *state;
    struct log_config config = SMALL;
    int64_t first_ms = fx->now_ms;
    config.retention_ms = 1000;
    fill(fx, &config); /* a record each ms: 500 ms in all */
    log_set_high_watermark(fx->log, 500);

    retain(fx, first_ms + 1000);
    assert_int_equal(log_start_offset(fx->log), 0);
    retain(fx, first_ms + 1250); /* those of the first 250 ms are too old */
    int64_t start = log_start_offset(fx->log);
    assert_true(start > 150 && start <= 250);
    assert_int_equal(fx->retired.end, start);
    assert_true(fx->retired.too_old && fx->retired.bytes > 2000);
    assert_int_equal(fx->retired.age_ms, 1250 - (start - 1));
    fixture_expect(fx, fx->log, start, (uint64_t)start, (size_t)(500 - start));
    fixture_crash(fx);
    fixture_open(fx);
    assert_int_equal(log_start_offset(fx->log), start);
    retain(fx, first_ms + 100000); /* its settings are not known */
    assert_int_equal(log_start_offset(fx->log), start);
    log_configure(fx->log, &config);
    log_set_high_watermark(fx->log, 500);
    retain(fx, first_ms + 100000);
    assert_int_equal(log_start_offset(fx->log), 500);
    assert_int_equal(log_size(fx->log), 0);
    fixture_close(fx);
}

static void a_log_that_is_too_large_loses_its_oldest_segments(void **state)
{
    struct fixture *fx = *state;
    struct log_config config = SMALL;
    config.retention_bytes = 8000;
    fill(fx, &config);
    log_set_high_watermark(fx->log, 500);
    uint64_t before = log_size(fx->log);
    retain(fx, fx->now_ms);
    assert_true(before > 12000);
    assert_true(log_size(fx->log) >= 8000 && log_size(fx->log) < 8000 + config.segment_bytes);
    int64_t start = log_start_offset(fx->log);
    fixture_expect(fx, fx->log, start, (uint64_t)start, (size_t)(500 - start));
    fixture_close(fx);
}

/* Rule H5. In Kafka, the young records would be deleted, and could not protect the later ones. */
static void young_hidden_records_delay_no_expiry(void **state)
{
    struct fixture *fx = *state;
    struct log_config config = SMALL;
    int64_t first_ms = fx->now_ms;
    config.retention_ms = 1000;
    fixture_open(fx);
    log_configure(fx->log, &config);
    for (unsigned i = 0; i < 100; i++) {
        fx->now_ms = i < 10 ? first_ms : first_ms - 10000;
        assert_int_equal(fixture_append(fx, fx->log, i * 5, 5, 20), 0);
    }
    fixture_run_durable(fx, fx->log);
    log_set_high_watermark(fx->log, 500);
    retain(fx, first_ms + 100);
    assert_int_equal(log_visible_start(fx->log), 0);
    fx->retired.end = log_start_freeing(fx->log, config.segment_bytes); /* a segment's end */
    log_hide(fx->log, fx->retired.end, INT32_MAX);
    retain(fx, first_ms + 100);
    assert_int_equal(log_visible_start(fx->log), 500);
    fixture_close(fx);
}

/* A replica that catches up already knows the end of the hidden records. */
static void a_copy_of_hidden_records_has_whole_segments(void **state)
{
    struct fixture *fx = *state;
    struct log_config config = SMALL;
    config.segment_bytes = 1 << 20;
    config.retention_bytes = 0;
    fixture_open(fx);
    log_configure(fx->log, &config);
    log_hide(fx->log, 400, INT32_MAX);
    for (unsigned i = 0; i < 100; i++) {
        assert_int_equal(fixture_append(fx, fx->log, i * 5, 5, 20), 0);
    }
    fixture_run_durable(fx, fx->log);
    assert_int_equal(log_start_freeing(fx->log, 1), 400); /* the end of the first segment */
    fixture_close(fx);
}

static void a_follower_deletes_nothing_by_itself(void **state)
{
    struct fixture *fx = *state;
    struct log_config config = SMALL;
    config.retention_ms = config.retention_bytes = 0;
    fill(fx, &config);
    log_set_high_watermark(fx->log, 500);
    fx->follows = true;
    retain(fx, fx->now_ms + 100000);
    assert_int_equal(log_start_offset(fx->log), 0);
    fixture_close(fx);
}

/* However the process ends: so that a clock that is far ahead at the next start can be told. */
static void what_time_it_was_is_known_at_the_next_start(void **state)
{
    struct fixture *fx = *state;
    int64_t set_ms = fx->now_ms;
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    assert_int_equal(store_recovery(fx->store)->time_ms, 0);
    for (unsigned i = 0; i < 4; i++, set_ms += INT64_C(86400000)) {
        retain(fx, set_ms);
        if (i % 2 == 0) {
            fixture_run_ms(fx,
                           100); /* a checkpoint is written, although there is nothing else new */
            fixture_crash(fx);
        } else {
            fixture_close(fx);
        }
        fixture_open(fx);
        int64_t time_ms = store_recovery(fx->store)->time_ms;
        assert_true(time_ms > set_ms - 1000 && time_ms < set_ms + 60000);
    }
    fixture_close(fx);
}

static void nothing_above_the_high_watermark_goes(void **state)
{
    struct fixture *fx = *state;
    struct log_config config = SMALL;
    config.retention_ms = 1;
    config.retention_bytes = 0;
    fill(fx, &config);
    log_set_high_watermark(fx->log, 123);
    retain(fx, fx->now_ms + 1000000);
    assert_true(log_start_offset(fx->log) > 0);
    assert_true(log_start_offset(fx->log) <= 123);
    fixture_close(fx);
}

static void silent_producers_are_forgotten(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    assert_int_equal(fixture_append_producer(fx, fx->log, 0, 5, 20, 77, 0), 0);
    fixture_run_durable(fx, fx->log);
    int64_t applied_ms = loop_wall_ms(fx->loop);
    const struct {
        int64_t after_ms, producer_ms;
        size_t left;
    } looks[] = { { 0, 60000, 1 }, { 59000, 60000, 1 }, { 80000, 90000, 1 }, { 80000, 60000, 0 } };
    for (size_t i = 0; i < countof(looks); i++) {
        store_retain(fx->store, applied_ms + looks[i].after_ms, looks[i].producer_ms);
        fixture_run_ms(fx, 30);
        assert_int_equal(producers_count(log_producers(fx->log)), looks[i].left);
    }
    fixture_close(fx);
}

static void readers_go_on_while_segments_go(void **state)
{
    struct fixture *fx = *state;
    struct log_config config = SMALL;
    config.retention_bytes = 3000;
    fill(fx, &config);
    log_set_high_watermark(fx->log, 500);
    fixture_close(fx);
    fixture_open(fx);
    log_configure(fx->log, &config);
    log_set_high_watermark(fx->log, 500);
    int64_t offset = 0;
    while (offset < 500) {
        struct log_read read = {
            .offset = offset, .below = INT64_MAX, .max_bytes = 600, .at_least_one = true
        };
        store_retain(fx->store, fx->now_ms, INT64_MAX);
        int error = fixture_read_once(fx, fx->log, &read);
        if (error != 0 && error != -ERANGE) {
            fail_msg("%s at %" PRId64 " of a log from %" PRId64, strerror(-error), offset,
                     log_start_offset(fx->log));
        }
        offset = error == 0 ? read.next : log_start_offset(fx->log);
        chain_release(&read.batches);
    }
    fixture_close(fx);
}

static unsigned segments_in(const struct fixture *fx)
{
    char *path = mem_sprintf("%s/t-0", fx->dir);
    struct dir_entry *entries;
    size_t n;
    unsigned segments = 0;
    assert_int_equal(dir_list(path, &entries, &n), 0);
    for (size_t i = 0; i < n; i++) {
        segments += strstr(entries[i].name, ".log") != NULL;
    }
    dir_list_free(entries, n);
    free(path);
    return segments;
}

static void segments_roll_by_the_time_of_their_records(void **state)
{
    struct fixture *fx = *state;
    struct log_config config = SMALL;
    config.segment_bytes = GIB(1);
    config.segment_ms = 100;
    fill(fx, &config); /* 500 ms */
    fixture_close(fx);
    assert_int_equal(segments_in(fx), 5);
}

static void small_segments_roll_at_a_bounded_rate(void **state)
{
    enum { BURST = 1000, MS_PER_ROLL = 100, BATCHES = 2 * BURST };
    struct fixture *fx = *state;
    struct log_config config = SMALL;
    config.segment_bytes = GIB(1);
    config.segment_ms = 1;
    fixture_open(fx);
    log_configure(fx->log, &config);
    uint64_t began_ns = loop_now_ns(fx->loop);
    for (unsigned i = 0; i < BATCHES; i++) {
        assert_int_equal(fixture_append(fx, fx->log, i * 2, 2, 1), 0);
    }
    uint64_t earned = (loop_now_ns(fx->loop) - began_ns) / NS_PER_MS / MS_PER_ROLL;
    uint32_t n = log_segments(fx->log);
    assert_in_range(n, 1 + BURST, 1 + BURST + earned);
    config.segment_bytes = 1; /* a full segment always rolls */
    log_configure(fx->log, &config);
    assert_int_equal(fixture_append(fx, fx->log, BATCHES * 2, 2, 1), 0);
    assert_int_equal(log_segments(fx->log), n + 1);
    fixture_crash(fx);
}

static void a_full_index_rolls_a_segment(void **state)
{
    struct fixture *fx = *state;
    struct log_config config = SMALL;
    config.segment_bytes = GIB(1);
    config.segment_index_bytes = 80; /* 10 entries, or 6 - 1 of the time index */
    fill(fx, &config);
    fixture_close(fx);
    assert_true(segments_in(fx) > 5);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, 500);
    fixture_close(fx);
}

static void expect_minutes(int64_t ms, int64_t minutes)
{
    assert_int_equal((ms + 30000) / 60000, minutes); /* the clocks run meanwhile */
}

/* The wall clock jumped by three days, 100 minutes ago. */
static void data_ages_by_the_time_that_has_really_passed(void **state)
{
    enum { MINUTE = 60000, DAY = 24 * 60 * MINUTE };
    struct fixture *fx = *state;
    fixture_open(fx);
    const struct store *store = fx->store;
    int64_t wall = loop_wall_ms(fx->loop), held = wall - 3 * DAY;
    const struct clock_reading steady = { wall - 100 * MINUTE,
                                          loop_clock_ns(fx->loop) - 6000 * NS_PER_S };
    store_set_clocks(fx->store, &(struct store_clocks){ .steady = steady, .latest = steady });

    int64_t before = held - 110 * MINUTE, after = wall - 20 * MINUTE;
    expect_minutes(store_age_ms(store, held, before, before), 110);
    expect_minutes(store_age_ms(store, held, before + 50 * MINUTE, before), 60);
    expect_minutes(store_age_ms(store, held, after, after), 20);
    expect_minutes(store_age_ms(store, held, after + 5 * MINUTE, after), 15);
    expect_minutes(store_age_ms(store, held, held - 20 * MINUTE, after),
                   20);                                                     /* the jump is wrong */
    expect_minutes(store_age_ms(store, held, wall - DAY, wall - DAY), 100); /* between two jumps */

    expect_minutes(store_dated_age_ms(store, held, after), 20);
    expect_minutes(store_dated_age_ms(store, held, held - 20 * MINUTE), 20);
    assert_true(store_dated_age_ms(store, held, held + 50 * MINUTE) < 0);
    expect_minutes(store_dated_age_ms(store, wall - 30 * MINUTE, wall - 31 * MINUTE), 1);

    expect_minutes(store_period_start_ms(store, held) - wall, 0);
    expect_minutes(store_period_time_ms(store, held, 99 * MINUTE) - wall, 0);
    assert_int_equal(store_period_time_ms(store, held, 102 * MINUTE), held);
    fixture_close(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(old_segments_go),
        BOTH_BACKENDS(a_log_that_is_too_large_loses_its_oldest_segments),
        BOTH_BACKENDS(young_hidden_records_delay_no_expiry),
        BOTH_BACKENDS(a_copy_of_hidden_records_has_whole_segments),
        BOTH_BACKENDS(a_follower_deletes_nothing_by_itself),
        BOTH_BACKENDS(what_time_it_was_is_known_at_the_next_start),
        BOTH_BACKENDS(data_ages_by_the_time_that_has_really_passed),
        BOTH_BACKENDS(nothing_above_the_high_watermark_goes),
        BOTH_BACKENDS(silent_producers_are_forgotten),
        BOTH_BACKENDS(readers_go_on_while_segments_go),
        BOTH_BACKENDS(segments_roll_by_the_time_of_their_records),
        BOTH_BACKENDS(small_segments_roll_at_a_bounded_rate),
        BOTH_BACKENDS(a_full_index_rolls_a_segment),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
