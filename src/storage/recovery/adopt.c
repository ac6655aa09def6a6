/* Adopting a directory without a chronikd checkpoint: Apache Kafka's, or one whose checkpoint is
 * lost.
 *
 * A log of a cleanly stopped Kafka is taken from its indexes if possible (adopt_indexed.c). In any
 * other log, every segment is read from end to end and must hold valid batches with rising offsets,
 * in files named by offset. Indexes, epochs and producer state are rebuilt. If Kafka did not stop
 * cleanly, an invalid end at or above its recovery point is a torn write and is truncated, and an
 * interrupted compaction is completed. Any other invalid data is damage: it stays in the file, the
 * batches before it are served, and the log is marked as damaged. */
#include "recover.h"

#include "storage/truncate/log_op_job.h"
#include "storage/transactions/log_txns.h"

#include <chronik/base/crc32c.h>

#include <errno.h>

struct adoption {
    struct recovery *r;
    bool stopped_cleanly;
    bool uses_indexes; /* Kafka has stopped cleanly, and chronikd has never used the directory */
    struct store_progress progress;
    struct buf points, starts, watermarks, compacted; /* Kafka's offset checkpoints */
};

/* ---- Kafka's files ----------------------------------------------------------------------------*/

static int adopt_load(struct recovery *r, const char *name, struct buf *to)
{
    char *path = store_file_path(r->store, name);
    int error = file_load(path, MIB(256), to);
    error = error == -ENOENT ? 0 : error;
    if (error != 0) {
        recovery_fail(r, error, "%s cannot be read", path);
    }
    free(path);
    return error;
}

/* The offset of a partition in one of these files, or -1. */
static int64_t adopt_offset_in(const struct buf *file, const struct log *log)
{
    return offset_checkpoint_find(buf_bytes(file), log->topic, log->partition);
}

/* ---- one segment ------------------------------------------------------------------------------*/

static int write_file(const char *path, const struct buf *content)
{
    struct file *file;
    int error = file_open(path, FILE_WRITE | FILE_CREATE | FILE_TRUNCATE, &file);
    if (error == 0) {
        error = file_write_at(file, content->data, content->len, 0);
        if (error == 0) {
            error = file_sync(file);
        }
        file_close(file);
    }
    return error;
}

/* Writes the index files, and drops the indexes from memory. */
static int save_indexes(const struct log *log, struct segment *segment)
{
    char *index = log_file_path(log, LOG_FILE_INDEX, segment->base);
    char *times = log_file_path(log, LOG_FILE_TIME_INDEX, segment->base);
    struct buf content = { 0 };
    struct index_saved saved, time_saved;
    segment_save_index(segment, &content, &saved);
    int error = write_file(index, &content);
    buf_clear(&content);
    segment_save_times(segment, &content, &time_saved);
    if (error == 0) {
        error = write_file(times, &content);
    }
    if (error == 0) {
        segment->saved = saved;
        segment->time_saved = time_saved;
        segment->has_index_files = true;
        segment_drop_index(segment);
    }
    buf_release(&content);
    free(index);
    free(times);
    return error;
}

/* Leader epochs fall if Kafka's controller once lost its state and began to count again. A lower
 * epoch is raised to the previous one, in the file too, which is possible because no CRC covers
 * it. */
static int raise_epoch(const struct log *log, struct file *file, uint64_t position, struct batch *b)
{
    enum { EPOCH_AT = 12 };
    uint8_t epoch[4];
    int32_t last = epochs_last(&log->epochs);
    if (b->leader_epoch >= last) {
        return 0;
    }
    b->leader_epoch = last;
    store_be32(epoch, (uint32_t)last);
    return file_write_at(file, epoch, sizeof epoch, position + EPOCH_AT);
}

