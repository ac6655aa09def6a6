/* Consumer groups (KIP-848), around the core of coord/groups/epoch/epoch_group.h.
 *
 * Members and patterns raise the group epoch (membership.c, regex.c), target.c feeds the assignor,
 * and each member moves to its target by the steps of reconcile.h. */
#ifndef CHRONIK_SRC_COORD_GROUPS_CONSUMER_CONSUMER_H
#define CHRONIK_SRC_COORD_GROUPS_CONSUMER_CONSUMER_H

#include "coord/groups/assign/assignor.h"
#include "coord/groups/epoch/epoch_group.h"
#include "coord/groups/name_set.h"
#include "reconcile.h"

#include <chronik/coord/consumer.h>
#include <chronik/coord/consumer_record.h> /* generated from src/coord/schema/consumer.rec */
#include <chronik/io/net.h>
#include <chronik/meta/image.h>

struct consumer_group {
    struct epoch_group core;
    struct map regexes;  /* struct consumer_regex, by source */
    struct map holdings; /* struct topic_holding, by topic id */
    struct name_sets subscriptions;
    size_t n_classic;   /* members that speak the classic protocol */
    size_t n_with_rack; /* members that name a rack */
    size_t n_votes[N_ASSIGNORS];
    size_t metadata_bytes; /* of members and patterns, without assignments */

    /* Not in the log. */
    struct timer resolve;
    struct loop_task resolve_step;
    struct resolution *resolution; /* of one pattern; NULL: none is under way */
    uint64_t racks_version;        /* of the replicas' racks at the assignor's last run */
    uint64_t racks_refresh_ns;     /* until then, changes of those racks start no run */
};

/* A pattern that members subscribe to, or that the log has a record of. */
struct consumer_regex {
    struct map_node node;
    struct text source;
    size_t n_members;
    struct name_set *topics; /* NULL: not resolved yet */
    record_hash record;

    /* Not in the log: the client whose access rights count, known from its heartbeat. */
    struct text user;        /* null: not known yet */
    struct text user_groups; /* charged to the group's account */
    struct net_address address;
    const struct acl_policy *policy;
    uint64_t matched_index; /* of the metadata that `topics` is up to date with; 0: none */
    uint64_t checked_ns;    /* when all topics were last matched, and not just new ones */
    bool is_due;            /* for resolution */
};

/* The request of a member that is being answered. */
struct member_call {
    int32_t known_epoch;            /* that the member has; 0: it joins */
    const struct assignment *owned; /* in the request's arena; NULL: as before */
    int32_t awaited_epoch;          /* a joiner waits for the target of this epoch */
    bool resubscribed;
    bool assignment_changed;
};

struct consumer_member {
    struct epoch_member core;
    struct consumer_group *group;

    struct consumer_member_value metadata; /* owned; its names are those of `names` */
    size_t metadata_bytes;
    struct name_set *names;
    struct consumer_regex *regex; /* NULL: none */
    struct assignment target;
    struct member_position position;

    /* Not in the log. */
    struct member_call call;
    bool rejoins;          /* as in its last heartbeat */
    bool is_acknowledged;  /* the client has said that it owns exactly what is assigned */
    int32_t lagging_epoch; /* that the client may still use, as its reply was parked; 0: none */
    uint32_t index;        /* in the target being computed, or NO_MEMBER */
};

/* The partitions of one topic that are held, or are in a target. */
struct topic_holding {
    struct map_node node;
    struct uuid id;
    size_t n_uses;
    size_t n; /* of `partitions` */
    struct partition_holding {
        uint32_t n_holders;             /* members that have it, or have yet to give it up */
        struct consumer_member *target; /* the member that is to have it; NULL: none */
    } * partitions;
};

/* ---- consumer.c -------------------------------------------------------------------------------*/

extern const struct group_kind CONSUMER_GROUP;
extern const struct consumer_member_value NO_METADATA; /* of a member without that record */

/* Each returns NULL if there is none. */
struct consumer_group *consumer_find(const struct groups *groups, struct text id);
const struct topic_holding *consumer_holding(const struct consumer_group *group,
                                             const struct uuid *topic_id);

static inline struct consumer_member *consumer_member(const struct consumer_group *group,
                                                      struct text id)
{
    return (struct consumer_member *)epoch_member_find(&group->core, id);
}

static inline struct consumer_member *consumer_instance(const struct consumer_group *group,
                                                        struct text id)
{
    return (struct consumer_member *)epoch_instance_find(&group->core, id);
}

/* For the records that are applied. */
void consumer_member_set_metadata(struct consumer_member *member,
                                  const struct consumer_member_value *value);
void consumer_member_set_target(struct consumer_member *member, const struct assignment *target);
void consumer_member_set_position(struct consumer_member *member,
                                  const struct member_position *position);

/* The memory of a member with this metadata, without its topic names. */
size_t consumer_member_cost(struct text id, const struct consumer_member_value *value);

/* Accounts for memory of members and subscriptions. */
void consumer_charge(struct consumer_group *group, size_t bytes);
void consumer_refund(struct consumer_group *group, size_t bytes);

/* Returns true if the member has the offset's partition, and already had it in that epoch. */
bool consumer_has_held(const struct consumer_member *member, const struct group_offset *offset,
                       int32_t epoch);

static inline bool member_is_classic(const struct consumer_member *member)
{
    return member->metadata.classic != NULL;
}

/* The index in ASSIGNORS, or -1. */
int consumer_assignor_index(struct text name);

/* Returns true if group.consumer.assignors has the assignor. */
bool consumer_offers_assignor(struct groups *groups, struct text name);

