/* Aligned buffers, recycled.
 *
 * A few size classes, each with a list of free buffers; a larger buffer is allocated to size and
 * not kept. Buffers outlive their recycler when a reply still refers to them: the recycler is freed
 * with the last one. */
#include "recycler.h"

#include <chronik/base/list.h>
#include <chronik/io/file.h>

static const size_t CLASSES[] = { KIB(16), KIB(64), KIB(256), MIB(1), MIB(2), RECYCLER_HUGE };

struct recycler {
    struct list free[countof(CLASSES)];
    uint64_t kept, keep_max; /* bytes */
    uint64_t out, out_bytes; /* buffers in use */
    bool closed;
};

struct recycled {
    struct blob blob;
    struct list link;
    struct recycler *recycler;
    unsigned class; /* countof(CLASSES): none */
};

/* Allocates the struct and its buffer together. Aligned allocations would fragment the heap: glibc
 * asks for more than the size that it frees, so it cannot reuse a freed buffer. */
static struct recycled *recycled_new(size_t size)
{
    bool is_huge = size == RECYCLER_HUGE;
    struct recycled *buffer = mem_alloc(sizeof *buffer + (is_huge ? 0 : FILE_BLOCK + size));
    uint8_t *behind = (uint8_t *)(buffer + 1);
    *buffer = (struct recycled){ .blob.len = size };
    buffer->blob.data = is_huge ? file_buffer_new(size) : behind + -(uintptr_t)behind % FILE_BLOCK;
    return buffer;
}

struct recycler *recycler_new(uint64_t keep_bytes)
{
    struct recycler *recycler = mem_zalloc(sizeof *recycler);
    recycler->keep_max = keep_bytes;
    for (unsigned i = 0; i < countof(CLASSES); i++) {
        list_init(&recycler->free[i]);
    }
    return recycler;
}

static void destroy(struct recycled *buffer)
{
    if (buffer->blob.len == RECYCLER_HUGE) {
        file_buffer_free(buffer->blob.data, buffer->blob.len);
    }
    free(buffer);
}

void recycler_free(struct recycler *recycler)
{
    if (recycler == NULL) {
        return;
    }
    for (unsigned i = 0; i < countof(CLASSES); i++) {
        list_each (link, &recycler->free[i]) {
            destroy(container_of(link, struct recycled, link));
        }
    }
    recycler->closed = true;
    if (recycler->out == 0) {
        free(recycler);
    }
}

static unsigned class_of(size_t len)
{
    unsigned class = 0;
    while (class < countof(CLASSES) && CLASSES[class] < len) {
        class ++;
    }
    return class;
}

size_t recycler_size(size_t len)
{
    unsigned class = class_of(len);
    return class < countof(CLASSES) ? CLASSES[class] : round_up(len, FILE_BLOCK);
}

/* A freed huge buffer loses its pages, so it displaces smaller spares, which the heap keeps. */
static void recycler_make_room(struct recycler *recycler)
{
    for (unsigned i = 0; CLASSES[i] < RECYCLER_HUGE; i++) {
        while (recycler->kept + RECYCLER_HUGE > recycler->keep_max &&
               !list_empty(&recycler->free[i])) {
            destroy(container_of(list_pop_front(&recycler->free[i]), struct recycled, link));
            recycler->kept -= CLASSES[i];
        }
    }
}

static void recycler_put(struct blob *blob)
{
    struct recycled *buffer = container_of(blob, struct recycled, blob);
    struct recycler *recycler = buffer->recycler;

    recycler->out--;
    recycler->out_bytes -= blob->len;
    if (!recycler->closed && blob->len == RECYCLER_HUGE) {
        recycler_make_room(recycler);
    }
    if (!recycler->closed && buffer->class < countof(CLASSES) &&
        recycler->kept + blob->len <= recycler->keep_max) {
        recycler->kept += blob->len;
        list_push_front(&recycler->free[buffer->class], &buffer->link);
        return;
    }
    destroy(buffer);
    if (recycler->closed && recycler->out == 0) {
        free(recycler);
    }
}

void recycler_add_huge(struct recycler *recycler, void *data)
{
    struct recycled *buffer = mem_alloc(sizeof *buffer);
    *buffer = (struct recycled){ .recycler = recycler, .class = class_of(RECYCLER_HUGE) };
    buffer->blob = (struct blob){ .data = data, .len = RECYCLER_HUGE, .release = recycler_put };
    recycler->out++;
    recycler->out_bytes += RECYCLER_HUGE;
    recycler_put(&buffer->blob);
}

struct blob *recycler_get(struct recycler *recycler, size_t len)
{
    unsigned class = class_of(len);
    struct list *link = class < countof(CLASSES) ? list_pop_front(&recycler->free[class]) : NULL;
    struct recycled *buffer;

    if (link != NULL) {
        buffer = container_of(link, struct recycled, link);
        recycler->kept -= buffer->blob.len;
    } else {
        buffer = recycled_new(recycler_size(len));
        buffer->recycler = recycler;
        buffer->class = class;
        buffer->blob.release = recycler_put;
    }
    buffer->blob.refs = 1;
    recycler->out++;
    recycler->out_bytes += buffer->blob.len;
    return &buffer->blob;
}

uint64_t recycler_out(const struct recycler *recycler)
{
    return recycler->out_bytes;
}

uint64_t recycler_kept(const struct recycler *recycler)
{
    return recycler->kept;
}
