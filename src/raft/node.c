/* The public calls of a Raft replica.
 *
 * Every event becomes an input. Inputs are processed in order, each with one step of libraft's core
 * and its consequences (step.c). While a vote is being written no step is made: inputs wait in the
 * queue, and messages that depend on the vote wait in `outgoing`. Ticks are not queued; the
 * deadline is simply infinite meanwhile. */
#include "format.h"
#include "internal.h"

#include <chronik/base/refusal.h>
#include <errno.h>

enum { INSTALL_TIMEOUT_MS = 1000, LATE_MS = 20 };

/* ---- opening and closing ----------------------------------------------------------------------*/

static void init_core(struct raft_node *node)
{
    struct raft *core = &node->raft;
    require_memory(raft_init(core, NULL, NULL, node->config.id, node->address) == 0);
    core->tracer = NULL; /* with any tracer, every step formats its messages */
    raft_seed(core, (unsigned)prng_u64(&node->prng));
    raft_set_election_timeout(core, node->config.election_ms);
    raft_set_heartbeat_timeout(core, node->config.heartbeat_ms);
    raft_set_install_snapshot_timeout(core, INSTALL_TIMEOUT_MS);
    raft_set_max_inflight_entries(core, node->config.inflight_max);
    raft_set_pre_vote(core, true);
}

static void raft_node_load_snapshot(struct raft_node *node, const struct raft_image *image,
                                    struct raft_snapshot_metadata *metadata)
{
    struct raft_held_snapshot *s = &node->snapshot;
    s->index = image->index;
    s->term = image->term;
    s->members_index = image->members_index;
    buf_put(&s->members, image->members.data, image->members.len);
    s->data = raft_keep(image->blob, image->data);
    node->applied = s->index;
    node->members_index = s->members_index;
    buf_put(&node->members, image->members.data, image->members.len);
    *metadata = (struct raft_snapshot_metadata){ .index = s->index,
                                                 .term = s->term,
                                                 .configuration_index = s->members_index };
    raft_members_decode(image->members, &metadata->configuration);
    node->host->restore(node->host_arg, image);
}

/* Returns true if a replica can be in the state found on disk. */
static bool disk_state_valid(const struct raft_disk_state *disk)
{
    const struct raft_image *s = disk->snapshot;
    uint64_t below = s ? s->term : 0;
    if (disk->term == 0) {
        return s == NULL && disk->n_items == 0;
    }
    if (s != NULL && (s->index == 0 || s->term == 0 || disk->first > s->index + 1 ||
                      (disk->n_items > 0 && disk->first + disk->n_items <= s->index) ||
                      !raft_members_valid(s->members))) {
        return false;
    }
    if (s == NULL && disk->n_items > 0 &&
        (disk->first != 1 || disk->items[0].kind != RAFT_ENTRY_MEMBERS)) {
        return false;
    }
    for (size_t i = 0; i < disk->n_items; i++) {
        const struct raft_item *e = &disk->items[i];
        if (e->term == 0 || e->term > disk->term || (i > 0 && e->term < disk->items[i - 1].term) ||
            (s != NULL && disk->first + i > s->index && e->term < below) ||
            (e->kind == RAFT_ENTRY_MEMBERS && !raft_members_valid(e->data))) {
            return false;
        }
    }
    return true;
}

static int start_core(struct raft_node *node, const struct raft_disk_state *disk)
{
    struct raft_event event = { .type = RAFT_START };
    struct raft_snapshot_metadata metadata;
    struct raft_entry *entries = mem_zalloc_array(disk->n_items, sizeof *entries);

    raft_cache_init(&node->cache, disk->n_items > 0 ? disk->first
                                  : disk->snapshot  ? disk->snapshot->index + 1
                                                    : 1);
    for (size_t i = 0; i < disk->n_items; i++) {
        const struct raft_item *e = &disk->items[i];
        raft_cache_append(&node->cache, e->term, e->kind,
                          raft_keep(disk->blobs != NULL ? disk->blobs[i] : NULL, e->data));
        entries[i] = (struct raft_entry){ .term = e->term,
                                          .type = (enum raft_entry_type)e->kind,
                                          .buf = { .base = (void *)(uintptr_t)e->data.data,
                                                   .len = e->data.len } };
    }
    event.start.term = disk->term;
    event.start.voted_for = disk->vote;
    event.start.start_index = node->cache.first;
    event.start.entries = entries;
    event.start.n_entries = (unsigned)disk->n_items;
    if (disk->snapshot != NULL) {
        raft_node_load_snapshot(node, disk->snapshot, &metadata);
        event.start.metadata = &metadata;
    }
    int error = raft_node_step(node, &event);
    if (error == 0) {
        free(entries); /* after an error the core has freed them */
    }
    return error;
}

