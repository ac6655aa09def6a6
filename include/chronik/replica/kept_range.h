/* The grace period of records that a trim or a lowered retention has removed from a remote range.
 *
 * The range records their offsets (struct image_remote), and no leader deletes their segments until
 * chronik.remote.undelete.ms has passed (rule T17). The functions with a partition have an effect
 * only on its leader. */
#ifndef CHRONIK_REPLICA_KEPT_RANGE_H
#define CHRONIK_REPLICA_KEPT_RANGE_H

#include <chronik/meta/image.h>
#include <chronik/storage/stray_dirs.h>

struct partition;
struct replicas;

/* Accepts NULL. */
static inline bool kept_range_exists(const struct image_remote *range)
{
    return range != NULL && range->kept_start < range->kept_end;
}

/* Returns the wall clock time at which a grace period in the bucket ends. */
int64_t kept_range_ends_ms(const struct replicas *r, int64_t since_ms);

/* Keeps what the range loses when its start moves to `offset`. Call before remote_move_start(). */
void kept_range_extend(struct partition *p, int64_t offset);

/* Begins the grace period of the kept records anew for a restore, and lets it last for at least
 * STRAY_HOLD_MS. The metadata gets the new time shortly. Returns false if the replica does not
 * lead. */
bool kept_range_hold(struct partition *p);

/* Ends the grace period of the records that are kept now; the metadata shows the result. Returns
 * false if the replica does not lead. */
bool kept_range_drop(struct partition *p);

/* Like stray_dir_read(), for the kept records in the bucket. -EIO: the replica does not lead, or
 * another read is in progress. */
int kept_range_read(struct partition *p, struct stray_read *read);

#endif
