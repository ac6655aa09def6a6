/* The issuer of the tokens for a listener with OAUTHBEARER: the rules for tokens, and the issuer's
 * public keys (JWKS). The keys come from a file or an https address, and are refreshed regularly,
 * as issuers rotate them; a failed refresh keeps the old ones.
 *
 * Source: KIP-768, and BrokerJwtValidator of Apache Kafka 4.4. */
#ifndef CHRONIK_SASL_ISSUER_H
#define CHRONIK_SASL_ISSUER_H

#include <chronik/base/diag.h>
#include <chronik/io/loop.h>
#include <chronik/sasl/jwt.h>

struct tls;

struct issuer_config {
    const struct forward_proxy *proxy;
    struct jwt_rules rules;
    char *place;                     /* of the keys: "https://…", or the path of a file */
    struct tls *tls;                 /* verifies that address; NULL: the keys are in a file */
    uint64_t refresh_ns;             /* between two reads */
    uint64_t retry_ns, retry_max_ns; /* after a failure, growing up to the maximum */
};

/* Returns true if the keys are at an address, not in a file. */
static inline bool issuer_is_remote(const struct issuer_config *config)
{
    return config->tls != NULL;
}

/* Reads the keys from a file; blocks: for the start, and for jobs. Returns NULL and the reason on
 * failure. */
struct jwk_set *issuer_read_file(const char *path, const char **ret_why);

struct issuer;

/* Begins to read the keys. `config` must outlive the issuer. */
struct issuer *issuer_new(struct loop *loop, struct diag *diag, const struct issuer_config *config);
void issuer_free(struct issuer *issuer); /* NULL is allowed */

const struct issuer_config *issuer_config(const struct issuer *issuer);

/* Returns a reference to the current keys, for a job, or NULL if none were read yet. Release it on
 * the loop. */
struct issuer_keys;
struct issuer_keys *issuer_borrow(struct issuer *issuer);
const struct jwk_set *issuer_keys_set(const struct issuer_keys *keys); /* Returns NULL for NULL. */
void issuer_return(struct issuer_keys *keys);

/* Reports a token with an unknown key id: the keys are read again, at most every ten seconds. */
void issuer_report_unknown_key(struct issuer *issuer);
bool issuer_is_reading(const struct issuer *issuer);

#endif
