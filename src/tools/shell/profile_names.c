/* The names in a client's file: which settings for addresses, TLS and logins have an effect, and
 * how librdkafka spells them. Any other setting of these kinds gets a warning, so the settings of
 * newer clients and misspelled names need no list. */
#include "profile_names.h"

#include <chronik/base/properties.h>
#include <chronik/base/encoding.h>
#include <strings.h>

#define OAUTH_SETTING "sasl.oauthbearer."
#define OAUTH_PACKAGE "org.apache.kafka.common.security.oauthbearer."

static const char *const PROFILE_PREFIXES[] = {
    "broker.address.", "client.dns.", "enable.sasl.", "enable.ssl.", "https.",
    "plugin.library.", "sasl.",       "security.",    "ssl.",
};

/* "NAME=VALUE" stands for a setting of which only that value describes what chronikctl does. */
static const struct {
    enum profile_feature feature;
    const char *condition; /* completes "has no effect" */
    const char *names;     /* separated by spaces */
} PROFILE_SETTINGS[] = {
    { PROFILE_ANY, NULL,
      "security.protocol broker.address.family=any client.dns.lookup=use_all_dns_ips "
      "enable.sasl.oauthbearer.unsecure.jwt=false sasl.oauthbearer.sub.claim.name "
      "sasl.oauthbearer.clock.skew.seconds" },
    { PROFILE_TLS, "unless security.protocol is SSL or SASL_SSL",
      "ssl.keystore.location ssl.keystore.key ssl.keystore.certificate.chain ssl.keystore.password "
      "ssl.keystore.type ssl.key.password ssl.truststore.location ssl.truststore.certificates "
      "ssl.truststore.password ssl.truststore.type ssl.protocol ssl.enabled.protocols "
      "ssl.cipher.suites ssl.endpoint.identification.algorithm ssl.key.location ssl.key.pem "
      "ssl.certificate.location ssl.certificate.pem ssl.ca.location ssl.ca.pem "
      "enable.ssl.certificate.verification=true" },
    { PROFILE_SASL, "unless security.protocol is SASL_SSL or SASL_PLAINTEXT",
      "sasl.mechanism sasl.mechanisms sasl.jaas.config" },
    { PROFILE_PASSWORD, "without a login by PLAIN or SCRAM", "sasl.username sasl.password" },
    { PROFILE_KERBEROS, "without a login by GSSAPI",
      "sasl.kerberos.service.name sasl.kerberos.keytab" },
    { PROFILE_KEYTAB, "without GSSAPI and sasl.kerberos.keytab", "sasl.kerberos.principal" },
    { PROFILE_OAUTH, "without a login by OAUTHBEARER",
      "sasl.oauthbearer.token.endpoint.url sasl.oauthbearer.client.id "
      "sasl.oauthbearer.client.secret sasl.oauthbearer.client.credentials.client.id "
      "sasl.oauthbearer.client.credentials.client.secret sasl.oauthbearer.scope "
      "sasl.oauthbearer.extensions sasl.oauthbearer.header.urlencode sasl.oauthbearer.method=oidc "
      "sasl.oauthbearer.grant.type=client_credentials https.ca.location https.ca.pem "
      "sasl.oauthbearer.jwt.retriever.class=" OAUTH_PACKAGE "ClientCredentialsJwtRetriever "
      "sasl.login.callback.handler.class=" OAUTH_PACKAGE "OAuthBearerLoginCallbackHandler "
      "sasl.login.callback.handler.class=" OAUTH_PACKAGE
      "secured.OAuthBearerLoginCallbackHandler" },
};

/* If a file has both names, `other` is ignored, unless the later line counts. The first row of a
 * usual name has its usual spelling in librdkafka. */
static const struct {
    const char *usual, *other;
    bool later_counts;
} PROFILE_SYNONYMS[] = {
    { "bootstrap.servers", "metadata.broker.list", false },
    { "sasl.mechanism", "sasl.mechanisms", true },
    { "ssl.truststore.location", "ssl.ca.location", true },
    { "ssl.truststore.certificates", "ssl.ca.pem", true },
    { "ssl.keystore.location", "ssl.key.location", false },
    { "ssl.keystore.location", "ssl.certificate.location", false },
    { "ssl.keystore.key", "ssl.key.location", false },
    { "ssl.keystore.key", "ssl.key.pem", true },
    { "ssl.keystore.certificate.chain", "ssl.certificate.location", false },
    { "ssl.keystore.certificate.chain", "ssl.certificate.pem", true },
    { "ssl.key.pem", "ssl.key.location", false },
    { "ssl.certificate.pem", "ssl.certificate.location", false },
    { OAUTH_SETTING "client.credentials.client.id", OAUTH_SETTING "client.id", false },
    { OAUTH_SETTING "client.credentials.client.secret", OAUTH_SETTING "client.secret", false },
};

static bool profile_names_equal(struct text a, struct text b)
{
    return a.len == b.len && (a.len == 0 || strncasecmp(a.data, b.data, a.len) == 0);
}

