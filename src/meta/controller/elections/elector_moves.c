/* The steps of a reassignment, and the evacuation of leaders.
 *
 * A move adds the new replicas at once. When all of them are in sync the old ones are removed, each
 * after it has learned that it no longer leads; elector_isr.c explains why. Every change of
 * the in-sync set or the leader checks whether a move can finish. */
#include "elector_plan.h"

#include "meta/image/command_kind.h"

static void elector_drop_all(struct elector_set *from, const struct elector_set *ids)
{
    for (unsigned i = 0; i < ids->n; i++) {
        elector_drop(from, ids->ids[i]);
    }
}

/* Returns the brokers of `a` that are not in `b`. */
static struct elector_set without(const struct elector_set *a, const struct elector_set *b)
{
    struct elector_set rest = *a;
    elector_drop_all(&rest, b);
    return rest;
}

static int elector_by_id(const void *a, const void *b)
{
    const int32_t *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

static void sort(struct elector_set *set)
{
    qsort(set->ids, set->n, sizeof set->ids[0], elector_by_id);
}

static struct move *move_of(struct elector *e, const struct image_partition *now)
{
    struct move *m = arena_zalloc(e->arena, sizeof *m);
    m->replicas = set_of(now->replicas, now->n_replicas);
    m->adding = set_of(now->adding, now->n_adding);
    m->removing = set_of(now->removing, now->n_removing);
    return m;
}

/* Removes the replicas together, as soon as none of them may still serve as the leader. */
static void elector_retire(struct elector *e, struct plan *plan, const struct elector_set *ids)
{
    struct elector_set stay = without(&plan->isr, ids);
    int32_t successor = plan_first_serving(e, plan, &stay);
    enum isr_exit reason =
        successor == NO_LEADER && plan->unclean_allowed ? ISR_EXIT_UNCLEAN : ISR_EXIT_MOVED;
    for (unsigned i = 0; i < ids->n; i++) {
        if (plan_must_keep(e, plan, ids->ids[i], reason)) {
            e->outcome.awaits_former_leader = true;
            plan->leader = has(ids, plan->leader) ? successor : plan->leader;
            return;
        }
    }
    for (unsigned i = 0; i < ids->n; i++) {
        plan_remove(e, plan, ids->ids[i], reason);
    }
    elector_drop_all(&plan->move->replicas, ids);
    plan->move->adding.n = plan->move->removing.n = 0;
    if (has(ids, plan->leader) || plan->leader == NO_LEADER) {
        plan_elect(e, plan);
    }
}

/* A move can finish when all new replicas are in sync, one of the remaining replicas can lead, and
 * there are enough of them for min.insync.replicas. A stopping leader does not count, because it
 * leaves the ISR as soon as another replica can lead. */
static bool can_finish(struct elector *e, struct plan *plan)
{
    if (plan->move == NULL && plan->now->n_adding + plan->now->n_removing > 0) {
        plan->move = move_of(e, plan->now);
    }
    const struct move *m = plan->move;
    if (m == NULL || m->adding.n + m->removing.n == 0) {
        return false;
    }
    struct elector_set stay = without(&plan->isr, &m->removing);
    if (plan->leader != NO_LEADER && !elector_serves(e, plan->leader)) {
        elector_drop(&stay, plan->leader);
    }
    struct elector_set late = without(&m->adding, &plan->isr);
    unsigned need = plan_need(e, plan, m->replicas.n - m->removing.n, 0);
    return late.n == 0 && stay.n >= need && plan_first_serving(e, plan, &stay) != NO_LEADER;
}

void plan_finish_move(struct elector *e, struct plan *plan)
{
    if (can_finish(e, plan)) {
        struct elector_set departing = plan->move->removing;
        elector_retire(e, plan, &departing);
    }
}

void elector_finish_move(struct elector *e, const struct image_topic *topic, int32_t partition)
{
    struct plan plan = plan_for(e, topic, partition);
    plan_finish_move(e, &plan);
    elector_propose(e, &plan);
}

/* Moves the leadership of one partition to a broker that is not resting, if one is in sync. */
static void move_leadership_away(struct elector *e, const struct image_topic *topic,
                                 int32_t partition)
{
    struct plan plan = plan_for(e, topic, partition);
    struct elector_set successors = plan.isr;
    if (can_finish(e, &plan)) { /* a departing replica would have to hand it over again */
        successors = without(&successors, &plan.move->removing);
    }
    int32_t other = plan_first_serving(e, &plan, &successors);
    if (other != NO_LEADER && !is_among(&e->resting, other)) {
        plan.leader = other;
        elector_propose(e, &plan);
    }
}

void elector_evacuate_leaders(struct elector *e, size_t max)
{
    size_t n_led = 0;
    for (size_t i = 0; i < e->resting.n; i++) {
        n_led += image_leader_count(e->image, e->resting.ids[i]);
    }
    for (size_t t = 0; t < image_topic_count(e->image) && n_led > 0; t++) {
        const struct image_topic *topic = image_topic_at(e->image, t);
        for (int32_t i = 0; i < topic->n_partitions && e->n < max; i++) {
            if (is_among(&e->resting, topic->partitions[i].leader)) {
                move_leadership_away(e, topic, i);
            }
        }
    }
}

/* A move that an operator has started stays the operator's, even if the controller has to change
 * it. */
static int8_t move_owner(enum move_origin origin, const struct image_partition *now)
{
    bool moves = now->n_adding + now->n_removing > 0;
    return origin == MOVE_BY_OPERATOR ? 0 : moves ? MOVER_STAYS : 1;
}

void elector_reassign(struct elector *e, const struct image_topic *topic, int32_t partition,
                      const int32_t *replicas, int32_t n, enum move_origin origin)
{
    struct plan plan = plan_for(e, topic, partition);
    plan.own_move = move_owner(origin, plan.now);
    struct elector_set target = set_of(replicas, (unsigned)n);
    struct elector_set now = set_of(plan.now->replicas, plan.now->n_replicas);
    struct move *m = plan.move = move_of(e, plan.now);
    /* The replicas from before the current move. */
    struct elector_set before = without(&now, &m->adding);
    for (unsigned i = 0; i < m->adding.n; i++) {
        int32_t id = m->adding.ids[i];
        if (!has(&plan.isr, id) && !has(&plan.elr, id)) {
            elector_drop(&now, id); /* it holds no record that could be lost */
        }
    }
    m->adding = without(&target, &before);
    m->removing = without(&now, &target);
    m->replicas = target;
    sort(&m->adding);
    sort(&m->removing);
    for (unsigned i = 0; i < m->removing.n; i++) {
        elector_add(&m->replicas, m->removing.ids[i]);
    }
    plan_finish_move(e, &plan);
    elector_propose(e, &plan);
}

enum kafka_error elector_cancel_move(struct elector *e, const struct image_topic *topic,
                                     int32_t partition)
{
    struct plan plan = plan_for(e, topic, partition);
    if (plan.now->n_adding + plan.now->n_removing == 0) {
        return KAFKA_NO_REASSIGNMENT_IN_PROGRESS;
    }
    plan.move = move_of(e, plan.now);
    plan.own_move = move_owner(MOVE_BY_OPERATOR, plan.now);
    struct elector_set departing = plan.move->adding;

    /* The replicas that were being added are now removed, and come last in preference until
     * then. */
    plan.move->removing = plan.move->adding;
    plan.move->adding.n = 0;
    elector_drop_all(&plan.move->replicas, &plan.move->removing);
    for (unsigned i = 0; i < plan.move->removing.n; i++) {
        elector_add(&plan.move->replicas, plan.move->removing.ids[i]);
    }

    bool was_led = plan.leader != NO_LEADER, was_held = plan.isr.n + plan.elr.n > 0;
    elector_retire(e, &plan, &departing);
    bool is_held = plan.isr.n + plan.elr.n > 0;
    if ((was_led && plan.leader == NO_LEADER) || (was_held && !is_held)) {
        return KAFKA_INVALID_REPLICA_ASSIGNMENT;
    }
    elector_propose(e, &plan);
    return KAFKA_NONE;
}
