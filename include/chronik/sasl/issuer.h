/* The issuer of the tokens for a listener with OAUTHBEARER: the rules for tokens, and the issuer's
 * public keys (JWKS). The keys come from a file or an https address, and are refreshed regularly,
 * as issuers rotate them; a failed refresh keeps the old keys. Downloaded keys are also saved in a
 * file, so that a node can restart during an outage of the issuer.
 *
 * Source: KIP-768, and BrokerJwtValidator of Apache Kafka 4.4. */
#ifndef CHRONIK_SASL_ISSUER_H
#define CHRONIK_SASL_ISSUER_H

#include <chronik/base/diag.h>
#include <chronik/io/loop.h>
#include <chronik/sasl/jwt.h>

struct tls;

enum { ISSUER_SOURCE_LEN = 32 };

struct issuer_config {
    const struct forward_proxy *proxy;
    struct jwt_rules rules;
    char *place;                     /* of the keys: "https://…", or the path of a file */
    struct tls *tls;                 /* verifies that address; NULL: the keys are in a file */
    uint64_t refresh_ns;             /* between two reads */
    uint64_t retry_ns, retry_max_ns; /* after a failure, growing up to the maximum */
    /* A hash of the address and of how it is reached, in hexadecimal digits. */
    char source[2 * ISSUER_SOURCE_LEN + 1];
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

/* Begins to read the keys. `config` must outlive the issuer. `saved_path` is copied, and names the
 * file for downloaded keys, which is not written before issuer_start_saving(). */
struct issuer *issuer_new(struct loop *loop, struct diag *diag, const struct issuer_config *config,
                          const char *saved_path);
void issuer_start_saving(struct issuer *issuer);
void issuer_free(struct issuer *issuer); /* NULL is allowed */

const struct issuer_config *issuer_config(const struct issuer *issuer);

/* Returns a reference to the current keys, for a job, or NULL if none were read yet. Release it on
 * the loop. */
struct issuer_keys;
struct issuer_keys *issuer_borrow(struct issuer *issuer);
const struct jwk_set *issuer_keys_set(const struct issuer_keys *keys); /* Returns NULL for NULL. */
void issuer_return(struct issuer_keys *keys);

struct issuer_status {
    bool has_keys;
    const char *problem;          /* why the last read has failed, or NULL; valid in this turn */
    uint64_t n_begun, n_finished; /* reads, which never overlap */
    uint64_t unverified_ns;       /* when a token last named an unknown key during this problem */
};

struct issuer_status issuer_status(const struct issuer *issuer);

/* Reports a token with an unknown key: the keys are read again, at most every ISSUER_AGAIN_S. */
enum { ISSUER_AGAIN_S = 2 };
void issuer_report_unknown_key(struct issuer *issuer);

#endif
