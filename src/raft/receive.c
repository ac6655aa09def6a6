/* Preprocessing of messages from peers, before the core sees them. L1 to L10 are the rules of
 * docs/decisions/raft.md, which describes the failure without each.
 *
 *   L1  an AppendEntries is split so that a set of servers is always its first entry
 *   L2  when a second set of servers follows one that the core still considers uncommitted, the
 *       first must be committed, and the core is told so beforehand
 *   L3  the leader's commit index is clamped to the last entry of the message, and nothing is
 *       ever applied on the core's word alone
 *   L5  a message that begins below the local snapshot is advanced to it, since everything
 *       below is committed here
 *   L7  a server answers a vote request as if it were a voter
 *   L8  frames of an older connection are dropped (node.c), and so is a snapshot that arrives
 *       while one is being installed
 *
 * The core frees the entries' data or returns it in an update; this file always owns the array. */
#include "internal.h"

#include <errno.h>

/* ---- L1 ---------------------------------------------------------------------------------------*/

/* Moves the first `n` entries of a message into a new message. */
static struct raft_message split_off(struct raft_append_entries *from, unsigned n,
                                     const struct raft_message *whole)
{
    struct raft_message head = *whole;
    struct raft_append_entries *to = &head.append_entries;
    size_t len = 0;

    to->n_entries = n;
    for (unsigned i = 0; i < n; i++) {
        len += from->entries[i].buf.len;
    }
    uint8_t *batch = raft_malloc(len + 1);
    to->entries = raft_malloc(n * sizeof *to->entries);
    check(batch != NULL && to->entries != NULL);
    len = 0;
    for (unsigned i = 0; i < n; i++) {
        to->entries[i] = from->entries[i];
        to->entries[i].batch = batch;
        to->entries[i].buf.base = batch + len;
        memcpy(batch + len, from->entries[i].buf.base, from->entries[i].buf.len);
        len += from->entries[i].buf.len;
    }
    from->prev_log_index += n;
    from->prev_log_term = from->entries[n - 1].term;
    from->n_entries -= n;
    memmove(from->entries, from->entries + n, from->n_entries * sizeof *from->entries);
    return head;
}

static void queue_input(struct raft_node *node, const struct raft_message *message)
{
    struct raft_input *input = mem_zalloc(sizeof *input);
    input->kind = RAFT_INPUT_MESSAGE;
    input->message = *message;
    list_push_back(&node->inputs, &input->link);
}

void raft_queue_message(struct raft_node *node, struct raft_message *message)
{
    struct raft_append_entries *m = &message->append_entries;
    for (unsigned i = 1; message->type == RAFT_APPEND_ENTRIES && i < m->n_entries;) {
        if (m->entries[i].type != RAFT_CHANGE) {
            i++;
            continue;
        }
        struct raft_message head = split_off(m, i, message);
        queue_input(node, &head);
        i = 1;
    }
    queue_input(node, message);
}

/* ---- L2, L3, L5 -------------------------------------------------------------------------------*/

/* L5: advances a message that begins below the local snapshot. `batch` is the entries' memory:
 * freed here when no entry is left, since the core frees it with the first entry. */
static void skip_compacted(struct raft_node *node, struct raft_append_entries *m, void *batch)
{
    const struct raft_held_snapshot *s = &node->snapshot;
    bool compacted = m->prev_log_index < s->index &&
                     (m->prev_log_index > 0 || node->cache.first > 1) &&
                     raft_cache_find(&node->cache, m->prev_log_index) == NULL;
    if (node->installing || !compacted) {
        return;
    }
    uint64_t skip = s->index - m->prev_log_index;
    if (skip >= m->n_entries) {
        raft_free(batch);
        m->n_entries = 0;
    } else {
        m->entries += skip;
        m->n_entries -= (unsigned)skip;
    }
    m->prev_log_index = s->index;
    m->prev_log_term = s->term;
}

/* L2: a second set of servers in the message proves that the first is committed. */
static int commit_previous_members(struct raft_node *node, const struct raft_append_entries *m)
{
    uint64_t open = node->raft.configuration_uncommitted_index;
    bool second = m->n_entries > 0 && m->entries[0].type == RAFT_CHANGE && open > 0 &&
                  open <= m->prev_log_index && !node->installing &&
                  raft_state(&node->raft) == RAFT_FOLLOWER &&
                  raft_node_term_of(node, m->prev_log_index) == m->prev_log_term;
    const struct raft_cached *first = second ? raft_cache_find(&node->cache, open) : NULL;
    if (first == NULL || first->kind != RAFT_ENTRY_MEMBERS) {
        return 0;
    }
    struct raft_event event = { .type = RAFT_CONFIGURATION, .configuration = { .index = open } };
    raft_members_decode(bytes_of(first->data, first->len), &event.configuration.conf);
    return raft_node_step(node, &event);
}

