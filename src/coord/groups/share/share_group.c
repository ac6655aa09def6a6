/* The state of a share group: its members, their description, and the row of the kind. */
#include "share_group.h"

struct share_group *share_group_find(const struct groups *groups, struct text id)
{
    const struct group *base = groups_find_kind(groups, id, &SHARE_GROUP);
    return base != NULL ? base->share : NULL;
}

bool share_group_exists(const struct groups *groups, struct text group_id)
{
    return share_group_find(groups, group_id) != NULL;
}

struct text share_group_why_not_found(const struct groups *groups, struct text id,
                                      struct arena *arena)
{
    return arena_printf(arena,
                        groups_exists(groups, id) ? "Group %.*s is not a share group."
                                                  : "Group %.*s not found.",
                        TEXT_ARG(text_head(id, GROUP_ID_MAX)));
}

enum kafka_error share_group_append(struct groups *groups, struct text id,
                                    struct coord_batch *batch)
{
    enum kafka_error error = epoch_append(groups, batch);
    struct share_group *group = share_group_find(groups, id);
    if (group != NULL && epoch_group_is_due(&group->core)) {
        assign_schedule(&group->core);
    }
    return error;
}

/* ---- members ----------------------------------------------------------------------------------*/

size_t share_member_cost(struct text id, const struct share_member_value *value)
{
    return mem_cost(sizeof(struct share_member)) + mem_cost(id.len) + mem_cost(value->rack_id.len) +
           mem_cost(value->client_id.len) + mem_cost(value->client_host.len);
}

void share_member_recharge(struct share_member *member)
{
    const struct share_member_value metadata = { .rack_id = member->rack_id,
                                                 .client_id = member->client_id,
                                                 .client_host = member->client_host };
    account_refund(&member->group->core.base->joined, member->bytes);
    member->bytes = share_member_cost(member->core.id, &metadata) +
                    (member->target.n + member->assigned.n) * sizeof(struct assigned);
    account_charge(&member->group->core.base->joined, member->bytes);
}

static void share_member_init(struct epoch_member *core)
{
    struct share_member *member = container_of(core, struct share_member, core);
    member->group = core->group->base->share;
    member->names = name_set_get(&member->group->subscriptions, NULL, 0);
}

static void share_member_release(struct epoch_member *core)
{
    struct share_member *member = container_of(core, struct share_member, core);
    account_refund(&member->group->core.base->joined, member->bytes);
    name_set_unref(member->names);
    free(member->target.at);
    free(member->assigned.at);
    text_drop(&member->rack_id);
    text_drop(&member->client_id);
    text_drop(&member->client_host);
}

/* ---- describing -------------------------------------------------------------------------------*/

static enum group_state share_group_state(const struct group *base)
{
    return base->share->core.members.n > 0 ? GROUP_STABLE : GROUP_EMPTY;
}

static struct text share_describe_text(struct arena *arena, struct text text)
{
    return arena_text(arena, text.data != NULL ? text : text_of(""));
}

static void share_member_describe(const struct share_member *member, struct arena *arena,
                                  struct share_group_describe_response_member *to)
{
    const struct image *image = coord_image(member->group->core.groups->log);
    struct share_group_describe_response_assignment *set = &to->assignment;
    *to = share_group_describe_response_member_default;
    to->member_id = share_describe_text(arena, member->core.id);
    to->rack_id = member->rack_id.data != NULL ? arena_text(arena, member->rack_id) : TEXT_NULL;
    to->member_epoch = member->epoch;
    to->client_id = share_describe_text(arena, member->client_id);
    to->client_host = share_describe_text(arena, member->client_host);
    to->subscribed_topic_names = arena_alloc_array(arena, member->names->n, sizeof(struct text));
    for (size_t i = 0; i < member->names->n; i++) {
        to->subscribed_topic_names[to->n_subscribed_topic_names++] =
            arena_text(arena, member->names->names[i]);
    }
    set->topic_partitions = arena_alloc_array(arena, assignment_count_topics(&member->assigned),
                                              sizeof *set->topic_partitions);
    for (struct assigned_topic t = { 0 }; assignment_next_topic(&member->assigned, &t, arena);) {
        const struct image_topic *topic = image_topic_by_id(image, &t.id);
        if (topic != NULL) {
            set->topic_partitions[set->n_topic_partitions++] =
                (struct share_group_describe_response_topic){
                    .topic_id = t.id,
                    .topic_name = arena_text(arena, text_of(topic->name)),
                    .partitions = t.partitions,
                    .n_partitions = t.n,
                };
        }
    }
}

