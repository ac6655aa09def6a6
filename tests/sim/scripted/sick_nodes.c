/* Scripted lives in which one node of three cannot do its work. */
#include "scripted.h"

#include "../faults/sickness.h"
#include "../workload/operator.h"
#include "../world/bucket.h"

#include "broker/internal.h"
#include "meta/node/internal.h"

#include <chronik/meta/impairment.h>

enum { N_PARTITIONS = 3 };

/* Returns the metadata as the controller has it. */
static const struct image *sick_image(struct life *life)
{
    AWAIT(node_in_control(life) != NULL);
    return meta_image(node_in_control(life)->broker->meta);
}

static const struct image_partition *sick_partition(struct life *life, int32_t index)
{
    return &image_topic(sick_image(life), text_of("t0"))->partitions[index];
}

static unsigned sick_count_isrs(struct life *life, const struct node *node)
{
    unsigned n = 0;
    for (int32_t i = 0; i < N_PARTITIONS; i++) {
        const struct image_partition *p = sick_partition(life, i);
        n += image_has(p->isr, p->n_isr, node->id);
    }
    return n;
}

static int32_t sick_sum_epochs(struct life *life)
{
    int32_t sum = 0;
    for (int32_t i = 0; i < N_PARTITIONS; i++) {
        sum += sick_partition(life, i)->epoch;
    }
    return sum;
}

/* Starts the load, and returns the controller or another node, as the seed decides. */
static struct node *sick_prepare(struct life *life, struct producer **ret_producer)
{
    life->plan.producers[0].timeout_ns = 2 * NS_PER_S; /* longer than the write of a slow disk */
    *ret_producer = step_produce(life, -1);
    step_sleep(7000);
    AWAIT(node_in_control(life) != NULL && watch_all_in_sync(life->watch));
    return &life->nodes[((uint64_t)node_in_control(life)->id + life->seed) % 3];
}

/* Keeps the fault up. Every partition has to take a write in each period of `pause_ms`. */
static void sick_endure(struct node *node, enum lasting kind, const struct producer *producer,
                        uint64_t ms, uint64_t pause_ms)
{
    uint64_t began_ns = world->now_ns;
    while (world->now_ns < began_ns + ms * NS_PER_MS) {
        sickness_run(node, kind);
        EXPECT(world->now_ns < began_ns + pause_ms * NS_PER_MS ||
               producer_wrote_since(producer, world->now_ns - pause_ms * NS_PER_MS));
    }
}

static void sick_live(struct life *life, enum lasting kind, enum impairment expected)
{
    struct producer *producer;
    struct node *node = sick_prepare(life, &producer);
    sickness_begin(life, node, kind);
    sick_endure(node, kind, producer, 15000, 5000);
    if (kind != LASTING_BROKEN_LINK) { /* either end of the link may give way */
        EXPECT(image_broker(sick_image(life), node->id)->impairment == (int8_t)expected);
        EXPECT(sick_count_isrs(life, node) == 0 && node_in_control(life) != node);
    }
    int32_t epochs = sick_sum_epochs(life);
    sick_endure(node, kind, producer, 10000, 2000);
    EXPECT(sick_sum_epochs(life) == epochs);
    sickness_cure(life, node, kind);
    AWAIT_WITHIN(20000, watch_all_in_sync(life->watch));
    AWAIT_WITHIN(45000, image_imbalance_count(sick_image(life)) == 0);
    producer_finish(producer);
}

static void full_node(struct life *life)
{
    sick_live(life, LASTING_FILLS, IMPAIRMENT_FULL_DISK);
}

static void cut_off_node(struct life *life)
{
    sick_live(life, LASTING_CUT_OFF, IMPAIRMENT_NONE);
}

static void blocked_peer_port(struct life *life)
{
    sick_live(life, LASTING_BLOCKED_PORT, IMPAIRMENT_BROKEN_LINK);
}

static void broken_link(struct life *life)
{
    sick_live(life, LASTING_BROKEN_LINK, IMPAIRMENT_BROKEN_LINK);
}

static void slow_disk(struct life *life)
{
    sick_live(life, LASTING_SLOW_DISK, IMPAIRMENT_SLOW_DISK);
}

/* A request that waits for room learns of the new leader at once. */
static void slow_leader_has_a_queue(struct life *life)
{
    step_sleep(3000);
    struct node *node = node_in_role(life, "t0", PARTITION_LEADER);
    EXPECT(node != NULL);
    life->plan.producers[0].timeout_ns = 20 * NS_PER_S;
    life->plan.producers[0].bytes_max = KIB(30);
    life->plan.producers[0].window = 100;
    struct producer *producer = step_produce(life, 1);
    sickness_begin(life, node, LASTING_SLOW_DISK);
    AWAIT(!list_empty(&node->broker->api.no_room));
    AWAIT(replica_on(node, "t0")->role != PARTITION_LEADER);
    step_sleep(1);
    EXPECT(list_empty(&node->broker->api.no_room));
    sickness_cure(life, node, LASTING_SLOW_DISK);
    producer_finish(producer);
}

