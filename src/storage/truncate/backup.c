/* The backup files of logs that are being fetched again (chronik/storage/backup.h).
 *
 * They are in a directory whose name ends with -stray, with a mark file:
 *
 *     from=0
 *     to=1234         struct backup_range
 *
 * Jobs do all file work. A crash may leave segments or a directory that were about to be removed;
 * the next start finds both. */
#include "storage/internal.h"

#include "storage/segment/scan.h"
#include "log_op_job.h"

#include <chronik/base/properties.h>

#include <errno.h>
#include <inttypes.h>

static const char MARK[] = "chronik-kept";

struct backup {
    struct list link; /* in store->backups */
    struct uuid topic_id;
    int32_t partition;
    char *dir;
    struct backup_range range;
    int64_t next; /* the new log has passed another segment once it reaches this offset */
    bool trimming;
};

static bool backup_is_of(const struct backup *backup, const struct log *log)
{
    return backup->partition == log->partition && uuid_equal(&backup->topic_id, &log->topic_id);
}

static struct backup *backup_of(const struct log *log)
{
    list_each (link, (struct list *)&log->store->backups) {
        struct backup *backup = container_of(link, struct backup, link);
        if (backup_is_of(backup, log)) {
            return backup;
        }
    }
    return NULL;
}

const char *log_backup_dir(const struct log *log)
{
    const struct backup *backup = backup_of(log);
    return backup != NULL ? backup->dir : NULL;
}

static void backup_free(struct backup *backup)
{
    list_remove(&backup->link);
    free(backup->dir);
    free(backup);
}

void backup_release(struct store *store)
{
    list_each (link, &store->backups) {
        backup_free(container_of(link, struct backup, link));
    }
}

/* ---- marks ------------------------------------------------------------------------------------*/

static char *backup_mark_path(const char *dir)
{
    return mem_sprintf("%s/%s", dir, MARK);
}

int backup_mark(const char *dir, const struct backup_range *range)
{
    char *path = backup_mark_path(dir);
    struct buf content = { 0 };
    int error = 0;
    if (range != NULL) {
        buf_printf(&content, "from=%" PRId64 "\nto=%" PRId64 "\n", range->from, range->to);
        error = file_replace(path, buf_bytes(&content));
        error = error == -ENOENT ? 0 : error; /* the damage was a missing directory */
    } else if (file_exists(path)) {
        error = file_remove(path);
        error = error == 0 ? dir_sync(dir) : error;
    }
    buf_release(&content);
    free(path);
    return error;
}

static bool backup_read_mark(const char *dir, struct backup_range *ret)
{
    char *path = backup_mark_path(dir);
    struct buf content = { 0 };
    struct arena arena;
    struct text key, value;
    bool marked = file_load(path, KIB(4), &content) == 0;
    struct properties properties = { .rest = text_part((char *)content.data, content.len) };
    arena_init(&arena, 0);
    while (marked && properties_next(&properties, &arena, &key, &value)) {
        int64_t *to = text_is(key, "from") ? &ret->from : text_is(key, "to") ? &ret->to : NULL;
        marked = to == NULL || text_to_i64(value, to);
    }
    arena_release(&arena);
    buf_release(&content);
    free(path);
    return marked;
}

bool backup_is_marked(const char *dir)
{
    struct backup_range range;
    return backup_read_mark(dir, &range);
}

static void backup_put(struct store *store, const struct backup *from)
{
    struct backup *backup = mem_alloc(sizeof *backup);
    *backup = *from;
    list_init(&backup->link);
    list_push_back(&store->backups, &backup->link);
}

void backup_load(struct store *store, const char *name)
{
    struct log_dir_name parsed;
    struct backup backup = { .dir = store_file_path(store, name) };
    if (log_dir_parse(text_of(name), &parsed) && backup_read_mark(backup.dir, &backup.range) &&
        log_dir_id(backup.dir, &backup.topic_id) == 0) {
        backup.partition = parsed.partition;
        backup_put(store, &backup);
    } else {
        free(backup.dir);
    }
}

struct backup_range backup_range_of(const struct log *log)
{
    return (struct backup_range){ max_i64(log->compacted, log->purged), log->high_watermark };
}

void backup_add(const struct log *log, const char *dir, const struct backup_range *range)
{
    const struct backup backup = { .topic_id = log->topic_id,
                                   .partition = log->partition,
                                   .dir = mem_strdup(dir),
                                   .range = *range };
    backup_put(log->store, &backup);
}

/* ---- copies -----------------------------------------------------------------------------------*/

