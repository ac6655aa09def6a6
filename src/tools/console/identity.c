/* Builds a visitor's connection from a list of harmless settings, instead of removing the secrets
 * from the profile. So a setting that chronikctl learns later cannot reach a visitor. */
#include "identity.h"

#include "tools/shell/profile.h"
#include "tools/shell/profile_proxy.h"

#include <chronik/base/base64.h>
#include <chronik/base/json.h>
#include <chronik/base/map.h>
#include <chronik/base/properties.h>
#include <chronik/io/crypto.h>
#include <chronik/io/tls_pem.h>
#include <chronik/sasl/oauth.h>
#include <ctype.h>

enum { IDENTITY_USER_MAX = 256, IDENTITY_SECRET_MAX = 16 << 10 }; /* bytes */

/* ---- the profile ------------------------------------------------------------------------------*/

/* Reads the truststore of the settings as PEM text, which is null if there is no truststore. */
static bool public_profile_read_trusted(struct shell *shell, const struct text all[TLS_SETTINGS],
                                        struct text *ret_trusted)
{
    const struct text store[TLS_SETTINGS] = {
        [TLS_TRUSTSTORE_LOCATION] = all[TLS_TRUSTSTORE_LOCATION],
        [TLS_TRUSTSTORE_CERTIFICATES] = all[TLS_TRUSTSTORE_CERTIFICATES],
        [TLS_TRUSTSTORE_PASSWORD] = all[TLS_TRUSTSTORE_PASSWORD],
    };
    struct tls_pem pem;
    struct tls_problem problem;
    if (!tls_read_pem(store, NULL, &shell->line, &pem, &problem)) {
        shell_fail(shell, CTL_MISCONFIGURED, "%s: %s", tls_setting_name(problem.setting),
                   problem.text);
        return false;
    }
    *ret_trusted = pem.trusted;
    return true;
}

static bool public_profile_read_registry(struct shell *shell, struct public_profile *profile)
{
    struct text tls[TLS_SETTINGS], trusted, url = profile_setting(shell, "schema.registry.url");
    struct text source = profile_setting(shell, "schema.registry.basic.auth.credentials.source");
    struct text proxy = profile_setting(shell, "chronik.http.proxy");
    struct buf settings = { 0 };
    for (unsigned i = 0; i < TLS_SETTINGS; i++) {
        tls[i] = profile_setting(
            shell, arena_printf(&shell->line, "schema.registry.%s", tls_setting_name(i)).data);
    }
    if (!public_profile_read_trusted(shell, tls, &trusted) || profile_proxy(shell) == NULL) {
        return false;
    }
    if (source.len == 0) {
        source = profile_setting(shell, "basic.auth.credentials.source");
    }
    profile->registry_inherits_login = text_is(source, "SASL_INHERIT");
    properties_put(&settings, "basic.auth.credentials.source",
                   text_of(profile->registry_inherits_login ? "SASL_INHERIT" : "URL"));
    if (url.len > 0) {
        properties_put(&settings, "schema.registry.url", url);
    }
    if (proxy.len > 0) {
        properties_put(&settings, "chronik.http.proxy", proxy);
    }
    if (trusted.len > 0) {
        properties_put(&settings, "schema.registry.ssl.truststore.certificates", trusted);
    }
    profile->registry = arena_text(&shell->line, text_part((char *)settings.data, settings.len));
    buf_release(&settings);
    return true;
}

bool public_profile_read(struct shell *shell, struct public_profile *ret_profile)
{
    struct public_profile profile = {
        .bootstrap = shell->bootstrap,
        .protocol = shell->protocol,
        .trust = { [TLS_PROTOCOLS] = shell->trust[TLS_PROTOCOLS],
                   [TLS_CIPHER_SUITES] = shell->trust[TLS_CIPHER_SUITES],
                   [TLS_ENDPOINT_ALGORITHM] = shell->trust[TLS_ENDPOINT_ALGORITHM] },
        .mechanism = SASL_SCRAM_512,
        .has_tls = shell->tls != NULL,
        .is_read_only = shell->admin->is_read_only,
        .timeout_ms = shell->timeout_ms,
    };
    if (!sasl_mechanism_find(profile_setting(shell, "sasl.mechanism"), &profile.mechanism)) {
        sasl_mechanism_find(profile_setting(shell, "sasl.mechanisms"), &profile.mechanism);
    }
    if (!public_profile_read_trusted(shell, shell->trust,
                                     &profile.trust[TLS_TRUSTSTORE_CERTIFICATES]) ||
        !public_profile_read_registry(shell, &profile)) {
        return false;
    }
    *ret_profile = profile;
    return true;
}

/* ---- credentials ------------------------------------------------------------------------------*/

/* Returns true for the characters of RFC 6750, 2.1. Such a token cannot add a line to an HTTP
 * request, or a reference such as ${file:...} to the settings. */
static bool identity_is_bearer(struct text token)
{
    for (size_t i = 0; i < token.len; i++) {
        if (!isalnum((unsigned char)token.data[i]) && strchr("-._~+/=", token.data[i]) == NULL) {
            return false;
        }
    }
    return true;
}

/* Returns the subject of a JWT, for display and for the limits of a user. The broker verifies the
 * token, and decides on the principal. Each token without a subject counts as a user. */