/* The backlog of a trailing follower leaves the leader's disk. Before the follower skips those
 * records, it waits for the bucket. Commits must not wait with it. */
static void slow_follower_waits_for_bucket(struct life *life)
{
    struct producer *producer;
    sick_prepare(life, &producer);
    struct node *node = node_in_role(life, "t0", PARTITION_FOLLOWER);
    const struct partition *p = replica_on(node_in_role(life, "t0", PARTITION_LEADER), "t0");
    struct partition *slow = replica_on(node, "t0");
    sickness_begin(life, node, LASTING_SLOW_LINK);
    AWAIT(partition_metadata(slow)->n_isr == 2);

    store_service_hold_responses(&node->machine, true);
    struct machine *was = machine_enter(&node->machine);
    fetcher_unfollow(slow);
    machine_leave(was);
    AWAIT(log_local_start(p->log) > log_end(slow->log));
    EXPECT(isr_counts(p, node->id));
    was = machine_enter(&node->machine);
    fetcher_follow(slow);
    machine_leave(was);
    AWAIT(remote_is_skipping(slow->remote));
    sick_endure(node, LASTING_SLOW_LINK, producer, 4000, 1000);
    EXPECT(remote_is_skipping(slow->remote));

    store_service_hold_responses(&node->machine, false);
    sickness_cure(life, node, LASTING_SLOW_LINK);
    AWAIT(watch_all_in_sync(life->watch));
    producer_finish(producer);
}

static void slow_processor(struct life *life)
{
    sick_live(life, LASTING_SLOW_PROCESSOR, IMPAIRMENT_SLOW_PROCESSOR);
}

static void slow_link(struct life *life)
{
    sick_live(life, LASTING_SLOW_LINK, IMPAIRMENT_SLOW_LINK);
}

static void slow_node_is_needed(struct life *life)
{
    struct producer *producer;
    struct node *node = sick_prepare(life, &producer), *other = &life->nodes[node->id % 3];
    sickness_begin(life, node, LASTING_SLOW_PROCESSOR);
    while (sick_count_isrs(life, node) > 0) {
        EXPECT(world->now_ns < 30 * NS_PER_S);
        sickness_run(node, LASTING_SLOW_PROCESSOR);
    }
    node_kill(other);
    other->away = true;
    sick_endure(node, LASTING_SLOW_PROCESSOR, producer, 10000, 5000);
    EXPECT(sick_count_isrs(life, node) == N_PARTITIONS);
    sickness_cure(life, node, LASTING_SLOW_PROCESSOR);
    other->away = false;
    producer_finish(producer);
}

static void full_controller_beside_changes(struct life *life)
{
    struct producer *producer;
    sick_prepare(life, &producer);
    struct node *node = node_in_control(life);
    uint64_t end_ns = world->now_ns + 4 * NS_PER_S;
    sickness_begin(life, node, LASTING_FILLS);
    for (unsigned i = 0; node_in_control(life) == node || node_in_control(life) == NULL; i++) {
        EXPECT(world->now_ns < end_ns);
        operator_set(&life->client, (unsigned)node->id - 1, "t0", "index.interval.bytes",
                     i % 2 == 0 ? "100" : "200");
        sickness_run(node, LASTING_FILLS);
    }
    sickness_cure(life, node, LASTING_FILLS);
    producer_finish(producer);
}

/* The controller cannot propose its own fencing, because an earlier proposal waits for its disk. */
static void hung_controller_beside_a_change(struct life *life)
{
    struct producer *producer;
    sick_prepare(life, &producer);
    producer_finish(producer); /* its requests would hold up the change */
    step_sleep(1000);
    struct node *node = node_in_control(life);
    uint64_t session_ms = fencing_session_ns(node->broker) / NS_PER_MS;
    node->machine.drive.mounts[0].hangs_until_ns = world->now_ns + 60 * NS_PER_S;
    operator_set(&life->client, (unsigned)node->id - 1, "t0", "index.interval.bytes", "100");
    struct meta *other = life->nodes[node->id % 3].broker->meta;
    AWAIT(meta_controller(other) >= 0 && meta_controller(other) != node->id);
    struct meta *successor = life->nodes[meta_controller(other) - 1].broker->meta;
    AWAIT_WITHIN(session_ms / 2, image_broker(meta_image(successor), node->id)->fenced);
    step_sleep(3 * session_ms);
    const struct meta_peer *peer = meta_peer(successor, node->id);
    uint64_t heard_ns = peer->heard_ns; /* only a silent voter is replaced */
    step_sleep(40000);
    EXPECT(peer->heard_ns == heard_ns);
    AWAIT(world->now_ns > node->machine.drive.mounts[0].hangs_until_ns &&
          watch_all_in_sync(life->watch));
}

