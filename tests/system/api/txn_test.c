/* Transactions of clients: older ones, which name their partitions (Produce below 12, EndTxn below
 * 5), and newer ones, which get another epoch with each end (KIP-890). */
#include "steps.h"

#include <chronik/wire/records.h>

#include <time.h>
#include <unistd.h>

enum { OLD = 0, NEW = 1, PARTITIONS = 3, PER_BATCH = 10 };

struct writer {
    struct client *client;
    const char *name, *topic;
    int kind; /* OLD, NEW */
    int64_t id;
    int16_t epoch;
    int32_t sequences[PARTITIONS];
};

static bool is_for_now(int16_t error)
{
    return error == KAFKA_NOT_COORDINATOR || error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
           error == KAFKA_COORDINATOR_NOT_AVAILABLE || error == KAFKA_CONCURRENT_TRANSACTIONS;
}

static void find_txn_coordinator(struct client *client, const char *name)
{
    const struct find_coordinator_request in = { .key = text_of(name), .key_type = 1 };
    assert_error(CALL(client, find_coordinator, 3, &in)->error, KAFKA_NONE);
}

/* As the producer (id, epoch); -1, -1: somebody new. */
static enum kafka_error init_as(struct writer *w, int64_t id, int16_t epoch, int32_t timeout_ms)
{
    struct init_producer_id_request in = init_producer_id_request_default;
    const struct init_producer_id_response *out;
    in.transactional_id = text_of(w->name);
    in.transaction_timeout_ms = timeout_ms;
    in.producer_id = id;
    in.producer_epoch = epoch;
    do {
        out = CALL(w->client, init_producer_id, 5, &in);
    } while (is_for_now(out->error));
    if (out->error == KAFKA_NONE) {
        w->id = out->producer_id;
        w->epoch = out->producer_epoch;
        memset(w->sequences, 0, sizeof w->sequences);
    }
    return (enum kafka_error)out->error;
}

static struct writer begin(struct client *client, const char *name, const char *topic, int kind)
{
    struct writer w = { .client = client, .name = name, .topic = topic, .kind = kind };
    find_txn_coordinator(client, name);
    assert_error(init_as(&w, -1, -1, 60000), KAFKA_NONE);
    return w;
}

static enum kafka_error add(struct writer *w, int32_t partition)
{
    struct add_partitions_to_txn_request_topic topic = { .name = text_of(w->topic),
                                                         .partitions = &partition,
                                                         .n_partitions = 1 };
    const struct add_partitions_to_txn_request in = {
        .v3_and_below_transactional_id = text_of(w->name),
        .v3_and_below_producer_id = w->id,
        .v3_and_below_producer_epoch = w->epoch,
        .v3_and_below_topics = &topic,
        .n_v3_and_below_topics = 1,
    };
    int16_t error;
    do {
        error = CALL(w->client, add_partitions_to_txn, 3, &in)
                    ->results_by_topic_v3_and_below->results_by_partition->partition_error;
    } while (is_for_now(error));
    return (enum kafka_error)error;
}

/* Without asking anybody before. */
static enum kafka_error write_to(struct writer *w, int32_t partition, int16_t version)
{
    struct batch_builder b;
    int16_t error;
    batch_builder_init(&b);
    b.attributes = BATCH_TRANSACTIONAL;
    b.producer_id = w->id;
    b.producer_epoch = w->epoch;
    b.base_sequence = w->sequences[partition];
    for (int i = 0; i < PER_BATCH; i++) {
        batch_builder_add(&b, time(NULL) * INT64_C(1000), bytes_of(NULL, 0), bytes_of("v", 1),
                          bytes_of(NULL, 0), 0);
    }
    struct produce_request_partition part = produce_request_partition_default;
    struct produce_request_topic topic = { .name = text_of(w->topic),
                                           .partitions = &part,
                                           .n_partitions = 1 };
    part.partition_index = partition;
    part.records = (struct records){ .view = batch_builder_finish(&b) };
    const struct produce_request in = { .transactional_id = text_of(w->name),
                                        .acks = -1,
                                        .timeout_ms = 30000,
                                        .topics = &topic,
                                        .n_topics = 1 };
    do {
        error = CALL(w->client, produce, version, &in)->topics->partitions->error;
    } while (is_for_now(error));
    batch_builder_release(&b);
    w->sequences[partition] += error == KAFKA_NONE ? PER_BATCH : 0;
    return (enum kafka_error)error;
}

