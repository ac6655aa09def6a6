/* Calls to the leader of the schema registry, from any node. They outlast elections and loads. */
#ifndef CHRONIK_COORD_REGISTRY_CLIENT_H
#define CHRONIK_COORD_REGISTRY_CLIENT_H

#include <chronik/coord/coord.h>
#include <chronik/coord/registry_call.h>

enum { REGISTRY_QUERY_S = 10 };

/* The caller embeds it, and sets the first three members. */
struct registry_query {
    /* One of the two, valid until `done`. Only a write creates the registry's topic. */
    struct registry_rest_request *rest;
    const struct registry_verify_request *verify;
    /* Gets the response, or NULL after REGISTRY_QUERY_S. Never called by registry_query_start(). */
    void (*done)(struct registry_query *query, const void *response);

    struct list link;
    struct coord *coord;
    struct coord_call call;
    struct meta *meta;
    struct meta_request *probe; /* asks the controller whether the topic exists; or NULL */
    struct timer timer;
    uint64_t deadline_ns;
};

/* The cluster must have LEVEL_OF_REGISTRY, and the coordinators must run. */
void registry_query_start(struct coord *coord, struct registry_query *query);

/* `done` will not be called. Harmless for a query that has ended. */
void registry_query_cancel(struct registry_query *query);

/* For coord_stop(): ends all queries without a response. */
void registry_queries_fail(struct coord *coord);

#endif
