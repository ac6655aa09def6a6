/* Followers on streams from their leaders: every record and every new log start arrives, despite
 * broken links, restarts and a lack of room. */
#include "replica_fixture.h"

#include "replica/follow/fetcher_internal.h"
#include "storage/internal.h"

#include <chronik/replica/fetcher_check.h>
#include <chronik/wire/codec.h>

static struct replica_fixture fx;

static void begin(bool in_sync)
{
    replica_fixture_init(&fx, 1);
    make_topic(&fx, 3, in_sync);
}

static void end(void)
{
    replica_fixture_release(&fx);
}

static bool node_2_follows(struct replica_fixture *b)
{
    int32_t leader = partition_at(b, 2)->leader;
    return log_durable_end(partition_at(b, 2)->log) == end_at(b, leader);
}

static void followers_get_everything_and_hear_what_is_committed(void **state)
{
    (void)state;
    begin(true);
    connect_nodes(&fx);
    for (unsigned i = 0; i < 50; i++) {
        put_records(&fx, 1, 1 + i % 3);
        if (i % 7 == 0) {
            run_ms(&fx, 1);
        }
    }
    run_until(&fx, all_committed);
    assert_same_logs(&fx, 1, 2);
    assert_same_logs(&fx, 1, 3);
    /* The stream was asked for once, and ends came back. */
    assert_int_equal(line_of(&fx, 2, 1, FETCHER_HOT)->n_fetches, 1);
    assert_true(line_of(&fx, 2, 1, FETCHER_HOT)->n_progress > 1);
    end();
}

/* The fetches of other partitions raise the number while this partition stays on the stream. */
static void a_stream_outlasts_the_32_bit_numbers_of_fetches(void **state)
{
    static const int64_t LIMITS[] = { INT32_MAX, UINT32_MAX };
    (void)state;
    begin(true);
    connect_nodes(&fx);
    put_records(&fx, 1, 1);
    run_until(&fx, all_committed);
    struct partition *p = partition_at(&fx, 2);
    for (size_t i = 0; i < countof(LIMITS); i++) {
        p->following.fetcher->n_fetches = LIMITS[i];
        fetcher_request(p);
        put_records(&fx, 1, 1);
        run_until(&fx, all_committed);

        unsigned n_fetches = line_of(&fx, 2, 1, FETCHER_HOT)->n_fetches;
        p->following.requested_in = 2;
        put_records(&fx, 1, 1);
        run_until(&fx, all_committed);
        assert_int_equal(line_of(&fx, 2, 1, FETCHER_HOT)->n_fetches, n_fetches);
    }
    assert_same_logs(&fx, 1, 2);
    end();
}

/* Gives node 2 a frame with the leader's records from `offset` on, by way of a thread's check. */
static bool deliver_checked(int64_t offset, bool is_damaged)
{
    const struct partition *p = partition_at(&fx, 2);
    struct buf records = content_of(&fx, 1, offset), frame = { 0 };
    struct fetch_response_partition partition = fetch_response_partition_default;
    struct fetch_response_topic topic = fetch_response_topic_default;
    struct fetch_response response = fetch_response_default;
    struct chain chain = { 0 };
    records.data[records.len - 2] ^= is_damaged;
    partition.current_leader.leader_epoch = p->leader_epoch;
    partition.records.view = buf_bytes(&records);
    topic.topic_id = p->topic->id;
    topic.partitions = &partition;
    topic.n_partitions = response.n_topics = 1;
    response.topics = &topic;
    response.session_id = (int32_t)p->following.requested_in;
    *chain_reserve(&chain, 1) = FEED_RECORDS;
    wire_encode(wire_fetch.response, FEED_VERSION, true, &response, &chain);
    chain_copy(&chain, buf_reserve(&frame, chain.len));
    frame.len = chain.len;

    bool is_intact = fetcher_frame_is_intact(buf_bytes(&frame));
    assert_int_equal((is_intact ? fetcher_receive_intact : fetcher_receive)(
                         &fx.nodes[2].replicas, 1, FETCHER_HOT, buf_bytes(&frame)),
                     0);
    chain_release(&chain);
    buf_release(&frame);
    buf_release(&records);
    return is_intact;
}

