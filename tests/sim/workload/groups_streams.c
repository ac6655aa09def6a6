/* The messages of a member of a streams group (KIP-1071); its conduct is that of groups_consumer.c.
 *
 * The topology has a subtopology for each topic of the keys, named after it, so a task is a key.
 * Every second subtopology has a state store whose changelog is the source topic itself: its tasks
 * have standbys and warm-ups. Two members share a process. */
#include "groups_internal.h"

enum { WARMUP_LAG = 1000000 }; /* records: beyond streams.acceptable.recovery.lag */

static struct text task_subtopology(const struct subscribers *group,
                                    const struct listed_partition *task)
{
    unsigned k = 0;
    while (!uuid_equal(&group->topic_ids[k], &task->topic_id)) {
        k++;
    }
    return text_of(group->history->keys[k].topic);
}

/* ---- replies ----------------------------------------------------------------------------------*/

static void take_tasks(const struct member *m, enum task_role role,
                       const struct streams_group_heartbeat_response_task_set *sets, int32_t n,
                       struct partition_list *to)
{
    for (int32_t s = 0; s < n; s++) {
        for (int32_t p = 0; p < sets[s].n_partitions; p++) {
            int32_t partition = sets[s].partitions[p];
            unsigned key = history_find(m->group->history, sets[s].subtopology_id, NULL, partition);
            if (key >= m->group->n_keys) {
                world_fail("member %u of %s gets task %.*s_%" PRId32 ", which does not exist",
                           m->number, m->group->id, TEXT_ARG(sets[s].subtopology_id), partition);
                return;
            }
            partitions_add(to,
                           (struct listed_partition){ m->group->topic_ids[key], partition, role });
        }
    }
}

void streams_member_read(const struct member *m, const void *response, struct heartbeat_reply *to)
{
    const struct streams_group_heartbeat_response *in = response;
    *to = (struct heartbeat_reply){ .error = in->error,
                                    .epoch = in->member_epoch,
                                    .interval_ms = in->heartbeat_interval_ms,
                                    .has_assignment = in->n_active_tasks >= 0 };
    take_tasks(m, TASK_ACTIVE, in->active_tasks, in->n_active_tasks, &to->assignment);
    take_tasks(m, TASK_STANDBY, in->standby_tasks, in->n_standby_tasks, &to->assignment);
    take_tasks(m, TASK_WARMUP, in->warmup_tasks, in->n_warmup_tasks, &to->assignment);
}

/* ---- requests ---------------------------------------------------------------------------------*/

static struct streams_group_heartbeat_request_topology *topology_of(const struct subscribers *group,
                                                                    struct arena *arena)
{
    struct streams_group_heartbeat_request_topology *to = arena_zalloc(arena, sizeof *to);
    to->subtopologies = arena_zalloc_array(arena, group->n_keys, sizeof *to->subtopologies);
    for (unsigned k = 0; k < group->n_keys; k++) {
        const struct text name = text_of(group->history->keys[k].topic);
        const struct streams_group_heartbeat_request_topic_info changelog = { .name = name };
        if (group->history->keys[k].partition == 0) {
            int32_t i = to->n_subtopologies++;
            to->subtopologies[i] = (struct streams_group_heartbeat_request_subtopology){
                .subtopology_id = name,
                .source_topics = arena_dup(arena, &name, sizeof name),
                .n_source_topics = 1,
                .state_changelog_topics = arena_dup(arena, &changelog, sizeof changelog),
                .n_state_changelog_topics = i % 2 == 0,
            };
        }
    }
    return to;
}

static struct streams_group_heartbeat_request_task_set *
owned_tasks(const struct member *m, enum task_role role, struct arena *arena, int32_t *ret_n)
{
    const struct partition_list *owned = &m->consumer.owned;
    struct streams_group_heartbeat_request_task_set *sets =
        arena_zalloc_array(arena, owned->n, sizeof *sets);
    *ret_n = 0;
    for (size_t i = 0; i < owned->n; i++) {
        if (owned->at[i].role == role) {
            sets[(*ret_n)++] = (struct streams_group_heartbeat_request_task_set){
                task_subtopology(m->group, &owned->at[i]), &owned->at[i].partition, 1
            };
        }
    }
    return sets;
}

/* No task has restored anything, so the end of its changelog is its lag. */
static void put_end_offsets(const struct member *m, struct arena *arena,
                            struct streams_group_heartbeat_request *to)
{
    const struct partition_list *owned = &m->consumer.owned;
    to->task_end_offsets = arena_zalloc_array(arena, owned->n, sizeof *to->task_end_offsets);
    to->n_task_end_offsets = 0;
    for (size_t i = 0; i < owned->n; i++) {
        if (owned->at[i].role != TASK_ACTIVE) {
            to->task_end_offsets[to->n_task_end_offsets++] =
                (struct streams_group_heartbeat_request_task_offset){
                    task_subtopology(m->group, &owned->at[i]), owned->at[i].partition,
                    m->group->settling || chance(50) ? 0 : WARMUP_LAG
                };
        }
    }
}

const void *streams_member_request(const struct member *m, int32_t epoch, unsigned parts,
                                   struct arena *arena)
{
    struct streams_group_heartbeat_request request = streams_group_heartbeat_request_default;
    request.group_id = text_of(m->group->id);
    request.member_id = text_of(m->id);
    request.member_epoch = epoch;
    request.instance_id = member_instance(m);
    if (epoch == JOIN_EPOCH) {
        request.rebalance_timeout_ms = m->group->habits.rebalance_ms;
        request.process_id = arena_printf(arena, "process-%u", m->number / 2);
        request.topology = topology_of(m->group, arena);
    }
    if (parts & SAYS_OWNED) {
        request.active_tasks = owned_tasks(m, TASK_ACTIVE, arena, &request.n_active_tasks);
        request.standby_tasks = owned_tasks(m, TASK_STANDBY, arena, &request.n_standby_tasks);
        request.warmup_tasks = owned_tasks(m, TASK_WARMUP, arena, &request.n_warmup_tasks);
    }
    if (m->consumer.version >= 1) {
        put_end_offsets(m, arena, &request);
    }
    return arena_dup(arena, &request, sizeof request);
}
