/* Applying entries: the state machine.
 *
 * An entry is first decoded as a whole, so that a malformed one changes nothing. Then its commands
 * are applied one by one. Each checks its own preconditions, whatever was decided: names are
 * unique, the objects that it names exist, epochs are those that it was decided on, and leaders are
 * in sync and serve.
 *
 * Two invariants hold by construction, whatever the controller proposes: a broker that is fenced or
 * has just registered leads nothing, and each change of a partition raises its epochs. */
#include "apply.h"
#include "command_kind.h"

#include <chronik/base/arena.h>
#include <chronik/meta/agreed.h>
#include <chronik/meta/command.h>
#include <chronik/meta/features.h>
#include <chronik/meta/leader_racks.h>
#include <chronik/wire/codec.h>

#include <errno.h>

/* ---- commands without a file of their own -----------------------------------------------------*/

static struct apply_result apply_form_cluster(struct image *image, const void *body)
{
    const struct command_form_cluster *c = body;
    if (image->cluster_id[0] != '\0' || c->cluster_id.len == 0) {
        return refused(KAFKA_INCONSISTENT_CLUSTER_ID);
    }
    free(image->cluster_id);
    image->cluster_id = text_dup(c->cluster_id);
    return APPLIED;
}

static struct apply_result change_configs(struct image *image, const void *body)
{
    const struct command_change_configs *c = body;
    enum image_resource type = (enum image_resource)c->type;
    bool fits = image_name_fits(c->name);
    for (int32_t i = 0; i < c->n_changes; i++) {
        fits = fits && image_name_fits(c->changes[i].name);
    }
    struct image_configs *configs = fits ? image_own_configs(image, type, c->name) : NULL;
    if (configs == NULL) {
        return refused(fits ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_INVALID_REQUEST);
    }
    struct image_topic *topic = NULL;
    if (type == IMAGE_TOPIC) {
        topic = container_of(configs, struct image_topic, configs);
        image_topic_changing(image, topic);
    }
    bool was_tiered = config_set_is_tiered(configs);
    for (int32_t i = 0; i < c->n_changes; i++) {
        const struct command_change_configs_change *change = &c->changes[i];
        if (change->value.data != NULL) {
            config_set_put(configs, change->name, change->value);
        } else {
            config_set_remove(configs, change->name);
        }
        if (leader_racks_depend_on(change->name)) {
            image_leader_racks_changed(image, topic);
        }
    }
    if (topic != NULL) {
        topic->adopted = false;
        image_topic_changed(image, topic);
        if (!was_tiered && config_set_is_tiered(configs)) {
            image_void_proposals(image, topic);
        }
    } else {
        image_tidy_configs(image, type, c->name);
    }
    NOTIFY(image, configs_changed, type, c->name);
    return APPLIED;
}

static struct apply_result allocate_producer_ids(struct image *image, const void *body)
{
    const struct command_allocate_producer_ids *c = body;
    if (c->count <= 0 || image->next_producer_id > INT64_MAX - c->count) {
        return refused(KAFKA_INVALID_REQUEST);
    }
    struct apply_result result = { .value = image->next_producer_id };
    image->next_producer_id = max_i64(image->next_producer_id + c->count, c->next);
    return result;
}

static struct apply_result set_features(struct image *image, const void *body)
{
    const struct command_set_features *c = body;
    for (int32_t i = 0; i < c->n_features; i++) {
        if (!image_name_fits(c->features[i].name)) {
            return refused(KAFKA_INVALID_REQUEST);
        }
    }
    int16_t before = image_level(image);
    for (int32_t i = 0; i < c->n_features; i++) {
        image_put_feature(image, c->features[i].name, c->features[i].level);
    }
    /* From this level on a topic with the default replication factor grows with the cluster. Of the
     * existing topics, only internal ones are known to have the default. */
    bool reached = before < LEVEL_OF_MOVES && image_level(image) >= LEVEL_OF_MOVES;
    for (size_t i = 0; reached && i < image->n_topics; i++) {
        image_set_by_default(image, image->topics[i], image->topics[i]->internal);
    }
    if (before < LEVEL_OF_HISTORY && image_level(image) >= LEVEL_OF_HISTORY) {
        image->n_tombstones = 0; /* snapshots had none so far, so they differ between nodes */
    }
    NOTIFY(image, features_changed);
    return APPLIED;
}

