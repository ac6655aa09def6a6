/* Work for replicas that exceeds a turn's budget: what holds at once, and that the rest follows. */
#include "replica_fixture.h"

#include "../meta/image_case.h"

enum { TOPICS = 20, TOPIC_PARTITIONS = 64, MANY = TOPICS * TOPIC_PARTITIONS };

static struct replica_fixture fx;

static int begin(void **state)
{
    (void)state;
    replica_fixture_init(&fx, 2);
    make_topic(&fx, 3, true);
    return 0;
}

static int end(void **state)
{
    (void)state;
    replica_fixture_release(&fx);
    return 0;
}

static void spend_budget(void)
{
    loop_spend(fx.loop, loop_budget(fx.loop));
}

static enum kafka_error refusal_of(int32_t id)
{
    struct sent sent;
    send_batch(&fx, id, &sent, -1, -1, -1);
    sent_release(&sent);
    return sent.produce.error;
}

/* ---- roles ------------------------------------------------------------------------------------*/

static bool second_leads(struct replica_fixture *f)
{
    return partition_at(f, 2)->role == PARTITION_LEADER &&
           partition_at(f, 1)->role == PARTITION_FOLLOWER &&
           partition_at(f, 3)->role == PARTITION_FOLLOWER;
}

static void an_old_role_ends_at_once_and_the_new_one_follows(void **state)
{
    (void)state;
    change(&fx, 2, "123");
    spend_budget();
    tell_all(&fx);
    for (int32_t id = 1; id <= NODES; id++) {
        assert_int_equal(partition_at(&fx, id)->role, PARTITION_PENDING);
        assert_null(partition_at(&fx, id)->following.fetcher);
        assert_int_equal(refusal_of(id), KAFKA_NOT_LEADER_OR_FOLLOWER);
    }
    run_until(&fx, second_leads);
}

static void a_new_in_sync_set_counts_at_once(void **state)
{
    (void)state;
    change(&fx, 1, "1");
    spend_budget();
    tell(&fx, 1);
    assert_false(list_empty(&partition_at(&fx, 1)->pending));
    assert_int_equal(refusal_of(1), KAFKA_NOT_ENOUGH_REPLICAS);
    assert_false(isr_relies_on(partition_at(&fx, 1), 3));
    change(&fx, 1, "13");
    tell(&fx, 1);
    assert_true(isr_relies_on(partition_at(&fx, 1), 3));
}

