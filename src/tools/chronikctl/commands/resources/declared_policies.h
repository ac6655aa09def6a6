/* The section `policies`, and what the policies mean for the changes of topics.
 *
 * A rule that the files loosen changes before the topics, and a rule that they tighten changes
 * after them. One file can thus raise a budget and use it, and an export can be applied although
 * some of its topics are older than their policy. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RESOURCES_DECLARED_POLICIES_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RESOURCES_DECLARED_POLICIES_H

#include "declared_settings.h"
#include "tools/admin/policies.h"

/* Returns the value that a rule has while the topics change, given its present value `now`. `s` is
 * any section, once the resources are paired. */
struct text declared_rule_meanwhile(const struct section *s, struct text prefix, struct text rule,
                                    struct text now);

/* ---- declared_budgets.c -----------------------------------------------------------------------*/

/* A dry run validates each request against the present cluster. It cannot know that earlier changes
 * of the plan use up a budget, make room in a budget, or loosen a rule. A forecast follows the
 * budgets through the whole plan instead. It lives in the section's arena. */
struct forecast {
    struct policies policies;   /* with their rules as they are meanwhile, and their running use */
    struct cited_rule *excuses; /* the rules that a dry run gets wrong */
    size_t n_excuses;
    bool excuses_all; /* the files exempt further topics */
};

/* The change of one topic. */
struct forecast_step {
    const struct resource *topic;
    const struct declared_settings *found; /* NULL for a new topic */
    const struct declared_settings *wanted;
    int32_t partitions_before, partitions_after; /* -1 after: the cluster's default */
};

/* Reads the policies that the user may describe. Reports a failure. */
void forecast_init(struct section *s, struct forecast *forecast);

/* Returns true, and credits the budgets, if the new settings alone make room in a budget. */
bool forecast_release(struct forecast *forecast, struct forecast_step step);

/* Charges the rest of a step to the budgets, after all releases. Reports an excess. */
void forecast_charge(struct section *s, struct forecast *forecast, struct forecast_step step,
                     bool is_released);

/* Returns true if a dry run's POLICY_VIOLATION need not apply to the real request. */
bool forecast_excuses(const struct forecast *forecast, struct text message);

#endif
