/* The common steps of ShareFetch and ShareAcknowledge. */
#include "share_ack.h"

enum { SHARE_MEMBER_ID_MAX = 36 }; /* a UUID in any of its forms */

enum kafka_error share_call_check(struct request *request, struct text group_id,
                                  struct text member_id, struct text *ret_message)
{
    enum kafka_error error = api_check_group_type(request, GROUP_SHARE, ret_message);
    if (error != KAFKA_NONE) {
        return error;
    }
    if (group_id.len == 0 || group_id.len > INT16_MAX) {
        *ret_message = text_of("The group id must have 1 to 32767 bytes.");
        return KAFKA_INVALID_REQUEST;
    }
    error = authorize(request, ACL_GROUP, group_id, ACL_READ);
    if (error == KAFKA_NONE && (member_id.len == 0 || member_id.len > SHARE_MEMBER_ID_MAX)) {
        *ret_message = text_of("The member id must have 1 to 36 bytes.");
        return KAFKA_INVALID_REQUEST;
    }
    return error;
}

/* Asked at each visit of a partition, since rules may change while a fetch waits. */
static enum kafka_error share_call_admits(struct share_request *share, struct text topic)
{
    struct request *request = container_of(share, struct share_call, share)->request;
    return permits(request, ACL_GROUP, share->group_id, ACL_READ)
               ? authorize(request, ACL_TOPIC, topic, ACL_READ)
               : KAFKA_TOPIC_AUTHORIZATION_FAILED;
}

struct share_call *share_call_new(struct request *request, struct text group_id,
                                  struct text member_id, int32_t epoch)
{
    struct share_call *call = request->state = request_alloc(request, 1, sizeof *call);
    struct api_connection *connection = request_connection(request);
    call->request = request;
    call->share.arena = &request->arena;
    call->share.group_id = group_id;
    call->share.member_id = member_id;
    call->share.epoch = epoch;
    call->share.sessions = connection != NULL ? &connection->share_sessions : NULL;
    call->share.admits = share_call_admits;
    return call;
}

static void share_call_hurry(struct request *request)
{
    share_request_hurry(&((struct share_call *)request->state)->share);
}

void share_call_run(struct request *request)
{
    struct share_call *call = request->state;
    request->cancel = request->hurry = share_call_hurry;
    if (request->conn == NULL || request->half_closed) {
        call->share.max_records = 0;
    }
    share_request_run(&call->share);
    if (request->blocks_next || request->conn == NULL) {
        share_request_hurry(&call->share);
    }
}

const struct image_partition *share_call_leader(struct share_call *call,
                                                const struct share_result *result,
                                                enum kafka_error error)
{
    struct request *request = call->request;
    const struct image_partition *now =
        error == KAFKA_NOT_LEADER_OR_FOLLOWER
            ? image_partition(meta_image(request->api->meta), &result->topic_id, result->partition)
            : NULL;
    if (now == NULL) {
        return NULL;
    }
    if (call->leaders == NULL) {
        call->leaders = request_alloc(request, SHARE_LEADERS_MAX, sizeof *call->leaders);
        call->nodes = request_alloc(request, SHARE_LEADERS_MAX, sizeof *call->nodes);
    }
    int32_t i = 0;
    while (i < call->n_leaders && call->leaders[i] != now->leader) {
        i++;
    }
    if (i == call->n_leaders && i < SHARE_LEADERS_MAX &&
        api_find_node(request, now->leader, &call->nodes[i])) {
        call->leaders[call->n_leaders++] = now->leader;
    }
    return now;
}
