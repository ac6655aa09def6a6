/* Disk requests, every test with both backends. */
#include "io_test.h"

#include "../../support/page_cache.h"
#include "backends.h"
#include "mounts.h"

#include <chronik/io/disk.h>
#include <chronik/io/page_cache.h>
#include <chronik/io/job.h>
#include <chronik/io/timer.h>
#include <dirent.h>
#include <fcntl.h>
#include <linux/loop.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/wait.h>

#ifdef __has_feature
#if __has_feature(address_sanitizer)
#include <sanitizer/lsan_interface.h>
#define HAS_LEAK_CHECKER
#endif
#endif

struct disk_case {
    enum loop_backend backend;
    struct loop *loop;
    char *dir;
    struct wait wait;
};

static int set_up(void **state)
{
    struct disk_case *c = *state;
    c->dir = test_dir();
    int err = loop_new(c->backend, &c->loop);
    if (err != 0) {
        c->loop = NULL;
        print_message("io_uring is refused here: %s\n", strerror(-err));
    }
    return 0;
}

static int tear_down(void **state)
{
    struct disk_case *c = *state;
    loop_free(c->loop);
    test_dir_remove(c->dir);
    return 0;
}

static struct disk_case *case_of(void **state)
{
    struct disk_case *c = *state;
    if (c->loop == NULL) {
        test_skip("io_uring is refused here");
    }
    return c;
}

static char *in(const struct disk_case *c, const char *name)
{
    return mem_sprintf("%s/%s", c->dir, name);
}

/* A request that is waited for. */
struct one {
    struct disk_request req;
    struct wait *wait;
    int64_t result;
    unsigned times;
};

static void one_done(struct disk_request *req, int64_t result)
{
    struct one *one = container_of(req, struct one, req);
    assert_null(req->op);
    one->result = result;
    one->times++;
    happened(one->wait);
}

static void one_init(struct disk_case *c, struct one *one)
{
    *one = (struct one){ .wait = &c->wait };
    wait_for(&c->wait, c->loop, 1);
}

/* Runs the loop until the request is done: its result. */
static int64_t one_result(struct disk_case *c, struct one *one)
{
    assert_non_null(one->req.op);
    assert_int_equal(one->times, 0); /* never from inside the call */
    loop_run(c->loop);
    assert_int_equal(one->times, 1);
    return one->result;
}

#define AWAIT(c, call, ...)                                                                        \
    ({                                                                                             \
        struct one one;                                                                            \
        one_init(c, &one);                                                                         \
        call((c)->loop, &one.req, __VA_ARGS__, one_done);                                          \
        one_result(c, &one);                                                                       \
    })

static int64_t write_one(struct disk_case *c, struct file *file, const void *data, size_t len,
                         uint64_t at)
{
    struct iovec iov = { (void *)data, len };
    return AWAIT(c, disk_write, file, &iov, 1, at);
}

static void what_is_written_is_read_back(void **state)
{
    struct disk_case *c = case_of(state);
    char *path = in(c, "a"), back[32] = "";
    struct file *file = NULL;
    struct iovec iov[] = { { "hel", 3 }, { "", 0 }, { "lo ", 3 }, { "world", 5 } };
    unsigned flags = FILE_READ | FILE_WRITE | FILE_CREATE;
    assert_int_equal(AWAIT(c, disk_open, path, flags, &file), 0);
    assert_int_equal(AWAIT(c, disk_write, file, iov, 4, 2), 0);
    assert_int_equal(AWAIT(c, disk_write, file, iov, 0, 2), 0);
    assert_int_equal(AWAIT(c, disk_sync, file), 0);
    assert_int_equal(file_size(file), 13);
    assert_int_equal(AWAIT(c, disk_read, file, back, 13, 0), 13);
    assert_memory_equal(back, "\0\0hello world", 13);
    assert_int_equal(AWAIT(c, disk_read, file, back, 32, 10), 3);
    assert_memory_equal(back, "rld", 3);
    assert_int_equal(AWAIT(c, disk_read, file, back, 32, 13), 0);
    assert_int_equal(AWAIT(c, disk_read, file, back, 0, 0), 0);
    disk_close(c->loop, file);
    disk_close(c->loop, NULL);
    assert_int_equal(AWAIT(c, disk_open, path, flags | FILE_EXCLUSIVE, &file), -EEXIST);
    assert_int_equal(AWAIT(c, disk_open, path, FILE_WRITE | FILE_TRUNCATE, &file), 0);
    assert_int_equal(file_size(file), 0);
    disk_close(c->loop, file);
    free(path);
}

