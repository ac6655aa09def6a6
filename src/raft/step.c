/* One step of libraft's core, and its consequences.
 *
 * A step changes memory and returns what must be done. The order matters:
 *
 *   1. term and vote are written; until they are durable, no message of this step is sent and no
 *      other step is made (node.c queues events meanwhile);
 *   2. new entries are cached and written. The entries that they replace must no longer be
 *      acknowledged, so earlier writes in flight acknowledge only what is below them;
 *   3. a snapshot from the leader is written; nothing is acknowledged or applied until it is
 *      durable;
 *   4. messages are sent;
 *   5. once no vote is being written (raft_node_advance): committed entries that are durable *here*
 *      are applied, a snapshot is taken if the log has grown, and a change of role is reported. A
 *      leader sends a new commit index at once, where the core would wait for the next heartbeat.
 *
 * The core cannot be told of a failed write. An unexpected result of a step ends the replica. */
#include "format.h"
#include "internal.h"

#include <errno.h>
#include <stdio.h>

struct raft_peer *raft_peer(struct raft_node *node, uint64_t id)
{
    for (size_t i = 0; i < node->n_peers; i++) {
        if (node->peers[i].id == id) {
            return &node->peers[i];
        }
    }
    node->peers = mem_grow(node->peers, &node->peers_cap, node->n_peers + 1, sizeof *node->peers);
    node->peers[node->n_peers] = (struct raft_peer){ .id = id };
    return &node->peers[node->n_peers++];
}

static uint64_t raft_ticket(struct raft_node *node)
{
    return ++node->next_ticket;
}

static int raft_step_give_up(struct raft_node *node, const char *what, int error)
{
    static const char CONFLICT[] = "the leader's log contradicts a committed entry, as after the "
                                   "restore of a voter: start the node again";
    snprintf(node->fault, sizeof node->fault, "raft: %s: %s", what,
             error == RAFT_SHUTDOWN ? CONFLICT : raft_strerror(error));
    return -ENOTRECOVERABLE;
}

static struct raft_write *new_write(struct raft_node *node, int kind)
{
    struct raft_write *write = mem_zalloc(sizeof *write);
    write->ticket = raft_ticket(node);
    write->kind = kind;
    list_push_back(&node->writes, &write->link);
    return write;
}

static void held_snapshot_release(struct raft_held_snapshot *kept)
{
    buf_release(&kept->members);
    blob_unref(kept->data);
    *kept = (struct raft_held_snapshot){ 0 };
}

/* ---- writes -----------------------------------------------------------------------------------*/

void raft_node_save_vote(struct raft_node *node)
{
    node->vote_ticket = raft_ticket(node);
    node->host->save_vote(node->host_arg, node->vote_ticket, raft_current_term(&node->raft),
                          raft_voted_for(&node->raft));
}

/* Entries from `first` on are truncated or replaced, so writes in flight acknowledge only those
 * below. */
static void forget_unwritten(struct raft_node *node, uint64_t first)
{
    list_each (it, &node->writes) {
        struct raft_write *write = container_of(it, struct raft_write, link);
        if (write->kind == RAFT_WRITE_LOG && write->last >= first) {
            write->last = first - 1;
        }
    }
}

static void raft_step_write_entries(struct raft_node *node, const struct raft_update *update)
{
    uint64_t first = update->entries.index;
    size_t n = update->entries.n;
    struct raft_item *items = mem_zalloc_array(n, sizeof *items);

    check(first > node->applied);
    raft_cache_cut(&node->cache, first);
    check(raft_cache_last(&node->cache) + 1 == first);
    forget_unwritten(node, first);
    raft_survey_truncate(node, raft_node_term_of(node, first - 1), first - 1);
    for (size_t i = 0; i < n; i++) {
        const struct raft_entry *e = &update->entries.batch[i];
        raft_cache_append(&node->cache, e->term, (enum raft_entry_kind)e->type,
                          raft_keep(NULL, bytes_of(e->buf.base, e->buf.len)));
        items[i] = raft_cached_item(&node->cache.items[node->cache.n - 1]);
    }
    raft_free(update->entries.batch[0].batch);

    struct raft_write *write = new_write(node, RAFT_WRITE_LOG);
    write->first = first;
    write->last = first + n - 1;
    node->host->write_log(node->host_arg, write->ticket, first, items, n);
    free(items);
}

static struct raft_image image_of(const struct raft_held_snapshot *kept)
{
    return (struct raft_image){ .index = kept->index,
                                .term = kept->term,
                                .members_index = kept->members_index,
                                .members = buf_bytes(&kept->members),
                                .data = bytes_of(kept->data->data, kept->data->len),
                                .blob = kept->data };
}

