/* Long requests in a simulated broker whose turns have room for one item each: what else happens
 * meanwhile, to other clients and to what the request names. */
#include "../../sim/workload/client.h"
#include "../../sim/world/network.h"
#include "../../sim/world/node.h"

#include <chronik/meta/acl.h>
#include <chronik/server/server.h>
#include <chronik/wire/records.h>
#include <stdio.h>

enum { ITEMS = 5000 };

/* An answer with up to ITEMS errors, in the order of the request. */
struct told {
    bool done;
    size_t n;
    int64_t offset; /* of the last batch that was produced */
    int16_t errors[ITEMS];
};

static void told_add(struct told *told, int16_t error)
{
    check(told->n < ITEMS);
    told->errors[told->n++] = error;
}

static void ask(struct client *client, const struct wire_api *api, int16_t version,
                const void *request, client_answer *done, struct told *told)
{
    struct machine *was = machine_enter(client->machine);
    client_ask(client, 0, api, version, request, 60 * NS_PER_S, done, told);
    machine_leave(was);
}

static void wait_for(const struct told *told)
{
    for (unsigned i = 0; !told->done && i < 60000; i++) {
        world_run(world->now_ns + NS_PER_MS);
    }
    check(told->done && !world->failed);
}

/* ---- requests ---------------------------------------------------------------------------------*/

static void note_created(void *arg, const void *response)
{
    struct told *told = arg;
    const struct create_topics_response *out = response;
    check(out != NULL);
    told->done = out != NULL;
    told_add(told, out->topics[0].error);
}

static void create(struct client *client, const char *name)
{
    struct create_topics_request_topic topic = create_topics_request_topic_default;
    struct create_topics_request in = create_topics_request_default;
    struct told told = { 0 };
    topic.name = text_of(name);
    topic.num_partitions = topic.replication_factor = 1;
    in.topics = &topic;
    in.n_topics = 1;
    ask(client, &wire_create_topics, 7, &in, note_created, &told);
    wait_for(&told);
    check(told.errors[0] == KAFKA_NONE);
}

static void note_deleted(void *arg, const void *response)
{
    struct told *told = arg;
    const struct delete_topics_response *out = response;
    check(out != NULL);
    told->done = out != NULL;
    told_add(told, out->topics[0].error);
}

static void delete (struct client *client, const char *name)
{
    struct text names[] = { text_of(name) };
    const struct delete_topics_request in = { .topic_names = names,
                                              .n_topic_names = 1,
                                              .timeout_ms = 60000 };
    struct told told = { 0 };
    ask(client, &wire_delete_topics, 4, &in, note_deleted, &told);
    wait_for(&told);
    check(told.errors[0] == KAFKA_NONE);
}

static void note_ruled(void *arg, const void *response)
{
    struct told *told = arg;
    const struct create_acls_response *out = response;
    check(out != NULL);
    told->done = out != NULL;
    told_add(told, out->results[0].error);
}

/* No client may read the topic from here on. */
static void deny(struct client *client, const char *topic)
{
    struct create_acls_request_creation rule = { .resource_type = ACL_TOPIC,
                                                 .resource_pattern_type = ACL_LITERAL,
                                                 .resource_name = text_of(topic),
                                                 .principal = text_of("User:*"),
                                                 .host = text_of("*"),
                                                 .operation = ACL_READ,
                                                 .permission_type = ACL_DENY };
    const struct create_acls_request in = { &rule, 1 };
    struct told told = { 0 };
    ask(client, &wire_create_acls, 3, &in, note_ruled, &told);
    wait_for(&told);
    check(told.errors[0] == KAFKA_NONE);
}

static void note_described(void *arg, const void *response)
{
    struct told *told = arg;
    const struct describe_producers_response *out = response;
    told->done = true;
    for (int32_t i = 0; out != NULL && i < out->topics[0].n_partitions; i++) {
        told_add(told, out->topics[0].partitions[i].error);
    }
}

/* Asks for partition 0 of the topic again and again, which takes as many turns; returns when the
 * node has begun. */
