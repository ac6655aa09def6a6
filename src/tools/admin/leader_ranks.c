/* Applies the topics' leader racks to a view of the cluster. A cluster without racks is not asked
 * for the setting. */
#include "leader_ranks.h"

#include <chronik/meta/features.h>
#include <chronik/meta/leader_racks.h>

const uint8_t **leader_ranks_read(struct admin *admin, const struct cluster_view *view)
{
    const uint8_t **all = arena_zalloc_array(&admin->arena, view->topics.n, sizeof *all);
    bool has_racks = false;
    for (size_t i = 0; i < view->n_nodes; i++) {
        has_racks |= view->nodes[i].rack.len > 0;
    }
    if (!has_racks || view->level < LEVEL_OF_TEAMS) {
        return all;
    }
    const struct text *values = topics_setting(admin, &view->topics, LEADER_RACKS_CONFIG);
    for (size_t t = 0; values != NULL && t < view->topics.n; t++) {
        if (values[t].len > 0) {
            uint8_t *ranks = arena_alloc_array(&admin->arena, view->n_nodes, sizeof *ranks);
            for (size_t i = 0; i < view->n_nodes; i++) {
                ranks[i] = (uint8_t)leader_racks_rank(values[t], view->nodes[i].rack);
            }
            all[t] = ranks;
        }
    }
    return all;
}

static unsigned leader_ranks_of(const struct cluster_view *view, const uint8_t *ranks, int32_t id)
{
    const struct node_view *node = ranks != NULL ? cluster_view_node(view, id) : NULL;
    return node != NULL ? ranks[node - view->nodes] : LEADER_RANK_UNLISTED;
}

/* Returns the first replica in order of preference, or the first that can take over; -1 if there is
 * no such replica. */
static int32_t leader_ranks_first(const struct cluster_view *view, const uint8_t *ranks,
                                  const struct topic *topic,
                                  const struct metadata_response_partition *p, bool takes_over)
{
    const struct list_partition_reassignments_response_partition *move =
        ranks != NULL ? cluster_view_reassignment(view, topic, p->partition_index) : NULL;
    int32_t n = p->n_replica_nodes - (move != NULL ? move->n_removing_replicas : 0), best = -1;
    for (int32_t i = 0; i < n; i++) {
        int32_t id = p->replica_nodes[i];
        struct text duty = takes_over ? cluster_view_node(view, id)->duty : TEXT_NULL;
        bool rests = duty.data != NULL && !text_is(duty, "active");
        if (takes_over && (rests || !ids_have(p->isr_nodes, p->n_isr_nodes, id))) {
            continue;
        }
        if (best < 0 || leader_ranks_of(view, ranks, id) < leader_ranks_of(view, ranks, best)) {
            best = id;
        }
    }
    return best;
}

int32_t leader_ranks_elect(const struct cluster_view *view, const uint8_t *ranks,
                           const struct topic *topic, const struct metadata_response_partition *p)
{
    int32_t best = leader_ranks_first(view, ranks, topic, p, true);
    bool wins = best == leader_ranks_first(view, ranks, topic, p, false) ||
                leader_ranks_of(view, ranks, best) < leader_ranks_of(view, ranks, p->leader_id);
    return wins ? best : p->leader_id;
}

struct leader_counts leader_ranks_count(struct admin *admin, const struct cluster_view *view)
{
    const uint8_t **ranks = leader_ranks_read(admin, view);
    struct leader_counts counts = {
        .preferred = arena_zalloc_array(&admin->arena, view->n_nodes, sizeof(int32_t)),
        .by_rack = arena_zalloc_array(&admin->arena, view->n_nodes, sizeof(int32_t)),
    };
    for (size_t t = 0; t < view->topics.n; t++) {
        const struct topic *topic = &view->topics.items[t];
        for (int32_t k = 0; k < topic->metadata->n_partitions; k++) {
            int32_t id =
                leader_ranks_first(view, ranks[t], topic, &topic->metadata->partitions[k], false);
            const struct node_view *node = cluster_view_node(view, id);
            if (node == NULL) {
                continue;
            }
            counts.preferred[node - view->nodes]++;
            if (leader_ranks_of(view, ranks[t], id) != LEADER_RANK_UNLISTED) {
                counts.by_rack[node - view->nodes]++;
            } else if (ranks[t] != NULL) {
                counts.n_outside++;
                counts.outside = topic;
            }
        }
    }
    return counts;
}
