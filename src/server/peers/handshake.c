/* The handshake of an encrypted link: each side identifies itself, then proves that it knows the
 * cluster secret.
 *
 * peer_link.h draws the happy path. The dialler proves first, so a program that merely reaches the
 * port learns nothing, not even the node's id, and gets no proof to test guessed secrets against.
 * The acceptor's answer may end the dialler's process (PEER_WIPED), so refusals carry a proof too,
 * except those for a wrong secret or version. A single node also tells a caller without its secret
 * whether it has data, because the caller's cluster may have lost a disk here.
 *
 * What can go wrong: a man in the middle sees and changes everything. There are two TLS connections
 * then, whose exporters differ, and neither proof verifies. */
#include "peer_link.h"

#include <chronik/meta/features.h>
#include <chronik/server/peer_message.h>
#include <chronik/wire/codec.h>
#include <errno.h>
#include <stdio.h>

static const char *const REFUSALS[] = {
    [PEER_ACCEPTED] = "",
    [PEER_WRONG_SECRET] = "the cluster secret differs; give every node the same "
                          "chronik.cluster.secret (a node that was started alone has made one: "
                          "chronik-secret in its data directory)",
    [PEER_WRONG_CLUSTER] = "it belongs to another cluster; check the addresses of the nodes and "
                           "the data directories (docs/operate/recovery.md#two-clusters)",
    [PEER_FOREIGN] = "the data directory, or cluster.id, is of another cluster; check the "
                     "addresses, cluster.id, and that the right disks are mounted",
    [PEER_WRONG_NODE] = "another node answers at that address; check the node ids and addresses of "
                        "controller.quorum.voters",
    [PEER_UNKNOWN_NODE] = "the node is not in this cluster; a new node asks to join by itself",
    [PEER_WRONG_VERSION] = "it speaks another version; run the same release on every node",
    [PEER_STALE] = "a newer link of that node is open",
    [PEER_WRONG_VOTERS] = "it was started with other voters; a new node joins an existing cluster "
                          "by itself, but the nodes of a new cluster need the same "
                          "controller.quorum.voters (--peers)",
    [PEER_WIPED] = "its directory is not the one that the cluster knows, so it has lost its Raft "
                   "state and must not vote; it has to join again",
    [PEER_TAKEN] = "another process with the same node id is connected; stop one of the two, or "
                   "give it an id of its own",
    [PEER_STARTING] = "it is still starting",
    [PEER_OLD_RELEASE] = "its release cannot read what this cluster writes since its level "
                         "(chronik.version) was raised; install the release of the other nodes",
    [PEER_REMOVED] = "the node was removed from the cluster",
    [PEER_ENCRYPTED] = "its links are encrypted",
    [PEER_OTHER_SITE] =
        "only one of the two nodes is part of a copy; give --copy (chronik.copy) to "
        "every node of a copy and to no node of the original, and check --peers",
    [PEER_FORKED] =
        "the calling node has an unknown address and a forked history, so it seems to be "
        "part of a copy of the cluster; start a copy with --copy. If the node has moved "
        "instead, put its new address into --peers of the other nodes",
    [PEER_EMPTY] = "the called node is empty, and lacks the secret of the calling node's cluster; "
                   "restart it with --join @FILE (docs/operate/recovery.md#node-empty)",
    [PEER_ALONE] = "the called node is a cluster of its own, with another secret "
                   "(docs/operate/recovery.md#two-clusters)",
};

const char *handshake_refusal_text(enum peer_refusal why)
{
    return REFUSALS[why];
}

bool handshake_refusal_is_silent(enum peer_refusal why)
{
    return why == PEER_ACCEPTED || why == PEER_STARTING || why == PEER_ENCRYPTED;
}

void handshake_send(struct peer_link *link, const struct wire_struct *s, const void *message)
{
    struct chain frame = { 0 };
    wire_encode(s, 0, true, message, &frame);
    link_send(link, &frame);
}

bool handshake_decode(const struct wire_struct *s, struct bytes frame, void *ret_message)
{
    struct arena arena;
    arena_init(&arena, KIB(16));
    struct wire_error error = wire_decode(s, 0, true, frame, &arena, ret_message, NULL);

    arena_release(&arena);
    return error.result == WIRE_OK;
}

