/* The fence of a promotion: a rule at the source that denies every user Write on a topic. Unlike a
 * fence by settings, it lets open transactions end.
 *
 * With allow.everyone.if.no.acl.found, a topic's first rule would lock out its readers, the mirror
 * among them. Such a topic gets a second rule, which allows what was allowed before. */
#include "mirror.h"

#define FENCE_SETTING "allow.everyone.if.no.acl.found"

/* The source's decision for a topic without rules. */
enum fence_default { FENCE_CLOSED, FENCE_OPEN, FENCE_UNKNOWN };

/* Apache Kafka lists the setting if its file has it, but hides the value. */
static enum fence_default fence_read_default(struct mirror_source *source)
{
    struct admin *admin = &source->admin;
    struct text key = text_of(FENCE_SETTING);
    const struct metadata_response *cluster = topics_read_brokers(admin);
    const struct describe_configs_response *response = NULL;
    if (cluster != NULL && cluster->n_brokers > 0) {
        response = admin_describe_configs(
            admin, admin_node_resource(admin, RESOURCE_BROKER, cluster->brokers->node_id), &key, 1);
    }
    if (response != NULL && response->n_results == 1 && response->results->error == KAFKA_NONE) {
        const struct describe_configs_response_result *result = response->results;
        if (result->n_configs == 0 || text_is(result->configs->value, "false")) {
            return FENCE_CLOSED;
        }
        if (text_is(result->configs->value, "true")) {
            return FENCE_OPEN;
        }
    }
    return args_has(&source->ctl->args, FLAG_ALLOW_EVERYONE) ? FENCE_OPEN : FENCE_UNKNOWN;
}

static struct acl_rule fence_rule(const char *topic, enum acl_permission permission)
{
    return (struct acl_rule){
        .type = ACL_TOPIC,
        .pattern = ACL_LITERAL,
        .name = text_of(topic),
        .principal = text_of("User:*"),
        .host = text_of("*"),
        .operation = permission == ACL_DENY ? ACL_WRITE : ACL_ALL,
        .permission = (int8_t)permission,
    };
}

static bool fence_check(struct mirror_source *source, int16_t error, struct text message)
{
    if (error == KAFKA_SECURITY_DISABLED) {
        ctl_fail(source->ctl, CTL_FAILED,
                 "the source has no authorizer: stop the producers, and leave out --fence");
    } else if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
        ctl_fail(source->ctl, CTL_DENIED, "the login of --fence needs Alter on the source cluster");
    } else if (error != KAFKA_NONE) {
        admin_refused(&source->admin, "acl", text_of("the fence"), error, message);
    }
    return error == KAFKA_NONE;
}

/* Returns true if a rule that applies to the topic is no part of a fence. */
static bool fence_has_others(const struct describe_acls_response *rules, const char *topic)
{
    for (int32_t i = 0; i < rules->n_resources; i++) {
        const struct describe_acls_response_resource *of = &rules->resources[i];
        for (int32_t k = 0; k < of->n_acls; k++) {
            const struct describe_acls_response_acl *acl = &of->acls[k];
            struct acl_rule own = fence_rule(topic, (enum acl_permission)acl->permission_type);
            if (of->pattern_type != own.pattern || !text_equal(of->resource_name, own.name) ||
                !text_equal(acl->principal, own.principal) || !text_equal(acl->host, own.host) ||
                acl->operation != own.operation) {
                return true;
            }
        }
    }
    return false;
}

bool fence_plan(struct mirror_source *source, struct names topics, struct fence *fence)
{
    struct ctl *ctl = source->ctl;
    enum fence_default without_rules = fence_read_default(source);
    bool is_undo = args_has(&ctl->args, FLAG_UNDO);
    fence->rules = arena_alloc_array(&ctl->shell.line, 2 * topics.n, sizeof *fence->rules);
    for (size_t i = 0; i < topics.n; i++) {
        const char *topic = topics.items[i];
        const struct acl_rule filter = { .type = ACL_TOPIC,
                                         .pattern = ACL_MATCH,
                                         .name = text_of(topic),
                                         .operation = ACL_ANY_OPERATION,
                                         .permission = ACL_ANY_PERMISSION };
        const struct describe_acls_response *rules = admin_describe_acls(&source->admin, &filter);
        if (rules == NULL || !fence_check(source, rules->error, rules->error_message)) {
            return false;
        }
        fence->rules[fence->n++] = fence_rule(topic, ACL_DENY);
        if (is_undo ? fence_has_others(rules, topic) : rules->n_resources > 0) {
            continue;
        }
        if (without_rules == FENCE_OPEN) {
            fence->rules[fence->n++] = fence_rule(topic, ACL_ALLOW);
        } else if (without_rules == FENCE_UNKNOWN && is_undo) {
            ctl_note(ctl, "%s: a rule that allows everyone stays, unless you add --allow-everyone",
                     topic);
        } else if (without_rules == FENCE_UNKNOWN) {
            ctl_fail(ctl, CTL_FAILED,
                     "%s has no rules at the source, so a fence may lock out its readers. "
                     "If " FENCE_SETTING
                     " is true there, add --allow-everyone; else allow the mirror's "
                     "user Read on the topic first",
                     topic);
            return false;
        }
    }
    return true;
}

bool fence_add(struct mirror_source *source, const struct fence *fence)
{
    const struct create_acls_response *response =
        admin_create_acls(&source->admin, fence->rules, fence->n);
    bool ok = response != NULL;
    for (int32_t i = 0; ok && i < response->n_results; i++) {
        ok = fence_check(source, response->results[i].error, response->results[i].error_message);
    }
    return ok;
}

bool fence_remove(struct mirror_source *source, const struct fence *fence)
{
    const struct delete_acls_response *response =
        admin_delete_acls(&source->admin, fence->rules, fence->n);
    bool ok = response != NULL;
    for (int32_t i = 0; ok && i < response->n_filter_results; i++) {
        ok = fence_check(source, response->filter_results[i].error,
                         response->filter_results[i].error_message);
    }
    return ok;
}
