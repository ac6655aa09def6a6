/* The write queue: which logs are written to their segments, and when.
 *
 * Direct appends are written as soon as possible. Short runs wait for the sync batch in flight
 * (GATHERING, sync_batch.h), which makes them longer.
 *
 * Other entries may wait in their tail for a while (AGING), so that writes are few and large. A log
 * is READY when they are old enough or long enough, when their slab is needed, or when a checkpoint
 * waits for them. The submit task starts their writes (writer.c) as the pace of write-back
 * allows (PACED), and also writes aging logs while write-back is behind (write_back.h). */
#include "storage/internal.h"

enum { WRITES_MAX = 128 }; /* in flight at a time */

/* Age alone makes at most 2,000 logs a second ready: with more, their writes grow longer. */
enum { AGED_LOGS = 64, AGED_PAUSE_MS = 32 };

static bool write_state_waits(enum write_state state)
{
    return state == WRITE_AGING || state == WRITE_PACED;
}

void writer_move(struct log *log, enum write_state state)
{
    struct store *store = log->store;
    struct list *lists[] = {
        [WRITE_AGING] = &store->writer.aging,         [WRITE_READY] = &store->writer.ready,
        [WRITE_GATHERING] = &store->writer.gathering, [WRITE_PACED] = &store->writer.paced,
        [WRITE_STUCK] = &store->writer.stuck,
    };
    list_remove(&log->write_link);
    store->writer.n_waiting -= write_state_waits(log->write_state);
    store->writer.n_waiting += write_state_waits(state);
    store->writer.n_active = max_u64(store->writer.n_active, store->writer.n_waiting);
    log->write_state = state;
    if (state != WRITE_NONE && state != WRITE_BUSY) {
        list_push_back(lists[state], &log->write_link);
    }
    if (state == WRITE_READY) {
        loop_defer(store->loop, LOOP_SUBMIT, &store->writer.submit);
    }
}

void writer_age(struct log *log)
{
    struct store *store = log->store;
    log->write_at_ns = loop_now_ns(store->loop) + store->config.write_age_ns;
    writer_move(log, WRITE_AGING);
    if (!timer_is_set(&store->writer.timer)) {
        timer_set_at(&store->writer.timer, log->write_at_ns);
    }
}

void writer_postpone(struct log *log)
{
    struct store *store = log->store;
    writer_age(log);
    if (log->flush_pending && !timer_is_set(&store->writer.retry)) {
        timer_set_in(&store->writer.retry, store->config.write_age_ns / 10);
    }
}

bool writer_has_unwritten(const struct log *log)
{
    return log->tail.written < log->tail.end;
}

bool writer_has_direct(const struct log *log)
{
    return !tail_is_recorded(&log->tail);
}

bool writer_may_write(const struct log *log)
{
    return writer_has_direct(log) ||
           (writer_has_unwritten(log) && tail_entry(&log->tail, log->tail.written)->lsn <=
                                             journal_durable_lsn(log->store->journal));
}

static void make_ready(struct list *logs)
{
    list_each (link, logs) {
        writer_move(container_of(link, struct log, write_link), WRITE_READY);
    }
}

void writer_notify(struct log *log)
{
    if (log->write_state == WRITE_NONE && writer_has_unwritten(log)) {
        writer_age(log);
    }
    if (write_state_waits(log->write_state) && writer_has_direct(log)) {
        writer_move(log, WRITE_READY);
    }
}

void writer_notify_durable(struct log *log)
{
    bool wanted =
        log->flush_pending || log->store->space.want_room; /* waited only to become durable */
    if (log->write_state == WRITE_AGING && (wanted || log->tail.unwritten_bytes >= WRITE_BYTES)) {
        writer_move(log, WRITE_READY);
    } else if (write_back_is_behind(log->store)) {
        loop_defer(log->store->loop, LOOP_SUBMIT, &log->store->writer.submit);
    }
}

void writer_flushed(struct log *log)
{
    if (log->flush_pending) {
        log->flush_pending = false;
        check(log->store->writer.n_flushing > 0);
        log->store->writer.n_flushing--;
        store_defer_work(log->store);
    }
}

void writer_requeue(struct log *log)
{
    if (log->write_state == WRITE_BUSY) {
        return; /* writer_done() requeues the log */
    }
    writer_move(log, WRITE_NONE);
    writer_notify(log);
    if (!writer_has_unwritten(log)) {
        writer_flushed(log);
    }
}

void writer_flush_all(struct store *store)
{
    make_ready(&store->writer.aging);
}

void writer_retry(struct store *store)
{
    make_ready(&store->writer.stuck);
}

