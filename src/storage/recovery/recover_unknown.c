/* Directories and segments that neither the checkpoint nor the journal explains.
 *
 * An operator has moved them here, or damage has cost their records. None is removed or left where
 * an append could overwrite it: a whole log is adopted, and all else becomes a stray. */
#include "recover.h"

#include "storage/segment/scan.h"

#include <errno.h>
#include <strings.h>

/* ---- directories ------------------------------------------------------------------------------*/

static int unknown_compare_name(const void *name, const void *item)
{
    const struct dir_entry *entry = item;
    return strcmp(name, entry->name);
}

static int unknown_compare_folded_name(const void *name, const void *item)
{
    const struct dir_entry *entry = item;
    return strcasecmp(name, entry->name);
}

static int unknown_compare_folded(const void *x, const void *y)
{
    const struct dir_entry *entry = x;
    return unknown_compare_folded_name(entry->name, y);
}

/* `is_taken`: a log that has no directory yet will need this name. */
static int unknown_take_dir(struct recovery *r, const char *dir, const struct log_dir_name *name,
                            bool is_taken, bool *ret_adopted)
{
    char *path = store_file_path(r->store, dir), *topic = text_dup(name->topic);
    struct uuid id;
    int64_t bytes = stray_measure(path);
    int error = bytes < 0 ? (int)bytes : log_dir_id(path, &id);
    bool is_new = error == 0 && !is_taken && store_find(r->store, &id, name->partition) == NULL;
    if (error != 0 && error != -ENOENT) {
        recovery_fail(r, error, "%s cannot be read", path);
    } else if (is_new && (bytes > 0 || r->store->recovery.clean)) {
        error = recovery_adopt_moved(r, name, &id);
        *ret_adopted = true;
    } else if (bytes > 0) {
        char *stray = recovery_renamed_path(r, topic, name->partition, LOG_DIR_STRAY);
        error = stray_set_aside(path, stray, "it was found at a start, and belongs to no log");
        error = error == 0 ? dir_sync(r->store->path) : error;
        error = file_error_is_full(error) ? 0 : error; /* log_dir_make_new() protects it, too */
        free(stray);
    } else {
        error = 0;
    }
    free(topic);
    free(path);
    return error;
}

int recover_unknown_dirs(struct recovery *r, bool *ret_adopted)
{
    struct dir_entry *entries;
    size_t n;
    int error = dir_list(r->store->path, &entries, &n);
    if (error != 0) {
        return recovery_fail(r, error, "%s cannot be read", r->store->path);
    }
    /* A file system that ignores case may list a directory in another case than its log's. */
    bool folds = r->store->twins.ignores_case;
    if (folds && n > 0) {
        qsort(entries, n, sizeof *entries, unknown_compare_folded);
    }
    const struct log **owners = mem_zalloc_array(n, sizeof(struct log *));
    map_each (node, &r->store->logs) {
        const struct log *log = container_of(node, struct log, node);
        char *path = log_dir_path(log);
        const struct dir_entry *entry =
            bsearch(strrchr(path, '/') + 1, entries, n, sizeof *entry,
                    folds ? unknown_compare_folded_name : unknown_compare_name);
        if (entry != NULL && (log->has_dir || owners[entry - entries] == NULL)) {
            owners[entry - entries] = log;
        }
        free(path);
    }
    for (size_t i = 0; i < n && error == 0; i++) {
        struct log_dir_name name;
        if ((owners[i] == NULL || !owners[i]->has_dir) && recovery_is_log(&entries[i], &name)) {
            error = unknown_take_dir(r, entries[i].name, &name, owners[i] != NULL, ret_adopted);
        }
    }
    free(owners);
    dir_list_free(entries, n);
    return error;
}

/* ---- segments ---------------------------------------------------------------------------------*/

/* Returns true if the file belongs to the log, or was about to be removed. */
static bool unknown_is_explained(const struct recovery *r, const struct log *log, int64_t base)
{
    bool is_explained = log_has_segment_at(log, base);
    for (size_t i = 0; i < r->n_removals && !is_explained; i++) {
        const struct image_removal *removal = &r->removals[i];
        is_explained = removal->base == base && removal->partition == log->partition &&
                       uuid_equal(&removal->topic_id, &log->topic_id);
    }
    return is_explained;
}

/* Makes a stray directory for files of the log, durably. */
static int unknown_make_stray(const struct log *log, const char *stray, const char *why)
{
    int error = log_dir_make(stray, &log->topic_id, stray);
    error = error == 0 ? stray_write_note(stray, text_of(log->topic), log->start, 0, why) : error;
    error = error == 0 ? log_dir_sync(stray) : error;
    return error == 0 ? dir_sync(log->store->path) : error;
}

int recover_unknown_segments(struct recovery *r, const struct log *log)
{
    char *dir = log_dir_path(log), *stray = NULL;
    struct found_segment *found;
    size_t n;
    int error = scan_directory(dir, &found, &n);
    for (size_t i = 0; i < n && error == 0; i++) {
        if (found[i].swapping || (i + 1 < n && found[i + 1].base <= log->start) ||
            unknown_is_explained(r, log, found[i].base)) {
            continue;
        }
        if (stray == NULL) {
            stray = recovery_renamed_path(r, log->topic, log->partition, LOG_DIR_STRAY);
            error =
                unknown_make_stray(log, stray, "a damaged log had lost track of these segments");
        }
        char *from = log_file_in(dir, LOG_FILE_SEGMENT, LOG_FILE_LIVE, found[i].base);
        char *to = log_file_in(stray, LOG_FILE_SEGMENT, LOG_FILE_LIVE, found[i].base);
        error = error == 0 ? file_rename(from, to) : error;
        free(from);
        free(to);
    }
    if (error == 0 && stray != NULL) {
        error = dir_sync(stray);
        error = error == 0 ? dir_sync(dir) : error;
    }
    if (error != 0 && error != -ENOENT && !file_error_is_full(error)) {
        recovery_fail(r, error, "unknown segments in %s cannot be set aside", dir);
    }
    free(found);
    free(stray);
    free(dir);
    return r->error;
}

int recover_keep_suffix(struct recovery *r, const struct log *log)
{
    char *dir = log_dir_path(log);
    char *stray = recovery_renamed_path(r, log->topic, log->partition, LOG_DIR_STRAY);
    int error = unknown_make_stray(log, stray, "an adopted log was truncated at an invalid batch");
    error =
        error == 0 ? backup_copy(dir, stray, &log->topic_id, log_last_segment(log)->base) : error;
    free(stray);
    free(dir);
    return error;
}
