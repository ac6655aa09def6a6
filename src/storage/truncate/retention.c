/* Retention by time and by size (retention.ms, retention.bytes).
 *
 * Whole segments are deleted from the front, below the high watermark only: the log start moves up
 * to the first remaining segment, and the files follow the journal record (log_ops.c). A turn
 * checks a few logs. A segment's age is that of its newest record or, without timestamps, of its
 * last append. (Kafka 4.4, UnifiedLog.deleteOldSegments)
 *
 * The grace policy takes over the deletion if the retention was lowered (chronik/storage/grace.h).
 *
 * A log with a remote tier is left to the owner of that tier (chronik/storage/log_remote.h).
 *
 * The same pass expires producers that were idle for producer.id.expiration.ms.
 *
 * The caller supplies the time, which checkpoints save. */
#include "storage/internal.h"

enum {
    LOGS_A_TURN = 64,
    SAVE_TIME_MS = 12 * 60 * 60 * 1000, /* the saved time is refreshed even in an idle store */
};

struct retention_run {
    struct loop_task task;
    struct store *store;
    int64_t now_ms, producer_ms;
    struct uuid topic_id; /* the last log checked */
    int32_t partition;
    bool begun;
    bool deletes; /* false: the run only expires producers */
};

static struct log_retired describe_segment(const struct log *log, uint32_t i,
                                           const struct log_limits *limits)
{
    const struct segment *s = log->segments[i];
    int64_t dated_ms = s->max_timestamp >= 0 ? s->max_timestamp : s->modified_ms;
    int64_t age_ms = store_age_ms(log->store, limits->now_ms, dated_ms, s->modified_ms);
    if (age_ms < 0 && limits->is_local) {
        /* One timestamp in the future would keep all later segments on the disk. The last append
         * is in the future too if the clock has been set back since. */
        age_ms = llabs(limits->now_ms - s->modified_ms);
    }
    return (struct log_retired){
        .base = s->base,
        .end = log_segment_end(log, i),
        .bytes = s->bytes,
        .age_ms = age_ms,
        .too_old = limits->ms >= 0 && age_ms > limits->ms,
    };
}

/* Returns the index after the last expired segment, and sets `*ret_first` to that of the first. */
static uint32_t find_expired(const struct log *log, const struct log_limits *limits,
                             uint32_t *ret_first)
{
    int64_t below = min_i64(limits->below, log->high_watermark);
    uint64_t bytes = limits->bytes >= 0 ? log_size(log) : 0;
    uint32_t i = 0;
    for (; i < log->n_segments && limits->from > log->start &&
           log_segment_end(log, i) <= limits->from;
         i++) {
        bytes -= log->segments[i]->bytes;
    }
    *ret_first = i;
    for (; i < log->n_segments && log_segment_end(log, i) <= below; i++) {
        struct log_retired segment = describe_segment(log, i, limits);
        bytes -= segment.bytes;
        if (!segment.too_old && (limits->bytes < 0 || bytes < (uint64_t)limits->bytes)) {
            break;
        }
    }
    return i;
}

int64_t log_expired_end(const struct log *log, const struct log_limits *limits)
{
    uint32_t first, n = find_expired(log, limits, &first);
    int64_t start = max_i64(log->start, limits->from);
    return n > first ? max_i64(log_segment_end(log, n - 1), start) : start;
}

/* Moves the log start past the expired segments, or leaves that to the grace policy, and only then
 * reports them. Hidden records do not count (rule H5). */
static void delete_old(struct log *log, int64_t now_ms)
{
    const struct store *store = log->store;
    int64_t start = log_visible_start(log);
    struct log_limits limits = { .now_ms = now_ms,
                                 .ms = log->config.retention_ms,
                                 .bytes = log->config.retention_bytes,
                                 .from = start,
                                 .below = INT64_MAX };
    uint32_t first, n = find_expired(log, &limits, &first);
    n -= first;
    if (n == 0) {
        return;
    }
    struct log_retired *gone = mem_zalloc_array(n, sizeof *gone);
    for (uint32_t i = 0; i < n; i++) {
        gone[i] = describe_segment(log, first + i, &limits);
    }
    int64_t end = gone[n - 1].end;
    limits.from = 0;
    bool spares_hidden = start > log->start && log_expired_end(log, &limits) < start;
    if (end > start && (grace_takes_expired(log, end, spares_hidden) ||
                        log_move_start(log, end, NULL, NULL) == 0)) {
        for (size_t i = 0; i < n && store->events->retired != NULL; i++) {
            store->events->retired(store->arg, log, &gone[i]);
        }
    }
    free(gone);
}

