/* What is not a request: cut short, too long, unknown, with counts that cannot be. The
 * connection is closed, or the protocol's own answer comes; another client never notices. */
#include "steps.h"

#include <chronik/wire/records.h>

#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

/* The frame of a random request, without its prefix. */
static struct bytes random_frame(struct client *client, const struct wire_api *api, int16_t version,
                                 struct prng *prng)
{
    const struct request_header header = {
        .api_key = api->key,
        .api_version = version,
        .correlation_id = 7,
        .client_id = text_of("test"),
    };
    struct chain out = { 0 };
    void *body = arena_alloc(&client->arena, api->request->size);
    wire_random(api->request, version, prng, &client->arena, body);
    frame_put_request(&out, api, &header, body);
    uint8_t *bytes = arena_alloc(&client->arena, out.len);
    chain_copy(&out, bytes);
    size_t len = out.len - FRAME_PREFIX;
    chain_release(&out);
    return bytes_of(bytes + FRAME_PREFIX, len);
}

static void expect_shut(const struct daemon *daemon, struct bytes frame)
{
    struct client client;
    client_open(&client, daemon);
    client_send_frame(&client, frame);
    assert_true(client_is_shut(&client));
    client_close(&client);
}

static void expect_served(const struct daemon *daemon)
{
    struct client client;
    struct metadata_request in = metadata_request_default;
    client_open(&client, daemon);
    in.n_topics = -1;
    assert_int_equal(CALL(&client, metadata, 12, &in)->n_brokers, 1);
    client_close(&client);
}

/* A frame by hand: header of a key and version, no client id, then whatever is put behind. */
static void put_header(struct buf *frame, const struct wire_api *api, int16_t version)
{
    buf_put_be16(frame, (uint16_t)api->key);
    buf_put_be16(frame, (uint16_t)version);
    buf_put_be32(frame, 7);
    buf_put_be16(frame, UINT16_MAX);
    if (wire_request_header_version(api, version) == 2) {
        buf_put_u8(frame, 0);
    }
}

static void a_body_cut_short_closes_the_connection(void **state)
{
    const struct daemon *daemon = *state;
    struct prng prng;
    prng_init(&prng, 3);
    for (unsigned i = 0; i < wire_api_count; i++) {
        const struct wire_api *api = wire_apis[i];
        struct client client;
        client_open(&client, daemon);
        for (int16_t v = api->min_version; v <= api->advertised_max; v++) {
            struct bytes frame = random_frame(&client, api, v, &prng);
            size_t header = wire_request_header_version(api, v) == 2 ? 15 : 14;
            if (frame.len > header) {
                frame.len = header + prng_below(&prng, frame.len - header);
                expect_shut(daemon, frame);
            }
        }
        client_close(&client);
    }
    expect_served(daemon);
}

static void bytes_behind_a_body_are_ignored(void **state)
{
    struct client client;
    struct buf frame = { 0 };
    client_open(&client, *state);
    put_header(&frame, &wire_metadata, 0);
    buf_put_be32(&frame, 0);
    buf_put(&frame, "left over", 9);
    client_send_frame(&client, buf_bytes(&frame));
    struct metadata_response *out = client_receive(&client, &wire_metadata, 0, 7);
    assert_int_equal(out->n_brokers, 1);
    buf_release(&frame);
    client_close(&client);
}

static void an_unknown_version_of_api_versions_is_answered_in_version_0(void **state)
{
    static const int16_t VERSIONS[] = { 6, 99, INT16_MAX, -1 };
    for (size_t i = 0; i < countof(VERSIONS); i++) {
        struct client client;
        struct buf frame = { 0 };
        client_open(&client, *state);
        put_header(&frame, &wire_api_versions, VERSIONS[i]);
        client_send_frame(&client, buf_bytes(&frame));
        struct api_versions_response *out = client_receive(&client, &wire_api_versions, 0, 7);
        assert_error(out->error, KAFKA_UNSUPPORTED_VERSION);
        assert_int_equal(out->n_api_keys, 1);
        assert_int_equal(out->api_keys[0].api_key, 18);
        assert_int_equal(out->api_keys[0].max_version, 5);
        /* The connection goes on: the client tries an older one. */
        struct metadata_request ask = metadata_request_default;
        ask.n_topics = -1;
        assert_int_equal(CALL(&client, metadata, 9, &ask)->n_brokers, 1);
        buf_release(&frame);
        client_close(&client);
    }
}

