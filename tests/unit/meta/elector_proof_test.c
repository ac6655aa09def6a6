/* Elections that need proof of a complete log: after restarts, after damage, and of undecided
 * partitions. */
#include "elector_case.h"

#include <chronik/meta/features.h>

/* ---- new lives --------------------------------------------------------------------------------*/

static void an_unclean_restart_costs_the_place_when_others_are_up(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 3);
    apply_topic(t.image, "t", 1, 1, ABC, 3);
    restart(&t, 1, true);
    const struct image_partition *p = partition_of(t.image, "t", 0);
    assert_isr(p, "2 3");
    assert_elr(p, "");
    assert_int_equal(p->leader, 2);
    end(&t);
}

static void one_of_the_last_keeps_its_place_with_proof(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 3);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1 }, 1);
    restart(&t, 1, true);
    const struct image_partition *p = partition_of(t.image, "t", 0);
    assert_isr(p, "");
    assert_elr(p, "1");
    assert_int_equal(p->leader, -1);
    int32_t epoch = p->leader_epoch;
    unfence(&t, 1);
    p = partition_of(t.image, "t", 0);
    assert_int_equal(p->leader, 1);
    assert_isr(p, "1");
    assert_true(p->leader_epoch > epoch);
    end(&t);
}

static void without_proof_there_is_no_leader(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 3);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1 }, 1);
    restart(&t, 1, false);
    unfence(&t, 1);
    const struct image_partition *p = partition_of(t.image, "t", 0);
    assert_isr(p, "");
    assert_elr(p, "");
    assert_int_equal(p->leader, -1);
    assert_int_equal(p->last_leader, 1);
    end(&t);
}

/* Brokers lose their places in the partitions that are damaged, and in no others. */
static void damage_of_one_log_is_damage_of_one_log(void **state)
{
    (void)state;
    struct elector_case t;
    const struct log_end damaged[] = { { .topic_id = { { 1 } }, .partition = 1 },
                                       { .topic_id = { { 2 } }, .partition = 0 } };
    begin(&t, 3);
    apply_topic(t.image, "t", 1, 3, (int32_t[]){ 1 }, 1);
    elector_restart(elect_on(&t), &(struct elector_restart){ .broker = 1,
                                                             .is_proven = true,
                                                             .damaged = damaged,
                                                             .n_damaged = countof(damaged) });
    apply_changes(&t);
    assert_elr(partition_of(t.image, "t", 0), "1");
    assert_elr(partition_of(t.image, "t", 1), "");
    assert_elr(partition_of(t.image, "t", 2), "1");
    end(&t);
}

static void find_damage(struct elector_case *t, int32_t broker)
{
    elector_damaged(elect_on(t), image_topic(t->image, text_of("t")), 0, broker);
    apply_changes(t);
}

static void a_damaged_replica_is_replaced_by_an_in_sync_one(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 3);
    apply_topic(t.image, "t", 1, 1, ABC, 3);
    find_damage(&t, 3);
    const struct image_partition *p = partition_of(t.image, "t", 0);
    assert_int_equal(p->leader, 1);
    assert_int_equal(p->leader_epoch, 1); /* the leader forgets what 3 had */
    assert_isr(p, "1 2");
    find_damage(&t, 1);
    p = partition_of(t.image, "t", 0);
    assert_int_equal(p->leader, 2);
    assert_int_equal(p->leader_epoch, 2);
    assert_isr(p, "2");
    assert_elr(p, "");
    find_damage(&t, 2); /* no other replica has it all: it serves what verifies */
    p = partition_of(t.image, "t", 0);
    assert_int_equal(p->leader, 2);
    assert_int_equal(p->leader_epoch, 2);
    assert_isr(p, "2");
    end(&t);
}

