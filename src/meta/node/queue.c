/* The controller's queue.
 *
 * While this node leads and is ready, requests are decided one at a time in order of arrival. A
 * decision with commands is proposed as one Raft entry, and the next decision waits until that is
 * applied, so each is made on exactly the image that it will be applied to. The controller's own
 * duties come before all requests. A request that has to wait for something stays in the queue, and
 * is decided again after every change.
 *
 * The response is sent with the proposal, and marks the items whose results are pending. When this
 * node stops leading, the queue is dropped, and all nodes retry with the next controller.
 *
 * A decision without commands (mostly a rejection) depends on the image alone, and this node may
 * have been deposed without knowing it. So the response waits until an entry is committed that was
 * proposed after the request arrived; an empty entry, if there is no other. */
#include "internal.h"

#include "meta/history.h"

#include <chronik/meta/adoption.h>
#include <chronik/wire/codec.h>

#include <errno.h>
#include <inttypes.h>

enum {
    WAIT_TIMEOUT_S = 5, /* for voters that have never registered, and for reports of log ends */
    ENTRY_CHANGES_MAX = 5000, /* of partitions; every node applies an entry in one turn */
};

void meta_hold_formation(struct meta *meta)
{
    enum { HOLD_MS = 3000 }; /* a node that answers is dialled more often than this */
    meta->queue.held_until_ns = loop_now_ns(meta->loop) + HOLD_MS * NS_PER_MS;
}

static void queue_voters_timed_out(struct timer *timer)
{
    struct meta *meta = container_of(timer, struct meta, queue.voters_timeout);
    if (loop_now_ns(meta->loop) < meta->queue.held_until_ns) {
        timer_set_at(timer, meta->queue.held_until_ns);
        return;
    }
    meta->controller.formation.voters_timed_out = true;
    meta_controller_recheck(meta);
}

static void queue_ends_timed_out(struct timer *timer)
{
    struct meta *meta = container_of(timer, struct meta, queue.ends_timeout);
    meta->controller.elections.state = ELECTIONS_OVERDUE;
    meta_controller_recheck(meta);
}

static void balance(struct meta *meta)
{
    meta->queue.is_balance_late = false;
    meta->controller.balance.is_due = true;
    meta_controller_recheck(meta);
}

static void replicas_are_in_sync(struct timer *timer)
{
    balance(container_of(timer, struct meta, queue.balance_soon));
}

/* The delay keeps a rolling restart from moving leaders twice for each node, and lets clients learn
 * a restarted node's new address. */
static uint64_t balance_delay_ns(struct meta *meta)
{
    struct config_layers layers = controller_layers(&meta->controller);
    return ms_to_ns(config_number(&layers, SETTING_CHRONIK_LEADER_REBALANCE_DELAY_MS));
}

static void schedule_balance_soon(struct meta *meta)
{
    timer_set_in(&meta->queue.balance_soon, balance_delay_ns(meta));
}

static void schedule_balance(struct meta *meta)
{
    struct config_layers layers = controller_layers(&meta->controller);
    int64_t every_s = config_number(&layers, SETTING_LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS);
    timer_set_in(&meta->queue.balance_regularly, min_u64((uint64_t)every_s, UINT32_MAX) * NS_PER_S);
}

/* The regular balance does not cut a running delay short. It waits only once, because a replica
 * that keeps rejoining the in-sync set postpones `balance_soon` for ever. */
static void interval_ended(struct timer *timer)
{
    struct meta *meta = container_of(timer, struct meta, queue.balance_regularly);
    if (timer_is_set(&meta->queue.balance_soon) && !meta->queue.is_balance_late) {
        meta->queue.is_balance_late = true;
        timer_set_in(timer, balance_delay_ns(meta));
        return;
    }
    balance(meta);
    schedule_balance(meta);
}

static void cancel_timers(struct meta *meta)
{
    timer_cancel(&meta->queue.voters_timeout);
    timer_cancel(&meta->queue.ends_timeout);
    timer_cancel(&meta->queue.balance_soon);
    timer_cancel(&meta->queue.balance_regularly);
    meta->queue.is_balance_late = false;
    auto_reassign_stop(meta);
}

void meta_controller_recheck(struct meta *meta)
{
    meta->queue.generation++;
    loop_defer(meta->loop, LOOP_ADVANCE, &meta->work);
}

