/* Calls through a relay with little bandwidth. The clock leaps, so no test waits for it. */
#include "fake_broker.h"

#include "../../support/leap.h"

#include <arpa/inet.h>
#include <chronik/client/client.h>
#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

enum { TIMEOUT_MS = 2000, TICK_MS = 20, TICK_BYTES = 1024 };

static struct {
    struct fakes fakes;
    struct client *client;
    struct arena arena;
    struct timer tick;
    int listener, to_client, to_broker;
    size_t response_bytes; /* for each tick */
    uint64_t cut_ns;       /* nothing passes from then on */
    uint64_t took_ms;      /* the last call */
} f;

static void relay_bytes(int from, int to, size_t max)
{
    char bytes[TICK_BYTES];
    ssize_t len = recv(from, bytes, max, MSG_DONTWAIT);
    if (len > 0) {
        assert_int_equal(send(to, bytes, (size_t)len, MSG_NOSIGNAL), len);
    }
}

static void relay_tick(struct timer *timer)
{
    if (f.to_client < 0) {
        f.to_client = accept(f.listener, NULL, NULL);
    } else if (loop_now_ns(f.fakes.loop) < f.cut_ns) {
        relay_bytes(f.to_client, f.to_broker, TICK_BYTES);
        relay_bytes(f.to_broker, f.to_client, f.response_bytes);
    }
    timer_set_in(timer, TICK_MS * NS_PER_MS);
}

static int ask(const struct wire_api *api, const void *request)
{
    struct client_call call = {
        .api = api, .request = request, .node = CLIENT_ANY, .arena = &f.arena
    };
    client_begin(f.client, &call);
    client_wait(f.client);
    f.took_ms = (loop_now_ns(f.fakes.loop) - call.began_ns) / NS_PER_MS;
    return call.error;
}

static int set_up(void **state)
{
    struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } };
    socklen_t len = sizeof address;
    struct fake *fake = f.fakes.of;
    (void)state;
    f.fakes = (struct fakes){ .loop = leap_loop_new(), .n = 1 };
    fake->all = &f.fakes;
    assert_int_equal(
        listener_open(f.fakes.loop, "127.0.0.1", 0, fake_accepted, fake, &fake->listener), 0);

    f.listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    assert_int_equal(setsockopt(f.listener, SOL_SOCKET, SO_RCVBUF, &(int){ 8192 }, sizeof(int)), 0);
    assert_int_equal(bind(f.listener, (struct sockaddr *)&address, len), 0);
    assert_int_equal(listen(f.listener, 1), 0);
    assert_int_equal(getsockname(f.listener, (struct sockaddr *)&address, &len), 0);
    arena_init(&f.arena, MIB(1));
    const struct client_options options = {
        .bootstrap = arena_printf(&f.arena, "127.0.0.1:%u", ntohs(address.sin_port)),
        .name = "test",
        .timeout_ms = TIMEOUT_MS,
    };
    assert_int_equal(client_new(f.fakes.loop, &options, &f.client), 0);

    address.sin_port = htons(fake_port(fake));
    f.to_broker = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(f.to_broker, (struct sockaddr *)&address, len), 0);
    f.to_client = -1;
    f.response_bytes = TICK_BYTES;
    f.cut_ns = UINT64_MAX;
    timer_init(&f.tick, f.fakes.loop, relay_tick);
    relay_tick(&f.tick);
    return ask(&wire_list_groups, &list_groups_request_default);
}

static int tear_down(void **state)
{
    (void)state;
    timer_cancel(&f.tick);
    client_free(f.client);
    close(f.listener);
    close(f.to_client);
    close(f.to_broker);
    fakes_release(&f.fakes);
    arena_release(&f.arena);
    return 0;
}

static void assert_only_silence_times_out(const struct wire_api *api, const void *request)
{
    assert_int_equal(ask(api, request), 0);
    assert_true(f.took_ms > 2 * TIMEOUT_MS);
    f.cut_ns = loop_now_ns(f.fakes.loop) + TIMEOUT_MS * NS_PER_MS;
    assert_int_equal(ask(api, request), -ETIMEDOUT);
    assert_in_range(f.took_ms, TIMEOUT_MS * 3 / 2, TIMEOUT_MS * 5 / 2);
}

static void a_slow_response_times_out_only_when_it_stops(void **state)
{
    (void)state;
    f.response_bytes = 2;
    assert_only_silence_times_out(&wire_api_versions, &api_versions_request_default);
}

static void a_slow_request_times_out_only_when_it_stops(void **state)
{
    static const uint8_t BYTES[256 * TICK_BYTES];
    const struct sasl_authenticate_request request = { .auth_bytes =
                                                           bytes_of(BYTES, sizeof BYTES) };
    (void)state;
    assert_only_silence_times_out(&wire_sasl_authenticate, &request);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_slow_response_times_out_only_when_it_stops),
        TEST(a_slow_request_times_out_only_when_it_stops),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
