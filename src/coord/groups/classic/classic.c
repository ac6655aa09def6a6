/* The classic kind of group: its record in the log, and the members that are made out of it.
 *
 * While the log is read, only the bytes of each group's last record are kept. classic_loaded()
 * makes the members out of those bytes and starts their timers; from there on the members are ahead
 * of what is saved. */
#include "classic.h"

#include <inttypes.h>

/* The invariants of a group that has just entered its state. */
static void classic_check_invariants(const struct classic_group *group)
{
    size_t n_joins = 0, n_syncs = 0, n_pending_sync = 0, n_static = 0;
    map_each (node, &group->members) {
        const struct classic_member *member = container_of(node, struct classic_member, node);
        n_joins += member->join != NULL;
        n_syncs += member->sync != NULL;
        n_pending_sync += member->pending_sync;
        n_static += member->instance_id.data != NULL;
    }
    check(n_joins == group->n_awaiting_join && n_pending_sync == group->n_pending_sync);
    check(n_static == group->instances.n);
    check((group->leader != NULL) == (group->members.n > 0));
    check(group->state == GROUP_STABLE ? n_joins == 0 : n_syncs + n_pending_sync == 0);
    if (group->state == GROUP_EMPTY) {
        check(group->members.n == 0 && group->protocol == NULL);
    } else if (group->state != GROUP_PREPARING) {
        check(group->members.n > 0 && group->protocol != NULL && group->generation > 0);
    }
}

void classic_move(struct classic_group *group, enum group_state state)
{
    group->was_empty = group->state == GROUP_EMPTY;
    state_move(GROUP_STATES, &group->state, state);
    group->state_since_ms = loop_wall_ms(group->groups->log->loop);
    classic_check_invariants(group);
    if (state == GROUP_STABLE) {
        tracks_note_assignment(group->base);
    }
}

struct classic_group *classic_find(const struct groups *groups, struct text id)
{
    const struct group *group = groups_find_kind(groups, id, &CLASSIC_GROUP);
    return group != NULL ? group->classic : NULL;
}

/* ---- the record -------------------------------------------------------------------------------*/

/* Null: the log has no record of it. */
static void classic_set_saved(struct classic_group *group, struct bytes value)
{
    struct account_owner *kept = &group->base->kept;
    if (group->saved.data != NULL) {
        account_refund(kept, mem_cost(group->saved.len));
        free((uint8_t *)group->saved.data);
        group->saved = bytes_of(NULL, 0);
    }
    if (value.data != NULL) {
        account_charge(kept, mem_cost(value.len));
        group->saved = bytes_of(mem_dup(value.data, value.len), value.len);
    }
}

void classic_apply(struct groups *groups, const struct coord_record *record)
{
    struct group_metadata_key key;
    if (!coord_decode(&coord_group_metadata_key, 0, record->key, &groups->scratch, &key)) {
        return;
    }
    struct group *base = record->value.data ? groups_make_kind(groups, key.group, &CLASSIC_GROUP)
                                            : groups_find_kind(groups, key.group, &CLASSIC_GROUP);
    if (base == NULL) {
        return;
    }
    struct classic_group *group = base->classic;
    classic_set_saved(group, record->value);
    if (record->value.data != NULL) {
        return;
    }
    if (group->state == GROUP_EMPTY) { /* what may be left is a simple group */
        free(group->protocol_type);
        group->protocol_type = NULL;
        group->generation = 0;
        map_each (node, &group->pending) { /* they join anew */
            pending_free(container_of(node, struct classic_pending, node));
        }
    }
    group_drop_if_gone(base);
}