void meta_controller_init(struct meta *meta, const struct meta_config *config)
{
    struct controller *c = &meta->controller;
    uint64_t seed;
    loop_random(meta->loop, &seed, sizeof seed);
    *c = (struct controller){ .image = meta->image,
                              .node_id = meta->node_id,
                              .file = config->file,
                              .changes_max = ENTRY_CHANGES_MAX,
                              .default_partitions = config->default_partitions,
                              .default_replication = config->default_replication };
    prng_init(&c->prng, seed);
    const struct config_layers layers = { .file = config->file };
    int64_t steps = config_number(&layers, SETTING_CONTROLLER_QUOTA_WINDOW_NUM);
    int64_t step_s = config_number(&layers, SETTING_CONTROLLER_QUOTA_WINDOW_SIZE_SECONDS);
    token_buckets_init(&meta->queue.buckets, (uint64_t)(steps * step_s) * NS_PER_S, seed);
    c->buckets = &meta->queue.buckets;
    list_init(&meta->queue.list);
    meta->queue.generation = 1;
    meta->queue.successor = -1;
    timer_init(&meta->queue.voters_timeout, meta->loop, queue_voters_timed_out);
    timer_init(&meta->queue.ends_timeout, meta->loop, queue_ends_timed_out);
    timer_init(&meta->queue.balance_soon, meta->loop, replicas_are_in_sync);
    timer_init(&meta->queue.balance_regularly, meta->loop, interval_ended);
    auto_reassign_init(meta);
}

/* ---- the queue --------------------------------------------------------------------------------*/

static void queue_drop(struct queued_request *asked)
{
    list_remove(&asked->link);
    if (asked->local == NULL) {
        arena_release(&asked->arena);
    }
    free(asked);
}

static void queue_drop_all(struct meta *meta)
{
    list_each (it, &meta->queue.list) {
        queue_drop(container_of(it, struct queued_request, link));
    }
}

void meta_controller_release(struct meta *meta)
{
    queue_drop_all(meta);
    cancel_timers(meta);
    controller_release(&meta->controller);
    token_buckets_release(&meta->queue.buckets);
}

static struct queued_request *queue_find(struct meta *meta, const struct command_id *id)
{
    list_each (it, &meta->queue.list) {
        struct queued_request *a = container_of(it, struct queued_request, link);
        if (a->id.node == id->node && a->id.sequence == id->sequence &&
            uuid_equal(&a->id.incarnation, &id->incarnation)) {
            return a;
        }
    }
    return NULL;
}

/* Returns NULL if the request is already queued, or this node is not the leader. */
static struct queued_request *queue(struct meta *meta, enum meta_request_kind kind,
                                    const struct command_id *id, uint64_t deadline_ns)
{
    if (!meta->role.leads || queue_find(meta, id) != NULL) {
        return NULL;
    }
    struct queued_request *asked = mem_zalloc(sizeof *asked);
    asked->kind = kind;
    asked->id = *id;
    asked->came_ns = loop_clock_ns(meta->loop);
    asked->deadline_ns = deadline_ns;
    list_push_back(&meta->queue.list, &asked->link);
    meta_controller_recheck(meta);
    return asked;
}

void meta_controller_enqueue_local(struct meta *meta, struct meta_request *local)
{
    struct command_id id = meta_request_id(local);
    struct queued_request *asked = queue(meta, local->kind, &id, local->deadline_ns);
    if (asked != NULL) {
        asked->local = local;
        asked->message = local->message;
    }
}

void meta_controller_enqueue_remote(struct meta *meta, enum meta_request_kind kind, int16_t version,
                                    const struct command_id *id, struct bytes encoded,
                                    uint64_t deadline_ns)
{
    struct queued_request *asked = queue(meta, kind, id, deadline_ns);
    if (asked != NULL) {
        asked->version = version;
        arena_init(&asked->arena, 0);
        asked->message =
            message_decode(meta_request_schema(kind)->request, version, encoded, &asked->arena);
        if (asked->message == NULL) {
            queue_drop(asked);
        }
    }
}

void meta_controller_forget(struct meta *meta, const struct meta_request *request)
{
    list_each (it, &meta->queue.list) {
        struct queued_request *a = container_of(it, struct queued_request, link);
        if (a->local == request) {
            queue_drop(a);
            return;
        }
    }
}

