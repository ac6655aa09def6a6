/* The controller's part in kept data: it turns a request to create a topic with UNDELETE_CONFIG
 * into that of a restore, moves a topic that has taken the name aside, and records when a retention
 * is lowered. */
#include "meta/controller/controller.h"

#include "controller_policy.h"
#include "meta/controller/mirror/controller_mirror.h"

#include <chronik/meta/adoption.h>
#include <chronik/meta/displaced.h>
#include <chronik/meta/stray_restore.h>
#include <inttypes.h>

/* ---- restores ---------------------------------------------------------------------------------*/

static const struct image_topic *
undelete_find_by_name(const struct controller *c, struct decision *d, struct text name,
                      struct meta_create_topics_response_topic *out)
{
    for (size_t i = image_deleted_count(c->image); i-- > 0;) {
        const struct image_topic *deleted = image_deleted_at(c->image, i);
        if (text_is(name, deleted->name) && kept_is_in_bucket(deleted)) {
            return deleted;
        }
    }
    REFUSE_ITEM(d, out, KAFKA_INVALID_REQUEST,
                "The bucket has no deleted topic '%.*s': see chronikctl kept list.",
                TEXT_ARG(name));
    return NULL;
}

static const struct image_topic *
undelete_find_by_id(const struct controller *c, struct decision *d,
                    const struct meta_create_topics_request_topic *topic,
                    struct meta_create_topics_response_topic *out)
{
    struct text ids = topic->configs[0].value;
    struct uuid id;
    const struct image_topic *deleted =
        uuid_parse(text_cut(&ids, ' '), &id) ? image_kept_topic(c->image, &id) : NULL;
    const char *fault = NULL;
    if (d->level < LEVEL_OF_RECOVERY) {
        fault = "To restore a topic by its id, finish the upgrade first (chronikctl upgrade).";
    } else if (deleted == NULL || deleted->fate == KEPT_DROPPED) {
        fault = "There is no deleted topic with this id: see chronikctl kept list.";
    } else if (deleted->fate == KEPT_RESTORING) {
        fault = "The deleted topic is being restored already: see chronikctl kept list.";
    } else if (topic_name_is_internal(topic->name)) {
        fault = "The name belongs to a coordinator's topic: choose another name.";
    } else if (topic->n_assignments > 0 && topic->n_assignments != deleted->n_partitions) {
        fault = "The assignment must have all partitions of the deleted topic.";
    } else {
        return deleted;
    }
    REFUSE_ITEM(d, out, KAFKA_INVALID_REQUEST, "%s", fault);
    return NULL;
}

/* The batches in the bucket keep their producer ids, so leaders must know where those batches end
 * (rule 11). A coordinator's batches have no sequences. */
static void undelete_record_ends(struct decision *d, const struct image_topic *deleted,
                                 struct command_create_partitions_made *made)
{
    if (uuid_is_zero(&made->remote_id) || made->internal) {
        return;
    }
    made->n_restored_ends = deleted->n_partitions;
    made->restored_ends =
        arena_zalloc_array(d->arena, (size_t)deleted->n_partitions, sizeof *made->restored_ends);
    for (int32_t i = 0; i < deleted->n_partitions; i++) {
        const struct image_remote *range = deleted->partitions[i].remote;
        made->restored_ends[i] = image_remote_is_on(range) ? range->end : 0;
    }
}

