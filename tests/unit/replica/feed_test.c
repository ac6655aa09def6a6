/* The leader's side of a stream, frame by frame, with a follower that the test plays. */
#include "storage/internal.h"
#include "replica_fixture.h"

#include <chronik/replica/progress.h>
#include <chronik/storage/log.h>
#include <chronik/wire/api.h>
#include <chronik/wire/codec.h>

static struct replica_fixture fx;
static struct partition *p;

/* What the feed has sent, decoded: one partition in each answer. */
enum { ANSWERS = 64 };
static struct {
    struct fetch_response_partition partition;
    int32_t number;
    size_t bytes;
} answers[ANSWERS];
static unsigned n_answers;
static size_t unsent;
static bool news_count; /* answers without records, error or end, too */
static struct feed *feed;

static bool is_news(const struct fetch_response_partition *answer)
{
    return answer->error == KAFKA_NONE && answer->records.view.len == 0 &&
           answer->diverging_epoch.epoch < 0;
}

static void take_frame(void *link, struct chain *frame)
{
    struct fetch_response in;
    struct arena arena;
    (void)link;
    uint8_t *bytes = mem_alloc(frame->len);
    chain_copy(frame, bytes);
    assert_int_equal(bytes[0], FEED_RECORDS);
    arena_init(&arena, 0);
    assert_int_equal(wire_decode(wire_fetch.response, FEED_VERSION, true,
                                 bytes_of(bytes + 1, frame->len - 1), &arena, &in, NULL)
                         .result,
                     WIRE_OK);
    for (int32_t t = 0; t < in.n_topics; t++) {
        for (int32_t i = 0; i < in.topics[t].n_partitions; i++) {
            const struct fetch_response_partition *answer = &in.topics[t].partitions[i];
            assert_true(n_answers < ANSWERS);
            if (is_news(answer) && !news_count) {
                continue;
            }
            answers[n_answers].partition = *answer;
            answers[n_answers].number = in.session_id;
            answers[n_answers++].bytes = answer->records.view.len;
        }
    }
    chain_release(frame);
    arena_release(&arena);
    free(bytes);
}

static size_t count_unsent(void *link)
{
    (void)link;
    return unsent;
}

static const struct feed_transport TRANSPORT = { take_frame, count_unsent };

static void begin(void)
{
    replica_fixture_init(&fx, 1);
    make_topic(&fx, 3, false);
    p = partition_at(&fx, 1);
    n_answers = 0;
    unsent = 0;
    news_count = false;
    feed = feed_new(&fx.nodes[1].replicas, 2, false, &TRANSPORT, &fx);
}

static void end(void)
{
    feed_free(feed);
    replica_fixture_release(&fx);
}

static int give(enum feed_frame kind, const struct wire_struct *s, int16_t version,
                const void *message)
{
    struct chain chain = { 0 };
    uint8_t first = (uint8_t)kind;
    chain_put(&chain, &first, 1);
    wire_encode(s, version, true, message, &chain);
    uint8_t *bytes = mem_alloc(chain.len);
    chain_copy(&chain, bytes);
    int error = feed_receive(feed, bytes_of(bytes, chain.len));
    free(bytes);
    chain_release(&chain);
    run_ms(&fx, 1);
    return error;
}

struct position {
    int64_t offset;
    int32_t last_epoch, leader_epoch, number;
    int32_t max_bytes, room;
};

static void fetch(struct position at)
{
    struct fetch_request_partition partition = fetch_request_partition_default;
    struct fetch_request_topic topic = fetch_request_topic_default;
    struct fetch_request in = fetch_request_default;
    partition.fetch_offset = at.offset;
    partition.last_fetched_epoch = at.last_epoch;
    partition.current_leader_epoch = at.leader_epoch;
    partition.partition_max_bytes = at.max_bytes ? at.max_bytes : 1000;
    topic.topic_id = (struct uuid){ { 1 } };
    topic.partitions = &partition;
    topic.n_partitions = 1;
    in.topics = &topic;
    in.n_topics = 1;
    in.session_epoch = at.number;
    in.max_bytes = at.room ? at.room : in.max_bytes;
    in.replica_state.replica_id = 2;
    in.replica_state.replica_epoch = epoch_of(&fx, 2);
    assert_int_equal(give(FEED_FETCH, wire_fetch.request, FEED_VERSION, &in), 0);
}

