/* One link to another node (private to the server layer): handshake and frames.
 *
 *   dialler                              acceptor
 *   TLS, certificates not verified     <─>
 *   hello (ids, channel), proof        ─>
 *                                     <─ answer (identity, or refusal), proof
 *   frames, an empty one first        <─> frames
 *   (or its refusal of the acceptor)
 *
 * A proof is HMAC-SHA-256(secret, side ‖ transcript ‖ TLS exporter). It shows that its sender knows
 * the secret, is the node that it claims to be, and is at the other end of this very connection.
 * Releases before level 4 use a different handshake, without TLS (handshake_plain.c).
 *
 * A link whose peer has vanished (a power cut, a firewall that dropped its state) looks open for as
 * long as the kernel retransmits, or forever if this end sends nothing. So both ends send an empty
 * frame every second, and close a link that has been silent for three. */
#ifndef CHRONIK_SRC_SERVER_PEERS_PEER_LINK_H
#define CHRONIK_SRC_SERVER_PEERS_PEER_LINK_H

#include "server/socket_share.h"

#include <chronik/io/crypto.h>
#include <chronik/io/timer.h>
#include <chronik/io/tls.h>
#include <chronik/server/peers.h>
#include <chronik/wire/schema.h>

enum link_state {
    LINK_DIALLING, /* connecting */
    LINK_HELLO,    /* waiting for the peer's hello */
    LINK_PROVING,  /* waiting for its proof; a plain dialler: for the verdict */
    LINK_ACCEPTED, /* acceptor: the dialler is authenticated, and has yet to accept us */
    LINK_OPEN,
};

enum {
    PEER_PROTOCOL = 1,          /* handshake version; `level` covers what follows it */
    PEER_NONCE = TLS_EXPORTER,  /* bytes */
    PEER_SECRETS = 2,           /* the current and the previous cluster secret */
    PEER_HANDSHAKE_MAX = 4096,  /* frame size limit before the link is open */
    PEER_FRAME_MAX = 256 << 20, /* afterwards; bounds what a broken peer can make us hold */
    PEER_RESOLVE_S = 1,         /* interval for checking whether the name is resolved */
    PEER_DIAL_S = 5,            /* connect timeout, from then on */
    PEER_HANDSHAKE_S = 5,       /* handshake timeout */
    PEER_KEEPALIVE_MS = 1000,   /* interval of empty frames on an open link */
    PEER_ONE_WAY_PERIODS = 7,   /* of keepalives; longer than the pause after a refused handshake */
    PEER_SILENCE_MS = 3000,     /* a link that is silent for this long is closed */
};

/* See link_check.c. */
struct link_checks {
    bool (*passes)(struct bytes frame); /* NULL: frames are not checked */
    struct list waiting;                /* frames, oldest first */
    size_t waiting_bytes;
    bool has_passed; /* the frame that is being delivered */
};

struct peer_link {
    struct list link; /* in peers->links */
    struct peers *peers;
    struct stream *stream;
    struct socket_claim socket; /* from LINK_OPEN on */
    unsigned state;
    bool dialled, encrypted, closing;
    bool resolved; /* name resolution is over, or was not needed */
    int32_t peer;  /* -1: not known yet */
    enum peer_channel channel;
    struct uuid incarnation, raft_directory; /* of the peer */
    int64_t connection;                      /* the dialler's connection counter */
    int16_t level;                           /* highest level that both ends support */
    uint64_t received_ns;                    /* when bytes last arrived */
    uint64_t number;
    void *owner;

    /* A dialled PEER_META link: see link_order_frame(). */
    bool is_overtaken; /* the peer has had a link of its own since this link was dialled */
    uint64_t dialled_ns, opened_ns;
    uint64_t unordered_ns; /* since then the peer has sent on this link instead; 0: it has not */

    /* An accepted PEER_META link. */
    uint64_t echoed_ns; /* when the last keepalive was sent */
    unsigned n_one_way; /* keepalive periods in a row in which the peer could not be dialled */

    struct blob *frame; /* the frame that is arriving */
    uint32_t have;      /* bytes received of that frame */
    uint8_t prefix[4];
    uint8_t prefix_have;
    struct link_checks checks;

