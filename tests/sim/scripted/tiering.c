/* Scripted lives of tiered partitions. The rules are in docs/develop/tiered-storage.md. */
#include "scripted.h"

#include "../world/bucket.h"

#include <chronik/storage/producers.h>

#define TIERED "remote.storage.enable=true internal.segment.bytes=4096"

/* Writes until the node's disk has dropped all records that it has now. */
static void step_write_until_dropped(struct life *life, const struct node *node)
{
    const struct log *log = replica_on(node, "t0")->log;
    int64_t end = log_end(log);
    struct producer *producer = step_produce(life, -1);
    AWAIT(log_local_start(log) > end);
    producer_finish(producer);
    AWAIT(producer_is_done(producer));
}

/* T3. The bucket keeps the records until an absent follower has fetched them back too. */
static void tiering_ends_without_a_follower(struct life *life)
{
    struct node *leader = node_in_role(life, "t0", PARTITION_LEADER);
    struct node *follower = node_in_role(life, "t0", PARTITION_FOLLOWER);
    const struct partition *p = replica_on(leader, "t0");
    step_write_until_dropped(life, follower);
    step_stop(follower);
    operator_set(&life->client, (unsigned)leader->id - 1, "t0", "remote.storage.enable", "false");
    AWAIT(remote_range(p->remote) == NULL || remote_recalled_version(p->remote) > 0);
    step_sleep(2000);
    EXPECT(remote_range(p->remote) != NULL);

    node_start(follower);
    AWAIT(remote_range(p->remote) == NULL);
    EXPECT(log_local_start(replica_on(follower, "t0")->log) == 0);
    operator_set(&life->client, (unsigned)leader->id - 1, "t0", "remote.storage.enable", "true");
    AWAIT(remote_range(p->remote) != NULL);
}

/* T6. A follower learns of a producer whose batches are all in the bucket. */
static void follower_skips_a_producer(struct life *life)
{
    const struct node *leader = node_in_role(life, "t0", PARTITION_LEADER);
    struct node *follower = node_in_role(life, "t0", PARTITION_FOLLOWER);
    step_stop(follower);
    life->plan.producers[0].idempotent = true;
    step_write(life, -1);
    life->plan.producers[0].idempotent = false;
    step_write_until_dropped(life, leader);

    node_start(follower);
    AWAIT(node_serves(follower) && watch_all_in_sync(life->watch));
    struct machine *was = machine_enter(&follower->machine);
    size_t n_producers = producers_count(log_producers(replica_on(follower, "t0")->log));
    machine_leave(was);
    EXPECT(n_producers > 0);
}

static void step_freeze(struct node *node, struct partition *p, bool is_frozen)
{
    struct machine *was = machine_enter(&node->machine);
    log_freeze(p->log, is_frozen);
    machine_leave(was);
}

/* T9. A follower misses a deletion, is elected, and leads only once its slow disk has caught up.
 * It must not serve the deleted records even for one turn. */
static void elected_after_a_missed_deletion(struct life *life)
{
    history_add_key(&life->history, "d", 0);
    const struct topic_maker *maker = topic_maker_new(&life->client, "d", 1, 3, TIERED);
    AWAIT(topic_maker_is_done(maker));
    step_write(life, -1);
    struct node *leader = node_in_role(life, "d", PARTITION_LEADER);
    struct partition *old = replica_on(leader, "d");
    struct node *successor = &life->nodes[partition_metadata(old)->replicas[1] - 1];
    struct partition *p = replica_on(successor, "d");
    AWAIT(remote_range(p->remote) != NULL && remote_range(p->remote)->end > 1);

    step_hang_disk(successor, p, 1200);
    struct producer *producer = step_produce(life, -1);
    AWAIT(log_durable_end(p->log) < log_end(p->log));
    producer_finish(producer);
    step_freeze(successor, p, true);
    history_delete(&life->history, 1, 1);
    struct machine *was = machine_enter(&leader->machine);
    check(partition_delete_records(old, 1) == 0);
    machine_leave(was);
    AWAIT(remote_range(p->remote)->start == 1);
    node_stop(leader);
    AWAIT(p->role == PARTITION_BECOMING);
    step_freeze(successor, p, false);
    EXPECT(log_start_offset(p->log) == 0);
    AWAIT(p->role == PARTITION_LEADER);
    EXPECT(log_start_offset(p->log) == 1);
    AWAIT(leader->broker == NULL);
    node_start(leader);
}

