/* Share consumers with a real daemon: sessions, locks, limits, restarts and dead letters.
 * tests/unit/coord/in_flight_test.c has the rules for single records. */
#include "steps.h"

#include <chronik/wire/records.h>
#include <inttypes.h>
#include <signal.h>
#include <sys/wait.h>
#include <time.h>

enum { GAP, ACCEPT, RELEASE, REJECT, RENEW };
enum { WHOLE_BATCHES, EXACT };
enum { WAIT_MS = 60000 };   /* for records that must come */
enum { PARKED_MS = 25000 }; /* likewise, and before a lock of 30 s has run out */

static const char *const SETTINGS[] = {
    "group.share.min.record.lock.duration.ms=1000",
    "share.coordinator.state.topic.num.partitions=2",
    "offsets.topic.num.partitions=2",
    "transaction.state.log.num.partitions=1",
    "group.share.max.size=10",
    "group.share.max.share.sessions=10",
    "errors.deadletterqueue.auto.create.topics.enable=true",
    "chronik.topic.policy.name.pattern=[^.]*|.*[^o].", /* only the broker may create dlq.poison */
    NULL,
};

/* A group and a topic of the same name, and a connection to administer them. */
struct queue {
    struct daemon *daemon;
    struct client admin;
    const char *name;
    struct uuid topic_id;
    int32_t n_partitions;
};

struct member {
    struct client client;
    struct queue *queue;
    const char *id;
    int32_t epoch;
    struct share_fetch_request_partition partitions[4];
    struct share_fetch_request_topic topic;
    const struct share_fetch_response *response; /* the last one */
};

static void sleep_ms(long ms)
{
    nanosleep(&(struct timespec){ ms / 1000, ms % 1000 * 1000000 }, NULL);
}

static void queue_set(struct queue *q, const char *name, const char *value)
{
    struct incremental_alter_configs_request_config config = { .name = text_of(name),
                                                               .value = text_of(value) };
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = 32, .resource_name = text_of(q->name), .configs = &config, .n_configs = 1
    };
    const struct incremental_alter_configs_request in = { .resources = &resource,
                                                          .n_resources = 1 };
    assert_error(CALL(&q->admin, incremental_alter_configs, 1, &in)->responses[0].error,
                 KAFKA_NONE);
}

/* Joins until all partitions are assigned, and so initialised; then leaves the group empty. */
static void queue_subscribe(struct queue *q)
{
    struct text topic = text_of(q->name);
    struct share_group_heartbeat_request in = { .group_id = topic,
                                                .member_id = text_of("first"),
                                                .subscribed_topic_names = &topic,
                                                .n_subscribed_topic_names = 1 };
    for (;; sleep_ms(2)) {
        CALL(&q->admin, find_coordinator, 0, &(struct find_coordinator_request){ .key = topic });
        const struct share_group_heartbeat_response *out =
            CALL(&q->admin, share_group_heartbeat, 1, &in);
        if (out->error == KAFKA_NOT_COORDINATOR ||
            out->error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS) {
            continue;
        }
        assert_error(out->error, KAFKA_NONE);
        if (out->assignment != NULL && out->assignment->n_topic_partitions == 1 &&
            out->assignment->topic_partitions[0].n_partitions == q->n_partitions) {
            break;
        }
    }
    in.member_epoch = -1;
    assert_error(CALL(&q->admin, share_group_heartbeat, 1, &in)->error, KAFKA_NONE);
}

static void queue_open(struct queue *q, void **state, const char *name, int32_t n_partitions)
{
    *q = (struct queue){ .daemon = *state, .name = name, .n_partitions = n_partitions };
    client_open(&q->admin, q->daemon);
    q->topic_id = make_topic(&q->admin, name, n_partitions, NULL);
    queue_set(q, "share.auto.offset.reset", "earliest");
    queue_subscribe(q);
}

static void queue_put(struct queue *q, int32_t partition, int32_t n_batches, int32_t n_records)
{
    for (int32_t i = 0; i < n_batches; i++) {
        struct bytes batch = make_batch(&q->admin, "job", n_records, (int64_t)time(NULL) * 1000);
        assert_error(produce(&q->admin, 9, q->name, partition, -1, batch)->error, KAFKA_NONE);
    }
}

static void member_open(struct member *m, struct queue *q, const char *id)
{
    *m = (struct member){ .queue = q, .id = id };
    client_open(&m->client, q->daemon);
}

/* The member's next ShareFetch; the first one names all partitions. */
static struct share_fetch_request fetching(struct member *m, int32_t max_records, int8_t mode,
                                           int32_t wait_ms)
{
    m->topic = (struct share_fetch_request_topic){ m->queue->topic_id, .partitions = m->partitions,
                                                   .n_partitions = m->queue->n_partitions };
    for (int32_t i = 0; i < m->queue->n_partitions; i++) {
        m->partitions[i] = (struct share_fetch_request_partition){ .partition_index = i };
    }
    int32_t epoch = m->epoch++;
    return (struct share_fetch_request){ .group_id = text_of(m->queue->name),
                                         .member_id = text_of(m->id),
                                         .share_session_epoch = epoch,
                                         .max_wait_ms = wait_ms,
                                         .max_bytes = INT32_MAX,
                                         .max_records = max_records,
                                         .batch_size = 500,
                                         .share_acquire_mode = mode,
                                         .topics = &m->topic,
                                         .n_topics = epoch == 0 };
}

