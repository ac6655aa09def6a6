/* Sorted arrays: members have tens of tasks, seldom thousands. */
#include "tasks.h"

static int tasks_by_id(const void *a, const void *b)
{
    uint64_t x = task_id(a), y = task_id(b);
    return (x > y) - (x < y);
}

static int tasks_by_id_and_role(const void *a, const void *b)
{
    const struct task *x = a, *y = b;
    int order = tasks_by_id(x, y);
    return order != 0 ? order : x->role - y->role;
}

const struct task *tasks_find(const struct tasks *set, const struct task *task)
{
    const struct task *found =
        set->n > 0 ? bsearch(task, set->at, set->n, sizeof *task, tasks_by_id) : NULL;
    while (found != NULL && found > set->at && task_id(found - 1) == task_id(task)) {
        found--;
    }
    return found;
}

bool tasks_equal(const struct tasks *a, const struct tasks *b)
{
    bool equal = a->n == b->n;
    for (size_t i = 0; equal && i < a->n; i++) {
        equal = tasks_by_id_and_role(&a->at[i], &b->at[i]) == 0;
    }
    return equal;
}

void tasks_sort(struct tasks *set)
{
    size_t kept = 1;
    while (kept < set->n && tasks_by_id_and_role(&set->at[kept - 1], &set->at[kept]) < 0) {
        kept++;
    }
    if (kept >= set->n) {
        return;
    }
    qsort(set->at, set->n, sizeof *set->at, tasks_by_id_and_role);
    kept = 1;
    for (size_t i = 1; i < set->n; i++) {
        if (tasks_by_id_and_role(&set->at[kept - 1], &set->at[i]) != 0) {
            set->at[kept++] = set->at[i];
        }
    }
    set->n = kept;
}

void task_offsets_sort(struct task_offsets *set)
{
    if (set->n > 0) {
        qsort(set->at, set->n, sizeof *set->at, tasks_by_id);
    }
}

const struct task_offset *task_offsets_find_duplicate(const struct task_offsets *set)
{
    for (size_t i = 1; i < set->n; i++) {
        if (task_id(&set->at[i - 1].task) == task_id(&set->at[i].task)) {
            return &set->at[i];
        }
    }
    return NULL;
}

struct task_offset *task_offsets_find(const struct task_offsets *set, const struct task *task)
{
    return set->n > 0 ? bsearch(task, set->at, set->n, sizeof *set->at, tasks_by_id) : NULL;
}

int64_t task_offsets_get(const struct task_offsets *set, const struct task *task)
{
    const struct task_offset *found = task_offsets_find(set, task);
    return found != NULL && found->offset != TASK_OFFSET_UNKNOWN ? max_i64(0, found->offset) : 0;
}

bool task_is_caught_up(const struct task *task, const struct task_offsets *offsets,
                       const struct task_offsets *end_offsets, int64_t lag)
{
    const struct task_offset *end = task_offsets_find(end_offsets, task);
    return end != NULL && end->offset >= 0 && end->offset != TASK_OFFSET_UNKNOWN &&
           end->offset - task_offsets_get(offsets, task) <= lag;
}
