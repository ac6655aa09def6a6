/* Turns the findings of chronikctl status into plans.
 *
 * The table of problems gives each problem the action that loses nothing, and the action that gives
 * up data. A planner adds the step of an action, and states its loss. It adds nothing if the action
 * cannot work now. */
#include "recovery.h"

#include "tools/admin/hanging.h"
#include "tools/chronikctl/commands/topics/partition_repair.h"

enum { RECOVER_PARTITIONS_MAX = 5000 }; /* in one examination; the next one finds the others */

/* Returns a step for the finding's problem, about a node and nothing else. */
static struct recovery_step recover_node_step(const struct finding *f, int32_t node)
{
    struct recovery_step step = { .finding = finding_of(f->problem) };
    step.finding.fact.node = node;
    return step;
}

static struct recovery_loss recover_loss(const struct finding *f, int64_t first, int64_t end,
                                         const char *what)
{
    return (struct recovery_loss){ f->fact.topic, f->fact.partition, first, end, text_of(what) };
}

/* Advice that several nodes give has one step. */
static void recover_plan_advice(struct recovery *r, enum action action, const struct finding *f)
{
    struct recovery_step step = recover_node_step(f, f->fact.node);
    step.finding.fact.value = f->advice.text;
    step.finding.advice.commands = f->advice.commands;
    if (f->advice.text.len == 0) {
        return;
    }
    struct recovery_plan *plan = recovery_plan_of(r, action);
    for (size_t i = 0; i < plan->n_steps; i++) {
        struct describe_health_response_fact *earlier = &plan->steps[i].finding.fact;
        if (text_equal(earlier->value, f->advice.text)) {
            earlier->node = earlier->node == f->fact.node ? earlier->node : -1;
            return;
        }
    }
    recovery_add_step(r, plan, step);
}

/* ---- nodes and partitions ---------------------------------------------------------------------*/

/* Orders copies as the controller does in an unclean election (elector_choice.c). */
static bool recover_copy_wins(const struct replica_copy *a, const struct replica_copy *b)
{
    if (a->log.is_eligible != b->log.is_eligible) {
        return a->log.is_eligible;
    }
    if (!a->log.is_reported || !b->log.is_reported) {
        return a->log.is_reported;
    }
    return a->log.epoch != b->log.epoch ? a->log.epoch > b->log.epoch : a->log.end > b->log.end;
}

static void recover_plan_election(struct recovery *r, enum action action, const struct finding *f)
{
    size_t n;
    const struct replica_copy *best = NULL,
                              *copies = recovery_copies_of(r, f->fact.topic, f->fact.partition, &n);
    struct recovery_step step = { .finding = *f, .proof = text_of("") };
    bool is_known = true;
    for (size_t i = 0; i < n; i++) {
        const struct replica_copy *c = &copies[i];
        if (c->state != REPLICA_COPY_OFFLINE && (best == NULL || recover_copy_wins(c, best))) {
            best = c;
        }
        if (c->state == REPLICA_COPY_DAMAGED || c->state == REPLICA_COPY_MISSING) {
            struct recovery_step mount = recover_node_step(f, c->node);
            mount.finding.fact.path = c->log.path;
            recovery_add_step(r, recovery_plan_of(r, ACTION_MOUNT_DISK), mount);
        }
        is_known = is_known && c->state != REPLICA_COPY_UNKNOWN;
        step.proof = arena_printf(&r->ctl->admin.arena, "%s %d:%d:%d:%lld", step.proof.data,
                                  c->node, (int)c->state, c->log.epoch, (long long)c->log.end);
    }
    for (size_t i = 0; best == NULL && i < n; i++) {
        recovery_add_step(r, recovery_plan_of(r, ACTION_EXAMINE_NODE),
                          recover_node_step(f, copies[i].node));
    }
    if (best == NULL) {
        return;
    }
    struct recovery_plan *plan = recovery_plan_of(r, action);
    step.finding.fact.node = is_known ? best->node : -1;
    step.proof =
        arena_printf(&r->ctl->admin.arena, "%s %d", step.proof.data,
                     recovery_partition(r, f->fact.topic, f->fact.partition)->leader_epoch);
    recovery_add_step(r, plan, step);
    if (!is_known) {
        recovery_add_loss(
            r, plan,
            recover_loss(
                f, -1, -1,
                "the records that the new leader lacks; a node has not described its copy"));
        return;
    }
    if (best->state == REPLICA_COPY_DAMAGED) {
        recovery_add_loss(
            r, plan,
            recover_loss(
                f, best->log.start, best->log.end,
                "only the damaged batches, whose offsets the plan repair names afterwards"));
    }
    if (best->log.committed < best->log.end) {
        recovery_add_loss(
            r, plan,
            recover_loss(
                f, best->log.committed, best->log.end,
                "only if a later leader wrote other records here than the elected replica has"));
    }
    recovery_add_loss(r, plan,
                      recover_loss(f, max_i64(best->log.end, 0), -1,
                                   "the records that the elected replica lacks"));
}

