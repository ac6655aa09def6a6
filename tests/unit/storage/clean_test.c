/* Compaction of a log in files: what stays and where it is found, also after a crash at any time;
 * what may be compacted, and when. What stays of single batches is compaction_test.c's. */
#include "store_fixture.h"

#include <chronik/storage/stores.h>
#include "storage/internal.h"

#include <chronik/storage/kafka_files.h>

static const struct log_config SMALL = {
    .segment_bytes = 4000,
    .segment_ms = INT64_MAX,
    .segment_index_bytes = 10000,
    .index_interval_bytes = 300,
    .retention_ms = -1,
    .retention_bytes = -1,
    .compact = true,
    .min_cleanable_ratio = 0.5,
    .max_compaction_lag_ms = INT64_MAX,
    .delete_retention_ms = 3600000,
};

enum { KEYS = 7, UPDATES = 300 };

/* A batch of one record. On a busy machine crashes may follow each other so quickly that the
 * journal is full. */
static void put(struct fixture *fx, struct log *log, uint64_t key, struct bytes value,
                uint64_t codec)
{
    struct batch_builder b;
    batch_builder_init(&b);
    b.codec = (enum codec)(codec % CODEC_COUNT);
    batch_builder_add(&b, fx->now_ms++, bytes_of(&key, sizeof key), value, bytes_of(NULL, 0), 0);
    struct log_append append = { .batches = batch_builder_finish(&b),
                                 .leader_epoch = 1,
                                 .mode = APPEND_ASSIGN,
                                 .log_append_ms = -1 };
    int error;
    while ((error = log_append(log, &append)) == -EAGAIN) {
        fixture_run_ms(fx, 1);
    }
    assert_int_equal(error, 0);
    batch_builder_release(&b);
}

/* `id` is its value, and says its key. */
static void update(struct fixture *fx, struct log *log, uint64_t id)
{
    uint8_t value[100] = { 0 };
    store_be64(value, id);
    put(fx, log, id % KEYS, bytes_of(value, sizeof value), id);
}

/* Ids equal offsets. */
static void fill(struct fixture *fx, uint64_t n)
{
    log_configure(fx->log, &SMALL);
    for (uint64_t id = (uint64_t)log_end(fx->log), end = id + n; id < end; id++) {
        update(fx, fx->log, id);
    }
    fixture_run_durable(fx, fx->log);
}

static double metric(const struct fixture *fx, const char *name)
{
    struct metrics metrics;
    struct buf text = { 0 };
    double value = -1;
    metrics_init(&metrics);
    const struct stores stores = { .items = (struct store **)&fx->store, .n = 1 };
    stores_metrics(&stores, &metrics);
    metrics_render(&metrics, &text);
    buf_put_u8(&text, 0);
    for (const char *at = (const char *)text.data; (at = strstr(at, name)) != NULL; at++) {
        if (at == (const char *)text.data || at[-1] == '\n') {
            value = strtod(at + strlen(name), NULL);
        }
    }
    buf_release(&text);
    metrics_release(&metrics);
    return value;
}

static bool has_compacted(struct fixture *fx)
{
    return metric(fx, "chronikd_compactions_total") >= (double)fx->want;
}

/* Once a checkpoint knows the segments, one more compaction of them takes place. */
static void compact(struct fixture *fx)
{
    double before = metric(fx, "chronikd_compactions_total");
    fx->want = (int64_t)before + 1;
    while (!has_compacted(fx)) {
        fixture_compact(fx);
        fixture_run_ms(fx, 5);
    }
}

static size_t count_records(struct fixture *fx)
{
    struct ids ids = fixture_read(fx, fx->log, log_start_offset(fx->log), 1000);
    size_t n = ids.n;
    assert_int_equal(ids.error, 0);
    ids_release(&ids);
    return n;
}

/* Goes on until all segments but the last few are compacted: a checkpoint knows some of them
 * earlier than others. */
static void compact_all(struct fixture *fx)
{
    compact(fx);
    while (count_records(fx) >= UPDATES / 4) {
        fixture_compact(fx);
        fixture_run_ms(fx, 5);
    }
}

/* The last record of each key is there, at its offset; and of what may have been compacted nothing
 * else, if it was. Returns how many records there are. */
