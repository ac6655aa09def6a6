/* Converts Apache Kafka's segments with messages of formats 0 and 1 to batches.
 *
 * The new segment is written beside the old one and replaces it as a compacted one does, so a crash
 * leaves one of them whole (scan_directory()). The output may be longer, and is split if it
 * gets too long. From the first damaged message on, the bytes are copied unchanged. */
#include "recover.h"

#include <chronik/wire/message_set.h>

#include <errno.h>

enum {
    OLD_HEADER = 17,   /* bytes up to the magic number */
    OLD_PREFIX = 12,   /* offset and length, in every format */
    GATHERED = 1 << 20 /* bytes that are written at a time */
};

struct conversion {
    const char *dir;
    struct file *from;
    uint64_t at, len; /* in the old segment */
    struct buf entry; /* the message or batch at `at` */
    struct file *to;  /* the last output file */
    uint64_t to_len;  /* including `gathered` */
    struct buf gathered;
    int64_t *bases; /* of the output files */
    size_t n, cap;
    int32_t epoch;
    struct codec_scratch scratch;
};

static int convert_flush(struct conversion *c)
{
    int error =
        file_write_at(c->to, c->gathered.data, c->gathered.len, c->to_len - c->gathered.len);
    buf_clear(&c->gathered);
    return error;
}

static int convert_end_file(struct conversion *c)
{
    int error = c->to != NULL ? convert_flush(c) : 0;
    error = error == 0 && c->to != NULL ? file_sync(c->to) : error;
    file_close(c->to);
    c->to = NULL;
    return error;
}

static int convert_begin_file(struct conversion *c, int64_t base)
{
    int error = convert_end_file(c);
    char *path = log_file_in(c->dir, LOG_FILE_SEGMENT, LOG_FILE_CLEANED, base);
    c->bases = mem_grow(c->bases, &c->cap, c->n + 1, sizeof *c->bases);
    c->bases[c->n++] = base;
    c->to_len = 0;
    error = error == 0 ? file_open(path, FILE_WRITE | FILE_CREATE | FILE_TRUNCATE, &c->to) : error;
    free(path);
    return error;
}

/* Appends one batch, or raw bytes. */
static int convert_put(struct conversion *c, struct bytes bytes, bool is_batch)
{
    int error = 0;
    if (is_batch && c->to_len > 0 && c->to_len + bytes.len > INT32_MAX) {
        error = convert_begin_file(c, (int64_t)load_be64(bytes.data));
    }
    buf_put(&c->gathered, bytes.data, bytes.len);
    c->to_len += bytes.len;
    return error == 0 && c->gathered.len >= GATHERED ? convert_flush(c) : error;
}

/* Copies the old segment from `at` up to `end`. */
static int convert_copy(struct conversion *c, uint64_t end)
{
    int64_t got = 0;
    int error = 0;
    while (c->at < end && error == 0) {
        buf_clear(&c->entry);
        size_t len = min_u64(end - c->at, GATHERED);
        got = file_read_at(c->from, buf_reserve(&c->entry, len), len, c->at);
        if (got <= 0) {
            return got < 0 ? (int)got : -EIO;
        }
        c->at += (uint64_t)got;
        error = convert_put(c, bytes_of(c->entry.data, (size_t)got), false);
    }
    return error;
}

/* Reads the message or batch at `at`: 1; 0 at the end or at invalid data. */
static int convert_next(struct conversion *c)
{
    uint8_t header[OLD_HEADER];
    int64_t got = file_read_at(c->from, header, sizeof header, c->at);
    if (got < 0) {
        return (int)got;
    }
    uint64_t size = load_be32(header + 8);
    if (got < (int64_t)sizeof header || size > c->len - c->at - OLD_PREFIX) {
        return 0;
    }
    buf_clear(&c->entry);
    got =
        file_read_at(c->from, buf_reserve(&c->entry, OLD_PREFIX + size), OLD_PREFIX + size, c->at);
    c->entry.len = got > 0 ? (size_t)got : 0;
    return got < 0 ? (int)got : c->entry.len == OLD_PREFIX + size;
}

