/* Direct appends: large batches go into their segment once, and a record in the journal makes them
 * count. Power cuts are tried by tests/sim/power.c, random operations by model_test.c. */
#include "store_fixture.h"

#include "storage/internal.h"
#include "storage/journal/internal.h"

enum { ROUNDS = 20, RECORDS = 10, LEN = 10000 };

static bool is_known(struct fixture *fx)
{
    return fx->store->checkpoints.saved_lsn >= log_last_segment(fx->log)->begun_lsn;
}

/* Only a segment that a checkpoint covers takes direct appends. */
static void begin_log(struct fixture *fx)
{
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fx->config.direct_bytes = KIB(4); /* 16 times that while the disk is quiet */
    fixture_open(fx);
    assert_int_equal(fixture_append(fx, fx->log, 0, 1, 100), 0);
    fixture_run(fx, is_known);
    fx->store->config.checkpoint_idle_ns = 3600 * NS_PER_S; /* it would journal the appends */
}

/* Returns what the journal has got meanwhile, in bytes. */
static uint64_t append_rounds(struct fixture *fx, uint64_t first)
{
    uint64_t before = journal_stats(fx->store->journal)->bytes;
    for (unsigned i = 0; i < ROUNDS; i++, first += RECORDS) {
        assert_int_equal(fixture_append(fx, fx->log, first, RECORDS, LEN), 0);
        fixture_run_durable(fx, fx->log);
    }
    return journal_stats(fx->store->journal)->bytes - before;
}

static void large_batches_are_written_once(void **state)
{
    struct fixture *fx = *state;
    fx->config.direct_writes = true;
    begin_log(fx);
    assert_true(append_rounds(fx, 1) < ROUNDS * (uint64_t)LEN);
    assert_true(fx->store->stats.direct_bytes > ROUNDS * RECORDS * (uint64_t)LEN);
    fixture_crash(fx);
    fixture_open(fx);
    assert_null(log_damage(fx->log));
    fixture_expect(fx, fx->log, 0, 0, 1 + ROUNDS * RECORDS);
    fixture_close(fx);
    fixture_open(fx);
    assert_true(store_recovery(fx->store)->clean);
    fixture_expect(fx, fx->log, 0, 0, 1 + ROUNDS * RECORDS);
    fixture_close(fx);
}

/* Whatever its size, a client that waits for each answer is served sooner by the journal alone. */
static void smaller_batches_are_written_once_when_many_are_under_way(void **state)
{
    struct fixture *fx = *state;
    uint64_t first = 1;
    fx->config.direct_writes = true;
    begin_log(fx);
    for (unsigned i = 0; i < ROUNDS; i++) {
        assert_int_equal(fixture_append(fx, fx->log, first++, 1, LEN), 0);
        fixture_run_durable(fx, fx->log);
    }
    assert_int_equal(fx->store->stats.direct_bytes, 0);

    for (unsigned i = 0; i < ROUNDS * RECORDS; i++) {
        assert_int_equal(fixture_append(fx, fx->log, first++, 1, LEN), 0);
        if (i % RECORDS == 0) {
            fixture_run_durable(fx, fx->log);
        }
    }
    assert_true(fx->store->stats.direct_bytes > (ROUNDS - 2) * RECORDS * (uint64_t)LEN);
    fixture_run_durable(fx, fx->log);
    fixture_crash(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, first);
    fixture_close(fx);
}

/* Fifty kilobytes at a time. Returns how many of them were direct. */
static uint64_t append_some(struct fixture *fx, uint64_t *first)
{
    uint64_t before = fx->store->stats.direct_bytes;
    for (unsigned i = 0; i < ROUNDS; i++) {
        for (unsigned k = 0; k < 5; k++) {
            assert_int_equal(fixture_append(fx, fx->log, (*first)++, 1, LEN), 0);
        }
        fixture_run_durable(fx, fx->log);
    }
    return fx->store->stats.direct_bytes - before;
}

enum { MANY = 2 * DEPTH_MAX };

