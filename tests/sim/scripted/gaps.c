/* Scripted lives in which one replica has the only copy of records that neither the bucket nor
 * the leader has. The rules are T15 and T18 of docs/develop/tiered-storage.md.
 *
 * The final checks of each life search the disks and the bucket for every committed batch. */
#include "scripted.h"

#include "../world/bucket.h"
#include "replica/remote/leader/leader_internal.h"
#include "storage/internal.h"

#include <chronik/storage/backup.h>
#include <chronik/storage/grace.h>

#define TIERED_CONFIGS                                                                             \
    "remote.storage.enable=true internal.segment.bytes=4096 min.insync.replicas=1 "                \
    "unclean.leader.election.enable=true"
#define GAP_CONFIGS TIERED_CONFIGS " remote.log.delete.on.disable=true file.delete.delay.ms=0"

/* The two replicas of t0. The third node only votes. */
struct gap {
    struct life *life;
    struct node *late;  /* the preferred leader, whose log begins at `end` */
    struct node *whole; /* its log begins at 0 */
    struct node *voter;
    int64_t from, end; /* of the gap in the manifest */
};

static const struct image_partition *gap_state(const struct gap *gap)
{
    return &image_topic(meta_image(gap->voter->broker->meta), text_of("t0"))->partitions[0];
}

static void gap_set(const struct gap *gap, const char *name, const char *value)
{
    operator_set(&gap->life->client, (unsigned)gap->voter->id - 1, "t0", name, value);
}

static bool gap_is_led_by(const struct node *node)
{
    const struct partition *p = replica_on(node, "t0");
    return p != NULL && p->role == PARTITION_LEADER;
}

static void gap_rejoin(const struct gap *gap, struct node *node)
{
    node_start(node);
    AWAIT(replica_on(node, "t0") != NULL && gap_state(gap)->n_isr == 2);
}

static struct gap gap_find_nodes(struct life *life)
{
    const struct image_partition *state =
        partition_metadata(replica_on(node_in_role(life, "t0", PARTITION_LEADER), "t0"));
    struct gap gap = { .life = life,
                       .late = &life->nodes[state->replicas[0] - 1],
                       .whole = &life->nodes[state->replicas[1] - 1],
                       .voter = &life->nodes[5 - state->replicas[0] - state->replicas[1]] };
    watch_allow_loss(life->watch);
    return gap;
}

/* Returns when the bucket has all records of the leader's log. */
static void gap_fill_log(const struct gap *gap)
{
    const struct log *log = replica_on(gap->whole, "t0")->log;
    struct producer *producer = step_produce(gap->life, -1);
    AWAIT_WITHIN(300000, log_size(log) >= KIB(128));
    producer_finish(producer);
    AWAIT(producer_is_done(producer) && gap_state(gap)->remote->end == log_end(log));
}

/* One replica skips what the bucket has, and is away while tiering is turned off. */
static struct gap gap_begin(struct life *life)
{
    struct gap gap = gap_find_nodes(life);
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        node_set(&life->nodes[i], "leader.imbalance.check.interval.seconds=1");
        node_set(&life->nodes[i], "chronik.leader.rebalance.delay.ms=100");
    }
    step_stop(gap.voter);
    node_start(gap.voter);
    AWAIT(node_serves(gap.voter));
    step_stop(gap.late);
    AWAIT(gap_is_led_by(gap.whole));

    const struct log *log = replica_on(gap.whole, "t0")->log;
    gap_fill_log(&gap);
    gap_rejoin(&gap, gap.late);
    gap.end = log_local_start(replica_on(gap.late, "t0")->log);
    EXPECT(gap.end == log_end(log));
    step_write(life, -1);
    step_stop(gap.late);
    gap_set(&gap, "remote.storage.enable", "false");
    AWAIT(gap_is_led_by(gap.whole) && !image_remote_is_on(gap_state(&gap)->remote));
    return gap;
}

static void gap_elect_late(const struct gap *gap)
{
    node_kill(gap->whole);
    node_start(gap->late);
    AWAIT(gap_is_led_by(gap->late));
}

