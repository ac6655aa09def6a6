/* The streams kind of group: its members, the holders of its tasks, its timers, and the row of
 * functions by which offsets and administration treat it like any group. */
#include "streams.h"

#include <chronik/meta/image.h>

/* ---- finding ----------------------------------------------------------------------------------*/

struct streams_group *streams_find(const struct groups *groups, struct text id)
{
    const struct group *base = groups_find_kind(groups, id, &STREAMS_GROUP);
    return base != NULL ? base->streams : NULL;
}

static bool streams_id_is(const struct map_node *node, const void *id)
{
    return text_equal(container_of(node, struct streams_member, node)->id,
                      *(const struct text *)id);
}

static bool streams_instance_is(const struct map_node *node, const void *id)
{
    return text_equal(container_of(node, struct streams_member, by_instance)->instance_id,
                      *(const struct text *)id);
}

struct streams_member *streams_member(const struct streams_group *group, struct text id)
{
    struct map_node *node =
        map_find(&group->members, groups_hash_text(group->groups, id), streams_id_is, &id);
    return node != NULL ? container_of(node, struct streams_member, node) : NULL;
}

struct streams_member *streams_instance(const struct streams_group *group, struct text instance_id)
{
    struct map_node *node =
        map_find(&group->instances, groups_hash_text(group->groups, instance_id),
                 streams_instance_is, &instance_id);
    return node != NULL ? container_of(node, struct streams_member, by_instance) : NULL;
}

/* ---- holders of tasks -------------------------------------------------------------------------*/

static bool task_holder_conflicts(const struct map_node *node, const void *key)
{
    const struct task_holder *has = container_of(node, struct task_holder, node), *wants = key;
    return task_id(has->task) == task_id(wants->task) && has->member != wants->member &&
           ((has->task->role == TASK_ACTIVE && wants->task->role == TASK_ACTIVE) ||
            text_equal(has->member->process_id, wants->member->process_id));
}

bool streams_task_is_free(void *arg, const struct task *task)
{
    const struct task_holder wants = { .member = arg, .task = task };
    const struct streams_group *group = wants.member->group;
    return map_find(&group->holders, hash_u64(group->groups->seed, task_id(task)),
                    task_holder_conflicts, &wants) == NULL;
}

void streams_member_set_position(struct streams_member *member, const struct task_position *to)
{
    struct streams_group *group = member->group;
    struct task_position *now = &member->position;
    size_t n_before = now->assigned.n + now->revoking.n, n = to->assigned.n + to->revoking.n;
    bool is_changed = !tasks_equal(&now->assigned, &to->assigned);

    member->has_confirmed &= !is_changed;
    member->idle_since_ns = is_changed ? 0 : member->idle_since_ns;
    group->endpoints_changed |= is_changed && member->endpoint.host.data != NULL;
    if (n_before > 0 && (is_changed || now->revoking.n > 0)) {
        list_each (it, &group->unreleased) {
            parking_wake(&container_of(it, struct streams_member, unreleased)->parking);
        }
    }
    for (size_t i = 0; i < n_before; i++) {
        map_remove(&group->holders, &member->holders[i].node);
    }
    free(now->assigned.at);
    free(now->revoking.at);
    *now = *to;
    now->assigned = tasks_dup(&to->assigned);
    now->revoking = tasks_dup(&to->revoking);
    member->holders = mem_realloc_array(member->holders, n, sizeof *member->holders);
    for (size_t i = 0; i < n; i++) {
        struct task_holder *holder = &member->holders[i];
        holder->member = member;
        holder->task =
            i < now->assigned.n ? &now->assigned.at[i] : &now->revoking.at[i - now->assigned.n];
        map_insert(&group->holders, &holder->node,
                   hash_u64(group->groups->seed, task_id(holder->task)));
    }
    list_remove(&member->unreleased);
    if (now->state == TASKS_UNRELEASED) {
        list_push_back(&group->unreleased, &member->unreleased);
    }
    timer_cancel(&member->revocation);
    if (now->revoking.n > 0) {
        timer_set_in(&member->revocation, ms_to_ns(member->rebalance_ms));
    }
}

/* ---- members ----------------------------------------------------------------------------------*/

enum kafka_error streams_remove_member(struct streams_member *member)
{
    struct streams_group *group = member->group;
    struct coord_batch batch = { 0 };
    streams_refresh(group);
    streams_put_next_epoch(&batch, group);
    streams_put_member_tombstones(&batch, member);
    if (group->members.n == 1) {
        streams_put_target_epoch(&batch, group, group->epoch + 1);
    }
    return streams_append(group->groups, &batch);
}

static void streams_fence(struct streams_member *member, struct timer *timer, const char *why)
{
    if (group_member_expires(member->group->base, member->id, timer, why)) {
        streams_remove_member(member);
    }
}

