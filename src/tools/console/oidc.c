/* The requests to the identity provider (oidc.h).
 *
 * The discovery document is cached for a minute. The provider's keys are fetched for each login,
 * after the provider has accepted the code, so a new key is never missed.
 *
 * What can go wrong: the provider cannot be reached or responds with nonsense, which is
 * OIDC_UNAVAILABLE; or the provider or the console rejects the login, which is OIDC_REFUSED. */
#include "oidc.h"

#include <chronik/base/base64.h>
#include <chronik/base/hex.h>
#include <chronik/sasl/oauth.h>
#include <inttypes.h>
#include <jansson.h>

enum {
    OIDC_DOCUMENT_MAX = 1 << 20, /* bytes of a response */
    OIDC_QUERY_MAX = 16 << 10,   /* bytes of the redirect's query */
    OIDC_HINT_MAX = 4 << 10,     /* bytes; servers often allow 8 KiB for a URL and all headers */
    OIDC_MAC_TEXT = 2 * CRYPTO_SHA256 + 1,
    OIDC_TICKET_S = 600,
    OIDC_DISCOVERY_S = 60,
    OIDC_LIFETIME_MAX_S = 7 * 86400,
    OIDC_USUAL_LIFETIME_S = 300, /* of an access token for which the provider states none */
};

/* ---- calls ------------------------------------------------------------------------------------*/

static void oidc_ended(struct timer *timer)
{
    struct oidc_call *call = container_of(timer, struct oidc_call, delay);
    call->done(call);
}

static void oidc_end(struct oidc_call *call, enum oidc_result result)
{
    call->result = result;
    timer_init(&call->delay, call->oidc->loop, oidc_ended);
    timer_set_in(&call->delay, result == OIDC_DONE ? 0 : NS_PER_S);
}

#define oidc_fail(call, result, ...)                                                               \
    (buf_printf(&(call)->text, __VA_ARGS__), oidc_end(call, result))

/* Fails with an error of OAuth (RFC 6749, 4.1.2.1 and 5.2), whose description is optional. */
static void oidc_fail_with(struct oidc_call *call, enum oidc_result result, struct text code,
                           struct text description)
{
    buf_printf(&call->text, "The identity provider reports %.*s%s%.*s",
               TEXT_ARG(text_head(code, OIDC_QUOTE_MAX)), description.len > 0 ? ": " : "",
               TEXT_ARG(text_head(description, OIDC_QUOTE_MAX)));
    text_hide_controls(call->text.data, call->text.len, "");
    oidc_end(call, result);
}

static void oidc_forget(char *secret)
{
    if (secret != NULL) {
        crypto_wipe(secret, strlen(secret));
        free(secret);
    }
}

void oidc_tokens_release(struct oidc_tokens *tokens)
{
    oidc_forget(tokens->presented);
    oidc_forget(tokens->refresh);
    oidc_forget(tokens->id);
    free(tokens->scope);
    *tokens = (struct oidc_tokens){ .presented = NULL };
}

void oidc_call_release(struct oidc_call *call)
{
    oidc_tokens_release(&call->tokens);
    buf_release(&call->text);
}

static void oidc_send(const struct oidc *oidc, const char *url, const struct https_form *form,
                      https_done *done, void *arg)
{
    const struct https_options options = { .url = url,
                                           .tls = oidc->settings.tls,
                                           .proxy = oidc->settings.proxy,
                                           .form = form,
                                           .max_bytes = OIDC_DOCUMENT_MAX };
    https_send(oidc->loop, &options, done, arg);
}

void oidc_init(struct oidc *oidc, struct loop *loop, const struct oidc_settings *settings)
{
    *oidc = (struct oidc){ .loop = loop, .settings = *settings };
    loop_random(loop, oidc->ticket_key, sizeof oidc->ticket_key);
}

/* ---- documents and URLs -----------------------------------------------------------------------*/

static json_t *oidc_parse(struct text document)
{
    return document.len > 0 ? json_loadb(document.data, document.len, 0, NULL) : NULL;
}

/* Returns "" if the member is missing or not a string. */
static const char *oidc_member(const json_t *object, const char *name)
{
    const char *value = json_string_value(json_object_get(object, name));
    return value != NULL ? value : "";
}