static void retain_check(struct log *log, const struct retention_run *retention)
{
    int64_t now_ms = retention->now_ms;
    const struct store *store = log->store;
    /* The note of a leaving log may have its start already, and a restore relies on that note. */
    if (retention->deletes && log->state != LOG_LEAVING && log->config.delete_old &&
        log->remote == NULL && !log->frozen && list_empty(&log->ops) &&
        !kept_prefix_is_pending(log) &&
        (store->events->retains == NULL || store->events->retains(store->arg, log))) {
        delete_old(log, now_ms);
    }
    if (log->producers != NULL) {
        size_t n = producers_count(log->producers);
        producers_expire(log->producers, now_ms, retention->producer_ms);
        if (n != producers_count(log->producers)) {
            log->producers_new = true;
            log_touch(log);
        }
    }
}

static void retain_end(struct retention_run *retention)
{
    retention->store->retention.running = NULL;
    loop_task_cancel(&retention->task);
    free(retention);
}

static void slice(struct loop_task *task)
{
    struct retention_run *retention = container_of(task, struct retention_run, task);
    struct store *store = retention->store;
    struct log *last =
        retention->begun ? store_find(store, &retention->topic_id, retention->partition) : NULL;
    struct map_node *node = last != NULL       ? map_next(&store->logs, &last->node)
                            : retention->begun ? NULL
                                               : map_first(&store->logs);
    if (store->state != STORE_OPEN || node == NULL) {
        retain_end(retention);
        return;
    }
    for (unsigned n = 0; node != NULL && n < LOGS_A_TURN; n++) {
        struct log *log = container_of(node, struct log, node);
        retain_check(log, retention);
        retention->topic_id = log->topic_id;
        retention->partition = log->partition;
        node = map_next(&store->logs, node);
    }
    retention->begun = true;
    loop_spend(store->loop, LOGS_A_TURN);
    loop_defer(store->loop, LOOP_NEXT, task);
}

void retention_stop(struct store *store)
{
    if (store->retention.running != NULL) {
        retain_end(store->retention.running);
    }
}

int64_t retention_time_ms(const struct store *store)
{
    uint64_t since_ns =
        loop_clock_ns(store->loop) - store->retention.set_at_ns; /* recovery's job calls this too */
    return store->retention.set_ms > 0 ? store->retention.set_ms + (int64_t)(since_ns / NS_PER_MS)
                                       : 0;
}

void store_set_time(struct store *store, int64_t now_ms)
{
    store->retention.set_ms = now_ms;
    store->retention.set_at_ns = loop_clock_ns(store->loop);
    if (now_ms - store->retention.saved_ms > SAVE_TIME_MS) {
        store->retention.saved_ms = now_ms;
        store_changed(store);
    }
}

void store_expire_producers(struct store *store, int64_t now_ms, int64_t producer_ms)
{
    store_set_time(store, now_ms);
    if (store->retention.running == NULL && store->state == STORE_OPEN) {
        struct retention_run *retention = mem_zalloc(sizeof *retention);
        retention->store = store;
        retention->now_ms = now_ms;
        retention->producer_ms = producer_ms;
        loop_task_init(&retention->task, slice);
        store->retention.running = retention;
        loop_defer(store->loop, LOOP_ADVANCE, &retention->task);
    }
}

void store_retain(struct store *store, int64_t now_ms, int64_t producer_ms)
{
    if (store->retention.running != NULL && !store->retention.running->deletes) {
        retention_stop(store);
    }
    store_expire_producers(store, now_ms, producer_ms);
    if (store->retention.running != NULL) {
        store->retention.running->deletes = true;
    }
}
