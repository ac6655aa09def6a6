/* Requests to the drive: each takes its time, then has its effect, then is reported.
 *
 * With io_uring many are under way at once and end in any order; with the thread pool only as many
 * as it has threads. Requests on durable files never wait for others. A process that dies while one
 * is under way does not stop it: it may still have its effect, or half of it. */
#include <chronik/io/page_cache.h>
#include <errno.h>

#include "io_internal.h"

enum lane { LANE_DISK, LANE_DURABLE };

enum disk_kind { DISK_OPEN, DISK_CLOSE, DISK_READ, DISK_WRITE, DISK_SYNC, DISK_UNLINK, DISK_KINDS };

struct disk_op {
    struct list link; /* in machine->ops, in order of their start */
    struct loop *loop;
    enum disk_kind kind;
    enum lane lane;
    unsigned mount;
    struct disk_request *req; /* NULL: it is not waited for */
    struct file *file;
    const struct iovec *iov;
    struct iovec single; /* of a read */
    unsigned n;
    bool is_miss;    /* read: ends without the drive */
    bool past_cache; /* write: goes to the drive at once, which makes nothing durable */
    bool through;    /* write: also writes back the file, which makes nothing durable */
    uint64_t at;
    char *path;
    unsigned flags;
    struct file **ret_file;

    bool started;
    bool waits;   /* for a descriptor: it takes no place meanwhile */
    uint64_t seq; /* what a sync covers */
    int error;    /* of the drive */
    int64_t result;
    struct event effect;
    struct ready report;
};

static const enum drive_work WORK[DISK_KINDS] = {
    [DISK_OPEN] = DRIVE_NAMES,  [DISK_CLOSE] = DRIVE_NAMES, [DISK_READ] = DRIVE_READ,
    [DISK_WRITE] = DRIVE_WRITE, [DISK_SYNC] = DRIVE_SYNC,   [DISK_UNLINK] = DRIVE_NAMES,
};

/* ---- what they do -----------------------------------------------------------------------------*/

static size_t length_of(const struct disk_op *op)
{
    size_t len = 0;
    for (unsigned i = 0; i < op->n; i++) {
        len += op->iov[i].iov_len;
    }
    return len;
}

static int64_t do_open(struct disk_op *op)
{
    return file_open_now(op->loop->machine, op->path, op->flags, op->ret_file);
}

static int64_t do_close(struct disk_op *op)
{
    file_close(op->file);
    return 0;
}

static int64_t do_read(struct disk_op *op)
{
    if (op->is_miss) {
        return -EAGAIN;
    }
    return (int64_t)inode_read(op->file->inode, op->iov->iov_base, op->iov->iov_len, op->at);
}

static int64_t do_write(struct disk_op *op)
{
    uint64_t at = op->at;
    int err = 0;
    for (unsigned i = 0; i < op->n && err == 0; i++) {
        err = file_write_now(op->file, op->iov[i].iov_base, op->iov[i].iov_len, at,
                             op->file->durable);
        at += op->iov[i].iov_len;
    }
    struct drive *drive = &op->loop->machine->drive;
    if (err == 0 && op->through && once_in(10 * drive->faults.write_back_error)) {
        drive->failed_mounts |= 1u << op->mount;
        return file_sync_now(op->file, UINT64_MAX, -EIO);
    }
    return err;
}

static int64_t do_sync(struct disk_op *op)
{
    return file_sync_now(op->file, op->seq, 0);
}

static int64_t do_remove(struct disk_op *op)
{
    return drive_remove(&op->loop->machine->drive, op->path, false);
}

static int64_t (*const DO[DISK_KINDS])(struct disk_op *op) = {
    [DISK_OPEN] = do_open,   [DISK_CLOSE] = do_close, [DISK_READ] = do_read,
    [DISK_WRITE] = do_write, [DISK_SYNC] = do_sync,   [DISK_UNLINK] = do_remove,
};

/* What an error of the drive leaves behind. */
static void spoil(struct disk_op *op)
{
    if (op->kind == DISK_WRITE) {
        file_write_cut(op->file, op->iov, op->n, op->at);
    } else if (op->kind == DISK_SYNC) {
        file_sync_now(op->file, op->seq, op->error);
        op->loop->machine->drive.sync_failed_ns = world->now_ns;
        op->loop->machine->drive.sync_failed_mount = op->file->mount;
    }
}

/* ---- their way --------------------------------------------------------------------------------*/

static void start_some(struct machine *machine);

static void op_free(struct disk_op *op)
{
    list_remove(&op->link);
    event_cancel(&op->effect);
    free(op->path);
    free(op);
}

