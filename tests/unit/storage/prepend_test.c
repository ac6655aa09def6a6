/* Records that are put back below the local start, and the producers of replicas that skip. */
#include "store_fixture.h"

#include "../../support/txn.h"
#include "storage/internal.h"

#include <stdatomic.h>

enum { A = 7, B = 8, C = 9, EACH = 5 };

static struct fixture *current;
static struct log_prepend request;
static uint64_t disk_available = GIB(100);
static atomic_bool holds_job;
static const char *full_at; /* files whose names contain this cannot be renamed */

int __wrap_dir_space(const char *path, struct disk_space *ret_space);
int __wrap_file_rename(const char *from, const char *to);
int __real_file_rename(const char *from, const char *to);

int __wrap_dir_space(const char *path, struct disk_space *ret_space)
{
    (void)path;
    *ret_space = (struct disk_space){ .total = GIB(100), .available = disk_available };
    return 0;
}

int __wrap_file_rename(const char *from, const char *to)
{
    while (holds_job && strstr(from, ".cleaned")) {
        usleep(100);
    }
    return full_at != NULL && strstr(from, full_at) ? -ENOSPC : __real_file_rename(from, to);
}

/* ---- steps ------------------------------------------------------------------------------------*/

static void open_small(struct fixture *fx)
{
    struct log_config config = LOG_CONFIG_DEFAULT;
    config.segment_bytes = 1000;
    config.index_interval_bytes = 100;
    config.compact = fx->keyed;
    config.min_cleanable_ratio = 0;
    fixture_open(fx);
    log_configure(fx->log, &config);
    current = fx;
}

static void reopen(struct fixture *fx, bool crashes)
{
    (crashes ? fixture_crash : fixture_close)(fx);
    open_small(fx);
    assert_null(log_damage(fx->log));
}

/* A record's id is its offset, and epochs change every 50 offsets. */
static void follow(struct fixture *fx, int64_t from, int64_t to)
{
    for (int64_t at = from; at < to; at += EACH) {
        assert_int_equal(fixture_follow(fx, fx->log, at, (int32_t)at / 50, (uint64_t)at, EACH, 20),
                         0);
    }
    fixture_run_durable(fx, fx->log);
}

static void move_start(struct fixture *fx, int64_t offset)
{
    assert_int_equal(log_move_start(fx->log, offset, fixture_done, fx), 0);
    fixture_run_done(fx);
}

static void truncate_to(struct fixture *fx, int64_t offset)
{
    assert_int_equal(log_truncate(fx->log, offset, fixture_done, fx), 0);
    fixture_run_done(fx);
}

static void prepended(struct log_prepend *prepend, int error)
{
    assert_null(prepend->op);
    fixture_done(current, error);
}

static void add_batches(struct fixture *fx, int64_t from, int64_t to)
{
    for (int64_t at = from; at < to; at += EACH) {
        struct buf batch = fixture_batch(fx, (uint64_t)at, EACH, 20);
        batch_stamp(batch.data, at, (int32_t)(at / 50));
        chain_put(&request.batches, batch.data, batch.len);
        buf_release(&batch);
    }
}

static void begin(struct fixture *fx, int64_t start, int64_t from, int64_t to)
{
    add_batches(fx, from, to);
    request.start = start;
    request.done = prepended;
    fx->done = false;
    assert_int_equal(log_prepend(fx->log, &request), -EINPROGRESS);
    request.n_aborted = 0;
}

static int await(struct fixture *fx)
{
    fixture_run_done(fx);
    return fx->done_error;
}

static int prepend(struct fixture *fx, int64_t start, int64_t from, int64_t to)
{
    begin(fx, start, from, to);
    return await(fx);
}

static bool is_quiet(struct fixture *fx)
{
    return fx->log->prepending == NULL && !removals_pending(fx->store);
}

static bool is_installed(struct fixture *fx)
{
    return log_local_start(fx->log) == request.start;
}

