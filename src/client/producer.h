/* Internals of the producer. */
#ifndef CHRONIK_SRC_CLIENT_PRODUCER_H
#define CHRONIK_SRC_CLIENT_PRODUCER_H

#include "internal.h"

#include <chronik/client/leaders.h>
#include <chronik/client/producer.h>

struct producer_batch {
    struct list link; /* in its partition's `closed`, or among the spare ones */
    struct batch_builder records;
    struct buf tags;           /* uint64_t */
    size_t counted;            /* bytes of `used` */
    uint64_t failing_since_ns; /* since when it cannot be written; 0: it never failed */
    bool is_sealed;            /* `records.out` is what is sent, again and again */
};

struct producer_partition {
    struct producer_batch *open; /* takes records; NULL: none */
    struct list closed;          /* in their order */
    struct producer_batch *sent; /* in flight; NULL: none */
    int32_t sequence;            /* of the next record */
    int64_t producer_id;         /* that the sequence belongs to */
    bool is_waiting;             /* for its leader: not before the next tick */
    bool is_due;                 /* `open` is sent as soon as nothing is in front of it */
};

/* A request to a leader. */
struct producer_request {
    struct producer *producer;
    struct client_call call;
    struct arena arena;
    struct list link;    /* in `requests` */
    int32_t *partitions; /* in it */
    int32_t n_partitions;
};

struct producer {
    struct client *client;
    struct producer_options options;
    const struct producer_handler *handler;
    void *owner;
    struct leaders leaders;
    struct producer_partition **partitions;
    int32_t n_partitions;
    int32_t sticky; /* takes records without a key; -1: to be chosen */
    struct list spare, requests;
    size_t used;      /* bytes that wait */
    size_t n_waiting; /* unacknowledged batches, including open ones */
    struct loop_task send;
    struct timer linger; /* open batches are closed when it ends */
    struct timer tick;   /* partitions that wait are tried again */
    int64_t id;          /* for records to be written once; -1: without */
    int16_t epoch;
    struct client_call id_call;
    struct arena id_arena;
    uint64_t failing_since_ns; /* since when topic or id is unavailable */
    bool has_id, is_requesting_id, is_finishing, is_over, was_full;
};

/* ---- producer.c -------------------------------------------------------------------------------*/

/* An empty batch, which may have been used before. */
struct producer_batch *producer_take_batch(struct producer *producer);

/* Recycles a batch whose records are acknowledged or rejected. */
void producer_drop_batch(struct producer *producer, struct producer_batch *batch);

void producer_fail(struct producer *producer, int32_t partition, enum kafka_error error,
                   int problem);

/* Closes the open batch if it is due and none is ahead of it, so that records accumulate while a
 * batch is in flight. */
void producer_close_due(struct producer *producer, int32_t partition);

/* Tells the caller what has become possible. */
void producer_move_on(struct producer *producer);

/* The producer needs another id: brokers have forgotten what it has written. */
void producer_renew(struct producer *producer);

/* ---- producer_send.c --------------------------------------------------------------------------*/

/* Sends the first closed batch of each partition that has none in flight. */
void producer_send(struct loop_task *task);

#endif
