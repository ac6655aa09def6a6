/* Elections of partition leaders. */
#include "elector_case.h"

/* ---- going and coming -------------------------------------------------------------------------*/

static void the_next_in_sync_replica_leads_when_a_broker_dies(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 3);
    apply_topic(t.image, "t", 1, 20, ABC, 3);
    apply_topic(t.image, "u", 2, 1, (int32_t[]){ 3, 2 }, 2);
    uint64_t entries = image_index(t.image);
    fence(&t, 1);
    assert_int_equal(image_index(t.image), entries + 2); /* one command for all partitions */
    for (int32_t i = 0; i < 20; i++) {
        const struct image_partition *p = partition_of(t.image, "t", i);
        assert_int_equal(p->leader, 2);
        assert_int_equal(p->leader_epoch, 1);
        assert_isr(p, "2 3");
        assert_elr(p, "");
    }
    assert_int_equal(partition_of(t.image, "u", 0)->epoch, 0); /* does not concern it */
    end(&t);
}

/* A rack of a large cluster, say. */
static void any_number_of_brokers_may_die_at_once(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 100);
    for (int32_t i = 0; i < 80; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%d", i);
        apply_topic(t.image, name, (uint8_t)(i + 1), 1, (int32_t[]){ i + 1, 100 }, 2);
    }
    elect_on(&t);
    for (int32_t i = 0; i < 80; i++) {
        elector_take_down(&t.e, i + 1);
    }
    elector_fence(&t.e);
    assert_int_equal(t.e.n, 80);
    apply_changes(&t);
    for (int32_t i = 0; i < 80; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%d", i);
        assert_int_equal(partition_of(t.image, name, 0)->leader, 100);
    }
    end(&t);
}

static void members_that_leave_a_set_below_the_minimum_stay_eligible(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 3);
    apply_topic(t.image, "t", 1, 1, ABC, 3);
    fence(&t, 1);
    fence(&t, 2);
    const struct image_partition *p = partition_of(t.image, "t", 0);
    assert_isr(p, "3");
    assert_elr(p, "2"); /* min.insync.replicas is 2 */
    assert_int_equal(p->leader, 3);
    fence(&t, 3);
    p = partition_of(t.image, "t", 0);
    assert_isr(p, "");
    assert_elr(p, "2 3");
    assert_int_equal(p->leader, -1);
    assert_int_equal(p->last_leader, 3);

    unfence(&t, 1); /* it may lack what was acknowledged since */
    assert_int_equal(partition_of(t.image, "t", 0)->leader, -1);
    unfence(&t, 2);
    p = partition_of(t.image, "t", 0);
    assert_int_equal(p->leader, 2);
    assert_isr(p, "2");
    assert_elr(p, "3");
    end(&t);
}

static void a_dead_leader_is_not_replaced_by_one_that_is_not_in_sync(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 2);
    const struct command_change_configs c = { .type = IMAGE_TOPIC,
                                              .name = text_of("t"),
                                              .n_changes = 1,
                                              .changes = &(struct command_change_configs_change){
                                                  text_of("min.insync.replicas"), text_of("1") } };
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2 }, 2);
    apply_one(t.image, COMMAND_CHANGE_CONFIGS, &c);
    fence(&t, 2);
    const struct image_partition *p = partition_of(t.image, "t", 0);
    assert_isr(p, "1");
    assert_elr(p, ""); /* one in sync is enough for this topic */
    unfence(&t, 2);
    fence(&t, 1);
    p = partition_of(t.image, "t", 0);
    assert_int_equal(p->leader, -1);
    assert_elr(p, "1");
    end(&t);
}

/* Both had everything when they went. The one that leads alone may acknowledge alone. */
static void with_a_minimum_of_one_only_the_last_leader_is_eligible(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 2);
    const struct command_change_configs c = { .type = IMAGE_TOPIC,
                                              .name = text_of("t"),
                                              .n_changes = 1,
                                              .changes = &(struct command_change_configs_change){
                                                  text_of("min.insync.replicas"), text_of("1") } };
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2 }, 2);
    apply_one(t.image, COMMAND_CHANGE_CONFIGS, &c);
    elector_take_down(elect_on(&t), 1);
    elector_take_down(&t.e, 2);
    elector_fence(&t.e);
    apply_changes(&t);
    apply_state(t.image, 1, true);
    apply_state(t.image, 2, true);
    assert_elr(partition_of(t.image, "t", 0), "1 2");
    unfence(&t, 1);
    assert_isr(partition_of(t.image, "t", 0), "1");
    assert_elr(partition_of(t.image, "t", 0), "");
    fence(&t, 1);
    unfence(&t, 2);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, -1);
    end(&t);
}

