/* The tails of all logs, and the slabs under them.
 *
 * tail_push() puts an entry at the end of its log's ring and counts it in its slab; tail_wrote()
 * notes that it is in a segment. slabs_evict() takes the oldest slab once all its entries are
 * written and drops them from the front of their rings: since slabs are filled in order, these are
 * the oldest of each log. Readers that still refer to the slab's blob keep it alive by
 * themselves. */
#include "tail.h"

#include <chronik/io/file.h>

enum { RING_MIN = 2, BLOCK_BYTES = TAIL_BLOCK * sizeof(struct tail_entry) };

void slabs_init(struct slabs *slabs, struct recycler *recycler, uint64_t budget)
{
    *slabs = (struct slabs){ .recycler = recycler, .budget = budget };
    list_init(&slabs->fifo);
}

/* Returns the memory that a slab takes. */
static uint64_t weight(const struct slab *slab)
{
    return slab->blob->len + sizeof *slab + slab->cap_users * sizeof *slab->users;
}

static void remove_slab(struct slabs *slabs, struct slab *slab)
{
    slabs->bytes -= weight(slab);
    list_remove(&slab->link);
    blob_unref(slab->blob);
    free(slab->users);
    free(slab);
}

void slabs_release(struct slabs *slabs)
{
    list_each (link, &slabs->fifo) {
        remove_slab(slabs, container_of(link, struct slab, link));
    }
}

/* ---- rings ------------------------------------------------------------------------------------*/

static void resize_ring(struct tail *tail, struct slabs *slabs, uint32_t cap)
{
    struct tail_entry **ring = cap ? mem_zalloc_array(cap, sizeof(void *)) : NULL;
    check(tail->end_block - tail->first_block <= cap);
    for (uint64_t i = tail->first_block; ring != NULL && i < tail->end_block; i++) {
        ring[i & (cap - 1)] = tail->ring[i & (tail->cap - 1)];
    }
    free(tail->ring);
    slabs->bytes = slabs->bytes + cap * sizeof(void *) - tail->cap * sizeof(void *);
    tail->ring = ring;
    tail->cap = cap;
}

/* Frees the blocks without entries, and a ring that is far too large. */
static void shrink_ring(struct tail *tail, struct slabs *slabs)
{
    while (tail->first_block < tail->end_block) {
        uint64_t block;
        if (tail_is_empty(tail) || tail->first_block < tail->first / TAIL_BLOCK) {
            block = tail->first_block++;
        } else if (tail->end_block - 1 > (tail->end - 1) / TAIL_BLOCK) {
            block = --tail->end_block;
        } else {
            break;
        }
        free(tail->ring[block & (tail->cap - 1)]);
        slabs->bytes -= BLOCK_BYTES;
    }
    if (tail_is_empty(tail)) {
        resize_ring(tail, slabs, 0);
        tail->slab = NULL;
    } else if (tail->end_block - tail->first_block < tail->cap / 8) {
        resize_ring(tail, slabs, tail->cap / 4);
    }
}

/* ---- the users of a slab ----------------------------------------------------------------------*/

static struct slab_user *user_of(struct slab *slab, const struct tail *tail)
{
    if (tail->slab == slab) {
        return &slab->users[tail->user];
    }
    size_t i = slab->n_users;
    while (slab->users[i - 1].tail != tail) {
        i--;
        check(i > 0);
    }
    return &slab->users[i - 1];
}

static void count_entry(struct tail *tail, struct slabs *slabs, struct slab *slab)
{
    if (tail->slab != slab) {
        slabs->bytes -= slab->cap_users * sizeof *slab->users;
        slab->users =
            mem_grow(slab->users, &slab->cap_users, slab->n_users + 1, sizeof *slab->users);
        slabs->bytes += slab->cap_users * sizeof *slab->users;
        slab->users[slab->n_users] = (struct slab_user){ .tail = tail };
        tail->slab = slab;
        tail->user = (uint32_t)slab->n_users++;
    }
    slab->users[tail->user].n++;
    slab->unwritten++;
}

