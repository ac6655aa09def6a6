/* The log cleaner: chooses logs to compact, and installs the results.
 *
 * A round takes each log that needs compaction once, the dirtiest first. Logs that coordinators
 * replay have a further round after each checkpoint. Only segments qualify that
 * are closed, committed, old enough, free of undecided transactions, and unchanged since the last
 * checkpoint: so recovery finds either them or the journal record of their replacement. Jobs do the
 * work in slices (cleaning.c), and pause while appends are slow. Each group of segments is replaced
 * as soon as its output is written (log_replace()).
 *
 * Kafka closes the active segment only at an append, so an idle partition keeps a deleted key's
 * value for ever. Here a round closes an overdue segment, which is then compacted as the last
 * segment of its log. The next append begins a new segment.
 *
 * What can go wrong: the log is truncated or deleted meanwhile, the store stops, or the disk is
 * full: the partial output is removed, and a later round starts again. A segment that does not
 * verify marks the log as damaged. (Kafka 4.4: LogCleanerManager) */
#include "cleaning.h"

#include "storage/transactions/log_txns.h"

#include <errno.h>
#include <math.h>

struct cleaner {
    struct store *store;
    struct store_cleaning config;
    struct timer timer;
    uint64_t config_ns;          /* the loop's time at `config.now_ms` */
    uint64_t round;              /* begun by store_clean() */
    uint64_t replayed_round;     /* begun by store_clean() or by a checkpoint */
    struct cleaning *run;        /* NULL: no log is being compacted */
    struct log *log;             /* a reference */
    struct segment **segments;   /* those of `run->files`, with references */
    uint64_t lsn;                /* `segments` are unchanged since this LSN */
    uint64_t prepend_lsn;        /* of the log, when the compaction began */
    bool takes_all;              /* a round of store_clean() has not ended yet */
    bool running;                /* a job is running */
    uint64_t began_ns, slice_ns; /* start of this compaction, and of this job */
    uint64_t appended;           /* the store's appended bytes when the last job began */
    uint64_t quiet_ns;           /* the governor's quiet latency when this compaction began */
    struct latency_sum writes;   /* small journal writes before this job */
    struct {
        uint64_t clean_ns;               /* duration */
        double keys_used;                /* share of the key table that was used, 0 to 1 */
        uint64_t read_bytes, kept_bytes; /* sizes of input and output */
    } last;                              /* the last completed compaction */
    uint64_t read_bytes, kept_bytes;
};

/* ---- choosing a log ---------------------------------------------------------------------------*/

struct cleanable {
    uint32_t n;    /* segments that may be compacted, from the start of the log */
    int64_t dirty; /* the first offset not compacted yet */
    uint64_t clean_bytes, dirty_bytes;
    bool overdue; /* a record is older than max.compaction.lag.ms */
};

/* A log that lacks older records keeps its tombstones: those records may come back. */
static bool cleaner_has_all(const struct log *log)
{
    return log->first >= log->start && log->prepending == NULL;
}

/* After a restart the last stable offset takes all markers for committed. A coordinator would write
 * a lost one again, but the failover of a mirror aborts its transaction. */
static int64_t cleaner_decided_end(struct log *log)
{
    if (log->producers != NULL && log->high_watermark < min_i64(log->recovered_end, log->end)) {
        return log->start;
    }
    return log_decided_end(log, log->high_watermark);
}

static bool cleaner_is_overdue(const struct log *log, const struct segment *segment, int64_t now_ms)
{
    int64_t dated_ms =
        segment->first_timestamp > 0 ? segment->first_timestamp : segment->modified_ms;
    return store_age_ms(log->store, now_ms, dated_ms, segment->modified_ms) >
           log->config.max_compaction_lag_ms;
}

static bool may_compact(const struct log *log, uint32_t i, int64_t decided, int64_t now_ms)
{
    const struct segment *segment = log->segments[i];
    int64_t lag_ms = log->config.min_compaction_lag_ms;
    bool is_spared = i + 1 == log->n_segments &&
                     (segment->bytes == 0 || !cleaner_is_overdue(log, segment, now_ms));
    return segment->closed && segment->lsn <= log->store->checkpoints.saved_lsn && !is_spared &&
           log_segment_end(log, i) <= decided &&
           (lag_ms <= 0 || store_age_ms(log->store, now_ms, segment->max_timestamp,
                                        segment->modified_ms) >= lag_ms);
}

