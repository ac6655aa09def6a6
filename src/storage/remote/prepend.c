/* Puts records back below the local start of a log.
 *
 * A checkpoint makes the lower start durable, so within the journal that a start replays, a log's
 * start only rises.
 *
 *     WAITING      until nothing refers to files of the same names: a checkpoint covers the last
 *                  new start, and the segments that it dropped are removed
 *     WRITING      a job writes and syncs the segments (prepend_job.c)
 *     REMOVING     after an error, or if the log has changed: a job removes them again
 *     COMMITTING   the log has the segments, and a checkpoint records that
 *
 * A crash before that checkpoint leaves the old state. The files are *announced* by a record of the
 * log, since recovery removes unknown files only of logs that have one. Until the checkpoint the
 * log refuses truncations: the old state could not replay the appends that follow them. */
#include "prepend_job.h"

#include "storage/transactions/log_txns.h"

#include <chronik/base/states.h>

#include <errno.h>

enum { PREPEND_WAITING, PREPEND_WRITING, PREPEND_REMOVING, PREPEND_COMMITTING };

static const struct state PREPEND_STATES[] = {
    [PREPEND_WAITING] = { "waiting", .next = STATE(PREPEND_WRITING), .initial = true },
    [PREPEND_WRITING] = { "writing", .next = STATE(PREPEND_REMOVING) | STATE(PREPEND_COMMITTING) },
    [PREPEND_REMOVING] = { "removing", .next = 0 },
    [PREPEND_COMMITTING] = { "committing", .next = 0 },
};

struct prepending {
    struct list link;            /* in the store's list */
    struct log *log;             /* a reference */
    struct log_prepend *request; /* NULL: cancelled */
    unsigned state;
    uint64_t lsn;           /* of the first announcement */
    uint32_t n_truncations; /* of the log, when the job began */
    uint64_t room;          /* bytes from room_take() */
    int error;              /* REMOVING: for `done` */
    struct aborted_txn *aborted;
    size_t n_aborted;
    struct prepend_job job;
};

/* ---- completion -------------------------------------------------------------------------------*/

static void prepend_finish(struct prepending *op, int error)
{
    struct log *log = op->log;
    struct log_prepend *request = op->request;
    bool has_moved = op->state == PREPEND_COMMITTING;
    list_remove(&op->link);
    log->prepending = NULL;
    prepend_job_release(&op->job);
    free(op->aborted);
    free(op);
    if (request != NULL) {
        request->op = NULL;
        request->done(request, error);
    }
    if (has_moved && log->moved != NULL) {
        log->moved(log->moved_arg);
    }
    if (has_moved && log->remote != NULL) {
        log->remote->changed(log->remote);
    }
    store_defer_work(log->store);
    log_unref(log);
}

/* Returns why the operation has to end before the log has the segments, or 0. */
static int prepend_obstacle(const struct log *log, int64_t old_start)
{
    if (!store_takes_changes(log->store) || log_is_deleted(log) || log->damage != NULL) {
        return -EIO;
    }
    return log_is_frozen(log) || log->start != old_start ? -EAGAIN : 0;
}

/* The high watermark serves as a record without an effect. */
static uint64_t prepend_announce(struct log *log)
{
    return log_journal(log, JOURNAL_EPOCH, JOURNAL_NO_EPOCH, log->high_watermark);
}

void prepends_announce(struct store *store)
{
    list_each (link, &store->prepends) {
        struct prepending *op = container_of(link, struct prepending, link);
        if (op->state != PREPEND_COMMITTING && !log_is_deleted(op->log) &&
            store_takes_changes(store)) {
            prepend_announce(op->log);
        }
    }
}

/* Returns true if a complete checkpoint covers the LSN; else requests one. */
static bool prepend_await_checkpoint(struct store *store, uint64_t lsn)
{
    const struct checkpoints *c = &store->checkpoints;
    if (c->saved_lsn < lsn && c->lsn < lsn && !c->wanted) {
        checkpoint_request(store);
    }
    return c->saved_lsn >= lsn;
}

