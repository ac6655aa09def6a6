/* A share partition: loads its state, writes the changes, expires locks and wakes waiting fetches.
 *
 * The happy path: the first fetch has the state read from the share coordinator, which fences older
 * leaders. Acknowledgements change the records at once, and wait for the next write. One write is
 * under way at a time, and carries all that changed during the one before.
 *
 * What can go wrong: a write that gets no response is repeated, and its acknowledgements get an
 * error although they may still count. A write that is fenced, a new leader epoch, or an altered
 * start offset unloads the state; the next fetch loads it again, without any locks. */
#include "manager.h"

#include <chronik/base/states.h>
#include <chronik/coord/question.h> /* generated from src/coord/schema/question.api */
#include <chronik/meta/features.h>
#include <errno.h>

enum {
    SHARE_PAUSE_MS = 100,
    SHARE_CLOCK_WRITES = 100, /* of the delay clock, during the longest delay */
    SHARE_CLOCK_INTERVAL_MIN_MS = 1000,
    SHARE_WARN_S = 60,
};

static const struct state SHARE_PHASES[] = {
    [SHARE_UNLOADED] = { .name = "unloaded", .next = STATE(SHARE_LOADING), .initial = true },
    [SHARE_LOADING] = {
        .name = "loading",
        .next = STATE(SHARE_RESETTING) | STATE(SHARE_ACTIVE) | STATE(SHARE_UNLOADED),
    },
    [SHARE_RESETTING] = {
        .name = "resetting",
        .next = STATE(SHARE_ACTIVE) | STATE(SHARE_UNLOADED),
    },
    [SHARE_ACTIVE] = { .name = "active", .next = STATE(SHARE_UNLOADED) },
};

/* ---- settings ---------------------------------------------------------------------------------*/

bool share_settings_refresh(struct share_settings *settings, const struct coord *coord,
                            struct text group_id)
{
    const struct image *image = meta_image(coord->meta);
    if (settings->image == image && settings->index == image_index(image)) {
        return false;
    }
    struct config_layers layers = config_layers_of(image, coord->replicas->node_id, coord->file);
    layers.group = image_configs(image, IMAGE_GROUP, group_id);
    share_config_resolve(&layers, &settings->config);
    if (image_feature(image, text_of(SHARE_FEATURE)) < SHARE_VERSION_DLQ) {
        settings->config.dlq_topic = TEXT_NULL;
    }
    if (image_level(image) < LEVEL_OF_TEAMS) { /* a restore may bring the settings */
        settings->config.delays = (struct share_delays){ 0 };
    }
    settings->image = image;
    settings->index = image_index(image);
    return true;
}

const struct share_config *share_partition_config(struct share_partition *sp)
{
    const struct share_config *config = &sp->settings.config;
    in_flight_tick(&sp->records, loop_now_ns(sp->manager->loop));
    if (share_settings_refresh(&sp->settings, sp->manager->coord, sp->key.group_id)) {
        const struct share_delays before = sp->records.rules.delays;
        sp->records.rules = (struct in_flight_rules){
            .max_locks = config->max_record_locks,
            .delivery_limit = (int16_t)config->delivery_count_limit,
            .dead_letters = config->dlq_topic.len > 0,
            .renews = config->renew_enabled,
            .delays = config->delays,
        };
        if (memcmp(&before, &config->delays, sizeof before) != 0) {
            in_flight_limit_delays(&sp->records);
            sp->written_ns = 0; /* a delay that begins now replaces the stored one at once */
            share_partition_changed(sp);
        }
    }
    return config;
}

/* ---- waiting fetches --------------------------------------------------------------------------*/

struct log *share_partition_log(const struct share_partition *sp)
{
    const struct partition *p = sp->watch.partition;
    return p != NULL && partition_check_leader(p, sp->leader_epoch) == KAFKA_NONE ? p->log : NULL;
}

int64_t share_partition_next(struct share_partition *sp)
{
    const struct partition *p = sp->watch.partition;
    if (sp->phase != SHARE_ACTIVE || timer_is_set(&sp->pause) || share_partition_log(sp) == NULL) {
        return -1;
    }
    bool committed = share_partition_config(sp)->read_committed;
    in_flight_trim(&sp->records, log_visible_start(p->log));
    int64_t next = in_flight_next(&sp->records);
    return next < partition_visible_end(p, committed) ? next : -1;
}

