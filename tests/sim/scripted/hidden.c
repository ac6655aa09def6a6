/* Scripted lives of hidden records. The rules are in docs/develop/hidden-records.md. */
#include "scripted.h"

#include <chronik/meta/hidden.h>
#include <chronik/meta/stray_restore.h>
#include <chronik/replica/hidden.h>
#include <errno.h>

#include "broker/internal.h"
#include "storage/internal.h"

static void hidden_trimmed(void *arg, const void *response)
{
    const struct delete_records_response *in = response;
    *(bool *)arg = in != NULL && in->topics->partitions->error == KAFKA_NONE;
}

/* Trims t0, and returns the offset at the moment of the response. */
static int64_t step_trim_to(struct life *life, const struct node *leader, int64_t offset)
{
    bool *is_done = mem_zalloc(sizeof *is_done);
    struct delete_records_request_partition partition = { .offset = offset };
    struct delete_records_request_topic topic = { .name = text_of("t0"),
                                                  .partitions = &partition,
                                                  .n_partitions = 1 };
    const struct delete_records_request request = { .topics = &topic,
                                                    .n_topics = 1,
                                                    .timeout_ms = 10000 };
    history_delete(&life->history, 0, partition.offset);
    client_ask(&life->client, (unsigned)leader->id - 1, &wire_delete_records, 2, &request,
               10 * NS_PER_S, hidden_trimmed, is_done);
    AWAIT(*is_done);
    history_deleted(&life->history, 0, partition.offset);
    life->history.keys[0].delete_unsure = 0;
    return partition.offset;
}

static int64_t step_trim(struct life *life, const struct node *leader)
{
    return step_trim_to(life, leader, replica_on(leader, "t0")->high_watermark);
}

static void step_show(struct life *life, struct node *leader, int64_t end)
{
    history_undo(&life->history, 0, 0, end);
    struct machine *was = machine_enter(&leader->machine);
    int error = hidden_show(replica_on(leader, "t0"), 0, end);
    machine_leave(was);
    EXPECT(error == -EINPROGRESS);
}

static void step_drop(struct node *node, int64_t end)
{
    struct machine *was = machine_enter(&node->machine);
    hidden_drop(replica_on(node, "t0"), end);
    machine_leave(was);
}

/* Returns a follower of t0 that is not the controller, or NULL. */
static struct node *hidden_plain_follower(struct life *life)
{
    for (struct node *node = life->nodes; node < life->nodes + life->plan.n_nodes; node++) {
        const struct partition *p = replica_on(node, "t0");
        if (p != NULL && p->role == PARTITION_FOLLOWER && node != node_in_control(life)) {
            return node;
        }
    }
    return NULL;
}

/* H1 and H4. The next leader hides the records of a confirmed trim, and can still show them. */
static void a_trim_outlives_its_leader(struct life *life)
{
    step_write(life, -1);
    struct node *leader = node_in_role(life, "t0", PARTITION_LEADER), *successor;
    int64_t end = step_trim(life, leader);
    node_kill(leader);
    AWAIT((successor = node_in_role(life, "t0", PARTITION_LEADER)) != NULL);
    const struct partition *p = replica_on(successor, "t0");
    EXPECT(log_visible_start(p->log) == end);
    step_sleep(2000);
    EXPECT(log_start_offset(p->log) == 0);
    step_show(life, successor, end);
    AWAIT(log_visible_start(p->log) == 0);
    node_start(leader);
}

/* H2. A follower's drop reaches the controller after an undo. */
static void a_late_drop_follows_an_undo(struct life *life)
{
    step_write(life, -1);
    struct node *leader = node_in_role(life, "t0", PARTITION_LEADER);
    struct node *follower = hidden_plain_follower(life);
    const struct partition *p = replica_on(leader, "t0");
    int64_t end = step_trim(life, leader);
    AWAIT(log_visible_start(replica_on(follower, "t0")->log) == end);
    network_clog(&follower->machine, &node_in_control(life)->machine, 400 * NS_PER_MS);
    step_drop(follower, end);
    step_show(life, leader, end);
    AWAIT(log_visible_start(p->log) == 0);
    step_sleep(2000);
    EXPECT(log_visible_start(p->log) == 0);
}

