/* Writing and applying the records of consumer, share and streams groups. Their keys, and the value
 * of their target epoch, have the layout of a consumer group's.
 *
 * After compaction records come in any order, so each one creates the group and the member that it
 * is about, and each of those goes with its last record. A value that cannot be decoded is applied
 * as a tombstone, since compaction removes what stood before it. */
#include "epoch_group.h"

#include <chronik/coord/consumer_record.h> /* generated from src/coord/schema/consumer.rec */

/* ---- writing ----------------------------------------------------------------------------------*/

void epoch_put(struct coord_batch *batch, const struct epoch_record_row *row, struct text group_id,
               struct text name, const void *value)
{
    const struct consumer_member_key key = { group_id, name };
    coord_batch_add(batch, row->key, &key, row->value, 0, value);
}

void epoch_put_target_epoch(struct coord_batch *batch, const struct epoch_kind *kind,
                            struct text group_id, int32_t epoch, int64_t now_ms)
{
    const struct consumer_target_epoch_value value = { .epoch = epoch, .timestamp = now_ms };
    check(epoch > 0);
    epoch_put(batch, &kind->records[RECORD_TARGET_EPOCH], group_id, TEXT_NULL, &value);
}

void epoch_put_tombstone(struct coord_batch *batch, const struct epoch_group *group,
                         enum epoch_record_type type)
{
    epoch_put(batch, &group->kind->records[type], group->base->id, TEXT_NULL, NULL);
}

void epoch_put_member_tombstones(struct coord_batch *batch, const struct epoch_member *member)
{
    const struct epoch_group *group = member->group;
    for (int type = RECORD_CURRENT; type >= RECORD_MEMBER; type--) {
        epoch_put(batch, &group->kind->records[type], group->base->id, member->id, NULL);
    }
}

enum kafka_error epoch_append(struct groups *groups, struct coord_batch *batch)
{
    enum kafka_error error = groups_append(groups, batch);
    coord_batch_release(batch);
    return error;
}

/* ---- applying ---------------------------------------------------------------------------------*/

/* A negative epoch has overflowed at another broker. */
static int32_t epoch_from_log(int32_t epoch)
{
    return epoch < 0 ? INT32_MAX : (int32_t)max_i64(epoch, 1);
}

void epoch_apply_epoch(struct epoch_group *group, int32_t epoch, int64_t metadata_hash)
{
    struct groups *groups = group->groups;
    if (groups->is_serving && epoch > group->epoch) {
        groups->raised_epoch = true;
        groups->began_rebalance = group->epoch == group->target_epoch;
        if (groups->began_rebalance && group->members.n > 0) {
            group_note_rebalance(group->base, CAUSE_TOPICS); /* unless a member's record follows */
        }
    }
    group->recorded_epoch = epoch_from_log(epoch);
    group->epoch = (int32_t)max_i64(group->recorded_epoch, group->target_epoch);
    group->metadata_hash = metadata_hash;
}

void epoch_apply_target_epoch(const struct epoch_record *record)
{
    const struct consumer_target_epoch_value *value = record->value;
    struct epoch_group *group = record->group;
    group->target_epoch = epoch_from_log(value->epoch);
    group->epoch = (int32_t)max_i64(group->recorded_epoch, group->target_epoch);
    group->target_ms = value->timestamp;
    group->target_is_partial = false;
    if (group->groups->is_serving) {
        epoch_group_wake(group);
    }
}

void epoch_record_replace(const struct epoch_record *record, record_hash *slot)
{
    struct epoch_group *group = record->group;
    check(*slot == 0 || group->n_records > 0);
    group->n_records = group->n_records - (*slot != 0) + (record->hash != 0);
    group->hash += record->hash - *slot;
    *slot = record->hash;
}

