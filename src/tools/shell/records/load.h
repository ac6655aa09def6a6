/* Generated load, shared by `chronikctl bench` and Kafka's perf tests. */
#ifndef CHRONIK_TOOLS_SHELL_RECORDS_LOAD_H
#define CHRONIK_TOOLS_SHELL_RECORDS_LOAD_H

#include "tools/shell/shell.h"
#include "latencies.h"

#include <chronik/base/random.h>
#include <chronik/client/producer.h>

struct load {
    struct shell *shell;
    const char *topic;
    struct producer_options options;
    uint64_t most; /* records */
    size_t size;   /* bytes of each value */
    uint64_t rate; /* records a second; 0: as many as can be written */

    /* Records have been written, and what is below is up to date. May be NULL. */
    void (*moved)(struct load *load);

    uint64_t n;        /* records that were written */
    uint64_t begun_ns; /* when the first one was added, and */
    uint64_t ended_ns; /* time of the last acknowledgement, by loop_clock_ns() */
    struct latencies latencies;
    struct latencies recent; /* since the caller last cleared it */

    /* Private. */
    struct producer *producer;
    struct timer next;
    struct prng prng;
    uint8_t *value;
    uint64_t n_added;
};

/* Writes the records. Failures are reported. */
void load_run(struct load *load);

#endif
