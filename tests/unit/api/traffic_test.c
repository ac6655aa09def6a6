/* Rates of connections, and which of them hammer. */
#include "../../support/test.h"

#include <chronik/api/api.h>
#include <math.h>

enum { METADATA = 3, OFFSET_COMMIT = 8, FRAME_BYTES = 96, REPLY_BYTES = 10 };

struct fixture {
    struct loop *loop;
    struct api api;
    struct api_connection connection;
    uint64_t now_ns;
};

static int set_up(void **state)
{
    struct fixture *f = *state = mem_zalloc(sizeof *f);
    assert_int_equal(loop_new(LOOP_THREADS, &f->loop), 0);
    f->now_ns = loop_now_ns(f->loop);
    connections_init(&f->api.connections, f->loop, 0, 0);
    connections_add(&f->api.connections, &f->connection, &(struct net_address){ .port = 1 },
                    "PLAINTEXT", f->now_ns);
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    connections_remove(&f->api.connections, &f->connection, f->now_ns);
    connections_release(&f->api.connections);
    loop_free(f->loop);
    free(f);
    return 0;
}

static void send_for(struct fixture *f, unsigned seconds, int16_t key, unsigned per_s)
{
    const struct request request = { .api = &f->api,
                                     .entry = api_find(key),
                                     .header = { .api_key = key, .client_id = text_of("app") },
                                     .frame_bytes = FRAME_BYTES };
    for (unsigned i = 0; i < seconds * per_s; i++) {
        connection_count(&f->connection, &request, REPLY_BYTES, f->now_ns);
        f->now_ns += NS_PER_S / per_s;
    }
}

static void rates_follow_the_last_ten_seconds_and_totals_stay(void **state)
{
    struct fixture *f = *state;
    struct traffic_window *traffic = &f->connection.traffic;
    send_for(f, 2, METADATA, 100);
    assert_int_equal(lround(traffic_rates(traffic, f->now_ns).requests), 100);
    send_for(f, 11, METADATA, 10);
    struct traffic_rates rates = traffic_rates(traffic, f->now_ns);
    assert_int_equal(lround(rates.requests), 10);
    assert_int_equal(lround(rates.bytes_in), 10 * (FRAME_BYTES + FRAME_PREFIX));
    assert_int_equal(lround(rates.bytes_out), 10 * REPLY_BYTES);
    assert_true(traffic_rates(traffic, f->now_ns + 10 * NS_PER_S).requests == 0);
    assert_int_equal(traffic_totals(traffic).requests, 310);
    assert_string_equal(f->connection.client_id, "app");
}

static void only_many_requests_without_data_are_hammering(void **state)
{
    struct fixture *f = *state;
    struct connections *all = &f->api.connections;
    struct api_connection *worst;
    send_for(f, 11, METADATA, 100);
    assert_int_equal(connections_hammering(all, f->now_ns, &worst), 0);
    send_for(f, 11, OFFSET_COMMIT, 2000);
    assert_int_equal(connections_hammering(all, f->now_ns, &worst), 0);
    send_for(f, 11, METADATA, 2000);
    assert_int_equal(connections_hammering(all, f->now_ns, &worst), 1);
    assert_ptr_equal(worst, &f->connection);
    assert_int_equal(connections_hammering(all, f->now_ns + 10 * NS_PER_S, &worst), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(rates_follow_the_last_ten_seconds_and_totals_stay, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(only_many_requests_without_data_are_hammering, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
