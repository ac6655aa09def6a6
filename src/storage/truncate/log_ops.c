/* Log operations: truncation, a new log start, deletion, and replacement by a compacted segment.
 *
 * Memory changes at once and a record is journalled. Once the record is durable, files are
 * truncated, removed or renamed. No checkpoint covers the record before that is done and synced, so
 * after a crash replay repeats it.
 *
 * A truncation works on the last remaining segment. Its whole index is loaded first. Then a job
 * finds the position (unless it lies in the tail), truncates the file, removes later files, and
 * derives from the files the largest timestamp and the producer state. Until then the log takes no
 * appends and no segment writes.
 *
 * A compacted segment is read from its .swap file, which replaces the other files once the record
 * is durable.
 *
 * A restart is a new log start whose records bring the producer state; a job saves that as a
 * snapshot.
 *
 * One operation per log changes files at a time, and not during a segment write or a removal, or
 * while a checkpoint writes. */
#include "storage/internal.h"

#include "log_op_job.h"
#include "restart_records.h"
#include "storage/checkpoint/checkpoint_format.h"
#include "storage/transactions/log_txns.h"

#include <errno.h>

struct log_op {
    struct list link;   /* in the store's list */
    struct list of_log; /* in the log's list */
    struct log *log;    /* a reference */
    enum journal_kind kind;
    uint64_t lsn;
    int64_t offset;
    void (*done)(void *arg, int error);
    void *arg;
    bool durable, running;
    struct segment **gone; /* segments taken out of the log, with references */
    uint32_t n_gone, n_removed;
    /* truncation: the last remaining segment, or NULL; replacement: the new segment, with its file
     * open */
    struct segment *segment;
    bool position_known;
    bool is_noop; /* a truncation at the log's end, which changes no file */
    struct index_wait index;
    struct log_op_job job;
};

/* ---- completion -------------------------------------------------------------------------------*/

static void log_op_free(struct log_op *op)
{
    for (uint32_t i = 0; i < op->n_gone; i++) {
        segment_unref(op->gone[i]);
    }
    free(op->gone);
    if (op->kind == JOURNAL_REPLACE) {
        files_put(&op->log->store->files, op->segment);
    }
    segment_unref(op->segment);
    log_op_job_release(&op->job);
    free(op);
}

static bool await_if(bool waits, struct log *log, struct log_op_wait *wait)
{
    if (waits) {
        list_push_back(&log->op_waits, &wait->link);
    }
    return waits;
}

bool log_await_truncation(struct log *log, struct log_op_wait *wait)
{
    return await_if(log->truncation != NULL && !log->truncation->is_noop, log, wait);
}

bool log_await_ops(struct log *log, struct log_op_wait *wait)
{
    return await_if(!list_empty(&log->ops), log, wait);
}

static void resume_readers(struct log *log)
{
    struct list waits, *link;
    list_init(&waits);
    list_splice_back(&waits, &log->op_waits);
    while ((link = list_pop_front(&waits)) != NULL) {
        struct log_op_wait *wait = container_of(link, struct log_op_wait, link);
        wait->ready(wait);
    }
}

static void log_op_finish(struct log_op *op, int error)
{
    struct log *log = op->log;
    struct store *store = log->store;

    list_remove(&op->link);
    list_remove(&op->of_log);
    if (log->truncation == op) {
        log->truncation = NULL;
        writer_requeue(log);
    }
    if (log->moved != NULL) {
        log->moved(log->moved_arg);
    }
    if (log->remote != NULL) {
        log->remote->changed(log->remote);
    }
    if (op->done != NULL) {
        op->done(op->arg, error);
    }
    log_op_free(op);
    resume_readers(log);
    store_defer_work(store);
    log_unref(log);
}

/* ---- in files ---------------------------------------------------------------------------------*/