/* What a response has acquired: "0-9 12-12x2" with a delivery count above 1, "1:0-9" in partition
 * 1; or its errors. */
static const char *acquired(struct member *m, const struct share_fetch_response *out)
{
    struct buf text = { 0 };
    m->response = out;
    if (out->error != KAFKA_NONE) {
        return kafka_error_name((enum kafka_error)out->error);
    }
    for (int32_t i = 0; out->n_topics > 0 && i < out->topics[0].n_partitions; i++) {
        const struct share_fetch_response_partition *p = &out->topics[0].partitions[i];
        if (p->error != KAFKA_NONE) {
            buf_printf(&text, " %s", kafka_error_name((enum kafka_error)p->error));
        }
        for (int32_t k = 0; k < p->n_acquired_records; k++) {
            const struct share_fetch_response_acquired_record *r = &p->acquired_records[k];
            buf_printf(&text, p->partition_index > 0 ? " %d:" : " ", p->partition_index);
            buf_printf(&text, "%" PRId64 "-%" PRId64, r->first_offset, r->last_offset);
            if (r->delivery_count != 1) {
                buf_printf(&text, "x%d", r->delivery_count);
            }
        }
    }
    buf_put(&text, "\0", 2);
    const char *copy = arena_dup(&m->client.arena, text.data + 1, text.len - 1);
    buf_release(&text);
    return copy;
}

static const char *send_fetch(struct member *m, struct share_fetch_request in)
{
    return acquired(m, CALL(&m->client, share_fetch, 2, &in));
}

#define assert_gets(m, max, mode, expected)                                                        \
    assert_string_equal(send_fetch(m, fetching(m, max, mode, *(expected) ? WAIT_MS : 50)), expected)

/* Sends a fetch that waits, and makes sure that the broker has seen it. */
static void begin_waiting(struct member *m, int32_t max_records)
{
    assert_gets(m, max_records, EXACT, "");
    const struct share_fetch_request in = fetching(m, max_records, EXACT, PARKED_MS);
    client_send(&m->client, &wire_share_fetch, 2, &in);
    list_offset(&m->queue->admin, m->queue->name, 0, -1);
    list_offset(&m->queue->admin, m->queue->name, 0, -1);
}

static const char *end_waiting(struct member *m)
{
    return acquired(m, client_receive(&m->client, &wire_share_fetch, 2, m->client.correlation_id));
}

static int32_t send_ack(struct member *m, int32_t epoch, int64_t first, int64_t last, int8_t type)
{
    struct share_acknowledge_request_acknowledgement_batch batch = { .first_offset = first,
                                                                     .last_offset = last,
                                                                     .acknowledge_types = &type,
                                                                     .n_acknowledge_types = 1 };
    struct share_acknowledge_request_partition p = { .acknowledgement_batches = &batch,
                                                     .n_acknowledgement_batches = 1 };
    struct share_acknowledge_request_topic t = { m->queue->topic_id, .partitions = &p,
                                                 .n_partitions = 1 };
    const struct share_acknowledge_request in = { .group_id = text_of(m->queue->name),
                                                  .member_id = text_of(m->id),
                                                  .share_session_epoch = epoch,
                                                  .is_renew_ack = type == RENEW,
                                                  .topics = &t,
                                                  .n_topics = 1 };
    return client_send(&m->client, &wire_share_acknowledge, 2, &in);
}

static int16_t ack_result(struct member *m, int32_t correlation_id)
{
    const struct share_acknowledge_response *out =
        client_receive(&m->client, &wire_share_acknowledge, 2, correlation_id);
    return out->error != KAFKA_NONE ? out->error : out->topics[0].partitions[0].error;
}

static int16_t ack(struct member *m, int64_t first, int64_t last, int8_t type)
{
    return ack_result(m, send_ack(m, m->epoch++, first, last, type));
}

static void close_all(struct queue *q, struct member *a, struct member *b)
{
    client_close(&q->admin);
    client_close(&a->client);
    if (b != NULL) {
        client_close(&b->client);
    }
}

/* ---- records ----------------------------------------------------------------------------------*/

