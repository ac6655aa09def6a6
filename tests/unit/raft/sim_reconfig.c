/* Leaders that take the steps of reconfig_next() (chronik/raft/reconfig.h), one at a time: a step
 * may fail, or be their last. The next leader continues from the set as it is then. Racks, and the
 * servers that should vote, change now and then.
 *
 * A server that was removed while it was away comes back with its disk, under its old id. It learns
 * that it is no member, and goes on with an empty disk under a new one. Disks are lost at any
 * moment, also the leader's, as long as most of the voters live: of every set that is in use. */
#include "sim_internal.h"

#include <chronik/raft/reconfig.h>

enum {
    ABSENT_MS = 1000, /* not heard for so long: dead, for all that a leader knows */
    LAG_MAX = 64,     /* entries that a server may lack when it gets its vote */
};

static bool is_linked(const struct server *a, const struct server *b)
{
    const struct sim *sim = a->sim;
    return b->node != NULL && !sim->blocked[a->slot][b->slot] && !sim->blocked[b->slot][a->slot];
}

static bool is_absent(const struct server *leader, uint64_t id)
{
    unsigned slot = slot_of(id);
    uint64_t heard_ms = max_u64(leader->heard_ms[slot], leader->led_since_ms);
    return is_dead(leader->sim, id) ||
           (slot != leader->slot && leader->sim->now_ms > heard_ms + ABSENT_MS);
}

static bool has_caught_up(const struct server *leader, uint64_t id)
{
    return raft_node_match(leader->node, id) + LAG_MAX >= raft_node_last(leader->node);
}

/* ---- disks that are lost ----------------------------------------------------------------------*/

static void remember_voters(struct sim *sim, const struct raft_member *members, size_t n)
{
    struct ballot *ballot = &sim->ballots[sim->n_ballots++];
    ballot->n = 0;
    for (size_t i = 0; i < n; i++) {
        if (members[i].role == RAFT_MEMBER_VOTER) {
            ballot->ids[ballot->n++] = members[i].id;
        }
    }
}

/* Would most of the voters live without that one, in every set that may be in use? */
static bool can_be_lost(const struct sim *sim, const struct server *s)
{
    bool can = sim->n_ballots > 0 && sim->n_ballots < BALLOTS_MAX;
    for (unsigned i = 0; i < sim->n_ballots && can; i++) {
        const struct ballot *ballot = &sim->ballots[i];
        unsigned alive = 0;
        for (unsigned k = 0; k < ballot->n; k++) {
            alive += ballot->ids[k] != s->id && !is_dead(sim, ballot->ids[k]);
        }
        can = 2 * alive > ballot->n;
    }
    return can;
}

static void lose_some_disk(struct sim *sim)
{
    struct server *s = &sim->servers[between(sim, 1, sim->n_servers)];
    if (s->node != NULL && can_be_lost(sim, s)) {
        renew(s);
        sim->counts->lost_disks++;
    }
}

/* What a server without a place in the set does when it hears so from a leader whose committed set
 * is newer than its own, as in meta_voters_heard(). */
static void empty_removed(const struct server *leader, const struct raft_member *members, size_t n)
{
    struct sim *sim = leader->sim;
    for (unsigned i = 1; i <= sim->n_servers; i++) {
        struct server *s = &sim->servers[i];
        if (find_member(members, n, s->id) == n && is_linked(leader, s) &&
            s->disk.log.first + s->disk.log.n > 1 &&
            raft_node_members_index(leader->node) > raft_node_members_index(s->node)) {
            renew(s);
            sim->counts->returned++;
        }
    }
}

/* ---- what people want -------------------------------------------------------------------------*/

void draw_wishes(struct sim *sim)
{
    unsigned n_unwanted = 0, spare = sim->n_servers - sim->options->keep_voters;
    bool wishes = percent(sim, 50);
    for (unsigned i = 1; i <= sim->n_servers; i++) {
        struct server *s = &sim->servers[i];
        s->rack = (unsigned)between(sim, 0, 3);
        s->preferred = wishes && percent(sim, 20);
        s->unwanted = wishes && n_unwanted < spare && percent(sim, 20);
        n_unwanted += s->unwanted;
    }
}

/* ---- steps ------------------------------------------------------------------------------------*/

/* The leader may die of it. */
static bool reconfig_propose(struct server *leader, const struct raft_member *members, size_t n)
{
    struct sim *sim = leader->sim;
    if (sim->n_ballots == BALLOTS_MAX || !propose(leader, members, n)) {
        return false;
    }
    remember_voters(sim, members, n);
    if (sim->now_ms < sim->calm_ms && percent(sim, 15)) {
        crash(leader);
        sim->counts->crashes++;
    }
    return true;
}

static void remove_member(struct server *leader, struct raft_member *members, size_t n, size_t i)
{
    bool voted = members[i].role == RAFT_MEMBER_VOTER;
    memmove(members + i, members + i + 1, (n - i - 1) * sizeof *members);
    leader->sim->counts->voters_removed += reconfig_propose(leader, members, n - 1) && voted;
}

