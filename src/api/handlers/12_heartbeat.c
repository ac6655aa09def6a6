/* Heartbeat (key 12): a member is alive, and learns whether a rebalance is under way.
 *
 * While the coordinator loads there is no error: the member's session starts anew when it has. */
#include "handlers.h"

#include <chronik/coord/live_reset.h>

void handle_heartbeat(struct request *request)
{
    const struct heartbeat_request *in = request->body;
    struct heartbeat_response *out = request->reply;
    enum kafka_error error, refused = authorize(request, ACL_GROUP, in->group_id, ACL_READ);
    struct groups *groups = coord_state(request->api->coord, COORD_GROUPS, in->group_id, &error);

    if (refused != KAFKA_NONE) {
        error = refused;
    } else if (in->group_id.len == 0) {
        error = KAFKA_INVALID_GROUP_ID;
    } else if (groups != NULL) {
        error = groups_heartbeat(groups, in);
        if (request->login != NULL && request->login->library->drops_positions) {
            groups_note_library(groups, in->group_id, in->member_id);
        }
    } else if (error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS) {
        error = KAFKA_NONE;
    }
    out->error = (int16_t)error;
    request_reply(request);
}
