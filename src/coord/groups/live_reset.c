/* Resets the offsets of a running group (chronik/coord/live_reset.h).
 *
 * The removal of the members precedes the offsets in the log, so no coordinator has the new offsets
 * together with an old member. That stops every commit that names an old membership. A client can
 * also send an old position without a membership, or after it has joined again. Each new offset
 * therefore has a guard, which is part of its record. */
#include "classic/classic.h"
#include "consumer/consumer.h"

#include <chronik/coord/live_reset.h>
#include <chronik/meta/features.h>

enum {
    GUARD_MIN_MS = 5 * 60 * 1000, /* the default of max.poll.interval.ms */
    GUARD_MAX_MS = 60 * 60 * 1000,
    LIVE_RESET_MEMBERS_MAX = 2000,
    LIVE_RESET_BYTES_MAX = 512 << 10, /* of the offsets' records, which must fit into one batch */
    LIVE_RESET_UNITS = 40,            /* of a member or an offset, for loop_spend() */
};

/* ---- the guard --------------------------------------------------------------------------------*/

static int64_t guard_now_s(const struct groups *groups)
{
    return loop_wall_ms(groups->log->loop) / 1000;
}

bool group_has_guards(const struct group *group)
{
    return group != NULL && group->guarded_until_s > 0 &&
           group->guarded_until_s > guard_now_s(group->groups);
}

bool groups_is_guarded(const struct groups *groups, struct text group_id)
{
    return group_has_guards(groups_find(groups, group_id));
}

/* Returns NULL unless the offset has a guard. A clock that has gone back cannot prolong a guard
 * beyond twice its limit. */
static const struct committed *guard_find(const struct group *group, struct text topic,
                                          int32_t partition)
{
    const struct committed *c = offsets_find(group, topic, partition);
    int64_t left_s = c != NULL ? c->guarded_until_s - guard_now_s(group->groups) : 0;
    return left_s > 0 && left_s <= 2 * GUARD_MAX_MS / 1000 &&
                   !offset_is_stale(image_topic(coord_image(group->groups->log), topic), c)
               ? c
               : NULL;
}

/* An old position lies below the new offset after a skip, but above it after a rewind. There only
 * the sender's membership tells an old position from progress. No transaction may precede the
 * record of the first fetch, which would replace the transaction's offset. */
static bool guard_admits(const struct committed *c, const struct group_commit *commit,
                         int64_t offset)
{
    if ((c->guard & GUARD_FETCHED) == 0) {
        return offset == c->offset && !commit->in_txn;
    }
    return offset == c->offset ||
           (offset > c->offset && (commit->generation > 0 || (c->guard & GUARD_REWOUND) == 0));
}

enum kafka_error guard_check(const struct group *group, const struct group_commit *commit,
                             const struct group_offset *offset)
{
    const struct committed *c = guard_find(group, offset->topic, offset->partition);
    bool has_epochs = group->kind == &CONSUMER_GROUP;
    /* A member that has rejoined in the background may have old positions of any partition. */
    const struct consumer_member *member =
        has_epochs ? consumer_member(group->consumer, commit->member_id) : NULL;
    if ((c == NULL || guard_admits(c, commit, offset->offset)) &&
        (member == NULL || consumer_has_held(member, offset, commit->generation))) {
        return KAFKA_NONE;
    }
    return has_epochs && commit->version >= (commit->in_txn ? 6 : 9) ? KAFKA_STALE_MEMBER_EPOCH
                                                                     : KAFKA_ILLEGAL_GENERATION;
}

/* Returns true if the group has committed a higher offset, or is about to. */
static bool live_reset_rewinds(const struct group *group, const struct group_offset *to)
{
    struct group_offset from;
    return pending_exceeds(group, to) ||
           (groups_offset(group->groups, group->id, to->topic, to->partition, &from) &&
            to->offset < from.offset);
}