static void streams_session_expired(struct timer *timer)
{
    streams_fence(container_of(timer, struct streams_member, session), timer,
                  "its session has timed out");
}

static void streams_revocation_expired(struct timer *timer)
{
    streams_fence(container_of(timer, struct streams_member, revocation), timer,
                  "it has not given up its tasks within its max.poll.interval.ms");
}

size_t streams_member_cost(struct text id)
{
    return mem_cost(sizeof(struct streams_member)) + mem_cost(id.len);
}

/* Tasks are charged when they come into the target, so that taking them needs no admission. */
void streams_member_charge(struct streams_member *member)
{
    struct account_owner *joined = &member->group->base->joined;
    size_t n_held = member->position.assigned.n + member->position.revoking.n;
    account_refund(joined, member->charged);
    member->charged = streams_member_cost(member->id) +
                      max_u64(member->target.n, n_held) * STREAMS_TASK_COST +
                      (member->offsets.n + member->end_offsets.n) * sizeof(struct task_offset);
    account_charge(joined, member->charged);
}

struct streams_member *streams_member_new(struct streams_group *group, struct text id)
{
    struct streams_member *member = mem_zalloc(sizeof *member);
    struct groups *groups = group->groups;
    member->group = group;
    member->id = text_keep(id);
    member->process_id = text_of("");
    member->position.state = TASKS_STABLE;
    member->reports_offsets = true; /* until its first heartbeat says otherwise */
    list_init(&member->unreleased);
    parking_init(&member->parking, groups, streams_resume);
    timer_init(&member->session, groups->log->loop, streams_session_expired);
    timer_init(&member->revocation, groups->log->loop, streams_revocation_expired);
    map_insert(&group->members, &member->node, groups_hash_text(groups, id));
    streams_member_charge(member);
    if (groups->is_serving) {
        streams_read_settings(&group->settings, group->base);
        timer_set_in(&member->session, ms_to_ns(group->settings.common.session_ms));
    }
    return member;
}

void streams_member_free(struct streams_member *member)
{
    struct streams_group *group = member->group;
    parking_release(&member->parking);
    streams_member_set_position(member, &(struct task_position){ .state = TASKS_STABLE });
    streams_member_unlist(member);
    map_remove(&group->members, &member->node);
    if (group->members.n == 0) {
        text_drop(&group->shutdown_by);
    }
    for (int i = 0; i < MEMBER_RECORDS; i++) {
        streams_save(&group->base->joined, &member->saved[i], bytes_of(NULL, 0));
    }
    account_refund(&group->base->joined, member->charged);
    timer_cancel(&member->session);
    text_drop(&member->id);
    free(member->holders);
    free(member->target.at);
    free(member->offsets.at);
    free(member->end_offsets.at);
    free(member);
}

void streams_wake_all(struct streams_group *group)
{
    map_each (node, &group->members) {
        parking_wake(&container_of(node, struct streams_member, node)->parking);
    }
}

/* ---- settings and topics ----------------------------------------------------------------------*/

void streams_read_settings(struct streams_settings *settings, const struct group *group)
{
    static const struct group_setting_keys KEYS = {
        .session = GROUP_SETTING_STREAMS_SESSION_TIMEOUT_MS,
        .heartbeat = GROUP_SETTING_STREAMS_HEARTBEAT_INTERVAL_MS,
        .assignment_interval = GROUP_SETTING_STREAMS_ASSIGNMENT_INTERVAL_MS,
        .size_max = SETTING_GROUP_STREAMS_MAX_SIZE,
    };
    if (!group_settings_refresh(&settings->common, group, &KEYS)) {
        return;
    }
    const struct config_layers layers = group_config(group->groups, group->id);
    settings->n_standbys =
        (int32_t)config_group_number(&layers, GROUP_SETTING_STREAMS_NUM_STANDBY_REPLICAS);
    settings->max_warmups =
        (int32_t)config_group_number(&layers, GROUP_SETTING_STREAMS_NUM_WARMUP_REPLICAS);
    settings->initial_delay_ms =
        (int32_t)config_group_number(&layers, GROUP_SETTING_STREAMS_INITIAL_REBALANCE_DELAY_MS);
    settings->task_offset_interval_ms =
        (int32_t)config_group_number(&layers, GROUP_SETTING_STREAMS_TASK_OFFSET_INTERVAL_MS);
    settings->acceptable_lag =
        config_group_number(&layers, GROUP_SETTING_STREAMS_ACCEPTABLE_RECOVERY_LAG);
}

