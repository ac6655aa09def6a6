/* The journal's queue depth: how many groups may be in flight at a time.
 *
 * Most SSDs and cloud disks complete four writes almost as soon as one, so a greater depth lets an
 * append begin without waiting for the previous write. A disk that serialises writes, or limits
 * their number, does better with fewer and larger ones. The depth is found by hill climbing on one
 * signal, the mean time from an append's arrival to its durability: now and then a trial runs at
 * twice or half the depth. The greater depth has to win three trials in a row: it writes more
 * padding, and takes more CPU time. */
#ifndef CHRONIK_SRC_STORAGE_JOURNAL_DEPTH_H
#define CHRONIK_SRC_STORAGE_JOURNAL_DEPTH_H

#include <stdbool.h>
#include <stdint.h>

enum { DEPTH_MAX = 8 };

struct depth_tuner {
    unsigned depth;   /* in use now */
    unsigned settled; /* differs from `depth` during a trial */
    bool upwards;     /* the direction of the next trial */
    unsigned wins;    /* of trials at twice the settled depth, in a row */
    unsigned groups_left;
    uint64_t appends, wait_ns; /* sums of the current period */
    uint64_t settled_wait_ns;  /* the mean at the settled depth */
};

void depth_tuner_init(struct depth_tuner *tuner);

/* Records a durable group whose `appends` (at least one) have waited `wait_ns` in total. */
void depth_tuner_observe(struct depth_tuner *tuner, uint64_t appends, uint64_t wait_ns);

#endif