static void progress(int64_t end_offset, int64_t durable_end, int32_t leader_epoch)
{
    struct replica_progress_request_partition partition = { .leader_epoch = leader_epoch,
                                                            .end = end_offset,
                                                            .durable_end = durable_end };
    struct replica_progress_request_topic topic = { .topic_id = { { 1 } },
                                                    .partitions = &partition,
                                                    .n_partitions = 1 };
    struct replica_progress_request in = { .broker_epoch = epoch_of(&fx, 2),
                                           .topics = &topic,
                                           .n_topics = 1 };
    assert_int_equal(give(FEED_PROGRESS, replica_replica_progress.request, 0, &in), 0);
}

static const struct fetch_response_partition *last_answer(void)
{
    assert_true(n_answers > 0);
    return &answers[n_answers - 1].partition;
}

static void records_come_without_being_asked_for_again(void **state)
{
    (void)state;
    begin();
    fetch((struct position){ .last_epoch = -1, .number = 3 });
    assert_int_equal(n_answers, 0);
    for (unsigned i = 1; i <= 5; i++) {
        put_records(&fx, 1, 1);
        run_ms(&fx, 1);
        assert_int_equal(n_answers, i);
        assert_true(answers[i - 1].bytes > 0);
        assert_int_equal(answers[i - 1].number, 3);
    }
    end();
}

static void so_much_is_on_the_way_and_no_more(void **state)
{
    (void)state;
    begin();
    fetch((struct position){ .last_epoch = -1, .max_bytes = 150 });
    for (unsigned i = 0; i < 8; i++) { /* batches of about 110 bytes */
        put_records(&fx, 1, 1);
        run_ms(&fx, 1);
    }
    assert_int_equal(n_answers, 3); /* the third one goes over two chunks */
    progress(1, 0, 0);
    assert_int_equal(n_answers, 4);
    progress(4, 0, 0);
    assert_int_equal(n_answers, 7);
    progress(8, 0, 0); /* it has not been sent so much: nonsense */
    assert_int_equal(n_answers, 7);
    progress(7, 0, 0);
    assert_int_equal(n_answers, 8);
    end();
}

static void links_divide_their_share_of_the_memory(void **state)
{
    (void)state;
    begin();
    fx.nodes[1].replicas.memory_bytes = MIB(64);
    struct feed *other = feed_new(&fx.nodes[1].replicas, 3, false, &TRANSPORT, &fx);
    fetch((struct position){ .last_epoch = -1 });
    unsent = MIB(3);
    put_records(&fx, 1, 1);
    run_ms(&fx, 1);
    assert_int_equal(n_answers, 0);
    feed_free(other);
    feed_drained(feed);
    run_ms(&fx, 1);
    assert_int_equal(n_answers, 1);
    end();
}

static void a_slow_link_is_waited_for(void **state)
{
    (void)state;
    begin();
    fetch((struct position){ .last_epoch = -1 });
    unsent = MIB(100);
    put_records(&fx, 1, 1);
    run_ms(&fx, 1);
    assert_int_equal(n_answers, 0);
    unsent = 0;
    feed_drained(feed);
    run_ms(&fx, 1);
    assert_int_equal(n_answers, 1);
    end();
}

static void the_high_watermark_comes_without_records_too(void **state)
{
    (void)state;
    begin();
    news_count = true;
    put_records(&fx, 1, 1);
    fetch((struct position){ .last_epoch = -1 });
    run_durable(&fx, 1);
    while (n_answers == 0 || last_answer()->high_watermark < 1) {
        run_ms(&fx, 1);
    }
    unsigned n = n_answers;
    run_ms(&fx, 60);
    assert_int_equal(n_answers, n); /* once */
    end();
}

/* Node 1 leads again, and has 5 records of epoch 0. */
static void followers_of_a_table_go_back_if_all_releases_can(void **state)
{
    (void)state;
    for (int16_t level = LEVEL_OF_TRUNCATE_TO_COMMITTED - 1;
         level <= LEVEL_OF_TRUNCATE_TO_COMMITTED; level++) {
        begin();
        set_level(&fx, level);
        p->topic->config.log.compact = true;
        put_of_epoch(&fx, 1, 0, 5);
        change(&fx, 2, "2");
        change(&fx, 1, "1");
        tell_all(&fx);
        run_durable(&fx, 1);
        news_count = true;
        fetch((struct position){ .offset = 3, .leader_epoch = p->leader_epoch });
        bool goes_back = level == LEVEL_OF_TRUNCATE_TO_COMMITTED;
        assert_int_equal(answers[0].partition.diverging_epoch.epoch, -1);
        assert_int_equal(answers[0].partition.diverging_epoch.end_offset, goes_back ? 5 : -1);
        assert_int_equal(answers[0].bytes == 0, goes_back);
        end();
    }
}

