/* One life with two faults on different nodes, and what its clients have waited. */
#ifndef CHRONIK_TESTS_SIM_TWO_FAULTS_TRIAL_H
#define CHRONIK_TESTS_SIM_TWO_FAULTS_TRIAL_H

#include "../life.h"

/* How much of the rule for impaired nodes is in effect. */
enum rule {
    RULE_ON,
    RULE_NO_SLOWNESS, /* chronik.slow.node.ms=0: only a shortage or a broken link counts */
    RULE_OFF,         /* the format level before LEVEL_OF_IMPAIRMENTS: no node is set aside */
    RULE_COUNT,
};

/* The waits that are compared. All but the first count from the second fault until the recovery. */
enum wait {
    WAIT_FIRST,    /* the busy partitions, before the second fault */
    WAIT_BUSY,     /* the same partitions afterwards */
    WAIT_QUIET,    /* partitions that are first written after the second fault */
    WAIT_INTERNAL, /* such partitions of __consumer_offsets and __transaction_state */
    WAIT_COUNT,
};

struct trial {
    uint64_t seed;
    enum lasting kinds[2];   /* the second kind may be LASTING_NONE */
    bool hits_controller[2]; /* as far as the first fault leaves the choice */
    enum rule rule;
    bool is_traced;
    int32_t nodes[2]; /* 0: the life chooses the node. A control gets the same nodes. */

    /* The results. */
    uint64_t waits_ms[WAIT_COUNT]; /* the longest of each kind */
    unsigned n_departures; /* the most times that an overloaded node has left the same ISR */
    bool was_set_aside;
    char failure[600]; /* of a checker; empty if there was none */
};

/* Returns true if the fault comes with a load above the node's capacity. */
static inline bool trial_overloads(enum lasting kind)
{
    return kind == LASTING_LIMITED_DISK || kind == LASTING_LIMITED_LINK;
}

/* Runs the life in a process of its own, and fills in the results. */
void trial_run(struct trial *trial);

#endif
