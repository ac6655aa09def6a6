/* The answers by which a node without a lease sends its clients away. */
#include <chronik/api/send_away.h>

#include <chronik/api/api.h>
#include <chronik/replica/fetch.h>
#include <chronik/wire/api.h>

enum {
    SEND_AWAY_WAIT_MS = 100,    /* of a fetch, for records that cannot come */
    SEND_AWAY_READER_MS = 2000, /* between the fetches of a client that reads a backlog */
};

bool send_away_is_on(const struct api *api)
{
    return !replicas_serve(api->replicas, SERVES_LASTING_CONNECTIONS);
}

/* A new connection stays open, because a client may give up if it loses its only connection before
 * it has learned of the other brokers. A connection that reads a backlog stays open as well. */
static bool send_away_may_close(const struct request *request)
{
    const struct api_connection *connection = request_connection(request);
    return connection != NULL && request->received_ns > connection->traffic.since_ns + NS_PER_S &&
           request->received_ns > connection->fetched_ns + SEND_AWAY_READER_MS * NS_PER_MS;
}

/* Returns true if the Metadata request is the last of its connection. Some clients have a separate
 * connection for such requests, which gets no refusal. chronikctl lists all topics to show this
 * node's own view. */
static bool send_away_is_due(const struct request *request)
{
    const struct metadata_request *in = request->body;
    const struct api_connection *connection = request_connection(request);
    if (!send_away_is_on(request->api) || connection == NULL) {
        return false;
    }
    bool was_refused = connection->last_error == KAFKA_NOT_LEADER_OR_FOLLOWER;
    return in->n_topics > 0 ? was_refused || send_away_may_close(request)
                            : was_refused && !connection_is_own_tool(connection);
}

bool send_away_is_near(const struct api *api)
{
    return !replicas_serve(api->replicas, SERVES_PROMPT_METADATA);
}

bool send_away_hides_leader(const struct request *request)
{
    const struct metadata_request *in = request->body;
    const struct api_connection *connection = request_connection(request);
    bool wants_own_view =
        in->n_topics <= 0 && connection != NULL && connection_is_own_tool(connection);
    return (!replicas_serve(request->api->replicas, SERVES_READS) && !wants_own_view) ||
           send_away_is_due(request);
}

enum request_outcome send_away_metadata_outcome(const struct request *request)
{
    const struct metadata_request *in = request->body;
    /* The other clients ask again at once, and a failed refresh ends a consumer of kafka-python. */
    if (!replicas_serve(request->api->replicas, SERVES_RARE_METADATA) && in->n_topics > 0 &&
        request->login != NULL && request->login->library->refreshes_rarely) {
        return REQUEST_RESET;
    }
    return send_away_is_due(request) ? REQUEST_LAST : REQUEST_REPLY;
}

enum request_outcome send_away_coordinator_outcome(const struct request *request)
{
    bool closes = send_away_is_leaving(request) && send_away_may_close(request);
    return closes ? REQUEST_RESET : REQUEST_REPLY;
}

bool send_away_is_leaving(const struct request *request)
{
    const struct api_connection *connection = request_connection(request);
    return send_away_is_on(request->api) && connection != NULL &&
           !connection_is_own_tool(connection);
}

void send_away_limit_fetch(const struct request *request, struct fetch *fetch)
{
    fetch->is_refused = request_connection(request)->has_read_all;
    fetch->wait_ns = min_u64(fetch->wait_ns, SEND_AWAY_WAIT_MS * NS_PER_MS);
}

void send_away_note_fetch(const struct request *request, const struct fetch *fetch)
{
    struct api_connection *connection = request_connection(request);
    if (connection != NULL) {
        connection->fetched_ns = fetch->bytes > 0 ? loop_now_ns(request->api->loop) : 0;
        connection->has_read_all =
            send_away_is_on(request->api) && fetch->bytes == 0 && !fetch->is_refused;
    }
}
