/* All groups of a partition: built from its log, and served.
 *
 * While the log is read only groups_apply() runs. groups_loaded() then starts what each kind of
 * group does by itself. From there on the same function applies what this coordinator appends. */
#include "classic/classic.h"
#include "consumer/consumer.h"
#include "share/share_group.h"
#include "streams/streams.h"

#include <chronik/coord/group_survey.h>

const struct state GROUP_STATES[] = {
    [GROUP_EMPTY] = { .name = "Empty", .next = STATE(GROUP_PREPARING), .initial = true },
    [GROUP_PREPARING] = {
        .name = "PreparingRebalance",
        .next = STATE(GROUP_COMPLETING) | STATE(GROUP_EMPTY),
    },
    [GROUP_COMPLETING] = {
        .name = "CompletingRebalance",
        .next = STATE(GROUP_STABLE) | STATE(GROUP_PREPARING),
    },
    [GROUP_STABLE] = { .name = "Stable", .next = STATE(GROUP_PREPARING), .initial = true },
    [GROUP_ASSIGNING] = { .name = "Assigning" },
    [GROUP_RECONCILING] = { .name = "Reconciling" },
    [GROUP_NOT_READY] = { .name = "NotReady" },
};
_Static_assert(countof(GROUP_STATES) == GROUP_STATE_COUNT, "a name for each state");

const char *const GROUP_TYPE_NAMES[GROUP_TYPE_COUNT] = {
    [GROUP_CLASSIC] = "classic",
    [GROUP_CONSUMER] = "consumer",
    [GROUP_STREAMS] = "streams",
    [GROUP_SHARE] = "share",
};

struct text text_keep(struct text t)
{
    return t.data != NULL ? text_part(mem_dup(t.data, t.len), t.len) : TEXT_NULL;
}

/* ---- finding and making -----------------------------------------------------------------------*/

static bool groups_id_is(const struct map_node *node, const void *id)
{
    return text_equal(container_of(node, struct group, node)->id, *(const struct text *)id);
}

struct group *groups_find(const struct groups *groups, struct text id)
{
    struct map_node *node = map_find(&groups->map, groups_hash_text(groups, id), groups_id_is, &id);
    return node ? container_of(node, struct group, node) : NULL;
}

struct group *groups_make(struct groups *groups, struct text id)
{
    struct group *group = groups_find(groups, id);
    if (group != NULL) {
        return group;
    }
    group = mem_zalloc(sizeof *group);
    group->groups = groups;
    group->id = text_keep(id);
    map_init(&group->topics);
    map_init(&group->pending_offsets);
    map_init(&group->tracks);
    account_add_owner(&groups->log->accounts->of[ACCOUNT_GROUPS], &group->kept, group->id);
    account_add_owner(&groups->log->accounts->of[ACCOUNT_MEMBERS], &group->joined, group->id);
    group->joined.parent = &group->kept;
    account_charge(&group->kept, group_cost(id));
    group->kind = &CLASSIC_GROUP;
    group->kind->init(group);
    /* Groups spread evenly, so the maps of all shards double at about the same time. */
    if (groups->map.n == groups->map.n_buckets) {
        loop_spend(groups->log->loop, groups->map.n);
    }
    map_insert(&groups->map, &group->node, groups_hash_text(groups, group->id));
    return group;
}

struct group *groups_make_kind(struct groups *groups, struct text id, const struct group_kind *kind)
{
    struct group *group = groups_make(groups, id);
    if (group->kind != kind) {
        group->kind->free(group);
        group->kind = kind;
        kind->init(group);
    }
    return group;
}

struct group *groups_find_kind(const struct groups *groups, struct text id,
                               const struct group_kind *kind)
{
    struct group *group = groups_find(groups, id);
    return group != NULL && group->kind == kind ? group : NULL;
}

void group_revert(struct group *group)
{
    group_drop_if_gone(groups_make_kind(group->groups, group->id, &CLASSIC_GROUP));
}