void meta_controller_drop_old_incarnations(struct meta *meta, int32_t node,
                                           const struct uuid *incarnation)
{
    list_each (it, &meta->queue.list) {
        struct queued_request *a = container_of(it, struct queued_request, link);
        if (a->id.node == node && !uuid_equal(&a->id.incarnation, incarnation)) {
            queue_drop(a);
        }
    }
}

/* ---- the role of this node --------------------------------------------------------------------*/

void meta_controller_role(struct meta *meta)
{
    struct controller *c = &meta->controller;
    if (!meta->role.leads) {
        queue_drop_all(meta);
        meta->queue.in_flight = meta->queue.controller_term = 0;
        controller_forget(c);
        cancel_timers(meta);
        return;
    }
    if (meta->queue.controller_term != meta->role.term) {
        uint8_t random[16];
        loop_random(meta->loop, random, sizeof random);
        meta->queue.timeline = uuid_from_random(random);
        meta->queue.controller_term = meta->role.term;
        meta->queue.role_logged = meta->queue.level_logged = false;
        controller_forget(c);
        schedule_balance_soon(meta);
        schedule_balance(meta);
    }
    if (meta->role.ready && !meta->queue.role_logged) {
        meta->queue.role_logged = true;
        c->now_ns = loop_now_ns(meta->loop);
        controller_watch(c, meta->liveness.session_ns);
        diag_info(meta->diag, DIAG_ELECTOR, "this node is the controller term=%" PRIu64,
                  meta->role.term);
    }
    if (meta->peers.n_voters > 1 && image_cluster_id(meta->image)[0] == '\0') {
        timer_set_in(&meta->queue.voters_timeout, WAIT_TIMEOUT_S * NS_PER_S);
    }
}

/* The successor is the live, serving voter with the longest log. Among equals it is the one whose
 * id comes next after `after`, wrapping around. */
static bool resign_after(struct meta *meta, int32_t after, bool may_be_impaired)
{
    uint32_t best_distance = 0;
    uint64_t best = 0, best_match = 0;
    bool has_successor = false;
    for (size_t i = 0; meta_runs(meta) && meta->role.leads && i < meta->controller.n_nodes; i++) {
        const struct controller_node *node = &meta->controller.nodes[i];
        uint64_t id = meta_voter_id(meta, node->id),
                 match = raft_node_match(meta->replica.node, id);
        bool fits = id != 0 && node->votes && node->id != meta->node_id && !node->gone &&
                    broker_usable(meta->image, node->id) &&
                    (may_be_impaired ||
                     image_broker(meta->image, node->id)->impairment == IMPAIRMENT_NONE) &&
                    !raft_node_went_back(meta->replica.node, id);
        has_successor = has_successor || fits;
        uint32_t distance = (uint32_t)node->id - (uint32_t)after;
        if (fits && (match > best_match || (match == best_match && distance < best_distance))) {
            best_distance = distance;
            best = id;
            best_match = match;
        }
    }
    if (best != 0) {
        meta->queue.successor = node_of_raft_id(best);
        meta->queue.resigned_ns = loop_now_ns(meta->loop);
        meta_after_raft(meta, raft_node_transfer(meta->replica.node, meta_now_ms(meta), best));
    }
    return has_successor;
}

bool meta_has_proposal(const struct meta *meta)
{
    return meta->queue.in_flight != 0;
}

bool meta_resign_to_unimpaired(struct meta *meta)
{
    return resign_after(meta, -1, false);
}

bool meta_resign(struct meta *meta)
{
    return meta_resign_to_unimpaired(meta) || resign_after(meta, -1, true);
}

bool meta_resign_to_next(struct meta *meta)
{
    return resign_after(meta, meta->node_id, true);
}

void meta_controller_applied(struct meta *meta, uint64_t index)
{
    if (meta->queue.in_flight != 0 && index >= meta->queue.in_flight) {
        metric_observe(&meta->queue.commit_time,
                       loop_clock_ns(meta->loop) - meta->queue.proposed_ns);
        meta->queue.in_flight = 0;
        meta->queue.confirmed_ns = meta->queue.proposed_ns;
    }
    meta->queue.generation++;
}

/* ---- deciding ---------------------------------------------------------------------------------*/

