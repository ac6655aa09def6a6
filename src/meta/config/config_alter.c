/* Changes of settings, checked as a whole before any of them counts.
 *
 * The operations are sorted by name, so that a name that comes twice is seen and the result is the
 * same on every node. Each becomes a new value in its one way of writing, or a removal; what does
 * not differ from what is set already is left out. In the end the settings are looked at together,
 * as they would be afterwards.
 *
 * Removing never fails on account of the name: a setting that an older version knew must be
 * removable. A message never repeats a secret. */
#include <chronik/meta/config.h>

#include <chronik/meta/features.h>
#include <chronik/wire/topic_name.h>

struct alter {
    const struct config_target *target;
    struct arena *arena;
    struct config_changes changes;
    struct text message;
};

/* A message repeats so much of a name or value that a client sent, and no more. */
enum { SHOWN_MAX = 200 };

/* Scripts match on Kafka's error messages, so a hint follows only where Kafka's text may go on. */
#define NOT_DYNAMIC   "Cannot update these configs dynamically: [%.*s]. "
#define INVALID_VALUE "Invalid value %.*s for configuration %s: "

#define REFUSE(a, error, ...) ((a)->message = arena_printf((a)->arena, __VA_ARGS__), (error))

static int config_alter_by_name(const void *a, const void *b)
{
    const struct config_op *x = a, *y = b;
    return text_compare(x->name, y->name);
}

/* The layers with the target's own one replaced by `own`. */
static struct config_layers layers_with(const struct config_target *target,
                                        const struct image_configs *own)
{
    struct config_layers layers = *target->below;
    if (target->scope == CONFIG_TOPIC) {
        layers.topic = own;
    } else if (target->scope == CONFIG_GROUP) {
        layers.group = own;
    } else if (target->all_brokers) {
        layers.broker = NULL;
        layers.cluster = own;
    } else {
        layers.broker = own;
    }
    return layers;
}

/* Returns the name of the setting that overrides a static one and can be changed at run time, as
 * log.retention.ms does log.retention.hours; or NULL. */
static const char *config_dynamic_synonym(const struct config_def *def)
{
    size_t n;
    const struct config_def *table = config_table(CONFIG_TOPIC, &n);
    for (size_t i = 0; i < n; i++) {
        const struct config_synonym *names = table[i].synonyms;
        for (size_t k = 1; k < CONFIG_SYNONYMS_MAX && names[k].name != NULL; k++) {
            if (strcmp(names[k].name, def->name) == 0 &&
                config_find(CONFIG_BROKER, text_of(names->name))->update != CONFIG_STATIC) {
                return names->name;
            }
        }
    }
    return NULL;
}

/* Checks that the config can be set on the target. */
static enum kafka_error check_row(struct alter *a, const struct config_op *op,
                                  const struct config_def *def)
{
    const struct config_target *target = a->target;
    if (target->scope == CONFIG_BROKER && config_of_listener(op->name) != NULL) {
        return REFUSE(a, KAFKA_INVALID_REQUEST,
                      NOT_DYNAMIC
                      "Change the properties file and restart the broker. To renew a certificate "
                      "without a restart, replace the file at the configured path.",
                      TEXT_ARG(text_head(op->name, SHOWN_MAX)));
    }
    if (def == NULL) {
        const char *why = target->scope == CONFIG_BROKER ? config_kafka_only(op->name) : NULL;
        return REFUSE(a, KAFKA_INVALID_CONFIG, "Unknown %s config name: %.*s.%s%s",
                      config_scope_name(target->scope), TEXT_ARG(text_head(op->name, SHOWN_MAX)),
                      why ? " " : "", why ? why : "");
    }
    const char *synonym = def->update == CONFIG_STATIC ? config_dynamic_synonym(def) : NULL;
    if (synonym != NULL) {
        return REFUSE(a, KAFKA_INVALID_REQUEST,
                      NOT_DYNAMIC "Instead, use %s, which needs no restart.", TEXT_ARG(op->name),
                      synonym);
    }
    if (def->update == CONFIG_STATIC) {
        return REFUSE(a, KAFKA_INVALID_REQUEST,
                      NOT_DYNAMIC "Change the properties file and restart the broker.",
                      TEXT_ARG(op->name));
    }
    if (def->update == CONFIG_PER_BROKER && target->all_brokers) {
        return REFUSE(a, KAFKA_INVALID_REQUEST,
                      "%s cannot be set for all brokers: name one broker.", def->name);
    }
    return KAFKA_NONE;
}