/* Returns why a partition may get a leader without any action, or null. `later` is the metadata
 * after the copies were read. */
static struct text recover_reason_to_wait(const struct recovery *r, const struct finding *f,
                                          const struct topics *later)
{
    size_t n;
    const struct replica_copy *copies = recovery_copies_of(r, f->fact.topic, f->fact.partition, &n);
    const struct topic *topic = later->n > 0 ? topics_find(later, f->fact.topic) : NULL;
    bool all_online = true, has_eligible = false;
    if (n > 0 && topic != NULL && f->fact.partition >= 0 &&
        f->fact.partition < topic->metadata->n_partitions &&
        topic->metadata->partitions[f->fact.partition].leader_id >= 0) {
        return text_of("a leader has just been elected");
    }
    for (size_t i = 0; i < n; i++) {
        struct text awaited = cluster_view_node(&r->view, copies[i].node)->start_awaits;
        if (awaited.len > 0) {
            return arena_printf(&r->ctl->admin.arena, "node %d is starting, and waits for %.*s",
                                copies[i].node, TEXT_ARG(awaited));
        }
        all_online = all_online && copies[i].state == REPLICA_COPY_ONLINE;
        has_eligible = has_eligible || copies[i].log.is_eligible;
    }
    return all_online && has_eligible ? text_of("the controller is comparing the replicas")
                                      : TEXT_NULL;
}

/* Makes waiting the first plan while a clean election may still come. */
static void recover_plan_waiting(struct recovery *r)
{
    struct recovery_plan *plan = NULL;
    struct topics later = { 0 };
    if (r->view.controller < 0 || r->n_copies == 0 || !topics_read_all(&r->ctl->admin, &later)) {
        return;
    }
    for (size_t i = 0; i < r->findings.n; i++) {
        struct recovery_step step = { .finding = r->findings.items[i] };
        if (step.finding.problem != PROBLEM_PARTITION_OFFLINE) {
            continue;
        }
        step.finding.fact.value = recover_reason_to_wait(r, &step.finding, &later);
        if (step.finding.fact.value.len > 0) {
            plan = recovery_plan_of(r, ACTION_WAIT);
            recovery_add_step(r, plan, step);
        }
    }
    if (plan != NULL) {
        recovery_put_first(r, plan);
    }
}

/* The replicas and the vote of a removed node do not return until another node can take them. */
static void recover_plan_wait(struct recovery *r, enum action action, const struct finding *f)
{
    bool needs_node = f->problem == PROBLEM_UNDER_REPLICATED || f->problem == PROBLEM_VOTER_MISSING;
    for (size_t i = 0; needs_node && i < r->findings.n; i++) {
        if (r->findings.items[i].problem == PROBLEM_TOO_FEW_NODES) {
            return;
        }
    }
    recovery_add_step(r, recovery_plan_of(r, action), (struct recovery_step){ .finding = *f });
}

/* A removal would end the wait of the node's leaderless partitions, which has a plan of its own. */
static void recover_plan_removal(struct recovery *r, enum action action, const struct finding *f)
{
    for (size_t i = 0; i < r->view.topics.n; i++) {
        const struct metadata_response_topic *topic = r->view.topics.items[i].metadata;
        for (int32_t k = 0; k < topic->n_partitions; k++) {
            const struct metadata_response_partition *p = &topic->partitions[k];
            if (p->leader_id < 0 && ids_have(p->replica_nodes, p->n_replica_nodes, f->fact.node)) {
                return;
            }
        }
    }
    struct recovery_plan *plan = recovery_add_plan(r, action);
    recovery_add_step(r, plan, (struct recovery_step){ .finding = *f });
    recovery_add_loss(r, plan,
                      recover_loss(f, -1, -1,
                                   "the node's id and the contents of its disks; all of its "
                                   "partitions have other leaders"));
    for (size_t i = 0; i < r->findings.n; i++) {
        const struct finding *damage = &r->findings.items[i];
        const struct metadata_response_partition *p =
            recovery_partition(r, damage->fact.topic, damage->fact.partition);
        if (damage->problem == PROBLEM_REPLICA_DAMAGED && p != NULL &&
            ids_have(p->replica_nodes, p->n_replica_nodes, f->fact.node)) {
            recovery_add_loss(
                r, plan,
                recover_loss(damage, -1, -1,
                             "the damaged batches of which only this node has a copy"));
        }
    }
}