/* All nodes have one record, and the leader's next two batches are held on their way to node 2. */
static void begin_with_held_batches(void)
{
    begin(true);
    connect_nodes(&fx);
    put_records(&fx, 1, 1);
    run_until(&fx, all_committed);
    line_of(&fx, 2, 1, FETCHER_HOT)->hold = true;
    put_records(&fx, 1, 1);
    put_records(&fx, 1, 1);
}

static void expect_a_refusal(int64_t log_end)
{
    assert_int_equal(end_at(&fx, 2), log_end);
    assert_non_null(strstr(fx.said, "the leader sent damaged records"));
    line_of(&fx, 2, 1, FETCHER_HOT)->hold = false;
    run_until(&fx, all_committed);
    assert_same_logs(&fx, 1, 2);
    end();
}

static void a_damaged_batch_fails_the_early_check_and_is_refused(void **state)
{
    (void)state;
    begin_with_held_batches();
    assert_false(deliver_checked(1, true));
    expect_a_refusal(1);
}

static void intact_batches_still_have_to_continue_the_log(void **state)
{
    (void)state;
    begin_with_held_batches();
    assert_true(deliver_checked(1, false));
    assert_int_equal(end_at(&fx, 2), 3);
    assert_true(deliver_checked(2, false));
    expect_a_refusal(3);
}

static void a_broken_link_loses_nothing(void **state)
{
    (void)state;
    begin(true);
    connect_nodes(&fx);
    struct line *line = line_of(&fx, 2, 1, FETCHER_HOT);
    for (unsigned i = 0; i < 40; i++) {
        put_records(&fx, 1, 2);
        run_ms(&fx, i % 3);
        if (i % 5 == 4) {
            close_line(line);
            put_records(&fx, 1, 1);
            open_line(line);
        }
    }
    run_until(&fx, all_committed);
    assert_same_logs(&fx, 1, 2);
    end();
}

/* ~3.6 MB, that go out in chunks of 64 KiB. */
static void get_far_ahead(void)
{
    begin(false);
    for (unsigned i = 0; i < 120; i++) {
        put_batch(&fx, 1, 1, 30000);
        if (i % 10 == 0) {
            run_durable(&fx, 1);
        }
    }
    run_durable(&fx, 1);
    connect_nodes(&fx);
}

static void a_follower_that_lags_takes_the_stream_for_that_and_comes_back(void **state)
{
    (void)state;
    get_far_ahead();
    while (!same_ends(&fx)) {
        connect_nodes(&fx); /* what was wanted meanwhile */
        run_ms(&fx, 2);
    }
    assert_true(line_of(&fx, 2, 1, FETCHER_CATCH_UP)->n_records > 3);
    put_records(&fx, 1, 1);
    run_until(&fx, same_ends);
    uint64_t before = line_of(&fx, 2, 1, FETCHER_CATCH_UP)->n_records;
    put_records(&fx, 1, 1);
    run_until(&fx, same_ends);
    assert_int_equal(line_of(&fx, 2, 1, FETCHER_CATCH_UP)->n_records, before);
    assert_same_logs(&fx, 1, 2);
    assert_same_logs(&fx, 1, 3);
    end();
}

/* It would be paid for again, where copies are throttled. */
static void a_piece_of_a_copy_that_has_no_room_is_not_sent_again(void **state)
{
    const struct line *line = line_of(&fx, 2, 1, FETCHER_CATCH_UP);
    (void)state;
    get_far_ahead();
    while (line->n_records < 2) {
        connect_nodes(&fx);
        run_ms(&fx, 1);
    }
    struct store *store = fx.nodes[2].store;
    do {
        store->space.full = true;
        run_ms(&fx, 20);
    } while (store->space.check != NULL); /* which would say that it is not */
    unsigned before = line->n_records;
    run_ms(&fx, 500);
    assert_int_equal(line->n_records, before);
    assert_false(same_ends(&fx));
    store->space.full = false;
    fetchers_resume(&fx.nodes[2].replicas);
    while (!same_ends(&fx)) {
        connect_nodes(&fx);
        run_ms(&fx, 2);
    }
    assert_same_logs(&fx, 1, 2);
    end();
}

