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

/* The kernel may begin to read a page that is missing, but it does not wait for that page. */
static bool page_cache_has_byte(const struct file *file, uint64_t at)
{
    uint8_t byte;
    const struct iovec piece = { .iov_base = &byte, .iov_len = 1 };
    return preadv2(file->fd, &piece, 1, (off_t)at, RWF_NOWAIT) == 1;
}

/* cachestat(2) and mincore(2) would be exact, but systemd's filter for services permits neither. */
bool page_cache_has(const struct file *file, uint64_t at, uint64_t len)
{
    return len > 0 && page_cache_has_byte(file, at + len - 1) && page_cache_has_byte(file, at);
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
