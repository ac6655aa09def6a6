/* The records of streams groups in __consumer_offsets, as Kafka has them.
 *
 * Applying a record keeps its value. While the log is loaded that is all: compaction leaves records
 * in any order, and tasks mean nothing without the topology. Afterwards each value is decoded as it
 * comes. A member exists while it has a record, and so does the group; a value that cannot be read
 * counts as one with defaults, which makes its member join anew. */
#include "streams.h"

#include <chronik/wire/codec.h>

#define STANDBYS_CONFIG "num.standby.replicas"

static const struct wire_api *const GROUP_KEYS[GROUP_RECORDS] = {
    [SAVED_METADATA] = &coord_streams_metadata_key,
    [SAVED_TARGET_EPOCH] = &coord_streams_target_epoch_key,
    [SAVED_TOPOLOGY] = &coord_streams_topology_key,
};

static const struct wire_api *const MEMBER_KEYS[MEMBER_RECORDS] = {
    [SAVED_MEMBER] = &coord_streams_member_key,
    [SAVED_TARGET] = &coord_streams_target_key,
    [SAVED_CURRENT] = &coord_streams_current_key,
};

/* ---- reading ----------------------------------------------------------------------------------*/

void streams_save(struct account_owner *owner, struct bytes *saved, struct bytes value)
{
    if (saved->data != NULL) {
        account_refund(owner, mem_cost(saved->len));
        free((uint8_t *)saved->data);
    }
    *saved = value;
    if (value.data != NULL) {
        account_charge(owner, mem_cost(value.len));
        saved->data = mem_dup(value.data, value.len);
    }
}

/* Leaves defaults where there is no value that can be read. */
static void streams_read(const struct wire_api *type, struct bytes value, struct arena *arena,
                         void *out)
{
    if (!coord_decode(type, (int16_t)coord_record_kind(value), value, arena, out)) {
        wire_defaults(type->request, out);
    }
}

struct streams_member_value streams_member_value(const struct streams_member *member,
                                                 struct arena *arena)
{
    struct bytes saved = member->saved[SAVED_MEMBER];
    struct streams_member_value value;
    saved.data = arena_dup(arena, saved.data, saved.len);
    streams_read(&coord_streams_member_value, saved, arena, &value);
    return value;
}

/* The member is not listed. Of two with one instance id, the first keeps it. */
static void streams_decode_member(struct streams_member *member, struct arena *arena)
{
    struct streams_group *group = member->group;
    struct streams_member_value value;
    streams_read(&coord_streams_member_value, member->saved[SAVED_MEMBER], arena, &value);
    member->process_id = value.process_id;
    member->topology_epoch = value.topology_epoch;
    member->rebalance_ms = value.rebalance_timeout_ms;
    if (value.user_endpoint != NULL) {
        member->endpoint = *value.user_endpoint;
        group->n_endpoints++;
        group->endpoints_changed = true;
    }
    if (value.instance_id.data != NULL && streams_instance(group, value.instance_id) == NULL) {
        member->instance_id = value.instance_id;
        map_insert(&group->instances, &member->by_instance,
                   groups_hash_text(group->groups, value.instance_id));
    }
}

/* A member has a task in one role at a time. */
static struct tasks streams_decode_tasks(const struct streams_group *group,
                                         const struct task_lists lists[TASK_ROLES], int32_t epoch,
                                         struct arena *arena)
{
    struct tasks tasks = { 0 };
    size_t n = 0;
    if (group->topology != NULL) {
        tasks = topology_get_tasks(group->topology, lists, epoch, arena);
    }
    for (size_t i = 0; i < tasks.n; i++) {
        if (n == 0 || task_id(&tasks.at[n - 1]) != task_id(&tasks.at[i])) {
            tasks.at[n++] = tasks.at[i];
        }
    }
    tasks.n = n;
    return tasks;
}

