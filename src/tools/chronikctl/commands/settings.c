/* chronikctl config, topic alter and group alter: settings of topics, groups, one broker and all
 * brokers.
 *
 * A change is validated by the cluster, shown beside the current values, and then made. It is
 * incremental, so concurrent changes of different settings do not undo each other. */
#include "tools/admin/offsets.h"
#include "tools/admin/topics.h"
#include "tools/shell/units.h"
#include "retention_plan.h"
#include "warnings.h"
#include "settings.h"
#include "tools/chronikctl/commands/topics/reassign.h"
#include "tools/admin/requests.h"

#include <chronik/meta/config.h>
#include <inttypes.h>

/* Reports the cluster's error for one resource. */
static void settings_refused(struct ctl *ctl, int8_t type, struct text name, int16_t error,
                             struct text message)
{
    ctl_refused(ctl,
                type == RESOURCE_TOPIC   ? "topic"
                : type == RESOURCE_GROUP ? "group"
                                         : "broker",
                name.len > 0 ? name : text_of("all"), error, message);
}

/* ---- reading ----------------------------------------------------------------------------------*/

/* `keys` NULL: all. */
static const struct describe_configs_response *
settings_read(struct ctl *ctl, const struct admin_resources *of, struct text *keys, int32_t n_keys)
{
    const struct describe_configs_response *response = admin_finish(
        &ctl->admin, admin_begin_describe_configs(&ctl->admin, *of, keys, n_keys, true));
    for (int32_t i = 0; response != NULL && i < response->n_results; i++) {
        const struct describe_configs_response_result *r = &response->results[i];
        if (r->error != KAFKA_NONE) {
            settings_refused(ctl, of->type, r->resource_name, r->error, r->error_message);
        }
    }
    return response;
}

/* Returns NULL if the resource has no such setting, or after reporting a failure. */
static const struct describe_configs_response_config *
settings_read_one(struct ctl *ctl, int8_t type, struct text owner, const char *name)
{
    struct text key = text_of(name);
    const struct admin_resources of = { type, &owner, 1, CLIENT_ANY };
    const struct describe_configs_response *response = settings_read(ctl, &of, &key, 1);
    bool exists = response != NULL && response->n_results == 1 && response->results->n_configs == 1;
    return exists ? response->results->configs : NULL;
}

struct text settings_group_value(struct ctl *ctl, struct text group, const char *name)
{
    const struct describe_configs_response_config *config =
        settings_read_one(ctl, RESOURCE_GROUP, group, name);
    return config != NULL ? config->value : TEXT_NULL;
}

int64_t settings_min_isr(struct ctl *ctl, struct text topic)
{
    const struct describe_configs_response_config *config =
        settings_read_one(ctl, RESOURCE_TOPIC, topic, "min.insync.replicas");
    int64_t n;
    return config != NULL && config->n_synonyms > 0 && text_to_i64(config->synonyms->value, &n) ? n
                                                                                                : 0;
}

static const char *settings_origin(int8_t source)
{
    static const char *const ORIGINS[] = {
        [CONFIG_FROM_TOPIC] = "topic",         [CONFIG_FROM_BROKER] = "broker",
        [CONFIG_FROM_CLUSTER] = "all brokers", [CONFIG_FROM_FILE] = "file",
        [CONFIG_FROM_DEFAULT] = "default",     [CONFIG_FROM_GROUP] = "group",
    };
    return source > 0 && (size_t)source < countof(ORIGINS) && ORIGINS[source] != NULL
               ? ORIGINS[source]
               : "unknown";
}

static int settings_compare(const void *a, const void *b)
{
    return text_compare(((const struct describe_configs_response_config *)a)->name,
                        ((const struct describe_configs_response_config *)b)->name);
}

/* Apache Kafka returns settings unsorted. */
static void settings_sort(const struct describe_configs_response_result *of)
{
    if (of->n_configs > 0) {
        qsort(of->configs, (size_t)of->n_configs, sizeof *of->configs, settings_compare);
    }
}

