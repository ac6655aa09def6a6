/* The shares of several disks in the thread pool. Opening a FIFO for reading blocks until
 * it has a writer, like any call on a disk that hangs. */
#include "io_test.h"

#include "io/internal.h"

#include <chronik/io/disk.h>
#include <chronik/io/page_cache.h>
#include <fcntl.h>
#include <sys/stat.h>

enum { N_HANGING = 80 }; /* more than the pool has threads, and the ring workers */

struct call {
    struct job job;
    struct disk_request req;
    struct wait *wait;
    const char *path;
    struct file *file;
};

static void open_in_job(struct job *job)
{
    struct call *call = container_of(job, struct call, job);
    check(file_open(call->path, FILE_READ, &call->file) == 0);
}

static void call_ended(struct call *call)
{
    file_close(call->file);
    happened(call->wait);
}

static void job_ended(struct job *job)
{
    call_ended(container_of(job, struct call, job));
}

static void request_ended(struct disk_request *req, int64_t result)
{
    assert_int_equal(result, 0);
    call_ended(container_of(req, struct call, req));
}

/* Starts a job and a disk request. */
static void open_twice(struct loop *loop, struct call calls[2], const char *path, struct wait *wait)
{
    calls[0] = calls[1] = (struct call){ .wait = wait, .path = path };
    job_start_on_disk(loop, path, &calls[0].job, open_in_job, job_ended);
    disk_open(loop, &calls[1].req, path, FILE_READ, &calls[1].file, request_ended);
}

static void a_disk_that_hangs_holds_up_nothing_else(void **state)
{
    static struct call hanging[2 * N_HANGING], others[4];
    char *dirs[] = { test_dir(), test_dir() };
    char *fifo = mem_sprintf("%s/fifo", dirs[0]), *sound = mem_sprintf("%s/file", dirs[1]);
    struct loop *loop;
    struct wait for_hanging, for_others;
    assert_int_equal(mkfifo(fifo, 0600), 0);
    assert_int_equal(file_replace(sound, bytes_of("x", 1)), 0);
    assert_int_equal(loop_new(*(enum loop_backend *)*state, &loop), 0);
    loop_reserve_threads(loop, dirs, countof(dirs), 0);

    wait_for(&for_hanging, loop, countof(hanging));
    for (size_t i = 0; i < N_HANGING; i++) {
        open_twice(loop, &hanging[2 * i], fifo, &for_hanging);
    }
    wait_for(&for_others, loop, countof(others));
    open_twice(loop, &others[0], sound, &for_others);
    open_twice(loop, &others[2], "/dev/null", &for_others);
    assert_int_equal(loop->pool.n_waiting[LANE_JOB] + loop->pool.n_waiting[LANE_DISK], 0);
    loop_run(loop);
    assert_int_equal(for_hanging.pending, countof(hanging));

    int writer = open(fifo, O_RDWR);
    loop_run(loop);
    close(writer);
    loop_free(loop);
    free(fifo);
    free(sound);
    test_dir_remove(dirs[0]);
    test_dir_remove(dirs[1]);
}

static void the_limit_of_a_disk_does_not_depend_on_the_number_of_disks(void **state)
{
    enum { DISKS = 24, REQUESTS = 16 };
    static struct call calls[REQUESTS];
    char *dirs[DISKS] = { test_dir() }, *fifo = mem_sprintf("%s/fifo", dirs[0]);
    struct loop *loop;
    struct wait wait;
    for (unsigned i = 1; i < DISKS; i++) {
        dirs[i] = "/unused";
    }
    assert_int_equal(mkfifo(fifo, 0600), 0);
    assert_int_equal(loop_new(*(enum loop_backend *)*state, &loop), 0);
    loop_reserve_threads(loop, dirs, DISKS, 0);

    wait_for(&wait, loop, REQUESTS);
    for (size_t i = 0; i < REQUESTS; i++) {
        calls[i] = (struct call){ .wait = &wait };
        disk_open(loop, &calls[i].req, fifo, FILE_READ, &calls[i].file, request_ended);
    }
    unsigned running = loop->pool.running[LANE_DISK];
    int writer = open(fifo, O_RDWR);
    loop_run(loop);
    assert_int_equal(running, REQUESTS);
    close(writer);
    loop_free(loop);
    free(fifo);
    test_dir_remove(dirs[0]);
}

