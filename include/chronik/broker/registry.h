/* The schema registry's HTTP listener (chronik.registry.listener). */
#ifndef CHRONIK_BROKER_REGISTRY_H
#define CHRONIK_BROKER_REGISTRY_H

#include <chronik/api/login.h>
#include <chronik/io/timer.h>

struct broker;

struct registry_listener {
    struct http_server *http; /* NULL: there is no listener, or it is closed */
    const struct options_listener *options;
    const struct login_rules *passwords, *tokens; /* of other listeners; NULL: none takes those */
    struct list waiting;                          /* requests that wait, but not for a login */
    struct timer check;          /* of the metadata: this node's entry, and the topic's policy */
    struct meta_request *change; /* NULL: none is under way */
    uint64_t successes_total, refusals_total, failures_total;
};

/* Also for a node without the listener, which may lead the registry. The listeners are open. */
void registry_listener_open(struct broker *broker);

/* Call when the node begins to serve: tells the metadata whether it has the listener. */
void registry_listener_start(struct broker *broker);

/* Call before the coordinators stop. */
void registry_listener_close(struct broker *broker);

#endif
