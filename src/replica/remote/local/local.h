/* What a replica's disk keeps of the remote range.
 *
 *   drop.c      local retention
 *   verify.c    reads the objects whose records are about to leave the disk
 *   removal.c   does the same for the log of a removed replica
 *   restart.c   a replica skips to the end of the range
 *   recall.c    a replica brings records back to its disk */
#ifndef CHRONIK_SRC_REPLICA_REMOTE_LOCAL_LOCAL_H
#define CHRONIK_SRC_REPLICA_REMOTE_LOCAL_LOCAL_H

#include "replica/remote/common.h"

struct remote_restart {
    bool is_wanted;
    int64_t offset;       /* of a follower: where its leader has it continue */
    struct buf producers; /* as of that offset */
    bool has_kept;        /* the records that it drops have been copied for the operator */
    struct discard copy;
    uint64_t unverified_ns; /* since when it has waited for verify_up_to(); 0: it has not */
};

/* The bucket has shown the records [from, end), the last of them at `shown_ns`. */
struct remote_verify {
    int64_t from, end;
    uint64_t shown_ns;
    int64_t searched;                /* the gaps below this offset are kept (verify_keep_gaps()) */
    struct verified_object *objects; /* of the running pass; else NULL */
    size_t n_objects, next;
    int64_t target; /* of that pass */
    struct bucket_request req;
    struct remote_backoff backoff;
    struct list link; /* in storage->verify_queue */
};

/* verify.c. Returns the offset, at most `end`, below which each record of the disk was deleted, has
 * recently been shown by the bucket, or is kept in a stray (rule T18). If that is below `end`,
 * reads on and wakes the step. Needs an attached log, and a range with a manifest that reaches
 * `end`. */
int64_t verify_up_to(struct remote_partition *rp, int64_t end);
void verify_reset(struct remote_partition *rp);

/* Keeps the log's records that the manifest omits in a stray, since the log may lose them without
 * a drop (rule T18). Needs an attached log, and a range with a manifest. */
void verify_keep_gaps(struct remote_partition *rp);

/* Returns when the reads last made progress. While the partition only waits for its turn, the reads
 * of other partitions count. */
uint64_t verify_progress_ns(const struct remote_partition *rp);

/* removal.c */
void removals_stop(struct remote_storage *storage);

/* drop.c. Needs an attached log that its leader has accepted. */
void drop_step(struct remote_partition *rp);

/* recall.c. recall_step() needs an attached log. */
void recall_step(struct remote_partition *rp);
void recall_note_start(struct remote_partition *rp); /* call when the tier's start is set */
void recall_cancel(struct remote_partition *rp);

/* restart.c */
void restart_step(struct remote_partition *rp);
void restart_cancel(struct remote_partition *rp);
void restart_release(struct remote_partition *rp);
void restart_end_txns(struct remote_partition *rp); /* needs an attached log that leads */

#endif
