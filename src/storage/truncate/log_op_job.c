/* Truncating, replacing and removing the files of a log. Blocking; everything is synced on
 * return. */
#include "log_op_job.h"

#include "storage/transactions/log_txns.h"

#include <errno.h>

void log_op_job_release(struct log_op_job *job)
{
    free(job->dir);
    free(job->to_dir);
    free(job->gone);
    free(job->files);
    buf_release(&job->producers_files);
    producers_free(job->producers);
}

/* ---- between the log and the job --------------------------------------------------------------*/

static void list_gone(struct log_op_job *job, struct segment *const *gone, uint32_t n_gone)
{
    job->gone = mem_zalloc_array(n_gone, sizeof *job->gone);
    for (uint32_t i = 0; i < n_gone; i++) {
        job->gone[job->n_gone++] = gone[i]->base;
    }
}

void log_op_job_prepare_replace(struct log_op_job *job, const struct log *log,
                                struct segment *const *gone, uint32_t n_gone)
{
    job->kind = LOG_OP_REPLACE;
    job->threshold = reclaim_threshold(log->store);
    job->dir = log_dir_path(log);
    job->snapshot = log->snapshot;
    job->snapshot_before = log->snapshot_before;
    list_gone(job, gone, n_gone);
}

static void list_remaining_files(struct log_op_job *job, const struct log *log,
                                 struct segment *const *gone, uint32_t n_gone)
{
    list_gone(job, gone, n_gone);
    job->files = mem_zalloc_array(log->n_segments, sizeof *job->files);
    for (uint32_t i = 0; i < log->n_segments; i++) {
        struct segment *segment = log->segments[i];
        if (segment->written > 0) {
            job->files[job->n_files++] = (struct segment_file){ segment->base, segment->written };
        }
    }
}

/* Starts the scan at the last indexed batch that is sure to remain. */
static void start_from_index(struct log_op_job *job, const struct log *log,
                             const struct segment *segment)
{
    uint32_t relative = (uint32_t)min_i64(log->end - segment->base, INT32_MAX);
    const struct index *index = &segment->index;
    size_t n = index->n;
    while (n > 0 && index->entries[n - 1].relative_offset >= relative) {
        n--;
    }
    job->scan_from = n > 0 ? index->entries[n - 1].position : 0;
    job->max_timestamp = -1;
    job->max_timestamp_offset = segment->base;
    for (size_t i = 0; i < segment->times.n; i++) {
        struct time_entry entry = segment->times.entries[i];
        if (entry.relative_offset < relative) {
            job->max_timestamp = entry.timestamp;
            job->max_timestamp_offset = segment->base + entry.relative_offset;
        }
    }
}

/* The snapshot at the first segment's base does not count, because a full disk may have left it
 * out. */
static bool has_usable_snapshot(const struct log *log)
{
    int64_t snapshot = log->snapshot <= log->end ? log->snapshot : log->snapshot_before;
    return snapshot > log_first_base(log) && snapshot <= log->end;
}

void log_op_job_prepare(struct log_op_job *job, struct log *log, struct segment *const *gone,
                        uint32_t n_gone, struct segment *segment, bool position_known)
{
    job->kind = LOG_OP_TRUNCATE;
    job->dir = log_dir_path(log);
    job->has_dir = log->has_dir;
    job->rebuild_producers = log->producers != NULL;
    job->seed = log->store->seed;
    job->now_ms = loop_wall_ms(log->store->loop);
    job->offset = job->end = log->end;
    job->begin = log_first_base(log);
    if (log->producers != NULL && job->begin > 0 && !has_usable_snapshot(log)) {
        job->producers = producers_before(log->producers, job->begin);
    }
    job->position_known = position_known;
    list_remaining_files(job, log, gone, n_gone);
    if (segment != NULL) {
        job->base = segment->base;
        job->written = job->readable = segment->written;
        job->has_file = segment->written > 0 || (position_known && segment->has_file);
        job->position = position_known ? segment->bytes : segment->written;
        start_from_index(job, log, segment);
    }
}

void log_op_job_install(struct log_op_job *job, struct log *log, struct segment *segment)
{
    if (segment != NULL) {
        if (!job->position_known) {
            log->end = max_i64(job->end, log->start);
            epochs_truncate(&log->epochs, log->end);
            log->durable_end = min_i64(log->durable_end, log->end);
            log->high_watermark = min_i64(log->high_watermark, log->end);
        }
        segment_truncate(segment, job->position, log->end);
        segment->max_timestamp = job->max_timestamp;
        segment->max_timestamp_offset = job->max_timestamp_offset;
    }
    if (log->producers != NULL) {
        log_set_producers(log, job->producers);
        job->producers = NULL;
    }
    if (log->snapshot > log->end) {
        log->snapshot = -1;
    }
    if (log->snapshot_before > log->end) {
        log->snapshot_before = -1;
    }
    log->producers_new = true;
}

