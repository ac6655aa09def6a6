/* Closing a store, cleanly or after a failure.
 *
 * Each step begins when no other I/O is in progress:
 *
 *     the last checkpoint, marked clean -> .kafka_cleanshutdown, the journal is removed -> closed
 *
 * The journal is renamed before it is removed, since the next start would take a partial journal
 * for damage. If the last checkpoint fails, the stop is not clean and the journal stays. */
#include "storage/checkpoint/checkpoint.h"

#include <errno.h>

/* ---- work in progress -------------------------------------------------------------------------*/

static bool store_is_idle(const struct store *store)
{
    return store->writer.n_writing == 0 && store->reads == 0 && store->jobs == 0 &&
           list_empty(&store->log_ops) && list_empty(&store->discards.waiting) &&
           list_empty(&store->prepends) && list_empty(&store->repairs) &&
           !files_busy(&store->files) &&
           (store->checkpoints.running == NULL || store_offline(store));
}

static void close_finish(struct store *store, int error)
{
    store_move(store, STORE_CLOSED);
    void (*closed)(void *arg, int error) = store->closing.closed;
    store->closing.closed = NULL;
    closed(store->closing.arg, error);
}

/* ---- the last step ----------------------------------------------------------------------------*/

struct last_step {
    struct job job;
    struct store *store;
    char *journal_dir, *gone_dir, *mark_path;
    struct uuid stop_id;
    int64_t broker_epoch;
    int error;
};

static void close_run(struct job *job)
{
    struct last_step *step = container_of(job, struct last_step, job);

    /* Writes Kafka's clean shutdown file, with a stop id that ties it to the checkpoint. Every
     * broker that starts on this directory removes the file, so the next start can tell whether
     * another one ran. */
    struct buf content = { 0 };
    char id[UUID_TEXT_LEN + 1];
    clean_shutdown_encode(step->broker_epoch, &content);
    check(content.data[content.len - 1] == '}');
    content.len--;
    buf_printf(&content, ",\"stopId\":\"%s\"}", uuid_format(&step->stop_id, id));
    int error = file_replace(step->mark_path, buf_bytes(&content));
    buf_release(&content);

    error = error == 0 ? file_rename(step->journal_dir, step->gone_dir) : error;
    error = error == 0 ? dir_sync(step->store->path) : error;
    error = error == 0 ? dir_remove_all(step->gone_dir) : error;
    /* FUSE and NFS keep the open chunks under hidden names. The next start removes the rest. */
    step->error = error == -ENOTEMPTY ? 0 : error;
}

static void close_done(struct job *job)
{
    struct last_step *step = container_of(job, struct last_step, job);
    struct store *store = step->store;
    int error = step->error;
    free(step->journal_dir);
    free(step->gone_dir);
    free(step->mark_path);
    free(step);
    store_job_end(store);
    close_finish(store, error);
}

static void start_last_step(struct store *store)
{
    struct last_step *step = mem_zalloc(sizeof *step);
    step->store = store;
    step->journal_dir = store_file_path(store, JOURNAL_DIR);
    step->gone_dir = store_file_path(store, JOURNAL_GONE_DIR);
    step->mark_path = store_file_path(store, FILE_CLEAN_SHUTDOWN);
    step->stop_id = store->closing.stop_id;
    step->broker_epoch = store->broker_epoch;
    store_job_start(store, &step->job, close_run, close_done);
}

/* ---- step by step -----------------------------------------------------------------------------*/

/* Returns true once the journal has stopped. */
static bool stop_journal(struct store *store)
{
    store->closing.journal_idle = journal_stop(store->journal);
    return store->closing.journal_idle;
}

void close_work(struct store *store)
{
    if (store->closing.closed == NULL) {
        return;
    }
    if (store_offline(store)) {
        if (stop_journal(store) && store_is_idle(store)) {
            close_finish(store, store->error);
        }
    } else if (journal_is_stuck(store->journal)) {
        store_fail(store, -ENOSPC, "write the last records");
    } else if (!store_is_idle(store) || removals_pending(store)) {
        return;
    } else if (!store->closing.clean && store->space.full) {
        /* The last checkpoint had no space: the next start replays the journal. */
        store_fail(store, -ENOSPC, "write the last checkpoint");
    } else if (!store->closing.clean) {
        checkpoint_start(store);
    } else if (stop_journal(store)) {
        start_last_step(store);
    }
}

static void begin_stop(struct store *store, void (*closed)(void *arg, int error), void *arg)
{
    check(store->closing.closed == NULL && store->state != STORE_OPENING &&
          store->state != STORE_CLOSED);
    store->closing.closed = closed;
    store->closing.arg = arg;
    timer_cancel(&store->checkpoints.timer);
    timer_cancel(&store->space.timer);
    retention_stop(store);
    watermarks_stop(store);
    scrub_stop(store);
    cleaner_stop(store);
    store_defer_work(store);
}

void store_close(struct store *store, int64_t broker_epoch, void (*closed)(void *arg, int error),
                 void *arg)
{
    begin_stop(store, closed, arg);
    wait_table_stop(store);
    store->broker_epoch = broker_epoch;
    if (store->state == STORE_OPEN) {
        store_move(store, STORE_CLOSING);
        store->space.full = false; /* the last checkpoint may use the reserve */
        writer_flush_all(store);
        writer_retry(store); /* free space is no longer measured, so nothing else retries */
        journal_retry(store->journal);
        removals_force(store);
    }
}

void store_set_offline(struct store *store)
{
    store->closing.abandoned = true;
    store_fail(store, -ESHUTDOWN, "go on");
    journal_stop(store->journal);
}

void store_abandon(struct store *store, void (*closed)(void *arg, int error), void *arg)
{
    begin_stop(store, closed, arg);
    store_set_offline(store);
    wait_table_stop(store);
}
