/* Reading and writing the segments of a compaction, blocking.
 *
 * What can go wrong: a segment does not verify (-EBADMSG), no space (the caller gives up, and tries
 * again later), a group that would be too long for one segment (it stays as it is). */
#include "cleaning.h"

#include <errno.h>

enum {
    SLICE_BYTES = 1024 * 1024, /* read and written by one job */
    SYNC_BYTES = 512 * 1024,   /* a larger sync would delay the journal */
    GROUP_MAX = 16,            /* segments per group, which bounds the work lost by an abort */
};

void cleaning_free(struct cleaning *c)
{
    file_close(c->in);
    file_close(c->out);
    scan_release(&c->scan);
    segment_unref(c->plan);
    compaction_release(&c->compaction);
    buf_release(&c->buffer);
    free(c->files);
    free(c->dir);
    free(c);
}

/* ---- leftovers --------------------------------------------------------------------------------*/

/* Removes the files of an earlier compaction that a crash or a full disk ended. */
static int remove_leftovers(struct cleaning *c)
{
    struct dir_entry *entries;
    size_t n;
    int error = dir_list(c->dir, &entries, &n);
    if (error != 0) {
        return error;
    }
    for (size_t i = 0; i < n && error == 0; i++) {
        struct log_file_name name;
        if (log_file_parse(text_of(entries[i].name), &name) && name.state != LOG_FILE_LIVE) {
            char *path = mem_sprintf("%s/%s", c->dir, entries[i].name);
            error = file_remove(path);
            free(path);
        }
    }
    dir_list_free(entries, n);
    return error;
}

void cleaning_abort(struct job *job)
{
    struct cleaning *c = container_of(job, struct cleaning, job);
    static const enum log_file_state STATES[] = { LOG_FILE_CLEANED, LOG_FILE_SWAP };
    for (unsigned i = 0; i < countof(STATES) && c->plan != NULL; i++) {
        char *path = log_file_in(c->dir, LOG_FILE_SEGMENT, STATES[i], c->plan->base);
        file_remove(path);
        free(path);
    }
}

/* ---- reading ----------------------------------------------------------------------------------*/

static void close_input(struct cleaning *c)
{
    scan_release(&c->scan);
    file_close(c->in);
    c->in = NULL;
}

static int open_input(struct cleaning *c)
{
    const struct cleaned_file *file = &c->files[c->at];
    char *path = log_file_in(c->dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, file->base);
    int error = file_open(path, FILE_READ, &c->in);
    free(path);
    scan_init(&c->scan, c->in, 0, file->bytes, true);
    c->scan.next_offset = file->base;
    return error;
}

/* The next batch of files [at, until): 1, 0 at the end, or an error. */
static int cleaning_next_batch(struct cleaning *c, size_t until, struct batch *ret_batch)
{
    while (c->at < until) {
        int found = c->in == NULL ? open_input(c) : 0;
        if (found == 0) {
            found = scan_next(&c->scan, ret_batch);
        }
        if (found == 0 && c->scan.at < c->files[c->at].bytes) {
            found = -EBADMSG; /* the file is too short */
        }
        if (found == 1 && batch_last_offset(ret_batch) >= c->files[c->at].end) {
            found = -EBADMSG; /* no CRC covers the offset of a batch */
        }
        if (found != 0) {
            c->reading = found < 0;
            c->moved += found == 1 ? ret_batch->raw.len : 0;
            return found;
        }
        close_input(c);
        c->at++;
    }
    return 0;
}

/* ---- the keys ---------------------------------------------------------------------------------*/

static void begin_writing(struct cleaning *c)
{
    close_input(c);
    c->from = c->to = c->at = 0;
    c->phase = c->compaction.known > c->dirty ? CLEANING_WRITE : CLEANING_DONE;
}

static int cleaning_learn(struct cleaning *c)
{
    struct batch b;
    int found = cleaning_next_batch(c, c->n_files, &b);
    if (found == 0) {
        c->compaction.known = max_i64(c->compaction.known, c->files[c->n_files - 1].end);
        begin_writing(c);
    }
    if (found != 1 || batch_last_offset(&b) < c->dirty) {
        return found < 0 ? found : 0;
    }
    enum compaction_step next = compaction_learn(&c->compaction, &b);
    if (next != COMPACTION_CONTINUE) {
        c->at_undecided_txn = next == COMPACTION_UNSURE;
        begin_writing(c);
    }
    return 0;
}

/* ---- a group ----------------------------------------------------------------------------------*/

/* Returns true if the next segment may join the group after `bytes` more output. Below half a
 * segment of output it may even if all of it might be kept; else runs of nearly empty segments
 * would remain. */
static bool may_extend(const struct cleaning *c, uint64_t bytes)
{
    uint64_t n_index_max = c->config.segment_index_bytes / TIME_INDEX_ENTRY;
    uint64_t n_index = max_u64(c->plan->index.n, c->plan->times.n);
    if (c->to == c->n_files || c->to - c->from == GROUP_MAX) {
        return false;
    }
    const struct cleaned_file *next = &c->files[c->to];
    if (c->plan->base < c->hidden_end && next->end > c->hidden_end) {
        return false; /* the hidden records would become young, and could not free their space */
    }
    bytes += c->plan->bytes;
    bool fits =
        bytes <= c->config.segment_bytes / 2 || bytes + next->bytes <= c->config.segment_bytes;
    return fits && bytes + next->bytes <= INT32_MAX && n_index + next->n_index <= n_index_max &&
           next->base < c->compaction.known && next->end - c->plan->base <= INT32_MAX;
}

