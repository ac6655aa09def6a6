/* The subtopology ids of a request make a topology of its own, by which its tasks are sorted. */
#include "task_report.h"

static int task_report_id_order(const void *a, const void *b)
{
    return subtopology_id_compare(*(const struct text *)a, *(const struct text *)b);
}

/* Returns the distinct ids in the order of a topology. */
static struct text *task_report_ids(const struct streams_group_heartbeat_request *in,
                                    struct arena *arena, size_t *ret_n)
{
    const struct task_lists lists[] = {
        TASK_LISTS(in, active_tasks),     TASK_LISTS(in, standby_tasks),
        TASK_LISTS(in, warmup_tasks),     TASK_LISTS(in, task_offsets),
        TASK_LISTS(in, task_end_offsets),
    };
    _Static_assert(offsetof(struct streams_group_heartbeat_request_task_offset, subtopology_id) ==
                           0 &&
                       offsetof(struct streams_current_value_task_set, subtopology_id) == 0,
                   "each element begins with its id");
    size_t n = 0, n_distinct = 0;
    for (size_t i = 0; i < countof(lists); i++) {
        n += (size_t)max_i64(lists[i].n, 0);
    }
    struct text *ids = arena_alloc_array(arena, n, sizeof *ids), *to = ids;
    for (size_t i = 0; i < countof(lists); i++) {
        for (int32_t k = 0; k < lists[i].n; k++) {
            memcpy(to++, (const char *)lists[i].at + (size_t)k * lists[i].size, sizeof *to);
        }
    }
    if (n > 1) {
        qsort(ids, n, sizeof *ids, task_report_id_order);
    }
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || !text_equal(ids[i], ids[n_distinct - 1])) {
            ids[n_distinct++] = ids[i];
        }
    }
    *ret_n = n_distinct;
    return ids;
}

static struct task_offsets
task_report_offsets(const struct topology *named,
                    const struct streams_group_heartbeat_request_task_offset *from, int32_t n,
                    struct arena *arena)
{
    struct task_offsets set = { .n = (size_t)max_i64(n, 0) };
    set.at = arena_alloc_array(arena, set.n, sizeof *set.at);
    for (size_t i = 0; i < set.n; i++) {
        int32_t index = topology_find_subtopology(named, from[i].subtopology_id);
        set.at[i] = (struct task_offset){
            .task = { .subtopology = (uint16_t)index, .partition = from[i].partition },
            .offset = from[i].offset,
        };
    }
    task_offsets_sort(&set);
    return set;
}

struct task_report *task_report_parse(const struct streams_group_heartbeat_request *in,
                                      struct arena *arena)
{
    size_t n;
    const struct text *ids = task_report_ids(in, arena, &n);
    if (n > TASK_REPORT_IDS_MAX) {
        return NULL;
    }
    struct task_report *report = arena_zalloc(arena, sizeof *report);
    struct topology *named = &report->named;
    struct streams_topology_value_subtopology *specs = arena_zalloc_array(arena, n, sizeof *specs);
    named->subtopologies = arena_zalloc_array(arena, n, sizeof *named->subtopologies);
    named->n_subtopologies = n;
    for (size_t i = 0; i < n; i++) {
        specs[i].subtopology_id = ids[i];
        named->subtopologies[i].spec = &specs[i];
    }
    const struct task_lists owned[] = TASK_LISTS_BY_ROLE(in, );
    report->owned = topology_get_tasks(named, owned, 0, arena);
    report->offsets = task_report_offsets(named, in->task_offsets, in->n_task_offsets, arena);
    report->end_offsets =
        task_report_offsets(named, in->task_end_offsets, in->n_task_end_offsets, arena);
    return report;
}

/* Renumbers `n` elements that begin with a task; returns how many are left. */
static size_t task_report_renumber(void *elements, size_t n, size_t size, const int16_t *numbers)
{
    size_t kept = 0;
    for (size_t i = 0; i < n; i++) {
        struct task *task = (struct task *)((char *)elements + i * size);
        int16_t number = numbers[task->subtopology];
        if (number < 0) {
            continue;
        }
        task->subtopology = (uint16_t)number;
        if (kept++ != i) {
            memcpy((char *)elements + (kept - 1) * size, task, size);
        }
    }
    return kept;
}

void task_report_resolve(struct task_report *report, const struct topology *topology)
{
    int16_t numbers[TASK_REPORT_IDS_MAX];
    for (size_t i = 0; i < report->named.n_subtopologies; i++) {
        struct text id = report->named.subtopologies[i].spec->subtopology_id;
        numbers[i] = (int16_t)topology_find_subtopology(topology, id);
    }
    for (size_t i = 0; i < report->owned.n && report->unknown_id.data == NULL; i++) {
        uint16_t named = report->owned.at[i].subtopology;
        if (numbers[named] < 0) {
            report->unknown_id = report->named.subtopologies[named].spec->subtopology_id;
        }
    }
    struct task_offsets *sets[] = { &report->offsets, &report->end_offsets };
    for (size_t i = 0; i < countof(sets); i++) {
        sets[i]->n = task_report_renumber(sets[i]->at, sets[i]->n, sizeof *sets[i]->at, numbers);
    }
    report->owned.n =
        task_report_renumber(report->owned.at, report->owned.n, sizeof *report->owned.at, numbers);
}
