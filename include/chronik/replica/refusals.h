/* Refused batches of idempotent producers, which will be retried.
 *
 * A producer sends several batches before the first is answered. The first may be refused
 * temporarily, because too few replicas are in sync or the disk is full. If the next arrives after
 * the cause has passed, it follows a sequence gap. OUT_OF_ORDER_SEQUENCE_NUMBER would be wrong
 * then: librdkafka bumps the producer epoch on all partitions, and resends what was in flight on
 * the others under new sequence numbers. Nor may the batch be accepted, as Apache Kafka does if the
 * log does not know the producer: the first batch would be refused for good. So the rule is (11 in
 * docs/develop/durability.md):
 *
 *     Batches after a refused one get the same error until that batch is retried: for a second,
 *     and the next four once each, however late they are read. Any other gap gets
 *     NOT_LEADER_OR_FOLLOWER until it is a second old, since the previous leader may have refused
 *     the missing batch.
 *
 * A batch that was refused for another one's sake is awaited in its turn.
 *
 * After that the log decides, as in Kafka: a known producer has to bump its epoch, and an unknown
 * one may begin with any sequence, as after producer.id.expiration.ms. A gap cannot be detected for
 * an unknown producer, so one is assumed during a leader's first second. */
#ifndef CHRONIK_REPLICA_REFUSALS_H
#define CHRONIK_REPLICA_REFUSALS_H

#include <chronik/base/map.h>
#include <chronik/base/text.h>
#include <chronik/io/timer.h>
#include <chronik/wire/error.h>
#include <chronik/wire/records.h>

enum {
    GAP_YOUNG_NS = NS_PER_S,
    REFUSALS_MAX = 32768, /* producers that one node remembers; and as many gaps */
};

struct refusals {
    struct map refused, gaps; /* struct refusal, oldest first */
    uint64_t seed;
    uint64_t full_until_ns; /* a second after `refused` was last full */
};

/* By name: a node may refuse a batch because it has not heard of the topic yet. */
struct refusal_partition {
    struct text topic;
    int32_t partition;
};

void refusals_init(struct refusals *refusals, uint64_t seed);
void refusals_release(struct refusals *refusals);

/* Records a batch that was refused with a retriable error. */
void refusals_note(struct refusals *refusals, const struct refusal_partition *where,
                   const struct batch *batch, enum kafka_error error, uint64_t now_ns);

/* For a batch that follows a gap, or may: returns the error of the refused batch in that gap, or
 * KAFKA_NONE. While the table overflows, a batch without an entry gets NOT_LEADER_OR_FOLLOWER, and
 * an entry as soon as there is room. */
enum kafka_error refusals_decide(struct refusals *refusals, const struct refusal_partition *where,
                                 const struct batch *batch, uint64_t now_ns);

/* Returns true until the gap before the batch is a second old. */
bool refusals_gap_is_young(struct refusals *refusals, const struct refusal_partition *where,
                           const struct batch *batch, uint64_t now_ns);

/* Call when the batch has been appended. */
void refusals_forget(struct refusals *refusals, const struct refusal_partition *where,
                     const struct batch *batch);

#endif