/* The assignor with the most votes, or the default one. */
const struct assignor *consumer_assignor(struct groups *groups, const size_t n_votes[N_ASSIGNORS]);

/* ---- consumer_records.c -----------------------------------------------------------------------*/

extern const struct epoch_record_row CONSUMER_RECORDS[RECORD_TYPES];

/* Each adds a record to the batch. */
void consumer_put_epoch(struct coord_batch *batch, struct text group_id, int32_t epoch,
                        int64_t metadata_hash);
void consumer_put_metadata(struct coord_batch *batch, struct text group_id, struct text member_id,
                           const struct consumer_member_value *value);
void consumer_put_target(struct coord_batch *batch, struct text group_id, struct text member_id,
                         const struct assignment *target);
void consumer_put_position(struct coord_batch *batch, struct text group_id, struct text member_id,
                           const struct member_position *position);
void consumer_put_regex(struct coord_batch *batch, struct text group_id, struct text regex,
                        const struct consumer_regex_value *value); /* NULL: a tombstone */

/* The record of a pattern goes with the pattern's last member. */
void consumer_put_unused_regex(struct coord_batch *batch, const struct epoch_member *core);

/* In the order that Apache Kafka's loader needs. */
void consumer_put_tombstones(const struct group *base, struct coord_batch *batch);

/* ---- regex.c ----------------------------------------------------------------------------------*/

struct consumer_regex *consumer_regex(const struct consumer_group *group, struct text source);
struct consumer_regex *consumer_regex_make(struct consumer_group *group, struct text source);

/* Frees a pattern that has neither members nor a record. */
void consumer_regex_drop_if_unused(struct consumer_group *group, struct consumer_regex *regex);

/* A member with a pattern has sent a heartbeat: resolves the pattern if that is due. */
void consumer_regex_touch(struct consumer_member *member, const struct group_heartbeat *heartbeat);

/* Topics have changed: resolves all patterns again. */
void consumer_regex_refresh(struct consumer_group *group);

void consumer_regex_init(struct consumer_group *group);
void consumer_regex_release(struct consumer_group *group); /* after the members have gone */

/* ---- target.c ---------------------------------------------------------------------------------*/

extern const struct assign_ops CONSUMER_ASSIGN;

/* ---- membership.c -----------------------------------------------------------------------------*/

/* A member as a request describes it. */
struct member_change {
    struct text group_id, member_id;
    struct consumer_member *before; /* itself, or the static member that it replaces; or NULL */
    struct consumer_member_value metadata; /* topic names are sorted and distinct */
    struct text user;
};

/* Adds, replaces or updates the member, and raises the group epoch if need be; creates the group,
 * or takes over an empty one of another kind. Sets `resubscribed` and `awaited_epoch` of the
 * member's call, and clears the rest. */
enum kafka_error consumer_update(struct groups *groups, const struct member_change *change,
                                 struct consumer_member **ret_member);

/* Removes a member. The group may become a classic one. */
enum kafka_error consumer_remove(struct epoch_member *core);

/* The member that a request names: UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID. */
enum kafka_error consumer_identify(const struct consumer_group *group, struct text member_id,
                                   struct text instance_id, struct consumer_member **ret_member);

/* Returns true if the target that a joining member waits for has not been written yet. */
bool consumer_awaits_target(struct consumer_member *member);

/* Takes the member's next step to its target, as far as its call allows. */
enum kafka_error consumer_advance(struct consumer_member *member);

/* Returns true if a partition that the member waits for has become free. */
bool consumer_can_acquire(struct consumer_member *member);

/* ---- mixed.c ----------------------------------------------------------------------------------*/

/* The requests of classic members of a consumer group that has members. consumer_join() returns
 * false, and has not answered, if the join has made the group a stable classic group. */
bool consumer_join(struct consumer_group *group, struct group_join *join);
void consumer_sync(struct consumer_group *group, struct group_sync *sync);
enum kafka_error consumer_classic_heartbeat(struct consumer_group *group,
                                            const struct heartbeat_request *request);
enum kafka_error consumer_leave(struct consumer_group *group,
                                const struct leave_group_request_member *leaver);

/* ---- convert.c --------------------------------------------------------------------------------*/

enum { MIGRATE_UP = 1, MIGRATE_DOWN = 2 };
unsigned consumer_migration_policy(struct groups *groups);

/* Decodes the metadata of a classic consumer; its topics are sorted and distinct. */
bool classic_subscription_decode(struct bytes metadata, struct arena *arena,
                                 struct classic_subscription *ret_subscription);

/* The partitions that a classic consumer owns, as far as they exist. */
struct assignment classic_subscription_owned(const struct classic_subscription *subscription,
                                             const struct image *image, struct arena *arena);

/* The member's assigned partitions, in the version of the subscription in `metadata`. */
struct bytes classic_assignment_encode(const struct consumer_member *member, struct bytes metadata,
                                       struct arena *arena);

/* Returns true if all classic members of the group have the protocol. */
bool consumer_all_support(const struct consumer_group *group, struct text protocol);

/* Makes a consumer group of a classic one with members. GROUP_ID_NOT_FOUND comes with a reason. */
enum kafka_error consumer_upgrade(struct group *base, struct text *ret_reason);

/* Returns true if only classic members remain without this one, and the group may convert. */
bool consumer_may_downgrade(const struct consumer_member *leaver);

/* Makes a classic group of all members but `leaver`, which may be NULL. The group stays stable
 * under `leader`, or rebalances if that is NULL. MESSAGE_TOO_LARGE: nothing has changed. */
enum kafka_error consumer_downgrade(struct consumer_group *group,
                                    const struct consumer_member *leaver,
                                    const struct consumer_member *leader);

#endif
