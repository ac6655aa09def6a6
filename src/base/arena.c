/* The arena: a chain of blocks, each twice the size of the one before, up to 64 KiB. A larger
 * allocation gets its own block, linked after the newest one so that the newest one's free space
 * stays usable. The first two blocks, which suffice for most uses, fit malloc's thread
 * cache. */
#include <chronik/base/arena.h>

#include <stdarg.h>
#include <stdio.h>

struct arena_block {
    struct arena_block *next;
    size_t len; /* of `data`, bytes */
    _Alignas(16) uint8_t data[];
};

enum {
    BLOCK_MIN = 1024 - sizeof(struct arena_block),
    BLOCK_SPARE = ARENA_SPARE_BYTES - sizeof(struct arena_block),
    BLOCK_MAX = 64 * 1024,
};

void arena_init(struct arena *arena, size_t budget)
{
    *arena = (struct arena){ .budget = budget };
}

static void use_block(struct arena *arena, struct arena_block *block)
{
    arena->at = block->data;
    arena->end = block->data + block->len;
}

void arena_reset(struct arena *arena)
{
    struct arena_block *keep = arena->blocks;
    if (keep == NULL) {
        arena->used = 0;
        return;
    }
    for (struct arena_block *b = keep->next, *next; b != NULL; b = next) {
        next = b->next;
        free(b);
    }
    keep->next = NULL;
    use_block(arena, keep);
    arena->used = 0;
}

void arena_release(struct arena *arena)
{
    for (struct arena_block *b = arena->blocks, *next; b != NULL; b = next) {
        next = b->next;
        free(b);
    }
    *arena = (struct arena){ .budget = arena->budget };
}

void arena_take(struct arena *arena, struct arena *from)
{
    struct arena_block **end = &from->blocks;
    while (*end != NULL) {
        end = &(*end)->next;
    }
    if (arena->blocks == NULL) {
        arena->blocks = from->blocks;
        arena->at = from->at;
        arena->end = from->end;
    } else { /* after the newest block, whose free space stays in use */
        *end = arena->blocks->next;
        arena->blocks->next = from->blocks;
    }
    arena->used += from->used;
    *from = (struct arena){ .budget = from->budget };
}

static struct arena_block *new_block(size_t len)
{
    struct arena_block *block = mem_alloc(sizeof *block + len);
    block->len = len;
    return block;
}

void arena_init_spare(struct arena *arena, struct arena_spares *spares)
{
    struct arena_block *block = spares->blocks;
    if (block != NULL) {
        spares->blocks = block->next;
        spares->n--;
    } else {
        block = new_block(BLOCK_SPARE);
    }
    block->next = NULL;
    *arena = (struct arena){ .blocks = block };
    use_block(arena, block);
}

void arena_release_spare(struct arena *arena, struct arena_spares *spares, unsigned spares_max)
{
    for (struct arena_block *b = arena->blocks, *next; b != NULL; b = next) {
        next = b->next;
        if (b->len == BLOCK_SPARE && spares->n < spares_max) {
            b->next = spares->blocks;
            spares->blocks = b;
            spares->n++;
        } else {
            free(b);
        }
    }
    *arena = (struct arena){ .budget = arena->budget };
}

void arena_spares_release(struct arena_spares *spares)
{
    arena_release(&(struct arena){ .blocks = spares->blocks });
    *spares = (struct arena_spares){ 0 };
}

void *arena_alloc_slow(struct arena *arena, size_t len)
{
    if (len == 0) {
        return arena_alloc(arena, 1); /* even zero bytes get a distinct address */
    }
    if (len > SIZE_MAX / 2) {
        return NULL;
    }
    len = round_up(len, 8);
    if (arena->budget != 0 && len > arena->budget - arena->used) {
        return NULL;
    }
    arena->used += len;

    bool grows = arena->blocks != NULL && arena->blocks->next != NULL;
    size_t size = grows ? arena->blocks->len * 2 : BLOCK_MIN;
    size = size > BLOCK_MAX ? BLOCK_MAX : size;

    if (len > size / 2 && arena->blocks != NULL) {
        struct arena_block *own = new_block(len);
        own->next = arena->blocks->next;
        arena->blocks->next = own;
        return own->data;
    }
    struct arena_block *block = new_block(len > size ? len : size);
    block->next = arena->blocks;
    arena->blocks = block;
    use_block(arena, block);
    arena->at += len;
    return block->data;
}

void *arena_zalloc(struct arena *arena, size_t len)
{
    void *ptr = arena_alloc(arena, len);
    if (ptr != NULL) {
        memset(ptr, 0, len);
    }
    return ptr;
}

void *arena_alloc_array(struct arena *arena, size_t n, size_t size)
{
    size_t len;
    return __builtin_mul_overflow(n, size, &len) ? NULL : arena_alloc(arena, len);
}

void *arena_zalloc_array(struct arena *arena, size_t n, size_t size)
{
    size_t len;
    return __builtin_mul_overflow(n, size, &len) ? NULL : arena_zalloc(arena, len);
}

void *arena_dup(struct arena *arena, const void *data, size_t len)
{
    void *copy = arena_alloc(arena, len);
    check(copy != NULL);
    if (len > 0) {
        memcpy(copy, data, len);
    }
    return copy;
}

struct text arena_text(struct arena *arena, struct text t)
{
    return t.data == NULL ? t : text_part(arena_dup(arena, t.data, t.len), t.len);
}

struct text arena_printf(struct arena *arena, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    int len = vsnprintf(NULL, 0, fmt, ap);
    va_end(ap);
    check(len >= 0);
    char *s = arena_alloc(arena, (size_t)len + 1);
    check(s != NULL);
    va_start(ap, fmt);
    vsnprintf(s, (size_t)len + 1, fmt, ap);
    va_end(ap);
    return text_part(s, (size_t)len);
}