/* Gives the controller all directory reports that are waiting in the queue. */
static void gather_reports(struct meta *meta)
{
    struct controller *c = &meta->controller;
    c->adoption.n_reports = 0;
    list_each (it, &meta->queue.list) {
        const struct queued_request *a = container_of(it, struct queued_request, link);
        if (a->kind == META_REPORT_DIRECTORY) {
            c->adoption.reports = mem_realloc_array(c->adoption.reports, c->adoption.n_reports + 1,
                                                    sizeof *c->adoption.reports);
            c->adoption.reports[c->adoption.n_reports++] =
                (struct controller_report){ .node = a->id.node, .request = a->message };
        }
    }
}

bool meta_adoption_plan(struct meta *meta, struct text path, struct node_plan *plan)
{
    struct controller *c = &meta->controller;
    if (kafka_brokers_are_awaited(&c->adoption.kafka)) {
        gather_reports(meta); /* reports may have come or expired since the last decision */
        kafka_brokers_update(c);
    }
    if (kafka_brokers_are_awaited(&c->adoption.kafka)) {
        kafka_brokers_plan(c, path, plan);
    }
    return kafka_brokers_are_awaited(&c->adoption.kafka);
}

bool meta_adoption_awaits(struct meta *meta, const struct image_broker *broker)
{
    const struct controller *c = &meta->controller;
    if (!meta->role.ready || !c->adoption.awaits_reports || c->adoption.kafka.image != NULL ||
        image_topic_count(meta->image) > 0) {
        return false;
    }
    gather_reports(meta);
    return controller_broker_is_gone(c, broker) && !controller_has_report_of(c, broker->id);
}

void meta_adoption_give_up(struct meta *meta)
{
    kafka_brokers_give_up(&meta->controller.adoption.kafka);
    meta_controller_recheck(meta);
}

/* Returns false if this node cannot propose now, because it is transferring leadership or storing a
 * new term. No further work is queued in this turn then; the end of either queues it. */
static bool queue_propose(struct meta *meta, struct decision *d)
{
    struct buf entry = { 0 };
    uint64_t index = 0;
    struct history_mark mark = history_mark_of(meta->image);
    check(meta->queue.in_flight == 0); /* rule 1: the decision has seen all earlier ones */
    if (!uuid_equal(&mark.timeline, &meta->queue.timeline)) {
        struct command_change_configs begin =
            history_begin_timeline(meta->image, &meta->queue.timeline, d->arena);
        decision_add(d, COMMAND_CHANGE_CONFIGS, -1, &begin);
    }
    decision_encode(d, image_base(meta->image), &entry);
    int error = raft_node_submit(meta->replica.node, meta_now_ms(meta), buf_bytes(&entry), &index);
    buf_release(&entry);
    if (error == 0 && image_index(meta->image) < index) {
        meta->queue.in_flight = index;
        meta->queue.proposed_ns = loop_clock_ns(meta->loop);
    }
    if (error != -EAGAIN) {
        meta_after_raft(meta, error);
    }
    return error == 0;
}

/* Returns true if this node is known to have been the leader after the request arrived. */
static bool is_confirmed(const struct meta *meta, const struct queued_request *asked)
{
    return meta->peers.n_voters < 2 || meta->queue.confirmed_ns >= asked->came_ns;
}

/* Every decision begins here, for a request as for a duty, so that the controller has its time. */
static void queue_begin_decision(struct meta *meta, struct decision *d, struct arena *arena,
                                 const struct command_id *id, size_t n_items)
{
    meta->controller.now_ns = loop_now_ns(meta->loop);
    meta->controller.wall_ms = loop_wall_ms(meta->loop);
    meta->controller.adoption.is_recovered = lineage_of(meta->role.term) > 0;
    decision_init(d, arena, id, n_items);
}