static void unclean_elections_need_leave(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 2);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2 }, 2);
    restart(&t, 2, false);
    apply_state(t.image, 2, false);
    assert_isr(partition_of(t.image, "t", 0), "1");
    assert_elr(partition_of(t.image, "t", 0), "");
    fence(&t, 1);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, -1);

    const struct image_topic *topic = image_topic(t.image, text_of("t"));
    struct elector *e = elect_on(&t);
    assert_int_equal(elector_elect(e, topic, 0, ELECT_PREFERRED),
                     KAFKA_PREFERRED_LEADER_NOT_AVAILABLE);
    assert_int_equal(elector_elect(e, topic, 0, ELECT_UNCLEAN), KAFKA_NONE);
    apply_changes(&t);
    const struct image_partition *p = partition_of(t.image, "t", 0);
    assert_int_equal(p->leader, 2);
    assert_isr(p, "2");
    assert_elr(p, "");
    assert_int_equal(p->recovery, IMAGE_RECOVERING);
    e = elect_on(&t);
    assert_int_equal(elector_elect(e, topic, 0, ELECT_UNCLEAN), KAFKA_ELECTION_NOT_NEEDED);
    elector_release(e);
    end(&t);
}

/* The leader learns so that what it had proposed before cannot be applied any more. */
static void the_same_in_sync_set_again_begins_a_partition_epoch(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 3);
    apply_topic(t.image, "t", 1, 1, ABC, 3);
    set_isr(&t, (int32_t[]){ 1, 2 }, 2);
    int32_t epoch = partition_of(t.image, "t", 0)->epoch;
    int32_t leader_epoch = partition_of(t.image, "t", 0)->leader_epoch;
    set_isr(&t, (int32_t[]){ 1, 2 }, 2);
    assert_isr(partition_of(t.image, "t", 0), "1 2");
    assert_int_equal(partition_of(t.image, "t", 0)->epoch, epoch + 1);
    assert_int_equal(partition_of(t.image, "t", 0)->leader_epoch, leader_epoch);
    end(&t);
}

static void an_unclean_election_prefers_the_longest_log(void **state)
{
    (void)state;
    struct elector_case t;
    struct log_end logs[] = { { { { 1 } }, 0, 4, 100, 0, 0, 0, 0 },
                              { { { 1 } }, 0, 4, 120, 0, 0, 0, 0 } };
    begin(&t, 3);
    apply_topic(t.image, "t", 1, 1, ABC, 3);
    restart(&t, 2, false);
    restart(&t, 3, false);
    apply_state(t.image, 2, false);
    apply_state(t.image, 3, false);
    fence(&t, 1);
    logs[0].leader_epoch = logs[1].leader_epoch = partition_of(t.image, "t", 0)->leader_epoch;
    const struct log_ends ends[] = { { 2, image_broker(t.image, 2)->epoch, &logs[0], 1, 0 },
                                     { 3, image_broker(t.image, 3)->epoch, &logs[1], 1, 0 } };
    elect_on(&t)->ends = ends;
    t.e.n_ends = 2;
    assert_int_equal(elector_elect(&t.e, image_topic(t.image, text_of("t")), 0, ELECT_UNCLEAN),
                     KAFKA_NONE);
    apply_changes(&t);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 3);
    end(&t);
}

/* A replica that was away may have more than the new leader, and must learn that it may cut it. */
static void an_unclean_election_is_over_when_all_replicas_have_followed(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 3);
    apply_topic(t.image, "t", 1, 1, ABC, 3);
    restart(&t, 2, false);
    restart(&t, 3, false);
    apply_state(t.image, 2, false);
    apply_state(t.image, 3, false);
    fence(&t, 1);
    assert_int_equal(
        elector_elect(elect_on(&t), image_topic(t.image, text_of("t")), 0, ELECT_UNCLEAN),
        KAFKA_NONE);
    apply_changes(&t);
    set_isr(&t, (int32_t[]){ 2, 3 }, 2);
    assert_int_equal(partition_of(t.image, "t", 0)->recovery, IMAGE_RECOVERING);
    unfence(&t, 1);
    set_isr(&t, (int32_t[]){ 2, 3, 1 }, 3);
    assert_int_equal(partition_of(t.image, "t", 0)->recovery, IMAGE_RECOVERED);
    end(&t);
}

