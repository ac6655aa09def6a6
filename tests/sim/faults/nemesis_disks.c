/* Faults of disks and directories: bits that turn over, directories that are lost, replaced, or get
 * an older copy of themselves, and disks that are not mounted. */
#include "nemesis.h"

#include "../world/drive_copy.h"

#include <chronik/meta/duty.h>

#include "meta/node/internal.h"

/* A file of some partition; NULL: there is none. */
static struct inode *some_stored_file(const struct node *node, const char **ret_dir)
{
    const struct inode *data = drive_find(&node->machine.drive, node_some_dir(node));
    struct inode *chosen = NULL;
    uint64_t n = 0;
    for (size_t i = 0; data != NULL && i < data->names.n; i++) {
        const struct name *log = &data->names.items[i];
        bool is_log = log->inode->is_dir && strchr(log->text, '-') != NULL;
        for (size_t f = 0; is_log && f < log->inode->names.n; f++) {
            struct inode *file = log->inode->names.items[f].inode;
            if (file->content.len > 0 && once_in(++n)) {
                chosen = file;
                *ret_dir = log->text;
            }
        }
    }
    return chosen;
}

/* A bit turns over in what the bad drive has stored. */
void strike_rot(struct life *life)
{
    struct node *node = &life->nodes[life->plan.bad_drive];
    struct machine *machine = &node->machine;
    const char *dir = NULL;
    struct inode *file = some_stored_file(node, &dir);
    if (file != NULL) {
        uint64_t at = between(0, file->content.len - 1);
        note("%s: a bit turns over in %s at byte %llu of %zu", machine->name, dir,
             (unsigned long long)at, file->content.len);
        drive_rot(file, at, (unsigned)between(0, 7));
        machine->drive.harmed = true;
        watch_rot(life->watch, node, dir);
        overlaps_count(life, node, DISK_DAMAGED);
    }
}

/* All nodes end, and when they begin again their metadata is gone: once in a life. */
struct amnesia {
    struct event event;
    struct life *life;
    unsigned tries;
};

/* A cluster that begins anew has the level of its newest nodes, and says that the others need their
 * release: a rolling upgrade that was under way ends here. */
static void end_upgrade(struct life *life)
{
    int16_t level = 0;
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        level = (int16_t)max_i64(level, life->nodes[i].level);
    }
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        life->nodes[i].level = level;
    }
}

static void forget(struct event *event)
{
    struct amnesia *amnesia = container_of(event, struct amnesia, event);
    struct life *life = amnesia->life;
    bool ended = true;
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        ended &= life->nodes[i].broker == NULL;
    }
    if (!ended && !life->healed && amnesia->tries-- > 0) {
        event_in(event, 10 * NS_PER_MS);
        return;
    }
    for (unsigned i = 0; i < life->plan.n_nodes && !life->healed; i++) {
        node_kill(&life->nodes[i]);
        drive_clear(&life->nodes[i].machine.drive, "/data/raft", "");
        life->nodes[i].lost_metadata = true;
        nemesis_revive(life, &life->nodes[i]);
    }
    if (!life->healed) {
        note("all metadata is lost");
        end_upgrade(life);
        watch_forget_metadata(life->watch);
    }
    free(amnesia);
}

/* Of a partition without a record nothing is left that could be taken over. */
static bool all_have_records(const struct life *life)
{
    for (unsigned i = 0; i < life->history.n_keys; i++) {
        const struct history_key *key = &life->history.keys[i];
        if (watch_committed_end(life->watch, key->topic, key->partition) <= 0) {
            return false;
        }
    }
    return true;
}

void strike_amnesia(struct life *life)
{
    if (life->forgets || !all_have_records(life)) {
        return;
    }
    life->forgets = true;
    struct amnesia *amnesia = mem_zalloc(sizeof *amnesia);
    *amnesia = (struct amnesia){ .life = life, .tries = chance(50) ? 300 : 0 };
    for (unsigned i = 0; i < life->plan.n_nodes && amnesia->tries > 0; i++) {
        node_stop(&life->nodes[i]);
    }
    event_init(&amnesia->event, forget);
    event_in(&amnesia->event, 0);
}

/* The metadata of the controller, if there is one; NULL: there is none. */
static const struct meta *find_controller(const struct life *life)
{
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        const struct broker *broker = life->nodes[i].broker;
        if (broker != NULL && broker->replicas.started && meta_is_controller(broker->meta)) {
            return broker->meta;
        }
    }
    return NULL;
}

/* A node may lose its disk for good when the cluster knows it, the vote that another one lost is
 * replaced, and no disk is away: two may be too many. Voters that rest or are drained do not count:
 * they may be without a vote in a moment. A node that began its cluster alone would begin another
 * one. */
