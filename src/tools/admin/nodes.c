/* Waits for nodes that cannot be reached (nodes.h). */
#include "nodes.h"
#include "requests.h"
#include "topics.h"

#include <errno.h>

enum {
    NODES_PAUSE_MS = 100,
    NODES_PROBE_MS = 2000, /* after this silence, the cluster is asked whether the node has left */
};

static bool nodes_is_missed(const struct client_call *call)
{
    static const int ERRORS[] = { ECONNREFUSED, ECONNRESET,    ETIMEDOUT, EHOSTUNREACH,
                                  ENETUNREACH,  EADDRNOTAVAIL, ENXIO };
    bool is_missed = false;
    for (size_t i = 0; i < countof(ERRORS); i++) {
        is_missed |= call->error == -ERRORS[i];
    }
    return is_missed && call->node >= 0 && !call->is_in_doubt;
}

enum nodes_verdict { NODES_MEMBER, NODES_LEFT, NODES_UNKNOWN };

static enum nodes_verdict nodes_ask_cluster(struct admin *admin, int32_t node)
{
    const struct describe_cluster_response *cluster =
        admin_try(admin, admin_begin_describe_cluster(admin, false));
    if (cluster == NULL || cluster->error != KAFKA_NONE) {
        return NODES_UNKNOWN;
    }
    for (int32_t i = 0; i < cluster->n_brokers; i++) {
        if (cluster->brokers[i].broker_id == node) {
            return NODES_MEMBER;
        }
    }
    return NODES_LEFT;
}

struct polling nodes_begin_wait(struct admin *admin)
{
    return polling_begin(
        admin, (struct polling_rule){ .pause_ms = NODES_PAUSE_MS,
                                      .limit_ms = admin->is_quiet ? 0 : admin->node_wait_ms,
                                      .is_fixed = true });
}

bool nodes_await(struct admin *admin, struct client_call *call)
{
    struct polling polling = nodes_begin_wait(admin);
    polling.since_ns = call->began_ns; /* the call may have used up the timeout */
    while (nodes_is_missed(call)) {
        enum nodes_verdict verdict = nodes_ask_cluster(admin, call->node);
        if (verdict == NODES_LEFT && call->subject.kind == CLIENT_NO_SUBJECT) {
            return false;
        }
        if (verdict == NODES_UNKNOWN || !polling_pause(&polling)) {
            /* The further requests of the command do not add their own waits. */
            admin->node_wait_ms = admin->is_quiet ? admin->node_wait_ms : 0;
            break;
        }
        client_begin(admin->client, call);
        admin_wait(admin);
    }
    return true;
}

const struct metadata_response *nodes_read_running(struct admin *admin)
{
    const struct metadata_response *listed = topics_read_brokers(admin);
    if (listed == NULL) {
        return NULL;
    }
    struct client_call **calls =
        arena_zalloc_array(&admin->arena, (size_t)listed->n_brokers, sizeof *calls);
    for (int32_t i = 0; i < listed->n_brokers; i++) {
        calls[i] = admin_begin_api_versions(admin, listed->brokers[i].node_id, false);
        client_set_timeout(calls[i], NODES_PROBE_MS * NS_PER_MS);
    }
    admin_wait(admin);
    struct metadata_response *running = arena_dup(&admin->arena, listed, sizeof *listed);
    running->brokers = admin_items(admin, listed->n_brokers, metadata_response_broker);
    running->n_brokers = 0;
    bool has_waited = false;
    for (int32_t i = 0; i < listed->n_brokers; i++) {
        has_waited |= calls[i]->error != 0;
        if (nodes_await(admin, calls[i])) {
            running->brokers[running->n_brokers++] = listed->brokers[i];
        }
    }
    if (has_waited) { /* the node may have been the controller */
        listed = topics_read_brokers(admin);
        running->controller_id = listed != NULL ? listed->controller_id : -1;
    }
    return listed != NULL ? running : NULL;
}