/* Scans a segment from its known end on; `*ret_rest` is the number of invalid bytes at its end. */
static int scan_segment(struct adoption *a, struct log *log, struct segment *segment,
                        struct file *file, uint64_t *ret_rest)
{
    int64_t len = file_size(file);
    struct scan scan;
    struct batch b;
    int found;
    if (len < 0) {
        return (int)len;
    }
    scan_init(&scan, file, segment->bytes, (uint64_t)len, true);
    scan.next_offset = max_i64(segment->base, log->end);
    while ((found = scan_next(&scan, &b)) == 1) {
        if (batch_last_offset(&b) - segment->base > INT32_MAX) {
            found = -EBADMSG;
            break;
        }
        int error = raise_epoch(log, file, segment->bytes, &b);
        if (error != 0) {
            found = error;
            break;
        }
        recovery_add_batch(a->r, log, &b);
    }
    segment->written = segment->bytes;
    segment->has_file = true;
    *ret_rest = (uint64_t)len - segment->bytes;
    scan_release(&scan);
    return found == -EBADMSG ? 0 : found;
}

/* Converts the rest of the segment to batches if it holds messages of formats 0 and 1. Returns 1 if
 * so, else 0 or -errno. */
static int adopt_convert(struct adoption *a, const struct log *log, const struct segment *segment)
{
    char *dir = log_dir_path(log);
    int32_t epoch = (int32_t)max_i64(epochs_last(&log->epochs), 0);
    int64_t n = recovery_convert(dir, segment->base, segment->bytes, epoch);
    int error = n > 0 ? segment_file_replace(dir, segment->base) : (int)n;
    if (error != 0) {
        recovery_fail(a->r, error,
                      "%s has messages of formats 0 and 1, which become batches, and cannot be "
                      "written",
                      dir);
    }
    free(dir);
    return error != 0 ? error : n > 0;
}

/* Opens the file of a segment and reads it. */
static int adopt_read(struct adoption *a, struct log *log, struct segment *segment,
                      struct file **ret_file, uint64_t *ret_rest, bool *ret_converted)
{
    char *path = log_file_path(log, LOG_FILE_SEGMENT, segment->base);
    int error, converted = 1;
    while (converted == 1) {
        file_close(*ret_file);
        *ret_file = NULL;
        error = file_open(path, FILE_READ | FILE_WRITE, ret_file);
        error = error == 0 ? scan_segment(a, log, segment, *ret_file, ret_rest) : error;
        converted = error == 0 && *ret_rest > 0 ? adopt_convert(a, log, segment) : 0;
        *ret_converted |= converted == 1;
    }
    free(path);
    return error != 0 ? error : converted;
}

/* Adopts one segment. `*ret_torn`: it ends in a torn write, and later segments are void.
 * `*ret_converted`: it was rewritten, possibly as several segments. */
static int adopt_segment(struct adoption *a, struct log *log, int64_t base, bool *ret_torn,
                         bool *ret_converted)
{
    struct segment *segment = log_add_segment(log, base);
    char *path = log_file_path(log, LOG_FILE_SEGMENT, base);
    struct file *file = NULL;
    uint64_t rest = 0;
    int error = adopt_read(a, log, segment, &file, &rest, ret_converted);
    if (error == 0 && rest > 0) {
        int64_t point = adopt_offset_in(&a->points, log);
        if (a->stopped_cleanly || a->r->damage != NULL || point > log->end) {
            log_damaged(log, "%s does not verify from byte %llu on", path,
                        (unsigned long long)segment->bytes);
        } else {
            /* Without a recovery point nothing proves that the rest was never durable. */
            error = point < 0 ? recover_keep_suffix(a->r, log) : 0;
            error = error == 0 ? file_truncate(file, segment->bytes) : error;
            *ret_torn = true;
        }
    }
    if (error == 0) {
        error = file_sync(file);
    }
    file_close(file);
    if (error == 0) {
        segment_close(segment);
        error = save_indexes(log, segment);
    }
    free(path);
    return error;
}

/* ---- one log ----------------------------------------------------------------------------------*/

/* Drops an empty last segment; the next append creates it again. A damaged one is renamed, to keep
 * its contents. */
