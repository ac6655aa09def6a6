/* Settings and features. A client's operations are resolved against the current settings
 * (chronik/meta/config.h), so the command holds final values only.
 *
 * min.insync.replicas must be the same on all nodes, whatever their files say. A leader
 * acknowledges with that many replicas in sync, and the controller keeps as eligible those replicas
 * that were in sync before there were fewer (KIP-966). If the two used different numbers, a replica
 * that lacks acknowledged records could be elected. So the default for topics is stored in the
 * metadata, where the controller puts the value from its own file. */
#include "meta/controller/controller.h"

#include "controller_policy.h"

#include <chronik/meta/adoption.h>
#include <chronik/meta/client_metrics.h>
#include <chronik/meta/defaults.h>
#include <chronik/meta/features.h>
#include <chronik/meta/leader_racks.h>
#include <chronik/meta/registry_record.h>

static const char MIN_ISR[] = "min.insync.replicas";

/* Sets the scope of the resource's settings. Returns false, with the reason in `out`, if the
 * resource is invalid. */
static bool decide_configs_find_target(const struct controller *c, struct decision *d,
                                       const struct meta_change_configs_request_resource *asked,
                                       struct config_target *target,
                                       struct meta_change_configs_response_resource *out)
{
    int64_t id;
    switch ((enum image_resource)asked->type) {
    case IMAGE_TOPIC:
        target->scope = CONFIG_TOPIC;
        target->holds_schemas = registry_guards_topic(c->image, asked->name);
        controller_offer_tiering(c, d, target);
        if (image_topic(c->image, asked->name) == NULL) {
            REFUSE_ITEM(d, out, KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                        "The topic '%.*s' does not exist.", TEXT_ARG(asked->name));
            return false;
        }
        return decide_topic_op(d, image_topic(c->image, asked->name), TOPIC_OP_CONFIGURE,
                               &out->error, &out->message);
    case IMAGE_BROKER:
        target->scope = CONFIG_BROKER;
        target->all_brokers = asked->name.len == 0;
        if (!target->all_brokers && (!text_to_i64(asked->name, &id) || id < 0 || id > INT32_MAX)) {
            REFUSE_ITEM(d, out, KAFKA_INVALID_REQUEST, "'%.*s' is not the id of a broker.",
                        TEXT_ARG(asked->name));
            return false;
        }
        return true;
    case IMAGE_GROUP:
        target->scope = CONFIG_GROUP;
        if (asked->name.len == 0) {
            REFUSE_ITEM(d, out, KAFKA_INVALID_REQUEST, "The group needs a name.");
            return false;
        }
        if (d->level < LEVEL_OF_GROUPS) {
            REFUSE_ITEM(d, out, KAFKA_UNSUPPORTED_VERSION,
                        "Groups have settings from " LEVEL_FEATURE " %d on: raise it first "
                        "(chronikctl upgrade).",
                        LEVEL_OF_GROUPS);
            return false;
        }
        return true;
    case IMAGE_CLIENT_METRICS:
        if (asked->name.len == 0) {
            REFUSE_ITEM(d, out, KAFKA_INVALID_REQUEST, "The subscription needs a name.");
            return false;
        }
        return true;
    case IMAGE_POLICY:
        if (d->level < LEVEL_OF_BUDGETS) {
            REFUSE_ITEM(d, out, KAFKA_INVALID_CONFIG,
                        "Older nodes would ignore the policies of prefixes: finish the upgrade "
                        "first (chronikctl upgrade).");
            return false;
        }
        return true;
    default:
        REFUSE_ITEM(d, out, KAFKA_INVALID_REQUEST, "Unexpected resource type %d.",
                    (int)asked->type);
        return false;
    }
}

/* Returns the topic if it was adopted without its settings; otherwise NULL. */
static const struct image_topic *
adopted_topic(const struct controller *c, const struct meta_change_configs_request_resource *asked)
{
    const struct image_topic *topic =
        asked->type == IMAGE_TOPIC ? image_topic(c->image, asked->name) : NULL;
    return topic != NULL && topic->adopted ? topic : NULL;
}