static size_t expect_last(struct fixture *fx, bool compacted)
{
    int64_t end = log_end(fx->log);
    struct ids ids = fixture_read(fx, fx->log, log_start_offset(fx->log), 1000);
    assert_int_equal(ids.error, 0);
    for (size_t i = 0; i < ids.n; i++) {
        assert_int_equal(ids.id[i], ids.offset[i]);
        assert_true(i == 0 || ids.offset[i] > ids.offset[i - 1]);
    }
    for (int64_t k = 1; k <= KEYS; k++) {
        assert_int_equal(ids.offset[ids.n - (size_t)k], end - k);
    }
    assert_true(!compacted || ids.n < UPDATES / 4);
    size_t n = ids.n;
    ids_release(&ids);
    return n;
}

static int32_t records_in(const struct chain *batches)
{
    uint8_t *bytes = mem_alloc(batches->len);
    struct bytes rest = bytes_of(bytes, batches->len);
    int32_t n = 0;
    struct batch b;
    chain_copy(batches, bytes);
    for (; rest.len > 0; rest = bytes_part(rest, b.raw.len, rest.len - b.raw.len)) {
        assert_int_equal(batch_parse(rest, &b), KAFKA_NONE);
        n += b.count;
    }
    free(bytes);
    return n;
}

/* What a consumer gets has records, as long as there are any. */
static void expect_records_everywhere(struct fixture *fx)
{
    for (int64_t offset = 0; offset < log_end(fx->log); offset++) {
        struct log_read read = { .offset = offset,
                                 .below = INT64_MAX,
                                 .max_bytes = 1,
                                 .at_least_one = true,
                                 .want_records = true };
        assert_int_equal(fixture_read_once(fx, fx->log, &read), 0);
        assert_true(records_in(&read.batches) > 0 && read.next > offset);
        chain_release(&read.batches);
    }
}

static void the_last_record_of_each_key_stays(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    fill(fx, UPDATES);
    uint64_t before = log_size(fx->log);
    compact_all(fx);
    size_t n = expect_last(fx, true);
    assert_true(log_size(fx->log) < before / 3);
    expect_records_everywhere(fx);
    fixture_crash(fx);
    fixture_open(fx);
    assert_int_equal(expect_last(fx, true), n);
    fixture_close(fx);
    fixture_open(fx);
    assert_int_equal(expect_last(fx, true), n);
    fill(fx, UPDATES);
    compact_all(fx);
    expect_last(fx, true);
    expect_records_everywhere(fx);
    fixture_close(fx);
}

/* In one segment with visible records, the hidden records could not give up their space. */
static void hidden_segments_stay_apart(void **state)
{
    struct fixture *fx = *state;
    const uint8_t value[100] = { 0 };
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    put(fx, fx->log, KEYS, bytes_of(value, sizeof value), 0); /* no update has this key */
    fill(fx, UPDATES);
    log_hide(fx->log, log_start_freeing(fx->log, SMALL.segment_bytes), INT32_MAX);
    compact_all(fx);
    assert_true(log_hidden_size(fx->log) > 0);
    fixture_close(fx);
}

static void a_trim_within_a_batch_leaves_the_log_cleanable(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fx->keyed = true;
    fixture_open(fx);
    log_configure(fx->log, &SMALL);
    assert_int_equal(fixture_append(fx, fx->log, 0, 200, 20), 0);
    assert_int_equal(fixture_append(fx, fx->log, 200, 1, 20), 0); /* in the next segment */
    fixture_run_durable(fx, fx->log);
    log_set_high_watermark(fx->log, 201);
    assert_int_equal(log_move_start(fx->log, 199, NULL, NULL), 0);
    compact(fx);
    assert_false(fx->log->uncleanable);
    assert_int_equal(fx->log->compacted, 200);
    fixture_close(fx);
}

/* One key, many segments: those that became one and are not the last end with an empty batch. */
static void batches_without_records_are_passed_over(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    log_configure(fx->log, &SMALL);
    for (uint64_t i = 0; i < 1000; i++) {
        update(fx, fx->log, i * KEYS);
    }
    fixture_run_durable(fx, fx->log);
    compact(fx);
    struct log_read read = {
        .offset = 0, .below = INT64_MAX, .max_bytes = 1, .at_least_one = true
    };
    assert_int_equal(fixture_read_once(fx, fx->log, &read), 0);
    assert_int_equal(records_in(&read.batches), 0); /* as a follower gets it */
    chain_release(&read.batches);
    expect_records_everywhere(fx);
    fixture_close(fx);
}

