/* Tracks whether this node's replicas are in the ISR. Only then may another node be stopped.
 *
 * Every replica counts, for as long as the node runs and whatever keeps it out of the ISR. A
 * replica that a reassignment is adding does not count yet: the partition keeps all its old
 * replicas until then, and those count. The node serves regardless, so no node waits for the
 * readiness of another node. */
#ifndef CHRONIK_REPLICA_CATCH_UP_H
#define CHRONIK_REPLICA_CATCH_UP_H

#include <chronik/base/bytes.h>
#include <chronik/io/timer.h>
#include <chronik/replica/scan.h>

struct replicas_behind {
    uint64_t partitions; /* replicas that are awaited */
    uint64_t offsets;    /* the sum of their ends, which shows progress */
    uint64_t lag;        /* the committed offsets that they lack */
};

struct catch_up {
    struct timer timer;
    bool is_started;
    bool done;              /* no replica is awaited at present */
    bool has_been_done;     /* at some time since the start */
    bool is_stalled;        /* the awaited replicas have made no progress for some seconds */
    bool is_falling_behind; /* they lack more than at `mark`, and still some of what they lacked */
    struct replica_scan scan;
    uint64_t scan_ns;              /* no scan begins before */
    struct replicas_behind found;  /* by the scan so far */
    struct replicas_behind behind; /* at the last scan */
    uint64_t began_ns, moved_ns;   /* when `behind` changed last */
    struct replicas_behind mark;   /* at a scan some seconds ago */
    uint64_t mark_ns;
};

void catch_up_init(struct replicas *r);
void catch_up_stop(struct replicas *r);

/* Call when the node serves and its replicas exist. */
void catch_up_start(struct replicas *r);

/* Call when the number of awaited replicas has changed. */
void catch_up_changed(struct replicas *r);

/* Appends the text of /readyz for a node that is not `done`. */
void catch_up_describe(const struct replicas *r, struct buf *to);

/* At a stop, logs the partitions that fall below min.insync.replicas without this node. */
void catch_up_warn_under_min_isr(const struct replicas *r);

#endif