static void ask_for_long(const struct node *node, struct client *client, const char *name,
                         struct told *told)
{
    const struct server_counters *counters = server_counters(node->broker->server);
    uint64_t before = counters->requests_total;
    int32_t partitions[ITEMS] = { 0 };
    struct describe_producers_request_topic topic = { .name = text_of(name),
                                                      .partition_indexes = partitions,
                                                      .n_partition_indexes = ITEMS };
    const struct describe_producers_request in = { .topics = &topic, .n_topics = 1 };
    ask(client, &wire_describe_producers, 0, &in, note_described, told);
    for (unsigned i = 0; counters->requests_total == before && i < 100000; i++) {
        world_run(world->now_ns + 10000);
    }
}

/* The first items have no error, and the last ones that one. */
static void check_errors(const struct told *told, enum kafka_error last)
{
    size_t i = 0;
    check(told->n == ITEMS);
    while (i < ITEMS && told->errors[i] == KAFKA_NONE) {
        i++;
    }
    printf("%zu of %d before that\n", i, ITEMS);
    fflush(stdout);
    check(i > 0 && i < ITEMS);
    for (; i < ITEMS; i++) {
        check(told->errors[i] == last);
    }
}

/* ---- answers in parts -------------------------------------------------------------------------*/

static void note_whole(void *arg, const void *response)
{
    struct buf *whole = arg;
    struct chain chain = { 0 };
    check(response != NULL);
    wire_encode(wire_offset_fetch.response, 8, true, response, &chain);
    buf_release(whole);
    chain_copy(&chain, buf_reserve(whole, chain.len));
    whole->len = chain.len;
    chain_release(&chain);
}

static void note_found(void *arg, const void *response)
{
    struct told *told = arg;
    const struct find_coordinator_response *out = response;
    told->done = out != NULL && out->n_coordinators == 1 && out->coordinators[0].error == 0;
}

/* Until there is a coordinator. */
static void find_coordinator(struct client *client)
{
    struct text key = text_of("t0");
    const struct find_coordinator_request in = { .coordinator_keys = &key,
                                                 .n_coordinator_keys = 1 };
    struct told told = { 0 };
    for (unsigned i = 0; !told.done && i < 100; i++) {
        ask(client, &wire_find_coordinator, 4, &in, note_found, &told);
        world_run(world->now_ns + 100 * NS_PER_MS);
    }
    check(told.done);
}

/* Lists in lists, the innermost ones longer and shorter than a part. */
static void ask_for_offsets(struct node *node, struct client *client, uint64_t budget,
                            struct buf *ret_answer)
{
    static int32_t partitions[] = { 0, 1, 2, 3, 4, 5, 6 };
    struct offset_fetch_request_group_topic topics[4];
    struct offset_fetch_request_group groups[3];
    struct offset_fetch_request in = offset_fetch_request_default;
    static const char *const NAMES[] = { "t0", "none", "t2", "empty" };
    static const int32_t COUNTS[] = { 7, 1, 2, 0 };
    for (size_t i = 0; i < countof(topics); i++) {
        topics[i] = offset_fetch_request_group_topic_default;
        topics[i].name = text_of(NAMES[i]);
        topics[i].partition_indexes = partitions;
        topics[i].n_partition_indexes = COUNTS[i];
    }
    for (size_t i = 0; i < countof(groups); i++) {
        groups[i] = offset_fetch_request_group_default;
        groups[i].group_id = text_of(NAMES[i]);
        groups[i].topics = topics;
        groups[i].n_topics = i == 1 ? 1 : countof(topics);
    }
    in.groups = groups;
    in.n_groups = countof(groups);
    node->machine.manners.budget = budget;
    struct machine *was = machine_enter(client->machine);
    client_ask(client, 0, &wire_offset_fetch, 8, &in, 60 * NS_PER_S, note_whole, ret_answer);
    machine_leave(was);
    for (unsigned i = 0; ret_answer->len == 0 && i < 1000; i++) {
        world_run(world->now_ns + NS_PER_MS);
    }
}

