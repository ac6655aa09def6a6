/* The life of one name: MAKING the topic until a broker answers that it is there, GROWING it,
 * LOOKING for its id, USING it, DELETING it, and again. Each topic has a history of its own.
 *
 * Deletion is asked for by id: a request that was given up and arrives late does no harm then. */
#include "topic_churn.h"

#include <stdio.h>

#include "../world/world.h"

enum { CREATE_VERSION = 5, GROW_VERSION = 2, DELETE_VERSION = 6, METADATA_VERSION = 12 };

enum churn_state { MAKING, GROWING, LOOKING, USING, DELETING };
static const char *const STATE_NAMES[] = { "is made", "grows", "is looked for", "is used",
                                           "is deleted" };

struct churn {
    struct client client;
    struct churn_plan plan;
    char topic[16];
    enum churn_state state;
    struct topic_maker *maker;
    struct timer next;

    struct uuid id;
    struct uuid *gone; /* ids of its predecessors */
    size_t n_gone, cap_gone;

    struct history *history; /* of this one */
    struct producer *producer;
    struct consumer *consumer, *final;
    bool settling, judged;
};

static void go_on(struct churn *p, uint64_t max_ms)
{
    timer_set_in(&p->next, between(0, max_ms) * NS_PER_MS);
}

static void ask(struct churn *p, const struct wire_api *api, int16_t version, const void *request,
                client_answer *done)
{
    unsigned node = (unsigned)prng_below(&world->prng, p->client.n_nodes);
    client_ask(&p->client, node, api, version, request, 1200 * NS_PER_MS, done, p);
}

/* ---- making -----------------------------------------------------------------------------------*/

static void grown(void *arg, const void *response)
{
    struct churn *p = arg;
    const struct create_partitions_response *in = response;
    int16_t error =
        in != NULL && in->n_results == 1 ? in->results[0].error : KAFKA_REQUEST_TIMED_OUT;
    if (error == KAFKA_NONE || error == KAFKA_INVALID_PARTITIONS) { /* it has as many by now */
        p->state = LOOKING;
    } else if (error != KAFKA_REQUEST_TIMED_OUT && error != KAFKA_NOT_CONTROLLER &&
               error != KAFKA_INVALID_REPLICATION_FACTOR) {
        world_fail("cannot give %s more partitions: %s", p->topic,
                   kafka_error_name((enum kafka_error)error));
    }
    go_on(p, 200);
}

static void grow(struct churn *p)
{
    struct create_partitions_request_topic topic = { .name = text_of(p->topic),
                                                     .count = p->plan.n_partitions + 1,
                                                     .n_assignments = -1 }; /* any */
    const struct create_partitions_request request = { .topics = &topic,
                                                       .n_topics = 1,
                                                       .timeout_ms = 1000 };
    ask(p, &wire_create_partitions, GROW_VERSION, &request, grown);
}

static void begin_to_use(struct churn *p)
{
    int32_t n = p->plan.n_partitions + p->plan.grows;
    p->state = USING;
    note("%s is used, number %zu of its name", p->topic, p->n_gone + 1);
    timer_set_in(&p->next, duration_around(p->plan.stay_ns));
    if (p->plan.lent) {
        return;
    }
    p->history = mem_zalloc(sizeof *p->history);
    history_init(p->history);
    for (int32_t i = 0; i < n; i++) {
        unsigned k = history_add_key(p->history, p->topic, i);
        p->history->keys[k].id = p->id;
    }
    p->producer = producer_new(&p->client, p->history, 0, &p->plan.producer);
    p->consumer = consumer_new(&p->client, p->history, READS_ALONG);
}

static bool has_gone(const struct churn *p, const struct uuid *id)
{
    for (size_t i = 0; i < p->n_gone; i++) {
        if (uuid_equal(&p->gone[i], id)) {
            return true;
        }
    }
    return false;
}

/* Nodes that are behind may still speak of one that has gone. */
static void looked(void *arg, const void *response)
{
    struct churn *p = arg;
    const struct metadata_response *in = response;
    if (in != NULL && in->n_topics == 1 && in->topics[0].error == KAFKA_NONE &&
        !has_gone(p, &in->topics[0].topic_id)) {
        p->id = in->topics[0].topic_id;
        begin_to_use(p);
    } else {
        go_on(p, 100);
    }
}