static void group_free(struct group *group)
{
    group->kind->free(group);
    offsets_free(group);
    pending_forget(group);
    group_forget_history(group);
    tracks_free(group);
    expire_group_gone(group->groups, group);
    account_refund(&group->kept, group_cost(group->id));
    check(group->n_offsets + group->topics.n + group->pending_offsets.n == 0);
    check(group->kept.bytes + group->joined.bytes == 0);
    map_remove(&group->groups->map, &group->node);
    map_release(&group->topics);
    map_release(&group->pending_offsets);
    text_drop(&group->id);
    free(group);
}

bool group_drop_if_gone(struct group *group)
{
    bool gone = group->n_offsets == 0 && group->pending_offsets.n == 0 &&
                !group->kind->has_records(group) && group->kind->is_unused(group);
    if (gone) {
        group_free(group);
    }
    return gone;
}

bool group_may_change_kind(const struct group *group)
{
    return group->kind->n_members(group) == 0 && group->kind != &SHARE_GROUP;
}

bool group_is_of_consumers(const struct group *group)
{
    return group->kind != &CLASSIC_GROUP ||
           strcmp(group->kind->protocol_type(group), "consumer") == 0;
}

struct text groups_new_member_id(struct groups *groups, struct text prefix, struct arena *arena)
{
    uint8_t random[16];
    loop_random(groups->log->loop, random, sizeof random);
    struct uuid id = uuid_from_random(random);
    const uint8_t *b = id.bytes;
    return arena_printf(
        arena, "%.*s-%02x%02x%02x%02x-%02x%02x-%02x%02x-%02x%02x-%02x%02x%02x%02x%02x%02x",
        TEXT_ARG(text_head(prefix, GROUP_CLIENT_ID_MAX)), b[0], b[1], b[2], b[3], b[4], b[5], b[6],
        b[7], b[8], b[9], b[10], b[11], b[12], b[13], b[14], b[15]);
}

enum kafka_error groups_append(struct groups *groups, struct coord_batch *batch)
{
    enum { PART_BYTES = 512 << 10, PART_RECORDS = 1000 };
    enum kafka_error error = KAFKA_NONE;
    groups_attribute_each(groups, batch);
    for (size_t at = 0; at < batch->n && error == KAFKA_NONE;) {
        struct coord_batch part = { .records = batch->records + at };
        for (; at < batch->n && part.n < PART_RECORDS; at++, part.n++) {
            size_t bytes = batch->records[at].key.len + batch->records[at].value.len;
            if (part.n > 0 && part.bytes + bytes > PART_BYTES) {
                break;
            }
            part.bytes += bytes;
        }
        error = coord_append(groups->log, &part);
    }
    groups->raised_epoch = groups->began_rebalance = false;
    return error;
}

/* ---- applying the log -------------------------------------------------------------------------*/

void groups_apply(void *state, const struct coord_record *record)
{
    struct groups *groups = state;
    if (record->key.data == NULL) {
        return;
    }
    if (record->control) {
        pending_end(groups, record);
        return;
    }
    arena_reset(&groups->scratch);
    switch (coord_record_kind(record->key)) {
    case 0:
    case 1:
        offsets_apply(groups, record); /* also claims the group, without a second lookup */
        return;
    case 2:
        classic_apply(groups, record);
        break;
    case 32000:
        kept_offsets_apply(groups, record);
        break;
    case 32001:
        kept_resets_apply(groups, record);
        break;
    default: /* records of unknown kinds are skipped */
        if (!epoch_apply(groups, &CONSUMER_GROUP, record) &&
            !epoch_apply(groups, &SHARE_GROUP, record)) {
            epoch_apply(groups, &STREAMS_GROUP, record);
        }
        break;
    }
    if (record->principal.data != NULL) {
        groups_claim_by(groups, record);
    }
}

/* A sum, since the order in which groups were met depends on what was compacted away. */
uint64_t groups_hash(const void *state)
{
    const struct groups *groups = state;
    uint64_t sum = pending_hash(groups) + kept_offsets_hash(groups) + kept_resets_hash(groups);
    map_each (node, &groups->map) {
        const struct group *group = container_of(node, struct group, node);
        sum += group->kind->hash(group) + offsets_hash(group);
    }
    return sum;
}

