/* An arena: memory that is freed all at once.
 *
 * A request owns one; its decoded message, its reply and its scratch live there. A byte budget
 * bounds what a client's message can make us allocate: past it `arena_alloc` returns NULL, which a
 * decoder turns into an error. Memory comes in blocks; a small first block may be embedded. */
#ifndef CHRONIK_BASE_ARENA_H
#define CHRONIK_BASE_ARENA_H

#include <chronik/base/text.h>

struct arena_block;

struct arena {
    struct arena_block *blocks; /* newest first */
    uint8_t *at, *end;          /* free part of the newest block */
    size_t used, budget;        /* bytes allocated, and their limit (0: none) */
};

void arena_init(struct arena *arena, size_t budget);

/* Frees all allocations; the arena stays usable, with the same budget. `_reset` keeps one block for
 * reuse, `_release` keeps nothing. */
void arena_reset(struct arena *arena);
void arena_release(struct arena *arena);

/* First blocks that are kept for the next arenas. malloc's thread cache keeps only seven of a size,
 * and is slow when hundreds of arenas begin and end together. For one thread; starts zeroed. */
struct arena_spares {
    struct arena_block *blocks;
    unsigned n;
};

enum { ARENA_SPARE_BYTES = 2048 }; /* of such a block, with its header */

/* Starts an arena without a budget, in a spare block if there is one. */
void arena_init_spare(struct arena *arena, struct arena_spares *spares);

/* As arena_release(), but keeps such blocks while there are fewer than `spares_max`. */
void arena_release_spare(struct arena *arena, struct arena_spares *spares, unsigned spares_max);
void arena_spares_release(struct arena_spares *spares);

/* Takes over all memory of another arena, which is empty afterwards. */
void arena_take(struct arena *arena, struct arena *from);

/* Returns `len` bytes aligned to 8, or NULL if they exceed the budget. `_zalloc` zeroes them.
 * `_array` also returns NULL if the product overflows. */
static inline void *arena_alloc(struct arena *arena, size_t len);
void *arena_zalloc(struct arena *arena, size_t len);
void *arena_alloc_array(struct arena *arena, size_t n, size_t size);
void *arena_zalloc_array(struct arena *arena, size_t n, size_t size);

/* Copies into an arena without a budget (checked). `_text` copies without a terminator. */
void *arena_dup(struct arena *arena, const void *data, size_t len);
struct text arena_text(struct arena *arena, struct text t);
struct text arena_printf(struct arena *arena, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

/* The slow path of arena_alloc(): the newest block is full, or the budget is exceeded. */
void *arena_alloc_slow(struct arena *arena, size_t len);

static inline void *arena_alloc(struct arena *arena, size_t len)
{
    size_t whole = round_up(len, 8); /* blocks and allocations are multiples of 8 */
    bool has_room = len > 0 && len <= (size_t)(arena->end - arena->at);
    if (!has_room || (arena->budget != 0 && whole > arena->budget - arena->used)) {
        return arena_alloc_slow(arena, len);
    }
    void *ptr = arena->at;
    arena->at += whole;
    arena->used += whole;
    return ptr;
}

#endif
