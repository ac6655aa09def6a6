/* What the controller decides when replicas move to other brokers. */
#include "decide_case.h"

/* Asks for other replicas of partition 0 of "t"; `n` -1 cancels. */
static enum kafka_error move_to(struct decide_case *t, const int32_t *replicas, int32_t n,
                                bool allow_factor_change)
{
    struct meta_reassign_request_partition partition = { .replicas = (int32_t *)(uintptr_t)replicas,
                                                         .n_replicas = n };
    struct meta_reassign_request_topic topic = { .name = text_of("t"),
                                                 .partitions = &partition,
                                                 .n_partitions = 1 };
    const struct meta_reassign_request request = { .topics = &topic,
                                                   .n_topics = 1,
                                                   .allow_factor_change = allow_factor_change };
    decide_and_apply(t, META_REASSIGN, &request);
    const struct meta_reassign_response *r = t->response;
    assert_int_equal(r->topics[0].partitions[0].message.data != NULL,
                     r->topics[0].partitions[0].error != KAFKA_NONE);
    return (enum kafka_error)r->topics[0].partitions[0].error;
}

static void assert_moves(const struct decide_case *t, const char *replicas, const char *isr,
                         const char *adding, const char *removing)
{
    const struct image_partition *p = partition_of(t->image, "t", 0);
    assert_ids(p->replicas, p->n_replicas, replicas);
    assert_isr(p, isr);
    assert_ids(p->adding, p->n_adding, adding);
    assert_ids(p->removing, p->n_removing, removing);
}

/* The leader's new in-sync set. */
static void sync(struct decide_case *t, const int32_t *ids, int32_t n)
{
    const struct image_partition *p = partition_of(t->image, "t", 0);
    struct meta_change_isr_request_member members[8];
    for (int32_t i = 0; i < n; i++) {
        members[i] = (struct meta_change_isr_request_member){ ids[i], -1 };
    }
    assert_int_equal(change_isr(t, p->leader, 0, 0, members, n), KAFKA_NONE);
}

static void lose(struct decide_case *t, int32_t broker)
{
    const struct command_id id = { .node = -1 };
    t->c.nodes[broker - 1].gone = true;
    decision_release(&t->d);
    decision_init(&t->d, &t->arena, &id, 0);
    controller_decide_duty(&t->c, &t->d);
    apply_decision(t->image, &t->d);
}

static void raise_level(struct decide_case *t)
{
    struct command_set_features_feature f = { text_of(LEVEL_FEATURE), LEVEL_OF_MOVES };
    const struct command_set_features c = { .features = &f, .n_features = 1 };
    assert_int_equal(apply_one(t->image, COMMAND_SET_FEATURES, &c).error, KAFKA_NONE);
}

/* All that the controller does by itself, moves that can end among it. */
static void do_duties(struct decide_case *t)
{
    const struct command_id id = { .node = -1 };
    t->c.moves.scan = SCAN_DUE;
    do {
        decision_release(&t->d);
        decision_init(&t->d, &t->arena, &id, 0);
        controller_decide_duty(&t->c, &t->d);
        if (t->d.n > 0) {
            apply_decision(t->image, &t->d);
        }
    } while (t->d.n > 0);
}

static void a_leader_goes_when_it_knows_its_successor(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 3, NULL);
    raise_level(&t);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 2, 1 }, 2);
    t.c.nodes[1].applied = image_index(t.image);
    assert_int_equal(move_to(&t, (int32_t[]){ 3, 1 }, 2, false), KAFKA_NONE);
    sync(&t, (int32_t[]){ 2, 1, 3 }, 3);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 3);
    assert_moves(&t, "3 1 2", "2 1 3", "3", "2");
    do_duties(&t);
    assert_int_equal(t.c.moves.scan, SCAN_WAITS);
    assert_moves(&t, "3 1 2", "2 1 3", "3", "2");
    t.c.nodes[1].applied = image_index(t.image);
    do_duties(&t);
    assert_moves(&t, "3 1", "1 3", "", "");
    end(&t);
}

/* A new replica that leads already does not when the move is called off. */
static void a_cancelled_leader_goes_when_it_knows_its_successor(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 4, NULL);
    raise_level(&t);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2 }, 2);
    assert_int_equal(move_to(&t, (int32_t[]){ 3, 4 }, 2, false), KAFKA_NONE);
    sync(&t, (int32_t[]){ 1, 2, 3 }, 3);
    t.c.balance.is_due = true;
    do_duties(&t);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 3);
    t.c.nodes[2].applied = image_index(t.image);
    assert_int_equal(move_to(&t, NULL, -1, true), KAFKA_NONE);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 1);
    assert_moves(&t, "1 2 3 4", "1 2 3", "", "3 4");
    t.c.nodes[2].applied = image_index(t.image);
    do_duties(&t);
    assert_moves(&t, "1 2", "1 2", "", "");
    end(&t);
}

