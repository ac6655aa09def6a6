/* Several journal groups in flight: the order of their reports, what recovery makes of a gap, and
 * the choice of the depth. The journal's writes are held back here, and completed by hand. */
#include "store_fixture.h"

#include "storage/checkpoint/checkpoint.h"
#include "storage/journal/internal.h"

#include <chronik/io/offload.h>
#include <chronik/io/pool.h>

enum { HELD_MAX = 64, RECORDS = 2 };

static struct held_write {
    struct disk_request *req;
    struct file *file;
    const struct iovec *iov;
    unsigned n;
    uint64_t at;
    disk_done *done;
} held[HELD_MAX];

static unsigned n_held;
static bool holding, direct;

void __real_disk_write(struct loop *loop, struct disk_request *req, struct file *file,
                       const struct iovec *iov, unsigned n, uint64_t at, disk_done *done);
__typeof__(__real_disk_write) __wrap_disk_write;
__typeof__(file_is_direct) __wrap_file_is_direct;

static bool is_journal(const struct iovec *iov)
{
    return iov->iov_len >= JOURNAL_BLOCK &&
           (memcmp(iov->iov_base, "CKgr", 4) == 0 || memcmp(iov->iov_base, "CHRONIKJ", 8) == 0);
}

void __wrap_disk_write(struct loop *loop, struct disk_request *req, struct file *file,
                       const struct iovec *iov, unsigned n, uint64_t at, disk_done *done)
{
    if (holding && is_journal(iov)) {
        assert_true(n_held < HELD_MAX);
        held[n_held++] = (struct held_write){ req, file, iov, n, at, done };
    } else {
        __real_disk_write(loop, req, file, iov, n, at, done);
    }
}

/* The tests do not depend on the file system that they run on. */
bool __wrap_file_is_direct(const struct file *file)
{
    (void)file;
    return direct;
}

static void complete(unsigned i)
{
    uint64_t at = held[i].at;
    for (const struct iovec *iov = held[i].iov; iov < held[i].iov + held[i].n; iov++) {
        assert_int_equal(file_write_at(held[i].file, iov->iov_base, iov->iov_len, at), 0);
        at += iov->iov_len;
    }
    held[i].done(held[i].req, 0);
}

static void fail_write(unsigned i)
{
    held[i].done(held[i].req, -EIO);
}

/* Appends one batch in a turn of its own. Record ids equal offsets. */
static void append_in_a_turn(struct fixture *fx, size_t len)
{
    uint64_t first = (uint64_t)log_end(fx->log);
    assert_int_equal(fixture_append(fx, fx->log, first, RECORDS, len), 0);
    fixture_run_ms(fx, 1);
}

/* Opens a store with one durable batch, and holds back the writes of `n` more. */
static struct fixture *begin(void **state, unsigned n)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = fx->config.checkpoint_max_ns = 3600 * NS_PER_S;
    fx->config.direct_bytes = MIB(1);
    fixture_open(fx);
    append_in_a_turn(fx, 30);
    fixture_run_durable(fx, fx->log);
    holding = true;
    for (unsigned i = 0; i < n; i++) {
        append_in_a_turn(fx, 30);
    }
    return fx;
}

static int set_up(void **state)
{
    n_held = 0;
    holding = false;
    direct = true;
    fixture_set_up_threads(state);
    ((struct fixture *)*state)->config.concurrent_writes = true;
    ((struct fixture *)*state)->config.journal_bytes_max = MIB(1);
    ((struct fixture *)*state)->config.journal_depth = 4;
    return 0;
}

static void restart(struct fixture *fx)
{
    holding = false;
    fixture_crash(fx);
    fixture_open(fx);
}

