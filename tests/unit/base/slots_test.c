/* Which slot a newcomer may take. */
#include "../../support/test.h"

#include <chronik/base/slots.h>

#define IDLE_NS (SLOTS_IDLE_S * UINT64_C(1000000000))

static struct slots slots;
static struct client {
    struct slot_entry slot;
    uint64_t used_ns;
} clients[5000];
static size_t n_clients;

static uint64_t client_used_ns(const struct slot_entry *slot)
{
    return container_of(slot, struct client, slot)->used_ns;
}

static void add(const char *user, size_t n, uint64_t now_ns, uint64_t used_ns)
{
    for (; n > 0; n--) {
        clients[n_clients].used_ns = used_ns;
        slots_take(&slots, &clients[n_clients++].slot, text_of(user), now_ns);
    }
}

/* Returns how many slots the user gets. */
static unsigned take_all(const char *user, uint64_t now_ns)
{
    unsigned n = 0;
    for (struct slot_entry *victim;
         (victim = slots_find_victim(&slots, text_of(user), now_ns)) != NULL; n++) {
        assert_true(client_used_ns(victim) <= now_ns - IDLE_NS);
        slots_leave(&slots, victim);
        add(user, 1, now_ns, now_ns);
    }
    return n;
}

static int begin(void **state)
{
    (void)state;
    slots_init(&slots, "client", client_used_ns);
    return 0;
}

static int end(void **state)
{
    (void)state;
    while (n_clients > 0) {
        slots_leave(&slots, &clients[--n_clients].slot);
    }
    return (int)(slots.all.n + slots.idle.n + slots.fresh.n);
}

static void a_newcomer_gets_half_of_the_idle_slots(void **state)
{
    (void)state;
    add("pay", 40, 0, UINT64_MAX);
    add("pay", 10, 0, 0);
    assert_int_equal(take_all("guest", IDLE_NS / 2), 0);
    assert_int_equal(take_all("guest", IDLE_NS), 5);
    assert_int_equal(take_all("guest", 3 * IDLE_NS), 0);
}

static void a_slot_that_was_used_after_its_review_is_spared(void **state)
{
    (void)state;
    add("pay", 4, 0, 0);
    slots_review(&slots, IDLE_NS);
    assert_int_equal(slots.idle.total, 4);
    clients[0].used_ns = clients[1].used_ns = IDLE_NS;
    assert_int_equal(take_all("guest", IDLE_NS), 1);
}

static void retries_find_a_leak_behind_many_busy_slots(void **state)
{
    unsigned n = 0;
    (void)state;
    add("pay", 4000, 0, UINT64_MAX);
    add("shop", 6, 0, 0);
    for (uint64_t i = 0; i < 4; i++) {
        n += take_all("pay", IDLE_NS + i * IDLE_NS / 100);
    }
    assert_int_equal(n, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_newcomer_gets_half_of_the_idle_slots, begin, end),
        cmocka_unit_test_setup_teardown(a_slot_that_was_used_after_its_review_is_spared, begin,
                                        end),
        cmocka_unit_test_setup_teardown(retries_find_a_leak_behind_many_busy_slots, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