/* Accounts for an entry that leaves its tail other than by eviction. */
static void uncount_entry(struct tail *tail, struct slabs *slabs, uint64_t number)
{
    struct tail_entry *entry = tail_entry(tail, number);
    struct slab_user *user = user_of(entry->slab, tail);
    check(user->n > 0);
    if (--user->n == 0) {
        user->tail = NULL;
        if (tail->slab == entry->slab) {
            tail->slab = NULL;
        }
    }
    if (number >= tail->written) {
        entry->slab->unwritten--;
        tail->unwritten_bytes -= entry->len;
        slabs->unwritten_bytes -= entry->len;
    }
    if (number >= tail->recorded) {
        tail->unrecorded_bytes -= entry->len;
        slabs->unrecorded_bytes -= entry->len;
    }
    if (number == tail->written) {
        tail->partial_len = 0;
    }
}

/* ---- eviction ---------------------------------------------------------------------------------*/

static void evict(struct slabs *slabs, struct slab *slab)
{
    for (size_t i = 0; i < slab->n_users; i++) {
        struct tail *tail = slab->users[i].tail;
        if (tail == NULL) {
            continue;
        }
        for (uint32_t n = slab->users[i].n; n > 0; n--) {
            check(tail->first < tail->written && tail_entry(tail, tail->first)->slab == slab);
            tail->first++;
        }
        if (tail->slab == slab) {
            tail->slab = NULL;
        }
        shrink_ring(tail, slabs);
    }
    slabs->evicted++;
    remove_slab(slabs, slab);
}

static void evict_to(struct slabs *slabs, uint64_t bytes)
{
    struct slab *oldest = slabs_oldest(slabs);
    while (slabs->bytes > bytes && oldest != NULL && oldest->unwritten == 0 &&
           &oldest->link != list_last(&slabs->fifo)) {
        evict(slabs, oldest);
        oldest = slabs_oldest(slabs);
    }
}

void slabs_evict(struct slabs *slabs)
{
    evict_to(slabs, slabs_limit(slabs));
}

uint64_t slabs_extended(const struct slabs *slabs)
{
    return min_u64(slabs->bytes - min_u64(slabs->bytes, slabs->budget), slabs->extension);
}

uint64_t slabs_held(const struct slabs *slabs)
{
    uint64_t bytes = slabs->bytes;
    list_each (link, (struct list *)&slabs->fifo) {
        const struct slab *slab = container_of(link, struct slab, link);
        if (slab->unwritten > 0) {
            break;
        }
        bytes -= weight(slab);
    }
    return bytes;
}

/* Returns the current slab if it has room, or NULL. */
static struct slab *slabs_fit(struct slabs *slabs, size_t len, size_t align)
{
    struct list *last = list_last(&slabs->fifo);
    struct slab *slab = last != NULL ? container_of(last, struct slab, link) : NULL;
    return slab != NULL && round_up(slab->used, align) + len <= slab->blob->len ? slab : NULL;
}

static struct slab *slabs_open(struct slabs *slabs, size_t len)
{
    size_t size = recycler_size(len > SLAB_BYTES ? len : SLAB_BYTES);
    struct slab *slab = mem_zalloc(sizeof *slab);
    check(size <= UINT32_MAX);
    list_push_back(&slabs->fifo, &slab->link);
    evict_to(slabs, slabs_limit(slabs) - min_u64(slabs_limit(slabs), size));
    slab->blob = recycler_get(slabs->recycler, size);
    slabs->opened++;
    slab->opened_bytes = slabs->opened_bytes += size;
    slabs->bytes += weight(slab);
    return slab;
}

struct slab *slabs_for(struct slabs *slabs, size_t len, size_t align)
{
    struct slab *slab = slabs_fit(slabs, len, align);
    return slab != NULL ? slab : slabs_open(slabs, len);
}

