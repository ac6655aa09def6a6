/* SaslHandshake and SaslAuthenticate (keys 17 and 36): client logins (api/login.h).
 *
 * SCRAM costs the loop a few microseconds (sasl/scram.h). PLAIN sends the password itself, which
 * api/auth checks. OAUTHBEARER is in sasl_bearer.c, GSSAPI in sasl_gssapi.c, SCRAM with a
 * delegation token in sasl_token.c.
 *
 * An attacker learns nothing from a failure: whatever is wrong, the response is the same, is
 * delayed, and takes as many messages; unknown users get a challenge like any other. The reason for
 * the failure goes to the log, for the operator.
 *
 * A client that is configured for a secured cluster sends these requests on other listeners too.
 * ILLEGAL_SASL_STATE lets it report that the listener has no login; if the connection just closed,
 * it would suspect the network, and retry. */
#include "sasl.h"

static bool sasl_is_connected(const struct auth_attempt *auth)
{
    return container_of((struct auth_attempt *)auth, struct attempt, auth)->request->login != NULL;
}

static struct auth_attempt sasl_auth_of(struct request *request)
{
    return (struct auth_attempt){
        .api = request->api,
        .arena = &request->arena,
        .request = request,
        .rules = request->login->rules,
        .mechanism = request->login->mechanism,
        .is_connected = sasl_is_connected,
        .done = sasl_checked,
        .client = { text_of(""), request->peer, request->listener, TEXT_NULL },
    };
}

/* ---- the mechanism ----------------------------------------------------------------------------*/

void handle_sasl_handshake(struct request *request)
{
    const struct sasl_handshake_request *in = request->body;
    struct sasl_handshake_response *out = request->reply;
    struct login *login = request->login;
    enum sasl_mechanism mechanism;
    if (login->rules == NULL || (login->user != NULL && login->ends_ns == 0)) {
        out->error = KAFKA_ILLEGAL_SASL_STATE;
        request_reply(request);
        return;
    }
    out->mechanisms = request_alloc(request, SASL_MECHANISM_COUNT, sizeof *out->mechanisms);
    for (unsigned i = 0; i < SASL_MECHANISM_COUNT; i++) {
        if ((login->rules->mechanisms & 1u << i) != 0) {
            out->mechanisms[out->n_mechanisms++] = text_of(sasl_mechanism_name(i));
        }
    }
    if (!sasl_mechanism_find(in->mechanism, &mechanism) ||
        (login->rules->mechanisms & 1u << mechanism) == 0) {
        out->error = KAFKA_UNSUPPORTED_SASL_MECHANISM;
        request_finish(request, REQUEST_LAST);
        return;
    }
    login->mechanism = mechanism;
    login->raw_sasl = request->header.api_version == 0;
    login->state = LOGIN_AGREED;
    /* kafkajs retries after a disconnection only if it has not sent its token yet. */
    struct attempt attempt = { .request = request, .auth = sasl_auth_of(request) };
    if (mechanism == SASL_OAUTHBEARER && !auth_expect_bearer(&attempt.auth)) {
        request_finish(request, login->library->needs_reset ? REQUEST_RESET : REQUEST_CLOSE);
        return;
    }
    request_reply(request);
}

/* ---- success and failure ----------------------------------------------------------------------*/

/* Wipes the client's message, which may contain the password. */
static void sasl_wipe_message(const struct request *request)
{
    const struct sasl_authenticate_request *in = request->body;
    crypto_wipe((void *)(uintptr_t)in->auth_bytes.data, in->auth_bytes.len);
}

static void sasl_refused(struct timer *timer)
{
    request_finish(container_of(timer, struct attempt, delay)->request, REQUEST_LAST);
}

static void sasl_cancel(struct request *request)
{
    struct attempt *attempt = request->state;
    timer_cancel(&attempt->delay);
    request_finish(request, REQUEST_CLOSE);
}

