/* Tiered storage. Leaders decide what the bucket has, and the commands check their own
 * preconditions; the controller only decides whether a topic may be tiered. */
#include "meta/controller/controller.h"

/* Beyond so many partitions of deleted topics, no further topic is tiered. */
enum { DELETED_PARTITIONS_MAX = 50000 };

/* Returns true if a partition has had a range, which shows that the bucket has worked. */
static bool remote_was_used(const struct image *image)
{
    for (size_t i = 0; i < image_topic_count(image); i++) {
        if (image_topic_at(image, i)->partitions[0].remote != NULL) {
            return true;
        }
    }
    return image_deleted_count(image) > 0;
}

/* If only some nodes have a bucket, returns a message that names the others; else NULL. */
static const char *remote_missing_buckets(const struct image *image, struct arena *arena)
{
    struct buf ids = { 0 };
    size_t n = 0;
    for (size_t i = 0; i < image_broker_count(image); i++) {
        const struct image_broker *broker = image_broker_at(image, i);
        if (broker->bucket != NULL && broker->bucket[0] == '\0') {
            buf_printf(&ids, "%snode %d", n++ > 0 ? ", " : "", broker->id);
        }
    }
    struct text message = TEXT_NULL;
    if (n > 0 && n < image_broker_count(image)) {
        message = arena_printf(
            arena,
            "remote.storage.enable needs chronik.remote on every node: it is missing on %.*s.",
            (int)ids.len, (char *)ids.data);
    }
    buf_release(&ids);
    return message.data;
}

void controller_offer_tiering(const struct controller *c, struct decision *d,
                              struct config_target *target)
{
    struct config_layers layers = controller_layers(c);
    struct text bucket = config_text(&layers, SETTING_CHRONIK_REMOTE);
    target->tiering_fault = remote_missing_buckets(c->image, d->arena);
    if (bucket.len == 0 || target->tiering_fault != NULL) {
        return;
    }
    if (d->level < LEVEL_OF_REMOTE_STORAGE) {
        target->tiering_fault =
            "remote.storage.enable needs " LEVEL_FEATURE " 8: raise it first (chronikctl upgrade).";
        return;
    }
    for (size_t i = 0; i < image_broker_count(c->image); i++) {
        const struct image_broker *broker = image_broker_at(c->image, i);
        if (broker->bucket != NULL && !text_is(bucket, broker->bucket)) {
            target->tiering_fault =
                arena_printf(d->arena,
                             "remote.storage.enable needs the same chronik.remote on every node: "
                             "node %d has \"%s\", node %d \"%.*s\".",
                             broker->id, broker->bucket, c->node_id, TEXT_ARG(bucket))
                    .data;
            return;
        }
    }
    if (c->bucket_fault != NULL && !remote_was_used(c->image)) {
        target->tiering_fault =
            arena_printf(d->arena, "The bucket has not accepted a write yet: %s", c->bucket_fault)
                .data;
        return;
    }
    int64_t n_deleted = 0;
    for (size_t i = 0; i < image_deleted_count(c->image); i++) {
        n_deleted += image_deleted_at(c->image, i)->n_partitions;
    }
    target->may_tier = n_deleted < DELETED_PARTITIONS_MAX;
    target->tiering_fault = "Too many deleted topics still have objects in the bucket: lower "
                            "chronik.remote.undelete.ms, and check that the bucket works.";
}

enum decide_result decide_set_remote(struct controller *c, const void *in, struct decision *d,
                                     void *out)
{
    (void)out;
    if (!decision_is_duplicate(c, d, 0)) {
        decision_add(d, COMMAND_SET_REMOTE, 0, decision_command_of(d, COMMAND_SET_REMOTE, in));
    }
    return DECIDE_DONE;
}

enum decide_result decide_purge_topic(struct controller *c, const void *in, struct decision *d,
                                      void *out)
{
    const struct meta_purge_topic_request *request = in;
    (void)out;
    if (!decision_is_duplicate(c, d, 0)) {
        decision_add(d, COMMAND_PURGE_TOPIC, 0, decision_command_of(d, COMMAND_PURGE_TOPIC, in));
        c->balance.is_wanted |= request->fate == KEPT_RESTORED; /* its leader racks apply again */
    }
    return DECIDE_DONE;
}