/* H4. The records that were dropped do not return, and the others do. */
static void an_undo_follows_a_drop(struct life *life)
{
    step_write(life, -1);
    struct node *leader = node_in_role(life, "t0", PARTITION_LEADER);
    const struct partition *p = replica_on(leader, "t0");
    int64_t end = step_trim(life, leader);
    step_drop(leader, end / 2);
    AWAIT(image_hidden_of(partition_metadata(p))->released == end / 2);
    step_show(life, leader, end);
    AWAIT(log_visible_start(p->log) == end / 2);
    AWAIT(log_start_offset(p->log) == end / 2);
}

/* H3. The winner of an unclean election writes to offsets that are hidden, before the controller
 * has heard of its lower end. Its records are visible. */
static void a_later_epoch_reuses_hidden_offsets(struct life *life)
{
    watch_allow_loss(life->watch);
    step_write(life, -1);
    struct node *leader = node_in_role(life, "t0", PARTITION_LEADER);
    struct node *follower = node_in_role(life, "t0", PARTITION_FOLLOWER);
    int64_t shared_end = log_end(replica_on(follower, "t0")->log);
    step_stop(follower);
    step_write(life, -1);
    int64_t end = step_trim(life, leader);
    node_kill(leader);
    node_start(follower);
    AWAIT(replica_on(follower, "t0") != NULL && replica_on(follower, "t0")->leader == follower->id);
    const struct partition *p = replica_on(follower, "t0");
    EXPECT(log_end(p->log) < end);
    const struct node *third = &life->nodes[6 - leader->id - follower->id - 1];
    network_clog(&follower->machine, &third->machine, 500 * NS_PER_MS);
    struct producer *producer = step_produce(life, -1);
    AWAIT(p->high_watermark > shared_end);
    producer_finish(producer);
    EXPECT(hidden_end(image_hidden_of(partition_metadata(p))) == end);
    EXPECT(log_visible_start(p->log) == shared_end);
    AWAIT(hidden_end(image_hidden_of(partition_metadata(p))) == shared_end);
    EXPECT(log_visible_start(p->log) == shared_end);
    node_start(leader);
}

struct hidden_answer {
    bool is_done;
    int16_t error; /* KAFKA_NETWORK_EXCEPTION: there was no response */
};

static void hidden_fetched(void *arg, const void *response)
{
    const struct fetch_response *in = response;
    struct hidden_answer *answer = arg;
    answer->is_done = true;
    answer->error = in != NULL ? in->topics->partitions->error : KAFKA_NETWORK_EXCEPTION;
}

/* Returns the error of a consumer's fetch of the first offset of t0. */
static int16_t step_fetch_first(struct life *life, const struct node *node)
{
    struct fetch_request_partition partition = fetch_request_partition_default;
    struct fetch_request_topic topic = { .name = text_of("t0"),
                                         .partitions = &partition,
                                         .n_partitions = 1 };
    struct fetch_request request = fetch_request_default;
    struct hidden_answer answer;
    partition.partition_max_bytes = 1000;
    request.topics = &topic;
    request.n_topics = 1;
    do {
        answer = (struct hidden_answer){ .is_done = false };
        client_ask(&life->client, (unsigned)node->id - 1, &wire_fetch, 11, &request, NS_PER_S,
                   hidden_fetched, &answer);
        AWAIT(answer.is_done);
    } while (answer.error == KAFKA_NETWORK_EXCEPTION);
    return answer.error;
}

static void step_isolate(struct life *life, struct node *isolated, bool is_cut)
{
    for (struct node *node = life->nodes; node < life->nodes + life->plan.n_nodes; node++) {
        if (node != isolated) {
            network_cut(&node->machine, &isolated->machine, is_cut);
            network_cut(&isolated->machine, &node->machine, is_cut);
        }
    }
}

/* H8. An isolated leader misses its successor's undo. OFFSET_OUT_OF_RANGE would make a consumer
 * skip the records that have returned. */
