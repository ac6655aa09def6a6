/* Derives from the settings what the daemon needs before it serves. */
#include "internal.h"

#include <chronik/io/cidr.h>
#include <chronik/base/encoding.h>
#include <chronik/io/file.h>
#include <chronik/io/process.h>
#include <chronik/meta/leader_racks.h>
#include <chronik/meta/topic_policy.h>

#include <stdio.h>

static void derive_node_id(struct options *o)
{
    static const char *const NAMES[] = { "node.id", "broker.id" };
    for (unsigned i = 0; i < countof(NAMES); i++) {
        const char *value = config_set_get(&o->settings, text_of(NAMES[i]));
        int64_t id;
        if (value == NULL || !text_to_i64(text_of(value), &id) || id < 0) {
            continue;
        }
        if (o->node_id >= 0 && o->node_id != id) {
            options_refuse(o, NAMES[i], "node.id says %d: they mean the same, keep one",
                           (int)o->node_id);
        }
        o->node_id = (int32_t)id;
    }
}

/* "info", "info,raft=debug" */
static void derive_log_levels(struct options *o)
{
    struct text rest = options_get(o, SETTING_CHRONIK_LOG_LEVEL);
    while (rest.data != NULL) {
        struct text level_text = text_trim(text_cut(&rest, ',')), module_text = TEXT_NULL;
        enum diag_level level;
        enum diag_module module;
        if (level_text.len > 0 && memchr(level_text.data, '=', level_text.len) != NULL) {
            module_text = text_cut(&level_text, '=');
        }
        if (!diag_parse_level(level_text, &level)) {
            options_refuse(o, "chronik.log.level", "a level is error, warn, info or debug");
        } else if (module_text.data == NULL) {
            memset(o->log_levels, level, sizeof o->log_levels);
        } else if (diag_parse_module(module_text, &module)) {
            o->log_levels[module] = level;
        } else {
            options_refuse(o, "chronik.log.level", "there is no module %.*s",
                           TEXT_ARG(module_text));
        }
    }
}

static void derive_admin(struct options *o)
{
    struct text listener = options_get(o, SETTING_CHRONIK_ADMIN_LISTENER), host;
    o->admin_default = !options_is_set(o, SETTING_CHRONIK_ADMIN_LISTENER);
    if (listener.len == 0) {
        return;
    }
    if (text_to_host_port(listener, &host, &o->admin_port)) {
        o->admin_host = text_dup(host);
    } else {
        options_refuse(o, "chronik.admin.listener", "it must be host:port, or empty for none");
    }
}

enum { SECRET_BYTES_MAX = 64 << 10 };

/* Loads the secret from the data directory, if no setting gives one. */
static void load_stored_secret(struct options *o)
{
    char *path = mem_sprintf("%s/%s", o->data_dir, SECRET_FILE);
    struct buf content = { 0 };
    if (o->secret == NULL && file_load(path, SECRET_BYTES_MAX, &content) == 0 && content.len > 0) {
        o->secret = text_dup(text_trim(text_part((char *)content.data, content.len)));
    }
    buf_release(&content);
    free(path);
}

/* Returns the secret from the file, or else from the setting; NULL if neither is set. */
static char *read_secret(struct options *o, enum broker_setting setting,
                         enum broker_setting file_setting)
{
    const char *name = config_broker_setting(file_setting)->name;
    struct text secret = options_get(o, setting), path = options_get(o, file_setting);
    struct buf content = { 0 };
    if (path.len > 0) {
        char *file = text_dup(path);
        int error = file_load(file, SECRET_BYTES_MAX, &content);
        if (error != 0) {
            struct buf hint = { 0 };
            process_explain_access(file, error, &hint);
            options_refuse(o, name, "cannot read it: %s%.*s", strerror(-error), (int)hint.len,
                           (char *)hint.data);
            buf_release(&hint);
        }
        struct text rest = text_part((char *)content.data, content.len);
        secret = text_trim(text_cut(&rest, '\n'));
        /* A first line that can be a secret counts byte by byte: keys are derived from it. */
        if (text_visible(secret).len == 0 || encoding_begins_as_utf16(buf_bytes(&content)) ||
            memchr(secret.data, '\0', secret.len) != NULL) {
            secret = encoding_first_line(&content);
        }
        if (error == 0 && secret.len == 0) {
            options_refuse(o, name, "it is empty");
        } else if (secret.len > 0 && memchr(secret.data, '\0', secret.len) != NULL) {
            options_refuse(o, name, "it is not text: write one with openssl rand -hex 16");
        }
        free(file);
    }
    char *copy = secret.len > 0 ? text_dup(secret) : NULL;
    buf_release(&content);
    return copy;
}

