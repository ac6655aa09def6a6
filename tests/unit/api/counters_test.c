/* Counters that wrap, in a simulated broker: each starts just below its limit. So do the clocks:
 * 2^32 ms of uptime, and 2^31 s since 1970, pass between two rounds of the tests. */
#include "../../sim/workload/client.h"
#include "../../sim/world/network.h"
#include "../../sim/world/node.h"

#include <chronik/wire/records.h>
#include <stdio.h>

enum { CLOCKS_WRAP_S = 30 };

static struct node node;
static struct client client;

/* The fields of a response that the tests use. */
struct outcome {
    const struct wire_api *api;
    bool done;
    int16_t error, epoch;
    int64_t id, offset;
};

static void note_outcome(void *arg, const void *response)
{
    struct outcome *o = arg;
    check(response != NULL);
    o->done = true;
    if (o->api == &wire_create_topics) {
        const struct create_topics_response *out = response;
        o->error = out->topics[0].error;
    } else if (o->api == &wire_produce) {
        const struct produce_response *out = response;
        o->error = out->topics[0].partitions[0].error;
        o->offset = out->topics[0].partitions[0].base_offset;
    } else if (o->api == &wire_fetch) {
        const struct fetch_response *out = response;
        o->error = out->error;
        o->id = out->session_id;
    } else if (o->api == &wire_init_producer_id) {
        const struct init_producer_id_response *out = response;
        o->error = out->error;
        o->id = out->producer_id;
        o->epoch = out->producer_epoch;
    } else if (o->api == &wire_end_txn) {
        const struct end_txn_response *out = response;
        o->error = out->error;
        o->epoch = out->producer_epoch;
    }
}

static struct outcome call(const struct wire_api *api, int16_t version, const void *request)
{
    struct outcome outcome = { .api = api };
    struct machine *was = machine_enter(client.machine);
    client_ask(&client, 0, api, version, request, 10 * NS_PER_S, note_outcome, &outcome);
    machine_leave(was);
    while (!outcome.done) {
        world_run(world->now_ns + NS_PER_MS);
        check(!world->failed);
    }
    return outcome;
}

static void settle(void)
{
    world_run(world->now_ns + 3 * NS_PER_S);
    check(node_serves(&node));
}

/* Produces a batch of two records. */
static struct outcome produce(const char *transactional_id, int64_t id, int16_t epoch,
                              int32_t sequence)
{
    struct produce_request_partition partition = produce_request_partition_default;
    struct produce_request_topic topic = { .name = text_of("t"),
                                           .partitions = &partition,
                                           .n_partitions = 1 };
    const struct produce_request in = { .transactional_id = text_of(transactional_id),
                                        .acks = -1,
                                        .timeout_ms = 5000,
                                        .topics = &topic,
                                        .n_topics = 1 };
    const struct bytes none = { 0 };
    struct batch_builder b;
    batch_builder_init(&b);
    b.attributes = transactional_id != NULL ? BATCH_TRANSACTIONAL : 0;
    b.producer_id = id;
    b.producer_epoch = epoch;
    b.base_sequence = sequence;
    for (unsigned i = 0; i < 2; i++) {
        batch_builder_add(&b, loop_wall_ms(node.broker->loop), none, bytes_of("x", 1), none, 0);
    }
    partition.records.view = batch_builder_finish(&b);
    struct outcome outcome = call(&wire_produce, 12, &in);
    batch_builder_release(&b);
    return outcome;
}

static struct outcome init_producer(const char *transactional_id)
{
    struct init_producer_id_request in = init_producer_id_request_default;
    in.transactional_id = text_of(transactional_id);
    in.transaction_timeout_ms = 60000;
    struct outcome outcome = call(&wire_init_producer_id, 4, &in);
    check(outcome.error == KAFKA_NONE);
    return outcome;
}

