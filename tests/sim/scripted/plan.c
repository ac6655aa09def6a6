/* The cluster of a scripted life: one topic, one producer after the script, and no drawn fault. */
#include "../life.h"

#include <chronik/meta/features.h>
#include <stdio.h>

void scenario_plan(const struct scenario *scenario, struct life_plan *plan)
{
    *plan = (struct life_plan){
        .n_topics = 1,
        .n_partitions = (unsigned)max_u64(scenario->n_partitions, 1),
        .n_producers = 1,
        .producers = { { .acks = -1,
                         .window = 1,
                         .records_max = 3,
                         .bytes_max = 300,
                         .pause_ns = 10 * NS_PER_MS,
                         .timeout_ns = NS_PER_S } },
        .chaos_ns = 200 * NS_PER_MS,
        .liveness_ns = 30 * NS_PER_S,
        .drive_bytes = MIB(64),
        .chunk_bytes = KIB(64),
        .chunks = 6,
        .tail_bytes = scenario->has_large_tail ? LIFE_LARGE_TAIL_BYTES : MIB(1),
        .fetch_bytes = MIB(1),
        .lag_ms = scenario->has_short_lag ? 300 : 10000,
        .revote_ms = 60000,
        .coordinators = 1,
        .consumer_session_ms = 3000,
        .old_level = LEVEL_MAX,
        .wrong_clock = -1,
        .bad_drive = -1,
        .tiering = { .is_on = scenario->has_bucket,
                     .faults = { .latency_ns = NS_PER_MS, .page = 1000 },
                     .segment_bytes = 4000,
                     .flush_ms = 100,
                     .delete_delay_ms = 200,
                     .fetch_wait_ms = 100 },
    };
    plan->n_nodes = plan->n_voters = (unsigned)max_u64(scenario->n_nodes, 1);
    plan->replication =
        (int16_t)(scenario->replication > 0 ? scenario->replication : (int)plan->n_nodes);
    snprintf(plan->topic_configs, sizeof plan->topic_configs, "%s",
             scenario->topic_configs != NULL ? scenario->topic_configs : "");
    if (scenario->adjust != NULL) {
        scenario->adjust(plan);
    }
}

void scenario_apply(struct life *life)
{
    world->is_scripted = true;
    for (unsigned i = 0; i < life->plan.n_nodes; i++) {
        struct node *node = &life->nodes[i];
        node->machine.drive.faults.slow = node->machine.drive.faults.hang = 0;
        node->unborn = false;
        node->machine.manners.stall = 0;
        node->checkpoint_ns = 200 * NS_PER_MS;
        node_set_drives(node, (unsigned)max_u64(life->scenario->n_drives, 1));
        node->tail_bytes *= node->n_drives;
        for (size_t k = 0; k < countof(life->scenario->settings); k++) {
            if (life->scenario->settings[k] != NULL) {
                node_set(node, "%s", life->scenario->settings[k]);
            }
        }
    }
}
