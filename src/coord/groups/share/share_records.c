/* The records of share groups (src/coord/schema/share.rec): writing and applying them. */
#include "share_group.h"

/* ---- writing ----------------------------------------------------------------------------------*/

void share_put_epoch(struct coord_batch *batch, struct epoch_group *core, int32_t epoch)
{
    const struct share_epoch_value value = { .epoch = epoch,
                                             .metadata_hash = core->base->share->topics_hash };
    epoch_put(batch, &SHARE_RECORDS[RECORD_EPOCH], core->base->id, TEXT_NULL, &value);
}

void share_put_next_epoch(struct coord_batch *batch, struct groups *groups, struct text group_id,
                          bool is_empty)
{
    const struct share_group *group = share_group_find(groups, group_id);
    const struct share_epoch_value value = {
        .epoch = epoch_next(group != NULL ? group->core.epoch : 1),
        .metadata_hash = group != NULL ? group->topics_hash : 0,
    };
    epoch_put(batch, &SHARE_RECORDS[RECORD_EPOCH], group_id, TEXT_NULL, &value);
    if (is_empty) {
        check(group == NULL || group->core.members.n == 0);
        epoch_put_target_epoch(batch, SHARE_GROUP.core, group_id, value.epoch,
                               loop_wall_ms(groups->log->loop));
    }
}

void share_put_metadata(struct coord_batch *batch, struct text group_id, struct text member_id,
                        const struct share_member_value *value)
{
    epoch_put(batch, &SHARE_RECORDS[RECORD_MEMBER], group_id, member_id, value);
}

void share_put_target(struct coord_batch *batch, const struct share_member *member,
                      const struct assignment *target)
{
    const struct consumer_target_value value = assignment_to_value(target, &batch->arena);
    epoch_put(batch, &SHARE_RECORDS[RECORD_TARGET], member->group->core.base->id, member->core.id,
              &value);
}

void share_put_current(struct coord_batch *batch, const struct share_member *member)
{
    const struct assignment *target = &member->target;
    struct share_current_value value = {
        .epoch = member->group->core.target_epoch,
        .previous_epoch = member->epoch,
        .assigned = arena_alloc_array(&batch->arena, assignment_count_topics(target),
                                      sizeof *value.assigned),
    };
    for (struct assigned_topic t = { 0 }; assignment_next_topic(target, &t, &batch->arena);) {
        value.assigned[value.n_assigned++] = (struct share_current_value_topic){
            .topic_id = t.id, .partitions = t.partitions, .n_partitions = t.n
        };
    }
    epoch_put(batch, &SHARE_RECORDS[RECORD_CURRENT], member->group->core.base->id, member->core.id,
              &value);
}

void share_put_tombstones(const struct group *base, struct coord_batch *batch)
{
    check(base->core->members.n == 0);
    epoch_put_tombstone(batch, base->core, RECORD_TARGET_EPOCH);
    epoch_put_tombstone(batch, base->core, RECORD_TOPICS);
    epoch_put_tombstone(batch, base->core, RECORD_EPOCH);
}

/* ---- applying ---------------------------------------------------------------------------------*/

static void share_apply_epoch(const struct epoch_record *r)
{
    const struct share_epoch_value *value = r->value;
    epoch_apply_epoch(r->group, value->epoch, value->metadata_hash);
}

/* Replaces the set by the partitions of a record. */
static void share_set_partitions(struct assignment *set, const struct consumer_target_value *value,
                                 struct arena *scratch)
{
    const struct assignment read = assignment_from_value(value, scratch);
    free(set->at);
    set->at = read.n > 0 ? mem_dup(read.at, read.n * sizeof *read.at) : NULL;
    set->n = read.n;
}

static void share_apply_metadata(const struct epoch_record *r)
{
    struct share_member *member = container_of(r->member, struct share_member, core);
    const struct share_member_value *value = r->value;
    struct name_set *before = member->names;
    member->names = name_set_get(&member->group->subscriptions, value->topic_names,
                                 (size_t)value->n_topic_names);
    name_set_unref(before);
    text_drop(&member->rack_id);
    text_drop(&member->client_id);
    text_drop(&member->client_host);
    member->rack_id = text_keep(value->rack_id);
    member->client_id = text_keep(value->client_id);
    member->client_host = text_keep(value->client_host);
    share_member_recharge(member);
}

static void share_apply_target(const struct epoch_record *r)
{
    struct share_member *member = container_of(r->member, struct share_member, core);
    share_set_partitions(&member->target, r->value, &r->group->groups->scratch);
    share_member_recharge(member);
}

static void share_apply_current(const struct epoch_record *r)
{
    struct share_member *member = container_of(r->member, struct share_member, core);
    const struct share_current_value *value = r->value;
    struct arena *scratch = &r->group->groups->scratch;
    struct consumer_target_value assigned = {
        .topics = arena_alloc_array(scratch, (size_t)value->n_assigned, sizeof *assigned.topics),
    };
    for (int32_t i = 0; i < value->n_assigned; i++) {
        const struct share_current_value_topic *t = &value->assigned[i];
        assigned.topics[assigned.n_topics++] =
            (struct consumer_target_value_topic){ t->topic_id, t->partitions, t->n_partitions };
    }
    member->epoch = value->epoch;
    member->previous_epoch = value->previous_epoch;
    share_set_partitions(&member->assigned, &assigned, scratch);
    share_member_recharge(member);
}

const struct epoch_record_row SHARE_RECORDS[RECORD_TYPES] = {
    [RECORD_EPOCH] = { &coord_share_epoch_key, &coord_share_epoch_value,
                       .apply = share_apply_epoch },
    [RECORD_TARGET_EPOCH] = { &coord_share_target_epoch_key, &coord_consumer_target_epoch_value,
                              .apply = epoch_apply_target_epoch },
    [RECORD_TOPICS] = { &coord_share_topics_key, &coord_share_topics_value,
                        .apply = share_apply_topics },
    [RECORD_MEMBER] = { &coord_share_member_key, &coord_share_member_value,
                        .apply = share_apply_metadata },
    [RECORD_TARGET] = { &coord_share_target_key, &coord_consumer_target_value,
                        .apply = share_apply_target },
    [RECORD_CURRENT] = { &coord_share_current_key, &coord_share_current_value,
                         .apply = share_apply_current },
};
