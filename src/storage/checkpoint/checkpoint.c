/* Checkpoints record what is durable in the files, so that the journal may reuse its chunks.
 *
 * A checkpoint is a consistent cut through the store at one LSN. The journal's open group is closed
 * and the image is encoded at that moment, without the logs that the base has (base.h). The
 * checkpoint then waits until all that the image claims is true:
 *
 *     WRITING   tail entries up to the LSN are written to their segments
 *     SYNCING   the segments are synced, and so are directories with new entries;
 *               or, if they are many, the whole file system
 *     LOG_OPS   truncations and deletions up to the LSN are carried out in the files
 *     SEALING   later truncations, which explain files shorter than the image says, become durable
 *               in the journal; new producer snapshots are completed
 *     SAVING    jobs write indexes and snapshots, then the image itself
 *
 * Indexes and snapshots are encoded at the start as well. Those that a truncation or deletion has
 * made obsolete by the time they are written are left out, and recovery rebuilds them.
 *
 * One rename replaces the old image; a crash before that leaves the old image and all of the
 * journal that it needs. What can go wrong: no space (the checkpoint is abandoned and retried a
 * second later); any other error (the directory goes offline). */
#include "checkpoint.h"

#include "storage/transactions/log_txns.h"

#include <chronik/base/states.h>

#include <errno.h>

#define RETRY_NS NS_PER_S
#define SOON_NS  (50 * NS_PER_MS)

/* Average rates at which checkpoints may write. */
#define IMAGE_BYTES_A_SECOND MIB(1)
#define FILE_BYTES_A_SECOND  MIB(16)

enum { INDEX_ENTRIES_MIN = 64 }; /* fewer unsaved entries wait for the next checkpoint */
enum { POSTPONE_MAX = 64 };
enum {
    REPLAYED_BYTES_MAX = 16 << 20
}; /* that wait for a checkpoint before they can be compacted */

static const struct state CHECKPOINT_STATES[] = {
    [CHECKPOINT_WRITING] = { "writing", .next = STATE(CHECKPOINT_SYNCING), .initial = true },
    [CHECKPOINT_SYNCING] = { "syncing", .next = STATE(CHECKPOINT_LOG_OPS) },
    [CHECKPOINT_LOG_OPS] = { "cutting", .next = STATE(CHECKPOINT_SEALING) },
    [CHECKPOINT_SEALING] = { "sealing", .next = STATE(CHECKPOINT_SAVING) },
    [CHECKPOINT_SAVING] = { "saving", .next = 0 },
};

/* ---- scheduling -------------------------------------------------------------------------------*/

/* Returns true if the journal should reuse its chunks instead of growing. A checkpoint costs a
 * write and a sync for each log that has changed, so a large journal is cheaper in the long run.
 * But a new chunk is filled with zeros, and those may add only a quarter to the journal's bytes. */
static bool checkpoint_saves_growth(const struct store *store)
{
    const struct journal_stats *stats = journal_stats(store->journal);
    uint64_t n_logs = max_u64(store->files.n_dirty, store->writer.n_active);
    return store->checkpoints.running == NULL && stats->zero_bytes > stats->bytes / 4 &&
           journal_wants_back(store->journal) > MIB(8) + n_logs * KIB(256);
}

/* Requests a checkpoint if there are changes, and they are old enough or fill the journal. */
static void checkpoint_schedule(struct store *store)
{
    struct checkpoints *c = &store->checkpoints;
    uint64_t due_ns = min_u64(c->last_change_ns + store->config.checkpoint_idle_ns,
                              c->first_change_ns + store->config.checkpoint_max_ns);

    if (c->first_change_ns == 0 || c->wanted) {
        return;
    }
    bool soon = c->requested_soon || c->replayed_bytes >= REPLAYED_BYTES_MAX ||
                checkpoint_saves_growth(store);
    due_ns = max_u64(soon ? min_u64(due_ns, c->began_ns + SOON_NS) : due_ns, c->next_ns);
    if (journal_half_full(store->journal) || direct_needs_checkpoint(store)) {
        bool has_failed = c->running == NULL && c->lsn > c->saved_lsn;
        due_ns = has_failed ? c->began_ns + SOON_NS : 0;
    }
    c->wanted = loop_now_ns(store->loop) >= due_ns;
    if (!c->wanted && (!timer_is_set(&c->timer) || due_ns < c->timer_ns)) {
        c->timer_ns = due_ns;
        timer_set_at(&c->timer, due_ns);
    }
}