/* ---- proofs -----------------------------------------------------------------------------------*/

void handshake_prove(const struct peer_link *link, bool of_dialler, const char *secret,
                     uint8_t ret_proof[CRYPTO_SHA256])
{
    struct buf transcript = { 0 };
    buf_printf(&transcript, "%s%s", link->encrypted ? "TLS " : "",
               of_dialler ? "dialler " : "acceptor");
    buf_put(&transcript, link->transcript.data, link->transcript.len);
    crypto_hmac(bytes_of(secret, strlen(secret)), buf_bytes(&transcript),
                bytes_of(link->session, sizeof link->session), ret_proof);
    buf_release(&transcript);
}

const char *handshake_find_secret(const struct peer_link *link, bool of_dialler,
                                  struct bytes proofs)
{
    const struct peers *peers = link->peers;
    for (unsigned i = 0; i < peers->n_secrets; i++) {
        uint8_t expected[CRYPTO_SHA256];
        handshake_prove(link, of_dialler, peers->secrets[i], expected);
        for (size_t at = 0; at + sizeof expected <= proofs.len; at += sizeof expected) {
            if (crypto_equal(proofs.data + at, expected, sizeof expected)) {
                return peers->secrets[i];
            }
        }
    }
    return NULL;
}

static void handshake_send_proofs(struct peer_link *link, char *const *secrets, unsigned n)
{
    uint8_t proofs[PEER_SECRETS][CRYPTO_SHA256];
    for (unsigned i = 0; i < n; i++) {
        handshake_prove(link, link->dialled, secrets[i], proofs[i]);
    }
    const struct peer_proof_request proof = { .proof = bytes_of(proofs, n * sizeof *proofs) };
    handshake_send(link, server_peer_proof.request, &proof);
}

/* Verifies a frame of proofs. `*ret_secret` is the secret that the peer has proven, or NULL if it
 * is none of ours. Returns -EBADMSG for a malformed frame. */
static int take_proofs(const struct peer_link *link, struct bytes frame, const char **ret_secret)
{
    struct peer_proof_request proof;
    if (!handshake_decode(server_peer_proof.request, frame, &proof)) {
        return -EBADMSG;
    }
    *ret_secret = handshake_find_secret(link, !link->dialled, proof.proof);
    return 0;
}

/* ---- checking the peer ------------------------------------------------------------------------*/

static struct peer_site handshake_own_site(const struct peers *peers)
{
    return peers->handler->site != NULL ? peers->handler->site(peers->arg)
                                        : (struct peer_site){ 0 };
}

/* A node that was down while its copy became the replacement learns that from the peer. */
static bool handshake_sites_differ(const struct peers *peers, int64_t copied_at, int64_t ended_copy)
{
    struct peer_site own = handshake_own_site(peers);
    int64_t ended = max_i64(own.ended_copy, ended_copy);
    return (own.copied_at > ended) != (copied_at > ended);
}

bool link_had_bucket(const struct peer_link *link)
{
    return link->had_bucket;
}

static enum peer_refusal check_hello(const struct peer_link *link,
                                     const struct peer_hello_request *hello)
{
    const struct peers *peers = link->peers;
    bool joins = link->channel == PEER_JOIN;
    /* A plain link is only for a release without TLS, while the cluster's level allows one. */
    if (!link->encrypted && link->level >= LEVEL_OF_KEYS) {
        return PEER_ENCRYPTED;
    }
    if (!link->encrypted && peers_require_tls(peers)) {
        return PEER_OLD_RELEASE;
    }
    if (handshake_sites_differ(peers, hello->copied_at, hello->ended_copy)) {
        return PEER_OTHER_SITE;
    }
    if (hello->cluster_id.len > 0 && peers->cluster_id[0] != '\0' &&
        !text_is(hello->cluster_id, peers->cluster_id)) {
        return joins ? PEER_FOREIGN : PEER_WRONG_CLUSTER;
    }
    if (!joins && peers->config.node_id >= 0 && hello->peer_id != peers->config.node_id) {
        return PEER_WRONG_NODE;
    }
    const struct peer_site site = { .mark = hello->mark, .host = hello->host, .port = hello->port };
    if (!joins && peers->handler->is_forked != NULL &&
        peers->handler->is_forked(peers->arg, hello->node_id, &site)) {
        return PEER_FORKED;
    }
    if (!peers->joined) {
        return PEER_STARTING;
    }
    return link->level < peers->handler->level(peers->arg) ? PEER_OLD_RELEASE : PEER_ACCEPTED;
}

