/* Classic members in a consumer group.
 *
 * A JoinGroup is the member's heartbeat: its subscription says what it owns, and the generation in
 * the reply is its member epoch. The group has no leader; SyncGroup delivers what is assigned. A
 * Heartbeat returns REBALANCE_IN_PROGRESS when the member has a step to take. Then it has to join,
 * and after that to sync, within its rebalance timeout. */
#include "consumer.h"
#include "coord/groups/classic/classic.h"

/* ---- JoinGroup --------------------------------------------------------------------------------*/

struct mixed_join {
    struct group_heartbeat base;
    struct group_join *join;
};

static void mixed_join_done(struct group_heartbeat *base, enum kafka_error error)
{
    struct group_join *join = container_of(base, struct mixed_join, base)->join;
    if (error != KAFKA_NONE) {
        struct text member_id = join->reply->member_id;
        *join->reply = join_group_response_default;
        join->reply->error = (int16_t)error;
        join->reply->member_id = error == KAFKA_MEMBER_ID_REQUIRED ? member_id : text_of("");
    }
    join->done(join);
}

static void mixed_join_respond(struct parking *parking, struct group_heartbeat *base)
{
    struct consumer_member *member = container_of(parking, struct consumer_member, core.parking);
    struct group_join *join = container_of(base, struct mixed_join, base)->join;
    int32_t limit_ms =
        (int32_t)min_i64(PARK_MAX_MS, member->metadata.classic->session_timeout_ms / 2);

    parking->resume = mixed_join_respond;
    if (consumer_awaits_target(member) && heartbeat_park(base, parking, limit_ms)) {
        return;
    }
    enum kafka_error error = consumer_advance(member);
    join->reply->generation = member->position.epoch;
    join->reply->protocol_type = join->request->protocol_type;
    join->reply->protocol_name = join->request->protocols[0].name;
    member->call.owned = NULL;
    epoch_member_touch(&member->core);
    timer_set_in(&member->core.rebalance, ms_to_ns(member->metadata.rebalance_timeout_ms));
    heartbeat_finish(base, member->group->core.groups, error);
}

static bool mixed_supports(const struct consumer_group *group, const struct join_group_request *in)
{
    for (int32_t i = 0; in->n_protocols <= GROUP_PROTOCOLS_MAX && i < in->n_protocols; i++) {
        if (consumer_all_support(group, in->protocols[i].name)) {
            return text_is(in->protocol_type, "consumer");
        }
    }
    return false;
}

/* Finds the member that the joiner is or replaces, and gives a new one its id. */
static enum kafka_error mixed_find_joiner(struct consumer_group *group, struct group_join *join,
                                          struct member_change *change)
{
    const struct join_group_request *in = join->request;
    bool is_static = in->group_instance_id.data != NULL;
    enum kafka_error error = KAFKA_NONE;
    if (in->member_id.len > MEMBER_NAME_MAX || in->group_instance_id.len > MEMBER_NAME_MAX) {
        return KAFKA_INVALID_REQUEST;
    }
    if (in->member_id.len == 0) {
        change->member_id = groups_new_member_id(
            group->core.groups, is_static ? in->group_instance_id : join->client_id, join->arena);
        change->before = consumer_instance(group, in->group_instance_id);
    } else if (is_static) {
        error = consumer_identify(group, in->member_id, in->group_instance_id, &change->before);
    } else {
        change->before = consumer_member(group, in->member_id);
    }
    if (error != KAFKA_NONE) {
        return error;
    }
    bool was_classic = change->before != NULL && member_is_classic(change->before);
    if (!mixed_supports(group, in) ||
        (!was_classic && consumer_migration_policy(group->core.groups) == 0)) {
        return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    }
    if (change->before == NULL &&
        group->core.members.n >= (size_t)epoch_group_settings(&group->core)->size_max) {
        return KAFKA_GROUP_MAX_SIZE_REACHED;
    }
    if (in->member_id.len == 0 && !is_static && join->version >= 4) {
        join->reply->member_id = change->member_id;
        return KAFKA_MEMBER_ID_REQUIRED;
    }
    return KAFKA_NONE;
}