/* Adds the cells SETTING, VALUE and FROM. A terminal gets values with units. */
static void settings_put(struct ctl *ctl, const struct describe_configs_response_config *c)
{
    bool has_units = ctl->shell.platform->is_screen && !ctl->output.json;
    output_text(&ctl->output, c->name);
    output_text(&ctl->output,
                has_units ? setting_display(c->name, c->value, &ctl->admin.arena) : c->value);
    output_text(&ctl->output, text_of(settings_origin(c->config_source)));
}

/* Adds a row for each setting that the command line asks for; returns their number. */
static size_t settings_list(struct ctl *ctl, const struct admin_resources *of)
{
    const struct args *args = &ctl->args;
    const struct describe_configs_response *response = settings_read(ctl, of, NULL, 0);
    size_t n = 0;
    if (response == NULL || response->n_results != 1) {
        return 0;
    }
    settings_sort(response->results);
    for (int32_t i = 0; i < response->results->n_configs; i++) {
        const struct describe_configs_response_config *c = &response->results->configs[i];
        bool wanted = args->n_names > 0
                          ? ctl_is_named(ctl, c->name)
                          : c->config_source != CONFIG_FROM_DEFAULT || args_has(args, FLAG_ALL);
        for (size_t k = 0; k < args->n_names && !wanted; k++) {
            wanted = text_equal(setting_name(text_of(args->names[k]), TEXT_NULL, &ctl->admin.arena),
                                c->name);
        }
        if (wanted) {
            settings_put(ctl, c);
            n++;
        }
    }
    return n;
}

/* The name is not set for all brokers. It may be a topic; otherwise one broker's value is shown. */
static void settings_list_elsewhere(struct ctl *ctl, const char *name)
{
    const struct metadata_response *response = admin_metadata(&ctl->admin, &name, 1);
    if (response != NULL && response->n_topics == 1 && response->topics->error == KAFKA_NONE) {
        ctl_note(ctl, "%s is a topic: chronikctl config list --topic %s", name, name);
        ctl->shell.has_printed = true;
    } else if (response != NULL && response->n_brokers > 0) {
        int32_t node = response->brokers->node_id;
        struct text id = arena_printf(&ctl->admin.arena, "%d", node);
        if (settings_list(ctl, &(struct admin_resources){ RESOURCE_BROKER, &id, 1, node }) > 0) {
            ctl_note(ctl, "Not set for all brokers; in effect on node %d:", node);
        } else if (ctl->shell.code == CTL_OK) {
            ctl_note(ctl, "There is no such setting; chronikctl config explain WORD searches.");
            ctl->shell.has_printed = true;
        }
    }
}

void run_config_list(struct ctl *ctl)
{
    struct args *args = &ctl->args;
    const char *topic = args_value(args, FLAG_TOPIC), *group = args_value(args, FLAG_GROUP);
    const char *broker = args_value(args, FLAG_BROKER);
    struct text name = text_of(topic ? topic : group ? group : broker ? broker : "");
    const struct admin_resources of = {
        .type = topic   ? RESOURCE_TOPIC
                : group ? RESOURCE_GROUP
                        : RESOURCE_BROKER,
        .names = &name,
        .n = 1,
        .node = topic || group ? CLIENT_ANY : args_number(args, FLAG_BROKER, CLIENT_ANY),
    };
    settings_list(ctl, &of);
    if (output_count(&ctl->output) == 0 && name.len == 0 && ctl->shell.code == CTL_OK &&
        !ctl->output.json && (args->n_names > 0 || args_has(args, FLAG_ALL))) {
        settings_list_elsewhere(ctl, args->n_names > 0 ? args->names[0] : "");
    }
}