/* Reports a journal write that took `ns`, with so many bytes in flight and to be written back. */
static void report_writes(struct store *store, unsigned n, uint64_t ns, uint64_t in_flight,
                          uint64_t unwritten)
{
    store->journal->queued += in_flight;
    store->slabs.unwritten_bytes += unwritten;
    for (unsigned i = 0; i < n; i++) {
        direct_journal_wrote(store, ns);
    }
    store->slabs.unwritten_bytes -= unwritten;
    store->journal->queued -= in_flight;
}

/* `ago_ns`: since the last verdict has ended. Returns the length of the new verdict. */
static uint64_t overload(struct fixture *fx, uint64_t ago_ns)
{
    struct store *store = fx->store;
    store->direct.overloaded_until_ns = loop_now_ns(fx->loop) - ago_ns;
    report_writes(store, MANY, NS_PER_S, MIB(1), MIB(8));
    return store->direct.overloaded_ns;
}

static void an_overloaded_disk_is_spared_the_second_copy(void **state)
{
    struct fixture *fx = *state;
    uint64_t first = 1;
    fx->config.direct_writes = true;
    begin_log(fx);
    assert_int_equal(append_some(fx, &first), 0);
    fx->store->direct.overloaded_until_ns = UINT64_MAX;
    assert_true(append_some(fx, &first) > ROUNDS / 2 * 5 * (uint64_t)LEN);
    fx->store->direct.overloaded_until_ns = 0;
    assert_int_equal(append_some(fx, &first), 0);
    fixture_crash(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, first);
    fixture_close(fx);
}

static void only_an_overload_that_returns_at_once_has_a_lasting_effect(void **state)
{
    struct fixture *fx = *state;
    begin_log(fx);
    uint64_t once_ns = overload(fx, 4 * NS_PER_S), last_ns = 0;
    assert_in_range(once_ns, 1, 250 * NS_PER_MS);
    assert_int_equal(overload(fx, 4 * NS_PER_S), once_ns);
    for (unsigned i = 0; i < 10; i++) {
        last_ns = overload(fx, 300 * NS_PER_MS);
    }
    assert_in_range(last_ns, 4 * NS_PER_S, 10 * NS_PER_S);
    assert_int_equal(overload(fx, 4 * NS_PER_S), once_ns);
    fixture_close(fx);
}

static void only_a_slow_journal_beside_lagging_write_back_is_an_overload(void **state)
{
    struct fixture *fx = *state;
    begin_log(fx);
    report_writes(fx->store, MANY, NS_PER_S, MIB(1), 0); /* a queue of reads */
    report_writes(fx->store, MANY, 15 * NS_PER_MS, MIB(4),
                  MIB(8));                                    /* a long queue on a fast disk */
    report_writes(fx->store, MANY, NS_PER_S, KIB(4), MIB(8)); /* little load */
    assert_int_equal(fx->store->direct.overloaded_until_ns, 0);
    report_writes(fx->store, MANY, 15 * NS_PER_MS, MIB(1), MIB(8));
    assert_true(fx->store->direct.overloaded_until_ns > loop_now_ns(fx->loop));
    fixture_close(fx);
}

/* With many partitions, write-back is often behind on a fast disk too. */
static void pauses_of_the_process_are_no_overload(void **state)
{
    struct fixture *fx = *state;
    begin_log(fx);
    for (unsigned pause = 0; pause < 10; pause++) {
        report_writes(fx->store, 1, NS_PER_MS / 2, MIB(1), MIB(8));
        report_writes(fx->store, DEPTH_MAX, 15 * NS_PER_MS, MIB(1), MIB(8));
    }
    assert_int_equal(fx->store->direct.overloaded_until_ns, 0);
    fixture_close(fx);
}

/* Under a steady load, some append always queues behind a direct write. */
static void queued_appends_return_to_the_journal_after_an_overload(void **state)
{
    struct fixture *fx = *state;
    uint64_t first = 1;
    fx->config.direct_writes = true;
    begin_log(fx);
    fx->store->direct.overloaded_until_ns = UINT64_MAX;
    append_some(fx, &first);
    assert_int_equal(fixture_append(fx, fx->log, first++, 1, LEN), 0);
    fx->store->direct.overloaded_until_ns = 0;
    uint64_t direct_bytes = fx->store->stats.direct_bytes;
    assert_false(tail_is_recorded(&fx->log->tail));
    fixture_run_durable(fx, fx->log);
    assert_int_equal(fx->store->stats.direct_bytes, direct_bytes);
    fixture_crash(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, first);
    fixture_close(fx);
}

