/* The in-sync set as the leader sees it: what is committed, which members are proposed (rules 5, 6,
 * 7 and 9 of docs/develop/durability.md). Followers are made up: the tests say what they say. */
#include "replica_fixture.h"

#include <chronik/storage/log.h>

static struct replica_fixture fx;
static struct partition *p;

/* Node 1 leads with ten records that are durable there. */
static void begin(int min_isr, bool in_sync)
{
    replica_fixture_init(&fx, min_isr);
    make_topic(&fx, 3, in_sync);
    p = partition_at(&fx, 1);
    put_records(&fx, 1, 10);
    run_durable(&fx, 1);
}

static void end(void)
{
    replica_fixture_release(&fx);
}

static void hear(int32_t follower, int64_t broker_epoch, int64_t end_offset, int64_t durable_end)
{
    const struct isr_ends ends = { .end = end_offset, .durable_end = durable_end };
    isr_progress(p, follower, broker_epoch, &ends);
}

static void says(int32_t follower, int64_t end_offset, int64_t durable_end)
{
    hear(follower, epoch_of(&fx, follower), end_offset, durable_end);
    run_ms(&fx, 1);
}

static void begins(int32_t follower, int64_t offset)
{
    isr_follower_starts(p, follower, epoch_of(&fx, follower), offset);
}

static const struct asked *proposal(unsigned i)
{
    assert_true(i < fx.nodes[1].meta.n_asked);
    return &fx.nodes[1].meta.asked[i];
}

static void answer(unsigned i, enum kafka_error error)
{
    const struct asked asked = *proposal(i);
    struct meta_change_isr_response_partition one = { .error = (int16_t)error };
    const struct meta_change_isr_response response = { .partitions = &one, .n_partitions = 1 };
    fx.nodes[1].meta.n_asked--;
    assert_int_equal(fx.nodes[1].meta.n_asked, i);
    asked.done(asked.arg, error == KAFKA_REQUEST_TIMED_OUT ? error : KAFKA_NONE,
               error == KAFKA_REQUEST_TIMED_OUT ? NULL : &response);
    run_ms(&fx, 1);
}

static void committed_is_what_all_in_sync_replicas_have_durably(void **state)
{
    (void)state;
    begin(2, true);
    assert_int_equal(p->high_watermark, 0);
    begins(2, 10);
    begins(3, 10);
    says(2, 10, 7);
    assert_int_equal(p->high_watermark, 0); /* nothing is known of node 3 */
    says(3, 10, 5);
    assert_int_equal(p->high_watermark, 5);
    says(3, 10, 9);
    assert_int_equal(p->high_watermark, 7);
    says(2, 10, 10);
    says(3, 10, 10);
    assert_int_equal(p->high_watermark, 10);
    end();
}

static void no_follower_counts_for_more_than_the_leader_has_durably(void **state)
{
    (void)state;
    begin(2, true);
    begins(2, 10);
    begins(3, 10);
    put_records(&fx, 1, 1);
    hear(2, epoch_of(&fx, 2), 11, 11);
    hear(3, epoch_of(&fx, 3), 11, 11);
    assert_int_equal(log_durable_end(p->log), 10);
    assert_int_equal(isr_committed_end(p), 10);
    hear(2, epoch_of(&fx, 2), 12, 12); /* more than there is: nonsense */
    hear(2, epoch_of(&fx, 2), 10, 11); /* durable, but not written: nonsense */
    assert_int_equal(p->isr.followers[0].durable_end, 11);
    run_durable(&fx, 1);
    assert_int_equal(p->high_watermark, 11);
    end();
}

static void nothing_is_committed_while_the_set_is_too_small(void **state)
{
    (void)state;
    begin(2, false);
    assert_false(isr_is_large_enough(p));
    begins(2, 10);
    says(2, 10, 10);
    assert_int_equal(p->high_watermark, 0);
    change(&fx, 1, "12");
    tell(&fx, 1);
    run_ms(&fx, 1);
    assert_int_equal(p->high_watermark, 10);
    change(&fx, 1, "1"); /* and it does not go back, nor on */
    tell(&fx, 1);
    put_records(&fx, 1, 1);
    run_durable(&fx, 1);
    assert_int_equal(p->high_watermark, 10);
    end();
}