/* Others could not follow it: they wait for what it cannot read. */
static void a_damaged_replica_that_leads_alone_is_replaced_by_an_eligible_one(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 3);
    apply_topic(t.image, "t", 1, 1, ABC, 3);
    fence(&t, 2);
    fence(&t, 3);
    find_damage(&t, 1); /* no other replica serves */
    const struct image_partition *p = partition_of(t.image, "t", 0);
    assert_int_equal(p->leader, 1);
    assert_elr(p, "3");
    unfence(&t, 3);
    find_damage(&t, 1);
    p = partition_of(t.image, "t", 0);
    assert_int_equal(p->leader, 3);
    assert_isr(p, "3");
    assert_elr(p, "");
    end(&t);
}

static void a_restarted_replica_stays_eligible(void **state)
{
    (void)state;
    struct elector_case t;
    begin(&t, 2);
    apply_topic(t.image, "t", 1, 1, (int32_t[]){ 1, 2 }, 2);
    restart(&t, 2, true);
    const struct image_partition *p = partition_of(t.image, "t", 0);
    assert_isr(p, "1");
    assert_elr(p, "2");
    end(&t);
}

/* Brokers 2 and 3 were restarted, after a power cut of all. */
static void begin_after_a_cut(struct elector_case *t, struct log_ends ends[2])
{
    begin(t, 3);
    apply_topic(t->image, "t", 1, 1, ABC, 3);
    fence(t, 1);
    fence(t, 2);
    fence(t, 3);
    assert_elr(partition_of(t->image, "t", 0), "2 3");
    for (int32_t i = 0; i < 2; i++) {
        ends[i].broker = i + 2;
        ends[i].epoch = apply_register(t->image, i + 2, 2, NULL);
    }
}

static void after_a_power_cut_the_longest_log_leads(void **state)
{
    (void)state;
    struct elector_case t;
    struct log_end logs[2] = { { { { 1 } }, 0, 4, 100, 0, 0, 0, 0 },
                               { { { 1 } }, 0, 5, 90, 0, 0, 0, 0 } };
    struct log_ends ends[2] = { { .items = &logs[0], .n = 1 }, { .items = &logs[1], .n = 1 } };
    begin_after_a_cut(&t, ends);
    unfence_with_ends(&t, 2, ends, 1);
    assert_true(t.e.outcome.awaits_ends); /* for 3 */
    assert_int_equal(partition_of(t.image, "t", 0)->leader, -1);
    unfence_with_ends(&t, 3, ends, 2);
    assert_false(t.e.outcome.awaits_ends);
    const struct image_partition *p = partition_of(t.image, "t", 0);
    assert_int_equal(p->leader, 3); /* the later epoch counts, before the offset */
    assert_isr(p, "3");
    assert_elr(p, "2");
    end(&t);
}

static void a_single_report_needs_an_unclean_election(void **state)
{
    (void)state;
    struct elector_case t;
    struct log_end log = { { { 1 } }, 0, 4, 100, 0, 0, 0, 0 };
    struct log_ends ends[2] = { { .items = &log, .n = 1 } };
    begin_after_a_cut(&t, ends);
    unfence_with_ends(&t, 2, ends, 1);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, -1);
    elect_on(&t)->ends = ends;
    t.e.n_ends = 1;
    t.e.ends_timed_out = true;
    elector_elect_leaderless(&t.e);
    apply_changes(&t);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, -1);
    assert_int_equal(t.e.outcome.stall.n_partitions, 1);
    elect_on(&t)->ends = ends;
    t.e.n_ends = 1;
    elector_elect(&t.e, image_topic(t.image, text_of("t")), 0, ELECT_UNCLEAN);
    apply_changes(&t);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 2);
    assert_int_equal(partition_of(t.image, "t", 0)->recovery, IMAGE_RECOVERING);
    assert_elr(partition_of(t.image, "t", 0), "");
    end(&t);
}