static int drop_empty(struct log *log)
{
    struct segment *last = log_last_segment(log);
    int error = 0;
    if (last != NULL && last->bytes == 0) {
        if (log->damage != NULL) {
            char *path = log_file_path(log, LOG_FILE_SEGMENT, last->base);
            char *aside = mem_sprintf("%s.damaged", path);
            error = file_rename(path, aside);
            free(aside);
            free(path);
        }
        log->end = max_i64(log->end, last->base);
        log_take_segments(log, log->n_segments - 1, 1);
    }
    last = log_last_segment(log);
    if (last != NULL) {
        last->closed = log->damage != NULL; /* so that bytes after its end are not overwritten */
    }
    return error;
}

static void set_offsets(struct adoption *a, struct log *log)
{
    int64_t start = adopt_offset_in(&a->starts, log),
            watermark = adopt_offset_in(&a->watermarks, log);
    int64_t first = log->n_segments > 0 ? log->segments[0]->base : log->end;
    log_set_start(log, max_i64(start, first));
    if (log->start > log->end) {
        log_take_segments(log, 0, log->n_segments);
        log->end = log->start;
    }
    log->durable_end = log->end;
    log->compacted = max_i64(0, min_i64(adopt_offset_in(&a->compacted, log), log->end));
    log->high_watermark = max_i64(log->start, min_i64(watermark, log->end));
    epochs_trim(&log->epochs, log->start);
}

static int adopt_segments(struct adoption *a, struct log *log)
{
    char *dir = log_dir_path(log);
    bool torn = false, changed = true;
    size_t n = 0, i = 0;
    struct found_segment *found = NULL;
    int error = 0;
    while (error == 0 && !torn && (changed || i < n)) {
        if (changed) {
            free(found);
            error = scan_directory(dir, &found, &n);
            changed = false;
            continue;
        }
        error = found[i].swapping ? segment_file_replace(dir, found[i].base) : 0;
        if (error == 0) {
            error = adopt_segment(a, log, found[i++].base, &torn, &changed);
        }
        progress_publish(a->r->store, &a->progress, log_size(log));
    }
    free(found);
    free(dir);
    return error;
}

/* Topics had no ids before Kafka 2.8. Every node derives the same id from cluster id and topic
 * name. */
static struct uuid adopt_make_id(const struct recovery *r, struct text topic)
{
    uint8_t bytes[16];
    char *name = mem_sprintf("%s/%.*s", r->store->identity.cluster_id, TEXT_ARG(topic));
    store_be64(bytes, hash_bytes(0, name, strlen(name)));
    store_be64(bytes + 8, hash_bytes(1, name, strlen(name)));
    free(name);
    return uuid_from_random(bytes);
}

/* Finds the directory's topic id. Returns 1; 0 if it has none and is skipped; or -errno. */
static int adopt_id(struct adoption *a, const char *dir, struct text topic, struct uuid *ret_id)
{
    char *name = mem_sprintf("%s/%s", dir, FILE_PARTITION_METADATA);
    char *path = store_file_path(a->r->store, name);
    struct buf metadata = { 0 };
    int error = adopt_load(a->r, name, &metadata); /* an error must not drop the log */
    bool known = error == 0 && partition_metadata_decode(buf_bytes(&metadata), ret_id) == 0;
    if (error == 0 && !known && a->r->damage == NULL && !file_exists(path)) {
        *ret_id = adopt_make_id(a->r, topic);
        partition_metadata_encode(ret_id, &metadata);
        error = file_replace(path, buf_bytes(&metadata));
        known = error == 0;
        if (error != 0) {
            recovery_fail(a->r, error, "%s cannot be written", path);
        }
    }
    buf_release(&metadata);
    free(path);
    free(name);
    return error != 0 ? error : known;
}

/* Returns true if the directory has no topic id, as after a power cut, and is that of a log in the
 * checkpoint. Adopting it would give its files to two logs. */
static bool adopt_is_known_by_name(struct store *store, const char *dir,
                                   const struct log_dir_name *name)
{
    char *path = store_file_path(store, dir);
    struct uuid id;
    bool has_id = log_dir_id(path, &id) == 0;
    free(path);
    if (has_id) {
        return false;
    }
    map_each (node, &store->logs) {
        const struct log *log = container_of(node, struct log, node);
        if (log->partition == name->partition &&
            store_names_match(store, name->topic, log_topic(log))) {
            return true;
        }
    }
    return false;
}

