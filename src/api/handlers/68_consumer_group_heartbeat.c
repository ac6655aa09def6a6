/* ConsumerGroupHeartbeat (key 68): a member joins, stays in or leaves a consumer group (KIP-848),
 * and learns its partitions. The coordinator may park the request until it has news
 * (chronik/coord/heartbeat.h).
 *
 * Version notes: from 1 on the client makes its member id (KIP-1082), and may subscribe by a
 * pattern. */
#include "handlers.h"

#include <chronik/coord/consumer.h>

enum { MANY_TOPICS = 500 }; /* above this the coordinator gets a turn of its own */

struct consumer_call {
    struct consumer_heartbeat heartbeat; /* first: `state` of the request points to its base */
    enum kafka_error error;
    int32_t n_authorized; /* topics */
};

static void consumer_group_heartbeat_reply(struct request *request, enum kafka_error error)
{
    const struct consumer_call *call = request->state;
    struct consumer_group_heartbeat_response *out = request->reply;
    if (error != KAFKA_NONE) {
        *out = consumer_group_heartbeat_response_default;
        out->error = (int16_t)error;
        out->error_message = call->heartbeat.base.message;
    }
    request_reply(request);
}

static void consumer_group_heartbeat_done(struct group_heartbeat *base, enum kafka_error error)
{
    struct text group_id = container_of(base, struct consumer_heartbeat, base)->request->group_id;
    consumer_group_heartbeat_reply(base->arg, api_heartbeat_result(base, group_id, error));
}

static void consumer_group_heartbeat_submit(struct request *request)
{
    const struct consumer_group_heartbeat_request *in = request->body;
    struct consumer_call *call = request->state;
    struct groups *groups = NULL;
    if (call->error == KAFKA_NONE && call->n_authorized < in->n_subscribed_topic_names) {
        call->error = KAFKA_NOT_COORDINATOR; /* the client has gone */
    }
    if (call->error == KAFKA_NONE) {
        groups = coord_state(request->api->coord, COORD_GROUPS, in->group_id, &call->error);
    }
    if (groups == NULL) {
        consumer_group_heartbeat_reply(request, call->error);
        return;
    }
    api_heartbeat_init(request, &call->heartbeat.base, consumer_group_heartbeat_done);
    consumer_heartbeat(groups, &call->heartbeat);
}

static bool consumer_group_heartbeat_authorize_next(struct request *request)
{
    const struct consumer_group_heartbeat_request *in = request->body;
    struct consumer_call *call = request->state;
    if (call->error != KAFKA_NONE || call->n_authorized == in->n_subscribed_topic_names) {
        return false;
    }
    call->error = authorize(request, ACL_TOPIC, in->subscribed_topic_names[call->n_authorized++],
                            ACL_DESCRIBE);
    if (call->n_authorized == in->n_subscribed_topic_names && call->n_authorized > MANY_TOPICS) {
        loop_spend(request->api->loop, loop_budget(request->api->loop));
    }
    return true;
}

static void consumer_group_heartbeat_authorize(struct request *request)
{
    api_while(request, consumer_group_heartbeat_authorize_next, consumer_group_heartbeat_submit);
}

static void consumer_group_heartbeat_sort(struct request *request)
{
    struct consumer_group_heartbeat_request *in = request->body;
    in->n_subscribed_topic_names =
        (int32_t)topic_names_sort(in->subscribed_topic_names, (size_t)in->n_subscribed_topic_names);
}

void handle_consumer_group_heartbeat(struct request *request)
{
    const struct consumer_group_heartbeat_request *in = request->body;
    struct consumer_call *call = request->state = request_alloc(request, 1, sizeof *call);
    call->heartbeat.request = in;
    call->heartbeat.reply = request->reply;
    call->heartbeat.base.version = request->header.api_version;
    call->error = api_check_group_type(request, GROUP_CONSUMER, &call->heartbeat.base.message);
    if (call->error == KAFKA_NONE) {
        call->error = authorize(request, ACL_GROUP, in->group_id, ACL_READ);
    }
    if (call->error == KAFKA_NONE) {
        call->error = consumer_heartbeat_check(&call->heartbeat);
    }
    if (call->error == KAFKA_NONE && in->n_subscribed_topic_names > 0) {
        api_offload(request, (uint64_t)in->n_subscribed_topic_names, consumer_group_heartbeat_sort,
                    consumer_group_heartbeat_authorize);
    } else {
        consumer_group_heartbeat_submit(request);
    }
}
