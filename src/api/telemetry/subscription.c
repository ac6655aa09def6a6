/* Which metrics a client is asked for. */
#include "push.h"

#include <chronik/base/crc32c.h>

static void subscription_add_names(struct arena *arena, struct text list,
                                   struct telemetry_subscription *subscription)
{
    size_t n = (size_t)subscription->n_names + 1;
    for (size_t i = 0; i < list.len; i++) {
        n += list.data[i] == ',';
    }
    struct text *names = arena_zalloc_array(arena, n, sizeof *names);
    for (int32_t i = 0; i < subscription->n_names; i++) {
        names[i] = subscription->names[i];
    }
    while (list.data != NULL) {
        struct text name = text_trim(text_cut(&list, ','));
        if (name.len > 0) {
            names[subscription->n_names++] = arena_text(arena, name);
        }
    }
    subscription->names = names;
}

static void subscription_set_id(struct telemetry_subscription *subscription,
                                const struct uuid *instance)
{
    uint32_t crc = crc32c(0, &subscription->interval_ms, sizeof subscription->interval_ms);
    for (int32_t i = 0; i < subscription->n_names; i++) {
        crc = crc32c(crc, subscription->names[i].data, subscription->names[i].len);
        crc = crc32c(crc, ",", 1);
    }
    subscription->id = (int32_t)(crc ^ crc32c(0, instance, sizeof *instance));
}

struct telemetry_subscription telemetry_subscription_resolve(const struct image *image,
                                                             const struct telemetry_sender *sender,
                                                             struct arena *arena)
{
    struct telemetry_subscription subscription = { .interval_ms = CLIENT_METRICS_INTERVAL_MS };
    struct text name;
    const struct image_configs *configs;
    bool is_first = true;
    for (size_t i = 0; (configs = image_configs_at(image, IMAGE_CLIENT_METRICS, i, &name)) != NULL;
         i++) {
        int64_t ms = CLIENT_METRICS_INTERVAL_MS;
        if (client_metrics_match(configs, sender->traits)) {
            text_to_i64(image_config(configs, text_of("interval.ms")), &ms);
            subscription.interval_ms =
                (int32_t)(is_first ? ms : min_i64(ms, subscription.interval_ms));
            is_first = false;
            subscription_add_names(arena, image_config(configs, text_of("metrics")), &subscription);
        }
    }
    for (int32_t i = 0; i < subscription.n_names; i++) {
        if (text_is(subscription.names[i], "*")) {
            subscription.names[0] = text_of("");
            subscription.n_names = 1;
        }
    }
    subscription_set_id(&subscription, &sender->instance);
    return subscription;
}

bool telemetry_subscription_has(const struct telemetry_subscription *subscription, struct text name)
{
    for (int32_t i = 0; i < subscription->n_names; i++) {
        struct text prefix = subscription->names[i];
        if (prefix.len <= name.len && memcmp(prefix.data, name.data, prefix.len) == 0) {
            return true;
        }
    }
    return false;
}
