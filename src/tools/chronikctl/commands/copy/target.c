/* Creates the target of a copy, or checks that an existing topic fits the source. */
#include "target.h"

#include "tools/shell/units.h"
#include "tools/chronikctl/commands/warnings.h"

#include <chronik/meta/config.h>

static const struct polling_rule TARGET_RETRIES = { .pause_ms = 100, .limit_ms = 30000 };

/* With these values, a topic keeps any timestamp. */
static const struct {
    const char *name, *value;
} TARGET_TIMESTAMPS[] = {
    { "message.timestamp.type", "CreateTime" },
    { "message.timestamp.before.max.ms", "9223372036854775807" },
    { "message.timestamp.after.max.ms", "9223372036854775807" },
};

static struct describe_configs_response_config
target_setting(const struct describe_configs_response_result *settings, const char *name)
{
    for (int32_t i = 0; i < settings->n_configs; i++) {
        if (text_is(settings->configs[i].name, name)) {
            return settings->configs[i];
        }
    }
    return (struct describe_configs_response_config){ .value = TEXT_NULL };
}

/* Returns -1 if records are not deleted by age. */
static int64_t target_retention_ms(const struct describe_configs_response_result *settings)
{
    int64_t ms = -1;
    if (!text_is(target_setting(settings, "cleanup.policy").value, "compact")) {
        text_to_i64(target_setting(settings, "retention.ms").value, &ms);
    }
    return ms;
}

static bool target_is_compacted(const struct describe_configs_response_result *settings)
{
    return config_list_has(target_setting(settings, "cleanup.policy").value, "compact");
}

/* ---- layouts ----------------------------------------------------------------------------------*/

static struct create_topics_request_config *layout_find(struct topic_layout *layout,
                                                        struct text name)
{
    for (int32_t i = 0; i < layout->n_settings; i++) {
        if (text_equal(layout->settings[i].name, name)) {
            return &layout->settings[i];
        }
    }
    return NULL;
}

bool layout_set(struct topic_layout *layout, struct text name, struct text value)
{
    struct create_topics_request_config *old = layout_find(layout, name);
    if (old != NULL) {
        *old = layout->settings[--layout->n_settings];
    }
    if (layout->n_settings == LAYOUT_SETTINGS_MAX) {
        return false;
    }
    if (value.data != NULL) {
        layout->settings[layout->n_settings++] =
            (struct create_topics_request_config){ name, value };
    }
    return true;
}

bool layout_read(struct shell *shell, const struct topic *topic, struct topic_layout *layout)
{
    struct admin *admin = shell->admin;
    const struct describe_configs_response *response = admin_describe_configs(
        admin, admin_resource(admin, RESOURCE_TOPIC, text_of(topic->name)), NULL, 0);
    if (response == NULL) {
        return false;
    }
    if (response->n_results != 1 || response->results->error != KAFKA_NONE) {
        shell_refused(
            shell, "topic", arena_printf(&admin->arena, "the settings of %s", topic->name),
            response->n_results == 1 ? response->results->error : KAFKA_INVALID_REQUEST, TEXT_NULL);
        return false;
    }
    layout->n_partitions = topic->metadata->n_partitions;
    layout->n_replicas = -1;
    layout->retention_ms = target_retention_ms(response->results);
    layout->is_compacted = target_is_compacted(response->results);
    for (int32_t i = 0; i < response->results->n_configs; i++) {
        const struct describe_configs_response_config *c = &response->results->configs[i];
        bool names_brokers = text_is(c->name, "leader.replication.throttled.replicas") ||
                             text_is(c->name, "follower.replication.throttled.replicas");
        if (c->config_source == CONFIG_FROM_TOPIC && !names_brokers &&
            !layout_set(layout, c->name, c->value)) {
            shell_fail(shell, CTL_FAILED, "%s has too many settings", topic->name);
            return false;
        }
    }
    return true;
}

