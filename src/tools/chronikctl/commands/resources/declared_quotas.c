/* The section `quotas`. The name * is the default entity; a leading backslash escapes a name.
 * A confined file may tighten its quotas, but may neither loosen nor prune them. */
#include "resource.h"
#include "tools/chronikctl/commands/security/quotas.h"
#include "tools/chronikctl/commands/warnings.h"

struct declared_quota {
    struct resource base;
    struct quota quota;
    struct alter_client_quotas_request_op ops[QUOTA_KINDS];
    int32_t n_ops;
};

static struct text declared_quota_spell(struct section *s, struct text name)
{
    if (text_is(name, "*") || text_starts_with(name, "\\")) {
        return arena_printf(s->arena, "\\%.*s", TEXT_ARG(name));
    }
    return name.data != NULL ? name : text_of("*");
}

static void declared_quota_add(struct section *s, const struct json_node *entry, struct quota quota)
{
    const struct admin_entity entity = quota_entity_parts(quota.entity);
    struct declared_quota *q = section_add(
        s, entry, entity.parts[0].name.data ? entity.parts[0].name : text_of(""), sizeof *q);
    struct text label = TEXT_NULL;
    for (int32_t i = 0; i < entity.n; i++) {
        struct text name = declared_quota_spell(s, entity.parts[i].name);
        label = arena_printf(s->arena, "%.*s%s%s=%.*s", TEXT_ARG(label), i > 0 ? " " : "",
                             entity.parts[i].type, TEXT_ARG(name));
    }
    q->base.label = label;
    q->base.key = arena_printf(s->arena, "%.*s %zu", TEXT_ARG(label), q->base.name.len);
    q->quota = quota;
}

static void declared_quota_parse(struct section *s, const struct json_node *entry)
{
    struct quota quota = { 0 };
    bool has_value = false;
    for (enum quota_part part = 0; part < QUOTA_PARTS; part++) {
        struct text name = entry_text(s, entry, quota_part_word(part));
        quota.entity.parts |= (uint8_t)((name.data != NULL) << part);
        if (name.data != NULL && !text_is(name, "*")) {
            size_t skip = text_starts_with(name, "\\");
            *quota_name(&quota.entity, part) = text_part(name.data + skip, name.len - skip);
            if (skip == 0 && part != QUOTA_IP) {
                const struct resource at = { .path = s->path, .line = entry->line };
                warn_of_pattern(s->ctl, resource_place(s, &at), quota_part_word(part), name);
            }
        }
    }
    const char *fault = quota.entity.parts == 0 ? "a quota needs user, client-id or ip"
                                                : quota_entity_fault(&quota.entity);
    if (fault != NULL) {
        entry_fail(s, entry, "%s", fault);
        return;
    }
    for (enum quota_kind kind = 0; kind < QUOTA_KINDS; kind++) {
        const struct json_node *node = json_tree_get(entry, quota_kind_word(kind));
        struct text value = entry_scalar(s, node);
        if (value.data == NULL) {
            continue;
        }
        has_value = true;
        fault = quota_parse_value(kind, value, &quota.values[kind]) && quota.values[kind] > 0
                    ? quota_fault(&quota.entity, kind, quota.values[kind])
                    : "a quota must be a positive number; a byte rate may have a unit, as in 10M";
        if (fault != NULL) {
            entry_fail(s, node, "%s", fault);
        }
    }
    if (!has_value) {
        entry_fail(s, entry, "a quota needs a limit, such as producer_byte_rate");
    }
    declared_quota_add(s, entry, quota);
}

static struct text declared_quota_reach(struct section *s, const struct resource *r)
{
    const struct declared_quota *q = (const void *)r;
    (void)s;
    return (q->quota.entity.parts & 1 << QUOTA_IP) != 0 ? text_of("an address") : TEXT_NULL;
}

static void declared_quotas_read(struct section *s)
{
    const struct describe_client_quotas_response *response =
        admin_describe_client_quotas(&s->ctl->admin, &(struct admin_entity){ .n = 0 });
    if (section_is_confined(s)) {
        s->prefix = NULL;
    }
    if (response == NULL) {
        return;
    }
    resource_refused(s, NULL, response->error, response->error_message);
    for (int32_t i = 0; i < response->n_entries; i++) {
        const struct describe_client_quotas_response_entry *entry = &response->entries[i];
        struct quota quota = { 0 };
        for (int32_t k = 0; k < entry->n_entities; k++) {
            enum quota_part part;
            if (quota_find_part(entry->entities[k].entity_type, &part)) {
                quota.entity.parts |= (uint8_t)(1 << part);
                *quota_name(&quota.entity, part) =
                    arena_text(s->arena, entry->entities[k].entity_name);
            }
        }
        for (int32_t k = 0; k < entry->n_values; k++) {
            enum quota_kind kind;
            if (quota_find_kind(entry->values[k].key, &kind)) {
                quota.values[kind] = entry->values[k].value;
            }
        }
        declared_quota_add(s, NULL, quota);
    }
}

/* The value 0 removes the limit. */
static void declared_quota_set(struct declared_quota *q, enum quota_kind kind, double value)
{
    check(q->n_ops < QUOTA_KINDS);
    q->ops[q->n_ops++] = (struct alter_client_quotas_request_op){
        .key = text_of(quota_kind_word(kind)), .value = value, .remove = value == 0
    };
}