/* Tiering is turned on again, and the late replica is elected after the first manifest. */
static struct gap gap_open(struct life *life, bool may_upload)
{
    struct gap gap = gap_begin(life);
    gap_set(&gap, "remote.storage.enable", "true");
    AWAIT(gap_state(&gap)->remote->manifest > 0);
    store_service_refuse_writes(&gap.late->machine, !may_upload);
    gap_elect_late(&gap);
    gap.from = gap_state(&gap)->remote->end;
    EXPECT(gap_state(&gap)->remote->start == 0 && gap.from < gap.end);
    AWAIT(!may_upload || gap_state(&gap)->remote->end > gap.end);
    return gap;
}

/* The late replica is elected first, so that the new range begins with its log. */
static struct gap gap_move_start(struct life *life)
{
    struct gap gap = gap_begin(life);
    gap_elect_late(&gap);
    gap_set(&gap, "remote.storage.enable", "true");
    AWAIT(gap_state(&gap)->remote->manifest > 0);
    EXPECT(gap_state(&gap)->remote->start == gap.end);
    return gap;
}

/* ---- a gap in the manifest --------------------------------------------------------------------*/

/* Without the setting, the replica does not search for gaps before it drops records. */
static void local_retention_keeps_a_gap(struct life *life)
{
    struct gap gap = gap_open(life, true);
    gap_set(&gap, "remote.log.delete.on.disable", "false");
    gap_rejoin(&gap, gap.whole);
    const struct log *log = replica_on(gap.whole, "t0")->log;
    struct producer *producer = step_produce(life, -1);
    gap_set(&gap, "local.retention.bytes", "0");
    AWAIT(log_local_start(log) > gap.end);
    producer_finish(producer);
}

static void a_full_disk_drops_records_beyond_a_gap(struct life *life)
{
    struct gap gap = gap_open(life, true);
    node_start(gap.whole);
    AWAIT(replica_on(gap.whole, "t0") != NULL);
    const struct partition *p = replica_on(gap.whole, "t0");
    step_fill_disk(gap.whole, KIB(32));
    gap_set(&gap, "local.retention.bytes", "0");
    AWAIT(log_local_start(p->log) > (gap.from + gap.end) / 2);
    EXPECT(!only_copy_has_failed(p));
    gap.whole->machine.drive.taken = 0;
}

/* The new log skips the gap, and the files of the old log are removed. */
static void a_damaged_replica_keeps_a_gap(struct life *life)
{
    struct gap gap = gap_open(life, true);
    gap_rejoin(&gap, gap.whole);
    step_write(life, -1);
    step_sleep(2000);
    step_stop(gap.whole); /* the stray survives a restart, and is not made again */
    gap_rejoin(&gap, gap.whole);
    step_write(life, -1);
    step_sleep(2000);
    const struct partition *p = replica_on(gap.whole, "t0");
    gap.whole->machine.drive.harmed = true;
    watch_rot(life->watch, gap.whole, "t0-0");
    struct machine *was = machine_enter(&gap.whole->machine);
    log_set_damage(p->log, mem_strdup("a batch after the gap is damaged"));
    machine_leave(was);
    AWAIT(p->log != NULL && log_local_start(p->log) >= gap.end && log_backup_dir(p->log) == NULL);
    step_sleep(2000);
    EXPECT(store_permanent_strays(log_store(p->log)).n == 1);
}

static void a_skip_keeps_a_gap(struct life *life)
{
    struct gap gap = gap_open(life, true);
    gap_rejoin(&gap, gap.whole);
    step_write(life, -1); /* a log that ends before the election would be copied in any case */
    step_stop(gap.whole);
    const struct log *log = replica_on(gap.late, "t0")->log;
    int64_t end = log_end(log);
    struct producer *producer = step_produce(life, -1);
    gap_set(&gap, "local.retention.bytes", "0");
    AWAIT(log_local_start(log) > end);
    producer_finish(producer);
    gap_rejoin(&gap, gap.whole);
    EXPECT(log_local_start(replica_on(gap.whole, "t0")->log) > end);
}

static void gap_reassigned(void *arg, const void *response)
{
    (void)arg, (void)response;
}