/* Returns the reason for refusing a value in Kafka's words, or else the parser's `fault`. */
static struct text config_alter_reason(struct arena *arena, const struct config_def *def,
                                       struct text value, struct text fault)
{
    if (def == config_group_setting(GROUP_SETTING_STREAMS_ASSIGNOR_NAME)) {
        return arena_printf(arena, "'%.*s' is not a registered task assignor; %s.", TEXT_ARG(value),
                            fault.data);
    }
    if (def->type == CONFIG_STRING && def->words != NULL && def->unused == NULL) {
        struct buf words = { 0 };
        config_allowed(def, &words);
        struct text reason =
            arena_printf(arena, "String must be %.*s", (int)words.len, (const char *)words.data);
        buf_release(&words);
        return reason;
    }
    char *end;
    double n = strtod(arena_printf(arena, "%.*s", TEXT_ARG(value)).data, &end);
    bool has_range = value.len > 0 && *end == '\0' && def->also == 0 && def->min < def->max;
    if (has_range && def->min != INT64_MIN && n < (double)def->min) {
        return arena_printf(arena, "Value must be at least %lld", (long long)def->min);
    }
    if (has_range && def->max != INT64_MAX && n > (double)def->max) {
        return arena_printf(arena, "Value must be no more than %lld", (long long)def->max);
    }
    return arena_printf(arena, "%s.", fault.data);
}

/* Parses into the arena. */
static enum kafka_error parse(struct alter *a, const struct config_def *def, struct text value,
                              struct text *ret_value)
{
    struct buf out = { 0 };
    enum kafka_error error = KAFKA_NONE;
    bool ok = config_parse(def, value, &out);
    buf_put_u8(&out, '\0');
    struct text t = text_of((char *)out.data);
    if (ok) {
        *ret_value = arena_text(a->arena, t);
    } else if (def->type == CONFIG_PASSWORD) {
        error = REFUSE(a, KAFKA_INVALID_CONFIG, "Invalid value for configuration %s: %s.",
                       def->name, t.data);
    } else {
        struct text shown = text_head(value, SHOWN_MAX);
        struct text reason = config_alter_reason(a->arena, def, shown, t);
        error = REFUSE(a, KAFKA_INVALID_CONFIG, INVALID_VALUE "%.*s", TEXT_ARG(shown), def->name,
                       TEXT_ARG(reason));
    }
    buf_release(&out);
    return error;
}

/* What the operation makes of the setting: a value, or null for "not set". */
static enum kafka_error config_alter_outcome(struct alter *a, const struct config_op *op,
                                             struct text *ret_value)
{
    const struct config_def *def = config_find(a->target->scope, op->name);
    struct text value = text_trim(op->value);
    if (op->kind == CONFIG_DELETE) {
        *ret_value = TEXT_NULL;
        return KAFKA_NONE;
    }
    enum kafka_error error = check_row(a, op, def);
    if (error != KAFKA_NONE) {
        return error;
    }
    if (op->kind != CONFIG_SET && def->type != CONFIG_LIST) {
        return REFUSE(a, KAFKA_INVALID_CONFIG, "Can't %s to key %s because its type is not LIST.",
                      op->kind == CONFIG_APPEND ? "APPEND" : "SUBTRACT", def->name);
    }
    if (op->kind != CONFIG_SET && value.len <= CONFIG_VALUE_MAX) {
        struct config_layers layers = layers_with(a->target, a->target->own);
        struct config_description now;
        config_describe(def, &layers, a->arena, &now);
        value = config_list_edit(now.value, value, op->kind == CONFIG_APPEND, a->arena);
    }
    return parse(a, def, value, ret_value);
}

