/* The core of consumer, share and streams groups: epochs, members, sessions and records. All of
 * their durable state is in the log, and only epoch_apply() changes it.
 *
 *   a member joins, leaves or changes; a topic changes
 *        │
 *        ▼
 *   the group epoch rises ── assign_run.h ──> a target for each member, and the target epoch rises
 *                                                  │  parked heartbeats wake
 *                                                  ▼
 *                                     each member moves to its target, by the rules of its kind
 *
 * A kind's group and member begin with the structs of this file, as the field `core`. An append may
 * free any member, and the group: pointers are looked up again afterwards, unless the records
 * delete nothing. */
#ifndef CHRONIK_SRC_COORD_GROUPS_EPOCH_EPOCH_GROUP_H
#define CHRONIK_SRC_COORD_GROUPS_EPOCH_EPOCH_GROUP_H

#include "coord/groups/assign/assign_run.h"
#include "coord/groups/heartbeat.h"

#include <chronik/coord/share_state.h>

/* Member epochs in requests. */
enum {
    EPOCH_JOIN = 0,
    EPOCH_LEAVE = -1,
    EPOCH_LEAVE_STATIC = -2, /* the member keeps its assignment until its session ends */
};

enum {
    GROUP_EPOCH_MAX = INT32_MAX - (1 << 20), /* from here on epoch_group_restart() is due */
    MEMBER_NAME_MAX = 2000,                  /* bytes of a member id, an instance id or a rack */
    GROUP_RETRY_MS = 1000,                   /* after an append has failed, or memory was short */
};

/* The hash of the last record with some key; 0: there is none. */
typedef uint64_t record_hash;

struct epoch_group {
    struct group *base;
    struct groups *groups;
    const struct epoch_kind *kind;

    int32_t epoch, target_epoch; /* 1 <= target_epoch <= epoch, whatever the log says */
    int32_t recorded_epoch;      /* below `epoch` if the log lacks a record */
    int64_t metadata_hash;       /* of the topics that the epoch was raised for */
    int64_t target_ms;           /* when the target was computed, or the last member left */
    record_hash epoch_record, target_epoch_record, topics_record;
    size_t n_records; /* with those of members and patterns */
    uint64_t hash;    /* the sum of theirs */

    struct map members;   /* struct epoch_member, by id */
    struct map instances; /* the static ones, by instance id */

    /* Not in the log. */
    struct group_settings settings;
    struct assign_queue assign;
    bool target_is_partial; /* some members may have a target of an epoch that is not written yet */
};

struct epoch_member {
    struct map_node node, by_instance;
    struct epoch_group *group;
    struct text id;
    struct text instance_id; /* a view of the kind's; null: not in `instances` */
    int32_t session_ms;      /* of a classic member; 0: the group's */
    record_hash metadata_record, target_record, current_record;

    /* Not in the log. Either timer removes the member. */
    struct timer session;
    struct timer rebalance; /* to revoke; of a classic member: to join, or to sync */
    struct parking parking;
    enum group_cause removal; /* CAUSE_LEFT, unless the coordinator is removing the member */
};

enum epoch_record_type {
    RECORD_EPOCH,
    RECORD_TARGET_EPOCH,
    RECORD_TOPICS,  /* of a streams group: its topology */
    RECORD_PATTERN, /* the kind keeps its hash: epoch_record_replace() */
    RECORD_MEMBER,  /* from here on: of a member */
    RECORD_TARGET,
    RECORD_CURRENT,
    RECORD_TYPES,
};

/* A record that is being applied. */
struct epoch_record {
    enum epoch_record_type type;
    struct epoch_group *group;
    struct epoch_member *member; /* NULL: a record of the group */
    struct text name;            /* the member id or the pattern in its key */
    record_hash hash;            /* 0: a tombstone */
    struct bytes bytes;          /* of its value */
    const void *value;           /* decoded, and zeroed for a tombstone; NULL: `is_raw` */
};

struct epoch_record_row {
    const struct wire_api *key, *value;               /* key NULL: the kind has no such record */
    void (*apply)(const struct epoch_record *record); /* optional */
    bool is_raw;                                      /* the value is applied as bytes */
};

struct epoch_kind {
    size_t group_size, member_size;
    struct group_setting_keys settings;
    const struct epoch_record_row *records; /* by type */
    const struct assign_ops *assign;

    /* For the kind's own fields, which begin as zeroes. */
    void (*member_init)(struct epoch_member *member);
    void (*member_release)(struct epoch_member *member);

