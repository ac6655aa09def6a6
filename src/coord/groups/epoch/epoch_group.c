/* The members of a consumer, share or streams group, their sessions, and the group's life. */
#include "epoch_group.h"

#include <inttypes.h>

/* ---- finding members --------------------------------------------------------------------------*/

static bool epoch_member_is(const struct map_node *node, const void *id)
{
    return text_equal(container_of(node, struct epoch_member, node)->id, *(const struct text *)id);
}

struct epoch_member *epoch_member_find(const struct epoch_group *group, struct text id)
{
    struct map_node *node =
        map_find(&group->members, groups_hash_text(group->groups, id), epoch_member_is, &id);
    return node != NULL ? container_of(node, struct epoch_member, node) : NULL;
}

static bool epoch_instance_is(const struct map_node *node, const void *id)
{
    return text_equal(container_of(node, struct epoch_member, by_instance)->instance_id,
                      *(const struct text *)id);
}

struct epoch_member *epoch_instance_find(const struct epoch_group *group, struct text instance_id)
{
    if (instance_id.data == NULL) {
        return NULL;
    }
    uint64_t hash = groups_hash_text(group->groups, instance_id);
    struct map_node *node = map_find(&group->instances, hash, epoch_instance_is, &instance_id);
    return node != NULL ? container_of(node, struct epoch_member, by_instance) : NULL;
}

static void epoch_member_clear_instance(struct epoch_member *member)
{
    if (member != NULL && member->instance_id.data != NULL) {
        map_remove(&member->group->instances, &member->by_instance);
        member->instance_id = TEXT_NULL;
    }
}

void epoch_member_set_instance(struct epoch_member *member, struct text instance_id)
{
    struct epoch_group *group = member->group;
    epoch_member_clear_instance(member);
    if (instance_id.data == NULL) {
        return;
    }
    epoch_member_clear_instance(epoch_instance_find(group, instance_id)); /* of a damaged log */
    member->instance_id = instance_id;
    map_insert(&group->instances, &member->by_instance,
               groups_hash_text(group->groups, instance_id));
    check(group->instances.n <= group->members.n);
}

/* ---- sessions ---------------------------------------------------------------------------------*/

void epoch_member_touch(struct epoch_member *member)
{
    check(member->group->groups->is_serving);
    int32_t ms = member->session_ms != 0 ? member->session_ms
                                         : epoch_group_settings(member->group)->session_ms;
    timer_set_in(&member->session, ms_to_ns(ms));
    member->removal = CAUSE_LEFT; /* an earlier removal may have failed */
}

/* Thousands of sessions may end at once, some time after a coordinator has moved. */
static void epoch_member_expire(struct epoch_member *member, struct timer *timer,
                                enum group_cause cause, const char *why)
{
    enum { EXPIRY_UNITS = 40 };
    struct epoch_group *group = member->group;
    struct groups *groups = group->groups;
    uint32_t suppressed;
    if (loop_is_spent(timer->loop)) {
        timer_set_in(timer, NS_PER_MS);
        return;
    }
    loop_spend(timer->loop, EXPIRY_UNITS);
    if (diag_allow(&groups->silent, loop_now_ns(timer->loop), NS_PER_S, &suppressed)) {
        diag_info(groups->log->diag, DIAG_COORD,
                  "removing a member from its group: %s group=%.*s member=%.*s others=%" PRIu32,
                  why, TEXT_ARG(group->base->id), TEXT_ARG(member->id), suppressed);
    }
    timer_set_in(timer, ms_to_ns(GROUP_RETRY_MS)); /* the removal may fail */
    member->removal = cause;
    group->kind->remove(member);
}

static void epoch_session_expired(struct timer *timer)
{
    epoch_member_expire(container_of(timer, struct epoch_member, session), timer,
                        CAUSE_SESSION_TIMEOUT, "its session has timed out");
}

static void epoch_rebalance_expired(struct timer *timer)
{
    epoch_member_expire(container_of(timer, struct epoch_member, rebalance), timer,
                        CAUSE_REVOKE_TIMEOUT,
                        "it has not rebalanced within its max.poll.interval.ms");
}

/* ---- adding and removing members --------------------------------------------------------------*/

void epoch_member_note_change(const struct epoch_member *member, enum group_cause cause)
{
    const struct epoch_group *group = member->group;
    /* A running rebalance keeps its first cause, unless the group's only member changes. */
    struct group_change change = {
        .cause = cause,
        .member_id = member->id,
        .begins_rebalance = group->groups->began_rebalance ||
                            (group->groups->raised_epoch && group->members.n == 1),
    };
    if (member->metadata_record != 0) {
        group->kind->name_client(member, &change);
    }
    group_note_change(group->base, &change);
}

struct epoch_member *epoch_member_new(struct epoch_group *group, struct text id)
{
    struct groups *groups = group->groups;
    struct epoch_member *member = mem_zalloc(group->kind->member_size);
    member->group = group;
    member->id = text_keep(id);
    timer_init(&member->session, groups->log->loop, epoch_session_expired);
    timer_init(&member->rebalance, groups->log->loop, epoch_rebalance_expired);
    parking_init(&member->parking, groups);
    map_insert(&group->members, &member->node, groups_hash_text(groups, id));
    group->kind->member_init(member);
    if (groups->is_serving) {
        epoch_member_touch(member);
    }
    return member;
}

void epoch_member_free(struct epoch_member *member)
{
    parking_release(&member->parking);
    epoch_member_clear_instance(member);
    map_remove(&member->group->members, &member->node);
    member->group->kind->member_release(member);
    timer_cancel(&member->session);
    timer_cancel(&member->rebalance);
    text_drop(&member->id);
    free(member);
}

