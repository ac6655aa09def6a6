/* SaslHandshake and SaslAuthenticate (keys 17 and 36): client logins (api/login.h).
 *
 * SCRAM costs the loop a few microseconds (sasl/scram.h). PLAIN sends the password itself: it is
 * compared with the listener's settings, or hashed as for SCRAM, in a job. OAUTHBEARER is in
 * sasl_bearer.c, SCRAM with a delegation token in sasl_token.c.
 *
 * An attacker learns nothing from a failure: whatever is wrong, the response is the same, is
 * delayed, and takes as many messages; unknown users get a challenge like any other. The reason for
 * the failure goes to the log, for the operator.
 *
 * A client that is configured for a secured cluster sends these requests on other listeners too.
 * ILLEGAL_SASL_STATE lets it report that the listener has no login; if the connection just closed,
 * it would suspect the network, and retry. */
#include "sasl.h"

#include <chronik/io/job.h>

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
    request_reply(request);
}

/* ---- success and failure ----------------------------------------------------------------------*/

/* Wipes the client's message, which may contain the password. */
static void sasl_wipe_message(const struct request *request)
{
    const struct sasl_authenticate_request *in = request->body;
    crypto_wipe((void *)(uintptr_t)in->auth_bytes.data, in->auth_bytes.len);
}

/* Appends the reason for a failed login, for the log. */
static void sasl_explain(const struct request *request, struct text user, struct buf *out)
{
    const struct image *image = meta_image(request->api->meta);
    const struct login *login = request->login;
    const struct scram_credential *other = NULL;
    for (unsigned i = SASL_SCRAM_256; i <= SASL_SCRAM_512; i++) {
        const struct scram_credential *c = image_credential(image, user, i);
        other = c != NULL ? c : other;
    }
    if (user.len == 0) {
        buf_printf(out, "the client's message cannot be read");
    } else if (other == NULL && config_set_get(login->rules->passwords, user) != NULL) {
        buf_printf(out,
                   login->mechanism == SASL_PLAIN
                       ? "the password is wrong"
                       : "the user has PLAIN only, and the client used %s",
                   sasl_mechanism_name(login->mechanism));
    } else if (image_credential_count(image) == 0) {
        buf_printf(out, "there are no users yet; chronikctl user create adds one");
    } else if (other == NULL) {
        buf_printf(out, "there is no such user; chronikctl user list shows them");
    } else if (login->mechanism != SASL_PLAIN &&
               image_credential(image, user, login->mechanism) == NULL) {
        buf_printf(out, "the user has %s only, the client used %s",
                   sasl_mechanism_name(other->mechanism), sasl_mechanism_name(login->mechanism));
    } else {
        buf_printf(out, "the password is wrong%s",
                   login->mechanism == SASL_PLAIN &&
                           image_credential(image, user, SASL_SCRAM_256) != NULL &&
                           image_credential(image, user, SASL_SCRAM_512) != NULL
                       ? "; by PLAIN the one for SCRAM-SHA-256 counts, which may be another one"
                       : "");
    }
}

void sasl_log_refusal(const struct attempt *attempt)
{
    const struct request *request = attempt->request;
    struct api *api = request->api;
    struct buf line = { 0 };
    char peer[NET_ADDRESS_TEXT];
    uint32_t suppressed;
    if (diag_allow(&api->logins.limit, loop_now_ns(api->loop), NS_PER_S, &suppressed)) {
        if (attempt->why.data != NULL) {
            buf_put(&line, attempt->why.data, attempt->why.len);
        } else {
            sasl_explain(request, attempt->user, &line);
        }
        buf_printf(&line, " user=");
        diag_put_value(&line, text_head(attempt->user, 100));
        diag_warn(api->diag, DIAG_SERVER,
                  "login failed: %.*s mechanism=%s peer=%s listener=%s not_shown=%u", (int)line.len,
                  (char *)line.data, sasl_mechanism_name(request->login->mechanism),
                  net_format(request->peer, peer), request->listener, suppressed);
    }
    buf_release(&line);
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
    out->error_message = text_of(request->login->mechanism == SASL_OAUTHBEARER
                                     ? "Authentication failed: the token is not accepted."
                                     : "Authentication failed: invalid user or password.");
    request->state = attempt;
    request->cancel = sasl_cancel;
    timer_init(&attempt->delay, request->api->loop, sasl_refused);
    timer_set_at(&attempt->delay, request->received_ns + request->api->logins.delay_ns);
}

