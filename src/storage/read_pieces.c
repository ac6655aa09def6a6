/* Pieces of segments that are read ahead. A piece begins at a block, and belongs to one state of
 * its segment's file: after a truncation of the log, no reader finds the piece, and it expires. */
#include "internal.h"

#include <chronik/base/budget.h>
#include <chronik/io/page_cache.h>
#include <errno.h>

enum {
    PIECE_SHORT = 256 * 1024, /* for readers that want no more than this at a time */
    PIECE_LONG = 1024 * 1024,
    READS_AHEAD = 3, /* for a reader that returns to its pieces, while memory is plentiful */
};

#define PIECE_IDLE_NS (2 * PIECES_PAUSE_NS)
#define SHARED_NS     (60 * NS_PER_S)

struct piece {
    struct list link;   /* in pieces.all */
    struct piece *next; /* of the same segment */
    struct store *store;
    struct segment *segment; /* a reference; its file is held open until the piece has arrived */
    uint32_t n_truncations;  /* of the log */
    uint64_t at, len;
    uint64_t got;
    uint64_t used_ns;
    struct blob *blob;
    enum { PIECE_READING, PIECE_ARRIVED, PIECE_SPENT } state;
    bool past_cache;
    bool is_awaited;
    struct list waits; /* of struct pieces_wait */
    struct disk_step step;
    struct disk_request req;
};

/* ---- memory -----------------------------------------------------------------------------------*/

static void piece_free(struct piece *piece)
{
    struct pieces *pieces = &piece->store->pieces;
    check(piece->state != PIECE_READING && list_empty(&piece->waits));
    check(pieces->bytes >= piece->blob->len);
    pieces->bytes -= piece->blob->len;
    struct piece **place = &piece->segment->pieces;
    while (*place != piece) {
        place = &(*place)->next;
    }
    *place = piece->next;
    list_remove(&piece->link);
    blob_unref(piece->blob);
    segment_unref(piece->segment);
    free(piece);
}

/* A spent piece counts until the last response has released its buffer. */
static void piece_spend(struct piece *piece)
{
    check(piece->state != PIECE_READING);
    piece->state = PIECE_SPENT;
    if (piece->blob->refs == 1) {
        piece_free(piece);
    }
}

static void pieces_expire(struct timer *timer)
{
    struct store *store = container_of(timer, struct store, pieces.expiry);
    uint64_t now_ns = loop_now_ns(store->loop);
    list_each (link, &store->pieces.all) {
        struct piece *piece = container_of(link, struct piece, link);
        if (piece->state == PIECE_SPENT ||
            (piece->state == PIECE_ARRIVED && now_ns >= piece->used_ns + PIECE_IDLE_NS)) {
            piece_spend(piece);
        }
    }
    if (!list_empty(&store->pieces.all)) {
        timer_set_in(timer, PIECES_PAUSE_NS);
    }
}

void pieces_init(struct store *store)
{
    list_init(&store->pieces.all);
    store->pieces.bytes_max = budget_bytes(store->config.memory_bytes, BUDGET_PIECES);
    timer_init(&store->pieces.expiry, store->loop, pieces_expire);
}

void pieces_release(struct store *store)
{
    timer_cancel(&store->pieces.expiry);
    list_each (link, &store->pieces.all) {
        piece_free(container_of(link, struct piece, link));
    }
    check(store->pieces.bytes == 0);
}

/* ---- reading ----------------------------------------------------------------------------------*/

static uint64_t piece_rest(const struct piece *piece)
{
    return round_up(piece->len, FILE_BLOCK) - piece->got;
}

/* Awaited pieces take turns with other reads, step by step. */
static void piece_queue_step(struct piece *piece)
{
    struct disk_window *window = &piece->store->governor.window;
    piece->step.len = piece_rest(piece);
    if (piece->is_awaited) {
        disk_window_add(window, &piece->step, false);
    } else {
        disk_window_add_ahead(window, &piece->step, piece->got > 0);
    }
    store_pump_disk(piece->store);
}

