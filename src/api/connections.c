/* The registry of client connections, and their traffic. */
#include <chronik/api/api.h>

#include <chronik/base/budget.h>
#include <chronik/coord/share_fetch.h>
#include <chronik/wire/api.h>
#include <stdio.h>

/* ---- traffic ----------------------------------------------------------------------------------*/

static void traffic_counts_add(struct traffic_counts *to, const struct traffic_counts *from)
{
    to->requests += from->requests;
    to->bytes_in += from->bytes_in;
    to->bytes_out += from->bytes_out;
    to->data_ops += from->data_ops;
    to->timed += from->timed;
    to->latency_ns += from->latency_ns;
}

static void traffic_start(struct traffic_window *window, uint64_t now_ns)
{
    *window = (struct traffic_window){ .since_ns = now_ns, .ends_ns = now_ns + TRAFFIC_WINDOW_NS };
}

/* Moves the windows until the current one contains `now_ns`. After two moves both are empty. */
static void traffic_advance(struct traffic_window *window, uint64_t now_ns)
{
    if (now_ns < window->ends_ns) {
        return;
    }
    uint64_t n_windows = (now_ns - window->ends_ns) / TRAFFIC_WINDOW_NS + 1;
    window->ends_ns += n_windows * TRAFFIC_WINDOW_NS;
    for (uint64_t i = 0; i < min_u64(n_windows, 2); i++) {
        traffic_counts_add(&window->older, &window->previous);
        window->previous = window->current;
        window->current = (struct traffic_counts){ 0 };
    }
}

struct traffic_rates traffic_rates(struct traffic_window *window, uint64_t now_ns)
{
    traffic_advance(window, now_ns);
    struct traffic_counts sum = window->previous;
    traffic_counts_add(&sum, &window->current);
    uint64_t span_ns =
        min_u64(now_ns - window->since_ns, 2 * TRAFFIC_WINDOW_NS - (window->ends_ns - now_ns));
    double seconds = (double)max_u64(span_ns, NS_PER_S) / (double)NS_PER_S;
    return (struct traffic_rates){ .requests = (double)sum.requests / seconds,
                                   .bytes_in = (double)sum.bytes_in / seconds,
                                   .bytes_out = (double)sum.bytes_out / seconds,
                                   .timed = (double)sum.timed / seconds,
                                   .latency_ms = (double)sum.latency_ns /
                                                 (double)(max_u64(sum.timed, 1) * NS_PER_MS) };
}

struct traffic_counts traffic_totals(const struct traffic_window *window)
{
    struct traffic_counts sum = window->older;
    traffic_counts_add(&sum, &window->previous);
    traffic_counts_add(&sum, &window->current);
    return sum;
}

/* ---- requests ---------------------------------------------------------------------------------*/

/* Returns true for the requests that well-behaved clients send once for each batch. */
static bool connection_api_is_data_op(const struct wire_api *api)
{
    return api == &wire_offset_commit || api == &wire_txn_offset_commit ||
           api == &wire_add_partitions_to_txn || api == &wire_add_offsets_to_txn ||
           api == &wire_end_txn || api == &wire_share_acknowledge;
}

/* Returns true for requests that wait on purpose, so that their latency indicates no problem. */
static bool connection_api_is_long_poll(const struct wire_api *api)
{
    return api == &wire_fetch || api == &wire_share_fetch || api == &wire_join_group ||
           api == &wire_sync_group || api == &wire_consumer_group_heartbeat ||
           api == &wire_share_group_heartbeat || api == &wire_streams_group_heartbeat;
}

/* Returns true for the requests that show that a connection carries commits, or soon will. */
static bool connection_api_precedes_commits(const struct wire_api *api)
{
    return api == &wire_offset_commit || api == &wire_txn_offset_commit ||
           api == &wire_offset_fetch || api == &wire_heartbeat ||
           api == &wire_consumer_group_heartbeat;
}

