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

/* The partitions of a response: all else has the same layout in both APIs. */
struct share_wire {
    size_t partition_size;
    void (*fill)(struct request *request, struct share_result *result,
                 struct share_fetch_response_leader leader, void *partition);
};

/* The request's `state`. */
struct share_call {
    struct share_request share;
    struct request *request;
    int32_t topic, partition; /* the next item of the request */
    const struct share_wire *wire;
    struct share_result *result;       /* the next one for the response */
    struct share_fetch_response reply; /* of either API, with the partitions of `wire` */
    char *partitions; /* of `reply`: the next one; those of all topics are adjacent */
};

/* Checks the feature, the names and the right to read the group. */
enum kafka_error share_call_check(struct request *request, struct text group_id,
                                  struct text member_id, struct text *ret_message);

/* Returns the request's state; the caller fills in the rest of `share`, and begins it. */
struct share_call *share_call_new(struct request *request, const struct share_wire *wire,
                                  struct text group_id, struct text member_id, int32_t epoch);

/* Applies a partition's acknowledgement batches, which are of either API. */
void share_call_acknowledge(struct request *request, struct share_result *result,
                            const void *batches, int32_t n, bool may_renew);

/* Moves on from a partition of a topic that has `n_partitions`. */
static inline void share_call_step(struct share_call *call, int32_t n_partitions)
{
    if (++call->partition >= n_partitions) {
        call->partition = 0;
        call->topic++;
    }
}

/* Follows the last item: runs the request and answers it. A later request or a closed connection
 * ends its wait. */
void share_call_run(struct request *request);

#endif