static char *identity_subject(struct text token, const char *claim)
{
    struct buf claims = { 0 }, scratch = { 0 };
    struct text subject = TEXT_NULL;
    uint32_t digest = (uint32_t)hash_bytes(0, token.data, token.len);
    text_cut(&token, '.');
    if (base64_decode_url(&claims, text_cut(&token, '.')) && claims.len > 0) {
        struct json_scan scan = { .at = (char *)claims.data,
                                  .end = (char *)claims.data + claims.len,
                                  .unescaped = &scratch };
        buf_reserve(&scratch, claims.len);
        subject = json_scan_find(&scan, text_of(claim));
    }
    char *name = subject.len > 0 ? text_dup(text_head(subject, IDENTITY_USER_MAX))
                                 : mem_sprintf("OAuth token %08x", digest);
    buf_release(&claims);
    buf_release(&scratch);
    return name;
}

static void identity_forget_secret(struct identity *identity)
{
    if (identity->secret != NULL) {
        crypto_wipe(identity->secret, strlen(identity->secret));
    }
    free(identity->secret);
}

bool identity_set_token(struct identity *identity, struct text token, const char *user_claim)
{
    if (token.len > IDENTITY_SECRET_MAX || !identity_is_bearer(token)) {
        return false;
    }
    if (identity->user == NULL) {
        identity->user = identity_subject(token, user_claim);
    }
    identity_forget_secret(identity);
    identity->secret = text_dup(token);
    identity->mechanism = SASL_OAUTHBEARER;
    identity->n_tokens++;
    return true;
}

const char *identity_parse(struct bytes form, struct identity *ret_identity)
{
    struct text rest = text_part((const char *)form.data, form.len), method = text_cut(&rest, '\0');
    struct text user = text_cut(&rest, '\0'), secret = text_cut(&rest, '\0');
    struct identity identity = { .is_token = text_starts_with(method, "TOKEN-SCRAM-") };
    if (identity.is_token) {
        text_cut(&method, '-');
    }
    if (!sasl_mechanism_find(method, &identity.mechanism) || identity.mechanism == SASL_GSSAPI) {
        return "Log in with a password, a delegation token or an OAuth token.";
    }
    bool is_oauth = identity.mechanism == SASL_OAUTHBEARER;
    if (secret.len == 0 || (user.len == 0 && !is_oauth) || rest.len > 0) {
        return "A login consists of a method, a user name and a password.";
    }
    if (user.len > IDENTITY_USER_MAX || secret.len > IDENTITY_SECRET_MAX) {
        return "A user name can have at most 256 bytes, and a password or a token 16 KiB.";
    }
    if (!is_oauth) {
        identity.user = text_dup(user);
        identity.secret = text_dup(secret);
    } else if (!identity_set_token(&identity, secret, "sub")) {
        return "This is not an access token. Paste the token without quotes or the word Bearer.";
    }
    identity.is_pasted = is_oauth;
    *ret_identity = identity;
    return NULL;
}

struct identity identity_copy(const struct identity *identity)
{
    struct identity copy = *identity;
    if (identity->user != NULL) {
        copy.user = mem_strdup(identity->user);
        copy.secret = mem_strdup(identity->secret);
    }
    return copy;
}

void identity_release(struct identity *identity)
{
    identity_forget_secret(identity);
    free(identity->user);
}

/* ---- connections ------------------------------------------------------------------------------*/

static void identity_set_login(const struct identity *identity, bool serves_registry,
                               struct shell *shell)
{
    struct client_login *login = &shell->login;
    shell->has_login = true;
    login->user = arena_text(&shell->line, text_of(identity->user));
    login->mechanism = identity->mechanism;
    login->is_token = identity->is_token;
    if (identity->mechanism != SASL_OAUTHBEARER) {
        login->password = arena_text(&shell->line, text_of(identity->secret));
        return;
    }
    login->oauth = oauth_new_fixed(text_of(identity->secret));
    if (serves_registry && identity->is_pasted) { /* else only the cluster's own registry gets it */
        shell->settings = arena_printf(&shell->line, "%.*sbearer.auth.token=%s\n",
                                       TEXT_ARG(shell->settings), identity->secret);
    }
}

bool identity_connect(const struct identity *identity, const struct public_profile *profile,
                      struct shell *shell)
{
    struct tls_problem problem;
    check(shell->is_visitor && !tls_names_keystore(profile->trust));
    shell->bootstrap = profile->bootstrap;
    shell->protocol = profile->protocol;
    shell->settings = arena_text(&shell->line, profile->registry);
    shell->timeout_ms = profile->timeout_ms;
    shell->admin->is_read_only = profile->is_read_only;
    memcpy(shell->trust, profile->trust, sizeof shell->trust);
    if (identity->user != NULL) {
        identity_set_login(identity, profile->registry_inherits_login, shell);
    }
    /* Threads cannot share a context, whose reference count is not atomic. */
    shell->tls = profile->has_tls ? tls_client(profile->trust, &problem) : NULL;
    const struct client_options options = {
        .name = ADMIN_CLIENT_NAME,
        .bootstrap = shell->bootstrap,
        .login = shell->login,
        .tls = shell->tls,
        .timeout_ms = shell->timeout_ms,
    };
    return (shell->tls != NULL || !profile->has_tls) && admin_connect(shell->admin, &options) == 0;
}

void identity_disconnect(struct shell *shell)
{
    admin_disconnect(shell->admin);
    crypto_wipe((char *)shell->settings.data, shell->settings.len);
    if (shell->login.password.len > 0) {
        crypto_wipe((char *)shell->login.password.data, shell->login.password.len);
    }
}
