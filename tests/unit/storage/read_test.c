/* Reads: any offset, from the tail and from segments, cut where the reader says. */
#include "store_fixture.h"

#include "storage/internal.h"

#include <chronik/io/page_cache.h>

enum { BATCHES = 60, RECORDS = 5 };

static const struct log_config SMALL = {
    .segment_bytes = 4000,
    .segment_ms = INT64_MAX,
    .segment_index_bytes = 10000,
    .index_interval_bytes = 300,
    .retention_ms = -1,
    .retention_bytes = -1,
};

/* BATCHES batches of RECORDS records each, ids equal to offsets; in the tail. */
static void fill(struct fixture *fx)
{
    fixture_open(fx);
    log_configure(fx->log, &SMALL);
    for (unsigned i = 0; i < BATCHES; i++) {
        assert_int_equal(fixture_append(fx, fx->log, i * RECORDS, RECORDS, 20), 0);
    }
    fixture_run_durable(fx, fx->log);
}

/* Moves everything from the tail into segments. */
static void restart(struct fixture *fx)
{
    fixture_close(fx);
    fixture_open(fx);
    log_configure(fx->log, &SMALL);
}

/* Reads once and checks that the result is whole batches from the one that holds the offset on. */
static void check_read(struct fixture *fx, int64_t offset, int64_t below, uint64_t max_bytes,
                       bool at_least_one, uint64_t batch_bytes)
{
    struct log_read read = {
        .offset = offset, .below = below, .max_bytes = max_bytes, .at_least_one = at_least_one
    };
    assert_int_equal(fixture_read_once(fx, fx->log, &read), 0);
    int64_t base = offset / RECORDS * RECORDS;
    int64_t whole_below = min_i64(below, BATCHES * RECORDS + 1);
    uint64_t n = read.batches.len / batch_bytes;
    assert_int_equal(read.batches.len % batch_bytes, 0);
    assert_int_equal(read.next, n > 0 ? base + (int64_t)n * RECORDS : offset);
    assert_true(read.next <= whole_below || n == 0);
    if (base + RECORDS - 1 < below && offset < BATCHES * RECORDS &&
        (at_least_one || max_bytes >= batch_bytes)) {
        assert_true(n >= 1);
    }
    assert_true(n <= 1 || read.batches.len <= max_bytes);
    if (n == 1 && !at_least_one) {
        assert_true(max_bytes >= batch_bytes);
    }
    if (n > 0) {
        uint8_t *bytes = mem_alloc(read.batches.len);
        chain_copy(&read.batches, bytes);
        assert_int_equal((int64_t)load_be64(bytes), base);
        free(bytes);
    }
    chain_release(&read.batches);
}

static void check_all_reads(struct fixture *fx)
{
    struct buf one = fixture_batch(fx, 0, RECORDS, 20);
    for (int64_t offset = 0; offset <= BATCHES * RECORDS; offset++) {
        check_read(fx, offset, INT64_MAX, 1, true, one.len);
        check_read(fx, offset, INT64_MAX, 1, false, one.len);
        check_read(fx, offset, INT64_MAX, 1000, true, one.len);
        check_read(fx, offset, offset + 7, 100000, false, one.len);
        check_read(fx, offset, 103, 100000, true, one.len);
    }
    buf_release(&one);
    for (int64_t offset = 0; offset < BATCHES * RECORDS; offset += 7) {
        fixture_expect(fx, fx->log, offset, (uint64_t)offset, (size_t)(BATCHES * RECORDS - offset));
    }
}

static void every_offset_is_read_from_the_tail(void **state)
{
    struct fixture *fx = *state;
    fill(fx);
    check_all_reads(fx);
    fixture_close(fx);
}

static void every_offset_is_read_from_segments(void **state)
{
    struct fixture *fx = *state;
    fill(fx);
    restart(fx);
    check_all_reads(fx);
    fixture_close(fx);
}

