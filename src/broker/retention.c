/* Schedules retention and compaction, and chooses the clock for them.
 *
 * Only a partition's leader deletes old segments, and followers adopt its log start offset, so a
 * node with a wrong clock cannot delete what other replicas keep. The leader takes the time from
 * the trusted clock (chronik/replica/trusted_clock.h), which does not accept a forward jump at
 * once. */

#include <chronik/meta/features.h>
#include <chronik/replica/feed.h>
#include <inttypes.h>

#include "internal.h"

enum {
    LINES_PER_PASS = 100, /* messages about deleted segments; beyond that, one a second */
    URGENT_PAUSE_MS = 1000,
    URGENT_PASSES = 3, /* a pass skips logs that are busy, or is merged into a pass under way */
};

/* ---- the clock -------------------------------------------------------------------------------*/

static void log_clock_state(struct broker *broker, enum trusted_clock_state state, int64_t ahead_ms)
{
    int64_t patience_h = broker->retention.clock.patience_ms / 3600000;
    if (state == CLOCK_TRUSTED) {
        diag_info(broker->diag, DIAG_BROKER, "this machine's clock is trusted again");
    } else if (state == CLOCK_CONTRADICTED) {
        diag_warn(broker->diag, DIAG_BROKER,
                  "this machine's clock differs from that of the other nodes: correct the wrong "
                  "one; until then retention deletes only records that have expired by both "
                  "ahead_s=%" PRId64,
                  ahead_ms / 1000);
    } else {
        diag_warn(broker->diag, DIAG_BROKER,
                  "this machine's clock has jumped ahead, or the machine was off: if the time is "
                  "wrong, correct it; records that have expired only by the new time are kept for "
                  "%" PRId64 " hours (chronik.clock.patience.ms), unless other nodes confirm it "
                  "ahead_s=%" PRId64,
                  patience_h, ahead_ms / 1000);
    }
}

/* Returns the time to delete by, and logs when the system clock loses or regains trust. */
static int64_t retention_clock(struct broker *broker, const struct config_layers *config)
{
    struct trusted_clock *trusted_clock = &broker->retention.clock;
    int64_t now_ms, ahead_ms;
    trusted_clock->patience_ms = config_number(config, SETTING_CHRONIK_CLOCK_PATIENCE_MS);
    enum trusted_clock_state state = trusted_clock_check(trusted_clock, &now_ms, &ahead_ms);
    store_set_clock_wait(broker->store, trusted_clock_wait(trusted_clock));
    const struct store_clocks clocks = {
        .steady = state == CLOCK_UNCONFIRMED ? trusted_clock->steady : (struct clock_reading){ 0 },
        .latest = trusted_clock->latest,
    };
    for (size_t i = 0; i < broker->stores.n; i++) {
        store_set_clocks(broker->stores.items[i], &clocks);
    }
    if (state != broker->retention.clock_state) {
        store_set_time(broker->store, now_ms);
        broker->retention.clock_state = state;
        log_clock_state(broker, state, ahead_ms);
    }
    return now_ms;
}

/* ---- retention -------------------------------------------------------------------------------*/

static void retain(struct timer *timer)
{
    struct broker *broker = container_of(timer, struct broker, retention.timer);
    struct config_layers config = api_config(&broker->api);
    int64_t interval_ms = config_number(&config, SETTING_LOG_RETENTION_CHECK_INTERVAL_MS);
    int64_t expiry_ms = config_number(&config, SETTING_PRODUCER_ID_EXPIRATION_CHECK_INTERVAL_MS);
    uint64_t now_ns = loop_now_ns(broker->loop);
    bool is_due = now_ns >= broker->retention.due_ns;
    int64_t now_ms = retention_clock(broker, &config);
    int64_t producer_ms = config_number(&config, SETTING_PRODUCER_ID_EXPIRATION_MS);
    if (broker->retention.clock_state == CLOCK_CONTRADICTED &&
        now_ms >= loop_wall_ms(broker->loop)) {
        producer_ms = INT64_MAX; /* each step of a slow clock would count as idle time */
    }
    for (size_t i = 0; i < broker->stores.n; i++) {
        (is_due ? store_retain : store_expire_producers)(broker->stores.items[i], now_ms,
                                                         producer_ms);
    }
    if (is_due) {
        if (broker->retention.n_urgent == 0) {
            broker->retention.lines = 0;
        } else if (replicas_may_delete(&broker->replicas)) {
            broker->retention.n_urgent--;
        }
        if (broker->retention.n_urgent > 0 || disk_is_full(&broker->replicas)) {
            interval_ms = min_i64(interval_ms, URGENT_PAUSE_MS);
        }
        broker->retention.due_ns = now_ns + ms_to_ns(interval_ms);
        remote_storage_retain(&broker->replicas, now_ms);
    }
    timer_set_at(timer, min_u64(broker->retention.due_ns, now_ns + ms_to_ns(expiry_ms)));
}

