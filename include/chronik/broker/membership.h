/* This node's membership in its cluster, and its links to the other nodes. */
#ifndef CHRONIK_BROKER_MEMBERSHIP_H
#define CHRONIK_BROKER_MEMBERSHIP_H

#include <chronik/broker/options.h>
#include <chronik/io/timer.h>
#include <chronik/meta/history.h>
#include <chronik/meta/meta.h>
#include <chronik/meta/site.h>
#include <chronik/server/peers.h>

struct broker;

/* A node of another cluster that has the same secret (discovery.c). */
struct membership_conflict {
    uint64_t until_ns;          /* the nodes have met recently, if this time has not come */
    uint64_t rejected_until_ns; /* the same, for a voter that rejects this node's cluster id */
    int32_t node;
    char address[280];
    enum peer_refusal claim; /* PEER_EMPTY or PEER_ALONE if the other node lacks the secret */
};

/* A call from a member of another cluster to a node without data (callers.c). */
struct membership_call {
    uint64_t listens_ns; /* since when calls can arrive; 0 if the port was in use */
    bool is_pending;     /* there was a call, and the node has not served since */
    bool is_saved;       /* a file says so */
    bool is_holding;     /* the node founds no cluster because of the call */
    char text[200];      /* a sentence that names the caller */
};

/* The addresses at which a founder has last reached the other voters (reached.c). */
struct membership_reached {
    struct buf list; /* the content of the file */
    uint64_t place;  /* see site_place() */
    bool is_own;     /* this directory has reached the addresses, and not its original */
    bool is_writing;
};

struct membership {
    bool founder; /* this node voted from its first start; otherwise it joined a cluster */

    /* voters.c */
    struct options_voter *voters; /* the current voters and their addresses */
    unsigned n_voters;
    struct list writes;      /* pending writes of VOTERS_FILE */
    struct timer save_again; /* the disk was full when the loss of the vote was to be recorded */

    int32_t feeding_voter;           /* sends this observer the metadata; -1 if none (links.c) */
    struct join_client *join_client; /* NULL unless this node is asking to join */
    bool rejoins;                /* the cluster knew this node with another directory (rejoin.c) */
    bool disconnecting;          /* the links and the metadata are being closed for the rejoin */
    struct addresses *addresses; /* from STARTUP_JOIN until the node serves (addresses.c) */
    struct membership_conflict conflict;
    struct membership_call call;
    struct membership_reached reached;
    struct uuid admitted_history; /* of the member that has admitted this node, until it serves */

    /* abandon.c */
    bool abandons;     /* the node is leaving its cluster */
    char *next_voters; /* the content of VOTERS_FILE for that restart, or NULL */

    /* site.c */
    struct site_record site; /* from the settings and a file, until the node has registered */
    uint64_t path_hash;      /* see struct site_view */
    char site_mark[HISTORY_MARK_TEXT]; /* for the last handshake */
    bool peer_had_bucket;              /* the log directories of another node have known a bucket */
    uint64_t fork_known_until_ns;      /* see site_is_forked() */

    bool has_refused_disk;   /* a peer's, which may be newer than this node's metadata */
    unsigned n_resignations; /* as controller, for voters that refuse this node (links.c) */
    uint64_t may_resign_ns;
};

/* Opens the listener for other nodes and connects the links to the layers. Returns 0 or the exit
 * code. */
int cluster_open(struct broker *broker);

/* Prepares the links to other nodes; call it when the metadata's directory is open. */
void cluster_join(struct broker *broker);

/* Lets the next process on this machine know that it is no copy. The node must have registered. */
void site_save_run(struct broker *broker);

/* Adopts the metadata's record of the site. The node must have registered. */
void site_follow(struct broker *broker);

/* Returns true if this node is part of a copy, and may still have the original's VOTERS_FILE. */
bool site_is_new_copy(const struct broker *broker);

/* Returns a broker whose registered address for other nodes may be used; otherwise NULL. */
const struct image_broker *site_broker(const struct broker *broker, int32_t id);

/* The callback of `save_again`. */
void cluster_save_dismissal(struct timer *timer);

/* This node's address for other nodes; the host is NULL if it has none. */
struct options_address cluster_address(const struct broker *broker);

/* Updates the links after a broker has registered or was removed. */
void cluster_changed(struct broker *broker, const struct image_broker *changed);

/* Updates the links and VOTERS_FILE after the set of voters has changed. */
void cluster_voters_changed(struct broker *broker);

/* Returns true if there is another node that could take over. */
bool cluster_has_others(const struct broker *broker);

/* Returns the link for metadata frames to a peer; NULL if none is open. */
struct peer_link *cluster_link(const struct broker *broker, int32_t peer);

#endif
