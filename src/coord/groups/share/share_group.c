/* The state of a share group: its members, their sessions, and the row of the kind. */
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

const struct group_settings *share_group_settings(struct share_group *group)
{
    static const struct group_setting_keys KEYS = {
        .session = GROUP_SETTING_SHARE_SESSION_TIMEOUT_MS,
        .heartbeat = GROUP_SETTING_SHARE_HEARTBEAT_INTERVAL_MS,
        .assignment_interval = GROUP_SETTING_SHARE_ASSIGNMENT_INTERVAL_MS,
        .size_max = SETTING_GROUP_SHARE_MAX_SIZE,
    };
    group_settings_refresh(&group->settings, group->base, &KEYS);
    return &group->settings;
}

enum kafka_error share_group_append(struct groups *groups, struct text id,
                                    struct coord_batch *batch)
{
    enum kafka_error error = groups_append(groups, batch);
    struct share_group *group = share_group_find(groups, id);
    coord_batch_release(batch);
    if (group != NULL) {
        share_target_schedule(group);
    }
    return error;
}

void share_group_wake(struct share_group *group)
{
    map_each (node, &group->members) {
        parking_wake(&container_of(node, struct share_member, node)->parking);
    }
}

/* ---- members ----------------------------------------------------------------------------------*/

static bool share_member_is(const struct map_node *node, const void *id)
{
    return text_equal(container_of(node, struct share_member, node)->id, *(const struct text *)id);
}

struct share_member *share_member_find(const struct share_group *group, struct text id)
{
    struct map_node *node =
        map_find(&group->members, groups_hash_text(group->groups, id), share_member_is, &id);
    return node != NULL ? container_of(node, struct share_member, node) : NULL;
}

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
    account_refund(&member->group->base->joined, member->bytes);
    member->bytes = share_member_cost(member->id, &metadata) +
                    (member->target.n + member->assigned.n) * sizeof(struct assigned);
    account_charge(&member->group->base->joined, member->bytes);
}

void share_member_touch(struct share_member *member)
{
    timer_set_in(&member->session, ms_to_ns(share_group_settings(member->group)->session_ms));
}

/* The epoch comes first: it keeps the group alive, whatever records the log had of it. */
enum kafka_error share_member_remove(struct share_member *member)
{
    struct share_group *group = member->group;
    struct coord_batch batch = { 0 };
    share_put_next_epoch(&batch, group->groups, group->base->id, group->members.n == 1);
    share_put_member_tombstones(&batch, member);
    return share_group_append(group->groups, group->base->id, &batch);
}

static void share_member_expire(struct timer *timer)
{
    struct share_member *member = container_of(timer, struct share_member, session);
    if (group_member_expires(member->group->base, member->id, timer, "its session has timed out")) {
        share_member_remove(member);
    }
}

struct share_member *share_member_new(struct share_group *group, struct text id)
{
    struct groups *groups = group->groups;
    struct share_member *member = mem_zalloc(sizeof *member);
    member->group = group;
    member->id = text_keep(id);
    member->names = name_set_get(&group->subscriptions, NULL, 0);
    timer_init(&member->session, groups->log->loop, share_member_expire);
    parking_init(&member->parking, groups, NULL);
    map_insert(&group->members, &member->node, groups_hash_text(groups, member->id));
    if (groups->is_serving) {
        share_member_touch(member);
    }
    return member;
}

void share_member_free(struct share_member *member)
{
    parking_release(&member->parking);
    timer_cancel(&member->session);
    account_refund(&member->group->base->joined, member->bytes);
    map_remove(&member->group->members, &member->node);
    name_set_unref(member->names);
    free(member->target.at);
    free(member->assigned.at);
    text_drop(&member->rack_id);
    text_drop(&member->client_id);
    text_drop(&member->client_host);
    text_drop(&member->id);
    free(member);
}

/* ---- describing -------------------------------------------------------------------------------*/

static enum group_state share_group_state(const struct group *base)
{
    return base->share->members.n > 0 ? GROUP_STABLE : GROUP_EMPTY;
}

