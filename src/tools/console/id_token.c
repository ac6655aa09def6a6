/* Verifies an ID token (OpenID Connect Core 1.0, 3.1.3.7 and 12.2). jwt_check() verifies the
 * signature and the times. The remaining claims tie the token to the provider, the console and the
 * login. */
#include "oidc.h"

#include <chronik/base/base64.h>
#include <chronik/sasl/jwt.h>
#include <jansson.h>

/* Returns the unverified claims, or NULL if the text is not a JSON Web Token. */
static json_t *id_token_claims(struct text token)
{
    struct buf json = { 0 };
    text_cut(&token, '.');
    json_t *claims = base64_decode_url(&json, text_cut(&token, '.')) && json.len > 0
                         ? json_loadb((char *)json.data, json.len, 0, NULL)
                         : NULL;
    buf_release(&json);
    return claims;
}

static bool id_token_claim_is(const json_t *claim, const char *value)
{
    return text_is(text_of(json_string_value(claim)), value);
}

static void id_token_put_claim(const json_t *claims, const char *name, struct buf *out)
{
    char *value = json_dumps(json_object_get(claims, name),
                             JSON_ENCODE_ANY | JSON_ENSURE_ASCII | JSON_COMPACT);
    buf_printf(out, " %s=%.*s", name, OIDC_QUOTE_MAX, value != NULL ? value : "(none)");
    free(value);
}

/* A token with several audiences must name the console as the party that it was issued to. */
static bool id_token_is_for(const json_t *claims, const char *client_id)
{
    const json_t *audience = json_object_get(claims, "aud"),
                 *party = json_object_get(claims, "azp");
    bool is_listed = id_token_claim_is(audience, client_id);
    for (size_t i = 0; i < json_array_size(audience); i++) {
        is_listed |= id_token_claim_is(json_array_get(audience, i), client_id);
    }
    return is_listed &&
           (party != NULL ? id_token_claim_is(party, client_id) : json_array_size(audience) <= 1);
}

/* The claim `binding` must have the value `expected`, which ties the token to its login. */
static bool id_token_check_claims(struct text token, const struct oidc_settings *settings,
                                  const char *binding, const char *expected, struct buf *why)
{
    json_t *claims = id_token_claims(token);
    size_t at = why->len;
    if (!id_token_claim_is(json_object_get(claims, "iss"), settings->issuer)) {
        buf_printf(why, "the token's issuer is not console.oidc.issuer:");
        id_token_put_claim(claims, "iss", why);
    } else if (!id_token_is_for(claims, settings->client_id)) {
        buf_printf(why, "the token's audience is not console.oidc.client.id:");
        id_token_put_claim(claims, "aud", why);
        id_token_put_claim(claims, "azp", why);
    } else if (!id_token_claim_is(json_object_get(claims, binding), expected)) {
        buf_printf(why, "the token's claim %s belongs to another login", binding);
    }
    json_decref(claims);
    return why->len == at;
}

bool id_token_verify(struct text token, struct text key_set, const struct oidc_settings *settings,
                     const char *nonce, int64_t now_s, struct buf *why)
{
    const struct jwt_rules rules = { .user_claim = "sub", .skew_s = settings->skew_s };
    const char *fault;
    struct jwk_set *keys = jwk_set_read(key_set, &fault);
    if (keys == NULL) {
        buf_printf(why, "the provider's key set cannot be used: %s", fault);
        return false;
    }
    struct jwt jwt;
    size_t at = why->len;
    enum jwt_result result = jwt_check(token, keys, &rules, now_s, &jwt, why);
    jwk_set_free(keys);
    if (result == JWT_KEY_UNKNOWN) {
        why->len = at; /* that sentence names a setting of the brokers */
        buf_printf(why, "the token's key is not in the provider's key set");
    }
    if (result != JWT_GOOD) {
        return false;
    }
    free(jwt.user);
    buf_release(&jwt.groups);
    return id_token_check_claims(token, settings, "nonce", nonce, why);
}

bool id_token_verify_renewed(struct text token, struct text first,
                             const struct oidc_settings *settings, struct buf *why)
{
    json_t *claims = id_token_claims(first);
    const char *subject = json_string_value(json_object_get(claims, "sub"));
    check(subject != NULL); /* id_token_verify() has demanded it */
    bool is_valid = id_token_check_claims(token, settings, "sub", subject, why);
    json_decref(claims);
    return is_valid;
}

int64_t id_token_lifetime_s(struct text token, int64_t now_s)
{
    json_t *claims = id_token_claims(token);
    double issued_s = json_number_value(json_object_get(claims, "iat"));
    double left_s = json_number_value(json_object_get(claims, "exp")) -
                    (issued_s > (double)now_s ? issued_s : (double)now_s);
    json_decref(claims);
    return left_s <= 0 ? 0 : left_s < INT32_MAX ? (int64_t)left_s : INT32_MAX;
}

void oidc_explain_refusal(const struct oidc_settings *settings, struct text token, struct buf *out)
{
    json_t *claims = id_token_claims(token);
    buf_printf(out, "The cluster refused the provider's %s token", oidc_token_name(settings));
    if (claims == NULL) {
        buf_printf(out, ", which is not a JSON Web Token. Set console.oidc.token=id, and add "
                        "console.oidc.client.id to the brokers' "
                        "sasl.oauthbearer.expected.audience.");
        return;
    }
    buf_printf(out, ", which has");
    id_token_put_claim(claims, "iss", out);
    id_token_put_claim(claims, "aud", out);
    buf_printf(out, ". Compare the brokers' sasl.oauthbearer.expected.issuer, "
                    "sasl.oauthbearer.expected.audience and chronik.oauth.required.claims. The log "
                    "of the broker has the reason.");
    json_decref(claims);
}