static void an_isolated_leader_misses_an_undo(struct life *life)
{
    step_write(life, -1);
    struct node *leader = node_in_role(life, "t0", PARTITION_LEADER);
    const struct partition *p = replica_on(node_in_role(life, "t0", PARTITION_FOLLOWER), "t0");
    int64_t end = step_trim(life, leader);
    EXPECT(step_fetch_first(life, leader) == KAFKA_OFFSET_OUT_OF_RANGE);
    step_isolate(life, leader, true);
    AWAIT(p->leader > 0 && p->leader != leader->id);
    struct node *successor = &life->nodes[p->leader - 1];
    p = replica_on(successor, "t0");
    AWAIT(p->role == PARTITION_LEADER);
    step_show(life, successor, end);
    AWAIT(log_visible_start(p->log) == 0);
    EXPECT(log_visible_start(replica_on(leader, "t0")->log) == end);
    EXPECT(step_fetch_first(life, leader) == KAFKA_NOT_LEADER_OR_FOLLOWER);
    step_isolate(life, leader, false);
}

/* H7. An expiry has decided to delete the hidden records of a tiered partition, and the range has
 * not moved yet. No plan promises those records. */
static void a_plan_awaits_a_deletion(struct life *life)
{
    step_write(life, -1);
    struct node *leader = node_in_role(life, "t0", PARTITION_LEADER);
    struct partition *p = replica_on(leader, "t0");
    AWAIT(remote_range(p->remote) != NULL && remote_range(p->remote)->manifest > 0);
    int64_t end = step_trim(life, leader), start;
    struct machine *was = machine_enter(&leader->machine);
    EXPECT(hidden_plan(p, &start) == 0 && start == 0);
    partition_delete_records(p, end);
    EXPECT(hidden_plan(p, &start) == -EAGAIN);
    machine_leave(was);
    AWAIT(log_start_offset(p->log) == end);
    was = machine_enter(&leader->machine);
    EXPECT(hidden_plan(p, &start) == 0 && start == end);
    machine_leave(was);
}

static void hidden_check_often(struct life_plan *plan)
{
    plan->check_ms = 100;
    plan->producers[0].pause_ns = NS_PER_MS;
}

/* H5. The size of the hidden records does not count for retention.bytes, so they outlast the
 * records that follow them. A lowered retention then hides these records too. */
static void retention_judges_the_visible_records(struct life *life)
{
    struct node *node = life->nodes;
    const struct partition *p = replica_on(node, "t0");
    struct producer *producer = step_produce(life, -1);
    AWAIT(log_size(p->log) >= 30000);
    producer_finish(producer);
    AWAIT(producer_is_done(producer));
    int64_t end = step_trim(life, node);
    producer = step_produce(life, -1);
    AWAIT(log_size(p->log) >= 60000);
    producer_finish(producer);
    step_sleep(1000);
    EXPECT(log_start_offset(p->log) == 0 && log_visible_start(p->log) == end);

    history_delete(&life->history, 0, log_end(p->log));
    operator_set(&life->client, 0, "t0", "retention.bytes", "15000");
    AWAIT(log_visible_start(p->log) > end);
    step_sleep(1000);
    EXPECT(log_start_offset(p->log) == 0 && log_visible_size(p->log) >= 15000);
    operator_set(&life->client, 0, "t0", "retention.bytes", "-1");
    AWAIT(p->topic->config.log.retention_bytes < 0);
}

/* H5. A lowered retention hides records also if none were hidden before. */
static void a_lowered_retention_hides_records(struct life *life)
{
    const struct partition *p = replica_on(life->nodes, "t0");
    struct producer *producer = step_produce(life, -1);
    AWAIT(log_size(p->log) >= 30000);
    producer_finish(producer);
    AWAIT(producer_is_done(producer));
    history_delete(&life->history, 0, log_end(p->log));
    operator_set(&life->client, 0, "t0", "retention.bytes", "15000");
    AWAIT(log_visible_start(p->log) > 0);
    step_sleep(1000);
    EXPECT(log_start_offset(p->log) == 0);
    operator_set(&life->client, 0, "t0", "retention.bytes", "-1");
    AWAIT(p->topic->config.log.retention_bytes < 0);
}

/* H7. The leader learns late that the wrong retention was corrected, and has records that expire
 * meanwhile. Its plan must name all the records that it hides. */
