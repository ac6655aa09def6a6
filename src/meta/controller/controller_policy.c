/* The topic policy limits what clients choose. It does not apply to the broker's own topics, or to
 * topics that have to fit existing records: restored, adopted, mounted and mirrored topics are
 * created unchecked, and only their later changes are checked. */
#include "controller_policy.h"

#include <chronik/meta/adoption.h>
#include <chronik/meta/registry_record.h>

static bool policy_applies(const struct config_layers *layers, struct text name)
{
    return !topic_name_is_internal(name) && !text_is(name, registry_topic.name) &&
           topic_policy_covers(layers, name);
}

const char *controller_policy_check(const struct controller *c, struct arena *arena,
                                    const struct image_topic *topic, enum topic_policy_range range,
                                    int64_t before, int64_t after)
{
    const struct config_layers layers = controller_layers(c);
    const char *violation = topic_policy_check_range(&layers, range, &before, after, arena);
    return violation != NULL && policy_applies(&layers, text_of(topic->name)) ? violation : NULL;
}

static const char *policy_check_new_topic(struct config_layers layers, struct arena *arena,
                                          const struct command_create_partitions_made *made,
                                          const struct meta_create_topics_response_topic *placed)
{
    struct image_configs own = { 0 };
    struct topic_config config;
    for (int32_t i = 0; i < made->n_configs; i++) {
        config_set_put(&own, made->configs[i].name, made->configs[i].value);
    }
    layers.topic = &own;
    topic_config_resolve(&layers, &config);
    const char *const violations[] = {
        topic_policy_check_name(&layers, made->name, arena),
        topic_policy_check_range(&layers, TOPIC_POLICY_PARTITIONS, NULL, placed->partitions, arena),
        topic_policy_check_range(&layers, TOPIC_POLICY_REPLICATION, NULL, placed->replication,
                                 arena),
        topic_policy_check_retention(&layers, NULL, &config.log, arena),
    };
    config_set_release(&own);
    const char *all = NULL;
    for (size_t i = 0; i < countof(violations); i++) {
        if (violations[i] != NULL) {
            all =
                all == NULL ? violations[i] : arena_printf(arena, "%s %s", all, violations[i]).data;
        }
    }
    return all;
}

/* An older node asks for a dead-letter queue without `skips_policy`, and drops the letters if it is
 * refused. No client can imitate that request, because a client's request names its user. */
static bool policy_is_queue_of_older_node(const struct decision *d,
                                          const struct meta_create_topics_request_topic *asked)
{
    return d->level >= LEVEL_OF_SHARE && d->level < LEVEL_OF_TEAMS &&
           d->mutations.user.data == NULL && asked->n_configs == 1 &&
           text_is(asked->configs[0].name, "errors.deadletterqueue.group.enable");
}

bool decide_policy_allows_topic(const struct controller *c, struct decision *d,
                                const struct meta_create_topics_request_topic *asked,
                                const struct command_create_partitions_made *made,
                                const struct image_topic *deleted,
                                struct meta_create_topics_response_topic *out)
{
    const struct config_layers layers = controller_layers(c);
    const char *violation = NULL;
    if (asked->skips_policy || policy_is_queue_of_older_node(d, asked) || made->internal ||
        made->is_mounted || !policy_applies(&layers, made->name)) {
        return true;
    }
    if (deleted == NULL) {
        violation = policy_check_new_topic(layers, d->arena, made, out);
    } else if (uuid_is_zero(&made->restored_from) && !made->by_default) {
        /* A restore by name needs no right on the cluster, and can choose this one value. */
        violation = controller_policy_check(c, d->arena, deleted, TOPIC_POLICY_REPLICATION,
                                            image_replication(deleted), out->replication);
    }
    if (violation != NULL) {
        REFUSE_ITEM(d, out, KAFKA_POLICY_VIOLATION, "%s", violation);
    }
    return violation == NULL;
}

/* Validates changes of the policy's own settings. `after` has these changes. */
static bool policy_may_change(struct decision *d, bool is_of_all, const struct config_layers *after,
                              const struct config_changes *changes,
                              struct meta_change_configs_response_resource *out)
{
    const char *setting;
    bool changes_policy = false, sets_policy = false;
    for (size_t i = 0; i < changes->n; i++) {
        if (text_starts_with(changes->items[i].name, TOPIC_POLICY_PREFIX)) {
            changes_policy = true;
            sets_policy |= changes->items[i].value.data != NULL;
        }
    }
    if (sets_policy && d->level < LEVEL_OF_TEAMS) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_CONFIG,
                    "Older nodes would ignore the topic policy: finish the upgrade first "
                    "(chronikctl upgrade).");
        return false;
    }
    if (sets_policy && !is_of_all) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_CONFIG,
                    "A cluster has one topic policy: set it for all brokers.");
        return false;
    }
    const char *fault = changes_policy ? topic_policy_fault(after, d->arena, &setting) : NULL;
    if (fault != NULL) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_CONFIG, "Invalid value for configuration %s: %s.",
                    setting, fault);
    }
    return fault == NULL;
}

bool decide_policy_allows_configs(const struct controller *c, struct decision *d,
                                  const struct meta_change_configs_request_resource *asked,
                                  const struct config_changes *changes,
                                  struct meta_change_configs_response_resource *out)
{
    struct config_layers layers = controller_layers(c);
    const struct image_configs **layer = &layers.topic;
    bool is_of_all = asked->name.len == 0;
    if (asked->type == IMAGE_BROKER) {
        layers.broker = is_of_all ? NULL : image_configs(c->image, IMAGE_BROKER, asked->name);
        layer = is_of_all ? &layers.cluster : &layers.broker;
    } else if (asked->type == IMAGE_TOPIC && policy_applies(&layers, asked->name)) {
        layers.topic = image_topic_configs(image_topic(c->image, asked->name));
    } else {
        return true;
    }
    struct image_configs changed = config_set_changed(*layer, changes);
    struct topic_config before, after;
    topic_config_resolve(&layers, &before);
    *layer = &changed;
    topic_config_resolve(&layers, &after);
    if (asked->type == IMAGE_BROKER) { /* topics with their own cleanup.policy inherit limits too */
        before.log.delete_old = after.log.delete_old = true;
    }
    bool allows = policy_may_change(d, is_of_all, &layers, changes, out);
    const char *violation =
        topic_policy_check_retention(&layers, &before.log, &after.log, d->arena);
    if (allows && violation != NULL) {
        REFUSE_ITEM(d, out, KAFKA_POLICY_VIOLATION, "%s", violation);
        allows = false;
    }
    config_set_release(&changed);
    return allows;
}