/* The response is delayed to slow down password guessing. The delay counts from the request's
 * arrival, so it does not reveal how long the check took. */
void sasl_answer_refusal(struct attempt *attempt)
{
    struct request *request = attempt->request;
    struct sasl_authenticate_response *out = request->reply;
    sasl_wipe_message(request);
    request->api->logins.refused_total++;
    out->error = KAFKA_SASL_AUTHENTICATION_FAILED;
    if (request->login->mechanism == SASL_OAUTHBEARER) {
        out->error_message = text_of("Authentication failed: the token is not accepted.");
    } else if (request->login->mechanism == SASL_GSSAPI) {
        out->error_message = text_of("Authentication failed: the ticket is not accepted.");
    } else {
        out->error_message = text_of("Authentication failed: invalid user or password.");
    }
    request->state = attempt;
    request->cancel = sasl_cancel;
    timer_init(&attempt->delay, request->api->loop, sasl_refused);
    timer_set_at(&attempt->delay, request->received_ns + request->api->logins.delay_ns);
}

void sasl_refuse(struct attempt *attempt)
{
    auth_log_refusal(&attempt->auth);
    sasl_answer_refusal(attempt);
}

/* Re-authentication must be as the same user, and replaces the groups. */
void sasl_accept(struct attempt *attempt, enum login_source source, int64_t left_ms)
{
    struct request *request = attempt->request;
    struct sasl_authenticate_response *out = request->reply;
    struct login *login = request->login;
    int64_t session_ms = login->rules->session_ms;
    if (login->user != NULL && !text_is(attempt->auth.client.user, login->user)) {
        attempt->auth.why = text_of("the client re-authenticates as another user");
        sasl_refuse(attempt);
        return;
    }
    if (left_ms > 0 && (session_ms == 0 || left_ms < session_ms)) {
        session_ms = left_ms;
    }
    if (login->user == NULL) {
        login->user = text_dup(attempt->auth.client.user);
    }
    struct text groups = attempt->auth.client.groups;
    blob_unref(login->groups);
    login->groups = groups.len > 0 ? blob_adopt(text_dup(groups), groups.len) : NULL;
    login->source = source;
    if (source != LOGIN_BY_TOKEN) {
        free(login->token);
        login->token = NULL;
    }
    login->state = LOGIN_DONE;
    login->ends_ns = session_ms > 0 ? loop_now_ns(request->api->loop) + ms_to_ns(session_ms) : 0;
    auth_log_success(&attempt->auth);
    sasl_wipe_message(request);
    request->api->logins.accepted_total++;
    out->session_lifetime_ms = session_ms;
    request_reply(request);
}

void sasl_checked(struct auth_attempt *auth, enum auth_result result)
{
    struct attempt *attempt = container_of(auth, struct attempt, auth);
    switch (result) {
    case AUTH_ACCEPTED:
        sasl_accept(attempt, auth->source, auth->lifetime_ms);
        break;
    case AUTH_REFUSED:
        sasl_refuse(attempt);
        break;
    case AUTH_UNVERIFIED: /* clients give up after an error, but retry after a disconnection */
    case AUTH_ABANDONED:
        sasl_wipe_message(attempt->request);
        request_finish(attempt->request, REQUEST_CLOSE);
        break;
    }
}

/* ---- PLAIN ------------------------------------------------------------------------------------*/

static void plain_take(struct attempt *attempt, struct bytes message)
{
    struct text password;
    if (sasl_read_plain(message, &attempt->auth.client.user, &password)) {
        auth_check_password(&attempt->auth, attempt->auth.client.user, password);
    } else {
        sasl_refuse(attempt);
    }
}

/* ---- SCRAM ------------------------------------------------------------------------------------*/

