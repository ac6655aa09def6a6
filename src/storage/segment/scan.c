/* Scanning the batches of a segment file, and rebuilding producer state from them.
 *
 * The file is read in large pieces. What can go wrong: the file ends inside a batch, a length is
 * impossible, or a CRC does not match: -EBADMSG, with `at` on that batch, for the caller to
 * judge. */
#include "scan.h"

#include <chronik/storage/log.h>
#include <chronik/storage/index.h>
#include <chronik/storage/kafka_files.h>

#include <errno.h>

enum { STEP = 1024 * 1024 };

void scan_init(struct scan *scan, struct file *file, uint64_t at, uint64_t limit, bool check_crc)
{
    *scan = (struct scan){
        .file = file, .at = at, .limit = limit, .check_crc = check_crc, .buffered_at = at
    };
}

void scan_release(struct scan *scan)
{
    buf_release(&scan->buffer);
}

/* Buffers `len` bytes at the current position; fewer only at the limit or the end of the file.
 * Returns how many are buffered. */
static int64_t scan_fill(struct scan *scan, uint64_t len)
{
    uint64_t skip = scan->at - scan->buffered_at;
    uint64_t have = scan->buffer.len - skip;
    len = min_u64(len, scan->limit - scan->at);
    if (have >= len) {
        return (int64_t)have;
    }
    if (have > 0) {
        memmove(scan->buffer.data, scan->buffer.data + skip, have);
    }
    scan->buffer.len = have;
    scan->buffered_at = scan->at;

    uint64_t want = min_u64(max_u64(len, STEP), scan->limit - scan->at) - have;
    int64_t got = file_read_at(scan->file, buf_reserve(&scan->buffer, want), want, scan->at + have);
    if (got < 0) {
        return got;
    }
    scan->buffer.len += (size_t)got;
    return (int64_t)scan->buffer.len;
}

static struct bytes buffered(const struct scan *scan)
{
    size_t skip = scan->at - scan->buffered_at;
    return bytes_of(scan->buffer.data + skip, scan->buffer.len - skip);
}

int scan_next(struct scan *scan, struct batch *ret_batch)
{
    if (scan->at >= scan->limit) {
        return 0;
    }
    int64_t have = scan_fill(scan, BATCH_HEADER);
    if (have <= 0) {
        return (int)have;
    }
    int64_t len = batch_peek_length(buffered(scan));
    /* Memory is allocated for a long batch only if the file is that long. */
    if (len <= 0 || (uint64_t)len > scan->limit - scan->at ||
        (len > STEP && (int64_t)scan->at + len > file_size(scan->file))) {
        return -EBADMSG;
    }
    have = scan_fill(scan, (uint64_t)len);
    if (have < 0) {
        return (int)have;
    }
    if (have < len || batch_parse(buffered(scan), ret_batch) != KAFKA_NONE ||
        ret_batch->base_offset < scan->next_offset || ret_batch->last_offset_delta < 0 ||
        ret_batch->base_offset > INT64_MAX - 1 - ret_batch->last_offset_delta ||
        (scan->check_crc && !batch_crc_ok(ret_batch))) {
        return -EBADMSG;
    }
    scan->next_offset = batch_last_offset(ret_batch) + 1;
    scan->at += (uint64_t)len;
    return 1;
}

bool scan_pass(struct scan *scan)
{
    int64_t have = scan_fill(scan, BATCH_HEADER);
    int64_t len = have > 0 ? batch_peek_length(buffered(scan)) : 0;
    if (len <= 0 || (uint64_t)len >= scan->limit - scan->at) {
        return false;
    }
    scan->at += (uint64_t)len;
    scan->buffered_at = scan->at;
    buf_clear(&scan->buffer);
    return true;
}

bool batches_continue(struct bytes batches, int64_t next, bool begins)
{
    while (batches.len > 0) {
        struct batch b;
        if (batch_parse(batches, &b) != KAFKA_NONE || b.base_offset < 0 ||
            b.last_offset_delta < 0 || b.base_offset > INT64_MAX - 1 - b.last_offset_delta ||
            (begins ? batch_last_offset(&b) : b.base_offset) < next || !batch_crc_ok(&b)) {
            return false;
        }
        begins = false;
        next = batch_last_offset(&b) + 1;
        batches = bytes_part(batches, b.raw.len, batches.len - b.raw.len);
    }
    return true;
}

/* ---- the segments of a directory --------------------------------------------------------------*/

