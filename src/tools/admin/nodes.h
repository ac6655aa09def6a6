/* The rule for a node that cannot be reached: a command that needs the node waits, within its
 * timeout, until the node responds or has left the cluster.
 *
 * Metadata cannot tell the latter in time, because it lists a fenced node for ten more seconds
 * (api_is_listed()). DescribeCluster leaves that node out at once. */
#ifndef CHRONIK_TOOLS_ADMIN_NODES_H
#define CHRONIK_TOOLS_ADMIN_NODES_H

#include "polling.h"

/* Repeats an ended call that has not reached its node. A call with a subject goes on after its node
 * has left, since another node takes the role. A change that is in doubt is not repeated. Reports
 * nothing, and returns false if the node has left. admin_finish() calls this function. */
bool nodes_await(struct admin *admin, struct client_call *call);

/* Begins a wait for a node, or for the successor in its role. */
struct polling nodes_begin_wait(struct admin *admin);

/* Reads the brokers for a request to all of them, without those that are unreachable and have left.
 * A node stays in the result if the wait for it has ended, so that the request to it fails. Returns
 * NULL after reporting a failure. */
const struct metadata_response *nodes_read_running(struct admin *admin);

#endif
