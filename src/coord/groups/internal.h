/* What all kinds of groups share (private to the coord layer): an id, committed offsets, and those
 * of open transactions. The members are the kind's own: a row of functions in struct group_kind,
 * and a state that hangs from the group. */
#ifndef CHRONIK_SRC_COORD_GROUPS_INTERNAL_H
#define CHRONIK_SRC_COORD_GROUPS_INTERNAL_H

#include <chronik/coord/groups.h>
#include <chronik/coord/readers.h>
#include <chronik/coord/record.h> /* generated from src/coord/schema/record.rec */

#include <chronik/base/map.h>
#include <chronik/base/states.h>
#include <chronik/io/timer.h>
#include <chronik/meta/stray_restore.h>

struct committed;

struct groups {
    struct coord_log *log;
    struct map map;           /* struct group, by id */
    struct map transactions;  /* struct transaction (txn_offsets.c), by producer id */
    uint64_t seed;            /* of the maps */
    struct arena scratch;     /* of apply: reset with each record */
    struct diag_limit silent; /* lines about silent members */
    bool is_serving;          /* loaded, and not being freed: timers run */

    /* The batch that is being appended has raised a group epoch, and has thereby begun a rebalance.
     * The batch's member records then show the cause. */
    bool raised_epoch, began_rebalance;

    /* The heartbeat whose topology is being appended for a new streams group, or NULL. */
    struct streams_heartbeat *streams_founder;

    /* The pass that tells every group of changed topics (groups.c). */
    struct loop_task notify;
    uint64_t notify_place; /* map_scan() */
    bool notify_again;     /* topics have changed during the pass */

    /* Settings, as they are when the state is loaded. */
    int64_t retention_ms;       /* offsets.retention.minutes */
    uint64_t check_interval_ns; /* offsets.retention.check.interval.ms */
    int32_t initial_delay_ms, size_max, metadata_max;
    int32_t offset_version; /* chronik.offsets.record.version */
    int32_t session_min_ms, session_max_ms;

    /* Expiry (expire.c): passes over all groups, some of them each turn. */
    struct timer expire;           /* begins a pass */
    struct loop_task expire_step;  /* continues the pass */
    struct map_node *cursor;       /* the group to look at next; NULL: no group is left */
    bool awaits_txn;               /* this pass has skipped pending offsets */
    bool has_cut;                  /* a restore has cut an offset: the first pass comes soon */
    struct deleted_topic *deleted; /* their offsets are to be deleted */
    size_t n_deleted, deleted_cap;
    bool owes_pass; /* groups may still have offsets of deleted topics that are not kept yet */

    /* Offsets of deleted topics (kept_offsets.c). */
    struct map kept;
    struct account_owner kept_owner;
    int64_t kept_retention_ms; /* read when a pass begins */
    uint64_t kept_place;       /* of the pass (map_scan()); 0: it has not reached these offsets */

    /* Offsets before resets (kept_resets.c). */
    struct map resets;
    struct account_owner resets_owner;
    uint64_t resets_place; /* like `kept_place` */
};

enum group_state {
    GROUP_EMPTY,
    GROUP_PREPARING, /* classic */
    GROUP_COMPLETING,
    GROUP_STABLE,
    GROUP_ASSIGNING, /* consumer and streams */
    GROUP_RECONCILING,
    GROUP_NOT_READY, /* streams */
};

struct group {
    struct map_node node;
    struct groups *groups;
    struct text id;
    const struct group_kind *kind; /* a group with nothing but offsets is a classic one */
    union {
        struct classic_group *classic;
        struct epoch_group *core; /* the first field of the next three */
        struct consumer_group *consumer;
        struct streams_group *streams;
        struct share_group *share;
    };

    struct map topics; /* struct offset_topic, by name */
    size_t n_offsets;
    struct map pending_offsets; /* partitions with offsets of open transactions (txn_offsets.c) */
    bool commits_anonymously;   /* its last transaction is not known to have named a member */
    uint32_t guarded_until_s;   /* no offset has a later guard (live_reset.c) */

    /* Not in the log. */
    struct group_history *history; /* NULL: this coordinator has seen no change (changes.c) */
    struct map tracks;             /* struct track (progress/survey.h) */
    int64_t committed_ms;          /* of the latest commit */

    struct account_owner kept;   /* what the log says, and the group itself */
    struct account_owner joined; /* members, pending ones, and offsets of open transactions */
};

/* What a kind of group does in its own way. */
struct group_kind {
    enum group_type type;
    const struct epoch_kind *core; /* NULL: classic groups */

