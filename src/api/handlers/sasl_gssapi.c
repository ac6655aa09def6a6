/* GSSAPI logins: each message is a step of a Kerberos exchange, off the loop (io/kerberos.h).
 *
 * The exchange belongs to the request during a step, and to the connection between steps. As in
 * Kafka, a session outlasts its ticket, unless connections.max.reauth.ms is set. */
#include "sasl.h"

#include <chronik/io/kerberos.h>

static void gssapi_cancel(struct request *request)
{
    const struct attempt *attempt = request->state;
    kerberos_exchange_close(attempt->kerberos);
    request_finish(request, REQUEST_CLOSE);
}

static void gssapi_respond(void *arg, const struct kerberos_result *result)
{
    struct attempt *attempt = arg;
    struct request *request = attempt->request;
    struct sasl_authenticate_response *out = request->reply;
    struct bytes token = result->token;
    request->cancel = NULL;
    if (result->keytab_problem.len > 0) {
        diag_warn(request->api->diag, DIAG_SERVER,
                  "a listener keeps its old Kerberos keys: %.*s listener=%s",
                  TEXT_ARG(result->keytab_problem), request->listener);
    }
    if (result->status == KERBEROS_CONTINUE) {
        request->login->kerberos = attempt->kerberos;
        out->auth_bytes = bytes_of(arena_dup(&request->arena, token.data, token.len), token.len);
        request_reply(request);
        return;
    }
    kerberos_exchange_close(attempt->kerberos);
    attempt->auth.client.user = result->user;
    attempt->auth.why = result->why;
    if (result->is_transient) {
        /* Clients give up after an authentication error, but retry after a disconnection. */
        attempt->auth.is_unverified = true;
        auth_log_refusal(&attempt->auth);
        request->api->logins.refused_total++;
        request_finish(request, REQUEST_CLOSE);
    } else if (result->status != KERBEROS_COMPLETE) {
        sasl_refuse(attempt);
    } else if (auth_needs_password(request->api, result->user)) {
        attempt->auth.why = text_of(AUTH_NEEDS_PASSWORD);
        sasl_refuse(attempt);
    } else {
        sasl_accept(attempt, LOGIN_BY_SETTINGS, 0);
    }
}

void gssapi_take(struct attempt *attempt, struct bytes message)
{
    struct request *request = attempt->request;
    struct login *login = request->login;
    attempt->kerberos = login->kerberos;
    login->kerberos = NULL;
    if (attempt->kerberos == NULL) {
        attempt->kerberos =
            kerberos_exchange_open(request->api->loop, login->rules->kerberos, NULL);
    }
    request->state = attempt;
    request->cancel = gssapi_cancel;
    kerberos_exchange_step(attempt->kerberos, message, gssapi_respond, attempt);
}
