/* Entries in memory: an array that grows at its end, is truncated when a leader overwrites entries,
 * and loses its head after a snapshot. */
#include "internal.h"

void raft_cache_init(struct raft_cache *cache, uint64_t first)
{
    *cache = (struct raft_cache){ .first = first };
}

void raft_cache_release(struct raft_cache *cache)
{
    raft_cache_restart(cache, 0);
    free(cache->items);
    raft_cache_init(cache, 0);
}

const struct raft_cached *raft_cache_find(const struct raft_cache *cache, uint64_t index)
{
    bool here = index >= cache->first && index - cache->first < cache->n;
    return here ? &cache->items[index - cache->first] : NULL;
}

void raft_cache_append(struct raft_cache *cache, uint64_t term, enum raft_entry_kind kind,
                       struct blob *data)
{
    cache->items = mem_grow(cache->items, &cache->cap, cache->n + 1, sizeof *cache->items);
    cache->items[cache->n++] = (struct raft_cached){
        .term = term, .kind = kind, .len = (uint32_t)data->len, .data = data->data, .blob = data
    };
}

void raft_cache_cut(struct raft_cache *cache, uint64_t from)
{
    while (cache->n > 0 && raft_cache_last(cache) >= from) {
        blob_unref(cache->items[--cache->n].blob);
    }
}

void raft_cache_drop_below(struct raft_cache *cache, uint64_t index)
{
    if (index <= cache->first) {
        return;
    }
    size_t n = (size_t)min_u64(index - cache->first, cache->n);
    for (size_t i = 0; i < n; i++) {
        blob_unref(cache->items[i].blob);
    }
    memmove(cache->items, cache->items + n, (cache->n - n) * sizeof *cache->items);
    cache->n -= n;
    cache->first = index;
}

void raft_cache_restart(struct raft_cache *cache, uint64_t first)
{
    raft_cache_cut(cache, 0);
    cache->first = first;
}
