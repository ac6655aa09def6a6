/* ConsumerGroupHeartbeat.
 *
 * The request is checked, the member is written if it has changed, and it takes its next step. Then
 * the reply goes out, or is parked:
 *
 *   a join             until a target has the member, and briefly for its partitions to be free
 *   any other request  if the member owns exactly what is assigned to it: until that changes
 *
 * A member that has something to do is never parked, as it cannot send while it waits. */
#include "consumer.h"

#include <chronik/base/pattern.h>

enum { RELEASE_WAIT_MS = 700, OWNED_EXCESS_MAX = 5000 };

#define HEARTBEAT_REFUSE(heartbeat, error, ...)                                                    \
    ((heartbeat)->base.message = arena_printf((heartbeat)->base.arena, __VA_ARGS__), (error))

/* ---- checks -----------------------------------------------------------------------------------*/

static bool consumer_is_blank(struct text text)
{
    return text.data != NULL && text_trim(text).len == 0;
}

static const char *consumer_join_fault(const struct consumer_group_heartbeat_request *in)
{
    if (in->rebalance_timeout_ms == -1) {
        return "RebalanceTimeoutMs must be provided in first request.";
    }
    if (in->n_topic_partitions != 0) {
        return "TopicPartitions must be empty when (re-)joining.";
    }
    if (in->n_subscribed_topic_names < 0 && in->subscribed_topic_regex.data == NULL) {
        return "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when "
               "(re-)joining.";
    }
    return NULL;
}

static const char *consumer_size_fault(const struct consumer_group_heartbeat_request *in)
{
    size_t bytes = 0;
    for (int32_t i = 0; i < in->n_subscribed_topic_names && i < CONSUMER_TOPICS_MAX; i++) {
        bytes += in->subscribed_topic_names[i].len;
    }
    if (in->n_subscribed_topic_names > CONSUMER_TOPICS_MAX || bytes > NAMES_BYTES_MAX) {
        return "A member may name at most 4000 topics, of 800 KiB in all. Subscribe by a pattern "
               "that the broker resolves: in Java a SubscriptionPattern, not a Pattern.";
    }
    if (in->member_id.len > MEMBER_NAME_MAX || in->instance_id.len > MEMBER_NAME_MAX ||
        in->rack_id.len > MEMBER_NAME_MAX) {
        return "MemberId, InstanceId and RackId may have at most 2000 bytes.";
    }
    return NULL;
}

enum kafka_error consumer_heartbeat_check(struct consumer_heartbeat *heartbeat)
{
    const struct consumer_group_heartbeat_request *in = heartbeat->request;
    int32_t epoch = in->member_epoch;
    bool needs_id = heartbeat->base.version >= 1 || epoch > 0 || epoch == EPOCH_LEAVE;
    const char *fault = NULL;
    if (needs_id && consumer_is_blank(in->member_id)) {
        fault = "MemberId can't be empty.";
    } else if (consumer_is_blank(in->group_id)) {
        fault = "GroupId can't be empty.";
    } else if (consumer_is_blank(in->instance_id)) {
        fault = "InstanceId can't be empty.";
    } else if (consumer_is_blank(in->rack_id)) {
        fault = "RackId can't be empty.";
    } else if (epoch == EPOCH_LEAVE_STATIC && in->instance_id.data == NULL) {
        fault = "InstanceId can't be null.";
    } else if (epoch < EPOCH_LEAVE_STATIC) {
        fault = "MemberEpoch is invalid.";
    } else if (epoch == EPOCH_JOIN) {
        fault = consumer_join_fault(in);
    }
    heartbeat->base.message = text_of(fault != NULL ? fault : consumer_size_fault(in));
    return heartbeat->base.message.data != NULL ? KAFKA_INVALID_REQUEST : KAFKA_NONE;
}

