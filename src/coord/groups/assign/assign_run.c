/* The life of an assignor's run. */
#include "assign_run.h"

enum kafka_error assign_run_reserve(struct assign_run *run, size_t bytes)
{
    struct group *group = run->group;
    if (bytes > 0 && !account_admits(group->joined.account, bytes, true)) {
        const struct account_refusal refusal = { .name = group->id };
        return coord_refuse(group->groups->log, ACCOUNT_MEMBERS, &refusal);
    }
    account_charge(&group->joined, bytes);
    run->reserved += bytes;
    return KAFKA_NONE;
}

static void assign_run_work(struct job *job)
{
    struct assign_run *run = container_of(job, struct assign_run, job);
    run->assign(run);
}

static void assign_run_done(struct job *job)
{
    struct assign_run *run = container_of(job, struct assign_run, job);
    run->in_job = false;
    run->is_assigned = true;
    if (run->group == NULL) {
        run->free(run);
    } else {
        loop_defer(run->group->groups->log->loop, LOOP_NEXT, run->write);
    }
}

void assign_run_start(struct assign_run *run, bool in_job)
{
    run->in_job = in_job;
    if (in_job) {
        job_start(run->group->groups->log->loop, &run->job, assign_run_work, assign_run_done);
    } else {
        run->assign(run);
        assign_run_done(&run->job);
    }
}

void assign_run_end(struct assign_run *run)
{
    account_refund(&run->group->joined, run->reserved);
    run->group = NULL;
    if (!run->in_job) {
        run->free(run);
    }
}
