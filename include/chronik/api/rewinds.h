/* Recognizes the oldest unacknowledged batch of an idempotent producer.
 *
 * After an error a producer waits for its requests in flight, and then resends its unacknowledged
 * batches in order. So if the sequence of a batch is not above that of the connection's previous
 * batch for the partition, the producer has rewound, and no earlier batch awaits a retry. The
 * leader needs this proof for a batch after a sequence gap (docs/develop/durability.md, "Sequence
 * gaps").
 *
 * The table has an entry only where the previous batch was refused for a gap. An entry permits and
 * never forbids, so losing an entry costs the producer a retry and cannot lose a record.
 *
 * Each connection has a table, which ends with the connection. It can always hold REWINDS_OWN
 * entries, so every retry advances that many partitions whatever other clients do. It holds more
 * while it is smaller than the unused part of REWINDS_SHARED. */
#ifndef CHRONIK_API_REWINDS_H
#define CHRONIK_API_REWINDS_H

#include <chronik/base/map.h>

enum {
    REWINDS_OWN = 64,         /* entries of one connection */
    REWINDS_SHARED = 32768,   /* entries of one node */
    REWINDS_KEPT_S = 600,     /* longer than any client's retry backoff */
    REWINDS_KEPT_FULL_S = 10, /* in a full table */
};

struct rewinds {
    struct map map;    /* oldest first */
    size_t n_slots;    /* the most entries since the map was empty: its buckets do not shrink */
    size_t *n_on_node; /* the slots of all connections */
};

struct rewind_batch {
    uint64_t topic_hash; /* of the name or id in the request: the topic need not exist */
    int32_t partition;

    int32_t leader_epoch; /* sequences may wrap while another node leads */
    int64_t producer_id;  /* -1: none, or the batch could not be parsed */
    int16_t producer_epoch;
    int32_t sequence;
};

void rewinds_init(struct rewinds *rewinds, size_t *n_on_node);
void rewinds_release(struct rewinds *rewinds);

/* Must see every batch in the order of arrival, including invalid batches. Removes the entry of the
 * batch's partition, and returns true if the batch is a rewind. */
bool rewinds_arrive(struct rewinds *rewinds, const struct rewind_batch *batch, uint64_t now_ns);

/* Records a batch that was refused for a gap, before the connection's next batch arrives. */
void rewinds_expect(struct rewinds *rewinds, const struct rewind_batch *batch, uint64_t now_ns);

#endif
