/* Leader election: elector.h has the rules, elector_choice.c the choice of a leader,
 * elector_isr.c the removals from an ISR, elector_moves.c the reassignments, and
 * elector_directories.c what concerns brokers with several log directories.
 *
 * For each affected partition a plan is built from the image: the new sets, and the leader that
 * follows from them. A plan that differs from the current state becomes a change, conditional on
 * the leader epoch and the partition epoch. The changes of one event go into one command, up to its
 * limit. */
#include "elector_plan.h"

#include "meta/image/command_kind.h"

#include <chronik/meta/features.h>
#include <chronik/meta/impairment.h>
#include <chronik/meta/leader_racks.h>

void elector_init(struct elector *e, const struct image *image, struct arena *arena,
                  const struct config_layers *layers)
{
    struct topic_config defaults;
    topic_config_resolve(layers, &defaults);
    *e = (struct elector){ .image = image, .arena = arena, .up = NO_LEADER, .defaults = defaults };
}

void elector_release(struct elector *e)
{
    free(e->changes);
    free(e->applied);
    free(e->down.ids);
    free(e->resting.ids);
    free(e->outcome.stall.brokers.ids);
    e->changes = NULL;
    e->applied = NULL;
    e->n = e->cap = e->n_applied = e->applied_cap = 0;
    e->down = e->resting = e->outcome.stall.brokers = (struct elector_brokers){ 0 };
}

struct command_change_partitions elector_command(const struct elector *e)
{
    return (struct command_change_partitions){ .changes = e->changes, .n_changes = (int32_t)e->n };
}

/* ---- sets -------------------------------------------------------------------------------------*/

static bool elector_same(const struct elector_set *set, const int32_t *ids, unsigned n)
{
    return set->n == n && memcmp(set->ids, ids, n * sizeof *ids) == 0;
}

/* ---- plans ------------------------------------------------------------------------------------*/

bool elector_serves(const struct elector *e, int32_t id)
{
    const struct image_broker *b = image_broker(e->image, id);
    return !is_among(&e->down, id) && (id == e->up || (b != NULL && !b->fenced && !b->stopping));
}

static int32_t min_isr_of(const struct elector *e, const struct image_topic *topic)
{
    int64_t n;
    struct text own = image_config(&topic->configs, text_of("min.insync.replicas"));
    bool set = own.data != NULL && text_to_i64(own, &n) && n >= 1 && n <= INT32_MAX;
    return set ? (int32_t)n : e->defaults.min_insync_replicas;
}

static bool unclean_allowed(const struct elector *e, const struct image_topic *topic)
{
    struct text own = image_config(&topic->configs, text_of("unclean.leader.election.enable"));
    return own.data != NULL ? text_is(own, "true") : e->defaults.unclean_leader_election;
}

struct plan plan_for(const struct elector *e, const struct image_topic *topic, int32_t partition)
{
    const struct image_partition *now = &topic->partitions[partition];
    return (struct plan){ .topic = topic,
                          .partition = partition,
                          .now = now,
                          .isr = set_of(now->isr, now->n_isr),
                          .elr = set_of(now->elr, now->n_elr),
                          .leader = now->leader,
                          .recovery = RECOVERY_STAYS,
                          .own_move = MOVER_STAYS,
                          .min_isr = min_isr_of(e, topic),
                          .unclean_allowed = unclean_allowed(e, topic),
                          .ends_timed_out = e->ends_timed_out };
}

unsigned plan_need(const struct elector *e, const struct plan *plan, unsigned n, unsigned n_adding)
{
    struct topic_config config = e->defaults;
    config.min_insync_replicas = plan->min_isr;
    return (unsigned)topic_config_need(&config, n, n_adding);
}

bool plan_has_enough(const struct elector *e, const struct plan *plan)
{
    unsigned n = plan->move ? plan->move->replicas.n : plan->now->n_replicas;
    unsigned n_adding = plan->move ? plan->move->adding.n : plan->now->n_adding;
    return plan->isr.n >= plan_need(e, plan, n, n_adding);
}

bool elector_acknowledges(const struct elector *e, const struct image_topic *topic,
                          int32_t partition)
{
    const struct plan plan = plan_for(e, topic, partition);
    return plan_has_enough(e, &plan);
}

