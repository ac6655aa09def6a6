/* The back pressure from a slow follower outside the ISR (rule 32 of docs/develop/durability.md).
 * Node 1 leads, node 2 has every record at once, and node 3 is slow. Each batch has one record. */
#include "replica_fixture.h"

#include <chronik/meta/impairment.h>
#include <chronik/storage/log.h>

enum {
    VALUE_BYTES = 15000,
    BATCHES_MIN = TRAILING_BYTES_MIN / VALUE_BYTES, /* the backlog that is always allowed */
    STEP_MS = 100,
};

static struct replica_fixture fx;
static struct partition *p;
static int64_t slow_end; /* the durable end of node 3 */

static void report(int32_t follower, int64_t end)
{
    isr_progress(p, follower, epoch_of(&fx, follower),
                 &(struct isr_ends){ .end = end, .durable_end = end });
}

static void fetch_from(int32_t follower, int64_t end)
{
    isr_follower_starts(p, follower, epoch_of(&fx, follower), end);
    report(follower, end);
}

static struct image_broker *slow_broker(void)
{
    return (struct image_broker *)image_broker(fx.image, 3);
}

static void impair(enum impairment impairment)
{
    slow_broker()->impairment = (int8_t)impairment;
    isr_broker_changed(&fx.nodes[1].replicas);
    run_ms(&fx, 1);
}

static void begin(enum impairment impairment)
{
    replica_fixture_init(&fx, 2);
    make_topic(&fx, 3, true);
    p = partition_at(&fx, 1);
    slow_end = 0;
    fetch_from(2, 0);
    fetch_from(3, 0);
    impair(impairment);
    change(&fx, 1, "12");
    tell(&fx, 1);
}

/* Producers fill their window of uncommitted batches, and node 3 writes up to `n_written`. */
static void step(int64_t window, int64_t n_written)
{
    uint64_t end_ns = loop_now_ns(fx.loop) + STEP_MS * NS_PER_MS;
    slow_end = min_i64(slow_end + n_written, log_end(p->log));
    report(3, slow_end);
    while (log_end(p->log) < p->high_watermark + window) {
        put_batch(&fx, 1, 1, VALUE_BYTES);
    }
    report(2, log_end(p->log));
    run_durable(&fx, 1);
    run_ms(&fx, (end_ns - min_u64(end_ns, loop_now_ns(fx.loop))) / NS_PER_MS + 1);
}

static int64_t backlog(void)
{
    return p->high_watermark - slow_end;
}

static void a_backlog_is_limited_to_what_the_node_writes_in_a_second(void **state)
{
    (void)state;
    begin(IMPAIRMENT_SLOW_DISK);
    step(5, 0);
    assert_int_equal(backlog(), BATCHES_MIN);
    for (unsigned i = 0; i < 25; i++) {
        step(5, 1);
        assert_in_range(backlog(), 1, TRAILING_PERIOD_MS / STEP_MS + 1);
    }
    assert_true(backlog() > BATCHES_MIN);
    replica_fixture_release(&fx);
}

static void a_saturated_node_gets_no_backlog(void **state)
{
    (void)state;
    begin(IMPAIRMENT_SLOW_DISK);
    for (unsigned i = 0; i < 70; i++) {
        step(5, 1);
    }
    assert_int_equal(trailing_find_saturated(&fx.nodes[1].replicas), 3);
    assert_int_equal(backlog(), 0);
    assert_int_equal(fx.nodes[1].meta.n_asked, 0); /* the controller decides on its return */
    replica_fixture_release(&fx);
}

static void a_node_that_is_only_late_delays_no_commit(void **state)
{
    (void)state;
    begin(IMPAIRMENT_SLOW_LINK);
    for (unsigned i = 0; i < 70; i++) {
        step(3, i % 4 == 3 ? 12 : 0);
        assert_true(i < 10 || p->high_watermark == log_end(p->log));
    }
    assert_int_equal(trailing_find_saturated(&fx.nodes[1].replicas), -1);
    replica_fixture_release(&fx);
}

static void a_node_that_is_needed_again_rejoins_while_commits_go_on(void **state)
{
    (void)state;
    begin(IMPAIRMENT_SLOW_DISK);
    for (unsigned i = 0; i < 30; i++) {
        step(5, 1);
    }
    impair(IMPAIRMENT_NONE);
    int64_t committed = p->high_watermark, n_behind = backlog();
    for (int64_t i = 0; fx.nodes[1].meta.n_asked == 0; i++) {
        assert_true(i <= 2 * n_behind + 2);
        step(5, 1);
        assert_true(p->high_watermark >= committed + i / 2 - 1);
    }
    assert_int_equal(fx.nodes[1].meta.asked[0].partition.n_isr, 3);
    replica_fixture_release(&fx);
}

enum release { BY_FENCING, BY_FULL_DISK, BY_BROKEN_LINK, BY_LAG, RELEASES };