static enum kafka_error consumer_check_subscription(struct groups *groups,
                                                    struct consumer_heartbeat *heartbeat)
{
    enum { SHOWN_MAX = 200 };
    const struct consumer_group_heartbeat_request *in = heartbeat->request;
    const struct consumer_group *group = consumer_find(groups, in->group_id);
    struct text source = in->subscribed_topic_regex;
    if (in->server_assignor.data != NULL &&
        !consumer_offers_assignor(groups, in->server_assignor)) {
        struct config_layers config = coord_config(groups->log);
        return HEARTBEAT_REFUSE(heartbeat, KAFKA_UNSUPPORTED_ASSIGNOR,
                                "ServerAssignor %.*s is not supported. Supported assignors: %.*s.",
                                TEXT_ARG(text_head(in->server_assignor, SHOWN_MAX)),
                                TEXT_ARG(config_text(&config, SETTING_GROUP_CONSUMER_ASSIGNORS)));
    }
    if (in->member_epoch < 0 || source.len == 0 ||
        (group != NULL && consumer_regex(group, source) != NULL)) {
        return KAFKA_NONE;
    }
    const char *fault = pattern_fault(source);
    if (fault == NULL) {
        return KAFKA_NONE;
    }
    return HEARTBEAT_REFUSE(heartbeat, KAFKA_INVALID_REGULAR_EXPRESSION,
                            "SubscribedTopicRegex `%.*s` is not a valid regular expression: %s.",
                            TEXT_ARG(text_head(source, SHOWN_MAX)), fault);
}

/* Returns true if the request lists far more partitions than the member holds. */
static bool consumer_claims_too_much(const struct member_position *at,
                                     const struct consumer_group_heartbeat_request *in)
{
    int64_t left = (int64_t)(at->assigned.n + at->revoking.n) + OWNED_EXCESS_MAX;
    for (int32_t i = 0; i < in->n_topic_partitions && left >= 0; i++) {
        left -= max_i64(in->topic_partitions[i].n_partitions, 1);
    }
    return left < 0;
}

/* The member's partitions that the request lists as owned; NULL: there is no list. One entry of no
 * topic stands for all others in the list, so that a long list needs no sorting. */
static const struct assignment *consumer_owned(const struct consumer_member *member,
                                               const struct consumer_heartbeat *heartbeat)
{
    const struct consumer_group_heartbeat_request *in = heartbeat->request;
    struct arena *arena = heartbeat->base.arena;
    if (in->n_topic_partitions < 0) {
        return NULL;
    }
    struct assignment held =
        assignment_union(&member->position.assigned, &member->position.revoking, arena);
    struct assignment *owned = arena_zalloc(arena, sizeof *owned);
    bool *is_listed = arena_zalloc_array(arena, held.n, sizeof *is_listed);
    owned->at = arena_alloc_array(arena, held.n + 1, sizeof *owned->at);
    for (int32_t t = 0; t < in->n_topic_partitions; t++) {
        const struct consumer_group_heartbeat_request_topic *topic = &in->topic_partitions[t];
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct assigned *found =
                assignment_find(&held, &topic->topic_id, topic->partitions[i]);
            if (found != NULL) {
                is_listed[found - held.at] = true;
            } else {
                owned->at[0] = (struct assigned){ .partition = -1 };
                owned->n = 1;
            }
        }
    }
    for (size_t i = 0; i < held.n; i++) {
        if (is_listed[i]) {
            owned->at[owned->n++] = held.at[i];
        }
    }
    return owned;
}

/* ---- the reply --------------------------------------------------------------------------------*/

static void consumer_reply(struct consumer_member *member, struct consumer_heartbeat *heartbeat)
{
    const struct consumer_group_heartbeat_request *in = heartbeat->request;
    struct consumer_group_heartbeat_response *out = heartbeat->reply;
    const struct assignment *assigned = &member->position.assigned;
    struct arena *arena = heartbeat->base.arena;
    /* A client sends everything after an error or a timeout: it may have missed a reply. */
    bool is_full = in->rebalance_timeout_ms != -1 && in->n_topic_partitions >= 0 &&
                   (in->n_subscribed_topic_names >= 0 || in->subscribed_topic_regex.data != NULL);
    const struct group_settings *settings = epoch_group_settings(&member->group->core);
    int32_t interval_ms = group_heartbeat_interval_ms(member->group->core.groups, settings);

    if (heartbeat->base.pauses_after_reply && !settings->heartbeat_is_set) {
        interval_ms -= interval_ms / 2; /* its heartbeat is parked for about the rest */
    }
    out->member_id = arena_text(arena, member->core.id);
    out->member_epoch = member->position.epoch;
    out->heartbeat_interval_ms = member->core.parking.interval_ms = interval_ms;
    if (is_full || member->call.assignment_changed) {
        struct consumer_group_heartbeat_response_assignment *to = out->assignment =
            arena_zalloc(arena, sizeof *to);
        to->topic_partitions = arena_alloc_array(arena, assignment_count_topics(assigned),
                                                 sizeof *to->topic_partitions);
        for (struct assigned_topic t = { 0 }; assignment_next_topic(assigned, &t, arena);) {
            to->topic_partitions[to->n_topic_partitions++] =
                (struct consumer_group_heartbeat_response_topic){ .topic_id = t.id,
                                                                  .partitions = t.partitions,
                                                                  .n_partitions = t.n };
        }
    }
    /* An OffsetFetch that waits behind this heartbeat has the epoch from before it. */
    member->lagging_epoch = heartbeat->base.is_hurried ? member->lagging_epoch : 0;
    member->call.owned = NULL;
    epoch_member_touch(&member->core);
    heartbeat_finish(&heartbeat->base, member->group->core.groups, KAFKA_NONE);
}

