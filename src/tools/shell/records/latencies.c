/* A histogram whose buckets grow with their values. */
#include "latencies.h"

static size_t latencies_bucket(uint64_t us)
{
    if (us < LATENCIES_FINE) {
        return us;
    }
    unsigned doubling = 63 - (unsigned)__builtin_clzll(us) - 4; /* 1: 32 to 63 */
    size_t bucket = doubling * LATENCIES_FINE + ((us >> (doubling - 1)) - LATENCIES_FINE);
    return min_u64(bucket, LATENCIES_DOUBLINGS * LATENCIES_FINE - 1);
}

/* The largest number that belongs there. */
static uint64_t latencies_top(size_t bucket)
{
    size_t doubling = bucket / LATENCIES_FINE;
    return doubling == 0 ? bucket
                         : ((LATENCIES_FINE + bucket % LATENCIES_FINE + 1) << (doubling - 1)) - 1;
}

void latencies_add(struct latencies *latencies, uint64_t us)
{
    latencies->buckets[latencies_bucket(us)]++;
    latencies->n++;
    latencies->sum_us += us;
    latencies->max_us = max_u64(latencies->max_us, us);
}

uint64_t latencies_at(const struct latencies *latencies, double part)
{
    uint64_t n = 0;
    for (size_t i = 0; i < countof(latencies->buckets); i++) {
        n += latencies->buckets[i];
        if (n > 0 && (double)n >= part * (double)latencies->n) {
            bool is_last = i + 1 == countof(latencies->buckets); /* the last bucket is unbounded */
            return is_last ? latencies->max_us : min_u64(latencies_top(i), latencies->max_us);
        }
    }
    return latencies->max_us;
}
