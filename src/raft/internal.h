/* The internals of a Raft replica (chronik/raft/node.h), shared by the files of this folder.
 *
 *   node.c         the public calls: each becomes an input, and inputs are processed in order
 *   step.c         one step of the core and its consequences, in order
 *   receive.c      preprocessing of messages from peers, before the core sees them
 *   election.c     the timing of elections
 *   survey.c       a starting server finds out whether its disk is an older copy
 *   reject_hint.c  hints in rejected AppendEntries, for fast log backtracking
 *   frame.c        the encoding of messages
 *   members.c      the encoding of the set of servers, and the allowed changes
 *   cache.c        the entries in memory */
#ifndef CHRONIK_SRC_RAFT_INTERNAL_H
#define CHRONIK_SRC_RAFT_INTERNAL_H

#include <chronik/base/list.h>
#include <chronik/base/random.h>
#include <chronik/raft/node.h>

#include <raft.h>

_Static_assert(RAFT_VERSION_NUMBER == 2201,
               "the rules below are for libraft 0.22.1; another version has other defects, and "
               "another ownership of memory");

/* ---- entries in memory ------------------------------------------------------------------------*/

struct raft_cached {
    uint64_t term;
    enum raft_entry_kind kind;
    uint32_t len;
    uint8_t *data;
    struct blob *blob; /* owns the data */
};

struct raft_cache {
    struct raft_cached *items;
    size_t n, cap;
    uint64_t first; /* index of items[0] */
};

void raft_cache_init(struct raft_cache *cache, uint64_t first);
void raft_cache_release(struct raft_cache *cache);

static inline uint64_t raft_cache_last(const struct raft_cache *cache)
{
    return cache->first + cache->n - 1;
}

/* Returns NULL if the entry is not in memory. */
const struct raft_cached *raft_cache_find(const struct raft_cache *cache, uint64_t index);
/* Takes over the reference. */
void raft_cache_append(struct raft_cache *cache, uint64_t term, enum raft_entry_kind kind,
                       struct blob *data);
/* Drop the entries at or above `from`; those below `index`; all of them. */
void raft_cache_cut(struct raft_cache *cache, uint64_t from);
void raft_cache_drop_below(struct raft_cache *cache, uint64_t index);
void raft_cache_restart(struct raft_cache *cache, uint64_t first);

static inline struct raft_item raft_cached_item(const struct raft_cached *cached)
{
    return (struct raft_item){ .term = cached->term,
                               .kind = cached->kind,
                               .data = bytes_of(cached->data, cached->len) };
}

/* ---- the node ---------------------------------------------------------------------------------*/

/* A snapshot that is kept in memory. */
struct raft_held_snapshot {
    uint64_t index, term, members_index; /* index 0: there is none */
    struct buf members;
    struct blob *data;
};

/* A write that the host is performing. */
struct raft_write {
    struct list link;
    uint64_t ticket;
    enum { RAFT_WRITE_LOG, RAFT_WRITE_TAKEN, RAFT_WRITE_INSTALL } kind;
    uint64_t first, last;            /* of a log write; `last` falls when entries are truncated */
    struct raft_held_snapshot taken; /* of a snapshot */
};

/* A queued event. No step is made while a vote is being written. */
struct raft_input {
    struct list link;
    enum { RAFT_INPUT_MESSAGE, RAFT_INPUT_WRITTEN } kind;
    struct raft_message message;
    uint64_t ticket;
};

/* A frame that waits until the vote is durable. */
struct raft_outgoing {
    struct list link;
    uint64_t peer;
    struct chain frame;
};

/* The state of the connection to another server. */
struct raft_peer {
    uint64_t id;
    uint64_t heard_until_ms; /* its last response to this leader counts until then */
    uint64_t connection;     /* newest that a frame came from */
    uint64_t snapshot_index; /* of the last snapshot sent on this connection; 0: none */
    uint64_t rejecting_ms;   /* how long it has rejected all messages since that snapshot */
    uint64_t rejected_ms;    /* when it last rejected a message */
    uint64_t sent_committed; /* the highest commit index sent to it */
    struct raft_append_entries_result answer; /* the last response sent to it */
    uint64_t answered_ms;                     /* when that was sent; 0 if none on this connection */
    uint64_t went_back_term; /* in which it has rejected entries that it had acknowledged */

    /* For the survey: its first report of its highest term; term 0 if there is none. */
    uint64_t reported_term;
    struct raft_position reported_last;
    uint64_t refused_round; /* in which it first answered as an older release does; 0: never */
};

/* A server's state, for the survey of another server. */
struct raft_report {
    uint64_t term;
    struct raft_position last;
    uint64_t committed; /* 0 unless the sender leads */
    uint64_t wanted;    /* if not 0: asks for a report, and a leader for an entry at this index */
    size_t n_voters;
    uint64_t voters[RAFT_MEMBERS_MAX];
};

struct raft_survey {
    enum raft_survey_state state;
    struct raft_report newest; /* of the most up-to-date log, whose voters have to report */
    struct raft_position floor;
    uint64_t floor_owner; /* a server whose log has reached the floor; 0 while asking */
    bool is_rolled_back;  /* the token proves that the disk is an older copy */
    bool is_partial;      /* the wait ran out before all voters had reported */
    uint64_t round;       /* of questions */
    uint64_t began_ms, ask_ms, expires_ms;
};

struct raft_node {
    struct raft raft;
    const struct raft_host *host;
    void *host_arg;
    struct raft_node_config config;
    char *address;
    struct prng prng;
    uint64_t now_ms;
    char fault[256]; /* the core's fatal error, after which no call is allowed; "" if none */

