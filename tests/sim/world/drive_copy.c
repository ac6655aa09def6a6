/* Taking a copy of a directory, and putting it back. */
#include "drive_copy.h"

#include "drive_internal.h"

static void take(struct drive_copy *copy, const struct inode *inode, const char *path)
{
    copy->items = mem_grow(copy->items, &copy->cap, copy->n + 1, sizeof *copy->items);
    struct copied *item = &copy->items[copy->n++];
    *item = (struct copied){ .path = mem_strdup(path), .is_dir = inode->is_dir };
    content_copy(&item->content, &inode->content);
    for (size_t i = 0; i < inode->names.n; i++) {
        const struct name *name = &inode->names.items[i];
        char *inside = mem_sprintf("%s/%s", path, name->text);
        if (strcmp(name->text, copy->spared) != 0) {
            take(copy, name->inode, inside);
        }
        free(inside);
    }
}

void drive_copy_take(struct drive_copy *copy, const struct drive *drive, const char *path,
                     const char *spared)
{
    const struct inode *dir = drive_find(drive, path);
    *copy = (struct drive_copy){ .spared = spared };
    if (dir != NULL) {
        take(copy, dir, path);
    }
}

void drive_copy_put_back(const struct drive_copy *copy, struct drive *drive)
{
    drive_clear(drive, copy->items[0].path, copy->spared);
    for (size_t i = 1; i < copy->n; i++) {
        const struct copied *item = &copy->items[i];
        struct inode *inode;
        check(drive_create(drive, item->path, item->is_dir, &inode) == 0);
        if (!item->is_dir) {
            check(drive_write_durable(drive, inode, item->content.data, item->content.len, 0) == 0);
        }
    }
    list_each (it, &drive->inodes) {
        struct inode *inode = container_of(it, struct inode, link);
        if (inode->is_dir) {
            drive_sync_names(drive, inode, drive->seq);
        }
    }
}

void drive_copy_release(struct drive_copy *copy)
{
    for (size_t i = 0; i < copy->n; i++) {
        free(copy->items[i].path);
        free(copy->items[i].content.data);
    }
    free(copy->items);
    *copy = (struct drive_copy){ 0 };
}
