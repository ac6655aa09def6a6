/* Parses, compares and prints settings. Both sides are brought into one spelling first. */
#include "declared_settings.h"
#include "tools/shell/units.h"

#include <chronik/meta/prefix_policy.h>

/* Returns the canonical spelling. A value that this program cannot parse is left to the broker. */
static struct text declared_setting_canonical(struct section *s, int8_t type, struct text name,
                                              struct text value)
{
    if (type == IMAGE_POLICY) {
        struct text message, parsed = policy_rule_parse(name, value, s->arena, &message);
        return parsed.data != NULL ? parsed : text_trim(value);
    }
    const struct config_def *def =
        config_find(type == IMAGE_TOPIC ? CONFIG_TOPIC : CONFIG_GROUP, name);
    struct buf out = { 0 };
    if (def != NULL && config_parse(def, value, &out)) {
        value = text_part((char *)out.data, out.len);
        if (def->type == CONFIG_DOUBLE) { /* Apache Kafka reports 0.10 as 0.1, and 1 as 1.0 */
            double number = strtod(arena_printf(s->arena, "%.*s", TEXT_ARG(value)).data, NULL);
            value = arena_printf(s->arena, "%.15g", number);
        }
    }
    value = text_part(arena_dup(s->arena, value.data, value.len), value.len);
    buf_release(&out);
    return value;
}

/* Returns the one value that means the items of a list. A setting that this program does not know
 * may be a list of a newer broker. */
static struct text declared_setting_join(struct section *s, int8_t type,
                                         const struct json_node *list)
{
    bool is_rule = type == IMAGE_POLICY;
    bool is_pattern = is_rule && setting_is_topic_pattern(list->name) && list->n > 1;
    const struct config_def *def =
        is_rule ? policy_rule_subject(list->name)
                : config_find(type == IMAGE_TOPIC ? CONFIG_TOPIC : CONFIG_GROUP,
                              setting_name(list->name, TEXT_NULL, s->arena));
    bool has_words = def != NULL && def->type == CONFIG_LIST;
    bool takes_list =
        is_rule ? is_pattern || text_starts_with(list->name, "allowed.") : def == NULL || has_words;
    struct buf joined = { 0 };
    if (list->n > 1 && !takes_list) {
        entry_fail(s, list, "%.*s takes one value, not a list", TEXT_ARG(list->name));
    }
    for (size_t i = 0; i < list->n; i++) {
        struct text item = entry_scalar(s, &list->items[i]);
        buf_printf(&joined, "%s", i == 0 ? "" : is_pattern ? "|" : ",");
        size_t at = joined.len;
        buf_printf(&joined, is_pattern ? "(%.*s)" : "%.*s", TEXT_ARG(item));
        for (; is_rule && has_words && at < joined.len; at++) { /* an allowed value is a list too */
            joined.data[at] = joined.data[at] == ',' ? '+' : joined.data[at];
        }
    }
    struct text value = text_part(arena_dup(s->arena, joined.data, joined.len), joined.len);
    buf_release(&joined);
    return value;
}

void declared_settings_parse(struct section *s, int8_t type, const struct json_node *mapping,
                             struct declared_settings *to)
{
    if (mapping == NULL || mapping->type == NODE_NULL || !entry_check(s, mapping, NULL)) {
        return;
    }
    to->items = ctl_items(s->ctl, mapping->n, declared_setting);
    for (size_t i = 0; i < mapping->n; i++) {
        struct json_node node = mapping->items[i];
        if (text_starts_with(node.name, "x-")) {
            continue;
        }
        if (node.type == NODE_ARRAY) {
            node.text = declared_setting_join(s, type, &node);
            node.type = NODE_STRING;
        }
        if (entry_scalar(s, &node).data == NULL) {
            continue;
        }
        struct text name =
            type == IMAGE_POLICY ? node.name : setting_name(node.name, node.text, s->arena);
        if (declared_setting_of(to, name).data != NULL) {
            entry_fail(s, &node, "%.*s is set twice", TEXT_ARG(name));
        }
        const char *mistake = setting_mistake(name, node.text);
        if (mistake != NULL) {
            s->ctl->shell.has_listed_units = true;
            ctl_note(s->ctl, "%s:%u: warning: %.*s=%.*s %s.", s->path, node.line, TEXT_ARG(name),
                     TEXT_ARG(node.text), mistake);
        }
        struct text value =
            declared_setting_canonical(s, type, name, setting_value(name, node.text, s->arena));
        to->items[to->n++] = (struct declared_setting){ name, value, node.line };
    }
}

static int declared_setting_compare(const void *a, const void *b)
{
    const struct declared_setting *x = a, *y = b;
    return text_compare(x->name, y->name);
}