void guard_put(const struct group *group, const struct group_commit *commit,
               const struct group_offset *offset, struct offset_commit_value *value)
{
    const struct committed *guarded = guard_find(group, offset->topic, offset->partition);
    if (commit->guarded_until_s > 0) {
        /* A repeated request finds its own offset, and keeps the direction. */
        value->guarded_until_s = commit->guarded_until_s;
        value->guard = (int8_t)((live_reset_rewinds(group, offset) ? GUARD_REWOUND : 0) |
                                (guarded != NULL ? guarded->guard & GUARD_REWOUND : 0));
    } else if (guarded != NULL && guarded->offset == offset->offset && !commit->is_from_tool) {
        value->guarded_until_s = guarded->guarded_until_s;
        value->guard = (int8_t)guarded->guard;
    }
}

enum kafka_error groups_note_fetch(struct groups *groups, struct text group_id, struct text topic,
                                   int32_t partition)
{
    const struct group *group = groups_find(groups, group_id);
    const struct committed *c = guard_find(group, topic, partition);
    if (c == NULL || (c->guard & GUARD_FETCHED) != 0 || group->kind->n_members(group) == 0) {
        return KAFKA_NONE;
    }
    struct coord_batch batch = { 0 };
    struct committed *fetched = arena_dup(&batch.arena, c, offset_size(c));
    fetched->guard |= GUARD_FETCHED;
    offset_put_again(&batch, group_id, topic, fetched);
    loop_spend(groups->log->loop, LIVE_RESET_UNITS);
    return epoch_append(groups, &batch);
}

/* ---- the reset --------------------------------------------------------------------------------*/

/* Returns the longest time for which a member may work without noticing its removal. */
static int32_t live_reset_poll_interval_ms(const struct group *group)
{
    int64_t longest = 0;
    if (group->kind == &CLASSIC_GROUP) {
        return classic_rebalance_ms(group->classic);
    }
    map_each (node, &group->core->members) {
        const struct consumer_member *member =
            container_of(node, struct consumer_member, core.node);
        longest = max_i64(longest, member->metadata.rebalance_timeout_ms);
    }
    return (int32_t)longest;
}

static bool live_reset_is_of_streams(const struct group *group)
{
    const struct classic_member *leader =
        group->kind == &CLASSIC_GROUP ? group->classic->leader : NULL;
    return group->kind->type == GROUP_STREAMS ||
           (leader != NULL && text_is(leader->protocols[0].name, "stream"));
}

/* A cooperative member that learns of its removal from a JoinGroup response may keep its positions.
 * franz-go sends that request after every refused commit. */
static bool live_reset_may_keep_positions(const struct group *group)
{
    const struct classic_group *classic = group->kind == &CLASSIC_GROUP ? group->classic : NULL;
    if (classic == NULL || classic->protocol == NULL ||
        strstr(classic->protocol, "cooperative") == NULL) {
        return false;
    }
    map_each (node, &classic->members) {
        if (!container_of(node, struct classic_member, node)->drops_positions) {
            return true;
        }
    }
    return classic->state != GROUP_STABLE;
}

static bool live_reset_may_lose_members(const struct group *group)
{
    if (group->kind != &CONSUMER_GROUP) {
        return false;
    }
    map_each (node, &group->core->members) {
        const struct consumer_member *member =
            container_of(node, struct consumer_member, core.node);
        if (!member->rejoins && member->position.epoch != EPOCH_LEAVE_STATIC) {
            return true;
        }
    }
    return false;
}

void groups_note_library(struct groups *groups, struct text group_id, struct text member_id)
{
    const struct classic_group *group = classic_find(groups, group_id);
    struct classic_member *member = group != NULL ? classic_member(group, member_id) : NULL;
    if (member != NULL) {
        member->drops_positions = true;
    }
}

