/* DescribeHealth (key 32121, private): this node's faults and warnings. The broker makes
 * the checks (src/broker/admin/health.c).
 *
 * A node that is starting has no access rules yet. It tells only what it waits for, as /readyz does
 * without any login. Likewise, a client without the right learns that there is no controller. */
#include "handlers.h"

#include <chronik/wire/api.h>

void handle_describe_health(struct request *request)
{
    struct describe_health_response *out = request->reply;
    struct api *api = request->api;
    if (api->ready) {
        out->error = (int16_t)authorize_cluster(request, ACL_DESCRIBE);
    }
    if (out->error == KAFKA_NONE) {
        api->describe_health(request);
        return;
    }
    if (meta_controller(api->meta) < 0) {
        out->waiting_for = text_of("a controller");
    }
    request_reply(request);
}
