/* Each phase finds the distances from the source (Bellman-Ford with a queue), and then saturates
 * all cheapest paths with blocking flows (Dinic). */
#include "min_cost.h"

enum { NO_ARC = UINT32_MAX };

/* An edge is an arc with an even index. The next arc is its reverse, whose room is the flow. */
struct min_cost_arc {
    uint32_t to, next, room;
    int64_t cost;
};

struct min_cost_node {
    uint32_t first;   /* of its arcs */
    uint32_t level;   /* 1 + the fewest arcs on a cheapest path from the source; 0: unreached */
    uint32_t *cursor; /* the link to the arc that is tried next */
    int64_t distance;
    bool is_queued;
};

void min_cost_init(struct min_cost *net)
{
    *net = (struct min_cost){ 0 };
    min_cost_add_node(net);
    min_cost_add_node(net);
}

void min_cost_release(struct min_cost *net)
{
    free(net->nodes);
    free(net->arcs);
}

uint32_t min_cost_add_node(struct min_cost *net)
{
    net->nodes = mem_grow(net->nodes, &net->nodes_cap, net->n_nodes + 1, sizeof *net->nodes);
    net->nodes[net->n_nodes] = (struct min_cost_node){ .first = NO_ARC };
    return (uint32_t)net->n_nodes++;
}

void min_cost_add_edge(struct min_cost *net, uint32_t from, uint32_t to, uint32_t capacity,
                       int64_t cost)
{
    if (net->n_arcs / 2 == MIN_COST_EDGES_MAX) {
        net->is_too_large = true;
        return;
    }
    net->arcs = mem_grow(net->arcs, &net->arcs_cap, net->n_arcs + 2, sizeof *net->arcs);
    net->arcs[net->n_arcs] = (struct min_cost_arc){ to, net->nodes[from].first, capacity, cost };
    net->nodes[from].first = (uint32_t)net->n_arcs++;
    net->arcs[net->n_arcs] = (struct min_cost_arc){ from, net->nodes[to].first, 0, -cost };
    net->nodes[to].first = (uint32_t)net->n_arcs++;
}

/* Returns true if the sink can be reached. */
static bool min_cost_find_distances(struct min_cost *net, uint32_t *queue, int64_t *budget)
{
    check(net->n_nodes > MIN_COST_SINK);
    for (size_t i = 0; i < net->n_nodes; i++) {
        net->nodes[i].distance = i == MIN_COST_SOURCE ? 0 : INT64_MAX;
    }
    queue[0] = MIN_COST_SOURCE;
    for (size_t head = 0, tail = 1; head != tail && *budget > 0; head++) {
        struct min_cost_node *from = &net->nodes[queue[head % net->n_nodes]];
        from->is_queued = false;
        for (uint32_t i = from->first; i != NO_ARC; i = net->arcs[i].next, --*budget) {
            const struct min_cost_arc *arc = &net->arcs[i];
            struct min_cost_node *to = &net->nodes[arc->to];
            if (arc->room == 0 || from->distance + arc->cost >= to->distance) {
                continue;
            }
            to->distance = from->distance + arc->cost;
            if (!to->is_queued && arc->to != MIN_COST_SINK) {
                to->is_queued = true;
                queue[tail++ % net->n_nodes] = arc->to;
            }
        }
    }
    return net->nodes[MIN_COST_SINK].distance != INT64_MAX;
}

static bool min_cost_is_admissible(const struct min_cost *net, const struct min_cost_node *from,
                                   const struct min_cost_arc *arc)
{
    return arc->room > 0 && from->distance + arc->cost == net->nodes[arc->to].distance;
}

/* Returns true if a cheapest path still has room. */
static bool min_cost_find_levels(struct min_cost *net, uint32_t *queue, int64_t *budget)
{
    for (size_t i = 0; i < net->n_nodes; i++) {
        net->nodes[i].level = i == MIN_COST_SOURCE;
        net->nodes[i].cursor = &net->nodes[i].first;
    }
    *budget -= (int64_t)net->n_nodes;
    queue[0] = MIN_COST_SOURCE;
    for (size_t head = 0, tail = 1; head < tail && queue[head] != MIN_COST_SINK; head++) {
        const struct min_cost_node *from = &net->nodes[queue[head]];
        for (uint32_t i = from->first; i != NO_ARC; i = net->arcs[i].next, --*budget) {
            const struct min_cost_arc *arc = &net->arcs[i];
            if (min_cost_is_admissible(net, from, arc) && net->nodes[arc->to].level == 0) {
                net->nodes[arc->to].level = from->level + 1;
                queue[tail++] = arc->to;
            }
        }
    }
    return net->nodes[MIN_COST_SINK].level != 0;
}

static void min_cost_augment(struct min_cost *net, const uint32_t *path, size_t n)
{
    uint32_t amount = UINT32_MAX;
    for (size_t i = 0; i < n; i++) {
        amount = (uint32_t)min_u64(amount, net->arcs[path[i]].room);
    }
    for (size_t i = 0; i < n; i++) {
        net->arcs[path[i]].room -= amount;
        net->arcs[path[i] ^ 1].room += amount;
    }
}

static void min_cost_blocking_flow(struct min_cost *net, uint32_t *path, int64_t *budget)
{
    for (size_t n = 0; *net->nodes[MIN_COST_SOURCE].cursor != NO_ARC && *budget > 0; --*budget) {
        uint32_t at = n > 0 ? net->arcs[path[n - 1]].to : MIN_COST_SOURCE;
        struct min_cost_node *node = &net->nodes[at];
        uint32_t i = *node->cursor;
        if (at == MIN_COST_SINK) {
            min_cost_augment(net, path, n);
            n = 0;
        } else if (i == NO_ARC) {
            node->level = 0; /* a dead end */
            n--;
        } else if (min_cost_is_admissible(net, node, &net->arcs[i]) &&
                   net->nodes[net->arcs[i].to].level == node->level + 1) {
            path[n++] = i;
        } else {
            node->cursor = &net->arcs[i].next;
        }
    }
}

bool min_cost_solve(struct min_cost *net, int64_t *budget)
{
    if (net->is_too_large) {
        return false;
    }
    uint32_t *scratch = mem_zalloc_array(net->n_nodes, sizeof *scratch);
    while (min_cost_find_distances(net, scratch, budget)) {
        while (*budget > 0 && min_cost_find_levels(net, scratch, budget)) {
            min_cost_blocking_flow(net, scratch, budget);
        }
    }
    free(scratch);
    return *budget > 0;
}

uint32_t min_cost_follow(struct min_cost *net, uint32_t from)
{
    struct min_cost_node *node = &net->nodes[from];
    for (;;) {
        uint32_t i = *node->cursor;
        if (i == NO_ARC) {
            check(node->first != NO_ARC);
            node->cursor = &node->first;
        } else if (i % 2 == 1 || net->arcs[i + 1].room == 0) {
            *node->cursor = net->arcs[i].next;
        } else {
            net->arcs[i + 1].room--;
            node->cursor = &net->arcs[i].next;
            return net->arcs[i].to;
        }
    }
}
