/* The rules of hidden records (docs/develop/hidden-records.md), with proposals that the test
 * applies, delays or loses. */
#include "replica_fixture.h"

#include "../meta/elector_case.h"

enum { BATCHES = 10, BATCH_BYTES = 2000, SETTLE_MS = 20 };

static struct replica_fixture fx;

static struct log *log_at(int32_t id)
{
    return partition_at(&fx, id)->log;
}

static void configure(int64_t retention_bytes)
{
    for (int32_t id = 1; id <= NODES; id++) {
        struct partition *p = partition_at(&fx, id);
        p->topic->config.log.segment_bytes = BATCH_BYTES;
        p->topic->config.log.retention_ms = -1;
        p->topic->config.log.retention_bytes = retention_bytes;
        partition_configure_log(p);
    }
}

/* Each of the ten records has a segment of its own. */
static int set_up(void **state)
{
    (void)state;
    replica_fixture_init(&fx, 1);
    set_level(&fx, LEVEL_OF_HIDING);
    make_topic(&fx, 3, true);
    configure(-1);
    connect_nodes(&fx);
    for (unsigned i = 0; i < BATCHES; i++) {
        put_batch(&fx, 1, 1, BATCH_BYTES);
    }
    run_until(&fx, all_committed);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    replica_fixture_release(&fx);
    return 0;
}

static bool has_proposed(int32_t id)
{
    run_ms(&fx, 1);
    return fx.nodes[id].meta.hiding.done != NULL;
}

/* Applies the node's last proposal, even if that node has given up on it. */
static enum kafka_error apply_proposal(int32_t id)
{
    const struct command_set_hidden command = { .changes = &fx.nodes[id].meta.hidden,
                                                .n_changes = 1 };
    enum kafka_error error = apply_one(fx.image, COMMAND_SET_HIDDEN, &command).error;
    tell_all(&fx);
    return error;
}

static void answer(int32_t id)
{
    struct asked asked = fx.nodes[id].meta.hiding;
    fx.nodes[id].meta.hiding.done = NULL;
    asked.done(asked.arg, KAFKA_REQUEST_TIMED_OUT, NULL);
}

static void grant(int32_t id)
{
    assert_true(has_proposed(id));
    assert_int_equal(apply_proposal(id), KAFKA_NONE);
    answer(id);
}

static void trim(int32_t id, int64_t offset)
{
    assert_int_equal(kept_trim_records(partition_at(&fx, id), offset), 0);
    grant(id);
}

static int64_t wanted_start;

static bool all_have_the_start(struct replica_fixture *f)
{
    (void)f;
    return log_start_offset(log_at(1)) == wanted_start &&
           log_start_offset(log_at(2)) == wanted_start &&
           log_start_offset(log_at(3)) == wanted_start;
}

static void assert_starts(int64_t stored, int64_t visible)
{
    wanted_start = stored;
    run_until(&fx, all_have_the_start);
    run_ms(&fx, SETTLE_MS);
    for (int32_t id = 1; id <= NODES; id++) {
        assert_int_equal(log_start_offset(log_at(id)), stored);
        assert_int_equal(log_visible_start(log_at(id)), visible);
    }
}

static void a_trim_takes_effect_with_the_metadata_and_is_undone(void **state)
{
    (void)state;
    struct partition *p = partition_at(&fx, 1);
    assert_int_equal(kept_trim_records(p, 6), 0);
    assert_starts(0, 0);
    assert_int_equal(partition_deleted_end(p), 0);
    grant(1);
    assert_starts(0, 6);
    assert_int_equal(partition_deleted_end(p), 6);

    node_restart(&fx, 3);
    assert_int_equal(log_visible_start(log_at(3)), 6);
    assert_int_equal(hidden_show(partition_at(&fx, 2), 0, 6), -EPERM);
    assert_int_equal(hidden_show(p, 0, 5), -ESTALE);
    assert_int_equal(hidden_show(p, 0, 6), -EINPROGRESS);
    grant(1);
    assert_int_equal(hidden_show(p, 0, 6), 0);
    assert_starts(0, 0);
    assert_null(p->hiding);
}

static void a_node_without_a_lease_may_have_missed_an_undo(void **state)
{
    (void)state;
    struct replicas *r = &fx.nodes[1].replicas;
    r->facts.has_quorum_elsewhere = true;
    trim(1, 6);
    assert_false(hidden_may_be_outdated(partition_at(&fx, 1)));
    r->lease_until_ns = 0;
    assert_true(hidden_may_be_outdated(partition_at(&fx, 1)));
    r->facts.has_quorum_elsewhere = false;
    assert_false(hidden_may_be_outdated(partition_at(&fx, 1)));
}