/* The directory has no segment file but the log's. */
static void expect_no_strays(struct fixture *fx)
{
    char *dir = log_dir_path(fx->log);
    struct dir_entry *entries;
    size_t n;
    removals_make_room(fx->store);
    fixture_run(fx, is_quiet);
    if (dir_list(dir, &entries, &n) == 0) {
        for (size_t i = 0; i < n; i++) {
            struct log_file_name name;
            if (log_file_parse(text_of(entries[i].name), &name) && name.kind == LOG_FILE_SEGMENT) {
                assert_int_equal(name.state, LOG_FILE_LIVE);
                assert_true(fx->log->n_segments > 0);
                assert_int_equal(log_segment_of(fx->log, name.offset, NULL)->base, name.offset);
            }
        }
        dir_list_free(entries, n);
    }
    free(dir);
}

static void expect(struct fixture *fx, int64_t start, int64_t end)
{
    struct ids ids = fixture_read(fx, fx->log, start, 700);
    int64_t next = start;
    assert_int_equal(log_local_start(fx->log), start);
    assert_int_equal(log_end(fx->log), end);
    assert_int_equal(ids.error, 0);
    for (size_t i = 0; i < ids.n; i++) {
        assert_int_equal(ids.id[i], ids.offset[i]);
        if (ids.offset[i] >= start) {
            assert_int_equal(log_epoch_at(fx->log, next), next / 50);
            assert_int_equal(ids.offset[i], next++);
        }
    }
    assert_int_equal(next, end);
    ids_release(&ids);
    expect_no_strays(fx);
}

static void expect_always(struct fixture *fx, int64_t start, int64_t end)
{
    for (unsigned i = 0; i < 3; i++) {
        expect(fx, start, end);
        reopen(fx, i != 1);
    }
    expect(fx, start, end);
}

/* Runs the action in the first turn in which the job is running. */
static void (*meanwhile)(struct fixture *fx);
static struct timer watch;

static void watch_job(struct timer *timer)
{
    if (prepend_is_busy(current->log)) {
        meanwhile(current);
        holds_job = false;
    } else {
        timer_set_in(timer, 0);
    }
}

static void during_job(struct fixture *fx, void (*action)(struct fixture *fx))
{
    meanwhile = action;
    holds_job = true;
    timer_init(&watch, fx->loop, watch_job);
    timer_set_in(&watch, 0);
}

/* ---- prepending -------------------------------------------------------------------------------*/

static void dropped_records_come_back_under_the_same_names(void **state)
{
    struct fixture *fx = *state;
    open_small(fx);
    follow(fx, 0, 300);
    move_start(fx, 212);
    assert_int_equal(prepend(fx, 207, 205, 230), 0); /* within the first segment */
    expect(fx, 207, 300);
    move_start(fx, 262);
    assert_int_equal(prepend(fx, 103, 90, 280), 0);
    assert_true(log_start_is_durable(fx->log));
    expect_always(fx, 103, 300);
    assert_int_equal(prepend(fx, 0, 0, 105), 0);
    truncate_to(fx, 60);
    follow(fx, 60, 80);
    expect_always(fx, 0, 80);
    fixture_close(fx);
}

static void an_empty_log_takes_records(void **state)
{
    struct fixture *fx = *state;
    open_small(fx);
    move_start(fx, 200);
    assert_int_equal(prepend(fx, 100, 100, 220), 0);
    expect_always(fx, 100, 200);
    follow(fx, 200, 220);
    expect_always(fx, 100, 220);

    move_start(fx, 302);
    assert_int_equal(prepend(fx, 250, 250, 305), -EAGAIN); /* it lacks the rest of that batch */
    follow(fx, 300, 310);
    assert_int_equal(prepend(fx, 250, 250, 305), 0);
    expect_always(fx, 250, 310);
    fixture_close(fx);
}

