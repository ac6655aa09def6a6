/* Lists of resources, the rows of the plan, and messages that name a file and a line. */
#include "resource.h"
#include "tools/admin/requests.h"

#include <ctype.h>

enum { SECTION_ERRORS_SHOWN = 20 };

void *section_add(struct section *s, const struct json_node *entry, struct text name, size_t size)
{
    struct resource *r = arena_zalloc(s->arena, size);
    r->key = r->name = r->label = arena_text(s->arena, name);
    if (entry != NULL) {
        r->path = s->path;
        r->line = entry->line;
    }
    resource_list_add(entry != NULL ? &s->wanted : &s->found, r);
    return r;
}

void resource_list_add(struct resource_list *list, void *resource)
{
    list->items = mem_grow(list->items, &list->cap, list->n + 1, sizeof *list->items);
    list->items[list->n++] = resource;
}

static int resource_compare_key(const void *key, const void *item)
{
    const struct resource *r = *(void *const *)item;
    return text_compare(*(const struct text *)key, r->key);
}

static int resource_compare(const void *a, const void *b)
{
    const struct resource *x = *(void *const *)a, *y = *(void *const *)b;
    int order = text_compare(x->key, y->key);
    return order != 0 ? order : (x->line > y->line) - (x->line < y->line);
}

void resource_list_sort(struct resource_list *list)
{
    if (list->n > 0) {
        qsort(list->items, list->n, sizeof *list->items, resource_compare);
    }
}

void *resource_list_find(const struct resource_list *list, struct text key)
{
    void **found =
        list->n > 0 ? bsearch(&key, list->items, list->n, sizeof *list->items, resource_compare_key)
                    : NULL;
    return found != NULL ? *found : NULL;
}

void section_in_batches(struct section *s, const struct resource_list *list,
                        void (*step)(struct section *s, void **items, size_t n))
{
    for (size_t i = 0; i < list->n && section_ok(s); i += RESOURCE_BATCH) {
        step(s, list->items + i, min_u64(list->n - i, RESOURCE_BATCH));
    }
}

struct text *section_names(struct section *s, void **items, size_t n)
{
    struct text *names = ctl_items(s->ctl, n, text);
    for (size_t i = 0; i < n; i++) {
        names[i] = ((struct resource *)items[i])->name;
    }
    return names;
}

bool section_confines(const struct section *s, struct text name)
{
    const struct args *args = &s->ctl->args;
    for (size_t i = 0; i < args->n_flags; i++) {
        if (args->flags[i].key == FLAG_CONFINE && text_starts_with(name, args->flags[i].value)) {
            return true;
        }
    }
    return !section_is_confined(s);
}

const char *resource_place(struct section *s, const struct resource *r)
{
    return arena_printf(s->arena, "%s:%u: ", r->path, r->line).data;
}

void resource_plan(struct section *s, struct resource *r, const char *action, struct text detail)
{
    const struct plan_row row = { action, *r, detail };
    buf_put(&s->rows, &row, sizeof row);
    r->is_changed = true;
}

void resource_conflict(struct section *s, struct resource *r, struct text detail)
{
    if (section_only_compares(s)) {
        resource_plan(s, r, "conflict", detail);
    } else {
        resource_fail(s, r, CTL_FAILED, detail);
    }
}

static void section_report(struct section *s, enum ctl_code code, const char *path, uint32_t line,
                           struct text why)
{
    if (s->n_errors < SECTION_ERRORS_SHOWN && path != NULL) {
        ctl_fail(s->ctl, code, "%s:%u: %.*s", path, line, TEXT_ARG(why));
    } else if (s->n_errors < SECTION_ERRORS_SHOWN) {
        ctl_fail(s->ctl, code, "%.*s", TEXT_ARG(why));
    } else if (s->n_errors == SECTION_ERRORS_SHOWN) {
        ctl_note(s->ctl, "Further errors are not shown.");
    }
    s->n_errors++;
}

