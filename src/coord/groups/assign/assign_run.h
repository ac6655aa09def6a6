/* Computing the target assignment of a consumer, share or streams group, without holding up the
 * loop. A burst of changes starts one run:
 *
 *   collect  copies the assignor's input, in slices, as of one group epoch
 *   compute  runs the assignor, in a job unless the group is small
 *   write    appends the targets that differ, in slices, and last the target epoch
 *
 * The group goes on changing meanwhile; each such change raises its epoch, and the next run follows
 * this one. After a failed append, or without memory, a run starts over. */
#ifndef CHRONIK_SRC_COORD_GROUPS_ASSIGN_ASSIGN_RUN_H
#define CHRONIK_SRC_COORD_GROUPS_ASSIGN_ASSIGN_RUN_H

#include "coord/groups/internal.h"

#include <chronik/io/job.h>

/* A group's run, and the time of its next one. */
struct assign_queue {
    struct timer timer;
    struct loop_task step;
    struct assign_run *run;  /* NULL: none is under way */
    bool again;              /* the timer has fired during the run */
    uint64_t first_ns;       /* the first change since the timer last fired */
    uint64_t last_ns;        /* when the last target was written; 0: never */
    uint64_t delay_until_ns; /* set by the kind: no run begins before */
};

/* The first field of a kind's input and result. */
struct assign_run {
    struct epoch_group *group;
    struct arena arena;
    size_t n_members; /* of the group at the beginning */

    /* For `collect` to change. */
    int32_t epoch; /* of the target; the run ends early if the group has that target already */
    bool is_collected;
    size_t work; /* of the assignor, for loop_spend() */

    /* Private. */
    const struct assign_ops *ops;
    unsigned phase; /* enum assign_phase */
    struct job job;
    size_t n_written; /* members */
    size_t reserved;  /* bytes charged to the group */
};

struct assign_ops {
    size_t run_size;
    size_t job_work; /* from which a job pays */

    /* Optional: for the kind's own fields. Only a run that is still collecting may touch its group
     * in `release`. */
    void (*init)(struct assign_run *run);
    void (*release)(struct assign_run *run);

    /* Goes on as far as the turn's budget allows; called first in the turn of `init`. */
    enum kafka_error (*collect)(struct assign_run *run);

    /* Touches nothing but the run: it may be on a thread. */
    void (*compute)(struct assign_run *run);

    /* Adds the record of the run's member `i`, if the member is still there with another target. */
    void (*put_target)(struct assign_run *run, size_t i, struct coord_batch *batch);
};

void assign_init(struct epoch_group *group);

/* Notes a change. A run begins 20 ms after the last one and at most 100 ms after the first, but no
 * sooner than the group's assignment interval after the last target. */
void assign_schedule(struct epoch_group *group);

/* Forgets the changes, and ends the run, also while its job is on a thread. */
void assign_cancel(struct epoch_group *group);

/* Charges the group until the run ends, or refuses. Memory is admitted before it is allocated, as a
 * small request can subscribe to a whole cluster. */
enum kafka_error assign_run_reserve(struct assign_run *run, size_t bytes);

#endif