/* A new controller does not have the reports that its predecessor got. */
static void a_restart_without_a_report_is_no_proof(void **state)
{
    (void)state;
    struct elector_case t;
    struct log_ends ends[2];
    begin_after_a_cut(&t, ends);
    unfence(&t, 2);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, -1);
    end(&t);
}

/* Broker 3 has reported, and has been fenced again. */
static void a_log_is_proven_by_the_report_of_another_replica(void **state)
{
    (void)state;
    for (int32_t i = 0; i < 9; i++) {
        int32_t epoch = 3 + i / 3, offset = 99 + i % 3;
        struct elector_case t;
        struct log_end logs[2] = { { { { 1 } }, 0, epoch, offset, 0, 0, 0, 0 },
                                   { { { 1 } }, 0, 4, 100, 0, 0, 0, 0 } };
        struct log_ends ends[2] = { { .items = &logs[0], .n = 1 }, { .items = &logs[1], .n = 1 } };
        begin_after_a_cut(&t, ends);
        unfence_with_ends(&t, 2, ends, 2);
        elect_on(&t)->ends = ends;
        t.e.n_ends = 2;
        t.e.ends_timed_out = true;
        elector_elect_leaderless(&t.e);
        apply_changes(&t);
        assert_int_equal(partition_of(t.image, "t", 0)->leader, offset < 100 || epoch < 4 ? -1 : 2);
        end(&t);
    }
}

static void an_eligible_replica_that_was_up_all_the_time_leads_at_once(void **state)
{
    (void)state;
    struct elector_case t;
    struct log_end at_start = { { { 1 } }, 0, 4, 100, 0, 0, 0, 0 };
    begin(&t, 2);
    apply_topic(t.image, "t", 1, 1, ABC, 2);
    const struct log_ends ends = { 2, image_broker(t.image, 2)->epoch, &at_start, 1, 0 };
    fence(&t, 2);
    fence(&t, 1);
    unfence_with_ends(&t, 2, &ends, 1);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 2);
    end(&t);
}

/* ---- undecided partitions ---------------------------------------------------------------------*/

static void settle_directory(struct elector_case *t, int32_t id)
{
    const struct image_broker *b = image_broker(t->image, id);
    const struct command_settle_directory settles = { id, b->epoch, b->directories[0].id };
    assert_int_equal(apply_one(t->image, COMMAND_SETTLE_DIRECTORY, &settles).error, KAFKA_NONE);
}

/* As after a recovery of the metadata: t-0 is on all three brokers, and 2 had been away. */
static void begin_undecided(struct elector_case *t, struct log_ends ends[3])
{
    static struct log_end logs[] = { { { { 1 } }, 0, 5, 110, 1, 0, 0, 0 },
                                     { { { 1 } }, 0, 4, 900, 1, 0, 0, 0 },
                                     { { { 1 } }, 0, 5, 100, 1, 0, 0, 0 } };
    struct command_change_partitions_change change = command_change_partitions_change_default;
    begin(t, 3);
    apply_topic(t->image, "t", 1, 1, ABC, 3);
    change.topic_id = (struct uuid){ { 1 } };
    change.leader = -1;
    change.recovery = IMAGE_UNDECIDED;
    change.elr = (int32_t *)(uintptr_t)ABC;
    change.n_elr = 3;
    change.n_replicas = change.n_adding = change.n_removing = change.n_directories = -1;
    const struct command_change_partitions command = { &change, 1 };
    assert_int_equal(apply_one(t->image, COMMAND_CHANGE_PARTITIONS, &command).error, KAFKA_NONE);
    for (int32_t i = 0; i < 3; i++) {
        settle_directory(t, i + 1);
        ends[i] = (struct log_ends){ i + 1, image_broker(t->image, i + 1)->epoch, &logs[i], 1, 0 };
    }
}

/* Elects with these reports; `late`: after the time for which others are waited for. */
static const struct image_partition *
elect_undecided(struct elector_case *t, const struct log_ends *ends, size_t n, bool late)
{
    elect_on(t)->ends = ends;
    t->e.n_ends = n;
    t->e.ends_timed_out = late;
    elector_elect_leaderless(&t->e);
    return partition_of(t->image, "t", 0);
}

