/* How a node that has stayed without a lease sends its clients to other nodes.
 *
 * Such a node cannot tell whether it has been replaced, or whether no majority exists. In the first
 * case its clients must leave, but clients keep asking a node that answers. In the second case they
 * must still be able to read committed records. So the node serves each connection for as long as
 * it has something to give, and then makes the client look elsewhere:
 *
 *   - Connections with a waiting request are closed (server_send_away()).
 *   - A fetch is refused if the previous fetch of its connection found no records. Fetch sessions
 *     are not used, so that the refusal names every partition.
 *   - After a refusal, or after a connection's first second, Metadata names no leader in place of
 *     this node, and closes the connection.
 *   - FindCoordinator never names this node, and closes the connection.
 *
 * A client that finds no other node returns on a new connection, and can read again. A node that
 * knows its metadata to be outdated refuses every fetch, and never names itself as a leader. */
#ifndef CHRONIK_API_SEND_AWAY_H
#define CHRONIK_API_SEND_AWAY_H

#include <chronik/api/connections.h>

struct fetch;

/* Returns true if the Metadata response must not name this node as a leader. */
bool send_away_hides_leader(const struct request *request);

/* Return REQUEST_REPLY, or REQUEST_LAST if the client is to ask another node. */
enum request_outcome send_away_metadata_outcome(const struct request *request);
enum request_outcome send_away_coordinator_outcome(const struct request *request);

/* Call these before a fetch starts and when it has ended, if the node may have been replaced. */
void send_away_limit_fetch(const struct request *request, struct fetch *fetch);
void send_away_note_fetch(const struct request *request, const struct fetch *fetch);

#endif
