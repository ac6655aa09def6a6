/* Bits that turn over on several drives. Each node may lose any batch that all others have:
 * together they have all records, so none may be lost. Not in compacted logs, whose copies differ:
 * there such records stay on the disks, and an operator has to look after them. */
#include "nemesis.h"

#include "../world/stored.h"

struct twin {
    const struct batch *wanted;
    bool found;
};

static void find_twin(void *arg, const struct stored_batch *found)
{
    struct twin *twin = arg;
    twin->found |= found->batch.base_offset == twin->wanted->base_offset &&
                   found->batch.crc == twin->wanted->crc;
}

/* Is the batch whole on all other nodes that have its partition, and on one at least? */
static bool is_elsewhere(const struct life *life, const struct node *node,
                         const struct stored_batch *batch)
{
    unsigned n = 0, n_whole = 0;
    for (unsigned i = 0; i < life->plan.n_nodes * DRIVE_MOUNTS; i++) {
        const struct node *other = &life->nodes[i / DRIVE_MOUNTS];
        char *path = mem_sprintf("%s/%s", drive_dir(i % DRIVE_MOUNTS), batch->dir);
        struct twin twin = { .wanted = &batch->batch };
        const struct name dir = { path, drive_find(&other->machine.drive, path) };
        if (other != node && dir.inode != NULL) {
            each_stored_batch(&dir, find_twin, &twin);
            n++;
            n_whole += twin.found;
        }
        free(path);
    }
    return n > 0 && n_whole == n;
}

void strike_scatter(struct life *life)
{
    struct node *node = &life->nodes[prng_below(&world->prng, life->plan.n_nodes)];
    struct drive *drive = &node->machine.drive;
    const struct inode *data = drive_find(drive, node_some_dir(node));
    struct choice choice = { .n = 0 };
    for (size_t i = 0; data != NULL && i < data->names.n; i++) {
        bool internal = strncmp(data->names.items[i].text, "__", 2) == 0;
        if (!internal) {
            each_stored_batch(&data->names.items[i], choose_batch, &choice);
        }
    }
    const struct stored_batch *chosen = &choice.chosen;
    if (choice.n == 0 || !is_elsewhere(life, node, chosen)) {
        return;
    }
    note("%s: a bit turns over in %s at offset %lld", node->machine.name, chosen->dir,
         (long long)chosen->batch.base_offset);
    stored_batch_rot(chosen);
    drive->harmed = true;
    watch_rot(life->watch, node, chosen->dir);
}
