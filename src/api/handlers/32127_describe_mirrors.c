/* DescribeMirrors (key 32127, private): mirrors and their topics, as this node knows them. */
#include "handlers.h"

#include <chronik/mirror/mirrors.h>
#include <chronik/wire/api.h>

void handle_describe_mirrors(struct request *request)
{
    struct describe_mirrors_response *out = request->reply;
    if (request->api->mirrors != NULL) {
        mirrors_describe(request->api->mirrors, request->body, &request->arena, out);
    } else {
        out->error = KAFKA_BROKER_NOT_AVAILABLE;
    }
    request_reply(request);
}