static void a_follower_that_would_leave_the_isr_holds_nothing_back(void **state)
{
    (void)state;
    for (enum release how = 0; how < RELEASES; how++) {
        begin(IMPAIRMENT_SLOW_PROCESSOR);
        config_set_put(&fx.file, text_of("replica.lag.time.max.ms"), text_of("5000"));
        step(10, 0);
        assert_int_equal(p->high_watermark, BATCHES_MIN);
        if (how == BY_LAG) {
            run_ms(&fx, 5000);
            isr_check_lag(&fx.nodes[1].replicas);
            run_ms(&fx, 1);
        } else {
            slow_broker()->fenced = how == BY_FENCING;
            impair(how == BY_FULL_DISK     ? IMPAIRMENT_FULL_DISK
                   : how == BY_BROKEN_LINK ? IMPAIRMENT_BROKEN_LINK
                                           : IMPAIRMENT_SLOW_PROCESSOR);
        }
        assert_int_equal(p->high_watermark, 10);
        assert_true(list_empty(&fx.nodes[1].replicas.backlogs));
        replica_fixture_release(&fx);
    }
}

static void a_slow_follower_trails_once_it_has_caught_up(void **state)
{
    (void)state;
    begin(IMPAIRMENT_FULL_DISK);
    step(10, 0);
    impair(IMPAIRMENT_SLOW_DISK);
    step(10, 0);
    assert_int_equal(backlog(), 20);
    step(10, 20);
    step(10, 0);
    assert_int_equal(backlog(), BATCHES_MIN);
    replica_fixture_release(&fx);
}

/* Node 1 leads again after node 2, with 10 records of which node 3 has none. */
static void begin_new_leader(void)
{
    begin(IMPAIRMENT_FULL_DISK);
    step(10, 0);
    change(&fx, 2, "12");
    tell(&fx, 1);
    impair(IMPAIRMENT_SLOW_DISK);
    change(&fx, 1, "12");
    tell(&fx, 1);
    run_durable(&fx, 1);
    fetch_from(2, 10);
    fetch_from(3, 0);
    step(20, 0);
    assert_int_equal(p->high_watermark, 10 + BATCHES_MIN);
}

static void a_new_leader_waits_only_for_a_slow_follower_that_is_near(void **state)
{
    (void)state;
    for (int64_t n_written = 9; n_written <= 10; n_written++) {
        begin_new_leader();
        step(20, n_written);
        run_ms(&fx, 3000);
        assert_int_equal(p->high_watermark == log_end(p->log), n_written < 10);
        replica_fixture_release(&fx);
    }
}

/* The partitions share a timer, and a scan visits them in any order. */
static void a_later_deadline_of_another_partition_extends_no_assumption(void **state)
{
    (void)state;
    begin_new_leader();
    timer_set_in(&fx.nodes[1].replicas.proposer.assumption_timer, 60 * NS_PER_S);
    step(20, 9);
    run_ms(&fx, 3000);
    assert_int_equal(p->high_watermark, log_end(p->log));
    replica_fixture_release(&fx);
}

/* The leader stays, as when a replica moves to another directory. */
static void begin_next_epoch(void)
{
    struct command_change_partitions_change c = blank_change(&fx);
    int32_t epoch = p->leader_epoch;
    c.leader = 1;
    apply_change(&fx, &c);
    tell(&fx, 1);
    assert_int_equal(p->leader_epoch, epoch + 1);
    fetch_from(2, log_end(p->log));
    step(20, 0);
}

static void further_epochs_renew_no_assumption(void **state)
{
    (void)state;
    begin_new_leader();
    run_ms(&fx, 2000);
    begin_next_epoch();
    assert_true(p->high_watermark < log_end(p->log));
    run_ms(&fx, 1000);
    assert_int_equal(p->high_watermark, log_end(p->log));
    begin_next_epoch();
    assert_int_equal(p->high_watermark, log_end(p->log));
    replica_fixture_release(&fx);
}

static void a_follower_that_was_near_trails_in_the_next_epoch(void **state)
{
    (void)state;
    begin_new_leader();
    step(20, 10);
    run_ms(&fx, 3000);
    begin_next_epoch();
    assert_true(p->high_watermark < log_end(p->log));
    replica_fixture_release(&fx);
}

static void a_leader_that_missed_an_epoch_assumes_trailing(void **state)
{
    (void)state;
    begin(IMPAIRMENT_FULL_DISK);
    step(10, 0);
    change(&fx, 2, "12");
    impair(IMPAIRMENT_SLOW_DISK);
    change(&fx, 1, "12");
    tell(&fx, 1);
    run_durable(&fx, 1);
    fetch_from(2, 10);
    step(20, 0);
    assert_int_equal(p->high_watermark, 10 + BATCHES_MIN);
    replica_fixture_release(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_backlog_is_limited_to_what_the_node_writes_in_a_second),
        cmocka_unit_test(a_saturated_node_gets_no_backlog),
        cmocka_unit_test(a_node_that_is_only_late_delays_no_commit),
        cmocka_unit_test(a_node_that_is_needed_again_rejoins_while_commits_go_on),
        cmocka_unit_test(a_follower_that_would_leave_the_isr_holds_nothing_back),
        cmocka_unit_test(a_slow_follower_trails_once_it_has_caught_up),
        cmocka_unit_test(a_new_leader_waits_only_for_a_slow_follower_that_is_near),
        cmocka_unit_test(a_later_deadline_of_another_partition_extends_no_assumption),
        cmocka_unit_test(further_epochs_renew_no_assumption),
        cmocka_unit_test(a_follower_that_was_near_trails_in_the_next_epoch),
        cmocka_unit_test(a_leader_that_missed_an_epoch_assumes_trailing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