static void report(struct ready *ready)
{
    struct disk_op *op = container_of(ready, struct disk_op, report);
    struct disk_request *req = op->req;
    int64_t result = op->result;
    op_free(op);
    if (req != NULL) {
        req->op = NULL;
        req->took_ns = 0;
        req->done(req, result);
    }
}

/* It begins again later; meanwhile others have their turn. */
static void wait_for_descriptor(struct disk_op *op)
{
    enum { LOOK_MS = 50 };
    event_in(&op->effect, LOOK_MS * NS_PER_MS);
    if (!op->waits) {
        op->waits = true;
        op->loop->machine->running[op->mount][op->lane]--;
        start_some(op->loop->machine);
    }
}

/* Files that it opens or closes are the process's; all else that it makes is the drive's. */
static void take_effect(struct event *event)
{
    struct disk_op *op = container_of(event, struct disk_op, effect);
    struct machine *machine = op->loop->machine;
    if (op->kind == DISK_OPEN && machine->out_of_files) {
        wait_for_descriptor(op);
        return;
    }
    bool of_process = op->kind == DISK_OPEN || op->kind == DISK_CLOSE;
    struct machine *was = machine_enter(of_process ? machine : NULL);
    if (op->error != 0 && op->kind != DISK_CLOSE) {
        spoil(op);
        op->result = op->error;
    } else {
        op->result = DO[op->kind](op);
    }
    machine_leave(was);
    machine->running[op->mount][op->lane] -= !op->waits;
    note_number((uint64_t)op->result);
    start_some(machine);
    loop_ready(op->loop, &op->report);
}

/* Returns the limit for one disk. */
static unsigned cap(const struct loop *loop, enum lane lane)
{
    static const unsigned CAPS[][2] = {
        [LOOP_URING] = { [LANE_DISK] = 48, [LANE_DURABLE] = 128 },
        [LOOP_THREADS] = { [LANE_DISK] = 16, [LANE_DURABLE] = 128 },
    };
    return CAPS[loop->backend][lane];
}

/* Returns how long a write waits for a drive of limited throughput. Other writes go to the page
 * cache, and do not count. */
static uint64_t queue_write(struct drive *drive, const struct disk_op *op)
{
    if (drive->faults.bytes_per_s == 0 || op->kind != DISK_WRITE ||
        !(op->file->durable || op->past_cache)) {
        return 0;
    }
    drive->busy_until_ns = max_u64(drive->busy_until_ns, world->now_ns) +
                           length_of(op) * NS_PER_S / drive->faults.bytes_per_s;
    return drive->busy_until_ns - world->now_ns;
}

static void start_some(struct machine *machine)
{
    list_each (it, &machine->ops) {
        struct disk_op *op = container_of(it, struct disk_op, link);
        if (machine->waiting_ops == 0) {
            return;
        }
        if (!op->started && machine->running[op->mount][op->lane] < cap(op->loop, op->lane)) {
            struct drive_verdict verdict =
                op->is_miss ? (struct drive_verdict){ 0 }
                            : drive_decide(machine, op->mount, WORK[op->kind], length_of(op));
            op->started = true;
            op->error = verdict.error;
            op->seq = machine->drive.seq;
            machine->running[op->mount][op->lane]++;
            machine->waiting_ops--;
            event_in(&op->effect, verdict.ns + queue_write(&machine->drive, op));
        }
    }
}

static struct disk_op *new_op(struct loop *loop, enum disk_kind kind, struct disk_request *req,
                              disk_done *done)
{
    struct memory *was = memory_enter(NULL);
    struct disk_op *op = mem_zalloc(sizeof *op);
    memory_enter(was);
    op->loop = loop;
    op->kind = kind;
    op->req = req;
    event_init(&op->effect, take_effect);
    ready_init(&op->report, report);
    if (req != NULL) {
        check(req->op == NULL);
        req->done = done;
        req->op = op;
    }
    return op;
}

static void start(struct disk_op *op)
{
    struct machine *machine = op->loop->machine;
    bool durable = op->file != NULL ? op->file->durable : (op->flags & FILE_DURABLE) != 0;
    op->mount = op->file != NULL ? op->file->mount : drive_mount_of(op->path);
    op->lane = durable ? LANE_DURABLE : LANE_DISK;
    list_push_back(&machine->ops, &op->link);
    machine->waiting_ops++;
    start_some(machine);
}