/* ---- in memory --------------------------------------------------------------------------------*/

/* Takes over `lower`. Where the two disagree, the log's epochs win. */
static void prepend_epochs(struct log *log, struct epochs *lower)
{
    for (size_t i = 0; i < log->epochs.n; i++) {
        epochs_assign(lower, log->epochs.entries[i].epoch, log->epochs.entries[i].start_offset);
    }
    epochs_release(&log->epochs);
    log->epochs = *lower;
    *lower = (struct epochs){ 0 };
    epochs_trim(&log->epochs, log->start);
    log->epochs_new = true;
}

static void prepend_install(struct prepending *op)
{
    struct log *log = op->log;
    struct prepend_job *job = &op->job;
    state_move(PREPEND_STATES, &op->state, PREPEND_COMMITTING);
    log->prepend_lsn = prepend_announce(log);
    for (uint32_t i = 0; i < job->n_segments; i++) {
        job->segments[i]->lsn = job->segments[i]->begun_lsn = log->prepend_lsn;
        log_put_segment(log, i, job->segments[i]);
    }
    job->n_segments = 0;
    log_forget_hints(log); /* they may be of earlier segments with the same bases */
    log_set_start(log, job->start);
    log->compacted = min_i64(log->compacted, job->start);
    prepend_epochs(log, &job->epochs);
    log_prepend_txns(log, job->old_start, op->aborted, op->n_aborted);
}

/* ---- the jobs ---------------------------------------------------------------------------------*/

bool prepend_is_busy(const struct log *log)
{
    const struct prepending *op = log->prepending;
    return op != NULL && (op->state == PREPEND_WRITING || op->state == PREPEND_REMOVING);
}

static int64_t prepend_limit(const struct log *log)
{
    return log->n_segments > 0 ? min_i64(log->segments[0]->base, log->start) : log->start;
}

/* Returns the error for `done`. A compaction that was just abandoned may have removed a file. */
static int prepend_judge(struct store *store, int error)
{
    if (file_error_is_full(error)) {
        return -ENOSPC;
    }
    if (error == -EAGAIN || error == -ENOENT || error == -EMFILE || error == -ENFILE) {
        return -EAGAIN;
    }
    if (error != 0 && error != -EINVAL) {
        store_fail(store, error, "put segments back in front of a log");
    }
    return error != 0 ? -EIO : 0;
}

static void prepend_job_end(struct log *log)
{
    log->store->space.want_room |= log->n_segments == 0; /* appends were refused */
    store_job_end(log->store);
}

static void prepend_removed(struct job *job)
{
    struct prepending *op = container_of(job, struct prepending, job.job);
    prepend_job_end(op->log);
    prepend_judge(op->log->store, op->job.error);
    prepend_finish(op, op->error);
}

static void prepend_written(struct job *job)
{
    struct prepending *op = container_of(job, struct prepending, job.job);
    struct log *log = op->log;
    struct store *store = log->store;
    prepend_job_end(log);
    room_return(store, op->room);
    chain_release(&op->job.batches);
    if (op->job.made_stray) {
        stray_dirs_scan(store);
    }
    if (op->job.made_dir) {
        log->has_dir = store->checkpoints.new_dirs = true;
        log_touch(log);
    }
    if (op->job.made_dir && !log_is_deleted(log)) {
        checkpoint_note_names(log);
    }
    op->error = prepend_judge(store, op->job.error);
    op->error = op->error != 0 ? op->error : prepend_obstacle(log, op->job.old_start);
    if (op->error == 0 && (op->request == NULL || log->n_truncations != op->n_truncations ||
                           prepend_limit(log) != op->job.limit)) {
        op->error = -EAGAIN;
    }
    if (op->error == 0) {
        prepend_install(op);
    } else if (store_offline(store) || op->job.n_segments == 0 || !log->has_dir) {
        prepend_finish(op, op->error);
    } else {
        state_move(PREPEND_STATES, &op->state, PREPEND_REMOVING);
        store_job_start(store, job, prepend_job_remove, prepend_removed);
    }
}