static int deliver_append(struct raft_node *node, struct raft_message *message)
{
    struct raft_append_entries *m = &message->append_entries;
    struct raft_entry *array = m->entries;
    bool heartbeat = m->n_entries == 0 && !node->stale_sender;
    if (m->n_entries > 0) {
        skip_compacted(node, m, array[0].batch);
    } else {
        array = NULL;
        skip_compacted(node, m, NULL);
    }
    int error = commit_previous_members(node, m);
    /* L3: entries after those of the message may differ from the leader's. */
    m->leader_commit = min_u64(m->leader_commit, m->prev_log_index + m->n_entries);
    struct raft_event event = { .type = RAFT_RECEIVE, .receive = { .message = message } };
    if (error == 0) {
        node->heartbeat = heartbeat;
        node->prev_term = m->prev_log_term;
        error = raft_node_step(node, &event);
        node->heartbeat = false;
    }
    raft_free(array);
    return error;
}

/* L7. The core refuses to vote if its own set does not list it as a voter. But the server may have
 * been promoted without its knowledge, or demoted by a change that no other server has, and the
 * others may need its vote. */
static int deliver_vote_request(struct raft_node *node, struct raft_event *event)
{
    struct raft_configuration set = node->raft.configuration;
    struct raft_server self = { .id = node->config.id,
                                .address = node->address,
                                .role = RAFT_VOTER };
    if (raft_state(&node->raft) != RAFT_FOLLOWER) {
        return raft_node_step(node, event);
    }
    node->raft.configuration = (struct raft_configuration){ .servers = &self, .n = 1 };
    int error = raft_node_step(node, event);
    node->raft.configuration = set;
    return error;
}

/* A term cannot have two leaders, and the core takes that for granted. */
static bool claims_our_term(struct raft_node *node, uint64_t term)
{
    return raft_state(&node->raft) == RAFT_LEADER && term == raft_current_term(&node->raft);
}

/* The core would read a union member that only candidates set, and might adopt the reply's term by
 * accident. Only a candidate needs vote results. */
static bool is_late_vote(struct raft_node *node, const struct raft_message *message)
{
    return message->type == RAFT_REQUEST_VOTE_RESULT && raft_state(&node->raft) != RAFT_CANDIDATE;
}

/* Returns true for a snapshot at a locally committed index whose term does not match the local
 * entry: it is older than the local snapshot, or contradicts the log. The core would install it,
 * and undo applied entries. */
static bool is_old_snapshot(const struct raft_node *node, const struct raft_message *message)
{
    const struct raft_install_snapshot *m = &message->install_snapshot;
    return message->type == RAFT_INSTALL_SNAPSHOT && m->last_index <= raft_node_committed(node) &&
           raft_node_term_of(node, m->last_index) != m->last_term;
}

/* Returns true if the message could elect a leader without entries that this server has lost.
 * Unlike the survey, this rule has proof of the loss, and so it never expires. */
static bool elects_older_log(const struct raft_node *node, const struct raft_message *message)
{
    uint64_t known = node->config.known_index;
    return raft_node_last(node) < known &&
           (message->type == RAFT_REQUEST_VOTE_RESULT ||
            (message->type == RAFT_REQUEST_VOTE && message->request_vote.last_log_index < known));
}

int raft_deliver(struct raft_node *node, struct raft_message *message)
{
    uint64_t term = message->type == RAFT_APPEND_ENTRIES     ? message->append_entries.term
                    : message->type == RAFT_INSTALL_SNAPSHOT ? message->install_snapshot.term
                                                             : 0;
    bool superfluous = message->type == RAFT_INSTALL_SNAPSHOT && node->installing;
    if (!raft_survey_admits(node, message) || superfluous || claims_our_term(node, term) ||
        is_late_vote(node, message) || is_old_snapshot(node, message) ||
        elects_older_log(node, message) || !raft_election_admits(node, message)) {
        raft_message_release(message);
        return 0;
    }
    if (message->type == RAFT_APPEND_ENTRIES_RESULT) {
        raft_reject_hint_take(node, message->server_id, &message->append_entries_result);
    }
    node->stale_sender = term != 0 && term < raft_current_term(&node->raft);
    int error;
    if (message->type == RAFT_APPEND_ENTRIES) {
        error = deliver_append(node, message);
    } else {
        struct raft_event event = { .type = RAFT_RECEIVE, .receive = { .message = message } };
        error = message->type == RAFT_REQUEST_VOTE ? deliver_vote_request(node, &event)
                                                   : raft_node_step(node, &event);
    }
    node->stale_sender = false;
    return error;
}