static void found(struct log_find *find, int error)
{
    fixture_done(find->arg, error);
}

static int64_t find(struct fixture *fx, int64_t timestamp)
{
    struct log_find find = { .timestamp = timestamp, .below = INT64_MAX, .done = found, .arg = fx };
    int error = log_find(fx->log, &find);
    if (error == -EINPROGRESS) {
        fixture_run_done(fx);
        error = fx->done_error;
    }
    assert_int_equal(error, 0);
    return find.offset;
}

/* A search by time finds the next record that is left, however many batches without one are on the
 * way. */
static void times_lead_to_what_is_left(void **state)
{
    struct fixture *fx = *state;
    int64_t began = fx->now_ms; /* the record at offset 0; each one is a millisecond younger */
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    log_configure(fx->log, &SMALL);
    for (uint64_t i = 0; i < 1000; i++) {
        update(fx, fx->log, i % 200 == 0 ? 1 : i * KEYS);
    }
    fixture_run_durable(fx, fx->log);
    compact(fx);
    fixture_close(fx); /* nothing is in memory any more */
    fixture_open(fx);
    struct ids left = fixture_read(fx, fx->log, 0, 1000);
    for (size_t i = 0, t = 0; i < left.n; i++) {
        for (; (int64_t)t <= left.offset[i]; t += 7) {
            assert_int_equal(find(fx, began + (int64_t)t), left.offset[i]);
        }
    }
    assert_true(left.n < 100);
    assert_int_equal(find(fx, INT64_MAX), 999);
    assert_int_equal(find(fx, began + 1000), -1);
    ids_release(&left);
    fixture_close(fx);
}

/* A replica that returns after a long time has to learn that it missed a tombstone. */
static void that_a_tombstone_has_gone_is_known_for_ever(void **state)
{
    struct fixture *fx = *state;
    struct log_config config = SMALL;
    config.delete_retention_ms = 0;
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    fill(fx, UPDATES);
    int64_t tombstone = log_end(fx->log);
    put(fx, fx->log, KEYS + 1, bytes_of(NULL, 0), 0);
    for (unsigned left = 3; left > 0; left -= log_purged_offset(fx->log) != 0) {
        fill(fx, UPDATES);
        log_configure(fx->log, &config);
        compact(fx);
    }
    assert_int_equal(log_purged_offset(fx->log), tombstone + 1);
    for (unsigned i = 0; i < 4; i++) {
        if (i % 2 == 0) {
            fixture_crash(fx);
        } else {
            fixture_close(fx);
        }
        fixture_open(fx);
        assert_int_equal(log_purged_offset(fx->log), tombstone + 1);
    }
    fixture_close(fx);
}

/* It begins to read while the log is being compacted. */
static void a_tombstone_stays_for_a_follower_that_comes_late(void **state)
{
    struct fixture *fx = *state;
    struct log_config config = SMALL;
    config.delete_retention_ms = 0;
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    fill(fx, UPDATES);
    put(fx, fx->log, KEYS + 1, bytes_of(NULL, 0), 0);
    log_set_purge_limit(fx->log, 0);
    for (unsigned i = 0; i < 3; i++) { /* its time is over, and it has to stay */
        fill(fx, UPDATES);
        log_configure(fx->log, &config);
        compact(fx);
    }
    fill(fx, 4 * UPDATES);
    log_configure(fx->log, &config);
    for (unsigned i = 0; i < 20; i++) {
        log_set_purge_limit(fx->log, INT64_MAX);
        fixture_compact(fx);
        log_set_purge_limit(fx->log, 0);
        fixture_run_ms(fx, 5);
        assert_int_equal(log_purged_offset(fx->log), 0);
    }
    log_set_purge_limit(fx->log, INT64_MAX);
    compact(fx);
    assert_true(log_purged_offset(fx->log) > 0);
    fixture_close(fx);
}

static void a_crash_at_any_time_loses_nothing(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    fill(fx, UPDATES);
    for (unsigned i = 0; i < 60; i++) {
        fixture_compact(fx);
        fixture_run_ms(fx, i % 3);
        if (i % 10 == 9) {
            fill(fx, UPDATES / 2);
        }
        fixture_crash(fx);
        fixture_open(fx);
        log_configure(fx->log, &SMALL);
        assert_null(log_damage(fx->log));
        expect_last(fx, false);
    }
    fixture_close(fx);
}