static void cleaner_close_overdue(struct log *log, int64_t now_ms)
{
    const struct segment *last = log_last_segment(log);
    if (last != NULL && !last->closed && last->bytes > 0 && log->compacted != log->end &&
        cleaner_is_overdue(log, last, now_ms) && append_may_roll(log, last, now_ms)) {
        log_close_last_segment(log);
    }
}

static struct cleanable cleaner_check(struct log *log, int64_t now_ms)
{
    struct cleanable cleanable = { .dirty = log->compacted };
    int64_t decided = cleaner_decided_end(log);
    if (cleanable.dirty < log->start || cleanable.dirty > log->end) {
        cleanable.dirty = log->start;
    }
    for (; cleanable.n < log->n_segments && may_compact(log, cleanable.n, decided, now_ms);
         cleanable.n++) {
        const struct segment *segment = log->segments[cleanable.n];
        if (log_segment_end(log, cleanable.n) <= cleanable.dirty) {
            cleanable.clean_bytes += segment->bytes;
            continue;
        }
        cleanable.dirty_bytes += segment->bytes;
        cleanable.overdue |= cleaner_is_overdue(log, segment, now_ms);
    }
    return cleanable;
}

static double ratio(const struct cleanable *cleanable)
{
    uint64_t bytes = cleanable->clean_bytes + cleanable->dirty_bytes;
    return bytes > 0 ? (double)cleanable->dirty_bytes / (double)bytes : 0;
}

static uint64_t cleaner_round(const struct cleaner *cleaner, const struct log *log)
{
    return log->config.is_replayed ? cleaner->replayed_round : cleaner->round;
}

/* Returns true if the current round has yet to take the log. */
static bool cleaner_awaits(const struct cleaner *cleaner, const struct log *log)
{
    return log->clean_round != cleaner_round(cleaner, log) &&
           (log->config.is_replayed || cleaner->takes_all);
}

/* Closes the overdue active segments, and returns the dirtiest log that is due, or NULL. */
static struct log *cleaner_choose(const struct cleaner *cleaner, int64_t now_ms,
                                  struct cleanable *ret_cleanable)
{
    struct log *chosen = NULL;
    list_each (link, &cleaner->store->used_logs) {
        struct log *log = container_of(link, struct log, used_link);
        if (!log->config.compact || !cleaner_awaits(cleaner, log) || log->damage != NULL ||
            log->repairing || !list_empty(&log->ops) || !cleaner_has_all(log) ||
            discards_work_on(log)) {
            continue;
        }
        cleaner_close_overdue(log, now_ms);
        struct cleanable cleanable = cleaner_check(log, now_ms);
        bool due = cleanable.overdue || ratio(&cleanable) > log->config.min_cleanable_ratio;
        if (cleanable.dirty_bytes > 0 && due &&
            (chosen == NULL || ratio(&cleanable) > ratio(ret_cleanable))) {
            chosen = log;
            *ret_cleanable = cleanable;
        }
    }
    return chosen;
}

/* ---- a log ------------------------------------------------------------------------------------*/

static void next_log(struct cleaner *cleaner);

static bool cleaner_is_permitted(const struct cleaner *cleaner)
{
    return cleaner->config.may_delete == NULL || cleaner->config.may_delete(cleaner->config.arg);
}

static void cleaner_drop_run(struct cleaner *cleaner)
{
    for (size_t i = 0; i < cleaner->run->n_files; i++) {
        segment_unref(cleaner->segments[i]);
    }
    free(cleaner->segments);
    cleaning_free(cleaner->run);
    log_unref(cleaner->log);
    cleaner->segments = NULL;
    cleaner->run = NULL;
    cleaner->log = NULL;
    discards_wake(cleaner->store);
}

static void slice_done(struct job *job);

