/* The watch over the nodes: controller_watch.h has the rules.
 *
 * What can go wrong: a node that has died also looks like a node with broken links. So a link
 * counts as broken only while its culprit reports, and a silent node is left to fencing. Reports
 * about a node that has just been unfenced may stem from its outage, and are ignored. */
#include "meta/controller/controller.h"

#include "triage.h"

#include <chronik/base/backoff.h>
#include <chronik/io/timer.h>

static void watch_adopt_verdict(struct node_watch *w, const struct image_broker *b)
{
    w->is_keyless = b->impairment == IMPAIRMENT_NO_KEYS;
    w->impairment = w->is_keyless ? IMPAIRMENT_NONE : (enum impairment)b->impairment;
}

static int8_t watch_verdict(const struct node_watch *w)
{
    return (int8_t)(w->is_keyless ? IMPAIRMENT_NO_KEYS : w->impairment);
}

static void watch_begin(struct node_watch *w, const struct image_broker *b)
{
    watch_adopt_verdict(w, b);
    w->is_begun = true;
    w->suspicion_ms = w->impairment > IMPAIRMENT_FULL_DISK ? WATCH_PERSIST_MS : 0;
    w->served_epoch = -1;
}

bool watch_holds_producers_back(const struct controller *c, const struct node_watch *w)
{
    return c->now_ns < w->saturated_until_ns && w->suspicion_ms > 0 && w->serves_since_ns != 0 &&
           w->impairment == IMPAIRMENT_NONE;
}

/* ---- probation --------------------------------------------------------------------------------*/

static uint64_t watch_probation_ns(const struct controller *c, unsigned n_outages)
{
    struct config_layers layers = controller_layers(c);
    uint64_t delay_ns = ms_to_ns(config_number(&layers, SETTING_CHRONIK_LEADER_REBALANCE_DELAY_MS));
    return n_outages < 2 ? 0
                         : backoff_delay(delay_ns * WATCH_PROBATION_DELAYS, n_outages - 2,
                                         delay_ns * WATCH_PROBATION_DELAYS_MAX);
}

/* Returns true if the node's probation has ended. A clean restart is no outage. */
static bool watch_follow_outages(struct controller *c, struct controller_node *node,
                                 const struct image_broker *b)
{
    struct node_watch *w = &node->watch;
    bool has_restarted = w->served_epoch != b->epoch, was_on_probation = w->is_on_probation;
    if (!broker_usable(c->image, b->id)) {
        w->serves_since_ns = w->well_since_ns = 0;
        return false;
    }
    w->saturated_until_ns = has_restarted ? 0 : w->saturated_until_ns;
    if (w->serves_since_ns == 0 || has_restarted) {
        w->serves_since_ns = c->now_ns;
        w->well_since_ns = 0;
    }
    if (b->impairment != IMPAIRMENT_NONE) {
        w->well_since_ns = 0;
    } else if (w->well_since_ns == 0) {
        bool is_clean = has_restarted && uuid_equal(&node->clean_incarnation, &b->incarnation);
        w->n_outages += w->served_epoch >= 0 && !is_clean;
        w->well_since_ns = c->now_ns;
        c->balance.is_wanted |= w->served_epoch >= 0; /* it may never have left an ISR */
    } else if (c->now_ns > w->well_since_ns + WATCH_FORGIVE_S * NS_PER_S) {
        w->n_outages = 0;
    }
    w->served_epoch = b->epoch;
    w->is_on_probation = c->now_ns < w->saturated_until_ns ||
                         (w->well_since_ns != 0 &&
                          c->now_ns < w->well_since_ns + watch_probation_ns(c, w->n_outages));
    return was_on_probation && !w->is_on_probation && w->well_since_ns != 0;
}

/* ---- impairments ------------------------------------------------------------------------------*/

static bool watch_is_recent(const struct controller *c, const struct node_watch *w, uint64_t ns)
{
    return w->reported_ns != 0 && c->now_ns <= w->reported_ns + ns;
}

