/* chronikctl acl: access rules.
 *
 * A rule is given as "USER OPERATION TYPE NAME...", or by flags. A name that ends with a star is a
 * prefix, and a star alone is every name, as in the listing. */
#include "access.h"

#include "tools/chronikctl/commands/warnings.h"

#include <ctype.h>

enum { ACCESS_RULES_BYTES = 32 << 20, ACCESS_RULE_BYTES = 128 /* without its names */ };

static struct text access_principal(struct ctl *ctl, const char *user)
{
    return strchr(user, ':') != NULL ? text_of(user)
                                     : arena_printf(&ctl->admin.arena, "User:%s", user);
}

bool access_parse_operation(const char *given, int8_t *ret_operation)
{
    for (int8_t operation = ACL_ALL; operation <= ACL_TWO_PHASE_COMMIT; operation++) {
        const char *word = acl_operation_word(operation), *at = given;
        for (; *word != '\0' && *at != '\0'; word++, at++) { /* DescribeConfigs, describe_configs */
            word += *word == '-' && *at != '-' && *at != '_';
            if (*word != (*at == '_' ? '-' : tolower((unsigned char)*at))) {
                break;
            }
        }
        if (*word == '\0' && *at == '\0') {
            *ret_operation = operation;
            return true;
        }
    }
    return acl_find_operation(text_of(given), ret_operation);
}

static bool access_find_operation(struct ctl *ctl, const char *given, int8_t *ret_operation)
{
    if (access_parse_operation(given, ret_operation)) {
        return true;
    }
    ctl_fail(ctl, CTL_USAGE, ACCESS_NO_OPERATION, given);
    return false;
}

/* Appends the rule once for each --host, or as it is if there is none. */
static void access_append_hosts(const struct args *args, struct acl_rule rule, struct buf *rules)
{
    if (!args_has(args, FLAG_HOST)) {
        buf_put(rules, &rule, sizeof rule);
    }
    for (size_t i = 0; i < args->n_flags; i++) {
        if (args->flags[i].key == FLAG_HOST) {
            rule.host = text_of(args->flags[i].value);
            buf_put(rules, &rule, sizeof rule);
        }
    }
}

/* Appends the rule for one resource to `rules`; `name` is ignored for the cluster. */
static void access_append(const struct args *args, struct acl_rule rule, const char *name,
                          struct buf *rules)
{
    rule.host = text_of("*");
    rule.name = text_of(rule.type == ACL_CLUSTER ? ACL_CLUSTER_NAME : name);
    bool has_star = rule.name.len > 1 && rule.name.data[rule.name.len - 1] == '*';
    bool is_prefix = has_star || (args_has(args, FLAG_PREFIXED) && rule.type != ACL_CLUSTER);
    rule.name.len -= has_star;
    rule.pattern = is_prefix ? ACL_PREFIXED : ACL_LITERAL;
    access_append_hosts(args, rule, rules);
}

/* "USER OPERATION TYPE NAME..." */
static void access_read_words(struct ctl *ctl, struct buf *rules)
{
    const struct args *args = &ctl->args;
    struct acl_rule rule = { .principal = access_principal(ctl, args->names[0]) };
    if (!access_find_operation(ctl, args->names[1], &rule.operation)) {
        return;
    }
    if (!acl_find_type(text_of(args->names[2]), &rule.type)) {
        ctl_fail(ctl, CTL_USAGE,
                 "there is no type '%s': topic, group, cluster, transactional-id, user, "
                 "delegation-token",
                 args->names[2]);
    } else if ((rule.type == ACL_CLUSTER) != (args->n_names == 3)) {
        ctl_fail(ctl, CTL_USAGE,
                 rule.type != ACL_CLUSTER ? "a name is missing after '%s'; '*' means all"
                                          : "there is one cluster: leave out what follows '%s'",
                 args->names[2]);
    } else if (rule.type == ACL_CLUSTER) {
        access_append(args, rule, NULL, rules);
    }
    for (size_t i = 3; i < args->n_names && ctl->shell.code == CTL_OK; i++) {
        access_append(args, rule, args->names[i], rules);
    }
}