static void classic_restore_member(struct classic_group *group,
                                   const struct group_metadata_value *value,
                                   const struct group_metadata_value_member *from)
{
    const struct member_identity identity = {
        .id = from->member_id,
        .instance_id = from->group_instance_id,
        .client_id = from->client_id,
        .client_host = from->client_host,
    };
    if (classic_member(group, from->member_id) != NULL ||
        classic_instance(group, from->group_instance_id) != NULL) {
        return; /* a duplicate: no broker writes that */
    }
    struct classic_member *member = member_new(group, &identity);
    const struct classic_protocol protocol = {
        .name = value->protocol.data != NULL ? value->protocol : text_of(""),
        .metadata = from->subscription,
    };
    member->session_ms = from->session_timeout;
    member->rebalance_ms =
        from->rebalance_timeout >= 0 ? from->rebalance_timeout : from->session_timeout;
    member_set_protocols(member, &protocol, 1);
    member_set_assignment(member, from->assignment);
    member_set_session(member, member->session_ms);
    if (text_equal(member->id, value->leader)) {
        group->leader = member;
    }
}

static void classic_restore(struct classic_group *group)
{
    struct groups *groups = group->groups;
    struct group_metadata_value value;
    int32_t version = coord_record_kind(group->saved);

    arena_reset(&groups->scratch);
    if (version < 0 || !coord_decode(&coord_group_metadata_value, (int16_t)version, group->saved,
                                     &groups->scratch, &value)) {
        diag_warn(groups->log->diag, DIAG_COORD,
                  "a group's metadata in __consumer_offsets cannot be read: its members have to "
                  "rejoin group=%.*s version=%" PRId32,
                  TEXT_ARG(group->base->id), version);
        return;
    }
    group->generation = value.generation;
    group->state_since_ms = value.current_state_timestamp;
    if (value.protocol_type.len > 0) {
        group->protocol_type = text_dup(value.protocol_type);
    }
    if (value.n_members > 0) {
        group->protocol = text_dup(value.protocol.data ? value.protocol : text_of(""));
        state_start(GROUP_STATES, &group->state, GROUP_STABLE);
    }
    for (int32_t i = 0; i < value.n_members; i++) {
        classic_restore_member(group, &value, &value.members[i]);
    }
    if (group->leader == NULL && group->members.n > 0) {
        group->leader = container_of(map_first(&group->members), struct classic_member, node);
    }
    classic_update_subscription(group);

    /* A converted group has no leader until its first rebalance, and some partitions may have no
     * owner. A group is too large if the limit has been lowered. */
    if (group->members.n > 0 &&
        (value.leader.data == NULL || group->members.n > (size_t)groups->size_max)) {
        group_note_rebalance(group->base,
                             value.leader.data == NULL ? CAUSE_CONVERTED : CAUSE_GROUP_FULL);
        classic_begin_rebalance(group);
    }
}

static void classic_loaded(struct group *base)
{
    struct classic_group *group = base->classic;
    if (group->saved.data != NULL) {
        classic_restore(group);
    }
}

/* ---- life -------------------------------------------------------------------------------------*/

static void classic_init(struct group *base)
{
    struct classic_group *group = mem_zalloc(sizeof *group);
    group->base = base;
    group->groups = base->groups;
    group->state_since_ms = -1;
    map_init(&group->members);
    map_init(&group->instances);
    map_init(&group->pending);
    list_init(&group->saves);
    arena_init(&group->subscriptions, 0);
    timer_init(&group->timer, base->groups->log->loop, classic_timed_out);
    state_start(GROUP_STATES, &group->state, GROUP_EMPTY);
    base->classic = group;
}

static void classic_free(struct group *base)
{
    struct classic_group *group = base->classic;
    struct list *it;
    enum kafka_error error = /* a group that changes its kind has its members join again */
        group->groups->is_serving ? KAFKA_REBALANCE_IN_PROGRESS : KAFKA_NOT_COORDINATOR;
    map_each (node, &group->members) {
        struct classic_member *member = container_of(node, struct classic_member, node);
        member_finish_join(member, error, member->id);
        member_finish_sync(member, error);
        member_free(member);
    }
    map_each (node, &group->pending) {
        pending_free(container_of(node, struct classic_pending, node));
    }
    while ((it = list_pop_front(&group->saves)) != NULL) {
        struct classic_save *save = container_of(it, struct classic_save, link);
        coord_wait_cancel(&save->wait);
        text_drop(&save->member_id);
        text_drop(&save->former_id);
        free(save);
    }
    classic_set_saved(group, bytes_of(NULL, 0));
    timer_cancel(&group->timer);
    map_release(&group->members);
    map_release(&group->instances);
    map_release(&group->pending);
    arena_release(&group->subscriptions);
    free(group->subscribed);
    free(group->protocol_type);
    free(group->protocol);
    free(group);
}