/* Gives the next leader of t0 the local start that an undone deletion leaves, and then turns
 * tiering on. Returns that node. */
static struct node *step_tier_after_undone_deletion(struct life *life, struct node *leader)
{
    const struct partition *old = replica_on(leader, "t0");
    const struct image_partition *state = partition_metadata(old);
    struct node *successor = &life->nodes[state->replicas[state->replicas[0] == leader->id] - 1];
    struct partition *p = replica_on(successor, "t0");
    struct producer *producer = step_produce(life, -1);
    AWAIT_WITHIN(300000, log_size(old->log) >= KIB(256));
    producer_finish(producer);
    AWAIT(producer_is_done(producer));
    int64_t start = log_end(p->log);
    history_delete(&life->history, 0, start);
    struct machine *was = machine_enter(&successor->machine);
    check(log_move_start(p->log, start, NULL, NULL) == 0);
    machine_leave(was);
    step_write(life, -1);
    operator_set(&life->client, (unsigned)leader->id - 1, "t0", "remote.storage.enable", "true");
    return successor;
}

/* T15. The new leader lacks records that the bucket does not have yet, but its follower has.
 * That follower then uploads them, although the topic's settings would let them wait. */
static void elected_after_an_undone_deletion(struct life *life)
{
    struct node *leader = node_in_role(life, "t0", PARTITION_LEADER);
    const struct partition *p = replica_on(step_tier_after_undone_deletion(life, leader), "t0");
    int64_t start = log_local_start(p->log);
    AWAIT(remote_range(p->remote) != NULL && remote_range(p->remote)->manifest > 0);
    node_kill(leader);
    AWAIT(p->role == PARTITION_LEADER);
    EXPECT(remote_range(p->remote)->end < start);
    AWAIT(remote_range(p->remote)->end >= start);
    EXPECT(remote_range(p->remote)->start == 0 && p->role == PARTITION_FOLLOWER);
    operator_set(&life->client, (unsigned)p->leader - 1, "t0", "remote.copy.lag.bytes", "0");
    node_start(leader);
}

static bool bucket_has_manifest(void)
{
    size_t n;
    struct stored **objects = store_service_objects(&n);
    for (size_t i = 0; i < n; i++) {
        if (objects[i]->exists && strstr(objects[i]->key, "/m-") != NULL) {
            return true;
        }
    }
    return false;
}

/* T14. An orphan that ends below the new leader's log must not put a gap into the range. */
static void an_orphan_ends_below_the_log(struct life *life)
{
    struct node *leader = node_in_role(life, "t0", PARTITION_LEADER);
    const struct partition *p = replica_on(step_tier_after_undone_deletion(life, leader), "t0");
    int64_t start = log_local_start(p->log);
    AWAIT(bucket_has_manifest());
    node_kill(leader);
    AWAIT(remote_range(p->remote) != NULL && remote_range(p->remote)->manifest > 0);
    EXPECT(remote_range(p->remote)->start == start);
    node_start(leader);
}

const struct scenario TIERING_SCENARIOS[] = {
    { "tiering_ends_without_a_follower", .n_nodes = 3, .has_bucket = true,
      .topic_configs = TIERED " local.retention.bytes=0 chronik.remote.fetch.on.disable=true",
      .run = tiering_ends_without_a_follower },
    { "follower_skips_a_producer", .n_nodes = 3, .has_bucket = true,
      .topic_configs = TIERED " local.retention.bytes=0", .run = follower_skips_a_producer },
    { "elected_after_a_missed_deletion", .n_nodes = 3, .n_drives = 2, .has_bucket = true,
      .topic_configs = TIERED, .run = elected_after_a_missed_deletion },
    { "elected_after_an_undone_deletion", .n_nodes = 3, .has_bucket = true,
      .topic_configs = "internal.segment.bytes=4096 remote.copy.lag.ms=3600000 "
                       "remote.copy.lag.bytes=200000",
      .run = elected_after_an_undone_deletion },
    { "an_orphan_ends_below_the_log", .n_nodes = 3, .has_bucket = true,
      .topic_configs = "internal.segment.bytes=4096", .run = an_orphan_ends_below_the_log },
    { 0 },
};