static void a_file_is_unlinked(void **state)
{
    struct disk_case *c = case_of(state);
    char *path = in(c, "a");
    struct file *file = NULL;
    assert_int_equal(AWAIT(c, disk_open, path, FILE_WRITE | FILE_CREATE, &file), 0);
    disk_close(c->loop, file);
    assert_int_equal(AWAIT(c, disk_unlink, path), 0);
    assert_false(file_exists(path));
    assert_int_equal(AWAIT(c, disk_unlink, path), -ENOENT);
    free(path);
}

static void errors_say_what_happened(void **state)
{
    struct disk_case *c = case_of(state);
    char *path = in(c, "none"), byte = 0;
    struct file *file = NULL, *directory = NULL, *full = NULL;
    assert_int_equal(AWAIT(c, disk_open, path, FILE_READ, &file), -ENOENT);
    assert_int_equal(AWAIT(c, disk_open, c->dir, FILE_WRITE, &file), -EISDIR);
    assert_null(file);
    assert_int_equal(AWAIT(c, disk_open, c->dir, FILE_READ, &directory), 0);
    assert_int_equal(AWAIT(c, disk_read, directory, &byte, 1, 0), -EISDIR);
    assert_int_equal(write_one(c, directory, "x", 1, 0), -EBADF);
    assert_int_equal(AWAIT(c, disk_open, "/dev/full", FILE_WRITE, &full), 0);
    assert_int_equal(write_one(c, full, "x", 1, 0), -ENOSPC);
    disk_close(c->loop, directory);
    disk_close(c->loop, full);
    free(path);
}

static void a_full_disk_is_an_error_of_the_write(void **state)
{
    struct disk_case *c = case_of(state);
    mount_here("tmpfs", c->dir, "size=64k");
    struct file *file = NULL;
    char *path = in(c, "a");
    uint8_t *data = mem_zalloc(KIB(128));
    assert_int_equal(AWAIT(c, disk_open, path, FILE_WRITE | FILE_CREATE, &file), 0);
    assert_int_equal(write_one(c, file, data, KIB(128), 0), -ENOSPC);
    assert_int_equal(file_truncate(file, 0), 0);
    assert_int_equal(write_one(c, file, data, KIB(32), 0), 0);
    file_close(file);
    free(data);
    free(path);
    unmount_here(c->dir);
}

/* ---- whole transfers --------------------------------------------------------------------------*/

static void more_pieces_than_a_call_takes_are_written(void **state)
{
    struct disk_case *c = case_of(state);
    enum { N = 3000 };
    char *path = in(c, "a");
    struct file *file = NULL;
    struct iovec iov[N];
    uint32_t numbers[N], back[N];
    for (uint32_t i = 0; i < N; i++) {
        numbers[i] = i;
        iov[i] = (struct iovec){ &numbers[i], sizeof numbers[i] };
    }
    unsigned flags = FILE_READ | FILE_WRITE | FILE_CREATE;
    assert_int_equal(AWAIT(c, disk_open, path, flags, &file), 0);
    assert_int_equal(AWAIT(c, disk_write, file, iov, N, 0), 0);
    assert_int_equal(AWAIT(c, disk_read, file, back, sizeof back, 0), sizeof back);
    assert_memory_equal(back, numbers, sizeof numbers);
    disk_close(c->loop, file);
    free(path);
}

/* In a process of its own, whose files may have 10,000 bytes: the write is cut short there, and
 * what is left fails. */
static int write_beyond_the_limit(const struct disk_case *parent, const char *path)
{
    struct disk_case c = { .backend = parent->backend };
    struct rlimit limit = { .rlim_cur = 10000, .rlim_max = 10000 };
    struct file *file = NULL;
    static uint8_t data[6000];
    struct iovec iov[3] = { { data, 6000 }, { data, 6000 }, { data, 6000 } };
    signal(SIGXFSZ, SIG_IGN);
    if (setrlimit(RLIMIT_FSIZE, &limit) != 0 || loop_new(c.backend, &c.loop) != 0) {
        return 1;
    }
    if (AWAIT(&c, disk_open, path, FILE_WRITE | FILE_CREATE, &file) != 0) {
        return 2;
    }
    int64_t result = AWAIT(&c, disk_write, file, iov, 3, 0);
    return result != -EFBIG ? 3 : file_size(file) != 10000 ? 4 : 0;
}