struct profile_entry profile_entry(struct shell *shell, struct text content, const char *name)
{
    struct properties properties = { .rest = content };
    struct profile_entry found = { .line = 0 };
    struct text key, value;
    while (properties_next(&properties, &shell->admin->arena, &key, &value)) {
        if (profile_names_equal(text_visible(key), text_of(name))) {
            found =
                (struct profile_entry){ text_visible(key), text_visible(value), properties.line };
        }
    }
    return found;
}

bool profile_is_for_connections(struct text name)
{
    for (size_t i = 0; i < countof(PROFILE_PREFIXES); i++) {
        struct text prefix = text_of(PROFILE_PREFIXES[i]);
        if (profile_names_equal(text_head(name, prefix.len), prefix)) {
            return true;
        }
    }
    return false;
}

/* ---- warnings ---------------------------------------------------------------------------------*/

static void profile_warn_of_setting(struct shell *shell, struct profile_entry entry,
                                    unsigned features)
{
    bool is_known = false;
    for (size_t i = 0; i < countof(PROFILE_SETTINGS); i++) {
        for (struct text rest = text_of(PROFILE_SETTINGS[i].names); rest.data != NULL;) {
            struct text value = text_cut(&rest, ' ');
            if (!profile_names_equal(text_cut(&value, '='), entry.name)) {
                continue;
            }
            is_known = true;
            if (value.data != NULL && !profile_names_equal(value, entry.value)) {
                continue;
            }
            if ((PROFILE_SETTINGS[i].feature & ~features) != 0) {
                shell_note(shell, "%s:%u: warning: %.*s has no effect %s.", shell->file, entry.line,
                           TEXT_ARG(entry.name), PROFILE_SETTINGS[i].condition);
            }
            return;
        }
    }
    /* The value of an unknown setting may be a secret. */
    shell_note(shell, "%s:%u: warning: %.*s%s%.*s is not supported, and is ignored.", shell->file,
               entry.line, TEXT_ARG(entry.name), is_known ? "=" : "",
               is_known ? (int)entry.value.len : 0, entry.value.data);
}

void profile_warn_of_unused(struct shell *shell, unsigned features)
{
    struct properties properties = { .rest = shell->settings };
    struct text name, value;
    while (properties_next(&properties, &shell->admin->arena, &name, &value)) {
        const struct profile_entry entry = { text_visible(name), text_visible(value),
                                             properties.line };
        if (entry.value.len > 0 && profile_is_for_connections(entry.name)) {
            profile_warn_of_setting(shell, entry, features);
        }
    }
    for (size_t i = 0; i < countof(PROFILE_SYNONYMS); i++) {
        struct profile_entry a = profile_entry(shell, shell->settings, PROFILE_SYNONYMS[i].usual),
                             b = profile_entry(shell, shell->settings, PROFILE_SYNONYMS[i].other);
        bool b_counts = PROFILE_SYNONYMS[i].later_counts && b.line > a.line;
        if (a.value.len > 0 && b.value.len > 0 && !text_equal(a.value, b.value)) {
            shell_note(shell, "%s:%u: warning: %.*s is ignored, because %.*s is set.", shell->file,
                       (b_counts ? a : b).line, TEXT_ARG((b_counts ? a : b).name),
                       TEXT_ARG((b_counts ? b : a).name));
        }
    }
}

/* ---- spelling ---------------------------------------------------------------------------------*/

static struct text profile_spell(struct shell *shell, struct text name)
{
    struct text usual_there = TEXT_NULL;
    bool is_rdkafka = profile_entry(shell, shell->settings, "sasl.username").line > 0;
    for (size_t i = 0; i < countof(PROFILE_SYNONYMS); i++) {
        struct profile_entry other =
            profile_entry(shell, shell->settings, PROFILE_SYNONYMS[i].other);
        is_rdkafka |= other.line > 0;
        if (!text_is(name, PROFILE_SYNONYMS[i].usual)) {
            continue;
        }
        struct profile_entry usual =
            profile_entry(shell, shell->settings, PROFILE_SYNONYMS[i].usual);
        bool other_counts = PROFILE_SYNONYMS[i].later_counts && other.line > usual.line;
        if (usual.value.len + other.value.len > 0) {
            return usual.value.len > 0 && !other_counts ? usual.name : other.name;
        }
        usual_there = usual_there.data != NULL ? usual_there : text_of(PROFILE_SYNONYMS[i].other);
    }
    return is_rdkafka && text_starts_with(usual_there, "ssl.") ? usual_there : name;
}

const char *profile_respell(struct shell *shell, const char *message)
{
    struct buf out = { 0 };
    while (*message != '\0') {
        size_t len = strspn(message, "abcdefghijklmnopqrstuvwxyz.");
        len = len > 1 ? len - (message[len - 1] == '.') : 1;
        struct text word = text_part(message, len);
        word = len > 1 && memchr(message, '.', len) != NULL ? profile_spell(shell, word) : word;
        buf_put(&out, word.data, word.len);
        message += len;
    }
    const char *result =
        arena_printf(&shell->admin->arena, "%.*s", (int)out.len, (char *)out.data).data;
    buf_release(&out);
    return result;
}
