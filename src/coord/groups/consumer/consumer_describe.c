/* ConsumerGroupDescribe: a copy of a group's state, with the names of its topics. */
#include "consumer.h"

static struct text consumer_describe_text(struct arena *arena, struct text text)
{
    return text.data != NULL ? arena_text(arena, text) : TEXT_NULL;
}

/* Deleted topics are left out. */
static void consumer_describe_assignment(const struct assignment *set, const struct image *image,
                                         struct arena *arena,
                                         struct consumer_group_describe_response_assignment *to)
{
    to->topic_partitions =
        arena_alloc_array(arena, assignment_count_topics(set), sizeof *to->topic_partitions);
    for (struct assigned_topic t = { 0 }; assignment_next_topic(set, &t, arena);) {
        const struct image_topic *topic = image_topic_by_id(image, &t.id);
        if (topic != NULL) {
            to->topic_partitions[to->n_topic_partitions++] =
                (struct consumer_group_describe_response_topic){
                    .topic_id = t.id,
                    .topic_name = arena_text(arena, text_of(topic->name)),
                    .partitions = t.partitions,
                    .n_partitions = t.n,
                };
        }
    }
}

/* The assignment includes what the member has yet to give up: it still reads that. */
static void consumer_describe_member(const struct consumer_member *member, struct arena *arena,
                                     struct consumer_group_describe_response_member *to)
{
    const struct consumer_member_value *metadata = &member->metadata;
    const struct image *image = coord_image(member->group->core.groups->log);
    const struct assignment held =
        assignment_union(&member->position.assigned, &member->position.revoking, arena);
    *to = (struct consumer_group_describe_response_member){
        .member_id = arena_text(arena, member->core.id),
        .instance_id = consumer_describe_text(arena, metadata->instance_id),
        .rack_id = consumer_describe_text(arena, metadata->rack_id),
        .member_epoch = member->position.epoch,
        .client_id = arena_text(arena, metadata->client_id),
        .client_host = arena_text(arena, metadata->client_host),
        .n_subscribed_topic_names = metadata->n_topic_names,
        .subscribed_topic_regex = arena_text(arena, metadata->topic_regex),
        .member_type = !member_is_classic(member),
    };
    consumer_describe_assignment(&held, image, arena, &to->assignment);
    consumer_describe_assignment(&member->target, image, arena, &to->target_assignment);
}

enum kafka_error consumer_describe(struct groups *groups, struct text group_id, struct arena *arena,
                                   struct consumer_group_describe_response_group *to)
{
    const struct consumer_group *group = consumer_find(groups, group_id);
    const struct name_set *set = NULL; /* of the previous member, and its copy: */
    struct text *names = NULL;
    if (group == NULL) {
        to->error_message = arena_printf(arena,
                                         groups_find(groups, group_id) != NULL
                                             ? "Group %.*s is not a consumer group."
                                             : "Group %.*s not found.",
                                         TEXT_ARG(text_head(group_id, GROUP_ID_MAX)));
        return KAFKA_GROUP_ID_NOT_FOUND;
    }
    to->group_state = text_of(GROUP_STATES[group->core.base->kind->state(group->core.base)].name);
    to->group_epoch = group->core.epoch;
    to->assignment_epoch = group->core.target_epoch;
    to->assignor_name = text_of(consumer_assignor(groups, group->n_votes)->name);
    to->members = arena_alloc_array(arena, group->core.members.n, sizeof *to->members);
    map_each (node, &group->core.members) {
        const struct consumer_member *member =
            container_of(node, struct consumer_member, core.node);
        if (member->names != set) {
            set = member->names;
            names = arena_alloc_array(arena, set->n, sizeof *names);
            for (size_t i = 0; i < set->n; i++) {
                names[i] = arena_text(arena, set->names[i]);
            }
        }
        consumer_describe_member(member, arena, &to->members[to->n_members]);
        to->members[to->n_members++].subscribed_topic_names = names;
    }
    return KAFKA_NONE;
}