static int32_t *elector_copy_ids(struct elector *e, const struct elector_set *set)
{
    return arena_dup(e->arena, set->ids, set->n * sizeof set->ids[0]);
}

static bool elector_moves(const struct plan *plan)
{
    const struct move *m = plan->move;
    const struct image_partition *now = plan->now;
    return m != NULL && !(elector_same(&m->replicas, now->replicas, now->n_replicas) &&
                          elector_same(&m->adding, now->adding, now->n_adding) &&
                          elector_same(&m->removing, now->removing, now->n_removing));
}

void elector_propose(struct elector *e, const struct plan *plan)
{
    const struct image_partition *now = plan->now;
    bool isr_differs = !elector_same(&plan->isr, now->isr, now->n_isr);
    bool elr_differs = !elector_same(&plan->elr, now->elr, now->n_elr);
    bool leader_differs = plan->leader != now->leader || plan->bump_leader_epoch;
    bool recovery_differs =
        plan->recovery != RECOVERY_STAYS && plan->recovery != (int8_t)now->recovery;
    bool taken_over = plan->own_move == 0 && now->own_move;
    if (!isr_differs && !elr_differs && !leader_differs && !recovery_differs &&
        !elector_moves(plan) && !plan->bump_partition_epoch && !taken_over &&
        plan->directories == NULL) {
        return;
    }
    if (image_epochs_are_exhausted(now)) {
        return;
    }
    plan_check_exits(e, plan);
    if (plan->leader != now->leader && plan->leader != NO_LEADER) {
        /* Rule 16. The last case is a replica that its leader adds to the set in this change. */
        check(has(&plan->isr, plan->leader) && elector_serves(e, plan->leader));
        check(image_has(now->isr, now->n_isr, plan->leader) ||
              image_has(now->elr, now->n_elr, plan->leader) ||
              (plan->unclean_allowed && plan->recovery == IMAGE_RECOVERING) ||
              plan->bump_partition_epoch);
    }
    struct command_change_partitions_change change = command_change_partitions_change_default;
    change.topic_id = plan->topic->id;
    change.partition = plan->partition;
    change.leader_epoch = now->leader_epoch;
    change.partition_epoch = now->epoch;
    change.leader = leader_differs ? plan->leader : LEADER_STAYS;
    change.recovery = recovery_differs ? plan->recovery : RECOVERY_STAYS;
    change.min_leader_epoch = plan_min_leader_epoch(e, plan);
    if (image_level(e->image) >= LEVEL_OF_RECOVERY) {
        change.disk_last_epoch = plan_disk_last_epoch(e, plan);
        change.void_after =
            plan->n_void_epochs > 0 ? now->leader_epoch - plan->n_void_epochs - 1 : -1;
    }
    change.own_move = plan->own_move;
    change.n_isr = change.n_elr = change.n_replicas = change.n_adding = change.n_removing =
        change.n_directories = -1;
    if (isr_differs) {
        change.isr = elector_copy_ids(e, &plan->isr);
        change.n_isr = (int32_t)plan->isr.n;
    }
    if (elr_differs) {
        change.elr = elector_copy_ids(e, &plan->elr);
        change.n_elr = (int32_t)plan->elr.n;
    }
    if (elector_moves(plan)) {
        change.replicas = elector_copy_ids(e, &plan->move->replicas);
        change.n_replicas = (int32_t)plan->move->replicas.n;
        change.adding = elector_copy_ids(e, &plan->move->adding);
        change.n_adding = (int32_t)plan->move->adding.n;
        change.removing = elector_copy_ids(e, &plan->move->removing);
        change.n_removing = (int32_t)plan->move->removing.n;
    }
    if (plan->directories != NULL) {
        change.directories = plan->directories;
        change.n_directories = now->n_replicas;
    }
    e->changes = mem_grow(e->changes, &e->cap, e->n + 1, sizeof *e->changes);
    e->changes[e->n++] = change;
}

/* ---- events -----------------------------------------------------------------------------------*/

void elector_take_down(struct elector *e, int32_t broker)
{
    elector_put(&e->down, broker);
}

void elector_rest(struct elector *e, int32_t broker)
{
    elector_put(&e->resting, broker);
}

