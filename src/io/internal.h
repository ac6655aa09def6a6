/* Private to the io layer: the loop's structure, the thread pool, files, the ring. */
#ifndef CHRONIK_SRC_IO_INTERNAL_H
#define CHRONIK_SRC_IO_INTERNAL_H

#include <chronik/base/heap.h>
#include <chronik/base/text.h>
#include <chronik/io/file.h>
#include <chronik/io/offload.h>
#include <chronik/io/pool.h>
#include <pthread.h>
#include <signal.h>
#include <sys/uio.h>
#include <uv.h>

struct ring;

/* Starts a thread outside the pool, which takes no signal. Returns 0 or -errno. */
static inline int thread_start(pthread_t *ret_thread, void *(*run)(void *arg), void *arg)
{
    sigset_t all, before;
    sigfillset(&all); /* the thread inherits the mask */
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int error = pthread_create(ret_thread, NULL, run, arg);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return -error;
}

/* libuv calls abort(), without a message, if the system refuses it threads, a pipe or a watch.
 * Until abort_restore(), that abort calls `explain`, which has to end the process. The signal is
 * synchronous, so `explain` may call any function. */
static inline struct sigaction abort_divert(void (*explain)(int signum))
{
    struct sigaction before;
    sigaction(SIGABRT, &(struct sigaction){ .sa_handler = explain }, &before);
    return before;
}

static inline void abort_restore(const struct sigaction *before)
{
    sigaction(SIGABRT, before, NULL);
}

/* ---- the thread pool --------------------------------------------------------------------------*/

/* Work for the pool is divided into lanes, each with a cap on the threads that it may hold, so that
 * no kind of work can starve another: a dead name server cannot delay handshakes, password guessing
 * cannot delay other clients' handshakes, a thousand clients cannot delay a link between nodes, and
 * nothing delays a durable write. */
enum lane {
    LANE_NAMES,
    LANE_LINKS,      /* TLS handshakes with nodes */
    LANE_HANDSHAKES, /* TLS handshakes with clients */
    LANE_PASSWORDS,  /* password hashing and token checks */
    LANE_JOB,
    LANE_NETWORK, /* chronik/io/offload.h */
    LANE_CACHE,   /* reads from the page cache */
    LANE_DISK,
    LANE_DURABLE,
    LANES
};

/* The part of a lane that one disk may occupy. Work beyond it waits here, not in the lane. */
struct lane_share {
    unsigned admitted;
    struct list waiting;
};

struct pool_disk {
    char *dir;
    struct lane_share lanes[LANES]; /* only the lanes that the disks share are used */
};

struct work {
    struct list link; /* while queued for a thread */
    uv_work_t uv;
    struct loop *loop;
    struct pool_disk *disk; /* on which it may block, if there are several; else NULL */
    enum lane lane;
    void (*run)(struct work *work);  /* on a pool thread */
    void (*done)(struct work *work); /* on the loop, in the events step */
};

/* Priority within a lane. Continuing started work first means that, when thousands of clients
 * connect at once, each finishes soon after its first step, instead of all finishing after they
 * have given up. */
enum pool_priority {
    PRIORITY_HIGH, /* the next step of started work */
    PRIORITY_NORMAL,
    PRIORITY_LOW, /* from a client address with many in the queue */
    POOL_PRIORITIES
};

struct pool {
    unsigned caps[LANES];     /* the threads that a lane may hold at a time */
    unsigned network_threads; /* the highest cap of LANE_NETWORK */
    unsigned running[LANES];
    unsigned n_waiting[LANES];
    struct list waiting[LANES][POOL_PRIORITIES];
    struct pool_disk *disks; /* none, unless there are several */
    unsigned n_disks;
    bool has_threads;
};

void pool_init(struct loop *loop);
void pool_release(struct pool *pool);

/* Returns the disk that has this path, or NULL. */
struct pool_disk *pool_disk_of(const struct pool *pool, const char *path);

void pool_start(struct loop *loop, struct work *work, enum lane lane,
                void (*run)(struct work *work), void (*done)(struct work *work));
void pool_start_with_priority(struct loop *loop, struct work *work, enum lane lane,
                              enum pool_priority turn, void (*run)(struct work *work),
                              void (*done)(struct work *work));

/* Cancels queued work that is on no disk. Returns false if a thread already has it; `done` will
 * then be called. */
bool pool_withdraw(struct work *work);

/* ---- the loop ---------------------------------------------------------------------------------*/

enum {
    LOOP_STEPS = LOOP_SUBMIT + 1, /* the steps that repeat until no task is left */
    LOOP_BUDGET = 3000,           /* units, about a millisecond */
};

/* The loop's load, measured in short windows (offload.c). */
struct offload {
    struct offload_stats stats;
    bool always;
    bool is_due;                 /* by the last window */
    uint64_t window_ns, busy_ns; /* the start of this one, and the duration of its turns */
    const void *client;          /* the last busy stream in it, or NULL */
    bool has_several_clients;
    uint64_t several_clients_ns; /* when `has_several_clients` was last set */
    uint64_t busy_total_ns;
    unsigned n_due_windows; /* in a row */
    bool is_relieved;       /* the loop would be busy without the threads (net/placement.c) */
    size_t memory_bytes;
    struct net_threads *threads; /* net/pump.h; NULL until a stream is to move */
};

/* Adds a loop iteration to the busy time that decides whether work goes to the network threads. */
void offload_turn_ended(struct loop *loop, uint64_t began_ns, uint64_t ended_ns);

/* Notes the traffic of a busy stream. A link between nodes counts as several clients. */
void offload_note_stream(struct loop *loop, const void *stream, bool is_client);

/* Returns true if the loop has been busy for long enough to move streams to the network threads. */
bool offload_takes_streams(const struct loop *loop);