static enum kafka_error check_op(struct alter *a, const struct config_op *op,
                                 const struct config_op *before)
{
    struct text name = text_head(op->name, SHOWN_MAX);
    if (op->kind < CONFIG_SET || op->kind > CONFIG_SUBTRACT) {
        return REFUSE(a, KAFKA_INVALID_REQUEST, "Unknown operation %d on %.*s.", op->kind,
                      TEXT_ARG(name));
    }
    if (before != NULL && text_equal(before->name, op->name)) {
        return REFUSE(a, KAFKA_INVALID_REQUEST, "Error due to duplicate config keys");
    }
    if (op->kind != CONFIG_DELETE && op->value.data == NULL) {
        return REFUSE(a, KAFKA_INVALID_REQUEST, "Null value not supported for : %.*s",
                      TEXT_ARG(name));
    }
    return KAFKA_NONE;
}

/* Refuses a change that older nodes would ignore. Tools that copy a topic name its defaults too, so
 * a topic may always get the default of a setting that it cannot inherit: that has no effect. */
static enum kafka_error config_alter_check_level(struct alter *a,
                                                 const struct config_change *change)
{
    const struct config_def *def = config_find(a->target->scope, change->name);
    if (change->value.data == NULL || a->target->level >= def->level ||
        (def->scope == CONFIG_TOPIC && def->synonyms[0].name == NULL &&
         text_equal(change->value, text_of(def->value)))) {
        return KAFKA_NONE;
    }
    return REFUSE(a, KAFKA_INVALID_CONFIG,
                  "%s is available from " LEVEL_FEATURE " %d on: raise it first (chronikctl "
                  "upgrade). Older nodes would ignore this change.",
                  def->name, (int)def->level);
}

/* Returns true if a local retention limit exceeds the limit of the whole log. */
static bool exceeds_retention(int64_t local, int64_t whole)
{
    return whole >= 0 && (local == -1 || local > whole);
}

/* (Kafka 4.4, LogConfig.validateTopicLogConfigValues) */
static enum kafka_error check_tiering(struct alter *a, const struct topic_config *config)
{
    const struct tiering_config *tiering = &config->tiering;
    bool was_tiered = config_set_is_tiered(a->target->own);
    const char *fault = NULL;
    if (!tiering->enabled) {
        if (was_tiered && !tiering->delete_on_disable && !tiering->fetch_on_disable) {
            fault =
                "Turning remote.storage.enable off deletes the records that are only in the "
                "bucket: confirm it with remote.log.delete.on.disable=true, fetch them first with "
                "chronik.remote.fetch.on.disable=true, or keep them "
                "readable with remote.log.copy.disable=true instead.";
        }
    } else if (!was_tiered && !a->target->may_tier) {
        fault = a->target->tiering_fault != NULL
                    ? a->target->tiering_fault
                    : "remote.storage.enable needs a bucket: set chronik.remote on every node.";
    } else if (config->log.compact) {
        fault =
            "A compacted topic cannot have remote.storage.enable. It is copied to the bucket for "
            "restores anyway (chronik.remote.backup.enable).";
    } else if (exceeds_retention(tiering->local_retention_ms, config->log.retention_ms)) {
        fault = "local.retention.ms must not be above retention.ms.";
    } else if (exceeds_retention(tiering->local_retention_bytes, config->log.retention_bytes)) {
        fault = "local.retention.bytes must not be above retention.bytes.";
    }
    return fault != NULL ? REFUSE(a, KAFKA_INVALID_CONFIG, "%s", fault) : KAFKA_NONE;
}