static void a_short_write_goes_on(void **state)
{
    struct disk_case *c = case_of(state);
    char *path = in(c, "limited");
    pid_t child = fork();
    if (child == 0) {
        _exit(write_beyond_the_limit(c, path));
    }
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    free(path);
}

/* One behind the other, from the middle of a block to the middle of a block. */
static void a_write_may_go_past_the_page_cache(void **state)
{
    struct disk_case *c = case_of(state);
    enum { TIMES = 4, LEN = 64 * FILE_BLOCK + 1001, ALL = TIMES * LEN };
    char *path = in(c, "a");
    uint8_t *memory = mem_alloc_aligned(FILE_BLOCK, round_up(LEN + FILE_BLOCK, FILE_BLOCK));
    uint8_t *back = mem_alloc(ALL), *expected = mem_alloc(ALL);
    struct file *file = NULL;
    unsigned flags = FILE_READ | FILE_WRITE | FILE_CREATE;
    assert_int_equal(AWAIT(c, disk_open, path, flags, &file), 0);
    for (size_t at = 0; at < ALL; at += LEN) {
        uint8_t *data = memory + at % FILE_BLOCK;
        for (size_t i = 0; i < LEN; i++) {
            data[i] = expected[at + i] = (uint8_t)((at + i) * 7 / 5);
        }
        struct iovec piece = { data, LEN };
        assert_int_equal(AWAIT(c, disk_write_past_cache, file, &piece, at, NULL), 0);
        assert_int_equal(file_size(file), at + LEN);
    }
    if (knows_o_direct(c->dir)) {
        assert_in_range(pages_cached(path, ALL), 0, TIMES);
    }
    assert_int_equal(AWAIT(c, disk_read, file, back, ALL, 0), ALL);
    assert_memory_equal(back, expected, ALL);
    if (page_cache_copy(file, back, 1, 0) != -ENOTSUP) {
        assert_int_equal(AWAIT(c, page_cache_read, file, back, ALL - 1, 1), ALL - 1);
        assert_memory_equal(back, expected + 1, ALL - 1);
        assert_int_equal(AWAIT(c, page_cache_read, file, back, ALL, 1), -EAGAIN);
    }
    disk_close(c->loop, file);
    free(expected);
    free(memory);
    free(back);
    free(path);
}

static void a_read_may_go_past_the_page_cache(void **state)
{
    struct disk_case *c = case_of(state);
    enum { WHOLE = 64 * FILE_BLOCK, LEN = WHOLE + 1001, ROOM = WHOLE + 2 * FILE_BLOCK };
    enum { STRIDE = 5 * FILE_BLOCK };
    char *path = in(c, "a");
    uint8_t *data = mem_alloc_aligned(FILE_BLOCK, ROOM),
            *back = mem_alloc_aligned(FILE_BLOCK, ROOM);
    struct file *file = NULL;
    for (size_t i = 0; i < LEN; i++) {
        data[i] = (uint8_t)(i * 7 / 5);
    }
    assert_int_equal(AWAIT(c, disk_open, path, FILE_READ | FILE_WRITE | FILE_CREATE, &file), 0);
    struct iovec piece = { data, LEN }; /* its last block stays dirty in the page cache */
    assert_int_equal(AWAIT(c, disk_write_past_cache, file, &piece, 0, NULL), 0);
    assert_int_equal(AWAIT(c, disk_read_past_cache, file, back, ROOM, ROOM, 0), LEN);
    assert_memory_equal(back, data, LEN);
    memset(back, 0, ROOM);
    for (size_t at = 0; at < LEN;) { /* the time can end a request after any stride */
        int64_t got = AWAIT(c, disk_read_past_cache, file, back + at, ROOM - at, STRIDE, at);
        assert_true(got > 0 && (got % STRIDE == 0 || at + (size_t)got == LEN));
        at += (size_t)got;
    }
    assert_memory_equal(back, data, LEN);
    if (knows_o_direct(c->dir)) {
        assert_in_range(pages_cached(path, LEN), 0, 1);
    }
    disk_close(c->loop, file);
    free(data);
    free(back);
    free(path);
}

