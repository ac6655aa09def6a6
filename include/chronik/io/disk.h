/* Asynchronous file I/O. Every request completes exactly once, in the events step.
 *
 * The requests of a turn go to the kernel together, in one io_uring submission, or to the thread
 * pool where io_uring is unavailable. Short reads and writes are continued internally. Two requests
 * on one file may complete in any order; a caller that needs an order waits. The number of requests
 * in flight is limited, and the rest queue in order; requests on FILE_DURABLE files have their own
 * limit and never wait for others. An open waits if no descriptor is free.
 *
 * Memory: the request is embedded in its owner and must stay valid until `done`, as must buffers
 * and the array of iovecs; paths are copied. Close a file only when it has no request in flight. */
#ifndef CHRONIK_IO_DISK_H
#define CHRONIK_IO_DISK_H

#include <chronik/io/file.h>
#include <chronik/io/loop.h>
#include <chronik/io/timer.h>
#include <sys/uio.h>

struct disk_op;

struct disk_request {
    /* `result`: the bytes read (short only at the end of the file), 0 for other requests, or
     * -errno. The callback may reuse or free the request. */
    void (*done)(struct disk_request *req, int64_t result);
    struct disk_op *op; /* the backend's state; NULL when the request is idle */
    uint64_t took_ns;   /* of a read or write on a thread of the pool, without any queue; else 0 */
};

typedef void disk_done(struct disk_request *req, int64_t result);

/* Runs on the writing thread before a write, to put the bytes into its buffer. */
typedef void disk_fill(struct disk_request *req);

/* Opens a file: on success `*ret_file` is set before `done` is called. */
void disk_open(struct loop *loop, struct disk_request *req, const char *path, unsigned flags,
               struct file **ret_file, disk_done *done);

/* Closes without waiting, off the loop. NULL is fine. */
void disk_close(struct loop *loop, struct file *file);

/* Reads `len` bytes at `at`, or up to the end of the file. */
void disk_read(struct loop *loop, struct disk_request *req, struct file *file, void *to, size_t len,
               uint64_t at, disk_done *done);

#define DISK_STRIDES_NS NS_PER_MS

/* Like disk_read(), but with O_DIRECT if the file system allows it, and only `stride` bytes at a
 * time. No stride begins after DISK_STRIDES_NS, so the result can be short before the end of the
 * file. `to`, `len`, `stride` and `at` must be multiples of FILE_BLOCK. The kernel first writes
 * back any dirty pages of the range. */
void disk_read_past_cache(struct loop *loop, struct disk_request *req, struct file *file, void *to,
                          size_t len, size_t stride, uint64_t at, disk_done *done);

/* Writes the `n` pieces one after the other from `at` on. On a FILE_DURABLE file they are on stable
 * storage when the request completes with 0. */
void disk_write(struct loop *loop, struct disk_request *req, struct file *file,
                const struct iovec *iov, unsigned n, uint64_t at, disk_done *done);

/* Like disk_write(), but a thread of the pool calls `fill` first, unless `fill` is NULL. */
void disk_fill_and_write(struct loop *loop, struct disk_request *req, struct file *file,
                         const struct iovec *iov, unsigned n, uint64_t at, disk_fill *fill,
                         disk_done *done);

/* Writes one piece into the page cache, and waits until the disk has taken all dirty pages of the
 * file. Only a later sync makes them durable. A failed write-back gives -EIO whatever its cause,
 * and is reported to the next sync as well. `fill` may be NULL. */
void disk_write_through(struct loop *loop, struct disk_request *req, struct file *file,
                        const struct iovec *piece, uint64_t at, disk_fill *fill, disk_done *done);

/* Writes one piece with O_DIRECT, if the file system allows it. That costs less CPU time, and far
 * less where the page cache would grow into untouched memory. Only a later sync makes the piece
 * durable. Its address and `at` must be congruent modulo the block size. `fill` may be NULL. */
void disk_write_past_cache(struct loop *loop, struct disk_request *req, struct file *file,
                           const struct iovec *piece, uint64_t at, disk_fill *fill,
                           disk_done *done);

/* As file_sync(). */
void disk_sync(struct loop *loop, struct disk_request *req, struct file *file, disk_done *done);

/* Removes a file. That is not durable until the directory is synced. */
void disk_unlink(struct loop *loop, struct disk_request *req, const char *path, disk_done *done);

#endif
