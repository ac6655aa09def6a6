/* Open and aborted transactions, derived from batches. */
#include "txns.h"

enum { MARKER_MAX = 1024 }; /* bytes of a control batch's records, when they are compressed */

struct open_txn {
    struct map_node node;
    int64_t producer_id, first;
};

static struct open_txn *txns_of_node(struct map_node *node)
{
    return container_of(node, struct open_txn, node);
}

static bool txns_has_id(const struct map_node *node, const void *id)
{
    return container_of(node, struct open_txn, node)->producer_id == *(const int64_t *)id;
}

enum marker_kind txn_marker_of(const struct batch *b)
{
    struct codec_scratch scratch = { 0 };
    struct record_iter it;
    struct record record;
    enum marker_kind marker = TXN_NO_MARKER;
    if (record_iter_init(&it, b, MARKER_MAX, &scratch) == 0 && record_iter_next(&it, &record) &&
        record.key.len >= 4) {
        uint16_t type = load_be16(record.key.data + 2); /* after the version */
        marker = type == 0 ? TXN_ABORT : type == 1 ? TXN_COMMIT : TXN_NO_MARKER;
    }
    codec_scratch_release(&scratch);
    return marker;
}

void txns_init(struct txns *txns)
{
    *txns = (struct txns){ 0 };
    map_init(&txns->open);
}

static void remove_open(struct txns *txns, struct map_node *node)
{
    map_remove(&txns->open, node);
    free(txns_of_node(node));
}

static void remove_all_open(struct txns *txns)
{
    map_each (node, &txns->open) {
        remove_open(txns, node);
    }
}

void txns_release(struct txns *txns)
{
    remove_all_open(txns);
    map_release(&txns->open);
    free(txns->aborted);
}

static struct map_node *find_open(const struct txns *txns, int64_t producer_id)
{
    return map_find(&txns->open, hash_u64(0, (uint64_t)producer_id), txns_has_id, &producer_id);
}

static void txns_begin(struct txns *txns, int64_t producer_id, int64_t first)
{
    struct open_txn *txn = mem_zalloc(sizeof *txn);
    txn->producer_id = producer_id;
    txn->first = first;
    map_insert(&txns->open, &txn->node, hash_u64(0, (uint64_t)producer_id));
}

bool txns_apply(struct txns *txns, const struct batch *b)
{
    if (batch_is_reset(b)) {
        remove_all_open(txns); /* as in the producer state; leaders abort them before */
    }
    struct map_node *node = find_open(txns, b->producer_id);
    if (is_txn_data(b) && node == NULL) {
        txns_begin(txns, b->producer_id, b->base_offset);
    }
    enum marker_kind marker = is_control_batch(b) ? txn_marker_of(b) : TXN_NO_MARKER;
    if (marker == TXN_NO_MARKER || node == NULL) {
        return false;
    }
    struct aborted_txn txn = { .producer_id = b->producer_id,
                               .first = txns_of_node(node)->first,
                               .last = batch_last_offset(b) };
    remove_open(txns, node);
    if (marker == TXN_ABORT) {
        txn.stable = min_i64(txns_first_open(txns), txn.last + 1);
        txns_add_aborted(txns, &txn);
    }
    return true;
}

int64_t txns_begun(const struct txns *txns, int64_t producer_id)
{
    struct map_node *node = find_open(txns, producer_id);
    return node != NULL ? txns_of_node(node)->first : -1;
}

void txns_add_aborted(struct txns *txns, const struct aborted_txn *txn)
{
    txns->aborted =
        mem_grow(txns->aborted, &txns->cap_aborted, txns->n_aborted + 1, sizeof *txns->aborted);
    txns->aborted[txns->n_aborted++] = *txn;
}

void txns_swap_aborted(struct txns *a, struct txns *b)
{
    struct txns old = *a;
    a->aborted = b->aborted;
    a->n_aborted = b->n_aborted;
    a->cap_aborted = b->cap_aborted;
    b->aborted = old.aborted;
    b->n_aborted = old.n_aborted;
    b->cap_aborted = old.cap_aborted;
}

void txns_set_open(struct txns *txns, const struct producer_txn *open, size_t n)
{
    remove_all_open(txns);
    for (size_t i = 0; i < n; i++) {
        txns_begin(txns, open[i].producer_id, open[i].first);
    }
}

size_t txns_below(const struct txns *txns, int64_t offset)
{
    size_t from = 0, to = txns->n_aborted;
    while (from < to) {
        size_t middle = from + (to - from) / 2;
        if (txns->aborted[middle].last < offset) {
            from = middle + 1;
        } else {
            to = middle;
        }
    }
    return from;
}

void txns_forget(struct txns *txns, int64_t from, int64_t to)
{
    size_t first = txns_below(txns, from), behind = txns_below(txns, to);
    if (behind > first) {
        memmove(txns->aborted + first, txns->aborted + behind,
                (txns->n_aborted - behind) * sizeof *txns->aborted);
        txns->n_aborted -= behind - first;
    }
}

int64_t txns_first_open(const struct txns *txns)
{
    struct map_node *first = map_first(&txns->open); /* the order of insertion is that of the log */
    return first != NULL ? txns_of_node(first)->first : INT64_MAX;
}