static enum kafka_error
resolve_config_changes(struct controller *c, struct decision *d, bool replace,
                       const struct meta_change_configs_request_resource *asked,
                       struct config_target *target, struct config_changes *ret_changes,
                       struct text *ret_message)
{
    enum image_resource type = (enum image_resource)asked->type;
    struct config_layers layers = config_layers_of(c->image, c->node_id, c->file);
    struct config_op *ops = arena_zalloc_array(d->arena, (size_t)asked->n_changes, sizeof *ops);
    size_t n = (size_t)asked->n_changes;
    for (size_t i = 0; i < n; i++) {
        ops[i] = (struct config_op){ .kind = asked->changes[i].op,
                                     .name = asked->changes[i].name,
                                     .value = asked->changes[i].value };
    }
    if (type == IMAGE_CLIENT_METRICS) {
        return client_metrics_alter(image_configs(c->image, type, asked->name), replace, ops, n,
                                    d->arena, ret_changes, ret_message);
    }
    if (type == IMAGE_POLICY) {
        return prefix_policy_alter(asked->name, image_configs(c->image, type, asked->name), replace,
                                   ops, n, d->arena, ret_changes, ret_message);
    }
    const struct image_topic *adopted = adopted_topic(c, asked);
    /* An adopted topic's settings are only assumed, and stay unless they are named. */
    target->own = adopted == NULL ? image_configs(c->image, type, asked->name)
                  : replace       ? NULL
                                  : image_topic_configs(adopted);
    target->below = &layers;
    return replace ? config_replace(target, ops, n, d->arena, ret_changes, ret_message)
                   : config_alter(target, ops, n, d->arena, ret_changes, ret_message);
}

/* Returns true if the changes set min.insync.replicas for a single broker, although all must use
 * one value (controller_sync_min_isr). */
static bool is_of_one_broker(const struct controller *c,
                             const struct meta_change_configs_request_resource *asked,
                             const struct config_changes *changes)
{
    bool agreed = image_configs(c->image, IMAGE_AGREED, text_of("")) != NULL;
    for (size_t i = 0; i < changes->n && agreed; i++) {
        if (asked->type == IMAGE_BROKER && asked->name.len > 0 &&
            changes->items[i].value.data != NULL && text_is(changes->items[i].name, MIN_ISR)) {
            return true;
        }
    }
    return false;
}

static bool is_changed(const struct command_change_configs *command, const char *name)
{
    for (int32_t i = 0; i < command->n_changes; i++) {
        if (text_is(command->changes[i].name, name)) {
            return true;
        }
    }
    return false;
}

/* Stores the assumed settings of an adopted topic that the command does not change. */
static void add_assumed_configs(const struct image_topic *topic,
                                struct command_change_configs *command)
{
    const struct image_configs *assumed = image_topic_configs(topic);
    for (size_t i = 0; i < assumed->n; i++) {
        const struct image_config *c = &assumed->items[i];
        if (!is_changed(command, c->name)) {
            command->changes[command->n_changes++] =
                (struct command_change_configs_change){ .name = text_of(c->name),
                                                        .value = text_of(c->value) };
        }
    }
}

static struct text agreed_min_isr(const struct controller *c)
{
    return image_config(image_configs(c->image, IMAGE_AGREED, text_of("")), text_of(MIN_ISR));
}

/* Eligible replicas have what was acknowledged under the old min.insync.replicas. A deleted value
 * counts as 1, because the same request may lower the default. So does any value while each node
 * goes by its own file. */
static void review_eligible(struct controller *c, struct decision *d, struct text topic,
                            struct text value)
{
    struct elector e;
    int64_t min_isr;
    if (agreed_min_isr(c).data == NULL || value.data == NULL || !text_to_i64(value, &min_isr)) {
        min_isr = 1;
    }
    controller_elector(c, d, &e);
    elector_review_eligible(&e, topic, (int32_t)min_isr);
    controller_add_changes(c, d, &e);
}

/* Sets the error in `out` if the metadata has no room for the changes. */
static void decide_configs_add_command(struct controller *c, struct decision *d,
                                       const struct meta_change_configs_request_resource *asked,
                                       int32_t item, const struct config_changes *changes,
                                       struct meta_change_configs_response_resource *out)
{
    struct command_change_configs command = { .type = asked->type, .name = asked->name };
    const struct image_topic *adopted = adopted_topic(c, asked);
    size_t n_assumed = adopted != NULL ? image_topic_configs(adopted)->n : 0;
    command.changes = arena_zalloc_array(d->arena, changes->n + n_assumed, sizeof *command.changes);
    bool adds = false;
    for (size_t i = 0; i < changes->n; i++) {
        adds |= changes->items[i].value.data != NULL;
        c->balance.is_wanted |= leader_racks_depend_on(changes->items[i].name);
        /* With this change, replicas may become electable. */
        if (text_is(changes->items[i].name, "unclean.leader.election.enable")) {
            controller_want_election(c);
        }
        command.changes[command.n_changes++] =
            (struct command_change_configs_change){ .name = changes->items[i].name,
                                                    .value = changes->items[i].value };
    }
    if (adopted != NULL) {
        add_assumed_configs(adopted, &command);
    }
    if (adds && !controller_has_room(c, d)) {
        REFUSE_ITEM(d, out, KAFKA_POLICY_VIOLATION, NO_ROOM);
        return;
    }
    controller_note_lowered(c, d, asked, changes);
    decision_add(d, COMMAND_CHANGE_CONFIGS, item, &command);
    for (size_t i = 0; i < changes->n; i++) {
        if (text_is(changes->items[i].name, MIN_ISR)) {
            review_eligible(c, d, asked->type == IMAGE_TOPIC ? asked->name : TEXT_NULL,
                            changes->items[i].value);
        }
    }
}

