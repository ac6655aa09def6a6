/* Committed offsets: what a group has read, by topic and partition.
 *
 * Offsets need no members: a consumer that assigns partitions to itself commits to a "simple"
 * group. When its last offset is deleted it can still be described and deleted, until the next pass
 * (expire.c) takes it. A member commits in its generation, or gets the error that fits.
 *
 * Each offset remembers the id of its topic. When the topic is deleted its offsets go, too; and
 * where that was missed, an offset whose id is not that of the topic of this name is as good as
 * none.
 *
 * An offset that came with a transaction (TxnOffsetCommit) counts from the marker on that commits
 * it; until then it is pending, and readers that require stable offsets get an error. */
#include "internal.h"

#include <chronik/meta/mirror.h>

/* ---- keeping ----------------------------------------------------------------------------------*/

static bool offsets_name_is(const struct map_node *node, const void *name)
{
    return text_equal(container_of(node, struct offset_topic, node)->name,
                      *(const struct text *)name);
}

static bool partition_is(const struct map_node *node, const void *partition)
{
    return container_of(node, struct committed, node)->partition == *(const int32_t *)partition;
}

struct offset_topic *offsets_find_topic(const struct group *group, struct text name)
{
    struct map_node *node =
        map_find(&group->topics, groups_hash_text(group->groups, name), offsets_name_is, &name);
    return node ? container_of(node, struct offset_topic, node) : NULL;
}

static uint64_t hash_partition(const struct groups *groups, int32_t partition)
{
    return hash_u64(groups->seed, (uint32_t)partition);
}

static struct committed *find_offset(const struct group *group, const struct offset_topic *topic,
                                     int32_t partition)
{
    struct map_node *node =
        topic != NULL ? map_find(&topic->partitions, hash_partition(group->groups, partition),
                                 partition_is, &partition)
                      : NULL;
    return node ? container_of(node, struct committed, node) : NULL;
}

struct committed *offsets_find(const struct group *group, struct text topic, int32_t partition)
{
    return group != NULL ? find_offset(group, offsets_find_topic(group, topic), partition) : NULL;
}

struct skipped_offsets offset_skipped(const struct committed *committed)
{
    struct skipped_offsets skipped = { 0 };
    if (committed->has_skipped) {
        memcpy(&skipped, committed->metadata + committed->metadata_len, sizeof skipped);
    }
    return skipped;
}

/* Returns the bytes that follow a struct committed. */
static size_t offset_tail_len(size_t metadata_len, bool has_skipped)
{
    return metadata_len + (has_skipped ? sizeof(struct skipped_offsets) : 0);
}

size_t offset_size(const struct committed *committed)
{
    return sizeof *committed + offset_tail_len(committed->metadata_len, committed->has_skipped);
}

static size_t offset_topic_cost(struct text name)
{
    return mem_cost(sizeof(struct offset_topic)) + mem_cost(name.len);
}

static size_t offset_cost(size_t tail_len)
{
    return mem_cost(sizeof(struct committed) + tail_len) + sizeof(struct map_node *);
}

static struct offset_topic *offsets_make_topic(struct group *group, struct text name)
{
    struct offset_topic *topic = offsets_find_topic(group, name);
    if (topic == NULL) {
        topic = mem_zalloc(sizeof *topic);
        topic->name = text_keep(name);
        map_init(&topic->partitions);
        account_charge(&group->kept, offset_topic_cost(name));
        map_insert(&group->topics, &topic->node, groups_hash_text(group->groups, name));
    }
    return topic;
}

static void drop_offset(struct group *group, struct offset_topic *topic,
                        struct committed *committed)
{
    check(group->n_offsets >= topic->partitions.n);
    map_remove(&topic->partitions, &committed->node);
    account_refund(&group->kept,
                   offset_cost(offset_tail_len(committed->metadata_len, committed->has_skipped)));
    free(committed);
    group->n_offsets--;
}

