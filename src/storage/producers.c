/* The producers of one log.
 *
 * Each producer has its epoch and a window of its last five batches, oldest first. A client's batch
 * is either one of those (a duplicate), or must begin where the newest ends. All state is derived
 * from batches that are in the log, so replay and replication give the same state. */
#include "producers_table.h"

#include "storage/transactions/log_txns.h"

enum { MARKER_MAX = 1024 }; /* bytes of a control batch's records, when they are compressed */

struct marker {
    int32_t coordinator_epoch;
    int64_t timestamp;
};

/* Sequence numbers are counted modulo 2^31. */
static int32_t sequence_before(int32_t sequence, int32_t n)
{
    return (int32_t)(((uint32_t)sequence - (uint32_t)n) & INT32_MAX);
}

static int32_t sequence_after(int32_t sequence)
{
    return sequence == INT32_MAX ? 0 : sequence + 1;
}

uint64_t sequence_fingerprint(uint64_t place, int64_t id, int16_t epoch, int32_t sequence)
{
    const int64_t position[] = { id, epoch, sequence };
    return hash_bytes(place, position, sizeof position);
}

/* ---- the table --------------------------------------------------------------------------------*/

static bool producers_has_id(const struct map_node *node, const void *id)
{
    return producers_of_node(node)->id == *(const int64_t *)id;
}

struct producer *producers_find(const struct producers *producers, int64_t id)
{
    struct map_node *node =
        map_find(&producers->map, hash_u64(producers->seed, (uint64_t)id), producers_has_id, &id);
    return node != NULL ? producers_of_node(node) : NULL;
}

/* Call before a producer leaves its place in the order. */
static void producers_vacate(struct producers *producers, const struct producer *p)
{
    if (producers->pooled.idlest == &p->node) {
        producers->pooled.idlest = map_next(&producers->map, &p->node);
    }
}

/* Call when a producer has become the last in the order. */
static void producers_mark_newest(struct producers *producers, struct producer *p)
{
    p->changed = ++producers->changes;
    p->active_ms = producers->pooled.clock_ms;
    if (producers->pooled.idlest == NULL) {
        producers->pooled.idlest = &p->node;
    }
}

static void producers_put(struct producers *producers, struct producer *p, uint64_t hash)
{
    map_insert(&producers->map, &p->node, hash);
    producers_mark_newest(producers, p);
    if (producers->owner.account != NULL) {
        account_charge(&producers->owner, PRODUCER_COST);
    }
}

static void producers_remove(struct producers *producers, struct producer *p)
{
    producers_vacate(producers, p);
    map_remove(&producers->map, &p->node);
    if (producers->owner.account != NULL) {
        account_unattribute(producers->owner.account, p->holder, PRODUCER_COST);
        p->holder = 0;
        account_refund(&producers->owner, PRODUCER_COST);
    }
}

struct producer *producers_add(struct producers *producers, int64_t id)
{
    struct producer *p = mem_alloc(sizeof *p);
    *p = (struct producer){ .id = id,
                            .coordinator_epoch = -1,
                            .epoch = -1,
                            .last_timestamp = -1,
                            .txn_first_offset = -1,
                            .marker_offset = -1,
                            .applied_ms = -1 };
    producers_put(producers, p, hash_u64(producers->seed, (uint64_t)id));
    return p;
}

static void producers_forget(struct producers *producers, struct producer *p)
{
    if (producers->encoder != NULL) {
        producers_encoder_before_change(producers->encoder, p);
    }
    producers->changes++;
    producers_remove(producers, p);
    free(p);
}

static uint64_t producers_fingerprint(const struct producers *producers, int64_t id, int16_t epoch,
                                      int32_t sequence)
{
    uint64_t place = hash_u64(producers->seed, producers->pooled.generation);
    return sequence_fingerprint(place, id, epoch, sequence);
}

void producers_retire(struct producers *producers, struct producer *p)
{
    check(p->txn_first_offset < 0);
    if (producers->pooled.pool != NULL && p->n > 0) {
        int32_t next = sequence_after(producer_newest(p)->last_sequence);
        fingerprints_add(&producers->pooled.pool->retired,
                         producers_fingerprint(producers, p->id, p->epoch, next));
    }
    producers_forget(producers, p);
}

void producers_init(struct producers *producers, uint64_t seed)
{
    *producers = (struct producers){ .seed = seed };
    map_init(&producers->map);
}