/* Of the two ends of a link, the choice stays with the suspected end, and avoids the controller. */
static size_t watch_gather(const struct controller *c, uint64_t session_ns,
                           struct triage_node *nodes)
{
    size_t n = 0;
    for (size_t i = 0; i < image_broker_count(c->image); i++) {
        const struct controller_node *node =
            controller_find_node(c, image_broker_at(c->image, i)->id);
        const struct node_watch *w = node != NULL ? &node->watch : NULL;
        if (w != NULL && w->serves_since_ns != 0 && c->now_ns >= w->serves_since_ns + session_ns) {
            nodes[n++] = (struct triage_node){
                .id = node->id,
                .vitals = watch_is_recent(c, w, session_ns)
                              ? w->vitals
                              : (struct vitals){ .room = VITALS_ROOM_SCARCE },
                .rank = 2 * (uint64_t)w->suspicion_ms + (node->id != c->node_id),
            };
        }
    }
    return n;
}

/* Returns the impairment that the node's delays amount to. */
static enum impairment watch_suspect(const struct controller *c, struct controller_node *node,
                                     struct triage_verdict verdict, uint64_t session_ns)
{
    struct node_watch *w = &node->watch;
    uint64_t passed_ms = min_u64(c->now_ns - c->watch.judged_ns, session_ns) / NS_PER_MS;
    enum impairment before = w->impairment > IMPAIRMENT_FULL_DISK ? w->impairment : IMPAIRMENT_NONE;
    if (verdict.culprit != node->id) {
        w->suspicion_ms -= (uint32_t)min_u64(w->suspicion_ms, passed_ms);
        return w->suspicion_ms > 0 ? before : IMPAIRMENT_NONE;
    }
    bool is_urgent =
        verdict.impairment == IMPAIRMENT_BROKEN_LINK && watch_is_recent(c, w, session_ns / 2);
    w->suspicion_ms = is_urgent ? WATCH_PERSIST_MS
                                : (uint32_t)min_u64(w->suspicion_ms + passed_ms, WATCH_PERSIST_MS);
    /* A broken link also shows as a slow link, and lets the node leave more ISRs. */
    bool keeps_cause = before != IMPAIRMENT_NONE && !is_urgent;
    return keeps_cause || w->suspicion_ms < WATCH_PERSIST_MS ? before : verdict.impairment;
}

/* The wait of a session lets the other nodes measure their disks, which may be as full. */
static bool watch_is_full(const struct controller *c, struct node_watch *w,
                          const struct triage_node *nodes, size_t n, uint64_t session_ns)
{
    bool was_full =
        w->impairment == IMPAIRMENT_FULL_DISK ||
        (w->impairment == IMPAIRMENT_NO_DESCRIPTORS && w->vitals.room >= VITALS_ROOM_NONE);
    if (!watch_is_recent(c, w, session_ns)) {
        return was_full;
    }
    if (!triage_is_full(nodes, n, w->vitals.room, was_full)) {
        w->full_since_ns = 0;
        return false;
    }
    w->full_since_ns = w->full_since_ns != 0 ? w->full_since_ns : c->now_ns;
    return was_full || c->now_ns >= w->full_since_ns + session_ns;
}

/* Returns true if the slow node is saturated, or has been so lately. */
static bool watch_follow_saturation(struct controller *c, struct controller_node *node,
                                    const struct triage_node *nodes, size_t n)
{
    bool is_saturated = c->now_ns < node->watch.saturated_until_ns;
    for (size_t i = 0; i < n; i++) {
        const struct vitals *v = &nodes[i].vitals;
        is_saturated |= v->has_saturated_peer && v->saturated_peer == node->id;
    }
    if (is_saturated) {
        node->watch.saturated_until_ns = c->now_ns + WATCH_EXCUSE_S * NS_PER_S;
    }
    return is_saturated;
}

/* Returns true if the node has become slow in place of another node. The delay then comes from the
 * load that it has inherited, and would follow that load to every node. */
static bool watch_delay_has_moved(struct controller *c, int32_t id)
{
    if (c->watch.slow_ns != 0 && c->watch.slow_node != id &&
        c->now_ns < c->watch.slow_ns + WATCH_SUCCESSION_S * NS_PER_S) {
        c->watch.excused_ns = c->now_ns + WATCH_EXCUSE_S * NS_PER_S;
        return true;
    }
    c->watch.slow_node = id;
    c->watch.slow_ns = c->now_ns;
    return false;
}

/* Returns true if every other broker serves all clients, and can write. */
static bool watch_others_are_well(const struct controller *c, int32_t id)
{
    for (size_t i = 0; i < image_broker_count(c->image); i++) {
        int32_t other = image_broker_at(c->image, i)->id;
        const struct controller_node *node = controller_find_node(c, other);
        if (other != id &&
            (node == NULL || !broker_usable(c->image, other) || node->watch.is_keyless ||
             !impairment_can_write(node->watch.impairment))) {
            return false;
        }
    }
    return true;
}