static void a_record_goes_to_one_member_at_a_time(void **state)
{
    struct queue q;
    struct member a, b;
    queue_open(&q, state, "one", 1);
    member_open(&a, &q, "a");
    member_open(&b, &q, "b");
    queue_put(&q, 0, 2, 10);
    assert_gets(&a, 10, WHOLE_BATCHES, "0-9");
    assert_int_equal(a.response->acquisition_lock_timeout_ms, 30000);
    assert_gets(&b, 500, WHOLE_BATCHES, "10-19");
    assert_error(ack(&a, 3, 3, RELEASE), KAFKA_NONE);
    assert_gets(&b, 500, WHOLE_BATCHES, "3-3x2");
    assert_error(ack(&a, 3, 3, ACCEPT), KAFKA_INVALID_RECORD_STATE);
    assert_error(ack(&a, 0, 4, ACCEPT), KAFKA_INVALID_RECORD_STATE);
    assert_error(ack(&a, 0, 20, ACCEPT), KAFKA_INVALID_REQUEST);
    assert_error(ack(&a, 0, 1, ACCEPT), KAFKA_NONE);
    assert_error(ack(&a, 0, 1, ACCEPT), KAFKA_INVALID_RECORD_STATE);
    begin_waiting(&b, 500);
    begin_waiting(&a, 500);
    client_close(&a.client);
    assert_string_equal(end_waiting(&b), "2-2x2 4-9x2");
    close_all(&q, &b, NULL);
}

static void the_limit_is_exact_in_mode_one(void **state)
{
    struct queue q;
    struct member a;
    queue_open(&q, state, "exact", 1);
    member_open(&a, &q, "a");
    queue_put(&q, 0, 8, 100);
    assert_gets(&a, 10, WHOLE_BATCHES, "0-99");
    size_t batch_len = a.response->topics[0].partitions[0].records.view.len;
    assert_gets(&a, 10, EXACT, "100-109");
    assert_int_equal(a.response->topics[0].partitions[0].records.view.len, batch_len);
    struct share_fetch_request in = fetching(&a, 350, WHOLE_BATCHES, WAIT_MS);
    in.batch_size = 150;
    assert_string_equal(acquired(&a, CALL(&a.client, share_fetch, 1, &in)), "110-299 300-499");
    in = fetching(&a, 500, WHOLE_BATCHES, WAIT_MS);
    in.max_bytes = 1; /* KAFKA-19823 */
    assert_string_equal(send_fetch(&a, in), "500-599");
    in = fetching(&a, 500, WHOLE_BATCHES, WAIT_MS);
    in.max_bytes = 0;
    assert_string_equal(send_fetch(&a, in), "");
    close_all(&q, &a, NULL);
}

static void a_slow_member_does_not_hold_up_the_others(void **state)
{
    struct queue q;
    struct member a, b;
    queue_open(&q, state, "slow", 1);
    queue_set(&q, "share.partition.max.record.locks", "100");
    member_open(&a, &q, "a");
    member_open(&b, &q, "b");
    queue_put(&q, 0, 10, 100);
    assert_gets(&a, 1, EXACT, "0-0");
    for (int64_t first = 1; first < 900; first += 99) {
        const char *range =
            arena_printf(&b.client.arena, "%" PRId64 "-%" PRId64 "%c", first, first + 98, 0).data;
        assert_gets(&b, 500, EXACT, range);
        assert_error(ack(&b, first, first + 98, ACCEPT), KAFKA_NONE);
    }
    assert_error(ack(&a, 0, 0, ACCEPT), KAFKA_NONE);
    close_all(&q, &a, &b);
}

/* The first member holds all locks, and asks for more with its acknowledgement. */
static void waiting_members_are_served_in_order(void **state)
{
    struct queue q;
    struct member a, b, c;
    queue_open(&q, state, "order", 1);
    queue_set(&q, "share.partition.max.record.locks", "100");
    member_open(&a, &q, "a");
    member_open(&b, &q, "b");
    member_open(&c, &q, "c");
    queue_put(&q, 0, 3, 100);
    assert_gets(&a, 100, EXACT, "0-99");
    begin_waiting(&b, 40);
    begin_waiting(&c, 40);
    struct share_fetch_request in = fetching(&a, 100, EXACT, WAIT_MS);
    struct share_fetch_request_acknowledgement_batch batch = {
        0, 99, .acknowledge_types = &(int8_t){ ACCEPT }, .n_acknowledge_types = 1
    };
    a.partitions[0].acknowledgement_batches = &batch;
    a.partitions[0].n_acknowledgement_batches = in.n_topics = 1;
    assert_string_equal(send_fetch(&a, in), "180-199");
    assert_error(a.response->topics[0].partitions[0].acknowledge_error, KAFKA_NONE);
    assert_string_equal(end_waiting(&b), "100-139");
    assert_string_equal(end_waiting(&c), "140-179");
    client_close(&c.client);
    close_all(&q, &a, &b);
}

static void partitions_take_turns_and_are_forgotten(void **state)
{
    struct queue q;
    struct member a;
    queue_open(&q, state, "turns", 2);
    member_open(&a, &q, "a");
    queue_put(&q, 1, 1, 10);
    assert_gets(&a, 2, EXACT, "1:0-1");
    queue_put(&q, 0, 1, 10);
    assert_gets(&a, 2, EXACT, "0-1");
    assert_gets(&a, 2, EXACT, "1:2-3");
    struct share_fetch_request in = fetching(&a, 500, EXACT, WAIT_MS);
    struct share_fetch_request_forgotten_topic forgotten = { q.topic_id,
                                                             .partitions = &(int32_t){ 0 },
                                                             .n_partitions = 1 };
    in.forgotten_topics = &forgotten;
    in.n_forgotten_topics = 1;
    assert_string_equal(send_fetch(&a, in), "1:4-9");
    assert_error(ack(&a, 0, 1, ACCEPT), KAFKA_NONE);
    assert_gets(&a, 2, EXACT, "");
    close_all(&q, &a, NULL);
}