static void min_isr_is_never_more_than_there_are_replicas(void **state)
{
    (void)state;
    replica_fixture_init(&fx, 3);
    make_topic(&fx, 2, true);
    p = partition_at(&fx, 1);
    assert_true(isr_is_large_enough(p));
    change(&fx, 1, "1");
    tell(&fx, 1);
    assert_false(isr_is_large_enough(p));
    end();
}

/* Else a topic with one replica could not be written to until it has three. */
static void replicas_that_are_being_added_are_not_waited_for(void **state)
{
    (void)state;
    begin(2, false);
    const struct image_partition *now = image_partition(fx.image, &p->topic->id, 0);
    struct image_partition state_of = *now;
    assert_false(isr_is_large_enough(p));
    state_of.n_adding = 2;
    isr_follow(p, &state_of, false);
    p->topic->config.adding_count = true; /* as long as older releases are there */
    assert_false(isr_is_large_enough(p));
    p->topic->config.adding_count = false;
    assert_true(isr_is_large_enough(p));
    partition_appended(p);
    run_ms(&fx, 1);
    assert_int_equal(p->high_watermark, 10);
    end();
}

static void a_follower_joins_when_it_has_what_is_committed(void **state)
{
    (void)state;
    begin(1, false);
    assert_int_equal(p->high_watermark, 10);
    begins(2, 4);
    says(2, 9, 9);
    assert_int_equal(fx.nodes[1].meta.n_asked, 0);
    says(2, 10, 10);
    assert_int_equal(fx.nodes[1].meta.n_asked, 1);
    const struct asked *asked = proposal(0);
    assert_int_equal(asked->partition.n_isr, 2);
    assert_int_equal(asked->partition.leader_epoch, p->leader_epoch);
    assert_int_equal(asked->partition.partition_epoch, p->partition_epoch);
    assert_int_equal(asked->members[0].broker, 1);
    assert_int_equal(asked->members[0].epoch, epoch_of(&fx, 1));
    assert_int_equal(asked->members[1].broker, 2);
    assert_int_equal(asked->members[1].epoch, epoch_of(&fx, 2));
    end();
}

static void a_follower_must_catch_up_after_an_unclean_election_too(void **state)
{
    (void)state;
    begin(1, false);
    change(&fx, -1, "");
    change_uncleanly(&fx, 1);
    tell(&fx, 1);
    run_durable(&fx, 1);
    assert_true(p->recovering && p->role == PARTITION_LEADER);
    begins(2, 4);
    says(2, 9, 9);
    assert_int_equal(fx.nodes[1].meta.n_asked, 0);
    says(2, 10, 10);
    assert_int_equal(proposal(0)->partition.n_isr, 2);
    end();
}

static void delete_below(int64_t offset)
{
    assert_int_equal(partition_delete_records(p, offset), 0);
    while (!log_start_is_durable(p->log)) {
        run_ms(&fx, 1);
    }
    run_ms(&fx, 1);
}

/* Else it could become the leader, and what was deleted would be there again. */
static void a_follower_joins_when_it_has_deleted_as_much(void **state)
{
    (void)state;
    begin(1, false);
    delete_below(6);
    assert_int_equal(p->low_watermark, 6);
    begins(2, 10);
    isr_progress(p, 2, epoch_of(&fx, 2), &(struct isr_ends){ 5, 10, 10, 0 });
    run_ms(&fx, 1);
    assert_int_equal(fx.nodes[1].meta.n_asked, 0);
    isr_progress(p, 2, epoch_of(&fx, 2), &(struct isr_ends){ 6, 10, 10, 0 });
    run_ms(&fx, 1);
    assert_int_equal(fx.nodes[1].meta.n_asked, 1);
    end();
}

static void nothing_is_deleted_for_good_while_the_set_is_too_small(void **state)
{
    (void)state;
    begin(2, true);
    change(&fx, 1, "1"); /* the others are eligible now */
    tell(&fx, 1);
    delete_below(6);
    assert_int_equal(log_start_offset(p->log), 6);
    assert_int_equal(p->low_watermark, 0);
    end();
}

