/* A log directory: opening it, its work step, its logs.
 *
 * The happy path: store_open() starts a job that recovers the directory; the result is installed on
 * the loop, and `opened` is called. From then on the parts named in internal.h do the work, driven
 * by store_work(). close.c ends it.
 *
 * A failed journal write or sync takes the directory offline (store_fail()): nothing is written any
 * more, nothing more becomes durable, reads continue. */
#include "storage/recovery/recover.h"

#include "storage/checkpoint/checkpoint.h"

#include <chronik/base/budget.h>
#include <errno.h>

static const uint64_t CACHE_BYTES = UINT64_C(16) << 20;

/* ---- the work step ----------------------------------------------------------------------------*/

/* Events only change memory and call store_defer_work(). This task does all that follows from them,
 * in a fixed order. Each step returns at once when it has nothing to do, and defers the task again
 * only when it has made progress. Segment and journal writes start later, in the submit step. */
static void store_work(struct loop_task *task)
{
    struct store *store = container_of(task, struct store, work);

    if (store->state == STORE_OPENING || store->state == STORE_CLOSED) {
        return;
    }
    checkpoint_work(store); /* first: it waits for a moment without file operations */
    log_ops_work(store);
    discards_work(store);
    stray_dirs_work(store);
    stray_trim_work(store);
    prepends_work(store);
    repairs_work(store);
    removals_work(store);
    space_work(store);
    close_work(store); /* last: the store may be freed */
}

void store_pump_disk(struct store *store)
{
    struct disk_window *window = &store->governor.window;
    disk_window_pump(window, store_is_alone(store), loop_clock_ns(store->loop));
    if (!disk_window_has_writes_behind_reads(window)) {
        timer_cancel(&store->pump_timer);
    } else if (!timer_is_set(&store->pump_timer)) {
        timer_set_in(&store->pump_timer, WINDOW_HANG_NS);
    }
}

void store_end_step(struct store *store, const struct disk_step *step,
                    const struct disk_request *req)
{
    disk_window_end(&store->governor.window, step, req->took_ns, loop_clock_ns(store->loop));
}

static void store_pump_again(struct timer *timer)
{
    store_pump_disk(container_of(timer, struct store, pump_timer));
}

/* ---- the journal's events ---------------------------------------------------------------------*/

static void durable(void *arg, uint64_t lsn, const struct journal_mark *marks, size_t n)
{
    struct store *store = arg;
    if (store_offline(store)) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        struct log *log = container_of(marks[i].owner, struct log, owner);
        /* A truncation may have lowered the end since. */
        int64_t end = min_i64(marks[i].end, log->end);
        if (!log_is_deleted(log)) {
            log_set_durable(log, max_i64(end, log->durable_end));
            writer_notify_durable(log);
        }
    }
    log_ops_durable(store, lsn);
    governor_durable(&store->governor, lsn, loop_now_ns(store->loop));
    store_defer_work(store);
    if (store->slabs.opened != store->space.slabs_seen) {
        store->space.slabs_seen = store->slabs.opened;
        if (slabs_held(&store->slabs) > store->slabs.budget / 4 * 3) {
            writer_free_memory(store);
        }
    }
}

static void store_io_failed(void *arg, int error, const char *what)
{
    store_fail(arg, error, what);
}

static void store_io_progressed(void *arg)
{
    store_defer_work(arg);
}

static void journal_has_written(void *arg, uint64_t bytes, uint64_t ns)
{
    struct store *store = arg;
    governor_journal_wrote(&store->governor, bytes, ns);
    direct_journal_wrote(store, ns);
}

static const struct journal_events JOURNAL_EVENTS = {
    .durable = durable,
    .wrote = journal_has_written,
    .failed = store_io_failed,
    .progress = store_io_progressed,
};

static void files_have_room(void *arg)
{
    struct store *store = arg;
    loop_defer(store->loop, LOOP_SUBMIT, &store->writer.submit);
}

static const struct files_events FILES_EVENTS = {
    .failed = store_io_failed,
    .synced = store_io_progressed,
    .room = files_have_room,
};

/* ---- opening ----------------------------------------------------------------------------------*/

static void store_default_to(uint64_t *value, uint64_t otherwise)
{
    *value = *value != 0 ? *value : otherwise;
}

