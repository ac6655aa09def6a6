/* ResetOffsets (key 32116, private): removes a group's members and commits offsets in one step
 * (chronik/coord/live_reset.h). The response is sent when both are committed. */
#include "offset_list.h"

#include <chronik/coord/live_reset.h>

static void reset_offsets_done(struct coord_wait *wait, enum kafka_error error)
{
    struct request *request = container_of(wait, struct offset_list, wait)->request;
    ((struct reset_offsets_response *)request->reply)->error = (int16_t)error;
    request_reply(request);
}

/* Returns the error of the first offset that cannot be committed. */
static enum kafka_error reset_offsets_collect(struct offset_list *list, const struct groups *groups)
{
    const struct reset_offsets_request *in = list->request->body;
    struct reset_offsets_response *out = list->request->reply;
    int16_t error = KAFKA_NONE;
    out->previous = request_alloc(list->request, (size_t)in->n_offsets, sizeof *out->previous);
    for (int32_t i = 0; i < in->n_offsets && error == KAFKA_NONE; i++) {
        const struct reset_offsets_request_offset *from = &in->offsets[i];
        struct group_offset previous = { .offset = -1 };
        if (i == 0 || !text_equal(from->topic, from[-1].topic)) {
            offset_list_open_topic(list, NULL, from->topic);
        }
        const struct group_offset offset = { .partition = from->partition,
                                             .offset = from->offset,
                                             .leader_epoch = from->leader_epoch,
                                             .metadata = from->metadata };
        offset_list_add(list, offset, &error);
        error = error == KAFKA_NONE && from->offset < 0 ? KAFKA_OFFSET_OUT_OF_RANGE : error;
        groups_offset(groups, in->group_id, from->topic, from->partition, &previous);
        out->previous[i] = previous.offset;
    }
    out->n_previous = error == KAFKA_NONE ? in->n_offsets : 0;
    return error;
}

void handle_reset_offsets(struct request *request)
{
    const struct reset_offsets_request *in = request->body;
    struct reset_offsets_response *out = request->reply;
    struct offset_list *list = request_alloc(request, 1, sizeof *list);
    enum kafka_error error;
    struct groups *groups = api_groups(request, in->group_id, ACL_READ, &error);

    offset_list_init(list, request, (size_t)min_i64(in->n_offsets, LIVE_RESET_MAX),
                     reset_offsets_done);
    if (groups != NULL && (in->n_offsets == 0 || in->n_offsets > LIVE_RESET_MAX)) {
        error = KAFKA_INVALID_REQUEST;
        out->error_message =
            text_of("a live reset takes 1 to 400 partitions: choose some with --topic");
    } else if (groups != NULL && (error = reset_offsets_collect(list, groups)) == KAFKA_NONE) {
        bool *may_rewind = request_alloc(request, list->n, sizeof *may_rewind);
        for (size_t i = 0; i < list->n; i++) {
            may_rewind[i] = in->offsets[i].may_rewind;
        }
        struct live_reset reset = {
            .commit = { .group_id = in->group_id,
                        .client_id = request->header.client_id,
                        .user = request->principal.name,
                        .offsets = list->offsets,
                        .errors = list->errors,
                        .n = list->n },
            .may_rewind = may_rewind,
            .only_validates = in->validate_only,
        };
        error = groups_reset_live(groups, &reset);
        out->error_message = text_of(reset.refusal);
        out->member_count = reset.n_members;
        out->guard_ms = reset.guard_ms;
        out->kept_ms = reset.kept_ms;
    }
    if (error != KAFKA_NONE || coord_wait(groups_log(groups), &list->wait)) {
        reset_offsets_done(&list->wait, error);
    }
}
