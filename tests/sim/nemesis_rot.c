/* Bits that turn over on several drives. Each node may lose any batch that all others have:
 * together they have all records, so none may be lost. Not in compacted logs, whose copies differ:
 * there such records stay on the disks, and an operator has to look after them. */
#include "nemesis.h"

#include <chronik/storage/kafka_files.h>
#include <chronik/wire/records.h>

enum { CRC_AT = 17 }; /* in a batch: what lies behind it is covered by its CRC */

/* A batch in a file. */
struct stored_batch {
    const char *dir; /* of its partition */
    struct inode *file;
    uint64_t at;
    struct batch batch;
};

/* Calls `visit` for each whole batch of a partition's segments. */
static void each_stored_batch(const struct name *dir,
                              void (*visit)(void *arg, const struct stored_batch *found), void *arg)
{
    for (size_t f = 0; dir->inode->is_dir && f < dir->inode->names.n; f++) {
        const struct name *file = &dir->inode->names.items[f];
        struct log_file_name name;
        if (!log_file_parse(text_of(file->text), &name) || name.kind != LOG_FILE_SEGMENT ||
            name.state != LOG_FILE_LIVE) {
            continue;
        }
        const struct content *content = &file->inode->content;
        struct stored_batch found = { .dir = dir->text, .file = file->inode };
        while (found.at < content->len &&
               batch_parse(bytes_of(content->data + found.at, content->len - found.at),
                           &found.batch) == KAFKA_NONE) {
            if (batch_crc_ok(&found.batch)) {
                visit(arg, &found);
            }
            found.at += found.batch.raw.len;
        }
    }
}

struct choice {
    struct stored_batch chosen;
    uint64_t n;
};

static void choose_batch(void *arg, const struct stored_batch *found)
{
    struct choice *choice = arg;
    if (once_in(++choice->n)) {
        choice->chosen = *found;
    }
}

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
    drive_rot(chosen->file, chosen->at + between(CRC_AT, chosen->batch.raw.len - 1),
              (unsigned)between(0, 7));
    drive->harmed = drive->rotten = true;
}