static void a_read_goes_on_from_segments_into_the_tail(void **state)
{
    struct fixture *fx = *state;
    fill(fx);
    restart(fx);
    for (unsigned i = 0; i < 20; i++) {
        uint64_t id = (BATCHES + i) * RECORDS;
        assert_int_equal(fixture_append(fx, fx->log, id, RECORDS, 20), 0);
        fixture_expect(fx, fx->log, 3, 3, (size_t)log_end(fx->log) - 3);
    }
    fixture_close(fx);
}

static bool all_is_cached;

__typeof__(page_cache_copy) __wrap_page_cache_copy;

int64_t __wrap_page_cache_copy(struct file *file, void *to, size_t len, uint64_t at)
{
    check(gettid() != getpid()); /* the real call can block the loop */
    return all_is_cached ? file_read_at(file, to, len, at) : -EAGAIN;
}

/* Others make small writes, and the window is as small as can be. */
static void close_window(struct fixture *fx)
{
    fx->store->governor.small.last_ns = UINT64_MAX / 2;
    disk_window_init(&fx->store->governor.window, 2, 2);
}

static void a_small_window_lets_every_batch_through(void **state)
{
    struct fixture *fx = *state;
    fill(fx);
    restart(fx);
    close_window(fx);
    check_all_reads(fx);
    fixture_close(fx);
}

enum { READERS = 8 };

struct turns {
    struct fixture *fx;
    uint64_t batch_bytes;
    unsigned left;
};

static void turn_ended(struct log_read *read, int error)
{
    struct turns *turns = read->arg;
    assert_int_equal(error, 0);
    assert_int_equal(read->next, read->offset + RECORDS);
    assert_true(disk_window_in_flight(&turns->fx->store->governor.window) <= turns->batch_bytes);
    chain_release(&read->batches);
    if (--turns->left == 0) {
        fixture_done(turns->fx, 0);
    }
}

static void reads_take_turns_beside_small_writes(void **state)
{
    struct fixture *fx = *state;
    struct log_read reads[READERS];
    fill(fx);
    restart(fx);
    close_window(fx);
    struct buf one = fixture_batch(fx, 0, RECORDS, 20);
    struct turns turns = { fx, one.len, READERS };
    buf_release(&one);
    for (int64_t i = 0; i < READERS; i++) {
        reads[i] = (struct log_read){ .offset = i * RECORDS,
                                      .below = INT64_MAX,
                                      .max_bytes = 1,
                                      .at_least_one = true,
                                      .done = turn_ended,
                                      .arg = &turns };
        assert_int_equal(log_read(fx->log, &reads[i]), -EINPROGRESS);
    }
    fixture_run_done(fx);
    fixture_close(fx);
}

static void read_ended(struct log_read *read, int error)
{
    fixture_done(read->arg, error);
}

static void reads_from_the_page_cache_pass_the_window(void **state)
{
    struct fixture *fx = *state;
    struct log_read read = {
        .below = INT64_MAX, .max_bytes = KIB(1), .done = read_ended, .arg = fx
    };
    fill(fx);
    restart(fx);
    close_window(fx);
    all_is_cached = true;
    assert_int_equal(log_read(fx->log, &read), -EINPROGRESS);
    fixture_run_done(fx);
    all_is_cached = false;
    assert_true(read.next > RECORDS); /* the window would have shortened it to one batch */
    chain_release(&read.batches);
    fixture_close(fx);
}

static bool first_batch_is_shared(struct fixture *fx)
{
    struct log_read read = { .below = INT64_MAX, .at_least_one = true };
    const struct tail *tail = &fx->log->tail;
    assert_int_equal(log_read(fx->log, &read), 0);
    bool is_shared = read.batches.slices[0].bytes.data == entry_data(tail_entry(tail, tail->first));
    chain_release(&read.batches);
    return is_shared;
}

static void a_short_result_is_copied_if_it_is_old_or_readers_hold_much_memory(void **state)
{
    struct fixture *fx = *state;
    fx->config.tail_bytes = 3 * (uint64_t)SLAB_BYTES; /* the tail's own slab does not count */
    fixture_open(fx);
    assert_int_equal(fixture_append(fx, fx->log, 0, 1, KIB(15)), 0);
    assert_true(first_batch_is_shared(fx));
    struct blob *held = recycler_get(fx->store->recycler, 2 * fx->store->slabs.budget);
    assert_false(first_batch_is_shared(fx));
    blob_unref(held);
    assert_true(first_batch_is_shared(fx));
    for (uint64_t id = 1; fx->store->slabs.opened < 2; id++) {
        assert_int_equal(fixture_append(fx, fx->log, id, 1, KIB(15)), 0);
        fixture_run_durable(fx, fx->log);
    }
    assert_false(first_batch_is_shared(fx));
    fixture_close(fx);
}