static void unknown_keys_and_versions_close_the_connection(void **state)
{
    static const struct {
        int16_t key, version;
    } FRAMES[] = {
        { 999, 0 }, { -1, 0 }, { 4, 0 },  { 3, 14 }, { 3, -1 }, { 1, 3 }, { 1, 19 },
        { 0, 0 },   { 0, 2 },  { 22, 6 }, { 19, 0 }, { 8, 0 },  { 9, 0 },
    };
    for (size_t i = 0; i < countof(FRAMES); i++) {
        struct buf frame = { 0 };
        buf_put_be16(&frame, (uint16_t)FRAMES[i].key);
        buf_put_be16(&frame, (uint16_t)FRAMES[i].version);
        buf_put_be32(&frame, 7);
        buf_put_zeros(&frame, 40);
        expect_shut(*state, buf_bytes(&frame));
        buf_release(&frame);
    }
    expect_served(*state);
}

static void frames_shorter_than_a_header_close_the_connection(void **state)
{
    for (size_t len = 0; len < FRAME_HEADER_MIN; len++) {
        static const uint8_t ZEROS[FRAME_HEADER_MIN] = { 0, 3 };
        expect_shut(*state, bytes_of(ZEROS, len));
    }
    expect_served(*state);
}

static void lengths_that_cannot_be_close_the_connection(void **state)
{
    static const uint32_t LENGTHS[] = { 0xffffffff, 0x80000000, 104857601, 0x7fffffff };
    for (size_t i = 0; i < countof(LENGTHS); i++) {
        struct client client;
        uint8_t prefix[4];
        client_open(&client, *state);
        store_be32(prefix, LENGTHS[i]);
        client_send_bytes(&client, bytes_of(prefix, sizeof prefix));
        assert_true(client_is_shut(&client));
        client_close(&client);
    }
    expect_served(*state);
}

/* Each byte in a packet of its own, the length prefix too. */
static void a_frame_may_come_byte_by_byte(void **state)
{
    struct client client;
    struct chain out = { 0 };
    const struct request_header header = { .api_key = 3, .api_version = 4, .correlation_id = 9 };
    const struct metadata_request in = { .n_topics = -1 };
    client_open(&client, *state);
    frame_put_request(&out, &wire_metadata, &header, &in);
    uint8_t *bytes = mem_alloc(out.len);
    chain_copy(&out, bytes);
    for (size_t i = 0; i < out.len; i++) {
        client_send_bytes(&client, bytes_of(bytes + i, 1));
        usleep(1000);
    }
    client_receive(&client, &wire_metadata, 4, 9);
    free(bytes);
    chain_release(&out);
    client_close(&client);
}

static void what_is_not_kafka_closes_the_connection(void **state)
{
    static const char *const WORDS[] = { "GET / HTTP/1.1\r\nHost: x\r\n\r\n",
                                         "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03" };
    for (size_t i = 0; i < countof(WORDS); i++) {
        struct client client;
        client_open(&client, *state);
        client_send_bytes(&client, bytes_of(WORDS[i], strlen(WORDS[i])));
        assert_true(client_is_shut(&client));
        client_close(&client);
    }
}