/* Leader: epoch 0 from 0, epoch 2 from 5, epoch 4 from 9, end 12. */
static void diverging_logs_are_told_where(void **state)
{
    static const struct {
        int64_t offset;
        int32_t epoch;
        int32_t diverges; /* -1: it does not */
        int64_t end;
        enum kafka_error error;
    } CASES[] = {
        { 12, 4, -1, -1, KAFKA_NONE }, { 10, 4, -1, -1, KAFKA_NONE },
        { 9, 2, -1, -1, KAFKA_NONE },  { 7, 2, -1, -1, KAFKA_NONE },
        { 10, 2, 2, 9, KAFKA_NONE },   { 11, 3, 2, 9, KAFKA_NONE },
        { 7, 0, 0, 5, KAFKA_NONE },    { 7, 1, 0, 5, KAFKA_NONE },
        { 0, -1, -1, -1, KAFKA_NONE }, { 13, 4, 4, 12, KAFKA_NONE },
        { 0, 1, 0, 5, KAFKA_NONE },    { 13, -1, -1, -1, KAFKA_OFFSET_OUT_OF_RANGE },
    };
    (void)state;
    begin();
    put_of_epoch(&fx, 1, 0, 5);
    put_of_epoch(&fx, 1, 2, 4);
    put_of_epoch(&fx, 1, 4, 3);
    run_durable(&fx, 1);
    for (size_t i = 0; i < countof(CASES); i++) {
        n_answers = 0;
        fetch((struct position){ .offset = CASES[i].offset, .last_epoch = CASES[i].epoch });
        bool silent = CASES[i].offset == 12 && CASES[i].epoch == 4;
        assert_int_equal(n_answers > 0, !silent);
        if (!silent) {
            assert_int_equal(answers[0].partition.error, CASES[i].error);
            assert_int_equal(answers[0].partition.diverging_epoch.epoch, CASES[i].diverges);
            assert_int_equal(answers[0].partition.diverging_epoch.end_offset, CASES[i].end);
        }
        if (CASES[i].diverges >= 0) { /* and nothing is believed of it (KAFKA-13141) */
            progress(CASES[i].offset, CASES[i].offset, 0);
            assert_int_equal(p->isr.followers[0].durable_end, -1);
            assert_int_equal(answers[0].bytes, 0);
        }
        if (CASES[i].error == KAFKA_NONE && CASES[i].diverges < 0) {
            progress(CASES[i].offset, CASES[i].offset, 0);
            assert_int_equal(p->isr.followers[0].durable_end, CASES[i].offset);
        }
        begin_new_life(&fx, 2);
        isr_follower_starts(p, 2, epoch_of(&fx, 2), 0); /* forgets what was said */
    }
    end();
}

static void what_is_said_right_behind_a_fetch_counts(void **state)
{
    (void)state;
    begin();
    put_records(&fx, 1, 3);
    run_durable(&fx, 1);
    fetch((struct position){ .offset = 3, .last_epoch = 0 });
    progress(3, 3, 0);
    assert_int_equal(p->isr.followers[0].durable_end, 3);
    assert_int_equal(fx.nodes[1].meta.n_asked, 1);
    end();
}

static void followers_of_other_epochs_are_told_or_waited_for(void **state)
{
    (void)state;
    begin();
    put_records(&fx, 1, 1);
    change(&fx, -1, "1");
    change(&fx, 1, "1"); /* epoch 2 */
    tell(&fx, 1);
    run_durable(&fx, 1);
    fetch((struct position){ .last_epoch = -1, .leader_epoch = 0 });
    assert_int_equal(last_answer()->error, KAFKA_FENCED_LEADER_EPOCH);
    progress(1, 1, 0);
    assert_int_equal(p->isr.followers[0].durable_end, -1);
    n_answers = 0;
    fetch((struct position){ .last_epoch = -1, .leader_epoch = 4 }); /* it knows more than we */
    assert_int_equal(n_answers, 0);
    change(&fx, -1, "1");
    change(&fx, 1, "1");
    tell(&fx, 1);
    run_ms(&fx, 2);
    assert_int_equal(n_answers, 1);
    assert_int_equal(last_answer()->error, KAFKA_NONE);
    assert_true(answers[0].bytes > 0);
    end();
}

