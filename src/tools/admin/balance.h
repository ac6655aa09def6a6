/* Plans replica moves and preferred leaders so that each node has its share. It is a pure
 * computation on arrays. */
#ifndef CHRONIK_TOOLS_ADMIN_BALANCE_H
#define CHRONIK_TOOLS_ADMIN_BALANCE_H

#include <chronik/base/arena.h>

struct balance_node {
    bool is_open;  /* the node may get replicas and leaderships */
    int32_t rack;  /* nodes of the same rack have the same number */
    int64_t total; /* bytes of its disk; 0: unknown */
    int64_t room;  /* bytes that the node can take; INT64_MAX: unknown */

    /* The node's load, computed by balance_count() and balance_plan(). */
    int64_t bytes;
    int32_t replicas, leaders;
};

struct balance_partition {
    int32_t topic;  /* its number, from 0 */
    bool stays;     /* the partition must not move */
    int32_t *nodes; /* places in the array of nodes, in the assignment's order; changed by a plan */
    int32_t n_nodes;
    int64_t bytes;        /* of one replica */
    const uint8_t *ranks; /* of each node among the topic's leader racks; NULL: it has none */
};

struct balance {
    struct balance_node *nodes;
    size_t n_nodes;
    struct balance_partition *partitions;
    size_t n_partitions;
    int32_t n_topics;
    int64_t max_bytes; /* limit on the data copied */
    int64_t n_missing; /* set by a plan that ends at its limit of moves: roughly how many remain */
};

void balance_count(struct balance *balance);

/* Replicas move if a node has a fifth more than its share, or less than half of it, or if a
 * partition could span more racks, until all nodes are within 7 %. No partition ends up in fewer
 * racks than before. A partition gets a replica in its best leader rack, which becomes the first
 * replica, and gives up no leader rack for a worse rack. */
void balance_plan(struct balance *balance);

#endif
