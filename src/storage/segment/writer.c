/* Writing tails to segments.
 *
 * A log has one write in flight at a time. It covers entries of one segment that are durable in the
 * journal, since a segment must not hold what a torn journal write loses. Direct appends
 * (direct_write.c) are written before their record, durably and in whole blocks, together with the
 * journalled entries before them.
 *
 * The happy path: write_queue.c starts the write; create the directory, open the file, write in the
 * steps that the disk window grants, and sync a direct write; then the log is READY again, or NONE
 * if nothing is left.
 *
 * What can go wrong: no space (STUCK: the bytes stay in tail and journal, appends are refused, the
 * write is repeated); any other error: the directory goes offline. */
#include "storage/internal.h"

#include <errno.h>

enum { DEFERRED_COPY_MIN = 1024 }; /* bytes; a reference costs about as much as a shorter copy */

/* An entry that the writing thread copies into the write's buffer. */
struct deferred_copy {
    uint8_t *to;
    struct bytes from;
    struct blob *blob; /* a reference, which keeps `from` alive */
};

/* One write of one log. */
struct writing {
    struct list link; /* in writer.writing */
    uint64_t began_ns;
    uint64_t stepped_ns;     /* when a step last began or ended; at first `began_ns` */
    struct log *log;         /* a reference */
    struct segment *segment; /* a reference */
    uint64_t until;          /* covers the entries below this number */
    uint32_t partial_len;    /* and this many bytes of the next one */
    uint64_t at;             /* where in the file */
    struct iovec data;
    uint64_t charged;             /* bytes reported to the governor */
    struct blob *blob;            /* keeps `data` alive */
    bool through;                 /* see write_back_begin() */
    struct deferred_copy *copies; /* `data` lacks them until writer_fill() has run */
    size_t n_copies, cap_copies;

    struct disk_step step;
    struct iovec piece; /* the part of `data` that the step writes */
    size_t moved;       /* bytes of the earlier steps */

    /* entries below this number get the record `run`; 0: not a direct write */
    uint64_t direct_until;
    struct journal_run run; /* `rest`, the bytes after the last whole block, is its payload */
    struct bytes rest;

    bool alone; /* no other log is written at the same time */
    struct disk_request req;
    struct sync_batch_write part; /* for a short direct write */
    struct file_wait wait;
    struct list dir_link; /* while the directory is created */
    char *path, *stray_path;
    bool made_stray;
    int error;
};

/* ---- the end of a write -----------------------------------------------------------------------*/

static void end_writing(struct writing *w)
{
    struct log *log = w->log;
    struct store *store = log->store;

    governor_end_write(&store->governor, w->charged);
    if (w->direct_until == 0) {
        write_back_end(store, w->charged, w->through);
    }
    list_remove(&w->link);
    blob_unref(w->blob);
    for (size_t i = 0; i < w->n_copies; i++) {
        blob_unref(w->copies[i].blob);
    }
    free(w->copies);
    segment_unref(w->segment);
    free(w->path);
    free(w->stray_path);
    free(w);
    log->writing = NULL;
    store->writer.n_writing--;
    loop_defer(store->loop, LOOP_SUBMIT, &store->writer.submit);
    store_defer_work(store);
    log_unref(log);
}

static void writer_failed(struct writing *w, int error)
{
    struct log *log = w->log;
    struct store *store = log->store;

    direct_fall_back(log);
    log->write_state = WRITE_NONE;
    if (log_is_deleted(log) || w->segment->removed) {
        writer_requeue(log);
    } else if (file_error_is_full(error) && store->state == STORE_OPEN) {
        writer_move(log, WRITE_STUCK);
    } else if ((error == -EMFILE || error == -ENFILE) || error == -EBUSY) {
        writer_postpone(log);
    } else {
        store_fail(store, error, "write a segment");
    }
    end_writing(w);
}

/* The entries of the write are in the file now. */
static void account(struct writing *w)
{
    struct log *log = w->log;
    struct store *store = log->store;
    struct tail *tail = &log->tail;

    store->stats.segment_writes++;
    store->stats.segment_bytes += w->data.iov_len;
    if (!w->segment->removed) {
        w->segment->written = w->at + w->data.iov_len - w->partial_len;
    }
    if (!w->segment->removed && w->direct_until == 0) {
        files_wrote(&store->files, w->segment, w->through ? 0 : w->data.iov_len);
    }
    uint64_t until = min_u64(w->until, tail->end);
    if (until > tail->written) {
        tail_wrote(tail, &store->slabs, until);
    }
    if (tail->written == w->until && writer_has_unwritten(log) && log->truncation == NULL) {
        tail->partial_len = w->partial_len;
    }
    slabs_evict(&store->slabs);
}

