/* Groups of every type, with their members and offsets. The start offsets of a share group stand in
 * the place of committed offsets. */
#ifndef CHRONIK_TOOLS_ADMIN_GROUPS_H
#define CHRONIK_TOOLS_ADMIN_GROUPS_H

#include "topics.h"

#include <chronik/base/progress.h>
#include <chronik/client/membership.h>

struct group_commit {
    struct text topic;
    int32_t partition;
    int64_t offset;
    int32_t leader_epoch; /* -1: unknown */
    int64_t behind_ms;    /* age of the oldest unread record; -1: unknown */
    int64_t lag;          /* as a share coordinator reports it; -1: the distance to the end */
    int64_t next_record;  /* the offset of that oldest unread record; -1: unknown */
};

/* A partition that the group has committed or is assigned. */
struct group_position {
    struct text topic;
    int32_t partition;
    struct group_commit *commit; /* NULL: there is none */
    struct progress_facts facts;
    struct progress_verdict verdict;
    int64_t unchanged_ms;      /* since the committed offset last changed; -1: unknown */
    int64_t retention_left_ms; /* for the oldest unread record; -1: unlimited or unknown */
    int64_t retention_bytes;   /* of the topic, if records are unread; 0: unlimited or unknown */
};

struct group_assignment {
    const struct member_assignment_topic *topics;
    int32_t n_topics;
};

struct group_member {
    struct text id, client, host;
    struct text instance;              /* null unless the member is static */
    struct group_assignment now, then; /* the current and the target assignment */
    struct group_assignment standby;   /* of a member of a streams group */
    int32_t epoch;                     /* -1: the member is of the classic protocol */
    int8_t protocol;                   /* of the member: 0 classic, 1 newer, -1 unknown */
};

struct group {
    struct text id;
    int32_t node;                  /* its coordinator */
    struct text type, state;       /* null: unknown */
    struct text protocol;          /* "consumer", "connect", …; null: unknown, or none */
    struct text assignor;          /* empty: none */
    int32_t epoch, assigned_epoch; /* -1: the group is a classic one */
    int16_t error;                 /* why its coordinator is unavailable; else KAFKA_NONE */
    bool is_unanswered;            /* with that error: no response came */
    struct group_member *members;
    int32_t n_members; /* -1: its coordinator does not know the group */
    struct group_commit *commits;
    int32_t n_commits;
    const struct describe_health_response_rebalance *history; /* NULL: unknown */
    struct group_position *positions;                         /* sorted; after groups_judge() */
    size_t n_positions;
};

struct groups {
    struct group *items;
    size_t n;
};

/* Lists all groups, sorted by id. Returns false if a broker fails or refuses. */
bool groups_list(struct admin *admin, const struct metadata_response *metadata,
                 struct groups *ret_groups);

/* Returns false after reporting that a list would lack groups, because a partition of
 * __consumer_offsets has no leader. `metadata` must describe all topics. */
bool groups_check_coordinators(struct admin *admin, const struct metadata_response *metadata);

/* Finds the coordinators of these groups, which need not exist. Fails like groups_list(). */
bool groups_find(struct admin *admin, const char *const *names, size_t n,
                 struct groups *ret_groups);

/* Finds the named groups, expanding patterns. Failures are reported. */
bool groups_find_named(struct admin *admin, const struct metadata_response *metadata,
                       struct names names, struct groups *ret_groups);

/* Like admin_request(), for a request to the group's coordinator, wherever that is by now. */
void *group_request(struct admin *admin, const struct group *group, const struct wire_api *api,
                    const void *request);

/* Reads members and offsets; the offsets are sorted. Fails like groups_list(). */
bool groups_read(struct admin *admin, const struct topics *topics, struct groups *groups);

/* Measures the topics that the groups have committed or are assigned. */
void groups_measure(struct admin *admin, const struct topics *topics, const struct groups *groups);

/* Sets `history` where the coordinator tells it. Reports no failures. */
void groups_read_history(struct admin *admin, const struct topics *topics,
                         const struct groups *groups);

/* Sets `positions`. The topics must be measured after the offsets and histories are read. */
void groups_judge_measured(struct admin *admin, const struct topics *topics,
                           const struct groups *groups);

/* Reads the histories, measures the topics, and sets `positions`. */
void groups_judge(struct admin *admin, const struct topics *topics, const struct groups *groups);

/* After groups_judge(): sets `behind_ms`, `next_record` and the retention of the partitions whose
 * lag exceeds `lag_above`. */
void groups_measure_time_lag(struct admin *admin, const struct topics *topics,
                             const struct groups *groups, int64_t lag_above);

/* Returns true if the group has neither members nor offsets. Coordinators describe unknown groups
 * as empty ones. */
bool group_is_missing(const struct group *group);

static inline bool group_is_share(const struct group *group)
{
    return text_is(group->type, "share");
}

/* Returns NULL if no group has this id. */
struct group *groups_get(const struct groups *groups, struct text id);

/* Returns -1 if the end of the partition is unknown. */
int64_t group_partition_lag(const struct topics *topics, const struct group_commit *commit);

/* Returns NULL if the group has neither committed the partition nor been assigned it. */
struct group_position *group_position(const struct group *group, struct text topic,
                                      int32_t partition);

struct progress_sum positions_sum(const struct group_position *positions, size_t n);

/* Both return -1 if the lag is unknown. */
int64_t groups_sum_lag(const struct group_position *positions, size_t n);
static inline int64_t group_lag(const struct group *group)
{
    return groups_sum_lag(group->positions, group->n_positions);
}

/* Return the partition that is furthest from healthy, and the name of its state; or else null. */
const struct group_position *group_worst(const struct group *group);
struct text group_verdict(const struct group *group);

static inline bool position_warns(const struct group_position *p)
{
    return p->verdict.warns || p->verdict.is_expiring;
}

static inline bool group_rebalances_often(const struct group *group)
{
    return group->history != NULL && group->history->is_frequent;
}

/* Both return words such as "stalled, rebalancing", or null if nothing needs attention. */
struct text positions_warning(struct admin *admin, const struct group *group,
                              const struct group_position *positions, size_t n);
static inline struct text group_warning(struct admin *admin, const struct group *group)
{
    return positions_warning(admin, group, group->positions, group->n_positions);
}

/* The end of the partition; -1: unknown. */
int64_t groups_end(const struct topics *topics, const struct group_commit *commit);

/* The member that owns the partition; NULL if there is none, or several share it. */
const struct group_member *group_owner(const struct group *group, struct text topic,
                                       int32_t partition);

/* Returns NULL if the group has no offset for the partition. */
const struct group_commit *group_committed(const struct group *group, struct text topic,
                                           int32_t partition);

int32_t group_assignment_size(const struct group_assignment *assignment); /* partitions */

#endif
