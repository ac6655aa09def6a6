/* Reads the settings for single sign-on from the console's profile. */
#include "oidc.h"

#include "tools/shell/profile_proxy.h"

#include <chronik/http/get.h>
#include <strings.h>

#define OIDC_PREFIX "console.oidc."

static const char *oidc_setting(struct shell *shell, const char *name, const char *fallback)
{
    struct text value = profile_setting(shell, name);
    return value.len > 0 ? arena_printf(&shell->line, "%.*s", TEXT_ARG(value)).data : fallback;
}

bool oidc_is_configured(struct shell *shell)
{
    return profile_setting(shell, OIDC_PREFIX "issuer").len > 0 ||
           profile_setting(shell, OIDC_PREFIX "client.id").len > 0;
}

bool oidc_scope_has_openid(const char *scope)
{
    for (struct text rest = text_of(scope); rest.len > 0;) {
        if (text_is(text_cut(&rest, ' '), "openid")) {
            return true;
        }
    }
    return false;
}

/* The page's URLs are relative, so its path must end in a slash. */
static bool oidc_is_page_url(const char *url)
{
    if (!http_url_is_valid(url) || strpbrk(url, "?#") != NULL) {
        return false;
    }
    const char *slash = strrchr(strstr(url, "//") + 2, '/');
    return slash == NULL || slash[1] == '\0';
}

/* Returns NULL, or the fault. */
static const char *oidc_settings_fault(struct shell *shell, const struct oidc_settings *settings)
{
    const char *url = arena_printf(&shell->line, "https://host/?%s", settings->parameters).data;
    if (!shell->has_login) {
        return "single sign-on needs a listener with OAUTHBEARER: set security.protocol=SASL_SSL";
    }
    if (!https_url_is_valid(settings->issuer) || strpbrk(settings->issuer, "?#") != NULL) {
        return OIDC_PREFIX "issuer must be the provider's https:// URL, as in its tokens";
    }
    if (settings->client_id[0] == '\0') {
        return OIDC_PREFIX "client.id is missing: register the console with the provider";
    }
    if (!oidc_is_page_url(settings->redirect_uri)) {
        return OIDC_PREFIX "redirect.uri must be the URL at which browsers open the console, with "
                           "a final slash, as in https://tools.example.com/kafka/";
    }
    if (settings->logout_url[0] != '\0' && !https_url_is_valid(settings->logout_url)) {
        return OIDC_PREFIX "logout.url must be an https:// URL";
    }
    if (!oidc_scope_has_openid(settings->scope)) {
        return OIDC_PREFIX "scope must include openid; separate the scopes by spaces";
    }
    if (!https_url_is_valid(url) || strchr(url, '#') != NULL) {
        return OIDC_PREFIX "parameters must be URL-encoded, as in audience=kafka&prompt=consent";
    }
    if (settings->skew_s < 0 || settings->skew_s > INT32_MAX) {
        return "sasl.oauthbearer.clock.skew.seconds must be a number of seconds";
    }
    return NULL;
}

bool oidc_settings_read(struct shell *shell, struct oidc_settings *ret_settings)
{
    struct oidc_settings settings = {
        .issuer = oidc_setting(shell, OIDC_PREFIX "issuer", ""),
        .client_id = oidc_setting(shell, OIDC_PREFIX "client.id", ""),
        .client_secret = oidc_setting(shell, OIDC_PREFIX "client.secret", ""),
        .redirect_uri = oidc_setting(shell, OIDC_PREFIX "redirect.uri", ""),
        .scope = oidc_setting(shell, OIDC_PREFIX "scope", "openid"),
        .parameters = oidc_setting(shell, OIDC_PREFIX "parameters", ""),
        .logout_url = oidc_setting(shell, OIDC_PREFIX "logout.url", ""),
        .user_claim = oidc_setting(shell, "sasl.oauthbearer.sub.claim.name", "sub"),
    };
    const char *skew = oidc_setting(shell, "sasl.oauthbearer.clock.skew.seconds", "30");
    if (!text_to_i64(text_of(skew), &settings.skew_s)) {
        settings.skew_s = -1;
    }
    const char *token = oidc_setting(shell, OIDC_PREFIX "token", "access");
    settings.presents_id_token = strcasecmp(token, "id") == 0;
    const char *fault = settings.presents_id_token || strcasecmp(token, "access") == 0
                            ? oidc_settings_fault(shell, &settings)
                            : OIDC_PREFIX "token must be access or id";
    if (fault != NULL) {
        shell_fail(shell, CTL_MISCONFIGURED, "%s", fault);
        return false;
    }
    settings.proxy = profile_proxy(shell);
    if (settings.proxy == NULL) {
        return false;
    }
    struct text tls[TLS_SETTINGS];
    struct tls_problem problem;
    for (unsigned i = 0; i < TLS_SETTINGS; i++) {
        tls[i] = profile_setting(
            shell, arena_printf(&shell->line, OIDC_PREFIX "%s", tls_setting_name(i)).data);
    }
    settings.tls = tls_client(tls, &problem);
    if (settings.tls == NULL) {
        shell_fail(shell, CTL_MISCONFIGURED, OIDC_PREFIX "%s: %s",
                   tls_setting_name(problem.setting), problem.text);
        return false;
    }
    *ret_settings = settings;
    return true;
}
