/* Scripted lives of a cluster that mirrors the topic m of a single node. */
#include "scripted.h"

#include <chronik/meta/mirror.h>
#include <errno.h>

static void order_answered(void *arg, const void *response)
{
    const struct alter_mirrors_response *in = response;
    *(bool *)arg = in != NULL && in->error == KAFKA_NONE;
}

static void step_order(struct life *life, const struct node *node,
                       struct alter_mirrors_request request)
{
    bool *is_accepted = mem_zalloc(sizeof *is_accepted);
    request.mirror = text_of("source");
    client_ask(&life->client, (unsigned)node->id - 1, &wire_alter_mirrors, 0, &request,
               10 * NS_PER_S, order_answered, is_accepted);
    AWAIT(*is_accepted);
}

/* Starts the source and the mirror. Returns the source's life, for step_write(). */
static struct life *step_mirror(struct life *life)
{
    static const struct scenario SINGLE_NODE = { .name = "source" };
    struct life *source = mem_zalloc(sizeof *source);
    source->scenario = &SINGLE_NODE;
    scenario_plan(source->scenario, &source->plan);
    source->plan.producers[0].pause_ns = NS_PER_MS;
    life_add_nodes(source, 's');
    plan_apply(&source->plan, source);
    scenario_apply(source);
    life->rival = &source->nodes[0];
    node_start(life->rival);
    client_init(&source->client, life->clients, 1);
    source->client.cluster = 's';
    history_add_key(&source->history, "m", 0);
    const struct topic_maker *maker = topic_maker_new(&source->client, "m", 1, 1, "");
    AWAIT(topic_maker_is_done(maker));

    struct alter_mirrors_request_setting settings[] = {
        { .name = text_of(mirror_setting_name(MIRROR_BOOTSTRAP_SERVERS)),
          .value = text_of("s1:9092") },
        { .name = text_of(mirror_setting_name(MIRROR_SOURCE_CLUSTER_ID)),
          .value = text_of(image_cluster_id(meta_image(life->rival->broker->meta))) },
    };
    step_order(life, &life->nodes[0],
               (struct alter_mirrors_request){ .action = MIRROR_CREATE,
                                               .settings = settings,
                                               .n_settings = countof(settings) });
    return source;
}

/* An eligible replica has copied more than the leader. If the failover took the leader's end, that
 * replica could later lead with copies beyond the mirrored end (R6). */
static void failover_to_longer_log(struct life *life)
{
    struct life *source = step_mirror(life);
    step_write(source, -1);
    int64_t end = watch_committed_end(source->watch, "m", 0);
    AWAIT(watch_committed_end(life->watch, "m", 0) == end);
    struct node *longer = node_in_role(life, "m", PARTITION_LEADER);
    struct node *shorter = node_in_role(life, "m", PARTITION_FOLLOWER);
    const struct partition *p = replica_on(shorter, "m");
    AWAIT(p->high_watermark == end);

    network_cut(&longer->machine, &shorter->machine, true);
    step_write(source, -1);
    AWAIT(log_durable_end(replica_on(longer, "m")->log) > end);
    node_kill(life->rival);
    node_cut_power(longer);
    AWAIT(p->role == PARTITION_LEADER);
    EXPECT(log_end(p->log) == end && partition_metadata(p)->n_elr == 1);

    step_order(life, shorter,
               (struct alter_mirrors_request){ .action = MIRROR_FAILOVER, .force = true });
    step_sleep(3000);
    EXPECT(partition_metadata(p)->mirror->stage < MIRROR_STAGE_SEALING);

    network_heal();
    machine_power_on(&longer->machine);
    node_start(longer);
    AWAIT(partition_metadata(p)->mirror->stage > MIRROR_STAGE_SEALING);
    EXPECT(partition_metadata(p)->mirror->mirrored_end == end);
}

/* Appends one record to the source, in a transaction that never ends. Returns false while the
 * journal has no room. */
static bool source_opens_transaction(struct node *source)
{
    struct partition *p = replica_on(source, "m");
    struct machine *was = machine_enter(&source->machine);
    struct batch_builder b;
    batch_builder_init(&b);
    b.attributes = BATCH_TRANSACTIONAL;
    b.producer_id = b.producer_epoch = b.base_sequence = 0;
    batch_builder_add(&b, loop_wall_ms(source->broker->loop), bytes_of("k", 1), bytes_of("v", 1),
                      bytes_of(NULL, 0), 0);
    struct log_append append = { .batches = batch_builder_finish(&b),
                                 .mode = APPEND_ASSIGN,
                                 .leader_epoch = p->leader_epoch,
                                 .log_append_ms = -1 };
    int error = log_append(p->log, &append);
    check(error == 0 || error == -EAGAIN);
    partition_appended(p);
    batch_builder_release(&b);
    machine_leave(was);
    return error == 0;
}

/* The leader's disk delays the last copy (R3), and a follower's disk delays the marker of the seal
 * (R6). Each stage of the failover waits until its records are committed. */
static void failover_on_slow_disks(struct life *life)
{
    struct life *source = step_mirror(life);
    step_write(source, -1);
    int64_t end = watch_committed_end(source->watch, "m", 0);
    AWAIT(watch_committed_end(life->watch, "m", 0) == end);
    struct node *leader = node_in_role(life, "m", PARTITION_LEADER);
    struct node *follower = node_in_role(life, "m", PARTITION_FOLLOWER);
    const struct partition *p = replica_on(leader, "m"), *copy = replica_on(follower, "m");

    while (!source_opens_transaction(life->rival)) {
        step_sleep(10);
    }
    step_hang_disk(leader, p, 500);
    AWAIT(log_durable_end(copy->log) > end);
    step_hang_disk(follower, copy, 1000);
    node_kill(life->rival);
    step_order(life, leader,
               (struct alter_mirrors_request){ .action = MIRROR_FAILOVER, .force = true });
    EXPECT(p->high_watermark == end);
    AWAIT(partition_metadata(p)->mirror->stage == MIRROR_STAGE_SEALING);
    EXPECT(p->high_watermark == end + 1);
    AWAIT(partition_metadata(p)->mirror->stage == MIRROR_STAGE_STOPPED);
    EXPECT(p->high_watermark == end + 2);
}

const struct scenario MIRROR_SCENARIOS[] = {
    { "failover_on_slow_disks", .n_nodes = 3, .n_drives = 2, .run = failover_on_slow_disks },
    { "failover_to_longer_log", .n_nodes = 3, .replication = 2, .run = failover_to_longer_log },
    { 0 },
};
