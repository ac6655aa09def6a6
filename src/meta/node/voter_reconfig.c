/* The controller maintains the set of voters: as many as the cluster can use, in different racks,
 * none that is drained or removed, and a replacement for a voter that stays away.
 *
 * It periodically describes the servers to reconfig_next() (chronik/raft/reconfig.h), and makes the
 * one change that this returns. It keeps no plan, so the next controller simply continues. A set
 * between two changes may tolerate no failure, so each further change follows as soon as Raft
 * allows it.
 *
 * What can go wrong: a voter has just gone and may return, or is silent and may be alive. A change
 * needs the other voters, so none is made until that voter is heard or has been away for
 * chronik.voter.replace.ms. A voter that is to be removed anyway is not waited for. */
#include "internal.h"

#include "meta/controller/moves/placement.h"

#include <chronik/meta/duty.h>
#include <chronik/raft/reconfig.h>

#include <inttypes.h>
#include <stdio.h>

enum {
    CHECK_BUSY_MS = 250,  /* interval while there is something to do */
    CHECK_IDLE_MS = 1000, /* interval otherwise */
    LATELY_MS = 500, /* a node heard within this time is alive; nodes reply several times in it */
    LAG_MAX = 64,    /* entries that a member may lack and still count as caught up */
    OFFER_S = 30,    /* a node that has started offers a replica within this time, if ever */
};

/* The members, and the nodes that wait to become one. */
struct voter_plan {
    struct raft_member members[RAFT_MEMBERS_MAX + 1];
    size_t n_members;
    struct reconfig_server *servers;
    size_t n;
    unsigned n_voters;
    bool waits; /* for a voter that may return */
};

/* ---- input of reconfig_next() -----------------------------------------------------------------*/

/* Returns equal numbers for brokers in the same rack; 0 for one without a rack. */
static unsigned rack_number(const struct image *image, int32_t node)
{
    for (size_t i = 0; i < image_broker_count(image); i++) {
        const struct image_broker *b = image_broker_at(image, i);
        if (b->id == node && b->rack != NULL) {
            return placement_rack_of(image, i) + 1;
        }
    }
    return 0;
}

static bool is_unwanted(const struct image *image, int32_t node)
{
    return image_is_removed(image, node) || broker_duty(image, node) == DUTY_DRAINING ||
           broker_voter_wish(image, node) == VOTER_NEVER;
}

static void describe_node(const struct meta *meta, int32_t node, struct reconfig_server *to)
{
    to->unwanted = is_unwanted(meta->image, node);
    to->preferred = broker_voter_wish(meta->image, node) == VOTER_PREFERRED;
    to->rack = rack_number(meta->image, node);
}

/* Returns the time since this controller last heard the peer. */
static uint64_t silence_ns(const struct meta *meta, const struct meta_peer *peer)
{
    uint64_t now = loop_now_ns(meta->loop);
    uint64_t since = max_u64(peer->heard_ns, meta->liveness.leads_since_ns);
    return now > since ? now - since : 0;
}

static void voter_plan_add_member(const struct meta *meta, struct voter_plan *k, size_t i)
{
    const struct raft_member *member = &k->members[i];
    int32_t node = node_of_raft_id(member->id);
    const struct meta_peer *peer = meta_peer(meta, node);
    const struct controller_node *seen = controller_find_node(&meta->controller, node);
    struct config_layers layers = controller_layers(&meta->controller);
    uint64_t replace_ns = ms_to_ns(config_number(&layers, SETTING_CHRONIK_VOTER_REPLACE_MS));
    struct reconfig_server *s = &k->servers[k->n++];
    bool votes = member->role == RAFT_MEMBER_VOTER;
    uint64_t match = raft_node_match(meta->replica.node, member->id);
    *s = (struct reconfig_server){
        .id = member->id,
        .member = true,
        .role = member->role,
        .leads = member->id == meta->replica.config.id,
        .lost = meta_member_is_lost(meta, member),
        .caught_up = match >= raft_node_members_index(meta->replica.node) &&
                     match + LAG_MAX >= raft_node_last(meta->replica.node),
    };
    describe_node(meta, node, s);
    k->n_voters += votes;
    uint64_t silence = peer != NULL ? silence_ns(meta, peer) : 0;
    bool gone = peer == NULL || seen->gone;
    bool overdue = replace_ns > 0 && silence >= replace_ns;
    if (!s->leads && !s->lost && (gone || seen->silent || silence > LATELY_MS * NS_PER_MS)) {
        s->absent = gone && (!votes || s->unwanted || overdue);
        k->waits = k->waits || !s->absent;
    }
}

static bool is_one_of(const struct voter_plan *k, uint64_t id)
{
    for (size_t i = 0; i < k->n_members; i++) {
        if (k->members[i].id == id) {
            return true;
        }
    }
    return false;
}

