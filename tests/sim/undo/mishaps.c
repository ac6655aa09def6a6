/* The faults of a draw. Each fault begins a moment after it was drawn, so that it falls into the
 * operator's next request. All faults but an absent node end by themselves. */
#include "draw.h"

#include "../world/bucket.h"

struct mishap {
    struct event event;
    struct draw *draw;
    enum draw_fact kind;
    struct node *node; /* NULL: all nodes */
};

static void mishap_isolate(const struct mishap *m, bool is_cut)
{
    const struct life *life = m->draw->life;
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        if (&life->nodes[i] != m->node) {
            network_cut(&life->nodes[i].machine, &m->node->machine, is_cut);
            network_cut(&m->node->machine, &life->nodes[i].machine, is_cut);
        }
    }
}

static void mishap_end(struct event *event)
{
    struct mishap *m = container_of(event, struct mishap, event);
    struct life *life = m->draw->life;
    note("the fault ends");
    if (m->kind == DRAW_PARTITION) {
        mishap_isolate(m, false);
    }
    for (struct node *node = life->nodes; node < life->nodes + life->plan.n_nodes; node++) {
        if (m->node == NULL || m->node == node) {
            machine_power_on(&node->machine);
            node_start(node);
        }
    }
    m->draw->n_faults--;
    m->draw->fault_ns = world->now_ns;
    free(m);
}

static void mishap_moved(void *arg, const void *response)
{
    (void)arg;
    (void)response; /* the move may fail like any request during faults */
}

/* The replicas move to the three nodes that follow the chosen node. */
static void mishap_move(const struct mishap *m)
{
    struct life *life = m->draw->life;
    int32_t nodes[NODES_MAX];
    struct alter_partition_reassignments_request_partition partition = { .replicas = nodes };
    for (unsigned i = 0; i < 3; i++) {
        nodes[partition.n_replicas++] =
            (int32_t)(((unsigned)m->node->id + i) % life->plan.n_nodes) + 1;
    }
    struct alter_partition_reassignments_request_topic topic = { .name = text_of(DRAW_TOPIC),
                                                                 .partitions = &partition,
                                                                 .n_partitions = 1 };
    const struct alter_partition_reassignments_request request = { .timeout_ms = 1000,
                                                                   .topics = &topic,
                                                                   .n_topics = 1 };
    client_ask(&life->client, (unsigned)nodes[0] - 1, &wire_alter_partition_reassignments, 0,
               &request, 1200 * NS_PER_MS, mishap_moved, NULL);
}

static struct node *mishap_choose_node(const struct mishap *m)
{
    struct life *life = m->draw->life;
    struct node *leader = node_in_role(life, DRAW_TOPIC, PARTITION_LEADER);
    struct node *follower = node_in_role(life, DRAW_TOPIC, PARTITION_FOLLOWER);
    struct node *controller = node_in_control(life);
    return m->kind == DRAW_KILL_LEADER       ? leader
           : m->kind == DRAW_KILL_FOLLOWER   ? follower
           : m->kind == DRAW_KILL_CONTROLLER ? controller
           : chance(50)                      ? leader
           : chance(50)                      ? follower
                                             : controller;
}

static void mishap_begin(struct event *event)
{
    struct mishap *m = container_of(event, struct mishap, event);
    struct draw *d = m->draw;
    uint64_t ns = between(50, chance(70) ? 1000 : 5000) * NS_PER_MS;
    m->node = mishap_choose_node(m);
    if (m->node == NULL || (m->kind == DRAW_STAYS_DOWN && d->n_faults > 1)) {
        d->n_faults--;
        free(m);
        return;
    }
    note("fault %d begins, at %s", m->kind - DRAW_KILL_LEADER, m->node->machine.name);
    d->has[m->kind] = true;
    d->fault_ns = world->now_ns;
    if (m->kind == DRAW_POWER_CUT) {
        m->node = d->absent == NULL && chance(40) ? NULL : m->node;
        for (unsigned i = 0; i < d->life->plan.n_nodes; i++) {
            if (m->node == NULL || m->node == &d->life->nodes[i]) {
                node_cut_power(&d->life->nodes[i]);
            }
        }
    } else if (m->kind == DRAW_PARTITION) {
        mishap_isolate(m, true);
    } else if (m->kind == DRAW_OUTAGE) {
        store_service_go_away(ns);
    } else if (m->kind == DRAW_MOVE) {
        mishap_move(m);
    } else {
        node_kill(m->node);
    }
    if (m->kind == DRAW_STAYS_DOWN) {
        d->absent = m->node;
        d->absent->away = true;
    }
    event_init(&m->event, mishap_end);
    event_in(&m->event, ns);
}

void mishap_draw(struct draw *d)
{
    if (!chance(d->fault_rate)) {
        return;
    }
    enum draw_fact kind = (enum draw_fact)between(DRAW_KILL_LEADER, DRAW_STAYS_DOWN);
    if (d->life->plan.n_nodes > 3 && chance(50)) {
        kind = DRAW_MOVE;
    } else if (d->has[DRAW_TIERED] && chance(30)) {
        kind = DRAW_OUTAGE;
    } else if (kind == DRAW_STAYS_DOWN &&
               (d->absent != NULL || !watch_all_in_sync(d->life->watch))) {
        return; /* the node may have the only copy */
    }
    struct mishap *m = mem_zalloc(sizeof *m);
    *m = (struct mishap){ .draw = d, .kind = kind };
    d->n_faults++;
    event_init(&m->event, mishap_begin);
    event_in(&m->event, between(0, chance(70) ? 8 * NS_PER_MS : 300 * NS_PER_MS));
}

void mishaps_end(struct draw *d)
{
    AWAIT(d->n_faults == 0);
    if (d->absent != NULL) {
        d->absent->away = false;
        node_start(d->absent);
        d->absent = NULL;
    }
}