static void start_slice(struct cleaner *cleaner)
{
    cleaner->running = true;
    cleaner->slice_ns = loop_now_ns(cleaner->store->loop);
    cleaner->writes = cleaner->store->governor.small.total;
    cleaner->appended = cleaner->store->stats.append_bytes;
    store_job_start(cleaner->store, &cleaner->run->job, cleaning_run, slice_done);
}

static void cleaner_aborted(struct job *job)
{
    struct cleaner *cleaner = container_of(job, struct cleaning, job)->owner;
    struct store *store = cleaner->store;
    cleaner->running = false;
    store_job_end(store);
    cleaner_drop_run(cleaner);
    next_log(cleaner);
}

/* Abandons the compaction and removes its partial output. */
static void cleaner_abort(struct cleaner *cleaner)
{
    if (cleaner->store->closing.abandoned) {
        cleaner_drop_run(cleaner);
        return;
    }
    cleaner->running = true;
    store_job_start(cleaner->store, &cleaner->run->job, cleaning_abort, cleaner_aborted);
}

/* Returns true if the input segments are unchanged, and no follower has begun to read below
 * tombstones that are being purged: it might get the deleted records without their tombstones. */
static bool cleaner_is_valid(const struct cleaner *cleaner)
{
    const struct log *log = cleaner->log;
    const struct cleaning *run = cleaner->run;
    bool same = store_takes_changes(cleaner->store) && !cleaner->store->space.full &&
                !log_is_deleted(log) && log->truncation == NULL && log->config.compact &&
                log->purge_limit >= run->compaction.config.purge_limit;
    same = same && !log->repairing && !discards_work_on(log) && cleaner_has_all(log) &&
           log->prepend_lsn == cleaner->prepend_lsn;
    for (size_t i = run->from; i < run->n_files && same; i++) {
        same = !cleaner->segments[i]->removed && cleaner->segments[i]->lsn <= cleaner->lsn;
    }
    return same;
}

/* Replaces a group of segments by the one that was written for it. */
static void cleaner_install(struct cleaner *cleaner)
{
    struct cleaning *run = cleaner->run;
    struct segment *first = cleaner->segments[run->from], *plan = run->plan;
    struct file *file = run->out;
    uint32_t at;
    for (size_t i = run->from; i < run->to; i++) {
        cleaner->read_bytes += run->files[i].bytes;
    }
    cleaner->kept_bytes += plan->bytes;
    plan->created_ms = first->created_ms;
    plan->modified_ms = cleaner->segments[run->to - 1]->modified_ms;
    run->plan = NULL;
    run->out = NULL;
    log_segment_of(cleaner->log, first->base, &at);
    cleaner->log->reach = max_i64(cleaner->log->reach, run->compaction.known);
    log_replace(cleaner->log, at, (uint32_t)(run->to - run->from), plan, file);
    log_txns_forget(log_txns(cleaner->log), plan->base,
                    min_i64(run->files[run->to - 1].end, run->compaction.known));
    run->from = run->to;
}

static void cleaner_report_uncleanable(const struct cleaner *cleaner, const char *why)
{
    const struct store *store = cleaner->store;
    if (!cleaner->log->uncleanable && store->events->uncleanable != NULL) {
        store->events->uncleanable(store->arg, cleaner->log, why);
    }
    cleaner->log->uncleanable = true;
}

static void cleaner_finish(struct cleaner *cleaner)
{
    struct log *log = cleaner->log;
    if (cleaner->run->compaction.known > cleaner->run->dirty) {
        log->uncleanable = false;
    } else if (!cleaner->run->at_undecided_txn) {
        cleaner_report_uncleanable(
            cleaner,
            "a batch has more keys than the cleaner has memory for; "
            "raise log.cleaner.dedupe.buffer.size, and chronik.memory.bytes, which limits it");
    }
    if (log->compacted != cleaner->run->compaction.known) {
        log->compacted = cleaner->run->compaction.known;
        log_changed(log);
    }
    if (cleaner->run->at_undecided_txn) {
        txn_search_start(log);
    }
    struct store *store = cleaner->store;
    cleaner->last.clean_ns = loop_now_ns(store->loop) - cleaner->began_ns;
    cleaner->last.keys_used = cleaner->run->keys_used;
    cleaner->last.read_bytes = cleaner->read_bytes;
    cleaner->last.kept_bytes = cleaner->kept_bytes;
    store->stats.compactions++;
    store->stats.cleaned_bytes += cleaner->read_bytes;
    store->stats.kept_bytes += cleaner->kept_bytes;
    cleaner_drop_run(cleaner);
    next_log(cleaner);
}