static void mixed_read_metadata(const struct group_join *join,
                                const struct classic_subscription *subscription,
                                struct member_change *change)
{
    const struct join_group_request *in = join->request;
    struct consumer_member_value_classic *classic = arena_zalloc(join->arena, sizeof *classic);
    classic->session_timeout_ms = in->session_timeout_ms;
    classic->n_protocols = in->n_protocols;
    classic->protocols =
        arena_alloc_array(join->arena, (size_t)in->n_protocols, sizeof *classic->protocols);
    for (int32_t i = 0; i < in->n_protocols; i++) {
        classic->protocols[i].name = in->protocols[i].name;
        classic->protocols[i].metadata = in->protocols[i].metadata;
    }
    change->metadata = (struct consumer_member_value){
        .instance_id = in->group_instance_id.data == NULL && change->before != NULL
                           ? change->before->metadata.instance_id
                           : in->group_instance_id,
        .rack_id = subscription->rack_id.len > 0 ? subscription->rack_id : TEXT_NULL,
        .client_id =
            join->client_id.data ? text_head(join->client_id, GROUP_CLIENT_ID_MAX) : text_of(""),
        .client_host = join->client_host.data != NULL ? join->client_host : text_of(""),
        .topic_names = subscription->topics,
        .n_topic_names = subscription->n_topics,
        .topic_regex = text_of(""),
        .rebalance_timeout_ms = join->version == 0 || in->rebalance_timeout_ms < 0
                                    ? in->session_timeout_ms
                                    : in->rebalance_timeout_ms,
        .classic = classic,
    };
}

/* Returns true if all members have their targets, and none has yet to join or sync. */
static bool mixed_is_settled(const struct consumer_group *group)
{
    bool is_settled = CONSUMER_GROUP.state(group->core.base) == GROUP_STABLE;
    map_each (node, &group->core.members) {
        is_settled &= !timer_is_set(&container_of(node, struct epoch_member, node)->rebalance);
    }
    return is_settled;
}

/* Converts the group, whose last member of the consumer protocol the joiner has replaced. Returns
 * like consumer_join(): a stable classic group answers the joiner as its returning leader. */
static bool mixed_downgrade(struct consumer_member *member, struct mixed_join *mixed)
{
    struct group_join *join = mixed->join;
    struct consumer_group *group = member->group;
    struct groups *groups = group->core.groups;
    enum kafka_error error = consumer_advance(member);
    bool stays_stable = join->version >= 9 && mixed_is_settled(group);
    int32_t epoch = member->position.epoch;

    member->call.owned = NULL;
    if (error == KAFKA_NONE) {
        error = consumer_downgrade(group, NULL, stays_stable ? member : NULL);
    }
    if (error == KAFKA_NONE && stays_stable) {
        return false;
    }
    const struct classic_group *classic = classic_find(groups, join->request->group_id);
    join->reply->generation = epoch;
    join->reply->protocol_type = join->request->protocol_type;
    join->reply->protocol_name = classic != NULL
                                     ? arena_text(join->arena, text_of(classic->protocol))
                                     : join->request->protocols[0].name;
    /* A group that is too large for a classic record remains a consumer group. */
    heartbeat_finish(&mixed->base, groups, error == KAFKA_MESSAGE_TOO_LARGE ? KAFKA_NONE : error);
    return true;
}

bool consumer_join(struct consumer_group *group, struct group_join *join)
{
    const struct join_group_request *in = join->request;
    struct groups *groups = group->core.groups;
    struct mixed_join *mixed = arena_zalloc(join->arena, sizeof *mixed);
    struct member_change change = { .group_id = in->group_id,
                                    .member_id = in->member_id,
                                    .user = join->user };
    struct classic_subscription subscription;
    struct consumer_member *member = NULL;

    mixed->join = join;
    mixed->base.received_ns = loop_now_ns(groups->log->loop);
    mixed->base.done = mixed_join_done;
    enum kafka_error error = mixed_find_joiner(group, join, &change);
    if (error == KAFKA_NONE &&
        !classic_subscription_decode(in->protocols[0].metadata, join->arena, &subscription)) {
        error = KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    }
    /* A static member may replace the last member of the consumer protocol. */
    bool downgrades = in->member_id.len == 0 && change.before != NULL &&
                      !member_is_classic(change.before) &&
                      group->n_classic + 1 == group->core.members.n &&
                      group->core.members.n <= (size_t)groups->size_max &&
                      (consumer_migration_policy(groups) & MIGRATE_DOWN) != 0;
    if (error == KAFKA_NONE) {
        mixed_read_metadata(join, &subscription, &change);
        if (downgrades) { /* another assignor would cause a needless rebalance */
            change.metadata.server_assignor = change.before->metadata.server_assignor;
        }
        error = consumer_update(groups, &change, &member);
    }
    if (error != KAFKA_NONE) {
        heartbeat_finish(&mixed->base, groups, error);
        return true;
    }
    struct assignment owned =
        classic_subscription_owned(&subscription, coord_image(groups->log), join->arena);
    member->call.owned = arena_dup(join->arena, &owned, sizeof owned);
    join->reply->member_id = change.member_id;
    timer_cancel(&member->core.rebalance);
    if (downgrades) {
        return mixed_downgrade(member, mixed);
    }
    mixed_join_respond(&member->core.parking, &mixed->base);
    return true;
}