void share_entries_wake(struct list *entries)
{
    for (struct list *it; (it = list_pop_front(entries)) != NULL;) {
        share_entry_wake(container_of(it, struct share_entry, link));
    }
}

/* Wakes only the first waiter: its visit queues the partition's task, which wakes the next one if
 * records are left. */
static void share_partition_wake(struct share_partition *sp)
{
    if (!list_empty(&sp->waiters) && !sp->ahead.reading && share_partition_next(sp) >= 0) {
        share_entry_wake(container_of(list_pop_front(&sp->waiters), struct share_entry, link));
    }
}

void share_partition_changed(struct share_partition *sp)
{
    loop_defer(sp->manager->loop, LOOP_ADVANCE, &sp->advance);
}

void share_partition_pause(struct share_partition *sp, enum kafka_error error)
{
    sp->error = error;
    timer_set_in(&sp->pause, SHARE_PAUSE_MS * NS_PER_MS);
    if (error != KAFKA_NONE) {
        share_entries_wake(&sp->waiters);
    }
}

static void share_partition_resume(struct timer *timer)
{
    struct share_partition *sp = container_of(timer, struct share_partition, pause);
    sp->error = KAFKA_NONE;
    if (sp->phase == SHARE_UNLOADED) {
        share_entries_wake(&sp->waiters);
    }
    share_partition_changed(sp);
}

/* ---- locks ------------------------------------------------------------------------------------*/

uint64_t share_partition_lock(struct share_partition *sp)
{
    uint64_t deadline_ns =
        loop_now_ns(sp->manager->loop) + ms_to_ns(share_partition_config(sp)->lock_duration_ms);
    if (!timer_is_set(&sp->locks) || deadline_ns < sp->locks_ns) {
        timer_set_at(&sp->locks, sp->locks_ns = deadline_ns);
    }
    return deadline_ns;
}

static void share_partition_expire(struct timer *timer)
{
    struct share_partition *sp = container_of(timer, struct share_partition, locks);
    share_partition_config(sp);
    sp->locks_ns = in_flight_unlock(&sp->records, 0, loop_now_ns(sp->manager->loop));
    if (sp->locks_ns != 0) {
        timer_set_at(timer, sp->locks_ns);
    }
    share_partition_changed(sp);
}

/* ---- delays -----------------------------------------------------------------------------------*/

/* Returns the delay clock at a time of the loop, rounded down. */
static int64_t share_clock_at(const struct share_partition *sp, uint64_t ns)
{
    return sp->clock_ms + (int64_t)((ns - sp->loaded_ns) / NS_PER_MS);
}

/* Returns the deadline of a stored batch's delay, or 0. */
static uint64_t share_clock_deadline(const struct share_partition *sp, const struct state_batch *b)
{
    if (b->state != DELIVERY_AVAILABLE || b->due_ms <= sp->clock_ms) {
        return 0;
    }
    return sp->loaded_ns + ms_to_ns(min_i64(b->due_ms - sp->clock_ms, UINT32_MAX));
}

/* Returns the time by which the delay clock has to be written, or UINT64_MAX if no delay has run
 * since the last write. The next leader repeats the part of a delay that follows that write. */
static uint64_t share_clock_write_ns(const struct share_partition *sp)
{
    const struct share_delays *delays = &sp->records.rules.delays;
    if (sp->records.last_due_ns <= sp->written_ns) {
        return UINT64_MAX;
    }
    int64_t longest_ms = max_i64(delays->delivery_ms, delays->backoff_max_ms);
    int64_t interval_ms = max_i64(longest_ms / SHARE_CLOCK_WRITES, SHARE_CLOCK_INTERVAL_MIN_MS);
    return sp->written_ns != 0 ? sp->written_ns + ms_to_ns(interval_ms) : 0;
}

static void share_partition_due(struct timer *timer)
{
    share_partition_changed(container_of(timer, struct share_partition, delays));
}

