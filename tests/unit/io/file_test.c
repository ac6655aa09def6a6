/* Files the blocking way: transfers, durability flags, replacing, directories, locks, errors. */
#include "io_test.h"

#include "io/internal.h"
#include "mounts.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <signal.h>
#include <sys/wait.h>
#include <time.h>

static int set_up(void **state)
{
    *state = test_dir();
    return 0;
}

static int tear_down(void **state)
{
    test_dir_remove(*state);
    return 0;
}

static char *in(void **state, const char *name)
{
    return mem_sprintf("%s/%s", (char *)*state, name);
}

/* The flags that the kernel holds for the last opened descriptor of `path`. */
static int kernel_flags(const char *path)
{
    char *real = realpath(path, NULL);
    int flags = -1;
    for (int fd = 0; fd < 64; fd++) {
        char link[64], target[4096];
        snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
        ssize_t len = readlink(link, target, sizeof target - 1);
        if (len < 0 || (size_t)len != strlen(real) || memcmp(target, real, (size_t)len) != 0) {
            continue;
        }
        flags = fcntl(fd, F_GETFL) | (fcntl(fd, F_GETFD) & FD_CLOEXEC ? O_CLOEXEC : 0);
    }
    free(real);
    return flags;
}

static void what_is_written_is_read_back(void **state)
{
    char *path = in(state, "a");
    struct file *file;
    char back[32] = "";
    assert_int_equal(file_open(path, FILE_READ, &file), -ENOENT);
    assert_int_equal(file_open(path, FILE_READ | FILE_WRITE | FILE_CREATE, &file), 0);
    assert_int_equal(file_write_at(file, "hello", 5, 0), 0);
    assert_int_equal(file_write_at(file, "world", 5, 10), 0);
    assert_int_equal(file_size(file), 15);
    assert_int_equal(file_read_at(file, back, sizeof back, 0), 15);
    assert_memory_equal(back, "hello\0\0\0\0\0world", 15);
    assert_int_equal(file_read_at(file, back, 3, 1), 3);
    assert_memory_equal(back, "ell", 3);
    assert_int_equal(file_read_at(file, back, 3, 15), 0);
    assert_int_equal(file_sync(file), 0);
    assert_int_equal(file_truncate(file, 5), 0);
    assert_int_equal(file_size(file), 5);
    assert_false(file_is_direct(file));
    assert_true(kernel_flags(path) & O_CLOEXEC);
    file_close(file);
    file_close(NULL);
    assert_int_equal(file_open(path, FILE_WRITE | FILE_CREATE | FILE_EXCLUSIVE, &file), -EEXIST);
    assert_int_equal(file_open(path, FILE_WRITE | FILE_TRUNCATE, &file), 0);
    assert_int_equal(file_size(file), 0);
    assert_int_equal(file_read_at(file, back, 1, 0), -EBADF);
    file_close(file);
    free(path);
}

static void a_durable_file_has_the_flags_that_make_it_so(void **state)
{
    char *path = in(state, "journal");
    struct file *file;
    unsigned flags = FILE_READ | FILE_WRITE | FILE_CREATE | FILE_EXCLUSIVE | FILE_DURABLE;
    uint8_t *block = mem_alloc_aligned(FILE_BLOCK, 2 * FILE_BLOCK);
    memset(block, 7, 2 * FILE_BLOCK);
    assert_int_equal(file_open(path, flags, &file), 0);
    if (file_is_direct(file)) {
        assert_int_equal(kernel_flags(path) & (O_DIRECT | O_DSYNC), O_DIRECT | O_DSYNC);
    } else {
        test_skip_part("this file system refuses O_DIRECT");
    }
    assert_int_equal(file_write_at(file, block, 2 * FILE_BLOCK, FILE_BLOCK), 0);
    memset(block, 0, 2 * FILE_BLOCK);
    assert_int_equal(file_read_at(file, block, 2 * FILE_BLOCK, 2 * FILE_BLOCK), FILE_BLOCK);
    assert_int_equal(block[0], 7);
    assert_int_equal(file_truncate(file, 3 * FILE_BLOCK - 10), 0);
    assert_int_equal(file_read_at(file, block, 2 * FILE_BLOCK, 2 * FILE_BLOCK), FILE_BLOCK - 10);
    file_close(file);
    free(block);
    free(path);
}

