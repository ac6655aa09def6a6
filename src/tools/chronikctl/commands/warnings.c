/* Looks up what a change would affect, and warns of it. */
#include "warnings.h"

#include "tools/shell/units.h"
#include "tools/admin/requests.h"

#include <chronik/base/problem.h>
#include <chronik/meta/acl_futility.h>
#include <chronik/meta/config.h>

/* Returns the settings of a topic, or with a null name those of any node; NULL: unknown. */
static const struct describe_configs_response_result *warn_read_settings(struct ctl *ctl,
                                                                         struct text topic)
{
    struct admin_resources of = admin_resource(&ctl->admin, RESOURCE_TOPIC, topic);
    if (topic.data != NULL ? !admin_may(&ctl->admin, ACL_TOPIC, topic, ACL_DESCRIBE_CONFIGS)
                           : admin_lacks(&ctl->admin, ACL_DESCRIBE_CONFIGS)) {
        return NULL;
    }
    if (topic.data == NULL) {
        const struct metadata_response *cluster =
            admin_try(&ctl->admin, admin_begin_brokers(&ctl->admin));
        if (cluster == NULL || cluster->n_brokers == 0) {
            return NULL;
        }
        of = admin_node_resource(&ctl->admin, RESOURCE_BROKER, cluster->brokers->node_id);
    }
    const struct describe_configs_response *response =
        admin_try(&ctl->admin, admin_begin_describe_configs(&ctl->admin, of, NULL, 0, false));
    return response != NULL && response->n_results == 1 ? response->results : NULL;
}

/* Returns an empty text if the setting is unknown. */
static struct text warn_setting(const struct describe_configs_response_result *of, const char *name)
{
    for (int32_t i = 0; of != NULL && i < of->n_configs; i++) {
        if (text_is(of->configs[i].name, name)) {
            return of->configs[i].value;
        }
    }
    return text_of("");
}

/* ---- topics -----------------------------------------------------------------------------------*/

void warn_of_internal_topics(struct ctl *ctl, const struct topics *topics, const char *cause)
{
    static const struct {
        const char *topic, *loss;
    } LOSSES[] = {
        { "__consumer_offsets",
          "the committed offsets of all groups, which then skip or repeat records" },
        { "__share_group_state",
          "the progress of all share groups, which then get all records again" },
        { "__transaction_state",
          "the state of all transactions; open ones then block read_committed consumers" },
    };
    for (size_t i = 0; i < countof(LOSSES); i++) {
        if (topics_find(topics, text_of(LOSSES[i].topic)) != NULL) {
            ctl_note(ctl, "warning: %s is an internal topic: %s loses %s.", LOSSES[i].topic, cause,
                     LOSSES[i].loss);
        }
    }
}

void warn_of_setting(struct ctl *ctl, struct text name, struct text value)
{
    bool is_time = !text_equal(setting_name(name, text_of("1d"), &ctl->admin.arena), name);
    bool is_size = !text_equal(setting_name(name, text_of("1G"), &ctl->admin.arena), name);
    const char *mistake = setting_mistake(name, value);
    int64_t n;
    if (mistake != NULL) {
        ctl->shell.has_listed_units = true;
        ctl_note(ctl, "warning: %.*s=%.*s %s.", TEXT_ARG(name), TEXT_ARG(value), mistake);
    }
    if ((!is_time && !is_size) || !text_to_i64(value, &n)) {
        return;
    }
    long long example = n > 0 ? n : 7;
    if (is_time && is_size) {
        ctl_note(ctl, "%.*s needs a unit, as in %lldd or %lldG.", TEXT_ARG(name), example, example);
    } else {
        ctl_note(ctl, "%.*s needs a unit, as in %lld%s.", TEXT_ARG(name), example,
                 is_time ? "s" : "M");
    }
}

static bool warn_is_pattern(struct text name)
{
    char *terminated = text_dup(name);
    bool is_pattern = name.len > 0 && name_is_pattern(terminated, false);
    free(terminated);
    return is_pattern;
}

void warn_of_pattern(struct ctl *ctl, const char *place, const char *noun, struct text name)
{
    if (warn_is_pattern(name)) {
        ctl_note(ctl, "%swarning: the %s '%.*s' is taken literally, not as a pattern.", place, noun,
                 TEXT_ARG(name));
    }
}

void warn_of_group_pattern(struct ctl *ctl, const char *place, struct text name)
{
    struct admin *admin = &ctl->admin;
    const struct metadata_response *cluster =
        warn_is_pattern(name) ? admin_try(admin, admin_begin_brokers(admin)) : NULL;
    for (int32_t i = 0; cluster != NULL && i < cluster->n_brokers; i++) {
        const struct list_groups_response *listed =
            admin_try(admin, admin_begin(admin, &wire_list_groups, 0, cluster->brokers[i].node_id,
                                         &list_groups_request_default));
        for (int32_t k = 0; listed != NULL && k < listed->n_groups; k++) {
            if (text_equal(listed->groups[k].group_id, name)) {
                return;
            }
        }
    }
    warn_of_pattern(ctl, place, "group", name);
}

