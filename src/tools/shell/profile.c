/* Chooses the cluster: --bootstrap-server, else the file of --command-config or --profile, else
 * $CHRONIK_BROKERS, else $CHRONIK_PROFILE, else the current profile, else this machine. The file
 * also gives the login. Brokers that are named alone use no profile, so credentials are never sent
 * to another cluster.
 *
 * The file is that of any Kafka client, with Java's names or librdkafka's. A byte-order mark,
 * UTF-16, CRLF and names in capitals are accepted. Producer and consumer settings are ignored,
 * and profile_names.c warns of other settings without an effect. */
#include "profile.h"

#include "profile_names.h"
#include "units.h"

#include <chronik/base/encoding.h>
#include <chronik/base/properties.h>
#include <chronik/io/file.h>
#include <chronik/io/references.h>
#include <chronik/sasl/jaas.h>
#include <strings.h>

/* librdkafka's names for these settings. */
static const char *const PROFILE_RDKAFKA[TLS_SETTINGS] = {
    [TLS_KEYSTORE_KEY] = "ssl.key.pem",
    [TLS_KEYSTORE_CHAIN] = "ssl.certificate.pem",
    [TLS_TRUSTSTORE_LOCATION] = "ssl.ca.location",
    [TLS_TRUSTSTORE_CERTIFICATES] = "ssl.ca.pem",
};

/* The parsed file. */
struct profile {
    struct text bootstrap, protocol, mechanism, jaas, user, password, read_only, colour;
    struct text tls[TLS_SETTINGS];
    struct text all;     /* the file's text */
    struct text problem; /* with a reference in it; null: none */
};

static bool profile_is(struct text name, const char *wanted)
{
    return name.len == strlen(wanted) && strncasecmp(name.data, wanted, name.len) == 0;
}

struct profile_source {
    struct shell *shell;
    struct text content; /* of the file */
};

static const char *profile_environment(void *arg, const char *name)
{
    const struct profile_source *source = arg;
    return source->shell->platform->variable(name);
}

static const char *profile_provider(void *arg, const char *name)
{
    struct profile_source *source = arg;
    struct text value = profile_entry(source->shell, source->content, name).value;
    return value.data != NULL ? arena_printf(&source->shell->line, "%.*s", TEXT_ARG(value)).data
                              : NULL;
}

/* Returns true if a final line break may be a part of the setting's value: the account or the
 * keystore may have been created from the same variable or file. A client secret cannot contain a
 * line break (RFC 6749, A.2). */
static bool profile_is_password(struct text name)
{
    static const char *const ENDINGS[] = { ".password", ".user.info" };
    for (size_t i = 0; i < countof(ENDINGS); i++) {
        size_t len = strlen(ENDINGS[i]);
        if (name.len > len && profile_is(text_part(name.data + name.len - len, len), ENDINGS[i])) {
            return true;
        }
    }
    return false;
}

/* Expands the references in a setting's value; on failure `*why` has the reason. */
static struct text profile_resolve(struct shell *shell, struct text content, struct text name,
                                   struct text value, struct text *why)
{
    struct profile_source source = { shell, content };
    const struct references refs = { profile_environment, profile_provider, &source,
                                     .keeps_line_break = profile_is_password(name) };
    struct buf resolved = { 0 };
    bool ok = references_resolve(&refs, value, &resolved);
    struct text result = arena_text(&shell->line, text_part((char *)resolved.data, resolved.len));
    buf_release(&resolved);
    if (!ok) {
        *why = arena_printf(&shell->line, "%.*s: %.*s", TEXT_ARG(name), TEXT_ARG(result));
    }
    if (!ok || value.data == NULL) {
        return TEXT_NULL;
    }
    return result.data != NULL ? result : text_of("");
}