static void epoch_apply_to_group(const struct epoch_record_row *row, const struct epoch_record *r)
{
    record_hash *const slots[RECORD_TYPES] = {
        [RECORD_EPOCH] = &r->group->epoch_record,
        [RECORD_TARGET_EPOCH] = &r->group->target_epoch_record,
        [RECORD_TOPICS] = &r->group->topics_record,
    };
    if (slots[r->type] != NULL) {
        epoch_record_replace(r, slots[r->type]);
    }
    if (row->apply != NULL) {
        row->apply(r);
    }
}

static void epoch_apply_to_member(const struct epoch_record_row *row, struct epoch_record *r)
{
    struct epoch_member *member = epoch_member_find(r->group, r->name);
    if (member == NULL && r->hash == 0) {
        return;
    }
    if (member == NULL) {
        member = epoch_member_new(r->group, r->name);
    }
    record_hash *const slots[RECORD_TYPES] = {
        [RECORD_MEMBER] = &member->metadata_record,
        [RECORD_TARGET] = &member->target_record,
        [RECORD_CURRENT] = &member->current_record,
    };
    /* A conversion also writes and deletes members, but not after a group epoch. */
    const struct groups *groups = r->group->groups;
    bool is_change = r->type == RECORD_MEMBER && groups->raised_epoch;
    bool is_join = r->type == RECORD_MEMBER && member->metadata_record == 0 && groups->is_serving &&
                   r->group->epoch_record != 0;
    if (is_change && r->hash == 0) {
        epoch_member_note_change(member, member->removal);
    }
    epoch_record_replace(r, slots[r->type]);
    if ((member->metadata_record | member->target_record | member->current_record) == 0) {
        epoch_member_free(member);
        return;
    }
    r->member = member;
    row->apply(r);
    if (r->type == RECORD_CURRENT && r->hash != 0 && groups->is_serving) {
        tracks_note_assignment(r->group->base);
    }
    if ((is_join || is_change) && r->hash != 0) {
        epoch_member_note_change(member, is_join ? CAUSE_JOINED : CAUSE_RESUBSCRIBED);
    }
}

/* Returns false for a tombstone, and for a value that cannot be decoded. */
static bool epoch_decode_value(const struct epoch_record_row *row, struct epoch_record *r,
                               struct arena *arena)
{
    if (row->is_raw) {
        return r->bytes.data != NULL;
    }
    void *value = arena_alloc(arena, row->value->request->size);
    r->value = value;
    if (coord_decode(row->value, (int16_t)coord_record_kind(r->bytes), r->bytes, arena, value)) {
        return true;
    }
    memset(value, 0, row->value->request->size);
    return false;
}

bool epoch_apply(struct groups *groups, const struct group_kind *kind,
                 const struct coord_record *record)
{
    const struct epoch_record_row *rows = kind->core->records, *row = rows;
    int32_t number = coord_record_kind(record->key);
    struct consumer_member_key key = { 0 };
    while (row < rows + RECORD_TYPES && (row->key == NULL || row->key->key != number)) {
        row++;
    }
    if (row == rows + RECORD_TYPES ||
        !coord_decode(row->key, 0, record->key, &groups->scratch, &key)) {
        return false;
    }
    struct epoch_record r = { .type = (enum epoch_record_type)(row - rows),
                              .name = key.member,
                              .bytes = record->value };
    if (epoch_decode_value(row, &r, &groups->scratch)) {
        uint64_t seed = hash_bytes(0, record->key.data, record->key.len);
        r.hash = hash_bytes(seed, record->value.data, record->value.len) | 1;
    }
    struct group *base = r.hash != 0 ? groups_make_kind(groups, key.group, kind)
                                     : groups_find_kind(groups, key.group, kind);
    if (base == NULL) {
        return true;
    }
    struct epoch_group *group = r.group = base->core;
    if (r.type < RECORD_MEMBER) {
        epoch_apply_to_group(row, &r);
    } else {
        epoch_apply_to_member(row, &r);
    }
    check(1 <= group->target_epoch && group->target_epoch <= group->epoch);
    check(group->members.n <= group->n_records);
    if (group->n_records == 0) {
        check(group->hash == 0);
        group_revert(base);
    }
    return true;
}
