/* chronikctl quota: client quotas.
 *
 * Flags name the entity; a star is the default entity. Quotas have short names and units on the
 * command line, and Kafka's names in the request. */
#include "quotas.h"

#include "tools/chronikctl/ctl.h"
#include "tools/shell/units.h"
#include "tools/chronikctl/commands/warnings.h"

#include <chronik/meta/quota.h>

/* In the order of the columns. */
static const struct {
    const char *word;
    enum quota_kind kind;
    bool is_bytes;
} LIMITS[] = {
    { "produce", QUOTA_PRODUCED, true },
    { "consume", QUOTA_CONSUMED, true },
    { "time", QUOTA_TIME, false },
    { "partitions", QUOTA_MUTATIONS, false },
    { "connections", QUOTA_CONNECTIONS, false },
};

static const enum flag_key QUOTA_FLAGS[QUOTA_PARTS] = {
    [QUOTA_USER] = FLAG_USER,
    [QUOTA_CLIENT] = FLAG_CLIENT,
    [QUOTA_IP] = FLAG_IP,
};

/* Returns false if there is no such limit (reported). */
static bool quota_find_limit(struct ctl *ctl, struct text word, size_t *ret_at)
{
    for (size_t i = 0; i < countof(LIMITS); i++) {
        if (text_is(word, LIMITS[i].word) || text_is(word, quota_kind_word(LIMITS[i].kind))) {
            *ret_at = i;
            return true;
        }
    }
    ctl_fail(ctl, CTL_USAGE,
             "there is no quota '%.*s': produce, consume, time, partitions, connections",
             TEXT_ARG(word));
    return false;
}

bool quota_parse_value(enum quota_kind kind, struct text given, double *ret_value)
{
    int64_t bytes;
    char number[32], *end;
    if ((kind == QUOTA_PRODUCED || kind == QUOTA_CONSUMED) && units_parse_bytes(given, &bytes)) {
        *ret_value = (double)bytes;
        return true;
    }
    if (kind == QUOTA_TIME && given.len > 0 && given.data[given.len - 1] == '%') {
        given.len--;
    }
    if (given.len == 0 || given.len >= sizeof number) {
        return false;
    }
    memcpy(number, given.data, given.len);
    number[given.len] = '\0';
    *ret_value = strtod(number, &end);
    return *end == '\0' && *ret_value > 0;
}

/* Reads the entity from the flags. Returns false, after reporting it, if they name none. */
static bool quota_read_entity(struct ctl *ctl, struct quota_entity *ret_entity)
{
    *ret_entity = (struct quota_entity){ .parts = 0 };
    for (unsigned i = 0; i < QUOTA_PARTS; i++) {
        const char *name = args_value(&ctl->args, QUOTA_FLAGS[i]);
        if (name != NULL) {
            ret_entity->parts |= (uint8_t)(1 << i);
            *quota_name(ret_entity, (enum quota_part)i) =
                strcmp(name, "*") == 0 ? TEXT_NULL : text_of(name);
            if (i != QUOTA_IP) {
                warn_of_pattern(ctl, "", quota_part_word(i), *quota_name(ret_entity, i));
            }
        }
    }
    const char *fault = ret_entity->parts == 0 ? "the quota needs --user, --client or --ip"
                                               : quota_entity_fault(ret_entity);
    if (fault != NULL) {
        ctl_fail(ctl, CTL_USAGE, "%s", fault);
    }
    return fault == NULL;
}

/* ---- list -------------------------------------------------------------------------------------*/

static void quota_put_value(struct ctl *ctl, size_t limit, double value)
{
    if (LIMITS[limit].is_bytes) {
        output_number(&ctl->output, value > 0 ? units_round(value) : -1);
    } else {
        const char *unit = LIMITS[limit].kind == QUOTA_TIME ? "%" : "";
        output_text(&ctl->output,
                    value > 0 ? arena_printf(&ctl->admin.arena, "%g%s", value, unit) : TEXT_NULL);
    }
}

static void quota_put_row(struct ctl *ctl, const struct text names[QUOTA_PARTS],
                          const double values[QUOTA_KINDS])
{
    for (unsigned i = 0; i < QUOTA_PARTS; i++) {
        output_text(&ctl->output, names[i]);
    }
    for (size_t i = 0; i < countof(LIMITS); i++) {
        quota_put_value(ctl, i, values[LIMITS[i].kind]);
    }
}

static void quota_put(struct ctl *ctl, const struct describe_client_quotas_response_entry *entry)
{
    struct text names[QUOTA_PARTS] = { TEXT_NULL };
    double values[QUOTA_KINDS] = { 0 };
    for (int32_t i = 0; i < entry->n_entities; i++) {
        struct text name = entry->entities[i].entity_name;
        enum quota_part part;
        if (quota_find_part(entry->entities[i].entity_type, &part)) {
            names[part] = name.data != NULL ? name : text_of("*");
        }
    }
    for (int32_t i = 0; i < entry->n_values; i++) {
        enum quota_kind kind;
        if (quota_find_kind(entry->values[i].key, &kind)) {
            values[kind] = entry->values[i].value;
        }
    }
    quota_put_row(ctl, names, values);
}

struct admin_entity quota_entity_parts(struct quota_entity entity)
{
    struct admin_entity to = { .n = 0 };
    for (enum quota_part part = 0; part < QUOTA_PARTS; part++) {
        if ((entity.parts & 1 << part) != 0) {
            to.parts[to.n].type = quota_part_word(part);
            to.parts[to.n++].name = *quota_name(&entity, part);
        }
    }
    return to;
}

