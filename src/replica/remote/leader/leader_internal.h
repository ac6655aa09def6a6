/* The state of a partition's leader, which only the files of this folder see (leader.h). */
#ifndef CHRONIK_SRC_REPLICA_REMOTE_LEADER_LEADER_INTERNAL_H
#define CHRONIK_SRC_REPLICA_REMOTE_LEADER_LEADER_INTERNAL_H

#include "replica/remote/internal.h"

#include <chronik/base/states.h>

enum upload_state { UPLOAD_READING, UPLOAD_SENDING, UPLOAD_STORED };

struct upload {
    struct list link;
    struct remote_leader *leader;
    enum upload_state state;
    struct remote_segment segment;
    int32_t last_epoch;
    struct buf producers; /* packed, as of its end */
    uint64_t reserved;    /* bytes of the node's memory for uploads */

    /* While it reads: */
    struct remote_builder builder;
    struct producers *table; /* NULL for a repair */
    int64_t below;
    uint32_t n_forgotten; /* log_aborted_forgotten() at its beginning */
    bool reads_files;     /* its last read was not served by the tail */
    struct log_read read;
    struct loop_task resume;

    /* While it sends: */
    struct slice object;
    size_t capacity; /* of its blob's memory, at least */
    struct bucket_request req;
    struct remote_backoff backoff;
};

enum commit_phase { COMMIT_IDLE, COMMIT_WRITING, COMMIT_CONFIRMING, COMMIT_PROPOSING };

/* The one change of the range that is in progress. */
struct commit {
    enum commit_phase phase;
    uint64_t since_ns;
    struct manifest *manifest; /* the new one; NULL: the range keeps its manifest, or has none */
    uint64_t bytes;            /* of that manifest, or reserved for it; in manifests.new_bytes */
    unsigned n_uploads;        /* the leading uploads that it lists */
    bool has_repair;
    bool has_new_leaves;       /* none is of the last manifest */
    bool has_new_start;        /* its first leaf may count segments below it */
    size_t next_leaf;          /* those before it are complete */
    struct image_remote range; /* while it is proposed */
    struct list link;          /* in storage->leaders.proposals; while idle, in commit_queue */
    struct stamp_wait confirmation;
    struct bucket_request req;
    struct remote_backoff backoff;
    uint64_t written_ns; /* the last manifest */
};

enum reconcile_state {
    RECONCILE_WAITING,
    RECONCILE_LISTING,
    RECONCILE_JUDGING, /* or adopting */
    RECONCILE_HELD,    /* until the next leader epoch */
    RECONCILE_DONE,
};

struct reconcile {
    enum reconcile_state state;
    bool is_for_loss; /* the range's manifest is missing */
    struct list link; /* in storage->leaders.reconcile_queue */
    struct sweep sweep;
    struct remote_backoff backoff;
    struct remote_name newest; /* base 0: there is no manifest */
    struct manifest_load load;
};

struct audit {
    bool is_running;  /* it loads what it needs of the manifest, and then sweeps */
    struct list link; /* in storage->leaders.audit_queue */
    struct sweep sweep;
    uint64_t due_ns;
    struct remote_backoff backoff;

    /* Hashes of the garbage that the last sweep has left, sorted, and that the running one has. */
    struct buf marked, marking;
    uint64_t deletable_ns; /* when the delay of the marked garbage is over */
    bool has_swept;
    bool has_overdue;                  /* the first sweep has found garbage whose delay was over */
    uint64_t n_garbage, garbage_bytes; /* that the last sweep has left */
    struct stray_objects strays, listed_strays; /* of the last sweep, and of the running one */

    /* Of the running sweep: */
    struct image_remote before; /* the range at its start */
    bool has_left_garbage, has_seen_manifest;
    size_t n_seen_leaves;
    int64_t seen_end;   /* of the listed segments, up to the first one that was not listed */
    int64_t seen_again; /* the base of the next listed one; else INT64_MAX */

