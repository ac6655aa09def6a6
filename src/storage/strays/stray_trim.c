/* A stray keeps only the part that differs (rule 25).
 *
 * A whole log is set aside if its leader epochs cannot show where it diverges. While the replica is
 * fetched again, a job compares the stray's first segment with the committed batches of the new
 * log, byte by byte, and removes the equal beginning. The first difference ends the comparison.
 * A transaction stays until its marker is equal too, because the new log may have aborted it.
 *
 * What can go wrong: a file is unreadable or changes, or the disk is full. The stray then keeps
 * more than it needs. After a crash two of its segments may overlap, until the next comparison. */
#include "storage/internal.h"

#include "storage/segment/scan.h"
#include "storage/truncate/log_op_job.h"

#include <errno.h>

#define TRIM_SMALL_BYTES MIB(16)

struct stray_trim {
    struct job job;
    struct store *store;
    char *path, *log_dir;
    int64_t limit; /* the offset at which the comparison ends */

    struct segment_file *files; /* of the log */
    size_t n_files, next_file;
    struct scan log_scan;

    int64_t equal_end;     /* the batches below this offset are equal */
    struct producers txns; /* at equal_end */
    uint64_t spared_bytes; /* of the disk's free space */

    bool differs, has_trimmed;        /* out */
    uint64_t wanted_bytes, available; /* out: a rest that did not fit, and the free space */
};

static void trim_scan_open(struct scan *scan, const char *dir, int64_t base, uint64_t at,
                           uint64_t bytes)
{
    char *path = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, base);
    struct file *file = NULL;
    int64_t size = file_open(path, FILE_READ, &file) == 0 ? file_size(file) : 0;
    bytes = min_u64(bytes, (uint64_t)max_i64(size, 0));
    scan_init(scan, file, min_u64(at, bytes), bytes, true);
    free(path);
}

static void trim_scan_close(struct scan *scan)
{
    file_close(scan->file);
    scan_release(scan);
}

/* Call with rising offsets. */
static bool trim_log_has(struct stray_trim *trim, const struct batch *wanted)
{
    for (;;) {
        struct batch b;
        int got = trim->log_scan.file != NULL ? scan_next(&trim->log_scan, &b) : 0;
        if (got == 1 && b.base_offset >= wanted->base_offset) {
            return bytes_equal(b.raw, wanted->raw);
        }
        if (got < 0 || (got == 0 && trim->next_file == trim->n_files)) {
            return false;
        }
        if (got == 0) {
            const struct segment_file *next = &trim->files[trim->next_file++];
            uint64_t at = scan_seek(trim->log_dir, next->base, next->bytes,
                                    max_i64(next->base, wanted->base_offset));
            trim_scan_close(&trim->log_scan);
            trim_scan_open(&trim->log_scan, trim->log_dir, next->base, at, next->bytes);
        }
    }
}

/* Durably creates the segment `to_base` from the last `len` bytes of the segment `base`. */
static int trim_save_rest(const char *dir, int64_t base, uint64_t at, uint64_t len, int64_t to_base)
{
    char *from = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, base);
    char *to = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, to_base);
    char *temporary = mem_sprintf("%s/rest.tmp", dir);
    int error = backup_copy_file(from, at, temporary);
    if (error == 0 && (file_length(temporary) != (int64_t)len ||
                       (file_exists(to) && file_length(to) != (int64_t)len))) {
        error = -EIO; /* bytes are unreadable, or lie between this segment's batches and the next */
    }
    error = error == 0 ? file_rename(temporary, to) : error;
    error = error == 0 ? dir_sync(dir) : error;
    if (error != 0) {
        file_remove(temporary);
    }
    free(temporary);
    free(from);
    free(to);
    return error;
}

/* Advances equal_end. Returns true if the whole segment is equal. */
static bool trim_compare(struct stray_trim *trim, int64_t base)
{
    struct scan scan;
    struct batch b;
    uint64_t equal = 0;
    trim_scan_open(&scan, trim->path, base, 0, UINT64_MAX);
    scan.next_offset = base;
    while (equal < scan.limit) {
        trim->differs = scan_next(&scan, &b) != 1;
        if (trim->differs || batch_last_offset(&b) >= trim->limit) {
            break;
        }
        if (batch_last_offset(&b) >= trim->equal_end) {
            trim->differs = !trim_log_has(trim, &b);
            if (trim->differs) {
                break;
            }
            if (b.attributes & BATCH_TRANSACTIONAL) {
                producers_apply(&trim->txns, &b, 0);
            }
            trim->equal_end = batch_last_offset(&b) + 1;
        }
        equal = scan.at;
    }
    bool is_equal = scan.file != NULL && equal == scan.limit;
    trim_scan_close(&scan);
    return is_equal;
}

/* Returns the offset below which the first segment is not needed. Later segments are compared only
 * to find the markers of its transactions. */
static int64_t trim_find_cut(struct stray_trim *trim, const struct found_segment *found, size_t n)
{
    bool is_equal = trim_compare(trim, found[0].base);
    int64_t end = trim->equal_end;
    for (size_t i = 1; i < n && is_equal && backup_before_open_txns(&trim->txns, end) < end; i++) {
        is_equal = !found[i].swapping && trim_compare(trim, found[i].base);
    }
    return is_equal ? end : backup_before_open_txns(&trim->txns, end);
}

