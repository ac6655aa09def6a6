/* This node's vitals.
 *
 * A timer samples the disks and the links, and its own lateness shows a stalled process. Nothing is
 * measured on the path of a request. A link is judged by the round trips of lease requests, and by
 * how long the peer has left a request, a dial or replicated records without a response.
 *
 * What can go wrong: this process was paused, and the responses are waiting in its sockets. So a
 * wait counts only from the end of the last pause. */
#include "internal.h"

#include <chronik/io/process.h>
#include <chronik/meta/impairment.h>
#include <chronik/replica/feed.h>
#include <errno.h>

enum {
    VITALS_SAMPLE_MS = 130,       /* shares no short period with CPU quotas of 100 ms */
    VITALS_ZONE_MS = 60,          /* a round trip to another zone, which counts as no delay */
    VITALS_SHORTAGE_MS = 1000,    /* a shortage of descriptors outlasts one that is freed */
    VITALS_FAILOVER_SESSIONS = 3, /* a silent node is replaced by then, or will not be */
};

static void vitals_peak_add(struct vitals_peak *peak, uint64_t ns)
{
    peak->current_ns = max_u64(peak->current_ns, ns);
}

static void vitals_peak_age(struct vitals_peak *peak)
{
    *peak = (struct vitals_peak){ .previous_ns = peak->current_ns };
}

static uint32_t vitals_ms(uint64_t ns)
{
    return (uint32_t)min_u64(ns / NS_PER_MS, UINT32_MAX);
}

static uint32_t vitals_peak_ms(const struct vitals_peak *peak)
{
    return vitals_ms(max_u64(peak->current_ns, peak->previous_ns));
}

/* ---- links ------------------------------------------------------------------------------------*/

static struct vitals_peer *vitals_find_peer(const struct vitals_meter *meter, int32_t id)
{
    for (size_t i = 0; i < meter->n_peers; i++) {
        if (meter->peers[i].id == id) {
            return &meter->peers[i];
        }
    }
    return NULL;
}

static void vitals_follow_brokers(struct broker *broker)
{
    struct vitals_meter *meter = &broker->vitals;
    const struct image *image = meta_image(broker->meta);
    size_t n_kept = 0;
    for (size_t i = 0; i < meter->n_peers; i++) {
        const struct image_broker *b = image_broker(image, meter->peers[i].id);
        if (b != NULL && !b->fenced && !b->stopping && b->epoch == meter->peers[i].epoch) {
            meter->peers[n_kept++] = meter->peers[i];
        }
    }
    meter->n_peers = n_kept;
    for (size_t i = 0; i < image_broker_count(image); i++) {
        const struct image_broker *b = image_broker_at(image, i);
        if (b->id != broker->node_id && !b->fenced && !b->stopping &&
            vitals_find_peer(meter, b->id) == NULL) {
            meter->peers =
                mem_grow(meter->peers, &meter->peers_cap, meter->n_peers + 1, sizeof *meter->peers);
            meter->peers[meter->n_peers++] =
                (struct vitals_peer){ .id = b->id, .epoch = b->epoch, .distance_ns = UINT64_MAX };
        }
    }
}

void vitals_note_request(struct broker *broker, int32_t voter)
{
    struct vitals_peer *peer = vitals_find_peer(&broker->vitals, voter);
    if (peer != NULL && peer->asked_ns == 0) {
        peer->asked_ns = loop_now_ns(broker->loop);
    }
}

void vitals_note_answer(struct broker *broker, int32_t voter, uint64_t asked_ns)
{
    struct vitals_peer *peer = vitals_find_peer(&broker->vitals, voter);
    if (peer != NULL) {
        uint64_t trip_ns = loop_now_ns(broker->loop) - asked_ns;
        peer->distance_ns = min_u64(peer->distance_ns, trip_ns);
        uint64_t allowed_ns = max_u64(peer->distance_ns, VITALS_ZONE_MS * NS_PER_MS);
        vitals_peak_add(&peer->delay, trip_ns - min_u64(trip_ns, allowed_ns));
        peer->asked_ns = 0;
    }
}

/* Returns how long the peer has kept this node waiting. A wait of less than half a session may be
 * the peer's distance or a large frame, and counts as 0. */
static uint64_t vitals_waited_ns(struct broker *broker, struct vitals_peer *peer)
{
    uint64_t now_ns = loop_now_ns(broker->loop), since_ns = now_ns;
    const struct peer_link *fed = peers_accepted(broker->peers, peer->id, PEER_FETCH);
    if (!peers_lack_link(broker->peers, peer->id)) {
        peer->unconnected_ns = 0;
    } else if (peer->unconnected_ns == 0) {
        peer->unconnected_ns = now_ns;
    }
    if (!meta_votes(broker->meta, peer->id)) {
        peer->asked_ns = 0; /* it gets no further requests */
    }
    const uint64_t waits[] = { peer->asked_ns, peer->unconnected_ns,
                               fed != NULL ? feed_waits_since_ns(link_owner(fed)) : 0 };
    for (size_t i = 0; i < countof(waits); i++) {
        since_ns = waits[i] != 0 ? min_u64(since_ns, waits[i]) : since_ns;
    }
    uint64_t waited_ns = now_ns - max_u64(since_ns, broker->vitals.resumed_ns);
    return waited_ns >= fencing_session_ns(broker) / 2 ? waited_ns : 0;
}

