/* Lives of nodes with several drives: one of the further drives dies, hangs, is not mounted, or is
 * replaced by an empty one, while replicas move between them. */
#include "nemesis.h"

#include "drive_copy.h"

#include <chronik/meta/features.h>

/* The faults of a node's only directory give way to these. */
void plan_draw_drives(struct life_plan *plan)
{
    plan->drives = (struct drives_plan){
        .several = true,
        .death_ns = chance(50) ? between(1000, 4000) * NS_PER_MS : 0,
        .hang_ns = chance(40) ? between(1000, 4000) * NS_PER_MS : 0,
        .unmount_ns = chance(20) ? between(1000, 4000) * NS_PER_MS : 0,
        .loss_ns = plan->replace_disk_ns > 0 ? plan->replace_disk_ns : plan->loss_ns,
        .move_ns = chance(70) ? between(20, 1000) * NS_PER_MS : 0,
    };
    plan->replace_disk_ns = plan->loss_ns = plan->unmount_ns = plan->restore_ns = 0;
    plan->rot_ns = plan->scatter_ns = plan->outlive_ns = plan->accept_ns = plan->forget_ns = 0;
    plan->legacy = plan->uneven = plan->empty_first = false;
    plan->inherited = (struct legacy_records){ 0 };
    plan->old_level = LEVEL_MAX;
    plan->drive_bytes *= DRIVE_MOUNTS;
    plan->replace_ms = chance(50) ? (int)between(200, 3000) : plan->replace_ms;
    if (plan->drives.loss_ns > 0) { /* while one drive loses what it had, the others must keep it */
        plan->drives.death_ns = plan->drives.unmount_ns = 0;
        plan->kill_ns = plan->power_ns = 0;
    }
}

struct drive_fault {
    struct event event;
    struct node *node;
    struct drive_mount *mount;
    struct drive_copy copy; /* of a drive that is not mounted */
};

/* Returns one of the node's further drives that has no fault now; 0 if that one has. */
static unsigned some_mount(const struct node *node)
{
    unsigned i = node->n_drives > 1 ? (unsigned)between(1, node->n_drives - 1) : 0;
    const struct drive_mount *mount = &node->machine.drive.mounts[i];
    return mount->dead || mount->unmounted ? 0 : i;
}

static const char *path_of(unsigned mount)
{
    return mount == 1 ? "/disk1" : "/disk2";
}

static struct drive_fault *fault_until(struct node *node, unsigned mount,
                                       void (*end)(struct event *event))
{
    struct drive_fault *fault = mem_zalloc(sizeof *fault);
    fault->node = node;
    fault->mount = &node->machine.drive.mounts[mount];
    event_init(&fault->event, end);
    event_in(&fault->event, between(100, 6000) * NS_PER_MS);
    return fault;
}

static void work_again(struct event *event)
{
    struct drive_fault *fault = container_of(event, struct drive_fault, event);
    note("a drive of %s works again", fault->node->machine.name);
    fault->mount->dead = false;
    free(fault);
}

void strike_drive_death(struct life *life)
{
    struct node *node = nemesis_node(life);
    unsigned mount = some_mount(node);
    if (mount > 0) {
        note("%s of %s dies", path_of(mount), node->machine.name);
        node->machine.drive.harmed = true;
        fault_until(node, mount, work_again)->mount->dead = true;
    }
}

void strike_drive_hang(struct life *life)
{
    struct node *node = nemesis_node(life);
    unsigned mount = some_mount(node);
    if (mount > 0) {
        note("%s of %s hangs", path_of(mount), node->machine.name);
        node->machine.drive.mounts[mount].hangs_until_ns =
            world->now_ns + between(100, 6000) * NS_PER_MS;
    }
}

static void mount_again(struct event *event)
{
    struct drive_fault *fault = container_of(event, struct drive_fault, event);
    struct node *node = fault->node;
    note("a drive of %s is mounted again", node->machine.name);
    node_kill(node);
    fault->mount->unmounted = false;
    node->machine.drive.taken = 0;
    drive_copy_put_back(&fault->copy, &node->machine.drive);
    drive_copy_release(&fault->copy);
    node_start(node);
    free(fault);
}

/* Only once the cluster knows the drive. */
void strike_drive_unmount(struct life *life)
{
    struct node *node = nemesis_node(life);
    unsigned mount = some_mount(node);
    if (mount > 0 && node_serves(node)) {
        struct drive_fault *fault = fault_until(node, mount, mount_again);
        note("%s of %s is not mounted", path_of(mount), node->machine.name);
        node_kill(node);
        drive_copy_take(&fault->copy, &node->machine.drive, path_of(mount), "");
        drive_clear(&node->machine.drive, path_of(mount), "");
        fault->mount->unmounted = true;
        nemesis_revive(life, node);
    }
}

void strike_drive_loss(struct life *life)
{
    struct node *node = &life->nodes[life->plan.bad_drive];
    unsigned mount = some_mount(node);
    if (mount > 0 && !watch_is_last_copy(life->watch, node)) {
        note("%s of %s is replaced by an empty one", path_of(mount), node->machine.name);
        node_kill(node);
        drive_clear(&node->machine.drive, path_of(mount), "");
        node->machine.drive.harmed = true;
        watch_forgive(life->watch, node);
        nemesis_go_down(life, node);
    }
}

static void maybe_move(struct partition *p, void *arg)
{
    const struct stores *stores = arg;
    if (chance(30)) {
        log_move_to(p, stores->items[between(0, stores->n - 1)]);
    }
}

void strike_drive_move(struct life *life)
{
    struct node *node = nemesis_node(life);
    if (node_serves(node) && node->n_drives > 1) {
        struct machine *was = machine_enter(&node->machine);
        replicas_each(&node->broker->replicas, maybe_move, &node->broker->stores);
        machine_leave(was);
    }
}

static bool needs_restart(const struct node *node)
{
    const struct stores *stores = &node->broker->stores;
    bool has_offline = stores->n_missing > 0;
    for (size_t i = 0; i < stores->n; i++) {
        has_offline |= store_is_offline(stores->items[i]);
    }
    for (unsigned i = 0; i < node->n_drives; i++) {
        const struct drive_mount *mount = &node->machine.drive.mounts[i];
        has_offline &= !mount->dead && !mount->unmounted;
    }
    return has_offline;
}

void strike_drive_repair(struct life *life)
{
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        struct node *node = &life->nodes[i];
        if (node_serves(node) && needs_restart(node)) {
            node_kill(node);
            node_start(node);
        } else if (life->healed && node->ended) {
            node_start(node);
        }
    }
}
