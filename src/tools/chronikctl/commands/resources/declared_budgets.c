/* Follows the budgets through a plan, with the controller's own arithmetic.
 *
 * apply first changes the settings that make room. All other changes only add to a budget, so their
 * order does not matter. */
#include "declared_policies.h"

#include <chronik/meta/topic_policy.h>

struct cited_rule {
    struct text prefix, name;
};

/* Replaces the policy's rules by the budgets that hold while the topics change. */
static void forecast_add_policy(struct section *s, struct forecast *forecast, struct policy *policy)
{
    struct image_configs *rules = &policy->rules;
    const size_t n = rules->n;
    rules->n = 0;
    for (size_t i = 0; i < n + policy->file_rules.n; i++) {
        struct image_config rule = i < n ? rules->items[i] : policy->file_rules.items[i - n];
        struct text name = text_of(rule.name), now = text_of(rule.value);
        struct text then = declared_rule_meanwhile(s, policy->prefix, name, now);
        bool is_budget = text_starts_with(name, POLICY_BUDGET_PREFIX);
        if (is_budget || !text_equal(now, then)) {
            forecast->excuses[forecast->n_excuses++] = (struct cited_rule){ policy->prefix, name };
        }
        if (is_budget && then.data != NULL) {
            rule.value = admin_string(&s->ctl->admin, then);
            rules->items[rules->n++] = rule;
        }
    }
}

void forecast_init(struct section *s, struct forecast *forecast)
{
    struct policies *policies = &forecast->policies;
    const struct text all = text_of(""), exempt = text_of("exempt.pattern");
    size_t n_rules = 0;
    if (!policies_read(&s->ctl->admin, policies)) {
        return;
    }
    for (size_t i = 0; i < policies->n; i++) {
        n_rules += policies->items[i].rules.n + policies->items[i].file_rules.n;
    }
    forecast->excuses = ctl_items(s->ctl, n_rules, cited_rule);
    const struct policy *of_all = policies_find(policies, all);
    struct text pattern = image_config(of_all != NULL ? &of_all->rules : NULL, exempt);
    forecast->excuses_all = !text_equal(declared_rule_meanwhile(s, all, exempt, pattern), pattern);
    for (size_t i = 0; i < policies->n; i++) {
        forecast_add_policy(s, forecast, &policies->items[i]);
    }
}

/* Kafka's responses have no field for a violated rule, so a message cites each rule in parentheses:
 * as the name of its setting, or as "RULE ... PREFIX*". Only these identifiers are read. Returns
 * false if the text in the parentheses has neither form. */
static bool forecast_parse_citation(struct text text, struct cited_rule *ret_rule)
{
    const size_t skip = strlen(TOPIC_POLICY_PREFIX);
    struct text name = text_cut(&text, ' '), last = TEXT_NULL;
    while (text.len > 0) {
        last = text_cut(&text, ' ');
    }
    if (text_starts_with(name, TOPIC_POLICY_PREFIX)) {
        *ret_rule =
            (struct cited_rule){ text_of(""), text_part(name.data + skip, name.len - skip) };
        return true;
    }
    if (last.len == 0 || last.data[last.len - 1] != '*') {
        return false;
    }
    *ret_rule = (struct cited_rule){ text_head(last, last.len - 1), name };
    return true;
}

bool forecast_excuses(const struct forecast *forecast, struct text message)
{
    bool is_excused = false;
    text_cut(&message, '(');
    while (message.len > 0) {
        struct text rest = text_cut(&message, '(');
        struct cited_rule rule;
        if (!forecast_parse_citation(text_cut(&rest, ')'), &rule)) {
            continue;
        }
        is_excused = forecast->excuses_all;
        for (size_t i = 0; i < forecast->n_excuses; i++) {
            is_excused |= text_equal(forecast->excuses[i].prefix, rule.prefix) &&
                          text_equal(forecast->excuses[i].name, rule.name);
        }
        if (!is_excused) {
            break;
        }
    }
    return is_excused;
}

/* Advances `*len` to the topic's next policy with a budget. Returns NULL after the last. */
static struct policy *forecast_next(struct forecast *forecast, struct text topic, size_t *len)
{
    while (*len <= topic.len && forecast->policies.n > 0 && !policy_ignores_topic(topic)) {
        const struct policy *found = policies_find(&forecast->policies, text_head(topic, (*len)++));
        if (found != NULL && found->rules.n > 0) {
            return &forecast->policies.items[found - forecast->policies.items];
        }
    }
    return NULL;
}

/* Returns the growth if the topic has so many partitions with its present settings before, and so
 * many with its planned settings after. */
static struct topic_use forecast_growth(const struct policy *policy, struct forecast_step step,
                                        int32_t n_before, int32_t n_after)
{
    const struct config_layers layers = { .file = &policy->defaults };
    const struct declared_settings *base = step.found != NULL ? step.found : step.wanted;
    struct image_configs own = { 0 };
    struct topic_tally tally = { 0 };
    for (size_t i = 0; i < base->n; i++) {
        config_set_put(&own, base->items[i].name, base->items[i].value);
    }
    topic_tally_add(&tally, &own, false, -n_before);
    for (int32_t i = 0; i < step.wanted->n_changes; i++) {
        const struct incremental_alter_configs_request_config *change = &step.wanted->changes[i];
        if (change->value.data != NULL) {
            config_set_put(&own, change->name, change->value);
        } else {
            config_set_remove(&own, change->name);
        }
    }
    topic_tally_add(&tally, &own, false, n_after);
    config_set_release(&own);
    return topic_tally_use(&tally, &layers);
}

bool forecast_release(struct forecast *forecast, struct forecast_step step)
{
    bool releases = false;
    struct policy *policy;
    for (size_t len = 0; (policy = forecast_next(forecast, step.topic->name, &len)) != NULL;) {
        struct topic_use growth =
            forecast_growth(policy, step, step.partitions_before, step.partitions_before);
        if (topic_use_adds_bytes(growth) || (growth.unlimited == 0 && growth.bytes == 0)) {
            break;
        }
        policy->use = topic_use_sum(policy->use, growth);
        releases = true;
    }
    return releases;
}

void forecast_charge(struct section *s, struct forecast *forecast, struct forecast_step step,
                     bool is_released)
{
    struct policy *policy;
    for (size_t len = 0; (policy = forecast_next(forecast, step.topic->name, &len)) != NULL;) {
        const struct prefix_policy budgets = { .prefix = policy->prefix, .rules = &policy->rules };
        const struct config_layers layers = { .file = &policy->defaults };
        int32_t n = step.partitions_after >= 0
                        ? step.partitions_after
                        : (int32_t)config_number(&layers, SETTING_NUM_PARTITIONS);
        struct topic_use growth = is_released
                                      ? forecast_growth(policy, step, 0, n - step.partitions_before)
                                      : forecast_growth(policy, step, step.partitions_before, n);
        const char *violation =
            prefix_policy_check_budgets(&budgets, policy->use, growth, s->arena);
        if (violation != NULL) {
            resource_fail(s, step.topic, CTL_FAILED, text_of(violation));
            return;
        }
        policy->use = topic_use_sum(policy->use, growth);
    }
}