static struct apply_result set_credential(struct image *image, const void *body)
{
    const struct command_set_credential *c = body;
    struct scram_credential credential;
    if (c->user.len == 0 || !image_name_fits(c->user)) {
        return refused(KAFKA_UNACCEPTABLE_CREDENTIAL);
    }
    if (c->rounds == 0) {
        if (!image_drop_credential(image, c->user, (enum sasl_mechanism)c->mechanism)) {
            return refused(KAFKA_RESOURCE_NOT_FOUND);
        }
    } else if (image_read_credential(c->mechanism, c->rounds, c->salt, c->stored_key, c->server_key,
                                     &credential)) {
        image_keep_decoy_key(image, c->decoy_key);
        image_put_credential(image, c->user, &credential);
    } else {
        return refused(KAFKA_UNACCEPTABLE_CREDENTIAL);
    }
    NOTIFY(image, user_changed, c->user);
    return APPLIED;
}

static struct apply_result add_rule(struct image *image, const void *body)
{
    const struct command_add_rule *c = body;
    const struct acl_rule rule = ACL_RULE_OF(c);
    if (acl_rule_fault(&rule) != NULL) {
        return refused(KAFKA_INVALID_REQUEST);
    }
    acl_add(image->acl, &rule);
    image_disown_rule(image, &rule);
    return APPLIED;
}

static struct apply_result remove_rules(struct image *image, const void *body)
{
    const struct command_remove_rules *c = body;
    for (int32_t i = 0; i < c->n_rules; i++) {
        acl_remove(image->acl, &ACL_RULE_OF(&c->rules[i]));
        image_disown_rule(image, &ACL_RULE_OF(&c->rules[i]));
    }
    return APPLIED;
}

static struct apply_result set_authorities(struct image *image, const void *body)
{
    const struct command_set_authorities *c = body;
    struct image_authority all[IMAGE_AUTHORITIES_MAX];
    for (int32_t i = 0; i < c->n_authorities && i < IMAGE_AUTHORITIES_MAX; i++) {
        all[i] = IMAGE_AUTHORITY_OF(&c->authorities[i]);
    }
    if (!image_put_authorities(image, all, c->n_authorities)) {
        return refused(KAFKA_INVALID_REQUEST);
    }
    image->authority_epoch++;
    NOTIFY(image, authorities_changed);
    return APPLIED;
}

static struct apply_result set_quotas(struct image *image, const void *body)
{
    const struct command_set_quotas *c = body;
    const struct quota_entity entity = QUOTA_ENTITY_OF(c);
    bool valid = quota_entity_fault(&entity) == NULL;
    for (int32_t i = 0; i < c->n_values && valid; i++) {
        const struct command_set_quotas_value *v = &c->values[i];
        valid = quota_fault(&entity, (enum quota_kind)v->kind, v->value) == NULL;
    }
    if (!valid) {
        return refused(KAFKA_INVALID_REQUEST);
    }
    for (int32_t i = 0; i < c->n_values; i++) {
        quotas_set(image->quotas, &entity, (enum quota_kind)c->values[i].kind, c->values[i].value);
    }
    NOTIFY(image, quotas_changed);
    return APPLIED;
}

static struct apply_result set_token(struct image *image, const void *body)
{
    return image_put_token(image, body) ? APPLIED : refused(KAFKA_INVALID_REQUEST);
}

static struct apply_result apply_append_events(struct image *image, const void *body)
{
    const struct command_append_events *c = body;
    if (image_level(image) < LEVEL_OF_TEAMS || !trail_append(&image->trail, c->events)) {
        return refused(KAFKA_INVALID_REQUEST);
    }
    trail_trim(&image->trail, c->before_ms, (uint64_t)c->max_bytes,
               image_level(image) >= LEVEL_OF_FAIR_TRAIL);
    return (struct apply_result){ .error = KAFKA_NONE };
}

static struct apply_result remove_token(struct image *image, const void *body)
{
    const struct command_remove_token *c = body;
    if (!image_drop_token(image, c->id)) {
        return refused(KAFKA_DELEGATION_TOKEN_NOT_FOUND);
    }
    NOTIFY(image, token_removed, c->id);
    return APPLIED;
}

/* ---- entries ----------------------------------------------------------------------------------*/