void checkpoint_request(struct store *store)
{
    store->checkpoints.wanted = true;
    store_defer_work(store);
}

void checkpoint_note_names(struct log *log)
{
    if (list_empty(&log->dir_link)) {
        list_push_back(&log->store->checkpoints.new_names, &log->dir_link);
    }
}

static void timer_fired(struct timer *timer)
{
    store_defer_work(container_of(timer, struct store, checkpoints.timer));
}

void checkpoint_init(struct store *store)
{
    list_init(&store->checkpoints.new_names);
    timer_init(&store->checkpoints.timer, store->loop, timer_fired);
    snapshots_init(store);
    base_init(store);
}

bool checkpoint_writing(const struct store *store)
{
    return store->checkpoints.running != NULL &&
           store->checkpoints.running->state == CHECKPOINT_SAVING;
}

/* ---- completion -------------------------------------------------------------------------------*/

static void free_checkpoint(struct checkpoint *c)
{
    for (size_t i = 0; i < c->n_files; i++) {
        free(c->files[i].path);
        buf_release(&c->files[i].content);
        segment_unref(c->files[i].segment);
        if (c->files[i].log != NULL) {
            log_unref(c->files[i].log);
        }
    }
    for (size_t i = 0; i < c->n_saves; i++) {
        segment_unref(c->saves[i].segment);
        log_unref(c->saves[i].log);
    }
    for (size_t i = 0; i < c->n_dirs; i++) {
        free(c->dirs[i]);
    }
    free(c->dirs);
    free(c->files);
    free(c->saves);
    c->store->checkpoints.spare = c->image;
    free(c);
}

void checkpoint_drop(struct store *store)
{
    if (store->checkpoints.running != NULL) {
        free_checkpoint(store->checkpoints.running);
        store->checkpoints.running = NULL;
    }
    buf_release(&store->checkpoints.spare);
    snapshots_release(store);
    base_release(store);
}

/* Records which index entries are in the files now. */
static void note_saved_indexes(struct checkpoint *c)
{
    for (size_t i = 0; i < c->n_saves; i++) {
        struct saved_segment *save = &c->saves[i];
        struct segment *segment = save->segment;
        if (segment->removed) {
            continue;
        }
        if (save->log->n_truncations == save->n_truncations) {
            segment->saved = save->saved;
            segment->time_saved = save->time_saved;
            index_cache_touch(c->store, segment);
        } else {
            segment->has_index_files = segment->saved.n > 0; /* its index files were skipped */
        }
    }
}

static void checkpoint_abort(struct checkpoint *c)
{
    struct store *store = c->store;
    list_each (link, &store->checkpoints.base.active) {
        struct log *log = container_of(link, struct log, base_link);
        log_touch(log);
        log->producers_new |= log->producers != NULL;
        log->epochs_new = true;
        log_unsave_txns(log);
    }
    for (size_t i = 0; i < c->n_files; i++) {
        if (c->files[i].snapshot >= 0) { /* the snapshot may be missing */
            log_producers(c->files[i].log)->saved.change = 0;
        }
    }
    if (store->checkpoints.first_change_ns == 0) {
        store->checkpoints.first_change_ns = c->began_ns;
    }
    store->space.full = store->strays.grace.checkpoint_failed =
        true; /* until space.c measures free space */
    store->checkpoints.next_ns = loop_now_ns(store->loop) + RETRY_NS;
}

static uint64_t bytes_of_files(const struct checkpoint *c)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < c->n_files; i++) {
        bytes += c->files[i].written;
    }
    return bytes;
}

/* Ends the checkpoint, successful or not. */
static void checkpoint_end(struct checkpoint *c)
{
    struct store *store = c->store;
    uint64_t now = loop_now_ns(store->loop), lsn = c->lsn;
    int error = c->error;

    store->checkpoints.running = NULL;
    direct_checkpoint_ended(store);
    if (error == 0) {
        uint64_t file_bytes = bytes_of_files(c) + base_saved(store);
        check(lsn >= store->checkpoints.saved_lsn);
        note_saved_indexes(c);
        store->checkpoints.saved_lsn = lsn;
        metric_observe(&store->stats.checkpoint_ns, now - c->began_ns);
        store->stats.checkpoints++;
        store->stats.checkpoint_bytes += c->image.len + file_bytes;
        store->checkpoints.next_ns = now + c->image.len * NS_PER_S / IMAGE_BYTES_A_SECOND +
                                     file_bytes * NS_PER_S / FILE_BYTES_A_SECOND;
        store->closing.clean = c->clean;
    } else if (file_error_is_full(error)) {
        checkpoint_abort(c);
    } else {
        store_fail(store, error, "write the checkpoint");
    }
    free_checkpoint(c);
    if (error == 0 && !store_offline(store)) {
        journal_release(store->journal, lsn);
        cleaner_checkpointed(store);
    }
}

