/* A member of a group whose coordinator moves. */
#include "fake_broker.h"

#include <chronik/client/member.h>

struct reading {
    struct loop *loop;
    bool is_on;
};

static void reading_begins(void *owner, const struct member_partition *partitions, size_t n)
{
    struct reading *reading = owner;
    (void)partitions;
    (void)n;
    reading->is_on = true;
    loop_stop(reading->loop);
}

static void reading_ends(void *owner)
{
    struct reading *reading = owner;
    reading->is_on = false;
    loop_stop(reading->loop);
}

static void keep_positions(void *owner, struct member_partition *partitions, size_t n)
{
    (void)owner;
    (void)partitions;
    (void)n;
}

static void joining_fails(void *owner, enum kafka_error error, int problem)
{
    (void)owner;
    fail_msg("the member has failed: %d, %d", (int)error, problem);
}

static void await_reading(struct reading *reading, bool is_on)
{
    while (reading->is_on != is_on) {
        loop_run(reading->loop);
    }
}

static void a_member_stops_reading_at_the_first_refusal_and_joins_again(void **state)
{
    (void)state;
    static const struct member_handler HANDLER = { .assigned = reading_begins,
                                                   .positions = keep_positions,
                                                   .revoked = reading_ends,
                                                   .failed = joining_fails };
    struct fakes fakes;
    fakes_init(&fakes, 2);
    fakes.coordinator = 1;
    char *bootstrap = mem_sprintf("127.0.0.1:%u", fake_port(fakes.of));
    const struct client_options options = { .bootstrap = text_of(bootstrap),
                                            .name = "test",
                                            .timeout_ms = MEMBER_CALL_MS };
    struct client *client;
    assert_int_equal(client_new(fakes.loop, &options, &client), 0);
    const struct member_options group = { .group = "g" };
    const char *topic = "orders";
    struct reading reading = { .loop = fakes.loop };
    struct member *member = member_new(client, &group, &topic, 1, &HANDLER, &reading);
    await_reading(&reading, true);

    fakes.coordinator = 2;
    await_reading(&reading, false);
    assert_int_equal(fakes.of[0].n_asked[wire_heartbeat.key], 1);
    assert_int_equal(fakes.of[1].n_asked[wire_heartbeat.key], 0);
    await_reading(&reading, true);
    assert_int_equal(fakes.of[1].n_asked[wire_join_group.key], 1);

    client_free(client);
    member_free(member);
    fakes_release(&fakes);
    free(bootstrap);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_member_stops_reading_at_the_first_refusal_and_joins_again),
    };
    return cmocka_run_group_tests_name("member", tests, NULL, NULL);
}