/* Returns how long dropped files stay. */
static uint64_t delay_ns(const struct log *log)
{
    uint64_t ms = (uint64_t)max_i64(log->config.file_delete_delay_ms, 0);
    return min_u64(ms, INT64_MAX / NS_PER_MS) * NS_PER_MS;
}

/* Applies the entries that are only in the tail to the rebuilt producer state and timestamps. */
static void apply_tail(struct log_op *op)
{
    struct log *log = op->log;
    int64_t now_ms = loop_wall_ms(log->store->loop);
    struct segment *segment = op->segment;
    for (uint64_t i = log->tail.written; i < log->tail.end; i++) {
        struct tail_entry *entry = tail_entry(&log->tail, i);
        struct bytes rest = bytes_of(entry_data(entry), entry->len);
        struct batch b;
        while (rest.len > 0) {
            check(batch_parse(rest, &b) == KAFKA_NONE);
            if (batch_changes_producers(&b)) {
                log_apply_producer(log, &b, BATCH_FRESH, now_ms);
            }
            if (segment != NULL && b.base_offset >= segment->base &&
                batch_newest(&b) > segment->max_timestamp) {
                segment->max_timestamp = batch_newest(&b);
                segment->max_timestamp_offset = batch_last_offset(&b);
            }
            rest = bytes_part(rest, b.raw.len, rest.len - b.raw.len);
        }
    }
}

static void log_op_job_done(struct job *job)
{
    struct log_op *op = container_of(job, struct log_op, job.job);
    struct log *log = op->log;
    struct store *store = log->store;
    int error = op->job.error;

    op->running = false;
    store_job_end(store);
    log_touch(log);
    for (size_t i = 0; i < countof(op->job.doomed); i++) {
        reclaim_add(store, op->job.doomed[i]);
    }
    if (op->job.damaged) {
        log_set_damage(log,
                       mem_strdup("a segment does not verify where the log was to be truncated"));
        log->damage_persists = true; /* records may be missing at its end */
        store_changed(store);
    } else if (op->job.has_bad_crc) {
        log_set_damage(log, mem_strdup("a batch below a truncation fails its CRC check"));
    }
    if (error != 0) {
        store_fail(store, error, "truncate or remove the files of a log");
    } else if (op->kind == JOURNAL_TRUNCATE) {
        log_op_job_install(&op->job, log, op->segment);
        if (log->end < op->offset) {
            /* A batch straddled the offset, so the log ends lower: journal that end too. */
            uint64_t lsn = log_journal(log, JOURNAL_TRUNCATE, epochs_last(&log->epochs), log->end);
            if (op->segment != NULL) {
                op->segment->lsn = op->segment->begun_lsn = lsn;
            }
        }
        apply_tail(op);
        log_reopen_txns(log);
    } else if (op->kind == JOURNAL_LOG_START) {
        log->has_dir |= op->job.has_dir;
        store->checkpoints.new_dirs = true;
    } else if (op->kind == JOURNAL_DELETE && op->offset != JOURNAL_KEEP_DIR) {
        remove_directory_later(store, op->job.to_dir, delay_ns(log));
        op->job.to_dir = NULL;
    } else if (op->kind == JOURNAL_DELETE) {
        stray_dirs_scan(store);
    }
    log_op_finish(op, error);
}

static void log_op_start_job(struct log_op *op)
{
    check(op->lsn <= journal_durable_lsn(op->log->store->journal)); /* rule 13 */
    op->running = true;
    store_job_start(op->log->store, &op->job.job, log_op_job_run, log_op_job_done);
}

/* ---- truncation -------------------------------------------------------------------------------*/

/* Starts the truncation job, once the segment's index is in memory. */
static void prepare_job(struct log_op *op)
{
    if (op->segment != NULL) {
        index_cache_forget(op->log->store, op->segment); /* must not be evicted during the job */
    }
    log_op_job_prepare(&op->job, op->log, op->gone, op->n_gone, op->segment, op->position_known);
    log_op_start_job(op);
}