static bool has_room(struct fixture *fx)
{
    return fx->room;
}

/* Appends large batches until one has to wait. Returns how many there were. */
static unsigned append_until_it_yields(struct fixture *fx, struct log *log, uint64_t first)
{
    struct buf batch = fixture_batch_producer(fx, first, RECORDS, LEN, -1, -1);
    struct log_append append = {
        .batches = buf_bytes(&batch), .leader_epoch = 1, .mode = APPEND_ASSIGN, .log_append_ms = -1
    };
    unsigned n = 0;
    while (log_append(log, &append) == 0) {
        n++;
    }
    assert_true(append.yields);
    buf_release(&batch);
    return n;
}

/* Its segments are too small to be worth a checkpoint. */
static void small_appends_pass_what_the_journal_would_carry(void **state)
{
    struct fixture *fx = *state;
    fx->config.direct_writes = true;
    begin_log(fx);
    struct log_config config = LOG_CONFIG_DEFAULT;
    config.segment_bytes = MIB(8);
    struct log *large = fixture_create(fx, "large", 2, 0, &config);
    fx->store->slabs.budget = MIB(64);
    assert_int_equal(fixture_append(fx, fx->log, 1, 1, 10), 0);
    assert_in_range(append_until_it_yields(fx, large, 0), 1, 15);
    assert_int_equal(fixture_append(fx, fx->log, 2, 1, 10), 0);
    fx->room = false;
    fixture_run(fx, has_room);
    assert_int_equal(fixture_append(fx, large, 0, RECORDS, LEN), 0);
    fixture_run_durable(fx, large);
    fixture_close(fx);
}

static void small_appends_find_room_beside_large_ones(void **state)
{
    struct fixture *fx = *state;
    fx->config.direct_writes = true;
    begin_log(fx);
    fx->store->slabs.budget = MIB(8);
    assert_int_equal(fixture_append(fx, fx->log, 1, 1, 10), 0);
    assert_in_range(append_until_it_yields(fx, fx->log, 2), 1, 5 * MIB(1) / RECORDS / LEN);
    assert_int_equal(fixture_append(fx, fx->log, 2, 1, 10), 0);
    fx->room = false;
    fixture_run(fx, has_room);
    assert_int_equal(fixture_append(fx, fx->log, 2, RECORDS, LEN), 0);
    fixture_close(fx);
}

/* Returns a log whose large append has yielded to `n` small appends. The loop does not run, so the
 * store stays congested. */
static struct log *overtake_large_append(struct fixture *fx, uint64_t n)
{
    fx->config.direct_writes = true;
    begin_log(fx);
    struct log_config config = LOG_CONFIG_DEFAULT;
    config.segment_bytes = MIB(8);
    struct log *large = fixture_create(fx, "large", 2, 0, &config);
    fx->store->slabs.budget = MIB(64);
    append_until_it_yields(fx, large, 0);
    uint64_t refused = fx->store->stats.refused;
    for (uint64_t i = 1; i <= n; i++) {
        assert_int_equal(fixture_append(fx, fx->log, i, 1, 3000), 0);
    }
    assert_int_equal(fx->store->stats.refused, refused);
    return large;
}

static void small_appends_do_not_starve_large_appends(void **state)
{
    struct fixture *fx = *state;
    struct log *large = overtake_large_append(fx, 1000);
    assert_in_range(append_until_it_yields(fx, large, 0), 1, 12); /* a burst of about 1 MiB */
    fixture_close(fx);
}

static void a_follower_yields_too_but_a_paced_copy_does_not(void **state)
{
    struct fixture *fx = *state;
    struct log *large = overtake_large_append(fx, 0);
    struct buf batch = fixture_batch(fx, 0, RECORDS, LEN);
    store_be64(batch.data, (uint64_t)log_end(large));
    store_be32(batch.data + 12, 1); /* the leader epoch */
    struct log_append copy = { .batches = buf_bytes(&batch), .log_append_ms = -1 };
    assert_int_equal(log_append(large, &copy), -EAGAIN);
    copy.is_paced = true;
    assert_int_equal(log_append(large, &copy), 0);
    buf_release(&batch);
    fixture_close(fx);
}