/* Shows the quotas of an entity; `parts` 0: of all. Returns NULL after reporting a failure. */
static const struct describe_client_quotas_response *quota_show(struct ctl *ctl,
                                                                struct quota_entity entity)
{
    const struct admin_entity of = quota_entity_parts(entity);
    const struct describe_client_quotas_response *response =
        admin_describe_client_quotas(&ctl->admin, &of);
    if (response != NULL && response->error != KAFKA_NONE) {
        ctl_refused(ctl, "quotas", text_of("of clients"), response->error, response->error_message);
        return NULL;
    }
    for (int32_t i = 0; response != NULL && i < response->n_entries; i++) {
        quota_put(ctl, &response->entries[i]);
    }
    return response;
}

/* Like quota_show(), for the quotas that apply to the user. */
static void quota_show_own(struct ctl *ctl, const struct quota_entity *wanted)
{
    struct describe_access_request request = describe_access_request_default;
    request.lists_quotas = true;
    const struct describe_access_response *own =
        admin_request(&ctl->admin, &wire_describe_access, 0, CLIENT_ANY, &request);
    for (int32_t i = 0; own != NULL && i < own->n_quotas; i++) {
        const struct describe_access_response_quota *quota = &own->quotas[i];
        struct quota_entity entity = { (uint8_t)quota->parts, quota->user, quota->client,
                                       TEXT_NULL };
        struct text names[QUOTA_PARTS] = { TEXT_NULL };
        for (enum quota_part part = 0; part < QUOTA_PARTS; part++) {
            struct text name = *quota_name(&entity, part);
            if ((entity.parts & 1 << part) != 0) {
                names[part] = name.data != NULL ? name : text_of("*");
            }
        }
        if (quota->n_values >= QUOTA_KINDS &&
            (wanted->parts == 0 || quota_entity_equal(wanted, &entity))) {
            quota_put_row(ctl, names, quota->values);
        }
    }
    ctl_note_confined(ctl, ACL_DESCRIBE_CONFIGS, "quotas");
}

void run_quota_list(struct ctl *ctl)
{
    struct quota_entity entity = { .parts = 0 };
    bool is_for_all = !args_has(&ctl->args, FLAG_USER) && !args_has(&ctl->args, FLAG_CLIENT) &&
                      !args_has(&ctl->args, FLAG_IP);
    if (!is_for_all && !quota_read_entity(ctl, &entity)) {
        return;
    }
    if (admin_is_confined(&ctl->admin, ACL_DESCRIBE_CONFIGS)) {
        quota_show_own(ctl, &entity);
    } else {
        quota_show(ctl, entity);
    }
}

/* ---- set and remove ---------------------------------------------------------------------------*/

static bool quota_alter(struct ctl *ctl, struct quota_entity entity,
                        struct alter_client_quotas_request_op *ops, size_t n)
{
    const struct admin_entity of = quota_entity_parts(entity);
    const struct alter_client_quotas_response *response =
        admin_alter_client_quotas(&ctl->admin, &of, ops, n, args_has(&ctl->args, FLAG_PLAN));
    if (response != NULL && response->n_entries > 0 && response->entries[0].error != KAFKA_NONE) {
        ctl_refused(ctl, "quota", text_of("of the client"), response->entries[0].error,
                    response->entries[0].error_message);
        return false;
    }
    return response != NULL;
}

void run_quota_alter(struct ctl *ctl)
{
    const struct args *args = &ctl->args;
    struct alter_client_quotas_request_op *ops =
        ctl_items(ctl, args->n_names, alter_client_quotas_request_op);
    struct quota_entity entity;
    if (!quota_read_entity(ctl, &entity)) {
        return;
    }
    for (size_t i = 0; i < args->n_names; i++) {
        struct text value = text_of(args->names[i]), word = text_cut(&value, '=');
        size_t limit;
        if (!quota_find_limit(ctl, word, &limit)) {
            return;
        }
        ops[i].key = text_of(quota_kind_word(LIMITS[limit].kind));
        if (!quota_parse_value(LIMITS[limit].kind, value, &ops[i].value)) {
            ctl_fail(ctl, CTL_USAGE, "'%s' has no value such as %s", args->names[i],
                     LIMITS[limit].is_bytes             ? "10M, for 10 MiB a second"
                     : LIMITS[limit].kind == QUOTA_TIME ? "25%"
                                                        : "10, for ten a second");
            return;
        }
    }
    if (quota_alter(ctl, entity, ops, args->n_names)) {
        quota_show(ctl, entity);
        if (args_has(args, FLAG_PLAN)) {
            ctl_note(ctl, "The change is valid. Nothing was changed; the quotas in effect are:");
        }
    }
}

/* Deletes the named quotas of the entity, or all. */
void run_quota_delete(struct ctl *ctl)
{
    const struct args *args = &ctl->args;
    struct alter_client_quotas_request_op *ops =
        ctl_items(ctl, countof(LIMITS) + args->n_names, alter_client_quotas_request_op);
    struct quota_entity entity;
    size_t n = args->n_names > 0 ? args->n_names : countof(LIMITS);
    if (!quota_read_entity(ctl, &entity)) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        size_t limit = i;
        if (args->n_names > 0 && !quota_find_limit(ctl, text_of(args->names[i]), &limit)) {
            return;
        }
        ops[i].key = text_of(quota_kind_word(LIMITS[limit].kind));
        ops[i].remove = true;
    }
    const struct describe_client_quotas_response *response = quota_show(ctl, entity);
    if (response != NULL && response->n_entries > 0 && ctl_confirm(ctl, "delete these quotas")) {
        quota_alter(ctl, entity, ops, n);
    }
}