static bool layout_apply_flags(struct ctl *ctl, struct topic_layout *layout)
{
    layout->n_replicas = args_number(&ctl->args, FLAG_REPLICAS, layout->n_replicas);
    for (size_t i = 0; i < ctl->args.n_flags; i++) {
        const struct args_flag *flag = &ctl->args.flags[i];
        if (flag->key != FLAG_SETTING && flag->key != FLAG_UNSET) {
            continue;
        }
        struct text value = text_of(flag->value), name = text_cut(&value, '=');
        value = value.data != NULL ? value : text_of("");
        name = setting_name(name, value, &ctl->shell.line);
        warn_of_setting(ctl, name, value);
        value = flag->key == FLAG_UNSET ? TEXT_NULL : setting_value(name, value, &ctl->shell.line);
        if (flag->key == FLAG_SETTING && text_is(name, "retention.ms")) {
            text_to_i64(value, &layout->retention_ms);
        }
        if (!layout_set(layout, name, value)) {
            ctl_fail(ctl, CTL_USAGE, "a topic takes at most %d settings", LAYOUT_SETTINGS_MAX);
            return false;
        }
    }
    return true;
}

/* ---- the topic --------------------------------------------------------------------------------*/

/* Refreshes the leaders, and returns the topic's error. */
static int16_t target_read_leaders(struct copy_target *target)
{
    bool has_response = leaders_refresh(&target->leaders) == 0;
    return (int16_t)(has_response ? target->leaders.topics->error : KAFKA_NETWORK_EXCEPTION);
}

bool target_refresh(struct copy_target *target)
{
    if (target_read_leaders(target) == KAFKA_NONE && !uuid_is_zero(&target->id) &&
        !uuid_equal(&target->id, &target->leaders.topics->id)) {
        ctl_fail(target->ctl, CTL_FAILED, "%s was deleted and created again", target->name);
        target->suspended = 0;
        return false;
    }
    return true;
}

struct polling target_polling(const struct copy_target *target)
{
    return polling_begin(&target->ctl->admin, TARGET_RETRIES);
}

bool target_retry(struct copy_target *target, struct polling *polling, const char *name,
                  int16_t error)
{
    struct ctl *ctl = target->ctl;
    if (!kafka_error_retriable(error) || !polling_pause(polling)) {
        ctl_refused(ctl, name == target->name ? "topic" : "group", text_of(name), error, TEXT_NULL);
        return false;
    }
    admin_reset(&ctl->admin);
    return target_refresh(target);
}

static bool target_create(struct copy_target *target)
{
    struct ctl *ctl = target->ctl;
    struct create_topics_request_topic wanted = {
        .name = text_of(target->name),
        .num_partitions = target->layout.n_partitions,
        .replication_factor = (int16_t)min_i64(target->layout.n_replicas, INT16_MAX),
        .configs = target->layout.settings,
        .n_configs = target->layout.n_settings,
    };
    if (target->layout.is_inferred) {
        ctl_fail(ctl, CTL_FAILED,
                 "the file has no header with the number of partitions, so create the topic first: "
                 "chronikctl topic create %s -p PARTITIONS",
                 target->name);
        return false;
    }
    const struct create_topics_response *response =
        admin_create_topics(&ctl->admin, &wanted, 1, CREATE_TOPICS_DEFAULTS, false);
    if (response != NULL && response->n_topics == 1 && response->topics->error != KAFKA_NONE &&
        response->topics->error != KAFKA_TOPIC_ALREADY_EXISTS) {
        ctl_refused(ctl, "topic", wanted.name, response->topics->error,
                    response->topics->error_message);
        if (response->topics->error == KAFKA_INVALID_CONFIG) {
            ctl_note(ctl,
                     "NAME=VALUE replaces a setting of the source, and --unset NAME omits it.");
        }
        return false;
    }
    return response != NULL;
}

bool target_prepare(struct copy_target *target)
{
    struct ctl *ctl = target->ctl;
    return admin_may_change(&ctl->admin) && layout_apply_flags(ctl, &target->layout) &&
           topics_read_brokers(&ctl->admin) != NULL;
}

