/* Recovering producer state: from a snapshot, or rebuilt from the segments. */
#include "recover.h"

#include "storage/truncate/log_op_job.h"
#include "storage/transactions/log_txns.h"

#include <errno.h>

/* Returns 0, or -errno if the files are incomplete. The result is NULL without producers. */
static int producers_of_files(const struct recovery *r, struct log *log,
                              struct producers **ret_producers)
{
    char *dir = log_dir_path(log);
    struct segment_file *files = mem_zalloc_array(log->n_segments, sizeof *files);
    for (uint32_t i = 0; i < log->n_segments; i++) {
        files[i] = (struct segment_file){ log->segments[i]->base, log->segments[i]->bytes };
    }
    int error = producers_rebuild(dir, files, log->n_segments, log_first_base(log), NULL, log->end,
                                  r->store->seed, r->now_ms, ret_producers, &log->suspect);
    log->producers_new = true;
    free(files);
    free(dir);
    return error;
}

static int producers_from_files(const struct recovery *r, struct log *log)
{
    struct producers *producers;
    int error = producers_of_files(r, log, &producers);
    if (error == 0) {
        log_set_producers(log, producers);
    }
    return error;
}

int recovery_rebuild_producers(struct recovery *r, struct log *log)
{
    char *dir = log_dir_path(log);
    int error = producers_from_files(r, log);
    if (error == -EBADMSG || error == -EIO || error == -ENOENT) {
        log_damaged(log, "not all of %s can be read: some of its producers are not known", dir);
        error = 0;
    } else if (error != 0) {
        recovery_fail(r, error, "%s cannot be read", dir);
    }
    free(dir);
    return error;
}

/* Loads the log's snapshot, and merges in the producers that the image has as changed since. */
static bool load_snapshot(const struct recovery *r, struct log *log)
{
    struct producers *all = mem_alloc(sizeof *all);
    char *dir = log_dir_path(log);
    bool whole = false;
    producers_init(all, r->store->seed);
    int error = log->snapshot >= 0 ? producers_load(all, dir, log->snapshot, &whole) : -ENOENT;
    free(dir);
    if (error != 0 && !log->has_dir && log->producers_new) {
        producers_free(all);
        return true; /* log_restart() had no room for a snapshot, and the image has them all */
    }
    if (error != 0) {
        producers_free(all);
        log_set_producers(log, NULL);
        return false;
    }
    all->saved.change = all->changes;
    bool has_changes = log->producers_new;
    /* Without its window, a snapshot has only the last batch of each producer. A rebuild may find
     * the earlier batches (rule 11). */
    struct producers *rebuilt;
    if (!whole && log->snapshot >= log_first_base(log) &&
        producers_of_files(r, log, &rebuilt) == 0 && rebuilt != NULL) {
        producers_free(all);
        all = rebuilt;
    }
    if (has_changes) {
        producers_take(all, log->producers);
    }
    log_set_producers(log, all);
    return true;
}

/* A checkpoint may have begun before log_restart() made the directory for its snapshot. */
static void find_restart_dir(struct log *log)
{
    char *dir = log_dir_path(log);
    struct uuid id;
    log->has_dir = log_dir_id(dir, &id) == 0 && uuid_equal(&id, &log->topic_id);
    free(dir);
}

void recovery_load_producers(struct recovery *r)
{
    map_each (node, &r->store->logs) {
        struct log *log = container_of(node, struct log, node);
        log->producers_in_file =
            log->producers_in_file && !load_snapshot(r, log) && producers_from_files(r, log) != 0;
        if (!log->has_dir && log->snapshot >= 0) {
            find_restart_dir(log);
        }
    }
}

int recovery_find_producers(struct recovery *r)
{
    int error = 0;
    map_each (node, &r->store->logs) {
        struct log *log = container_of(node, struct log, node);
        if (log->producers_in_file && error == 0) {
            error = recovery_rebuild_producers(r, log);
            log_reopen_txns(log);
        }
    }
    return error;
}
