/* Four steps, each of which starts from the previous target and moves what it must:
 *
 *   1. active tasks are spread over processes;
 *   2. moves to a process without the state are held back, behind warm-up tasks;
 *   3. standby tasks are kept, completed and spread over processes;
 *   4. each process spreads its tasks over its members.
 *
 * Steps 1 and 4 are one function, sticky_spread(), over processes or over members. */
#include "sticky.h"

#include <chronik/base/heap.h>

enum { NO_BIN = UINT32_MAX };

/* A member's copy of the state of a task. */
struct state_copy {
    struct state_copy *next; /* of the same task, the most recent state first */
    uint32_t member, process;
    uint8_t role; /* in the previous target; TASK_ROLES: none, the state is on disk */
    bool is_running, is_caught_up;
    int64_t offset;
};

struct sticky_task {
    struct task task;
    bool is_stateful;
    struct state_copy *copies;
    uint32_t active, warmup; /* processes */
    uint32_t *standbys;
    uint32_t n_standbys;
};

/* What tasks are spread over: a process, or a member. */
struct bin {
    struct heap_node node;
    uint32_t first, weight; /* its members */
    uint32_t count, limit;  /* of the tasks that are being spread */
    uint32_t other;         /* tasks that it has beside those */
    bool may_round_up;      /* its share is a fraction above `limit` */
};

/* Bins that share some tasks: all processes, or the members of one. */
struct bins {
    struct bin *at;
    uint32_t n;
    uint32_t process;   /* of the members; NO_BIN: the bins are processes */
    uint32_t remainder; /* so many bins may yet round their share up */
    struct heap heap;   /* by load */
};

/* A task in one role, on its way to a bin. */
struct task_slot {
    struct sticky_task *task;
    uint8_t role;
    uint32_t bin;
};

struct sticky_run {
    struct sticky *in;
    struct sticky_task *tasks; /* by subtopology and partition */
    uint32_t n_tasks;
    uint32_t *first_task; /* of each subtopology */
    struct bins processes;
};

/* ---- bins -------------------------------------------------------------------------------------*/

/* Tasks for each member if the bin had `more`, in fixed point. */
static uint64_t bin_load(const struct bin *bin, uint32_t more)
{
    return ((uint64_t)(bin->count + bin->other + more) << 24) / bin->weight;
}

static void bins_push(struct bins *bins, struct bin *bin)
{
    heap_insert(&bins->heap, &bin->node, bin_load(bin, 1));
}

static struct bin *bins_pop(struct bins *bins)
{
    struct heap_node *node = heap_min(&bins->heap);
    heap_remove(&bins->heap, node);
    return container_of(node, struct bin, node);
}

static void bins_push_all(struct bins *bins)
{
    heap_release(&bins->heap);
    heap_init(&bins->heap);
    for (uint32_t i = 0; i < bins->n; i++) {
        bins->at[i].node = (struct heap_node){ 0 };
        bins_push(bins, &bins->at[i]);
    }
}

/* Returns true if the bin may have that many tasks; rounds its share up if that takes it. */
static bool bin_admits(struct bins *bins, struct bin *bin, uint32_t count)
{
    if (count > bin->limit && bin->may_round_up && bins->remainder > 0) {
        bin->may_round_up = false;
        bin->limit++;
        bins->remainder--;
    }
    return count <= bin->limit;
}

/* Bins that have more than their share round it up first: that saves a move each. */
static void bins_set_limits(struct bins *bins, uint32_t n_tasks)
{
    uint64_t weight = 0;
    for (uint32_t i = 0; i < bins->n; i++) {
        weight += bins->at[i].weight;
    }
    bins->remainder = n_tasks;
    for (struct bin *bin = bins->at; bin < bins->at + bins->n; bin++) {
        bin->limit = (uint32_t)((uint64_t)n_tasks * bin->weight / weight);
        bin->may_round_up = (uint64_t)n_tasks * bin->weight % weight != 0;
        bins->remainder -= bin->limit;
    }
    for (struct bin *bin = bins->at; bin < bins->at + bins->n; bin++) {
        bin_admits(bins, bin, bin->count);
    }
}

/* ---- spreading --------------------------------------------------------------------------------*/

static uint32_t bin_of_copy(const struct bins *bins, const struct state_copy *copy)
{
    if (bins->process == NO_BIN) {
        return copy->process;
    }
    return copy->process == bins->process ? copy->member - bins->at[0].first : NO_BIN;
}

