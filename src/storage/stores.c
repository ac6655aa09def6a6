/* The set of a node's stores: lookups and sums. */
#include <chronik/storage/stores.h>

#include "internal.h"

#include <chronik/storage/discard.h>
#include <errno.h>

struct store *stores_by_id(const struct stores *stores, const struct uuid *directory_id)
{
    for (size_t i = 0; i < stores->n; i++) {
        if (uuid_equal(&stores->items[i]->identity.directory_id, directory_id)) {
            return stores->items[i];
        }
    }
    return NULL;
}

bool stores_share_disk(const struct store *a, const struct store *b)
{
    return a->mount != NULL && b->mount != NULL && strcmp(a->mount, b->mount) == 0;
}

struct store *stores_same_disk(const struct stores *stores, size_t i)
{
    for (size_t k = 0; k < i; k++) {
        if (stores_share_disk(stores->items[k], stores->items[i])) {
            return stores->items[k];
        }
    }
    return NULL;
}

static bool log_is_further(const struct log *a, const struct log *b)
{
    if ((a->damage == NULL) != (b->damage == NULL)) {
        return a->damage == NULL;
    }
    int32_t epoch_a = log_epoch_at(a, a->end - 1), epoch_b = log_epoch_at(b, b->end - 1);
    return epoch_a != epoch_b ? epoch_a > epoch_b : a->end > b->end;
}

struct log *stores_find(const struct stores *stores, const struct uuid *topic_id, int32_t partition)
{
    struct log *best = NULL;
    for (size_t i = 0; i < stores->n; i++) {
        struct log *log = store_find(stores->items[i], topic_id, partition);
        best = log != NULL && (best == NULL || log_is_further(log, best)) ? log : best;
    }
    return best;
}

size_t stores_accept_moves(const struct stores *stores)
{
    size_t n = 0;
    if (stores->n == 1) {
        return 0;
    }
    for (size_t i = 0; i < stores->n; i++) {
        map_each (node, &stores->items[i]->logs) {
            struct log *from = container_of(node, struct log, node);
            struct log *to =
                from->vanished ? stores_find(stores, &from->topic_id, from->partition) : NULL;
            if (to != NULL && to->end == from->end && log_is_prefix_of(from, to)) {
                log_move_start(to, from->start, NULL, NULL);
                log_set_high_watermark(to, from->high_watermark);
                n += log_discard(from, &(struct discard){ .reason = DISCARD_DUPLICATE }) == 0;
            }
        }
    }
    return n;
}

struct store *stores_choose(const struct stores *stores, uint64_t excluded, size_t *turn)
{
    uint64_t most = 0;
    for (size_t i = 0; i < stores->n; i++) {
        struct store_space space;
        store_space(stores->items[i], &space);
        excluded |= (uint64_t)store_offline(stores->items[i]) << i;
        most = excluded >> i & 1 ? most : max_u64(most, space.available);
    }
    for (size_t tries = 0; tries < stores->n; tries++) {
        size_t i = (*turn)++ % stores->n;
        if ((excluded >> i & 1) == 0 &&
            stores->items[i]->space.available + grace_bytes(stores->items[i]) >= most - most / 5) {
            return stores->items[i];
        }
    }
    return NULL;
}

void stores_each(const struct stores *stores, void (*visit)(struct log *log, void *arg), void *arg)
{
    for (size_t i = 0; i < stores->n; i++) {
        store_each(stores->items[i], visit, arg);
    }
}

bool stores_scan(const struct stores *stores, struct stores_cursor *cursor, uint64_t n,
                 void (*visit)(struct log *log, void *arg), void *arg)
{
    for (uint64_t n_visited = 0; n_visited < n && cursor->store < stores->n;) {
        struct map_node *node = map_scan(&stores->items[cursor->store]->logs, &cursor->place);
        if (node == NULL) {
            *cursor = (struct stores_cursor){ .store = cursor->store + 1 };
        }
        for (; node != NULL; n_visited++) {
            struct log *log = container_of(node, struct log, node);
            node = node->chain;
            visit(log, arg);
        }
    }
    return cursor->store == stores->n;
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

uint64_t stores_visible_bytes(const struct stores *stores)
{
    uint64_t bytes = stores_log_bytes(stores);
    for (size_t i = 0; i < stores->n; i++) {
        bytes -= min_u64(bytes, stores->items[i]->strays.grace.hidden.all);
    }
    return bytes;
}

struct store_space stores_space(const struct stores *stores)
{
    struct store_space sum = { 0 }, one;
    for (size_t i = 0; i < stores->n; i++) {
        if (!store_offline(stores->items[i]) && stores_same_disk(stores, i) == NULL) {
            store_space(stores->items[i], &one);
            sum.total += one.total;
            sum.available += one.available;
        }
    }
    return sum;
}
