/* Hides, shows and releases the records of a partition (docs/develop/hidden-records.md).
 *
 * The functions that change something only record a wish, which the node proposes to the controller
 * until the metadata agrees or the leader epoch changes. They may be repeated. The partition's
 * watches are notified when the metadata changes. */
#ifndef CHRONIK_REPLICA_HIDDEN_H
#define CHRONIK_REPLICA_HIDDEN_H

#include <chronik/base/diag.h>
#include <chronik/base/list.h>
#include <chronik/io/loop.h>
#include <chronik/storage/grace.h>
#include <chronik/storage/log_hidden.h>

struct image_partition;
struct image_topic;
struct meta_request;
struct partition;
struct replicas;

/* The hidden records that can still be restored. */
struct hidden_records {
    int64_t start, end; /* the restorable start, and the visible start */
    uint64_t bytes;     /* of one replica, or in the bucket; an estimate, and at least 1 */
    int64_t since_ms;   /* wall clock time of their last step */
    int64_t ends_ms;    /* at which the grace period of the first of them ends; or GRACE_HELD */
    const struct image_topic *holder; /* the target of a restore that holds them, or NULL */
};

/* Describes them as this replica sees them. Returns false if there are none. */
bool hidden_find(struct partition *p, struct hidden_records *ret_records);

/* Returns true if the log has hidden records, and an undo that this node cannot learn of may have
 * shown them. A client must then not be told that those offsets are out of range. */
bool hidden_may_be_outdated(const struct partition *p);

/* Sets `*ret_start` to the first hidden offset that the present retention would keep, or to the
 * visible start if there is none (rule H7). Returns 0; -EAGAIN while the leader needs the bucket's
 * manifest or a deletion is under way, so that the call has to be repeated; or -EPERM if this
 * replica does not lead. */
int hidden_plan(struct partition *p, int64_t *ret_start);

/* Lowers the visible start from `end` to `start`, or to the restorable start if that is higher.
 * Returns 0 if the visible start is that low; -EINPROGRESS, so that the call has to be repeated;
 * -ESTALE if further records were hidden after `end`; or -EPERM if this replica does not lead. */
int hidden_show(struct partition *p, int64_t start, int64_t end);

/* Releases the hidden records below `end`, even if they are held. Works on any replica. Returns
 * true once the metadata has released them. */
bool hidden_drop(struct partition *p, int64_t end);

/* Holds the hidden records for the restore into `target`, and begins their grace period anew. Works
 * on any replica. Returns true once the metadata has a hold that is less than a minute old. */
bool hidden_hold(struct partition *p, const struct uuid *target);

/* Like stray_dir_read(), for the batches that have restorable records. Works on any replica whose
 * high watermark has reached the visible start, and also reads from the bucket. The read begins at
 * the offset `read->segment`, and `position` is not used: the caller continues at the offset after
 * the last batch that it has taken. The first and the last batch may have other records too. */
int hidden_read(struct partition *p, struct stray_read *read);

/* ---- for the replica layer --------------------------------------------------------------------*/

/* A part of struct replicas. */
struct hidden_logs {
    struct list all; /* of struct hiding: the replicas with hidden records or with wishes */
    size_t n;
    struct list queue;   /* of those that were woken */
    struct list waiting; /* of those that have a change for the next request */
    struct loop_task work;
    struct meta_request *request; /* NULL: no proposal is in flight */
    struct diag_limit releases;   /* messages about releases for space */
};

void hidden_logs_init(struct replicas *r);

/* Call after the last replica has ended. */
void hidden_logs_release(struct replicas *r);

/* Looks for grace periods that have ended, and repeats proposals. Call once a second. */
void hidden_logs_tick(struct replicas *r);

/* Visits the replicas that have hidden records. */
void hidden_logs_each(const struct replicas *r, void (*visit)(void *arg, const struct partition *p),
                      void *arg);

/* The policy's `makes_room` (chronik/storage/grace.h). */
uint64_t hidden_make_room(struct grace_policy *policy, const struct store *store,
                          struct shortage *shortage);

/* Hides the committed records below `offset` on a leader, with a grace period that begins at
 * `since_ms`. Returns false and does nothing if the records get no grace period, so that the caller
 * has to delete them (rule H6). */
bool hidden_hide(struct partition *p, int64_t offset, int64_t since_ms);

/* Like hidden_hide(), for an administrator's trim. */
bool hidden_trim(struct partition *p, int64_t offset);

/* Returns true while the leader waits for the metadata to change the visible start. */
bool hidden_is_moving(const struct partition *p);

/* Returns the log's words for the records that have just expired. Accepts NULL. */
static inline const char *hidden_describe_expiry(const struct partition *p)
{
    return p != NULL && hidden_is_moving(p)
               ? "hidden (chronikctl kept drop frees the space before the grace period ends)"
               : "deleted";
}

/* Returns true if a restore holds the partition's hidden records. */
bool hidden_is_held(struct partition *p);

/* Applies the partition's metadata to its log. Returns true if the visible start has moved. */
bool hidden_follow(struct partition *p, const struct image_partition *state, bool new_epoch);

/* Call before the replica gives up its log. */
void hidden_close(struct partition *p);

#endif
