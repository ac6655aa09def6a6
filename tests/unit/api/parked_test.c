/* Produce requests in a broker that lives in the simulator, so that the test sees into it: those
 * that wait for room on the disk, which a whole broker has again in a moment, and what the loop
 * does for compressed batches. */
#include "../../sim/workload/client.h"
#include "../../sim/world/network.h"
#include "../../sim/world/node.h"

#include <chronik/api/api.h>
#include <chronik/wire/records.h>
#include <stdio.h>

struct answers {
    int16_t last; /* error */
    unsigned n;
};

static void note_created(void *arg, const void *response)
{
    struct answers *answers = arg;
    const struct create_topics_response *out = response;
    answers->last = out != NULL ? out->topics[0].error : -1;
    answers->n++;
}

static void note_ruled(void *arg, const void *response)
{
    struct answers *answers = arg;
    const struct create_acls_response *out = response;
    answers->last = out != NULL ? out->results[0].error : -1;
    answers->n++;
}

static void note_produced(void *arg, const void *response)
{
    struct answers *answers = arg;
    const struct produce_response *out = response;
    answers->last = out != NULL ? out->topics[0].partitions[0].error : -1;
    answers->n++;
}

/* As the client's machine does. */
static void parked_ask(struct client *client, const struct wire_api *api, int16_t version,
                       const void *request, client_answer *done, struct answers *answers)
{
    struct machine *was = machine_enter(client->machine);
    client_ask(client, 0, api, version, request, 60 * NS_PER_S, done, answers);
    machine_leave(was);
}

/* Until there are `n` answers, for a minute at most. */
static void answers_wait(const struct answers *answers, unsigned n)
{
    for (unsigned i = 0; answers->n < n && i < 6000; i++) {
        world_run(world->now_ns + 10 * NS_PER_MS);
    }
    check(answers->n == n && !world->failed);
}

static void make_parked_topic(struct client *client, const char *name, int32_t partitions,
                              const char *compression)
{
    struct create_topics_request_config config = { text_of("compression.type"),
                                                   text_of(compression) };
    struct create_topics_request_topic topic = create_topics_request_topic_default;
    struct create_topics_request in = create_topics_request_default;
    struct answers made = { 0 };
    topic.name = text_of(name);
    topic.num_partitions = partitions;
    topic.replication_factor = 1;
    topic.configs = &config;
    topic.n_configs = 1;
    in.topics = &topic;
    in.n_topics = 1;
    parked_ask(client, &wire_create_topics, 7, &in, note_created, &made);
    answers_wait(&made, 1);
    check(made.last == KAFKA_NONE);
}

/* Denies all writes to the topic. */
static void ask_for_rule(struct client *client, struct answers *answers)
{
    struct create_acls_request_creation rule = { .resource_type = ACL_TOPIC,
                                                 .resource_pattern_type = ACL_LITERAL,
                                                 .resource_name = text_of("t"),
                                                 .principal = text_of("User:*"),
                                                 .host = text_of("*"),
                                                 .operation = ACL_WRITE,
                                                 .permission_type = ACL_DENY };
    const struct create_acls_request in = { &rule, 1 };
    parked_ask(client, &wire_create_acls, 3, &in, note_ruled, answers);
}

static void ask_to_produce(struct client *client, struct answers *answers)
{
    struct produce_request_partition partition = produce_request_partition_default;
    struct produce_request_topic topic = produce_request_topic_default;
    struct produce_request in = produce_request_default;
    struct batch_builder b;
    batch_builder_init(&b);
    batch_builder_add(&b, sound_wall_ms(), bytes_of(NULL, 0), bytes_of("x", 1), bytes_of(NULL, 0),
                      0);
    partition.records.view = batch_builder_finish(&b);
    topic.name = text_of("t");
    topic.partitions = &partition;
    topic.n_partitions = 1;
    in.acks = -1;
    in.timeout_ms = 60000;
    in.topics = &topic;
    in.n_topics = 1;
    parked_ask(client, &wire_produce, 9, &in, note_produced, answers);
    batch_builder_release(&b);
}

/* The request waits behind something that has waited for longer, and then there is room. */
static void what_waits_for_room_obeys_the_newest_rules(struct node *node, struct client *producer,
                                                       struct client *admin)
{
    struct answers produced = { 0 }, others = { 0 };
    struct list first;
    ask_to_produce(producer, &produced);
    answers_wait(&produced, 1);
    check(produced.last == KAFKA_NONE);

    struct api *api = &node->broker->api;
    list_init(&first);
    list_push_back(&api->no_room, &first);
    ask_to_produce(producer, &produced);
    ask_for_rule(admin, &others);
    answers_wait(&others, 1);
    check(others.last == KAFKA_NONE && produced.n == 1);
    check(list_first(&api->no_room) == &first && first.next != &api->no_room);
    struct machine *was = machine_enter(&node->machine);
    list_remove(&first);
    produce_resume_waiting(api);
    machine_leave(was);
    answers_wait(&produced, 2);
    check(produced.last == KAFKA_TOPIC_AUTHORIZATION_FAILED);
}