static bool slot_must_move(const struct bins *bins, const struct task_slot *slot)
{
    return slot->bin == NO_BIN || bins->at[slot->bin].count > bins->at[slot->bin].limit;
}

static void slot_move(struct bins *bins, struct task_slot *slot, uint32_t bin)
{
    if (slot->bin != NO_BIN) {
        bins->at[slot->bin].count--;
    }
    if (bin != NO_BIN) {
        bins->at[bin].count++;
    }
    slot->bin = bin;
}

/* Moves tasks that have to move to a bin with room that has a copy in that role. */
static void sticky_follow_copies(struct bins *bins, struct task_slot *slots, uint32_t n,
                                 unsigned role)
{
    for (struct task_slot *slot = slots; slot < slots + n; slot++) {
        const struct state_copy *copy = slot->task->copies;
        for (; copy != NULL && slot_must_move(bins, slot); copy = copy->next) {
            uint32_t to = copy->role == role ? bin_of_copy(bins, copy) : NO_BIN;
            if (to != NO_BIN && bin_admits(bins, &bins->at[to], bins->at[to].count + 1)) {
                slot_move(bins, slot, to);
            }
        }
    }
}

/* Takes the surplus of each bin evenly out of its tasks, so that it keeps a mix of
 * subtopologies. */
static void sticky_shed(struct bins *bins, struct task_slot *slots, uint32_t n, struct arena *arena)
{
    struct {
        uint32_t had, surplus, due;
    } *of = arena_zalloc_array(arena, bins->n, sizeof *of);
    for (uint32_t i = 0; i < bins->n; i++) {
        of[i].had = bins->at[i].count;
        of[i].surplus = of[i].had > bins->at[i].limit ? of[i].had - bins->at[i].limit : 0;
    }
    for (struct task_slot *slot = slots; slot < slots + n; slot++) {
        uint32_t i = slot->bin;
        if (i != NO_BIN && (of[i].due += of[i].surplus) >= of[i].had) {
            of[i].due -= of[i].had;
            slot_move(bins, slot, NO_BIN);
        }
    }
}

/* Gives each slot a bin, and each bin its share. */
static void sticky_spread(struct bins *bins, struct task_slot *slots, uint32_t n,
                          struct arena *arena)
{
    if (n == 0) {
        return;
    }
    for (struct task_slot *slot = slots; slot < slots + n; slot++) {
        const struct state_copy *copy = slot->task->copies;
        for (slot->bin = NO_BIN; copy != NULL && slot->bin == NO_BIN; copy = copy->next) {
            slot_move(bins, slot, copy->role == slot->role ? bin_of_copy(bins, copy) : NO_BIN);
        }
    }
    bins_set_limits(bins, n);
    sticky_follow_copies(bins, slots, n, TASK_WARMUP);
    sticky_follow_copies(bins, slots, n, TASK_ACTIVE);
    sticky_follow_copies(bins, slots, n, TASK_STANDBY);
    sticky_follow_copies(bins, slots, n, TASK_ROLES);
    sticky_shed(bins, slots, n, arena);
    bins_push_all(bins);
    for (struct task_slot *slot = slots; slot < slots + n; slot++) {
        while (slot->bin == NO_BIN) {
            struct bin *bin = bins_pop(bins);
            if (bin_admits(bins, bin, bin->count + 1)) {
                slot_move(bins, slot, (uint32_t)(bin - bins->at));
                bins_push(bins, bin);
            }
        }
    }
    heap_release(&bins->heap);
    for (struct bin *bin = bins->at; bin < bins->at + bins->n; bin++) {
        bin->other += bin->count;
        bin->count = 0;
    }
}

/* ---- warm-up tasks ----------------------------------------------------------------------------*/

/* The copy that is to run the task until its destination has caught up: the active task, else the
 * best standby. NULL: the destination is as good as any. */
static const struct state_copy *sticky_interim_owner(const struct sticky_task *task)
{
    const struct state_copy *running = NULL, *standby = NULL;
    bool has_copy = false;
    for (const struct state_copy *copy = task->copies; copy != NULL; copy = copy->next) {
        if (copy->process == task->active) {
            if (copy->role == TASK_ACTIVE || copy->is_caught_up) {
                return NULL;
            }
            has_copy |= copy->role == TASK_STANDBY;
        } else if (copy->role == TASK_ACTIVE && (copy->is_running || copy->is_caught_up)) {
            running = copy;
        } else if (copy->role == TASK_STANDBY && copy->is_running && standby == NULL) {
            standby = copy;
        }
    }
    return running != NULL || has_copy ? running : standby;
}

