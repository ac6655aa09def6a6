/* What the SASL mechanisms share (sasl.c), and the entry points of those in other files. */
#ifndef CHRONIK_SRC_API_HANDLERS_SASL_H
#define CHRONIK_SRC_API_HANDLERS_SASL_H

#include "handlers.h"

/* The login message being handled. */
struct attempt {
    struct request *request;
    struct auth_attempt auth;
    struct text authzid; /* OAUTHBEARER: the authorization identity; null: the token's user */
    struct kerberos_exchange *kerberos; /* GSSAPI: during its step */
    struct timer delay;
};

/* Logs the client in as the attempt's user. `left_ms` is the remaining lifetime of its credential;
 * 0: unlimited. */
void sasl_accept(struct attempt *attempt, enum login_source source, int64_t left_ms);

/* Fails the login: logs the reason, and answers after a delay. */
void sasl_refuse(struct attempt *attempt);

/* Like sasl_refuse(), without the line in the log. */
void sasl_answer_refusal(struct attempt *attempt);

/* Ends the request with the result of a check (api/auth.h). */
void sasl_checked(struct auth_attempt *auth, enum auth_result result);

/* Sends the SCRAM challenge for the credential. */
void sasl_challenge(struct attempt *attempt, const struct scram_credential *credential);

/* Sends a challenge for a made-up credential, which no password matches. */
void sasl_challenge_decoy(struct attempt *attempt);

/* SCRAM with a delegation token: the challenge, and the outcome of the proof (sasl_token.c). */
void token_challenge(struct attempt *attempt);
void token_take(struct attempt *attempt, bool proved);

/* Handles a message of OAUTHBEARER (sasl_bearer.c). */
void bearer_take(struct attempt *attempt, struct bytes message);

/* Handles a message of GSSAPI (sasl_gssapi.c). */
void gssapi_take(struct attempt *attempt, struct bytes message);

#endif
