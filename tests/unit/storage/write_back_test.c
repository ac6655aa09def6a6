/* The pace of write-back, the memory that keeps fresh records, and the reuse of journal chunks.
 * tests/sim/many_logs.c adds power cuts and failed writes. */
#include "store_fixture.h"

#include "storage/internal.h"

#include <errno.h>

enum { LOGS = 16, PIECE = 64 * 1024 };

/* Neither age nor a timed checkpoint writes anything. */
static void open_without_timers(struct fixture *fx)
{
    fx->config.write_back_bytes = PIECE;
    fx->config.journal_bytes_max = MIB(256);
    fx->config.checkpoint_idle_ns = fx->config.checkpoint_max_ns = 3600 * NS_PER_S;
    fx->config.write_age_ns = 3600 * NS_PER_S;
    fixture_open(fx);
}

static bool is_at_rest(struct fixture *fx)
{
    return fx->store->writer.n_writing == 0 && !write_back_is_behind(fx->store);
}

static void evenly_loaded_logs_are_written_in_turn(void **state)
{
    struct fixture *fx = *state;
    struct log *logs[LOGS];
    fx->config.tail_bytes = MIB(32);
    open_without_timers(fx);
    for (int i = 0; i < LOGS; i++) {
        logs[i] = fixture_create(fx, "u", 2, i, &LOG_CONFIG_DEFAULT);
    }
    for (unsigned round = 0; round < 200; round++) {
        uint64_t before = fx->store->stats.segment_bytes;
        for (int i = 0; i < LOGS; i++) {
            assert_int_equal(fixture_append(fx, logs[i], round, 1, PIECE / LOGS), 0);
        }
        fixture_run_durable(fx, logs[LOGS - 1]);
        fixture_run(fx, is_at_rest);
        assert_in_range(fx->store->stats.segment_bytes - before, 0, 16 * PIECE);
        assert_in_range(fx->store->slabs.unwritten_bytes, 0, (LOGS + 1) * 2 * PIECE);
    }
    assert_in_range(fx->store->stats.segment_writes, 30, 80);
    fixture_close(fx);
}

static bool is_written(struct fixture *fx)
{
    return fx->store->slabs.unwritten_bytes == 0;
}

static void short_writes_stay_dirty_until_they_add_up(void **state)
{
    struct fixture *fx = *state;
    open_without_timers(fx);
    for (unsigned i = 1; i <= 4; i++) {
        assert_int_equal(fixture_append(fx, fx->log, i, 1, PIECE / 16), 0);
        fixture_run_durable(fx, fx->log);
        writer_flush_all(fx->store);
        fixture_run(fx, is_written);
        assert_int_equal(fx->store->files.dirty_bytes, i < 4 ? fx->store->stats.segment_bytes : 0);
        assert_int_equal(fx->store->files.n_dirty, 1);
    }
    fixture_close(fx);
}

static bool is_checkpointed(struct fixture *fx)
{
    return fx->store->stats.checkpoints > 0;
}

static bool has_grown(struct fixture *fx)
{
    return fx->store->direct.growth == NULL;
}

static void append_megabytes(struct fixture *fx, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        assert_int_equal(fixture_append(fx, fx->log, (uint64_t)log_end(fx->log), 20, 50000), 0);
        fixture_run(fx, has_grown);
        fixture_run_durable(fx, fx->log);
    }
}

static void a_checkpoint_releases_chunks_before_the_journal_grows(void **state)
{
    struct fixture *fx = *state;
    open_without_timers(fx);
    append_megabytes(fx, 24);
    fixture_run(fx, is_checkpointed);
    assert_in_range(journal_stats(fx->store->journal)->chunk_bytes, 0, MIB(64));
    fixture_close(fx);
}

/* Each checkpoint syncs every changed log, so a lasting load deserves a large journal. On a fast
 * machine, the journal would also grow during checkpoints and in the pauses between them. */
static void the_journal_grows_with_the_bytes_that_it_has_carried(void **state)
{
    struct fixture *fx = *state;
    fx->config.journal_chunk_bytes = MIB(4);
    open_without_timers(fx);
    for (int i = 0; i < 160; i++) {
        fx->store->checkpoints.began_ns = fx->store->checkpoints.next_ns = 0;
        append_megabytes(fx, 1);
        fixture_run(fx, checkpoint_is_over);
    }
    const struct journal_stats *stats = journal_stats(fx->store->journal);
    assert_in_range(stats->chunk_bytes, stats->bytes / 5, stats->bytes / 2);
    fixture_close(fx);
}

static struct {
    struct disk_request *req;
    disk_done *done;
    bool is_on;
} held;

__typeof__(disk_write_past_cache) __real_disk_write_past_cache, __wrap_disk_write_past_cache;

static void hold_step(struct disk_request *req, int64_t result)
{
    assert_int_equal(result, 0);
    held.req = req;
}

void __wrap_disk_write_past_cache(struct loop *loop, struct disk_request *req, struct file *file,
                                  const struct iovec *piece, uint64_t at, disk_fill *fill,
                                  disk_done *done)
{
    held.done = done;
    __real_disk_write_past_cache(loop, req, file, piece, at, fill, held.is_on ? hold_step : done);
}

static bool has_held_step(struct fixture *fx)
{
    return held.req != NULL && journal_write_pending_ns(fx->store->journal) == 0;
}