static void share_partition_warn_of_retries(struct share_partition *sp)
{
    struct share_manager *manager = sp->manager;
    uint32_t suppressed;
    if (diag_allow(&manager->backoff_log, sp->records.now_ns, SHARE_WARN_S * NS_PER_S,
                   &suppressed)) {
        diag_warn(manager->coord->diag, DIAG_COORD,
                  "new records wait because too many records are in back-off; unless the consumers "
                  "have an outage, shorten the back-off or add partitions group=%.*s topic=%s "
                  "partition=%d records=%lld",
                  TEXT_ARG(text_head(sp->key.group_id, 200)), sp->watch.partition->topic->name,
                  (int)sp->key.partition, (long long)sp->records.n_backing_off);
    }
}

/* ---- writing ----------------------------------------------------------------------------------*/

static void share_results_committed(struct list *results, enum kafka_error error)
{
    for (struct list *it; (it = list_pop_front(results)) != NULL;) {
        share_result_committed(container_of(it, struct share_result, commit), error);
    }
}

/* Unloads after an error of the coordinator, and tells fetches in terms that they retry on. */
static void share_partition_refused(struct share_partition *sp, enum kafka_error error)
{
    bool is_unknown = error == KAFKA_INVALID_REQUEST || error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    enum kafka_error told =
        is_unknown ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_NOT_LEADER_OR_FOLLOWER;
    share_partition_unload(sp, told);
    share_partition_pause(sp, is_unknown || error == KAFKA_FENCED_LEADER_EPOCH ? told : KAFKA_NONE);
}

static void share_partition_written(struct share_state_call *call, enum kafka_error error,
                                    const struct share_state *state)
{
    struct share_partition *sp = container_of(call, struct share_partition, call);
    (void)state;
    if (error != KAFKA_NONE && error != KAFKA_COORDINATOR_NOT_AVAILABLE) {
        share_partition_refused(sp, error);
        return;
    }
    in_flight_written(&sp->records, error == KAFKA_NONE);
    if (error != KAFKA_NONE) {
        sp->written_ns = 0;
        share_partition_pause(sp, KAFKA_NONE);
        share_results_committed(&sp->uncommitted, error);
    } else if (sp->phase == SHARE_RESETTING) {
        state_move(SHARE_PHASES, &sp->phase, SHARE_ACTIVE);
        sp->written_ns = 0; /* the first arrivals are written at once */
    }
    share_partition_wake(sp); /* before the requests that go on to fetch */
    share_results_committed(&sp->committing, error);
    share_partition_changed(sp);
}

static void share_partition_write(struct share_partition *sp)
{
    struct in_flight *records = &sp->records;
    struct runs changes = { 0 };
    check(sp->phase == SHARE_ACTIVE || sp->phase == SHARE_RESETTING);
    check(list_empty(&sp->committing));
    in_flight_write(records, &changes);
    struct state_batch *batches = mem_zalloc_array(changes.n, sizeof *batches);
    for (size_t i = 0; i < changes.n; i++) {
        const struct run *run = &changes.items[i];
        check(run->state != DELIVERY_ACQUIRED);
        int64_t due_ms = run_is_delayed(run) ? share_clock_at(sp, run->deadline_ns) + 1 : 0;
        batches[i] = (struct state_batch){ run->first, run->last,        (int8_t)run->state,
                                           run->count, run->singled_out, due_ms };
    }
    int64_t clock_ms =
        share_clock_write_ns(sp) != UINT64_MAX ? share_clock_at(sp, records->now_ns) : 0;
    sp->written_ns = records->now_ns;
    int64_t start = in_flight_start(records);
    int64_t n_completed = records->end - start - in_flight_unfinished(records);
    check(n_completed >= 0);
    const struct share_state state = { .state_epoch = sp->state_epoch,
                                       .leader_epoch = sp->leader_epoch,
                                       .start_offset = start,
                                       .n_completed = (int32_t)min_i64(n_completed, INT32_MAX),
                                       .batches = batches,
                                       .n_batches = changes.n,
                                       .clock_ms = clock_ms };
    list_splice_back(&sp->committing, &sp->uncommitted);
    sp->call.done = share_partition_written;
    share_state_call(&sp->manager->coord->persister, &sp->call, SHARE_WRITE, &sp->key, &state);
    free(batches);
    runs_release(&changes);
}