enum peer_refusal handshake_check_status(const struct peer_link *link)
{
    const struct peers *peers = link->peers;
    return link->channel == PEER_JOIN
               ? PEER_ACCEPTED
               : peers->handler->judge(peers->arg, link->peer, &link->raft_directory,
                                       &link->contact.identity);
}

enum peer_refusal handshake_check_acceptor(const struct peer_link *link)
{
    const struct peers *peers = link->peers;
    if (!link->encrypted && handshake_sites_differ(peers, 0, 0)) {
        return PEER_OTHER_SITE;
    }
    return link->level < peers->handler->level(peers->arg) ? PEER_OLD_RELEASE
                                                           : handshake_check_status(link);
}

void handshake_note_proof(struct peer_link *link)
{
    link->contact.is_proven = !uuid_equal(&link->incarnation, &link->peers->config.incarnation);
    if (!link->contact.is_proven) {
        link_note_failure(link, "this is the address of this node");
    }
}

enum peer_refusal handshake_note_unproven(const struct peer_link *link)
{
    const struct peers *peers = link->peers;
    return peers->handler->unproven != NULL ? peers->handler->unproven(peers->arg, &link->contact)
                                            : PEER_WRONG_SECRET;
}

int handshake_take_refusal(struct peer_link *link, int16_t refusal, const char *message)
{
    struct peers *peers = link->peers;
    link->contact.refusal = (enum peer_refusal)refusal;
    link->contact.is_by_peer = true;
    if (refusal == PEER_STARTING) {
        link_note_failure(link, message);
    } else if (refusal == PEER_ENCRYPTED) {
        peers_note_level(peers, link->peer, LEVEL_OF_KEYS);
    } else {
        peers_log_refusal(peers, link, false, message);
    }
    return -ECONNREFUSED;
}

/* A later release may know further standings, which count as the highest. */
static struct peer_identity handshake_identity(int32_t node_id, int8_t standing, int64_t founders,
                                               struct uuid history)
{
    return (struct peer_identity){ node_id,
                                   (enum cluster_standing)min_u64((uint8_t)standing, CLUSTER_USED),
                                   (uint64_t)founders, history };
}

/* ---- the hello --------------------------------------------------------------------------------*/

static const uint8_t HELLO_HEAD[] = { 'C', 'H', 'R', 'K', 0, PEER_PROTOCOL };

static void add_to_transcript(struct peer_link *link, const struct chain *frame)
{
    chain_copy(frame, buf_reserve(&link->transcript, frame->len));
    link->transcript.len += frame->len;
}

void handshake_begin(struct peer_link *link)
{
    struct peers *peers = link->peers;
    uint8_t nonce[PEER_NONCE];
    struct chain frame = { 0 };

    loop_random(peers->loop, nonce, sizeof nonce);
    const struct peer_site site = handshake_own_site(peers);
    const struct peer_identity own = peers->handler->identity(peers->arg);
    const struct peer_hello_request hello = {
        .node_id = peers->config.node_id,
        .peer_id = link->peer,
        .incarnation = peers->config.incarnation,
        .connection = link->connection,
        .channel = (int8_t)link->channel,
        .cluster_id = text_of(peers->cluster_id),
        .raft_directory = peers->raft_directory,
        .founders = (int64_t)own.founders,
        .nonce = bytes_of(nonce, sizeof nonce),
        .level = peers->config.level,
        .copied_at = site.copied_at,
        .ended_copy = site.ended_copy,
        .mark = site.mark,
        .host = site.host,
        .port = site.port,
        .had_bucket = site.had_bucket,
        .standing = (int8_t)own.standing,
        .history = own.history,
    };
    chain_put(&frame, HELLO_HEAD, sizeof HELLO_HEAD);
    wire_encode(server_peer_hello.request, 0, true, &hello, &frame);
    add_to_transcript(link, &frame);
    link_send(link, &frame);
    if (link->encrypted) {
        handshake_send_proofs(link, peers->secrets, peers->n_secrets);
    }
}

