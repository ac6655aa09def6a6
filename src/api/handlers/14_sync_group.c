/* SyncGroup (key 14): the leader brings the assignment, every member gets its part of it, once it
 * is committed to the log (src/coord/groups/classic/sync_group.c).
 *
 * Version notes: static members from 3 on; from 5 on protocol type and name have to be there, and
 * those of the group. */
#include "handlers.h"

#include <chronik/coord/live_reset.h>

struct sync_state {
    struct group_sync sync;
    struct request *request;
};

/* Authorizes again: the ACLs may have changed while the request waited. */
static void sync_group_done(struct group_sync *sync)
{
    struct request *request = container_of(sync, struct sync_state, sync)->request;
    struct sync_group_response *out = request->reply;
    enum kafka_error refused =
        out->error == KAFKA_NONE ? authorize(request, ACL_GROUP, sync->request->group_id, ACL_READ)
                                 : KAFKA_NONE;
    if (refused != KAFKA_NONE) {
        *out = sync_group_response_default;
        out->error = (int16_t)refused;
    }
    request_reply(request);
}

void handle_sync_group(struct request *request)
{
    const struct sync_group_request *in = request->body;
    struct sync_state *state = request_alloc(request, 1, sizeof *state);
    struct sync_group_response *out = request->reply;
    bool complete = request->header.api_version < 5 ||
                    (in->protocol_type.data != NULL && in->protocol_name.data != NULL);
    enum kafka_error error, refused = authorize(request, ACL_GROUP, in->group_id, ACL_READ);

    state->request = request;
    state->sync = (struct group_sync){
        .request = in, .reply = out, .arena = &request->arena, .done = sync_group_done
    };
    struct groups *groups = coord_state(request->api->coord, COORD_GROUPS, in->group_id, &error);
    if (refused == KAFKA_NONE && complete && in->group_id.len > 0 && groups != NULL) {
        if (request->login != NULL && request->login->library->drops_positions) {
            groups_note_library(groups, in->group_id, in->member_id);
        }
        groups_sync(groups, &state->sync);
        return;
    }
    out->error = (int16_t)(refused != KAFKA_NONE   ? refused
                           : !complete             ? KAFKA_INCONSISTENT_GROUP_PROTOCOL
                           : in->group_id.len == 0 ? KAFKA_INVALID_GROUP_ID
                                                   : error);
    request_reply(request);
}
