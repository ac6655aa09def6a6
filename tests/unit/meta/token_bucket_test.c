/* Token buckets: rates by the test's own clock, shared buckets, and how many are kept. */
#include "../../support/test.h"

#include <chronik/io/cidr.h>
#include <chronik/io/timer.h>
#include <chronik/meta/token_bucket.h>

enum { USER = 1 << QUOTA_USER, CLIENT = 1 << QUOTA_CLIENT, IP = 1 << QUOTA_IP };

struct fixture {
    struct quotas *quotas;
    struct token_buckets buckets;
    uint64_t now_ns;
};

static int set_up(void **state)
{
    struct fixture *fix = mem_zalloc(sizeof *fix);
    fix->quotas = quotas_new();
    fix->now_ns = 1000 * NS_PER_S;
    token_buckets_init(&fix->buckets, 10 * NS_PER_S, 1);
    *state = fix;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fix = *state;
    token_buckets_release(&fix->buckets);
    quotas_free(fix->quotas);
    free(fix);
    return 0;
}

static void limit(struct fixture *fix, uint8_t parts, const char *user, const char *client,
                  enum quota_kind kind, double value)
{
    const struct quota_entity entity = { .parts = parts,
                                         .user = text_of(user),
                                         .client = text_of(client) };
    quotas_set(fix->quotas, &entity, kind, value);
    token_buckets_invalidate(&fix->buckets, fix->quotas);
}

/* Milliseconds that the client has to wait after having sent `n` bytes. */
static uint64_t send(struct fixture *fix, struct quota_client *quota_client, const char *user,
                     const char *client, double n)
{
    quota_client_resolve(&fix->buckets, quota_client, fix->quotas, text_of(user), text_of(client));
    return quota_client_charge(&fix->buckets, quota_client, QUOTA_PRODUCED, n, fix->now_ns) /
           NS_PER_MS;
}

static void a_window_may_be_used_at_once_and_then_the_rate(void **state)
{
    struct fixture *fix = *state;
    struct quota_client s = { 0 };
    limit(fix, USER, "u", NULL, QUOTA_PRODUCED, 1000);
    assert_int_equal(send(fix, &s, "u", "c", 10000), 0);
    assert_int_equal(send(fix, &s, "u", "c", 500), 500);
    fix->now_ns += NS_PER_S / 2;
    assert_int_equal(send(fix, &s, "u", "c", 0), 0);
    assert_int_equal(send(fix, &s, "u", "c", 2000), 2000);
    fix->now_ns += 3600 * NS_PER_S; /* what was not used is saved up for a window only */
    assert_int_equal(send(fix, &s, "u", "c", 10001), 1);
    assert_int_equal(quota_client_burst(&fix->buckets, &s, QUOTA_PRODUCED), 10000);
    assert_true(quota_client_burst(&fix->buckets, &s, QUOTA_CONSUMED) == UINT64_MAX);
    quota_client_release(&fix->buckets, &s);
}

static void the_smallest_rate_bounds_the_largest_use(void **state)
{
    struct fixture *fix = *state;
    struct quota_client s = { 0 };
    limit(fix, USER, "u", NULL, QUOTA_PRODUCED, 1e-300);
    for (unsigned i = 0; i < 3; i++) {
        uint64_t wait_ms = send(fix, &s, "u", "c", 1e18);
        assert_true(wait_ms > 0 && wait_ms <= UINT64_C(100000000) * 1000);
    }
    quota_client_release(&fix->buckets, &s);
}

static void those_under_one_name_share_and_those_of_a_default_do_not(void **state)
{
    struct fixture *fix = *state;
    struct quota_client a = { 0 }, b = { 0 };
    limit(fix, USER, "u", NULL, QUOTA_PRODUCED, 1000);
    assert_int_equal(send(fix, &a, "u", "a", 10000), 0);
    assert_int_equal(send(fix, &b, "u", "b", 1000), 1000);
    limit(fix, USER, "u", NULL, QUOTA_PRODUCED, 0);
    limit(fix, CLIENT, NULL, NULL, QUOTA_PRODUCED, 1000);
    assert_int_equal(send(fix, &a, "u", "a", 10000), 0);
    assert_int_equal(send(fix, &b, "u", "b", 10000), 0);
    assert_int_equal(send(fix, &a, "other", "a", 1000), 1000); /* the client id counts */
    quota_client_release(&fix->buckets, &a);
    quota_client_release(&fix->buckets, &b);
}

/* A connection has no bucket until its client has logged in. */
static void a_logged_in_client_uses_the_bucket_of_its_user(void **state)
{
    struct fixture *fix = *state;
    struct quota_client s = { 0 };
    limit(fix, USER, "ANONYMOUS", NULL, QUOTA_PRODUCED, 10);
    assert_int_equal(send(fix, &s, "ANONYMOUS", "c", 200), 10000);
    assert_int_equal(send(fix, &s, "u", "c", 200), 0);
    quota_client_release(&fix->buckets, &s);
}

static void a_new_rate_begins_anew_and_others_go_on(void **state)
{
    struct fixture *fix = *state;
    struct quota_client a = { 0 }, b = { 0 };
    limit(fix, USER, "a", NULL, QUOTA_PRODUCED, 10);
    limit(fix, USER, "b", NULL, QUOTA_PRODUCED, 10);
    assert_int_equal(send(fix, &a, "a", "c", 200), 10000);
    assert_int_equal(send(fix, &b, "b", "c", 200), 10000);
    limit(fix, USER, "a", NULL, QUOTA_PRODUCED, 20);
    assert_int_equal(send(fix, &a, "a", "c", 200), 0);
    assert_int_equal(send(fix, &b, "b", "c", 0), 10000);
    limit(fix, USER, "a", NULL, QUOTA_PRODUCED, 0);
    assert_int_equal(send(fix, &a, "a", "c", 1e9), 0);
    quota_client_release(&fix->buckets, &a);
    quota_client_release(&fix->buckets, &b);
}

