/* A sync of a whole mount, as in Linux: it covers what was written before it began, and reports
 * once that any file has lost writes, even in an earlier process. */
#include <chronik/io/volume.h>
#include <errno.h>

#include "io_internal.h"

struct volume {
    struct machine *machine;
    char *dir;
};

struct volume *volume_open(const char *dir)
{
    if (world->running->drive.faults.no_volume) {
        return NULL;
    }
    struct volume *volume = mem_alloc(sizeof *volume);
    *volume = (struct volume){ world->running, mem_strdup(dir) };
    return volume;
}

void volume_close(struct volume *volume)
{
    if (volume != NULL) {
        free(volume->dir);
        free(volume);
    }
}

bool volume_holds(const struct volume *volume, const struct file *file)
{
    return file->mount == drive_mount_of(volume->dir) && !file->is_linked;
}

/* A sync that fails loses the writes of some segments. */
static void volume_sync_tree(struct drive *drive, struct inode *dir, uint64_t seq, bool fails)
{
    if (dir == NULL || (drive->linked_dir != NULL && dir == drive_find(drive, drive->linked_dir))) {
        return;
    }
    for (size_t i = 0; i < dir->names.n; i++) {
        const struct name *name = &dir->names.items[i];
        if (name->inode->is_dir) {
            volume_sync_tree(drive, name->inode, seq, fails);
        } else if (!fails) {
            drive_sync(name->inode, seq);
        } else if (name->inode->opens == 0 && strstr(name->text, ".log") != NULL && chance(50)) {
            drive_lose(drive, name->inode, seq);
        }
    }
    if (!fails) {
        drive_sync_names(drive, dir, seq);
    }
}

void volume_write_back(struct volume *volume)
{
    job_sleep(duration_around(volume->machine->drive.faults.sync_ns));
}

int volume_sync(struct volume *volume)
{
    enum { OTHER_BYTES_MAX = 32 << 20 }; /* of other programs, for which it waits as well */
    struct drive *drive = &volume->machine->drive;
    unsigned mount = drive_mount_of(volume->dir);
    uint64_t seq = drive->seq;
    struct drive_verdict verdict =
        drive_decide(volume->machine, mount, DRIVE_SYNC, between(0, OTHER_BYTES_MAX));
    job_sleep(verdict.ns);

    struct memory *was = memory_enter(NULL);
    volume_sync_tree(drive, drive_find(drive, volume->dir), seq, verdict.error != 0);
    memory_enter(was);
    note("%s: the volume of %s is synced", volume->machine->name, volume->dir);
    if (verdict.error == 0 && !drive->mounts[mount].lost_writes) {
        return 0;
    }
    drive->mounts[mount].lost_writes = false;
    drive->failed_mounts |= 1u << mount;
    return -EIO;
}
