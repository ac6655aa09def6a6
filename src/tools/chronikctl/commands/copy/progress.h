/* How far a copy has come. The target's cluster stores the progress as the committed offsets of a
 * group, "chronikctl-copy-ID", whose id stands for the source and the target. A user without Read
 * on that group uses "TARGET.chronikctl-copy-ID", which a team's prefix covers.
 *
 * A *position* orders the source's records within a partition: an offset of a topic, or a record's
 * number in a file. Compaction and retention may remove records on both sides at any time, so the
 * progress cannot be derived by counting or comparing records. A transaction would not do either,
 * since consumers with read_uncommitted would see its aborted records as duplicates. Instead:
 *
 * 1. Before a batch is sent, its range of positions is committed as *pending*.
 * 2. A batch is appended whole or not at all, so the next run learns from the target's log whether
 *    the pending range was written.
 * 3. A batch that is not in the log may still be in flight. So the next run sends exactly the
 *    same range with the same producer id and sequence, and the broker appends only one of the two.
 * 4. Each run joins the group as the same static member, so the coordinator refuses the commits of
 *    an earlier run. By rule 1, that run then has no more effect than a killed run.
 *
 * A function that returns false has reported the cause. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_COPY_PROGRESS_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_COPY_PROGRESS_H

#include "target.h"

struct partition_progress {
    int64_t next;   /* all records below this position were written */
    int64_t offset; /* of the target; the copy's written records are below this offset */
    int64_t producer_id, sequence;
    int64_t pending_end; /* the position after the pending range; 0: no range is pending */
    int64_t n_pending;   /* records in the pending batch */
    int64_t n_earlier;   /* the same in an earlier run, before the source lost some; 0: none */
    bool is_dirty;       /* not committed yet */
};

struct copy_progress {
    struct copy_target *target;
    const char *group;
    const char *team_group;   /* replaces `group` if it has offsets; NULL: not to be read */
    const char *hidden_group; /* may have the progress, but the user lacks Read; NULL: none */
    bool is_shared;           /* the target may have records of other producers */
    bool has_foreign;         /* progress_load() has found such records */
    int32_t coordinator;      /* -1: unknown */
    struct text member_id;    /* null: this run has not joined, or was fenced */
    int32_t generation;
    int64_t producer_id; /* new in this run */
    struct partition_progress *partitions;
};

/* Chooses the group. */
void progress_init(struct copy_progress *progress, struct copy_target *target, uint64_t source_id);

/* Fences earlier runs, loads the progress, and compares it with the target's log. */
bool progress_load(struct copy_progress *progress);

/* Leaves the group, also after a failure of progress_load(). */
void progress_close(struct copy_progress *progress);

/* Commits the dirty partitions and the target's `suspended`. Success proves that no later run has
 * begun, and renews the member's session. */
bool progress_commit(struct copy_progress *progress);

/* Searches the log for the pending batch, and sets `*ret_offset` to the batch's offset, or to -1.
 * Reports nothing. */
enum kafka_error progress_find_pending(struct copy_progress *progress, int32_t partition,
                                       int64_t *ret_offset);

/* Notes that the pending range was written, as `n` records from `base_offset` on. */
void progress_advance(struct partition_progress *p, int64_t base_offset, int64_t n);

#endif
