/* The audit trail covers every API and route; its limits, on a broker in the simulator. */
#include "../../sim/workload/client.h"
#include "../../sim/world/network.h"
#include "../../sim/world/node.h"

#include "api/audit/internal.h"
#include "coord/registry/rest.h"

#include <stdio.h>

/* The APIs that make no administrative change, besides describe_*, *_describe and list_*. */
static const char UNAUDITED[] =
    " produce fetch metadata offset_fetch find_coordinator join_group heartbeat sync_group"
    " sasl_handshake sasl_authenticate api_versions init_producer_id offset_for_leader_epoch"
    " add_partitions_to_txn add_offsets_to_txn end_txn txn_offset_commit consumer_group_heartbeat"
    " get_telemetry_subscriptions push_telemetry share_group_heartbeat share_fetch"
    " share_acknowledge streams_group_heartbeat unregister_controller ";

static void every_api_is_audited_or_known_to_change_nothing(const struct api *api)
{
    for (unsigned i = 0; i < api_table_count; i++) {
        const struct wire_api *wire = api_table[i].wire;
        char word[80];
        snprintf(word, sizeof word, " %s ", wire->name);
        bool is_exempt = strstr(UNAUDITED, word) != NULL || strstr(word, "describe") != NULL ||
                         strstr(word, " list_") != NULL;
        if (is_exempt == (api->audit.rows[wire_key_slot(wire->key)] > 0)) {
            printf("%s belongs either into audit_table or into UNAUDITED\n", wire->name);
            exit(1);
        }
    }
}

static void every_writing_route_has_an_action(void)
{
    const struct rest_route *route;
    for (size_t i = 0; (route = rest_route_at(i)) != NULL; i++) {
        if ((route->lane == LANE_WRITE) != (rest_action(route) != NULL)) {
            printf("REST_ACTIONS is wrong about %s /%s\n", route->method, route->path);
            exit(1);
        }
    }
}

static void deny(struct node *node, int user, int topic)
{
    static const struct net_address ADDRESS = { .ip = { [10] = 0xff, 0xff, 10, 0, 0, 7 } };
    char user_name[16], topic_name[16];
    snprintf(user_name, sizeof user_name, "u%d", user);
    snprintf(topic_name, sizeof topic_name, "t%d", topic);
    const struct auth_client client = { .user = text_of(user_name),
                                        .address = &ADDRESS,
                                        .listener = "WEB" };
    struct machine *was = machine_enter(&node->machine);
    check(!auth_permits_or_logs(&node->broker->api, &client, "fetch", ACL_TOPIC,
                                text_of(topic_name), ACL_READ));
    machine_leave(was);
}

static void a_flood_is_counted_exactly_and_hides_no_other_user(struct node *node)
{
    struct trail_reader reader;
    struct trail_event event;
    int64_t n_events = 0, n_refusals = 0;
    bool has_other = false;
    for (int i = 0; i < 5000; i++) {
        deny(node, 0, i % 500);
    }
    deny(node, 1, 7777);
    for (int i = 0; i < 5000; i++) {
        deny(node, 2 + i, 0);
    }
    world_run(world->now_ns + 30 * NS_PER_S);
    trail_reader_init(&reader, image_trail(meta_image(node->broker->meta)), 0, false);
    for (; trail_read(&reader, &event) > 0; n_events++) {
        check(event.ring == TRAIL_REFUSALS);
        n_refusals += event.count;
        has_other = has_other || text_is(event.fields[TRAIL_RESOURCE], "t7777");
    }
    printf("%d refusals in %d events\n", (int)n_refusals, (int)n_events);
    check(n_refusals == 10001 && n_events < 150 && has_other);
    check(node->broker->api.audit.summaries == NULL);
}

static void an_idle_trail_expires(struct node *node)
{
    world_run(world->now_ns + 3000 * NS_PER_S);
    check(image_trail(meta_image(node->broker->meta))->rings[TRAIL_REFUSALS].len > 0);
    world_run(world->now_ns + 1300 * NS_PER_S);
    check(image_trail(meta_image(node->broker->meta))->rings[TRAIL_REFUSALS].len == 0);
}

static void a_full_queue_drops_refusals_before_changes(struct node *node)
{
    static const char DETAIL[1000];
    struct api *api = &node->broker->api;
    const struct trail_event change = { .fields[TRAIL_DETAIL] = { DETAIL, sizeof DETAIL } };
    uint64_t n = api->audit.written_total;
    struct machine *was = machine_enter(&node->machine);
    for (; !audit_is_congested(api); n++) {
        check(audit_submit(api, NULL, change));
    }
    machine_leave(was);
    deny(node, 0, 0);
    world_run(world->now_ns + 30 * NS_PER_S);
    check(api->audit.dropped_total == 1 && api->audit.written_total == n);
    check(image_trail(meta_image(api->meta))->last_id == (int64_t)n);
}

static void note_creation(void *is_created, const void *response)
{
    const struct create_topics_response *in = response;
    *(bool *)is_created = in != NULL && in->topics->error == KAFKA_NONE;
}

/* Returns when the topic exists, and the response waits for the audit trail. */
static void begin_creation(struct node *node, struct client *client, const char *name,
                           bool *is_created)
{
    struct create_topics_request_topic topic = { .name = text_of(name),
                                                 .num_partitions = 1,
                                                 .replication_factor = 1 };
    const struct create_topics_request request = { .topics = &topic,
                                                   .n_topics = 1,
                                                   .timeout_ms = 10000 };
    struct machine *was = machine_enter(client->machine);
    client_ask(client, 0, &wire_create_topics, 5, &request, 60 * NS_PER_S, note_creation,
               is_created);
    machine_leave(was);
    while (list_empty(&node->broker->api.audit.waits)) {
        check(!*is_created && client->n_failed == 0);
        world_run(world->now_ns + 1000);
    }
}