static void parts_are_answered_as_the_whole(struct node *node, struct client *client)
{
    struct buf whole = { 0 };
    find_coordinator(client);
    ask_for_offsets(node, client, 3000, &whole);
    check(whole.len > 300); /* 21 partitions */
    for (uint64_t budget = 1; budget < 12; budget++) {
        struct buf parts = { 0 };
        ask_for_offsets(node, client, budget, &parts);
        check(parts.len == whole.len && memcmp(parts.data, whole.data, whole.len) == 0);
        buf_release(&parts);
    }
    buf_release(&whole);
    node->machine.manners.budget = 1;
}

/* ---- tests ------------------------------------------------------------------------------------*/

static void others_are_answered_meanwhile(const struct node *node, struct client *client,
                                          struct client *other)
{
    struct told told = { 0 };
    ask_for_long(node, client, "t0", &told);
    create(other, "between");
    check(!told.done);
    wait_for(&told);
    check(told.n == ITEMS && told.errors[0] == KAFKA_NONE && told.errors[ITEMS - 1] == KAFKA_NONE);
}

static void a_topic_that_goes_is_unknown_from_there_on(const struct node *node,
                                                       struct client *client, struct client *other)
{
    struct told told = { 0 };
    ask_for_long(node, client, "t1", &told);
    delete (other, "t1");
    check(!told.done);
    wait_for(&told);
    check_errors(&told, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
}

static void a_right_that_goes_is_missed_from_there_on(const struct node *node,
                                                      struct client *client, struct client *other)
{
    struct told told = { 0 };
    ask_for_long(node, client, "t2", &told);
    deny(other, "t2");
    check(!told.done);
    wait_for(&told);
    check_errors(&told, KAFKA_TOPIC_AUTHORIZATION_FAILED);
}

static void the_rest_is_left_out_when_the_client_goes(const struct node *node,
                                                      struct client *client)
{
    struct told told = { 0 };
    const struct server_counters *counters = server_counters(node->broker->server);
    ask_for_long(node, client, "t0", &told);
    check(!told.done && counters->memory_bytes > ITEMS);
    client_drop(client, 0);
    world_run(world->now_ns + 5 * NS_PER_MS);
    check(counters->memory_bytes < ITEMS);
}

static void note_produced(void *arg, const void *response)
{
    struct told *told = arg;
    const struct produce_response *out = response;
    for (int32_t i = 0; out != NULL && i < out->topics[0].n_partitions; i++) {
        const struct produce_response_partition *p = &out->topics[0].partitions[i];
        check(told->n == 0 || p->base_offset == told->offset + 1);
        told->offset = p->base_offset;
        told_add(told, p->error);
    }
}

/* One request with `n` batches of one record, all for partition 0 of t0. A compressed batch is too
 * large for the loop, and is validated in a job. */
static void produce(struct client *client, int32_t n, int16_t acks, bool first_is_compressed,
                    struct told *told)
{
    enum { LARGE = 300000 };
    struct batch_builder plain, compressed;
    static struct produce_request_partition parts[ITEMS];
    struct produce_request_topic topic = { .name = text_of("t0"),
                                           .partitions = parts,
                                           .n_partitions = n };
    const struct produce_request in = { .transactional_id = TEXT_NULL,
                                        .acks = acks,
                                        .timeout_ms = 1000,
                                        .topics = &topic,
                                        .n_topics = 1 };
    int64_t now_ms = loop_wall_ms(client->machine->loop);
    void *zeros = mem_zalloc(LARGE);
    check(n <= ITEMS);
    batch_builder_init(&plain);
    batch_builder_init(&compressed);
    compressed.codec = CODEC_LZ4;
    batch_builder_add(&plain, now_ms, bytes_of("k", 1), bytes_of("v", 1), bytes_of(NULL, 0), 0);
    batch_builder_add(&compressed, now_ms, bytes_of("k", 1), bytes_of(zeros, LARGE),
                      bytes_of(NULL, 0), 0);
    struct bytes batch = batch_builder_finish(&plain);
    for (int32_t i = 0; i < n; i++) {
        parts[i].records.view =
            i == 0 && first_is_compressed ? batch_builder_finish(&compressed) : batch;
    }
    ask(client, &wire_produce, 9, &in, note_produced, told);
    batch_builder_release(&plain);
    batch_builder_release(&compressed);
    free(zeros);
}

static int64_t t0_end(const struct node *node)
{
    return log_end(topic_partition(replicas_topic(&node->broker->replicas, text_of("t0")), 0)->log);
}

/* note_produced() checks that the offsets follow each other. */
static void parts_of_a_produce_keep_their_order(struct client *client)
{
    struct told told = { 0 };
    produce(client, 20, -1, true, &told);
    produce(client, 20, -1, true, &told);
    produce(client, 1, -1, false, &told);
    world_run(world->now_ns + NS_PER_S);
    check(told.n == 41);
    for (size_t i = 0; i < told.n; i++) {
        check(told.errors[i] == KAFKA_NONE);
    }
}

static void a_produce_is_appended_whole_when_the_client_goes(const struct node *node,
                                                             struct client *client)
{
    struct told told = { 0 };
    int64_t before = t0_end(node);
    produce(client, 50, 1, false, &told);
    while (t0_end(node) == before && world_step(world->now_ns + NS_PER_S)) {
    }
    check(t0_end(node) < before + 50);
    client_drop(client, 0);
    world_run(world->now_ns + NS_PER_S);
    check(t0_end(node) == before + 50);
}

static void note_fetched(void *arg, const void *response)
{
    struct told *told = arg;
    const struct fetch_response *out = response;
    told->done = true;
    for (int32_t i = 0; out != NULL && i < out->topics[0].n_partitions; i++) {
        const struct fetch_response_partition *p = &out->topics[0].partitions[i];
        check(p->partition_index == i && (p->records.view.len > 0) == (i == 0));
        told_add(told, p->error);
    }
}

/* A new session for `n` partitions of t0, of which only the first one exists. */
static void fetch(struct client *client, int32_t n, int32_t min_bytes, struct told *told)
{
    static struct fetch_request_partition partitions[ITEMS];
    struct fetch_request_topic topic = { .name = text_of("t0"),
                                         .partitions = partitions,
                                         .n_partitions = n };
    struct fetch_request in = fetch_request_default;
    for (int32_t i = 0; i < n; i++) {
        partitions[i] = fetch_request_partition_default;
        partitions[i].partition_index = i;
        partitions[i].partition_max_bytes = MIB(1);
    }
    in.topics = &topic;
    in.n_topics = 1;
    in.session_epoch = 0;
    in.min_bytes = min_bytes;
    in.max_wait_ms = 30000;
    ask(client, &wire_fetch, 12, &in, note_fetched, told);
}

static void a_wide_fetch_takes_many_turns(struct client *client, struct client *other)
{
    struct told told = { 0 };
    fetch(client, ITEMS, 1, &told);
    create(other, "beside");
    check(!told.done);
    wait_for(&told);
    check_errors(&told, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
}

/* The client disconnects while its fetch waits with records, and at each of many moments of a wide
 * fetch. Only a fetch that was answered before leaves its session. */
static void an_abandoned_fetch_leaves_nothing(const struct node *node, struct client *client)
{
    struct session_cache *sessions = &node->broker->api.sessions;
    size_t n_blocks = 0;
    unsigned n_abandoned = 0;
    for (unsigned steps = 0; steps < 1000; steps += 7) {
        struct told told = { 0 };
        uint64_t n_entries = sessions->n_entries;
        fetch(client, steps % 2 == 0 ? 1 : 100, MIB(10), &told);
        while (sessions->n_entries == n_entries && world_step(world->now_ns + NS_PER_S)) {
        }
        for (unsigned i = 0; i < steps && !told.done; i++) {
            world_step(world->now_ns + NS_PER_MS);
        }
        client_drop(client, 0);
        world_run(world->now_ns + 100 * NS_PER_MS);
        n_abandoned += sessions->n_entries == n_entries;
        map_each (it, &sessions->by_id) {
            session_close(sessions, container_of(it, struct fetch_session, node));
        }
        world_run(world->now_ns + 100 * NS_PER_MS);
        check(sessions->n_entries == 0 && server_counters(node->broker->server)->memory_bytes == 0);
        n_blocks = steps == 0 ? node->machine.memory.n : n_blocks;
    }
    check(n_abandoned > 80 && node->machine.memory.n < n_blocks + 20);
}

/* The first one may have to wait for room when its turn has come: then none may pass it. */
static void pipelined_batches_wait_one_behind_the_other(const struct node *node,
                                                        struct client *client)
{
    enum { BATCHES = 8 };
    struct told told = { 0 };
    unsigned most = 0;
    for (unsigned i = 0; i < BATCHES; i++) {
        produce(client, 1, -1, false, &told);
    }
    while (told.n < BATCHES && world_step(world->now_ns + NS_PER_S)) {
        unsigned n = 0;
        list_each (it, (struct list *)&node->broker->api.waiting) {
            n++;
        }
        most = n > most ? n : most;
    }
    check(told.n == BATCHES && most == 1);
    for (unsigned i = 0; i < BATCHES; i++) {
        check(told.errors[i] == KAFKA_NONE);
    }
}

static void note_refused(void *arg, const void *response)
{
    struct told *told = arg;
    const struct produce_response *out = response;
    check(out != NULL && out->topics[0].partitions[0].log_start_offset == -1);
    told->done = true;
    told_add(told, out->topics[0].partitions[0].error);
}

/* The batch is validated in a job, and refused if it `is_too_large`; its partition is freed
 * meanwhile. */
static void a_batch_outlives_its_partition(const struct node *node, struct client *client,
                                           const char *name, bool is_too_large)
{
    enum { TOO_LARGE = MIB(2), RECORDS = 30000 };
    struct told told = { 0 };
    struct batch_builder b;
    struct produce_request_partition part = { 0 };
    struct produce_request_topic topic = { text_of(name), .partitions = &part, .n_partitions = 1 };
    const struct produce_request in = { .acks = 1, .topics = &topic, .n_topics = 1 };
    const struct server_counters *counters = server_counters(node->broker->server);
    uint64_t before = counters->bytes_in; /* a new connection begins with ApiVersions */
    static const char value[TOO_LARGE / RECORDS];
    batch_builder_init(&b);
    for (unsigned i = 0; i < RECORDS; i++) {
        batch_builder_add(&b, loop_wall_ms(client->machine->loop), bytes_of(NULL, 0),
                          bytes_of(value, is_too_large ? sizeof value : 0), bytes_of(NULL, 0), 0);
    }
    part.records.view = batch_builder_finish(&b);
    ask(client, &wire_produce, 9, &in, note_refused, &told);
    uint64_t received = before + part.records.view.len;
    batch_builder_release(&b);
    while (counters->bytes_in < received && world_step(world->now_ns + NS_PER_S)) {
    }
    struct machine *was = machine_enter((struct machine *)&node->machine);
    struct uuid id = replicas_topic(&node->broker->replicas, topic.name)->id;
    replicas_topic_deleted(&node->broker->replicas, &id);
    machine_leave(was);
    wait_for(&told);
    check(told.errors[0] ==
          (is_too_large ? KAFKA_MESSAGE_TOO_LARGE : KAFKA_UNKNOWN_TOPIC_OR_PARTITION));
}

static void note_versions(void *arg, const void *response)
{
    const struct api_versions_response *out = response;
    check(out != NULL);
    told_add(arg, out->error);
}

/* ApiVersions is answered even before the broker is ready, but not beyond the turn's budget. */
static void pipelined_requests_take_many_turns(const struct node *node, struct client *client)
{
    enum { REQUESTS = 200, PER_TURN = 8 }; /* one for each budget of a turn, and those that wait */
    const struct server_counters *counters = server_counters(node->broker->server);
    struct told told = { 0 };
    struct machine *was = machine_enter(client->machine);
    for (unsigned i = 0; i < REQUESTS; i++) {
        client_ask(client, (unsigned)node->id - 1, &wire_api_versions, 0,
                   &api_versions_request_default, 60 * NS_PER_S, note_versions, &told);
    }
    machine_leave(was);
    while (told.n < REQUESTS) {
        uint64_t before = counters->requests_total;
        check(world_step(world->now_ns + NS_PER_S));
        check(counters->requests_total - before <= PER_TURN);
    }
}

static void start(struct node *node)
{
    node_start(node);
    for (unsigned i = 0; !node_serves(node) && i < 600; i++) {
        world_run(world->now_ns + 100 * NS_PER_MS);
    }
    check(node_serves(node));
}

static void note_ended(struct machine *machine)
{
    (void)machine;
}

/* Stops the node, and starts it again. Returns the blocks of memory that its process left. */
static size_t restart(struct node *node, bool *ret_had_work)
{
    struct machine *machine = &node->machine;
    void (*ended)(struct machine *) = machine->ended;
    machine->ended = note_ended;
    node_stop(node);
    while (node->broker->state != BROKER_STOPPED) {
        check(world_step(world->now_ns + NS_PER_S));
    }
    *ret_had_work = !list_empty(&node->broker->api.later);
    struct machine *was = machine_enter(machine);
    check(broker_finish(node->broker) == EXIT_CLEAN);
    machine_leave(was);
    size_t n_left = machine->memory.n;
    machine->ended = ended;
    node_kill(node);
    start(node);
    return n_left;
}

/* A Produce goes on after its client has gone, and a stop does not wait for it. */
static void a_stop_frees_a_produce_that_has_parts_left(struct node *node, struct client *client)
{
    struct told told = { 0 };
    bool had_work;
    restart(node, &had_work); /* later starts have the secret among their options */
    size_t n_left_when_idle = restart(node, &had_work);
    int64_t before = t0_end(node);
    produce(client, ITEMS, 1, false, &told);
    while (t0_end(node) == before && world_step(world->now_ns + NS_PER_S)) {
    }
    client_drop(client, 0);
    /* A stop waits for the requests of open connections, and a FIN may travel for milliseconds. */
    while (server_counters(node->broker->server)->connections_open > 0) {
        check(world_step(world->now_ns + NS_PER_S));
    }
    check(restart(node, &had_work) <= n_left_when_idle && had_work);
    check(t0_end(node) > before && t0_end(node) < before + ITEMS);
}

int main(void)
{
    struct world *life = mem_zalloc(sizeof *life);
    struct network *wires = mem_zalloc(sizeof *wires);
    struct node node, unready;
    struct client client, other;
    world_open(life, 1);
    network_open(wires, 100000);
    node_init(&node, 'n', 1, NULL, MIB(64));
    node_set(&node, "authorizer.class.name="
                    "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    node_set(&node, "allow.everyone.if.no.acl.found=true");
    node.machine.manners.budget = 1;
    struct machine *clients = client_machine("c1");
    client_init(&client, clients, 1);
    client_init(&other, clients, 2);
    start(&node);
    create(&other, "t0");
    create(&other, "t1");
    create(&other, "t2");
    parts_are_answered_as_the_whole(&node, &client);
    others_are_answered_meanwhile(&node, &client, &other);
    a_topic_that_goes_is_unknown_from_there_on(&node, &client, &other);
    a_right_that_goes_is_missed_from_there_on(&node, &client, &other);
    the_rest_is_left_out_when_the_client_goes(&node, &client);
    pipelined_batches_wait_one_behind_the_other(&node, &other);
    parts_of_a_produce_keep_their_order(&other);
    a_produce_is_appended_whole_when_the_client_goes(&node, &client);
    a_wide_fetch_takes_many_turns(&client, &other);
    an_abandoned_fetch_leaves_nothing(&node, &client);
    a_stop_frees_a_produce_that_has_parts_left(&node, &client);
    a_batch_outlives_its_partition(&node, &client, "t0", true);
    a_batch_outlives_its_partition(&node, &client, "between", false);
    pipelined_requests_take_many_turns(&node, &other);

    node_init(&unready, 'n', 2, "2@n2:9093,3@n3:9093,4@n4:9093", MIB(64));
    node_set(&unready, "chronik.cluster.secret=s");
    unready.machine.manners.budget = 1;
    node_start(&unready);
    world_run(world->now_ns + NS_PER_S);
    pipelined_requests_take_many_turns(&unready, &other);
    check(!unready.broker->api.ready);
    printf("passed\n");
    return 0;
}