/* The offset after the last batch of a segment that a compaction has written. */
static int end_of_swap(const char *dir, const char *name, int64_t base, int64_t *ret_end)
{
    char *path = mem_sprintf("%s/%s", dir, name);
    struct file *file = NULL;
    struct scan scan;
    struct batch b;
    int error = file_open(path, FILE_READ, &file);
    *ret_end = base;
    if (error == 0) {
        scan_init(&scan, file, 0, (uint64_t)max_i64(file_size(file), 0), false);
        while ((error = scan_next(&scan, &b)) == 1) {
            *ret_end = batch_last_offset(&b) + 1;
        }
        scan_release(&scan);
        file_close(file);
    }
    free(path);
    return error == -EBADMSG ? 0 : error; /* it ends with its last valid batch */
}

/* Returns the lowest offset of a .cleaned file, which a compaction was still writing. Swap files at
 * or above it are ignored, since they may be part of the same output. (Kafka 4.4, LogLoader) */
static int64_t first_cleaned(const struct dir_entry *entries, size_t n)
{
    struct log_file_name name;
    int64_t first = INT64_MAX;
    for (size_t i = 0; i < n; i++) {
        if (log_file_parse(text_of(entries[i].name), &name) && name.state == LOG_FILE_CLEANED) {
            first = min_i64(first, name.offset);
        }
    }
    return first;
}

int scan_directory(const char *dir, struct found_segment **ret_found, size_t *ret_n)
{
    struct dir_entry *entries;
    struct found_segment *found = NULL;
    size_t n, n_found = 0, cap = 0;
    *ret_n = 0;
    *ret_found = NULL;
    int error = dir_list(dir, &entries, &n);
    if (error != 0) {
        return error;
    }
    /* a swap file covers all below `covered` */
    int64_t cleaned = first_cleaned(entries, n), covered = 0;
    for (size_t i = 0; i < n && error == 0; i++) {
        struct log_file_name name;
        if (!log_file_parse(text_of(entries[i].name), &name) || name.kind != LOG_FILE_SEGMENT) {
            continue;
        }
        bool swaps = name.state == LOG_FILE_SWAP && name.offset < cleaned;
        if (swaps) { /* NNN.log, if it exists, was the previous entry */
            n_found -= n_found > 0 && found[n_found - 1].base == name.offset;
            error = end_of_swap(dir, entries[i].name, name.offset, &covered);
        }
        if (swaps || (name.state == LOG_FILE_LIVE && name.offset >= covered)) {
            found = mem_grow(found, &cap, n_found + 1, sizeof *found);
            found[n_found++] = (struct found_segment){ name.offset, swaps };
        }
    }
    dir_list_free(entries, n);
    *ret_n = n_found;
    *ret_found = found;
    return error;
}

/* ---- producers --------------------------------------------------------------------------------*/

void producers_free(struct producers *producers)
{
    if (producers != NULL) {
        producers_release(producers);
        free(producers);
    }
}

int producers_load(struct producers *producers, const char *dir, int64_t offset, bool *ret_whole)
{
    char *snapshot = log_file_in(dir, LOG_FILE_SNAPSHOT, LOG_FILE_LIVE, offset);
    char *window = log_file_in(dir, LOG_FILE_WINDOW, LOG_FILE_LIVE, offset);
    struct buf content = { 0 };
    int error = file_load(snapshot, GIB(1), &content);
    if (error == 0) {
        error = producers_decode(producers, buf_bytes(&content));
    }
    buf_clear(&content);
    *ret_whole = false;
    if (error == 0) {
        error = file_load(window, GIB(1), &content);
        *ret_whole = error == 0 && producers_decode_window(producers, buf_bytes(&content)) == 0;
        error = error == -ENOENT ? 0 : error;
    }
    buf_release(&content);
    free(snapshot);
    free(window);
    return error;
}

static bool is_snapshot(const char *text, int64_t begin, int64_t end,
                        struct log_file_name *ret_name)
{
    return log_file_parse(text_of(text), ret_name) && ret_name->kind == LOG_FILE_SNAPSHOT &&
           ret_name->state == LOG_FILE_LIVE && ret_name->offset >= begin && ret_name->offset <= end;
}

static bool soon_read(const struct segment_file *files, size_t n)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < n; i++) {
        bytes += files[i].bytes;
    }
    return n > 0 && bytes <= MIB(16);
}

/* Loads the newest usable snapshot from `begin` to `end`, and returns its offset or -1. A snapshot
 * without a window (Kafka's, or after a crash) is used only if there is no older one with a window
 * and the log is too long to read. If the log is read instead, `*ret_bare` names that snapshot, for
 * the producers that have no batch left in the log. */