    int64_t check_from; /* segments from here on are read, to find missing ones; -1: none */
    int64_t suspect;    /* an offset of a segment that has to be read whole; -1: none */
    int64_t damaged;    /* an offset of a segment that has to be uploaded again; -1: none */
    struct bucket_request check;
    struct remote_segment checked;

    /* The last segment that neither the bucket nor the disk has; its end is 0 if there is none. */
    struct remote_segment lost;
    int64_t lost_from; /* the base of the first such segment */
    struct remote_backoff lost_backoff;
};

struct mount {
    struct sweep sweep;
    struct remote_name newest;
    struct bucket_request req;
    uint64_t due_ns;
    uint64_t empty_round; /* of the stamps, when the source was first found empty; 0: it is not */
    unsigned n_idle;      /* lists without a newer manifest */
    char *owner;          /* the cluster that has taken the source over; NULL: none */
};

struct origin_search {
    struct sweep sweep;
    struct remote_name name; /* of the missing object */
    char **ids;              /* of the other clusters */
    size_t n_ids, n_tried;
    const char *found; /* of `ids`; or NULL */
    bool is_done;
    struct remote_backoff backoff;
};

struct remote_leader {
    struct remote_partition *rp;
    int32_t epoch;

    struct list uploads; /* in the order of their offsets, until the range has them */
    unsigned n_uploads;
    struct upload *repair; /* replaces a segment of the manifest; or NULL */
    struct remote_backoff read_backoff;
    struct list queue_link; /* in storage->leaders.upload_queue */
    bool may_flush;
    bool needs_rewrite;
    bool was_backup;          /* at some time since the last rewrite began */
    bool is_rewriting;        /* the uploads begin at the log start, to replace all segments */
    int64_t purged_before;    /* log_purged_offset() when they did */
    int64_t compacted_before; /* log_compacted_offset() then */
    bool is_stale;            /* the bucket has records that compaction has removed */
    uint64_t stale_for_ns;

    /* The range has all records that were committed at `copied_ns`; it will have those of `mark_ns`
     * when it reaches `mark`. */
    uint64_t copied_ns, mark_ns;
    int64_t mark;
    int64_t bundled_end; /* of its last part in a bundle */

    int64_t wanted_start;
    int64_t retained_ms;    /* the time of the last retention */
    uint64_t first_bytes;   /* of the manifest's first segment; 0: unknown */
    bool needs_manifest;    /* the current one lists deleted segments, or is missing */
    bool needs_leaves;      /* some of its leaves are missing */
    bool has_rewrite_base;  /* the rewrite continues reconcile_rewrite_base() */
    bool store_has_changed; /* its uploads and lists may be those of another store */
    struct commit commit;
    struct reconcile reconcile;
    struct audit audit;
    struct origin_search origin;
    struct remote_backoff handover_backoff;
    struct mount mount;

    int64_t kept_below;        /* the records below it get a grace period when the start passes */
    int64_t dropped_end;       /* an operator has dropped the kept records that end there */
    int64_t held_ms;           /* a restore has moved the grace period's beginning to this time */
    struct kept_read *reading; /* of kept records; or NULL */
};

/* Returns true if the leader may write and delete objects, as far as rule T14 goes. */
static inline bool leader_is_reconciled(const struct remote_leader *leader)
{
    return leader->reconcile.state == RECONCILE_DONE && !leader->store_has_changed;
}

/* Returns true if the log begins above the range's end, or above 0 without a range so far, and the
 * cause is not known yet. */
static inline bool leader_is_in_gap(const struct remote_leader *leader)
{
    const struct remote_partition *rp = leader->rp;
    return (rp->log != NULL || rp->range.version == 0) &&
           log_local_start(rp->partition->log) > max_i64(rp->range.end, 0) &&
           leader->reconcile.state != RECONCILE_DONE;
}

/* leader.c. Writes one of the partition's objects. */
void leader_put(struct remote_leader *leader, struct bucket_request *req,
                const struct remote_name *name, struct slice object, bucket_done *done);