static void the_most_complete_replica_leads_an_undecided_partition(void **state)
{
    (void)state;
    struct elector_case t;
    struct log_ends ends[3];
    begin_undecided(&t, ends);
    elect_undecided(&t, ends + 1, 2, false);
    assert_int_equal(t.e.n, 0); /* 1 serves, and has not reported */
    assert_true(t.e.outcome.awaits_ends);
    elector_release(&t.e);
    elect_undecided(&t, ends + 1, 2, true);
    assert_int_equal(t.e.n, 0);
    assert_false(t.e.outcome.awaits_ends);
    assert_int_equal(t.e.outcome.stall.n_partitions, 1);
    assert_true(text_is(t.e.outcome.stall.topics, "t"));
    assert_ids(t.e.outcome.stall.brokers.ids, (unsigned)t.e.outcome.stall.brokers.n, "1");
    elector_release(&t.e);

    elect_undecided(&t, ends, 3, false);
    apply_changes(&t);
    const struct image_partition *p = partition_of(t.image, "t", 0);
    assert_int_equal(p->leader, 1);
    assert_int_equal(p->recovery, IMAGE_RECOVERING);
    assert_isr(p, "1");
    assert_elr(p, ""); /* the others have less */
    end(&t);
}

/* A leader has appended since. */
static void reports_from_before_the_last_leader_do_not_count(void **state)
{
    (void)state;
    struct elector_case t;
    struct log_ends ends[3];
    struct log_end old = { { { 1 } }, 0, 5, 110, 0, 0, 0, 0 };
    begin_undecided(&t, ends);
    ends[0].items = &old;
    elect_undecided(&t, ends, 3, true);
    assert_int_equal(t.e.n, 0);
    assert_ids(t.e.outcome.stall.brokers.ids, (unsigned)t.e.outcome.stall.brokers.n, "1");
    elector_release(&t.e);
    end(&t);
}

/* Replicas may have moved there, which the recovered metadata does not know. */
static void an_undecided_partition_waits_for_brokers_without_a_replica(void **state)
{
    (void)state;
    struct elector_case t;
    struct log_ends ends[3];
    begin_undecided(&t, ends);
    apply_register(t.image, 4, 1, NULL);
    elect_undecided(&t, ends, 3, true);
    assert_int_equal(t.e.n, 0);
    assert_ids(t.e.outcome.stall.brokers.ids, (unsigned)t.e.outcome.stall.brokers.n, "4");
    elector_release(&t.e);
    settle_directory(&t, 4);
    elect_undecided(&t, ends, 3, false);
    apply_changes(&t);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 1);
    end(&t);
}

static void an_operator_may_decide_with_what_is_there(void **state)
{
    (void)state;
    struct elector_case t;
    struct log_ends ends[3];
    begin_undecided(&t, ends);
    elect_on(&t)->ends = ends + 1;
    t.e.n_ends = 2;
    assert_int_equal(elector_elect(&t.e, image_topic(t.image, text_of("t")), 0, ELECT_UNCLEAN),
                     KAFKA_NONE);
    apply_changes(&t);
    assert_int_equal(partition_of(t.image, "t", 0)->leader, 3);
    assert_elr(partition_of(t.image, "t", 0), "");
    end(&t);
}

/* Restarts prove nothing there, and damage is no reason to do without the newest records. Only a
 * disk that is gone has none. */