static void waiting_producers_learn_of_a_new_leader_at_once(void **state)
{
    (void)state;
    struct sent sent;
    send_batch(&fx, 1, &sent, -1, -1, -1);
    change(&fx, 2, "23");
    spend_budget();
    tell(&fx, 1);
    assert_int_equal(sent.produce.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    sent_release(&sent);
}

/* ---- many replicas ----------------------------------------------------------------------------*/

/* Their names sort before "t". Node 1 leads them, and node 2 follows. */
static void make_many(void)
{
    static const int32_t REPLICAS[] = { 1, 2 };
    for (int i = 0; i < TOPICS; i++) {
        char name[] = { 'm', 'a', 'n', 'y', '-', (char)('a' + i), '\0' };
        apply_topic(fx.image, name, (uint8_t)(i + 2), TOPIC_PARTITIONS, REPLICAS, 2);
        for (int32_t id = 1; id <= 2; id++) {
            replicas_topic_changed(&fx.nodes[id].replicas, image_topic(fx.image, text_of(name)));
        }
    }
}

static void delete_topic(int32_t id, const struct uuid *topic_id)
{
    const struct command_delete_topic command = { .topic_id = *topic_id };
    replicas_topic_deleted(&fx.nodes[id].replicas, topic_id);
    assert_int_equal(apply_one(fx.image, COMMAND_DELETE_TOPIC, &command).error, KAFKA_NONE);
}

static bool each_has_one_watch(struct replica_fixture *f)
{
    list_each (it, &f->nodes[1].replicas.partitions) {
        if (!list_is_single(&container_of(it, struct partition, link)->watches)) {
            return false;
        }
    }
    return list_empty(&f->nodes[1].replicas.closed_feeds);
}

static void a_stream_takes_up_and_drops_partitions_in_parts(void **state)
{
    (void)state;
    make_many();
    struct line *line = line_of(&fx, 2, 1, FETCHER_HOT);
    for (unsigned round = 1; round <= 2; round++) {
        open_line(line);
        run_until(&fx, each_has_one_watch);
        assert_int_equal(line->n_fetches, 2 * round);
        close_line(line);
        assert_false(list_empty(&fx.nodes[1].replicas.closed_feeds));
    }
}

static unsigned n_visits;

static void count_visit(struct replica_scan *scan, struct partition *p)
{
    (void)scan, (void)p;
    n_visits++;
}

static bool first_is_at_rest(struct replica_fixture *f)
{
    return list_empty(&f->nodes[1].replicas.scans) && !f->nodes[1].replicas.loading.is_running;
}

static void a_scan_outlives_its_next_replica_and_repeats(void **state)
{
    (void)state;
    struct replica_scan scan;
    make_many();
    spend_budget();
    replica_scan_init(&scan, &fx.nodes[1].replicas, count_visit, NULL);
    replica_scan_start(&scan);
    replica_scan_start(&scan);
    delete_topic(1, &(struct uuid){ { 1 } });
    run_until(&fx, first_is_at_rest);
    assert_int_equal(n_visits, 2 * MANY);
}

/* Node 1 has begun to create its replicas, and has not reached that of "t". */
static void restart_with_many(void)
{
    make_many();
    put_records(&fx, 1, 1);
    run_durable(&fx, 1);
    node_restart(&fx, 1);
    assert_null(replicas_topic(&fx.nodes[1].replicas, text_of("t")));
    assert_non_null(store_find(fx.nodes[1].store, &(struct uuid){ { 1 } }, 0));
}

static void a_deletion_during_the_start_takes_its_logs(void **state)
{
    (void)state;
    restart_with_many();
    const struct uuid unreached = { { 1 } }, half_done = fx.nodes[1].replicas.loading.cursor.id;
    delete_topic(1, &unreached);
    delete_topic(1, &half_done);
    assert_null(store_find(fx.nodes[1].store, &unreached, 0));
    assert_null(store_find(fx.nodes[1].store, &half_done, TOPIC_PARTITIONS - 1));
    run_until(&fx, first_is_at_rest);
    assert_int_equal(fx.nodes[1].replicas.n_partitions, MANY - TOPIC_PARTITIONS);
}

static void a_move_during_the_start_leaves_a_stray(void **state)
{
    (void)state;
    restart_with_many();
    move_to(&fx, 2, "23");
    tell(&fx, 1);
    assert_true(
        stray_is_pending(&fx.nodes[1].replicas, fx.nodes[1].store, &(struct uuid){ { 1 } }, 0));
}

/* Node 1 has more logs than it checks in a turn: those of a topic that was deleted while it was
 * down. */
static void restart_with_deleted_logs(void)
{
    const struct command_delete_topic command = { .topic_id = { { 2 } } };
    apply_topic(fx.image, "gone", 2, 1, (const int32_t[]){ 1 }, 1);
    assert_int_equal(apply_one(fx.image, COMMAND_DELETE_TOPIC, &command).error, KAFKA_NONE);
    for (int32_t i = 0; i < (int32_t)loop_budget(fx.loop) + 100; i++) {
        assert_non_null(store_create(fx.nodes[1].store, &command.topic_id, text_of("gone"), i,
                                     &partition_at(&fx, 1)->topic->config.log));
    }
    put_records(&fx, 1, 1);
    run_durable(&fx, 1);
    node_restart(&fx, 1);
}

static void count_log(struct log *log, void *n)
{
    (void)log;
    ++*(size_t *)n;
}

static size_t count_logs(void)
{
    size_t n = 0;
    store_each(fx.nodes[1].store, count_log, &n);
    return n;
}

static void a_start_discards_logs_in_parts_before_it_creates_any(void **state)
{
    (void)state;
    restart_with_deleted_logs();
    assert_in_range(count_logs(), 2, 102);
    apply_topic(fx.image, "gone", 3, TOPIC_PARTITIONS, (const int32_t[]){ 1 }, 1);
    replicas_topic_changed(&fx.nodes[1].replicas, image_topic(fx.image, text_of("gone")));
    assert_int_equal(fx.nodes[1].replicas.n_partitions, 0);
    run_until(&fx, first_is_at_rest);
    assert_int_equal(fx.nodes[1].replicas.n_partitions, 1 + TOPIC_PARTITIONS);
    assert_int_equal(count_logs(), 1 + TOPIC_PARTITIONS);
}

static void a_replica_that_moves_back_during_the_start_keeps_its_log(void **state)
{
    (void)state;
    restart_with_deleted_logs();
    move_to(&fx, 2, "23");
    tell(&fx, 1);
    move_to(&fx, 2, "123");
    tell(&fx, 1);
    assert_false(
        stray_is_pending(&fx.nodes[1].replicas, fx.nodes[1].store, &(struct uuid){ { 1 } }, 0));
    run_until(&fx, first_is_at_rest);
    assert_int_equal(end_at(&fx, 1), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_old_role_ends_at_once_and_the_new_one_follows),
        TEST(a_new_in_sync_set_counts_at_once),
        TEST(waiting_producers_learn_of_a_new_leader_at_once),
        TEST(a_stream_takes_up_and_drops_partitions_in_parts),
        TEST(a_scan_outlives_its_next_replica_and_repeats),
        TEST(a_deletion_during_the_start_takes_its_logs),
        TEST(a_move_during_the_start_leaves_a_stray),
        TEST(a_start_discards_logs_in_parts_before_it_creates_any),
        TEST(a_replica_that_moves_back_during_the_start_keeps_its_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