static void a_sequence_wraps_inside_a_batch_of_the_last_epoch(void)
{
    int64_t id = init_producer(NULL).id;
    check(produce(NULL, id, INT16_MAX, INT32_MAX - 2).error == KAFKA_NOT_LEADER_OR_FOLLOWER);
    check(produce(NULL, id, INT16_MAX, INT32_MAX - 2).error == KAFKA_NONE);
    struct outcome across = produce(NULL, id, INT16_MAX, INT32_MAX);
    check(across.error == KAFKA_NONE);

    node_kill(&node);
    node_start(&node);
    settle();
    check(produce(NULL, id, INT16_MAX, INT32_MAX).offset == across.offset);
    check(produce(NULL, id, INT16_MAX, 1).offset == across.offset + 2);
    check(produce(NULL, id, 0, 0).error == KAFKA_INVALID_PRODUCER_EPOCH);
}

static void a_fetch_session_continues_with_epoch_1(void)
{
    struct fetch_request_partition partition = fetch_request_partition_default;
    struct fetch_request_topic topic = { .name = text_of("t"),
                                         .partitions = &partition,
                                         .n_partitions = 1 };
    struct fetch_request in = fetch_request_default;
    in.topics = &topic;
    in.n_topics = 1;
    in.session_epoch = 0;
    in.session_id = (int32_t)call(&wire_fetch, 12, &in).id;
    check(in.session_id > 0);

    session_cache_find(&node.broker->api.sessions, in.session_id)->epoch = INT32_MAX;
    in.session_epoch = INT32_MAX;
    check(call(&wire_fetch, 12, &in).error == KAFKA_NONE);
    check(call(&wire_fetch, 12, &in).error == KAFKA_INVALID_FETCH_SESSION_EPOCH);
    in.session_epoch = 1;
    check(call(&wire_fetch, 12, &in).error == KAFKA_NONE);
}

static void transactions_commit_while_the_numbers_of_calls_wrap(void)
{
    struct outcome producer = init_producer("txn");
    node.broker->coord.calls.last_number = UINT32_MAX - 1;
    for (unsigned i = 0; i < 3; i++) {
        const struct end_txn_request end = { text_of("txn"), producer.id, producer.epoch, true };
        check(produce("txn", producer.id, producer.epoch, 0).error == KAFKA_NONE);
        struct outcome ended = call(&wire_end_txn, 5, &end);
        check(ended.error == KAFKA_NONE);
        producer.epoch = ended.epoch;
    }
    check(node.broker->coord.calls.last_number < 100);
}

static void create_topics(void)
{
    struct create_topics_request_topic topic = { .name = text_of("t"),
                                                 .num_partitions = 1,
                                                 .replication_factor = 1 };
    const struct create_topics_request in = { .topics = &topic, .n_topics = 1, .timeout_ms = 5000 };
    const struct find_coordinator_request find = { .key = text_of("txn"), .key_type = 1 };
    check(call(&wire_create_topics, 7, &in).error == KAFKA_NONE);
    call(&wire_find_coordinator, 3, &find);
    settle();
}

int main(void)
{
    world_open(mem_zalloc(sizeof(struct world)), 1);
    network_open(mem_zalloc(sizeof(struct network)), 100000);
    node_init(&node, 'n', 1, NULL, MIB(64));
    node_set(&node, "transaction.state.log.num.partitions=1");
    /* 2^55 s are 0 ns in 64 bits. */
    node_set(&node, "leader.imbalance.check.interval.seconds=%lld", 1LL << 55);
    node.machine.boot_ns = (NS_PER_MS << 32) - CLOCKS_WRAP_S * NS_PER_S;
    node.machine.wall_ms = ((INT64_C(1) << 31) - CLOCKS_WRAP_S) * 1000;
    client_init(&client, client_machine("c1"), 1);
    node_start(&node);
    settle();
    create_topics();
    for (unsigned round = 0; round < 2; round++) {
        check((loop_now_ns(node.broker->loop) / NS_PER_MS) >> 32 == round);
        check((loop_wall_ms(node.broker->loop) / 1000) >> 31 == round);
        transactions_commit_while_the_numbers_of_calls_wrap();
        a_fetch_session_continues_with_epoch_1();
        a_sequence_wraps_inside_a_batch_of_the_last_epoch();
        world_run(world->now_ns + CLOCKS_WRAP_S * NS_PER_S);
    }
    printf("passed\n");
    return 0;
}