void settings_put_of(struct ctl *ctl, bool of_groups, const struct text *names, size_t n)
{
    static const struct column COLUMNS[] = {
        { "topic", "", COLUMN_KIND_TEXT, false },
        { "setting", "", COLUMN_KIND_TEXT, false },
        { "value", "", COLUMN_KIND_TEXT, false },
        { "from", "", COLUMN_KIND_TEXT, false },
        { NULL, NULL, 0, false },
    };
    struct column *columns = arena_dup(&ctl->admin.arena, COLUMNS, sizeof COLUMNS);
    const struct admin_resources of = { of_groups ? RESOURCE_GROUP : RESOURCE_TOPIC, names, n,
                                        CLIENT_ANY };
    const struct describe_configs_response *response =
        admin_describe_configs(&ctl->admin, of, NULL, 0);
    columns->name = of_groups ? "group" : "topic";
    output_change(&ctl->output, columns);
    for (int32_t i = 0; response != NULL && i < response->n_results; i++) {
        const struct describe_configs_response_result *result = &response->results[i];
        if (result->error != KAFKA_NONE && result->error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
            settings_refused(ctl, of.type, result->resource_name, result->error,
                             result->error_message);
        }
        settings_sort(result);
        for (int32_t k = 0; k < result->n_configs; k++) {
            if (result->configs[k].config_source != CONFIG_FROM_DEFAULT) {
                output_text(&ctl->output, result->resource_name);
                settings_put(ctl, &result->configs[k]);
            }
        }
    }
}

/* ---- changing ---------------------------------------------------------------------------------*/

enum { SETTINGS_SET = 0, SETTINGS_DELETE = 1 };

struct settings_changes {
    struct incremental_alter_configs_request_config *items;
    int32_t n;
};

static void settings_add(struct ctl *ctl, struct settings_changes *changes, const char *pair)
{
    struct text value = text_of(pair), name = text_cut(&value, '=');
    value = value.data != NULL ? value : text_of("");
    name = setting_name(name, value, &ctl->admin.arena);
    warn_of_setting(ctl, name, value);
    changes->items[changes->n++] = (struct incremental_alter_configs_request_config){
        .name = name,
        .config_operation = SETTINGS_SET,
        .value = setting_value(name, value, &ctl->admin.arena),
    };
}

static struct settings_changes settings_from_args(struct ctl *ctl)
{
    const struct args *args = &ctl->args;
    size_t n = args->n_flags + args->n_names;
    struct settings_changes changes = {
        .items = ctl_items(ctl, n, incremental_alter_configs_request_config),
    };
    for (size_t i = 0; i < args->n_flags; i++) {
        if (args->flags[i].key == FLAG_SETTING) {
            settings_add(ctl, &changes, args->flags[i].value);
        } else if (args->flags[i].key == FLAG_UNSET) {
            changes.items[changes.n++] = (struct incremental_alter_configs_request_config){
                .name = setting_name(text_of(args->flags[i].value), TEXT_NULL, &ctl->admin.arena),
                .config_operation = SETTINGS_DELETE,
            };
        }
    }
    return changes;
}

/* Returns false if it was refused, or no broker responds. */
static bool settings_alter(struct ctl *ctl, const struct admin_resources *of,
                           const struct settings_changes *changes, bool only_check)
{
    const struct incremental_alter_configs_response *response =
        admin_alter_configs(&ctl->admin, *of, changes->items, changes->n, only_check);
    bool ok = response != NULL;
    for (int32_t i = 0; response != NULL && i < response->n_responses; i++) {
        if (response->responses[i].error != KAFKA_NONE) {
            ok = false;
            settings_refused(ctl, of->type, response->responses[i].resource_name,
                             response->responses[i].error, response->responses[i].error_message);
        }
    }
    return ok;
}

struct text settings_convert(struct ctl *ctl, const struct config_def *def,
                             const struct describe_configs_response_synonym *from, int32_t n_copies)
{
    int64_t n;
    if (!text_to_i64(from->value, &n)) {
        return from->value;
    }
    for (size_t i = 0; i < CONFIG_SYNONYMS_MAX && def->synonyms[i].name != NULL; i++) {
        int64_t factor = def->synonyms[i].factor;
        if (factor > 1 && text_is(from->name, def->synonyms[i].name)) {
            n = n < 0 ? -1 : min_i64(n, INT64_MAX / factor) * factor;
        }
    }
    return arena_printf(&ctl->admin.arena, "%" PRId64, def->clamped ? min_i64(n, n_copies) : n);
}

