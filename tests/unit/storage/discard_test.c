/* Logs that leave the store: for which reasons, and what becomes of their files
 * (chronik/storage/discard.h). */
#include "store_fixture.h"

#include "storage/internal.h"

#include <chronik/wire/batch_compare.h>

static const struct log_config SMALL = {
    .segment_bytes = 3000,
    .segment_ms = INT64_MAX,
    .segment_index_bytes = 10000,
    .index_interval_bytes = 500,
    .retention_ms = -1,
    .retention_bytes = -1,
};

static void fill(struct fixture *fx, uint64_t first, unsigned n)
{
    log_configure(fx->log, &SMALL);
    for (unsigned i = 0; i < n; i++) {
        assert_int_equal(fixture_append(fx, fx->log, first + i * 5, 5, 20), 0);
    }
    fixture_run_durable(fx, fx->log);
}

static void expect_kept_segment(struct fixture *fx, const char *dir, const struct buf *content)
{
    char *name = mem_sprintf("%s/00000000000000000000.log", dir);
    struct buf back = fixture_load(fx, name);
    assert_true(bytes_equal(buf_bytes(&back), buf_bytes(content)));
    buf_release(&back);
    free(name);
}

static void rename_in(const struct fixture *fx, const char *from, const char *to)
{
    char *from_path = mem_sprintf("%s/%s", fx->dir, from);
    char *to_path = mem_sprintf("%s/%s", fx->dir, to);
    assert_int_equal(file_rename(from_path, to_path), 0);
    free(from_path);
    free(to_path);
}

/* A log on its way out of the store. */
struct going {
    struct discard discard;
    struct fixture *fx;
    char *dir; /* that keeps its files */
};

static void has_gone(struct discard *discard, int error)
{
    struct going *going = container_of(discard, struct going, discard);
    fixture_done(going->fx, error);
}

static void begin_to_go(struct going *going, struct fixture *fx, enum discard_reason reason)
{
    *going = (struct going){ .discard = { .reason = reason, .done = has_gone }, .fx = fx };
    assert_int_equal(log_discard(fx->log, &going->discard), -EINPROGRESS);
    going->dir = mem_strdup(strrchr(going->discard.dir, '/') + 1);
}

/* Also what no segment had when it was to go, and when the node crashes before the directory has
 * its new name. */
static void the_files_of_a_log_that_is_given_up_stay(void **state)
{
    struct fixture *fx = *state;
    struct going going;
    fixture_open(fx);
    assert_int_equal(fixture_append(fx, fx->log, 0, 5, 100), 0);
    begin_to_go(&going, fx, DISCARD_DIVERGED);
    assert_ptr_equal(store_find(fx->store, &fx->topic, 0), fx->log);
    fixture_run_done(fx);
    assert_int_equal(fx->done_error, 0);
    assert_null(store_find(fx->store, &fx->topic, 0));
    fixture_crash(fx);
    char *stray = fixture_find_stray(fx);
    assert_string_equal(going.dir, stray);
    char *segment = mem_sprintf("%s/00000000000000000000.log", stray);
    struct buf content = fixture_load(fx, segment);
    assert_true(content.len > 500);
    free(segment);
    expect_kept_segment(fx, stray, &content);
    rename_in(fx, stray, "t-0");
    free(stray);
    assert_int_equal(fixture_try_open(fx), 0);
    assert_null(store_find(fx->store, &fx->topic, 0));
    fixture_run_ms(fx, 20);
    fixture_close(fx);
    stray = fixture_find_stray(fx);
    assert_non_null(stray);
    expect_kept_segment(fx, stray, &content);
    buf_release(&content);
    free(stray);
    free(going.dir);
}

static void a_log_goes_only_for_a_reason_that_holds(void **state)
{
    struct fixture *fx = *state;
    struct discard moved = { .reason = DISCARD_MOVED }, empty = { .reason = DISCARD_EMPTY };
    fixture_open(fx);
    fill(fx, 0, 10);
    assert_int_equal(log_discard(fx->log, &moved), -EPERM);
    assert_int_equal(log_discard(fx->log, &empty), -EPERM);
    assert_ptr_equal(store_find(fx->store, &fx->topic, 0), fx->log);
    moved.n_in_sync = 1;
    assert_int_equal(log_discard(fx->log, &moved), 0);
    assert_null(store_find(fx->store, &fx->topic, 0));
    fx->log = fixture_create(fx, "t", 1, 0, &SMALL);
    assert_int_equal(log_discard(fx->log, &empty), 0);
    fixture_close(fx);
}