/* The leader may hear of both changes first, and take node 2 for in sync as it was. */
static void a_replica_that_is_given_back_has_what_it_had(void **state)
{
    (void)state;
    begin(true);
    connect_nodes(&fx);
    put_records(&fx, 1, 5);
    run_until(&fx, all_committed);
    move_to(&fx, 1, "13");
    tell(&fx, 2);
    move_to(&fx, 1, "123");
    tell(&fx, 2);
    assert_int_equal(log_durable_end(partition_at(&fx, 2)->log), end_at(&fx, 1));
    assert_same_logs(&fx, 1, 2);
    end();
}

static bool node_2_has_a_log(void)
{
    return store_find(fx.nodes[2].store, &image_topic(fx.image, text_of("t"))->id, 0) != NULL;
}

/* The nodes that it has moved to may have lost theirs. */
static void a_log_that_has_moved_away_stays_until_others_are_in_sync(void **state)
{
    (void)state;
    begin(true);
    put_records(&fx, 2, 5);
    run_durable(&fx, 2);
    move_to(&fx, 1, "13");
    change(&fx, -1, "");
    tell(&fx, 2);
    run_ms(&fx, 100000);
    assert_true(node_2_has_a_log());
    change(&fx, 1, "1");
    run_ms(&fx, 40000);
    assert_false(node_2_has_a_log());
    end();
}

static void a_follower_below_the_leaders_start_begins_there(void **state)
{
    (void)state;
    begin(false);
    put_records(&fx, 1, 10);
    put_records(&fx, 1, 10);
    put_records(&fx, 1, 10);
    run_durable(&fx, 1);
    log_move_start(partition_at(&fx, 1)->log, 14, NULL, NULL); /* in the middle of a batch */
    connect_nodes(&fx);
    run_until(&fx, node_2_follows);
    assert_int_equal(log_start_offset(partition_at(&fx, 2)->log), 14);
    assert_int_equal(log_end(partition_at(&fx, 2)->log), 30);
    assert_same_logs(&fx, 1, 2);
    end();
}

static void a_moved_start_reaches_followers(void **state)
{
    (void)state;
    begin(true);
    connect_nodes(&fx);
    put_records(&fx, 1, 10);
    run_until(&fx, all_committed);
    log_move_start(partition_at(&fx, 1)->log, 4, NULL, NULL);
    put_records(&fx, 1, 1);
    run_until(&fx, all_committed);
    assert_int_equal(log_start_offset(partition_at(&fx, 3)->log), 4);
    end();
}

static bool all_begin_at_4(struct replica_fixture *b)
{
    return partition_at(b, 1)->low_watermark == 4;
}

/* The next leader must not bring deleted records back: this one waits for all replicas. */
static void deleted_records_are_gone_everywhere_without_any_new_ones(void **state)
{
    (void)state;
    begin(true);
    connect_nodes(&fx);
    put_records(&fx, 1, 10);
    run_until(&fx, all_committed);
    line_of(&fx, 3, 1, FETCHER_HOT)->hold = true;
    assert_int_equal(partition_delete_records(partition_at(&fx, 1), 4), 0);
    run_ms(&fx, 60);
    assert_int_equal(log_start_offset(partition_at(&fx, 2)->log), 4);
    assert_int_equal(partition_at(&fx, 1)->low_watermark, 0);
    line_of(&fx, 3, 1, FETCHER_HOT)->hold = false;
    run_until(&fx, all_begin_at_4);
    assert_int_equal(log_start_offset(partition_at(&fx, 3)->log), 4);
    assert_true(log_start_is_durable(partition_at(&fx, 3)->log));
    end();
}

/* An unclean election has made a leader that lacks what had been deleted elsewhere. */
static void an_empty_log_goes_back_to_where_its_leader_is(void **state)
{
    (void)state;
    begin(false);
    put_records(&fx, 1, 3);
    assert_int_equal(log_move_start(partition_at(&fx, 2)->log, 10, NULL, NULL), 0);
    run_durable(&fx, 1);
    connect_nodes(&fx);
    run_until(&fx, node_2_follows);
    assert_int_equal(log_start_offset(partition_at(&fx, 2)->log), 0);
    assert_same_logs(&fx, 1, 2);
    end();
}