static void send_to(struct writer *w, int32_t partition)
{
    if (w->kind == OLD) {
        assert_error(add(w, partition), KAFKA_NONE);
    }
    assert_error(write_to(w, partition, w->kind == OLD ? 9 : 12), KAFKA_NONE);
}

static enum kafka_error end(struct writer *w, bool committed)
{
    const struct end_txn_request in = { .transactional_id = text_of(w->name),
                                        .producer_id = w->id,
                                        .producer_epoch = w->epoch,
                                        .committed = committed };
    const struct end_txn_response *out;
    do {
        out = CALL(w->client, end_txn, w->kind == OLD ? 3 : 5, &in);
    } while (is_for_now(out->error));
    if (out->error == KAFKA_NONE && w->kind == NEW) {
        w->id = out->producer_id;
        w->epoch = out->producer_epoch;
        memset(w->sequences, 0, sizeof w->sequences);
    }
    return (enum kafka_error)out->error;
}

/* ---- what readers see -------------------------------------------------------------------------*/

static int64_t stable_end(struct client *client, const char *topic, int32_t partition)
{
    struct list_offsets_request_partition p = { .partition_index = partition,
                                                .current_leader_epoch = -1,
                                                .timestamp = -1 };
    struct list_offsets_request_topic t = { .name = text_of(topic),
                                            .partitions = &p,
                                            .n_partitions = 1 };
    const struct list_offsets_request in = {
        .replica_id = -1, .isolation_level = 1, .topics = &t, .n_topics = 1
    };
    return CALL(client, list_offsets, 7, &in)->topics[0].partitions[0].offset;
}

/* Until all of a partition is decided. */
static void await_markers(struct client *client, const char *topic, int32_t partition)
{
    while (stable_end(client, topic, partition) != list_offset(client, topic, partition, -1)) {
        client_forget(client);
    }
}

static int32_t count_aborted(struct client *client, const char *topic, int32_t partition)
{
    struct fetch_request_partition p = fetch_request_partition_default;
    struct fetch_request_topic t = { .name = text_of(topic), .partitions = &p, .n_partitions = 1 };
    struct fetch_request in = fetch_request_default;
    p.partition_index = partition;
    p.current_leader_epoch = -1;
    p.partition_max_bytes = in.max_bytes = 1 << 20;
    in.replica_id = -1;
    in.isolation_level = 1;
    in.topics = &t;
    in.n_topics = 1;
    const struct fetch_response_partition *out =
        &CALL(client, fetch, 12, &in)->topics[0].partitions[0];
    assert_error(out->error, KAFKA_NONE);
    return out->n_aborted_transactions;
}

static struct describe_transactions_response_transaction_state *describe(struct client *client,
                                                                         const char *name)
{
    struct text id = text_of(name);
    const struct describe_transactions_request in = { .transactional_ids = &id,
                                                      .n_transactional_ids = 1 };
    return CALL(client, describe_transactions, 0, &in)->transaction_states;
}

/* ---- the tests --------------------------------------------------------------------------------*/

static void what_cannot_be_a_transaction_is_refused(void **state)
{
    static const struct {
        const char *name;
        int32_t timeout_ms;
        int64_t id;
        int16_t epoch;
        enum kafka_error error;
    } CASES[] = {
        { "", 1000, -1, -1, KAFKA_INVALID_REQUEST },
        { "x", 1000, 7, -1, KAFKA_INVALID_REQUEST },
        { "x", 1000, -1, 7, KAFKA_INVALID_REQUEST },
        { "x", 0, -1, -1, KAFKA_INVALID_TRANSACTION_TIMEOUT },
        { "x", 900001, -1, -1, KAFKA_INVALID_TRANSACTION_TIMEOUT },
        { "x", 900000, 7, 7, KAFKA_NONE }, /* one that was forgotten gets another id */
    };
    struct client client;
    client_open(&client, *state);
    find_txn_coordinator(&client, "x");
    for (size_t i = 0; i < countof(CASES); i++) {
        struct writer w = { .client = &client, .name = CASES[i].name };
        assert_error(init_as(&w, CASES[i].id, CASES[i].epoch, CASES[i].timeout_ms), CASES[i].error);
    }
    client_close(&client);
}