static void set_defaults(struct store_config *config)
{
    store_default_to(&config->memory_bytes, UINT64_MAX);
    store_default_to(&config->tail_bytes, MIB(64));
    store_default_to(&config->checkpoint_max_ns, 60 * NS_PER_S);
    store_default_to(&config->checkpoint_idle_ns, NS_PER_S);
    store_default_to(&config->write_age_ns, 5 * NS_PER_S);
    store_default_to(&config->write_back_bytes, KIB(256));
    store_default_to(&config->direct_bytes, KIB(12));
    store_default_to(&config->sync_batch_bytes, KIB(256));
    config->open_files_max = config->open_files_max != 0 ? config->open_files_max : 1000;
    config->volume_files = config->volume_files != 0 ? config->volume_files : 256;
    config->base_logs = config->base_logs != 0 ? config->base_logs : 1024;
    config->base_segments = config->base_segments != 0 ? config->base_segments : 256;
}

/* A step of the smallest window has at least a block. A write may be a copy of its entries, so the
 * memory of writes follows that of the tails. */
static void store_init_governor(struct store *store)
{
    uint64_t most = max_u64(store->config.tail_bytes / 8, 2 * (uint64_t)DIRECT_MAX);
    uint64_t least = max_u64(store->config.write_back_bytes, 2 * (uint64_t)FILE_BLOCK);
    governor_init(&store->governor, min_u64(least, most), most);
    timer_init(&store->pump_timer, store->loop, store_pump_again);
}

static void install_recovered_state(struct store *store, struct recovery *r)
{
    struct journal_config config = r->journal_config;
    config.dir = r->journal_dir;
    config.depth = store->config.journal_depth;
    config.directory_id = store->identity.directory_id;
    store->journal =
        journal_new(store->loop, &config, &store->slabs, &r->chunks, &JOURNAL_EVENTS, store);
    for (size_t i = 0; i < r->n_kept; i++) {
        struct open_segment *kept = &r->kept[i];
        files_adopt(&store->files, kept->segment, kept->file, kept->unsynced);
        segment_unref(kept->segment);
    }
    r->n_kept = 0;
    for (size_t i = 0; i < r->n_removals; i++) {
        struct image_removal *removal = &r->removals[i];
        struct log *log = store_find(r->store, &removal->topic_id, removal->partition);
        if (log != NULL) {
            struct segment *segment = segment_new(removal->base);
            segment->has_file = true;
            remove_segment(log, segment, 0);
            segment_unref(segment);
        }
    }
    for (size_t i = 0; i < r->n_to_remove; i++) {
        remove_directory(store, r->to_remove[i]);
        r->to_remove[i] = NULL;
    }
    map_each (node, &store->logs) {
        struct log *log = container_of(node, struct log, node);
        log->recovered_end = log->end;
        log->closed_bytes = 0; /* recovery may have changed the length of any segment */
        for (uint32_t i = 0; i + 1 < log->n_segments; i++) {
            log->closed_bytes += log->segments[i]->bytes;
        }
        log->suspect &= log->damage == NULL;
        store->n_damaged += log->damage != NULL || log->suspect;
        store->recovery.damaged_logs += log->damage != NULL;
        log_count_producers(log);
        log_note_use(log);
        log_touch(log);
    }
    store->checkpoints.base.name.slot = r->head.base.slot;
    store->checkpoints.base.allowed |= !uuid_is_zero(&r->head.base.id);
    store->checkpoints.base.allows_table |= r->head.base.has_table;
    if (store->config.producers != NULL) {
        account_loaded(store->config.producers->account);
    }
    store->recovery.logs = store->logs.n;
    store->recovery.duration_ns = loop_clock_ns(store->loop) - r->began_ns;
    if (r->replayed) {
        store_changed(store);
    }
}

static void store_recover(struct job *job)
{
    recovery_run(job);
    wait_table_read(container_of(job, struct recovery, job)->store);
}

static void recovered(struct job *job)
{
    struct recovery *r = container_of(job, struct recovery, job);
    struct store *store = r->store;
    int error = r->error;
    progress_stop(store);
    if (error == 0) {
        store_move(store, STORE_OPEN);
        wait_table_start(store);
        install_recovered_state(store, r);
        room_start(store);
        store_defer_work(store);
        scrub_start(store);
        store->events->opened(store->arg, 0, "");
    } else {
        char *message = mem_sprintf("%s: %s", r->message, strerror(-error));
        store_move(store, STORE_CLOSED);
        store->error = error;
        store->events->opened(store->arg, error, message);
        free(message);
    }
    recovery_free(r);
}

