/* Prefetching: a sequential reader finds its next piece in memory, and never a wrong one. */
#include "store_fixture.h"

#include "storage/internal.h"

#define SEGMENT "t-0/00000000000000000000.log"

enum { BATCHES = 6, VALUE_LEN = 150 * 1024 }; /* one record in a batch, one batch in a read */

static bool is_alone(struct fixture *fx)
{
    return store_is_alone(fx->store);
}

static bool has_no_reads(struct fixture *fx)
{
    return fx->store->reads == 0;
}

static bool has_no_pieces(struct fixture *fx)
{
    return fx->store->prefetches[0].log == NULL && fx->store->prefetches[1].log == NULL;
}

static struct log_read read_from(int64_t offset)
{
    return (struct log_read){
        .offset = offset, .below = INT64_MAX, .max_bytes = VALUE_LEN + 1000, .prefetches = true
    };
}

static int read_batch(struct fixture *fx, int64_t offset)
{
    struct log_read read = read_from(offset);
    int error = fixture_read_once(fx, fx->log, &read);
    if (error == 0) {
        struct batch batch;
        assert_int_equal(batch_parse(read.batches.slices[0].bytes, &batch), KAFKA_NONE);
        assert_true(batch_crc_ok(&batch));
        assert_int_equal(batch.base_offset, offset);
        assert_int_equal(read.next, offset + 1);
    }
    chain_release(&read.batches);
    return error;
}

/* Leaves all batches in a segment, and none in the tail. */
static void fill(struct fixture *fx)
{
    fixture_open(fx);
    for (unsigned i = 0; i < BATCHES; i++) {
        assert_int_equal(fixture_append(fx, fx->log, i, 1, VALUE_LEN), 0);
        fixture_run_durable(fx, fx->log);
    }
    fixture_close(fx);
    fixture_open(fx);
    fixture_run(fx, is_alone);
}

static void keep_piece(struct timer *expiry)
{
    (void)expiry;
}

static void second_read_done(struct log_read *read, int error)
{
    struct fixture *fx = read->arg;
    assert_int_equal(error, 0);
    assert_false(has_no_pieces(fx));
    timer_init(&fx->store->prefetches[0].expiry, fx->loop, keep_piece);
    chain_release(&read->batches);
}

/* The second read in sequence starts a prefetch. Its piece stays, however slow the test is. */
static void prefetch_offset_2(struct fixture *fx)
{
    struct log_read second = read_from(1);
    second.done = second_read_done;
    second.arg = fx;
    assert_int_equal(read_batch(fx, 0), 0);
    assert_true(has_no_pieces(fx));
    assert_int_equal(log_read(fx->log, &second), -EINPROGRESS);
    fixture_run(fx, has_no_reads);
}

static void a_sequential_reader_is_served_from_memory(void **state)
{
    struct fixture *fx = *state;
    struct log_read read = read_from(2);
    fill(fx);
    prefetch_offset_2(fx);
    assert_int_equal(log_read(fx->log, &read), 0);
    assert_int_equal(read.next, 3);
    chain_release(&read.batches);
    for (int64_t offset = 3; offset < BATCHES; offset++) {
        assert_int_equal(read_batch(fx, offset), 0);
    }
    assert_true(has_no_pieces(fx));
    fixture_close(fx);
}

/* Flips a bit of the batch at offset 2, or cuts the file there. */
static void check_damage(struct fixture *fx, bool is_cut)
{
    struct file *file;
    uint8_t byte;
    fill(fx);
    uint64_t at = 2 * VALUE_LEN + VALUE_LEN / 2;
    char *path = store_file_path(fx->store, SEGMENT);
    assert_int_equal(file_open(path, FILE_READ | FILE_WRITE, &file), 0);
    assert_int_equal(file_read_at(file, &byte, 1, at), 1);
    byte ^= 1;
    assert_int_equal(is_cut ? file_truncate(file, at) : file_write_at(file, &byte, 1, at), 0);
    file_close(file);
    free(path);

    prefetch_offset_2(fx);
    assert_int_equal(read_batch(fx, 2), -EIO);
    assert_non_null(log_damage(fx->log));
    fixture_crash(fx);
}

static void a_flipped_bit_is_noticed(void **state)
{
    check_damage(*state, false);
}

static void a_short_file_is_noticed(void **state)
{
    check_damage(*state, true);
}

static void a_piece_from_before_a_truncation_is_not_used(void **state)
{
    struct fixture *fx = *state;
    struct prefetch_wait wait = { 0 };
    fill(fx);
    prefetch_offset_2(fx);
    uint64_t position = fx->store->prefetches[0].position;
    log_truncate(fx->log, 2, fixture_done, fx);
    fixture_run_done(fx);
    assert_int_equal(fx->log->end, 2);
    assert_false(prefetch_claim(fx->log, fx->log->segments[0], position, 1, &wait));
    fixture_close(fx);
}

static void a_piece_of_a_deleted_log_expires(void **state)
{
    struct fixture *fx = *state;
    fill(fx);
    prefetch_offset_2(fx);
    assert_int_equal(read_batch(fx, 2), 0);
    assert_false(has_no_pieces(fx));
    log_delete(fx->log);
    fixture_run(fx, has_no_pieces);
    fixture_close(fx);
}

static void a_store_closes_after_a_cancelled_claim(void **state)
{
    struct fixture *fx = *state;
    struct log_read served = read_from(2), cancelled = read_from(3);
    fill(fx);
    prefetch_offset_2(fx);
    assert_int_equal(log_read(fx->log, &served), 0);
    chain_release(&served.batches);
    assert_int_equal(log_read(fx->log, &cancelled), -EINPROGRESS);
    assert_non_null(fx->store->prefetches[0].wait);
    log_read_cancel(&cancelled);
    fixture_close(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(a_sequential_reader_is_served_from_memory),
        BOTH_BACKENDS(a_flipped_bit_is_noticed),
        BOTH_BACKENDS(a_short_file_is_noticed),
        BOTH_BACKENDS(a_piece_from_before_a_truncation_is_not_used),
        BOTH_BACKENDS(a_piece_of_a_deleted_log_expires),
        BOTH_BACKENDS(a_store_closes_after_a_cancelled_claim),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
