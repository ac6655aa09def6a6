/* Streams groups (KIP-1071), around the core of coord/groups/epoch/epoch_group.h.
 *
 * The group epoch rises with each change of members, topics or settings. streams_target.c feeds the
 * assignor, and each member moves to its target by the steps of task_reconcile.h.
 *
 * In memory only: the offsets that members report, a request to shut the application down, and the
 * epoch of the endpoints. */
#ifndef CHRONIK_SRC_COORD_GROUPS_STREAMS_STREAMS_H
#define CHRONIK_SRC_COORD_GROUPS_STREAMS_STREAMS_H

#include "coord/groups/epoch/epoch_group.h"
#include "task_reconcile.h"
#include "topology.h"

/* The records of a member, in the order of their types. */
enum streams_member_record { SAVED_MEMBER, SAVED_TARGET, SAVED_CURRENT, MEMBER_RECORDS };

struct streams_settings {
    uint64_t version; /* of the metadata that they were read from */
    int32_t n_standbys, max_warmups;
    int32_t initial_delay_ms, task_offset_interval_ms;
    int64_t acceptable_lag;
};

struct streams_group {
    struct epoch_group core;
    int32_t validated_epoch;     /* of the topology; -1: its topics were not ready */
    int32_t n_standbys;          /* -1: not recorded */
    struct bytes saved_topology; /* the value of its record; null: none */
    struct topology *topology;   /* NULL: none that can be read */
    struct arena arena;          /* of the topology */

    struct map holders;     /* struct task_holder; hashed by task alone */
    struct list unreleased; /* members that wait for tasks of others */

    struct streams_settings settings;
    bool topics_changed; /* since the topology was configured */
    int64_t topics_hash; /* of the topics that it was configured for */

    struct text shutdown_by; /* id of the member that has asked for it; null: none has */
    size_t n_endpoints;      /* members that have one */
    int32_t endpoints_epoch;
    bool endpoints_changed; /* since that epoch */
};

/* A task that a member runs or has yet to give up. */
struct task_holder {
    struct map_node node;
    const struct streams_member *member;
    const struct task *task;
};

struct streams_member {
    struct epoch_member core;
    struct streams_group *group;
    struct bytes saved[MEMBER_RECORDS];
    size_t charged; /* bytes */

    /* What those say, once the log is loaded. Texts point into them; the sets are owned. */
    struct text process_id;
    struct streams_member_value_endpoint endpoint; /* host null: none */
    int32_t topology_epoch, rebalance_ms;
    struct tasks target;
    struct task_position position;
    struct task_holder *holders; /* of the assigned tasks, then of those being revoked */
    struct list unreleased;

    struct task_offsets offsets, end_offsets; /* owned */
    uint64_t idle_since_ns; /* its warm-up tasks have fetched nothing since then; 0: not so */
    bool reports_offsets;
    bool has_confirmed;    /* that it owns its assigned tasks, and no others */
    bool knows_endpoints;  /* as this coordinator numbers them */
    uint8_t told_statuses; /* a bit for each enum streams_status */
};

/* ---- streams_group.c --------------------------------------------------------------------------*/

extern const struct group_kind STREAMS_GROUP;

/* NULL: there is none. */
struct streams_group *streams_find(const struct groups *groups, struct text id);

static inline struct streams_member *streams_member(const struct streams_group *group,
                                                    struct text id)
{
    return (struct streams_member *)epoch_member_find(&group->core, id);
}

static inline struct streams_member *streams_instance(const struct streams_group *group,
                                                      struct text id)
{
    return (struct streams_member *)epoch_instance_find(&group->core, id);
}

/* Charges what the member takes up now. */
void streams_member_charge(struct streams_member *member);
size_t streams_member_cost(struct text id);

/* About what a task takes up, in a target and with its holder; bytes. */
enum { STREAMS_TASK_COST = 2 * sizeof(struct task) + sizeof(struct task_holder) + 24 };

/* Copies the sets. */
void streams_member_set_position(struct streams_member *member, const struct task_position *to);

/* Returns true if no other member keeps this one (`arg`) from having the task in that role. */
bool streams_task_is_free(void *arg, const struct task *task);

/* Reads settings and topics again where they have changed. */
void streams_refresh(struct streams_group *group);
void streams_read_settings(struct streams_group *group);

/* Configures the topology for the topics that exist; returns their hash. */
int64_t streams_configure(struct topology *topology, struct coord_log *log);

/* Returns true if topics or settings are not those that the group's epoch was raised for. */
bool streams_is_outdated(const struct streams_group *group);

/* ---- streams_records.c ------------------------------------------------------------------------*/

extern const struct epoch_record_row STREAMS_RECORDS[RECORD_TYPES];

/* Reads all saved records of the group. */
void streams_decode(struct streams_group *group);

/* Takes the member out of the instances and endpoints, which point into its record. */
void streams_member_unlist(struct streams_member *member);

/* Null: the record is no more. */
void streams_save(struct account_owner *owner, struct bytes *saved, struct bytes value);

/* A copy of what the member has said about itself; defaults if that is not known. */
struct streams_member_value streams_member_value(const struct streams_member *member,
                                                 struct arena *arena);

/* Add a record each. The epoch is for the topics and settings as they are now. */
void streams_put_epoch(struct coord_batch *batch, struct epoch_group *core, int32_t epoch);
void streams_put_topology(struct coord_batch *batch, struct text group_id,
                          const struct topology *topology);
void streams_put_member(struct coord_batch *batch, const struct streams_group *group,
                        struct text id, const struct streams_member_value *value);
void streams_put_target(struct coord_batch *batch, const struct streams_group *group,
                        struct text id, const struct tasks *target);
void streams_put_current(struct coord_batch *batch, const struct streams_group *group,
                         struct text id, const struct task_position *position);

/* In the order that Kafka's loader needs. */
void streams_put_tombstones(const struct group *base, struct coord_batch *batch);

/* Like epoch_append(), and takes the work off the turn's budget. */
enum kafka_error streams_append(struct groups *groups, struct coord_batch *batch);

/* ---- streams_target.c -------------------------------------------------------------------------*/

extern const struct assign_ops STREAMS_ASSIGN;

/* Returns true if the next target waits because the group is configured that way. */
bool streams_is_delayed(const struct streams_group *group);

/* ---- streams_heartbeat.c, streams_reply.c -----------------------------------------------------*/

void streams_resume(struct parking *parking, struct group_heartbeat *heartbeat);

/* A bit for each enum streams_status that holds for the member. */
uint8_t streams_statuses(const struct streams_member *member);

/* Fills in the reply, and notes what the member is told. */
void streams_reply(struct streams_member *member, struct streams_heartbeat *heartbeat,
                   bool with_tasks);

#endif