static void drop_topic(struct group *group, struct offset_topic *topic)
{
    check(topic->partitions.n == 0);
    map_remove(&group->topics, &topic->node);
    map_release(&topic->partitions);
    account_refund(&group->kept, offset_topic_cost(topic->name));
    text_drop(&topic->name);
    free(topic);
}

static void remove_offset(struct group *group, struct offset_topic *topic, int32_t partition)
{
    struct committed *committed = find_offset(group, topic, partition);
    if (committed != NULL) {
        drop_offset(group, topic, committed);
        if (topic->partitions.n == 0) {
            drop_topic(group, topic);
        }
    }
}

static void offset_cut(struct groups *groups, const struct offset_commit_key *key,
                       struct committed *committed)
{
    int64_t limit =
        coord_offset_limit(groups->log, committed->record_offset,
                           image_topic(coord_image(groups->log), key->topic), key->partition);
    if (committed->offset > limit) {
        committed->offset = committed->highest = limit;
        committed->leader_epoch = -1;
        committed->is_cut = groups->has_cut = true;
    }
}

/* Reuses the previous allocation if it has the right size. */
void offset_put(struct group *group, const struct offset_commit_key *key,
                const struct offset_commit_value *value, int64_t record_offset)
{
    struct offset_topic *topic = offsets_make_topic(group, key->topic);
    struct committed *committed = find_offset(group, topic, key->partition);
    const struct skipped_offsets skipped = { .start = value->skipped_start,
                                             .end = value->skipped_end };
    bool has_skipped = skipped.end > 0;
    size_t len = value->metadata.len, tail_len = offset_tail_len(len, has_skipped);
    if (committed != NULL && committed->record_offset > record_offset) {
        return;
    }
    bool continues = committed != NULL && uuid_equal(&committed->topic_id, &value->topic_id);
    bool stands = continues && committed->offset == value->offset;
    int64_t moved_ms = stands ? committed->moved_ms : value->commit_timestamp;
    int64_t highest = continues ? max_i64(committed->highest, value->offset) : value->offset;
    if (committed != NULL &&
        (committed->metadata_len != len || committed->has_skipped != has_skipped)) {
        drop_offset(group, topic, committed);
        committed = NULL;
    }
    if (committed == NULL) {
        committed = mem_zalloc(sizeof *committed + tail_len);
        committed->partition = key->partition;
        committed->metadata_len = (uint32_t)len;
        committed->has_skipped = has_skipped;
        account_charge(&group->kept, offset_cost(tail_len));
        map_insert(&topic->partitions, &committed->node,
                   hash_partition(group->groups, key->partition));
        group->n_offsets++;
    }
    committed->offset = value->offset;
    committed->leader_epoch = value->leader_epoch;
    committed->committed_ms = value->commit_timestamp;
    committed->moved_ms = moved_ms;
    committed->highest = highest;
    group->committed_ms = value->commit_timestamp;
    committed->expires_ms = value->expire_timestamp;
    committed->topic_id = value->topic_id;
    committed->own_epoch = value->own_epoch;
    committed->guarded_until_s = (uint32_t)value->guarded_until_s;
    committed->guard = (uint8_t)value->guard;
    group->guarded_until_s = (uint32_t)max_i64(group->guarded_until_s, committed->guarded_until_s);
    committed->record_offset = record_offset;
    memcpy(committed->metadata, value->metadata.data, len);
    if (has_skipped) {
        memcpy(committed->metadata + len, &skipped, sizeof skipped);
    }
    committed->is_cut = false;
    if (record_offset < group->groups->log->restored_end) {
        offset_cut(group->groups, key, committed);
    }
}