static struct text share_describe_text(struct arena *arena, struct text text)
{
    return arena_text(arena, text.data != NULL ? text : text_of(""));
}

static void share_member_describe(const struct share_member *member, struct arena *arena,
                                  struct share_group_describe_response_member *to)
{
    const struct image *image = coord_image(member->group->groups->log);
    struct share_group_describe_response_assignment *set = &to->assignment;
    *to = share_group_describe_response_member_default;
    to->member_id = share_describe_text(arena, member->id);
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
    map_each (node, &group->members) {
        n_names += container_of(node, struct share_member, node)->names->n;
    }
    if (n_names > DESCRIBED_NAMES_MAX) {
        to->error_message = text_of("The members name more than 100,000 topics in all, which is "
                                    "too many for one response.");
        return KAFKA_POLICY_VIOLATION;
    }
    to->group_state = text_of(GROUP_STATES[share_group_state(group->base)].name);
    to->group_epoch = group->epoch;
    to->assignment_epoch = group->target_epoch;
    to->assignor_name = text_of("simple");
    to->members = arena_alloc_array(arena, group->members.n, sizeof *to->members);
    map_each (node, &group->members) {
        share_member_describe(container_of(node, struct share_member, node), arena,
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
    struct share_group *group = base->share = mem_zalloc(sizeof *group);
    group->base = base;
    group->groups = base->groups;
    group->epoch = group->target_epoch = 1;
    map_init(&group->members);
    name_sets_init(&group->subscriptions, base);
    share_topics_init(&group->topics);
    share_sync_init(group);
    share_target_init(group);
    account_charge(&base->kept, mem_cost(sizeof *group));
}

static void share_group_free(struct group *base)
{
    struct share_group *group = base->share;
    share_sync_release(group);
    share_target_release(group);
    map_each (node, &group->members) {
        share_member_free(container_of(node, struct share_member, node));
    }
    map_release(&group->members);
    name_sets_release(&group->subscriptions);
    share_topics_release(&group->topics);
    account_refund(&base->kept, mem_cost(sizeof *group) + group->topics_bytes);
    free(group);
}

static void share_group_topics_changed(struct group *base)
{
    share_sync_schedule(base->share);
}

static void share_group_loaded(struct group *base)
{
    map_each (node, &base->share->members) {
        share_member_touch(container_of(node, struct share_member, node));
    }
    share_sync_schedule(base->share);
    share_target_schedule(base->share);
}

static size_t share_group_n_members(const struct group *base)
{
    return base->share->members.n;
}

static bool share_group_has_records(const struct group *base)
{
    const struct share_group *group = base->share;
    return (group->epoch_record | group->target_epoch_record | group->topics_record) != 0 ||
           group->members.n > 0;
}

/* A share group never expires: its states would be lost with it. */
static bool share_group_is_unused(const struct group *base)
{
    return !share_group_has_records(base);
}

static const char *share_group_protocol_type(const struct group *base)
{
    return GROUP_TYPE_NAMES[base->kind->type];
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

static uint64_t share_group_hash(const struct group *base)
{
    const struct share_group *group = base->share;
    uint64_t sum = group->epoch_record + group->target_epoch_record + group->topics_record;
    map_each (node, &group->members) {
        const struct share_member *member = container_of(node, struct share_member, node);
        sum += member->metadata_record + member->target_record + member->current_record;
    }
    return sum;
}

const struct group_kind SHARE_GROUP = {
    .type = GROUP_SHARE,
    .init = share_group_init,
    .free = share_group_free,
    .loaded = share_group_loaded,
    .topics_changed = share_group_topics_changed,
    .state = share_group_state,
    .n_members = share_group_n_members,
    .has_records = share_group_has_records,
    .is_unused = share_group_is_unused,
    .protocol_type = share_group_protocol_type,
    .subscribes = share_group_subscribes,
    .idle_since_ms = share_group_idle_since_ms,
    .check_commit = share_group_check_commit,
    .put_tombstones = share_put_tombstones,
    .hash = share_group_hash,
};