static void a_follower_without_room_goes_on_when_there_is_some(void **state)
{
    (void)state;
    begin(true);
    connect_nodes(&fx);
    for (unsigned i = 0; i < 800; i++) { /* 24 MB through tails of 8 MiB */
        put_batch(&fx, 1, 1, 30000);
    }
    run_until(&fx, all_committed);
    assert_same_logs(&fx, 1, 2);
    assert_same_logs(&fx, 1, 3);
    end();
}

enum { HELD_BATCHES = 40, HELD_LEN = 20000 };

static bool holds_all(struct replica_fixture *f)
{
    return f->nodes[2].replicas.held_bytes >= (uint64_t)HELD_BATCHES * HELD_LEN;
}

/* Node 2 holds the batches, which it has received in several responses. */
static void hold_records(void)
{
    begin(true);
    fx.nodes[2].replicas.fetch_max_bytes = MIB(1);
    fx.nodes[2].replicas.fetch_response_max_bytes = MIB(8);
    connect_nodes(&fx);
    put_records(&fx, 1, 1);
    run_until(&fx, all_committed);
    log_freeze(partition_at(&fx, 2)->log, true);
    for (unsigned i = 0; i < HELD_BATCHES; i++) {
        put_batch(&fx, 1, 1, HELD_LEN);
        if (i % 10 == 0) {
            run_durable(&fx, 1);
        }
    }
    run_until(&fx, holds_all);
    assert_int_equal(end_at(&fx, 2), 1);
}

static void finish_holding(void)
{
    log_freeze(partition_at(&fx, 2)->log, false);
    run_until(&fx, all_committed);
    assert_int_equal(fx.nodes[2].replicas.held_bytes, 0);
    assert_same_logs(&fx, 1, 2);
}

static void records_that_wait_for_room_are_not_sent_again(void **state)
{
    const struct line *line = line_of(&fx, 2, 1, FETCHER_HOT);
    (void)state;
    hold_records();
    unsigned n_fetches = line->n_fetches, n_progress = line->n_progress;
    while (line->n_progress < n_progress + 2) { /* the leader hears that the link works */
        run_ms(&fx, 20);
    }
    finish_holding();
    assert_int_equal(line->n_fetches, n_fetches);
    assert_int_equal(fx.nodes[1].replicas.replicated_out,
                     fx.nodes[2].replicas.replicated_in + fx.nodes[3].replicas.replicated_in);
    end();
}

static void a_new_stream_replaces_the_held_records(void **state)
{
    struct line *line = line_of(&fx, 2, 1, FETCHER_HOT);
    (void)state;
    hold_records();
    close_line(line);
    open_line(line);
    assert_int_equal(fx.nodes[2].replicas.held_bytes, 0);
    finish_holding();
    end();
}

static void held_records_of_an_earlier_epoch_are_never_appended(void **state)
{
    (void)state;
    hold_records();
    change(&fx, 2, "23");
    tell(&fx, 2);
    assert_int_equal(fx.nodes[2].replicas.held_bytes, 0);
    log_freeze(partition_at(&fx, 2)->log, false);
    run_ms(&fx, 300);
    assert_int_equal(end_at(&fx, 2), 1);
    end();
}

static void records_beyond_the_memory_budget_are_fetched_again(void **state)
{
    (void)state;
    hold_records();
    const struct line *line = line_of(&fx, 2, 1, FETCHER_HOT);
    unsigned n_fetches = line->n_fetches;
    fx.nodes[2].replicas.memory_bytes = 0; /* the share is now 1 MiB */
    for (unsigned i = 0; line->n_fetches == n_fetches; i++) {
        if (i < 4) {
            put_batch(&fx, 1, 1, 200000);
        }
        run_ms(&fx, 5);
        assert_in_range(fx.nodes[2].replicas.held_bytes, 0, MIB(2));
    }
    log_freeze(partition_at(&fx, 2)->log, false);
    while (!same_ends(&fx)) {
        connect_nodes(&fx);
        run_ms(&fx, 2);
    }
    assert_same_logs(&fx, 1, 2);
    end();
}