static void a_plan_awaits_the_corrected_retention(struct life *life)
{
    struct node *leader = node_in_role(life, "t0", PARTITION_LEADER), *controller;
    if (node_in_control(life) == leader) {
        struct machine *was = machine_enter(&leader->machine);
        meta_resign(leader->broker->meta);
        machine_leave(was);
    }
    AWAIT((controller = node_in_control(life)) != NULL && controller != leader);
    const struct partition *p = replica_on(leader, "t0");
    const struct partition *at_controller = replica_on(controller, "t0");
    struct producer *producer = step_produce(life, -1);
    AWAIT(log_size(p->log) >= 30000);
    producer_finish(producer);
    AWAIT(producer_is_done(producer));
    history_delete(&life->history, 0, log_end(p->log));
    operator_set(&life->client, (unsigned)controller->id - 1, "t0", "retention.bytes", "15000");
    AWAIT(log_visible_start(p->log) > 0 && !hidden_is_moving(p));
    leader->machine.drive.mounts[0].hangs_until_ns = world->now_ns + 500 * NS_PER_MS;
    operator_set(&life->client, (unsigned)controller->id - 1, "t0", "retention.bytes", "-1");
    AWAIT(at_controller->topic->config.log.retention_bytes < 0);
    EXPECT(p->topic->config.log.retention_bytes > 0);
    struct describe_strays_request plan = describe_strays_request_default;
    plan.listing = STRAY_LISTS_SPANS;
    plan.topic_id = p->topic->id;
    const struct describe_strays_response *in =
        step_ask(&life->client, (unsigned)leader->id - 1, &wire_describe_strays, 1, &plan);
    EXPECT(in != NULL && (in->n_spans == 0 || p->topic->config.log.retention_bytes < 0));
    AWAIT(p->topic->config.log.retention_bytes < 0);
}

/* H7. A deliberate lowering has hidden the oldest segments, and a wrong trim ends inside the next
 * segment. */
static void a_trim_after_a_lowering_is_undone(struct life *life)
{
    struct partition *p = replica_on(life->nodes, "t0");
    struct producer *producer = step_produce(life, -1);
    AWAIT(log_size(p->log) >= 30000);
    producer_finish(producer);
    AWAIT(producer_is_done(producer));
    history_delete(&life->history, 0, log_end(p->log));
    operator_set(&life->client, 0, "t0", "retention.bytes", "15000");
    AWAIT(log_visible_start(p->log) > 0);
    int64_t expired = log_visible_start(p->log), start;
    step_trim_to(life, life->nodes, expired + 1);
    struct machine *was = machine_enter(&life->nodes->machine);
    EXPECT(hidden_plan(p, &start) == 0 && start == expired);
    machine_leave(was);
    operator_set(&life->client, 0, "t0", "retention.bytes", "-1");
    AWAIT(p->topic->config.log.retention_bytes < 0);
}

/* Writes more than a megabyte, until the node has it in segments. */
static void step_write_much(struct life *life, const struct node *node)
{
    const struct partition *p = replica_on(node, "t0");
    life->plan.producers[0].bytes_max = 30000;
    struct producer *producer = step_produce(life, -1);
    AWAIT(log_size(p->log) >= MIB(1));
    producer_finish(producer);
    AWAIT(producer_is_done(producer));
    AWAIT(log_store(p->log)->slabs.unwritten_bytes == 0);
    life->plan.producers[0].bytes_max = 300;
}

static void step_measure(struct node *node, struct store *store)
{
    struct machine *was = machine_enter(&node->machine);
    room_return(store, 0);
    machine_leave(was);
}

/* Another program fills the node's disk. Appends then wait for the space of the records below
 * `end`, and none is refused. */
static void step_fill_beside_appends(struct life *life, struct node *node, int64_t end)
{
    const struct partition *p = replica_on(node, "t0");
    struct store *store = log_store(p->log);
    struct producer *producer = step_produce(life, -1);
    step_fill_disk(node, room_kept(store) - 2000);
    AWAIT(store_is_full(store));
    for (uint64_t end_ns = world->now_ns + 5 * NS_PER_S; store_writable(store) != 0;) {
        EXPECT(store_writable(store) != -ENOSPC);
        EXPECT(world_step(end_ns));
    }
    EXPECT(log_start_offset(p->log) == end);
    producer_finish(producer);
    node->machine.drive.taken = 0;
}