/* Beside another fault, the cluster needs a slow node more than it needs speed. */
static void watch_ignore_slowness(struct controller *c, struct triage_verdict verdict)
{
    for (struct controller_node *node = c->nodes; node < c->nodes + c->n_nodes; node++) {
        struct node_watch *w = &node->watch;
        bool is_slow = impairment_is_slowness(w->impairment);
        bool is_suspected = w->impairment == IMPAIRMENT_NONE && node->id == verdict.culprit &&
                            impairment_is_slowness(verdict.impairment);
        if ((is_slow || is_suspected) && w->serves_since_ns != 0 &&
            !watch_others_are_well(c, node->id)) {
            w->impairment = IMPAIRMENT_NONE;
            w->suspicion_ms = 0;
        }
    }
}

static void watch_judge(struct controller *c, uint64_t session_ns)
{
    struct config_layers layers = controller_layers(c);
    struct triage_node *nodes = mem_zalloc_array(c->n_nodes, sizeof *nodes);
    size_t n = watch_gather(c, session_ns, nodes);
    uint32_t slow_ms = (uint32_t)config_number(&layers, SETTING_CHRONIK_SLOW_NODE_MS);
    struct triage_verdict verdict =
        triage_delays(nodes, n, c->now_ns >= c->watch.excused_ns ? slow_ms : 0);
    bool has_new = false;
    for (size_t i = 0; i < n; i++) {
        struct controller_node *node = controller_find_node(c, nodes[i].id);
        struct node_watch *w = &node->watch;
        bool is_full = watch_is_full(c, w, nodes, n, session_ns);
        enum impairment delayed = watch_suspect(c, node, verdict, session_ns);
        if (impairment_is_slowness(delayed) && watch_follow_saturation(c, node, nodes, n)) {
            delayed = IMPAIRMENT_NONE;
        } else if (impairment_is_slowness(delayed) && watch_delay_has_moved(c, node->id)) {
            delayed = IMPAIRMENT_NONE;
            w->suspicion_ms = 0;
        }
        enum impairment shortage = w->vitals.room == VITALS_ROOM_NO_DESCRIPTORS
                                       ? IMPAIRMENT_NO_DESCRIPTORS
                                       : IMPAIRMENT_FULL_DISK;
        w->impairment = is_full ? shortage : delayed;
        has_new |= node->id == verdict.culprit && w->impairment > IMPAIRMENT_FULL_DISK;
    }
    for (size_t i = 0; i < c->n_nodes && has_new; i++) {
        struct node_watch *w = &c->nodes[i].watch;
        if (c->nodes[i].id != verdict.culprit && w->impairment > IMPAIRMENT_FULL_DISK) {
            w->impairment = IMPAIRMENT_NONE;
        }
    }
    watch_ignore_slowness(c, verdict);
    free(nodes);
}

/* ---- OAuth keys -------------------------------------------------------------------------------*/

static bool watch_may_have_keys(const struct node_watch *w)
{
    return !w->vitals.lacks_keys && !w->vitals.omits_keys;
}

/* A node that needs no keys serves passwords, so a rollout that enables OAuth can stop beside it.
 * Below the level, a report without keys may come from an older release that lacks them. */
bool watch_all_lack_keys(const struct controller *c, uint64_t session_ns)
{
    bool has_any = false, all_report = image_level(c->image) >= LEVEL_OF_MISSING_KEYS;
    for (const struct controller_node *node = c->nodes; node < c->nodes + c->n_nodes; node++) {
        const struct image_broker *b = image_broker(c->image, node->id);
        if (b == NULL || b->fenced) {
            continue;
        }
        const struct node_watch *w = &node->watch;
        if (!watch_is_recent(c, w, session_ns) || watch_may_have_keys(w) ||
            (all_report && w->vitals.omits_keys)) {
            return false;
        }
        has_any = true;
    }
    return has_any;
}

/* In a node's first session, its reports may omit that it lacks keys. */
static bool watch_knows_keys(const struct controller *c, const struct node_watch *w,
                             uint64_t session_ns)
{
    return w->serves_since_ns != 0 && c->now_ns >= w->serves_since_ns + session_ns &&
           watch_is_recent(c, w, session_ns);
}