void offsets_apply(struct groups *groups, const struct coord_record *record)
{
    struct offset_commit_key key;
    struct offset_commit_value value;
    int32_t version = coord_record_kind(record->value);

    if (!coord_decode(&coord_offset_commit_key, 0, record->key, &groups->scratch, &key)) {
        return;
    }
    if (record->value.data == NULL) {
        struct group *group = groups_find(groups, key.group);
        if (group != NULL) {
            pending_remove(group, key.topic, key.partition);
            remove_offset(group, offsets_find_topic(group, key.topic), key.partition);
            if (group->kind->n_members(group) == 0) {
                tracks_free(group); /* or the partition could seem never to have had a commit */
            }
        }
        return;
    }
    if (!coord_decode(&coord_offset_commit_value, (int16_t)version, record->value, &groups->scratch,
                      &value)) {
        return;
    }
    struct group *group = groups_make(groups, key.group);
    if (record->transactional) {
        pending_add(group, record, &key, &value);
        group->commits_anonymously |= !groups->is_serving; /* the record does not tell */
    } else {
        offset_put(group, &key, &value, record->offset);
    }
    if (record->principal.data != NULL) {
        group_claim(group, record->principal);
    }
}

void offsets_free(struct group *group)
{
    map_each (topic_node, &group->topics) {
        struct offset_topic *topic = container_of(topic_node, struct offset_topic, node);
        map_each (node, &topic->partitions) {
            drop_offset(group, topic, container_of(node, struct committed, node));
        }
        drop_topic(group, topic);
    }
}

static uint64_t hash_offset(uint64_t seed, const struct committed *c)
{
    const uint64_t facts[] = {
        (uint32_t)c->partition,    (uint64_t)c->offset,
        (uint32_t)c->leader_epoch, (uint64_t)c->committed_ms,
        (uint64_t)c->expires_ms,   (uint32_t)c->own_epoch,
        c->guarded_until_s,        c->guard,
    };
    uint64_t hash = hash_bytes(seed, facts, sizeof facts);
    hash = hash_bytes(hash, c->topic_id.bytes, sizeof c->topic_id.bytes);
    return hash_bytes(hash, c->metadata, offset_tail_len(c->metadata_len, c->has_skipped));
}

uint64_t offsets_hash(const struct group *group)
{
    uint64_t sum = 0, id = hash_bytes(1, group->id.data, group->id.len);
    map_each (topic_node, &group->topics) {
        const struct offset_topic *topic = container_of(topic_node, struct offset_topic, node);
        uint64_t seed = hash_bytes(id, topic->name.data, topic->name.len);
        map_each (node, &topic->partitions) {
            sum += hash_offset(seed, container_of(node, struct committed, node));
        }
    }
    return sum;
}

bool offset_is_stale(const struct image_topic *now, const struct committed *committed)
{
    return now != NULL && !uuid_is_zero(&committed->topic_id) &&
           !uuid_equal(&committed->topic_id, &now->id);
}

bool offset_is_position(const struct image_topic *topic, const struct committed *committed)
{
    return committed->offset >= 0 && committed->partition >= 0 &&
           committed->partition < topic->n_partitions && !offset_is_stale(topic, committed);
}

const struct committed *offsets_position(const struct group *group, const struct image_topic *topic,
                                         int32_t partition)
{
    const struct committed *committed = offsets_find(group, text_of(topic->name), partition);
    return committed != NULL && offset_is_position(topic, committed) ? committed : NULL;
}

/* ---- records ----------------------------------------------------------------------------------*/

void offset_put_tombstone(struct coord_batch *batch, struct text group_id, struct text topic,
                          int32_t partition)
{
    const struct offset_commit_key key = { .group = group_id,
                                           .topic = topic,
                                           .partition = partition };
    coord_batch_add(batch, &coord_offset_commit_key, &key, NULL, 0, NULL);
}