struct slab *slabs_for_direct(struct slabs *slabs, size_t len)
{
    struct slab *slab = slabs_fit(slabs, len, FILE_BLOCK);
    if (slab == NULL && slabs->extension_max >= RECYCLER_HUGE) {
        len = max_u64(len, RECYCLER_HUGE);
    }
    return slab != NULL ? slab : slabs_open(slabs, len);
}

/* ---- tails ------------------------------------------------------------------------------------*/

void tail_push(struct tail *tail, struct slabs *slabs, const struct tail_entry *entry)
{
    uint64_t block = tail->end / TAIL_BLOCK;
    if (tail->cap == 0) {
        tail->first_block = tail->end_block = block;
    }
    if (block == tail->end_block) {
        if (tail->end_block - tail->first_block == tail->cap) {
            resize_ring(tail, slabs, tail->cap ? tail->cap * 2 : RING_MIN);
        }
        tail->ring[tail->end_block++ & (tail->cap - 1)] = mem_alloc(BLOCK_BYTES);
        slabs->bytes += BLOCK_BYTES;
    }
    tail->ring[block & (tail->cap - 1)][tail->end % TAIL_BLOCK] = *entry;
    if (entry->lsn == LSN_NONE) {
        tail->unrecorded_bytes += entry->len;
        slabs->unrecorded_bytes += entry->len;
    } else {
        check(tail_is_recorded(tail));
        tail->recorded++;
    }
    tail->end++;
    tail->unwritten_bytes += entry->len;
    slabs->unwritten_bytes += entry->len;
    count_entry(tail, slabs, entry->slab);
}

uint64_t tail_find(const struct tail *tail, int64_t offset)
{
    uint64_t from = tail->first, to = tail->end;
    while (from < to) {
        uint64_t middle = from + (to - from) / 2;
        if (tail_entry(tail, middle)->last < offset) {
            from = middle + 1;
        } else {
            to = middle;
        }
    }
    return from;
}

void tail_wrote(struct tail *tail, struct slabs *slabs, uint64_t number)
{
    for (; tail->written < number; tail->written++) {
        struct tail_entry *entry = tail_entry(tail, tail->written);
        entry->slab->unwritten--;
        tail->unwritten_bytes -= entry->len;
        slabs->unwritten_bytes -= entry->len;
        tail->partial_len = 0;
    }
}

void tail_record(struct tail *tail, struct slabs *slabs, uint64_t lsn)
{
    struct tail_entry *entry = tail_entry(tail, tail->recorded++);
    entry->lsn = lsn;
    tail->unrecorded_bytes -= entry->len;
    slabs->unrecorded_bytes -= entry->len;
}

void tail_truncate(struct tail *tail, struct slabs *slabs, uint64_t number)
{
    for (uint64_t i = tail->end; i > number; i--) {
        uncount_entry(tail, slabs, i - 1);
        tail->end--;
    }
    if (tail->written > tail->end) {
        tail->written = tail->end;
    }
    if (tail->recorded > tail->end) {
        tail->recorded = tail->end;
    }
    shrink_ring(tail, slabs);
}

void tail_drop(struct tail *tail, struct slabs *slabs, uint64_t number)
{
    for (; tail->first < number; tail->first++) {
        uncount_entry(tail, slabs, tail->first);
        if (tail->written == tail->first) {
            tail->written++;
        }
        if (tail->recorded == tail->first) {
            tail->recorded++;
        }
    }
    shrink_ring(tail, slabs);
}

void tail_shorten(struct tail *tail, struct slabs *slabs, uint32_t len, int64_t last)
{
    struct tail_entry *entry = tail_entry(tail, tail->end - 1);
    check(len > 0 && len < entry->len && tail_is_recorded(tail));
    if (tail->end - 1 >= tail->written) {
        tail->unwritten_bytes -= entry->len - len;
        slabs->unwritten_bytes -= entry->len - len;
    }
    tail->partial_len = 0;
    entry->len = len;
    entry->last = last;
}