/* A large one does, for a moment. */
static void a_small_batch_passes_one_that_yields(struct node *node, struct client *producer)
{
    struct answers produced = { 0 };
    struct api *api = &node->broker->api;
    struct list large;
    list_init(&large);
    list_push_back(&api->yields, &large);
    ask_to_produce(producer, &produced);
    answers_wait(&produced, 1);
    check(produced.last == KAFKA_NONE);
    check(list_first(&api->yields) == &large);
    list_remove(&large);
}

static void note_deleted(void *arg, const void *response)
{
    struct answers *answers = arg;
    const struct delete_topics_response *out = response;
    answers->last = out != NULL ? out->topics[0].error : -1;
    answers->n++;
}

/* The first part is transactional and needs the coordinator; the second one waits for room. */
static void unverified_part_of_a_deleted_topic_is_refused(struct node *node,
                                                          struct client *producer,
                                                          struct client *admin)
{
    struct text names[] = { text_of("doomed"), text_of("t") };
    struct batch_builder batches[countof(names)];
    struct produce_request_partition partitions[countof(names)];
    struct produce_request_topic topics[countof(names)];
    struct answers produced = { 0 }, deleted = { 0 };
    for (size_t i = 0; i < countof(names); i++) {
        batch_builder_init(&batches[i]);
        if (i == 0) {
            batches[i].attributes = BATCH_TRANSACTIONAL;
            batches[i].producer_id = batches[i].base_sequence = batches[i].producer_epoch = 0;
        }
        batch_builder_add(&batches[i], sound_wall_ms(), bytes_of(NULL, 0), bytes_of("x", 1),
                          bytes_of(NULL, 0), 0);
        partitions[i] =
            (struct produce_request_partition){ .records.view = batch_builder_finish(&batches[i]) };
        topics[i] = (struct produce_request_topic){ .name = names[i],
                                                    .partitions = &partitions[i],
                                                    .n_partitions = 1 };
    }
    const struct produce_request in = { .transactional_id = text_of("txn"),
                                        .acks = -1,
                                        .timeout_ms = 60000,
                                        .topics = topics,
                                        .n_topics = countof(topics) };
    const struct delete_topics_request deletion = { .topic_names = names,
                                                    .n_topic_names = 1,
                                                    .timeout_ms = 60000 };
    struct log *log = replicas_topic(&node->broker->replicas, names[1])->partitions[0]->log;
    int64_t end = log_end(log);
    log_freeze(log, true);
    parked_ask(producer, &wire_produce, 9, &in, note_produced, &produced);
    world_run(world->now_ns + NS_PER_S);
    parked_ask(admin, &wire_delete_topics, 5, &deletion, note_deleted, &deleted);
    answers_wait(&deleted, 1);
    check(deleted.last == KAFKA_NONE && produced.n == 0);
    struct machine *was = machine_enter(&node->machine);
    log_freeze(log, false);
    machine_leave(was);
    answers_wait(&produced, 1);
    check(produced.last == KAFKA_UNKNOWN_TOPIC_OR_PARTITION && log_end(log) == end + 1);
    batch_builder_release(&batches[0]);
    batch_builder_release(&batches[1]);
}

/* ---- compressed batches -----------------------------------------------------------------------*/

enum { PARTS = 20, SHARE = 256 * 1024, RECORDS_SHARE = 20000 };

/* What is done on the loop, whose scratch is known. */
static struct {
    const struct codec_scratch *scratch;
    size_t inflated; /* bytes that came out of compressed batches */
    int64_t records; /* that were validated */
} on_loop;

int __real_codec_decompress(enum codec codec, struct bytes in, size_t max,
                            struct codec_scratch *scratch, struct bytes *ret_out);
int __wrap_codec_decompress(enum codec codec, struct bytes in, size_t max,
                            struct codec_scratch *scratch, struct bytes *ret_out);

int __wrap_codec_decompress(enum codec codec, struct bytes in, size_t max,
                            struct codec_scratch *scratch, struct bytes *ret_out)
{
    int error = __real_codec_decompress(codec, in, max, scratch, ret_out);
    on_loop.inflated += codec != CODEC_NONE && scratch == on_loop.scratch ? scratch->out.len : 0;
    return error;
}

enum kafka_error __real_batch_validate(const struct batch *b, const struct batch_rules *rules,
                                       struct codec_scratch *scratch, struct batch_verdict *ret);
enum kafka_error __wrap_batch_validate(const struct batch *b, const struct batch_rules *rules,
                                       struct codec_scratch *scratch, struct batch_verdict *ret);

enum kafka_error __wrap_batch_validate(const struct batch *b, const struct batch_rules *rules,
                                       struct codec_scratch *scratch, struct batch_verdict *ret)
{
    on_loop.records += scratch == on_loop.scratch ? b->count : 0;
    return __real_batch_validate(b, rules, scratch, ret);
}

