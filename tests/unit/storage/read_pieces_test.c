/* Pieces that are read ahead: what the disk has to deliver, and what readers get meanwhile. */
#include "store_fixture.h"

#include "storage/internal.h"

#include <chronik/io/page_cache.h>

enum { BATCHES = 120, LEN = 50 * 1000, TOTAL = BATCHES * LEN };

static const char FIRST[] = "t-0/00000000000000000000.log";

/* A model of the page cache: it has the blocks that were read through it. */
static struct {
    _Atomic bool is_cached[2 * TOTAL / FILE_BLOCK];
    int miss;
    uint64_t direct_bytes, buffered_bytes;
    uint64_t bad_at; /* a read of this position fails; 0: none */
    unsigned n_failures, n_repeats;
} disk;

__typeof__(page_cache_copy) __wrap_page_cache_copy;
__typeof__(disk_read) __real_disk_read, __wrap_disk_read;
__typeof__(disk_read_past_cache) __real_disk_read_past_cache, __wrap_disk_read_past_cache;

int64_t __wrap_page_cache_copy(struct file *file, void *to, size_t len, uint64_t at)
{
    for (uint64_t block = at / FILE_BLOCK; block * FILE_BLOCK < at + len; block++) {
        if (!disk.is_cached[block]) {
            return disk.miss;
        }
    }
    return file_read_at(file, to, len, at);
}

static disk_done *failing_done;

static void fail_read(struct disk_request *req, int64_t result)
{
    (void)result;
    disk.n_failures++;
    failing_done(req, -EIO);
}

static disk_done *done_of(size_t len, uint64_t at, disk_done *done)
{
    if (disk.bad_at == 0 || disk.bad_at - at >= len) {
        return done;
    }
    failing_done = done;
    return fail_read;
}

void __wrap_disk_read(struct loop *loop, struct disk_request *req, struct file *file, void *to,
                      size_t len, uint64_t at, disk_done *done)
{
    for (uint64_t block = at / FILE_BLOCK; block * FILE_BLOCK < at + len; block++) {
        disk.buffered_bytes += disk.is_cached[block] ? 0 : FILE_BLOCK;
        disk.is_cached[block] = disk.bad_at == 0;
    }
    __real_disk_read(loop, req, file, to, len, at, done_of(len, at, done));
}

void __wrap_disk_read_past_cache(struct loop *loop, struct disk_request *req, struct file *file,
                                 void *to, size_t len, size_t stride, uint64_t at, disk_done *done)
{
    len = min_u64(len, 2 * stride); /* the time allows for two strides */
    disk.direct_bytes += len;
    disk.n_repeats += len > stride;
    __real_disk_read_past_cache(loop, req, file, to, len, len, at, done_of(len, at, done));
}

static void reopen(struct fixture *fx)
{
    fixture_close(fx);
    fixture_open(fx);
    memset(&disk, 0, sizeof disk);
    disk.miss = -EAGAIN;
}

static void append(struct fixture *fx, uint64_t first_id, unsigned n, size_t len)
{
    for (unsigned i = 0; i < n; i++) {
        assert_int_equal(fixture_append(fx, fx->log, first_id + i, 1, len), 0);
        fixture_run_durable(fx, fx->log);
    }
}

/* One cold segment, with one record in each batch. */
static void fill(struct fixture *fx)
{
    fixture_open(fx);
    append(fx, 0, BATCHES, LEN);
    reopen(fx);
}

static struct log_read reader(uint64_t max_bytes)
{
    return (struct log_read){ .below = INT64_MAX, .max_bytes = max_bytes, .at_least_one = true };
}

/* Continues the read, and returns the number of batches. */
static int64_t read_on(struct fixture *fx, struct log_read *read)
{
    read->offset = read->next;
    assert_int_equal(fixture_read_once(fx, fx->log, read), 0);
    assert_true(read->batches.len <= read->max_bytes || read->next == read->offset + 1);
    assert_true(fx->store->pieces.bytes <= fx->store->pieces.bytes_max);
    chain_release(&read->batches);
    return read->next - read->offset;
}