enum kafka_error share_group_describe(struct groups *groups, struct text group_id,
                                      struct arena *arena,
                                      struct share_group_describe_response_group *to)
{
    const struct share_group *group = share_group_find(groups, group_id);
    if (group == NULL) {
        to->error_message = share_group_why_not_found(groups, group_id, arena);
        return KAFKA_GROUP_ID_NOT_FOUND;
    }
    enum { DESCRIBED_NAMES_MAX = 100000 }; /* members share their names; the reply repeats them */
    size_t n_names = 0;
    map_each (node, &group->core.members) {
        n_names += container_of(node, struct share_member, core.node)->names->n;
    }
    if (n_names > DESCRIBED_NAMES_MAX) {
        to->error_message = text_of("The members name more than 100,000 topics in all, which is "
                                    "too many for one response.");
        return KAFKA_POLICY_VIOLATION;
    }
    to->group_state = text_of(GROUP_STATES[share_group_state(group->core.base)].name);
    to->group_epoch = group->core.epoch;
    to->assignment_epoch = group->core.target_epoch;
    to->assignor_name = text_of("simple");
    to->members = arena_alloc_array(arena, group->core.members.n, sizeof *to->members);
    map_each (node, &group->core.members) {
        share_member_describe(container_of(node, struct share_member, core.node), arena,
                              &to->members[to->n_members++]);
    }
    return KAFKA_NONE;
}

struct share_offset *share_group_offsets(const struct groups *groups, struct text group_id,
                                         struct arena *arena, size_t *ret_n)
{
    const struct share_group *group = share_group_find(groups, group_id);
    size_t n = 0;
    *ret_n = 0;
    if (group == NULL) {
        return NULL;
    }
    map_each (node, &group->topics.map) {
        n += (size_t)container_of(node, struct share_topic, node)->n_partitions;
    }
    struct share_offset *offsets = arena_alloc_array(arena, n, sizeof *offsets);
    map_each (node, &group->topics.map) {
        const struct share_topic *topic = container_of(node, struct share_topic, node);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            if (topic->status[i] == SHARE_INITIALIZED) {
                offsets[(*ret_n)++] =
                    (struct share_offset){ .topic_id = topic->id, .partition = i };
            }
        }
    }
    return offsets;
}

/* ---- the row of the kind ----------------------------------------------------------------------*/

static void share_group_init(struct group *base)
{
    epoch_group_new(base);
    struct share_group *group = base->share;
    name_sets_init(&group->subscriptions, base);
    share_topics_init(&group->topics);
    share_sync_init(group);
}

static void share_group_free(struct group *base)
{
    struct share_group *group = base->share;
    share_sync_release(group);
    epoch_group_close(&group->core);
    name_sets_release(&group->subscriptions);
    share_topics_release(&group->topics);
    account_refund(&base->kept, group->topics_bytes);
    epoch_group_free(&group->core);
}

static void share_group_topics_changed(struct group *base)
{
    share_sync_schedule(base->share);
}

static void share_group_loaded(struct group *base)
{
    share_sync_schedule(base->share);
    epoch_group_loaded(base);
}

/* A share group never expires: its states would be lost with it. */
static bool share_group_is_unused(const struct group *base)
{
    return !epoch_group_has_records(base);
}

/* A share group commits no offsets. Those of an earlier group of its name expire. */
static bool share_group_subscribes(const struct group *base, struct text topic)
{
    (void)base, (void)topic;
    return false;
}

static int64_t share_group_idle_since_ms(const struct group *base,
                                         const struct committed *committed)
{
    (void)base;
    return committed->committed_ms;
}

static enum kafka_error share_group_check_commit(struct group *base,
                                                 const struct group_commit *commit)
{
    (void)base, (void)commit;
    return KAFKA_GROUP_ID_NOT_FOUND;
}

static void share_name_client(const struct epoch_member *core, struct group_change *change)
{
    const struct share_member *member = container_of(core, struct share_member, core);
    change->client_id = member->client_id;
    change->client_host = member->client_host;
}

static const struct epoch_kind SHARE_CORE = {
    .group_size = sizeof(struct share_group),
    .member_size = sizeof(struct share_member),
    .settings = {
        .session = GROUP_SETTING_SHARE_SESSION_TIMEOUT_MS,
        .heartbeat = GROUP_SETTING_SHARE_HEARTBEAT_INTERVAL_MS,
        .assignment_interval = GROUP_SETTING_SHARE_ASSIGNMENT_INTERVAL_MS,
        .size_max = SETTING_GROUP_SHARE_MAX_SIZE,
    },
    .records = SHARE_RECORDS,
    .assign = &SHARE_ASSIGN,
    .member_init = share_member_init,
    .member_release = share_member_release,
    .name_client = share_name_client,
    .remove = epoch_member_remove,
    .put_epoch = share_put_epoch,
};

const struct group_kind SHARE_GROUP = {
    .type = GROUP_SHARE,
    .core = &SHARE_CORE,
    .init = share_group_init,
    .free = share_group_free,
    .loaded = share_group_loaded,
    .topics_changed = share_group_topics_changed,
    .state = share_group_state,
    .n_members = epoch_group_n_members,
    .has_records = epoch_group_has_records,
    .is_unused = share_group_is_unused,
    .protocol_type = epoch_group_protocol_type,
    .subscribes = share_group_subscribes,
    .idle_since_ms = share_group_idle_since_ms,
    .check_commit = share_group_check_commit,
    .put_tombstones = share_put_tombstones,
    .hash = epoch_group_hash,
};