/* The replica was given back, or its topic deleted, while the files got the rest of the log. */
static void a_log_whose_discard_is_cancelled_stays(void **state)
{
    struct fixture *fx = *state;
    struct going going;
    fixture_open(fx);
    fill(fx, 0, 10);
    begin_to_go(&going, fx, DISCARD_REFETCH);
    log_discard_cancel(&going.discard);
    fixture_run_ms(fx, 20);
    fixture_expect(fx, fx->log, 0, 0, 50);
    free(going.dir);
    begin_to_go(&going, fx, DISCARD_REFETCH);
    fixture_close(fx);
    fixture_run_done(fx);
    assert_int_equal(fx->done_error, -EIO);
    free(going.dir);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, 50);
    fixture_close(fx);
}

/* ---- what is kept while a log is fetched again ------------------------------------------------*/

static void renew(struct fixture *fx)
{
    struct going going;
    log_set_high_watermark(fx->log, log_end(fx->log));
    begin_to_go(&going, fx, DISCARD_REFETCH);
    fixture_run_done(fx);
    assert_int_equal(fx->done_error, 0);
    free(going.dir);
    fx->log = fixture_create(fx, "t", 1, 0, &SMALL);
}

struct back {
    struct backup_read read;
    struct fixture *fx;
};

static void came_back(struct backup_read *read, int error)
{
    fixture_done(container_of(read, struct back, read)->fx, error);
}

/* Returns the offset behind the batches that came back; -1: none did. */
static int64_t read_kept(struct fixture *fx, int64_t offset, uint64_t max_bytes)
{
    struct back back = { .fx = fx };
    struct batch b;
    int64_t next = offset;
    back.read = (struct backup_read){ .offset = offset, .max_bytes = max_bytes, .done = came_back };
    assert_int_equal(log_read_backup(fx->log, &back.read), -EINPROGRESS);
    fixture_run_done(fx);
    struct bytes rest = buf_bytes(&back.read.batches);
    while (rest.len > 0) {
        assert_int_equal(batch_parse(rest, &b), KAFKA_NONE);
        assert_true(batch_crc_ok(&b));
        assert_int_equal(b.base_offset, next);
        next = batch_last_offset(&b) + 1;
        rest = bytes_part(rest, b.raw.len, rest.len - b.raw.len);
    }
    buf_release(&back.read.batches);
    assert_int_equal(fx->done_error, next > offset ? 0 : -ENOENT);
    return next > offset ? next : -1;
}

static void a_log_that_is_fetched_anew_can_still_be_read(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    fill(fx, 0, 100);
    renew(fx);
    assert_int_equal(log_end(fx->log), 0);
    for (unsigned life = 0; life < 2; life++) {
        assert_non_null(log_backup_dir(fx->log));
        assert_int_equal(read_kept(fx, 0, 1), 5);
        assert_true(read_kept(fx, 200, 2000) > 210);
        assert_int_equal(read_kept(fx, 203, 2000), -1); /* in the midst of a batch */
        assert_int_equal(read_kept(fx, 500, 2000), -1);
        fixture_crash(fx);
        fixture_open(fx);
    }
    fixture_close(fx);
}

/* A flipped bit makes it end far behind the others. */
static void a_damaged_batch_does_not_hide_what_is_kept_behind_it(void **state)
{
    enum { LAST_OFFSET_DELTA = 23 };
    struct fixture *fx = *state;
    fixture_open(fx);
    fill(fx, 0, 100);
    renew(fx);
    char *stray = fixture_find_stray(fx);
    char *name = mem_sprintf("%s/00000000000000000000.log", stray);
    struct buf segment = fixture_load(fx, name);
    segment.data[batch_peek_length(buf_bytes(&segment)) + LAST_OFFSET_DELTA] ^= 0x40;
    fixture_save(fx, name, &segment);
    assert_int_equal(read_kept(fx, 0, 2000), 5);
    assert_int_equal(read_kept(fx, 5, 2000), -1);
    assert_int_equal(read_kept(fx, 10, 1), 15);
    fixture_close(fx);
    buf_release(&segment);
    free(name);
    free(stray);
}

