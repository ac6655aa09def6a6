/* Scripted lives in which something happens at one step of a node's start. */
#include "scripted.h"

#include "../faults/nemesis.h"

#include "broker/internal.h"
#include "meta/node/internal.h"
#include "storage/ballast.h"

/* The node loses its metadata, and starts again up to the report of its logs. */
static void start_until_report(struct life *life, struct node *node)
{
    step_write(life, -1);
    step_stop(node);
    drive_clear(&node->machine.drive, "/data/raft", "");
    watch_forget_metadata(life->watch);
    node->lost_metadata = true;
    node_start(node);
    AWAIT(node->broker != NULL && node->broker->step == STARTUP_REPORT);
}

static void report_on_full_disk(struct life *life)
{
    struct node *node = &life->nodes[0];
    start_until_report(life, node);
    step_fill_disk(node, 0);
    step_sleep(2500);
    EXPECT(node->broker != NULL && node->broker->directories.report_lacks_space);
    node->machine.drive.taken = 0;
    AWAIT(node_serves(node));
}

/* The interrupted start has stamped the directory, so only the missing report shows that its logs
 * are from another history. Their truncations have to keep the records (rule 14). */
static void restart_during_adoption(struct life *life)
{
    struct node *node = &life->nodes[0];
    start_until_report(life, node);
    node_kill(node);
    node_start(node);
    AWAIT(node_serves(node));
    EXPECT(node->broker->replicas.returned);

    step_stop(node);
    node_start(node);
    AWAIT(node_serves(node));
    EXPECT(!node->broker->replicas.returned);
}

/* Each directory takes half of the space that it has measured for its ballast. The script takes the
 * other half, as a directory does that has measured at the same moment. */
static void ballasts_on_one_disk(struct life *life)
{
    struct node *node = &life->nodes[0];
    struct drive *drive = &node->machine.drive;
    step_stop(node);
    EXPECT(drive_remove(drive, "/disk1/" BALLAST_FILE, false) == 0);
    drive->mounts[1].hangs_until_ns = world->now_ns + NS_PER_S;
    node_start(node);
    step_sleep(900);
    step_fill_disk(node, 2 * LIFE_RESERVE_BYTES);
    AWAIT(drive_find(drive, "/disk1/" BALLAST_FILE) != NULL);
    step_fill_disk(node, drive_room(drive) / 2);
    AWAIT(node_serves(node));
    EXPECT(node->broker->stores.n == 2 && !drive->was_full);
}

/* The journal creates a log whose name an earlier log still has, as after a topic was re-created.
 * A damaged topic id must not make the earlier log's directory pass for a leftover. */
static void damaged_id_beside_a_namesake(struct life *life)
{
    static const struct uuid NEW_ID = { { 1, 2, 3 } };
    struct node *node = &life->nodes[0];
    struct drive *drive = &node->machine.drive;
    step_write(life, -1);
    step_sleep(10000);
    struct machine *was = machine_enter(&node->machine);
    log_begin_epoch(store_create(node->broker->store, &NEW_ID, text_of("t0"), 0,
                                 &replica_on(node, "t0")->topic->config.log),
                    0);
    machine_leave(was);
    step_sleep(80);
    node_kill(node);
    drive_rot(drive_find(drive, "/data/t0-0/partition.metadata"), 0, 0);
    node_start(node);
    AWAIT(node_serves(node));
    EXPECT(drive_find(drive, "/data/t0-0/00000000000000000000.log") != NULL);
}

/* A peer with old metadata rejects a node whose registration the controller has just accepted. The
 * node's requests after the rejoin must not pass for repetitions of its earlier requests. */