static void piece_end(struct piece *piece)
{
    struct store *store = piece->store;
    check(piece->state == PIECE_READING);
    piece->state = piece->got >= piece->len ? PIECE_ARRIVED : PIECE_SPENT;
    piece->used_ns = loop_now_ns(store->loop);
    files_put(&store->files, piece->segment);
    for (struct list *link; (link = list_pop_front(&piece->waits)) != NULL;) {
        loop_defer(store->loop, LOOP_NEXT, &container_of(link, struct pieces_wait, link)->ready);
    }
    store->reads--;
    store_defer_work(store);
}

static void piece_step_ended(struct disk_request *req, int64_t result)
{
    struct piece *piece = container_of(req, struct piece, req);
    store_end_step(piece->store, &piece->step, req);
    piece->got += (uint64_t)max_i64(result, 0);
    piece->segment->has_no_pieces |= result < 0; /* each attempt on a bad sector can take seconds */
    if (result > 0 && result % FILE_BLOCK == 0 && piece->got < piece->len) {
        piece_queue_step(piece);
    } else {
        store_pump_disk(piece->store);
        piece_end(piece);
    }
}

static void piece_begin_step(struct disk_step *step)
{
    struct piece *piece = container_of(step, struct piece, step);
    struct store *store = piece->store;
    struct file *file = files_of(piece->segment);
    uint8_t *to = piece->blob->data + piece->got;
    uint64_t at = piece->at + piece->got, len = step->len - step->len % FILE_BLOCK;
    check(len <= piece_rest(piece) && piece->got + piece_rest(piece) <= piece->blob->len);
    if (piece->past_cache) {
        uint64_t most = disk_window_times(&store->governor.window, step) ? len : piece_rest(piece);
        disk_read_past_cache(store->loop, &piece->req, file, to, most, len, at, piece_step_ended);
    } else {
        disk_read(store->loop, &piece->req, file, to, len, at, piece_step_ended);
    }
}

static void piece_tried_cache(struct disk_request *req, int64_t result)
{
    struct piece *piece = container_of(req, struct piece, req);
    if (result == -EAGAIN) {
        piece_queue_step(piece);
    } else {
        piece->got = (uint64_t)max_i64(result, 0);
        piece_end(piece);
    }
}

/* Begins to read the piece that has this position. Returns NULL if the memory is used up. */
static struct piece *piece_new(const struct pieces_range *range, uint64_t position)
{
    struct store *store = range->log->store;
    struct pieces *pieces = &store->pieces;
    uint64_t at = position - position % FILE_BLOCK, now_ns = loop_now_ns(store->loop);
    uint64_t len =
        min_u64(range->len > PIECE_SHORT ? PIECE_LONG : PIECE_SHORT, range->segment->written - at);
    check(position < range->segment->written);
    if (pieces->bytes + recycler_size(len) > pieces->bytes_max) {
        return NULL;
    }
    struct piece *piece = mem_alloc(sizeof *piece);
    *piece = (struct piece){
        .next = range->segment->pieces,
        .store = store,
        .segment = segment_ref(range->segment),
        .n_truncations = range->log->n_truncations,
        .at = at,
        .len = len,
        .blob = recycler_get(store->recycler, len),
        .past_cache = now_ns >= range->log->history.shared_until_ns,
        .step = { .io = IO_SEGMENT_READS, .least = FILE_BLOCK, .begin = piece_begin_step },
    };
    range->segment->pieces = piece;
    list_init(&piece->waits);
    list_init(&piece->step.link);
    list_push_back(&pieces->all, &piece->link);
    pieces->bytes += piece->blob->len;
    if (!timer_is_set(&pieces->expiry)) {
        timer_set_in(&pieces->expiry, PIECES_PAUSE_NS);
    }
    check(files_get(&store->files, piece->segment, NULL, 0, NULL) == 0); /* the reader holds it */
    store->reads++;
    page_cache_read(store->loop, &piece->req, files_of(piece->segment), piece->blob->data, len, at,
                    piece_tried_cache);
    return piece;
}

/* ---- readers ----------------------------------------------------------------------------------*/

