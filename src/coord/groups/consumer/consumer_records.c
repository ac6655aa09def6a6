/* The records of consumer groups (src/coord/schema/consumer.rec): writing and applying them.
 *
 * After compaction records come in any order, so each one creates the group and the member that it
 * is about, and each of those goes with its last record. A value that cannot be decoded is applied
 * as a tombstone, since compaction removes what stood before it. */
#include "consumer.h"

/* ---- writing ----------------------------------------------------------------------------------*/

void consumer_put_epoch(struct coord_batch *batch, struct text group_id, int32_t epoch,
                        int64_t metadata_hash)
{
    const struct consumer_epoch_key key = { group_id };
    const struct consumer_epoch_value value = { .epoch = epoch, .metadata_hash = metadata_hash };
    coord_batch_add(batch, &coord_consumer_epoch_key, &key, &coord_consumer_epoch_value, 0, &value);
}

void consumer_put_target_epoch(struct coord_batch *batch, struct text group_id, int32_t epoch,
                               int64_t now_ms)
{
    const struct consumer_target_epoch_key key = { group_id };
    const struct consumer_target_epoch_value value = { .epoch = epoch, .timestamp = now_ms };
    coord_batch_add(batch, &coord_consumer_target_epoch_key, &key,
                    &coord_consumer_target_epoch_value, 0, &value);
}

void consumer_put_metadata(struct coord_batch *batch, struct text group_id, struct text member_id,
                           const struct consumer_member_value *value)
{
    const struct consumer_member_key key = { group_id, member_id };
    coord_batch_add(batch, &coord_consumer_member_key, &key, &coord_consumer_member_value, 0,
                    value);
}

struct consumer_target_value target_to_value(const struct assignment *target, struct arena *arena)
{
    struct consumer_target_value value = {
        .topics = arena_alloc_array(arena, assignment_count_topics(target), sizeof *value.topics),
    };
    for (struct assigned_topic t = { 0 }; assignment_next_topic(target, &t, arena);) {
        value.topics[value.n_topics++] = (struct consumer_target_value_topic){
            .topic_id = t.id, .partitions = t.partitions, .n_partitions = t.n
        };
    }
    return value;
}

void consumer_put_target(struct coord_batch *batch, struct text group_id, struct text member_id,
                         const struct assignment *target)
{
    const struct consumer_target_key key = { group_id, member_id };
    const struct consumer_target_value value = target_to_value(target, &batch->arena);
    coord_batch_add(batch, &coord_consumer_target_key, &key, &coord_consumer_target_value, 0,
                    &value);
}

static struct consumer_current_value_topic *
consumer_held_topics(const struct assignment *set, struct arena *arena, int32_t *ret_n)
{
    struct consumer_current_value_topic *topics =
        arena_alloc_array(arena, assignment_count_topics(set), sizeof *topics);
    *ret_n = 0;
    for (struct assigned_topic t = { 0 }; assignment_next_topic(set, &t, arena);) {
        int32_t *epochs = arena_alloc_array(arena, (size_t)t.n, sizeof *epochs);
        for (int32_t i = 0; i < t.n; i++) {
            epochs[i] = set->at[t.first + (size_t)i].epoch;
        }
        topics[(*ret_n)++] = (struct consumer_current_value_topic){
            .topic_id = t.id,
            .partitions = t.partitions,
            .n_partitions = t.n,
            .epochs = epochs,
            .n_epochs = t.n,
        };
    }
    return topics;
}

void consumer_put_position(struct coord_batch *batch, struct text group_id, struct text member_id,
                           const struct member_position *position)
{
    const struct consumer_current_key key = { group_id, member_id };
    struct consumer_current_value value = {
        .epoch = position->epoch,
        .previous_epoch = position->previous_epoch,
        .state = (int8_t)position->state,
    };
    value.assigned = consumer_held_topics(&position->assigned, &batch->arena, &value.n_assigned);
    value.revoking = consumer_held_topics(&position->revoking, &batch->arena, &value.n_revoking);
    coord_batch_add(batch, &coord_consumer_current_key, &key, &coord_consumer_current_value, 0,
                    &value);
}

void consumer_put_regex(struct coord_batch *batch, struct text group_id, struct text regex,
                        const struct consumer_regex_value *value)
{
    const struct consumer_regex_key key = { group_id, regex };
    coord_batch_add(batch, &coord_consumer_regex_key, &key, &coord_consumer_regex_value, 0, value);
}

void consumer_put_member_tombstones(struct coord_batch *batch, const struct consumer_member *member)
{
    struct text group_id = member->group->base->id;
    const struct consumer_current_key current = { group_id, member->id };
    const struct consumer_target_key target = { group_id, member->id };
    coord_batch_add(batch, &coord_consumer_current_key, &current, NULL, 0, NULL);
    coord_batch_add(batch, &coord_consumer_target_key, &target, NULL, 0, NULL);
    consumer_put_metadata(batch, group_id, member->id, NULL);
}

