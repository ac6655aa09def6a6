/* The streams kind of group: its members, the holders of its tasks, and the row of
 * functions by which offsets and administration treat it like any group. */
#include "streams.h"

#include <chronik/meta/image.h>

/* ---- finding ----------------------------------------------------------------------------------*/

struct streams_group *streams_find(const struct groups *groups, struct text id)
{
    const struct group *base = groups_find_kind(groups, id, &STREAMS_GROUP);
    return base != NULL ? base->streams : NULL;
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
    return map_find(&group->holders, hash_u64(group->core.groups->seed, task_id(task)),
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
            parking_wake(&container_of(it, struct streams_member, unreleased)->core.parking);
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
                   hash_u64(group->core.groups->seed, task_id(holder->task)));
    }
    list_remove(&member->unreleased);
    if (now->state == TASKS_UNRELEASED) {
        list_push_back(&group->unreleased, &member->unreleased);
    }
    timer_cancel(&member->core.rebalance);
    if (now->revoking.n > 0) {
        timer_set_in(&member->core.rebalance, ms_to_ns(member->rebalance_ms));
    }
}

/* ---- members ----------------------------------------------------------------------------------*/

size_t streams_member_cost(struct text id)
{
    return mem_cost(sizeof(struct streams_member)) + mem_cost(id.len);
}

/* Tasks are charged when they come into the target, so that taking them needs no admission. */
void streams_member_charge(struct streams_member *member)
{
    struct account_owner *joined = &member->group->core.base->joined;
    size_t n_held = member->position.assigned.n + member->position.revoking.n;
    account_refund(joined, member->charged);
    member->charged = streams_member_cost(member->core.id) +
                      max_u64(member->target.n, n_held) * STREAMS_TASK_COST +
                      (member->offsets.n + member->end_offsets.n) * sizeof(struct task_offset);
    account_charge(joined, member->charged);
}

static void streams_member_init(struct epoch_member *core)
{
    struct streams_member *member = container_of(core, struct streams_member, core);
    core->parking.resume = streams_resume;
    member->group = core->group->base->streams;
    member->process_id = text_of("");
    member->position.state = TASKS_STABLE;
    member->reports_offsets = true; /* until its first heartbeat says otherwise */
    list_init(&member->unreleased);
    streams_member_charge(member);
}

static void streams_member_release(struct epoch_member *core)
{
    struct streams_member *member = container_of(core, struct streams_member, core);
    struct streams_group *group = member->group;
    streams_member_set_position(member, &(struct task_position){ .state = TASKS_STABLE });
    streams_member_unlist(member);
    if (group->core.members.n == 0) {
        text_drop(&group->shutdown_by);
    }
    for (int i = 0; i < MEMBER_RECORDS; i++) {
        streams_save(&group->core.base->joined, &member->saved[i], bytes_of(NULL, 0));
    }
    account_refund(&group->core.base->joined, member->charged);
    free(member->holders);
    free(member->target.at);
    free(member->offsets.at);
    free(member->end_offsets.at);
}

static bool streams_member_is_reconciled(const struct epoch_member *core)
{
    const struct task_position *at = &container_of(core, struct streams_member, core)->position;
    return at->state == TASKS_STABLE && at->epoch == core->group->target_epoch;
}

/* ---- settings and topics ----------------------------------------------------------------------*/

void streams_read_settings(struct streams_group *group)
{
    struct streams_settings *settings = &group->settings;
    uint64_t version = epoch_group_settings(&group->core)->version;
    if (settings->version == version) {
        return;
    }
    const struct config_layers layers = group_config(group->core.groups, group->core.base->id);
    settings->version = version;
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
    streams_read_settings(group);
    if (group->topics_changed && group->topology != NULL) {
        group->topics_changed = false;
        group->topics_hash = streams_configure(group->topology, group->core.groups->log);
    }
}

bool streams_is_outdated(const struct streams_group *group)
{
    const struct topology *topology = group->topology;
    return group->core.metadata_hash != group->topics_hash ||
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
    return base->streams->core.members.n > 0 && streams_input(base->streams, topic) != NULL;
}