static void change_resource(struct controller *c, struct decision *d,
                            const struct meta_change_configs_request *request, int32_t item,
                            bool repeated, struct meta_change_configs_response_resource *out)
{
    const struct meta_change_configs_request_resource *asked = &request->resources[item];
    struct config_target target = { .scope = CONFIG_TOPIC, .level = d->level };
    struct config_changes changes;
    struct topic_use growth;
    struct text message;
    if (repeated) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_REQUEST, "Duplicate resource.");
        return;
    }
    if (controller_take_bucket_order(c, d, request, item, out) ||
        controller_take_registry_record(c, d, asked, item) ||
        !decide_configs_find_target(c, d, asked, &target, out)) {
        return;
    }
    enum kafka_error error =
        resolve_config_changes(c, d, request->replace, asked, &target, &changes, &message);
    if (error != KAFKA_NONE) {
        out->error = (int16_t)error;
        out->message = message;
        return;
    }
    if (is_of_one_broker(c, asked, &changes)) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_CONFIG,
                    "min.insync.replicas is one number for all brokers: set it for all of them, or "
                    "for topics.");
        return;
    }
    if (!decide_protection_allows(c, d, asked, &changes, out) ||
        !decide_policy_allows_configs(c, d, asked, &changes, out, &growth) ||
        !decide_leader_racks(d, &target, &changes, &out->error, &out->message) ||
        !controller_check_duty(c, d, request, item, &changes, out)) {
        return;
    }
    if (!request->validate_only && changes.n > 0) {
        decide_configs_add_command(c, d, asked, item, &changes, out);
    }
    if (asked->type == IMAGE_TOPIC && out->error == KAFKA_NONE) {
        decide_policy_charge(c, d, asked->name, growth);
    }
}

enum decide_result decide_change_configs(struct controller *c, const void *in, struct decision *d,
                                         void *out)
{
    const struct meta_change_configs_request *request = in;
    struct meta_change_configs_response *r = out;
    struct text *names = arena_zalloc_array(d->arena, (size_t)request->n_resources, sizeof *names);
    for (int32_t i = 0; i < request->n_resources; i++) {
        names[i] = arena_printf(d->arena, "%d:%.*s", (int)request->resources[i].type,
                                TEXT_ARG(request->resources[i].name));
    }
    bool *repeated = find_repeated(d->arena, names, (size_t)request->n_resources);
    for (int32_t i = 0; i < request->n_resources; i++) {
        r->resources[i].type = request->resources[i].type;
        r->resources[i].name = request->resources[i].name;
        if (!decision_is_duplicate(c, d, (size_t)i)) {
            change_resource(c, d, request, i, repeated[i], &r->resources[i]);
        }
    }
    return DECIDE_DONE;
}

/* ---- settings of the files --------------------------------------------------------------------*/

/* The controller's file wins, so a value that is rolled out node by node takes effect at the latest
 * when the last node has it. The eligible replicas are reviewed in the same entry. */
void controller_sync_min_isr(struct controller *c, struct decision *d)
{
    const struct config_layers own = { .file = c->file };
    struct text now = agreed_min_isr(c);
    struct command_change_configs_change change = {
        .name = text_of(MIN_ISR),
        .value = arena_printf(d->arena, "%lld",
                              (long long)config_number(&own, SETTING_MIN_INSYNC_REPLICAS))
    };
    if (d->level < LEVEL_OF_MIN_ISR || (now.data != NULL && text_equal(now, change.value))) {
        return;
    }
    const struct command_change_configs command = {
        .type = IMAGE_AGREED, .name = text_of(""), .changes = &change, .n_changes = 1
    };
    decision_add(d, COMMAND_CHANGE_CONFIGS, -1, &command);
    review_eligible(c, d, TEXT_NULL, change.value);
}

