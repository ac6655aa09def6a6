/* Rule 12: a replica stays in the ISR while it may still serve as the former leader, whatever
 * removes it. Node 1 has handed its partition over to node 2. */
#include "elector_case.h"

#include "meta/controller/elections/elector_plan.h"

#include <chronik/meta/impairment.h>

static struct elector_case t;

enum former_leader {
    UNINFORMED, /* it serves, and has not applied the change of the leader */
    INFORMED,
    GONE, /* its session has ended, and it is about to be fenced */
    FENCED,
    STOPPING,
    FORMER_LEADER_STATES,
};

static const struct image_topic *topic(void)
{
    return image_topic(t.image, text_of("t"));
}

static struct image_broker *broker_1(void)
{
    return (struct image_broker *)(uintptr_t)image_broker(t.image, 1);
}

static void begin_handed_over(void)
{
    begin(&t, 4);
    apply_topic(t.image, "t", 1, 1, ABC, 3);
    elector_hand_over(elect_on(&t), topic(), 0, 2);
    apply_changes(&t);
}

static struct elector *elect_beside(enum former_leader state)
{
    struct elector *e = elect_on(&t);
    elector_applied(e, 1, topic()->partitions[0].led_since - (state != INFORMED));
    broker_1()->fenced = state == FENCED;
    broker_1()->stopping = state == STOPPING;
    if (state == GONE) {
        elector_take_down(e, 1);
    }
    return e;
}

static void propose_without_1(struct elector *e, bool has_fetched)
{
    const struct elector_isr isr = { .members = ABC + 1,
                                     .n_members = 2,
                                     .informed = ABC,
                                     .n_informed = has_fetched,
                                     .recovery = -1 };
    elector_set_isr(e, topic(), 0, &isr);
}

static void by_silence(struct elector *e)
{
    propose_without_1(e, false);
}

static void by_lag(struct elector *e)
{
    propose_without_1(e, true);
}

static void by_fencing(struct elector *e)
{
    elector_take_down(e, 1);
    elector_fence(e);
}

static void by_restart(struct elector *e)
{
    elector_restart(e, &(struct elector_restart){ .broker = 1, .is_proven = true });
}

static void by_stop(struct elector *e)
{
    elector_stop(e, 1);
}

static void by_damage(struct elector *e)
{
    elector_damaged(e, topic(), 0, 1);
}

static void by_impairment(struct elector *e)
{
    broker_1()->impairment = IMPAIRMENT_FULL_DISK;
    elector_relieve(e);
}

static void by_move(struct elector *e)
{
    elector_reassign(e, topic(), 0, ABC + 1, 2, MOVE_BY_OPERATOR);
}

static void every_reason_meets_every_state(void **state)
{
    static const struct {
        void (*remove)(struct elector *e);
        bool waits; /* for an uninformed node; the other events prove that it does not lead */
    } EVENTS[] = {
        { by_silence, true },  { by_impairment, true }, { by_move, true },  { by_lag, false },
        { by_fencing, false }, { by_restart, false },   { by_stop, false }, { by_damage, false },
    };
    (void)state;
    for (size_t i = 0; i < countof(EVENTS); i++) {
        for (enum former_leader former = 0; former < FORMER_LEADER_STATES; former++) {
            bool stays = EVENTS[i].waits && former == UNINFORMED;
            begin_handed_over();
            EVENTS[i].remove(elect_beside(former));
            assert_int_equal(t.e.outcome.awaits_former_leader, stays);
            apply_changes(&t);
            const struct image_partition *p = partition_of(t.image, "t", 0);
            assert_int_equal(image_has(p->isr, p->n_isr, 1), stays);
            assert_int_equal(p->leader, 2);
            end(&t);
        }
    }
}

static void only_complete_replicas_stay_eligible(void **state)
{
    (void)state;
    for (enum isr_exit reason = ISR_EXIT_NONE + 1; reason < ISR_EXIT_COUNT; reason++) {
        begin_handed_over();
        struct plan plan = plan_for(elect_beside(FENCED), topic(), 0);
        plan.min_isr = 3;
        assert_true(plan_remove(&t.e, &plan, 1, reason));
        plan_update_eligible(&t.e, &plan);
        assert_int_equal(has(&plan.elr, 1), reason != ISR_EXIT_INCOMPLETE &&
                                                reason != ISR_EXIT_MOVED &&
                                                reason != ISR_EXIT_UNCLEAN);
        elector_release(&t.e);
        end(&t);
    }
}

/* Node 4 is being added and leads alone. The original replicas are eligible. */
static void a_cancelled_move_elects_no_rival_of_a_serving_leader(void **state)
{
    (void)state;
    begin(&t, 5);
    apply_topic(t.image, "t", 1, 1, ABC, 3);
    elector_reassign(elect_on(&t), topic(), 0, (int32_t[]){ 4, 5, 1 }, 3, MOVE_BY_OPERATOR);
    apply_changes(&t);
    set_isr(&t, (int32_t[]){ 1, 4 }, 2);
    elector_hand_over(elect_on(&t), topic(), 0, 4);
    apply_changes(&t);
    elect_on(&t)->defaults.min_insync_replicas = 2;
    elector_set_isr(&t.e, topic(), 0, &(struct elector_isr){ (int32_t[]){ 4 }, 1, .recovery = -1 });
    apply_changes(&t);
    assert_elr(partition_of(t.image, "t", 0), "1");

    elector_applied(elect_on(&t), 4, image_index(t.image));
    assert_int_equal(elector_cancel_move(&t.e, topic(), 0), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    assert_int_equal(t.e.n, 0);
    elector_release(&t.e);
    end(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_reason_meets_every_state),
        cmocka_unit_test(only_complete_replicas_stay_eligible),
        cmocka_unit_test(a_cancelled_move_elects_no_rival_of_a_serving_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