static void groups_are_reported_in_order(void **state)
{
    struct fixture *fx = begin(state, 6);
    assert_int_equal(n_held, 4);
    complete(3);
    complete(1);
    fixture_run_ms(fx, 1);
    assert_int_equal(n_held, 4);
    assert_int_equal(log_durable_end(fx->log), RECORDS);
    assert_true(store_write_pending_ns(fx->store) >= 6 * NS_PER_MS); /* of the oldest */
    complete(0);
    assert_int_equal(log_durable_end(fx->log), 3 * RECORDS);
    fixture_run_ms(fx, 1);
    assert_int_equal(n_held, 5); /* the two that waited share a group */
    complete(4);
    complete(2);
    assert_int_equal(log_durable_end(fx->log), 7 * RECORDS);
    restart(fx);
    fixture_expect(fx, fx->log, 0, 0, 7 * RECORDS);
    fixture_crash(fx);
}

/* Holds back a group without appends, and then appends twice. */
static struct fixture *append_behind_a_watermark(void **state)
{
    ((struct fixture *)*state)->config.journal_depth = 1;
    struct fixture *fx = begin(state, 0);
    const struct journal_record record = { .kind = JOURNAL_EPOCH,
                                           .topic_id = fx->log->topic_id,
                                           .epoch = JOURNAL_NO_EPOCH };
    for (unsigned i = 0; i < 2; i++) {
        struct journal_position position;
        journal_add(fx->store->journal, &record, &position);
        fixture_run_ms(fx, 1);
        assert_int_equal(n_held, 1);
    }
    append_in_a_turn(fx, 30);
    append_in_a_turn(fx, 30);
    holding = false;
    return fx;
}

static void an_append_does_not_wait_for_a_group_without_appends(void **state)
{
    struct fixture *fx = append_behind_a_watermark(state);
    assert_int_equal(n_held, 2);
    complete(1);
    assert_int_equal(log_durable_end(fx->log), RECORDS);
    complete(0);
    assert_int_equal(log_durable_end(fx->log), 2 * RECORDS);
    fixture_run_durable(fx, fx->log);
    restart(fx);
    fixture_expect(fx, fx->log, 0, 0, 3 * RECORDS);
    fixture_crash(fx);
}

static void a_buffered_append_waits_for_a_group_without_appends(void **state)
{
    direct = false;
    struct fixture *fx = append_behind_a_watermark(state);
    assert_int_equal(n_held, 1);
    complete(0);
    fixture_crash(fx);
}

static void expect_one_at_a_time(void **state)
{
    struct fixture *fx = begin(state, 3);
    assert_int_equal(n_held, 1);
    holding = false;
    complete(0);
    fixture_crash(fx);
}

static void an_older_format_has_one_group_in_flight(void **state)
{
    ((struct fixture *)*state)->config.concurrent_writes = false;
    expect_one_at_a_time(state);
}

static void buffered_writes_have_one_group_in_flight(void **state)
{
    direct = false;
    expect_one_at_a_time(state);
}

/* The second of three writes fails; the others reach the disk. */
static struct fixture *leave_a_gap(void **state)
{
    struct fixture *fx = begin(state, 3);
    complete(2);
    complete(0);
    fail_write(1);
    assert_true(fx->failed);
    assert_int_equal(log_durable_end(fx->log), 2 * RECORDS);
    assert_int_equal(journal_durable_lsn(fx->store->journal), fx->log->owner.lsn - 2);
    restart(fx);
    return fx;
}

static void a_gap_among_pending_groups_is_a_torn_tail(void **state)
{
    struct fixture *fx = leave_a_gap(state);
    assert_false(store_recovery(fx->store)->damaged);
    fixture_expect(fx, fx->log, 0, 0, 2 * RECORDS);
    fixture_crash(fx);
}

/* The next process writes a group of the same length and LSN as the missing one. */
static void a_group_after_a_gap_never_comes_back(void **state)
{
    struct fixture *fx = leave_a_gap(state);
    append_in_a_turn(fx, 30);
    fixture_run_durable(fx, fx->log);
    restart(fx);
    assert_false(store_recovery(fx->store)->damaged);
    fixture_expect(fx, fx->log, 0, 0, 3 * RECORDS);
    fixture_crash(fx);
}