int64_t streams_configure(struct topology *topology, struct coord_log *log)
{
    const struct image *image = coord_image(log);
    uint64_t hash = 0;
    size_t at = 0, n = image_topic_count(image);
    loop_spend(log->loop, topology->n_topics);
    for (size_t i = 0; i < topology->n_topics; i++) {
        /* Both lists are sorted, and an application's topics are mostly neighbours. */
        struct text name = topology->topics[i].name;
        if (at < n && text_compare(text_of(image_topic_at(image, at)->name), name) < 0) {
            at = image_topic_from(image, name);
        }
        bool exists = at < n && text_is(name, image_topic_at(image, at)->name);
        const struct image_topic *topic = exists ? image_topic_at(image, at++) : NULL;
        topology->topics[i].n_partitions = topic != NULL ? topic->n_partitions : 0;
        if (topic != NULL) {
            hash = hash_bytes(hash + (uint64_t)topic->n_partitions, &topic->id, sizeof topic->id);
        }
    }
    topology_configure(topology);
    return (int64_t)hash;
}

void streams_refresh(struct streams_group *group)
{
    streams_read_settings(&group->settings, group->base);
    if (group->topics_changed && group->topology != NULL) {
        group->topics_changed = false;
        group->topics_hash = streams_configure(group->topology, group->groups->log);
    }
}

bool streams_is_outdated(const struct streams_group *group)
{
    const struct topology *topology = group->topology;
    return group->metadata_hash != group->topics_hash ||
           group->validated_epoch != (topology->is_ready ? topology->epoch : -1) ||
           group->n_standbys != group->settings.n_standbys;
}

/* ---- offsets ----------------------------------------------------------------------------------*/

static const struct topology_topic *streams_input(const struct streams_group *group,
                                                  struct text name)
{
    const struct topology_topic *topic =
        group->topology != NULL ? topology_find_topic(group->topology, name) : NULL;
    return topic != NULL && topic->reader >= 0 ? topic : NULL;
}

static bool streams_subscribes(const struct group *base, struct text topic)
{
    return base->streams->members.n > 0 && streams_input(base->streams, topic) != NULL;
}

/* An application that stops keeps offsets for the whole retention, however old they are. */
static int64_t streams_idle_since_ms(const struct group *base, const struct committed *committed)
{
    const struct streams_group *group = base->streams;
    return max_i64(committed->committed_ms, group->members.n == 0 ? group->target_ms : 0);
}

/* Returns true if the member has run the partition's task since that epoch (KIP-1251). */
static bool streams_has_run_since(const struct streams_member *member,
                                  const struct group_offset *offset, int32_t epoch)
{
    const struct topology_topic *topic = streams_input(member->group, offset->topic);
    if (topic == NULL) {
        return false;
    }
    const struct task key = { .subtopology = (uint16_t)topic->reader,
                              .partition = offset->partition };
    const struct task *task = tasks_find(&member->position.revoking, &key);
    task = task != NULL ? task : tasks_find(&member->position.assigned, &key);
    return task != NULL && task->role == TASK_ACTIVE && task->epoch <= epoch;
}

static enum kafka_error streams_check_commit(struct group *base, const struct group_commit *commit)
{
    const struct streams_group *group = base->streams;
    bool is_anonymous = commit->in_txn && commit->generation == -1 && commit->member_id.len == 0 &&
                        commit->instance_id.data == NULL;
    if (is_anonymous || (commit->generation < 0 && group->members.n == 0)) {
        return KAFKA_NONE;
    }
    const struct streams_member *member = streams_member(group, commit->member_id);
    if (member == NULL) {
        return KAFKA_UNKNOWN_MEMBER_ID;
    }
    if (!commit->in_txn && commit->version < 9) {
        return KAFKA_UNSUPPORTED_VERSION;
    }
    bool is_valid = commit->generation <= member->position.epoch;
    for (size_t i = 0; is_valid && commit->generation < member->position.epoch && i < commit->n;
         i++) {
        is_valid = streams_has_run_since(member, &commit->offsets[i], commit->generation);
    }
    if (is_valid) {
        return KAFKA_NONE;
    }
    return commit->in_txn && commit->version < 6 ? KAFKA_ILLEGAL_GENERATION
                                                 : KAFKA_STALE_MEMBER_EPOCH;
}

static enum kafka_error streams_check_fetch(const struct group *base, struct text member_id,
                                            int32_t epoch)
{
    if (member_id.data == NULL && epoch < 0) {
        return KAFKA_NONE;
    }
    const struct streams_member *member = streams_member(base->streams, member_id);
    if (member == NULL) {
        return KAFKA_UNKNOWN_MEMBER_ID;
    }
    return epoch == member->position.epoch ? KAFKA_NONE : KAFKA_STALE_MEMBER_EPOCH;
}

/* ---- the row of the kind ----------------------------------------------------------------------*/

static void streams_init(struct group *base)
{
    struct streams_group *group = mem_zalloc(sizeof *group);
    group->base = base;
    group->groups = base->groups;
    group->epoch = group->target_epoch = 1;
    group->validated_epoch = group->n_standbys = -1;
    map_init(&group->members);
    map_init(&group->instances);
    map_init(&group->holders);
    list_init(&group->unreleased);
    timer_init(&group->assign.timer, base->groups->log->loop, streams_assign);
    account_charge(&base->kept, mem_cost(sizeof *group));
    base->streams = group;
}

