/* Share groups (KIP-932) at their group coordinator: members, their assignments, and which share
 * partitions have a state. The states themselves are at the share coordinators (share_state.h).
 *
 * Requests and errors are Kafka's (4.4: GroupMetadataManager, GroupCoordinatorService). */
#ifndef CHRONIK_COORD_SHARE_GROUP_H
#define CHRONIK_COORD_SHARE_GROUP_H

#include <chronik/coord/groups.h>
#include <chronik/coord/heartbeat.h>
#include <chronik/coord/share_state.h>

/* ---- members ----------------------------------------------------------------------------------*/

/* A ShareGroupHeartbeat under way. Embedded by the handler. */
struct share_heartbeat {
    struct group_heartbeat base;
    const struct share_group_heartbeat_request *request; /* its names are sorted and distinct */
    struct share_group_heartbeat_response *reply;        /* out, except for the error */
    int32_t awaited_epoch; /* private: a joiner waits for the target of this epoch */
};

/* Checks what needs no state: INVALID_REQUEST, and the heartbeat's message says why. */
enum kafka_error share_heartbeat_check(struct share_heartbeat *heartbeat);

/* Joins, keeps or leaves the group; the request has passed share_heartbeat_check(). */
void share_heartbeat(struct groups *groups, struct share_heartbeat *heartbeat);

/* Fills in all but the id; for GROUP_ID_NOT_FOUND only the message. */
enum kafka_error share_group_describe(struct groups *groups, struct text group_id,
                                      struct arena *arena,
                                      struct share_group_describe_response_group *to);

/* Returns true if there is a share group with that id. */
bool share_group_exists(const struct groups *groups, struct text group_id);

/* ---- offsets ----------------------------------------------------------------------------------*/

struct share_offset {
    struct uuid topic_id;
    int32_t partition;
    int32_t leader_epoch;   /* out, of SHARE_DESCRIBE */
    int64_t start_offset;   /* in, of SHARE_INITIALIZE; out, of SHARE_DESCRIBE */
    int64_t lag;            /* out, of SHARE_DESCRIBE; -1: unknown */
    enum kafka_error error; /* out; an offset that has one from the start is skipped */
};

/* The partitions that the group has a state of, topic by topic; none if there is no such group. */
struct share_offset *share_group_offsets(const struct groups *groups, struct text group_id,
                                         struct arena *arena, size_t *ret_n);

/* A leader has found no state of the partition. If the group lists it as initialised, those of its
 * topic that have none start again at offset 0. Does nothing while another change is under way. */
void share_group_repair(struct groups *groups, const struct share_key *key);

/* One operation of the persister on many partitions of a group, a bounded number at a time. After
 * the first timeout the partitions that were not begun fail, too. Embedded by the caller, which
 * zeroes it and sets the first group of fields. */
struct share_fanout {
    struct text group_id;
    struct text principal; /* of the group; may be null */
    enum share_op op;
    int32_t state_epoch;
    struct share_offset *offsets;
    size_t n;
    void (*done)(struct share_fanout *fanout); /* never from inside share_fanout_start() */

    /* private */
    struct share_persister *persister;
    struct loop *loop;
    struct loop_task step;
    struct share_fanout_call *calls; /* NULL: not under way */
    struct list idle;
    size_t n_calls, n_open, next;
    bool has_timed_out;
};

void share_fanout_start(struct share_fanout *fanout, struct share_persister *persister,
                        struct loop *loop);

/* `done` will not be called. Harmless for a fanout that is not under way. */
void share_fanout_cancel(struct share_fanout *fanout);

enum share_admin_op {
    SHARE_ALTER_OFFSETS,  /* creates the group if need be */
    SHARE_DELETE_OFFSETS, /* of whole topics: only `topic_id` counts */
    SHARE_DELETE_GROUP,
};

/* A change by an administrator, of a group without members. Embedded by the handler. */
struct share_admin {
    enum share_admin_op op;
    struct text group_id;
    struct text client_id, user;  /* for messages; null: unknown */
    struct share_offset *offsets; /* UNKNOWN_TOPIC_OR_PARTITION: there is nothing to change */
    size_t n;
    /* Optional, for a change in several parts. The link is put into a list of the group, which
     * refuses joins until the caller has removed it. */
    struct list *reservation;
    void *arg; /* for `done` */
    /* Called once, perhaps at once; without an error the change is committed. The error applies to
     * all offsets: GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP, or one of a coordinator. */
    void (*done)(struct share_admin *admin, enum kafka_error error);

    /* private */
    struct list link;
    struct coord_wait wait;
    enum kafka_error result; /* while it waits */
};

void share_admin_start(struct groups *groups, struct share_admin *admin);

#endif