void producers_clear(struct producers *producers)
{
    if (producers->encoder != NULL) {
        producers->encoder->producers = NULL;
        producers->encoder = NULL;
    }
    memset(&producers->saved, 0, sizeof producers->saved);
    map_each (node, &producers->map) {
        producers_forget(producers, producers_of_node(node));
    }
    if (producers->pooled.pool != NULL) {
        check(producers->pooled.idlest == NULL);
        producers->pooled.generation = ++producers->pooled.pool->n_generations;
        producer_pool_leave(producers);
    }
}

void producers_release(struct producers *producers)
{
    producers_clear(producers);
    map_release(&producers->map);
    log_txns_free(producers->txns);
}

/* By its own clock: that of this node may have been days behind when it applied the batch, and may
 * still be. A timestamp more than a year ahead is taken for the producer's mistake. */
static bool producer_is_recent(const struct producer *p, int64_t now_ms, int64_t expiration_ms)
{
    const int64_t year_ms = INT64_C(365) * 24 * 3600 * 1000;
    return p->last_timestamp >= 0 && p->last_timestamp > now_ms - expiration_ms &&
           p->last_timestamp - year_ms < now_ms;
}

void producers_expire(struct producers *producers, int64_t now_ms, int64_t expiration_ms)
{
    map_each (node, &producers->map) {
        struct producer *p = producers_of_node(node);
        bool expires = now_ms - p->applied_ms >= expiration_ms;
        if (p->applied_ms < 0) {
            p->applied_ms = now_ms;
        } else if (!expires) {
            return;
        } else if (p->txn_first_offset < 0 && !producer_is_recent(p, now_ms, expiration_ms)) {
            producers_retire(producers, p);
        }
    }
}

void producers_trim(struct producers *producers, size_t max)
{
    while (producers->map.n > max) {
        producers_forget(producers, producers_of_node(map_first(&producers->map)));
    }
}

bool producers_in_txn(const struct producers *producers, int64_t id, int16_t epoch)
{
    const struct producer *p = producers_find(producers, id);
    return p != NULL && p->epoch == epoch && p->txn_first_offset >= 0;
}

uint32_t producers_markers(const struct producers *producers, int64_t id)
{
    const struct producer *p = producers_find(producers, id);
    return p != NULL ? p->n_markers : 0;
}

size_t producers_count(const struct producers *producers)
{
    return producers->map.n;
}

/* Returns true if the seed's entry has more to say than `p`, and gives it the rest from `p`. */
static bool producer_complete(struct producer *seed, const struct producer *p, int64_t offset)
{
    if (p == NULL) {
        return true;
    }
    if (p->epoch != seed->epoch) {
        /* The seed's epoch may be that of a marker above `offset` which was truncated later. */
        bool wrote_above = (p->n > 0 && producer_newest(p)->last_offset >= offset) ||
                           p->marker_offset > max_i64(seed->marker_offset, offset - 1);
        return p->epoch < seed->epoch && !wrote_above;
    }
    for (unsigned i = 0; i < p->n; i++) {
        if (p->batches[i].last_offset >= offset) {
            producers_push(seed, p->batches[i]);
        }
    }
    seed->txn_first_offset = p->txn_first_offset;
    seed->last_timestamp = max_i64(seed->last_timestamp, p->last_timestamp);
    if (p->marker_offset > seed->marker_offset ||
        (p->marker_offset == seed->marker_offset &&
         p->coordinator_epoch > seed->coordinator_epoch)) {
        seed->marker_offset = p->marker_offset;
        seed->coordinator_epoch = p->coordinator_epoch;
    }
    return true;
}

void producers_fill_below(struct producers *producers, struct producers *seed, int64_t offset)
{
    if (producers->reset_end > offset) {
        producers_clear(seed);
    }
    map_each (node, &seed->map) {
        struct producer *from = producers_of_node(node);
        if (!producer_complete(from, producers_find(producers, from->id), offset)) {
            producers_forget(seed, from);
        }
    }
    producers_take(producers, seed);
}

void producers_take(struct producers *producers, struct producers *newer)
{
    map_each (node, &newer->map) {
        struct producer *p = producers_of_node(node), *old = producers_find(producers, p->id);
        if (old != NULL) {
            producers_forget(producers, old);
        }
        producers_remove(newer, p);
        producers_put(producers, p, node->hash);
    }
}

static int producers_by_id(const void *a, const void *b)
{
    const struct producer_pin *x = a, *y = b;
    return (x->producer_id > y->producer_id) - (x->producer_id < y->producer_id);
}