static void small_batches_behind_large_ones_keep_their_order(void **state)
{
    struct fixture *fx = *state;
    uint64_t first = 1;
    fx->config.direct_writes = true;
    begin_log(fx);
    for (unsigned i = 0; i < ROUNDS; i++, first += 2 * RECORDS) {
        assert_int_equal(fixture_append(fx, fx->log, first, RECORDS, LEN), 0);
        assert_int_equal(fixture_append(fx, fx->log, first + RECORDS, RECORDS, 10), 0);
    }
    fixture_run_durable(fx, fx->log);
    assert_true(fx->store->stats.direct_bytes > 0);
    fixture_crash(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, first);
    fixture_close(fx);
}

/* A checkpoint would have to journal all of them. */
static void large_appends_wait_for_a_checkpoint_and_small_ones_do_not(void **state)
{
    struct fixture *fx = *state;
    uint64_t first = 1;
    fx->config.direct_writes = true;
    begin_log(fx);
    for (; first < 3 * MIB(1) / LEN; first += RECORDS) {
        assert_int_equal(fixture_append(fx, fx->log, first, RECORDS, LEN), 0);
    }
    uint64_t n = fx->store->stats.checkpoints;
    checkpoint_start(fx->store);
    assert_null(fx->store->checkpoints.running);
    assert_int_equal(fixture_append(fx, fx->log, first++, 1, 10), 0);
    assert_int_equal(fx->store->stats.refused, 0);
    assert_int_equal(fixture_append(fx, fx->log, first, RECORDS, LEN), 0); /* until there is room */
    assert_int_equal(fx->store->stats.refused, 1);
    assert_true(fx->store->stats.checkpoints > n || fx->store->checkpoints.running != NULL);
    fixture_run_durable(fx, fx->log);
    fixture_crash(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, first + RECORDS);
    fixture_close(fx);
}

/* Appends a megabyte. It must not delay others in the journal: while it waits, small
 * appends go on. Returns how often it waited. */
static unsigned append_beside(struct fixture *fx, struct log *small, uint64_t first)
{
    unsigned n = 0;
    struct buf batch = fixture_batch(fx, first, 10 * RECORDS, LEN);
    struct log_append append = {
        .batches = buf_bytes(&batch), .leader_epoch = 1, .mode = APPEND_ASSIGN, .log_append_ms = -1
    };
    for (int error; fx->room = false, (error = log_append(fx->log, &append)) != 0;) {
        assert_int_equal(error, -EAGAIN);
        if (append.yields) {
            uint64_t refused = fx->store->stats.refused;
            assert_int_equal(fixture_append(fx, small, first, 1, 10), 0);
            assert_int_equal(fx->store->stats.refused, refused);
            n += fx->store->direct.draining_since_ns == 0; /* no checkpoint is about to begin */
        }
        fixture_run(fx, has_room);
    }
    buf_release(&batch);
    return n;
}

static void where_a_segment_ends_large_appends_let_small_ones_go_first(void **state)
{
    enum { SEGMENT = 64 * 1024 * 1024, BATCH = 10 * RECORDS * LEN };
    struct fixture *fx = *state;
    struct log_config config = LOG_CONFIG_DEFAULT;
    uint64_t first = 1, n_waits = 0;
    config.segment_bytes = SEGMENT;
    fx->config.direct_writes = true;
    begin_log(fx);
    log_configure(fx->log, &config);
    struct log *small = fixture_create(fx, "small", 2, 0, &config);
    while (fx->log->end < (SEGMENT / BATCH + 10) * 10 * RECORDS) {
        assert_int_equal(fixture_append(fx, small, first, 1, 10), 0);
        fixture_run_durable(fx, small);
        for (unsigned i = 0; i < 3; i++, first += 10 * RECORDS) {
            n_waits += append_beside(fx, small, first);
        }
    }
    assert_int_equal(fx->log->n_segments, 2);
    assert_true(n_waits > 0);
    fixture_crash(fx);
    fixture_open(fx);
    assert_null(log_damage(fx->log));
    fixture_close(fx);
}

