/* Large removed files are freed in steps, unless somebody else still uses them. */
#include "truncate_fixture.h"

#include <stdatomic.h>

enum { PIECE = 16, STEP = 32 * PIECE, BATCHES = 40 };

static atomic_uint n_steps, n_dir_syncs, n_early_steps;
static atomic_int sync_error, remove_error;

int __real_file_truncate(struct file *file, uint64_t len);
int __wrap_file_truncate(struct file *file, uint64_t len);
int __real_dir_sync(const char *path);
int __wrap_dir_sync(const char *path);
int __real_file_remove(const char *path);
int __wrap_file_remove(const char *path);

int __wrap_file_truncate(struct file *file, uint64_t len)
{
    if (file_size(file) == (int64_t)(len + STEP)) {
        n_steps++;
        n_early_steps += n_dir_syncs == 0;
    }
    return __real_file_truncate(file, len);
}

int __wrap_dir_sync(const char *path)
{
    n_dir_syncs++;
    return sync_error != 0 ? sync_error : __real_dir_sync(path);
}

int __wrap_file_remove(const char *path)
{
    return remove_error != 0 ? remove_error : __real_file_remove(path);
}

/* The log has several segments in files, and no checkpoint will sync a directory. */
static void open_filled(struct fixture *fx)
{
    fx->config.write_back_bytes = PIECE;
    fx->config.checkpoint_idle_ns = 3600 * NS_PER_S;
    fixture_open(fx);
    fill(fx, 0, BATCHES);
    checkpoint_start(fx->store);
    fixture_run(fx, checkpoint_is_over);
    assert_true(fx->log->n_segments > 2);
    fx->store->space.available = fx->store->space.total; /* however full this disk is */
    fx->store->space.checked_ns = UINT64_MAX / 2;
    n_steps = n_dir_syncs = n_early_steps = 0;
}

static bool is_freed(struct fixture *fx)
{
    const struct store *store = fx->store;
    return list_empty(&store->log_ops) && list_empty(&store->removals.waiting) &&
           store->reclaim.n_files == 0;
}

static unsigned steps_of(const struct log *log, uint32_t n_segments)
{
    unsigned n = 0;
    for (uint32_t i = 0; i < n_segments; i++) {
        n += (unsigned)((log->segments[i]->bytes - 1) / STEP);
    }
    return n;
}

/* As after file.delete.delay.ms, the store's own descriptor is closed before the removal. */
static void remove_first_segment(struct fixture *fx)
{
    drop_later(fx, AN_HOUR_MS);
    assert_int_equal(log_move_start(fx->log, fx->log->segments[1]->base, fixture_done, fx), 0);
    fixture_run_done(fx);
    fixture_run_ms(fx, 100);
    removals_make_room(fx->store);
    fixture_run(fx, is_freed);
}

static void a_segment_is_shortened_once_its_removal_is_durable(void **state)
{
    struct fixture *fx = *state;
    open_filled(fx);
    unsigned expected = steps_of(fx->log, 1);
    remove_first_segment(fx);
    assert_true(expected > 2);
    assert_int_equal(n_steps, expected);
    assert_int_equal(n_early_steps, 0);
    fixture_close(fx);
}

/* A backup program may read the file, or may have given it a second name. */
static void a_file_that_others_still_use_stays_whole(void **state)
{
    struct fixture *fx = *state;
    struct file *reader;
    open_filled(fx);
    char *first = log_file_path(fx->log, LOG_FILE_SEGMENT, 0);
    char *second = log_file_path(fx->log, LOG_FILE_SEGMENT, fx->log->segments[1]->base);
    char *name = mem_sprintf("%s/second-name", fx->dir);
    const uint64_t bytes[] = { fx->log->segments[0]->bytes, fx->log->segments[1]->bytes };
    assert_int_equal(file_open(first, FILE_READ, &reader), 0);
    assert_int_equal(link(second, name), 0);
    remove_first_segment(fx);
    remove_first_segment(fx);
    assert_int_equal(file_length(second), -ENOENT);
    assert_int_equal(file_size(reader), bytes[0]);
    assert_int_equal(file_length(name), bytes[1]);
    file_close(reader);
    free(first);
    free(second);
    free(name);
    fixture_close(fx);
}

static void space_that_is_needed_is_freed_at_once(void **state)
{
    struct fixture *fx = *state;
    open_filled(fx);
    assert_int_equal(reclaim_threshold(fx->store), STEP);
    fx->store->space.available = 0;
    assert_int_equal(reclaim_threshold(fx->store), UINT64_MAX);
    fixture_close(fx);
}

/* Removes a copy of the log's directory. */
static void remove_copy(struct fixture *fx)
{
    char *dir = log_dir_path(fx->log), *copy = mem_sprintf("%s/copy", fx->dir);
    copy_tree(dir, copy);
    remove_directory(fx->store, mem_strdup(copy));
    fixture_run(fx, is_freed);
    assert_int_equal(file_length(copy), -ENOENT);
    free(dir);
    free(copy);
}

static void a_directory_loses_its_segments_one_by_one(void **state)
{
    struct fixture *fx = *state;
    open_filled(fx);
    remove_copy(fx);
    assert_int_equal(n_steps, steps_of(fx->log, fx->log->n_segments));
    fixture_close(fx);
}

static void a_segment_that_cannot_be_removed_is_not_tried_for_ever(void **state)
{
    struct fixture *fx = *state;
    open_filled(fx);
    remove_error = -EACCES;
    remove_copy(fx);
    remove_error = 0;
    fixture_close(fx);
}

static bool has_failed(struct fixture *fx)
{
    return fx->failed;
}

/* The checkpoint that syncs this directory next would not learn of the error (rule 19). */
static void a_failed_sync_of_the_directory_takes_the_store_offline(void **state)
{
    struct fixture *fx = *state;
    open_filled(fx);
    sync_error = -EIO;
    remove_first_segment(fx);
    sync_error = 0;
    fixture_run(fx, has_failed);
    assert_int_equal(n_steps, 0);
    fixture_crash(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(a_segment_is_shortened_once_its_removal_is_durable),
        BOTH_BACKENDS(a_file_that_others_still_use_stays_whole),
        BOTH_BACKENDS(space_that_is_needed_is_freed_at_once),
        BOTH_BACKENDS(a_directory_loses_its_segments_one_by_one),
        BOTH_BACKENDS(a_segment_that_cannot_be_removed_is_not_tried_for_ever),
        BOTH_BACKENDS(a_failed_sync_of_the_directory_takes_the_store_offline),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