static void oidc_put_parameter(struct buf *out, const char *name, struct text value)
{
    buf_printf(out, "&%s=", name);
    oauth_put_encoded(out, value);
}

/* Appends the URL of an endpoint that browsers visit, with the client's id as a parameter. */
static void oidc_put_endpoint(const struct oidc *oidc, const char *name, struct buf *out)
{
    const char *url = oidc_member(oidc->provider, name);
    buf_printf(out, "%s%cclient_id=", url, strchr(url, '?') != NULL ? '&' : '?');
    oauth_put_encoded(out, text_of(oidc->settings.client_id));
}

/* Returns the decoded value of a parameter of a URL's query, or null. */
static struct text oidc_parameter(struct arena *arena, struct text query, const char *name)
{
    while (query.len > 0) {
        struct text value = text_cut(&query, '&');
        if (!text_is(text_cut(&value, '='), name)) {
            continue;
        }
        char *decoded = arena_zalloc(arena, value.len + 1), *to = decoded;
        for (size_t i = 0; i < value.len; i++) {
            const char *at = value.data + i;
            if (*at == '%' && i + 2 < value.len && hex_digit(at[1]) >= 0 && hex_digit(at[2]) >= 0) {
                *to++ = (char)(16 * hex_digit(at[1]) + hex_digit(at[2]));
                i += 2;
            } else {
                *to++ = *at == '+' ? (char)' ' : *at;
            }
        }
        return text_part(decoded, (size_t)(to - decoded));
    }
    return TEXT_NULL;
}

void oidc_put_logout_url(const struct oidc *oidc, const char *id_token, struct buf *out)
{
    if (oidc->settings.logout_url[0] != '\0') {
        buf_printf(out, "%s", oidc->settings.logout_url);
    } else if (https_url_is_valid(oidc_member(oidc->provider, "end_session_endpoint"))) {
        oidc_put_endpoint(oidc, "end_session_endpoint", out);
        if (strlen(id_token) <= OIDC_HINT_MAX) {
            oidc_put_parameter(out, "id_token_hint", text_of(id_token));
        }
        oidc_put_parameter(out, "post_logout_redirect_uri", text_of(oidc->settings.redirect_uri));
    }
}

/* ---- the authorization request ----------------------------------------------------------------*/

static void oidc_derive(const struct oidc *oidc, struct text ticket, const char *purpose,
                        char ret_value[OIDC_MAC_TEXT])
{
    uint8_t mac[CRYPTO_SHA256];
    crypto_hmac(bytes_of(oidc->ticket_key, sizeof oidc->ticket_key),
                bytes_of(purpose, strlen(purpose) + 1), bytes_of(ticket.data, ticket.len), mac);
    hex_format(bytes_of(mac, sizeof mac), ret_value);
}

/* A ticket is its expiry in milliseconds since 1970, a dot, and random digits. */
static void oidc_redirect(struct oidc_call *call)
{
    const struct oidc *oidc = call->oidc;
    const struct oidc_settings *settings = &oidc->settings;
    struct buf *out = &call->text;
    char state[OIDC_MAC_TEXT], nonce[OIDC_MAC_TEXT], verifier[OIDC_MAC_TEXT];
    uint8_t random[16], challenge[CRYPTO_SHA256];
    loop_random(oidc->loop, random, sizeof random);
    buf_printf(out, "%" PRId64 ".", loop_wall_ms(oidc->loop) + OIDC_TICKET_S * INT64_C(1000));
    hex_put(bytes_of(random, sizeof random), out);
    const struct text ticket = text_part((char *)out->data, out->len);
    oidc_derive(oidc, ticket, "state", state);
    oidc_derive(oidc, ticket, "nonce", nonce);
    oidc_derive(oidc, ticket, "verifier", verifier);
    crypto_digest(CRYPTO_HASH_256, bytes_of(verifier, strlen(verifier)), challenge);

    buf_put_u8(out, '\n');
    oidc_put_endpoint(oidc, "authorization_endpoint", out);
    oidc_put_parameter(out, "redirect_uri", text_of(settings->redirect_uri));
    oidc_put_parameter(out, "scope", text_of(settings->scope));
    buf_printf(out, "&response_type=code&state=%s&nonce=%s", state, nonce);
    buf_printf(out, "&code_challenge_method=S256&code_challenge=");
    size_t at = out->len;
    base64_encode(out, bytes_of(challenge, sizeof challenge));
    for (out->len--; at < out->len; at++) { /* PKCE omits the padding, and uses base64url */
        out->data[at] = out->data[at] == '+' ? '-' : out->data[at] == '/' ? '_' : out->data[at];
    }
    if (settings->parameters[0] != '\0') {
        buf_printf(out, "&%s", settings->parameters);
    }
    oidc_end(call, OIDC_DONE);
}