/* The roll would put the segment's unrecorded direct appends into the journal. */
static void an_append_that_would_roll_waits_for_the_direct_writes(void **state)
{
    struct fixture *fx = *state;
    fx->config.direct_writes = true;
    begin_log(fx);
    log_configure(fx->log, &LOG_CONFIG_DEFAULT);
    assert_int_equal(fixture_append(fx, fx->log, 1, RECORDS, LEN), 0);
    uint64_t room = fx->log->config.segment_bytes - log_last_segment(fx->log)->bytes;
    assert_false(direct_must_yield(fx->log, room));
    assert_true(direct_must_yield(fx->log, room + 1));
    fixture_run_durable(fx, fx->log);
    assert_false(direct_must_yield(fx->log, room + 1));
    fixture_close(fx);
}

/* As it is in a large cluster, whose image takes a while. */
static void large_appends_do_not_wait_long_for_a_checkpoint(void **state)
{
    enum { BATCH = 10 * RECORDS };
    struct fixture *fx = *state;
    struct log_config config = LOG_CONFIG_DEFAULT;
    uint64_t first = 1, n_waits = 0;
    config.segment_bytes = MIB(64);
    fx->config.direct_writes = true;
    fx->config.tail_bytes = MIB(32); /* so none waits for segment writes that lag behind */
    begin_log(fx);
    log_configure(fx->log, &config);
    struct log *small = fixture_create(fx, "small", 2, 0, &config);
    log_last_segment(fx->log)->first_timestamp -= config.segment_ms; /* it is full now */
    fx->store->checkpoints.next_ns = loop_now_ns(fx->loop) + 3600 * NS_PER_S;
    for (; first < 10 * BATCH; first += BATCH) {
        assert_int_equal(fixture_append(fx, small, first, 1, 10), 0);
        fixture_run_durable(fx, small);
        n_waits += append_beside(fx, small, first);
    }
    assert_int_equal(fx->log->n_segments, 2);
    assert_int_equal(n_waits, 1);
    fixture_crash(fx);
}

static void a_follower_waits_where_a_segment_begins(void **state)
{
    struct fixture *fx = *state;
    struct log_config config = LOG_CONFIG_DEFAULT;
    fx->config.direct_writes = true;
    begin_log(fx);
    log_configure(fx->log, &config);
    log_last_segment(fx->log)->first_timestamp -= config.segment_ms; /* it is full now */
    for (int64_t base = 1; base <= 1 + 2 * RECORDS; base += RECORDS) {
        bool begins = base == 1, is_known = base > 1 + RECORDS;
        int error = fixture_follow(fx, fx->log, base, 1, (uint64_t)base, RECORDS, LEN);
        assert_int_equal(error, begins || is_known ? 0 : -EAGAIN);
        if (error != 0) {
            fx->room = false;
            fixture_run(fx, has_room);
            assert_int_equal(fixture_follow(fx, fx->log, base, 1, (uint64_t)base, RECORDS, LEN), 0);
        }
    }
    assert_int_equal(fx->log->n_segments, 2);
    fixture_crash(fx);
}

static bool cut_is_durable(struct fixture *fx)
{
    return journal_durable_lsn(fx->store->journal) >= log_last_segment(fx->log)->begun_lsn;
}

/* Until it knows the segment, the journal carries everything: a second one would only cost. */
static void one_checkpoint_is_enough_for_a_new_segment(void **state)
{
    struct fixture *fx = *state;
    uint64_t first = 0;
    fx->config.direct_writes = true;
    fx->config.direct_bytes = KIB(4);
    fx->config.checkpoint_idle_ns = 3600 * NS_PER_S;
    fixture_open(fx);
    assert_int_equal(fixture_append(fx, fx->log, first, RECORDS, LEN), 0);
    assert_true(fx->store->checkpoints.requested_soon);
    checkpoint_start(fx->store);
    assert_non_null(fx->store->checkpoints.running);
    first += RECORDS;
    timer_cancel(&fx->store->direct.timeout); /* the append does not wait for the checkpoint */
    assert_int_equal(fixture_append(fx, fx->log, first, RECORDS, LEN), 0);
    assert_false(fx->store->checkpoints.requested_soon);
    fixture_run(fx, checkpoint_is_over);
    append_rounds(fx, first + RECORDS);
    assert_false(fx->store->checkpoints.requested_soon);
    assert_true(fx->store->stats.direct_bytes > 0);
    fixture_close(fx);
}

