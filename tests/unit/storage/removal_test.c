/* Moving a log's start, deleting a log and creating it again: which files go, and when. */
#include "truncate_fixture.h"

#include "storage/log_dir.h"

static unsigned files_in(const struct fixture *fx, const char *name)
{
    char *path = mem_sprintf("%s/%s", fx->dir, name);
    struct dir_entry *entries;
    size_t n = 0;
    if (dir_list(path, &entries, &n) == 0) {
        dir_list_free(entries, n);
    }
    free(path);
    return (unsigned)n;
}

static void a_moved_start_hides_and_then_removes(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    fill(fx, 0, 40);
    fixture_close(fx);
    fixture_open(fx);
    unsigned files = files_in(fx, "t-0");
    assert_int_equal(log_move_start(fx->log, 120, fixture_done, fx), 0);
    assert_int_equal(log_start_offset(fx->log), 120);
    assert_int_equal(log_high_watermark(fx->log), 120);
    fixture_run_done(fx);
    fixture_expect(fx, fx->log, 120, 120, 80);
    fixture_run_ms(fx, 50);
    assert_true(files_in(fx, "t-0") < files);
    assert_int_equal(log_move_start(fx->log, 60, fixture_done, fx), 0); /* never back */
    fixture_run_done(fx);
    assert_int_equal(log_start_offset(fx->log), 120);
    fixture_crash(fx);
    fixture_open(fx);
    assert_int_equal(log_start_offset(fx->log), 120);
    fixture_expect(fx, fx->log, 120, 120, 80);
    fixture_close(fx);
}

static void a_start_behind_the_end_empties_the_log(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    fill(fx, 0, 20);
    assert_int_equal(log_move_start(fx->log, 1000, NULL, NULL), 0);
    assert_int_equal(log_end(fx->log), 1000);
    assert_int_equal(log_durable_end(fx->log), 100); /* the next start may not know of it */
    fixture_run_durable(fx, fx->log);
    assert_int_equal(log_durable_end(fx->log), 1000);
    assert_int_equal(fixture_append(fx, fx->log, 1000, 5, 20), 0);
    fixture_run_durable(fx, fx->log);
    fixture_expect(fx, fx->log, 1000, 1000, 5);
    fixture_crash(fx);
    fixture_open(fx);
    assert_int_equal(log_start_offset(fx->log), 1000);
    fixture_expect(fx, fx->log, 1000, 1000, 5);
    assert_int_equal(log_move_start(fx->log, log_end(fx->log), fixture_done, fx), 0);
    fixture_run_done(fx);
    fixture_close(fx);
    fixture_open(fx);
    assert_int_equal(log_start_offset(fx->log), 1005);
    assert_int_equal(log_end(fx->log), 1005);
    assert_int_equal(log_size(fx->log), 0);
    fill(fx, 1005, 3);
    fixture_expect(fx, fx->log, 1005, 1005, 15);
    fixture_close(fx);
}

static void expect_half_a_batch(struct fixture *fx)
{
    assert_int_equal(log_start_offset(fx->log), 1005);
    assert_int_equal(log_end(fx->log), 1013);
    fixture_expect(fx, fx->log, 1005, 1005, 8);
}

static void a_followers_log_may_begin_inside_a_batch(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    fill(fx, 0, 20);
    assert_int_equal(log_move_start(fx->log, 1005, NULL, NULL), 0);
    assert_int_equal(fixture_follow(fx, fx->log, 995, 2, 995, 10, 20), -EINVAL);
    assert_int_equal(fixture_follow(fx, fx->log, 1000, 2, 1000, 10, 20), 0);
    assert_int_equal(fixture_follow(fx, fx->log, 1005, 2, 1005, 10, 20), -EINVAL);
    assert_int_equal(fixture_follow(fx, fx->log, 1010, 2, 1010, 3, 20), 0);
    fixture_run_durable(fx, fx->log);
    expect_half_a_batch(fx);
    fixture_crash(fx);
    fixture_open(fx);
    assert_null(log_damage(fx->log));
    expect_half_a_batch(fx);
    fixture_close(fx);
    fixture_open(fx);
    assert_null(log_damage(fx->log));
    expect_half_a_batch(fx);
    fixture_close(fx);
}

static bool is_deleted(struct fixture *fx)
{
    return files_in(fx, ".") == fx->want;
}

static bool has_dropped(struct fixture *fx)
{
    return files_in(fx, "t-0") < fx->want;
}

/* Fills segments and drops those below offset 120. */
static void drop_segments(struct fixture *fx, int64_t delay_ms)
{
    fixture_open(fx);
    fill(fx, 0, 40);
    checkpoint_start(fx->store);
    fixture_run(fx, checkpoint_is_over);
    drop_later(fx, delay_ms);
    fx->want = files_in(fx, "t-0");
    assert_int_equal(log_move_start(fx->log, 120, fixture_done, fx), 0);
    fixture_run_done(fx);
}

