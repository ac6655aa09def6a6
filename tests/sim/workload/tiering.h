/* Lives with a bucket: what they draw, and an operator that changes their topics' settings. */
#ifndef CHRONIK_TESTS_SIM_WORKLOAD_TIERING_H
#define CHRONIK_TESTS_SIM_WORKLOAD_TIERING_H

#include "../world/bucket.h"
#include "client.h"

struct life;
struct life_plan;
struct node;

struct tiering_plan {
    uint64_t rival_ns; /* between starts of a second cluster on the bucket; 0: none */
    bool is_on;
    struct bucket_faults faults;
    unsigned segment_bytes, flush_ms, delete_delay_ms, undelete_ms, fetch_wait_ms;
    bool begins_late;   /* topics get tiered in mid-life */
    bool turns_off;     /* and for a while are not, with chronik.remote.fetch.on.disable */
    uint64_t change_ns; /* between changes of their settings; 0: none */
};

/* Adds a bucket to a plan. Returns false if the plan does not suit one. */
bool plan_draw_tiering(struct life_plan *plan);
void plan_apply_tiering(const struct tiering_plan *plan, struct node *node);

/* Once the life has healed, the operator turns tiering and copying on for good. */
void tiering_operator_start(struct life *life);

#endif