struct store *store_open(struct loop *loop, const char *path, const struct store_config *config,
                         const struct store_events *events, void *arg)
{
    struct store *store = mem_zalloc(sizeof *store);
    store->loop = loop;
    store->path = mem_strdup(path);
    store->config = *config;
    set_defaults(&store->config);
    store->events = events;
    store->arg = arg;
    store->state = STORE_OPENING;
    store->recovery.broker_epoch = -1;
    loop_random(loop, &store->seed, sizeof store->seed);
    map_init(&store->logs);
    map_init(&store->twins.by_name);
    list_init(&store->used_logs);
    list_init(&store->cache.segments);
    list_init(&store->loads);
    uint64_t memory = store->config.memory_bytes;
    store->cache.bytes_max = min_u64(budget_bytes(memory, BUDGET_INDEXES), CACHE_BYTES);
    /* The share is large, because freed aligned buffers fragment the heap. */
    store->recycler = recycler_new(budget_bytes(memory, BUDGET_SPARES));
    slabs_init(&store->slabs, store->recycler, store->config.tail_bytes);
    if (store->config.tail_grows) {
        uint64_t share = budget_bytes(memory, BUDGET_TAILS);
        store->slabs.extension_max = share - min_u64(share, store->config.tail_bytes);
    }
    files_init(&store->files, loop, store->config.open_files_max, &FILES_EVENTS, store);
    writer_init(store);
    direct_init(store);
    pieces_init(store);
    store_init_governor(store);
    list_init(&store->log_ops);
    list_init(&store->prepends);
    list_init(&store->repairs);
    removals_init(store);
    reclaim_init(store);
    list_init(&store->discards.waiting);
    list_init(&store->backups);
    checkpoint_init(store);
    room_init(store);
    loop_task_init(&store->work, store_work);
    wait_table_init(store);
    watermarks_init(store);
    scrub_init(store);
    progress_start(store);

    struct recovery *r = recovery_new(store);
    r->journal_config.bytes_max = store->config.journal_bytes_max;
    r->journal_config.chunk_bytes = store->config.journal_chunk_bytes;
    r->journal_config.group_bytes_max = store->config.group_bytes_max;
    r->journal_config.version = store->config.concurrent_writes ? JOURNAL_VERSION
                                : store->config.direct_writes   ? JOURNAL_VERSION_SERIAL
                                                                : JOURNAL_VERSION_NO_DIRECT;
    job_start(loop, &r->job, store_recover, recovered);
    return store;
}

void store_allow_direct_appends(struct store *store)
{
    if (store->journal != NULL) {
        journal_upgrade(store->journal, JOURNAL_VERSION_SERIAL);
    }
}

void store_allow_concurrent_writes(struct store *store)
{
    if (store->journal != NULL) {
        journal_upgrade(store->journal, JOURNAL_VERSION);
    }
}

void store_free(struct store *store)
{
    if (store == NULL) {
        return;
    }
    check(store->state == STORE_CLOSED);
    timer_cancel(&store->writer.timer);
    timer_cancel(&store->writer.retry);
    timer_cancel(&store->checkpoints.timer);
    timer_cancel(&store->space.timer);
    timer_cancel(&store->direct.timeout);
    timer_cancel(&store->direct.shrink);
    loop_task_cancel(&store->writer.submit);
    files_end(&store->files);
    checkpoint_drop(store);
    removals_release(store);
    reclaim_release(store);
    backup_release(store);
    stray_dirs_release(store);
    cleaner_free(store);
    pieces_release(store);
    wait_table_release(store);
    map_each (node, &store->logs) {
        struct log *log = container_of(node, struct log, node);
        map_remove(&store->logs, node);
        case_twins_remove(log);
        log_unref(log);
    }
    map_release(&store->logs);
    map_release(&store->twins.by_name);
    journal_free(store->journal);
    files_release(&store->files);
    slabs_release(&store->slabs);
    recycler_free(store->recycler);
    file_close(store->lock);
    loop_task_cancel(&store->work);
    free(store->path);
    free(store->mount);
    free(store->stamp);
    free(store->inventory);
    free(store);
}

