/* The records of consumer groups (src/coord/schema/consumer.rec): writing and applying them. */
#include "consumer.h"

/* ---- writing ----------------------------------------------------------------------------------*/

void consumer_put_epoch(struct coord_batch *batch, struct text group_id, int32_t epoch,
                        int64_t metadata_hash)
{
    const struct consumer_epoch_value value = { .epoch = epoch, .metadata_hash = metadata_hash };
    epoch_put(batch, &CONSUMER_RECORDS[RECORD_EPOCH], group_id, TEXT_NULL, &value);
}

void consumer_put_metadata(struct coord_batch *batch, struct text group_id, struct text member_id,
                           const struct consumer_member_value *value)
{
    epoch_put(batch, &CONSUMER_RECORDS[RECORD_MEMBER], group_id, member_id, value);
}

void consumer_put_target(struct coord_batch *batch, struct text group_id, struct text member_id,
                         const struct assignment *target)
{
    const struct consumer_target_value value = assignment_to_value(target, &batch->arena);
    epoch_put(batch, &CONSUMER_RECORDS[RECORD_TARGET], group_id, member_id, &value);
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
    struct consumer_current_value value = {
        .epoch = position->epoch,
        .previous_epoch = position->previous_epoch,
        .state = (int8_t)position->state,
    };
    value.assigned = consumer_held_topics(&position->assigned, &batch->arena, &value.n_assigned);
    value.revoking = consumer_held_topics(&position->revoking, &batch->arena, &value.n_revoking);
    epoch_put(batch, &CONSUMER_RECORDS[RECORD_CURRENT], group_id, member_id, &value);
}

void consumer_put_regex(struct coord_batch *batch, struct text group_id, struct text regex,
                        const struct consumer_regex_value *value)
{
    epoch_put(batch, &CONSUMER_RECORDS[RECORD_PATTERN], group_id, regex, value);
}

void consumer_put_unused_regex(struct coord_batch *batch, const struct epoch_member *core)
{
    const struct consumer_regex *regex = container_of(core, struct consumer_member, core)->regex;
    if (regex != NULL && regex->n_members == 1 && regex->record != 0) {
        consumer_put_regex(batch, core->group->base->id, regex->source, NULL);
    }
}

void consumer_put_tombstones(const struct group *base, struct coord_batch *batch)
{
    const struct consumer_group *group = base->consumer;
    map_each (node, &group->core.members) {
        epoch_put_member_tombstones(batch, container_of(node, struct epoch_member, node));
    }
    epoch_put_tombstone(batch, base->core, RECORD_TARGET_EPOCH);
    map_each (node, &group->regexes) {
        consumer_put_regex(batch, base->id, container_of(node, struct consumer_regex, node)->source,
                           NULL);
    }
    if (group->core.topics_record != 0) {
        epoch_put_tombstone(batch, base->core, RECORD_TOPICS);
    }
    epoch_put_tombstone(batch, base->core, RECORD_EPOCH);
}

/* ---- applying ---------------------------------------------------------------------------------*/

static void consumer_apply_epoch(const struct epoch_record *r)
{
    const struct consumer_epoch_value *value = r->value;
    epoch_apply_epoch(r->group, value->epoch, value->metadata_hash);
}

static void consumer_apply_regex(const struct epoch_record *r)
{
    const struct consumer_regex_value *value = r->value;
    struct consumer_group *group = r->group->base->consumer;
    struct consumer_regex *regex = consumer_regex_make(group, r->name);
    struct name_set *before = regex->topics;
    epoch_record_replace(r, &regex->record);
    regex->topics = NULL;
    if (r->hash != 0) {
        regex->topics = name_set_get(&group->subscriptions, value->topics, (size_t)value->n_topics);
    }
    name_set_unref(before);
    consumer_regex_drop_if_unused(group, regex);
}

static void consumer_apply_metadata(const struct epoch_record *r)
{
    struct consumer_member *member = container_of(r->member, struct consumer_member, core);
    const struct consumer_member_value *recorded = r->value;
    struct consumer_member_value value = r->hash != 0 ? *recorded : NO_METADATA;
    if (value.classic != NULL && value.classic->n_protocols == 0) {
        value.classic = NULL; /* the default of a record without the tag */
    }
    consumer_member_set_metadata(member, &value);
}

static void consumer_apply_target(const struct epoch_record *r)
{
    struct consumer_member *member = container_of(r->member, struct consumer_member, core);
    const struct assignment set = assignment_from_value(r->value, &r->group->groups->scratch);
    consumer_member_set_target(member, &set);
}

static struct assignment consumer_read_held(const struct epoch_record *r,
                                            const struct consumer_current_value_topic *topics,
                                            int32_t n_topics)
{
    const struct consumer_current_value *value = r->value;
    struct assignment set = { 0 };
    size_t n = 0;
    for (int32_t t = 0; t < n_topics; t++) {
        n += (size_t)topics[t].n_partitions;
    }
    set.at = arena_alloc_array(&r->group->groups->scratch, n, sizeof *set.at);
    for (int32_t t = 0; t < n_topics; t++) {
        for (int32_t i = 0; i < topics[t].n_partitions; i++) {
            int32_t epoch =
                i < topics[t].n_epochs ? topics[t].epochs[i] : (int32_t)max_i64(value->epoch, 0);
            assignment_add_recorded(&set, &topics[t].topic_id, topics[t].partitions[i], epoch);
        }
    }
    assignment_sort(&set);
    return set;
}

static void consumer_apply_current(const struct epoch_record *r)
{
    struct consumer_member *member = container_of(r->member, struct consumer_member, core);
    const struct consumer_current_value *value = r->value;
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
    consumer_member_set_position(member, &position);
}

const struct epoch_record_row CONSUMER_RECORDS[RECORD_TYPES] = {
    [RECORD_EPOCH] = { &coord_consumer_epoch_key, &coord_consumer_epoch_value,
                       .apply = consumer_apply_epoch },
    [RECORD_TARGET_EPOCH] = { &coord_consumer_target_epoch_key, &coord_consumer_target_epoch_value,
                              .apply = epoch_apply_target_epoch },
    [RECORD_TOPICS] = { &coord_consumer_topics_key, .is_raw = true },
    [RECORD_PATTERN] = { &coord_consumer_regex_key, &coord_consumer_regex_value,
                         .apply = consumer_apply_regex },
    [RECORD_MEMBER] = { &coord_consumer_member_key, &coord_consumer_member_value,
                        .apply = consumer_apply_metadata },
    [RECORD_TARGET] = { &coord_consumer_target_key, &coord_consumer_target_value,
                        .apply = consumer_apply_target },
    [RECORD_CURRENT] = { &coord_consumer_current_key, &coord_consumer_current_value,
                         .apply = consumer_apply_current },
};