void controller_remember_defaults(struct controller *c, struct decision *d)
{
    const struct config_layers layers = controller_layers(c);
    struct config_change changes[DEFAULTS_COUNT];
    struct command_change_configs_change items[DEFAULTS_COUNT];
    const struct command_change_configs command = {
        .type = IMAGE_AGREED,
        .name = text_of(DEFAULTS_RESOURCE),
        .changes = items,
        .n_changes = (int32_t)defaults_changes(&layers, d->arena, changes),
    };
    for (int32_t i = 0; i < command.n_changes; i++) {
        items[i] = (struct command_change_configs_change){ changes[i].name, changes[i].value };
    }
    if (command.n_changes > 0 && image_cluster_id(c->image)[0] != '\0') {
        controller_note_lowered_file(c, d);
        decision_add(d, COMMAND_CHANGE_CONFIGS, -1, &command);
    }
}

/* ---- features ---------------------------------------------------------------------------------*/

/* A new level binds every node, and cannot be lowered again. Returns null if it may be set,
 * otherwise the reason. */
static struct text check_level(const struct controller *c, struct arena *arena, int16_t level)
{
    if (level < image_level(c->image)) {
        return arena_printf(arena,
                            "%s cannot go back from %d to %d: older releases could not read what "
                            "has been written since",
                            LEVEL_FEATURE, (int)image_level(c->image), (int)level);
    }
    for (size_t i = 0; i < c->n_nodes; i++) {
        const struct controller_node *node = &c->nodes[i];
        if (node->level < 0) {
            return arena_printf(arena,
                                "node %d has not connected, so its release is not known: "
                                "start it, then ask again",
                                (int)node->id);
        }
        if (node->level < level) {
            return arena_printf(arena,
                                "node %d runs a release that supports %s %d at most: upgrade "
                                "it, then ask again",
                                (int)node->id, LEVEL_FEATURE, (int)node->level);
        }
    }
    return TEXT_NULL;
}

/* A feature needs the level that brings its records. Returns null if the cluster is at that level,
 * else the reason. */
static struct text check_feature(const struct controller *c, struct arena *arena,
                                 const struct meta_feature *feature, int16_t level)
{
    return level > 0 && image_level(c->image) < feature->since
               ? arena_printf(arena,
                              "%s comes with " LEVEL_FEATURE " %d: raise that (chronikctl upgrade)",
                              feature->name, (int)feature->since)
               : TEXT_NULL;
}

/* A new level raises the features that it brings, unless the request names them. */
static void raise_features(const struct controller *c, const struct decision *d,
                           struct command_set_features *command)
{
    for (unsigned k = 0; k < meta_feature_count; k++) {
        const struct meta_feature *feature = &meta_features[k];
        bool comes = image_level(c->image) < feature->since && d->level >= feature->since;
        for (int32_t i = 0; i < command->n_features; i++) {
            comes = comes && !text_is(command->features[i].name, feature->name);
        }
        if (comes) {
            command->features[command->n_features++] =
                (struct command_set_features_feature){ .name = text_of(feature->name),
                                                       .level = feature->max };
        }
    }
}

enum decide_result decide_set_features(struct controller *c, const void *in, struct decision *d,
                                       void *out)
{
    const struct meta_set_features_request *request = in;
    struct meta_set_features_response *r = out;
    struct command_set_features command = { .n_features = request->n_features };
    if (decision_is_duplicate(c, d, 0)) {
        return DECIDE_DONE;
    }
    command.features = arena_zalloc_array(
        d->arena, (size_t)request->n_features + meta_feature_count, sizeof *command.features);
    for (int32_t i = 0; i < request->n_features; i++) {
        const struct meta_set_features_request_feature *f = &request->features[i];
        const struct meta_feature *known = meta_feature_find(f->name);
        if (known == NULL || f->level > known->max || f->level < known->min) {
            REFUSE_ITEM(
                d, r, KAFKA_INVALID_UPDATE_VERSION,
                "Invalid update version %d for feature %.*s: this cluster supports %d to %d.",
                (int)f->level, TEXT_ARG(f->name), known ? (int)known->min : 0,
                known ? (int)known->max : 0);
            return DECIDE_DONE;
        }
        bool is_level = strcmp(known->name, LEVEL_FEATURE) == 0;
        struct text why = is_level ? check_level(c, d->arena, f->level)
                                   : check_feature(c, d->arena, known, f->level);
        if (why.data != NULL) {
            r->error = KAFKA_INVALID_UPDATE_VERSION;
            r->message = why;
            return DECIDE_DONE;
        }
        d->level = is_level ? f->level : d->level;
        command.features[i] =
            (struct command_set_features_feature){ .name = f->name, .level = f->level };
    }
    raise_features(c, d, &command);
    if (!request->validate_only) {
        decision_add(d, COMMAND_SET_FEATURES, 0, &command);
    }
    return DECIDE_DONE;
}
