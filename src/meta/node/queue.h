/* The controller's queue of requests, and the timers of its duties. */
#ifndef CHRONIK_META_NODE_QUEUE_H
#define CHRONIK_META_NODE_QUEUE_H

#include <chronik/io/timer.h>
#include <chronik/meta/token_bucket.h>

#include "meta/controller/controller.h"

/* A request in the controller's queue. */
struct queued_request {
    struct list link;
    enum meta_request_kind kind;
    int16_t version; /* of the request and of its response */
    struct command_id id;
    struct meta_request *local; /* NULL if the request is from another node */
    struct arena arena;         /* holds a request from another node */
    void *message;
    uint64_t came_ns; /* on the real clock */
    uint64_t deadline_ns;
    uint64_t generation; /* of the queue when the decision was last postponed */
};

struct request_queue {
    struct list list;             /* of struct queued_request, in order of arrival */
    struct token_buckets buckets; /* for controller_mutation_rate */

    uint64_t generation;        /* rises with each event that may change a decision */
    uint64_t duties_generation; /* the generation in which no duty was left */

    uint64_t in_flight;    /* index of the proposed entry that is not applied yet; 0 if none */
    uint64_t proposed_ns;  /* time of the last proposal */
    uint64_t confirmed_ns; /* time of the last proposal that has been applied */
    struct metric_histogram commit_time;

    int32_t successor;              /* to which this node has last resigned; -1 if none */
    uint64_t resigned_ns;           /* when that was */
    uint64_t controller_term;       /* the term in which this node leads; 0 if it does not lead */
    struct uuid timeline;           /* of that term (meta/history.h) */
    bool role_logged, level_logged; /* these messages are logged once in a term */

    struct timer voters_timeout;    /* a new cluster stops waiting for missing voters */
    uint64_t held_until_ns;         /* see meta_hold_formation() */
    struct timer ends_timeout;      /* elections stop waiting for reports of log ends */
    struct timer balance_soon;      /* preferred leader election after replicas came in sync */
    struct timer balance_regularly; /* leader.imbalance.check.interval.seconds */
    bool is_balance_late;           /* `balance_regularly` has yielded to `balance_soon` */
};

void meta_controller_init(struct meta *meta, const struct meta_config *config);
void meta_controller_release(struct meta *meta);

/* Follows a change of this node's role. */
void meta_controller_role(struct meta *meta);

/* Decides and proposes duties and requests, as far as possible. */
void meta_controller_work(struct meta *meta);

void meta_controller_applied(struct meta *meta, uint64_t index);

/* Queue a request unless it is already queued: one of this node, or one of another node that is
 * encoded in `version`. */
void meta_controller_enqueue_local(struct meta *meta, struct meta_request *local);
void meta_controller_enqueue_remote(struct meta *meta, enum meta_request_kind kind, int16_t version,
                                    const struct command_id *id, struct bytes encoded,
                                    uint64_t deadline_ns);

/* Remove from the queue a request of this node; and all requests of a node's earlier
 * incarnations. */
void meta_controller_forget(struct meta *meta, const struct meta_request *request);
void meta_controller_drop_old_incarnations(struct meta *meta, int32_t node,
                                           const struct uuid *incarnation);

/* Like meta_resign(), but an impaired voter is no successor. */
bool meta_resign_to_unimpaired(struct meta *meta);

/* Call it after any event that a postponed decision may depend on. */
void meta_controller_recheck(struct meta *meta);

#endif
