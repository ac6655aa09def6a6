/* Leases: voters confirm that a node's view of the cluster is current. */
#ifndef CHRONIK_BROKER_LEASE_H
#define CHRONIK_BROKER_LEASE_H

#include <chronik/base/bytes.h>

struct broker;

/* A node's grant of the lease that was requested at `asked_ns`. */
struct lease_grant {
    int32_t node;
    uint64_t asked_ns;
    int64_t index; /* of the granting node's image when it responded */
};

struct lease {
    struct lease_grant grants[16]; /* the latest of each other voter */
    unsigned n_grants;
    int64_t asked_index;   /* index of the image at the last renewal */
    int64_t granted_index; /* `asked_index` of the renewal before: a grant requires it */
};

/* Lease frames share the metadata's links, and begin with a byte of LEASE_FRAMES or more.
 * lease_renew() asks all other voters; lease_receive() returns 0 or -EBADMSG. */
enum { LEASE_FRAMES = 16 };
void lease_renew(struct broker *broker);
int lease_receive(struct broker *broker, int32_t node, struct bytes frame);

/* Returns the time at which the current lease was requested. A controller needs the grants of a
 * majority of voters; any other node needs the controller's. */
uint64_t lease_granted_ns(const struct broker *broker);

/* Returns true if that time is after `since_ns`, and this node has applied all that was committed
 * when the lease was granted. Always false under a controller of an older release, which does not
 * send its index. */
bool lease_granted_since(const struct broker *broker, uint64_t since_ns);

#endif
