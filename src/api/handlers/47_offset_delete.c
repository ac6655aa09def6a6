/* OffsetDelete (key 47): deletes committed offsets of topics that no member of the group subscribes
 * to (KIP-496). Told when the deletion is committed. */
#include "offset_list.h"

#include "api/audit/internal.h"

static void offset_delete_collect_topic(struct offset_list *list,
                                        const struct offset_delete_request_topic *in,
                                        struct offset_delete_response_topic *out)
{
    offset_list_open_topic(list, NULL, in->name);
    out->name = in->name;
    out->n_partitions = in->n_partitions;
    out->partitions =
        request_items(list->request, (size_t)in->n_partitions, offset_delete_response_partition);
    for (int32_t i = 0; i < in->n_partitions; i++) {
        const struct group_offset offset = { .partition = in->partitions[i].partition_index };
        out->partitions[i].partition_index = offset.partition;
        offset_list_add(list, offset, &out->partitions[i].error);
    }
}

static void offset_delete_done(struct coord_wait *wait, enum kafka_error error)
{
    struct offset_list *list = container_of(wait, struct offset_list, wait);
    struct offset_delete_response *out = list->request->reply;
    if (error != KAFKA_NONE) {
        out->error = (int16_t)error;
    }
    if (out->error != KAFKA_NONE) {
        out->n_topics = 0;
    }
    offset_list_answer(list, KAFKA_NONE);
}

void handle_offset_delete(struct request *request)
{
    const struct offset_delete_request *in = request->body;
    struct offset_delete_response *out = request->reply;
    struct offset_list *list = request_alloc(request, 1, sizeof *list);
    enum kafka_error error;
    struct groups *groups = api_groups(request, in->group_id, ACL_DELETE, &error);
    size_t n = 0;

    for (int32_t i = 0; i < in->n_topics; i++) {
        n += (size_t)in->topics[i].n_partitions;
    }
    offset_list_init(list, request, n, offset_delete_done);
    out->n_topics = in->n_topics;
    out->topics = request_items(request, (size_t)in->n_topics, offset_delete_response_topic);
    for (int32_t i = 0; i < in->n_topics; i++) {
        offset_delete_collect_topic(list, &in->topics[i], &out->topics[i]);
    }
    if (groups != NULL) {
        audit_note_offsets(request, groups, in->group_id, list->offsets, list->to, list->n);
        error = groups_delete_offsets(groups, in->group_id, list->offsets, list->errors, list->n);
    }
    out->error = (int16_t)error;
    if (!groups_deletion_waits(error) || coord_wait(groups_log(groups), &list->wait)) {
        offset_delete_done(&list->wait, KAFKA_NONE);
    }
}
