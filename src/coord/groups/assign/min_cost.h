/* A maximum flow of minimum cost in an acyclic network, by the primal-dual method. The time is
 * proportional to the number of edges times the number of distinct path costs, roughly. */
#ifndef CHRONIK_SRC_COORD_GROUPS_ASSIGN_MIN_COST_H
#define CHRONIK_SRC_COORD_GROUPS_ASSIGN_MIN_COST_H

#include <chronik/base/mem.h>

enum { MIN_COST_SOURCE, MIN_COST_SINK };
enum { MIN_COST_EDGES_MAX = 1 << 20 };

struct min_cost {
    struct min_cost_node *nodes;
    struct min_cost_arc *arcs;
    size_t n_nodes, nodes_cap, n_arcs, arcs_cap;
    bool is_too_large; /* edges beyond MIN_COST_EDGES_MAX were dropped */
};

/* The new network has a source and a sink. */
void min_cost_init(struct min_cost *net);
void min_cost_release(struct min_cost *net);

/* Nodes are numbered in the order in which they are added. */
uint32_t min_cost_add_node(struct min_cost *net);
void min_cost_add_edge(struct min_cost *net, uint32_t from, uint32_t to, uint32_t capacity,
                       int64_t cost);

/* Subtracts the visited arcs from `*budget`. Returns false if the budget does not suffice, or the
 * network is too large. */
bool min_cost_solve(struct min_cost *net, int64_t *budget);

/* Removes one unit of the solved flow that leaves the node, and returns the node to which the unit
 * went. The node's edges take turns. */
uint32_t min_cost_follow(struct min_cost *net, uint32_t from);

#endif
