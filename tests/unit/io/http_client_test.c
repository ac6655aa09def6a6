/* The HTTP client, against the HTTP server on the same loop. */
#include "io_test.h"

#include <chronik/http/server.h>
#include <chronik/io/http_client.h>
#include <chronik/io/net.h>
#include <chronik/io/timer.h>
#include <errno.h>

enum { BODY_LEN = 1 << 20, CALLS = 8 };

static struct {
    struct loop *loop;
    struct wait wait;
    struct http_server *server;
    struct http_client *client;
    char *url;
    uint8_t *body;
    struct http_call calls[CALLS];
    struct http_request *held; /* the request that is not answered */
    bool holds, frees;
    int error;
    unsigned n_done;
    struct stream *slow; /* of the server that responds slowly */
    struct timer slow_timer;
    size_t slow_sent;
} f;

static void echo(void *arg, struct http_request *request)
{
    struct http_reply reply = { .status = 201 };
    (void)arg;
    assert_string_equal(request->method, "PUT");
    assert_true(text_is(http_header(request, "x-test"), "yes"));
    if (f.holds) {
        f.held = request;
        happened(&f.wait);
        return;
    }
    buf_put(&reply.body, request->body.data, request->body.len);
    http_respond(request, &reply);
}

static void done(struct http_call *call, struct http_response *response)
{
    f.n_done++;
    f.error = response->error;
    if (response->error == 0) {
        assert_int_equal(response->status, 201);
        assert_true(bytes_equal(buf_bytes(&response->body), call->body));
    }
    if (f.frees) {
        http_client_free(f.client);
        f.client = NULL;
    }
    happened(&f.wait);
}

static void send_calls(unsigned n, size_t max_bytes, unsigned n_events)
{
    for (unsigned i = 0; i < n; i++) {
        f.calls[i] = (struct http_call){ .method = "PUT",
                                         .url = f.url,
                                         .headers = "x-test:yes\n",
                                         .body = bytes_of(f.body, BODY_LEN >> (3 * i)),
                                         .max_bytes = max_bytes,
                                         .done = done };
        http_client_send(f.client, &f.calls[i]);
    }
    wait_for(&f.wait, f.loop, n_events);
    loop_run(f.loop);
}

static int set_up(void **state)
{
    const struct http_client_options options = { .timeout_ms = 600000 };
    struct buf why = { 0 };
    (void)state;
    memset(&f, 0, sizeof f);
    f.loop = new_loop();
    f.body = mem_alloc(BODY_LEN);
    loop_random(f.loop, f.body, BODY_LEN);
    assert_int_equal(http_serve(f.loop, "127.0.0.1", 0, BODY_LEN, echo, NULL, &f.server), 0);
    f.url = mem_sprintf("http://127.0.0.1:%u/", http_port(f.server));
    return http_client_new(f.loop, &options, &why, &f.client);
}

static int tear_down(void **state)
{
    (void)state;
    http_client_free(f.client);
    http_close(f.server);
    loop_free(f.loop);
    free(f.url);
    free(f.body);
    return 0;
}

static void bodies_of_any_length_go_both_ways(void **state)
{
    (void)state;
    send_calls(CALLS, BODY_LEN, CALLS);
    assert_int_equal(f.n_done, CALLS);
    assert_int_equal(f.error, 0);
}

static void a_response_over_the_limit_is_an_error(void **state)
{
    (void)state;
    send_calls(1, BODY_LEN - 1, 1);
    assert_int_equal(f.error, -EMSGSIZE);
}

static void a_call_in_flight_is_abandoned(void **state)
{
    (void)state;
    f.holds = true;
    send_calls(1, BODY_LEN, 1);
    http_client_free(f.client);
    f.client = NULL;
    http_respond(f.held, &(struct http_reply){ 0 });
    assert_int_equal(f.n_done, 0);
}

static void a_callback_may_free_the_client(void **state)
{
    (void)state;
    f.frees = true;
    send_calls(CALLS, BODY_LEN, 1);
    assert_int_equal(f.n_done, 1);
}

/* Sends the body in 64 pieces, over more than six seconds. */
static void slow_send(struct timer *timer)
{
    static const char HEAD[] =
        "HTTP/1.1 201 Created\r\nContent-Length: 1048576\r\nConnection: close\r\n\r\n";
    struct chain out = { 0 };
    if (f.slow_sent == 0) {
        chain_put(&out, HEAD, strlen(HEAD));
    }
    chain_put(&out, f.body + f.slow_sent, BODY_LEN / 64);
    stream_send(f.slow, &out);
    f.slow_sent += BODY_LEN / 64;
    if (f.slow_sent < BODY_LEN) {
        timer_set_in(timer, 100 * NS_PER_MS);
    }
}

static void slow_data(struct stream *stream, struct bytes data)
{
    (void)data;
    if (f.slow == NULL) {
        f.slow = stream;
        timer_set_in(&f.slow_timer, 100 * NS_PER_MS);
    }
}

static void slow_closed(struct stream *stream, int error)
{
    (void)stream, (void)error;
    timer_cancel(&f.slow_timer);
    happened(&f.wait);
}

static void slow_accepted(void *arg, struct stream *stream)
{
    static const struct stream_handler HANDLER = { .data = slow_data, .closed = slow_closed };
    stream_start(stream, &HANDLER, arg);
}

static void a_transfer_that_advances_may_take_many_timeouts(void **state)
{
    const struct http_client_options options = { .timeout_ms = 200, .keeps_priority = true };
    struct buf why = { 0 };
    struct listener *listener;
    (void)state;
    http_client_free(f.client);
    assert_int_equal(http_client_new(f.loop, &options, &why, &f.client), 0);
    assert_int_equal(listener_open(f.loop, "127.0.0.1", 0, slow_accepted, NULL, &listener), 0);
    timer_init(&f.slow_timer, f.loop, slow_send);
    free(f.url);
    f.url = mem_sprintf("http://127.0.0.1:%u/", listener_port(listener));
    send_calls(1, BODY_LEN, 2);
    listener_close(listener);
    assert_int_equal(f.error, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(bodies_of_any_length_go_both_ways),
        TEST(a_response_over_the_limit_is_an_error),
        TEST(a_call_in_flight_is_abandoned),
        TEST(a_callback_may_free_the_client),
        TEST(a_transfer_that_advances_may_take_many_timeouts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