static void a_proposed_member_counts_until_the_answer_is_known(void **state)
{
    (void)state;
    begin(1, false);
    begins(2, 10);
    says(2, 10, 10);
    put_records(&fx, 1, 5);
    run_durable(&fx, 1);
    assert_int_equal(p->high_watermark, 10); /* old members only: it would be 15 */
    answer(0, KAFKA_REQUEST_TIMED_OUT);      /* it may yet be applied */
    assert_int_equal(p->high_watermark, 10);
    assert_int_equal(fx.nodes[1].meta.n_asked, 1); /* asked again */
    answer(0, KAFKA_INELIGIBLE_REPLICA);
    assert_int_equal(p->high_watermark, 10); /* this one was refused, the other is not known */
    change(&fx, 1, "1"); /* the partition epoch moves on: both are void, and it is asked anew */
    tell(&fx, 1);
    run_ms(&fx, 1);
    assert_int_equal(proposal(0)->partition.partition_epoch, p->partition_epoch);
    assert_int_equal(p->high_watermark, 10);
    answer(0, KAFKA_INELIGIBLE_REPLICA);
    assert_int_equal(p->high_watermark, 15);
    end();
}

static void a_refused_proposal_is_forgotten(void **state)
{
    (void)state;
    begin(1, false);
    begins(2, 10);
    says(2, 10, 10);
    answer(0, KAFKA_INELIGIBLE_REPLICA);
    put_records(&fx, 1, 5);
    run_durable(&fx, 1);
    assert_int_equal(p->high_watermark, 15);
    end();
}

/* The controller may yet apply what was proposed: only another partition epoch tells. */
static void a_dead_follower_that_may_have_joined_is_asked_about(void **state)
{
    (void)state;
    begin(1, false);
    begins(2, 10);
    says(2, 10, 10);
    put_records(&fx, 1, 5);
    run_durable(&fx, 1);
    answer(0, KAFKA_REQUEST_TIMED_OUT);
    answer(0, KAFKA_INELIGIBLE_REPLICA); /* the controller has fenced it */
    assert_int_equal(fx.nodes[1].meta.n_asked, 0);
    ((struct image_broker *)image_broker(fx.image, 2))->fenced = true;
    isr_broker_changed(&fx.nodes[1].replicas);
    run_ms(&fx, 1);
    assert_int_equal(proposal(0)->partition.n_isr, 1); /* as it is: so that the epoch moves on */
    assert_int_equal(p->high_watermark, 10);
    change(&fx, 1, "1");
    tell(&fx, 1);
    run_ms(&fx, 1);
    assert_int_equal(p->high_watermark, 15);
    end();
}

/* The first answer was lost. The controller knows then that it has done something for the request,
 * and not what it had refused. */
static void consent_that_changes_nothing_is_none(void **state)
{
    (void)state;
    begin(1, false);
    begins(2, 10);
    says(2, 10, 10);
    put_records(&fx, 1, 5);
    run_durable(&fx, 1);
    answer(0, KAFKA_NONE);
    assert_int_equal(p->high_watermark, 15);
    says(2, 15, 15);
    assert_int_equal(fx.nodes[1].meta.n_asked, 1); /* and it is proposed again */
    end();
}

/* The default session is 1,500 ms. */
static void a_former_leader_stays_a_member_until_its_lease_has_ended(void **state)
{
    (void)state;
    begin(1, true);
    config_set_put(&fx.file, text_of("replica.lag.time.max.ms"), text_of("300"));
    run_ms(&fx, 600); /* node 3 never fetches, so it may be the former leader */
    ((struct image_partition *)partition_metadata(p))->leader_epoch++;
    tell(&fx, 1); /* this neither ends nor restarts the wait */
    run_ms(&fx, 700);
    begins(2, 10);
    says(2, 10, 10);
    isr_check_lag(&fx.nodes[1].replicas);
    run_ms(&fx, 1);
    assert_int_equal(fx.nodes[1].meta.n_asked, 0);
    assert_int_equal(p->high_watermark, 0);
    run_ms(&fx, 400);
    assert_int_equal(proposal(0)->partition.n_isr, 2);
    assert_int_equal(proposal(0)->members[1].broker, 2);
    end();
}

