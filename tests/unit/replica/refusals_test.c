/* What comes behind a refused batch has to wait for it: for a second, for that producer, in the
 * order of sequences; and how old a gap is. */
#include "../../support/test.h"

#include <chronik/replica/refusals.h>

#include <stdlib.h>

static const uint64_t NOW = 5 * NS_PER_S;
static const struct refusal_partition HERE = { { "a", 1 }, 0 };
static struct refusals r;

static struct batch batch_of(int64_t producer, int16_t epoch, int32_t sequence)
{
    return (struct batch){ .producer_id = producer,
                           .producer_epoch = epoch,
                           .base_sequence = sequence };
}

static void note(int64_t producer, int32_t sequence, uint64_t now)
{
    struct batch b = batch_of(producer, 0, sequence);
    refusals_note(&r, &HERE, &b, KAFKA_NOT_ENOUGH_REPLICAS, now);
}

static enum kafka_error decide(int64_t producer, int16_t epoch, int32_t sequence, uint64_t now)
{
    struct batch b = batch_of(producer, epoch, sequence);
    return refusals_decide(&r, &HERE, &b, now);
}

static bool is_young(int32_t sequence, uint64_t now)
{
    struct batch b = batch_of(7, 0, sequence);
    return refusals_gap_is_young(&r, &HERE, &b, now);
}

static int begin(void **state)
{
    (void)state;
    refusals_init(&r, 1);
    return 0;
}

static int end(void **state)
{
    (void)state;
    refusals_release(&r);
    return 0;
}

static void what_comes_behind_gets_the_same_error(void **state)
{
    static const struct refusal_partition THERE = { { "a", 1 }, 1 }, ELSEWHERE = { { "b", 1 }, 0 };
    struct batch behind = batch_of(7, 0, 15);
    (void)state;
    assert_int_equal(decide(7, 0, 10, NOW), KAFKA_NONE);
    note(7, 10, NOW);
    assert_int_equal(decide(7, 0, 15, NOW), KAFKA_NOT_ENOUGH_REPLICAS);
    assert_int_equal(decide(7, 0, 10, NOW), KAFKA_NONE); /* it has come again */
    assert_int_equal(decide(7, 0, 5, NOW), KAFKA_NONE);
    assert_int_equal(decide(7, 1, 15, NOW), KAFKA_NONE); /* another epoch of the producer */
    assert_int_equal(decide(8, 0, 15, NOW), KAFKA_NONE);
    assert_int_equal(refusals_decide(&r, &THERE, &behind, NOW), KAFKA_NONE);
    assert_int_equal(refusals_decide(&r, &ELSEWHERE, &behind, NOW), KAFKA_NONE);
}

static void the_lowest_sequence_counts(void **state)
{
    (void)state;
    note(7, 10, NOW);
    note(7, 15, NOW);
    assert_int_equal(decide(7, 0, 15, NOW), KAFKA_NOT_ENOUGH_REPLICAS);
    note(7, 3, NOW);
    assert_int_equal(decide(7, 0, 10, NOW), KAFKA_NOT_ENOUGH_REPLICAS);
    assert_int_equal(decide(7, 0, 3, NOW), KAFKA_NONE);
}

static void it_is_forgotten_once_a_batch_is_in_the_log(void **state)
{
    struct batch first = batch_of(7, 0, 10);
    (void)state;
    refusals_forget(&r, &HERE, &first);
    note(7, 10, NOW);
    assert_true(is_young(15, NOW));
    refusals_forget(&r, &HERE, &first);
    assert_int_equal(decide(7, 0, 15, NOW), KAFKA_NONE);
    assert_true(is_young(15, NOW + 60 * NS_PER_S)); /* another gap */
}

static void it_is_forgotten_a_second_after_the_last_refusal(void **state)
{
    (void)state;
    note(7, 10, NOW);
    assert_int_equal(decide(7, 0, 15, NOW + NS_PER_S - 1), KAFKA_NOT_ENOUGH_REPLICAS);
    note(7, 10, NOW + NS_PER_S - 1);
    assert_int_equal(decide(7, 0, 15, NOW + NS_PER_S), KAFKA_NOT_ENOUGH_REPLICAS);
    assert_int_equal(decide(7, 0, 15, NOW + 2 * NS_PER_S - 1), KAFKA_NONE);
    note(7, 15, NOW + 2 * NS_PER_S); /* an old one is replaced by a later sequence, too */
    assert_int_equal(decide(7, 0, 15, NOW + 2 * NS_PER_S), KAFKA_NONE);
}

