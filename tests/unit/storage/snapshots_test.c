/* Snapshots of producers: what a checkpoint writes for one record does not depend on how many
 * producers there are, and all of them are known again after a crash. */
#include "store_fixture.h"

#include "storage/internal.h"

#include <chronik/storage/log_remote.h>
#include <unistd.h>

enum { MANY = 20000 };

static const struct log_config SMALL = {
    .segment_bytes = 20000,
    .segment_ms = INT64_MAX,
    .segment_index_bytes = 10000,
    .index_interval_bytes = 500,
    .retention_ms = -1,
    .retention_bytes = -1,
    .min_cleanable_ratio = 0.1,
    .max_compaction_lag_ms = INT64_MAX,
};

static bool disk_is_full;

int __real_file_replace(const char *path, struct bytes content);
int __wrap_file_replace(const char *path, struct bytes content);

int __wrap_file_replace(const char *path, struct bytes content)
{
    return disk_is_full ? -ENOSPC : __real_file_replace(path, content);
}

/* A batch of each of `n` producers. */
static void add_producers(struct fixture *fx, int64_t n)
{
    for (int64_t p = 0; p < n; p++) {
        uint64_t id = (uint64_t)log_end(fx->log);
        assert_int_equal(fixture_append_producer(fx, fx->log, id, 1, 10, p, 0), 0);
        if (p % 1000 == 999) {
            fixture_run_durable(fx, fx->log);
        }
    }
    fixture_run_durable(fx, fx->log);
}

static bool is_checkpointed(struct fixture *fx)
{
    return fx->store->checkpoints.first_change_ns == 0 && fx->store->checkpoints.running == NULL;
}

static void checkpoint(struct fixture *fx)
{
    fx->store->checkpoints.next_ns = 0; /* it need not wait for its turn */
    checkpoint_start(fx->store);
    fixture_run(fx, is_checkpointed);
}

static void expect_producers(struct fixture *fx, size_t n)
{
    assert_int_equal(producers_count(log_producers(fx->log)), n);
    for (int64_t p = 0; p < (int64_t)n; p++) {
        struct buf raw = fixture_batch_producer(fx, 0, 1, 10, p, 0);
        struct batch b;
        assert_int_equal(batch_parse(buf_bytes(&raw), &b), KAFKA_NONE);
        assert_true(producers_match(log_producers(fx->log), WHOLE_LOG, &b).standing ==
                    STANDING_DUPLICATE);
        buf_release(&raw);
    }
}

static void a_small_write_costs_no_more_where_there_are_many_producers(void **state)
{
    struct fixture *fx = *state;
    fx->config.tail_bytes = fx->config.journal_bytes_max = MIB(64);
    fx->config.checkpoint_idle_ns = fx->config.checkpoint_max_ns = 3600 * NS_PER_S;
    fixture_open(fx);
    add_producers(fx, MANY);
    checkpoint(fx);
    for (unsigned i = 0; i < 10; i++) {
        uint64_t before = fx->store->stats.checkpoint_bytes;
        uint64_t id = (uint64_t)log_end(fx->log);
        assert_int_equal(fixture_append_producer(fx, fx->log, id, 1, 10, i, 1), 0);
        fixture_run_durable(fx, fx->log);
        checkpoint(fx);
        assert_in_range(fx->store->stats.checkpoint_bytes - before, 1, 4000);
    }
    fixture_crash(fx);
    fixture_open(fx);
    expect_producers(fx, MANY);
    fixture_close(fx);
}

/* Has the last snapshot the name of a segment that is not the last one? */
static bool is_beside_closed_segment(const struct log *log)
{
    const struct segment *segment = log_segment_of(log, log->snapshot, NULL);
    return log->snapshot > 0 && segment->base == log->snapshot && segment->closed;
}

static void producers_outlive_their_segments(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    log_configure(fx->log, &SMALL);
    add_producers(fx, 300); /* their snapshot is larger than a segment */
    while (!is_beside_closed_segment(fx->log)) {
        assert_int_equal(fixture_append(fx, fx->log, (uint64_t)log_end(fx->log), 1, 1000), 0);
        fixture_run_ms(fx, 1);
    }
    checkpoint(fx);
    char *segment = log_file_path(fx->log, LOG_FILE_SEGMENT, fx->log->snapshot);
    assert_int_equal(log_move_start(fx->log, log_end(fx->log) - 1, fixture_done, fx), 0);
    fixture_run_done(fx);
    while (file_exists(segment) || fx->store->removals.running != NULL) {
        fixture_run_ms(fx, 5);
    }
    checkpoint(fx);
    fixture_crash(fx);
    fixture_open(fx);
    expect_producers(fx, 300);
    free(segment);
    fixture_close(fx);
}