static void profile_take(struct shell *shell, struct text content, struct profile *to)
{
    const struct {
        const char *name;
        struct text *to;
    } fields[] = {
        { "bootstrap.servers", &to->bootstrap }, { "security.protocol", &to->protocol },
        { "sasl.mechanism", &to->mechanism },    { "sasl.mechanisms", &to->mechanism },
        { "sasl.jaas.config", &to->jaas },       { "sasl.username", &to->user },
        { "sasl.password", &to->password },      { "chronikctl.read.only", &to->read_only },
        { "chronikctl.colour", &to->colour },
    };
    struct properties properties = { .rest = content };
    struct text name, value;
    to->all = content;
    while (properties_next(&properties, &shell->line, &name, &value)) {
        name = text_visible(name);
        for (size_t i = 0; i < countof(fields); i++) {
            if (profile_is(name, fields[i].name)) {
                *fields[i].to =
                    profile_resolve(shell, content, name, text_visible(value), &to->problem);
            }
        }
        for (unsigned i = 0; i < TLS_SETTINGS; i++) {
            if (profile_is(name, tls_setting_name(i)) ||
                (PROFILE_RDKAFKA[i] != NULL && profile_is(name, PROFILE_RDKAFKA[i]))) {
                to->tls[i] =
                    profile_resolve(shell, content, name, text_visible(value), &to->problem);
            }
        }
    }
    if (to->bootstrap.len == 0) {
        struct text why; /* --bootstrap-server may make the list unnecessary */
        struct text list = profile_lookup(shell, content, "metadata.broker.list", &why);
        to->bootstrap = list.len > 0 ? list : to->bootstrap;
    }
}

void profile_warn_of_line_break(struct shell *shell, const char *source, struct text password)
{
    if (password.len > 0 && memchr("\r\n", password.data[password.len - 1], 2) != NULL) {
        shell_note(
            shell,
            "warning: the value of %s ends in a line break, which counts as a part of the "
            "password. To omit the line break, write the secret with printf instead of echo.",
            source);
    }
}

/* Warns of values such as ${SECRET}, which a template has left behind. */
static void profile_warn_of_placeholders(struct shell *shell, const char *path, struct text content)
{
    struct properties properties = { .rest = content };
    struct text name, value;
    while (properties_next(&properties, &shell->line, &name, &value)) {
        value = text_visible(value);
        if (text_starts_with(value, "${") && value.data[value.len - 1] == '}' &&
            memchr(value.data, ':', value.len) == NULL) {
            shell_note(shell,
                       "%s: warning: the value of %.*s is taken literally. Refer to a variable as "
                       "${env:NAME}.",
                       path, TEXT_ARG(name));
        }
    }
}

/* Fills in the login. Returns null, or the fault of the file. */
static struct text profile_find_login(struct shell *shell, struct profile *p,
                                      struct client_login *to)
{
    struct jaas jaas = { .n_options = 0 };
    struct text why;
    if (p->jaas.len > 0 && !jaas_read(p->jaas, &shell->line, &jaas, &why)) {
        return arena_printf(&shell->line, "sasl.jaas.config: %.*s", TEXT_ARG(why));
    }
    to->user = p->user.len > 0 ? p->user : jaas_option(&jaas, "username");
    to->password = p->password.len > 0 ? p->password : jaas_option(&jaas, "password");
    if (jaas_option(&jaas, "username").len > 0 &&
        !text_equal(to->user, jaas_option(&jaas, "username"))) {
        shell_note(
            shell,
            "%s: warning: the user in sasl.jaas.config is ignored, because sasl.username is set.",
            shell->file);
    }
    to->is_token = setting_is_true(jaas_option(&jaas, "tokenauth"));
    if (p->mechanism.data == NULL && text_is(jaas.module, "PlainLoginModule")) {
        p->mechanism = text_of("PLAIN");
    }
    bool names_kerberos = text_is(jaas.module, JAAS_KERBEROS) ||
                          profile_entry(shell, p->all, "sasl.kerberos.service.name").value.len > 0;
    if (p->mechanism.data == NULL && names_kerberos) {
        p->mechanism = text_of("GSSAPI"); /* the default of Kafka's clients */
    }
    if (!sasl_mechanism_find(p->mechanism, &to->mechanism)) {
        return arena_printf(&shell->line,
                            "sasl.mechanism has to be SCRAM-SHA-512, SCRAM-SHA-256, PLAIN, GSSAPI "
                            "or OAUTHBEARER, but is %s%.*s",
                            p->mechanism.len > 0 ? "" : "not set", TEXT_ARG(p->mechanism));
    }
    if (to->mechanism == SASL_OAUTHBEARER) {
        return profile_open_oauth(shell, p->all, &jaas, to);
    }
    if (to->mechanism == SASL_GSSAPI) {
        return to->password.len > 0
                   ? text_of(
                         "sasl.mechanism=GSSAPI takes a keytab or a ticket cache, not a password")
                   : profile_open_kerberos(shell, p->all, jaas, to);
    }
    profile_warn_of_line_break(shell, "sasl.password", p->password);
    if (to->user.len == 0 || to->password.len == 0) {
        return arena_printf(&shell->line,
                            "the %s is missing: set sasl.username and sasl.password, or "
                            "sasl.jaas.config=... username=\"NAME\" password=\"PASSWORD\";",
                            to->password.len == 0 ? "password" : "user");
    }
    return TEXT_NULL;
}

