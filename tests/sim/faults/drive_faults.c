/* Lives of nodes with several drives: one of the further drives dies, hangs, is not mounted, or is
 * replaced by an empty one, while drives are added and replicas move between them. */
#include "nemesis.h"

#include "../world/drive_copy.h"

#include <chronik/meta/features.h>

static uint64_t now_and_then(unsigned percent, uint64_t low_ms, uint64_t high_ms)
{
    return chance(percent) ? between(low_ms, high_ms) * NS_PER_MS : 0;
}

/* Where a disk or the metadata loses what it had, all other disks must be there. Where most voters
 * are lost, the metadata does not change. */
void plan_draw_drives(struct life_plan *plan)
{
    bool loses = plan->replace_disk_ns + plan->loss_ns + plan->restore_ns + plan->rot_ns +
                         plan->scatter_ns + plan->outlive_ns + plan->accept_ns + plan->forget_ns >
                     0 ||
                 plan->lasting != LASTING_NONE;
    bool stands = plan->outlive_ns > 0;
    plan->drives = (struct drives_plan){
        .several = true,
        .fills_up = !loses && plan->full_ns + plan->unmount_ns == 0,
        .death_ns = now_and_then(loses ? 0 : 60, 1000, 4000),
        .hang_ns = now_and_then(loses ? 0 : 50, 1000, 4000),
        .unmount_ns = now_and_then(loses ? 0 : 25, 1000, 4000),
        .move_ns = now_and_then(stands ? 0 : 70, 20, 1000),
        .fill_ns = now_and_then(stands ? 0 : 40, 200, 2000),
        .add_ns = now_and_then(loses                         ? 0
                               : plan->old_level < LEVEL_MAX ? 100
                                                             : 30,
                               500, 2000),
    };
    plan->drive_bytes *= DRIVE_MOUNTS;
    if (!loses && chance(50)) {
        plan->replace_ms = (int)between(200, 3000);
    }
}

/* The small drives of uneven nodes have room for one journal. */
void plan_apply_drives(const struct life_plan *plan, struct node *node)
{
    unsigned n = plan->uneven || chance(15) ? 1 : (unsigned)between(2, DRIVE_MOUNTS);
    node->n_drives_max = n;
    node_set_drives(node, plan->old_level < LEVEL_OF_DIRECTORIES ? 1
                          : plan->drives.add_ns > 0              ? (unsigned)between(1, n)
                                                                 : n);
    node_set(node, "chronik.network.offload=%s", chance(50) ? "always" : "auto");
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
        note("%s of %s dies", drive_dir(mount), node->machine.name);
        node->machine.drive.harmed = true;
        fault_until(node, mount, work_again)->mount->dead = true;
    }
}

void strike_drive_hang(struct life *life)
{
    struct node *node = nemesis_node(life);
    unsigned mount = some_mount(node);
    if (mount > 0) {
        note("%s of %s hangs", drive_dir(mount), node->machine.name);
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
    node->machine.drive.taken = fault->mount->bytes_max = 0;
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
    if (mount > 0 && node_serves(node) && !life->unmounts) {
        struct drive_fault *fault = fault_until(node, mount, mount_again);
        note("%s of %s is not mounted", drive_dir(mount), node->machine.name);
        node_kill(node);
        drive_copy_take(&fault->copy, &node->machine.drive, drive_dir(mount), "");
        drive_clear(&node->machine.drive, drive_dir(mount), "");
        fault->mount->unmounted = true;
        nemesis_revive(life, node);
    }
}

void strike_drive_loss(struct life *life)
{
    struct node *node = &life->nodes[life->plan.bad_drive];
    unsigned mount = some_mount(node);
    if (mount > 0 && !life->unmounts && !watch_is_last_copy(life->watch, node)) {
        note("%s of %s is replaced by an empty one", drive_dir(mount), node->machine.name);
        node_kill(node);
        drive_clear(&node->machine.drive, drive_dir(mount), "");
        nemesis_note_loss(life, node, 1u << mount);
        overlaps_count(life, node, DISK_LOST);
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

/* Other programs fill or free a drive, and the balance, which would wait for minutes, is due. */
void strike_drive_fill(struct life *life)
{
    struct node *node = nemesis_node(life);
    struct drive *drive = &node->machine.drive;
    if (node_serves(node) && node->n_drives > 1) {
        unsigned mount = (unsigned)between(0, node->n_drives - 1);
        drive->mounts[mount].foreign = between(0, drive->capacity / 2);
        note("%s of %s has %llu bytes of other programs", drive_dir(mount), node->machine.name,
             (unsigned long long)drive->mounts[mount].foreign);
        drive->mounts[mount].bytes_max = 0;
        if (life->plan.drives.fills_up && chance(40)) {
            uint64_t left = chance(50) ? 0 : between(0, 2000000);
            drive->mounts[mount].bytes_max = drive_mount_used(drive, mount) + left;
            note("it has no room but %llu bytes", (unsigned long long)left);
        }
        node->broker->replicas.log_dirs.balance_ns = 0;
    }
}

void strike_drive_add(struct life *life)
{
    struct node *node = nemesis_node(life);
    if (node_serves(node) && node->n_drives < node->n_drives_max &&
        image_level(meta_image(node->broker->meta)) >= LEVEL_OF_DIRECTORIES) {
        note("%s gets %s", node->machine.name, drive_dir(node->n_drives));
        node_kill(node);
        node_set_drives(node, node->n_drives + 1);
        node_start(node);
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
