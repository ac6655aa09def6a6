/* ShareGroupDescribe (key 77): epochs, members and assignments of share groups.
 *
 * A group of another kind is GROUP_ID_NOT_FOUND. A group that reads a topic which the client may
 * not describe is TOPIC_AUTHORIZATION_FAILED.
 *
 * Version notes: 0 was a preview, and is gone. */
#include "handlers.h"

static enum kafka_error share_describe_one(struct request *request, struct text id,
                                           struct share_group_describe_response_group *to)
{
    enum kafka_error error;
    struct groups *groups = api_share_groups(request, id, ACL_DESCRIBE, &error, &to->error_message);
    if (groups == NULL) {
        return error;
    }
    if (api_reply_is_full(request)) {
        to->error_message = text_of(API_REPLY_MESSAGE);
        return KAFKA_POLICY_VIOLATION;
    }
    error = share_group_describe(groups, id, &request->arena, to);
    for (int32_t i = 0; i < to->n_members; i++) {
        const struct share_group_describe_response_assignment *set = &to->members[i].assignment;
        for (int32_t t = 0; t < set->n_topic_partitions; t++) {
            if (!permits(request, ACL_TOPIC, set->topic_partitions[t].topic_name, ACL_DESCRIBE)) {
                *to = share_group_describe_response_group_default;
                to->error_message = text_of(
                    "The group reads topics that the client is not authorized to describe.");
                return KAFKA_TOPIC_AUTHORIZATION_FAILED;
            }
        }
    }
    loop_spend(request->api->loop, 2 * (uint64_t)to->n_members);
    return error;
}

void handle_share_group_describe(struct request *request)
{
    const struct share_group_describe_request *in = request->body;
    struct share_group_describe_response *out = request->reply;
    out->n_groups = in->n_group_ids;
    out->groups =
        request_items(request, (size_t)in->n_group_ids, share_group_describe_response_group);
    for (int32_t i = 0; i < in->n_group_ids; i++) {
        struct share_group_describe_response_group *to = &out->groups[i];
        to->error = (int16_t)share_describe_one(request, in->group_ids[i], to);
        to->group_id = in->group_ids[i];
        if (in->include_authorized_operations && to->error == KAFKA_NONE) {
            to->authorized_operations = authorized_operations(request, ACL_GROUP, to->group_id);
        }
    }
    request_reply(request);
}