/* How long the reply may wait for news. */
static int32_t consumer_park_ms(const struct consumer_member *member,
                                const struct consumer_heartbeat *heartbeat)
{
    const struct member_position *at = &member->position;
    if (member->call.known_epoch == EPOCH_JOIN) {
        /* Given a part, the client would fetch its offsets. That request releases its next
         * heartbeat, and the other partitions would wait for the one after it. */
        return at->state == MEMBER_UNRELEASED ? RELEASE_WAIT_MS : 0;
    }
    return member->is_acknowledged && !member->call.assignment_changed && at->revoking.n == 0
               ? parking_limit_ms(&member->core.parking, &heartbeat->base)
               : 0;
}

static void consumer_respond(struct parking *parking, struct group_heartbeat *base)
{
    struct consumer_member *member = container_of(parking, struct consumer_member, core.parking);
    struct consumer_heartbeat *heartbeat = container_of(base, struct consumer_heartbeat, base);
    struct member_call *call = &member->call;
    bool joins = call->known_epoch == EPOCH_JOIN;
    /* The session of a member whose join is parked must not end. */
    int32_t join_ms =
        (int32_t)min_i64(PARK_MAX_MS, epoch_group_settings(&member->group->core)->session_ms / 2);

    parking->resume = consumer_respond;
    if (joins && consumer_awaits_target(member) && heartbeat_park(base, parking, join_ms)) {
        return;
    }
    /* Steps wait for the whole target, except for those that the client reports only once. */
    bool may_release = call->owned != NULL && member->position.state == MEMBER_UNREVOKED;
    if (joins || call->resubscribed || may_release || !member->group->core.target_is_partial) {
        enum kafka_error error = consumer_advance(member);
        if (error != KAFKA_NONE) {
            heartbeat_finish(base, member->group->core.groups, error);
            return;
        }
    }
    if (call->owned != NULL) {
        member->is_acknowledged = assignment_equal(call->owned, &member->position.assigned);
    } else if (call->assignment_changed) {
        member->is_acknowledged = false;
    }
    if (heartbeat_park(base, parking,
                       (int32_t)min_i64(consumer_park_ms(member, heartbeat), join_ms))) {
        member->lagging_epoch = call->known_epoch;
    } else {
        consumer_reply(member, heartbeat);
    }
}

/* ---- the member -------------------------------------------------------------------------------*/

static enum kafka_error consumer_not_found(struct groups *groups,
                                           struct consumer_heartbeat *heartbeat)
{
    struct text id = text_head(heartbeat->request->group_id, GROUP_ID_MAX);
    return HEARTBEAT_REFUSE(heartbeat, KAFKA_GROUP_ID_NOT_FOUND,
                            groups_find(groups, heartbeat->request->group_id) != NULL
                                ? "Group %.*s is not a consumer group."
                                : "Consumer group %.*s not found.",
                            TEXT_ARG(id));
}