/* A log whose last record in the journal cuts it in the midst of its third batch. The one that says
 * where that batch begins is not written yet. `known`: a checkpoint has all that was cut off. */
static void cut_and_crash(struct fixture *fx, bool known)
{
    uint64_t first = 1;
    for (unsigned i = 0; i < 3; i++, first += RECORDS) {
        assert_int_equal(fixture_append(fx, fx->log, first, RECORDS, LEN), 0);
    }
    fixture_run_durable(fx, fx->log);
    assert_int_equal(fixture_append(fx, fx->log, first, 1, 10), 0);
    struct log *other = fixture_create(fx, "other", 9, 0, &LOG_CONFIG_DEFAULT);
    for (unsigned i = 0; log_memory_start(fx->log) <= (int64_t)first; i++) {
        assert_int_equal(fixture_append(fx, other, i, 1, 10 * LEN), 0);
        fixture_run_ms(fx, 1);
    }
    if (known) {
        checkpoint_start(fx->store);
        fixture_run(fx, checkpoint_is_over);
    }
    assert_int_equal(log_truncate(fx->log, 1 + RECORDS + RECORDS / 2, fixture_done, fx), 0);
    fixture_run(fx, cut_is_durable);
    fixture_crash(fx);
    fx->done = false;
}

/* What followed the direct appends must not seem to continue after what is left of them. */
static void a_truncation_among_direct_appends_leaves_no_gap(void **state)
{
    struct fixture *fx = *state;
    fx->config.direct_writes = true;
    fx->config.tail_bytes = MIB(1);
    begin_log(fx);
    cut_and_crash(fx, false);
    fixture_open(fx);
    assert_int_equal(log_end(fx->log), 1 + RECORDS);
    fixture_expect(fx, fx->log, 0, 0, 1 + RECORDS);
    fixture_close(fx);
}

static void leave_two_batches(struct fixture *fx)
{
    char *path = mem_sprintf("%s/t-0/00000000000000000000.log", fx->dir);
    struct buf content = { 0 };
    struct batch b;
    size_t len = 0;
    assert_int_equal(file_load(path, MIB(64), &content), 0);
    for (unsigned i = 0; i < 2; i++, len += b.raw.len) {
        struct bytes rest = bytes_part(buf_bytes(&content), len, content.len - len);
        assert_int_equal(batch_parse(rest, &b), KAFKA_NONE);
    }
    assert_int_equal(truncate(path, (off_t)len), 0);
    buf_release(&content);
    free(path);
}

/* The crash came when the file was cut already: the log ends there, and not where it was to be
 * cut. */
static void a_file_that_is_cut_already_leaves_no_gap(void **state)
{
    struct fixture *fx = *state;
    fx->config.tail_bytes = MIB(1);
    begin_log(fx);
    cut_and_crash(fx, true);
    leave_two_batches(fx);
    fixture_open(fx);
    assert_int_equal(log_end(fx->log), 1 + RECORDS);
    fixture_expect(fx, fx->log, 0, 0, 1 + RECORDS);
    fixture_close(fx);
}

/* The journal still describes them, but its later truncation explains their absence (P5). */
static void direct_appends_that_were_cut_from_the_file_are_no_damage(void **state)
{
    struct fixture *fx = *state;
    fx->config.direct_writes = true;
    begin_log(fx);
    append_rounds(fx, 1);
    assert_int_equal(log_truncate(fx->log, 1 + RECORDS, fixture_done, fx), 0);
    fixture_run_done(fx);
    fixture_crash(fx);
    leave_two_batches(fx);
    fixture_open(fx);
    assert_null(log_damage(fx->log));
    fixture_expect(fx, fx->log, 0, 0, 1 + RECORDS);
    fixture_close(fx);
}