int handshake_read_hello(struct peer_link *link, struct bytes frame, int16_t *ret_refusal)
{
    struct peer_hello_request hello;

    if (frame.len < sizeof HELLO_HEAD || memcmp(frame.data, HELLO_HEAD, 4) != 0) {
        return -EBADMSG;
    }
    buf_put(&link->transcript, frame.data, frame.len);
    if (memcmp(frame.data, HELLO_HEAD, sizeof HELLO_HEAD) != 0) {
        *ret_refusal = PEER_WRONG_VERSION;
        return 0;
    }
    struct bytes body = bytes_part(frame, sizeof HELLO_HEAD, frame.len - sizeof HELLO_HEAD);
    if (!handshake_decode(server_peer_hello.request, body, &hello) || hello.channel < 0 ||
        hello.channel >= PEER_CHANNELS || hello.nonce.len != PEER_NONCE) {
        return -EBADMSG;
    }
    link->channel = link->contact.channel = (enum peer_channel)hello.channel;
    link->peer = link->contact.node_id = link->channel == PEER_JOIN ? -1 : hello.node_id;
    link->contact.identity =
        handshake_identity(hello.node_id, hello.standing, hello.founders, hello.history);
    link->contact.host = hello.host.len > 0 && hello.port != 0 ? text_dup(hello.host) : NULL;
    link->contact.port = hello.port;
    snprintf(link->contact.cluster_id, sizeof link->contact.cluster_id, "%.*s",
             TEXT_ARG(hello.cluster_id));
    link->incarnation = hello.incarnation;
    link->raft_directory = hello.raft_directory;
    link->connection = hello.connection;
    link->had_bucket = hello.had_bucket;
    link->level = (int16_t)min_i64(hello.level, link->peers->config.level);
    peers_note_level(link->peers, link->peer, hello.level);
    *ret_refusal = (int16_t)check_hello(link, &hello);
    return 0;
}

/* ---- the acceptor -----------------------------------------------------------------------------*/

/* Sends our identity, and the refusal if any. `secret` is the one that the dialler has proven; if
 * it is NULL, only the refusal is sent. */
static int handshake_answer(struct peer_link *link, enum peer_refusal why, const char *secret)
{
    const struct peers *peers = link->peers;
    struct peer_hello_response answer = { .error = (int16_t)why,
                                          .message = text_of(handshake_refusal_text(why)),
                                          .node_id = -1 };
    struct chain frame = { 0 };
    answer.nonce = answer.proof = bytes_of("", 0);
    if (secret != NULL) {
        answer.incarnation = peers->config.incarnation;
        answer.raft_directory = peers->raft_directory;
        answer.level = peers->config.level;
        answer.hears = true;
        const struct peer_site site = handshake_own_site(peers);
        answer.copied_at = site.copied_at;
        answer.ended_copy = site.ended_copy;
        const struct peer_identity own = peers->handler->identity(peers->arg);
        answer.node_id = own.node_id;
        answer.founders = (int64_t)own.founders;
        answer.standing = (int8_t)own.standing;
        answer.history = own.history;
    }
    wire_encode(server_peer_hello.response, 0, true, &answer, &frame);
    add_to_transcript(link, &frame);
    link_send(link, &frame);
    if (secret != NULL) {
        handshake_send_proofs(link, (char *const *)&secret, 1);
    }
    if (why != PEER_ACCEPTED) {
        return link_refuse(link, why);
    }
    link_move(link, LINK_ACCEPTED);
    return 0;
}

static int take_hello(struct peer_link *link, struct bytes frame)
{
    int result = handshake_read_hello(link, frame, &link->refusal);
    if (result == 0 && link->refusal == PEER_WRONG_VERSION) {
        return handshake_answer(link, PEER_WRONG_VERSION, NULL);
    }
    link_move(link, LINK_PROVING);
    return result;
}