static void look(struct churn *p)
{
    struct metadata_request_topic topic = { .name = text_of(p->topic) };
    const struct metadata_request request = { .topics = &topic, .n_topics = 1 };
    ask(p, &wire_metadata, METADATA_VERSION, &request, looked);
}

static void make(struct churn *p)
{
    if (p->maker == NULL) {
        p->maker = topic_maker_new(&p->client, p->topic, p->plan.n_partitions, p->plan.replication,
                                   p->plan.configs);
    } else if (topic_maker_is_done(p->maker)) {
        p->maker = NULL;
        p->state = p->plan.grows ? GROWING : LOOKING;
    }
    go_on(p, 50);
}

/* ---- deleting ---------------------------------------------------------------------------------*/

static void leave_it(struct churn *p)
{
    if (!p->plan.lent) {
        producer_abandon(p->producer);
        consumer_abandon(p->consumer);
    }
}

static void deleted(void *arg, const void *response)
{
    struct churn *p = arg;
    const struct delete_topics_response *in = response;
    int16_t error = in != NULL && in->n_topics == 1 ? in->topics[0].error : KAFKA_REQUEST_TIMED_OUT;
    if (error == KAFKA_NONE || error == KAFKA_UNKNOWN_TOPIC_ID) {
        note("%s is deleted", p->topic);
        leave_it(p);
        p->gone = mem_grow(p->gone, &p->cap_gone, p->n_gone + 1, sizeof *p->gone);
        p->gone[p->n_gone++] = p->id;
        p->state = MAKING;
    } else if (error != KAFKA_REQUEST_TIMED_OUT && error != KAFKA_NOT_CONTROLLER) {
        world_fail("cannot delete %s: %s", p->topic, kafka_error_name((enum kafka_error)error));
    }
    go_on(p, 300);
}

static void delete (struct churn *p)
{
    struct delete_topics_request_topic topic = { .name = TEXT_NULL, .topic_id = p->id };
    const struct delete_topics_request request = { .topics = &topic,
                                                   .n_topics = 1,
                                                   .timeout_ms = 1000 };
    ask(p, &wire_delete_topics, DELETE_VERSION, &request, deleted);
}

/* ---- life -------------------------------------------------------------------------------------*/

static void step(struct timer *timer)
{
    struct churn *p = container_of(timer, struct churn, next);
    switch (p->state) {
    case MAKING:
        make(p);
        break;
    case GROWING:
        grow(p);
        break;
    case LOOKING:
        look(p);
        break;
    case USING:
        if (p->settling && !p->plan.lent) {
            producer_finish(p->producer);
        }
        if (p->settling) {
            break;
        }
        if (chance(50)) {
            leave_it(p); /* else it is used while it goes */
        }
        p->state = DELETING;
        go_on(p, 200);
        break;
    case DELETING:
        delete (p);
        break;
    }
}

struct churn *churn_new(struct client *client, const char *topic, const struct churn_plan *plan)
{
    struct churn *p = mem_zalloc(sizeof *p);
    client_init(&p->client, client->machine, client->n_nodes);
    p->plan = *plan;
    snprintf(p->topic, sizeof p->topic, "%s", topic);
    timer_init(&p->next, client->machine->loop, step);
    go_on(p, 1000);
    return p;
}

void churn_settle(struct churn *p)
{
    p->settling = true;
    if (p->state == USING) {
        timer_set_in(&p->next, 0);
    }
}

bool churn_is_settled(const struct churn *p)
{
    return p->state == USING && !timer_is_set(&p->next) &&
           (p->plan.lent || producer_is_done(p->producer));
}

struct uuid churn_id(const struct churn *p)
{
    return p->id;
}

void churn_read(struct churn *p)
{
    p->final = consumer_new(&p->client, p->history, READS_AT_THE_END);
}

bool churn_is_read(struct churn *p)
{
    if (!p->judged && consumer_is_done(p->final)) {
        p->judged = true;
        history_finish(p->history);
    }
    return p->judged;
}

void churn_explain(const struct churn *p)
{
    note("%s %s, number %zu of its name", p->topic, STATE_NAMES[p->state], p->n_gone + 1);
    if (p->final != NULL) {
        consumer_explain(p->final);
    }
}
