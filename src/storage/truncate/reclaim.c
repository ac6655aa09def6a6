/* Freeing files in steps: one job for each step, and a pause as long as that job. */
#include "storage/internal.h"

#include <errno.h>

enum {
    RECLAIM_STEP_PIECES = 32, /* times `write_back_bytes` */
    RECLAIM_FILES_MAX = 64,   /* each needs a descriptor */
};

struct doomed_file {
    struct list link;
    struct file *file; /* NULL: it is freed */
    char *parent;      /* the directory to sync before the first step; NULL afterwards */
    int sync_error;    /* of that directory */
    uint64_t bytes, step;
    uint64_t began_ns; /* of the last step */
};

static uint64_t reclaim_step_bytes(const struct store *store)
{
    return RECLAIM_STEP_PIECES * store->config.write_back_bytes;
}

static bool reclaim_may_linger(const struct store *store)
{
    return store->state == STORE_OPEN && !store_is_short_of_space(store) &&
           list_empty(&store->writer.stuck);
}

uint64_t reclaim_threshold(const struct store *store)
{
    bool has_room = store->reclaim.n_files < RECLAIM_FILES_MAX;
    return has_room && reclaim_may_linger(store) ? reclaim_step_bytes(store) : UINT64_MAX;
}

/* ---- in jobs ----------------------------------------------------------------------------------*/

struct doomed_file *reclaim_open(const char *dir, const char *path, uint64_t threshold)
{
    struct file *file = NULL;
    if (threshold == UINT64_MAX || file_open(path, FILE_WRITE, &file) != 0) {
        return NULL;
    }
    int64_t bytes = file_size(file);
    if (bytes < 0 || (uint64_t)bytes <= threshold) {
        file_close(file);
        return NULL;
    }
    struct doomed_file *doomed = mem_zalloc(sizeof *doomed);
    *doomed =
        (struct doomed_file){ .file = file, .parent = mem_strdup(dir), .bytes = (uint64_t)bytes };
    list_init(&doomed->link);
    return doomed;
}

/* The directory is synced first, or a crash could bring back the name with a shortened file. The
 * sync after a step makes the file system discard its blocks now, instead of many steps at once. */
static void reclaim_step(struct job *job)
{
    struct doomed_file *doomed = container_of(job, struct reclaim, job)->current;
    bool goes_on = doomed->bytes > doomed->step;
    if (goes_on && doomed->parent != NULL) {
        goes_on = file_is_abandoned(doomed->file);
        doomed->sync_error = goes_on ? dir_sync(doomed->parent) : 0;
        goes_on &= doomed->sync_error == 0;
        free(doomed->parent);
        doomed->parent = NULL;
    }
    if (goes_on) {
        doomed->bytes -= doomed->step;
        goes_on = file_truncate(doomed->file, doomed->bytes) == 0 && file_sync(doomed->file) == 0;
    }
    if (!goes_on) {
        file_close(doomed->file);
        doomed->file = NULL;
    }
}

/* ---- on the loop ------------------------------------------------------------------------------*/

static void reclaim_close(struct doomed_file *doomed)
{
    list_remove(&doomed->link);
    file_close(doomed->file);
    free(doomed->parent);
    free(doomed);
}

static void reclaim_stepped(struct job *job);

static void reclaim_start(struct store *store)
{
    struct reclaim *reclaim = &store->reclaim;
    check(reclaim->current == NULL && reclaim->n_files > 0);
    if (store->state != STORE_OPEN) {
        return;
    }
    reclaim->current = container_of(list_first(&reclaim->files), struct doomed_file, link);
    reclaim->current->step = reclaim_may_linger(store) ? reclaim_step_bytes(store) : UINT64_MAX;
    reclaim->current->began_ns = loop_now_ns(store->loop);
    store_job_start(store, &reclaim->job, reclaim_step, reclaim_stepped);
}

static void reclaim_stepped(struct job *job)
{
    struct store *store = container_of(job, struct store, reclaim.job);
    struct reclaim *reclaim = &store->reclaim;
    struct doomed_file *doomed = reclaim->current;
    uint64_t took_ns = loop_now_ns(store->loop) - doomed->began_ns;
    reclaim->current = NULL;
    if (doomed->sync_error == -EIO) { /* rule 19: a later sync of that directory would succeed */
        store_fail(store, -EIO, "sync a directory");
    }
    if (doomed->file == NULL) {
        reclaim_close(doomed);
        reclaim->n_files--;
        removals_changed(store);
    }
    if (reclaim->n_files > 0) {
        timer_set_in(&reclaim->pause, reclaim_may_linger(store) ? took_ns : 0);
    }
    store_job_end(store);
}

static void reclaim_resume(struct timer *timer)
{
    reclaim_start(container_of(timer, struct store, reclaim.pause));
}

void reclaim_add(struct store *store, struct doomed_file *doomed)
{
    if (doomed != NULL) {
        list_push_back(&store->reclaim.files, &doomed->link);
        if (store->reclaim.n_files++ == 0) {
            reclaim_start(store);
        }
    }
}

void reclaim_init(struct store *store)
{
    list_init(&store->reclaim.files);
    timer_init(&store->reclaim.pause, store->loop, reclaim_resume);
}

void reclaim_release(struct store *store)
{
    check(store->reclaim.current == NULL);
    timer_cancel(&store->reclaim.pause);
    list_each (link, &store->reclaim.files) {
        reclaim_close(container_of(link, struct doomed_file, link));
    }
}
