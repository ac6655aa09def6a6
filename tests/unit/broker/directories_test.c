/* What a node concludes from the state of several log directories. */
#include "../../support/test.h"

#include "broker/internal.h"
#include "storage/internal.h"

enum { N = 3 };

struct node {
    struct broker broker;
    struct store stores[N], *items[N];
    char mounts[N][3];
};

/* Each store has a disk of its own with 1,000 bytes, and was stopped cleanly in epoch 7. */
static int set_up(void **state)
{
    struct node *node = *state = mem_zalloc(sizeof *node);
    assert_int_equal(loop_new(LOOP_THREADS, &node->broker.loop), 0);
    for (size_t i = 0; i < N; i++) {
        struct store *store = node->items[i] = &node->stores[i];
        memcpy(node->mounts[i], (char[]){ '/', (char)('a' + i), '\0' }, sizeof node->mounts[i]);
        store->loop = node->broker.loop;
        store->state = STORE_OPEN;
        list_init(&store->used_logs);
        store->space.checked_ns = store->space.full_at = INT64_MAX; /* no measurement is due */
        store->mount = node->mounts[i];
        store->space.total = store->space.available = 1000;
        store->recovery.clean = true;
        store->recovery.broker_epoch = 7;
    }
    node->broker.stores = (struct stores){ .items = node->items, .n = N };
    node->broker.store = node->items[0];
    return 0;
}

static int tear_down(void **state)
{
    struct node *node = *state;
    loop_free(node->broker.loop);
    free(node);
    return 0;
}

static void a_stop_was_clean_only_if_it_was_for_every_directory(void **state)
{
    struct node *node = *state;
    struct store_recovery *last = &node->stores[N - 1].recovery;
    assert_int_equal(directories_clean_epoch(&node->broker), 7);
    last->broker_epoch = 6;
    assert_int_equal(directories_clean_epoch(&node->broker), -1);
    *last = (struct store_recovery){ .broker_epoch = 7 };
    assert_int_equal(directories_clean_epoch(&node->broker), -1);
    last->fresh = true;
    assert_int_equal(directories_clean_epoch(&node->broker), 7);
}

static void the_space_of_a_file_system_counts_once(void **state)
{
    struct node *node = *state;
    assert_int_equal(stores_space(&node->broker.stores).available, 3000);
    node->stores[2].mount = node->stores[0].mount;
    assert_int_equal(stores_space(&node->broker.stores).available, 2000);
    assert_int_equal(stores_space(&node->broker.stores).total, 2000);
}

static void new_logs_go_in_turn_to_the_disks_with_most_room(void **state)
{
    struct node *node = *state;
    const struct stores *stores = &node->broker.stores;
    size_t turn = 0;
    node->stores[0].space.available = 900;
    node->stores[1].space.available = 700;
    for (size_t i = 0; i < 4; i++) {
        assert_ptr_equal(stores_choose(stores, 0, &turn), &node->stores[i % 2 * 2]);
    }
    assert_ptr_equal(stores_choose(stores, 1 | 4, &turn), &node->stores[1]);
    assert_null(stores_choose(stores, 1 | 2 | 4, &turn));
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_stop_was_clean_only_if_it_was_for_every_directory),
        CASE(the_space_of_a_file_system_counts_once),
        CASE(new_logs_go_in_turn_to_the_disks_with_most_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