static void offsets_may_have_gaps(void **state)
{
    const int64_t far = INT64_C(5000000000);
    struct fixture *fx = *state;
    open_small(fx);
    move_start(fx, 2 * far);
    assert_int_equal(prepend(fx, far + 100, 0, 0), 0);
    reopen(fx, true);
    assert_int_equal(log_local_start(fx->log), far + 100);
    assert_int_equal(fixture_follow(fx, fx->log, 2 * far, INT32_MAX, 0, EACH, 20), 0);
    add_batches(fx, 10, 15);
    assert_int_equal(prepend(fx, 3, far, far + EACH), 0);
    reopen(fx, true);
    struct ids ids = fixture_read(fx, fx->log, 3, 700);
    assert_int_equal(fx->log->n_segments, 3);
    assert_int_equal(ids.n, 3 * EACH);
    assert_int_equal(ids.offset[EACH], far);
    assert_int_equal(log_end(fx->log), 2 * far + EACH);
    ids_release(&ids);
    fixture_close(fx);
}

static void stop_waiting(struct fixture *fx)
{
    log_prepend_cancel(&request);
    loop_stop(fx->loop);
}

static void a_crash_leaves_either_state(void **state)
{
    struct fixture *fx = *state;
    open_small(fx);
    follow(fx, 0, 220);
    for (int64_t round = 0, end = 220; round < 12; round++, end += EACH) {
        move_start(fx, 200);
        if (round % 2 == 0) {
            reopen(fx, round % 4 == 0);
        }
        begin(fx, 0, 0, 200);
        if (round % 3 == 0) {
            during_job(fx, stop_waiting);
            loop_run(fx->loop);
        } else if (round % 3 == 1) {
            fixture_run(fx, is_installed);
            assert_true(log_start_is_durable(fx->log) ||
                        log_truncate(fx->log, 100, NULL, NULL) == -EAGAIN);
        } else {
            fixture_run_ms(fx, (uint64_t)round);
        }
        log_prepend_cancel(&request);
        bool must_have = fx->done;
        fx->done = false;
        reopen(fx, round < 9);
        expect(fx, must_have || log_local_start(fx->log) == 0 ? 0 : 200, end);
        follow(fx, end, end + EACH);
    }
    fixture_close(fx);
}

static void raise_start(struct fixture *fx)
{
    assert_int_equal(log_move_start(fx->log, 210, NULL, NULL), 0);
}

static void freeze(struct fixture *fx)
{
    log_freeze(fx->log, true);
}

static void delete_log(struct fixture *fx)
{
    log_op_delete(fx->log, NULL, NULL, NULL);
}

static void a_change_of_the_log_ends_it(void **state)
{
    struct fixture *fx = *state;
    open_small(fx);
    move_start(fx, 200);
    follow(fx, 200, 250);
    during_job(fx, raise_start);
    assert_int_equal(prepend(fx, 0, 0, 200), -EAGAIN);
    expect(fx, 210, 250);
    during_job(fx, freeze);
    assert_int_equal(prepend(fx, 0, 0, 210), -EAGAIN);
    assert_int_equal(log_prepend(fx->log, &request), -EAGAIN);
    log_freeze(fx->log, false);
    expect(fx, 210, 250);
    during_job(fx, delete_log);
    assert_int_equal(prepend(fx, 0, 0, 210), -EIO);
    reopen(fx, false);
    expect(fx, 0, 0);
    fixture_close(fx);
}

static void a_full_disk_is_an_error_of_the_request(void **state)
{
    struct fixture *fx = *state;
    fx->config.reserve_bytes = MIB(4);
    open_small(fx);
    move_start(fx, 200);
    follow(fx, 200, 250);
    full_at = "00000000000000000000.log";
    assert_int_equal(prepend(fx, 0, 0, 200), -ENOSPC);
    full_at = NULL;
    expect(fx, 200, 250);
    disk_available = room_kept(fx->store) + 1000;
    assert_int_equal(prepend(fx, 0, 0, 200), -ENOSPC);
    expect(fx, 200, 250);
    disk_available = GIB(100);
    assert_false(fx->failed);
    reopen(fx, false);
    assert_int_equal(prepend(fx, 0, 0, 200), 0);
    expect(fx, 0, 250);
    fixture_close(fx);
}

