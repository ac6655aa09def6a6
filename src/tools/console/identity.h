/* What a visitor of a shared console connects with: the public part of the console's profile, and
 * the visitor's own credentials. The profile is immutable, so any thread may read it. */
#ifndef CHRONIK_TOOLS_CONSOLE_IDENTITY_H
#define CHRONIK_TOOLS_CONSOLE_IDENTITY_H

#include "tools/shell/shell.h"

struct public_profile {
    struct text bootstrap, protocol;
    struct text trust[TLS_SETTINGS]; /* without a keystore, a password or a path */
    struct text registry;            /* properties: the registry's URL, proxy and authorities */
    enum sasl_mechanism mechanism;   /* which the login form preselects */
    bool has_tls, is_read_only;
    bool registry_inherits_login;
    unsigned timeout_ms;
};

/* The result lives as long as the shell. Returns false after reporting a failure. */
bool public_profile_read(struct shell *shell, struct public_profile *ret_profile);

/* An identity without a user is anonymous. */
struct identity {
    char *user;   /* a user name, the id of a delegation token, or the subject of an OAuth token */
    char *secret; /* a password, the HMAC of a delegation token, or an OAuth token */
    unsigned n_tokens; /* that identity_set_token() has set */
    enum sasl_mechanism mechanism;
    bool is_pasted;             /* an OAuth token from the login form, not from single sign-on */
    bool is_token;              /* a delegation token */
    struct net_address address; /* of the browser */
};

/* Parses the NUL-terminated words METHOD, USER and SECRET. The method is a SASL mechanism, or
 * "TOKEN-" and a SCRAM mechanism. Returns NULL, or a static sentence about the fault. */
const char *identity_parse(struct bytes form, struct identity *ret_identity);

/* Gives the identity an access token, in place of any earlier token. The first token also names the
 * user, by that claim. Returns false if the text cannot be a token. */
bool identity_set_token(struct identity *identity, struct text token, const char *user_claim);
struct identity identity_copy(const struct identity *identity);
void identity_release(struct identity *identity);

/* Connects a new shell, which gets a copy of the credentials. Returns false if TLS is unusable. */
bool identity_connect(const struct identity *identity, const struct public_profile *profile,
                      struct shell *shell);

/* Overwrites that copy, before the shell is closed. */
void identity_disconnect(struct shell *shell);

#endif
