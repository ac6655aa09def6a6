/* Leases (docs/develop/durability.md, "Leases").
 *
 * Six times a session each node sends a request to the other voters. A voter confirms the node that
 * it knows as the controller. A later controller is elected after the request that a majority has
 * confirmed, and then waits a session before it fences a silent node. So the controller can grant
 * leases, also to itself, until a session after that request, and until the requester's own session
 * ends. A lease therefore outlasts the controller that has granted it.
 *
 * The requester counts the duration from its request, since the answer may have waited in a socket.
 * A grant takes effect when the requester has applied the metadata up to the grant's index. The
 * frames also carry each node's time (chronik/replica/trusted_clock.h).
 *
 * A lease has to cover two round trips and two intervals between requests: the controller's and the
 * requester's. So the intervals shrink while answers or metadata are late, and requests overlap.
 *
 *   0 kind      uint8    16 request, 17 grant or confirmation, 18 denial
 *   1 asked     uint64   time of the request, by the requester's clock
 *   9 time      int64    ms since 1970; negative if the sender distrusts its clock
 *  17 index     int64    of the sender's metadata
 *  25 duration  uint64   ns; 0 in a confirmation
 *
 * Frames of older releases end before the duration or before the index, and their leases last two
 * thirds of a session. The frames use the metadata's links (PEER_META), whose own frames begin with
 * lower numbers. A node below LEVEL_OF_LEASES would close the link, so it gets no requests. */

#include <errno.h>

#include "internal.h"

#include <chronik/meta/features.h>

enum { LEASE_REQUEST = LEASE_FRAMES, LEASE_GRANT, LEASE_DENY, LEASE_FRAMES_END };
enum { LEASE_INDEX_AT = 17, LEASE_DURATION_AT = 25, LEASE_FRAME_BYTES = 33 };
enum {
    LEASE_RENEWALS = 6, /* per session */
    LEASE_HURRIED_RENEWALS = 48,
    LEASE_HURRY_SESSIONS = 4,
    LEASE_DRIFT_PART = 16, /* this part of a session is left for clocks of different rates */
    LEASE_RETRY_MS = 4,    /* the first interval after an event; it doubles */
    LEASE_POLL_MS = 10,
};

struct lease_frame {
    uint8_t kind;
    uint64_t asked_ns, duration_ns;
    int64_t index;
    bool is_old; /* the sender's release has no durations */
};

static int64_t lease_applied_index(const struct broker *broker)
{
    return (int64_t)image_index(meta_image(broker->meta));
}

static uint64_t lease_old_duration_ns(const struct broker *broker)
{
    return fencing_session_ns(broker) * 2 / 3;
}

static bool lease_is_running(const struct broker *broker)
{
    return !broker->lease.is_stopped && broker->meta != NULL && !broker->membership.disconnecting;
}

static uint64_t lease_normal_interval_ns(const struct broker *broker)
{
    return fencing_session_ns(broker) / LEASE_RENEWALS;
}

static void lease_hurry(struct broker *broker)
{
    broker->lease.hurry_until_ns =
        loop_now_ns(broker->loop) + LEASE_HURRY_SESSIONS * fencing_session_ns(broker);
}

static void lease_send(struct broker *broker, struct peer_link *link, const struct lease_frame *f)
{
    struct chain frame = { 0 };
    uint8_t *to = chain_reserve(&frame, LEASE_FRAME_BYTES);
    to[0] = f->kind;
    store_be64(to + 1, f->asked_ns);
    store_be64(to + 9, (uint64_t)trusted_clock_report(&broker->retention.clock));
    store_be64(to + LEASE_INDEX_AT, (uint64_t)f->index);
    store_be64(to + LEASE_DURATION_AT, f->duration_ns);
    link_send(link, &frame);
}

/* ---- granting ---------------------------------------------------------------------------------*/