static void expect_aborted(struct fixture *fx, int64_t from, int64_t to, const char *expected)
{
    struct buf text = { 0 };
    size_t n;
    struct aborted_txn *txns = log_aborted(fx->log, from, to, &n);
    for (size_t i = 0; i < n; i++) {
        buf_printf(&text, "%d-%d ", (int)txns[i].first, (int)txns[i].last);
    }
    buf_put_u8(&text, 0);
    assert_string_equal((char *)text.data, expected);
    assert_true(fx->log->aborted_from <= 0);
    buf_release(&text);
    free(txns);
}

static void aborted_transactions_are_known_wherever_their_markers_are(void **state)
{
    const struct aborted_txn aborted[] = { { A, 10, 101, 0 }, { B, 20, 103, 0 }, { C, 30, 40, 0 } };
    struct fixture *fx = *state;
    open_small(fx);
    move_start(fx, 100);
    txn_put(fx->log, A, 1, "k", "v");
    assert_int_equal(txn_end(fx->log, A, false), 101);
    fixture_run_durable(fx, fx->log);
    reopen(fx, false);
    request.aborted = aborted;
    request.n_aborted = countof(aborted);
    assert_int_equal(prepend(fx, 0, 0, 100), 0);
    for (unsigned step = 0; step < 6; step++) {
        expect_aborted(fx, 0, 15, "10-101 ");
        expect_aborted(fx, 0, 200, "10-101 20-103 30-40 ");
        expect_aborted(fx, 41, 50, "10-101 20-103 ");
        if (step == 2) {
            truncate_to(fx, 102);
        }
        if (step == 1 || step == 3) {
            txn_put(fx->log, B, 1, "k", "v");
            assert_int_equal(txn_end(fx->log, B, false), 103);
            fixture_run_durable(fx, fx->log);
        }
        log_set_high_watermark(fx->log, step < 3 ? 102 : 104);
        reopen(fx, step % 4 == 0);
    }
    fixture_close(fx);
}

static void remote_changed(struct log_remote *remote)
{
    (void)remote;
}

static bool is_compacted(struct fixture *fx)
{
    fixture_compact(fx);
    return fx->log->compacted > 200;
}

static void the_cleaner_waits_for_all_records(void **state)
{
    struct log_remote remote = { .start = 0, .changed = remote_changed };
    struct fixture *fx = *state;
    fx->keyed = true;
    open_small(fx);
    move_start(fx, 200);
    follow(fx, 200, 300);
    reopen(fx, false);
    log_set_remote(fx->log, &remote);
    fixture_compact(fx);
    assert_int_equal(fx->log->clean_round, 0);
    log_set_remote(fx->log, NULL);
    fixture_run(fx, is_compacted);
    assert_int_equal(prepend(fx, 0, 0, 200), 0);
    assert_int_equal(fx->log->compacted, 0);
    uint64_t bytes = log_size(fx->log);
    fixture_run(fx, is_compacted);
    assert_true(log_size(fx->log) < bytes);
    reopen(fx, true);
    fixture_close(fx);
}

/* ---- producers --------------------------------------------------------------------------------*/

static struct buf batch_of(struct fixture *fx, int64_t producer, int32_t sequence, int64_t offset,
                           struct batch *ret_batch)
{
    struct buf bytes = fixture_batch_producer(fx, 0, 1, 8, producer, sequence);
    batch_stamp(bytes.data, offset, 1);
    assert_int_equal(batch_parse(buf_bytes(&bytes), ret_batch), KAFKA_NONE);
    return bytes;
}

static int64_t original_of(struct fixture *fx, struct producers *table, int64_t id,
                           int32_t sequence)
{
    struct batch batch;
    struct buf bytes = batch_of(fx, id, sequence, 0, &batch);
    struct producer_match verdict = producers_match(table, WHOLE_LOG, &batch);
    buf_release(&bytes);
    return verdict.standing == STANDING_DUPLICATE ? verdict.base_offset : -1;
}

static bool start_is_durable(struct fixture *fx)
{
    return log_start_is_durable(fx->log);
}