static bool sticky_has_copy(const struct sticky_task *task, uint32_t process, unsigned role)
{
    const struct state_copy *copy = task->copies;
    while (copy != NULL && (copy->process != process || copy->role != role)) {
        copy = copy->next;
    }
    return copy != NULL;
}

/* Warm-ups that are under way keep their place in the budget. */
static void sticky_hold_back(struct sticky_run *run)
{
    uint32_t budget = run->in->max_warmups;
    for (int round = 0; round < 2 && run->in->max_warmups > 0; round++) {
        for (struct sticky_task *task = run->tasks; task < run->tasks + run->n_tasks; task++) {
            uint32_t to = task->active;
            bool is_due = task->is_stateful && task->warmup == NO_BIN &&
                          (round > 0 || sticky_has_copy(task, to, TASK_WARMUP)) &&
                          run->in->members[run->processes.at[to].first].reports_offsets;
            const struct state_copy *owner = is_due ? sticky_interim_owner(task) : NULL;
            if (owner == NULL || (round == 0 && budget == 0)) {
                continue;
            }
            task->active = owner->process;
            if (budget > 0) {
                budget--;
                task->warmup = to;
            }
        }
    }
}

/* ---- standby tasks ----------------------------------------------------------------------------*/

static bool sticky_is_on(const struct sticky_task *task, uint32_t process)
{
    bool found = task->active == process || task->warmup == process;
    for (uint32_t i = 0; i < task->n_standbys; i++) {
        found |= task->standbys[i] == process;
    }
    return found;
}

/* The process with the least load that does not have the task; NULL: all have it. */
static struct bin *sticky_least_loaded(struct bins *processes, const struct sticky_task *task)
{
    struct bin *found = NULL;
    while (found == NULL && heap_min(&processes->heap) != NULL) {
        struct bin *bin = bins_pop(processes);
        found = sticky_is_on(task, (uint32_t)(bin - processes->at)) ? NULL : bin;
    }
    for (uint32_t i = 0; i < task->n_standbys + 2; i++) {
        uint32_t process = i == 0 ? task->active : i == 1 ? task->warmup : task->standbys[i - 2];
        if (process != NO_BIN && !heap_contains(&processes->at[process].node)) {
            bins_push(processes, &processes->at[process]);
        }
    }
    if (found != NULL) {
        bins_push(processes, found);
    }
    return found;
}

static uint32_t sticky_count_standby(struct bins *processes, struct bin *bin, int more)
{
    heap_remove(&processes->heap, &bin->node);
    bin->count += (uint32_t)more;
    bins_push(processes, bin);
    return (uint32_t)(bin - processes->at);
}

/* Makes standbys of copies in that role, until the task has `wanted`. */
static void sticky_keep_standbys(struct bins *processes, struct sticky_task *task, unsigned role,
                                 uint32_t wanted)
{
    const struct state_copy *copy = task->copies;
    for (; copy != NULL && task->n_standbys < wanted; copy = copy->next) {
        if (copy->role == role && !sticky_is_on(task, copy->process)) {
            task->standbys[task->n_standbys++] =
                sticky_count_standby(processes, &processes->at[copy->process], 1);
        }
    }
}

/* Moves each standby whose process has more load than another one would have with it. */
static bool sticky_level_standbys(struct sticky_run *run)
{
    struct bins *processes = &run->processes;
    bool has_moved = false;
    for (struct sticky_task *task = run->tasks; task < run->tasks + run->n_tasks; task++) {
        for (uint32_t i = 0; i < task->n_standbys; i++) {
            struct bin *from = &processes->at[task->standbys[i]];
            struct bin *to = heap_min(&processes->heap)->key < bin_load(from, 0)
                                 ? sticky_least_loaded(processes, task)
                                 : NULL;
            if (to != NULL && bin_load(to, 1) < bin_load(from, 0)) {
                sticky_count_standby(processes, from, -1);
                task->standbys[i] = sticky_count_standby(processes, to, 1);
                has_moved = true;
            }
        }
    }
    return has_moved;
}