static void derive_secrets(struct options *o)
{
    enum { GUESSED_BELOW = 16 }; /* bytes */
    o->secret = read_secret(o, SETTING_CHRONIK_CLUSTER_SECRET, SETTING_CHRONIK_CLUSTER_SECRET_FILE);
    o->previous_secret = read_secret(o, SETTING_CHRONIK_CLUSTER_SECRET_PREVIOUS,
                                     SETTING_CHRONIK_CLUSTER_SECRET_PREVIOUS_FILE);
    load_stored_secret(o);
    if (text_starts_with(text_of(o->secret), UTF8_MARK) && o->previous_secret == NULL) {
        o->previous_secret = mem_strdup(o->secret + strlen(UTF8_MARK));
        options_log(o, DIAG_WARN,
                    "the cluster secret begins with a byte-order mark; nodes that have it without "
                    "the mark are accepted, but have another restore key: give all the same file");
    }
    if (o->secret != NULL && strlen(o->secret) < GUESSED_BELOW) {
        options_log(o, DIAG_WARN,
                    "the cluster secret has %zu characters: any host that reaches the port for "
                    "nodes can guess it; take 32 random ones (openssl rand -hex 16)",
                    strlen(o->secret));
    }
    if (o->secret == NULL && o->previous_secret != NULL && !options_failed(o)) {
        options_refuse(o, "chronik.cluster.secret.previous",
                       "there is no new one: set chronik.cluster.secret, too");
    }
}

/* Settings that chronikd cannot honour, and that are unsafe to ignore. */
#define OLD_QUOTA                                                                                  \
    "quotas are kept in the metadata, and a file has no say in them: remove the line, and give "   \
    "the running cluster one for all users (chronikctl quota alter --user '*')"
static const struct {
    const char *name, *why;
} GUARDS[] = {
    { "alter.config.policy.class.name", "classes cannot be loaded, and every change of a setting "
                                        "would be allowed: replace the line with the settings "
                                        "chronik.topic.policy.*" },
    { "chronik.authority",
      "the cluster makes it, and a file has no say in it: remove the line; keys "
      "of your own belong into ssl.keystore.location" },
    { "chronik.duty", "it is kept in the metadata, and a file has no say in it: remove the line, "
                      "and ask the running cluster (chronikctl cordon, drain, uncordon)" },
    { "chronik.voter", "it is kept in the metadata, and a file has no say in it: remove the line, "
                       "and ask the running cluster (chronikctl config alter --broker)" },
    { "client.quota.callback.class", "classes cannot be loaded, and no client would be slowed "
                                     "down: remove the line" },
    { "create.topic.policy.class.name",
      "classes cannot be loaded, and every topic would be allowed: replace the line with the "
      "settings chronik.topic.policy.*" },
    { "max.connections.per.ip.overrides", "one limit holds for all addresses: use "
                                          "max.connections.per.ip" },
    { "quota.consumer.default", OLD_QUOTA },
    { "quota.producer.default", OLD_QUOTA },
};

/* Returns false for a value that turns a protection off, or names what chronikd does anyway. */
static bool value_asks_for_protection(const char *value)
{
    static const char *const HARMLESS[] = {
        "",       "false",
        "none",   "KRAFT_ACL",
        "ZK_ACL", "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
    };
    for (unsigned i = 0; i < countof(HARMLESS); i++) {
        if (options_same_name(text_of(value), text_of(HARMLESS[i]))) {
            return false;
        }
    }
    return true;
}

/* Settings that keep clients or topics out. An unknown name is taken for such a setting if it or
 * the nearest known name begins with `prefix`, or if it contains `part`. */
static const struct guard_setting {
    const char *prefix, *part;
    const char *subject;  /* what the setting keeps out */
    const char *advice;   /* unless the nearest name has the prefix; NULL: `prefix` */
    bool is_switch;       /* only "required" and "true" turn the setting on */
    const char *words[3]; /* a name with all these words, in any order and case, is alike too */
} GUARD_SETTINGS[] = {
    { "ssl.client.auth", "client.auth", .subject = "clients", .is_switch = true },
    { "authorizer.class.name", "authorizer.class", .subject = "clients" },
    { "chronik.oauth.groups.claim", "chronik.oauth.group", .subject = "clients" },
    { "chronik.oauth.required.claims", "chronik.oauth.require", .subject = "clients",
      .words = { "oauth", "requir", "claim" } },
    { "chronik.oauth.required.claims", .subject = "clients",
      .words = { "chronik.", "requir", "claim" } },
    { "chronik.oauth.required.claims", .subject = "clients",
      .words = { "chronik.oauth", "claims" } },
    { TOPIC_POLICY_PREFIX, .subject = "topics", .advice = "a rule that the topic policy has" },
};

static bool guard_has_words(const struct guard_setting *guard, struct text name)
{
    char *terminated = text_dup(name);
    bool has = guard->words[0] != NULL;
    for (size_t i = 0; i < countof(guard->words) && guard->words[i] != NULL; i++) {
        has = has && strcasestr(terminated, guard->words[i]) != NULL;
    }
    free(terminated);
    return has;
}

