/* Leases: voters confirm that this node's view of its role is current.
 *
 * Several times a session each node sends a lease request to the other voters. A voter grants it to
 * the node that it knows as the controller, and the controller grants it to any unfenced broker.
 * Only a response proves anything: other frames may have waited in a socket while this machine was
 * paused. The frames also carry each node's time (chronik/replica/trusted_clock.h).
 *
 *   0 kind     uint8    16 request, 17 grant, 18 denial
 *   1 asked    uint64   time of the request, by the requester's clock
 *   9 time     int64    ms since 1970; negative if the sender distrusts its clock
 *  17 index    int64    of the sender's image; missing in older releases
 *
 * They use the metadata's links (PEER_META), whose own frames begin with lower numbers. They are
 * sent only to nodes that support LEVEL_OF_LEASES, since an older node would close the link. */

#include <errno.h>

#include "internal.h"

#include <chronik/meta/features.h>

enum { LEASE_REQUEST = LEASE_FRAMES, LEASE_GRANT, LEASE_DENY, LEASE_FRAMES_END };
enum { FRAME_BYTES = 25, FRAME_BYTES_MIN = 17 };

static struct peer_link *link_to(const struct broker *broker, int32_t node)
{
    struct peer_link *link = cluster_link(broker, node);
    return link != NULL && link_level(link) >= LEVEL_OF_LEASES ? link : NULL;
}

static void lease_send(struct broker *broker, int32_t node, uint8_t kind, uint64_t asked_ns)
{
    struct peer_link *link = link_to(broker, node);
    struct chain frame = { 0 };
    if (link != NULL) {
        uint8_t *to = chain_reserve(&frame, FRAME_BYTES);
        to[0] = kind;
        store_be64(to + 1, asked_ns);
        store_be64(to + 9, (uint64_t)trusted_clock_report(&broker->retention.clock));
        store_be64(to + 17, (uint64_t)image_index(meta_image(broker->meta)));
        link_send(link, &frame);
    }
}

void lease_renew(struct broker *broker)
{
    struct meta_quorum quorum;
    meta_quorum(broker->meta, &quorum);
    broker->lease.granted_index = broker->lease.asked_index;
    broker->lease.asked_index = image_index(meta_image(broker->meta));
    for (unsigned i = 0; i < quorum.n_voters; i++) {
        if (quorum.voters[i].id != broker->node_id && !quorum.voters[i].lost) {
            lease_send(broker, quorum.voters[i].id, LEASE_REQUEST, loop_now_ns(broker->loop));
        }
    }
}

/* Returns true if this node can grant the requester's lease. A broker gets none while it has not
 * applied what was committed before the previous round, since its partitions may have other leaders
 * by now. */
static bool lease_may_grant(const struct broker *broker, int32_t node, int64_t index)
{
    const struct image_broker *known = image_broker(meta_image(broker->meta), node);
    return meta_controller(broker->meta) == node ||
           (meta_is_controller(broker->meta) && known != NULL && !known->fenced &&
            index >= broker->lease.granted_index);
}

/* Returns the slot for the node's grant. A full table gives up its oldest grant, since former
 * voters are no longer asked. Forgetting a grant can only shorten the lease. */
static struct lease_grant *lease_slot(struct lease *lease, int32_t node)
{
    _Static_assert(countof(lease->grants) >= META_VOTERS_MAX, "every voter needs a slot");
    struct lease_grant *oldest = lease->grants;
    for (unsigned i = 0; i < lease->n_grants; i++) {
        if (lease->grants[i].node == node) {
            return &lease->grants[i];
        }
        oldest = lease->grants[i].asked_ns < oldest->asked_ns ? &lease->grants[i] : oldest;
    }
    return lease->n_grants < countof(lease->grants) ? &lease->grants[lease->n_grants++] : oldest;
}

int lease_receive(struct broker *broker, int32_t node, struct bytes frame)
{
    if (frame.len < FRAME_BYTES_MIN || frame.data[0] >= LEASE_FRAMES_END) {
        return -EBADMSG;
    }
    uint64_t asked_ns = load_be64(frame.data + 1);
    trusted_clock_update_peer(&broker->retention.clock, node, (int64_t)load_be64(frame.data + 9));
    int64_t index = frame.len >= FRAME_BYTES ? (int64_t)load_be64(frame.data + 17) : INT64_MAX;
    if (frame.data[0] == LEASE_REQUEST) {
        lease_send(broker, node, lease_may_grant(broker, node, index) ? LEASE_GRANT : LEASE_DENY,
                   asked_ns);
    } else if (frame.data[0] == LEASE_GRANT) {
        if (asked_ns <= loop_now_ns(broker->loop)) {
            *lease_slot(&broker->lease, node) = (struct lease_grant){ node, asked_ns, index };
        }
        fencing_lease_granted(broker);
    }
    return 0;
}

/* Returns the node's latest grant; `asked_ns` is 0 if there is none. */
static struct lease_grant lease_grant_of(const struct broker *broker, int32_t node)
{
    for (unsigned i = 0; i < broker->lease.n_grants; i++) {
        if (broker->lease.grants[i].node == node) {
            return broker->lease.grants[i];
        }
    }
    return (struct lease_grant){ .node = node };
}

/* Returns the time of the latest request that a majority of voters has granted, counting this
 * node. */
static uint64_t lease_majority_ns(const struct broker *broker)
{
    struct meta_quorum quorum;
    uint64_t latest = 0;
    meta_quorum(broker->meta, &quorum);
    if (quorum.n_voters == 1) {
        return loop_now_ns(broker->loop); /* no other node can commit anything */
    }
    for (unsigned i = 0; i < broker->lease.n_grants; i++) {
        uint64_t asked_ns = broker->lease.grants[i].asked_ns;
        unsigned n = 1;
        for (unsigned k = 0; k < quorum.n_voters; k++) {
            n += !quorum.voters[k].lost &&
                 lease_grant_of(broker, quorum.voters[k].id).asked_ns >= asked_ns;
        }
        latest = 2 * n > quorum.n_voters ? max_u64(latest, asked_ns) : latest;
    }
    return latest;
}

uint64_t lease_granted_ns(const struct broker *broker)
{
    int32_t controller = meta_controller(broker->meta);
    if (meta_is_controller(broker->meta)) {
        return lease_majority_ns(broker);
    }
    if (link_to(broker, controller) == NULL && cluster_link(broker, controller) != NULL) {
        /* With an older controller, being in contact has to suffice. */
        return loop_now_ns(broker->loop);
    }
    return lease_grant_of(broker, controller).asked_ns;
}

bool lease_granted_since(const struct broker *broker, uint64_t since_ns)
{
    if (meta_is_controller(broker->meta)) {
        return lease_majority_ns(broker) > since_ns;
    }
    struct lease_grant by = lease_grant_of(broker, meta_controller(broker->meta));
    return by.asked_ns > since_ns && by.index <= (int64_t)image_index(meta_image(broker->meta));
}
