/* The writes of a Raft directory, with both io backends. */
#include "store_case.h"

#include "../io/backends.h"
#include "../io/mounts.h"

#include <chronik/io/process.h>
#include <chronik/io/timer.h>

#include <errno.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/uio.h>

struct backend_case {
    enum loop_backend backend;
    struct loop *loop;
    char *dir, *raft;
};

static int set_up(void **state)
{
    struct backend_case *b = *state;
    int error = loop_new(b->backend, &b->loop);
    if (error != 0) {
        b->loop = NULL;
        print_message("io_uring is refused here: %s\n", strerror(-error));
    }
    b->dir = test_dir();
    b->raft = mem_sprintf("%s/raft", b->dir);
    return 0;
}

static int tear_down(void **state)
{
    struct backend_case *b = *state;
    loop_free(b->loop);
    test_dir_remove(b->dir);
    free(b->raft);
    return 0;
}

static struct backend_case *backend_of(void **state)
{
    struct backend_case *b = *state;
    if (b->loop == NULL) {
        test_skip("io_uring is refused here");
    }
    return b;
}

static size_t count_files(const char *dir, const char *prefix)
{
    struct dir_entry *entries;
    size_t n, count = 0;
    assert_int_equal(dir_list(dir, &entries, &n), 0);
    for (size_t i = 0; i < n; i++) {
        count += strncmp(entries[i].name, prefix, strlen(prefix)) == 0;
    }
    dir_list_free(entries, n);
    return count;
}

static void a_fresh_directory_gets_an_identity_that_stays(void **state)
{
    struct backend_case *b = backend_of(state);
    struct store_case c;
    assert_true(case_open(&c, b->loop, b->raft));
    assert_true(raft_store_state(c.store)->fresh);
    struct uuid directory = raft_store_state(c.store)->identity.directory;
    assert_false(uuid_is_zero(&directory));
    assert_int_equal(case_disk(&c)->term, 0);
    case_close(&c);

    assert_true(case_open(&c, b->loop, b->raft)); /* nothing was promised: still fresh */
    assert_true(raft_store_state(c.store)->fresh);
    directory = raft_store_state(c.store)->identity.directory;
    raft_store_save_vote(c.store, ++c.tickets, 1, 0);
    case_wait(&c);
    case_close(&c);

    assert_true(case_open(&c, b->loop, b->raft));
    assert_false(raft_store_state(c.store)->fresh);
    assert_true(uuid_equal(&raft_store_state(c.store)->identity.directory, &directory));
    assert_int_equal(raft_store_state(c.store)->identity.node_id, 7);
    case_close(&c);
}

static void votes_and_entries_come_back(void **state)
{
    struct backend_case *b = backend_of(state);
    struct store_case c;
    assert_true(case_open(&c, b->loop, b->raft));
    raft_store_save_vote(c.store, ++c.tickets, 3, 7);
    case_append(&c, 1, 5, 3);
    case_append(&c, 6, 1, 3);
    raft_store_save_vote(c.store, ++c.tickets, 4, 2);
    case_append(&c, 7, 2, 4);
    case_wait(&c);
    for (uint64_t i = 0; i < 5; i++) {
        assert_int_equal(c.written[i], i + 1);
    }
    case_close(&c);

    assert_true(case_open(&c, b->loop, b->raft));
    assert_int_equal(case_disk(&c)->term, 4);
    assert_int_equal(case_disk(&c)->vote, 2);
    assert_entries(case_disk(&c), 1, 8, 3, 7, 4);
    assert_int_equal(raft_store_state(c.store)->repaired, 0);
    case_close(&c);
}

static void later_entries_replace_earlier_ones(void **state)
{
    struct backend_case *b = backend_of(state);
    struct store_case c;
    assert_true(case_open(&c, b->loop, b->raft));
    case_vote(&c);
    case_append(&c, 1, 20, 1);
    case_append(&c, 11, 2, 2);
    case_wait(&c);
    case_append(&c, 13, 3, 2);
    case_wait(&c);
    case_close(&c);

    assert_true(case_open(&c, b->loop, b->raft));
    assert_entries(case_disk(&c), 1, 15, 1, 11, 2);
    case_append(&c, 16, 1, 2);
    case_wait(&c);
    case_close(&c);
    assert_true(case_open(&c, b->loop, b->raft));
    assert_entries(case_disk(&c), 1, 16, 1, 11, 2);
    case_close(&c);
}

