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
#include <chronik/storage/stats.h>
#include <chronik/storage/grace.h>

enum {
    VITALS_SAMPLE_MS = 130,       /* shares no short period with CPU quotas of 100 ms */
    VITALS_ZONE_MS = 60,          /* a round trip to another zone, which counts as no delay */
    VITALS_SHORTAGE_MS = 1000,    /* a shortage of descriptors outlasts one that is freed */
    VITALS_FAILOVER_SESSIONS = 3, /* a silent node is replaced by then, or will not be */
    VITALS_SPACE_REPORT_S = 5,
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
        peer->answered_ns = loop_now_ns(broker->loop);
    }
}

bool vitals_finds_silent(const struct broker *broker, const struct image_broker *fenced)
{
    const struct vitals_peer *peer = vitals_find_peer(&broker->vitals, fenced->id);
    bool answers = peer != NULL && peer->answered_ns != 0 &&
                   loop_now_ns(broker->loop) < peer->answered_ns + fencing_session_ns(broker) / 2;
    return fenced->id != broker->node_id && !fenced->stopping && !answers &&
           broker->peers != NULL && !peers_has_hung_up(broker->peers, fenced->id);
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

/* A leader that waits for a report would otherwise take a saturated link or disk for a broken link,
 * and a node with a broken link holds no producer back. */
static void vitals_confirm_delays(struct broker *broker)
{
    const uint64_t sample_ns = VITALS_SAMPLE_MS * NS_PER_MS;
    bool has_slow_write = false;
    for (size_t i = 0; i < broker->stores.n; i++) {
        has_slow_write |= store_write_pending_ns(broker->stores.items[i]) >= sample_ns;
    }
    for (size_t i = 0; i < broker->vitals.n_peers && broker->peers != NULL; i++) {
        int32_t id = broker->vitals.peers[i].id;
        const struct peer_link *link = peers_link(broker->peers, id, PEER_FETCH);
        bool is_receiving =
            link != NULL && link_is_receiving(link, broker->vitals.due_ns - sample_ns);
        if (is_receiving || has_slow_write) {
            fetcher_confirm_delay(&broker->replicas, id, is_receiving);
        }
    }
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
        enum vitals_room room = store_stays_full(store)       ? VITALS_ROOM_NONE
                                : store_is_nearly_full(store) ? VITALS_ROOM_SCARCE
                                                              : VITALS_ROOM_AMPLE;
        vitals->room = room > vitals->room ? room : vitals->room;
        if (broker->replicas.catch_up.has_been_done) { /* else the disk is busy with the backlog */
            vitals_peak_add(&broker->vitals.disk, store_write_pending_ns(store));
        }
    }
    return appended;
}

/* The controller uses the disk usage to decide which replicas may move here. */
static void vitals_report_space(struct broker *broker, uint64_t now)
{
    if (now - broker->vitals.space_reported_ns < VITALS_SPACE_REPORT_S * NS_PER_S) {
        return;
    }
    struct store_space space = stores_space(&broker->stores);
    const struct disk_space disk = { .total = space.total, .available = space.available };
    meta_note_disk(broker->meta, &disk, stores_visible_bytes(&broker->stores));
    broker->vitals.space_reported_ns = now;
}

bool vitals_find_hanging_disks(struct broker *broker)
{
    uint64_t limit_ns = fencing_hang_ns(broker);
    bool hangs = meta_write_pending_ns(broker->meta) > limit_ns;
    for (size_t i = 0; i < broker->stores.n; i++) {
        const struct store *store = broker->stores.items[i];
        bool is_late = store_write_stalled_ns(store) > limit_ns;
        bool is_vital = directory_is_vital(broker, store);
        hangs = hangs || (is_late && is_vital);
        log_dirs_set_hanging(&broker->replicas, i, is_late && !is_vital);
    }
    return hangs;
}

/* ---- the verdict ------------------------------------------------------------------------------*/

void vitals_follow_impairment(struct broker *broker, const struct image_broker *self)
{
    enum impairment impairment = (enum impairment)self->impairment;
    if (self->impairment != IMPAIRMENT_NONE && !broker->replicas.facts.is_set_aside) {
        struct arena arena = { 0 };
        broker->vitals.n_set_aside++;
        diag_warn(
            broker->diag, DIAG_BROKER,
            "[%s] this node is set aside, because %s; other nodes take over its partitions; %s",
            problem_info(PROBLEM_NODE_IMPAIRED)->id, impairment_cause(impairment),
            impairment_advice(impairment, self->id, &arena).text.data);
        arena_release(&arena);
    } else if (self->impairment == IMPAIRMENT_NONE && broker->replicas.facts.is_set_aside &&
               !self->fenced) {
        diag_info(broker->diag, DIAG_BROKER,
                  "this node is no longer set aside, and may rejoin the ISRs");
    }
    broker->replicas.facts.is_set_aside = self->impairment != IMPAIRMENT_NONE;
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
    vitals_confirm_delays(broker);
    vitals_rank_links(broker, &vitals);
    uint64_t appended = vitals_sample_disks(broker, &vitals);
    vitals_report_space(broker, now_ns);
    if (process_lacks_descriptors()) {
        meter->short_until_ns = now_ns + VITALS_SHORTAGE_MS * NS_PER_MS;
    }
    vitals.room = now_ns < meter->short_until_ns ? VITALS_ROOM_NO_DESCRIPTORS : vitals.room;
    vitals.disk_ms = vitals_peak_ms(&meter->disk);
    vitals.loop_ms = vitals_peak_ms(&meter->loop);
    vitals.written_kb = (uint32_t)min_u64((appended - meter->appended[1]) / 1000, UINT32_MAX);
    vitals.saturated_peer = trailing_find_saturated(&broker->replicas);
    vitals.has_saturated_peer = vitals.saturated_peer >= 0;
    const struct issuer *keyless = readiness_find_keyless(broker);
    /* Logins wait for the first download, which may take a session. */
    vitals.lacks_keys =
        keyless != NULL && (issuer_status(keyless).problem != NULL ||
                            now_ns >= broker->started_ns + fencing_session_ns(broker));
    vitals.omits_keys = true;
    for (unsigned i = 0; i < broker->options->n_listeners; i++) {
        vitals.omits_keys &= broker->login_rules[i].issuer == NULL;
    }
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
        vitals_report_space(broker, loop_now_ns(broker->loop));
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