int raft_node_open(const struct raft_node_config *config, const struct raft_host *host,
                   void *host_arg, const struct raft_disk_state *disk, uint64_t now_ms,
                   struct raft_node **ret_node)
{
    if (!disk_state_valid(disk)) {
        return -EBADMSG;
    }
    struct raft_node *node = mem_zalloc(sizeof *node);
    node->host = host;
    node->host_arg = host_arg;
    node->now_ms = now_ms;
    node->address = mem_strdup(config->address ? config->address : "");
    list_init(&node->writes);
    list_init(&node->inputs);
    list_init(&node->outgoing);
    prng_init(&node->prng, config->seed);

    struct raft_node_config *c = &node->config;
    *c = *config;
    c->election_ms = c->election_ms ? c->election_ms : 200;
    c->heartbeat_ms = c->heartbeat_ms ? c->heartbeat_ms : 40;
    c->hint_ms = c->hint_ms ? c->hint_ms : 30;
    c->inflight_max = c->inflight_max ? c->inflight_max : 64;
    c->frame_bytes_max = c->frame_bytes_max ? c->frame_bytes_max : MIB(1);
    c->snapshot_entries = c->snapshot_entries ? c->snapshot_entries : 1024;
    c->snapshot_bytes = c->snapshot_bytes ? c->snapshot_bytes : MIB(4);
    c->trailing = c->trailing ? c->trailing : 256;

    init_core(node);
    node->survey.state = RAFT_SURVEY_ASKING; /* the first step must not overwrite the token */
    int error = start_core(node, disk);
    if (error == 0) {
        raft_survey_start(node);
        error = raft_node_advance(node);
    }
    if (error != 0) {
        raft_node_close(node);
        return error;
    }
    *ret_node = node;
    return 0;
}

void raft_node_close(struct raft_node *node)
{
    if (node == NULL) {
        return;
    }
    list_each (it, &node->inputs) {
        struct raft_input *input = container_of(it, struct raft_input, link);
        if (input->kind == RAFT_INPUT_MESSAGE) {
            raft_message_release(&input->message);
        }
        free(input);
    }
    list_each (it, &node->outgoing) {
        struct raft_outgoing *out = container_of(it, struct raft_outgoing, link);
        chain_release(&out->frame);
        free(out);
    }
    list_each (it, &node->writes) {
        struct raft_write *write = container_of(it, struct raft_write, link);
        buf_release(&write->taken.members);
        blob_unref(write->taken.data);
        free(write);
    }
    raft_close(&node->raft, NULL);
    raft_cache_release(&node->cache);
    buf_release(&node->snapshot.members);
    blob_unref(node->snapshot.data);
    buf_release(&node->members);
    free(node->peers);
    free(node->address);
    free(node);
}

/* ---- inputs -----------------------------------------------------------------------------------*/

/* Processes inputs until the queue is empty or a vote has to be written first. */
static int raft_node_work(struct raft_node *node)
{
    int error = raft_node_advance(node);
    while (error == 0 && node->vote_ticket == 0 && !list_empty(&node->inputs)) {
        struct raft_input *input =
            container_of(list_pop_front(&node->inputs), struct raft_input, link);
        error = input->kind == RAFT_INPUT_MESSAGE ? raft_deliver(node, &input->message)
                                                  : raft_node_write_done(node, input->ticket);
        free(input);
        if (error == 0) {
            error = raft_node_advance(node);
        }
    }
    return error;
}

static int raft_node_begin(struct raft_node *node, uint64_t now_ms)
{
    node->now_ms = max_u64(node->now_ms, now_ms);
    return node->fault[0] != '\0' ? -ENOTRECOVERABLE : 0;
}

