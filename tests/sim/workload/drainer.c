/* IncrementalAlterConfigs of chronik.duty at random moments. A drain that cannot end is refused;
 * one that was accepted must end, whatever happens meanwhile (watch_end.c). */
#include "drainer.h"

#include <chronik/wire/error.h>

#include "../world/world.h"

enum { DUTY_VERSION = 1, OF_BROKER = 4 };

struct drainer {
    struct client client;
    unsigned n_needed;
    uint64_t pause_ns;
    struct timer next;
    bool away[CLIENT_NODES_MAX];      /* it has a duty, or may have */
    unsigned asked[CLIENT_NODES_MAX]; /* so often */
};

/* One request. */
struct duty_call {
    struct drainer *drainer;
    unsigned node, number; /* the node's how manieth */
    bool ends;             /* the node is to be as it was */
};

static void duty_answered(void *arg, const void *response)
{
    const struct incremental_alter_configs_response *in = response;
    const struct duty_call *call = arg;
    int16_t error = in == NULL             ? KAFKA_REQUEST_TIMED_OUT
                    : in->n_responses == 1 ? in->responses[0].error
                                           : KAFKA_UNKNOWN_SERVER_ERROR;
    detail("a duty: %s", kafka_error_name((enum kafka_error)error));
    if (error != KAFKA_NONE && error != KAFKA_REQUEST_TIMED_OUT && error != KAFKA_NOT_CONTROLLER &&
        error != KAFKA_POLICY_VIOLATION) {
        world_fail("a broker cannot have a duty: %s", kafka_error_name((enum kafka_error)error));
    }
    if (error == KAFKA_NONE && call->ends && call->number == call->drainer->asked[call->node]) {
        call->drainer->away[call->node] = false;
    }
    free(arg);
}

static bool too_few_are_left(const struct drainer *drainer, unsigned without)
{
    unsigned n = 0;
    for (unsigned i = 0; i < drainer->client.n_nodes; i++) {
        n += i != without && !drainer->away[i];
    }
    return n < drainer->n_needed;
}

static void give_duty(struct timer *timer)
{
    static const char *const DUTIES[] = { "active", "resting", "draining", "draining" };
    struct drainer *drainer = container_of(timer, struct drainer, next);
    unsigned node = (unsigned)prng_below(&world->prng, drainer->client.n_nodes);
    const char *duty = DUTIES[between(0, countof(DUTIES) - 1)];
    duty = too_few_are_left(drainer, node) ? DUTIES[0] : duty;
    char name[2] = { (char)('1' + node), '\0' };
    struct incremental_alter_configs_request_config config = { .name = text_of("chronik.duty"),
                                                               .value = text_of(duty) };
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = OF_BROKER,
        .resource_name = text_of(name),
        .configs = &config,
        .n_configs = 1,
    };
    const struct incremental_alter_configs_request request = { .resources = &resource,
                                                               .n_resources = 1 };
    struct duty_call *call = mem_zalloc(sizeof *call);
    *call = (struct duty_call){ drainer, node, ++drainer->asked[node], duty == DUTIES[0] };
    drainer->away[node] = drainer->away[node] || !call->ends;
    note("n%s is to be %s", name, duty);
    client_ask(&drainer->client, node, &wire_incremental_alter_configs, DUTY_VERSION, &request,
               1200 * NS_PER_MS, duty_answered, call);
    timer_set_in(timer, duration_around(drainer->pause_ns));
}

struct drainer *drainer_new(struct client *client, unsigned n_needed, uint64_t pause_ns)
{
    struct drainer *drainer = mem_zalloc(sizeof *drainer);
    client_init(&drainer->client, client->machine, client->n_nodes);
    drainer->n_needed = n_needed;
    drainer->pause_ns = pause_ns;
    timer_init(&drainer->next, client->machine->loop, give_duty);
    timer_set_in(&drainer->next, duration_around(pause_ns));
    return drainer;
}

void drainer_stop(struct drainer *drainer)
{
    timer_cancel(&drainer->next);
}
