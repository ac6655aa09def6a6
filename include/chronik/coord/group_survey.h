/* A survey compares the groups that this node coordinates with the partitions that they read.
 *
 * A coordinator knows the committed offsets, and a partition's leader knows the log. So a survey
 * lists the groups' topics over many turns, and then calls every other node. The partitions of a
 * leader that does not respond in time stay unknown. Each judgement of a group also extends the
 * group's history. Scrapes and DescribeHealth requests have surveys of their own, and a monitor
 * repeats a survey of the active groups. */
#ifndef CHRONIK_COORD_GROUP_SURVEY_H
#define CHRONIK_COORD_GROUP_SURVEY_H

#include <chronik/base/map.h>
#include <chronik/base/progress.h>
#include <chronik/coord/groups.h>
#include <chronik/io/timer.h>

struct coord;
struct coord_asked;
struct group;

/* A partition that a group has committed or is assigned. */
struct survey_position {
    const struct image_topic *topic;
    int32_t partition;
    int64_t moved_ms; /* when the committed offset last changed; -1: there is no such offset */
    struct progress_facts facts;
    struct progress_verdict verdict;
};

enum survey_scope { SURVEY_ALL, SURVEY_ACTIVE, SURVEY_NAMED };

struct group_survey {
    /* Set by the caller; all other fields are zero. */
    struct coord *coord;
    enum survey_scope scope;
    const struct text *names; /* for SURVEY_NAMED */
    size_t n_names;
    void (*ready)(struct group_survey *survey);

    uint64_t n_offsets; /* out: of the listed groups */
    uint64_t n_listed;  /* out: groups, offsets and assigned partitions */
    int64_t now_ms;     /* out: the loop time at which the logs were known */

    int64_t limit_ms;   /* chronik.group.stall.ms */
    int64_t began_ms;   /* by the wall clock */
    bool has_markers;   /* the cluster has had transactions */
    struct map topics;  /* struct survey_topic, by id */
    struct map readers; /* struct survey_reader, by fetch_run_key() */
    struct arena arena; /* of both maps */
    struct survey_call *calls;
    unsigned n_calls, n_open;
    struct timer timeout;
    struct loop_task list;
    int32_t shard;  /* being scanned */
    uint64_t seed;  /* of that shard's map */
    uint64_t place; /* in that shard: map_scan(); or in `names` */
    struct survey_position *positions;
    size_t n_positions, positions_cap;
};

/* Calls `ready` when there is nothing more to wait for, but never from inside this function. */
void group_survey_start(struct group_survey *survey);
void group_survey_release(struct group_survey *survey);

/* Visits the next few groups of the scope. Returns false at the end, from where the next call
 * starts over. No group is visited twice. */
bool group_survey_scan(struct group_survey *survey,
                       void (*visit)(struct group_survey *survey, struct group *group));

/* After `ready`: fills `positions` with the group's partitions, those of each topic together. They
 * are valid until the next call, or the end of the turn. */
void group_survey_judge(struct group_survey *survey, struct group *group);

/* Like group_survey_judge(). A group that does not exist has no positions. */
void group_survey_judge_named(struct group_survey *survey, struct groups *groups, struct text id);

/* Answers the call of another node's survey. */
void group_survey_answer(struct coord *coord, struct coord_asked *asked);

struct group_monitor *group_monitor_new(struct coord *coord);
void group_monitor_free(struct group_monitor *monitor);

/* Brings the next survey forward, because members have new partitions. Accepts NULL. */
void group_monitor_hurry(struct group_monitor *monitor);

#endif
