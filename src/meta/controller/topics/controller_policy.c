/* Topic policies limit what clients choose. They do not apply to the broker's own topics, or to
 * topics that have to fit existing records: adopted, mounted and mirrored topics, and those from a
 * backup, are created unchecked, and only their later changes are checked. All count in budgets.
 *
 * The image has the use of each budget, and the controller decides one request at a time. A request
 * is therefore checked against the image and its own earlier items. */
#include "controller_policy.h"

#include <chronik/meta/adoption.h>

/* Checks the bounds of the topic's prefixes. A topic that had the name `former` keeps its
 * violations of the policies that covered that name; `former` is null for a new topic. */
static const char *policy_check_bounds(const struct controller *c, struct arena *arena,
                                       struct text name, struct text former,
                                       const struct topic_shape *before,
                                       const struct topic_shape *after)
{
    const struct config_layers layers = controller_layers(c);
    struct prefix_policy policy = { 0 };
    const char *violation = NULL;
    while (violation == NULL && image_next_policy(c->image, name, &policy)) {
        bool was_covered = former.data != NULL && text_starts_with(former, policy.prefix.data);
        for (size_t i = 0; i < policy.rules->n && violation == NULL; i++) {
            violation = prefix_policy_check_bound(&policy, &policy.rules->items[i],
                                                  was_covered ? before : NULL, after, arena);
        }
    }
    return violation != NULL && !topic_policy_exempts(&layers, name) ? violation : NULL;
}

static const char *policy_check_budgets(const struct controller *c, struct decision *d,
                                        struct text name, struct topic_use growth)
{
    const struct config_layers layers = controller_layers(c);
    struct prefix_policy policy = { 0 };
    const char *violation = NULL;
    while (violation == NULL && image_next_policy(c->image, name, &policy)) {
        struct topic_use use = topic_tally_use(policy.tally, &layers);
        check(use.unlimited >= 0 && use.unlimited <= use.partitions && use.bytes >= 0);
        if (d->growths != NULL) {
            use = topic_use_sum(use, d->growths[policy.index]);
        }
        violation = prefix_policy_check_budgets(&policy, use, growth, d->arena);
    }
    return violation;
}

void decide_policy_charge(const struct controller *c, struct decision *d, struct text topic,
                          struct topic_use growth)
{
    struct prefix_policy policy = { 0 };
    while (image_next_policy(c->image, topic, &policy)) {
        if (d->growths == NULL) {
            d->growths = arena_zalloc_array(d->arena, image_configs_count(c->image, IMAGE_POLICY),
                                            sizeof *d->growths);
        }
        d->growths[policy.index] = topic_use_sum(d->growths[policy.index], growth);
    }
}

/* Returns the growth if a topic gets these settings and partitions. `now` may be NULL. */
static struct topic_use policy_growth(const struct controller *c, const struct image_topic *now,
                                      const struct image_configs *own, bool is_mounted,
                                      int32_t n_partitions)
{
    const struct config_layers layers = controller_layers(c);
    struct topic_tally tally = { 0 };
    topic_tally_add(&tally, own, is_mounted, n_partitions);
    if (now != NULL) {
        topic_tally_add(&tally, image_topic_configs(now), now->is_mounted, -now->n_partitions);
    }
    return topic_tally_use(&tally, &layers);
}

static bool policy_applies(const struct config_layers *layers, struct text name)
{
    return !policy_ignores_topic(name) && topic_policy_covers(layers, name);
}

static const char *policy_check_range(const struct controller *c, struct arena *arena,
                                      const struct image_topic *topic,
                                      enum topic_policy_range range, int64_t before, int64_t after)
{
    const struct config_layers layers = controller_layers(c);
    const char *violation = topic_policy_check_range(&layers, range, &before, after, arena);
    return violation != NULL && policy_applies(&layers, text_of(topic->name)) ? violation : NULL;
}

const char *controller_policy_check(const struct controller *c, struct arena *arena,
                                    const struct image_topic *topic, enum topic_policy_range range,
                                    int64_t before, int64_t after)
{
    const struct text name = text_of(topic->name);
    const char *violation = policy_check_range(c, arena, topic, range, before, after);
    struct topic_shape old = { 0 }, new = { 0 };
    *(range == TOPIC_POLICY_PARTITIONS ? &old.partitions : &old.replication) = before;
    *(range == TOPIC_POLICY_PARTITIONS ? &new.partitions : &new.replication) = after;
    return violation != NULL ? violation : policy_check_bounds(c, arena, name, name, &old, &new);
}