static bool may_lose_its_disk(struct life *life, const struct node *node, bool for_good)
{
    const struct meta *meta = find_controller(life);
    struct raft_member members[RAFT_MEMBERS_MAX];
    bool founder = life->plan.n_voters == 1 && node->join_at == 0;
    if (meta == NULL || founder || (for_good && life->unmounts) ||
        image_broker(meta_image(meta), node->id) == NULL ||
        !raft_node_members_committed(meta->replica.node)) {
        return false;
    }
    size_t n = raft_node_members(meta->replica.node, members), n_voters = 0;
    uint64_t vote = 0;
    for (size_t i = 0; i < n; i++) {
        bool votes = members[i].role == RAFT_MEMBER_VOTER;
        bool own = node_of_raft_id(members[i].id) == node->id;
        if (members[i].id == life->lost_vote && !own) {
            return false;
        }
        int32_t voter = node_of_raft_id(members[i].id);
        n_voters += votes && broker_duty(meta_image(meta), voter) == DUTY_ACTIVE;
        vote = own && votes ? members[i].id : vote;
    }
    life->lost_vote = for_good && n_voters > 2 ? vote : life->lost_vote;
    return n_voters > 2;
}

/* A snapshot of a node's directory, which the node gets back later. */
struct disk_image {
    struct event event;
    struct life *life;
    struct node *node;
    struct node *absent; /* is kept down; may be NULL */
    struct drive_copy copy;
};

/* Starts the node that was kept down, and kills `node` (NULL: none) in its place. */
static void keep_down(struct disk_image *backup, struct node *node)
{
    if (backup->absent != NULL) {
        backup->absent->away = false;
        node_start(backup->absent);
    }
    backup->absent = node;
    if (node != NULL) {
        node_kill(node);
        node->away = true;
    }
}

static void end_rollback(struct event *event)
{
    struct disk_image *backup = container_of(event, struct disk_image, event);
    keep_down(backup, NULL);
    drive_copy_release(&backup->copy);
    free(backup);
}

static void put_back(struct disk_image *backup)
{
    struct node *node = backup->node;
    if (!backup->life->healed) {
        note("%s gets an older copy of its directory", node->machine.name);
        drive_copy_put_back(&backup->copy, &node->machine.drive);
        nemesis_note_loss(backup->life, node, 1u << drive_mount_of(backup->copy.items[0].path));
        overlaps_count(backup->life, node, DISK_ROLLED_BACK);
    }
    node->away = false;
    node_start(node);
    event_init(&backup->event, end_rollback);
    /* The absent node mostly outlasts an election's grace period. */
    event_in(&backup->event, (chance(30) ? between(0, 3000) : between(5000, 12000)) * NS_PER_MS);
}

static void wait_for_successors(struct event *event)
{
    struct disk_image *backup = container_of(event, struct disk_image, event);
    if (backup->life->healed || watch_can_do_without(backup->life->watch, backup->node)) {
        put_back(backup);
    } else {
        event_in(event, 500 * NS_PER_MS);
    }
}

static void roll_back(struct event *event)
{
    struct disk_image *backup = container_of(event, struct disk_image, event);
    struct node *other = nemesis_node(backup->life);
    if (backup->life->healed) {
        end_rollback(event);
        return;
    }
    if (backup->life->plan.power_ns > 0 && chance(60)) {
        node_cut_power(backup->node); /* no token then proves the rollback */
        machine_power_on(&backup->node->machine);
    }
    node_kill(backup->node);
    backup->node->away = true;
    if (!plan_has_second_copy(&backup->life->plan)) {
        keep_down(backup, NULL);
        event_init(event, wait_for_successors);
        event_in(event, 2 * NS_PER_S);
        return;
    }
    while (other == backup->node || (other == backup->absent && backup->life->plan.n_nodes > 2)) {
        other = &backup->life->nodes[prng_below(&world->prng, backup->life->plan.n_nodes)];
    }
    keep_down(backup, other);
    put_back(backup);
}

/* Once in a life. The snapshot may include raft/ if enough other nodes vote. The kill of another
 * node leaves the next records and metadata on a bare majority; a restart of the node itself makes
 * the snapshot's stamp an older one. */
void strike_restore(struct life *life)
{
    struct node *node = nemesis_node(life), *victim = nemesis_node(life);
    if (life->restores || !node_serves(node)) {
        return;
    }
    life->restores = true;
    struct disk_image *backup = mem_zalloc(sizeof *backup);
    *backup = (struct disk_image){ .life = life, .node = node };
    bool has_raft = chance(50) && may_lose_its_disk(life, node, false);
    note("the directory of %s is copied %s raft/", node->machine.name,
         has_raft ? "with" : "without");
    drive_copy_take(&backup->copy, &node->machine.drive, node_some_dir(node),
                    has_raft ? "" : "raft");
    if (victim != node) {
        keep_down(backup, victim);
    } else if (chance(70)) {
        node_kill(victim);
        nemesis_revive(life, victim);
    }
    event_init(&backup->event, roll_back);
    event_in(&backup->event, between(100, 4000) * NS_PER_MS);
}

