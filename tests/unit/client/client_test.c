/* Calls to brokers that answer, refuse, hang up, keep silent, or are no brokers. */
#include "fake_broker.h"

#include <arpa/inet.h>
#include <chronik/client/client.h>
#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PATIENT_MS = 60000, SHORT_MS = 30 };

struct fixture {
    struct fakes fakes;
    struct client *client;
    struct arena arena;
};

/* The client begins with the brokers, or with `bootstrap`, in which %u is the first one's port. */
static void begin(struct fixture *fx, unsigned n, const char *bootstrap, unsigned timeout_ms)
{
    fakes_init(&fx->fakes, n);
    arena_init(&fx->arena, MIB(1));
    char *text = mem_sprintf(bootstrap ? bootstrap : "127.0.0.1:%u", fake_port(fx->fakes.of));
    const struct client_options options = {
        .bootstrap = text_of(text),
        .name = "test",
        .timeout_ms = timeout_ms,
    };
    assert_int_equal(client_new(fx->fakes.loop, &options, &fx->client), 0);
    free(text);
}

static void end(struct fixture *fx)
{
    client_free(fx->client);
    fakes_release(&fx->fakes);
    arena_release(&fx->arena);
}

static struct client_call ask(struct fixture *fx, const struct wire_api *api, int32_t node)
{
    struct client_call call = {
        .api = api,
        .request = api->request->defaults,
        .node = node,
        .arena = &fx->arena,
    };
    client_begin(fx->client, &call);
    client_wait(fx->client);
    return call;
}

/* ---- versions ---------------------------------------------------------------------------------*/

static void the_newest_version_that_both_know_is_used(void **state)
{
    (void)state;
    struct fixture s;
    begin(&s, 1, NULL, PATIENT_MS);
    s.fakes.of->newest[wire_metadata.key] = 7;
    struct client_call call = ask(&s, &wire_metadata, CLIENT_ANY);
    assert_int_equal(call.error, 0);
    assert_int_equal(call.version, 7);
    assert_int_equal(s.fakes.of->version[wire_metadata.key], 7);
    assert_int_equal(((struct metadata_response *)call.response)->n_brokers, 1);
    assert_int_equal(ask(&s, &wire_list_groups, CLIENT_ANY).version, wire_list_groups.max_version);
    assert_int_equal(s.fakes.of->n_asked[wire_api_versions.key], 1);
    end(&s);
}

static void an_old_broker_gets_its_own_version(void **state)
{
    (void)state;
    struct fixture s;
    begin(&s, 1, NULL, PATIENT_MS);
    s.fakes.of->is_old = true;
    assert_int_equal(ask(&s, &wire_metadata, CLIENT_ANY).error, 0);
    assert_int_equal(s.fakes.of->n_asked[wire_api_versions.key], 2);
    assert_int_equal(s.fakes.of->version[wire_api_versions.key], 0);
    end(&s);
}

static void an_unsupported_request_is_not_sent(void **state)
{
    (void)state;
    struct fixture s;
    begin(&s, 1, NULL, PATIENT_MS);
    s.fakes.of->newest[wire_update_features.key] = -1;
    s.fakes.of->newest[wire_create_topics.key] = 3;
    assert_int_equal(ask(&s, &wire_update_features, CLIENT_ANY).error, -EPROTONOSUPPORT);
    struct client_call call = {
        .api = &wire_create_topics,
        .request = &create_topics_request_default,
        .min_version = 4,
        .node = CLIENT_ANY,
        .arena = &s.arena,
    };
    client_begin(s.client, &call);
    client_wait(s.client);
    assert_int_equal(call.error, -EPROTONOSUPPORT);
    assert_false(call.is_in_doubt);
    assert_int_equal(s.fakes.of->n_asked[wire_create_topics.key], 0);
    end(&s);
}

