/* Scripted lives of the schema registry. */
#include "scripted.h"

#include <chronik/coord/registry_client.h>

static const char SCHEMA[] = "{\"schema\":\"\\\"int\\\"\"}";

struct rest_call {
    struct registry_query query;
    struct registry_rest_request request;
    int status; /* 0: in progress; -1: timed out */
};

static void rest_call_answered(struct registry_query *query, const void *response)
{
    const struct registry_rest_response *in = response;
    container_of(query, struct rest_call, query)->status = in != NULL ? in->status : -1;
}

/* The node forwards the request, as if its HTTP listener had received it. */
static struct rest_call *step_call(struct node *node, const char *method, const char *target,
                                   const char *body)
{
    struct rest_call *call = mem_alloc(sizeof *call);
    *call = (struct rest_call){
        .query = { .rest = &call->request, .done = rest_call_answered },
        .request = { .method = text_of(method),
                     .target = bytes_of(target, strlen(target)),
                     .body = bytes_of(body, strlen(body)),
                     .cursor = bytes_of("", 0),
                     .user = text_of("ANONYMOUS"),
                     .address = text_of("127.0.0.1") },
    };
    struct machine *was = machine_enter(&node->machine);
    registry_query_start(&node->broker->coord, &call->query);
    machine_leave(was);
    return call;
}

static void step_rest(struct node *node, const char *method, const char *target, const char *body)
{
    const struct rest_call *call = step_call(node, method, target, body);
    AWAIT(call->status != 0);
    EXPECT(call->status == 200);
}

/* The leader dies after it has replicated a deletion, and before it has answered. Its successor
 * must not report the subject as missing. */
static void leader_dies_during_a_subject_deletion(struct life *life)
{
    step_rest(&life->nodes[0], "POST", "/subjects/a/versions", SCHEMA);
    struct node *leader = node_in_role(life, "_schemas", PARTITION_LEADER);
    int64_t end = log_end(replica_on(leader, "_schemas")->log);

    const struct rest_call *call =
        step_call(node_in_role(life, "_schemas", PARTITION_FOLLOWER), "DELETE", "/subjects/a", "");
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        AWAIT(log_end(replica_on(&life->nodes[i], "_schemas")->log) > end);
    }
    EXPECT(replica_on(leader, "_schemas")->high_watermark == end);
    node_kill(leader);
    AWAIT(call->status != 0);
    EXPECT(call->status == 200);
    node_start(leader);
}

struct late_call {
    struct coord_call call;
    int32_t error; /* INT32_MAX: in progress */
};

static void late_call_answered(struct coord_call *call, const void *response)
{
    const struct registry_rest_response *in = response;
    container_of(call, struct late_call, call)->error =
        in != NULL ? in->error : KAFKA_REQUEST_TIMED_OUT;
}

/* The network has held an attempt of a deletion, which its sender has since repeated. The attempt
 * arrives in a later leader epoch, after the subject was registered again. */
static void late_deletion_of_a_subject(struct life *life)
{
    step_rest(&life->nodes[0], "POST", "/subjects/a/versions", SCHEMA);
    struct node *former = node_in_role(life, "_schemas", PARTITION_LEADER);
    struct node *sender = node_in_role(life, "_schemas", PARTITION_FOLLOWER);
    const struct rest_call *deletion = step_call(sender, "DELETE", "/subjects/a", "");
    AWAIT(deletion->status == 200);
    step_stop(former);
    step_rest(sender, "POST", "/subjects/a/versions", SCHEMA);

    struct late_call *late = mem_alloc(sizeof *late);
    *late = (struct late_call){ .call.done = late_call_answered, .error = INT32_MAX };
    int32_t leader = node_in_role(life, "_schemas", PARTITION_LEADER)->id;
    struct machine *was = machine_enter(&sender->machine);
    coord_call(&sender->broker->coord.calls, &late->call, leader, &coord_registry_rest,
               &deletion->request);
    machine_leave(was);
    AWAIT(late->error != INT32_MAX);
    step_rest(sender, "GET", "/subjects/a/versions", "");
    EXPECT(late->error == KAFKA_NOT_COORDINATOR);
    node_start(former);
}

static void record_answered(void *arg, const void *response)
{
    const struct produce_response *in = response;
    *(int32_t *)arg = in != NULL ? in->topics[0].partitions[0].error : KAFKA_REQUEST_TIMED_OUT;
}

/* Sends a record with the schema id 1 to the topic v, and returns the error. */
static int32_t step_send_record(struct life *life)
{
    static const uint8_t VALUE[] = { 0, 0, 0, 0, 1, 0 };
    struct produce_request_partition partition = produce_request_partition_default;
    struct produce_request_topic topic = { .name = text_of("v"),
                                           .partitions = &partition,
                                           .n_partitions = 1 };
    const struct produce_request request = {
        .acks = -1, .timeout_ms = 10000, .topics = &topic, .n_topics = 1
    };
    struct batch_builder b;
    batch_builder_init(&b);
    batch_builder_add(&b, loop_wall_ms(life->nodes[0].broker->loop), bytes_of(NULL, 0),
                      bytes_of(VALUE, sizeof VALUE), bytes_of(NULL, 0), 0);
    partition.records = (struct records){ .view = batch_builder_finish(&b) };
    int32_t *error = mem_alloc(sizeof *error);
    *error = INT32_MAX;
    client_ask(&life->client, 0, &wire_produce, 9, &request, 20 * NS_PER_S, record_answered, error);
    batch_builder_release(&b);
    AWAIT(*error != INT32_MAX);
    return *error;
}

/* A node caches the registry's verdict for a minute, and then refuses the id. */
static void record_of_a_deleted_schema(struct life *life)
{
    struct node *node = &life->nodes[0];
    const struct topic_maker *maker =
        topic_maker_new(&life->client, "v", 1, 1, "confluent.value.schema.validation=true");
    AWAIT(topic_maker_is_done(maker));
    step_rest(node, "POST", "/subjects/v-value/versions", SCHEMA);
    EXPECT(step_send_record(life) == KAFKA_NONE);
    step_rest(node, "DELETE", "/subjects/v-value", "");
    step_rest(node, "DELETE", "/subjects/v-value?permanent=true", "");
    step_sleep(65000);
    EXPECT(step_send_record(life) == KAFKA_INVALID_RECORD);
}

const struct scenario REGISTRY_SCENARIOS[] = {
    { "record_of_a_deleted_schema", .run = record_of_a_deleted_schema },
    { "leader_dies_during_a_subject_deletion", .n_nodes = 3,
      .run = leader_dies_during_a_subject_deletion },
    { "late_deletion_of_a_subject", .n_nodes = 3, .run = late_deletion_of_a_subject },
    { 0 },
};
