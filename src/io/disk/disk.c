/* Disk requests: the part that both backends share, and the thread-pool backend.
 *
 * A request becomes a `disk_op`, which goes to the ring, or, where there is no ring or the kernel's
 * ring does not support the operation, to a pool thread that runs the blocking call of io/file.h.
 * Either way disk_complete() is called in the events step. In both backends requests on durable
 * files have a lane of their own: they wait for nothing else. With several disks, only those
 * requests use the ring, because the pool has threads for each disk.
 *
 * The loop's thread itself never opens, closes, reads or writes a file: any of these may block on
 * the disk, even a close. */
#include "disk_op.h"

#include <chronik/io/page_cache.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

enum { DESCRIPTORS_WAIT_MS = 50 };

/* ---- on a pool thread -------------------------------------------------------------------------*/

/* Waiting for write-back consumes the descriptor's report of an error, which a concurrent sync must
 * not miss (rule 19). So the wait uses a descriptor of its own, or is left out. */
static int disk_write_back(const struct file *file, int own_fd)
{
    unsigned wait = own_fd >= 0 ? SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WAIT_AFTER : 0;
    int result =
        sync_file_range(own_fd >= 0 ? own_fd : file->fd, 0, 0, SYNC_FILE_RANGE_WRITE | wait);
    /* A sandbox may lack the call. */
    return result != 0 && errno != ENOSYS && errno != EPERM ? -EIO : 0;
}

static int run_write_through(struct disk_op *op)
{
    char path[32];
    snprintf(path, sizeof path, "/proc/self/fd/%d", op->file->fd);
    int own_fd = open(path, O_RDONLY | O_CLOEXEC);
    int error = file_write_all(op->file, &op->transfer);
    error = error == 0 ? disk_write_back(op->file, own_fd) : error;
    if (own_fd >= 0) {
        close(own_fd);
    }
    return error;
}

static int run_write(struct disk_op *op)
{
    struct transfer *t = &op->transfer;
    if (op->through) {
        return run_write_through(op);
    }
    if (op->past_cache) {
        file_preallocate(op->file, t->at, t->iov->iov_len);
        t->direct_fd = file_reopen_direct(op->file, O_WRONLY);
    }
    int error = file_write_all(op->file, t);
    transfer_through_cache(t);
    return error;
}

/* Anything but a complete direct read is left to the page cache: the end of the file, a file system
 * without O_DIRECT, and a device with larger blocks. A bad sector is not read twice. */
static int64_t disk_read_directly(struct file *file, int fd, uint8_t *to, size_t len, uint64_t at)
{
    int64_t got = fd >= 0 ? pread(fd, to, len, (off_t)at) : 0;
    got = got >= 0 ? got : errno == EIO ? -EIO : 0;
    if (got < 0 || (size_t)got == len) {
        return got;
    }
    int64_t rest = file_read_at(file, to + got, len - (size_t)got, at + (uint64_t)got);
    return rest < 0 ? rest : got + rest;
}

static int64_t run_read_past_cache(const struct disk_op *op)
{
    const struct iovec *to = &op->single;
    const uint64_t until_ns = uv_hrtime() + DISK_STRIDES_NS;
    int fd = file_reopen_direct(op->file, O_RDONLY);
    size_t total = 0;
    int64_t got;
    do {
        got = disk_read_directly(op->file, fd, (uint8_t *)to->iov_base + total,
                                 min_u64(op->stride, to->iov_len - total), op->transfer.at + total);
        total += (size_t)max_i64(got, 0);
    } while (got == (int64_t)op->stride && total < to->iov_len && uv_hrtime() < until_ns);
    if (fd >= 0) {
        close(fd);
    }
    return got < 0 ? got : (int64_t)total;
}