/* Read is needed for the offsets that hold the progress. */
static bool target_require(struct copy_target *target, struct rights *needed, bool is_new)
{
    struct admin *admin = &target->ctl->admin;
    struct text name = text_of(target->name);
    if (is_new) {
        rights_add(admin, needed, ACL_TOPIC, name, ACL_CREATE);
    }
    rights_add(admin, needed, ACL_TOPIC, name, ACL_READ);
    rights_add(admin, needed, ACL_TOPIC, name, ACL_WRITE);
    rights_add(admin, needed, ACL_TOPIC, name, ACL_DESCRIBE_CONFIGS);
    for (size_t i = 0; is_new && i < countof(TARGET_TIMESTAMPS); i++) {
        const struct create_topics_request_config *source =
            layout_find(&target->layout, text_of(TARGET_TIMESTAMPS[i].name));
        if (source != NULL && !text_is(source->value, TARGET_TIMESTAMPS[i].value)) {
            rights_add(admin, needed, ACL_TOPIC, name, ACL_ALTER_CONFIGS);
        }
    }
    return rights_require(admin, needed, &wire_produce);
}

/* Records keep their partition numbers, because the producers' partitioner is unknown. */
static bool target_check_partitions(const struct copy_target *target, int32_t n)
{
    struct ctl *ctl = target->ctl;
    int32_t needed = target->layout.n_partitions;
    if (n < needed) {
        ctl_fail(ctl, CTL_FAILED,
                 "the partition count of %s is %d, but the source needs %d: name a new topic, or "
                 "add partitions: %s",
                 target->name, n, needed,
                 ctl_offer(ctl, "`chronikctl topic alter {topics} --partitions {end}`",
                           .topic = text_of(target->name), .end = needed));
        return false;
    }
    if (n == needed || target->layout.is_inferred) {
        return true;
    }
    if (!args_has(&ctl->args, FLAG_MORE_PARTITIONS)) {
        ctl_fail(ctl, CTL_FAILED,
                 "the partition count of %s is %d, but that of the source is %d: name a new topic, "
                 "or add --more-partitions to write only to the source's partitions",
                 target->name, n, needed);
        return false;
    }
    ctl_note(ctl,
             "warning: %s has more partitions than the source. The records keep their partition "
             "numbers, so producers may write the same keys to other partitions.",
             target->name);
    return true;
}

bool target_open(struct copy_target *target, struct rights *needed)
{
    struct ctl *ctl = target->ctl;
    leaders_init(&target->leaders, ctl->admin.client, &target->name, 1, NULL);
    int16_t error = target_read_leaders(target);
    if (!target_require(target, needed,
                        error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
                            error == KAFKA_TOPIC_AUTHORIZATION_FAILED)) {
        return false;
    }
    if (error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
        if (!target_create(target)) {
            return false;
        }
        error = target_read_leaders(target);
    } else if (error == KAFKA_NONE) {
        ctl_note(ctl, "%s already exists, and keeps its settings.", target->name);
    }
    for (struct polling polling = target_polling(target); error != KAFKA_NONE;) {
        if (!target_retry(target, &polling, target->name, error)) {
            return false;
        }
        error = target_read_leaders(target);
    }
    target->id = target->leaders.topics->id;
    return target_check_partitions(target, target->leaders.topics->n_partitions);
}

void target_close(struct copy_target *target)
{
    leaders_release(&target->leaders);
}

/* ---- timestamps -------------------------------------------------------------------------------*/

/* Returns the settings as the partition's leader knows them, or NULL. */
static const struct describe_configs_response_result *target_describe(struct copy_target *target,
                                                                      int32_t partition)
{
    struct admin *admin = &target->ctl->admin;
    struct polling polling = target_polling(target);
    int16_t error;
    do {
        struct admin_resources of = admin_resource(admin, RESOURCE_TOPIC, text_of(target->name));
        of.node = target_leader(target, partition);
        const struct describe_configs_response *response =
            admin_try(admin, admin_begin_describe_configs(admin, of, NULL, 0, false));
        error = KAFKA_NETWORK_EXCEPTION;
        if (response != NULL && response->n_results == 1) {
            error = response->results->error;
            if (error == KAFKA_NONE) {
                return response->results;
            }
        }
    } while (target_retry(target, &polling, target->name, error));
    return NULL;
}

