/* What a life with a bucket draws, and the operator that changes how its topics are tiered. */
#include "../life.h"

#include <chronik/meta/features.h>
#include <stdio.h>

static void draw_bucket_faults(struct bucket_faults *faults)
{
    *faults = (struct bucket_faults){
        .latency_ns = between(1, chance(70) ? 10 : 100) * NS_PER_MS,
        .failure = chance(40) ? between(3, 100) : 0,
        .lost_response = chance(40) ? between(3, 100) : 0,
        .late_request = chance(40) ? between(5, 100) : 0,
        .hang = chance(30) ? between(10, 200) : 0,
        .flipped_bit = chance(30) ? between(3, 50) : 0,
        .outage_ns = chance(30) ? between(500, 4000) * NS_PER_MS : 0,
        .list_lag_ns = chance(30) ? between(1, LIST_LAG_MAX_MS) * NS_PER_MS : 0,
        .keys_ns = chance(15) ? between(2, 8) * NS_PER_S : 0,
        .clock_offset_ms = chance(30) ? (int64_t)between(0, 7200000) - 3600000 : 0,
        .page = chance(50) ? 1000 : (unsigned)between(5, 30),
    };
}

static void add_tiering(char *configs, size_t size, bool is_enabled)
{
    static const char *const LOCAL[] = { "local.retention.bytes=0", "local.retention.ms=0",
                                         "local.retention.bytes=8000", "local.retention.ms=-2" };
    size_t len = strlen(configs);
    int more = snprintf(configs + len, size - len, " remote.storage.enable=%s %s",
                        is_enabled ? "true" : "false", LOCAL[between(0, countof(LOCAL) - 1)]);
    check(len + (size_t)more < size);
}

/* Not with an older release, or metadata that is lost or goes back. Compacted topics are backed
 * up. */
bool plan_draw_tiering(struct life_plan *plan)
{
    struct tiering_plan *tiering = &plan->tiering;
    if (plan->old_level != LEVEL_MAX || plan->legacy || plan->forget_ns + plan->outlive_ns > 0) {
        return false;
    }
    *tiering = (struct tiering_plan){
        .is_on = true,
        .segment_bytes = 1000u << between(0, 6),
        .flush_ms = (unsigned)between(30, 400),
        .delete_delay_ms = (unsigned)between(100, 400),
        .undelete_ms = (unsigned)between(0, 2000),
        .fetch_wait_ms = (unsigned)between(20, 500),
        .begins_late = chance(20),
    };
    tiering->rival_ns = chance(20) ? between(300, 2000) * NS_PER_MS : 0;
    plan->repairs = false; /* the bucket has another copy */
    draw_bucket_faults(&tiering->faults);
    if (!plan->compact) {
        tiering->change_ns =
            tiering->begins_late || chance(40) ? between(200, 2000) * NS_PER_MS : 0;
        tiering->turns_off = chance(50);
        add_tiering(plan->topic_configs, sizeof plan->topic_configs, !tiering->begins_late);
    }
    if (!plan->txns.compact) {
        add_tiering(plan->txns.configs, sizeof plan->txns.configs, true);
    }
    return true;
}

void plan_apply_tiering(const struct tiering_plan *plan, struct node *node)
{
    if (!plan->is_on) {
        return;
    }
    node_set(node, "chronik.remote=" BUCKET_URL);
    node_set(node, "chronik.remote.credentials=%s", plan->faults.keys_ns ? "container" : "none");
    node_set(node, "chronik.remote.credentials.endpoint=" BUCKET_CREDENTIALS_URL);
    node_set(node, "chronik.remote.segment.bytes=%u", plan->segment_bytes);
    node_set(node, "chronik.remote.flush.interval.ms=%u", plan->flush_ms);
    node_set(node, "chronik.remote.delete.delay.ms=%u", plan->delete_delay_ms);
    node_set(node, "chronik.remote.undelete.ms=%u", plan->undelete_ms);
    node_set(node, "remote.fetch.max.wait.ms=%u", plan->fetch_wait_ms);
}

/* ---- the operator -----------------------------------------------------------------------------*/

struct tiering_operator {
    struct life *life;
    struct timer next;
    bool is_settling;
    unsigned n_settled; /* topics */
};

static void tiering_altered(void *arg, const void *response)
{
    struct tiering_operator *op = arg;
    const struct incremental_alter_configs_response *in = response;
    int16_t error = in != NULL ? in->responses[0].error : KAFKA_REQUEST_TIMED_OUT;
    if (error == KAFKA_INVALID_CONFIG &&
        !excused(EXEMPT_UNTRIED_BUCKET,
                 text_starts_with(in->responses[0].error_message, BUCKET_UNTRIED))) {
        world_fail("tiering is refused: %.*s", TEXT_ARG(in->responses[0].error_message));
    }
    op->n_settled += op->is_settling && error == KAFKA_NONE;
    op->is_settling = op->life->healed;
    /* It never stops, since a paused node may still carry out an earlier request. */
    timer_set_in(&op->next, duration_around(op->is_settling ? 500 * NS_PER_MS
                                                            : op->life->plan.tiering.change_ns));
}

static void tiering_alter(struct timer *timer)
{
    enum { VERSION = 1, TOPIC = 2 };
    static const char *const BYTES[] = { "0", "5000", "-2" };
    struct tiering_operator *op = container_of(timer, struct tiering_operator, next);
    struct life *life = op->life;
    char topic[16];
    snprintf(topic, sizeof topic, "t%u",
             op->is_settling ? op->n_settled % life->plan.n_topics
                             : (unsigned)between(0, life->plan.n_topics - 1));
    struct incremental_alter_configs_request_config configs[] = {
        { .name = text_of("remote.storage.enable"),
          .value = text_of(
              !op->is_settling && life->plan.tiering.turns_off && chance(50) ? "false" : "true") },
        { .name = text_of("remote.log.copy.disable"),
          .value = text_of(!op->is_settling && chance(25) ? "true" : "false") },
        { .name = text_of("local.retention.bytes"), .value = text_of(BYTES[between(0, 2)]) },
        { .name = text_of("chronik.remote.fetch.on.disable"), .value = text_of("true") },
    };
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = TOPIC,
        .resource_name = text_of(topic),
        .configs = configs,
        .n_configs = countof(configs),
    };
    const struct incremental_alter_configs_request request = { .resources = &resource,
                                                               .n_resources = 1 };
    note("%s gets remote.storage.enable=%s remote.log.copy.disable=%s local.retention.bytes=%s",
         topic, configs[0].value.data, configs[1].value.data, configs[2].value.data);
    client_ask(&life->client, (unsigned)between(0, life->client.n_nodes - 1),
               &wire_incremental_alter_configs, VERSION, &request, 1200 * NS_PER_MS,
               tiering_altered, op);
}

void tiering_operator_start(struct life *life)
{
    struct tiering_operator *op = mem_zalloc(sizeof *op);
    op->life = life;
    timer_init(&op->next, life->clients->loop, tiering_alter);
    timer_set_in(&op->next, duration_around(life->plan.tiering.change_ns));
}