static void without_o_direct_a_durable_file_is_buffered_and_synced(void **state)
{
    mount_here("ramfs", *state, "");
    struct file *file;
    char *path = in(state, "journal");
    uint8_t *block = mem_alloc_aligned(FILE_BLOCK, FILE_BLOCK);
    unsigned flags = FILE_READ | FILE_WRITE | FILE_CREATE | FILE_EXCLUSIVE | FILE_DURABLE;
    memset(block, 9, FILE_BLOCK);
    assert_int_equal(file_open(path, flags, &file), 0);
    assert_false(file_is_direct(file));
    assert_int_equal(kernel_flags(path) & O_DIRECT, 0);
    assert_int_equal(file_write_at(file, block, FILE_BLOCK, 0), 0);
    assert_int_equal(file_size(file), FILE_BLOCK);
    file_close(file);
    assert_int_equal(file_open(path, flags, &file), -EEXIST);
    free(block);
    free(path);
    unmount_here(*state);
}

static void a_full_disk_is_an_error_of_the_write(void **state)
{
    mount_here("tmpfs", *state, "size=64k");
    struct file *file;
    char *a = in(state, "a"), *b = in(state, "b"), *temporary = in(state, "b.tmp");
    uint8_t *data = mem_zalloc(KIB(128));
    struct disk_space space;
    struct buf buf = { 0 };
    assert_int_equal(dir_space(*state, &space), 0);
    assert_int_equal(space.total, KIB(64));
    assert_int_equal(space.available, KIB(64));
    assert_int_equal(file_open(a, FILE_WRITE | FILE_CREATE, &file), 0);
    assert_int_equal(file_write_at(file, data, KIB(128), 0), -ENOSPC);
    assert_int_equal(file_truncate(file, 0), 0);
    file_close(file);
    assert_int_equal(file_replace(b, bytes_of("old", 3)), 0);
    assert_int_equal(file_replace(b, bytes_of(data, KIB(128))), -ENOSPC);
    assert_int_equal(file_load(b, 100, &buf), 0);
    assert_int_equal(buf.len, 3);
    assert_false(file_exists(temporary));
    buf_release(&buf);
    free(data);
    free(a);
    free(b);
    free(temporary);
    unmount_here(*state);
}

/* As a shell makes one of <(...): what comes in parts is read up to the end, or up to the limit. */
static void a_pipe_is_loaded_whole(void **state)
{
    (void)state;
    static const struct timespec PAUSE = { .tv_nsec = 20000000 };
    for (size_t max = 4; max <= 6; max += 2) {
        int ends[2];
        char path[32];
        struct buf buf = { 0 };
        assert_int_equal(pipe(ends), 0);
        snprintf(path, sizeof path, "/dev/fd/%d", ends[0]);
        pid_t child = fork();
        if (child == 0) {
            ssize_t n = write(ends[1], "abc", 3);
            nanosleep(&PAUSE, NULL);
            _exit(n + write(ends[1], "def", 3) == 6 ? 0 : 1);
        }
        close(ends[1]);
        assert_int_equal(file_load(path, max, &buf), max < 6 ? -EFBIG : 0);
        assert_int_equal(buf.len, max < 6 ? 0 : 6);
        assert_int_equal(waitpid(child, NULL, 0), child);
        close(ends[0]);
        buf_release(&buf);
    }
}

/* Writes are cut short at the limit on file sizes; what is left then fails. */
static void a_short_write_goes_on(void **state)
{
    char *path = in(state, "limited");
    pid_t child = fork();
    if (child == 0) {
        struct rlimit limit = { .rlim_cur = 10000, .rlim_max = 10000 };
        struct file *file;
        static uint8_t data[20000];
        signal(SIGXFSZ, SIG_IGN);
        setrlimit(RLIMIT_FSIZE, &limit);
        int err = file_open(path, FILE_WRITE | FILE_CREATE, &file);
        err = err != 0 ? err : file_write_at(file, data, sizeof data, 0);
        bool right = err == -EFBIG && file_size(file) == 10000;
        _exit(right ? 0 : 1);
    }
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    free(path);
}