static void streams_free(struct group *base)
{
    struct streams_group *group = base->streams;
    streams_cancel_run(group);
    while (list_pop_front(&group->unreleased) != NULL) {
        /* So that none is woken for each member that is freed. */
    }
    map_each (node, &group->members) {
        streams_member_free(container_of(node, struct streams_member, node));
    }
    for (int i = 0; i < GROUP_RECORDS; i++) {
        streams_save(&base->kept, &group->saved[i], bytes_of(NULL, 0));
    }
    account_refund(&base->kept, mem_cost(sizeof *group) + group->arena.used);
    timer_cancel(&group->assign.timer);
    map_release(&group->members);
    map_release(&group->instances);
    map_release(&group->holders);
    arena_release(&group->arena);
    free(group);
}

/* The log may end in the middle of a change. A target that lacks tasks is made anew. */
static void streams_loaded(struct group *base)
{
    struct streams_group *group = base->streams;
    size_t n_active = 0;
    streams_decode(group);
    if (group->members.n == 0) {
        return;
    }
    streams_refresh(group);
    map_each (node, &group->members) {
        struct streams_member *member = container_of(node, struct streams_member, node);
        timer_set_in(&member->session, ms_to_ns(group->settings.common.session_ms));
        for (size_t i = 0; i < member->target.n; i++) {
            n_active += member->target.at[i].role == TASK_ACTIVE;
        }
    }
    if (group->topology != NULL && group->topology->is_ready &&
        group->epoch == group->target_epoch && n_active != group->topology->n_tasks) {
        group->n_standbys = -1; /* outdated */
    }
    group->target_is_mixed = group->epoch > group->target_epoch;
    streams_touch(group);
}

static void streams_topics_changed(struct group *base)
{
    base->streams->topics_changed = true;
    streams_touch(base->streams);
}

static enum group_state streams_state(const struct group *base)
{
    const struct streams_group *group = base->streams;
    if (group->members.n == 0) {
        return GROUP_EMPTY;
    }
    if (group->topology == NULL || group->validated_epoch != group->topology->epoch) {
        return GROUP_NOT_READY;
    }
    if (group->epoch > group->target_epoch) {
        return GROUP_ASSIGNING;
    }
    map_each (node, &group->members) {
        const struct task_position *at = &container_of(node, struct streams_member, node)->position;
        if (at->state != TASKS_STABLE || at->epoch != group->target_epoch) {
            return GROUP_RECONCILING;
        }
    }
    return GROUP_STABLE;
}

static size_t streams_n_members(const struct group *base)
{
    return base->streams->members.n;
}

static bool streams_has_records(const struct group *base)
{
    bool found = base->streams->members.n > 0;
    for (int i = 0; i < GROUP_RECORDS; i++) {
        found |= base->streams->saved[i].data != NULL;
    }
    return found;
}

static bool streams_is_unused(const struct group *base)
{
    return base->streams->members.n == 0;
}

static const char *streams_protocol_type(const struct group *base)
{
    return GROUP_TYPE_NAMES[base->kind->type];
}

static uint64_t streams_hash_saved(uint64_t seed, const struct bytes *saved, int n)
{
    uint64_t sum = 0;
    for (int i = 0; i < n; i++) {
        sum += saved[i].data ? hash_bytes(seed + (uint64_t)i, saved[i].data, saved[i].len) : 0;
    }
    return sum;
}

static uint64_t streams_hash(const struct group *base)
{
    uint64_t seed = hash_bytes(GROUP_STREAMS, base->id.data, base->id.len);
    uint64_t sum = streams_hash_saved(seed, base->streams->saved, GROUP_RECORDS);
    map_each (node, &base->streams->members) {
        const struct streams_member *member = container_of(node, struct streams_member, node);
        sum += streams_hash_saved(hash_bytes(seed, member->id.data, member->id.len), member->saved,
                                  MEMBER_RECORDS);
    }
    return sum;
}

const struct group_kind STREAMS_GROUP = {
    .type = GROUP_STREAMS,
    .init = streams_init,
    .free = streams_free,
    .loaded = streams_loaded,
    .topics_changed = streams_topics_changed,
    .state = streams_state,
    .n_members = streams_n_members,
    .has_records = streams_has_records,
    .is_unused = streams_is_unused,
    .protocol_type = streams_protocol_type,
    .subscribes = streams_subscribes,
    .idle_since_ms = streams_idle_since_ms,
    .check_commit = streams_check_commit,
    .check_fetch = streams_check_fetch,
    .put_tombstones = streams_put_tombstones,
    .hash = streams_hash,
};