static void what_waits_goes_out_together(void **state)
{
    struct backend_case *b = backend_of(state);
    struct store_case c;
    assert_true(case_open(&c, b->loop, b->raft));
    case_vote(&c);
    for (uint64_t i = 1; i <= 60; i++) {
        case_append(&c, i, 1, 1);
    }
    case_wait(&c);
    case_close(&c);
    assert_int_equal(count_files(b->raft, "log-"), 1); /* 60 groups would need three segments */
    assert_true(case_open(&c, b->loop, b->raft));
    assert_entries(case_disk(&c), 1, 60, 1, UINT64_MAX, 0);
    case_close(&c);
}

/* One group each. */
static void append_one_by_one(struct store_case *c, uint64_t first, uint64_t last, uint64_t term)
{
    for (uint64_t i = first; i <= last; i++) {
        case_append(c, i, 1, term);
        case_wait(c);
    }
}

static void segments_follow_one_another_and_are_removed_behind_a_snapshot(void **state)
{
    struct backend_case *b = backend_of(state);
    struct store_case c;
    assert_true(case_open(&c, b->loop, b->raft));
    case_vote(&c);
    append_one_by_one(&c, 1, 100, 1);
    assert_int_equal(count_files(b->raft, "log-"), 5);
    uint64_t before = raft_store_bytes(c.store);
    case_snapshot(&c, 90, 1, 81, false);
    case_wait(&c);
    assert_true(raft_store_bytes(c.store) < before);
    append_one_by_one(&c, 101, 120, 1);
    case_close(&c);
    assert_int_equal(count_files(b->raft, "log-"), 3);

    assert_true(case_open(&c, b->loop, b->raft));
    const struct raft_disk_state *disk = case_disk(&c);
    assert_int_equal(disk->snapshot->index, 90);
    assert_int_equal(disk->snapshot->term, 1);
    assert_int_equal(disk->snapshot->members_index, 1);
    assert_true(bytes_equal(disk->snapshot->data, bytes_of("the state", 9)));
    assert_true(bytes_equal(disk->snapshot->members, bytes_of("members", 7)));
    assert_true(disk->first > 1 && disk->first <= 81);
    assert_entries(disk, disk->first, 120, 1, UINT64_MAX, 0);
    case_close(&c);
}

/* Whatever else is in it. */
static void nothing_is_opened_where_there_is_no_vote(void **state)
{
    struct backend_case *b = backend_of(state);
    struct store_case c;
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(raft_store_forbid(b->raft), 0);
        assert_false(case_open(&c, b->loop, b->raft));
        assert_int_equal(c.error, -EPERM);
        assert_non_null(strstr(c.message, "start it with --join"));
        case_close(&c);
    }
}

static void a_newer_snapshot_replaces_the_older_one(void **state)
{
    struct backend_case *b = backend_of(state);
    struct store_case c;
    assert_true(case_open(&c, b->loop, b->raft));
    case_vote(&c);
    append_one_by_one(&c, 1, 10, 1);
    case_snapshot(&c, 4, 1, 1, false);
    case_snapshot(&c, 9, 1, 1, false);
    case_wait(&c);
    case_close(&c);
    assert_int_equal(count_files(b->raft, "snapshot-"), 1);
    assert_true(case_open(&c, b->loop, b->raft));
    assert_int_equal(case_disk(&c)->snapshot->index, 9);
    case_close(&c);
}

static void a_leaders_snapshot_begins_a_new_log(void **state)
{
    struct backend_case *b = backend_of(state);
    struct store_case c;
    assert_true(case_open(&c, b->loop, b->raft));
    case_vote(&c);
    append_one_by_one(&c, 1, 40, 1);
    case_snapshot(&c, 20, 2, 21, true); /* contradicts entry 20 */
    case_wait(&c);
    case_close(&c);

    assert_true(case_open(&c, b->loop, b->raft));
    assert_int_equal(case_disk(&c)->first, 21);
    assert_int_equal(case_disk(&c)->n_items, 0);
    append_one_by_one(&c, 21, 23, 2);
    case_close(&c);
    assert_int_equal(count_files(b->raft, "log-"), 1);

    assert_true(case_open(&c, b->loop, b->raft));
    assert_int_equal(case_disk(&c)->snapshot->index, 20);
    assert_entries(case_disk(&c), 21, 23, 2, UINT64_MAX, 0);
    case_snapshot(&c, 500, 5, 501, true); /* far ahead */
    case_append(&c, 501, 2, 5);
    case_wait(&c);
    case_close(&c);

    assert_true(case_open(&c, b->loop, b->raft));
    assert_int_equal(case_disk(&c)->snapshot->index, 500);
    assert_entries(case_disk(&c), 501, 502, 5, UINT64_MAX, 0);
    case_close(&c);
}

