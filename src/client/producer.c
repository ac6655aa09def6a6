/* The producer: which partition a record goes to, and when a batch is closed.
 *
 * A batch is closed when it is full, when it has lingered, or when memory runs out; producer_send.c
 * takes it from there. Before anything can be added the topic has to be known, and, with acks=all,
 * the producer needs an id. Old clusters give none to users without a right of its own: then it
 * writes without. */
#include "producer.h"

#include <chronik/client/partitioner.h>
#include <errno.h>

enum {
    PRODUCER_TICK_MS = 100,
    PRODUCER_ID_MS = 60000, /* a time-out of transactions, which it does not have */
    PRODUCER_ID_BYTES = 65536,
    PRODUCER_COPIES = 6, /* of a record: as added, in its batch, on its way; and spare room */
};

/* ---- batches ----------------------------------------------------------------------------------*/

struct producer_batch *producer_take_batch(struct producer *producer)
{
    struct list *link = list_pop_front(&producer->spare);
    struct producer_batch *batch;
    if (link != NULL) {
        batch = container_of(link, struct producer_batch, link);
        batch_builder_reset(&batch->records);
        buf_clear(&batch->tags);
    } else {
        batch = mem_zalloc(sizeof *batch);
        batch_builder_init(&batch->records);
    }
    list_init(&batch->link);
    batch->counted = 0;
    batch->failing_since_ns = 0;
    batch->is_sealed = false;
    producer->n_waiting++;
    return batch;
}

void producer_drop_batch(struct producer *producer, struct producer_batch *batch)
{
    producer->used -= batch->counted;
    producer->n_waiting--;
    list_push_back(&producer->spare, &batch->link);
}

static void producer_close_batch(struct producer *producer, int32_t partition)
{
    struct producer_partition *p = producer->partitions[partition];
    list_push_back(&p->closed, &p->open->link);
    p->open = NULL;
    p->is_due = false;
    loop_defer(producer->client->loop, LOOP_ADVANCE, &producer->send);
}

void producer_close_due(struct producer *producer, int32_t partition)
{
    struct producer_partition *p = producer->partitions[partition];
    if (p->is_due && p->sent == NULL && list_empty(&p->closed)) {
        producer_close_batch(producer, partition);
    }
}

/* The batch waits for no more; records without a key go elsewhere from now on. */
static void producer_flush(struct producer *producer, int32_t partition)
{
    struct producer_partition *p = producer->partitions[partition];
    p->is_due = p->open != NULL;
    producer->sticky = producer->sticky == partition ? -1 : producer->sticky;
    producer_close_due(producer, partition);
}

static void producer_flush_all(struct producer *producer)
{
    for (int32_t i = 0; i < producer->n_partitions; i++) {
        producer_flush(producer, i);
    }
}

static void producer_on_linger(struct timer *timer)
{
    producer_flush_all(container_of(timer, struct producer, linger));
}

/* ---- records ----------------------------------------------------------------------------------*/

/* Any partition, but rather one that has a leader. */
static int32_t producer_choose(struct producer *producer)
{
    uint32_t random;
    loop_random(producer->client->loop, &random, sizeof random);
    int32_t first = (int32_t)(random % (uint32_t)producer->n_partitions);
    for (int32_t i = 0; i < producer->n_partitions; i++) {
        int32_t partition = (first + i) % producer->n_partitions;
        if (leaders_of(&producer->leaders, 0, partition) >= 0) {
            return partition;
        }
    }
    return first;
}

static int32_t producer_partition_of(struct producer *producer,
                                     const struct producer_record *record)
{
    if (record->partition >= 0) {
        return record->partition;
    }
    if (record->key.data != NULL) {
        return partition_of_key(record->key, producer->n_partitions);
    }
    producer->sticky = producer->sticky >= 0 ? producer->sticky : producer_choose(producer);
    return producer->sticky;
}

