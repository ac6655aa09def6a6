/* The files of a stray directory. Blocking: for jobs and recovery.
 *
 * It has the files of a log, and may have a note:
 *
 *     topic=orders    the directory's name may have only the beginning
 *     start=1200      the log start, which may lie inside a segment
 *     why=…           for the operator
 *     committed=1300  the records below this offset may have been committed; missing: not known
 *     kind=deleted    struct stray_terms; these four lines are missing for STRAY_KIND_SET_ASIDE
 *     since=1767225600000   0 for the log of a topic that was already being restored
 *     delay=-1
 *     name=…-stray    the directory's name
 *     files=7         the number of segment files with offsets from `start` on; from level 16 on,
 *                     and only for the log of a deleted topic, whose files do not change
 *     end=1300        struct stray_dir; these three lines are only there for links to the segments
 *     bytes=70000     of a live log, which may append to the last of them
 *     own=65000
 *
 * A replica's removal may be cancelled after its note was written. Its grace period therefore holds
 * only under the name in the note. Other logs may have another name, since recovery completes an
 * interrupted removal under a new name.
 *
 * The file chronik-held has a struct stray_hold, in lines of an id, a space and a time: first the
 * displacement with a zero id, and then the target's renewal. Release 1.2 wrote up to four lines,
 * so the latest two times count. The file stays when the restore ends.
 *
 * Any file may be damaged or missing; what can be read is used. */
#include "storage/internal.h"

#include "storage/segment/scan.h"

#include <chronik/base/properties.h>

#include <errno.h>
#include <inttypes.h>
#include <strings.h>

#define STRAY_NOTE "chronik-stray"
#define STRAY_HOLD "chronik-held"

enum { STRAY_READ_BYTES = 512 * 1024, STRAY_READ_BATCHES = 500 }; /* the work of one turn */

/* Recovery of earlier releases made names without an id: <topic>-<partition>-stray. */
bool stray_name_parse(struct text name, struct log_dir_name *ret_name)
{
    size_t len = strlen("-stray");
    if (name.len <= len || !text_is(text_part(name.data + name.len - len, len), "-stray")) {
        return false;
    }
    return log_dir_parse(name, ret_name) ||
           log_dir_parse(text_part(name.data, name.len - len), ret_name);
}

/* Returns the number of segments that may have offsets from `start` on. */
static int64_t stray_count_files(const struct found_segment *found, size_t n, int64_t start)
{
    size_t first = 0;
    while (first + 1 < n && found[first + 1].base <= start) {
        first++;
    }
    return (int64_t)(n - first);
}

/* Like stray_count_files(), for a directory; or -errno. */
static int64_t stray_scan_files(const char *path, int64_t start)
{
    struct found_segment *found;
    size_t n;
    int error = scan_directory(path, &found, &n);
    int64_t n_files = error == 0 ? stray_count_files(found, n, start) : error;
    free(found);
    return n_files;
}

bool stray_lacks_files(const struct stray_dir *dir)
{
    int64_t n_files = dir->n_files > 0 ? stray_scan_files(dir->path, dir->files_start) : -1;
    return n_files >= 0 && n_files < dir->n_files;
}

/* ---- the note ---------------------------------------------------------------------------------*/

static const char *const STRAY_KIND_WORDS[STRAY_KINDS] = {
    [STRAY_KIND_SET_ASIDE] = "stray", [STRAY_KIND_FOUND] = "found",
    [STRAY_KIND_DELETED] = "deleted", [STRAY_KIND_REPLICA] = "replica",
    [STRAY_KIND_RECORDS] = "records",
};

/* Releases `more`, which has the lines that not every note has. */
static int stray_save_note(const char *path, struct text topic, int64_t start, const char *why,
                           struct buf *more)
{
    char *file = mem_sprintf("%s/" STRAY_NOTE, path);
    struct buf content = { 0 };
    buf_printf(&content, "topic=%.*s\nstart=%" PRId64 "\nwhy=%s\n", TEXT_ARG(topic), start, why);
    buf_put(&content, more->data, more->len);
    buf_release(more);
    int error = file_replace(file, buf_bytes(&content));
    buf_release(&content);
    free(file);
    return error == -ENOENT ? 0 : error;
}

static void stray_put_terms(struct buf *to, const char *stray_path, const struct stray_terms *terms)
{
    buf_printf(to, "kind=%s\nsince=%" PRId64 "\ndelay=%" PRId64 "\nname=%s\n",
               STRAY_KIND_WORDS[terms->kind], terms->since_ms, terms->delay_ms,
               strrchr(stray_path, '/') + 1);
}

