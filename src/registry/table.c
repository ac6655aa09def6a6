/* A hash trie, which grows without moving its entries. The hash has no seed, so keys that were made
 * to collide cost steps, and end the work. */
#include "table.h"

#include <chronik/base/map.h>

enum { TABLE_BITS = 2, TABLE_BYTES_PER_STEP = 256 };

struct table_entry {
    struct table_entry *children[1 << TABLE_BITS];
    struct text key;
    const void *value;
};

/* Returns the link to the key's entry, or the empty link at which it belongs. */
static struct table_entry **table_seek(struct format_work *work, struct table_entry **link,
                                       struct text key)
{
    size_t steps = 1 + key.len / TABLE_BYTES_PER_STEP;
    uint64_t hash = hash_bytes(0, key.data, key.len);
    format_spend(work, steps);
    for (; *link != NULL && !text_equal((*link)->key, key); hash <<= TABLE_BITS) {
        if (hash == 0) {
            format_spend(work, steps);
        }
        link = &(*link)->children[hash >> (64 - TABLE_BITS)];
    }
    return link;
}

void *table_get(struct format_work *work, const struct table *table, struct text key)
{
    struct table_entry *root = table->root;
    const struct table_entry *entry = *table_seek(work, &root, key);
    return entry != NULL ? (void *)entry->value : NULL;
}

bool table_add(struct format_work *work, struct table *table, struct text key, const void *value)
{
    struct table_entry **link = table_seek(work, &table->root, key);
    if (*link != NULL) {
        return false;
    }
    const struct table_entry entry = { .key = arena_text(work->arena, key), .value = value };
    *link = arena_dup(work->arena, &entry, sizeof entry);
    return true;
}