static void a_gap_that_a_later_group_knew_to_be_durable_is_damage(void **state)
{
    struct fixture *fx = begin(state, 2);
    held[0].done(held[0].req, 0); /* the disk loses it */
    append_in_a_turn(fx, 30);
    complete(1);
    complete(2);
    restart(fx);
    assert_true(store_recovery(fx->store)->damaged);
    fixture_crash(fx);
}

static bool has_a_free_chunk(struct fixture *fx)
{
    return fx->store->journal->n_free > 0;
}

static void a_chunk_is_begun_when_all_groups_are_durable(void **state)
{
    struct fixture *fx = begin(state, 0);
    struct journal *journal = fx->store->journal;
    fixture_run(fx, has_a_free_chunk);
    for (;;) {
        unsigned before = n_held;
        append_in_a_turn(fx, 12000);
        if (n_held == before) {
            break;
        }
        assert_int_not_equal(held[n_held - 1].at, 0);
        if (n_held > 1) {
            complete(n_held - 2);
        }
    }
    assert_true(journal->at + 24000 > current_chunk(journal)->bytes);
    complete(n_held - 1);
    fixture_run_ms(fx, 1);
    assert_int_equal(held[n_held - 1].at, 0);
    holding = false;
    complete(n_held - 1);
    fixture_run_durable(fx, fx->log);
    fixture_crash(fx);
}

static bool checkpoint_is_saved(struct fixture *fx)
{
    return fx->store->stats.checkpoints > 0;
}

static void a_checkpoint_waits_for_every_group_before_it(void **state)
{
    struct fixture *fx = begin(state, 2);
    complete(1);
    checkpoint_start(fx->store);
    fixture_run_ms(fx, 50);
    assert_false(checkpoint_is_saved(fx));
    holding = false;
    complete(0);
    fixture_run(fx, checkpoint_is_saved);
    fixture_crash(fx);
}

/* ---- sealing on a thread ----------------------------------------------------------------------*/

static disk_fill *held_seal;

__typeof__(disk_fill_and_write) __real_disk_fill_and_write, __wrap_disk_fill_and_write;

void __wrap_disk_fill_and_write(struct loop *loop, struct disk_request *req, struct file *file,
                                const struct iovec *iov, unsigned n, uint64_t at, disk_fill *fill,
                                disk_done *done)
{
    if (holding && fill != NULL) { /* lld also wraps the call within disk_write() */
        assert_true(held_seal == NULL && n_held < HELD_MAX);
        held_seal = fill;
        held[n_held++] = (struct held_write){ req, file, iov, n, at, done };
    } else {
        __real_disk_fill_and_write(loop, req, file, iov, n, at, fill, done);
    }
}

/* A large group waits for its thread, and a small group after it is being written. */
static struct fixture *begin_with_a_seal(void **state)
{
    struct fixture *fx = *state;
    held_seal = NULL;
    fx->config.journal_bytes_max = MIB(16); /* for large groups */
    loop_reserve_threads(fx->loop, NULL, 0, 1);
    offload_configure(fx->loop, 1, true);
    begin(state, 0);
    append_in_a_turn(fx, OFFLOAD_BYTES_MIN / RECORDS);
    assert_non_null(held_seal);
    append_in_a_turn(fx, 30);
    assert_int_equal(n_held, 2);
    return fx;
}

static void a_group_that_is_sealed_on_a_thread_keeps_its_place(void **state)
{
    struct fixture *fx = begin_with_a_seal(state);
    complete(1);
    assert_int_equal(log_durable_end(fx->log), RECORDS);
    assert_true(held[0].at < held[1].at);
    held_seal(held[0].req);
    complete(0);
    assert_int_equal(log_durable_end(fx->log), 3 * RECORDS);
    restart(fx);
    assert_false(store_recovery(fx->store)->damaged);
    fixture_expect(fx, fx->log, 0, 0, 3 * RECORDS);
    fixture_crash(fx);
}

