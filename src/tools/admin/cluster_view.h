/* A snapshot of the whole cluster: its nodes, the voters, and the replicas that are out of sync. */
#ifndef CHRONIK_TOOLS_ADMIN_CLUSTER_VIEW_H
#define CHRONIK_TOOLS_ADMIN_CLUSTER_VIEW_H

#include "topics.h"

struct node_view {
    int32_t id;
    struct text host; /* null: it is only known by its id */
    int32_t port;
    struct text rack;
    struct text duty;       /* null: unknown */
    struct text vote;       /* chronik.voter; null: unknown */
    bool is_only_broker;    /* process.roles=broker: it never becomes a voter */
    int64_t n_voters;       /* chronik.voters; 0: automatic, or unknown */
    struct text admin_host; /* where it listens for monitoring; null: unknown, or nowhere */
    uint16_t admin_port;    /* the default, unless its settings differ */
    bool is_offline;        /* fenced by the controller */
    bool is_removed;        /* offline for good: others get its vote and replicas */
    int error;              /* how asking it failed, -errno */
    int16_t level;          /* highest supported chronik.version; -1: unknown */
    int16_t disk_error;
    int64_t total, free;  /* bytes of its disks; -1: unknown */
    int32_t n_dirs;       /* log directories; 0: unknown */
    int64_t used;         /* of the fullest one's disk, in %; -1: unknown */
    struct text fullest;  /* its path */
    int64_t disk_limit;   /* chronik.disk.limit: how full that may get, in % */
    int32_t leads, holds; /* partitions */
    int32_t lacks;        /* partitions of which its replica should be in sync, and is not */
    int64_t behind;       /* largest lag of those replicas, in records; -1: unknown */

    bool has_only_cordoned_dirs;           /* cordoned.log.dirs covers its online directories */
    int64_t cordoned_total, cordoned_free; /* the cordoned parts of `total` and `free` */

    struct text start_awaits; /* set by the status checks if the node is starting */
    bool is_set_aside;        /* set by the status checks */
};

struct cluster_view {
    struct topics topics;
    struct node_view *nodes; /* sorted by id */
    size_t n_nodes;
    int32_t controller;     /* -1: none */
    struct text cluster_id; /* null: unknown */
    int16_t level;          /* chronik.version of the cluster; -1: it has none */
    const struct describe_quorum_response_partition *quorum;   /* NULL: unknown */
    const struct list_partition_reassignments_response *moves; /* NULL: unknown */
};

/* Returns false if no broker responds. */
bool cluster_view_collect(struct admin *admin, struct cluster_view *ret_view);

/* "offline", "unreachable", "disk failed", "draining", "resting", "catching up" or "online". */
const char *cluster_view_state(const struct node_view *node);

/* Returns true if the node is online or catching up. */
bool cluster_view_takes_replicas(const struct node_view *node);

/* The bytes that the node can take below chronik.disk.limit; INT64_MAX: unknown. */
int64_t cluster_view_room(const struct node_view *node);

/* "leader", "voter" or "observer" of the metadata; of a node that is unknown to vote the last. */
const char *cluster_view_role(const struct cluster_view *view, int32_t node);
bool cluster_view_votes(const struct cluster_view *view, int32_t node);

/* Returns true if the voter has lost its disk, and so its vote. Its node may be online. */
bool cluster_view_is_lost(const struct cluster_view *view,
                          const struct describe_quorum_response_replica_state *voter);

const struct node_view *cluster_view_node(const struct cluster_view *view, int32_t id);

/* Appends "3 (three.example:9092)". */
void cluster_view_put_node(const struct node_view *node, struct buf *out);

/* Returns NULL if the partition is not being reassigned. */
const struct list_partition_reassignments_response_partition *
cluster_view_reassignment(const struct cluster_view *view, const struct topic *topic,
                          int32_t partition);

/* Returns true if a reassignment is adding the replica on that node. */
bool cluster_view_is_added(const struct cluster_view *view, const struct topic *topic,
                           int32_t partition, int32_t node);

/* How many replicas of the partition should be in sync, and are not. */
int32_t cluster_view_out_of_sync(const struct cluster_view *view, const struct topic *topic,
                                 const struct metadata_response_partition *p);

#endif
