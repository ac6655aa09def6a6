/* The thread pool: libuv's, with a cap on what each lane of work may occupy.
 *
 * libuv's pool is one queue: 200 slow reads in it would make a journal write wait for all of them.
 * So it only gets work for which a thread is free; the rest waits here in order. The caps leave
 * threads that only durable files use. The threads start with the first work that is handed out: a
 * broker on io_uring may never have any. */
#include "io/internal.h"

#include <stdio.h>

/* The caps for one disk. Durable files have none: their requests are few, and the other lanes
 * cannot fill the pool. One thread does a thousand handshakes a second, and needs no lock for the
 * ticket keys (io/tls/tls_ticket.c). */
static const unsigned CAPS[LANES] = {
    [LANE_NAMES] = 2, [LANE_LINKS] = 1, [LANE_HANDSHAKES] = 1,       [LANE_PASSWORDS] = 1,
    [LANE_JOB] = 4,   [LANE_DISK] = 6,  [LANE_DURABLE] = UINT32_MAX,
};

enum { DURABLE_THREADS = 2 }; /* that no other lane takes, for each disk */

void loop_reserve_threads(struct loop *loop, unsigned disks, unsigned network_threads)
{
    struct pool *pool = &loop->pool;
    unsigned threads = DURABLE_THREADS * disks + network_threads;
    char text[12];
    pool->network_threads = network_threads;
    for (unsigned lane = 0; lane < LANES; lane++) {
        pool->caps[lane] = CAPS[lane] * (lane == LANE_JOB || lane == LANE_DISK ? disks : 1);
        threads += lane != LANE_DURABLE ? pool->caps[lane] : 0;
    }
    snprintf(text, sizeof text, "%u", threads);
    check(setenv("UV_THREADPOOL_SIZE", text, 1) == 0);
}

void pool_init(struct loop *loop)
{
    for (unsigned lane = 0; lane < LANES; lane++) {
        for (unsigned priority = 0; priority < POOL_PRIORITIES; priority++) {
            list_init(&loop->pool.waiting[lane][priority]);
        }
    }
    loop_reserve_threads(loop, 1, 0);
}

static void pool_run_on_thread(uv_work_t *uv)
{
    struct work *work = container_of(uv, struct work, uv);
    work->run(work);
}

static void pool_work_done(uv_work_t *uv, int status);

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
        check(uv_queue_work(&loop->uv, &work->uv, pool_run_on_thread, pool_work_done) == 0);
    }
}

static void pool_work_done(uv_work_t *uv, int status)
{
    struct work *work = container_of(uv, struct work, uv);
    struct loop *loop = work->loop;
    enum lane lane = work->lane;

    loop_woke(loop);
    check(status == 0); /* nothing is ever cancelled */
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
    list_push_back(&loop->pool.waiting[lane][priority], &work->link);
    loop->pool.n_waiting[lane]++;
    pool_dispatch(loop, lane);
}

void pool_start(struct loop *loop, struct work *work, enum lane lane,
                void (*run)(struct work *work), void (*done)(struct work *work))
{
    pool_start_with_priority(loop, work, lane, PRIORITY_NORMAL, run, done);
}
