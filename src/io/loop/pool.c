/* The thread pool: libuv's, with a cap on what each lane of work may occupy.
 *
 * libuv's pool is one queue: 200 slow reads in it would make a journal write wait for all of them.
 * So it only gets work for which a thread is free; the rest waits here in order. The caps leave
 * threads that only durable files use. The threads start with the first work that is handed out: a
 * broker on io_uring may never have any.
 *
 * With several disks, the caps on jobs and disk requests apply to each disk, and once more to the
 * work that is on none of them. */
#include "io/internal.h"

#include <chronik/base/refusal.h>
#include <stdio.h>

/* The caps for one disk. Durable files have none: their requests are few, and the other lanes
 * cannot fill the pool. One thread does a thousand handshakes a second, and needs no lock for the
 * ticket keys (io/tls/tls_ticket.c). */
static const unsigned CAPS[LANES] = {
    [LANE_NAMES] = 2, [LANE_LINKS] = 1, [LANE_HANDSHAKES] = 1, [LANE_PASSWORDS] = 1,
    [LANE_JOB] = 4,   [LANE_CACHE] = 2, [LANE_DISK] = 16,      [LANE_DURABLE] = UINT32_MAX,
};

/* Threads that no other lane takes. A journal that hangs holds one for each write in flight. */
enum { DURABLE_THREADS = 2, DURABLE_THREADS_PER_DISK = 8 };

enum { THREADS_MAX = 1024 }; /* libuv ignores a larger size */

/* Beside the pool: the loop, 64 workers of the ring, the network threads, and a few for buckets and
 * Kerberos. The process does without a worker or a network thread that cannot start. */
enum { OTHER_THREADS = 120 };

static const char POOL_SIZE[] = "UV_THREADPOOL_SIZE";

/* ---- disks ------------------------------------------------------------------------------------*/

void loop_reserve_threads(struct loop *loop, char *const *dirs, unsigned n_dirs,
                          unsigned network_threads)
{
    struct pool *pool = &loop->pool;
    check(pool->disks == NULL);
    if (n_dirs > 1) {
        pool->n_disks = n_dirs;
        pool->disks = mem_zalloc_array(n_dirs, sizeof *pool->disks);
    }
    for (unsigned i = 0; i < pool->n_disks; i++) {
        pool->disks[i].dir = mem_strdup(dirs[i]);
        for (unsigned lane = 0; lane < LANES; lane++) {
            list_init(&pool->disks[i].lanes[lane].waiting);
        }
    }
    unsigned threads = DURABLE_THREADS + DURABLE_THREADS_PER_DISK * pool->n_disks + network_threads;
    pool->network_threads = network_threads;
    for (unsigned lane = 0; lane < LANES; lane++) {
        bool is_shared = lane == LANE_JOB || lane == LANE_CACHE || lane == LANE_DISK;
        pool->caps[lane] = CAPS[lane] * (is_shared ? pool->n_disks + 1 : 1);
        threads += lane != LANE_DURABLE ? pool->caps[lane] : 0;
    }
    /* With dozens of disks, each disk gets fewer threads, so that the other lanes keep theirs. */
    while (threads > THREADS_MAX && pool->caps[LANE_DISK] > pool->n_disks + 1) {
        pool->caps[LANE_DISK] -= pool->n_disks + 1;
        threads -= pool->n_disks + 1;
    }
    char text[12];
    snprintf(text, sizeof text, "%u", (unsigned)min_u64(threads, THREADS_MAX));
    require_memory(setenv(POOL_SIZE, text, 1) == 0);
}

struct pool_disk *pool_disk_of(const struct pool *pool, const char *path)
{
    for (unsigned i = 0; i < pool->n_disks; i++) {
        size_t len = strlen(pool->disks[i].dir);
        if (strncmp(path, pool->disks[i].dir, len) == 0 && (path[len] == '/' || path[len] == 0)) {
            return &pool->disks[i];
        }
    }
    return NULL;
}

/* Returns true if the work fits into the share of `cap`; else queues it. */
static bool lane_share_admit(struct lane_share *share, unsigned cap, struct work *work)
{
    if (share->admitted == cap) {
        list_push_back(&share->waiting, &work->link);
        return false;
    }
    share->admitted++;
    return true;
}

/* Call when admitted work has ended. Returns the work that is admitted in its place, or NULL. */
static struct work *lane_share_next(struct lane_share *share)
{
    struct list *link = list_pop_front(&share->waiting);
    share->admitted -= link == NULL;
    return link != NULL ? container_of(link, struct work, link) : NULL;
}

