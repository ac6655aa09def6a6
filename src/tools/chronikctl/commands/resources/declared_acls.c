/* The section `acls`. An entry declares an ACL for each combination of its principals, operations,
 * resources and hosts. CreateAcls has no dry run, so the broker's own checks are called here. */
#include "resource.h"
#include "tools/admin/requests.h"
#include "tools/chronikctl/commands/security/access.h"
#include "tools/chronikctl/commands/warnings.h"

enum { DECLARED_ACLS_MIB = 512 }; /* of memory, since combinations multiply long names */

struct declared_acl {
    struct resource base;
    struct acl_rule rule;
};

static const char *declared_acl_permission(int permission)
{
    return permission == ACL_DENY ? "deny" : "allow";
}

/* ACLs are created in the order of their keys, and deleted in reverse. Those of the cluster sort
 * first, because they let the caller continue. Then denials sort first, so that an interrupted run
 * does not grant more than the file does. The key ends with one byte for the operation. */
static void declared_acl_add(struct section *s, const struct json_node *entry, struct acl_rule rule)
{
    struct declared_acl *acl = section_add(s, entry, rule.name, sizeof *acl);
    struct text *const texts[] = { &rule.principal, &rule.name, &rule.host };
    struct buf key = { 0 };
    buf_put_u8(&key, rule.type != ACL_CLUSTER);
    buf_put_u8(&key, (uint8_t)rule.permission);
    for (size_t i = 0; i < countof(texts); i++) {
        *texts[i] = arena_text(s->arena, *texts[i]);
        buf_put(&key, texts[i]->data, texts[i]->len);
        buf_put_be16(&key, (uint16_t)rule.type);
    }
    buf_printf(&key, " %zu %zu %c%c", rule.principal.len, rule.name.len, rule.pattern,
               rule.operation);
    acl->rule = rule;
    acl->base.key = arena_text(s->arena, text_part((char *)key.data, key.len));
    struct text host = text_is(rule.host, "*") ? TEXT_NULL : rule.host;
    acl->base.label = arena_printf(s->arena, "%.*s %s %s %s %.*s%s%s%.*s", TEXT_ARG(rule.principal),
                                   declared_acl_permission(rule.permission),
                                   acl_operation_word(rule.operation), acl_type_word(rule.type),
                                   TEXT_ARG(rule.name), rule.pattern == ACL_PREFIXED ? "*" : "",
                                   host.len > 0 ? " from " : "", TEXT_ARG(host));
    if (rule.type == ACL_CLUSTER) {
        acl->base.name = text_of(""); /* no prefix covers the cluster */
    }
    buf_release(&key);
}

static bool declared_acl_has_star(struct text name)
{
    return name.len > 1 && name.data[name.len - 1] == '*';
}

/* Adds the combinations for the permission and the resource type of `base`. */
static void declared_acl_expand(struct section *s, const struct json_node *entry,
                                struct acl_rule base)
{
    enum { PRINCIPAL, OPERATION, NAME, HOST, PARTS };
    const struct json_node any = { .type = NODE_STRING, .text = text_of("*") };
    const struct json_node *host = json_tree_get(entry, "host");
    const struct json_node lists[PARTS] = {
        entry_list(json_tree_get(entry, "principal")),
        entry_list(json_tree_get(entry, declared_acl_permission(base.permission))),
        entry_list(json_tree_get(entry, acl_type_word(base.type))),
        entry_list(host != NULL ? host : &any),
    };
    unsigned n_errors = s->n_errors;
    size_t n = 1;
    for (size_t part = 0; part < PARTS; part++) {
        n = min_u64(n * lists[part].n, RESOURCES_MAX + 1);
    }
    for (size_t i = 0; i < n && s->n_errors == n_errors; i++) {
        struct acl_rule rule = base;
        struct text words[PARTS];
        for (size_t part = 0, rest = i; part < PARTS; rest /= lists[part++].n) {
            words[part] = entry_scalar(s, &lists[part].items[rest % lists[part].n]);
        }
        if (s->n_errors != n_errors) {
            return;
        }
        rule.principal = words[PRINCIPAL];
        if (memchr(rule.principal.data, ':', rule.principal.len) == NULL) {
            rule.principal = arena_printf(s->arena, "User:%.*s", TEXT_ARG(words[PRINCIPAL]));
        }
        rule.host = words[HOST];
        rule.name = rule.type == ACL_CLUSTER &&
                            (text_is(words[NAME], "true") || text_is(words[NAME], "True"))
                        ? text_of(ACL_CLUSTER_NAME)
                        : words[NAME];
        if (rule.pattern == ACL_ANY_PATTERN) {
            rule.pattern = declared_acl_has_star(rule.name) ? ACL_PREFIXED : ACL_LITERAL;
            rule.name.len -= rule.pattern == ACL_PREFIXED;
        }
        const char *operation = arena_printf(s->arena, "%.*s", TEXT_ARG(words[OPERATION])).data;
        if (s->wanted.n + n - i > RESOURCES_MAX || s->arena->used >> 20 > DECLARED_ACLS_MIB) {
            entry_fail(s, entry, "the entries expand to more than %d ACLs, or %d MiB",
                       RESOURCES_MAX, DECLARED_ACLS_MIB);
        } else if (!access_parse_operation(operation, &rule.operation)) {
            entry_fail(s, &lists[OPERATION].items[i / lists[PRINCIPAL].n % lists[OPERATION].n],
                       ACCESS_NO_OPERATION, operation);
        } else if (acl_rule_fault(&rule) != NULL) {
            entry_fail(s, entry, "%s", acl_rule_fault(&rule));
        } else {
            declared_acl_add(s, entry, rule);
        }
    }
}

