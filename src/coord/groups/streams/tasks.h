/* Sets of tasks: what a member of a streams group runs, gives up, or is to run. */
#ifndef CHRONIK_SRC_COORD_GROUPS_STREAMS_TASKS_H
#define CHRONIK_SRC_COORD_GROUPS_STREAMS_TASKS_H

#include <chronik/base/arena.h>

/* In the order of their lists in requests and records. */
enum task_role {
    TASK_ACTIVE,  /* processes the input */
    TASK_STANDBY, /* keeps a copy of the state stores, for a failover */
    TASK_WARMUP,  /* builds such a copy, to become the active task */
    TASK_ROLES,
};

/* One partition of the input of a subtopology. */
struct task {
    uint16_t subtopology; /* index in the topology */
    uint8_t role;         /* enum task_role */
    int32_t partition;
    int32_t epoch; /* of the member, when it got an active task; no part of the order */
};

/* Sorted by subtopology, partition and role, without duplicates. Zero-initialised is empty. */
struct tasks {
    struct task *at;
    size_t n;
};

/* The same for a task in all its roles; ascending in a set. */
static inline uint64_t task_id(const struct task *task)
{
    return (uint64_t)task->subtopology << 32 | (uint32_t)task->partition;
}

/* An empty set with room for `n` tasks. */
static inline struct tasks tasks_alloc(struct arena *arena, size_t n)
{
    return (struct tasks){ .at = arena_alloc_array(arena, n, sizeof(struct task)) };
}

/* A copy; the caller frees `at`. */
static inline struct tasks tasks_dup(const struct tasks *set)
{
    return (struct tasks){ set->n > 0 ? mem_dup(set->at, set->n * sizeof *set->at) : NULL, set->n };
}

/* The task in the first role that it has in the set, or NULL. */
const struct task *tasks_find(const struct tasks *set, const struct task *task);

/* Returns true for the same tasks in the same roles, since whatever epochs. */
bool tasks_equal(const struct tasks *a, const struct tasks *b);

/* Sorts the tasks, and drops duplicates. */
void tasks_sort(struct tasks *set);

/* How far a member has restored the state stores of a task: sums over its changelog partitions. */
struct task_offset {
    struct task task; /* its role means nothing */
    int64_t offset;
};

#define TASK_OFFSET_UNKNOWN INT64_MAX

/* Sorted by task. */
struct task_offsets {
    struct task_offset *at;
    size_t n;
};

void task_offsets_sort(struct task_offsets *set);

/* Returns the second entry of a task that comes twice, or NULL. */
const struct task_offset *task_offsets_find_duplicate(const struct task_offsets *set);

/* The task's entry, or NULL; and its offset, 0 unless that is known. */
struct task_offset *task_offsets_find(const struct task_offsets *set, const struct task *task);
int64_t task_offsets_get(const struct task_offsets *set, const struct task *task);

/* Returns true if the end offset of the task is known, and at most `lag` ahead. */
bool task_is_caught_up(const struct task *task, const struct task_offsets *offsets,
                       const struct task_offsets *end_offsets, int64_t lag);

#endif