int raft_node_receive(struct raft_node *node, uint64_t now_ms, uint64_t peer, uint64_t connection,
                      struct bytes frame)
{
    struct raft_message message = { 0 };
    struct raft_report report;
    bool is_report = raft_report_parse(frame, &report);
    int error = raft_node_begin(node, now_ms);
    if (error == 0 && !is_report) {
        error = raft_frame_parse(frame, &message);
    }
    if (error != 0) {
        return error;
    }
    struct raft_peer *p = raft_peer(node, peer);
    if (connection < p->connection || peer == node->config.id) {
        raft_message_release(&message);
        return 0;
    }
    if (connection != p->connection) {
        p->connection = connection;
        p->answered_ms = 0;
    }
    if (is_report) {
        error = raft_survey_receive(node, peer, &report);
        return error == 0 ? raft_node_work(node) : error;
    }
    message.server_id = peer;
    if (message.type == RAFT_APPEND_ENTRIES_RESULT) {
        const struct raft_append_entries_result *result = &message.append_entries_result;
        bool went_back = result->rejected > 0 && result->rejected <= raft_node_match(node, peer);
        p->went_back_term = went_back ? result->term : 0;

        /* A long silence between two rejections may be the transfer of a snapshot. */
        uint64_t since_ms = min_u64(node->now_ms - p->rejected_ms, node->config.heartbeat_ms);
        p->rejecting_ms = result->rejected > 0 ? p->rejecting_ms + since_ms : 0;
        p->rejected_ms = result->rejected > 0 ? node->now_ms : p->rejected_ms;
    }
    if (message.type == RAFT_REQUEST_VOTE) {
        message.request_vote.candidate_id = peer;
    }
    raft_queue_message(node, &message);
    return raft_node_work(node);
}

int raft_node_written(struct raft_node *node, uint64_t now_ms, uint64_t ticket)
{
    int error = raft_node_begin(node, now_ms);
    if (error != 0) {
        return error;
    }
    if (ticket == node->vote_ticket) {
        node->vote_ticket = 0;
        raft_node_send_outgoing(node);
    } else {
        struct raft_input *input = mem_zalloc(sizeof *input);
        input->kind = RAFT_INPUT_WRITTEN;
        input->ticket = ticket;
        list_push_back(&node->inputs, &input->link);
    }
    return raft_node_work(node);
}

/* ---- time -------------------------------------------------------------------------------------*/

uint64_t raft_node_deadline(const struct raft_node *node)
{
    /* The leader of a group of one exchanges no messages, and needs no ticks. */
    if (node->vote_ticket != 0 || node->fault[0] != '\0' ||
        (node->role.leads && node->raft.configuration.n == 1)) {
        return UINT64_MAX;
    }
    uint64_t at = max_u64(raft_timeout(&node->raft), node->tick_from_ms);
    at = min_u64(at, raft_survey_deadline(node));
    return node->hint_until_ms ? min_u64(at, node->hint_until_ms) : at;
}

/* A late tick means that this process was paused, and that messages may be waiting in its sockets.
 * The tick is postponed so that they are read before a peer is considered silent; but only once,
 * since a node that is always late has to make progress too. */
static bool postpones_late_tick(struct raft_node *node, uint64_t due_ms)
{
    node->tick_postponed = !node->tick_postponed && node->now_ms > due_ms + LATE_MS;
    if (node->tick_postponed) {
        node->tick_from_ms = node->now_ms + 1;
    }
    return node->tick_postponed;
}

/* Handles an election timeout. The core forgets the leader only when it becomes a candidate, so a
 * server that may not become one would refuse its vote for ever (L7). */
static int raft_node_time_out(struct raft_node *node)
{
    struct raft_event event = { .type = RAFT_TIMEOUT };
    bool followed = raft_state(&node->raft) == RAFT_FOLLOWER;
    if (raft_survey_runs(node->survey.state)) {
        node->raft.election_timer_start = node->now_ms; /* so that the core does not stand */
    }
    int error = raft_node_step(node, &event);
    if (followed && raft_state(&node->raft) == RAFT_FOLLOWER) {
        node->raft.follower_state.current_leader.id = 0;
    }
    raft_election_timed_out(node, followed);
    return error;
}