static void a_null_that_the_request_forbids_is_not_sent(void **state)
{
    (void)state;
    struct fixture s;
    struct text name = TEXT_NULL;
    const struct describe_groups_request requests[] = { { .groups = &name, .n_groups = 1 },
                                                        { .n_groups = -1 } };
    begin(&s, 1, NULL, PATIENT_MS);
    for (size_t i = 0; i < countof(requests); i++) {
        struct client_call call = {
            .api = &wire_describe_groups,
            .request = &requests[i],
            .node = CLIENT_ANY,
            .arena = &s.arena,
        };
        client_begin(s.client, &call);
        client_wait(s.client);
        assert_int_equal(call.error, -ENODATA);
    }
    assert_int_equal(s.fakes.of->n_asked[wire_describe_groups.key], 0);
    end(&s);
}

/* ---- whom to ask ------------------------------------------------------------------------------*/

/* A port that is taken, and refuses connections. */
static int refusing_port(uint16_t *ret_port)
{
    struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } };
    socklen_t len = sizeof at;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&at, len), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &len), 0);
    *ret_port = ntohs(at.sin_port);
    return fd;
}

static void a_broker_that_refuses_is_passed_over(void **state)
{
    (void)state;
    struct fixture s;
    uint16_t port;
    int fd = refusing_port(&port);
    char *both = mem_sprintf("127.0.0.1:%u, PLAINTEXT://127.0.0.1:%%u", port);
    begin(&s, 1, both, PATIENT_MS);
    assert_int_equal(ask(&s, &wire_list_groups, CLIENT_ANY).error, 0);
    assert_int_equal(client_node_at(s.client, 0)->error, -ECONNREFUSED);
    end(&s);
    free(both);
    close(fd);
}

static void a_call_fails_at_once_if_every_broker_refuses(void **state)
{
    (void)state;
    struct fixture s;
    uint16_t port;
    int fd = refusing_port(&port);
    char *one = mem_sprintf("127.0.0.1:%u", port);
    begin(&s, 1, one, PATIENT_MS);
    assert_int_equal(ask(&s, &wire_metadata, CLIENT_ANY).error, -ECONNREFUSED);
    assert_int_equal(ask(&s, &wire_metadata, 1).error, -ECONNREFUSED);
    end(&s);
    free(one);
    close(fd);
}

static void a_certain_node_is_found_by_its_id(void **state)
{
    (void)state;
    struct fixture s;
    begin(&s, 3, NULL, PATIENT_MS);
    struct client_call call = ask(&s, &wire_describe_log_dirs, 3);
    assert_int_equal(call.error, 0);
    assert_int_equal(call.from, 3);
    assert_int_equal(s.fakes.of[2].n_asked[wire_describe_log_dirs.key], 1);
    assert_int_equal(ask(&s, &wire_describe_log_dirs, 4).error, -ENXIO);
    /* The address that was given is that of node 1: one connection serves both. */
    assert_int_equal(ask(&s, &wire_describe_log_dirs, 1).error, 0);
    assert_int_equal(s.fakes.of->n_asked[wire_api_versions.key], 1);
    end(&s);
}

static void a_change_follows_the_controller(void **state)
{
    (void)state;
    struct fixture s;
    begin(&s, 3, NULL, PATIENT_MS);
    s.fakes.controller = 2;
    s.fakes.of[0].refusal = s.fakes.of[1].refusal = KAFKA_NOT_CONTROLLER;
    s.fakes.of[0].n_refusals = s.fakes.of[1].n_refusals = 1;
    struct client_call call = ask(&s, &wire_create_topics, CLIENT_CONTROLLER);
    assert_int_equal(call.error, 0);
    assert_int_equal(call.from, 2);
    assert_int_equal(((struct create_topics_response *)call.response)->topics->error, KAFKA_NONE);
    assert_int_equal(s.fakes.of[0].n_asked[wire_create_topics.key], 1);
    assert_int_equal(s.fakes.of[1].n_asked[wire_create_topics.key], 2);
    end(&s);
}

/* ---- subjects ---------------------------------------------------------------------------------*/

static struct client_call heartbeat_for(struct fixture *fx, int32_t node)
{
    return (struct client_call){ .api = &wire_heartbeat,
                                 .request = &heartbeat_request_default,
                                 .node = node,
                                 .subject = client_group(text_of("g")),
                                 .arena = &fx->arena };
}

static struct client_call ask_coordinator(struct fixture *fx, int32_t node)
{
    struct client_call call = heartbeat_for(fx, node);
    client_begin(fx->client, &call);
    client_wait(fx->client);
    return call;
}

