/* The last record of each key in two topics (merge.h). Like compaction, this file knows a key only
 * by a hash of 128 bits. */
#include "merge.h"

#include <chronik/client/partitioner.h>

struct merge_record {
    int64_t offset, timestamp;
    int32_t partition; /* -1: there is no record */
};

struct merge_key {
    struct map_node node;
    uint64_t second_hash;
    struct merge_record source, target;
};

void merge_init(struct merge *merge, int32_t n_source_partitions, int32_t n_target_partitions,
                size_t memory)
{
    *merge = (struct merge){ .n_partitions = n_target_partitions,
                             .repartitions = n_source_partitions != n_target_partitions,
                             .n_keys_max = memory / (sizeof(struct merge_key) + sizeof(void *)) };
    map_init(&merge->keys);
}

void merge_release(struct merge *merge)
{
    map_release(&merge->keys);
    arena_release(&merge->arena);
}

/* Compaction treats a key in two partitions as two keys. So does a merge, unless the partitions of
 * the topics do not correspond. `half` is 0 or 1. */
static uint64_t merge_hash(const struct merge *merge, int32_t partition, struct bytes key,
                           unsigned half)
{
    uint64_t seed = hash_u64(half, merge->repartitions ? 0 : (uint64_t)partition);
    return hash_bytes(seed, key.data, key.len);
}

static bool merge_has_hash(const struct map_node *node, const void *second_hash)
{
    return container_of(node, struct merge_key, node)->second_hash ==
           *(const uint64_t *)second_hash;
}

static struct merge_key *merge_find(const struct merge *merge, int32_t partition, struct bytes key)
{
    if (key.data == NULL) {
        return NULL;
    }
    uint64_t second_hash = merge_hash(merge, partition, key, 1);
    struct map_node *node =
        map_find(&merge->keys, merge_hash(merge, partition, key, 0), merge_has_hash, &second_hash);
    return node != NULL ? container_of(node, struct merge_key, node) : NULL;
}

static void merge_advance(struct merge_record *last, int32_t partition, const struct record *record)
{
    if (last->partition < 0 || last->partition == partition ||
        record->timestamp > last->timestamp) {
        *last = (struct merge_record){ .offset = record->offset,
                                       .timestamp = record->timestamp,
                                       .partition = partition };
    }
}

bool merge_add_source(struct merge *merge, int32_t partition, const struct record *record)
{
    if (record->key.data == NULL) {
        return true;
    }
    struct merge_key *key = merge_find(merge, partition, record->key);
    if (key == NULL) {
        if (merge->keys.n >= merge->n_keys_max) {
            return false;
        }
        key = arena_zalloc_array(&merge->arena, 1, sizeof *key);
        key->second_hash = merge_hash(merge, partition, record->key, 1);
        key->source.partition = key->target.partition = -1;
        map_insert(&merge->keys, &key->node, merge_hash(merge, partition, record->key, 0));
    }
    merge_advance(&key->source, partition, record);
    return true;
}

void merge_add_target(struct merge *merge, int32_t partition, const struct record *record)
{
    struct merge_key *key = merge_find(merge, partition, record->key);
    if (key != NULL) {
        merge_advance(&key->target, partition, record);
    }
}

int32_t merge_choose(const struct merge *merge, int32_t partition, const struct record *record)
{
    const struct merge_key *key = merge_find(merge, partition, record->key);
    if (key == NULL || key->source.partition != partition || key->source.offset != record->offset) {
        return -1;
    }
    if (key->target.partition >= 0) {
        return record->timestamp > key->target.timestamp ? key->target.partition : -1;
    }
    return merge->repartitions ? partition_of_key(record->key, merge->n_partitions) : partition;
}
