/* The timing of elections. Nothing here affects safety: it changes time-outs, and drops pre-votes.
 *
 * The happy path: the connection to the leader breaks, the election time-out is shortened for a
 * moment (the hint), and the first follower to time out wins.
 *
 * What can go wrong: the servers are further apart than that time-out. A candidate would give up
 * each term before its votes arrive, so the time-out follows the round trip of its pre-vote, and
 * doubles with each term that fails. And all followers become candidates before they hear of each
 * other, which would split the vote, so all but the best one yield. They do so once in a term,
 * since that one may be unable to win.
 *
 * The quorum may also need a server whose link or disk is slower than the normal time-out. So the
 * doubling goes beyond that time-out, and a leader that needs every voter that it hears waits
 * longer before it steps down. Its followers could rarely elect another leader anyway. */
#include "internal.h"

enum { HINT_ROUNDS = 12, ELECTION_ROUND_TRIPS = 3, ELECTION_STRETCH_MAX = 5 };

void raft_node_begin_hint(struct raft_node *node)
{
    raft_set_election_timeout(&node->raft, node->config.hint_ms);
    node->tick_from_ms = node->now_ms + prng_below(&node->prng, node->config.hint_ms);
    node->hint_until_ms = node->now_ms + (uint64_t)HINT_ROUNDS * node->config.hint_ms;
    node->hint_term = node->role.term;
}

static unsigned election_longest_ms(const struct raft_node *node)
{
    return ELECTION_STRETCH_MAX * node->config.election_ms;
}

static void election_extend(struct raft_node *node, uint64_t ms, unsigned max_ms)
{
    ms = min_u64(ms, max_ms);
    if (ms > node->raft.election_timeout) {
        raft_set_election_timeout(&node->raft, (unsigned)ms);
    }
}

void raft_node_end_hint(struct raft_node *node)
{
    node->hint_until_ms = 0;
    election_extend(node, node->config.election_ms, node->config.election_ms);
}

static bool election_has_spare_voter(struct raft_node *node)
{
    const struct raft_configuration *set = &node->raft.configuration;
    unsigned n_voters = 0, n_heard = 0;
    for (const struct raft_server *s = set->servers; s < set->servers + set->n; s++) {
        if (s->role == RAFT_VOTER) {
            n_voters++;
            n_heard +=
                s->id == node->config.id || node->now_ms < raft_peer(node, s->id)->heard_until_ms;
        }
    }
    return n_heard > n_voters / 2 + 1;
}

/* With a shortened time-out, a follower would time out between the new leader's heartbeats. */
void raft_election_follow_role(struct raft_node *node, bool has_led)
{
    const struct raft_role *role = &node->role;
    bool is_old_leader = node->hint_until_ms != 0 && role->term <= node->hint_term;
    if ((role->leader == 0 && !has_led) || is_old_leader) {
        return;
    }
    unsigned ms = role->leads && !election_has_spare_voter(node) ? election_longest_ms(node)
                                                                 : node->config.election_ms;
    node->hint_until_ms = 0;
    if (ms != node->raft.election_timeout) {
        raft_set_election_timeout(&node->raft, ms);
    }
}

void raft_election_timed_out(struct raft_node *node, bool followed)
{
    struct raft *core = &node->raft;
    if (followed) {
        node->pre_vote_ms = node->now_ms;
    } else if (raft_state(core) == RAFT_CANDIDATE && !core->candidate_state.in_pre_vote) {
        election_extend(node, 2 * (uint64_t)core->election_timeout, election_longest_ms(node));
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
    if (raft_state(core) == RAFT_LEADER && message->type == RAFT_APPEND_ENTRIES_RESULT) {
        raft_peer(node, message->server_id)->heard_until_ms =
            node->now_ms + election_longest_ms(node);
    }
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
        election_extend(node, ELECTION_ROUND_TRIPS * (node->now_ms - node->pre_vote_ms),
                        node->config.election_ms);
        node->pre_vote_ms = 0;
    }
    bool yields =
        node->yielded_term == term && node->now_ms < node->yielded_ms + core->election_timeout;
    return !yields || !message->request_vote_result.vote_granted;
}