/* ---- the row of the kind ----------------------------------------------------------------------*/

static enum group_state classic_state(const struct group *group)
{
    return group->classic->state;
}

static size_t classic_n_members(const struct group *group)
{
    return group->classic->members.n;
}

static bool classic_has_records(const struct group *group)
{
    return group->classic->saved.data != NULL;
}

static bool classic_is_unused(const struct group *group)
{
    const struct classic_group *classic = group->classic;
    return classic->state == GROUP_EMPTY && classic->pending.n == 0 && list_empty(&classic->saves);
}

static const char *classic_protocol_type(const struct group *group)
{
    return group->classic->protocol_type != NULL ? group->classic->protocol_type : "";
}

static int64_t classic_idle_since_ms(const struct group *base, const struct committed *c)
{
    const struct classic_group *group = base->classic;
    if (group->protocol_type == NULL) {
        return group->members.n + group->pending.n == 0 ? c->committed_ms : -1;
    }
    if (group->state == GROUP_EMPTY) {
        return max_i64(group->state_since_ms, c->committed_ms);
    }
    return group->state == GROUP_STABLE && group->topics_known ? c->committed_ms : -1;
}

static enum kafka_error check_generation(const struct classic_group *group,
                                         const struct group_commit *commit)
{
    bool from_member =
        commit->generation >= 0 || commit->member_id.len > 0 || commit->instance_id.data != NULL;
    if (commit->generation < 0 && group->state == GROUP_EMPTY) {
        return KAFKA_NONE;
    }
    if (!from_member) { /* from outside, into a group with members */
        return group->state == GROUP_EMPTY || commit->in_txn ? KAFKA_NONE : KAFKA_UNKNOWN_MEMBER_ID;
    }
    enum kafka_error error = classic_check_member(group, commit->member_id, commit->instance_id);
    if (error != KAFKA_NONE) {
        return error;
    }
    if (!member_has_generation(classic_member(group, commit->member_id), commit->generation)) {
        return KAFKA_ILLEGAL_GENERATION;
    }
    return group->state == GROUP_COMPLETING && !commit->in_txn ? KAFKA_REBALANCE_IN_PROGRESS
                                                               : KAFKA_NONE;
}

static enum kafka_error classic_check_commit(struct group *group, const struct group_commit *commit)
{
    enum kafka_error error = check_generation(group->classic, commit);
    struct classic_member *member = classic_member(group->classic, commit->member_id);
    if (error == KAFKA_NONE && member != NULL) {
        member_set_session(member, member->session_ms);
    }
    return error;
}

static void classic_put_tombstones(const struct group *group, struct coord_batch *batch)
{
    const struct group_metadata_key key = { .group = group->id };
    coord_batch_add(batch, &coord_group_metadata_key, &key, NULL, 0, NULL);
}

static uint64_t classic_hash(const struct group *group)
{
    struct bytes saved = group->classic->saved;
    return saved.data != NULL
               ? hash_bytes(hash_bytes(0, group->id.data, group->id.len), saved.data, saved.len)
               : 0;
}

const struct group_kind CLASSIC_GROUP = {
    .type = GROUP_CLASSIC,
    .init = classic_init,
    .free = classic_free,
    .loaded = classic_loaded,
    .state = classic_state,
    .n_members = classic_n_members,
    .has_records = classic_has_records,
    .is_unused = classic_is_unused,
    .protocol_type = classic_protocol_type,
    .subscribes = classic_subscribes,
    .idle_since_ms = classic_idle_since_ms,
    .check_commit = classic_check_commit,
    .put_tombstones = classic_put_tombstones,
    .hash = classic_hash,
};
