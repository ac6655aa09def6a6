/* The decision about a node's cluster (chronik/meta/formation.h). */
#include <chronik/meta/formation.h>

/* A founder keeps the invitation of its own cluster in its command. Other checks stop a node whose
 * data has another cluster id than its settings. */
static bool formation_seeks_other_cluster(const struct formation_facts *f)
{
    return f->asks_to_join && !f->is_pinned;
}

/* A sole voter needs no other node to serve, so it has to look for other nodes first. It may be an
 * empty replacement, or a snapshot from before its cluster has grown. */
static enum formation_action formation_at_start(const struct formation_facts *f)
{
    if (!formation_is_founder(f->origin, f->may_found)) {
        return f->phase == FORMATION_UNOPENED && !f->is_admitted ? FORMATION_JOIN : FORMATION_STAY;
    }
    if (f->phase != FORMATION_OPENED) {
        return FORMATION_STAY;
    }
    if (f->own == CLUSTER_FOUNDING && !f->may_found) {
        return FORMATION_JOIN;
    }
    if (f->is_sole_voter && formation_seeks_other_cluster(f)) {
        return FORMATION_REFUSE;
    }
    return f->is_sole_voter && f->expects_peers ? FORMATION_WAIT : FORMATION_STAY;
}

/* Returns true if the peer's metadata has no place for this node's directories. A node that founds
 * a cluster itself knows no other node. */
static bool formation_is_disowned(const struct formation_facts *f)
{
    return (f->contact == CONTACT_NOT_KNOWN || f->contact == CONTACT_OTHER_DISK) &&
           f->is_credible && f->peer != CLUSTER_FOUNDING;
}

/* A node with logs founds new metadata only with consent, or to take over from Apache Kafka. Other
 * members are then expected, and its cluster serves only when all voters have started. An older
 * release does not say whether it has a cluster, and asking it does no harm. */
static enum formation_action formation_while_founding(const struct formation_facts *f)
{
    bool is_member = f->peer >= CLUSTER_FORMED;
    bool is_outside = f->contact == CONTACT_FOUND
                          ? !f->peer_votes /* a voter's link decides otherwise */
                          : f->contact > CONTACT_FOUND && f->contact != CONTACT_OTHER_CLUSTER;
    if (formation_is_disowned(f) || (is_member && is_outside && f->is_empty) ||
        (f->contact == CONTACT_OTHER_VOTERS &&
         (is_member || (f->is_empty && f->peer == CLUSTER_UNKNOWN)))) {
        return FORMATION_JOIN;
    }
    bool answers = f->contact == CONTACT_STARTING ? f->peer != CLUSTER_NONE
                                                  : f->is_empty && f->contact != CONTACT_FOUND;
    return f->peer_votes && answers ? FORMATION_WAIT : FORMATION_STAY;
}

/* An older release has a cluster if it rejects a node of another cluster. */
static bool formation_meets_cluster(const struct formation_facts *f)
{
    if (f->contact < CONTACT_FOUND) {
        return false;
    }
    if (f->peer == CLUSTER_UNKNOWN) {
        return f->kin == KIN_STRANGER && f->is_credible && f->contact != CONTACT_FOUND;
    }
    return f->peer >= CLUSTER_FORMED &&
           (f->kin == KIN_STRANGER || (f->kin == KIN_LATER && f->is_sole_voter));
}

/* A node that is still starting may have nothing but the old disk of a cluster that is gone. */
static bool formation_yields(const struct formation_facts *f)
{
    if ((f->own != CLUSTER_FORMED && f->own != CLUSTER_UNUSED) || f->kin != KIN_STRANGER ||
        (f->is_pinned && f->contact == CONTACT_OTHER_CLUSTER)) {
        return false;
    }
    if (f->peer == CLUSTER_UNKNOWN || f->peer == CLUSTER_STARTING) {
        return f->peer_votes;
    }
    return f->peer != f->own ? f->peer > f->own : !f->wins_tie;
}

static enum formation_action formation_as_member(const struct formation_facts *f)
{
    if (f->phase == FORMATION_REGISTERED) {
        bool doubts = formation_is_disowned(f) && f->contact == CONTACT_NOT_KNOWN;
        return doubts ? FORMATION_DOUBT : FORMATION_STAY;
    }
    if (f->is_sole_voter) {
        bool is_outdated = formation_meets_cluster(f) &&
                           (f->kin == KIN_LATER || (f->asks_to_join && f->peer == CLUSTER_USED));
        return is_outdated ? FORMATION_REFUSE : FORMATION_STAY;
    }
    if (f->origin == ORIGIN_FOUNDED && formation_seeks_other_cluster(f)) {
        bool mismatches = f->contact > CONTACT_FOUND && f->peer >= CLUSTER_FORMED;
        return mismatches || formation_is_disowned(f) ? FORMATION_REFUSE : FORMATION_STAY;
    }
    bool peer_yields =
        f->kin == KIN_STRANGER && (f->peer == CLUSTER_FORMED || f->peer == CLUSTER_UNUSED);
    return formation_is_disowned(f) && !peer_yields ? FORMATION_JOIN : FORMATION_STAY;
}

/* Any program can make the claim, so it stops only a single node that has nothing to lose. */
static struct formation_verdict formation_when_called(const struct formation_facts *f)
{
    struct formation_verdict v = { .action = FORMATION_STAY };
    if (!f->is_alone) {
        return v;
    }
    if (f->phase == FORMATION_OPENED && f->is_empty) {
        v.action = FORMATION_HOLD;
    } else if (f->own == CLUSTER_FORMED || f->own == CLUSTER_UNUSED) {
        v.action = FORMATION_ABANDON;
    } else {
        v.is_conflict = f->own == CLUSTER_USED;
    }
    return v;
}

struct formation_verdict formation_decide(const struct formation_facts *f)
{
    if (f->contact == CONTACT_NONE) {
        return (struct formation_verdict){ .action = formation_at_start(f) };
    }
    if (f->contact == CONTACT_CALLED) {
        return formation_when_called(f);
    }
    if (f->contact == CONTACT_REMOVED && f->is_credible) {
        return (struct formation_verdict){ .action = FORMATION_LEAVE };
    }
    struct formation_verdict v = { FORMATION_STAY, .is_conflict = formation_meets_cluster(f) };
    if (v.is_conflict && formation_yields(f)) {
        return (struct formation_verdict){ .action = FORMATION_ABANDON };
    }
    if (f->phase != FORMATION_UNOPENED) {
        v.action =
            f->own == CLUSTER_FOUNDING ? formation_while_founding(f) : formation_as_member(f);
    }
    return v;
}
