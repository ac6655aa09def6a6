/* The controller's part of chronik.leader.racks: it validates changes, and stores the default from
 * its file in the metadata, so that all nodes agree on the preferred leaders. */
#include "meta/controller/controller.h"

#include <chronik/meta/features.h>
#include <chronik/meta/leader_racks.h>

bool decide_leader_racks(struct decision *d, const struct config_target *target,
                         const struct config_changes *changes, int16_t *error, struct text *message)
{
    for (size_t i = 0; i < changes->n; i++) {
        const struct config_change *change = &changes->items[i];
        if (change->value.data == NULL || !text_is(change->name, LEADER_RACKS_CONFIG)) {
            continue;
        }
        if (target->scope == CONFIG_BROKER && !target->all_brokers) {
            *message = text_of(LEADER_RACKS_CONFIG " cannot differ between brokers: set it for "
                                                   "all brokers, or for a topic.");
        } else if (!leader_racks_are_valid(change->value)) {
            *message = arena_printf(d->arena,
                                    LEADER_RACKS_CONFIG " takes at most %d rack names and %d "
                                                        "bytes, as in zone-a+zone-b,zone-c.",
                                    LEADER_RACKS_MAX, LEADER_RACKS_LEN_MAX);
        } else {
            continue;
        }
        *error = KAFKA_INVALID_CONFIG;
        return false;
    }
    return true;
}

/* A file without the setting leaves the stored value alone. Otherwise all leaders would move with
 * each change of the controller while the setting is rolled out. */
void controller_sync_leader_racks(struct controller *c, struct decision *d)
{
    struct text name = text_of(LEADER_RACKS_CONFIG);
    struct command_change_configs_change change = { name, image_config(c->file, name) };
    const struct command_change_configs command = {
        .type = IMAGE_AGREED, .name = text_of(""), .changes = &change, .n_changes = 1
    };
    struct text stored = image_config(image_configs(c->image, IMAGE_AGREED, command.name), name);
    if (d->level >= LEVEL_OF_TEAMS && change.value.data != NULL &&
        !text_equal(stored, change.value)) {
        decision_add(d, COMMAND_CHANGE_CONFIGS, -1, &command);
        c->balance.is_wanted = true;
    }
}
