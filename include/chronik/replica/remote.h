/* Tiered storage: a node's replicas and the bucket (docs/develop/tiered-storage.md).
 *
 * The leader of a tiered partition uploads committed records as remote segments, lists them in a
 * manifest, and has the metadata name that manifest: the partition's remote range. Every replica
 * serves reads below its local start from the bucket, drops local segments within the range, and
 * skips to the range's end if it lacks records. The range's start is the log start offset, so
 * retention and DeleteRecords are changes of the metadata.
 *
 * Compacted and internal topics are copied in the same way, for restores, but stay whole on the
 * disks.
 *
 * Nothing that appends, acknowledges or elects cleanly waits for the bucket. A node without a
 * bucket honours the ranges too, but cannot read, upload or drop anything. */
#ifndef CHRONIK_REPLICA_REMOTE_H
#define CHRONIK_REPLICA_REMOTE_H

#include <chronik/base/metric.h>
#include <chronik/bucket/bucket.h>
#include <chronik/meta/image.h>

struct log;
struct partition;
struct replicas;
struct remote_storage;
struct remote_partition;

/* ---- the node ---------------------------------------------------------------------------------*/

/* Takes over the bucket; call it before replicas_start(). `memory`: bytes for uploads, and as many
 * for downloads. */
void remote_storage_use(struct replicas *r, struct bucket *bucket, uint64_t memory,
                        struct metrics *metrics);

/* The following accept a node without tiered storage. remote_storage_stop() ends all work, and
 * fails the reads that wait; remote_storage_free() comes after the partitions have been freed. */
void remote_storage_start(struct replicas *r);
void remote_storage_stop(struct replicas *r);
void remote_storage_free(struct replicas *r);

/* Returns the node's bucket; NULL if it has none, or stops. */
struct bucket *remote_storage_bucket(struct replicas *r);

/* Returns true if the bucket has accepted a write, matches the metadata, and is not taken over. */
bool remote_storage_may_write(const struct replicas *r);

/* Has the leaders apply retention.ms and retention.bytes, as of that time. */
void remote_storage_retain(struct replicas *r, int64_t now_ms);

/* ---- a partition ------------------------------------------------------------------------------*/

/* Call when the partition's metadata, settings or log have changed, before it takes a new role.
 * Sets `p->remote` if the partition is tiered, or is to be. The other functions need that. */
void remote_follow(struct partition *p, const struct image_partition *state);
void remote_partition_free(struct remote_partition *rp);

/* Has the partition do its pending work in this turn, and not only at the next tick. */
void remote_wake(struct remote_partition *rp);

/* Call before the partition gives up a log that stays in its store. */
void remote_close_log(struct remote_partition *rp);

/* Returns the remote range; NULL unless tiering is on. Accepts NULL. */
const struct image_remote *remote_range(const struct remote_partition *rp);

/* Tells how a transaction has ended that is open in the leader's log. -ENOENT: it has no batch in
 * the bucket, or `rp` is NULL. -EAGAIN: the bucket has not answered yet. */
struct producer_state;
int remote_txn_outcome(struct remote_partition *rp, const struct producer_state *state,
                       bool *ret_is_committed);

/* Returns true if the log has the end of the remote range, so that it may lead (rule T7). Otherwise
 * restarts the log there, and then advances the partition. */
bool remote_may_lead(struct remote_partition *rp);

/* Returns true while the bucket has records that continue the leader's log (rule T14). Accepts
 * NULL. */
bool remote_refuses_appends(const struct remote_partition *rp);

/* Returns true if the leader has a new follower skip to the end of the range (rule T6). */
bool remote_spares_copy(const struct remote_partition *rp);

/* Returns the offset to which a follower skips, and appends the producers as of there; -1 if the
 * leader's log does not have that offset. */
int64_t remote_seed(const struct remote_partition *rp, struct buf *producers);

/* Restarts a follower's log with its leader's seed, and then follows the leader. Returns false if
 * the node's own metadata does not cover the offset yet. */
bool remote_skip_ahead(struct remote_partition *rp, int64_t offset, struct bytes producers);

/* The next five accept NULL. remote_is_skipping(): remote_skip_ahead() is in progress. */
bool remote_is_skipping(const struct remote_partition *rp);

/* Returns the range's version if it is being turned off, and the log has all records again; else
 * 0. */
int64_t remote_recalled_version(const struct remote_partition *rp);

/* Returns the highest local start with which a replica lacks nothing, if the leader's log starts at
 * `log_start` (rule T6). A replica that was away while tiering was off may have a higher one. */
int64_t remote_highest_start(const struct remote_partition *rp, int64_t log_start);

bool remote_allows_compaction(const struct remote_partition *rp);

/* Returns the offset from which a leader's uploads still need the tombstones, or INT64_MAX. */
int64_t remote_purge_limit(const struct remote_partition *rp);

/* For a move between directories: if the copy lacks records that have left the disk, restarts it at
 * the local start. Returns false while the copy must not be appended to. */
bool remote_prepare_copy(struct remote_partition *rp, struct log *copy);

/* Call when `following.leader_start` has changed. Accepts NULL. */
void remote_note_leader_start(struct remote_partition *rp);

/* On the leader of a mounted partition, returns the cluster that has taken its source over;
 * otherwise NULL. Accepts NULL. */
const char *remote_mount_owner(const struct remote_partition *rp);

/* Has the leader examine an object that seems to be missing or damaged: the manifest, or the remote
 * segment with the offset `suspect` - 1. A follower passes the value on in its next report. */
#define REMOTE_SUSPECT_MANIFEST INT64_MAX
void remote_suspect(struct remote_partition *rp, int64_t suspect);
bool remote_has_suspect(const struct remote_partition *rp); /* accepts NULL */
int64_t remote_take_suspect(struct remote_partition *rp);   /* 0: there is none */

/* On a leader, requests that log start offset. */
void remote_move_start(struct remote_partition *rp, int64_t offset);

/* Returns true if the leader knows of lost records below that offset, which hold up the partition
 * until its start passes them. Accepts NULL. */
bool remote_start_ends_loss(const struct remote_partition *rp, int64_t offset);

/* On a leader, raises `*start` past the records from there on that retention removes. Returns false
 * if the call has to be repeated after a download. */
bool remote_find_expired(struct remote_partition *rp, int64_t now_ms, int64_t *start);

/* On a leader, returns the log start after the deletions that it has decided; otherwise 0.
 * Accepts NULL. */
int64_t remote_next_start(const struct remote_partition *rp);

/* Returns the end of the remote segment by which retention judges that offset, or -1 if the disk
 * decides or the manifest is not loaded. Accepts NULL. */
int64_t remote_segment_end(struct remote_partition *rp, int64_t offset);

#endif
