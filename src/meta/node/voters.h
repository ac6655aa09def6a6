/* The voters of the metadata group, and this node's own membership. */
#ifndef CHRONIK_META_NODE_VOTERS_H
#define CHRONIK_META_NODE_VOTERS_H

#include <chronik/io/timer.h>
#include <chronik/meta/meta.h>
#include <chronik/raft/node.h>

/* Raft's set of servers, as an observer learns it from heartbeats. */
struct meta_members {
    uint64_t index; /* of its entry in the log; 0 if none was received */
    size_t n;
    struct raft_member of[RAFT_MEMBERS_MAX]; /* without addresses */
};

struct meta_membership {
    bool may_vote;             /* the controller may promote this node */
    struct meta_members heard; /* the Raft members, from the controller's last heartbeat */
    bool is_changing;          /* this controller has begun a series of changes */
    bool has_vacancy;          /* it has removed a lost voter, and not yet promoted another */
    bool dismissal_pending;    /* the `dismissed` event is due */
    bool superseded;           /* the cluster has continued in another lineage than this node's */
    bool superseded_reported;  /* the `superseded` event was delivered */
};

/* Follows changes of Raft's set of servers. */
void meta_voters_work(struct meta *meta);

/* Handles the set of servers in a heartbeat of the controller of that term. */
void meta_voters_heard(struct meta *meta, uint64_t term, const struct meta_members *members);

/* Compares the lineage of a term with this node's. Returns a negative number if the term's lineage
 * is older, a positive one if it is newer, and 0 if they are equal or this node has none yet. */
int meta_compare_lineage(const struct meta *meta, uint64_t term);

/* Withdraws this node from the group, as the cluster continues in another lineage. The broker is
 * notified when the replica is gone. `members` is NULL if unknown. */
void meta_supersede(struct meta *meta, const struct meta_members *members);

/* The servers in Raft's set, as far as this node knows. */
size_t meta_members(const struct meta *meta, struct raft_member to[RAFT_MEMBERS_MAX]);

/* Returns true if the member's disk is lost: its node reports another replica, or none. */
bool meta_member_is_lost(const struct meta *meta, const struct raft_member *member);

/* Returns the Raft id under which a node votes; 0 if it is no voter. */
uint64_t meta_voter_id(const struct meta *meta, int32_t node);

/* Tells the replica that the connection to a node broke. */
void meta_voters_closed(struct meta *meta, int32_t node);

#endif