static void declared_acl_parse(struct section *s, const struct json_node *entry)
{
    struct text pattern = entry_upper(s, entry, "pattern");
    struct acl_rule rule = { .pattern = ACL_ANY_PATTERN };
    size_t n_before = s->wanted.n + s->n_errors;
    if (text_is(pattern, "LITERAL") || text_is(pattern, "PREFIXED")) {
        rule.pattern = text_is(pattern, "LITERAL") ? ACL_LITERAL : ACL_PREFIXED;
    } else if (pattern.data != NULL) {
        entry_fail(s, json_tree_get(entry, "pattern"), "pattern must be literal or prefixed");
    }
    for (rule.permission = ACL_DENY; rule.permission <= ACL_ALLOW; rule.permission++) {
        for (rule.type = ACL_TOPIC; rule.type <= ACL_USER; rule.type++) {
            declared_acl_expand(s, entry, rule);
        }
    }
    if (s->wanted.n + s->n_errors == n_before) {
        entry_fail(s, entry,
                   "an ACL needs a principal, allow or deny, and a resource such as topic");
    }
}

/* An ACL may have any principal, because a team shares its resources with other teams. */
static struct text declared_acl_reach(struct section *s, const struct resource *r)
{
    const struct acl_rule *rule = &((const struct declared_acl *)r)->rule;
    return rule->type == ACL_TOPIC || rule->type == ACL_GROUP || rule->type == ACL_TRANSACTIONAL_ID
               ? TEXT_NULL
               : arena_printf(s->arena, "the resource type %s", acl_type_word(rule->type));
}

static void declared_acls_read(struct section *s)
{
    const struct acl_rule all = { .type = ACL_ANY_TYPE,
                                  .pattern = ACL_ANY_PATTERN,
                                  .operation = ACL_ANY_OPERATION,
                                  .permission = ACL_ANY_PERMISSION };
    const struct describe_acls_response *response = admin_describe_acls(&s->ctl->admin, &all);
    if (response == NULL || (response->error == KAFKA_SECURITY_DISABLED && s->is_optional)) {
        s->is_used = false;
        return;
    }
    resource_refused(s, NULL, response->error, response->error_message);
    for (int32_t i = 0; i < response->n_resources; i++) {
        const struct describe_acls_response_resource *r = &response->resources[i];
        for (int32_t k = 0; k < r->n_acls; k++) {
            declared_acl_add(s, NULL, access_rule_of(r, k));
        }
    }
}

/* The caller's address is unknown here. It is assumed to match each allow rule for certain hosts,
 * and no such deny rule. */
static void declared_acl_assume(struct acl *rules, const struct declared_acl *acl)
{
    struct acl_rule rule = acl->rule;
    if (rule.permission == ACL_ALLOW) {
        rule.host = text_of("*");
    }
    if (acl_rule_fault(&rule) == NULL) {
        acl_add(rules, &rule);
    }
}

static bool declared_acl_is_for_cluster(const struct resource_list *list, size_t i)
{
    return i < list->n && ((struct declared_acl *)list->items[i])->rule.type == ACL_CLUSTER;
}

