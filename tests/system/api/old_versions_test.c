/* Request versions that Kafka 4.0 removed, and that are served without being advertised. */
#include "steps.h"

#include <time.h>
#include <unistd.h>

enum { LATEST = -1, EARLIEST = -2 };

static int start_with_quick_expiry(void **state)
{
    struct daemon *daemon = mem_zalloc(sizeof *daemon);
    daemon_init(daemon);
    daemon_start(daemon, (const char *[]){ "offsets.retention.check.interval.ms=20", NULL });
    *state = daemon;
    return 0;
}

static const struct list_offsets_response_partition *
list_boundaries(struct client *client, const char *topic, int64_t timestamp, int32_t max)
{
    struct list_offsets_request_partition p = list_offsets_request_partition_default;
    p.timestamp = timestamp;
    p.max_num_offsets = max;
    struct list_offsets_request_topic t = { .name = text_of(topic),
                                            .partitions = &p,
                                            .n_partitions = 1 };
    const struct list_offsets_request in = { .replica_id = -1, .topics = &t, .n_topics = 1 };
    return CALL(client, list_offsets, 0, &in)->topics->partitions;
}

static void expect_boundaries(struct client *client, int64_t timestamp, int32_t max,
                              const char *expected)
{
    const struct list_offsets_response_partition *p =
        list_boundaries(client, "rolled", timestamp, max);
    struct buf found = { 0 };
    assert_error(p->error, KAFKA_NONE);
    for (int32_t i = 0; i < p->n_old_style_offsets; i++) {
        buf_printf(&found, "%s%d", i > 0 ? " " : "", (int)p->old_style_offsets[i]);
    }
    buf_put_u8(&found, '\0');
    assert_string_equal((const char *)found.data, expected);
    buf_release(&found);
}

/* Appends 100 records, which fill a segment. Returns a time between this append and the next. */
static int64_t append_segment(struct client *client)
{
    struct timespec now;
    assert_error(produce(client, 9, "rolled", 0, -1, make_batch(client, "v", 100, 1000))->error,
                 KAFKA_NONE);
    clock_gettime(CLOCK_REALTIME, &now);
    usleep(20000);
    list_offset(client, "rolled", 0, LATEST); /* the node reads its clock once in each turn */
    return now.tv_sec * INT64_C(1000) + now.tv_nsec / 1000000 + 10;
}

static void list_offsets_returns_segment_boundaries(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "rolled", 1,
               (const char *[]){ "internal.segment.bytes=2000", "retention.ms=-1", NULL });
    expect_boundaries(&client, LATEST, 5, "0");
    expect_boundaries(&client, EARLIEST, 5, "0");
    int64_t first_ms = append_segment(&client);
    int64_t second_ms = append_segment(&client);
    append_segment(&client);
    expect_boundaries(&client, LATEST, 0, "");
    expect_boundaries(&client, LATEST, 1, "300");
    expect_boundaries(&client, LATEST, 2, "300 200");
    expect_boundaries(&client, LATEST, INT32_MAX, "300 200 100 0");
    expect_boundaries(&client, EARLIEST, 5, "0");
    expect_boundaries(&client, 5000, 5, ""); /* the records' own timestamps do not count */
    expect_boundaries(&client, first_ms, 5, "0");
    expect_boundaries(&client, second_ms, 5, "100 0");
    expect_boundaries(&client, INT64_MAX, 1, "300");

    struct delete_records_request_partition p = { .offset = 150 };
    struct delete_records_request_topic t = { .name = text_of("rolled"),
                                              .partitions = &p,
                                              .n_partitions = 1 };
    const struct delete_records_request in = { .topics = &t, .n_topics = 1, .timeout_ms = 30000 };
    assert_error(CALL(&client, delete_records, 0, &in)->topics->partitions->error, KAFKA_NONE);
    expect_boundaries(&client, LATEST, 5, "300 200 150");
    expect_boundaries(&client, EARLIEST, 5, "150");

    assert_error(list_boundaries(&client, "rolled", -3, 1)->error, KAFKA_UNSUPPORTED_VERSION);
    assert_error(list_boundaries(&client, "rolled", LATEST, -1)->error, KAFKA_INVALID_REQUEST);
    assert_error(list_boundaries(&client, "missing", LATEST, 1)->error,
                 KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    client_close(&client);
}

