/* Requests that go on in later turns of the loop. */
#include <chronik/api/api.h>
#include <chronik/io/job.h>

/* One task of the loop for all of them: so new requests wait for one turn at most. */
static void turns_go_on(struct loop_task *task)
{
    struct api *api = container_of(task, struct api, go_on);
    for (struct list *it; !loop_is_spent(api->loop) && (it = list_pop_front(&api->later));) {
        struct loop_task *next = container_of(it, struct loop_task, link);
        next->run(next);
    }
    if (!list_empty(&api->later)) {
        loop_defer(api->loop, LOOP_NEXT, task);
    }
}

void turns_init(struct api *api)
{
    list_init(&api->later);
    loop_task_init(&api->go_on, turns_go_on);
}

void turns_release(struct api *api)
{
    for (struct list *it; (it = list_pop_front(&api->later)) != NULL;) {
        struct loop_task *next = container_of(it, struct loop_task, link);
        next->run(next);
    }
    loop_task_cancel(&api->go_on);
}

void api_later(struct api *api, struct loop_task *task)
{
    list_push_back(&api->later, &task->link);
    loop_defer(api->loop, LOOP_NEXT, &api->go_on);
}

/* ---- walks ------------------------------------------------------------------------------------*/

struct walk {
    struct loop_task task; /* of the next turn */
    struct request *request;
    bool (*more)(struct request *request);
    void (*end)(struct request *request);
    bool holds; /* the request is a part of a long one, whose next part waits */
};

static void walk_end(struct walk *walk)
{
    if (walk->holds) {
        request_hold(walk->request, false);
    }
    walk->end(walk->request);
}

/* A server that stops still answers, so only a closed connection ends the walk. */
static void walk_cancel(struct request *request)
{
    struct walk *walk = request->walk;
    if (request->conn == NULL) {
        loop_task_cancel(&walk->task);
        walk_end(walk);
    }
}

static void walk_on(struct request *request)
{
    struct walk *walk = request->walk;
    bool is_left, has_budget;
    do {
        is_left = walk->more(request);
        has_budget = loop_spend(request->api->loop, 1);
    } while (is_left && has_budget);
    if (!is_left) {
        walk_end(walk);
        return;
    }
    if (request->whole != NULL && !walk->holds) {
        walk->holds = true;
        request_hold(request, true);
    }
    request->cancel = walk_cancel;
    api_later(request->api, &walk->task);
}

static void walk_next_turn(struct loop_task *task)
{
    struct request *request = container_of(task, struct walk, task)->request;
    request->cancel = NULL;
    request_work(request, walk_on);
}

void api_while(struct request *request, bool (*more)(struct request *request),
               void (*end)(struct request *request))
{
    struct walk *walk = request->walk = request_alloc(request, 1, sizeof *walk);
    *walk = (struct walk){ .request = request, .more = more, .end = end };
    loop_task_init(&walk->task, walk_next_turn);
    walk_on(request);
}

/* ---- jobs -------------------------------------------------------------------------------------*/

struct offload {
    struct job job;
    struct request *request;
    void (*work)(struct request *request);
    void (*then)(struct request *request);
};

static void offload_run(struct job *job)
{
    struct offload *offload = container_of(job, struct offload, job);
    offload->work(offload->request);
}

static void offload_done(struct job *job)
{
    struct offload *offload = container_of(job, struct offload, job);
    offload->then(offload->request);
}

void api_offload(struct request *request, uint64_t units, void (*work)(struct request *request),
                 void (*then)(struct request *request))
{
    struct loop *loop = request->api->loop;
    if (units <= loop_budget(loop) / 4) {
        work(request);
        loop_spend(loop, units);
        then(request);
        return;
    }
    struct offload *offload = request_alloc(request, 1, sizeof *offload);
    *offload = (struct offload){ .request = request, .work = work, .then = then };
    job_start(loop, &offload->job, offload_run, offload_done);
}
