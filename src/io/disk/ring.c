/* The io_uring backend of the disk requests.
 *
 * Requests of a turn become submission entries; ring_submit(), called right before the loop sleeps,
 * hands them to the kernel with one system call. The ring's descriptor is polled by the loop like a
 * socket; when it is readable, every completion there is gets handled in one place. A request may
 * take several entries: short transfers, the second open without O_DIRECT, the fdatasync after a
 * buffered durable write.
 *
 * What can go wrong:
 * - The kernel forbids io_uring or lacks an operation: the pool does it (see disk.c).
 * - COOP_TASKRUN needs Linux 5.19, SINGLE_ISSUER 6.0: older kernels get fewer flags. DEFER_TASKRUN
 *   is not used: with it, polling the ring's descriptor hangs.
 * - The kernel would first try each request right in ring_submit(), and that may sleep: ext4 waits
 *   there for a commit of its journal, whatever it was asked. So all go to the kernel's worker
 *   threads, durable writes, too, and background requests in flight are capped below the number of
 *   workers, as in the pool.
 * - The kernel cannot make its first worker (a limit on processes): it cancels the request, and the
 *   pool does it.
 * - The submission queue holds all requests that the caps let in flight: it is never full. */
#include "disk_op.h"

#include <chronik/base/refusal.h>
#include <chronik/io/timer.h>
#include <errno.h>
#include <fcntl.h>
#include <liburing.h>
#include <unistd.h>

enum {
    RING_ENTRIES = 256, /* at least all caps together */
    RING_WORKERS = 64,  /* kernel threads; they exist only while needed */
    CPU_WORKERS = 4,    /* workers per CPU before Linux 5.15 */
    DURABLE_MAX = 128,  /* requests on durable files in flight */
};

struct ring {
    struct io_uring uring;
    uv_poll_t poll;
    struct timer retry;
    unsigned running[LANES], caps[LANES]; /* requests in flight */
    struct list waiting[LANES];
    /* Only the kernel would otherwise refer to a close, which a node does not await at its exit. A
     * leak checker does not see the kernel's references. */
    struct list in_flight;
    uint32_t kinds; /* bit set of the kinds that this kernel's ring supports */
};

/* ---- entries and completions, by kind ---------------------------------------------------------*/

static void prepare_open(struct io_uring_sqe *sqe, struct disk_op *op)
{
    int os_flags = file_open_flags(op->flags, op->direct);
    io_uring_prep_openat(sqe, AT_FDCWD, op->path, os_flags, FILE_MODE);
}

static bool ring_opened(struct disk_op *op, int res)
{
    if (res == -EINVAL && op->direct) {
        op->direct = false;
        return false;
    }
    if (res >= 0) {
        *op->ret_file = file_of(res, op->path, op->flags, op->direct);
        op->result = 0;
    }
    return true;
}

static void prepare_close(struct io_uring_sqe *sqe, struct disk_op *op)
{
    io_uring_prep_close(sqe, op->file->fd);
}

static bool ring_closed(struct disk_op *op, int res)
{
    (void)res;
    free(op->file);
    return true;
}

static void prepare_read(struct io_uring_sqe *sqe, struct disk_op *op)
{
    if (transfer_complete(&op->transfer)) {
        io_uring_prep_nop(sqe);
        return;
    }
    unsigned n;
    const struct iovec *iov = transfer_offer(&op->transfer, &n);
    io_uring_prep_read(sqe, op->file->fd, iov->iov_base, (unsigned)iov->iov_len, op->transfer.at);
}

static bool ring_has_read(struct disk_op *op, int res)
{
    struct transfer *t = &op->transfer;
    if (res < 0) {
        return res != -EINVAL || !file_leave_direct(op->file);
    }
    transfer_advance(t, (size_t)res);
    int end = transfer_complete(t) ? 1 : transfer_at_end(t, op->file, (size_t)res);
    op->result = end < 0 ? end : (int64_t)t->moved;
    return end != 0;
}

