/* The base of checkpoints: its cost, its format, and its loss. */
#include "store_fixture.h"

#include "storage/internal.h"

enum { LOGS = 100, VERSION_AT = 12 };

static bool is_checkpointed(struct fixture *fx)
{
    return !fx->store->checkpoints.wanted && fx->store->checkpoints.running == NULL;
}

/* Appends a record, and returns the bytes that its checkpoint writes. */
static uint64_t checkpoint(struct fixture *fx)
{
    uint64_t before = fx->store->stats.checkpoint_bytes;
    assert_int_equal(fixture_append(fx, fx->log, (uint64_t)log_end(fx->log), 1, 10), 0);
    checkpoint_request(fx->store);
    fixture_run(fx, is_checkpointed);
    return fx->store->stats.checkpoint_bytes - before;
}

static unsigned checkpoint_version(const struct fixture *fx)
{
    struct buf file = fixture_load(fx, CHECKPOINT_FILE);
    unsigned version = load_be16(file.data + VERSION_AT);
    buf_release(&file);
    return version;
}

/* Leaves two records, and returns the path of the base. */
static char *open_with_base(struct fixture *fx)
{
    fx->config.base_logs = LOGS;
    fixture_open(fx);
    for (int32_t i = 1; i < LOGS; i++) {
        fixture_create(fx, "t", 1, i, &LOG_CONFIG_DEFAULT);
    }
    checkpoint(fx);
    assert_int_equal(checkpoint_version(fx), 2);
    store_allow_checkpoint_base(fx->store);
    checkpoint(fx);
    assert_int_equal(checkpoint_version(fx), 3);
    return base_path(fx->store, fx->store->checkpoints.base.name.slot);
}

static void idle_logs_cost_a_checkpoint_nothing(void **state)
{
    struct fixture *fx = *state;
    free(open_with_base(fx));
    assert_in_range(checkpoint(fx), 1, 400);
    fixture_crash(fx);
    fixture_open(fx);
    assert_int_equal(store_recovery(fx->store)->logs, LOGS);
    assert_false(store_recovery(fx->store)->damaged);
    fixture_expect(fx, fx->log, 0, 0, 3);
    fixture_close(fx);
}

static void a_clean_stop_needs_no_base(void **state)
{
    struct fixture *fx = *state;
    char *base = open_with_base(fx);
    fixture_close(fx);
    assert_int_equal(checkpoint_version(fx), 2);
    assert_false(file_exists(base));
    fixture_open(fx);
    assert_int_equal(store_recovery(fx->store)->logs, LOGS);
    fixture_close(fx);
    free(base);
}

static void expect_damage(struct fixture *fx)
{
    fixture_open(fx);
    assert_true(store_recovery(fx->store)->damaged);
    fixture_expect(fx, fx->log, 0, 0, 2);
    fixture_close(fx);
}

static void a_missing_base_is_damage_and_records_stay(void **state)
{
    struct fixture *fx = *state;
    char *base = open_with_base(fx);
    fixture_crash(fx);
    assert_int_equal(file_remove(base), 0);
    expect_damage(fx);
    free(base);
}

static void another_base_is_damage_and_records_stay(void **state)
{
    struct fixture *fx = *state;
    fixture_open(fx);
    struct buf other = fixture_load(fx, CHECKPOINT_FILE);
    fixture_close(fx);
    char *base = open_with_base(fx);
    fixture_crash(fx);
    assert_int_equal(file_replace(base, buf_bytes(&other)), 0);
    expect_damage(fx);
    buf_release(&other);
    free(base);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(idle_logs_cost_a_checkpoint_nothing),
        BOTH_BACKENDS(a_clean_stop_needs_no_base),
        BOTH_BACKENDS(a_missing_base_is_damage_and_records_stay),
        BOTH_BACKENDS(another_base_is_damage_and_records_stay),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
