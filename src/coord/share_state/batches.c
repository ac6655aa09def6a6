/* Merging the batches of a share partition's state. The higher delivery count wins, and then the
 * higher state, so a write that is repeated or arrives late changes neither. If both are equal, the
 * write that arrives last sets the due time. */
#include "share_coordinator.h"

struct batch_list {
    struct state_batch *at;
    size_t n;
};

static int state_batch_order(const void *a, const void *b)
{
    const struct state_batch *x = a, *y = b;
    return (x->first > y->first) - (x->first < y->first);
}

static bool state_batch_beats(const struct state_batch *a, const struct state_batch *b)
{
    return a->count != b->count ? a->count > b->count : a->state > b->state;
}

static void batch_list_push(struct batch_list *list, const struct state_batch *like, int64_t first,
                            int64_t last)
{
    struct state_batch *previous = &list->at[list->n - (list->n > 0)];
    check(first <= last && (list->n == 0 || previous->last < first));
    if (list->n > 0 && previous->last + 1 == first && previous->state == like->state &&
        previous->count == like->count && previous->due_ms == like->due_ms &&
        previous->singled_out == like->singled_out) {
        previous->last = last;
    } else {
        list->at[list->n++] =
            (struct state_batch){ first,       last, like->state, like->count, like->singled_out,
                                  like->due_ms };
    }
}

/* Sweeps over two sorted, disjoint lists. `out` has room for twice their batches. */
static void batch_list_merge(struct batch_list a, struct batch_list b, int64_t from,
                             struct batch_list *out)
{
    static const struct state_batch NONE = { .first = INT64_MAX, .last = INT64_MAX };
    out->n = 0;
    for (size_t i = 0, k = 0; i < a.n || k < b.n;) {
        const struct state_batch *x = i < a.n ? &a.at[i] : &NONE, *y = k < b.n ? &b.at[k] : &NONE;
        if (x->last < from || y->last < from) {
            i += x->last < from;
            k += y->last < from;
            continue;
        }
        from = max_i64(from, min_i64(x->first, y->first));
        bool in_x = x->first <= from, in_y = y->first <= from;
        int64_t last = min_i64(in_x ? x->last : x->first - 1, in_y ? y->last : y->first - 1);
        batch_list_push(out, !in_y || (in_x && state_batch_beats(x, y)) ? x : y, from, last);
        from = last + 1;
    }
}

size_t state_batches_unchanged(const struct share_state *old, const struct share_state *changes,
                               int64_t start)
{
    if (old->n_batches == 0 || old->batches[0].first < start) {
        return 0;
    }
    int64_t lowest = INT64_MAX;
    for (size_t i = 0; i < changes->n_batches; i++) {
        lowest = min_i64(lowest, changes->batches[i].first);
    }
    size_t n = old->n_batches;
    while (n > 0 && old->batches[n - 1].last + 1 >= lowest) {
        n--;
    }
    return n;
}

size_t state_batches_join_due(struct state_batch *batches, size_t n, int64_t clock_ms)
{
    struct batch_list list = { batches, n };
    while (list.n > 0 && batches[list.n - 1].state == DELIVERY_AVAILABLE &&
           batches[list.n - 1].count == 0) {
        list.n--;
    }
    for (size_t i = list.n; i < n; i++) {
        struct state_batch batch = batches[i];
        batch.due_ms = batch.due_ms > clock_ms ? batch.due_ms : 0;
        batch_list_push(&list, &batch, batch.first, batch.last);
    }
    return list.n;
}

struct state_batch *state_batches_merge(const struct share_state *old,
                                        const struct share_state *changes, int64_t start,
                                        struct arena *arena, size_t *ret_n)
{
    size_t n = 0, room = 2 * (old->n_batches + changes->n_batches);
    struct state_batch *sorted = arena_alloc_array(arena, changes->n_batches, sizeof *sorted);
    bool is_sorted = true;
    for (size_t i = 0; i < changes->n_batches; i++) {
        const struct state_batch *batch = &changes->batches[i];
        if (batch->first >= 0 && batch->first <= batch->last && batch->last < INT64_MAX) {
            is_sorted = is_sorted && (n == 0 || sorted[n - 1].first <= batch->first);
            sorted[n++] = *batch;
        }
    }
    if (!is_sorted) {
        qsort(sorted, n, sizeof *sorted, state_batch_order);
    }

    /* One sweep for each run of disjoint changes, between two buffers in turn. */
    struct batch_list merged = { (struct state_batch *)old->batches, old->n_batches };
    struct state_batch *buffers = arena_alloc_array(arena, 2 * room, sizeof *buffers);
    size_t at = 0, side = 0;
    do {
        struct batch_list run = { sorted + at, 0 };
        while (at < n && (run.n == 0 || sorted[at].first > sorted[at - 1].last)) {
            run.n++;
            at++;
        }
        struct batch_list out = { buffers + side * room, 0 };
        batch_list_merge(merged, run, max_i64(start, 0), &out);
        merged = out;
        side = !side;
    } while (at < n);
    *ret_n = merged.n;
    return merged.at;
}
