/* Tells when a topic's retention was lowered, which gives expired records a grace period. */
#include <chronik/meta/kept.h>

#include <chronik/meta/adoption.h>
#include <chronik/meta/deletes_more.h>

static const char *const LOWERED_NAMES[LOWERED_SETTINGS] = { "retention.ms", "retention.bytes",
                                                             "cleanup.policy" };

_Static_assert((int)LOWERED_SETTINGS == (int)DELETING_SETTINGS, "the lists have the same size");

size_t kept_find_lowered(const struct config_layers *before, const struct config_layers *after,
                         const char *ret_names[LOWERED_SETTINGS])
{
    return layers_delete_more(before, after, DELETES_BY_RETENTION, ret_names);
}

static int64_t lowered_time_ms(const struct image *image, const char *key)
{
    const struct image_configs *times =
        image_configs(image, IMAGE_AGREED, text_of(LOWERED_RESOURCE));
    int64_t ms = 0;
    text_to_i64(image_config(times, text_of(key)), &ms);
    return ms;
}

int64_t kept_lowered_ms(const struct image *image, const struct image_topic *topic,
                        struct config_layers layers)
{
    const char *names[LOWERED_SETTINGS];
    char id[UUID_TEXT_LEN + 1];
    layers.topic = image_topic_configs(topic);
    struct config_layers agreed = layers;
    agreed.file = layers.remembered;
    if (kept_find_lowered(&agreed, &layers, names) > 0) {
        return INT64_MAX; /* a rolling restart has not reached the controller yet */
    }
    int64_t ms = lowered_time_ms(image, uuid_format(&topic->id, id));
    for (size_t i = 0; i < LOWERED_SETTINGS; i++) {
        if (config_set_get(layers.topic, text_of(LOWERED_NAMES[i])) == NULL) {
            ms = max_i64(ms, lowered_time_ms(image, LOWERED_NAMES[i]));
        }
    }
    return ms;
}
