/* Copies a stray log (chronik/storage/stray_dirs.h) to a partition, or compares the two.
 *
 * Records keep their offsets, so a step can be repeated: batches below the log's end are compared,
 * and the others appended. No state is kept between steps, and the stray log is only read.
 *
 * A transaction that is open at the end of kept records gets the outcome that its marker has in the
 * live log. For a deleted topic, the caller asks the coordinators. A transaction whose outcome is
 * unknown is aborted, such as a transaction that is open at a gap where the source may have lost
 * its marker. */
#ifndef CHRONIK_REPLICA_STRAY_COPY_H
#define CHRONIK_REPLICA_STRAY_COPY_H

#include <chronik/io/job.h>
#include <chronik/meta/adoption.h>
#include <chronik/storage/log.h>
#include <chronik/storage/stray_dirs.h>

struct partition;
struct replicas;

/* The producer ids above PRODUCER_ID_MAX are never allocated. Copied batches get ids from the lower
 * half of that range, and gaps from the upper half. So a copy of a gap's batch marks no new gap. */
#define STRAY_PRODUCER_IDS ((uint64_t)(INT64_MAX - PRODUCER_ID_MAX) / 2)

/* Of a transaction that is open at the end of the source. Nodes exchange these numbers. */
enum stray_outcome {
    STRAY_OUTCOME_UNKNOWN, /* nothing has a record of it */
    STRAY_OUTCOME_COMMITTED,
    STRAY_OUTCOME_ABORTED,
    STRAY_OUTCOME_OPEN,        /* the transaction has not ended yet */
    STRAY_OUTCOME_UNAVAILABLE, /* the log or the coordinator that may know cannot be reached */
};

/* One step, embedded by the caller until `done`. */
struct stray_copy {
    struct replicas *replicas; /* in */
    struct uuid topic_id;      /* in: of the target */
    bool appends;              /* in: else every batch has to be committed there already */
    bool skips_damage;         /* in: also for a deleted topic or kept records */
    bool continues_bucket;     /* in: the target's log start is that of its remote range */
    /* in: for kept records, which may come from several sources, the first offset of them all;
     * otherwise -1. Damage then stops the copy, unless `skips_damage` is set. */
    int64_t series_start;
    bool has_successor; /* in: another source follows, so transactions stay open */
    /* in: the sources may interleave. Before a hole, the step then yields to a successor that has a
     * lower offset. A hole that no source fills and that compaction does not explain is damage. */
    bool merges;
    int64_t successor_start;          /* in: the lowest offset that the other sources have left */
    int64_t listed_start, listed_end; /* in: the offsets that the caller expects of the source */
    int64_t resumes_at; /* out: the step has yielded before this offset; 0: it has not */
    /* in and out: `segment` and `position`; they do not advance while the step has to wait */
    struct stray_read piece;
    bool is_done;               /* out: all is committed in the target */
    int64_t gap_start, gap_end; /* out: the step has left out these offsets; equal: none */
    bool has_hole; /* out: the step has passed a hole between two files, which may be harmless */
    bool is_unchecked; /* out: the step has passed offsets that the target has uploaded already */
    int64_t aborted_start; /* out: of a transaction that was aborted without an outcome; or -1 */

    /* in, optional: finds the outcome of `txn` in a source that is no kept records, and calls
     * stray_copy_decide(). */
    void (*find_outcome)(struct stray_copy *copy);
    struct uuid source_id; /* out: the source's topic */
    struct {
        int64_t producer_id; /* in the source, modulo STRAY_PRODUCER_IDS */
        int64_t first;       /* offset */
    } txn;

    /* NOT_LEADER_OR_FOLLOWER: begin anew. POLICY_VIOLATION: the topic is not being restored.
     * INVALID_RECORD: it has other records. CORRUPT_MESSAGE: the stray log is damaged; a step that
     * appends skips the damage instead. KAFKA_STORAGE_ERROR: a disk is full or has failed.
     * CONCURRENT_TRANSACTIONS and REPLICA_NOT_AVAILABLE, never with `skips_damage`: the outcome of
     * a transaction is STRAY_OUTCOME_OPEN or STRAY_OUTCOME_UNAVAILABLE. */
    void (*done)(struct stray_copy *copy, enum kafka_error error); /* in */

    /* Private. */
    int32_t partition;
    int64_t start, end;   /* of the source */
    bool may_have_holes;  /* the source's topic is compacted or mirrored */
    bool has_file_count;  /* the source's note tells whether a file is missing */
    int64_t from_segment; /* where the step has begun to read */
    uint64_t from_position;
    int64_t removed_ms; /* when the kept records left the live log; 0: that log still has them */
    bool is_hidden;     /* the source is read by offset, which is `segment` */
    struct log_read read;
    struct {
        struct job job;
        int64_t from, to;
        size_t source_len; /* bytes of the batch that the piece is cut from; 0: it is not cut */
        int error;
    } slice;
};

/* `done` may be called before this returns. */
void stray_copy_step(struct stray_copy *copy, struct store *store, const struct stray_dir *dir);

/* Like stray_copy_step(), from the bucket's kept records of a partition that this node leads. */
void stray_copy_step_remote(struct stray_copy *copy, struct partition *source);

/* Like stray_copy_step(), from a replica for which hidden_find() succeeds. */
void stray_copy_step_hidden(struct stray_copy *copy, struct partition *source);

/* A step for a partition whose source is lost: it only ends what an interrupted copy has begun. */
void stray_copy_step_lost(struct stray_copy *copy, int32_t partition);

/* Continues a step that has asked for the outcome of a transaction. */
void stray_copy_decide(struct stray_copy *copy, enum stray_outcome outcome);

#endif
