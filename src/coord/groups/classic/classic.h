/* Classic groups: a leader among the members assigns, and each change makes all of them join anew.
 *
 * `saved` is what the log says, changed by classic_apply() only; all else is the rebalance under
 * way, in memory only. When the log is loaded, the second is made out of the first.
 *
 *        ┌────────── the last member left ──────────┐
 *        ▼                                          │
 *      EMPTY ── a member joins ──> PREPARING ── all have joined, or the time is up ──> COMPLETING
 *                                     ▲                                                   │
 *                                     │ a member joins, leaves, goes silent               │
 *                                     ├───────────────────────────────────────────────────┤
 *                                     └────────────────────── STABLE <────────────────────┘
 *                                                       the leader's assignment is committed */
#ifndef CHRONIK_SRC_COORD_GROUPS_CLASSIC_CLASSIC_H
#define CHRONIK_SRC_COORD_GROUPS_CLASSIC_CLASSIC_H

#include "coord/groups/internal.h"

enum { CLASSIC_VALUE_VERSION = 3 }; /* of the GroupMetadata record, as Kafka 4.4 writes it */

struct classic_group {
    struct group *base;
    struct groups *groups;

    struct bytes saved; /* the value of its last GroupMetadata record; null: none */

    unsigned state;         /* enum group_state */
    bool was_empty;         /* this rebalance is the first one since */
    int64_t state_since_ms; /* wall-clock time; -1: unknown */
    int32_t generation;
    char *protocol_type;           /* NULL: a simple group */
    char *protocol;                /* NULL: none is chosen */
    struct classic_member *leader; /* NULL: no members */
    struct map members;            /* struct classic_member, by id */
    struct map instances;          /* the static ones, by instance id */
    struct map pending;            /* struct classic_pending, by id */
    size_t n_awaiting_join, n_pending_sync;
    struct list saves; /* struct classic_save: records on their way */

    struct timer timer; /* PREPARING: ends the join phase; later: ends the wait for syncs */
    int32_t delay_ms, remaining_ms; /* of the first rebalance: this delay, what may follow it */
    bool new_member_added;

    bool topics_known;       /* what the members of this generation subscribe to */
    struct text *subscribed; /* sorted */
    size_t n_subscribed;
    struct arena subscriptions;
};

struct classic_protocol {
    struct text name;
    struct bytes metadata;
};

struct classic_member {
    struct map_node node, by_instance;
    struct classic_group *group;
    struct text id;
    struct text instance_id; /* null: a dynamic member */
    struct text client_id, client_host;
    int32_t rebalance_ms, session_ms;
    struct classic_protocol *protocols; /* in order of preference; in `arena` */
    size_t n_protocols;
    struct arena arena;
    size_t bytes; /* of its metadata and names */
    struct bytes assignment;
    bool is_new; /* has not completed a join phase yet */
    bool heard;  /* since the load; false: known from the log only */
    bool pending_sync;
    bool drops_positions; /* as in struct library; known from a SyncGroup or heartbeat */
    int32_t former_epoch; /* in the consumer group that this one was until this rebalance; or 0 */
    struct group_join *join; /* awaits the end of the join phase; NULL: it does not */
    struct group_sync *sync; /* awaits the assignment */
    struct timer session;
};

/* A client that was given a member id and has to join again with it (KIP-394). */
struct classic_pending {
    struct map_node node;
    struct classic_group *group;
    struct text id;
    struct timer session;
};

/* A GroupMetadata record on its way. */
struct classic_save {
    struct coord_wait wait;
    struct list link; /* in group->saves */
    struct classic_group *group;
    int32_t generation;
    void (*done)(struct classic_save *save, enum kafka_error error);
    struct text member_id; /* the member that was replaced; null: none */
    struct text former_id; /* the id that it had before */
    int16_t version;       /* of that request */
};

/* ---- classic.c --------------------------------------------------------------------------------*/

extern const struct group_kind CLASSIC_GROUP;

/* The GroupMetadata record of a group. */
void classic_apply(struct groups *groups, const struct coord_record *record);

/* The classic group of that name; NULL: there is none. */
struct classic_group *classic_find(const struct groups *groups, struct text id);

void classic_move(struct classic_group *group, enum group_state state);

/* ---- member.c ---------------------------------------------------------------------------------*/