static void a_member_that_knows_its_leader_gets_only_the_lag_time(void **state)
{
    (void)state;
    begin(1, true);
    config_set_put(&fx.file, text_of("replica.lag.time.max.ms"), text_of("300"));
    begins(2, 10);
    begins(3, 0);
    says(2, 10, 10);
    run_ms(&fx, 320);
    isr_check_lag(&fx.nodes[1].replicas);
    run_ms(&fx, 1);
    assert_int_equal(proposal(0)->partition.n_isr, 2);
    assert_int_equal(proposal(0)->members[1].broker, 2);
    end();
}

static void a_member_that_lags_counts_until_it_has_left(void **state)
{
    (void)state;
    begin(1, true);
    config_set_put(&fx.file, text_of("replica.lag.time.max.ms"), text_of("2000"));
    begins(2, 10);
    says(2, 10, 10); /* node 3 never comes */
    isr_check_lag(&fx.nodes[1].replicas);
    run_ms(&fx, 1);
    assert_int_equal(fx.nodes[1].meta.n_asked, 0); /* it has its time */
    run_ms(&fx, 2020);
    isr_check_lag(&fx.nodes[1].replicas);
    run_ms(&fx, 1);
    assert_int_equal(fx.nodes[1].meta.n_asked, 1);
    assert_int_equal(proposal(0)->partition.n_isr, 2);
    assert_int_equal(proposal(0)->members[1].broker, 2);
    assert_int_equal(proposal(0)->partition.n_informed, 0);
    assert_int_equal(p->high_watermark, 0);
    change(&fx, 1, "12");
    tell(&fx, 1);
    run_ms(&fx, 1);
    assert_int_equal(p->high_watermark, 10);
    end();
}

static void lag_continues_in_the_next_epoch_of_the_same_leader(void **state)
{
    (void)state;
    begin(1, true);
    config_set_put(&fx.file, text_of("replica.lag.time.max.ms"), text_of("2000"));
    run_ms(&fx, 1200); /* node 3 never fetches */
    int32_t epoch = p->leader_epoch;
    ((struct image_partition *)partition_metadata(p))->leader_epoch++;
    tell(&fx, 1);
    run_ms(&fx, 820);
    assert_int_equal(p->leader_epoch, epoch + 1);
    begins(2, 10);
    says(2, 10, 10);
    isr_check_lag(&fx.nodes[1].replicas);
    run_ms(&fx, 1);
    assert_int_equal(fx.nodes[1].meta.n_asked, 1);
    assert_int_equal(proposal(0)->partition.n_isr, 2);
    assert_int_equal(proposal(0)->members[1].broker, 2);
    end();
}

static void an_idle_time_is_no_lag(void **state)
{
    (void)state;
    begin(1, true);
    config_set_put(&fx.file, text_of("replica.lag.time.max.ms"), text_of("1000"));
    for (int32_t node = 2; node <= 3; node++) {
        begins(node, 10);
        says(node, 10, 10);
    }
    run_ms(&fx, 1020);
    isr_check_lag(&fx.nodes[1].replicas);
    run_ms(&fx, 1);
    put_records(&fx, 1, 1);
    isr_check_lag(&fx.nodes[1].replicas);
    run_ms(&fx, 1);
    assert_int_equal(fx.nodes[1].meta.n_asked, 0);
    end();
}

static void a_member_that_stalls_at_the_high_watermark_stays_out(void **state)
{
    (void)state;
    begin(2, true);
    begins(2, 10);
    begins(3, 7);
    says(2, 10, 10);
    says(3, 7, 7);
    assert_int_equal(p->high_watermark, 7);
    change(&fx, 1, "12");
    tell(&fx, 1);
    says(3, 7, 7);
    assert_int_equal(fx.nodes[1].meta.n_asked, 0);
    assert_int_equal(p->high_watermark, 10);
    says(3, 10, 10);
    assert_int_equal(proposal(0)->partition.n_isr, 3);
    end();
}

