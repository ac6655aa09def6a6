/* Streams whose bytes are moved by network threads, plain and with TLS; and when that happens. */
#include "tls_test.h"

#include "io/net/internal.h"

#include <chronik/io/timer.h>
#include <fcntl.h>

enum { LEN = 3 * 1000 * 1000, FRAME = 300 * 1000 };

/* While `holding`, the next hand-over does not reach its thread until release(). */
static struct {
    bool holding;
    struct job *job;
    void (*run)(struct job *job), (*done)(struct job *job);
} held;

__typeof__(offload_start) __real_offload_start, __wrap_offload_start;

void __wrap_offload_start(struct loop *loop, struct job *job, void (*run)(struct job *job),
                          void (*done)(struct job *job))
{
    if (!held.holding) {
        __real_offload_start(loop, job, run, done);
        return;
    }
    assert_null(held.job); /* one at a time */
    held.job = job;
    held.run = run;
    held.done = done;
    loop_stop(loop);
}

static void run_until_held(struct net *net)
{
    held.holding = true;
    while (held.job == NULL) {
        loop_run(net->loop);
    }
}

static void release(struct net *net)
{
    held.holding = false;
    offload_start(net->loop, held.job, held.run, held.done);
    held.job = NULL;
}

static void stop(struct timer *timer)
{
    loop_stop(timer->loop);
}

static void run_turns(struct net *net, unsigned n)
{
    struct timer timer;
    timer_init(&timer, net->loop, stop);
    for (unsigned i = 0; i < n; i++) {
        timer_set_in(&timer, NS_PER_MS);
        loop_run(net->loop);
    }
    timer_cancel(&timer);
}

/* The server reads frames of FRAME bytes into a buffer, as a broker does. */
static uint8_t frame[FRAME];

static uint8_t *frame_room(struct stream *stream, size_t *ret_len)
{
    const struct end *end = stream_owner(stream);
    *ret_len = FRAME - end->n_got % FRAME;
    return frame + end->n_got % FRAME;
}

static const struct stream_handler SERVER_HANDLER = {
    .room = frame_room,
    .data = end_data,
    .drained = end_drained,
    .is_budgeted = true,
    .closed = end_closed,
};

static struct net *connect_offloaded(void **state)
{
    struct net *net = net_new_with(*state);
    loop_reserve_threads(net->loop, NULL, 0, 2);
    net_connect(net);
    offload_configure(net->loop, 2, true);
    net->server.stream->handler = &SERVER_HANDLER;
    return net;
}

static void bytes_arrive_whole_and_in_order_both_ways(void **state)
{
    struct net *net = connect_offloaded(state);
    uint8_t *data = pattern(LEN);
    int small = 30000;
    setsockopt(net->server.stream->fd, SOL_SOCKET, SO_SNDBUF, &small, sizeof small);
    net->server.echo = true;
    end_send(&net->client, data, LEN);
    while (net->server.n_got < LEN && net->server.closed + net->client.closed == 0) {
        run_turns(net, 1);
    }
    assert_int_equal(net->server.closed, 0);
    stream_close_after_flush(net->server.stream);
    run_until(net, &net->client.closed, 1);
    assert_int_equal(net->client.n_got, LEN);
    assert_memory_equal(net->client.got.data, data, LEN);
    assert_true(offload_stats(net->loop)->thread_bytes > LEN);
    free(data);
    net_free(net);
}

static void the_queue_grows_and_input_waits_during_a_hand_over(void **state)
{
    struct net *net = connect_offloaded(state);
    uint8_t *data = pattern(LEN);
    end_send(&net->server, data, LEN / 3);
    run_until_held(net);
    end_send(&net->server, data + LEN / 3, LEN - LEN / 3);
    end_send(&net->client, "request", 7);
    run_turns(net, 5);
    assert_int_equal(net->client.n_got + net->server.n_got, 0);
    release(net);
    stream_close_after_flush(net->server.stream);
    run_until(net, &net->client.closed, 1);
    assert_int_equal(net->client.n_got, LEN);
    assert_memory_equal(net->client.got.data, data, LEN);
    free(data);
    net_free(net);
}

static void a_stream_keeps_its_descriptor_and_its_queue_until_the_thread_is_back(void **state)
{
    struct net *net = connect_offloaded(state);
    struct blob *blob = blob_new(FRAME);
    struct chain chain = { 0 };
    int fd = net->server.stream->fd;
    memset(blob->data, 1, FRAME);
    chain_add(&chain, blob, bytes_of(blob->data, FRAME));
    stream_send(net->server.stream, &chain);
    run_until_held(net);
    stream_close(net->server.stream);
    run_turns(net, 3);
    assert_int_equal(net->server.closed, 0);
    assert_int_equal(blob->refs, 2);
    assert_true(fcntl(fd, F_GETFD) >= 0);
    release(net);
    run_until(net, &net->server.closed, 1);
    assert_int_equal(blob->refs, 1);
    blob_unref(blob);
    net_free(net);
}