/* Refuses a plan after which the caller could not change ACLs, and so could not undo the plan. */
static void declared_acls_guard_caller(struct section *s)
{
    struct acl *before = acl_new(), *after = acl_new();
    struct declared_acl *changed = NULL;
    for (size_t i = 0; declared_acl_is_for_cluster(&s->found, i); i++) {
        struct declared_acl *acl = s->found.items[i];
        declared_acl_assume(before, acl);
        if (section_deletes(s, &acl->base)) {
            changed = acl;
        } else {
            declared_acl_assume(after, acl);
        }
    }
    for (size_t i = 0; declared_acl_is_for_cluster(&s->wanted, i); i++) {
        struct declared_acl *acl = s->wanted.items[i];
        declared_acl_assume(after, acl);
        changed = acl->base.peer == NULL ? acl : changed;
    }
    const struct acl_client caller = { .user = section_caller(s),
                                       .address = &(struct net_address){ .port = 0 } };
    if (changed != NULL && caller.user.data == NULL) {
        ctl_note(s->ctl,
                 "warning: the plan changes ACLs of the cluster; check that you keep Alter on it");
    } else if (changed != NULL) {
        const struct text cluster = text_of(ACL_CLUSTER_NAME);
        const struct acl_policy policy = {
            .super_users = section_broker_setting(s, "super.users"),
            .allow_everyone =
                text_is(section_broker_setting(s, "allow.everyone.if.no.acl.found"), "true"),
        };
        if (acl_allows(before, &policy, &caller, ACL_CLUSTER, cluster, ACL_ALTER, NULL) &&
            !acl_allows(after, &policy, &caller, ACL_CLUSTER, cluster, ACL_ALTER, NULL)) {
            struct resource place = changed->base;
            place.label = cluster;
            resource_fail(
                s, &place, CTL_FAILED,
                arena_printf(
                    s->arena,
                    "the plan would lock you out: let User:%.*s keep Alter on the cluster, or "
                    "run the command as another user",
                    TEXT_ARG(caller.user)));
        }
    }
    acl_free(before);
    acl_free(after);
}

static void declared_acls_plan(struct section *s)
{
    if (!section_only_compares(s)) {
        declared_acls_guard_caller(s);
    }
    for (size_t i = 0; i < s->wanted.n; i++) {
        struct declared_acl *acl = s->wanted.items[i];
        warn_of_acl(s->ctl, resource_place(s, &acl->base), &acl->rule);
        if (acl->base.peer == NULL) {
            resource_plan(s, &acl->base, "create", TEXT_NULL);
        }
    }
}

static struct acl_rule *declared_acl_rules(struct section *s, void **items, size_t n)
{
    struct acl_rule *rules = ctl_items(s->ctl, n, acl_rule);
    for (size_t i = 0; i < n; i++) {
        rules[i] = ((struct declared_acl *)items[i])->rule;
    }
    return rules;
}

static void declared_acls_write(struct section *s, void **items, size_t n)
{
    const struct create_acls_response *response =
        admin_create_acls(&s->ctl->admin, declared_acl_rules(s, items, n), n);
    if (response != NULL && section_has_results(s, response->n_results, n)) {
        for (size_t i = 0; i < n; i++) {
            resource_refused(s, items[i], response->results[i].error,
                             response->results[i].error_message);
        }
    }
}

static void declared_acls_prune(struct section *s, void **items, size_t n)
{
    const struct delete_acls_response *response =
        admin_delete_acls(&s->ctl->admin, declared_acl_rules(s, items, n), n);
    if (response != NULL && section_has_results(s, response->n_filter_results, n)) {
        for (size_t i = 0; i < n; i++) {
            resource_refused(s, items[i], response->filter_results[i].error,
                             response->filter_results[i].error_message);
        }
    }
}

/* ACLs that differ only in their operation share an entry. */
static size_t declared_acl_put(struct section *s, void **items, size_t n, struct json_writer *w)
{
    const struct declared_acl *first = items[0];
    const struct acl_rule *rule = &first->rule;
    struct text key = first->base.key;
    size_t i = 0;
    (void)s;
    json_put_text(w, "principal", rule->principal);
    json_begin_array(w, declared_acl_permission(rule->permission));
    for (; i < n; i++) {
        const struct declared_acl *acl = items[i];
        if (acl->base.key.len != key.len ||
            memcmp(acl->base.key.data, key.data, key.len - 1) != 0) {
            break;
        }
        json_put_string(w, NULL, acl_operation_word(acl->rule.operation));
    }
    json_end_array(w);
    json_put_text(w, acl_type_word(rule->type), rule->name);
    if (rule->pattern == ACL_PREFIXED || declared_acl_has_star(rule->name)) {
        json_put_string(w, "pattern", rule->pattern == ACL_PREFIXED ? "prefixed" : "literal");
    }
    if (!text_is(rule->host, "*")) {
        json_put_text(w, "host", rule->host);
    }
    return i;
}

const struct resource_kind declared_acls = {
    .section = "acls",
    .noun = "acl",
    .keys = "principal, allow, deny, topic, group, cluster, transactional-id, delegation-token, "
            "user, pattern, host",
    .may_repeat = true,
    .to_read = ACL_DESCRIBE,
    .to_write = ACL_ALTER,
    .parse = declared_acl_parse,
    .reach = declared_acl_reach,
    .read = declared_acls_read,
    .plan = declared_acls_plan,
    .write = declared_acls_write,
    .prune = declared_acls_prune,
    .put = declared_acl_put,
};