static size_t count_segments(struct fixture *fx, const char *stray)
{
    char *path = mem_sprintf("%s/%s", fx->dir, stray);
    struct dir_entry *entries;
    size_t n, n_segments = 0;
    assert_int_equal(dir_list(path, &entries, &n), 0);
    for (size_t i = 0; i < n; i++) {
        n_segments += strstr(entries[i].name, ".log") != NULL;
    }
    dir_list_free(entries, n);
    free(path);
    return n_segments;
}

/* So the disk has to hold little twice. */
static void segments_that_the_new_log_has_passed_go(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    fixture_open(fx);
    fill(fx, 0, 100);
    renew(fx);
    char *stray = fixture_find_stray(fx);
    size_t n = count_segments(fx, stray);
    assert_true(n > 3);
    for (unsigned i = 0; i < 50; i++) {
        assert_int_equal(fixture_follow(fx, fx->log, i * 5, 1, i * 5, 5, 20), 0);
    }
    fixture_run_durable(fx, fx->log);
    while (count_segments(fx, stray) > n / 2 + 1) {
        fixture_run_ms(fx, 1);
    }
    assert_int_equal(read_kept(fx, 250, 1), 255);
    log_drop_backup(fx->log);
    assert_null(log_backup_dir(fx->log));
    fixture_close(fx);
    fixture_open(fx);
    assert_null(log_backup_dir(fx->log));
    fixture_expect(fx, fx->log, 0, 0, 250);
    fixture_run_ms(fx, 20);
    fixture_close(fx);
    free(stray);
    assert_null(fixture_find_stray(fx));
}

/* Another history counts: it is the operator's from then on. */
static void what_is_left_to_the_operator_stays(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    fill(fx, 0, 100);
    renew(fx);
    log_leave_backup(fx->log);
    assert_null(log_backup_dir(fx->log));
    log_drop_backup(fx->log);
    fixture_close(fx);
    fixture_open(fx);
    assert_null(log_backup_dir(fx->log));
    log_delete(fx->log);
    fixture_close(fx);
    char *stray = fixture_find_stray(fx);
    assert_true(count_segments(fx, stray) > 3);
    free(stray);
}

/* Whoever opens a copy with a .swap file takes it for a finished compaction. */
static void a_copy_leaves_out_an_abandoned_compaction(void **state)
{
    struct fixture *fx = *state;
    struct going going = { .discard = { .reason = DISCARD_DIVERGED, .done = has_gone }, .fx = fx };
    fixture_open(fx);
    fill(fx, 0, 100);
    fixture_close(fx);
    fixture_open(fx);
    char *second = log_file_in("t-0", LOG_FILE_SEGMENT, LOG_FILE_LIVE, fx->log->segments[1]->base);
    struct buf output = fixture_load(fx, second);
    fixture_save(fx, "t-0/00000000000000000000.log.swap", &output);
    assert_int_equal(log_keep_suffix(fx->log, 0, &going.discard), -EINPROGRESS);
    fixture_run_done(fx);
    assert_int_equal(fx->done_error, 0);

    char *stray = fixture_find_stray(fx);
    char *first = log_file_in(stray, LOG_FILE_SEGMENT, LOG_FILE_LIVE, 0);
    struct buf content = fixture_load(fx, first);
    assert_int_equal(count_segments(fx, stray), fx->log->n_segments);
    assert_true(content.len >= fx->log->segments[0]->bytes);
    fixture_close(fx);
    buf_release(&content);
    buf_release(&output);
    free(second);
    free(first);
    free(stray);
}

static bool strays_are_trimmed(struct fixture *fx)
{
    return stray_dirs_are_settled(fx->store) && fx->store->strays.trims_at > 0;
}

