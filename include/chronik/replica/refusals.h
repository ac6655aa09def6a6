/* The batches of idempotent producers that this node has recently answered with an error.
 *
 * A refused batch is evidence that its successor follows a gap. */
#ifndef CHRONIK_REPLICA_REFUSALS_H
#define CHRONIK_REPLICA_REFUSALS_H

#include <chronik/wire/records.h>

struct partition;
struct replicas;

enum { REFUSALS_BYTES = 256 << 10 };

/* `topic` is the topic's id. It is the name only if the node does not know the id, so that the
 * refusals of a deleted topic do not count for its successor. */
void refusals_add(struct replicas *r, struct bytes topic, int32_t partition, const struct batch *b);

/* Returns true if the producer's batch before `b` was refused. */
bool refusals_precede(const struct partition *p, const struct batch *b);

/* Notes that the producer of `b` was asked for a rewind. The note holds for all epochs and
 * sequences, because the Java producer renumbers its batches in flight when it bumps its epoch. */
void refusals_add_rewind(const struct partition *p, const struct batch *b);
bool refusals_await_rewind(const struct partition *p, const struct batch *b);

/* Forgets that an earlier attempt of `b` was refused, and that a rewind was asked for. */
void refusals_remove(const struct partition *p, const struct batch *b);

#endif
