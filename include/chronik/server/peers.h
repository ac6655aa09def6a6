/* Links to the other nodes of the cluster: authenticated, ordered, one per peer, channel and
 * direction.
 *
 * A link carries encrypted frames (a four-byte length and bytes) both ways, once both ends have
 * proven that they know the cluster secret. Each channel has its own link, so that a large response
 * to a follower never delays a heartbeat. Frames on a link that a node dialled arrive in order, and
 * a newer link replaces an older one of the same channel. Every link has its own queue, so a dead
 * or slow peer delays no other. A node that has lost its Raft directory, or whose Raft group
 * began with other voters, gets no link (rule 3 of docs/develop/durability.md). peers_put() and
 * peers_drop() add and remove nodes.
 *
 * If a secret is missing or empty, the listener is bound to loopback only, since any program that
 * can connect could join.
 *
 * Call these functions on the loop's thread. Handlers are called in the events step. */
#ifndef CHRONIK_SERVER_PEERS_H
#define CHRONIK_SERVER_PEERS_H

#include <chronik/base/diag.h>
#include <chronik/base/metric.h>
#include <chronik/base/uuid.h>
#include <chronik/io/net.h>
#include <chronik/meta/formation.h>

struct peers;
struct peer_link;

enum peer_channel {
    PEER_META,     /* Raft messages and requests to the controller */
    PEER_FETCH,    /* a follower fetches from its leader */
    PEER_CATCH_UP, /* the same, for partitions that are far behind */
    PEER_IMAGE,    /* a voter sends the metadata to an observer */
    PEER_JOIN,     /* a node looks for its cluster, or asks to join it */
    PEER_TXN,      /* between transaction coordinators and partition leaders */
    PEER_CHANNELS,
};

struct peer_address {
    int32_t node_id;
    const char *host;
    uint16_t port;
    const char *other_host; /* alternative address, tried in turn with `host`; or NULL */
    uint16_t other_port;
};

/* Why a link is refused. These numbers go over the wire. */
enum peer_refusal {
    PEER_ACCEPTED,
    PEER_WRONG_SECRET,
    PEER_WRONG_CLUSTER,
    PEER_WRONG_NODE,   /* the acceptor is not the node that was dialled */
    PEER_UNKNOWN_NODE, /* the dialler is not a member */
    PEER_WRONG_VERSION,
    PEER_STALE,        /* a newer link of that node is known */
    PEER_WRONG_VOTERS, /* the Raft groups began with different voters */
    PEER_WIPED,        /* the dialler's directory has been replaced */
    PEER_TAKEN,        /* another process with the dialler's node id is connected */
    PEER_STARTING,     /* retry: this node is still starting */
    PEER_OLD_RELEASE,  /* the release does not support the cluster's level */
    PEER_REMOVED,      /* the dialler was removed from the cluster */
    PEER_FOREIGN,      /* a joining node has the data of another cluster */
    PEER_ENCRYPTED,    /* retry with TLS: both sides support it */
    PEER_OTHER_SITE,   /* exactly one of the two nodes is part of a declared copy */
    PEER_FORKED,       /* the dialler's metadata has continued under other controllers */

    /* The answers of a single node to a member of another cluster, whose secret it lacks. No proof
     * follows them, so an older release sees a broken connection, and dials again at once. */
    PEER_EMPTY, /* the node has no data, and does not serve */
    PEER_ALONE, /* the node is a cluster that is in use */
};

enum { PEER_CLUSTER_ID_MAX = 64 }; /* bytes, with the NUL; a longer id is cut off */

/* What a node says in the handshake about its place in a cluster. */
struct peer_identity {
    int32_t node_id; /* -1: unknown */
    enum cluster_standing standing;
    /* A hash of the ids in the first entry of its Raft log, while these nodes are the voters; else
     * 0. An older release sends the hash of its settings, and only when it dials. */
    uint64_t founders;
    struct uuid history; /* of its metadata (meta/history.h); zero: unknown */
};