void log_install_producers(struct log *log, struct producers *producers)
{
    if (producers_count(producers) == 0) {
        producers_free(producers);
        return;
    }
    log_set_producers(log, producers);
    log_reopen_txns(log);
    log->snapshot = log->end;
    log->producers_new = true;
}

/* ---- in files ---------------------------------------------------------------------------------*/

int producers_save_packed(const char *dir, int64_t offset, struct bytes packed)
{
    struct bytes snapshot, window;
    if (!producers_split(packed, &snapshot, &window)) {
        return 0;
    }
    char *snapshot_path = log_file_in(dir, LOG_FILE_SNAPSHOT, LOG_FILE_LIVE, offset);
    char *window_path = log_file_in(dir, LOG_FILE_WINDOW, LOG_FILE_LIVE, offset);
    int error = file_replace(window_path, window);
    error = error == 0 ? file_replace(snapshot_path, snapshot) : error;
    free(snapshot_path);
    free(window_path);
    return error;
}

/* On a full disk the snapshot is left out. The next checkpoint has the producers too, and a
 * truncation takes them from memory; rule 11 has the limits. */
static int save_restart(struct log_op_job *job)
{
    int error = job->has_dir ? 0 : log_dir_make(job->dir, &job->topic_id, job->to_dir);
    job->has_dir = error == 0;
    error = error == 0 ? log_dir_sync(job->dir) : error;
    error = error == 0 ? dir_sync(job->parent) : error;
    if (error == 0) {
        error = producers_save_packed(job->dir, job->offset, buf_bytes(&job->producers_files));
    }
    return file_error_is_full(error) ? 0 : error;
}

static int op_remove_file(const char *dir, enum log_file_kind kind, int64_t offset)
{
    char *path = log_file_in(dir, kind, LOG_FILE_LIVE, offset);
    int error = file_remove(path);
    free(path);
    return error == -ENOENT ? 0 : error;
}

struct doomed_file *segment_file_doom(const char *dir, int64_t base, uint64_t threshold)
{
    char *path = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, base);
    struct doomed_file *doomed = reclaim_open(dir, path, threshold);
    free(path);
    return doomed;
}

int segment_files_remove(const char *dir, int64_t base, bool keep_snapshot)
{
    int error = 0;
    for (unsigned kind = 0; kind < LOG_FILE_KINDS && error == 0; kind++) {
        if (!keep_snapshot || (kind != LOG_FILE_SNAPSHOT && kind != LOG_FILE_WINDOW)) {
            error = op_remove_file(dir, kind, base);
        }
    }
    return error;
}

/* Removes the snapshots that include truncated batches. */
static int remove_later_snapshots(const char *dir, int64_t end)
{
    struct dir_entry *entries;
    size_t n;
    int error = dir_list(dir, &entries, &n);
    if (error != 0) {
        return error;
    }
    for (size_t i = 0; i < n && error == 0; i++) {
        struct log_file_name name;
        if (log_file_parse(text_of(entries[i].name), &name) && name.state == LOG_FILE_LIVE &&
            (name.kind == LOG_FILE_SNAPSHOT || name.kind == LOG_FILE_WINDOW) && name.offset > end) {
            error = op_remove_file(dir, name.kind, name.offset);
        }
    }
    dir_list_free(entries, n);
    return error;
}

/* Returns true if the index entry leads to no batch that remains. No CRC vouches for the entries
 * that Apache Kafka has written. */
static bool log_op_job_misses_entry(const struct log_op_job *job, struct file *file)
{
    struct scan scan;
    struct batch b;
    if (job->scan_from == 0) {
        return false;
    }
    scan_init(&scan, file, job->scan_from, job->readable, true);
    int found = scan_next(&scan, &b);
    bool misses = found == -EBADMSG || (found == 1 && batch_last_offset(&b) >= job->offset);
    scan_release(&scan);
    return misses;
}

/* Scans the file up to the truncation offset, for its position and the largest timestamp before it.
 *
 * A file that is shorter than expected was truncated before a crash. The log then ends with the
 * file's last batch, which is below the offset if the next batch straddled it. */
