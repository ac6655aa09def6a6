/* How long things have taken: counted in buckets, so that millions need no memory. */
#ifndef CHRONIK_TOOLS_SHELL_RECORDS_LATENCIES_H
#define CHRONIK_TOOLS_SHELL_RECORDS_LATENCIES_H

#include <chronik/base/mem.h>

enum {
    LATENCIES_FINE = 32, /* buckets per doubling: an error of 3 % at most */
    LATENCIES_DOUBLINGS = 40,
};

struct latencies {
    uint64_t buckets[LATENCIES_DOUBLINGS * LATENCIES_FINE];
    uint64_t n, sum_us, max_us;
};

void latencies_add(struct latencies *latencies, uint64_t us);

/* Returns a quantile such as 0.99, in microseconds; 0 without samples. */
uint64_t latencies_at(const struct latencies *latencies, double part);

#endif