static struct apply_result (*const APPLY[])(struct image *image, const void *body) = {
    [COMMAND_FORM_CLUSTER] = apply_form_cluster,
    [COMMAND_REGISTER_BROKER] = image_apply_register_broker,
    [COMMAND_SET_BROKER_STATE] = image_apply_set_broker_state,
    [COMMAND_CREATE_PARTITIONS] = image_apply_create_partitions,
    [COMMAND_DELETE_TOPIC] = image_apply_delete_topic,
    [COMMAND_CHANGE_PARTITIONS] = image_apply_change_partitions,
    [COMMAND_CHANGE_CONFIGS] = change_configs,
    [COMMAND_ALLOCATE_PRODUCER_IDS] = allocate_producer_ids,
    [COMMAND_SETTLE_DIRECTORY] = image_apply_settle_directory,
    [COMMAND_SET_FEATURES] = set_features,
    [COMMAND_RESERVE_ID] = image_apply_reserve_id,
    [COMMAND_REMOVE_BROKER] = image_apply_remove_broker,
    [COMMAND_SET_CREDENTIAL] = set_credential,
    [COMMAND_ADD_RULE] = add_rule,
    [COMMAND_REMOVE_RULES] = remove_rules,
    [COMMAND_SET_AUTHORITIES] = set_authorities,
    [COMMAND_SET_QUOTAS] = set_quotas,
    [COMMAND_SET_TOKEN] = set_token,
    [COMMAND_REMOVE_TOKEN] = remove_token,
    [COMMAND_SET_DIRECTORIES] = image_apply_set_directories,
    [COMMAND_SET_REMOTE] = image_apply_set_remote,
    [COMMAND_PURGE_TOPIC] = image_apply_purge_topic,
    [COMMAND_SET_RESTORE] = image_apply_set_restore,
    [COMMAND_SET_MIRROR] = image_apply_set_mirror,
    [COMMAND_REMOVE_MIRROR] = image_apply_remove_mirror,
    [COMMAND_CHANGE_MIRROR_LISTS] = image_apply_change_mirror_lists,
    [COMMAND_SET_TOPIC_MIRROR] = image_apply_set_topic_mirror,
    [COMMAND_SET_MIRRORED] = image_apply_set_mirrored,
    [COMMAND_APPEND_EVENTS] = apply_append_events,
    [COMMAND_SET_IMPAIRMENT] = image_apply_set_impairment,
    [COMMAND_SET_HIDDEN] = image_apply_set_hidden,
};

/* The commands that always count for image_revision(). */
static const bool REVISES[countof(APPLY)] = {
    [COMMAND_CREATE_PARTITIONS] = true, [COMMAND_DELETE_TOPIC] = true,
    [COMMAND_CHANGE_CONFIGS] = true,    [COMMAND_SET_CREDENTIAL] = true,
    [COMMAND_ADD_RULE] = true,          [COMMAND_REMOVE_RULES] = true,
    [COMMAND_SET_AUTHORITIES] = true,   [COMMAND_SET_QUOTAS] = true,
    [COMMAND_SET_TOKEN] = true,         [COMMAND_REMOVE_TOKEN] = true,
    [COMMAND_PURGE_TOPIC] = true,       [COMMAND_SET_MIRROR] = true,
    [COMMAND_REMOVE_MIRROR] = true,     [COMMAND_CHANGE_MIRROR_LISTS] = true,
    [COMMAND_SET_TOPIC_MIRROR] = true,
};

/* Returns true for a duplicate of a command, or one that its sender has given up; neither is
 * applied. */
static bool is_repeated(const struct image *image, const struct command_id *id,
                        struct apply_result *ret_result)
{
    const struct broker_entry *entry = image_broker_entry(image, id->node);
    if (entry != NULL && uuid_equal(&entry->broker.incarnation, &id->incarnation) &&
        id->sequence < entry->open) {
        *ret_result = refused(KAFKA_REQUEST_TIMED_OUT);
        return true;
    }
    return image_find_result(image, id, ret_result);
}