static void a_stalled_node_sends_the_responses_that_wait(struct node *node, struct client *client)
{
    bool is_created = false;
    begin_creation(node, client, "stalled", &is_created);
    machine_pause(&node->machine, (AUDIT_WAIT_S + 20) * NS_PER_S);
    world_run(world->now_ns + 90 * NS_PER_S);
    check(is_created);
}

static void note_markers(void *is_written, const void *response)
{
    const struct write_txn_markers_response *in = response;
    check(in != NULL && in->markers->topics->partitions->error == KAFKA_NONE);
    *(bool *)is_written = true;
}

/* The request has at least 20 parts, and all of them wait for the disk. */
static void parts_that_end_together_are_recorded_in_separate_turns(struct node *node,
                                                                   struct client *client)
{
    static int32_t partitions[2000];
    const struct audit_writer *audit = &node->broker->api.audit;
    struct write_txn_markers_request_topic topic = { text_of("stalled"), partitions,
                                                     countof(partitions) };
    struct write_txn_markers_request_marker marker = { .topics = &topic, .n_topics = 1 };
    const struct write_txn_markers_request request = { &marker, 1 };
    uint64_t total = 0, most_in_a_turn = 0;
    bool is_written = false;
    node->machine.drive.mounts[0].hangs_until_ns = world->now_ns + NS_PER_S / 2;
    struct machine *was = machine_enter(client->machine);
    client_ask(client, 0, &wire_write_txn_markers, 1, &request, 10 * NS_PER_S, note_markers,
               &is_written);
    machine_leave(was);
    while (!is_written) {
        uint64_t before = audit->committed_len + audit->queue.len;
        world_run(world->now_ns + 1000);
        uint64_t added = audit->committed_len + audit->queue.len - before;
        most_in_a_turn = max_u64(most_in_a_turn, added);
        total += added;
    }
    check(audit->queue.len == 0 && total > countof(partitions) * strlen("partition=0"));
    check(most_in_a_turn <= total / 5);
}

static void note_timeout(struct audit_wait *wait, bool is_committed)
{
    (void)wait;
    check(!is_committed);
}

static void a_wait_for_an_unwritten_event_times_out(struct node *node)
{
    struct api *api = &node->broker->api;
    struct audit_wait wait;
    struct machine *was = machine_enter(&node->machine);
    check(audit_submit(api, NULL, (struct trail_event){ .ring = TRAIL_ADMIN }));
    timer_set_in(&api->audit.flush, 2 * NS_PER_S * AUDIT_WAIT_S);
    audit_wait(api, &wait, AUDIT_WAIT_S, note_timeout);
    machine_leave(was);
    world_run(world->now_ns + AUDIT_WAIT_S * NS_PER_S - NS_PER_S / 2);
    check(wait.done != NULL);
    world_run(world->now_ns + NS_PER_S);
    check(wait.done == NULL);
    world_run(world->now_ns + 2 * NS_PER_S * AUDIT_WAIT_S);
}

static void a_node_that_stops_sends_the_responses_that_wait(struct node *node,
                                                            struct client *client)
{
    bool is_created = false;
    begin_creation(node, client, "t", &is_created);
    node_stop(node);
    world_run(world->now_ns + 60 * NS_PER_S);
    check(is_created && node->broker == NULL && node->exit_code == 0);
}

static void a_full_disk_keeps_its_reserve_for_changes(struct node *node)
{
    struct api *api = &node->broker->api;
    uint64_t n_dropped = api->audit.dropped_total, n_written = api->audit.written_total;
    node->machine.drive.taken = drive_room(&node->machine.drive) - MIB(2);
    for (int topic = 0; topic < 2; topic++) { /* the first write makes the node measure */
        deny(node, 0, topic);
        world_run(world->now_ns + 5 * NS_PER_S);
    }
    struct machine *was = machine_enter(&node->machine);
    check(audit_submit(api, NULL, (struct trail_event){ .ring = TRAIL_ADMIN }));
    machine_leave(was);
    world_run(world->now_ns + 30 * NS_PER_S);
    check(api->audit.dropped_total == n_dropped + 1 && api->audit.written_total == n_written + 2);
    node->machine.drive.taken = 0;
}

int main(void)
{
    static struct client client;
    struct node node;
    world_open(mem_zalloc(sizeof *world), 1);
    network_open(mem_zalloc(sizeof *network), 100000);
    node_init(&node, 'n', 1, NULL, MIB(256));
    node_set(&node,
             "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    node_set(&node, "super.users=User:ANONYMOUS");
    node_set(&node, "chronik.audit.retention.ms=3600000");
    node_start(&node);
    world_run(world->now_ns + 60 * NS_PER_S);
    check(node_serves(&node));
    every_api_is_audited_or_known_to_change_nothing(&node.broker->api);
    every_writing_route_has_an_action();
    a_flood_is_counted_exactly_and_hides_no_other_user(&node);
    an_idle_trail_expires(&node);
    a_full_queue_drops_refusals_before_changes(&node);
    a_full_disk_keeps_its_reserve_for_changes(&node);
    a_wait_for_an_unwritten_event_times_out(&node);
    client_init(&client, client_machine("c1"), 1);
    a_stalled_node_sends_the_responses_that_wait(&node, &client);
    parts_that_end_together_are_recorded_in_separate_turns(&node, &client);
    a_node_that_stops_sends_the_responses_that_wait(&node, &client);
    check(!world->failed);
    printf("passed\n");
    return 0;
}