static void replicas_of_an_undecided_partition_stay_eligible(void **state)
{
    (void)state;
    struct elector_case t;
    struct log_ends ends[3];
    const struct log_end damaged = { .topic_id = { { 1 } }, .partition = 0 };
    begin_undecided(&t, ends);
    restart(&t, 1, true);
    restart(&t, 2, false);
    elector_restart(elect_on(&t),
                    &(struct elector_restart){
                        .broker = 3, .is_proven = true, .damaged = &damaged, .n_damaged = 1 });
    apply_changes(&t);
    assert_elr(partition_of(t.image, "t", 0), "1 2 3");
    elector_restart(elect_on(&t), &(struct elector_restart){ .broker = 1, .is_lost = true });
    apply_changes(&t);
    assert_elr(partition_of(t.image, "t", 0), "2 3");
    end(&t);
}

/* ---- older copies of disks --------------------------------------------------------------------*/

/* Node 1 leads epoch 0, node 2 epoch 1, and node 1 epoch 2 with the ISR 1 and 2. */
static const struct image_partition *begin_in_epoch_2(struct elector_case *t)
{
    struct command_set_features_feature level = { text_of(LEVEL_FEATURE), LEVEL_OF_RECOVERY };
    begin(t, 3);
    apply_one(t->image, COMMAND_SET_FEATURES,
              &(struct command_set_features){ .features = &level, .n_features = 1 });
    apply_topic(t->image, "t", 1, 1, ABC, 3);
    fence(t, 1);
    unfence(t, 1);
    set_isr(t, ABC, 2);
    elector_elect(elect_on(t), image_topic(t->image, text_of("t")), 0, ELECT_PREFERRED);
    apply_changes(t);
    assert_int_equal(partition_of(t->image, "t", 0)->leader_epoch, 2);
    return partition_of(t->image, "t", 0);
}

static void restart_with_logs(struct elector_case *t, struct log_end logs[2])
{
    restart(t, 2, true);
    restart(t, 1, true);
    apply_state(t->image, 1, false);
    apply_state(t->image, 2, false);
    const struct log_ends ends[] = { { 1, image_broker(t->image, 1)->epoch, &logs[0], 1, 0 },
                                     { 2, image_broker(t->image, 2)->epoch, &logs[1], 1, 0 } };
    elect_on(t)->ends = ends;
    t->e.n_ends = 2;
    elector_elect_leaderless(&t->e);
    apply_changes(t);
}

static void restart_with_last_epochs(struct elector_case *t, int32_t of_1, int32_t of_2)
{
    struct log_end logs[] = { { { { 1 } }, 0, of_1, 10, 0, 0, 0, 0 },
                              { { { 1 } }, 0, of_2, 10, 0, 0, 0, 0 } };
    restart_with_logs(t, logs);
}

static void a_log_from_before_a_deletion_loses(void **state)
{
    (void)state;
    struct elector_case t;
    struct log_end logs[] = {
        { .topic_id = { { 1 } }, .last_epoch = 2, .offset = 10 },
        { .topic_id = { { 1 } }, .last_epoch = 2, .offset = 10, .start = 5 }
    };
    const struct image_partition *p = begin_in_epoch_2(&t);
    restart_with_logs(&t, logs);
    assert_int_equal(p->leader, 2);
    end(&t);
}

/* Broker 1 has led epoch 2 without writing a record, so only its log has that epoch. */
static void an_empty_epoch_does_not_undo_a_deletion(void **state)
{
    static const struct {
        int32_t last_epoch, record_epoch, start, leader, led_at;
    } CASES[] = {
        { 1, 1, 5, 2, 0 },   /* some records are deleted */
        { 1, 1, 5, 1, 1 },   /* a leader's report has no start */
        { 1, -1, 10, 2, 0 }, /* all records are deleted */
        { 1, 1, 0, 1, 0 },   /* no record is deleted */
        { 0, 0, 5, 1, 0 },   /* other records */
        { 0, -1, 10, 1, 0 }, /* other records, which are all deleted */
    };
    (void)state;
    for (size_t i = 0; i < countof(CASES); i++) {
        struct elector_case t;
        struct log_end logs[] = {
            { .topic_id = { { 1 } }, .last_epoch = 2, .record_epoch = 1, .offset = 10 },
            { .topic_id = { { 1 } },
              .last_epoch = CASES[i].last_epoch,
              .record_epoch = CASES[i].record_epoch,
              .offset = 10,
              .start = CASES[i].start }
        };
        const struct image_partition *p = begin_in_epoch_2(&t);
        logs[0].led_at = CASES[i].led_at;
        restart_with_logs(&t, logs);
        assert_int_equal(p->leader, CASES[i].leader);
        end(&t);
    }
}

