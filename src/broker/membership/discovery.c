/* Collects the facts for formation_decide(), and carries out its verdict.
 *
 * The happy path: a node with metadata opens it, and a node without metadata either founds a
 * cluster with the other voters of its list, or asks to join. A founder cannot know beforehand
 * whether a cluster exists. It therefore starts its Raft group, and gives the group up as soon as a
 * member of a cluster answers or calls.
 *
 * What can go wrong: no member was reachable while a second cluster formed. When the nodes meet,
 * a cluster with nothing to lose yields (abandon.c). Otherwise both clusters stay, and report the
 * conflict. An empty node that has lost the secret too can only stay out of the way (callers.c). */
#include "discovery.h"

#include <stdio.h>

enum {
    LISTEN_CHECK_MS = 50,
    CALL_CHECK_MS = 5,
    CONFLICT_S = 15, /* a refused node dials again within a third of this time */
};

/* ---- this node --------------------------------------------------------------------------------*/

static bool discovery_is_empty(const struct broker *broker)
{
    return directories_identity(broker).cluster_id[0] == '\0';
}

static enum cluster_standing discovery_standing(const struct broker *broker)
{
    const struct meta *meta = broker->meta;
    if (broker->membership.join_client != NULL) {
        return addresses_have_member(broker) ? CLUSTER_UNKNOWN : CLUSTER_NONE;
    }
    if (broker->step < STARTUP_LISTEN || broker->state >= BROKER_STOPPING) {
        return CLUSTER_UNKNOWN;
    }
    struct meta_group group = meta_group(meta);
    if (!group.has_cluster) {
        return broker->membership.founder ? CLUSTER_FOUNDING : CLUSTER_NONE;
    }
    if (!group.votes && (meta_controller(meta) < 0 || broker->fencing.no_controller)) {
        return CLUSTER_NONE;
    }
    if (broker->state == BROKER_JOINING) { /* the image may be incomplete */
        return discovery_is_empty(broker) ? CLUSTER_UNKNOWN : CLUSTER_STARTING;
    }
    if (!abandon_loses_nothing(broker)) {
        return CLUSTER_USED;
    }
    return broker->state == BROKER_SERVING ? CLUSTER_UNUSED : CLUSTER_FORMED;
}

/* A starting voter has not applied its Raft log yet, but its log directories have a stamp. */
struct peer_identity discovery_identity(void *arg)
{
    const struct broker *broker = arg;
    struct peer_identity own = { .node_id = -1, .standing = discovery_standing(broker) };
    if (broker->step < STARTUP_LISTEN || broker->meta == NULL) {
        return own;
    }
    struct history_mark mark = history_mark_of(meta_image(broker->meta));
    if (!history_mark_is_set(&mark) && own.standing == CLUSTER_STARTING) {
        history_mark_parse(stamps_newest_mark(broker), &mark);
    }
    own.node_id = broker->node_id;
    own.founders = meta_group(broker->meta).founders;
    own.history = own.standing != CLUSTER_FOUNDING ? mark.history : UUID_ZERO;
    return own;
}

static struct formation_facts discovery_own_facts(const struct broker *broker)
{
    const struct options *options = broker->options;
    const struct membership *m = &broker->membership;
    struct formation_facts f = {
        .phase = broker->step < STARTUP_LISTEN    ? FORMATION_UNOPENED
                 : broker->step == STARTUP_LISTEN ? FORMATION_OPENED
                                                  : FORMATION_WAITING,
        .origin = m->rejoins ? ORIGIN_JOINED : options->origin,
        .own = discovery_standing(broker),
        .may_found = options->may_found,
        .asks_to_join = options->asks_to_join,
        .is_pinned = options->cluster_id[0] != '\0',
        .is_empty = discovery_is_empty(broker),
        .is_alone = callers_node_is_alone(broker),
    };
    if (f.own == CLUSTER_NONE && broker->state == BROKER_SERVING && abandon_loses_nothing(broker)) {
        f.own = CLUSTER_UNUSED; /* it has no vote, and its voters may have abandoned the cluster */
    }
    check(m->founder == formation_is_founder(f.origin, f.may_found));
    f.expects_peers = options->n_voters > 1 || options->n_seeds > 0 || !options->may_found ||
                      (f.is_empty && options->secret != NULL);
    if (f.phase != FORMATION_UNOPENED) {
        f.is_sole_voter = meta_group(broker->meta).is_sole_voter;
        if (broker->state > BROKER_JOINING || meta_broker_epoch(broker->meta) >= 0) {
            f.phase = FORMATION_REGISTERED;
        }
    }
    return f;
}

/* A restore has the operator's word that the earlier cluster is gone. */
static struct formation_verdict discovery_judge_call(const struct broker *broker)
{
    struct formation_facts f = discovery_own_facts(broker);
    f.contact = CONTACT_CALLED;
    f.is_alone &= broker->options->restore.url == NULL;
    return formation_decide(&f);
}

