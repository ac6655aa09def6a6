/* The last batch of each connection and partition, if it was refused for a sequence gap. */
#include <chronik/api/rewinds.h>

#include <chronik/io/timer.h>

struct rewind_entry {
    struct map_node node;
    struct rewind_batch batch;
    uint64_t refused_ns;
};

static struct rewind_entry *rewinds_entry_of(const struct map_node *node)
{
    return node != NULL ? container_of(node, struct rewind_entry, node) : NULL;
}

static uint64_t rewinds_hash(const struct rewind_batch *batch)
{
    return hash_u64(batch->topic_hash, (uint32_t)batch->partition);
}

static bool rewinds_has_key(const struct map_node *node, const void *key)
{
    const struct rewind_batch *a = &container_of(node, struct rewind_entry, node)->batch, *b = key;
    return a->topic_hash == b->topic_hash && a->partition == b->partition;
}

static struct rewind_entry *rewinds_find(struct rewinds *rewinds, const struct rewind_batch *batch)
{
    return rewinds_entry_of(map_find(&rewinds->map, rewinds_hash(batch), rewinds_has_key, batch));
}

static void rewinds_drop(struct rewinds *rewinds, struct rewind_entry *entry)
{
    map_remove(&rewinds->map, &entry->node);
    free(entry);
    if (rewinds->map.n == 0) {
        check(*rewinds->n_on_node >= rewinds->n_slots);
        *rewinds->n_on_node -= rewinds->n_slots;
        rewinds->n_slots = 0;
        map_release(&rewinds->map);
    }
}

static bool rewinds_has_room(const struct rewinds *rewinds)
{
    return rewinds->map.n < max_u64(rewinds->n_slots, REWINDS_OWN) ||
           rewinds->map.n + *rewinds->n_on_node < REWINDS_SHARED;
}

static void rewinds_expire_oldest(struct rewinds *rewinds, uint64_t now_ns, uint64_t age_s)
{
    struct rewind_entry *oldest = rewinds_entry_of(map_first(&rewinds->map));
    if (oldest != NULL && oldest->refused_ns + age_s * NS_PER_S <= now_ns) {
        rewinds_drop(rewinds, oldest);
    }
}

bool rewinds_arrive(struct rewinds *rewinds, const struct rewind_batch *batch, uint64_t now_ns)
{
    struct rewind_entry *entry = rewinds_find(rewinds, batch);
    if (entry == NULL) {
        rewinds_expire_oldest(rewinds, now_ns, REWINDS_KEPT_S);
        return false;
    }
    const struct rewind_batch previous = entry->batch;
    rewinds_drop(rewinds, entry);
    uint32_t back = ((uint32_t)previous.sequence - (uint32_t)batch->sequence) & INT32_MAX;
    return batch->producer_id == previous.producer_id &&
           batch->producer_epoch == previous.producer_epoch &&
           batch->leader_epoch == previous.leader_epoch && back < INT32_MAX / 2;
}

void rewinds_expect(struct rewinds *rewinds, const struct rewind_batch *batch, uint64_t now_ns)
{
    check(batch->producer_id >= 0);
    struct rewind_entry *entry = rewinds_find(rewinds, batch);
    if (entry != NULL) { /* the request names the partition twice */
        rewinds_drop(rewinds, entry);
    }
    /* Young entries stay, or many partitions would evict each other before every retry. */
    if (!rewinds_has_room(rewinds)) {
        rewinds_expire_oldest(rewinds, now_ns, REWINDS_KEPT_FULL_S);
    }
    if (rewinds_has_room(rewinds)) {
        entry = mem_alloc(sizeof *entry);
        *entry = (struct rewind_entry){ .batch = *batch, .refused_ns = now_ns };
        map_insert(&rewinds->map, &entry->node, rewinds_hash(batch));
    }
    if (rewinds->map.n > rewinds->n_slots) {
        rewinds->n_slots++;
        ++*rewinds->n_on_node;
    }
}

void rewinds_init(struct rewinds *rewinds, size_t *n_on_node)
{
    rewinds->n_slots = 0;
    rewinds->n_on_node = n_on_node;
    map_init(&rewinds->map);
}

void rewinds_release(struct rewinds *rewinds)
{
    map_each (node, &rewinds->map) {
        rewinds_drop(rewinds, container_of(node, struct rewind_entry, node));
    }
}
