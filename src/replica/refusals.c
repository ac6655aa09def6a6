/* For each producer and partition: the first refused batch, kept for a second; and the start of a
 * gap, kept for longer than any client waits before it retries. */
#include <chronik/replica/refusals.h>

enum { REFUSED_S = 1, GAP_S = 600 };

struct refusal {
    struct map_node node;
    struct refusal_partition where;
    int64_t producer_id;
    uint64_t at_ns;
    int32_t sequence;
    int16_t producer_epoch;
    int16_t error; /* enum kafka_error */
};

/* Returns true if `sequence` comes after `other`. Sequences wrap after INT32_MAX. */
static bool is_behind(int32_t sequence, int32_t other)
{
    uint32_t distance = ((uint32_t)sequence - (uint32_t)other) & INT32_MAX;
    return distance > 0 && distance < INT32_MAX / 2;
}

static struct refusal *refusal_of(const struct map_node *node)
{
    return container_of(node, struct refusal, node);
}

static bool refusal_is(const struct map_node *node, const void *arg)
{
    const struct refusal *r = refusal_of(node), *key = arg;
    return r->producer_id == key->producer_id && r->producer_epoch == key->producer_epoch &&
           r->where.partition == key->where.partition &&
           uuid_equal(&r->where.topic_id, &key->where.topic_id);
}

static uint64_t refusal_hash(const struct refusals *refusals, const struct refusal *key)
{
    uint64_t hash = hash_bytes(refusals->seed, key->where.topic_id.bytes, sizeof(struct uuid));
    return hash_u64(hash_u64(hash, (uint32_t)key->where.partition), (uint64_t)key->producer_id);
}

static struct refusal refusal_make(const struct refusal_partition *where, const struct batch *b,
                                   enum kafka_error error, uint64_t now_ns)
{
    return (struct refusal){ .where = *where,
                             .producer_id = b->producer_id,
                             .at_ns = now_ns,
                             .sequence = b->base_sequence,
                             .producer_epoch = b->producer_epoch,
                             .error = (int16_t)error };
}

static void refusal_drop(struct map *map, struct refusal *r)
{
    map_remove(map, &r->node);
    free(r);
}

/* Drops expired entries; then returns the one with the key's producer, epoch and partition, or
 * NULL. */
static struct refusal *refusals_find(const struct refusals *refusals, struct map *map,
                                     const struct refusal *key, uint64_t too_old_ns)
{
    struct map_node *node;
    while ((node = map_first(map)) != NULL && refusal_of(node)->at_ns <= too_old_ns) {
        refusal_drop(map, refusal_of(node));
    }
    node = map->n > 0 ? map_find(map, refusal_hash(refusals, key), refusal_is, key) : NULL;
    return node != NULL ? refusal_of(node) : NULL;
}

static bool refusals_add(struct refusals *refusals, struct map *map, const struct refusal *from)
{
    if (map->n == REFUSALS_MAX) {
        return false;
    }
    struct refusal *r = mem_dup(from, sizeof *from);
    map_insert(map, &r->node, refusal_hash(refusals, r));
    return true;
}

static uint64_t seconds_before(uint64_t now_ns, uint64_t seconds)
{
    return now_ns > seconds * NS_PER_S ? now_ns - seconds * NS_PER_S : 0;
}

void refusals_note(struct refusals *refusals, const struct refusal_partition *where,
                   const struct batch *b, enum kafka_error error, uint64_t now_ns)
{
    struct refusal now = refusal_make(where, b, error, now_ns);
    if (b->producer_id < 0 || b->base_sequence < 0) {
        return;
    }
    struct refusal *before =
        refusals_find(refusals, &refusals->refused, &now, seconds_before(now_ns, REFUSED_S));
    if (before != NULL && is_behind(now.sequence, before->sequence)) {
        now.sequence = before->sequence;
        now.error = before->error;
    }
    if (before != NULL) {
        refusal_drop(&refusals->refused, before);
    }
    if (!refusals_add(refusals, &refusals->refused, &now)) {
        refusals->full_ns = now_ns;
    }
}

enum kafka_error refusals_decide(struct refusals *refusals, const struct refusal_partition *where,
                                 const struct batch *b, uint64_t now_ns)
{
    const struct refusal key = refusal_make(where, b, KAFKA_NONE, now_ns);
    uint64_t too_old_ns = seconds_before(now_ns, REFUSED_S);
    const struct refusal *r = refusals_find(refusals, &refusals->refused, &key, too_old_ns);
    if (r != NULL) {
        return is_behind(b->base_sequence, r->sequence) ? (enum kafka_error)r->error : KAFKA_NONE;
    }
    if (refusals->full_ns <= too_old_ns) {
        return KAFKA_NONE;
    }
    refusals_note(refusals, where, b, KAFKA_NOT_LEADER_OR_FOLLOWER, now_ns);
    return KAFKA_NOT_LEADER_OR_FOLLOWER;
}

bool refusals_gap_is_young(struct refusals *refusals, const struct refusal_partition *where,
                           const struct batch *b, uint64_t now_ns)
{
    const struct refusal now = refusal_make(where, b, KAFKA_NONE, now_ns);
    const struct refusal *since =
        refusals_find(refusals, &refusals->gaps, &now, seconds_before(now_ns, GAP_S));
    return since != NULL ? now_ns < since->at_ns + GAP_YOUNG_NS
                         : refusals_add(refusals, &refusals->gaps, &now);
}

void refusals_forget(struct refusals *refusals, const struct refusal_partition *where,
                     const struct batch *b)
{
    if (refusals->refused.n == 0 && refusals->gaps.n == 0) {
        return;
    }
    const struct refusal key = refusal_make(where, b, KAFKA_NONE, 0);
    struct map *maps[] = { &refusals->refused, &refusals->gaps };
    for (size_t i = 0; i < countof(maps); i++) {
        struct refusal *r = refusals_find(refusals, maps[i], &key, 0);
        if (r != NULL) {
            refusal_drop(maps[i], r);
        }
    }
}

void refusals_init(struct refusals *refusals, uint64_t seed)
{
    *refusals = (struct refusals){ .seed = seed };
    map_init(&refusals->refused);
    map_init(&refusals->gaps);
}

void refusals_release(struct refusals *refusals)
{
    struct map *maps[] = { &refusals->refused, &refusals->gaps };
    for (size_t i = 0; i < countof(maps); i++) {
        map_each (node, maps[i]) {
            refusal_drop(maps[i], refusal_of(node));
        }
        map_release(maps[i]);
    }
}