/* Converts a classic group with members, and finds the member that the joiner is or replaces. */
static enum kafka_error consumer_find_joiner(struct groups *groups,
                                             struct consumer_heartbeat *heartbeat,
                                             struct member_change *change)
{
    const struct consumer_group_heartbeat_request *in = heartbeat->request;
    struct group *base = groups_find(groups, in->group_id);
    if (base != NULL && base->kind != &CONSUMER_GROUP && !group_may_change_kind(base)) {
        struct text reason = TEXT_NULL;
        if (base->kind->type != GROUP_CLASSIC) {
            return consumer_not_found(groups, heartbeat);
        }
        enum kafka_error error = consumer_upgrade(base, &reason);
        if (error != KAFKA_NONE) {
            return reason.data == NULL
                       ? error
                       : HEARTBEAT_REFUSE(
                             heartbeat, error,
                             "Cannot upgrade classic group %.*s to consumer group because %.*s.",
                             TEXT_ARG(text_head(in->group_id, GROUP_ID_MAX)), TEXT_ARG(reason));
        }
    }
    if (in->member_id.len == 0) {
        uint8_t random[16];
        char text[UUID_TEXT_LEN + 1];
        loop_random(groups->log->loop, random, sizeof random);
        struct uuid id = uuid_from_random(random);
        change->member_id = arena_text(heartbeat->base.arena, text_of(uuid_format(&id, text)));
    }
    const struct consumer_group *group = consumer_find(groups, in->group_id);
    if (group == NULL) {
        return KAFKA_NONE;
    }
    struct consumer_member *self = consumer_member(group, change->member_id);
    struct consumer_member *holder = consumer_instance(group, in->instance_id);
    if (holder != NULL && holder != self &&
        (self != NULL ||
         (holder->position.epoch != EPOCH_LEAVE_STATIC && !member_is_classic(holder)))) {
        return HEARTBEAT_REFUSE(heartbeat, KAFKA_UNRELEASED_INSTANCE_ID,
                                "Static member %.*s with instance id %.*s cannot join the group "
                                "because the instance id is owned by member %.*s.",
                                TEXT_ARG(change->member_id), TEXT_ARG(in->instance_id),
                                TEXT_ARG(text_head(holder->core.id, MEMBER_NAME_MAX)));
    }
    change->before = holder != NULL ? holder : self;
    return KAFKA_NONE;
}

static enum kafka_error consumer_find_sender(struct groups *groups,
                                             struct consumer_heartbeat *heartbeat,
                                             struct consumer_member **ret_member)
{
    const struct consumer_group_heartbeat_request *in = heartbeat->request;
    const struct consumer_group *group = consumer_find(groups, in->group_id);
    if (group == NULL) {
        return consumer_not_found(groups, heartbeat);
    }
    enum kafka_error error = consumer_identify(group, in->member_id, in->instance_id, ret_member);
    if (error == KAFKA_UNKNOWN_MEMBER_ID) {
        return HEARTBEAT_REFUSE(heartbeat, error, "Member %.*s is not a member of group %.*s.",
                                TEXT_ARG(in->member_id),
                                TEXT_ARG(text_head(in->group_id, GROUP_ID_MAX)));
    }
    if (error == KAFKA_FENCED_INSTANCE_ID) {
        return HEARTBEAT_REFUSE(
            heartbeat, error, "Static member %.*s with instance id %.*s was fenced by a later one.",
            TEXT_ARG(in->member_id), TEXT_ARG(in->instance_id));
    }
    return KAFKA_NONE;
}

/* Null in a request means "as before". */
static void consumer_merge_metadata(const struct consumer_heartbeat *heartbeat,
                                    struct member_change *change)
{
    const struct consumer_group_heartbeat_request *in = heartbeat->request;
    const struct group_heartbeat *base = &heartbeat->base;
    struct consumer_member_value *to = &change->metadata;
    *to = change->before != NULL ? change->before->metadata : NO_METADATA;
    to->classic = NULL;
    to->client_id =
        base->client_id.data ? text_head(base->client_id, GROUP_CLIENT_ID_MAX) : text_of("");
    to->client_host = base->client_host.data != NULL ? base->client_host : text_of("");
    to->instance_id = in->instance_id.data != NULL ? in->instance_id : to->instance_id;
    to->rack_id = in->rack_id.data != NULL ? in->rack_id : to->rack_id;
    to->server_assignor = in->server_assignor.data ? in->server_assignor : to->server_assignor;
    if (in->subscribed_topic_regex.data != NULL) {
        to->topic_regex = in->subscribed_topic_regex;
    } else if (to->topic_regex.data == NULL) {
        to->topic_regex = text_of("");
    }
    if (in->rebalance_timeout_ms != -1) {
        to->rebalance_timeout_ms = in->rebalance_timeout_ms;
    }
    if (in->n_subscribed_topic_names >= 0) {
        size_t n = (size_t)in->n_subscribed_topic_names;
        to->topic_names = arena_alloc_array(base->arena, n, sizeof *to->topic_names);
        for (size_t i = 0; i < n; i++) {
            to->topic_names[i] = in->subscribed_topic_names[i];
        }
        to->n_topic_names = (int32_t)topic_names_sort(to->topic_names, n);
    }
}

/* A static member that is away keeps its partitions until its session ends. They count as its own
 * since epoch 0, whatever epoch its successor begins with. */
