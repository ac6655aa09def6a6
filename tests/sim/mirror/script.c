/* Scripts are resumed by the callbacks of the clients' loop. */
#include "script.h"

static void script_enter(void *arg)
{
    struct script *s = arg;
    s->run(s);
    s->awaited = "nothing";
}

static void script_woken(struct timer *timer)
{
    fiber_resume(container_of(timer, struct script, timer)->fiber);
}

void script_start(struct script *s, struct pair *pair, const char *name,
                  void (*run)(struct script *s))
{
    *s = (struct script){ .pair = pair,
                          .name = name,
                          .awaited = "its start",
                          .timeout_ns = between(300, 1500) * NS_PER_MS,
                          .run = run,
                          .fiber = fiber_new(script_enter, s) };
    for (size_t i = 0; i < countof(s->clients); i++) {
        client_init(&s->clients[i], pair->clients, pair->sites[i].life.plan.n_nodes);
        s->clients[i].cluster = pair->sites[i].name[0];
    }
    list_push_back(&pair->scripts, &s->link);
    timer_init(&s->timer, pair->clients->loop, script_woken);
    timer_set_in(&s->timer, 0);
}

void script_sleep(struct script *s, uint64_t min_ms, uint64_t max_ms)
{
    timer_set_in(&s->timer, between(min_ms * NS_PER_MS, max_ms * NS_PER_MS));
    fiber_yield();
}

void script_wait(struct script *s, const char *awaited)
{
    s->awaited = awaited;
    script_sleep(s, 1, 100);
}

static void script_answered(void *arg, const void *response)
{
    struct script *s = arg;
    s->response = response;
    fiber_resume(s->fiber);
}

const void *script_call(struct script *s, const struct site *site, unsigned node,
                        const struct wire_api *api, int16_t version, const void *request)
{
    client_ask(&s->clients[site - s->pair->sites], node, api, version, request, s->timeout_ns,
               script_answered, s);
    fiber_yield();
    return s->response;
}

unsigned script_find_coordinator(struct script *s, const struct site *site,
                                 enum coordinator_kind kind, const char *key)
{
    const struct find_coordinator_request request = { .key = text_of(key),
                                                      .key_type = (int8_t)kind };
    unsigned node = (unsigned)between(0, site->life.plan.n_nodes - 1);
    const struct find_coordinator_response *in =
        script_call(s, site, node, &wire_find_coordinator, 3, &request);
    return in != NULL && in->error == KAFKA_NONE ? (unsigned)in->node_id - 1 : node;
}
