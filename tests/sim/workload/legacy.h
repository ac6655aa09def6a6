/* Logs that nodes have from another cluster.
 *
 * Either the first node has them: adopted, they go on at offsets that soon need more than 31 bits,
 * in leader epochs near their limit. Or all nodes have the same ones, with records: at first in a
 * format from before Kafka 0.11. */
#ifndef CHRONIK_TESTS_SIM_WORKLOAD_LEGACY_H
#define CHRONIK_TESTS_SIM_WORKLOAD_LEGACY_H

#include <chronik/base/uuid.h>

#include "../world/drive.h"

enum { LEGACY_START = INT32_MAX - 147 }; /* all before it was deleted */

/* Of the topics t0, t1, ... */
void legacy_put(struct drive *drive, unsigned n_topics, unsigned n_partitions);

/* What each of these logs holds; the value of a record is its offset. */
struct legacy_records {
    unsigned n_old, n_new; /* in messages of format `magic`, and in batches; 0: no such logs */
    int8_t magic;          /* 0 or 1 */
    bool epochs_fall;      /* in the midst of the batches */
};

void legacy_put_records(struct drive *drive, unsigned n_topics, unsigned n_partitions,
                        const struct legacy_records *records);

/* The id that such a topic has, wherever it is known. */
struct uuid legacy_id(unsigned topic);

#endif
