/* Finds a change of a log that lacks its log_touch(). */
#include "watch_base.h"

#include "../world/drive.h"
#include "../world/world.h"

#include "storage/checkpoint/checkpoint_format.h"

void watch_base(const struct drive *drive, const struct store *store)
{
    const struct checkpoint_base *base = &store->checkpoints.base;
    if (base->state != BASE_SAVED || !checkpoint_writing(store) || drive->harmed) {
        return;
    }
    char *path = base_path(store, base->name.slot);
    const struct inode *file = drive_find(drive, path);
    struct buf row = { 0 };
    list_each (link, &base->idle) {
        const struct log *log = container_of(link, struct log, base_link);
        buf_clear(&row);
        image_add(&row, log);
        if (file == NULL ||
            memmem(file->durable.data, file->durable.len, row.data, row.len) == NULL) {
            world_fail("checkpoint: %s lacks the state of %s-%d", path, log->topic,
                       (int)log->partition);
        }
    }
    buf_release(&row);
    free(path);
}
