/* DescribeConnections (key 32120, private): a page of this broker's client connections, of its
 * recent clients, or of the last uses of its topics.
 *
 * A page ends when its share of a turn is used up, so it holds fewer connections where they have
 * many topics. The cursor is a place in the hash map: an item that exists during all pages
 * is listed exactly once, in no particular order.
 *
 * A confined request gets the clients that have logged in as the same user, or have tried to. */
#include "handlers.h"

#include <chronik/base/client_listing.h>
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
        .has_password = c->login.user != NULL && c->login.source == LOGIN_BY_METADATA,
    };
    row.topics_written = connection_topic_names(request, &c->written, &row.n_topics_written);
    row.topics_read = connection_topic_names(request, &c->read, &row.n_topics_read);
    const struct topic_set refusing = { .ids = &c->last_error_topic, .n = 1 };
    int32_t n_refusing;
    const struct text *names = connection_topic_names(request, &refusing, &n_refusing);
    row.last_error_topic = n_refusing > 0 ? names[0] : text_of("");
    return row;
}

/* Each of these functions adds an item to the page, and returns its cost in PAGE_ITEMS. */

static unsigned listing_add_connection(struct request *request, struct map_node *node)
{
    const struct describe_connections_request *in = request->body;
    struct describe_connections_response *out = request->reply;
    struct api_connection *c = container_of(node, struct api_connection, node);
    if (in->is_confined &&
        (c->login.user == NULL || !text_is(request->principal.name, c->login.user))) {
        return 1;
    }
    out->connections =
        request_grow(request, out->connections, out->n_connections, sizeof *out->connections);
    out->connections[out->n_connections++] = connection_describe(request, c);
    return 1 + c->written.n + c->read.n;
}

static int64_t listing_age_ms(const struct request *request, uint64_t then_ns)
{
    return then_ns != 0 ? (int64_t)((loop_now_ns(request->api->loop) - then_ns) / NS_PER_MS) : -1;
}

static unsigned listing_add_topic(struct request *request, struct map_node *node)
{
    struct describe_connections_response *out = request->reply;
    const struct topic_replicas *topic = container_of(node, struct topic_replicas, by_id);
    if (permits(request, ACL_TOPIC, text_of(topic->name), ACL_DESCRIBE)) {
        out->topics = request_grow(request, out->topics, out->n_topics, sizeof *out->topics);
        out->topics[out->n_topics++] = (struct describe_connections_response_topic){
            .name = request_text(request, topic->name),
            .known_ms = listing_age_ms(request, topic->traffic.since_ns),
            .write_age_ms = listing_age_ms(request, topic->traffic.written_ns),
            .read_age_ms = listing_age_ms(request, topic->traffic.read_ns),
        };
    }
    return 1;
}

static unsigned listing_add_recent(struct request *request, struct map_node *node)
{
    const struct describe_connections_request *in = request->body;
    struct describe_connections_response *out = request->reply;
    struct recent_row *row = container_of(node, struct recent_row, node);
    const struct topic_set topic = { .ids = &row->topic_id, .n = in->listing == LISTING_USES };
    int32_t n_topics;
    const struct text *names = connection_topic_names(request, &topic, &n_topics);
    if (n_topics < (int32_t)topic.n ||
        (in->is_confined &&
         !recent_belongs_to(&request->api->connections.recent, row, request->principal.name))) {
        return 1;
    }
    char host[NET_ADDRESS_TEXT];
    const struct recent_client client = recent_client_of(row);
    struct text software = api_message(request, client.software);
    struct text software_name = text_cut(&software, ' ');
    out->recent = request_grow(request, out->recent, out->n_recent, sizeof *out->recent);
    out->recent[out->n_recent++] = (struct describe_connections_response_recent){
        .client_id = api_message(request, client.id),
        .software_name = software_name,
        .software_version = software.len > 0 ? software : text_of(""),
        .user = row->has_user ? api_message(request, client.user) : text_of("ANONYMOUS"),
        .host = request_text(request, net_format_ip(&row->address, host)),
        .has_password = row->has_password,
        .topic = n_topics > 0 ? names[0] : text_of(""),
        .seen_age_ms = listing_age_ms(request, row->seen_ns),
        .write_age_ms = listing_age_ms(request, row->written_ns),
        .read_age_ms = listing_age_ms(request, row->read_ns),
        .written_bytes = (int64_t)row->written_bytes,
        .read_bytes = (int64_t)row->read_bytes,
        .count = (int64_t)row->count,
        .error = row->error,
        .error_age_ms = listing_age_ms(request, row->error_ns),
        .reason = request_text(request, in->listing == LISTING_FAILURES ? recent_reason(row) : ""),
    };
    return 2;
}