static enum decide_result queue_decide(struct meta *meta, struct queued_request *asked)
{
    struct arena *arena = asked->local ? &asked->local->arena : &asked->arena;
    struct decision d;
    void *response;
    queue_begin_decision(meta, &d, arena, &asked->id,
                         meta_request_items(asked->kind, asked->message));
    if (asked->kind == META_REPORT_DIRECTORY) {
        gather_reports(meta);
    } else if (asked->kind == META_DESCRIBE_QUORUM) {
        meta_quorum_update_controller(meta);
    }
    enum decide_result result =
        controller_decide(&meta->controller, asked->kind, asked->message, &d, &response);
    bool must_confirm = d.n == 0 && !is_confirmed(meta, asked);
    bool proposes = d.n > 0 || must_confirm;
    if (result == DECIDE_DONE && proposes &&
        (!queue_propose(meta, &d) || must_confirm || d.is_partial)) {
        result = DECIDE_LATER;
    }
    if (result == DECIDE_LATER) {
        asked->generation = meta->queue.generation;
    } else {
        controller_charge(&meta->controller, &d);

        if (asked->local != NULL) {
            meta_request_answer(asked->local, response, d.waits);
        } else {
            const struct meta_peer *peer = meta_peer(meta, asked->id.node);
            if (asked->kind == META_REGISTER_BROKER && peer != NULL) {
                meta_heartbeat_now(meta, peer); /* see divergence.c */
            }
            meta_send_answer(meta, asked, response, &d);
        }
    }
    decision_release(&d);
    return result;
}

/* During a leadership transfer the replica names no leader, and accepts no entries. */
static bool may_decide(const struct meta *meta)
{
    return meta_runs(meta) && meta->role.ready && meta->queue.in_flight == 0 &&
           meta_controller(meta) == meta->node_id;
}

/* Proposes one duty after another, until none is left. */
static void run_controller_duties(struct meta *meta)
{
    const struct command_id id = { .node = -1 };
    bool proposes = true;
    while (proposes && may_decide(meta) &&
           meta->queue.duties_generation != meta->queue.generation) {
        struct arena arena;
        struct decision d;
        arena_init(&arena, 0);
        queue_begin_decision(meta, &d, &arena, &id, 0);
        controller_decide_duty(&meta->controller, &d);
        if (d.n == 0) {
            meta->queue.duties_generation = meta->queue.generation;
        } else {
            proposes = queue_propose(meta, &d);
        }
        if (proposes && d.moves != NULL) {
            auto_reassign_log(meta, d.moves);
        }
        if (d.stall.len > 0) {
            diag_warn(meta->diag, DIAG_ELECTOR, "%.*s", TEXT_ARG(d.stall));
        }
        decision_release(&d);
        arena_release(&arena);
    }
}

/* After an upgrade the cluster keeps its level, until an operator decides that no node will be
 * rolled back. */
static void log_upgrade_hint(struct meta *meta)
{
    int16_t now = image_level(meta->image), most = controller_level_max(&meta->controller);
    bool all = true;
    for (size_t i = 0; i < meta->peers.n; i++) {
        all = all && meta->peers.items[i]->level >= 0;
    }
    if (!meta->queue.level_logged && all && now < most &&
        image_cluster_id(meta->image)[0] != '\0') {
        meta->queue.level_logged = true;
        diag_info(meta->diag, DIAG_ELECTOR,
                  "the cluster still writes what older releases can read, and lacks what this one "
                  "adds; once no node will be rolled back: kafka-features.sh upgrade "
                  "--feature " LEVEL_FEATURE "=%d level=%d",
                  most, now);
    }
}

void meta_controller_work(struct meta *meta)
{
    run_controller_duties(meta);
    list_each (it, &meta->queue.list) {
        if (!may_decide(meta)) {
            break;
        }

        struct queued_request *asked = container_of(it, struct queued_request, link);
        if (asked->deadline_ns < loop_now_ns(meta->loop) ||
            (asked->generation != meta->queue.generation &&
             queue_decide(meta, asked) == DECIDE_DONE)) {
            queue_drop(asked);
        }
    }
    if (meta->role.ready) {
        log_upgrade_hint(meta);

        /* Schedule the work that decisions have left for later. */
        struct controller *c = &meta->controller;
        if (c->elections.state == ELECTIONS_IDLE) {
            timer_cancel(&meta->queue.ends_timeout);
        } else if (!timer_is_set(&meta->queue.ends_timeout)) {
            timer_set_in(&meta->queue.ends_timeout, WAIT_TIMEOUT_S * NS_PER_S);
        }
        if (c->balance.is_wanted) {
            schedule_balance_soon(meta);
        }
        c->balance.is_wanted = false;

        auto_reassign_work(meta);
    }
}