    void (*init)(struct group *group);   /* gives the group a state without members */
    void (*free)(struct group *group);   /* frees that state; waiting requests get an error */
    void (*loaded)(struct group *group); /* all of the log is applied: timers start here */
    void (*topics_changed)(struct group *group); /* some were made, grown or deleted; optional */
    enum group_state (*state)(const struct group *group);
    size_t (*n_members)(const struct group *group);
    bool (*has_records)(const struct group *group);          /* in the log, beside offsets */
    bool (*is_unused)(const struct group *group);            /* no members, none about to join */
    const char *(*protocol_type)(const struct group *group); /* "": a simple group */
    bool (*subscribes)(const struct group *group, struct text topic);

    /* When the retention of an unsubscribed offset began; -1: it has not. */
    int64_t (*idle_since_ms)(const struct group *group, const struct committed *committed);

    /* Checks the sender of a commit. */
    enum kafka_error (*check_commit)(struct group *group, const struct group_commit *commit);

    /* Checks the sender of an OffsetFetch; optional. */
    enum kafka_error (*check_fetch)(const struct group *group, struct text member_id,
                                    int32_t epoch);

    void (*put_tombstones)(const struct group *group, struct coord_batch *batch);
    uint64_t (*hash)(const struct group *group); /* of what its records say; 0: there are none */
};

/* ---- groups.c ---------------------------------------------------------------------------------*/

struct group *groups_find(const struct groups *groups, struct text id);
struct group *groups_make(struct groups *groups, struct text id); /* found, or new and empty */

/* For the apply function of a record with a value: finds or makes the group, and replaces its state
 * if that is of another kind. Offsets stay. */
struct group *groups_make_kind(struct groups *groups, struct text id,
                               const struct group_kind *kind);

/* The group if it is of that kind, else NULL. */
struct group *groups_find_kind(const struct groups *groups, struct text id,
                               const struct group_kind *kind);

/* The last record of the group's kind was deleted: frees the kind's state, and the group itself
 * unless it has offsets. */
void group_revert(struct group *group);

/* The id of a classic member: its instance id or client id, and a random UUID. */
struct text groups_new_member_id(struct groups *groups, struct text prefix, struct arena *arena);

/* Like coord_append(), but cuts the records into batches that the log takes. After an error a part
 * of them may have been appended. Applying them may free any part of a group. */
enum kafka_error groups_append(struct groups *groups, struct coord_batch *batch);

/* For numbers that are compared only for equality. Clients take those below 1 for "none". */
static inline int32_t generation_next(int32_t generation)
{
    return generation > 0 && generation < INT32_MAX ? generation + 1 : 1;
}

static inline size_t group_cost(struct text id)
{
    return mem_cost(sizeof(struct group)) + mem_cost(id.len);
}

/* Frees the group if it has no records, offsets or members, and returns true if it did. */
bool group_drop_if_gone(struct group *group);

/* The names of states, and how classic groups move between them. */
extern const struct state GROUP_STATES[];

/* Returns true if a member of another kind may take the group over: it is empty, and has no state
 * outside of this log. */
bool group_may_change_kind(const struct group *group);

/* Returns true if the group's members subscribe to topics. */
bool group_is_of_consumers(const struct group *group);

/* ---- admission.c ------------------------------------------------------------------------------*/

/* Returns the principal that holds the group's memory, or else that of the user. `group` may be
 * NULL. */
struct text group_principal(struct groups *groups, const struct group *group, struct text user);

/* Gives all memory of the group to the principal, unless the group already has a principal. */
void group_claim(struct group *group, struct text principal);

/* Admits memory for the group that `asker` names, or counts a refusal. The records that cause the
 * memory must then name the group's principal: see group_attribute(). */
enum kafka_error groups_admit(struct groups *groups, enum account_kind kind,
                              const struct account_refusal *asker, size_t bytes, bool is_known);

/* Checks the name of a new group, and admits its memory. */
enum kafka_error groups_check_new(struct groups *groups, const struct account_refusal *asker);

/* Names group_principal() in the records, which are all of that group. */
void group_attribute(struct groups *groups, struct text group_id, struct text user,
                     struct coord_batch *batch);

/* Names the principal of its group in each record. */
void groups_attribute_each(struct groups *groups, struct coord_batch *batch);

/* Call when a record that names a principal has been applied. */
void groups_claim_by(struct groups *groups, const struct coord_record *record);

/* ---- changes.c --------------------------------------------------------------------------------*/

