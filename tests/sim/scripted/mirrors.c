/* Scripted lives of a cluster that mirrors the topic m of a single node. */
#include "scripted.h"

#include <chronik/meta/mirror.h>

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

const struct scenario MIRROR_SCENARIOS[] = {
    { "failover_to_longer_log", .n_nodes = 3, .replication = 2, .run = failover_to_longer_log },
    { NULL },
};
