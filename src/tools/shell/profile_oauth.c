/* The OAUTHBEARER login of a profile, with the property names of Java's client or of librdkafka. */
#include "profile_proxy.h"
#include "units.h"

#include <chronik/io/crypto.h>
#include <chronik/io/tls_pem.h>
#include <chronik/sasl/oauth.h>

#define OAUTH_PREFIX "sasl.oauthbearer."

struct oauth_profile {
    struct shell *shell;
    struct text content;
    const struct jaas *jaas;
};

/* Returns the setting, or `fallback` if the setting is missing or empty. */
static struct text oauth_profile_get(const struct oauth_profile *p, const char *name,
                                     struct text fallback)
{
    struct text value = profile_setting_in(p->shell, p->content, name);
    return value.len > 0 ? value : fallback;
}

/* Returns the client's id or secret, in the form that the Authorization header needs. */
static struct text oauth_profile_credential(const struct oauth_profile *p, const char *java,
                                            const char *rdkafka, const char *option)
{
    struct text value =
        oauth_profile_get(p, java, oauth_profile_get(p, rdkafka, jaas_option(p->jaas, option)));
    if (setting_is_true(oauth_profile_get(p, OAUTH_PREFIX "header.urlencode", TEXT_NULL))) {
        struct buf encoded = { 0 };
        oauth_put_encoded(&encoded, value);
        value = arena_text(&p->shell->line, text_part((char *)encoded.data, encoded.len));
        crypto_wipe_buf(&encoded);
    }
    return value;
}

static struct text oauth_profile_extensions(const struct oauth_profile *p)
{
    struct text all = oauth_profile_get(p, OAUTH_PREFIX "extensions", TEXT_NULL);
    for (size_t i = 0; i < p->jaas->n_options; i++) {
        struct text name = p->jaas->options[i].name;
        if (text_is(text_cut(&name, '_'), "extension")) {
            all = arena_printf(&p->shell->line, "%.*s%s%.*s=%.*s", TEXT_ARG(all),
                               all.len > 0 ? "," : "", TEXT_ARG(name),
                               TEXT_ARG(p->jaas->options[i].value));
        }
    }
    return all;
}

/* Reads the authorities of the token endpoint. Returns null, or the fault. */
static struct text oauth_profile_trust(const struct oauth_profile *p, struct text *ret_trusted)
{
    struct text values[TLS_SETTINGS];
    struct text *location = &values[TLS_TRUSTSTORE_LOCATION],
                *text = &values[TLS_TRUSTSTORE_CERTIFICATES];
    struct tls_pem pem = { .key = TEXT_NULL };
    struct tls_problem problem;
    for (unsigned i = 0; i < TLS_SETTINGS; i++) {
        values[i] = jaas_option(p->jaas, tls_setting_name(i));
    }
    *location = oauth_profile_get(p, "https.ca.location", *location);
    *text = oauth_profile_get(p, "https.ca.pem", *text);
    if (location->len + text->len == 0) {
        return TEXT_NULL;
    }
    struct tls *tls = tls_client(values, &problem);
    bool ok = tls != NULL && tls_read_pem(values, tls, &p->shell->line, &pem, &problem);
    tls_unref(tls);
    if (!ok) {
        return arena_printf(&p->shell->line, "%s of the token endpoint: %s",
                            tls_setting_name(problem.setting), problem.text);
    }
    *ret_trusted = pem.trusted;
    return TEXT_NULL;
}

struct text profile_open_oauth(struct shell *shell, struct text content, const struct jaas *jaas,
                               struct client_login *to)
{
    const struct oauth_profile p = { shell, content, jaas };
    struct text url = oauth_profile_get(&p, OAUTH_PREFIX "token.endpoint.url", text_of(""));
    struct oauth_options options = {
        .url = arena_printf(&shell->line, "%.*s", TEXT_ARG(url)).data,
        .client_id = oauth_profile_credential(&p, OAUTH_PREFIX "client.credentials.client.id",
                                              OAUTH_PREFIX "client.id", "clientId"),
        .client_secret =
            oauth_profile_credential(&p, OAUTH_PREFIX "client.credentials.client.secret",
                                     OAUTH_PREFIX "client.secret", "clientSecret"),
        .scope = oauth_profile_get(&p, OAUTH_PREFIX "scope", jaas_option(jaas, "scope")),
        .extensions = oauth_profile_extensions(&p),
    };
    bool is_file = oauth_url_path(options.url) != NULL;
    if (!is_file && !http_url_is_valid(options.url)) {
        return text_of("OAUTHBEARER needs " OAUTH_PREFIX
                       "token.endpoint.url: an https:// or http:// URL, or file:PATH");
    }
    if (!is_file && (options.client_id.len == 0 || options.client_secret.len == 0)) {
        return text_of("the token endpoint needs " OAUTH_PREFIX
                       "client.credentials.client.id and " OAUTH_PREFIX
                       "client.credentials.client.secret");
    }
    if (!oauth_extensions_are_valid(options.extensions)) {
        return text_of(
            "a SASL extension needs a name of letters other than auth, and a value without commas");
    }
    struct text why = oauth_profile_trust(&p, &options.trusted);
    options.proxy = profile_proxy_in(shell, content, &why);
    if (why.data == NULL) {
        to->user = options.client_id.len > 0 ? options.client_id : text_of("");
        to->password = TEXT_NULL;
        to->oauth = oauth_new(&options);
    }
    return why;
}
