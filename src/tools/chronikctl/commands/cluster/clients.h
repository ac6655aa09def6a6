/* The clients that are connected to a cluster, or were recently. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_CLUSTER_CLIENTS_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_CLUSTER_CLIENTS_H

#include "tools/chronikctl/ctl.h"

struct connection_view {
    const struct describe_connections_response_connection *connection;
    int32_t node;
};

/* Sorted by client id, user, address and software, which together identify a client. */
struct clients {
    struct connection_view *items;
    size_t n;
    int32_t unsupported; /* a node without DescribeConnections, or -1 */
};

/* Asks every broker for its connections. A broker that fails is reported, and left out. */
void clients_read(struct ctl *ctl, const struct metadata_response *metadata,
                  struct clients *ret_clients);

/* The number of connections from `at` on that belong to the same client. */
size_t clients_span(const struct clients *clients, size_t at);

/* Adds one row of `client list` for these connections. */
void clients_put(struct ctl *ctl, const struct connection_view *views, size_t n,
                 struct output *output);

/* ---- clients_recent.c -------------------------------------------------------------------------*/

/* client list --recent */
void clients_list_recent(struct ctl *ctl);

/* For a plan: print notes that name the clients of these topics, or those that log in with the
 * passwords of these users, and the horizon. Neither function fails the command, and both do
 * nothing if the change is confirmed by --yes. They sort the names. */
void clients_note_topics(struct ctl *ctl, struct text *names, size_t n);
void clients_note_users(struct ctl *ctl, struct text *names, size_t n);

#endif
