/* Scripted lives of replicas that are damaged, late, or short of space. */
#include "scripted.h"

#include "../faults/nemesis.h"
#include "../faults/sickness.h"
#include "../world/stored.h"

#include <chronik/storage/producers.h>
#include <errno.h>

#include "storage/checkpoint/checkpoint_format.h"

static void stray_copied(struct discard *discard, int error)
{
    (void)discard;
    if (error != 0) {
        world_fail("the copy has failed: %s", strerror(-error));
    }
}

/* The copy that precedes a truncation meets a full disk, and nothing else happens in its store. */
static void stray_on_full_disk(struct life *life)
{
    struct node *node = &life->nodes[0];
    step_write(life, -1);
    step_sleep(10000);
    step_fill_disk(node, 0);

    struct discard *copy = mem_alloc(sizeof *copy);
    *copy = (struct discard){ .reason = DISCARD_DIVERGED, .done = stray_copied };
    struct machine *was = machine_enter(&node->machine);
    int error = log_keep_suffix(replica_on(node, "t0")->log, 0, copy);
    machine_leave(was);
    EXPECT(error == -EINPROGRESS);
    AWAIT(node->machine.drive.was_full);
    node->machine.drive.taken = 0;
    AWAIT_WITHIN(5000, copy->op == NULL);
    EXPECT(stray_batches_on(node) > 0);
    life->has_own_strays = true;
}

static void damage_batch_at(void *arg, const struct stored_batch *found)
{
    if (found->batch.base_offset == *(const int64_t *)arg) {
        stored_batch_rot(found);
    }
}

/* Flips a bit in a batch of t0-0 on a node that has stopped. */
static void step_damage(struct life *life, struct node *node, int64_t offset)
{
    char path[] = "/data/t0-0";
    const struct name dir = { path, drive_find(&node->machine.drive, path) };
    each_stored_batch(&dir, damage_batch_at, &offset);
    node->machine.drive.harmed = true;
    watch_rot(life->watch, node, "t0-0");
}

/* The only replica that may lead cannot read a batch above its high watermark, so its follower
 * cannot catch up. A repair gives up that batch alone. */
static void damaged_uncommitted_batch(struct life *life)
{
    step_write(life, -1);
    struct node *leader = node_in_role(life, "t0", PARTITION_LEADER);
    struct node *follower = node_in_role(life, "t0", PARTITION_FOLLOWER);
    int64_t committed = watch_committed_end(life->watch, "t0", 0);
    step_stop(follower);
    step_write(life, 1);
    operator_set(&life->client, (unsigned)leader->id - 1, "t0", "min.insync.replicas", NULL);
    AWAIT(partition_metadata(replica_on(leader, "t0"))->n_elr == 0);
    step_stop(leader);
    step_damage(life, leader, committed);
    node_start(leader);
    node_start(follower);
    step_sleep(3000);
    EXPECT(watch_committed_end(life->watch, "t0", 0) == committed);
    EXPECT(nemesis_repair_uncommitted(life));
    EXPECT(life->history.keys[0].given_up == committed);
    AWAIT(watch_is_whole(life->watch, false));
}

/* Grows with each batch that the node remembers. The checkers compare the batches themselves. */
static size_t window_bytes_on(const struct node *node)
{
    struct buf file = { 0 };
    producers_encode_window(log_producers(replica_on(node, "t0")->log), &file);
    size_t len = file.len;
    buf_release(&file);
    return len;
}

/* A bit flips in the file that lists the producers' earlier batches. The log has those batches too,
 * so the node must still recognize their retries. */
static void damaged_producer_window(struct life *life)
{
    struct node *node = &life->nodes[0];
    life->plan.producers[0].idempotent = true;
    life->plan.producers[0].session = 2;
    do { /* the checkpoint itself would hold fewer producers */
        step_write(life, -1);
    } while (producers_count(log_producers(replica_on(node, "t0")->log)) <= IMAGE_PRODUCERS_MAX);
    size_t before = window_bytes_on(node);
    char *path =
        mem_sprintf("/data/t0-0/%020lld.window", (long long)log_end(replica_on(node, "t0")->log));
    step_stop(node);
    struct inode *file = drive_find(&node->machine.drive, path);
    free(path);
    EXPECT(file != NULL);
    drive_rot(file, file->content.len / 2, 0);
    node_start(node);
    AWAIT(replica_on(node, "t0") != NULL);
    EXPECT(window_bytes_on(node) == before);
}