static void a_failed_journal_does_not_report_a_group_that_is_sealed_later(void **state)
{
    struct fixture *fx = begin_with_a_seal(state);
    fail_write(1);
    assert_true(journal_is_writing(fx->store->journal));
    held_seal(held[0].req);
    complete(0);
    assert_false(journal_is_writing(fx->store->journal));
    assert_int_equal(log_durable_end(fx->log), RECORDS);
    restart(fx);
    fixture_expect(fx, fx->log, 0, 0, 2 * RECORDS);
    fixture_crash(fx);
}

/* ---- the tuner --------------------------------------------------------------------------------*/

/* Returns the depth that is used most on a disk where appends wait `wait_us[depth]`. */
static unsigned tune(struct depth_tuner *tuner, const uint64_t wait_us[DEPTH_MAX + 1])
{
    enum { GROUPS = 20000 };
    unsigned used[DEPTH_MAX + 1] = { 0 };
    for (unsigned i = 0; i < GROUPS; i++) {
        used[tuner->depth]++;
        depth_tuner_observe(tuner, 3, 3 * 1000 * wait_us[tuner->depth]);
    }
    assert_true(used[tuner->settled] > GROUPS / 4 * 3);
    return tuner->settled;
}

static void the_depth_follows_the_disk(void **state)
{
    struct depth_tuner tuner;
    (void)state;
    depth_tuner_init(&tuner);
    assert_int_equal(tune(&tuner, (uint64_t[9]){ [1] = 900, [2] = 600, [4] = 400, [8] = 300 }), 8);
    assert_int_equal(tune(&tuner, (uint64_t[9]){ [1] = 900, [2] = 600, [4] = 400, [8] = 390 }), 4);
    assert_int_equal(tune(&tuner, (uint64_t[9]){ [1] = 300, [2] = 400, [4] = 600, [8] = 900 }), 1);
    assert_int_equal(tune(&tuner, (uint64_t[9]){ [1] = 400, [2] = 300, [4] = 400, [8] = 500 }), 2);
    assert_int_equal(tune(&tuner, (uint64_t[9]){ [1] = 300, [2] = 300, [4] = 300, [8] = 300 }), 1);
}

/* Every third trial at a greater depth loses. */
static void two_lucky_trials_do_not_raise_the_depth(void **state)
{
    struct depth_tuner tuner;
    unsigned n_trials = 0;
    (void)state;
    depth_tuner_init(&tuner);
    while (n_trials < 30) {
        bool in_trial = tuner.depth > 1;
        depth_tuner_observe(&tuner, 1, in_trial && n_trials % 3 < 2 ? 500 : 1000);
        n_trials += in_trial && tuner.depth == 1;
        assert_int_equal(tuner.settled, 1);
    }
}

#define WITH_STORE(test) cmocka_unit_test_setup_teardown(test, set_up, fixture_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_STORE(groups_are_reported_in_order),
        WITH_STORE(an_append_does_not_wait_for_a_group_without_appends),
        WITH_STORE(a_buffered_append_waits_for_a_group_without_appends),
        WITH_STORE(an_older_format_has_one_group_in_flight),
        WITH_STORE(buffered_writes_have_one_group_in_flight),
        WITH_STORE(a_gap_among_pending_groups_is_a_torn_tail),
        WITH_STORE(a_group_after_a_gap_never_comes_back),
        WITH_STORE(a_gap_that_a_later_group_knew_to_be_durable_is_damage),
        WITH_STORE(a_chunk_is_begun_when_all_groups_are_durable),
        WITH_STORE(a_checkpoint_waits_for_every_group_before_it),
        WITH_STORE(a_group_that_is_sealed_on_a_thread_keeps_its_place),
        WITH_STORE(a_failed_journal_does_not_report_a_group_that_is_sealed_later),
        cmocka_unit_test(the_depth_follows_the_disk),
        cmocka_unit_test(two_lucky_trials_do_not_raise_the_depth),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