static void oidc_discovered(void *arg, struct text document, const char *problem)
{
    struct oidc_call *call = arg;
    struct oidc *oidc = call->oidc;
    json_t *provider = problem == NULL ? oidc_parse(document) : NULL;
    const char *issuer = oidc_member(provider, "issuer");
    if (problem != NULL) {
        oidc_fail(call, OIDC_UNAVAILABLE, "The discovery document of %s cannot be read: %s",
                  oidc->settings.issuer, problem);
    } else if (!https_url_is_valid(issuer) ||
               !https_url_is_valid(oidc_member(provider, "authorization_endpoint")) ||
               !https_url_is_valid(oidc_member(provider, "token_endpoint")) ||
               !https_url_is_valid(oidc_member(provider, "jwks_uri"))) {
        oidc_fail(call, OIDC_UNAVAILABLE,
                  "The discovery document of %s must have https:// URLs for issuer, "
                  "authorization_endpoint, token_endpoint and jwks_uri",
                  oidc->settings.issuer);
    } else if (strcmp(issuer, oidc->settings.issuer) != 0) {
        oidc_fail(call, OIDC_UNAVAILABLE,
                  "The identity provider calls itself %.*s, which is not console.oidc.issuer",
                  OIDC_QUOTE_MAX, issuer);
    } else {
        json_decref(oidc->provider);
        oidc->provider = json_incref(provider);
        oidc->rediscover_ns = loop_now_ns(oidc->loop) + OIDC_DISCOVERY_S * NS_PER_S;
        oidc_redirect(call);
    }
    json_decref(provider);
}

void oidc_begin(struct oidc_call *call)
{
    const struct oidc *oidc = call->oidc;
    if (loop_now_ns(oidc->loop) < oidc->rediscover_ns) {
        oidc_redirect(call);
        return;
    }
    struct text base = text_of(oidc->settings.issuer);
    base.len -= base.data[base.len - 1] == '/';
    char *url = mem_sprintf("%.*s/.well-known/openid-configuration", TEXT_ARG(base));
    oidc_send(oidc, url, NULL, oidc_discovered, call);
    free(url);
}

/* ---- the token request ------------------------------------------------------------------------*/

/* Ends the call with the verdict on its ID token, and releases `why`. */
static void oidc_end_verified(struct oidc_call *call, bool is_valid, struct buf *why)
{
    if (is_valid) {
        oidc_end(call, OIDC_DONE);
    } else {
        oidc_fail(call, OIDC_REFUSED, "The console rejects the provider's ID token: %.*s",
                  (int)why->len, (char *)why->data);
    }
    buf_release(why);
}

static void oidc_keys_fetched(void *arg, struct text document, const char *problem)
{
    struct oidc_call *call = arg;
    const struct oidc *oidc = call->oidc;
    struct buf why = { 0 };
    if (problem != NULL) {
        oidc_fail(call, OIDC_UNAVAILABLE, "The identity provider's keys cannot be read: %s",
                  problem);
        return;
    }
    bool is_valid = id_token_verify(text_of(call->tokens.id), document, &oidc->settings,
                                    call->nonce, loop_wall_ms(oidc->loop) / 1000, &why);
    oidc_end_verified(call, is_valid, &why);
}

/* Returns a copy of the member, or NULL. */
static char *oidc_copy_token(const json_t *response, const char *name)
{
    const char *token = oidc_member(response, name);
    return token[0] != '\0' ? mem_strdup(token) : NULL;
}

/* expires_in describes only the access token. Some providers write it as a string. */
static int64_t oidc_lifetime_s(const struct oidc *oidc, const json_t *response)
{
    if (oidc->settings.presents_id_token) {
        return id_token_lifetime_s(text_of(oidc_member(response, "id_token")),
                                   loop_wall_ms(oidc->loop) / 1000);
    }
    int64_t lifetime_s = (int64_t)json_integer_value(json_object_get(response, "expires_in"));
    (void)text_to_i64(text_of(oidc_member(response, "expires_in")), &lifetime_s);
    return lifetime_s > 0 ? lifetime_s : OIDC_USUAL_LIFETIME_S;
}