struct squeezed {
    const char *what, *topic;
    enum codec codec;
    int32_t n_records; /* in every batch */
    size_t size;       /* of a record's value, bytes */
    int64_t age_ms;    /* those of tomorrow are refused, each by itself */
    bool damaged;      /* at the end of the compressed bytes */
    enum kafka_error error;
};

static void squeeze(const struct squeezed *squeezed, struct batch_builder *b)
{
    static const char VALUE[1024];
    batch_builder_init(b);
    b->codec = squeezed->codec;
    for (int32_t i = 0; i < squeezed->n_records; i++) {
        batch_builder_add(b, sound_wall_ms() - squeezed->age_ms, bytes_of(NULL, 0),
                          bytes_of(VALUE, squeezed->size), bytes_of(NULL, 0), 0);
    }
    batch_builder_finish(b);
    if (squeezed->damaged) {
        b->out.data[b->out.len - 1] ^= 1;
        batch_stamp_max(b->out.data, b->max_timestamp); /* its CRC is right */
    }
}

static void the_loop_opens_a_share_of_the_batches(struct node *node, struct client *producer)
{
    static const struct squeezed CASES[] = {
        { "small ones", "wide", CODEC_GZIP, 100, 1024, 0, false, KAFKA_NONE },
        { "large ones", "wide", CODEC_GZIP, 3000, 1024, 0, false, KAFKA_NONE },
        { "damaged ones", "wide", CODEC_GZIP, 200, 1024, 0, true, KAFKA_INVALID_RECORD },
        { "records of tomorrow", "wide", CODEC_GZIP, 200, 1024, -86400000, false,
          KAFKA_INVALID_TIMESTAMP },
        { "conversions", "plain", CODEC_GZIP, 500, 1024, 0, false, KAFKA_NONE },
        { "conversions to more than max.message.bytes", "plain", CODEC_GZIP, 1500, 1024, 0, false,
          KAFKA_MESSAGE_TOO_LARGE },
        { "many records", "wide", CODEC_NONE, 3000, 1, 0, false, KAFKA_NONE },
        { "a great many records", "wide", CODEC_NONE, 30000, 1, 0, false, KAFKA_NONE },
    };
    struct produce_request_partition partitions[PARTS];
    struct produce_request_topic topic = { .name = text_of("wide"),
                                           .partitions = partitions,
                                           .n_partitions = PARTS };
    struct produce_request in = {
        .acks = -1, .timeout_ms = 60000, .topics = &topic, .n_topics = 1
    };
    on_loop.scratch = &node->broker->api.scratch;
    for (size_t i = 0; i < countof(CASES); i++) {
        struct answers produced = { 0 };
        struct batch_builder b;
        squeeze(&CASES[i], &b);
        topic.name = text_of(CASES[i].topic);
        for (int32_t p = 0; p < PARTS; p++) {
            partitions[p] = (struct produce_request_partition){ .partition_index = p,
                                                                .records.view = buf_bytes(&b.out) };
        }
        on_loop.inflated = 0;
        on_loop.records = 0;
        parked_ask(producer, &wire_produce, 9, &in, note_produced, &produced);
        answers_wait(&produced, 1);
        printf("%s: %s, of these on the loop %zu bytes, %lld records\n", CASES[i].what,
               kafka_error_name((enum kafka_error)produced.last), on_loop.inflated,
               (long long)on_loop.records);
        fflush(stdout);
        check(produced.last == CASES[i].error);
        check(on_loop.inflated <= SHARE + 1 && on_loop.records <= RECORDS_SHARE);
        check(i > 0 || (on_loop.inflated > 0 && on_loop.records > 0));
        batch_builder_release(&b);
    }
}

int main(void)
{
    struct world *life = mem_zalloc(sizeof *life);
    struct network *wires = mem_zalloc(sizeof *wires);
    struct node node;
    struct client producer, admin;
    world_open(life, 1);
    network_open(wires, 100000);
    node_init(&node, 'n', 1, NULL, MIB(64));
    node_set(&node, "authorizer.class.name="
                    "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    node_set(&node, "allow.everyone.if.no.acl.found=true");
    struct machine *clients = client_machine("c1");
    client_init(&producer, clients, 1);
    client_init(&admin, clients, 1);
    node_start(&node);
    for (unsigned i = 0; !node_serves(&node) && i < 600; i++) {
        world_run(world->now_ns + 100 * NS_PER_MS);
    }
    check(node_serves(&node));
    make_parked_topic(&admin, "t", 1, "producer");
    make_parked_topic(&admin, "doomed", 1, "producer");
    make_parked_topic(&admin, "wide", PARTS, "producer");
    make_parked_topic(&admin, "plain", PARTS, "uncompressed");
    the_loop_opens_a_share_of_the_batches(&node, &producer);
    a_small_batch_passes_one_that_yields(&node, &producer);
    unverified_part_of_a_deleted_topic_is_refused(&node, &producer, &admin);
    what_waits_for_room_obeys_the_newest_rules(&node, &producer, &admin);
    printf("passed\n");
    return 0;
}