static void a_restart_keeps_more_producers_than_the_journal_holds(void **state)
{
    enum { N = 100000, OFFSET = 2 * N };
    struct fixture *fx = *state;
    struct producers table;
    struct buf packed = { 0 };
    struct batch batch;
    struct buf bytes = batch_of(fx, 0, 0, 0, &batch);
    producers_init(&table, 1);
    for (; batch.producer_id < N; batch.producer_id++, batch.base_offset++) {
        batch.attributes = batch.producer_id == 0 ? BATCH_TRANSACTIONAL : 0;
        producers_apply(&table, &batch, 5);
    }
    producers_pack(&table, &packed);
    producers_release(&table);
    fx->config.journal_bytes_max = 1;
    open_small(fx);
    for (unsigned n = 0; log_restart(fx->log, OFFSET, buf_bytes(&packed)) == -EAGAIN; n++) {
        assert_true(n < 1000);
        fixture_run_ms(fx, 20);
    }
    fixture_run(fx, start_is_durable);
    for (unsigned step = 0; step < 4; step++) {
        reopen(fx, step != 1);
        if (step == 2) {
            assert_int_equal(fixture_append_producer(fx, fx->log, 0, 1, 8, N, 0), 0);
            truncate_to(fx, OFFSET);
        }
        assert_int_equal(producers_count(log_producers(fx->log)), N);
        assert_int_equal(original_of(fx, log_producers(fx->log), 1, 0), 1);
        assert_true(producers_in_txn(log_producers(fx->log), 0, 0));
    }
    buf_release(&bytes);
    buf_release(&packed);
    fixture_close(fx);
}

static void unpack_at(struct fixture *fx, int64_t offset, size_t max, struct producers *table)
{
    struct buf packed = { 0 };
    log_pack_producers_at(fx->log, offset, max, &packed);
    producers_unpack(table, buf_bytes(&packed));
    buf_release(&packed);
}

static void producers_are_packed_as_of_an_offset(void **state)
{
    struct fixture *fx = *state;
    struct producers table;
    producers_init(&table, 1);
    open_small(fx);
    assert_int_equal(fixture_append_producer(fx, fx->log, 0, 1, 8, 1, 0), 0);
    assert_int_equal(fixture_append_producer(fx, fx->log, 0, 1, 8, 2, 0), 0);
    txn_put(fx->log, A, 1, "k", "v");
    txn_end(fx->log, B, true);
    assert_int_equal(fixture_append_producer(fx, fx->log, 0, 1, 8, 2, 1), 0); /* at offset 4 */
    assert_int_equal(fixture_append_producer(fx, fx->log, 0, 1, 8, 3, 0), 0);
    txn_end(fx->log, A, false);
    txn_put(fx->log, A, 1, "k", "v");
    unpack_at(fx, 4, 100, &table);
    assert_int_equal(producers_count(&table), 4);
    assert_int_equal(original_of(fx, &table, 1, 0), 0);
    assert_int_equal(original_of(fx, &table, 2, 0), 1);
    assert_int_equal(original_of(fx, &table, 2, 1), -1);
    assert_true(producers_in_txn(&table, A, 0));
    unpack_at(fx, 7, 2, &table);
    assert_int_equal(producers_count(&table), 2);
    assert_int_equal(original_of(fx, &table, 3, 0), 5);
    assert_false(producers_in_txn(&table, A, 0));
    producers_release(&table);
    fixture_close(fx);
}

#define ONE_BACKEND(test)                                                                          \
    cmocka_unit_test_setup_teardown(test, fixture_set_up_threads, fixture_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(dropped_records_come_back_under_the_same_names),
        ONE_BACKEND(an_empty_log_takes_records),
        ONE_BACKEND(offsets_may_have_gaps),
        BOTH_BACKENDS(a_crash_leaves_either_state),
        ONE_BACKEND(a_change_of_the_log_ends_it),
        ONE_BACKEND(a_full_disk_is_an_error_of_the_request),
        ONE_BACKEND(aborted_transactions_are_known_wherever_their_markers_are),
        ONE_BACKEND(the_cleaner_waits_for_all_records),
        ONE_BACKEND(a_restart_keeps_more_producers_than_the_journal_holds),
        ONE_BACKEND(producers_are_packed_as_of_an_offset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