static void a_lost_proposal_is_repeated(void **state)
{
    (void)state;
    assert_int_equal(kept_trim_records(partition_at(&fx, 1), 6), 0);
    assert_true(has_proposed(1));
    answer(1);
    hidden_logs_tick(&fx.nodes[1].replicas);
    grant(1);
    assert_starts(0, 6);
}

static void a_late_release_does_not_cross_an_undo(void **state)
{
    (void)state;
    trim(1, 6);
    assert_false(hidden_drop(partition_at(&fx, 2), 6));
    assert_true(has_proposed(2));
    assert_int_equal(hidden_show(partition_at(&fx, 1), 0, 6), -EINPROGRESS);
    grant(1);
    trim(1, 8);
    assert_int_equal(apply_proposal(2), KAFKA_INVALID_UPDATE_VERSION);
    answer(2);
    assert_false(has_proposed(2));
    assert_starts(0, 8);
}

static void an_undo_stops_at_the_released_records(void **state)
{
    (void)state;
    trim(1, 6);
    assert_int_equal(hidden_show(partition_at(&fx, 1), 0, 6), -EINPROGRESS);
    assert_false(hidden_drop(partition_at(&fx, 3), 2));
    assert_true(has_proposed(1));
    grant(3);
    assert_int_equal(apply_proposal(1), KAFKA_INVALID_UPDATE_VERSION);
    answer(1);
    hidden_logs_tick(&fx.nodes[1].replicas);
    grant(1);
    assert_starts(2, 2);
}

/* Node 3 lacks the records from 10 on, and writes other records at those offsets. */
static void an_unclean_leader_hides_none_of_its_own_records(void **state)
{
    (void)state;
    close_line(line_of(&fx, 3, 1, FETCHER_HOT));
    begin_new_life(&fx, 3);
    change(&fx, 1, "1");
    tell_all(&fx);
    put_records(&fx, 1, 10);
    run_durable(&fx, 1);
    run_ms(&fx, SETTLE_MS);
    trim(1, 18);
    assert_false(hidden_drop(partition_at(&fx, 1), 15));
    grant(1);

    change_uncleanly(&fx, 3);
    tell(&fx, 3);
    run_durable(&fx, 3);
    put_records(&fx, 3, 10);
    run_durable(&fx, 3);
    run_ms(&fx, SETTLE_MS);
    assert_int_equal(log_visible_start(log_at(3)), BATCHES);
    assert_true(log_start_offset(log_at(3)) <= BATCHES);
    grant(3);
    assert_int_equal(hidden_end(image_hidden_of(partition_metadata(partition_at(&fx, 3)))),
                     BATCHES);
    assert_int_equal(log_visible_start(log_at(3)), BATCHES);
}

static void retain(void)
{
    store_retain(fx.nodes[1].store, loop_wall_ms(fx.loop), INT64_MAX);
    run_ms(&fx, SETTLE_MS);
}

/* A segment has a little more than BATCH_BYTES. */
static void routine_retention_judges_only_the_visible_records(void **state)
{
    (void)state;
    trim(1, 6);
    configure(INT64_C(5) * BATCH_BYTES);
    retain();
    assert_starts(0, 6);
    configure(INT64_C(2) * BATCH_BYTES);
    retain();
    assert_starts(8, 8);
}

static void an_undo_leaves_out_what_retention_would_remove(void **state)
{
    (void)state;
    int64_t start;
    trim(1, 6);
    assert_int_equal(hidden_plan(partition_at(&fx, 1), &start), 0);
    assert_int_equal(start, 0);
    configure(INT64_C(7) * BATCH_BYTES);
    assert_int_equal(hidden_plan(partition_at(&fx, 1), &start), 0);
    assert_int_equal(start, 3);
    configure(BATCH_BYTES);
    assert_int_equal(hidden_plan(partition_at(&fx, 1), &start), 0);
    assert_int_equal(start, 6);
}

static void a_follower_releases_only_the_space_that_it_needs(void **state)
{
    (void)state;
    struct node *node = &fx.nodes[2];
    struct shortage shortage = { .bytes = BATCH_BYTES * 3 / 2, .before_ms = 1 };
    trim(1, 6);
    run_ms(&fx, 1);
    assert_false(hidden_make_room(&node->replicas.kept_logs.policy, node->store, &shortage));
    shortage.before_ms = INT64_MAX;
    assert_true(hidden_make_room(&node->replicas.kept_logs.policy, node->store, &shortage));
    assert_true(hidden_make_room(&node->replicas.kept_logs.policy, node->store, &shortage));
    grant(2);
    assert_starts(2, 6);
}