/* The first step of one log is a trial, so the other log waits for the window. */
static void writes_on_a_slow_disk_are_stalled_only_since_the_last_step(void **state)
{
    struct fixture *fx = *state;
    fx->config.direct_writes = true;
    open_without_timers(fx);
    struct log *logs[] = { fx->log, fixture_create(fx, "u", 2, 0, &LOG_CONFIG_DEFAULT) };
    for (size_t i = 0; i < countof(logs); i++) {
        assert_int_equal(fixture_append(fx, logs[i], 0, 1, 100), 0);
    }
    checkpoint_request(fx->store);
    fixture_run(fx, is_checkpointed);
    fx->store->governor.small.last_ns = UINT64_MAX / 2;
    held.is_on = true;
    for (size_t i = 0; i < countof(logs); i++) {
        assert_int_equal(fixture_append(fx, logs[i], 1, 1, KIB(500)), 0);
    }
    fixture_run(fx, has_held_step);
    fixture_run_ms(fx, 20);
    assert_int_equal(fx->store->writer.n_writing, 2);
    assert_true(store_write_stalled_ns(fx->store) >= 20 * NS_PER_MS);

    held.is_on = false;
    held.done(held.req, 0);
    held.req = NULL;
    uint64_t stalled_ns = store_write_stalled_ns(fx->store);
    assert_true(store_write_pending_ns(fx->store) >= stalled_ns + 20 * NS_PER_MS);
    fixture_close(fx);
}

static bool has_shrunk(struct fixture *fx)
{
    return fx->store->slabs.extension == 0;
}

static void direct_appends_extend_the_tail_within_its_share_and_for_a_while(void **state)
{
    struct fixture *fx = *state;
    fx->config.direct_writes = fx->config.tail_grows = true;
    fx->config.memory_bytes = 3 * MIB(24);
    open_without_timers(fx);
    append_megabytes(fx, 1);
    checkpoint_request(fx->store);
    fixture_run(fx, is_checkpointed);
    append_megabytes(fx, 14);
    assert_int_equal(log_memory_start(fx->log), 0);
    assert_in_range(store_held(fx->store), 0, MIB(12)); /* responses keep their share */
    append_megabytes(fx, 14);
    assert_in_range(fx->store->slabs.bytes, MIB(16), MIB(24));

    assert_true(timer_is_set(&fx->store->direct.shrink));
    timer_set_in(&fx->store->direct.shrink, 0);
    fixture_run(fx, has_shrunk);
    assert_in_range(fx->store->slabs.bytes, 0, fx->config.tail_bytes);
    fixture_crash(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, 29 * 20);
    fixture_close(fx);
}

static void a_follower_does_not_extend_the_tail(void **state)
{
    struct fixture *fx = *state;
    fx->config.direct_writes = fx->config.tail_grows = true;
    open_without_timers(fx);
    append_megabytes(fx, 1);
    checkpoint_request(fx->store);
    fixture_run(fx, is_checkpointed);
    for (int64_t base = 20; base <= 120; base += 20) {
        assert_int_equal(fixture_follow(fx, fx->log, base, 1, (uint64_t)base, 20, 50000), 0);
        fixture_run_durable(fx, fx->log);
    }
    assert_true(fx->store->stats.direct_bytes > RECYCLER_HUGE);
    assert_true(has_grown(fx) && has_shrunk(fx));
    fixture_close(fx);
}

static void a_huge_slab_leaves_room_for_urgent_appends(void **state)
{
    struct fixture *fx = *state;
    struct buf large = fixture_batch(fx, 0, 20, 50000), small = fixture_batch(fx, 0, 1, 100);
    struct log_append append = {
        .batches = buf_bytes(&large), .leader_epoch = 1, .mode = APPEND_ASSIGN, .log_append_ms = -1
    };
    fx->config.direct_writes = fx->config.tail_grows = true;
    fx->config.tail_bytes = RECYCLER_HUGE + SLAB_BYTES;
    open_without_timers(fx);
    append_megabytes(fx, 1);
    checkpoint_request(fx->store);
    fixture_run(fx, is_checkpointed);
    append.is_paced = true; /* it takes all the room */
    while (log_append(fx->log, &append) == 0) {
    }
    assert_int_equal(store_writable(fx->store), -EAGAIN);
    append.batches = buf_bytes(&small);
    append.urgent = true;
    assert_int_equal(log_append(fx->log, &append), 0);
    fixture_run_durable(fx, fx->log);
    buf_release(&large);
    buf_release(&small);
    fixture_close(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(writes_on_a_slow_disk_are_stalled_only_since_the_last_step),
        BOTH_BACKENDS(evenly_loaded_logs_are_written_in_turn),
        BOTH_BACKENDS(short_writes_stay_dirty_until_they_add_up),
        BOTH_BACKENDS(a_checkpoint_releases_chunks_before_the_journal_grows),
        BOTH_BACKENDS(the_journal_grows_with_the_bytes_that_it_has_carried),
        BOTH_BACKENDS(direct_appends_extend_the_tail_within_its_share_and_for_a_while),
        BOTH_BACKENDS(a_follower_does_not_extend_the_tail),
        BOTH_BACKENDS(a_huge_slab_leaves_room_for_urgent_appends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
