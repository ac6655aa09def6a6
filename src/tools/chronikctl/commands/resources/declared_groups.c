/* The section `groups`: the settings of groups. A group is found if it has settings of its own, and
 * pruning resets them. Members and offsets are never touched. */
#include "declared_settings.h"
#include "tools/admin/requests.h"
#include "tools/chronikctl/commands/warnings.h"

#define DECLARED_QUEUE_SETTING "errors.deadletterqueue.topic.name"

enum { DECLARED_GROUPS_PER_REQUEST = 200 }; /* with all their changes; brokers take 10,000 items */

static void declared_group_parse(struct section *s, const struct json_node *entry)
{
    struct text name = entry_required(s, entry, "name");
    struct declared_holder *group = section_add(s, entry, name, sizeof *group);
    if (name.data != NULL && name.len == 0) {
        entry_fail(s, entry, "a group's name must not be empty");
    }
    declared_settings_parse(s, RESOURCE_GROUP, json_tree_get(entry, "settings"), &group->settings);
}

static struct text declared_group_reach(struct section *s, const struct resource *r)
{
    const struct declared_holder *group = (const void *)r;
    struct text queue = declared_setting_of(&group->settings, text_of(DECLARED_QUEUE_SETTING));
    return r->path != NULL && queue.len > 0 && !section_confines(s, queue)
               ? arena_printf(s->arena, "its dead-letter topic %.*s", TEXT_ARG(queue))
               : TEXT_NULL;
}

/* Reports an error of a response at the group's declaration, if it has a declaration. */
static void declared_group_refused(struct section *s, struct text name, int16_t error,
                                   struct text message)
{
    const struct declared_holder *group = resource_list_find(&s->wanted, name);
    if (group != NULL) {
        declared_settings_refused(s, &group->base, &group->settings, error, message);
    } else {
        resource_refused(s, &(struct resource){ .label = name }, error, message);
    }
}

static void declared_groups_read_settings(struct section *s, void **items, size_t n)
{
    const struct admin_resources of = { RESOURCE_GROUP, section_names(s, items, n), n, CLIENT_ANY };
    const struct describe_configs_response *response =
        admin_describe_configs(&s->ctl->admin, of, NULL, 0);
    for (int32_t i = 0; response != NULL && i < response->n_results; i++) {
        const struct describe_configs_response_result *r = &response->results[i];
        struct declared_settings settings = { 0 };
        declared_group_refused(s, r->resource_name, r->error, r->error_message);
        declared_settings_load(s, r, &settings);
        if (settings.n > 0) {
            struct declared_holder *group = section_add(s, NULL, r->resource_name, sizeof *group);
            group->settings = settings;
            group->base.loss = text_of("only its settings");
        }
    }
    arena_reset(&s->ctl->admin.responses);
}

static void declared_groups_read(struct section *s)
{
    struct admin_resources listed = { .n = 0 };
    struct resource_list others = { 0 };
    if (s->prefix != NULL && !admin_list_configured(&s->ctl->admin, RESOURCE_GROUP, &listed)) {
        return;
    }
    for (size_t i = 0; i < listed.n; i++) {
        if (section_covers(s, listed.names[i]) &&
            resource_list_find(&s->wanted, listed.names[i]) == NULL) {
            struct resource *r = ctl_items(s->ctl, 1, resource);
            r->name = arena_text(s->arena, listed.names[i]);
            resource_list_add(&others, r);
        }
    }
    for (size_t i = 0; i < s->wanted.n; i++) {
        const struct resource *r = s->wanted.items[i];
        section_need(s, r, ACL_GROUP, r->name, ACL_DESCRIBE_CONFIGS);
    }
    section_check_needs(s);
    section_in_batches(s, &s->wanted, declared_groups_read_settings);
    section_in_batches(s, &others, declared_groups_read_settings);
    free(others.items);
}

static void declared_groups_plan(struct section *s)
{
    for (size_t i = 0; i < s->wanted.n; i++) {
        struct declared_holder *group = s->wanted.items[i];
        warn_of_group_pattern(s->ctl, resource_place(s, &group->base), group->base.name);
        declared_holder_plan(s, group);
        if (group->base.is_changed) {
            section_need_to_change(s, &group->base, ACL_GROUP, group->base.name, ACL_ALTER_CONFIGS);
        }
        for (int32_t k = 0; k < group->settings.n_changes; k++) {
            struct text queue = group->settings.changes[k].value;
            if (text_is(group->settings.changes[k].name, DECLARED_QUEUE_SETTING) && queue.len > 0) {
                section_need_to_change(s, &group->base, ACL_TOPIC, queue, ACL_WRITE);
            }
        }
    }
    for (size_t i = 0; i < s->found.n; i++) {
        struct declared_holder *group = s->found.items[i];
        if (section_deletes(s, &group->base)) {
            declared_holder_clear(s, group);
            section_need_to_change(s, &group->base, ACL_GROUP, group->base.name, ACL_ALTER_CONFIGS);
        }
    }
}

static void declared_groups_write(struct section *s, void **items, size_t n)
{
    struct admin *admin = &s->ctl->admin;
    for (size_t at = 0; at < n && section_ok(s); at += DECLARED_GROUPS_PER_REQUEST) {
        struct incremental_alter_configs_request request = {
            .n_resources = (int32_t)min_u64(n - at, DECLARED_GROUPS_PER_REQUEST),
            .validate_only = admin->is_dry_run,
        };
        request.resources =
            admin_items(admin, request.n_resources, incremental_alter_configs_request_resource);
        for (int32_t i = 0; i < request.n_resources; i++) {
            const struct declared_holder *group = items[at + (size_t)i];
            request.resources[i] = (struct incremental_alter_configs_request_resource){
                .resource_type = RESOURCE_GROUP,
                .resource_name = group->base.name,
                .configs = group->settings.changes,
                .n_configs = group->settings.n_changes,
            };
        }
        const struct incremental_alter_configs_response *response =
            admin_request(admin, &wire_incremental_alter_configs, 0, CLIENT_CONTROLLER, &request);
        for (int32_t i = 0; response != NULL && i < response->n_responses; i++) {
            const struct incremental_alter_configs_response_response *r = &response->responses[i];
            declared_group_refused(s, r->resource_name, r->error, r->error_message);
        }
        arena_reset(&admin->responses);
    }
}

static size_t declared_group_put(struct section *s, void **items, size_t n, struct json_writer *w)
{
    const struct declared_holder *group = items[0];
    (void)n;
    json_put_text(w, "name", group->base.name);
    declared_settings_put(s, "settings", &group->settings, NULL, w);
    return 1;
}

const struct resource_kind declared_groups = {
    .section = "groups",
    .noun = "group",
    .keys = "name, settings",
    .is_extra = true,
    .has_dry_run = true,
    .parse = declared_group_parse,
    .reach = declared_group_reach,
    .read = declared_groups_read,
    .plan = declared_groups_plan,
    .write = declared_groups_write,
    .prune = declared_groups_write,
    .put = declared_group_put,
};
