/* The file work of log_prepend().
 *
 * Segments are written as .cleaned files and renamed from the last to the first. So the segments in
 * a directory have no gap at any time, which matters if it is scanned or kept as a backup. */
#include "prepend_job.h"

#include "storage/truncate/log_op_job.h"

#include <errno.h>

enum { PREPEND_SYNC_BYTES = 2 * 1024 * 1024 }; /* a larger sync would delay the journal */

void prepend_job_release(struct prepend_job *job)
{
    for (size_t i = 0; i < job->n_segments; i++) {
        segment_unref(job->segments[i]);
    }
    free(job->segments);
    epochs_release(&job->epochs);
    chain_release(&job->batches);
    free(job->dir);
    free(job->stray);
}

/* ---- the plan ---------------------------------------------------------------------------------*/

static void prepend_plan_batch(struct prepend_job *job, const struct batch *b)
{
    struct segment *segment = job->n_segments > 0 ? job->segments[job->n_segments - 1] : NULL;
    int64_t last = batch_last_offset(b);
    if (segment == NULL || segment_must_roll(segment, &job->config, b, last, job->now_ms)) {
        job->segments = mem_grow(job->segments, &job->cap_segments, job->n_segments + 1,
                                 sizeof(struct segment *));
        segment = job->segments[job->n_segments++] = segment_new(b->base_offset);
    }
    segment_add(segment, &job->config, b, last, job->now_ms);
}

/* Plans segments and epochs, and drops the batches below the new start from `*batches`. */
static int prepend_plan(struct prepend_job *job, struct bytes *batches)
{
    struct bytes rest = *batches;
    int64_t next = 0;
    struct batch b;
    while (rest.len > 0) {
        if (batch_parse(rest, &b) != KAFKA_NONE || b.base_offset < next ||
            b.last_offset_delta < 0 || b.base_offset > INT64_MAX - 1 - b.last_offset_delta) {
            return -EINVAL;
        }
        rest = bytes_part(rest, b.raw.len, rest.len - b.raw.len);
        next = batch_last_offset(&b) + 1;
        if (next <= job->start) {
            *batches = rest;
            continue;
        }
        if (b.base_offset >= job->old_start) {
            break;
        }
        if (b.base_offset < job->bound && next > job->bound) {
            return -EAGAIN;
        }
        if (b.leader_epoch > epochs_last(&job->epochs)) {
            epochs_assign(&job->epochs, b.leader_epoch, b.base_offset);
        }
        if (b.base_offset < job->limit) {
            prepend_plan_batch(job, &b);
        }
    }
    return 0;
}

/* ---- the files --------------------------------------------------------------------------------*/

static int prepend_prepare_dir(struct prepend_job *job)
{
    struct disk_space space;
    int error = dir_space(job->parent, &space);
    if (error == 0 && space.available < job->space_needed) {
        error = -ENOSPC;
    }
    if (error == 0 && job->stray != NULL) {
        error = log_dir_make_new(job->dir, &job->topic_id, job->stray, &job->made_stray);
        job->made_dir = error == 0;
    }
    return error;
}

static int prepend_write_segment(const char *dir, struct segment *segment, const uint8_t *data)
{
    char *path = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_CLEANED, segment->base);
    struct file *file = NULL;
    int error = segment_files_remove(dir, segment->base, true); /* if a removal was lost */
    error = error == 0 ? file_open(path, FILE_WRITE | FILE_CREATE | FILE_TRUNCATE, &file) : error;
    while (error == 0 && segment->written < segment->bytes) {
        size_t n = min_u64(segment->bytes - segment->written, PREPEND_SYNC_BYTES);
        error = file_write_at(file, data + segment->written, n, segment->written);
        error = error == 0 ? file_sync(file) : error;
        segment->written += n;
    }
    file_close(file);
    free(path);
    segment_close(segment);
    segment->has_file = true;
    return error;
}

static int prepend_rename(const char *dir, int64_t base)
{
    char *from = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_CLEANED, base);
    char *to = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, base);
    int error = file_rename(from, to);
    free(from);
    free(to);
    return error;
}

static int prepend_write_files(struct prepend_job *job, const uint8_t *data)
{
    int error = prepend_prepare_dir(job);
    for (size_t i = 0; i < job->n_segments && error == 0; i++) {
        error = prepend_write_segment(job->dir, job->segments[i], data);
        data += job->segments[i]->bytes;
    }
    for (size_t i = job->n_segments; i > 0 && error == 0; i--) {
        error = prepend_rename(job->dir, job->segments[i - 1]->base);
    }
    return error == 0 ? dir_sync(job->dir) : error;
}

void prepend_job_write(struct job *job)
{
    struct prepend_job *p = container_of(job, struct prepend_job, job);
    struct bytes batches = p->batches.n == 1 ? p->batches.slices[0].bytes : bytes_of(NULL, 0);
    void *joined = NULL;
    if (p->batches.n > 1) {
        joined = mem_alloc(p->batches.len);
        chain_copy(&p->batches, joined);
        batches = bytes_of(joined, p->batches.len);
    }
    p->error = prepend_plan(p, &batches);
    if (p->error == 0 && p->n_segments > 0) {
        p->error = prepend_write_files(p, batches.data);
    }
    free(joined);
}

void prepend_job_remove(struct job *job)
{
    static const enum log_file_state STATES[] = { LOG_FILE_CLEANED, LOG_FILE_LIVE };
    struct prepend_job *p = container_of(job, struct prepend_job, job);
    for (size_t i = 0; i < p->n_segments; i++) {
        for (unsigned k = 0; k < countof(STATES); k++) {
            char *path = log_file_in(p->dir, LOG_FILE_SEGMENT, STATES[k], p->segments[i]->base);
            file_remove(path);
            free(path);
        }
    }
    int error = dir_sync(p->dir);
    p->error = error == -ENOENT ? 0 : error;
}