static void counts_beyond_the_frame_close_the_connection(void **state)
{
    static const uint32_t COUNTS[] = { 0x7fffffff, 1000000, 0x80000000, 0xfffffffe };
    for (size_t i = 0; i < countof(COUNTS); i++) {
        struct buf frame = { 0 };
        put_header(&frame, &wire_create_topics, 4);
        buf_put_be32(&frame, COUNTS[i]);
        buf_put_zeros(&frame, 100);
        expect_shut(*state, buf_bytes(&frame));
        buf_release(&frame);
    }
    /* The same as a varint, in a flexible version. */
    struct buf frame = { 0 };
    put_header(&frame, &wire_create_topics, 7);
    buf_put(&frame, "\xff\xff\xff\xff\x0f", 5);
    buf_put_zeros(&frame, 100);
    expect_shut(*state, buf_bytes(&frame));
    buf_release(&frame);
    expect_served(*state);
}

/* The limit is on the memory of the decoded request: empty names take far more of it than of the
 * frame. */
static void a_million_names_are_answered_and_many_more_are_refused(void **state)
{
    enum { MILLION = 1000000, TOO_MANY = 5 * MILLION };
    struct client client;
    struct describe_transactions_request in = { .n_transactional_ids = MILLION };
    client_open(&client, *state);
    in.transactional_ids = arena_alloc_array(&client.arena, MILLION, sizeof(struct text));
    for (size_t i = 0; i < MILLION; i++) {
        in.transactional_ids[i] = text_of("an-id");
    }
    assert_true(CALL(&client, describe_transactions, 0, &in)->n_transaction_states > 0);
    client_close(&client);

    struct buf frame = { 0 };
    put_header(&frame, &wire_describe_groups, 0);
    buf_put_be32(&frame, TOO_MANY);
    buf_put_zeros(&frame, 2 * (size_t)TOO_MANY);
    expect_shut(*state, buf_bytes(&frame));
    buf_release(&frame);
    expect_served(*state);
}

/* CreateTopics v4: topics null; and a topic whose assignments are null. */
static void null_arrays_where_null_is_not_allowed_close_the_connection(void **state)
{
    struct buf frame = { 0 };
    put_header(&frame, &wire_create_topics, 4);
    buf_put_be32(&frame, UINT32_MAX);
    buf_put_be32(&frame, 1000);
    buf_put_u8(&frame, 0);
    expect_shut(*state, buf_bytes(&frame));

    buf_clear(&frame);
    put_header(&frame, &wire_create_topics, 4);
    buf_put_be32(&frame, 1);
    buf_put_be16(&frame, 4);
    buf_put(&frame, "null", 4);
    buf_put_be32(&frame, 1);
    buf_put_be16(&frame, 1);
    buf_put_be32(&frame, UINT32_MAX); /* assignments */
    buf_put_be32(&frame, 0);          /* configs */
    buf_put_be32(&frame, 1000);
    buf_put_u8(&frame, 0);
    expect_shut(*state, buf_bytes(&frame));
    buf_release(&frame);
    expect_served(*state);
}

/* Resident memory of the broker, in bytes. */
static uint64_t memory_of(const struct daemon *daemon)
{
    char path[64], line[256];
    unsigned long pages = 0;
    snprintf(path, sizeof path, "/proc/%d/statm", daemon->pid);
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    assert_non_null(fgets(line, sizeof line, file));
    fclose(file);
    pages = strtoul(strchr(line, ' '), NULL, 10);
    return (uint64_t)pages * (uint64_t)sysconf(_SC_PAGESIZE);
}

/* Each announces 100 MiB and sends little of it: memory follows what came, not what was said. */
static void half_sent_frames_cost_what_was_sent(void **state)
{
    enum { N = 300, SENT = 20000 };
    const struct daemon *daemon = *state;
    static struct client clients[N];
    uint8_t *piece = mem_zalloc(4 + SENT);
    uint64_t before = memory_of(daemon);

    store_be32(piece, 100 << 20);
    store_be16(piece + 6, 9); /* key 0, version 9 */
    for (unsigned i = 0; i < N; i++) {
        client_open(&clients[i], daemon);
        client_send_bytes(&clients[i], bytes_of(piece, 4 + SENT));
    }
    expect_served(daemon);
    assert_true(memory_of(daemon) - before < MIB(64));
    for (unsigned i = 0; i < N; i++) {
        client_close(&clients[i]);
    }
    free(piece);
    expect_served(daemon);
}