/* The type of resource that a flag names, or ACL_ANY_TYPE. */
static int8_t access_type_of(enum flag_key key)
{
    return key == FLAG_TOPIC              ? ACL_TOPIC
           : key == FLAG_GROUP            ? ACL_GROUP
           : key == FLAG_CLUSTER          ? ACL_CLUSTER
           : key == FLAG_TRANSACTIONAL_ID ? ACL_TRANSACTIONAL_ID
                                          : ACL_ANY_TYPE;
}

/* A rule for each --user and each resource, with this operation. A filter without a resource
 * matches all of them. */
static void access_read_flags(struct ctl *ctl, int8_t operation, bool is_filter, struct buf *rules)
{
    const struct args *args = &ctl->args;
    for (size_t u = 0; u < args->n_flags; u++) {
        if (args->flags[u].key != FLAG_USER) {
            continue;
        }
        size_t len = rules->len;
        struct text principal = access_principal(ctl, args->flags[u].value);
        for (size_t i = 0; i < args->n_flags; i++) {
            const struct acl_rule rule = { .type = access_type_of(args->flags[i].key),
                                           .operation = operation,
                                           .principal = principal };
            for (struct text names = text_of(args->flags[i].value);
                 rule.type != ACL_ANY_TYPE && names.data != NULL;) {
                struct text name = text_cut(&names, rule.type == ACL_TOPIC ? ',' : '\0');
                access_append(args, rule,
                              arena_printf(&ctl->admin.arena, "%.*s", TEXT_ARG(name)).data, rules);
            }
        }
        if (is_filter && rules->len == len) {
            const struct acl_rule any = {
                .type = ACL_ANY_TYPE,
                .pattern = args_has(args, FLAG_PREFIXED) ? ACL_PREFIXED : ACL_ANY_PATTERN,
                .operation = operation,
                .principal = principal,
            };
            access_append_hosts(args, any, rules);
        }
    }
}

/* Returns an upper estimate of the bytes of the rules, which are all combinations of the users,
 * operations, hosts and resources. */
static double access_estimate(const struct args *args)
{
    enum { USERS, OPERATIONS, HOSTS, RESOURCES, FACTORS };
    size_t n[FACTORS] = { [RESOURCES] = args->n_names }, longest = 0;
    for (size_t i = 0; i < args->n_names; i++) {
        longest = max_u64(longest, strlen(args->names[i]));
    }
    for (size_t i = 0; i < args->n_flags; i++) {
        enum flag_key key = args->flags[i].key;
        char separator = key == FLAG_TOPIC || key == FLAG_OPERATION ? ',' : '\0';
        for (struct text list = text_of(args->flags[i].value); list.data != NULL;) {
            longest = max_u64(longest, text_cut(&list, separator).len);
            n[USERS] += key == FLAG_USER;
            n[OPERATIONS] += key == FLAG_OPERATION;
            n[HOSTS] += key == FLAG_HOST;
            n[RESOURCES] += access_type_of(key) != ACL_ANY_TYPE;
        }
    }
    double bytes = (double)(ACCESS_RULE_BYTES + 3 * longest);
    for (size_t i = 0; i < FACTORS; i++) {
        bytes *= (double)max_u64(n[i], 1);
    }
    return bytes;
}

/* Reads the rules of the command line. Returns false, after reporting it, if there are none. The
 * flags of a filter may leave out the operation and the resource. */
