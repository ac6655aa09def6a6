/* The memory of responses to clients, from the read of their records until the kernel has taken
 * their last byte.
 *
 * Each connection has a claim. While the memory is used up, fetches that want to read wait in FIFO
 * order. The place in the queue belongs to the connection: a fetch that reaches its max_wait_ms is
 * answered without records, and the connection's next fetch continues from the same place. The
 * server closes connections that hold memory and do not read (memory_watch.c). */
#ifndef CHRONIK_REPLICA_RESPONSE_MEMORY_H
#define CHRONIK_REPLICA_RESPONSE_MEMORY_H

#include <chronik/io/timer.h>
#include <chronik/storage/stores.h>

/* The bytes that a response may take from the tails of the logs without waiting, so that consumers
 * of new records do not queue behind consumers of a backlog. */
enum { RESPONSE_SMALL = 16 * 1024 };

/* The shortest wait for memory: a client that asks for no wait would otherwise miss every turn. */
#define RESPONSE_WAIT_MIN_NS (100 * NS_PER_MS)

struct response_memory {
    struct loop *loop;
    uint64_t max;  /* bytes */
    uint64_t used; /* by claims, and reserved for reads from disk */

    /* A response can keep a buffer alive that is larger than its records, so the memory also counts
     * as used up while stores_held() is above `held_max`. `stores` may be NULL. */
    const struct stores *stores;
    uint64_t held_max;

    struct list queue;      /* struct response_claim */
    struct loop_task grant; /* serves the queue */
    struct timer *watch;    /* the server's timer, which is set when a claim waits; or NULL */
    uint64_t moved_ns;      /* when the queue formed, or a claim last got its turn */
    uint64_t waits_total;
};

struct response_claim {
    struct response_memory *memory;
    uint64_t bytes;         /* counted in memory->used */
    uint64_t granted;       /* the part of `bytes` that is reserved for the claim's turn */
    struct list link;       /* in memory->queue */
    struct loop_task *wake; /* of the fetch that waits; NULL between two fetches */
    uint64_t since_ns;      /* when the wait began */
    bool missed_turn;       /* the turn came between two fetches: the next fetch is served first */
};

/* The memory begins without a limit. */
void response_memory_init(struct response_memory *memory, struct loop *loop);
void response_memory_release(struct response_memory *memory);

/* Reserves memory for a read from disk that is in progress, and returns the amount for
 * response_memory_refund(). `batch_max` is the topic's max.message.bytes. */
uint32_t response_memory_reserve(struct response_memory *memory, const struct log_read *read,
                                 uint64_t batch_max);

/* Also serves the queue, in the next turn of the loop. */
void response_memory_refund(struct response_memory *memory, uint64_t bytes);

/* Returns true if records that have arrived without a reservation must be dropped. */
static inline bool response_memory_is_overdrawn(const struct response_memory *memory)
{
    return memory->used / 3 > memory->max / 2;
}

void response_claim_init(struct response_claim *claim, struct response_memory *memory);
void response_claim_release(struct response_claim *claim);

/* Returns the size up to which the response may grow now; its first batch may be larger. Returns 0
 * if the fetch has to wait. A NULL claim has no limit. */
uint64_t response_claim_room(const struct response_claim *claim);

/* Joins the queue, or keeps the place in it. `wake` is deferred when the claim's turn has come. */
void response_claim_wait(struct response_claim *claim, struct loop_task *wake);

/* Call when a fetch ends. The claim, which may be NULL, keeps its place. */
static inline void response_claim_detach(struct response_claim *claim)
{
    if (claim != NULL) {
        claim->wake = NULL;
    }
}

/* Counts records that were added to the response. The claim may be NULL. */
static inline void response_claim_add(struct response_claim *claim, uint64_t bytes)
{
    if (claim != NULL) {
        claim->bytes += bytes;
        claim->memory->used += bytes;
    }
}

/* Gives back bytes that response_claim_add() has counted. */
void response_claim_sub(struct response_claim *claim, uint64_t bytes);

/* Gives back the reservation of a turn, if the claim has one. The claim may be NULL. */
static inline void response_claim_end_turn(struct response_claim *claim)
{
    if (claim != NULL && claim->granted > 0) {
        uint64_t granted = claim->granted;
        claim->granted = 0;
        response_claim_sub(claim, granted);
    }
}

#endif