static void gap_reassign(const struct gap *gap)
{
    struct alter_partition_reassignments_request_partition partition = { .replicas = &gap->late->id,
                                                                         .n_replicas = 1 };
    struct alter_partition_reassignments_request_topic topic = { .name = text_of("t0"),
                                                                 .partitions = &partition,
                                                                 .n_partitions = 1 };
    const struct alter_partition_reassignments_request request = { .timeout_ms = 1000,
                                                                   .topics = &topic,
                                                                   .n_topics = 1 };
    client_ask(&gap->life->client, (unsigned)gap->voter->id - 1,
               &wire_alter_partition_reassignments, 0, &request, NS_PER_S, gap_reassigned, NULL);
}

/* Waits until the whole replica's log has left its node. */
static void gap_remove_whole(const struct gap *gap)
{
    const struct uuid id = replica_on(gap->whole, "t0")->topic->id;
    struct store *store = log_store(replica_on(gap->whole, "t0")->log);
    gap_reassign(gap);
    AWAIT_WITHIN(100000, store_find(store, &id, 0) == NULL);
}

static void a_removed_replica_keeps_a_gap(struct life *life)
{
    struct gap gap = gap_open(life, true);
    gap_rejoin(&gap, gap.whole);
    gap_remove_whole(&gap);
}

/* ---- a log start that no deletion has moved ---------------------------------------------------*/

static void a_follower_keeps_what_an_unclean_leader_lacks(struct life *life)
{
    struct gap gap = gap_move_start(life);
    gap_rejoin(&gap, gap.whole);
    EXPECT(log_local_start(replica_on(gap.whole, "t0")->log) == gap.end);
}

static void a_second_unclean_leader_keeps_what_the_first_lacks(struct life *life)
{
    struct gap gap = gap_move_start(life);
    node_kill(gap.late);
    node_start(gap.whole);
    AWAIT(gap_is_led_by(gap.whole));
    EXPECT(log_local_start(replica_on(gap.whole, "t0")->log) == gap.end);
    gap_rejoin(&gap, gap.late);
}

static void a_full_leader_links_what_it_keeps(struct life *life)
{
    struct gap gap = gap_move_start(life);
    node_kill(gap.late);
    node_start(gap.whole);
    AWAIT(replica_on(gap.whole, "t0") != NULL);
    step_fill_disk(gap.whole, KIB(64));
    AWAIT(gap_is_led_by(gap.whole));
    gap.whole->machine.drive.taken = 0;
    gap_rejoin(&gap, gap.late);
    EXPECT(store_permanent_strays(log_store(replica_on(gap.whole, "t0")->log)).n > 0);
}

/* The disk has no hard links and no room for a copy, but a rename needs neither. */
static void a_full_follower_sets_its_log_aside(struct life *life)
{
    struct gap gap = gap_move_start(life);
    gap.whole->machine.drive.lacks_links = true;
    node_start(gap.whole);
    AWAIT(replica_on(gap.whole, "t0") != NULL);
    const struct partition *p = replica_on(gap.whole, "t0");
    step_fill_disk(gap.whole, KIB(64));
    AWAIT(only_copy_has_failed(p));
    EXPECT(log_local_start(p->log) == 0);
    AWAIT(stray_batches_on(gap.whole) > 0);
    gap.whole->machine.drive.taken = 0;
    AWAIT(gap_state(&gap)->n_isr == 2);
}

/* A leader cannot set its log aside, so it waits for room. */
static void a_full_leader_repeats_its_copy(struct life *life)
{
    struct gap gap = gap_move_start(life);
    gap.whole->machine.drive.lacks_links = true;
    node_kill(gap.late);
    node_start(gap.whole);
    AWAIT(replica_on(gap.whole, "t0") != NULL);
    const struct partition *p = replica_on(gap.whole, "t0");
    step_fill_disk(gap.whole, KIB(64));
    AWAIT(only_copy_has_failed(p));
    EXPECT(p->role == PARTITION_BECOMING && log_local_start(p->log) == 0);
    gap.whole->machine.drive.taken = 0;
    AWAIT_WITHIN(40000, gap_is_led_by(gap.whole));
    gap_rejoin(&gap, gap.late);
}

/* ---- a log start that a deletion has moved ----------------------------------------------------*/

/* The late replica misses the deletion of all its records, and is started for an unclean
 * election. Tiering is never turned off. */
