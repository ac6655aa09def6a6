/* Chooses the features of a life, and a plan that suits them. Every range of seeds mixes them. */
#include "life.h"

#include <chronik/meta/features.h>

static const struct {
    const char *name;
    unsigned bit, percent;
} FEATURES[] = {
    { "none", 0, 0 },
    { "drives", WITH_DRIVES, 20 },
    { "rules", WITH_RULES, 12 },
    { "queue", WITH_QUEUE, 10 },
    { "bucket", WITH_BUCKET, 18 },
    { "registry", WITH_REGISTRY, 8 },
    { "mirror", WITH_MIRROR, 20 },
    { "racks", WITH_RACKS, 10 },
};

bool features_parse(const char *names, unsigned *ret_features)
{
    *ret_features = 0;
    do {
        struct text name = text_part(names, strcspn(names, ","));
        size_t i = 0;
        while (i < countof(FEATURES) && !text_is(name, FEATURES[i].name)) {
            i++;
        }
        if (i == countof(FEATURES)) {
            return false;
        }
        *ret_features |= FEATURES[i].bit;
        names += name.len;
    } while (*names++ == ',');
    return true;
}

/* The generator is separate, so that naming the features that a seed draws gives the same life. */
unsigned features_draw(uint64_t seed)
{
    struct prng prng;
    unsigned features = 0;
    prng_init(&prng, ~seed);
    for (size_t i = 0; i < countof(FEATURES); i++) {
        features |= prng_percent(&prng, FEATURES[i].percent) ? FEATURES[i].bit : 0;
    }
    return features;
}

bool plan_keeps_state(const struct life_plan *plan)
{
    return plan->old_level == LEVEL_MAX && !plan->lossy &&
           plan->restore_ns + plan->forget_ns + plan->accept_ns + plan->outlive_ns == 0;
}

/* Returns false if the faults that were drawn do not suit the features. */
static bool plan_try(struct life_plan *plan, unsigned features)
{
    plan_draw_common(plan);
    if (features & WITH_RULES) {
        plan->rules_ns = between(50, 500) * NS_PER_MS;
    }
    plan_draw_rare(plan);
    if (features & (WITH_DRIVES | WITH_BUCKET)) {
        plan_draw_drives(plan);
    }
    plan->has_queue = (features & WITH_QUEUE) != 0;
    plan->has_registry = (features & WITH_REGISTRY) != 0;
    if ((plan->has_queue || plan->has_registry) && !plan_keeps_state(plan)) {
        return false;
    }
    if (plan->has_registry && plan->scatter_ns > 0) {
        return false; /* its topic is compacted (swarm_rare.c) */
    }
    return !(features & WITH_BUCKET) || plan_draw_tiering(plan);
}

void plan_draw(struct life_plan *plan, unsigned features)
{
    check(!(features & WITH_MIRROR));
    while (!plan_try(plan, features)) {
    }
    plan->lacks_hiding = plan->old_level == LEVEL_MAX && chance(plan->delete_ns > 0 ? 30 : 5);
    if (plan->lacks_hiding && plan_keeps_state(plan) && plan->lasting == LASTING_NONE &&
        plan->bad_drive < 0 && plan->scatter_ns == 0 && chance(50)) {
        plan->upgrade_ns = between(100, 1000) * NS_PER_MS;
    }
    plan_draw_network(plan);
    plan->has_little_memory = chance(15);
    plan->has_racks = (features & WITH_RACKS) != 0;
    for (unsigned i = 0; i < plan->n_groups; i++) {
        plan->groups[i].has_racks = plan->has_racks;
    }
}