static void expect_stray(struct fixture *fx, int64_t start, int64_t end)
{
    size_t n;
    stray_dirs_scan(fx->store);
    fixture_run(fx, strays_are_trimmed);
    const struct stray_dir *dir = stray_dirs(fx->store, &n);
    assert_int_equal(n, start < end);
    assert_int_equal(n > 0 ? dir->start : start, start);
    assert_int_equal(n > 0 ? dir->end : end, end);
}

/* Before committed records are cut. */
static void the_end_of_a_log_is_copied_for_the_operator(void **state)
{
    struct fixture *fx = *state;
    struct going going = { .discard = { .reason = DISCARD_DIVERGED, .done = has_gone }, .fx = fx };
    fixture_open(fx);
    fill(fx, 0, 100);
    assert_int_equal(log_keep_suffix(fx->log, 333, &going.discard), -EINPROGRESS);
    fixture_run_done(fx);
    assert_int_equal(fx->done_error, 0);
    char *stray = fixture_find_stray(fx);
    size_t n = count_segments(fx, stray);
    assert_true(n > 1 && n < fx->log->n_segments);
    log_set_high_watermark(fx->log, 500); /* the copy equals the log, but is still needed */
    expect_stray(fx, 330, 500);
    fixture_expect(fx, fx->log, 0, 0, 500);
    fixture_close(fx);
    free(stray);
}

/* The stray has 100 batches, of which the new log has `n_equal`, and then others of that epoch. */
static void set_aside_and_refill(struct fixture *fx, unsigned n_equal)
{
    struct going going;
    int64_t now_ms = fx->now_ms;
    fixture_open(fx);
    fill(fx, 0, 100);
    begin_to_go(&going, fx, DISCARD_DIVERGED);
    fixture_run_done(fx);
    free(going.dir);
    fixture_close(fx);
    fixture_open(fx);
    fx->now_ms = now_ms;
    fill(fx, 0, n_equal);
    fill(fx, 7000, 50);
    fixture_close(fx);
    fixture_open(fx);
}

static void a_stray_keeps_what_differs_or_is_not_committed(void **state)
{
    struct fixture *fx = *state;
    set_aside_and_refill(fx, 71);
    expect_stray(fx, 0, 500);
    log_set_high_watermark(fx->log, 205);
    expect_stray(fx, 205, 500);
    log_set_high_watermark(fx->log, log_end(fx->log));
    expect_stray(fx, 355, 500);
    fixture_close(fx);
}

static void a_stray_without_a_difference_is_removed(void **state)
{
    struct fixture *fx = *state;
    set_aside_and_refill(fx, 100);
    log_set_high_watermark(fx->log, log_end(fx->log));
    expect_stray(fx, 500, 500);
    assert_null(fixture_find_stray(fx));
    fixture_close(fx);
}

static bool strays_are_listed(struct fixture *fx)
{
    return stray_dirs_are_settled(fx->store);
}

static void a_listing_waits_for_the_comparison_that_it_causes(void **state)
{
    struct fixture *fx = *state;
    set_aside_and_refill(fx, 100);
    expect_stray(fx, 0, 500);
    log_set_high_watermark(fx->log, log_end(fx->log));
    stray_dirs_check_files(fx->store, &UUID_ZERO);
    fx->store->strays.listed_ns += 600 * NS_PER_S; /* this machine may be slow */
    fixture_run(fx, strays_are_listed);
    assert_int_equal(fx->store->strays.known.n, 0);
    fixture_close(fx);
}

static bool is_never_held(struct grace_policy *policy, const struct stray_dir *dir)
{
    (void)policy, (void)dir;
    return false;
}

static int64_t never_ends_ms(struct grace_policy *policy, const struct stray_dir *dir)
{
    (void)policy, (void)dir;
    return GRACE_PERMANENT;
}

static void the_source_of_a_restore_is_not_trimmed(void **state)
{
    struct fixture *fx = *state;
    const struct stray_hold hold = { .renewed_ms = 1 };
    set_aside_and_refill(fx, 100);
    expect_stray(fx, 0, 500);
    assert_int_equal(
        stray_dir_hold(fx->store, fx->store->strays.known.items, hold, fixture_done, fx),
        -EINPROGRESS);
    fixture_run_done(fx);
    log_set_high_watermark(fx->log, log_end(fx->log));
    expect_stray(fx, 0, 500);
    struct grace_policy abandoned = { .ends_ms = never_ends_ms, .is_held = is_never_held };
    store_set_grace_policy(fx->store, &abandoned);
    expect_stray(fx, 500, 500);
    fixture_close(fx);
}

