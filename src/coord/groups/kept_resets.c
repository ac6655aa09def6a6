/* The offsets of groups before their last few resets (chronik/coord/kept_resets.h).
 *
 * Each reset is one record, which is appended before the change and belongs to no live group. It
 * replaces the group's oldest reset, and expires after chronik.remote.undelete.ms. A reset that
 * cannot be recorded still takes place: its record may be too large for a batch, or a quarter of
 * the groups' memory may be in use.
 *
 * A large request arrives in parts, which would replace each other. A change of other partitions
 * that follows at once therefore extends the group's last reset. */
#include "internal.h"

#include <chronik/coord/kept_resets.h>
#include <chronik/meta/features.h>

enum {
    RESET_SLOTS = 4,
    RESET_UNITS = 8,               /* of a tombstone, for loop_spend() */
    RESET_EXTEND_MS = 1000,        /* the longest pause between two parts of a reset */
    RESET_EXTEND_BYTES = 160 << 10 /* each extension writes the whole record again */
};

struct reset_entry {
    struct map_node node;
    int8_t slot;
    struct kept_reset reset; /* owns its group and its value */
};

/* ---- the state --------------------------------------------------------------------------------*/

static uint64_t reset_hash(uint64_t seed, const struct kept_reset_key *key)
{
    return hash_u64(hash_bytes(seed, key->group.data, key->group.len), (uint8_t)key->slot);
}

static bool reset_has_key(const struct map_node *node, const void *arg)
{
    const struct reset_entry *entry = container_of(node, struct reset_entry, node);
    const struct kept_reset_key *key = arg;
    return entry->slot == key->slot && text_equal(entry->reset.group, key->group);
}

static struct reset_entry *reset_find(const struct groups *groups, const struct kept_reset_key *key)
{
    struct map_node *node =
        map_find(&groups->resets, reset_hash(groups->seed, key), reset_has_key, key);
    return node != NULL ? container_of(node, struct reset_entry, node) : NULL;
}

static size_t reset_cost(const struct reset_entry *entry)
{
    return mem_cost(sizeof *entry) + mem_cost(entry->reset.group.len) +
           mem_cost(entry->reset.value.len) + sizeof(struct map_node *);
}

static void reset_free(struct groups *groups, struct reset_entry *entry)
{
    map_remove(&groups->resets, &entry->node);
    account_refund(&groups->resets_owner, reset_cost(entry));
    text_drop(&entry->reset.group);
    free((uint8_t *)entry->reset.value.data);
    free(entry);
}

void kept_resets_apply(struct groups *groups, const struct coord_record *record)
{
    struct kept_reset_key key;
    struct kept_reset_value value;
    if (!coord_decode(&coord_kept_reset_key, 0, record->key, &groups->scratch, &key)) {
        return;
    }
    struct reset_entry *entry = reset_find(groups, &key);
    if (entry != NULL) {
        reset_free(groups, entry);
    }
    if (coord_record_kind(record->value) == 0 &&
        coord_decode(&coord_kept_reset_value, 0, record->value, &groups->scratch, &value)) {
        entry = mem_zalloc(sizeof *entry);
        entry->slot = key.slot;
        entry->reset = (struct kept_reset){
            .group = text_keep(key.group),
            .cause = value.cause,
            .kept_ms = min_i64(max_i64(value.kept_ms, 0), INT64_MAX / 4),
            .n_offsets = value.n_offsets,
            .is_share = value.is_share,
            .value = bytes_of(mem_dup(record->value.data, record->value.len), record->value.len),
        };
        account_charge(&groups->resets_owner, reset_cost(entry));
        map_insert(&groups->resets, &entry->node, reset_hash(groups->seed, &key));
    }
}

uint64_t kept_resets_hash(const struct groups *groups)
{
    uint64_t sum = 0;
    map_each (node, &groups->resets) {
        const struct reset_entry *entry = container_of(node, struct reset_entry, node);
        const struct kept_reset_key key = { entry->reset.group, entry->slot };
        sum += hash_bytes(reset_hash(0, &key), entry->reset.value.data, entry->reset.value.len);
    }
    return sum;
}

void kept_resets_init(struct groups *groups)
{
    map_init(&groups->resets);
    account_add_owner(&groups->log->accounts->of[ACCOUNT_GROUPS], &groups->resets_owner,
                      text_of("(offsets before resets)"));
}

