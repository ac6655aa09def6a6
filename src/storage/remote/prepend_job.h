/* The file work of log_prepend(). Blocking. */
#ifndef CHRONIK_SRC_STORAGE_REMOTE_PREPEND_JOB_H
#define CHRONIK_SRC_STORAGE_REMOTE_PREPEND_JOB_H

#include "storage/internal.h"

struct prepend_job {
    struct job job;

    /* in */
    struct chain batches;
    int64_t start, old_start;
    int64_t limit; /* batches from here on are in the log's files */
    int64_t bound; /* a batch that begins below the old start and reaches this is not complete */
    struct log_config config;
    int64_t now_ms;
    uint64_t space_needed; /* free bytes on the disk */
    const char *parent;
    char *dir;
    char *stray; /* for a directory that is in the way; NULL: the log has its directory */
    struct uuid topic_id;

    /* out */
    int error;
    bool made_dir, made_stray;
    struct segment **segments; /* ascending, closed, with their indexes in memory */
    size_t n_segments, cap_segments;
    struct epochs epochs; /* of the batches below the old start */
};

/* Writes and syncs the segments. */
void prepend_job_write(struct job *job);

/* Removes what prepend_job_write() has written. */
void prepend_job_remove(struct job *job);

void prepend_job_release(struct prepend_job *job);

#endif