static void dropped_files_stay_for_their_delay(void **state)
{
    struct fixture *fx = *state;
    uint64_t from_ns = loop_clock_ns(fx->loop);
    drop_segments(fx, 400);
    fixture_run(fx, has_dropped);
    assert_true(loop_clock_ns(fx->loop) >= from_ns + 400 * NS_PER_MS);
    unsigned there = files_in(fx, ".");
    from_ns = loop_clock_ns(fx->loop);
    log_delete(fx->log);
    fx->want = there - 1;
    fixture_run(fx, is_deleted);
    assert_true(loop_clock_ns(fx->loop) >= from_ns + 400 * NS_PER_MS);
    fixture_close(fx);
}

static void dropped_files_go_at_the_next_start(void **state)
{
    struct fixture *fx = *state;
    drop_segments(fx, AN_HOUR_MS);
    fixture_crash(fx);
    fixture_open(fx);
    fixture_run(fx, has_dropped);
    fixture_expect(fx, fx->log, 120, 120, 80);
    fixture_close(fx);
}

static bool is_writable(struct fixture *fx)
{
    return store_writable(fx->store) == 0;
}

/* The checkpoint begins before the new start is durable, and then covers its journal record. */
static void files_that_are_dropped_during_a_checkpoint_go_at_the_next_start(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    fill(fx, 0, 40);
    fixture_close(fx);
    fixture_open(fx);
    drop_later(fx, AN_HOUR_MS);
    unsigned files = files_in(fx, "t-0");
    fixture_run(fx, checkpoint_is_over);
    assert_int_equal(log_move_start(fx->log, 120, NULL, NULL), 0);
    checkpoint_start(fx->store);
    fixture_run(fx, checkpoint_is_over);
    fixture_crash(fx);
    fixture_open(fx);
    fixture_close(fx);
    assert_true(files_in(fx, "t-0") < files);
}

static void dropped_files_go_when_the_disk_is_full(void **state)
{
    struct fixture *fx = *state;
    drop_segments(fx, AN_HOUR_MS);
    assert_false(has_dropped(fx));
    fx->store->config.reserve_bytes = UINT64_C(1) << 60;
    fx->store->space.checked_ns = 0; /* the next append measures the disk */
    assert_int_equal(fixture_append(fx, fx->log, 200, 5, 20), 0);
    fixture_run(fx, has_dropped);
    fx->store->config.reserve_bytes = 0;
    fixture_run(fx, is_writable);
    fixture_close(fx);
}

static void a_deleted_log_goes_with_its_files(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    fixture_run_ms(fx, 20);
    unsigned before = files_in(fx, ".");
    fill(fx, 0, 40);
    fixture_close(fx);
    fixture_open(fx);
    assert_true(files_in(fx, "t-0") > 0);
    log_delete(fx->log);
    assert_null(store_find(fx->store, &fx->topic, 0));
    fx->want = before + 4; /* Kafka's four checkpoints, from the clean stop */
    fixture_run(fx, is_deleted);
    fixture_crash(fx);
    assert_int_equal(fixture_try_open(fx), 0);
    assert_null(store_find(fx->store, &fx->topic, 0));
    fixture_close(fx);
}

static void a_topic_may_be_made_again_under_its_name(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    for (unsigned round = 0; round < 8; round++) {
        fill(fx, round * 1000, 10 + round);
        fixture_expect(fx, fx->log, 0, round * 1000, (10 + round) * 5);
        if (round % 3 == 0) {
            fixture_run_ms(fx, 10);
        }
        log_delete(fx->log);
        memset(fx->topic.bytes, (int)round + 20, sizeof fx->topic.bytes);
        fx->log = fixture_create(fx, "t", (uint8_t)(round + 20), 0, &SMALL);
        if (round % 2 == 1) {
            fill(fx, (round + 1) * 1000, 3);
            fixture_crash(fx);
            fixture_open(fx);
            assert_int_equal(store_recovery(fx->store)->logs, 1);
            fixture_expect(fx, fx->log, 0, (round + 1) * 1000, 15);
            truncate_to(fx, 0);
        }
    }
    fixture_close(fx);
    fixture_open(fx);
    assert_int_equal(log_end(fx->log), 0);
    assert_int_equal(store_recovery(fx->store)->logs, 1);
    fixture_close(fx);
}

