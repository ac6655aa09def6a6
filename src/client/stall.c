/* Reports what a client has been waiting for since more than a second: a connection, a response, or
 * the end of an error that it retries. The timer runs only while calls are in flight. */
#include "internal.h"

#include <chronik/wire/error.h>

enum { STALL_MS = 1000, STALL_POLL_MS = 200 };

static bool stall_is_due(const struct client *client, uint64_t since_ns, uint64_t allowed_ms)
{
    return client->on_stall != NULL &&
           loop_now_ns(client->loop) - since_ns >= (STALL_MS + allowed_ms) * NS_PER_MS;
}

void client_node_put_address(const struct client_node *node, struct buf *out)
{
    bool is_v6 = strchr(node->host, ':') != NULL;
    buf_printf(out, "%s%s%s:%u", is_v6 ? "[" : "", node->host, is_v6 ? "]" : "", node->port);
}

/* Completes the sentence with the addresses that have failed, reports it, and releases it. */
static void stall_report(struct client *client, struct buf *text)
{
    enum client_stall kind = CLIENT_STALL_SLOW;
    for (size_t i = 0; i < client->n_nodes; i++) {
        const struct node *node = client->nodes[i];
        bool is_unreachable = node->failure != NULL && !node->known.has_accepted;
        kind = is_unreachable ? CLIENT_STALL_UNREACHABLE : kind;
        if (is_unreachable || (node->known.error != 0 && node->connection == NULL)) {
            buf_printf(text, "; ");
            client_node_put_failure(&node->known, text);
        }
    }
    buf_put_u8(text, '\0');
    client->on_stall(client->stall_arg, kind, (char *)text->data);
    buf_release(text);
}

void stall_check_direction(const struct node *failed)
{
    struct client *client = failed->client;
    const struct client_node *server = NULL;
    struct buf text = { 0 };
    for (size_t i = 0; i < client->n_nodes; i++) {
        const struct client_node *node = &client->nodes[i]->known;
        if (node->has_answered && node->id >= 0) {
            return;
        }
        server = node->has_answered && node->is_bootstrap ? node : server;
    }
    if (server == NULL || failed->known.id < 0 || failed->known.has_accepted ||
        client->is_misdirected || client->on_stall == NULL) {
        return;
    }
    client->is_misdirected = true;
    buf_printf(&text, "the bootstrap server ");
    client_node_put_address(server, &text);
    buf_printf(&text, " answers, but node %d cannot be reached: %s", failed->known.id,
               failed->failure);
    buf_put_u8(&text, '\0');
    client->on_stall(client->stall_arg, CLIENT_STALL_MISDIRECTED, (char *)text.data);
    buf_release(&text);
}

void stall_retrying(struct client *client, uint64_t since_ns, const char *what, int32_t partition,
                    int16_t error)
{
    struct buf text = { 0 };
    if (stall_is_due(client, since_ns, 0)) {
        buf_printf(&text, partition >= 0 ? "%s-%d" : "%s", what, partition);
        buf_printf(&text, ": %s", error != KAFKA_NONE ? kafka_error_text(error) : "no response");
        text.len -= text.data[text.len - 1] == '.';
        stall_report(client, &text);
    }
}

void stall_check(struct timer *timer)
{
    struct client *client = container_of(timer, struct client, stall_timer);
    struct buf text = { 0 };
    for (size_t i = 0; i < client->n_nodes; i++) {
        const struct node *node = client->nodes[i];
        const char *state;
        const struct client_call *call = connection_oldest_call(node->connection, &state);
        const struct fetch_request *poll = call && call->api == &wire_fetch ? call->request : NULL;
        if (call != NULL &&
            stall_is_due(client, call->began_ns, poll != NULL ? (uint64_t)poll->max_wait_ms : 0)) {
            buf_printf(&text, "%s", text.len > 0 ? " and " : "");
            if (node->known.id >= 0) {
                buf_printf(&text, "node %d at ", node->known.id);
            }
            client_node_put_address(&node->known, &text);
            buf_printf(&text, " (%s%s)", state, call->is_sent ? call->api->name : "");
        }
    }
    if (text.len > 0) {
        stall_report(client, &text);
    }
    stall_watch(client);
}

void stall_watch(struct client *client)
{
    if (client->on_stall != NULL && client->n_calls > 0 && !timer_is_set(&client->stall_timer)) {
        timer_set_in(&client->stall_timer, STALL_POLL_MS * NS_PER_MS);
    }
}