static struct text profile_check(struct shell *shell, struct profile *p, struct client_login *to)
{
    static const char *const PROTOCOLS[] = { "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL" };
    struct text why = p->problem;
    bool is_known = p->protocol.data == NULL;
    for (unsigned i = 0; i < countof(PROTOCOLS); i++) {
        if (profile_is(p->protocol, PROTOCOLS[i])) {
            shell->protocol = text_of(PROTOCOLS[i]);
            is_known = true;
        }
    }
    bool has_tls = text_is(shell->protocol, "SSL") || text_is(shell->protocol, "SASL_SSL");
    shell->has_login = text_starts_with(shell->protocol, "SASL_");
    memcpy(shell->trust, p->tls, sizeof shell->trust);
    if (!is_known) {
        return arena_printf(&shell->line,
                            "security.protocol=%.*s: it has to be PLAINTEXT, SSL, SASL_PLAINTEXT "
                            "or SASL_SSL",
                            TEXT_ARG(p->protocol));
    }
    if (p->read_only.len > 0 && !profile_is(p->read_only, "true") &&
        !profile_is(p->read_only, "false")) {
        return arena_printf(&shell->line, "chronikctl.read.only=%.*s: it has to be true or false",
                            TEXT_ARG(p->read_only));
    }
    if (why.data == NULL && shell->has_login && !shell->ignores_login) {
        why = profile_find_login(shell, p, to);
    }
    return why.data == NULL && has_tls ? profile_open_tls(shell, p->tls) : why;
}

/* Returns the enum profile_feature bits that the file's settings may serve. */
static unsigned profile_features(struct shell *shell, const struct client_login *login)
{
    /* The registry's client takes over the settings for TLS. */
    bool has_tls =
        shell->tls != NULL || profile_entry(shell, shell->settings, "schema.registry.url").line > 0;
    bool has_keytab = profile_entry(shell, shell->settings, "sasl.kerberos.keytab").value.len > 0;
    unsigned of_login = shell->ignores_login      ? ~(unsigned)PROFILE_TLS
                        : login->oauth != NULL    ? PROFILE_OAUTH
                        : login->kerberos == NULL ? PROFILE_PASSWORD
                        : has_keytab              ? PROFILE_KERBEROS | PROFILE_KEYTAB
                                                  : PROFILE_KERBEROS;
    return (has_tls ? PROFILE_TLS : 0) | (shell->has_login ? PROFILE_SASL | of_login : 0);
}

static int profile_load_file(struct shell *shell, const char *path, struct text *ret_content)
{
    struct buf content = { 0 };
    int error = file_load(path, PROFILE_MAX, &content);
    if (error == 0) {
        encoding_to_utf8(&content);
        *ret_content = arena_text(&shell->line, text_part((char *)content.data, content.len));
    }
    buf_release(&content);
    return error;
}