static void a_full_leader_frees_hidden_records(struct life *life)
{
    step_write_much(life, life->nodes);
    step_fill_beside_appends(life, life->nodes, step_trim(life, life->nodes));
}

static void a_full_follower_frees_hidden_records(struct life *life)
{
    struct node *follower = node_in_role(life, "t0", PARTITION_FOLLOWER);
    step_write_much(life, follower);
    int64_t end = step_trim(life, node_in_role(life, "t0", PARTITION_LEADER));
    step_fill_beside_appends(life, follower, end);
}

/* The files of the dropped records still wait for file.delete.delay.ms when the disk fills. */
static void appends_await_the_removal_of_dropped_records(struct life *life)
{
    const struct partition *p = replica_on(life->nodes, "t0");
    step_write_much(life, life->nodes);
    int64_t end = step_trim(life, life->nodes);
    step_drop(life->nodes, end);
    AWAIT(log_start_offset(p->log) == end && list_empty(&p->log->ops));
    step_fill_beside_appends(life, life->nodes, end);
}

/* H6. The disk has a little room left, so it does not count as full. */
static void a_trim_frees_a_nearly_full_disk(struct life *life)
{
    const struct drive *drive = &life->nodes->machine.drive;
    struct store *store = log_store(replica_on(life->nodes, "t0")->log);
    step_write_much(life, life->nodes);
    step_fill_disk(life->nodes, room_kept(store) + KIB(600));
    step_measure(life->nodes, store);
    AWAIT(store->space.check == NULL);
    uint64_t room = drive_room(drive);
    step_trim(life, life->nodes);
    AWAIT_WITHIN(5000, drive_room(drive) >= room + KIB(600));
    life->nodes->machine.drive.taken = 0;
}

/* H4 and H6. An isolated leader's disk fills while its lease lasts. If it deleted the hidden
 * records by itself, it would lack them after its successor's undo. */
static void a_full_isolated_leader_keeps_hidden_records(struct life *life)
{
    struct node *leader = node_in_role(life, "t0", PARTITION_LEADER);
    const struct partition *p = replica_on(leader, "t0");
    struct store *store = log_store(p->log);
    step_write_much(life, leader);
    step_trim(life, leader);
    step_isolate(life, leader, true);
    step_fill_disk(leader, room_kept(store) - 2000);
    step_measure(leader, store);
    AWAIT(store_is_full(store));
    EXPECT(replicas_may_delete(p->replicas));
    AWAIT(!replicas_hold_lease(p->replicas));
    EXPECT(log_start_offset(p->log) == 0);
    leader->machine.drive.taken = 0;
    step_isolate(life, leader, false);
}

/* H6. The lease outlasts the time after which a leader stops waiting for the metadata. A grant that
 * was on its way extends the lease by more than that time. */
static void a_long_lease_lets_no_isolated_leader_delete(struct life *life)
{
    struct node *leader = node_in_role(life, "t0", PARTITION_LEADER);
    const struct partition *p = replica_on(leader, "t0");
    struct broker *broker = container_of(p->replicas, struct broker, replicas);
    struct store *store = log_store(p->log);
    step_write_much(life, leader);
    step_trim(life, leader);
    AWAIT(broker->lease.until_ns > loop_now_ns(broker->loop) + 14 * NS_PER_S);
    step_isolate(life, leader, true);
    step_sleep(100);
    broker->replicas.lease_until_ns = broker->lease.until_ns -= 6 * NS_PER_S;
    step_fill_disk(leader, room_kept(store) - 2000);
    step_measure(leader, store);
    AWAIT(store_is_full(store));
    step_sleep(2000);
    broker->replicas.lease_until_ns = broker->lease.until_ns += 6 * NS_PER_S;
    AWAIT(!replicas_hold_lease(p->replicas));
    EXPECT(log_start_offset(p->log) == 0);
    leader->machine.drive.taken = 0;
    step_isolate(life, leader, false);
}

/* H6. If the leader failed after a deletion of its own, its successor would hide the records for
 * the repeated trim, and could show them. */
