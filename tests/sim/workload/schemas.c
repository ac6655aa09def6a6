/* Requests begin at random moments, often several at once. Few subjects make them collide. */
#include "../life.h"

#include <stdio.h>

#include "../checkers/schema_model.h"
#include "web_client.h"

enum { SCHEMAS_KEY, CHECKED_KEY }; /* in `topics` */

enum {
    SCHEMAS_OPEN_MAX = 30,
    SCHEMAS_PRODUCE_VERSION = 9,
    SCHEMAS_LINGER_S = 75,     /* longer than a leader remembers a valid id */
    SCHEMAS_LINGER_EVERY = 25, /* lives */
};

struct schemas {
    struct life *life;
    struct schema_model *model;
    struct web_client web;
    struct client client;
    struct history topics; /* only names the partitions */
    struct map_of_leaders leaders;
    struct topic_maker *maker;
    struct mover *mover;
    struct timer next;
    uint64_t pause_ns;
    unsigned foreign_percent;
    int n_subjects, n_schemas;
    unsigned n_open;
    bool insists; /* requests are repeated until they have an outcome */
};

struct schema_call {
    struct schemas *schemas;
    struct schema_request request;
    unsigned node;
    struct timer send;
};

static void schemas_send(struct timer *timer);

static void schemas_call(struct schemas *s, unsigned node, uint64_t delay_ns,
                         struct schema_request request)
{
    struct schema_call *call = mem_zalloc(sizeof *call);
    *call = (struct schema_call){ .schemas = s, .request = request, .node = node };
    s->n_open++;
    timer_init(&call->send, s->web.loop, schemas_send);
    timer_set_in(&call->send, delay_ns);
}

/* ---- responses --------------------------------------------------------------------------------*/

static void schemas_failed(struct schema_call *call)
{
    call->schemas->n_open--;
    if (call->schemas->insists && !call->schemas->life->nodes[call->node].unborn) {
        call->request.acted_at = 0;
        schemas_call(call->schemas, call->node, 200 * NS_PER_MS, call->request);
    }
}

static void schemas_responded(void *arg, unsigned status, const char *body)
{
    struct schema_call *call = arg;
    struct schemas *s = call->schemas;
    const char *colon = strchr(body, ':');
    int first_member = colon != NULL ? (int)strtol(colon + 1, NULL, 10) : -1;
    note("registry: n%u answers the request of %.6f: %u %s", call->node + 1,
         (double)call->request.sent_ns / 1e9, status, body);
    if (status == 0 || status >= 500) {
        schemas_failed(call);
        return;
    }
    s->n_open--;
    schema_model_answer(s->model, &call->request, status == 200 ? 0 : first_member, body);
    if (status != 200 || call->request.op > SCHEMA_DELETE_SUBJECT) {
        return;
    }
    struct schema_request read = { .of = call->request.of };
    if (call->request.op == SCHEMA_REGISTER) {
        read.of.id = first_member;
        read.of.number = SCHEMA_LATEST;
    }
    for (unsigned node = 0; node < s->client.n_nodes; node++) {
        read.op = (enum schema_op)between(SCHEMA_LOOK_UP, SCHEMA_LIST_VERSIONS);
        read.deleted_too = chance(50);
        schemas_call(s, node, 0, read);
    }
}

/* Returns the error of a Produce; -1 if it is not a verdict on the record. */
static int schemas_verdict(struct schemas *s, const struct produce_response *in)
{
    int error = in != NULL ? in->topics->partitions->error : -1;
    if (error == KAFKA_NONE || error == KAFKA_INVALID_RECORD) {
        return error;
    }
    leaders_refresh(&s->leaders);
    return -1;
}

static void schemas_validated(void *arg, const void *response)
{
    struct schema_call *call = arg;
    int error = schemas_verdict(call->schemas, response);
    if (error < 0) {
        schemas_failed(call);
        return;
    }
    call->schemas->n_open--;
    schema_model_answer(call->schemas->model, &call->request, error, "");
}

static void schemas_foreign_written(void *arg, const void *response)
{
    struct schemas *s = arg;
    s->n_open--;
    detail("registry: the other registry gets error %d", schemas_verdict(s, response));
}

/* ---- requests ---------------------------------------------------------------------------------*/

static void schemas_produce(struct schemas *s, unsigned to, const char *key, struct bytes value,
                            client_answer *done, void *arg)
{
    struct batch_builder b;
    struct produce_request_partition part = produce_request_partition_default;
    struct produce_request_topic topic = { .name = text_of(s->topics.keys[to].topic),
                                           .partitions = &part,
                                           .n_partitions = 1 };
    const struct produce_request request = { .transactional_id = TEXT_NULL,
                                             .acks = -1,
                                             .timeout_ms = 1000,
                                             .topics = &topic,
                                             .n_topics = 1 };
    batch_builder_init(&b);
    batch_builder_add(&b, loop_wall_ms(s->web.loop), bytes_of(key, strlen(key)), value,
                      bytes_of(NULL, 0), 0);
    part.records = (struct records){ .view = batch_builder_finish(&b) };
    client_ask(&s->client, (unsigned)max_i64(s->leaders.leaders[to], 0), &wire_produce,
               SCHEMAS_PRODUCE_VERSION, &request, 2 * NS_PER_S, done, arg);
    batch_builder_release(&b);
}

