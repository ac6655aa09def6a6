/* Removes files and directories in the background.
 *
 * One job at a time removes what is due: the files of one segment, or a renamed directory with all
 * that is in it. Removals wait for file.delete.delay.ms, or until the disk is full. A checkpoint
 * lists the segments that still wait, and directories are recognised by their names. So the next
 * start removes both at once, including those whose removal failed.
 *
 * Large segments are freed in steps (reclaim.h). A directory loses them one after the other. */
#include "storage/internal.h"

#include "log_op_job.h"

struct removal {
    struct list link;
    struct job job;
    struct store *store;
    struct log *log; /* a reference; NULL: a directory */
    int64_t base;
    bool keep_snapshot; /* the checkpoint relies on it */
    char *path;         /* the log's directory, or the one to be removed */
    uint64_t due_ns;
    uint64_t threshold;         /* see reclaim_threshold() */
    struct doomed_file *doomed; /* that the running job has removed; or NULL */
    bool goes_on;               /* the directory has lost a large segment, and may have more */
};

static void remove_release(struct removal *removal)
{
    list_remove(&removal->link);
    if (removal->log != NULL) {
        log_unref(removal->log);
    }
    free(removal->path);
    free(removal);
}

void removals_changed(struct store *store)
{
    store->removals.changed = true;
    store_defer_work(store);
}

/* Removes the directory's segments up to the first large segment. Returns true if there is one. */
static bool remove_large_segment(struct removal *removal)
{
    struct dir_entry *entries;
    size_t n;
    int error = 0;
    if (removal->threshold == UINT64_MAX || path_is_link(removal->path) ||
        dir_list(removal->path, &entries, &n) != 0) {
        return false;
    }
    for (size_t i = 0; i < n && removal->doomed == NULL; i++) {
        struct log_file_name name;
        if (log_file_parse(text_of(entries[i].name), &name) && name.kind == LOG_FILE_SEGMENT) {
            char *path = mem_sprintf("%s/%s", removal->path, entries[i].name);
            removal->doomed = reclaim_open(removal->path, path, removal->threshold);
            error = file_remove(path);
            free(path);
        }
    }
    dir_list_free(entries, n);
    return removal->doomed != NULL && error == 0;
}

static void remove_run(struct job *job)
{
    struct removal *removal = container_of(job, struct removal, job);
    if (removal->log != NULL) {
        removal->doomed = segment_file_doom(removal->path, removal->base, removal->threshold);
        segment_files_remove(removal->path, removal->base, removal->keep_snapshot);
        return;
    }
    removal->goes_on = remove_large_segment(removal);
    if (!removal->goes_on) {
        dir_remove_all(removal->path);
    }
}

static void remove_done(struct job *job)
{
    struct removal *removal = container_of(job, struct removal, job);
    struct store *store = removal->store;
    store->removals.running = NULL;
    reclaim_add(store, removal->doomed);
    removal->doomed = NULL;
    /* The next checkpoint no longer lists the segment, so the removal has to be durable by then. */
    struct log *log = removal->log;
    if (log != NULL && !log_is_deleted(log)) {
        checkpoint_note_names(log);
    }
    if (!removal->goes_on) {
        remove_release(removal);
    }
    store_job_end(store);
    removals_changed(store);
}

static void remove_add(struct store *store, struct removal *removal)
{
    removal->store = store;
    list_push_back(&store->removals.waiting, &removal->link);
    removals_changed(store);
}

void remove_segment(struct log *log, struct segment *segment, uint64_t delay_ns)
{
    if (segment->has_file || segment->saved.n > 0) {
        struct removal *removal = mem_zalloc(sizeof *removal);
        removal->log = log_ref(log);
        removal->base = segment->base;
        removal->path = log_dir_path(log);
        removal->due_ns = loop_now_ns(log->store->loop) + delay_ns;
        remove_add(log->store, removal);
    }
}

