/* Tracks a starting node until its replicas are in sync. Only then may a rolling restart stop the
 * next node.
 *
 * A node serves as soon as it has started, but its replicas lack what was written while it was
 * down. If another node stopped now, partitions would have too few in-sync replicas and refuse
 * writes. Once a node has caught up it stays ready, even if it falls behind for a moment. */
#ifndef CHRONIK_REPLICA_CATCH_UP_H
#define CHRONIK_REPLICA_CATCH_UP_H

#include <chronik/io/timer.h>
#include <chronik/replica/scan.h>

struct replicas_behind {
    uint64_t partitions; /* replicas that are awaited */
    uint64_t offsets;    /* the sum of their ends, which shows progress */
};

struct catch_up {
    struct timer timer;
    bool done;
    struct replica_scan scan;
    uint64_t scan_ns;              /* no scan begins before */
    struct replicas_behind found;  /* by the scan so far */
    struct replicas_behind behind; /* at the last scan */
    uint64_t began_ns, moved_ns;   /* when `behind` changed last */
};

void catch_up_init(struct replicas *r);
void catch_up_stop(struct replicas *r);

/* Call when the node serves and its replicas exist. */
void catch_up_start(struct replicas *r);

/* At a stop, logs the partitions that fall below min.insync.replicas without this node. */
void catch_up_warn_under_min_isr(const struct replicas *r);

#endif
