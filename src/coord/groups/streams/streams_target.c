/* The input and the result of a streams group's assignor (coord/groups/assign/assign_run.h). */
#include "sticky.h"
#include "streams.h"

enum { STREAMS_JOB_ITEMS = 200 }; /* members, tasks and offsets from which a job pays */

struct streams_run {
    struct assign_run base;
    struct sticky sticky;
};

bool streams_is_delayed(const struct streams_group *group)
{
    uint64_t now_ns = loop_now_ns(group->core.groups->log->loop);
    uint64_t interval_ns = ms_to_ns(group->core.settings.assignment_interval_ms);
    return group->core.epoch > group->core.target_epoch &&
           (now_ns < group->core.assign.delay_until_ns ||
            (group->core.assign.last_ns != 0 && now_ns < group->core.assign.last_ns + interval_ns));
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
    const struct streams_group *group = run->base.group->base->streams;
    const struct topology *topology = group->topology;
    struct arena *arena = &run->base.arena;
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
        .members = arena_alloc_array(arena, group->core.members.n, sizeof(struct sticky_member)),
        .n_standbys = (uint32_t)group->settings.n_standbys,
        .max_warmups = (uint32_t)group->settings.max_warmups,
        .acceptable_lag = group->settings.acceptable_lag,
        .arena = arena,
    };
    map_each (node, &group->core.members) {
        const struct streams_member *member = container_of(node, struct streams_member, core.node);
        run->sticky.members[run->sticky.n_members++] = (struct sticky_member){
            .id = arena_text(arena, member->core.id),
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
    size_t n_standbys = min_u64((uint64_t)group->settings.n_standbys, group->core.members.n - 1);
    size_t n = topology->is_ready ? topology->n_tasks + n_standbys * topology->n_stateful_tasks : 0;
    map_each (node, &group->core.members) {
        n -= min_u64(n, container_of(node, struct streams_member, core.node)->target.n);
    }
    return n * STREAMS_TASK_COST;
}

/* Changed topics or settings raise the group epoch. Without a topology there is no new target. */
static enum kafka_error streams_run_collect(struct assign_run *run)
{
    struct epoch_group *core = run->group;
    struct streams_group *group = core->base->streams;
    enum kafka_error error = KAFKA_NONE;
    run->is_collected = true;
    if (group->topology == NULL) {
        run->epoch = core->target_epoch;
        return KAFKA_NONE;
    }
    streams_refresh(group);
    if (streams_is_outdated(group)) {
        struct coord_batch batch = { 0 };
        streams_put_epoch(&batch, core, ++run->epoch);
        error = streams_append(core->groups, &batch);
        timer_cancel(&core->assign.timer);
    }
    if (error != KAFKA_NONE || run->epoch == core->target_epoch) {
        return error;
    }
    error = assign_run_reserve(run, streams_target_growth(group));
    if (error == KAFKA_NONE) {
        run->work = streams_copy_group(container_of(run, struct streams_run, base));
    }
    return error;
}

static void streams_run_compute(struct assign_run *run)
{
    sticky_assign(&container_of(run, struct streams_run, base)->sticky);
}

static void streams_run_put_target(struct assign_run *run, size_t i, struct coord_batch *batch)
{
    const struct sticky_member *result =
        &container_of(run, struct streams_run, base)->sticky.members[i];
    const struct streams_group *group = run->group->base->streams;
    const struct streams_member *member = streams_member(group, result->id);
    size_t bytes = batch->bytes;
    if (member != NULL &&
        (member->core.target_record == 0 || !tasks_equal(&member->target, &result->target))) {
        streams_put_target(batch, group, result->id, &result->target);
        loop_spend(run->group->groups->log->loop, 10 + (batch->bytes - bytes) / 5);
    }
}

const struct assign_ops STREAMS_ASSIGN = {
    .run_size = sizeof(struct streams_run),
    .job_work = STREAMS_JOB_ITEMS,
    .collect = streams_run_collect,
    .compute = streams_run_compute,
    .put_target = streams_run_put_target,
};
