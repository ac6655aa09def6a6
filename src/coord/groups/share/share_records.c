/* The records of share groups (src/coord/schema/share.rec): writing and applying them, by the
 * rules of consumer_records.c. */
#include "share_group.h"

/* ---- writing ----------------------------------------------------------------------------------*/

void share_put_target_epoch(struct coord_batch *batch, struct groups *groups, struct text group_id,
                            int32_t epoch)
{
    const struct share_target_epoch_key key = { group_id };
    const struct consumer_target_epoch_value value = { .epoch = epoch,
                                                       .timestamp =
                                                           loop_wall_ms(groups->log->loop) };
    coord_batch_add(batch, &coord_share_target_epoch_key, &key, &coord_consumer_target_epoch_value,
                    0, &value);
}

void share_put_next_epoch(struct coord_batch *batch, struct groups *groups, struct text group_id,
                          bool is_empty)
{
    const struct share_group *group = share_group_find(groups, group_id);
    const struct share_epoch_key key = { group_id };
    const struct share_epoch_value value = {
        .epoch = (group != NULL ? group->epoch : 1) + 1,
        .metadata_hash = group != NULL ? group->topics_hash : 0,
    };
    coord_batch_add(batch, &coord_share_epoch_key, &key, &coord_share_epoch_value, 0, &value);
    if (is_empty) {
        share_put_target_epoch(batch, groups, group_id, value.epoch);
    }
}

void share_put_metadata(struct coord_batch *batch, struct text group_id, struct text member_id,
                        const struct share_member_value *value)
{
    const struct share_member_key key = { group_id, member_id };
    coord_batch_add(batch, &coord_share_member_key, &key, &coord_share_member_value, 0, value);
}

void share_put_target(struct coord_batch *batch, const struct share_member *member,
                      const struct assignment *target)
{
    const struct share_target_key key = { member->group->base->id, member->id };
    const struct consumer_target_value value = target_to_value(target, &batch->arena);
    coord_batch_add(batch, &coord_share_target_key, &key, &coord_consumer_target_value, 0, &value);
}

void share_put_current(struct coord_batch *batch, const struct share_member *member)
{
    const struct share_current_key key = { member->group->base->id, member->id };
    const struct assignment *target = &member->target;
    struct share_current_value value = {
        .epoch = member->group->target_epoch,
        .previous_epoch = member->epoch,
        .assigned = arena_alloc_array(&batch->arena, assignment_count_topics(target),
                                      sizeof *value.assigned),
    };
    for (struct assigned_topic t = { 0 }; assignment_next_topic(target, &t, &batch->arena);) {
        value.assigned[value.n_assigned++] = (struct share_current_value_topic){
            .topic_id = t.id, .partitions = t.partitions, .n_partitions = t.n
        };
    }
    coord_batch_add(batch, &coord_share_current_key, &key, &coord_share_current_value, 0, &value);
}

void share_put_member_tombstones(struct coord_batch *batch, const struct share_member *member)
{
    struct text group_id = member->group->base->id;
    const struct share_current_key current = { group_id, member->id };
    const struct share_target_key target = { group_id, member->id };
    coord_batch_add(batch, &coord_share_current_key, &current, NULL, 0, NULL);
    coord_batch_add(batch, &coord_share_target_key, &target, NULL, 0, NULL);
    share_put_metadata(batch, group_id, member->id, NULL);
}

/* Only a group without members is deleted. */
void share_put_tombstones(const struct group *base, struct coord_batch *batch)
{
    const struct share_target_epoch_key target_epoch = { base->id };
    const struct share_topics_key topics = { base->id };
    const struct share_epoch_key epoch = { base->id };
    coord_batch_add(batch, &coord_share_target_epoch_key, &target_epoch, NULL, 0, NULL);
    coord_batch_add(batch, &coord_share_topics_key, &topics, NULL, 0, NULL);
    coord_batch_add(batch, &coord_share_epoch_key, &epoch, NULL, 0, NULL);
}

/* ---- applying ---------------------------------------------------------------------------------*/

enum share_record_kind {
    SHARE_RECORD_MEMBER = 10,
    SHARE_RECORD_EPOCH,
    SHARE_RECORD_TARGET_EPOCH,
    SHARE_RECORD_TARGET,
    SHARE_RECORD_CURRENT,
    SHARE_RECORD_TOPICS,
};

