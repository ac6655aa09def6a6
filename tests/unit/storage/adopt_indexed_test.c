/* Logs of a cleanly stopped Apache Kafka, which are adopted from their indexes. */
#include "store_fixture.h"

#include "storage/transactions/log_txns.h"
#include "../../support/txn.h"

#define FIRST "t-0/00000000000000000000"

enum { RECORDS = 5, PRODUCER = 7 };

static uint64_t bytes_read;

int64_t __real_file_read_at(struct file *file, void *to, size_t len, uint64_t at);
int64_t __wrap_file_read_at(struct file *file, void *to, size_t len, uint64_t at);

int64_t __wrap_file_read_at(struct file *file, void *to, size_t len, uint64_t at)
{
    int64_t n = __real_file_read_at(file, to, len, at);
    __atomic_fetch_add(&bytes_read, (uint64_t)max_i64(n, 0), __ATOMIC_RELAXED);
    return n;
}

static const struct log_config CONFIG = {
    .segment_bytes = 60000,
    .segment_ms = INT64_MAX,
    .segment_index_bytes = 10000,
    .index_interval_bytes = 4096,
    .retention_ms = -1,
    .retention_bytes = -1,
    .max_compaction_lag_ms = INT64_MAX,
};

/* Appends batches of about 1.6 kB, whose records have their offsets as ids. */
static void append(struct fixture *fx, unsigned n_batches, int32_t epoch)
{
    log_configure(fx->log, &CONFIG);
    for (unsigned i = 0; i < n_batches; i++) {
        int64_t end = log_end(fx->log);
        struct buf batch =
            fixture_batch_producer(fx, (uint64_t)end, RECORDS, 300, PRODUCER, (int32_t)end);
        struct log_append append = { .batches = buf_bytes(&batch), .log_append_ms = -1 };
        batch_stamp(batch.data, end, epoch);
        assert_int_equal(log_append(fx->log, &append), 0);
        buf_release(&batch);
    }
    fixture_run_durable(fx, fx->log);
    log_set_high_watermark(fx->log, log_end(fx->log));
}

static void save_text(const struct fixture *fx, const char *name, const char *text)
{
    struct buf content = { 0 };
    buf_printf(&content, "%s", text);
    fixture_save(fx, name, &content);
    buf_release(&content);
}

/* Kafka also indexes the largest timestamp of the last segment when it stops. */
static void stop_as_kafka(struct fixture *fx)
{
    char *checkpoint = store_file_path(fx->store, CHECKPOINT_FILE);
    segment_close(log_last_segment(fx->log));
    fixture_close(fx);
    assert_int_equal(file_remove(checkpoint), 0);
    save_text(fx, FILE_CLEAN_SHUTDOWN, "{\"version\":0,\"brokerEpoch\":7}");
    free(checkpoint);
}

/* Leaves 450 records in three segments. The epochs 1, 3 and 4 begin at 0, 100 and 300. */
static void leave_log(struct fixture *fx)
{
    fixture_open(fx);
    append(fx, 20, 1);
    append(fx, 40, 3);
    append(fx, 30, 4);
    assert_int_equal(fx->log->n_segments, 3);
    stop_as_kafka(fx);
}

/* Returns true if the log was scanned. */
static bool adopt(struct fixture *fx)
{
    assert_int_equal(fixture_just_open(fx), 0);
    fx->log = store_find(fx->store, &fx->topic, 0);
    return store_progress(fx->store).n_scanned > 0;
}

static void flip(const struct fixture *fx, const char *name, size_t at, uint8_t bits)
{
    struct buf content = fixture_load(fx, name);
    content.data[at] ^= bits;
    fixture_save(fx, name, &content);
    buf_release(&content);
}

/* Reads each batch by a seek, from the last batch to the first. */
static void expect_seeks(struct fixture *fx, int64_t end)
{
    for (int64_t offset = end - 1; offset >= 0; offset -= RECORDS) {
        struct log_read read = { .offset = offset, .below = end, .at_least_one = true };
        assert_int_equal(fixture_read_once(fx, fx->log, &read), 0);
        assert_int_equal(load_be64(read.batches.slices[0].bytes.data), offset + 1 - RECORDS);
        chain_release(&read.batches);
    }
    assert_null(log_damage(fx->log));
}

