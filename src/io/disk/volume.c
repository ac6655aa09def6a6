/* syncfs(2), where it can be trusted.
 *
 * Linux reports errors of write-back to it from 5.8 on, and those of the file system's own commit
 * from 5.17 on. FUSE, network and stacked file systems may do less for it than for fsync(2). */
#include <chronik/io/volume.h>

#include "io/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/utsname.h>
#include <unistd.h>

struct volume {
    int fd;
    dev_t device;
};

static bool volume_is_reliable(int fd)
{
    struct utsname kernel;
    struct statfs fs;
    if (uname(&kernel) != 0 || strverscmp(kernel.release, "5.17") < 0 || fstatfs(fd, &fs) != 0) {
        return false;
    }
    return fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == XFS_SUPER_MAGIC ||
           fs.f_type == TMPFS_MAGIC;
}

struct volume *volume_open(const char *dir)
{
    struct stat st;
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return NULL;
    }
    if (!volume_is_reliable(fd) || fstat(fd, &st) != 0) {
        close(fd);
        return NULL;
    }
    struct volume *volume = mem_alloc(sizeof *volume);
    *volume = (struct volume){ .fd = fd, .device = st.st_dev };
    return volume;
}

void volume_close(struct volume *volume)
{
    if (volume != NULL) {
        close(volume->fd);
        free(volume);
    }
}

bool volume_holds(const struct volume *volume, const struct file *file)
{
    struct stat st;
    return fstat(file->fd, &st) == 0 && st.st_dev == volume->device;
}

/* Each open file description gets its own report of an error. */
void volume_write_back(struct volume *volume)
{
    int fd = openat(volume->fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0) {
        syncfs(fd);
        close(fd);
    }
}

/* Without a journal, ext4 writes the last metadata after syncfs() has flushed the disk's cache;
 * fsync() flushes it again. ENOSPC is not passed on, since callers retry after that. */
int volume_sync(struct volume *volume)
{
    return syncfs(volume->fd) == 0 && fsync(volume->fd) == 0 ? 0 : -EIO;
}
