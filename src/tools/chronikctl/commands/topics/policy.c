/* chronikctl policy list, alter and delete. */
#include "policy.h"

#include "tools/shell/units.h"
#include "tools/chronikctl/commands/warnings.h"

static bool policy_read_all(struct ctl *ctl, struct policies *ret_policies)
{
    if (policies_read(&ctl->admin, ret_policies) && !ret_policies->is_supported) {
        ctl_fail(ctl, CTL_FAILED, POLICIES_UNSUPPORTED);
    }
    return ctl->shell.code == CTL_OK;
}

static void policy_put_value(struct ctl *ctl, struct text rule, struct text value)
{
    output_text(&ctl->output,
                ctl->output.json ? value : setting_display(rule, value, &ctl->admin.arena));
}

void policy_warn_of_excess(struct ctl *ctl, const struct policy *policy)
{
    for (size_t i = 0; policy != NULL && i < policy->rules.n; i++) {
        const struct image_config *rule = &policy->rules.items[i];
        bool exceeds;
        struct text used = policy_use_of(&ctl->admin, policy, rule, &exceeds);
        if (exceeds) {
            ctl_note(ctl,
                     "warning: the topics %.*s* exceed %s=%s, because their use is %s. They may "
                     "shrink, but not grow.",
                     TEXT_ARG(policy->prefix), rule->name, rule->value, used.data);
        }
    }
}

/* Returns true if the policy applies to a topic that begins with one of the typed names. */
static bool policy_is_wanted(const struct ctl *ctl, struct text prefix)
{
    bool is_wanted = ctl->args.n_names == 0;
    for (size_t i = 0; i < ctl->args.n_names; i++) {
        struct text typed = policy_prefix_of(text_of(ctl->args.names[i]));
        is_wanted |= text_equal(text_head(typed, prefix.len), text_head(prefix, typed.len));
    }
    return is_wanted;
}

void run_policy_list(struct ctl *ctl)
{
    struct policies policies;
    if (!policy_read_all(ctl, &policies)) {
        return;
    }
    for (size_t i = 0; i < policies.n; i++) {
        const struct policy *policy = &policies.items[i];
        const size_t n = policy->rules.n;
        for (size_t k = 0; k < n + policy->file_rules.n && policy_is_wanted(ctl, policy->prefix);
             k++) {
            const struct image_config *rule =
                k < n ? &policy->rules.items[k] : &policy->file_rules.items[k - n];
            struct text name = text_of(rule->name);
            bool exceeds;
            output_text(&ctl->output, policy_label(&ctl->admin, policy->prefix));
            output_text(&ctl->output, name);
            policy_put_value(ctl, name, text_of(rule->value));
            policy_put_value(ctl, name, policy_use_of(&ctl->admin, policy, rule, &exceeds));
            output_text(&ctl->output, text_of(k < n ? "cluster" : "file"));
        }
    }
}

/* Returns false if the changes were refused, or no broker responds. */
static bool policy_send(struct ctl *ctl, struct text prefix,
                        const struct incremental_alter_configs_request_config *changes, int32_t n,
                        bool validate_only)
{
    const struct incremental_alter_configs_response_response *result =
        policy_alter(&ctl->admin, prefix, changes, n, validate_only);
    if (result != NULL && result->error != KAFKA_NONE) {
        ctl_refused(ctl, "policy", policy_label(&ctl->admin, prefix), result->error,
                    result->error_message);
    }
    return result != NULL && result->error == KAFKA_NONE;
}

/* Validates and shows the changes, and makes them. Returns true if they were made. */
static bool policy_change(struct ctl *ctl, struct text prefix, const struct policy *now,
                          const struct incremental_alter_configs_request_config *changes, int32_t n)
{
    ctl->admin.is_dry_run = true;
    bool is_valid = policy_send(ctl, prefix, changes, n, true);
    ctl->admin.is_dry_run = false;
    for (int32_t i = 0; is_valid && i < n; i++) {
        struct text name = changes[i].name;
        output_text(&ctl->output, policy_label(&ctl->admin, prefix));
        output_text(&ctl->output, name);
        policy_put_value(ctl, name, image_config(now != NULL ? &now->rules : NULL, name));
        policy_put_value(ctl, name, changes[i].value);
    }
    return is_valid && ctl_confirm(ctl, "change these rules") &&
           policy_send(ctl, prefix, changes, n, false);
}

void run_policy_alter(struct ctl *ctl)
{
    const struct args *args = &ctl->args;
    struct text prefix = policy_prefix_of(text_of(args->names[0]));
    struct incremental_alter_configs_request_config *changes =
        ctl_items(ctl, args->n_flags, incremental_alter_configs_request_config);
    struct policies policies;
    int32_t n = 0;
    for (size_t i = 0; i < args->n_flags; i++) {
        struct text value = text_of(args->flags[i].value), name = text_cut(&value, '=');
        if (args->flags[i].key == FLAG_SETTING) {
            warn_of_setting(ctl, name, value);
            changes[n].name = name;
            changes[n++].value = setting_value(name, value, &ctl->admin.arena);
        } else if (args->flags[i].key == FLAG_UNSET) {
            changes[n].name = name;
            changes[n++].config_operation = CONFIG_DELETE;
        }
    }
    if (n == 0) {
        ctl_fail(ctl, CTL_USAGE, "no change given: RULE=VALUE or --unset RULE");
    } else if (policy_read_all(ctl, &policies) &&
               policy_change(ctl, prefix, policies_find(&policies, prefix), changes, n) &&
               policy_read_all(ctl, &policies)) {
        policy_warn_of_excess(ctl, policies_find(&policies, prefix));
    }
}

void run_policy_delete(struct ctl *ctl)
{
    struct text prefix = policy_prefix_of(text_of(ctl->args.names[0]));
    struct rights needed = { .n = 0 };
    struct policies policies;
    /* A policy that the user may not describe would look missing. */
    rights_add(&ctl->admin, &needed, ACL_CLUSTER, TEXT_NULL, ACL_ALTER_CONFIGS);
    if (!rights_require(&ctl->admin, &needed, &wire_incremental_alter_configs) ||
        !policy_read_all(ctl, &policies)) {
        return;
    }
    const struct policy *policy = policies_find(&policies, prefix);
    if (policy == NULL || policy->rules.n == 0) {
        ctl_fail(ctl, CTL_FAILED, "%.*s*: %s", TEXT_ARG(prefix),
                 policy == NULL ? "there is no such policy; see chronikctl policy list"
                                : "its rules are in the properties files; remove them there");
        return;
    }
    struct incremental_alter_configs_request_config *changes =
        ctl_items(ctl, policy->rules.n, incremental_alter_configs_request_config);
    for (size_t i = 0; i < policy->rules.n; i++) {
        changes[i].name = text_of(policy->rules.items[i].name);
        changes[i].config_operation = CONFIG_DELETE;
    }
    policy_change(ctl, prefix, policy, changes, (int32_t)policy->rules.n);
}