/* Its log is still being cut, and knows nothing of an epoch that the follower has led. */
static void a_leader_whose_epoch_has_not_begun_gives_a_retriable_error(void **state)
{
    (void)state;
    begin();
    put_records(&fx, 1, 5);
    run_durable(&fx, 1);
    p->log->truncation = (struct log_op *)&fx; /* it is not looked into */
    change(&fx, -1, "1");
    change(&fx, 1, "1"); /* epoch 2 */
    tell(&fx, 1);
    assert_int_equal(p->role, PARTITION_BECOMING);
    fetch((struct position){ .offset = 5, .last_epoch = 1, .leader_epoch = 2 });
    assert_int_equal(last_answer()->error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    p->log->truncation = NULL;
    partition_truncated(p);
    run_durable(&fx, 1);
    fetch((struct position){ .offset = 5, .last_epoch = 1, .leader_epoch = 2 });
    assert_int_equal(last_answer()->error, KAFKA_NONE);
    assert_int_equal(last_answer()->diverging_epoch.epoch, 0);
    assert_int_equal(last_answer()->diverging_epoch.end_offset, 5);
    end();
}

static void a_feed_sends_little_beyond_the_room_of_its_follower(void **state)
{
    enum { BATCH = 50000, BATCHES = 12 };
    (void)state;
    begin();
    fetch((struct position){ .last_epoch = -1, .max_bytes = MIB(1), .room = 3 * BATCH });
    for (unsigned i = 0; i < BATCHES; i++) {
        put_batch(&fx, 1, 1, BATCH);
        run_durable(&fx, 1);
    }
    run_ms(&fx, 1);
    assert_int_equal(n_answers, 3);
    progress(3, 3, 0);
    assert_true(n_answers > 3);
    assert_in_range(answers[3].bytes, 2 * BATCH, 7 * BATCH); /* a slow test looks like distance */
    end();
}

static void unknown_partitions_are_refused(void **state)
{
    (void)state;
    begin();
    replicas_topic_deleted(&fx.nodes[1].replicas, &(struct uuid){ { 1 } });
    fetch((struct position){ .last_epoch = -1 });
    assert_int_equal(last_answer()->error, KAFKA_UNKNOWN_TOPIC_ID);
    end();
}

static void forget(void)
{
    int32_t index = 0;
    struct fetch_request in = fetch_request_default;
    struct fetch_request_forgotten_topic topic = fetch_request_forgotten_topic_default;
    topic.topic_id = (struct uuid){ { 1 } };
    topic.partitions = &index;
    topic.n_partitions = 1;
    in.forgotten_topics = &topic;
    in.n_forgotten_topics = 1;
    assert_int_equal(give(FEED_FETCH, wire_fetch.request, FEED_VERSION, &in), 0);
}

static void a_partition_that_is_forgotten_gets_nothing_more(void **state)
{
    (void)state;
    begin();
    fetch((struct position){ .last_epoch = -1 });
    forget();
    put_records(&fx, 1, 1);
    run_ms(&fx, 2);
    assert_int_equal(n_answers, 0);
    end();
}

/* The last words on the stream that it has left come behind the first ones on the other. */
static void what_a_follower_says_on_its_present_stream_counts(void **state)
{
    (void)state;
    begin();
    put_records(&fx, 1, 5);
    run_durable(&fx, 1);
    struct feed *present = feed;
    struct feed *left = feed_new(&fx.nodes[1].replicas, 2, true, &TRANSPORT, &fx);
    feed = left;
    fetch((struct position){ .offset = 3, .last_epoch = 0 });
    feed = present;
    fetch((struct position){ .offset = 5, .last_epoch = 0 });
    progress(5, 5, 0);
    feed = left;
    progress(3, 3, 0);
    forget();
    assert_int_equal(p->isr.followers[0].durable_end, 5);
    feed = present;
    feed_free(left);
    end();
}

/* It is told of neither change in time to begin its stream anew. */
static void a_replica_that_is_given_back_is_known_by_what_it_said(void **state)
{
    (void)state;
    begin();
    put_records(&fx, 1, 5);
    run_durable(&fx, 1);
    fetch((struct position){ .offset = 5, .last_epoch = 0 });
    progress(5, 5, 0);
    move_to(&fx, 1, "13");
    tell(&fx, 1);
    assert_int_equal(p->isr.n_followers, 1);
    move_to(&fx, 1, "123");
    tell(&fx, 1);
    assert_false(isr_follower_has_fetched(p, 2));
    put_records(&fx, 1, 1);
    run_ms(&fx, 2);
    assert_true(isr_follower_has_fetched(p, 2));
    assert_int_equal(p->isr.followers[0].durable_end, 5);
    end();
}

static void a_replica_that_is_given_back_may_have_said_nothing_yet(void **state)
{
    (void)state;
    begin();
    put_records(&fx, 1, 5);
    run_durable(&fx, 1);
    fetch((struct position){ .offset = 5, .last_epoch = 0 });
    assert_true(isr_follower_has_fetched(p, 2));
    move_to(&fx, 1, "13");
    tell(&fx, 1);
    move_to(&fx, 1, "123");
    tell(&fx, 1);
    run_ms(&fx, 2);
    progress(5, 5, 0);
    assert_int_equal(p->isr.followers[0].durable_end, 5);
    end();
}

/* Two small chunks are on the way, and the next ones come when those are written, or given up. */
static void a_report_counts_that_came_while_the_replica_was_not_assigned(void **state)
{
    (void)state;
    begin();
    put_records(&fx, 1, 5);
    run_durable(&fx, 1);
    fetch((struct position){ .offset = 5, .last_epoch = 0 });
    move_to(&fx, 1, "13");
    tell(&fx, 1);
    progress(5, 5, 0);
    move_to(&fx, 1, "123");
    tell(&fx, 1);
    run_ms(&fx, 2);
    assert_int_equal(p->isr.followers[0].durable_end, 5);
    end();
}

static void a_follower_that_catches_up_gets_small_chunks(void **state)
{
    (void)state;
    begin();
    feed_free(feed);
    feed = feed_new(&fx.nodes[1].replicas, 2, true, &TRANSPORT, &fx);
    for (unsigned i = 0; i < 8; i++) {
        put_batch(&fx, 1, 1, 250000);
    }
    run_durable(&fx, 1);
    fetch((struct position){ .last_epoch = -1, .max_bytes = MIB(1) });
    while (n_answers < 2) {
        run_ms(&fx, 1);
    }
    run_ms(&fx, 20);
    unsigned n = n_answers;
    assert_true(n <= 3);
    assert_true(answers[0].bytes < 300000);
    progress(n, n, 0);
    while (n_answers == n) {
        run_ms(&fx, 1);
    }
    n_answers = 0; /* it begins anew: what was on the way is not */
    fetch((struct position){ .last_epoch = -1, .max_bytes = MIB(1) });
    while (n_answers < 2) {
        run_ms(&fx, 1);
    }
    end();
}

static void nonsense_ends_the_stream(void **state)
{
    static const uint8_t FRAMES[][6] = { { 0 },
                                         { FEED_FETCH, 1, 2, 3 },
                                         { FEED_PROGRESS, 0xff },
                                         { FEED_RECORDS, 0, 0 },
                                         { 77, 1, 2, 3, 4, 5 } };
    (void)state;
    begin();
    assert_int_equal(feed_receive(feed, bytes_of(FRAMES[0], 0)), -EBADMSG);
    for (size_t i = 0; i < countof(FRAMES); i++) {
        assert_int_equal(feed_receive(feed, bytes_of(FRAMES[i], sizeof FRAMES[i])), -EBADMSG);
    }
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_come_without_being_asked_for_again),
        cmocka_unit_test(so_much_is_on_the_way_and_no_more),
        cmocka_unit_test(links_divide_their_share_of_the_memory),
        cmocka_unit_test(a_slow_link_is_waited_for),
        cmocka_unit_test(the_high_watermark_comes_without_records_too),
        cmocka_unit_test(followers_of_a_table_go_back_if_all_releases_can),
        cmocka_unit_test(diverging_logs_are_told_where),
        cmocka_unit_test(what_is_said_right_behind_a_fetch_counts),
        cmocka_unit_test(followers_of_other_epochs_are_told_or_waited_for),
        cmocka_unit_test(a_leader_whose_epoch_has_not_begun_gives_a_retriable_error),
        cmocka_unit_test(a_feed_sends_little_beyond_the_room_of_its_follower),
        cmocka_unit_test(unknown_partitions_are_refused),
        cmocka_unit_test(a_partition_that_is_forgotten_gets_nothing_more),
        cmocka_unit_test(what_a_follower_says_on_its_present_stream_counts),
        cmocka_unit_test(a_replica_that_is_given_back_is_known_by_what_it_said),
        cmocka_unit_test(a_replica_that_is_given_back_may_have_said_nothing_yet),
        cmocka_unit_test(a_report_counts_that_came_while_the_replica_was_not_assigned),
        cmocka_unit_test(a_follower_that_catches_up_gets_small_chunks),
        cmocka_unit_test(nonsense_ends_the_stream),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