static void streams_decode_target(struct streams_member *member, struct arena *arena)
{
    struct streams_target_value value;
    streams_read(&coord_streams_target_value, member->saved[SAVED_TARGET], arena, &value);
    const struct task_lists lists[] = TASK_LISTS_BY_ROLE(&value, );
    const struct tasks tasks = streams_decode_tasks(member->group, lists, 0, arena);
    free(member->target.at);
    member->target = tasks_dup(&tasks);
}

static void streams_decode_current(struct streams_member *member, struct arena *arena)
{
    struct streams_current_value value;
    streams_read(&coord_streams_current_value, member->saved[SAVED_CURRENT], arena, &value);
    const struct task_lists assigned[] = TASK_LISTS_BY_ROLE(&value, );
    const struct task_lists revoking[] = TASK_LISTS_BY_ROLE(&value, _pending_revocation);
    struct task_position position = {
        .epoch = value.member_epoch,
        .previous_epoch = value.previous_member_epoch,
        .state = value.state == TASKS_STABLE ? TASKS_STABLE : TASKS_UNRELEASED,
        .assigned = streams_decode_tasks(member->group, assigned, value.member_epoch, arena),
        .revoking = streams_decode_tasks(member->group, revoking, value.member_epoch, arena),
    };
    position.state = position.revoking.n > 0 ? TASKS_UNREVOKED : position.state;
    streams_member_set_position(member, &position);
}

static void (*const MEMBER_DECODERS[MEMBER_RECORDS])(struct streams_member *, struct arena *) = {
    [SAVED_MEMBER] = streams_decode_member,
    [SAVED_TARGET] = streams_decode_target,
    [SAVED_CURRENT] = streams_decode_current,
};

static void streams_decode_epochs(struct streams_group *group, struct arena *arena)
{
    struct streams_metadata_value metadata;
    struct streams_target_epoch_value target;
    int64_t n_standbys = -1;
    streams_read(&coord_streams_metadata_value, group->saved[SAVED_METADATA], arena, &metadata);
    streams_read(&coord_streams_target_epoch_value, group->saved[SAVED_TARGET_EPOCH], arena,
                 &target);
    for (int32_t i = 0; i < metadata.n_last_assignment_configs; i++) {
        if (text_is(metadata.last_assignment_configs[i].key, STANDBYS_CONFIG)) {
            text_to_i64(metadata.last_assignment_configs[i].value, &n_standbys);
        }
    }
    group->target_epoch = (int32_t)max_i64(1, target.assignment_epoch);
    group->target_ms = target.assignment_timestamp;
    group->epoch = (int32_t)max_i64(group->target_epoch, metadata.epoch);
    group->metadata_hash = metadata.metadata_hash;
    group->validated_epoch = metadata.validated_topology_epoch;
    group->n_standbys = (int32_t)n_standbys;
}

void streams_member_unlist(struct streams_member *member)
{
    if (member->endpoint.host.data != NULL) {
        member->group->n_endpoints--;
        member->group->endpoints_changed = true;
        member->endpoint.host = TEXT_NULL;
    }
    if (member->instance_id.data != NULL) {
        map_remove(&member->group->instances, &member->by_instance);
        member->instance_id = TEXT_NULL;
    }
}

void streams_decode(struct streams_group *group)
{
    struct arena *scratch = &group->groups->scratch;
    struct streams_heartbeat *founder = group->groups->streams_founder;
    struct bytes value = group->saved[SAVED_TOPOLOGY];
    struct text fault = TEXT_NULL;
    account_refund(&group->base->kept, group->arena.used);
    arena_release(&group->arena);
    group->topics_changed = true;
    if (value.data == NULL) {
        group->topology = NULL;
    } else if (founder != NULL && bytes_equal(founder->topology->value, value)) {
        group->topology = founder->topology; /* a large one was parsed in a job */
        arena_take(&group->arena, &founder->topology_arena);
        group->groups->streams_founder = NULL;
        group->topics_hash = founder->topics_hash;
        group->topics_changed = false;
    } else {
        group->topology = topology_parse(value, &group->arena, &fault);
    }
    account_charge(&group->base->kept, group->arena.used);
    if (fault.data != NULL) {
        diag_warn(group->groups->log->diag, DIAG_COORD,
                  "the stored topology of a streams group cannot be used: its members have to "
                  "rejoin group=%.*s reason=\"%.*s\"",
                  TEXT_ARG(group->base->id), TEXT_ARG(fault));
    }
    streams_decode_epochs(group, scratch);
    map_each (node, &group->members) {
        struct streams_member *member = container_of(node, struct streams_member, node);
        arena_reset(scratch);
        streams_member_unlist(member);
        for (int i = 0; i < MEMBER_RECORDS; i++) {
            MEMBER_DECODERS[i](member, scratch);
        }
        streams_member_charge(member);
    }
}

