/* The remembered defaults: which settings they are, and when they stand in for a file. */
#include <chronik/meta/defaults.h>

#include <chronik/meta/deletes_more.h>
#include <chronik/meta/features.h>

static const struct default_row {
    const char *name;
    const char *of_topic; /* the setting that inherits it; NULL: none */
} DEFAULT_ROWS[DEFAULTS_COUNT] = {
    { "log.cleanup.policy", "cleanup.policy" },
    { "log.retention.ms", "retention.ms" },
    { "log.retention.bytes", "retention.bytes" },
    { "log.cleaner.min.compaction.lag.ms", "min.compaction.lag.ms" },
    { "log.cleaner.delete.retention.ms", "delete.retention.ms" },
    { "log.cleaner.enable", NULL },
    { "offsets.retention.minutes", NULL },
    { "chronik.remote.undelete.ms", NULL },
};

static bool default_keeps_more(const struct default_row *row, struct text a, struct text b)
{
    return setting_deletes_more(text_of(row->of_topic != NULL ? row->of_topic : row->name), a, b) !=
           0;
}

/* The topic's setting knows all names and units that a file may use. */
static const struct config_def *default_def(const struct default_row *row)
{
    return row->of_topic != NULL ? config_find(CONFIG_TOPIC, text_of(row->of_topic))
                                 : config_find(CONFIG_BROKER, text_of(row->name));
}

static bool default_is_in(const struct default_row *row, const struct image_configs *set)
{
    const struct config_synonym *synonyms = default_def(row)->synonyms;
    bool is_in = config_set_get(set, text_of(row->name)) != NULL;
    for (size_t i = 0; i < CONFIG_SYNONYMS_MAX && synonyms[i].name != NULL; i++) {
        is_in |= config_set_get(set, text_of(synonyms[i].name)) != NULL;
    }
    return is_in;
}

static struct text default_value(const struct default_row *row, const struct config_layers *layers,
                                 struct arena *arena)
{
    struct config_description description;
    config_describe(default_def(row), layers, arena, &description);
    return description.value;
}

const char *defaults_stand_in(const struct config_layers *layers, const char *name)
{
    const char *value = config_set_get(layers->remembered, text_of(name));
    for (size_t i = 0; value != NULL && i < DEFAULTS_COUNT; i++) {
        const struct default_row *row = &DEFAULT_ROWS[i];
        if (strcmp(row->name, name) == 0 && !default_is_in(row, layers->file) &&
            default_keeps_more(row, text_of(value), text_of(default_def(row)->value))) {
            return value;
        }
    }
    return NULL;
}

size_t defaults_in_effect(const struct config_layers *layers,
                          struct default_in_effect ret_defaults[DEFAULTS_COUNT])
{
    size_t n = 0;
    for (size_t i = 0; i < DEFAULTS_COUNT; i++) {
        const struct default_row *row = &DEFAULT_ROWS[i];
        const char *value = defaults_stand_in(layers, row->name);
        if (value != NULL && !default_is_in(row, layers->broker) &&
            !default_is_in(row, layers->cluster)) {
            const struct config_def *def = config_find(CONFIG_BROKER, text_of(row->name));
            ret_defaults[n++] = (struct default_in_effect){ def, value, default_def(row)->value };
        }
    }
    return n;
}

size_t defaults_changes(const struct config_layers *layers, struct arena *arena,
                        struct config_change ret_changes[DEFAULTS_COUNT])
{
    const struct config_layers file = { .file = layers->file };
    size_t n = 0;
    for (size_t i = 0; i < DEFAULTS_COUNT; i++) {
        const struct default_row *row = &DEFAULT_ROWS[i];
        const char *remembered = config_set_get(layers->remembered, text_of(row->name));
        if (default_is_in(row, layers->file)) {
            struct text value = default_value(row, &file, arena);
            if (remembered == NULL || !text_is(value, remembered)) {
                ret_changes[n++] = (struct config_change){ text_of(row->name), value };
            }
        } else if (remembered != NULL && defaults_stand_in(layers, row->name) == NULL) {
            ret_changes[n++] = (struct config_change){ text_of(row->name), TEXT_NULL };
        }
    }
    return n;
}

/* ---- restores ---------------------------------------------------------------------------------*/

bool defaults_are_known(const struct image *backup)
{
    return image_level(backup) >= LEVEL_OF_HISTORY ||
           image_configs(backup, IMAGE_AGREED, text_of(DEFAULTS_RESOURCE)) != NULL;
}

const struct image_configs *defaults_of_backup(const struct image *backup)
{
    static struct image_config no_limit[] = { { "log.retention.ms", "-1" } };
    static const struct image_configs assumed = { no_limit, countof(no_limit) };
    if (!defaults_are_known(backup)) {
        return &assumed;
    }
    return image_configs(backup, IMAGE_AGREED, text_of(DEFAULTS_RESOURCE));
}

/* A topic that is copied, and has not been tiered, is copied because it is compacted. */
static const struct image_configs *defaults_of_topic(const struct image *backup,
                                                     const struct image_topic *topic)
{
    static struct image_config items[] = { { "log.cleanup.policy", "compact" },
                                           { "log.retention.ms", "-1" } };
    static const struct image_configs compacted = { items, countof(items) };
    const struct image_configs *own = &topic->configs;
    bool was_tiered = config_set_is_tiered(own) ||
                      config_set_get(own, text_of("chronik.remote.fetch.on.disable")) != NULL ||
                      config_set_get(own, text_of("remote.log.delete.on.disable")) != NULL;
    return defaults_are_known(backup) || was_tiered ? defaults_of_backup(backup) : &compacted;
}

size_t defaults_to_pin(const struct image *backup, const struct image_topic *topic,
                       const struct image_configs *file, struct arena *arena,
                       struct config_change ret_pins[DEFAULTS_COUNT])
{
    bool has_records = image_topic_is_copied(topic) || config_set_is_tiered(&topic->configs);
    if (topic->internal || topic->adopted || (!defaults_are_known(backup) && !has_records)) {
        return 0;
    }
    struct config_layers before = config_layers_of(backup, topic->partitions[0].replicas[0],
                                                   defaults_of_topic(backup, topic));
    struct config_layers after = config_layers_of(backup, -1, file);
    size_t n = 0;
    before.topic = after.topic = &topic->configs;
    after.remembered = defaults_of_backup(backup);
    for (size_t i = 0; i < DEFAULTS_COUNT; i++) {
        const struct default_row *row = &DEFAULT_ROWS[i];
        struct text old = default_value(row, &before, arena);
        struct text new = default_value(row, &after, arena);
        if (row->of_topic != NULL && !text_equal(old, new) &&
            (default_keeps_more(row, old, new) || !default_is_in(row, file))) {
            ret_pins[n++] = (struct config_change){ text_of(row->of_topic), old };
        }
    }
    return n;
}
