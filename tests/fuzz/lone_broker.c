/* Birth and judgement of a broker that a fuzzer works on. */
#include "lone_broker.h"

#include "../sim/world/fiber.h"

#include <stdio.h>

void lone_broker_pass(uint64_t ns)
{
    struct machine *was = machine_enter(NULL);
    world_run(world->now_ns + ns);
    machine_leave(was);
    if (world->failed) {
        fprintf(stderr, "%s\n", world->why);
        abort();
    }
}

static void listed(void *arg, const void *response)
{
    struct lone_broker *lone = arg;
    lone->served = response != NULL;
}

/* Asks for all topics until there is an answer. */
static void must_serve(struct lone_broker *lone)
{
    const struct metadata_request request = { .n_topics = -1 };
    lone->served = false;
    for (unsigned tries = 0; !lone->served && tries < 60; tries++) {
        struct machine *was = machine_enter(lone->machine);
        client_ask(&lone->client, 0, &wire_metadata, 12, &request, NS_PER_S, listed, lone);
        machine_leave(was);
        lone_broker_pass(NS_PER_S / 2);
    }
    if (!lone->served) {
        world_fail("the broker does not serve any more");
    }
    lone_broker_pass(0);
}

static void must_stop(struct lone_broker *lone)
{
    node_stop(&lone->node);
    for (unsigned tries = 0; lone->node.broker != NULL && tries < 60; tries++) {
        lone_broker_pass(NS_PER_S);
    }
    if (lone->node.broker != NULL || lone->node.exit_code != 0) {
        world_fail("the broker does not stop as it should: exit code %d", lone->node.exit_code);
    }
    lone_broker_pass(0);
}

void lone_broker_init(struct lone_broker *lone)
{
    world_open(&lone->world, 1);
    network_open(&lone->network, 100000);
    node_init(&lone->node, 'n', 1, NULL, MIB(64));
    lone->machine = client_machine("c1");
    client_init(&lone->client, lone->machine, 1);
}

void lone_broker_start(struct lone_broker *lone)
{
    node_start(&lone->node);
    must_serve(lone);
}

void lone_broker_finish(struct lone_broker *lone, struct memory *engine)
{
    must_serve(lone);
    must_stop(lone);
    network = NULL;
    world = NULL;
    fiber_forget_stacks();
    memory_drop(NULL);
    memory_take_back(engine);
}