static void a_full_leader_releases_before_it_deletes(struct life *life)
{
    struct node *leader = node_in_role(life, "t0", PARTITION_LEADER);
    const struct partition *p = replica_on(leader, "t0");
    struct store *store = log_store(p->log);
    step_write_much(life, leader);
    step_fill_disk(leader, room_kept(store) - 2000);
    step_measure(leader, store);
    AWAIT(store_is_full(store));
    int64_t end = step_trim(life, leader);
    AWAIT_WITHIN(5000, log_start_offset(p->log) == end && !store_is_full(store));
    EXPECT(image_hidden_of(partition_metadata(p))->released == end);
    leader->machine.drive.taken = 0;
}

/* Each deletion promises room, but another program takes that room. */
static void a_disk_that_stays_full_despite_deletions_is_set_aside(struct life *life)
{
    struct node *leader = node_in_role(life, "t0", PARTITION_LEADER);
    const struct partition *p = replica_on(leader, "t0");
    struct store *store = log_store(p->log);
    step_write_much(life, leader);
    for (int second = 0; second < 8 && p->role == PARTITION_LEADER; second++) {
        step_fill_disk(leader, room_kept(store) - 2000);
        grace_expect_room(store);
        step_measure(leader, store);
        step_sleep(1000);
    }
    EXPECT(p->replicas->facts.is_set_aside && p->role != PARTITION_LEADER);
    leader->machine.drive.taken = 0;
}

/* H6. Another program has filled all disks, and large settings use up the segments of the metadata
 * logs. */
static void a_trim_frees_disks_that_stall_the_metadata(struct life *life)
{
    enum { ITEMS = 4000, CHANGES = 24 };
    struct node *leader = node_in_role(life, "t0", PARTITION_LEADER);
    const struct partition *p = replica_on(leader, "t0");
    step_write_much(life, leader);
    step_sleep(2000);
    for (struct node *node = life->nodes; node < life->nodes + life->plan.n_nodes; node++) {
        struct store *store = log_store(replica_on(node, "t0")->log);
        step_fill_disk(node, 0);
        step_measure(node, store);
    }
    for (int change = 0; change < CHANGES; change++) {
        struct buf list = { 0 };
        for (int i = 0; i < ITEMS; i++) {
            buf_printf(&list, "%d:1,", i);
        }
        char *value = mem_sprintf("%.*s0:%d", (int)list.len, (const char *)list.data, change);
        operator_set(&life->client, 0, "t0", "leader.replication.throttled.replicas", value);
        buf_release(&list);
        step_sleep(50);
    }
    step_sleep(1500); /* the requests time out */
    int64_t end = p->high_watermark;
    step_trim(life, leader);
    AWAIT_WITHIN(5000, drive_room(&leader->machine.drive) > KIB(500));
    EXPECT(log_start_offset(p->log) == end && image_hidden_of(partition_metadata(p))->version == 0);
    AWAIT(image_hidden_of(partition_metadata(p))->released == end); /* a majority has room again */
    for (struct node *node = life->nodes; node < life->nodes + life->plan.n_nodes; node++) {
        node->machine.drive.taken = 0;
    }
}

static void dropped_records_stay_gone_after_a_power_cut(struct life *life)
{
    static const char FIRST[] = "/data/t0-0/00000000000000000000.log";
    struct node *node = life->nodes;
    struct store *store = log_store(replica_on(node, "t0")->log);
    step_write_much(life, node);
    AWAIT(store->checkpoints.first_change_ns == 0 && store->checkpoints.running == NULL);
    EXPECT(drive_find(&node->machine.drive, FIRST) != NULL);
    step_drop(node, step_trim(life, node));
    AWAIT(drive_find(&node->machine.drive, FIRST) == NULL && list_empty(&store->removals.waiting));
    for (int i = 0; i < 2; i++) {
        uint64_t n = store->stats.checkpoints;
        struct machine *was = machine_enter(&node->machine);
        checkpoint_request(store);
        machine_leave(was);
        AWAIT(store->stats.checkpoints > n);
    }
    node_cut_power(node);
    machine_power_on(&node->machine);
    node_start(node);
    AWAIT(replica_on(node, "t0") != NULL);
    step_sleep(1000);
    EXPECT(drive_find(&node->machine.drive, FIRST) == NULL);
}