/* ---- changes of topics ------------------------------------------------------------------------*/

static void groups_notify(struct loop_task *task)
{
    struct groups *groups = container_of(task, struct groups, notify);
    do {
        struct map_node *node = map_scan(&groups->map, &groups->notify_place);
        if (node == NULL) {
            groups->notify_place = 0;
            if (!groups->notify_again) {
                return;
            }
            groups->notify_again = false;
        }
        for (; node != NULL; node = node->chain) {
            struct group *group = container_of(node, struct group, node);
            if (group->kind->topics_changed != NULL) {
                group->kind->topics_changed(group);
            }
        }
    } while (loop_spend(groups->log->loop, 1));
    loop_defer(groups->log->loop, LOOP_NEXT, task);
}

void groups_topics_changed(void *state)
{
    struct groups *groups = state;
    groups->notify_again = groups->notify_place > 0;
    loop_defer(groups->log->loop, LOOP_NEXT, &groups->notify);
}

/* ---- coming to life ---------------------------------------------------------------------------*/

void groups_loaded(void *state)
{
    struct groups *groups = state;
    struct config_layers config = coord_config(groups->log);

    groups->retention_ms = config_number(&config, SETTING_OFFSETS_RETENTION_MINUTES) * 60000;
    groups->check_interval_ns =
        ms_to_ns(config_number(&config, SETTING_OFFSETS_RETENTION_CHECK_INTERVAL_MS));
    groups->initial_delay_ms =
        (int32_t)config_number(&config, SETTING_GROUP_INITIAL_REBALANCE_DELAY_MS);
    groups->size_max = (int32_t)config_number(&config, SETTING_GROUP_MAX_SIZE);
    groups->offset_version =
        (int32_t)config_number(&config, SETTING_CHRONIK_OFFSETS_RECORD_VERSION);
    groups->metadata_max =
        (int32_t)max_i64(0, config_number(&config, SETTING_OFFSET_METADATA_MAX_BYTES));
    groups->session_min_ms = (int32_t)config_number(&config, SETTING_GROUP_MIN_SESSION_TIMEOUT_MS);
    groups->session_max_ms = (int32_t)config_number(&config, SETTING_GROUP_MAX_SESSION_TIMEOUT_MS);
    pending_abort_restored(groups);
    check(!groups->is_serving);
    groups->is_serving = true;
    map_each (node, &groups->map) {
        struct group *group = container_of(node, struct group, node);
        if (!group_drop_if_gone(group)) {
            group->kind->loaded(group);
        }
    }
    account_loaded(&groups->log->accounts->of[ACCOUNT_GROUPS]);
    expire_start(groups);
    group_monitor_hurry(groups->log->work->monitor);
}

/* ---- life -------------------------------------------------------------------------------------*/

void *groups_new(struct coord_log *log)
{
    struct groups *groups = mem_zalloc(sizeof *groups);
    groups->log = log;
    loop_random(log->loop, &groups->seed, sizeof groups->seed);
    map_init(&groups->map);
    map_init(&groups->transactions);
    arena_init(&groups->scratch, 0);
    loop_task_init(&groups->notify, groups_notify);
    expire_init(groups);
    kept_offsets_init(groups);
    kept_resets_init(groups);
    return groups;
}

void groups_free(void *state)
{
    struct groups *groups = state;
    loop_spend(groups->log->loop, 2 * groups->map.n + groups->kept.n + groups->resets.n);
    groups->is_serving = false;
    loop_task_cancel(&groups->notify);
    expire_release(groups);
    map_each (node, &groups->map) {
        group_free(container_of(node, struct group, node));
    }
    map_release(&groups->map);
    transactions_release(groups);
    kept_offsets_release(groups);
    kept_resets_release(groups);
    arena_release(&groups->scratch);
    free(groups);
}

struct coord_log *groups_log(struct groups *groups)
{
    return groups->log;
}
