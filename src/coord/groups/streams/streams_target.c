/* Computes the target assignment of a streams group, a moment after the group has changed.
 *
 * The assignor works on a copy of the group, in a job if that is large. Its result is appended in
 * slices, a record for each member whose target differs, and the epoch last: only then do members
 * move. The group may change meanwhile; its epoch is then higher, and another run follows. After an
 * append is refused the run starts over. */
#include "coord/groups/assign/assign_run.h"
#include "sticky.h"
#include "streams.h"

enum {
    INLINE_ITEMS_MAX = 200, /* members, tasks and offsets of a run without a job */
    SLICE_BYTES = 2 << 10,  /* of records between two looks at the budget of the turn */
};

struct streams_run {
    struct assign_run base;
    struct streams_group *group;
    int32_t epoch;
    struct sticky sticky;
    struct arena arena;
    struct loop_task write;
    size_t n_written; /* members */
};

void streams_touch(struct streams_group *group)
{
    struct timer *timer = &group->assign.timer;
    if (group->members.n == 0) {
        return;
    }
    streams_read_settings(&group->settings, group->base);
    if (group->delay_until_ns > loop_now_ns(timer->loop)) {
        timer_set_at(timer, group->delay_until_ns);
    } else {
        assign_timer_touch(&group->assign, group->settings.common.assignment_interval_ms);
    }
}

bool streams_is_delayed(const struct streams_group *group)
{
    uint64_t now_ns = loop_now_ns(group->groups->log->loop);
    uint64_t interval_ns = ms_to_ns(group->settings.common.assignment_interval_ms);
    return group->epoch > group->target_epoch &&
           (now_ns < group->delay_until_ns ||
            (group->assign.last_ns != 0 && now_ns < group->assign.last_ns + interval_ns));
}

static void streams_run_free(struct assign_run *base)
{
    struct streams_run *run = container_of(base, struct streams_run, base);
    loop_task_cancel(&run->write);
    arena_release(&run->arena);
    free(run);
}

void streams_cancel_run(struct streams_group *group)
{
    if (group->run != NULL) {
        assign_run_end(&group->run->base);
        group->run = NULL;
    }
}

/* ---- writing ----------------------------------------------------------------------------------*/

static enum kafka_error streams_write_slice(struct streams_run *run)
{
    struct streams_group *group = run->group;
    struct coord_batch batch = { 0 };
    for (; run->n_written < run->sticky.n_members && batch.bytes < SLICE_BYTES; run->n_written++) {
        const struct sticky_member *result = &run->sticky.members[run->n_written];
        const struct streams_member *member = streams_member(group, result->id);
        if (member != NULL && (member->saved[SAVED_TARGET].data == NULL ||
                               !tasks_equal(&member->target, &result->target))) {
            streams_put_target(&batch, group, member->id, &result->target);
        }
    }
    if (run->n_written == run->sticky.n_members) {
        streams_put_target_epoch(&batch, group, run->epoch);
    }
    group->target_is_mixed = true;
    return streams_append(group->groups, &batch);
}

/* The epoch may have been reached without the run: the last member has left. */
static void streams_write(struct loop_task *task)
{
    struct streams_run *run = container_of(task, struct streams_run, write);
    struct streams_group *group = run->group;
    struct coord_log *log = group->groups->log;
    while (run->epoch > group->target_epoch) {
        if (streams_write_slice(run) != KAFKA_NONE) {
            streams_cancel_run(group);
            timer_set_in(&group->assign.timer, ms_to_ns(STREAMS_RETRY_MS));
            return;
        }
        if (run->epoch > group->target_epoch && loop_is_spent(log->loop)) {
            loop_defer(log->loop, LOOP_NEXT, task);
            return;
        }
    }
    streams_cancel_run(group);
    log->work->rebalances++;
    group->assign.last_ns = loop_now_ns(log->loop);
    if (group->epoch > group->target_epoch || group->topics_changed) {
        streams_touch(group);
    }
}

/* ---- computing --------------------------------------------------------------------------------*/

static void streams_run_assign(struct assign_run *base)
{
    sticky_assign(&container_of(base, struct streams_run, base)->sticky);
}

static struct tasks streams_copy_tasks(struct arena *arena, const struct tasks *set)
{
    return (struct tasks){ arena_dup(arena, set->at, set->n * sizeof *set->at), set->n };
}