static void client_ids_without_end_take_no_memory_without_end(void **state)
{
    struct fixture *fix = *state;
    struct quota_client stays = { 0 }, s = { 0 };
    limit(fix, CLIENT, NULL, NULL, QUOTA_PRODUCED, 10);
    send(fix, &stays, "u", "stays", 200);
    for (unsigned i = 0; i < 3 * TOKEN_BUCKETS_IDLE_MAX; i++) {
        char client[16];
        snprintf(client, sizeof client, "%u", i);
        send(fix, &s, "u", client, 200);
    }
    assert_int_equal(fix->buckets.n_idle, TOKEN_BUCKETS_IDLE_MAX);
    assert_int_equal(fix->buckets.all.n,
                     TOKEN_BUCKETS_IDLE_MAX + 3); /* two in use, and the default */
    assert_int_equal(send(fix, &stays, "u", "stays", 0), 10000);
    assert_int_equal(send(fix, &s, "u", "29998", 0), 10000); /* a late one is remembered */
    assert_int_equal(send(fix, &s, "u", "0", 0), 0);
    quota_client_release(&fix->buckets, &stays);
    quota_client_release(&fix->buckets, &s);
}

static void long_client_ids_are_told_apart_by_their_beginning(void **state)
{
    struct fixture *fix = *state;
    struct quota_client a = { 0 }, b = { 0 }, c = { 0 };
    char name[TOKEN_BUCKET_NAME_MAX + 2] = { 0 };
    limit(fix, CLIENT, NULL, NULL, QUOTA_PRODUCED, 1000);
    memset(name, 'x', sizeof name - 1);
    assert_int_equal(send(fix, &a, "", name, 10000), 0);
    name[TOKEN_BUCKET_NAME_MAX] = 'y';
    assert_int_equal(send(fix, &b, "", name, 500), 500);
    name[TOKEN_BUCKET_NAME_MAX - 1] = 'y';
    assert_int_equal(send(fix, &c, "", name, 500), 0);
    quota_client_release(&fix->buckets, &a);
    quota_client_release(&fix->buckets, &b);
    quota_client_release(&fix->buckets, &c);
}

static void what_is_foreseen_is_not_used(void **state)
{
    struct fixture *fix = *state;
    const struct text u = text_of("u"), c = text_of("c");
    limit(fix, USER, NULL, NULL, QUOTA_MUTATIONS, 2);
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(
            quota_check(&fix->buckets, fix->quotas, QUOTA_MUTATIONS, u, c, 22, fix->now_ns),
            NS_PER_S);
    }
    assert_int_equal(
        quota_charge(&fix->buckets, fix->quotas, QUOTA_MUTATIONS, u, c, 20, fix->now_ns), 0);
    assert_int_equal(quota_check(&fix->buckets, fix->quotas, QUOTA_MUTATIONS, u, c, 2, fix->now_ns),
                     NS_PER_S);
}

/* Connections that come too soon do not count. */
static void addresses_connect_at_their_rate(void **state)
{
    struct fixture *fix = *state;
    struct cidr range;
    struct net_address from = { .port = 1 };
    struct buf metrics = { 0 };
    assert_true(cidr_parse(text_of("192.0.2.1"), &range));
    memcpy(from.ip, range.ip, sizeof from.ip);
    limit(fix, IP, NULL, NULL, QUOTA_CONNECTIONS, 1);
    unsigned n = 0;
    for (unsigned i = 0; i < 100; i++) {
        n += quota_charge_connection(&fix->buckets, fix->quotas, &from, fix->now_ns) == 0;
    }
    assert_int_equal(n, 11); /* the last one goes beyond */
    fix->now_ns += NS_PER_S;
    assert_int_equal(quota_charge_connection(&fix->buckets, fix->quotas, &from, fix->now_ns), 0);
    token_buckets_collect(&fix->buckets, NULL, fix->quotas, &metrics);
    buf_put_u8(&metrics, 0);
    assert_non_null(strstr((char *)metrics.data,
                           "chronikd_quota_connections_total{ip=\"<default>\","
                           "quota=\"connection_creation_rate\"} 12\n"));
    assert_null(strstr((char *)metrics.data, "192.0.2.1"));
    buf_release(&metrics);
}

int main(void)
{
#define FIXTURE_TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        FIXTURE_TEST(a_window_may_be_used_at_once_and_then_the_rate),
        FIXTURE_TEST(the_smallest_rate_bounds_the_largest_use),
        FIXTURE_TEST(those_under_one_name_share_and_those_of_a_default_do_not),
        FIXTURE_TEST(a_logged_in_client_uses_the_bucket_of_its_user),
        FIXTURE_TEST(a_new_rate_begins_anew_and_others_go_on),
        FIXTURE_TEST(client_ids_without_end_take_no_memory_without_end),
        FIXTURE_TEST(long_client_ids_are_told_apart_by_their_beginning),
        FIXTURE_TEST(what_is_foreseen_is_not_used),
        FIXTURE_TEST(addresses_connect_at_their_rate),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
