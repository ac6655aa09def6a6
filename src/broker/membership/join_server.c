/* Handles the request of a node that wants to join (join_client.c): the controller assigns it an
 * id, and the response lists the voters. */
#include "discovery.h"

#include <chronik/wire/codec.h>
#include <errno.h>

enum { CONTROLLER_S = 5 };

/* The link of one joining node. */
struct join_server {
    struct broker *broker;
    struct peer_link *link;
    struct meta_request *asked; /* NULL if no request is in flight */
};

struct join_server *join_server_new(struct broker *broker, struct peer_link *link)
{
    struct join_server *join_server = mem_zalloc(sizeof *join_server);
    *join_server = (struct join_server){ .broker = broker, .link = link };
    return join_server;
}

void join_server_free(struct join_server *join_server)
{
    if (join_server->asked != NULL) {
        meta_cancel(join_server->broker->meta, join_server->asked);
    }
    free(join_server);
}

static void join_server_reply(struct join_server *join_server, int16_t error, struct text message,
                              int32_t node_id, struct bytes plan)
{
    struct peer_join_response answer = { .error = error,
                                         .message = message.data ? message : text_of(""),
                                         .node_id = node_id,
                                         .plan = plan };
    struct chain frame = { 0 };
    struct arena arena;
    arena_init(&arena, 0);
    voters_encode(join_server->broker, &answer, &arena);
    wire_encode(server_peer_join.response, 0, true, &answer, &frame);
    arena_release(&arena);
    link_send(join_server->link, &frame);
}

static void join_server_decided(void *arg, enum kafka_error error, const void *response)
{
    struct join_server *join_server = arg;
    const struct meta_admit_node_response *r = response;
    check(join_server->asked != NULL);
    join_server->asked = NULL;
    if (error == KAFKA_NONE) {
        join_server_reply(join_server, r->error, r->message, r->node_id, r->plan);
        return;
    }
    join_server_reply(
        join_server, (int16_t)error,
        error == KAFKA_UNSUPPORTED_VERSION
            ? text_of("the controller runs an older release, which knows no nodes that "
                      "join: install this release on every node, then raise the level "
                      "(chronik.version) to 2")
            : text_of("it has no controller at the moment. Start more of its voters; if most of "
                      "them are lost for good, see docs/operate/troubleshooting.md"),
        -1, bytes_of(NULL, 0));
}

int join_server_receive(struct join_server *join_server, struct bytes frame)
{
    struct broker *broker = join_server->broker;
    struct peer_join_request request;
    struct arena arena;
    arena_init(&arena, 0);
    struct wire_error error =
        wire_decode(server_peer_join.request, 0, true, frame, &arena, &request, NULL);
    bool valid = error.result == WIRE_OK && join_server->asked == NULL;
    if (valid && request.lists_voters) {
        join_server_reply(join_server, KAFKA_NONE, TEXT_NULL, -1, bytes_of(NULL, 0));
    } else if (valid) {
        const struct meta_admit_node_request ask = { .directory = request.directory,
                                                     .node_id = request.node_id,
                                                     .path = request.path,
                                                     .mount = request.mount,
                                                     .bytes = request.bytes,
                                                     .accept_loss = request.accept_loss,
                                                     .node_host = request.host,
                                                     .node_port = request.port,
                                                     .client_host = request.client_host,
                                                     .client_port = request.client_port,
                                                     .mark = request.mark,
                                                     .plan = request.plan,
                                                     .consents = request.consents };
        /* A refused peer that asks to join has no newer metadata to offer. */
        broker->membership.has_refused_disk = false;
        broker->consent.outdated_until_ns = 0;
        discovery_end_conflict(broker, request.node_id);
        join_server->asked =
            meta_admit_node(broker->meta, &ask, loop_now_ns(broker->loop) + CONTROLLER_S * NS_PER_S,
                            join_server_decided, join_server);
    }
    arena_release(&arena);
    return valid ? 0 : -EBADMSG;
}