static void reads_outside_the_log_are_refused(void **state)
{
    struct fixture *fx = *state;
    struct log_read read = { .offset = BATCHES * RECORDS + 1, .below = INT64_MAX, .max_bytes = 9 };
    fill(fx);
    assert_int_equal(log_read(fx->log, &read), -ERANGE);
    read.offset = -1;
    assert_int_equal(log_read(fx->log, &read), -ERANGE);
    assert_int_equal(log_move_start(fx->log, 50, fixture_done, fx), 0);
    fixture_run_done(fx);
    read.offset = 49;
    assert_int_equal(log_read(fx->log, &read), -ERANGE);
    fixture_expect(fx, fx->log, 50, 50, BATCHES * RECORDS - 50);
    fixture_close(fx);
}

static void a_batch_larger_than_a_read_is_read_as_a_whole(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    assert_int_equal(fixture_append(fx, fx->log, 0, 3, 10), 0);
    assert_int_equal(fixture_append(fx, fx->log, 3, 3, 900000), 0);
    assert_int_equal(fixture_append(fx, fx->log, 6, 3, 10), 0);
    fixture_run_durable(fx, fx->log);
    fixture_expect(fx, fx->log, 0, 0, 9);
    restart(fx);
    for (int64_t offset = 0; offset < 9; offset++) {
        fixture_expect(fx, fx->log, offset, (uint64_t)offset, (size_t)(9 - offset));
    }
    fixture_close(fx);
}

static void a_cancelled_read_is_not_reported(void **state)
{
    struct fixture *fx = *state;
    fill(fx);
    restart(fx);
    struct log_read read = { .below = INT64_MAX, .max_bytes = 1000, .done = NULL };
    assert_int_equal(log_read(fx->log, &read), -EINPROGRESS);
    log_read_cancel(&read);
    log_read_cancel(&read);
    fixture_run_ms(fx, 20);
    fixture_close(fx);
}

static void ended(struct log_read *read, int error)
{
    assert_int_equal(read->batches.len, 0);
    fixture_done(read->arg, error);
}

static void reading_a_log_that_is_deleted_meanwhile_ends_with_enoent(void **state)
{
    struct fixture *fx = *state;
    fill(fx);
    restart(fx);
    struct log_read read = { .below = INT64_MAX, .max_bytes = 1000, .done = ended, .arg = fx };
    assert_int_equal(log_read(fx->log, &read), -EINPROGRESS);
    log_delete(fx->log);
    fixture_run_done(fx);
    assert_int_equal(fx->done_error, -ENOENT);
    fixture_close(fx);
}

/* A follower's log may begin with a gap, where the leader has compacted. */
static void a_gap_in_front_of_what_no_file_has_yet_is_read_over(void **state)
{
    struct fixture *fx = *state;
    struct log_read read = { .below = INT64_MAX, .max_bytes = MIB(1) };
    fixture_open(fx);
    assert_int_equal(fixture_follow(fx, fx->log, 8, 1, 100, 3, 20), 0);
    assert_int_equal(fixture_read_once(fx, fx->log, &read), 0);
    assert_int_equal(read.next, 11);
    chain_release(&read.batches);
    fixture_close(fx);
}

static bool has_index_file(struct fixture *fx)
{
    return log_last_segment(fx->watched)->saved.n > 0;
}

/* Appends enough for a checkpoint to write the index of the segment. */
static void fill_index(struct fixture *fx, struct log *log)
{
    struct log_config config = LOG_CONFIG_DEFAULT;
    config.index_interval_bytes = 0;
    log_configure(log, &config);
    for (unsigned i = 0; i < BATCHES; i++) {
        assert_int_equal(fixture_append(fx, log, i * RECORDS, RECORDS, 20), 0);
    }
    fx->watched = log;
    fixture_run(fx, has_index_file);
}