void broker_retention_consider(struct broker *broker)
{
    struct broker_retention *retention = &broker->retention;
    uint64_t now_ns = loop_now_ns(broker->loop);
    bool is_lowered = broker->replicas.has_lowered_retention &&
                      image_level(meta_image(broker->meta)) >= LEVEL_OF_UNDOING;
    broker->replicas.has_lowered_retention = false;
    if (!timer_is_set(&retention->timer) || now_ns < retention->held_ns ||
        !(is_lowered || disk_is_full(&broker->replicas))) {
        return;
    }
    if (is_lowered) {
        retention->lines = 0;
        retention->n_urgent = URGENT_PASSES;
    }
    if (retention->due_ns > now_ns + URGENT_PAUSE_MS * NS_PER_MS) {
        retention->due_ns = now_ns;
        timer_set_at(&retention->timer, max_u64(now_ns, retention->first_ns));
    }
}

bool broker_retention_may_delete(void *arg, const struct log *log)
{
    struct broker *broker = arg;
    return feeds_may_delete(&broker->replicas, log);
}

void broker_retention_deleted(void *arg, const struct log *log, const struct log_retired *segment)
{
    struct broker *broker = arg;
    struct text topic = log_topic(log);
    uint32_t left_out = 0;
    feeds_deleted(&broker->replicas, log);
    if (broker->retention.lines++ < LINES_PER_PASS ||
        diag_allow(&broker->retention.line_limit, loop_now_ns(broker->loop), NS_PER_S, &left_out)) {
        diag_info(broker->diag, DIAG_STORE,
                  "segment %s: %s topic=%.*s partition=%" PRId32 " from=%" PRId64 " to=%" PRId64
                  " bytes=%" PRIu64 " age_s=%" PRId64 " not_shown=%" PRIu32,
                  hidden_describe_expiry(replicas_partition_of(&broker->replicas, log)),
                  segment->too_old ? "older than retention.ms"
                                   : "the partition was larger than retention.bytes",
                  TEXT_ARG(topic), log_partition(log), segment->base, segment->end - 1,
                  segment->bytes, segment->age_ms / 1000, left_out);
    }
}

/* ---- compaction ------------------------------------------------------------------------------*/

void broker_log_uncleanable(void *arg, const struct log *log, const char *why)
{
    struct broker *broker = arg;
    struct text topic = log_topic(log);
    diag_warn(broker->diag, DIAG_STORE,
              "a partition cannot be compacted, and grows: %s topic=%.*s partition=%" PRId32, why,
              TEXT_ARG(topic), log_partition(log));
}

static bool cleaner_may_delete(const void *replicas)
{
    return replicas_may_delete(replicas);
}