/* Returns the topic's replication factor, or INT32_MAX if it is unknown. */
static int32_t settings_replicas(const struct topics *topics, struct text name)
{
    const struct topic *topic = topics != NULL ? topics_find(topics, name) : NULL;
    return topic != NULL && topic->metadata->n_partitions > 0
               ? topic->metadata->partitions->n_replica_nodes
               : INT32_MAX;
}

/* The value that applies once the resource's own is deleted. A synonym whose unit is unknown is
 * shown with its name. */
static struct text settings_inherited(struct ctl *ctl, const struct topics *topics,
                                      const struct describe_configs_response_result *of,
                                      const struct describe_configs_response_config *config)
{
    if (config == NULL) {
        return TEXT_NULL;
    }
    const struct config_def *def = NULL;
    int8_t own = of->resource_name.len > 0 ? CONFIG_FROM_BROKER : CONFIG_FROM_CLUSTER;
    if (of->resource_type == RESOURCE_TOPIC) {
        def = config_find(CONFIG_TOPIC, config->name);
        own = CONFIG_FROM_TOPIC;
    } else if (of->resource_type == RESOURCE_GROUP) {
        def = config_find(CONFIG_GROUP, config->name);
        own = CONFIG_FROM_GROUP;
    }
    for (int32_t i = 0; i < config->n_synonyms; i++) {
        const struct describe_configs_response_synonym *from = &config->synonyms[i];
        if (from->source == own) {
            continue;
        }
        if (def != NULL) {
            return settings_convert(ctl, def, from, settings_replicas(topics, of->resource_name));
        }
        return text_equal(from->name, config->name)
                   ? from->value
                   : arena_printf(&ctl->admin.arena, "%.*s=%.*s", TEXT_ARG(from->name),
                                  TEXT_ARG(from->value));
    }
    return TEXT_NULL;
}

static void settings_put_change(struct ctl *ctl, const struct topics *topics,
                                const struct describe_configs_response_result *of,
                                const struct incremental_alter_configs_request_config *change)
{
    const struct describe_configs_response_config *now = NULL;
    for (int32_t i = 0; i < of->n_configs; i++) {
        now = text_equal(of->configs[i].name, change->name) ? &of->configs[i] : now;
    }
    bool is_set = change->config_operation == SETTINGS_SET;
    output_text(&ctl->output, of->resource_name.len > 0 ? of->resource_name : text_of("all"));
    output_text(&ctl->output, change->name);
    struct text values[] = { now != NULL ? now->value : TEXT_NULL,
                             is_set ? change->value : settings_inherited(ctl, topics, of, now) };
    for (size_t i = 0; i < countof(values); i++) {
        output_text(&ctl->output,
                    ctl->output.json ? values[i]
                                     : setting_display(change->name, values[i], &ctl->admin.arena));
    }
}

static void settings_warn(struct ctl *ctl, const struct topics *topics,
                          const struct settings_changes *changes)
{
    bool changes_cleanup = false;
    for (int32_t i = 0; i < changes->n; i++) {
        struct text name = changes->items[i].name, value = changes->items[i].value;
        changes_cleanup |= text_is(name, "cleanup.policy") || text_starts_with(name, "retention.");
        if (text_is(name, "errors.deadletterqueue.topic.name") && value.len > 0) {
            warn_of_dead_letter_queue(ctl, value);
        }
    }
    if (changes_cleanup && topics != NULL) {
        warn_of_internal_topics(ctl, topics, "a policy or retention that deletes its records");
    }
}

/* Validates the changes, shows them, asks for confirmation, and applies them. `topics` is NULL
 * unless the owners are topics. */