void kept_resets_release(struct groups *groups)
{
    map_each (node, &groups->resets) {
        reset_free(groups, container_of(node, struct reset_entry, node));
    }
    map_release(&groups->resets);
}

/* ---- keeping and expiry -----------------------------------------------------------------------*/

static int64_t reset_period_ms(const struct groups *groups)
{
    struct config_layers config = coord_config(groups->log);
    return min_i64(config_number(&config, SETTING_CHRONIK_REMOTE_UNDELETE_MS), INT64_MAX / 4);
}

/* Chooses the group's free or oldest slot, and a time that no other slot has. */
static void reset_choose_slot(const struct groups *groups, struct kept_reset_key *key,
                              int64_t *kept_ms)
{
    int64_t oldest_ms = INT64_MAX;
    for (struct kept_reset_key other = { key->group, 0 }; other.slot < RESET_SLOTS; other.slot++) {
        const struct reset_entry *entry = reset_find(groups, &other);
        int64_t ms = entry != NULL ? entry->reset.kept_ms : -1;
        key->slot = ms < oldest_ms ? other.slot : key->slot;
        oldest_ms = min_i64(oldest_ms, ms);
        *kept_ms = max_i64(*kept_ms, ms + 1);
    }
}

static bool reset_has_partition(const struct kept_reset_value *value,
                                const struct kept_reset_value_offset *offset)
{
    for (int32_t i = 0; i < value->n_offsets; i++) {
        if (value->offsets[i].partition == offset->partition &&
            uuid_equal(&value->offsets[i].topic_id, &offset->topic_id)) {
            return true;
        }
    }
    return false;
}

/* If `value` continues the group's last reset, joins the two and chooses that reset's slot. */
static bool reset_extend(const struct groups *groups, struct kept_reset_key *key,
                         struct kept_reset_value *value, struct arena *arena)
{
    const struct reset_entry *last = NULL;
    for (struct kept_reset_key other = { key->group, 0 }; other.slot < RESET_SLOTS; other.slot++) {
        const struct reset_entry *entry = reset_find(groups, &other);
        if (entry != NULL && (last == NULL || entry->reset.kept_ms > last->reset.kept_ms)) {
            last = entry;
        }
    }
    if (last == NULL || value->n_offsets == 0 || value->cause == RESET_GROUP_DELETED ||
        last->reset.cause != value->cause || last->reset.is_share != value->is_share ||
        last->reset.value.len > RESET_EXTEND_BYTES ||
        value->kept_ms - last->reset.kept_ms > RESET_EXTEND_MS) {
        return false;
    }
    struct kept_reset_value old;
    kept_reset_decode(&last->reset, arena, &old);
    for (int32_t i = 0; i < value->n_offsets; i++) {
        if (reset_has_partition(&old, &value->offsets[i])) {
            return false;
        }
    }
    int32_t n = old.n_offsets + value->n_offsets;
    struct kept_reset_value_offset *all = arena_zalloc_array(arena, (size_t)n, sizeof *all);
    for (int32_t i = 0; i < n; i++) {
        all[i] = i < old.n_offsets ? old.offsets[i] : value->offsets[i - old.n_offsets];
    }
    value->offsets = all;
    value->n_offsets = n;
    value->kept_ms = max_i64(value->kept_ms, last->reset.kept_ms);
    key->slot = last->slot;
    return true;
}

bool kept_resets_are_enabled(const struct groups *groups)
{
    const struct account *account = groups->resets_owner.account;
    return image_level(coord_image(groups->log)) >= LEVEL_OF_UNDOING &&
           account->used < account->max / 4 && reset_period_ms(groups) > 0;
}

int64_t kept_resets_put_value(struct groups *groups, struct text group_id,
                              struct kept_reset_value value, bool loses_offset)
{
    const struct coord_log *log = groups->log;
    struct coord_batch batch = { 0 };
    struct kept_reset_key key = { group_id, 0 };
    value.kept_ms = log->trusted_clock != NULL ? trusted_clock_latest_ms(log->trusted_clock)
                                               : loop_wall_ms(log->loop);
    bool extends = reset_extend(groups, &key, &value, &batch.arena);
    bool is_kept = extends || loses_offset;
    if (is_kept) {
        if (!extends) {
            reset_choose_slot(groups, &key, &value.kept_ms);
        }
        coord_batch_add(&batch, &coord_kept_reset_key, &key, &coord_kept_reset_value, 0, &value);
        is_kept = coord_append(groups->log, &batch) == KAFKA_NONE;
    }
    coord_batch_release(&batch);
    return is_kept ? value.kept_ms : 0;
}

