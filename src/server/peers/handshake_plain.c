/* The unencrypted handshake with a node of a release before level 4. A cluster at level 4 or above
 * has no such links.
 *
 *   dialler                              acceptor
 *   hello (ids, channel, nonce)       ─>
 *                                     <─ hello answer (identity, nonce, proof)
 *   proof                             ─>
 *                                     <─ proof answer: open, or the refusal
 *
 * Those releases know only one secret. So as the acceptor we prove our current secret, and as the
 * dialler the one that the acceptor has proven. The failure cases are those of handshake.c. */
#include "peer_link.h"

#include <chronik/server/peer_message.h>
#include <chronik/wire/codec.h>
#include <errno.h>
#include <inttypes.h>

/* The proofs cover the acceptor's identity, and its level if it sends one. */
static void add_acceptor_to_transcript(struct peer_link *link, const struct uuid *incarnation,
                                       const struct uuid *raft_directory, int16_t level)
{
    buf_put(&link->transcript, incarnation->bytes, sizeof incarnation->bytes);
    buf_put(&link->transcript, raft_directory->bytes, sizeof raft_directory->bytes);
    if (level > 0) {
        buf_put_be16(&link->transcript, (uint16_t)level);
    }
}

/* ---- the acceptor -----------------------------------------------------------------------------*/

static int answer_plain_hello(struct peer_link *link)
{
    const struct peers *peers = link->peers;
    uint8_t proof[CRYPTO_SHA256];
    int16_t level = link->level > 0 ? peers->config.level : 0;
    loop_random(peers->loop, link->session, sizeof link->session);
    add_acceptor_to_transcript(link, &peers->config.incarnation, &peers->raft_directory, level);
    handshake_prove(link, false, peers->secrets[0], proof);
    const struct peer_hello_response answer = {
        .message = text_of(""),
        .incarnation = peers->config.incarnation,
        .raft_directory = peers->raft_directory,
        .nonce = bytes_of(link->session, sizeof link->session),
        .proof = bytes_of(proof, sizeof proof),
        .level = level,
        .node_id = -1,
    };
    handshake_send(link, server_peer_hello.response, &answer);
    link_move(link, LINK_PROVING);
    return 0;
}

/* The first release logs one refusal a second, and the same text about a node once a minute, even
 * if the first limit suppressed it. So the first few refusals each get a different text. */
static char *old_release_message(const struct peer_link *link)
{
    enum { TIMES = 5 };
    struct peer *peer = peers_find(link->peers, link->peer);
    if (peer != NULL && peer->n_old_release_refusals < TIMES) {
        peer->n_old_release_refusals++;
    }
    return mem_sprintf("%s (node %" PRId32 ", refusal %u)",
                       handshake_refusal_text(PEER_OLD_RELEASE), link->peers->config.node_id,
                       peer != NULL ? peer->n_old_release_refusals : 1);
}

static int take_plain_hello(struct peer_link *link, struct bytes frame)
{
    int result = handshake_read_hello(link, frame, &link->refusal);
    if (result != 0 || link->refusal == PEER_ACCEPTED) {
        return result != 0 ? result : answer_plain_hello(link);
    }
    enum peer_refusal why = (enum peer_refusal)link->refusal;
    if (why != PEER_ENCRYPTED) {
        handshake_note_unproven(link); /* this handshake ends before the proofs */
    }
    char *message = why == PEER_OLD_RELEASE ? old_release_message(link)
                                            : mem_strdup(handshake_refusal_text(why));
    struct peer_hello_response answer = { .error = link->refusal,
                                          .message = text_of(message),
                                          .node_id = -1 };
    answer.nonce = answer.proof = bytes_of("", 0);
    handshake_send(link, server_peer_hello.response, &answer);
    free(message);
    return link_refuse(link, why);
}

static int take_plain_proof(struct peer_link *link, struct bytes frame)
{
    struct peer_proof_request request;
    if (!handshake_decode(server_peer_proof.request, frame, &request)) {
        return -EBADMSG;
    }
    bool proven = handshake_find_secret(link, true, request.proof) != NULL;
    if (proven) {
        handshake_note_proof(link);
    }
    enum peer_refusal why = proven ? handshake_check_status(link) : PEER_WRONG_SECRET;
    why = why == PEER_ACCEPTED ? peers_compare(link->peers, link) : why;
    const struct peer_proof_response answer = { .error = (int16_t)why,
                                                .message = text_of(handshake_refusal_text(why)) };
    handshake_send(link, server_peer_proof.response, &answer);
    if (why != PEER_ACCEPTED) {
        return link_refuse(link, why);
    }
    peers_replace(link->peers, link);
    return link_open(link);
}

/* ---- the dialler ------------------------------------------------------------------------------*/

static int verify_plain_acceptor(struct peer_link *link, const struct peer_hello_response *answer)
{
    memcpy(link->session, answer->nonce.data, PEER_NONCE);
    link->incarnation = answer->incarnation;
    link->raft_directory = answer->raft_directory;
    link->level = (int16_t)min_i64(answer->level, link->peers->config.level);
    add_acceptor_to_transcript(link, &link->incarnation, &link->raft_directory, answer->level);
    const char *secret = handshake_find_secret(link, false, answer->proof);
    if (secret == NULL) {
        return link_refuse(link, PEER_WRONG_SECRET);
    }
    handshake_note_proof(link);

    /* The acceptor has proven its identity. If we accept that node, we send our proof. */
    uint8_t proof[CRYPTO_SHA256];
    enum peer_refusal why = handshake_check_acceptor(link);
    if (why != PEER_ACCEPTED) {
        return link_refuse(link, why);
    }
    handshake_prove(link, true, secret, proof);
    const struct peer_proof_request request = { .proof = bytes_of(proof, sizeof proof) };
    handshake_send(link, server_peer_proof.request, &request);
    link_move(link, LINK_PROVING);
    return 0;
}

static int take_plain_answer(struct peer_link *link, struct bytes frame)
{
    struct peer_hello_response answer;
    if (!handshake_decode(server_peer_hello.response, frame, &answer)) {
        return -EBADMSG;
    }
    if (answer.error == PEER_ACCEPTED) {
        return answer.nonce.len == PEER_NONCE ? verify_plain_acceptor(link, &answer) : -EBADMSG;
    }
    char *why = text_dup(answer.message);
    int result = handshake_take_refusal(link, answer.error, why);
    free(why);
    return result;
}

static int take_plain_verdict(struct peer_link *link, struct bytes frame)
{
    struct peer_proof_response answer;
    if (!handshake_decode(server_peer_proof.response, frame, &answer)) {
        return -EBADMSG;
    }
    if (answer.error == PEER_ACCEPTED) {
        return link_open(link);
    }
    char *why = text_dup(answer.message);
    int result = handshake_take_refusal(link, answer.error, why);
    free(why);
    return result;
}

int handshake_plain_take(struct peer_link *link, struct bytes frame)
{
    if (link->state == LINK_HELLO) {
        return link->dialled ? take_plain_answer(link, frame) : take_plain_hello(link, frame);
    }
    return link->dialled ? take_plain_verdict(link, frame) : take_plain_proof(link, frame);
}