static struct gap gap_miss_deletion(struct life *life)
{
    struct gap gap = gap_find_nodes(life);
    step_stop(gap.late);
    AWAIT(gap_is_led_by(gap.whole));
    gap_rejoin(&gap, gap.late);
    gap_fill_log(&gap);
    step_stop(gap.late);
    AWAIT(gap_is_led_by(gap.whole) && gap_state(&gap)->n_isr == 1);
    step_write(life, -1);
    struct partition *p = replica_on(gap.whole, "t0");
    gap.end = p->high_watermark;
    history_delete(&life->history, 0, gap.end);
    struct machine *was = machine_enter(&gap.whole->machine);
    check(partition_delete_records(p, gap.end) == 0);
    machine_leave(was);
    AWAIT(gap_state(&gap)->remote->start == gap.end);
    node_kill(gap.whole);
    node_start(gap.late);
    AWAIT(replica_on(gap.late, "t0") != NULL);
    return gap;
}

static void deleted_records_do_not_delay_a_full_leader(struct life *life)
{
    struct gap gap = gap_miss_deletion(life);
    gap.late->machine.drive.lacks_links = true;
    step_fill_disk(gap.late, KIB(64));
    AWAIT(gap_is_led_by(gap.late));
    gap.late->machine.drive.taken = 0;
    gap_rejoin(&gap, gap.whole);
}

static void deleted_records_only_get_a_grace_period(struct life *life)
{
    struct gap gap = gap_miss_deletion(life);
    AWAIT(gap_is_led_by(gap.late));
    const struct store *store = log_store(replica_on(gap.late, "t0")->log);
    AWAIT(stray_dirs_are_settled(store));
    EXPECT(stray_batches_on(gap.late) > 0 && store_permanent_strays(store).n == 0);
    gap_rejoin(&gap, gap.whole);
}

/* ---- a gap above the range's end --------------------------------------------------------------*/

/* Both replicas are in sync, and the late replica leads but has no access to the bucket yet. */
static struct gap gap_await_handover(struct life *life)
{
    struct gap gap = gap_open(life, false);
    store_service_refuse_writes(&gap.whole->machine, true);
    gap_rejoin(&gap, gap.whole);
    return gap;
}

static void leadership_stays_with_a_successor_that_cannot_upload(struct life *life)
{
    struct gap gap = gap_await_handover(life);
    store_service_refuse_writes(&gap.late->machine, false);
    AWAIT(gap_state(&gap)->leader == gap.whole->id);
    int32_t epoch = gap_state(&gap)->leader_epoch;
    step_sleep(3000);
    EXPECT(gap_state(&gap)->leader_epoch == epoch);
    store_service_refuse_writes(&gap.whole->machine, false);
    AWAIT(gap_state(&gap)->remote->end > gap.end && gap_is_led_by(gap.late));
    EXPECT(gap_state(&gap)->remote->start == 0 && stray_batches_on(gap.whole) == 0);
}

static void a_removed_replica_keeps_what_it_could_not_upload(struct life *life)
{
    struct gap gap = gap_await_handover(life);
    gap_remove_whole(&gap);
    store_service_refuse_writes(&gap.late->machine, false);
    store_service_refuse_writes(&gap.whole->machine, false);
}

/* The leader's first upload passes the gap while the removed replica reads the older manifest. */
static void a_removed_replica_reads_the_newest_manifest(struct life *life)
{
    struct gap gap = gap_await_handover(life);
    const struct partition *p = replica_on(gap.whole, "t0");
    const struct uuid id = p->topic->id;
    struct store *store = log_store(p->log);
    const struct remote_storage *storage = p->remote->storage;
    gap_reassign(&gap);
    AWAIT_WITHIN(100000, !list_empty(&storage->removals));
    store_service_hold_responses(&gap.whole->machine, true);
    store_service_refuse_writes(&gap.late->machine, false);
    store_service_refuse_writes(&gap.whole->machine, false);
    int64_t end = log_end(store_find(store, &id, 0));
    AWAIT(image_partition(meta_image(gap.whole->broker->meta), &id, 0)->remote->end >= end);
    EXPECT(!list_empty(&storage->removals));
    store_service_hold_responses(&gap.whole->machine, false);
    AWAIT_WITHIN(100000, store_find(store, &id, 0) == NULL);
}