/* The result of a dial or a handshake. The texts live as long as the link. */
struct peer_contact {
    enum peer_channel channel;
    bool is_dialled;
    int32_t node_id;  /* the node that was dialled, or that the caller says it is; -1: any */
    const char *host; /* that was dialled, or that the caller gives as its own; NULL: unknown */
    uint16_t port;
    const char *failure; /* what the operator should know; NULL if nothing has failed */
    enum peer_refusal refusal;
    bool is_by_peer;                      /* the refusal is the peer's */
    bool is_proven;                       /* the peer is another process that knows the secret */
    struct peer_identity identity;        /* only a claim otherwise */
    char cluster_id[PEER_CLUSTER_ID_MAX]; /* that a caller gives as its own, or "" */
};

struct peers_config {
    int32_t node_id; /* -1: not known before peers_join() */
    struct uuid incarnation;
    const char *secret;          /* NULL: none */
    const char *previous_secret; /* still accepted during a rotation; NULL: none */
    const char *host;            /* to listen on; "": all addresses, if there is a secret */
    uint16_t port;               /* 0: any free port */
    uint64_t socket_bytes;       /* of the kernel's buffers for all links; 0: no limit */
    bool retry_listen;           /* if the port is in use, start anyway and keep trying */
    int16_t level;               /* highest level of this release (meta/features.h) */
};

/* What distinguishes a node from its snapshot, which has the same ids and the same secret. */
struct peer_site {
    int64_t copied_at, ended_copy; /* as in meta/site.h; a copy and its original get no link */

    /* Only a dialler sends the following members. The texts may be null. */
    struct text mark; /* the newest that the node has seen (meta/history.h) */
    struct text host; /* its address for other nodes */
    uint16_t port;
    bool had_bucket; /* according to its log directories */
};

struct peers_handler {
    /* A link is open, dialled by either side. */
    void (*opened)(void *arg, struct peer_link *link);

    /* A frame has arrived. Returns 0, or -errno to close the link. */
    int (*received)(void *arg, struct peer_link *link, struct bytes frame);

    /* A long send queue has drained. */
    void (*drained)(void *arg, struct peer_link *link);

    /* The link is closed. This is its last callback. */
    void (*closed)(void *arg, struct peer_link *link);

    /* A link that this node has dialled, or whose caller has proven the secret, did not open. */
    void (*failed)(void *arg, const struct peer_contact *contact);

    /* A caller has sent its identity, but has not proven the secret. Returns the answer:
     * PEER_WRONG_SECRET, PEER_STARTING, PEER_EMPTY or PEER_ALONE. Optional. */
    enum peer_refusal (*unproven)(void *arg, const struct peer_contact *contact);

    /* The peer's address refuses connections, or a new process is starting there (`starts`). */
    void (*cannot_reach)(void *arg, int32_t peer, bool starts);

    /* Describes this node's place in its cluster. */
    struct peer_identity (*identity)(void *arg);

    /* Returns PEER_ACCEPTED, or why the node's metadata allows no link to the peer. For an
     * observer, `raft_directory` is its log directory. */
    enum peer_refusal (*judge)(void *arg, int32_t peer, const struct uuid *raft_directory,
                               const struct peer_identity *identity);

    /* Returns the cluster's level. A peer whose release does not support it gets no link. */
    int16_t (*level)(void *arg);

    /* Returns true if this node is a voter. A voter also tells the peers that it dials why it
     * rejects them. */
    bool (*votes)(void *arg);

    /* Describes this node; the texts are valid until the next call. Optional, like `is_forked`. */
    struct peer_site (*site)(void *arg);

    /* Returns true if the dialler, which is not authenticated yet, is of an undeclared copy. */
    bool (*is_forked)(void *arg, int32_t peer, const struct peer_site *site);
};

/* Listens; a peer that connects before peers_join() is asked to try again. The config is copied,
 * the handler kept by reference. 0 or -errno of the listener. */
int peers_open(struct loop *loop, struct diag *diag, const struct peers_config *config,
               const struct peers_handler *handler, void *arg, struct peers **ret_peers);