static void expect_heartbeat(struct client_call call, int32_t node, int16_t error)
{
    assert_int_equal(call.error, 0);
    assert_int_equal(call.node, node);
    assert_int_equal(call.refusal, error);
    assert_int_equal(((struct heartbeat_response *)call.response)->error, error);
}

static void a_call_finds_and_follows_its_coordinator(void **state)
{
    (void)state;
    struct fixture s;
    begin(&s, 3, NULL, PATIENT_MS);
    unsigned *n_lookups = &s.fakes.of->n_asked[wire_find_coordinator.key];
    s.fakes.coordinator = 2;
    s.fakes.of->refusal = KAFKA_COORDINATOR_NOT_AVAILABLE;
    s.fakes.of->n_refusals = 1;
    expect_heartbeat(ask_coordinator(&s, -1), 2, KAFKA_NONE);
    expect_heartbeat(ask_coordinator(&s, 2), 2, KAFKA_NONE);
    assert_int_equal(*n_lookups, 2);
    s.fakes.coordinator = 3;
    s.fakes.of->n_stale = 2;
    struct client_call call = ask_coordinator(&s, 2);
    expect_heartbeat(call, 3, KAFKA_NONE);
    assert_true(call.is_redirected);
    assert_int_equal(s.fakes.of->n_asked[wire_heartbeat.key], 2);
    expect_heartbeat(ask_coordinator(&s, 4), 3, KAFKA_NONE); /* node 4 has left the cluster */
    s.fakes.of->n_stale = 1000;
    expect_heartbeat(ask_coordinator(&s, 1), 1, KAFKA_NOT_COORDINATOR);
    assert_true(s.fakes.of->n_stale > 980);
    end(&s);
}

struct late_timer {
    struct timer timer;
    struct client_call call;
};

static void expire_in_the_pause(struct timer *timer)
{
    struct late_timer *late = container_of(timer, struct late_timer, timer);
    if (late->call.refusal != KAFKA_NONE) {
        late->call.deadline_ns = 0;
    } else {
        timer_set_in(timer, NS_PER_MS);
    }
}

static void a_pause_that_outlasts_the_timeout_leaves_the_refusal(void **state)
{
    (void)state;
    struct fixture s;
    begin(&s, 2, NULL, PATIENT_MS);
    s.fakes.coordinator = 1;
    struct late_timer late = { .call = heartbeat_for(&s, 2) };
    timer_init(&late.timer, s.fakes.loop, expire_in_the_pause);
    timer_set_in(&late.timer, 0);
    client_begin(s.client, &late.call);
    client_wait(s.client);
    timer_cancel(&late.timer);
    expect_heartbeat(late.call, 2, KAFKA_NOT_COORDINATOR);
    end(&s);
}

static void a_failed_lookup_ends_the_call(void **state)
{
    (void)state;
    struct fixture s;
    begin(&s, 2, NULL, PATIENT_MS);
    expect_heartbeat(ask_coordinator(&s, 2), 2, KAFKA_NOT_COORDINATOR);
    assert_int_equal(s.fakes.of->n_asked[wire_find_coordinator.key], 1);
    s.fakes.coordinator = 2;
    s.fakes.of->refusal = KAFKA_GROUP_AUTHORIZATION_FAILED;
    s.fakes.of->n_refusals = 1;
    struct client_call call = ask_coordinator(&s, -1);
    assert_int_equal(call.error, -ENXIO);
    assert_int_equal(call.refusal, KAFKA_GROUP_AUTHORIZATION_FAILED);
    assert_false(call.is_in_doubt);
    end(&s);
}

static void an_unreachable_coordinator_is_left_only_for_a_successor(void **state)
{
    (void)state;
    struct fixture s;
    begin(&s, 3, NULL, PATIENT_MS);
    s.fakes.of->newest[wire_find_coordinator.key] = 3; /* without the list of keys */
    s.fakes.coordinator = 2;
    s.fakes.of[1].speaks_http = true;
    assert_int_equal(ask_coordinator(&s, 2).error, -EPROTO);
    s.fakes.coordinator = 3;
    expect_heartbeat(ask_coordinator(&s, 2), 3, KAFKA_NONE);
    /* A change that may have arrived is not sent again. */
    s.fakes.of[2].hangs_up[wire_heartbeat.key] = 1;
    s.fakes.coordinator = 1;
    assert_true(ask_coordinator(&s, 3).is_in_doubt);
    assert_int_equal(s.fakes.of->n_asked[wire_heartbeat.key], 0);
    end(&s);
}