/* No machine makes 16,384 reads within DISK_STRIDES_NS. */
static void a_long_read_ends_after_some_strides(void **state)
{
    struct disk_case *c = case_of(state);
    enum { LEN = 16384 * FILE_BLOCK };
    char *path = in(c, "a");
    uint8_t *back = mem_alloc_aligned(FILE_BLOCK, LEN);
    struct file *file = NULL;
    assert_int_equal(AWAIT(c, disk_open, path, FILE_READ | FILE_WRITE | FILE_CREATE, &file), 0);
    assert_int_equal(truncate(path, LEN), 0);
    int64_t got = AWAIT(c, disk_read_past_cache, file, back, LEN, FILE_BLOCK, 0);
    assert_in_range(got, FILE_BLOCK, LEN - FILE_BLOCK);
    disk_close(c->loop, file);
    free(back);
    free(path);
}

/* What the disk has moved on behalf of this thread. */
static uint64_t moved_by_this_thread(void)
{
    struct buf text = { 0 };
    uint64_t bytes = 0;
    if (file_load("/proc/thread-self/io", KIB(4), &text) != 0) {
        test_skip("this kernel does not count a thread's transfers");
    }
    buf_put_u8(&text, '\0');
    for (const char *at = (char *)text.data; (at = strstr(at, "_bytes: ")) != NULL; at++) {
        bytes += strtoull(at + strlen("_bytes: "), NULL, 10);
    }
    buf_release(&text);
    return bytes;
}

/* Moving it may wait for the disk, in ways that no flag prevents. */
static void the_loops_thread_leaves_every_transfer_to_others(void **state)
{
    struct disk_case *c = case_of(state);
    enum { LEN = 16 * FILE_BLOCK };
    char *path = in(c, "journal"), *other = in(c, "segment");
    uint8_t *data = mem_alloc_aligned(FILE_BLOCK, LEN);
    struct iovec piece = { data, LEN };
    struct file *journal = NULL, *segment = NULL;
    memset(data, 3, LEN);
    assert_int_equal(AWAIT(c, disk_open, path, FILE_WRITE | FILE_CREATE | FILE_DURABLE, &journal),
                     0);
    assert_int_equal(AWAIT(c, disk_open, other, FILE_READ | FILE_WRITE | FILE_CREATE, &segment), 0);
    uint64_t before = moved_by_this_thread();
    assert_int_equal(write_one(c, journal, data, LEN, 0), 0);
    assert_int_equal(write_one(c, segment, data, LEN, 0), 0);
    assert_int_equal(AWAIT(c, disk_write_past_cache, segment, &piece, LEN, NULL), 0);
    assert_int_equal(AWAIT(c, disk_sync, segment), 0);
    forget_pages(other);
    assert_int_equal(AWAIT(c, disk_read, segment, data, LEN, 0), LEN);
    assert_int_equal(moved_by_this_thread(), before);
    disk_close(c->loop, journal);
    disk_close(c->loop, segment);
    free(data);
    free(other);
    free(path);
}

/* ---- shortages --------------------------------------------------------------------------------*/

struct hoard {
    int fds[4096];
    unsigned n;
    struct timer timer;
};

static void give_one_back(struct timer *timer)
{
    struct hoard *hoard = container_of(timer, struct hoard, timer);
    close(hoard->fds[--hoard->n]);
}

static void take_all_descriptors(struct hoard *hoard)
{
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    limit.rlim_cur = countof(hoard->fds);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    for (int fd; (fd = dup(0)) >= 0;) {
        hoard->fds[hoard->n++] = fd;
    }
    assert_int_equal(errno, EMFILE);
}

static void an_open_waits_for_a_descriptor(void **state)
{
    struct disk_case *c = case_of(state);
    struct hoard hoard = { .n = 0 };
    struct file *file = NULL;
    char *path = in(c, "a");
    take_all_descriptors(&hoard);
    timer_init(&hoard.timer, c->loop, give_one_back);
    timer_set_in(&hoard.timer, 100 * NS_PER_MS);
    assert_int_equal(AWAIT(c, disk_open, path, FILE_WRITE | FILE_CREATE, &file), 0);
    assert_false(timer_is_set(&hoard.timer));
    while (hoard.n > 0) {
        close(hoard.fds[--hoard.n]);
    }
    disk_close(c->loop, file);
    free(path);
}

