/* DescribeConnections (key 32120, private): a page of this broker's client connections.
 *
 * A page ends when its share of a turn is used up, so it holds fewer connections where they have
 * many topics. The cursor is a place in the hash map: a connection that stays open during all pages
 * is listed exactly once, in no particular order.
 *
 * A confined request gets the connections that have logged in as the same user. */
#include "handlers.h"

#include <chronik/wire/api.h>

enum { PAGE_ITEMS = 500 }; /* connections and topics of a page: about a million instructions */

/* Leaves out topics that were deleted, and those that the caller may not describe. */
static struct text *connection_topic_names(struct request *request, const struct topic_set *set,
                                           int32_t *ret_n)
{
    const struct image *image = meta_image(request->api->meta);
    struct text *names = request_alloc(request, set->n, sizeof *names);
    int32_t n = 0;
    for (unsigned i = 0; i < set->n; i++) {
        const struct image_topic *topic = image_topic_by_id(image, &set->ids[i]);
        if (topic != NULL && permits(request, ACL_TOPIC, text_of(topic->name), ACL_DESCRIBE)) {
            names[n++] = request_text(request, topic->name);
        }
    }
    *ret_n = n;
    return names;
}

static struct describe_connections_response_connection connection_describe(struct request *request,
                                                                           struct api_connection *c)
{
    char host[NET_ADDRESS_TEXT];
    uint64_t now_ns = loop_now_ns(request->api->loop);
    struct traffic_rates rates = traffic_rates(&c->traffic, now_ns);
    struct traffic_counts totals = traffic_totals(&c->traffic);
    struct text software = request_text(request, c->login.software ? c->login.software : " ");
    struct text software_name = text_cut(&software, ' ');
    struct describe_connections_response_connection row = {
        .id = (int64_t)c->id,
        .client_id = request_text(request, c->client_id != NULL ? c->client_id : ""),
        .software_name = software_name,
        .software_version = software,
        .user = api_message(request, text_of(c->login.user != NULL ? c->login.user : "ANONYMOUS")),
        .host = request_text(request, net_format_ip(&c->address, host)),
        .port = c->address.port,
        .listener = text_of(c->listener),
        .age_ms = (int64_t)((now_ns - c->traffic.since_ns) / NS_PER_MS),
        .idle_ms = (int64_t)((now_ns - c->answered_ns) / NS_PER_MS),
        .last_request = text_of(c->last_api != NULL ? c->last_api->wire->name : ""),
        .requests = (int64_t)totals.requests,
        .bytes_in = (int64_t)totals.bytes_in,
        .bytes_out = (int64_t)totals.bytes_out,
        .requests_per_s = rates.requests,
        .bytes_in_per_s = rates.bytes_in,
        .bytes_out_per_s = rates.bytes_out,
        .is_hammering = connection_is_hammering(c, now_ns),
        .has_more_topics = c->written.n_added > c->written.n || c->read.n_added > c->read.n,
        .timed_per_s = rates.timed,
        .latency_ms = rates.latency_ms,
        .errors = (int64_t)c->errors,
        .last_error = c->last_error,
        .last_error_age_ms = c->errors > 0 ? (int64_t)((now_ns - c->last_error_ns) / NS_PER_MS) : 0,
        .throttled_ms = (int64_t)(c->throttled_ns / NS_PER_MS),
    };
    row.topics_written = connection_topic_names(request, &c->written, &row.n_topics_written);
    row.topics_read = connection_topic_names(request, &c->read, &row.n_topics_read);
    const struct topic_set refusing = { .ids = &c->last_error_topic, .n = 1 };
    int32_t n_refusing;
    const struct text *names = connection_topic_names(request, &refusing, &n_refusing);
    row.last_error_topic = n_refusing > 0 ? names[0] : text_of("");
    return row;
}

void handle_describe_connections(struct request *request)
{
    const struct describe_connections_request *in = request->body;
    struct describe_connections_response *out = request->reply;
    uint64_t place = (uint64_t)in->cursor;
    struct map_node *bucket = NULL;
    unsigned n_items = 0;

    out->error = (int16_t)(in->is_confined ? KAFKA_NONE : authorize_cluster(request, ACL_DESCRIBE));
    if (out->error != KAFKA_NONE) {
        request_reply(request);
        return;
    }
    while (n_items < PAGE_ITEMS &&
           (bucket = map_scan(&request->api->connections.all, &place)) != NULL) {
        for (struct map_node *node = bucket; node != NULL; node = node->chain) {
            struct api_connection *c = container_of(node, struct api_connection, node);
            if (in->is_confined &&
                (c->login.user == NULL || !text_is(request->principal.name, c->login.user))) {
                n_items++;
                continue;
            }
            out->connections = request_grow(request, out->connections, out->n_connections,
                                            sizeof *out->connections);
            out->connections[out->n_connections++] = connection_describe(request, c);
            n_items += 1 + c->written.n + c->read.n;
        }
    }
    loop_spend(request->api->loop, 2 * (uint64_t)n_items);
    out->next_cursor = bucket != NULL ? (int64_t)place : 0;
    request_reply(request);
}