static struct log *adopt_new_log(struct adoption *a, const struct log_dir_name *name,
                                 const struct uuid *id)
{
    const struct log_config config = LOG_CONFIG_UNKNOWN;
    struct log *log = log_new(a->r->store, id, name->topic, name->partition, &config);
    log->has_dir = true;
    check(recovery_add_log(a->r, log));
    return log;
}

static int adopt_files(struct adoption *a, const struct log_dir_name *name, const struct uuid *id)
{
    struct log *log = adopt_new_log(a, name, id);
    int indexed = a->uses_indexes ? adopt_indexed(a->r, log, adopt_offset_in(&a->starts, log),
                                                  adopt_offset_in(&a->points, log))
                                  : 0;
    int error = indexed < 0 ? indexed : 0;
    if (indexed == 0) {
        recovery_drop_log(a->r, log);
        log = adopt_new_log(a, name, id);
        error = adopt_segments(a, log);
        a->progress.n_scanned += log_size(log) > 0;
    }
    error = error == 0 ? drop_empty(log) : error;
    error = error == 0 && log->damage == NULL ? recover_remove_leftovers(log) : error;
    if (error != 0) {
        char *dir = log_dir_path(log);
        recovery_fail(a->r, error, "the segments in %s cannot be read", dir);
        free(dir);
    }
    error = error == 0 && indexed == 0 ? recovery_rebuild_producers(a->r, log) : error;
    set_offsets(a, log);
    log_reopen_txns(log);
    return error == 0 ? log_write_txns(log) : error;
}

static int adopt_log(struct adoption *a, const char *dir, const struct log_dir_name *name)
{
    struct uuid id;
    if (a->r->store->recovery.clean && adopt_is_known_by_name(a->r->store, dir, name)) {
        return 0;
    }
    int known = adopt_id(a, dir, name->topic, &id);
    if (known != 1) {
        return known;
    }
    return store_find(a->r->store, &id, name->partition) == NULL ? adopt_files(a, name, &id) : 0;
}

/* The offset checkpoints of this directory are not about that log, so nothing is truncated. */
int recovery_adopt_moved(struct recovery *r, const struct log_dir_name *name, const struct uuid *id)
{
    struct adoption a = { .r = r, .stopped_cleanly = true };
    int error = adopt_files(&a, name, id);
    log_set_state(store_find(r->store, id, name->partition), LOG_APPEARED);
    return error;
}

/* ---- the directory ----------------------------------------------------------------------------*/

bool recovery_is_log(const struct dir_entry *entry, struct log_dir_name *ret_name)
{
    return entry->is_dir && log_dir_parse(text_of(entry->name), ret_name) &&
           ret_name->state == LOG_DIR_LIVE && !text_is(ret_name->topic, METADATA_TOPIC);
}

int recovery_has_logs(struct recovery *r, bool *ret_some)
{
    struct dir_entry *entries;
    size_t n;
    int error = dir_list(r->store->path, &entries, &n);
    if (error != 0) {
        return recovery_fail(r, error, "%s cannot be read", r->store->path);
    }
    for (size_t i = 0; i < n; i++) {
        struct log_dir_name name;
        *ret_some |= recovery_is_log(&entries[i], &name);
    }
    dir_list_free(entries, n);
    return 0;
}

/* A log start below the first segment means that earlier segments are in remote storage (KIP-405).
 * Returns the first segment's offset in that case; else -1. */
static int64_t adopt_remote_end(const struct adoption *a, const char *dir,
                                const struct log_dir_name *name)
{
    char *topic = text_dup(name->topic), *path = store_file_path(a->r->store, dir);
    int64_t start = offset_checkpoint_find(buf_bytes(&a->starts), topic, name->partition);
    struct found_segment *found;
    size_t n;
    scan_directory(path, &found, &n);
    int64_t first = n > 0 && start >= 0 && start < found[0].base ? found[0].base : -1;
    free(found);
    free(topic);
    free(path);
    return first;
}

/* Runs before anything is changed. If chronikd's own checkpoint is lost, the log starts are those
 * of an earlier stop and prove nothing. */