/* The memory of records is charged without admission: the lock and back-off limits bound it. */
static void share_partition_account(struct share_partition *sp)
{
    size_t n_runs = sp->records.runs.cap + sp->records.arrivals.cap;
    size_t bytes = mem_cost(sizeof *sp + sp->key.group_id.len) + n_runs * sizeof(struct run);
    if (bytes > sp->memory.bytes) {
        account_charge(&sp->memory, bytes - sp->memory.bytes);
    } else if (bytes < sp->memory.bytes) {
        account_refund(&sp->memory, sp->memory.bytes - bytes);
    }
}

static void share_partition_advance(struct loop_task *task)
{
    struct share_partition *sp = container_of(task, struct share_partition, advance);
    if (sp->phase == SHARE_UNLOADED && sp->n_entries == 0) {
        share_partition_free(sp);
        return;
    }
    if (sp->phase == SHARE_ACTIVE) {
        const struct share_config *config = share_partition_config(sp);
        if (config->delays.delivery_ms > 0 && share_partition_log(sp) != NULL) {
            in_flight_arrive(&sp->records,
                             partition_visible_end(sp->watch.partition, config->read_committed));
        }
        if (in_flight_is_full_of_retries(&sp->records) && share_partition_log(sp) != NULL) {
            share_partition_warn_of_retries(sp);
        }
    }
    share_partition_account(sp);
    if (timer_is_set(&sp->pause)) {
        return;
    }
    share_partition_wake(sp);
    if (sp->records.n_records[DELIVERY_ARCHIVING] > 0 && share_partition_log(sp) != NULL) {
        dead_letters_send(sp);
    }
    if (sp->call.pending == NULL && (sp->records.dirty || sp->phase == SHARE_RESETTING ||
                                     share_clock_write_ns(sp) <= sp->records.now_ns)) {
        share_partition_write(sp);
    }
    uint64_t due_ns = sp->call.pending == NULL ? share_clock_write_ns(sp) : UINT64_MAX;
    if (sp->records.next_due_ns != 0) {
        due_ns = min_u64(due_ns, sp->records.next_due_ns);
    }
    if (due_ns != UINT64_MAX) {
        timer_set_at(&sp->delays, due_ns);
    }
}

/* ---- loading ----------------------------------------------------------------------------------*/

/* The start offset is written before any record is delivered: another leader would choose a later
 * one, and skip records. */
static void share_partition_reset(struct share_partition *sp, int64_t start)
{
    in_flight_load(&sp->records, start, &(const struct runs){ 0 });
    state_move(SHARE_PHASES, &sp->phase, SHARE_RESETTING);
    share_partition_changed(sp);
}

static void share_partition_found(struct log_find *find, int error)
{
    struct share_partition *sp = container_of(find, struct share_partition, find);
    if (error != 0) {
        share_partition_unload(sp, KAFKA_KAFKA_STORAGE_ERROR);
        share_partition_pause(sp, KAFKA_KAFKA_STORAGE_ERROR);
    } else {
        share_partition_reset(sp, find->offset >= 0 ? find->offset : find->below);
    }
}

/* Chooses the first start offset by share.auto.offset.reset. */
static void share_partition_find_start(struct share_partition *sp)
{
    const struct share_config *config = share_partition_config(sp);
    const struct partition *p = sp->watch.partition;
    if (share_partition_log(sp) == NULL || !partition_offsets_available(p, false)) {
        share_partition_refused(sp, KAFKA_OFFSET_NOT_AVAILABLE);
    } else if (config->reset == SHARE_RESET_EARLIEST) {
        share_partition_reset(sp, log_visible_start(p->log));
    } else if (config->reset == SHARE_RESET_LATEST) {
        share_partition_reset(sp, p->high_watermark);
    } else {
        int64_t since_ms = loop_wall_ms(sp->manager->loop) - config->reset_duration_ms;
        sp->find = (struct log_find){ .timestamp = max_i64(since_ms, 0),
                                      .below = p->high_watermark,
                                      .done = share_partition_found };
        int error = log_find(p->log, &sp->find);
        if (error != -EINPROGRESS) {
            share_partition_found(&sp->find, error);
        }
    }
}