/* The crashes fall between the closing, the replacement and the next append. */
static void an_overdue_active_segment_is_compacted_without_an_append(void **state)
{
    struct fixture *fx = *state;
    struct log_config overdue = SMALL;
    overdue.segment_bytes = MIB(1);
    overdue.max_compaction_lag_ms = 1;
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    for (unsigned i = 0; i < 24; i++) {
        log_configure(fx->log, &overdue);
        fx->now_ms = loop_wall_ms(fx->loop) - 1000;
        for (unsigned k = 0; k < 2 * KEYS; k++) {
            update(fx, fx->log, (uint64_t)log_end(fx->log));
        }
        fixture_run_durable(fx, fx->log);
        for (unsigned k = 0; i % 4 == 3 ? count_records(fx) > KEYS : k < i / 4; k++) {
            assert_true(k < 20000);
            fixture_compact(fx);
            fixture_run_ms(fx, 1);
        }
        if (i % 3 != 0) {
            fixture_crash(fx);
            fixture_open(fx);
        }
        assert_null(log_damage(fx->log));
        assert_int_equal(log_end(fx->log), (i + 1) * 2 * KEYS);
        expect_last(fx, false);
    }
    fixture_close(fx);
}

/* The journal still has the records of the compaction. */
static void a_log_that_was_moved_away_leaves_the_store_usable(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = 3600 * NS_PER_S;
    fixture_open(fx);
    fill(fx, UPDATES);
    fixture_close(fx);
    fixture_open(fx);
    log_configure(fx->log, &SMALL);
    compact(fx);
    char *dir = log_dir_path(fx->log);
    fixture_crash(fx);
    assert_int_equal(dir_remove_all(dir), 0);
    fixture_open(fx);
    assert_non_null(log_damage(fx->log));
    fixture_close(fx);
    free(dir);
}

static bool is_damaged(struct fixture *fx)
{
    return log_damage(fx->log) != NULL;
}

/* No CRC covers where a batch is. */
static void an_offset_that_has_rotted_is_damage(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    fill(fx, UPDATES);
    fixture_close(fx);
    struct buf segment = fixture_load(fx, "t-0/00000000000000000000.log");
    size_t last = 0, next = 0;
    for (; next < segment.len; next += 12 + load_be32(segment.data + next + 8)) {
        last = next;
    }
    segment.data[last + 2] ^= 1; /* no other batch comes behind it to contradict */
    fixture_save(fx, "t-0/00000000000000000000.log", &segment);
    buf_release(&segment);
    fixture_open(fx);
    log_configure(fx->log, &SMALL);
    log_set_high_watermark(fx->log, log_end(fx->log));
    while (!is_damaged(fx)) {
        fixture_compact(fx);
        fixture_run_ms(fx, 5);
    }
    fixture_close(fx);
}

static void only_what_is_committed_and_old_enough_is_compacted(void **state)
{
    struct fixture *fx = *state;
    const struct store_cleaning config = {
        .keys_bytes = MIB(1), .keys_load = 0.9, .buffer_bytes = 10000, .bytes_per_s = 1e15
    };
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    fill(fx, UPDATES);
    log_set_high_watermark(fx->log, 100);
    for (unsigned i = 0; i < 20; i++) {
        fixture_run_ms(fx, 5);
        store_clean(fx->store, &config);
    }
    struct ids ids = fixture_read(fx, fx->log, 100, 1000);
    assert_int_equal(ids.n, UPDATES - 100);
    ids_release(&ids);
    uint64_t from_100 = log_size(fx->log);
    for (uint32_t i = 0; i < log_segments_below(fx->log, 100); i++) {
        from_100 -= fx->log->segments[i]->bytes;
    }
    assert_true(log_size(fx->log) < from_100 * 3 / 2);

    struct log_config lag = SMALL;
    lag.min_compaction_lag_ms = loop_wall_ms(fx->loop) - fx->now_ms + 3600000;
    log_configure(fx->log, &lag);
    for (unsigned i = 0; i < 20; i++) {
        fixture_compact(fx);
        fixture_run_ms(fx, 5);
    }
    ids = fixture_read(fx, fx->log, 100, 1000);
    assert_int_equal(ids.n, UPDATES - 100);
    ids_release(&ids);
    fixture_close(fx);
}