static int adopt_refuse_remote(struct adoption *a, const struct dir_entry *entries, size_t n)
{
    enum { NAMED = 10 };
    struct recovery *r = a->r;
    struct buf named = { 0 };
    unsigned n_remote = 0;
    for (size_t i = 0; i < n && r->damage == NULL && !r->store->config.without_remote; i++) {
        struct log_dir_name name;
        bool is_kafkas = !r->store->recovery.clean && recovery_is_log(&entries[i], &name);
        int64_t end = is_kafkas ? adopt_remote_end(a, entries[i].name, &name) : -1;
        if (end >= 0 && n_remote++ < NAMED) {
            buf_printf(&named, "%s%s before offset %lld", named.len > 0 ? ", " : "",
                       entries[i].name, (long long)end);
        }
    }
    if (n_remote > 0) {
        recovery_fail(r, -ENOTSUP,
                      "records of %u partitions are in the remote storage of Apache Kafka, which "
                      "chronikd does not read: %.*s%s. Copy these topics with a client such as "
                      "MirrorMaker, or start once with --without-remote-storage to go on without "
                      "these records",
                      n_remote, (int)named.len, (char *)named.data, n_remote > NAMED ? ", …" : "");
    }
    buf_release(&named);
    return r->error;
}

static int adopt_logs(struct adoption *a, const struct dir_entry *entries, size_t n)
{
    struct store *store = a->r->store;
    uint64_t *bytes = mem_zalloc_array(n, sizeof *bytes);
    struct log_dir_name name;
    int error = 0;
    for (size_t i = 0; i < n && store->recovery.adopted; i++) {
        if (recovery_is_log(&entries[i], &name)) {
            char *path = store_file_path(store, entries[i].name);
            bytes[i] = (uint64_t)max_i64(stray_measure(path), 0);
            a->progress.bytes += bytes[i];
            a->progress.n_logs++;
            free(path);
        }
    }
    for (size_t i = 0; i < n && error == 0; i++) {
        if (recovery_is_log(&entries[i], &name)) {
            progress_publish(store, &a->progress, 0);
            error = adopt_log(a, entries[i].name, &name);
            a->progress.n_adopted += error == 0;
            a->progress.adopted_bytes += error == 0 ? bytes[i] : 0;
        }
    }
    progress_publish(store, &a->progress, 0);
    free(bytes);
    return error;
}

/* A directory that chronikd has used may hold what no file of Kafka's describes, such as the marks
 * of purged tombstones. */
static void adopt_judge_stop(struct adoption *a)
{
    static const char OURS[] = "stopId";
    struct buf mark = { 0 };
    char *path = store_file_path(a->r->store, FILE_CLEAN_SHUTDOWN);
    a->stopped_cleanly = file_exists(path);
    a->uses_indexes = a->stopped_cleanly && !a->r->has_checkpoint && a->r->damage == NULL &&
                      file_load(path, KIB(64), &mark) == 0 &&
                      (mark.len == 0 || memmem(mark.data, mark.len, OURS, strlen(OURS)) == NULL);
    buf_release(&mark);
    free(path);
}

int recovery_adopt(struct recovery *r)
{
    struct adoption a = { .r = r };
    struct dir_entry *entries;
    size_t n;
    adopt_judge_stop(&a);
    int error = adopt_load(r, FILE_RECOVERY_POINTS, &a.points);
    error = error == 0 ? adopt_load(r, FILE_LOG_STARTS, &a.starts) : error;
    error = error == 0 ? adopt_load(r, FILE_HIGH_WATERMARKS, &a.watermarks) : error;
    error = error == 0 ? adopt_load(r, FILE_COMPACTED, &a.compacted) : error;
    error = error == 0 ? dir_list(r->store->path, &entries, &n) : error;
    if (error == 0) {
        error = adopt_refuse_remote(&a, entries, n);
        error = error == 0 ? adopt_logs(&a, entries, n) : error;
        dir_list_free(entries, n);
    }
    buf_release(&a.points);
    buf_release(&a.starts);
    buf_release(&a.watermarks);
    buf_release(&a.compacted);
    return error;
}
