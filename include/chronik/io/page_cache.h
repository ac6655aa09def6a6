/* What a failed write-back leaves in the page cache, also for the next process. */
#ifndef CHRONIK_IO_PAGE_CACHE_H
#define CHRONIK_IO_PAGE_CACHE_H

#include <chronik/io/file.h>

/* Call before overwriting bytes from `at` on whose write-back may have failed: otherwise the new
 * bytes can be lost in spite of a successful sync. Blocking; 0 or -errno. */
int page_cache_drop_failed(struct file *file, uint64_t at);

#endif