/* The connection was not read meanwhile, or the network held the batches back. */
static void pipelined_batches_are_refused_once_however_late(void **state)
{
    (void)state;
    note(7, 0, NOW);
    for (int32_t i = 1; i <= 4; i++) {
        assert_int_equal(decide(7, 0, i, NOW + (uint64_t)i * 5 * NS_PER_S),
                         KAFKA_NOT_ENOUGH_REPLICAS);
    }
    assert_int_equal(decide(7, 0, 5, NOW + 25 * NS_PER_S), KAFKA_NOT_ENOUGH_REPLICAS);
    assert_int_equal(decide(7, 0, 1, NOW + 25 * NS_PER_S), KAFKA_NONE); /* no client has six */

    note(8, 0, NOW + 30 * NS_PER_S);
    assert_int_equal(decide(8, 0, 1, NOW + 35 * NS_PER_S), KAFKA_NOT_ENOUGH_REPLICAS);
    assert_int_equal(decide(8, 0, 1, NOW + 40 * NS_PER_S), KAFKA_NONE); /* the first is given up */
}

static void sequences_go_round(void **state)
{
    (void)state;
    note(7, INT32_MAX - 2, NOW);
    assert_int_equal(decide(7, 0, 2, NOW), KAFKA_NOT_ENOUGH_REPLICAS);
    assert_int_equal(decide(7, 0, INT32_MAX - 4, NOW), KAFKA_NONE);
}

/* Of the last one nothing is known: so it is refused once, and then it is known. */
static void more_than_are_remembered_come_again_one_after_the_other(void **state)
{
    (void)state;
    note(-1, -1, NOW); /* a producer without an id has no order */
    assert_int_equal(r.refused.n, 0);
    for (int64_t producer = 0; producer <= REFUSALS_MAX; producer++) {
        note(producer, 10, NOW);
    }
    assert_int_equal(decide(0, 0, 15, NOW), KAFKA_NOT_ENOUGH_REPLICAS);
    assert_int_equal(decide(0, 0, 10, NOW), KAFKA_NONE);
    assert_int_equal(decide(REFUSALS_MAX, 0, 15, NOW), KAFKA_NOT_LEADER_OR_FOLLOWER);
    uint64_t then = NOW + NS_PER_S;
    assert_int_equal(decide(REFUSALS_MAX, 0, 10, then - 1), KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(decide(REFUSALS_MAX, 0, 10, then), KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(decide(REFUSALS_MAX, 0, 15, then), KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(decide(REFUSALS_MAX, 0, 10, then), KAFKA_NONE);
}

/* However late the client comes again. */
static void a_gap_is_young_for_a_second(void **state)
{
    (void)state;
    assert_true(is_young(15, NOW));
    assert_true(is_young(12, NOW + NS_PER_S - 1));
    assert_false(is_young(15, NOW + NS_PER_S));
    assert_false(is_young(15, NOW + 300 * NS_PER_S));
    assert_true(is_young(15, NOW + 3600 * NS_PER_S)); /* another one */
}

static void of_too_many_gaps_none_is_young(void **state)
{
    (void)state;
    for (int64_t producer = 100; producer < 100 + REFUSALS_MAX; producer++) {
        struct batch b = batch_of(producer, 0, 10);
        assert_true(refusals_gap_is_young(&r, &HERE, &b, NOW));
    }
    assert_false(is_young(15, NOW));
}

/* Batches 0 and 1 went to another leader, and are never sent here again. */
static void a_batch_that_had_to_wait_is_awaited_in_turn(void **state)
{
    (void)state;
    const uint64_t later = NOW + 5 * NS_PER_S;
    note(7, 0, NOW);
    note(7, 1, NOW);
    for (int32_t sequence = 2; sequence < 7; sequence++) {
        assert_int_equal(decide(7, 0, sequence, later), KAFKA_NOT_ENOUGH_REPLICAS);
    }
    /* The second ends between two batches of the retry. */
    assert_int_equal(decide(7, 0, 2, later + GAP_YOUNG_NS - 1), KAFKA_NOT_ENOUGH_REPLICAS);
    assert_int_equal(decide(7, 0, 3, later + GAP_YOUNG_NS), KAFKA_NOT_ENOUGH_REPLICAS);
    assert_int_equal(decide(7, 0, 2, later + GAP_YOUNG_NS), KAFKA_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_batch_that_had_to_wait_is_awaited_in_turn, begin, end),
        cmocka_unit_test_setup_teardown(what_comes_behind_gets_the_same_error, begin, end),
        cmocka_unit_test_setup_teardown(the_lowest_sequence_counts, begin, end),
        cmocka_unit_test_setup_teardown(it_is_forgotten_once_a_batch_is_in_the_log, begin, end),
        cmocka_unit_test_setup_teardown(it_is_forgotten_a_second_after_the_last_refusal, begin,
                                        end),
        cmocka_unit_test_setup_teardown(pipelined_batches_are_refused_once_however_late, begin,
                                        end),
        cmocka_unit_test_setup_teardown(sequences_go_round, begin, end),
        cmocka_unit_test_setup_teardown(more_than_are_remembered_come_again_one_after_the_other,
                                        begin, end),
        cmocka_unit_test_setup_teardown(a_gap_is_young_for_a_second, begin, end),
        cmocka_unit_test_setup_teardown(of_too_many_gaps_none_is_young, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