bool decide_policy_allows_partitions(const struct controller *c, struct decision *d,
                                     const struct image_topic *topic, int32_t count,
                                     struct meta_create_partitions_response_topic *out,
                                     struct topic_use *ret_growth)
{
    const char *violation = controller_policy_check(c, d->arena, topic, TOPIC_POLICY_PARTITIONS,
                                                    topic->n_partitions, count);
    *ret_growth = policy_growth(c, topic, image_topic_configs(topic), topic->is_mounted, count);
    if (violation == NULL) {
        violation = policy_check_budgets(c, d, text_of(topic->name), *ret_growth);
    }
    if (violation != NULL) {
        REFUSE_ITEM(d, out, KAFKA_POLICY_VIOLATION, "%s", violation);
    }
    return violation == NULL;
}

/* ---- new topics -------------------------------------------------------------------------------*/

/* Returns all violations of the cluster's policy in one message. */
static const char *policy_check_new_topic(struct arena *arena, struct text name,
                                          const struct topic_shape *topic)
{
    const struct config_layers *layers = topic->layers;
    const char *const violations[] = {
        topic_policy_check_name(layers, name, arena),
        topic_policy_check_range(layers, TOPIC_POLICY_PARTITIONS, NULL, topic->partitions, arena),
        topic_policy_check_range(layers, TOPIC_POLICY_REPLICATION, NULL, topic->replication, arena),
        topic_policy_check_retention(layers, NULL, &topic->config->log, arena),
    };
    const char *all = NULL;
    for (size_t i = 0; i < countof(violations); i++) {
        if (violations[i] != NULL) {
            all =
                all == NULL ? violations[i] : arena_printf(arena, "%s %s", all, violations[i]).data;
        }
    }
    return all;
}

/* Checks everything but the budgets. A restored topic has the settings of `deleted`. */
static const char *policy_check_creation(const struct controller *c, struct arena *arena,
                                         const struct command_create_partitions_made *made,
                                         const struct image_configs *own,
                                         const struct image_topic *deleted,
                                         const struct meta_create_topics_response_topic *placed)
{
    struct config_layers layers = controller_layers(c);
    struct topic_config config;
    const struct topic_shape after = { placed->partitions, placed->replication, &layers, &config };
    struct topic_shape before = after;
    const char *violation = NULL;
    bool applies = policy_applies(&layers, made->name);
    if (!applies && image_configs_count(c->image, IMAGE_POLICY) == 0) {
        return NULL;
    }
    layers.topic = own;
    topic_config_resolve(&layers, &config);
    if (deleted != NULL && !made->by_default) {
        before.replication = image_replication(deleted);
    }
    if (applies && deleted == NULL) {
        violation = policy_check_new_topic(arena, made->name, &after);
    } else if (applies && uuid_is_zero(&made->restored_from)) {
        /* A restore by name can choose this one value. */
        violation = policy_check_range(c, arena, deleted, TOPIC_POLICY_REPLICATION,
                                       before.replication, after.replication);
    }
    struct text former = deleted != NULL ? text_of(deleted->name) : TEXT_NULL;
    return violation != NULL ? violation
                             : policy_check_bounds(c, arena, made->name, former, &before, &after);
}

int64_t controller_policy_fit_retention(const struct controller *c,
                                        const struct meta_create_topics_request_topic *asked,
                                        enum topic_policy_range range, int64_t needed)
{
    const struct config_layers layers = controller_layers(c);
    bool is_time = range == TOPIC_POLICY_RETENTION_MS, has_budget = false;
    bool has_bounds = !asked->skips_policy && !topic_policy_exempts(&layers, asked->name);
    int64_t low =
        config_number(&layers, is_time ? SETTING_CHRONIK_TOPIC_POLICY_MIN_RETENTION_MS
                                       : SETTING_CHRONIK_TOPIC_POLICY_MIN_RETENTION_BYTES);
    uint64_t high = /* as an unsigned number, "unlimited" is the highest value */
        (uint64_t)config_number(&layers, is_time
                                             ? SETTING_CHRONIK_TOPIC_POLICY_MAX_RETENTION_MS
                                             : SETTING_CHRONIK_TOPIC_POLICY_MAX_RETENTION_BYTES);
    struct prefix_policy policy = { 0 };
    while (image_next_policy(c->image, asked->name, &policy)) {
        int64_t min = -1, max = -1, budget = -1;
        const char *min_rule = is_time ? "min.retention.ms" : "min.retention.bytes";
        const char *max_rule = is_time ? "max.retention.ms" : "max.retention.bytes";
        text_to_i64(image_config(policy.rules, text_of(min_rule)), &min);
        text_to_i64(image_config(policy.rules, text_of(max_rule)), &max);
        text_to_i64(image_config(policy.rules, text_of(POLICY_BUDGET_BYTES)), &budget);
        low = max_i64(low, min);
        high = min_u64(high, (uint64_t)max);
        has_budget |= !is_time && budget >= 0;
    }
    if (has_budget) {
        return has_bounds ? max_i64(needed, low) : needed;
    }
    return has_bounds && high <= INT64_MAX ? max_i64(needed, (int64_t)high) : -1;
}