static void adoption_reads_only_a_few_headers(void **state)
{
    struct fixture *fx = *state;
    leave_log(fx);
    bytes_read = 0;
    assert_false(adopt(fx));
    assert_in_range(bytes_read, 1, log_size(fx->log) / 20);
    struct store_progress progress = store_progress(fx->store);
    assert_int_equal(progress.n_adopted, 1);
    assert_int_equal(progress.adopted_bytes, log_size(fx->log));
    assert_int_equal(progress.bytes, log_size(fx->log));
    assert_int_equal(log_high_watermark(fx->log), 450);
    assert_int_equal(producers_count(log_producers(fx->log)), 1);
    expect_seeks(fx, 450);
    append(fx, 60, 5);
    fixture_crash(fx);
    fixture_open(fx);
    expect_seeks(fx, 750);
    assert_int_equal(log_truncate(fx->log, 420, fixture_done, fx), 0);
    fixture_run_done(fx);
    fixture_close(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, 420);
    assert_int_equal(producers_count(log_producers(fx->log)), 1);
    fixture_close(fx);
}

/* Returns what decides about retention, truncation and appends. */
static char *describe(const struct log *log)
{
    struct buf text = { 0 };
    epochs_encode(&log->epochs, &text);
    for (uint32_t i = 0; i < log->n_segments; i++) {
        const struct segment *s = log->segments[i];
        buf_printf(&text, "%lld: %llu bytes, %lld to %lld at %lld\n", (long long)s->base,
                   (unsigned long long)s->bytes, (long long)s->first_timestamp,
                   (long long)s->max_timestamp, (long long)s->max_timestamp_offset);
    }
    buf_printf(&text, "end %lld, %zu producers%c", (long long)log->end,
               producers_count(log->producers), '\0');
    return (char *)text.data;
}

static void damage_of_kafkas_other_files_changes_nothing(void **state)
{
    static const struct {
        const char *name;
        size_t first, step; /* bytes */
    } FILES[] = {
        { FIRST ".index", 2, 5 },
        { FIRST ".timeindex", 125, 1 },
        { "t-0/" FILE_LEADER_EPOCHS, 0, 1 },
        { "t-0/00000000000000000450.snapshot", 0, 20 },
        { FILE_RECOVERY_POINTS, 8, 2 },
    };
    struct fixture *fx = *state;
    char *copy = mem_sprintf("%s.copy", fx->dir);
    unsigned n_scanned = 0, n_indexed = 0;
    leave_log(fx);
    copy_tree(fx->dir, copy);
    save_text(fx, FILE_RECOVERY_POINTS, "0\n0\n");
    assert_true(adopt(fx));
    char *scanned = describe(fx->log);
    for (size_t i = 0; i < countof(FILES); i++) {
        char *path = mem_sprintf("%s/%s", copy, FILES[i].name);
        for (size_t at = FILES[i].first; at < (size_t)file_length(path); at += FILES[i].step) {
            fixture_crash(fx);
            assert_int_equal(dir_remove_all(fx->dir), 0);
            copy_tree(copy, fx->dir);
            flip(fx, FILES[i].name, at, at % 3 == 0 ? 1 : 2);
            ++*(adopt(fx) ? &n_scanned : &n_indexed);
            char *found = describe(fx->log);
            assert_string_equal(found, scanned);
            expect_seeks(fx, fx->log->segments[1]->base);
            free(found);
        }
        free(path);
    }
    assert_true(n_scanned > 20 && n_indexed > 5);
    fixture_close(fx);
    assert_int_equal(dir_remove_all(copy), 0);
    free(scanned);
    free(copy);
}

/* A follower of Kafka 3 indexes the position of a fetch's first batch with its last offset. */
static void an_index_entry_may_name_a_later_batch(void **state)
{
    struct fixture *fx = *state;
    leave_log(fx);
    struct buf index = fixture_load(fx, FIRST ".index");
    for (size_t at = 0; at + INDEX_ENTRY < index.len; at += INDEX_ENTRY) {
        store_be32(index.data + at, load_be32(index.data + at) + 2 * RECORDS);
    }
    fixture_save(fx, FIRST ".index", &index);
    assert_false(adopt(fx));
    expect_seeks(fx, 450);
    fixture_close(fx);
    buf_release(&index);
}