/* A warm-up task counts as a standby where one is missing: the active task will take its place. */
static void sticky_place_standbys(struct sticky_run *run)
{
    struct bins *processes = &run->processes;
    uint32_t most = (uint32_t)min_u64(run->in->n_standbys, processes->n - 1);
    struct sticky_task *end = run->tasks + (most > 0 ? run->n_tasks : 0);
    bins_push_all(processes);
    for (struct sticky_task *task = run->tasks; task < end; task++) {
        uint32_t wanted = task->is_stateful ? most - (task->warmup != NO_BIN) : 0;
        task->standbys = arena_alloc_array(run->in->arena, most, sizeof *task->standbys);
        sticky_keep_standbys(processes, task, TASK_STANDBY, task->is_stateful ? most : 0);
        sticky_keep_standbys(processes, task, TASK_ACTIVE, wanted);
        sticky_keep_standbys(processes, task, TASK_WARMUP, wanted);
        sticky_keep_standbys(processes, task, TASK_ROLES, wanted);
    }
    for (struct sticky_task *task = run->tasks; task < end; task++) {
        while (task->is_stateful && task->n_standbys + (task->warmup != NO_BIN) < most) {
            uint32_t to = sticky_count_standby(processes, sticky_least_loaded(processes, task), 1);
            task->standbys[task->n_standbys++] = to;
        }
    }
    while (sticky_level_standbys(run)) {
        /* Each move lowers the sum of the squares of the loads. */
    }
    heap_release(&processes->heap);
}

/* ---- members ----------------------------------------------------------------------------------*/

/* The tasks of a process: active and warm-up tasks, or standby tasks. */
struct slot_list {
    struct task_slot *at;
    size_t n, cap;
};

static void slot_list_add(struct slot_list *list, struct sticky_task *task, enum task_role role)
{
    list->at = mem_grow(list->at, &list->cap, list->n + 1, sizeof *list->at);
    list->at[list->n++] = (struct task_slot){ .task = task, .role = (uint8_t)role };
}

/* A warm-up task goes with the active ones, so that its member has room for it when it is due. */
static void sticky_spread_process(struct sticky_run *run, uint32_t process,
                                  struct slot_list lists[2])
{
    struct arena *arena = run->in->arena;
    const struct bin *whole = &run->processes.at[process];
    struct bins members = { .n = whole->weight, .process = process };
    struct tasks *targets = arena_alloc_array(arena, members.n, sizeof *targets);

    members.at = arena_alloc_array(arena, members.n, sizeof *members.at);
    for (uint32_t i = 0; i < members.n; i++) {
        members.at[i] = (struct bin){ .first = whole->first + i, .weight = 1 };
    }
    sticky_spread(&members, lists[0].at, (uint32_t)lists[0].n, arena);
    sticky_spread(&members, lists[1].at, (uint32_t)lists[1].n, arena);
    for (uint32_t i = 0; i < members.n; i++) {
        targets[i] = tasks_alloc(arena, members.at[i].other);
    }
    for (struct slot_list *list = lists; list < lists + 2; list++) {
        for (size_t i = 0; i < list->n; i++) {
            struct tasks *target = &targets[list->at[i].bin];
            target->at[target->n] = list->at[i].task->task;
            target->at[target->n++].role = list->at[i].role;
        }
        free(list->at);
    }
    for (uint32_t i = 0; i < members.n; i++) {
        tasks_sort(&targets[i]);
        run->in->members[whole->first + i].target = targets[i];
    }
}

static void sticky_spread_members(struct sticky_run *run)
{
    struct slot_list(*lists)[2] =
        arena_zalloc_array(run->in->arena, run->processes.n, sizeof *lists);
    for (struct sticky_task *task = run->tasks; task < run->tasks + run->n_tasks; task++) {
        check(task->active < run->processes.n && task->warmup != task->active);
        slot_list_add(&lists[task->active][0], task, TASK_ACTIVE);
        if (task->warmup != NO_BIN) {
            slot_list_add(&lists[task->warmup][0], task, TASK_WARMUP);
        }
        for (uint32_t i = 0; i < task->n_standbys; i++) {
            check(task->standbys[i] != task->active && task->standbys[i] != task->warmup);
            slot_list_add(&lists[task->standbys[i]][1], task, TASK_STANDBY);
        }
    }
    for (uint32_t i = 0; i < run->processes.n; i++) {
        sticky_spread_process(run, i, lists[i]);
    }
}