static void prepare_write(struct io_uring_sqe *sqe, struct disk_op *op)
{
    int fd = op->file->fd;
    if (op->syncing) {
        io_uring_prep_fsync(sqe, fd, IORING_FSYNC_DATASYNC);
        return;
    }
    if (transfer_complete(&op->transfer)) {
        io_uring_prep_nop(sqe);
        return;
    }
    unsigned n;
    const struct iovec *iov = transfer_offer(&op->transfer, &n);
    if (n == 1) {
        io_uring_prep_write(sqe, fd, iov->iov_base, (unsigned)iov->iov_len, op->transfer.at);
    } else {
        io_uring_prep_writev(sqe, fd, iov, n, op->transfer.at);
    }
}

static bool ring_has_written(struct disk_op *op, int res)
{
    struct transfer *t = &op->transfer;
    if (res == -EINVAL && !op->syncing && file_leave_direct(op->file)) {
        return false;
    }
    if (res < 0 || op->syncing) {
        return true;
    }
    if (res == 0 && !transfer_complete(t)) {
        op->result = -EIO;
        return true;
    }
    transfer_advance(t, (size_t)res);
    op->result = 0;
    op->syncing = transfer_complete(t) && op->file->durable && !op->file->direct;
    return transfer_complete(t) && !op->syncing;
}

static void prepare_sync(struct io_uring_sqe *sqe, struct disk_op *op)
{
    op->syncing = true;
    io_uring_prep_fsync(sqe, op->file->fd, IORING_FSYNC_DATASYNC);
}

static void prepare_unlink(struct io_uring_sqe *sqe, struct disk_op *op)
{
    io_uring_prep_unlinkat(sqe, AT_FDCWD, op->path, 0);
}

/* `completed` returns true if the request is done, false if it needs another entry; NULL: one entry
 * always suffices. */
static const struct {
    uint8_t opcode;
    void (*prepare)(struct io_uring_sqe *sqe, struct disk_op *op);
    bool (*completed)(struct disk_op *op, int res);
} KINDS[DISK_KINDS] = {
    [DISK_OPEN] = { IORING_OP_OPENAT, prepare_open, ring_opened },
    [DISK_CLOSE] = { IORING_OP_CLOSE, prepare_close, ring_closed },
    [DISK_READ] = { IORING_OP_READ, prepare_read, ring_has_read },
    [DISK_WRITE] = { IORING_OP_WRITE, prepare_write, ring_has_written },
    [DISK_SYNC] = { IORING_OP_FSYNC, prepare_sync, NULL },
    [DISK_UNLINK] = { IORING_OP_UNLINKAT, prepare_unlink, NULL },
};

/* ---- the queues -------------------------------------------------------------------------------*/

static void add_entry(struct ring *ring, struct disk_op *op)
{
    struct io_uring_sqe *sqe = io_uring_get_sqe(&ring->uring);
    check(sqe != NULL);
    KINDS[op->kind].prepare(sqe, op);
    io_uring_sqe_set_flags(sqe, IOSQE_ASYNC);
    io_uring_sqe_set_data(sqe, op);
}

static void ring_admit(struct ring *ring, enum lane lane)
{
    while (ring->running[lane] < ring->caps[lane] && !list_empty(&ring->waiting[lane])) {
        struct list *link = list_pop_front(&ring->waiting[lane]);
        list_push_back(&ring->in_flight, link);
        ring->running[lane]++;
        add_entry(ring, container_of(link, struct disk_op, work.link));
    }
}

bool ring_start(struct ring *ring, struct disk_op *op)
{
    bool needs_thread = op->only_cached || op->past_cache || op->through || op->fill != NULL;
    if ((ring->kinds & (UINT32_C(1) << op->kind)) == 0 || needs_thread) {
        return false;
    }
    list_push_back(&ring->waiting[op->work.lane], &op->work.link);
    ring_admit(ring, op->work.lane);
    return true;
}

static void ring_handle(struct ring *ring, struct disk_op *op, int res)
{
    /* A failed sync is never retried, whatever the error. */
    bool again = (res == -EINTR || res == -EAGAIN) && !op->syncing;
    bool cancelled = res == -ECANCELED; /* never started */
    op->result = res;
    if (!again && !cancelled && KINDS[op->kind].completed != NULL) {
        again = !KINDS[op->kind].completed(op, res);
    }
    if (again) {
        add_entry(ring, op);
        return;
    }
    enum lane lane = op->work.lane;
    list_remove(&op->work.link);
    ring->running[lane]--;
    ring_admit(ring, lane);
    if (cancelled) {
        disk_use_thread(op);
    } else {
        disk_complete(op);
    }
}

