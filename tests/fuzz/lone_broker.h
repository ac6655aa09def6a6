/* The product's own broker, alone on a machine of the simulator, for one input of a fuzzer:
 *
 *     struct memory engine;
 *     memory_set_aside(&engine);          what the fuzzer has allocated stays
 *     lone_broker_init(&lone);
 *     node_set(&lone.node, …);
 *     lone_broker_start(&lone);
 *     …
 *     lone_broker_finish(&lone, &engine); it must serve to the end, and stop as it should */
#ifndef CHRONIK_TESTS_FUZZ_LONE_BROKER_H
#define CHRONIK_TESTS_FUZZ_LONE_BROKER_H

#include "../sim/workload/client.h"
#include "../sim/world/memory.h"
#include "../sim/world/network.h"
#include "../sim/world/node.h"

struct lone_broker {
    struct world world;
    struct network network;
    struct node node;
    struct machine *machine; /* of the clients */
    struct client client;    /* that knows how to behave */
    bool served;
};

void lone_broker_init(struct lone_broker *lone);
void lone_broker_start(struct lone_broker *lone);
void lone_broker_finish(struct lone_broker *lone, struct memory *engine);

/* Lets time pass. Ends the fuzzer when something did not hold. */
void lone_broker_pass(uint64_t ns);

#endif
