/* What the page cache holds, and what a failed write-back leaves there for the next process. */
#ifndef CHRONIK_IO_PAGE_CACHE_H
#define CHRONIK_IO_PAGE_CACHE_H

#include <chronik/io/disk.h>

/* Copies the bytes if the cache has all of them. Returns `len`, -EAGAIN for a miss, or -ENOTSUP if
 * the file system does not tell. It does not wait for a missing page, but it can block on the
 * file's metadata. Turn the file's read-ahead off first. */
int64_t page_cache_copy(struct file *file, void *to, size_t len, uint64_t at);

/* Calls page_cache_copy() on a thread that no write needs. */
void page_cache_read(struct loop *loop, struct disk_request *req, struct file *file, void *to,
                     size_t len, uint64_t at, disk_done *done);

/* Call before overwriting bytes from `at` on whose write-back may have failed: otherwise the new
 * bytes can be lost in spite of a successful sync. Blocking; 0 or -errno. */
int page_cache_drop_failed(struct file *file, uint64_t at);

#endif