static int convert_batches(struct conversion *c, struct bytes rest)
{
    struct batch b;
    int error = 0;
    while (rest.len > 0 && error == 0) {
        check(batch_parse(rest, &b) == KAFKA_NONE);
        error = convert_put(c, b.raw, true);
        rest = bytes_part(rest, b.raw.len, rest.len - b.raw.len);
    }
    return error;
}

/* Converts up to the end or the first damaged message. Returns the number of messages, or
 * -errno. */
static int64_t convert_messages(struct conversion *c)
{
    struct buf batches = { 0 };
    int64_t n = 0;
    int error = 0, found;
    while (error == 0 && (found = convert_next(c)) == 1) {
        struct bytes entry = buf_bytes(&c->entry);
        bool old = message_is_old(entry);
        buf_clear(&batches);
        if (old && message_to_batches(entry, c->epoch, GIB(1), &c->scratch, &batches) != 0) {
            break;
        }
        error = old ? convert_batches(c, buf_bytes(&batches)) : convert_put(c, entry, true);
        c->at += entry.len;
        n += old;
    }
    buf_release(&batches);
    return error != 0 ? error : found < 0 ? found : n;
}

/* The first file is renamed last: until then recovery ignores all of them. */
static int convert_rename(struct conversion *c)
{
    int error = dir_sync(c->dir);
    for (size_t i = c->n; i > 0 && error == 0; i--) {
        char *from = log_file_in(c->dir, LOG_FILE_SEGMENT, LOG_FILE_CLEANED, c->bases[i - 1]);
        char *to = log_file_in(c->dir, LOG_FILE_SEGMENT, LOG_FILE_SWAP, c->bases[i - 1]);
        error = file_rename(from, to);
        error = error == 0 ? dir_sync(c->dir) : error;
        free(from);
        free(to);
    }
    return error;
}

static void convert_give_up(struct conversion *c)
{
    for (size_t i = 0; i < c->n; i++) {
        char *path = log_file_in(c->dir, LOG_FILE_SEGMENT, LOG_FILE_CLEANED, c->bases[i]);
        file_remove(path);
        free(path);
    }
}

/* Returns 1 if a message of an old format begins at byte `from`, else 0 or -errno. */
static int convert_is_needed(struct conversion *c, uint64_t from)
{
    c->at = from;
    int found = convert_next(c);
    c->at = 0;
    return found == 1 ? message_is_old(buf_bytes(&c->entry)) : found;
}

bool recovery_has_messages(const struct log *log)
{
    char *dir = log_dir_path(log);
    int needed = 0;
    for (uint32_t i = 0; i < log->n_segments && needed == 0; i++) {
        const struct segment *segment = log->segments[i];
        struct conversion c = { .dir = dir };
        char *path = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, segment->base);
        if (file_length(path) > (int64_t)segment->bytes &&
            file_open(path, FILE_READ, &c.from) == 0) {
            c.len = (uint64_t)max_i64(file_size(c.from), 0);
            needed = convert_is_needed(&c, segment->bytes);
        }
        file_close(c.from);
        buf_release(&c.entry);
        free(path);
    }
    free(dir);
    return needed > 0;
}

int64_t recovery_convert(const char *dir, int64_t base, uint64_t from, int32_t epoch)
{
    struct conversion c = { .dir = dir, .epoch = epoch };
    char *path = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, base);
    int64_t n = 0;
    int error = file_open(path, FILE_READ, &c.from);
    if (error == 0) {
        c.len = (uint64_t)max_i64(file_size(c.from), 0);
        n = convert_is_needed(&c, from);
        error = n < 0 ? (int)n : 0;
    }
    if (n > 0) {
        error = convert_begin_file(&c, base);
        error = error == 0 ? convert_copy(&c, from) : error;
        n = error == 0 ? convert_messages(&c) : 0;
        error = n < 0 ? (int)n : error == 0 ? convert_copy(&c, c.len) : error;
    }
    int end_error = convert_end_file(&c);
    error = error == 0 ? end_error : error;
    if (error == 0 && n > 0) {
        error = convert_rename(&c);
    }
    if (error != 0 || n == 0) {
        convert_give_up(&c);
    }
    file_close(c.from);
    codec_scratch_release(&c.scratch);
    buf_release(&c.entry);
    buf_release(&c.gathered);
    free(c.bases);
    free(path);
    return error != 0 ? error : n;
}