static void truncate_index_ready(struct index_wait *wait, int error)
{
    struct log_op *op = container_of(wait, struct log_op, index);
    op->running = false;
    if (error != 0) {
        segment_forget_index(op->segment); /* the job finds out whether the segment is damaged */
    }
    prepare_job(op);
}

static void start_deletion(struct log_op *op)
{
    op->job.kind = LOG_OP_DELETE;
    op->job.dir = log_dir_path(op->log);
    if (op->offset != JOURNAL_KEEP_DIR) {
        op->job.to_dir = log_renamed_path(op->log, LOG_DIR_DELETE);
    }
    op->job.parent = op->log->store->path;
    log_op_start_job(op);
}

/* Segments are removed without a delay if remote storage has them, if the disk is nearly full, or
 * if kept data would have to give way for their space. */
static void finish_new_start(struct log_op *op)
{
    struct log *log = op->log;
    struct store *store = log->store;
    bool has_producers = op->job.producers_files.len > 0 && !log_is_deleted(log);
    bool is_urgent = log->first < op->offset || store_is_nearly_full(store) ||
                     store_grace_is_at_limit(store, 0) ||
                     (store_is_short_of_space(store) && grace_has_room_to_give(store));
    while (op->n_removed < op->n_gone) {
        remove_segment(log, op->gone[op->n_removed++], is_urgent ? 0 : delay_ns(log));
        store->stats.deleted_segments++;
    }
    if (has_producers &&
        (log->writing != NULL || checkpoint_writing(store) || prepend_is_busy(log) ||
         log_ops_deleting(store, log->topic, log->partition))) {
        return;
    }
    if (!has_producers) {
        log_op_finish(op, 0);
        return;
    }
    op->job.kind = LOG_OP_RESTART;
    op->job.has_dir = log->has_dir;
    op->job.dir = log_dir_path(log);
    op->job.to_dir = log_renamed_path(log, LOG_DIR_STRAY);
    op->job.parent = store->path;
    op->job.topic_id = log->topic_id;
    op->job.offset = op->offset;
    log_op_start_job(op);
}

/* ---- scheduling -------------------------------------------------------------------------------*/

static void log_op_try(struct log_op *op)
{
    struct log *log = op->log;
    struct store *store = log->store;
    if (op->running || list_first(&log->ops) != &op->of_log) {
        return;
    }
    if (store_offline(store)) {
        log_op_finish(op, -EIO);
    } else if (!op->durable) {
        return;
    } else if (op->kind == JOURNAL_LOG_START) {
        finish_new_start(op);
    } else if (op->is_noop) {
        log_op_finish(op, 0);
    } else if (prepend_is_busy(log)) {
        return;
    } else if (log->writing != NULL || checkpoint_writing(store) || remove_busy(log)) {
        return;
    } else if (op->kind == JOURNAL_TRUNCATE) {
        op->index.ready = truncate_index_ready;
        op->running = true;
        if (op->segment == NULL || index_want(op->log, op->segment, &op->index) == 0) {
            prepare_job(op);
        }
    } else if (op->kind == JOURNAL_REPLACE) {
        log_op_job_prepare_replace(&op->job, log, op->gone, op->n_gone);
        log_op_start_job(op);
    } else if (log->has_dir) {
        start_deletion(op);
    } else {
        log_op_finish(op, 0);
    }
}

bool log_ops_free_segments(const struct store *store)
{
    list_each (link, &store->log_ops) {
        const struct log_op *op = container_of(link, struct log_op, link);
        if (op->kind == JOURNAL_LOG_START && op->n_removed < op->n_gone) {
            return true;
        }
    }
    return removals_pending(store);
}

void log_ops_each_dropped(const struct store *store,
                          void (*visit)(void *arg, const struct log *log, int64_t base), void *arg)
{
    list_each (link, &store->log_ops) {
        const struct log_op *op = container_of(link, struct log_op, link);
        bool drops = op->kind == JOURNAL_LOG_START && !log_is_deleted(op->log);
        for (uint32_t i = op->n_removed; drops && i < op->n_gone; i++) {
            visit(arg, op->log, op->gone[i]->base);
        }
    }
}