static void cleaner_failed(struct cleaner *cleaner)
{
    struct cleaning *run = cleaner->run;
    if (run->reading) {
        log_set_damage(cleaner->log, mem_sprintf("segment %020lld cannot be compacted: %s",
                                                 (long long)run->files[run->at].base,
                                                 run->error == -EBADMSG ? "it is damaged"
                                                                        : strerror(-run->error)));
    } else if (run->error == -ENOSPC || run->error == -EDQUOT) {
        cleaner_report_uncleanable(cleaner, "the disk has no room for its output; free space");
    } else {
        store_fail(cleaner->store, run->error, "write a compacted segment");
    }
    cleaner_abort(cleaner);
}

/* Returns how long the last job may have delayed appends. Only small journal writes show a delay,
 * so all of the job's time counts under a heavy load, or if an append waits and no write ended. */
static uint64_t cleaner_append_delay_ns(const struct cleaner *cleaner, uint64_t now_ns)
{
    enum { SLOW_FACTOR = 2, HEAVY_BYTES_PER_MS = 16 * 1000 };
    const struct governor *g = &cleaner->store->governor;
    uint64_t took_ns = now_ns - cleaner->slice_ns;
    uint64_t n = g->small.total.n - cleaner->writes.n, ns = g->small.total.ns - cleaner->writes.ns;
    uint64_t appended = cleaner->store->stats.append_bytes - cleaner->appended;
    if (appended > took_ns * HEAVY_BYTES_PER_MS / NS_PER_MS || (n == 0 && g->small.lsn != 0)) {
        return took_ns;
    }
    return min_u64(ns - min_u64(ns, n * SLOW_FACTOR * cleaner->quiet_ns), took_ns);
}

static void slice_done(struct job *job)
{
    struct cleaner *cleaner = container_of(job, struct cleaning, job)->owner;
    struct cleaning *run = cleaner->run;
    struct store *store = cleaner->store;
    cleaner->running = false;
    store_job_end(store);
    store->stats.cleaner_bytes += run->moved;
    if (!cleaner_is_valid(cleaner) ||
        (run->phase == CLEANING_READY && !cleaner_is_permitted(cleaner))) {
        cleaner_abort(cleaner);
    } else if (run->error != 0) {
        cleaner_failed(cleaner);
    } else if (run->phase == CLEANING_DONE) {
        cleaner_finish(cleaner);
    } else {
        if (run->phase == CLEANING_READY) {
            cleaner_install(cleaner);
        }
        double rate_s = (double)cleaner->run->moved / cleaner->config.bytes_per_s;
        uint64_t pause_ns = max_u64(cleaner_append_delay_ns(cleaner, loop_now_ns(store->loop)),
                                    (uint64_t)(rate_s * (double)NS_PER_S));
        if (pause_ns > 0) {
            timer_set_in(&cleaner->timer, pause_ns);
        } else {
            start_slice(cleaner);
        }
    }
}

/* ---- a round ----------------------------------------------------------------------------------*/

static void cleaner_list_files(struct cleaner *cleaner, uint32_t n)
{
    struct cleaning *run = cleaner->run;
    const struct log *log = cleaner->log;
    run->hidden_end = log_hidden_size(log) > 0 ? log_hidden_end(log) : 0;
    run->files = mem_zalloc_array(n, sizeof *run->files);
    cleaner->segments = mem_zalloc_array(n, sizeof(struct segment *));
    for (uint32_t i = 0; i < n; i++) {
        struct segment *segment = log->segments[i];
        cleaner->segments[i] = segment_ref(segment);
        run->files[run->n_files++] = (struct cleaned_file){
            .base = segment->base,
            .end = log_segment_end(log, i),
            .bytes = segment->bytes,
            .n_index = (uint32_t)max_u64(segment->lead.n + segment->index.n,
                                         segment->time_lead.n + segment->times.n),
        };
    }
}

