/* Share partitions over a real log, with a persister that the test controls. The member "a" reads
 * partition 0 of the topic "t", which node 1 leads. */
#include "../replica/replica_fixture.h"

#include "../meta/image_case.h"

#include "coord/share_partition/manager.h"
#include "coord/share_state/share_coordinator.h"
#include "meta/image/internal.h"
#include "storage/internal.h"

#include <chronik/base/metric.h>

static struct {
    struct replica_fixture fx;
    struct coord coord;
    struct list sessions;
    struct arena arena;
    struct uuid topic_id;
    struct text group_id;
    int32_t epoch;
    enum kafka_error topic_error; /* of the access rules */

    struct share_request request; /* the one under way, or the last one */
    bool is_done;

    struct share_state stored; /* what every read returns */
    bool stores_writes;
    enum kafka_error write_error; /* of the next write */
    unsigned n_reads, n_writes;
} fixture;

/* ---- in place of the metadata and the persister -----------------------------------------------*/

void meta_quorum(struct meta *meta, struct meta_quorum *ret_quorum)
{
    (void)meta;
    *ret_quorum = (struct meta_quorum){ .leader = 1, .n_voters = 1 };
}

int64_t meta_broker_epoch(const struct meta *meta)
{
    (void)meta;
    return 1;
}

struct persist {
    struct loop_task task;
    struct share_state_call *call;
    enum kafka_error error;
};

void share_state_cancel(struct share_state_call *call)
{
    if (call->pending != NULL) {
        loop_task_cancel(&call->pending->task);
        free(call->pending);
        call->pending = NULL;
    }
}

static void persisted(struct loop_task *task)
{
    const struct persist p = *container_of(task, struct persist, task);
    share_state_cancel(p.call);
    p.call->done(p.call, p.error, p.error == KAFKA_NONE ? &fixture.stored : NULL);
}

void share_state_call(struct share_persister *persister, struct share_state_call *call,
                      enum share_op op, const struct share_key *key,
                      const struct share_state *state)
{
    (void)persister, (void)key;
    if (op == SHARE_WRITE && fixture.stores_writes && fixture.write_error == KAFKA_NONE) {
        struct share_state *s = &fixture.stored;
        s->start_offset = state->start_offset;
        s->clock_ms = max_i64(s->clock_ms, state->clock_ms);
        s->batches = state_batches_merge(s, state, s->start_offset, &fixture.arena, &s->n_batches);
    }
    call->pending = mem_zalloc(sizeof *call->pending);
    call->pending->call = call;
    if (op == SHARE_WRITE) {
        call->pending->error = fixture.write_error;
        fixture.write_error = KAFKA_NONE;
    }
    fixture.n_reads += op == SHARE_READ;
    fixture.n_writes += op == SHARE_WRITE;
    loop_task_init(&call->pending->task, persisted);
    loop_defer(fixture.fx.loop, LOOP_NEXT, &call->pending->task);
}

/* ---- steps ------------------------------------------------------------------------------------*/

static int open_fixture(void **state)
{
    (void)state;
    memset(&fixture, 0, sizeof fixture);
    replica_fixture_init(&fixture.fx, 1);
    make_topic(&fixture.fx, 1, true);
    coord_init(&fixture.coord, fixture.fx.loop, &fixture.fx.diag, &fixture.fx.nodes[1].replicas,
               &fixture.fx.file, MIB(64));
    coord_start(&fixture.coord, &fixture.fx.nodes[1].meta);
    list_init(&fixture.sessions);
    fixture.topic_id = image_topic(fixture.fx.image, text_of("t"))->id;
    fixture.group_id = text_of("g");
    return 0;
}

static int close_fixture(void **state)
{
    (void)state;
    coord_stop(&fixture.coord);
    assert_int_equal(fixture.coord.accounts.of[ACCOUNT_FETCH_SESSIONS].used, 0);
    replica_fixture_release(&fixture.fx);
    arena_release(&fixture.arena);
    return 0;
}

static void put(unsigned n_batches, unsigned n_records, size_t value_len)
{
    for (unsigned i = 0; i < n_batches; i++) {
        put_batch(&fixture.fx, 1, n_records, value_len);
    }
    run_durable(&fixture.fx, 1);
}

