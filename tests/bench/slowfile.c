/* slowfile: a file in memory that responds like a cloud volume, for comparison/volume.py.
 *
 *   slowfile FUSE_FD BYTES
 *
 * The file is the root of a FUSE mount. The caller mounts FUSE_FD and then writes the line
 * "LATENCY_US IOPS BYTES_PER_SECOND" to the standard input. Each further line changes these limits.
 * The program ends when the mount is gone. Reads and writes share one queue and two token buckets,
 * and their latencies overlap. A completed write is durable, so a flush costs nothing. */
#include "client.h"

#include <errno.h>
#include <linux/fuse.h>
#include <poll.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

enum { PAGE_BYTES = 4096, TRANSFER_MAX = 1 << 20, QUEUE_MAX = 1024 };
enum { SECOND_NS = 1000000000, BURST_NS = 50000000 };

struct slowfile_transfer {
    uint64_t unique, due_ns, at;
    uint32_t len;
    bool is_write;
};

struct slowfile {
    int fd;
    uint8_t *data;
    uint64_t len, latency_ns, iops, bytes_per_second;
    uint64_t operations_paid_ns, bytes_paid_ns; /* when each token bucket is out of debt */
    struct slowfile_transfer queue[QUEUE_MAX];  /* a ring, ordered by due_ns */
    size_t head, tail;
};

static void slowfile_reply(struct slowfile *f, uint64_t unique, int error, void *body, size_t len)
{
    struct fuse_out_header header = { (uint32_t)(sizeof header + len), error, unique };
    struct iovec parts[] = { { &header, sizeof header }, { body, len } };
    if (writev(f->fd, parts, 2) < 0 && errno != ENOENT) {
        fail("reply: %s", strerror(errno));
    }
}

static void slowfile_enqueue(struct slowfile *f, uint64_t unique, uint64_t at, uint32_t len,
                             const void *written)
{
    check(at + len <= f->len && f->tail - f->head < QUEUE_MAX);
    uint64_t now = now_ns();
    f->operations_paid_ns = max_u64(f->operations_paid_ns, now - BURST_NS) + SECOND_NS / f->iops;
    f->bytes_paid_ns =
        max_u64(f->bytes_paid_ns, now - BURST_NS) + (uint64_t)len * SECOND_NS / f->bytes_per_second;
    uint64_t due = max_u64(now, max_u64(f->operations_paid_ns, f->bytes_paid_ns)) + f->latency_ns;
    f->queue[f->tail++ % QUEUE_MAX] =
        (struct slowfile_transfer){ unique, due, at, len, written != NULL };
    if (written != NULL) {
        memcpy(f->data + at, written, len);
    }
}

static void slowfile_serve(struct slowfile *f, const struct fuse_in_header *header)
{
    const void *body = header + 1;
    switch (header->opcode) {
    case FUSE_INIT: {
        struct fuse_init_out out = { .major = FUSE_KERNEL_VERSION,
                                     .minor = FUSE_KERNEL_MINOR_VERSION,
                                     .flags = FUSE_ASYNC_DIO | FUSE_BIG_WRITES | FUSE_MAX_PAGES,
                                     .max_background = QUEUE_MAX / 2,
                                     .congestion_threshold = QUEUE_MAX / 2,
                                     .max_write = TRANSFER_MAX,
                                     .max_pages = TRANSFER_MAX / PAGE_BYTES };
        slowfile_reply(f, header->unique, 0, &out, sizeof out);
        break;
    }
    case FUSE_GETATTR: {
        struct fuse_attr_out out = {
            .attr_valid = INT32_MAX,
            .attr = { .ino = FUSE_ROOT_ID, .size = f->len, .mode = S_IFREG | 0600, .nlink = 1 },
        };
        slowfile_reply(f, header->unique, 0, &out, sizeof out);
        break;
    }
    case FUSE_OPEN: {
        struct fuse_open_out out = { .open_flags = FOPEN_DIRECT_IO };
        slowfile_reply(f, header->unique, 0, &out, sizeof out);
        break;
    }
    case FUSE_READ: {
        const struct fuse_read_in *in = body;
        slowfile_enqueue(f, header->unique, in->offset, in->size, NULL);
        break;
    }
    case FUSE_WRITE: {
        const struct fuse_write_in *in = body;
        slowfile_enqueue(f, header->unique, in->offset, in->size, in + 1);
        break;
    }
    case FUSE_FORGET:
    case FUSE_INTERRUPT:
        break;
    default: /* For FUSE_FSYNC, the kernel takes this as success and stops asking. */
        slowfile_reply(f, header->unique, -ENOSYS, NULL, 0);
    }
}

/* Completes the transfers that are due, and returns the nanoseconds until the next transfer is. */
static uint64_t slowfile_complete(struct slowfile *f)
{
    for (; f->head < f->tail; f->head++) {
        const struct slowfile_transfer *t = &f->queue[f->head % QUEUE_MAX];
        uint64_t now = now_ns();
        if (t->due_ns > now) {
            return t->due_ns - now;
        }
        if (t->is_write) {
            struct fuse_write_out out = { .size = t->len };
            slowfile_reply(f, t->unique, 0, &out, sizeof out);
        } else {
            slowfile_reply(f, t->unique, 0, f->data + t->at, t->len);
        }
    }
    return UINT64_MAX;
}

/* Returns false at the end of the standard input. */
static bool slowfile_read_limits(struct slowfile *f)
{
    char line[100], *at = line;
    if (fgets(line, sizeof line, stdin) == NULL) {
        return false;
    }
    f->latency_ns = strtoull(at, &at, 10) * 1000;
    f->iops = strtoull(at, &at, 10);
    f->bytes_per_second = strtoull(at, &at, 10);
    check(f->iops > 0 && f->bytes_per_second > 0);
    return true;
}

int main(int argc, char **argv)
{
    static struct slowfile f;
    static uint64_t request[(TRANSFER_MAX + PAGE_BYTES) / sizeof(uint64_t)];
    if (argc != 3) {
        fail("usage: slowfile FUSE_FD BYTES");
    }
    f.fd = (int)strtol(argv[1], NULL, 10);
    f.len = strtoull(argv[2], NULL, 10);
    f.data = mmap(NULL, f.len, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    check(f.data != MAP_FAILED);
    madvise(f.data, f.len, MADV_HUGEPAGE);
    for (uint64_t at = 0; at < f.len; at += PAGE_BYTES) {
        f.data[at] = 0; /* A later page fault would add to a write's latency. */
    }
    prctl(PR_SET_TIMERSLACK, 1UL);
    setvbuf(stdin, NULL, _IONBF, 0); /* A buffer would hide lines from the poll. */
    check(slowfile_read_limits(&f));
    struct pollfd inputs[] = { { .fd = f.fd, .events = POLLIN },
                               { .fd = STDIN_FILENO, .events = POLLIN } };
    for (;;) {
        struct timespec timeout = { .tv_nsec =
                                        (long)min_u64(slowfile_complete(&f), SECOND_NS - 1) };
        if (ppoll(inputs, countof(inputs), &timeout, NULL) <= 0) {
            continue;
        }
        if (inputs[1].revents != 0 && !slowfile_read_limits(&f)) {
            inputs[1].fd = -1;
        }
        if (read(f.fd, request, sizeof request) > 0) {
            slowfile_serve(&f, (const void *)request);
        } else if (errno == ENODEV) {
            return 0;
        } else if (errno != EAGAIN && errno != ENOENT) {
            fail("read: %s", strerror(errno));
        }
    }
}
