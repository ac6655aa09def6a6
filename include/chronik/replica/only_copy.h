/* A replica never drops the only copy of a record (rule T18 of docs/develop/tiered-storage.md).
 *
 * After tiering was turned off, an unclean election can choose a replica that lacks older records.
 * Its log start offset, or a gap in its manifest, then passes records that no request and no
 * retention has deleted. The other replicas keep such records in a stray before they drop them. */
#ifndef CHRONIK_REPLICA_ONLY_COPY_H
#define CHRONIK_REPLICA_ONLY_COPY_H

#include <chronik/io/timer.h>
#include <chronik/storage/discard.h>

struct image_partition;
struct partition;

/* Embedded in the partition; private. */
struct only_copy {
    struct discard copy;
    struct timer retry;    /* set after a copy that has failed */
    int32_t doubted_epoch; /* in which the log start offset may stem from no deletion; -1: none */
    int64_t doubted_end;   /* of the records below that offset; 0 once a stray has them */
    bool shares_segments;  /* a stray may have hard links to segments of the log */
};

void only_copy_init(struct partition *p);

/* Returns true if the log has no offset of [from, to), or a stray has those records. Otherwise it
 * has them copied, and then wakes the partition's steps. */
bool only_copy_is_kept(struct partition *p, int64_t from, int64_t to);

/* Returns an upper bound of the leader epoch that the last unclean election began. */
int32_t only_copy_election_epoch(const struct image_partition *state);

/* Returns true if the range is off, or the topic's settings allow turning tiering off. */
bool only_copy_may_have_been_off(const struct partition *p);

/* Returns true if the log may drop its records below `start`, the log start offset of its leader or
 * of its range: they were deleted on purpose, or only_copy_is_kept() holds for them. Unless
 * only_copy_may_have_been_off(), the records just get a grace period, if the disk has room. */
bool only_copy_permits_start(struct partition *p, int64_t start);

/* Like log_move_start(), and asserts only_copy_permits_start(). */
int only_copy_move_start(struct partition *p, int64_t start);

/* Returns true if the disk had no room for the last copy, and the next attempt is not due yet. */
bool only_copy_has_failed(const struct partition *p);

/* Call when the partition gives up its log. */
void only_copy_reset(struct only_copy *only);

#endif
