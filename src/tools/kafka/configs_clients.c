/* kafka-configs.sh about users, clients and addresses: quotas, and the passwords of SCRAM. */
#include "configs.h"
#include "tools/admin/requests.h"

#include <chronik/sasl/scram.h>
#include <math.h>
#include <stdio.h>

/* 0: it is no mechanism that has passwords here. */
static enum sasl_mechanism clients_mechanism(struct text name)
{
    enum sasl_mechanism m;
    return sasl_mechanism_find(name, &m) && (m == SASL_SCRAM_256 || m == SASL_SCRAM_512) ? m : 0;
}

/* ---- describe ---------------------------------------------------------------------------------*/

/* As Java prints a double: "1024.0", "1.0E7", with the fewest digits that identify it. */
static void clients_put_double(double n, struct buf *out)
{
    char text[32];
    int digits = 0;
    do {
        snprintf(text, sizeof text, "%.*e", digits++, n);
    } while (digits < 18 && strtod(text, NULL) != n);
    const char *e = strchr(text, 'e');
    int power = e != NULL ? (int)strtol(e + 1, NULL, 10) : 0;
    if (e == NULL || (power >= -3 && power < 7)) {
        buf_printf(out, "%.*f", (int)max_i64(digits - 1 - power, 1), n);
    } else {
        buf_printf(out, "%.*s%sE%d", (int)(e - text), text, digits == 1 ? ".0" : "", power);
    }
}

/* "user-principal 'app', the default client-id" */
static void clients_put_entity(const struct describe_client_quotas_response_entry *entry,
                               struct buf *out)
{
    static const struct {
        const char *type, *text;
    } WORDS[] = { { "user", "user-principal" }, { "client-id", "client-id" }, { "ip", "ip" } };
    const char *separator = "";
    for (size_t w = 0; w < countof(WORDS); w++) {
        for (int32_t i = 0; i < entry->n_entities; i++) {
            struct text name = entry->entities[i].entity_name;
            if (!text_is(entry->entities[i].entity_type, WORDS[w].type)) {
                continue;
            }
            if (name.len > 0) {
                buf_printf(out, "%s%s '%.*s'", separator, WORDS[w].text, TEXT_ARG(name));
            } else {
                buf_printf(out, "%sthe default %s", separator, WORDS[w].text);
            }
            separator = ", ";
        }
    }
}

static struct admin_entity clients_entity(const struct configs *c)
{
    struct admin_entity entity = { .n = (int32_t)c->n_types };
    for (size_t i = 0; i < c->n_types; i++) {
        entity.parts[i].type = c->types[i]->quota;
        entity.parts[i].is_any = i >= c->n_names;
        if (i < c->n_names && c->names[i].len > 0) {
            entity.parts[i].name = c->names[i];
        }
    }
    return entity;
}

/* Returns NULL after reporting a failure. */
static const struct describe_client_quotas_response *clients_read_quotas(struct kafka *k,
                                                                         const struct configs *c)
{
    const struct admin_entity of = clients_entity(c);
    const struct describe_client_quotas_response *response =
        admin_describe_client_quotas(&k->admin, &of);
    if (response != NULL && response->error != KAFKA_NONE) {
        kafka_threw(k, response->error, response->error_message);
        return NULL;
    }
    return response;
}

static void clients_describe_passwords(struct kafka *k, const struct configs *c)
{
    struct buf *out = &k->shell.out;
    const struct describe_user_scram_credentials_response *response = admin_finish(
        &k->admin, admin_begin_describe_users(&k->admin, c->names, min_u64(c->n_names, 1)));
    if (response != NULL && response->error != KAFKA_NONE) {
        kafka_threw(k, response->error, response->error_message);
        return;
    }
    for (int32_t i = 0; response != NULL && i < response->n_results; i++) {
        const struct describe_user_scram_credentials_response_result *r = &response->results[i];
        if (r->error != KAFKA_NONE) {
            continue; /* there is no such user */
        }
        buf_printf(out, "SCRAM credential configs for user-principal '%.*s' are ",
                   TEXT_ARG(r->user));
        for (int32_t m = 0; m < r->n_credential_infos; m++) {
            buf_printf(out, "%s%s=iterations=%d", m > 0 ? ", " : "",
                       r->credential_infos[m].mechanism == SASL_SCRAM_256 ? "SCRAM-SHA-256"
                                                                          : "SCRAM-SHA-512",
                       r->credential_infos[m].iterations);
        }
        buf_printf(out, "\n");
    }
}

void configs_describe_clients(struct kafka *k, const struct configs *c)
{
    struct buf *out = &k->shell.out;
    const struct describe_client_quotas_response *response = clients_read_quotas(k, c);
    for (int32_t i = 0; response != NULL && i < response->n_entries; i++) {
        buf_printf(out, "Quota configs for ");
        clients_put_entity(&response->entries[i], out);
        buf_printf(out, " are ");
        for (int32_t v = 0; v < response->entries[i].n_values; v++) {
            buf_printf(out, "%s%.*s=", v > 0 ? ", " : "",
                       TEXT_ARG(response->entries[i].values[v].key));
            clients_put_double(response->entries[i].values[v].value, out);
        }
        buf_printf(out, "\n");
    }
    bool is_user = c->n_types == 1 && strcmp(c->types[0]->quota, "user") == 0;
    if (response != NULL && is_user && (c->n_names == 0 || c->names[0].len > 0)) {
        clients_describe_passwords(k, c);
    }
}

/* ---- alter ------------------------------------------------------------------------------------*/