static void a_commit_shows_all_and_an_abort_nothing(void **state)
{
    static const char *const TOPICS[] = { "old", "new" };
    struct client client;
    client_open(&client, *state);
    for (int kind = OLD; kind <= NEW; kind++) {
        const char *topic = TOPICS[kind];
        make_topic(&client, topic, PARTITIONS, NULL);
        struct writer w = begin(&client, topic, topic, kind);
        for (int round = 0; round < 4; round++) {
            bool committed = round % 2 == 0;
            for (int32_t p = 0; p < PARTITIONS; p++) {
                int64_t before = list_offset(&client, topic, p, -1);
                send_to(&w, p);
                assert_int_equal(list_offset(&client, topic, p, -1), before + PER_BATCH);
                assert_int_equal(stable_end(&client, topic, p), before);
            }
            assert_text(describe(&client, topic)->transaction_state, "Ongoing");
            assert_int_equal(describe(&client, topic)->topics[0].n_partitions, PARTITIONS);
            assert_error(end(&w, committed), KAFKA_NONE);
            for (int32_t p = 0; p < PARTITIONS; p++) {
                await_markers(&client, topic, p);
                assert_int_equal(list_offset(&client, topic, p, -1), (round + 1) * (PER_BATCH + 1));
                assert_int_equal(count_aborted(&client, topic, p), (round + 1) / 2);
            }
        }
        assert_int_equal(w.epoch, kind == OLD ? 0 : 4);
    }
    client_close(&client);
}

static void an_end_that_is_sent_again_is_answered_again(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "again", PARTITIONS, NULL);
    struct writer w = begin(&client, "again", "again", NEW), before = w;
    send_to(&w, 0);
    assert_error(end(&w, true), KAFKA_NONE);
    assert_int_equal(w.epoch, before.epoch + 1);
    await_markers(&client, "again", 0);
    assert_error(end(&before, true), KAFKA_NONE);
    assert_int_equal(before.epoch, w.epoch);
    assert_error(end(&w, true), KAFKA_INVALID_TXN_STATE);
    assert_error(end(&w, false), KAFKA_NONE); /* of nothing */
    assert_int_equal(w.epoch, before.epoch + 1);
    assert_int_equal(list_offset(&client, "again", 0, -1), PER_BATCH + 1);
    client_close(&client);
}

static void a_new_instance_fences_the_old_one(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "fence", PARTITIONS, NULL);
    for (int kind = OLD; kind <= NEW; kind++) {
        struct writer old = begin(&client, "fence", "fence", kind);
        send_to(&old, 0);
        struct writer next = begin(&client, "fence", "fence", kind);
        assert_int_equal(next.id, old.id);
        assert_int_equal(next.epoch, old.epoch + 2);
        send_to(&next, 1);
        assert_error(write_to(&old, 0, 12), KAFKA_INVALID_PRODUCER_EPOCH);
        assert_error(end(&old, true), KAFKA_PRODUCER_FENCED);
        assert_error(init_as(&old, old.id, old.epoch, 60000), KAFKA_PRODUCER_FENCED);
        assert_text(describe(&client, "fence")->transaction_state, "Ongoing");
        assert_error(end(&next, true), KAFKA_NONE);
        await_markers(&client, "fence", 0);
        await_markers(&client, "fence", 1);
    }
    assert_int_equal(count_aborted(&client, "fence", 0), 2);
    assert_int_equal(count_aborted(&client, "fence", 1), 0);
    client_close(&client);
}

