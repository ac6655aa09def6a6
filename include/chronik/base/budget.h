/* The memory budget of a node: a fixed share for each use that grows with load.
 *
 * The budget is BUDGET_FACTOR times chronik.memory.bytes, so by default it is the memory of the
 * container. No use borrows from another use, so clients cannot take the memory that replication
 * needs. docs/operate/sizing.md says what happens when a share is used up. */
#ifndef CHRONIK_BASE_BUDGET_H
#define CHRONIK_BASE_BUDGET_H

#include <chronik/base/mem.h>

enum { BUDGET_FACTOR = 4 };

/* id, divisor of chronik.memory.bytes, the most bytes that are useful. The accounts of account.h
 * are shares of the same budget. */
#define BUDGET_SHARES(X)                                                                           \
    X(REQUESTS, 2, MIB(256))                                                                       \
    X(RESPONSES, 4, UINT64_MAX)                                                                    \
    X(SOCKETS, 3, UINT64_MAX)                                                                      \
    X(PEER_SOCKETS, 4, UINT64_MAX)                                                                 \
    X(TAILS, 3, UINT64_MAX)                                                                        \
    X(SPARES, 8, MIB(16))                                                                          \
    X(PIECES, 8, MIB(128))                                                                         \
    X(INDEXES, 16, UINT64_MAX)                                                                     \
    X(COMPACTION_KEYS, 6, UINT64_MAX)                                                              \
    X(FEEDS, 8, UINT64_MAX)                                                                        \
    X(FETCHERS, 16, UINT64_MAX)                                                                    \
    X(MIRRORS, 8, MIB(64))                                                                         \
    X(TRANSFERS, 4, MIB(256))                                                                      \
    X(MANIFESTS, 16, MIB(32))                                                                      \
    X(READ_AHEAD, 16, MIB(16))                                                                     \
    X(RECENT_CLIENTS, 512, UINT64_MAX)                                                             \
    X(REGISTRY_HTTP, 8, MIB(64))                                                                   \
    X(REGISTRY_QUEUES, 16, MIB(256))

enum budget_share {
#define X(id, part, max) BUDGET_##id,
    BUDGET_SHARES(X)
#undef X
};

/* Returns the size of a share, which is at least 1 MiB. `memory_bytes` is chronik.memory.bytes. */
uint64_t budget_bytes(uint64_t memory_bytes, enum budget_share share);

/* Network threads read requests ahead and decompress their batches. The memory for both is a part
 * of the fraction for requests. budget_request_bytes() returns what is left of BUDGET_REQUESTS. */
uint64_t budget_network_bytes(uint64_t memory_bytes);
uint64_t budget_validation_bytes(uint64_t memory_bytes);
uint64_t budget_request_bytes(uint64_t memory_bytes, bool has_network_threads);

#endif