static int cleaning_begin_group(struct cleaning *c)
{
    if (c->to == c->n_files || c->files[c->to].base >= c->compaction.known) {
        c->phase = CLEANING_DONE;
        return 0;
    }
    c->from = c->to++;
    int64_t base = c->files[c->from].base;
    char *path = log_file_in(c->dir, LOG_FILE_SEGMENT, LOG_FILE_CLEANED, base);
    int error = file_open(path, FILE_READ | FILE_WRITE | FILE_CREATE | FILE_TRUNCATE, &c->out);
    free(path);
    c->plan = segment_new(base);
    c->changed = false;
    c->extends = may_extend(c, 0);
    c->written = c->unsynced = 0;
    c->at = c->from;
    return error;
}

static int cleaning_flush(struct cleaning *c)
{
    int error = file_write_at(c->out, c->buffer.data, c->buffer.len, c->written);
    c->written += c->buffer.len;
    c->unsynced += c->buffer.len;
    c->moved += c->buffer.len;
    buf_clear(&c->buffer);
    if (error == 0 && c->unsynced >= SYNC_BYTES) {
        c->unsynced = 0;
        error = file_sync(c->out);
    }
    return error;
}

/* Abandons the group's output, and leaves its segments as they are. */
static int drop_group(struct cleaning *c)
{
    char *path = log_file_in(c->dir, LOG_FILE_SEGMENT, LOG_FILE_CLEANED, c->plan->base);
    close_input(c);
    file_close(c->out);
    c->out = NULL;
    segment_unref(c->plan);
    c->plan = NULL;
    buf_clear(&c->buffer);
    int error = file_remove(path);
    free(path);
    return error;
}

static int end_group(struct cleaning *c)
{
    if (!c->changed) {
        return drop_group(c);
    }
    char *cleaned = log_file_in(c->dir, LOG_FILE_SEGMENT, LOG_FILE_CLEANED, c->plan->base);
    char *swap = log_file_in(c->dir, LOG_FILE_SEGMENT, LOG_FILE_SWAP, c->plan->base);
    int error = cleaning_flush(c);
    if (error == 0) {
        error = file_sync(c->out);
    }
    if (error == 0) {
        error = file_rename(cleaned, swap);
    }
    if (error == 0) {
        error = dir_sync(c->dir);
    }
    segment_close(c->plan);
    c->plan->written = c->plan->bytes;
    c->plan->has_file = true;
    c->phase = CLEANING_READY;
    free(cleaned);
    free(swap);
    return error;
}

static int cleaning_write_group(struct cleaning *c)
{
    struct batch b;
    int error = c->plan == NULL ? cleaning_begin_group(c) : 0;
    if (error != 0 || c->phase == CLEANING_DONE) {
        return error;
    }
    int found = cleaning_next_batch(c, c->to, &b);
    if (found == 0 && c->extends) {
        c->to++;
        c->changed = true;
        c->extends = may_extend(c, 0);
        return 0;
    }
    if (found != 1) {
        return found < 0 ? found : end_group(c);
    }
    size_t before = c->buffer.len;
    bool ends_file = c->scan.at == c->files[c->at].bytes;
    if (ends_file) {
        c->extends = may_extend(c, b.raw.len);
    }
    c->changed |= !compaction_keep(&c->compaction, &b, ends_file && !c->extends, &c->buffer);
    if (c->buffer.len > before) {
        struct bytes added = bytes_part(buf_bytes(&c->buffer), before, c->buffer.len - before);
        check(batch_parse(added, &b) == KAFKA_NONE);
        if (c->plan->bytes + b.raw.len > INT32_MAX) {
            return drop_group(c);
        }
        segment_add(c->plan, &c->config, &b, batch_last_offset(&b), 0);
    }
    return c->buffer.len >= c->buffer_bytes ? cleaning_flush(c) : 0;
}

/* ---- slices -----------------------------------------------------------------------------------*/

static int step(struct cleaning *c)
{
    switch (c->phase) {
    case CLEANING_BEGIN:
        while (c->at < c->n_files && c->files[c->at].end <= c->dirty) {
            c->at++;
        }
        c->phase = CLEANING_LEARN;
        return remove_leftovers(c);
    case CLEANING_LEARN:
        return cleaning_learn(c);
    default:
        return cleaning_write_group(c);
    }
}

void cleaning_run(struct job *job)
{
    struct cleaning *c = container_of(job, struct cleaning, job);
    c->moved = 0;
    if (c->phase == CLEANING_READY) {
        c->phase = CLEANING_WRITE;
    }
    while (c->error == 0 && c->phase < CLEANING_READY && c->moved < SLICE_BYTES) {
        c->error = step(c);
    }
    if (c->phase == CLEANING_DONE) { /* freed in the job, since a large table is slow to free */
        const struct offset_map *keys = &c->compaction.keys;
        c->keys_used = (double)keys->n / (double)keys->n_max;
        offset_map_release(&c->compaction.keys);
    }
}
