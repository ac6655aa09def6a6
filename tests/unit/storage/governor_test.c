/* The disk governor: the memory of writes, and the rate of copies. */
#include "storage/governor.h"
#include "../../support/test.h"

/* ---- segment I/O ------------------------------------------------------------------------------*/

static void write_small(struct governor *g, unsigned n, uint64_t ns)
{
    for (unsigned i = 0; i < n; i++) {
        governor_journal_wrote(g, 1, ns);
    }
}

static struct governor quiet_at(uint64_t ns)
{
    struct governor g;
    governor_init(&g, KIB(256), MIB(8));
    write_small(&g, 100, ns);
    return g;
}

static void writes_stay_within_their_memory(void **state)
{
    struct governor g = quiet_at(NS_PER_MS);
    (void)state;
    governor_begin_write(&g, MIB(8) - 1);
    assert_true(governor_admits_write(&g));
    governor_begin_write(&g, 1);
    assert_false(governor_admits_write(&g));
    assert_false(g.window.has_limited); /* a larger window would not help */
    governor_end_write(&g, 1);
    assert_true(governor_admits_write(&g));
}

static void a_slow_disk_has_fewer_writes_waiting(void **state)
{
    struct governor g;
    (void)state;
    governor_init(&g, KIB(256), MIB(64));
    governor_begin_write(&g, MIB(8));
    assert_true(governor_admits_write(&g));
    g.window.bytes = g.window.least;
    assert_false(governor_admits_write(&g));
}

static void latency_beside_segment_io_is_not_the_quiet_latency(void **state)
{
    struct governor g = quiet_at(NS_PER_MS);
    (void)state;
    governor_begin_write(&g, 1);
    write_small(&g, 100, 10 * NS_PER_MS);
    assert_int_equal(g.small.quiet_ns, NS_PER_MS);
    governor_end_write(&g, 1);
    write_small(&g, 100, 10 * NS_PER_MS);
    assert_true(g.small.quiet_ns > 9 * NS_PER_MS);
    assert_int_equal(g.small.total.n, 300);
}

/* A client that waits for its only append sends no other meanwhile. */
static void a_small_append_counts_until_it_is_durable(void **state)
{
    struct governor g = quiet_at(NS_PER_MS);
    uint64_t now = NS_PER_S;
    (void)state;
    assert_true(governor_is_idle(&g, now));
    governor_small_append(&g, 7, now);
    now += 10 * NS_PER_S;
    governor_durable(&g, 6, now);
    assert_false(governor_is_idle(&g, now));
    governor_durable(&g, 8, now);
    assert_false(governor_is_idle(&g, now + 100 * NS_PER_MS));
    assert_true(governor_is_idle(&g, now + NS_PER_S));
}

static void reads_yield_to_large_appends(void **state)
{
    struct governor g = quiet_at(NS_PER_MS);
    uint64_t now = 10 * NS_PER_S;
    (void)state;
    governor_append(&g, now);
    assert_true(governor_is_idle(&g, now));
    g.window.read_moved_ns = now - NS_PER_MS;
    assert_false(governor_is_idle(&g, now));
    g.window.in_flight[IO_SEGMENT_READS] = 1;
    assert_true(governor_is_idle(&g, now + NS_PER_S));
}

/* ---- copies -----------------------------------------------------------------------------------*/

struct fixture {
    struct governor g;
    uint64_t now_ns;
};

/* Time passes, with a small write each millisecond that takes so long; then a piece is copied. */
static uint64_t after(struct fixture *s, unsigned ms, uint64_t write_ns)
{
    s->now_ns += ms * NS_PER_MS;
    for (unsigned i = 0; i < ms && write_ns > 0; i++) {
        governor_journal_wrote(&s->g, 1, write_ns);
    }
    return governor_copy_rate(&s->g, s->now_ns);
}

static void copies_slow_down_while_small_writes_are_slow(void **state)
{
    struct fixture s = { .now_ns = NS_PER_S };
    (void)state;
    uint64_t first = after(&s, 5000, NS_PER_MS);
    for (unsigned i = 0; i < 20; i++) {
        after(&s, 60, 2 * NS_PER_MS);
    }
    uint64_t fast = after(&s, 60, 2 * NS_PER_MS);
    assert_true(fast > 4 * first);
    assert_int_equal(after(&s, 60, 4 * NS_PER_MS), fast / 2);
    assert_int_equal(after(&s, 1, 9 * NS_PER_MS), fast / 2); /* one write says little */
    for (unsigned i = 0; i < 20; i++) {
        after(&s, 60, 4 * NS_PER_MS);
    }
    uint64_t least = after(&s, 60, 4 * NS_PER_MS);
    assert_true(least > 0 && least < first);
    assert_true(after(&s, 60, 2 * NS_PER_MS) > least);
}

static void copies_are_fast_where_no_client_writes(void **state)
{
    struct fixture s = { .now_ns = NS_PER_S };
    (void)state;
    uint64_t first = after(&s, 5000, 0);
    for (unsigned i = 0; i < 5; i++) {
        after(&s, 60, 0);
    }
    assert_true(after(&s, 60, 0) >= 32 * first);
}

/* A new node has never seen its disk quiet: the shortest times tell. */
static void a_new_node_learns_what_its_disk_can(void **state)
{
    struct fixture s = { .now_ns = NS_PER_S };
    (void)state;
    after(&s, 5000, 0);
    uint64_t rate = after(&s, 60, 9 * NS_PER_MS);
    assert_true(after(&s, 60, NS_PER_MS) > rate);
    rate = after(&s, 60, NS_PER_MS);
    assert_true(after(&s, 60, 9 * NS_PER_MS) < rate);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(writes_stay_within_their_memory),
        cmocka_unit_test(a_slow_disk_has_fewer_writes_waiting),
        cmocka_unit_test(latency_beside_segment_io_is_not_the_quiet_latency),
        cmocka_unit_test(a_small_append_counts_until_it_is_durable),
        cmocka_unit_test(reads_yield_to_large_appends),
        cmocka_unit_test(copies_slow_down_while_small_writes_are_slow),
        cmocka_unit_test(copies_are_fast_where_no_client_writes),
        cmocka_unit_test(a_new_node_learns_what_its_disk_can),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