bool machine_writes_durably(const struct machine *machine)
{
    unsigned n = 0;
    for (unsigned mount = 0; mount < DRIVE_MOUNTS; mount++) {
        n += machine->running[mount][LANE_DURABLE];
    }
    return n > 0;
}

void disk_die(struct machine *machine)
{
    list_each (it, &machine->ops) {
        struct disk_op *op = container_of(it, struct disk_op, link);
        bool on_its_way = op->started && event_is_set(&op->effect);
        if (on_its_way && op->kind == DISK_WRITE) {
            file_write_cut(op->file, op->iov, op->n, op->at);
        } else if (on_its_way && op->kind == DISK_UNLINK && chance(50)) {
            DO[op->kind](op);
        }
        op_free(op);
    }
    memset(machine->running, 0, sizeof machine->running);
    machine->waiting_ops = 0;
}

/* ---- the requests -----------------------------------------------------------------------------*/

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

static char *copy_path(const char *path)
{
    struct memory *was = memory_enter(NULL);
    char *copy = mem_strdup(path);
    memory_enter(was);
    return copy;
}

void disk_open(struct loop *loop, struct disk_request *req, const char *path, unsigned flags,
               struct file **ret_file, disk_done *done)
{
    struct disk_op *op = new_op(loop, DISK_OPEN, req, done);
    op->path = copy_path(path);
    op->flags = flags;
    op->ret_file = ret_file;
    start(op);
}

void disk_close(struct loop *loop, struct file *file)
{
    if (file != NULL) {
        struct disk_op *op = new_op(loop, DISK_CLOSE, NULL, NULL);
        op->file = file;
        start(op);
    }
}

void disk_read(struct loop *loop, struct disk_request *req, struct file *file, void *to, size_t len,
               uint64_t at, disk_done *done)
{
    struct disk_op *op = new_op(loop, DISK_READ, req, done);
    op->file = file;
    op->single = (struct iovec){ to, len };
    op->iov = &op->single;
    op->n = 1;
    op->at = at;
    check_aligned(file, op->iov, 1, at);
    start(op);
}

/* Some reads end after their first stride. */
void disk_read_past_cache(struct loop *loop, struct disk_request *req, struct file *file, void *to,
                          size_t len, size_t stride, uint64_t at, disk_done *done)
{
    check(stride > 0 && ((uintptr_t)to | len | stride | at) % FILE_BLOCK == 0);
    disk_read(loop, req, file, to, at / FILE_BLOCK % 2 == 0 ? len : min_u64(len, stride), at, done);
}

/* Some reads take each path. */
void page_cache_read(struct loop *loop, struct disk_request *req, struct file *file, void *to,
                     size_t len, uint64_t at, disk_done *done)
{
    if ((at + len) % 2 == 1) {
        disk_read(loop, req, file, to, len, at, done);
        return;
    }
    struct disk_op *op = new_op(loop, DISK_READ, req, done);
    op->file = file;
    op->is_miss = true;
    start(op);
}

static void plan_write(struct loop *loop, struct disk_request *req, struct file *file,
                       const struct iovec *iov, unsigned n, uint64_t at, disk_fill *fill,
                       disk_done *done)
{
    struct disk_op *op = new_op(loop, DISK_WRITE, req, done);
    op->file = file;
    op->iov = iov;
    op->n = n;
    op->at = at;
    check_aligned(file, iov, n, at);
    if (fill != NULL) {
        fill(req);
    }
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
    plan_write(loop, req, file, iov, n, at, fill, done);
    start(req->op);
}

void disk_write_through(struct loop *loop, struct disk_request *req, struct file *file,
                        const struct iovec *piece, uint64_t at, disk_fill *fill, disk_done *done)
{
    plan_write(loop, req, file, piece, 1, at, fill, done);
    req->op->through = true;
    start(req->op);
}

void disk_write_past_cache(struct loop *loop, struct disk_request *req, struct file *file,
                           const struct iovec *piece, uint64_t at, disk_fill *fill, disk_done *done)
{
    check((uintptr_t)piece->iov_base % FILE_BLOCK == at % FILE_BLOCK);
    plan_write(loop, req, file, piece, 1, at, fill, done);
    req->op->past_cache = true;
    start(req->op);
}

void disk_sync(struct loop *loop, struct disk_request *req, struct file *file, disk_done *done)
{
    struct disk_op *op = new_op(loop, DISK_SYNC, req, done);
    op->file = file;
    start(op);
}

void disk_unlink(struct loop *loop, struct disk_request *req, const char *path, disk_done *done)
{
    struct disk_op *op = new_op(loop, DISK_UNLINK, req, done);
    op->path = copy_path(path);
    start(op);
}