static void recover_plan_repair(struct recovery *r, enum action action, const struct finding *f)
{
    struct arena *arena = &r->ctl->admin.arena;
    struct partition_repair *repair = ctl_items(r->ctl, 1, partition_repair);
    const char *name =
        arena_printf(arena, "%.*s-%d", TEXT_ARG(f->fact.topic), f->fact.partition).data;
    const struct repair_partition_response *found =
        partition_repair_examine(r->ctl, &r->view.topics, name, repair);
    if (found == NULL || !found->is_damaged) {
        return;
    }
    struct recovery_plan *plan = recovery_plan_of(r, action);
    recovery_add_step(
        r, plan, (struct recovery_step){ *f, arena_printf(arena, "%u", found->digest), repair });
    for (int32_t i = 0; i < found->n_gaps; i++) {
        recovery_add_loss(r, plan,
                          recover_loss(f, found->gaps[i].first, found->gaps[i].end,
                                       "the records of a short or missing segment"));
    }
    for (int32_t i = 0; i < found->n_ranges; i++) {
        if (found->ranges[i].first < found->ranges[i].end) {
            recovery_add_loss(r, plan,
                              recover_loss(f, found->ranges[i].first, found->ranges[i].end,
                                           "unreadable records"));
        }
    }
}

static void recover_plan_abort(struct recovery *r, enum action action, const struct finding *f)
{
    if (f->txn != NULL) {
        struct recovery_plan *plan = recovery_plan_of(r, action);
        recovery_add_step(r, plan, (struct recovery_step){ .finding = *f });
        recovery_add_loss(
            r, plan,
            recover_loss(f, f->fact.first, -1, "only the records of the hanging transaction"));
    }
}

/* Adds one step for a topic, however many nodes and partitions have the problem. Returns false if
 * the plan has that step already. */
static bool recover_add_topic(struct recovery *r, enum action action, const struct finding *f)
{
    struct recovery_step step = recover_node_step(f, -1);
    step.finding.fact.topic = f->fact.topic;
    step.finding.fact.value = f->fact.value;
    return recovery_add_step(r, recovery_plan_of(r, action), step);
}

static void recover_plan_topic(struct recovery *r, enum action action, const struct finding *f)
{
    recover_add_topic(r, action, f);
}

/* Each topic gets a step, because internal topics do not follow the cluster's default. The basis
 * of the fact is the current value. */
static void recover_plan_min_isr(struct recovery *r, enum action action, const struct finding *f)
{
    struct text what = arena_printf(&r->ctl->admin.arena,
                                    "no record now, but new records have fewer copies until you "
                                    "set min.insync.replicas=%.*s again",
                                    TEXT_ARG(f->fact.basis));
    if (recover_add_topic(r, action, f)) {
        recovery_add_loss(r, recovery_plan_of(r, action), recover_loss(f, -1, -1, what.data));
    }
}

/* An offline node may keep a more complete copy, and a full disk has no space for another copy. */
static void recover_plan_restore(struct recovery *r, enum action action, const struct finding *f)
{
    for (size_t i = 0; i < r->findings.n; i++) {
        const struct finding *other = &r->findings.items[i];
        if (other->problem == PROBLEM_NODE_OFFLINE ||
            (other->problem == PROBLEM_DISK_FULL && other->is_fault)) {
            return;
        }
    }
    recover_add_topic(r, action, f);
}

/* ---- the bucket -------------------------------------------------------------------------------*/

