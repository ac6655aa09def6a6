/* Rack-aware assignment (KIP-881) as a flow of minimum cost. Each partition is a unit of flow:
 *
 *   source ──> lot ──> hub ──> pool ──> member ──> sink
 *               └─────────────────────────^
 *
 *   lot   the partitions of a topic that have the same racks and the same previous owner
 *   hub   a topic and a rack; the topic's hub for NO_RACK leads to all subscribers
 *   pool  the members that have the same subscription and the same rack
 *
 * A partition that goes through a hub changes its owner, which costs 1. Reading from another rack
 * costs more than any chain of such changes. A member's k-th partition costs k times more than all
 * of that together, so balance comes first. If all members subscribe alike, their topics count as
 * one topic, and the size of the network hardly depends on the number of partitions. */
#include "assignor.h"
#include "min_cost.h"

enum { LOCALITY_FIRST_MEMBER = MIN_COST_SINK + 1 }; /* the node of member 0 */

struct locality_partition {
    const uint64_t *racks;
    uint32_t width, topic, previous, index;
};

struct locality {
    struct assign *assign;
    struct min_cost net;
    bool is_one_topic;
    int64_t remote_cost;
    uint32_t *hubs; /* nodes by topic and rack; 0: the rack has no subscriber */
    uint32_t *lots; /* nodes by partition */
};

static uint32_t *locality_hub(const struct locality *l, uint32_t topic, unsigned rack)
{
    return &l->hubs[(size_t)topic * (l->assign->n_racks + 1) + rack];
}

static int locality_pool_order(const struct assign_member *x, const struct assign_member *y)
{
    if (x->rack != y->rack) {
        return x->rack < y->rack ? -1 : 1;
    }
    if (x->n_topics != y->n_topics) {
        return x->n_topics < y->n_topics ? -1 : 1;
    }
    return x->topics == y->topics ? 0
                                  : memcmp(x->topics, y->topics, x->n_topics * sizeof *x->topics);
}

static int locality_member_order(const void *a, const void *b)
{
    const struct assign_member *x = *(const struct assign_member *const *)a;
    const struct assign_member *y = *(const struct assign_member *const *)b;
    int order = locality_pool_order(x, y);
    return order != 0 ? order : text_compare(x->id, y->id);
}

static void locality_link_hub(struct locality *l, uint32_t topic, unsigned rack, uint32_t pool)
{
    uint32_t *hub = locality_hub(l, topic, rack);
    if (*hub == 0) {
        *hub = min_cost_add_node(&l->net);
    }
    min_cost_add_edge(&l->net, *hub, pool, UINT32_MAX, 0);
}

static void locality_add_pools(struct locality *l)
{
    const struct assign *a = l->assign;
    const struct assign_member **order =
        arena_alloc_array(a->arena, a->n_members, sizeof(struct assign_member *));
    uint32_t pool = 0;
    for (size_t i = 0; i < a->n_members; i++) {
        order[i] = &a->members[i];
    }
    qsort(order, a->n_members, sizeof *order, locality_member_order);
    for (size_t i = 0; i < a->n_members && !l->net.is_too_large; i++) {
        const struct assign_member *member = order[i];
        if (i == 0 || locality_pool_order(order[i - 1], member) != 0) {
            pool = min_cost_add_node(&l->net);
            for (size_t k = 0; k < (l->is_one_topic ? 1 : member->n_topics); k++) {
                locality_link_hub(l, member->topics[k], NO_RACK, pool);
                if (member->rack != NO_RACK) {
                    locality_link_hub(l, member->topics[k], member->rack, pool);
                }
            }
        }
        min_cost_add_edge(&l->net, pool, LOCALITY_FIRST_MEMBER + (uint32_t)(member - a->members),
                          UINT32_MAX, 0);
    }
}

