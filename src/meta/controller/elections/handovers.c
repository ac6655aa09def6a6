/* The controller's list of pending handovers (handovers.h). */
#include "handovers.h"

#include <stdlib.h>

struct handover_item {
    struct uuid topic_id;
    int32_t partition;
    int64_t manifest;
};

static int handover_compare(const void *a, const void *b)
{
    const struct handover_item *x = a, *y = b;
    int order = memcmp(x->topic_id.bytes, y->topic_id.bytes, sizeof x->topic_id.bytes);
    return order != 0 ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

static int64_t handover_manifest(const struct image_partition *p)
{
    return p != NULL && p->remote != NULL ? p->remote->manifest : -1;
}

void handovers_add(struct handovers *all, const struct image *image, const struct uuid *topic_id,
                   int32_t partition)
{
    const struct handover_item added = {
        *topic_id, partition, handover_manifest(image_partition(image, topic_id, partition))
    };
    size_t n = 0, at = 0;
    if (added.manifest <= 0) {
        return;
    }
    for (size_t i = 0; i < all->n; i++) {
        const struct handover_item *item = &all->items[i];
        const struct image_partition *p = image_partition(image, &item->topic_id, item->partition);
        int order = handover_compare(item, &added);
        if (order != 0 && item->manifest == handover_manifest(p)) {
            all->items[n++] = *item;
            at += order < 0;
        }
    }
    all->items = mem_grow(all->items, &all->cap, n + 1, sizeof *all->items);
    memmove(all->items + at + 1, all->items + at, (n - at) * sizeof *all->items);
    all->items[at] = added;
    all->n = n + 1;
}

bool handovers_is_pending(const struct handovers *all, const struct image_topic *topic,
                          int32_t partition)
{
    const struct handover_item key = { .topic_id = topic->id, .partition = partition };
    const struct handover_item *item =
        all->n > 0 ? bsearch(&key, all->items, all->n, sizeof key, handover_compare) : NULL;
    return item != NULL && item->manifest == handover_manifest(&topic->partitions[partition]);
}

void handovers_release(struct handovers *all)
{
    free(all->items);
    *all = (struct handovers){ 0 };
}