static void room_is_set_aside_behind_a_file_without_changing_its_size(void **state)
{
    char *path = in(state, "a");
    struct file *file;
    struct stat before, after;
    assert_int_equal(file_open(path, FILE_WRITE | FILE_CREATE, &file), 0);
    assert_int_equal(file_truncate(file, MIB(4)), 0);
    assert_int_equal(stat(path, &before), 0);
    file_preallocate(file, FILE_BLOCK, FILE_BLOCK); /* too small a file */
    file_preallocate(file, MIB(4), MIB(1));         /* a write that is long itself */
    assert_int_equal(stat(path, &after), 0);
    assert_int_equal(after.st_blocks, before.st_blocks);
    file_preallocate(file, MIB(4), FILE_BLOCK);
    assert_int_equal(stat(path, &after), 0);
    assert_int_equal(after.st_size, MIB(4));
    file_close(file);
    free(path);
    if (after.st_blocks == before.st_blocks) {
        test_skip("this file system sets nothing aside");
    }
    assert_in_range((uint64_t)(after.st_blocks - before.st_blocks) * 512, KIB(512), KIB(600));
}

static void files_are_loaded_whole_or_not_at_all(void **state)
{
    char *path = in(state, "a");
    struct buf content = { 0 }, back = { 0 };
    for (unsigned i = 0; i < 50000; i++) {
        buf_put_be32(&content, i);
    }
    assert_int_equal(file_load(path, 1 << 20, &back), -ENOENT);
    assert_int_equal(file_replace(path, buf_bytes(&content)), 0);
    buf_put(&back, "x", 1);
    assert_int_equal(file_load(path, content.len - 1, &back), -EFBIG);
    assert_int_equal(back.len, 1);
    assert_int_equal(file_load(path, content.len, &back), 0);
    assert_int_equal(back.len, 1 + content.len);
    assert_memory_equal(back.data + 1, content.data, content.len);
    buf_release(&content);
    buf_release(&back);
    free(path);
}

static void replacing_leaves_one_file_with_the_new_content(void **state)
{
    char *path = in(state, "checkpoint");
    struct buf back = { 0 };
    struct dir_entry *entries;
    size_t n;
    assert_int_equal(file_replace(path, bytes_of("first", 5)), 0);
    assert_int_equal(file_replace(path, bytes_of("second", 6)), 0);
    assert_int_equal(file_load(path, 100, &back), 0);
    assert_true(bytes_equal(buf_bytes(&back), bytes_of("second", 6)));
    assert_int_equal(dir_list(*state, &entries, &n), 0);
    assert_int_equal(n, 1);
    dir_list_free(entries, n);
    buf_release(&back);
    free(path);
    path = in(state, "none/checkpoint");
    assert_int_equal(file_replace(path, bytes_of("x", 1)), -ENOENT);
    free(path);
}

static void directories_are_made_with_their_parents_and_listed_by_name(void **state)
{
    char *deep = in(state, "x/y//z/");
    char *file = in(state, "x/b");
    char *dir = in(state, "x");
    struct dir_entry *entries;
    size_t n;
    assert_int_equal(dir_create(deep), 0);
    assert_int_equal(dir_create(deep), 0);
    assert_int_equal(dir_sync_parents(deep), 0);
    assert_int_equal(file_replace(file, bytes_of("", 0)), 0);
    assert_int_equal(dir_list(dir, &entries, &n), 0);
    assert_int_equal(n, 2);
    assert_string_equal(entries[0].name, "b");
    assert_false(entries[0].is_dir);
    assert_string_equal(entries[1].name, "y");
    assert_true(entries[1].is_dir);
    dir_list_free(entries, n);
    assert_int_equal(dir_list(file, &entries, &n), -ENOTDIR);
    assert_int_equal(dir_create(file), -EEXIST);
    assert_int_equal(dir_sync(dir), 0);
    assert_int_equal(dir_remove_all(dir), 0);
    assert_int_equal(dir_remove_all(dir), 0);
    assert_false(file_exists(dir));
    assert_int_equal(dir_sync(dir), -ENOENT);
    free(deep);
    free(file);
    free(dir);
}