/* A controller of release 1.0.0 ignores handovers, which has the same effect as a leader that sends
 * none. Uploads and a deletion that would empty the range wait, until a rolling upgrade restarts
 * the leader. */
static void an_ignored_handover_loses_nothing(struct life *life)
{
    struct gap gap = gap_await_handover(life);
    struct partition *p = replica_on(gap.late, "t0");
    p->remote->leader->handover_backoff.until_ns = UINT64_MAX;
    store_service_refuse_writes(&gap.late->machine, false);
    store_service_refuse_writes(&gap.whole->machine, false);
    AWAIT(p->remote->storage->may_write && leader_is_reconciled(p->remote->leader));
    int64_t end = gap_state(&gap)->remote->end;
    EXPECT(end < gap.end);
    history_delete(&life->history, 0, end);
    struct machine *was = machine_enter(&gap.late->machine);
    check(partition_delete_records(p, end) == 0);
    machine_leave(was);
    step_write(life, -1);
    step_sleep(2000);
    EXPECT(gap_state(&gap)->remote->end == end);
    EXPECT(log_local_start(replica_on(gap.whole, "t0")->log) <= end);

    step_stop(gap.late);
    gap_rejoin(&gap, gap.late);
    AWAIT(gap_state(&gap)->remote->end > gap.end);
    EXPECT(gap_state(&gap)->remote->start <= end && stray_batches_on(gap.whole) == 0);
}

#define GAP_NODES         .n_nodes = 3, .replication = 2, .has_bucket = true
#define GAP_CLUSTER       GAP_NODES, .topic_configs = GAP_CONFIGS
#define UNTOGGLED_CLUSTER GAP_NODES, .topic_configs = TIERED_CONFIGS " file.delete.delay.ms=60000"

const struct scenario GAP_SCENARIOS[] = {
    { "local_retention_keeps_a_gap", GAP_CLUSTER, .run = local_retention_keeps_a_gap },
    { "a_skip_keeps_a_gap", GAP_CLUSTER, .run = a_skip_keeps_a_gap },
    { "a_removed_replica_keeps_a_gap", GAP_CLUSTER, .run = a_removed_replica_keeps_a_gap },
    { "a_follower_keeps_what_an_unclean_leader_lacks", GAP_CLUSTER,
      .run = a_follower_keeps_what_an_unclean_leader_lacks },
    { "a_second_unclean_leader_keeps_what_the_first_lacks", GAP_CLUSTER,
      .run = a_second_unclean_leader_keeps_what_the_first_lacks },
    { "a_full_follower_sets_its_log_aside", GAP_CLUSTER,
      .run = a_full_follower_sets_its_log_aside },
    { "a_full_leader_repeats_its_copy", GAP_CLUSTER, .run = a_full_leader_repeats_its_copy },
    { "leadership_stays_with_a_successor_that_cannot_upload", GAP_CLUSTER,
      .run = leadership_stays_with_a_successor_that_cannot_upload },
    { "a_removed_replica_keeps_what_it_could_not_upload", GAP_CLUSTER,
      .run = a_removed_replica_keeps_what_it_could_not_upload },
    { "an_ignored_handover_loses_nothing", GAP_CLUSTER, .run = an_ignored_handover_loses_nothing },
    { "a_full_disk_drops_records_beyond_a_gap", GAP_CLUSTER,
      .run = a_full_disk_drops_records_beyond_a_gap },
    { "a_full_leader_links_what_it_keeps", GAP_CLUSTER, .run = a_full_leader_links_what_it_keeps },
    { "deleted_records_do_not_delay_a_full_leader", UNTOGGLED_CLUSTER,
      .run = deleted_records_do_not_delay_a_full_leader },
    { "deleted_records_only_get_a_grace_period", UNTOGGLED_CLUSTER,
      .run = deleted_records_only_get_a_grace_period },
    { "a_removed_replica_reads_the_newest_manifest", GAP_CLUSTER,
      .run = a_removed_replica_reads_the_newest_manifest },
    { "a_damaged_replica_keeps_a_gap", GAP_CLUSTER, .run = a_damaged_replica_keeps_a_gap },
    { 0 },
};
