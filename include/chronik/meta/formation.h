/* The decision about a node's cluster: whether the node founds a cluster, joins a cluster, or stays
 * where it is (docs/decisions/first-start.md).
 *
 * The broker collects facts at two points of its start, and after each handshake with another node.
 * formation_decide() alone decides. The facts do not say how the node has learned an address. */
#ifndef CHRONIK_META_FORMATION_H
#define CHRONIK_META_FORMATION_H

#include <stdbool.h>

/* What a node has to offer, as it tells other nodes in the handshake. The numbers go over the wire.
 * Of two clusters that meet, the cluster with the lower standing yields. */
enum cluster_standing {
    CLUSTER_UNKNOWN,  /* the node is starting, is about to be admitted, or runs an older release */
    CLUSTER_NONE,     /* the node neither votes nor has a controller, and founds nothing */
    CLUSTER_FOUNDING, /* the node is a voter of a cluster that has not formed yet */
    CLUSTER_FORMED,   /* its cluster has nothing to lose, and the node does not serve yet */
    CLUSTER_UNUSED,   /* its cluster has nothing to lose */
    CLUSTER_STARTING, /* the node has the metadata of a cluster, and has not registered yet */
    CLUSTER_USED,     /* its cluster has, or may have, topics, users, ACLs or quotas */
};

enum formation_phase {
    FORMATION_UNOPENED, /* the node has not opened its metadata */
    FORMATION_OPENED,   /* the node has not asked to register */
    FORMATION_WAITING,  /* the node waits for its registration */
    FORMATION_REGISTERED,
};

/* How the node's files say that it came into a cluster. */
enum formation_origin { ORIGIN_NONE, ORIGIN_FOUNDED, ORIGIN_JOINED };

/* The result of a handshake. From CONTACT_FOUND on, the peer has proven the cluster secret. */
enum formation_contact {
    CONTACT_NONE,          /* there was no handshake: the node is at a step of its start */
    CONTACT_STARTING,      /* the peer takes no links yet */
    CONTACT_REFUSED,       /* for a reason that says nothing about clusters, such as the secret */
    CONTACT_CALLED,        /* the peer only claims that this node is a member of its cluster */
    CONTACT_FOUND,         /* the nodes have only exchanged their standings */
    CONTACT_OTHER_VOTERS,  /* the nodes' Raft groups began with different voters */
    CONTACT_OTHER_CLUSTER, /* the cluster ids differ */
    CONTACT_DISOWNING,     /* this node does not know the peer, or not with that disk */
    CONTACT_NOT_KNOWN,     /* the peer does not know this node */
    CONTACT_OTHER_DISK,    /* the peer knows this node with another disk */
    CONTACT_REMOVED,       /* the peer knows that this node was removed */
};

/* How the peer's metadata relates to this node's metadata. */
enum formation_kin {
    KIN_UNPROVEN,
    KIN_LATER,    /* it has the same history, in which the peer came after this node's last entry */
    KIN_STRANGER, /* it belongs to another cluster, even if the cluster ids are equal */
};

struct formation_facts {
    enum formation_phase phase;
    enum formation_origin origin;
    enum cluster_standing own;
    bool may_found;     /* the settings name no other node, or list this node as a voter */
    bool asks_to_join;  /* --join is given, and no list of voters */
    bool is_pinned;     /* cluster.id is set */
    bool is_empty;      /* the log directories belong to no cluster */
    bool is_admitted;   /* a node that has joined can start without asking again */
    bool is_sole_voter; /* according to its Raft log */
    bool expects_peers; /* it has addresses or --join, or is empty and was given a secret */
    bool is_alone;      /* neither its settings nor its metadata name another node */

    enum formation_contact contact;
    enum cluster_standing peer;
    enum formation_kin kin;
    bool peer_votes;  /* in this node's Raft group */
    bool is_credible; /* the peer is in a position to reject this node */
    bool wins_tie;    /* against a cluster of equal standing */
};

enum formation_action {
    FORMATION_STAY,    /* the node goes on with the metadata that it has, or creates metadata */
    FORMATION_WAIT,    /* the same, but only after other nodes have had time to answer */
    FORMATION_HOLD,    /* the node founds no cluster, and waits for the operator or for a member */
    FORMATION_JOIN,    /* the node gives up its vote, if it has one, and asks to be admitted */
    FORMATION_ABANDON, /* the node leaves its unused cluster, and joins the peer's cluster */
    FORMATION_DOUBT,   /* the node restarts as an observer, unless it has a controller */
    FORMATION_REFUSE,  /* the node needs the operator's consent to give up its metadata */
    FORMATION_LEAVE,   /* the node was removed, and exits */
};

struct formation_verdict {
    enum formation_action action;
    bool is_conflict; /* two clusters have met, and this node's cluster does not yield */
};

/* Returns true if the node's vote, if any, is in the Raft replica with which a cluster begins. */
static inline bool formation_is_founder(enum formation_origin origin, bool may_found)
{
    return origin == ORIGIN_FOUNDED || (origin == ORIGIN_NONE && may_found);
}

struct formation_verdict formation_decide(const struct formation_facts *facts);

#endif
