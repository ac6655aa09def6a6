/* Producing to a leader: what is refused, what waits, what a change of leaders does to it
 * (docs/develop/durability.md, rules 5, 8, 10 and 11). */
#include "replica_fixture.h"

#include <chronik/replica/refusals.h>
#include <chronik/storage/log.h>

static struct replica_fixture fx;
static struct partition *p;

static void begin(bool in_sync)
{
    replica_fixture_init(&fx, 2);
    make_topic(&fx, 3, in_sync);
    p = partition_at(&fx, 1);
}

static void end(void)
{
    replica_fixture_release(&fx);
}

static void both_have(int64_t offset)
{
    for (int32_t id = 2; id <= 3; id++) {
        isr_follower_starts(p, id, epoch_of(&fx, id), offset);
        isr_progress(p, id, epoch_of(&fx, id), &(struct isr_ends){ 0, offset, offset, 0 });
    }
    run_ms(&fx, 1);
}

static void too_few_replicas_are_refused_before_the_append(void **state)
{
    struct sent all, one;
    (void)state;
    begin(false);
    send_batch(&fx, 1, &all, -1, -1, -1);
    assert_true(all.done);
    assert_int_equal(all.produce.error, KAFKA_NOT_ENOUGH_REPLICAS);
    assert_int_equal(end_at(&fx, 1), 0);
    send_batch(&fx, 1, &one, 1, -1, -1); /* acks=1 does not ask for them */
    run_durable(&fx, 1);
    assert_true(one.done);
    assert_int_equal(one.produce.error, KAFKA_NONE);
    sent_release(&all);
    sent_release(&one);
    end();
}

static bool node_2_has_two(struct replica_fixture *b)
{
    const struct log *log = partition_at(b, 2)->log;
    return log_durable_end(log) == 2;
}