/* Returns true if the peer can be added: it serves, has an address, and has an empty replica. */
static bool is_voter_candidate(const struct meta *meta, const struct voter_plan *k,
                               const struct meta_peer *peer)
{
    const struct image_broker *b = image_broker(meta->image, peer->id);
    return peer->raft_id_known && peer->waits && !is_one_of(k, peer->raft_id) && b != NULL &&
           !b->fenced && b->node_host != NULL &&
           !controller_find_node(&meta->controller, peer->id)->gone;
}

/* Returns true if the peer has just returned without its replica, and may yet offer an empty one.
 * That matters to five voters, which would become three for good. */
static bool may_offer_replica(const struct meta *meta, const struct voter_plan *k,
                              const struct meta_peer *peer)
{
    bool is_listed = false;
    for (size_t i = 0; i < k->n_members; i++) {
        is_listed |= node_of_raft_id(k->members[i].id) == peer->id;
    }
    return is_listed && k->n_voters + meta->voters.has_vacancy >= 5 &&
           loop_now_ns(meta->loop) - peer->started_ns < OFFER_S * NS_PER_S;
}

/* A node that has not reported yet counts as a possible voter. With several voters,
 * chronik.voters=1 is ignored: removals would end at two voters, which tolerate no failure. */
static unsigned voters_wanted(const struct meta *meta, const struct voter_plan *k)
{
    struct config_layers layers = controller_layers(&meta->controller);
    unsigned asked = (unsigned)config_number(&layers, SETTING_CHRONIK_VOTERS), n = 0;
    for (size_t i = 0; i < meta->peers.n; i++) {
        const struct meta_peer *peer = meta->peers.items[i];
        bool could = peer->votes || !peer->raft_id_known || peer->raft_id != 0 ||
                     may_offer_replica(meta, k, peer);
        n += could && !is_unwanted(meta->image, peer->id);
    }
    bool counts = asked != 0 && asked <= n && (asked > 1 || k->n_voters == 1);
    return counts ? asked : reconfig_voter_target(n, k->n_voters + meta->voters.has_vacancy);
}

/* ---- making the change ------------------------------------------------------------------------*/

/* The address must differ from that of the node's earlier replicas. It also tells the other voters
 * where the node is when all of them start at once. */
static char *member_address(const struct meta *meta, uint64_t id)
{
    const struct image_broker *b = image_broker(meta->image, node_of_raft_id(id));
    const char *form = strchr(b->node_host, ':') != NULL ? "%" PRId32 ".%08" PRIx32 "@[%s]:%u"
                                                         : "%" PRId32 ".%08" PRIx32 "@%s:%u";
    return mem_sprintf(form, b->id, replica_of_raft_id(id), b->node_host, b->node_port);
}

static int change_members(struct meta *meta, struct voter_plan *k, const struct reconfig_step *step)
{
    size_t at = step->server, n = k->n_members; /* members come first among the servers */
    char *address = NULL;
    if (step->action == RECONFIG_ADD) {
        address = member_address(meta, k->servers[at].id);
        k->members[n++] = (struct raft_member){ k->servers[at].id, address, RAFT_MEMBER_STANDBY };
    } else if (step->action == RECONFIG_PROMOTE) {
        k->members[at].role = RAFT_MEMBER_VOTER;
    } else {
        memmove(k->members + at, k->members + at + 1, (--n - at) * sizeof *k->members);
    }
    int error = raft_node_change(meta->replica.node, meta_now_ms(meta), k->members, n);
    free(address);
    return error;
}

static void log_reconfig_step(const struct meta *meta, const struct reconfig_server *s,
                              enum reconfig_action action)
{
    int32_t node = node_of_raft_id(s->id);
    if (action == RECONFIG_PROMOTE) {
        diag_info(meta->diag, DIAG_ELECTOR, "a node votes on the metadata now node=%" PRId32, node);
    } else if (action == RECONFIG_REMOVE && s->role == RAFT_MEMBER_VOTER) {
        diag_info(meta->diag, DIAG_ELECTOR,
                  "a node no longer votes on the metadata: %s node=%" PRId32,
                  s->lost       ? "its disk was lost"
                  : s->absent   ? "it is absent, and was replaced"
                  : s->unwanted ? "it is drained, was removed, or has chronik.voter=never"
                                : "there are enough other voters",
                  node);
    }
}

