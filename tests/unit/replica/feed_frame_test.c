/* A frame of records has the bytes that the schema's encoder writes. */
#include "../../support/test.h"

#include "replica/follow/feed_frame.h"

#include <chronik/replica/feed.h>
#include <chronik/wire/codec.h>

enum { PARTITIONS_MAX = 400, PER_TOPIC_MAX = 126, RECORDS_MAX = 20000 };

static struct prng prng;
static uint8_t noise[RECORDS_MAX];

static int64_t draw_number(void)
{
    return prng_below(&prng, 2) == 0 ? -1 : (int64_t)prng_below(&prng, UINT64_MAX);
}

static struct fetch_response_partition draw_partition(void)
{
    static const size_t LIMITS[] = { 1, 300, 3000, RECORDS_MAX };
    return (struct fetch_response_partition){
        .partition_index = (int32_t)draw_number(),
        .error = (int16_t)draw_number(),
        .high_watermark = draw_number(),
        .last_stable_offset = draw_number(),
        .log_start_offset = draw_number(),
        .n_aborted_transactions = -1,
        .preferred_read_replica = (int32_t)draw_number(),
        .records.view = bytes_of(noise, prng_below(&prng, LIMITS[prng_below(&prng, 4)])),
        .diverging_epoch = { .epoch = (int32_t)draw_number(), .end_offset = draw_number() },
        .current_leader = { .leader_id = (int32_t)draw_number(),
                            .leader_epoch = (int32_t)draw_number() },
        .snapshot_id = { .end_offset = draw_number(), .epoch = (int32_t)draw_number() },
    };
}

/* The records arrive in two slices. */
static void add(struct records_frame *frame, const struct uuid *topic_id,
                struct fetch_response_partition partition)
{
    struct bytes view = partition.records.view;
    struct chain records = { 0 };
    chain_put(&records, view.data, view.len / 2);
    chain_add(&records, NULL, bytes_part(view, view.len / 2, view.len - view.len / 2));
    partition.records = (struct records){ .chain = &records };
    records_frame_add(frame, topic_id, &partition);
    assert_int_equal(records.n, 0);
}

static void expect_equal_chains(struct chain *a, struct chain *b)
{
    assert_int_equal(a->len, b->len);
    uint8_t *bytes = mem_alloc(2 * a->len);
    chain_copy(a, bytes);
    chain_copy(b, bytes + a->len);
    assert_memory_equal(bytes, bytes + a->len, a->len);
    free(bytes);
    chain_release(a);
    chain_release(b);
}

static void frames_equal_those_of_the_schema(void **state)
{
    static struct fetch_response_partition partitions[PARTITIONS_MAX];
    static struct fetch_response_topic topics[PARTITIONS_MAX];
    static const uint64_t RUNS[] = { 1, 5, 1000 }; /* mean partitions of one topic in a row */
    struct records_frame frame = { 0 };
    (void)state;
    prng_init(&prng, 1);
    prng_fill(&prng, noise, sizeof noise);
    for (unsigned round = 0; round < 150; round++) {
        struct fetch_response response = { .throttle_ms = (int32_t)draw_number(),
                                           .session_id = (int32_t)draw_number(),
                                           .topics = topics };
        struct chain got = { 0 }, expected = { 0 };
        struct uuid id = { { 0 } };
        for (size_t i = 0, n = 1 + prng_below(&prng, PARTITIONS_MAX); i < n; i++) {
            bool is_new = i == 0 || prng_below(&prng, RUNS[round % countof(RUNS)]) == 0;
            if (is_new) {
                prng_fill(&prng, id.bytes, sizeof id.bytes);
            }
            if (is_new || topics[response.n_topics - 1].n_partitions == PER_TOPIC_MAX) {
                topics[response.n_topics++] =
                    (struct fetch_response_topic){ .topic_id = id, .partitions = &partitions[i] };
            }
            topics[response.n_topics - 1].n_partitions++;
            partitions[i] = draw_partition();
            add(&frame, &id, partitions[i]);
        }
        records_frame_end(&frame, response.throttle_ms, response.session_id, &got);
        *chain_reserve(&expected, 1) = FEED_RECORDS;
        wire_encode(wire_fetch.response, FEED_VERSION, true, &response, &expected);
        expect_equal_chains(&got, &expected);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(frames_equal_those_of_the_schema) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