/* `content` null: the file was not read yet. */
static bool profile_load(struct shell *shell, const char *path, struct text content,
                         struct client_options *to)
{
    struct profile profile = { .bootstrap = text_of("") };
    int error = content.data == NULL ? profile_load_file(shell, path, &content) : 0;
    if (error != 0) {
        shell_fail(shell, CTL_MISCONFIGURED, "%s: %s", path, strerror(-error));
        return false;
    }
    profile_take(shell, arena_text(&shell->line, content), &profile);
    shell->has_broken_reference = false;
    shell->settings = profile.all;
    shell->file = path;
    profile_warn_of_placeholders(shell, path, profile.all);
    struct text why = profile_check(shell, &profile, &to->login);
    profile_warn_of_unused(shell, why.data == NULL ? profile_features(shell, &to->login) : ~0U);
    if (why.data != NULL && !shell->has_broken_reference) {
        shell_fail(shell, CTL_MISCONFIGURED, "%s: %s", path,
                   profile_respell(shell, arena_printf(&shell->line, "%.*s", TEXT_ARG(why)).data));
    }
    to->bootstrap = profile.bootstrap;
    shell->login = to->login;
    shell->admin->is_read_only = profile_is(profile.read_only, "true");
    shell->has_colour = shell->has_colour && !setting_is_false(profile.colour);
    return why.data == NULL && !shell->has_broken_reference;
}

struct text profile_setting(struct shell *shell, const char *name)
{
    return profile_setting_in(shell, shell->settings, name);
}

struct text profile_setting_in(struct shell *shell, struct text content, const char *name)
{
    struct text why = TEXT_NULL, value = profile_lookup(shell, content, name, &why);
    if (why.data != NULL && !shell->has_broken_reference) {
        shell->has_broken_reference = true;
        shell_fail(shell, CTL_MISCONFIGURED, "%.*s", TEXT_ARG(why));
    }
    return value;
}

struct text profile_lookup(struct shell *shell, struct text content, const char *name,
                           struct text *why)
{
    struct text value = profile_resolve(shell, content, text_of(name),
                                        profile_entry(shell, content, name).value, why);
    /* A keystore is tried both with and without the line break. */
    if (profile_is_password(text_of(name)) && strstr(name, "ssl.") == NULL) {
        profile_warn_of_line_break(shell, name, value);
    }
    return value;
}

struct profile_summary profile_summarize_content(struct shell *shell, struct text content)
{
    struct profile profile = { .bootstrap = TEXT_NULL };
    struct jaas jaas;
    struct text why;
    profile_take(shell, content, &profile);
    if (profile.user.len == 0 && profile.jaas.len > 0 &&
        jaas_read(profile.jaas, &shell->line, &jaas, &why)) {
        profile.user =
            jaas_option(&jaas, text_is(jaas.module, JAAS_KERBEROS) ? "principal" : "username");
    }
    return (struct profile_summary){ profile.bootstrap, profile.protocol, profile.user,
                                     profile.tls[TLS_TRUSTSTORE_LOCATION], content };
}

bool profile_summarize(struct shell *shell, const char *path, struct profile_summary *ret_summary)
{
    struct text content = TEXT_NULL;
    if (profile_load_file(shell, path, &content) != 0) {
        return false;
    }
    *ret_summary = profile_summarize_content(shell, content);
    return true;
}

bool profile_is_secret(struct text name)
{
    char *terminated = text_dup(name);
    bool is = strcasestr(terminated, "password") != NULL ||
              strcasestr(terminated, "auth.user.info") != NULL ||
              strcasestr(terminated, "auth.token") != NULL ||
              strcasestr(terminated, "secret") != NULL || profile_is(name, "sasl.jaas.config") ||
              profile_is(name, "ssl.keystore.key") || profile_is(name, "ssl.key.pem");
    free(terminated);
    return is;
}

/* ---- which one --------------------------------------------------------------------------------*/

static const char *profile_variable(struct shell *shell, const char *name)
{
    const char *value = shell->platform->variable(name);
    return value != NULL && value[0] != '\0' ? value : NULL;
}

const char *profile_folder(struct shell *shell)
{
    const char *config = profile_variable(shell, "XDG_CONFIG_HOME");
    const char *home = profile_variable(shell, "HOME");
    if (config == NULL && home == NULL) {
        return NULL;
    }
    return arena_printf(&shell->line, config ? "%s/chronikctl" : "%s/.config/chronikctl",
                        config ? config : home)
        .data;
}

const char *profile_path(struct shell *shell, const char *name)
{
    const char *folder = profile_folder(shell);
    if (name[0] == '\0' || name[0] == '.' || strpbrk(name, "/\\ \t\n") != NULL) {
        shell_fail(shell, CTL_USAGE,
                   "'%s' can be no name of a profile: no slashes, no blanks, and no "
                   "point in front",
                   name);
        return NULL;
    }
    if (folder == NULL) {
        shell_fail(shell, CTL_MISCONFIGURED,
                   "profiles are kept in ~/.config/chronikctl, but $HOME is "
                   "not set");
        return NULL;
    }
    return arena_printf(&shell->line, "%s/%s" PROFILE_SUFFIX, folder, name).data;
}