/* Returns the reason why the group cannot be reset while it runs, or NULL. */
static const char *live_reset_refusal(const struct group *group, const struct group_commit *commit)
{
    size_t bytes = 0;
    bool rewinds = false;
    for (const struct group_offset *to = commit->offsets; to < commit->offsets + commit->n; to++) {
        rewinds |= live_reset_rewinds(group, to);
        bytes += group->id.len + to->topic.len + to->metadata.len + sizeof(struct committed);
    }
    if (group->kind->type == GROUP_SHARE) {
        return "it is a share group, whose members hold records instead of positions";
    }
    if (live_reset_is_of_streams(group)) {
        return "it belongs to Kafka Streams, whose state stores depend on the offsets";
    }
    if (!group_is_of_consumers(group)) {
        return *group->kind->protocol_type(group) == '\0'
                   ? "no consumer has joined it, and consumers that assign partitions to "
                     "themselves would not notice the reset"
                   : "its members are not consumers";
    }
    if (group->kind == &CONSUMER_GROUP && group->consumer->n_classic > 0) {
        return "its members use both group protocols, and some of them would fail to rejoin";
    }
    if (live_reset_may_keep_positions(group)) {
        return "it has a cooperative assignor, with which only the Java and librdkafka members of "
               "a stable group are known to give up their positions";
    }
    if (live_reset_may_lose_members(group)) {
        return "with the consumer protocol, only Java, librdkafka and franz-go are known to "
               "rejoin, and a member has sent this coordinator no heartbeat of those libraries";
    }
    if (rewinds && group->commits_anonymously) {
        return "its transactions may commit without a member id, as those of KafkaJS do, so an "
               "old commit could undo a move backwards";
    }
    if (group->kind->n_members(group) > LIVE_RESET_MEMBERS_MAX || bytes > LIVE_RESET_BYTES_MAX) {
        return "it has more than 2,000 members, or the offsets take more than 512 KiB";
    }
    return NULL;
}

static enum kafka_error live_reset_remove_members(struct group *group)
{
    enum kafka_error error = KAFKA_NONE;
    if (group->kind == &CLASSIC_GROUP) {
        return classic_remove_all(group->classic, CAUSE_RESET);
    }
    while (error == KAFKA_NONE && group->core->members.n > 0) {
        struct epoch_member *member =
            container_of(map_first(&group->core->members), struct epoch_member, node);
        member->removal = CAUSE_RESET;
        error = epoch_member_remove(member);
    }
    return error;
}

enum kafka_error groups_reset_live(struct groups *groups, struct live_reset *reset)
{
    struct group_commit *commit = &reset->commit;
    struct group *group = groups_find(groups, commit->group_id);
    check(commit->n <= LIVE_RESET_MAX);
    if (image_level(coord_image(groups->log)) < LEVEL_OF_LIVE_RESETS) {
        reset->refusal = "the cluster needs format level 17: see chronikctl upgrade";
        return KAFKA_UNSUPPORTED_VERSION;
    }
    if (group == NULL) {
        return KAFKA_GROUP_ID_NOT_FOUND;
    }
    for (size_t i = 0; i < commit->n; i++) {
        if (!reset->may_rewind[i] && live_reset_rewinds(group, &commit->offsets[i])) {
            reset->refusal = "the group has meanwhile committed a higher offset, or has one in an "
                             "open transaction: the move may be done or unnecessary, so check "
                             "chronikctl group describe first";
            return KAFKA_OFFSET_OUT_OF_RANGE;
        }
    }
    if ((reset->refusal = live_reset_refusal(group, commit)) != NULL) {
        return KAFKA_POLICY_VIOLATION;
    }
    reset->n_members = (int32_t)group->kind->n_members(group);
    reset->guard_ms =
        (int32_t)min_i64(max_i64(live_reset_poll_interval_ms(group), GUARD_MIN_MS), GUARD_MAX_MS);
    enum kafka_error error = offsets_check_all(group, commit);
    if (error != KAFKA_NONE || reset->only_validates) {
        return error;
    }
    loop_spend(groups->log->loop, LIVE_RESET_UNITS * (commit->n + (size_t)reset->n_members));
    if ((error = live_reset_remove_members(group)) != KAFKA_NONE) {
        return error;
    }
    check(group->kind->state(group) == GROUP_EMPTY);
    commit->member_id = text_of("");
    commit->generation = -1;
    commit->retention_ms = -1;
    commit->is_from_tool = true;
    commit->guarded_until_s = guard_now_s(groups) + reset->guard_ms / 1000;
    reset->kept_ms = kept_resets_put(groups, group->id, RESET_MOVED, commit->offsets, commit->n);
    error = groups_commit(groups, commit);
    for (size_t i = 0; i < commit->n && error == KAFKA_NONE; i++) {
        error = commit->errors[i];
    }
    return error;
}
