/* Sequences of requests into a whole broker: the product's own, on a machine of the simulator.
 *
 * An input is a list of steps: requests of any API and version on two connections, bytes that are
 * no request, time that passes, broken connections, a kill, a power cut. Requests are random, but
 * tamed: names are mostly those of topics and groups that exist, batches mostly valid.
 *
 * Whatever comes: each answer is whole, in order, and decodes to its last byte; the broker neither
 * dies nor hangs, serves a well-behaved client afterwards, and stops with exit code 0. */
#include "../support/walk.h"
#include "input.h"
#include "lone_broker.h"

#include <chronik/api/table.h>
#include <chronik/io/net.h>
#include <chronik/wire/codec.h>
#include <chronik/wire/records.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { STEPS_MAX = 64, RECORDS_MAX = 20 };

struct fuzz {
    struct bytes in;
    struct lone_broker lone;
    struct client other;
    struct stream *rude; /* sends bytes, reads nothing; NULL: there is none */
    struct prng prng;    /* of the request at hand */
    struct arena arena;
};

/* ---- requests ---------------------------------------------------------------------------------*/

static struct bytes random_batch(struct fuzz *f)
{
    struct batch_builder b;
    batch_builder_init(&b);
    b.codec = (enum codec)prng_below(&f->prng, 5);
    if (prng_percent(&f->prng, 30)) {
        b.producer_id = (int64_t)prng_below(&f->prng, 3);
        b.producer_epoch = 0;
        b.base_sequence = (int32_t)prng_below(&f->prng, 3);
        b.attributes = b.producer_id > 0 ? BATCH_TRANSACTIONAL : 0;
    }
    for (uint64_t n = prng_below(&f->prng, RECORDS_MAX) + 1; n > 0; n--) {
        uint8_t value[32] = { (uint8_t)n };
        struct bytes key = bytes_of(value, prng_below(&f->prng, 4));
        batch_builder_add(&b, INT64_C(1767225600000) + (int64_t)n, key,
                          bytes_of(value, prng_below(&f->prng, sizeof value)), bytes_of(NULL, 0),
                          0);
    }
    struct bytes made = batch_builder_finish(&b);
    uint8_t *copy = arena_alloc(&f->arena, made.len);
    memcpy(copy, made.data, made.len);
    if (prng_percent(&f->prng, 10)) {
        copy[prng_below(&f->prng, made.len)] ^= (uint8_t)(1 << prng_below(&f->prng, 8));
    }
    batch_builder_release(&b);
    return bytes_of(copy, made.len);
}

/* Makes it likely that a value means something to the broker. */
static void tame(void *arg, const struct wire_field *field, uint8_t kind, void *value)
{
    static const char *const names[] = { "a", "b", "group", "__consumer_offsets", "1", "range" };
    struct fuzz *f = arg;
    if (strcmp(field->name, "acks") == 0) {
        *(int16_t *)value = prng_percent(&f->prng, 50) ? 1 : -1; /* 0 has no answer */
    } else if (strcmp(field->name, "producer_epoch") == 0) {
        *(int16_t *)value = (int16_t)(prng_below(&f->prng, 4) - 1);
    } else if (kind == WIRE_RECORDS) {
        *(struct records *)value = (struct records){ .view = random_batch(f) };
    } else if (prng_percent(&f->prng, 25)) {
        return;
    } else if (kind == WIRE_STRING) {
        *(struct text *)value = text_of(names[prng_below(&f->prng, countof(names))]);
    } else if (kind == WIRE_INT32) {
        *(int32_t *)value = (int32_t)prng_below(&f->prng, 4) - 1;
    } else if (kind == WIRE_INT64) {
        *(int64_t *)value = (int64_t)prng_below(&f->prng, 12) - 2;
    }
}

static void answered(void *arg, const void *response)
{
    (void)arg;
    (void)response; /* that it could be decoded is all */
}

static void ask(struct fuzz *f, struct client *client)
{
    const struct wire_api *api = api_table[input_byte(&f->in) % api_table_count].wire;
    int n_versions = api->max_version - api->min_version + 1;
    int16_t version = (int16_t)(api->min_version + input_byte(&f->in) % n_versions);
    uint64_t seed = input_byte(&f->in);
    prng_init(&f->prng, seed << 8 | input_byte(&f->in));
    arena_init(&f->arena, 0);
    void *request = arena_alloc(&f->arena, api->request->size);
    wire_random(api->request, version, &f->prng, &f->arena, request);
    walk(api->request, version, request, tame, f);
    client_ask(client, 0, api, version, request, NS_PER_S, answered, NULL);
    arena_release(&f->arena);
}

static void insult(struct fuzz *f)
{
    struct chain chain = { 0 };
    struct bytes junk = input_bytes(&f->in, input_byte(&f->in));
    if (f->rude != NULL && junk.len > 0) {
        chain_put(&chain, junk.data, junk.len);
        stream_send(f->rude, &chain);
    }
}

static void ignore(struct stream *stream, struct bytes data)
{
    (void)stream, (void)data;
}

static void opened(struct stream *stream)
{
    (void)stream;
}

static void closed(struct stream *stream, int error)
{
    struct fuzz *f = stream_owner(stream);
    (void)error;
    f->rude = NULL;
}

static const struct stream_handler RUDE = { .opened = opened, .data = ignore, .closed = closed };

/* ---- steps ------------------------------------------------------------------------------------*/

static void restart(struct fuzz *f, bool power)
{
    if (power) {
        node_cut_power(&f->lone.node);
        machine_power_on(&f->lone.node.machine);
    } else {
        node_kill(&f->lone.node);
    }
    node_start(&f->lone.node);
}

static void one_step(struct fuzz *f)
{
    uint8_t step = input_byte(&f->in);
    struct machine *was = machine_enter(f->lone.machine);
    switch (step % 16) {
    case 0:
        client_drop(step & 16 ? &f->lone.client : &f->other, 0);
        break;
    case 1:
        if (f->rude == NULL) {
            f->rude = stream_connect(f->lone.machine->loop, "n1", NODE_CLIENT_PORT, &RUDE, f);
        }
        break;
    case 2:
        insult(f);
        break;
    case 3:
        machine_leave(was);
        lone_broker_pass((uint64_t)input_byte(&f->in) * 100 * NS_PER_MS);
        return;
    case 4:
        machine_leave(was);
        if (step >= 0xe0) {
            restart(f, step & 16);
        }
        return;
    default:
        ask(f, step & 16 ? &f->lone.client : &f->other);
    }
    machine_leave(was);
    if (step & 32) {
        lone_broker_pass(5 * NS_PER_MS);
    }
}

static void be_born(struct fuzz *f)
{
    lone_broker_init(&f->lone);
    node_set(&f->lone.node, "num.partitions=2");
    node_set(&f->lone.node, "offsets.topic.num.partitions=2");
    node_set(&f->lone.node, "transaction.state.log.num.partitions=2");
    node_set(&f->lone.node, "log.segment.bytes=1048576");
    node_set(&f->lone.node, "chronik.audit.enable=true");
    client_init(&f->other, f->lone.machine, 1);
    lone_broker_start(&f->lone);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct memory engine;
    memory_set_aside(&engine);
    struct fuzz *f = mem_zalloc(sizeof *f);
    f->in = bytes_of(data, size);
    be_born(f);
    for (unsigned i = 0; i < STEPS_MAX && f->in.len > 0; i++) {
        one_step(f);
    }
    lone_broker_finish(&f->lone, &engine);
    return 0;
}