static bool access_read(struct ctl *ctl, bool is_filter, struct acl_rule **ret_rules, size_t *ret_n)
{
    const struct args *args = &ctl->args;
    struct buf rules = { 0 };
    bool has_flags = args_has(args, FLAG_USER) || args_has(args, FLAG_OPERATION);
    if (access_estimate(args) > ACCESS_RULES_BYTES) {
        ctl_fail(ctl, CTL_USAGE,
                 "the rules would exceed %d MiB: divide them among several commands",
                 ACCESS_RULES_BYTES >> 20);
        return false;
    }
    for (size_t i = 0; i < args->n_flags; i++) {
        has_flags = has_flags || access_type_of(args->flags[i].key) != ACL_ANY_TYPE;
        for (struct text list = text_of(args->flags[i].value);
             args->n_names == 0 && args->flags[i].key == FLAG_OPERATION && list.len > 0;) {
            struct text word = text_cut(&list, ',');
            int8_t operation;
            if (access_find_operation(ctl,
                                      arena_printf(&ctl->admin.arena, "%.*s", TEXT_ARG(word)).data,
                                      &operation)) {
                access_read_flags(ctl, operation, is_filter, &rules);
            }
        }
    }
    if (is_filter && args->n_names == 0 && !args_has(args, FLAG_OPERATION)) {
        access_read_flags(ctl, ACL_ANY_OPERATION, true, &rules);
    }
    if (args->n_names >= 3 && !has_flags) {
        access_read_words(ctl, &rules);
    }
    if (rules.len == 0 && ctl->shell.code == CTL_OK) {
        ctl_fail(ctl, CTL_USAGE,
                 "a rule is either USER OPERATION TYPE NAME, or --user, --operation and one of "
                 "--topic, --group, --transactional-id and --cluster");
    }
    *ret_rules = rules.len > 0 ? arena_dup(&ctl->admin.arena, rules.data, rules.len) : NULL;
    *ret_n = rules.len / sizeof **ret_rules;
    buf_release(&rules);
    return ctl->shell.code == CTL_OK;
}

static void access_put(struct ctl *ctl, const struct acl_rule *rule)
{
    bool is_prefix = rule->pattern == ACL_PREFIXED;
    output_text(&ctl->output, rule->principal);
    output_text(&ctl->output, text_of(rule->permission == ACL_DENY ? "deny" : "allow"));
    output_text(&ctl->output, text_of(acl_operation_word(rule->operation)));
    output_text(&ctl->output, text_of(acl_type_word(rule->type)));
    output_text(&ctl->output, arena_printf(&ctl->admin.arena, "%.*s%s", TEXT_ARG(rule->name),
                                           is_prefix ? "*" : ""));
    output_text(&ctl->output, rule->host);
}

/* ---- allow, deny ------------------------------------------------------------------------------*/

static void access_add(struct ctl *ctl, enum acl_permission permission)
{
    struct acl_rule *rules;
    size_t n;
    if (!access_read(ctl, false, &rules, &n)) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || !text_equal(rules[i].principal, rules[i - 1].principal)) {
            warn_of_unknown_user(ctl, rules[i].principal);
        }
        rules[i].permission = permission;
        warn_of_acl(ctl, "", &rules[i]);
    }
    if (args_has(&ctl->args, FLAG_PLAN)) {
        for (size_t i = 0; i < n; i++) {
            access_put(ctl, &rules[i]);
        }
        return;
    }
    const struct create_acls_response *response = admin_create_acls(&ctl->admin, rules, n);
    for (int32_t i = 0; response != NULL && i < response->n_results; i++) {
        const struct create_acls_response_result *r = &response->results[i];
        if (r->error != KAFKA_NONE) {
            ctl_refused(ctl, acl_type_word(rules[i].type), rules[i].name, r->error,
                        r->error_message);
        } else {
            access_put(ctl, &rules[i]);
        }
    }
}

void run_acl_allow(struct ctl *ctl)
{
    access_add(ctl, ACL_ALLOW);
}

void run_acl_deny(struct ctl *ctl)
{
    access_add(ctl, ACL_DENY);
}

/* ---- list, remove -----------------------------------------------------------------------------*/

struct acl_rule access_rule_of(const struct describe_acls_response_resource *r, int32_t k)
{
    return (struct acl_rule){
        .type = r->resource_type,
        .pattern = r->pattern_type,
        .operation = r->acls[k].operation,
        .permission = r->acls[k].permission_type,
        .name = r->resource_name,
        .principal = r->acls[k].principal,
        .host = r->acls[k].host,
    };
}