/* A third of the memory for requests each, and they want all of it. */
static void frames_do_not_wait_for_each_other_for_ever(void **state)
{
    enum { FIRST = 10000, SECOND = 100000, ALL = 1 << 20 };
    static const char *const SETTINGS[] = { "queued.max.request.bytes=262144", NULL };
    struct daemon daemon;
    struct client one, other;
    struct buf frame = { 0 };
    (void)state;
    buf_put_be32(&frame, ALL);
    put_header(&frame, &wire_metadata, 1);
    buf_put_be32(&frame, UINT32_MAX); /* all topics; what is behind this is ignored */
    buf_put_zeros(&frame, FRAME_PREFIX + ALL - frame.len);
    struct bytes all = buf_bytes(&frame);

    daemon_init(&daemon);
    daemon_start(&daemon, SETTINGS);
    client_open(&one, &daemon);
    client_open(&other, &daemon);
    client_send_bytes(&one, bytes_part(all, 0, FIRST));
    client_send_bytes(&other, bytes_part(all, 0, FIRST));
    expect_served(&daemon); /* it has read both */
    client_send_bytes(&one, bytes_part(all, FIRST, SECOND - FIRST));
    expect_served(&daemon);
    client_send_bytes(&other, bytes_part(all, FIRST, SECOND - FIRST));
    assert_true(client_is_shut(&one));
    client_send_bytes(&other, bytes_part(all, SECOND, all.len - SECOND));
    assert_true(client_read_frame(&other).len > 0);
    client_close(&one);
    client_close(&other);
    daemon_release(&daemon);
    buf_release(&frame);
}

/* ---- silence ----------------------------------------------------------------------------------*/

static void silence_ends_a_connection_unless_it_may_last(void **state)
{
    static const struct {
        const char *setting;
        bool ends;
    } CASES[] = {
        { "connections.max.idle.ms=100", true },
        { "connections.max.idle.ms=-1", false },
        { "connections.max.idle.ms=9223372036854775807", false },
    };
    (void)state;
    for (unsigned i = 0; i < countof(CASES); i++) {
        struct daemon daemon;
        struct client client;
        daemon_init(&daemon);
        daemon_start(&daemon, (const char *[]){ CASES[i].setting, NULL });
        client_open(&client, &daemon);
        usleep(300 * 1000);
        if (CASES[i].ends) {
            assert_true(client_is_shut(&client));
        } else {
            CALL(&client, api_versions, 0, &api_versions_request_default);
        }
        client_close(&client);
        daemon_release(&daemon);
    }
}

/* ---- answers ----------------------------------------------------------------------------------*/

