/* The controller's duties: work that it does without a request.
 *
 * Duties are checked before requests, whenever a change may call for one. Each is decided like a
 * request: on the current image, into the commands of one Raft entry. A duty that was not applied
 * is simply found again.
 *
 *   fencing    brokers that are gone lose their leaderships and their places in in-sync sets: all
 *              such brokers at once, in batches of partitions. The last entry fences them
 *   stopping   the further batches of a controlled shutdown
 *   relief     impaired brokers are recorded, and give up what others can do (controller_watch.c)
 *   electing   for elections that waited for replicas that may return (rule 17)
 *   min ISR    the value from the controller's file is stored (controller_configs.c)
 *   racks      the default leader racks from that file are stored too (controller_racks.c)
 *   bucket     a new stamp is recorded (controller_bucket.c)
 *   moving     replicas leave brokers that are drained, absent or removed (moves.h)
 *   balance    leadership returns to preferred replicas that are in sync, in batches so that
 *              requests are not delayed */
#include "controller.h"

#include "meta/controller/bucket/controller_bucket.h"

/* ---- fencing ----------------------------------------------------------------------------------*/

/* Returns true if a lone voter has heard no other node yet. It may never: the others may have died
 * with it and lost their disks. If its own previous incarnation were fenced alone, its replicas
 * would yield to theirs. */
static bool no_peer_heard_yet(const struct controller *c)
{
    bool expects = false;
    for (size_t i = 0; i < c->n_nodes; i++) {
        const struct controller_node *node = &c->nodes[i];
        if (node->id != c->node_id && !node->gone) {
            if (!node->silent) {
                return false;
            }
            expects = true;
        }
    }
    return expects;
}

/* Returns true if this node has restarted, and a silent broker may have ended at the same time, as
 * in a power loss. Brokers that are fenced together all stay eligible. Otherwise the brokers that
 * return first would yield to brokers that may never return. The wait lasts at most a session. */
static bool others_may_have_ended_too(const struct controller *c)
{
    const struct image_broker *self = image_broker(c->image, c->node_id);
    if (self == NULL || self->fenced || !controller_broker_is_gone(c, self)) {
        return false;
    }
    for (size_t i = 0; i < image_broker_count(c->image); i++) {
        const struct image_broker *b = image_broker_at(c->image, i);
        if (!b->fenced && !controller_broker_is_gone(c, b) &&
            controller_find_node(c, b->id)->silent) {
            return true;
        }
    }
    return false;
}

bool controller_prepare_fencing(struct controller *c, struct decision *d, struct elector *e)
{
    elector_fence(e);
    bool is_partial = e->outcome.is_partial;
    for (size_t i = 0; is_partial && i < e->down.n; i++) {
        const struct image_broker *b = image_broker(c->image, e->down.ids[i]);
        const struct command_set_broker_state command = { .id = b->id,
                                                          .epoch = b->epoch,
                                                          .stopping = true };
        if (broker_usable(c->image, b->id)) {
            decision_add(d, COMMAND_SET_BROKER_STATE, -1, &command);
        }
    }
    controller_add_changes(c, d, e);
    return !is_partial;
}

static void fence_gone_brokers(struct controller *c, struct decision *d)
{
    struct elector e;
    size_t n = 0;
    if (no_peer_heard_yet(c) || others_may_have_ended_too(c)) {
        return;
    }
    for (size_t i = 0; i < image_broker_count(c->image); i++) {
        const struct image_broker *b = image_broker_at(c->image, i);
        n += !b->fenced && controller_broker_is_gone(c, b);
    }
    if (n == 0) {
        return;
    }
    controller_batch_elector(c, d, &e);
    if (!controller_prepare_fencing(c, d, &e)) {
        return;
    }
    for (size_t i = 0; i < image_broker_count(c->image); i++) {
        const struct image_broker *b = image_broker_at(c->image, i);
        const struct command_set_broker_state command = { .id = b->id,
                                                          .epoch = b->epoch,
                                                          .fenced = true };
        if (!b->fenced && controller_broker_is_gone(c, b)) {
            decision_add(d, COMMAND_SET_BROKER_STATE, -1, &command);
        }
    }
}

