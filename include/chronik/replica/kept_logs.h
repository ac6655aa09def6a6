/* Decides, from the metadata and the settings, how long this node keeps removed logs and records
 * (chronik/storage/grace.h). */
#ifndef CHRONIK_REPLICA_KEPT_LOGS_H
#define CHRONIK_REPLICA_KEPT_LOGS_H

#include <chronik/base/diag.h>
#include <chronik/io/timer.h>
#include <chronik/storage/grace.h>

struct image_topic;
struct partition;
struct replicas;

/* The beginning of a warning's format. Its argument is the size of the remaining kept data. */
#define KEPT_GIVES_WAY(what)                                                                       \
    "the disk is above chronik.kept.disk.limit, or short of space or inodes, so the oldest " what  \
    " early: see chronikctl kept list, and free more with chronikctl kept drop "                   \
    "kept_bytes=%" PRIu64

struct kept_logs {
    struct grace_policy policy;
    struct timer timer;
    struct diag_limit failures; /* messages about records that could not be kept */
    int64_t default_ms;         /* the grace period of topics without file.delete.delay.ms, */
    uint64_t default_index;     /* in the image with this index */
};

void kept_logs_init(struct replicas *r);
void kept_logs_start(struct replicas *r);

/* Ends the expiry of logs; may be repeated. */
void kept_logs_stop(struct replicas *r);

/* Returns the wall clock time at which the grace period of a deleted topic ends on the disks. */
int64_t kept_topic_ends_ms(struct replicas *r, const struct image_topic *deleted);

/* Returns true while the hold lasts, on a source whose grace period is `period_ms` long. */
bool kept_hold_is_active(struct replicas *r, const struct stray_hold *hold, int64_t period_ms);

/* Returns the wall clock time at which the hold has last begun the grace period anew, or 0. */
int64_t kept_hold_since_ms(const struct replicas *r, const struct stray_hold *hold);

/* Returns the directory's hold after a renewal by the restore into `target`. */
struct stray_hold kept_renew_hold(struct replicas *r, const struct stray_dir *dir,
                                  const struct uuid *target);

/* Returns a topic whose unfinished restore holds the directory, or NULL. */
const struct image_topic *kept_dir_holder(struct replicas *r, const struct stray_dir *dir);

/* Returns the time for which kept data is fresh, or -1 below LEVEL_OF_KEPT_LIMIT. */
int64_t kept_fresh_ms(const struct replicas *r);

/* Returns the time for which the disk lets kept data stay, if it gets that many further bytes; or
 * -1 if the data can stay for its grace period. */
int64_t kept_lasts_ms(const struct replicas *r, const struct store *store, uint64_t added_bytes);

/* Like partition_delete_records(), for an administrator's trim. The records are hidden or kept
 * first, so the visible start moves a moment later, unless the leader epoch ends. */
int kept_trim_records(struct partition *p, int64_t offset);

/* Like kept_trim_records(), for expired records. Returns false and does nothing if the expiry is
 * routine, because no retention of the topic was lowered within the last grace period.
 * `spares_hidden`: some hidden records have not expired. */
bool kept_expire_records(struct partition *p, int64_t offset, bool spares_hidden);

/* Returns the wall clock time at which a grace period of the partition's records ends. */
int64_t kept_records_ends_ms(struct partition *p, int64_t since_ms);

/* Returns the wall clock time at which the grace period after the last lowering of the topic's
 * retention ends, or 0 if no retention was lowered. */
int64_t kept_lowering_ends_ms(struct partition *p);

/* Returns the wall clock time at which a grace period begins now. */
int64_t kept_now_ms(const struct replicas *r);

#endif