/* A node loses raft/, which was on a drive of its own: it goes on without its vote. */
void strike_lapse(struct life *life)
{
    struct node *node = nemesis_node(life);
    if (may_lose_its_disk(life, node, true)) {
        node_kill(node);
        note("%s loses its Raft directory", node->machine.name);
        drive_clear(&node->machine.drive, "/data/raft", "");
        nemesis_revive(life, node);
    }
}

/* The bad drive loses everything but the metadata's directory, which is on another one. */
void strike_loss(struct life *life)
{
    struct node *node = &life->nodes[life->plan.bad_drive];
    struct drive *drive = &node->machine.drive;
    if (node->n_drives > 1 && chance(50)) {
        strike_drive_loss(life);
        return;
    }
    if (watch_is_last_copy(life->watch, node) || /* an administrator would have to give it up */
        !may_lose_its_disk(life, node, false)) { /* it does not vote until it is let in again */
        return;
    }
    node_kill(node);
    note("%s loses its logs", node->machine.name);
    drive_clear(drive, "/data", "raft");
    nemesis_note_loss(life, node, 1);
    overlaps_count(life, node, DISK_LOST);
    nemesis_go_down(life, node);
}

/* A disk that is not in its node now. */
struct kept_disk {
    struct event event;
    struct life *life;
    struct node *node;
    struct drive_copy copy;
};

static struct kept_disk *take_disk(struct life *life, struct node *node)
{
    struct kept_disk *kept = mem_zalloc(sizeof *kept);
    kept->life = life;
    kept->node = node;
    node_kill(node);
    drive_copy_take(&kept->copy, &node->machine.drive, "/data", "");
    drive_clear(&node->machine.drive, "/data", "");
    return kept;
}

static void give_back(struct kept_disk *kept)
{
    node_kill(kept->node);
    kept->node->machine.drive.taken = 0;
    drive_copy_put_back(&kept->copy, &kept->node->machine.drive);
    drive_copy_release(&kept->copy);
    nemesis_revive(kept->life, kept->node);
    free(kept);
}

/* The old disk is there again, and the new one is not. */
static void find_old_disk(struct event *event)
{
    struct kept_disk *kept = container_of(event, struct kept_disk, event);
    struct node *node = kept->node;
    if (kept->life->healed) {
        drive_copy_release(&kept->copy);
        free(kept);
    } else if (node->machine.drive.mounts[0].unmounted ||
               watch_is_last_copy(kept->life->watch, node) ||
               !may_lose_its_disk(kept->life, node, true)) {
        event_in(event, 500 * NS_PER_MS);
    } else {
        note("%s has its old disk again", node->machine.name);
        node->had_old_disk = true;
        nemesis_note_loss(kept->life, node, 1);
        overlaps_count(kept->life, node, DISK_ROLLED_BACK);
        give_back(kept);
    }
}

/* The bad drive is replaced by an empty one. */
void strike_replace(struct life *life)
{
    struct node *node = &life->nodes[life->plan.bad_drive];
    if (node->n_drives > 1 && chance(50)) {
        strike_drive_loss(life);
        return;
    }
    if (watch_is_last_copy(life->watch, node) || !may_lose_its_disk(life, node, true)) {
        return;
    }
    struct kept_disk *old = take_disk(life, node);
    note("%s gets an empty disk", node->machine.name);
    nemesis_note_loss(life, node, 1);
    overlaps_count(life, node, DISK_LOST);
    nemesis_go_down(life, node);
    event_init(&old->event, find_old_disk);
    event_in(&old->event, between(500, 6000) * NS_PER_MS);
}

static void mount_again(struct event *event)
{
    struct kept_disk *kept = container_of(event, struct kept_disk, event);
    note("the disk of %s is mounted again", kept->node->machine.name);
    kept->node->machine.drive.mounts[0].unmounted = kept->life->unmounts = false;
    give_back(kept);
}

/* A node is started before its disk is mounted: it must not serve, nor take it for a new one. */
void strike_unmount(struct life *life)
{
    struct node *node = nemesis_node(life);
    if (life->unmounts || !may_lose_its_disk(life, node, false) ||
        !drive_find(&node->machine.drive, "/data")) {
        return;
    }
    struct kept_disk *kept = take_disk(life, node);
    note("the disk of %s is not mounted", node->machine.name);
    node->machine.drive.mounts[0].unmounted = life->unmounts = true;
    nemesis_revive(life, node);
    event_init(&kept->event, mount_again);
    event_in(&kept->event, between(10, 6000) * NS_PER_MS);
}
