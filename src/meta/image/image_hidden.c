/* The hidden records of partitions in the image (chronik/meta/hidden.h). */
#include "internal.h"

#include <chronik/meta/command.h>
#include <chronik/meta/state.h>

/* The two schemas have the same set of fields. Invalid arrays leave an invalid number of steps. */
#define HIDDEN_IMPORT(to, from)                                                                    \
    do {                                                                                           \
        bool fits = (from)->n_ends == (from)->n_since_ms && (from)->n_ends <= HIDDEN_STEPS_MAX;    \
        *(to) = (struct image_hidden){ .version = (from)->version,                                 \
                                       .epoch = (from)->epoch,                                     \
                                       .released = (from)->released,                               \
                                       .holder = (from)->holder,                                   \
                                       .held_ms = (from)->held_ms,                                 \
                                       .n_steps = fits ? (from)->n_ends : -1 };                    \
        for (int32_t i = 0; i < (to)->n_steps; i++) {                                              \
            (to)->ends[i] = (from)->ends[i];                                                       \
            (to)->since_ms[i] = (from)->since_ms[i];                                               \
        }                                                                                          \
    } while (0)

struct image_hidden *image_hidden_from_state(const struct image_state_hidden *from)
{
    struct image_hidden *to = mem_alloc(sizeof *to);
    HIDDEN_IMPORT(to, from);
    return to;
}

/* Returns true if the change follows rules H2 to H4. Only a leader of a later epoch lowers the
 * released offset, because its log ends below that offset. */
static bool hidden_may_follow(const struct image_partition *p, int32_t leader_epoch,
                              const struct image_hidden *after)
{
    const struct image_hidden *before = image_hidden_of(p);
    return hidden_is_valid(after) && after->version == before->version + 1 &&
           leader_epoch == p->leader_epoch && after->epoch <= leader_epoch &&
           (after->released >= before->released || after->epoch > before->epoch);
}

static bool hidden_change(struct image *image, const struct command_set_hidden_change *from)
{
    struct image_topic *topic = image_find_topic(image, &from->topic_id);
    struct image_hidden after;
    if (topic == NULL || from->partition < 0 || from->partition >= topic->n_partitions) {
        return false;
    }
    struct image_partition *p = &topic->partitions[from->partition];
    HIDDEN_IMPORT(&after, from);
    if (!hidden_may_follow(p, from->leader_epoch, &after)) {
        return false;
    }
    if (image_remote_is_on(p->remote) && hidden_end(&after) != hidden_end(image_hidden_of(p))) {
        image->revision = image->index;
    }
    image_partition_changing(image, topic, from->partition);
    free(p->hidden);
    p->hidden = mem_dup(&after, sizeof after);
    image_partition_changed(image, topic, from->partition);
    NOTIFY(image, partition_changed, topic, from->partition);
    return true;
}

struct apply_result image_apply_set_hidden(struct image *image, const void *body)
{
    const struct command_set_hidden *c = body;
    struct apply_result result = { .error = KAFKA_NONE };
    for (int32_t i = 0; i < c->n_changes; i++) {
        if (!hidden_change(image, &c->changes[i])) {
            result.error = KAFKA_INVALID_UPDATE_VERSION;
        }
    }
    return result;
}
