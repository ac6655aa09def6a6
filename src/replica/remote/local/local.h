/* What a replica's disk keeps of the remote range.
 *
 *   drop.c      local retention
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
};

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
