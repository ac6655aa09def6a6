/* Numbers and sizes of a store that begin just below a power of two, and pass it. */
#include "store_fixture.h"

#include "storage/checkpoint/checkpoint_format.h"
#include "storage/journal/internal.h"

static bool is_checkpointed(struct fixture *fx)
{
    return !fx->store->checkpoints.wanted && fx->store->checkpoints.running == NULL;
}

static void checkpoint(struct fixture *fx)
{
    checkpoint_request(fx->store);
    fixture_run(fx, is_checkpointed);
}

/* Appends records whose ids are their offsets, each in a group of its own. */
static void append_each(struct fixture *fx, unsigned n, size_t len)
{
    for (unsigned i = 0; i < n; i++) {
        assert_int_equal(fixture_append(fx, fx->log, (uint64_t)log_end(fx->log), 1, len), 0);
        fixture_run_durable(fx, fx->log);
    }
}

static void crash_and_expect(struct fixture *fx, int64_t from, size_t n)
{
    fixture_crash(fx);
    assert_int_equal(fixture_just_open(fx), 0);
    fx->log = store_find(fx->store, &fx->topic, 0);
    assert_null(log_damage(fx->log));
    fixture_expect(fx, fx->log, from, (uint64_t)from, n);
}

static void set_checkpoint_lsn(struct fixture *fx, uint64_t lsn)
{
    struct buf file = fixture_load(fx, CHECKPOINT_FILE);
    struct image_head head;
    assert_int_equal(image_open(&file, &head), 0);
    head.lsn = head.durable_lsn = lsn;
    image_seal(&file, &head, 1);
    fixture_save(fx, CHECKPOINT_FILE, &file);
    buf_release(&file);
}

static void groups_chunks_and_checkpoints_pass_31_32_and_63_bits(void **state)
{
    static const unsigned BITS[] = { 31, 32, 63 };
    struct fixture *fx = *state;
    fx->config.journal_chunk_bytes = KIB(128);
    fixture_open(fx);
    for (size_t i = 0; i < countof(BITS); i++) {
        uint64_t limit = UINT64_C(1) << BITS[i];
        fixture_close(fx);
        set_checkpoint_lsn(fx, limit - 20);
        fixture_open(fx);
        fx->store->journal->next_number = limit - 1;
        struct tail *tail = &fx->log->tail;
        tail->first = tail->written = tail->recorded = tail->end = limit - 20;
        append_each(fx, 40, 10000);
        assert_true(fx->store->journal->next_number > limit);
        crash_and_expect(fx, 0, (size_t)log_end(fx->log));
        checkpoint(fx);
        assert_true(fx->store->checkpoints.saved_lsn > limit);
        append_each(fx, 1, 10);
        crash_and_expect(fx, 0, (size_t)log_end(fx->log));
    }
    fixture_close(fx);
}

/* A hole in the file stands for the first 2 GiB. */
static void a_segment_rolls_before_its_size_passes_31_bits(void **state)
{
    struct fixture *fx = *state;
    struct log_config config = LOG_CONFIG_DEFAULT;
    config.segment_bytes = GIB(8);
    fixture_open(fx);
    log_configure(fx->log, &config);
    append_each(fx, 1, 10000);
    checkpoint(fx);
    struct segment *segment = log_last_segment(fx->log);
    segment->bytes = segment->written = INT32_MAX - 45000;
    append_each(fx, 2, 10000);
    checkpoint(fx);
    append_each(fx, 4, 10000);
    crash_and_expect(fx, 5, 2);
    assert_int_equal(fx->log->n_segments, 2);
    assert_in_range(fx->log->segments[0]->bytes, INT32_MAX - 10000, INT32_MAX);
    fixture_expect(fx, fx->log, 4, 4, 3);
    fixture_close(fx);
}

static void a_segment_rolls_before_its_offsets_pass_31_bits(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    append_each(fx, 1, 5000);
    assert_int_equal(fixture_follow(fx, fx->log, INT32_MAX - 1, 1, INT32_MAX - 1, 1, 5000), 0);
    append_each(fx, 3, 5000);
    crash_and_expect(fx, INT32_MAX - 1, 4);
    assert_int_equal(log_last_segment(fx->log)->base, INT32_MAX + INT64_C(1));
    fixture_close(fx);
}

static void the_count_of_truncations_wraps(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    fx->log->n_truncations = UINT32_MAX;
    append_each(fx, 10, 5000);
    checkpoint_start(fx->store);
    assert_int_equal(log_truncate(fx->log, 5, fixture_done, fx), 0);
    fixture_run_done(fx);
    append_each(fx, 2, 5000);
    crash_and_expect(fx, 0, 7);
    fixture_close(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(groups_chunks_and_checkpoints_pass_31_32_and_63_bits),
        BOTH_BACKENDS(a_segment_rolls_before_its_size_passes_31_bits),
        BOTH_BACKENDS(a_segment_rolls_before_its_offsets_pass_31_bits),
        BOTH_BACKENDS(the_count_of_truncations_wraps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