static struct lane_share *pool_share_of(const struct work *work)
{
    return &work->disk->lanes[work->lane];
}

/* ---- lanes ------------------------------------------------------------------------------------*/

void pool_init(struct loop *loop)
{
    for (unsigned lane = 0; lane < LANES; lane++) {
        for (unsigned priority = 0; priority < POOL_PRIORITIES; priority++) {
            list_init(&loop->pool.waiting[lane][priority]);
        }
    }
    loop_reserve_threads(loop, NULL, 0, 0);
}

void pool_release(struct pool *pool)
{
    for (unsigned i = 0; i < pool->n_disks; i++) {
        free(pool->disks[i].dir);
    }
    free(pool->disks);
}

bool loop_has_jobs(const struct loop *loop)
{
    for (unsigned lane = 0; lane < LANES; lane++) {
        if (loop->pool.running[lane] > 0) { /* work waits only behind running work */
            return true;
        }
    }
    return false;
}

static void pool_run_on_thread(uv_work_t *uv)
{
    struct work *work = container_of(uv, struct work, uv);
    work->run(work);
}

static void pool_work_done(uv_work_t *uv, int status);

static void pool_lacks_threads(int signum)
{
    int64_t threads = 0;
    (void)signum;
    (void)text_to_i64(text_of(getenv(POOL_SIZE)), &threads);
    refusal_exit("the system refuses to start %u threads: raise the limit on tasks to at least %u "
                 "(ulimit -u, systemd's TasksMax, or the container's limit on pids), and lift any "
                 "limit on the address space (ulimit -v)",
                 (unsigned)threads, (unsigned)threads + OTHER_THREADS);
}

static void pool_hand_out(struct loop *loop, struct work *work)
{
    check(uv_queue_work(&loop->uv, &work->uv, pool_run_on_thread, pool_work_done) == 0);
}

static void pool_dispatch(struct loop *loop, enum lane lane)
{
    struct pool *pool = &loop->pool;
    while (pool->n_waiting[lane] > 0 && pool->running[lane] < pool->caps[lane]) {
        struct list *link = NULL;
        for (unsigned priority = 0; link == NULL; priority++) {
            link = list_pop_front(&pool->waiting[lane][priority]);
        }
        pool->n_waiting[lane]--;
        struct work *work = container_of(link, struct work, link);
        pool->running[lane]++;
        if (pool->has_threads) {
            pool_hand_out(loop, work);
        } else { /* the first work starts all threads */
            struct sigaction before = abort_divert(pool_lacks_threads);
            pool_hand_out(loop, work);
            abort_restore(&before);
            pool->has_threads = true;
        }
    }
}

static void pool_enqueue(struct work *work, enum pool_priority priority)
{
    list_push_back(&work->loop->pool.waiting[work->lane][priority], &work->link);
    work->loop->pool.n_waiting[work->lane]++;
}

static void pool_work_done(uv_work_t *uv, int status)
{
    struct work *work = container_of(uv, struct work, uv);
    struct loop *loop = work->loop;
    enum lane lane = work->lane;

    loop_woke(loop);
    check(status == 0); /* nothing is ever cancelled */
    struct work *next = work->disk != NULL ? lane_share_next(pool_share_of(work)) : NULL;
    if (next != NULL) {
        pool_enqueue(next, PRIORITY_NORMAL);
    }
    loop->pool.running[lane]--;
    pool_dispatch(loop, lane);
    work->done(work); /* may free the work */
}

bool pool_withdraw(struct work *work)
{
    bool waits = !list_empty(&work->link);
    list_remove(&work->link);
    work->loop->pool.n_waiting[work->lane] -= waits;
    return waits;
}

void pool_start_with_priority(struct loop *loop, struct work *work, enum lane lane,
                              enum pool_priority priority, void (*run)(struct work *work),
                              void (*done)(struct work *work))
{
    work->loop = loop;
    work->lane = lane;
    work->run = run;
    work->done = done;
    unsigned disk_cap = loop->pool.caps[lane] / (loop->pool.n_disks + 1);
    if (work->disk == NULL || lane_share_admit(pool_share_of(work), disk_cap, work)) {
        pool_enqueue(work, priority);
        pool_dispatch(loop, lane);
    }
}

void pool_start(struct loop *loop, struct work *work, enum lane lane,
                void (*run)(struct work *work), void (*done)(struct work *work))
{
    pool_start_with_priority(loop, work, lane, PRIORITY_NORMAL, run, done);
}