void sasl_challenge(struct attempt *attempt, const struct scram_credential *credential)
{
    struct request *request = attempt->request;
    struct sasl_authenticate_response *out = request->reply;
    struct scram_login *scram = request->login->scram;
    uint8_t random[SCRAM_NONCE];
    loop_random(request->api->loop, random, sizeof random);
    struct text challenge =
        scram_login_challenge(scram, credential, scram_make_nonce(&request->arena, random));
    challenge = arena_text(&request->arena, challenge);
    out->auth_bytes = bytes_of(challenge.data, challenge.len);
    request_reply(request);
}

void sasl_challenge_decoy(struct attempt *attempt)
{
    const struct request *request = attempt->request;
    const struct logins *logins = &request->api->logins;
    const struct image *image = meta_image(request->api->meta);
    struct bytes key = image_decoy_key(image);
    struct scram_credential decoy;
    key = key.len > 0 ? key : bytes_of(logins->key, sizeof logins->key);
    scram_make_decoy(&decoy, request->login->mechanism, key, request->login->scram->user);
    size_t n = image_credential_count(image);
    if (n > 0) { /* the iteration count of some real user, always the same one for a name */
        decoy.rounds = image_credential_at(image, decoy.stored_key[0] % n)->scram.rounds;
    }
    sasl_challenge(attempt, &decoy);
}

static void scram_begin(struct attempt *attempt, struct bytes message)
{
    const struct request *request = attempt->request;
    struct login *login = request->login;
    login->scram = mem_zalloc(sizeof *login->scram);
    scram_login_init(login->scram);
    if (!scram_login_begin(login->scram, message)) {
        sasl_refuse(attempt);
        return;
    }
    const struct scram_credential *c =
        image_credential(meta_image(request->api->meta), login->scram->user, login->mechanism);
    if (login->scram->is_token) {
        token_challenge(attempt);
    } else if (c != NULL) {
        sasl_challenge(attempt, c);
    } else {
        sasl_challenge_decoy(attempt);
    }
}

static void scram_finish(struct attempt *attempt, struct bytes message)
{
    struct request *request = attempt->request;
    struct sasl_authenticate_response *out = request->reply;
    struct login *login = request->login;
    struct scram_login *scram = login->scram;
    struct text answer;
    bool proved = scram_login_prove(scram, message, &answer), is_token = scram->is_token;
    attempt->auth.client.user = arena_text(&request->arena, scram->user);
    if (proved) {
        answer = arena_text(&request->arena, answer);
        out->auth_bytes = bytes_of(answer.data, answer.len);
    }
    scram_login_release(scram);
    free(scram);
    login->scram = NULL;
    if (is_token) {
        token_take(attempt, proved);
    } else if (proved) {
        sasl_accept(attempt, LOGIN_BY_METADATA, 0);
    } else {
        sasl_refuse(attempt);
    }
}

void handle_sasl_authenticate(struct request *request)
{
    const struct sasl_authenticate_request *in = request->body;
    struct sasl_authenticate_response *out = request->reply;
    const struct login *login = request->login;
    if (login->state != LOGIN_AGREED) {
        out->error = KAFKA_ILLEGAL_SASL_STATE;
        out->error_message = text_of(
            login->rules == NULL ? "This listener has no login: connect without authentication."
                                 : "SaslHandshake comes first.");
        request_reply(request);
        return;
    }
    struct attempt *attempt = request_alloc(request, 1, sizeof *attempt);
    attempt->request = request;
    attempt->auth = sasl_auth_of(request);
    if (login->mechanism == SASL_PLAIN) {
        plain_take(attempt, in->auth_bytes);
    } else if (login->mechanism == SASL_OAUTHBEARER) {
        bearer_take(attempt, in->auth_bytes);
    } else if (login->mechanism == SASL_GSSAPI) {
        gssapi_take(attempt, in->auth_bytes);
    } else if (login->scram == NULL) {
        scram_begin(attempt, in->auth_bytes);
    } else {
        scram_finish(attempt, in->auth_bytes);
    }
}