/* A lock of a minute is renewed for a second: the other lock would outlast the wait. */
static void a_renewal_starts_a_new_lock(void **state)
{
    struct queue q;
    struct member a, b;
    queue_open(&q, state, "renew", 1);
    queue_set(&q, "share.record.lock.duration.ms", "60000");
    member_open(&a, &q, "a");
    member_open(&b, &q, "b");
    queue_put(&q, 0, 1, 3);
    assert_gets(&a, 3, EXACT, "0-2");
    queue_set(&q, "share.record.lock.duration.ms", "1000");
    const struct share_acknowledge_response *out =
        client_receive(&a.client, &wire_share_acknowledge, 2, send_ack(&a, a.epoch++, 1, 1, RENEW));
    assert_error(out->topics[0].partitions[0].error, KAFKA_NONE);
    assert_int_equal(out->acquisition_lock_timeout_ms, 1000);
    assert_gets(&b, 3, EXACT, "1-1x2");
    assert_error(ack(&a, 1, 1, ACCEPT), KAFKA_INVALID_RECORD_STATE);
    queue_set(&q, "share.renew.acknowledge.enable", "false");
    assert_error(ack(&a, 0, 0, RENEW), KAFKA_INVALID_RECORD_STATE);
    assert_error(ack(&a, 0, 0, ACCEPT), KAFKA_NONE);
    close_all(&q, &a, &b);
}

static void records_below_the_log_start_are_skipped(void **state)
{
    struct queue q;
    struct member a;
    queue_open(&q, state, "trimmed", 1);
    member_open(&a, &q, "a");
    queue_put(&q, 0, 3, 10);
    assert_gets(&a, 10, EXACT, "0-9");
    assert_error(ack(&a, 0, 4, RELEASE), KAFKA_NONE);
    struct delete_records_request_partition p = { .offset = 15 };
    struct delete_records_request_topic t = { text_of(q.name), .partitions = &p,
                                              .n_partitions = 1 };
    const struct delete_records_request in = { .topics = &t, .n_topics = 1, .timeout_ms = WAIT_MS };
    assert_error(CALL(&q.admin, delete_records, 2, &in)->topics[0].partitions[0].error, KAFKA_NONE);
    assert_gets(&a, 500, EXACT, "15-29");
    assert_error(ack(&a, 5, 9, ACCEPT), KAFKA_NONE);
    close_all(&q, &a, NULL);
}

/* ---- where a group starts ---------------------------------------------------------------------*/

static void new_partitions_are_read_from_the_start(void **state)
{
    struct queue q;
    struct member a, b;
    queue_open(&q, state, "grows", 1);
    queue_set(&q, "share.auto.offset.reset", "latest");
    member_open(&a, &q, "a");
    queue_put(&q, 0, 1, 7);
    struct create_partitions_request_topic t = { text_of(q.name), 2, .n_assignments = -1 };
    const struct create_partitions_request in = { .topics = &t,
                                                  .n_topics = 1,
                                                  .timeout_ms = WAIT_MS };
    assert_error(CALL(&q.admin, create_partitions, 3, &in)->results[0].error, KAFKA_NONE);
    q.n_partitions = 2;
    queue_put(&q, 1, 1, 5);
    queue_subscribe(&q);
    member_open(&b, &q, "b");
    assert_gets(&b, 500, EXACT, "1:0-4");
    close_all(&q, &a, &b);
}

static void a_group_starts_by_duration_and_can_be_moved(void **state)
{
    struct queue q;
    struct member a;
    queue_open(&q, state, "moved", 1);
    queue_set(&q, "share.auto.offset.reset", "by_duration:PT1H");
    member_open(&a, &q, "a");
    produce(&q.admin, 9, q.name, 0, -1,
            make_batch(&q.admin, "old", 10, (time(NULL) - 7200) * 1000));
    queue_put(&q, 0, 1, 10);
    assert_gets(&a, 500, EXACT, "10-19");
    assert_error(ack(&a, 10, 19, ACCEPT), KAFKA_NONE);
    struct alter_share_group_offsets_request_partition p = { .start_offset = 5 };
    struct alter_share_group_offsets_request_topic t = { text_of(q.name), .partitions = &p,
                                                         .n_partitions = 1 };
    const struct alter_share_group_offsets_request in = { text_of(q.name), .topics = &t,
                                                          .n_topics = 1 };
    assert_error(CALL(&q.admin, alter_share_group_offsets, 0, &in)->error, KAFKA_NONE);
    assert_gets(&a, 500, EXACT, "5-19");
    close_all(&q, &a, NULL);
}

/* ---- transactions -----------------------------------------------------------------------------*/

