/* The records of streams groups in __consumer_offsets, as Kafka has them.
 *
 * Applying a topology, or a record of a member, keeps its value. While the log is loaded that is
 * all: compaction leaves records in any order, and tasks mean nothing without the topology.
 * Afterwards each value is decoded as it comes. One that cannot be read counts as one with
 * defaults, which makes its member join anew. */
#include "streams.h"

#include <chronik/coord/consumer_record.h> /* generated from src/coord/schema/consumer.rec */
#include <chronik/wire/codec.h>

#define STANDBYS_CONFIG "num.standby.replicas"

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

/* The member is not listed. */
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
    epoch_member_set_instance(&member->core, value.instance_id);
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

void streams_member_unlist(struct streams_member *member)
{
    if (member->endpoint.host.data != NULL) {
        check(member->group->n_endpoints > 0);
        member->group->n_endpoints--;
        member->group->endpoints_changed = true;
        member->endpoint.host = TEXT_NULL;
    }
    epoch_member_set_instance(&member->core, TEXT_NULL);
}

void streams_decode(struct streams_group *group)
{
    struct arena *scratch = &group->core.groups->scratch;
    struct streams_heartbeat *founder = group->core.groups->streams_founder;
    struct bytes value = group->saved_topology;
    struct text fault = TEXT_NULL;
    account_refund(&group->core.base->kept, group->arena.used);
    arena_release(&group->arena);
    group->topics_changed = true;
    if (value.data == NULL) {
        group->topology = NULL;
    } else if (founder != NULL && bytes_equal(founder->topology->value, value)) {
        group->topology = founder->topology; /* a large one was parsed in a job */
        arena_take(&group->arena, &founder->topology_arena);
        group->core.groups->streams_founder = NULL;
        group->topics_hash = founder->topics_hash;
        group->topics_changed = false;
    } else {
        group->topology = topology_parse(value, &group->arena, &fault);
    }
    account_charge(&group->core.base->kept, group->arena.used);
    if (fault.data != NULL) {
        diag_warn(group->core.groups->log->diag, DIAG_COORD,
                  "the stored topology of a streams group cannot be used: its members have to "
                  "rejoin group=%.*s reason=\"%.*s\"",
                  TEXT_ARG(group->core.base->id), TEXT_ARG(fault));
    }
    map_each (node, &group->core.members) {
        struct streams_member *member = container_of(node, struct streams_member, core.node);
        arena_reset(scratch);
        streams_member_unlist(member);
        for (int i = 0; i < MEMBER_RECORDS; i++) {
            MEMBER_DECODERS[i](member, scratch);
        }
        streams_member_charge(member);
    }
}

/* ---- applying ---------------------------------------------------------------------------------*/

static void streams_apply_epoch(const struct epoch_record *r)
{
    const struct streams_metadata_value *value = r->value;
    struct streams_group *group = r->group->base->streams;
    int64_t n_standbys = -1;
    for (int32_t i = 0; i < value->n_last_assignment_configs; i++) {
        if (text_is(value->last_assignment_configs[i].key, STANDBYS_CONFIG)) {
            text_to_i64(value->last_assignment_configs[i].value, &n_standbys);
        }
    }
    group->n_standbys = (int32_t)n_standbys;
    group->validated_epoch = r->hash != 0 ? value->validated_topology_epoch : -1;
    group->endpoints_changed |=
        group->n_endpoints > 0 && value->metadata_hash != r->group->metadata_hash;
    epoch_apply_epoch(r->group, value->epoch, value->metadata_hash);
    if (r->group->groups->is_serving) {
        assign_schedule(r->group);
    }
}

static void streams_apply_topology(const struct epoch_record *r)
{
    struct streams_group *group = r->group->base->streams;
    streams_save(&r->group->base->kept, &group->saved_topology, r->bytes);
    if (r->group->groups->is_serving) {
        streams_decode(group);
    }
}

