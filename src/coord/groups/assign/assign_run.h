/* One run of an assignor, for a group of any kind: the memory that it reserves, and its job. The
 * group may end the run at any time, also while the job is on its thread. */
#ifndef CHRONIK_SRC_COORD_GROUPS_ASSIGN_ASSIGN_RUN_H
#define CHRONIK_SRC_COORD_GROUPS_ASSIGN_ASSIGN_RUN_H

#include "coord/groups/internal.h"

#include <chronik/io/job.h>

/* Embedded in the assignor's input and result. The owner zeroes it and sets the first fields. */
struct assign_run {
    struct group *group;                    /* NULL: the run has ended */
    void (*assign)(struct assign_run *run); /* touches only the owner: it may be on a thread */
    void (*free)(struct assign_run *run);
    struct loop_task *write; /* deferred when `assign` has returned */

    bool is_assigned;

    /* Private. */
    struct job job;
    bool in_job;
    size_t reserved; /* bytes charged to the group */
};

/* Charges the group until the run ends, or refuses. Memory is admitted before it is allocated, as a
 * small request can subscribe to a whole cluster. */
enum kafka_error assign_run_reserve(struct assign_run *run, size_t bytes);

/* Calls `assign`: in a job, or at once. */
void assign_run_start(struct assign_run *run, bool in_job);

/* Refunds the memory, and calls `free`: at once, or when the job is done. */
void assign_run_end(struct assign_run *run);

#endif