/* ---- the steps --------------------------------------------------------------------------------*/

static void worker_done(struct job *job);

/* Starts workers for `n` items. */
static void start_workers(struct checkpoint *c, size_t n, void (*run)(struct job *job))
{
    for (unsigned i = 0; i < WORKERS && (i == 0 || i < n); i++) {
        c->workers[i] = (struct checkpoint_worker){ .checkpoint = c, .first = i };
        c->n_workers++;
        store_job_start(c->store, &c->workers[i].job, run, worker_done);
    }
}

static void save_files(struct job *job)
{
    struct checkpoint_worker *worker = container_of(job, struct checkpoint_worker, job);
    struct checkpoint *c = worker->checkpoint;
    for (size_t i = worker->first; i < c->n_files && worker->error == 0; i += WORKERS) {
        worker->error = checkpoint_save_file(&c->files[i], c->volume);
    }
}

static void checkpoint_save_image(struct job *job)
{
    struct checkpoint_worker *worker = container_of(job, struct checkpoint_worker, job);
    struct checkpoint *c = worker->checkpoint;
    worker->error = c->volume != NULL ? volume_sync(c->volume) : 0;
    if (worker->error == 0) {
        worker->error = base_save_with(c->store, buf_bytes(&c->image), c->clean);
    }
}

/* Returns true if the log was truncated or deleted since the file was encoded. A snapshot or index
 * must not refer to truncated batches. */
static bool checkpoint_file_is_stale(const struct small_file *file)
{
    const struct log *log = file->log;
    return log_is_deleted(log) || (file->snapshot >= 0 ? log->snapshot != file->snapshot &&
                                                             log->snapshot_before != file->snapshot
                                                       : log->n_truncations != file->n_truncations);
}

static void checkpoint_save(struct checkpoint *c)
{
    struct store *store = c->store;
    struct image_head head = {
        .directory_id = store->identity.directory_id,
        .broker_epoch = c->clean ? store->broker_epoch : -1,
        .lsn = c->lsn,
        .durable_lsn = journal_durable_lsn(store->journal),
        .base = store->checkpoints.base.name,
    };
    size_t n_syncs = 0;

    /* rule 21 */
    check(head.durable_lsn >= c->lsn && log_ops_done(store, c->lsn));
    check(store->writer.n_flushing == 0 && store->files.n_pending == 0 && c->error == 0);
    if (c->clean) {
        uint8_t random[16];
        loop_random(store->loop, random, sizeof random);
        head.stop_id = store->closing.stop_id = uuid_from_random(random);
    }
    image_seal(&c->image, &head, c->n_logs);
    /* Obsolete files would be left behind, or be picked up by the next log of that name. */
    for (size_t i = 0; i < c->n_files; i++) {
        struct small_file *file = &c->files[i];
        file->skip = (file->segment != NULL && file->segment->removed) ||
                     (file->log != NULL && checkpoint_file_is_stale(file));
        n_syncs += file->sync;
    }
    c->volume = n_syncs >= store->config.volume_files ? store->files.volume : NULL;
    state_move(CHECKPOINT_STATES, &c->state, CHECKPOINT_SAVING);
    start_workers(c, c->n_files, save_files);
}

static void sync_names(struct job *job)
{
    struct checkpoint_worker *worker = container_of(job, struct checkpoint_worker, job);
    struct checkpoint *c = worker->checkpoint;
    for (size_t i = worker->first; i < c->n_dirs && worker->error == 0; i += WORKERS) {
        int error = log_dir_sync(c->dirs[i]);
        /* A directory that was renamed meanwhile is being deleted. */
        worker->error = error == -ENOENT ? 0 : error;
    }
    if (worker->first == 0 && worker->error == 0 && c->sync_parent) {
        worker->error = dir_sync(c->store->path);
    }
    if (worker->first == 0 && worker->error == 0 && c->sync_volume) {
        worker->error = volume_sync(c->store->files.volume);
    }
}

/* A sync of the volume also waits for the data of other programs, so a few files are better synced
 * one by one. */
static bool checkpoint_needs_volume(struct store *store)
{
    size_t n = store->files.n_dirty;
    list_each (link, &store->checkpoints.new_names) {
        n++;
    }
    return store->files.closed_unsynced ||
           (files_on_volume(&store->files) && n >= store->config.volume_files);
}