static void settings_change(struct ctl *ctl, const struct admin_resources *of,
                            const struct topics *topics, const struct settings_changes *changes)
{
    struct text *keys = ctl_items(ctl, changes->n, text);
    for (int32_t i = 0; i < changes->n; i++) {
        keys[i] = changes->items[i].name;
    }
    if (of->n == 0 || !settings_alter(ctl, of, changes, true)) {
        return;
    }
    const struct describe_configs_response *now = settings_read(ctl, of, keys, changes->n);
    for (int32_t i = 0; now != NULL && i < now->n_results; i++) {
        for (int32_t k = 0; k < changes->n; k++) {
            settings_put_change(ctl, topics, &now->results[i], &changes->items[k]);
        }
    }
    settings_warn(ctl, topics, changes);
    if (of->type != RESOURCE_GROUP) {
        int8_t of_brokers = of->names->len > 0 ? CONFIG_FROM_BROKER : CONFIG_FROM_CLUSTER;
        retention_plan(ctl, topics, topics != NULL ? CONFIG_FROM_TOPIC : of_brokers, changes->items,
                       changes->n);
    }
    if (now != NULL && ctl_confirm(ctl, "change these settings")) {
        settings_alter(ctl, of, changes, false);
    }
}

static bool settings_end_tiering(const struct settings_changes *changes)
{
    for (int32_t i = 0; i < changes->n; i++) {
        if (text_is(changes->items[i].name, "remote.storage.enable")) {
            return !setting_is_true(changes->items[i].value);
        }
    }
    return false;
}

/* Says how many records the end of tiering concerns. A leader that waits for the bucket does not
 * answer, and the change is its remedy, so that is no failure. */
static void settings_count_remote(struct ctl *ctl, const struct topics *topics)
{
    bool was_ok = ctl->shell.code == CTL_OK;
    int64_t **start = offsets_at(&ctl->admin, topics, OFFSETS_EARLIEST, false);
    int64_t **local = offsets_at(&ctl->admin, topics, OFFSETS_EARLIEST_LOCAL, false);
    if (was_ok) {
        ctl->shell.code = CTL_OK;
    }
    for (size_t i = 0; i < topics->n; i++) {
        int64_t n = 0;
        for (int32_t p = 0; p < topics->items[i].metadata->n_partitions; p++) {
            n += start[i][p] >= 0 ? max_i64(local[i][p] - start[i][p], 0) : 0;
        }
        if (n > 0) {
            ctl_note(ctl, "%" PRId64 " records of %s are only in the bucket. %s", n,
                     topics->items[i].name,
                     args_has(&ctl->args, FLAG_FETCH)
                         ? "The bucket keeps them until every replica has fetched them."
                         : "With --fetch they are brought back; remote.log.delete.on.disable=true "
                           "deletes them.");
        }
    }
}

void run_topic_alter(struct ctl *ctl)
{
    struct settings_changes changes = settings_from_args(ctl);
    struct topics topics;
    if (changes.n == 0 && args_has(&ctl->args, FLAG_REPLICAS)) {
        topic_alter_replicas(ctl);
        return;
    }
    if (changes.n == 0) {
        ctl_fail(ctl, CTL_USAGE, "no change given: NAME=VALUE, --unset NAME or --replicas N");
        return;
    }
    if (args_has(&ctl->args, FLAG_REPLICAS) || args_has(&ctl->args, FLAG_RATE)) {
        ctl_fail(ctl, CTL_USAGE, "--replicas and --rate do not go with settings: use two commands");
        return;
    }
    if (args_has(&ctl->args, FLAG_FETCH) && !settings_end_tiering(&changes)) {
        ctl_fail(ctl, CTL_USAGE, "--fetch goes with remote.storage.enable=false");
        return;
    }
    if (!topics_read(&ctl->admin, ctl_names(ctl), &topics) ||
        !ctl_require_topics(ctl, &topics, ACL_ALTER_CONFIGS, &wire_incremental_alter_configs)) {
        return;
    }
    if (settings_end_tiering(&changes)) {
        settings_count_remote(ctl, &topics);
    }
    if (args_has(&ctl->args, FLAG_FETCH)) {
        settings_add(ctl, &changes, "chronik.remote.fetch.on.disable=true");
    }
    struct text *names = ctl_items(ctl, topics.n, text);
    for (size_t i = 0; i < topics.n; i++) {
        names[i] = text_of(topics.items[i].name);
    }
    const struct admin_resources of = { RESOURCE_TOPIC, names, topics.n, CLIENT_ANY };
    settings_change(ctl, &of, &topics, &changes);
}