/* "iterations=8192,password=secret" */
static bool clients_read_password(struct kafka *k, const struct configs_pair *pair,
                                  int32_t *ret_rounds, struct text *ret_password)
{
    struct text rest = pair->value;
    int64_t rounds = SCRAM_ROUNDS_MIN;
    if (text_starts_with(rest, "iterations=")) {
        struct text first = text_cut(&rest, ',');
        text_cut(&first, '=');
        if (!text_to_i64(first, &rounds)) {
            rest = TEXT_NULL;
        }
        rounds = rounds == -1 ? SCRAM_ROUNDS_MIN : rounds;
    }
    if (!text_starts_with(rest, "password=")) {
        kafka_wrong(k,
                    "Invalid credential property %.*s: it has to be "
                    "%.*s=[iterations=8192,password=SECRET]",
                    TEXT_ARG(pair->name), TEXT_ARG(pair->name));
        return false;
    }
    if (rounds < SCRAM_ROUNDS_MIN || rounds > INT32_MAX) {
        kafka_wrong(k, "Iterations %lld is less than the minimum %d required for %.*s",
                    (long long)rounds, SCRAM_ROUNDS_MIN, TEXT_ARG(pair->name));
        return false;
    }
    text_cut(&rest, '=');
    *ret_rounds = (int32_t)rounds;
    *ret_password = rest;
    return true;
}

static bool clients_alter_passwords(struct kafka *k, const struct configs *c)
{
    struct admin_credential *changes =
        admin_items(&k->admin, c->n_removed + c->n_added, admin_credential);
    size_t n = 0;
    for (size_t i = 0; i < c->n_removed; i++) {
        changes[n++] = (struct admin_credential){ .user = c->names[0],
                                                  .mechanism = clients_mechanism(c->removed[i]),
                                                  .is_deleted = true };
    }
    for (size_t i = 0; i < c->n_added; i++) {
        struct admin_credential *added = &changes[n++];
        added->user = c->names[0];
        added->mechanism = clients_mechanism(c->added[i].name);
        if (!clients_read_password(k, &c->added[i], &added->rounds, &added->password)) {
            return false;
        }
    }
    const struct alter_user_scram_credentials_response *response =
        admin_alter_users(&k->admin, changes, n);
    for (int32_t i = 0; response != NULL && i < response->n_results; i++) {
        if (response->results[i].error != KAFKA_NONE) {
            kafka_threw(k, response->results[i].error, response->results[i].error_message);
            return false;
        }
    }
    return response != NULL;
}

static bool clients_check_removed(struct kafka *k, const struct configs *c)
{
    const struct describe_client_quotas_response *now =
        c->n_removed > 0 ? clients_read_quotas(k, c) : NULL;
    for (size_t i = 0; now != NULL && i < c->n_removed; i++) {
        bool is_there = false;
        for (int32_t v = 0; now->n_entries > 0 && v < now->entries->n_values; v++) {
            is_there = is_there || text_equal(now->entries->values[v].key, c->removed[i]);
        }
        if (!is_there) {
            kafka_wrong(k, "Invalid config(s): %.*s", TEXT_ARG(c->removed[i]));
            return false;
        }
    }
    return c->n_removed == 0 || now != NULL;
}

static bool clients_alter_quotas(struct kafka *k, const struct configs *c)
{
    const struct admin_entity of = clients_entity(c);
    size_t n = 0;
    struct alter_client_quotas_request_op *ops =
        admin_items(&k->admin, c->n_added + c->n_removed, alter_client_quotas_request_op);
    for (size_t i = 0; i < c->n_added; i++) {
        char *value = text_dup(c->added[i].value), *end;
        struct alter_client_quotas_request_op *op = &ops[n++];
        *op = (struct alter_client_quotas_request_op){ .key = c->added[i].name,
                                                       .value = strtod(value, &end) };
        bool is_number = end != value && *end == '\0' && isfinite(op->value);
        free(value);
        if (!is_number) {
            kafka_wrong(k, "Cannot parse quota configuration value for %.*s: %.*s",
                        TEXT_ARG(c->added[i].name), TEXT_ARG(c->added[i].value));
            return false;
        }
    }
    for (size_t i = 0; i < c->n_removed; i++) {
        ops[n++] = (struct alter_client_quotas_request_op){ .key = c->removed[i], .remove = true };
    }
    if (!clients_check_removed(k, c)) {
        return false;
    }
    const struct alter_client_quotas_response *response =
        admin_alter_client_quotas(&k->admin, &of, ops, n, false);
    if (response != NULL && response->n_entries > 0 && response->entries->error != KAFKA_NONE) {
        kafka_threw(k, response->entries->error, response->entries->error_message);
        return false;
    }
    return response != NULL;
}

bool configs_alter_clients(struct kafka *k, const struct configs *c)
{
    size_t n = 0; /* number of passwords */
    for (size_t i = 0; i < c->n_added; i++) {
        n += clients_mechanism(c->added[i].name) != 0;
    }
    for (size_t i = 0; i < c->n_removed; i++) {
        n += clients_mechanism(c->removed[i]) != 0;
    }
    if (n == 0) {
        return clients_alter_quotas(k, c);
    }
    if (c->n_types != 1 || strcmp(c->types[0]->quota, "user") != 0) {
        kafka_wrong(k, "Only quota configs can be added for 'clients' using --bootstrap-server.");
    } else if (c->names[0].len == 0) {
        kafka_wrong(k, "The use of --entity-default or --user-defaults is not allowed with User "
                       "SCRAM Credentials using --bootstrap-server.");
    } else if (n != c->n_added + c->n_removed) {
        kafka_wrong(k, "Cannot alter both quota and SCRAM credential configs simultaneously for "
                       "'users' using --bootstrap-server.");
    } else {
        return clients_alter_passwords(k, c);
    }
    return false;
}