enum group_cause {
    CAUSE_LEFT,
    CAUSE_JOINED,
    CAUSE_REPLACED,
    CAUSE_REJOINED,
    CAUSE_RESUBSCRIBED,
    CAUSE_SESSION_TIMEOUT,
    CAUSE_REVOKE_TIMEOUT,
    CAUSE_JOIN_TIMEOUT,
    CAUSE_SYNC_TIMEOUT,
    CAUSE_GROUP_FULL,
    CAUSE_EPOCH_LIMIT,
    CAUSE_TOPICS,
    CAUSE_SAVE_FAILED,
    CAUSE_CONVERTED,
    CAUSE_RESET,
};

/* A change of a group's members, or another cause of a rebalance. Each text may be empty. */
struct group_change {
    enum group_cause cause;
    struct text member_id, client_id, client_host;
    struct text reason; /* from the client (KIP-800) */
    bool begins_rebalance;
};

/* Logs the change, and remembers the change if it begins a rebalance. */
void group_note_change(struct group *group, const struct group_change *change);

/* Like group_note_change(), for a rebalance that no single member has caused. */
void group_note_rebalance(struct group *group, enum group_cause cause);
void group_forget_history(struct group *group);

void group_describe_history(const struct group *group,
                            struct describe_health_response_rebalance *to);

/* Returns true if the last member that departed did not end in an orderly way. */
bool group_member_has_failed(const struct group *group);

/* Logs that `n` records from the committed offset on were deleted. */
void group_note_deleted(struct group *group, const char *topic, int32_t partition, int64_t offset,
                        int64_t n);

/* ---- progress/tracks.c ------------------------------------------------------------------------*/

/* Call when members may have new partitions. */
void tracks_note_assignment(struct group *group);

/* Forgets the group's history in all partitions. */
void tracks_free(struct group *group);

/* ---- offsets.c --------------------------------------------------------------------------------*/

enum { OFFSET_PLAIN = 4, OFFSET_WITH_EXPIRY = 1 }; /* versions that Kafka 4.4 writes */

struct offset_topic {
    struct map_node node;
    struct map partitions; /* struct committed */
    struct text name;
};

struct committed {
    struct map_node node;
    int32_t partition;
    int32_t leader_epoch;
    int64_t offset;
    int64_t committed_ms, expires_ms; /* -1: as configured */
    int64_t record_offset;            /* of its record in the log */
    int64_t moved_ms;                 /* the `committed_ms` of the first commit of this offset */
    int64_t highest;                  /* offset since the group last had read all records */
    struct uuid topic_id;
    int32_t own_epoch; /* the first_epoch of a mirrored topic when a client committed; else 0 */
    uint32_t metadata_len;
    uint32_t guarded_until_s; /* since 1970; 0: it has no guard */
    uint8_t guard;            /* enum guard_flags */
    bool is_cut;              /* lower than in its record: see coord_offset_limit() */
    bool has_skipped;         /* a struct skipped_offsets follows the metadata */
    bool is_overtaken;        /* by the log start offset, and that has been logged */
    char metadata[];
};

/* Both return NULL if there is none; `group` may be NULL in offsets_find(). */
struct offset_topic *offsets_find_topic(const struct group *group, struct text name);
struct committed *offsets_find(const struct group *group, struct text topic, int32_t partition);

struct skipped_offsets offset_skipped(const struct committed *committed);
size_t offset_size(const struct committed *committed); /* in bytes, with all that follows it */

/* Returns the error of the first offset for which groups_commit() would have no room. */
enum kafka_error offsets_check_all(const struct group *group, const struct group_commit *commit);

void offsets_apply(struct groups *groups, const struct coord_record *record);
void offsets_free(struct group *group);

/* Stores an offset, unless the stored one comes from a later record. */
void offset_put(struct group *group, const struct offset_commit_key *key,
                const struct offset_commit_value *value, int64_t record_offset);
uint64_t offsets_hash(const struct group *group);

/* Returns true if the offset belongs to a deleted topic whose name has been reused. */
bool offset_is_stale(const struct image_topic *now, const struct committed *committed);

/* Returns true if the offset is a position in a partition of that topic. */
bool offset_is_position(const struct image_topic *topic, const struct committed *committed);

/* Like offsets_find(), for such a position. */
const struct committed *offsets_position(const struct group *group, const struct image_topic *topic,
                                         int32_t partition);

void offset_put_again(struct coord_batch *batch, struct text group_id, struct text topic,
                      const struct committed *committed);
void offset_put_tombstone(struct coord_batch *batch, struct text group_id, struct text topic,
                          int32_t partition);

/* ---- live_reset.c -----------------------------------------------------------------------------*/

enum guard_flags {
    GUARD_FETCHED = 1, /* a consumer has fetched the offset */
    GUARD_REWOUND = 2, /* the reset has moved the offset backwards */
};

/* Returns false if no offset has a guard. `group` may be NULL. */
bool group_has_guards(const struct group *group);