void elector_applied(struct elector *e, int32_t broker, uint64_t index)
{
    e->applied = mem_grow(e->applied, &e->applied_cap, e->n_applied + 1, sizeof *e->applied);
    e->applied[e->n_applied++] = (struct elector_applied){ broker, index };
}

static bool has_any(const int32_t *ids, unsigned n, const struct elector_brokers *brokers)
{
    for (unsigned i = 0; i < n; i++) {
        if (is_among(brokers, ids[i])) {
            return true;
        }
    }
    return false;
}

static bool has_replica_on(const struct image_partition *p, const struct elector_brokers *brokers)
{
    return has_any(p->replicas, p->n_replicas, brokers);
}

/* Returns false if the partition goes on without the brokers as it is. */
static bool depends_on(const struct image_partition *p, const struct elector_brokers *brokers)
{
    if (p->leader != NO_LEADER && p->n_elr == 0) {
        return has_any(p->isr, p->n_isr, brokers);
    }
    return has_replica_on(p, brokers);
}

/* `brokers` NULL: wherever the replicas are. */
static bool is_leaderless_on(const struct image_partition *p, const struct elector_brokers *brokers)
{
    return p->leader == NO_LEADER && (brokers == NULL || has_replica_on(p, brokers));
}

/* An event that concerns many partitions. */
struct elector_scan {
    const struct elector_brokers *brokers; /* that the event is about */
    bool (*concerns)(const struct image_partition *p, const struct elector_brokers *brokers);
    void (*plan)(struct elector *e, struct plan *plan, const struct elector_scan *scan);
    const struct elector_restart *restart; /* NULL for other events */
    const struct handovers *handovers;     /* NULL except in a balance */
};

/* Plans and proposes every partition that passes the filter, up to the limit. The scan also ends
 * after many elections that wait for reports, since it is repeated when that wait is over. */
static void elector_scan(struct elector *e, struct elector_scan scan)
{
    enum { WAITING_MAX = 20000 };
    size_t left = image_partition_count(e->image), n_waiting = 0;
    for (struct elector_cursor at = e->cursor; left > 0; at.topic++, at.partition = 0) {
        at.topic %= image_topic_count(e->image);
        const struct image_topic *topic = image_topic_at(e->image, at.topic);
        for (; at.partition < topic->n_partitions && left > 0; at.partition++, left--) {
            if (!scan.concerns(&topic->partitions[at.partition], scan.brokers)) {
                continue;
            }
            if (e->limit > 0 && (e->n >= e->limit || n_waiting == WAITING_MAX)) {
                e->outcome.is_partial = e->n > 0;
                e->cursor = at;
                return;
            }
            struct plan plan = plan_for(e, topic, at.partition);
            scan.plan(e, &plan, &scan);
            elector_propose(e, &plan);
            n_waiting += scan.concerns == is_leaderless_on && plan.waits && e->outcome.awaits_ends;
        }
    }
    e->cursor = (struct elector_cursor){ 0 };
}

/* All brokers are fenced at once, so that replicas that died while in sync with each other become
 * eligible together. */
static void plan_fence(struct elector *e, struct plan *plan, const struct elector_scan *scan)
{
    for (size_t i = 0; i < scan->brokers->n; i++) {
        plan_remove(e, plan, scan->brokers->ids[i], ISR_EXIT_DOWN);
    }
    plan_update_eligible(e, plan);
    plan_elect(e, plan);
}

void elector_fence(struct elector *e)
{
    elector_scan(e, (struct elector_scan){ &e->down, depends_on, .plan = plan_fence });
}

/* Accepts the loss: the most complete of the other replicas, or of an older copy, will lead;
 * without any, the partition starts empty. */
static void plan_accept_loss(const struct elector *e, struct plan *plan, int32_t broker)
{
    for (unsigned i = 0; i < plan->now->n_replicas; i++) {
        int32_t id = plan->now->replicas[i];
        if (id != broker && image_broker(e->image, id) != NULL && !image_reserves(e->image, id)) {
            elector_add(&plan->elr, id);
        }
    }
    if (plan->elr.n == 0 || plan_fate(plan) == DIRECTORY_OLDER) {
        elector_add(&plan->elr, broker);
    }
    plan->leader = NO_LEADER;
    plan->recovery = IMAGE_UNDECIDED;
}