    struct timer timer;          /* the current state's timeout; once open, the keepalive */
    struct peer_contact contact; /* the texts are copies */

    /* Handshake state. */
    struct buf transcript;       /* both sides' hellos */
    uint8_t session[PEER_NONCE]; /* unique to the connection: the TLS exporter, or a nonce */
    int16_t refusal;             /* enum peer_refusal: the acceptor's verdict on the dialler */
    char *refusal_text;          /* the message of that verdict */
    bool is_of_other_site;       /* the acceptor is, by its answer */
    bool had_bucket;             /* from the hello */
    bool reads_refusal;          /* the acceptor can read a refusal from the dialler */
};

/* link_dial() starts an outgoing link; `known` is an earlier address of the peer's name (port 0:
 * none). link_accept() takes over an accepted stream. */
struct peer_link *link_dial(struct peers *peers, const struct peer_address *address,
                            enum peer_channel channel, const struct net_address *known,
                            bool encrypted);
void link_accept(struct peers *peers, struct stream *stream);

/* For the handshake. link_open() and link_refuse() return 0, for tail calls. link_refuse() closes
 * the link once the refusal, which the caller has queued, is sent. */
void link_move(struct peer_link *link, enum link_state state);
int link_open(struct peer_link *link);
int link_refuse(struct peer_link *link, enum peer_refusal why);

/* Records why the link does not open, unless an earlier reason is known. */
void link_note_failure(struct peer_link *link, const char *why);

/* Closes the link after input that has caused the error. */
void link_reject_input(struct peer_link *link, int error);

/* ---- frames that wait for a check (link_check.c) ----------------------------------------------*/

/* Returns true, and takes a reference, if the frame is to be checked or has to wait for others. */
bool link_check_take(struct peer_link *link, struct blob *blob);

/* Queues a copy of the frame behind the waiting frames. */
void link_check_queue(struct peer_link *link, struct bytes frame);
void link_check_release(struct peer_link *link);

/* ---- the handshake (handshake.c; with older releases handshake_plain.c) -----------------------*/

/* Dialler: sends the hello, once connected. */
void handshake_begin(struct peer_link *link);

/* Handles a frame before the link is open. Returns 0, or -errno to close the link. */
int handshake_take(struct peer_link *link, struct bytes frame);
int handshake_plain_take(struct peer_link *link, struct bytes frame);

/* Shared by both handshakes. The messages have no arrays, so a decoded one only points into
 * `frame`. */
void handshake_send(struct peer_link *link, const struct wire_struct *s, const void *message);
bool handshake_decode(const struct wire_struct *s, struct bytes frame, void *ret_message);
const char *handshake_refusal_text(enum peer_refusal why);
bool handshake_refusal_is_silent(enum peer_refusal why);

void handshake_prove(const struct peer_link *link, bool of_dialler, const char *secret,
                     uint8_t ret_proof[CRYPTO_SHA256]);

/* Returns the secret of ours that one of the peer's proofs matches, or NULL. */
const char *handshake_find_secret(const struct peer_link *link, bool of_dialler,
                                  struct bytes proofs);

/* Acceptor: parses the hello, and computes the verdict that applies if the proof verifies. Returns
 * 0 or -EBADMSG. */
int handshake_read_hello(struct peer_link *link, struct bytes frame, int16_t *ret_refusal);

/* Checks the peer's identity against this node's metadata. A joining node has none yet, and
 * passes. */
enum peer_refusal handshake_check_status(const struct peer_link *link);

/* Dialler: checks the acceptor's level and identity. */
enum peer_refusal handshake_check_acceptor(const struct peer_link *link);

/* Records that the peer has proven the secret. */
void handshake_note_proof(struct peer_link *link);

/* Reports a caller that has not proven the secret, and returns the answer to it. */
enum peer_refusal handshake_note_unproven(const struct peer_link *link);

/* Records a refusal by the peer, and returns -ECONNREFUSED. */
int handshake_take_refusal(struct peer_link *link, int16_t refusal, const char *message);

/* ---- what a link needs of peers.c and dialer.c ------------------------------------------------*/

