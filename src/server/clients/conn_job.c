/* Decoding and encoding of large messages, in jobs.
 *
 * A request is decoded on the loop within a small budget. If that does not suffice, a job decodes
 * it anew, and the connection takes no other request meanwhile. A large reply is encoded in a job.
 * The job owns the request and its arena: a connection that closes does not free them. */
#include "conn.h"

#include <chronik/api/api.h>
#include <chronik/io/job.h>

struct conn_job {
    struct job job;
    struct request *request;
    struct bytes frame;
    struct wire_error error;
    void (*done)(struct request *request, struct wire_error error);
};

struct wire_error conn_decode(struct request *request, struct bytes frame, size_t budget)
{
    const struct wire_api *api = request->entry->wire;
    struct bytes body;
    int16_t version = request->header.api_version;
    request->arena.budget = request->arena.used + budget;
    struct wire_error error = frame_parse(frame, api, &request->header, &body);
    if (error.result == WIRE_OK) {
        request->body = arena_alloc(&request->arena, api->request->size);
        error = wire_decode(api->request, version, wire_is_flexible(api, version), body,
                            &request->arena, request->body, NULL);
    }
    request->arena.budget = 0;
    return error;
}

static void conn_job_decode(struct job *job)
{
    struct conn_job *j = container_of(job, struct conn_job, job);
    j->error = conn_decode(j->request, j->frame, conn_decode_budget(j->frame));
}

static void conn_job_encode(struct job *job)
{
    struct conn_job *j = container_of(job, struct conn_job, job);
    conn_encode(j->request, &j->request->encoded);
}

static void conn_job_done(struct job *job)
{
    struct conn_job j = *container_of(job, struct conn_job, job);
    free(container_of(job, struct conn_job, job));
    j.request->in_job = false;
    j.done(j.request, j.error);
}

static void conn_job_start(struct request *request, struct bytes frame,
                           void (*run)(struct job *job),
                           void (*done)(struct request *request, struct wire_error error))
{
    struct conn_job *j = mem_zalloc(sizeof *j);
    j->request = request;
    j->frame = frame;
    j->done = done;
    request->in_job = true;
    job_start(request->api->loop, &j->job, run, conn_job_done);
}

void conn_decode_in_job(struct request *request, struct bytes frame,
                        void (*done)(struct request *request, struct wire_error error))
{
    conn_job_start(request, frame, conn_job_decode, done);
}

void conn_encode(struct request *request, struct chain *to)
{
    request->encoded_error =
        frame_put_response(to, request->entry->wire, request->header.api_version,
                           request->header.correlation_id, request->reply);
}

void conn_encode_in_job(struct request *request,
                        void (*done)(struct request *request, struct wire_error error))
{
    conn_job_start(request, bytes_of(NULL, 0), conn_job_encode, done);
}