struct producer_pin *producers_pins(const struct producers *producers, size_t *ret_n)
{
    struct producer_pin *pins = mem_zalloc_array(producers->map.n * WINDOW, sizeof *pins);
    size_t n = 0;
    map_each (node, &producers->map) {
        const struct producer *p = producers_of_node(node);
        for (unsigned i = 0; i < p->n || i == 0; i++) {
            int64_t last = i < p->n ? p->batches[i].last_offset : -1;
            pins[n++] = (struct producer_pin){ p->id, last, p->epoch };
        }
    }
    qsort(pins, n, sizeof *pins, producers_by_id);
    *ret_n = n;
    return pins;
}

static int by_first(const void *a, const void *b)
{
    const struct producer_txn *x = a, *y = b;
    return (x->first > y->first) - (x->first < y->first);
}

struct producer_txn *producers_txns(const struct producers *producers, size_t *ret_n)
{
    struct producer_txn *txns = NULL;
    size_t n = 0, cap = 0;
    map_each (node, &producers->map) {
        const struct producer *p = producers_of_node(node);
        if (p->txn_first_offset >= 0) {
            txns = mem_grow(txns, &cap, n + 1, sizeof *txns);
            txns[n++] = (struct producer_txn){ p->id, p->txn_first_offset };
        }
    }
    if (n > 1) {
        qsort(txns, n, sizeof *txns, by_first);
    }
    *ret_n = n;
    return txns;
}

/* Returns a copy of the producer with what it had done below `offset`. */
static struct producer producer_below(const struct producer *p, int64_t offset,
                                      const struct producer_txn *spanning, size_t n_spanning)
{
    struct producer below = *p;
    while (below.n > 0 && producer_newest(&below)->last_offset >= offset) {
        below.n--;
        below.last_timestamp = below.n > 0 ? producer_newest(&below)->timestamp : -1;
    }
    below.txn_first_offset = p->txn_first_offset < offset ? p->txn_first_offset : -1;
    for (size_t i = 0; i < n_spanning; i++) {
        if (spanning[i].producer_id == p->id) {
            below.txn_first_offset = spanning[i].first;
        }
    }
    return below;
}

static void producers_add_copy(struct producers *to, struct producer p)
{
    struct producer *copy = producers_add(to, p.id);
    p.node = copy->node;
    p.changed = copy->changed;
    p.holder = 0;
    *copy = p;
}

void producers_copy_below(const struct producers *producers, int64_t offset, size_t max,
                          const struct producer_txn *spanning, size_t n_spanning,
                          struct producers *to)
{
    map_each (node, &producers->map) {
        const struct producer *p = producers_of_node(node);
        struct producer below = producer_below(p, offset, spanning, n_spanning);
        if (below.n > 0 || below.txn_first_offset >= 0 || p->n == 0) {
            producers_add_copy(to, below);
            producers_trim(to, max);
        }
    }
}

struct producers *producers_before(const struct producers *producers, int64_t offset)
{
    struct producers *before = NULL;
    map_each (node, &producers->map) {
        struct producer below = producer_below(producers_of_node(node), offset, NULL, 0);
        if (below.n == 0 && below.txn_first_offset < 0) {
            continue;
        }
        if (before == NULL) {
            before = mem_alloc(sizeof *before);
            producers_init(before, producers->seed);
        }
        below.marker_offset = below.marker_offset < offset ? below.marker_offset : -1;
        producers_add_copy(before, below);
    }
    return before;
}

/* ---- batches ----------------------------------------------------------------------------------*/

/* Reads the end-of-transaction marker of a control batch: key {version, type}, value {version,
 * coordinator epoch}. Returns false for other control records, and if compaction has removed the
 * marker. */
static bool read_marker(const struct batch *b, struct marker *ret_marker)
{
    struct record_iter it;
    struct record record;
    struct codec_scratch scratch = { 0 };
    bool found = record_iter_init(&it, b, MARKER_MAX, &scratch) == 0 &&
                 record_iter_next(&it, &record) && record.key.len >= 4 && record.value.len >= 6 &&
                 load_be16(record.key.data + 2) <= 1;
    if (found) {
        ret_marker->coordinator_epoch = (int32_t)load_be32(record.value.data + 2);
        ret_marker->timestamp = record.timestamp;
    }
    codec_scratch_release(&scratch);
    return found;
}

/* Returns the state that the batches from `offset` on give the producer, or NULL if there are no
 * such batches. The result may be in `scratch`. An open transaction is never hidden. */
static const struct producer *producer_from(const struct producer *p, int64_t offset,
                                            struct producer *scratch)
{
    if (p == NULL || offset == 0 || (p->txn_first_offset >= 0 && p->txn_first_offset < offset)) {
        return p;
    }
    *scratch = *p;
    scratch->n = 0;
    for (unsigned i = 0; i < p->n; i++) {
        if (p->batches[i].last_offset >= offset) {
            producers_push(scratch, p->batches[i]);
        }
    }
    if (p->marker_offset < offset) {
        scratch->coordinator_epoch = -1;
    }
    return scratch->n > 0 || p->marker_offset >= offset || p->txn_first_offset >= 0 ? scratch
                                                                                    : NULL;
}

