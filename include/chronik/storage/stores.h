/* The open stores of a node, one for each log directory.
 *
 * Code that has a log reaches its store through log_store(). The set answers what concerns the
 * whole node: where a partition's log is, where a new one goes, and sums. It does not own the
 * stores. A zero-initialised set is empty. */
#ifndef CHRONIK_STORAGE_STORES_H
#define CHRONIK_STORAGE_STORES_H

#include <chronik/storage/stats.h>
#include <chronik/storage/store.h>

enum { STORES_MAX = 64 }; /* so that a subset is a mask of 64 bits */

struct stores {
    struct store **items;
    size_t n;
    size_t n_missing; /* configured directories that are not in the set, since they are unusable */
};

/* Returns the store with this directory id, or NULL. */
struct store *stores_by_id(const struct stores *stores, const struct uuid *directory_id);

/* Returns true if the two are on one file system. */
bool stores_share_disk(const struct store *a, const struct store *b);

/* Returns an earlier store of the set that is on the same file system as store `i`, or NULL. */
struct store *stores_same_disk(const struct stores *stores, size_t i);

/* Accepts logs that were moved between directories by hand: the log that has
 * lost its files is dropped, if the one that has them is whole. Returns their number. */
size_t stores_accept_moves(const struct stores *stores);

/* Returns the log of a partition, or NULL if no store has it. Of several it is the most complete
 * one: without damage, with the highest epoch and end. */
struct log *stores_find(const struct stores *stores, const struct uuid *topic_id,
                        int32_t partition);

/* Returns the store for a new log: the one with the most free space. Stores with nearly as much
 * take turns, counted by `*turn`, so that a topic is spread over them. Offline stores, and those in
 * the mask `excluded`, are never chosen; NULL if none is left. */
struct store *stores_choose(const struct stores *stores, uint64_t excluded, size_t *turn);

/* Calls store_each() for every store. */
void stores_each(const struct stores *stores, void (*visit)(struct log *log, void *arg), void *arg);

/* A position in a pass over all logs. Zeroed: the beginning. */
struct stores_cursor {
    size_t store;
    uint64_t place; /* see map_scan() */
};

/* Like stores_each(), for about `n` logs from the cursor on. Logs may come and go between calls;
 * one that stays is visited once. Returns true if the pass is complete. */
bool stores_scan(const struct stores *stores, struct stores_cursor *cursor, uint64_t n,
                 void (*visit)(struct log *log, void *arg), void *arg);

/* Returns a store whose disk is full, or NULL. */
struct store *stores_find_full(const struct stores *stores);

/* Returns the sum of store_held(). */
uint64_t stores_held(const struct stores *stores);

/* Returns the sum of store_log_bytes(), with and without the hidden segments. */
uint64_t stores_log_bytes(const struct stores *stores);
uint64_t stores_visible_bytes(const struct stores *stores);

/* Returns the sums of store_space() over the online stores; a file system counts once. */
struct store_space stores_space(const struct stores *stores);

/* Registers the stores' metrics. If there are several, each series has the label `directory`. */
void stores_metrics(const struct stores *stores, struct metrics *metrics);

#endif