static void add_standby(struct server *leader, struct raft_member *members, size_t n, uint64_t id)
{
    struct sim *sim = leader->sim;
    const struct server *s = &sim->servers[slot_of(id)];
    sim->committed_at_add[s->slot] = sim->committed_last;
    members[n] = (struct raft_member){ s->id, s->name, RAFT_MEMBER_STANDBY };
    reconfig_propose(leader, members, n + 1);
}

static void give_vote(struct server *leader, struct raft_member *members, size_t n, size_t i)
{
    struct sim *sim = leader->sim;
    const struct server *s = &sim->servers[slot_of(members[i].id)];
    uint64_t has = max_u64(log_last(&s->disk.log), s->disk.snapshot.index);
    members[i].role = RAFT_MEMBER_VOTER;
    if (reconfig_propose(leader, members, n)) {
        sim->counts->voters_made++;
        if (has < sim->committed_at_add[s->slot]) {
            violated(sim, "server %llu gets a vote with %llu of %llu entries", U(s->id), U(has),
                     U(sim->committed_at_add[s->slot]));
        }
    }
}

static struct reconfig_server reconfig_view(const struct server *leader, uint64_t id)
{
    const struct server *s = &leader->sim->servers[slot_of(id)];
    return (struct reconfig_server){ .id = id,
                                     .leads = id == leader->id,
                                     .lost = is_dead(leader->sim, id),
                                     .absent = is_absent(leader, id),
                                     .caught_up = has_caught_up(leader, id),
                                     .unwanted = s->unwanted,
                                     .preferred = s->preferred,
                                     .rack = s->rack };
}

/* The members, in their order, and behind them those that wait with an empty disk, and say so. */
static size_t view_servers(struct server *leader, const struct raft_member *members, size_t n,
                           struct reconfig_server to[])
{
    struct sim *sim = leader->sim;
    size_t n_all = n;
    for (size_t i = 0; i < n; i++) {
        to[i] = reconfig_view(leader, members[i].id);
        to[i].member = true;
        to[i].role = members[i].role;
    }
    for (unsigned i = 1; i <= sim->n_servers; i++) {
        const struct server *s = &sim->servers[i];
        if (find_member(members, n, s->id) == n && is_linked(leader, s) && s->disk.log.n == 0 &&
            s->disk.snapshot.index == 0) {
            leader->heard_ms[i] = sim->now_ms;
            to[n_all++] = reconfig_view(leader, s->id);
        }
    }
    return n_all;
}

bool voters_are_kept(struct server *leader)
{
    struct raft_member members[RAFT_MEMBERS_MAX];
    struct reconfig_server servers[RAFT_MEMBERS_MAX + SERVERS_MAX];
    size_t n = raft_node_members(leader->node, members);
    unsigned voters = 0, wanted = leader->sim->options->keep_voters;
    for (size_t i = 0; i < n; i++) {
        bool votes = members[i].role == RAFT_MEMBER_VOTER;
        voters += votes && !is_dead(leader->sim, members[i].id);
    }
    n = view_servers(leader, members, n, servers);
    return voters == wanted && reconfig_next(servers, n, wanted).action == RECONFIG_NONE;
}

static void take_step(struct server *leader, struct raft_member *members, size_t n)
{
    struct reconfig_server servers[RAFT_MEMBERS_MAX + SERVERS_MAX];
    size_t n_all = view_servers(leader, members, n, servers);
    struct reconfig_step step = reconfig_next(servers, n_all, leader->sim->options->keep_voters);
    switch (step.action) {
    case RECONFIG_NONE:
        break;
    case RECONFIG_ADD:
        add_standby(leader, members, n, servers[step.server].id);
        break;
    case RECONFIG_PROMOTE:
        give_vote(leader, members, n, step.server);
        break;
    case RECONFIG_REMOVE:
        remove_member(leader, members, n, step.server);
        break;
    case RECONFIG_TRANSFER:
        transfer_to(leader, servers[step.server].id);
        break;
    }
}

void keep_voters(struct server *leader)
{
    struct sim *sim = leader->sim;
    struct raft_member members[RAFT_MEMBERS_MAX];
    size_t n = raft_node_members(leader->node, members);
    if (!raft_node_role(leader->node)->ready || leader->committed < last_members(leader)) {
        return;
    }
    if (is_settled(leader, members, n)) {
        sim->n_ballots = 0;
        remember_voters(sim, members, n);
    }
    empty_removed(leader, members, n);
    take_step(leader, members, n);
    if (sim->now_ms < sim->calm_ms && percent(sim, 10)) {
        lose_some_disk(sim);
    }
    if (sim->now_ms < sim->calm_ms && percent(sim, 3)) {
        draw_wishes(sim);
    }
}