void producers_each(const struct producers *producers,
                    void (*visit)(void *arg, const struct producer_state *state), void *arg)
{
    producers_each_from(producers, 0, visit, arg);
}

void producers_each_from(const struct producers *producers, int64_t offset,
                         void (*visit)(void *arg, const struct producer_state *state), void *arg)
{
    map_each (node, &producers->map) {
        struct producer scratch;
        const struct producer *p = producer_from(producers_of_node(node), offset, &scratch);
        if (p == NULL) {
            continue;
        }
        const struct producer_state state = {
            .producer_id = p->id,
            .epoch = p->epoch,
            .last_sequence = p->n > 0 ? producer_newest(p)->last_sequence : -1,
            .coordinator_epoch = p->coordinator_epoch,
            .last_timestamp = p->last_timestamp,
            .txn_first_offset = p->txn_first_offset,
        };
        visit(arg, &state);
    }
}

/* ---- matching ---------------------------------------------------------------------------------*/

/* Returns true if the batch belongs to no open transaction. */
static bool txn_has_ended(const struct producer *p, const struct sent_batch *sent)
{
    return p->txn_first_offset < 0 || sent->last_offset < p->txn_first_offset;
}

static const struct sent_batch *find_duplicate(const struct producer *p, const struct batch *b)
{
    if (b->producer_epoch != p->epoch || b->base_sequence < 0) {
        return NULL;
    }
    int32_t last = batch_last_sequence(b);
    for (unsigned i = 0; i < p->n; i++) {
        const struct sent_batch *sent = &p->batches[i];
        int32_t first = sequence_before(sent->last_sequence, sent->offset_delta);
        if (sent->last_sequence == last && first == b->base_sequence &&
            !(is_txn_data(b) && txn_has_ended(p, sent))) {
            return sent;
        }
    }
    return NULL;
}

/* Returns how far the batch lies ahead of the producer's next sequence; 0: it is the next.
 * Sequences wrap, so an earlier batch is very far ahead. */
static uint32_t producers_distance(const struct producer *p, const struct batch *b)
{
    if (b->base_sequence < 0 || p->epoch < 0) {
        return 0;
    }
    bool begins = b->producer_epoch != p->epoch || p->n == 0;
    uint32_t next = begins ? 0 : (uint32_t)sequence_after(producer_newest(p)->last_sequence);
    return ((uint32_t)b->base_sequence - next) & INT32_MAX;
}

static enum batch_standing standing_of_known(const struct producer *p, const struct batch *b)
{
    struct marker marker;
    if (b->producer_epoch < p->epoch) {
        return STANDING_OLD_EPOCH;
    }
    if (is_control_batch(b)) {
        bool is_old = read_marker(b, &marker) && marker.coordinator_epoch < p->coordinator_epoch;
        return is_old ? STANDING_OLD_COORDINATOR : STANDING_NEXT;
    }
    uint32_t distance = producers_distance(p, b);
    if (distance != 0) {
        return distance < INT32_MAX / 2 ? STANDING_AHEAD : STANDING_BEHIND;
    }
    return p->txn_first_offset >= 0 && !is_txn_data(b) ? STANDING_OUTSIDE_TXN : STANDING_NEXT;
}

/* A fingerprint has no offset, so it counts only if the scope is the whole log. */
static enum batch_standing standing_of_stranger(const struct producers *producers,
                                                struct producer_scope scope, const struct batch *b)
{
    const struct producer_pool *pool = producers->pooled.pool;
    if (b->base_sequence <= 0) {
        return STANDING_FIRST;
    }
    if (pool == NULL || scope.start > 0 || scope.sequence_start > 0) {
        return STANDING_UNKNOWN;
    }
    uint64_t position =
        producers_fingerprint(producers, b->producer_id, b->producer_epoch, b->base_sequence);
    return fingerprints_contain(&pool->retired, position) ? STANDING_RESUMED : STANDING_UNKNOWN;
}