static void what_an_earlier_life_had_does_not_count(void **state)
{
    (void)state;
    begin(1, false);
    begins(2, 10);
    says(2, 10, 8);
    int64_t earlier = epoch_of(&fx, 2);
    begin_new_life(&fx, 2);
    hear(2, earlier, 10, 10); /* still on its way when the process ended */
    run_ms(&fx, 1);
    assert_int_equal(fx.nodes[1].meta.n_asked, 0); /* it fetched in another life (KIP-903) */
    hear(2, epoch_of(&fx, 2), 10, 10);             /* nor has the new one begun to fetch */
    run_ms(&fx, 1);
    assert_int_equal(fx.nodes[1].meta.n_asked, 0);
    begins(2, 3);
    assert_int_equal(p->isr.followers[0].durable_end, -1);
    says(2, 10, 10);
    assert_int_equal(fx.nodes[1].meta.n_asked, 1);
    assert_int_equal(proposal(0)->members[1].epoch, epoch_of(&fx, 2));
    end();
}

static void a_follower_that_begins_lower_has_lost_the_rest(void **state)
{
    (void)state;
    begin(2, true);
    begins(2, 10);
    begins(3, 10);
    says(2, 10, 10);
    begins(2, 6);
    says(3, 10, 10);
    assert_int_equal(p->high_watermark, 6);
    end();
}

static void a_fenced_broker_is_not_proposed(void **state)
{
    (void)state;
    begin(1, false);
    const struct image_broker *broker = image_broker(fx.image, 2);
    ((struct image_broker *)broker)->fenced = true;
    begins(2, 10);
    says(2, 10, 10);
    assert_int_equal(fx.nodes[1].meta.n_asked, 0);
    ((struct image_broker *)broker)->fenced = false;
    ((struct image_broker *)broker)->stopping = true;
    isr_broker_changed(&fx.nodes[1].replicas);
    run_ms(&fx, 1);
    assert_int_equal(fx.nodes[1].meta.n_asked, 0);
    ((struct image_broker *)broker)->stopping = false;
    isr_broker_changed(&fx.nodes[1].replicas);
    run_ms(&fx, 1);
    assert_int_equal(fx.nodes[1].meta.n_asked, 1);
    end();
}

static void a_new_epoch_forgets_what_followers_said(void **state)
{
    (void)state;
    begin(1, true);
    begins(2, 10);
    begins(3, 10);
    says(2, 10, 10);
    says(3, 10, 10);
    assert_int_equal(p->high_watermark, 10);
    change(&fx, -1, "12");
    tell(&fx, 1);
    change(&fx, 1, "12");
    tell(&fx, 1);
    put_records(&fx, 1, 1);
    run_durable(&fx, 1);
    says(2, 11, 11); /* of the epoch before, or of a link that has not begun in this one */
    assert_int_equal(p->high_watermark, 10);
    begins(2, 11);
    says(2, 11, 11);
    assert_int_equal(p->high_watermark, 11);
    end();
}

static void give_racks(const char *racks)
{
    for (int32_t id = 1; id <= 3; id++) {
        struct image_broker *broker = (struct image_broker *)image_broker(fx.image, id);
        free(broker->rack);
        broker->rack = mem_sprintf("%c", racks[id - 1]);
    }
}

static void consumers_are_sent_to_a_replica_in_their_rack(void **state)
{
    (void)state;
    begin(2, true);
    begins(2, 10);
    begins(3, 10);
    says(2, 10, 10);
    says(3, 10, 10);
    struct text b = text_of("b");
    assert_int_equal(isr_preferred(p, b, 5), -1); /* no follower has reported */
    give_racks("abc");
    assert_int_equal(isr_preferred(p, b, 5), 2);
    assert_int_equal(isr_preferred(p, text_of("c"), 5), 3);
    assert_int_equal(isr_preferred(p, text_of("a"), 5), -1);
    assert_int_equal(isr_preferred(p, text_of("d"), 5), -1);
    assert_int_equal(isr_preferred(p, TEXT_NULL, 5), -1);
    assert_int_equal(isr_preferred(p, b, 10), 2);
    assert_int_equal(isr_preferred(p, b, 11), -1); /* it has not so much */
    isr_progress(p, 2, epoch_of(&fx, 2), &(struct isr_ends){ 6, 10, 10, 0 });
    assert_int_equal(isr_preferred(p, b, 5), -1); /* nor any more what is older */
    assert_int_equal(isr_preferred(p, b, 6), 2);
    give_racks("bbb");
    assert_int_equal(isr_preferred(p, b, 6), -1); /* the leader is as near */
    give_racks("abb");
    put_records(&fx, 1, 1);
    isr_progress(p, 3, epoch_of(&fx, 3), &(struct isr_ends){ 0, 11, 10, 0 });
    assert_int_equal(isr_preferred(p, b, 6), 3); /* it has more */
    change(&fx, 1, "12");
    tell(&fx, 1);
    assert_int_equal(isr_preferred(p, b, 6), 2); /* the other is not in sync */
    run_durable(&fx, 1);
    end();
}

