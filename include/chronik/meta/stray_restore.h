/* What chronikctl and the nodes agree on to bring a stray log back as a topic. */
#ifndef CHRONIK_META_STRAY_RESTORE_H
#define CHRONIK_META_STRAY_RESTORE_H

#include <chronik/meta/image.h>

/* The actions of AlterStray. */
enum stray_action {
    STRAY_COPY,
    STRAY_COMPARE,
    STRAY_DROP,
    STRAY_SALVAGE,    /* like STRAY_COPY, but skips damage when a deleted topic is restored */
    STRAY_OPEN_TOPIC, /* ends the restore into the topic `topic_id` */
    STRAY_DROP_TOPIC, /* ends the grace period of the deleted topic `topic_id` */
    STRAY_COMMIT, /* gives the groups their offsets in the topic `topic_id`, before it is opened */
    STRAY_DROP_RESET, /* forgets the kept offsets of the group `topic` with the time `segment` */
    STRAY_CONCLUDE,   /* ends the copy to a `partition` whose source is lost */
    STRAY_HOLD,       /* keeps the source for the restore into `topic`; to be repeated */
    STRAY_CHECK_ROOM, /* KAFKA_STORAGE_ERROR if the disk of a replica of `partition` is short */
    STRAY_RESERVE,    /* like STRAY_HOLD, for a restore that follows the restore into `topic` */
    STRAY_PEEK,       /* reads the timestamp of the source's first batch */
    STRAY_SHOW = 16,  /* lowers the visible start of the `spans` of the topic `topic_id` */
};

/* A hold lasts this long after its last renewal, unless its restore ends. Below
 * LEVEL_OF_KEPT_LIMIT, the hold of an existing topic lasts for a grace period if that is longer. */
enum { STRAY_HOLD_MS = 3600 * 1000 };

/* What a DescribeStrays request lists instead of logs or deleted topics. */
enum stray_listing {
    STRAY_LISTS_RANGES = 1, /* the hidden records, and the kept records in the bucket */
    STRAY_LISTS_RESETS,
    STRAY_LISTS_SPANS,   /* what an undo would show in the partitions that the node leads */
    STRAY_LISTS_READERS, /* the positions of the node's groups in a topic */
};

enum { STRAY_SPANS_MAX = 2000 }; /* in one request or response */

/* The path of a partition's kept records in the bucket: this prefix, and TOPIC-ID/PARTITION. */
#define STRAY_RANGE_PREFIX "bucket:"

/* Likewise for a partition's hidden records. */
#define STRAY_HIDDEN_PREFIX "hidden:"

/* Why a group's former offsets are kept. The numbers are stored. */
enum reset_cause { RESET_MOVED, RESET_OFFSETS_DELETED, RESET_GROUP_DELETED, RESET_CAUSES };

/* The values of `left_ms` in DescribeStrays for a log that does not expire. */
enum { STRAY_LEFT_PERMANENT = -1, STRAY_LEFT_HELD = -2 };

/* From LEVEL_OF_CHECKED_RESTORES on, this value of UNDELETE_CONFIG creates the topic for a restore
 * of kept records or single logs. The request's retention.ms and retention.bytes are the least that
 * the records need, and the controller raises them as far as the topic policies allow. */
#define UNDELETE_LOGS "logs"

/* The `restored_from` of such a topic until STRAY_OPEN_TOPIC. No topic has this id. */
static inline struct uuid restore_logs_id(void)
{
    return (struct uuid){ .bytes = { [15] = 2 } };
}

static inline bool restore_is_from_logs(const struct uuid *restored_from)
{
    const struct uuid logs = restore_logs_id();
    return uuid_equal(restored_from, &logs);
}

/* Below that level, and with the tool of an earlier release, this setting closes the topic instead.
 * No batch is that small, so no producer takes an offset of the records. */
#define STRAY_GATE_CONFIG "max.message.bytes"
enum { STRAY_RESTORING_BYTES = 60 };

/* `value` is that of STRAY_GATE_CONFIG, and may be null. */
static inline bool stray_gate_is_closed(struct text value)
{
    int64_t bytes;
    return value.data != NULL && text_to_i64(value, &bytes) && bytes == STRAY_RESTORING_BYTES;
}

/* Only such a topic is copied to, and its leaders stay on the nodes that have the sources. */
static inline bool image_topic_is_being_restored(const struct image_topic *topic)
{
    return !uuid_is_zero(&topic->restored_from) ||
           stray_gate_is_closed(image_config(&topic->configs, text_of(STRAY_GATE_CONFIG)));
}

/* Returns true if the topic, which may be NULL, is the unfinished restore of a deleted topic. */
static inline bool image_topic_is_undeletion(const struct image_topic *topic)
{
    return topic != NULL && !uuid_is_zero(&topic->restored_from) &&
           !restore_is_from_logs(&topic->restored_from);
}

#endif
