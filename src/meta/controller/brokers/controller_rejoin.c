/* A node rejoins under its id with another log directory: its disk was lost and replaced, or an
 * older one is back.
 *
 * The node gives its id, or is recognised by its address and the path of its directory. The id is
 * reserved for the new directory. When the node registers, the same entry removes it from every
 * in-sync and eligible set, and it fetches everything again: nothing that it once acknowledged is
 * assumed to be there.
 *
 * It cannot rejoin while the process with the other directory is alive. directory_judge() decides
 * the rest. */
#include "controller_plan.h"

/* ---- recognising the node ---------------------------------------------------------------------*/

static bool has_address_of(const struct image_broker *b,
                           const struct meta_admit_node_request *request)
{
    return b->node_host != NULL && text_is(request->node_host, b->node_host) &&
           request->node_port == b->node_port;
}

/* A node without a configured port for nodes takes any free port if the default is in use. Its
 * address for clients then tells it from the other nodes of its host. */
static bool has_client_address_of(const struct image_broker *b,
                                  const struct meta_admit_node_request *request)
{
    return request->client_host.data != NULL && b->node_host != NULL && b->n_endpoints > 0 &&
           text_is(request->node_host, b->node_host) &&
           text_is(request->client_host, b->endpoints[0].host) &&
           request->client_port == b->endpoints[0].port;
}

int32_t controller_find_by_path(const struct controller *c,
                                const struct meta_admit_node_request *request)
{
    for (size_t i = 0; i < image_broker_count(c->image); i++) {
        const struct image_broker *b = image_broker_at(c->image, i);
        bool is_there = has_address_of(b, request) || has_client_address_of(b, request);
        for (unsigned k = 0; k < b->n_directories && is_there; k++) {
            if (b->directories[k].path != NULL && text_is(request->path, b->directories[k].path)) {
                return b->id;
            }
        }
    }
    return -1;
}

/* ---- the decision -----------------------------------------------------------------------------*/

static bool rejoin_id_is_free(const struct controller *c, const struct image_broker *b,
                              const struct meta_admit_node_request *request, struct decision *d,
                              struct meta_admit_node_response *r)
{
    bool is_alive = !b->fenced || !controller_broker_is_gone(c, b);
    if (is_alive && has_address_of(b, request)) {
        REFUSE_ITEM(d, r, KAFKA_DUPLICATE_BROKER_REGISTRATION,
                    "node %d runs, and says that other nodes reach it at %s:%u, as this one does: "
                    "give each an address of its own (advertised.listeners), or stop that process",
                    (int)b->id, b->node_host, b->node_port);
    } else if (is_alive && has_client_address_of(b, request)) {
        REFUSE_ITEM(d, r, KAFKA_DUPLICATE_BROKER_REGISTRATION,
                    "node %d runs, and advertises %s:%u to clients, as this node does: give each "
                    "node its own address (advertised.listeners), or stop that process",
                    (int)b->id, b->endpoints[0].host, b->endpoints[0].port);
    } else if (is_alive) {
        REFUSE_ITEM(d, r, KAFKA_DUPLICATE_BROKER_REGISTRATION,
                    "node %d runs, with another log directory: stop that process, or leave node.id "
                    "(--node-id) out, and the cluster gives this one an id that is free",
                    (int)b->id);
    }
    return !is_alive;
}

/* Of several directories only the directory at the request's path is replaced; the registration
 * judges the others. */
bool controller_admit_directory(const struct controller *c, const struct image_broker *replaced,
                                const struct meta_admit_node_request *request, struct decision *d,
                                struct meta_admit_node_response *r)
{
    if (replaced != NULL && !rejoin_id_is_free(c, replaced, request, d, r)) {
        return false;
    }
    const struct meta_register_broker_request_further found = { .path = request->path,
                                                                .mount = request->mount,
                                                                .mark = request->mark };
    struct examination x = { c, replaced, d->arena, .plan = node_plan_new(request->node_id) };
    struct examined_directory brought = { .found = &found };
    struct examined_directory lost = { .found = &found, .facts.presence = PRESENCE_REPLACED };
    for (unsigned i = 0; replaced != NULL && i < replaced->n_directories; i++) {
        if (replaced->n_directories == 1 || text_is(request->path, replaced->directories[i].path)) {
            lost.registered = &replaced->directories[i];
        }
    }
    examination_add(&x, &brought);
    examination_add(&x, &lost);

    enum plan_answer answer =
        examination_answer(&x, request->plan, request->consents, request->accept_loss);
    brought.facts.has_consent = lost.facts.has_consent = answer == PLAN_ACCEPTED;
    if (directory_judge(&brought.facts).action == VERDICT_REFUSE ||
        directory_judge(&lost.facts).action == VERDICT_REFUSE) {
        /* An election may still decide the undecided partitions without the lost disk. */
        bool may_pass = x.plan->n_problems == 1 &&
                        node_plan_has(x.plan, PROBLEM_DIRECTORY_MISSING) && !x.has_last_copy;
        r->error = may_pass ? KAFKA_BROKER_NOT_AVAILABLE : KAFKA_KAFKA_STORAGE_ERROR;
        examination_refuse(&x, &r->message, &r->plan);
    }
    node_plan_free(x.plan);
    return r->error == KAFKA_NONE;
}