/* An application that stops keeps offsets for the whole retention, however old they are. */
static int64_t streams_idle_since_ms(const struct group *base, const struct committed *committed)
{
    const struct streams_group *group = base->streams;
    return max_i64(committed->committed_ms, group->core.members.n == 0 ? group->core.target_ms : 0);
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
    if (is_anonymous || (commit->generation < 0 && group->core.members.n == 0)) {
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
    epoch_group_new(base);
    struct streams_group *group = base->streams;
    group->validated_epoch = group->n_standbys = -1;
    map_init(&group->holders);
    list_init(&group->unreleased);
}

static void streams_free(struct group *base)
{
    struct streams_group *group = base->streams;
    while (list_pop_front(&group->unreleased) != NULL) {
        /* So that none is woken for each member that is freed. */
    }
    epoch_group_close(&group->core);
    check(group->holders.n + group->n_endpoints == 0);
    streams_save(&base->kept, &group->saved_topology, bytes_of(NULL, 0));
    account_refund(&base->kept, group->arena.used);
    map_release(&group->holders);
    arena_release(&group->arena);
    epoch_group_free(&group->core);
}

/* The log may end in the middle of a change. A target that lacks tasks is made anew. */
static void streams_loaded(struct group *base)
{
    struct streams_group *group = base->streams;
    size_t n_active = 0;
    streams_decode(group);
    epoch_group_loaded(base);
    if (group->core.members.n == 0) {
        return;
    }
    streams_refresh(group);
    map_each (node, &group->core.members) {
        struct streams_member *member = container_of(node, struct streams_member, core.node);
        for (size_t i = 0; i < member->target.n; i++) {
            n_active += member->target.at[i].role == TASK_ACTIVE;
        }
    }
    if (group->topology != NULL && group->topology->is_ready &&
        group->core.epoch == group->core.target_epoch && n_active != group->topology->n_tasks) {
        group->n_standbys = -1; /* outdated */
    }
}

static void streams_topics_changed(struct group *base)
{
    base->streams->topics_changed = true;
    assign_schedule(&base->streams->core);
}

static enum group_state streams_state(const struct group *base)
{
    const struct streams_group *group = base->streams;
    bool is_ready = group->topology != NULL && group->validated_epoch == group->topology->epoch;
    return is_ready || group->core.members.n == 0 ? epoch_group_state(base) : GROUP_NOT_READY;
}

static void streams_name_client(const struct epoch_member *core, struct group_change *change)
{
    const struct streams_member *member = container_of(core, struct streams_member, core);
    const struct streams_member_value value =
        streams_member_value(member, &core->group->groups->scratch);
    change->client_id = value.client_id;
    change->client_host = value.client_host;
}

static const struct epoch_kind STREAMS_CORE = {
    .group_size = sizeof(struct streams_group),
    .member_size = sizeof(struct streams_member),
    .settings = {
        .session = GROUP_SETTING_STREAMS_SESSION_TIMEOUT_MS,
        .heartbeat = GROUP_SETTING_STREAMS_HEARTBEAT_INTERVAL_MS,
        .assignment_interval = GROUP_SETTING_STREAMS_ASSIGNMENT_INTERVAL_MS,
        .size_max = SETTING_GROUP_STREAMS_MAX_SIZE,
    },
    .records = STREAMS_RECORDS,
    .assign = &STREAMS_ASSIGN,
    .member_init = streams_member_init,
    .member_release = streams_member_release,
    .name_client = streams_name_client,
    .remove = epoch_member_remove,
    .put_epoch = streams_put_epoch,
    .is_reconciled = streams_member_is_reconciled,
};

const struct group_kind STREAMS_GROUP = {
    .type = GROUP_STREAMS,
    .core = &STREAMS_CORE,
    .init = streams_init,
    .free = streams_free,
    .loaded = streams_loaded,
    .topics_changed = streams_topics_changed,
    .state = streams_state,
    .n_members = epoch_group_n_members,
    .has_records = epoch_group_has_records,
    .is_unused = epoch_group_is_unused,
    .protocol_type = epoch_group_protocol_type,
    .subscribes = streams_subscribes,
    .idle_since_ms = streams_idle_since_ms,
    .check_commit = streams_check_commit,
    .check_fetch = streams_check_fetch,
    .put_tombstones = streams_put_tombstones,
    .hash = epoch_group_hash,
};