int raft_node_tick(struct raft_node *node, uint64_t now_ms)
{
    int error = raft_node_begin(node, now_ms);
    if (error != 0 || node->vote_ticket != 0) {
        return error;
    }
    if (node->hint_until_ms != 0 && node->now_ms >= node->hint_until_ms) {
        raft_node_end_hint(node);
    }
    raft_survey_tick(node);
    uint64_t due_ms = max_u64(raft_timeout(&node->raft), node->tick_from_ms);
    if (node->vote_ticket == 0 && node->now_ms >= due_ms && !postpones_late_tick(node, due_ms)) {
        error = raft_node_time_out(node);
    }
    return error == 0 ? raft_node_work(node) : error;
}

int raft_node_peer_closed(struct raft_node *node, uint64_t now_ms, uint64_t peer)
{
    int error = raft_node_begin(node, now_ms);
    if (error != 0) {
        return error;
    }
    raft_peer(node, peer)->snapshot_index = 0;
    if (!node->role.leads && node->role.leader == peer) {
        raft_node_begin_hint(node);
    }
    return 0;
}

/* ---- proposals --------------------------------------------------------------------------------*/

int raft_node_submit(struct raft_node *node, uint64_t now_ms, struct bytes data,
                     uint64_t *ret_index)
{
    int error = raft_node_begin(node, now_ms);
    if (error != 0) {
        return error;
    }
    if (node->vote_ticket != 0 || !node->role.leads) {
        return -EAGAIN;
    }
    error = raft_node_append(node, RAFT_ENTRY_COMMAND, data);
    if (error != 0) {
        return error;
    }
    *ret_index = raft_cache_last(&node->cache);
    return raft_node_advance(node);
}

int raft_node_transfer(struct raft_node *node, uint64_t now_ms, uint64_t to)
{
    int error = raft_node_begin(node, now_ms);
    if (error != 0) {
        return error;
    }
    if (node->vote_ticket != 0 || !node->role.leads || raft_transferee(&node->raft) != 0) {
        return -EAGAIN;
    }
    struct raft_event event = { .type = RAFT_TRANSFER, .transfer = { .server_id = to } };
    error = raft_node_step(node, &event);
    return error > 0 ? -EINVAL : error == 0 ? raft_node_advance(node) : error;
}

/* The core has no event for this, but steps down when a response has a higher term. */
int raft_node_step_down(struct raft_node *node, uint64_t now_ms)
{
    int error = raft_node_begin(node, now_ms);
    if (error != 0 || !node->role.leads) {
        return error;
    }
    struct raft_message response = { .type = RAFT_APPEND_ENTRIES_RESULT,
                                     .server_id = node->config.id,
                                     .server_address = node->address,
                                     .append_entries_result = { .term = node->role.term + 1 } };
    raft_queue_message(node, &response);
    return raft_node_work(node);
}

/* ---- state ------------------------------------------------------------------------------------*/

const char *raft_node_fault(const struct raft_node *node)
{
    return node->fault;
}

const struct raft_role *raft_node_role(const struct raft_node *node)
{
    return &node->role;
}

uint64_t raft_node_term(const struct raft_node *node)
{
    return raft_current_term(&node->raft);
}

uint64_t raft_node_vote(const struct raft_node *node)
{
    return raft_voted_for(&node->raft);
}

uint64_t raft_node_applied(const struct raft_node *node)
{
    return node->applied;
}

uint64_t raft_node_committed(const struct raft_node *node)
{
    return raft_commit_index(&node->raft);
}

uint64_t raft_node_last(const struct raft_node *node)
{
    return raft_cache_last(&node->cache);
}

uint64_t raft_node_stored(const struct raft_node *node)
{
    return node->raft.last_stored;
}

uint64_t raft_node_snapshot_index(const struct raft_node *node)
{
    return node->snapshot.index;
}

uint64_t raft_node_term_of(const struct raft_node *node, uint64_t index)
{
    const struct raft_cached *cached = raft_cache_find(&node->cache, index);
    return cached != NULL ? cached->term : index == node->snapshot.index ? node->snapshot.term : 0;
}

uint64_t raft_node_match(const struct raft_node *node, uint64_t id)
{
    raft_index match = 0;
    return raft_match_index(&node->raft, id, &match) == 0 ? match : 0;
}

bool raft_node_went_back(struct raft_node *node, uint64_t id)
{
    return node->role.leads && raft_peer(node, id)->went_back_term == node->role.term;
}