/* Returns true if the error shows that there is nothing to copy, unlike a lack of descriptors. */
static bool backup_is_unreadable(int error)
{
    return error == -ENOENT || error == -EIO;
}

int backup_copy_file(const char *from_path, uint64_t position, const char *to_path)
{
    struct file *from = NULL, *to = NULL;
    struct buf piece = { 0 };
    uint64_t at = 0;
    int64_t got = 1;
    int error = file_open(from_path, FILE_READ, &from);
    if (error != 0) {
        return backup_is_unreadable(error) ? 0 : error;
    }
    error = file_open(to_path, FILE_WRITE | FILE_CREATE | FILE_TRUNCATE, &to);
    while (error == 0 && got > 0) {
        buf_clear(&piece);
        got = file_read_at(from, buf_reserve(&piece, MIB(1)), MIB(1), position + at);
        error = got > 0 ? file_write_at(to, piece.data, (size_t)got, at) : 0;
        at += got > 0 ? (uint64_t)got : 0;
    }
    error = error == 0 ? file_sync(to) : error;
    buf_release(&piece);
    file_close(from);
    file_close(to);
    return error;
}

uint64_t backup_skip_below(const char *dir, int64_t *base, int64_t offset)
{
    char *path = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, *base);
    struct file *file = NULL;
    uint64_t position = 0;
    if (*base < offset && file_open(path, FILE_READ, &file) == 0) {
        uint64_t bytes = (uint64_t)max_i64(file_size(file), 0);
        struct scan scan;
        struct batch b;
        scan_init(&scan, file, scan_seek(dir, *base, bytes, offset - 1), bytes, true);
        scan.next_offset = *base;
        while (scan_next(&scan, &b) == 1 && batch_last_offset(&b) < offset) {
            *base = batch_last_offset(&b) + 1;
            position = scan.at;
        }
        scan_release(&scan);
        file_close(file);
    }
    free(path);
    return position;
}

int64_t backup_before_open_txns(const struct producers *producers, int64_t offset)
{
    size_t n = 0;
    struct producer_txn *open = producers != NULL ? producers_txns(producers, &n) : NULL;
    offset = n > 0 ? min_i64(offset, open[0].first) : offset;
    free(open);
    return offset;
}

/* Returns true unless the segment is readable from `offset` on, and has no marker there. */
static bool backup_may_have_marker(const char *dir, const struct segment_file *segment,
                                   int64_t offset)
{
    char *path = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, segment->base);
    struct file *file = NULL;
    int got = file_open(path, FILE_READ, &file);
    if (got == 0) {
        int64_t base = segment->base;
        struct scan scan;
        struct batch b;
        scan_init(&scan, file, backup_skip_below(dir, &base, offset), segment->bytes, false);
        while ((got = scan_next(&scan, &b)) == 1 && (b.attributes & BATCH_CONTROL) == 0) {
        }
        scan_release(&scan);
        file_close(file);
    }
    free(path);
    return got != 0;
}

/* Returns the first offset of the transactions that are open at `offset`, or `offset` if none is.
 * Returns 0 if they are unknown. */
static int64_t backup_open_since(const char *dir, const struct segment_file *files, size_t n,
                                 int64_t offset)
{
    struct producers *producers = NULL;
    bool has_bad_crc = false;
    int error = producers_rebuild(dir, files, n, files[0].base, NULL, offset, 0, 0, &producers,
                                  &has_bad_crc);
    offset = error == 0 && !has_bad_crc ? backup_before_open_txns(producers, offset) : 0;
    producers_free(producers);
    return offset;
}

/* Sets both results even after an error. The caller frees the list. */
static int backup_list_files(const char *dir, struct segment_file **files, size_t *n)
{
    struct found_segment *found;
    int error = scan_directory(dir, &found, n);
    *files = mem_zalloc_array(*n + 1, sizeof **files);
    for (size_t i = 0; i < *n; i++) {
        char *path = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, found[i].base);
        (*files)[i] =
            (struct segment_file){ found[i].base, (uint64_t)max_i64(file_length(path), 0) };
        free(path);
    }
    free(found);
    return error;
}

/* A marker in the copy may commit earlier records that the other history aborts. So the copy begins
 * with the transactions that are open at the offset, or with the log if those are unknown. */
static int64_t backup_widen(const char *dir, int64_t offset)
{
    struct segment_file *files;
    size_t n;
    bool has_marker = backup_list_files(dir, &files, &n) != 0;
    for (size_t i = 0; i < n && !has_marker; i++) {
        has_marker = (i + 1 == n || files[i + 1].base > offset) &&
                     backup_may_have_marker(dir, &files[i], offset);
    }
    if (has_marker) {
        offset = backup_open_since(dir, files, n, offset);
    }
    free(files);
    return offset;
}

