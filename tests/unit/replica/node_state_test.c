/* What a node serves, for every combination of the facts that its state is derived from. */
#include "../../support/test.h"

#include <chronik/replica/node_state.h>

enum { TICKS_MAX = NODE_LEASE_LATE_TICKS + NODE_NEWLY_TICKS + 2 };

static void check_services(const struct node_facts *f, bool has_lease)
{
    bool is_outdated = !has_lease && f->is_outdated;
    bool may_be_replaced = !has_lease && f->has_quorum_elsewhere;
    bool is_late =
        may_be_replaced && !is_outdated && f->n_ticks_without_lease < NODE_LEASE_LATE_TICKS;
    assert_int_equal(node_state_serves(f, has_lease, SERVES_FINAL_ANSWERS),
                     has_lease && !f->is_stopping);
    assert_int_equal(node_state_serves(f, has_lease, SERVES_READS), !is_outdated);
    assert_int_equal(node_state_serves(f, has_lease, SERVES_FOLLOWER_READS),
                     !is_outdated && !f->is_set_aside);
    assert_int_equal(node_state_serves(f, has_lease, SERVES_LASTING_CONNECTIONS),
                     !is_outdated && (is_late || !may_be_replaced));
    assert_int_equal(node_state_serves(f, has_lease, SERVES_PROMPT_METADATA), !is_late);
    assert_int_equal(node_state_serves(f, has_lease, SERVES_RARE_METADATA),
                     !may_be_replaced ||
                         f->n_ticks_without_lease >= NODE_LEASE_LATE_TICKS + NODE_NEWLY_TICKS);
}

static void all_facts_lead_to_the_right_services(void **state)
{
    unsigned reached = 0;
    (void)state;
    for (unsigned bits = 0; bits < 32 * TICKS_MAX; bits++) {
        bool has_lease = bits & 1;
        const struct node_facts facts = { .is_set_aside = bits & 2,
                                          .is_stopping = bits & 4,
                                          .is_outdated = bits & 8,
                                          .has_quorum_elsewhere = bits & 16,
                                          .n_ticks_without_lease = bits / 32 };
        check_services(&facts, has_lease);
        reached |= 1U << node_state_of(&facts, has_lease);
    }
    assert_int_equal(reached, (1U << NODE_STATE_COUNT) - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_facts_lead_to_the_right_services),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