static void watch_judge_keys(struct controller *c, uint64_t session_ns)
{
    bool any_has_keys = false, any_is_impaired = false;
    for (size_t i = 0; i < c->n_nodes; i++) {
        const struct node_watch *w = &c->nodes[i].watch;
        any_has_keys |= watch_knows_keys(c, w, session_ns) && watch_may_have_keys(w);
        any_is_impaired |= w->serves_since_ns != 0 && w->impairment != IMPAIRMENT_NONE;
    }
    for (size_t i = 0; i < c->n_nodes; i++) {
        struct node_watch *w = &c->nodes[i].watch;
        /* A restarted node is set aside at once, before its leaderships return. */
        bool is_urgent = any_has_keys && w->vitals.lacks_keys && w->serves_since_ns != 0 &&
                         w->reported_ns > w->serves_since_ns;
        if (is_urgent || any_is_impaired || watch_knows_keys(c, w, session_ns)) {
            w->is_keyless = w->vitals.lacks_keys && any_has_keys && !any_is_impaired;
        }
    }
}

/* ---- the verdicts -----------------------------------------------------------------------------*/

bool controller_watch(struct controller *c, uint64_t session_ns)
{
    bool is_due = false, has_impaired = false;
    c->watch.judged_ns = c->watch.judged_ns != 0 ? c->watch.judged_ns : c->now_ns;
    for (size_t i = 0; i < c->n_nodes; i++) {
        struct controller_node *node = &c->nodes[i];
        const struct image_broker *b = image_broker(c->image, node->id);
        if (b == NULL) {
            continue;
        }
        if (!node->watch.is_begun) {
            watch_begin(&node->watch, b);
        }
        c->balance.is_due |= watch_follow_outages(c, node, b);
        if (b->fenced) {
            watch_adopt_verdict(&node->watch, b);
            node->watch.full_since_ns = 0;
        }
        if (b->fenced && b->impairment == IMPAIRMENT_NONE && b->epoch != node->watch.served_epoch) {
            node->watch.suspicion_ms = 0;
        }
    }
    if (image_level(c->image) >= LEVEL_OF_IMPAIRMENTS) {
        watch_judge(c, session_ns);
    }
    if (image_level(c->image) >= LEVEL_OF_MISSING_KEYS) {
        watch_judge_keys(c, session_ns);
    }
    for (size_t i = 0; i < c->n_nodes; i++) {
        const struct image_broker *b = image_broker(c->image, c->nodes[i].id);
        is_due |= b != NULL && !b->fenced && b->impairment != watch_verdict(&c->nodes[i].watch);
        has_impaired |= b != NULL && !b->fenced && b->impairment != IMPAIRMENT_NONE;
    }
    /* Any change may have given an impaired broker a partition, or let a partition spare it. */
    if (has_impaired &&
        (c->relief.scan == SCAN_WAITS || c->relief.scanned_at != image_index(c->image))) {
        c->relief.scan = SCAN_DUE;
    }
    c->watch.judged_ns = c->now_ns;
    return is_due || c->relief.scan == SCAN_DUE || c->balance.is_due || c->balance.is_wanted;
}

/* ---- duties -----------------------------------------------------------------------------------*/

void controller_record_impairments(struct controller *c, struct decision *d)
{
    for (size_t i = 0; i < image_broker_count(c->image); i++) {
        const struct image_broker *b = image_broker_at(c->image, i);
        const struct controller_node *node = controller_find_node(c, b->id);
        if (node != NULL && node->watch.is_begun && broker_usable(c->image, b->id) &&
            node->watch.served_epoch == b->epoch && b->impairment != watch_verdict(&node->watch)) {
            const struct command_set_impairment command = {
                .id = b->id, .epoch = b->epoch, .impairment = watch_verdict(&node->watch)
            };
            check(d->level >= LEVEL_OF_IMPAIRMENTS);
            decision_add(d, COMMAND_SET_IMPAIRMENT, -1, &command);
            c->relief.scan = SCAN_DUE;
        }
    }
}

/* Waits until each broker is heard or fenced, because a silent broker must not inherit anything. */
void controller_relieve_impaired(struct controller *c, struct decision *d)
{
    struct elector e;
    if (c->relief.scan != SCAN_DUE || controller_fencing_may_be_due(c)) {
        return;
    }
    controller_batch_elector(c, d, &e);
    elector_relieve(&e);
    c->relief.scan = scan_state_after(&e, e.outcome.is_partial);
    c->relief.scanned_at = image_index(c->image);
    controller_add_changes(c, d, &e);
}