const struct scenario HIDDEN_SCENARIOS[] = {
    { .name = "a_trim_outlives_its_leader", .n_nodes = 3, .run = a_trim_outlives_its_leader },
    { .name = "a_late_drop_follows_an_undo", .n_nodes = 3, .run = a_late_drop_follows_an_undo },
    { .name = "an_undo_follows_a_drop", .n_nodes = 3, .run = an_undo_follows_a_drop },
    { .name = "a_later_epoch_reuses_hidden_offsets",
      .n_nodes = 3,
      .replication = 2,
      .topic_configs = "min.insync.replicas=1 unclean.leader.election.enable=true",
      .run = a_later_epoch_reuses_hidden_offsets },
    { .name = "an_isolated_leader_misses_an_undo",
      .n_nodes = 3,
      .run = an_isolated_leader_misses_an_undo },
    { .name = "a_plan_awaits_a_deletion",
      .n_nodes = 3,
      .has_bucket = true,
      .topic_configs = "remote.storage.enable=true file.delete.delay.ms=60000",
      .run = a_plan_awaits_a_deletion },
    { .name = "retention_judges_the_visible_records",
      .topic_configs = "internal.segment.bytes=4096 retention.bytes=45000",
      .adjust = hidden_check_often,
      .run = retention_judges_the_visible_records },
    { .name = "a_lowered_retention_hides_records",
      .topic_configs = "internal.segment.bytes=4096",
      .adjust = hidden_check_often,
      .run = a_lowered_retention_hides_records },
    { .name = "a_plan_awaits_the_corrected_retention",
      .n_nodes = 3,
      .topic_configs = "internal.segment.bytes=4096",
      .adjust = hidden_check_often,
      .run = a_plan_awaits_the_corrected_retention },
    { .name = "a_full_leader_frees_hidden_records",
      .topic_configs = "internal.segment.bytes=100000",
      .run = a_full_leader_frees_hidden_records },
    { .name = "a_full_follower_frees_hidden_records",
      .n_nodes = 3,
      .topic_configs = "internal.segment.bytes=100000",
      .run = a_full_follower_frees_hidden_records },
    { .name = "a_trim_after_a_lowering_is_undone",
      .topic_configs = "internal.segment.bytes=4096",
      .adjust = hidden_check_often,
      .run = a_trim_after_a_lowering_is_undone },
    { .name = "appends_await_the_removal_of_dropped_records",
      .topic_configs = "internal.segment.bytes=100000 file.delete.delay.ms=60000",
      .run = appends_await_the_removal_of_dropped_records },
    { .name = "a_trim_frees_a_nearly_full_disk",
      .topic_configs = "internal.segment.bytes=100000 file.delete.delay.ms=60000",
      .run = a_trim_frees_a_nearly_full_disk },
    { .name = "a_full_isolated_leader_keeps_hidden_records",
      .n_nodes = 3,
      .topic_configs = "internal.segment.bytes=100000",
      .run = a_full_isolated_leader_keeps_hidden_records },
    { .name = "a_long_lease_lets_no_isolated_leader_delete",
      .n_nodes = 3,
      .topic_configs = "internal.segment.bytes=100000",
      .settings = { "broker.session.timeout.ms=18000" },
      .run = a_long_lease_lets_no_isolated_leader_delete },
    { .name = "a_disk_that_stays_full_despite_deletions_is_set_aside",
      .n_nodes = 3,
      .run = a_disk_that_stays_full_despite_deletions_is_set_aside },
    { .name = "a_full_leader_releases_before_it_deletes",
      .n_nodes = 3,
      .topic_configs = "internal.segment.bytes=100000",
      .run = a_full_leader_releases_before_it_deletes },
    { .name = "a_trim_frees_disks_that_stall_the_metadata",
      .n_nodes = 3,
      .topic_configs = "internal.segment.bytes=100000",
      .run = a_trim_frees_disks_that_stall_the_metadata },
    { .name = "dropped_records_stay_gone_after_a_power_cut",
      .topic_configs = "internal.segment.bytes=100000 file.delete.delay.ms=1000",
      .run = dropped_records_stay_gone_after_a_power_cut },
    { 0 },
};
