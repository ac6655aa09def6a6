/* Refuses changes of settings that would delete records of a protected topic (PROTECTION_CONFIG).
 *
 * The protection has to be removed by name, and in an earlier request. */
#include "meta/controller/controller.h"

#include <chronik/meta/adoption.h>
#include <chronik/meta/deletes_more.h>

enum { PROTECTED_SETTINGS = DELETING_SETTINGS + 1 /* remote.storage.enable */ };

/* Applies the changes to one of the layers, and lists the topic settings that keep less then. */
static size_t protection_find_lowered(struct config_layers *layers,
                                      const struct image_configs **layer,
                                      const struct config_changes *changes,
                                      const char *names[PROTECTED_SETTINGS])
{
    const struct config_layers present = *layers;
    const struct image_configs *own = *layer;
    struct image_configs changed = config_set_changed(own, changes);
    struct topic_config before, after;
    topic_config_resolve(layers, &before);
    *layer = &changed;
    topic_config_resolve(layers, &after);
    size_t n = layers_delete_more(&present, layers, DELETES_RECORDS, names);
    *layer = own;
    config_set_release(&changed);

    bool may_need_bucket = before.tiering.enabled ||
                           (before.tiering.fetch_on_disable && !before.tiering.delete_on_disable);
    if (may_need_bucket && !after.tiering.enabled &&
        (after.tiering.delete_on_disable || !after.tiering.fetch_on_disable)) {
        names[n++] = "remote.storage.enable";
    }
    return n;
}

/* AlterConfigs removes the settings that it does not name. */
static bool protection_is_omitted(const struct meta_change_configs_request_resource *asked,
                                  const struct config_changes *changes)
{
    bool is_omitted = false;
    for (size_t i = 0; i < changes->n; i++) {
        is_omitted |= text_is(changes->items[i].name, PROTECTION_CONFIG);
    }
    for (int32_t i = 0; i < asked->n_changes; i++) {
        is_omitted &= !text_is(asked->changes[i].name, PROTECTION_CONFIG);
    }
    return is_omitted;
}

static bool protection_refuse(struct decision *d, const struct image_topic *topic,
                              const char *setting,
                              struct meta_change_configs_response_resource *out)
{
    REFUSE_ITEM(d, out, KAFKA_POLICY_VIOLATION,
                "The topic %s is protected, and this change of its %s could delete records: "
                "set " PROTECTION_CONFIG "=false first.",
                topic->name, setting);
    return false;
}

bool decide_protection_allows(const struct controller *c, struct decision *d,
                              const struct meta_change_configs_request_resource *asked,
                              const struct config_changes *changes,
                              struct meta_change_configs_response_resource *out)
{
    struct config_layers layers = controller_layers(c);
    const char *lowered[PROTECTED_SETTINGS];
    const struct image_topic *topic =
        asked->type == IMAGE_TOPIC ? image_topic(c->image, asked->name) : NULL;
    if (topic != NULL && image_topic_is_protected(topic)) {
        layers.topic = image_topic_configs(topic);
        if (protection_is_omitted(asked, changes)) {
            return protection_refuse(d, topic, "protection", out);
        }
        return protection_find_lowered(&layers, &layers.topic, changes, lowered) == 0 ||
               protection_refuse(d, topic, lowered[0], out);
    }
    if (asked->type != IMAGE_BROKER) {
        return true;
    }
    bool is_of_all = asked->name.len == 0;
    layers.broker = is_of_all ? NULL : image_configs(c->image, IMAGE_BROKER, asked->name);
    size_t n = protection_find_lowered(&layers, is_of_all ? &layers.cluster : &layers.broker,
                                       changes, lowered);
    for (size_t k = 0; k < n; k++) {
        for (size_t i = 0; i < image_topic_count(c->image); i++) {
            topic = image_topic_at(c->image, i);
            if (image_topic_is_protected(topic) &&
                config_set_get(image_topic_configs(topic), text_of(lowered[k])) == NULL) {
                return protection_refuse(d, topic, lowered[k], out);
            }
        }
    }
    return true;
}
