/* A disk request in flight, shared by disk.c and ring.c. */
#ifndef CHRONIK_SRC_IO_DISK_DISK_OP_H
#define CHRONIK_SRC_IO_DISK_DISK_OP_H

#include <chronik/io/disk.h>
#include <chronik/io/timer.h>

#include "io/internal.h"

enum disk_kind { DISK_OPEN, DISK_CLOSE, DISK_READ, DISK_WRITE, DISK_SYNC, DISK_UNLINK, DISK_KINDS };

struct disk_op {
    struct work work; /* queues it in its lane, in either backend */
    enum disk_kind kind;
    struct disk_request *req; /* NULL: no completion is reported (close) */
    int64_t result;
    uint64_t took_ns;
    size_t stride; /* see disk_read_past_cache() */

    struct file *file;
    struct transfer transfer; /* reads and writes */
    struct iovec single;      /* the one piece of a read */
    bool only_cached;         /* read: see page_cache_read() */
    bool through;             /* write: see disk_write_through() */
    bool past_cache;          /* see disk_read_past_cache() and disk_write_past_cache() */
    disk_fill *fill;          /* write: may be NULL */
    bool syncing;             /* a durable write without O_DIRECT: written, now fdatasync */

    char *path;
    unsigned flags; /* open */
    bool direct;    /* open: try it with O_DIRECT */
    struct file **ret_file;
    struct timer again; /* open: retries when out of descriptors */
};

/* Frees the operation and calls `done`. An open that ran out of descriptors is retried instead. */
void disk_complete(struct disk_op *op);

/* Hands the rest of the operation to a pool thread. */
void disk_use_thread(struct disk_op *op);

/* Starts the operation on the ring. Returns false if the ring does not support it. */
bool ring_start(struct ring *ring, struct disk_op *op);

#endif