void offset_put_again(struct coord_batch *batch, struct text group_id, struct text topic,
                      const struct committed *c)
{
    const struct offset_commit_key key = { group_id, topic, c->partition };
    const struct offset_commit_value value = { .offset = c->offset,
                                               .leader_epoch = c->leader_epoch,
                                               .metadata = text_part(c->metadata, c->metadata_len),
                                               .commit_timestamp = c->committed_ms,
                                               .expire_timestamp = c->expires_ms,
                                               .topic_id = c->topic_id,
                                               .own_epoch = c->own_epoch,
                                               .guarded_until_s = c->guarded_until_s,
                                               .guard = (int8_t)c->guard,
                                               .skipped_start = offset_skipped(c).start,
                                               .skipped_end = offset_skipped(c).end };
    coord_batch_add(batch, &coord_offset_commit_key, &key, &coord_offset_commit_value,
                    c->expires_ms >= 0 ? OFFSET_WITH_EXPIRY : OFFSET_PLAIN, &value);
}

/* Returns 0 unless a mirror watches the topic. A partition that waits to fail back is no copy yet:
 * its groups are about to leave, and their offsets will come from the source. */
static int32_t offset_mirror_epoch(const struct groups *groups, const struct group_offset *offset)
{
    const struct image *image = coord_image(groups->log);
    const struct image_topic *topic =
        image_mirror_count(image) > 0 ? image_topic(image, offset->topic) : NULL;
    if (topic == NULL || topic->mirror == NULL) {
        return 0;
    }
    const struct image_partition *p = image_partition(image, &topic->id, offset->partition);
    return p != NULL && p->mirror->stage == MIRROR_STAGE_WAITING ? 0 : topic->first_epoch;
}

static void put_commit(const struct groups *groups, const struct group *group,
                       struct coord_batch *batch, const struct group_commit *commit, size_t i,
                       int64_t now_ms)
{
    const struct group_offset *offset = &commit->offsets[i];
    bool has_time = commit->times_ms != NULL && commit->times_ms[i] != -1;
    int32_t own_epoch = commit->is_copy ? 0 : offset_mirror_epoch(groups, offset);
    const struct offset_commit_key key = { .group = commit->group_id,
                                           .topic = offset->topic,
                                           .partition = offset->partition };
    struct offset_commit_value value = offset_commit_value_default;
    value.offset = offset->offset;
    value.leader_epoch = offset->leader_epoch;
    value.metadata = offset->metadata.data != NULL ? offset->metadata : text_of("");
    value.commit_timestamp = has_time ? max_i64(commit->times_ms[i], 0) : now_ms;
    value.topic_id = offset->topic_id;
    value.own_epoch = own_epoch;
    struct skipped_offsets skipped = readers_skipped_by(groups, commit->group_id, offset);
    value.skipped_start = skipped.start;
    value.skipped_end = skipped.end;
    if (commit->guarded_until_s > 0 || group_has_guards(group)) {
        guard_put(group, commit, offset, &value);
    }
    /* Mirrors and guards depend on the tagged fields, which the other versions lack. */
    bool needs_tags = own_epoch != 0 || value.guarded_until_s > 0;
    int version = commit->is_copy || needs_tags ? OFFSET_PLAIN : groups->offset_version;
    if (commit->retention_ms >= 0 && !needs_tags) {
        version = OFFSET_WITH_EXPIRY;
        value.expire_timestamp =
            commit->retention_ms < INT64_MAX - now_ms ? now_ms + commit->retention_ms : INT64_MAX;
    }
    coord_batch_add(batch, &coord_offset_commit_key, &key, &coord_offset_commit_value,
                    (int16_t)version, &value);
    if (commit->in_txn) {
        struct coord_record *record = &batch->records[batch->n - 1];
        record->transactional = true;
        record->producer_id = commit->producer_id;
        record->producer_epoch = commit->producer_epoch;
    }
}

/* ---- committing -------------------------------------------------------------------------------*/

static enum kafka_error check_commit(struct group *group, const struct group_commit *commit)
{
    if (group != NULL && (!commit->is_copy || group->kind->type == GROUP_SHARE)) {
        return group->kind->check_commit(group, commit);
    }
    if (commit->generation < 0) {
        return KAFKA_NONE;
    }
    bool knows_epochs = commit->version >= (commit->in_txn ? 6 : 9);
    return knows_epochs ? KAFKA_GROUP_ID_NOT_FOUND : KAFKA_ILLEGAL_GENERATION;
}