void log_ops_work(struct store *store)
{
    list_each (link, &store->log_ops) {
        log_op_try(container_of(link, struct log_op, link));
    }
}

void log_ops_durable(struct store *store, uint64_t lsn)
{
    list_each (link, &store->log_ops) {
        struct log_op *op = container_of(link, struct log_op, link);
        if (op->lsn > lsn) {
            break;
        }
        struct log *log = op->log;
        if (!op->durable && op->kind == JOURNAL_LOG_START && !log_is_deleted(log)) {
            /* A log start above the durable end raises that end. */
            log_set_durable(log, max_i64(log->durable_end, min_i64(op->offset, log->end)));
        }
        op->durable = true;
    }
}

bool log_ops_done(const struct store *store, uint64_t lsn)
{
    struct list *first = list_first(&store->log_ops);
    return first == NULL || container_of(first, struct log_op, link)->lsn > lsn;
}

bool log_ops_running(const struct store *store)
{
    list_each (link, &store->log_ops) {
        if (container_of(link, struct log_op, link)->running) {
            return true;
        }
    }
    return false;
}

bool log_op_is_running(const struct log *log)
{
    struct list *first = list_first(&log->ops);
    return first != NULL && container_of(first, struct log_op, of_log)->running;
}

bool log_ops_truncating(const struct store *store)
{
    list_each (link, &store->log_ops) {
        if (container_of(link, struct log_op, link)->kind == JOURNAL_TRUNCATE) {
            return true;
        }
    }
    return false;
}

bool log_ops_deleting(const struct store *store, const char *topic, int32_t partition)
{
    list_each (link, &store->log_ops) {
        struct log_op *op = container_of(link, struct log_op, link);
        if (op->kind == JOURNAL_DELETE && op->log->partition == partition &&
            store_names_match(store, log_topic(op->log), text_of(topic))) {
            return true;
        }
    }
    return false;
}

/* ---- in memory --------------------------------------------------------------------------------*/

static struct log_op *log_op_add(struct log *log, enum journal_kind kind, int64_t offset,
                                 uint64_t lsn)
{
    struct log_op *op = mem_zalloc(sizeof *op);
    op->log = log_ref(log);
    op->kind = kind;
    op->offset = offset;
    op->lsn = lsn;
    list_push_back(&log->store->log_ops, &op->link);
    list_push_back(&log->ops, &op->of_log);
    return op;
}

static struct log_op *log_op_new(struct log *log, enum journal_kind kind, int64_t offset,
                                 void (*done)(void *arg, int error), void *arg)
{
    struct log_op *op =
        log_op_add(log, kind, offset, log_journal(log, kind, epochs_last(&log->epochs), offset));
    op->done = done;
    op->arg = arg;
    return op;
}

/* Takes segments [from, from + n) out of the log; the operation holds them until it ends. */
static void take_segments(struct log_op *op, uint32_t from, uint32_t n)
{
    op->gone = mem_zalloc_array(n, sizeof(struct segment *));
    for (uint32_t i = 0; i < n; i++) {
        op->gone[op->n_gone++] = segment_ref(op->log->segments[from + i]);
    }
    log_take_segments(op->log, from, n);
}

/* Truncates the tail, and lowers `*offset` to the start of the batch that held it. Returns the
 * bytes dropped. */