int stray_write_terms(const char *path, const char *stray_path, struct text topic, int64_t start,
                      const char *why, const struct stray_terms *terms)
{
    struct buf more = { 0 };
    if (terms->kind != STRAY_KIND_SET_ASIDE) {
        stray_put_terms(&more, stray_path, terms);
    }
    int64_t n_files = terms->counts_files ? stray_scan_files(path, start) : 0;
    if (n_files > 0) {
        buf_printf(&more, "files=%" PRId64 "\n", n_files);
    }
    return stray_save_note(path, topic, start, why, &more);
}

int stray_write_links_note(const char *path, const struct stray_dir *dir)
{
    struct buf more = { 0 };
    if (dir->terms.kind == STRAY_KIND_SET_ASIDE) {
        buf_printf(&more, "committed=%" PRId64 "\n", dir->committed);
    } else {
        stray_put_terms(&more, dir->path, &dir->terms);
    }
    buf_printf(&more, "end=%" PRId64 "\nbytes=%" PRIu64 "\nown=%" PRIu64 "\n", dir->end, dir->bytes,
               dir->own_bytes);
    return stray_save_note(path, text_of(dir->topic), dir->start, dir->why, &more);
}

int stray_write_note(const char *path, struct text topic, int64_t start, int64_t committed,
                     const char *why)
{
    struct buf more = { 0 };
    buf_printf(&more, "committed=%" PRId64 "\n", committed);
    int error = stray_save_note(path, topic, start, why, &more);
    return file_error_is_full(error) ? 0 : error;
}

static enum stray_kind stray_kind_parse(struct text word)
{
    for (unsigned kind = 0; kind < STRAY_KINDS; kind++) {
        if (text_is(word, STRAY_KIND_WORDS[kind])) {
            return (enum stray_kind)kind;
        }
    }
    return STRAY_KIND_FOUND;
}

void stray_read_note(struct stray_dir *dir, struct text topic)
{
    char *file = mem_sprintf("%s/" STRAY_NOTE, dir->path);
    struct text key, value, why = text_of("not recorded");
    struct buf content = { 0 };
    struct arena arena;
    arena_init(&arena, 0);
    bool has_note = file_load(file, KIB(1), &content) == 0;
    struct properties properties = { .rest = text_part((char *)content.data, content.len) };
    struct stray_terms terms = { .kind = has_note ? STRAY_KIND_SET_ASIDE : STRAY_KIND_FOUND,
                                 .delay_ms = -1 };
    bool has_terms = false, has_its_name = false;
    int64_t number;
    while (has_note && properties_next(&properties, &arena, &key, &value)) {
        if (text_is(key, "topic") && topic_name_ok(value)) {
            topic = value;
        } else if (text_is(key, "start")) {
            text_to_i64(value, &dir->start);
        } else if (text_is(key, "committed")) {
            text_to_i64(value, &dir->committed);
        } else if (text_is(key, "files")) {
            text_to_i64(value, &dir->n_files);
        } else if (text_is(key, "end")) {
            text_to_i64(value, &dir->end);
        } else if (text_is(key, "bytes") && text_to_i64(value, &number) && number > 0) {
            dir->bytes = (uint64_t)number;
        } else if (text_is(key, "own") && text_to_i64(value, &number) && number >= 0) {
            dir->own_bytes = (uint64_t)number;
        } else if (text_is(key, "why") && value.len > 0) {
            why = value;
        } else if (text_is(key, "kind")) {
            terms.kind = stray_kind_parse(value);
        } else if (text_is(key, "since")) {
            text_to_i64(value, &terms.since_ms);
        } else if (text_is(key, "delay")) {
            text_to_i64(value, &terms.delay_ms);
        } else if (text_is(key, "name")) {
            has_terms = true;                               /* the name is their last line */
            const char *name = strrchr(dir->path, '/') + 1; /* may be listed in another case */
            has_its_name =
                value.len == strlen(name) && strncasecmp(value.data, name, value.len) == 0;
        }
    }
    bool has_grace = terms.since_ms > 0 &&
                     (terms.kind == STRAY_KIND_DELETED || terms.kind == STRAY_KIND_RECORDS ||
                      (terms.kind == STRAY_KIND_REPLICA && has_its_name));
    bool is_held = terms.since_ms == 0 && terms.kind == STRAY_KIND_DELETED && has_terms;
    if (!has_grace && !is_held) {
        bool is_found = terms.kind == STRAY_KIND_FOUND;
        terms = (struct stray_terms){ .kind = is_found ? STRAY_KIND_FOUND : STRAY_KIND_SET_ASIDE,
                                      .delay_ms = -1 };
    }
    dir->terms = terms;
    dir->topic = text_dup(topic);
    dir->why = text_dup(why);
    arena_release(&arena);
    buf_release(&content);
    free(file);
}