/* ---- logs -------------------------------------------------------------------------------------*/

struct log *store_create(struct store *store, const struct uuid *topic_id, struct text topic,
                         int32_t partition, const struct log_config *config)
{
    check(topic_name_ok(topic) && partition >= 0);
    if (store->state != STORE_OPEN || store_find_twin(store, topic, partition) != NULL) {
        return NULL;
    }
    check(store_find(store, topic_id, partition) == NULL);
    struct log *log = log_new(store, topic_id, topic, partition, config);
    map_insert(&store->logs, &log->node, log_hash(store, topic_id, partition));
    case_twins_add(log);
    log_journal_payload(log, JOURNAL_CREATE, 0, bytes_of(log->topic, strlen(log->topic)));
    return log;
}

void store_each(struct store *store, void (*visit)(struct log *log, void *arg), void *arg)
{
    map_each (node, &store->logs) {
        visit(container_of(node, struct log, node), arg);
    }
}

/* ---- accessors --------------------------------------------------------------------------------*/

struct store *log_store(const struct log *log)
{
    return log->store;
}

bool store_is_offline(const struct store *store)
{
    return store_offline(store);
}

const struct file *store_lock_file(const struct store *store)
{
    return store->lock;
}

const char *store_path(const struct store *store)
{
    return store->path;
}

const struct store_recovery *store_recovery(const struct store *store)
{
    return &store->recovery;
}

const struct store_identity *store_identity(const struct store *store)
{
    return &store->identity;
}

uint64_t store_copy_rate(struct store *store)
{
    return governor_copy_rate(&store->governor, loop_now_ns(store->loop));
}

/* Appends that wait for room, or for their turn to be written directly, depend on background work.
 * A busy disk may take long for that, so only the time beyond BACKGROUND_NS counts. */
static uint64_t store_longest_wait_ns(const struct store *store, uint64_t direct_ns)
{
    static const uint64_t BACKGROUND_NS = 30 * NS_PER_S;
    if (store->journal == NULL) {
        return 0;
    }
    uint64_t ns = max_u64(journal_write_pending_ns(store->journal), direct_ns);
    int room = store_writable(store);
    bool waits = room == -EAGAIN || (room == 0 && store->slabs.unrecorded_bytes > 0);
    uint64_t now_ns = loop_now_ns(store->loop),
             due_ns = store->checkpoints.began_ns + BACKGROUND_NS;
    if (waits && store->checkpoints.running != NULL && now_ns > due_ns) {
        ns = max_u64(ns, now_ns - due_ns);
    }
    return ns;
}

uint64_t store_write_pending_ns(const struct store *store)
{
    return store_longest_wait_ns(store, writer_direct_wait(store).pending_ns);
}

uint64_t store_write_stalled_ns(const struct store *store)
{
    return store_longest_wait_ns(store, writer_direct_wait(store).stalled_ns);
}

struct identity_job {
    struct job job;
    struct store *store;
    struct store_identity identity;
    char *path;
    int error;
    void (*done)(void *arg, int error);
    void *arg;
};

static void write_identity(struct job *job)
{
    struct identity_job *i = container_of(job, struct identity_job, job);
    struct buf content = { 0 };
    meta_properties_encode(&i->identity, &content);
    i->error = file_replace(i->path, buf_bytes(&content));
    buf_release(&content);
}

static void wrote_identity(struct job *job)
{
    struct identity_job *i = container_of(job, struct identity_job, job);
    struct store *store = i->store;
    if (i->error == 0) {
        store->identity = i->identity;
    }
    store_job_end(store);
    i->done(i->arg, i->error);
    free(i->path);
    free(i);
}

void store_set_identity(struct store *store, const char *cluster_id, int32_t node_id,
                        void (*done)(void *arg, int error), void *arg)
{
    struct identity_job *i = mem_zalloc(sizeof *i);
    size_t len = strlen(cluster_id);
    check(len < sizeof i->identity.cluster_id);
    i->store = store;
    i->identity = store->identity;
    memcpy(i->identity.cluster_id, cluster_id, len + 1);
    i->identity.node_id = node_id;
    i->path = store_file_path(store, FILE_META_PROPERTIES);
    i->done = done;
    i->arg = arg;
    store_job_start(store, &i->job, write_identity, wrote_identity);
}
