/* OffsetCommit (key 8): stores how far a group has read.
 *
 * Offsets of topics and partitions that exist are appended to the group's partition of
 * __consumer_offsets and acknowledged when that is committed; the others are refused one by one,
 * and do not hold up the rest. Only the coordinator can know that a topic is unknown: clients take
 * that for an answer, and another node may be behind.
 *
 * Version notes: a commit time in 1; a retention of its own in 2 to 4; topics by id from 10 on. */
#include "offset_list.h"

#include "api/audit/internal.h"

/* `times_ms` is NULL except in version 1. */
static void offset_commit_collect_topic(struct offset_list *list, int64_t *times_ms,
                                        const struct offset_commit_request_topic *in,
                                        struct offset_commit_response_topic *out)
{
    struct request *request = list->request;
    offset_list_open_topic(list, request->header.api_version >= 10 ? &in->topic_id : NULL,
                           in->name);
    out->name = in->name;
    out->topic_id = in->topic_id;
    out->n_partitions = in->n_partitions;
    out->partitions =
        request_items(request, (size_t)in->n_partitions, offset_commit_response_partition);
    for (int32_t i = 0; i < in->n_partitions; i++) {
        const struct group_offset offset = OFFSET_TO_COMMIT(&in->partitions[i]);
        if (times_ms != NULL) {
            times_ms[list->n] = in->partitions[i].commit_timestamp;
        }
        out->partitions[i].partition_index = offset.partition;
        offset_list_add(list, offset, &out->partitions[i].error);
    }
}

static void committed(struct coord_wait *wait, enum kafka_error error)
{
    offset_list_answer(container_of(wait, struct offset_list, wait), error);
}

void handle_offset_commit(struct request *request)
{
    const struct offset_commit_request *in = request->body;
    struct offset_commit_response *out = request->reply;
    struct offset_list *list = request_alloc(request, 1, sizeof *list);
    enum kafka_error error;
    size_t n = 0;
    for (int32_t i = 0; i < in->n_topics; i++) {
        n += (size_t)in->topics[i].n_partitions;
    }
    int64_t *times_ms =
        request->header.api_version == 1 ? request_alloc(request, n, sizeof *times_ms) : NULL;
    struct groups *groups = coord_state(request->api->coord, COORD_GROUPS, in->group_id, &error);

    offset_list_init(list, request, n, committed);
    list->unknown =
        groups != NULL && !coord_is_sure(request->api->coord) ? KAFKA_NOT_COORDINATOR : error;
    if (list->unknown == KAFKA_NONE && request->header.api_version >= 10) {
        list->unknown = KAFKA_UNKNOWN_TOPIC_ID; /* also for the zero id */
    }
    list->refused = authorize(request, ACL_GROUP, in->group_id, ACL_READ);
    out->topics = request_items(request, (size_t)in->n_topics, offset_commit_response_topic);
    out->n_topics = in->n_topics;
    for (int32_t i = 0; i < in->n_topics; i++) {
        offset_commit_collect_topic(list, times_ms, &in->topics[i], &out->topics[i]);
    }
    struct group_commit commit = {
        .group_id = in->group_id,
        .member_id = in->member_id,
        .client_id = request->header.client_id,
        .user = request->principal.name,
        .instance_id = in->group_instance_id,
        .generation = in->generation_id_or_member_epoch,
        .version = request->header.api_version,
        .retention_ms = in->retention_time_ms,
        .offsets = list->offsets,
        .times_ms = times_ms,
        .errors = list->errors,
        .n = list->n,
    };
    if (list->n == 0) {
        request_reply(request);
        return;
    }
    if (groups != NULL) {
        commit.is_from_tool =
            commit.generation < 0 && commit.member_id.len == 0 && audit_is_from_tool(request);
        if (commit.generation < 0 && audit_note_commit(request, groups, &commit)) {
            commit.is_reset = true;
            audit_note_offsets(request, groups, in->group_id, list->offsets, list->to, list->n);
        }
        error = groups_commit(groups, &commit);
    }
    if (error != KAFKA_NONE || coord_wait(groups_log(groups), &list->wait)) {
        offset_list_answer(list, error);
    }
}