static int64_t committed_offset(struct client *client, int32_t partition)
{
    struct offset_fetch_request_topic t = { .name = text_of("read"),
                                            .partition_indexes = &partition,
                                            .n_partition_indexes = 1 };
    const struct offset_fetch_request in = { .group_id = text_of("g"),
                                             .topics = &t,
                                             .n_topics = 1 };
    const struct offset_fetch_response_partition *p =
        CALL(client, offset_fetch, 1, &in)->topics->partitions;
    assert_error(p->error, KAFKA_NONE);
    return p->committed_offset;
}

static void retention_begins_at_the_commit_timestamp(void **state)
{
    const int64_t times_ms[] = { -1, time(NULL) * INT64_C(1000), INT64_MAX, 1000, INT64_MIN };
    enum { N = countof(times_ms), N_KEPT = 3 };
    struct offset_commit_request_partition parts[N];
    struct offset_commit_request_topic t = { .name = text_of("read"),
                                             .partitions = parts,
                                             .n_partitions = N };
    struct offset_commit_request in = offset_commit_request_default;
    const struct find_coordinator_request find = { .key = text_of("g") };
    const struct offset_commit_response_partition *out;
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "read", N, NULL);
    assert_error(CALL(&client, find_coordinator, 0, &find)->error, KAFKA_NONE);
    in.group_id = find.key;
    in.topics = &t;
    in.n_topics = 1;
    for (int32_t i = 0; i < N; i++) {
        parts[i] = offset_commit_request_partition_default;
        parts[i].partition_index = i;
        parts[i].committed_offset = 10 + i;
        parts[i].commit_timestamp = times_ms[i];
    }
    do {
        out = CALL(&client, offset_commit, 1, &in)->topics->partitions;
    } while (out->error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
             out->error == KAFKA_NOT_COORDINATOR);
    for (int tries = 0; committed_offset(&client, N_KEPT) >= 0; tries++) {
        assert_true(tries < 3000);
        usleep(10000);
    }
    for (int32_t i = 0; i < N; i++) {
        assert_error(out[i].error, KAFKA_NONE);
        assert_int_equal(committed_offset(&client, i), i < N_KEPT ? 10 + i : -1);
    }
    client_close(&client);
}

static void describe_configs_marks_defaults(void **state)
{
    struct describe_configs_request_resource resources[] = {
        { .resource_type = 2, .resource_name = text_of("configured") },
        { .resource_type = 4,
          .resource_name = text_of("1"),
          .n_configuration_keys = 2,
          .configuration_keys = (struct text[]){ text_of("num.partitions"),
                                                 text_of("offsets.retention.check.interval.ms") } },
    };
    const struct describe_configs_request in = { .resources = resources, .n_resources = 2 };
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "configured", 1, (const char *[]){ "retention.ms=5", NULL });
    const struct describe_configs_response_result *out =
        CALL(&client, describe_configs, 0, &in)->results;
    assert_true(out[0].n_configs > 1);
    for (int32_t i = 0; i < out[0].n_configs; i++) {
        assert_int_equal(out[0].configs[i].is_default,
                         !text_is(out[0].configs[i].name, "retention.ms"));
    }
    assert_int_equal(out[1].n_configs, 2);
    assert_true(out[1].configs[0].is_default);
    assert_false(out[1].configs[1].is_default);
    client_close(&client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(list_offsets_returns_segment_boundaries),
        cmocka_unit_test(retention_begins_at_the_commit_timestamp),
        cmocka_unit_test(describe_configs_marks_defaults),
    };
    return cmocka_run_group_tests(tests, start_with_quick_expiry, stop_daemon);
}