static void install_release_chunk(struct blob *blob)
{
    raft_free(blob->data);
    free(blob);
}

static void install_snapshot(struct raft_node *node, struct raft_update *update)
{
    struct raft_snapshot_metadata *meta = &update->snapshot.metadata;
    struct raft_held_snapshot *s = &node->snapshot;

    held_snapshot_release(s);
    s->index = meta->index;
    s->term = meta->term;
    s->members_index = meta->configuration_index;
    raft_configuration_put(&meta->configuration, &s->members);
    s->data = blob_adopt(update->snapshot.chunk.base, update->snapshot.chunk.len);
    s->data->release = install_release_chunk;
    raft_configuration_close(&meta->configuration);

    node->installing = true;
    forget_unwritten(node, 1);
    raft_survey_truncate(node, s->term, s->index);
    raft_cache_restart(&node->cache, s->index + 1);
    struct raft_write *write = new_write(node, RAFT_WRITE_INSTALL);
    struct raft_image image = image_of(s);
    node->host->write_snapshot(node->host_arg, write->ticket, &image, s->index + 1, true);
}

/* ---- messages ---------------------------------------------------------------------------------*/

static void send_frame(struct raft_node *node, uint64_t peer, struct chain *frame)
{
    struct raft_outgoing *out = mem_zalloc(sizeof *out);
    out->peer = peer;
    chain_append(&out->frame, frame);
    list_push_back(&node->outgoing, &out->link);
}

static void note_sent_commit(struct raft_peer *peer, uint64_t committed)
{
    peer->sent_committed = max_u64(peer->sent_committed, committed);
}

/* An AppendEntries of the core can name more entries than one frame should hold; it is then sent as
 * several complete messages. */
static void send_entries(struct raft_node *node, const struct raft_message *m)
{
    uint64_t first = m->append_entries.prev_log_index + 1;
    size_t left = m->append_entries.n_entries;
    do {
        struct chain frame = { 0 };
        size_t n = 0, len = 0;
        while (n < left && (n == 0 || len < node->config.frame_bytes_max)) {
            const struct raft_cached *e = raft_cache_find(&node->cache, first + n++);
            check(e != NULL);
            len += e->len;
        }
        raft_frame_put(node, m, first, n, &frame);
        send_frame(node, m->server_id, &frame);
        note_sent_commit(raft_peer(node, m->server_id),
                         min_u64(m->append_entries.leader_commit, first - 1 + n));
        first += n;
        left -= n;
    } while (left > 0);
}

/* The core resends the snapshot after a fixed time, and for each rejection. But a transfer may take
 * any time: the follower is silent meanwhile, and then accepts heartbeats. A snapshot is lost only
 * if its connection closes, or if the follower keeps rejecting messages. */
static bool snapshot_is_in_flight(struct raft_node *node, uint64_t peer)
{
    struct raft_peer *p = raft_peer(node, peer);
    bool sent = p->snapshot_index == node->snapshot.index &&
                p->rejecting_ms < node->raft.install_snapshot_timeout;
    if (!sent) {
        p->snapshot_index = node->snapshot.index;
        p->rejecting_ms = 0;
    }
    return sent;
}

/* Returns true if a heartbeat needs no response, because the same response was just sent. Such
 * repeats would be half of all messages in an idle cluster. */
static bool is_answered(struct raft_node *node, const struct raft_message *m)
{
    const struct raft_append_entries_result *now = &m->append_entries_result;
    struct raft_peer *p = raft_peer(node, m->server_id);
    bool same = p->answered_ms != 0 && now->rejected == 0 && p->answer.rejected == 0 &&
                now->term == p->answer.term && now->last_log_index == p->answer.last_log_index;
    if (node->heartbeat && same && node->now_ms - p->answered_ms < node->config.election_ms / 4) {
        return true;
    }
    p->answer = *now;
    p->answered_ms = node->now_ms;
    return false;
}

/* Fixes up an AppendEntries result. Returns false if it need not be sent. */
static bool complete_answer(struct raft_node *node, struct raft_message *m)
{
    struct raft_append_entries_result *result = &m->append_entries_result;
    if (node->stale_sender) {
        result->last_log_index = 0; /* 0.22.1 leaves it uninitialised */
    } else if (result->rejected != 0) {
        raft_reject_hint_put(node, node->prev_term, result);
    }
    bool forgotten = m->server_id == 0; /* the core forgot the leader during the write */
    return !forgotten && !is_answered(node, m);
}