/* Writes two records in a transaction of their own, and ends it. */
static void queue_transact(struct queue *q, const char *id, bool commits)
{
    const struct find_coordinator_request find = { .key = text_of(id), .key_type = 1 };
    const struct init_producer_id_request init = { .transactional_id = text_of(id),
                                                   .transaction_timeout_ms = WAIT_MS,
                                                   .producer_id = -1,
                                                   .producer_epoch = -1 };
    const struct init_producer_id_response *producer;
    do {
        CALL(&q->admin, find_coordinator, 1, &find);
        producer = CALL(&q->admin, init_producer_id, 4, &init);
    } while (kafka_error_retriable((enum kafka_error)producer->error));
    struct batch_builder b;
    batch_builder_init(&b);
    b.attributes = BATCH_TRANSACTIONAL;
    b.producer_id = producer->producer_id;
    b.producer_epoch = producer->producer_epoch;
    b.base_sequence = 0;
    for (int i = 0; i < 2; i++) {
        batch_builder_add(&b, time(NULL) * 1000, bytes_of("k", 1), bytes_of("v", 1),
                          bytes_of(NULL, 0), 0);
    }
    struct produce_request_partition p = { .records.view = batch_builder_finish(&b) };
    struct produce_request_topic t = { text_of(q->name), .partitions = &p, .n_partitions = 1 };
    const struct produce_request in = { text_of(id), -1, WAIT_MS, .topics = &t, .n_topics = 1 };
    assert_error(CALL(&q->admin, produce, 12, &in)->topics[0].partitions[0].error, KAFKA_NONE);
    const struct end_txn_request end = { text_of(id), b.producer_id, b.producer_epoch, commits };
    int64_t end_offset = list_offset(&q->admin, q->name, 0, -1);
    assert_error(CALL(&q->admin, end_txn, 5, &end)->error, KAFKA_NONE);
    while (list_offset(&q->admin, q->name, 0, -1) == end_offset) {
        sleep_ms(1);
    }
    batch_builder_release(&b);
}

static void markers_and_aborted_records_are_not_delivered(void **state)
{
    struct queue q;
    struct member a;
    queue_open(&q, state, "txn", 1);
    member_open(&a, &q, "a");
    queue_transact(&q, "t1", false);
    assert_gets(&a, 500, EXACT, "0-1");
    queue_set(&q, "share.isolation.level", "read_committed");
    queue_transact(&q, "t2", false);
    queue_transact(&q, "t3", true);
    assert_gets(&a, 500, EXACT, "6-7");
    struct batch batch;
    struct bytes records = a.response->topics[0].partitions[0].records.view;
    assert_error(batch_parse(records, &batch), KAFKA_NONE);
    assert_int_equal(batch.raw.len, records.len);
    close_all(&q, &a, NULL);
}

/* ---- dead letters -----------------------------------------------------------------------------*/

/* The record at an offset of a dead-letter queue, which has to come: "VALUE HEADER HEADER ...". */
static const char *dead_letter(struct queue *q, const char *topic, int64_t offset)
{
    struct fetch_request_partition p = fetch_request_partition_default;
    struct fetch_request_topic t = { .name = text_of(topic), .partitions = &p, .n_partitions = 1 };
    struct fetch_request in = fetch_request_default;
    p.fetch_offset = offset;
    p.partition_max_bytes = 1;
    in.topics = &t;
    in.n_topics = 1;
    struct batch batch;
    while (batch_parse(CALL(&q->admin, fetch, 12, &in)->topics[0].partitions[0].records.view,
                       &batch) != KAFKA_NONE) {
        sleep_ms(5);
    }
    struct record_iter it;
    struct record record = { .offset = -1 };
    struct buf text = { 0 };
    assert_int_equal(record_iter_init(&it, &batch, SIZE_MAX, &(struct codec_scratch){ 0 }), 0);
    while (record.offset < offset) {
        assert_true(record_iter_next(&it, &record));
    }
    buf_put(&text, record.value.data, record.value.len);
    for (struct bytes name, value; record_header_next(&record.headers, &name, &value);) {
        assert_memory_equal(name.data, "__dlq.errors.", 13);
        if (text_is(text_part((const char *)name.data, name.len), "__dlq.errors.topic.id")) {
            assert_int_equal(value.len, UUID_TEXT_LEN);
            continue;
        }
        buf_printf(&text, " %.*s=%.*s", (int)name.len - 13, name.data + 13, (int)value.len,
                   value.data);
    }
    buf_put_u8(&text, 0);
    const char *copy = arena_dup(&q->admin.arena, text.data, text.len);
    buf_release(&text);
    return copy;
}