/* A replica that may have lost acknowledged records is removed from both sets; it then fetches and
 * rejoins. A damaged replica of an undecided partition stays eligible: it may still have more than
 * the others, and an operator decides. */
static void plan_unproven(struct elector *e, struct plan *plan,
                          const struct elector_restart *restart)
{
    int32_t broker = restart->broker;
    bool lost = restart->is_lost || plan_fate(plan) == DIRECTORY_LOST;
    if (plan->now->recovery == IMAGE_UNDECIDED && !lost) {
        return;
    }
    plan_remove(e, plan, broker, ISR_EXIT_INCOMPLETE);
    plan_update_eligible(e, plan);
    bool is_replaced = lost || plan_fate(plan) == DIRECTORY_OLDER;
    if (is_replaced && restart->accepts_loss && plan->isr.n + plan->elr.n == 0) {
        plan_accept_loss(e, plan, broker);
    } else {
        plan_elect(e, plan);
        check(!has(&plan->elr, broker)); /* rules 3 and 17 */
        check(!has(&plan->isr, broker) || plan->unclean_allowed);
    }
}

static bool is_damaged(const struct elector_restart *restart, const struct plan *plan)
{
    const struct log_end key = { .topic_id = plan->topic->id, .partition = plan->partition };
    return plan_fate(plan) >= DIRECTORY_DAMAGED ||
           (restart->n_damaged > 0 && bsearch(&key, restart->damaged, restart->n_damaged,
                                              sizeof key, log_end_compare) != NULL);
}

static void plan_restart(struct elector *e, struct plan *plan, const struct elector_scan *scan)
{
    const struct elector_restart *restart = scan->restart;
    plan->event = restart->directories.broker != NULL ? &restart->directories : NULL;
    if (restart->is_proven) {
        plan_register_directory(e, plan);
    }
    if (!restart->is_proven || is_damaged(restart, plan)) {
        plan_unproven(e, plan, restart);
    } else {
        plan_fence(e, plan, scan);
    }
}

void elector_restart(struct elector *e, const struct elector_restart *restart)
{
    int32_t broker = restart->broker;
    struct elector_brokers one = { .ids = &broker, .n = 1 };
    bool reassigns = elector_reassigns_directories(&restart->directories);
    check(e->limit == 0); /* rule 3: all changes are in the entry that registers the broker */
    elector_take_down(e, broker);
    elector_scan(e, (struct elector_scan){ &one, reassigns ? has_replica_on : depends_on,
                                           plan_restart, .restart = restart });
}

static bool is_led_with_eligible(const struct image_partition *p,
                                 const struct elector_brokers *brokers)
{
    (void)brokers;
    return p->leader != NO_LEADER && p->n_elr > 0;
}

static void plan_outdated(struct elector *e, struct plan *plan, const struct elector_scan *scan)
{
    (void)scan;
    plan_drop_outdated(e, plan);
}

void elector_drop_outdated(struct elector *e)
{
    elector_scan(e, (struct elector_scan){ NULL, is_led_with_eligible, .plan = plan_outdated });
}

void elector_damaged(struct elector *e, const struct image_topic *topic, int32_t partition,
                     int32_t broker)
{
    struct plan plan = plan_for(e, topic, partition);
    struct elector_set others = plan.isr;
    elector_drop(&others, broker);
    /* The broker leads alone, and has acknowledged nothing that the eligible replicas lack. */
    if (others.n == 0) {
        others = plan.elr;
    }
    if (plan.leader != NO_LEADER && plan_first_serving(e, &plan, &others) != NO_LEADER) {
        plan.bump_leader_epoch = true; /* a new leader epoch voids earlier reports about the log */
        plan_unproven(e, &plan, &(struct elector_restart){ .broker = broker });
        elector_propose(e, &plan);
    }
}

static void plan_leaderless(struct elector *e, struct plan *plan, const struct elector_scan *scan)
{
    (void)scan;
    plan_elect(e, plan);
}

void elector_unfence(struct elector *e, int32_t broker)
{
    struct elector_brokers one = { .ids = &broker, .n = 1 };
    e->up = broker;
    if (image_leader_count(e->image, NO_LEADER) > 0) {
        elector_scan(e, (struct elector_scan){ &one, is_leaderless_on, .plan = plan_leaderless });
    }
}