enum kafka_error standing_error(enum batch_standing standing)
{
    static const enum kafka_error ERRORS[STANDING_COUNT] = {
        [STANDING_AHEAD] = KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER,
        [STANDING_BEHIND] = KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER,
        [STANDING_OLD_EPOCH] = KAFKA_INVALID_PRODUCER_EPOCH,
        [STANDING_OLD_COORDINATOR] = KAFKA_TRANSACTION_COORDINATOR_FENCED,
        [STANDING_OUTSIDE_TXN] = KAFKA_INVALID_TXN_STATE,
        [STANDING_AWAITS_MARKER] = KAFKA_NOT_LEADER_OR_FOLLOWER, /* it retries after the marker */
    };
    return ERRORS[standing];
}

bool producers_is_idle_since(const struct producers *producers, int64_t id, int64_t timestamp_ms,
                             int64_t offset)
{
    const struct producer *p = producers_find(producers, id);
    return p != NULL && p->txn_first_offset < 0 && p->last_timestamp < timestamp_ms &&
           (p->n == 0 || producer_newest(p)->last_offset < offset);
}

struct producer_match producers_match(const struct producers *producers,
                                      struct producer_scope scope, const struct batch *b)
{
    struct producer scratch, restored;
    if (b->producer_id < 0) {
        return (struct producer_match){ .standing = STANDING_NEXT };
    }
    const struct producer *p =
        producer_from(producers_find(producers, b->producer_id), scope.start, &scratch);
    if (p != NULL && scope.sequence_start > 0 && b->producer_epoch >= p->epoch &&
        !is_control_batch(b)) {
        if (p->txn_first_offset >= 0 && p->txn_first_offset < scope.sequence_start) {
            return (struct producer_match){ .standing = STANDING_AWAITS_MARKER };
        }
        if (p->n > 0) {
            p = producer_from(p, scope.sequence_start, &restored);
            p = p != NULL && p->n > 0 ? p : NULL;
        }
    }
    if (p == NULL) {
        return (struct producer_match){ .standing = standing_of_stranger(producers, scope, b) };
    }
    const struct sent_batch *sent = is_control_batch(b) ? NULL : find_duplicate(p, b);
    if (sent == NULL) {
        return (struct producer_match){ .standing = standing_of_known(p, b) };
    }
    return (struct producer_match){ .standing = STANDING_DUPLICATE,
                                    .base_offset = sent->last_offset - sent->offset_delta,
                                    .last_offset = sent->last_offset,
                                    .timestamp = sent->timestamp };
}

/* ---- applying ---------------------------------------------------------------------------------*/

static void set_epoch(struct producer *p, int16_t epoch)
{
    if (p->epoch != epoch) {
        p->epoch = epoch;
        p->n = 0;
    }
}

void producers_push(struct producer *p, struct sent_batch sent)
{
    if (p->n == WINDOW) {
        memmove(p->batches, p->batches + 1, (WINDOW - 1) * sizeof *p->batches);
        p->n--;
    }
    p->batches[p->n++] = sent;
}

static void apply_data(struct producer *p, const struct batch *b)
{
    set_epoch(p, b->producer_epoch);
    producers_push(
        p, (struct sent_batch){ .last_sequence = b->base_sequence < 0 ? -1 : batch_last_sequence(b),
                                .offset_delta = b->last_offset_delta,
                                .last_offset = batch_last_offset(b),
                                .timestamp = b->max_timestamp });
    p->last_timestamp = b->max_timestamp;
    if (!is_txn_data(b)) {
        p->marker_offset = -1;
    } else if (p->txn_first_offset < 0) {
        p->txn_first_offset = b->base_offset;
    }
}

void producers_apply(struct producers *producers, const struct batch *b, int64_t now_ms)
{
    struct marker marker = { 0 };
    if (is_control_batch(b) && batch_is_reset(b)) {
        producers_clear(producers);
        producers->reset_end = batch_last_offset(b) + 1;
        return;
    }
    if (b->producer_id < 0 || (is_control_batch(b) && !read_marker(b, &marker))) {
        return;
    }
    struct producer *p = producers_find(producers, b->producer_id);
    if (p == NULL) {
        p = producers_add(producers, b->producer_id);
    } else {
        if (producers->encoder != NULL) {
            producers_encoder_before_change(producers->encoder, p);
        }
        producers_vacate(producers, p);
        map_move_to_back(&producers->map, &p->node);
        producers_mark_newest(producers, p);
    }
    if (is_control_batch(b)) {
        set_epoch(p, b->producer_epoch);
        p->coordinator_epoch = marker.coordinator_epoch;
        p->last_timestamp = marker.timestamp;
        p->txn_first_offset = -1;
        p->n_markers++;
        p->marker_offset = b->leader_epoch >= RESET_EPOCH_MIN && marker.coordinator_epoch >= 0
                               ? b->base_offset
                               : -1;
    } else {
        apply_data(p, b);
    }
    p->applied_ms = now_ms;
}