/* Changes an index entry that the adoption does not check. Returns the entry's new offset. */
static int64_t adopt_with_wrong_entry(struct fixture *fx, uint32_t lower_by, uint32_t later_by)
{
    leave_log(fx);
    struct buf index = fixture_load(fx, FIRST ".index");
    uint8_t *entry = index.data + 2 * INDEX_ENTRY;
    uint32_t offset = load_be32(entry) - lower_by;
    store_be32(entry, offset);
    store_be32(entry + 4, load_be32(entry + 4) + later_by);
    fixture_save(fx, FIRST ".index", &index);
    buf_release(&index);
    assert_false(adopt(fx));
    return offset;
}

static void truncate_and_append(struct fixture *fx, int64_t offset)
{
    assert_int_equal(log_truncate(fx->log, offset, fixture_done, fx), 0);
    fixture_run_done(fx);
    assert_null(log_damage(fx->log));
    assert_int_equal(log_end(fx->log), offset);
    append(fx, 20, 5);
    fixture_close(fx);
    fixture_open(fx);
    expect_seeks(fx, offset + 20 * RECORDS);
    fixture_close(fx);
}

static void a_truncation_survives_a_wrong_position_in_the_index(void **state)
{
    truncate_and_append(*state, adopt_with_wrong_entry(*state, 0, 1) + 1);
}

static void a_truncation_survives_a_wrong_offset_in_the_index(void **state)
{
    truncate_and_append(*state, adopt_with_wrong_entry(*state, 2 * RECORDS, 0) + 1);
}

static void search_done(struct log_find *find, int error)
{
    fixture_done(find->arg, error);
}

/* The fixture dates each record a millisecond after the previous record. */
static void a_search_by_time_survives_a_wrong_position_in_the_index(void **state)
{
    struct fixture *fx = *state;
    int64_t offset = adopt_with_wrong_entry(fx, 0, 1) + 1;
    int64_t first_ms = fx->log->segments[0]->first_timestamp - (RECORDS - 1);
    struct log_find find = {
        .timestamp = first_ms + offset, .below = INT64_MAX, .done = search_done, .arg = fx
    };
    assert_int_equal(log_find(fx->log, &find), -EINPROGRESS);
    fixture_run_done(fx);
    assert_int_equal(fx->done_error, 0);
    assert_int_equal(find.offset, offset);
    assert_null(log_damage(fx->log));
    fixture_close(fx);
}

/* Kafka has dropped the epoch 3 from its file when the epoch 2 began. */
static void a_log_whose_epochs_fall_is_scanned(void **state)
{
    enum { EPOCH_AT = 12 };
    struct fixture *fx = *state;
    fixture_open(fx);
    append(fx, 10, 1);
    append(fx, 10, 3);
    append(fx, 10, 4);
    stop_as_kafka(fx);
    struct buf segment = fixture_load(fx, FIRST ".log");
    for (size_t at = 0; at < segment.len;
         at += (size_t)batch_peek_length(bytes_of(segment.data + at, segment.len - at))) {
        if (load_be32(segment.data + at + EPOCH_AT) == 4) {
            store_be32(segment.data + at + EPOCH_AT, 2);
        }
    }
    fixture_save(fx, FIRST ".log", &segment);
    save_text(fx, "t-0/" FILE_LEADER_EPOCHS, "0\n2\n1 0\n2 100\n");
    assert_true(adopt(fx));
    fixture_expect(fx, fx->log, 0, 0, 150);
    fixture_close(fx);
    buf_release(&segment);
}

static void a_log_that_chronikd_has_used_is_scanned(void **state)
{
    struct fixture *fx = *state;
    leave_log(fx);
    assert_false(adopt(fx));
    fixture_close(fx);
    save_text(fx, FILE_CLEAN_SHUTDOWN, "{\"version\":0,\"brokerEpoch\":8}");
    assert_true(adopt(fx));
    fixture_close(fx);
}