/* A member's load stays within one partition of its load in the balanced assignment. */
static void locality_add_members(struct locality *l, uint32_t width)
{
    const struct assign *a = l->assign;
    int64_t load_cost = l->remote_cost * (int64_t)(a->n_partitions * width + 1);
    uint32_t *loads = arena_zalloc_array(a->arena, a->n_members, sizeof *loads);
    for (size_t p = 0; p < a->n_partitions; p++) {
        loads[a->owners[p]]++;
    }
    for (size_t i = 0; i < a->n_members; i++) {
        uint32_t node = min_cost_add_node(&l->net);
        if (loads[i] > 0) {
            min_cost_add_edge(&l->net, node, MIN_COST_SINK, loads[i] - 1, 0);
            min_cost_add_edge(&l->net, node, MIN_COST_SINK, 1, load_cost * loads[i]);
        }
        min_cost_add_edge(&l->net, node, MIN_COST_SINK, 1, load_cost * (loads[i] + 1));
    }
}

static int locality_lot_order(const void *a, const void *b)
{
    const struct locality_partition *x = a, *y = b;
    if (x->topic != y->topic) {
        return x->topic < y->topic ? -1 : 1;
    }
    if (x->previous != y->previous) {
        return x->previous < y->previous ? -1 : 1;
    }
    return memcmp(x->racks, y->racks, x->width * sizeof *x->racks);
}

static int64_t locality_cost(const struct locality *l, const struct locality_partition *p,
                             unsigned rack)
{
    int64_t n_remote = p->width;
    for (uint32_t i = 0; i < p->width; i++) {
        n_remote -= (p->racks[i] & assign_rack_bit(rack)) != 0;
    }
    return n_remote * l->remote_cost;
}

static void locality_add_lots(struct locality *l, const uint32_t *previous, uint32_t width)
{
    const struct assign *a = l->assign;
    struct locality_partition *all = mem_zalloc_array(a->n_partitions, sizeof *all);
    for (uint32_t t = 0; t < a->n_topics; t++) {
        for (uint32_t i = 0, p = a->topics[t].first; i < a->topics[t].n_partitions; i++, p++) {
            all[p] = (struct locality_partition){ &a->racks[(size_t)p * width], width,
                                                  l->is_one_topic ? 0 : t, previous[p], p };
        }
    }
    qsort(all, a->n_partitions, sizeof *all, locality_lot_order);
    for (size_t next = 0; next < a->n_partitions && !l->net.is_too_large;) {
        const struct locality_partition *p = &all[next];
        uint32_t lot = min_cost_add_node(&l->net), n = 0;
        for (; next < a->n_partitions && locality_lot_order(p, &all[next]) == 0; next++, n++) {
            l->lots[all[next].index] = lot;
        }
        min_cost_add_edge(&l->net, MIN_COST_SOURCE, lot, n, 0);
        for (unsigned rack = NO_RACK; rack <= a->n_racks; rack++) {
            uint32_t hub = *locality_hub(l, p->topic, rack);
            int64_t cost = locality_cost(l, p, rack);
            if (hub != 0 && (rack == NO_RACK || cost < l->remote_cost * width)) {
                min_cost_add_edge(&l->net, lot, hub, n, cost + 1);
            }
        }
        if (p->previous != NO_MEMBER) {
            min_cost_add_edge(&l->net, lot, LOCALITY_FIRST_MEMBER + p->previous, n,
                              locality_cost(l, p, a->members[p->previous].rack));
        }
    }
    free(all);
}

void assign_by_racks(struct assign *a, const uint32_t *previous, uint32_t width, int64_t *budget)
{
    struct locality l = { .assign = a,
                          .is_one_topic = assign_all_subscribe_alike(a),
                          .remote_cost = (int64_t)a->n_members + 1 };
    size_t n_hubs = (l.is_one_topic ? 1 : a->n_topics) * (a->n_racks + 1);
    if (n_hubs > MIN_COST_EDGES_MAX) {
        return;
    }
    l.hubs = arena_zalloc_array(a->arena, n_hubs, sizeof *l.hubs);
    l.lots = arena_alloc_array(a->arena, a->n_partitions, sizeof *l.lots);
    min_cost_init(&l.net);
    locality_add_members(&l, width);
    locality_add_pools(&l);
    locality_add_lots(&l, previous, width);
    bool is_solved = min_cost_solve(&l.net, budget);
    for (size_t p = 0; is_solved && p < a->n_partitions; p++) {
        uint32_t node = l.lots[p];
        while (node >= LOCALITY_FIRST_MEMBER + a->n_members) {
            node = min_cost_follow(&l.net, node);
        }
        a->owners[p] = node - LOCALITY_FIRST_MEMBER;
    }
    min_cost_release(&l.net);
}
