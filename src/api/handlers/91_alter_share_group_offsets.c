/* AlterShareGroupOffsets (key 91): sets where a share group without members starts to read, and
 * forgets what it has acknowledged from there on. The group is created if need be. The start -1
 * means: by share.auto.offset.reset. */
#include "handlers.h"

static void alter_share_offsets_done(struct share_admin *admin, enum kafka_error error)
{
    struct request *request = admin->arg;
    struct alter_share_group_offsets_response *out = request->reply;
    const struct share_offset *offset = admin->offsets;
    if (error != KAFKA_NONE) {
        out->error = (int16_t)error;
        out->error_message = api_share_message(out->error_message, error);
        out->n_topics = 0;
    }
    for (int32_t t = 0; t < out->n_topics; t++) {
        for (int32_t i = 0; i < out->topics[t].n_partitions; i++, offset++) {
            out->topics[t].partitions[i] = (struct alter_share_group_offsets_response_partition){
                .partition_index = offset->partition,
                .error = (int16_t)offset->error,
                .error_message = api_share_message(TEXT_NULL, offset->error),
            };
        }
    }
    request_hold(request, false);
    request_reply(request);
}

void handle_alter_share_group_offsets(struct request *request)
{
    const struct alter_share_group_offsets_request *in = request->body;
    struct alter_share_group_offsets_response *out = request->reply;
    size_t n = 0;
    for (int32_t t = 0; t < in->n_topics; t++) {
        n += (size_t)in->topics[t].n_partitions;
    }
    struct share_admin *admin =
        api_share_admin(request, SHARE_ALTER_OFFSETS, in->group_id, n, alter_share_offsets_done);
    enum kafka_error error;
    struct groups *groups =
        api_share_groups(request, in->group_id, ACL_READ, &error, &out->error_message);
    request_hold(request, true); /* the parts of a long request run one at a time */
    if (request->whole != NULL && groups != NULL) { /* no part follows one that has failed */
        const struct alter_share_group_offsets_response *so_far = request->whole->reply;
        error = (enum kafka_error)so_far->error;
    }
    if (error != KAFKA_NONE) {
        alter_share_offsets_done(admin, error);
        return;
    }
    out->n_topics = in->n_topics;
    out->topics =
        request_items(request, (size_t)in->n_topics, alter_share_group_offsets_response_topic);
    for (int32_t t = 0; t < in->n_topics; t++) {
        const struct alter_share_group_offsets_request_topic *from = &in->topics[t];
        struct alter_share_group_offsets_response_topic *to = &out->topics[t];
        error = api_share_topic(request, from->topic_name, ACL_READ, &to->topic_id);
        to->topic_name = from->topic_name;
        to->n_partitions = from->n_partitions;
        to->partitions = request_alloc(request, (size_t)from->n_partitions, sizeof *to->partitions);
        for (int32_t i = 0; i < from->n_partitions; i++) {
            int64_t start = from->partitions[i].start_offset;
            admin->offsets[admin->n++] = (struct share_offset){
                .topic_id = to->topic_id,
                .partition = from->partitions[i].partition_index,
                .start_offset = start,
                .error = error == KAFKA_NONE && start < -1 ? KAFKA_INVALID_REQUEST : error,
            };
        }
    }
    share_admin_start(groups, admin);
}