static void schemas_format_line(const struct schema_request *r, char *line, size_t size)
{
    static const struct {
        const char *method, *below, *flag;
    } ROUTES[] = {
        [SCHEMA_REGISTER] = { "POST", "/versions", "normalize" },
        [SCHEMA_DELETE_VERSION] = { "DELETE", NULL, "permanent" },
        [SCHEMA_DELETE_SUBJECT] = { "DELETE", "", "permanent" },
        [SCHEMA_LOOK_UP] = { "POST", "", "deleted" },
        [SCHEMA_GET_VERSION] = { "GET", NULL, "deleted" },
        [SCHEMA_LIST_VERSIONS] = { "GET", "/versions", "deleted" },
    };
    char version[32];
    if (r->op == SCHEMA_GET_ID) {
        snprintf(line, size, "GET /schemas/ids/%d", r->of.id);
        return;
    }
    snprintf(version, sizeof version, "/versions/%d", r->of.number);
    snprintf(line, size, "%s /subjects/" SUBJECT_FORMAT "%s?%s=%s", ROUTES[r->op].method,
             r->of.subject, ROUTES[r->op].below != NULL ? ROUTES[r->op].below : version,
             ROUTES[r->op].flag, r->deleted_too ? "true" : "false");
}

static void schemas_send(struct timer *timer)
{
    struct schema_call *call = container_of(timer, struct schema_call, send);
    struct schemas *s = call->schemas;
    const struct schema_request *r = &call->request;
    char line[128], text[SCHEMA_TEXT_MAX], body[2 * SCHEMA_TEXT_MAX] = "";
    schema_model_send(s->model, &call->request);
    if (r->op == SCHEMA_VALIDATE) {
        uint8_t value[6] = { 0 };
        store_be32(value + 1, (uint32_t)r->of.id);
        snprintf(line, sizeof line, "%u", (unsigned)s->client.n_requests);
        schemas_produce(s, CHECKED_KEY, line, bytes_of(value, sizeof value), schemas_validated,
                        call);
        return;
    }
    if (r->op == SCHEMA_REGISTER || r->op == SCHEMA_LOOK_UP) {
        snprintf(body, sizeof body, "{\"schema\":\"%s\"}", schema_text(r->of.schema, text));
    }
    schemas_format_line(r, line, sizeof line);
    note("registry: n%u is asked %s %s", call->node + 1, line, body);
    web_ask(&s->web, call->node, line, body, between(300, chance(80) ? 2000 : 12000) * NS_PER_MS,
            schemas_responded, call);
}

static int schemas_draw_new(struct schemas *s)
{
    return s->n_schemas += (int)between(1, 4);
}

/* The other registry knows only committed records: its id or version may be taken meanwhile. */
static void schemas_write_foreign(struct schemas *s, int subject)
{
    char key[128], text[SCHEMA_TEXT_MAX], value[3 * SCHEMA_TEXT_MAX];
    bool deletes = chance(30);
    struct schema_version v = (deletes ? schema_model_draw : schema_model_next)(s->model, subject);
    v.schema = deletes ? v.schema : schemas_draw_new(s);
    snprintf(key, sizeof key,
             "{\"subject\":\"" SUBJECT_FORMAT
             "\",\"version\":%d,\"magic\":%d,\"keytype\":\"SCHEMA\"}",
             subject, v.number, chance(50));
    snprintf(value, sizeof value,
             "{\"subject\":\"" SUBJECT_FORMAT
             "\",\"version\":%d,\"id\":%d,\"schema\":\"%s\",\"deleted\":%s}",
             subject, v.number, v.id, schema_text(v.schema, text), deletes ? "true" : "false");
    s->n_open++;
    schemas_produce(s, SCHEMAS_KEY, key, bytes_of(value, strlen(value)), schemas_foreign_written,
                    s);
}

static void schemas_step(struct timer *timer)
{
    struct schemas *s = container_of(timer, struct schemas, next);
    int subject = (int)prng_below(&world->prng, (uint64_t)s->n_subjects);
    if (s->life->healed) {
        if (s->mover != NULL) {
            mover_stop(s->mover);
        }
        return;
    }
    timer_set_in(timer, chance(60) ? between(0, NS_PER_MS / 2) : duration_around(s->pause_ns));
    if (s->n_open >= SCHEMAS_OPEN_MAX) {
        return;
    }
    if (chance(s->foreign_percent)) {
        schemas_write_foreign(s, subject);
        return;
    }
    struct schema_request r = { .of = schema_model_draw(s->model, subject) };
    r.op = (enum schema_op)between(0, chance(50) ? SCHEMA_DELETE_VERSION : SCHEMA_VALIDATE);
    r.deleted_too = chance(50);
    if (r.op == SCHEMA_REGISTER) {
        r.of.subject = (int)prng_below(&world->prng, (uint64_t)s->n_subjects);
        r.of.schema = chance(60) ? schemas_draw_new(s) : r.of.schema;
    }
    schemas_call(s, (unsigned)between(0, s->client.n_nodes - 1), 0, r);
}

