/* One step at a time: first the member gives up what it is not to have, then it gets what is free.
 * A standby or warm-up task that is to become active runs on until the active task is free. */
#include "task_reconcile.h"

/* Returns true if a member with these assigned tasks may run the task in that role. A copy of the
 * state is allowed under any role: the member may not have heard of a promotion yet. */
static bool tasks_allow(const struct tasks *assigned, const struct task *task)
{
    const struct task *found = tasks_find(assigned, task);
    return found != NULL && (task->role != TASK_ACTIVE || found->role == TASK_ACTIVE);
}

bool task_position_accepts(const struct task_position *position, int32_t epoch,
                           const struct tasks *owned)
{
    bool has_lost_answer =
        epoch < position->epoch && epoch == position->previous_epoch && owned != NULL;
    for (size_t i = 0; has_lost_answer && i < owned->n; i++) {
        has_lost_answer = tasks_allow(&position->assigned, &owned->at[i]);
    }
    return epoch == position->epoch || has_lost_answer;
}

/* Only lists without the tasks say that they were given up. */
static bool has_unrevoked_tasks(const struct task_position *position, const struct tasks *owned)
{
    for (size_t i = 0; i < position->revoking.n; i++) {
        const struct task *task = owned ? tasks_find(owned, &position->revoking.at[i]) : NULL;
        if (owned == NULL || (task != NULL && !tasks_allow(&position->assigned, task))) {
            return true;
        }
    }
    return false;
}

/* Divides the member's tasks into those that it keeps, perhaps in another role, and the others. */
static void revoke_tasks(const struct task_reconcile *in, struct task_position *to)
{
    const struct tasks *had = &in->from->assigned;
    to->assigned = tasks_alloc(in->arena, had->n);
    to->revoking = tasks_alloc(in->arena, had->n);
    for (size_t i = 0; i < had->n; i++) {
        struct task task = had->at[i];
        const struct task *wanted = tasks_find(in->target, &task);
        bool keeps_state = wanted != NULL;
        if (wanted == NULL || (task.role == TASK_ACTIVE && wanted->role != TASK_ACTIVE)) {
            to->revoking.at[to->revoking.n++] = task;
        }
        if (keeps_state && wanted->role != TASK_ACTIVE) {
            task.role = wanted->role;
        }
        if (keeps_state) {
            to->assigned.at[to->assigned.n++] = task;
        }
    }
}

static void grant_tasks(const struct task_reconcile *in, struct task_position *to)
{
    const struct tasks kept = to->assigned;
    to->epoch = in->target_epoch;
    to->state = TASKS_STABLE;
    to->assigned = tasks_alloc(in->arena, in->target->n);
    to->revoking.n = 0;
    for (size_t i = 0; i < in->target->n; i++) {
        struct task wanted = in->target->at[i];
        const struct task *has = tasks_find(&kept, &wanted);
        wanted.epoch = in->target_epoch;
        if (has == NULL || has->role != wanted.role) {
            if (in->is_free(in->arg, &wanted)) {
                has = &wanted;
            } else {
                to->state = TASKS_UNRELEASED;
            }
        }
        if (has != NULL) {
            to->assigned.at[to->assigned.n++] = *has;
        }
    }
}

/* The invariants of a step. They hold from any position, also from that of a damaged log. */
static void task_check_step(const struct task_reconcile *in, const struct task_position *to)
{
    const struct task_position *from = in->from;
    check((to->state == TASKS_UNREVOKED) == (to->revoking.n > 0));
    check(to->epoch == from->epoch || (to->epoch == in->target_epoch && to->revoking.n == 0));

    /* A task has one role, and is granted or promoted only if no other member is in the way. */
    for (size_t i = 0; i < to->assigned.n; i++) {
        const struct task *task = &to->assigned.at[i];
        check(i == 0 || task_id(task - 1) < task_id(task));
        check(tasks_allow(&from->assigned, task) || in->is_free(in->arg, task));
    }

    /* A task is freed only after the member has listed its tasks without it. */
    for (size_t i = 0; i < from->assigned.n; i++) {
        const struct task *task = &from->assigned.at[i];
        check(tasks_find(&to->assigned, task) != NULL || tasks_find(&to->revoking, task) != NULL ||
              (in->owned != NULL && tasks_find(in->owned, task) == NULL));
    }
}

bool task_reconcile(const struct task_reconcile *in, struct task_position *ret_to)
{
    const struct task_position *from = in->from;
    struct task_position to = { .epoch = from->epoch, .previous_epoch = from->epoch };
    if ((from->state == TASKS_STABLE && from->epoch == in->target_epoch) ||
        has_unrevoked_tasks(from, in->owned)) {
        return false;
    }
    if (in->target == NULL) {
        to.epoch = from->epoch > 0 ? from->epoch : in->target_epoch;
        to.state = TASKS_UNRELEASED;
        to.assigned = from->assigned;
    } else {
        revoke_tasks(in, &to);
        if (has_unrevoked_tasks(&to, in->owned)) {
            to.state = TASKS_UNREVOKED;
        } else {
            grant_tasks(in, &to);
        }
    }
    if (to.epoch == from->epoch && to.state == from->state &&
        tasks_equal(&to.assigned, &from->assigned) && tasks_equal(&to.revoking, &from->revoking)) {
        return false; /* still waits for other members */
    }
    task_check_step(in, &to);
    *ret_to = to;
    return true;
}
