/* Applies the topic policy (meta/topic_policy.h) and the policies of prefixes
 * (meta/prefix_policy.h) to clients' requests. */
#ifndef CHRONIK_SRC_META_CONTROLLER_TOPICS_CONTROLLER_POLICY_H
#define CHRONIK_SRC_META_CONTROLLER_TOPICS_CONTROLLER_POLICY_H

#include "meta/controller/controller.h"

#include <chronik/meta/prefix_policy.h>
#include <chronik/meta/topic_policy.h>

/* Returns NULL if a number of an existing topic may change in this way, else the message. */
const char *controller_policy_check(const struct controller *c, struct arena *arena,
                                    const struct image_topic *topic, enum topic_policy_range range,
                                    int64_t before, int64_t after);

/* Returns true if the topic may be created with the counts in `out`; otherwise sets the error.
 * `deleted` is the topic that is restored, or NULL. `*ret_growth` is for decide_policy_charge(). */
bool decide_policy_allows_topic(const struct controller *c, struct decision *d,
                                const struct meta_create_topics_request_topic *asked,
                                const struct command_create_partitions_made *made,
                                const struct image_topic *deleted,
                                struct meta_create_topics_response_topic *out,
                                struct topic_use *ret_growth);

/* Likewise for a higher number of partitions. */
bool decide_policy_allows_partitions(const struct controller *c, struct decision *d,
                                     const struct image_topic *topic, int32_t count,
                                     struct meta_create_partitions_response_topic *out,
                                     struct topic_use *ret_growth);

/* Likewise for changes of a topic's settings, of their defaults, and of the cluster's policy. */
bool decide_policy_allows_configs(const struct controller *c, struct decision *d,
                                  const struct meta_change_configs_request_resource *asked,
                                  const struct config_changes *changes,
                                  struct meta_change_configs_response_resource *out,
                                  struct topic_use *ret_growth);

/* Returns the retention.ms or retention.bytes of a topic for restored records: the highest value
 * that the policies allow, or under a budget the lowest value. The result is -1 or at least
 * `needed`, so it may still violate a policy. */
int64_t controller_policy_fit_retention(const struct controller *c,
                                        const struct meta_create_topics_request_topic *asked,
                                        enum topic_policy_range range, int64_t needed);

/* Counts an accepted item against the topic's budgets, for the request's later items. */
void decide_policy_charge(const struct controller *c, struct decision *d, struct text topic,
                          struct topic_use growth);

#endif