/* Raises `newest` to a listed manifest. `text` is its key after "m-". */
void leader_see_manifest(struct remote_name *newest, struct text text);

/* upload.c. uploads_step() needs an attached log that leads. */
void uploads_step(struct remote_leader *leader);
void upload_begin_repair(struct remote_leader *leader, const struct remote_segment *segment);
void upload_free(struct upload *upload);

/* Returns true if the bucket may have records that compaction has removed, and a rewrite can remove
 * them. Needs an attached log. */
bool uploads_are_stale(const struct remote_leader *leader);

/* Frees all uploads, and ends a rewrite. */
void uploads_clear(struct remote_leader *leader);

/* Appends the batches to a segment, applies them to `table` unless that is NULL, and
 * releases them. */
void upload_add_batches(struct loop *loop, struct chain *batches, struct remote_builder *builder,
                        struct producers *table);

/* Returns the segment from `base` on, and fills in its entry except for the mark. */
struct slice upload_finish(const struct remote_leader *leader, int64_t base,
                           struct remote_builder *builder, struct remote_segment *segment);

/* Returns true while remote.copy.lag.ms and remote.copy.lag.bytes let the records wait. */
bool uploads_may_lag(const struct topic_config *topic, uint64_t age_ns, uint64_t bytes);

/* commit.c */
void commit_propose(struct remote_leader *leader, struct image_remote range);
void commit_step(struct remote_leader *leader);
void commit_release(struct remote_leader *leader);
void commit_send_proposals(struct timer *timer);

/* Writes a manifest with the segments of `base`, which may be NULL, and the first `n` uploads. */
void commit_write(struct remote_leader *leader, const struct manifest *base, unsigned n);

/* reconcile.c. reconcile_reset() has it begin again, and also releases it. */
void reconcile_step(struct remote_leader *leader);
void reconcile_finish(struct remote_leader *leader);
void reconcile_reset(struct remote_leader *leader);

/* Returns an older manifest with all that the disk lacks, if the range's is missing; else NULL. */
const struct manifest *reconcile_rewrite_base(const struct remote_leader *leader);

/* audit.c */
void audit_init(struct remote_leader *leader);
void audit_step(struct remote_leader *leader);
void audit_release(struct remote_leader *leader);

/* Call when objects may have become garbage. */
void audit_soon(struct remote_leader *leader);

/* origin.c. origin_found() returns the cluster that has the missing object, or NULL. */
void origin_step(struct remote_leader *leader);
bool origin_is_pending(const struct remote_leader *leader);
const char *origin_found(const struct remote_leader *leader);
void origin_release(struct remote_leader *leader);

/* loss.c */
void loss_step(struct remote_leader *leader);

/* Returns true if the log begins above the range's end, and a member of the ISR has or may have
 * records from between. An upload would give those records up. */
bool loss_awaits_gap(const struct remote_leader *leader);

/* Returns true if that start would empty the range, so that the log start offset would jump to the
 * local start, past records that a follower has or may have (rule T18). */
bool loss_start_gives_up_gap(const struct remote_leader *leader, int64_t start);

/* Returns true if a member of the ISR begins above the offset. Until the bucket has that offset,
 * the member would hand the partition over after each election. */
bool loss_follower_lacks(const struct remote_leader *leader, int64_t offset);

/* bundle.c */
void bundles_tick(struct remote_storage *storage);
void bundles_stop(struct remote_storage *storage);

/* kept_range.c: kept_range_follow() sets the kept offsets of a proposed range before it is
 * sent; kept_range_is_due() returns true if they change even without a new start. */
void kept_range_follow(const struct remote_leader *leader, struct image_remote *range);
bool kept_range_is_due(const struct remote_leader *leader);

/* kept_read.c: ends the read in progress, if any, with an error. */
void kept_read_stop(struct remote_leader *leader);

/* mount.c */
void mount_step(struct remote_leader *leader);
void mount_release(struct remote_leader *leader);

#endif