static void large_groups_get_a_segment_of_their_own_size(void **state)
{
    struct backend_case *b = backend_of(state);
    struct store_case c;
    uint8_t *large = mem_zalloc(900000);
    struct raft_item item = { .term = 1,
                              .kind = RAFT_ENTRY_COMMAND,
                              .data = bytes_of(large, 900000) };
    memset(large, 'x', 900000);
    assert_true(case_open(&c, b->loop, b->raft));
    case_vote(&c);
    for (uint64_t i = 1; i <= 3; i++) {
        raft_store_write_log(c.store, ++c.tickets, i, &item, 1);
    }
    case_wait(&c);
    case_close(&c);
    assert_true(case_open(&c, b->loop, b->raft));
    assert_int_equal(case_disk(&c)->n_items, 3);
    for (size_t i = 0; i < 3; i++) {
        assert_true(bytes_equal(case_disk(&c)->items[i].data, item.data));
    }
    case_close(&c);
    free(large);
}

static void a_directory_begins_small(void **state)
{
    struct backend_case *b = backend_of(state);
    struct store_case c;
    assert_true(case_open(&c, b->loop, b->raft));
    case_vote(&c);
    case_append(&c, 1, 1, 1);
    case_wait(&c);
    assert_true(raft_store_bytes(c.store) <= 300000);
    case_close(&c);
}

/* ---- what goes wrong --------------------------------------------------------------------------*/

static void a_failed_write_acknowledges_nothing_more(void **state)
{
    struct backend_case *b = backend_of(state);
    struct store_case c;
    struct rlimit before, none;
    assert_true(case_open(&c, b->loop, b->raft));
    raft_store_save_vote(c.store, ++c.tickets, 1, 7);
    case_wait(&c);

    process_ignore_sigpipe(); /* and what else ends a process that cannot write */
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    none = (struct rlimit){ 4096, before.rlim_max }; /* the second slot lies above it */
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &none), 0);
    raft_store_save_vote(c.store, ++c.tickets, 2, 7);
    raft_store_save_vote(c.store, ++c.tickets, 3, 7);
    case_wait(&c);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    assert_true(c.failed);
    assert_int_equal(c.n_written, 1);
    assert_int_equal(c.error, -EIO);
    assert_non_null(strstr(c.message, "LimitFSIZE"));
    c.error = 0;
    case_close(&c);
}

/* Frees space on the disk a little later. */
struct ballast {
    struct timer timer;
    char *path;
};

static void drop_ballast(struct timer *timer)
{
    assert_int_equal(file_remove(container_of(timer, struct ballast, timer)->path), 0);
}

static void a_new_directory_waits_for_room(void **state)
{
    struct backend_case *b = backend_of(state);
    struct store_case c;
    struct ballast ballast;
    mount_here("tmpfs", b->dir, "nr_inodes=2");
    ballast.path = mem_sprintf("%s/ballast", b->dir);
    assert_int_equal(file_replace(ballast.path, bytes_of("", 0)), 0);
    timer_init(&ballast.timer, b->loop, drop_ballast);
    timer_set_in(&ballast.timer, 300 * NS_PER_MS);
    assert_true(case_open(&c, b->loop, b->raft));
    assert_false(file_exists(ballast.path));
    case_close(&c);
    free(ballast.path);
    unmount_here(b->dir);
}