/* Returns the slot for the node's confirmation. A full table gives up its oldest entry, since
 * former voters are no longer asked. Forgetting a confirmation can only shorten leases. */
static struct lease_confirmation *lease_slot(struct lease *lease, int32_t node)
{
    _Static_assert(countof(lease->confirmations) >= META_VOTERS_MAX, "every voter needs a slot");
    struct lease_confirmation *all = lease->confirmations, *oldest = all;
    for (unsigned i = 0; i < lease->n_confirmations; i++) {
        if (all[i].node == node) {
            return &all[i];
        }
        oldest = all[i].asked_ns < oldest->asked_ns ? &all[i] : oldest;
    }
    return lease->n_confirmations < countof(lease->confirmations) ? &all[lease->n_confirmations++]
                                                                  : oldest;
}

static uint64_t lease_confirmed_ns(const struct broker *broker, const struct meta_quorum_voter *by)
{
    if (by->id == broker->node_id) {
        return loop_now_ns(broker->loop);
    }
    for (unsigned i = 0; i < broker->lease.n_confirmations && !by->lost; i++) {
        if (broker->lease.confirmations[i].node == by->id) {
            return broker->lease.confirmations[i].asked_ns;
        }
    }
    return 0;
}

/* Returns the time of the latest request that a majority of the voters has confirmed, or 0. */
static uint64_t lease_majority_ns(const struct broker *broker)
{
    struct meta_quorum quorum;
    uint64_t latest = 0;
    meta_quorum(broker->meta, &quorum);
    for (unsigned i = 0; i < quorum.n_voters; i++) {
        uint64_t asked_ns = lease_confirmed_ns(broker, &quorum.voters[i]);
        unsigned n = 0;
        for (unsigned k = 0; k < quorum.n_voters; k++) {
            n += lease_confirmed_ns(broker, &quorum.voters[k]) >= asked_ns;
        }
        latest = 2 * n > quorum.n_voters ? max_u64(latest, asked_ns) : latest;
    }
    return latest;
}

/* Limits this controller's promise to what later controllers keep as well. */
static struct meta_promise lease_offer(const struct broker *broker, int32_t node,
                                       const struct uuid *incarnation)
{
    struct meta_promise offer = meta_promise_to(broker->meta, node, incarnation);
    uint64_t session_ns = fencing_session_ns(broker);
    uint64_t confirmed_ns = offer.until_ns != 0 ? lease_majority_ns(broker) : 0;
    uint64_t end_ns = min_u64(offer.until_ns, confirmed_ns + session_ns);
    offer.until_ns = confirmed_ns != 0 ? end_ns - session_ns / LEASE_DRIFT_PART : 0;
    return offer;
}

/* A requester of an older release heeds neither the duration nor the index of a grant. */
static bool lease_suits_old_release(const struct broker *broker, int32_t node, int64_t applied,
                                    uint64_t duration_ns)
{
    const struct image_broker *known = image_broker(meta_image(broker->meta), node);
    return known != NULL && !known->fenced && applied >= broker->lease.previous_index &&
           duration_ns >= lease_old_duration_ns(broker);
}

static void lease_answer(struct broker *broker, const struct peer_link *from,
                         const struct lease_frame *request)
{
    int32_t node = link_peer(from);
    struct peer_link *link = cluster_link(broker, node);
    if (link == NULL || !uuid_equal(link_incarnation(link), link_incarnation(from))) {
        return; /* the time of the request means nothing to another process */
    }
    if (meta_is_controller(broker->meta) && request->index < broker->lease.previous_index) {
        lease_hurry(broker);
    }
    struct meta_promise offer = lease_offer(broker, node, link_incarnation(from));
    uint64_t duration_ns = offer.until_ns - min_u64(offer.until_ns, loop_now_ns(broker->loop));
    bool grants = request->is_old
                      ? lease_suits_old_release(broker, node, request->index, duration_ns)
                      : duration_ns > 0;
    const struct lease_frame answer = {
        .kind = grants || meta_controller(broker->meta) == node ? LEASE_GRANT : LEASE_DENY,
        .asked_ns = request->asked_ns,
        .duration_ns = duration_ns,
        .index = offer.index,
    };
    lease_send(broker, link, &answer);
}