static void rejoin_after_registration(struct life *life)
{
    step_sleep(1000);
    struct node *controller = node_in_control(life);
    EXPECT(controller != NULL);
    struct node *node = &life->nodes[(unsigned)controller->id % life->plan.n_nodes];
    node_kill(node);
    drive_clear(&node->machine.drive, "/disk1", "");
    nemesis_note_loss(life, node, 1u << 1);
    node->accepts_loss = true; /* the consent takes a second request */
    node_start(node);
    AWAIT(node->broker->meta != NULL && meta_registration_is_accepted(node->broker->meta));

    struct machine *was = machine_enter(&node->machine);
    rejoin_start(node->broker, "a peer knows this node with another directory");
    machine_leave(was);
    EXPECT(node->broker->membership.rejoins);
    AWAIT(node_serves(node));
    EXPECT(report_unknown_stores(node->broker) == 0);
    AWAIT(watch_has_leaders(life->watch));
}

/* After a recovery, each node reports its logs. A second recovery voids the node's registration, so
 * the controller refuses that report. */
static void voters_recovered_during_report(struct life *life)
{
    step_sleep(1000);
    struct node *survivor = &life->nodes[0], *node = &life->nodes[1];
    node_kill(survivor);
    nemesis_go_on_alone(life, survivor);
    AWAIT(node->broker != NULL && node->broker->step == STARTUP_REPORT);
    node_kill(survivor);
    nemesis_go_on_alone(life, survivor);
    AWAIT(node->broker->meta->voters.superseded);

    /* The report may have left just before the node has heard of the recovery. */
    struct meta_request *report =
        container_of(list_first(&node->broker->meta->requests.list), struct meta_request, link);
    EXPECT(report->kind == META_REPORT_DIRECTORY);
    node->machine.drive.mounts[0].hangs_until_ns = world->now_ns + 500 * NS_PER_MS;
    struct machine *was = machine_enter(&node->machine);
    report->asked = survivor->id;
    EXPECT(meta_send_request(node->broker->meta, survivor->id, report));
    machine_leave(was);
    AWAIT(node->broker->restarts);
    AWAIT(node_serves(node) && watch_has_leaders(life->watch));
}

static void plan_spare_node(struct life_plan *plan)
{
    plan->n_voters = 3;
    plan->revote_ms = 1000;
}

/* A voter is replaced while it is down. It returns under a controller whose disk is new to it. */
static void former_voter_meets_new_disk(struct life *life)
{
    struct node *absent = &life->nodes[0], *renewed = &life->nodes[1], *spare = &life->nodes[3];
    step_write(life, -1);
    node_kill(absent);
    AWAIT(!meta_votes(spare->broker->meta, absent->id));
    step_sleep(1000);

    node_kill(renewed);
    drive_clear_all(&renewed->machine.drive);
    nemesis_note_loss(life, renewed, ALL_MOUNTS);
    node_start(renewed);
    AWAIT(node_serves(renewed));
    for (unsigned i = 0; node_in_control(life) != renewed; i++) {
        struct node *controller = node_in_control(life);
        EXPECT(controller != NULL && i < 20);
        struct machine *was = machine_enter(&controller->machine);
        meta_resign_to_next(controller->broker->meta);
        machine_leave(was);
        step_sleep(1000);
    }
    node_start(absent);
    AWAIT(node_serves(absent));
}

const struct scenario START_SCENARIOS[] = {
    { "report_on_full_disk", .run = report_on_full_disk },
    { "restart_during_adoption", .run = restart_during_adoption },
    { "ballasts_on_one_disk", .n_drives = 2, .run = ballasts_on_one_disk },
    { "damaged_id_beside_a_namesake", .run = damaged_id_beside_a_namesake },
    { "rejoin_after_registration", .n_nodes = 3, .n_drives = 2, .n_partitions = 6, .replication = 1,
      .run = rejoin_after_registration },
    { "voters_recovered_during_report", .n_nodes = 3, .run = voters_recovered_during_report },
    { "former_voter_meets_new_disk", .n_nodes = 4, .replication = 3, .adjust = plan_spare_node,
      .run = former_voter_meets_new_disk },
    { 0 },
};