static bool flush_is_pending(const struct log *log)
{
    return writer_has_unwritten(log) &&
           tail_entry(&log->tail, log->tail.written)->lsn <= log->store->checkpoints.lsn;
}

static void writer_done(struct writing *w, int64_t result)
{
    struct log *log = w->log;
    struct store *store = log->store;

    if (result == 0 && !store_offline(store)) {
        if (w->direct_until > 0) {
            direct_record(log, w->direct_until, &w->run, w->rest);
            direct_reconsider(log);
        }
        account(w);
    }
    files_put(&store->files, w->segment);
    if (store_offline(store)) {
        end_writing(w);
        return;
    }
    if (result < 0) {
        writer_failed(w, (int)result);
        return;
    }
    log->write_state = WRITE_NONE;
    if (log->truncation != NULL) {
        writer_move(log, WRITE_NONE); /* the truncation proceeds, and requeues the log */
    } else if (writer_may_write(log) &&
               (log->flush_pending || log->tail.unwritten_bytes >= WRITE_BYTES ||
                writer_has_direct(log) || w->segment != log_last_segment(log))) {
        writer_move(log, WRITE_READY);
    } else if (writer_has_unwritten(log)) {
        writer_age(log);
    }
    if (log->flush_pending && !flush_is_pending(log)) {
        writer_flushed(log);
    }
    end_writing(w);
}

static void writer_wrote(struct disk_request *req, int64_t result)
{
    writer_done(container_of(req, struct writing, req), result);
}

/* A failed sync must never be retried, whatever its cause. */
static void writer_synced(struct disk_request *req, int64_t result)
{
    writer_done(container_of(req, struct writing, req), result < 0 ? -EIO : 0);
}

static void writer_wrote_part(struct sync_batch_write *part, int error)
{
    writer_done(container_of(part, struct writing, part), error);
}

/* ---- the steps of a write ---------------------------------------------------------------------*/

/* Completes the bytes of the write, and the record of a direct one. It runs on the writing thread,
 * before the first step. */
static void writer_fill(struct disk_request *req)
{
    struct writing *w = container_of(req, struct writing, req);
    for (size_t i = 0; i < w->n_copies; i++) {
        memcpy(w->copies[i].to, w->copies[i].from.data, w->copies[i].from.len);
    }
    if (w->direct_until > 0) {
        w->run.crc = journal_run_crc(bytes_of(w->rest.data - w->run.inside, w->run.len));
    }
}

static bool writer_shares_sync(const struct writing *w)
{
    return w->direct_until > 0 && w->data.iov_len < w->log->store->config.sync_batch_bytes;
}

static void writer_queue_step(struct writing *w)
{
    struct store *store = w->log->store;
    uint64_t left = w->data.iov_len - w->moved;
    w->step.len = w->through ? write_back_step(store, left) : left;
    disk_window_add(&store->governor.window, &w->step, w->moved > 0);
    store_pump_disk(store);
}

static void writer_step_ended(struct disk_request *req, int64_t result)
{
    struct writing *w = container_of(req, struct writing, req);
    struct store *store = w->log->store;
    store_end_step(store, &w->step, req);
    w->stepped_ns = store->writer.step_ended_ns = loop_now_ns(store->loop);
    w->moved += w->piece.iov_len;
    if (result == 0 && w->moved < w->data.iov_len) {
        writer_queue_step(w);
        return;
    }
    store_pump_disk(store);
    if (writer_shares_sync(w)) {
        sync_batch_written(&w->part, (int)result);
    } else if (result == 0 && w->direct_until > 0) {
        disk_sync(store->loop, &w->req, files_of(w->segment), writer_synced);
    } else {
        writer_done(w, result);
    }
}