static bool target_alter(struct copy_target *target, bool restores)
{
    struct admin *admin = &target->ctl->admin;
    struct incremental_alter_configs_request_config changes[countof(TARGET_TIMESTAMPS)];
    int32_t n = 0;
    for (size_t i = 0; i < countof(TARGET_TIMESTAMPS); i++) {
        const struct create_topics_request_config *source =
            layout_find(&target->layout, text_of(TARGET_TIMESTAMPS[i].name));
        if (source != NULL && (target->suspended >> i & 1)) {
            changes[n++] = (struct incremental_alter_configs_request_config){
                .name = source->name,
                .value = restores ? source->value : text_of(TARGET_TIMESTAMPS[i].value),
            };
        }
    }
    if (n == 0) {
        return true;
    }
    const struct incremental_alter_configs_response *response = admin_alter_configs(
        admin, admin_resource(admin, RESOURCE_TOPIC, text_of(target->name)), changes, n, false);
    if (response != NULL && response->n_responses == 1 &&
        response->responses->error != KAFKA_NONE) {
        ctl_refused(target->ctl, "topic",
                    arena_printf(&admin->arena, "the timestamp settings of %s", target->name),
                    response->responses->error, response->responses->error_message);
        return false;
    }
    return response != NULL;
}

static bool target_await_leader(struct copy_target *target, int32_t partition)
{
    struct polling polling = target_polling(target);
    do {
        const struct describe_configs_response_result *now = target_describe(target, partition);
        bool is_current = true;
        for (size_t i = 0; now != NULL && i < countof(TARGET_TIMESTAMPS); i++) {
            is_current &= !(target->suspended >> i & 1) ||
                          text_is(target_setting(now, TARGET_TIMESTAMPS[i].name).value,
                                  TARGET_TIMESTAMPS[i].value);
        }
        if (is_current) {
            return now != NULL;
        }
    } while (target_retry(target, &polling, target->name, KAFKA_REQUEST_TIMED_OUT));
    return false;
}

bool target_read_settings(struct copy_target *target)
{
    const struct describe_configs_response_result *now = target_describe(target, 0);
    if (now == NULL) {
        return false;
    }
    int64_t max_bytes = INT32_MAX, max_inflated = INT32_MAX;
    text_to_i64(target_setting(now, "max.message.bytes").value, &max_bytes);
    text_to_i64(target_setting(now, "max.decompressed.message.bytes").value, &max_inflated);
    target->max_batch_bytes = min_i64(max_bytes, max_inflated);
    target->retention_ms = target_retention_ms(now);
    target->is_compacted = target_is_compacted(now);
    unsigned earlier = target->suspended;
    target->suspended = 0;
    /* Only a setting from the source is suspended, because the next run can restore that setting if
     * this run is killed. */
    for (size_t i = 0; i < countof(TARGET_TIMESTAMPS); i++) {
        const char *name = TARGET_TIMESTAMPS[i].name, *neutral = TARGET_TIMESTAMPS[i].value;
        const struct create_topics_request_config *source =
            layout_find(&target->layout, text_of(name));
        struct describe_configs_response_config own = target_setting(now, name);
        if (source != NULL && !text_is(source->value, neutral) &&
            own.config_source == CONFIG_FROM_TOPIC &&
            (text_equal(own.value, source->value) ||
             ((earlier >> i & 1) && text_is(own.value, neutral)))) {
            target->suspended |= 1u << i;
        } else if (text_is(own.value, "LogAppendTime")) {
            struct text setting = arena_printf(&target->ctl->admin.arena, "%s=%s", name, neutral);
            ctl_fail(target->ctl, CTL_FAILED,
                     "%s would replace the records' timestamps. First run: %s", target->name,
                     ctl_offer(target->ctl, "`chronikctl topic alter {topics} {value}`",
                               .topic = text_of(target->name), .value = setting));
            return false;
        }
    }
    return target->suspended == 0 ||
           ctl_require_one(target->ctl, ACL_TOPIC, text_of(target->name), ACL_ALTER_CONFIGS,
                           &wire_incremental_alter_configs);
}

bool target_suspend(struct copy_target *target)
{
    bool ok = target_alter(target, false);
    for (int32_t i = 0; ok && target->suspended != 0 && i < target->layout.n_partitions; i++) {
        int32_t first = 0; /* of the partitions with this leader */
        while (target_leader(target, first) != target_leader(target, i)) {
            first++;
        }
        ok = first < i || target_await_leader(target, i);
    }
    return ok;
}

bool target_restore(struct copy_target *target)
{
    if (!target_alter(target, true)) {
        return false;
    }
    target->suspended = 0;
    return true;
}