void sasl_refuse(struct attempt *attempt)
{
    sasl_log_refusal(attempt);
    sasl_answer_refusal(attempt);
}

/* Re-authentication must be as the same user. */
void sasl_accept(struct attempt *attempt, enum login_source source, int64_t left_ms)
{
    struct request *request = attempt->request;
    struct sasl_authenticate_response *out = request->reply;
    struct login *login = request->login;
    int64_t session_ms = login->rules->session_ms;
    if (login->user != NULL && !text_is(attempt->user, login->user)) {
        attempt->why = text_of("the client re-authenticates as another user");
        sasl_refuse(attempt);
        return;
    }
    if (left_ms > 0 && (session_ms == 0 || left_ms < session_ms)) {
        session_ms = left_ms;
    }
    if (login->user == NULL) {
        login->user = text_dup(attempt->user);
    }
    login->source = source;
    if (source != LOGIN_BY_TOKEN) {
        free(login->token);
        login->token = NULL;
    }
    login->state = LOGIN_DONE;
    login->ends_ns = session_ms > 0 ? loop_now_ns(request->api->loop) + ms_to_ns(session_ms) : 0;
    sasl_wipe_message(request);
    request->api->logins.accepted_total++;
    out->session_lifetime_ms = session_ms;
    request_reply(request);
}

/* ---- PLAIN ------------------------------------------------------------------------------------*/

/* A PLAIN password being verified against the user's credential in the metadata. */
struct plain {
    struct attempt *attempt;
    struct job job;
    struct text password;
    struct scram_credential credential;
    uint8_t seal[CRYPTO_SHA256];
    bool matches;
    struct list link; /* in logins->waiting */
    uint8_t address;  /* a hash of the client's address */
};

static void plain_hash(struct job *job)
{
    struct plain *plain = container_of(job, struct plain, job);
    plain->matches = scram_matches_slowly(&plain->credential, plain->password);
}

/* Returns true if the listener's settings have the user, with that password. */
static bool plain_user_in_settings(const struct attempt *attempt, struct text password)
{
    const struct request *request = attempt->request;
    const struct bytes key = bytes_of(request->api->logins.key, sizeof request->api->logins.key);
    const char *set = config_set_get(request->login->rules->passwords, attempt->user);
    uint8_t given[CRYPTO_SHA256], right[CRYPTO_SHA256]; /* MACs hide the length too */
    if (set == NULL) {
        return false;
    }
    crypto_mac(CRYPTO_HASH_256, key, bytes_of(password.data, password.len), given);
    crypto_mac(CRYPTO_HASH_256, key, bytes_of(set, strlen(set)), right);
    return crypto_equal(given, right, sizeof right);
}

/* Returns the credential that PLAIN checks a password against, or NULL. */
static const struct scram_credential *plain_credential(const struct image *image, struct text user)
{
    const struct scram_credential *c = image_credential(image, user, SASL_SCRAM_256);
    return c != NULL ? c : image_credential(image, user, SASL_SCRAM_512);
}

/* Gets the user's credential, or else a decoy that never matches, and takes as long to check as
 * some real user's. */
static void plain_find(const struct attempt *attempt, struct scram_credential *ret_credential)
{
    const struct api *api = attempt->request->api;
    const struct image *image = meta_image(api->meta);
    const struct scram_credential *c = plain_credential(image, attempt->user);
    size_t n = image_credential_count(image);
    if (c != NULL) {
        *ret_credential = *c;
        return;
    }
    scram_make_decoy(ret_credential, SASL_SCRAM_256,
                     bytes_of(api->logins.key, sizeof api->logins.key), attempt->user);
    if (n > 0) {
        const char *user = image_credential_at(image, ret_credential->stored_key[0] % n)->user;
        c = plain_credential(image, text_of(user));
        ret_credential->mechanism = c->mechanism;
        ret_credential->rounds = c->rounds;
    }
}