static void a_transaction_that_takes_too_long_is_aborted(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "late", PARTITIONS, NULL);
    for (int kind = OLD; kind <= NEW; kind++) {
        struct writer w = begin(&client, "late", "late", kind);
        assert_error(init_as(&w, -1, -1, 1500), KAFKA_NONE);
        send_to(&w, 0);
        await_markers(&client, "late", 0);
        assert_int_equal(count_aborted(&client, "late", 0), kind + 1);
        assert_error(end(&w, true), KAFKA_PRODUCER_FENCED);
        if (kind == OLD) { /* it begins again, and goes on */
            int16_t epoch = w.epoch;
            assert_error(init_as(&w, w.id, w.epoch, 60000), KAFKA_NONE);
            assert_int_equal(w.epoch, epoch + 1);
        }
    }
    client_close(&client);
}

static void a_timeout_takes_effect_at_the_next_check(void **state)
{
    static const char *const INTERVALS[] = {
        "transaction.abort.timed.out.transaction.cleanup.interval.ms=2147483647",
        "transaction.abort.timed.out.transaction.cleanup.interval.ms=300",
    };
    struct daemon daemon;
    struct client client;
    (void)state;
    daemon_init(&daemon);
    daemon_start(&daemon, (const char *[]){ INTERVALS[0], NULL });
    client_open(&client, &daemon);
    make_topic(&client, "overdue", PARTITIONS, NULL);
    struct writer w = begin(&client, "overdue", "overdue", NEW);
    assert_error(init_as(&w, -1, -1, 1), KAFKA_NONE);
    send_to(&w, 0);
    usleep(100000);
    assert_error(end(&w, true), KAFKA_NONE);
    send_to(&w, 1);
    client_close(&client);
    daemon_stop(&daemon);

    daemon_start(&daemon, (const char *[]){ INTERVALS[1], NULL });
    client_open(&client, &daemon);
    await_markers(&client, "overdue", 1);
    assert_int_equal(count_aborted(&client, "overdue", 0), 0);
    assert_int_equal(count_aborted(&client, "overdue", 1), 1);
    client_close(&client);
    daemon_release(&daemon);
}

/* A transaction that was begun after the last one had been ended, both over a later connection than
 * `first`. */
static struct writer begin_on_later_connection(struct client *first, struct client *second,
                                               const char *name, void *state)
{
    make_topic(first, name, PARTITIONS, NULL);
    struct writer w = begin(first, name, name, OLD);
    send_to(&w, 0);
    client_open(second, state);
    w.client = second;
    assert_error(end(&w, true), KAFKA_NONE);
    send_to(&w, 1);
    return w;
}

/* An end that was sent again on another connection, and comes from the first one after all; also
 * with something behind it, so that the broker reads no further. */
static void a_late_end_does_not_touch_the_next(void **state)
{
    for (int n_behind = 0; n_behind < 2; n_behind++) {
        struct client first, second;
        client_open(&first, *state);
        struct writer w = begin_on_later_connection(
            &first, &second, n_behind == 0 ? "given-up" : "given-up-too", *state);
        const struct end_txn_request late = { .transactional_id = text_of(w.name),
                                              .producer_id = w.id,
                                              .producer_epoch = w.epoch,
                                              .committed = true };
        for (int i = 0; i <= n_behind; i++) {
            client_send(&first, &wire_end_txn, 3, &late);
        }
        client_close(&first);
        usleep(400000); /* longer than the broker is in doubt */
        assert_text(describe(&second, w.name)->transaction_state, "Ongoing");
        assert_error(end(&w, false), KAFKA_NONE);
        client_close(&second);
    }
}

static void a_client_may_use_several_connections(void **state)
{
    struct client first, second;
    client_open(&first, *state);
    struct writer w = begin_on_later_connection(&first, &second, "several", *state);
    w.client = &first;
    assert_error(end(&w, true), KAFKA_NONE);
    await_markers(&second, "several", 1);
    assert_int_equal(count_aborted(&second, "several", 1), 0);
    client_close(&first);
    client_close(&second);
}