int stray_set_aside(const char *path, const char *stray, const char *why)
{
    struct log_dir_name name;
    check(log_dir_parse(text_of(strrchr(path, '/') + 1), &name));
    int error = backup_mark(path, NULL);
    error = error == 0 ? file_rename(path, stray) : error;
    if (error != 0) {
        return error;
    }
    const struct stray_terms terms = { .kind = STRAY_KIND_FOUND };
    error = stray_write_terms(stray, stray, name.topic, 0, why, &terms);
    return file_error_is_full(error) ? 0 : error;
}

/* ---- the hold ---------------------------------------------------------------------------------*/

int stray_write_hold(const char *path, const struct stray_hold *hold)
{
    char id[UUID_TEXT_LEN + 1], *file = mem_sprintf("%s/" STRAY_HOLD, path);
    struct buf content = { 0 };
    buf_printf(&content, "%s %" PRId64 "\n", uuid_format(&UUID_ZERO, id), hold->displaced_ms);
    buf_printf(&content, "%s %" PRId64 "\n", uuid_format(&hold->target, id), hold->renewed_ms);
    int error = file_replace(file, buf_bytes(&content));
    buf_release(&content);
    free(file);
    return error;
}

static void stray_read_hold(struct stray_dir *dir)
{
    char *file = mem_sprintf("%s/" STRAY_HOLD, dir->path);
    struct stray_hold *hold = &dir->hold;
    struct buf content = { 0 };
    file_load(file, KIB(1), &content);
    for (struct text rest = text_part((char *)content.data, content.len); rest.len > 0;) {
        struct text line = text_cut(&rest, '\n');
        struct uuid target;
        int64_t ms;
        if (!uuid_parse(text_cut(&line, ' '), &target) || !text_to_i64(line, &ms)) {
            continue;
        }
        hold->displaced_ms = max_i64(hold->displaced_ms, min_i64(ms, hold->renewed_ms));
        if (ms >= hold->renewed_ms) {
            hold->target = target;
            hold->renewed_ms = ms;
        }
    }
    buf_release(&content);
    free(file);
}

/* ---- the segments -----------------------------------------------------------------------------*/

static char *stray_segment_path(const char *path, const struct found_segment *segment)
{
    return log_file_in(path, LOG_FILE_SEGMENT, segment->swapping ? LOG_FILE_SWAP : LOG_FILE_LIVE,
                       segment->base);
}

int64_t stray_measure(const char *path)
{
    struct found_segment *found;
    size_t n;
    int64_t bytes = scan_directory(path, &found, &n);
    for (size_t i = 0; i < n && bytes >= 0; i++) {
        char *file = stray_segment_path(path, &found[i]);
        int64_t len = file_length(file);
        bytes = len < 0 ? -EIO : bytes + len;
        free(file);
    }
    free(found);
    return bytes;
}

/* Opens a segment for a scan from `position` on. */
static int stray_scan_open(struct scan *scan, const char *path, const struct found_segment *segment,
                           uint64_t position)
{
    char *name = stray_segment_path(path, segment);
    struct file *file = NULL;
    int64_t len = file_length(name);
    int error = len < 0 ? (int)len : file_open(name, FILE_READ, &file);
    free(name);
    scan_init(scan, file, position, error == 0 ? (uint64_t)len : 0, true);
    return error;
}

static void stray_scan_close(struct scan *scan)
{
    file_close(scan->file);
    scan_release(scan);
}

/* Takes end and epoch from the last valid batch after `position`. Returns false if there is
 * none. */
static bool stray_find_end(struct stray_dir *dir, const struct found_segment *segment,
                           uint64_t position)
{
    struct scan scan;
    struct batch b;
    bool has_batch = false;
    int got = stray_scan_open(&scan, dir->path, segment, position) == 0;
    while (got == 1 || (got == -EBADMSG && scan_pass(&scan))) {
        got = scan_next(&scan, &b);
        if (got == 1 && dir->limit > 0 && b.base_offset >= dir->limit) {
            break;
        }
        if (got == 1) {
            dir->end = batch_last_offset(&b) + 1;
            dir->last_epoch = b.leader_epoch;
            has_batch = true;
        }
    }
    stray_scan_close(&scan);
    return has_batch;
}

/* Like stray_find_end(), for the first `n` segments. */
static void stray_find_last(struct stray_dir *dir, const struct found_segment *found, size_t n)
{
    for (size_t i = n; i > 0; i--) {
        const struct found_segment *segment = &found[i - 1];
        int64_t last = min_i64(segment->base, INT64_MAX - INT32_MAX) + INT32_MAX;
        uint64_t position = scan_seek(dir->path, segment->base, UINT32_MAX, last);
        if ((position > 0 && stray_find_end(dir, segment, position)) ||
            stray_find_end(dir, segment, 0)) {
            break;
        }
    }
}