/* Returns false if there is nothing to do at the moment. */
static bool reconfig_take_step(struct meta *meta)
{
    struct voter_plan k = { 0 };
    if (!meta_runs(meta) || !meta->role.ready || image_level(meta->image) < LEVEL_OF_VOTERS ||
        !raft_node_members_committed(meta->replica.node) ||
        (meta->controller.adoption.awaits_reports && image_topic_count(meta->image) == 0)) {
        return false;
    }
    k.n_members = raft_node_members(meta->replica.node, k.members);
    k.servers = mem_zalloc_array(k.n_members + meta->peers.n, sizeof *k.servers);
    for (size_t i = 0; i < k.n_members; i++) {
        voter_plan_add_member(meta, &k, i);
    }
    for (size_t i = 0; i < meta->peers.n; i++) {
        if (is_voter_candidate(meta, &k, meta->peers.items[i])) {
            k.servers[k.n] = (struct reconfig_server){ .id = meta->peers.items[i]->raft_id };
            describe_node(meta, meta->peers.items[i]->id, &k.servers[k.n++]);
        }
    }

    struct reconfig_step step = { RECONFIG_NONE, 0 };
    if (!k.waits) {
        step = reconfig_next(k.servers, k.n, voters_wanted(meta, &k));
    }
    meta->voters.is_changing &= k.n_members > k.n_voters;
    if (step.action != RECONFIG_NONE) {
        const struct reconfig_server *s = &k.servers[step.server];
        int error = step.action == RECONFIG_TRANSFER
                        ? raft_node_transfer(meta->replica.node, meta_now_ms(meta), s->id)
                        : change_members(meta, &k, &step);
        diag_debug(meta->diag, DIAG_ELECTOR, "reconfig: action=%d server=%" PRIx64 " error=%d",
                   (int)step.action, s->id, error);
        if (error == 0) {
            log_reconfig_step(meta, s, step.action);
        }
        if (error == 0 && (step.action == RECONFIG_PROMOTE ||
                           (step.action == RECONFIG_REMOVE && s->role == RAFT_MEMBER_VOTER))) {
            meta->voters.has_vacancy = s->lost;
        }
        meta->voters.is_changing = error == 0 && step.action != RECONFIG_TRANSFER;
        meta_after_raft(meta, error);
    }
    free(k.servers);
    return step.action != RECONFIG_NONE;
}

static void voter_reconfig_tick(struct timer *timer)
{
    struct meta *meta = container_of(timer, struct meta, reconfig);
    bool more = reconfig_take_step(meta);
    timer_set_in(timer, (more ? CHECK_BUSY_MS : CHECK_IDLE_MS) * NS_PER_MS);
}

void meta_reconfig_init(struct meta *meta)
{
    timer_init(&meta->reconfig, meta->loop, voter_reconfig_tick);
}

void meta_reconfig_work(struct meta *meta)
{
    bool keeps = meta->role.leads && meta->transport != NULL && meta->peers.n > 1;
    if (!keeps) {
        meta->voters.is_changing = meta->voters.has_vacancy = false;
        timer_cancel(&meta->reconfig);
    } else if (!timer_is_set(&meta->reconfig) ||
               (meta->voters.is_changing && reconfig_take_step(meta))) {
        timer_set_in(&meta->reconfig, CHECK_BUSY_MS * NS_PER_MS);
    }
}

/* ---- a node's own vote ------------------------------------------------------------------------*/

/* Returns true if enough brokers serve for three voters. Some may have process.roles=broker, which
 * only the controller learns. */
static bool voters_may_grow(const struct meta *meta)
{
    struct config_layers layers = controller_layers(&meta->controller);
    unsigned n = 0;
    for (size_t i = 0; i < image_broker_count(meta->image); i++) {
        const struct image_broker *b = image_broker_at(meta->image, i);
        n += !b->fenced && !is_unwanted(meta->image, b->id);
    }
    return reconfig_voter_target(n, 1) > 1 && config_number(&layers, SETTING_CHRONIK_VOTERS) != 1;
}

enum meta_vote meta_own_vote(const struct meta *meta)
{
    if (!meta->voters.may_vote || meta->transport == NULL ||
        image_level(meta->image) < LEVEL_OF_VOTERS || is_unwanted(meta->image, meta->node_id)) {
        return META_VOTE_SETTLED;
    }
    struct raft_member members[RAFT_MEMBERS_MAX];
    size_t n_members = meta_members(meta, members), n_voters = 0;
    bool is_listed = false; /* as a standby, or with the replica that it has lost */
    for (size_t i = 0; i < n_members; i++) {
        n_voters += members[i].role == RAFT_MEMBER_VOTER;
        is_listed |= node_of_raft_id(members[i].id) == meta->node_id;
    }
    if (meta->votes) {
        bool is_halfway = n_voters == 2 && n_members > n_voters;
        return is_halfway || !raft_node_members_committed(meta->replica.node) ? META_VOTE_EXPECTED
                                                                              : META_VOTE_SETTLED;
    }
    if (n_voters == 1) {
        return voters_may_grow(meta) ? META_VOTE_EXPECTED : META_VOTE_SETTLED;
    }
    return is_listed || n_voters < 3 ? META_VOTE_MISSING : META_VOTE_SETTLED;
}