/* Memory for indexes is short: what files have of them goes, also of a segment that is still
 * appended to. */
static void an_index_that_grows_gives_up_what_files_have(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    fill_index(fx, fx->log);
    const struct segment *segment = log_last_segment(fx->log);
    assert_int_equal(fixture_append(fx, fx->log, BATCHES * RECORDS, RECORDS, 20), 0);
    size_t n = segment->index.n;
    fx->store->cache.bytes_max = 1;
    fill_index(fx, fixture_create(fx, "other", 2, 0, &SMALL));
    assert_int_equal(segment->lead.n, n - 1);
    assert_int_equal(segment->index.n, 1);
    fixture_close(fx);
    fixture_open(fx);
    for (unsigned i = 0; i <= BATCHES; i++) {
        fixture_expect(fx, fx->log, i * RECORDS, i * RECORDS, (BATCHES + 1 - i) * RECORDS);
    }
    fixture_close(fx);
}

/* Needs memory for another index in every turn. */
struct rival {
    struct timer timer;
    struct log *log;
};

static void need_memory(struct timer *timer)
{
    struct rival *rival = container_of(timer, struct rival, timer);
    struct segment *segment = log_last_segment(rival->log);
    if (!segment_indexed(segment)) {
        assert_int_equal(index_load_now(rival->log, segment), 0);
    }
    timer_set_at(timer, 0);
}

/* The index that a truncation has loaded must not go before it is cut as well. */
static void an_index_stays_in_memory_until_it_is_cut(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    fill_index(fx, fx->log);
    struct rival rival = { .log = fixture_create(fx, "other", 2, 0, &SMALL) };
    fill_index(fx, rival.log);
    timer_init(&rival.timer, fx->loop, need_memory);
    timer_set_at(&rival.timer, 0);
    fx->store->cache.bytes_max = 1;
    assert_int_equal(log_truncate(fx->log, BATCHES / 2 * RECORDS, fixture_done, fx), 0);
    fixture_run_done(fx);
    timer_cancel(&rival.timer);
    const struct segment *segment = log_last_segment(fx->log);
    assert_true(segment->lead.n + segment->index.n <= BATCHES / 2);
    fixture_close(fx);
}

/* As groups of consumers do that have fallen behind. To load an index takes longer than to read. */
static void several_readers_go_on_without_an_index(void **state)
{
    struct fixture *fx = *state;
    int64_t next[READERS];
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    fill_index(fx, fx->log);
    for (unsigned i = 1; i < 20; i++) {
        assert_int_equal(fixture_append(fx, fx->log, i * 1000, RECORDS, 1000), 0);
    }
    fixture_close(fx);
    fixture_open(fx);
    for (unsigned i = 0; i < 3 * READERS; i++) {
        unsigned reader = i % READERS;
        struct log_read read = { .below = INT64_MAX, .max_bytes = 1, .at_least_one = true };
        read.offset = i < READERS ? (reader + 1) * 7 * RECORDS : next[reader];
        segment_drop_index(log_last_segment(fx->log));
        assert_int_equal(fixture_read_once(fx, fx->log, &read), 0);
        assert_int_equal(segment_indexed(log_last_segment(fx->log)), i < READERS);
        next[reader] = read.next;
        chain_release(&read.batches);
    }
    fixture_close(fx);
}

static void results_outlive_the_store(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    assert_int_equal(fixture_append(fx, fx->log, 0, 10, 10000), 0);
    struct log_read read = { .below = INT64_MAX, .max_bytes = MIB(1) };
    assert_int_equal(log_read(fx->log, &read), 0);
    fixture_close(fx);
    assert_int_equal(load_be64(read.batches.slices[0].bytes.data), 0);
    chain_release(&read.batches);
}

static bool has_closed(struct fixture *fx)
{
    return fx->closed;
}

