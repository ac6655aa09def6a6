/* What the files of a survey share (chronik/coord/group_survey.h). */
#ifndef CHRONIK_SRC_COORD_GROUPS_PROGRESS_SURVEY_H
#define CHRONIK_SRC_COORD_GROUPS_PROGRESS_SURVEY_H

#include "coord/groups/internal.h"

#include <chronik/coord/coord.h>
#include <chronik/coord/group_survey.h>

/* Parts of chronik.group.stall.ms. */
enum {
    SURVEYS_PER_LIMIT = 30,
    STEPS_PER_LIMIT = 5, /* comparisons of the lag; a commit counts as recent for one step */
};

/* The lag and the log's end just after a commit. */
struct track_step {
    int64_t ms, lag, end;
};

/* A group's history in one partition (tracks.c). Times are loop times, unless noted. */
struct track {
    struct map_node node;
    struct uuid topic_id;
    int32_t partition;
    uint32_t n_rises;     /* of the lag, from `rise` to `step` */
    bool waits;           /* records were waiting for a consumer at `seen_ms` */
    int64_t committed;    /* at `seen_ms`; -1: none */
    int64_t assigned_end; /* without a commit: the log's end at the assignment; -1: unknown */
    int64_t seen_ms, attended_ms;
    int64_t waiting, waited_ms, rewound_ms; /* as in struct progress_facts */
    struct track_step rise, step;

    /* By the wall clock: the member's assignment, and when it was last known to hold. */
    int64_t assigned_ms, owned_ms;
    uint64_t reader; /* that member's fetch_run_key(); 0: the partition has a commit */
};

/* ---- assigned.c -------------------------------------------------------------------------------*/

struct assigned_partition {
    const struct image_topic *topic;
    int32_t partition;
    struct text client_id, client_host; /* of the member */
    int64_t since_ms;                   /* wall-clock time of the group's last assignment */
};

typedef void assigned_visit(struct group *group, const struct assigned_partition *assigned);

/* Visits the existing partitions that the members have, unless the group is a share group. Returns
 * the number of items that it has read. */
size_t assigned_each(struct group *group, assigned_visit *visit);

/* ---- tracks.c ---------------------------------------------------------------------------------*/

/* Gives the partition a track if it has no commit. */
void tracks_note_uncommitted(struct group *group, const struct assigned_partition *assigned);

/* ---- survey.c ---------------------------------------------------------------------------------*/

/* Sets what the leader has told about the log. Returns the last stable offset if a transaction has
 * been holding that offset for a while, and otherwise -1. */
int64_t survey_get_log(const struct group_survey *survey, const struct image_topic *topic,
                       int32_t partition, struct progress_facts *facts);

/* Returns the number of records that the member has fetched since the assignment, or -1 if the
 * fetches may have been those of another program. */
int64_t survey_get_fetched(const struct group_survey *survey, const struct track *track);

/* Returns true if the wall-clock time lies within the last step. */
static inline bool survey_is_recent(const struct group_survey *survey, int64_t ms)
{
    return ms > survey->began_ms - survey->limit_ms / STEPS_PER_LIMIT;
}

#endif