/* Clients back off while the node has no lease and no successor, so this time must be short. */
static void hung_controller_is_fenced_promptly_beside_a_late_change(struct life *life)
{
    struct producer *producer;
    sick_prepare(life, &producer);
    producer_finish(producer);
    producer = step_produce(life, 1); /* with acks=all, its requests would hold up the change */
    step_sleep(1000);
    struct node *node = node_in_control(life);
    struct meta *other = life->nodes[node->id % 3].broker->meta;
    uint64_t session_ms = fencing_session_ns(node->broker) / NS_PER_MS;
    node->machine.drive.mounts[0].hangs_until_ns = world->now_ns + 10 * NS_PER_S;
    step_sleep(session_ms * 3 / 4);
    operator_set(&life->client, (unsigned)node->id % 3, "t0", "index.interval.bytes", "100");
    AWAIT(node->broker->fencing.disk_hangs);
    EXPECT(node->broker->meta->queue.in_flight != 0 || !node->broker->meta->role.leads);
    AWAIT_WITHIN(200, image_broker(meta_image(other), node->id)->fenced);
    AWAIT(world->now_ns > node->machine.drive.mounts[0].hangs_until_ns &&
          watch_all_in_sync(life->watch));
    producer_finish(producer);
}

/* librdkafka asks for no metadata if a refusal names a leader. */
static void refused_fetch_does_not_name_the_same_node(struct life *life)
{
    step_write(life, -1);
    struct node *node = node_in_role(life, "t0", PARTITION_LEADER);
    struct fetch_request_partition p = fetch_request_partition_default;
    struct fetch_request_topic t = { .name = text_of("t0"), .partitions = &p, .n_partitions = 1 };
    struct fetch_request request = fetch_request_default;
    const struct fetch_response *in = NULL;
    p.fetch_offset = replica_on(node, "t0")->high_watermark;
    request.topics = &t;
    request.n_topics = 1;
    sickness_begin(life, node, LASTING_CUT_OFF);
    step_sleep(5000);
    for (unsigned i = 0; in == NULL || in->topics[0].partitions[0].error == KAFKA_NONE; i++) {
        EXPECT(i < 5);
        in = step_ask(&life->client, (unsigned)node->id - 1, &wire_fetch, 12, &request);
    }
    EXPECT(in->topics[0].partitions[0].error == KAFKA_NOT_LEADER_OR_FOLLOWER);
    EXPECT(in->topics[0].partitions[0].current_leader.leader_id < 0);
    sickness_cure(life, node, LASTING_CUT_OFF);
}

/* Returns the bytes that the other nodes have sent to their followers, but not to each other. */
static int64_t sick_bytes_sent_to(const struct life *life, const struct node *node)
{
    const struct replicas *a = &life->nodes[node->id % 3].broker->replicas;
    const struct replicas *b = &life->nodes[(node->id + 1) % 3].broker->replicas;
    return (int64_t)(a->replicated_out + b->replicated_out) -
           (int64_t)(a->replicated_in + b->replicated_in);
}

static void full_follower_fetches_little(struct life *life)
{
    struct producer *producer;
    struct node *node = sick_prepare(life, &producer);
    const struct replicas *healthy = &life->nodes[node->id % 3].broker->replicas;
    sick_endure(node, LASTING_FILLS, producer, 10000, 5000);
    int64_t sent = sick_bytes_sent_to(life, node);
    uint64_t received = healthy->replicated_in;
    sick_endure(node, LASTING_FILLS, producer, 10000, 5000);
    EXPECT(sick_bytes_sent_to(life, node) - sent < (int64_t)(healthy->replicated_in - received));
    sickness_cure(life, node, LASTING_FILLS);
    producer_finish(producer);
}

/* The topic needs all three replicas. */
static void full_follower_is_needed(struct life *life)
{
    struct producer *producer;
    sick_prepare(life, &producer);
    struct node *leader = node_in_role(life, "t0", PARTITION_LEADER);
    struct node *node = &life->nodes[leader->id % 3];
    const struct partition *p = replica_on(leader, "t0");
    for (unsigned i = 0; i < 50; i++) {
        sickness_run(node, LASTING_FILLS);
    }
    EXPECT(partition_check_append(p, true) == KAFKA_NOT_ENOUGH_REPLICAS);
    EXPECT(list_empty(&p->committed_waits) && partition_metadata(p)->n_isr == 3);
    sickness_cure(life, node, LASTING_FILLS);
    AWAIT_WITHIN(3000, partition_check_append(p, true) == KAFKA_NONE);
    producer_finish(producer);
}

