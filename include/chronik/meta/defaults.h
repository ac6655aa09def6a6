/* The defaults that decide what is deleted, such as log.retention.ms and log.cleanup.policy.
 *
 * A settings file can be lost, and is not part of a backup. So the controller stores the values of
 * its file in the metadata. A node whose file lacks one of them uses the remembered value, if that
 * keeps more than the built-in default. A value in a file or a dynamic setting always wins. */
#ifndef CHRONIK_META_DEFAULTS_H
#define CHRONIK_META_DEFAULTS_H

#include <chronik/meta/config.h>

/* The resource of type IMAGE_AGREED with the remembered values, under their names for brokers. */
#define DEFAULTS_RESOURCE "defaults"

enum { DEFAULTS_COUNT = 8 };

/* Returns the remembered value of a broker config if it stands in for the file; otherwise NULL. */
const char *defaults_stand_in(const struct config_layers *layers, const char *name);

struct default_in_effect {
    const struct config_def *def; /* the broker config */
    const char *value, *built_in;
};

/* Lists the remembered values that a node uses. Returns their number. */
size_t defaults_in_effect(const struct config_layers *layers,
                          struct default_in_effect ret_defaults[DEFAULTS_COUNT]);

/* Lists the changes that bring the remembered values up to the file. Returns their number. */
size_t defaults_changes(const struct config_layers *layers, struct arena *arena,
                        struct config_change ret_changes[DEFAULTS_COUNT]);

/* ---- restores ---------------------------------------------------------------------------------*/

/* Returns false for a backup that may be of a release that remembered nothing. */
bool defaults_are_known(const struct image *backup);

/* Returns the backup's remembered values; unlimited retention if they are unknown. */
const struct image_configs *defaults_of_backup(const struct image *backup);

/* Lists the settings that a topic of the backup needs as its own, to keep their values on nodes
 * with `file`. A value in that file that keeps more is accepted. Returns their number. */
size_t defaults_to_pin(const struct image *backup, const struct image_topic *topic,
                       const struct image_configs *file, struct arena *arena,
                       struct config_change ret_pins[DEFAULTS_COUNT]);

#endif