/* ---- holding ----------------------------------------------------------------------------------*/

/* A full list gives up its newest grant, because the older grants take effect sooner. */
static void lease_add_grant(struct lease *lease, struct meta_promise grant)
{
    lease->n_pending += lease->n_pending < countof(lease->pending);
    lease->pending[lease->n_pending - 1] = grant;
}

/* Nothing is committed without a sole voter, so its lease has no end, even if its disk is full. */
static void lease_update(struct broker *broker)
{
    struct lease *lease = &broker->lease;
    struct meta_quorum quorum;
    unsigned n_kept = 0;
    for (unsigned i = 0; i < lease->n_pending; i++) {
        if (lease->pending[i].index <= lease_applied_index(broker)) {
            lease->granted_ns = max_u64(lease->granted_ns, lease->pending[i].until_ns);
        } else if (lease->pending[i].until_ns > loop_now_ns(broker->loop)) {
            lease->pending[n_kept++] = lease->pending[i];
        }
    }
    lease->n_pending = n_kept;
    if (n_kept > 0) {
        timer_set_in(&lease->poll, LEASE_POLL_MS * NS_PER_MS);
    }
    meta_quorum(broker->meta, &quorum);
    bool is_sole = quorum.n_voters == 1 && quorum.voters[0].id == broker->node_id &&
                   quorum.leader == broker->node_id;
    lease->until_ns = is_sole ? UINT64_MAX : lease->granted_ns;
    fencing_update(broker);
}

static void lease_poll(struct timer *timer)
{
    struct broker *broker = container_of(timer, struct broker, lease.poll);
    if (lease_is_running(broker)) {
        lease_update(broker);
    }
}

static void lease_grant_to_self(struct broker *broker)
{
    if (meta_is_controller(broker->meta)) {
        lease_add_grant(&broker->lease, lease_offer(broker, broker->node_id, &broker->incarnation));
    }
}

static void lease_take_answer(struct broker *broker, int32_t node, const struct lease_frame *answer)
{
    struct lease *lease = &broker->lease;
    if (loop_now_ns(broker->loop) - answer->asked_ns > lease_normal_interval_ns(broker)) {
        lease_hurry(broker);
    }
    if (node == meta_controller(broker->meta)) {
        uint64_t duration_ns = answer->is_old ? lease_old_duration_ns(broker) : answer->duration_ns;
        lease->controller_index = answer->index;
        if (answer->kind == LEASE_GRANT) {
            lease_add_grant(lease,
                            (struct meta_promise){ answer->asked_ns + duration_ns, answer->index });
        }
    } else if (answer->kind == LEASE_GRANT && answer->duration_ns == 0) {
        *lease_slot(lease, node) = (struct lease_confirmation){ node, answer->asked_ns };
        lease_grant_to_self(broker);
    } else if (meta_is_controller(broker->meta)) {
        /* After this node has stalled, a voter confirms it only once a heartbeat has arrived. */
        lease_hurry(broker);
    }
}

int lease_receive(struct broker *broker, const struct peer_link *link, struct bytes frame)
{
    if (frame.len < LEASE_INDEX_AT || frame.data[0] >= LEASE_FRAMES_END) {
        return -EBADMSG;
    }
    bool is_old = frame.len < LEASE_FRAME_BYTES;
    const struct lease_frame f = {
        .kind = frame.data[0],
        .asked_ns = load_be64(frame.data + 1),
        .index = frame.len >= LEASE_DURATION_AT ? (int64_t)load_be64(frame.data + LEASE_INDEX_AT)
                                                : lease_applied_index(broker),
        .duration_ns = is_old ? 0 : load_be64(frame.data + LEASE_DURATION_AT),
        .is_old = is_old,
    };
    trusted_clock_update_peer(&broker->retention.clock, link_peer(link),
                              (int64_t)load_be64(frame.data + 9));
    if (f.kind == LEASE_REQUEST) {
        lease_answer(broker, link, &f);
    } else if (lease_is_running(broker) && f.asked_ns >= broker->lease.revoked_ns &&
               f.asked_ns <= loop_now_ns(broker->loop)) {
        vitals_note_answer(broker, link_peer(link), f.asked_ns);
        lease_take_answer(broker, link_peer(link), &f);
        lease_update(broker);
    }
    return 0;
}

