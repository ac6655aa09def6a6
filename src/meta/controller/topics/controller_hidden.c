/* The controller's part in hidden records (chronik/meta/hidden.h). The replicas decide, and the
 * image checks each change as it applies that change. */
#include "meta/controller/controller.h"

#include <chronik/meta/hidden.h>

enum decide_result decide_set_hidden(struct controller *c, const void *in, struct decision *d,
                                     void *out)
{
    (void)out;
    if (!decision_is_duplicate(c, d, 0)) {
        decision_add(d, COMMAND_SET_HIDDEN, 0, decision_command_of(d, COMMAND_SET_HIDDEN, in));
    }
    return DECIDE_DONE;
}

void controller_inherit_hidden(struct decision *d, const struct image_topic *from,
                               const struct command_create_partitions *created)
{
    struct command_set_hidden command = {
        .changes =
            arena_zalloc_array(d->arena, (size_t)from->n_partitions, sizeof *command.changes),
    };
    for (int32_t i = 0; i < from->n_partitions; i++) {
        const struct image_partition *p = &from->partitions[i];
        int32_t leader_epoch = created->partitions[i].leader_epoch;
        if (p->hidden == NULL || !image_remote_is_on(p->remote)) {
            continue;
        }
        struct image_hidden *hidden = arena_dup(d->arena, p->hidden, sizeof *hidden);
        hidden->version = 1;
        hidden->epoch = (int32_t)min_i64(hidden->epoch, leader_epoch - 1); /* rule H3 */
        hidden->holder = UUID_ZERO;
        hidden->held_ms = 0;
        hidden_forget_times(hidden);
        struct command_set_hidden_change *change = &command.changes[command.n_changes++];
        change->topic_id = created->topic_id;
        change->partition = i;
        change->leader_epoch = leader_epoch;
        HIDDEN_EXPORT(change, hidden);
    }
    if (command.n_changes > 0 && d->level >= LEVEL_OF_HIDING) {
        decision_add(d, COMMAND_SET_HIDDEN, -1, &command);
    }
}