static void who_adds_no_partition_writes_nothing(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "none", PARTITIONS, NULL);
    struct writer w = begin(&client, "none", "none", OLD);
    assert_error(write_to(&w, 0, 9), KAFKA_INVALID_TXN_STATE);
    assert_error(write_to(&w, 0, 11), KAFKA_TRANSACTION_ABORTABLE);
    assert_error(add(&w, 1), KAFKA_NONE);
    assert_error(write_to(&w, 0, 11), KAFKA_TRANSACTION_ABORTABLE);
    assert_error(add(&w, PARTITIONS), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(list_offset(&client, "none", 0, -1), 0);
    assert_error(end(&w, true), KAFKA_NONE);
    await_markers(&client, "none", 1);
    w.name = "nobody";
    assert_error(add(&w, 1), KAFKA_INVALID_PRODUCER_ID_MAPPING);
    assert_error(end(&w, true), KAFKA_INVALID_PRODUCER_ID_MAPPING);
    assert_error(describe(&client, "nobody")->error, KAFKA_TRANSACTIONAL_ID_NOT_FOUND);
    client_close(&client);
}

static int32_t count_listed(struct client *client, const char *state, const char *pattern)
{
    struct text filter = text_of(state);
    struct list_transactions_request in = list_transactions_request_default;
    in.state_filters = &filter;
    in.n_state_filters = state != NULL;
    in.transactional_id_pattern = text_of(pattern);
    const struct list_transactions_response *out = CALL(client, list_transactions, 2, &in);
    assert_int_equal(out->n_unknown_state_filters, state != NULL && strcmp(state, "Odd") == 0);
    return out->error == KAFKA_NONE ? out->n_transaction_states : -out->error;
}

static void tools_find_what_they_look_for(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "listed", 1, NULL);
    begin(&client, "listed-1", "listed", OLD);
    struct writer w = begin(&client, "listed-2", "listed", OLD);
    send_to(&w, 0);
    assert_int_equal(count_listed(&client, NULL, "listed-.*"), 2);
    assert_int_equal(count_listed(&client, "Ongoing", "listed-[0-9]"), 1);
    assert_int_equal(count_listed(&client, "Odd", "listed-.*"), 0);
    assert_int_equal(count_listed(&client, NULL, "listed"), 0);
    assert_int_equal(count_listed(&client, NULL, "("), -KAFKA_INVALID_REGULAR_EXPRESSION);
    assert_error(end(&w, true), KAFKA_NONE);
    client_close(&client);
}

/* ---- offsets ----------------------------------------------------------------------------------*/

static enum kafka_error commit_in_txn(struct writer *w, const char *group, int64_t offset)
{
    struct txn_offset_commit_request_partition p = txn_offset_commit_request_partition_default;
    struct txn_offset_commit_request_topic t = { .name = text_of(w->topic),
                                                 .partitions = &p,
                                                 .n_partitions = 1 };
    struct txn_offset_commit_request in = txn_offset_commit_request_default;
    const struct add_offsets_to_txn_request into = { .transactional_id = text_of(w->name),
                                                     .producer_id = w->id,
                                                     .producer_epoch = w->epoch,
                                                     .group_id = text_of(group) };
    int16_t error = KAFKA_NONE;
    p.committed_offset = offset;
    in.transactional_id = text_of(w->name);
    in.group_id = text_of(group);
    in.producer_id = w->id;
    in.producer_epoch = w->epoch;
    in.topics = &t;
    in.n_topics = 1;
    do {
        error = w->kind == OLD ? CALL(w->client, add_offsets_to_txn, 3, &into)->error : KAFKA_NONE;
    } while (is_for_now(error));
    assert_error(error, KAFKA_NONE);
    do {
        error = CALL(w->client, txn_offset_commit, w->kind == OLD ? 3 : 5, &in)
                    ->topics->partitions->error;
    } while (is_for_now(error));
    return (enum kafka_error)error;
}