static void cleaner_begin(struct cleaner *cleaner, struct log *log,
                          const struct cleanable *cleanable, int64_t now_ms)
{
    struct cleaning *run = mem_zalloc(sizeof *run);
    int64_t end = log_segment_end(log, cleanable->n - 1);
    /* After a trim, the first dirty batch may begin below the dirty offset. */
    uint64_t offsets = (uint64_t)(end - log_segment_of(log, cleanable->dirty, NULL)->base);
    size_t n_aborted;
    struct aborted_txn *aborted = log_aborted(log, cleanable->dirty, end, &n_aborted);
    double room = cleaner->config.keys_load * (double)cleaner->config.keys_bytes / OFFSET_MAP_ENTRY;
    const struct compaction_config config = {
        .n_keys_max = min_u64(offsets, (uint64_t)room),
        .load = cleaner->config.keys_load,
        .now_ms = store_period_time_ms(log->store, now_ms, log->config.delete_retention_ms),
        .start_ms = store_period_start_ms(log->store, now_ms),
        .delete_retention_ms = log->config.delete_retention_ms,
        .purged = log->purged,
        .purge_limit = log->purge_limit,
        .txns_from = log->aborted_from,
        .seed = cleaner->store->seed,
    };
    run->owner = cleaner;
    run->dir = log_dir_path(log);
    run->config = log->config;
    run->buffer_bytes = (uint64_t)cleaner->config.buffer_bytes;
    run->dirty = cleanable->dirty;
    compaction_init(&run->compaction, &config, cleanable->dirty, log->producers, aborted,
                    n_aborted);
    cleaner->run = run;
    cleaner->log = log_ref(log);
    cleaner->lsn = cleaner->store->checkpoints.saved_lsn;
    cleaner->prepend_lsn = log->prepend_lsn;
    log->clean_round = cleaner_round(cleaner, log);
    cleaner->began_ns = loop_now_ns(cleaner->store->loop);
    cleaner->quiet_ns = cleaner->store->governor.small.quiet_ns;
    cleaner->read_bytes = cleaner->kept_bytes = 0;
    cleaner_list_files(cleaner, cleanable->n);
    start_slice(cleaner);
}

static void next_log(struct cleaner *cleaner)
{
    struct store *store = cleaner->store;
    int64_t now_ms =
        cleaner->config.now_ms > 0 ? cleaner->config.now_ms : loop_wall_ms(store->loop);
    struct cleanable cleanable = { 0 };
    struct log *log = NULL;
    if (store_takes_changes(store) && !store->space.full && cleaner_is_permitted(cleaner)) {
        log = cleaner_choose(cleaner, now_ms, &cleanable);
    }
    if (log != NULL) {
        cleaner_begin(cleaner, log, &cleanable, now_ms);
    } else {
        cleaner->takes_all = false;
    }
}

static void cleaner_resume(struct timer *timer)
{
    struct cleaner *cleaner = container_of(timer, struct cleaner, timer);
    start_slice(cleaner);
}

void store_clean(struct store *store, const struct store_cleaning *config)
{
    struct cleaner *cleaner = store->cleaner;
    if (cleaner == NULL) {
        cleaner = store->cleaner = mem_zalloc(sizeof *cleaner);
        cleaner->store = store;
        timer_init(&cleaner->timer, store->loop, cleaner_resume);
    }
    cleaner->config = (struct store_cleaning){
        .keys_bytes = max_i64(config->keys_bytes, KIB(1)),
        .keys_load = fmin(fmax(config->keys_load, 0.1), 0.95),
        .buffer_bytes = max_i64(config->buffer_bytes, KIB(16)),
        .bytes_per_s = fmax(config->bytes_per_s, 1),
        .now_ms = config->now_ms,
        .may_delete = config->may_delete,
        .arg = config->arg,
    };
    cleaner->config_ns = loop_now_ns(store->loop);
    if (!cleaner->takes_all) {
        cleaner->takes_all = true;
        cleaner->round++;
        cleaner->replayed_round++;
    }
    if (cleaner->run == NULL) {
        next_log(cleaner);
    }
}

