/* Counts which faults of the fault model happen together. */
#ifndef CHRONIK_TESTS_SIM_FAULTS_OVERLAPS_H
#define CHRONIK_TESTS_SIM_FAULTS_OVERLAPS_H

#include <stdbool.h>

struct life;
struct node;

enum disk_failure { DISK_ROLLED_BACK, DISK_DAMAGED, DISK_LOST, DISK_FAILURES };

enum overlap {
    OVERLAP_ANY,       /* the disk has failed, with or without another fault */
    OVERLAP_POWER_CUT, /* of another node */
    OVERLAP_BLACKOUT,  /* no node has power */
    OVERLAP_PAUSE,     /* of another node */
    OVERLAP_PARTITION, /* a cut or a firewall between two nodes */
    OVERLAPS,
};

struct overlaps {
    unsigned lives[DISK_FAILURES][OVERLAPS];
};

/* Notes the other faults from now on, until the node's replicas are intact and in the ISR again. */
void overlaps_count(struct life *life, const struct node *node, enum disk_failure failure);

void overlaps_add(struct overlaps *sum, const struct overlaps *more);
void overlaps_print(const struct overlaps *sum);

/* Returns true if every combination has occurred, except for blackouts, which are rare. */
bool overlaps_are_complete(const struct overlaps *sum);

#endif
