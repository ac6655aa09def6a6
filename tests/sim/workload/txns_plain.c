/* Each batch counts as a transaction of its own, which is committed when it is acknowledged. It is
 * sent once: when no answer comes, nobody knows. */
#include "txns_plain.h"

#include "../checkers/watch.h"
#include "../world/world.h"

enum { PLAIN_VERSION = 9, PLAIN_RECORDS_MAX = 30 };

struct plain_writer {
    struct map_of_leaders *leaders;
    int32_t n_partitions;
    struct seen_txns *seen;
    unsigned number;
    struct txn_seen *batch; /* under way; NULL: none */
    unsigned n_records;
    bool settling;
    struct timer next;
};

static void plain_written(void *arg, const void *response)
{
    struct plain_writer *w = arg;
    const struct produce_response *in = response;
    bool ok = in != NULL && in->topics->partitions->error == KAFKA_NONE;
    w->batch->n_records = ok ? w->n_records : 0;
    seen_end(w->batch, ok ? TXN_COMMITTED : TXN_UNKNOWN);
    w->batch = NULL;
    if (!ok) {
        leaders_refresh(w->leaders);
    }
    timer_set_in(&w->next, between(1, chance(80) ? 10 : 500) * NS_PER_MS); /* in bursts */
}

static void plain_write(struct plain_writer *w, int32_t partition, unsigned node)
{
    struct batch_builder b;
    struct produce_request_partition part = produce_request_partition_default;
    struct produce_request_topic topic = { .name = text_of(TXNS_TOPIC),
                                           .partitions = &part,
                                           .n_partitions = 1 };
    const struct produce_request request = { .transactional_id = TEXT_NULL,
                                             .acks = -1,
                                             .timeout_ms = 1000,
                                             .topics = &topic,
                                             .n_topics = 1 };
    w->batch = seen_begin(w->seen, w->number);
    w->batch->asked = true;
    w->n_records = (unsigned)between(1, PLAIN_RECORDS_MAX);
    batch_builder_init(&b);
    for (unsigned i = 0; i < w->n_records; i++) {
        uint8_t value[SEEN_VALUE];
        seen_encode(w->batch, i, value);
        batch_builder_add(&b, loop_wall_ms(w->next.loop), bytes_of(value, sizeof value),
                          bytes_of(value, sizeof value), bytes_of(NULL, 0), 0);
    }
    part.partition_index = partition;
    part.records = (struct records){ .view = batch_builder_finish(&b) };
    client_ask(w->leaders->client, node, &wire_produce, PLAIN_VERSION, &request,
               between(300, 1500) * NS_PER_MS, plain_written, w);
    batch_builder_release(&b);
}

static void plain_step(struct timer *timer)
{
    struct plain_writer *w = container_of(timer, struct plain_writer, next);
    int32_t partition = (int32_t)prng_below(&world->prng, (uint64_t)w->n_partitions);
    int32_t leader = w->leaders->leaders[partition];
    if (leader >= 0 && !w->settling) {
        plain_write(w, partition, (unsigned)leader);
    } else if (!w->settling) {
        leaders_refresh(w->leaders);
        timer_set_in(timer, 50 * NS_PER_MS);
    }
}

struct plain_writer *plain_writer_new(struct map_of_leaders *leaders, int32_t n_partitions,
                                      struct seen_txns *seen, unsigned number)
{
    struct plain_writer *w = mem_zalloc(sizeof *w);
    *w = (struct plain_writer){
        .leaders = leaders, .n_partitions = n_partitions, .seen = seen, .number = number
    };
    timer_init(&w->next, leaders->client->machine->loop, plain_step);
    timer_set_in(&w->next, between(0, 500) * NS_PER_MS);
    return w;
}

void plain_writer_settle(struct plain_writer *w)
{
    w->settling = true;
}

bool plain_writer_is_settled(const struct plain_writer *w)
{
    return w->settling && w->batch == NULL;
}
