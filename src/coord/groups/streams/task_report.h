/* The tasks and offsets that a heartbeat names.
 *
 * Sorting them may need a job, which cannot look at the group. So they are numbered by the
 * subtopology ids of the request first, and get the numbers of the group's topology afterwards.
 * Both numberings have the same order, so the sets stay sorted. */
#ifndef CHRONIK_SRC_COORD_GROUPS_STREAMS_TASK_REPORT_H
#define CHRONIK_SRC_COORD_GROUPS_STREAMS_TASK_REPORT_H

#include "topology.h"

/* A state directory may have offsets of an older topology. */
enum { TASK_REPORT_IDS_MAX = 2 * TOPOLOGY_SUBTOPOLOGIES_MAX };

struct task_report {
    struct tasks owned;
    struct task_offsets offsets, end_offsets;
    struct text unknown_id; /* once resolved: of owned tasks that were dropped; null: none were */

    /* private */
    struct topology named; /* only has subtopologies, and those only have ids */
};

/* Returns NULL if the request names too many subtopologies. */
struct task_report *task_report_parse(const struct streams_group_heartbeat_request *in,
                                      struct arena *arena);

/* Numbers the sets by `topology`, and drops what other subtopologies have. Call once. */
void task_report_resolve(struct task_report *report, const struct topology *topology);

#endif