/* In a dry run, the brokers only validate the changes. */
static void declared_quotas_write(struct section *s, void **items, size_t n)
{
    struct admin *admin = &s->ctl->admin;
    for (size_t i = 0; i < n && section_ok(s); i++) {
        struct declared_quota *q = items[i];
        const struct admin_entity entity = quota_entity_parts(q->quota.entity);
        const struct alter_client_quotas_response *response =
            admin_alter_client_quotas(admin, &entity, q->ops, (size_t)q->n_ops, admin->is_dry_run);
        if (response != NULL && section_has_results(s, response->n_entries, 1)) {
            resource_refused(s, &q->base, response->entries->error,
                             response->entries->error_message);
        }
    }
}

static const char *declared_quota_show(struct section *s, double value)
{
    return value > 0 ? arena_printf(s->arena, "%.15g", value).data : "(none)";
}

/* Of the quotas that match a client, the quota of the highest rank applies. */
static int declared_quota_rank(const struct quota_entity *entity)
{
    int user = (entity->parts >> QUOTA_USER & 1) + (entity->user.data != NULL);
    int client = (entity->parts >> QUOTA_CLIENT & 1) + (entity->client.data != NULL);
    return 3 * user + client;
}

/* Returns true if `a` takes precedence over `b` for some client. */
static bool declared_quota_overrides(const struct quota_entity *a, const struct quota_entity *b)
{
    return declared_quota_rank(a) > declared_quota_rank(b) &&
           (a->user.data == NULL || b->user.data == NULL || text_equal(a->user, b->user)) &&
           (a->client.data == NULL || b->client.data == NULL || text_equal(a->client, b->client));
}

/* Returns the cluster's quota that the wanted limit would loosen, or NULL. A new limit for a client
 * id loosens the limit of a whole user at any value, because it is granted in addition. */
static const struct declared_quota *declared_quota_loosened(const struct section *s,
                                                            const struct declared_quota *q,
                                                            enum quota_kind kind)
{
    const struct declared_quota *found = q->base.peer;
    const struct quota *wanted = &q->quota;
    if (found != NULL && found->quota.values[kind] > 0) {
        return wanted->values[kind] > found->quota.values[kind] ? found : NULL;
    }
    for (size_t i = 0; i < s->found.n; i++) {
        found = s->found.items[i];
        double limit = found->quota.values[kind];
        bool splits = (wanted->entity.parts & ~found->quota.entity.parts & 1 << QUOTA_CLIENT) != 0;
        if (limit > 0 && (splits || wanted->values[kind] > limit) &&
            declared_quota_overrides(&wanted->entity, &found->quota.entity)) {
            return found;
        }
    }
    return NULL;
}

static void declared_quotas_plan(struct section *s)
{
    for (size_t i = 0; i < s->wanted.n; i++) {
        struct declared_quota *q = s->wanted.items[i], *found = q->base.peer;
        for (enum quota_kind kind = 0; kind < QUOTA_KINDS; kind++) {
            double now = found != NULL ? found->quota.values[kind] : 0,
                   then = q->quota.values[kind];
            const struct declared_quota *loosened =
                section_is_confined(s) && then > 0 ? declared_quota_loosened(s, q, kind) : NULL;
            if (loosened != NULL) {
                resource_conflict(
                    s, &q->base,
                    arena_printf(s->arena, "with --confine, the %s of %.*s may only be tightened",
                                 quota_kind_word(kind), TEXT_ARG(loosened->base.label)));
            } else if (now != then && (then > 0 || section_covers(s, q->base.name))) {
                declared_quota_set(q, kind, then);
                resource_plan(s, &q->base, found != NULL ? "update" : "create",
                              arena_printf(s->arena, "%s: %s -> %s", quota_kind_word(kind),
                                           declared_quota_show(s, now),
                                           declared_quota_show(s, then)));
            }
        }
    }
}

static void declared_quotas_prune(struct section *s, void **items, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct declared_quota *q = items[i];
        for (enum quota_kind kind = 0; kind < QUOTA_KINDS; kind++) {
            if (q->quota.values[kind] > 0) {
                declared_quota_set(q, kind, 0);
            }
        }
    }
    declared_quotas_write(s, items, n);
}

static size_t declared_quota_put(struct section *s, void **items, size_t n, struct json_writer *w)
{
    const struct declared_quota *q = items[0];
    const struct admin_entity entity = quota_entity_parts(q->quota.entity);
    (void)n;
    for (int32_t i = 0; i < entity.n; i++) {
        json_put_text(w, entity.parts[i].type, declared_quota_spell(s, entity.parts[i].name));
    }
    for (enum quota_kind kind = 0; kind < QUOTA_KINDS; kind++) {
        double value = q->quota.values[kind];
        if (value > 0 && value < 1e18 && value == (double)(int64_t)value) {
            json_put_int(w, quota_kind_word(kind), (int64_t)value);
        } else if (value > 0) {
            json_put_real(w, quota_kind_word(kind), value, false);
        }
    }
    return 1;
}

const struct resource_kind declared_quotas = {
    .section = "quotas",
    .noun = "quota",
    .keys = "user, client-id, ip, producer_byte_rate, consumer_byte_rate, request_percentage, "
            "controller_mutation_rate, connection_creation_rate",
    .has_dry_run = true,
    .to_read = ACL_DESCRIBE_CONFIGS,
    .to_write = ACL_ALTER_CONFIGS,
    .parse = declared_quota_parse,
    .reach = declared_quota_reach,
    .read = declared_quotas_read,
    .plan = declared_quotas_plan,
    .write = declared_quotas_write,
    .prune = declared_quotas_prune,
    .put = declared_quota_put,
};