int64_t kept_resets_put(struct groups *groups, struct text group_id, enum reset_cause cause,
                        const struct group_offset *offsets, size_t n)
{
    const struct image *image = coord_image(groups->log);
    if (!kept_resets_are_enabled(groups)) {
        return 0;
    }
    struct arena arena = { 0 };
    struct kept_reset_value value = {
        .cause = (int8_t)cause,
        .offsets = arena_zalloc_array(&arena, n, sizeof *value.offsets),
    };
    bool loses_offset = false;
    for (size_t i = 0; i < n; i++) {
        const struct image_topic *topic = image_topic(image, offsets[i].topic);
        struct group_offset old = { .offset = -1, .leader_epoch = -1, .metadata = text_of("") };
        if (topic == NULL) {
            continue;
        }
        if (groups_offset(groups, group_id, offsets[i].topic, offsets[i].partition, &old)) {
            loses_offset |= cause != RESET_MOVED || old.offset != offsets[i].offset;
        }
        value.offsets[value.n_offsets++] =
            (struct kept_reset_value_offset){ topic->id, offsets[i].partition, old.offset,
                                              old.leader_epoch, old.metadata };
    }
    int64_t kept_ms = kept_resets_put_value(groups, group_id, value, loses_offset);
    arena_release(&arena);
    return kept_ms;
}

static void reset_collect(void *offsets, const struct group_offset *offset)
{
    buf_put(offsets, offset, sizeof *offset);
}

void kept_resets_put_group(struct groups *groups, struct text group_id)
{
    struct buf offsets = { 0 };
    groups_each_offset(groups, group_id, reset_collect, &offsets);
    kept_resets_put(groups, group_id, RESET_GROUP_DELETED, (const void *)offsets.data,
                    offsets.len / sizeof(struct group_offset));
    buf_release(&offsets);
}

static void reset_put_tombstone(const struct reset_entry *entry, struct coord_batch *batch)
{
    const struct kept_reset_key key = { entry->reset.group, entry->slot };
    coord_batch_add(batch, &coord_kept_reset_key, &key, NULL, 0, NULL);
}

bool kept_resets_expire(struct groups *groups, struct coord_batch *batch)
{
    const struct account *account = groups->resets_owner.account;
    int64_t due_ms = coord_time_ms(groups->log) - reset_period_ms(groups);
    size_t before;
    do {
        struct map_node *node = map_scan(&groups->resets, &groups->resets_place);
        if (node == NULL) {
            return true;
        }
        for (before = batch->n; node != NULL; node = node->chain) {
            const struct reset_entry *entry = container_of(node, struct reset_entry, node);
            if (entry->reset.kept_ms <= due_ms || account->used >= account->max / 2) {
                reset_put_tombstone(entry, batch);
            }
        }
    } while (loop_spend(groups->log->loop, 1 + (batch->n - before) * RESET_UNITS));
    return false;
}

/* ---- administration ---------------------------------------------------------------------------*/

bool kept_resets_scan(const struct groups *groups, uint64_t *place,
                      void (*visit)(void *arg, const struct kept_reset *reset), void *arg)
{
    const struct map_node *first = map_scan(&groups->resets, place);
    for (const struct map_node *node = first; node != NULL; node = node->chain) {
        struct kept_reset reset = container_of(node, struct reset_entry, node)->reset;
        reset.ends_ms = reset.kept_ms + reset_period_ms(groups);
        if (reset.ends_ms > coord_time_ms(groups->log)) {
            visit(arg, &reset);
        }
    }
    return first != NULL;
}

void kept_reset_decode(const struct kept_reset *reset, struct arena *arena,
                       struct kept_reset_value *ret_value)
{
    check(coord_decode(&coord_kept_reset_value, 0, reset->value, arena, ret_value));
}

enum kafka_error kept_resets_drop(struct groups *groups, struct text group_id, int64_t kept_ms)
{
    struct coord_batch batch = { 0 };
    for (struct kept_reset_key key = { group_id, 0 }; key.slot < RESET_SLOTS; key.slot++) {
        const struct reset_entry *entry = reset_find(groups, &key);
        if (entry != NULL && entry->reset.kept_ms == kept_ms) {
            reset_put_tombstone(entry, &batch);
        }
    }
    enum kafka_error error = coord_append(groups->log, &batch);
    coord_batch_release(&batch);
    return error;
}
