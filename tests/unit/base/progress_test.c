/* The verdicts on a group's progress. */
#include "../../support/test.h"

#include <chronik/base/progress.h>

enum { LIMIT_MS = 300000 };

static struct progress_facts facts_of(int64_t committed, int64_t start, int64_t end)
{
    struct progress_facts facts = PROGRESS_NO_FACTS;
    facts.committed = committed;
    facts.start = start;
    facts.end = end;
    facts.limit_ms = LIMIT_MS;
    return facts;
}

#define assert_verdict(facts, wanted_state, wanted_warning)                                        \
    do {                                                                                           \
        assert_int_equal(progress_judge(&(facts)).state, wanted_state);                            \
        assert_int_equal(progress_judge(&(facts)).warns, wanted_warning);                          \
    } while (0)

static void a_partition_without_a_commit_warns_only_of_waiting_records(void **state)
{
    struct progress_facts f = facts_of(-1, 0, 500);
    (void)state;
    assert_int_equal(progress_judge(&f).lag, -1);
    assert_false(progress_judge(&f).is_quiet); /* without a history, the records may be unread */
    f.waiting = 0;
    f.waited_ms = LIMIT_MS;
    assert_verdict(f, PROGRESS_NEVER_COMMITTED, false);
    assert_true(progress_judge(&f).is_quiet);
    f.waiting = 7;
    assert_verdict(f, PROGRESS_NEVER_COMMITTED, true);
    assert_int_equal(progress_judge(&f).at_least, 7);
    f.waited_ms--;
    assert_verdict(f, PROGRESS_NEVER_COMMITTED, false);
}

static void markers_are_neither_unread_nor_lost(void **state)
{
    struct progress_facts f = facts_of(10, 0, 13);
    (void)state;
    f.waited_ms = LIMIT_MS;
    f.expiring_end = 13;
    assert_verdict(f, PROGRESS_STALLED, true);
    assert_true(progress_judge(&f).is_expiring);
    f.records_end = 10;
    assert_verdict(f, PROGRESS_CURRENT, false);
    assert_false(progress_judge(&f).is_expiring);
    f.start = 13;
    assert_verdict(f, PROGRESS_CURRENT, false);

    f = facts_of(10, 11, 20);
    assert_verdict(f, PROGRESS_BELOW_START, true);
    f.may_have_markers = true;
    assert_verdict(f, PROGRESS_BEHIND, false);
    f.start = 12;
    assert_int_equal(progress_judge(&f).deleted, 2);
}

static void only_a_mirror_may_be_beyond_the_end(void **state)
{
    struct progress_facts f = facts_of(11, 0, 10);
    (void)state;
    assert_verdict(f, PROGRESS_BEYOND_END, true);
    f.may_lead = true;
    assert_verdict(f, PROGRESS_CURRENT, false);
}

static void short_rewinds_and_small_rises_are_no_warning(void **state)
{
    struct progress_facts f = facts_of(10, 0, 1000);
    (void)state;
    f.highest = 20;
    assert_verdict(f, PROGRESS_REWOUND, false);
    f.rewound_ms = LIMIT_MS / 10;
    assert_verdict(f, PROGRESS_REWOUND, true);
    f.highest = 1001; /* the remedy for an offset beyond the end */
    assert_verdict(f, PROGRESS_BEHIND, false);

    f.rising_ms = LIMIT_MS;
    f.arrived = 900;
    f.risen = 89;
    assert_verdict(f, PROGRESS_BEHIND, false);
    f.risen = 90;
    assert_verdict(f, PROGRESS_FALLING_BEHIND, true);
    f.rising_ms--;
    assert_verdict(f, PROGRESS_BEHIND, false);
}

static int64_t lag_of(const struct progress_facts *facts, size_t n)
{
    struct progress_sum sum = { 0 };
    for (size_t i = 0; i < n; i++) {
        const struct progress_verdict verdict = progress_judge(&facts[i]);
        progress_add(&sum, &verdict);
    }
    return progress_lag(&sum);
}

static void a_sum_with_an_unknown_part_is_unknown(void **state)
{
    struct progress_facts all[] = { facts_of(-1, 5, 5), facts_of(1, 0, 4), facts_of(-1, 0, 9) };
    (void)state;
    assert_int_equal(lag_of(all, 0), -1);
    assert_int_equal(lag_of(all, 1), -1);
    assert_int_equal(lag_of(all, 2), 3);
    assert_int_equal(lag_of(all, 3), -1);
    all[2] = facts_of(3, -1, -1);
    assert_int_equal(lag_of(all, 3), -1);
    all[2] = facts_of(0, 0, INT64_MAX);
    assert_true(lag_of(all, 3) == INT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_partition_without_a_commit_warns_only_of_waiting_records),
        cmocka_unit_test(markers_are_neither_unread_nor_lost),
        cmocka_unit_test(only_a_mirror_may_be_beyond_the_end),
        cmocka_unit_test(short_rewinds_and_small_rises_are_no_warning),
        cmocka_unit_test(a_sum_with_an_unknown_part_is_unknown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