static int64_t committed_offset(struct client *client, const char *topic, const char *group,
                                bool stable)
{
    int32_t partition = 0;
    struct offset_fetch_request_topic t = { .name = text_of(topic),
                                            .partition_indexes = &partition,
                                            .n_partition_indexes = 1 };
    struct offset_fetch_request in = offset_fetch_request_default;
    in.group_id = text_of(group);
    in.topics = &t;
    in.n_topics = 1;
    in.require_stable = stable;
    const struct offset_fetch_response_partition *out =
        CALL(client, offset_fetch, 7, &in)->topics->partitions;
    return out->error == KAFKA_NONE ? out->committed_offset : -out->error;
}

static void offsets_count_with_their_transaction(void **state)
{
    static const char *const GROUPS[] = { "old-group", "new-group" };
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "read", 1, NULL);
    for (int kind = OLD; kind <= NEW; kind++) {
        const struct find_coordinator_request find = { .key = text_of(GROUPS[kind]) };
        assert_error(CALL(&client, find_coordinator, 3, &find)->error, KAFKA_NONE);
        struct writer w = begin(&client, GROUPS[kind], "read", kind);
        for (int64_t round = 0; round < 4; round++) {
            int64_t before = round == 0 ? -1 : (round - 1) / 2 * 2;
            assert_error(commit_in_txn(&w, GROUPS[kind], round), KAFKA_NONE);
            assert_int_equal(committed_offset(&client, "read", GROUPS[kind], false), before);
            assert_int_equal(committed_offset(&client, "read", GROUPS[kind], true),
                             -KAFKA_UNSTABLE_OFFSET_COMMIT);
            assert_error(end(&w, round % 2 == 0), KAFKA_NONE);
            while (committed_offset(&client, "read", GROUPS[kind], true) ==
                   -KAFKA_UNSTABLE_OFFSET_COMMIT) {
                client_forget(&client);
            }
            assert_int_equal(committed_offset(&client, "read", GROUPS[kind], true), round / 2 * 2);
        }
    }
    client_close(&client);
}

static void a_deleted_group_stays_deleted(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "forgotten", 1, NULL);
    const struct find_coordinator_request find = { .key = text_of("forgotten") };
    assert_error(CALL(&client, find_coordinator, 3, &find)->error, KAFKA_NONE);
    struct writer w = begin(&client, "forgotten", "forgotten", NEW);
    assert_error(commit_in_txn(&w, "forgotten", 7), KAFKA_NONE);
    struct text name = text_of("forgotten");
    const struct delete_groups_request in = { .group_ids = &name, .n_group_ids = 1 };
    assert_error(CALL(&client, delete_groups, 2, &in)->results->error, KAFKA_NONE);
    assert_error(end(&w, true), KAFKA_NONE);
    assert_error(end(&w, false), KAFKA_NONE); /* waits until the markers are there */
    assert_int_equal(committed_offset(&client, "forgotten", "forgotten", true), -1);
    client_close(&client);
}

static void a_topic_that_is_deleted_holds_up_nobody(void **state)
{
    struct client client;
    client_open(&client, *state);
    make_topic(&client, "kept", 1, NULL);
    make_topic(&client, "deleted", PARTITIONS, NULL);
    struct writer w = begin(&client, "deleting", "deleted", NEW);
    send_to(&w, 1);
    w.topic = "kept";
    send_to(&w, 0);
    struct text name = text_of("deleted");
    const struct delete_topics_request in = { .topic_names = &name,
                                              .n_topic_names = 1,
                                              .timeout_ms = 9000 };
    assert_error(CALL(&client, delete_topics, 5, &in)->topics->error, KAFKA_NONE);
    assert_error(end(&w, true), KAFKA_NONE);
    send_to(&w, 0); /* waits until the last one has ended */
    assert_error(end(&w, true), KAFKA_NONE);
    await_markers(&client, "kept", 0);
    assert_int_equal(list_offset(&client, "kept", 0, -1), 2 * (PER_BATCH + 1));
    client_close(&client);
}