/* ---- applying ---------------------------------------------------------------------------------*/

static void streams_apply_to_group(struct streams_group *group, enum streams_group_record which,
                                   struct bytes value)
{
    streams_save(&group->base->kept, &group->saved[which], value);
    if (!group->groups->is_serving) {
        return;
    }
    if (which == SAVED_TOPOLOGY) {
        streams_decode(group);
        return;
    }
    int64_t hash = group->metadata_hash;
    streams_decode_epochs(group, &group->groups->scratch);
    if (which == SAVED_TARGET_EPOCH) {
        group->target_is_mixed = false;
        streams_wake_all(group);
    } else {
        group->endpoints_changed |= group->n_endpoints > 0 && hash != group->metadata_hash;
        streams_touch(group);
    }
}

static void streams_apply_to_member(struct streams_group *group, struct text id,
                                    enum streams_member_record which, struct bytes value)
{
    struct streams_member *member = streams_member(group, id);
    bool has_records = false;
    if (member == NULL && value.data == NULL) {
        return;
    }
    if (member == NULL) {
        member = streams_member_new(group, id);
    }
    if (which == SAVED_MEMBER) {
        streams_member_unlist(member);
    }
    streams_save(&group->base->joined, &member->saved[which], value);
    for (int i = 0; i < MEMBER_RECORDS; i++) {
        has_records |= member->saved[i].data != NULL;
    }
    if (!has_records) {
        streams_member_free(member);
    } else if (group->groups->is_serving) {
        MEMBER_DECODERS[which](member, &group->groups->scratch);
        streams_member_charge(member);
    }
}

/* The place of a kind among `n` keys, or -1. */
static int streams_find_key(const struct wire_api *const *keys, int n, int32_t kind)
{
    while (--n >= 0 && keys[n]->key != kind) {
    }
    return n;
}

/* The keys of a group have one layout, and those of a member add its id. */
void streams_apply(struct groups *groups, const struct coord_record *record)
{
    int32_t kind = coord_record_kind(record->key);
    int of_group = streams_find_key(GROUP_KEYS, GROUP_RECORDS, kind);
    int of_member = streams_find_key(MEMBER_KEYS, MEMBER_RECORDS, kind);
    struct streams_member_key key;
    if ((of_group < 0 && of_member < 0) ||
        !coord_decode(of_group >= 0 ? GROUP_KEYS[of_group] : MEMBER_KEYS[of_member], 0, record->key,
                      &groups->scratch, &key)) {
        return;
    }
    struct group *base = record->value.data != NULL
                             ? groups_make_kind(groups, key.group, &STREAMS_GROUP)
                             : groups_find_kind(groups, key.group, &STREAMS_GROUP);
    if (base == NULL) {
        return;
    }
    if (of_group >= 0) {
        streams_apply_to_group(base->streams, of_group, record->value);
    } else {
        streams_apply_to_member(base->streams, key.member, of_member, record->value);
    }
    if (!STREAMS_GROUP.has_records(base)) {
        group_revert(base);
    }
}

/* ---- writing ----------------------------------------------------------------------------------*/

static void streams_put(struct coord_batch *batch, const struct wire_api *key_type,
                        struct text group_id, struct text member_id,
                        const struct wire_api *value_type, const void *value)
{
    const struct streams_member_key key = { .group = group_id, .member = member_id };
    coord_batch_add(batch, key_type, &key, value_type, 0, value);
}