static void raft_step_send_message(struct raft_node *node, struct raft_message *m)
{
    if (m->type == RAFT_APPEND_ENTRIES) {
        send_entries(node, m);
        return;
    }
    if (m->type == RAFT_INSTALL_SNAPSHOT) {
        check(m->install_snapshot.last_index == node->snapshot.index);
        if (snapshot_is_in_flight(node, m->server_id)) {
            return;
        }
    }
    if (m->type == RAFT_REQUEST_VOTE_RESULT && m->request_vote_result.pre_vote &&
        !m->request_vote_result.vote_granted &&
        m->request_vote_result.term < raft_current_term(&node->raft)) {
        /* Rule 4: a refused candidate must learn of a higher term, or it may never catch up. */
        m->request_vote_result.term = raft_current_term(&node->raft);
    }
    if (m->type == RAFT_APPEND_ENTRIES_RESULT && !complete_answer(node, m)) {
        return;
    }
    struct chain frame = { 0 };
    raft_frame_put(node, m, 0, 0, &frame);
    send_frame(node, m->server_id, &frame);
}

void raft_node_send_outgoing(struct raft_node *node)
{
    raft_survey_record(node);
    while (node->vote_ticket == 0 && !list_empty(&node->outgoing)) {
        struct raft_outgoing *out =
            container_of(list_pop_front(&node->outgoing), struct raft_outgoing, link);
        node->host->send(node->host_arg, out->peer, &out->frame);
        chain_release(&out->frame);
        free(out);
    }
}

/* Sends an empty AppendEntries after the follower's match index. */
static void send_commit_index(struct raft_node *node, uint64_t id)
{
    struct raft_peer *peer = raft_peer(node, id);
    uint64_t match = raft_node_match(node, id);
    uint64_t committed = min_u64(raft_commit_index(&node->raft), match);
    uint64_t term = raft_node_term_of(node, match);
    if (committed <= peer->sent_committed || term == 0) {
        return;
    }
    struct raft_message m = { .type = RAFT_APPEND_ENTRIES, .server_id = id };
    struct chain frame = { 0 };
    m.append_entries = (struct raft_append_entries){ .term = raft_current_term(&node->raft),
                                                     .prev_log_index = match,
                                                     .prev_log_term = term,
                                                     .leader_commit = committed };
    raft_frame_put(node, &m, match + 1, 0, &frame);
    send_frame(node, id, &frame);
    note_sent_commit(peer, committed);
}

/* ---- the step ---------------------------------------------------------------------------------*/

static bool may_be_refused(enum raft_event_type type)
{
    return type == RAFT_SUBMIT || type == RAFT_TRANSFER;
}

int raft_node_step(struct raft_node *node, struct raft_event *event)
{
    struct raft_update update;
    enum raft_event_type type = event->type;
    event->time = node->now_ms;
    event->capacity = UINT16_MAX;
    check(node->vote_ticket == 0);

    int error = raft_step(&node->raft, event, &update);
    if (error != 0) {
        return may_be_refused(type) ? error : raft_step_give_up(node, "a step failed", error);
    }
    if (update.flags & ((RAFT_UPDATE_CURRENT_TERM) | (RAFT_UPDATE_VOTED_FOR))) {
        raft_node_save_vote(node);
    }
    if (update.flags & (RAFT_UPDATE_ENTRIES)) {
        raft_step_write_entries(node, &update);
    }
    if (update.flags & (RAFT_UPDATE_SNAPSHOT)) {
        install_snapshot(node, &update);
    }
    for (unsigned i = 0; (update.flags & (RAFT_UPDATE_MESSAGES)) && i < update.messages.n; i++) {
        raft_step_send_message(node, &update.messages.batch[i]);
    }
    /* A leader's heartbeat deadline can stay in the past: never spin on it. */
    bool stuck = type == RAFT_TIMEOUT && raft_timeout(&node->raft) <= node->now_ms;
    node->tick_from_ms = stuck ? node->now_ms + max_u64(node->config.heartbeat_ms / 2, 1) : 0;
    raft_node_send_outgoing(node);
    return 0;
}

int raft_node_append(struct raft_node *node, enum raft_entry_kind kind, struct bytes data)
{
    uint8_t *copy = raft_malloc(data.len + 1);
    check(copy != NULL);
    if (data.len > 0) {
        memcpy(copy, data.data, data.len);
    }
    struct raft_entry entry = { .term = raft_current_term(&node->raft),
                                .type = (enum raft_entry_type)kind,
                                .buf = { .base = copy, .len = data.len },
                                .batch = copy };
    struct raft_event event = { .type = RAFT_SUBMIT, .submit = { .entries = &entry, .n = 1 } };
    int error = raft_node_step(node, &event);
    if (error == 0) {
        return 0;
    }
    if (error > 0) {
        raft_free(copy);
    }
    switch (error) {
    case RAFT_NOTLEADER:
    case RAFT_CANTCHANGE:
        return -EAGAIN;
    default:
        return error < 0 ? error : raft_step_give_up(node, "an entry was refused", error);
    }
}