void resource_fail(struct section *s, const struct resource *r, enum ctl_code code, struct text why)
{
    if (r == NULL) {
        r = s->wanted.n > 0 ? s->wanted.items[0] : NULL;
        section_report(
            s, code, r != NULL ? r->path : NULL, r != NULL ? r->line : 0,
            arena_printf(s->arena, "cannot read the %s: %.*s", s->kind->section, TEXT_ARG(why)));
        return;
    }
    section_report(
        s, code, r->path, r->line,
        arena_printf(s->arena, "%s %.*s: %.*s", s->kind->noun, TEXT_ARG(r->label), TEXT_ARG(why)));
}

void resource_refused(struct section *s, const struct resource *r, int16_t error,
                      struct text message)
{
    bool is_denied = error == KAFKA_TOPIC_AUTHORIZATION_FAILED ||
                     error == KAFKA_GROUP_AUTHORIZATION_FAILED ||
                     error == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    if (error != KAFKA_NONE) {
        resource_fail(s, r, is_denied ? CTL_DENIED : CTL_FAILED,
                      message.len > 0 ? message : text_of(kafka_error_text(error)));
    }
}

bool section_has_results(struct section *s, int32_t n_results, size_t n)
{
    if ((size_t)n_results != n) {
        ctl_fail(s->ctl, CTL_FAILED, "the broker returned %d results for %zu %s", n_results, n,
                 s->kind->section);
    }
    return (size_t)n_results == n;
}

struct text section_caller(const struct section *s)
{
    const struct shell *shell = &s->ctl->shell;
    const struct client_login *login = &shell->login;
    if (!shell->has_login) {
        return shell->tls == NULL ? text_of("ANONYMOUS") : TEXT_NULL;
    }
    bool has_password = !login->is_token && (SASL_BY_PASSWORD & 1 << login->mechanism) != 0;
    return has_password ? login->user : TEXT_NULL;
}

void section_need(struct section *s, const struct resource *r, enum acl_type type, struct text name,
                  enum acl_operation operation)
{
    rights_add(&s->ctl->admin, &s->needs, type, name, operation);
    if (s->needs.n > s->needy.n) {
        resource_list_add(&s->needy, r != NULL ? arena_dup(s->arena, r, sizeof *r) : NULL);
    }
}

void section_need_to_change(struct section *s, const struct resource *r, enum acl_type type,
                            struct text name, enum acl_operation operation)
{
    if (!section_only_compares(s)) {
        section_need(s, r, type, name, operation);
    }
}

bool section_check_needs(struct section *s)
{
    struct admin *admin = &s->ctl->admin;
    rights_ask(admin, &s->needs);
    for (size_t i = 0; i < s->needs.n; i++) {
        if (s->needs.items[i].state == RIGHT_MISSING) {
            resource_fail(
                s, s->needy.items[i], CTL_DENIED,
                admin_offer(admin, right_remedy(s->arena, admin_user(admin), &s->needs.items[i])));
        }
    }
    s->needs = (struct rights){ .n = 0 };
    s->needy.n = 0;
    return section_ok(s);
}

struct text section_broker_setting(struct section *s, const char *name)
{
    struct admin *admin = &s->ctl->admin;
    struct text key = text_of(name);
    if (!admin_may(admin, ACL_CLUSTER, TEXT_NULL, ACL_DESCRIBE_CONFIGS)) {
        return TEXT_NULL;
    }
    const struct metadata_response *cluster = topics_read_brokers(admin);
    for (int32_t i = 0; cluster != NULL && i < cluster->n_brokers; i++) {
        struct admin_resources of =
            admin_node_resource(admin, RESOURCE_BROKER, cluster->brokers[i].node_id);
        if (cluster->n_brokers == 1) {
            of.node = CLIENT_ANY; /* a container often cannot reach its own advertised address */
        }
        const struct describe_configs_response *response =
            admin_try(admin, admin_begin_describe_configs(admin, of, &key, 1, false));
        if (response != NULL) {
            bool has_value = response->n_results == 1 && response->results->n_configs == 1;
            return has_value ? arena_text(s->arena, response->results->configs->value) : TEXT_NULL;
        }
    }
    return TEXT_NULL;
}

