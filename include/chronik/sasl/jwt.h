/* Tokens of OAUTHBEARER: JSON Web Tokens that an issuer has signed (RFC 7519), and the keys that it
 * publishes to verify them (RFC 7517).
 *
 *     HEADER.CLAIMS.SIGNATURE      each in base64; the algorithm; audience, subject and
 *                                  expiry
 *
 * Unsigned tokens are refused, and so are those signed with a shared secret (HMAC). */
#ifndef CHRONIK_SASL_JWT_H
#define CHRONIK_SASL_JWT_H

#include <chronik/base/bytes.h>
#include <chronik/base/text.h>

enum { JWT_MAX = 16 * 1024 }; /* bytes */
enum { JWT_GROUPS_MAX = 1000 };

/* Public keys of an issuer. Immutable. */
struct jwk_set;

/* Parses a key set. Keys that do not sign, or use an unknown algorithm, are skipped. Returns NULL,
 * and the reason in `*ret_why`, if none is left: JWK_SET_UNUSABLE for a well-formed set. */
extern const char JWK_SET_UNUSABLE[];
struct jwk_set *jwk_set_read(struct text json, const char **ret_why);
void jwk_set_free(struct jwk_set *set); /* NULL is allowed */

/* The rules for accepting a token. */
struct jwt_rules {
    const char *issuer;       /* "iss"; NULL: any */
    const char *audiences;    /* accepted values of "aud", separated by commas; NULL: any */
    const char *user_claim;   /* the claim with the user's name: "sub" */
    const char *groups_claim; /* a name, or a path such as "realm_access.roles"; NULL: none */
    /* NAME=VALUE, separated by commas; NULL: none. Each name needs one of its values. */
    const char *required_claims;
    int64_t skew_s; /* allowed difference between clocks */
};

enum jwt_result {
    JWT_GOOD,
    JWT_BAD,
    JWT_KEY_UNKNOWN, /* the issuer may have published a new key */
};

/* The user a token stands for, and its expiry in seconds since 1970. The caller frees the user
 * and releases the groups. */
struct jwt {
    char *user;
    int64_t ends_s;
    struct buf groups; /* sorted by bytes, and separated by NUL bytes */
};

/* Verifies a token at that time. If it is refused, appends a sentence that says why. Takes up to
 * two milliseconds; thread-safe. */
enum jwt_result jwt_check(struct text token, const struct jwk_set *keys,
                          const struct jwt_rules *rules, int64_t now_s, struct jwt *ret_jwt,
                          struct buf *why);

#endif
