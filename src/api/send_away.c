/* The answers by which a node without a lease sends its clients away. */
#include <chronik/api/send_away.h>

#include <chronik/api/api.h>
#include <chronik/replica/fetch.h>
#include <chronik/wire/api.h>

enum { SEND_AWAY_WAIT_MS = 100 }; /* of a fetch, for records that cannot come */

/* A new connection stays open, because a client may give up if it loses its only connection before
 * it has learned of the other brokers. */
static bool send_away_may_close(const struct request *request)
{
    const struct api_connection *connection = request_connection(request);
    return connection != NULL &&
           loop_now_ns(request->api->loop) > connection->traffic.since_ns + NS_PER_S;
}

/* Returns true if the Metadata request is the last of its connection. Some clients have a separate
 * connection for such requests, which gets no refusal. chronikctl lists all topics to show this
 * node's own view. */
static bool send_away_is_due(const struct request *request)
{
    const struct replicas *r = request->api->replicas;
    const struct metadata_request *in = request->body;
    const struct api_connection *connection = request_connection(request);
    if (!(r->may_be_replaced || r->is_outdated) || connection == NULL) {
        return false;
    }
    bool was_refused = connection->last_error == KAFKA_NOT_LEADER_OR_FOLLOWER;
    return in->n_topics > 0 ? was_refused || send_away_may_close(request)
                            : was_refused && !connection_is_own_tool(connection);
}

bool send_away_hides_leader(const struct request *request)
{
    return request->api->replicas->is_outdated || send_away_is_due(request);
}

enum request_outcome send_away_metadata_outcome(const struct request *request)
{
    return send_away_is_due(request) ? REQUEST_LAST : REQUEST_REPLY;
}

enum request_outcome send_away_coordinator_outcome(const struct request *request)
{
    bool closes = request->api->replicas->may_be_replaced && send_away_may_close(request) &&
                  !connection_is_own_tool(request_connection(request));
    return closes ? REQUEST_LAST : REQUEST_REPLY;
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
        connection->has_read_all = fetch->bytes == 0 && !fetch->is_refused;
    }
}