static int64_t load_newest(struct producers *producers, const char *dir, int64_t begin, int64_t end,
                           const struct segment_file *files, size_t n_files, int64_t *ret_bare)
{
    struct dir_entry *entries;
    struct log_file_name name;
    size_t n;
    int64_t bare = -1;
    bool whole = false;
    if (dir_list(dir, &entries, &n) != 0) {
        return -1;
    }
    for (size_t i = n; i > 0 && !whole; i--) {
        if (is_snapshot(entries[i - 1].name, begin, end, &name) &&
            producers_load(producers, dir, name.offset, &whole) == 0 && !whole) {
            bare = bare < 0 ? name.offset : bare;
        }
    }
    dir_list_free(entries, n);
    if (whole) {
        return name.offset;
    }
    if (bare >= 0 && !soon_read(files, n_files) &&
        producers_load(producers, dir, bare, &whole) == 0) {
        return bare;
    }
    producers_clear(producers);
    *ret_bare = bare;
    return -1;
}

static struct producers *scan_new_producers(uint64_t seed)
{
    struct producers *producers = mem_alloc(sizeof *producers);
    producers_init(producers, seed);
    return producers;
}

/* Adds the producers that only the snapshot has. */
static int add_others(struct producers **producers, const char *dir, int64_t snapshot)
{
    struct producers *all = scan_new_producers((*producers)->seed);
    bool whole;
    int error = producers_load(all, dir, snapshot, &whole);
    if (error == 0) {
        producers_take(all, *producers);
    }
    producers_free(error == 0 ? *producers : all);
    *producers = error == 0 ? all : *producers;
    return error;
}

uint64_t scan_seek(const char *dir, int64_t base, uint64_t segment_bytes, int64_t offset)
{
    char *path = log_file_in(dir, LOG_FILE_INDEX, LOG_FILE_LIVE, base);
    struct buf content = { 0 };
    struct index index = { 0 };
    uint64_t position = 0;

    if (offset - base <= INT32_MAX && file_load(path, MIB(64), &content) == 0 &&
        index_decode(&index, buf_bytes(&content), segment_bytes) == 0) {
        position = index_lookup(&index, (uint32_t)(offset - base));
    }
    index_release(&index);
    buf_release(&content);
    free(path);
    return position;
}

static int apply_file(struct producers *producers, const char *dir, const struct segment_file *from,
                      int64_t offset, int64_t end, int64_t now_ms, bool *has_bad_crc)
{
    char *path = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, from->base);
    struct file *file = NULL;
    struct scan scan;
    struct batch b;
    int found = file_open(path, FILE_READ, &file);
    free(path);
    if (found < 0) {
        return found;
    }
    uint64_t position = offset > from->base ? scan_seek(dir, from->base, from->bytes, offset) : 0;
    if (position > 0) { /* the index file may predate a compaction */
        scan_init(&scan, file, position, from->bytes, true);
        position = scan_next(&scan, &b) == 1 && b.base_offset <= offset ? position : 0;
        scan_release(&scan);
    }
    scan_init(&scan, file, position, from->bytes, false);
    while ((found = scan_next(&scan, &b)) == 1 && b.base_offset < end) {
        if (b.base_offset >= offset) {
            *has_bad_crc |= !batch_crc_ok(&b);
            producers_apply(producers, &b, now_ms);
        }
    }
    scan_release(&scan);
    file_close(file);
    return found < 0 ? found : 0;
}

int producers_rebuild(const char *dir, const struct segment_file *files, size_t n, int64_t begin,
                      struct producers *at_begin, int64_t end, uint64_t seed, int64_t now_ms,
                      struct producers **ret_producers, bool *has_bad_crc)
{
    struct producers *producers = scan_new_producers(seed);
    int64_t bare = -1;
    int error = 0;
    int64_t snapshot = load_newest(producers, dir, begin, end, files, n, &bare);
    if (snapshot < 0 && at_begin != NULL) {
        producers_take(producers, at_begin);
    }
    producers_free(at_begin);
    for (size_t i = 0; i < n && error == 0; i++) {
        int64_t next = i + 1 < n ? files[i + 1].base : INT64_MAX;
        bool in_file = files[i].bytes > 0; /* else all of it is in the tail */
        if (in_file && next > snapshot && files[i].base < end) {
            error = apply_file(producers, dir, &files[i], snapshot, end, now_ms, has_bad_crc);
        }
    }
    if (bare >= producers->reset_end && error == 0) {
        error = add_others(&producers, dir, bare);
    }
    if (error != 0 || producers_count(producers) == 0) {
        producers_free(producers);
        producers = NULL;
    }
    if (error == 0) {
        *ret_producers = producers;
    }
    return error;
}