static int take_dialler_proof(struct peer_link *link, struct bytes frame)
{
    const char *secret = NULL;
    enum peer_refusal why = (enum peer_refusal)link->refusal;
    int result = take_proofs(link, frame, &secret);
    if (result < 0) {
        return result;
    }
    if (secret == NULL) {
        return handshake_answer(link, handshake_note_unproven(link), NULL);
    }
    handshake_note_proof(link);
    why = why == PEER_ACCEPTED ? handshake_check_status(link) : why;
    why = why == PEER_ACCEPTED ? peers_compare(link->peers, link) : why;
    return handshake_answer(link, why, secret);
}

/* An empty frame means that the dialler accepts us; any other is its refusal. A competing link may
 * have opened meanwhile. */
static int take_first_frame(struct peer_link *link, struct bytes frame)
{
    if (frame.len > 0) {
        struct peer_proof_response refusal;
        if (!handshake_decode(server_peer_proof.response, frame, &refusal)) {
            return -EBADMSG;
        }
        char *why = text_dup(refusal.message);
        int result = handshake_take_refusal(link, refusal.error, why);
        free(why);
        return result;
    }
    if (peers_compare(link->peers, link) != PEER_ACCEPTED) {
        return -ECONNREFUSED;
    }
    peers_replace(link->peers, link);
    return link_open(link);
}

/* ---- the dialler ------------------------------------------------------------------------------*/

static int take_answer(struct peer_link *link, struct bytes frame)
{
    struct peer_hello_response answer;
    if (!handshake_decode(server_peer_hello.response, frame, &answer)) {
        return -EBADMSG;
    }
    buf_put(&link->transcript, frame.data, frame.len);
    link->refusal = answer.error;
    link->refusal_text = text_dup(answer.message);
    link->incarnation = answer.incarnation;
    link->raft_directory = answer.raft_directory;
    link->level = (int16_t)min_i64(answer.level, link->peers->config.level);
    link->reads_refusal = answer.hears;
    link->contact.identity =
        handshake_identity(answer.node_id, answer.standing, answer.founders, answer.history);
    link->is_of_other_site =
        handshake_sites_differ(link->peers, answer.copied_at, answer.ended_copy);
    if (link->refusal == PEER_WRONG_SECRET || link->refusal == PEER_WRONG_VERSION ||
        link->refusal == PEER_EMPTY || link->refusal == PEER_ALONE) {
        return handshake_take_refusal(link, answer.error,
                                      handshake_refusal_text((enum peer_refusal)answer.error));
    }
    link_move(link, LINK_PROVING);
    return 0;
}

/* A voter tells the acceptor why it is refused: the acceptor may have been replaced, and know none
 * of the current voters. An observer does not, since its metadata may be stale. */
static int refuse_acceptor(struct peer_link *link, enum peer_refusal why)
{
    const struct peers *peers = link->peers;
    const struct peer_proof_response refusal = { .error = (int16_t)why,
                                                 .message = text_of(handshake_refusal_text(why)) };
    if (link->reads_refusal && peers->handler->votes(peers->arg)) {
        handshake_send(link, server_peer_proof.response, &refusal);
    }
    return link_refuse(link, why);
}

static int take_acceptor_proof(struct peer_link *link, struct bytes frame)
{
    const char *secret = NULL;
    int result = take_proofs(link, frame, &secret);
    if (result < 0) {
        return result;
    }
    if (secret == NULL) {
        return link_refuse(link, PEER_WRONG_SECRET);
    }
    handshake_note_proof(link);
    if (link->is_of_other_site) { /* an older release does not refuse a copy by itself */
        return handshake_take_refusal(link, PEER_OTHER_SITE, REFUSALS[PEER_OTHER_SITE]);
    }
    if (link->refusal != PEER_ACCEPTED) {
        return handshake_take_refusal(link, link->refusal, link->refusal_text);
    }
    enum peer_refusal why = handshake_check_acceptor(link);
    if (why != PEER_ACCEPTED) {
        return refuse_acceptor(link, why);
    }
    link_send(link, &(struct chain){ 0 });
    return link_open(link);
}

int handshake_take(struct peer_link *link, struct bytes frame)
{
    if (link->state == LINK_HELLO) {
        return link->dialled ? take_answer(link, frame) : take_hello(link, frame);
    }
    if (link->state == LINK_ACCEPTED) {
        return take_first_frame(link, frame);
    }
    return link->dialled ? take_acceptor_proof(link, frame) : take_dialler_proof(link, frame);
}
