/* The preferred leaders of a cluster, as a client derives them (chronik/meta/leader_racks.h). */
#ifndef CHRONIK_TOOLS_ADMIN_LEADER_RANKS_H
#define CHRONIK_TOOLS_ADMIN_LEADER_RANKS_H

#include "cluster_view.h"

/* Returns the rank of each of the view's nodes, for each of its topics. A topic's entry is NULL if
 * the topic has no leader racks, or its settings cannot be read. */
const uint8_t **leader_ranks_read(struct admin *admin, const struct cluster_view *view);

/* Returns the partition's leader after a preferred election. `ranks` are those of the topic. */
int32_t leader_ranks_elect(const struct cluster_view *view, const uint8_t *ranks,
                           const struct topic *topic, const struct metadata_response_partition *p);

struct leader_counts {
    int32_t *preferred; /* for each of the view's nodes, the partitions that prefer the node */
    int32_t *by_rack;   /* the part of `preferred` for which the node is in a leader rack */
    int32_t n_outside;  /* partitions that have leader racks, but no replica there */
    const struct topic *outside; /* a topic with such a partition */
};

struct leader_counts leader_ranks_count(struct admin *admin, const struct cluster_view *view);

#endif