static void apply_remember(struct image *image, const struct command_id *id,
                           struct apply_result result)
{
    struct broker_entry *entry = image_broker_entry(image, id->node);
    if (entry == NULL || !uuid_equal(&entry->broker.incarnation, &id->incarnation)) {
        return;
    }
    size_t dropped = 0;
    entry->open = max_i64(entry->open, id->open);
    while (dropped < entry->n_results && entry->results[dropped].sequence < entry->open) {
        dropped++;
    }
    if (dropped > 0) {
        entry->n_results -= dropped;
        memmove(entry->results, entry->results + dropped,
                entry->n_results * sizeof *entry->results);
    }
    image_put_result(entry, id->sequence, result);
}

static struct apply_result apply_command(struct image *image, const struct command_id *id,
                                         int16_t kind, const void *body)
{
    struct apply_result result;
    const struct command_change_configs *configs = kind == COMMAND_CHANGE_CONFIGS ? body : NULL;
    const struct agreed_resource *agreed =
        configs != NULL ? agreed_resource(configs->type, configs->name) : NULL;
    if (REVISES[kind] && (agreed == NULL || agreed->triggers_backup)) {
        image->revision = image->index;
    }
    if (id->node < 0) {
        return APPLY[kind](image, body);
    }
    if (!is_repeated(image, id, &result)) {
        result = APPLY[kind](image, body);
        apply_remember(image, id, result);
    }
    return result;
}

/* Decodes the commands of an entry; unless `only` is 0, those of that kind. Returns 0 and their
 * bodies, -EBADMSG or -ENOTSUP. */
static int apply_decode_entry(struct bytes in, int16_t only, struct arena *arena,
                              struct command_entry *entry, void ***ret_bodies)
{
    struct wire_error error =
        wire_decode(meta_command_entry.request, 0, true, in, arena, entry, NULL);
    if (error.result != WIRE_OK) {
        return -EBADMSG;
    }
    void **bodies = arena_zalloc_array(arena, (size_t)entry->n_commands, sizeof *bodies);
    for (int32_t i = 0; i < entry->n_commands; i++) {
        const struct command_entry_command *c = &entry->commands[i];
        if (c->kind <= 0 || c->kind >= (int16_t)countof(APPLY) ||
            c->version > meta_commands[c->kind]->max_version) {
            return -ENOTSUP;
        }
        if (only != 0 && c->kind != only) {
            continue;
        }
        const struct wire_struct *s = meta_commands[c->kind]->request;
        bodies[i] = arena_zalloc(arena, s->size);
        error = wire_decode(s, c->version, true, c->body, arena, bodies[i], NULL);
        if (error.result != WIRE_OK || c->version < 0) {
            return -EBADMSG;
        }
    }
    *ret_bodies = bodies;
    return 0;
}

int image_apply(struct image *image, uint64_t index, struct bytes in, image_applied *applied,
                void *arg)
{
    struct command_entry entry;
    struct arena arena;
    void **bodies = NULL;
    check(index > image->index);
    arena_init(&arena, 0);
    int error = in.len > 0 ? apply_decode_entry(in, 0, &arena, &entry, &bodies) : 0;
    if (error != -ENOTSUP) {
        image->index = index;
    }
    if (error == 0 && in.len > 0) {
        bool exact = entry.base == (int64_t)image->base;
        for (int32_t i = 0; i < entry.n_commands; i++) {
            const struct command_entry_command *c = &entry.commands[i];
            struct command_id id = { .node = c->node,
                                     .incarnation = c->incarnation,
                                     .sequence = c->sequence,
                                     .open = c->open };
            applied(arg, &id,
                    exact ? apply_command(image, &id, c->kind, bodies[i])
                          : refused(KAFKA_NOT_CONTROLLER));
        }
        image->base = exact ? index : image->base;
    }
    arena_release(&arena);
    return error;
}

void image_registrations(struct bytes in, image_registered *registered, void *arg)
{
    struct command_entry entry;
    struct arena arena;
    void **bodies = NULL;
    arena_init(&arena, 0);
    int error = -ENODATA;
    if (in.len > 0) {
        error = apply_decode_entry(in, COMMAND_REGISTER_BROKER, &arena, &entry, &bodies);
    }
    for (int32_t i = 0; error == 0 && i < entry.n_commands; i++) {
        if (entry.commands[i].kind == COMMAND_REGISTER_BROKER) {
            const struct command_register_broker *c = bodies[i];
            registered(arg, c->id, &c->raft_directory,
                       c->n_directories > 0 ? &c->directories[0] : &UUID_ZERO);
        }
    }
    arena_release(&arena);
}