static void plain_hashed(struct job *job);

/* Hashes one password at a time, since each takes milliseconds. The address that was served least
 * recently goes first, so one address's attempts delay only each other. */
static void plain_start_next(struct logins *logins)
{
    struct plain *next = NULL;
    list_each (it, &logins->waiting) {
        struct plain *plain = container_of(it, struct plain, link);
        struct request *request = plain->attempt->request;
        if (request->login == NULL) { /* the connection has closed */
            list_remove(it);
            sasl_wipe_message(request);
            request_finish(request, REQUEST_CLOSE);
        } else if (next == NULL || logins->served[plain->address] < logins->served[next->address]) {
            next = plain;
        }
    }
    if (next != NULL && !logins->compares) {
        list_remove(&next->link);
        logins->compares = true;
        logins->served[next->address] = ++logins->n_compared;
        job_start_crypto(next->attempt->request->api->loop, &next->job, plain_hash, plain_hashed);
    }
}

static void plain_compare(struct plain *plain)
{
    struct attempt *attempt = plain->attempt;
    struct logins *logins = &attempt->request->api->logins;
    plain_find(attempt, &plain->credential);
    crypto_hmac(bytes_of(logins->key, sizeof logins->key),
                bytes_of(plain->credential.stored_key, sizeof plain->credential.stored_key),
                bytes_of(plain->password.data, plain->password.len), plain->seal);
    if (crypto_equal(logins->good[plain->seal[0]], plain->seal, sizeof plain->seal)) {
        sasl_accept(attempt, LOGIN_BY_METADATA, 0);
    } else {
        const struct request *request = attempt->request;
        uint8_t mac[CRYPTO_HASH_MAX];
        char text[NET_ADDRESS_TEXT];
        struct text address =
            text_of(request->peer != NULL ? net_format_ip(request->peer, text) : "");
        crypto_mac(CRYPTO_HASH_256, bytes_of(logins->key, sizeof logins->key),
                   bytes_of(address.data, address.len), mac);
        plain->address = mac[0];

        list_push_back(&logins->waiting, &plain->link);
        plain_start_next(logins);
    }
}

/* The user may have been removed or got a new password during the job: then the check starts
 * over. */
static void plain_hashed(struct job *job)
{
    struct plain *plain = container_of(job, struct plain, job);
    struct request *request = plain->attempt->request;
    struct logins *logins = &request->api->logins;
    struct scram_credential now;
    logins->compares = false;
    plain_start_next(logins);
    if (request->login == NULL) { /* the connection has closed */
        sasl_wipe_message(request);
        request_finish(request, REQUEST_CLOSE);
        return;
    }
    plain_find(plain->attempt, &now);
    if (!crypto_equal(now.stored_key, plain->credential.stored_key, sizeof now.stored_key)) {
        plain_compare(plain);
    } else if (plain->matches) {
        memcpy(request->api->logins.good[plain->seal[0]], plain->seal, sizeof plain->seal);
        sasl_accept(plain->attempt, LOGIN_BY_METADATA, 0);
    } else {
        sasl_refuse(plain->attempt);
    }
}

static void plain_take(struct attempt *attempt, struct bytes message)
{
    struct text password;
    if (!sasl_read_plain(message, &attempt->user, &password)) {
        sasl_refuse(attempt);
        return;
    }
    if (plain_user_in_settings(attempt, password)) {
        sasl_accept(attempt, LOGIN_BY_SETTINGS, 0);
        return;
    }
    struct plain *plain = request_alloc(attempt->request, 1, sizeof *plain);
    plain->attempt = attempt;
    plain->password = password;
    plain_compare(plain);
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
    attempt->user = arena_text(&request->arena, scram->user);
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
    attempt->user = text_of("");
    if (login->mechanism == SASL_PLAIN) {
        plain_take(attempt, in->auth_bytes);
    } else if (login->mechanism == SASL_OAUTHBEARER) {
        bearer_take(attempt, in->auth_bytes);
    } else if (login->scram == NULL) {
        scram_begin(attempt, in->auth_bytes);
    } else {
        scram_finish(attempt, in->auth_bytes);
    }
}