static void a_hold_waits_for_a_running_comparison(void **state)
{
    struct fixture *fx = *state;
    const struct stray_hold hold = { .renewed_ms = 1 };
    set_aside_and_refill(fx, 100);
    expect_stray(fx, 0, 500);
    log_set_high_watermark(fx->log, log_end(fx->log));
    fx->store->strays.trims_at = 0;
    stray_trim_work(fx->store);
    assert_int_equal(
        stray_dir_hold(fx->store, fx->store->strays.known.items, hold, fixture_done, fx), -EAGAIN);
    fixture_close(fx);
}

/* Appends a batch of producer 7: 'd' a record, 'c' a commit marker, 'a' an abort marker. */
static void append_txn(struct fixture *fx, char kind)
{
    struct batch_builder b;
    struct log_append append = { .leader_epoch = 1, .mode = APPEND_ASSIGN, .log_append_ms = -1 };
    batch_builder_init(&b);
    b.producer_id = 7;
    b.producer_epoch = 0;
    if (kind == 'd') {
        b.attributes = BATCH_TRANSACTIONAL;
        b.base_sequence = log_end(fx->log) > 0;
        batch_builder_add(&b, 0, bytes_of(NULL, 0), bytes_of("12345678", 8), bytes_of(NULL, 0), 0);
    }
    append.batches =
        kind == 'd' ? batch_builder_finish(&b) : batch_build_marker(&b, kind == 'c', 0, 0);
    assert_int_equal(log_append(fx->log, &append), 0);
    batch_builder_release(&b);
}

/* Writes transactions at the offsets 0 to 201 and 202 to 403. Each spans several segments. */
static void fill_with_txns(struct fixture *fx, char last_marker)
{
    int64_t now_ms = fx->now_ms;
    fixture_open(fx);
    append_txn(fx, 'd');
    fill(fx, 0, 40);
    append_txn(fx, 'c');
    append_txn(fx, 'd');
    fill(fx, 0, 40);
    append_txn(fx, last_marker);
    fixture_close(fx);
    fixture_open(fx);
    fx->now_ms = now_ms;
}

static void a_suffix_has_the_records_that_its_markers_commit(void **state)
{
    struct fixture *fx = *state;
    struct going going = { .discard.done = has_gone, .fx = fx };
    fill_with_txns(fx, 'c');
    assert_int_equal(log_keep_suffix(fx->log, 403, &going.discard), -EINPROGRESS);
    fixture_run_done(fx);
    expect_stray(fx, 202, 404);
    fixture_close(fx);
}

static void a_range_has_the_markers_of_its_transactions(void **state)
{
    struct fixture *fx = *state;
    struct going going = { .discard.done = has_gone, .fx = fx };
    size_t n;
    fill_with_txns(fx, 'c');
    assert_int_equal(log_keep_range(fx->log, 0, 10, &going.discard), -EINPROGRESS);
    assert_false(log_has_kept_range(fx->log, 0, 10));
    fill(fx, 0, 1);
    fixture_run_done(fx);
    assert_true(log_has_kept_range(fx->log, 0, 10));
    assert_false(log_has_kept_range(fx->log, 0, 404)); /* a scan may have found the markers */
    log_set_high_watermark(fx->log, 404); /* the copy equals the log, but is still needed */
    stray_dirs_scan(fx->store);
    fixture_run(fx, strays_are_trimmed);
    const struct stray_dir *dir = stray_dirs(fx->store, &n);
    assert_int_equal(n, 1);
    assert_int_equal(dir->start, 0);
    assert_in_range(dir->end, 202, 403);
    fixture_close(fx);
}