void elector_elect_leaderless(struct elector *e)
{
    if (image_leader_count(e->image, NO_LEADER) > 0) {
        elector_scan(e, (struct elector_scan){ NULL, is_leaderless_on, .plan = plan_leaderless });
    }
}

void elector_review_eligible(struct elector *e, struct text name, int32_t min_isr)
{
    check(min_isr >= 1);
    e->defaults.min_insync_replicas = min_isr;
    e->defaults.adding_count = false; /* the same entry may end that rule of level 0 */
    for (size_t t = 0; t < image_topic_count(e->image); t++) {
        const struct image_topic *topic = image_topic_at(e->image, t);
        bool meant = name.data == NULL || text_is(name, topic->name);
        for (int32_t i = 0; i < topic->n_partitions && meant; i++) {
            if (topic->partitions[i].n_elr > 0) {
                struct plan plan = plan_for(e, topic, i);
                plan.min_isr = name.data != NULL ? min_isr : plan.min_isr;
                plan_update_eligible(e, &plan);
                elector_propose(e, &plan);
            }
        }
    }
}

/* A stopping broker loses its leaderships and its places in in-sync sets. Where no other replica
 * can take over it stays, and serves until it is fenced. */
static void step_down(struct elector *e, struct plan *plan, int32_t broker)
{
    if (plan->leader == broker) {
        int32_t other = plan_first_serving(e, plan, &plan->isr);
        plan->leader = other == NO_LEADER ? broker : other;
    }
    if (plan->leader != broker && plan->isr.n > 1) {
        plan_remove(e, plan, broker, ISR_EXIT_STOPPING);
        plan_update_eligible(e, plan);
    }
}

static void plan_stop(struct elector *e, struct plan *plan, const struct elector_scan *scan)
{
    step_down(e, plan, scan->brokers->ids[0]);
}

void elector_stop(struct elector *e, int32_t broker)
{
    struct elector_brokers one = { .ids = &broker, .n = 1 };
    elector_take_down(e, broker);
    elector_scan(e, (struct elector_scan){ &one, depends_on, .plan = plan_stop });
}

static bool is_in_sync_on(const struct image_partition *p, const struct elector_brokers *brokers)
{
    return p->leader != NO_LEADER && has_any(p->isr, p->n_isr, brokers);
}

static void plan_relieve(struct elector *e, struct plan *plan, const struct elector_scan *scan)
{
    const struct elector_brokers *impaired = scan->brokers;
    const struct image_partition *now = plan->now;
    unsigned need = plan_need(e, plan, now->n_replicas, now->n_adding);
    struct elector_set unimpaired = plan->isr;
    for (size_t i = 0; i < impaired->n; i++) {
        elector_drop(&unimpaired, impaired->ids[i]);
    }
    int32_t successor = plan_first_serving(e, plan, &unimpaired);
    if (is_among(impaired, plan->leader) && successor != NO_LEADER) {
        plan->leader = successor;
    }
    for (size_t i = 0; i < impaired->n && successor != NO_LEADER; i++) {
        int32_t id = impaired->ids[i];
        if (has(&plan->isr, id) &&
            impairment_is_spared(e->image, now, need, image_broker(e->image, id)) &&
            plan_remove(e, plan, id, ISR_EXIT_IMPAIRED)) {
            check(plan_has_enough(e, plan) && has(&plan->isr, plan->leader));
        }
    }
}

void elector_relieve(struct elector *e)
{
    struct elector_brokers impaired = { 0 };
    for (size_t i = 0; i < image_broker_count(e->image); i++) {
        if (image_broker_at(e->image, i)->impairment != IMPAIRMENT_NONE) {
            elector_put(&impaired, image_broker_at(e->image, i)->id);
        }
    }
    if (impaired.n > 0) {
        elector_scan(e, (struct elector_scan){ &impaired, is_in_sync_on, .plan = plan_relieve });
    }
    free(impaired.ids);
}

