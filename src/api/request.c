/* Finishing and timing a request, and allocating in its arena. */
#include "api/audit/internal.h"

void request_finish(struct request *request, enum request_outcome outcome)
{
    check(request->outcome == REQUEST_OPEN && outcome != REQUEST_OPEN);
    if (request->audit.is_watched && audit_end(request, outcome)) {
        return;
    }
    request->outcome = outcome;
    request->cancel = request->hurry = NULL;
    if (request->whole == NULL) {
        metric_observe(&request->api->latency[wire_key_slot(request->header.api_key)],
                       loop_now_ns(request->api->loop) - request->received_ns);
    }
    request->finished(request);
}

/* The request may be used after `work` only if it has a connection, which frees it in a later step
 * of the loop. */
void request_work(struct request *request, void (*work)(struct request *request))
{
    struct api *api = request->api;
    if (request->conn == NULL) {
        work(request);
        return;
    }
    uint64_t from_ns = loop_clock_ns(api->loop);
    work(request);
    uint64_t took_ns = loop_clock_ns(api->loop) - from_ns;
    request->work_ns += took_ns;
    turn_watch_note(&api->watch, request, took_ns);
}

void *request_grow(struct request *request, void *items, int32_t n, size_t size)
{
    enum { FIRST = 8 };
    size_t had = (size_t)n;
    if (had > 0 && (had < FIRST || (had & (had - 1)) != 0)) {
        return items;
    }
    void *larger = arena_alloc_array(&request->arena, had > 0 ? 2 * had : FIRST, size);
    check(larger != NULL);
    if (had > 0) {
        memcpy(larger, items, had * size);
    }
    return larger;
}

struct request_chain {
    struct chain chain;
    struct request_chain *next;
};

struct chain *request_chain(struct request *request)
{
    struct request_chain *link = request_alloc(request, 1, sizeof *link);
    link->next = request->chains;
    request->chains = link;
    return &link->chain;
}

void request_release_chains(struct request *request)
{
    for (; request->chains != NULL; request->chains = request->chains->next) {
        chain_release(&request->chains->chain);
    }
}

struct text request_text(struct request *request, const char *s)
{
    return arena_text(&request->arena, text_of(s));
}