/* UTF-16 units, as Kafka counts. */
static size_t text_units(struct text t)
{
    size_t n = 0;
    for (size_t i = 0; i < t.len; i++) {
        uint8_t c = (uint8_t)t.data[i];
        n += (c & 0xc0) != 0x80;
        n += c >= 0xf0;
    }
    return n;
}

/* Returns true if there is memory for the offset, and adds it to `taken`. A group can always
 * replace an offset that it already has. */
static bool commit_fits(const struct groups *groups, const struct group *group,
                        struct text principal, const struct group_offset *offset, size_t *taken)
{
    const struct account *account = &groups->log->accounts->of[ACCOUNT_GROUPS];
    size_t cost = offset_topic_cost(offset->topic) + offset_cost(offset->metadata.len);
    if (account_admits_for(account, principal, *taken + cost, group != NULL)) {
        *taken += cost;
        return true;
    }
    const struct offset_topic *topic = group ? offsets_find_topic(group, offset->topic) : NULL;
    const struct committed *before = find_offset(group, topic, offset->partition);
    return before != NULL && offset->metadata.len <= before->metadata_len;
}

static enum kafka_error commit_check(const struct groups *groups, const struct group *group,
                                     struct text principal, const struct group_offset *offset,
                                     size_t *taken)
{
    struct text metadata = offset->metadata;
    if (metadata.len > INT16_MAX || text_units(metadata) > (size_t)groups->metadata_max) {
        return KAFKA_OFFSET_METADATA_TOO_LARGE;
    }
    return commit_fits(groups, group, principal, offset, taken) ? KAFKA_NONE
                                                                : KAFKA_COORDINATOR_NOT_AVAILABLE;
}

enum kafka_error offsets_check_all(const struct group *group, const struct group_commit *commit)
{
    struct text principal = group_principal(group->groups, group, commit->user);
    enum kafka_error error = KAFKA_NONE;
    size_t taken = 0;
    for (size_t i = 0; i < commit->n && error == KAFKA_NONE; i++) {
        error = commit_check(group->groups, group, principal, &commit->offsets[i], &taken);
    }
    return error;
}

enum kafka_error groups_commit(struct groups *groups, const struct group_commit *commit)
{
    const struct account_refusal refusal = { commit->group_id, commit->client_id, commit->user };
    struct group *group = groups_find(groups, commit->group_id);
    enum kafka_error error = check_commit(group, commit);
    struct coord_batch batch = { 0 };
    int64_t now_ms = loop_wall_ms(groups->log->loop);
    struct text principal = group_principal(groups, group, commit->user), topic = TEXT_NULL;
    size_t taken = group == NULL ? group_cost(commit->group_id) : 0;
    bool is_guarded = group_has_guards(group) && !commit->is_from_tool && !commit->is_copy;
    bool is_atomic = commit->in_txn || commit->generation < 0;