static void a_full_disk_is_waited_for(void **state)
{
    struct backend_case *b = backend_of(state);
    struct store_case c;
    struct ballast ballast;
    struct buf zeros = { 0 };
    mount_here("tmpfs", b->dir, "size=600k");
    ballast.path = mem_sprintf("%s/ballast", b->dir);
    assert_true(case_open(&c, b->loop, b->raft));
    case_vote(&c);
    append_one_by_one(&c, 1, 23, 1);

    buf_put_zeros(&zeros, 200 * 1024);
    assert_int_equal(file_replace(ballast.path, buf_bytes(&zeros)), 0);
    buf_release(&zeros);
    append_one_by_one(&c, 24, 31, 1); /* into the segment's reserve */
    timer_init(&ballast.timer, b->loop, drop_ballast);
    timer_set_in(&ballast.timer, 300 * NS_PER_MS);
    case_append(&c, 32, 1, 1); /* needs a segment, for which there is no space */
    case_wait(&c);
    assert_false(c.failed);
    assert_false(file_exists(ballast.path));
    case_close(&c);

    assert_true(case_open(&c, b->loop, b->raft));
    assert_entries(case_disk(&c), 1, 32, 1, UINT64_MAX, 0);
    case_close(&c);
    free(ballast.path);
    unmount_here(b->dir);
}

static void enough(struct timer *timer)
{
    loop_stop(timer->loop);
}

/* Returns false if the entry is still unwritten after some attempts of the store. */
static bool append_without_waiting(struct store_case *c, uint64_t index)
{
    struct timer limit;
    timer_init(&limit, c->loop, enough);
    timer_set_in(&limit, 5 * NS_PER_S);
    case_append(c, index, 1, 1);
    while (c->n_written < c->tickets && timer_is_set(&limit)) {
        loop_run(c->loop);
    }
    timer_cancel(&limit);
    return c->n_written == c->tickets;
}

static void a_full_disk_takes_eight_more_writes_anywhere_in_a_segment(void **state)
{
    enum { N_RESERVED = 8 };
    struct backend_case *b = backend_of(state);
    char *filler = mem_sprintf("%s/filler", b->dir);
    for (uint64_t n = 1; n <= 32; n++) {
        struct store_case c;
        struct file *file;
        mount_here("tmpfs", b->dir, "nr_inodes=8");
        assert_true(case_open(&c, b->loop, b->raft));
        case_vote(&c);
        append_one_by_one(&c, 1, n, 1);
        assert_int_equal(dir_create(filler), 0);
        for (int i = 0, error = 0; error == 0; i++) {
            char *path = mem_sprintf("%s/%d", filler, i);
            error = file_open(path, FILE_WRITE | FILE_CREATE, &file);
            free(path);
            if (error == 0) {
                file_close(file);
            } else {
                assert_int_equal(error, -ENOSPC);
            }
        }
        for (uint64_t i = 1; i <= N_RESERVED; i++) {
            assert_true(append_without_waiting(&c, n + i));
        }
        assert_int_equal(dir_remove_all(filler), 0);
        append_one_by_one(&c, n + N_RESERVED + 1, n + 40, 1);
        case_close(&c);

        assert_true(case_open(&c, b->loop, b->raft));
        assert_entries(case_disk(&c), 1, n + 40, 1, UINT64_MAX, 0);
        case_close(&c);
        unmount_here(b->dir);
    }
    free(filler);
}

static void a_process_without_descriptors_writes_into_the_reserve(void **state)
{
    struct backend_case *b = backend_of(state);
    struct store_case c;
    struct rlimit before;
    assert_true(case_open(&c, b->loop, b->raft));
    case_vote(&c);
    append_one_by_one(&c, 1, 23, 1);

    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 0, before.rlim_max }), 0);
    uint64_t next = 24;
    while (next <= 31 && append_without_waiting(&c, next)) {
        next++;
    }
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    case_wait(&c);
    case_close(&c);
    assert_int_equal(next, 32);

    assert_true(case_open(&c, b->loop, b->raft));
    assert_entries(case_disk(&c), 1, 31, 1, UINT64_MAX, 0);
    case_close(&c);
}

static atomic_bool next_sync_fails;

/* Takes the place of libc's. */
int fsync(int fd)
{
    if (atomic_exchange(&next_sync_fails, false)) {
        errno = ENOSPC;
        return -1;
    }
    return (int)syscall(SYS_fsync, fd);
}

static void the_reserve_stays_unused_once_the_next_segment_exists(void **state)
{
    struct backend_case *b = backend_of(state);
    struct store_case c;
    assert_true(case_open(&c, b->loop, b->raft));
    case_vote(&c);
    append_one_by_one(&c, 1, 23, 1);
    next_sync_fails = true; /* that of the directory, after the next segment has got its name */
    append_one_by_one(&c, 24, 26, 1);
    assert_false(next_sync_fails);
    assert_false(c.failed);
    case_close(&c);

    assert_true(case_open(&c, b->loop, b->raft));
    assert_entries(case_disk(&c), 1, 26, 1, UINT64_MAX, 0);
    case_close(&c);
}

