/* The age of a record by when partitions ended where. */
#include "../../support/test.h"

#include <chronik/coord/lag_times.h>

static const struct uuid ORDERS = { { 1 } }, PAYMENTS = { { 2 } };

static void note(struct lag_times *times, int64_t end, int64_t now_ms)
{
    lag_times_note(times, &ORDERS, &end, 1, now_ms);
    lag_times_end_round(times);
}

static int64_t age(const struct lag_times *times, int64_t offset, int64_t now_ms)
{
    return lag_times_age(times, &ORDERS, 0, offset, now_ms);
}

static void a_record_came_between_two_moments(void **state)
{
    struct lag_times times;
    (void)state;
    lag_times_init(&times);
    assert_int_equal(age(&times, 0, 1000), 0); /* nothing is known */
    note(&times, 100, 1000);
    assert_int_equal(age(&times, 50, 1000), 0); /* at least */
    note(&times, 100, 11000);
    note(&times, 200, 21000);
    assert_int_equal(age(&times, 200, 21000), 0); /* yet to come */
    assert_int_equal(age(&times, 100, 21000), 10000);
    assert_int_equal(age(&times, 150, 21000), 5000);
    assert_int_equal(age(&times, 50, 21000), 20000);
    note(&times, 20, 31000); /* the later records were aborted, or lost with their leader */
    assert_int_equal(age(&times, 10, 32000), 31000);
    assert_int_equal(age(&times, 20, 32000), 0);
    note(&times, 300, 41000);
    assert_int_equal(age(&times, 20, 41000), 10000);
    lag_times_release(&times);
}

static void few_moments_go_far_back(void **state)
{
    struct lag_times times;
    (void)state;
    lag_times_init(&times);
    for (int64_t i = 0; i <= 1000; i++) { /* a record each second */
        note(&times, i, i * 1000);
    }
    for (int64_t offset = 0; offset < 1000; offset++) {
        int64_t off_by = age(&times, offset, 1000000) - (1000 - offset) * 1000;
        assert_in_range(off_by + 1000, 0, 2000);
    }
    lag_times_release(&times);
}

static void topics_that_nobody_reads_are_forgotten(void **state)
{
    struct lag_times times;
    int64_t end = 7;
    (void)state;
    lag_times_init(&times);
    lag_times_note(&times, &PAYMENTS, &end, 1, 0);
    note(&times, 5, 0);
    assert_int_equal(times.topics.n, 2);
    note(&times, 6, 1000);
    assert_int_equal(times.topics.n, 1);
    lag_times_release(&times);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_record_came_between_two_moments),
        cmocka_unit_test(few_moments_go_far_back),
        cmocka_unit_test(topics_that_nobody_reads_are_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