void cleaner_checkpointed(struct store *store)
{
    struct cleaner *cleaner = store->cleaner;
    if (cleaner == NULL) {
        return;
    }
    cleaner->replayed_round += !cleaner->takes_all; /* else that round might never end */
    if (cleaner->run == NULL) {
        /* An outdated time would set delete horizons too early. */
        uint64_t passed_ms = (loop_now_ns(store->loop) - cleaner->config_ns) / NS_PER_MS;
        cleaner->config.now_ms += cleaner->config.now_ms > 0 ? (int64_t)passed_ms : 0;
        cleaner->config_ns += passed_ms * NS_PER_MS;
        next_log(cleaner);
    }
}

bool cleaner_works_on(const struct log *log)
{
    return log->store->cleaner != NULL && log->store->cleaner->log == log;
}

void cleaner_stop(struct store *store)
{
    struct cleaner *cleaner = store->cleaner;
    if (cleaner != NULL && cleaner->run != NULL && !cleaner->running) {
        timer_cancel(&cleaner->timer);
        cleaner_abort(cleaner);
    }
}

void cleaner_free(struct store *store)
{
    struct cleaner *cleaner = store->cleaner;
    if (cleaner != NULL) {
        check(cleaner->run == NULL);
        timer_cancel(&cleaner->timer);
        free(cleaner);
    }
}

/* ---- monitoring -------------------------------------------------------------------------------*/

static double recopy_percent(const void *arg)
{
    const struct cleaner *c = ((const struct store *)arg)->cleaner;
    return c == NULL || c->last.read_bytes == 0
               ? 0
               : 100 * (double)c->last.kept_bytes / (double)c->last.read_bytes;
}

static double clean_seconds(const void *arg)
{
    const struct cleaner *c = ((const struct store *)arg)->cleaner;
    return c == NULL ? 0 : (double)c->last.clean_ns / (double)NS_PER_S;
}

static double buffer_percent(const void *arg)
{
    const struct cleaner *c = ((const struct store *)arg)->cleaner;
    return c == NULL ? 0 : 100 * c->last.keys_used;
}

static double dirty_percent(const void *arg)
{
    const struct store *store = arg;
    int64_t now_ms = loop_wall_ms(store->loop);
    double most = 0;
    list_each (link, &store->used_logs) {
        struct log *log = container_of(link, struct log, used_link);
        if (log->config.compact) {
            struct cleanable cleanable = cleaner_check(log, now_ms);
            most = fmax(most, ratio(&cleanable));
        }
    }
    return 100 * most;
}

static double count_uncleanable(const void *arg)
{
    const struct store *store = arg;
    double n = 0;
    list_each (link, &store->used_logs) {
        const struct log *log = container_of(link, struct log, used_link);
        n += log->config.compact && (log->uncleanable || log->damage != NULL);
    }
    return n;
}

void cleaner_metrics(struct store *store, const char *labels, struct metrics *metrics)
{
    metrics_gauge(metrics, "kafka_log_logcleaner_cleaner_recopy_percent",
                  "Output of the last compaction relative to its input.", labels, recopy_percent,
                  store);
    metrics_gauge(metrics, "kafka_log_logcleaner_max_clean_time_secs",
                  "Duration of the last compaction.", labels, clean_seconds, store);
    metrics_gauge(metrics, "kafka_log_logcleaner_max_buffer_utilization_percent",
                  "How full the last compaction's table of keys was.", labels, buffer_percent,
                  store);
    metrics_gauge(metrics, "kafka_log_logcleanermanager_max_dirty_percent",
                  "Largest uncompacted share of any compacted partition.", labels, dirty_percent,
                  store);
    metrics_gauge(metrics, "kafka_log_logcleanermanager_uncleanable_partitions_count",
                  "Partitions that cannot be compacted.", labels, count_uncleanable, store);
}