static void streams_apply_to_member(const struct epoch_record *r)
{
    struct streams_member *member = container_of(r->member, struct streams_member, core);
    unsigned which = r->type - RECORD_MEMBER;
    if (which == SAVED_MEMBER) {
        streams_member_unlist(member);
    }
    streams_save(&r->group->base->joined, &member->saved[which], r->bytes);
    if (r->group->groups->is_serving) {
        MEMBER_DECODERS[which](member, &r->group->groups->scratch);
        streams_member_charge(member);
    }
}

const struct epoch_record_row STREAMS_RECORDS[RECORD_TYPES] = {
    [RECORD_EPOCH] = { &coord_streams_metadata_key, &coord_streams_metadata_value,
                       .apply = streams_apply_epoch },
    [RECORD_TARGET_EPOCH] = { &coord_streams_target_epoch_key, &coord_consumer_target_epoch_value,
                              .apply = epoch_apply_target_epoch },
    [RECORD_TOPICS] = { &coord_streams_topology_key, .apply = streams_apply_topology,
                        .is_raw = true },
    [RECORD_MEMBER] = { &coord_streams_member_key, &coord_streams_member_value,
                        .apply = streams_apply_to_member, .is_raw = true },
    [RECORD_TARGET] = { &coord_streams_target_key, &coord_streams_target_value,
                        .apply = streams_apply_to_member, .is_raw = true },
    [RECORD_CURRENT] = { &coord_streams_current_key, &coord_streams_current_value,
                         .apply = streams_apply_to_member, .is_raw = true },
};

/* ---- writing ----------------------------------------------------------------------------------*/

void streams_put_epoch(struct coord_batch *batch, struct epoch_group *core, int32_t epoch)
{
    struct streams_group *group = container_of(core, struct streams_group, core);
    streams_refresh(group);
    const struct topology *topology = group->topology;
    struct streams_metadata_value_config standbys = {
        .key = text_of(STANDBYS_CONFIG),
        .value = arena_printf(&batch->arena, "%d", group->settings.n_standbys),
    };
    struct streams_metadata_value value = streams_metadata_value_default;
    value.epoch = epoch;
    value.metadata_hash = group->topics_hash;
    value.validated_topology_epoch = topology != NULL && topology->is_ready ? topology->epoch : -1;
    value.last_assignment_configs = &standbys;
    value.n_last_assignment_configs = 1;
    epoch_put(batch, &STREAMS_RECORDS[RECORD_EPOCH], group->core.base->id, TEXT_NULL, &value);
}

void streams_put_topology(struct coord_batch *batch, struct text group_id,
                          const struct topology *topology)
{
    epoch_put(batch, &STREAMS_RECORDS[RECORD_TOPICS], group_id, TEXT_NULL, NULL);
    batch->records[batch->n - 1].value = topology->value;
    batch->bytes += topology->value.len;
}

void streams_put_member(struct coord_batch *batch, const struct streams_group *group,
                        struct text id, const struct streams_member_value *value)
{
    epoch_put(batch, &STREAMS_RECORDS[RECORD_MEMBER], group->core.base->id, id, value);
}

void streams_put_target(struct coord_batch *batch, const struct streams_group *group,
                        struct text id, const struct tasks *target)
{
    struct streams_target_value value;
    TASK_LISTS_PUT_BY_ROLE(&value, , group->topology, target, &batch->arena);
    epoch_put(batch, &STREAMS_RECORDS[RECORD_TARGET], group->core.base->id, id, &value);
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
    epoch_put(batch, &STREAMS_RECORDS[RECORD_CURRENT], group->core.base->id, id, &value);
}

void streams_put_tombstones(const struct group *base, struct coord_batch *batch)
{
    check(base->core->members.n == 0);
    epoch_put_tombstone(batch, base->core, RECORD_TARGET_EPOCH);
    epoch_put_tombstone(batch, base->core, RECORD_EPOCH);
    epoch_put_tombstone(batch, base->core, RECORD_TOPICS);
}

enum kafka_error streams_append(struct groups *groups, struct coord_batch *batch)
{
    size_t bytes = batch->bytes, n = batch->n;
    enum kafka_error error = epoch_append(groups, batch);
    loop_spend(groups->log->loop, 10 * n + bytes / 5); /* a unit for each task */
    return error;
}
