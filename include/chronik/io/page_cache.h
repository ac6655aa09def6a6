/* What the page cache holds, and what a failed write-back leaves there for the next process. */
#ifndef CHRONIK_IO_PAGE_CACHE_H
#define CHRONIK_IO_PAGE_CACHE_H

#include <chronik/io/disk.h>

/* Returns true if the cache has the first and the last of these bytes, and false if the file system
 * does not tell. It does not wait for a missing page, but it can block on the file's metadata,
 * such as its access time. Turn the file's read-ahead off first. */
bool page_cache_has(const struct file *file, uint64_t at, uint64_t len);

/* Like disk_read(), but the result is -EAGAIN unless page_cache_has() the bytes. */
void page_cache_read(struct loop *loop, struct disk_request *req, struct file *file, void *to,
                     size_t len, uint64_t at, disk_done *done);

/* Call before overwriting bytes from `at` on whose write-back may have failed: otherwise the new
 * bytes can be lost in spite of a successful sync. Blocking; 0 or -errno. */
int page_cache_drop_failed(struct file *file, uint64_t at);

#endif
