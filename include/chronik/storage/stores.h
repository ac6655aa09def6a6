/* The open stores of a node, one for each log directory.
 *
 * Code that has a log reaches its store through log_store(). The set answers what concerns the
 * whole node: where a partition's log is, where a new one goes, and sums. It does not own the
 * stores. A zero-initialised set is empty. */
#ifndef CHRONIK_STORAGE_STORES_H
#define CHRONIK_STORAGE_STORES_H

#include <chronik/storage/stats.h>
#include <chronik/storage/store.h>

struct stores {
    struct store **items;
    size_t n;
};

/* Returns the log of a partition, or NULL if no store has it. */
struct log *stores_find(const struct stores *stores, const struct uuid *topic_id,
                        int32_t partition);

/* Returns the store for a new log: the one with the most free space. The set must not be empty. */
struct store *stores_choose(const struct stores *stores);

/* Calls store_each() for every store. */
void stores_each(const struct stores *stores, void (*visit)(struct log *log, void *arg), void *arg);

/* Returns a store whose disk is full, or NULL. */
struct store *stores_find_full(const struct stores *stores);

/* Returns the sum of store_held(). */
uint64_t stores_held(const struct stores *stores);

/* Returns the sum of store_log_bytes(). */
uint64_t stores_log_bytes(const struct stores *stores);

/* Returns the sums of store_space(). */
struct store_space stores_space(const struct stores *stores);

#endif