    /* Sets the client's id and host, from the member's metadata. */
    void (*name_client)(const struct epoch_member *member, struct group_change *change);

    /* epoch_member_remove(), or a function around it. */
    enum kafka_error (*remove)(struct epoch_member *member);

    /* Add the records of a removal: the group epoch, and optionally what goes with the member. */
    void (*put_epoch)(struct coord_batch *batch, struct epoch_group *group, int32_t epoch);
    void (*put_unused)(struct coord_batch *batch, const struct epoch_member *member);

    /* For epoch_group_state(): returns true if the member has reached its target. */
    bool (*is_reconciled)(const struct epoch_member *member);
};

/* ---- epoch_group.c ----------------------------------------------------------------------------*/

/* Gives `base` a zeroed group of its kind, with its core set up. */
void epoch_group_new(struct group *base);

/* Ends the assignor's run and frees the members. Then the kind releases its own fields. */
void epoch_group_close(struct epoch_group *group);
void epoch_group_free(struct epoch_group *group);

/* For the rows of struct group_kind. */
void epoch_group_loaded(struct group *base);
enum group_state epoch_group_state(const struct group *base);
size_t epoch_group_n_members(const struct group *base);
bool epoch_group_has_records(const struct group *base);
bool epoch_group_is_unused(const struct group *base);
const char *epoch_group_protocol_type(const struct group *base);
uint64_t epoch_group_hash(const struct group *base);

const struct group_settings *epoch_group_settings(struct epoch_group *group);

/* Resumes the parked heartbeats of all members. */
void epoch_group_wake(struct epoch_group *group);

static inline int32_t epoch_next(int32_t epoch)
{
    return epoch < INT32_MAX ? epoch + 1 : epoch;
}

/* Returns true if the group needs a new target, or a restart. */
static inline bool epoch_group_is_due(const struct epoch_group *group)
{
    return group->epoch > group->target_epoch || group->epoch >= GROUP_EPOCH_MAX;
}

/* Removes all members, which join again, and continues at GROUP_EPOCH_RESTART. May free the
 * group. */
void epoch_group_restart(struct epoch_group *group);

/* Each returns NULL if there is none. */
struct epoch_member *epoch_member_find(const struct epoch_group *group, struct text id);
struct epoch_member *epoch_instance_find(const struct epoch_group *group, struct text instance_id);

/* For epoch_apply(). */
struct epoch_member *epoch_member_new(struct epoch_group *group, struct text id);
void epoch_member_free(struct epoch_member *member);

/* The text stays valid until the next call; null: the member is a dynamic one. */
void epoch_member_set_instance(struct epoch_member *member, struct text instance_id);

/* Calls group_note_change(). */
void epoch_member_note_change(const struct epoch_member *member, enum group_cause cause);

/* Starts the member's session anew. */
void epoch_member_touch(struct epoch_member *member);

/* Appends the member's removal; the member is freed, unless that fails. The group stays. */
enum kafka_error epoch_member_remove(struct epoch_member *member);

/* ---- epoch_records.c --------------------------------------------------------------------------*/

/* Returns false if the record is not one of that kind of group. */
bool epoch_apply(struct groups *groups, const struct group_kind *kind,
                 const struct coord_record *record);

/* For the rows of a kind's records. */
void epoch_apply_epoch(struct epoch_group *group, int32_t epoch, int64_t metadata_hash);
void epoch_apply_target_epoch(const struct epoch_record *record);

/* Counts the record in place of the one whose hash is in `slot`. */
void epoch_record_replace(const struct epoch_record *record, record_hash *slot);

/* Add a record each; `value` NULL: a tombstone. `name` is a member id, a pattern, or null. */
void epoch_put(struct coord_batch *batch, const struct epoch_record_row *row, struct text group_id,
               struct text name, const void *value);
void epoch_put_target_epoch(struct coord_batch *batch, const struct epoch_kind *kind,
                            struct text group_id, int32_t epoch, int64_t now_ms);
void epoch_put_tombstone(struct coord_batch *batch, const struct epoch_group *group,
                         enum epoch_record_type type);

/* In the order that Apache Kafka's loader needs. */
void epoch_put_member_tombstones(struct coord_batch *batch, const struct epoch_member *member);

/* Like groups_append(), and releases the batch. */
enum kafka_error epoch_append(struct groups *groups, struct coord_batch *batch);

#endif