int raft_node_append_barrier(struct raft_node *node)
{
    return raft_node_append(node, RAFT_ENTRY_BARRIER, bytes_of("\0\0\0\0\0\0\0", 8));
}

/* ---- applying ---------------------------------------------------------------------------------*/

/* The core must be given every committed set of servers, on every node and after every restart;
 * otherwise it refuses the next change for ever. */
static int commit_members(struct raft_node *node, uint64_t index, struct bytes encoded)
{
    struct raft_event event = { .type = RAFT_CONFIGURATION, .configuration = { .index = index } };
    node->members_index = index;
    buf_clear(&node->members);
    buf_put(&node->members, encoded.data, encoded.len);
    raft_members_decode(encoded, &event.configuration.conf);
    return raft_node_step(node, &event);
}

static int apply_committed(struct raft_node *node)
{
    int error = 0;
    while (error == 0 && !node->installing) {
        uint64_t index = node->applied + 1;
        if (index > min_u64(raft_commit_index(&node->raft), node->raft.last_stored) ||
            (node->host->may_apply != NULL && !node->host->may_apply(node->host_arg))) {
            break;
        }
        const struct raft_cached *cached = raft_cache_find(&node->cache, index);
        check(cached != NULL);
        struct raft_item item = raft_cached_item(cached);
        node->applied = index;
        node->applied_bytes += item.data.len;
        node->host->apply(node->host_arg, index, &item);
        if (item.kind == RAFT_ENTRY_MEMBERS) {
            error = commit_members(node, index, item.data);
        }
    }
    return error;
}

/* One that a snapshot from the leader has overtaken must not replace that on the disk. */
void raft_node_snapshot_taken(struct raft_node *node, struct buf *state)
{
    struct raft_write *write = node->taking;
    struct raft_held_snapshot *taken = &write->taken;
    uint64_t trailing = node->config.trailing;

    check(taken->data == NULL);
    taken->data = blob_adopt(state->data, state->len);
    *state = (struct buf){ 0 };
    if (taken->index <= node->snapshot.index) {
        node->taking = NULL;
        held_snapshot_release(taken);
        list_remove(&write->link);
        free(write);
        return;
    }
    struct raft_image image = image_of(taken);
    uint64_t keep_from = taken->index > trailing ? taken->index - trailing + 1 : 1;
    node->host->write_snapshot(node->host_arg, write->ticket, &image, keep_from, false);
}

static void take_snapshot(struct raft_node *node)
{
    node->taking = new_write(node, RAFT_WRITE_TAKEN);
    struct raft_held_snapshot *taken = &node->taking->taken;
    struct buf state = { 0 };

    taken->index = node->applied;
    taken->term = raft_node_term_of(node, node->applied);
    taken->members_index = node->members_index;
    buf_put(&taken->members, node->members.data, node->members.len);
    node->applied_bytes = 0;
    if (node->host->take_snapshot(node->host_arg, &state)) {
        raft_node_snapshot_taken(node, &state);
    }
}

/* The thresholds grow with the snapshot, so that its cost for each entry stays about the same. */
static bool log_has_grown(const struct raft_node *node)
{
    enum { FACTOR_MAX = 8 };
    size_t len = node->snapshot.data != NULL ? node->snapshot.data->len : 0;
    uint64_t factor = min_u64(1 + len / MIB(4), FACTOR_MAX);
    return node->taking == NULL && !node->installing && node->applied > node->snapshot.index &&
           (node->applied - node->snapshot.index >= factor * node->config.snapshot_entries ||
            node->applied_bytes >= factor * node->config.snapshot_bytes);
}

/* ---- roles ------------------------------------------------------------------------------------*/

/* A leader knows the commit index only once an entry of its own term is committed. The core appends
 * one only if it has older entries to commit; otherwise this function does. */
static int begin_to_lead(struct raft_node *node)
{
    uint64_t last = raft_cache_last(&node->cache);
    const struct raft_cached *cached = raft_cache_find(&node->cache, last);
    if (cached == NULL || cached->term != raft_current_term(&node->raft)) {
        int error = raft_node_append_barrier(node);
        if (error < 0) {
            return error;
        }
        last++;
    }
    node->lead_index = last;
    return 0;
}