static void a_move_ends_when_all_new_replicas_are_in_sync(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 5, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2, 3 }, 3);
    assert_int_equal(move_to(&t, (int32_t[]){ 1, 4, 5 }, 3, false), KAFKA_NONE);
    assert_moves(&t, "1 4 5 2 3", "1 2 3", "4 5", "2 3");
    sync(&t, (int32_t[]){ 1, 2, 3, 4 }, 4);
    assert_moves(&t, "1 4 5 2 3", "1 2 3 4", "4 5", "2 3");
    int32_t epoch = partition_of(t.image, "t", 0)->leader_epoch;
    sync(&t, (int32_t[]){ 1, 2, 3, 4, 5 }, 5);
    assert_moves(&t, "1 4 5", "1 4 5", "", "");
    assert_elr(partition_of(t.image, "t", 0), "");
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 1);
    assert_int_equal(partition_of(t.image, "t", 0)->leader_epoch, epoch); /* it goes on */
    end(&t);
}

/* Without the departing replica, the partition would refuse writes with acks=all. */
static void a_move_waits_until_enough_remaining_replicas_are_in_sync(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 4, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2, 3 }, 3);
    sync(&t, (int32_t[]){ 1 }, 1);
    assert_int_equal(move_to(&t, (int32_t[]){ 4, 2, 3 }, 3, false), KAFKA_NONE);
    sync(&t, (int32_t[]){ 1, 4 }, 2);
    assert_moves(&t, "4 2 3 1", "1 4", "4", "1");
    sync(&t, (int32_t[]){ 1, 4, 2 }, 3);
    assert_moves(&t, "4 2 3", "4 2", "", "");
    end(&t);
}

static void a_leader_that_is_to_go_hands_over_at_the_end(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 3, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1 }, 1);
    assert_int_equal(move_to(&t, (int32_t[]){ 3 }, 1, false), KAFKA_NONE);
    assert_moves(&t, "3 1", "1", "3", "1");
    sync(&t, (int32_t[]){ 1, 3 }, 2);
    assert_moves(&t, "3", "3", "", "");
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 3);
    end(&t);
}

static void replicas_are_taken_away_and_reordered_at_once(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 3, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2, 3 }, 3);
    assert_int_equal(move_to(&t, (int32_t[]){ 3, 2, 1 }, 3, false), KAFKA_NONE);
    assert_moves(&t, "3 2 1", "1 2 3", "", "");
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 1);
    assert_int_equal(move_to(&t, (int32_t[]){ 3 }, 1, false), KAFKA_INVALID_REPLICATION_FACTOR);
    assert_int_equal(move_to(&t, (int32_t[]){ 3 }, 1, true), KAFKA_NONE);
    assert_moves(&t, "3", "3", "", "");
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 3);
    end(&t);
}

static void a_move_that_is_asked_for_again_goes_on(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 4, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2 }, 2);
    assert_int_equal(move_to(&t, (int32_t[]){ 3, 4 }, 2, false), KAFKA_NONE);
    sync(&t, (int32_t[]){ 1, 2, 3 }, 3);
    assert_int_equal(move_to(&t, (int32_t[]){ 3, 4 }, 2, false), KAFKA_NONE);
    assert_moves(&t, "3 4 1 2", "1 2 3", "3 4", "1 2"); /* 3 is still one that was added */
    end(&t);
}

static void a_move_can_be_cancelled_and_replaced(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 5, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2 }, 2);
    assert_int_equal(move_to(&t, NULL, -1, true), KAFKA_NO_REASSIGNMENT_IN_PROGRESS);
    assert_int_equal(move_to(&t, (int32_t[]){ 3, 4 }, 2, false), KAFKA_NONE);
    assert_moves(&t, "3 4 1 2", "1 2", "3 4", "1 2");
    sync(&t, (int32_t[]){ 1, 2, 3 }, 3);
    assert_int_equal(move_to(&t, NULL, -1, true), KAFKA_NONE);
    assert_moves(&t, "1 2", "1 2", "", "");
    assert_int_equal(move_to(&t, (int32_t[]){ 3, 4 }, 2, false), KAFKA_NONE);
    assert_int_equal(move_to(&t, (int32_t[]){ 1, 5 }, 2, false), KAFKA_NONE);
    assert_moves(&t, "1 5 2", "1 2", "5", "2"); /* the others had nothing yet */
    sync(&t, (int32_t[]){ 1, 2, 5 }, 3);
    assert_moves(&t, "1 5", "1 5", "", "");
    end(&t);
}