/* The followers leave the ISR for their lag before the controller knows of the blocked port. */
static void blocked_leader_is_alone(struct life *life)
{
    struct producer *producer;
    sick_prepare(life, &producer);
    struct node *node = node_in_role(life, "t0", PARTITION_LEADER);
    sickness_begin(life, node, LASTING_BLOCKED_PORT);
    sick_endure(node, LASTING_BLOCKED_PORT, producer, 12000, 6000);
    sickness_cure(life, node, LASTING_BLOCKED_PORT);
    producer_finish(producer);
}

static void all_nodes_alike(struct life *life, enum lasting kind)
{
    struct producer *producer;
    sick_prepare(life, &producer);
    int32_t epochs = sick_sum_epochs(life);
    for (unsigned i = 0; i < 3; i++) {
        life->nodes[i].machine.drive.faults.write_ns +=
            kind == LASTING_SLOW_DISK ? 100 * NS_PER_MS : 0;
        if (kind == LASTING_FILLS) {
            step_fill_disk(&life->nodes[i], LIFE_RESERVE_BYTES / 2);
        }
    }
    step_sleep(kind == LASTING_FILLS ? 6000 : 30000);
    EXPECT(sick_sum_epochs(life) == epochs);
    for (unsigned i = 0; i < 3; i++) {
        life->nodes[i].machine.drive.faults.write_ns -=
            kind == LASTING_SLOW_DISK ? 100 * NS_PER_MS : 0;
        life->nodes[i].machine.drive.taken = 0;
    }
    producer_finish(producer);
}

static void all_nodes_slow(struct life *life)
{
    all_nodes_alike(life, LASTING_SLOW_DISK);
}

static void all_nodes_full(struct life *life)
{
    all_nodes_alike(life, LASTING_FILLS);
}

static void flapping_node(struct life *life)
{
    struct producer *producer;
    struct node *node = sick_prepare(life, &producer);
    int32_t before[N_PARTITIONS];
    for (int32_t i = 0; i < N_PARTITIONS; i++) {
        before[i] = sick_partition(life, i)->leader_epoch;
    }
    for (unsigned round = 0; round < 4; round++) {
        sickness_begin(life, node, LASTING_CUT_OFF);
        sick_endure(node, LASTING_CUT_OFF, producer, 10000, 5000);
        sickness_cure(life, node, LASTING_CUT_OFF);
        step_sleep(10000);
    }
    producer_finish(producer);
    AWAIT_WITHIN(130000, image_imbalance_count(sick_image(life)) == 0);
    for (int32_t i = 0; i < N_PARTITIONS; i++) {
        EXPECT(sick_partition(life, i)->leader_epoch <= before[i] + 4);
    }
}

#define SICK(function)                                                                             \
    {                                                                                              \
#function, .n_nodes = 3, .n_partitions = N_PARTITIONS, .has_large_tail = true,             \
                   .run = (function)                                                               \
    }

const struct scenario SICK_SCENARIOS[] = {
    SICK(full_node),
    SICK(cut_off_node),
    SICK(blocked_peer_port),
    SICK(broken_link),
    SICK(slow_disk),
    { "slow_leader_has_a_queue", .n_nodes = 3, .run = slow_leader_has_a_queue },
    { "slow_follower_waits_for_bucket", .n_nodes = 3, .has_bucket = true, .has_large_tail = true,
      .topic_configs = "remote.storage.enable=true internal.segment.bytes=4096 "
                       "local.retention.bytes=0",
      .run = slow_follower_waits_for_bucket },
    SICK(slow_processor),
    SICK(slow_link),
    SICK(slow_node_is_needed),
    SICK(all_nodes_slow),
    SICK(all_nodes_full),
    SICK(flapping_node),
    { "blocked_leader_is_alone", .n_nodes = 3, .has_short_lag = true,
      .run = blocked_leader_is_alone },
    { "full_follower_is_needed", .n_nodes = 3, .topic_configs = "min.insync.replicas=3",
      .run = full_follower_is_needed },
    SICK(full_controller_beside_changes),
    SICK(hung_controller_beside_a_change),
    SICK(hung_controller_is_fenced_promptly_beside_a_late_change),
    SICK(refused_fetch_does_not_name_the_same_node),
    SICK(full_follower_fetches_little),
    { 0 },
};