/* Directory entries created from here on belong to the next checkpoint. */
static void checkpoint_sync(struct checkpoint *c)
{
    struct store *store = c->store;
    struct list *link;
    size_t cap = 0;
    state_move(CHECKPOINT_STATES, &c->state, CHECKPOINT_SYNCING);
    c->sync_volume = checkpoint_needs_volume(store);
    if (c->sync_volume) {
        files_leave_to_volume(&store->files);
        store->stats.volume_syncs++;
    }
    while ((link = list_pop_front(&store->checkpoints.new_names)) != NULL) {
        if (c->sync_volume && files_on_volume(&store->files)) {
            continue;
        }
        c->dirs = mem_grow(c->dirs, &cap, c->n_dirs + 1, sizeof *c->dirs);
        c->dirs[c->n_dirs++] = log_dir_path(container_of(link, struct log, dir_link));
    }
    c->sync_parent = store->checkpoints.new_dirs;
    store->checkpoints.new_dirs = false;
    if (c->n_dirs > 0 || c->sync_parent || c->sync_volume) {
        start_workers(c, c->n_dirs, sync_names);
    }
    files_sync_all(&store->files);
}

/* Moves through all states whose conditions are met. */
static void checkpoint_advance(struct checkpoint *c)
{
    struct store *store = c->store;
    if (c->state == CHECKPOINT_WRITING && store->writer.n_flushing == 0 &&
        journal_durable_lsn(store->journal) >= c->lsn) {
        checkpoint_sync(c);
    }
    if (c->state == CHECKPOINT_SYNCING && store->files.n_pending == 0 && c->n_workers == 0) {
        state_move(CHECKPOINT_STATES, &c->state, CHECKPOINT_LOG_OPS);
    }
    if (c->state == CHECKPOINT_LOG_OPS && log_ops_done(store, c->lsn)) {
        state_move(CHECKPOINT_STATES, &c->state, CHECKPOINT_SEALING);
        c->seal_lsn = journal_seal(store->journal);
    }
    if (c->state == CHECKPOINT_SEALING && journal_durable_lsn(store->journal) >= c->seal_lsn &&
        c->n_snapshots == 0 && !log_ops_running(store) && !removals_busy(store)) {
        checkpoint_save(c);
    }
}

/* Encoding many logs takes a turn's budget by itself. Returns true if that waits for a turn in
 * which clients have less to do. */
static bool checkpoint_postpone(struct store *store)
{
    struct checkpoints *c = &store->checkpoints;
    if (c->running != NULL || c->n_logs <= loop_budget(store->loop) ||
        loop_spend(store->loop, loop_budget(store->loop) * 3 / 4) ||
        c->n_postponed == POSTPONE_MAX) {
        return false;
    }
    c->n_postponed++;
    c->timer_ns = loop_now_ns(store->loop) + NS_PER_MS;
    timer_set_at(&c->timer, c->timer_ns);
    return true;
}

void checkpoint_work(struct store *store)
{
    if (store->checkpoints.running != NULL && !store_offline(store)) {
        checkpoint_advance(store->checkpoints.running);
    }
    if (store->state == STORE_OPEN) { /* the last checkpoint is begun by close_work() */
        checkpoint_schedule(store);
        if (store->checkpoints.wanted && !checkpoint_postpone(store)) {
            checkpoint_start(store);
        }
    }
}

static void worker_done(struct job *job)
{
    struct checkpoint_worker *worker = container_of(job, struct checkpoint_worker, job);
    struct checkpoint *c = worker->checkpoint;
    struct store *store = c->store;
    store_job_end(store);
    c->n_workers--;
    c->error = c->error != 0 ? c->error : worker->error;
    if (c->n_workers > 0) {
        return;
    }
    if (c->state == CHECKPOINT_SYNCING && c->error != 0) {
        store_fail(store, c->error, c->sync_volume ? "sync the file system" : "sync a directory");
    } else if (c->state == CHECKPOINT_SAVING && !c->files_saved && c->error == 0) {
        c->files_saved = true;
        start_workers(c, 1, checkpoint_save_image);
    } else if (c->state == CHECKPOINT_SAVING) {
        checkpoint_end(c);
    }
}

/* ---- encoding ---------------------------------------------------------------------------------*/