struct replacing {
    struct job job;
    const char *path;
    struct wait *wait;
    int error;
};

static void replace(struct job *job)
{
    struct replacing *r = container_of(job, struct replacing, job);
    r->error = file_replace(r->path, bytes_of("x", 1));
}

static void replaced(struct job *job)
{
    happened(container_of(job, struct replacing, job)->wait);
}

static void a_job_waits_for_a_descriptor(void **state)
{
    struct disk_case *c = case_of(state);
    struct hoard hoard = { .n = 0 };
    char *path = in(c, "a");
    struct replacing r = { .path = path, .wait = &c->wait };
    take_all_descriptors(&hoard);
    timer_init(&hoard.timer, c->loop, give_one_back);
    timer_set_in(&hoard.timer, 100 * NS_PER_MS);
    wait_for(&c->wait, c->loop, 1);
    job_start(c->loop, &r.job, replace, replaced);
    loop_run(c->loop);
    assert_int_equal(r.error, 0);
    while (hoard.n > 0) {
        close(hoard.fds[--hoard.n]);
    }
    free(path);
}

static void do_nothing(struct job *job)
{
    (void)job;
}

/* The kernel cannot make workers for the ring; the pool has its threads already. */
static int write_without_workers(struct disk_case *c, const char *path)
{
    const struct rlimit none = { 0, 0 };
    struct replacing r = { .wait = &c->wait };
    struct file *file = NULL;
    struct one one;
    if (loop_new(c->backend, &c->loop) != 0) {
        return 77;
    }
    wait_for(&c->wait, c->loop, 1);
    job_start(c->loop, &r.job, do_nothing, replaced);
    loop_run(c->loop);
    if (file_open(path, FILE_WRITE | FILE_CREATE, &file) != 0 ||
        setrlimit(RLIMIT_NPROC, &none) != 0 || (geteuid() == 0 && setuid(65534) != 0)) {
        return 77;
    }
    one_init(c, &one);
    disk_write(c->loop, &one.req, file, &(struct iovec){ "abc", 3 }, 1, 0, one_done);
    loop_run(c->loop);
    return one.result == 0 ? 0 : 1;
}