static void a_restarted_follower_goes_on_where_it_was(void **state)
{
    (void)state;
    begin(true);
    connect_nodes(&fx);
    put_records(&fx, 1, 10);
    run_until(&fx, all_committed);
    node_restart(&fx, 2);
    begin_new_life(&fx, 2);
    put_records(&fx, 1, 10);
    connect_nodes(&fx);
    run_until(&fx, same_ends);
    assert_same_logs(&fx, 1, 2);
    end();
}

static void a_stopped_follower_delays_no_other(void **state)
{
    (void)state;
    begin(true);
    connect_nodes(&fx);
    run_ms(&fx, 2);
    struct line *line = line_of(&fx, 2, 1, FETCHER_HOT);
    line->hold = true;
    put_records(&fx, 1, 1);
    for (unsigned i = 0; i < 100; i++) {
        put_batch(&fx, 1, 1, 30000);
    }
    struct log *other = partition_at(&fx, 3)->log;
    while (log_durable_end(other) != end_at(&fx, 1)) {
        run_ms(&fx, 1);
    }
    size_t held = 0;
    list_each (it, &fx.frames) {
        held++;
    }
    assert_true(held > 0 && held <= 16); /* and what is kept for it is bounded */
    line->hold = false;
    run_until(&fx, all_committed);
    assert_same_logs(&fx, 1, 2);
    end();
}

static size_t frames_on_the_way(void)
{
    size_t n = 0;
    list_each (it, &fx.frames) {
        n++;
    }
    return n;
}

/* The leader waits for its progress, and meanwhile deletes what it was not sent yet. */
static void a_follower_goes_on_behind_what_was_deleted_in_front_of_it(void **state)
{
    (void)state;
    begin(false);
    connect_nodes(&fx);
    run_ms(&fx, 2);
    struct line *line = line_of(&fx, 2, 1, FETCHER_HOT);
    line->hold = true;
    for (unsigned i = 0; i < 100; i++) {
        put_batch(&fx, 1, 1, 30000);
        run_durable(&fx, 1);
    }
    size_t sent = frames_on_the_way();
    assert_int_equal(partition_delete_records(partition_at(&fx, 1), end_at(&fx, 1)), 0);
    while (frames_on_the_way() == sent) {
        run_ms(&fx, 1);
    }
    line->hold = false;
    run_until(&fx, node_2_follows);
    put_records(&fx, 1, 1);
    run_until(&fx, node_2_follows);
    assert_int_equal(end_at(&fx, 2), 101);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(followers_get_everything_and_hear_what_is_committed),
        cmocka_unit_test(a_stream_outlasts_the_32_bit_numbers_of_fetches),
        cmocka_unit_test(a_damaged_batch_fails_the_early_check_and_is_refused),
        cmocka_unit_test(intact_batches_still_have_to_continue_the_log),
        cmocka_unit_test(a_broken_link_loses_nothing),
        cmocka_unit_test(a_follower_that_lags_takes_the_stream_for_that_and_comes_back),
        cmocka_unit_test(a_piece_of_a_copy_that_has_no_room_is_not_sent_again),
        cmocka_unit_test(a_replica_that_is_given_back_has_what_it_had),
        cmocka_unit_test(a_log_that_has_moved_away_stays_until_others_are_in_sync),
        cmocka_unit_test(a_follower_below_the_leaders_start_begins_there),
        cmocka_unit_test(a_moved_start_reaches_followers),
        cmocka_unit_test(deleted_records_are_gone_everywhere_without_any_new_ones),
        cmocka_unit_test(an_empty_log_goes_back_to_where_its_leader_is),
        cmocka_unit_test(a_follower_without_room_goes_on_when_there_is_some),
        cmocka_unit_test(records_that_wait_for_room_are_not_sent_again),
        cmocka_unit_test(a_new_stream_replaces_the_held_records),
        cmocka_unit_test(held_records_of_an_earlier_epoch_are_never_appended),
        cmocka_unit_test(records_beyond_the_memory_budget_are_fetched_again),
        cmocka_unit_test(a_restarted_follower_goes_on_where_it_was),
        cmocka_unit_test(a_stopped_follower_delays_no_other),
        cmocka_unit_test(a_follower_goes_on_behind_what_was_deleted_in_front_of_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
