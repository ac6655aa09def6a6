/* The verdict on a producer's batch, for every combination of facts. */
#include "../../support/test.h"

#include <chronik/replica/sequence_rule.h>

typedef void property(const struct sequence_facts *f, enum sequence_verdict v);

static void for_all_facts(property *holds)
{
    struct sequence_facts f;
    bool *flags[] = { &f.is_outdated,       &f.follows_refusal, &f.follows_failover,
                      &f.predates_failback, &f.is_rewind,       &f.is_unanswered,
                      &f.from_zero,         &f.is_handing_over, &f.lacks_permit,
                      &f.lacks_room,        &f.follows_wait };
    for (unsigned n = 0; n < (STANDING_COUNT * (FAMILY_CUMULATIVE + 1U)) << countof(flags); n++) {
        for (size_t i = 0; i < countof(flags); i++) {
            *flags[i] = (n >> i & 1) != 0;
        }
        f.standing = (n >> countof(flags)) % STANDING_COUNT;
        f.family = (n >> countof(flags)) / STANDING_COUNT;
        holds(&f, sequence_judge(&f));
    }
}

#define PROPERTY(name)                                                                             \
    static property name##_holds;                                                                  \
    static void name(void **state)                                                                 \
    {                                                                                              \
        (void)state;                                                                               \
        for_all_facts(name##_holds);                                                               \
    }                                                                                              \
    static void name##_holds(const struct sequence_facts *f, enum sequence_verdict v)

static bool is_late(const struct sequence_facts *f)
{
    return f->standing == STANDING_UNKNOWN || f->standing == STANDING_AHEAD;
}

static bool is_undisturbed(const struct sequence_facts *f)
{
    return !f->lacks_permit && !f->lacks_room && !f->follows_wait && !f->is_handing_over;
}

PROPERTY(a_duplicate_is_always_recognized)
{
    assert_int_equal(v == SEQUENCE_DUPLICATE, f->standing == STANDING_DUPLICATE);
}

/* The leader collects no other facts for such a batch. */
PROPERTY(the_next_batch_needs_only_its_permit)
{
    if (f->standing == STANDING_NEXT) {
        assert_int_equal(v, f->lacks_permit ? SEQUENCE_VERIFY : SEQUENCE_APPEND);
    }
}

PROPERTY(nothing_forbidden_is_appended)
{
    if (v == SEQUENCE_APPEND) {
        assert_false(f->lacks_permit);
        assert_false(f->lacks_room &&
                     (f->standing == STANDING_FIRST || f->standing == STANDING_UNKNOWN));
        assert_false(is_late(f) && (f->from_zero || f->is_handing_over));
        assert_true(standing_error(f->standing) == KAFKA_NONE ||
                    (f->standing == STANDING_AHEAD && f->is_outdated));
    }
    assert_true(v != SEQUENCE_REFUSE || standing_error(f->standing) != KAFKA_NONE);
    assert_true(v != SEQUENCE_WAIT || f->lacks_room || f->follows_wait);
}

PROPERTY(librdkafka_gets_no_final_answer_across_a_gap)
{
    if (f->family == FAMILY_CUMULATIVE && is_late(f) && !f->is_rewind && !f->is_unanswered) {
        assert_true(v == SEQUENCE_REWIND || v == SEQUENCE_VERIFY || v == SEQUENCE_WAIT);
    }
}

PROPERTY(evidence_of_a_gap_stops_a_batch)
{
    if (v == SEQUENCE_APPEND && !f->is_rewind && !f->is_unanswered) {
        bool is_orderly = f->family != FAMILY_FRAGILE;
        assert_false(is_late(f) && (f->follows_refusal || f->follows_failover) && is_orderly);
        assert_false(standing_is_stranger(f->standing) && f->predates_failback && !f->from_zero &&
                     is_orderly);
    }
}

PROPERTY(a_batch_that_is_known_to_be_in_order_gets_no_error)
{
    if ((f->standing == STANDING_FIRST || f->standing == STANDING_RESUMED) && is_undisturbed(f) &&
        !f->predates_failback) {
        assert_int_equal(v, SEQUENCE_APPEND);
    }
}

PROPERTY(only_new_producers_wait_and_their_batches_stay_in_order)
{
    if (f->standing == STANDING_RESUMED || (f->standing == STANDING_FIRST && !f->lacks_room)) {
        assert_int_not_equal(v, SEQUENCE_WAIT);
    }
    if (f->standing == STANDING_UNKNOWN && f->follows_refusal && f->follows_wait && !f->is_rewind &&
        !f->is_unanswered) {
        assert_int_not_equal(v, SEQUENCE_APPEND);
    }
}

/* A rewind gets the same answers, so no producer is refused forever. */
PROPERTY(without_evidence_other_clients_get_kafkas_answer)
{
    bool is_calm = !f->follows_refusal && !f->follows_failover && !f->predates_failback;
    bool is_trusted = f->family == FAMILY_FRAGILE || (f->family == FAMILY_ORDERLY && is_calm);
    if (!is_undisturbed(f) || !(f->is_rewind || f->is_unanswered || is_trusted)) {
        return;
    }
    assert_int_not_equal(v, SEQUENCE_REWIND);
    if (is_late(f)) {
        bool is_expired = f->standing == STANDING_UNKNOWN || f->is_outdated;
        assert_int_equal(v, is_expired && !f->from_zero ? SEQUENCE_APPEND : SEQUENCE_GAP);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_duplicate_is_always_recognized),
        cmocka_unit_test(the_next_batch_needs_only_its_permit),
        cmocka_unit_test(nothing_forbidden_is_appended),
        cmocka_unit_test(librdkafka_gets_no_final_answer_across_a_gap),
        cmocka_unit_test(evidence_of_a_gap_stops_a_batch),
        cmocka_unit_test(a_batch_that_is_known_to_be_in_order_gets_no_error),
        cmocka_unit_test(only_new_producers_wait_and_their_batches_stay_in_order),
        cmocka_unit_test(without_evidence_other_clients_get_kafkas_answer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