/* Waits for the sockets of closed streams, and stops the network threads. */
void net_threads_close(struct loop *loop);

enum { SMALL_SENDS = 64 }; /* small responses per turn: each costs a system call */

struct loop {
    uv_loop_t uv;
    uv_prepare_t before_sleep;
    uv_idle_t next;                    /* active while there is work for the next turn */
    struct list steps[LOOP_SEND + 1];  /* deferred tasks */
    uint64_t budget, left;             /* units per turn, and left in this turn */
    unsigned n_small_sends, n_hangups; /* of clients, in this turn */
    struct list small_sends;           /* flush tasks beyond SMALL_SENDS, the oldest first */
    uint64_t now_ns;                   /* 0: not read in this turn */
    bool running;
    void (*turn_ended)(void *arg, uint64_t ns); /* or NULL */
    void *turn_arg;

    struct heap timers;
    uv_timer_t alarm;  /* fires when the first of `timers` is due */
    uint64_t armed_ms; /* the alarm's time, on libuv's clock; UINT64_MAX: unset */
    uint64_t slept_ns; /* time suspended, which our clock counts and libuv's does not */

    struct mount_watch *mounts; /* or NULL */
    struct list signals;
    struct pool pool;
    struct offload offload;
    struct ring *ring;    /* NULL: disk requests go through the pool */
    uint8_t *read_buffer; /* shared by all streams; NULL before the first read */

    /* For TLS streams: decrypted input (NULL until first needed), and encrypted output. */
    uint8_t *plain_buffer;
    struct buf cipher_buffer;
};

static inline struct loop *loop_of(const uv_loop_t *uv)
{
    return container_of(uv, struct loop, uv);
}

/* Call first in every libuv callback: it fixes the start time of the turn. */
static inline void loop_woke(const struct loop *loop)
{
    (void)loop_now_ns(loop);
}

/* Sets the alarm for the earliest timer; the loop calls it before it sleeps. */
void timers_arm(struct loop *loop);
void timers_open(struct loop *loop);
void timers_close(struct loop *loop);

/* Ends loop_on_mounts(). */
void mounts_close(struct loop *loop);

/* ---- files ------------------------------------------------------------------------------------*/

struct file {
    int fd;
    bool durable;       /* FILE_DURABLE */
    bool direct;        /* and the file system allows O_DIRECT */
    bool no_read_ahead; /* set by file_read_ahead() */
    char path[];        /* by which it was opened */
};

enum { FILE_MODE = 0644, DIR_MODE = 0750 };

/* Returns the flags for open(2). A durable file is tried with O_DIRECT first and, after -EINVAL,
 * without. */
int file_open_flags(unsigned flags, bool direct);
struct file *file_of(int fd, const char *path, unsigned flags, bool direct);

/* Switches the file to the page cache: a device with larger blocks accepts O_DIRECT at open, but
 * fails every transfer with -EINVAL. Returns false if the file was not direct. */
bool file_leave_direct(struct file *file);

/* The progress of a read or write. Each system call is offered the remaining pieces; the rest of a
 * partly transferred piece goes alone. */
struct transfer {
    const struct iovec *iov;
    unsigned n, i;        /* number of pieces, and the first incomplete one */
    size_t skip;          /* bytes of that piece already transferred */
    uint64_t at;          /* file position of the remainder */
    uint64_t moved;       /* bytes transferred */
    struct iovec partial; /* see transfer_offer() */
    int direct_fd;        /* O_DIRECT descriptor for whole blocks; < 0: none */
};

void transfer_start(struct transfer *t, const struct iovec *iov, unsigned n, uint64_t at);
const struct iovec *transfer_offer(struct transfer *t, unsigned *ret_n);
void transfer_advance(struct transfer *t, size_t len);

/* Preallocates space after a short write at the end of the file, without changing the file's size,
 * so that later appends write less file system metadata. At most an eighth of the file and 1 MiB;
 * best effort. */
void file_preallocate(struct file *file, uint64_t at, uint64_t len);

/* Opens the file again with O_DIRECT, which is per descriptor. Returns -1 if that fails. */
int file_reopen_direct(const struct file *file, int access);

/* While a write has a `direct_fd`, its whole blocks bypass the page cache; partial blocks at either
 * end do not. transfer_fd() returns the descriptor for the piece just offered. */
void transfer_through_cache(struct transfer *t);
int transfer_fd(const struct transfer *t, const struct file *file);

static inline bool transfer_complete(const struct transfer *t)
{
    return t->i == t->n;
}

/* After a short read: returns 1 at the end of the file, 0 to continue, or -errno. O_DIRECT cannot
 * continue from the middle of a block, so the file's size decides there. */
int transfer_at_end(const struct transfer *t, const struct file *file, size_t len);

/* Complete blocking transfers; they return -errno on failure. */
int64_t file_readv_at(struct file *file, const struct iovec *iov, unsigned n, uint64_t at);
int file_write_all(struct file *file, struct transfer *t);

/* If `error` means no free descriptor, sleeps briefly and returns true for a retry. Returns false
 * on the loop's thread (the process's main thread), which must not sleep. */
bool file_wait_for_descriptor(int error);

/* Like file_open(), but never waits for a descriptor. */
int file_try_open(const char *path, unsigned flags, struct file **ret_file);

/* Returns a copy of the parent directory's path. "." and "/" are their own parents. */
char *path_parent(const char *path);

/* ---- the ring ---------------------------------------------------------------------------------*/

/* Creates the ring; returns 0 or the kernel's -errno. */
int ring_open(struct loop *loop);
void ring_close(struct loop *loop);

/* Hands all requests gathered since the last call to the kernel. */
void ring_submit(struct ring *ring);

#endif