/* Steps end with a block, so that no block is written twice. */
static void writer_begin_step(struct disk_step *step)
{
    struct writing *w = container_of(step, struct writing, step);
    uint64_t at = w->at + w->moved;
    bool is_last = w->moved + step->len == w->data.iov_len;
    w->piece.iov_base = (uint8_t *)w->data.iov_base + w->moved;
    w->piece.iov_len = step->len - (is_last ? 0 : (at + step->len) % FILE_BLOCK);
    check(w->piece.iov_len > 0);
    w->stepped_ns = loop_now_ns(w->log->store->loop);
    (w->through ? disk_write_through : disk_write_past_cache)(
        w->log->store->loop, &w->req, files_of(w->segment), &w->piece, at,
        w->moved == 0 ? writer_fill : NULL, writer_step_ended);
}

static void writer_write_entries(struct writing *w)
{
    struct store *store = w->log->store;
    if (store_offline(store)) {
        files_put(&store->files, w->segment);
        end_writing(w);
        return;
    }
    if (w->direct_until == 0 && !w->through) { /* it stays in the page cache */
        writer_fill(&w->req);
        disk_write(store->loop, &w->req, files_of(w->segment), &w->data, 1, w->at, writer_wrote);
        return;
    }
    if (writer_shares_sync(w)) {
        sync_batch_add(&store->writer.batch, &w->part, files_of(w->segment), w->alone,
                       writer_wrote_part);
    }
    w->step = (struct disk_step){ .io = IO_SEGMENT_WRITES,
                                  .least = FILE_BLOCK,
                                  .begin = writer_begin_step };
    writer_queue_step(w);
}

static void writer_file_ready(struct file_wait *wait, int error)
{
    struct writing *w = container_of(wait, struct writing, wait);
    struct log *log = w->log;
    if (error != 0) {
        writer_failed(w, error);
        return;
    }
    if (!w->segment->has_file) {
        w->segment->has_file = true;
        checkpoint_note_names(log);
    }
    writer_write_entries(w);
}

static void open_segment(struct writing *w)
{
    struct log *log = w->log;
    struct store *store = log->store;
    unsigned flags = w->segment->has_file ? 0 : FILE_CREATE | FILE_TRUNCATE;

    char *path = log_file_path(log, LOG_FILE_SEGMENT, w->segment->base);
    w->wait.ready = writer_file_ready;
    int error = files_get(&store->files, w->segment, path, flags, &w->wait);
    free(path);
    if (error == 0) {
        writer_file_ready(&w->wait, 0);
    }
}

/* Creates the logs' directories, each with its partition.metadata; both are synced with the next
 * checkpoint. */
static void writer_make_dirs(struct job *job)
{
    list_each (link, &container_of(job, struct writer, dirs_job)->dirs_in_job) {
        struct writing *w = container_of(link, struct writing, dir_link);
        w->error = log_dir_make_new(w->path, &w->log->topic_id, w->stray_path, &w->made_stray);
    }
}

static void made_dir(struct writing *w)
{
    struct log *log = w->log;
    struct store *store = log->store;

    if (w->made_stray) {
        stray_dirs_scan(store);
    }
    if (w->error == 0) {
        log->has_dir = true;
        log_touch(log);
        store->checkpoints.new_dirs = true;
        checkpoint_note_names(log);
    }
    if (store_offline(store)) {
        end_writing(w);
    } else if (w->error != 0) {
        writer_failed(w, w->error);
    } else {
        open_segment(w);
    }
}

static void writer_made_dirs(struct job *job);

static void writer_start_dirs(struct store *store)
{
    struct writer *writer = &store->writer;
    if (list_empty(&writer->dirs_in_job) && !list_empty(&writer->dirs_waiting)) {
        list_splice_back(&writer->dirs_in_job, &writer->dirs_waiting);
        job_start_on_disk(store->loop, store->path, &writer->dirs_job, writer_make_dirs,
                          writer_made_dirs);
    }
}

static void writer_made_dirs(struct job *job)
{
    struct store *store = container_of(job, struct store, writer.dirs_job);
    for (struct list *link; (link = list_pop_front(&store->writer.dirs_in_job)) != NULL;) {
        made_dir(container_of(link, struct writing, dir_link));
    }
    writer_start_dirs(store);
}

/* ---- what to write ----------------------------------------------------------------------------*/

/* The last `direct` bytes of the write have no record yet. Only whole blocks are written, and at
 * least one block ends among these bytes. */