static void expect_batches_until(struct fixture *fx, int64_t end)
{
    size_t n;
    const struct stray_dir *dir = stray_dirs(fx->store, &n);
    const struct stray_bounds bounds = stray_bounds_of(dir);
    struct stray_read read = { 0 };
    int64_t next = dir->start;
    uint64_t bytes = 0;
    do {
        struct batch b;
        read.position += read.batches.len;
        buf_clear(&read.batches);
        assert_int_equal(stray_read_batches(dir->path, &bounds, &read), 0);
        assert_false(read.has_skipped);
        for (struct bytes rest = buf_bytes(&read.batches); batches_next(&rest, &b);) {
            assert_int_equal(b.base_offset, next);
            next = batch_last_offset(&b) + 1;
        }
        bytes += read.batches.len;
    } while (read.batches.len > 0);
    buf_release(&read.batches);
    assert_int_equal(next, end);
    assert_int_equal(dir->bytes, bytes);
}

static void a_range_does_not_grow_with_the_active_segment(void **state)
{
    struct fixture *fx = *state;
    struct going going = { .discard.done = has_gone, .fx = fx };
    fixture_open(fx);
    fill(fx, 0, 2);
    assert_int_equal(log_keep_range(fx->log, 0, 10, &going.discard), -EINPROGRESS);
    fixture_run_done(fx);
    fill(fx, 10, 3);
    assert_int_equal(fx->log->n_segments, 1);
    fixture_close(fx);
    fixture_open(fx);
    expect_stray(fx, 0, 10);
    expect_batches_until(fx, 10);
    assert_true(log_has_kept_range(fx->log, 0, 10));
    assert_false(log_has_kept_range(fx->log, 0, 11));
    fixture_close(fx);
}

static void a_stray_keeps_a_transaction_that_the_log_has_aborted(void **state)
{
    struct fixture *fx = *state;
    struct going going;
    fill_with_txns(fx, 'c');
    begin_to_go(&going, fx, DISCARD_DIVERGED);
    fixture_run_done(fx);
    free(going.dir);
    fixture_close(fx);
    fill_with_txns(fx, 'a');
    log_set_high_watermark(fx->log, 201);
    expect_stray(fx, 0, 404);
    log_set_high_watermark(fx->log, 404);
    expect_stray(fx, 202, 404);
    fixture_close(fx);
}

static void a_trim_leaves_the_disk_reserve_and_is_repeated(void **state)
{
    struct fixture *fx = *state;
    set_aside_and_refill(fx, 2);
    fx->store->config.reserve_bytes = INT64_MAX;
    log_set_high_watermark(fx->log, log_end(fx->log));
    expect_stray(fx, 0, 500);
    fx->store->config.reserve_bytes = 0;
    expect_stray(fx, 10, 500);
    fixture_close(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(the_files_of_a_log_that_is_given_up_stay),
        BOTH_BACKENDS(a_log_goes_only_for_a_reason_that_holds),
        BOTH_BACKENDS(a_log_whose_discard_is_cancelled_stays),
        BOTH_BACKENDS(a_log_that_is_fetched_anew_can_still_be_read),
        BOTH_BACKENDS(a_damaged_batch_does_not_hide_what_is_kept_behind_it),
        BOTH_BACKENDS(segments_that_the_new_log_has_passed_go),
        BOTH_BACKENDS(what_is_left_to_the_operator_stays),
        BOTH_BACKENDS(a_copy_leaves_out_an_abandoned_compaction),
        BOTH_BACKENDS(the_end_of_a_log_is_copied_for_the_operator),
        BOTH_BACKENDS(a_stray_keeps_what_differs_or_is_not_committed),
        BOTH_BACKENDS(a_stray_without_a_difference_is_removed),
        BOTH_BACKENDS(a_listing_waits_for_the_comparison_that_it_causes),
        BOTH_BACKENDS(the_source_of_a_restore_is_not_trimmed),
        BOTH_BACKENDS(a_hold_waits_for_a_running_comparison),
        BOTH_BACKENDS(a_suffix_has_the_records_that_its_markers_commit),
        BOTH_BACKENDS(a_range_has_the_markers_of_its_transactions),
        BOTH_BACKENDS(a_range_does_not_grow_with_the_active_segment),
        BOTH_BACKENDS(a_stray_keeps_a_transaction_that_the_log_has_aborted),
        BOTH_BACKENDS(a_trim_leaves_the_disk_reserve_and_is_repeated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
