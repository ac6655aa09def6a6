/* Clients that measure how long a write to one partition waits. Each has connections of its own,
 * so that no partition waits behind another partition. */
#ifndef CHRONIK_TESTS_SIM_TWO_FAULTS_PROBES_H
#define CHRONIK_TESTS_SIM_TWO_FAULTS_PROBES_H

#include "../life.h"

#define PROBE_TIMEOUT_NS (30 * NS_PER_S) /* the Java client's request.timeout.ms */

enum probe_kind {
    PROBE_BUSY,        /* keeps writing to a partition of t0 */
    PROBE_QUIET,       /* writes to a partition of t0 until the first acknowledgement */
    PROBE_OFFSETS,     /* commits one offset, which writes to __consumer_offsets */
    PROBE_TRANSACTION, /* initialises a transactional id, which writes to __transaction_state */
};

struct probe {
    enum probe_kind kind;
    struct client client;
    struct producer *producer; /* NULL for the internal topics */
    char id[16];               /* of the group, or the transactional id */
    struct timer retry;
    uint64_t begun_ns;
    bool only_finds, is_done;
};

/* Consecutive values of `partition` select different partitions of an internal topic, too. */
void probe_start(struct probe *probe, struct life *life, enum probe_kind kind, unsigned partition);

/* Only finds a coordinator, which creates its internal topic without a write to that topic. */
void probe_find_coordinator(struct probe *probe, struct life *life, enum probe_kind kind);

/* Returns the length of the current wait, or 0. Call it regularly: it also ends a quiet probe. */
uint64_t probe_poll(struct probe *probe);

void probe_stop(struct probe *probe);

/* Starts a producer with the first free number. */
struct producer *probe_add_producer(struct life *life, struct client *client,
                                    const struct producer_habits *habits);

#endif
