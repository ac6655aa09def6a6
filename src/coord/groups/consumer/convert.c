/* Converting a group with members between the classic and the consumer protocol, and the formats in
 * which classic consumers name their topics and partitions.
 *
 * Up: the members keep their ids and partitions, and the generation becomes every epoch. Down: a
 * rebalance begins, in which a leader takes over. That rebalance is not in the log, so the record
 * has a generation that no member knows, and they join again with a new coordinator, too. Either
 * way the old kind's tombstones come first: a log that ends in between has the offsets, and the
 * missing members join again.
 *
 * A stable group needs no rebalance if a static member joins that can become its leader without
 * assigning (KIP-814). Other members would not learn that they lead, and not watch the topics. */
#include "consumer.h"
#include "coord/groups/classic/classic.h"

#include <chronik/meta/features.h>
#include <strings.h>

enum {
    CLASSIC_VERSION_MAX = 3,        /* of subscriptions and assignments; later ones append fields */
    CLASSIC_BYTES_MAX = 256 << 10,  /* of one of them that is decoded on the loop */
    CLASSIC_RECORD_MAX = 900 << 10, /* of a downgraded group: it has to fit into a batch */
};

unsigned consumer_migration_policy(struct groups *groups)
{
    static const char *const POLICIES[] = {
        [0] = "disabled",
        [MIGRATE_UP] = "upgrade",
        [MIGRATE_DOWN] = "downgrade",
    };
    struct config_layers config = coord_config(groups->log);
    struct text value = text_trim(config_text(&config, SETTING_GROUP_CONSUMER_MIGRATION_POLICY));
    for (unsigned i = 0; i < countof(POLICIES); i++) {
        if (value.len == strlen(POLICIES[i]) &&
            strncasecmp(value.data, POLICIES[i], value.len) == 0) {
            return i;
        }
    }
    return MIGRATE_UP | MIGRATE_DOWN;
}

/* ---- subscriptions and assignments ------------------------------------------------------------*/

static int16_t convert_version(struct bytes bytes)
{
    return (int16_t)min_i64(coord_record_kind(bytes), CLASSIC_VERSION_MAX);
}

bool classic_subscription_decode(struct bytes metadata, struct arena *arena,
                                 struct classic_subscription *ret_subscription)
{
    struct classic_subscription s;
    if (metadata.len > CLASSIC_BYTES_MAX ||
        !coord_decode(&coord_classic_subscription, convert_version(metadata), metadata, arena,
                      &s)) {
        return false;
    }
    s.n_topics = (int32_t)topic_names_sort(s.topics, (size_t)s.n_topics);
    *ret_subscription = s;
    return true;
}

static void convert_add_partitions(struct assignment *set, const struct image *image,
                                   struct text name, const int32_t *partitions, int32_t n)
{
    const struct image_topic *topic = image_topic(image, name);
    for (int32_t i = 0; topic != NULL && i < n; i++) {
        if (partitions[i] >= 0 && partitions[i] < topic->n_partitions) {
            set->at[set->n++] = (struct assigned){ topic->id, partitions[i], 0 };
        }
    }
}

struct assignment classic_subscription_owned(const struct classic_subscription *subscription,
                                             const struct image *image, struct arena *arena)
{
    struct assignment set = { 0 };
    size_t n = 0;
    for (int32_t t = 0; t < subscription->n_owned; t++) {
        n += (size_t)subscription->owned[t].n_partitions;
    }
    set.at = arena_alloc_array(arena, n, sizeof *set.at);
    for (int32_t t = 0; t < subscription->n_owned; t++) {
        const struct classic_subscription_topic *topic = &subscription->owned[t];
        convert_add_partitions(&set, image, topic->name, topic->partitions, topic->n_partitions);
    }
    assignment_sort(&set);
    return set;
}

struct bytes classic_assignment_encode(const struct consumer_member *member, struct bytes metadata,
                                       struct arena *arena)
{
    const struct image *image = coord_image(member->group->core.groups->log);
    const struct assignment *set = &member->position.assigned;
    struct classic_assignment out = classic_assignment_default;
    out.topics = arena_alloc_array(arena, assignment_count_topics(set), sizeof *out.topics);
    for (struct assigned_topic t = { 0 }; assignment_next_topic(set, &t, arena);) {
        const struct image_topic *topic = image_topic_by_id(image, &t.id);
        if (topic != NULL) {
            out.topics[out.n_topics++] = (struct classic_assignment_topic){
                .name = text_of(topic->name), .partitions = t.partitions, .n_partitions = t.n
            };
        }
    }
    int16_t version = (int16_t)max_i64(convert_version(metadata), 0);
    return coord_encode(arena, version, &coord_classic_assignment, version, &out);
}