static void at_the_limit_a_record_becomes_a_dead_letter(void **state)
{
    static const char *const DELIVERIES[] = { "0-3", "0-3x2", "0-3x3", "0-1x4", "0-0x5" };
    static const int64_t LAST[] = { 3, 3, 3, 1, 0 };
    struct queue q;
    struct member a;
    queue_open(&q, state, "poison", 1);
    queue_set(&q, "errors.deadletterqueue.topic.name", "dlq.poison");
    member_open(&a, &q, "a");
    queue_put(&q, 0, 1, 4);
    for (size_t i = 0; i < countof(DELIVERIES); i++) {
        assert_gets(&a, 500, WHOLE_BATCHES, DELIVERIES[i]);
        assert_error(ack(&a, 0, LAST[i], RELEASE), KAFKA_NONE);
    }
    assert_string_equal(dead_letter(&q, "dlq.poison", 0),
                        " topic=poison partition=0 offset=0 group=poison delivery.count=5"
                        " message=Offset delivery count exceeded the threshold. leader.epoch=0");
    queue_set(&q, "errors.deadletterqueue.copy.record.enable", "true");
    assert_gets(&a, 500, WHOLE_BATCHES, "1-1x5");
    assert_gets(&a, 500, WHOLE_BATCHES, "2-3x4");
    assert_error(ack(&a, 2, 3, REJECT), KAFKA_NONE);
    assert_string_equal(dead_letter(&q, "dlq.poison", 2),
                        "job-3 topic=poison partition=0 offset=3 group=poison delivery.count=4"
                        " message=Offset rejected by client. leader.epoch=0");
    assert_gets(&a, 500, WHOLE_BATCHES, "");
    assert_int_equal(list_offset(&q.admin, "dlq.poison", 0, -1), 3);
    close_all(&q, &a, NULL);
}

/* Each step needs the locks of the one before, so no record can be left waiting for its letter. */
static void an_unfit_dead_letter_queue_stops_nothing(void **state)
{
    static const char *const SMALL[] = { "errors.deadletterqueue.group.enable=true",
                                         "max.message.bytes=333", NULL };
    struct queue q;
    struct member a;
    queue_open(&q, state, "unfit", 1);
    make_topic(&q.admin, "dlq.plain", 1, NULL);
    make_topic(&q.admin, "dlq.small", 1, SMALL);
    queue_set(&q, "share.partition.max.record.locks", "100");
    queue_set(&q, "errors.deadletterqueue.topic.name", "dlq.plain");
    queue_set(&q, "errors.deadletterqueue.copy.record.enable", "true");
    member_open(&a, &q, "a");
    queue_put(&q, 0, 2, 100);
    assert_gets(&a, 100, EXACT, "0-99");
    assert_error(ack(&a, 0, 99, REJECT), KAFKA_NONE);
    assert_gets(&a, 100, EXACT, "100-199");
    assert_int_equal(list_offset(&q.admin, "dlq.plain", 0, -1), 0);
    queue_set(&q, "errors.deadletterqueue.topic.name", "dlq.small");
    assert_error(ack(&a, 100, 199, REJECT), KAFKA_NONE);
    assert_string_equal(dead_letter(&q, "dlq.small", 99),
                        " topic=unfit partition=0 offset=199 group=unfit delivery.count=1"
                        " message=Offset rejected by client. leader.epoch=0");
    close_all(&q, &a, NULL);
}

static void fetches_count_against_the_quota(void **state)
{
    struct alter_client_quotas_request_entity entity = { text_of("client-id"), TEXT_NULL };
    struct alter_client_quotas_request_op op = { text_of("consumer_byte_rate"), 1000, false };
    struct alter_client_quotas_request_entry entry = {
        .entities = &entity, .n_entities = 1, .ops = &op, .n_ops = 1
    };
    const struct alter_client_quotas_request in = { .entries = &entry, .n_entries = 1 };
    struct queue q;
    struct member a;
    queue_open(&q, state, "quota", 1);
    member_open(&a, &q, "a");
    queue_put(&q, 0, 1, 2000);
    assert_error(CALL(&q.admin, alter_client_quotas, 1, &in)->entries[0].error, KAFKA_NONE);
    assert_gets(&a, 1, EXACT, "0-0");
    assert_true(a.response->throttle_ms > 0);
    op.remove = true;
    assert_error(CALL(&q.admin, alter_client_quotas, 1, &in)->entries[0].error, KAFKA_NONE);
    close_all(&q, &a, NULL);
}

/* ---- sessions ---------------------------------------------------------------------------------*/

static void sessions_count_their_requests(void **state)
{
    struct queue q;
    struct member a, b;
    queue_open(&q, state, "epochs", 1);
    member_open(&a, &q, "a");
    member_open(&b, &q, "b");
    queue_put(&q, 0, 1, 10);
    assert_error(ack_result(&a, send_ack(&a, 0, 0, 0, ACCEPT)), KAFKA_INVALID_SHARE_SESSION_EPOCH);
    assert_error(ack_result(&a, send_ack(&a, 1, 0, 0, ACCEPT)), KAFKA_SHARE_SESSION_NOT_FOUND);
    assert_error(ack_result(&a, send_ack(&a, -1, 0, 0, ACCEPT)), KAFKA_SHARE_SESSION_NOT_FOUND);
    assert_gets(&a, 10, EXACT, "0-9");
    assert_error(ack_result(&a, send_ack(&a, 2, 0, 0, ACCEPT)), KAFKA_INVALID_SHARE_SESSION_EPOCH);
    assert_error(ack(&a, 0, 0, ACCEPT), KAFKA_NONE);
    assert_error(ack_result(&a, send_ack(&a, 1, 1, 1, ACCEPT)), KAFKA_INVALID_SHARE_SESSION_EPOCH);

    begin_waiting(&a, 10); /* ends when a request follows on the connection */
    int32_t waiting = a.client.correlation_id, closing = send_ack(&a, -1, 1, 4, ACCEPT);
    assert_string_equal(acquired(&a, client_receive(&a.client, &wire_share_fetch, 2, waiting)), "");
    assert_error(ack_result(&a, closing), KAFKA_NONE);
    assert_error(ack(&a, 5, 5, ACCEPT), KAFKA_SHARE_SESSION_NOT_FOUND);
    assert_gets(&b, 10, EXACT, "5-9x2");
    close_all(&q, &a, &b);
}