/* Waits until each broker is heard or fenced. A silent one must not inherit partitions, and may
 * itself be `stopping` only because an earlier controller began to fence it with others. */
static void relieve_stopping_brokers(struct controller *c, struct decision *d)
{
    if (c->stops != SCAN_DUE || controller_fencing_may_be_due(c)) {
        return;
    }
    for (size_t i = 0; d->n == 0 && i < image_broker_count(c->image); i++) {
        const struct image_broker *b = image_broker_at(c->image, i);
        struct elector e;
        if (b->stopping && !b->fenced) {
            controller_batch_elector(c, d, &e);
            elector_stop(&e, b->id);
            controller_add_changes(c, d, &e);
        }
    }
    c->stops = d->n > 0 ? SCAN_DUE : SCAN_IDLE;
}

/* ---- electing ---------------------------------------------------------------------------------*/

/* The message names each topic once, and the brokers that can end the wait. */
static struct text explain_stall(struct arena *arena, const struct elector_stall *s)
{
    enum { NAMED_MAX = 5 };
    struct text brokers = text_of("");
    for (size_t i = 0; i < s->brokers.n; i++) {
        brokers = arena_printf(arena, "%.*s%s%d", TEXT_ARG(brokers), i > 0 ? ", " : "",
                               (int)s->brokers.ids[i]);
    }
    struct text more = s->n_topics > NAMED_MAX
                           ? arena_printf(arena, " and %zu more", s->n_topics - NAMED_MAX)
                           : text_of("");
    return arena_printf(
        arena,
        "partitions have no leader, since these nodes have yet to report where their logs end: "
        "%.*s. Start them. If they are lost for good, apply the plan elect of "
        "chronikctl recover; it goes on with the most complete copies that are there "
        "topics=%.*s%.*s partitions=%zu",
        TEXT_ARG(brokers), TEXT_ARG(s->topics), TEXT_ARG(more), s->n_partitions);
}

static void elect_leaderless(struct controller *c, struct decision *d)
{
    struct elector e;
    if (c->elections.state == ELECTIONS_IDLE) {
        return;
    }
    controller_batch_elector(c, d, &e);
    elector_elect_leaderless(&e);
    if (!e.outcome.is_partial) {
        c->elections.state = ELECTIONS_IDLE;
        d->stall = e.outcome.stall.n_partitions > 0 ? explain_stall(d->arena, &e.outcome.stall)
                                                    : TEXT_NULL;
    }
    controller_add_changes(c, d, &e); /* makes the duty due again if an election still waits */
}

/* ---- balance ----------------------------------------------------------------------------------*/

static void balance_leaders(struct controller *c, struct decision *d)
{
    enum { CHANGES_MAX = 1000 };
    struct config_layers layers = controller_layers(c);
    struct elector e;
    if (!c->balance.is_due || !config_bool(&layers, SETTING_AUTO_LEADER_REBALANCE_ENABLE)) {
        return;
    }
    controller_batch_elector(c, d, &e);
    elector_balance(&e, &c->balance.handovers, CHANGES_MAX);
    c->balance.is_due = e.n == CHANGES_MAX;
    controller_add_changes(c, d, &e);
}

/* ---- the table --------------------------------------------------------------------------------*/

static void (*const DUTIES[])(struct controller *c, struct decision *d) = {
    fence_gone_brokers,
    relieve_stopping_brokers,
    controller_record_impairments,
    controller_relieve_impaired,
    controller_sync_min_isr,
    controller_remember_defaults,
    elect_leaderless,
    controller_record_bucket,
    controller_return_topics,
    controller_sync_leader_racks,
    controller_move,
    balance_leaders,
};

void controller_decide_duty(struct controller *c, struct decision *d)
{
    d->level = image_level(c->image);
    for (size_t i = 0; i < countof(DUTIES) && d->n == 0; i++) {
        DUTIES[i](c, d);
    }
}