static void report_role(struct raft_node *node)
{
    raft_id leader;
    const char *address;
    raft_leader(&node->raft, &leader, &address);
    bool leads = raft_state(&node->raft) == RAFT_LEADER;
    struct raft_role role = { .leads = leads,
                              .leader = leader,
                              .ready = leads && node->applied >= node->lead_index,
                              .term = raft_current_term(&node->raft) };
    bool same = role.leads == node->role.leads && role.ready == node->role.ready &&
                role.leader == node->role.leader && role.term == node->role.term;
    bool has_led = node->role.leads;
    node->role = role;
    raft_election_follow_role(node, has_led);
    if (!same) {
        node->host->role_changed(node->host_arg, &role);
    }
}

int raft_node_advance(struct raft_node *node)
{
    if (node->vote_ticket != 0) {
        return 0;
    }
    int error = apply_committed(node);
    bool leads = raft_state(&node->raft) == RAFT_LEADER;
    if (!leads) {
        node->lead_index = 0;
    } else if (error == 0 && node->lead_index == 0) {
        error = begin_to_lead(node);
    }
    if (error != 0) {
        return error;
    }
    if (leads) {
        const struct raft_configuration *set = &node->raft.configuration;
        for (unsigned i = 0; i < set->n; i++) {
            if (set->servers[i].id != node->config.id) {
                send_commit_index(node, set->servers[i].id);
            }
        }
        raft_node_send_outgoing(node);
    }
    if (log_has_grown(node)) {
        take_snapshot(node);
    }
    report_role(node);
    return 0;
}

/* ---- completed writes -------------------------------------------------------------------------*/

static struct raft_snapshot_metadata metadata_of(const struct raft_held_snapshot *s)
{
    struct raft_snapshot_metadata metadata = { .index = s->index,
                                               .term = s->term,
                                               .configuration_index = s->members_index };
    raft_members_decode(buf_bytes(&s->members), &metadata.configuration);
    return metadata;
}

static int log_written(struct raft_node *node, const struct raft_write *write)
{
    struct raft_event event = { .type = RAFT_PERSISTED_ENTRIES };
    if (node->installing || write->last < write->first) {
        return 0;
    }
    event.persisted_entries.index = write->last;
    return raft_node_step(node, &event);
}

/* A local snapshot is durable. It is discarded if one from the leader has overtaken it. */
static int taken_written(struct raft_node *node, struct raft_write *write)
{
    node->taking = NULL;
    if (node->installing || write->taken.index <= node->snapshot.index) {
        return 0;
    }
    held_snapshot_release(&node->snapshot);
    node->snapshot = write->taken;
    write->taken = (struct raft_held_snapshot){ 0 };

    const struct raft_held_snapshot *s = &node->snapshot;
    uint64_t trailing = node->config.trailing;
    if (s->index > trailing && raft_cache_find(&node->cache, s->index - trailing) != NULL) {
        raft_cache_drop_below(&node->cache, s->index - trailing + 1);
    }
    struct raft_event event = { .type = RAFT_SNAPSHOT };
    event.snapshot.trailing = (unsigned)trailing;
    event.snapshot.metadata = metadata_of(s);
    return raft_node_step(node, &event);
}

static int install_written(struct raft_node *node)
{
    const struct raft_held_snapshot *s = &node->snapshot;
    struct raft_image image = image_of(s);
    node->installing = false;
    node->applied = s->index;
    node->applied_bytes = 0;
    node->members_index = s->members_index;
    buf_clear(&node->members);
    buf_put(&node->members, s->members.data, s->members.len);
    node->host->restore(node->host_arg, &image);

    struct raft_event event = { .type = RAFT_PERSISTED_SNAPSHOT };
    event.persisted_snapshot.last = true;
    event.persisted_snapshot.metadata = metadata_of(s);
    return raft_node_step(node, &event);
}

int raft_node_write_done(struct raft_node *node, uint64_t ticket)
{
    struct raft_write *write = NULL;
    list_each (it, &node->writes) {
        struct raft_write *w = container_of(it, struct raft_write, link);
        if (w->ticket == ticket) {
            write = w;
            break;
        }
    }
    check(write != NULL);
    list_remove(&write->link);

    int error = write->kind == RAFT_WRITE_LOG     ? log_written(node, write)
                : write->kind == RAFT_WRITE_TAKEN ? taken_written(node, write)
                                                  : install_written(node);
    held_snapshot_release(&write->taken);
    free(write);
    return error;
}
