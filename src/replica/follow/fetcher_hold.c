/* Responses that wait for room in the follower's store.
 *
 * Once a partition's records find no room, its later responses are held as well, and all are taken
 * in order when there is room. To the rest of the fetcher, that looks like a slow network. Other
 * partitions of the stream go on. The held records are not reported, so the leader soon stops
 * sending more (feed_allowance()).
 *
 * What can go wrong: the held records exceed their share of the memory budget, because of many
 * leaders, large batches or a leader of an older release. They are then fetched again. */
#include "fetcher_internal.h"

#include <chronik/base/budget.h>

struct held_response {
    struct list link;
    struct fetch_response_partition response;
    int64_t refused_at; /* the log end at which its valid records found no room; -1: none */
    uint8_t records[];
};

static uint64_t held_weight(const struct fetch_response_partition *response)
{
    return sizeof(struct held_response) + response->records.view.len;
}

static void held_push(struct partition *p, struct held_response *held, bool at_front)
{
    p->replicas->held_bytes += held_weight(&held->response);
    (at_front ? list_push_front : list_push_back)(&p->following.held, &held->link);
}

static struct held_response *held_pop(struct partition *p)
{
    struct list *link = list_pop_front(&p->following.held);
    if (link == NULL) {
        return NULL;
    }
    struct held_response *held = container_of(link, struct held_response, link);
    check(p->replicas->held_bytes >= held_weight(&held->response));
    p->replicas->held_bytes -= held_weight(&held->response);
    return held;
}

void fetcher_drop_held(struct partition *p)
{
    for (struct held_response *held; (held = held_pop(p)) != NULL;) {
        free(held);
    }
}

void fetcher_take_or_hold(struct partition *p, const struct fetch_response_partition *from,
                          enum records_check known)
{
    const struct replicas *r = p->replicas;
    bool is_first = list_empty(&p->following.held);
    if (is_first && fetcher_take_response(p, from, known)) {
        return;
    }
    if (r->held_bytes >= budget_bytes(r->memory_bytes, BUDGET_FETCHERS)) {
        p->following.no_room = true;
        fetcher_request_later(p, REPAIR_MS);
        return;
    }
    struct bytes records = from->records.view;
    struct held_response *held = mem_alloc(held_weight(from));
    *held =
        (struct held_response){ .response = *from, .refused_at = is_first ? log_end(p->log) : -1 };
    if (records.len > 0) {
        memcpy(held->records, records.data, records.len);
    }
    held->response.records.view = bytes_of(held->records, records.len);
    held->response.n_aborted_transactions = -1; /* a feed sends none */
    held->response.aborted_transactions = NULL;
    held_push(p, held, false);
    if (is_first) {
        fetcher_await_room(p);
    }
}

/* A response that ends the stream makes the later responses obsolete. */
void fetcher_take_held(struct partition *p)
{
    struct following *f = &p->following;
    f->no_room = false;
    for (struct held_response *held; f->streaming && (held = held_pop(p)) != NULL;) {
        bool fits = held->refused_at == log_end(p->log);
        if (!fetcher_take_response(p, &held->response, fits ? RECORDS_FIT : RECORDS_UNCHECKED)) {
            held->refused_at = log_end(p->log);
            held_push(p, held, true);
            fetcher_await_room(p);
            return;
        }
        free(held);
    }
    fetcher_drop_held(p);
    if (f->streaming) {
        timer_cancel(&f->retry);
    }
}