/* After a crash, the journal would be replayed into the compacted files (rule 18). */
static void segments_wait_for_a_checkpoint_before_they_are_compacted(void **state)
{
    struct fixture *fx = *state;
    fx->config.write_age_ns = NS_PER_MS;
    fx->config.checkpoint_idle_ns = 3600 * NS_PER_S;
    fixture_open(fx);
    fill(fx, UPDATES);
    while (!fx->log->segments[0]->closed) {
        fixture_run_ms(fx, 1);
    }
    assert_true(fx->log->segments[0]->lsn > fx->store->checkpoints.saved_lsn);
    fixture_compact(fx);
    assert_false(cleaner_works_on(fx->log));
    fixture_close(fx);

    fixture_open(fx);
    log_configure(fx->log, &SMALL);
    compact_all(fx);
    expect_last(fx, true);
    fixture_close(fx);
}

struct copy {
    struct discard discard;
    struct fixture *fx;
};

static void copied(struct discard *discard, int error)
{
    struct fixture *fx = container_of(discard, struct copy, discard)->fx;
    assert_false(cleaner_works_on(fx->log));
    fixture_done(fx, error);
}

static void a_log_is_not_compacted_while_it_is_copied(void **state)
{
    struct fixture *fx = *state;
    const struct store_cleaning slowly = {
        .keys_bytes = MIB(1), .keys_load = 0.9, .buffer_bytes = 10000, .bytes_per_s = 1
    };
    struct copy copy = { .discard = { .reason = DISCARD_DIVERGED, .done = copied }, .fx = fx };
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    fill(fx, UPDATES);
    log_set_high_watermark(fx->log, UPDATES);
    while (!cleaner_works_on(fx->log)) {
        store_clean(fx->store, &slowly);
        fixture_run_ms(fx, 5);
    }
    assert_int_equal(log_keep_suffix(fx->log, 0, &copy.discard), -EINPROGRESS);
    fixture_run_done(fx);
    assert_int_equal(fx->done_error, 0);

    char *stray = fixture_find_stray(fx);
    for (uint32_t i = 0; i < fx->log->n_segments; i++) {
        const struct segment *segment = fx->log->segments[i];
        char *name = log_file_in(stray, LOG_FILE_SEGMENT, LOG_FILE_LIVE, segment->base);
        struct buf content = fixture_load(fx, name);
        assert_true(content.len >= segment->bytes);
        buf_release(&content);
        free(name);
    }
    free(stray);
    compact_all(fx);
    fixture_close(fx);
}

static void put_in_txn(struct fixture *fx, bool is_marker)
{
    const uint64_t key = 0;
    struct batch_builder b;
    struct log_append append = { .leader_epoch = 1, .mode = APPEND_ASSIGN, .log_append_ms = -1 };
    batch_builder_init(&b);
    b.producer_id = 7;
    b.producer_epoch = 0;
    if (is_marker) {
        append.batches = batch_build_marker(&b, true, 0, fx->now_ms);
    } else {
        b.attributes = BATCH_TRANSACTIONAL;
        b.base_sequence = 0;
        batch_builder_add(&b, fx->now_ms, bytes_of(&key, sizeof key), bytes_of(&key, sizeof key),
                          bytes_of(NULL, 0), 0);
        append.batches = batch_builder_finish(&b);
    }
    assert_int_equal(log_append(fx->log, &append), 0);
    batch_builder_release(&b);
}

static void an_uncommitted_marker_decides_nothing_after_a_restart(void **state)
{
    const struct store_cleaning cleaning = {
        .keys_bytes = MIB(1), .keys_load = 0.9, .buffer_bytes = MIB(1), .bytes_per_s = 1e12
    };
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    fill(fx, 1);
    put_in_txn(fx, false);
    fill(fx, UPDATES);
    put_in_txn(fx, true);
    fixture_close(fx);
    fixture_open(fx);
    log_configure(fx->log, &SMALL);
    log_set_high_watermark(fx->log, log_end(fx->log) - 1);
    for (unsigned i = 0; i < 40; i++) {
        store_clean(fx->store, &cleaning);
        fixture_run_ms(fx, 5);
    }
    assert_int_equal(fx->log->reach, 0);
    compact(fx);
    assert_true(fx->log->reach > 1);
    fixture_close(fx);
}

