/* The broker addresses of a client. Entries are never removed: a node that moves gets a new entry,
 * and the old one loses the id. At the limit such entries are used again. */
#include "internal.h"

enum { DEFAULT_PORT = 9092, CLIENT_NODES_KNOWN = 1024, CLIENT_HOST_MAX = 255 };

static struct node *nodes_add(struct client *client, int32_t id, struct text host, uint16_t port)
{
    struct node *node = mem_zalloc(sizeof *node);
    node->client = client;
    node->known = (struct client_node){ .id = id, .host = text_dup(host), .port = port };
    client->nodes =
        mem_grow(client->nodes, &client->nodes_cap, client->n_nodes + 1, sizeof(struct node *));
    client->nodes[client->n_nodes++] = node;
    return node;
}

/* "host:port" or "host", also with the listener's name in front, as in the settings of brokers. */
static bool nodes_parse_one(struct client *client, struct text address)
{
    const char *scheme = memmem(address.data, address.len, "://", 3);
    if (scheme != NULL) {
        size_t len = (size_t)(scheme - address.data) + 3;
        address = text_part(scheme + 3, address.len - len);
    }
    struct text host;
    uint16_t port;
    if (!text_to_address(address, DEFAULT_PORT, &host, &port)) {
        return false;
    }
    nodes_add(client, -1, host, port)->known.is_bootstrap = true;
    return true;
}

bool nodes_parse(struct client *client, struct text bootstrap)
{
    while (bootstrap.data != NULL) {
        struct text address = text_trim(text_cut(&bootstrap, ','));
        if (address.len > 0 && !nodes_parse_one(client, address)) {
            return false;
        }
    }
    client->n_bootstrap = client->n_nodes;
    return client->n_nodes > 0;
}

void nodes_copy(struct client *client, const struct client *from)
{
    for (size_t i = 0; i < from->n_nodes; i++) {
        const struct client_node *known = &from->nodes[i]->known;
        nodes_add(client, known->id, text_of(known->host), known->port)->known.is_bootstrap =
            known->is_bootstrap;
    }
    client->n_bootstrap = from->n_bootstrap;
    client->preferred = from->preferred;
}

struct node *nodes_find(const struct client *client, int32_t id, size_t *ret_at)
{
    for (size_t i = 0; i < client->n_nodes; i++) {
        if (client->nodes[i]->known.id == id) {
            *ret_at = i;
            return client->nodes[i];
        }
    }
    return NULL;
}

const char *client_node_problem(const struct client *client, int32_t id, int error)
{
    size_t at;
    const struct node *node = id >= 0 ? nodes_find(client, id, &at) : NULL;
    return node != NULL && node->known.error == error ? node->known.problem : NULL;
}

static const char *nodes_cause(const struct client_node *node)
{
    return node->problem != NULL ? node->problem : client_error_text(node->error);
}

void nodes_note_failure(struct node *node)
{
    struct buf text = { 0 };
    buf_printf(&text, "%s", nodes_cause(&node->known));
    if (!node->known.is_bootstrap && !client_error_is_final(node->known.error)) {
        buf_printf(&text, " (");
        client_node_put_address(&node->known, &text);
        buf_printf(&text, ", from its advertised.listeners)");
    }
    free(node->failure);
    node->failure = text_dup(text_part((char *)text.data, text.len));
    buf_release(&text);
    stall_check_direction(node);
}

void client_node_put_failure(const struct client_node *known, struct buf *out)
{
    const struct node *node = container_of(known, struct node, known);
    if (node->failure != NULL && known->id >= 0 && !known->is_bootstrap) {
        buf_printf(out, "node %d: %s", known->id, node->failure);
    } else {
        client_node_put_address(known, out);
        buf_printf(out, ": %s", nodes_cause(known));
    }
}

const char *client_call_error_text(const struct client_call *call)
{
    size_t at;
    const struct node *node =
        call->client != NULL && call->node >= 0 ? nodes_find(call->client, call->node, &at) : NULL;
    if (node == NULL || node->known.error != call->error) {
        return client_error_text(call->error);
    }
    return node->failure != NULL ? node->failure : nodes_cause(&node->known);
}

static void nodes_learn_one(struct client *client, const struct metadata_response_broker *broker)
{
    struct node *same = NULL, *unused = NULL;
    if (broker->host.len > CLIENT_HOST_MAX) {
        return;
    }
    for (size_t i = 0; i < client->n_nodes; i++) {
        struct client_node *known = &client->nodes[i]->known;
        bool is_here = known->port == (uint16_t)broker->port && text_is(broker->host, known->host);
        if (is_here && same == NULL) {
            same = client->nodes[i];
        } else if (known->id == broker->node_id) {
            known->id = -1;
        }
        if (i >= client->n_bootstrap && known->id < 0 && client->nodes[i]->connection == NULL) {
            unused = client->nodes[i];
        }
    }
    if (same != NULL) {
        same->known.id = broker->node_id;
    } else if (client->n_nodes < CLIENT_NODES_KNOWN) {
        nodes_add(client, broker->node_id, broker->host, (uint16_t)broker->port);
    } else if (unused != NULL) {
        free(unused->known.host);
        free(unused->known.problem);
        free(unused->failure);
        unused->failure = NULL;
        unused->known = (struct client_node){ .id = broker->node_id,
                                              .host = text_dup(broker->host),
                                              .port = (uint16_t)broker->port };
    }
}

void nodes_learn(struct client *client, const struct metadata_response *response)
{
    for (int32_t i = 0; i < response->n_brokers && i < CLIENT_NODES_KNOWN; i++) {
        nodes_learn_one(client, &response->brokers[i]);
    }
    client->controller = response->controller_id;
}

bool client_add_node(struct client *client, int32_t id, struct text host, int32_t port)
{
    for (size_t i = 0; i < client->n_nodes; i++) {
        const struct client_node *known = &client->nodes[i]->known;
        if (known->id >= 0 && known->id != id && known->port == port &&
            text_is(host, known->host)) {
            return false;
        }
    }
    const struct metadata_response_broker broker = { .node_id = id, .host = host, .port = port };
    nodes_learn_one(client, &broker);
    return true;
}

void nodes_free(struct client *client)
{
    for (size_t i = 0; i < client->n_nodes; i++) {
        free(client->nodes[i]->known.host);
        free(client->nodes[i]->known.problem);
        free(client->nodes[i]->failure);
        free(client->nodes[i]);
    }
    free(client->nodes);
}