static void clean(struct timer *timer)
{
    struct broker *broker = container_of(timer, struct broker, retention.cleaner);
    account_warn(&broker->coord.accounts.of[ACCOUNT_PRODUCERS], loop_now_ns(broker->loop),
                 broker->diag, DIAG_STORE);
    struct config_layers config = api_config(&broker->api);
    int64_t pause_ms = config_number(&config, SETTING_LOG_CLEANER_BACKOFF_MS);
    /* Each log directory has a cleaner. A smaller key map only means more passes. */
    uint64_t share = budget_bytes(broker_memory_bytes(broker), BUDGET_COMPACTION_KEYS);
    int64_t keys_max = (int64_t)(share / max_u64(broker->stores.n, 1));
    const struct store_cleaning limits = {
        .keys_bytes =
            min_i64(config_number(&config, SETTING_LOG_CLEANER_DEDUPE_BUFFER_SIZE), keys_max),
        .keys_load = config_double(&config, SETTING_LOG_CLEANER_IO_BUFFER_LOAD_FACTOR),
        .buffer_bytes = config_number(&config, SETTING_LOG_CLEANER_IO_BUFFER_SIZE),
        .bytes_per_s = config_double(&config, SETTING_LOG_CLEANER_IO_MAX_BYTES_PER_SECOND),
        .now_ms = retention_clock(broker, &config),
        .may_delete = cleaner_may_delete,
        .arg = &broker->replicas,
    };
    if (config_bool(&config, SETTING_LOG_CLEANER_ENABLE)) {
        feeds_limit_purge(&broker->replicas);
        for (size_t i = 0; i < broker->stores.n; i++) {
            store_clean(broker->stores.items[i], &limits);
        }
    }
    timer_set_in(timer, ms_to_ns(max_i64(pause_ms, 1)));
}

/* ---- setup and teardown -----------------------------------------------------------------------*/

void broker_retention_init(struct broker *broker)
{
    timer_init(&broker->retention.timer, broker->loop, retain);
    timer_init(&broker->retention.cleaner, broker->loop, clean);
    trusted_clock_init(&broker->retention.clock, broker->loop);
    broker->replicas.trusted_clock = &broker->retention.clock;
}

/* In a cluster the first pass waits until other nodes have sent their time. A directory without a
 * recorded time gets one now, since this process may end before its first pass. */
void broker_retention_start(struct broker *broker)
{
    uint64_t first_ns = broker->peers != NULL ? NS_PER_S : 0;
    int64_t remembered_ms = store_recovery(broker->store)->time_ms;
    if (remembered_ms == 0) {
        store_set_time(broker->store, loop_wall_ms(broker->loop));
    }
    trusted_clock_restore(&broker->retention.clock, remembered_ms);
    struct config_layers config = api_config(&broker->api);
    broker->retention.clock.patience_ms = config_number(&config, SETTING_CHRONIK_CLOCK_PATIENCE_MS);
    trusted_clock_resume(&broker->retention.clock, store_clock_wait(broker->store));
    int64_t delay_ms = config_number(&config, SETTING_LOG_INITIAL_TASK_DELAY_MS);
    int64_t interval_ms = config_number(&config, SETTING_LOG_RETENTION_CHECK_INTERVAL_MS);
    bool is_explicit = config_set_get(config.file, text_of("log.initial.task.delay.ms")) != NULL;
    broker->retention.held_ns = is_explicit ? loop_now_ns(broker->loop) + ms_to_ns(delay_ms) : 0;
    if (!is_explicit) {
        delay_ms = min_i64(delay_ms, interval_ms);
    } else if (ms_to_ns(delay_ms) < NS_PER_S && directories_count_logs(broker) == 0) {
        /* A punctual first pass would find nothing, and a late pass would delete new records. */
        delay_ms = max_i64(delay_ms, interval_ms);
    }
    broker->retention.due_ns = loop_now_ns(broker->loop) + ms_to_ns(delay_ms);
    broker->retention.first_ns = loop_now_ns(broker->loop) + first_ns;
    timer_set_in(&broker->retention.timer, first_ns);
    timer_set_in(&broker->retention.cleaner, first_ns);
    broker_retention_consider(broker);
}

void broker_retention_stop(struct broker *broker)
{
    if (timer_is_set(&broker->retention.timer)) {
        store_set_clock_wait(broker->store, trusted_clock_wait(&broker->retention.clock));
    }
    timer_cancel(&broker->retention.timer);
    timer_cancel(&broker->retention.cleaner);
    kept_logs_stop(&broker->replicas);
    remote_storage_stop(&broker->replicas);
}
