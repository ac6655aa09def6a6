/* Restarts nodes with this release, one after the other, and asks for the highest level when all
 * have it. What an older release could not read must not be written before. */
#include "upgrader.h"

#include <chronik/meta/features.h>
#include <chronik/wire/error.h>

#include "../checkers/watch.h"
#include "../world/world.h"

enum { UPDATE_VERSION = 1, UPGRADE = 1 };

struct upgrader {
    struct client client;
    struct node *nodes;
    unsigned n;
    uint64_t pause_ns;
    struct timer next;
    bool raised;
};

static void level_answered(void *arg, const void *response)
{
    const struct update_features_response *in = response;
    struct upgrader *upgrader = arg;
    int16_t error = in == NULL           ? KAFKA_REQUEST_TIMED_OUT
                    : in->n_results == 1 ? in->results[0].error
                                         : in->error;
    detail("the level: %s", kafka_error_name((enum kafka_error)error));
    upgrader->raised = error == KAFKA_NONE;
}

static void raise_level(struct upgrader *upgrader)
{
    struct update_features_request_feature_update update = { .feature = text_of(LEVEL_FEATURE),
                                                             .max_version_level = LEVEL_MAX,
                                                             .upgrade_type = UPGRADE };
    const struct update_features_request request = { .timeout_ms = 1000,
                                                     .feature_updates = &update,
                                                     .n_feature_updates = 1 };
    note("the level is to be %d", LEVEL_MAX);
    client_ask(&upgrader->client, (unsigned)prng_below(&world->prng, upgrader->n),
               &wire_update_features, UPDATE_VERSION, &request, 1200 * NS_PER_MS, level_answered,
               upgrader);
}

static void upgrade_next(struct timer *timer)
{
    struct upgrader *upgrader = container_of(timer, struct upgrader, next);
    unsigned i = 0;
    while (i < upgrader->n && upgrader->nodes[i].level == LEVEL_MAX) {
        i++;
    }
    if (i < upgrader->n) {
        struct node *node = &upgrader->nodes[i];
        note("%s gets the new release", node->machine.name);
        node->level = LEVEL_MAX;
        if (watch_is_last_copy(node->watch, node)) { /* as wherever a node is started again */
            node->machine.drive.faults.read_error = 0;
        }
        node_kill(node);
        node_start(node);
    } else if (!upgrader->raised) {
        raise_level(upgrader);
    }
    timer_set_in(timer, duration_around(upgrader->pause_ns));
}

struct upgrader *upgrader_new(struct client *client, struct node *nodes, unsigned n,
                              uint64_t pause_ns)
{
    struct upgrader *upgrader = mem_zalloc(sizeof *upgrader);
    client_init(&upgrader->client, client->machine, client->n_nodes);
    upgrader->nodes = nodes;
    upgrader->n = n;
    upgrader->pause_ns = pause_ns;
    timer_init(&upgrader->next, client->machine->loop, upgrade_next);
    timer_set_in(&upgrader->next, duration_around(pause_ns));
    return upgrader;
}

void upgrader_stop(struct upgrader *upgrader)
{
    timer_cancel(&upgrader->next);
}