void pieces_note_read(struct log *log, int64_t from, int64_t to, bool from_pieces)
{
    struct pieces_history *history = &log->history;
    if (from >= history->from && from < history->to) {
        history->shared_until_ns = loop_now_ns(log->store->loop) + SHARED_NS;
    }
    if (from_pieces) {
        history->from = history->to > history->from ? min_i64(history->from, from) : from;
        history->to = max_i64(history->to, to);
    }
}

static struct piece *piece_at(const struct pieces_range *range, uint64_t position)
{
    for (struct piece *piece = range->segment->pieces; piece != NULL; piece = piece->next) {
        if (position - piece->at < piece->len && piece->state != PIECE_SPENT &&
            piece->n_truncations == range->log->n_truncations) {
            return piece;
        }
    }
    return NULL;
}

/* Frees the run of pieces that ends at `at`. */
static void pieces_pass(const struct pieces_range *range, uint64_t at)
{
    struct piece *piece;
    while (at > 0 && (piece = piece_at(range, at - 1)) != NULL && piece->at + piece->len <= at) {
        at = piece->at;
        if (piece->state == PIECE_ARRIVED) {
            piece_spend(piece);
        }
    }
}

bool pieces_want(const struct pieces_range *range, bool may_begin)
{
    struct store *store = range->log->store;
    struct piece *piece = piece_at(range, range->at);
    if (range->segment->has_no_pieces || (piece == NULL && !may_begin)) {
        return false;
    }
    bool goes_far = piece != NULL && store->pieces.bytes < store->pieces.bytes_max / 4;
    pieces_pass(range, piece != NULL ? piece->at : range->at);
    if (piece == NULL && (piece = piece_new(range, range->at)) == NULL) {
        return false;
    }
    uint64_t len = range->len * (1 + (goes_far ? READS_AHEAD : 1));
    uint64_t end = min_u64(range->at + len, range->segment->written);
    while (piece != NULL) {
        uint64_t next = piece->at + piece->len;
        piece->used_ns = loop_now_ns(store->loop);
        if (next >= end) {
            break;
        }
        piece = piece_at(range, next);
        piece = piece != NULL ? piece : piece_new(range, next);
    }
    return true;
}

bool pieces_await(const struct pieces_range *range, struct pieces_wait *wait)
{
    const uint64_t end = range->at + range->len;
    struct piece *piece, *last = NULL;
    for (uint64_t at = range->at; at < end && (piece = piece_at(range, at)) != NULL;
         at = piece->at + piece->len) {
        bool is_ahead = !piece->is_awaited && !list_empty(&piece->step.link);
        piece->is_awaited = true;
        if (is_ahead) {
            list_remove(&piece->step.link);
            piece_queue_step(piece);
        }
        last = piece->state == PIECE_READING ? piece : last;
    }
    if (last != NULL) {
        list_push_back(&last->waits, &wait->link);
    }
    return last != NULL;
}

/* Returns the bytes of a piece that has arrived, from that position on; or no bytes. */
static struct bytes piece_bytes(const struct piece *piece, uint64_t position, uint64_t most)
{
    if (piece == NULL || piece->state != PIECE_ARRIVED) {
        return (struct bytes){ 0 };
    }
    uint64_t skip = position - piece->at;
    return bytes_of(piece->blob->data + skip, min_u64(piece->len - skip, most));
}

struct blob *pieces_get(const struct pieces_range *range, uint64_t least, struct bytes *ret_bytes)
{
    check(least > 0 && least <= range->len);
    struct piece *first = piece_at(range, range->at);
    *ret_bytes = piece_bytes(first, range->at, range->len);
    if (ret_bytes->len >= least) {
        return blob_ref(first->blob);
    }
    struct blob *copy = recycler_get(range->log->store->recycler, least);
    for (uint64_t n = 0; n < least;) {
        struct bytes part = piece_bytes(piece_at(range, range->at + n), range->at + n, least - n);
        if (part.len == 0) {
            blob_unref(copy);
            return NULL;
        }
        memcpy(copy->data + n, part.data, part.len);
        n += part.len;
    }
    *ret_bytes = bytes_of(copy->data, least);
    return copy;
}
