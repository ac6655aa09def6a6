/* The tails: the newest batches of every log, in memory.
 *
 * Appends are copied once, into slabs: large aligned buffers that all logs fill together, one after
 * the other, and from which the journal writes. A log's tail is a sequence of entries that point
 * into slabs. It is a gapless suffix of the log, and holds at least what is not yet in a segment.
 * Slabs are evicted oldest first, under one memory budget for all logs.
 *
 * Direct appends bypass the page cache, so only the tails can keep them in memory for consumers
 * that are behind. A leader's direct appends extend the budget, but only for written entries. */
#ifndef CHRONIK_SRC_STORAGE_JOURNAL_TAIL_H
#define CHRONIK_SRC_STORAGE_JOURNAL_TAIL_H

#include <chronik/base/list.h>

#include "recycler.h"

struct slab;

#define LSN_NONE UINT64_MAX

/* Whole batches that follow each other in a slab. */
struct tail_entry {
    int64_t base, last; /* offsets of the first and the last record */
    /* of the journal group with its (last) record; LSN_NONE: a direct append without a record
     * yet */
    uint64_t lsn;
    struct slab *slab;
    uint32_t at, len; /* where in the slab; bytes */
};

/* Entries lie in small blocks, so that a tail grows without moving them. */
enum { TAIL_BLOCK = 8 };

/* Entries are numbered in order of appending; numbers are not used again, except those of entries
 * that a truncation dropped. Zero-initialised is empty and valid. */
struct tail {
    struct tail_entry **ring; /* of `cap` blocks, a power of two; NULL while there are none */
    uint64_t first_block, end_block; /* allocated; block N begins with entry N * TAIL_BLOCK */
    /* entry numbers: the oldest, the first not in a segment, the next */
    uint64_t first, written, end;
    uint64_t recorded; /* the first entry without a journal record */
    uint64_t unwritten_bytes, unrecorded_bytes;
    struct slab *slab; /* the slab used last; `user` is this tail's index among its users */
    uint32_t user;
    uint32_t cap;
    uint32_t partial_len; /* bytes of the first unwritten entry that are in its segment already */
};

/* How much of a slab belongs to a tail. */
struct slab_user {
    struct tail *tail; /* NULL: the tail has no entry here any more */
    uint32_t n;        /* entries */
};

struct slab {
    struct list link;
    struct blob *blob;
    uint32_t used;         /* bytes, from the start */
    uint32_t unwritten;    /* entries not yet in a segment */
    uint64_t opened_bytes; /* of all slabs up to and including this slab */
    struct slab_user *users;
    size_t n_users, cap_users;
};

struct slabs {
    struct recycler *recycler;
    struct list fifo; /* of struct slab, oldest first; the last one is being filled */
    uint64_t bytes;   /* of slabs and rings */
    uint64_t budget;
    uint64_t extension, extension_max;          /* bytes beyond the budget, for written entries */
    uint64_t unwritten_bytes, unrecorded_bytes; /* of all tails */
    uint64_t opened, evicted;                   /* counts of slabs */
    uint64_t opened_bytes;
};

enum { SLAB_BYTES = 1024 * 1024 };

void slabs_init(struct slabs *slabs, struct recycler *recycler, uint64_t budget);
void slabs_release(struct slabs *slabs);

/* Returns the current slab if `len` bytes fit into it at a multiple of `align`; else a new slab,
 * for which older ones may be evicted. */
struct slab *slabs_for(struct slabs *slabs, size_t len, size_t align);

/* Like slabs_for(), for a direct append. A new slab is huge if the tails may grow. */
struct slab *slabs_for_direct(struct slabs *slabs, size_t len);

static inline uint64_t slabs_limit(const struct slabs *slabs)
{
    return slabs->budget + slabs->extension;
}

/* Returns the bytes of the extension that are in use. */
uint64_t slabs_extended(const struct slabs *slabs);

/* Evicts slabs, oldest first, until the limit is met or the oldest one has unwritten entries. */
void slabs_evict(struct slabs *slabs);

/* Returns the bytes that cannot be evicted before more is written: from the oldest slab with
 * unwritten entries on. */
uint64_t slabs_held(const struct slabs *slabs);

static inline struct slab *slabs_oldest(const struct slabs *slabs)
{
    struct list *link = list_first(&slabs->fifo);
    return link ? container_of(link, struct slab, link) : NULL;
}

static inline uint8_t *entry_data(const struct tail_entry *entry)
{
    return entry->slab->blob->data + entry->at;
}

static inline struct tail_entry *tail_entry(const struct tail *tail, uint64_t number)
{
    check(number >= tail->first && number < tail->end);
    return &tail->ring[number / TAIL_BLOCK & (tail->cap - 1)][number % TAIL_BLOCK];
}

static inline bool tail_is_empty(const struct tail *tail)
{
    return tail->first == tail->end;
}

/* The offset that the tail begins with; INT64_MAX when it is empty. */
static inline int64_t tail_start(const struct tail *tail)
{
    return tail_is_empty(tail) ? INT64_MAX : tail_entry(tail, tail->first)->base;
}

static inline bool tail_is_recorded(const struct tail *tail)
{
    return tail->recorded == tail->end;
}

/* Appends an entry. An entry with a journal record must not follow one without. */
void tail_push(struct tail *tail, struct slabs *slabs, const struct tail_entry *entry);

/* The number of the first entry whose last offset is at or above `offset`; `end` when there is
 * none. */
uint64_t tail_find(const struct tail *tail, int64_t offset);

/* Entries below `number` are in a segment now. */
void tail_wrote(struct tail *tail, struct slabs *slabs, uint64_t number);

/* The first entry without a record has one now, in group `lsn`. */
void tail_record(struct tail *tail, struct slabs *slabs, uint64_t lsn);

/* Drops the entries from `number` on, or below it. */
void tail_truncate(struct tail *tail, struct slabs *slabs, uint64_t number);
void tail_drop(struct tail *tail, struct slabs *slabs, uint64_t number);

/* Shortens the last entry to its first `len` bytes, ending with offset `last`. */
void tail_shorten(struct tail *tail, struct slabs *slabs, uint32_t len, int64_t last);

#endif
