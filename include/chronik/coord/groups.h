/* The groups of one partition of __consumer_offsets, their committed offsets, and the classic
 * protocol. Consumer, share and streams groups have headers of their own.
 *
 * Only the log survives a change of coordinator. For a classic group that is its last stable
 * generation: a rebalance under way is lost, and live members heartbeat within their session
 * timeouts.
 *
 * Requests and errors are Kafka's (4.4: GroupMetadataManager, OffsetMetadataManager, ClassicGroup).
 * A null group id, member id or protocol is a bug of the caller. */
#ifndef CHRONIK_COORD_GROUPS_H
#define CHRONIK_COORD_GROUPS_H

#include <chronik/coord/log.h>
#include <chronik/wire/api.h>

struct groups;
struct image_topic;

enum {
    GROUP_ID_MAX = 1000,        /* bytes of a new one; older releases have taken longer ones */
    GROUP_BYTES_MAX = 16 << 20, /* of the metadata and assignments in a group */
    GROUP_PROTOCOLS_MAX = 100,  /* of a member */
    GROUP_CLIENT_ID_MAX = 1000, /* bytes that are kept of a client id */
};

enum group_type { GROUP_CLASSIC, GROUP_CONSUMER, GROUP_STREAMS, GROUP_SHARE, GROUP_TYPE_COUNT };
extern const char *const GROUP_TYPE_NAMES[GROUP_TYPE_COUNT]; /* as in ListGroups */
enum { GROUP_STATE_COUNT = 7 };

/* The rows of coord_machines; `state` is a struct groups. */
void *groups_new(struct coord_log *log);
void groups_free(void *state);
void groups_apply(void *state, const struct coord_record *record);
void groups_loaded(void *state);
void groups_topics_changed(void *state);
void groups_topic_deleted(void *state, const struct image_topic *topic);
uint64_t groups_hash(const void *state);

/* The log of the groups, for coord_wait() before a reply. */
struct coord_log *groups_log(struct groups *groups);

/* Returns true if this result of a deletion needs coord_wait(). A client takes GROUP_ID_NOT_FOUND
 * for the success of an earlier attempt, whose records may still be uncommitted. */
static inline bool groups_deletion_waits(enum kafka_error error)
{
    return error == KAFKA_NONE || error == KAFKA_GROUP_ID_NOT_FOUND;
}

/* ---- members ----------------------------------------------------------------------------------*/

/* A JoinGroup under way: may stay for a whole rebalance. Embedded by the handler. */
struct group_join {
    const struct join_group_request *request;
    struct join_group_response *reply; /* out; has its defaults */
    int16_t version;
    struct text client_id, client_host;    /* may be null */
    struct text user;                      /* the principal's name */
    struct arena *arena;                   /* of what the reply points to */
    void (*done)(struct group_join *join); /* once; perhaps from inside groups_join() */
};

/* Adds a member, or lets one join again; `done` with a generation or an error. */
void groups_join(struct groups *groups, struct group_join *join);

/* A SyncGroup under way: until the leader's assignment is committed. */
struct group_sync {
    const struct sync_group_request *request;
    struct sync_group_response *reply;
    struct arena *arena;
    void (*done)(struct group_sync *sync);
};

/* Asks for the assignment; the leader brings it. */
void groups_sync(struct groups *groups, struct group_sync *sync);

/* Keeps the member's session alive. REBALANCE_IN_PROGRESS tells the member to join again. */
enum kafka_error groups_heartbeat(struct groups *groups, const struct heartbeat_request *request);

/* Removes members, and sets the error of each in `results`. UNKNOWN_MEMBER_ID: there is no such
 * group. */
enum kafka_error groups_leave(struct groups *groups, struct text group_id,
                              const struct leave_group_request_member *members, size_t n,
                              struct leave_group_response_member *results);

/* Describes the group's last rebalance, its last departure and its recent rebalances, as far as
 * this coordinator has seen them. The texts are valid until the group changes. */
void groups_describe_history(const struct groups *groups, struct text group_id,
                             struct describe_health_response_rebalance *to);

/* ---- offsets ----------------------------------------------------------------------------------*/

/* One partition's committed offset; a view. */
struct group_offset {
    struct text topic;
    struct uuid topic_id; /* zero: not known */
    int32_t partition;
    int64_t offset;
    int32_t leader_epoch; /* -1: unknown */
    struct text metadata;
};

