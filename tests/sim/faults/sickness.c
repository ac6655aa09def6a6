/* The faults of a sick node. Clients reach the node during all of them, unless it is down. */
#include "sickness.h"

#define TICK_NS       (100 * NS_PER_MS)
#define SLOW_LINK_NS  (100 * NS_PER_MS) /* for each packet */
#define LINK_QUEUE_NS (200 * NS_PER_MS)
#define SLOW_DISK_NS  (150 * NS_PER_MS) /* for a typical write: above chronik.slow.node.ms */
#define RESTART_NS    (5 * NS_PER_S)    /* from a node's return to the stop of the next node */

const char *sickness_name(enum lasting kind)
{
    static const char *const NAMES[LASTING_COUNT] = {
        [LASTING_NONE] = "none",
        [LASTING_CUT_OFF] = "cut-off",
        [LASTING_CANNOT_DIAL] = "cannot-dial",
        [LASTING_BLOCKED_PORT] = "blocked-port",
        [LASTING_BROKEN_LINK] = "broken-link",
        [LASTING_FILLS] = "full-disk",
        [LASTING_SLOW_DISK] = "slow-disk",
        [LASTING_SLOW_PROCESSOR] = "slow-processor",
        [LASTING_SLOW_LINK] = "slow-link",
        [LASTING_NO_DESCRIPTORS] = "no-descriptors",
        [LASTING_LIMITED_DISK] = "limited-disk",
        [LASTING_LIMITED_LINK] = "limited-link",
        [LASTING_KILLED] = "kill",
        [LASTING_ROLLING_RESTART] = "rolling-restart",
    };
    check(NAMES[kind] != NULL);
    return NAMES[kind];
}

/* ---- links ------------------------------------------------------------------------------------*/

/* Returns true if the fault of the node `own` cuts it off from the node `other`. */
static bool sickness_cuts(const struct life *life, unsigned own, unsigned other)
{
    enum lasting kind = life->sicknesses.of[own];
    return kind == LASTING_CUT_OFF ||
           (kind == LASTING_BROKEN_LINK && other == (own + 1) % life->plan.n_nodes);
}

/* A path has the faults of both its ends. */
static void sickness_set_path(const struct life *life, unsigned from, unsigned to)
{
    const struct sicknesses *s = &life->sicknesses;
    struct path_fault fault = { .until_ns = world->now_ns + 600 * NS_PER_S };
    if (s->of[from] == LASTING_SLOW_LINK || s->of[to] == LASTING_SLOW_LINK) {
        fault.delay_ns = SLOW_LINK_NS;
    }
    if (s->of[to] == LASTING_LIMITED_LINK) {
        fault.bytes_per_s = SICKNESS_BYTES_PER_S / (life->plan.n_nodes - 1);
        fault.queue_ns = LINK_QUEUE_NS;
    }
    fault.firewall = s->of[from] == LASTING_CANNOT_DIAL  ? s->firewall[from]
                     : s->of[to] == LASTING_BLOCKED_PORT ? s->firewall[to]
                                                         : FIREWALL_NONE;
    if (fault.delay_ns + fault.bytes_per_s == 0 && fault.firewall == FIREWALL_NONE) {
        fault.until_ns = world->now_ns + 1;
    }
    const struct machine *a = &life->nodes[from].machine, *b = &life->nodes[to].machine;
    network_cut(a, b, sickness_cuts(life, from, to) || sickness_cuts(life, to, from));
    network_impair(a, b, &fault);
}

/* ---- beginning and end ------------------------------------------------------------------------*/

static void sickness_set(struct life *life, struct node *node, enum lasting kind, bool is_sick)
{
    struct drive *drive = &node->machine.drive;
    unsigned index = (unsigned)(node - life->nodes);
    life->sicknesses.of[index] = is_sick ? kind : LASTING_NONE;
    switch (kind) {
    case LASTING_FILLS:
        drive->taken = is_sick ? drive->taken : 0;
        break;
    case LASTING_SLOW_DISK:
        drive->faults.write_ns += is_sick ? SLOW_DISK_NS : -SLOW_DISK_NS;
        break;
    case LASTING_LIMITED_DISK:
        drive->faults.bytes_per_s = is_sick ? SICKNESS_BYTES_PER_S : 0;
        break;
    case LASTING_NO_DESCRIPTORS:
        node->machine.out_of_files = false; /* sickness_keep() takes them */
        break;
    case LASTING_KILLED:
        node->away = is_sick;
        (is_sick ? node_kill : node_start)(node);
        break;
    case LASTING_SLOW_PROCESSOR:
    case LASTING_ROLLING_RESTART:
        break;
    default:
        for (unsigned i = 1; i < life->plan.n_nodes; i++) {
            sickness_set_path(life, index, (index + i) % life->plan.n_nodes);
            sickness_set_path(life, (index + i) % life->plan.n_nodes, index);
        }
    }
}

void sickness_begin(struct life *life, struct node *node, enum lasting kind)
{
    struct sicknesses *s = &life->sicknesses;
    unsigned index = (unsigned)(node - life->nodes);
    check(kind >= LASTING_CUT_OFF && s->of[index] == LASTING_NONE);
    note("%s has the fault %s", node->machine.name, sickness_name(kind));
    s->firewall[index] = chance(50) ? FIREWALL_DROPS : FIREWALL_REJECTS;
    if (kind == LASTING_ROLLING_RESTART) {
        s->restarted = index + life->plan.n_nodes - 1;
    }
    sickness_set(life, node, kind, true);
}

void sickness_cure(struct life *life, struct node *node, enum lasting kind)
{
    note("%s is cured", node->machine.name);
    sickness_set(life, node, kind, false);
}

/* ---- meanwhile --------------------------------------------------------------------------------*/

/* Two slow processors run at different times. */
static void sickness_keep(struct node *node, enum lasting kind)
{
    struct drive *drive = &node->machine.drive;
    if (kind == LASTING_FILLS) {
        drive->taken += drive_room(drive) - min_u64(drive_room(drive), LIFE_RESERVE_BYTES / 2);
    }
    if (kind == LASTING_SLOW_PROCESSOR && node->broker != NULL &&
        (world->now_ns / TICK_NS + (uint64_t)node->id) % 5 == 0) {
        machine_pause(&node->machine, 4 * TICK_NS);
    }
    if (kind == LASTING_NO_DESCRIPTORS) {
        node->machine.out_of_files = node_serves(node);
    }
}

static void sickness_restart_next(struct life *life)
{
    struct sicknesses *s = &life->sicknesses;
    do {
        s->restarted = (s->restarted + 1) % life->plan.n_nodes;
    } while (s->of[s->restarted] != LASTING_NONE && s->of[s->restarted] != LASTING_ROLLING_RESTART);
    node_stop(&life->nodes[s->restarted]);
    s->is_restarting = true;
}

void sickness_run(struct node *node, enum lasting kind)
{
    sickness_keep(node, kind);
    world_run(world->now_ns + TICK_NS);
}

void sickness_run_all(struct life *life)
{
    struct sicknesses *s = &life->sicknesses;
    if (s->is_restarting) {
        struct node *node = &life->nodes[s->restarted];
        node_start(node);
        s->is_restarting = node->stopping || !node_serves(node);
        s->restart_due_ns = world->now_ns + RESTART_NS;
    }
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        sickness_keep(&life->nodes[i], s->of[i]);
        if (s->of[i] == LASTING_ROLLING_RESTART && world->now_ns >= s->restart_due_ns &&
            !s->is_restarting) {
            sickness_restart_next(life);
        }
    }
    world_run(world->now_ns + TICK_NS);
}