static void plan_run(struct writing *w, uint64_t direct)
{
    const struct tail *tail = &w->log->tail;
    uint64_t end = w->at + w->data.iov_len, position = end - direct;
    uint64_t rest = end % FILE_BLOCK;
    check(direct >= FILE_BLOCK);
    check(w->segment->begun_lsn <= w->log->store->checkpoints.saved_lsn); /* P4 */
    w->direct_until = w->until;
    w->run = (struct journal_run){
        .segment = w->segment->base,
        .last = tail_entry(tail, w->until - 1)->last,
        .position = position,
        .len = (uint32_t)direct,
        .inside = (uint32_t)(direct - rest),
    };
    while (rest > 0) {
        const struct tail_entry *entry = tail_entry(tail, --w->until);
        w->partial_len = entry->len > rest ? entry->len - (uint32_t)rest : 0;
        rest -= min_u64(rest, entry->len);
    }
}

/* Chooses the entries to write, all of one segment: the durable ones, or all if some are direct.
 * Less than a block is not written by itself while more follows. */
static void writer_choose(struct writing *w)
{
    struct log *log = w->log;
    struct tail *tail = &log->tail;
    uint64_t durable = journal_durable_lsn(log->store->journal);
    uint32_t i;
    struct segment *segment = log_segment_of(log, tail_entry(tail, tail->written)->base, &i);
    int64_t next_base = i + 1 < log->n_segments ? log->segments[i + 1]->base : INT64_MAX;

    w->segment = segment_ref(segment);
    w->at = segment->written + tail->partial_len;
    uint64_t most = writer_has_direct(log) && store_is_alone(log->store) ? DIRECT_MAX : WRITE_BYTES;
    most -= w->at % FILE_BLOCK;
    uint64_t direct = 0;
    for (w->until = tail->written; w->until < tail->end; w->until++) {
        const struct tail_entry *entry = tail_entry(tail, w->until);
        size_t len = entry->len - (w->until == tail->written ? tail->partial_len : 0);
        /* A long write ends with its slab, so that it needs no copy. */
        bool ends_slab =
            direct > WRITE_BYTES / 2 && entry->slab != tail_entry(tail, w->until - 1)->slab;
        bool enough = w->data.iov_len >= FILE_BLOCK &&
                      (w->data.iov_len + len > most || ends_slab) &&
                      (direct == 0 || direct >= FILE_BLOCK);
        if ((entry->lsn > durable && !writer_has_direct(log)) || entry->base >= next_base ||
            enough) {
            break;
        }
        w->data.iov_len += len;
        direct += w->until >= tail->recorded ? len : 0;
    }
    if (direct > 0) {
        plan_run(w, direct);
    }
}

/* Returns true if the write's bytes lie in one slab, contiguous and aligned as in the file.
 * direct_put() arranges that for large batches, with a copy of the start of their first block. */
static bool lies_in_place(struct writing *w)
{
    const struct tail *tail = &w->log->tail;
    uint64_t i = tail->written;
    const struct tail_entry *entry = tail_entry(tail, i);
    size_t len = entry->len - tail->partial_len, left = w->data.iov_len;
    uint8_t *from = entry_data(entry) + tail->partial_len;
    /* Only the block of a direct entry has no group's header, which a thread may be sealing. */
    if (len < left && len < FILE_BLOCK && i + 1 >= tail->recorded) {
        const struct tail_entry *next = tail_entry(tail, i + 1);
        bool copied =
            next->at % FILE_BLOCK >= len && memcmp(entry_data(next) - len, from, len) == 0;
        from = copied ? entry_data(next) - len : from;
        entry = copied ? next : entry;
    }
    const struct slab *slab = entry->slab;
    for (uint8_t *to = from + len; len < left; to += len) {
        left -= len;
        entry = tail_entry(tail, ++i);
        len = entry->len;
        if (entry->slab != slab || entry_data(entry) != to) {
            return false;
        }
    }
    if ((uintptr_t)from % FILE_BLOCK != w->at % FILE_BLOCK) {
        return false;
    }
    w->blob = blob_ref(slab->blob);
    w->data.iov_base = from;
    return true;
}

/* Copies the entries into one buffer, aligned as in the file, so that they can bypass the page
 * cache. Long entries are left to writer_fill(). */