static void oidc_request_renewal(struct oidc_call *call, bool names_scope);

static void oidc_tokens_received(void *arg, struct text document, const char *problem)
{
    struct oidc_call *call = arg;
    const struct oidc *oidc = call->oidc;
    json_t *response = oidc_parse(document);
    const char *error = oidc_member(response, "error");
    bool is_login = call->old == NULL, presents_id = oidc->settings.presents_id_token;
    uint64_t lifetime_ns =
        (uint64_t)min_i64(oidc_lifetime_s(oidc, response), OIDC_LIFETIME_MAX_S) * NS_PER_S;
    oidc_tokens_release(&call->tokens);
    call->tokens = (struct oidc_tokens){
        .presented = oidc_copy_token(response, presents_id ? "id_token" : "access_token"),
        .refresh = oidc_copy_token(response, "refresh_token"),
        .id = oidc_copy_token(response, "id_token"),
        .scope = oidc_copy_token(response, "scope"),
        .renew_ns = call->sent_ns + lifetime_ns / 2,
        .end_ns = call->sent_ns + lifetime_ns / 10 * 9,
    };
    if (call->names_scope &&
        (strcmp(error, "invalid_scope") == 0 || strcmp(error, "invalid_request") == 0)) {
        oidc_request_renewal(call, false);
    } else if (error[0] != '\0') {
        oidc_fail_with(call, oauth_error_is_final(text_of(error)) ? OIDC_REFUSED : OIDC_UNAVAILABLE,
                       text_of(error), text_of(oidc_member(response, "error_description")));
    } else if (problem != NULL) {
        oidc_fail(call, OIDC_UNAVAILABLE, "The identity provider's token endpoint fails: %s",
                  problem);
    } else if (!is_login && lifetime_ns == 0 && oidc_member(response, "access_token")[0] != '\0') {
        oidc_fail(call, OIDC_REFUSED,
                  "The identity provider has not renewed the ID token, which console.oidc.token=id "
                  "needs");
    } else if (call->tokens.presented == NULL || (is_login && call->tokens.id == NULL)) {
        oidc_fail(call, OIDC_UNAVAILABLE, "The identity provider's response lacks the %s token",
                  call->tokens.presented == NULL ? oidc_token_name(&oidc->settings) : "ID");
    } else if (is_login) {
        oidc_send(oidc, oidc_member(oidc->provider, "jwks_uri"), NULL, oidc_keys_fetched, call);
    } else {
        struct buf why = { 0 };
        bool is_valid =
            !presents_id || id_token_verify_renewed(text_of(call->tokens.id),
                                                    text_of(call->old->id), &oidc->settings, &why);
        oidc_end_verified(call, is_valid, &why);
    }
    json_decref(response);
}

/* Returns true if the provider takes a client's secret by HTTP Basic, which is the default. */
static bool oidc_takes_basic(const json_t *provider)
{
    const json_t *methods = json_object_get(provider, "token_endpoint_auth_methods_supported");
    bool takes = json_array_size(methods) == 0;
    for (size_t i = 0; i < json_array_size(methods); i++) {
        takes |=
            text_is(text_of(json_string_value(json_array_get(methods, i))), "client_secret_basic");
    }
    return takes;
}

/* Adds the client's credentials (RFC 6749, 2.3.1) to the grant in `body`, which it releases. */
static void oidc_request_tokens(struct oidc_call *call, struct buf *body)
{
    const struct oidc *oidc = call->oidc;
    struct text id = text_of(oidc->settings.client_id);
    struct text secret = text_of(oidc->settings.client_secret);
    struct buf pair = { 0 }, basic = { 0 };
    check(oidc->provider != NULL); /* a valid ticket or token has come from it */
    if (secret.len > 0 && oidc_takes_basic(oidc->provider)) {
        oauth_put_encoded(&pair, id);
        buf_put_u8(&pair, ':');
        oauth_put_encoded(&pair, secret);
        buf_printf(&basic, "Basic ");
        base64_encode(&basic, buf_bytes(&pair));
    } else {
        oidc_put_parameter(body, "client_id", id);
        if (secret.len > 0) {
            oidc_put_parameter(body, "client_secret", secret);
        }
    }
    const struct https_form form = { .authorization = text_part((char *)basic.data, basic.len),
                                     .body = text_part((char *)body->data, body->len) };
    call->sent_ns = loop_now_ns(oidc->loop);
    oidc_send(oidc, oidc_member(oidc->provider, "token_endpoint"), &form, oidc_tokens_received,
              call);
    crypto_wipe_buf(&pair);
    crypto_wipe_buf(&basic);
    crypto_wipe_buf(body);
}