static void transactions_are_adopted(void **state)
{
    enum { PRODUCER_ID_END = 9 };
    struct fixture *fx = *state;
    for (int is_damaged = 0; is_damaged < 2; is_damaged++) {
        fixture_open(fx);
        txn_put(fx->log, 8, 5, "key", "value");
        txn_put(fx->log, 9, 5, "key", "value");
        txn_end(fx->log, 8, false);
        fixture_run_durable(fx, fx->log);
        stop_as_kafka(fx);
        flip(fx, FIRST ".txnindex", PRODUCER_ID_END, is_damaged ? 4 : 0);
        assert_int_equal(adopt(fx), is_damaged);
        for (unsigned life = 0; life < 2; life++) {
            size_t n;
            struct aborted_txn *aborted = log_aborted(fx->log, 0, 11, &n);
            assert_true(n == 1 && aborted->producer_id == 8 && aborted->first == 0);
            assert_int_equal(log_last_stable_offset(fx->log, 11), 5);
            free(aborted);
            fixture_crash(fx);
            fixture_open(fx);
        }
        log_delete(fx->log);
        fixture_close(fx);
    }
}

/* ---- damaged records --------------------------------------------------------------------------*/

static void adopt_with_flipped_bit(struct fixture *fx, unsigned segment)
{
    fixture_open(fx);
    append(fx, 90, 1);
    char *name = mem_sprintf("t-0/%020lld.log", (long long)fx->log->segments[segment]->base);
    stop_as_kafka(fx);
    flip(fx, name, 10500, 1);
    assert_false(adopt(fx));
    free(name);
}

static bool has_found_damage(struct fixture *fx)
{
    return fx->damaged != NULL;
}

/* Consumers, followers and uploads all get their batches from log_read(). */
static void a_damaged_batch_is_not_served(void **state)
{
    struct fixture *fx = *state;
    adopt_with_flipped_bit(fx, 0);
    struct ids ids = fixture_read(fx, fx->log, 0, 100000);
    assert_int_equal(ids.error, -EIO);
    assert_int_equal(ids.n, 6 * RECORDS);
    assert_ptr_equal(fx->damaged, fx->log);
    ids_release(&ids);
    fixture_close(fx);
}

static void a_damaged_batch_is_not_compacted(void **state)
{
    struct fixture *fx = *state;
    struct log_config config = CONFIG;
    config.compact = true;
    adopt_with_flipped_bit(fx, 0);
    log_configure(fx->log, &config);
    fixture_compact(fx);
    fixture_run(fx, has_found_damage);
    assert_non_null(strstr(log_damage(fx->log), "cannot be compacted"));
    fixture_close(fx);
}

static void the_scrubber_reads_the_last_adopted_segment(void **state)
{
    struct fixture *fx = *state;
    fx->config.scrub_bytes = GIB(4);
    adopt_with_flipped_bit(fx, 2);
    fixture_run(fx, has_found_damage);
    fixture_close(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(adoption_reads_only_a_few_headers),
        cmocka_unit_test_setup_teardown(damage_of_kafkas_other_files_changes_nothing,
                                        fixture_set_up_threads, fixture_tear_down),
        BOTH_BACKENDS(an_index_entry_may_name_a_later_batch),
        BOTH_BACKENDS(a_truncation_survives_a_wrong_position_in_the_index),
        BOTH_BACKENDS(a_truncation_survives_a_wrong_offset_in_the_index),
        BOTH_BACKENDS(a_search_by_time_survives_a_wrong_position_in_the_index),
        BOTH_BACKENDS(a_log_whose_epochs_fall_is_scanned),
        BOTH_BACKENDS(a_log_that_chronikd_has_used_is_scanned),
        BOTH_BACKENDS(transactions_are_adopted),
        BOTH_BACKENDS(a_damaged_batch_is_not_served),
        BOTH_BACKENDS(a_damaged_batch_is_not_compacted),
        BOTH_BACKENDS(the_scrubber_reads_the_last_adopted_segment),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