/* Returns false unless the request has UNDELETE_LOGS. An invalid retention stays, to be refused. */
static bool undelete_prepare_logs(const struct controller *c, struct decision *d,
                                  struct meta_create_topics_request_topic *topic)
{
    struct meta_create_topics_request_config *configs =
        arena_zalloc_array(d->arena, (size_t)topic->n_configs, sizeof *configs);
    int32_t n = 0;
    for (int32_t i = 0; i < topic->n_configs; i++) {
        if (!text_is(topic->configs[i].name, UNDELETE_CONFIG) ||
            !text_is(topic->configs[i].value, UNDELETE_LOGS)) {
            configs[n++] = topic->configs[i];
        }
    }
    if (n == topic->n_configs || topic_name_is_internal(topic->name)) {
        return false;
    }
    for (int32_t i = 0; i < n; i++) {
        bool is_time = text_is(configs[i].name, "retention.ms");
        int64_t needed;
        if ((is_time || text_is(configs[i].name, "retention.bytes")) &&
            text_to_i64(configs[i].value, &needed) && needed >= 0) {
            int64_t limit = controller_policy_fit_retention(
                c, topic, is_time ? TOPIC_POLICY_RETENTION_MS : TOPIC_POLICY_RETENTION_BYTES,
                needed);
            configs[i].value = arena_printf(d->arena, "%" PRId64, limit);
        }
    }
    topic->configs = configs;
    topic->n_configs = n;
    return true;
}

bool controller_find_deleted(const struct controller *c, struct decision *d,
                             struct meta_create_topics_request_topic *topic,
                             struct command_create_partitions_made *made,
                             struct meta_create_topics_response_topic *out,
                             const struct image_topic **ret_deleted)
{
    if (d->level >= LEVEL_OF_CHECKED_RESTORES && undelete_prepare_logs(c, d, topic)) {
        made->restored_from = restore_logs_id();
        return true;
    }
    if (topic->n_configs != 1 || !text_is(topic->configs[0].name, UNDELETE_CONFIG)) {
        return true;
    }
    bool is_by_name = text_is(topic->configs[0].value, "true");
    const struct image_topic *deleted = is_by_name ? undelete_find_by_name(c, d, topic->name, out)
                                                   : undelete_find_by_id(c, d, topic, out);
    if (deleted == NULL) {
        return false;
    }
    made->restored_from = is_by_name ? UUID_ZERO : deleted->id;
    made->remote_id = kept_is_in_bucket(deleted) ? *image_remote_id(deleted) : UUID_ZERO;
    if (image_level(c->image) >= LEVEL_OF_MOVING_IN) {
        undelete_record_ends(d, deleted, made);
    }
    if (is_by_name || topic->n_assignments == 0) {
        topic->partitions = deleted->n_partitions;
        topic->n_assignments = 0;
        if (topic->replication == -1 && !deleted->by_default) {
            topic->replication = (int16_t)image_replication(deleted);
        }
        made->by_default = topic->replication == -1;
    } else {
        made->by_default =
            deleted->by_default && topic->assignments[0].n_replicas == image_replication(deleted);
    }
    const struct image_configs *configs = image_topic_configs(deleted);
    topic->n_configs = (int32_t)configs->n;
    topic->configs = arena_zalloc_array(d->arena, configs->n, sizeof *topic->configs);
    for (size_t i = 0; i < configs->n; i++) {
        topic->configs[i].name = text_of(configs->items[i].name);
        topic->configs[i].value = text_of(configs->items[i].value);
    }
    *ret_deleted = deleted;
    return true;
}

/* ---- a topic that has taken the name ----------------------------------------------------------*/

const struct image_topic *
controller_find_displaced(const struct controller *c, const struct decision *d,
                          const struct meta_create_topics_request_topic *topic)
{
    if (d->level < LEVEL_OF_UNDOING || topic->n_configs != 1 ||
        !text_is(topic->configs[0].name, UNDELETE_CONFIG)) {
        return NULL;
    }
    const struct image_topic *namesake = image_topic(c->image, topic->name);
    struct text second = topic->configs[0].value;
    struct uuid id;
    text_cut(&second, ' ');
    bool is_named = namesake != NULL && second.data != NULL && uuid_parse(second, &id) &&
                    uuid_equal(&id, &namesake->id);
    return is_named ? namesake : NULL;
}

/* Gives the successor of a displaced partition the same replicas. The leader comes first, since it
 * has the longest log. */
