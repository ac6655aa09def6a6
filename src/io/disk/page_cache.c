/* Questions to the page cache, and its repair. */
#include <chronik/io/page_cache.h>

#include "io/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/uio.h>
#include <unistd.h>

static int64_t page_cache_try(const struct file *file, void *to, size_t len, uint64_t at)
{
    const struct iovec piece = { .iov_base = to, .iov_len = len };
    ssize_t got = preadv2(file->fd, &piece, 1, (off_t)at, RWF_NOWAIT);
    if (got < 0 && errno == ENOTSUP) {
        return -ENOTSUP;
    }
    return got == (ssize_t)len ? got : -EAGAIN;
}

/* The kernel begins to read the pages that are missing, so the first attempts ask for one byte.
 * cachestat(2) and mincore(2) read nothing, but systemd's filter for services permits neither. */
int64_t page_cache_copy(struct file *file, void *to, size_t len, uint64_t at)
{
    check(len > 0);
    int64_t result = page_cache_try(file, to, 1, at + len - 1);
    result = result < 0 ? result : page_cache_try(file, to, 1, at);
    return result < 0 ? result : page_cache_try(file, to, len, at);
}

/* Returns true if the range is known to have no unwritten extent. */
static bool page_cache_is_sound(const struct file *file, uint64_t at, uint64_t len)
{
    enum { EXTENTS_MAX = 64 };
    struct fiemap *map = mem_zalloc(sizeof *map + EXTENTS_MAX * sizeof *map->fm_extents);
    map->fm_start = at;
    map->fm_length = len;
    map->fm_extent_count = EXTENTS_MAX;
    bool sound = ioctl(file->fd, FS_IOC_FIEMAP, map) == 0 && map->fm_mapped_extents < EXTENTS_MAX;
    for (uint32_t i = 0; sound && i < map->fm_mapped_extents; i++) {
        sound = (map->fm_extents[i].fe_flags & FIEMAP_EXTENT_UNWRITTEN) == 0;
    }
    free(map);
    return sound;
}

/* After a failed write-back, ext4 leaves a new extent marked as unwritten, while the cached pages
 * count as mapped to written blocks. Further writes of these pages reach the disk and never convert
 * the extent, so it reads as zeros once they are evicted. Pages that are cached anew are sound. */
int page_cache_drop_failed(struct file *file, uint64_t at)
{
    int64_t size = file_size(file);
    if (size < 0) {
        return (int)size;
    }
    if ((uint64_t)size <= at || page_cache_is_sound(file, at, (uint64_t)size - at)) {
        return 0;
    }
    /* The kernel drops only clean pages, and no large page that a range covers in part. */
    unsigned how = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
    if (sync_file_range(file->fd, 0, 0, how) != 0) {
        return -errno;
    }
    return -posix_fadvise(file->fd, 0, 0, POSIX_FADV_DONTNEED);
}