static void expect_all(struct fixture *fx, uint64_t max_bytes)
{
    struct ids ids = fixture_read(fx, fx->log, 0, max_bytes);
    assert_int_equal(ids.error, 0);
    assert_int_equal(ids.n, log_end(fx->log));
    for (size_t i = 0; i < ids.n; i++) {
        assert_int_equal(ids.id[i], i);
    }
    ids_release(&ids);
}

static bool reads_have_ended(struct fixture *fx)
{
    return fx->store->reads == 0;
}

static bool pieces_have_expired(struct fixture *fx)
{
    return fx->store->pieces.bytes == 0;
}

static bool has_compacted(struct fixture *fx)
{
    return fx->store->stats.compactions > 0;
}

static bool is_written(struct fixture *fx)
{
    return log_last_segment(fx->log)->written == log_last_segment(fx->log)->bytes;
}

static void a_backlog_is_read_once_and_past_the_page_cache(void **state)
{
    struct fixture *fx = *state;
    fill(fx);
    fx->store->governor.small.last_ns = UINT64_MAX / 2; /* beside a producer */
    expect_all(fx, KIB(300));
    assert_in_range(disk.buffered_bytes, 1, KIB(304));
    assert_in_range(disk.direct_bytes, TOTAL - KIB(304), TOTAL);
    assert_true(disk.n_repeats > 0);
    fixture_run(fx, pieces_have_expired);
    fixture_close(fx);
}

static void the_disk_reads_on_while_a_response_is_sent(void **state)
{
    struct fixture *fx = *state;
    struct log_read read = reader(MIB(1));
    fill(fx);
    read_on(fx, &read);
    assert_int_equal(disk.direct_bytes, 0);
    read_on(fx, &read);
    fixture_run(fx, reads_have_ended);
    assert_true(disk.direct_bytes >= MIB(2));
    assert_int_equal(read_on(fx, &read), MIB(1) / (LEN + 100)); /* from two pieces */
    fixture_close(fx);
}

static void batches_of_any_length_may_span_pieces(void **state)
{
    struct fixture *fx = *state;
    struct prng prng;
    prng_init(&prng, 1);
    fixture_open(fx);
    for (unsigned i = 0; i < 200; i++) {
        append(fx, i, 1, i % 100 == 50 ? 2500000 : 8 + prng_below(&prng, 2u << i % 17));
    }
    for (uint64_t max_bytes = 1; max_bytes <= MIB(16); max_bytes *= 16) {
        reopen(fx);
        expect_all(fx, max_bytes);
        assert_true(disk.direct_bytes > 0);
    }
    fixture_close(fx);
}

static void two_readers_share_one_read_of_the_disk(void **state)
{
    struct fixture *fx = *state;
    struct log_read first = reader(KIB(100)), second = first;
    fill(fx);
    while (second.next < BATCHES) {
        read_on(fx, &first);
        if (first.next > 10) {
            read_on(fx, &second);
        }
    }
    assert_true(disk.direct_bytes > 0);
    assert_true(disk.direct_bytes + disk.buffered_bytes < TOTAL + TOTAL / 3);
    fixture_close(fx);
}

static void readers_share_for_as_long_as_one_trails_another(void **state)
{
    struct fixture *fx = *state;
    struct log_read first = reader(KIB(100)), second = first;
    fill(fx);
    first.next = 20;
    while (second.next < BATCHES) {
        if (second.next >= BATCHES / 2) {
            fx->log->history.shared_until_ns = 0; /* a minute has passed */
        }
        read_on(fx, &second);
        read_on(fx, &first);
    }
    assert_true(disk.direct_bytes + disk.buffered_bytes < TOTAL + TOTAL / 3);
    fixture_close(fx);
}