/* An order to the controller is one step, however many nodes have noticed the problem so far. */
static struct recovery_plan *recover_add_order(struct recovery *r, enum action action,
                                               const struct finding *f)
{
    struct recovery_plan *plan = recovery_plan_of(r, action);
    struct recovery_step step = recover_node_step(f, -1);
    step.proof = f->fact.basis;
    if (!recovery_add_step(r, plan, step) && f->fact.node == r->view.controller) {
        plan->steps[0] = step; /* the order applies to the bucket that the controller sees */
    }
    return plan;
}

/* If only another node sees an older bucket, that node's settings are wrong. */
static void recover_plan_accept(struct recovery *r, enum action action, const struct finding *f)
{
    bool is_older = f->problem == PROBLEM_BUCKET_OLDER;
    if (is_older && f->fact.node != r->view.controller) {
        return;
    }
    struct recovery_plan *plan = recover_add_order(r, action, f);
    const char *what =
        is_older ? "the previous bucket. No record is deleted; if records are "
                   "missing afterwards, another plan names their offsets"
                 : "the other cluster's use of the bucket. From now on, this "
                   "cluster's retention and deletions apply; objects that do not fit are kept";
    if (plan->n_losses == 0) {
        recovery_add_loss(r, plan, recover_loss(&plan->steps->finding, -1, -1, what));
    }
}

static void recover_plan_strays(struct recovery *r, enum action action, const struct finding *f)
{
    struct recovery_plan *plan = recover_add_order(r, action, f);
    if (plan->n_losses == 0) {
        recovery_add_loss(
            r, plan,
            recover_loss(
                &plan->steps->finding, -1, -1,
                "all strays in the bucket, including those that no node has reported yet"));
    }
    recovery_add_loss(r, plan, (struct recovery_loss){ TEXT_NULL, -1, -1, -1, f->message });
}

static void recover_plan_trim(struct recovery *r, enum action action, const struct finding *f)
{
    struct recovery_plan *plan = recovery_plan_of(r, action);
    recovery_add_step(r, plan, (struct recovery_step){ .finding = *f });
    recovery_add_loss(
        r, plan,
        recover_loss(f, f->fact.first, f->fact.end,
                     "the lost object's records, and all older records of the partition"));
}

/* The setting applies to the whole topic, so the intact partitions lose their objects too. */
static void recover_plan_untiering(struct recovery *r, enum action action, const struct finding *f)
{
    const struct metadata_response_partition *p;
    if (!recover_add_topic(r, action, f)) {
        return;
    }
    for (int32_t k = 0; (p = recovery_partition(r, f->fact.topic, k)) != NULL; k++) {
        struct recovery_loss loss = recover_loss(f, -1, -1, "records that only the bucket has");
        size_t n;
        const struct replica_copy *copies = recovery_copies_of(r, f->fact.topic, k, &n);
        loss.partition = k;
        for (size_t i = 0; i < n; i++) {
            if (copies[i].node == p->leader_id && copies[i].log.end >= 0) {
                const struct describe_health_response_copy *log = &copies[i].log;
                loss.first = log->remote_start >= 0 ? log->remote_start : log->start;
                loss.end = log->remote_end > log->end ? log->remote_end : log->start;
            }
        }
        if (loss.first < loss.end || loss.end < 0) {
            recovery_add_loss(r, recovery_plan_of(r, action), loss);
        }
    }
}

static void recover_plan_unmount(struct recovery *r, enum action action, const struct finding *f)
{
    struct recovery_loss loss =
        recover_loss(f, -1, -1, "the mounted topic and its committed offsets, but not its source");
    loss.partition = -1;
    if (recover_add_topic(r, action, f)) {
        recovery_add_loss(r, recovery_plan_of(r, action), loss);
    }
}

static void recover_plan_remount(struct recovery *r, enum action action, const struct finding *f)
{
    struct recovery_plan *plan = recovery_plan_of(r, action);
    struct recovery_step step = { .finding = *f };
    step.finding.fact.node = -1;
    if (recovery_add_step(r, plan, step)) {
        recovery_add_loss(
            r, plan,
            recover_loss(f, -1, -1, "the topic's settings and committed offsets, but no records"));
    }
}

/* ---- mirrors ----------------------------------------------------------------------------------*/

static void recover_plan_recopy(struct recovery *r, enum action action, const struct finding *f)
{
    if (recover_add_topic(r, action, f)) {
        recovery_add_loss(
            r, recovery_plan_of(r, action),
            recover_loss(f, -1, -1,
                         "the records, settings and committed offsets that the source "
                         "lacks, when the grace period of the deleted topic ends"));
    }
}