/* A replay of the truncation would remove such an append from the file (P4). */
static void no_append_is_direct_until_a_checkpoint_covers_the_truncation(void **state)
{
    struct fixture *fx = *state;
    fx->config.direct_writes = true;
    begin_log(fx);
    fx->store->checkpoints.next_ns = loop_now_ns(fx->loop) + 3600 * NS_PER_S;
    append_rounds(fx, 1);
    assert_int_equal(log_truncate(fx->log, 1 + RECORDS, fixture_done, fx), 0);
    fixture_run_done(fx);
    uint64_t direct_bytes = fx->store->stats.direct_bytes;
    append_rounds(fx, 1 + RECORDS);
    assert_int_equal(fx->store->stats.direct_bytes, direct_bytes);
    fixture_crash(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, 1 + (1 + ROUNDS) * RECORDS);
    fixture_close(fx);
}

static uint16_t newest_version(const struct fixture *fx)
{
    struct list *last = list_last(&fx->store->journal->used);
    return (uint16_t)container_of(last, struct journal_chunk, link)->version;
}

/* An older release would find in the journal what it does not know. */
static void nothing_is_direct_before_it_is_allowed(void **state)
{
    struct fixture *fx = *state;
    begin_log(fx);
    assert_true(append_rounds(fx, 1) > ROUNDS * RECORDS * (uint64_t)LEN);
    assert_int_equal(fx->store->stats.direct_bytes, 0);
    assert_int_equal(newest_version(fx), JOURNAL_VERSION_NO_DIRECT);

    store_allow_direct_appends(fx->store);
    uint64_t first = 1 + ROUNDS * RECORDS;
    while (newest_version(fx) == JOURNAL_VERSION_NO_DIRECT) { /* until there is a free chunk */
        assert_int_equal(fixture_append(fx, fx->log, first++, 1, 10), 0);
        fixture_run_durable(fx, fx->log);
    }
    append_rounds(fx, first);
    assert_true(fx->store->stats.direct_bytes > 0);
    fixture_crash(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, first + ROUNDS * RECORDS);
    fixture_close(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(large_batches_are_written_once),
        BOTH_BACKENDS(smaller_batches_are_written_once_when_many_are_under_way),
        BOTH_BACKENDS(an_overloaded_disk_is_spared_the_second_copy),
        BOTH_BACKENDS(only_an_overload_that_returns_at_once_has_a_lasting_effect),
        BOTH_BACKENDS(only_a_slow_journal_beside_lagging_write_back_is_an_overload),
        BOTH_BACKENDS(pauses_of_the_process_are_no_overload),
        BOTH_BACKENDS(queued_appends_return_to_the_journal_after_an_overload),
        BOTH_BACKENDS(small_appends_pass_what_the_journal_would_carry),
        BOTH_BACKENDS(small_appends_find_room_beside_large_ones),
        BOTH_BACKENDS(small_appends_do_not_starve_large_appends),
        BOTH_BACKENDS(a_follower_yields_too_but_a_paced_copy_does_not),
        BOTH_BACKENDS(small_batches_behind_large_ones_keep_their_order),
        BOTH_BACKENDS(large_appends_wait_for_a_checkpoint_and_small_ones_do_not),
        BOTH_BACKENDS(where_a_segment_ends_large_appends_let_small_ones_go_first),
        BOTH_BACKENDS(an_append_that_would_roll_waits_for_the_direct_writes),
        BOTH_BACKENDS(a_follower_waits_where_a_segment_begins),
        BOTH_BACKENDS(large_appends_do_not_wait_long_for_a_checkpoint),
        BOTH_BACKENDS(one_checkpoint_is_enough_for_a_new_segment),
        BOTH_BACKENDS(a_truncation_among_direct_appends_leaves_no_gap),
        BOTH_BACKENDS(a_file_that_is_cut_already_leaves_no_gap),
        BOTH_BACKENDS(direct_appends_that_were_cut_from_the_file_are_no_damage),
        BOTH_BACKENDS(no_append_is_direct_until_a_checkpoint_covers_the_truncation),
        BOTH_BACKENDS(nothing_is_direct_before_it_is_allowed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