static int64_t run_blocking(struct disk_op *op)
{
    const struct transfer *t = &op->transfer;
    switch (op->kind) {
    case DISK_OPEN:
        return file_try_open(op->path, op->flags, op->ret_file);
    case DISK_CLOSE:
        file_close(op->file);
        return 0;
    case DISK_READ:
        if (op->only_cached) {
            return page_cache_copy(op->file, op->single.iov_base, op->single.iov_len, t->at);
        }
        if (op->past_cache) {
            return run_read_past_cache(op);
        }
        /* From the start: the ring may have begun the transfer. */
        return file_readv_at(op->file, t->iov, t->n, t->at - t->moved);
    case DISK_WRITE:
        return run_write(op);
    case DISK_SYNC:
        return file_sync(op->file);
    case DISK_UNLINK:
        return file_remove(op->path);
    case DISK_KINDS:
        break;
    }
    return -EINVAL;
}

static void disk_run_on_thread(struct work *work)
{
    struct disk_op *op = container_of(work, struct disk_op, work);
    if (op->fill != NULL) {
        op->fill(op->req);
    }
    uint64_t began_ns = uv_hrtime();
    op->result = run_blocking(op);
    op->took_ns = uv_hrtime() - began_ns;
}

static void ran_on_thread(struct work *work)
{
    disk_complete(container_of(work, struct disk_op, work));
}

/* ---- both backends ----------------------------------------------------------------------------*/

void disk_use_thread(struct disk_op *op)
{
    pool_start(op->work.loop, &op->work, op->work.lane, disk_run_on_thread, ran_on_thread);
}

static struct disk_op *disk_new_op(enum disk_kind kind, struct disk_request *req, disk_done *done)
{
    struct disk_op *op = mem_zalloc(sizeof *op);
    op->kind = kind;
    op->req = req;
    if (req != NULL) {
        req->done = done;
        req->op = op;
    }
    return op;
}

static void disk_start(struct loop *loop, struct disk_op *op)
{
    bool durable = op->file != NULL ? op->file->durable : (op->flags & FILE_DURABLE) != 0;
    op->work.loop = loop;
    op->work.lane = durable ? LANE_DURABLE : op->only_cached ? LANE_CACHE : LANE_DISK;
    op->work.disk =
        durable ? NULL : pool_disk_of(&loop->pool, op->file != NULL ? op->file->path : op->path);
    if (loop->ring == NULL || op->work.disk != NULL || !ring_start(loop->ring, op)) {
        disk_use_thread(op);
    }
}

static void retry_open(struct timer *timer)
{
    struct disk_op *op = container_of(timer, struct disk_op, again);
    disk_start(timer->loop, op);
}

void disk_complete(struct disk_op *op)
{
    struct disk_request *req = op->req;
    int64_t result = op->result;

    if (op->kind == DISK_OPEN && (result == -EMFILE || result == -ENFILE)) {
        timer_init(&op->again, op->work.loop, retry_open);
        timer_set_in(&op->again, DESCRIPTORS_WAIT_MS * NS_PER_MS);
        return;
    }
    uint64_t took_ns = op->took_ns;
    free(op->path);
    free(op);
    if (req != NULL) {
        req->took_ns = took_ns;
        req->op = NULL;
        req->done(req, result);
    }
}

/* Enforces O_DIRECT's alignment everywhere, so that a mistake shows on any file system. */
static void check_aligned(const struct file *file, const struct iovec *iov, unsigned n, uint64_t at)
{
    if (file->durable) {
        check(at % FILE_BLOCK == 0);
        for (unsigned i = 0; i < n; i++) {
            check((uintptr_t)iov[i].iov_base % FILE_BLOCK == 0);
            check(iov[i].iov_len % FILE_BLOCK == 0);
        }
    }
}

/* ---- the requests -----------------------------------------------------------------------------*/

void disk_open(struct loop *loop, struct disk_request *req, const char *path, unsigned flags,
               struct file **ret_file, disk_done *done)
{
    struct disk_op *op = disk_new_op(DISK_OPEN, req, done);
    op->path = mem_strdup(path);
    op->flags = flags;
    op->direct = flags & FILE_DURABLE;
    op->ret_file = ret_file;
    disk_start(loop, op);
}