static void inherited_records_are_committed_when_the_skipped_epochs_are_void(void **state)
{
    (void)state;
    begin(2, true);
    set_level(&fx, LEVEL_OF_RECOVERY);
    change(&fx, 2, "12");
    change(&fx, 1, "12");
    tell(&fx, 1);
    begins(2, 10);
    says(2, 10, 5);
    assert_int_equal(fx.nodes[1].meta.n_asked, 0);
    says(2, 10, 10);
    assert_int_equal(p->high_watermark, 0);
    assert_int_equal(proposal(0)->partition.n_void_epochs, 1);

    struct command_change_partitions_change c = blank_change(&fx);
    c.void_after = 0;
    apply_change(&fx, &c);
    tell(&fx, 1);
    answer(0, KAFKA_NONE);
    assert_int_equal(p->high_watermark, 10);
    end();
}

static void an_ordinary_failover_commits_without_the_controller(void **state)
{
    (void)state;
    begin(2, true);
    set_level(&fx, LEVEL_OF_RECOVERY);
    put_records(&fx, 2, 10);
    run_durable(&fx, 2);
    change(&fx, 2, "23");
    tell(&fx, 2);
    p = partition_at(&fx, 2);
    begins(3, 10);
    says(3, 10, 10);
    assert_int_equal(p->high_watermark, 10);
    assert_int_equal(fx.nodes[2].meta.n_asked, 0);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(committed_is_what_all_in_sync_replicas_have_durably),
        cmocka_unit_test(no_follower_counts_for_more_than_the_leader_has_durably),
        cmocka_unit_test(nothing_is_committed_while_the_set_is_too_small),
        cmocka_unit_test(min_isr_is_never_more_than_there_are_replicas),
        cmocka_unit_test(replicas_that_are_being_added_are_not_waited_for),
        cmocka_unit_test(a_follower_joins_when_it_has_what_is_committed),
        cmocka_unit_test(a_follower_must_catch_up_after_an_unclean_election_too),
        cmocka_unit_test(a_follower_joins_when_it_has_deleted_as_much),
        cmocka_unit_test(nothing_is_deleted_for_good_while_the_set_is_too_small),
        cmocka_unit_test(a_proposed_member_counts_until_the_answer_is_known),
        cmocka_unit_test(a_refused_proposal_is_forgotten),
        cmocka_unit_test(a_dead_follower_that_may_have_joined_is_asked_about),
        cmocka_unit_test(consent_that_changes_nothing_is_none),
        cmocka_unit_test(a_former_leader_stays_a_member_until_its_lease_has_ended),
        cmocka_unit_test(a_member_that_knows_its_leader_gets_only_the_lag_time),
        cmocka_unit_test(a_member_that_lags_counts_until_it_has_left),
        cmocka_unit_test(lag_continues_in_the_next_epoch_of_the_same_leader),
        cmocka_unit_test(an_idle_time_is_no_lag),
        cmocka_unit_test(a_member_that_stalls_at_the_high_watermark_stays_out),
        cmocka_unit_test(what_an_earlier_life_had_does_not_count),
        cmocka_unit_test(a_follower_that_begins_lower_has_lost_the_rest),
        cmocka_unit_test(a_fenced_broker_is_not_proposed),
        cmocka_unit_test(a_new_epoch_forgets_what_followers_said),
        cmocka_unit_test(consumers_are_sent_to_a_replica_in_their_rack),
        cmocka_unit_test(inherited_records_are_committed_when_the_skipped_epochs_are_void),
        cmocka_unit_test(an_ordinary_failover_commits_without_the_controller),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