static void a_topic_may_allow_unclean_elections(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 2);
    const struct command_change_configs c = { .type = IMAGE_TOPIC,
                                              .name = text_of("t"),
                                              .n_changes = 1,
                                              .changes = &(struct command_change_configs_change){
                                                  text_of("unclean.leader.election.enable"),
                                                  text_of("true") } };
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2 }, 2);
    restart(&t, 2, false);
    apply_one(t.image, COMMAND_CHANGE_CONFIGS, &c);
    apply_state(t.image, 2, false);
    fence(&t, 1);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 2);
    assert_int_equal(partition_of(t.image, "t", 0)->recovery, IMAGE_RECOVERING);
    end(&t);
}

/* ---- stopping and balancing -------------------------------------------------------------------*/

static void a_broker_that_stops_hands_over_first(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 3);
    apply_topic(t.image, "t", 1, 1, ABC, 3);
    apply_topic(t.image, "alone", 2, 1, (int32_t[]){ 1 }, 1);
    apply_topic(t.image, "follows", 3, 1, (int32_t[]){ 2, 1 }, 2);
    elector_stop(elect_on(&t), 1);
    apply_changes(&t);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 2);
    assert_isr(partition_of(t.image, "t", 0), "2 3");
    assert_int_equal(partition_of(t.image, "alone", 0)->leader, 1); /* serves to the end */
    assert_isr(partition_of(t.image, "follows", 0), "2");
    end(&t);
}

static void a_stopping_leader_is_replaced_by_the_next_replica_in_sync(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 3);
    apply_topic(t.image, "t", 1, 1, ABC, 3);
    fence(&t, 2);
    fence(&t, 3);
    elector_stop(elect_on(&t), 1);
    apply_changes(&t);
    const struct image_partition *p = partition_of(t.image, "t", 0);
    assert_int_equal(p->leader, 1); /* no other replica is in sync */
    assert_int_equal(p->leader_epoch, 0);

    unfence(&t, 3);
    elector_take_down(elect_on(&t), 1);
    elector_set_isr(&t.e, image_topic(t.image, text_of("t")), 0,
                    &(struct elector_isr){ (int32_t[]){ 1, 3 }, 2, .recovery = -1 });
    apply_changes(&t);
    p = partition_of(t.image, "t", 0);
    assert_int_equal(p->leader, 3);
    assert_isr(p, "3");
    assert_elr(p, "1"); /* it has everything, and min.insync.replicas is 2 */
    end(&t);
}

static void a_move_does_not_count_on_a_stopping_leader(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 4);
    apply_topic(t.image, "t", 1, 1, ABC, 3);
    const struct image_topic *topic = image_topic(t.image, text_of("t"));
    elector_reassign(elect_on(&t), topic, 0, (int32_t[]){ 4, 1 }, 2, MOVE_BY_OPERATOR);
    apply_changes(&t);

    elector_take_down(elect_on(&t), 1);
    elector_set_isr(&t.e, topic, 0,
                    &(struct elector_isr){ (int32_t[]){ 1, 2, 4 }, 3, .recovery = -1 });
    apply_changes(&t);
    const struct image_partition *p = partition_of(t.image, "t", 0);
    assert_int_equal(p->n_isr, 2); /* min.insync.replicas */
    set_isr(&t, (int32_t[]){ 1, 2, 4 }, 3);
    assert_int_equal(partition_of(t.image, "t", 0)->n_replicas, 2);
    end(&t);
}