void stray_describe(struct stray_dir *dir, const struct log_dir_name *name)
{
    struct found_segment *found;
    size_t n;
    dir->partition = name->partition;
    dir->last_epoch = -1;
    dir->own_bytes = dir->file_bytes = dir->bytes;
    stray_read_note(dir, name->topic);
    stray_read_hold(dir);
    log_dir_id(dir->path, &dir->topic_id);
    if (dir->terms.kind == STRAY_KIND_RECORDS) {
        return;
    }
    dir->files_start = dir->start;
    dir->lacks_files = stray_lacks_files(dir);
    dir->limit = max_i64(dir->end, 0);
    dir->end = 0;
    dir->bytes = min_u64(dir->bytes, dir->file_bytes);
    dir->own_bytes = min_u64(dir->own_bytes, dir->bytes);
    scan_directory(dir->path, &found, &n);
    stray_find_last(dir, found, n);
    /* Trims remove the first files of other logs, but a deleted topic's log stays as it was. */
    if (n > 0 && (dir->terms.kind != STRAY_KIND_DELETED || dir->end <= found[0].base)) {
        dir->start = max_i64(dir->start, found[0].base);
    }
    dir->end = max_i64(dir->end, dir->start);
    free(found);
}

/* Takes batches with offsets in [start, end). A shared file may end within a batch that its log was
 * writing, so with `may_be_torn` only damage before a valid batch counts.
 * Returns 1 if the file continues after `end`, otherwise 0 or -errno. */
static int stray_take_batches(struct scan *scan, int64_t start, int64_t end, bool may_be_torn,
                              struct stray_read *read)
{
    bool has_skipped = false;
    for (unsigned n = 0; n < STRAY_READ_BATCHES;) {
        struct batch b;
        int got = scan_next(scan, &b);
        if (n > 0 && (got != 1 || read->batches.len + b.raw.len > STRAY_READ_BYTES)) {
            break;
        }
        has_skipped |= got == -EBADMSG;
        read->may_follow_gap |= has_skipped;
        read->has_skipped |= has_skipped && (got == 1 || !may_be_torn);
        if (got == -EBADMSG) {
            if (!scan_pass(scan)) {
                break;
            }
        } else if (got != 1) {
            return got;
        } else if (b.base_offset >= end) {
            return 1;
        } else if (batch_last_offset(&b) >= start) {
            buf_put(&read->batches, b.raw.data, b.raw.len);
            read->position = scan->at - read->batches.len;
            n++;
        }
    }
    return 0;
}

/* Returns true if the batches of the segments before found[i] reach its base offset. */
static bool stray_is_adjacent(const char *path, const struct found_segment *found, size_t i)
{
    struct stray_dir before = { .path = mem_strdup(path) };
    stray_find_last(&before, found, i);
    free(before.path);
    return before.end >= found[i].base;
}

struct stray_bounds stray_bounds_of(const struct stray_dir *dir)
{
    bool is_series = dir->terms.kind == STRAY_KIND_RECORDS;
    int64_t end = is_series ? dir->end : dir->limit > 0 ? dir->limit : INT64_MAX;
    return (struct stray_bounds){ .start = dir->start,
                                  .end = end,
                                  .files_start = dir->files_start,
                                  .n_files = dir->n_files,
                                  .is_series = is_series,
                                  .is_complete = dir->end >= end };
}

int stray_read_batches(const char *path, const struct stray_bounds *bounds, struct stray_read *read)
{
    int64_t start = bounds->start, end = bounds->end;
    struct found_segment *found;
    size_t n;
    int error = scan_directory(path, &found, &n);
    read->lacks_files = stray_count_files(found, n, bounds->files_start) < bounds->n_files;
    bool continues = false; /* the previous file has batches beyond its part */
    for (size_t i = 0; i < n && found[i].base < end && error == 0 && read->batches.len == 0; i++) {
        if (found[i].base < read->segment || (i + 1 < n && found[i + 1].base <= start)) {
            continue;
        }
        if (found[i].base > read->segment) {
            read->segment = found[i].base;
            read->position = 0;
            /* Kept records have no index with which to find the end of a file. */
            bool is_adjacent = bounds->is_series ? continues : stray_is_adjacent(path, found, i);
            read->file_boundary = is_adjacent ? read->file_boundary : found[i].base;
        }
        int64_t from = start, to = end;
        if (bounds->is_series) { /* several names may be links to one file */
            from = max_i64(start, found[i].base);
            to = i + 1 < n ? min_i64(end, found[i + 1].base) : end;
        }
        bool may_be_torn = bounds->is_series || (bounds->is_complete && i + 1 == n);
        struct scan scan;
        error = stray_scan_open(&scan, path, &found[i], read->position);
        int got = error == 0 ? stray_take_batches(&scan, from, to, may_be_torn, read) : error;
        continues = got == 1;
        error = continues ? 0 : got;
        stray_scan_close(&scan);
    }
    if (read->batches.len == 0 && bounds->is_series && !continues) {
        read->file_boundary = end;
    }
    free(found);
    return error;
}