/* Refuses an offset that may be older than a live reset. Call only if group_has_guards(). */
enum kafka_error guard_check(const struct group *group, const struct group_commit *commit,
                             const struct group_offset *offset);

/* Sets the guard in the record of a live reset, or of a commit that repeats a guarded offset. */
void guard_put(const struct group *group, const struct group_commit *commit,
               const struct group_offset *offset, struct offset_commit_value *value);

/* ---- readers.c --------------------------------------------------------------------------------*/

/* Returns the hidden offsets that the group will have skipped after it has committed `offset`. */
struct skipped_offsets readers_skipped_by(const struct groups *groups, struct text group_id,
                                          const struct group_offset *offset);

/* ---- txn_offsets.c ----------------------------------------------------------------------------*/

/* The memory of a commit's offsets until their transaction ends. */
size_t pending_cost(const struct group_commit *commit);

/* Applies a transactional offset, and the marker that ends a transaction. */
void pending_add(struct group *group, const struct coord_record *record,
                 const struct offset_commit_key *key, const struct offset_commit_value *value);
void pending_end(struct groups *groups, const struct coord_record *marker);

/* Aborts the transactions that were open at a restore: no marker will end them. */
void pending_abort_restored(struct groups *groups);

bool pending_has(const struct group *group, struct text topic, int32_t partition);

/* Returns true if an open transaction has a higher offset of that partition. */
bool pending_exceeds(const struct group *group, const struct group_offset *offset);
void pending_remove(struct group *group, struct text topic, int32_t partition);
void pending_forget(struct group *group); /* all of them */

/* Tombstones for pending offsets, so that a later commit does not bring them back. */
void pending_put_tombstones(const struct group *group, struct coord_batch *batch);

/* The same for partitions of topics that were deleted and have no successor. */
void pending_put_deleted(const struct group *group, struct coord_batch *batch);
void transactions_release(struct groups *groups);
uint64_t pending_hash(const struct groups *groups);

/* ---- kept_offsets.c ---------------------------------------------------------------------------*/

void kept_offsets_init(struct groups *groups);
void kept_offsets_release(struct groups *groups);
void kept_offsets_apply(struct groups *groups, const struct coord_record *record);
uint64_t kept_offsets_hash(const struct groups *groups);

/* Adds the record that keeps an offset, if its deleted topic can be restored. */
void kept_offsets_put(const struct group *group, const struct uuid *topic_id,
                      const struct committed *committed, struct coord_batch *batch);

/* Adds tombstones within the turn's budget. Returns true when all offsets have been checked. */
bool kept_offsets_expire(struct groups *groups, struct coord_batch *batch);

/* Like groups_offset(), for the deleted topic from which `topic` is being restored. */
bool kept_offsets_get(const struct groups *groups, struct text group_id,
                      const struct image_topic *topic, int32_t partition,
                      struct group_offset *ret_offset);

/* ---- kept_resets.c ----------------------------------------------------------------------------*/

void kept_resets_init(struct groups *groups);
void kept_resets_release(struct groups *groups);
void kept_resets_apply(struct groups *groups, const struct coord_record *record);
uint64_t kept_resets_hash(const struct groups *groups);

/* Appends the group's current offsets of these partitions, or of all partitions. Call right before
 * they are replaced by `offsets`, or deleted. Returns the result of kept_resets_put_value(). */
int64_t kept_resets_put(struct groups *groups, struct text group_id, enum reset_cause cause,
                        const struct group_offset *offsets, size_t n);
void kept_resets_put_group(struct groups *groups, struct text group_id);

/* Like kept_offsets_expire(). */
bool kept_resets_expire(struct groups *groups, struct coord_batch *batch);

/* ---- expire.c ---------------------------------------------------------------------------------*/

struct deleted_topic {
    struct uuid id;
    char *name;
};

/* Returns the topic's id if it is known to be deleted, or NULL. With a zero `id` the name decides,
 * among the topics that were deleted since the last whole pass. */
const struct uuid *expire_deleted_id(const struct groups *groups, struct text name,
                                     const struct uuid *id);

void expire_init(struct groups *groups);
void expire_release(struct groups *groups);
void expire_start(struct groups *groups);
void expire_group_gone(struct groups *groups, struct group *group);

static inline uint64_t groups_hash_text(const struct groups *groups, struct text t)
{
    return hash_bytes(groups->seed, t.data, t.len);
}

/* An owned copy; null stays null. text_drop() frees it. */
struct text text_keep(struct text t);
static inline void text_drop(struct text *t)
{
    free((char *)t->data);
    *t = TEXT_NULL;
}

#endif