    /* A member's plain commit loses only its old positions, so its other partitions advance. */
    for (size_t i = 0; is_guarded && is_atomic && i < commit->n && error == KAFKA_NONE; i++) {
        error = guard_check(group, commit, &commit->offsets[i]);
    }
    if (error == KAFKA_NONE && group == NULL) {
        error = groups_check_new(groups, &refusal);
    }
    if (error == KAFKA_NONE && commit->in_txn) {
        error =
            groups_admit(groups, ACCOUNT_MEMBERS, &refusal, pending_cost(commit), group != NULL);
    }
    if (error != KAFKA_NONE) {
        return error;
    }
    if (commit->in_txn && group != NULL) {
        group->commits_anonymously = commit->generation < 0;
    }
    if (commit->is_reset) {
        kept_resets_put(groups, commit->group_id, RESET_MOVED, commit->offsets, commit->n);
    }
    for (size_t i = 0; i < commit->n; i++) {
        error = is_guarded ? guard_check(group, commit, &commit->offsets[i]) : KAFKA_NONE;
        if (error == KAFKA_NONE) {
            error = commit_check(groups, group, principal, &commit->offsets[i], &taken);
        }
        commit->errors[i] = (int16_t)error;
        if (error == KAFKA_NONE) {
            put_commit(groups, group, &batch, commit, i, now_ms);
        } else if (error == KAFKA_COORDINATOR_NOT_AVAILABLE) {
            coord_refuse(groups->log, ACCOUNT_GROUPS, &refusal);
        }
        /* Offsets usually go topic by topic, so the first record of each names the principal. */
        if (principal.data != NULL && error == KAFKA_NONE &&
            !text_equal(topic, commit->offsets[i].topic)) {
            topic = commit->offsets[i].topic;
            batch.records[batch.n - 1].principal = principal;
        }
    }
    error = coord_append(groups->log, &batch);
    groups->log->work->offset_commits += error == KAFKA_NONE ? batch.n : 0;
    coord_batch_release(&batch);
    return error;
}

/* An unchanged offset is copied again before it can expire. */
static bool offset_is_current(const struct groups *groups, const struct committed *c,
                              const struct group_offset *offset)
{
    return c != NULL && c->offset == offset->offset && c->leader_epoch == offset->leader_epoch &&
           uuid_equal(&c->topic_id, &offset->topic_id) && c->metadata_len == offset->metadata.len &&
           (c->metadata_len == 0 ||
            memcmp(c->metadata, offset->metadata.data, c->metadata_len) == 0) &&
           loop_wall_ms(groups->log->loop) - c->committed_ms < groups->retention_ms / 2;
}

bool groups_offset_is_own(const struct groups *groups, struct text group_id,
                          const struct group_offset *offset)
{
    const struct group *group = groups_find(groups, group_id);
    if (group == NULL) {
        return false;
    }
    if (group->kind->n_members(group) > 0 &&
        (!group_is_of_consumers(group) || group->kind->subscribes(group, offset->topic))) {
        return true;
    }
    const struct committed *c =
        find_offset(group, offsets_find_topic(group, offset->topic), offset->partition);
    return pending_has(group, offset->topic, offset->partition) ||
           (c != NULL && c->own_epoch == offset_mirror_epoch(groups, offset) &&
            !offset_is_stale(image_topic(coord_image(groups->log), offset->topic), c));
}

enum kafka_error groups_copy_offsets(struct groups *groups, struct text group_id,
                                     struct group_offset *offsets, size_t n)
{
    const struct group *group = groups_find(groups, group_id);
    struct group_commit commit = { .group_id = group_id,
                                   .member_id = text_of(""),
                                   .generation = -1,
                                   .is_copy = true,
                                   .retention_ms = -1,
                                   .offsets = offsets };
    for (size_t i = 0; i < n; i++) {
        const struct group_offset *offset = &offsets[i];
        const struct offset_topic *topic = group ? offsets_find_topic(group, offset->topic) : NULL;
        const struct committed *c = find_offset(group, topic, offset->partition);
        check(!groups_offset_is_own(groups, group_id, offset));
        if (!offset_is_current(groups, c, offset)) {
            offsets[commit.n++] = *offset;
        }
    }
    if (commit.n == 0) {
        return KAFKA_NONE;
    }
    commit.errors = mem_zalloc_array(commit.n, sizeof *commit.errors);
    enum kafka_error error = groups_commit(groups, &commit);
    for (size_t i = 0; i < commit.n && error == KAFKA_NONE; i++) {
        error = commit.errors[i];
    }
    free(commit.errors);
    return error;
}

/* ---- reading ----------------------------------------------------------------------------------*/