/* KAFKA-19950. */
static void an_old_connection_does_not_end_a_newer_session(void **state)
{
    struct queue q;
    struct member old, new;
    queue_open(&q, state, "twice", 1);
    member_open(&old, &q, "a");
    member_open(&new, &q, "a");
    queue_put(&q, 0, 1, 10);
    assert_gets(&old, 10, EXACT, "0-9");
    begin_waiting(&old, 10);
    assert_gets(&new, 10, EXACT, "");
    assert_string_equal(end_waiting(&old), "INVALID_SHARE_SESSION_EPOCH");
    client_close(&old.client);
    assert_gets(&new, 10, EXACT, "");
    assert_error(ack(&new, 0, 9, ACCEPT), KAFKA_NONE);
    close_all(&q, &new, NULL);
}

static void bad_fetches_are_refused(void **state)
{
    struct queue q;
    struct member a;
    struct share_fetch_request in[6];
    queue_open(&q, state, "bad", 1);
    member_open(&a, &q, "a");
    for (size_t i = 0; i < countof(in); i++, a.epoch = 0) {
        in[i] = fetching(&a, 10, EXACT, WAIT_MS);
    }
    in[0].group_id = TEXT_NULL;
    in[1].member_id = TEXT_NULL;
    in[2].member_id = text_of("0123456789012345678901234567890123456");
    in[3].share_acquire_mode = 2;
    in[4].is_renew_ack = true;
    for (size_t i = 0; i < countof(in); i++) {
        a.partitions[0].acknowledgement_batches =
            &(struct share_fetch_request_acknowledgement_batch){ 0 };
        a.partitions[0].n_acknowledgement_batches = i == 5;
        assert_string_equal(send_fetch(&a, in[i]), "INVALID_REQUEST");
    }
    in[0] = fetching(&a, 10, EXACT, WAIT_MS);
    a.partitions[0].partition_index = 1;
    assert_string_equal(send_fetch(&a, in[0]), "UNKNOWN_TOPIC_OR_PARTITION");
    a.partitions[0].partition_index = 0;
    in[0].group_id = text_of("never joined");
    assert_string_equal(send_fetch(&a, in[0]), "UNKNOWN_TOPIC_OR_PARTITION");

    a.epoch = 0;
    begin_waiting(&a, 10);
    struct delete_topics_request_topic t = { .topic_id = q.topic_id };
    const struct delete_topics_request deletion = { .topics = &t,
                                                    .n_topics = 1,
                                                    .timeout_ms = WAIT_MS };
    CALL(&q.admin, delete_topics, 6, &deletion);
    assert_string_equal(end_waiting(&a), "UNKNOWN_TOPIC_ID");
    close_all(&q, &a, NULL);
}

/* Returns the committed number of unfinished records. */
static int64_t queue_lag(struct queue *q)
{
    struct describe_share_group_offsets_request_group group = { text_of(q->name), .n_topics = -1 };
    const struct describe_share_group_offsets_request in = { .groups = &group, .n_groups = 1 };
    return CALL(&q->admin, describe_share_group_offsets, 1, &in)
        ->groups[0]
        .topics[0]
        .partitions[0]
        .lag;
}

/* The kill finds acknowledgements at each step: answered, committed, and not yet read. Also shows
 * that no session has outlived the restart, and reads the records from disk. */
