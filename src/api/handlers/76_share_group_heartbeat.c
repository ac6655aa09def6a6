/* ShareGroupHeartbeat (key 76): a member joins, stays in or leaves a share group (KIP-932), and
 * learns its partitions. The coordinator may park the request until it has news
 * (chronik/coord/heartbeat.h).
 *
 * Version notes: 0 was a preview, and is gone. */
#include "handlers.h"

#include <chronik/coord/consumer.h>

static void share_group_heartbeat_reply(struct group_heartbeat *base, enum kafka_error error)
{
    struct share_group_heartbeat_response *out = ((struct request *)base->arg)->reply;
    if (error != KAFKA_NONE) {
        *out = share_group_heartbeat_response_default;
        out->error = (int16_t)error;
        out->error_message = base->message;
    }
    request_reply(base->arg);
}

static void share_group_heartbeat_done(struct group_heartbeat *base, enum kafka_error error)
{
    struct text group_id = container_of(base, struct share_heartbeat, base)->request->group_id;
    share_group_heartbeat_reply(base, api_heartbeat_result(base, group_id, error));
}

static void share_group_heartbeat_start(struct request *request)
{
    const struct share_group_heartbeat_request *in = request->body;
    struct share_heartbeat *heartbeat = request_alloc(request, 1, sizeof *heartbeat);
    struct groups *groups = NULL;

    api_heartbeat_init(request, &heartbeat->base, share_group_heartbeat_done);
    heartbeat->request = in;
    heartbeat->reply = request->reply;
    enum kafka_error error = api_check_group_type(request, GROUP_SHARE, &heartbeat->base.message);
    if (error == KAFKA_NONE) {
        error = authorize(request, ACL_GROUP, in->group_id, ACL_READ);
    }
    if (error == KAFKA_NONE) {
        error = share_heartbeat_check(heartbeat);
    }
    for (int32_t i = 0; error == KAFKA_NONE && i < in->n_subscribed_topic_names; i++) {
        error = authorize(request, ACL_TOPIC, in->subscribed_topic_names[i], ACL_DESCRIBE);
    }
    if (error == KAFKA_NONE) {
        groups = coord_state(request->api->coord, COORD_GROUPS, in->group_id, &error);
    }
    if (groups != NULL) {
        share_heartbeat(groups, heartbeat);
    } else {
        share_group_heartbeat_reply(&heartbeat->base, error);
    }
}

static void share_group_heartbeat_sort(struct request *request)
{
    struct share_group_heartbeat_request *in = request->body;
    in->n_subscribed_topic_names =
        (int32_t)topic_names_sort(in->subscribed_topic_names, (size_t)in->n_subscribed_topic_names);
}

void handle_share_group_heartbeat(struct request *request)
{
    const struct share_group_heartbeat_request *in = request->body;
    int32_t n = in->n_subscribed_topic_names;
    if (n > 1 && n <= SHARE_TOPICS_MAX) {
        api_offload(request, (uint64_t)n, share_group_heartbeat_sort, share_group_heartbeat_start);
    } else {
        share_group_heartbeat_start(request);
    }
}