/* Returns NULL, or the reason why the redirect does not answer the ticket's request. The parameter
 * "iss" is from RFC 9207. */
static const char *oidc_redirect_fault(const struct oidc *oidc, struct text ticket,
                                       struct text state, struct text issuer)
{
    char expected[OIDC_MAC_TEXT];
    int64_t end_ms;
    oidc_derive(oidc, ticket, "state", expected);
    if (state.len != strlen(expected) || !crypto_equal(state.data, expected, state.len)) {
        return "The login's state does not match: the login began in another tab or browser, or "
               "before the console restarted";
    }
    if (!text_to_i64(text_cut(&ticket, '.'), &end_ms) || loop_wall_ms(oidc->loop) >= end_ms) {
        return "The login has taken more than ten minutes";
    }
    bool names_issuer = json_is_true(
        json_object_get(oidc->provider, "authorization_response_iss_parameter_supported"));
    if ((issuer.data != NULL || names_issuer) && !text_is(issuer, oidc->settings.issuer)) {
        return "The response comes from an issuer other than console.oidc.issuer";
    }
    return NULL;
}

void oidc_finish(struct oidc_call *call, struct bytes form)
{
    const struct oidc *oidc = call->oidc;
    struct text rest = text_part((const char *)form.data, min_u64(form.len, OIDC_QUERY_MAX));
    struct text ticket = text_cut(&rest, '\0'), query = text_cut(&rest, '\0');
    struct arena arena = { 0 };
    struct text error = oidc_parameter(&arena, query, "error");
    const char *fault = oidc_redirect_fault(oidc, ticket, oidc_parameter(&arena, query, "state"),
                                            oidc_parameter(&arena, query, "iss"));
    if (fault != NULL) {
        oidc_fail(call, OIDC_REFUSED, "%s", fault);
    } else if (error.len > 0) {
        oidc_fail_with(call, OIDC_REFUSED, error,
                       oidc_parameter(&arena, query, "error_description"));
    } else {
        char verifier[OIDC_MAC_TEXT];
        struct buf body = { 0 };
        oidc_derive(oidc, ticket, "nonce", call->nonce);
        oidc_derive(oidc, ticket, "verifier", verifier);
        buf_printf(&body, "grant_type=authorization_code&code_verifier=%s", verifier);
        oidc_put_parameter(&body, "code", oidc_parameter(&arena, query, "code"));
        oidc_put_parameter(&body, "redirect_uri", text_of(oidc->settings.redirect_uri));
        oidc_request_tokens(call, &body);
    }
    arena_release(&arena);
}

/* The scope is optional (RFC 6749, 6), but Entra ID needs it. A provider that objects to the scope
 * is asked again without it. A granted scope may omit "openid", which requests the ID token. */
static void oidc_request_renewal(struct oidc_call *call, bool names_scope)
{
    const struct oidc_settings *settings = &call->oidc->settings;
    const char *scope = call->old->scope != NULL ? call->old->scope : settings->scope;
    struct buf body = { 0 };
    call->names_scope = names_scope;
    buf_printf(&body, "grant_type=refresh_token");
    oidc_put_parameter(&body, "refresh_token", text_of(call->old->refresh));
    if (names_scope) {
        oidc_put_parameter(&body, "scope", text_of(scope));
        if (settings->presents_id_token && !oidc_scope_has_openid(scope)) {
            oauth_put_encoded(&body, text_of(" openid"));
        }
    }
    oidc_request_tokens(call, &body);
}

void oidc_renew(struct oidc_call *call, const struct oidc_tokens *old)
{
    call->old = old;
    oidc_request_renewal(call, true);
}