/* The epoch comes first: it keeps the group alive, whatever records the log had of it. An empty
 * group needs no assignor, so its target epoch rises at once. */
enum kafka_error epoch_member_remove(struct epoch_member *member)
{
    struct epoch_group *group = member->group;
    struct coord_batch batch = { 0 };
    int32_t epoch = epoch_next(group->epoch);
    size_t n_left = group->members.n - 1;

    group->kind->put_epoch(&batch, group, epoch);
    epoch_put_member_tombstones(&batch, member);
    if (group->kind->put_unused != NULL) {
        group->kind->put_unused(&batch, member);
    }
    if (n_left == 0) {
        epoch_put_target_epoch(&batch, group->kind, group->base->id, epoch,
                               loop_wall_ms(group->groups->log->loop));
    }
    enum kafka_error error = epoch_append(group->groups, &batch);
    check(error != KAFKA_NONE || (group->members.n == n_left && group->epoch == epoch));
    if (group->members.n == 0) {
        assign_cancel(group);
    }
    assign_schedule(group);
    return error;
}

/* The group epoch comes last: after a failure, or a change of coordinator, the restart is still
 * due. */
void epoch_group_restart(struct epoch_group *group)
{
    struct groups *groups = group->groups;
    struct group *base = group->base;
    const struct group_kind *kind = base->kind;
    struct coord_batch batch = { 0 };
    struct text id = arena_text(&batch.arena, base->id);
    enum kafka_error error = KAFKA_NONE;

    check(group->assign.run == NULL);
    while (error == KAFKA_NONE && base != NULL && group->members.n > 0) {
        struct epoch_member *member =
            container_of(map_first(&group->members), struct epoch_member, node);
        member->removal = CAUSE_EPOCH_LIMIT;
        error = group->kind->remove(member);
        base = groups_find_kind(groups, id, kind); /* it may have become a classic group */
    }
    if (error == KAFKA_NONE && base != NULL) {
        epoch_put_target_epoch(&batch, group->kind, id, GROUP_EPOCH_RESTART,
                               loop_wall_ms(groups->log->loop));
        group->kind->put_epoch(&batch, group, GROUP_EPOCH_RESTART);
        error = groups_append(groups, &batch);
    }
    if (error == KAFKA_NONE) {
        diag_info(groups->log->diag, DIAG_COORD,
                  "a group epoch has reached its limit: the members join again group=%.*s",
                  TEXT_ARG(id));
    } else if (base != NULL) {
        timer_set_in(&group->assign.timer, ms_to_ns(GROUP_RETRY_MS));
    }
    coord_batch_release(&batch);
}

/* ---- the group --------------------------------------------------------------------------------*/

void epoch_group_new(struct group *base)
{
    const struct epoch_kind *kind = base->kind->core;
    struct epoch_group *group = base->core = mem_zalloc(kind->group_size);
    group->base = base;
    group->groups = base->groups;
    group->kind = kind;
    group->epoch = group->target_epoch = 1;
    map_init(&group->members);
    map_init(&group->instances);
    assign_init(group);
    account_charge(&base->kept, mem_cost(kind->group_size));
}

void epoch_group_close(struct epoch_group *group)
{
    assign_cancel(group);
    map_each (node, &group->members) {
        epoch_member_free(container_of(node, struct epoch_member, node));
    }
}

void epoch_group_free(struct epoch_group *group)
{
    check(group->members.n + group->instances.n == 0);
    check(group->assign.run == NULL && !timer_is_set(&group->assign.timer));
    map_release(&group->members);
    map_release(&group->instances);
    account_refund(&group->base->kept, mem_cost(group->kind->group_size));
    free(group);
}

/* The log may end in the middle of a target, and topics may have changed. */
void epoch_group_loaded(struct group *base)
{
    struct epoch_group *group = base->core;
    map_each (node, &group->members) {
        epoch_member_touch(container_of(node, struct epoch_member, node));
    }
    group->target_is_partial = group->members.n > 0 && group->epoch > group->target_epoch;
    assign_schedule(group);
}

const struct group_settings *epoch_group_settings(struct epoch_group *group)
{
    group_settings_refresh(&group->settings, group->base, &group->kind->settings);
    return &group->settings;
}

void epoch_group_wake(struct epoch_group *group)
{
    map_each (node, &group->members) {
        parking_wake(&container_of(node, struct epoch_member, node)->parking);
    }
}

enum group_state epoch_group_state(const struct group *base)
{
    const struct epoch_group *group = base->core;
    if (group->members.n == 0) {
        return GROUP_EMPTY;
    }
    if (group->epoch > group->target_epoch) {
        return GROUP_ASSIGNING;
    }
    map_each (node, &group->members) {
        if (!group->kind->is_reconciled(container_of(node, struct epoch_member, node))) {
            return GROUP_RECONCILING;
        }
    }
    return GROUP_STABLE;
}

size_t epoch_group_n_members(const struct group *base)
{
    return base->core->members.n;
}

bool epoch_group_has_records(const struct group *base)
{
    return base->core->n_records > 0;
}

bool epoch_group_is_unused(const struct group *base)
{
    return base->core->members.n == 0;
}

const char *epoch_group_protocol_type(const struct group *base)
{
    return GROUP_TYPE_NAMES[base->kind->type];
}

uint64_t epoch_group_hash(const struct group *base)
{
    return base->core->hash;
}