static void write_users(struct slab *slab)
{
    for (size_t i = 0; i < slab->n_users; i++) {
        struct tail *tail = slab->users[i].tail;
        struct log *log = tail ? container_of(tail, struct log, tail) : NULL;
        if (log != NULL && log->write_state == WRITE_AGING) {
            writer_move(log, WRITE_READY);
        }
    }
}

void writer_free_memory(struct store *store)
{
    uint64_t bytes = 0;
    list_each (link, &store->slabs.fifo) {
        struct slab *slab = container_of(link, struct slab, link);
        if (slab->unwritten > 0) {
            write_users(slab);
            bytes += slab->blob->len;
        }
        if (bytes > store->slabs.budget / 4) {
            return;
        }
    }
}

static void aging_expired(struct timer *timer)
{
    struct store *store = container_of(timer, struct store, writer.timer);
    uint64_t now = loop_now_ns(store->loop);
    unsigned n = 0;
    store->writer.n_active = (3 * store->writer.n_active + store->writer.n_waiting) / 4;
    list_each (link, &store->writer.aging) {
        struct log *log = container_of(link, struct log, write_link);
        if (log->write_at_ns > now) {
            timer_set_at(timer, log->write_at_ns);
            return;
        }
        if (n++ == AGED_LOGS) {
            timer_set_in(timer, AGED_PAUSE_MS * NS_PER_MS);
            return;
        }
        writer_move(log, WRITE_READY);
    }
}

/* ---- starting writes --------------------------------------------------------------------------*/

/* Returns the next log to be written, or NULL. `n_aging` limits the aging logs that are tried,
 * since a log that cannot be written returns to their list. */
static struct log *writer_next(struct store *store, uint64_t *n_aging)
{
    struct writer *writer = &store->writer;
    struct list *link = list_first(&writer->ready);
    if (link == NULL && write_back_may_begin(store)) {
        link = list_first(&writer->paced);
        if (link == NULL && *n_aging > 0 && write_back_is_behind(store)) {
            --*n_aging;
            link = list_first(&writer->aging);
        }
    }
    return link != NULL ? container_of(link, struct log, write_link) : NULL;
}

static void writer_submit(struct loop_task *task)
{
    struct store *store = container_of(task, struct store, writer.submit);
    bool batch_is_busy = sync_batch_is_busy(&store->writer.batch);
    bool alone = list_is_single(&store->writer.ready);
    uint64_t n_aging = min_u64(store->writer.n_waiting, WRITES_MAX);
    while (store->writer.n_writing < WRITES_MAX && governor_admits_write(&store->governor) &&
           !store->writer.held && !store_offline(store) && files_room(&store->files)) {
        struct log *log = writer_next(store, &n_aging);
        if (log == NULL) {
            return;
        }
        if (writer_has_direct(log)) {
            direct_reconsider(log);
        }
        if (log->truncation != NULL) {
            writer_move(log, WRITE_NONE);
        } else if (log->write_state == WRITE_READY && !writer_has_direct(log)) {
            writer_move(log, WRITE_PACED);
        } else if (batch_is_busy && writer_has_direct(log) &&
                   log->tail.unrecorded_bytes < store->config.sync_batch_bytes) {
            writer_move(log, WRITE_GATHERING);
        } else if (writer_may_write(log) && !log->has_dir &&
                   (log_op_is_running(log) ||
                    log_ops_deleting(store, log->topic, log->partition))) {
            /* A restart is creating the directory, or a deleted log of this name still has it. */
            writer_postpone(log);
        } else if (writer_may_write(log)) {
            writer_start(log, alone);
        } else {
            writer_move(log, WRITE_NONE);
            writer_notify(log);
        }
    }
}

static void sync_batch_has_ended(struct sync_batch *batch)
{
    make_ready(&container_of(batch, struct store, writer.batch)->writer.gathering);
}

static void writer_retry_flush(struct timer *timer)
{
    list_each (link, &container_of(timer, struct writer, retry)->aging) {
        struct log *log = container_of(link, struct log, write_link);
        if (log->flush_pending) {
            writer_move(log, WRITE_READY);
        }
    }
}

void writer_init(struct store *store)
{
    list_init(&store->writer.gathering);
    sync_batch_init(&store->writer.batch, store->loop, sync_batch_has_ended);
    list_init(&store->writer.aging);
    list_init(&store->writer.ready);
    list_init(&store->writer.paced);
    list_init(&store->writer.stuck);
    list_init(&store->writer.writing);
    list_init(&store->writer.dirs_waiting);
    list_init(&store->writer.dirs_in_job);
    loop_task_init(&store->writer.submit, writer_submit);
    timer_init(&store->writer.timer, store->loop, aging_expired);
    timer_init(&store->writer.retry, store->loop, writer_retry_flush);
}
