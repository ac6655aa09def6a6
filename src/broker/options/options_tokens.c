/* OAUTHBEARER settings: the tokens' issuer and audience, and the location of the issuer's keys.
 *
 * The expected claims must be configured, or waived explicitly, since a shared issuer signs tokens
 * for other services too. The truststore for the address of the keys is named in the JAAS line, as
 * in Apache Kafka: OAuthBearerLoginModule required ssl.truststore.location="ca.pem"; without one,
 * the system's certificates are trusted. */
#include "internal.h"

#include <chronik/base/hex.h>
#include <chronik/http/get.h>
#include <chronik/io/crypto.h>
#include <chronik/io/forward_proxy.h>
#include <chronik/io/timer.h>
#include <chronik/io/tls_pem.h>

#define BETWEEN "oauthbearer."

static struct text token_get(const struct options *o, const struct options_listener *l,
                             enum broker_setting setting, const char **ret_name)
{
    return options_of_mechanism(o, l, BETWEEN, setting, ret_name);
}

static uint64_t token_get_ns(const struct options *o, const struct options_listener *l,
                             enum broker_setting setting)
{
    const char *name;
    int64_t ms = 0;
    text_to_i64(token_get(o, l, setting, &name), &ms);
    return min_u64((uint64_t)ms, UINT32_MAX) * NS_PER_MS; /* 50 days at most */
}

/* Returns the expected value of a claim; NULL if it is waived, or missing, which is reported. */
static const char *token_expect(struct options *o, const struct options_listener *l,
                                enum broker_setting setting, enum broker_setting waives,
                                const char *claim)
{
    const char *name, *waiver;
    struct text value = token_get(o, l, setting, &name);
    if (value.len > 0) {
        return value.data;
    }
    if (!text_is(token_get(o, l, waives, &waiver), "true")) {
        options_refuse(
            o, name,
            "listener %s offers OAUTHBEARER: set it to what the tokens for this cluster "
            "have as \"%s\", or tokens for other services are accepted too (%s=true allows that)",
            l->name, claim, waiver);
    }
    return NULL;
}

/* Saved keys must not hide a mistake in any setting that the download depends on. The result is
 * written to the disk, so the proxy's login is hashed like a SCRAM password. */
static void token_hash_source(struct issuer_config *issuer, const struct text values[TLS_SETTINGS],
                              struct text trusted)
{
    enum { ROUNDS = 4096 };
    static const enum tls_setting SETTINGS[] = { TLS_KEYSTORE_LOCATION, TLS_KEYSTORE_CHAIN,
                                                 TLS_PROTOCOLS, TLS_CIPHER_SUITES,
                                                 TLS_ENDPOINT_ALGORITHM };
    const struct forward_route *route = forward_proxy_route(issuer->proxy, issuer->place);
    struct buf salt = { 0 };
    uint8_t hash[ISSUER_SOURCE_LEN];
    buf_printf(&salt, "%s\n%s\n%.*s", issuer->place, route->host != NULL ? route->url : "",
               TEXT_ARG(trusted));
    for (size_t i = 0; i < countof(SETTINGS); i++) {
        struct text value = values[SETTINGS[i]];
        buf_printf(&salt, "\n%s%.*s", value.data != NULL ? "=" : "", TEXT_ARG(value));
    }
    crypto_pbkdf2(CRYPTO_HASH_256,
                  text_of(route->authorization != NULL ? route->authorization : "none"),
                  buf_bytes(&salt), ROUNDS, hash);
    hex_format(bytes_of(hash, sizeof hash), issuer->source);
    buf_release(&salt);
}

/* Creates the TLS client for the address of the keys. */
static void token_open_tls(struct options *o, struct issuer_config *issuer, const char *name,
                           const struct jaas *jaas)
{
    struct text values[TLS_SETTINGS];
    struct tls_problem problem;
    struct tls_pem pem;
    struct arena arena = { 0 };
    for (unsigned i = 0; i < TLS_SETTINGS; i++) {
        values[i] = jaas_option(jaas, tls_setting_name(i));
    }
    issuer->tls = tls_client(values, &problem);
    if (issuer->tls != NULL && tls_read_pem(values, issuer->tls, &arena, &pem, &problem)) {
        token_hash_source(issuer, values, pem.trusted);
    } else {
        options_refuse(o, name, "%s: %s", tls_setting_name(problem.setting), problem.text);
    }
    arena_release(&arena);
}