/* All that was acknowledged may be on the new replicas alone. */
static void a_move_is_not_cancelled_when_only_the_new_replicas_have_the_records(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 3, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1 }, 1);
    const struct command_change_configs c = { .type = IMAGE_TOPIC,
                                              .name = text_of("t"),
                                              .n_changes = 1,
                                              .changes = &(struct command_change_configs_change){
                                                  text_of("min.insync.replicas"), text_of("1") } };
    apply_one(t.image, COMMAND_CHANGE_CONFIGS, &c);
    assert_int_equal(move_to(&t, (int32_t[]){ 2, 3 }, 2, true), KAFKA_NONE);
    sync(&t, (int32_t[]){ 1, 2 }, 2);
    lose(&t, 1);
    assert_moves(&t, "2 3 1", "2", "2 3", "1");
    lose(&t, 2);
    assert_elr(partition_of(t.image, "t", 0), "2");
    assert_int_equal(move_to(&t, NULL, -1, true), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    assert_elr(partition_of(t.image, "t", 0), "2");
    end(&t);
}

static void replicas_that_come_and_go_are_64_at_most(void **state)
{
    (void)state;
    struct decide_case t;
    int32_t ids[IMAGE_REPLICAS_MAX];
    for (int32_t i = 0; i < IMAGE_REPLICAS_MAX; i++) {
        ids[i] = i + 2;
    }
    begin(&t, 1, NULL);
    for (int32_t i = 0; i < IMAGE_REPLICAS_MAX; i++) {
        apply_register(t.image, ids[i], 1, NULL);
        apply_state(t.image, ids[i], false);
    }
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1 }, 1);
    assert_int_equal(move_to(&t, ids, IMAGE_REPLICAS_MAX, true), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    assert_int_equal(move_to(&t, ids, IMAGE_REPLICAS_MAX - 1, true), KAFKA_NONE);
    assert_int_equal(partition_of(t.image, "t", 0)->n_replicas, IMAGE_REPLICAS_MAX);
    end(&t);
}

/* A client that has heard no answer asks again: the new replica is not in sync for that. */
static void a_move_that_is_asked_for_twice_ends_no_earlier(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 3, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2 }, 2);
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(move_to(&t, (int32_t[]){ 1, 3 }, 2, false), KAFKA_NONE);
        assert_moves(&t, "1 3 2", "1 2", "3", "2");
    }
    sync(&t, (int32_t[]){ 1, 2, 3 }, 3);
    assert_moves(&t, "1 3", "1 3", "", "");
    end(&t);
}

static void moves_that_cannot_be_are_refused(void **state)
{
    (void)state;
    struct decide_case t;
    begin(&t, 3, NULL);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2 }, 2);
    assert_int_equal(move_to(&t, NULL, 0, true), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    assert_int_equal(move_to(&t, (int32_t[]){ 1, 1 }, 2, true), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    assert_int_equal(move_to(&t, (int32_t[]){ 1, 9 }, 2, true), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    assert_int_equal(move_to(&t, (int32_t[]){ 1, -1 }, 2, true), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    assert_moves(&t, "1 2", "1 2", "", "");
    assert_int_equal(partition_of(t.image, "t", 0)->epoch, 0);
    assert_int_equal(move_to(&t, (int32_t[]){ 1, 2 }, 2, true), KAFKA_NONE); /* as it is */
    assert_int_equal(partition_of(t.image, "t", 0)->epoch, 0);
    end(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_move_ends_when_all_new_replicas_are_in_sync),
        cmocka_unit_test(a_move_waits_until_enough_remaining_replicas_are_in_sync),
        cmocka_unit_test(a_leader_that_is_to_go_hands_over_at_the_end),
        cmocka_unit_test(replicas_are_taken_away_and_reordered_at_once),
        cmocka_unit_test(a_leader_goes_when_it_knows_its_successor),
        cmocka_unit_test(a_cancelled_leader_goes_when_it_knows_its_successor),
        cmocka_unit_test(a_move_that_is_asked_for_again_goes_on),
        cmocka_unit_test(a_move_can_be_cancelled_and_replaced),
        cmocka_unit_test(a_move_is_not_cancelled_when_only_the_new_replicas_have_the_records),
        cmocka_unit_test(replicas_that_come_and_go_are_64_at_most),
        cmocka_unit_test(a_move_that_is_asked_for_twice_ends_no_earlier),
        cmocka_unit_test(moves_that_cannot_be_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