/* ---- phases -----------------------------------------------------------------------------------*/

static void schemas_leaders_changed(void *arg)
{
    (void)arg; /* the next Produce looks them up */
}

struct schemas *schemas_new(struct life *life)
{
    struct schemas *s = mem_zalloc(sizeof *s);
    s->life = life;
    s->model = schema_model_new();
    s->web.loop = life->clients->loop;
    s->pause_ns = between(10, 80) * NS_PER_MS;
    s->foreign_percent = chance(60) ? (unsigned)between(2, 20) : 0;
    s->n_subjects = (int)between(1, 4);
    client_init(&s->client, life->clients, life->plan.n_nodes);
    history_init(&s->topics);
    history_add_key(&s->topics, SCHEMAS_TOPIC, 0);
    history_add_key(&s->topics, CHECKED_TOPIC, 0);
    leaders_init(&s->leaders, &s->client, &s->topics, schemas_leaders_changed, s);
    timer_init(&s->next, s->web.loop, schemas_step);
    watch_schemas(life->watch, s->model);
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        node_set(&life->nodes[i], "chronik.registry.listener=http://n%u:%d", i + 1,
                 NODE_REGISTRY_PORT);
    }
    return s;
}

static bool schemas_are_idle(struct life *life)
{
    const struct schemas *s = life->schemas;
    return s->n_open == 0 && (s->maker == NULL || topic_maker_is_done(s->maker));
}

static bool schemas_await(struct schemas *s, const char *what)
{
    s->insists = true;
    bool ok = run_until(s->life, schemas_are_idle, s->life->plan.liveness_ns, what);
    s->insists = false;
    return ok;
}

static bool schemas_make_topic(struct schemas *s, const char *name, const char *more)
{
    const struct life_plan *plan = &s->life->plan;
    char configs[300];
    snprintf(configs, sizeof configs,
             "cleanup.policy=compact internal.segment.bytes=4096 min.insync.replicas=%u %s",
             plan->min_isr, more);
    s->maker = topic_maker_new(&s->client, name, 1, plan->replication, configs);
    return schemas_await(s, "the registry's topics made");
}

bool schemas_start(struct life *life)
{
    const struct life_plan *plan = &life->plan;
    struct schemas *s = life->schemas;
    bool is_premade = plan->uneven || chance(80); /* a small drive may refuse the first schema */
    if (is_premade) {
        schemas_make_topic(s, SCHEMAS_TOPIC, chance(50) ? "delete.retention.ms=500" : "");
    } else {
        schemas_call(s, 0, 0, (struct schema_request){ .op = SCHEMA_REGISTER });
    }
    if (!schemas_await(s, "the registry serving") ||
        !schemas_make_topic(s, CHECKED_TOPIC, "confluent.value.schema.validation=true")) {
        return false;
    }
    if (is_premade && plan->move_ns > 0) {
        s->mover = mover_new(&s->client, &s->topics, plan->replication, plan->move_ns);
    }
    timer_set_in(&s->next, 0);
    return true;
}

static bool schemas_read_ids(struct schemas *s)
{
    for (int id = schema_model_next(s->model, 0).id; id > 0; id--) {
        unsigned node = (unsigned)id % s->client.n_nodes;
        uint64_t delay_ns = (uint64_t)id * NS_PER_MS;
        schemas_call(s, node, delay_ns, (struct schema_request){ SCHEMA_GET_ID, .of.id = id });
        schemas_call(s, node, delay_ns, (struct schema_request){ SCHEMA_VALIDATE, .of.id = id });
    }
    return schemas_await(s, "schemas read");
}

bool schemas_finish(struct life *life)
{
    struct schemas *s = life->schemas;
    unsigned n_nodes = s->client.n_nodes;
    for (unsigned node = 0; node < n_nodes; node++) {
        const struct schema_version first = { s->n_subjects++, .schema = schemas_draw_new(s) };
        schemas_call(s, node, 0, (struct schema_request){ SCHEMA_REGISTER, .of = first });
    }
    schemas_await(s, "schemas registered");
    for (unsigned i = 0; i < (unsigned)s->n_subjects * n_nodes; i++) {
        const struct schema_request list = { SCHEMA_LIST_VERSIONS, .of.subject = (int)(i / n_nodes),
                                             .deleted_too = chance(50) };
        schemas_call(s, i % n_nodes, i * NS_PER_MS, list);
    }
    if (!schemas_read_ids(s) || life->seed % SCHEMAS_LINGER_EVERY != 1) {
        return !world->failed;
    }
    for (int step = 0; step < 2; step++) {
        schemas_call(s, 0, 0,
                     (struct schema_request){ SCHEMA_DELETE_SUBJECT, .of.number = 1,
                                              .deleted_too = step > 0 });
        schemas_await(s, "the checked subject deleted");
    }
    world_run(world->now_ns + SCHEMAS_LINGER_S * NS_PER_S);
    return schemas_read_ids(s);
}