/* What every write fails with; 0: none does. */
static atomic_int write_error;

/* Takes the place of libc's. */
ssize_t pwritev(int fd, const struct iovec *iov, int n, off_t at)
{
    if (write_error != 0) {
        errno = write_error;
        return -1;
    }
    return syscall(SYS_pwritev, fd, iov, n, at, 0);
}

/* Does a store that cannot write give up? It is watched until after its second attempt. */
static bool gives_up(const struct backend_case *b, int error)
{
    struct store_case c;
    struct timer timer;
    write_error = error;
    case_open(&c, b->loop, b->raft);
    raft_store_save_vote(c.store, ++c.tickets, 1, 0);
    timer_init(&timer, b->loop, enough);
    timer_set_in(&timer, 1200 * NS_PER_MS);
    while (timer_is_set(&timer) && !c.failed) {
        loop_run(b->loop);
    }
    timer_cancel(&timer);
    write_error = 0;
    bool failed = c.failed;
    assert_true(!failed || strstr(c.message, "ReadWritePaths") != NULL);
    case_close(&c);
    return failed;
}

static void a_quota_is_waited_for_and_a_read_only_disk_is_not(void **state)
{
    struct backend_case *b = backend_of(state);
    assert_false(gives_up(b, EDQUOT));
    assert_true(gives_up(b, EROFS));
}

static void closing_gives_up_what_waits_for_space(void **state)
{
    struct backend_case *b = backend_of(state);
    struct store_case c;
    mount_here("tmpfs", b->dir, "size=200k");
    assert_true(case_open(&c, b->loop, b->raft));
    case_vote(&c);
    case_append(&c, 1, 1, 1);
    case_close(&c);
    assert_true(case_open(&c, b->loop, b->raft));
    assert_int_equal(case_disk(&c)->n_items, 0);
    case_close(&c);
    unmount_here(b->dir);
}

static void a_directory_of_another_node_is_refused(void **state)
{
    struct backend_case *b = backend_of(state);
    struct store_case c;
    assert_true(case_open(&c, b->loop, b->raft));
    case_vote(&c);
    case_close(&c);
    c = (struct store_case){ .loop = b->loop };
    c.store = raft_store_open(b->loop, b->raft, 8, &case_events, &c);
    while (!c.opened) {
        loop_run(b->loop);
    }
    assert_int_equal(c.error, -EINVAL);
    assert_non_null(strstr(c.message, "node.id=7"));
    case_close(&c);
}

static const struct backend_test TESTS[] = {
    BACKEND_TEST(a_fresh_directory_gets_an_identity_that_stays),
    BACKEND_TEST(votes_and_entries_come_back),
    BACKEND_TEST(later_entries_replace_earlier_ones),
    BACKEND_TEST(what_waits_goes_out_together),
    BACKEND_TEST(segments_follow_one_another_and_are_removed_behind_a_snapshot),
    BACKEND_TEST(nothing_is_opened_where_there_is_no_vote),
    BACKEND_TEST(a_newer_snapshot_replaces_the_older_one),
    BACKEND_TEST(a_leaders_snapshot_begins_a_new_log),
    BACKEND_TEST(large_groups_get_a_segment_of_their_own_size),
    BACKEND_TEST(a_directory_begins_small),
    BACKEND_TEST(a_failed_write_acknowledges_nothing_more),
    BACKEND_TEST(a_new_directory_waits_for_room),
    BACKEND_TEST(a_full_disk_is_waited_for),
    BACKEND_TEST(a_full_disk_takes_eight_more_writes_anywhere_in_a_segment),
    BACKEND_TEST(a_process_without_descriptors_writes_into_the_reserve),
    BACKEND_TEST(the_reserve_stays_unused_once_the_next_segment_exists),
    BACKEND_TEST(a_quota_is_waited_for_and_a_read_only_disk_is_not),
    BACKEND_TEST(closing_gives_up_what_waits_for_space),
    BACKEND_TEST(a_directory_of_another_node_is_refused),
};

int main(void)
{
    struct backend_case uring = { .backend = LOOP_URING }, threads = { .backend = LOOP_THREADS };
    mounts_begin();
    return run_with_backends(TESTS, countof(TESTS), set_up, tear_down, &uring, &threads);
}