void streams_put_next_epoch(struct coord_batch *batch, const struct streams_group *group)
{
    const struct topology *topology = group->topology;
    struct streams_metadata_value_config standbys = {
        .key = text_of(STANDBYS_CONFIG),
        .value = arena_printf(&batch->arena, "%d", group->settings.n_standbys),
    };
    struct streams_metadata_value value = streams_metadata_value_default;
    value.epoch = group->epoch + 1;
    value.metadata_hash = group->topics_hash;
    value.validated_topology_epoch = topology != NULL && topology->is_ready ? topology->epoch : -1;
    value.last_assignment_configs = &standbys;
    value.n_last_assignment_configs = 1;
    streams_put(batch, GROUP_KEYS[SAVED_METADATA], group->base->id, TEXT_NULL,
                &coord_streams_metadata_value, &value);
}

void streams_put_target_epoch(struct coord_batch *batch, const struct streams_group *group,
                              int32_t epoch)
{
    const struct streams_target_epoch_value value = {
        .assignment_epoch = epoch,
        .assignment_timestamp = loop_wall_ms(group->groups->log->loop),
    };
    streams_put(batch, GROUP_KEYS[SAVED_TARGET_EPOCH], group->base->id, TEXT_NULL,
                &coord_streams_target_epoch_value, &value);
}

void streams_put_topology(struct coord_batch *batch, struct text group_id,
                          const struct topology *topology)
{
    streams_put(batch, GROUP_KEYS[SAVED_TOPOLOGY], group_id, TEXT_NULL, NULL, NULL);
    batch->records[batch->n - 1].value = topology->value;
    batch->bytes += topology->value.len;
}

void streams_put_member(struct coord_batch *batch, const struct streams_group *group,
                        struct text id, const struct streams_member_value *value)
{
    streams_put(batch, MEMBER_KEYS[SAVED_MEMBER], group->base->id, id, &coord_streams_member_value,
                value);
}

void streams_put_target(struct coord_batch *batch, const struct streams_group *group,
                        struct text id, const struct tasks *target)
{
    struct streams_target_value value;
    TASK_LISTS_PUT_BY_ROLE(&value, , group->topology, target, &batch->arena);
    streams_put(batch, MEMBER_KEYS[SAVED_TARGET], group->base->id, id, &coord_streams_target_value,
                &value);
}

void streams_put_current(struct coord_batch *batch, const struct streams_group *group,
                         struct text id, const struct task_position *position)
{
    struct streams_current_value value = {
        .member_epoch = position->epoch,
        .previous_member_epoch = position->previous_epoch,
        .state = (int8_t)position->state,
    };
    TASK_LISTS_PUT_BY_ROLE(&value, , group->topology, &position->assigned, &batch->arena);
    TASK_LISTS_PUT_BY_ROLE(&value, _pending_revocation, group->topology, &position->revoking,
                           &batch->arena);
    streams_put(batch, MEMBER_KEYS[SAVED_CURRENT], group->base->id, id,
                &coord_streams_current_value, &value);
}

void streams_put_member_tombstones(struct coord_batch *batch, const struct streams_member *member)
{
    for (int i = MEMBER_RECORDS - 1; i >= 0; i--) {
        streams_put(batch, MEMBER_KEYS[i], member->group->base->id, member->id, NULL, NULL);
    }
}

void streams_put_tombstones(const struct group *base, struct coord_batch *batch)
{
    static const enum streams_group_record ORDER[] = { SAVED_TARGET_EPOCH, SAVED_METADATA,
                                                       SAVED_TOPOLOGY };
    check(base->streams->members.n == 0);
    for (size_t i = 0; i < countof(ORDER); i++) {
        streams_put(batch, GROUP_KEYS[ORDER[i]], base->id, TEXT_NULL, NULL, NULL);
    }
}

enum kafka_error streams_append(struct groups *groups, struct coord_batch *batch)
{
    size_t bytes = batch->bytes, n = batch->n;
    enum kafka_error error = groups_append(groups, batch);
    coord_batch_release(batch);
    loop_spend(groups->log->loop, 10 * n + bytes / 5); /* a unit for each task */
    return error;
}