/* Zeroed for a tombstone. */
union share_value {
    struct share_member_value metadata;
    struct share_epoch_value epoch;
    struct consumer_target_epoch_value target_epoch;
    struct consumer_target_value target;
    struct share_current_value current;
    struct share_topics_value topics;
};

/* Replaces the set by the partitions of a record. */
static void share_set_partitions(struct assignment *set, const struct consumer_target_value *value,
                                 struct arena *scratch)
{
    const struct assignment read = target_from_value(value, scratch);
    free(set->at);
    set->at = read.n > 0 ? mem_dup(read.at, read.n * sizeof *read.at) : NULL;
    set->n = read.n;
}

static void share_apply_to_member(struct share_member *member, enum share_record_kind kind,
                                  const union share_value *value, record_hash hash)
{
    struct arena *scratch = &member->group->groups->scratch;
    if (kind == SHARE_RECORD_MEMBER) {
        struct name_set *before = member->names;
        member->metadata_record = hash;
        member->names = name_set_get(&member->group->subscriptions, value->metadata.topic_names,
                                     (size_t)value->metadata.n_topic_names);
        name_set_unref(before);
        text_drop(&member->rack_id);
        text_drop(&member->client_id);
        text_drop(&member->client_host);
        member->rack_id = text_keep(value->metadata.rack_id);
        member->client_id = text_keep(value->metadata.client_id);
        member->client_host = text_keep(value->metadata.client_host);
    } else if (kind == SHARE_RECORD_TARGET) {
        member->target_record = hash;
        share_set_partitions(&member->target, &value->target, scratch);
    } else {
        struct consumer_target_value assigned = {
            .topics = arena_alloc_array(scratch, (size_t)value->current.n_assigned,
                                        sizeof *assigned.topics),
        };
        for (int32_t i = 0; i < value->current.n_assigned; i++) {
            const struct share_current_value_topic *t = &value->current.assigned[i];
            assigned.topics[assigned.n_topics++] =
                (struct consumer_target_value_topic){ t->topic_id, t->partitions, t->n_partitions };
        }
        member->current_record = hash;
        member->epoch = value->current.epoch;
        member->previous_epoch = value->current.previous_epoch;
        share_set_partitions(&member->assigned, &assigned, scratch);
    }
    share_member_recharge(member);
    if ((member->metadata_record | member->target_record | member->current_record) == 0) {
        share_member_free(member);
    }
}

static void share_apply_to_group(struct share_group *group, enum share_record_kind kind,
                                 const union share_value *value, record_hash hash)
{
    if (kind == SHARE_RECORD_EPOCH) {
        group->epoch_record = hash;
        group->epoch = hash != 0 ? value->epoch.epoch : 1;
        group->metadata_hash = value->epoch.metadata_hash;
    } else if (kind == SHARE_RECORD_TARGET_EPOCH) {
        group->target_epoch_record = hash;
        group->target_epoch = hash != 0 ? value->target_epoch.epoch : 1;
    } else {
        group->topics_record = hash;
        share_apply_topics(group, &value->topics);
    }
}

void share_apply(struct groups *groups, const struct coord_record *record)
{
    static const struct group_record_type TYPES[] = {
        [SHARE_RECORD_MEMBER] = { true, &coord_share_member_value },
        [SHARE_RECORD_EPOCH] = { false, &coord_share_epoch_value },
        [SHARE_RECORD_TARGET_EPOCH] = { false, &coord_consumer_target_epoch_value },
        [SHARE_RECORD_TARGET] = { true, &coord_consumer_target_value },
        [SHARE_RECORD_CURRENT] = { true, &coord_share_current_value },
        [SHARE_RECORD_TOPICS] = { false, &coord_share_topics_value },
    };
    enum share_record_kind kind = (enum share_record_kind)coord_record_kind(record->key);
    struct group_record r;
    union share_value value;

    check(kind >= SHARE_RECORD_MEMBER && kind <= SHARE_RECORD_TOPICS);
    if (!group_record_decode(groups, &SHARE_GROUP, record, &TYPES[kind], &value, sizeof value,
                             &r)) {
        return;
    }
    struct share_group *group = r.group->share;
    if (TYPES[kind].has_name) {
        struct share_member *member = share_member_find(group, r.name);
        share_apply_to_member(member != NULL ? member : share_member_new(group, r.name), kind,
                              &value, r.hash);
    } else {
        share_apply_to_group(group, kind, &value, r.hash);
    }
    if (!SHARE_GROUP.has_records(r.group)) {
        group_revert(r.group);
    }
}