static struct small_file *add_file(struct checkpoint *c, char *path)
{
    c->files = mem_grow(c->files, &c->cap_files, c->n_files + 1, sizeof *c->files);
    struct small_file *file = &c->files[c->n_files++];
    *file = (struct small_file){ .path = path, .snapshot = -1 };
    return file;
}

static struct small_file *add_segment_file(struct checkpoint *c, const struct log *log,
                                           struct segment *segment, enum log_file_kind kind)
{
    struct small_file *file = add_file(c, log_file_path(log, kind, segment->base));
    file->segment = segment_ref(segment);
    return file;
}

/* Adds an index file, which is appended to or rewritten. */
static void add_index(struct checkpoint *c, struct log *log, struct segment *segment, bool times,
                      struct index_saved *ret_saved)
{
    enum log_file_kind kind = times ? LOG_FILE_TIME_INDEX : LOG_FILE_INDEX;
    uint32_t n = times ? segment->time_saved.n : segment->saved.n;
    struct small_file *file = add_segment_file(c, log, segment, kind);
    file->log = log_ref(log);
    file->n_truncations = log->n_truncations;
    file->at = (uint64_t)n * (times ? TIME_INDEX_ENTRY : INDEX_ENTRY);
    file->sync = segment->closed;
    if (times) {
        segment_save_times(segment, &file->content, ret_saved);
    } else {
        segment_save_index(segment, &file->content, ret_saved);
    }
}

static void save_segment(struct checkpoint *c, struct log *log, struct segment *segment)
{
    uint32_t unsaved = segment_unsaved(segment);
    bool new_files = c->clean && !segment->has_index_files;
    segment->saving = segment->saved;
    segment->time_saving = segment->time_saved;

    struct buf content = { 0 };
    uint64_t at = 0;
    if (log_save_txns(log, segment, &content, &at)) {
        struct small_file *file = add_segment_file(c, log, segment, LOG_FILE_TXN_INDEX);
        file->content = content;
        file->at = at;
        file->sync = file->sync_dir = true;
        file->remove = content.len == 0;
    }

    if (!new_files &&
        (unsaved == 0 || (!segment->closed && !c->clean && unsaved < INDEX_ENTRIES_MIN))) {
        return;
    }
    add_index(c, log, segment, false, &segment->saving);
    add_index(c, log, segment, true, &segment->time_saving);
    segment->has_index_files = true;
    c->saves = mem_grow(c->saves, &c->cap_saves, c->n_saves + 1, sizeof *c->saves);
    c->saves[c->n_saves++] = (struct saved_segment){
        .log = log_ref(log),
        .segment = segment_ref(segment),
        .n_truncations = log->n_truncations,
        .saved = segment->saving,
        .time_saved = segment->time_saving,
    };
}

/* Takes over `content`. */
static struct small_file *add_producers(struct checkpoint *c, const struct snapshot *snapshot,
                                        enum log_file_kind kind, struct buf *content)
{
    struct small_file *file = add_file(c, log_file_path(snapshot->log, kind, snapshot->offset));
    file->log = log_ref(snapshot->log);
    file->snapshot = snapshot->offset;
    file->sync = true;
    file->content = *content;
    *content = (struct buf){ 0 };
    return file;
}

static void add_snapshot(struct checkpoint *c, struct snapshot *snapshot)
{
    struct producers_encoder *encoder = &snapshot->encoder;
    add_producers(c, snapshot, LOG_FILE_SNAPSHOT, &encoder->snapshot.content);
    add_producers(c, snapshot, LOG_FILE_WINDOW, &encoder->window.content)->sync_dir = true;
}

/* Makes the snapshot at `offset` the one that the image refers to. */
static void reference_snapshot(struct checkpoint *c, struct log *log, int64_t offset,
                               uint64_t change)
{
    struct producers *producers = log->producers;
    producers->saved.change = change;
    producers->saved.repeated = 0;
    log->producers_new = producers->changes != change;
    if (log->snapshot == offset) {
        return;
    }
    int64_t oldest = log->snapshot_before;
    log->snapshot_before = log->snapshot;
    log->snapshot = offset;
    if (oldest >= 0 && !log_needs_snapshot(log, oldest)) {
        add_file(c, log_file_path(log, LOG_FILE_SNAPSHOT, oldest))->remove = true;
        add_file(c, log_file_path(log, LOG_FILE_WINDOW, oldest))->remove = true;
    }
}

