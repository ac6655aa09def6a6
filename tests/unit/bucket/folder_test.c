/* A directory as a bucket. */
#include "outcome.h"

struct fixture {
    char *dir;
    struct bucket *bucket;
    struct outcome out;
};

static int set_up(void **state)
{
    struct fixture *f = *state = mem_zalloc(sizeof *f);
    struct buf why = { 0 };
    f->dir = test_dir();
    f->out.loop = new_loop();
    char *url = mem_sprintf("file://%s", f->dir);
    int error = bucket_open(f->out.loop, &(struct bucket_options){ .url = url }, &why, &f->bucket);
    free(url);
    return error;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    bucket_close(f->bucket);
    loop_free(f->out.loop);
    test_dir_remove(f->dir);
    free(f);
    return 0;
}

static int put(struct fixture *f, const char *key, const char *text)
{
    bucket_put(f->bucket, &f->out.req, key, slice_of(text), outcome_done);
    return outcome_wait(&f->out);
}

static const char *get(struct fixture *f, const char *key, uint64_t at, size_t len)
{
    bucket_get(f->bucket, &f->out.req, key, at, len, outcome_done);
    return outcome_wait(&f->out) == 0 ? f->out.text : strerror(-f->out.error);
}

static const char *list(struct fixture *f, const char *prefix, const char *token)
{
    bucket_list(f->bucket, &f->out.req, prefix, token, outcome_done);
    assert_int_equal(outcome_wait(&f->out), 0);
    return f->out.text;
}

static void objects_are_written_read_and_deleted(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(put(f, "a/b/c", "0123456789"), 0);
    assert_string_equal(get(f, "a/b/c", 2, 3), "234");
    assert_string_equal(get(f, "a/b/c", 8, 1000), "89");
    assert_string_equal(get(f, "a/b/c", 11, 1), "");
    for (int i = 0; i < 2; i++) {
        bucket_delete(f->bucket, &f->out.req, "a/b/c", outcome_done);
        assert_int_equal(outcome_wait(&f->out), 0);
    }
    assert_string_equal(get(f, "a/b/c", 0, 1), strerror(ENOENT));
}

static void lists_are_in_the_order_of_keys(void **state)
{
    struct fixture *f = *state;
    static const char *const KEYS[] = { "a/x", "a-b", "a0", "a/y/z", "b" };
    for (size_t i = 0; i < countof(KEYS); i++) {
        assert_int_equal(put(f, KEYS[i], KEYS[i]), 0);
    }
    char *foreign = mem_sprintf("%s/a b", f->dir);
    assert_int_equal(file_replace(foreign, bytes_of("", 0)), 0);
    free(foreign);
    assert_string_equal(list(f, "", NULL), "a-b:3 a/x:3 a/y/z:5 a0:2 b:1 ");
    assert_string_equal(list(f, "a", "a/x"), "a/y/z:5 a0:2 ");
    assert_string_equal(list(f, "a/y", NULL), "a/y/z:5 ");
    assert_string_equal(list(f, "c/", NULL), "");
    assert_string_equal(list(f, "b/", NULL), "");
}

static void a_long_list_comes_in_pages(void **state)
{
    struct fixture *f = *state;
    for (int i = 0; i <= BUCKET_PAGE; i++) {
        char *path = mem_sprintf("%s/%04d", f->dir, i);
        struct file *file;
        assert_int_equal(file_open(path, FILE_WRITE | FILE_CREATE, &file), 0);
        file_close(file);
        free(path);
    }
    list(f, "", NULL);
    assert_int_equal(f->out.n_objects, BUCKET_PAGE);
    assert_string_equal(list(f, "", f->out.token), "1000:0 ");
    assert_string_equal(f->out.token, "");
}

static void a_missing_directory_is_not_an_empty_bucket(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(dir_remove_all(f->dir), 0);
    assert_int_equal(put(f, "a/b", "x"), -ENXIO);
    assert_string_equal(get(f, "a/b", 0, 1), strerror(ENXIO));
    bucket_list(f->bucket, &f->out.req, "", NULL, outcome_done);
    assert_int_equal(outcome_wait(&f->out), -ENXIO);
    assert_false(file_exists(f->dir));
}

struct stop {
    struct loop_task task;
    struct loop *loop;
};

static void stop_loop(struct loop_task *task)
{
    loop_stop(container_of(task, struct stop, task)->loop);
}

static void a_bucket_closes_while_a_job_runs(void **state)
{
    struct fixture *f = *state;
    struct stop stop = { .loop = f->out.loop };
    struct blob *blob = blob_new(100);
    memset(blob->data, 'x', blob->len);
    bucket_put(f->bucket, &f->out.req, "a", (struct slice){ blob, bytes_of(blob->data, 100) },
               outcome_done);
    blob_unref(blob);
    loop_task_init(&stop.task, stop_loop);
    loop_defer(stop.loop, LOOP_FLUSH, &stop.task);
    loop_run(stop.loop);
    unsigned n_done = f->out.n_done;
    bucket_close(f->bucket);
    f->bucket = NULL;
    assert_null(f->out.req.op);
    loop_free(f->out.loop);
    f->out.loop = NULL;
    assert_int_equal(f->out.n_done, n_done);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(objects_are_written_read_and_deleted),
        TEST(lists_are_in_the_order_of_keys),
        TEST(a_long_list_comes_in_pages),
        TEST(a_missing_directory_is_not_an_empty_bucket),
        TEST(a_bucket_closes_while_a_job_runs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
