/* Topics that a restore of older snapshots has lost (chronik/meta/bucket_record.h).
 *
 * Such a topic is created again, empty, with the id under which the bucket has its objects. Its
 * leader epochs begin at the fork, so each leader adopts the newest manifest (rule T14), as for a
 * topic that was empty in the snapshots. Until then the empty ranges are on hold, because a single
 * record would fork the log. All topics return in one entry, once for each acceptance. */
#include "controller_bucket.h"

#include "meta/controller/moves/placement.h"
#include "meta/controller/topics/topic_name.h"

#include <chronik/meta/kept.h>
#include <chronik/meta/mirror.h>

bool bucket_topic_is_lost(const struct image *image, const struct uuid *remote_id)
{
    if (image_topic_by_id(image, remote_id) != NULL || image_has_deleted(image, remote_id)) {
        return false;
    }
    for (size_t i = 0; i < image_topic_count(image); i++) {
        if (uuid_equal(image_remote_id(image_topic_at(image, i)), remote_id)) {
            return false;
        }
    }
    for (size_t i = 0; i < image_kept_count(image); i++) {
        if (uuid_equal(image_remote_id(image_kept_at(image, i)), remote_id)) {
            return false;
        }
    }
    return true;
}

bool bucket_may_have_topic(const struct image_topic *topic)
{
    bool has_range =
        config_set_is_tiered(&topic->configs) ||
        config_list_has(image_config(&topic->configs, text_of("cleanup.policy")), "compact");
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        has_range |= topic->partitions[i].remote != NULL;
    }
    return has_range && !topic->internal && !topic->is_mounted;
}

/* Returns NULL if neither the topic's name nor a substitute is free. `lost` has the other topics
 * that return. */
static const char *lost_topic_name(const struct controller *c, struct decision *d,
                                   const struct image *lost, const struct image_topic *topic)
{
    enum { ATTEMPTS = 10 };
    struct text name = text_of(topic->name), fault;
    for (int i = 1; i <= ATTEMPTS; i++) {
        if (image_topic(c->image, name) == NULL && (i == 1 || image_topic(lost, name) == NULL) &&
            topic_name_check(name, c->image, d->arena, &fault) == KAFKA_NONE) {
            return name.data;
        }
        name = i == 1 ? arena_printf(d->arena, "%s-restored", topic->name)
                      : arena_printf(d->arena, "%s-restored-%d", topic->name, i);
    }
    return NULL;
}

static void lost_topic_create(struct controller *c, struct decision *d, struct placement *placement,
                              const struct image_topic *topic, const char *name)
{
    struct command_create_partitions_made made = {
        .name = text_of(name),
        .adopted = topic->adopted,
        .by_default = topic->by_default,
        .configs = arena_zalloc_array(d->arena, topic->configs.n, sizeof *made.configs),
    };
    for (size_t i = 0; i < topic->configs.n; i++) {
        made.configs[made.n_configs].name = text_of(topic->configs.items[i].name);
        made.configs[made.n_configs++].value = text_of(topic->configs.items[i].value);
    }
    placement_begin_topic(placement, NULL, leader_racks_of(c->lost_image, topic));
    int32_t replication = (int32_t)min_u64((uint64_t)image_replication(topic), placement->n);
    const struct command_create_partitions command = {
        .topic_id = *image_remote_id(topic),
        .made = &made,
        .partitions = controller_place(c, d, placement, topic->n_partitions, replication),
        .n_partitions = topic->n_partitions,
    };
    if (command.partitions == NULL) {
        return;
    }
    int32_t epoch = bucket_record_of(c->image).fork_epoch;
    const struct command_set_remote holds = {
        .changes = arena_zalloc_array(d->arena, (size_t)topic->n_partitions, sizeof *holds.changes),
        .n_changes = topic->n_partitions,
    };
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        command.partitions[i].leader_epoch = epoch;
        holds.changes[i] = (struct command_set_remote_change){ .topic_id = command.topic_id,
                                                               .partition = i,
                                                               .leader_epoch = epoch,
                                                               .version = 1,
                                                               .last_epoch = -1,
                                                               .on_hold = true };
    }
    decision_add(d, COMMAND_CREATE_PARTITIONS, -1, &command);
    decision_add(d, COMMAND_SET_REMOTE, -1, &holds);
    controller_inherit_hidden(d, topic, &command);
}

/* A mirror creates its topics itself. */
void controller_return_topics(struct controller *c, struct decision *d)
{
    const struct image *lost = c->lost_image;
    struct placement placement;
    if (c->lost_at == 0) {
        return;
    }
    struct bucket_record record = bucket_record_of(c->image);
    if (!record.awaits_topics || record.accepted_at != c->lost_at) {
        image_free(c->lost_image);
        c->lost_image = NULL;
        c->lost_at = 0;
        return;
    }
    controller_begin_placement(c, d, &placement);
    if (placement.n_usable == 0) {
        return;
    }
    for (size_t i = 0; lost != NULL && i < image_topic_count(lost); i++) {
        const struct image_topic *topic = image_topic_at(lost, i);
        if (topic->mirror_state == MIRROR_NONE && topic->n_origins == 0 &&
            bucket_may_have_topic(topic) &&
            bucket_topic_is_lost(c->image, image_remote_id(topic))) {
            const char *name = lost_topic_name(c, d, lost, topic);
            if (name != NULL) {
                lost_topic_create(c, d, &placement, topic, name);
            }
        }
    }
    bucket_record_set_number(d, -1, "awaits.topics", 0);
}