static void checkpoint_save_producers(struct checkpoint *c, struct log *log)
{
    struct snapshot *snapshot = snapshot_take(log);
    if (snapshot != NULL) {
        reference_snapshot(c, log, snapshot->offset, snapshot->encoder.change);
        add_snapshot(c, snapshot);
        snapshot_free(snapshot);
    }
    if (snapshot_is_due(log, c->clean)) {
        snapshot_await(log);
        reference_snapshot(c, log, log->end, log_producers(log)->changes);
        c->n_snapshots++;
    }
}

void checkpoint_take_snapshot(struct store *store, struct snapshot *snapshot)
{
    struct checkpoint *c = store->checkpoints.running;
    if (snapshot != NULL) {
        add_snapshot(c, snapshot);
    }
    c->n_snapshots--;
    store_defer_work(store);
}

static void save_epochs(struct checkpoint *c, struct log *log)
{
    if (c->clean && log->epochs_new && (log->has_dir || log->n_segments > 0)) {
        char *dir = log_dir_path(log);
        struct small_file *file = add_file(c, mem_sprintf("%s/%s", dir, FILE_LEADER_EPOCHS));
        epochs_encode(&log->epochs, &file->content);
        log->epochs_new = false;
        free(dir);
    }
}

static void save_log(struct checkpoint *c, struct log *log)
{
    check(tail_is_recorded(&log->tail)); /* P6 */
    check(log->truncation == NULL);
    struct checkpoint_base *base = &c->store->checkpoints.base;
    base->n_repeated += !log->touched;
    log_settle_txns(log);
    for (uint32_t i = log->run.n; i < log->n_segments; i++) {
        base->n_repeated += base->name.has_table && i + 1 < log->n_segments;
        save_segment(c, log, log->segments[i]);
    }
    if (log->has_dir || log->n_segments > 0) {
        checkpoint_save_producers(c, log);
    }
    save_epochs(c, log);
    image_add(&c->image, log);
    log->touched = false;
    c->n_logs++;
    if (log->tail.written < log->tail.end) {
        log->flush_pending = true;
        c->store->writer.n_flushing++;
    }
}

/* Cache misses dominate with thousands of logs, so the following logs are prefetched. */
static void save_logs(struct checkpoint *c)
{
    enum { CACHE_LINE = 64 };
    struct list *logs = &c->store->checkpoints.base.active;
    list_each (link, logs) {
        if (link->next != logs && link->next->next != logs) {
            const struct log *next = container_of(link->next, struct log, base_link);
            const struct log *ahead = container_of(link->next->next, struct log, base_link);
            __builtin_prefetch(next->topic);
            __builtin_prefetch(next->epochs.entries);
            for (size_t at = 0; at < offsetof(struct log, config); at += CACHE_LINE) {
                __builtin_prefetch((const char *)ahead + at);
            }
        }
        save_log(c, container_of(link, struct log, base_link));
    }
    c->store->checkpoints.n_logs = c->n_logs;
}

void checkpoint_start(struct store *store)
{
    store->checkpoints.wanted = true;
    if (store->checkpoints.running != NULL || store_offline(store) || log_ops_truncating(store)) {
        return; /* checkpoint_work() tries again */
    }
    if (store->state == STORE_CLOSING) {
        base_drop(store);
    } else {
        base_renew(store);
    }
    if (store->checkpoints.base.state == BASE_ENCODING || !direct_drain(store)) {
        return; /* likewise, when the base is encoded or more direct appends are written */
    }
    struct checkpoint *c = mem_zalloc(sizeof *c);
    c->store = store;
    c->clean = store->state == STORE_CLOSING;
    c->began_ns = loop_now_ns(store->loop);
    c->lsn = journal_seal(store->journal);
    state_start(CHECKPOINT_STATES, &c->state, CHECKPOINT_WRITING);
    store->checkpoints.running = c;
    store->checkpoints.wanted = false;
    store->checkpoints.lsn = c->lsn;
    store->checkpoints.first_change_ns = 0;
    store->checkpoints.began_ns = c->began_ns;
    store->checkpoints.requested_soon = false;
    store->checkpoints.replayed_bytes = 0;
    store->checkpoints.n_postponed = 0;

    c->image = store->checkpoints.spare;
    store->checkpoints.spare = (struct buf){ 0 };
    buf_clear(&c->image);
    image_begin(&c->image);
    if (store->checkpoints.base.state != BASE_NONE) {
        image_add_base(&c->image, &store->checkpoints.base);
    }
    save_logs(c);
    image_add_removals(&c->image, store);
    if (c->clean) {
        checkpoint_kafka_files(c);
    }
    prepends_announce(store);
    writer_flush_all(store);
    writer_retry(store);
}