/* ---- all together -----------------------------------------------------------------------------*/

/* Any other action takes the finding as its step. */
static const struct {
    void (*plan)(struct recovery *r, enum action action, const struct finding *f);
    bool needs_topic;
} PLANNERS[ACTION_COUNT] = {
    [ACTION_FOLLOW_ADVICE] = { recover_plan_advice, false },
    [ACTION_RESTORE_KEPT] = { recover_plan_restore, true },
    [ACTION_ENABLE_TIERING] = { recover_plan_topic, true },
    [ACTION_RESUME_COPYING] = { recover_plan_topic, true },
    [ACTION_ADD_REPLICAS] = { recover_plan_topic, true },
    [ACTION_REMOVE_THROTTLE] = { recover_plan_topic, true },
    [ACTION_REWIND_GROUP] = { NULL, true },
    [ACTION_WAIT] = { recover_plan_wait, false },
    [ACTION_ACCEPT_BUCKET] = { recover_plan_accept, false },
    [ACTION_REPLACE_CLUSTER] = { recover_plan_accept, false },
    [ACTION_ELECT] = { recover_plan_election, true },
    [ACTION_LOWER_MIN_ISR] = { recover_plan_min_isr, true },
    [ACTION_REPAIR] = { recover_plan_repair, true },
    [ACTION_ABORT_TRANSACTIONS] = { recover_plan_abort, true },
    [ACTION_TRIM] = { recover_plan_trim, true },
    [ACTION_DROP_REMOTE] = { recover_plan_untiering, true },
    [ACTION_DROP_BACKUP] = { recover_plan_untiering, true },
    [ACTION_REMOUNT] = { recover_plan_remount, true },
    [ACTION_DELETE_MOUNT] = { recover_plan_unmount, true },
    [ACTION_RECOPY] = { recover_plan_recopy, true },
    [ACTION_REMOVE_NODE] = { recover_plan_removal, false },
    [ACTION_DROP_STRAYS] = { recover_plan_strays, false },
};

/* Without a controller the facts may be stale, so only the operator can act. */
static void recover_offer(struct recovery *r, enum action action, const struct finding *f)
{
    if (action == ACTION_NONE || (action_defs[action].apply != NULL && r->view.controller < 0)) {
        return;
    }
    if (PLANNERS[action].needs_topic && f->fact.topic.len == 0) {
        action = ACTION_FOLLOW_ADVICE;
    }
    if (PLANNERS[action].needs_topic &&
        !ctl_selects_topic(r->ctl, f->fact.topic, f->fact.partition)) {
        return;
    }
    if (PLANNERS[action].plan != NULL) {
        PLANNERS[action].plan(r, action, f);
    } else {
        recovery_add_step(r, recovery_plan_of(r, action), (struct recovery_step){ .finding = *f });
    }
}

static void recover_find_copies(struct recovery *r)
{
    size_t n_wanted = 0;
    for (size_t i = 0; i < r->findings.n && n_wanted < RECOVER_PARTITIONS_MAX; i++) {
        const struct finding *f = &r->findings.items[i];
        bool is_whole =
            PLANNERS[problem_actions[f->problem].giving_up].plan == recover_plan_untiering;
        if (!f->is_fault || f->fact.topic.len == 0 ||
            !ctl_selects_topic(r->ctl, f->fact.topic, f->fact.partition)) {
            continue;
        }
        for (int32_t k = 0; is_whole && recovery_partition(r, f->fact.topic, k) != NULL; k++) {
            recovery_want_copies(r, f->fact.topic, k);
        }
        recovery_want_copies(r, f->fact.topic, f->fact.partition);
        n_wanted++;
    }
    recovery_read_copies(r);
}

bool recover_examine_cluster(struct recovery *r)
{
    if (!status_examine(r->ctl, &r->view, &r->findings)) {
        return false;
    }
    recover_find_copies(r);
    for (size_t i = 0; i < r->findings.n; i++) {
        const struct finding *f = &r->findings.items[i];
        recover_offer(r, problem_actions[f->problem].safe, f);
        recover_offer(r, problem_actions[f->problem].giving_up, f);
    }
    recover_plan_waiting(r);
    return true;
}