struct classic_member *classic_member(const struct classic_group *group, struct text id);
struct classic_member *classic_instance(const struct classic_group *group, struct text instance_id);
struct classic_pending *classic_pending(const struct classic_group *group, struct text id);

/* Checks the sender of a request: KAFKA_NONE, UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID.
 *
 * The log has the member ids of the last stable generation. It lacks a static member that came back
 * under a new id during a rebalance which the coordinator did not survive. A fenced client gives up
 * for good, so no client is fenced in favour of a member that has been silent since the load: it is
 * told that it is unknown, and joins again. */
enum kafka_error classic_check_member(const struct classic_group *group, struct text id,
                                      struct text instance_id);

struct member_identity {
    struct text id, instance_id, client_id, client_host;
};

struct classic_member *member_new(struct classic_group *group,
                                  const struct member_identity *identity);
void member_free(struct classic_member *member); /* also picks another leader */

/* A member keeps its epoch until the rebalance ends that follows the conversion of its group. */
static inline bool member_has_generation(const struct classic_member *member, int32_t generation)
{
    return generation == member->group->generation ||
           (generation > 0 && generation == member->former_epoch);
}

/* Takes over the metadata of a JoinGroup. */
void member_update(struct classic_member *member, const struct join_group_request *request,
                   int16_t version);
size_t member_bytes(const struct join_group_request *request);
void member_set_protocols(struct classic_member *member, const struct classic_protocol *protocols,
                          size_t n);
bool member_matches(const struct classic_member *member, const struct join_group_request *request);
void member_set_assignment(struct classic_member *member, struct bytes assignment);

/* A static member gets another id: the client that used the old one is fenced. */
void member_rename(struct classic_member *member, struct text id);

/* Its metadata for a protocol; "" where there is none. */
struct bytes member_metadata(const struct classic_member *member, const char *protocol);

void pending_new(struct classic_group *group, struct text id, int32_t session_ms);
void pending_free(struct classic_pending *pending);

/* Returns true if a client with these protocols can join the current members. */
bool classic_supports(const struct classic_group *group, struct text type,
                      const struct join_group_request_protocol *protocols, int32_t n);

/* The protocol that all members know and most of them prefer. There are members. */
struct text classic_vote(const struct classic_group *group);

/* What the members of this generation subscribe to, as far as they are consumers. */
void classic_update_subscription(struct classic_group *group);
bool classic_subscribes(const struct group *base, struct text topic);

/* ---- rebalance.c ------------------------------------------------------------------------------*/

/* A new member that gets no answer for so long has closed its connection. */
enum { NEW_MEMBER_JOIN_MS = 5 * 60 * 1000 };

/* Sets the member's session timer. */
void member_set_session(struct classic_member *member, int64_t timeout_ms);
void member_expired(struct timer *timer);
void pending_expired(struct timer *timer);
void classic_timed_out(struct timer *timer);

/* Answers a waiting join or sync; harmless where none waits. */
void member_finish_join(struct classic_member *member, enum kafka_error error, struct text id);
void member_finish_sync(struct classic_member *member, enum kafka_error error);

/* The reply to a join in this generation; members for the leader. */
void member_fill_join_reply(struct classic_member *member, struct group_join *join,
                            bool with_members);

/* Calls group_note_change(), before the change takes effect on the group's state. */
void member_note_change(const struct classic_member *member, enum group_cause cause,
                        struct text reason, bool needs_rebalance);

/* A member has come or changed: begins a rebalance, or ends its join phase where all are in. */
void classic_rebalance(struct classic_group *group);
void classic_begin_rebalance(struct classic_group *group);
void classic_end_join_if_complete(struct classic_group *group);

/* A member was removed: rebalances, or continues the rebalance. */
void classic_member_removed(struct classic_group *group);

/* Removes all members, and appends the empty group. After an error the log may still have them. */
enum kafka_error classic_remove_all(struct classic_group *group, enum group_cause cause);

/* Appends the group's current metadata, with the assignments of its members, to the log. */
enum kafka_error classic_append(struct classic_group *group);

/* Copies `template`, and calls its `done` when the appended records are committed or have failed.
 * The call may come before this function returns. */
void classic_wait_for_commit(struct classic_group *group, const struct classic_save *template);

int32_t classic_rebalance_ms(const struct classic_group *group); /* the longest of its members */

#endif
