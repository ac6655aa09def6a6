/* Reads the coordinator's own structures. */
#include "watch_groups.h"

#include <inttypes.h>

#include "coord/groups/consumer/consumer.h"
#include "coord/groups/streams/streams.h"
#include "../world/world.h"

/* Returns how many partitions the member has or gives up. */
static size_t watch_member(const struct consumer_member *member)
{
    const struct consumer_group *group = member->group;
    const struct assignment *sets[] = { &member->position.assigned, &member->position.revoking };
    if (member->position.epoch > group->core.target_epoch) {
        world_fail("group %.*s: a member has epoch %" PRId32 ", its target %" PRId32,
                   TEXT_ARG(group->core.base->id), member->position.epoch,
                   group->core.target_epoch);
    }
    for (size_t s = 0; s < countof(sets); s++) {
        if (member->position.epoch == group->core.epoch &&
            !assignment_includes(&member->target, sets[s])) {
            world_fail("group %.*s: a member has epoch %" PRId32 ", and more than its target",
                       TEXT_ARG(group->core.base->id), group->core.epoch);
        }
        for (const struct assigned *p = sets[s]->at; p != NULL && p < sets[s]->at + sets[s]->n;
             p++) {
            uint32_t n_holders = 0;
            map_each (node, &group->core.members) {
                const struct member_position *other =
                    &container_of(node, struct consumer_member, core.node)->position;
                n_holders +=
                    assignment_has(&other->assigned, p) + assignment_has(&other->revoking, p);
            }
            const struct topic_holding *holding = consumer_holding(group, &p->topic_id);
            if (n_holders != 1 || holding == NULL || (size_t)p->partition >= holding->n ||
                holding->partitions[p->partition].n_holders != 1) {
                world_fail("group %.*s: %" PRIu32 " members hold a partition %" PRId32
                           ", or the map of holders does not say so",
                           TEXT_ARG(group->core.base->id), n_holders, p->partition);
            }
        }
    }
    return sets[0]->n + sets[1]->n;
}

/* A target is written member by member, and counts once its epoch is written. */
static void watch_target(const struct consumer_member *member)
{
    const struct consumer_group *group = member->group;
    map_each (node, &group->core.members) {
        const struct consumer_member *other = container_of(node, struct consumer_member, core.node);
        if (group->core.target_epoch == group->core.epoch && other != member &&
            assignment_overlaps(&member->target, &other->target)) {
            world_fail("group %.*s: the target of epoch %" PRId32 " has a partition twice",
                       TEXT_ARG(group->core.base->id), group->core.epoch);
        }
    }
}

static void watch_consumer_group(const struct consumer_group *group)
{
    size_t n_held = 0, n_mapped = 0;
    if (group->core.target_epoch > group->core.epoch) {
        world_fail("group %.*s has epoch %" PRId32 ", its target %" PRId32,
                   TEXT_ARG(group->core.base->id), group->core.epoch, group->core.target_epoch);
    }
    map_each (node, &group->core.members) {
        const struct consumer_member *member =
            container_of(node, struct consumer_member, core.node);
        n_held += watch_member(member);
        watch_target(member);
    }
    map_each (node, &group->holdings) {
        const struct topic_holding *holding = container_of(node, struct topic_holding, node);
        for (size_t p = 0; p < holding->n; p++) {
            n_mapped += holding->partitions[p].n_holders;
        }
    }
    if (n_mapped != n_held) {
        world_fail("group %.*s: members hold %zu partitions, the map of holders has %zu",
                   TEXT_ARG(group->core.base->id), n_held, n_mapped);
    }
}

/* Returns true if the two may not have the task together: it is active in both, or they share a
 * state directory. */
static bool watch_task_conflicts(const struct streams_member *member, const struct task *task,
                                 const struct streams_member *other)
{
    const struct task *held = tasks_find(&other->position.revoking, task);
    held = held != NULL ? held : tasks_find(&other->position.assigned, task);
    return held != NULL && ((task->role == TASK_ACTIVE && held->role == TASK_ACTIVE) ||
                            text_equal(member->process_id, other->process_id));
}

/* Returns how many tasks the member has or gives up. */
static size_t watch_streams_member(const struct streams_member *member)
{
    const struct streams_group *group = member->group;
    const struct tasks *sets[] = { &member->position.assigned, &member->position.revoking };
    if (member->position.epoch > group->core.target_epoch) {
        world_fail("group %.*s: a member has epoch %" PRId32 ", its target %" PRId32,
                   TEXT_ARG(group->core.base->id), member->position.epoch,
                   group->core.target_epoch);
    }
    map_each (node, &group->core.members) {
        const struct streams_member *other = container_of(node, struct streams_member, core.node);
        for (size_t s = 0; other != member && s < countof(sets); s++) {
            for (size_t i = 0; i < sets[s]->n; i++) {
                if (watch_task_conflicts(member, &sets[s]->at[i], other)) {
                    world_fail("group %.*s: two members hold task %u_%" PRId32,
                               TEXT_ARG(group->core.base->id), sets[s]->at[i].subtopology,
                               sets[s]->at[i].partition);
                }
            }
        }
    }
    return sets[0]->n + sets[1]->n;
}

static void watch_streams_group(const struct streams_group *group)
{
    size_t n_held = 0;
    map_each (node, &group->core.members) {
        n_held += watch_streams_member(container_of(node, struct streams_member, core.node));
    }
    if (group->holders.n != n_held) {
        world_fail("group %.*s: members hold %zu tasks, the map of holders has %zu",
                   TEXT_ARG(group->core.base->id), n_held, group->holders.n);
    }
}

void watch_groups(const struct groups *groups)
{
    map_each (node, &groups->map) {
        const struct group *group = container_of(node, struct group, node);
        if (group->kind == &CONSUMER_GROUP) {
            watch_consumer_group(group->consumer);
        } else if (group->kind == &STREAMS_GROUP) {
            watch_streams_group(group->streams);
        }
    }
}
