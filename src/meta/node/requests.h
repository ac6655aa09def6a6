/* Requests that this node makes to the controller. */
#ifndef CHRONIK_META_NODE_REQUESTS_H
#define CHRONIK_META_NODE_REQUESTS_H

#include <chronik/io/timer.h>
#include <chronik/meta/meta.h>

/* A request of this node. */
struct meta_request {
    struct list link; /* in meta->requests.list */
    struct meta *meta;
    enum meta_request_kind kind;
    struct arena arena; /* of everything below */
    void *message;
    int64_t sequence; /* of its first item */
    size_t n_items;
    uint64_t deadline_ns;
    struct timer deadline;
    meta_done *done;
    void *arg;

    int32_t asked; /* the node that it was sent to; -1 if none yet */
    uint64_t asked_ns;
    void *response;   /* NULL until the controller has responded */
    bool unsupported; /* the controller does not know this kind */
    bool *waits;      /* per item: it has a command, whose result is needed */
    bool *seen;       /* per item: its result is known */
    struct apply_result *results;
};

struct client_requests {
    struct list list; /* of struct meta_request, by sequence number */
    int64_t next_sequence;
    struct timer retry; /* resends unanswered requests */
    uint64_t n_made, n_timed_out;
};

void meta_requests_init(struct meta *meta);

/* Completes all requests with a timeout. */
void meta_requests_end(struct meta *meta);

/* Delivers completed requests, and sends those that the current controller has not got. */
void meta_requests_work(struct meta *meta);

/* Resends the unanswered requests to a peer, since they may have been lost. */
void meta_requests_resend(struct meta *meta, int32_t peer);

/* Discards the responses of the previous controller. */
void meta_requests_reset(struct meta *meta);

/* A command with this id was applied here. */
void meta_requests_applied(struct meta *meta, const struct command_id *id,
                           struct apply_result result);

/* After a snapshot has replaced the image, looks there for the results of pending requests. */
void meta_requests_restored(struct meta *meta);

/* Sets the controller's response, which is allocated in the request's arena. */
void meta_request_answer(struct meta_request *request, void *response, const bool *waits);

/* Marks a request whose kind the controller does not know. */
void meta_request_refuse(struct meta_request *request);
struct meta_request *meta_request_find(struct meta *meta, int64_t sequence);
struct command_id meta_request_id(const struct meta_request *request);

/* Returns true if the controller has accepted a registration that is not complete here. */
bool meta_registration_is_accepted(struct meta *meta);

#endif