/* Returns true if a call keeps this node from serving. */
static bool discovery_obeys_call(struct broker *broker)
{
    struct membership_call *call = &broker->membership.call;
    enum formation_action action =
        call->is_pending ? discovery_judge_call(broker).action : FORMATION_STAY;
    call->is_holding = action == FORMATION_HOLD;
    if (action != FORMATION_STAY) {
        callers_save(broker);
    }
    if (action == FORMATION_ABANDON) {
        abandon_cluster_for(broker, -1, NULL, 0);
    }
    return action != FORMATION_STAY;
}

/* ---- the start --------------------------------------------------------------------------------*/

void discovery_join(struct broker *broker)
{
    const struct store_identity *identity = store_identity(broker->store);
    struct formation_facts f = discovery_own_facts(broker);
    f.is_admitted =
        identity->node_id >= 0 && identity->cluster_id[0] != '\0' && !broker->membership.rejoins &&
        (broker->membership.n_voters > 0 || meta_may_have_vote(broker->options->raft_dir));
    addresses_start(broker);
    if (formation_decide(&f).action == FORMATION_JOIN) {
        join_client_start(broker);
    } else {
        startup_next(broker);
    }
}

void discovery_listen(struct broker *broker)
{
    const struct formation_facts f = discovery_own_facts(broker);
    enum formation_action action = formation_decide(&f).action;
    if (action == FORMATION_REFUSE) {
        diagnosis_refuse_founder(broker);
    } else if (action == FORMATION_JOIN) {
        check(rejoin_start(broker, "no cluster has formed here, and the settings allow none"));
    } else if (discovery_obeys_call(broker) ||
               (broker->peers != NULL && addresses_probe(broker) && action == FORMATION_WAIT)) {
        timer_set_in(&broker->step_again, LISTEN_CHECK_MS * NS_PER_MS);
    } else {
        cluster_connect(broker);
        startup_next(broker);
    }
}

/* This step is late, so that the earlier steps use most of the wait. */
void discovery_await_calls(struct broker *broker)
{
    if (discovery_obeys_call(broker) || callers_may_come(broker)) {
        timer_set_in(&broker->step_again, CALL_CHECK_MS * NS_PER_MS);
    } else {
        startup_next(broker);
    }
}

/* ---- other nodes ------------------------------------------------------------------------------*/

static enum formation_contact discovery_kind_of(const struct peer_contact *c)
{
    if (c->refusal == PEER_STARTING && c->is_by_peer && c->channel != PEER_JOIN) {
        return CONTACT_STARTING;
    }
    if (!c->is_proven) {
        return c->refusal == PEER_ACCEPTED ? CONTACT_NONE : CONTACT_REFUSED;
    }
    switch (c->refusal) {
    case PEER_ACCEPTED:
    case PEER_STARTING:
        return CONTACT_FOUND;
    case PEER_WRONG_VOTERS:
        return CONTACT_OTHER_VOTERS;
    case PEER_WRONG_CLUSTER:
    case PEER_FOREIGN:
        return CONTACT_OTHER_CLUSTER;
    case PEER_WRONG_NODE:
        return CONTACT_DISOWNING;
    case PEER_UNKNOWN_NODE:
        return c->is_by_peer ? CONTACT_NOT_KNOWN : CONTACT_DISOWNING;
    case PEER_WIPED:
        return c->is_by_peer ? CONTACT_OTHER_DISK : CONTACT_DISOWNING;
    case PEER_REMOVED:
        return c->is_by_peer ? CONTACT_REMOVED : CONTACT_DISOWNING;
    default:
        return CONTACT_REFUSED;
    }
}

/* With cluster.id in the settings, two clusters have the same id, and only their histories differ.
 * A voter that has never registered here, but rejects this node, also has other metadata. */
static enum formation_kin discovery_kin_of(const struct broker *broker,
                                           const struct formation_facts *f, int32_t peer,
                                           const struct uuid *own, const struct uuid *other)
{
    if (f->contact == CONTACT_OTHER_CLUSTER) {
        return KIN_STRANGER;
    }
    if (f->phase == FORMATION_UNOPENED || uuid_is_zero(own)) {
        return KIN_UNPROVEN;
    }
    const struct image *image = meta_image(broker->meta);
    bool is_new = peer >= 0 && image_broker(image, peer) == NULL && !image_reserves(image, peer);
    if (uuid_equal(own, other)) {
        /* An unsafe recovery forgets the nodes that came later, and those nodes have to follow. */
        bool knows_all = meta_is_controller(broker->meta) && !meta_group(broker->meta).is_recovered;
        return is_new && knows_all ? KIN_LATER : KIN_UNPROVEN;
    }
    /* A sole voter with --join must decide before it takes links, which another history refuses. */
    bool decides_early = f->asks_to_join && f->is_sole_voter && f->phase == FORMATION_OPENED;
    bool is_stranger = uuid_is_zero(other) ? f->phase == FORMATION_REGISTERED && is_new &&
                                                 f->peer_votes && f->contact == CONTACT_OTHER_DISK
                                           : f->contact > CONTACT_FOUND || decides_early;
    return is_stranger ? KIN_STRANGER : KIN_UNPROVEN;
}