/* ---- SyncGroup, Heartbeat, LeaveGroup ---------------------------------------------------------*/

static enum kafka_error mixed_identify(const struct consumer_group *group, struct text member_id,
                                       struct text instance_id, int32_t generation,
                                       struct consumer_member **ret_member)
{
    enum kafka_error error = consumer_identify(group, member_id, instance_id, ret_member);
    if (error != KAFKA_NONE) {
        return error;
    }
    if (!member_is_classic(*ret_member)) {
        return KAFKA_UNKNOWN_MEMBER_ID;
    }
    return (*ret_member)->position.epoch == generation ? KAFKA_NONE : KAFKA_ILLEGAL_GENERATION;
}

static enum kafka_error mixed_demand_join(struct consumer_member *member)
{
    if (!timer_is_set(&member->core.rebalance)) {
        timer_set_in(&member->core.rebalance, ms_to_ns(member->metadata.rebalance_timeout_ms));
    }
    return KAFKA_REBALANCE_IN_PROGRESS;
}

struct mixed_sync {
    struct group_heartbeat base;
    struct group_sync *sync;
};

static void mixed_sync_done(struct group_heartbeat *base, enum kafka_error error)
{
    struct group_sync *sync = container_of(base, struct mixed_sync, base)->sync;
    if (error != KAFKA_NONE) {
        *sync->reply = sync_group_response_default;
        sync->reply->error = (int16_t)error;
    }
    sync->done(sync);
}

/* A member that has to give partitions up learns which ones, even if it is behind the target. */
static enum kafka_error mixed_sync_member(struct consumer_member *member, struct group_sync *sync)
{
    const struct sync_group_request *in = sync->request;
    const struct consumer_member_value_classic *classic = member->metadata.classic;
    const struct consumer_member_value_protocol *protocol = NULL;
    /* Right after a conversion the member may name the protocol that the classic group chose. */
    for (int32_t i = classic->n_protocols - 1; i >= 0; i--) {
        if (in->protocol_name.data == NULL ||
            text_equal(in->protocol_name, classic->protocols[i].name)) {
            protocol = &classic->protocols[i];
        }
    }
    if (protocol == NULL ||
        (in->protocol_type.data != NULL && !text_is(in->protocol_type, "consumer"))) {
        return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    }
    if (member->group->core.target_epoch > member->position.epoch &&
        member->position.state != MEMBER_UNREVOKED) {
        return mixed_demand_join(member);
    }
    sync->reply->protocol_type = in->protocol_type;
    sync->reply->protocol_name = in->protocol_name;
    sync->reply->assignment = classic_assignment_encode(member, protocol->metadata, sync->arena);
    timer_cancel(&member->core.rebalance);
    epoch_member_touch(&member->core);
    return KAFKA_NONE;
}

void consumer_sync(struct consumer_group *group, struct group_sync *sync)
{
    const struct sync_group_request *in = sync->request;
    struct mixed_sync *mixed = arena_zalloc(sync->arena, sizeof *mixed);
    struct consumer_member *member;
    enum kafka_error error =
        mixed_identify(group, in->member_id, in->group_instance_id, in->generation, &member);
    mixed->sync = sync;
    mixed->base.done = mixed_sync_done;
    heartbeat_finish(&mixed->base, group->core.groups,
                     error == KAFKA_NONE ? mixed_sync_member(member, sync) : error);
}

enum kafka_error consumer_classic_heartbeat(struct consumer_group *group,
                                            const struct heartbeat_request *in)
{
    struct consumer_member *member;
    enum kafka_error error =
        mixed_identify(group, in->member_id, in->group_instance_id, in->generation, &member);
    if (error != KAFKA_NONE) {
        return error;
    }
    epoch_member_touch(&member->core);
    return member->position.epoch < group->core.target_epoch ||
                   member->position.state == MEMBER_UNREVOKED || consumer_can_acquire(member)
               ? mixed_demand_join(member)
               : KAFKA_NONE;
}

/* An operator removes members of both protocols, and static ones by their instance id alone. */
enum kafka_error consumer_leave(struct consumer_group *group,
                                const struct leave_group_request_member *leaver)
{
    struct consumer_member *member = consumer_instance(group, leaver->group_instance_id);
    enum kafka_error error =
        member != NULL && leaver->member_id.len == 0
            ? KAFKA_NONE
            : consumer_identify(group, leaver->member_id, leaver->group_instance_id, &member);
    return error == KAFKA_NONE ? consumer_remove(&member->core) : error;
}