static void fill_replayed(struct fixture *fx, unsigned n_mib)
{
    static const uint8_t VALUE[KIB(64)];
    struct log_config config = LOG_CONFIG_DEFAULT;
    config.compact = config.is_replayed = true;
    log_configure(fx->log, &config);
    for (uint64_t i = 0; i < n_mib * MIB(1) / sizeof VALUE; i++) {
        put(fx, fx->log, i % KEYS, bytes_of(VALUE, sizeof VALUE), CODEC_NONE);
    }
    fixture_run_durable(fx, fx->log);
}

static bool is_short(struct fixture *fx)
{
    return log_size(fx->log) < MIB(2);
}

/* The only call of store_clean() finds nothing to do. */
static void a_replayed_log_is_compacted_after_each_checkpoint(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    fixture_compact(fx);
    fill_replayed(fx, 9);
    assert_int_equal(fx->log->n_segments, 5); /* uncommitted segments of 1, 1, 2 and 4 MiB */
    log_set_high_watermark(fx->log, log_end(fx->log));
    update(fx, fx->log, 0);
    fixture_run(fx, is_short);
    assert_in_range(count_records(fx), KEYS, 4 * KEYS);
    fixture_close(fx);
}

/* The replayed log is always the dirtier log, and is due again before its compaction has ended. */
static void a_busy_replayed_log_lets_other_logs_be_compacted(void **state)
{
    const struct store_cleaning throttled = {
        .keys_bytes = MIB(1), .keys_load = 0.9, .buffer_bytes = MIB(1), .bytes_per_s = 20e6
    };
    struct fixture *fx = *state;
    struct log_config config = SMALL;
    config.min_cleanable_ratio = 0;
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    struct log *other = fixture_create(fx, "other", 2, 0, &config);
    for (uint64_t key = 0; key < UPDATES; key++) {
        put(fx, other, key, bytes_of(&key, sizeof key), CODEC_NONE);
    }
    while (other->compacted < UPDATES / 2) {
        fixture_compact(fx);
        fixture_run_ms(fx, 5);
    }
    for (uint64_t id = 0; id < 30; id++) {
        update(fx, other, id);
    }
    fill_replayed(fx, 8);
    fixture_run_ms(fx, 100);
    log_set_high_watermark(other, log_end(other));
    double before = metric(fx, "chronikd_compactions_total");
    while (other->compacted < UPDATES) {
        assert_true(metric(fx, "chronikd_compactions_total") < before + 3);
        log_set_high_watermark(fx->log, log_end(fx->log));
        store_clean(fx->store, &throttled);
        fill_replayed(fx, 1);
        fixture_run_ms(fx, 30);
    }
    fixture_close(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(the_last_record_of_each_key_stays),
        BOTH_BACKENDS(hidden_segments_stay_apart),
        BOTH_BACKENDS(a_trim_within_a_batch_leaves_the_log_cleanable),
        BOTH_BACKENDS(batches_without_records_are_passed_over),
        BOTH_BACKENDS(times_lead_to_what_is_left),
        BOTH_BACKENDS(that_a_tombstone_has_gone_is_known_for_ever),
        BOTH_BACKENDS(a_tombstone_stays_for_a_follower_that_comes_late),
        BOTH_BACKENDS(a_crash_at_any_time_loses_nothing),
        BOTH_BACKENDS(an_overdue_active_segment_is_compacted_without_an_append),
        BOTH_BACKENDS(a_log_that_was_moved_away_leaves_the_store_usable),
        BOTH_BACKENDS(an_offset_that_has_rotted_is_damage),
        BOTH_BACKENDS(only_what_is_committed_and_old_enough_is_compacted),
        BOTH_BACKENDS(segments_wait_for_a_checkpoint_before_they_are_compacted),
        BOTH_BACKENDS(a_log_is_not_compacted_while_it_is_copied),
        BOTH_BACKENDS(an_uncommitted_marker_decides_nothing_after_a_restart),
        BOTH_BACKENDS(a_replayed_log_is_compacted_after_each_checkpoint),
        BOTH_BACKENDS(a_busy_replayed_log_lets_other_logs_be_compacted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