static struct group_offset view(const struct offset_topic *topic, const struct committed *c)
{
    return (struct group_offset){
        .topic = topic->name,
        .topic_id = c->topic_id,
        .partition = c->partition,
        .offset = c->offset,
        .leader_epoch = c->leader_epoch,
        .metadata = text_part(c->metadata, c->metadata_len),
    };
}

enum kafka_error groups_check_fetch(const struct groups *groups, struct text group_id,
                                    struct text member_id, int32_t epoch)
{
    const struct group *group = groups_find(groups, group_id);
    bool is_admin = member_id.len == 0 && epoch < 0;
    return group == NULL || group->kind->check_fetch == NULL || is_admin
               ? KAFKA_NONE
               : group->kind->check_fetch(group, member_id, epoch);
}

bool groups_offset_is_pending(const struct groups *groups, struct text group_id, struct text topic,
                              int32_t partition)
{
    const struct group *group = groups_find(groups, group_id);
    return group != NULL && pending_has(group, topic, partition);
}

bool groups_offset(const struct groups *groups, struct text group_id, struct text name,
                   int32_t partition, struct group_offset *ret_offset)
{
    const struct group *group = groups_find(groups, group_id);
    const struct offset_topic *topic = group ? offsets_find_topic(group, name) : NULL;
    const struct committed *c = topic ? find_offset(group, topic, partition) : NULL;
    const struct image_topic *now = image_topic(coord_image(groups->log), name);
    if (c == NULL || offset_is_stale(now, c)) {
        /* A consumer that joins during a restore would otherwise reset its position. */
        return now != NULL && !uuid_is_zero(&now->restored_from) &&
               kept_offsets_get(groups, group_id, now, partition, ret_offset);
    }
    *ret_offset = view(topic, c);
    return true;
}

void groups_each_offset(const struct groups *groups, struct text group_id,
                        void (*visit)(void *arg, const struct group_offset *offset), void *arg)
{
    const struct group *group = groups_find(groups, group_id);
    if (group == NULL) {
        return;
    }
    map_each (topic_node, &group->topics) {
        const struct offset_topic *topic = container_of(topic_node, struct offset_topic, node);
        map_each (node, &topic->partitions) {
            struct group_offset offset = view(topic, container_of(node, struct committed, node));
            visit(arg, &offset);
        }
    }
}

/* ---- deleting ---------------------------------------------------------------------------------*/

enum kafka_error groups_delete_offsets(struct groups *groups, struct text group_id,
                                       const struct group_offset *offsets, int16_t *errors,
                                       size_t n)
{
    const struct group *group = groups_find(groups, group_id);
    struct coord_batch batch = { 0 };
    if (group_id.len == 0) {
        return KAFKA_INVALID_GROUP_ID;
    }
    if (group == NULL || group->kind->type == GROUP_SHARE) {
        return KAFKA_GROUP_ID_NOT_FOUND;
    }
    if (group->kind->state(group) != GROUP_EMPTY && !group_is_of_consumers(group)) {
        return KAFKA_NON_EMPTY_GROUP;
    }
    struct group_offset *deleted = arena_zalloc_array(&batch.arena, n, sizeof *deleted);
    for (size_t i = 0; i < n; i++) {
        const struct offset_topic *topic = offsets_find_topic(group, offsets[i].topic);
        errors[i] = KAFKA_NONE;
        if (group->kind->subscribes(group, offsets[i].topic)) {
            errors[i] = KAFKA_GROUP_SUBSCRIBED_TO_TOPIC;
        } else if (find_offset(group, topic, offsets[i].partition) != NULL ||
                   pending_has(group, offsets[i].topic, offsets[i].partition)) {
            deleted[batch.n] = offsets[i];
            offset_put_tombstone(&batch, group_id, offsets[i].topic, offsets[i].partition);
        }
    }
    kept_resets_put(groups, group_id, RESET_OFFSETS_DELETED, deleted, batch.n);
    enum kafka_error error = coord_append(groups->log, &batch);
    coord_batch_release(&batch);
    return error;
}
