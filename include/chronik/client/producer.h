/* Writes records to a topic, in batches, pipelined over its partitions.
 *
 *     struct producer *producer = producer_new(client, "orders", &options, &handler, owner);
 *     producer_has_room(producer)        false before the topic is known, and while much waits
 *     producer_add(producer, &record);
 *     producer_finish(producer);         `done` follows when all has been answered
 *     client_free(client);
 *     producer_free(producer);
 *
 * Keys choose the partition as Java's client does; records without one go to a partition at random,
 * batch by batch. A partition has one batch in flight at a time, so retries keep the order of its
 * records. With acks=all the producer is idempotent (KIP-98). Transient errors are retried for
 * `timeout_ms`. A batch with an invalid record is split until that record is found; the others are
 * written. */
#ifndef CHRONIK_CLIENT_PRODUCER_H
#define CHRONIK_CLIENT_PRODUCER_H

#include <chronik/client/client.h>
#include <chronik/wire/records.h>

struct producer;

struct producer_options {
    int16_t acks; /* -1: of all replicas in sync; 1: of the leader */
    enum codec codec;
    bool may_create;     /* as allow_auto_topic_creation of Metadata */
    size_t memory;       /* bytes of unacknowledged records */
    size_t batch_bytes;  /* of records in a batch; 0: PRODUCER_BATCH */
    unsigned linger_ms;  /* as linger.ms */
    unsigned timeout_ms; /* for a batch to be written */
};

enum { PRODUCER_BATCH = 500000 }; /* bytes: half a MiB with the batch's overhead */

struct producer_record {
    int32_t partition; /* -1: by key */
    int64_t timestamp; /* ms */
    struct bytes key, value;
    struct bytes headers; /* encoded, as record_header_put() does */
    int32_t n_headers;
    uint64_t tag; /* for the caller: a line number, or a time */
};

struct producer_handler {
    /* Records have been written: their tags. */
    void (*written)(void *owner, const uint64_t *tags, size_t n);

    /* A record was rejected; `message` is the broker's, or null. */
    void (*refused)(void *owner, uint64_t tag, enum kafka_error error, struct text message);

    /* There is room (again). */
    void (*room)(void *owner);

    /* Every record was acknowledged or rejected. This is the last callback. */
    void (*done)(void *owner);

    /* A fatal error: of the broker, or -errno as in struct client_call. `partition` -1: the whole
     * topic. This is the last callback. */
    void (*failed)(void *owner, int32_t partition, enum kafka_error error, int problem);
};

/* Keeps the handler; copies the rest. */
struct producer *producer_new(struct client *client, const char *topic,
                              const struct producer_options *options,
                              const struct producer_handler *handler, void *owner);

bool producer_has_room(const struct producer *producer);

/* Partitions of the topic; known when there was room. */
int32_t producer_partitions(const struct producer *producer);

/* Copies the record. There is room, and the partition exists. */
void producer_add(struct producer *producer, const struct producer_record *record);

/* Flushes the open batches; `done` follows when all are acknowledged. */
void producer_finish(struct producer *producer);

/* The client has to be freed already, or have no call in flight. */
void producer_free(struct producer *producer);

#endif