/* "file:///etc/keys.json", "file:/etc/keys.json" */
static struct text token_path(struct text url)
{
    struct text path = text_part(url.data + strlen("file:"), url.len - strlen("file:"));
    return text_starts_with(path, "//") ? text_part(path.data + 2, path.len - 2) : path;
}

static void token_find_keys(struct options *o, struct options_listener *l, const char *jaas_name,
                            const struct jaas *jaas)
{
    const char *name, *why;
    struct text url = token_get(o, l, SETTING_SASL_OAUTHBEARER_JWKS_ENDPOINT_URL, &name);
    if (text_starts_with(url, "https:") && https_url_is_valid(url.data)) {
        l->issuer.place = text_dup(url);
        l->issuer.proxy = o->http_proxy;
        token_open_tls(o, &l->issuer, jaas_name, jaas);
    } else if (text_starts_with(url, "file:") && text_starts_with(token_path(url), "/")) {
        l->issuer.place = text_dup(token_path(url));
        struct jwk_set *keys = issuer_read_file(l->issuer.place, &why);
        if (keys == NULL) {
            options_refuse(o, name, "%s", why);
        }
        jwk_set_free(keys);
    } else {
        options_refuse(o, name,
                       "listener %s offers OAUTHBEARER: set it to the issuer's signing keys "
                       "(JWKS), https://HOST/PATH or file:///PATH",
                       l->name);
    }
}

static const char *token_require_claims(struct options *o, const struct options_listener *l)
{
    const char *name;
    struct text list = token_get(o, l, SETTING_CHRONIK_OAUTH_REQUIRED_CLAIMS, &name);
    for (struct text rest = list; list.len > 0 && rest.data != NULL;) {
        struct text item = text_cut(&rest, ','), value = item;
        if (text_trim(text_cut(&value, '=')).len == 0 || text_trim(value).len == 0) {
            options_refuse(o, name,
                           "\"%.*s\" is not NAME=VALUE: write all claims in one line, and repeat a "
                           "name to allow several values",
                           TEXT_ARG(item));
        }
    }
    return list.len > 0 ? list.data : NULL;
}

void options_derive_tokens(struct options *o, struct options_listener *l, const char *jaas_name,
                           const struct jaas *jaas)
{
    const char *name;
    struct issuer_config *issuer = &l->issuer;
    struct jwt_rules *rules = &issuer->rules;
    rules->issuer = token_expect(o, l, SETTING_SASL_OAUTHBEARER_EXPECTED_ISSUER,
                                 SETTING_SASL_OAUTHBEARER_ALLOW_UNVERIFIED_ISSUER, "iss");
    rules->audiences = token_expect(o, l, SETTING_SASL_OAUTHBEARER_EXPECTED_AUDIENCE,
                                    SETTING_SASL_OAUTHBEARER_ALLOW_UNVERIFIED_AUDIENCE, "aud");
    rules->user_claim = token_get(o, l, SETTING_SASL_OAUTHBEARER_SUB_CLAIM_NAME, &name).data;
    struct text groups = token_get(o, l, SETTING_CHRONIK_OAUTH_GROUPS_CLAIM, &name);
    rules->groups_claim = groups.len > 0 ? groups.data : NULL;
    if (text_starts_with(groups, "$.") || text_starts_with(groups, "$[")) {
        options_refuse(o, name, "JSONPath is not supported: write groups, or realm_access.roles");
    }
    rules->required_claims = token_require_claims(o, l);
    text_to_i64(token_get(o, l, SETTING_SASL_OAUTHBEARER_CLOCK_SKEW_SECONDS, &name),
                &rules->skew_s);
    issuer->refresh_ns = token_get_ns(o, l, SETTING_SASL_OAUTHBEARER_JWKS_ENDPOINT_REFRESH_MS);
    issuer->retry_ns = token_get_ns(o, l, SETTING_SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MS);
    issuer->retry_max_ns =
        token_get_ns(o, l, SETTING_SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MAX_MS);
    token_find_keys(o, l, jaas_name, jaas);
    if (!options_encrypts(l->security)) {
        options_log(o, DIAG_WARN,
                    "listener %s: with OAUTHBEARER, others in the network can take tokens and use "
                    "them: make it SASL_SSL",
                    l->name);
    }
}