static int backup_link_file(const struct backup_links *links, const struct segment_file *file)
{
    char *from = log_file_in(links->dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, file->base);
    char *to = log_file_in(links->to_dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, file->base);
    struct disk_space space;
    int error = file_link(from, to);
    if (links->is_only_copy && error != 0 && !backup_is_unreadable(error) &&
        !file_error_is_full(error)) { /* the file system has no hard links */
        bool lacks_room = dir_space(links->to_dir, &space) == 0 &&
                          space.available < links->spared_bytes + file->bytes;
        error = lacks_room ? -ENOSPC : backup_copy_file(from, 0, to);
    }
    free(from);
    free(to);
    return error == -ENOENT ? 0 : error;
}

int backup_link(struct backup_links *links)
{
    struct segment_file *files;
    size_t n, after = 0;
    int error = backup_list_files(links->dir, &files, &n);
    while (after < n && files[after].base < links->limit &&
           (files[after].base < links->end ||
            (links->is_only_copy &&
             backup_open_since(links->dir, files, n, files[after].base) < links->end))) {
        after++;
    }
    if (links->is_only_copy && n > 0 && links->start > files[0].base) {
        links->start = backup_open_since(links->dir, files, n, links->start);
    }
    if (error == 0 || backup_is_unreadable(error)) {
        error = log_dir_make(links->to_dir, links->topic_id, links->to_dir);
    }
    for (size_t i = 0; i < after && error == 0; i++) {
        if (i + 1 == n || files[i + 1].base > links->start) {
            int64_t end = i + 1 < n ? files[i + 1].base : links->limit;
            error = backup_link_file(links, &files[i]);
            links->bytes += files[i].bytes;
            links->own_bytes += end <= links->end ? files[i].bytes : 0;
        }
    }
    links->limit = after < n ? min_i64(links->limit, files[after].base) : links->limit;
    free(files);
    return error == 0 ? log_dir_sync(links->to_dir) : error;
}

/* Goes from the last segment back to the one with the offset. A .swap file is output that a
 * compaction has abandoned: the segments that it was to replace are copied. */
int backup_copy(const char *dir, const char *to_dir, const struct uuid *topic_id, int64_t offset)
{
    struct dir_entry *entries = NULL;
    size_t n = 0;
    int64_t base = INT64_MAX;
    offset = backup_widen(dir, offset);
    int error = dir_list(dir, &entries, &n);
    if (error == 0 || backup_is_unreadable(error)) {
        error = log_dir_make(to_dir, topic_id, to_dir);
    }
    for (size_t i = n; i > 0 && base > offset && error == 0; i--) {
        struct log_file_name name;
        if (!log_file_parse(text_of(entries[i - 1].name), &name) || name.kind != LOG_FILE_SEGMENT ||
            name.state != LOG_FILE_LIVE) {
            continue;
        }
        base = name.offset;
        char *from = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, base);
        uint64_t position = backup_skip_below(dir, &base, offset);
        char *to = log_file_in(to_dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, base);
        error = backup_copy_file(from, position, to);
        free(from);
        free(to);
    }
    dir_list_free(entries, n);
    return error == 0 ? log_dir_sync(to_dir) : error;
}

/* ---- removal ----------------------------------------------------------------------------------*/

struct backup_job {
    struct job job;
    struct store *store;
    char *dir, *to_dir; /* `to_dir`: the new name of a directory to be removed, or NULL */
    int64_t passed;     /* segments below this offset are removed */
    int64_t next;       /* out: the end of the first remaining segment */
    char *topic;        /* of a directory that gets a grace period, with `terms` */
    struct stray_terms terms;
};

static void backup_start(struct store *store, struct backup_job *job, void (*run)(struct job *job),
                         void (*done)(struct job *job))
{
    job->store = store;
    store_job_start(store, &job->job, run, done);
}

static void backup_end(struct backup_job *job)
{
    struct store *store = job->store;
    free(job->dir);
    free(job->to_dir);
    free(job->topic);
    free(job);
    store_job_end(store);
}