/* Says how far back the listing is complete, and which other nodes the caller has to ask. */
static void listing_set_horizon(struct request *request, uint64_t forgotten_ns)
{
    struct describe_connections_response *out = request->reply;
    const struct api *api = request->api;
    const struct image *image = meta_image(api->meta);
    uint64_t since_ns = max_u64(api->connections.recent.since_ns, forgotten_ns);
    out->horizon_cause = forgotten_ns != 0 ? HORIZON_EVICTION : HORIZON_START;
    for (size_t i = 0; i < api->n_brokers; i++) {
        if (api->brokers[i].left_ns > since_ns && image_broker(image, api->brokers[i].id) == NULL) {
            since_ns = api->brokers[i].left_ns;
            out->horizon_cause = HORIZON_REMOVAL;
        }
    }
    out->horizon_ms = (int64_t)((loop_now_ns(api->loop) - since_ns) / NS_PER_MS);
    out->n_nodes = (int32_t)image_broker_count(image);
    out->nodes = request_alloc(request, (size_t)out->n_nodes, sizeof *out->nodes);
    for (int32_t i = 0; i < out->n_nodes; i++) {
        out->nodes[i] = image_broker_at(image, (size_t)i)->id;
    }
}

static void listing_add_page(struct request *request, const struct map *map,
                             unsigned (*add)(struct request *request, struct map_node *node))
{
    const struct describe_connections_request *in = request->body;
    struct describe_connections_response *out = request->reply;
    uint64_t place = (uint64_t)in->cursor;
    struct map_node *bucket = NULL;
    unsigned n_items = 0;
    while (n_items < PAGE_ITEMS && (bucket = map_scan(map, &place)) != NULL) {
        for (struct map_node *node = bucket; node != NULL; node = node->chain) {
            n_items += add(request, node);
        }
    }
    loop_spend(request->api->loop, 2 * (uint64_t)n_items);
    out->next_cursor = bucket != NULL ? (int64_t)place : 0;
}

void handle_describe_connections(struct request *request)
{
    static const enum recent_kind PARTS[] = { [LISTING_USES] = RECENT_USES,
                                              [LISTING_CONTACTS] = RECENT_CONTACTS,
                                              [LISTING_FAILURES] = RECENT_FAILURES };
    const struct describe_connections_request *in = request->body;
    struct describe_connections_response *out = request->reply;
    struct api *api = request->api;
    if (!in->is_confined && authorize_cluster(request, ACL_DESCRIBE) != KAFKA_NONE) {
        out->error = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    } else if (in->listing < 0 || in->listing >= LISTING_KIND_COUNT) {
        out->error = KAFKA_INVALID_REQUEST;
    } else if (in->listing == LISTING_CONNECTIONS) {
        listing_add_page(request, &api->connections.all, listing_add_connection);
    } else if (in->listing == LISTING_TOPICS) {
        listing_add_page(request, &api->replicas->by_id, listing_add_topic);
        listing_set_horizon(request, 0);
    } else {
        const struct recent_part *part = &api->connections.recent.parts[PARTS[in->listing]];
        listing_add_page(request, &part->rows, listing_add_recent);
        listing_set_horizon(request, part->forgotten_ns);
    }
    request_reply(request);
}