/* Stores a state in which every `step`th record is available, `n` in all, and those between are
 * accepted. */
static void store_scattered(size_t n, int64_t step)
{
    struct state_batch *batches = arena_alloc_array(&fixture.arena, n, sizeof *batches);
    for (size_t i = 0; i < n; i++) {
        int64_t available = (int64_t)i * step;
        batches[i] = (struct state_batch){
            available + 1, available + step - 1, DELIVERY_ACKNOWLEDGED, 1, false, 0
        };
    }
    fixture.stored = (struct share_state){ .batches = batches, .n_batches = n };
}

static enum kafka_error admits(struct share_request *request, struct text topic)
{
    (void)request, (void)topic;
    return fixture.topic_error;
}

static void note_done(struct share_request *request)
{
    (void)request;
    fixture.is_done = true;
}

static bool is_done(struct replica_fixture *fx)
{
    (void)fx;
    return fixture.is_done;
}

/* Begins the session's next request, and returns the result of the partition. */
static struct share_result *begin(int64_t max_records, int64_t wait_ms)
{
    fixture.is_done = false;
    fixture.request = (struct share_request){ .arena = &fixture.arena,
                                              .group_id = fixture.group_id,
                                              .member_id = text_of("a"),
                                              .epoch = fixture.epoch,
                                              .sessions = &fixture.sessions,
                                              .max_records = max_records,
                                              .exact = true,
                                              .max_bytes = MIB(4),
                                              .wait_ns = ms_to_ns(wait_ms),
                                              .admits = admits,
                                              .done = note_done };
    fixture.epoch = fixture.epoch % INT32_MAX + 1;
    share_request_begin(&fixture.coord, &fixture.request);
    return share_request_add(&fixture.request, &fixture.topic_id, 0, true);
}

static void finish(void)
{
    share_request_run(&fixture.request);
    run_until(&fixture.fx, is_done);
    share_request_end(&fixture.request);
}

/* Returns the number of records that were acquired. */
static int64_t fetch(int64_t max_records, int64_t wait_ms)
{
    const struct share_result *result = begin(max_records, wait_ms);
    int64_t n = 0;
    finish();
    assert_int_equal(result->error, KAFKA_NONE);
    for (size_t i = 0; i < result->n_acquired; i++) {
        n += result->acquired[i].last - result->acquired[i].first + 1;
    }
    return n;
}

static enum kafka_error acknowledge(int64_t first, int64_t last, int8_t type)
{
    struct share_result *result = begin(0, 0);
    const struct share_ack ack = { first, last, &type, 1 };
    share_request_acknowledge(result, &(const struct share_acks){ &ack, 1, true });
    finish();
    return result->ack_error;
}

/* ---- locks ------------------------------------------------------------------------------------*/

/* Locks last 30 s. */
static void a_renewed_lock_outlasts_the_others(void **state)
{
    (void)state;
    put(1, 10, 32);
    assert_int_equal(fetch(10, 1000), 10);
    run_ms(&fixture.fx, 20000);
    assert_int_equal(acknowledge(0, 2, SHARE_ACK_RENEW), KAFKA_NONE);
    assert_int_equal(fetch(10, 9000), 0);
    assert_int_equal(fetch(10, 2000), 7);
    assert_int_equal(fetch(10, 19000), 0);
    assert_int_equal(fetch(10, 2000), 3);
}

static void a_session_keeps_its_locks_when_its_counters_wrap(void **state)
{
    (void)state;
    put(1, 10, 32);
    fixture.coord.shares->last_owner = UINT32_MAX;
    assert_int_equal(fetch(10, 1000), 10);
    struct share_session *session =
        container_of(list_first(&fixture.sessions), struct share_session, link);
    assert_int_equal(session->owner, 1);
    session->epoch = fixture.epoch = INT32_MAX;
    assert_int_equal(acknowledge(0, 4, SHARE_ACK_ACCEPT), KAFKA_NONE);
    assert_int_equal(session->epoch, 1);
    assert_int_equal(acknowledge(5, 9, SHARE_ACK_ACCEPT), KAFKA_NONE);
}

/* ---- writes that fail -------------------------------------------------------------------------*/