/* A replica has missed an election that trusted a disk, and its leader has dropped the records that
 * could be compared. Reading the bucket proves nothing then, so the replica must not wait. */
static void late_tiered_replica(struct life *life)
{
    struct node *late = &life->nodes[2];
    struct producer *producer = step_produce(life, -1);
    AWAIT(life->history.n_acknowledged > 0);
    int64_t end = log_end(replica_on(late, "t0")->log);
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        node_kill(&life->nodes[i]);
    }
    node_start(&life->nodes[0]);
    node_start(&life->nodes[1]);
    AWAIT(node_in_role(life, "t0", PARTITION_LEADER) != NULL);
    AWAIT(replica_on(&life->nodes[0], "t0") != NULL && replica_on(&life->nodes[1], "t0") != NULL);
    AWAIT(log_local_start(replica_on(&life->nodes[0], "t0")->log) > end);
    AWAIT(log_local_start(replica_on(&life->nodes[1], "t0")->log) > end);
    node_start(late);
    AWAIT(node_serves(late));
    AWAIT_WITHIN(3000, watch_all_in_sync(life->watch));
    EXPECT(stray_batches_on(late) > 0);
    producer_finish(producer);
}

/* Rule 14. A node has rejoined with an empty disk, so no record of its logs is of another history.
 * Its records in flight are truncated without a copy, like those of any deposed leader. */
static void rejoined_leader_is_deposed(struct life *life)
{
    step_write(life, -1);
    struct node *node = node_in_role(life, "t0", PARTITION_LEADER);
    node_kill(node);
    drive_clear_all(&node->machine.drive);
    nemesis_note_loss(life, node, ALL_MOUNTS);
    node_start(node);
    AWAIT_WITHIN(60000, node_serves(node) && node_in_role(life, "t0", PARTITION_LEADER) == node);
    EXPECT(node->broker->replicas.returned);

    const struct partition *p = replica_on(node, "t0");
    struct producer *producer = step_produce(life, -1);
    sickness_begin(life, node, LASTING_CUT_OFF);
    AWAIT(log_end(p->log) > p->high_watermark);
    step_sleep(5000);
    sickness_cure(life, node, LASTING_CUT_OFF);
    AWAIT(p->log->n_truncations > 0 && watch_all_in_sync(life->watch));
    EXPECT(stray_batches_on(node) == 0);
    producer_finish(producer);
}

/* The journal is half full, so its store wants a checkpoint at once. */
static void failed_checkpoints_pause(struct life *life)
{
    struct store *store = log_store(replica_on(life->nodes, "t0")->log);
    struct producer *producer = step_produce(life, -1);
    AWAIT(store->checkpoints.saved_lsn > 0 && journal_half_full(store->journal));
    step_fill_disk(life->nodes, 0);
    unsigned n_attempts = 0;
    for (uint64_t end_ns = world->now_ns + NS_PER_S, began_ns = 0; world_step(end_ns);) {
        n_attempts += store->checkpoints.began_ns != began_ns;
        began_ns = store->checkpoints.began_ns;
    }
    EXPECT(journal_half_full(store->journal));
    EXPECT(n_attempts <= 50);
    life->nodes->machine.drive.taken = 0;
    producer_finish(producer);
}

const struct scenario REPLICA_SCENARIOS[] = {
    { "stray_on_full_disk", .run = stray_on_full_disk },
    { "damaged_uncommitted_batch", .n_nodes = 3, .replication = 2,
      .topic_configs = "min.insync.replicas=3", .run = damaged_uncommitted_batch },
    { "rejoined_leader_is_deposed", .n_nodes = 3, .run = rejoined_leader_is_deposed },
    { "damaged_producer_window", .run = damaged_producer_window },
    { "late_tiered_replica", .n_nodes = 3, .has_bucket = true,
      .topic_configs =
          "remote.storage.enable=true local.retention.bytes=0 internal.segment.bytes=4096",
      .run = late_tiered_replica },
    { "failed_checkpoints_pause", .run = failed_checkpoints_pause },
    { 0 },
};
