/* A streams group as StreamsGroupDescribe shows it. Everything is copied: the reply is encoded in a
 * later step of the loop. */
#include "sticky.h"
#include "streams.h"

static struct text *streams_describe_names(const struct text *names, int32_t n, struct arena *arena)
{
    struct text *copies = arena_alloc_array(arena, (size_t)n, sizeof *copies);
    for (int32_t i = 0; i < n; i++) {
        copies[i] = arena_text(arena, names[i]);
    }
    return copies;
}

/* Internal topics have their numbers of partitions once the topology is ready. */
static struct streams_group_describe_response_topic_info *
streams_describe_topics(const struct topology *topology, struct topology_topic *const *topics,
                        const struct streams_topology_value_topic_info *infos, int32_t n,
                        struct arena *arena)
{
    struct streams_group_describe_response_topic_info *all =
        arena_alloc_array(arena, (size_t)n, sizeof *all);
    for (int32_t i = 0; i < n; i++) {
        const struct streams_topology_value_topic_info *info = &infos[i];
        struct streams_group_describe_response_topic_info *to = &all[i];
        to->name = arena_text(arena, info->name);
        to->partitions = topology->is_ready ? topics[i]->n_partitions : info->partitions;
        to->replication_factor = info->replication_factor;
        to->n_topic_configs = info->n_topic_configs;
        to->topic_configs =
            arena_alloc_array(arena, (size_t)info->n_topic_configs, sizeof *to->topic_configs);
        for (int32_t k = 0; k < info->n_topic_configs; k++) {
            to->topic_configs[k].key = arena_text(arena, info->topic_configs[k].key);
            to->topic_configs[k].value = arena_text(arena, info->topic_configs[k].value);
        }
    }
    return all;
}

static struct streams_group_describe_response_topology *
streams_describe_topology(const struct topology *topology, struct arena *arena)
{
    struct streams_group_describe_response_topology *out = arena_alloc(arena, sizeof *out);
    out->epoch = topology->epoch;
    out->n_subtopologies = (int32_t)topology->n_subtopologies;
    out->subtopologies =
        arena_alloc_array(arena, topology->n_subtopologies, sizeof *out->subtopologies);
    for (size_t i = 0; i < topology->n_subtopologies; i++) {
        const struct subtopology *sub = &topology->subtopologies[i];
        const struct streams_topology_value_subtopology *spec = sub->spec;
        out->subtopologies[i] = (struct streams_group_describe_response_subtopology){
            .subtopology_id = arena_text(arena, spec->subtopology_id),
            .source_topics =
                streams_describe_names(spec->source_topics, spec->n_source_topics, arena),
            .n_source_topics = spec->n_source_topics,
            .repartition_sink_topics = streams_describe_names(
                spec->repartition_sink_topics, spec->n_repartition_sink_topics, arena),
            .n_repartition_sink_topics = spec->n_repartition_sink_topics,
            .state_changelog_topics =
                streams_describe_topics(topology, sub->changelogs, spec->state_changelog_topics,
                                        spec->n_state_changelog_topics, arena),
            .n_state_changelog_topics = spec->n_state_changelog_topics,
            .repartition_source_topics = streams_describe_topics(
                topology, sub->inputs + spec->n_source_topics, spec->repartition_source_topics,
                spec->n_repartition_source_topics, arena),
            .n_repartition_source_topics = spec->n_repartition_source_topics,
        };
    }
    return out;
}

static struct streams_group_describe_response_task_offset *
streams_describe_offsets(const struct topology *topology, const struct task_offsets *set,
                         struct arena *arena, int32_t *ret_n)
{
    struct streams_group_describe_response_task_offset *all =
        arena_alloc_array(arena, set->n, sizeof *all);
    for (size_t i = 0; i < set->n; i++) {
        const struct task *task = &set->at[i].task;
        all[i].subtopology_id =
            arena_text(arena, topology->subtopologies[task->subtopology].spec->subtopology_id);
        all[i].partition = task->partition;
        all[i].offset = set->at[i].offset;
    }
    *ret_n = (int32_t)set->n;
    return all;
}

static void streams_describe_member(const struct streams_member *member, struct arena *arena,
                                    struct streams_group_describe_response_member *to)
{
    const struct topology *topology = member->group->topology;
    const struct streams_member_value value = streams_member_value(member, arena);
    *to = (struct streams_group_describe_response_member){
        .member_id = arena_text(arena, member->core.id),
        .member_epoch = member->position.epoch,
        .instance_id = value.instance_id,
        .rack_id = value.rack_id,
        .client_id = value.client_id,
        .client_host = value.client_host,
        .topology_epoch = value.topology_epoch,
        .process_id = value.process_id,
        .client_tags =
            arena_alloc_array(arena, (size_t)value.n_client_tags, sizeof *to->client_tags),
        .n_client_tags = value.n_client_tags,
    };
    for (int32_t i = 0; i < value.n_client_tags; i++) {
        to->client_tags[i].key = value.client_tags[i].key;
        to->client_tags[i].value = value.client_tags[i].value;
    }
    if (value.user_endpoint != NULL) {
        to->user_endpoint = arena_alloc(arena, sizeof *to->user_endpoint);
        to->user_endpoint->host = value.user_endpoint->host;
        to->user_endpoint->port = value.user_endpoint->port;
    }
    to->task_offsets =
        streams_describe_offsets(topology, &member->offsets, arena, &to->n_task_offsets);
    to->task_end_offsets =
        streams_describe_offsets(topology, &member->end_offsets, arena, &to->n_task_end_offsets);
    TASK_LISTS_PUT_BY_ROLE(&to->assignment, , topology, &member->position.assigned, arena);
    TASK_LISTS_PUT_BY_ROLE(&to->target_assignment, , topology, &member->target, arena);
}

enum kafka_error streams_describe(struct groups *groups, struct text group_id, struct arena *arena,
                                  struct streams_group_describe_response_group *ret_group)
{
    struct streams_group *group = streams_find(groups, group_id);
    if (group == NULL || group->topology == NULL) {
        ret_group->error_message =
            arena_printf(arena, "Group %.*s %s.", TEXT_ARG(group_id),
                         groups_find(groups, group_id) ? "is not a streams group" : "not found");
        return KAFKA_GROUP_ID_NOT_FOUND;
    }
    streams_refresh(group);
    ret_group->group_state = text_of(GROUP_STATES[STREAMS_GROUP.state(group->core.base)].name);
    ret_group->group_epoch = group->core.epoch;
    ret_group->assignment_epoch = group->core.target_epoch;
    ret_group->assignor_name = text_of(STICKY_NAME);
    ret_group->topology = streams_describe_topology(group->topology, arena);
    ret_group->members =
        arena_alloc_array(arena, group->core.members.n, sizeof *ret_group->members);
    map_each (node, &group->core.members) {
        streams_describe_member(container_of(node, struct streams_member, core.node), arena,
                                &ret_group->members[ret_group->n_members++]);
    }
    return KAFKA_NONE;
}
