/* The TLS settings of listeners, and problems with their keys.
 *
 * "listener.name.NAME.ssl.…" applies to one listener and overrides "ssl.…". The files are read
 * here, so that --check-config finds every error that a start would. If no keystore is set, the
 * cluster issues the certificate (broker/cluster_ca.c). */
#include "internal.h"

#include <chronik/io/tls.h>
#include <stdio.h>

/* Returns the listener that an ssl.… setting is for, usually in lower case; null if it is for
 * all. */
static struct text listener_of(const char *setting)
{
    static const char PREFIX[] = "listener.name.";
    struct text rest = text_of(setting);
    if (config_of_listener(rest) == NULL ||
        !text_starts_with(text_of(config_of_listener(rest)->name), "ssl.")) {
        return TEXT_NULL;
    }
    rest = text_part(setting + strlen(PREFIX), rest.len - strlen(PREFIX));
    return text_cut(&rest, '.');
}

/* Returns the name under which the setting applies to the listener: its own, or the general one. */
static const char *name_for(const struct options *o, const struct options_listener *l,
                            const char *setting)
{
    for (size_t i = 0; i < o->settings.n; i++) {
        const char *name = o->settings.items[i].name;
        struct text listener = listener_of(name);
        if (listener.data != NULL && options_same_name(listener, text_of(l->name)) &&
            strcmp(config_of_listener(text_of(name))->name, setting) == 0) {
            return name;
        }
    }
    return setting;
}

bool options_requires_certificate(const struct options *o, const struct options_listener *l)
{
    const char *name = name_for(o, l, tls_setting_name(TLS_CLIENT_AUTH));
    return l->security == IMAGE_SSL &&
           options_same_name(text_of(config_set_get(&o->settings, text_of(name))),
                             text_of("required"));
}

/* SASL clients need no certificate, so on SASL_SSL the general ssl.client.auth is ignored, as in
 * Apache Kafka. */
static void waive_certificates(struct options *o, const struct options_listener *l,
                               const char *name, struct text *value)
{
    if (l->security != IMAGE_SASL_SSL || listener_of(name).data != NULL) {
        return;
    }
    if (!text_is(*value, "none")) {
        options_complain(
            o, DIAG_WARN, name,
            "clients of listener %s log in, and need no certificate: to ask for both set "
            "listener.name.%s.%s",
            l->name, l->name, name);
    }
    *value = text_of("none");
}

static void read_tls(struct options *o, struct options_listener *l)
{
    const char *names[TLS_SETTINGS];
    struct text values[TLS_SETTINGS];
    struct tls_problem problem;
    for (unsigned i = 0; i < TLS_SETTINGS; i++) {
        names[i] = name_for(o, l, tls_setting_name(i));

        const char *value = config_set_get(&o->settings, text_of(names[i]));
        const struct config_def *def = config_find(CONFIG_BROKER, text_of(names[i]));
        values[i] = text_of(value != NULL ? value : def != NULL ? def->value : NULL);
    }
    waive_certificates(o, l, names[TLS_CLIENT_AUTH], &values[TLS_CLIENT_AUTH]);

    /* SASL clients get their principal from the login, so the mapping rules are ignored too. */
    if (l->security == IMAGE_SASL_SSL) {
        const char *name = names[TLS_PRINCIPAL_RULES];
        if (listener_of(name).data != NULL) {
            options_complain(o, DIAG_WARN, name,
                             "clients of listener %s log in by SASL, which gives the principal: "
                             "the mapping rules change nothing",
                             l->name);
        }
        values[TLS_PRINCIPAL_RULES] = TEXT_NULL;
    }
    l->tls = tls_server(values, &problem);
    if (l->tls == NULL) {
        options_refuse(o, names[problem.setting], "%s", problem.text);
        return;
    }
    if (config_list_has(values[TLS_PROTOCOLS], "TLSv1.1") ||
        config_list_has(values[TLS_PROTOCOLS], "TLSv1")) {
        options_complain(o, DIAG_WARN, names[TLS_PROTOCOLS],
                         "versions before TLSv1.2 are not supported, and are ignored");
    }
    if (tls_names_keystore(values)) {
        struct buf notes = { 0 };
        tls_examine(l->tls, l->advertised_host, &notes);
        struct text rest = text_part((char *)notes.data, notes.len);
        while (rest.len > 0) {
            struct text note = text_cut(&rest, '\n');
            options_log(o, DIAG_WARN, "listener %s: %.*s", l->name, TEXT_ARG(note));
        }
        buf_release(&notes);
    } else {
        l->tls_values = mem_dup(values, sizeof values);
    }
}

/* ---- settings that would have no effect -------------------------------------------------------*/

/* Ignoring this class could admit clients that the operator means to keep out. */
static void refuse_engine_factory(struct options *o)
{
    static const char NAME[] = "ssl.engine.factory.class";
    for (size_t i = 0; i < o->foreign.n; i++) {
        const char *name = o->foreign.items[i].name;
        size_t len = strlen(name), n = sizeof NAME - 1;
        if (len >= n && strcmp(name + len - n, NAME) == 0 && o->foreign.items[i].value[0] != '\0') {
            options_refuse(
                o, name,
                "classes cannot be loaded: remove the line, and set ssl.keystore.location");
        }
    }
}

static const struct options_listener *find_secure(const struct options *o, struct text name)
{
    for (unsigned i = 0; i < o->n_listeners; i++) {
        const struct options_listener *l = &o->listeners[i];
        if (options_encrypts(l->security) &&
            (name.data == NULL || options_same_name(name, text_of(l->name)))) {
            return l;
        }
    }
    return NULL;
}

/* Warns of keys that no listener uses; its name may be misspelt, or it may be missing. */
static void warn_unused_keystores(struct options *o)
{
    for (size_t i = 0; i < o->settings.n; i++) {
        const char *name = o->settings.items[i].name;
        struct text listener = listener_of(name);
        if (text_starts_with(text_of(name), "ssl.keystore.") && find_secure(o, TEXT_NULL) == NULL) {
            options_complain(o, DIAG_WARN, name,
                             "no listener speaks SSL, and clients are not encrypted: add "
                             "SSL://HOST:PORT to `listeners`");
            return;
        }
        if (listener.data != NULL && find_secure(o, listener) == NULL &&
            !options_is_for_nodes(o, listener)) {
            options_complain(o, DIAG_WARN, name,
                             "there is no SSL or SASL_SSL listener for clients with the name %.*s",
                             TEXT_ARG(listener));
        }
    }
}

void options_derive_tls(struct options *o)
{
    refuse_engine_factory(o);
    warn_unused_keystores(o);
    for (unsigned i = 0; i < o->n_listeners; i++) {
        if (options_encrypts(o->listeners[i].security)) {
            read_tls(o, &o->listeners[i]);
        }
    }
}
