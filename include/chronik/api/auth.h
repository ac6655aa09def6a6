/* Authentication and authorization, whatever protocol the client speaks: credentials give a user,
 * and a user with an address has rights.
 *
 * Kafka's requests come here through the SASL handlers (login.h) and authorize.h. Loop thread only,
 * and only once the broker has its metadata. */
#ifndef CHRONIK_API_AUTH_H
#define CHRONIK_API_AUTH_H

#include <chronik/api/login.h>
#include <chronik/base/arena.h>
#include <chronik/io/net.h>

struct api;
struct request;

struct auth_client {
    struct text user; /* without "User:" */
    const struct net_address *address;
    const char *listener; /* its name, for the log */
    struct text groups;   /* as in struct acl_client */
};

/* ---- authentication ---------------------------------------------------------------------------*/

enum auth_result {
    AUTH_ACCEPTED,
    AUTH_REFUSED,    /* the caller logs that, and responds no sooner than `logins.delay_ns` */
    AUTH_UNVERIFIED, /* the credentials may be valid: the caller makes the client retry */
    AUTH_ABANDONED,  /* the client has disconnected */
};

/* One check of credentials, embedded by the caller. The attempt, its arena and the credentials stay
 * valid until `done`, which is called once, possibly before the check's function returns. */
struct auth_attempt {
    struct api *api;
    struct arena *arena;
    const struct request *request; /* NULL: the client speaks HTTP */
    const struct login_rules *rules;
    enum sasl_mechanism mechanism;
    bool (*is_connected)(const struct auth_attempt *attempt);
    void (*done)(struct auth_attempt *attempt, enum auth_result result);

    struct auth_client client; /* `user` is "" until it is known */
    enum login_source source;  /* out, if accepted */
    int64_t lifetime_ms;       /* out, if accepted: until the credentials expire; 0: never */
    struct text why;           /* out, if refused: for the log; null: derive it from the user */
    bool is_unverified;        /* out: the node could not check the credentials */
};

/* Checks a password against the listener's settings if they list the user, and otherwise against
 * the user's SCRAM credential. An unknown user takes as long as a wrong password. */
void auth_check_password(struct auth_attempt *attempt, struct text user, struct text password);

/* Checks that the listener's issuer, which must exist, has signed the token. */
void auth_check_bearer(struct auth_attempt *attempt, struct text token);

/* Returns false, and logs the attempt as unverified, if no token could be verified now. */
bool auth_expect_bearer(struct auth_attempt *attempt);

/* Notes a failed login among the recent clients, and logs its reason at most once a second. */
void auth_log_refusal(const struct auth_attempt *attempt);

/* Notes a successful login for the audit trail and among the recent clients. */
void auth_log_success(const struct auth_attempt *attempt);

/* ---- authorization ----------------------------------------------------------------------------*/

/* Returns true if the user is a super user only by the default of chronik.secure. A ticket, an
 * OAuth token or a certificate with that name must be refused: its issuer chooses the names. */
bool auth_needs_password(const struct api *api, struct text user);

#define AUTH_NEEDS_PASSWORD                                                                        \
    "the name of the built-in super user is reserved for logins with a password: map this client " \
    "to another name, or set super.users"

/* Counts and logs the refusal of a client certificate for which auth_needs_password() holds. */
void auth_log_reserved_certificate(struct api *api, const char *listener);

/* Returns true if the ACLs allow the operation, or there is no authorizer. */
bool auth_permits(const struct api *api, const struct auth_client *client, enum acl_type type,
                  struct text name, enum acl_operation operation);

/* Like auth_permits(). After a refusal, `*ret_rule` is as in acl_allows(). */
bool auth_decide(const struct api *api, const struct auth_client *client, enum acl_type type,
                 struct text name, enum acl_operation operation, struct acl_rule *ret_rule);

/* Like auth_permits(), and logs a denial with its remedy. `request_name` is for that line. */
bool auth_permits_or_logs(struct api *api, const struct auth_client *client,
                          const char *request_name, enum acl_type type, struct text name,
                          enum acl_operation operation);

/* Like auth_permits(), but a topic that no ACL covers (acl_covers()) is also open to every client
 * that may write to some topic, unless an ACL for "*" denies the operation. */
bool auth_permits_any_producer(const struct api *api, const struct auth_client *client,
                               struct text topic, enum acl_operation operation);

#endif
