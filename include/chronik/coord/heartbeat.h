/* A heartbeat of a consumer, share or streams group on its way through the coordinator.
 *
 * Members learn of changes only from replies to their heartbeats. So a heartbeat whose reply would
 * carry no news is parked: it is answered as soon as something changes for its member, or shortly
 * before the client would send the next one. Every reply waits until the log is committed. */
#ifndef CHRONIK_COORD_HEARTBEAT_H
#define CHRONIK_COORD_HEARTBEAT_H

#include <chronik/coord/log.h>
#include <chronik/io/timer.h>

struct parking;

/* The topics that a member may name: one turn of the loop takes them. */
enum { CONSUMER_TOPICS_MAX = 4000, SHARE_TOPICS_MAX = 2000 };
enum { NAMES_BYTES_MAX = 800 << 10 }; /* of those names: they have to fit into one record */

/* Embedded by the handler, which zeroes it and sets the first group of fields. */
struct group_heartbeat {
    int16_t version;
    struct text client_id, client_host; /* may be null */
    struct acl_client client;
    const struct acl_policy *policy; /* outlives the coordinator; NULL: no authorizer */
    uint64_t received_ns;
    bool waits_long; /* the client's request timeout is longer than its heartbeat interval */
    bool pauses_after_reply; /* the client counts its interval from the reply, not the request */
    bool rejoins;            /* the client is known to join again after its removal */
    bool is_hurried;         /* another request waits behind it: it is not parked */
    struct arena *arena;     /* of the reply */
    void *arg;               /* for `done` */
    /* Called once, perhaps at once. With an error the rest of the reply is void. */
    void (*done)(struct group_heartbeat *heartbeat, enum kafka_error error);

    struct text message; /* out: explains the error; may be null */

    /* private */
    enum kafka_error error;
    struct coord_wait wait;
    struct parking *parking; /* NULL: not parked */
    struct timer timeout;
    struct loop_task resume;
};

/* Another request waits behind the heartbeat: it is answered as soon as possible. */
void group_heartbeat_hurry(struct group_heartbeat *heartbeat);

/* The connection has closed: a parked heartbeat ends at once, any other one as usual. */
void group_heartbeat_cancel(struct group_heartbeat *heartbeat);

#endif
