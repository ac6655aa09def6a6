/* SASL authentication of clients: what a connection may send before it has logged in, its user
 * afterwards, and the session's lifetime.
 *
 *     ApiVersions                  may come first
 *     SaslHandshake                selects a mechanism
 *     SaslAuthenticate, up to      carries the mechanism's messages; after handshake version 0
 *     three times                  these are raw: no Kafka header in either direction
 *     everything else              after a successful login
 *
 * Sources: KIP-43, KIP-152; KIP-368 for session expiry. */
#ifndef CHRONIK_API_LOGIN_H
#define CHRONIK_API_LOGIN_H

#include <chronik/api/library.h>
#include <chronik/base/blob.h>
#include <chronik/base/diag.h>
#include <chronik/meta/image.h>

struct issuer;

/* A listener's authentication settings. */
struct login_rules {
    unsigned mechanisms;                   /* set of 1 << enum sasl_mechanism */
    const struct image_configs *passwords; /* PLAIN users of the settings, besides the metadata's */
    struct issuer *issuer;                 /* issuer of OAuth tokens; NULL: none */
    struct kerberos *kerberos;             /* NULL without GSSAPI */
    int64_t session_ms;                    /* time until re-authentication; 0: never */
};

enum login_state {
    LOGIN_NEW,
    LOGIN_AGREED, /* a mechanism is selected */
    LOGIN_DONE,
};

/* The origin of a client's credentials. Removing a user from the metadata closes its
 * connections. */
enum login_source {
    LOGIN_BY_SETTINGS, /* the listener's settings, or a certificate */
    LOGIN_BY_METADATA,
    LOGIN_BY_TOKEN, /* a delegation token, which acts as its owner */
};

/* A connection's authentication state. */
struct login {
    const struct login_rules *rules; /* NULL: the listener does not use SASL */
    enum login_state state;
    enum sasl_mechanism mechanism;
    bool raw_sasl;                      /* SASL messages have no Kafka header */
    bool is_refused;                    /* OAUTHBEARER: the client must acknowledge the failure */
    struct scram_login *scram;          /* the exchange in progress */
    struct kerberos_exchange *kerberos; /* likewise */
    char *user;                         /* from SASL or a certificate; NULL: not authenticated */
    struct blob *groups;                /* of the latest OAuth token (meta/acl.h), or NULL */
    enum login_source source;
    char *token;                   /* id of the delegation token; NULL: none was used */
    char *software;                /* as reported by the client: "librdkafka 2.0.2"; or NULL */
    const struct library *library; /* by its ApiVersions request */
    uint64_t ends_ns;              /* session expiry in loop time; 0: never */
};

void login_init(struct login *login, const struct login_rules *rules);
void login_release(struct login *login);

/* Sets the user from the client's certificate. Ignored on listeners that use SASL. */
void login_certify(struct login *login, const char *user);

/* Returns true if the client has logged in, or the listener needs no login. */
static inline bool login_is_done(const struct login *login)
{
    return login->rules == NULL || login->user != NULL;
}

/* Returns true if the next frame is a SASL message without a Kafka header. */
static inline bool login_expects_raw_sasl(const struct login *login)
{
    return login->state == LOGIN_AGREED && login->raw_sasl;
}

/* Returns true if the client may call that API now. Otherwise the connection must be closed. */
bool login_permits(const struct login *login, int16_t api_key, uint64_t now_ns);

/* Returns true if the login, complete or in progress, rests on that user's credentials in the
 * metadata. */
bool login_relies_on(const struct login *login, struct text user);

/* State shared by all logins of a broker. */
struct logins {
    uint64_t delay_ns; /* before a failed login is answered */
    uint8_t key[32];   /* random per process */
    /* Cache of verified PLAIN passwords: their MACs under `key`, indexed by first byte. Hashing a
     * password takes 10 ms. */
    uint8_t good[256][32];
    struct list waiting; /* PLAIN logins waiting for their password to be hashed */
    bool compares;       /* a hashing job is running */
    uint64_t accepted_total, refused_total, unverified_total;
    struct diag_limit limit; /* rate limit for logging failed logins */
};

#endif
