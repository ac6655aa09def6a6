/* Jobs: each is wrapped in a work item for the pool, which limits how many run at a time. */
#include <chronik/io/job.h>

#include "io/internal.h"

struct job_work {
    struct work work;
    struct job *job;
    uint64_t ns; /* that it ran for */
};

static void job_perform(struct work *work)
{
    struct job_work *holder = container_of(work, struct job_work, work);
    uint64_t began_ns = loop_clock_ns(work->loop);
    holder->job->run(holder->job);
    holder->ns = loop_clock_ns(work->loop) - began_ns;
}

static void job_finished(struct work *work)
{
    struct job_work *holder = container_of(work, struct job_work, work);
    struct job *job = holder->job;
    work->loop->offload.stats.busy_ns += work->lane == LANE_NETWORK ? holder->ns : 0;
    free(holder);
    job->done(job);
}

static void job_begin(struct loop *loop, struct job *job, enum lane lane, struct pool_disk *disk,
                      void (*job_run)(struct job *job), void (*job_done)(struct job *job))
{
    struct job_work *holder = mem_zalloc(sizeof *holder);
    holder->job = job;
    holder->work.disk = disk;
    job->run = job_run;
    job->done = job_done;
    pool_start(loop, &holder->work, lane, job_perform, job_finished);
}

void job_start(struct loop *loop, struct job *job, void (*job_run)(struct job *job),
               void (*job_done)(struct job *job))
{
    job_begin(loop, job, LANE_JOB, NULL, job_run, job_done);
}

void job_start_on_disk(struct loop *loop, const char *path, struct job *job,
                       void (*job_run)(struct job *job), void (*job_done)(struct job *job))
{
    job_begin(loop, job, LANE_JOB, pool_disk_of(&loop->pool, path), job_run, job_done);
}

void job_start_crypto(struct loop *loop, struct job *job, void (*job_run)(struct job *job),
                      void (*job_done)(struct job *job))
{
    job_begin(loop, job, LANE_PASSWORDS, NULL, job_run, job_done);
}

void offload_start(struct loop *loop, struct job *job, void (*job_run)(struct job *job),
                   void (*job_done)(struct job *job))
{
    job_begin(loop, job, LANE_NETWORK, NULL, job_run, job_done);
}
