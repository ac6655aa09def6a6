/* Room on the disk: appends stop before the reserve is touched, however fast they come. The disk
 * here is a number (dir_space() is replaced). */
#include "store_fixture.h"

#include "storage/internal.h"

static uint64_t available;            /* besides what the journal may yet take */
static const struct journal *journal; /* NULL: not open yet */
static unsigned n_measured;           /* since `available` was set */

int __wrap_dir_space(const char *path, struct disk_space *ret_space);

int __wrap_dir_space(const char *path, struct disk_space *ret_space)
{
    uint64_t grows = journal != NULL ? journal_growth(journal) : 0;
    (void)path;
    n_measured++;
    *ret_space = (struct disk_space){ .total = GIB(1), .available = available + grows };
    return 0;
}

static bool refuses_writes;

int __real_file_write_at(struct file *file, const void *data, size_t len, uint64_t at);
int __wrap_file_write_at(struct file *file, const void *data, size_t len, uint64_t at);

int __wrap_file_write_at(struct file *file, const void *data, size_t len, uint64_t at)
{
    return refuses_writes ? -ENOSPC : __real_file_write_at(file, data, len, at);
}

static void set_available(uint64_t bytes)
{
    available = bytes;
    n_measured = 0;
}

static bool is_measured(struct fixture *fx)
{
    return n_measured > 0 && fx->store->space.check == NULL;
}

static bool has_room(struct fixture *fx)
{
    return is_measured(fx) && store_writable(fx->store) == 0;
}

static void open_with_a_reserve(struct fixture *fx)
{
    journal = NULL;
    fx->config.reserve_bytes = MIB(4);
    set_available(GIB(1));
    fixture_open(fx);
    journal = fx->store->journal;
    set_available(MIB(6));
    assert_int_equal(fixture_append(fx, fx->log, 0, 1, 10), 0);
    fixture_run(fx, is_measured);
}

/* Bytes that fit before an append is refused, all within one turn of the loop. */
static uint64_t fill_disk(struct fixture *fx)
{
    const struct store *store = fx->store;
    uint64_t had = store->stats.append_bytes;
    int error = 0;
    for (unsigned i = 0; error == 0; i++) {
        error = fixture_append(fx, fx->log, i, 1, 50000);
    }
    assert_int_equal(error, -ENOSPC);
    return store->stats.append_bytes - had;
}

static void appends_stop_before_the_reserve_is_touched(void **state)
{
    struct fixture *fx = *state;
    open_with_a_reserve(fx);
    assert_in_range(fill_disk(fx), MIB(2) - 1000, MIB(2) + 100000);
    set_available(MIB(5)); /* something else has taken a part */
    fixture_run(fx, has_room);
    assert_in_range(fill_disk(fx), 1, MIB(1) + 100000);
    set_available(GIB(1));
    fixture_run(fx, has_room);
    fixture_close(fx);
}

static void a_stop_is_clean_while_the_reserve_is_touched(void **state)
{
    struct fixture *fx = *state;
    open_with_a_reserve(fx);
    fill_disk(fx);
    fixture_close(fx);
    journal = NULL;
    fixture_open(fx);
    assert_true(store_recovery(fx->store)->clean);
    fixture_close(fx);
}

static bool is_checkpointed(struct fixture *fx)
{
    return fx->store->checkpoints.first_change_ns == 0 && fx->store->checkpoints.running == NULL;
}

/* The first chunk has no needed record, but is the only proof of where the journal ends. */
static void a_start_that_cannot_begin_a_chunk_leaves_no_damage(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = NS_PER_MS;
    open_with_a_reserve(fx);
    fixture_run(fx, is_checkpointed);
    fixture_crash(fx);
    journal = NULL;
    refuses_writes = true;
    assert_int_equal(fixture_just_open(fx), -ENOSPC);
    refuses_writes = false;
    fixture_open(fx);
    assert_false(store_recovery(fx->store)->damaged);
    fixture_expect(fx, fx->log, 0, 0, 1);
    fixture_close(fx);
}

static bool journal_has_a_spare(struct fixture *fx)
{
    return journal_stats(fx->store->journal)->chunks == 3;
}

static bool first_chunk_is_gone(struct fixture *fx)
{
    return journal_growth(fx->store->journal) == fx->config.journal_bytes_max / 2;
}

/* Asks as a client of DescribeStrays does. */
static bool room_is_settled(struct fixture *fx)
{
    store_room_without_grace(fx->store);
    return store_room_is_settled(fx->store);
}

/* The journal may grow by the size of that chunk again, and the disk has that much more space. */
static void the_removal_of_the_first_chunk_takes_no_room(void **state)
{
    struct fixture *fx = *state;
    fx->config.checkpoint_idle_ns = fx->config.checkpoint_max_ns = 3600 * NS_PER_S;
    journal = NULL;
    set_available(GIB(1) / 2);
    fixture_open(fx);
    journal = fx->store->journal;
    for (unsigned i = 0; i < 30; i++) {
        assert_int_equal(fixture_append(fx, fx->log, i, 1, 50000), 0);
        fixture_run_durable(fx, fx->log);
    }
    fixture_run(fx, journal_has_a_spare);
    set_available(MIB(100));
    room_return(fx->store, 0);
    fixture_run(fx, is_measured);
    fixture_run(fx, room_is_settled);
    checkpoint_request(fx->store);
    fixture_run(fx, first_chunk_is_gone);
    fixture_run(fx, room_is_settled);
    assert_int_equal(store_room_without_grace(fx->store), MIB(100));
    journal = NULL;
    fixture_close(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(a_start_that_cannot_begin_a_chunk_leaves_no_damage),
        BOTH_BACKENDS(appends_stop_before_the_reserve_is_touched),
        BOTH_BACKENDS(the_removal_of_the_first_chunk_takes_no_room),
        BOTH_BACKENDS(a_stop_is_clean_while_the_reserve_is_touched),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
