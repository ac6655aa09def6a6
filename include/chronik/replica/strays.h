/* Stray logs, as Kafka calls them: logs for which this node has no replica.
 *
 * The partition has moved to other nodes, its topic was deleted, or the metadata does not know it;
 * or the replica's log is in another directory.
 * Each such log is discarded (chronik/storage/discard.h) once the precondition of its reason holds:
 * a moved one stays until other replicas are in sync. A replica that is assigned back reuses its
 * log. */
#ifndef CHRONIK_REPLICA_STRAYS_H
#define CHRONIK_REPLICA_STRAYS_H

#include <chronik/base/map.h>
#include <chronik/io/timer.h>
#include <chronik/storage/discard.h>

struct image;
struct replicas;

struct strays {
    struct list logs; /* of struct stray, oldest first */
    struct map by_partition;
    struct timer timer;
};

void strays_init(struct replicas *r);
void strays_release(struct replicas *r);

/* Returns why a log has no replica on this node: DISCARD_MOVED or DISCARD_DELETED if the metadata
 * has ordered that, and otherwise DISCARD_UNASSIGNED. */
enum discard_reason stray_reason(const struct image *image, const struct log *log);

/* Discards a log that no partition uses: `at_once` if the reason holds, else after a delay. */
void stray_add(struct replicas *r, const struct log *log, enum discard_reason reason, bool at_once);

/* Discards the log of a replica that has moved away, after a delay. `isr_epoch` is a leader epoch
 * in which the log was in the ISR, or -1. */
void stray_add_moved(struct replicas *r, const struct log *log, int32_t isr_epoch);

/* Cancels the discard of the log in that store, because a replica uses it again. */
void stray_claim(struct replicas *r, const struct store *store, const struct uuid *topic_id,
                 int32_t index);

/* Returns true while a log of the partition in that store is about to be discarded. */
bool stray_is_pending(const struct replicas *r, const struct store *store,
                      const struct uuid *topic_id, int32_t index);

/* Deletes a deleted topic's stray logs at once, since a new topic may need their directory
 * names. */
void strays_delete(struct replicas *r, const struct uuid *topic_id);

#endif
