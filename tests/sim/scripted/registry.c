/* Scripted lives of the schema registry. */
#include "scripted.h"

#include <chronik/coord/registry_client.h>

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

/* The leader dies after it has replicated a deletion, and before it has answered. Its successor
 * must not report the subject as missing. */
static void leader_dies_during_a_subject_deletion(struct life *life)
{
    const struct rest_call *call =
        step_call(&life->nodes[0], "POST", "/subjects/a/versions", "{\"schema\":\"\\\"int\\\"\"}");
    AWAIT(call->status != 0);
    EXPECT(call->status == 200);
    struct node *leader = node_in_role(life, "_schemas", PARTITION_LEADER);
    int64_t end = log_end(replica_on(leader, "_schemas")->log);

    call =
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

const struct scenario REGISTRY_SCENARIOS[] = {
    { "leader_dies_during_a_subject_deletion", .n_nodes = 3,
      .run = leader_dies_during_a_subject_deletion },
    { NULL },
};