/* Puts the rules that match; returns how many there are. */
static size_t access_list(struct ctl *ctl, const struct acl_rule *filter)
{
    size_t n = 0;
    const struct describe_acls_response *response = admin_describe_acls(&ctl->admin, filter);
    if (response != NULL && response->error != KAFKA_NONE) {
        ctl_refused(ctl, "cluster", text_of("access rules"), response->error,
                    response->error_message);
        return 0;
    }
    for (int32_t i = 0; response != NULL && i < response->n_resources; i++) {
        const struct describe_acls_response_resource *r = &response->resources[i];
        for (int32_t k = 0; k < r->n_acls; k++, n++) {
            const struct acl_rule rule = access_rule_of(r, k);
            access_put(ctl, &rule);
        }
    }
    return n;
}

/* Lists the rules that apply to the user, through its name, its groups or a wildcard. */
static void access_list_own(struct ctl *ctl)
{
    struct describe_access_request request = describe_access_request_default;
    request.lists_rules = true;
    const struct describe_access_response *own =
        admin_request(&ctl->admin, &wire_describe_access, 0, CLIENT_ANY, &request);
    for (int32_t i = 0; own != NULL && i < own->n_rules; i++) {
        bool is_named = ctl->args.n_names == 0;
        for (size_t k = 0; k < ctl->args.n_names; k++) {
            is_named |=
                text_equal(own->rules[i].principal, access_principal(ctl, ctl->args.names[k]));
        }
        if (is_named) {
            access_put(ctl, &ACL_RULE_OF(&own->rules[i]));
        }
    }
    ctl_note_confined(ctl, ACL_DESCRIBE,
                      own != NULL && own->has_more_rules ? "first ACLs" : "ACLs");
}

void run_acl_list(struct ctl *ctl)
{
    struct acl_rule all = { .type = ACL_ANY_TYPE,
                            .pattern = ACL_ANY_PATTERN,
                            .operation = ACL_ANY_OPERATION,
                            .permission = ACL_ANY_PERMISSION };
    if (admin_is_confined(&ctl->admin, ACL_DESCRIBE)) {
        access_list_own(ctl);
        return;
    }
    if (ctl->args.n_names == 0) {
        access_list(ctl, &all);
    }
    for (size_t i = 0; i < ctl->args.n_names; i++) {
        all.principal = access_principal(ctl, ctl->args.names[i]);
        access_list(ctl, &all);
    }
}

void run_acl_delete(struct ctl *ctl)
{
    struct acl_rule *rules;
    size_t n, n_found = 0;
    const char *only = args_value(&ctl->args, FLAG_PERMISSION);
    if (only != NULL && strcmp(only, "allow") != 0 && strcmp(only, "deny") != 0) {
        ctl_fail(ctl, CTL_USAGE, "--permission %s: expected allow or deny", only);
        return;
    }
    if (!access_read(ctl, true, &rules, &n)) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        rules[i].permission = ACL_ANY_PERMISSION;
        if (only != NULL) {
            rules[i].permission = strcmp(only, "deny") == 0 ? ACL_DENY : ACL_ALLOW;
        }
        size_t found = access_list(ctl, &rules[i]);
        if (found == 0 && ctl->shell.code == CTL_OK) {
            ctl_fail(ctl, CTL_FAILED, "%.*s: there is no such rule (chronikctl acl list)",
                     TEXT_ARG(rules[i].type != ACL_ANY_TYPE ? rules[i].name : rules[i].principal));
        }
        n_found += found;
    }
    if (n_found == 0 || !ctl_confirm(ctl, "delete these rules")) {
        return;
    }
    const struct delete_acls_response *response = admin_delete_acls(&ctl->admin, rules, n);
    for (int32_t i = 0; response != NULL && i < response->n_filter_results; i++) {
        if (response->filter_results[i].error != KAFKA_NONE) {
            ctl_refused(ctl, acl_type_word(rules[i].type), rules[i].name,
                        response->filter_results[i].error,
                        response->filter_results[i].error_message);
        }
    }
}
