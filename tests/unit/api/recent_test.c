/* The table of recent clients: its bound, its horizon, and streaks of failed logins. */
#include "../../support/test.h"

#include <chronik/api/recent.h>
#include <chronik/io/timer.h>
#include <stdio.h>

static const struct uuid TOPIC = { { 1 } };

static int set_up(void **state)
{
    *state = mem_alloc(sizeof(struct recent));
    recent_init(*state, MIB(1), 7, 1);
    return 0;
}

static int tear_down(void **state)
{
    recent_release(*state);
    free(*state);
    return 0;
}

static void a_flood_of_ids_stays_in_its_part_and_spares_active_clients(void **state)
{
    struct recent *recent = *state;
    const struct recent_part *uses = &recent->parts[RECENT_USES];
    const struct recent_client steady = { .id = text_of("steady") };
    uint64_t identity = recent_add(recent, RECENT_USES, &steady, &TOPIC, 1)->identity;
    recent_add(recent, RECENT_CONTACTS, &steady, &UUID_ZERO, 1);
    for (uint64_t now = 2; now < 50000; now++) {
        char id[16];
        snprintf(id, sizeof id, "%u", (unsigned)now);
        recent_add(recent, RECENT_USES, &(struct recent_client){ .id = text_of(id) }, &TOPIC, now);
        assert_non_null(recent_touch(recent, RECENT_USES, identity, &TOPIC, now));
        assert_true(uses->bytes <= uses->max_bytes);
    }
    assert_true(uses->rows.n * sizeof(struct recent_row) + uses->rows.n_buckets * sizeof(void *) <
                uses->max_bytes);
    assert_int_equal(uses->forgotten_ns, 50000 - uses->rows.n); /* all later rows are there */
    assert_non_null(recent_touch(recent, RECENT_CONTACTS, identity, &UUID_ZERO, 50000));
    assert_int_equal(recent->parts[RECENT_CONTACTS].forgotten_ns, 0);
}

static void users_with_the_same_long_prefix_stay_apart(void **state)
{
    char name[RECENT_NAME_MAX + 1];
    memset(name, 'u', sizeof name);
    const struct recent_client client = { .user = text_part(name, sizeof name) };
    const struct recent_row *row = recent_add(*state, RECENT_USES, &client, &TOPIC, 1);
    assert_true(recent_belongs_to(*state, row, client.user));
    name[RECENT_NAME_MAX] = 'v';
    assert_false(recent_belongs_to(*state, row, client.user));
    assert_ptr_not_equal(recent_add(*state, RECENT_USES, &client, &TOPIC, 1), row);
}

static void a_streak_ends_with_a_pause_or_a_login(void **state)
{
    struct recent_client client = { .id = text_of("app"), .user = text_of("") };
    const struct recent_row *row = recent_add(*state, RECENT_FAILURES, &client, &UUID_ZERO, 1);
    recent_note_failure(*state, &client, text_of("the first reason"), true, 1);
    recent_note_failure(*state, &client, text_of("another"), true, 1 + RECENT_STREAK_NS);
    assert_int_equal(row->streak, 2);
    assert_string_equal(recent_reason(row), "another");
    recent_note_failure(*state, &client, text_of("another"), true, 2 + 2 * RECENT_STREAK_NS);
    assert_int_equal(row->streak, 1);
    recent_note_failure(*state, &client, text_of("no keys"), false, 2 + 2 * RECENT_STREAK_NS);
    assert_int_equal(row->streak, 1);
    client.user = text_of("created later");
    recent_note_login(*state, &client);
    assert_int_equal(row->streak, 0);
    assert_int_equal(row->count, 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_flood_of_ids_stays_in_its_part_and_spares_active_clients,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(users_with_the_same_long_prefix_stay_apart, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_streak_ends_with_a_pause_or_a_login, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