/* An older node asks for a dead-letter queue without `skips_policy`, and drops the letters if it is
 * refused. No client can imitate that request, because a client's request names its user. */
static bool policy_is_queue_of_older_node(const struct decision *d,
                                          const struct meta_create_topics_request_topic *asked)
{
    return d->level >= LEVEL_OF_SHARE && d->level < LEVEL_OF_TEAMS &&
           d->mutations.user.data == NULL && asked->n_configs == 1 &&
           text_is(asked->configs[0].name, "errors.deadletterqueue.group.enable");
}

bool decide_policy_allows_topic(const struct controller *c, struct decision *d,
                                const struct meta_create_topics_request_topic *asked,
                                const struct command_create_partitions_made *made,
                                const struct image_topic *deleted,
                                struct meta_create_topics_response_topic *out,
                                struct topic_use *ret_growth)
{
    struct image_configs own = { 0 };
    const char *violation = NULL;
    for (int32_t i = 0; i < made->n_configs; i++) {
        config_set_put(&own, made->configs[i].name, made->configs[i].value);
    }
    /* A topic that a restore displaces lives on under another name, and keeps its share. */
    *ret_growth = policy_growth(c, NULL, &own, made->is_mounted, out->partitions);
    if (!asked->skips_policy && !policy_is_queue_of_older_node(d, asked) && !made->internal &&
        !made->is_mounted) {
        violation = policy_check_creation(c, d->arena, made, &own, deleted, out);
        if (violation == NULL) {
            violation = policy_check_budgets(c, d, made->name, *ret_growth);
        }
    }
    config_set_release(&own);
    if (violation != NULL) {
        REFUSE_ITEM(d, out, KAFKA_POLICY_VIOLATION, "%s", violation);
    }
    return violation == NULL;
}

/* ---- settings ---------------------------------------------------------------------------------*/

/* Validates changes of the policy's own settings. `after` has these changes. */
static bool policy_may_change(struct decision *d, bool is_of_all, const struct config_layers *after,
                              const struct config_changes *changes,
                              struct meta_change_configs_response_resource *out)
{
    const char *setting;
    bool changes_policy = false, sets_policy = false;
    for (size_t i = 0; i < changes->n; i++) {
        if (text_starts_with(changes->items[i].name, TOPIC_POLICY_PREFIX)) {
            changes_policy = true;
            sets_policy |= changes->items[i].value.data != NULL;
        }
    }
    if (sets_policy && !is_of_all) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_CONFIG,
                    "A cluster has one topic policy: set it for all brokers.");
        return false;
    }
    const char *fault = changes_policy ? topic_policy_fault(after, d->arena, &setting) : NULL;
    if (fault != NULL) {
        REFUSE_ITEM(d, out, KAFKA_INVALID_CONFIG, "Invalid value for configuration %s: %s.",
                    setting, fault);
    }
    return fault == NULL;
}

/* The layers of a topic, or of the brokers, around a change. */
struct policy_change {
    struct config_layers layers[2]; /* before and after */
    struct topic_config configs[2];
    struct topic_shape shapes[2];
};

static void policy_change_resolve(struct policy_change *change)
{
    for (size_t i = 0; i < countof(change->layers); i++) {
        topic_config_resolve(&change->layers[i], &change->configs[i]);
        change->shapes[i] =
            (struct topic_shape){ .layers = &change->layers[i], .config = &change->configs[i] };
    }
}

