/* For each producer and partition: the first refused batch, and the start of a gap. Both are kept
 * for longer than any client waits before it retries. */
#include <chronik/replica/refusals.h>

enum {
    KEPT_S = 600,
    PIPELINED = 4, /* batches that a producer may send after one without a response */
};

struct refusal {
    struct map_node node;
    uint64_t topic_hash; /* a collision costs a producer a retry */
    int64_t producer_id;
    uint64_t at_ns;
    int32_t partition;
    int32_t sequence;
    int32_t next_sequence; /* the lowest of the batches that were refused after it */
    int32_t last_sequence; /* and the highest */
    uint8_t n_later;       /* their number, up to PIPELINED */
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
           r->partition == key->partition && r->topic_hash == key->topic_hash;
}

static uint64_t refusal_hash(const struct refusal *key)
{
    return hash_u64(hash_u64(key->topic_hash, (uint32_t)key->partition),
                    (uint64_t)key->producer_id);
}

static struct refusal refusal_make(const struct refusals *refusals,
                                   const struct refusal_partition *where, const struct batch *b,
                                   enum kafka_error error, uint64_t now_ns)
{
    uint64_t topic_hash = hash_bytes(refusals->seed, where->topic.data, where->topic.len);
    return (struct refusal){ .topic_hash = topic_hash,
                             .partition = where->partition,
                             .producer_id = b->producer_id,
                             .at_ns = now_ns,
                             .sequence = b->base_sequence,
                             .last_sequence = b->base_sequence,
                             .producer_epoch = b->producer_epoch,
                             .error = (int16_t)error };
}

static void refusal_drop(struct map *map, struct refusal *r)
{
    map_remove(map, &r->node);
    free(r);
}

/* Drops entries of at least that age. */
static void refusals_expire(struct map *map, uint64_t now_ns, uint64_t age_ns)
{
    struct map_node *node;
    while ((node = map_first(map)) != NULL && refusal_of(node)->at_ns + age_ns <= now_ns) {
        refusal_drop(map, refusal_of(node));
    }
}

/* Returns the entry with the key's producer, epoch and partition at the key's time, or NULL. */
static struct refusal *refusals_find(struct map *map, const struct refusal *key)
{
    refusals_expire(map, key->at_ns, KEPT_S * NS_PER_S);
    struct map_node *node = map->n > 0 ? map_find(map, refusal_hash(key), refusal_is, key) : NULL;
    return node != NULL ? refusal_of(node) : NULL;
}

static bool refusals_add(struct map *map, const struct refusal *from)
{
    if (map->n == REFUSALS_MAX) {
        return false;
    }
    struct refusal *r = mem_dup(from, sizeof *from);
    map_insert(map, &r->node, refusal_hash(r));
    return true;
}

/* Returns true if the batch has to wait for a refused one. A batch that arrives for the first time
 * may have been sent before the client saw the error, however late it is read. */
static bool refusal_blocks(struct map *map, struct refusal *r, int32_t sequence, uint64_t now_ns)
{
    if (!is_behind(sequence, r->sequence)) {
        return false;
    }
    bool is_pipelined = is_behind(sequence, r->last_sequence) && r->n_later < PIPELINED;
    if (!is_pipelined && now_ns >= r->at_ns + GAP_YOUNG_NS) {
        if (!is_behind(sequence, r->next_sequence)) {
            return false;
        }
        /* Another leader may have taken the awaited batch. The next one was refused too. */
        r->sequence = r->next_sequence;
        r->n_later = 0;
        r->at_ns = now_ns;
        map_move_to_back(map, &r->node);
        is_pipelined = true;
    }
    if (r->n_later == 0 || is_behind(r->next_sequence, sequence)) {
        r->next_sequence = sequence;
    }
    if (is_pipelined) {
        r->last_sequence = sequence;
        r->n_later++;
    }
    return true;
}

void refusals_note(struct refusals *refusals, const struct refusal_partition *where,
                   const struct batch *b, enum kafka_error error, uint64_t now_ns)
{
    struct refusal now = refusal_make(refusals, where, b, error, now_ns);
    if (b->producer_id < 0 || b->base_sequence < 0) {
        return;
    }
    struct refusal *before = refusals_find(&refusals->refused, &now);
    if (before != NULL && refusal_blocks(&refusals->refused, before, now.sequence, now_ns)) {
        before->at_ns = now_ns;
        map_move_to_back(&refusals->refused, &before->node);
        return;
    }
    if (before != NULL) {
        refusal_drop(&refusals->refused, before);
    }
    if (refusals->refused.n == REFUSALS_MAX) {
        refusals_expire(&refusals->refused, now_ns, GAP_YOUNG_NS);
    }
    if (!refusals_add(&refusals->refused, &now)) {
        refusals->full_until_ns = now_ns + GAP_YOUNG_NS;
    }
}

enum kafka_error refusals_decide(struct refusals *refusals, const struct refusal_partition *where,
                                 const struct batch *b, uint64_t now_ns)
{
    const struct refusal key = refusal_make(refusals, where, b, KAFKA_NONE, now_ns);
    struct refusal *r = refusals_find(&refusals->refused, &key);
    if (r != NULL) {
        return refusal_blocks(&refusals->refused, r, b->base_sequence, now_ns)
                   ? (enum kafka_error)r->error
                   : KAFKA_NONE;
    }
    if (now_ns >= refusals->full_until_ns) {
        return KAFKA_NONE;
    }
    refusals_note(refusals, where, b, KAFKA_NOT_LEADER_OR_FOLLOWER, now_ns);
    return KAFKA_NOT_LEADER_OR_FOLLOWER;
}

bool refusals_gap_is_young(struct refusals *refusals, const struct refusal_partition *where,
                           const struct batch *b, uint64_t now_ns)
{
    const struct refusal now = refusal_make(refusals, where, b, KAFKA_NONE, now_ns);
    const struct refusal *since = refusals_find(&refusals->gaps, &now);
    return since != NULL ? now_ns < since->at_ns + GAP_YOUNG_NS
                         : refusals_add(&refusals->gaps, &now);
}

void refusals_forget(struct refusals *refusals, const struct refusal_partition *where,
                     const struct batch *b)
{
    if (refusals->refused.n == 0 && refusals->gaps.n == 0) {
        return;
    }
    const struct refusal key = refusal_make(refusals, where, b, KAFKA_NONE, 0);
    struct map *maps[] = { &refusals->refused, &refusals->gaps };
    for (size_t i = 0; i < countof(maps); i++) {
        struct refusal *r = refusals_find(maps[i], &key);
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