    struct raft_cache cache;
    struct raft_held_snapshot snapshot; /* the latest, as known to the core */
    uint64_t applied;
    uint64_t applied_bytes; /* since the snapshot */
    uint64_t members_index; /* of the set of servers that was applied last */
    struct buf members;
    uint64_t lead_index;       /* first entry of the term in which this node leads; 0: none */
    struct raft_write *taking; /* a local snapshot that is being encoded or written */
    bool installing;           /* a snapshot from the leader is being written */
    bool stale_sender;         /* the message of this step has an older term than ours */
    bool heartbeat;            /* that message is an AppendEntries without entries */
    uint64_t prev_term;        /* of the entry that precedes those of that AppendEntries */
    struct raft_role role;     /* as reported last */

    uint64_t next_ticket;
    uint64_t vote_ticket; /* 0: no vote is being written */
    struct list writes, inputs, outgoing;

    uint64_t tick_from_ms;  /* no tick before this time, whatever the core's deadline is */
    bool tick_postponed;    /* the last tick was late, and was postponed */
    uint64_t hint_until_ms; /* the short election timeout applies until then; 0: it does not */
    uint64_t hint_term;     /* term of the leader whose connection broke */
    uint64_t pre_vote_ms;   /* when the pre-vote began; 0 once a server has answered */
    uint64_t yielded_term;  /* the last one that was left to a better candidate */
    uint64_t yielded_ms;

    struct raft_survey survey;
    struct raft_peer *peers;
    size_t n_peers, peers_cap;
};

struct raft_peer *raft_peer(struct raft_node *node, uint64_t id);

/* Makes one step of the core, with its immediate consequences. Returns 0, the core's error for an
 * event that may be refused (submit, transfer), or -ENOTRECOVERABLE. */
int raft_node_step(struct raft_node *node, struct raft_event *event);

/* Unless a vote is being written: applies committed entries, starts a snapshot if one is due, and
 * reports the role. */
int raft_node_advance(struct raft_node *node);

int raft_node_write_done(struct raft_node *node, uint64_t ticket);

/* On the leader, appends a barrier, a command or a set of servers. */
int raft_node_append(struct raft_node *node, enum raft_entry_kind kind, struct bytes data);
int raft_node_append_barrier(struct raft_node *node);

/* Begins to write the core's term and vote. */
void raft_node_save_vote(struct raft_node *node);

/* Sends the frames that waited for the vote. */
void raft_node_send_outgoing(struct raft_node *node);

/* ---- elections --------------------------------------------------------------------------------*/

/* Shorten the election timeout for a moment, and restore the normal one. */
void raft_node_begin_hint(struct raft_node *node);
void raft_node_end_hint(struct raft_node *node);

/* Sets the time-out of a leader, of a follower that knows its leader, and of a server that has just
 * stepped down. */
void raft_election_follow_role(struct raft_node *node, bool has_led);

/* Call after the core has handled a timeout. `followed`: it was a follower before. */
void raft_election_timed_out(struct raft_node *node, bool followed);

/* Call for each message before the core gets it. Returns false if it is to be dropped. */
bool raft_election_admits(struct raft_node *node, const struct raft_message *message);

/* ---- the survey -------------------------------------------------------------------------------*/

/* Call once, when the core has started. */
void raft_survey_start(struct raft_node *node);

/* Updates the token. Call before anything that depends on a completed write is sent or applied. */
void raft_survey_record(struct raft_node *node);

/* Call before a write that leaves no old entry after `index`, so that a crash during the write does
 * not look like a rollback. */
void raft_survey_truncate(struct raft_node *node, uint64_t term, uint64_t index);

uint64_t raft_survey_deadline(const struct raft_node *node);
void raft_survey_tick(struct raft_node *node);
int raft_survey_receive(struct raft_node *node, uint64_t peer, const struct raft_report *report);

/* Call for each message before the core gets it. Returns false if it is to be dropped. */
bool raft_survey_admits(struct raft_node *node, const struct raft_message *message);

/* ---- messages ---------------------------------------------------------------------------------*/

/* Appends a message as a frame. An AppendEntries gets the entries [first, first + n) from the
 * cache, an InstallSnapshot the node's snapshot. */
void raft_frame_put(const struct raft_node *node, const struct raft_message *message,
                    uint64_t first, size_t n, struct chain *to);

/* Parses a frame; the message owns what is allocated. Returns 0 or -EBADMSG. */
int raft_frame_parse(struct bytes frame, struct raft_message *ret_message);
void raft_message_release(struct raft_message *message);

/* A report as a frame. _parse() returns false for any other or malformed frame. */
void raft_report_put(const struct raft_report *report, struct chain *to);
bool raft_report_parse(struct bytes frame, struct raft_report *ret_report);

/* Queues a message for the core, split where L1 requires it. */
void raft_queue_message(struct raft_node *node, struct raft_message *message);

/* Passes a message to the core, and consumes it. */
int raft_deliver(struct raft_node *node, struct raft_message *message);

/* _put() adds to a rejection what the follower's log has in place of an entry of `wanted_term`.
 * _take() converts that hint on the leader into an index for the core. */
void raft_reject_hint_put(const struct raft_node *node, uint64_t wanted_term,
                          struct raft_append_entries_result *m);
void raft_reject_hint_take(const struct raft_node *node, uint64_t follower,
                           struct raft_append_entries_result *m);

/* ---- sets of servers --------------------------------------------------------------------------*/

/* Returns true if the bytes are a set of servers that the core can decode. */
bool raft_members_valid(struct bytes encoded);
void raft_members_decode(struct bytes encoded, struct raft_configuration *ret_members);
void raft_configuration_put(const struct raft_configuration *set, struct buf *to);

#endif