/* Closes all links at once, calling only the handler's `closed` for them. Then calls `closed`. */
void peers_close(struct peers *peers, void (*closed)(void *arg), void *arg);
void peers_free(struct peers *peers);

uint16_t peers_port(const struct peers *peers); /* 0: not listening */

/* Adds a node, or changes its address. */
void peers_put(struct peers *peers, const struct peer_address *address);

/* Forgets a node, and closes its links. */
void peers_drop(struct peers *peers, int32_t node_id);

/* Returns NULL for an unknown node. */
const struct peer_address *peers_address(const struct peers *peers, int32_t node_id);

/* Starts accepting peers, and dialling those named by peers_want(). */
void peers_join(struct peers *peers, int32_t node_id, const struct uuid *raft_directory);

/* Dials a possible cluster member on PEER_JOIN. `opened` or `failed` follows. */
void peers_dial_to_join(struct peers *peers, const char *host, uint16_t port);

enum peer_dialling { PEER_NOT_DIALLING, PEER_CONNECTING, PEER_RESOLVING };

/* Returns the state of a link to that address that this node has dialled, and that is not open. */
enum peer_dialling peers_dialling(const struct peers *peers, const char *host, uint16_t port);

/* Returns true if an accepted connection has not finished its handshake. */
bool peers_have_caller(const struct peers *peers);

/* Sets the cluster id, which is "" until there is a cluster. Peers of another cluster are refused
 * from now on. */
void peers_set_cluster(struct peers *peers, const char *cluster_id);

/* Starts or stops keeping a link of that channel open to the peer. */
void peers_want(struct peers *peers, int32_t peer, enum peer_channel channel, bool wanted);

/* Return the open link that we dialled, and the newest one that the peer dialled; or NULL. */
struct peer_link *peers_link(const struct peers *peers, int32_t peer, enum peer_channel channel);
struct peer_link *peers_accepted(const struct peers *peers, int32_t peer,
                                 enum peer_channel channel);

/* Returns true if the peer has closed a link in the way of an ending process, and has no PEER_META
 * link. The kernel ends an idle connection of a dead process with a FIN. A running node resets the
 * links that it gives up, and a firewall resets connections or drops their packets. */
bool peers_has_hung_up(const struct peers *peers, int32_t peer);

/* Returns true if this node wants a link to the peer for metadata or records, and has none. */
bool peers_lack_link(const struct peers *peers, int32_t peer);

/* Returns a peer that is connected to this node, but could not be dialled for seconds; or -1. */
int32_t peers_find_one_way(const struct peers *peers);

int32_t link_peer(const struct peer_link *link);
enum peer_channel link_channel(const struct peer_link *link);
bool link_dialled(const struct peer_link *link);
const struct peer_contact *link_contact(const struct peer_link *link);

/* Identifies the run of the peer's process. */
const struct uuid *link_incarnation(const struct peer_link *link);

/* Returns `had_bucket` of the peer that has dialled this node. */
bool link_had_bucket(const struct peer_link *link);

/* Returns the highest level that both ends support. */
int16_t link_level(const struct peer_link *link);

/* Increases with every link. A frame is stale if that peer has a link with a higher number. */
uint64_t link_number(const struct peer_link *link);

/* Returns link_number() for a frame that has just arrived on PEER_META, or 0 if frames on another
 * link may have overtaken the frame. A link on which that keeps happening is replaced. */
uint64_t link_order_frame(struct peer_link *link);

/* An opaque pointer for the link's user. */
void link_set_owner(struct peer_link *link, void *owner);
void *link_owner(const struct peer_link *link);

/* Sends one frame: takes over the chain, which is empty afterwards. */
void link_send(struct peer_link *link, struct chain *frame);

/* Bytes that the kernel has not taken yet. */
size_t link_queued(const struct peer_link *link);

/* Returns true if a frame is incomplete, and a part of it has arrived since that time. */
bool link_is_receiving(const struct peer_link *link, uint64_t since_ns);

void link_close(struct peer_link *link);

void peers_metrics(struct peers *peers, struct metrics *metrics);

#endif