bool lease_awaits_metadata(const struct broker *broker)
{
    return loop_now_ns(broker->loop) >= broker->lease.until_ns &&
           lease_applied_index(broker) < broker->lease.controller_index;
}

/* ---- renewing ---------------------------------------------------------------------------------*/

static void lease_request(struct broker *broker, int32_t voter)
{
    struct peer_link *link = broker->peers != NULL ? cluster_link(broker, voter) : NULL;
    struct lease_frame f = { .kind = LEASE_REQUEST,
                             .asked_ns = loop_now_ns(broker->loop),
                             .index = lease_applied_index(broker) };
    if (link != NULL && link_level(link) >= LEVEL_OF_LEASES) {
        lease_send(broker, link, &f);
        vitals_note_request(broker, voter);
    } else if (link != NULL && !broker->fencing.no_controller) {
        f.kind = LEASE_GRANT; /* with a release that has no leases, contact has to suffice */
        f.is_old = true;
        lease_take_answer(broker, voter, &f);
    }
}

static void lease_round(struct timer *timer)
{
    struct broker *broker = container_of(timer, struct broker, lease.renewal);
    struct lease *lease = &broker->lease;
    struct meta_quorum quorum;
    if (!lease_is_running(broker)) {
        return;
    }
    meta_quorum(broker->meta, &quorum);
    uint64_t now = loop_now_ns(broker->loop);
    if (now - lease->renewal_ns >= lease_normal_interval_ns(broker)) {
        lease->renewal_ns = now;
        lease->previous_index = lease->renewal_index;
        lease->renewal_index = lease_applied_index(broker);
        if (lease->n_pending > 0) {
            lease_hurry(broker);
        }
    }
    for (unsigned i = 0; i < quorum.n_voters; i++) {
        if (quorum.voters[i].id != broker->node_id && !quorum.voters[i].lost) {
            lease_request(broker, quorum.voters[i].id);
        }
    }
    lease_grant_to_self(broker);
    lease_update(broker);
    if (cluster_has_others(broker) || lease->until_ns != UINT64_MAX) {
        unsigned renewals = now < lease->hurry_until_ns ? LEASE_HURRIED_RENEWALS : LEASE_RENEWALS;
        lease->interval_ns = min_u64(lease->interval_ns, fencing_session_ns(broker) / renewals);
        timer_set_in(timer, lease->interval_ns);
        lease->interval_ns *= 2;
    }
}

void lease_renew(struct broker *broker)
{
    broker->lease.interval_ns = LEASE_RETRY_MS * NS_PER_MS;
    lease_round(&broker->lease.renewal);
}

void lease_revoke(struct broker *broker)
{
    struct lease *lease = &broker->lease;
    lease->revoked_ns = loop_now_ns(broker->loop);
    lease->granted_ns = 0;
    lease->n_pending = lease->n_confirmations = 0;
    lease_renew(broker);
}

void lease_init(struct broker *broker)
{
    timer_init(&broker->lease.renewal, broker->loop, lease_round);
    timer_init(&broker->lease.poll, broker->loop, lease_poll);
}

void lease_stop(struct broker *broker)
{
    broker->lease.is_stopped = true;
    timer_cancel(&broker->lease.renewal);
    timer_cancel(&broker->lease.poll);
}