static void a_log_that_ends_in_a_void_epoch_loses(void **state)
{
    (void)state;
    for (int32_t n_void = 0; n_void <= 1; n_void++) {
        struct elector_case t;
        const struct image_partition *p = begin_in_epoch_2(&t);
        elector_set_isr(elect_on(&t), image_topic(t.image, text_of("t")), 0,
                        &(struct elector_isr){ ABC, 2, .recovery = -1, .n_void_epochs = n_void });
        apply_changes(&t);
        restart_with_last_epochs(&t, 0, 1);
        assert_int_equal(p->leader, n_void > 0 ? 1 : 2);
        end(&t);
    }
}

static void only_the_election_of_a_restarted_replica_trusts_a_disk(void **state)
{
    (void)state;
    struct elector_case t;
    const struct image_partition *p = begin_in_epoch_2(&t);
    fence(&t, 2);
    fence(&t, 1);
    unfence(&t, 1);
    assert_int_equal(p->leader, 1);
    assert_int_equal(p->disk_epoch, 0);

    restart_with_last_epochs(&t, 2, 1);
    restart_with_last_epochs(&t, p->leader_epoch, 1);
    assert_int_equal(p->disk_epoch, p->leader_epoch);
    assert_int_equal(p->disk_last_epoch, 2); /* node 3 has missed both elections */

    set_isr(&t, ABC, 2);
    elector_reassign(elect_on(&t), image_topic(t.image, text_of("t")), 0, ABC, 2, MOVE_BY_OPERATOR);
    apply_changes(&t);
    assert_int_equal(p->recovered_epoch, p->disk_epoch); /* so node 3 keeps its log */
    end(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_unclean_restart_costs_the_place_when_others_are_up),
        cmocka_unit_test(one_of_the_last_keeps_its_place_with_proof),
        cmocka_unit_test(without_proof_there_is_no_leader),
        cmocka_unit_test(damage_of_one_log_is_damage_of_one_log),
        cmocka_unit_test(a_damaged_replica_is_replaced_by_an_in_sync_one),
        cmocka_unit_test(a_damaged_replica_that_leads_alone_is_replaced_by_an_eligible_one),
        cmocka_unit_test(a_restarted_replica_stays_eligible),
        cmocka_unit_test(after_a_power_cut_the_longest_log_leads),
        cmocka_unit_test(a_single_report_needs_an_unclean_election),
        cmocka_unit_test(a_restart_without_a_report_is_no_proof),
        cmocka_unit_test(a_log_is_proven_by_the_report_of_another_replica),
        cmocka_unit_test(an_eligible_replica_that_was_up_all_the_time_leads_at_once),
        cmocka_unit_test(the_most_complete_replica_leads_an_undecided_partition),
        cmocka_unit_test(reports_from_before_the_last_leader_do_not_count),
        cmocka_unit_test(an_undecided_partition_waits_for_brokers_without_a_replica),
        cmocka_unit_test(an_operator_may_decide_with_what_is_there),
        cmocka_unit_test(replicas_of_an_undecided_partition_stay_eligible),
        cmocka_unit_test(a_log_from_before_a_deletion_loses),
        cmocka_unit_test(an_empty_epoch_does_not_undo_a_deletion),
        cmocka_unit_test(a_log_that_ends_in_a_void_epoch_loses),
        cmocka_unit_test(only_the_election_of_a_restarted_replica_trusts_a_disk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
