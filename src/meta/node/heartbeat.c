/* Heartbeats between the controller and all other nodes.
 *
 * The controller sends several in a session, and each node replies. As with Raft's own heartbeats
 * among voters, only a reply proves that both directions work, and a node that hears nothing fences
 * itself. From the heartbeat an observer learns which node is the controller and how far the
 * metadata has advanced. The reply carries facts about the node that only the controller needs. */
#include "internal.h"

enum { HEARTBEATS = 5 /* per session */ };

void meta_heartbeat_now(struct meta *meta, const struct meta_peer *peer)
{
    /* A voter of an older release would not understand the frame. */
    bool understands = !peer->votes || peer->level >= LEVEL_OF_VOTERS;
    if (peer->id != meta->node_id && understands && !peer->process_exited) {
        meta_send_heartbeat(meta, peer->id);
    }
}

/* An impaired controller resigns once its impairment is recorded. */
static void heartbeat_watch(struct meta *meta)
{
    struct controller *c = &meta->controller;
    const struct image_broker *self = image_broker(meta->image, meta->node_id);
    bool is_relieved = c->relief.scan != SCAN_DUE; /* any change makes the scan due again */
    c->now_ns = loop_now_ns(meta->loop);
    if (controller_watch(c, meta->liveness.session_ns)) {
        meta_controller_recheck(meta);
    }
    meta->heartbeat.all_lack_keys = watch_all_lack_keys(c, meta->liveness.session_ns);
    if (self != NULL && self->impairment != IMPAIRMENT_NONE && is_relieved) {
        meta_resign_to_unimpaired(meta);
    }
}

bool meta_node_is_saturated(const struct meta *meta, int32_t id)
{
    const struct controller_node *node = controller_find_node(&meta->controller, id);
    return node != NULL && watch_holds_producers_back(&meta->controller, &node->watch);
}

/* Older releases report no keys, and count as lacking them. Before the level of impairments, they
 * may send no vitals or heartbeats at all. */
bool meta_all_lack_keys(const struct meta *meta)
{
    return meta->heartbeat.all_lack_keys || image_level(meta->image) < LEVEL_OF_IMPAIRMENTS;
}

void meta_note_vitals(struct meta *meta, const struct vitals *vitals)
{
    struct node_watch *own = &controller_find_node(&meta->controller, meta->node_id)->watch;
    meta->heartbeat.vitals = own->vitals = *vitals;
    own->reported_ns = loop_now_ns(meta->loop);
}

static void heartbeat_all(struct timer *timer)
{
    struct meta *meta = container_of(timer, struct meta, heartbeat.timer);
    for (size_t i = 0; i < meta->peers.n; i++) {
        meta_heartbeat_now(meta, meta->peers.items[i]);
    }
    timer_set_in(timer, meta->liveness.session_ns / HEARTBEATS);
}

static void heartbeat_tick(struct timer *timer)
{
    struct meta *meta = container_of(timer, struct meta, heartbeat.timer);
    heartbeat_all(timer);
    if (meta_runs(meta) && meta->role.ready) {
        heartbeat_watch(meta);
    }
}

void meta_heartbeat_init(struct meta *meta)
{
    timer_init(&meta->heartbeat.timer, meta->loop, heartbeat_tick);
}

void meta_heartbeat_work(struct meta *meta)
{
    if (!meta->role.leads || meta->peers.n < 2) {
        timer_cancel(&meta->heartbeat.timer);
    } else if (!timer_is_set(&meta->heartbeat.timer)) {
        heartbeat_all(&meta->heartbeat.timer);
    }
}

void meta_heartbeat_soon(struct meta *meta)
{
    timer_cancel(&meta->heartbeat.timer);
    loop_defer(meta->loop, LOOP_ADVANCE, &meta->work);
}

/* A term has one controller. A controller of an abandoned lineage learns of that from the
 * heartbeats of the current controller. */
void meta_heartbeat_received(struct meta *meta, struct meta_peer *peer, uint64_t term,
                             uint64_t index, const struct meta_members *members,
                             struct history_digest digest)
{
    struct raft_role *role = &meta->role;
    uint64_t leader = raft_id_of(peer->id, RAFT_FIRST_REPLICA); /* only the node id matters */
    int order = meta_compare_lineage(meta, term);
    if (order > 0 && members->n > 0) {
        meta_supersede(meta, members);
    }
    if (order != 0 || meta->voters.superseded || meta_is_second_leader(meta, peer->id, term)) {
        return;
    }
    if (members->n > 0) {
        meta_voters_heard(meta, term, members);
    }
    if (term < role->term) {
        return;
    }
    meta_divergence_expect(meta, peer->id, term, digest);
    meta_send_heartbeat_reply(meta, peer->id);
    if (meta->votes) {
        return;
    }
    if (term > role->term || role->leader == 0) {
        *role = (struct raft_role){ .term = term, .leader = leader };
        meta->role_changed = true;
        loop_defer(meta->loop, LOOP_ADVANCE, &meta->work);
    }
    meta_liveness_heard(meta, peer, RAFT_SENDER_LEADER);
    meta_observer_set_target(meta, index);
}
