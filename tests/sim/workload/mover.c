/* AlterPartitionReassignments at random moments: a partition gets a random row of nodes, or its
 * move is called off. What comes of it, the metadata says; an answer may be lost. */
#include "mover.h"

#include <chronik/wire/error.h>

#include "../world/world.h"

enum { MOVE_VERSION = 0, CANCEL = 15 /* percent */ };

struct mover {
    struct client client;
    const struct history *history;
    int16_t replication;
    uint64_t pause_ns;
    struct timer next;
};

static void answered(void *arg, const void *response)
{
    const struct alter_partition_reassignments_response *in = response;
    (void)arg;
    int16_t error = in == NULL                ? KAFKA_REQUEST_TIMED_OUT
                    : in->error != KAFKA_NONE ? in->error
                    : in->n_topics == 1       ? in->topics[0].partitions[0].error
                                              : KAFKA_UNKNOWN_SERVER_ERROR;
    detail("moving: %s", kafka_error_name((enum kafka_error)error));
    if (error != KAFKA_NONE && error != KAFKA_REQUEST_TIMED_OUT && error != KAFKA_NOT_CONTROLLER &&
        error != KAFKA_NO_REASSIGNMENT_IN_PROGRESS && error != KAFKA_INVALID_REPLICA_ASSIGNMENT) {
        world_fail("a partition cannot be moved: %s", kafka_error_name((enum kafka_error)error));
    }
}

/* A random row of nodes, each once. */
static void choose_nodes(const struct mover *mover, int32_t *nodes)
{
    for (unsigned i = 0; i < mover->client.n_nodes; i++) {
        unsigned at = (unsigned)between(0, i);
        nodes[i] = nodes[at];
        nodes[at] = (int32_t)i + 1;
    }
}

static void move(struct timer *timer)
{
    struct mover *mover = container_of(timer, struct mover, next);
    const struct history_key *key =
        &mover->history->keys[prng_below(&world->prng, mover->history->n_keys)];
    int32_t nodes[CLIENT_NODES_MAX];
    bool cancel = chance(CANCEL);
    choose_nodes(mover, nodes);
    struct alter_partition_reassignments_request_partition partition = {
        .partition_index = key->partition,
        .replicas = nodes,
        .n_replicas = cancel                   ? -1
                      : mover->replication > 0 ? mover->replication
                                               : (int32_t)between(1, mover->client.n_nodes),
    };
    struct alter_partition_reassignments_request_topic topic = { .name = text_of(key->topic),
                                                                 .partitions = &partition,
                                                                 .n_partitions = 1 };
    const struct alter_partition_reassignments_request request = { .timeout_ms = 1000,
                                                                   .topics = &topic,
                                                                   .n_topics = 1 };
    unsigned node = (unsigned)prng_below(&world->prng, mover->client.n_nodes);
    note("%s-%d %s, first n%d", key->topic, (int)key->partition, cancel ? "stays" : "moves",
         (int)nodes[0]);
    client_ask(&mover->client, node, &wire_alter_partition_reassignments, MOVE_VERSION, &request,
               1200 * NS_PER_MS, answered, mover);
    timer_set_in(timer, duration_around(mover->pause_ns));
}

struct mover *mover_new(struct client *client, const struct history *history, int16_t replication,
                        uint64_t pause_ns)
{
    struct mover *mover = mem_zalloc(sizeof *mover);
    client_init(&mover->client, client->machine, client->n_nodes);
    mover->history = history;
    mover->replication = replication;
    mover->pause_ns = pause_ns;
    timer_init(&mover->next, client->machine->loop, move);
    timer_set_in(&mover->next, duration_around(pause_ns));
    return mover;
}

void mover_stop(struct mover *mover)
{
    timer_cancel(&mover->next);
}