void consumer_put_tombstones(const struct group *base, struct coord_batch *batch)
{
    const struct consumer_group *group = base->consumer;
    const struct consumer_target_epoch_key target_epoch = { base->id };
    const struct consumer_topics_key topics = { base->id };
    const struct consumer_epoch_key epoch = { base->id };
    map_each (node, &group->members) {
        consumer_put_member_tombstones(batch, container_of(node, struct consumer_member, node));
    }
    coord_batch_add(batch, &coord_consumer_target_epoch_key, &target_epoch, NULL, 0, NULL);
    map_each (node, &group->regexes) {
        consumer_put_regex(batch, base->id, container_of(node, struct consumer_regex, node)->source,
                           NULL);
    }
    if (group->topics_record != 0) {
        coord_batch_add(batch, &coord_consumer_topics_key, &topics, NULL, 0, NULL);
    }
    coord_batch_add(batch, &coord_consumer_epoch_key, &epoch, NULL, 0, NULL);
}

/* ---- applying ---------------------------------------------------------------------------------*/

bool group_record_decode(struct groups *groups, const struct group_kind *kind,
                         const struct coord_record *record, const struct group_record_type *type,
                         void *value, size_t size, struct group_record *ret_record)
{
    struct consumer_member_key key = { 0 };
    struct consumer_epoch_key group_key;
    record_hash hash = 0;
    if (!coord_decode(&coord_consumer_epoch_key, 0, record->key, &groups->scratch, &group_key) ||
        (type->has_name &&
         !coord_decode(&coord_consumer_member_key, 0, record->key, &groups->scratch, &key))) {
        return false;
    }
    if (record->value.data != NULL &&
        (type->value == NULL || coord_decode(type->value, (int16_t)coord_record_kind(record->value),
                                             record->value, &groups->scratch, value))) {
        uint64_t seed = hash_bytes(0, record->key.data, record->key.len);
        hash = hash_bytes(seed, record->value.data, record->value.len) | 1;
    } else {
        memset(value, 0, size);
    }
    struct group *group = hash != 0 ? groups_make_kind(groups, group_key.group, kind)
                                    : groups_find_kind(groups, group_key.group, kind);
    if (group != NULL) {
        *ret_record = (struct group_record){ group, key.member, hash };
    }
    return group != NULL;
}

/* A decoded record. A tombstone has a zeroed value. */
struct consumer_record {
    struct consumer_group *group;
    struct text name; /* the member id or the pattern in its key */
    record_hash hash; /* 0: a tombstone */
    union {
        struct consumer_epoch_value epoch;
        struct consumer_target_epoch_value target_epoch;
        struct consumer_member_value metadata;
        struct consumer_target_value target;
        struct consumer_current_value current;
        struct consumer_regex_value regex;
    } value;
};

static void consumer_apply_epoch(const struct consumer_record *r)
{
    r->group->epoch_record = r->hash;
    r->group->epoch = r->hash != 0 ? r->value.epoch.epoch : 1;
    r->group->metadata_hash = r->value.epoch.metadata_hash;
}

static void consumer_apply_topics(const struct consumer_record *r)
{
    r->group->topics_record = r->hash;
}

static void consumer_apply_target_epoch(const struct consumer_record *r)
{
    r->group->target_epoch_record = r->hash;
    r->group->target_epoch = r->hash != 0 ? r->value.target_epoch.epoch : 1;
    r->group->target_ms = r->value.target_epoch.timestamp;
}

static void consumer_apply_regex(const struct consumer_record *r)
{
    struct consumer_regex *regex = consumer_regex_make(r->group, r->name);
    struct name_set *before = regex->topics;
    regex->record = r->hash;
    regex->topics = r->hash != 0 ? name_set_get(&r->group->subscriptions, r->value.regex.topics,
                                                (size_t)r->value.regex.n_topics)
                                 : NULL;
    name_set_unref(before);
    consumer_regex_drop_if_unused(r->group, regex);
}

static struct consumer_member *consumer_record_member(const struct consumer_record *r)
{
    struct consumer_member *member = consumer_member(r->group, r->name);
    return member != NULL ? member : consumer_member_new(r->group, r->name);
}

static void consumer_member_drop_if_gone(struct consumer_member *member)
{
    if ((member->metadata_record | member->target_record | member->current_record) == 0) {
        consumer_member_free(member);
    }
}