static void what_the_page_cache_has_is_not_read_from_the_disk(void **state)
{
    struct fixture *fx = *state;
    fill(fx);
    for (size_t block = MIB(1) / FILE_BLOCK; block < countof(disk.is_cached); block++) {
        disk.is_cached[block] = true;
    }
    expect_all(fx, KIB(100));
    assert_in_range(disk.direct_bytes, 1, MIB(1));
    fixture_close(fx);
}

static void a_read_that_is_needed_passes_the_reads_ahead(void **state)
{
    struct fixture *fx = *state;
    struct log_read backlog = reader(MIB(1)), other = reader(1);
    fill(fx);
    fx->store->governor.small.last_ns = UINT64_MAX / 2;
    disk_window_init(&fx->store->governor.window, 2, 2); /* each step has one block */
    other.next = BATCHES - 2;
    read_on(fx, &other); /* loads the index */
    fx->log->hints[0].saved_ns -= PIECES_PAUSE_NS;
    for (unsigned i = 0; i < 3; i++) {
        read_on(fx, &backlog);
    }
    uint64_t before = disk.direct_bytes;
    read_on(fx, &other);
    assert_true(disk.direct_bytes - before < KIB(512));
    fixture_close(fx);
}

static void nothing_is_read_ahead_that_would_be_wasted(void **state)
{
    struct fixture *fx = *state;
    struct log_read read = reader(KIB(100));
    fill(fx);
    read_on(fx, &read);
    fx->log->hints[0].saved_ns -= PIECES_PAUSE_NS;
    read_on(fx, &read);
    read.is_check = true;
    read_on(fx, &read);
    read.is_check = false;
    disk.miss = -ENOTSUP;
    read_on(fx, &read);
    assert_int_equal(disk.direct_bytes, 0);
    assert_true(disk.buffered_bytes <= 4 * KIB(104));
    fixture_close(fx);
}

static void responses_that_are_not_sent_count_as_pieces(void **state)
{
    struct fixture *fx = *state;
    struct log_read read = reader(KIB(100));
    struct chain held[BATCHES];
    size_t n = 0;
    fill(fx);
    fx->store->pieces.bytes_max = MIB(1);
    for (; read.next < BATCHES; read.offset = read.next) {
        assert_int_equal(fixture_read_once(fx, fx->log, &read), 0);
        held[n++] = read.batches;
    }
    assert_int_equal(disk.direct_bytes, MIB(1));
    fixture_close(fx);
    while (n > 0) {
        chain_release(&held[--n]);
    }
}

static void a_truncation_invalidates_pieces(void **state)
{
    struct fixture *fx = *state;
    struct log_read read = reader(KIB(300));
    fill(fx);
    read_on(fx, &read);
    read_on(fx, &read);
    int64_t cut = read.next + 1;
    assert_int_equal(log_truncate(fx->log, cut, fixture_done, fx), 0);
    fixture_run_done(fx);
    append(fx, 1000, 20, LEN);
    fixture_run(fx, is_written);
    tail_drop(&fx->log->tail, &fx->store->slabs, fx->log->tail.end);
    fixture_expect(fx, fx->log, cut, 1000, 20);
    fixture_close(fx);
}

static void segments_may_go_while_pieces_are_read(void **state)
{
    struct fixture *fx = *state;
    struct log_read read = reader(MIB(1));
    fill(fx);
    read_on(fx, &read);
    read_on(fx, &read);
    assert_int_equal(log_move_start(fx->log, BATCHES, fixture_done, fx), 0);
    fixture_run_done(fx);
    read.offset = read.next;
    assert_int_equal(fixture_read_once(fx, fx->log, &read), -ERANGE);
    log_delete(fx->log);
    fixture_close(fx);
}