static void a_call_finds_and_follows_its_leader(void **state)
{
    (void)state;
    struct fixture s;
    begin(&s, 3, NULL, PATIENT_MS);
    struct fetch_request_partition wanted = fetch_request_partition_default;
    struct fetch_request_topic topic = { .name = text_of("orders"),
                                         .partitions = &wanted,
                                         .n_partitions = 1 };
    struct fetch_request request = fetch_request_default;
    request.topics = &topic;
    request.n_topics = 1;
    struct client_call call = { .api = &wire_fetch,
                                .request = &request,
                                .node = -1,
                                .subject = { CLIENT_PARTITION, topic.name, 0 },
                                .arena = &s.arena };
    for (int32_t leader = 2; leader <= 3; leader++) {
        s.fakes.logs.of->leader = leader;
        client_begin(s.client, &call);
        client_wait(s.client);
        assert_int_equal(call.error, 0);
        assert_int_equal(call.node, leader);
        assert_int_equal(((struct fetch_response *)call.response)->topics->partitions->error,
                         KAFKA_NONE);
    }
    s.fakes.logs.of->leader = call.node = -1;
    client_begin(s.client, &call);
    client_wait(s.client);
    assert_int_equal(call.error, -ENXIO);
    assert_int_equal(call.refusal, KAFKA_LEADER_NOT_AVAILABLE);
    end(&s);
}

static void a_lookup_ends_with_its_client(void **state)
{
    (void)state;
    struct fixture s;
    begin(&s, 1, NULL, PATIENT_MS);
    struct client *aborted = client_clone(s.client, PATIENT_MS);
    struct client_call call = heartbeat_for(&s, -1), dropped = call;
    client_begin(aborted, &dropped);
    client_abort(aborted);
    assert_int_equal(ask(&s, &wire_metadata, CLIENT_ANY).error, 0);
    client_begin(s.client, &call);
    end(&s);
    assert_int_equal(call.error, -ECANCELED);
}

/* ---- what goes wrong --------------------------------------------------------------------------*/

static void reads_are_retried_and_changes_are_not(void **state)
{
    (void)state;
    struct fixture s;
    begin(&s, 1, NULL, PATIENT_MS);
    s.fakes.of->hangs_up[wire_list_groups.key] = 1;
    s.fakes.of->hangs_up[wire_create_topics.key] = 1;
    struct client_call read = ask(&s, &wire_list_groups, CLIENT_ANY);
    assert_int_equal(read.error, 0);
    assert_int_equal(s.fakes.of->n_asked[wire_list_groups.key], 2);
    struct client_call change = ask(&s, &wire_create_topics, CLIENT_ANY);
    assert_int_equal(change.error, -ECONNRESET);
    assert_true(change.is_in_doubt);
    assert_int_equal(s.fakes.of->n_asked[wire_create_topics.key], 1);
    end(&s);
}

static void another_protocol_is_recognised(void **state)
{
    (void)state;
    struct fixture s;
    begin(&s, 1, NULL, PATIENT_MS);
    s.fakes.of->speaks_http = true;
    assert_int_equal(ask(&s, &wire_metadata, CLIENT_ANY).error, -EPROTO);
    s.fakes.of->speaks_http = false;
    s.fakes.of->hangs_up[wire_api_versions.key] = 1;
    assert_int_equal(ask(&s, &wire_metadata, CLIENT_ANY).error, -EPROTO);
    assert_int_equal(ask(&s, &wire_metadata, CLIENT_ANY).error, 0);
    end(&s);
}

static void a_silent_broker_times_out(void **state)
{
    (void)state;
    struct fixture s;
    begin(&s, 1, NULL, SHORT_MS);
    s.fakes.of->is_silent = true;
    assert_int_equal(ask(&s, &wire_metadata, CLIENT_ANY).error, -ETIMEDOUT);
    end(&s);
}