static enum kafka_error check_log_settings(struct alter *a, const struct config_layers *layers)
{
    struct topic_config config;
    topic_config_resolve(layers, &config);
    if (config.log.min_compaction_lag_ms > config.log.max_compaction_lag_ms) {
        return REFUSE(a, KAFKA_INVALID_CONFIG,
                      "min.compaction.lag.ms (%lld ms) must not be above max.compaction.lag.ms "
                      "(%lld ms).",
                      (long long)config.log.min_compaction_lag_ms,
                      (long long)config.log.max_compaction_lag_ms);
    }
    if (config.key_schemas.strategy == REGISTRY_STRATEGIES ||
        config.value_schemas.strategy == REGISTRY_STRATEGIES) {
        return REFUSE(a, KAFKA_INVALID_CONFIG,
                      "A subject.name.strategy is TopicNameStrategy, RecordNameStrategy or "
                      "TopicRecordNameStrategy: other classes cannot be loaded.");
    }
    /* A tiered topic cannot be compacted, and has to be able to end its tiering. */
    if (a->target->holds_schemas && config.log.delete_old &&
        !config_set_is_tiered(a->target->own)) {
        return REFUSE(a, KAFKA_INVALID_CONFIG,
                      "The schema registry lives in this topic, and retention would delete "
                      "schemas: it needs cleanup.policy=compact.");
    }
    return a->target->scope == CONFIG_TOPIC ? check_tiering(a, &config) : KAFKA_NONE;
}

/* The values of a group that have a syntax of their own. */
static enum kafka_error check_group_text(struct alter *a, const struct config_def *def,
                                         struct text value, const struct config_layers *layers)
{
    struct share_config config;
    const char *fault = NULL;
    if (def == config_group_setting(GROUP_SETTING_SHARE_AUTO_OFFSET_RESET) &&
        !share_reset_parse(value, &config)) {
        fault = "allowed is latest, earliest, or by_duration:PnDTnHnMn.nS, as in by_duration:PT1H";
    } else if (def == config_group_setting(GROUP_SETTING_ERRORS_DEADLETTERQUEUE_TOPIC_NAME) &&
               value.len > 0) {
        struct text prefix = config_text(layers, SETTING_ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX);
        if (!text_equal(text_head(value, prefix.len), prefix)) {
            return REFUSE(a, KAFKA_INVALID_CONFIG,
                          "%s must begin with \"%.*s\", the broker's "
                          "errors.deadletterqueue.topic.name.prefix.",
                          def->name, TEXT_ARG(prefix));
        }
        fault = text_starts_with(value, "__")     ? "it must not begin with \"__\""
                : topic_name_fault(value) != NULL ? "it is not a valid topic name"
                                                  : NULL;
    }
    return fault == NULL ? KAFKA_NONE
                         : REFUSE(a, KAFKA_INVALID_CONFIG, INVALID_VALUE "%s.",
                                  TEXT_ARG(text_head(value, SHOWN_MAX)), def->name, fault);
}

/* New values lie within the broker's bounds, and a session outlasts the heartbeat interval. */
static enum kafka_error check_group_bounds(struct alter *a, const struct config_layers *layers)
{
    static const enum group_setting PAIRS[][2] = {
        { GROUP_SETTING_CONSUMER_SESSION_TIMEOUT_MS, GROUP_SETTING_CONSUMER_HEARTBEAT_INTERVAL_MS },
        { GROUP_SETTING_SHARE_SESSION_TIMEOUT_MS, GROUP_SETTING_SHARE_HEARTBEAT_INTERVAL_MS },
        { GROUP_SETTING_STREAMS_SESSION_TIMEOUT_MS, GROUP_SETTING_STREAMS_HEARTBEAT_INTERVAL_MS },
    };
    for (size_t i = 0; i < a->changes.n; i++) {
        const struct config_change *change = &a->changes.items[i];
        const struct config_def *def = config_find(CONFIG_GROUP, change->name);
        int64_t n, min, max;
        if (change->value.data != NULL &&
            check_group_text(a, def, change->value, layers) != KAFKA_NONE) {
            return KAFKA_INVALID_CONFIG;
        }
        if (change->value.data == NULL || !text_to_i64(change->value, &n)) {
            continue;
        }
        config_group_bounds(def, layers, &min, &max);
        if (n >= min && n <= max) {
            continue;
        }
        const char *bound = n < min ? def->at_least : def->at_most;
        if (def->at_least != NULL && def->at_most != NULL) {
            return REFUSE(a, KAFKA_INVALID_CONFIG,
                          "%s must be in the range %lld to %lld inclusive. See the broker's %s.",
                          def->name, (long long)min, (long long)max, bound);
        }
        return REFUSE(a, KAFKA_INVALID_CONFIG,
                      "%s must be %s than or equal to %lld. See the broker's %s.", def->name,
                      n < min ? "greater" : "less", (long long)(n < min ? min : max), bound);
    }
    for (size_t i = 0; i < countof(PAIRS); i++) {
        int64_t session_ms = config_group_number(layers, PAIRS[i][0]);
        int64_t heartbeat_ms = config_group_number(layers, PAIRS[i][1]);
        if (session_ms <= heartbeat_ms && config_group_is_set(layers, PAIRS[i][1])) {
            return REFUSE(a, KAFKA_INVALID_CONFIG,
                          "%s must be greater than %s, but the values are %lld ms and %lld ms.",
                          config_group_setting(PAIRS[i][0])->name,
                          config_group_setting(PAIRS[i][1])->name, (long long)session_ms,
                          (long long)heartbeat_ms);
        }
    }
    return KAFKA_NONE;
}