void producer_add(struct producer *producer, const struct producer_record *record)
{
    int32_t partition = producer_partition_of(producer, record);
    struct producer_partition *p = producer->partitions[partition];
    size_t len = record->key.len + record->value.len + record->headers.len;
    check(partition < producer->n_partitions);
    if (p->open != NULL && p->open->records.payload.len + len > producer->options.batch_bytes) {
        producer_close_batch(producer, partition);
        producer->sticky = -1;
    }
    if (p->open == NULL) {
        p->open = producer_take_batch(producer);
    }
    struct producer_batch *batch = p->open;
    size_t before = batch->records.payload.len;
    batch_builder_add(&batch->records, record->timestamp, record->key, record->value,
                      record->headers, record->n_headers);
    buf_put(&batch->tags, &record->tag, sizeof record->tag);
    size_t more = batch->records.payload.len - before + sizeof record->tag;
    batch->counted += more;
    producer->used += more;
    if (batch->records.payload.len >= producer->options.batch_bytes) {
        producer_close_batch(producer, partition);
        producer_flush(producer, partition);
    } else if (producer->options.linger_ms == 0) {
        producer_flush(producer, partition);
    } else if (!timer_is_set(&producer->linger)) {
        timer_set_in(&producer->linger, producer->options.linger_ms * NS_PER_MS);
    }
    if (!producer_has_room(producer)) {
        producer->was_full = true;
        producer_flush_all(producer);
    }
}

bool producer_has_room(const struct producer *producer)
{
    return producer->n_partitions > 0 && producer->has_id && !producer->is_over &&
           producer->used < producer->options.memory / PRODUCER_COPIES;
}

int32_t producer_partitions(const struct producer *producer)
{
    return producer->n_partitions;
}

void producer_move_on(struct producer *producer)
{
    if (producer->is_over) {
        return;
    }
    if (producer->is_finishing && producer->n_waiting == 0) {
        producer->is_over = true;
        producer->handler->done(producer->owner);
    } else if (producer->was_full && producer_has_room(producer)) {
        producer->was_full = false;
        producer->handler->room(producer->owner);
    }
}

void producer_finish(struct producer *producer)
{
    producer->is_finishing = true;
    producer_flush_all(producer);
    producer_move_on(producer);
}

/* ---- metadata and producer id -----------------------------------------------------------------*/

void producer_fail(struct producer *producer, int32_t partition, enum kafka_error error,
                   int problem)
{
    if (!producer->is_over) {
        producer->is_over = true;
        producer->handler->failed(producer->owner, partition, error, problem);
    }
}

/* Topic or id is unavailable now. */
static void producer_wait(struct producer *producer, enum kafka_error error, int problem)
{
    uint64_t now_ns = loop_now_ns(producer->client->loop);
    producer->failing_since_ns =
        producer->failing_since_ns != 0 ? producer->failing_since_ns : now_ns;
    stall_retrying(producer->client, producer->failing_since_ns, producer->leaders.topics->name, -1,
                   error);
    if (now_ns - producer->failing_since_ns > producer->options.timeout_ms * NS_PER_MS) {
        producer_fail(producer, -1, error, problem);
    } else if (!timer_is_set(&producer->tick)) {
        timer_set_in(&producer->tick, PRODUCER_TICK_MS * NS_PER_MS);
    }
}

static void producer_on_id(struct client_call *call)
{
    struct producer *producer = call->owner;
    const struct init_producer_id_response *response = call->response;
    producer->is_requesting_id = false;
    if (call->error == -ECANCELED || producer->is_over) {
        return;
    }
    bool has_none = call->error == -EPROTONOSUPPORT ||
                    (call->error == 0 && response->error == KAFKA_CLUSTER_AUTHORIZATION_FAILED);
    if (call->error == 0 && response->error == KAFKA_NONE) {
        producer->id = response->producer_id;
        producer->epoch = response->producer_epoch;
    } else if (!has_none) {
        enum kafka_error error = call->error == 0 ? response->error : KAFKA_NONE;
        if (error == KAFKA_NONE || kafka_error_retriable(error)) {
            producer_wait(producer, error, call->error);
        } else {
            producer_fail(producer, -1, error, 0);
        }
        return;
    }
    producer->has_id = true;
    producer->failing_since_ns = 0;
    loop_defer(producer->client->loop, LOOP_ADVANCE, &producer->send);
    producer_move_on(producer);
}

static void producer_request_id(struct producer *producer)
{
    static const struct init_producer_id_request REQUEST = {
        .transaction_timeout_ms = PRODUCER_ID_MS,
        .producer_id = -1,
        .producer_epoch = -1,
    };
    producer->is_requesting_id = true;
    arena_reset(&producer->id_arena);
    producer->id_call = (struct client_call){
        .api = &wire_init_producer_id,
        .request = &REQUEST,
        .node = CLIENT_ANY,
        .arena = &producer->id_arena,
        .done = producer_on_id,
        .owner = producer,
    };
    client_begin(producer->client, &producer->id_call);
}