static void preferred_leaders_get_their_partitions_back(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 3);
    apply_topic(t.image, "t", 1, 10, ABC, 3);
    fence(&t, 1);
    unfence(&t, 1);
    elector_balance(elect_on(&t), NULL, 100);
    assert_int_equal(t.e.n, 0); /* not in sync yet */
    elector_release(&t.e);
    struct elector *e = elect_on(&t);
    for (int32_t i = 0; i < 10; i++) {
        elector_set_isr(e, image_topic(t.image, text_of("t")), i,
                        &(struct elector_isr){ (int32_t[]){ 2, 3, 1 }, 3, .recovery = -1 });
    }
    apply_changes(&t);
    elector_balance(elect_on(&t), NULL, 4);
    assert_int_equal(t.e.n, 4);
    apply_changes(&t);
    elector_balance(elect_on(&t), NULL, 100);
    assert_int_equal(t.e.n, 6);
    apply_changes(&t);
    for (int32_t i = 0; i < 10; i++) {
        assert_int_equal(partition_of(t.image, "t", i)->leader, 1);
    }
    end(&t);
}

/* Whatever happens: a leader is in sync and serves, members of the in-sync set are replicas, none
 * is both in sync and only eligible, and epochs rise. */
static void elections_keep_their_promises_whatever_happens(void **state)
{
    (void)state;
    struct elector_case t;
    struct prng prng;
    int32_t epochs[8] = { 0 };
    struct log_end logs[8];
    struct log_ends ends[5] = { 0 };
    unsigned leaderless = 0, led = 0;
    begin(&t, 5);
    prng_init(&prng, 9);
    for (int32_t i = 0; i < 8; i++) {
        char name[16];
        int32_t ids[3] = { 1 + i % 5, 1 + (i + 1) % 5, 1 + (i + 3) % 5 };
        snprintf(name, sizeof name, "t%d", i);
        apply_topic(t.image, name, (uint8_t)(i + 1), 1, ids, 3);
        logs[i] = (struct log_end){ .topic_id = { { (uint8_t)(i + 1) } } };
    }
    for (unsigned round = 0; round < 3000; round++) {
        int32_t broker = (int32_t)(1 + prng_below(&prng, 5));
        bool fenced = image_broker(t.image, broker)->fenced;
        if (prng_percent(&prng, 20)) {
            restart(&t, broker, true);
        } else if (fenced) {
            ends[broker - 1] = (struct log_ends){ broker, image_broker(t.image, broker)->epoch,
                                                  logs, countof(logs), 0 };
            unfence_with_ends(&t, broker, ends, countof(ends));
        } else {
            fence(&t, broker);
        }
        for (int32_t i = 0; i < 8; i++) {
            char name[16];
            snprintf(name, sizeof name, "t%d", i);
            const struct image_partition *p = partition_of(t.image, name, 0);
            assert_true(p->epoch >= epochs[i]);
            epochs[i] = p->epoch;
            for (unsigned k = 0; k < p->n_isr; k++) {
                assert_true(image_has(p->replicas, p->n_replicas, p->isr[k]));
                assert_false(image_has(p->elr, p->n_elr, p->isr[k]));
                assert_false(image_broker(t.image, p->isr[k])->fenced);
            }
            assert_true(p->n_isr + p->n_elr > 0); /* a replica has what was acknowledged */
            if (p->leader >= 0) {
                assert_true(image_has(p->isr, p->n_isr, p->leader));
                led++;
            } else {
                assert_int_equal(p->n_isr, 0);
                leaderless++;
            }
        }
    }
    assert_true(led > 1000 && leaderless > 100);
    end(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_next_in_sync_replica_leads_when_a_broker_dies),
        cmocka_unit_test(any_number_of_brokers_may_die_at_once),
        cmocka_unit_test(members_that_leave_a_set_below_the_minimum_stay_eligible),
        cmocka_unit_test(a_dead_leader_is_not_replaced_by_one_that_is_not_in_sync),
        cmocka_unit_test(with_a_minimum_of_one_only_the_last_leader_is_eligible),
        cmocka_unit_test(unclean_elections_need_leave),
        cmocka_unit_test(the_same_in_sync_set_again_begins_a_partition_epoch),
        cmocka_unit_test(an_unclean_election_prefers_the_longest_log),
        cmocka_unit_test(an_unclean_election_is_over_when_all_replicas_have_followed),
        cmocka_unit_test(a_topic_may_allow_unclean_elections),
        cmocka_unit_test(a_broker_that_stops_hands_over_first),
        cmocka_unit_test(a_stopping_leader_is_replaced_by_the_next_replica_in_sync),
        cmocka_unit_test(a_move_does_not_count_on_a_stopping_leader),
        cmocka_unit_test(preferred_leaders_get_their_partitions_back),
        cmocka_unit_test(elections_keep_their_promises_whatever_happens),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
