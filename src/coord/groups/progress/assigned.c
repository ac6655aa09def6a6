/* The partitions that the members of a group have, for each type of group. */
#include "survey.h"

#include "coord/groups/classic/classic.h"
#include "coord/groups/consumer/consumer.h"
#include "coord/groups/streams/streams.h"

/* The leader of a classic group can assign millions of partitions, which need not exist. */
enum { ASSIGNED_MAX = 50000 };

struct assigned_walk {
    struct group *group;
    assigned_visit *visit;
    const struct image *image;
    struct assigned_partition at;
    size_t n;
};

static void assigned_take(struct assigned_walk *walk, int32_t partition)
{
    walk->at.partition = partition;
    if (walk->n++ < ASSIGNED_MAX && walk->at.topic != NULL && partition >= 0 &&
        partition < walk->at.topic->n_partitions) {
        walk->visit(walk->group, &walk->at);
    }
}

/* The consumer protocol: int16 version, int32 count, and for each topic a string and an array of
 * int32. Reading stops where the bytes are something else. */
static void assigned_parse(struct assigned_walk *walk, struct bytes in)
{
    uint32_t n_topics = in.len >= 6 ? load_be32(in.data + 2) : 0;
    for (size_t at = 6; n_topics-- > 0 && in.len - at >= 6 && walk->n++ < ASSIGNED_MAX;) {
        size_t len = load_be16(in.data + at);
        if (in.len - at - 6 < len) {
            return;
        }
        walk->at.topic = image_topic(walk->image, text_part((const char *)in.data + at + 2, len));
        uint32_t n = load_be32(in.data + at + 2 + len);
        for (at += 6 + len; n > 0 && in.len - at >= 4 && walk->n < ASSIGNED_MAX; n--, at += 4) {
            assigned_take(walk, (int32_t)load_be32(in.data + at));
        }
    }
}

static void assigned_of_consumer(struct assigned_walk *walk, const struct assignment *set)
{
    for (size_t i = 0; i < set->n; i++) {
        if (i == 0 || !uuid_equal(&set->at[i].topic_id, &set->at[i - 1].topic_id)) {
            walk->at.topic = image_topic_by_id(walk->image, &set->at[i].topic_id);
        }
        assigned_take(walk, set->at[i].partition);
    }
}

/* Takes the active tasks of one subtopology, so that each of its inputs is looked up only once. */
static void assigned_of_subtopology(struct assigned_walk *walk, const struct subtopology *sub,
                                    const struct task *tasks, size_t n_tasks)
{
    for (int32_t i = 0; i < sub->n_inputs && walk->n++ < ASSIGNED_MAX; i++) {
        walk->at.topic = image_topic(walk->image, sub->inputs[i]->name);
        for (size_t k = 0; walk->at.topic != NULL && k < n_tasks; k++) {
            assigned_take(walk, tasks[k].role == TASK_ACTIVE ? tasks[k].partition : -1);
        }
    }
}

static void assigned_of_streams(struct assigned_walk *walk, const struct tasks *set)
{
    const struct topology *topology = walk->group->streams->topology;
    for (size_t from = 0, to = 0; topology != NULL && from < set->n; from = to) {
        const struct task *first = &set->at[from];
        while (to < set->n && set->at[to].subtopology == first->subtopology) {
            to++;
        }
        if (first->subtopology < topology->n_subtopologies) {
            assigned_of_subtopology(walk, &topology->subtopologies[first->subtopology], first,
                                    to - from);
        }
    }
}

size_t assigned_each(struct group *group, assigned_visit *visit)
{
    struct assigned_walk walk = { group, visit, .image = coord_image(group->groups->log) };
    enum group_type type = group->kind->type;
    if (type == GROUP_CLASSIC && group_is_of_consumers(group)) {
        walk.at.since_ms = group->classic->state_since_ms;
        map_each (node, &group->classic->members) {
            const struct classic_member *member = container_of(node, struct classic_member, node);
            walk.at.client_id = member->client_id;
            walk.at.client_host = member->client_host;
            assigned_parse(&walk, member->assignment);
        }
    } else if (type == GROUP_CONSUMER || type == GROUP_STREAMS) {
        walk.at.since_ms = group->core->target_ms;
        map_each (node, &group->core->members) {
            const struct epoch_member *member = container_of(node, struct epoch_member, node);
            struct group_change client = { 0 };
            if (member->metadata_record != 0) {
                group->core->kind->name_client(member, &client);
            }
            walk.at.client_id = client.client_id;
            walk.at.client_host = client.client_host;
            if (type == GROUP_CONSUMER) {
                assigned_of_consumer(&walk,
                                     &((const struct consumer_member *)member)->position.assigned);
            } else {
                assigned_of_streams(&walk,
                                    &((const struct streams_member *)member)->position.assigned);
            }
        }
    }
    loop_spend(group->groups->log->loop, walk.n + group->kind->n_members(group));
    return walk.n;
}
