/* Streams groups (KIP-1071): the coordinator shares out the tasks of a Kafka Streams application.
 *
 * The first member brings the topology. From it and the cluster's topics follow the tasks, and the
 * internal topics that they need. Errors and statuses are those of Kafka 4.4. */
#ifndef CHRONIK_COORD_STREAMS_H
#define CHRONIK_COORD_STREAMS_H

#include <chronik/coord/groups.h>
#include <chronik/coord/heartbeat.h>
#include <chronik/meta/meta.h>

/* What a reply says about the group, beside its error. */
enum streams_status {
    STREAMS_STALE_TOPOLOGY,
    STREAMS_MISSING_SOURCE_TOPICS,
    STREAMS_INCORRECTLY_PARTITIONED_TOPICS,
    STREAMS_MISSING_INTERNAL_TOPICS,
    STREAMS_SHUTDOWN_APPLICATION,
    STREAMS_ASSIGNMENT_DELAYED,
    STREAMS_STATUS_COUNT,
};

struct task_report;
struct tasks;
struct topology;

/* A StreamsGroupHeartbeat under way. Embedded by the handler, which zeroes it first. */
struct streams_heartbeat {
    struct group_heartbeat base;
    const struct streams_group_heartbeat_request *request;
    struct streams_group_heartbeat_response *reply; /* out; has its defaults */

    /* Out, of streams_check_request(): the topics that the request's topology names. */
    struct text *topics;
    size_t n_topics;

    /* Out, likewise: the memory of that topology, unless a new group takes it over. The caller
     * releases it after the reply, whose message may point into it. */
    struct arena topology_arena;

    /* Out, with STREAMS_MISSING_INTERNAL_TOPICS: some of those, for the caller to create. */
    struct meta_create_topics_request_topic *missing;
    int32_t n_missing;

    /* private */
    struct topology *topology; /* of the request */
    int64_t topics_hash;       /* of the topics that it was configured for, for a new group */
    struct task_report *report;
    struct tasks *owned;   /* NULL: the request does not say */
    int32_t awaited_epoch; /* of the target that a joining member waits for */
};

/* Checks all of the request that can be checked without its group, and may run in a job. An error
 * comes with `base.message`: INVALID_REQUEST, STREAMS_INVALID_TOPOLOGY. */
enum kafka_error streams_check_request(struct streams_heartbeat *heartbeat, struct arena *arena);

/* Lets the member of a checked request join, stay or leave; `base.done` follows. */
void streams_heartbeat(struct groups *groups, struct streams_heartbeat *heartbeat);

/* Fills in all but the id. Else GROUP_ID_NOT_FOUND, and the reply has a message. */
enum kafka_error streams_describe(struct groups *groups, struct text group_id, struct arena *arena,
                                  struct streams_group_describe_response_group *ret_group);

#endif