static void a_response_stays_within_its_budget(void **state)
{
    (void)state;
    struct fixture s;
    begin(&s, 1, NULL, PATIENT_MS);
    struct arena small;
    arena_init(&small, 100);
    struct client_call call = {
        .api = &wire_api_versions,
        .request = &api_versions_request_default,
        .node = CLIENT_ANY,
        .arena = &small,
    };
    client_begin(s.client, &call);
    client_wait(s.client);
    assert_int_equal(call.error, -EMSGSIZE);
    arena_release(&small);
    end(&s);
}

static void count_ends(struct client_call *call)
{
    ++*(unsigned *)call->owner;
}

static void many_calls_share_a_connection(void **state)
{
    (void)state;
    struct fixture s;
    struct client_call calls[20];
    unsigned ended = 0;
    begin(&s, 1, NULL, PATIENT_MS);
    for (unsigned i = 0; i < countof(calls); i++) {
        calls[i] = (struct client_call){
            .api = i % 2 ? &wire_metadata : &wire_list_groups,
            .request = i % 2 ? (void *)&metadata_request_default : &list_groups_request_default,
            .node = i % 3 ? CLIENT_ANY : 1,
            .arena = &s.arena,
            .done = count_ends,
            .owner = &ended,
        };
        client_begin(s.client, &calls[i]);
    }
    assert_int_equal(ended, 0);
    client_wait(s.client);
    assert_int_equal(ended, countof(calls));
    for (unsigned i = 0; i < countof(calls); i++) {
        assert_int_equal(calls[i].error, 0);
    }
    assert_int_equal(s.fakes.of->n_asked[wire_api_versions.key], 1);
    end(&s);
}

static void addresses_that_cannot_be_are_refused(void **state)
{
    (void)state;
    static const char *const BAD[] = { "", " , ", "a:b", "::1:", "host:0", ":9092", "host:70000" };
    struct loop *loop;
    assert_int_equal(loop_new(LOOP_THREADS, &loop), 0);
    for (unsigned i = 0; i < countof(BAD); i++) {
        const struct client_options options = { .bootstrap = text_of(BAD[i]), .name = "test" };
        struct client *client;
        assert_int_equal(client_new(loop, &options, &client), -EINVAL);
    }
    const struct client_options good = { .bootstrap = text_of("one, [::1]:9093"), .name = "test" };
    struct client *client;
    assert_int_equal(client_new(loop, &good, &client), 0);
    assert_string_equal(client_node_at(client, 0)->host, "one");
    assert_int_equal(client_node_at(client, 0)->port, 9092);
    assert_string_equal(client_node_at(client, 1)->host, "::1");
    assert_null(client_node_at(client, 2));
    client_free(client);
    loop_free(loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_newest_version_that_both_know_is_used),
        cmocka_unit_test(an_old_broker_gets_its_own_version),
        cmocka_unit_test(an_unsupported_request_is_not_sent),
        cmocka_unit_test(a_null_that_the_request_forbids_is_not_sent),
        cmocka_unit_test(a_broker_that_refuses_is_passed_over),
        cmocka_unit_test(a_call_fails_at_once_if_every_broker_refuses),
        cmocka_unit_test(a_certain_node_is_found_by_its_id),
        cmocka_unit_test(a_change_follows_the_controller),
        cmocka_unit_test(a_call_finds_and_follows_its_coordinator),
        cmocka_unit_test(a_pause_that_outlasts_the_timeout_leaves_the_refusal),
        cmocka_unit_test(a_failed_lookup_ends_the_call),
        cmocka_unit_test(an_unreachable_coordinator_is_left_only_for_a_successor),
        cmocka_unit_test(a_call_finds_and_follows_its_leader),
        cmocka_unit_test(a_lookup_ends_with_its_client),
        cmocka_unit_test(reads_are_retried_and_changes_are_not),
        cmocka_unit_test(another_protocol_is_recognised),
        cmocka_unit_test(a_silent_broker_times_out),
        cmocka_unit_test(a_response_stays_within_its_budget),
        cmocka_unit_test(many_calls_share_a_connection),
        cmocka_unit_test(addresses_that_cannot_be_are_refused),
    };
    return cmocka_run_group_tests_name("client", tests, NULL, NULL);
}