static void share_partition_reported(struct coord_call *call, const void *answer)
{
    (void)call, (void)answer;
}

/* Only the group's coordinator knows whether the partition should have a state. */
static void share_partition_report_missing(struct share_partition *sp)
{
    struct coord *coord = sp->manager->coord;
    int32_t node = coord_leader_of(coord, COORD_GROUPS, sp->key.group_id);
    const struct share_notify_request notice = { .group = sp->key.group_id,
                                                 .topic_id = sp->key.topic_id,
                                                 .partition = sp->key.partition,
                                                 .is_missing = true };
    if (node >= 0 && list_empty(&sp->report.link)) {
        sp->report.done = share_partition_reported;
        coord_call(&coord->calls, &sp->report, node, &coord_share_notify, &notice);
    }
}

static void share_partition_loaded(struct share_state_call *call, enum kafka_error error,
                                   const struct share_state *state)
{
    struct share_partition *sp = container_of(call, struct share_partition, call);
    if (error == KAFKA_INVALID_REQUEST) {
        share_partition_report_missing(sp);
    }
    if (error != KAFKA_NONE) {
        share_partition_refused(sp, error);
        return;
    }
    sp->state_epoch = state->state_epoch;
    sp->clock_ms = min_i64(max_i64(state->clock_ms, 1), INT64_MAX / 2);
    sp->loaded_ns = loop_now_ns(sp->manager->loop);
    sp->written_ns = 0;
    if (state->start_offset < 0) {
        share_partition_find_start(sp);
        return;
    }
    const struct log *log = share_partition_log(sp);
    if (log != NULL && state->start_offset > log_end(log)) {
        diag_warn(sp->manager->coord->diag, DIAG_COORD,
                  "a share group starts beyond the end of the log, and skips the records up to "
                  "there; chronikctl group seek moves it group=%.*s topic=%s partition=%d "
                  "start_offset=%lld end_offset=%lld",
                  TEXT_ARG(text_head(sp->key.group_id, 200)), sp->watch.partition->topic->name,
                  (int)sp->key.partition, (long long)state->start_offset, (long long)log_end(log));
    }
    struct runs stored = { 0 };
    for (size_t i = 0; i < state->n_batches; i++) {
        const struct state_batch *b = &state->batches[i];
        runs_push(&stored, (struct run){ .first = b->first,
                                         .last = b->last,
                                         .deadline_ns = share_clock_deadline(sp, b),
                                         .count = b->count,
                                         .singled_out = b->singled_out,
                                         .state = (uint8_t)b->state });
    }
    share_partition_config(sp);
    in_flight_load(&sp->records, state->start_offset, &stored);
    runs_release(&stored);
    state_move(SHARE_PHASES, &sp->phase, SHARE_ACTIVE);
    share_partition_changed(sp);
}

/* Reads the state, with the offset at which this log diverges from that of the last reader. The log
 * of a mounted topic has the epochs of another cluster. */
static void share_partition_described(struct share_state_call *call, enum kafka_error error,
                                      const struct share_state *state)
{
    struct share_partition *sp = container_of(call, struct share_partition, call);
    const struct log *log = share_partition_log(sp);
    if (error != KAFKA_NONE || log == NULL) {
        share_partition_refused(sp, error);
        return;
    }
    int32_t epoch;
    int64_t end = -1;
    if (sp->watch.partition->topic->kind != TOPIC_KIND_MOUNTED) {
        log_epoch_end(log, state->leader_epoch, &epoch, &end);
    }
    const struct share_state read = {
        .leader_epoch = sp->leader_epoch,
        .previous = { .is_known = true,
                      .epoch = state->leader_epoch,
                      .offset = end >= 0 ? end : INT64_MAX },
    };
    sp->call.done = share_partition_loaded;
    share_state_call(&sp->manager->coord->persister, &sp->call, SHARE_READ, &sp->key, &read);
}

void share_partition_load(struct share_partition *sp, struct partition *p)
{
    if (sp->phase != SHARE_UNLOADED || timer_is_set(&sp->pause)) {
        return;
    }
    state_move(SHARE_PHASES, &sp->phase, SHARE_LOADING);
    partition_watch_start(p, &sp->watch);
    sp->leader_epoch = p->leader_epoch;
    sp->call.done = share_partition_described;
    share_state_call(&sp->manager->coord->persister, &sp->call, SHARE_DESCRIBE, &sp->key, NULL);
}