struct group_commit {
    struct text group_id, member_id;
    struct text client_id, user; /* of the sender; null: unknown */
    struct text instance_id;     /* null: none */
    int32_t generation;          /* -1: from outside of the group */
    bool is_copy;                /* from a mirror's source */
    bool is_reset;               /* by an administrator: the previous offsets are kept */
    bool is_from_tool;           /* passes the guard of a live reset, and ends it */
    int64_t guarded_until_s;     /* of a live reset, since 1970; otherwise 0 */
    bool in_txn;                 /* takes effect when the transaction commits */
    int64_t producer_id;         /* of the transaction */
    int16_t producer_epoch;
    int16_t version;      /* of OffsetCommit, or of TxnOffsetCommit */
    int64_t retention_ms; /* -1: as configured */
    const struct group_offset *offsets;
    const int64_t *times_ms; /* the commit time of each offset; NULL or -1: now */
    int16_t *errors;         /* out: of each offset */
    size_t n;
};

/* Appends the offsets; the caller then waits with coord_wait(). An error applies to all offsets. */
enum kafka_error groups_commit(struct groups *groups, const struct group_commit *commit);

/* Returns true if the group consumes a mirrored partition here: a member subscribes to the topic,
 * or a client has committed since the topic is mirrored. No copy may replace that position (R5). */
bool groups_offset_is_own(const struct groups *groups, struct text group_id,
                          const struct group_offset *offset);

/* Like groups_commit(), for a source's offsets that are not the group's own; changes the array. */
enum kafka_error groups_copy_offsets(struct groups *groups, struct text group_id,
                                     struct group_offset *offsets, size_t n);

/* The return of a deleted topic's committed offsets. A group that the client may not change gets
 * only exactly what it had: the same offset under the same topic name. */
struct offsets_restore {
    const struct image_topic *topic; /* is being restored; the caller sets it before each step */
    const int64_t *ends;             /* of all its partitions; a higher offset is lowered */
    bool (*may_change)(struct offsets_restore *restore, struct text group_id);
    uint64_t place;                /* private; at first 0 */
    int64_t n_offsets, n_withheld; /* out */
    bool is_done;                  /* out */
};

/* Appends the next few offsets; after the last step the caller waits with coord_wait(). After an
 * error the caller may begin anew. */
enum kafka_error groups_restore_offsets(struct groups *groups, struct offsets_restore *restore);

/* Checks the member that an OffsetFetch names, if any: UNKNOWN_MEMBER_ID, STALE_MEMBER_EPOCH. */
enum kafka_error groups_check_fetch(const struct groups *groups, struct text group_id,
                                    struct text member_id, int32_t epoch);

/* The latest offset in the log, which may be uncommitted: call coord_wait() before the reply.
 * Returns false if there is none, or only one of a deleted topic of that name. */
bool groups_offset(const struct groups *groups, struct text group_id, struct text topic,
                   int32_t partition, struct group_offset *ret_offset);

/* Returns true if an open transaction has an offset for the partition: UNSTABLE_OFFSET_COMMIT for
 * requests that require stable offsets (KIP-447). */
bool groups_offset_is_pending(const struct groups *groups, struct text group_id, struct text topic,
                              int32_t partition);

/* Visits every offset of a group, topic by topic, also stale ones that groups_offset() hides. */
void groups_each_offset(const struct groups *groups, struct text group_id,
                        void (*visit)(void *arg, const struct group_offset *offset), void *arg);

/* Deletes offsets; of `offsets` topic and partition count. GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP; for
 * single ones GROUP_SUBSCRIBED_TO_TOPIC. */
enum kafka_error groups_delete_offsets(struct groups *groups, struct text group_id,
                                       const struct group_offset *offsets, int16_t *errors,
                                       size_t n);

/* ---- administration ---------------------------------------------------------------------------*/

struct group_listing {
    struct text id;
    struct text protocol_type; /* "" of a simple group */
    const char *state;         /* "Stable" */
    enum group_type type;
};

/* Visits the next few groups from `place` on (map_scan()). Returns false if there are no more. */
bool groups_scan(const struct groups *groups, uint64_t *place,
                 void (*visit)(void *arg, const struct group_listing *listing), void *arg);
size_t groups_count(const struct groups *groups);

/* Returns true if there is a group with that id, of any kind. */
bool groups_exists(const struct groups *groups, struct text group_id);

/* Describes a classic group, except for its id. Returns false if there is no such classic group. */
bool groups_describe(const struct groups *groups, struct text group_id, struct arena *arena,
                     struct describe_groups_response_group *ret_group);

/* Deletes a group without members, and its offsets. GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP. A share
 * group is deleted with share_admin_start(), which deletes its states first. */
enum kafka_error groups_delete(struct groups *groups, struct text group_id);

#endif
