/* LeaveGroup (key 13): members leave without waiting for their sessions to end. The reply
 * waits for the commit: the next coordinator must not find members in a group that was left empty.
 *
 * Version notes: one member up to 2, and its error is that of the whole; from 3 on many members,
 * each with an error of its own (KIP-345). */
#include "handlers.h"

struct leave_group_state {
    struct coord_wait wait;
    struct request *request;
    struct leave_group_response_member *results;
    size_t n;
};

static void leave_group_reply(struct coord_wait *wait, enum kafka_error error)
{
    struct leave_group_state *state = container_of(wait, struct leave_group_state, wait);
    struct request *request = state->request;
    struct leave_group_response *out = request->reply;

    if (error == KAFKA_UNKNOWN_MEMBER_ID) { /* there is no such group */
        for (size_t i = 0; i < state->n; i++) {
            state->results[i].error = KAFKA_UNKNOWN_MEMBER_ID;
        }
        error = KAFKA_NONE;
    }
    if (error != KAFKA_NONE) {
        out->error = (int16_t)error;
    } else if (request->header.api_version < 3) {
        out->error = state->results[0].error;
    } else {
        out->members = state->results;
        out->n_members = (int32_t)state->n;
    }
    request_reply(request);
}

void handle_leave_group(struct request *request)
{
    const struct leave_group_request *in = request->body;
    bool one = request->header.api_version < 3;
    const struct leave_group_request_member self = { .member_id = in->member_id };
    const struct leave_group_request_member *members = one ? &self : in->members;
    struct leave_group_state *state = request_alloc(request, 1, sizeof *state);
    enum kafka_error error, refused = authorize(request, ACL_GROUP, in->group_id, ACL_READ);
    struct groups *groups = coord_state(request->api->coord, COORD_GROUPS, in->group_id, &error);

    state->request = request;
    state->wait.done = leave_group_reply;
    list_init(&state->wait.link);
    state->n = one ? 1 : (size_t)in->n_members;
    state->results = request_items(request, state->n, leave_group_response_member);
    for (size_t i = 0; i < state->n; i++) {
        state->results[i].member_id = members[i].member_id;
        state->results[i].group_instance_id = members[i].group_instance_id;
    }
    if (refused != KAFKA_NONE) {
        error = refused;
    } else if (in->group_id.len == 0) {
        error = KAFKA_INVALID_GROUP_ID;
    } else if (groups != NULL) {
        error = groups_leave(groups, in->group_id, members, state->n, state->results);
    }
    if (error != KAFKA_NONE || coord_wait(groups_log(groups), &state->wait)) {
        leave_group_reply(&state->wait, error);
    }
}