static void vitals_rank_links(struct broker *broker, struct vitals *vitals)
{
    for (size_t i = 0; i < broker->vitals.n_peers && broker->peers != NULL; i++) {
        struct vitals_peer *peer = &broker->vitals.peers[i];
        uint64_t waited_ns = vitals_waited_ns(broker, peer);
        if (waited_ns > 0 && waited_ns < VITALS_FAILOVER_SESSIONS * fencing_session_ns(broker)) {
            broker->replicas.silent_node = peer->id;
            broker->replicas.silent_until_ns =
                loop_now_ns(broker->loop) + 2 * VITALS_SAMPLE_MS * NS_PER_MS;
        }
        const struct vitals_link link = {
            .peer = peer->id,
            .delay_ms = (uint32_t)max_u64(vitals_peak_ms(&peer->delay), vitals_ms(waited_ns)),
            .is_broken = waited_ns >= fencing_session_ns(broker),
        };
        if (link.delay_ms > vitals->links[0].delay_ms) {
            vitals->links[1] = vitals->links[0];
            vitals->links[0] = link;
        } else if (link.delay_ms > vitals->links[1].delay_ms) {
            vitals->links[1] = link;
        }
    }
}

/* ---- disks ------------------------------------------------------------------------------------*/

/* Returns the bytes that all stores have appended. A full directory without records, whose replicas
 * have moved to other directories, impairs nothing. */
static uint64_t vitals_sample_disks(struct broker *broker, struct vitals *vitals)
{
    uint64_t appended = 0;
    for (size_t i = 0; i < broker->stores.n; i++) {
        struct store *store = broker->stores.items[i];
        appended += store_appended_bytes(store);
        if (store_is_offline(store) || (broker->stores.n > 1 && !store_has_records(store))) {
            continue;
        }
        enum vitals_room room = store_writable(store) == -ENOSPC ? VITALS_ROOM_NONE
                                : store_is_nearly_full(store)    ? VITALS_ROOM_SCARCE
                                                                 : VITALS_ROOM_AMPLE;
        vitals->room = room > vitals->room ? room : vitals->room;
        if (broker->replicas.catch_up.has_been_done) { /* else the disk is busy with the backlog */
            vitals_peak_add(&broker->vitals.disk, store_write_pending_ns(store));
        }
    }
    return appended;
}

/* ---- sampling ---------------------------------------------------------------------------------*/

static void vitals_schedule(struct broker *broker)
{
    broker->vitals.due_ns = loop_now_ns(broker->loop) + VITALS_SAMPLE_MS * NS_PER_MS;
    timer_set_at(&broker->vitals.timer, broker->vitals.due_ns);
}

static void vitals_sample(struct timer *timer)
{
    struct broker *broker = container_of(timer, struct broker, vitals.timer);
    struct vitals_meter *meter = &broker->vitals;
    struct vitals vitals = { 0 };
    uint64_t now_ns = loop_now_ns(broker->loop), late_ns = now_ns - min_u64(now_ns, meter->due_ns);
    if (late_ns >= fencing_session_ns(broker) / 3) {
        meter->resumed_ns = now_ns;
    }
    vitals_peak_add(&meter->loop, late_ns);
    vitals_follow_brokers(broker);
    vitals_rank_links(broker, &vitals);
    uint64_t appended = vitals_sample_disks(broker, &vitals);
    if (process_lacks_descriptors()) {
        meter->short_until_ns = now_ns + VITALS_SHORTAGE_MS * NS_PER_MS;
    }
    vitals.room = now_ns < meter->short_until_ns ? VITALS_ROOM_NO_DESCRIPTORS : vitals.room;
    vitals.disk_ms = vitals_peak_ms(&meter->disk);
    vitals.loop_ms = vitals_peak_ms(&meter->loop);
    vitals.written_kb = (uint32_t)min_u64((appended - meter->appended[1]) / 1000, UINT32_MAX);
    meta_note_vitals(broker->meta, &vitals);

    if (now_ns - meter->second_ns >= NS_PER_S) {
        meter->second_ns = now_ns;
        meter->appended[1] = meter->appended[0];
        meter->appended[0] = appended;
        vitals_peak_age(&meter->disk);
        vitals_peak_age(&meter->loop);
        for (size_t i = 0; i < meter->n_peers; i++) {
            vitals_peak_age(&meter->peers[i].delay);
        }
    }
    vitals_schedule(broker);
}

void vitals_init(struct broker *broker)
{
    timer_init(&broker->vitals.timer, broker->loop, vitals_sample);
}

void vitals_start(struct broker *broker)
{
    if (!timer_is_set(&broker->vitals.timer)) {
        vitals_schedule(broker);
    }
}

void vitals_stop(struct broker *broker)
{
    struct vitals_meter *meter = &broker->vitals;
    timer_cancel(&meter->timer);
    free(meter->peers);
    meter->peers = NULL;
    meter->n_peers = meter->peers_cap = 0;
}