/* ---- the input --------------------------------------------------------------------------------*/

static void sticky_list_tasks(struct sticky_run *run)
{
    const struct sticky *in = run->in;
    run->first_task = arena_alloc_array(in->arena, in->n_subtopologies, sizeof *run->first_task);
    for (size_t i = 0; i < in->n_subtopologies; i++) {
        run->first_task[i] = run->n_tasks;
        run->n_tasks += in->subtopologies[i].n_tasks;
    }
    run->tasks = arena_alloc_array(in->arena, run->n_tasks, sizeof *run->tasks);
    for (size_t i = 0; i < in->n_subtopologies; i++) {
        for (uint32_t partition = 0; partition < in->subtopologies[i].n_tasks; partition++) {
            run->tasks[run->first_task[i] + partition] = (struct sticky_task){
                .task = { .subtopology = (uint16_t)i, .partition = (int32_t)partition },
                .is_stateful = in->subtopologies[i].is_stateful,
                .warmup = NO_BIN,
            };
        }
    }
}

static void sticky_add_copy(struct sticky_run *run, uint32_t index, const struct task *task,
                            unsigned role)
{
    const struct sticky *in = run->in;
    const struct sticky_member *member = &in->members[index];
    if (task->subtopology >= in->n_subtopologies ||
        (uint32_t)task->partition >= in->subtopologies[task->subtopology].n_tasks) {
        return;
    }
    const struct task *assigned = tasks_find(&member->assigned, task);
    struct state_copy *copy = arena_alloc(in->arena, sizeof *copy);
    struct state_copy **at =
        &run->tasks[run->first_task[task->subtopology] + (uint32_t)task->partition].copies;
    *copy = (struct state_copy){
        .member = index,
        .process = run->processes.n - 1,
        .role = (uint8_t)role,
        .is_running = assigned != NULL && assigned->role == role,
        .is_caught_up =
            task_is_caught_up(task, &member->offsets, &member->end_offsets, in->acceptable_lag),
        .offset = task_offsets_get(&member->offsets, task),
    };
    while (*at != NULL && (*at)->offset > copy->offset) {
        at = &(*at)->next;
    }
    copy->next = *at;
    *at = copy;
}

static int sticky_by_process(const void *a, const void *b)
{
    const struct sticky_member *x = a, *y = b;
    int order = text_compare(x->process_id, y->process_id);
    return order != 0 ? order : text_compare(x->id, y->id);
}

static void sticky_list_processes(struct sticky_run *run)
{
    const struct sticky *in = run->in;
    struct bins *processes = &run->processes;
    qsort(in->members, in->n_members, sizeof *in->members, sticky_by_process);
    processes->at = arena_zalloc_array(in->arena, in->n_members, sizeof *processes->at);
    for (uint32_t i = 0; i < in->n_members; i++) {
        const struct sticky_member *member = &in->members[i];
        if (i == 0 || !text_equal(member->process_id, member[-1].process_id)) {
            processes->at[processes->n++].first = i;
        }
        processes->at[processes->n - 1].weight++;
        for (size_t k = 0; k < member->target.n; k++) {
            sticky_add_copy(run, i, &member->target.at[k], member->target.at[k].role);
        }
        for (size_t k = 0; k < member->offsets.n; k++) {
            if (tasks_find(&member->target, &member->offsets.at[k].task) == NULL) {
                sticky_add_copy(run, i, &member->offsets.at[k].task, TASK_ROLES);
            }
        }
    }
}

void sticky_assign(struct sticky *sticky)
{
    struct sticky_run run = { .in = sticky, .processes.process = NO_BIN };
    if (sticky->n_members == 0) {
        return;
    }
    sticky_list_tasks(&run);
    sticky_list_processes(&run);

    struct task_slot *slots = arena_alloc_array(sticky->arena, run.n_tasks, sizeof *slots);
    for (uint32_t i = 0; i < run.n_tasks; i++) {
        slots[i] = (struct task_slot){ .task = &run.tasks[i], .role = TASK_ACTIVE };
    }
    sticky_spread(&run.processes, slots, run.n_tasks, sticky->arena);
    for (uint32_t i = 0; i < run.n_tasks; i++) {
        run.tasks[i].active = slots[i].bin;
    }
    sticky_hold_back(&run);
    sticky_place_standbys(&run);
    sticky_spread_members(&run);
}
