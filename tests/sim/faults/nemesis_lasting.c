/* Faults that do not go by: the cluster has to get over one before anything heals.
 *
 * A node that is off, or whose disk hangs or is dead, must be replaced as leader and in the in-sync
 * sets, so that each partition takes writes again. While a node is sick (sickness.h), no partition
 * may go without a write for SICK_PAUSE_NS. A node whose disk another program has filled must
 * start, and serve. Two faults together may stop all writes, so only the checks of safety apply
 * until both are cured. */
#include "nemesis.h"

#include "sickness.h"

/* Writes may succeed for a moment before a fault shows. */
#define GRACE_NS NS_PER_S

/* The drawn faults of links and drives continue meanwhile, and a producer waits for up to 2 s. */
#define SICK_PAUSE_NS (10 * NS_PER_S)
#define SICK_NS       (12 * NS_PER_S)

static bool cluster_is_sound(struct life *life)
{
    bool votes[NODES_MAX];
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        if (!node_serves(&life->nodes[i])) {
            return false;
        }
    }
    /* A second node gets its vote together with the third. */
    unsigned n_voters = life->plan.n_nodes >= 3 ? 3 : life->plan.n_voters;
    return watch_all_in_sync(life->watch) && watch_voters(life->watch, votes) >= n_voters;
}

static bool victim_serves(struct life *life)
{
    return node_serves(life->victim);
}

static bool writes_go_on(struct life *life)
{
    return producer_wrote_since(life->producers[0], life->struck_ns + GRACE_NS);
}

static void restart_on_full_disk(struct life *life, struct node *node)
{
    struct drive *drive = &node->machine.drive;
    note("the disk of %s is full for good", node->machine.name);
    drive->taken += drive_room(drive);
    world_run(world->now_ns + between(0, 300) * NS_PER_MS);
    if (chance(50)) {
        node_kill(node);
    } else {
        node_cut_power(node);
        machine_power_on(&node->machine);
    }
    run_until(life, victim_serves, life->plan.liveness_ns, "a start on a full disk");
}

static void endure_sickness(struct life *life, struct node *node)
{
    sickness_begin(life, node, life->plan.lasting);
    while (!world->failed && world->now_ns < life->struck_ns + SICK_NS) {
        sickness_run(node, life->plan.lasting);
        if (world->now_ns >= life->struck_ns + SICK_PAUSE_NS &&
            !producer_wrote_since(life->producers[0], world->now_ns - SICK_PAUSE_NS)) {
            world_fail("a partition takes no writes beside a sick node");
        }
    }
    sickness_cure(life, node, life->plan.lasting);
}

static void endure_for(struct life *life, uint64_t ms)
{
    for (uint64_t end_ns = world->now_ns + ms * NS_PER_MS;
         !world->failed && world->now_ns < end_ns;) {
        sickness_run_all(life);
    }
}

/* The faults begin in either order, and end in either order. */
static void strike_two_faults(struct life *life, struct node *node)
{
    unsigned n = life->plan.n_nodes, index = (unsigned)(node - life->nodes);
    struct node *nodes[] = { node, &life->nodes[(index + between(1, n - 1)) % n] };
    const enum lasting kinds[] = { life->plan.lasting, life->plan.second_lasting };
    unsigned first = chance(25);
    sickness_begin(life, nodes[first], kinds[first]);
    endure_for(life, between(0, 10000));
    sickness_begin(life, nodes[!first], kinds[!first]);
    endure_for(life, between(2000, 10000));
    first = chance(50);
    sickness_cure(life, nodes[first], kinds[first]);
    endure_for(life, between(0, 2000));
    sickness_cure(life, nodes[!first], kinds[!first]);
}

static void fail_over(struct life *life, struct node *node)
{
    struct machine *machine = &node->machine;
    const char *dir = node_some_dir(node);
    struct drive_mount *mount = &machine->drive.mounts[drive_mount_of(dir)];
    if (life->plan.lasting == LASTING_OFF) {
        node_cut_power(node);
    } else if (life->plan.lasting == LASTING_HANG) {
        note("%s of %s hangs for good", dir, machine->name);
        mount->hangs_until_ns = world->now_ns + 2 * life->plan.liveness_ns;
    } else {
        note("%s of %s is dead for good", dir, machine->name);
        mount->dead = true;
    }
    node->away = true;
    if (run_until(life, writes_go_on, life->plan.liveness_ns, "writes beside a lasting fault")) {
        node_cut_power(node); /* for the repair */
    }
    node->away = mount->dead = false;
    mount->hangs_until_ns = 0;
}

void nemesis_last(struct life *life)
{
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        if (life->nodes[i].unborn) { /* its join may be drawn for after the wait below */
            life->nodes[i].unborn = false;
            node_start(&life->nodes[i]);
        }
    }
    if (!run_until(life, cluster_is_sound, life->plan.liveness_ns, "a sound cluster")) {
        return;
    }
    life->victim = nemesis_node(life);
    life->struck_ns = world->now_ns;
    life->n_faults++;
    if (life->plan.lasting == LASTING_FULL) {
        restart_on_full_disk(life, life->victim);
    } else if (life->plan.second_lasting != LASTING_NONE) {
        strike_two_faults(life, life->victim);
    } else if (life->plan.lasting >= LASTING_CUT_OFF) {
        endure_sickness(life, life->victim);
    } else {
        fail_over(life, life->victim);
    }
}