/* ---- reading entries --------------------------------------------------------------------------*/

void entry_report(struct section *s, uint32_t line, struct text why)
{
    section_report(s, CTL_FAILED, s->path, line, why);
}

bool entry_check(struct section *s, const struct json_node *node, const char *keys)
{
    bool ok = node->type == NODE_OBJECT;
    if (!ok) {
        entry_fail(s, node, "expected a mapping (KEY: VALUE)%s%s", keys ? " with the keys " : "",
                   keys ? keys : "");
    }
    for (size_t i = 0; ok && keys != NULL && i < node->n; i++) {
        struct text name = node->items[i].name;
        ok = text_starts_with(name, "x-");
        for (struct text rest = text_of(keys); !ok && rest.len > 0;) {
            ok = text_equal(text_trim(text_cut(&rest, ',')), name);
        }
        if (!ok) {
            /* In {password:secret}, YAML takes the value for a part of the key. */
            name = text_head(text_cut(&name, ':'), 100);
            entry_fail(s, &node->items[i], "unknown key '%.*s'; the keys here are %s",
                       TEXT_ARG(name), keys);
        }
    }
    return ok;
}

struct text entry_scalar(struct section *s, const struct json_node *node)
{
    if (node == NULL) {
        return TEXT_NULL;
    }
    if (node->type >= NODE_ARRAY) {
        entry_fail(s, node, "expected a single value, not a list or a mapping");
    } else if (node->type == NODE_NULL) {
        entry_fail(s, node, "the value is missing; an empty text and the word null need quotes");
    } else if (node->text.len > INT16_MAX || node->name.len > INT16_MAX) {
        entry_fail(s, node, "a name or a value may have at most %d bytes", INT16_MAX);
    } else {
        return node->text;
    }
    return TEXT_NULL;
}

struct text entry_text(struct section *s, const struct json_node *entry, const char *key)
{
    return entry_scalar(s, json_tree_get(entry, key));
}

struct text entry_upper(struct section *s, const struct json_node *entry, const char *key)
{
    struct text text = entry_text(s, entry, key);
    char *upper = arena_alloc(s->arena, text.len);
    for (size_t i = 0; i < text.len; i++) {
        upper[i] = (char)toupper((unsigned char)text.data[i]);
    }
    return text.data != NULL ? text_part(upper, text.len) : TEXT_NULL;
}

struct text entry_required(struct section *s, const struct json_node *entry, const char *key)
{
    if (json_tree_get(entry, key) == NULL) {
        entry_fail(s, entry, "the key '%s' is missing", key);
    }
    return entry_text(s, entry, key);
}

int32_t entry_count(struct section *s, const struct json_node *entry, const char *key, int32_t max)
{
    struct text text = entry_text(s, entry, key);
    int64_t n = -1;
    if (text.data != NULL && (!text_to_i64(text, &n) || n < 1 || n > max)) {
        entry_fail(s, json_tree_get(entry, key), "%s must be a whole number from 1 to %d", key,
                   max);
        return -1;
    }
    return (int32_t)n;
}

struct json_node entry_list(const struct json_node *node)
{
    if (node != NULL && node->type == NODE_ARRAY) {
        return *node;
    }
    return (struct json_node){ .type = NODE_ARRAY,
                               .items = (struct json_node *)node,
                               .n = node != NULL };
}

const char *entry_path(struct section *s, struct text path)
{
    const char *slash = strrchr(s->path, '/');
    bool is_pipe =
        strcmp(s->path, "/dev/stdin") == 0 || text_starts_with(text_of(s->path), "/dev/fd/");
    int len =
        slash == NULL || is_pipe || text_starts_with(path, "/") ? 0 : (int)(slash + 1 - s->path);
    return arena_printf(s->arena, "%.*s%.*s", len, s->path, TEXT_ARG(path)).data;
}