void run_group_alter(struct ctl *ctl)
{
    const struct settings_changes changes = settings_from_args(ctl);
    struct text *names = ctl_items(ctl, ctl->args.n_names, text);
    for (size_t i = 0; i < ctl->args.n_names; i++) {
        names[i] = text_of(ctl->args.names[i]);
        warn_of_group_pattern(ctl, "", names[i]);
    }
    const struct admin_resources of = { RESOURCE_GROUP, names, ctl->args.n_names, CLIENT_ANY };
    if (changes.n == 0) {
        ctl_fail(ctl, CTL_USAGE, "no change given: NAME=VALUE or --unset NAME");
    } else {
        settings_change(ctl, &of, NULL, &changes);
    }
}

void run_config_alter(struct ctl *ctl)
{
    const char *broker = args_value(&ctl->args, FLAG_BROKER);
    struct text name = text_of(broker != NULL ? broker : "");
    struct settings_changes changes = settings_from_args(ctl);
    for (size_t i = 0; i < ctl->args.n_names; i++) {

        settings_add(ctl, &changes, ctl->args.names[i]);
    }
    if (changes.n == 0) {
        ctl_fail(ctl, CTL_USAGE, "no change given: NAME=VALUE or --unset NAME");
        return;
    }
    const struct admin_resources of = { RESOURCE_BROKER, &name, 1,
                                        args_number(&ctl->args, FLAG_BROKER, CLIENT_ANY) };
    settings_change(ctl, &of, NULL, &changes);
}

/* ---- explaining -------------------------------------------------------------------------------*/

/* Adds a row for each setting that matches; returns their number. */
static size_t settings_explain(struct ctl *ctl, const char *wanted)
{
    static const char *const SCOPES[] = {
        [CONFIG_TOPIC] = "topic", [CONFIG_BROKER] = "broker", [CONFIG_GROUP] = "group"
    };
    size_t n_found = 0;
    for (enum config_scope scope = 0; scope < countof(SCOPES); scope++) {
        size_t n;
        const struct config_def *table = config_table(scope, &n),
                                *exact = config_find(scope, text_of(wanted));
        for (const struct config_def *def = table; def < table + n; def++) {
            struct buf allowed = { 0 };
            if (def->hidden ||
                (def != exact && !ctl_name_matches(ctl, wanted, text_of(def->name)))) {
                continue;
            }
            config_allowed(def, &allowed);
            output_text(&ctl->output, text_of(def->name));
            output_text(&ctl->output, text_of(SCOPES[scope]));
            output_text(&ctl->output, ctl->shell.platform->is_screen && !ctl->output.json
                                          ? setting_display(text_of(def->name), text_of(def->value),
                                                            &ctl->admin.arena)
                                          : text_of(def->value));
            output_text(&ctl->output, text_part((char *)allowed.data, allowed.len));
            output_text(&ctl->output, text_of(def->unused != NULL ? def->unused : def->doc));
            buf_release(&allowed);
            n_found++;
        }
    }
    return n_found;
}

void run_config_explain(struct ctl *ctl)
{
    for (size_t i = 0; i < ctl->args.n_names; i++) {
        struct text name = text_of(ctl->args.names[i]);
        const char *why = config_kafka_only(name), *near = config_suggest(name);
        if (settings_explain(ctl, name.data) == 0 &&
            (why != NULL ||
             settings_explain(ctl, arena_printf(&ctl->admin.arena, "*%s*", name.data).data) == 0)) {
            ctl_fail(ctl, CTL_FAILED, "%.*s: %s%s%s", TEXT_ARG(name),
                     why ? why : "there is no such setting",
                     !why && near ? "; did you mean chronikctl config explain " : "",
                     !why && near ? near : "");
        }
    }
}