/* Settings that must fit each other, as they would be afterwards. */
static enum kafka_error check_together(struct alter *a)
{
    struct image_configs after = config_set_changed(a->target->own, &a->changes);
    struct config_layers layers = layers_with(a->target, &after);
    enum kafka_error error = a->target->scope == CONFIG_GROUP ? check_group_bounds(a, &layers)
                                                              : check_log_settings(a, &layers);
    config_set_release(&after);
    return error;
}

static enum kafka_error config_alter_run(struct alter *a, const struct config_op *ops, size_t n_ops)
{
    struct config_op *sorted = arena_dup(a->arena, ops, n_ops * sizeof *ops);
    a->changes.items = arena_zalloc_array(a->arena, n_ops, sizeof *a->changes.items);
    qsort(sorted, n_ops, sizeof *sorted, config_alter_by_name);
    for (size_t i = 0; i < n_ops; i++) {
        struct text value = TEXT_NULL;
        enum kafka_error error = check_op(a, &sorted[i], i > 0 ? &sorted[i - 1] : NULL);
        if (error == KAFKA_NONE && a->target->scope == CONFIG_BROKER &&
            config_is_idle(sorted[i].name)) {
            continue;
        }
        if (error == KAFKA_NONE) {
            error = config_alter_outcome(a, &sorted[i], &value);
        }
        if (error != KAFKA_NONE) {
            return error;
        }
        if (!text_equal(value, text_of(config_set_get(a->target->own, sorted[i].name)))) {
            a->changes.items[a->changes.n++] = (struct config_change){ sorted[i].name, value };
        }
    }
    for (size_t i = 0; i < a->changes.n; i++) {
        enum kafka_error error = config_alter_check_level(a, &a->changes.items[i]);
        if (error != KAFKA_NONE) {
            return error;
        }
    }
    return check_together(a);
}

enum kafka_error config_alter(const struct config_target *target, const struct config_op *ops,
                              size_t n_ops, struct arena *arena, struct config_changes *ret_changes,
                              struct text *ret_message)
{
    struct alter a = { .target = target, .arena = arena };
    enum kafka_error error = config_alter_run(&a, ops, n_ops);
    if (error == KAFKA_NONE) {
        *ret_changes = a.changes;
    } else {
        *ret_message = a.message;
    }
    return error;
}

enum kafka_error config_replace(const struct config_target *target, const struct config_op *sets,
                                size_t n_sets, struct arena *arena,
                                struct config_changes *ret_changes, struct text *ret_message)
{
    size_t n_own = target->own != NULL ? target->own->n : 0, n = 0;
    struct config_op *ops = arena_zalloc_array(arena, n_sets + n_own, sizeof *ops);
    for (; n < n_sets; n++) {
        ops[n] = (struct config_op){ CONFIG_SET, sets[n].name, sets[n].value };
    }
    for (size_t i = 0; i < n_own; i++) {
        struct text name = text_of(target->own->items[i].name);
        bool named = false;
        for (size_t k = 0; k < n_sets && !named; k++) {
            named = text_equal(sets[k].name, name);
        }
        if (!named) {
            ops[n++] = (struct config_op){ CONFIG_DELETE, name, TEXT_NULL };
        }
    }
    return config_alter(target, ops, n, arena, ret_changes, ret_message);
}
