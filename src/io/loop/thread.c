/* A thread runs one job, wakes the loop, and is joined there. */
#include <chronik/io/thread.h>

#include "io/internal.h"

struct job_thread {
    pthread_t id;
    uv_async_t finished;
    struct loop *loop;
    struct job *job;
};

static void *job_thread_run(void *arg)
{
    struct job_thread *thread = arg;
    thread->job->run(thread->job);
    check(uv_async_send(&thread->finished) == 0);
    return NULL;
}

static void job_thread_closed(uv_handle_t *handle)
{
    free(container_of((uv_async_t *)handle, struct job_thread, finished));
}

static void job_thread_finished(uv_async_t *async)
{
    struct job_thread *thread = container_of(async, struct job_thread, finished);
    loop_woke(thread->loop);
    check(pthread_join(thread->id, NULL) == 0);
    uv_close((uv_handle_t *)async, job_thread_closed);
    thread->job->done(thread->job);
}

void job_start_thread(struct loop *loop, struct job *job, void (*run)(struct job *job),
                      void (*done)(struct job *job))
{
    struct job_thread *thread = mem_zalloc(sizeof *thread);
    *job = (struct job){ .run = run, .done = done };
    thread->loop = loop;
    thread->job = job;
    check(uv_async_init(&loop->uv, &thread->finished, job_thread_finished) == 0);
    if (thread_start(&thread->id, job_thread_run, thread) != 0) {
        uv_close((uv_handle_t *)&thread->finished, job_thread_closed);
        job_start(loop, job, run, done);
    }
}
