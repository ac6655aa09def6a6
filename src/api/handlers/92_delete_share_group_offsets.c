/* DeleteShareGroupOffsets (key 92): a share group without members forgets what it has read of
 * topics. A topic that it has not read is UNKNOWN_TOPIC_OR_PARTITION. */
#include "handlers.h"

static void delete_share_offsets_done(struct share_admin *admin, enum kafka_error error)
{
    struct request *request = admin->arg;
    struct delete_share_group_offsets_response *out = request->reply;
    if (error != KAFKA_NONE) {
        out->error = (int16_t)error;
        out->error_message = api_share_message(out->error_message, error);
        out->n_topics = 0;
    }
    for (int32_t t = 0; t < out->n_topics; t++) {
        struct delete_share_group_offsets_response_topic *to = &out->topics[t];
        error = admin->offsets[t].error;
        to->error = (int16_t)error;
        to->error_message =
            error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION && !uuid_is_zero(&to->topic_id)
                ? text_of("There is no offset information to delete.")
                : api_share_message(TEXT_NULL, error);
        to->topic_id = error == KAFKA_NONE ? to->topic_id : UUID_ZERO;
    }
    request_hold(request, false);
    request_reply(request);
}

void handle_delete_share_group_offsets(struct request *request)
{
    const struct delete_share_group_offsets_request *in = request->body;
    struct delete_share_group_offsets_response *out = request->reply;
    size_t n = (size_t)in->n_topics;
    struct share_admin *admin =
        api_share_admin(request, SHARE_DELETE_OFFSETS, in->group_id, n, delete_share_offsets_done);
    enum kafka_error error;
    struct groups *groups =
        api_share_groups(request, in->group_id, ACL_DELETE, &error, &out->error_message);
    request_hold(request, true); /* the parts of a long request run one at a time */
    if (request->whole != NULL && groups != NULL) { /* no part follows one that has failed */
        const struct delete_share_group_offsets_response *so_far = request->whole->reply;
        error = (enum kafka_error)so_far->error;
    }
    if (error != KAFKA_NONE) {
        delete_share_offsets_done(admin, error);
        return;
    }
    out->n_topics = in->n_topics;
    out->topics = request_items(request, n, delete_share_group_offsets_response_topic);
    for (; admin->n < n; admin->n++) {
        struct delete_share_group_offsets_response_topic *to = &out->topics[admin->n];
        struct share_offset *offset = &admin->offsets[admin->n];
        to->topic_name = in->topics[admin->n].topic_name;
        offset->error = api_share_topic(request, to->topic_name, ACL_READ, &offset->topic_id);
        to->topic_id = offset->topic_id;
    }
    share_admin_start(groups, admin);
}