/* Reads so much of the answer and resets the connection. */
static void leave_after(struct client *client, size_t len)
{
    const struct linger at_once = { .l_onoff = 1 };
    uint8_t *part = arena_alloc(&client->arena, len + 1);
    assert_int_equal(recv(client->fd, part, len, MSG_WAITALL), len);
    setsockopt(client->fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
    client_close(client);
}

static void a_client_may_leave_in_the_middle_of_an_answer(void **state)
{
    enum { ANSWER = 60, BATCHES = 8 };
    struct client client;
    struct fetch_request_partition p = fetch_request_partition_default;
    struct fetch_request_topic t = { .name = text_of("left"), .partitions = &p, .n_partitions = 1 };
    struct fetch_request in = fetch_request_default;
    for (size_t len = 0; len < ANSWER; len++) {
        client_open(&client, *state);
        client_send(&client, &wire_metadata, 12, &metadata_request_default);
        leave_after(&client, len);
    }
    client_open(&client, *state);
    make_topic(&client, "left", 1, NULL);
    for (unsigned i = 0; i < BATCHES; i++) {
        struct bytes batch = make_batch(&client, "much", 30000, (int64_t)time(NULL) * 1000);
        assert_error(produce(&client, 9, "left", 0, -1, batch)->error, KAFKA_NONE);
    }
    client_close(&client);
    p.partition_max_bytes = in.max_bytes = 1 << 24;
    in.topics = &t;
    in.n_topics = 1;
    for (size_t len = 0; len < MIB(1); len += MIB(1) / 8) {
        client_open(&client, *state);
        client_send(&client, &wire_fetch, 11, &in);
        leave_after(&client, len);
    }
    expect_served(*state);
}

/* Four megabytes of zeros in some kilobytes, where one megabyte is allowed. */
static void what_grows_without_end_is_refused_in_every_codec(void **state)
{
    static const char *const SETTINGS[] = { "max.decompressed.message.bytes=1048576", NULL };
    struct client client;
    uint8_t *zeros = mem_zalloc(MIB(4));
    client_open(&client, *state);
    make_topic(&client, "grows", 1, SETTINGS);
    for (enum codec codec = CODEC_GZIP; codec <= CODEC_ZSTD; codec++) {
        struct batch_builder b;
        batch_builder_init(&b);
        b.codec = codec;
        batch_builder_add(&b, (int64_t)time(NULL) * 1000, bytes_of(NULL, 0),
                          bytes_of(zeros, MIB(4)), bytes_of(NULL, 0), 0);
        struct bytes batch = batch_builder_finish(&b);
        assert_true(batch.len < MIB(1));
        assert_error(produce(&client, 9, "grows", 0, -1, batch)->error, KAFKA_MESSAGE_TOO_LARGE);
        batch_builder_release(&b);
    }
    assert_int_equal(list_offset(&client, "grows", 0, -1), 0);
    free(zeros);
    client_close(&client);
}

/* Bytes that begin like requests and go on at random. */
static void noise_is_survived(void **state)
{
    struct prng prng;
    prng_init(&prng, 9);
    for (unsigned round = 0; round < 300; round++) {
        struct client client;
        uint8_t frame[200];
        size_t len = 8 + prng_below(&prng, sizeof frame - 8);
        const struct wire_api *api = wire_apis[prng_below(&prng, wire_api_count)];
        prng_fill(&prng, frame, len);
        store_be16(frame, (uint16_t)api->key);
        store_be16(frame + 2, (uint16_t)prng_below(&prng, (uint64_t)api->max_version + 1));
        client_open(&client, *state);
        client_send_frame(&client, bytes_of(frame, len));
        client_close(&client);
    }
    expect_served(*state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_body_cut_short_closes_the_connection),
        cmocka_unit_test(bytes_behind_a_body_are_ignored),
        cmocka_unit_test(an_unknown_version_of_api_versions_is_answered_in_version_0),
        cmocka_unit_test(unknown_keys_and_versions_close_the_connection),
        cmocka_unit_test(frames_shorter_than_a_header_close_the_connection),
        cmocka_unit_test(lengths_that_cannot_be_close_the_connection),
        cmocka_unit_test(a_frame_may_come_byte_by_byte),
        cmocka_unit_test(what_is_not_kafka_closes_the_connection),
        cmocka_unit_test(counts_beyond_the_frame_close_the_connection),
        cmocka_unit_test(a_million_names_are_answered_and_many_more_are_refused),
        cmocka_unit_test(null_arrays_where_null_is_not_allowed_close_the_connection),
        cmocka_unit_test(half_sent_frames_cost_what_was_sent),
        cmocka_unit_test(frames_do_not_wait_for_each_other_for_ever),
        cmocka_unit_test(silence_ends_a_connection_unless_it_may_last),
        cmocka_unit_test(a_client_may_leave_in_the_middle_of_an_answer),
        cmocka_unit_test(what_grows_without_end_is_refused_in_every_codec),
        cmocka_unit_test(noise_is_survived),
    };
    return cmocka_run_group_tests(tests, start_daemon, stop_daemon);
}