static void the_owners_buffer_is_in_use_until_the_thread_is_back(void **state)
{
    struct net *net = connect_offloaded(state);
    end_send(&net->client, "abc", 3);
    run_until_held(net);
    stream_close(net->server.stream);
    run_turns(net, 3);
    assert_int_equal(net->server.closed, 0);
    release(net);
    run_until(net, &net->server.closed, 1);
    assert_int_equal(net->server.n_got, 0);
    net_free(net);
}

static void what_is_received_during_a_pause_waits_for_its_end(void **state)
{
    struct net *net = connect_offloaded(state);
    uint8_t *data = pattern(LEN);
    end_send(&net->client, data, LEN);
    run_until_held(net);
    stream_pause(net->server.stream);
    release(net);
    end_send(&net->server, data, LEN);
    run_until_got(&net->client, LEN);
    assert_int_equal(net->server.n_got, 0);
    stream_resume(net->server.stream);
    run_until_got(&net->server, LEN);
    assert_memory_equal(net->server.got.data, data, LEN);
    free(data);
    net_free(net);
}

static void a_client_that_does_not_read_holds_no_thread(void **state)
{
    struct net *net = connect_offloaded(state);
    uint8_t *data = pattern(LEN);
    stream_pause(net->client.stream);
    while (!net->server.stream->blocked) {
        end_send(&net->server, data, LEN);
        run_turns(net, 1);
    }
    assert_null(net->server.stream->handover);
    assert_int_equal(net->loop->pool.running[LANE_NETWORK], 0);
    free(data);
    net_free(net);
}

static void a_client_that_leaves_within_a_frame_ends_the_stream(void **state)
{
    struct net *net = connect_offloaded(state);
    end_send(&net->client, "abc", 3);
    run_until_got(&net->server, 3);
    shutdown(net->client.stream->fd, SHUT_WR);
    run_until_held(net);
    release(net);
    held.holding = true;
    while (net->server.closed == 0) {
        run_turns(net, 1);
        assert_null(held.job); /* it would find the end again, for ever */
    }
    held.holding = false;
    net_free(net);
}

static void a_damaged_tls_record_ends_the_stream(void **state)
{
    static const uint8_t DAMAGED[5 + 32] = { 23, 3, 3, 0, 32 };
    struct net *net = connect_offloaded(state);
    run_turns(net, 3);
    assert_int_equal(send(net->client.stream->fd, DAMAGED, sizeof DAMAGED, 0), sizeof DAMAGED);
    run_until_held(net);
    release(net);
    run_until(net, &net->server.closed, 1);
    assert_int_equal(net->server.n_got, 0);
    net_free(net);
}

/* Ends a window in which the loop was busy for `percent` of the time. Returns the decision for the
 * next one. */
static bool is_due_after(struct loop *loop, unsigned n_clients, unsigned percent)
{
    static const char CLIENTS[2];
    uint64_t end_ns = loop->offload.window_ns + 10 * NS_PER_MS;
    for (unsigned i = 0; i < 4; i++) {
        offload_is_due(loop, &CLIENTS[i % n_clients], OFFLOAD_BYTES_MIN);
    }
    offload_turn_ended(loop, end_ns - percent * NS_PER_MS / 10, end_ns);
    return offload_is_due(loop, NULL, OFFLOAD_BYTES_MIN);
}

static void only_a_busy_loop_with_several_clients_and_spare_processors_hands_over(void **state)
{
    struct loop *loop = new_loop();
    (void)state;
    offload_configure(loop, 8, false);
    assert_false(is_due_after(loop, 2, 90));
    loop_reserve_threads(loop, NULL, 0, 2);
    offload_configure(loop, 8, false);
    assert_int_equal(offload_stats(loop)->threads, 2);
    assert_false(is_due_after(loop, 1, 90));
    assert_false(is_due_after(loop, 2, 40));
    assert_true(is_due_after(loop, 2, 60));
    assert_false(offload_is_due(loop, NULL, OFFLOAD_BYTES_MIN - 1));
    loop_free(loop);
}

static struct net_tls tls;

#define PLAIN_AND_TLS(test) cmocka_unit_test(test), cmocka_unit_test_prestate(test, &tls)

int main(void)
{
    const struct CMUnitTest tests[] = {
        PLAIN_AND_TLS(bytes_arrive_whole_and_in_order_both_ways),
        PLAIN_AND_TLS(the_queue_grows_and_input_waits_during_a_hand_over),
        PLAIN_AND_TLS(a_stream_keeps_its_descriptor_and_its_queue_until_the_thread_is_back),
        PLAIN_AND_TLS(the_owners_buffer_is_in_use_until_the_thread_is_back),
        PLAIN_AND_TLS(what_is_received_during_a_pause_waits_for_its_end),
        PLAIN_AND_TLS(a_client_that_does_not_read_holds_no_thread),
        PLAIN_AND_TLS(a_client_that_leaves_within_a_frame_ends_the_stream),
        cmocka_unit_test_prestate(a_damaged_tls_record_ends_the_stream, &tls),
        cmocka_unit_test(only_a_busy_loop_with_several_clients_and_spare_processors_hands_over),
    };
    struct made made = make(&(struct wish){ .name = "x", .names = "DNS:localhost,IP:127.0.0.1" });
    tls = net_tls_of(&made, &made);
    made_free(&made);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    net_tls_release(&tls);
    return failed;
}