void warn_of_acl(struct ctl *ctl, const char *place, const struct acl_rule *rule)
{
    struct text futility = acl_describe_futility(rule, &ctl->admin.arena);
    if (futility.data != NULL) {
        ctl_note(ctl, "%swarning: %.*s.", place, TEXT_ARG(futility));
        return;
    }
    if (!text_is(rule->principal, "User:*") && !text_is(rule->principal, "Group:*")) {
        warn_of_pattern(ctl, place, "principal", rule->principal);
    }
    /* A literal name ends in a star only if it is the wildcard, or by an explicit choice. */
    if (rule->pattern != ACL_LITERAL ||
        (rule->name.len > 0 && rule->name.data[rule->name.len - 1] != '*')) {
        warn_of_pattern(ctl, place, acl_type_word(rule->type), rule->name);
    }
}

/* Returns true if the topic refuses changes of its settings, as a mounted one does. */
static bool warn_is_read_only(struct ctl *ctl, struct text name)
{
    struct incremental_alter_configs_request_config enable = {
        .name = text_of("errors.deadletterqueue.group.enable"),
        .value = text_of("true"),
    };
    struct incremental_alter_configs_request_resource topic = {
        .resource_type = RESOURCE_TOPIC, .resource_name = name, .configs = &enable, .n_configs = 1
    };
    const struct incremental_alter_configs_request request = { .resources = &topic,
                                                               .n_resources = 1,
                                                               .validate_only = true };
    const struct incremental_alter_configs_response *response =
        admin_try(&ctl->admin, admin_begin(&ctl->admin, &wire_incremental_alter_configs, 0,
                                           CLIENT_CONTROLLER, &request));
    return response != NULL && response->n_responses == 1 &&
           response->responses->error == KAFKA_POLICY_VIOLATION;
}

void warn_of_dead_letter_queue(struct ctl *ctl, struct text name)
{
    const struct describe_configs_response_result *queue = warn_read_settings(ctl, name);
    if (queue != NULL && queue->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION &&
        !text_is(warn_setting(warn_read_settings(ctl, TEXT_NULL),
                              "errors.deadletterqueue.auto.create.topics.enable"),
                 "true")) {
        ctl_note(
            ctl, "warning: %.*s does not exist, so dead letters are dropped; %s", TEXT_ARG(name),
            admin_offer(&ctl->admin, ADVISE(ADVICE_CREATE_QUEUE, &ctl->admin.arena, .topic = name))
                .data);
    } else if (admin_may(&ctl->admin, ACL_TOPIC, name, ACL_ALTER_CONFIGS) &&
               warn_is_read_only(ctl, name)) {
        ctl_note(ctl, "warning: %.*s is read-only, so dead letters are dropped. Use another topic.",
                 TEXT_ARG(name));
    } else if (text_is(warn_setting(queue, "errors.deadletterqueue.group.enable"), "false")) {
        ctl_note(
            ctl, "warning: %.*s takes no dead letters, so they are dropped; %s", TEXT_ARG(name),
            admin_offer(&ctl->admin, ADVISE(ADVICE_ENABLE_QUEUE, &ctl->admin.arena, .topic = name))
                .data);
    } else if (config_list_has(warn_setting(queue, "cleanup.policy"), "compact")) {
        ctl_note(ctl,
                 "warning: %.*s is compacted: it keeps only the last dead letter of each key, and "
                 "none without a key. Use a topic with cleanup.policy=delete.",
                 TEXT_ARG(name));
    }
}

/* ---- users ------------------------------------------------------------------------------------*/

static bool warn_is_deleted(const struct ctl *ctl, struct text user)
{
    for (size_t i = 0; i < ctl->args.n_names; i++) {
        if (text_is(user, ctl->args.names[i])) {
            return true;
        }
    }
    return false;
}

void warn_of_deleted_users(struct ctl *ctl)
{
    size_t n_deleted = 0, n_left = 0;
    if (ctl->shell.has_login && warn_is_deleted(ctl, ctl->shell.login.user)) {
        ctl_note(ctl, "warning: you are logged in as %.*s, and cannot log in afterwards.",
                 TEXT_ARG(ctl->shell.login.user));
    }
    for (struct text list = warn_setting(warn_read_settings(ctl, TEXT_NULL), "super.users");
         list.len > 0;) {
        struct text user = text_trim(text_cut(&list, ';'));
        if (text_is(text_cut(&user, ':'), "User") && warn_is_deleted(ctl, user)) {
            ctl_note(ctl, "warning: %.*s is a super user.", TEXT_ARG(user));
            n_deleted++;
        } else {
            n_left += user.len > 0;
        }
    }
    if (n_deleted > 0 && n_left == 0) {
        ctl_note(ctl, "warning: no super user is left: only users with Alter on the cluster can "
                      "then change users and ACLs.");
    }
}

void warn_of_unknown_user(struct ctl *ctl, struct text principal)
{
    struct text name = principal;
    if (!text_is(text_cut(&name, ':'), "User") || name.len == 0 || text_is(name, "*") ||
        text_is(name, "ANONYMOUS") || memchr(name.data, '=', name.len) != NULL ||
        admin_lacks(&ctl->admin, ACL_DESCRIBE)) {
        return;
    }
    const struct describe_user_scram_credentials_response *users =
        admin_try(&ctl->admin, admin_begin_describe_users(&ctl->admin, NULL, 0));
    if (users == NULL || users->n_results == 0) {
        return;
    }
    for (int32_t i = 0; i < users->n_results; i++) {
        if (text_equal(users->results[i].user, name)) {
            return;
        }
    }
    ctl_note(ctl,
             "note: there is no user %.*s in chronikctl user list; check the name, unless it logs "
             "in by certificate, token or JAAS file.",
             TEXT_ARG(name));
}
