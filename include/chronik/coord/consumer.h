/* Consumer groups (KIP-848): the coordinator assigns the partitions, and each member moves to its
 * target through its own heartbeats while the others go on reading.
 *
 * Requests and errors are Kafka's (4.4: GroupMetadataManager, ConsumerGroup). */
#ifndef CHRONIK_COORD_CONSUMER_H
#define CHRONIK_COORD_CONSUMER_H

#include <chronik/coord/groups.h>
#include <chronik/coord/heartbeat.h>

/* A ConsumerGroupHeartbeat under way. Embedded by the handler. */
struct consumer_heartbeat {
    struct group_heartbeat base;
    const struct consumer_group_heartbeat_request *request;
    struct consumer_group_heartbeat_response *reply; /* out, except for the error */
};

/* Sorts names, and returns the number of distinct ones, which come first. */
size_t topic_names_sort(struct text *names, size_t n);

/* Checks what needs no state: INVALID_REQUEST, and the heartbeat's message says why. */
enum kafka_error consumer_heartbeat_check(struct consumer_heartbeat *heartbeat);

/* Joins, keeps or leaves the group; the request has passed consumer_heartbeat_check(). */
void consumer_heartbeat(struct groups *groups, struct consumer_heartbeat *heartbeat);

/* Fills in all but the id; for GROUP_ID_NOT_FOUND only the message. */
enum kafka_error consumer_describe(struct groups *groups, struct text group_id, struct arena *arena,
                                   struct consumer_group_describe_response_group *to);

#endif
