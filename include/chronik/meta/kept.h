/* Deleted topics that can be restored, and topics that are protected from deletion.
 *
 * From LEVEL_OF_RECOVERY on, the image remembers deleted topics with their settings and replicas.
 * The nodes keep the logs (storage/grace.h). A restore creates a new topic with `restored_from`,
 * which serves no client until the records are copied (docs/develop/metadata.md). */
#ifndef CHRONIK_META_KEPT_H
#define CHRONIK_META_KEPT_H

#include <chronik/meta/config.h>
#include <chronik/meta/image.h>

enum kept_fate {
    KEPT_WAITING,   /* its logs and its strays expire after the grace period */
    KEPT_RESTORING, /* its logs do not expire */
    KEPT_RESTORED,  /* its logs expire, but its strays do not */
    KEPT_DROPPED,   /* its logs and its strays are due */
    KEPT_FATES,
};

/* Beyond these bounds the oldest topics without objects are forgotten. A topic's weight is the
 * number of its partitions, plus one for every 64 bytes of its settings. */
enum { KEPT_TOPICS_MAX = 2000, KEPT_WEIGHT_MAX = 50000 };

/* All deleted topics that the image remembers, including those of image_deleted_at(). */
size_t image_kept_count(const struct image *image);
const struct image_topic *image_kept_at(const struct image *image, size_t i);
const struct image_topic *image_kept_topic(const struct image *image, const struct uuid *id);

/* Returns the time of the oldest deletion of a remembered topic without objects, or 0. */
int64_t image_kept_since_ms(const struct image *image);

/* Returns the topic into which a deleted topic is being restored, or NULL. */
const struct image_topic *image_restoring_topic(const struct image *image,
                                                const struct image_topic *deleted);

/* Only a mirror's recopy deletes a topic that is still mirrored. */
bool kept_was_recopied(const struct image_topic *deleted);

/* Returns true for a topic that a recopy has deleted, until a new copy has caught up. The
 * deleted topic may be the last copy meanwhile, so its grace period does not end. */
bool image_kept_awaits_refill(const struct image *image, const struct image_topic *deleted);

/* Returns true if a restore would get records of the deleted topic from the bucket. */
static inline bool kept_is_in_bucket(const struct image_topic *deleted)
{
    return !deleted->is_purging && image_topic_is_copied(deleted);
}

/* A topic that a restore displaces gets the first free one of these names; `n` counts from 1. */
static inline struct text kept_displaced_name(struct arena *arena, struct text name, unsigned n)
{
    enum { STEM_MAX = 220 }; /* bytes of a name, so that the suffix fits */
    struct text stem = text_head(name, STEM_MAX);
    return n == 1 ? arena_printf(arena, "%.*s-displaced", TEXT_ARG(stem))
                  : arena_printf(arena, "%.*s-displaced-%u", TEXT_ARG(stem), n);
}

static inline struct text kept_free_displaced_name(const struct image *image, struct arena *arena,
                                                   struct text name)
{
    for (unsigned n = 1;; n++) {
        struct text other = kept_displaced_name(arena, name, n);
        if (image_topic(image, other) == NULL && image_colliding_topic(image, other) == NULL) {
            return other;
        }
    }
}

/* The resource of type IMAGE_AGREED with the times at which a retention was last lowered. A key is
 * the id of a topic, or else the name of a topic setting whose default was lowered. */
#define LOWERED_RESOURCE "lowered"

enum { LOWERED_SETTINGS = 3 };

/* Lists the topic settings by which retention removes more with the second layers. Returns their
 * number. */
size_t kept_find_lowered(const struct config_layers *before, const struct config_layers *after,
                         const char *ret_names[LOWERED_SETTINGS]);

/* Returns the time at which the topic's retention on a node with these layers was last lowered, or
 * 0. That is INT64_MAX while the node's file has a lower default than the metadata remembers. */
int64_t kept_lowered_ms(const struct image *image, const struct image_topic *topic,
                        struct config_layers layers);

#define PROTECTION_CONFIG "chronik.deletion.protection"

static inline bool image_topic_is_protected(const struct image_topic *topic)
{
    return text_is(image_config(&topic->configs, text_of(PROTECTION_CONFIG)), "true");
}

#endif
