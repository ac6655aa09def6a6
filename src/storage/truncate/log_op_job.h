/* The file work of a log operation, run by a job or by recovery. */
#ifndef CHRONIK_SRC_STORAGE_TRUNCATE_LOG_OP_JOB_H
#define CHRONIK_SRC_STORAGE_TRUNCATE_LOG_OP_JOB_H

#include "storage/segment/scan.h"
#include "storage/internal.h"

enum log_op_job_kind { LOG_OP_TRUNCATE, LOG_OP_DELETE, LOG_OP_REPLACE, LOG_OP_RESTART };

struct log_op_job {
    struct job job;
    enum log_op_job_kind kind;
    char *dir;
    int error;

    /* truncation, in */
    bool has_dir;
    int64_t *gone; /* segments whose files are removed */
    size_t n_gone;
    int64_t snapshot, snapshot_before; /* of the log; a replacement keeps them */
    /* the remaining ones; the last is truncated if anything of it is `written` */
    struct segment_file *files;
    size_t n_files;
    int64_t base;        /* of the segment to truncate */
    uint64_t written;    /* bytes of it that are in the file */
    bool has_file;       /* true even if `written` is 0, since a failed write may have left bytes */
    uint64_t readable;   /* bytes of the file that may be scanned */
    uint64_t scan_from;  /* a batch begins here, at or before the truncation point */
    int64_t offset;      /* the batch that holds it is dropped, with all later ones */
    bool position_known; /* `position` is given, since the offset may not be in the file yet */
    bool rebuild_producers;
    int64_t begin; /* of the log's first segment */
    uint64_t seed;
    int64_t now_ms;

    /* truncation, out */
    bool damaged;      /* a segment does not verify at or below the offset */
    bool has_bad_crc;  /* the producers were rebuilt from a damaged batch */
    uint64_t position; /* in, if known */
    int64_t end;       /* where the log ends now */
    int64_t max_timestamp, max_timestamp_offset; /* in: before `scan_from`; out: of the segment */
    struct producers *producers;                 /* in: those before `begin` */

    /* replacement: the file of the first of `gone` is replaced, the others are removed */
    uint64_t threshold;            /* in: see reclaim_threshold() */
    struct doomed_file *doomed[8]; /* out: the large files among the first of `gone` */

    /* restart at `offset`; `to_dir` is for a directory that is in the way, `has_dir` is out */
    struct uuid topic_id;
    struct buf producers_files; /* producers_pack() */

    /* deletion */
    char *to_dir;
    const char *parent;
};

/* Where a log's first segment begins: at or below its start. */
static inline int64_t log_first_base(const struct log *log)
{
    return log->n_segments ? log->segments[0]->base : log->start;
}

/* Prepares the job for a truncation at the log's new end. `gone` are out of the log already;
 * `segment` is the last remaining one, with its index in memory, or NULL. If the end may not be in
 * the file yet, `segment->bytes` is already reduced and `position_known` is set. */
void log_op_job_prepare(struct log_op_job *job, struct log *log, struct segment *const *gone,
                        uint32_t n_gone, struct segment *segment, bool position_known);

/* Prepares the job for a replacement by a compacted segment. */
void log_op_job_prepare_replace(struct log_op_job *job, const struct log *log,
                                struct segment *const *gone, uint32_t n_gone);

/* Applies the results of a truncation job to the log. */
void log_op_job_install(struct log_op_job *job, struct log *log, struct segment *segment);

/* Gives a log that was just restarted its producers, and takes over the table. */
void log_install_producers(struct log *log, struct producers *producers);

/* Durably writes packed producers as the snapshot at `offset`. */
int producers_save_packed(const char *dir, int64_t offset, struct bytes packed);

void log_op_job_run(struct job *job);
void log_op_job_release(struct log_op_job *job);

/* Durably renames a compacted segment's .swap file, unless that was done already, and removes the
 * .txnindex, since the segment has no aborted records. */
int segment_file_replace(const char *dir, int64_t base);

/* Applies reclaim_open() to a segment's file. */
struct doomed_file *segment_file_doom(const char *dir, int64_t base, uint64_t threshold);

/* Removes a segment's files: the segment, its indexes and, unless `keep_snapshot`, its producer
 * snapshot. Missing files are no error. */
int segment_files_remove(const char *dir, int64_t base, bool keep_snapshot);

#endif