static void a_closed_store_begins_no_read(void **state)
{
    struct fixture *fx = *state;
    struct log_read read = { .below = INT64_MAX, .max_bytes = MIB(1) };
    fill(fx);
    restart(fx);
    fixture_begin_close(fx);
    fixture_run(fx, has_closed);
    assert_int_equal(log_read(fx->log, &read), -EIO);
    fixture_end_close(fx);
}

/* Fills segments, and turns over bits of the first batch. */
static void fill_and_flip(struct fixture *fx, size_t at, uint8_t bits)
{
    static const char FIRST[] = "t-0/00000000000000000000.log";
    fill(fx);
    fixture_close(fx);
    struct buf content = fixture_load(fx, FIRST);
    content.data[at] ^= bits;
    fixture_save(fx, FIRST, &content);
    buf_release(&content);
    fixture_open(fx);
}

static int read_at(struct fixture *fx, int64_t offset, int64_t *ret_next)
{
    struct log_read read = { .offset = offset, .below = 3 * RECORDS, .max_bytes = MIB(1) };
    read.at_least_one = true;
    int error = fixture_read_once(fx, fx->log, &read);
    *ret_next = read.next;
    chain_release(&read.batches);
    return error;
}

static void a_batch_behind_a_damaged_one_is_read(void **state)
{
    struct fixture *fx = *state;
    int64_t next;
    fill_and_flip(fx, 100, 1); /* among its records */
    assert_int_equal(read_at(fx, RECORDS, &next), 0);
    assert_int_equal(next, 3 * RECORDS);
    assert_non_null(log_damage(fx->log));
    assert_int_equal(read_at(fx, RECORDS - 1, &next), -EIO);
    fixture_close(fx);
}

enum { LAST_DELTA = 26 }; /* in a batch: the lowest byte of it */

static void a_batch_that_seems_to_have_more_records_hides_no_other(void **state)
{
    struct fixture *fx = *state;
    int64_t next;
    fill_and_flip(fx, LAST_DELTA, 64);
    assert_int_equal(read_at(fx, RECORDS, &next), 0);
    assert_int_equal(next, 3 * RECORDS);
    fixture_close(fx);
}

/* It says that it has fewer records than it has. */
static void the_last_offset_of_a_damaged_batch_is_not_passed_over(void **state)
{
    struct fixture *fx = *state;
    int64_t next;
    fill_and_flip(fx, LAST_DELTA, RECORDS - 1);
    assert_int_equal(read_at(fx, RECORDS - 1, &next), -EIO);
    fixture_close(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(every_offset_is_read_from_the_tail),
        BOTH_BACKENDS(every_offset_is_read_from_segments),
        BOTH_BACKENDS(a_read_goes_on_from_segments_into_the_tail),
        BOTH_BACKENDS(a_small_window_lets_every_batch_through),
        BOTH_BACKENDS(reads_take_turns_beside_small_writes),
        BOTH_BACKENDS(reads_from_the_page_cache_pass_the_window),
        BOTH_BACKENDS(a_short_result_is_copied_if_it_is_old_or_readers_hold_much_memory),
        BOTH_BACKENDS(reads_outside_the_log_are_refused),
        BOTH_BACKENDS(a_batch_larger_than_a_read_is_read_as_a_whole),
        BOTH_BACKENDS(a_cancelled_read_is_not_reported),
        BOTH_BACKENDS(reading_a_log_that_is_deleted_meanwhile_ends_with_enoent),
        BOTH_BACKENDS(a_gap_in_front_of_what_no_file_has_yet_is_read_over),
        BOTH_BACKENDS(an_index_that_grows_gives_up_what_files_have),
        BOTH_BACKENDS(an_index_stays_in_memory_until_it_is_cut),
        BOTH_BACKENDS(several_readers_go_on_without_an_index),
        BOTH_BACKENDS(results_outlive_the_store),
        BOTH_BACKENDS(a_closed_store_begins_no_read),
        BOTH_BACKENDS(a_batch_behind_a_damaged_one_is_read),
        BOTH_BACKENDS(a_batch_that_seems_to_have_more_records_hides_no_other),
        BOTH_BACKENDS(the_last_offset_of_a_damaged_batch_is_not_passed_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