static struct command_create_partitions_partition
displaced_partition(const struct image *image, const struct image_partition *p, struct arena *arena)
{
    struct command_create_partitions_partition to = {
        .leader = p->leader,
        .leader_epoch = p->leader_epoch + 1, /* rule T8 */
        .replicas = arena_zalloc_array(arena, p->n_replicas, sizeof(int32_t)),
        .isr = arena_zalloc_array(arena, p->n_replicas, sizeof(int32_t)),
        .n_directories = -1,
    };
    to.replicas[to.n_replicas++] = to.isr[to.n_isr++] = p->leader;
    for (unsigned i = 0; i < p->n_replicas; i++) {
        if (p->replicas[i] == p->leader) {
            continue;
        }
        to.replicas[to.n_replicas++] = p->replicas[i];
        if (broker_usable(image, p->replicas[i])) {
            to.isr[to.n_isr++] = p->replicas[i];
        }
    }
    return to;
}

/* The topics that refuse new settings, mounts and unfinished restores, could not be restored. */
bool controller_may_displace(const struct controller *c, struct decision *d,
                             const struct image_topic *topic,
                             struct meta_create_topics_response_topic *out)
{
    if (!decide_topic_op(d, topic, TOPIC_OP_DELETE, &out->error, &out->message) ||
        !decide_topic_op(d, topic, TOPIC_OP_CONFIGURE, &out->error, &out->message) ||
        !decide_registry_allows(c, d, topic, &out->error, &out->message)) {
        return false;
    }
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        if (!broker_usable(c->image, topic->partitions[i].leader)) {
            REFUSE_ITEM(d, out, KAFKA_LEADER_NOT_AVAILABLE,
                        "The records of the present topic cannot move, because %s-%d has no "
                        "leader: see chronikctl status.",
                        topic->name, (int)i);
            return false;
        }
    }
    return true;
}

/* Records the successor's former name, passes on the former names of the displaced topic, and
 * removes the records of deleted successors. */
static void displaced_record(const struct controller *c, struct decision *d,
                             const struct image_topic *topic, const struct uuid *successor)
{
    struct command_change_configs command = { .type = IMAGE_AGREED,
                                              .name = text_of(DISPLACED_RESOURCE) };
    const struct image_configs *all = image_configs(c->image, IMAGE_AGREED, command.name);
    size_t n = all != NULL ? all->n : 0;
    int64_t ms = c->wall_ms;
    char id[UUID_TEXT_LEN + 1];
    uuid_format(successor, id);
    command.changes = arena_alloc_array(d->arena, n + 1, sizeof *command.changes);
    for (size_t i = 0; i < n; i++) {
        struct displacement earlier = displacement_of(c->image, &all->items[i]);
        struct command_change_configs_change change = { text_of(all->items[i].name), TEXT_NULL };
        ms = max_i64(ms, earlier.ms + 1);
        if (earlier.successor == topic) {
            change.value = arena_printf(d->arena, "%s %.*s", id, TEXT_ARG(earlier.former_name));
        }
        if (earlier.successor == topic || earlier.successor == NULL) {
            command.changes[command.n_changes++] = change;
        }
    }
    command.changes[command.n_changes++] = (struct command_change_configs_change){
        arena_printf(d->arena, "%" PRId64, ms),
        arena_printf(d->arena, "%s %s", id, topic->name),
    };
    decision_add(d, COMMAND_CHANGE_CONFIGS, -1, &command);
}

