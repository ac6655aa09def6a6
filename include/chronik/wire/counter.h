/* The protocol's 32-bit counters of requests: correlation ids, and the epochs of fetch and share
 * sessions (KIP-227, KIP-932). */
#ifndef CHRONIK_WIRE_COUNTER_H
#define CHRONIK_WIRE_COUNTER_H

#include <stdint.h>

/* 1 follows INT32_MAX, since the epoch 0 opens a session and -1 closes it. */
static inline int32_t wire_counter_next(int32_t counter)
{
    return counter == INT32_MAX ? 1 : counter + 1;
}

#endif