static void drain(struct ring *ring)
{
    for (struct io_uring_cqe *cqe; io_uring_peek_cqe(&ring->uring, &cqe) == 0;) {
        struct disk_op *op = io_uring_cqe_get_data(cqe);
        int res = cqe->res;
        io_uring_cqe_seen(&ring->uring, cqe);
        ring_handle(ring, op, res);
    }
}

static void ring_polled(uv_poll_t *poll, int status, int events)
{
    (void)events;
    loop_woke(loop_of(poll->loop));
    check(status == 0);
    drain(container_of(poll, struct ring, poll));
}

static void retry(struct timer *timer)
{
    (void)timer; /* only wakes the loop: the turn ends with ring_submit() */
}

void ring_submit(struct ring *ring)
{
    while (io_uring_sq_ready(&ring->uring) > 0) {
        int n = io_uring_submit(&ring->uring);
        if (n == -EAGAIN || n == -EBUSY || n == -ENOMEM) {
            timer_set_in(&ring->retry, NS_PER_MS); /* the kernel is short of memory */
            return;
        }
        if (n < 0 && n != -EINTR) {
            refusal_of_call("io_uring_enter", n);
        }
    }
}

/* ---- setup and teardown -----------------------------------------------------------------------*/

int ring_open(struct loop *loop)
{
    const uint32_t needed = UINT32_C(1) << DISK_READ | UINT32_C(1) << DISK_WRITE;
    struct ring *ring = mem_zalloc(sizeof *ring);

    static const unsigned FLAGS[] = {
        IORING_SETUP_SUBMIT_ALL | IORING_SETUP_COOP_TASKRUN | IORING_SETUP_SINGLE_ISSUER,
        IORING_SETUP_SUBMIT_ALL | IORING_SETUP_COOP_TASKRUN,
        0,
    };
    int err = -EINVAL;
    for (unsigned i = 0; i < countof(FLAGS) && err == -EINVAL; i++) {
        struct io_uring_params params = { .flags = FLAGS[i] };
        err = io_uring_queue_init_params(RING_ENTRIES, &ring->uring, &params);
    }

    if (err != 0) {
        free(ring);
        return err;
    }

    struct io_uring_probe *probe = io_uring_get_probe_ring(&ring->uring);
    for (unsigned kind = 0; probe != NULL && kind < DISK_KINDS; kind++) {
        if (io_uring_opcode_supported(probe, KINDS[kind].opcode)) {
            ring->kinds |= UINT32_C(1) << kind;
        }
    }
    io_uring_free_probe(probe);

    bool is_enough = (ring->kinds & needed) == needed;
    err = is_enough ? uv_poll_init(&loop->uv, &ring->poll, ring->uring.ring_fd) : -ENOSYS;
    if (err != 0) {
        io_uring_queue_exit(&ring->uring);
        free(ring);
        return err;
    }

    /* The cap on other requests leaves some workers free for durable writes. */
    unsigned workers = RING_WORKERS;
    if (io_uring_register_iowq_max_workers(&ring->uring, (unsigned[]){ workers, 0 }) != 0) {
        workers = (unsigned)min_u64(workers, CPU_WORKERS * (uint64_t)sysconf(_SC_NPROCESSORS_ONLN));
    }
    ring->caps[LANE_DISK] = workers / 4 * 3;
    ring->caps[LANE_DURABLE] = DURABLE_MAX;

    for (unsigned lane = 0; lane < LANES; lane++) {
        list_init(&ring->waiting[lane]);
    }
    list_init(&ring->in_flight);
    timer_init(&ring->retry, loop, retry);
    check(uv_poll_start(&ring->poll, UV_READABLE, ring_polled) == 0);
    loop->ring = ring;
    return 0;
}

static void free_ring(uv_handle_t *poll)
{
    free(container_of(poll, struct ring, poll));
}

void ring_close(struct loop *loop)
{
    struct ring *ring = loop->ring;
    while (!list_empty(&ring->in_flight)) {
        io_uring_submit_and_wait(&ring->uring, 1); /* closes still in flight */
        drain(ring);
    }
    timer_cancel(&ring->retry);
    uv_close((uv_handle_t *)&ring->poll, free_ring);
    io_uring_queue_exit(&ring->uring);
    loop->ring = NULL;
}