/* Its second batch has a gap in front of it: to say so would make a client give up its numbers. */
static void a_batch_behind_a_refused_batch_gets_a_retriable_error(void **state)
{
    struct sent first, second, again, next;
    (void)state;
    begin(false);
    send_batch(&fx, 1, &first, -1, 7, 0);
    assert_int_equal(first.produce.error, KAFKA_NOT_ENOUGH_REPLICAS);
    send_batch(&fx, 1, &second, 1, 7, 1); /* acks=1: that replicas are missing is no reason */
    assert_true(second.done);
    assert_int_equal(second.produce.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(end_at(&fx, 1), 0);
    send_batch(&fx, 1, &again, 1, 7, 0);
    send_batch(&fx, 1, &next, 1, 7, 1);
    run_durable(&fx, 1);
    assert_int_equal(again.produce.error, KAFKA_NONE);
    assert_int_equal(next.produce.error, KAFKA_NONE);
    assert_int_equal(end_at(&fx, 1), 2);
    sent_release(&first);
    sent_release(&second);
    sent_release(&again);
    sent_release(&next);
    end();
}

/* Sends one with acks=1, and returns its error. */
static enum kafka_error send_one(int32_t node, int64_t producer, int32_t sequence)
{
    struct sent sent;
    send_batch(&fx, node, &sent, 1, producer, sequence);
    run_durable(&fx, node);
    enum kafka_error error = sent.produce.error;
    sent_release(&sent);
    return error;
}

/* All of them are new, and the log would take any sequence of theirs. */
static void however_many_are_refused_no_second_batch_comes_before_the_first(void **state)
{
    enum { PRODUCERS = 500, REFUSED = 0, BEHIND = 1 };
    (void)state;
    begin(false);
    for (int64_t producer = 0; producer < PRODUCERS; producer++) {
        struct sent refused;
        send_batch(&fx, 1, &refused, -1, producer, REFUSED);
        assert_int_equal(refused.produce.error, KAFKA_NOT_ENOUGH_REPLICAS);
        sent_release(&refused);
    }
    for (int64_t producer = 0; producer < PRODUCERS; producer++) {
        struct sent behind;
        send_batch(&fx, 1, &behind, 1, producer, BEHIND);
        assert_int_equal(behind.produce.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
        sent_release(&behind);
    }
    assert_int_equal(end_at(&fx, 1), 0);
    assert_int_equal(send_one(1, 7, REFUSED), KAFKA_NONE);
    assert_int_equal(send_one(1, 7, BEHIND), KAFKA_NONE);
    end();
}

static enum kafka_error send_rewound(int32_t node, int64_t producer, int32_t sequence)
{
    fx.rewinds = true;
    enum kafka_error error = send_one(node, producer, sequence);
    fx.rewinds = false;
    return error;
}

/* The Java producer gives up a batch that is too large, bumps its epoch, and renumbers the batches
 * behind it. The first of them is still in flight under its old numbers. */
static void an_epoch_bump_does_not_overtake_a_rewind(void **state)
{
    struct sent refused;
    (void)state;
    begin(false);
    fx.family = FAMILY_ORDERLY;
    send_batch(&fx, 1, &refused, -1, 7, 0);
    assert_int_not_equal(refused.produce.error, KAFKA_NONE);
    refusals_add(p->replicas, bytes_of("t", 1), 0, &refused.batch); /* as the handler does */
    sent_release(&refused);
    assert_int_equal(send_one(1, 7, 1), KAFKA_NOT_LEADER_OR_FOLLOWER);
    fx.producer_epoch = 2; /* another partition has bumped the epoch too */
    assert_int_equal(send_one(1, 7, 1), KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(send_one(1, 7, 0), KAFKA_NONE);
    assert_int_equal(send_one(1, 7, 1), KAFKA_NONE);
    assert_int_equal(end_at(&fx, 1), 2);
    end();
}

static void time_does_not_close_a_gap(void **state)
{
    (void)state;
    begin(true);
    p->topic->config.log.compact = true; /* and the batches are of 1970 */
    assert_int_equal(send_one(1, 7, 0), KAFKA_NONE);
    for (int32_t sequence = 2; sequence < 4; sequence++) {
        run_ms(&fx, 1100);
        assert_int_equal(send_one(1, 7, sequence), KAFKA_NOT_LEADER_OR_FOLLOWER);
        assert_int_equal(send_one(1, 8, sequence), KAFKA_NOT_LEADER_OR_FOLLOWER);
    }
    assert_int_equal(end_at(&fx, 1), 1);
    end();
}

/* The producer's batches 1 to 4 may have been compacted away after it had expired. */
static void a_gap_after_an_expired_batch_counts_only_without_compaction(void **state)
{
    (void)state;
    begin(true);
    assert_int_equal(send_one(1, 7, 0), KAFKA_NONE);
    assert_int_equal(send_rewound(1, 7, 5), KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER);
    p->topic->config.log.compact = true;
    assert_int_equal(send_rewound(1, 7, 5), KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER);
    change(&fx, 2, "123");
    change(&fx, 1, "123");
    tell(&fx, 1);
    run_ms(&fx, 10);
    p->topic->config.log.compact = true;
    p->topic->config.log_append_time = true; /* so far the batches were of 1970 */
    assert_int_equal(send_rewound(1, 7, 5), KAFKA_NONE);
    assert_int_equal(send_rewound(1, 7, 9), KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER);
    end();
}

static void an_unknown_producer_begins_with_its_oldest_batch(void **state)
{
    (void)state;
    begin(true);
    assert_int_equal(send_one(1, 7, 4), KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(send_rewound(1, 7, 3), KAFKA_NONE);
    assert_int_equal(send_one(1, 7, 4), KAFKA_NONE);
    end();
}

static void an_orderly_client_rewinds_only_after_a_failover(void **state)
{
    (void)state;
    begin(true);
    fx.family = FAMILY_ORDERLY;
    assert_int_equal(send_one(1, 7, 4), KAFKA_NONE);
    change(&fx, 2, "2");
    tell_all(&fx);
    run_durable(&fx, 2);
    assert_int_equal(send_one(2, 8, 0), KAFKA_NONE);
    assert_int_equal(send_one(2, 9, 1), KAFKA_NOT_LEADER_OR_FOLLOWER);
    run_ms(&fx, PRODUCER_RETRY_MS);
    assert_int_equal(send_one(2, 10, 1), KAFKA_NONE);
    end();
}

/* The last records were lost with their leader. A known producer learns that from its retry, and
 * begins another epoch; an unknown producer continues. */
static void after_a_loss_producers_go_on(void **state)
{
    (void)state;
    begin(true);
    connect_nodes(&fx);
    for (int32_t sequence = 0; sequence < 2; sequence++) {
        assert_int_equal(send_one(1, 7, sequence), KAFKA_NONE);
    }
    run_until(&fx, node_2_has_two);
    change_uncleanly(&fx, 2);
    tell_all(&fx);
    run_durable(&fx, 2);
    assert_int_equal(send_one(2, 7, 5), KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(send_rewound(2, 7, 5), KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER);
    assert_int_equal(send_one(2, 8, 5), KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(send_rewound(2, 8, 5), KAFKA_NONE);
    end();
}

static void each_acks_waits_for_what_it_asks_for(void **state)
{
    struct sent none, one, all;
    (void)state;
    begin(true);
    send_batch(&fx, 1, &none, 0, -1, -1);
    assert_true(none.done);
    send_batch(&fx, 1, &one, 1, -1, -1);
    send_batch(&fx, 1, &all, -1, -1, -1);
    assert_false(one.done);
    run_durable(&fx, 1);
    assert_true(one.done);
    assert_false(all.done);
    both_have(2);
    assert_false(all.done);
    both_have(3);
    assert_true(all.done);
    assert_int_equal(all.produce.error, KAFKA_NONE);
    assert_int_equal(all.produce.base_offset, 2);
    sent_release(&none);
    sent_release(&one);
    sent_release(&all);
    end();
}

static void waits_are_answered_at_once_when_the_leader_changes(void **state)
{
    struct sent all;
    (void)state;
    begin(true);
    send_batch(&fx, 1, &all, -1, -1, -1);
    run_durable(&fx, 1);
    assert_false(all.done);
    change(&fx, 2, "23");
    tell(&fx, 1);
    assert_true(all.done);
    assert_int_equal(all.produce.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    sent_release(&all);
    send_batch(&fx, 1, &all, -1, -1, -1);
    assert_int_equal(all.produce.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    sent_release(&all);
    end();
}

/* It may be committed there: that the partition is unknown would mean that nothing was written. */
static void waits_end_undecided_when_the_partition_moves_away(void **state)
{
    struct sent sent;
    (void)state;
    begin(true);
    send_batch(&fx, 1, &sent, -1, -1, -1);
    run_durable(&fx, 1);
    assert_false(sent.done);
    move_to(&fx, 2, "23");
    tell(&fx, 1);
    assert_true(sent.done);
    assert_int_equal(sent.produce.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    sent_release(&sent);
    end();
}

static void a_timed_out_produce_says_whether_replicas_are_missing(void **state)
{
    struct sent slow, few;
    (void)state;
    begin(true);
    send_batch(&fx, 1, &slow, -1, -1, -1);
    send_batch(&fx, 1, &few, -1, -1, -1);
    assert_int_equal(partition_produce_cancel(p, &slow.produce), KAFKA_REQUEST_TIMED_OUT);
    change(&fx, 1, "1");
    tell(&fx, 1);
    run_durable(&fx, 1);
    assert_false(few.done);
    assert_int_equal(partition_produce_cancel(p, &few.produce),
                     KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND);
    slow.done = few.done = true;
    sent_release(&slow);
    sent_release(&few);
    end();
}

static void a_suspended_node_sends_producers_elsewhere(void **state)
{
    struct sent before, after;
    (void)state;
    begin(true);
    send_batch(&fx, 1, &before, -1, 7, 0);
    fx.nodes[1].replicas.lease_until_ns = 0;
    run_durable(&fx, 1);
    send_batch(&fx, 1, &after, -1, 7, 1);
    assert_true(after.done);
    assert_int_equal(after.produce.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(end_at(&fx, 1), 1);
    assert_false(before.done); /* it is written: only another leader could make that untrue */
    fx.nodes[1].replicas.lease_until_ns = UINT64_MAX;
    assert_false(before.done);
    both_have(1);
    assert_true(before.done);
    assert_int_equal(before.produce.error, KAFKA_NONE);
    sent_release(&before);
    sent_release(&after);
    end();
}

/* What the producer has sent before may be on the new leader. */
static void a_node_in_doubt_sends_producers_elsewhere_that_are_ahead_of_it(void **state)
{
    struct sent first, ahead;
    (void)state;
    begin(true);
    send_batch(&fx, 1, &first, -1, 7, 0);
    fx.nodes[1].replicas.facts.is_stopping = true;
    fx.rewinds = true;
    send_batch(&fx, 1, &ahead, -1, 7, 5);
    assert_true(ahead.done);
    assert_int_equal(ahead.produce.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(end_at(&fx, 1), 1);
    run_durable(&fx, 1);
    both_have(1);
    sent_release(&first);
    sent_release(&ahead);
    end();
}

static void waits_end_when_a_suspended_node_hears_of_another_leader(void **state)
{
    struct sent all;
    (void)state;
    begin(true);
    send_batch(&fx, 1, &all, -1, -1, -1);
    fx.nodes[1].replicas.lease_until_ns = 0;
    change(&fx, 2, "23");
    tell(&fx, 1);
    assert_true(all.done);
    assert_int_equal(all.produce.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    sent_release(&all);
    end();
}

static void requests_wait_while_there_is_no_other_leader(void **state)
{
    struct sent all;
    int32_t epoch;
    (void)state;
    begin(true);
    epoch = p->leader_epoch;
    send_batch(&fx, 1, &all, -1, -1, -1);
    run_durable(&fx, 1);
    change(&fx, -1, "1");
    tell(&fx, 1);
    assert_int_equal(p->role, PARTITION_OFFLINE);
    assert_false(all.done);
    change(&fx, 1, "123");
    tell(&fx, 1);
    assert_true(p->leader_epoch > epoch);
    assert_false(all.done);
    both_have(1);
    assert_true(all.done);
    assert_int_equal(all.produce.error, KAFKA_NONE);
    assert_int_equal(all.produce.base_offset, 0);
    sent_release(&all);
    end();
}

static void a_new_leader_waits_until_its_own_log_is_durable(void **state)
{
    struct sent sent;
    (void)state;
    begin(true);
    put_records(&fx, 2, 3); /* on their way to the journal */
    change(&fx, 2, "12");
    tell(&fx, 2);
    assert_int_equal(partition_at(&fx, 2)->role, PARTITION_BECOMING);
    send_batch(&fx, 2, &sent, -1, -1, -1);
    assert_int_equal(sent.produce.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    sent_release(&sent);
    run_durable(&fx, 2);
    assert_int_equal(partition_at(&fx, 2)->role, PARTITION_LEADER);
    assert_int_equal(partition_at(&fx, 2)->epoch_start, 3);
    assert_false(partition_offsets_available(partition_at(&fx, 2), false));
    end();
}

static void a_leader_that_continues_in_the_next_epoch_takes_writes_at_once(void **state)
{
    struct sent sent;
    (void)state;
    begin(true);
    put_records(&fx, 1, 3);
    ((struct image_partition *)partition_metadata(p))->leader_epoch++;
    loop_spend(fx.loop, loop_budget(fx.loop));
    tell(&fx, 1);
    send_batch(&fx, 1, &sent, 1, -1, -1);
    assert_true(sent.waits);
    run_durable(&fx, 1);
    assert_int_equal(sent.produce.error, KAFKA_NONE);
    assert_int_equal(log_epoch_at(p->log, 3), p->leader_epoch);
    sent_release(&sent);
    end();
}

static void a_duplicate_waits_for_the_original(void **state)
{
    struct sent first, again, next;
    (void)state;
    begin(true);
    send_batch(&fx, 1, &first, -1, 7, 0);
    send_batch(&fx, 1, &again, -1, 7, 0);
    send_batch(&fx, 1, &next, -1, 7, 1);
    run_durable(&fx, 1);
    assert_int_equal(end_at(&fx, 1), 2);
    assert_false(first.done || again.done || next.done);
    both_have(1);
    assert_true(first.done && again.done);
    assert_int_equal(again.produce.error, KAFKA_NONE);
    assert_int_equal(again.produce.base_offset, 0);
    both_have(2);
    assert_true(next.done);
    sent_release(&first);
    sent_release(&again);
    sent_release(&next);
    end();
}

/* The state comes out of the replicated log: the next leader knows what the last one knew. What a
 * client sends there before it has sent again what the last leader had is taken in its turn. */
static void sequences_go_on_at_the_next_leader(void **state)
{
    struct sent sent[2], again, next, gap, behind;
    (void)state;
    begin(true);
    connect_nodes(&fx);
    send_batch(&fx, 1, &sent[0], -1, 7, 0);
    send_batch(&fx, 1, &sent[1], -1, 7, 1);
    run_until(&fx, node_2_has_two);
    change(&fx, 2, "23");
    tell_all(&fx);
    connect_nodes(&fx);
    run_durable(&fx, 2);
    send_batch(&fx, 2, &gap, -1, 7, 3);
    assert_int_equal(gap.produce.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    send_batch(&fx, 2, &again, 1, 7, 1);
    send_batch(&fx, 2, &next, 1, 7, 2);
    send_batch(&fx, 2, &behind, 1, 7, 3);
    run_durable(&fx, 2);
    assert_int_equal(again.produce.error, KAFKA_NONE);
    assert_int_equal(again.produce.base_offset, 1);
    assert_int_equal(next.produce.base_offset, 2);
    assert_int_equal(behind.produce.base_offset, 3);
    sent_release(&behind);
    sent_release(&sent[0]);
    sent_release(&sent[1]);
    sent_release(&gap);
    sent_release(&again);
    sent_release(&next);
    end();
}

/* ---- transactions -----------------------------------------------------------------------------*/

static void noted(struct produce *produce)
{
    *(bool *)produce->arg = true;
}

/* What becomes of the marker; it waits for the followers. */
static enum kafka_error end_txn(const struct txn_marker *marker)
{
    bool done = false;
    struct produce produce = { .done = noted, .arg = &done };
    if (partition_end_txn(p, marker, &produce) == PRODUCE_WAITS) {
        run_durable(&fx, 1);
        assert_false(done);
        both_have(end_at(&fx, 1));
        assert_true(done);
    }
    return produce.error;
}

/* The answer of a coordinator may be older than what has happened here since. */
static void a_permit_is_void_when_the_transaction_may_have_ended(void **state)
{
    const struct txn_marker marker = { .producer_id = 7, .epoch = 0, .committed = true };
    struct txn_permit permit = { .given = false };
    (void)state;
    begin(true);
    assert_false(partition_admits(p, 7, 0, &permit));
    permit.given = true;
    assert_true(partition_admits(p, 7, 0, &permit));
    assert_int_equal(end_txn(&marker), KAFKA_NONE);
    assert_false(partition_admits(p, 7, 0, &permit));
    assert_false(permit.given);
    permit.given = true;
    assert_true(partition_admits(p, 7, 0, &permit));
    change(&fx, -1, "1");
    change(&fx, 1, "123");
    tell(&fx, 1);
    assert_false(partition_admits(p, 7, 0, &permit));
    permit.given = true;
    assert_true(partition_admits(p, 7, 0, &permit));
    permit.topic_id.bytes[0]++; /* the topic was deleted, and made anew */
    assert_false(partition_admits(p, 7, 0, &permit));
    end();
}

static void put_in_txn(int16_t epoch)
{
    struct batch_builder builder;
    struct batch batch;
    int64_t offset;
    batch_builder_init(&builder);
    builder.attributes = BATCH_TRANSACTIONAL;
    builder.producer_id = 7;
    builder.producer_epoch = epoch;
    batch_builder_add(&builder, 1, bytes_of(NULL, 0), bytes_of("x", 1), bytes_of(NULL, 0), 0);
    assert_int_equal(batch_parse(batch_builder_finish(&builder), &batch), KAFKA_NONE);
    assert_int_equal(partition_append(p, &batch, &offset), KAFKA_NONE);
    batch_builder_release(&builder);
}

static void a_late_marker_does_not_end_the_next_transaction(void **state)
{
    struct txn_marker marker = {
        .producer_id = 7, .epoch = 1, .raised = true, .coordinator_epoch = 5
    };
    (void)state;
    begin(true);
    put_in_txn(0);
    assert_int_equal(end_txn(&marker), KAFKA_NONE);
    assert_int_equal(end_txn(&marker), KAFKA_NONE); /* again, by the next coordinator */
    put_in_txn(1);
    int64_t end_before = end_at(&fx, 1);
    assert_int_equal(end_txn(&marker), KAFKA_INVALID_PRODUCER_EPOCH);
    marker.epoch = 2;
    marker.coordinator_epoch = 4;
    assert_int_equal(end_txn(&marker), KAFKA_TRANSACTION_COORDINATOR_FENCED);
    assert_int_equal(end_at(&fx, 1), end_before);
    assert_int_equal(partition_visible_end(p, true), end_before - 1);
    marker.coordinator_epoch = 5;
    assert_int_equal(end_txn(&marker), KAFKA_NONE);
    assert_int_equal(partition_visible_end(p, true), end_before + 1);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(too_few_replicas_are_refused_before_the_append),
        cmocka_unit_test(a_batch_behind_a_refused_batch_gets_a_retriable_error),
        cmocka_unit_test(an_epoch_bump_does_not_overtake_a_rewind),
        cmocka_unit_test(however_many_are_refused_no_second_batch_comes_before_the_first),
        cmocka_unit_test(time_does_not_close_a_gap),
        cmocka_unit_test(a_gap_after_an_expired_batch_counts_only_without_compaction),
        cmocka_unit_test(an_unknown_producer_begins_with_its_oldest_batch),
        cmocka_unit_test(an_orderly_client_rewinds_only_after_a_failover),
        cmocka_unit_test(after_a_loss_producers_go_on),
        cmocka_unit_test(each_acks_waits_for_what_it_asks_for),
        cmocka_unit_test(waits_are_answered_at_once_when_the_leader_changes),
        cmocka_unit_test(waits_end_undecided_when_the_partition_moves_away),
        cmocka_unit_test(a_timed_out_produce_says_whether_replicas_are_missing),
        cmocka_unit_test(a_suspended_node_sends_producers_elsewhere),
        cmocka_unit_test(a_node_in_doubt_sends_producers_elsewhere_that_are_ahead_of_it),
        cmocka_unit_test(waits_end_when_a_suspended_node_hears_of_another_leader),
        cmocka_unit_test(requests_wait_while_there_is_no_other_leader),
        cmocka_unit_test(a_new_leader_waits_until_its_own_log_is_durable),
        cmocka_unit_test(a_leader_that_continues_in_the_next_epoch_takes_writes_at_once),
        cmocka_unit_test(a_duplicate_waits_for_the_original),
        cmocka_unit_test(sequences_go_on_at_the_next_leader),
        cmocka_unit_test(a_permit_is_void_when_the_transaction_may_have_ended),
        cmocka_unit_test(a_late_marker_does_not_end_the_next_transaction),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