static void prepend_write(struct prepending *op)
{
    struct log *log = op->log;
    struct store *store = log->store;
    struct prepend_job *job = &op->job;
    op->room = job->batches.len;
    if (!room_take(store, op->room)) {
        prepend_finish(op, -ENOSPC);
        return;
    }
    op->n_truncations = log->n_truncations;
    job->limit = prepend_limit(log);
    job->bound = log->start < log->end && log->n_segments > 0 ? log->segments[0]->base : log->start;
    job->config = log->config;
    job->config.segment_ms = INT64_MAX;
    job->now_ms = loop_wall_ms(store->loop);
    job->space_needed = room_kept(store);
    job->parent = store->path;
    job->dir = log_dir_path(log);
    job->stray = log->has_dir ? NULL : log_renamed_path(log, LOG_DIR_STRAY);
    job->topic_id = log->topic_id;
    state_move(PREPEND_STATES, &op->state, PREPEND_WRITING);
    store_job_start(store, &job->job, prepend_job_write, prepend_written);
}

/* ---- scheduling -------------------------------------------------------------------------------*/

static bool prepend_may_write(struct prepending *op)
{
    struct log *log = op->log;
    struct store *store = log->store;
    /* The writer creates the directory of a log that has segments. */
    bool owns_dir = log->has_dir || (log->n_segments == 0 && log->writing == NULL &&
                                     !log_ops_deleting(store, log->topic, log->partition));
    return list_empty(&log->ops) && !removals_hasten(log) &&
           prepend_await_checkpoint(store, log->start_lsn) && owns_dir &&
           journal_durable_lsn(store->journal) >= op->lsn;
}

static void prepend_try(struct prepending *op)
{
    struct log *log = op->log;
    struct store *store = log->store;
    if (op->state == PREPEND_WAITING) {
        int error = op->request != NULL ? prepend_obstacle(log, op->job.old_start) : -EAGAIN;
        if (error != 0 || store_writable(store) == -ENOSPC) {
            prepend_finish(op, error != 0 ? error : -ENOSPC);
        } else if (prepend_may_write(op)) {
            prepend_write(op);
        }
    } else if (op->state != PREPEND_COMMITTING) {
        return;
    } else if (!store_takes_changes(store) || log_is_deleted(log)) {
        prepend_finish(op, -EIO);
    } else if (prepend_await_checkpoint(store, log->prepend_lsn)) {
        prepend_finish(op, log->start == op->job.start ? 0 : -EAGAIN);
    }
}

void prepends_work(struct store *store)
{
    list_each (link, &store->prepends) {
        prepend_try(container_of(link, struct prepending, link));
    }
}

int log_prepend(struct log *log, struct log_prepend *prepend)
{
    struct store *store = log->store;
    check(prepend->op == NULL && prepend->start >= 0);
    int error = prepend_obstacle(log, log->start);
    error = error != 0 ? error : store_writable(store);
    if (error == 0 && (log->prepending != NULL || prepend->start >= log->start)) {
        error = -EAGAIN;
    }
    if (error != 0) {
        chain_release(&prepend->batches);
        return error;
    }
    struct prepending *op = mem_zalloc(sizeof *op);
    op->log = log_ref(log);
    op->request = prepend;
    op->n_aborted = prepend->n_aborted;
    if (op->n_aborted > 0) {
        op->aborted = mem_dup(prepend->aborted, op->n_aborted * sizeof *op->aborted);
    }
    op->job.start = prepend->start;
    op->job.old_start = log->start;
    op->job.batches = prepend->batches;
    prepend->batches = (struct chain){ 0 };
    state_start(PREPEND_STATES, &op->state, PREPEND_WAITING);
    op->lsn = prepend_announce(log);
    list_push_back(&store->prepends, &op->link);
    prepend->op = log->prepending = op;
    store_defer_work(store);
    return -EINPROGRESS;
}

void log_prepend_cancel(struct log_prepend *prepend)
{
    struct prepending *op = prepend->op;
    if (op != NULL) {
        op->request = NULL;
        prepend->op = NULL;
        store_defer_work(op->log->store);
    }
}