static void copy_together(struct writing *w)
{
    const struct tail *tail = &w->log->tail;
    size_t in_block = w->at % FILE_BLOCK, left = w->data.iov_len, skip = tail->partial_len;
    w->blob = recycler_get(w->log->store->recycler, in_block + left);
    uint8_t *to = w->data.iov_base = w->blob->data + in_block;
    for (uint64_t i = tail->written; left > 0; i++, skip = 0) {
        const struct tail_entry *entry = tail_entry(tail, i);
        size_t len = entry->len - skip;
        if (len < DEFERRED_COPY_MIN) {
            memcpy(to, entry_data(entry) + skip, len);
        } else {
            w->copies = mem_grow(w->copies, &w->cap_copies, w->n_copies + 1, sizeof *w->copies);
            w->copies[w->n_copies++] = (struct deferred_copy){
                .to = to,
                .from = bytes_of(entry_data(entry) + skip, len),
                .blob = blob_ref(entry->slab->blob),
            };
        }
        to += len;
        left -= len;
    }
}

/* Finds the bytes of the write, and the rest that the record of a direct one holds. */
static void gather(struct writing *w)
{
    const struct tail *tail = &w->log->tail;
    const struct tail_entry *first = tail_entry(tail, tail->written);
    if (w->direct_until > 0) {
        if (!lies_in_place(w)) {
            copy_together(w);
        }
        size_t rest = w->run.len - w->run.inside;
        const uint8_t *end = (uint8_t *)w->data.iov_base + w->data.iov_len;
        w->rest = bytes_of(end - rest, rest);
        w->data.iov_len -= rest;
        check((w->at + w->data.iov_len) % FILE_BLOCK == 0); /* P3 */
    } else if (first->len > DIRECT_MAX) {                   /* too long to copy */
        w->blob = blob_ref(first->slab->blob);
        w->data.iov_base = entry_data(first) + tail->partial_len;
    } else {
        copy_together(w);
    }
}

void writer_start(struct log *log, bool alone)
{
    struct store *store = log->store;
    struct writing *w = mem_zalloc(sizeof *w);

    w->log = log_ref(log);
    w->alone = alone;
    list_init(&w->step.link);
    list_init(&w->part.link);
    log->writing = w;
    w->began_ns = w->stepped_ns = loop_now_ns(store->loop);
    list_push_back(&store->writer.writing, &w->link);
    store->writer.n_writing++;
    writer_move(log, WRITE_BUSY);
    writer_choose(w);
    gather(w);
    w->charged = w->data.iov_len;
    if (w->direct_until == 0) {
        w->through = write_back_begin(store, w->segment, w->charged);
    }
    governor_begin_write(&store->governor, w->charged);
    if (log->has_dir) {
        open_segment(w);
    } else {
        check(!log_op_is_running(log));
        w->path = log_dir_path(log);
        w->stray_path = log_renamed_path(log, LOG_DIR_STRAY);
        list_push_back(&store->writer.dirs_waiting, &w->dir_link);
        writer_start_dirs(store);
    }
}

/* A write that waits for the window, or for the rest of its sync batch, advances with the steps of
 * the other writes. */
static uint64_t writer_advanced_ns(const struct writing *w)
{
    bool is_queued = !list_empty(&w->step.link) || !list_empty(&w->part.link);
    return max_u64(w->stepped_ns,
                   is_queued ? w->log->store->writer.step_ended_ns : w->part.sync_began_ns);
}

/* A direct append may also wait behind other logs' writes that use up the governor's limit, or
 * that hold up a sync batch. */
struct writer_wait writer_direct_wait(const struct store *store)
{
    bool any_waits = store->slabs.unrecorded_bytes > 0;
    bool is_at_limit = !governor_admits_write(&store->governor);
    uint64_t now_ns = loop_now_ns(store->loop);
    struct writer_wait wait = { 0 };
    list_each (link, (struct list *)&store->writer.writing) {
        const struct writing *w = container_of(link, struct writing, link);
        if (any_waits && (is_at_limit || writer_shares_sync(w) || writer_has_direct(w->log))) {
            wait.pending_ns = max_u64(wait.pending_ns, now_ns - w->began_ns);
            wait.stalled_ns = max_u64(wait.stalled_ns, now_ns - writer_advanced_ns(w));
        }
    }
    return wait;
}