/* An outgoing link that is kept open (dialer.c). */
struct dial {
    struct peers *peers;
    struct peer *peer;
    enum peer_channel channel;
    bool wanted, refused;
    bool tls_mismatch;      /* the last dial failed on TLS versus plaintext */
    bool uses_other_host;   /* dial the peer's alternative address */
    bool refused_before;    /* the previous dial, at either address, was refused */
    struct peer_link *link; /* dialling or open; NULL: none */
    struct timer retry;
};

/* Frames on open links, and their bytes. */
struct peer_traffic {
    uint64_t frames_in, frames_out, bytes_in, bytes_out;
};

/* The last refusal that was logged. */
struct last_refusal {
    uint64_t hash, at_ns; /* hash of its text, and when */
};

struct peer {
    struct peer_address address; /* the hosts are copies */
    struct dial dials[PEER_CHANNELS];
    struct net_address known;        /* the address that last answered; port 0: none */
    int16_t level;                   /* the level that its release seems to support; -1: unknown */
    unsigned n_old_release_refusals; /* counts up to a small limit */
    struct last_refusal last_refusal;
    bool has_hung_up;    /* a link has ended with a FIN, and no link has opened since */
    bool has_told_level; /* otherwise `level` is a guess from a broken TLS handshake */
};

struct peers {
    struct loop *loop;
    struct diag *diag;
    struct peers_config config; /* strings are copies */
    const struct peers_handler *handler;
    void *arg;
    struct tls *tls;             /* NULL only if `config.level` is below 4 */
    char *secrets[PEER_SECRETS]; /* newest first; "": the cluster has no secret */
    unsigned n_secrets;
    struct listener *listener; /* NULL: the port is taken */
    struct timer listen_again;
    struct list links;
    struct socket_share sockets;
    struct peer **all;
    size_t n_all, all_cap;
    bool joined;
    char *cluster_id; /* "": none yet */
    struct uuid raft_directory;
    uint64_t n_links; /* the last link number */
    int64_t n_connections;
    struct diag_limit refused_limit;
    struct last_refusal last_unknown_refusal;
    uint64_t opened_total, refused_total;
    struct peer_traffic meta_traffic; /* of PEER_META */
    bool closing;
    struct loop_task closed_task;
    void (*closed)(void *arg);
    void *closed_arg;
};

/* Returns NULL for an unknown node. */
struct peer *peers_find(const struct peers *peers, int32_t node_id);

/* Start dialling the wanted links; stop all retries; free all peers. */
void dialer_start(struct peers *peers);
void dialer_stop(struct peers *peers);
void dialer_release(struct peers *peers);

/* Records that the peer has ended an open link with a FIN. */
void dialer_note_hang_up(struct peers *peers, int32_t node_id);

/* Dials a possible cluster member. dialer_retry_join_plain() redials without TLS, and returns true,
 * if TLS made the link fail. */
void dialer_dial_to_join(struct peers *peers, const char *host, uint16_t port, bool encrypted);
bool dialer_retry_join_plain(struct peers *peers, const struct peer_link *link, int error);

/* Returns true if the cluster's level allows only TLS between nodes. */
bool peers_require_tls(const struct peers *peers);

/* Records the level of a peer's release, stated or inferred, which decides on TLS. */
void peers_note_level(struct peers *peers, int32_t node_id, int16_t level);

/* Schedules the next dial after an outgoing link has closed. */
void dialer_link_closed(struct peers *peers, struct peer_link *link, int error, bool was_open);

/* Redials at once the missing links to a peer that has just dialled us. */
void dialer_retry_now(struct peers *peers, int32_t node_id);

/* Before an accepted link opens: peers_compare() returns PEER_STALE or PEER_TAKEN if another link
 * of that peer and channel wins. Otherwise peers_replace() closes the older ones. */
enum peer_refusal peers_compare(const struct peers *peers, const struct peer_link *link);
void peers_replace(struct peers *peers, const struct peer_link *link);

/* Reports a closed link; `error` is the stream's. */
void peers_closed(struct peers *peers, struct peer_link *link, int error);

/* Logs a refusal by either side. The same line is not repeated for a minute. */
void peers_log_refusal(struct peers *peers, struct peer_link *link, bool by_us, const char *why);

/* Remembers the address of an open outgoing link, as a fallback for when DNS fails. */
void peers_note_reached(struct peers *peers, const struct peer_link *link);

#endif