static void removing_all_does_not_follow_links(void **state)
{
    char *kept = in(state, "kept"), *dir = in(state, "dir"), *link = in(state, "dir/link");
    char *file = in(state, "kept/file");
    assert_int_equal(dir_create(kept), 0);
    assert_int_equal(dir_create(dir), 0);
    assert_int_equal(file_replace(file, bytes_of("x", 1)), 0);
    assert_int_equal(symlink(kept, link), 0);
    assert_int_equal(dir_remove_all(dir), 0);
    assert_false(file_exists(dir));
    assert_true(file_exists(file));
    free(kept);
    free(dir);
    free(link);
    free(file);
}

static void names_change_and_go(void **state)
{
    char *a = in(state, "a"), *b = in(state, "b");
    assert_int_equal(file_replace(a, bytes_of("x", 1)), 0);
    assert_int_equal(file_rename(a, b), 0);
    assert_int_equal(file_rename(a, b), -ENOENT);
    assert_false(file_exists(a));
    assert_true(file_exists(b));
    assert_int_equal(file_remove(b), 0);
    assert_int_equal(file_remove(b), -ENOENT);
    free(a);
    free(b);
}

static void a_directory_s_file_system_is_known(void **state)
{
    struct dir_location before;
    char *deep = in(state, "a/b"), *mount = in(state, "a");
    assert_int_equal(dir_create(deep), 0);
    assert_int_equal(dir_locate(deep, &before), 0);
    assert_string_equal(before.path, deep);
    assert_ptr_equal(strstr(before.path, before.mount), before.path);
    assert_true(strlen(before.mount) < strlen(mount));
    assert_true(before.bytes > 0);
    dir_location_release(&before);
    free(deep);
    free(mount);
}

static void a_directory_s_mount_point_and_size_are_known(void **state)
{
    mount_here("tmpfs", *state, "size=64k");
    struct dir_location location;
    char *deep = in(state, "a/b");
    assert_int_equal(dir_create(deep), 0);
    assert_int_equal(dir_locate(deep, &location), 0);
    assert_string_equal(location.path, deep);
    assert_string_equal(location.mount, *state);
    assert_int_equal(location.bytes, KIB(64));
    dir_location_release(&location);
    free(deep);
    unmount_here(*state);
}

static void a_lock_has_one_holder(void **state)
{
    char *path = in(state, ".lock");
    struct file *mine, *other;
    assert_int_equal(file_lock(path, 0, &mine), 0);
    assert_int_equal(file_lock(path, 0, &other), -EWOULDBLOCK);
    file_close(mine);
    assert_int_equal(file_lock(path, 0, &other), 0);
    file_close(other);
    free(path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define WITH_DIR(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
        WITH_DIR(what_is_written_is_read_back),
        WITH_DIR(a_durable_file_has_the_flags_that_make_it_so),
        WITH_DIR(without_o_direct_a_durable_file_is_buffered_and_synced),
        WITH_DIR(a_full_disk_is_an_error_of_the_write),
        cmocka_unit_test(a_pipe_is_loaded_whole),
        WITH_DIR(a_short_write_goes_on),
        WITH_DIR(room_is_set_aside_behind_a_file_without_changing_its_size),
        WITH_DIR(files_are_loaded_whole_or_not_at_all),
        WITH_DIR(replacing_leaves_one_file_with_the_new_content),
        WITH_DIR(directories_are_made_with_their_parents_and_listed_by_name),
        WITH_DIR(removing_all_does_not_follow_links),
        WITH_DIR(names_change_and_go),
        WITH_DIR(a_directory_s_file_system_is_known),
        WITH_DIR(a_directory_s_mount_point_and_size_are_known),
        WITH_DIR(a_lock_has_one_holder),
    };
    mounts_begin();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