static uint64_t truncate_tail(struct log *log, int64_t *offset)
{
    struct tail *tail = &log->tail;
    uint64_t number = tail_find(tail, *offset), dropped = 0;

    for (uint64_t i = number; i < tail->end; i++) {
        dropped += tail_entry(tail, i)->len;
    }
    if (number < tail->end && tail_entry(tail, number)->base < *offset) {
        struct tail_entry *entry = tail_entry(tail, number);
        int64_t last = entry->base - 1;
        uint32_t at = 0;
        struct batch b;
        for (;; at += (uint32_t)b.raw.len, last = batch_last_offset(&b)) {
            check(batch_parse(bytes_of(entry_data(entry) + at, entry->len - at), &b) == KAFKA_NONE);
            if (batch_last_offset(&b) >= *offset) {
                break;
            }
        }
        *offset = max_i64(min_i64(*offset, b.base_offset), log->start);
        if (at > 0) {
            dropped -= at;
            tail_truncate(tail, &log->store->slabs, number + 1);
            tail_shorten(tail, &log->store->slabs, at, last);
            return dropped;
        }
    }
    tail_truncate(tail, &log->store->slabs, number);
    return dropped;
}

/* Returns true while only memory has the lower start of a log_prepend(). */
static bool prepend_is_unsaved(const struct log *log)
{
    return log->prepend_lsn > log->store->checkpoints.saved_lsn;
}

int log_truncate(struct log *log, int64_t offset, void (*done)(void *arg, int error), void *arg)
{
    struct store *store = log->store;
    check(log->truncation == NULL && !log_is_deleted(log));
    if (!store_takes_changes(store)) {
        return -EIO;
    }
    if (log->frozen || prepend_is_unsaved(log)) {
        return -EAGAIN;
    }
    direct_fall_back(log);
    offset = max_i64(log->start, min_i64(offset, log->end));
    bool in_tail = offset >= tail_start(&log->tail) || offset == log->end;
    bool is_noop = offset == log->end;
    uint64_t dropped = truncate_tail(log, &offset);
    epochs_truncate(&log->epochs, offset);
    struct log_op *op = log_op_new(log, JOURNAL_TRUNCATE, offset, done, arg);
    log->truncation = op;
    op->is_noop = is_noop;
    log->n_truncations++;
    log->has_kept_suffix = false;
    store->stats.truncations++;
    log_forget_hints(log);

    uint32_t keep = log->n_segments;
    while (keep > 0 && log->segments[keep - 1]->base >= offset) {
        keep--;
    }
    uint64_t taken = 0;
    for (uint32_t i = keep; i < log->n_segments; i++) {
        taken += log->segments[i]->bytes;
    }
    take_segments(op, keep, log->n_segments - keep);
    struct segment *last = log_last_segment(log);
    if (last != NULL) {
        op->segment = segment_ref(last);
        op->position_known = in_tail;
        last->lsn = last->begun_lsn = op->lsn;
        last->bytes -= in_tail ? dropped - taken : 0;
    }
    log->epochs_new = true;
    log->end = offset;
    log->durable_end = min_i64(log->durable_end, offset);
    log->high_watermark = min_i64(log->high_watermark, offset);
    log->compacted = min_i64(log->compacted, offset);
    log->reach = offset > log->start ? log->reach : 0;
    return 0;
}

bool log_is_truncating(const struct log *log)
{
    return log->truncation != NULL;
}

void log_replace(struct log *log, uint32_t from, uint32_t n, struct segment *segment,
                 struct file *file)
{
    struct store *store = log->store;
    check(from + n <= log->n_segments && segment->base == log->segments[from]->base);
    int64_t end = log_segment_end(log, from + n - 1);

    /* Journals a compacted segment, whose index is in memory. With its CRCs recovery recognises
     * index files of the replaced segment, and rebuilds them. */
    struct buf index = { 0 }, times = { 0 }, row = { 0 };
    segment_save_index(segment, &index, &segment->saving);
    segment_save_times(segment, &times, &segment->time_saving);
    image_put_segment(&row, segment);
    segment->lsn = log_journal_payload(log, JOURNAL_REPLACE, end, buf_bytes(&row));
    buf_release(&index);
    buf_release(&times);
    buf_release(&row);