/* Checks a rule that a new default violates, for the topics that inherit this default. */
static const char *policy_check_heirs(const struct controller *c, struct arena *arena,
                                      const struct prefix_policy *policy,
                                      const struct image_config *rule, struct policy_change change)
{
    const struct text setting = text_of(policy_rule_subject(text_of(rule->name))->name);
    for (size_t i = image_topic_from(c->image, policy->prefix); i < image_topic_count(c->image);
         i++) {
        const struct image_topic *topic = image_topic_at(c->image, i);
        const struct text name = text_of(topic->name);
        if (!text_starts_with(name, policy->prefix.data)) {
            break;
        }
        change.layers[0].topic = change.layers[1].topic = image_topic_configs(topic);
        if (policy_ignores_topic(name) || config_set_get(change.layers[0].topic, setting) != NULL) {
            continue;
        }
        policy_change_resolve(&change);
        const char *violation =
            prefix_policy_check_bound(policy, rule, &change.shapes[0], &change.shapes[1], arena);
        if (violation != NULL && !topic_policy_exempts(&change.layers[1], name)) {
            return arena_printf(arena, "%s inherits this default. %s", topic->name, violation).data;
        }
    }
    return NULL;
}

/* Checks a change of the brokers' settings against the policies of all prefixes. */
static const char *policy_check_defaults(const struct controller *c, struct arena *arena,
                                         const struct policy_change *change)
{
    const char *violation = NULL;
    struct text prefix;
    for (size_t i = 0;
         violation == NULL && image_configs_at(c->image, IMAGE_POLICY, i, &prefix) != NULL; i++) {
        struct prefix_policy policy;
        check(image_policy(c->image, prefix, &policy));
        struct topic_use use = topic_tally_use(policy.tally, &change->layers[0]);
        struct topic_use growth = topic_tally_use(policy.tally, &change->layers[1]);
        growth = topic_use_sum(growth,
                               (struct topic_use){ -use.partitions, -use.unlimited, -use.bytes });
        violation = prefix_policy_check_budgets(&policy, use, growth, arena);
        for (size_t k = 0; k < policy.rules->n && violation == NULL; k++) {
            const struct image_config *rule = &policy.rules->items[k];
            if (prefix_policy_check_bound(&policy, rule, &change->shapes[0], &change->shapes[1],
                                          arena) != NULL) {
                violation = policy_check_heirs(c, arena, &policy, rule, *change);
            }
        }
    }
    return violation;
}

bool decide_policy_allows_configs(const struct controller *c, struct decision *d,
                                  const struct meta_change_configs_request_resource *asked,
                                  const struct config_changes *changes,
                                  struct meta_change_configs_response_resource *out,
                                  struct topic_use *ret_growth)
{
    const struct image_topic *topic =
        asked->type == IMAGE_TOPIC ? image_topic(c->image, asked->name) : NULL;
    struct policy_change change = { .layers = { controller_layers(c) } };
    struct config_layers *before = &change.layers[0], *after = &change.layers[1];
    const struct image_configs **layer = &after->topic;
    bool is_of_all = asked->name.len == 0;
    bool applies = topic == NULL || policy_applies(before, asked->name);
    *ret_growth = (struct topic_use){ 0 };
    if (asked->type == IMAGE_BROKER) {
        before->broker = is_of_all ? NULL : image_configs(c->image, IMAGE_BROKER, asked->name);
        layer = is_of_all ? &after->cluster : &after->broker;
    } else if (topic != NULL && (applies || image_configs_count(c->image, IMAGE_POLICY) > 0)) {
        before->topic = image_topic_configs(topic);
    } else {
        return true;
    }
    *after = *before;
    struct image_configs changed = config_set_changed(*layer, changes);
    *layer = &changed;
    policy_change_resolve(&change);
    if (topic == NULL) { /* topics with their own cleanup.policy inherit limits too */
        change.configs[0].log.delete_old = change.configs[1].log.delete_old = true;
    }
    const char *violation = applies ? topic_policy_check_retention(after, &change.configs[0].log,
                                                                   &change.configs[1].log, d->arena)
                                    : NULL;
    if (violation == NULL && topic == NULL) {
        violation = policy_check_defaults(c, d->arena, &change);
    } else if (violation == NULL) {
        *ret_growth = policy_growth(c, topic, &changed, topic->is_mounted, topic->n_partitions);
        violation = policy_check_bounds(c, d->arena, asked->name, asked->name, &change.shapes[0],
                                        &change.shapes[1]);
        if (violation == NULL) {
            violation = policy_check_budgets(c, d, asked->name, *ret_growth);
        }
    }
    bool allows = policy_may_change(d, is_of_all, after, changes, out);
    if (allows && violation != NULL) {
        REFUSE_ITEM(d, out, KAFKA_POLICY_VIOLATION, "%s", violation);
        allows = false;
    }
    config_set_release(&changed);
    return allows;
}