static const struct consumer_member_value_protocol *
convert_find_protocol(const struct consumer_member *member, struct text name)
{
    const struct consumer_member_value_classic *classic = member->metadata.classic;
    for (int32_t i = 0; i < classic->n_protocols; i++) {
        if (text_equal(classic->protocols[i].name, name)) {
            return &classic->protocols[i];
        }
    }
    return NULL;
}

bool consumer_all_support(const struct consumer_group *group, struct text protocol)
{
    map_each (node, &group->core.members) {
        const struct consumer_member *member =
            container_of(node, struct consumer_member, core.node);
        if (member_is_classic(member) && convert_find_protocol(member, protocol) == NULL) {
            return false;
        }
    }
    return true;
}

/* ---- up ---------------------------------------------------------------------------------------*/

struct upgraded_member {
    const struct classic_member *from;
    struct consumer_member_value metadata;
    struct assignment assigned; /* by the last leader */
    struct assignment owned;    /* as its last join says */
};

/* Members of these assignors do without user data, which librdkafka echoes into assignments. */
static bool upgrade_is_standard(const char *protocol)
{
    return protocol != NULL &&
           config_list_has(text_of("range,roundrobin,sticky,cooperative-sticky"), protocol);
}

/* Returns the reason why the member cannot be converted, or NULL. */
static const char *upgrade_read_member(const struct classic_member *from, struct arena *arena,
                                       struct upgraded_member *to)
{
    const struct image *image = coord_image(from->group->groups->log);
    struct classic_assignment assignment = classic_assignment_default;
    struct classic_subscription subscription;
    size_t n = 0;
    if (!classic_subscription_decode(from->protocols[0].metadata, arena, &subscription) ||
        from->assignment.len > CLASSIC_BYTES_MAX ||
        (from->assignment.len > 0 &&
         !coord_decode(&coord_classic_assignment, convert_version(from->assignment),
                       from->assignment, arena, &assignment))) {
        return "the embedded consumer protocol is malformed";
    }
    if (assignment.user_data.len > 0 && !upgrade_is_standard(from->group->protocol)) {
        return "an unsupported custom assignor is in use. Please refer to the documentation or "
               "switch to a default assignor before re-attempting the upgrade";
    }
    for (int32_t t = 0; t < assignment.n_topics; t++) {
        n += (size_t)assignment.topics[t].n_partitions;
    }
    to->from = from;
    to->assigned.at = arena_alloc_array(arena, n, sizeof *to->assigned.at);
    for (int32_t t = 0; t < assignment.n_topics; t++) {
        const struct classic_assignment_topic *topic = &assignment.topics[t];
        convert_add_partitions(&to->assigned, image, topic->name, topic->partitions,
                               topic->n_partitions);
    }
    assignment_sort(&to->assigned);
    to->owned = classic_subscription_owned(&subscription, image, arena);

    struct consumer_member_value_classic *classic = arena_zalloc(arena, sizeof *classic);
    classic->session_timeout_ms = from->session_ms;
    classic->n_protocols = (int32_t)from->n_protocols;
    classic->protocols = arena_alloc_array(arena, from->n_protocols, sizeof *classic->protocols);
    for (size_t i = 0; i < from->n_protocols; i++) {
        classic->protocols[i].name = from->protocols[i].name;
        classic->protocols[i].metadata = from->protocols[i].metadata;
    }
    to->metadata = (struct consumer_member_value){
        .instance_id = from->instance_id,
        .rack_id = subscription.rack_id.len > 0 ? subscription.rack_id : TEXT_NULL,
        .client_id = from->client_id.data != NULL ? from->client_id : text_of(""),
        .client_host = from->client_host.data != NULL ? from->client_host : text_of(""),
        .topic_names = subscription.topics,
        .n_topic_names = subscription.n_topics,
        .topic_regex = text_of(""),
        .rebalance_timeout_ms = from->rebalance_ms,
        .classic = classic,
    };
    return NULL;
}

/* In the middle of a cooperative rebalance a member still reads partitions that are assigned to no
 * member. They stay its own until it has joined without them. */
