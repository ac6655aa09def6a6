/* Health checks of what a lost settings file, a restore or a takeover leaves to the operator. */
#include "health_names.h"

#include "broker/internal.h"

#include <chronik/meta/defaults.h>
#include <chronik/replica/remote.h>
#include <inttypes.h>

void defaults_check_health(struct health_report *report)
{
    const struct config_layers layers = api_config(&report->broker->api);
    struct default_in_effect defaults[DEFAULTS_COUNT];
    int32_t id = report->broker->node_id;
    for (size_t i = 0, n = defaults_in_effect(&layers, defaults); i < n; i++) {
        const char *name = defaults[i].def->name, *value = defaults[i].value;
        struct text setting = arena_printf(report->arena, "%s=%s", name, value);
        health_about(report, PROBLEM_SETTING_MISSING)->value = setting;
        struct remedy remedy = defaults[i].def->update == CONFIG_STATIC
                                   ? health_advice(report)
                                   : ADVISE(ADVICE_KEEP_SETTING, report->arena, .value = setting);
        health_warn(report, HEALTH_SETTING_LOST,
                    arena_printf(report->arena,
                                 "the settings of node %" PRId32 " lack %s; %s stays in effect in "
                                 "place of the default, %s",
                                 id, name, value, defaults[i].built_in),
                    remedy);
    }
}

/* Returns true if the topic is not copied, and the operator has not asked for that. */
static bool restorable_lacks(const struct image_topic *topic, struct config_layers layers,
                             struct arena *arena)
{
    struct config_description backup, policy;
    if (topic->internal || config_set_is_tiered(&topic->configs) || image_topic_is_copied(topic)) {
        return false;
    }
    layers.topic = &topic->configs;
    config_describe(config_topic_setting(TOPIC_SETTING_CHRONIK_REMOTE_BACKUP_ENABLE), &layers,
                    arena, &backup);
    config_describe(config_topic_setting(TOPIC_SETTING_CLEANUP_POLICY), &layers, arena, &policy);
    return text_is(backup.value, "true") && !config_list_has(policy.value, "compact");
}

void restorable_check_health(struct health_report *report)
{
    const struct config_layers layers = api_config(&report->broker->api);
    struct arena scratch = { 0 };
    struct health_names topics = { 0 };
    if (!remote_storage_may_write(&report->broker->replicas)) {
        return;
    }
    for (size_t i = 0; i < image_topic_count(report->image); i++) {
        const struct image_topic *topic = image_topic_at(report->image, i);
        if (restorable_lacks(topic, layers, &scratch) &&
            !untiered_has_objects(&report->broker->backup.untiered, topic)) {
            health_names_add(report, &topics, topic->name, -1);
        }
    }
    arena_release(&scratch);
    if (topics.n == 0) {
        return;
    }
    struct text message = arena_printf(
        report->arena, "%zu %s no records in the bucket, and would be empty after a restore",
        topics.n, topics.n == 1 ? "topic has" : "topics have");
    if (topics.n_items > 0) {
        message = arena_printf(report->arena, "%s: %s", message.data,
                               health_names_text(report->arena, &topics));
    }
    health_warn(report, HEALTH_NOT_RESTORABLE, message,
                health_names_advice(report->arena, &topics, ADVICE_COPY_TOPICS));
}

void mounts_check_health(struct health_report *report)
{
    struct broker *broker = report->broker;
    char id[UUID_TEXT_LEN + 1];
    for (size_t i = 0; i < image_topic_count(report->image); i++) {
        const struct image_topic *topic = image_topic_at(report->image, i);
        const struct partition *first =
            topic->is_mounted ? replicas_partition(&broker->replicas, &topic->id, 0) : NULL;
        const char *owner = first != NULL ? remote_mount_owner(first->remote) : NULL;
        if (owner == NULL) {
            continue;
        }
        struct describe_health_response_fact *fact = health_about(report, PROBLEM_MOUNT_TAKEN);
        if (!health_may_name(report, topic->name)) {
            health_warn(report, HEALTH_MOUNT_TAKEN,
                        text_of("the source of a mounted topic was taken over"),
                        advice_of(ADVICE_ASK_WITH_RIGHTS, report->arena));
            continue;
        }
        fact->topic = arena_text(report->arena, text_of(topic->name));
        fact->path = arena_text(report->arena, broker_bucket_url(broker));
        fact->value =
            arena_printf(report->arena, "id:%s %s", uuid_format(image_remote_id(topic), id), owner);
        health_warn(report, HEALTH_MOUNT_TAKEN,
                    arena_printf(report->arena,
                                 "cluster %s has taken over the source of the mounted topic %s",
                                 owner, topic->name),
                    health_advice(report));
    }
}