/* The last segment stays, since its end is unknown. */
static void backup_run_trim(struct job *job)
{
    struct backup_job *trim = container_of(job, struct backup_job, job);
    struct found_segment *found;
    size_t n;
    trim->next = INT64_MAX;
    int error = scan_directory(trim->dir, &found, &n);
    for (size_t i = 0; i + 1 < n && error == 0; i++) {
        if (found[i + 1].base > trim->passed) {
            trim->next = found[i + 1].base;
            break;
        }
        error = segment_files_remove(trim->dir, found[i].base, false);
    }
    free(found);
}

static void backup_trimmed(struct job *job)
{
    struct backup_job *trim = container_of(job, struct backup_job, job);
    list_each (link, &trim->store->backups) {
        struct backup *backup = container_of(link, struct backup, link);
        if (strcmp(backup->dir, trim->dir) == 0) {
            backup->next = trim->next;
            backup->trimming = false;
        }
    }
    backup_end(trim);
}

void backup_trim(struct store *store)
{
    list_each (link, &store->backups) {
        struct backup *backup = container_of(link, struct backup, link);
        const struct log *log = store_find(store, &backup->topic_id, backup->partition);
        struct stray_terms terms;
        if (log != NULL && !store_is_short_of_space(store) &&
            grace_begin(log, STRAY_KIND_REPLICA, &terms)) {
            continue;
        }
        if (log != NULL && log->damage == NULL && log->durable_end >= backup->next &&
            log->durable_end > log->start && !backup->trimming) {
            struct backup_job *trim = mem_zalloc(sizeof *trim);
            trim->dir = mem_strdup(backup->dir);
            trim->passed = log->durable_end;
            backup->trimming = true;
            backup_start(store, trim, backup_run_trim, backup_trimmed);
        }
    }
}

static void backup_run_drop(struct job *job)
{
    struct backup_job *drop = container_of(job, struct backup_job, job);
    bool has_grace = drop->topic != NULL &&
                     stray_write_terms(drop->dir, drop->dir, text_of(drop->topic), 0,
                                       "the replica was fetched again", &drop->terms) == 0 &&
                     backup_mark(drop->dir, NULL) == 0;
    if (has_grace || file_rename(drop->dir, drop->to_dir) != 0) {
        free(drop->to_dir);
        drop->to_dir = NULL; /* after a failure, the next start tries again */
    }
}

static void backup_dropped(struct job *job)
{
    struct backup_job *drop = container_of(job, struct backup_job, job);
    if (drop->to_dir != NULL) {
        remove_directory(drop->store, drop->to_dir);
        drop->to_dir = NULL;
    } else {
        stray_dirs_scan(drop->store);
    }
    backup_end(drop);
}

void log_drop_backup(struct log *log)
{
    struct backup *backup;
    while ((backup = backup_of(log)) != NULL) {
        struct backup_job *drop = mem_zalloc(sizeof *drop);
        drop->dir = mem_strdup(backup->dir);
        drop->to_dir = log_renamed_path(log, LOG_DIR_DELETE);
        if (grace_begin(log, STRAY_KIND_REPLICA, &drop->terms)) {
            drop->topic = mem_strdup(log->topic);
        }
        backup_free(backup);
        backup_start(log->store, drop, backup_run_drop, backup_dropped);
    }
}

static void backup_run_leave(struct job *job)
{
    backup_mark(container_of(job, struct backup_job, job)->dir, NULL);
}

static void backup_left(struct job *job)
{
    struct backup_job *leave = container_of(job, struct backup_job, job);
    stray_dirs_scan(leave->store);
    backup_end(leave);
}

void log_leave_backup(struct log *log)
{
    struct backup *backup;
    while ((backup = backup_of(log)) != NULL) {
        struct backup_job *leave = mem_zalloc(sizeof *leave);
        leave->dir = mem_strdup(backup->dir);
        backup_free(backup);
        backup_start(log->store, leave, backup_run_leave, backup_left);
    }
}

/* ---- reading ----------------------------------------------------------------------------------*/

struct backup_source {
    char *dir;
    struct backup_range range;
};

struct backup_reading {
    struct job job;
    struct store *store;
    struct backup_read *read; /* NULL: cancelled */
    struct backup_source *sources;
    size_t n_sources, cap_sources;
    int64_t offset;
    bool or_later;
    bool is_start; /* the offset is the start of an empty log, which may lie within a batch */
    int32_t epoch;
    int64_t epoch_end;
    uint64_t max_bytes;
    struct buf batches;
};

/* Reads the next valid batch. With `pass`, damaged batches are skipped; their own last offset
 * cannot be trusted. */
static bool backup_next(struct scan *scan, bool pass, struct batch *ret)
{
    int got = scan_next(scan, ret);
    while (got == -EBADMSG && pass && scan_pass(scan)) {
        got = scan_next(scan, ret);
    }
    return got == 1;
}