void declared_settings_load(struct section *s, const struct describe_configs_response_result *from,
                            struct declared_settings *to)
{
    int8_t source = from->resource_type == IMAGE_TOPIC ? CONFIG_FROM_TOPIC : CONFIG_FROM_GROUP;
    struct buf own = { 0 };
    for (int32_t i = 0; i < from->n_configs; i++) {
        const struct describe_configs_response_config *c = &from->configs[i];
        if (c->config_source == source && c->value.data != NULL) {
            const struct declared_setting setting = {
                .name = arena_text(s->arena, c->name),
                .value = declared_setting_canonical(s, from->resource_type, c->name, c->value),
            };
            buf_put(&own, &setting, sizeof setting);
        }
    }
    to->items = arena_dup(s->arena, own.data, own.len);
    to->n = own.len / sizeof *to->items;
    qsort(to->items, to->n, sizeof *to->items, declared_setting_compare);
    buf_release(&own);
}

struct text declared_setting_of(const struct declared_settings *settings, struct text name)
{
    for (size_t i = 0; i < settings->n; i++) {
        if (text_equal(settings->items[i].name, name)) {
            return settings->items[i].value;
        }
    }
    return TEXT_NULL;
}

struct text declared_setting_show(struct section *s, struct text name, struct text value)
{
    if (value.data == NULL) {
        return text_of(s->kind == &declared_policies ? "(none)" : "(default)");
    }
    struct text shown = setting_display(name, value, s->arena);
    return text_equal(setting_value(name, shown, s->arena), value) ? shown : value;
}

/* A null value resets the setting. */
static void declared_settings_change(struct declared_settings *settings, struct text name,
                                     struct text value)
{
    settings->changes[settings->n_changes++] = (struct incremental_alter_configs_request_config){
        .name = name,
        .config_operation = value.data != NULL ? CONFIG_SET : CONFIG_DELETE,
        .value = value,
    };
}

void declared_settings_compare(struct section *s, const struct resource *r,
                               struct declared_settings *wanted,
                               const struct declared_settings *found, bool (*keeps)(struct text))
{
    wanted->changes =
        ctl_items(s->ctl, wanted->n + found->n, incremental_alter_configs_request_config);
    wanted->n_changes = 0;
    for (size_t i = 0; i < wanted->n; i++) {
        const struct declared_setting *one = &wanted->items[i];
        if (!text_equal(declared_setting_of(found, one->name), one->value)) {
            declared_settings_change(wanted, one->name, one->value);
        }
    }
    for (size_t i = 0; section_covers(s, r->name) && i < found->n; i++) {
        struct text name = found->items[i].name;
        if (declared_setting_of(wanted, name).data == NULL && (keeps == NULL || !keeps(name))) {
            declared_settings_change(wanted, name, TEXT_NULL);
        }
    }
}

struct text declared_change_show(struct section *s, const struct declared_settings *found,
                                 const struct incremental_alter_configs_request_config *change)
{
    struct text name = change->name;
    struct text now = declared_setting_show(s, name, declared_setting_of(found, name));
    struct text then = declared_setting_show(s, name, change->value);
    return arena_printf(s->arena, "%.*s: %.*s -> %.*s", TEXT_ARG(name), TEXT_ARG(now),
                        TEXT_ARG(then));
}

void declared_holder_plan(struct section *s, struct declared_holder *wanted)
{
    static const struct declared_holder NONE = { 0 };
    const struct declared_holder *found = wanted->base.peer != NULL ? wanted->base.peer : &NONE;
    declared_settings_compare(s, &wanted->base, &wanted->settings, &found->settings, NULL);
    for (int32_t i = 0; i < wanted->settings.n_changes; i++) {
        resource_plan(s, &wanted->base, found != &NONE ? "update" : "create",
                      declared_change_show(s, &found->settings, &wanted->settings.changes[i]));
    }
}

void declared_holder_clear(struct section *s, struct declared_holder *found)
{
    struct declared_settings *settings = &found->settings;
    settings->changes = ctl_items(s->ctl, settings->n, incremental_alter_configs_request_config);
    settings->n_changes = 0;
    for (size_t i = 0; i < settings->n; i++) {
        declared_settings_change(settings, settings->items[i].name, TEXT_NULL);
    }
}

void declared_settings_refused(struct section *s, const struct resource *r,
                               const struct declared_settings *settings, int16_t error,
                               struct text message)
{
    struct resource place = *r;
    const char *first = NULL;
    for (size_t i = 0; r->path != NULL && message.len > 0 && i < settings->n; i++) {
        const struct declared_setting *setting = &settings->items[i];
        const char *at = memmem(message.data, message.len, setting->name.data, setting->name.len);
        if (at != NULL && (first == NULL || at <= first)) {
            first = at;
            place.line = setting->line;
        }
    }
    resource_refused(s, &place, error, message);
}

void declared_settings_put(struct section *s, const char *key,
                           const struct declared_settings *settings, bool (*omits)(struct text),
                           struct json_writer *w)
{
    size_t n_put = 0;
    for (size_t i = 0; i < settings->n; i++) {
        const struct declared_setting *setting = &settings->items[i];
        if (omits != NULL && omits(setting->name)) {
            continue;
        }
        if (n_put++ == 0) {
            json_begin_object(w, key);
        }
        json_put_name(w, setting->name);
        json_put_text(w, NULL, declared_setting_show(s, setting->name, setting->value));
    }
    if (n_put > 0) {
        json_end_object(w);
    }
}