void remove_directory_later(struct store *store, char *path, uint64_t delay_ns)
{
    struct removal *removal = mem_zalloc(sizeof *removal);
    removal->path = path;
    removal->due_ns = loop_now_ns(store->loop) + delay_ns;
    remove_add(store, removal);
}

void removals_work(struct store *store)
{
    uint64_t now = loop_now_ns(store->loop), next = UINT64_MAX;
    if (!store->removals.changed || store->removals.running != NULL || checkpoint_writing(store) ||
        store_offline(store)) {
        return;
    }
    store->removals.changed = false;
    list_each (link, &store->removals.waiting) {
        struct removal *removal = container_of(link, struct removal, link);
        const struct log *log = removal->log;
        /* A deleted log's whole directory is removed. An emptied log may have a new segment of the
         * same name, if it continues with a batch that straddles its start: see log_is_blank(). */
        if (log != NULL && (log_is_deleted(log) || log_has_segment_at(log, removal->base))) {
            if (log->prepending != NULL) {
                store_defer_work(store); /* it waits for this removal */
            }
            remove_release(removal);
        } else if (log == NULL && store->reclaim.n_files > 0 &&
                   reclaim_threshold(store) != UINT64_MAX) {
            continue; /* its last segment is being freed, or its segments could fill the queue */
        } else if (store->removals.force ? log != NULL : removal->due_ns <= now) {
            removal->keep_snapshot = log != NULL && log_needs_snapshot(log, removal->base);
            removal->threshold = reclaim_threshold(store);
            store->removals.running = removal;
            store_job_start(store, &removal->job, remove_run, remove_done);
            return;
        } else {
            next = min_u64(next, removal->due_ns);
        }
    }
    if (next != UINT64_MAX && !store->removals.force) {
        timer_set_at(&store->removals.timer, next);
    }
}

bool removals_make_room(struct store *store)
{
    bool some = false;
    list_each (link, &store->removals.waiting) {
        struct removal *removal = container_of(link, struct removal, link);
        some |= removal->due_ns != 0;
        removal->due_ns = 0;
    }
    removals_changed(store);
    return some;
}

bool removals_hasten(const struct log *log)
{
    bool some = false;
    list_each (link, &log->store->removals.waiting) {
        struct removal *removal = container_of(link, struct removal, link);
        some |= removal->log == log;
        if (removal->log == log && removal->due_ns != 0) {
            removal->due_ns = 0;
            removals_changed(log->store);
        }
    }
    return some;
}

void removals_force(struct store *store)
{
    store->removals.force = true;
    timer_cancel(&store->removals.timer);
    removals_changed(store);
}

bool remove_busy(const struct log *log)
{
    const struct removal *removal = log->store->removals.running;
    return removal != NULL && removal->log == log;
}

bool removals_busy(const struct store *store)
{
    const struct removal *removal = store->removals.running;
    return removal != NULL && removal->log != NULL;
}

bool removals_pending(const struct store *store)
{
    list_each (link, &store->removals.waiting) {
        struct removal *removal = container_of(link, struct removal, link);
        if (removal->log != NULL && !log_is_deleted(removal->log)) {
            return true;
        }
    }
    return false;
}

void removals_each(const struct store *store,
                   void (*visit)(void *arg, const struct log *log, int64_t base), void *arg)
{
    list_each (link, &store->removals.waiting) {
        struct removal *removal = container_of(link, struct removal, link);
        if (removal->log != NULL && !log_is_deleted(removal->log)) {
            visit(arg, removal->log, removal->base);
        }
    }
    log_ops_each_dropped(store, visit, arg);
}

static void due(struct timer *timer)
{
    removals_changed(container_of(timer, struct store, removals.timer));
}

void removals_init(struct store *store)
{
    list_init(&store->removals.waiting);
    timer_init(&store->removals.timer, store->loop, due);
}

void removals_release(struct store *store)
{
    timer_cancel(&store->removals.timer);
    list_each (link, &store->removals.waiting) {
        remove_release(container_of(link, struct removal, link));
    }
}