static void upgrade_keep_owned(struct upgraded_member *members, size_t n, struct arena *arena)
{
    struct assignment taken = { 0 };
    size_t total = 0;
    for (size_t i = 0; i < n; i++) {
        total += members[i].assigned.n + members[i].owned.n;
    }
    taken.at = arena_alloc_array(arena, total, sizeof *taken.at);
    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; k < members[i].assigned.n; k++) {
            taken.at[taken.n++] = members[i].assigned.at[k];
        }
    }
    size_t n_assigned = taken.n;
    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; k < members[i].owned.n; k++) {
            if (!assignment_has(&members[i].assigned, &members[i].owned.at[k])) {
                taken.at[taken.n++] = members[i].owned.at[k];
            }
        }
    }
    if (taken.n == n_assigned) {
        return;
    }
    struct assignment claimed = { taken.at + n_assigned, taken.n - n_assigned };
    taken.n = n_assigned;
    assignment_sort(&taken);
    assignment_sort(&claimed);
    bool *is_granted = arena_zalloc_array(arena, claimed.n, sizeof *is_granted);
    for (size_t i = 0; i < n; i++) {
        struct assignment *owned = &members[i].owned;
        size_t kept = 0;
        for (size_t k = 0; k < owned->n; k++) {
            const struct assigned *p = &owned->at[k];
            const struct assigned *claim = assignment_find(&claimed, &p->topic_id, p->partition);
            if (!assignment_has(&taken, p) && !is_granted[claim - claimed.at]) {
                is_granted[claim - claimed.at] = true;
                owned->at[kept++] = *p;
            }
        }
        owned->n = kept;
        members[i].assigned = assignment_union(&members[i].assigned, owned, arena);
    }
}

/* Members that were to join again find the group epoch ahead of theirs. */
static void upgrade_put(const struct classic_group *group, struct upgraded_member *members,
                        struct coord_batch *batch)
{
    const struct group *base = group->base;
    int32_t epoch = (int32_t)max_i64(group->generation, 1);
    base->kind->put_tombstones(base, batch);
    for (size_t i = 0; i < group->members.n; i++) {
        consumer_put_metadata(batch, base->id, members[i].from->id, &members[i].metadata);
    }
    consumer_put_epoch(batch, base->id, group->state == GROUP_STABLE ? epoch : epoch_next(epoch),
                       0);
    for (size_t i = 0; i < group->members.n; i++) {
        consumer_put_target(batch, base->id, members[i].from->id, &members[i].assigned);
    }
    epoch_put_target_epoch(batch, CONSUMER_GROUP.core, base->id, epoch, 0);
    for (size_t i = 0; i < group->members.n; i++) {
        const struct member_position position = {
            epoch, epoch, MEMBER_STABLE, members[i].assigned, { 0 }
        };
        for (size_t k = 0; k < position.assigned.n; k++) {
            position.assigned.at[k].epoch = epoch;
        }
        consumer_put_position(batch, base->id, members[i].from->id, &position);
    }
}

enum kafka_error consumer_upgrade(struct group *base, struct text *ret_reason)
{
    const struct classic_group *group = base->classic;
    struct groups *groups = base->groups;
    struct config_layers config = coord_config(groups->log);
    struct coord_batch batch = { 0 };
    struct text id = arena_text(&batch.arena, base->id);
    struct upgraded_member *members =
        arena_zalloc_array(&batch.arena, group->members.n, sizeof *members);
    size_t n = 0;
    const char *reason = NULL;
    if ((consumer_migration_policy(groups) & MIGRATE_UP) == 0) {
        reason = "online upgrade is disabled";
    } else if (!group_is_of_consumers(base)) {
        reason = "the group does not use the consumer embedded protocol";
    } else if ((int64_t)group->members.n >
               config_number(&config, SETTING_GROUP_CONSUMER_MAX_SIZE)) {
        reason = "the group size exceeds the consumer group maximum size";
    }
    for (const struct map_node *node = map_first(&group->members); node != NULL && reason == NULL;
         node = map_next(&group->members, node)) {
        reason = upgrade_read_member(container_of(node, struct classic_member, node), &batch.arena,
                                     &members[n++]);
    }
    enum kafka_error error = KAFKA_GROUP_ID_NOT_FOUND;
    if (reason == NULL) {
        upgrade_keep_owned(members, n, &batch.arena);
        upgrade_put(group, members, &batch);
        error = groups_append(groups, &batch);
        loop_spend(groups->log->loop, 10 * batch.n);
    }
    if (consumer_find(groups, id) != NULL) {
        assign_schedule(&consumer_find(groups, id)->core);
    }
    coord_batch_release(&batch);
    *ret_reason = text_of(reason);
    return error;
}

/* ---- down -------------------------------------------------------------------------------------*/