/* Partitions 0 and 1 are added before the topic goes; records come before and after that. */
static void a_topic_made_anew_within_a_transaction_shows_it(void **state)
{
    static const char *const TOPICS[] = { "anew-old", "anew-new" };
    struct client client;
    client_open(&client, *state);
    for (int kind = OLD; kind <= NEW; kind++) {
        const char *topic = TOPICS[kind];
        for (int committed = 0; committed < 2; committed++) {
            struct text name = text_of(topic);
            const struct delete_topics_request in = { .topic_names = &name,
                                                      .n_topic_names = 1,
                                                      .timeout_ms = 9000 };
            make_topic(&client, topic, PARTITIONS, NULL);
            struct writer w = begin(&client, topic, topic, kind);
            send_to(&w, 0);
            assert_error(kind == OLD ? add(&w, 1) : KAFKA_NONE, KAFKA_NONE);
            assert_error(CALL(&client, delete_topics, 5, &in)->topics->error, KAFKA_NONE);
            make_topic(&client, topic, PARTITIONS, NULL);
            assert_error(write_to(&w, 1, kind == OLD ? 9 : 12), KAFKA_NONE);
            assert_int_equal(stable_end(&client, topic, 1), 0);
            assert_error(end(&w, committed), KAFKA_NONE);
            await_markers(&client, topic, 1);
            assert_int_equal(list_offset(&client, topic, 1, -1), PER_BATCH + 1);
            assert_int_equal(count_aborted(&client, topic, 1), !committed);
            assert_error(CALL(&client, delete_topics, 5, &in)->topics->error, KAFKA_NONE);
        }
    }
    client_close(&client);
}

/* ---- restarts ---------------------------------------------------------------------------------*/

static void a_coordinator_goes_on_where_it_was(void **state)
{
    struct daemon daemon;
    struct client client;
    (void)state;
    daemon_init(&daemon);
    daemon_start(&daemon, NULL);
    client_open(&client, &daemon);
    make_topic(&client, "t", PARTITIONS, NULL);
    struct writer open = begin(&client, "open", "t", NEW);
    struct writer ended = begin(&client, "ended", "t", NEW), before;
    send_to(&open, 0);
    send_to(&ended, 1);
    before = ended;
    assert_error(end(&ended, true), KAFKA_NONE);
    client_close(&client);
    daemon_kill(&daemon);
    daemon_start(&daemon, NULL);
    client_open(&client, &daemon);
    await_markers(&client, "t", 1);
    assert_int_equal(count_aborted(&client, "t", 1), 0);
    assert_error(end(&before, true), KAFKA_NONE); /* told again */
    assert_int_equal(before.epoch, ended.epoch);
    assert_int_equal(stable_end(&client, "t", 0), 0);
    assert_error(write_to(&open, 0, 12), KAFKA_NONE);
    assert_error(end(&open, false), KAFKA_NONE);
    await_markers(&client, "t", 0);
    assert_int_equal(count_aborted(&client, "t", 0), 1);
    client_close(&client);
    daemon_stop(&daemon);
    daemon_release(&daemon);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_cannot_be_a_transaction_is_refused),
        cmocka_unit_test(a_commit_shows_all_and_an_abort_nothing),
        cmocka_unit_test(an_end_that_is_sent_again_is_answered_again),
        cmocka_unit_test(a_new_instance_fences_the_old_one),
        cmocka_unit_test(a_transaction_that_takes_too_long_is_aborted),
        cmocka_unit_test(a_timeout_takes_effect_at_the_next_check),
        cmocka_unit_test(a_late_end_does_not_touch_the_next),
        cmocka_unit_test(a_client_may_use_several_connections),
        cmocka_unit_test(who_adds_no_partition_writes_nothing),
        cmocka_unit_test(tools_find_what_they_look_for),
        cmocka_unit_test(offsets_count_with_their_transaction),
        cmocka_unit_test(a_deleted_group_stays_deleted),
        cmocka_unit_test(a_topic_that_is_deleted_holds_up_nobody),
        cmocka_unit_test(a_topic_made_anew_within_a_transaction_shows_it),
        cmocka_unit_test(a_coordinator_goes_on_where_it_was),
    };
    return cmocka_run_group_tests(tests, start_daemon, stop_daemon);
}