static void held_records_do_not_give_up_their_space(void **state)
{
    (void)state;
    struct node *node = &fx.nodes[2];
    struct shortage shortage = { .bytes = 1, .before_ms = INT64_MAX };
    trim(1, 6);
    assert_false(hidden_hold(partition_at(&fx, 1), &UUID_ZERO));
    grant(1);
    assert_true(hidden_hold(partition_at(&fx, 1), &UUID_ZERO));
    run_ms(&fx, 1);
    assert_false(hidden_make_room(&node->replicas.kept_logs.policy, node->store, &shortage));
    configure(INT64_C(2) * BATCH_BYTES);
    retain();
    grant(1);
    assert_starts(0, 8);
}

static void two_restores_share_a_hold_without_a_target(void **state)
{
    const struct uuid second = { { 99 } };
    (void)state;
    trim(1, 6);
    struct image_topic *first = (struct image_topic *)image_topic(fx.image, text_of("t"));
    first->restored_from = second;
    assert_false(hidden_hold(partition_at(&fx, 1), &first->id));
    grant(1);
    assert_true(hidden_hold(partition_at(&fx, 1), &second));
    grant(1);
    assert_true(uuid_is_zero(&image_hidden_of(partition_metadata(partition_at(&fx, 1)))->holder));
    assert_true(hidden_hold(partition_at(&fx, 1), &second));
    assert_false(has_proposed(1));
}

static void steps_are_bounded_and_keep_their_times(void **state)
{
    (void)state;
    struct image_hidden hidden = { .version = 1 };
    hidden_raise(&hidden, 10, 100, 100, -1);
    hidden_raise(&hidden, 20, 199, 100, -1);
    hidden_raise(&hidden, 30, 50, 100, -1); /* the clock has gone back */
    assert_int_equal(hidden.n_steps, 1);
    assert_int_equal(hidden.since_ms[0], 199);
    for (int64_t i = 2; i < 20; i++) {
        hidden_raise(&hidden, 100 * i, 100 * i, 100, -1);
    }
    assert_int_equal(hidden.n_steps, HIDDEN_STEPS_MAX);
    assert_int_equal(hidden_end(&hidden), 1900);
    hidden_release(&hidden, 250);
    assert_int_equal(hidden.since_ms[0], 300);
    hidden_lower(&hidden, 350);
    assert_true(hidden_is_valid(&hidden));
    assert_int_equal(hidden.n_steps, 2);
    assert_int_equal(hidden_end(&hidden), 350);
    hidden_lower(&hidden, 5);
    assert_int_equal(hidden.n_steps, 0);
    assert_int_equal(hidden.released, 5);
}

/* A busy partition's newest records are fresh, and its older records keep their first time. */
static void steps_keep_their_first_times(void **state)
{
    enum { SPAN_MS = 2500, FRESH_MS = 100, PERIOD_MS = 4 * SPAN_MS };
    (void)state;
    struct image_hidden hidden = { .version = 1 };
    for (int64_t now_ms = 1; now_ms < INT64_C(3) * PERIOD_MS; now_ms++) {
        hidden_raise(&hidden, now_ms, now_ms, SPAN_MS, FRESH_MS); /* one record each time */
        if ((hidden.since_ms[0] / SPAN_MS + 1) * SPAN_MS + PERIOD_MS <= now_ms) {
            hidden_release(&hidden, hidden.ends[0]);
        }
        assert_true(hidden_is_valid(&hidden));
        for (int32_t i = 0; i < hidden.n_steps; i++) {
            int64_t first_ms = (i > 0 ? hidden.ends[i - 1] : hidden.released) + 1;
            assert_int_equal(hidden.since_ms[i] / SPAN_MS, hidden.ends[i] / SPAN_MS);
            assert_true(hidden.ends[i] + FRESH_MS < now_ms ||
                        hidden.since_ms[i] + hidden_fresh_age_ms(FRESH_MS) >= now_ms);
            assert_true(hidden.since_ms[i] == first_ms || now_ms > PERIOD_MS);
        }
    }
}

#define WITH_RECORDS(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_RECORDS(a_trim_takes_effect_with_the_metadata_and_is_undone),
        WITH_RECORDS(a_node_without_a_lease_may_have_missed_an_undo),
        WITH_RECORDS(a_lost_proposal_is_repeated),
        WITH_RECORDS(a_late_release_does_not_cross_an_undo),
        WITH_RECORDS(an_undo_stops_at_the_released_records),
        WITH_RECORDS(an_unclean_leader_hides_none_of_its_own_records),
        WITH_RECORDS(routine_retention_judges_only_the_visible_records),
        WITH_RECORDS(an_undo_leaves_out_what_retention_would_remove),
        WITH_RECORDS(a_follower_releases_only_the_space_that_it_needs),
        WITH_RECORDS(held_records_do_not_give_up_their_space),
        WITH_RECORDS(two_restores_share_a_hold_without_a_target),
        cmocka_unit_test(steps_are_bounded_and_keep_their_times),
        cmocka_unit_test(steps_keep_their_first_times),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
