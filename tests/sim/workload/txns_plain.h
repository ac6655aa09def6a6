/* A producer without transactions, beside those of txns.h in their topic: a compaction meets its
 * records before, between and behind theirs. */
#ifndef CHRONIK_TESTS_SIM_WORKLOAD_TXNS_PLAIN_H
#define CHRONIK_TESTS_SIM_WORKLOAD_TXNS_PLAIN_H

#include "txns_read.h"

struct plain_writer;

/* Writes to the first `n_partitions` keys of `leaders`. `number`: its name among the writers. */
struct plain_writer *plain_writer_new(struct map_of_leaders *leaders, int32_t n_partitions,
                                      struct seen_txns *seen, unsigned number);

/* Begins nothing new. Is all answered? */
void plain_writer_settle(struct plain_writer *writer);
bool plain_writer_is_settled(const struct plain_writer *writer);

#endif