void connection_refresh(struct api_connection *connection, const struct request *request,
                        uint64_t now_ns)
{
    struct text client_id = text_head(request->header.client_id, CONNECTION_CLIENT_ID_MAX);
    if (client_id.data != NULL && !text_equal(client_id, text_of(connection->client_id))) {
        free(connection->client_id);
        connection->client_id = text_dup(client_id);
        connection->identity = connection->reader = 0;
    }
    if (connection_is_hammering(connection, now_ns) && list_empty(&connection->busy)) {
        list_push_back(&request->api->connections.busy, &connection->busy);
    }
    if (connection->last_api != request->entry) {
        connection->last_api = request->entry;
        connection->is_long_poll = connection_api_is_long_poll(request->entry->wire);
        connection->reroute.carries_commits |=
            connection_api_precedes_commits(request->entry->wire);
    }
    connection->traffic.current.data_ops += connection_api_is_data_op(request->entry->wire);
}

/* ---- what outlives a connection ---------------------------------------------------------------*/

static struct recent_client connection_client(const struct api_connection *connection)
{
    const struct login *login = &connection->login;
    return (struct recent_client){
        .id = text_of(connection->client_id),
        .software = text_of(login->software),
        .user = text_of(login_is_done(login) ? login->user : ""),
        .address = connection->address,
        .has_password = login->user != NULL && login->source == LOGIN_BY_METADATA,
    };
}

struct recent_client connection_client_of(const struct request *request)
{
    const struct api_connection *connection = request_connection(request);
    struct recent_client client = { .address = request->address };
    if (connection != NULL) {
        client = connection_client(connection);
    } else if (!text_is(request->principal.name, "ANONYMOUS")) {
        client.user = request->principal.name;
    }
    client.id = request->header.client_id;
    return client;
}

/* The slow path of connection_row(). */
__attribute__((noinline)) static struct recent_row *
connection_add_row(const struct request *request, enum recent_kind kind,
                   const struct uuid *topic_id)
{
    struct api_connection *connection = request_connection(request);
    const struct recent_client client = connection_client_of(request);
    struct recent_row *row = recent_add(&request->api->connections.recent, kind, &client, topic_id,
                                        loop_now_ns(request->api->loop));
    if (connection != NULL && login_is_done(&connection->login)) {
        connection->identity = row->identity;
    }
    return row;
}

/* Returns the row of the request's client, marked as seen now. */
static inline struct recent_row *connection_row(const struct request *request,
                                                enum recent_kind kind, const struct uuid *topic_id)
{
    const struct api_connection *connection = request_connection(request);
    struct recent_row *row = connection == NULL ? NULL
                                                : recent_touch(&request->api->connections.recent,
                                                               kind, connection->identity, topic_id,
                                                               loop_now_ns(request->api->loop));
    return row != NULL ? row : connection_add_row(request, kind, topic_id);
}

/* Returns false if the set had the topic. */
static bool topic_set_add(struct topic_set *set, const struct uuid *id)
{
    for (unsigned i = 1; i <= set->n; i++) { /* the newest first */
        if (uuid_equal(&set->ids[(set->n_added - i) % CONNECTION_TOPICS_MAX], id)) {
            return false;
        }
    }
    if (set->n < CONNECTION_TOPICS_MAX) {
        set->ids = mem_realloc_array(set->ids, ++set->n, sizeof *set->ids);
    }
    set->ids[set->n_added++ % CONNECTION_TOPICS_MAX] = *id;
    return true;
}

void connection_note_write(const struct request *request, const struct uuid *topic_id, size_t len,
                           enum reroute_producer producer)
{
    struct api_connection *connection = request_connection(request);
    if (connection != NULL) {
        connection->traffic.current.data_ops++;
        connection->reroute.producer = producer;
        topic_set_add(&connection->written, topic_id);
    }
    struct recent_row *row = connection_row(request, RECENT_USES, topic_id);
    row->written_ns = row->seen_ns;
    row->written_bytes += len;
}

