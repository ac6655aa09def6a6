/* The timing of elections. Nothing here affects safety: it changes time-outs, and drops pre-votes.
 *
 * The happy path: the connection to the leader breaks, the election time-out is shortened for a
 * moment (the hint), and the first follower to time out wins.
 *
 * What can go wrong: the servers are further apart than that time-out. A candidate would give up
 * each term before its votes arrive, so the time-out follows the round trip of its pre-vote, and
 * doubles with each term that fails. And all followers become candidates before they hear of each
 * other, which would split the vote, so all but the best one yield. They do so once in a term,
 * since that one may be unable to win. */
#include "internal.h"

enum { HINT_ROUNDS = 12, ELECTION_ROUND_TRIPS = 3 };

void raft_node_begin_hint(struct raft_node *node)
{
    raft_set_election_timeout(&node->raft, node->config.hint_ms);
    node->tick_from_ms = node->now_ms + prng_below(&node->prng, node->config.hint_ms);
    node->hint_until_ms = node->now_ms + (uint64_t)HINT_ROUNDS * node->config.hint_ms;
    node->hint_term = node->role.term;
}

void raft_node_end_hint(struct raft_node *node)
{
    if (node->hint_until_ms != 0) {
        node->hint_until_ms = 0;
        raft_set_election_timeout(&node->raft, node->config.election_ms);
    }
}

/* Lengthens a shortened time-out, at most to the normal one. */
static void election_extend(struct raft_node *node, uint64_t ms)
{
    ms = min_u64(ms, node->config.election_ms);
    if (ms > node->raft.election_timeout) {
        raft_set_election_timeout(&node->raft, (unsigned)ms);
    }
}

void raft_election_timed_out(struct raft_node *node, bool followed)
{
    struct raft *core = &node->raft;
    if (followed) {
        node->pre_vote_ms = node->now_ms;
    } else if (raft_state(core) == RAFT_CANDIDATE && !core->candidate_state.in_pre_vote) {
        election_extend(node, 2 * (uint64_t)core->election_timeout);
    }
}

/* Returns true if the rival's log is more up to date, or else its id is lower. */
static bool election_rival_is_better(const struct raft_node *node,
                                     const struct raft_request_vote *rival)
{
    uint64_t last = raft_node_last(node), term = raft_node_term_of(node, last);
    if (rival->last_log_term != term) {
        return rival->last_log_term > term;
    }
    if (rival->last_log_index != last) {
        return rival->last_log_index > last;
    }
    return rival->candidate_id < node->config.id;
}

bool raft_election_admits(struct raft_node *node, const struct raft_message *message)
{
    struct raft *core = &node->raft;
    if (raft_state(core) != RAFT_CANDIDATE || !core->candidate_state.in_pre_vote) {
        return true;
    }
    uint64_t term = raft_current_term(core) + 1;
    const struct raft_request_vote *rival = &message->request_vote;
    if (message->type == RAFT_REQUEST_VOTE && rival->pre_vote && rival->term == term &&
        node->yielded_term != term && election_rival_is_better(node, rival)) {
        node->yielded_term = term;
        node->yielded_ms = node->now_ms;
    }
    if (message->type != RAFT_REQUEST_VOTE_RESULT) {
        return true;
    }
    if (node->pre_vote_ms != 0) {
        election_extend(node, ELECTION_ROUND_TRIPS * (node->now_ms - node->pre_vote_ms));
        node->pre_vote_ms = 0;
    }
    bool yields =
        node->yielded_term == term && node->now_ms < node->yielded_ms + core->election_timeout;
    return !yields || !message->request_vote_result.vote_granted;
}