    struct log_op *op = log_op_add(log, JOURNAL_REPLACE, end, segment->lsn);
    take_segments(op, from, n);
    log_compacted_txns(log, segment->base, end);
    log_put_segment(log, from, segment);
    op->segment = segment_ref(segment);
    files_take(&store->files, segment, file);
    /* Tail entries of the replaced segments no longer match the file. */
    tail_drop(&log->tail, &store->slabs, tail_find(&log->tail, end));
    log_forget_hints(log);
}

static void log_clear(struct log *log, int64_t offset)
{
    tail_drop(&log->tail, &log->store->slabs, log->tail.end);
    if (offset > log->end) {
        epochs_truncate(&log->epochs, 0);
        if (log->producers != NULL) {
            producers_clear(log->producers);
        }
    }
    log->end = offset;
    log_reopen_txns(log);
}

bool log_start_is_durable(const struct log *log)
{
    list_each (link, (struct list *)&log->ops) {
        if (container_of(link, struct log_op, of_log)->kind == JOURNAL_LOG_START) {
            return false;
        }
    }
    return !prepend_is_unsaved(log);
}

static void apply_new_start(struct log_op *op)
{
    struct log *log = op->log;
    int64_t offset = op->offset;
    uint32_t n = 0;
    if (offset >= log->end) {
        n = log->n_segments;
        log_clear(log, offset);
    } else {
        n = log_segments_below(log, offset);
        if (n > 0) {
            tail_drop(&log->tail, &log->store->slabs,
                      tail_find(&log->tail, log->segments[n]->base));
        }
    }
    take_segments(op, 0, n);
    log_set_start(log, offset);
    log->start_lsn = op->lsn;
    log->epochs_new |= epochs_trim(&log->epochs, offset);
    log->high_watermark = max_i64(log->high_watermark, offset);
    if (!tail_is_empty(&log->tail) || log->write_state != WRITE_NONE) {
        writer_requeue(log);
    }
}

int log_move_start(struct log *log, int64_t offset, void (*done)(void *arg, int error), void *arg)
{
    if (!store_takes_changes(log->store)) {
        return -EIO;
    }
    if (log->frozen) {
        return -EAGAIN;
    }
    check(!log_is_deleted(log));
    apply_new_start(log_op_new(log, JOURNAL_LOG_START, max_i64(offset, log->start), done, arg));
    return 0;
}

int log_move_start_with(struct log *log, int64_t offset, struct bytes producers)
{
    if (!store_takes_changes(log->store)) {
        return -EIO;
    }
    if (log_is_frozen(log) || !list_empty(&log->ops) ||
        !restart_has_room(log->store, producers.len)) {
        return -EAGAIN;
    }
    struct log_op *op =
        log_op_add(log, JOURNAL_LOG_START, offset, restart_journal(log, offset, producers));
    buf_put(&op->job.producers_files, producers.data, producers.len);
    apply_new_start(op);
    return 0;
}

void log_op_delete(struct log *log, const char *to_dir, void (*done)(void *arg, int error),
                   void *arg)
{
    struct store *store = log->store;
    struct log_op *op =
        log_op_new(log, JOURNAL_DELETE, to_dir != NULL ? JOURNAL_KEEP_DIR : log->end, done, arg);
    op->job.to_dir = to_dir != NULL ? mem_strdup(to_dir) : NULL;
    log_set_state(log, LOG_DELETED);
    log->moved = NULL;
    if (log->remote != NULL) {
        log->remote->deleted(log->remote);
    }
    map_remove(&store->logs, &log->node);
    case_twins_remove(log);
    store->n_damaged -= log->damage != NULL || log->suspect;
    tail_truncate(&log->tail, &store->slabs, log->tail.first);
    take_segments(op, 0, log->n_segments);
    list_remove(&log->dir_link);
    list_remove(&log->base_link);
    list_remove(&log->used_link);
    writer_requeue(log);
    writer_flushed(log);
    log_check_invariants(log);
    log_unref(log);
}