/* Collects consecutive whole batches, starting with the one that begins at the offset or, with
 * `or_later`, with the next one. */
static void backup_take(struct backup_reading *r, const struct backup_source *source,
                        struct file *file, uint64_t position)
{
    int64_t next = r->offset;
    struct scan scan;
    struct batch b;
    scan_init(&scan, file, position, (uint64_t)max_i64(file_size(file), 0), true);
    while (backup_next(&scan, r->batches.len == 0, &b)) {
        int64_t last = batch_last_offset(&b);
        bool first = r->batches.len == 0, skips = first && r->or_later;
        bool whole = b.base_offset == next || (b.base_offset > next ? skips : first && r->is_start);
        bool shared =
            last < source->range.to || (b.leader_epoch == r->epoch && last < r->epoch_end);
        if (last < r->offset || (skips && !whole)) {
            continue;
        }
        if (!whole || !shared || (!first && r->batches.len + b.raw.len > r->max_bytes)) {
            break;
        }
        buf_put(&r->batches, b.raw.data, b.raw.len);
        next = last + 1;
    }
    scan_release(&scan);
}

static void backup_look_into_segment(struct backup_reading *r, const struct backup_source *source,
                                     const struct found_segment *found)
{
    enum log_file_state state = found->swapping ? LOG_FILE_SWAP : LOG_FILE_LIVE;
    char *path = log_file_in(source->dir, LOG_FILE_SEGMENT, state, found->base);
    struct file *file = NULL;
    uint64_t position = scan_seek(source->dir, found->base, UINT32_MAX, r->offset);
    if (file_open(path, FILE_READ, &file) == 0) {
        backup_take(r, source, file, position);
    }
    if (file != NULL && r->batches.len == 0 && position > 0) {
        backup_take(r, source, file, 0);
    }
    file_close(file);
    free(path);
}

static void backup_look_into(struct backup_reading *r, const struct backup_source *source)
{
    struct found_segment *found;
    size_t n, i = 0;
    int error = scan_directory(source->dir, &found, &n);
    while (i + 1 < n && found[i + 1].base <= r->offset) {
        i++;
    }
    if (error == 0 && i < n && r->offset >= source->range.from) {
        do {
            backup_look_into_segment(r, source, &found[i++]);
        } while (i < n && r->or_later && r->batches.len == 0);
    }
    free(found);
}

static void backup_run_read(struct job *job)
{
    struct backup_reading *r = container_of(job, struct backup_reading, job);
    for (size_t i = 0; i < r->n_sources && r->batches.len == 0; i++) {
        backup_look_into(r, &r->sources[i]);
    }
}

static void backup_has_read(struct job *job)
{
    struct backup_reading *r = container_of(job, struct backup_reading, job);
    struct store *store = r->store;
    if (r->read != NULL) {
        r->read->op = NULL;
        r->read->batches = r->batches;
        r->read->done(r->read, r->batches.len > 0 ? 0 : -ENOENT);
    } else {
        buf_release(&r->batches);
    }
    for (size_t i = 0; i < r->n_sources; i++) {
        free(r->sources[i].dir);
    }
    free(r->sources);
    free(r);
    store_job_end(store);
}

int log_read_backup(struct log *log, struct backup_read *read)
{
    struct store *store = log->store;
    struct backup_reading *r = mem_zalloc(sizeof *r);
    *r = (struct backup_reading){ .store = store,
                                  .read = read,
                                  .offset = read->offset,
                                  .or_later = read->or_later,
                                  .is_start = read->offset == log->start && log->start == log->end,
                                  .epoch = read->epoch,
                                  .epoch_end = read->epoch_end,
                                  .max_bytes = read->max_bytes };
    list_each (link, &store->backups) {
        const struct backup *backup = container_of(link, struct backup, link);
        if (backup_is_of(backup, log)) {
            r->sources =
                mem_grow(r->sources, &r->cap_sources, r->n_sources + 1, sizeof *r->sources);
            r->sources[r->n_sources++] =
                (struct backup_source){ mem_strdup(backup->dir), backup->range };
        }
    }
    read->batches = (struct buf){ 0 };
    read->op = r;
    store_job_start(store, &r->job, backup_run_read, backup_has_read);
    return -EINPROGRESS;
}

void log_read_backup_cancel(struct backup_read *read)
{
    struct backup_reading *r = read->op;
    if (r != NULL) {
        r->read = NULL;
        read->op = NULL;
    }
}
