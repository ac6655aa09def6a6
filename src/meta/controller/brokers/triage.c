/* The comparison of vitals: triage.h has the rules. */
#include "triage.h"

/* The delays of a cluster, as they relate to one node. */
struct triage_view {
    uint32_t link_ms;   /* the worst of its links */
    uint32_t others_ms; /* the worst delay that does not involve it */
    bool has_broken_link;
    bool has_busy_peer; /* another node has written at least half as much */
};

static bool triage_has_node(const struct triage_node *nodes, size_t n, int32_t id)
{
    for (size_t i = 0; i < n; i++) {
        if (nodes[i].id == id) {
            return true;
        }
    }
    return false;
}

static struct triage_view triage_view_of(const struct triage_node *nodes, size_t n,
                                         const struct triage_node *node)
{
    struct triage_view view = { 0 };
    for (const struct triage_node *from = nodes; from < nodes + n; from++) {
        const struct vitals *v = &from->vitals;
        if (from != node) {
            view.others_ms = (uint32_t)max_u64(view.others_ms, max_u64(v->disk_ms, v->loop_ms));
            view.has_busy_peer |= v->written_kb >= node->vitals.written_kb / 2;
        }
        for (const struct vitals_link *link = v->links; link < v->links + countof(v->links);
             link++) {
            if (link->delay_ms == 0 || !triage_has_node(nodes, n, link->peer)) {
                continue;
            }
            if (from == node || link->peer == node->id) {
                view.link_ms = (uint32_t)max_u64(view.link_ms, link->delay_ms);
                view.has_broken_link |= link->is_broken;
            } else {
                view.others_ms = (uint32_t)max_u64(view.others_ms, link->delay_ms);
            }
        }
    }
    return view;
}

/* A stalled process also delays its writes and its links, and a slow disk delays replication. So
 * the node's own delays come first, unless they are far too short to explain a broken link. A disk
 * that writes far more than the others is merely busy. A link tells nothing about its ends unless
 * there is a third node. */
static enum impairment triage_node(const struct triage_node *nodes, size_t n,
                                   const struct triage_node *node, uint32_t slow_ms)
{
    const struct triage_view view = triage_view_of(nodes, n, node);
    const struct vitals *v = &node->vitals;
    uint64_t far_ms = (uint64_t)view.others_ms * TRIAGE_FACTOR;
    uint64_t limit_ms = slow_ms > 0 ? max_u64(far_ms, slow_ms) : UINT64_MAX;
    bool has_broken_link = n > 2 && view.has_broken_link && view.link_ms >= far_ms;
    if (has_broken_link && view.link_ms >= max_u64(v->disk_ms, v->loop_ms) * TRIAGE_FACTOR) {
        return IMPAIRMENT_BROKEN_LINK;
    }
    if (n > 1 && v->loop_ms >= limit_ms && v->loop_ms >= v->disk_ms / 2) {
        return IMPAIRMENT_SLOW_PROCESSOR;
    }
    if (v->disk_ms >= limit_ms && view.has_busy_peer) {
        return IMPAIRMENT_SLOW_DISK;
    }
    if (has_broken_link) {
        return IMPAIRMENT_BROKEN_LINK;
    }
    return n > 2 && view.link_ms >= limit_ms && v->disk_ms < limit_ms ? IMPAIRMENT_SLOW_LINK
                                                                      : IMPAIRMENT_NONE;
}

static bool triage_is_own(enum impairment impairment)
{
    return impairment == IMPAIRMENT_SLOW_DISK || impairment == IMPAIRMENT_SLOW_PROCESSOR;
}

struct triage_verdict triage_delays(const struct triage_node *nodes, size_t n, uint32_t slow_ms)
{
    struct triage_verdict verdict = { .culprit = -1 };
    uint64_t rank = 0;
    for (const struct triage_node *node = nodes; node < nodes + n; node++) {
        enum impairment impairment = triage_node(nodes, n, node, slow_ms);
        if (triage_is_own(impairment)) {
            return (struct triage_verdict){ node->id, impairment };
        }
        if (impairment != IMPAIRMENT_NONE && (verdict.culprit < 0 || node->rank >= rank)) {
            verdict = (struct triage_verdict){ node->id, impairment };
            rank = node->rank;
        }
    }
    return verdict;
}

bool triage_is_full(const struct triage_node *nodes, size_t n, enum vitals_room room,
                    bool is_set_aside)
{
    bool any_has_room = false;
    for (size_t i = 0; i < n; i++) {
        any_has_room |= nodes[i].vitals.room == VITALS_ROOM_AMPLE;
    }
    return room >= VITALS_ROOM_NONE ? any_has_room || is_set_aside
                                    : room == VITALS_ROOM_SCARCE && any_has_room && is_set_aside;
}