void controller_displace(struct controller *c, struct decision *d, const struct image_topic *topic)
{
    const struct image_configs *configs = image_topic_configs(topic);
    struct command_create_partitions_made made = {
        .name = kept_free_displaced_name(c->image, d->arena, text_of(topic->name)),
        .by_default = topic->by_default,
        .restored_from = topic->id,
        .remote_id = kept_is_in_bucket(topic) ? *image_remote_id(topic) : UUID_ZERO,
        .configs = arena_zalloc_array(d->arena, configs->n, sizeof *made.configs),
    };
    for (size_t i = 0; i < configs->n; i++) {
        made.configs[made.n_configs].name = text_of(configs->items[i].name);
        made.configs[made.n_configs++].value = text_of(configs->items[i].value);
    }
    undelete_record_ends(d, topic, &made);
    uint8_t random[16];
    prng_fill(&c->prng, random, sizeof random);
    const struct command_delete_topic deletion = { .topic_id = topic->id,
                                                   .deleted_ms = c->wall_ms,
                                                   .is_displaced = true };
    const struct command_create_partitions restore = {
        .topic_id = uuid_from_random(random),
        .made = &made,
        .partitions =
            arena_alloc_array(d->arena, (size_t)topic->n_partitions, sizeof *restore.partitions),
        .n_partitions = topic->n_partitions,
    };
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        restore.partitions[i] = displaced_partition(c->image, &topic->partitions[i], d->arena);
    }
    decision_add(d, COMMAND_DELETE_TOPIC, -1, &deletion);
    decision_add(d, COMMAND_CREATE_PARTITIONS, -1, &restore);
    displaced_record(c, d, topic, &restore.topic_id);
    if (!uuid_is_zero(&made.remote_id)) {
        controller_undelete_mirrored(d, topic, restore.topic_id);
    }
}

/* ---- lowered retention ------------------------------------------------------------------------*/

/* Each call also removes a few times of deleted topics, which bounds their number. */
static void lowered_record(const struct controller *c, struct decision *d, const char *const *keys,
                           size_t n)
{
    enum { CHECKED = 8 };
    struct command_change_configs_change changes[LOWERED_SETTINGS + CHECKED];
    struct command_change_configs command = { .type = IMAGE_AGREED,
                                              .name = text_of(LOWERED_RESOURCE),
                                              .changes = changes };
    const struct image_configs *times = image_configs(c->image, IMAGE_AGREED, command.name);
    if (n == 0 || d->level < LEVEL_OF_UNDOING || image_topic_count(c->image) == 0) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        changes[command.n_changes++] = (struct command_change_configs_change){
            text_of(keys[i]), arena_printf(d->arena, "%" PRId64, c->wall_ms)
        };
    }
    for (size_t i = 0; times != NULL && i < min_u64(times->n, CHECKED); i++) {
        size_t at = (image_index(c->image) * CHECKED + i) % times->n;
        struct text key = text_of(times->items[at].name);
        struct uuid id;
        if (uuid_parse(key, &id) && image_topic_by_id(c->image, &id) == NULL) {
            changes[command.n_changes++] = (struct command_change_configs_change){ key, TEXT_NULL };
        }
    }
    decision_add(d, COMMAND_CHANGE_CONFIGS, -1, &command);
}

void controller_note_lowered(const struct controller *c, struct decision *d,
                             const struct meta_change_configs_request_resource *asked,
                             const struct config_changes *changes)
{
    const struct image_topic *topic =
        asked->type == IMAGE_TOPIC ? image_topic(c->image, asked->name) : NULL;
    if (topic == NULL && asked->type != IMAGE_BROKER) {
        return;
    }
    struct config_layers before = controller_layers(c);
    if (topic != NULL) {
        before.topic = image_topic_configs(topic);
    } else {
        before.broker =
            asked->name.len > 0 ? image_configs(c->image, IMAGE_BROKER, asked->name) : NULL;
    }
    struct config_layers after = before;
    const struct image_configs **layer = topic != NULL         ? &after.topic
                                         : asked->name.len > 0 ? &after.broker
                                                               : &after.cluster;
    struct image_configs changed = config_set_changed(*layer, changes);
    const char *keys[LOWERED_SETTINGS];
    char id[UUID_TEXT_LEN + 1];
    *layer = &changed;
    size_t n = kept_find_lowered(&before, &after, keys);
    if (topic != NULL && n > 0) {
        keys[0] = uuid_format(&topic->id, id);
        n = 1;
    }
    lowered_record(c, d, keys, n);
    config_set_release(&changed);
}

void controller_note_lowered_file(const struct controller *c, struct decision *d)
{
    const struct config_layers after = controller_layers(c);
    struct config_layers before = after;
    const char *keys[LOWERED_SETTINGS];
    before.file = after.remembered;
    lowered_record(c, d, keys, kept_find_lowered(&before, &after, keys));
}
