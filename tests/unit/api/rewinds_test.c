/* Which batches count as a producer's oldest unacknowledged batch. */
#include "../../support/test.h"

#include <chronik/api/rewinds.h>
#include <chronik/io/timer.h>

static struct rewinds table;
static size_t n_on_node;

static int set_up(void **state)
{
    (void)state;
    rewinds_init(&table, &n_on_node);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    rewinds_release(&table);
    assert_int_equal(n_on_node, 0);
    return 0;
}

/* A batch arrives and is refused for a gap. Returns true if it was a rewind. */
static bool refuse(struct rewind_batch batch, uint64_t now_s)
{
    bool is_rewind = rewinds_arrive(&table, &batch, now_s * NS_PER_S);
    rewinds_expect(&table, &batch, now_s * NS_PER_S);
    return is_rewind;
}

static void rising_sequences_are_no_rewind_however_late(void **state)
{
    (void)state;
    for (int32_t i = 1; i < 20; i++) {
        assert_false(refuse((struct rewind_batch){ .sequence = i }, (uint64_t)i * 86400));
    }
}

static void only_the_first_batch_of_a_retry_is_a_rewind(void **state)
{
    static const int32_t SEQUENCES[] = { INT32_MAX - 3, INT32_MAX, 2 };
    (void)state;
    for (int attempt = 0; attempt < 3; attempt++) {
        for (size_t i = 0; i < countof(SEQUENCES); i++) {
            assert_int_equal(refuse((struct rewind_batch){ .sequence = SEQUENCES[i] }, 0),
                             attempt > 0 && i == 0);
        }
    }
}

static void any_batch_of_the_connection_and_partition_removes_the_entry(void **state)
{
    static const struct {
        struct rewind_batch between;
        bool keeps_entry;
    } CASES[] = {
        { { .topic_hash = 1 }, true },    { { .partition = 1 }, true },
        { { .producer_id = -1 }, false }, { { .producer_epoch = 1 }, false },
        { { .leader_epoch = 1 }, false },
    };
    const struct rewind_batch batch = { .sequence = 5 };
    (void)state;
    for (size_t i = 0; i < countof(CASES); i++) {
        rewinds_expect(&table, &batch, 0);
        assert_false(rewinds_arrive(&table, &CASES[i].between, 0));
        assert_int_equal(rewinds_arrive(&table, &batch, 0), CASES[i].keeps_entry);
    }
}

static void other_connections_cannot_stop_a_producer(void **state)
{
    enum { PARTITIONS = 3 * REWINDS_OWN };
    struct rewinds others[20];
    (void)state;
    for (size_t i = 0; i < countof(others); i++) {
        rewinds_init(&others[i], &n_on_node);
        for (int32_t p = 0; p < REWINDS_SHARED; p++) {
            rewinds_expect(&others[i], &(struct rewind_batch){ .partition = p }, 0);
        }
    }
    assert_in_range(n_on_node, REWINDS_SHARED, REWINDS_SHARED + countof(others) * REWINDS_OWN);
    for (int32_t done = 0; done < PARTITIONS; done += REWINDS_OWN) {
        for (int32_t p = done; p < PARTITIONS; p++) {
            assert_false(refuse((struct rewind_batch){ .partition = p }, 0));
        }
        for (int32_t p = done; p < done + REWINDS_OWN; p++) {
            assert_true(rewinds_arrive(&table, &(struct rewind_batch){ .partition = p }, 0));
        }
    }
    for (size_t i = 0; i < countof(others); i++) {
        rewinds_release(&others[i]);
    }
}

static void a_full_table_only_delays_producers(void **state)
{
    enum { REWINDS_MAX = REWINDS_SHARED / 2 };
    const struct rewind_batch extra = { .partition = REWINDS_MAX };
    (void)state;
    for (int attempt = 0; attempt < 2; attempt++) {
        for (int32_t i = 0; i < REWINDS_MAX; i++) {
            assert_int_equal(refuse((struct rewind_batch){ .partition = i }, 0), attempt > 0);
        }
        assert_false(refuse(extra, 0));
    }
    assert_false(refuse(extra, REWINDS_KEPT_FULL_S));
    assert_true(refuse(extra, REWINDS_KEPT_FULL_S));
    assert_int_equal(table.map.n, REWINDS_MAX);
    for (int32_t i = 0; i < REWINDS_MAX; i++) {
        rewinds_arrive(&table, &extra, REWINDS_KEPT_S * NS_PER_S);
    }
    assert_int_equal(table.map.n, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(rising_sequences_are_no_rewind_however_late),
        TEST(only_the_first_batch_of_a_retry_is_a_rewind),
        TEST(any_batch_of_the_connection_and_partition_removes_the_entry),
        TEST(other_connections_cannot_stop_a_producer),
        TEST(a_full_table_only_delays_producers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