static void consumer_apply_metadata(const struct consumer_record *r)
{
    struct consumer_member *member = consumer_record_member(r);
    struct consumer_member_value value = r->hash != 0 ? r->value.metadata : NO_METADATA;
    if (value.classic != NULL && value.classic->n_protocols == 0) {
        value.classic = NULL; /* the default of a record without the tag */
    }
    member->metadata_record = r->hash;
    consumer_member_set_metadata(member, &value);
    consumer_member_drop_if_gone(member);
}

/* The numbers become indexes of arrays: those that no topic can have are left out. */
static void consumer_read_partition(struct assignment *set, const struct uuid *topic_id,
                                    int32_t partition, int32_t epoch)
{
    if (partition >= 0 && partition < TOPIC_PARTITIONS_MAX) {
        set->at[set->n++] = (struct assigned){ *topic_id, partition, epoch };
    }
}

struct assignment target_from_value(const struct consumer_target_value *value, struct arena *arena)
{
    struct assignment set = { 0 };
    size_t n = 0;
    for (int32_t t = 0; t < value->n_topics; t++) {
        n += (size_t)value->topics[t].n_partitions;
    }
    set.at = arena_alloc_array(arena, n, sizeof *set.at);
    for (int32_t t = 0; t < value->n_topics; t++) {
        const struct consumer_target_value_topic *topic = &value->topics[t];
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            consumer_read_partition(&set, &topic->topic_id, topic->partitions[i], 0);
        }
    }
    assignment_sort(&set);
    return set;
}

static void consumer_apply_target(const struct consumer_record *r)
{
    struct consumer_member *member = consumer_record_member(r);
    const struct assignment set = target_from_value(&r->value.target, &r->group->groups->scratch);
    member->target_record = r->hash;
    consumer_member_set_target(member, &set);
    consumer_member_drop_if_gone(member);
}

static struct assignment consumer_read_held(const struct consumer_record *r,
                                            const struct consumer_current_value_topic *topics,
                                            int32_t n_topics)
{
    struct assignment set = { 0 };
    size_t n = 0;
    for (int32_t t = 0; t < n_topics; t++) {
        n += (size_t)topics[t].n_partitions;
    }
    set.at = arena_alloc_array(&r->group->groups->scratch, n, sizeof *set.at);
    for (int32_t t = 0; t < n_topics; t++) {
        for (int32_t i = 0; i < topics[t].n_partitions; i++) {
            int32_t epoch = i < topics[t].n_epochs ? topics[t].epochs[i]
                                                   : (int32_t)max_i64(r->value.current.epoch, 0);
            consumer_read_partition(&set, &topics[t].topic_id, topics[t].partitions[i], epoch);
        }
    }
    assignment_sort(&set);
    return set;
}

static void consumer_apply_current(const struct consumer_record *r)
{
    struct consumer_member *member = consumer_record_member(r);
    const struct consumer_current_value *value = &r->value.current;
    const struct member_position position = {
        .epoch = value->epoch,
        .previous_epoch = value->previous_epoch,
        /* The member's next heartbeat leads out of an unknown state, as out of a revocation. */
        .state = value->state == MEMBER_STABLE || value->state == MEMBER_UNRELEASED
                     ? (enum member_state)value->state
                     : MEMBER_UNREVOKED,
        .assigned = consumer_read_held(r, value->assigned, value->n_assigned),
        .revoking = consumer_read_held(r, value->revoking, value->n_revoking),
    };
    member->current_record = r->hash;
    consumer_member_set_position(member, &position);
    consumer_member_drop_if_gone(member);
}

void consumer_apply(struct groups *groups, const struct coord_record *record)
{
    static const struct {
        struct group_record_type type;
        void (*apply)(const struct consumer_record *record);
    } KINDS[] = {
        [3] = { { false, &coord_consumer_epoch_value }, consumer_apply_epoch },
        [4] = { { false, NULL }, consumer_apply_topics },
        [5] = { { true, &coord_consumer_member_value }, consumer_apply_metadata },
        [6] = { { false, &coord_consumer_target_epoch_value }, consumer_apply_target_epoch },
        [7] = { { true, &coord_consumer_target_value }, consumer_apply_target },
        [8] = { { true, &coord_consumer_current_value }, consumer_apply_current },
        [16] = { { true, &coord_consumer_regex_value }, consumer_apply_regex },
    };
    int32_t kind = coord_record_kind(record->key);
    struct group_record head;
    struct consumer_record r;

    check(kind >= 0 && (size_t)kind < countof(KINDS) && KINDS[kind].apply != NULL);
    if (!group_record_decode(groups, &CONSUMER_GROUP, record, &KINDS[kind].type, &r.value,
                             sizeof r.value, &head)) {
        return;
    }
    r.group = head.group->consumer;
    r.name = head.name;
    r.hash = head.hash;
    KINDS[kind].apply(&r);
    if (!CONSUMER_GROUP.has_records(head.group)) {
        group_revert(head.group);
    }
}