void disk_close(struct loop *loop, struct file *file)
{
    if (file != NULL) {
        struct disk_op *op = disk_new_op(DISK_CLOSE, NULL, NULL);
        op->file = file;
        disk_start(loop, op);
    }
}

static struct disk_op *disk_new_read(struct disk_request *req, struct file *file, void *to,
                                     size_t len, uint64_t at, disk_done *done)
{
    struct disk_op *op = disk_new_op(DISK_READ, req, done);
    op->file = file;
    op->single = (struct iovec){ to, len };
    check_aligned(file, &op->single, 1, at);
    transfer_start(&op->transfer, &op->single, 1, at);
    return op;
}

void disk_read(struct loop *loop, struct disk_request *req, struct file *file, void *to, size_t len,
               uint64_t at, disk_done *done)
{
    disk_start(loop, disk_new_read(req, file, to, len, at, done));
}

void disk_read_past_cache(struct loop *loop, struct disk_request *req, struct file *file, void *to,
                          size_t len, size_t stride, uint64_t at, disk_done *done)
{
    check(stride > 0 && ((uintptr_t)to | len | stride | at) % FILE_BLOCK == 0);
    struct disk_op *op = disk_new_read(req, file, to, len, at, done);
    op->stride = stride;
    op->past_cache = true;
    disk_start(loop, op);
}

void page_cache_read(struct loop *loop, struct disk_request *req, struct file *file, void *to,
                     size_t len, uint64_t at, disk_done *done)
{
    struct disk_op *op = disk_new_read(req, file, to, len, at, done);
    op->only_cached = true;
    disk_start(loop, op);
}

void disk_write(struct loop *loop, struct disk_request *req, struct file *file,
                const struct iovec *iov, unsigned n, uint64_t at, disk_done *done)
{
    disk_fill_and_write(loop, req, file, iov, n, at, NULL, done);
}

void disk_fill_and_write(struct loop *loop, struct disk_request *req, struct file *file,
                         const struct iovec *iov, unsigned n, uint64_t at, disk_fill *fill,
                         disk_done *done)
{
    struct disk_op *op = disk_new_op(DISK_WRITE, req, done);
    op->file = file;
    op->fill = fill;
    check_aligned(file, iov, n, at);
    transfer_start(&op->transfer, iov, n, at);
    disk_start(loop, op);
}

void disk_write_through(struct loop *loop, struct disk_request *req, struct file *file,
                        const struct iovec *piece, uint64_t at, disk_fill *fill, disk_done *done)
{
    struct disk_op *op = disk_new_op(DISK_WRITE, req, done);
    op->file = file;
    op->through = true;
    op->fill = fill;
    transfer_start(&op->transfer, piece, 1, at);
    disk_start(loop, op);
}

void disk_write_past_cache(struct loop *loop, struct disk_request *req, struct file *file,
                           const struct iovec *piece, uint64_t at, disk_fill *fill, disk_done *done)
{
    struct disk_op *op = disk_new_op(DISK_WRITE, req, done);
    op->file = file;
    check((uintptr_t)piece->iov_base % FILE_BLOCK == at % FILE_BLOCK);
    op->past_cache = true;
    op->fill = fill;
    transfer_start(&op->transfer, piece, 1, at);
    disk_start(loop, op);
}

void disk_sync(struct loop *loop, struct disk_request *req, struct file *file, disk_done *done)
{
    struct disk_op *op = disk_new_op(DISK_SYNC, req, done);
    op->file = file;
    disk_start(loop, op);
}

void disk_unlink(struct loop *loop, struct disk_request *req, const char *path, disk_done *done)
{
    struct disk_op *op = disk_new_op(DISK_UNLINK, req, done);
    op->path = mem_strdup(path);
    disk_start(loop, op);
}