static void compaction_may_replace_a_segment_that_has_pieces(void **state)
{
    struct fixture *fx = *state;
    struct log_config config = LOG_CONFIG_DEFAULT;
    struct log_read read = reader(KIB(100));
    config.segment_bytes = MIB(1);
    config.compact = true;
    fx->keyed = true;
    fixture_open(fx);
    log_configure(fx->log, &config);
    for (uint64_t i = 0; i < 40; i++) {
        assert_int_equal(fixture_append(fx, fx->log, 9 * i, 9, LEN / 9), 0);
        fixture_run_durable(fx, fx->log);
    }
    reopen(fx);
    log_configure(fx->log, &config);
    read_on(fx, &read);
    read_on(fx, &read);
    assert_true(fx->store->pieces.bytes > 0);
    fixture_compact(fx);
    fixture_run(fx, has_compacted);
    struct ids beside = fixture_read(fx, fx->log, read.next, KIB(100));
    reopen(fx);
    struct ids after = fixture_read(fx, fx->log, read.next, KIB(100));
    assert_in_range(after.n, 1, log_end(fx->log) - read.next - 1);
    assert_int_equal(beside.n, after.n);
    assert_memory_equal(beside.id, after.id, after.n * sizeof *after.id);
    ids_release(&beside);
    ids_release(&after);
    fixture_close(fx);
}

/* Expects every batch before the damaged batch, and then an error. */
static void expect_damage_at(struct fixture *fx, size_t n_sound)
{
    struct ids ids = fixture_read(fx, fx->log, 0, KIB(300));
    assert_int_equal(ids.error, -EIO);
    assert_int_equal(ids.n, n_sound);
    assert_non_null(log_damage(fx->log));
    ids_release(&ids);
}

static void every_checksum_in_a_piece_is_verified(void **state)
{
    struct fixture *fx = *state;
    fill(fx);
    struct buf content = fixture_load(fx, FIRST);
    size_t batch_len = content.len / BATCHES;
    for (size_t n = 24; n < 32; n++) { /* around the end of the first piece */
        content.data[n * batch_len + LEN / 2] ^= 1;
        fixture_save(fx, FIRST, &content);
        reopen(fx);
        log_clear_damage(fx->log);
        expect_damage_at(fx, n);
        assert_true(disk.direct_bytes > 0);
        content.data[n * batch_len + LEN / 2] ^= 1;
    }
    fixture_save(fx, FIRST, &content);
    buf_release(&content);
    fixture_close(fx);
}

static void a_bad_sector_ahead_of_a_reader_is_no_error(void **state)
{
    struct fixture *fx = *state;
    struct log_read read = reader(KIB(300));
    fill(fx);
    disk.bad_at = MIB(2);
    while (read.next < (int64_t)((disk.bad_at - read.max_bytes) / (LEN + 100))) {
        read_on(fx, &read);
    }
    fixture_run(fx, reads_have_ended);
    assert_int_equal(disk.n_failures, 1);
    assert_null(log_damage(fx->log));
    read.offset = read.next;
    assert_int_equal(fixture_read_once(fx, fx->log, &read), -EIO);
    assert_non_null(log_damage(fx->log));
    fixture_close(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(a_backlog_is_read_once_and_past_the_page_cache),
        BOTH_BACKENDS(the_disk_reads_on_while_a_response_is_sent),
        BOTH_BACKENDS(batches_of_any_length_may_span_pieces),
        BOTH_BACKENDS(two_readers_share_one_read_of_the_disk),
        BOTH_BACKENDS(readers_share_for_as_long_as_one_trails_another),
        BOTH_BACKENDS(what_the_page_cache_has_is_not_read_from_the_disk),
        BOTH_BACKENDS(a_read_that_is_needed_passes_the_reads_ahead),
        BOTH_BACKENDS(nothing_is_read_ahead_that_would_be_wasted),
        BOTH_BACKENDS(responses_that_are_not_sent_count_as_pieces),
        BOTH_BACKENDS(a_truncation_invalidates_pieces),
        BOTH_BACKENDS(segments_may_go_while_pieces_are_read),
        BOTH_BACKENDS(compaction_may_replace_a_segment_that_has_pieces),
        BOTH_BACKENDS(every_checksum_in_a_piece_is_verified),
        BOTH_BACKENDS(a_bad_sector_ahead_of_a_reader_is_no_error),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
