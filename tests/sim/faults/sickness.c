/* The faults of a sick node. Clients reach the node during all of them. */
#include "sickness.h"

#define SLOW_LINK_NS (100 * NS_PER_MS) /* for each packet */
#define SLOW_DISK_NS (150 * NS_PER_MS) /* for a typical write: above chronik.slow.node.ms */

static void sickness_set_paths(struct life *life, const struct node *node, enum lasting kind,
                               bool is_sick)
{
    const struct machine *own = &node->machine;
    const struct path_fault fault = {
        .until_ns = world->now_ns + (is_sick ? 60 * NS_PER_S : 1),
        .delay_ns = kind == LASTING_SLOW_LINK ? SLOW_LINK_NS : 0,
        .firewall = kind == LASTING_SLOW_LINK ? FIREWALL_NONE
                    : chance(50)              ? FIREWALL_DROPS
                                              : FIREWALL_REJECTS,
    };
    unsigned n = life->plan.n_nodes, index = (unsigned)(node - life->nodes);
    for (unsigned i = 1; i < (kind == LASTING_BROKEN_LINK ? 2 : n); i++) {
        const struct machine *other = &life->nodes[(index + i) % n].machine;
        if (kind == LASTING_CUT_OFF || kind == LASTING_BROKEN_LINK) {
            network_cut(own, other, is_sick);
            network_cut(other, own, is_sick);
        }
        if (kind == LASTING_CANNOT_DIAL || kind == LASTING_SLOW_LINK) {
            network_impair(own, other, &fault);
        }
        if (kind == LASTING_BLOCKED_PORT || kind == LASTING_SLOW_LINK) {
            network_impair(other, own, &fault);
        }
    }
}

void sickness_begin(struct life *life, struct node *node, enum lasting kind)
{
    struct drive *drive = &node->machine.drive;
    check(kind >= LASTING_CUT_OFF);
    note("%s is sick for good, in the way %d", node->machine.name, kind);
    sickness_set_paths(life, node, kind, true);
    drive->faults.write_ns += kind == LASTING_SLOW_DISK ? SLOW_DISK_NS : 0;
}

void sickness_cure(struct life *life, struct node *node, enum lasting kind)
{
    struct drive *drive = &node->machine.drive;
    note("%s is cured", node->machine.name);
    sickness_set_paths(life, node, kind, false);
    drive->faults.write_ns -= kind == LASTING_SLOW_DISK ? SLOW_DISK_NS : 0;
    drive->taken = kind == LASTING_FILLS ? 0 : drive->taken;
}

void sickness_run(struct node *node, enum lasting kind)
{
    struct drive *drive = &node->machine.drive;
    if (kind == LASTING_FILLS) {
        drive->taken += drive_room(drive) - min_u64(drive_room(drive), LIFE_RESERVE_BYTES / 2);
    }
    if (kind == LASTING_SLOW_PROCESSOR && node->broker != NULL &&
        node->machine.paused_until_ns <= world->now_ns) {
        machine_pause(&node->machine, 400 * NS_PER_MS);
        world_run(world->now_ns + 400 * NS_PER_MS);
    }
    world_run(world->now_ns + 100 * NS_PER_MS);
}