void elector_set_isr(struct elector *e, const struct image_topic *topic, int32_t partition,
                     const struct elector_isr *isr)
{
    struct plan plan = plan_for(e, topic, partition);
    struct elector_set members = set_of(isr->members, (unsigned)isr->n_members);
    for (unsigned i = 0; i < plan.now->n_isr; i++) {
        int32_t id = plan.now->isr[i];
        bool is_informed = image_has(isr->informed, (unsigned)isr->n_informed, id);
        if (!has(&members, id) &&
            !plan_remove(e, &plan, id, is_informed ? ISR_EXIT_LAGGING : ISR_EXIT_SILENT)) {
            elector_add(&members, id);
        }
    }
    plan.isr = members;
    plan.bump_partition_epoch = true;
    if (isr->n_members == plan.now->n_replicas) {
        /* Until all replicas are in sync, some may still have discarded records. */
        plan.recovery = isr->recovery;
    }
    plan_update_eligible(e, &plan);
    plan.n_void_epochs = plan.elr.n == 0 ? isr->n_void_epochs : 0; /* the ELR may still have them */
    plan_finish_move(e, &plan);
    if (plan.leader != NO_LEADER && !elector_serves(e, plan.leader)) {
        step_down(e, &plan, plan.leader);
    }
    elector_propose(e, &plan);
}

/* Leadership only moves forward in the order of preference, so it cannot flap. */
static enum kafka_error elect_preferred(struct elector *e, struct plan *plan)
{
    const struct image_partition *now = plan->now;
    int32_t preferred = image_preferred_leader(now);
    if (now->leader == preferred) {
        return KAFKA_ELECTION_NOT_NEEDED;
    }
    struct text racks = leader_racks_of(e->image, plan->topic);
    int32_t best = plan_first_serving(e, plan, &plan->isr);
    bool has_better_rack = !image_has(now->removing, now->n_removing, best) &&
                           leader_racks_broker_rank(e->image, racks, best) <
                               leader_racks_broker_rank(e->image, racks, now->leader);
    if ((best != preferred && !has_better_rack) || is_among(&e->resting, best)) {
        return KAFKA_PREFERRED_LEADER_NOT_AVAILABLE;
    }
    plan->leader = best;
    return KAFKA_NONE;
}

static bool is_imbalanced(const struct image_partition *p, const struct elector_brokers *resting)
{
    if (p->remote != NULL && p->remote->on_hold) {
        return false; /* a change of the leader would abort the rewrite of the bucket's copy */
    }
    int32_t preferred = image_preferred_leader(p);
    return p->leader != preferred &&
           (p->has_better_rack ||
            (image_has(p->isr, p->n_isr, preferred) && !is_among(resting, preferred)));
}

static void plan_balance(struct elector *e, struct plan *plan, const struct elector_scan *scan)
{
    if (scan->handovers == NULL ||
        !handovers_is_pending(scan->handovers, plan->topic, plan->partition)) {
        elect_preferred(e, plan);
    }
}

void elector_balance(struct elector *e, const struct handovers *handovers, size_t max)
{
    e->limit = max;
    if (image_imbalance_count(e->image) > 0) {
        elector_scan(e, (struct elector_scan){ &e->resting, is_imbalanced, plan_balance,
                                               .handovers = handovers });
    }
}

void elector_hand_over(struct elector *e, const struct image_topic *topic, int32_t partition,
                       int32_t successor)
{
    struct plan plan = plan_for(e, topic, partition);
    if (has(&plan.isr, successor) && plan_serves(e, &plan, successor) &&
        !is_among(&e->resting, successor)) {
        plan.leader = successor;
        elector_propose(e, &plan);
    }
}

enum kafka_error elector_elect(struct elector *e, const struct image_topic *topic,
                               int32_t partition, enum election election)
{
    struct plan plan = plan_for(e, topic, partition);
    if (election == ELECT_PREFERRED) {
        enum kafka_error error = elect_preferred(e, &plan);
        elector_propose(e, &plan);
        return error;
    }
    if (plan.now->leader != NO_LEADER) {
        return KAFKA_ELECTION_NOT_NEEDED;
    }
    plan.unclean_allowed = plan.ends_timed_out = true;
    plan_elect(e, &plan);
    if (plan.leader == NO_LEADER) {
        return KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE;
    }
    elector_propose(e, &plan);
    return KAFKA_NONE;
}
