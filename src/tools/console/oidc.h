/* Single sign-on: the console as a client of an OpenID Connect provider, with the authorization
 * code flow (OpenID Connect Core 1.0, 3.1) and PKCE (RFC 7636). It runs on the console's loop.
 *
 *   oidc_begin()    gives the browser a ticket, and the provider's URL to log in at
 *   oidc_finish()   exchanges the ticket, and the code that the browser brings back, for tokens
 *   oidc_renew()    exchanges the refresh token for new tokens
 *
 * A pending login takes no memory, so a flood of logins cannot displace it: its state, nonce
 * and code verifier are MACs of the ticket. The ticket appears in no URL and is unknown to the
 * provider, which binds the login to the browser that began it. */
#ifndef CHRONIK_TOOLS_CONSOLE_OIDC_H
#define CHRONIK_TOOLS_CONSOLE_OIDC_H

#include "tools/shell/shell.h"

#include <chronik/io/crypto.h>

enum { OIDC_QUOTE_MAX = 300 }; /* bytes of the provider's text in a message */

/* ---- oidc_settings.c --------------------------------------------------------------------------*/

/* An optional setting that is missing is "". */
struct oidc_settings {
    const char *issuer, *client_id, *redirect_uri, *scope;
    const char *client_secret; /* "": the client is public */
    const char *parameters;    /* further parameters of the authorization request, URL-encoded */
    const char *logout_url;    /* replaces the provider's end_session_endpoint */
    const char *user_claim;
    bool presents_id_token; /* to the brokers, instead of the access token */
    int64_t skew_s;
    struct tls *tls; /* verifies the provider */
    const struct forward_proxy *proxy;
};

static inline const char *oidc_token_name(const struct oidc_settings *settings)
{
    return settings->presents_id_token ? "ID" : "access";
}

bool oidc_scope_has_openid(const char *scope);

/* Returns true if the profile asks for single sign-on. */
bool oidc_is_configured(struct shell *shell);

/* The result lives as long as the process. Returns false after reporting a failure. */
bool oidc_settings_read(struct shell *shell, struct oidc_settings *ret_settings);

/* ---- id_token.c -------------------------------------------------------------------------------*/

/* Verifies an ID token with the provider's key set (JWKS). Returns false after appending the
 * reason. */
bool id_token_verify(struct text token, struct text key_set, const struct oidc_settings *settings,
                     const char *nonce, int64_t now_s, struct buf *why);

/* Like id_token_verify(), for a token that replaces the verified token `first`. The signature and
 * the times are left to the brokers: a failed request for keys would lose the new refresh token. */
bool id_token_verify_renewed(struct text token, struct text first,
                             const struct oidc_settings *settings, struct buf *why);

/* Returns the time until the token expires, or 0 if the token is expired or malformed. */
int64_t id_token_lifetime_s(struct text token, int64_t now_s);

/* Appends sentences about a presented token that a broker has refused. */
void oidc_explain_refusal(const struct oidc_settings *settings, struct text token, struct buf *out);

/* ---- oidc.c -----------------------------------------------------------------------------------*/

struct oidc {
    struct loop *loop;
    struct oidc_settings settings;
    uint8_t ticket_key[CRYPTO_SHA256];
    struct json_t *provider; /* the last valid discovery document; NULL: none was read yet */
    uint64_t rediscover_ns;
};

void oidc_init(struct oidc *oidc, struct loop *loop, const struct oidc_settings *settings);

/* The tokens of a login. Each is NULL if the provider has sent none. */
struct oidc_tokens {
    char *presented; /* the access token or the ID token, for the brokers */
    char *refresh, *id;
    char *scope;       /* that the provider has granted */
    uint64_t renew_ns; /* half of the presented token's lifetime has passed */
    uint64_t end_ns;   /* too little of that lifetime is left for a query */
};

void oidc_tokens_release(struct oidc_tokens *tokens);

enum oidc_result { OIDC_DONE, OIDC_REFUSED, OIDC_UNAVAILABLE };

/* Embedded in its owner, which fills in the first two members and zeroes the others. */
struct oidc_call {
    struct oidc *oidc;
    /* Called once, never from inside the function that starts the call. A failure is delayed by a
     * second. The callback may take the tokens, and may free the call. */
    void (*done)(struct oidc_call *call);

    enum oidc_result result;
    struct buf text; /* the result of oidc_begin(), or a sentence about the failure */
    struct oidc_tokens tokens;

    /* Private. */
    struct timer delay;
    char nonce[2 * CRYPTO_SHA256 + 1];
    const struct oidc_tokens *old; /* NULL: the call is not a renewal */
    bool names_scope;
    uint64_t sent_ns;
};

/* The call's text is two lines: the ticket and the URL. */
void oidc_begin(struct oidc_call *call);

/* `form` is two NUL-terminated words: the ticket, and the query of the URL to which the provider
 * has redirected the browser. */
void oidc_finish(struct oidc_call *call, struct bytes form);

/* `old` must outlive the call. The result has a refresh token only if the provider has sent a new
 * refresh token. */
void oidc_renew(struct oidc_call *call, const struct oidc_tokens *old);

void oidc_call_release(struct oidc_call *call);

/* Appends the URL that ends the person's session at the provider, if the provider has such a URL
 * (OpenID Connect RP-Initiated Logout 1.0). */
void oidc_put_logout_url(const struct oidc *oidc, const char *id_token, struct buf *out);

#endif