static struct task_offsets streams_copy_offsets(struct arena *arena, const struct task_offsets *set)
{
    return (struct task_offsets){ arena_dup(arena, set->at, set->n * sizeof *set->at), set->n };
}

/* A topology that is not ready has no tasks. Returns the number of items. */
static size_t streams_copy_group(struct streams_run *run)
{
    const struct streams_group *group = run->group;
    const struct topology *topology = group->topology;
    struct arena *arena = &run->arena;
    size_t n = topology->is_ready ? topology->n_subtopologies : 0, n_items = 0;
    struct sticky_subtopology *subtopologies = arena_alloc_array(arena, n, sizeof *subtopologies);
    for (size_t i = 0; i < n; i++) {
        const struct subtopology *sub = &topology->subtopologies[i];
        subtopologies[i].n_tasks = (uint32_t)sub->n_tasks;
        subtopologies[i].is_stateful = sub->spec->n_state_changelog_topics > 0;
        n_items += (size_t)sub->n_tasks;
    }
    run->sticky = (struct sticky){
        .subtopologies = subtopologies,
        .n_subtopologies = n,
        .members = arena_alloc_array(arena, group->members.n, sizeof(struct sticky_member)),
        .n_standbys = (uint32_t)group->settings.n_standbys,
        .max_warmups = (uint32_t)group->settings.max_warmups,
        .acceptable_lag = group->settings.acceptable_lag,
        .arena = arena,
    };
    map_each (node, &group->members) {
        const struct streams_member *member = container_of(node, struct streams_member, node);
        run->sticky.members[run->sticky.n_members++] = (struct sticky_member){
            .id = arena_text(arena, member->id),
            .process_id = arena_text(arena, member->process_id),
            .target = streams_copy_tasks(arena, &member->target),
            .assigned = streams_copy_tasks(arena, &member->position.assigned),
            .offsets = streams_copy_offsets(arena, &member->offsets),
            .end_offsets = streams_copy_offsets(arena, &member->end_offsets),
            .reports_offsets = member->reports_offsets,
        };
        n_items += 1 + member->target.n + member->offsets.n;
    }
    return n_items;
}

/* The memory that the group's tasks will take up beyond what they do. */
static size_t streams_target_growth(const struct streams_group *group)
{
    const struct topology *topology = group->topology;
    size_t n_standbys = min_u64((uint64_t)group->settings.n_standbys, group->members.n - 1);
    size_t n = topology->is_ready ? topology->n_tasks + n_standbys * topology->n_stateful_tasks : 0;
    map_each (node, &group->members) {
        n -= min_u64(n, container_of(node, struct streams_member, node)->target.n);
    }
    return n * STREAMS_TASK_COST;
}

static enum kafka_error streams_start_run(struct streams_group *group)
{
    struct streams_run *run = group->run = mem_zalloc(sizeof *run);
    run->base = (struct assign_run){ .group = group->base,
                                     .assign = streams_run_assign,
                                     .free = streams_run_free,
                                     .write = &run->write };
    run->group = group;
    run->epoch = group->epoch;
    loop_task_init(&run->write, streams_write);
    enum kafka_error error = assign_run_reserve(&run->base, streams_target_growth(group));
    if (error == KAFKA_NONE) {
        assign_run_start(&run->base, streams_copy_group(run) > INLINE_ITEMS_MAX);
    } else {
        streams_cancel_run(group);
    }
    return error;
}

void streams_assign(struct timer *timer)
{
    struct streams_group *group = container_of(timer, struct streams_group, assign.timer);
    enum kafka_error error = KAFKA_NONE;
    if (group->members.n == 0 || group->topology == NULL || group->run != NULL) {
        return;
    }
    streams_refresh(group);
    if (streams_is_outdated(group)) {
        struct coord_batch batch = { 0 };
        streams_put_next_epoch(&batch, group);
        error = streams_append(group->groups, &batch);
        timer_cancel(timer);
    }
    if (error == KAFKA_NONE && group->epoch > group->target_epoch) {
        error = streams_start_run(group);
    }
    if (error != KAFKA_NONE) {
        timer_set_in(timer, ms_to_ns(STREAMS_RETRY_MS));
    }
}