void share_partition_unload(struct share_partition *sp, enum kafka_error error)
{
    if (sp->phase != SHARE_UNLOADED) {
        state_move(SHARE_PHASES, &sp->phase, SHARE_UNLOADED);
    }
    share_state_cancel(&sp->call);
    log_find_cancel(&sp->find);
    read_ahead_drop(sp);
    dead_letters_cancel(sp);
    partition_watch_stop(&sp->watch);
    timer_cancel(&sp->locks);
    timer_cancel(&sp->delays);
    timer_cancel(&sp->pause);
    sp->error = KAFKA_NONE;
    in_flight_clear(&sp->records);
    share_results_committed(&sp->committing, error);
    share_results_committed(&sp->uncommitted, error);
    share_entries_wake(&sp->readers);
    share_entries_wake(&sp->waiters);
    share_partition_changed(sp);
}

static void share_partition_watched(struct partition_watch *watch)
{
    struct share_partition *sp = container_of(watch, struct share_partition, watch);
    if (share_partition_log(sp) == NULL) {
        share_partition_unload(sp, KAFKA_NOT_LEADER_OR_FOLLOWER);
    } else if (!list_empty(&sp->waiters) || share_partition_config(sp)->delays.delivery_ms > 0) {
        share_partition_changed(sp);
    }
}

/* ---- life cycle -------------------------------------------------------------------------------*/

static uint64_t share_key_hash_of(const struct share_manager *manager, const struct share_key *key)
{
    uint64_t hash = hash_u64(manager->seed, (uint32_t)key->partition);
    hash = hash_bytes(hash, &key->topic_id, sizeof key->topic_id);
    return hash_bytes(hash, key->group_id.data, key->group_id.len);
}

static bool share_partition_has_key(const struct map_node *node, const void *key)
{
    const struct share_key *a = &container_of(node, struct share_partition, node)->key, *b = key;
    return a->partition == b->partition && uuid_equal(&a->topic_id, &b->topic_id) &&
           text_equal(a->group_id, b->group_id);
}

struct share_partition *share_partition_find(const struct share_manager *manager,
                                             const struct share_key *key)
{
    struct map_node *node = map_find(&manager->partitions, share_key_hash_of(manager, key),
                                     share_partition_has_key, key);
    return node != NULL ? container_of(node, struct share_partition, node) : NULL;
}

struct share_partition *share_partition_new(struct share_manager *manager,
                                            const struct share_key *key)
{
    struct share_partition *sp = mem_zalloc(sizeof *sp + key->group_id.len);
    sp->manager = manager;
    sp->key = *key;
    sp->key.group_id.data = memcpy(sp + 1, key->group_id.data, key->group_id.len);
    sp->watch.changed = share_partition_watched;
    state_start(SHARE_PHASES, &sp->phase, SHARE_UNLOADED);
    timer_init(&sp->locks, manager->loop, share_partition_expire);
    timer_init(&sp->delays, manager->loop, share_partition_due);
    timer_init(&sp->pause, manager->loop, share_partition_resume);
    loop_task_init(&sp->advance, share_partition_advance);
    list_init(&sp->ahead.link);
    list_init(&sp->report.link);
    list_init(&sp->uncommitted);
    list_init(&sp->committing);
    list_init(&sp->waiters);
    list_init(&sp->readers);
    account_add_owner(manager->account, &sp->memory, sp->key.group_id);
    share_partition_account(sp);
    map_insert(&manager->partitions, &sp->node, share_key_hash_of(manager, key));
    return sp;
}

void share_partition_free(struct share_partition *sp)
{
    check(sp->phase == SHARE_UNLOADED && sp->n_entries == 0);
    check(list_empty(&sp->committing) && list_empty(&sp->uncommitted));
    map_remove(&sp->manager->partitions, &sp->node);
    account_refund(&sp->memory, sp->memory.bytes);
    timer_cancel(&sp->pause);
    coord_call_cancel(&sp->report);
    loop_task_cancel(&sp->advance);
    free(sp);
}
