/* Faults of two clusters. Each site has the usual nemesis, whose faults of the network also strike
 * between the sites. The others here are aimed at the moments of a handover. */
#include "script.h"

#include "../faults/nemesis.h"

struct site_event {
    struct event event;
    struct site *site;
    void (*run)(struct site *site);
};

static void site_event_fired(struct event *event)
{
    struct site_event *e = container_of(event, struct site_event, event);
    e->run(e->site);
    free(e);
}

static void site_schedule(struct site *site, uint64_t delay_ns, void (*run)(struct site *site))
{
    struct site_event *e = mem_alloc(sizeof *e);
    *e = (struct site_event){ .site = site, .run = run };
    event_init(&e->event, site_event_fired);
    event_in(&e->event, delay_ns);
}

/* ---- the nemeses ------------------------------------------------------------------------------*/

static uint64_t pair_draw_mean_ns(unsigned percent)
{
    return chance(percent) ? between(500, 3000) * NS_PER_MS : 0;
}

void pair_draw_faults(struct life_plan *plan)
{
    plan->chaos_ns = between(1000, 5000) * NS_PER_MS;
    plan->kill_ns = pair_draw_mean_ns(40);
    plan->power_ns = pair_draw_mean_ns(40);
    plan->stop_ns = pair_draw_mean_ns(20);
    plan->pause_ns = pair_draw_mean_ns(20);
    plan->break_ns = pair_draw_mean_ns(40) / 4;
    plan->clog_ns = pair_draw_mean_ns(30) / 2;
    plan->partition_ns = pair_draw_mean_ns(30);
    plan->full_ns = pair_draw_mean_ns(15);
    plan->files_ns = pair_draw_mean_ns(10);
    plan->all_at_once = (unsigned)between(0, 50);
    plan->relapse = chance(30) ? (unsigned)between(10, 80) : 0;
    plan_draw_network(plan);
}

static void site_heal(struct site *site)
{
    if (!site->life.healed && site->life.faults != NULL) {
        note("the nemesis of %s ends", site->name);
        nemesis_stop(&site->life);
        network_heal();
    }
    site->life.healed = true;
}

static void site_start_nemesis(struct site *site)
{
    if (!site->life.healed) {
        nemesis_start(&site->life);
        site_schedule(site, site->life.plan.chaos_ns, site_heal);
    }
}

void pair_schedule_faults(struct pair *pair)
{
    for (size_t i = 0; i < countof(pair->sites); i++) {
        uint64_t delay_ms = between(0, 1500 * pair->plan.n_handovers);
        site_schedule(&pair->sites[i], delay_ms * NS_PER_MS, site_start_nemesis);
    }
}

void pair_heal(struct pair *pair)
{
    pair->plan.ambush = 0;
    site_heal(&pair->sites[0]);
    site_heal(&pair->sites[1]);
}

/* ---- aimed faults -----------------------------------------------------------------------------*/

static void site_strike(struct site *site)
{
    struct life *life = &site->life;
    struct node *node = chance(70) ? &life->nodes[site_leader(site, 0)] : nemesis_node(life);
    life->n_faults++;
    if (chance(25)) {
        machine_pause(&node->machine, between(10, 2000) * NS_PER_MS);
        return;
    }
    if (chance(50)) {
        node_kill(node);
    } else {
        node_cut_power(node);
    }
    nemesis_revive(life, node);
}

void site_ambush(struct site *site)
{
    site_schedule(site, between(0, chance(70) ? 10 * NS_PER_MS : 60 * NS_PER_MS), site_strike);
}

void site_cut_power(struct site *site)
{
    site->life.n_faults++;
    for (unsigned i = 0; i < site->life.plan.n_nodes; i++) {
        node_cut_power(&site->life.nodes[i]);
        nemesis_revive(&site->life, &site->life.nodes[i]);
    }
}

static void site_set_link(struct site *site, bool is_cut)
{
    const struct life *ours = &site->life, *theirs = &site->other->life;
    for (unsigned i = 0; i < ours->plan.n_nodes; i++) {
        for (unsigned k = 0; k < theirs->plan.n_nodes; k++) {
            network_cut(&ours->nodes[i].machine, &theirs->nodes[k].machine, is_cut);
        }
    }
}

static void site_mend_link(struct site *site)
{
    site_set_link(site, false);
}

void site_cut_link(struct site *site, uint64_t ns)
{
    site->life.n_faults++;
    site_set_link(site, true);
    site_schedule(site, ns, site_mend_link);
}

void site_garble(const struct site *site, unsigned percent)
{
    const struct life *ours = &site->life, *theirs = &site->other->life;
    for (unsigned i = 0; i < ours->plan.n_nodes; i++) {
        for (unsigned k = 0; k < theirs->plan.n_nodes; k++) {
            network->paths[ours->nodes[i].machine.index][theirs->nodes[k].machine.index].garbles =
                percent;
            theirs->nodes[k].watch = NULL;
        }
    }
}

void site_lose_records(struct script *s, struct site *site)
{
    struct life *life = &site->life;
    int32_t leader, follower;
    if (!watch_two_in_sync(life->watch, PAIR_TOPIC, 0, &leader, &follower)) {
        return;
    }
    life->n_faults++;
    node_kill(&life->nodes[follower - 1]);
    for (int i = 0; i < 50 && !watch_is_only_copy(life->watch, PAIR_TOPIC, 0, leader); i++) {
        script_wait(s, "records that only the leader has");
    }
    script_sleep(s, 0, 300);
    node_kill(&life->nodes[leader - 1]);
    life->nodes[follower - 1].ended = true;
    for (int i = 0; i < 100 && site_leader(site, 0) != (unsigned)follower - 1; i++) {
        script_wait(s, "an unclean election");
    }
    nemesis_revive(life, &life->nodes[leader - 1]);
}

/* ---- addresses --------------------------------------------------------------------------------*/

static void site_forbid_paths(const struct site *site, const struct node *from, bool is_forbidden)
{
    const struct life *theirs = &site->other->life;
    for (unsigned i = 1; i < theirs->plan.n_nodes; i++) {
        network->paths[from->machine.index][theirs->nodes[i].machine.index].forbidden =
            is_forbidden;
    }
}

void site_limit_network(struct site *site)
{
    struct net_address allowed = network_address(&site->other->life.nodes[0].machine, 0);
    char ip[NET_ADDRESS_TEXT];
    for (unsigned i = 0; i < site->life.plan.n_nodes; i++) {
        struct node *node = &site->life.nodes[i];
        node_set(node, "chronik.mirror.networks=%s/32", net_format_ip(&allowed, ip));
        site_forbid_paths(site, node, true);
    }
}

void site_open_network(struct site *site)
{
    for (unsigned i = 0; i < site->life.plan.n_nodes; i++) {
        struct node *node = &site->life.nodes[i];
        node_kill(node);
        node->argc -= 2; /* the limit was the last setting */
        node->ended = true;
        site_forbid_paths(site, node, false);
    }
}