/* Another leader has read the state, or an administrator has replaced it. */
static void a_fenced_write_confirms_nothing_and_drops_the_state(void **state)
{
    static const enum kafka_error FENCES[] = { KAFKA_FENCED_LEADER_EPOCH,
                                               KAFKA_FENCED_STATE_EPOCH };
    (void)state;
    put(1, 10, 32);
    assert_int_equal(fetch(10, 1000), 10);
    for (unsigned i = 0; i < countof(FENCES); i++) {
        fixture.write_error = FENCES[i];
        assert_int_equal(acknowledge(0, 4, SHARE_ACK_ACCEPT), KAFKA_NOT_LEADER_OR_FOLLOWER);
        assert_int_equal(acknowledge(5, 9, SHARE_ACK_ACCEPT), KAFKA_INVALID_RECORD_STATE);
        run_ms(&fixture.fx, 1000);
        assert_int_equal(fetch(10, 1000), 10);
        assert_int_equal(fixture.n_reads, 2 + i);
    }
}

static void a_write_without_a_response_confirms_nothing_and_is_repeated(void **state)
{
    (void)state;
    put(1, 10, 32);
    assert_int_equal(fetch(10, 1000), 10);
    fixture.write_error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    assert_int_equal(acknowledge(0, 4, SHARE_ACK_ACCEPT), KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(fetch(10, 1000), 0);
    assert_int_equal(fixture.n_writes, 2);
    assert_int_equal(acknowledge(5, 9, SHARE_ACK_ACCEPT), KAFKA_NONE);
}

static void records_are_withheld_if_the_lease_ends_while_they_wait(void **state)
{
    (void)state;
    put(1, 5, 32);
    const struct share_result *result = begin(10, 1000);
    fixture.request.min_bytes = MIB(1);
    share_request_run(&fixture.request);
    run_ms(&fixture.fx, 100);
    assert_true(!fixture.is_done && result->n_acquired == 1);
    fixture.fx.nodes[1].replicas.lease_until_ns = loop_now_ns(fixture.fx.loop);
    run_until(&fixture.fx, is_done);
    assert_int_equal(result->error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_true(result->n_acquired == 0 && result->batches.len == 0);
    share_request_end(&fixture.request);
}

static void a_fetch_that_a_limit_stops_does_not_wait_for_min_bytes(void **state)
{
    enum { LOCKS = 2000 }; /* the default limit */
    (void)state;
    put(30, 100, 8);
    assert_int_equal(fetch(100, 1000), 100);
    for (int is_lock_limit = 0; is_lock_limit < 2; is_lock_limit++) {
        const struct share_result *result = begin(2 * LOCKS, 1000);
        fixture.request.min_bytes = fixture.request.max_bytes = is_lock_limit ? MIB(1) : 5000;
        share_request_run(&fixture.request);
        run_until(&fixture.fx, is_done);
        assert_true(loop_now_ns(fixture.fx.loop) < fixture.request.deadline_ns);
        assert_true(result->n_acquired > 0);
        assert_int_equal(result->acquired[result->n_acquired - 1].last == LOCKS - 1, is_lock_limit);
        share_request_end(&fixture.request);
    }
}

/* ---- bounds -----------------------------------------------------------------------------------*/

static uint64_t bytes_read(void)
{
    const struct store *store = fixture.fx.nodes[1].store;
    return store->stats.tail_read_bytes + store->stats.segment_read_bytes;
}

/* Each available record has 64 KiB, and keeps a read in memory. A read has almost 1 MiB, unless the
 * disk window shortens it. */
static void a_response_refers_to_about_16_mib_of_reads(void **state)
{
    enum { N = 48, STEP = 16 };
    (void)state;
    put(N * STEP, 1, KIB(64));
    store_scattered(N, STEP);
    for (int64_t left = N; left != 0;) {
        uint64_t before = bytes_read();
        left -= fetch(500, 1000);
        assert_in_range(bytes_read() - before, left != 0 ? MIB(16) : 1, MIB(17));
    }
}

static bool is_starved(struct replica_fixture *fx)
{
    (void)fx;
    return fixture.request.starved;
}

static void no_record_is_acquired_before_there_is_memory_for_it(void **state)
{
    struct response_memory *memory = &fixture.fx.nodes[1].replicas.responses;
    struct response_claim own, other;
    (void)state;
    put(1, 1, KIB(64));
    memory->max = MIB(8);
    response_claim_init(&own, memory);
    response_claim_init(&other, memory);
    response_claim_add(&other, memory->max);
    const struct share_result *result = begin(10, 60000);
    fixture.request.claim = &own;
    share_request_run(&fixture.request);
    run_until(&fixture.fx, is_starved);
    assert_true(!fixture.is_done && result->n_acquired == 0);
    response_claim_release(&other);
    run_until(&fixture.fx, is_done);
    assert_int_equal(result->n_acquired, 1);
    assert_int_equal(memory->used, result->batches.len);
    share_request_end(&fixture.request);
    response_claim_release(&own);
}

static void ignore_produce(struct produce *produce)
{
    (void)produce;
}

/* Markers stand for aborted records: each step of the fetch skips one of them. */
static void a_fetch_stops_skipping_when_its_wait_is_over(void **state)
{
    enum { N_MARKERS = 20 };
    struct produce produces[N_MARKERS];
    (void)state;
    assert_int_equal(fetch(1, 100), 0); /* loads the state */
    for (int i = 0; i < N_MARKERS; i++) {
        const struct txn_marker marker = { .producer_id = i };
        produces[i] = (struct produce){ .done = ignore_produce };
        list_init(&produces[i].link);
        partition_end_txn(partition_at(&fixture.fx, 1), &marker, &produces[i]);
    }
    put(1, 1, 32);
    assert_int_equal(fetch(1, 0), 0);
    assert_int_equal(fetch(1, 1000), 1);
}

/* The work depends on the runs in flight, and not only on the size of the request. */
static void acknowledging_among_many_runs_spends_the_budget(void **state)
{
    enum { N = 1000 };
    const struct share_ack ack = { 0, 0, &(const int8_t){ SHARE_ACK_ACCEPT }, 1 };
    (void)state;
    put(1, 2 * N, 32);
    store_scattered(N, 2);
    assert_int_equal(fetch(1, 1000), 1);
    struct share_result *result = begin(0, 0);
    for (uint64_t i = 0; i < loop_budget(fixture.fx.loop) / 10; i++) {
        share_request_acknowledge(result, &(const struct share_acks){ &ack, 1, false });
    }
    assert_true(loop_is_spent(fixture.fx.loop));
    finish();
}

static void reserved_memory_is_only_for_partitions_that_the_client_may_read(void **state)
{
    const struct uuid invented = { { 9 } };
    (void)state;
    fixture.coord.accounts.of[ACCOUNT_FETCH_SESSIONS].max = 0;
    for (int i = 0; i < 3; i++, fixture.epoch = 0) {
        fixture.topic_error = i == 0 ? KAFKA_TOPIC_AUTHORIZATION_FAILED : KAFKA_NONE;
        assert_int_equal(begin(0, 0) != NULL, i > 0);
        assert_null(
            share_request_add(&fixture.request, i == 1 ? &invented : &fixture.topic_id, 1, true));
        finish();
        assert_int_equal(fixture.request.error, KAFKA_SHARE_SESSION_LIMIT_REACHED);
    }
}

static void a_refused_client_stops_waiting_when_a_session_closes(void **state)
{
    (void)state;
    begin(0, 0);
    struct share_session *session = fixture.request.session;
    finish();
    fixture.coord.accounts.of[ACCOUNT_FETCH_SESSIONS].max = 0;
    account_charge(&session->memory, MIB(1024));
    fixture.group_id = text_of("other");
    fixture.epoch = 0;
    assert_null(begin(1, 3600000));
    account_refund(&session->memory, MIB(1024));
    assert_false(fixture.request.expired);
    share_sessions_close(&fixture.sessions);
    assert_true(fixture.request.expired);
    finish();
    assert_int_equal(fixture.request.error, KAFKA_SHARE_SESSION_LIMIT_REACHED);
}

/* ---- metrics ----------------------------------------------------------------------------------*/

static void assert_metric(const char *series, int value)
{
    struct metrics metrics;
    struct buf page = { 0 };
    metrics_init(&metrics);
    share_metrics(&fixture.coord, &metrics);
    metrics_render(&metrics, &page);
    buf_put_u8(&page, 0);
    char *line = mem_sprintf("\nchronikd_share_%s %d\n", series, value);
    if (strstr((const char *)page.data, line) == NULL) {
        fail_msg("no line%sin\n%s", line, (const char *)page.data);
    }
    free(line);
    buf_release(&page);
    metrics_release(&metrics);
}

#define OF_G "{group=\"g\",topic=\"t\",partition=\"0\"}"

static void the_metrics_count_records_by_their_state(void **state)
{
    (void)state;
    put(1, 100, 32);
    assert_int_equal(fetch(20, 1000), 20);
    assert_int_equal(acknowledge(0, 6, SHARE_ACK_ACCEPT), KAFKA_NONE);
    assert_int_equal(acknowledge(7, 9, SHARE_ACK_RELEASE), KAFKA_NONE);
    assert_int_equal(acknowledge(10, 11, SHARE_ACK_REJECT), KAFKA_NONE);
    assert_int_equal(acknowledge(10, 19, SHARE_ACK_ACCEPT), KAFKA_INVALID_RECORD_STATE);
    assert_metric("waiting_records" OF_G, 83);
    assert_metric("acquired_records" OF_G, 8);
    assert_metric("accepted_records_total" OF_G, 7);
    assert_metric("released_records_total" OF_G, 3);
    assert_metric("archived_records_total" OF_G, 2);
    assert_metric("dead_letter_records_total" OF_G, 0);
    assert_metric("partitions", 1);
    assert_metric("sessions", 1);

    share_sessions_close(&fixture.sessions);
    run_ms(&fixture.fx, 1);
    assert_metric("waiting_records" OF_G, 91);
    assert_metric("acquired_records" OF_G, 0);
    assert_metric("released_records_total" OF_G, 11);
    assert_metric("sessions", 0);
}

static void groups_with_long_names_are_added_up_without_labels(void **state)
{
    static const char NAME[300];
    (void)state;
    put(1, 100, 32);
    for (size_t i = 0; i < 2; i++, fixture.epoch = 0) {
        fixture.group_id = text_part(NAME, sizeof NAME - i);
        assert_int_equal(fetch(20, 1000), 20);
    }
    assert_metric("waiting_records", 160);
    assert_metric("acquired_records", 40);
    assert_metric("partitions", 2);
}

/* ---- delays -----------------------------------------------------------------------------------*/

static void configure(const char *name, const char *value)
{
    config_set_put(image_own_configs(fixture.fx.image, IMAGE_GROUP, fixture.group_id),
                   text_of(name), text_of(value));
    set_level(&fixture.fx, LEVEL_OF_TEAMS); /* also makes a new version of the metadata */
    fixture.stores_writes = true;
}

static void fail_over(void)
{
    const struct share_key key = { fixture.group_id, fixture.topic_id, 0 };
    share_partition_unload(share_partition_find(fixture.coord.shares, &key),
                           KAFKA_NOT_LEADER_OR_FOLLOWER);
}

static int64_t now_ms(void)
{
    return (int64_t)(loop_now_ns(fixture.fx.loop) / NS_PER_MS);
}

static void the_backoff_grows_to_its_maximum_while_other_records_flow(void **state)
{
    static const int64_t WAITS_MS[] = { 2000, 6000, 10000, 10000 };
    (void)state;
    configure("chronik.share.retry.backoff.ms", "2000");
    configure("chronik.share.retry.backoff.multiplier", "3");
    configure("chronik.share.retry.backoff.max.ms", "10000");
    put(5, 1, 32);
    assert_int_equal(fetch(1, 1000), 1);
    for (int i = 0; i < 4; i++) {
        int64_t began_ms = now_ms();
        assert_int_equal(acknowledge(0, 0, SHARE_ACK_RELEASE), KAFKA_NONE);
        assert_metric("backoff_records" OF_G, 1);
        assert_metric("waiting_records" OF_G, 4 - i);
        assert_int_equal(fetch(1, 100), 1);
        assert_int_equal(acknowledge(i + 1, i + 1, SHARE_ACK_ACCEPT), KAFKA_NONE);
        run_ms(&fixture.fx, (uint64_t)(began_ms + WAITS_MS[i] - now_ms() - 2));
        assert_metric("backoff_records" OF_G, 1);
        run_ms(&fixture.fx, (uint64_t)WAITS_MS[i] / 16 + 5);
        assert_int_equal(fetch(1, 100), 1);
    }
    assert_int_equal(acknowledge(0, 0, SHARE_ACK_RELEASE), KAFKA_NONE);
    assert_metric("archived_records_total" OF_G, 1);
}

/* Each leader lasts for less than the delay, and repeats up to a second of it. */
static void new_leaders_continue_both_delays(void **state)
{
    (void)state;
    configure("chronik.share.delivery.delay.ms", "16000");
    configure("chronik.share.retry.backoff.ms", "16000");
    configure("chronik.share.retry.backoff.max.ms", "0");
    put(1, 10, 32);
    fixture.write_error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    for (int delivery = 1; delivery <= 2; delivery++) {
        int64_t began_ms = now_ms();
        if (delivery == 2) {
            assert_int_equal(acknowledge(0, 9, SHARE_ACK_RELEASE), KAFKA_NONE);
        }
        for (int i = 0; i < 3; i++) {
            assert_int_equal(fetch(10, 4500), 0);
            fail_over();
        }
        assert_int_equal(fetch(10, 60000), 10);
        assert_in_range(now_ms() - began_ms, 16000, 20000);
    }
}

static void a_backlog_is_delayed_once_and_then_causes_no_writes(void **state)
{
    (void)state;
    configure("chronik.share.delivery.delay.ms", "5000");
    assert_int_equal(fetch(10, 100), 0);
    put(1, 10, 32);
    run_ms(&fixture.fx, 7000);
    unsigned n_writes = fixture.n_writes;
    run_ms(&fixture.fx, 7000);
    assert_int_equal(fixture.n_writes, n_writes);
    fail_over();
    put(1, 3, 32);
    assert_int_equal(fetch(100, 100), 10);
    assert_metric("delayed_records" OF_G, 3);
    assert_metric("waiting_records" OF_G, 0);
}

static void lower_settings_apply_to_records_that_wait(void **state)
{
    (void)state;
    put(1, 10, 32);
    assert_int_equal(fetch(4, 100), 4);
    configure("chronik.share.delivery.delay.ms", "2147483647");
    configure("chronik.share.retry.backoff.ms", "2147483647");
    assert_int_equal(acknowledge(0, 3, SHARE_ACK_RELEASE), KAFKA_NONE);
    assert_int_equal(fetch(10, 1000), 0);
    configure("chronik.share.retry.backoff.ms", "1000");
    assert_int_equal(fetch(10, 2000), 4);
    configure("chronik.share.delivery.delay.ms", "0");
    assert_int_equal(fetch(10, 100), 6);
}

static void a_new_leader_continues_the_waits_that_a_lower_setting_has_shortened(void **state)
{
    (void)state;
    put(1, 10, 32);
    assert_int_equal(fetch(4, 100), 4);
    configure("chronik.share.delivery.delay.ms", "3600000");
    configure("chronik.share.retry.backoff.ms", "3600000");
    configure("chronik.share.retry.backoff.max.ms", "0");
    assert_int_equal(acknowledge(0, 3, SHARE_ACK_RELEASE), KAFKA_NONE);
    configure("chronik.share.delivery.delay.ms", "16000");
    configure("chronik.share.retry.backoff.ms", "16000");
    assert_int_equal(fetch(10, 12000), 0);
    fail_over();
    assert_int_equal(fetch(10, 3900), 0);
    run_ms(&fixture.fx, 2200);
    assert_int_equal(fetch(10, 100), 10);
}

static void a_new_leader_keeps_a_delivery_delay_that_was_enabled_again(void **state)
{
    (void)state;
    put(1, 10, 32);
    configure("chronik.share.delivery.delay.ms", "100");
    assert_int_equal(fetch(1, 1000), 1);
    configure("chronik.share.delivery.delay.ms", "0");
    assert_int_equal(acknowledge(0, 0, SHARE_ACK_ACCEPT), KAFKA_NONE);
    configure("chronik.share.delivery.delay.ms", "16000");
    assert_int_equal(fetch(10, 100), 0);
    fail_over();
    assert_int_equal(fetch(10, 15000), 0);
    assert_int_equal(fetch(10, 2000), 9);
}

/* A request for each retry would hold up all new records. */
static void a_new_leader_does_not_isolate_records_that_failed_individually(void **state)
{
    static const int8_t TYPES[] = { SHARE_ACK_RELEASE, SHARE_ACK_RELEASE, SHARE_ACK_ACCEPT };
    const struct share_ack ack = { 0, 2, TYPES, 3 };
    (void)state;
    configure("chronik.share.retry.backoff.ms", "10");
    put(1, 3, 32);
    assert_int_equal(fetch(3, 100), 3);
    share_request_acknowledge(begin(0, 0), &(const struct share_acks){ &ack, 1, true });
    finish();
    for (int count = 2; count <= 5; count++) {
        fail_over();
        assert_int_equal(fetch(3, 1000), 2);
        assert_int_equal(acknowledge(0, 1, SHARE_ACK_RELEASE), KAFKA_NONE);
    }
}

static void a_partition_that_is_full_of_retries_says_so(void **state)
{
    (void)state;
    configure("chronik.share.retry.backoff.ms", "60000");
    put(13, 1000, 8);
    for (int64_t at = 0; at < BACKOFF_RECORDS_MAX + 2000; at += 1000) {
        assert_null(strstr(fixture.fx.said, "in back-off"));
        assert_int_equal(fetch(1000, 1000), 1000);
        assert_int_equal(acknowledge(at, at + 999, SHARE_ACK_RELEASE), KAFKA_NONE);
    }
    assert_int_equal(fetch(1000, 1000), 0);
    assert_non_null(strstr(fixture.fx.said, "in back-off"));
}

static void no_delay_is_stored_below_its_level(void **state)
{
    (void)state;
    configure("chronik.share.retry.backoff.ms", "60000");
    image_put_feature(fixture.fx.image, text_of(LEVEL_FEATURE), LEVEL_OF_TEAMS - 1);
    put(1, 1, 32);
    assert_int_equal(fetch(1, 100), 1);
    assert_int_equal(acknowledge(0, 0, SHARE_ACK_RELEASE), KAFKA_NONE);
    assert_true(fixture.stored.clock_ms == 0 && fixture.stored.batches[0].due_ms == 0);
}

static void a_refused_dead_letter_is_sent_again(void **state)
{
    (void)state;
    struct replica_fixture *fx = &fixture.fx;
    struct replicas *replicas = &fx->nodes[1].replicas;
    const struct text name = text_of("dlq.t");
    assert_int_equal(apply_topic(fx->image, name.data, 2, 1, (int32_t[]){ 1 }, 1).error,
                     KAFKA_NONE);
    struct command_set_features_feature feature = { text_of(SHARE_FEATURE), SHARE_VERSION_DLQ };
    const struct command_set_features upgrade = { .features = &feature, .n_features = 1 };
    assert_int_equal(apply_one(fx->image, COMMAND_SET_FEATURES, &upgrade).error, KAFKA_NONE);
    configure("errors.deadletterqueue.topic.name", name.data);
    replicas_topic_changed(replicas, image_topic(fx->image, name));
    put(1, 1, 32);
    struct topic_replicas *queue = replicas_topic(replicas, name);
    struct log *letters = topic_partition(queue, 0)->log;
    queue->config.dlq_enabled = true;
    log_freeze(letters, true);
    assert_int_equal(fetch(1, 1000), 1);
    assert_int_equal(acknowledge(0, 0, SHARE_ACK_REJECT), KAFKA_NONE);
    run_ms(fx, 5000);
    assert_int_equal(fixture.stored.start_offset, 0);
    log_freeze(letters, false);
    while (fixture.stored.start_offset == 0) {
        run_ms(fx, 100);
    }
    assert_int_equal(log_end(letters), 1);
}

static void an_excerpt_has_only_the_retried_records_of_an_intact_batch(void **state)
{
    static const struct run RUNS[] = { { .first = 90, .last = 100 },
                                       { .first = 199, .last = 300 } };
    (void)state;
    for (enum codec codec = CODEC_NONE; codec < CODEC_COUNT; codec++) {
        struct excerpts excerpts = { 0 };
        struct batch_builder builder;
        struct batch b;
        struct record_iter it;
        struct record record;
        batch_builder_init(&builder);
        builder.codec = codec;
        builder.base_offset = 100;
        for (int64_t i = 100; i < 200; i++) {
            batch_builder_add(&builder, i, bytes_of(NULL, 0), bytes_of(&i, sizeof i),
                              bytes_of(NULL, 0), 0);
        }
        struct bytes whole = batch_builder_finish(&builder);
        assert_int_equal(batch_parse(excerpts_make(&excerpts, whole, RUNS, 2), &b), KAFKA_NONE);
        assert_true(batch_crc_ok(&b) && b.count == 2);
        assert_int_equal(record_iter_init(&it, &b, 0, &excerpts.codec), 0);
        for (int64_t i = 100; i < 200; i += 99) {
            assert_true(record_iter_next(&it, &record) && record.offset == i &&
                        record.timestamp == i);
            assert_memory_equal(record.value.data, &i, sizeof i);
        }
        builder.out.data[whole.len - 2] ^= 1;
        assert_int_equal(excerpts_make(&excerpts, whole, RUNS, 2).len, 0);
        excerpts_release(&excerpts, fixture.fx.loop);
        batch_builder_release(&builder);
    }
}

#define FIXTURE_TEST(test) cmocka_unit_test_setup_teardown(test, open_fixture, close_fixture)

static void session_epochs_and_lock_owners_wrap_to_one(void **state)
{
    (void)state;
    put(1, 10, 32);
    fixture.coord.shares->last_owner = UINT32_MAX;
    assert_int_equal(fetch(10, 1000), 10);
    struct share_session *session =
        container_of(list_first(&fixture.sessions), struct share_session, link);
    assert_int_equal(session->owner, 1);
    fixture.epoch = session->epoch = INT32_MAX;
    assert_int_equal(acknowledge(0, 4, SHARE_ACK_ACCEPT), KAFKA_NONE);
    assert_int_equal(session->epoch, 1);
    assert_int_equal(acknowledge(5, 9, SHARE_ACK_ACCEPT), KAFKA_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        FIXTURE_TEST(a_renewed_lock_outlasts_the_others),
        FIXTURE_TEST(a_session_keeps_its_locks_when_its_counters_wrap),
        FIXTURE_TEST(a_fenced_write_confirms_nothing_and_drops_the_state),
        FIXTURE_TEST(a_write_without_a_response_confirms_nothing_and_is_repeated),
        FIXTURE_TEST(records_are_withheld_if_the_lease_ends_while_they_wait),
        FIXTURE_TEST(a_fetch_that_a_limit_stops_does_not_wait_for_min_bytes),
        FIXTURE_TEST(a_response_refers_to_about_16_mib_of_reads),
        FIXTURE_TEST(no_record_is_acquired_before_there_is_memory_for_it),
        FIXTURE_TEST(a_fetch_stops_skipping_when_its_wait_is_over),
        FIXTURE_TEST(acknowledging_among_many_runs_spends_the_budget),
        FIXTURE_TEST(reserved_memory_is_only_for_partitions_that_the_client_may_read),
        FIXTURE_TEST(a_refused_client_stops_waiting_when_a_session_closes),
        FIXTURE_TEST(the_metrics_count_records_by_their_state),
        FIXTURE_TEST(groups_with_long_names_are_added_up_without_labels),
        FIXTURE_TEST(the_backoff_grows_to_its_maximum_while_other_records_flow),
        FIXTURE_TEST(new_leaders_continue_both_delays),
        FIXTURE_TEST(a_backlog_is_delayed_once_and_then_causes_no_writes),
        FIXTURE_TEST(lower_settings_apply_to_records_that_wait),
        FIXTURE_TEST(a_new_leader_continues_the_waits_that_a_lower_setting_has_shortened),
        FIXTURE_TEST(a_new_leader_keeps_a_delivery_delay_that_was_enabled_again),
        FIXTURE_TEST(a_new_leader_does_not_isolate_records_that_failed_individually),
        FIXTURE_TEST(a_partition_that_is_full_of_retries_says_so),
        FIXTURE_TEST(no_delay_is_stored_below_its_level),
        FIXTURE_TEST(a_refused_dead_letter_is_sent_again),
        FIXTURE_TEST(an_excerpt_has_only_the_retried_records_of_an_intact_batch),
        FIXTURE_TEST(session_epochs_and_lock_owners_wrap_to_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