/* The slow path of connection_note_read(). Returns NULL if there is nothing to note. */
__attribute__((noinline)) static struct recent_row *
connection_find_read_row(const struct request *request, const struct uuid *topic_id, size_t len)
{
    struct api_connection *connection = request_connection(request);
    if (!topic_set_add(&connection->read, topic_id) && len == 0) {
        return NULL;
    }
    return connection->read_row = connection_row(request, RECENT_USES, topic_id);
}

void connection_note_read(const struct request *request, struct topic_replicas *topic, size_t len)
{
    struct api_connection *connection = request_connection(request);
    struct recent_part *uses = &request->api->connections.recent.parts[RECENT_USES];
    uint64_t now_ns = topic->traffic.read_ns = loop_now_ns(request->api->loop);
    if (connection == NULL) {
        return;
    }
    connection->traffic.current.data_ops += len > 0;
    struct recent_row *row = connection->read_row;
    if (recent_keeps(uses, connection->read_row_ns) && row->identity == connection->identity &&
        uuid_equal(&row->topic_id, &topic->id)) {
        recent_mark_seen(uses, row, now_ns);
    } else if ((row = connection_find_read_row(request, &topic->id, len)) == NULL) {
        return;
    }
    row->read_ns = connection->read_row_ns = now_ns;
    row->read_bytes += len;
}

void connection_note_poll(struct request *request, const struct uuid *topic_id)
{
    struct topic_replicas *topic = replicas_topic_by_id(request->api->replicas, topic_id);
    if (topic != NULL && permits(request, ACL_TOPIC, text_of(topic->name), ACL_READ)) {
        struct recent_row *row = connection_row(request, RECENT_USES, topic_id);
        row->read_ns = topic->traffic.read_ns = row->seen_ns;
    }
}

/* Returns true for the errors that healthy clients get at their start or after a failover. They
 * must not hide a client's last real refusal. */
static bool connection_error_is_routine(enum kafka_error error)
{
    static const enum kafka_error ROUTINE[] = {
        KAFKA_LEADER_NOT_AVAILABLE,
        KAFKA_NOT_LEADER_OR_FOLLOWER,
        KAFKA_FENCED_LEADER_EPOCH,
        KAFKA_UNKNOWN_LEADER_EPOCH,
        KAFKA_NOT_COORDINATOR,
        KAFKA_COORDINATOR_LOAD_IN_PROGRESS,
        KAFKA_COORDINATOR_NOT_AVAILABLE,
        KAFKA_MEMBER_ID_REQUIRED,
        KAFKA_REBALANCE_IN_PROGRESS,
        KAFKA_CONCURRENT_TRANSACTIONS,
        KAFKA_FETCH_SESSION_ID_NOT_FOUND,
        KAFKA_INVALID_FETCH_SESSION_EPOCH,
    };
    bool is_routine = false;
    for (size_t i = 0; i < countof(ROUTINE); i++) {
        is_routine |= error == ROUTINE[i];
    }
    return is_routine;
}

void connection_note_refusal(const struct request *request, const struct uuid *topic_id,
                             enum kafka_error error)
{
    if (!connection_error_is_routine(error)) {
        struct recent_row *row = connection_row(
            request, uuid_is_zero(topic_id) ? RECENT_CONTACTS : RECENT_USES, topic_id);
        row->error = (int16_t)error;
        row->error_ns = row->seen_ns;
    }
}

void connection_note_error(struct api_connection *connection, const struct request *request)
{
    const struct wire_api *api = request->entry->wire;
    enum kafka_error error = (enum kafka_error)request->encoded_error;
    connection->errors++;
    connection->last_error = request->encoded_error;
    connection->last_error_ns = loop_now_ns(request->api->loop);
    if (api == &wire_produce) {
        return;
    }
    connection->last_error_topic = UUID_ZERO;
    if (error == KAFKA_UNSUPPORTED_SASL_MECHANISM) {
        const struct recent_client client = connection_client_of(request);
        recent_note_failure(&request->api->connections.recent, &client,
                            text_of("the listener does not offer the client's SASL mechanism"),
                            true, connection->last_error_ns);
    } else if (api != &wire_fetch && api != &wire_api_versions &&
               login_is_done(&connection->login)) {
        connection_note_refusal(request, &UUID_ZERO, error);
    }
}