const char *profile_current(struct shell *shell)
{
    const char *folder = profile_folder(shell);
    struct buf content = { 0 };
    struct text name = TEXT_NULL;
    if (folder != NULL && file_load(arena_printf(&shell->line, "%s/current", folder).data,
                                    PROFILE_MAX, &content) == 0) {
        name = text_trim(text_part((char *)content.data, content.len));
    }
    const char *copy =
        name.len > 0 ? arena_printf(&shell->line, "%.*s", TEXT_ARG(name)).data : NULL;
    buf_release(&content);
    return copy;
}

/* The file that counts; NULL: none does. Returns false if it cannot be named (reported). */
static bool profile_find(struct shell *shell, const struct cluster_choice *choice, bool has_brokers,
                         const char **ret_path)
{
    const char *name = choice->profile;
    *ret_path = choice->file;
    if (*ret_path != NULL) {
        return true;
    }
    if (name == NULL && choice->brokers == NULL) {
        name = profile_variable(shell, "CHRONIK_PROFILE");
        name = name == NULL && !has_brokers ? profile_current(shell) : name;
    }
    if (name != NULL) {
        shell->profile = name;
        *ret_path = profile_path(shell, name);
    }
    return name == NULL || *ret_path != NULL;
}

bool profile_summarize_default(struct shell *shell, struct profile_summary *ret_summary)
{
    const char *variable = profile_variable(shell, "CHRONIK_BROKERS"), *path;
    struct profile_summary summary = { .bootstrap = text_of(PROFILE_BOOTSTRAP) };
    if (!profile_find(shell, &(struct cluster_choice){ 0 }, variable != NULL, &path) ||
        (path != NULL && !profile_summarize(shell, path, &summary))) {
        return false;
    }
    struct text why;
    if (variable != NULL &&
        profile_lookup(shell, summary.content, "bootstrap.servers", &why).len == 0) {
        summary.bootstrap = text_of(variable);
    }
    *ret_summary = summary;
    return true;
}

bool profile_read(struct shell *shell, const struct cluster_choice *choice,
                  struct client_options *to)
{
    const char *given = choice->brokers, *path;
    const char *variable = choice->is_foreign ? NULL : profile_variable(shell, "CHRONIK_BROKERS");
    to->bootstrap = text_of(variable != NULL ? variable : PROFILE_BOOTSTRAP);
    shell->protocol = text_of("PLAINTEXT");
    shell->origin = variable != NULL ? "$CHRONIK_BROKERS" : "the default";
    if (!profile_find(shell, choice, variable != NULL, &path) ||
        (path != NULL && !profile_load(shell, path, choice->content, to))) {
        return false;
    }
    struct text why = TEXT_NULL;
    bool names_servers = profile_lookup(shell, shell->settings, "bootstrap.servers", &why).len > 0;
    if (given != NULL) {
        to->bootstrap = text_of(given);
        shell->origin = "--bootstrap-server";
    } else if (variable != NULL && (path == NULL || !names_servers)) {
        /* Earlier releases ignored metadata.broker.list, and a command must not change clusters. */
        if (to->bootstrap.len > 0 && !text_is(to->bootstrap, variable)) {
            shell_note(
                shell,
                "%s: warning: metadata.broker.list is ignored, because $CHRONIK_BROKERS is set.",
                path);
        }
        to->bootstrap = text_of(variable);
    } else if (to->bootstrap.len == 0) {
        shell_fail(
            shell, CTL_MISCONFIGURED,
            "%s: there is no bootstrap.servers=HOST:PORT in it: add it, or --bootstrap-server "
            "HOST:PORT here",
            path);
        return false;
    } else if (path != NULL) {
        shell->origin = arena_printf(&shell->line, "%s in %s",
                                     profile_respell(shell, "bootstrap.servers"), path)
                            .data;
    }
    shell->bootstrap = to->bootstrap;
    return true;
}