bool options_refuse_unknown_guard(struct options *o, const char *where, struct text name,
                                  struct text value)
{
    struct text nearest = text_of(config_suggest(name));
    bool is_on =
        options_same_name(value, text_of("required")) || options_same_name(value, text_of("true"));
    for (size_t i = 0; i < countof(GUARD_SETTINGS) && value.len > 0; i++) {
        const struct guard_setting *guard = &GUARD_SETTINGS[i];
        bool is_near = text_starts_with(nearest, guard->prefix);
        bool is_alike = text_starts_with(name, guard->prefix) || guard_has_words(guard, name) ||
                        (guard->part != NULL && options_contains(name, guard->part));
        if ((is_near || is_alike) && (is_on || !guard->is_switch)) {
            const char *advice = guard->advice != NULL ? guard->advice : guard->prefix;
            options_log(o, DIAG_ERROR,
                        "%s: unknown setting %.*s, and ignoring it could admit unwanted %s: set "
                        "%s instead, or remove the line",
                        where, TEXT_ARG(name), guard->subject, is_near ? nearest.data : advice);
            return true;
        }
    }
    return false;
}

static void refuse_unprotected(struct options *o)
{
    for (unsigned i = 0; i < countof(GUARDS); i++) {
        const char *name = GUARDS[i].name;
        const struct config_def *def = config_find(CONFIG_BROKER, text_of(name));
        struct text value =
            def != NULL ? options_get(o, config_broker_key(def)) : options_foreign(o, name);
        const char *usual = def != NULL && def->value != NULL ? def->value : "";
        if (value.len > 0 && !text_is(value, usual)) {
            options_refuse(o, name, "%s", GUARDS[i].why);
        }
    }
    for (size_t i = 0; i < o->foreign.n; i++) {
        const char *name = o->foreign.items[i].name;
        const char *why = config_missing_protection(text_of(name));
        if (why != NULL && value_asks_for_protection(o->foreign.items[i].value)) {
            /* The value may be a key, and is not shown. */
            options_log(o, DIAG_ERROR, "%s: %s: %s", options_origin(o, name), name, why);
        }
        /* "listener.name.external.max.connections" */
        if (text_starts_with(text_of(name), "listener.name.") &&
            strstr(name, ".max.connection") != NULL) {
            options_refuse(o, name,
                           "limits hold for all listeners together: use max.connections "
                           "and max.connections.per.ip");
        }
    }
}

static void derive_proxies(struct options *o)
{
    for (unsigned i = 0; i < o->n_listeners; i++) {
        struct options_listener *l = &o->listeners[i];
        const char *name;
        l->proxy_networks = options_of_listener(o, l, "", SETTING_CHRONIK_PROXY_NETWORKS, &name);
        if (!cidr_is_list(l->proxy_networks)) {
            options_refuse(o, name, "expected ranges such as 10.1.0.0/24");
            return;
        }
    }
}

static void derive_http_proxy(struct options *o)
{
    const struct forward_proxy_source source = { options_get(o, SETTING_CHRONIK_HTTP_PROXY),
                                                 FORWARD_PROXY_SETTING, process_variable };
    const char *why;
    o->http_proxy = forward_proxy_read(&source, &o->http_proxy_arena, &why);
    if (o->http_proxy == NULL) {
        options_refuse(o, source.name, "%s", why);
    }
}

void options_derive(struct options *o, const struct options_source *source)
{
    o->hostname = mem_strdup(source->hostname);
    derive_node_id(o);
    options_derive_directories(o, source->env);

    options_default_cluster_id(o, source->env);
    struct text id = options_get(o, SETTING_CLUSTER_ID);
    if (id.len >= 64) {
        options_refuse(o, "cluster.id", "it is longer than 63 characters");
    }
    o->cluster_id = text_dup(id);

    derive_log_levels(o);
    struct text io = options_get(o, SETTING_CHRONIK_IO);
    o->io = text_is(io, "uring") ? LOOP_URING : text_is(io, "threads") ? LOOP_THREADS : LOOP_AUTO;
    o->log_json = text_is(options_get(o, SETTING_CHRONIK_LOG_FORMAT), "json");
    derive_admin(o);
    options_take_kraft_voters(o);
    derive_secrets(o);
    options_derive_endpoints(o, source->hostname);
    refuse_unprotected(o);
    options_check_cluster(o, source);
    options_check_kraft_log(o);
    options_derive_tls(o);
    derive_http_proxy(o);
    options_derive_logins(o);
    options_derive_bitnami(o, source->env);
    options_check_rules(o);
    options_check_remote(o);
    derive_proxies(o);

    if (!leader_racks_are_valid(options_get(o, SETTING_CHRONIK_LEADER_RACKS))) {
        options_refuse(o, LEADER_RACKS_CONFIG,
                       "give at most %d rack names and %d bytes, as in zone-a+zone-b,zone-c",
                       LEADER_RACKS_MAX, LEADER_RACKS_LEN_MAX);
    }
    struct text networks = options_get(o, SETTING_CHRONIK_MIRROR_NETWORKS);
    if (!text_is(networks, "none") && !cidr_is_list(networks)) {
        options_refuse(o, "chronik.mirror.networks",
                       "expected ranges such as 10.1.0.0/16, or none");
    }
}