static void a_new_leader_knows_what_was_accepted(void **state)
{
    struct queue q;
    struct member a;
    queue_open(&q, state, "restart", 1);
    member_open(&a, &q, "a");
    queue_put(&q, 0, 4, 10);
    assert_gets(&a, 30, EXACT, "0-29");
    assert_error(ack(&a, 0, 4, ACCEPT), KAFKA_NONE);
    assert_error(ack(&a, 8, 9, RELEASE), KAFKA_NONE);
    assert_error(ack(&a, 10, 14, REJECT), KAFKA_NONE);
    assert_error(ack(&a, 20, 24, ACCEPT), KAFKA_NONE);
    assert_int_equal(queue_lag(&q), 25);
    send_ack(&a, a.epoch++, 25, 26, ACCEPT);
    while (queue_lag(&q) != 23) {
        sleep_ms(1);
    }
    assert_int_equal(kill(q.daemon->pid, SIGSTOP), 0);
    assert_int_equal(waitpid(q.daemon->pid, NULL, WUNTRACED), q.daemon->pid);
    send_ack(&a, a.epoch++, 27, 29, ACCEPT);
    daemon_kill(q.daemon);
    client_close(&a.client);
    daemon_start(q.daemon, SETTINGS);
    member_open(&a, &q, "a");
    assert_gets(&a, 7, EXACT, "5-7 8-9x2 15-16"); /* KAFKA-19954 */
    assert_gets(&a, 500, EXACT, "17-19 27-39");

    for (int i = 1; i <= 10; i++) {
        a.id = arena_printf(&a.client.arena, "m%d%c", i, 0).data;
        a.epoch = 0;
        assert_string_equal(send_fetch(&a, fetching(&a, 1, EXACT, 0)),
                            i < 10 ? "" : "SHARE_SESSION_LIMIT_REACHED");
    }
    daemon_stop(q.daemon); /* with sessions and locks */
    daemon_start(q.daemon, SETTINGS);
    close_all(&q, &a, NULL);
}

/* ---- delays -----------------------------------------------------------------------------------*/

static void the_delivery_delay_ignores_timestamps(void **state)
{
    struct queue q;
    struct member a;
    queue_open(&q, state, "delay", 1);
    member_open(&a, &q, "a");
    queue_set(&q, "chronik.share.delivery.delay.ms", "3600000");
    const int64_t times_ms[] = { 1, ((int64_t)time(NULL) + 3000) * 1000 };
    for (size_t i = 0; i < countof(times_ms); i++) {
        struct bytes batch = make_batch(&q.admin, "job", 1, times_ms[i]);
        assert_error(produce(&q.admin, 9, q.name, 0, -1, batch)->error, KAFKA_NONE);
    }
    assert_gets(&a, 1, EXACT, "");
    queue_set(&q, "chronik.share.delivery.delay.ms", "20");
    assert_gets(&a, 1, EXACT, "0-0");
    assert_gets(&a, 1, EXACT, "1-1");
    close_all(&q, &a, NULL);
}

static void a_backoff_survives_a_kill_and_the_retry_comes_without_its_batch(void **state)
{
    struct queue q;
    struct member a;
    struct batch batch;
    queue_open(&q, state, "backoff", 1);
    member_open(&a, &q, "a");
    queue_set(&q, "chronik.share.retry.backoff.ms", "3600000");
    queue_put(&q, 0, 1, 10);
    assert_gets(&a, 10, EXACT, "0-9");
    assert_error(ack(&a, 0, 0, RELEASE), KAFKA_NONE);
    daemon_kill(q.daemon);
    close_all(&q, &a, NULL);
    daemon_start(q.daemon, SETTINGS);
    client_open(&q.admin, q.daemon);
    member_open(&a, &q, "a");
    assert_gets(&a, 10, EXACT, "1-9");
    queue_set(&q, "chronik.share.retry.backoff.ms", "20");
    assert_gets(&a, 10, EXACT, "0-0x2");
    assert_error(batch_parse(a.response->topics[0].partitions[0].records.view, &batch), KAFKA_NONE);
    assert_int_equal(batch.count, 1);
    close_all(&q, &a, NULL);
}

static int start_with_settings(void **state)
{
    static struct daemon daemon;
    daemon_init(&daemon);
    daemon_start(&daemon, SETTINGS);
    *state = &daemon;
    return 0;
}

static int release_daemon(void **state)
{
    daemon_release(*state);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_record_goes_to_one_member_at_a_time),
        cmocka_unit_test(the_limit_is_exact_in_mode_one),
        cmocka_unit_test(a_slow_member_does_not_hold_up_the_others),
        cmocka_unit_test(waiting_members_are_served_in_order),
        cmocka_unit_test(partitions_take_turns_and_are_forgotten),
        cmocka_unit_test(a_renewal_starts_a_new_lock),
        cmocka_unit_test(records_below_the_log_start_are_skipped),
        cmocka_unit_test(new_partitions_are_read_from_the_start),
        cmocka_unit_test(a_group_starts_by_duration_and_can_be_moved),
        cmocka_unit_test(markers_and_aborted_records_are_not_delivered),
        cmocka_unit_test(at_the_limit_a_record_becomes_a_dead_letter),
        cmocka_unit_test(an_unfit_dead_letter_queue_stops_nothing),
        cmocka_unit_test(fetches_count_against_the_quota),
        cmocka_unit_test(sessions_count_their_requests),
        cmocka_unit_test(an_old_connection_does_not_end_a_newer_session),
        cmocka_unit_test(bad_fetches_are_refused),
        cmocka_unit_test(the_delivery_delay_ignores_timestamps),
        cmocka_unit_test(a_backoff_survives_a_kill_and_the_retry_comes_without_its_batch),
        cmocka_unit_test(a_new_leader_knows_what_was_accepted),
    };
    return cmocka_run_group_tests(tests, start_with_settings, release_daemon);
}