bool consumer_may_downgrade(const struct consumer_member *leaver)
{
    const struct consumer_group *group = leaver->group;
    size_t n_left = group->core.members.n - 1;
    return n_left > 0 && group->n_classic - member_is_classic(leaver) == n_left &&
           n_left <= (size_t)group->core.groups->size_max &&
           (consumer_migration_policy(group->core.groups) & MIGRATE_DOWN) != 0;
}

/* Fills in the group's record, and the epoch of each member in it. Returns false if the members
 * have no protocol in common. */
static bool downgrade_describe(const struct consumer_group *group,
                               const struct consumer_member *leaver, struct arena *arena,
                               struct group_metadata_value *value, int32_t *epochs)
{
    map_each (node, &group->core.members) {
        const struct consumer_member *member =
            container_of(node, struct consumer_member, core.node);
        const struct consumer_member_value_classic *classic = member->metadata.classic;
        if (member == leaver) {
            continue;
        }
        for (int32_t i = 0; value->protocol.data == NULL && i < classic->n_protocols; i++) {
            if (consumer_all_support(group, classic->protocols[i].name)) {
                value->protocol = classic->protocols[i].name;
                value->leader = member->core.id;
            }
        }
        if (value->protocol.data == NULL) {
            return false;
        }
        struct bytes metadata = convert_find_protocol(member, value->protocol)->metadata;
        epochs[value->n_members] = member->position.epoch;
        value->members[value->n_members++] = (struct group_metadata_value_member){
            .member_id = arena_text(arena, member->core.id),
            .group_instance_id = member->metadata.instance_id,
            .client_id = member->metadata.client_id,
            .client_host = member->metadata.client_host,
            .rebalance_timeout = member->metadata.rebalance_timeout_ms,
            .session_timeout = classic->session_timeout_ms,
            .subscription = metadata,
            .assignment = classic_assignment_encode(member, metadata, arena),
        };
    }
    return true;
}

enum kafka_error consumer_downgrade(struct consumer_group *group,
                                    const struct consumer_member *leaver,
                                    const struct consumer_member *leader)
{
    struct groups *groups = group->core.groups;
    struct coord_batch batch = { 0 };
    const struct group_metadata_key key = { arena_text(&batch.arena, group->core.base->id) };
    int32_t *epochs = arena_alloc_array(&batch.arena, group->core.members.n, sizeof *epochs);
    struct group_metadata_value value = {
        .protocol_type = text_of("consumer"),
        .generation = generation_next(group->core.target_epoch),
        .current_state_timestamp = loop_wall_ms(groups->log->loop),
        .members = arena_alloc_array(&batch.arena, group->core.members.n, sizeof *value.members),
    };
    enum kafka_error error = KAFKA_MESSAGE_TOO_LARGE;
    bool rebalances = leader == NULL;
    if (downgrade_describe(group, leaver, &batch.arena, &value, epochs)) {
        if (!rebalances) {
            value.generation = group->core.target_epoch;
            value.leader = leader->core.id;
        } else if (image_level(coord_image(groups->log)) >= LEVEL_OF_MOVING_IN) {
            value.leader = TEXT_NULL; /* the next coordinator rebalances too: classic_restore() */
        }
        consumer_put_tombstones(group->core.base, &batch);
        coord_batch_add(&batch, &coord_group_metadata_key, &key, &coord_group_metadata_value,
                        CLASSIC_VALUE_VERSION, &value);
    }
    if (batch.n > 0 && batch.records[batch.n - 1].value.len <= CLASSIC_RECORD_MAX) {
        if (leaver != NULL) {
            epoch_member_note_change(&leaver->core, leaver->core.removal);
        }
        map_each (node, &group->core.members) { /* they stay members, and join again */
            struct consumer_member *member = container_of(node, struct consumer_member, core.node);
            parking_evict(&member->core.parking,
                          member == leaver ? KAFKA_UNKNOWN_MEMBER_ID : KAFKA_REBALANCE_IN_PROGRESS);
        }
        error = groups_append(groups, &batch);
        loop_spend(groups->log->loop, 10 * batch.n);
    }
    if (error == KAFKA_NONE) {
        struct classic_group *classic = classic_find(groups, key.group);
        classic->base->kind->loaded(classic->base);
        for (int32_t i = 0; i < value.n_members; i++) {
            struct classic_member *member = classic_member(classic, value.members[i].member_id);
            if (member != NULL) {
                member->heard = true;
                member->former_epoch = rebalances ? epochs[i] : 0;
            }
        }
        if (rebalances) {
            group_note_rebalance(classic->base, CAUSE_CONVERTED);
            classic_rebalance(classic);
        }
    }
    coord_batch_release(&batch);
    return error;
}
