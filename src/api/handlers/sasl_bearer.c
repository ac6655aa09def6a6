/* OAUTHBEARER logins: one message with a token that the listener's issuer has signed.
 *
 *     n,,auth=Bearer TOKEN      ──>
 *                               <──     empty: logged in as the token's subject
 *
 *                               <──     {"status":"invalid_token"}
 *     one byte                  ──>
 *                               <──     SASL_AUTHENTICATION_FAILED
 *
 * The session lasts as long as the token. */
#include "sasl.h"

static void bearer_refuse(struct attempt *attempt, struct text why)
{
    static const char REFUSED[] = "{\"status\":\"invalid_token\"}";
    struct request *request = attempt->request;
    struct sasl_authenticate_response *out = request->reply;
    attempt->auth.why = why;
    auth_log_refusal(&attempt->auth);
    request->login->is_refused = true;
    out->auth_bytes = bytes_of(REFUSED, strlen(REFUSED));
    request_reply(request);
}

static void bearer_respond(struct auth_attempt *auth, enum auth_result result)
{
    struct attempt *attempt = container_of(auth, struct attempt, auth);
    if (result == AUTH_REFUSED) {
        bearer_refuse(attempt, auth->why);
    } else if (result == AUTH_ACCEPTED && attempt->authzid.data != NULL &&
               !text_equal(sasl_read_name(auth->arena, attempt->authzid), auth->client.user)) {
        bearer_refuse(attempt, text_of("the authorization identity is not the token's user"));
    } else {
        sasl_checked(auth, result);
    }
}

void bearer_take(struct attempt *attempt, struct bytes message)
{
    struct request *request = attempt->request;
    struct login *login = request->login;
    struct text token;
    if (login->is_refused) { /* the client has acknowledged the failure */
        sasl_answer_refusal(attempt);
        return;
    }
    if (!sasl_read_bearer(message, &attempt->authzid, &token)) {
        bearer_refuse(attempt, text_of("the client's message cannot be read"));
        return;
    }
    attempt->auth.done = bearer_respond;
    auth_check_bearer(&attempt->auth, token);
}