/* Returns true if the segment was removed, or replaced by its rest from `cut` on. */
static bool trim_segment(struct stray_trim *trim, int64_t base, int64_t cut)
{
    char *path = log_file_in(trim->path, LOG_FILE_SEGMENT, LOG_FILE_LIVE, base);
    int64_t end = base, len = file_length(path);
    uint64_t equal = backup_skip_below(trim->path, &end, cut), rest = (uint64_t)len - equal;
    struct disk_space space;
    free(path);

    /* A large rest is not copied for each small step of the new log. */
    if (len < 0 || equal == 0 || (!trim->differs && rest > max_u64(equal, TRIM_SMALL_BYTES))) {
        return false;
    }
    if (rest > 0 && dir_space(trim->path, &space) == 0 &&
        space.available < trim->spared_bytes + rest) {
        trim->wanted_bytes = rest;
        trim->available = space.available;
        return false;
    }
    return (rest == 0 || trim_save_rest(trim->path, base, equal, rest, end) == 0) &&
           segment_files_remove(trim->path, base, false) == 0;
}

static void trim_run(struct job *job)
{
    struct stray_trim *trim = container_of(job, struct stray_trim, job);
    struct found_segment *found;
    size_t n;
    if (scan_directory(trim->path, &found, &n) == 0 && n > 0 && !found[0].swapping) {
        producers_init(&trim->txns, 0);
        trim->has_trimmed = trim_segment(trim, found[0].base, trim_find_cut(trim, found, n));
        producers_release(&trim->txns);
    }
    if (trim->has_trimmed && n <= 2 && stray_measure(trim->path) == 0) {
        dir_remove_all(trim->path);
    }
    trim_scan_close(&trim->log_scan);
    free(found);
}

static void trim_done(struct job *job)
{
    struct stray_trim *trim = container_of(job, struct stray_trim, job);
    struct store *store = trim->store;
    struct stray_list *known = &store->strays.known;
    const struct stray_dir *dir = stray_dirs_find(store, text_of(trim->path));
    if (trim->has_trimmed) {
        stray_dirs_scan(store);
    } else if (dir != NULL && !store->strays.scanning && trim->wanted_bytes > 0) {
        known->items[dir - known->items].wanted_bytes = trim->wanted_bytes;
        store->space.available = min_u64(store->space.available, trim->available);
    } else if (dir != NULL && !store->strays.scanning) {
        known->items[dir - known->items].compared = trim->differs ? INT64_MAX : trim->limit;
    }
    store->strays.is_trimming = false;
    free(trim->files);
    free(trim->path);
    free(trim->log_dir);
    free(trim);
    store_job_end(store);
}

/* A trim frees space, so it may borrow half of the space that appends leave free. */
static uint64_t trim_spared_bytes(const struct store *store)
{
    return room_kept(store) / 2;
}

/* Returns false if the partition's log has nothing new to compare with the stray. A suffix that was
 * copied for a truncation equals the log until that truncation, and a kept range is meant to
 * outlast the log. The source of a restore must not change, also while it is interrupted. */
static bool trim_start(struct store *store, const struct stray_dir *dir)
{
    struct log *log = store_find(store, &dir->topic_id, dir->partition);
    if (log == NULL || log->has_kept_suffix || log->damage != NULL || log->start > dir->start ||
        discard_is_kept_range(dir) || grace_is_held(store, dir) || !list_empty(&log->ops)) {
        return false;
    }
    if (dir->wanted_bytes > 0 &&
        store->space.available < trim_spared_bytes(store) + dir->wanted_bytes) {
        return false;
    }
    int64_t written =
        writer_has_unwritten(log) ? tail_entry(&log->tail, log->tail.written)->base : log->end;
    int64_t limit = min_i64(min_i64(log->high_watermark, written), dir->end);
    if (limit <= max_i64(dir->compared, dir->start) || discards_work_on(log)) {
        return false;
    }
    struct stray_trim *trim = mem_alloc(sizeof *trim);
    *trim = (struct stray_trim){ .store = store,
                                 .path = mem_strdup(dir->path),
                                 .log_dir = log_dir_path(log),
                                 .equal_end = dir->start,
                                 .spared_bytes = trim_spared_bytes(store),
                                 .limit = limit,
                                 .files = mem_zalloc_array(log->n_segments, sizeof *trim->files) };
    for (uint32_t i = 0; i < log->n_segments; i++) {
        if (log_segment_end(log, i) > dir->start) {
            trim->files[trim->n_files++] =
                (struct segment_file){ log->segments[i]->base, log->segments[i]->written };
        }
    }
    store_job_start(store, &trim->job, trim_run, trim_done);
    return true;
}

bool stray_trim_is_due(const struct store *store)
{
    const struct stray_dirs *strays = &store->strays;
    return strays->is_trimming || (strays->trims_at <= store->stats.checkpoints &&
                                   loop_now_ns(store->loop) >= strays->read_until_ns);
}

void stray_trim_work(struct store *store)
{
    struct stray_dirs *strays = &store->strays;
    if (!stray_trim_is_due(store) || strays->is_trimming || strays->scanning || strays->outdated ||
        !store_takes_changes(store)) {
        return;
    }
    for (size_t i = 0; i < strays->known.n; i++) {
        const struct stray_dir *dir = &strays->known.items[i];
        if (dir->terms.kind == STRAY_KIND_SET_ASIDE && trim_start(store, dir)) {
            strays->is_trimming = true;
            return;
        }
    }
    strays->trims_at = store->stats.checkpoints + 1;
}