static int find_truncation_point(struct log_op_job *job, struct file *file)
{
    bool is_truncated = file_size(file) < (int64_t)job->written;
    struct scan scan;
    struct batch b;
    int found = 0;

    /* The index may point past the end of a truncated file. */
    if (is_truncated || log_op_job_misses_entry(job, file)) {
        job->scan_from = 0;
        job->max_timestamp = -1;
        job->max_timestamp_offset = job->base;
    }
    uint64_t at = job->scan_from;
    scan_init(&scan, file, at, job->readable, false);
    scan.next_offset = job->base;
    while (scan.next_offset < job->offset && (found = scan_next(&scan, &b)) == 1 &&
           batch_last_offset(&b) < job->offset) {
        at = scan.at;
        if (batch_newest(&b) > job->max_timestamp) {
            job->max_timestamp = batch_newest(&b);
            job->max_timestamp_offset = batch_last_offset(&b);
        }
        found = 0;
    }
    if (found == -EBADMSG) {
        /* The scan cannot continue: the log ends here, and is damaged. */
        job->damaged = true;
        found = 0;
    }
    if (!job->position_known) {
        job->position = min_u64(at, job->written);
        job->damaged |= at > job->written;
        job->end = found == 1                     ? min_i64(job->offset, b.base_offset)
                   : job->damaged || is_truncated ? min_i64(job->offset, scan.next_offset)
                                                  : job->offset;
    }
    scan_release(&scan);
    return found < 0 ? found : 0;
}

static int truncate_segment(struct log_op_job *job)
{
    char *path = log_file_in(job->dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, job->base);
    struct file *file = NULL;
    int error = file_open(path, FILE_READ | FILE_WRITE, &file);
    if (error == 0) {
        error = find_truncation_point(job, file);
    }
    if (error == 0 && file_size(file) > (int64_t)job->position) {
        error = file_truncate(file, job->position);
        if (error == 0) {
            error = file_sync(file);
        }
    }
    file_close(file);
    free(path);
    return error;
}

static int truncate_files(struct log_op_job *job)
{
    int error = 0;
    for (size_t i = job->n_gone; i > 0 && error == 0; i--) {
        /* A snapshot at the new end stays: no batch may be left to rebuild it from. */
        error = segment_files_remove(job->dir, job->gone[i - 1], job->gone[i - 1] == job->offset);
    }
    if (error == 0 && job->has_file) {
        error = truncate_segment(job);
    }
    if (error == 0) {
        error = remove_later_snapshots(job->dir, job->end);
    }
    if (error == 0) {
        error = dir_sync(job->dir);
    }
    if (error == 0 && job->written > 0 && job->n_files > 0) {
        /* no files: the log was deleted meanwhile */
        struct segment_file *last = &job->files[job->n_files - 1];
        last->bytes = min_u64(last->bytes, job->position);
    }
    if (error == 0 && job->rebuild_producers) {
        struct producers *at_begin = job->producers;
        job->producers = NULL;
        error =
            producers_rebuild(job->dir, job->files, job->n_files, job->begin, at_begin, job->end,
                              job->seed, job->now_ms, &job->producers, &job->has_bad_crc);
    }
    if (error == -EBADMSG) {
        job->damaged = true;
        error = 0;
    }
    return error;
}

int segment_file_replace(const char *dir, int64_t base)
{
    char *from = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_SWAP, base);
    char *to = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, base);
    int error = file_rename(from, to);
    free(from);
    free(to);
    if (error == 0 || error == -ENOENT) { /* after a crash the .txnindex may be left */
        error = op_remove_file(dir, LOG_FILE_TXN_INDEX, base);
    }
    return error == 0 ? dir_sync(dir) : error; /* before the other inputs are removed */
}

static int replace_files(struct log_op_job *job)
{
    for (size_t i = 0; i < min_u64(job->n_gone, countof(job->doomed)); i++) {
        job->doomed[i] = segment_file_doom(job->dir, job->gone[i], job->threshold);
    }
    int error = segment_file_replace(job->dir, job->gone[0]);
    for (size_t i = 1; i < job->n_gone && error == 0; i++) {
        int64_t base = job->gone[i];
        error = segment_files_remove(job->dir, base,
                                     base == job->snapshot || base == job->snapshot_before);
    }
    return error == 0 ? dir_sync(job->dir) : error;
}

void log_op_job_run(struct job *job)
{
    struct log_op_job *op = container_of(job, struct log_op_job, job);
    if (op->kind == LOG_OP_DELETE) {
        int error = file_rename(op->dir, op->to_dir);
        op->error = error == 0 || error == -ENOENT ? dir_sync(op->parent) : error;
    } else if (op->kind == LOG_OP_REPLACE) {
        op->error = replace_files(op);
    } else if (op->kind == LOG_OP_RESTART) {
        op->error = save_restart(op);
    } else if (op->has_dir) {
        op->error = truncate_files(op);
    }
}
