/* What ShareFetch and ShareAcknowledge share: both are requests of a share session
 * (chronik/coord/share_fetch.h), and differ in their wire types. */
#ifndef CHRONIK_SRC_API_HANDLERS_SHARE_ACK_H
#define CHRONIK_SRC_API_HANDLERS_SHARE_ACK_H

#include "handlers.h"

#include <chronik/coord/share_fetch.h>

enum {
    SHARE_ITEMS_MAX = 100000, /* topics and partitions in a request */
    SHARE_ACKS_MAX = 20000,   /* batches for one partition: more than a member can hold */
    SHARE_LEADERS_MAX = 64,   /* endpoints in a response */
};

#define SHARE_ITEMS_MESSAGE "Too much for one request: it may name 100000 topics and partitions."

/* The request's `state`. */
struct share_call {
    struct share_request share;
    struct request *request;
    int32_t topic, partition;    /* the next item of the request */
    struct share_result *result; /* the next one for the response */
    void *partitions; /* of the response: the next one; those of all topics are adjacent */
    int32_t *leaders; /* named in the response, with `nodes` */
    struct api_node *nodes;
    int32_t n_leaders;
};

/* Checks the feature, the names and the right to read the group. */
enum kafka_error share_call_check(struct request *request, struct text group_id,
                                  struct text member_id, struct text *ret_message);

/* Returns the request's state; the caller fills in the rest of `share`, and begins it. */
struct share_call *share_call_new(struct request *request, struct text group_id,
                                  struct text member_id, int32_t epoch);

/* Moves on from a partition of a topic that has `n_partitions`. */
static inline void share_call_step(struct share_call *call, int32_t n_partitions)
{
    if (++call->partition >= n_partitions) {
        call->partition = 0;
        call->topic++;
    }
}

/* Follows the last item: runs the request, and lets a later request or a closed connection end its
 * wait. */
void share_call_run(struct request *request);

/* Returns the partition's leader if the error sends the client there, and notes the leader's
 * endpoint (KIP-951). Else NULL. */
const struct image_partition *share_call_leader(struct share_call *call,
                                                const struct share_result *result,
                                                enum kafka_error error);

#endif