static void without_workers_of_the_kernel_the_pool_writes(void **state)
{
    struct disk_case *c = case_of(state);
    char *path = in(c, "a");
    int status;
    pid_t child = fork();
    if (child == 0) {
        _exit(write_without_workers(c, path));
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    if (WEXITSTATUS(status) == 77) {
        test_skip("the number of processes cannot be limited here");
    }
    assert_int_equal(WEXITSTATUS(status), 0);
    assert_int_equal(file_length(path), 3);
    free(path);
}

/* ---- many at a time ---------------------------------------------------------------------------*/

static void every_request_of_a_turn_completes_once(void **state)
{
    struct disk_case *c = case_of(state);
    enum { N = 500 };
    char *path = in(c, "a");
    struct file *file = NULL;
    struct one *many = mem_zalloc_array(N, sizeof *many);
    struct iovec *iov = mem_zalloc_array(N, sizeof *iov);
    uint32_t back[N];
    unsigned flags = FILE_READ | FILE_WRITE | FILE_CREATE;
    assert_int_equal(AWAIT(c, disk_open, path, flags, &file), 0);
    wait_for(&c->wait, c->loop, N);
    uint32_t *numbers = mem_zalloc_array(N, sizeof *numbers);
    for (uint32_t i = 0; i < N; i++) {
        numbers[i] = i * 7;
        many[i].wait = &c->wait;
        iov[i] = (struct iovec){ &numbers[i], 4 };
        disk_write(c->loop, &many[i].req, file, &iov[i], 1, i * 4, one_done);
    }
    loop_run(c->loop);
    for (uint32_t i = 0; i < N; i++) {
        assert_int_equal(many[i].times, 1);
        assert_int_equal(many[i].result, 0);
    }
    assert_int_equal(AWAIT(c, disk_read, file, back, sizeof back, 0), sizeof back);
    assert_memory_equal(back, numbers, sizeof back);
    disk_close(c->loop, file);
    free(numbers);
    free(many);
    free(iov);
    free(path);
}

struct repeated {
    struct disk_request req;
    struct loop *loop;
    struct file *file;
    struct iovec iov;
    unsigned left;
    struct wait *wait;
};

static void repeat(struct disk_request *req, int64_t result)
{
    struct repeated *r = container_of(req, struct repeated, req);
    assert_int_equal(result, 0);
    if (--r->left > 0) {
        disk_write(r->loop, req, r->file, &r->iov, 1, r->left * r->iov.iov_len, repeat);
    } else {
        happened(r->wait);
    }
}

static void a_request_may_be_used_again_when_done(void **state)
{
    struct disk_case *c = case_of(state);
    char *path = in(c, "a");
    struct file *file = NULL;
    assert_int_equal(AWAIT(c, disk_open, path, FILE_WRITE | FILE_CREATE, &file), 0);
    wait_for(&c->wait, c->loop, 1);
    struct repeated r = {
        .loop = c->loop,
        .file = file,
        .iov = { "abc", 3 },
        .left = 200,
        .wait = &c->wait,
    };
    disk_write(c->loop, &r.req, file, &r.iov, 1, 3 * r.left, repeat);
    loop_run(c->loop);
    assert_int_equal(file_size(file), 3 * 201);
    disk_close(c->loop, file);
    free(path);
}

static unsigned open_files(void)
{
    unsigned n = 0;
    DIR *dir = opendir("/proc/self/fd");
    while (readdir(dir)) {
        n++;
    }
    closedir(dir);
    return n;
}

static void closing_gives_every_descriptor_back(void **state)
{
    struct disk_case *c = case_of(state);
    enum { N = 100 };
    char *path = in(c, "a");
    struct file *file[N] = { NULL };
    for (unsigned i = 0; i < N; i++) {
        assert_int_equal(AWAIT(c, disk_open, path, FILE_WRITE | FILE_CREATE, &file[i]), 0);
    }
    unsigned before = open_files();
    for (unsigned i = 0; i < N; i++) {
        disk_close(c->loop, file[i]);
    }
    loop_free(c->loop); /* waits for them */
    c->loop = NULL;
    assert_true(open_files() <= before - N);
    free(path);
}

/* ---- durable files ----------------------------------------------------------------------------*/

static const unsigned DURABLE =
    FILE_READ | FILE_WRITE | FILE_CREATE | FILE_EXCLUSIVE | FILE_DURABLE;

static void a_durable_file_is_written_and_read_in_blocks(void **state)
{
    struct disk_case *c = case_of(state);
    char *path = in(c, "journal");
    struct file *file = NULL;
    uint8_t *block = mem_alloc_aligned(FILE_BLOCK, 4 * FILE_BLOCK);
    struct iovec iov[2] = { { block + FILE_BLOCK, FILE_BLOCK }, { block, FILE_BLOCK } };
    memset(block, 1, FILE_BLOCK);
    memset(block + FILE_BLOCK, 2, FILE_BLOCK);
    assert_int_equal(AWAIT(c, disk_open, path, DURABLE, &file), 0);
    assert_int_equal(AWAIT(c, disk_write, file, iov, 2, FILE_BLOCK), 0);
    assert_int_equal(AWAIT(c, disk_read, file, block, 4 * FILE_BLOCK, 0), 3 * FILE_BLOCK);
    assert_int_equal(block[0], 0);
    assert_int_equal(block[FILE_BLOCK], 2);
    assert_int_equal(block[2 * FILE_BLOCK], 1);
    assert_int_equal(file_truncate(file, 2 * FILE_BLOCK + 100), 0);
    assert_int_equal(AWAIT(c, disk_read, file, block, 4 * FILE_BLOCK, 0), 2 * FILE_BLOCK + 100);
    disk_close(c->loop, file);
    free(block);
    free(path);
}

static void without_o_direct_a_durable_file_is_buffered_and_synced(void **state)
{
    struct disk_case *c = case_of(state);
    mount_here("ramfs", c->dir, "");
    struct file *file = NULL;
    char *path = in(c, "journal");
    uint8_t *block = mem_alloc_aligned(FILE_BLOCK, FILE_BLOCK);
    memset(block, 9, FILE_BLOCK);
    assert_int_equal(AWAIT(c, disk_open, path, DURABLE, &file), 0);
    assert_false(file_is_direct(file));
    assert_int_equal(write_one(c, file, block, FILE_BLOCK, FILE_BLOCK), 0);
    assert_int_equal(AWAIT(c, disk_read, file, block, FILE_BLOCK, 0), FILE_BLOCK);
    assert_int_equal(block[0], 0);
    file_close(file);
    assert_int_equal(AWAIT(c, disk_open, path, DURABLE, &file), -EEXIST);
    free(block);
    free(path);
    unmount_here(c->dir);
}

/* A block device over a file whose blocks are larger than ours; it goes when it is closed. -1: such
 * devices are refused here. */
static int large_block_device(const char *path, char ret_name[32])
{
    int control = open("/dev/loop-control", O_RDWR | O_CLOEXEC);
    int number = control >= 0 ? ioctl(control, LOOP_CTL_GET_FREE) : -1;
    int backing = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    struct loop_config config = { .fd = (uint32_t)backing, .block_size = 2 * FILE_BLOCK };
    snprintf(ret_name, 32, "/dev/loop%d", number);
    int device = number >= 0 && ftruncate(backing, MIB(1)) == 0 ? open(ret_name, O_RDWR) : -1;
    if (device >= 0 && ioctl(device, LOOP_CONFIGURE, &config) != 0) {
        print_message("no device with large blocks: %s\n", strerror(errno));
        close(device);
        device = -1;
    } else if (device >= 0) { /* an open file still has the blocks of before */
        close(device);
        device = open(ret_name, O_RDWR | O_CLOEXEC);
        config.info.lo_flags = LO_FLAGS_AUTOCLEAR;
        assert_int_equal(ioctl(device, LOOP_SET_STATUS64, &config.info), 0);
    }
    close(control);
    close(backing);
    return device;
}

static void a_device_with_larger_blocks_is_written_through_the_page_cache(void **state)
{
    struct disk_case *c = case_of(state);
    char name[32], *path = in(c, "device");
    int device = large_block_device(path, name);
    free(path);
    if (device < 0) {
        test_skip("no loop device with large blocks can be made here");
    }
    struct file *file = NULL;
    uint8_t *block = mem_alloc_aligned(FILE_BLOCK, FILE_BLOCK);
    memset(block, 9, FILE_BLOCK);
    assert_int_equal(AWAIT(c, disk_open, name, FILE_READ | FILE_WRITE | FILE_DURABLE, &file), 0);
    assert_int_equal(write_one(c, file, block, FILE_BLOCK, FILE_BLOCK), 0);
    assert_false(file_is_direct(file));
    assert_int_equal(AWAIT(c, disk_read, file, block, FILE_BLOCK, 0), FILE_BLOCK);
    assert_int_equal(block[0], 0);
    file_close(file);
    assert_int_equal(file_open(name, FILE_READ | FILE_WRITE | FILE_DURABLE, &file), 0);
    assert_false(file_is_direct(file));
    file_close(file);
    free(block);
    close(device);
}

/* /dev/null takes any write but cannot be synced: so the sync behind the write is there, and its
 * failure is the write's. */
static void the_sync_behind_a_durable_write_counts(void **state)
{
    struct disk_case *c = case_of(state);
    struct file *file = NULL;
    uint8_t *block = mem_alloc_aligned(FILE_BLOCK, FILE_BLOCK);
    memset(block, 0, FILE_BLOCK);
    assert_int_equal(AWAIT(c, disk_open, "/dev/null", FILE_WRITE | FILE_DURABLE, &file), 0);
    assert_false(file_is_direct(file));
    assert_int_equal(write_one(c, file, block, FILE_BLOCK, 0), -EINVAL);
    file_close(file);
    free(block);
}

static void sleep_a_little(struct job *job)
{
    (void)job;
    usleep(20 * 1000);
}

struct sleeper {
    struct job job;
    struct wait *wait;
};

static void slept(struct job *job)
{
    happened(container_of(job, struct sleeper, job)->wait);
}

/* Two hundred background requests that block, since opening a file waits for the holder of a lease
 * on it, and two hundred jobs that sleep: a durable write passes them all. */
static void a_durable_write_overtakes_everything_else(void **state)
{
    struct disk_case *c = case_of(state);
    enum { N = 200 };
    char *leased_path = in(c, "leased"), *path = in(c, "journal");
    int leased = open(leased_path, O_RDWR | O_CREAT, 0600);
    signal(SIGIO, SIG_IGN);
    if (fcntl(leased, F_SETLEASE, F_WRLCK) != 0) {
        test_skip("no leases here: %s", strerror(errno));
    }
    struct file *journal = NULL, *files[N] = { NULL };
    struct one *opens = mem_zalloc_array(N, sizeof *opens);
    struct sleeper *sleepers = mem_zalloc_array(N, sizeof *sleepers);
    struct wait background;
    uint8_t *block = mem_alloc_aligned(FILE_BLOCK, FILE_BLOCK);

    memset(block, 0, FILE_BLOCK);
    assert_int_equal(AWAIT(c, disk_open, path, DURABLE, &journal), 0);
    wait_for(&background, c->loop, 2 * N);
    for (unsigned i = 0; i < N; i++) {
        opens[i].wait = sleepers[i].wait = &background;
        disk_open(c->loop, &opens[i].req, leased_path, FILE_READ, &files[i], one_done);
        job_start(c->loop, &sleepers[i].job, sleep_a_little, slept);
    }
    for (unsigned i = 0; i < 20; i++) {
        assert_int_equal(write_one(c, journal, block, FILE_BLOCK, i * FILE_BLOCK), 0);
    }
    assert_true(background.pending > N); /* no open, and not all of the jobs */
    fcntl(leased, F_SETLEASE, F_UNLCK);
    close(leased);
    loop_run(c->loop);
    for (unsigned i = 0; i < N; i++) {
        assert_int_equal(opens[i].result, 0);
        disk_close(c->loop, files[i]);
    }
    disk_close(c->loop, journal);
    free(block);
    free(opens);
    free(sleepers);
    free(leased_path);
    free(path);
}

#ifdef HAS_LEAK_CHECKER
/* A node exits without waiting for its closes. */
static void a_close_in_flight_is_no_leak(void **state)
{
    struct disk_case *c = case_of(state);
    for (unsigned i = 0; i < 8; i++) {
        struct file *file = NULL;
        assert_int_equal(file_open(c->dir, FILE_READ, &file), 0);
        disk_close(c->loop, file);
    }
    assert_int_equal(__lsan_do_recoverable_leak_check(), 0);
}
#endif

static const struct backend_test TESTS[] = {
#ifdef HAS_LEAK_CHECKER
    BACKEND_TEST(a_close_in_flight_is_no_leak),
#endif
    BACKEND_TEST(what_is_written_is_read_back),
    BACKEND_TEST(a_file_is_unlinked),
    BACKEND_TEST(errors_say_what_happened),
    BACKEND_TEST(a_full_disk_is_an_error_of_the_write),
    BACKEND_TEST(more_pieces_than_a_call_takes_are_written),
    BACKEND_TEST(a_short_write_goes_on),
    BACKEND_TEST(a_write_may_go_past_the_page_cache),
    BACKEND_TEST(a_read_may_go_past_the_page_cache),
    BACKEND_TEST(a_long_read_ends_after_some_strides),
    BACKEND_TEST(the_loops_thread_leaves_every_transfer_to_others),
    BACKEND_TEST(an_open_waits_for_a_descriptor),
    BACKEND_TEST(a_job_waits_for_a_descriptor),
    BACKEND_TEST(without_workers_of_the_kernel_the_pool_writes),
    BACKEND_TEST(every_request_of_a_turn_completes_once),
    BACKEND_TEST(a_request_may_be_used_again_when_done),
    BACKEND_TEST(closing_gives_every_descriptor_back),
    BACKEND_TEST(a_durable_file_is_written_and_read_in_blocks),
    BACKEND_TEST(without_o_direct_a_durable_file_is_buffered_and_synced),
    BACKEND_TEST(a_device_with_larger_blocks_is_written_through_the_page_cache),
    BACKEND_TEST(the_sync_behind_a_durable_write_counts),
    BACKEND_TEST(a_durable_write_overtakes_everything_else),
};

int main(void)
{
    struct disk_case uring = { .backend = LOOP_URING }, threads = { .backend = LOOP_THREADS };
    mounts_begin();
    return run_with_backends(TESTS, countof(TESTS), set_up, tear_down, &uring, &threads);
}
