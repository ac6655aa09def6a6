/* What the controller can promise to a node that requests a lease (broker/lease.c). */
#ifndef CHRONIK_META_LEASE_H
#define CHRONIK_META_LEASE_H

#include <chronik/meta/meta.h>

struct meta_promise {
    uint64_t until_ns; /* this controller decides on no fencing for silence before this time */
    int64_t index;     /* covers all committed entries, and any fencing that it has decided */
};

/* `until_ns` is 0 if this node is not the controller, or if that process counts as gone. */
struct meta_promise meta_promise_to(const struct meta *meta, int32_t node,
                                    const struct uuid *incarnation);

#endif