/* A directory is where that of a new log belongs; `id`: the topic that it says it is of. */
static void keep_what_is_in_the_way(struct fixture *fx, const struct uuid *id)
{
    fixture_open(fx);
    char *dir = mem_sprintf("%s/t-0", fx->dir);
    struct buf content = { 0 }, metadata = { 0 };
    assert_int_equal(dir_create(dir), 0);
    if (id != NULL) {
        partition_metadata_encode(id, &metadata);
        fixture_save(fx, "t-0/partition.metadata", &metadata);
    }
    buf_put(&content, "keep me", 7);
    fixture_save(fx, "t-0/00000000000000000000.log", &content);
    fx->config.write_age_ns = NS_PER_MS;
    fill(fx, 0, 10);
    fixture_close(fx);
    fixture_open(fx);
    fixture_expect(fx, fx->log, 0, 0, 50);
    fixture_close(fx);
    char *stray = fixture_find_stray(fx);
    assert_non_null(stray);
    char *name = mem_sprintf("%s/00000000000000000000.log", stray);
    struct buf back = fixture_load(fx, name);
    assert_true(bytes_equal(buf_bytes(&back), buf_bytes(&content)));
    buf_release(&back);
    buf_release(&content);
    buf_release(&metadata);
    free(name);
    free(stray);
    free(dir);
}

static void another_programs_directory_is_kept(void **state)
{
    keep_what_is_in_the_way(*state, NULL);
}

static void a_new_topic_does_not_take_the_directory_of_an_old_one(void **state)
{
    keep_what_is_in_the_way(*state, &(struct uuid){ { 77 } });
}

/* Recovery and restarts make directories in this way, and may find the log's own one. */
static void a_directory_with_another_topic_id_is_set_aside(void **state)
{
    struct fixture *fx = *state;
    char *path = mem_sprintf("%s/t-0", fx->dir), *stray = mem_sprintf("%s-stray", path);
    struct uuid successor = { { 2 } }, found;
    assert_int_equal(log_dir_make(path, &fx->topic, stray), 0);
    assert_int_equal(log_dir_make(path, &fx->topic, stray), 0);
    assert_false(file_exists(stray));
    assert_int_equal(log_dir_make(path, &successor, stray), 0);
    assert_int_equal(log_dir_id(path, &found), 0);
    assert_true(uuid_equal(&found, &successor));
    assert_int_equal(log_dir_id(stray, &found), 0);
    assert_true(uuid_equal(&found, &fx->topic));
    free(path);
    free(stray);
}

/* A full disk lets a directory be made, and not what belongs in it. */
static void a_directory_that_was_only_begun_is_used(void **state)
{
    struct fixture *fx = *state;
    struct buf nothing = { 0 };
    for (unsigned with_file = 0; with_file < 2; with_file++) {
        fixture_open(fx);
        char *name = mem_sprintf("begun%u", with_file);
        char *dir = mem_sprintf("%s/%s-0", fx->dir, name);
        char *file = mem_sprintf("%s-0/partition.metadata", name);
        assert_int_equal(dir_create(dir), 0);
        if (with_file != 0) {
            fixture_save(fx, file, &nothing);
        }
        fx->log = fixture_create(fx, name, (uint8_t)(7 + with_file), 0, &SMALL);
        fill(fx, 0, 10);
        fixture_close(fx);
        assert_null(fixture_find_stray(fx));
        free(file);
        free(dir);
        free(name);
    }
}

static void expect_no_changes(struct fixture *fx)
{
    assert_int_equal(log_truncate(fx->log, 100, fixture_done, fx), -EIO);
    assert_int_equal(log_move_start(fx->log, 100, NULL, NULL), -EIO);
    assert_int_equal(log_begin_epoch(fx->log, 9), -EIO);
    log_delete(fx->log);
}

/* What came behind the last checkpoint would be lost with the journal. */
static void a_store_that_closes_takes_no_changes(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    fill(fx, 0, 40);
    fixture_begin_close(fx);
    expect_no_changes(fx);
    while (!fx->closed) {
        fixture_run_ms(fx, 1);
        expect_no_changes(fx);
    }
    fixture_end_close(fx);
    fixture_open(fx);
    assert_true(store_recovery(fx->store)->clean);
    assert_null(log_damage(fx->log));
    assert_int_equal(log_last_epoch(fx->log), 1);
    fixture_expect(fx, fx->log, 0, 0, 200);
    fixture_close(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(a_moved_start_hides_and_then_removes),
        BOTH_BACKENDS(a_start_behind_the_end_empties_the_log),
        BOTH_BACKENDS(a_followers_log_may_begin_inside_a_batch),
        BOTH_BACKENDS(dropped_files_stay_for_their_delay),
        BOTH_BACKENDS(dropped_files_go_at_the_next_start),
        BOTH_BACKENDS(files_that_are_dropped_during_a_checkpoint_go_at_the_next_start),
        BOTH_BACKENDS(dropped_files_go_when_the_disk_is_full),
        BOTH_BACKENDS(a_deleted_log_goes_with_its_files),
        BOTH_BACKENDS(a_topic_may_be_made_again_under_its_name),
        BOTH_BACKENDS(another_programs_directory_is_kept),
        BOTH_BACKENDS(a_new_topic_does_not_take_the_directory_of_an_old_one),
        BOTH_BACKENDS(a_directory_with_another_topic_id_is_set_aside),
        BOTH_BACKENDS(a_directory_that_was_only_begun_is_used),
        BOTH_BACKENDS(a_store_that_closes_takes_no_changes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