static void discovery_note_conflict(struct broker *broker, const struct peer_contact *contact,
                                    int32_t peer)
{
    struct membership_conflict *conflict = &broker->membership.conflict;
    conflict->claim = contact->is_proven    ? PEER_ACCEPTED
                      : contact->is_dialled ? contact->refusal
                                            : PEER_ALONE;
    conflict->until_ns = loop_now_ns(broker->loop) + CONFLICT_S * NS_PER_S;
    conflict->node = peer;
    if (contact->host != NULL) {
        snprintf(conflict->address, sizeof conflict->address, "%s:%u", contact->host,
                 contact->port);
    } else {
        snprintf(conflict->address, sizeof conflict->address, "an unknown address");
    }
    text_hide_controls(conflict->address, strlen(conflict->address), "");
}

void discovery_end_conflict(struct broker *broker, int32_t node)
{
    if (broker->membership.conflict.node == node) {
        broker->membership.conflict = (struct membership_conflict){ 0 };
    }
}

static const char *discovery_reason_to_join(const struct formation_facts *f)
{
    if (f->contact == CONTACT_OTHER_DISK) {
        return "other nodes know this one with another directory: its disk was replaced, or is an "
               "earlier one";
    }
    return f->own == CLUSTER_FOUNDING
               ? "another node already has a cluster, so this node founds none"
               : "the cluster was recovered from metadata older than this node's first start";
}

static void discovery_act(struct broker *broker, const struct formation_facts *f,
                          const struct peer_contact *contact, int32_t peer)
{
    struct formation_verdict verdict = formation_decide(f);
    if (verdict.is_conflict) {
        discovery_note_conflict(broker, contact, peer);
    }
    if (verdict.is_conflict && f->contact == CONTACT_OTHER_CLUSTER && f->is_credible) {
        broker->membership.conflict.rejected_until_ns = broker->membership.conflict.until_ns;
    }
    switch (verdict.action) {
    case FORMATION_STAY:
    case FORMATION_HOLD:
        break;
    case FORMATION_WAIT:
        meta_hold_formation(broker->meta);
        break;
    case FORMATION_JOIN:
        rejoin_start(broker, discovery_reason_to_join(f));
        break;
    case FORMATION_ABANDON:
        abandon_cluster_for(broker, peer, contact->host, contact->port);
        break;
    case FORMATION_DOUBT:
        meta_rejected_by_peer(broker->meta);
        break;
    case FORMATION_REFUSE:
        diagnosis_refuse_founder(broker);
        break;
    case FORMATION_LEAVE:
        broker_exit_removed(broker);
        break;
    }
}

/* A caller may know less about this node than the voters that this node dials. But a starting
 * founder may find that none of its configured peers still votes. */
static bool discovery_believes(const struct broker *broker, const struct peer_contact *contact)
{
    return contact->is_dialled || (broker->state == BROKER_JOINING && broker->membership.founder &&
                                   broker->options->n_voters > 1);
}

static void discovery_take_call(struct broker *broker, const struct peer_contact *contact)
{
    if (callers_note(broker, contact) && broker->step > STARTUP_AWAIT_CALLS) {
        if (discovery_judge_call(broker).is_conflict) {
            discovery_note_conflict(broker, contact, contact->node_id);
        }
        discovery_obeys_call(broker);
    }
}

enum peer_refusal discovery_unproven(void *arg, const struct peer_contact *contact)
{
    struct broker *broker = arg;
    enum peer_refusal answer = callers_judge(broker, contact);
    discovery_take_call(broker, contact);
    return answer;
}

void discovery_contact(void *arg, const struct peer_contact *contact)
{
    struct broker *broker = arg;
    discovery_take_call(broker, contact);
    if (broker->step < STARTUP_JOIN || broker->state >= BROKER_STOPPING ||
        broker->membership.disconnecting) {
        return;
    }
    addresses_note(broker, contact);
    if (contact->refusal == PEER_EMPTY || contact->refusal == PEER_ALONE) {
        discovery_note_conflict(broker, contact, contact->node_id);
    }
    if (broker->membership.join_client != NULL) {
        join_client_contact(broker, contact);
        return;
    }
    const struct peer_identity own = discovery_identity(broker);
    const struct peer_identity other =
        contact->is_proven ? contact->identity : (struct peer_identity){ .node_id = -1 };
    int32_t peer = other.node_id >= 0 ? other.node_id : contact->node_id;
    struct formation_facts f = discovery_own_facts(broker);
    f.contact = discovery_kind_of(contact);
    f.peer = other.standing;
    f.is_credible = discovery_believes(broker, contact);
    f.peer_votes = f.phase != FORMATION_UNOPENED && !f.is_sole_voter &&
                   meta_votes(broker->meta, contact->node_id >= 0 ? contact->node_id : peer);
    f.kin = discovery_kin_of(broker, &f, peer, &own.history, &other.history);
    f.wins_tie = memcmp(&own.history, &other.history, sizeof own.history) >= 0;
    if (f.contact != CONTACT_NONE) {
        discovery_act(broker, &f, contact, peer);
    }
}