static bool has_closed(struct fixture *fx)
{
    return fx->closed;
}

/* The last checkpoint cannot be written: the next start replays the journal. */
static void a_store_stops_while_its_disk_is_full(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    add_producers(fx, 100);
    disk_is_full = true;
    fixture_begin_close(fx);
    fixture_run(fx, has_closed);
    disk_is_full = false;
    assert_int_equal(fx->error, -ENOSPC);
    store_free(fx->store);
    fx->store = NULL;
    fixture_open(fx);
    expect_producers(fx, 100);
    fixture_close(fx);
}

/* Only the journal has the records after the start, so recovery finds no segment there. */
static void the_snapshot_at_the_start_outlives_a_crash(void **state)
{
    struct fixture *fx = *state;
    struct buf packed = { 0 };
    fixture_open(fx);
    add_producers(fx, 3);
    log_pack_producers_at(fx->log, 3, 3, &packed);
    assert_int_equal(log_move_start_with(fx->log, 3, buf_bytes(&packed)), 0);
    buf_release(&packed);
    checkpoint(fx);
    assert_int_equal(fixture_append_producer(fx, fx->log, 0, 1, 10, 7, 0), 0);
    fixture_run_durable(fx, fx->log);

    fixture_crash(fx);
    fixture_open(fx);
    assert_int_equal(log_truncate(fx->log, 3, fixture_done, fx), 0);
    fixture_run_done(fx);
    expect_producers(fx, 3);
    fixture_close(fx);
}

/* A tiered log drops its local records without a snapshot if its disk is full. */
static void truncate_above_a_start_without_snapshot(struct fixture *fx, bool has_dir)
{
    fx->config.checkpoint_idle_ns = fx->config.checkpoint_max_ns = 3600 * NS_PER_S;
    fixture_open(fx);
    add_producers(fx, 3);
    if (has_dir) {
        checkpoint(fx);
    }
    assert_int_equal(log_move_start(fx->log, 3, fixture_done, fx), 0);
    fixture_run_done(fx);
    assert_int_equal(fixture_append_producer(fx, fx->log, 0, 1, 10, 2, 1), 0);
    assert_int_equal(fixture_append_producer(fx, fx->log, 0, 1, 10, 7, 0), 0);
    fixture_run_durable(fx, fx->log);

    assert_true(fx->log->has_dir == has_dir && fx->log->snapshot < 0);
    assert_int_equal(log_truncate(fx->log, 4, fixture_done, fx), 0);
    fixture_run_done(fx);
    expect_producers(fx, 3);

    fixture_crash(fx); /* recovery repeats the truncation */
    fixture_open(fx);
    expect_producers(fx, 3);
    fixture_close(fx);
}

static void a_truncation_keeps_the_producers_below_the_local_start(void **state)
{
    truncate_above_a_start_without_snapshot(*state, true);
}

static void a_truncation_keeps_those_producers_in_a_log_without_files(void **state)
{
    truncate_above_a_start_without_snapshot(*state, false);
}

/* Each clean stop writes a snapshot, and the start lies within a segment. */
static void checkpoints_keep_two_snapshots_and_that_at_the_start(void **state)
{
    struct fixture *fx = *state;
    struct buf packed = { 0 };
    char *paths[4];
    fixture_open(fx);
    for (int64_t end = 1; end <= 4; end++) {
        assert_int_equal(fixture_append_producer(fx, fx->log, 0, 1, 10, end, 0), 0);
        fixture_run_durable(fx, fx->log);
        paths[end - 1] = log_file_path(fx->log, LOG_FILE_SNAPSHOT, end);
        if (end == 2) {
            log_pack_producers_at(fx->log, 1, 1, &packed);
            assert_int_equal(log_move_start_with(fx->log, 1, buf_bytes(&packed)), 0);
            buf_release(&packed);
        }
        fixture_close(fx);
        if (end < 4) {
            fixture_open(fx);
        }
    }
    for (int64_t offset = 1; offset <= 4; offset++) {
        assert_int_equal(access(paths[offset - 1], F_OK), offset == 2 ? -1 : 0);
        free(paths[offset - 1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(a_small_write_costs_no_more_where_there_are_many_producers),
        BOTH_BACKENDS(producers_outlive_their_segments),
        BOTH_BACKENDS(the_snapshot_at_the_start_outlives_a_crash),
        BOTH_BACKENDS(a_truncation_keeps_the_producers_below_the_local_start),
        BOTH_BACKENDS(a_truncation_keeps_those_producers_in_a_log_without_files),
        BOTH_BACKENDS(checkpoints_keep_two_snapshots_and_that_at_the_start),
        BOTH_BACKENDS(a_store_stops_while_its_disk_is_full),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
