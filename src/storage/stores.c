/* The set of a node's stores: lookups and sums. */
#include <chronik/storage/stores.h>

#include "internal.h"

#include <errno.h>

struct log *stores_find(const struct stores *stores, const struct uuid *topic_id, int32_t partition)
{
    struct log *log = NULL;
    for (size_t i = 0; i < stores->n && log == NULL; i++) {
        log = store_find(stores->items[i], topic_id, partition);
    }
    return log;
}

struct store *stores_choose(const struct stores *stores)
{
    struct store *best = stores->items[0];
    for (size_t i = 1; i < stores->n; i++) {
        if (stores->items[i]->space.available > best->space.available) {
            best = stores->items[i];
        }
    }
    return best;
}

void stores_each(const struct stores *stores, void (*visit)(struct log *log, void *arg), void *arg)
{
    for (size_t i = 0; i < stores->n; i++) {
        store_each(stores->items[i], visit, arg);
    }
}

struct store *stores_find_full(const struct stores *stores)
{
    for (size_t i = 0; i < stores->n; i++) {
        if (store_writable(stores->items[i]) == -ENOSPC) {
            return stores->items[i];
        }
    }
    return NULL;
}

uint64_t stores_held(const struct stores *stores)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < stores->n; i++) {
        bytes += store_held(stores->items[i]);
    }
    return bytes;
}

uint64_t stores_log_bytes(const struct stores *stores)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < stores->n; i++) {
        bytes += store_log_bytes(stores->items[i]);
    }
    return bytes;
}

struct store_space stores_space(const struct stores *stores)
{
    struct store_space sum = { 0 }, one;
    for (size_t i = 0; i < stores->n; i++) {
        store_space(stores->items[i], &one);
        sum.total += one.total;
        sum.available += one.available;
    }
    return sum;
}