/* ---- clients that hammer ----------------------------------------------------------------------*/

bool connection_is_hammering(struct api_connection *connection, uint64_t now_ns)
{
    const struct traffic_counts *counts = &connection->traffic.previous;
    traffic_advance(&connection->traffic, now_ns);
    return counts->requests > HAMMER_REQUESTS_PER_S * (TRAFFIC_WINDOW_NS / NS_PER_S) &&
           counts->data_ops < counts->requests / 2;
}

size_t connections_hammering(struct connections *connections, uint64_t now_ns,
                             struct api_connection **ret_worst)
{
    struct api_connection *worst = NULL;
    size_t n = 0;
    list_each (it, &connections->busy) {
        struct api_connection *c = container_of(it, struct api_connection, busy);
        if (!connection_is_hammering(c, now_ns)) {
            list_remove(&c->busy);
            continue;
        }
        n++;
        if (worst == NULL || c->traffic.previous.requests > worst->traffic.previous.requests) {
            worst = c;
        }
    }
    *ret_worst = worst;
    return n;
}

static void churn_count(struct connection_churn *churn, const struct api_connection *connection,
                        uint64_t now_ns)
{
    const char *client_id = connection->client_id != NULL ? connection->client_id : "";
    if (now_ns >= churn->closes.ends_ns) {
        traffic_advance(&churn->closes, now_ns);
        churn->votes = min_u64(churn->votes, churn->closes.previous.requests); /* old votes lapse */
    }
    churn->closes.current.requests++;
    if (churn->votes == 0) {
        churn->address = connection->address;
        snprintf(churn->client_id, sizeof churn->client_id, "%s", client_id);
    }
    bool is_suspect =
        memcmp(churn->address.ip, connection->address.ip, sizeof churn->address.ip) == 0 &&
        strcmp(churn->client_id, client_id) == 0;
    churn->votes = is_suspect ? churn->votes + 1 : churn->votes - 1;
}

/* ---- the registry -----------------------------------------------------------------------------*/

void connections_init(struct connections *connections, struct loop *loop, uint64_t memory_bytes,
                      uint64_t seed)
{
    *connections = (struct connections){ .next_id = 1 };
    map_init(&connections->all);
    list_init(&connections->busy);
    traffic_start(&connections->churn.closes, loop_now_ns(loop));
    recent_init(&connections->recent, budget_bytes(memory_bytes, BUDGET_RECENT_CLIENTS), seed,
                loop_now_ns(loop));
}

void connections_release(struct connections *connections)
{
    recent_release(&connections->recent);
    map_release(&connections->all);
}

void connections_add(struct connections *connections, struct api_connection *connection,
                     const struct net_address *address, const char *listener, uint64_t now_ns)
{
    connection->id = connections->next_id++;
    connection->address = *address;
    connection->listener = listener;
    connection->answered_ns = now_ns;
    traffic_start(&connection->traffic, now_ns);
    list_init(&connection->busy);
    list_init(&connection->share_sessions);
    rewinds_init(&connection->rewinds, &connections->n_rewinds);
    map_insert(&connections->all, &connection->node, hash_u64(0, connection->id));
}

void connections_remove(struct connections *connections, struct api_connection *connection,
                        uint64_t now_ns)
{
    if (now_ns - connection->traffic.since_ns < TRAFFIC_WINDOW_NS) {
        churn_count(&connections->churn, connection, now_ns);
    }
    if (connection->last_api != NULL && login_is_done(&connection->login)) {
        const struct recent_client client = connection_client(connection);
        recent_add(&connections->recent, RECENT_CONTACTS, &client, &UUID_ZERO, now_ns)->count++;
    }
    share_sessions_close(&connection->share_sessions);
    rewinds_release(&connection->rewinds);
    map_remove(&connections->all, &connection->node);
    list_remove(&connection->busy);
    free(connection->client_id);
    free(connection->written.ids);
    free(connection->read.ids);
}