void producer_renew(struct producer *producer)
{
    producer->has_id = false;
    producer->was_full = true;
    if (!producer->is_requesting_id) {
        producer_request_id(producer);
    }
}

static void producer_tick(struct timer *timer)
{
    struct producer *producer = container_of(timer, struct producer, tick);
    for (int32_t i = 0; i < producer->n_partitions; i++) {
        producer->partitions[i]->is_waiting = false;
    }
    if (producer->n_partitions == 0) {
        leaders_request(&producer->leaders);
    }
    if (!producer->has_id && !producer->is_requesting_id) {
        producer_request_id(producer);
    }
    loop_defer(producer->client->loop, LOOP_ADVANCE, &producer->send);
}

/* After partitions are added, keys are hashed over the new number, as other clients do. */
static void producer_on_leaders(struct leaders *leaders, int error)
{
    struct producer *producer = container_of(leaders, struct producer, leaders);
    const struct leaders_topic *topic = leaders->topics;
    if (producer->is_over) {
        return;
    }
    if (topic->n_partitions > producer->n_partitions) {
        producer->partitions =
            mem_realloc_array(producer->partitions, (size_t)topic->n_partitions, sizeof(void *));
    }
    while (producer->n_partitions < topic->n_partitions) {
        struct producer_partition *p = mem_zalloc(sizeof *p);
        p->producer_id = -1;
        list_init(&p->closed);
        producer->partitions[producer->n_partitions++] = p;
    }
    if (producer->n_partitions > 0) {
        producer->failing_since_ns = 0;
        producer_move_on(producer);
    } else if (error == 0 && !kafka_error_retriable(topic->error)) {
        producer_fail(producer, -1, topic->error, 0);
    } else {
        producer_wait(producer, error == 0 ? topic->error : KAFKA_NONE, error);
    }
}

/* ---- life cycle -------------------------------------------------------------------------------*/

struct producer *producer_new(struct client *client, const char *topic,
                              const struct producer_options *options,
                              const struct producer_handler *handler, void *owner)
{
    struct producer *producer = mem_zalloc(sizeof *producer);
    producer->client = client;
    producer->options = *options;
    if (options->batch_bytes == 0) {
        producer->options.batch_bytes = PRODUCER_BATCH;
    }
    producer->handler = handler;
    producer->owner = owner;
    producer->sticky = -1;
    producer->id = producer->epoch = -1;
    producer->has_id = options->acks != -1; /* only acks=all needs an id */
    producer->was_full = true;
    list_init(&producer->spare);
    list_init(&producer->requests);
    loop_task_init(&producer->send, producer_send);
    timer_init(&producer->linger, client->loop, producer_on_linger);
    timer_init(&producer->tick, client->loop, producer_tick);
    arena_init(&producer->id_arena, PRODUCER_ID_BYTES);
    leaders_init(&producer->leaders, client, &topic, 1, producer_on_leaders);
    producer->leaders.may_create = options->may_create;
    leaders_request(&producer->leaders);
    if (!producer->has_id) {
        producer_request_id(producer);
    }
    return producer;
}

void producer_free(struct producer *producer)
{
    struct list *link;
    if (producer == NULL) {
        return;
    }
    loop_task_cancel(&producer->send);
    timer_cancel(&producer->linger);
    timer_cancel(&producer->tick);
    for (int32_t i = 0; i < producer->n_partitions; i++) {
        struct producer_partition *p = producer->partitions[i];
        list_splice_back(&producer->spare, &p->closed);
        if (p->open != NULL) {
            list_push_back(&producer->spare, &p->open->link);
        }
        if (p->sent != NULL) {
            list_push_back(&producer->spare, &p->sent->link);
        }
        free(p);
    }
    while ((link = list_pop_front(&producer->spare)) != NULL) {
        struct producer_batch *batch = container_of(link, struct producer_batch, link);
        batch_builder_release(&batch->records);
        buf_release(&batch->tags);
        free(batch);
    }
    while ((link = list_pop_front(&producer->requests)) != NULL) {
        struct producer_request *request = container_of(link, struct producer_request, link);
        arena_release(&request->arena);
        free(request);
    }
    free(producer->partitions);
    leaders_release(&producer->leaders);
    arena_release(&producer->id_arena);
    free(producer);
}