static enum kafka_error consumer_leave_static(struct consumer_member *member)
{
    struct coord_batch batch = { 0 };
    const struct assignment none = { 0 };
    struct member_position to = {
        .epoch = EPOCH_LEAVE_STATIC,
        .previous_epoch = member->position.previous_epoch,
        .assigned = assignment_union(&member->position.assigned, &none, &batch.arena),
    };
    for (size_t i = 0; i < to.assigned.n; i++) {
        to.assigned.at[i].epoch = 0;
    }
    parking_evict(&member->core.parking, KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    member->lagging_epoch = 0;
    consumer_put_position(&batch, member->group->core.base->id, member->core.id, &to);
    enum kafka_error error = epoch_append(member->group->core.groups, &batch);
    return error;
}

static enum kafka_error consumer_decide_leave(struct groups *groups,
                                              struct consumer_heartbeat *heartbeat)
{
    const struct consumer_group_heartbeat_request *in = heartbeat->request;
    struct consumer_member *member;
    enum kafka_error error = consumer_find_sender(groups, heartbeat, &member);
    if (error != KAFKA_NONE) {
        return error;
    }
    heartbeat->reply->member_id = in->member_id;
    heartbeat->reply->member_epoch = in->member_epoch;
    return in->member_epoch == EPOCH_LEAVE_STATIC ? consumer_leave_static(member)
                                                  : consumer_remove(&member->core);
}

static enum kafka_error consumer_decide_stay(struct groups *groups,
                                             struct consumer_heartbeat *heartbeat,
                                             struct consumer_member **ret_member)
{
    static const struct assignment NOTHING = { 0 };
    const struct consumer_group_heartbeat_request *in = heartbeat->request;
    const struct assignment *owned = &NOTHING;
    struct member_change change = { .group_id = in->group_id,
                                    .member_id = in->member_id,
                                    .user = heartbeat->base.client.user };
    enum kafka_error error = in->member_epoch == EPOCH_JOIN
                                 ? consumer_find_joiner(groups, heartbeat, &change)
                                 : consumer_find_sender(groups, heartbeat, &change.before);
    if (error != KAFKA_NONE) {
        return error;
    }
    if (in->member_epoch != EPOCH_JOIN) {
        const struct member_position *at = &change.before->position;
        if (consumer_claims_too_much(at, in)) {
            return HEARTBEAT_REFUSE(heartbeat, KAFKA_FENCED_MEMBER_EPOCH,
                                    "The member lists thousands of partitions that it does not "
                                    "hold. It must abandon all its partitions and rejoin.");
        }
        owned = consumer_owned(change.before, heartbeat);
        if (position_check(at, in->member_epoch, owned) != KAFKA_NONE) {
            return HEARTBEAT_REFUSE(heartbeat, KAFKA_FENCED_MEMBER_EPOCH,
                                    "The member has epoch %d, and the coordinator has %d for it. "
                                    "The member must abandon all its partitions and rejoin.",
                                    (int)in->member_epoch, (int)at->epoch);
        }
    }
    consumer_merge_metadata(heartbeat, &change);
    loop_spend(groups->log->loop, 30 + (uint64_t)max_i64(in->n_subscribed_topic_names, 0) / 2);
    error = consumer_update(groups, &change, ret_member);
    if (error == KAFKA_GROUP_MAX_SIZE_REACHED) {
        return HEARTBEAT_REFUSE(heartbeat, error,
                                "The consumer group has reached group.consumer.max.size.");
    }
    if (error == KAFKA_NONE) {
        (*ret_member)->call.known_epoch = in->member_epoch;
        (*ret_member)->call.owned = owned;
        (*ret_member)->lagging_epoch = 0;
        (*ret_member)->rejoins = heartbeat->base.rejoins;
        consumer_regex_touch(*ret_member, &heartbeat->base);
    }
    return error;
}

void consumer_heartbeat(struct groups *groups, struct consumer_heartbeat *heartbeat)
{
    struct consumer_member *member = NULL;
    enum kafka_error error = consumer_check_subscription(groups, heartbeat);
    if (error == KAFKA_NONE) {
        error = heartbeat->request->member_epoch < 0
                    ? consumer_decide_leave(groups, heartbeat)
                    : consumer_decide_stay(groups, heartbeat, &member);
    }
    if (member != NULL) {
        consumer_respond(&member->core.parking, &heartbeat->base);
    } else {
        heartbeat_finish(&heartbeat->base, groups, error);
    }
}