static void read_ended(struct disk_request *req, int64_t result)
{
    assert_true(result == 1 || result == -ENOTSUP);
    call_ended(container_of(req, struct call, req));
}

static void a_cached_read_waits_for_no_other_request(void **state)
{
    static struct call hanging[2 * N_HANGING];
    char *dir = test_dir(), byte;
    char *fifo = mem_sprintf("%s/fifo", dir), *sound = mem_sprintf("%s/file", dir);
    struct loop *loop;
    struct wait for_hanging, for_read;
    struct call read = { .wait = &for_read };
    (void)state;
    assert_int_equal(mkfifo(fifo, 0600), 0);
    assert_int_equal(file_replace(sound, bytes_of("x", 1)), 0);
    assert_int_equal(file_open(sound, FILE_READ, &read.file), 0);
    assert_true(fcntl(read.file->fd, F_GETFL) & O_NOATIME);
    assert_int_equal(loop_new(LOOP_THREADS, &loop), 0);

    wait_for(&for_hanging, loop, countof(hanging));
    for (size_t i = 0; i < N_HANGING; i++) {
        open_twice(loop, &hanging[2 * i], fifo, &for_hanging);
    }
    wait_for(&for_read, loop, 1);
    page_cache_read(loop, &read.req, read.file, &byte, 1, 0, read_ended);
    loop_run(loop);
    assert_int_equal(for_hanging.pending, countof(hanging));

    int writer = open(fifo, O_RDWR);
    loop_run(loop);
    close(writer);
    loop_free(loop);
    free(fifo);
    free(sound);
    test_dir_remove(dir);
}

static void a_path_is_on_the_disk_of_its_directory(void **state)
{
    char first[] = "/disk/1", second[] = "/disk/10";
    struct loop *loop = new_loop();
    (void)state;
    loop_reserve_threads(loop, (char *[]){ first, second }, 2, 0);
    assert_ptr_equal(pool_disk_of(&loop->pool, "/disk/1"), &loop->pool.disks[0]);
    assert_ptr_equal(pool_disk_of(&loop->pool, "/disk/10/t-0"), &loop->pool.disks[1]);
    assert_null(pool_disk_of(&loop->pool, "/disk/11"));
    loop_free(loop);
}

static void the_lanes_of_sixty_disks_fit_into_the_largest_pool(void **state)
{
    enum { DISKS = 60, JOURNAL_WRITES = 8, LIBUV_THREADS_MAX = 1024 };
    char dir[] = "/disk", *dirs[DISKS];
    struct loop *loop = new_loop();
    (void)state;
    for (size_t i = 0; i < DISKS; i++) {
        dirs[i] = dir;
    }
    loop_reserve_threads(loop, dirs, DISKS, OFFLOAD_THREADS_MAX);
    offload_configure(loop, OFFLOAD_THREADS_MAX, false);
    unsigned threads = DISKS * JOURNAL_WRITES;
    for (unsigned lane = 0; lane < LANES; lane++) {
        threads += lane != LANE_DURABLE ? loop->pool.caps[lane] : 0;
    }
    assert_in_range(threads, LIBUV_THREADS_MAX - DISKS, LIBUV_THREADS_MAX);
    loop_free(loop);
}

int main(void)
{
    static enum loop_backend threads = LOOP_THREADS, any = LOOP_AUTO;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_prestate(a_disk_that_hangs_holds_up_nothing_else, &threads),
        cmocka_unit_test_prestate(a_disk_that_hangs_holds_up_nothing_else, &any),
        cmocka_unit_test_prestate(the_limit_of_a_disk_does_not_depend_on_the_number_of_disks, &any),
        cmocka_unit_test(a_cached_read_waits_for_no_other_request),
        cmocka_unit_test(a_path_is_on_the_disk_of_its_directory),
        cmocka_unit_test(the_lanes_of_sixty_disks_fit_into_the_largest_pool),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
